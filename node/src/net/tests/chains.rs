//! Nodes of other chains, and other libp2p programs.

use futures::StreamExt as _;
use libp2p::gossipsub::{self, IdentTopic, MessageAuthenticity};
use libp2p::kad::store::MemoryStore;
use libp2p::swarm::{NetworkBehaviour, SwarmEvent};
use libp2p::{SwarmBuilder, identify, kad, noise, tcp, yamux};

use super::*;

#[tokio::test]
async fn nodes_of_different_chains_refuse_each_other_with_a_reason() {
    let other = "ffeeddccbbaa99887766554433221100ffeeddccbbaa99887766554433221100";
    let mut first = Node::new(&[]).await;
    let second_config =
        NetConfig { genesis: other.into(), chain: "fedcba9876543210".into(), ..config(&[&first]) };
    let mut second = Node::with(second_config).await;
    second.dial(&first).await;
    for (node, ours, theirs) in [(&mut first, GENESIS, other), (&mut second, other, GENESIS)] {
        let reason = node
            .wait("a refusal", |event| match event {
                NetEvent::Refused { reason, .. } => Some(reason),
                NetEvent::Up { .. } => panic!("nodes of different chains must not connect"),
                _ => None,
            })
            .await;
        let expected = format!(
            "it is on another chain: its genesis is {}, ours is {}",
            &theirs[..12],
            &ours[..12]
        );
        assert_eq!(reason, expected);
    }
}

#[tokio::test]
async fn nodes_with_different_gossip_protocols_refuse_each_other_with_a_reason() {
    let mut first = Node::new(&[]).await;
    let second_config = NetConfig { gossip: GossipKind::Mesh, ..config(&[&first]) };
    let mut second = Node::with(second_config).await;
    second.dial(&first).await;
    for (node, ours, theirs) in
        [(&mut first, "gossipsub", "mesh"), (&mut second, "mesh", "gossipsub")]
    {
        let reason = node
            .wait("a refusal", |event| match event {
                NetEvent::Refused { reason, .. } => Some(reason),
                NetEvent::Up { .. } => {
                    panic!("nodes with different gossip protocols must not connect")
                }
                _ => None,
            })
            .await;
        assert_eq!(reason, format!("it uses {theirs} for gossip, this node {ours}"));
    }
}

#[tokio::test]
async fn nodes_of_different_eras_refuse_each_other_and_say_which_needs_an_invitation() {
    let mut old = Node::new(&[]).await;
    let era = EraTag { number: 2, digest: "cd".into() };
    let mut new = Node::with(NetConfig { era, ..config(&[&old]) }).await;
    new.dial(&old).await;
    for (node, theirs, advice) in [
        (&mut old, 2, "this node is in era 1 and needs a new invitation"),
        (&mut new, 1, "it needs a new invitation"),
    ] {
        let (era, reason) = node
            .wait("a refusal", |event| match event {
                NetEvent::Refused { era, reason, .. } => Some((era, reason)),
                NetEvent::Up { .. } => panic!("nodes of different eras must not connect"),
                _ => None,
            })
            .await;
        assert_eq!(era, Some(theirs));
        assert!(reason.contains(advice), "{reason}");
    }
}

/// The behaviours of an ordinary libp2p program.
#[derive(NetworkBehaviour)]
struct StrangerBehaviour {
    identify: identify::Behaviour,
    kad: kad::Behaviour<MemoryStore>,
    gossipsub: gossipsub::Behaviour,
}

fn stranger() -> Swarm<StrangerBehaviour> {
    SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("the TCP configuration is valid")
        .with_behaviour(|key| {
            let peer = key.public().to_peer_id();
            let authenticity = MessageAuthenticity::Signed(key.clone());
            StrangerBehaviour {
                identify: identify::Behaviour::new(identify::Config::new(
                    "/ipfs/0.1.0".into(),
                    key.public(),
                )),
                kad: kad::Behaviour::new(peer, MemoryStore::new(peer)),
                gossipsub: gossipsub::Behaviour::new(authenticity, gossipsub::Config::default())
                    .expect("the default configuration is valid"),
            }
        })
        .expect("the behaviour is valid")
        .build()
}

/// What a stranger has learned from its events.
#[derive(Debug, Default)]
struct ObservedEvents {
    version: Option<String>,
    found_peers: BTreeSet<PeerId>,
    received_messages: Vec<Vec<u8>>,
    /// Whether a node has subscribed to the stranger's topic.
    has_subscriber: bool,
}

impl ObservedEvents {
    fn record(
        &mut self,
        event: SwarmEvent<StrangerBehaviourEvent>,
        stranger: &mut Swarm<StrangerBehaviour>,
    ) {
        let SwarmEvent::Behaviour(event) = event else { return };
        match event {
            StrangerBehaviourEvent::Identify(identify::Event::Received {
                peer_id, info, ..
            }) => {
                self.version = Some(info.protocol_version);
                for address in info.listen_addrs {
                    stranger.behaviour_mut().kad.add_address(&peer_id, address);
                }
                stranger.behaviour_mut().kad.get_closest_peers(PeerId::random());
            }
            StrangerBehaviourEvent::Kad(kad::Event::OutboundQueryProgressed {
                result: kad::QueryResult::GetClosestPeers(Ok(found)),
                ..
            }) => self.found_peers.extend(found.peers.into_iter().map(|found| found.peer_id)),
            StrangerBehaviourEvent::Gossipsub(gossipsub::Event::Message { message, .. }) => {
                self.received_messages.push(message.data)
            }
            StrangerBehaviourEvent::Gossipsub(gossipsub::Event::Subscribed { .. }) => {
                self.has_subscriber = true
            }
            StrangerBehaviourEvent::Identify(_)
            | StrangerBehaviourEvent::Kad(_)
            | StrangerBehaviourEvent::Gossipsub(_) => {}
        }
    }
}

#[tokio::test]
async fn a_stranger_is_served_but_is_not_a_peer() {
    let (mut first, mut second) = pair().await;
    let mut stranger = stranger();
    let topic = IdentTopic::new("/synod/0123456789abcdef/tx");
    stranger
        .behaviour_mut()
        .gossipsub
        .subscribe(&topic)
        .expect("the default filter allows all topics");
    stranger.dial(first.address()).expect("the address is valid");
    let mut observed = ObservedEvents::default();
    let mut is_published = false;
    let exchange = async {
        while observed.received_messages.is_empty() || observed.found_peers.len() < 2 {
            let event = stranger.select_next_some().await;
            observed.record(event, &mut stranger);
            if observed.has_subscriber && !is_published {
                first
                    .command(NetCommand::Publish {
                        topic: Topic::Transactions,
                        bytes: b"news".to_vec(),
                    })
                    .await;
                is_published = true;
            }
        }
    };
    timeout(TIMEOUT, exchange).await.expect("the node serves strangers");
    assert_eq!(observed.version, Some(format!("/synod/{GENESIS}/gossipsub/6")));
    assert_eq!(observed.found_peers, BTreeSet::from([first.peer(), second.peer()]));
    assert_eq!(observed.received_messages, [b"news"]);

    // The node also receives the stranger's messages.
    stranger
        .behaviour_mut()
        .gossipsub
        .publish(topic, b"hello".to_vec())
        .expect("the node has subscribed to the topic");
    let stranger_task = tokio::spawn(async move {
        loop {
            stranger.select_next_some().await;
        }
    });
    let received = first
        .wait("gossip", |event| match event {
            NetEvent::Gossip { bytes, .. } => Some(bytes),
            NetEvent::Up { .. } => panic!("a stranger must not become a peer"),
            _ => None,
        })
        .await;
    assert_eq!(received, b"hello");
    stranger_task.abort();
    // The other node receives gossip as well.
    second.wait_gossip().await;
}

#[tokio::test]
async fn the_public_dht_can_be_switched_off() {
    let node = Node::with(NetConfig { kad_public: false, ..config(&[]) }).await;
    let mut stranger = stranger();
    stranger.dial(node.address()).expect("the address is valid");
    let protocols = async {
        loop {
            if let SwarmEvent::Behaviour(StrangerBehaviourEvent::Identify(
                identify::Event::Received { info, .. },
            )) = stranger.select_next_some().await
            {
                return info.protocols;
            }
        }
    };
    let protocols = timeout(TIMEOUT, protocols).await.expect("the node identifies itself");
    assert!(!protocols.contains(&kad::PROTOCOL_NAME));
    assert!(protocols.iter().any(|name| name.as_ref() == "/synod/0123456789abcdef/kad"));
}
