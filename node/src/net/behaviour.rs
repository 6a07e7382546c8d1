//! The libp2p behaviours of a node and their configuration.

use std::collections::HashSet;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use libp2p::connection_limits::{self, ConnectionLimits};
use libp2p::gossipsub::{
    self, IdentTopic, MaxCountSubscriptionFilter, MessageAuthenticity, MessageId, PeerScoreParams,
    PeerScoreThresholds, TopicHash, TopicScoreParams, ValidationMode, WhitelistSubscriptionFilter,
};
use libp2p::swarm::NetworkBehaviour;
use libp2p::swarm::behaviour::toggle::Toggle;
use libp2p::{
    PeerId, StreamProtocol, allow_block_list, identify, kad, memory_connection_limits, ping,
};
use prometheus_client::registry::Registry;
use sha2::{Digest as _, Sha256};

use super::guard::Guard;
use super::kademlia::Kademlia;
use super::lossy_gossip::LossyGossip;
use super::provider_store::{ProviderStore, REPLICAS};
use super::shape::Links;
use super::{NetConfig, NetError, Topic};
use crate::config::GossipKind;

/// Gossipsub, restricted to the chain's two topics.
pub(super) type Gossipsub = gossipsub::Behaviour<
    gossipsub::IdentityTransform,
    MaxCountSubscriptionFilter<WhitelistSubscriptionFilter>,
>;

/// All behaviours of a node. Those that can refuse a connection come first, so that the others
/// never see a connection that is refused.
#[derive(NetworkBehaviour)]
pub(super) struct Behaviour {
    pub(super) limits: connection_limits::Behaviour,
    pub(super) memory: memory_connection_limits::Behaviour,
    pub(super) bans: allow_block_list::Behaviour<allow_block_list::BlockedPeers>,
    pub(super) guard: Guard,
    pub(super) identify: identify::Behaviour,
    pub(super) ping: ping::Behaviour,
    pub(super) kad: Kademlia,
    pub(super) kad_public: Toggle<Kademlia>,
    pub(super) gossipsub: Toggle<LossyGossip>,
    pub(super) streams: libp2p_stream::Behaviour,
}

/// The names of the chain's protocols and topics.
#[derive(Clone, Debug)]
pub(super) struct ProtocolNames {
    pub(super) frames: StreamProtocol,
    pub(super) kad: StreamProtocol,
    /// The protocol version that nodes of this chain send by identify.
    pub(super) version: String,
    topics: [IdentTopic; 2],
}

impl ProtocolNames {
    /// The names for this chain, or an error if its id or digest cannot be part of a name.
    pub(super) fn new(config: &NetConfig) -> Result<Self, NetError> {
        // The longest valid text is a SHA-256 digest in hexadecimal, which has 64 characters.
        let is_valid_name = |text: &str| {
            !text.is_empty()
                && text.len() <= 64
                && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        if !is_valid_name(&config.chain) || !is_valid_name(&config.genesis) {
            return Err(NetError::Config {
                reason: "the chain's id and digest must have 1 to 64 letters, digits or hyphens"
                    .into(),
            });
        }
        let chain = &config.chain;
        let protocol = |rest: &str| {
            StreamProtocol::try_from_owned(format!("/synod/{chain}/{rest}"))
                .expect("the name begins with a slash")
        };
        Ok(Self {
            frames: protocol("frames/1"),
            kad: protocol("kad"),
            version: format!(
                "{VERSION_PREFIX}{}/{}/{}{}",
                config.genesis,
                config.gossip.name(),
                messages_version(config),
                config.era.suffix()
            ),
            topics: Topic::ALL
                .map(|topic| IdentTopic::new(format!("/synod/{chain}/{}", topic.name()))),
        })
    }

    pub(super) fn topic(&self, topic: Topic) -> &IdentTopic {
        match topic {
            Topic::Blocks => &self.topics[0],
            Topic::Transactions => &self.topics[1],
        }
    }

    pub(super) fn topic_of(&self, hash: &TopicHash) -> Option<Topic> {
        Topic::ALL.into_iter().find(|topic| self.topic(*topic).hash() == *hash)
    }
}

impl Topic {
    /// All topics, in the order of [`ProtocolNames::topics`].
    pub(super) const ALL: [Self; 2] = [Self::Blocks, Self::Transactions];

    const fn name(self) -> &'static str {
        match self {
            Self::Blocks => "blocks",
            Self::Transactions => "tx",
        }
    }

    /// The longest message on this topic.
    pub(super) const fn bytes_max(self, config: &NetConfig) -> usize {
        match self {
            Self::Blocks => config.blocks_bytes_max,
            Self::Transactions => config.transactions_bytes_max,
        }
    }
}

impl Behaviour {
    pub(super) fn new(
        config: &NetConfig,
        names: &ProtocolNames,
        links: Arc<Links>,
        registry: &mut Registry,
    ) -> Result<Self, NetError> {
        let local = config.keypair.public().to_peer_id();
        let new_kad = |protocol, stores_providers| {
            kademlia(local, protocol, config.discover, stores_providers)
        };
        let kad_public = config.kad_public.then(|| new_kad(kad::PROTOCOL_NAME, false));
        let gossipsub = match config.gossip {
            GossipKind::Gossipsub => {
                Some(LossyGossip::new(gossipsub(config, names, registry)?, links.clone()))
            }
            GossipKind::Chord
            | GossipKind::Flood
            | GossipKind::Kadcast
            | GossipKind::Mesh
            | GossipKind::Plumtree => None,
        };
        Ok(Self {
            limits: connection_limits::Behaviour::new(limits(config.connections_max)),
            memory: memory_connection_limits::Behaviour::with_max_percentage(MEMORY_SHARE_MAX),
            bans: allow_block_list::Behaviour::default(),
            guard: Guard::new(links),
            identify: identify::Behaviour::new(
                identify::Config::new(names.version.clone(), config.keypair.public())
                    .with_agent_version(config.agent.clone())
                    .with_push_listen_addr_updates(true),
            ),
            ping: ping::Behaviour::new(
                ping::Config::new().with_interval(config.ping_interval).with_timeout(PING_TIMEOUT),
            ),
            kad: new_kad(names.kad.clone(), config.kad_providers),
            kad_public: Toggle::from(kad_public),
            gossipsub: Toggle::from(gossipsub),
            streams: libp2p_stream::Behaviour::new(),
        })
    }
}

pub(super) fn limits(connections_max: usize) -> ConnectionLimits {
    let total = u32::try_from(connections_max).unwrap_or(u32::MAX).max(1);
    // Inbound connections must not use up the total, or this node could not dial others.
    let inbound = (total - total / 4).max(1);
    ConnectionLimits::default()
        .with_max_pending_incoming(Some(total.max(PENDING_MIN)))
        .with_max_pending_outgoing(Some(total.max(PENDING_MIN)))
        .with_max_established_incoming(Some(inbound))
        .with_max_established(Some(total))
        .with_max_established_per_peer(Some(PER_PEER_MAX))
}

/// A Kademlia behaviour, with or without a store for provider records.
fn kademlia(
    local: PeerId,
    protocol: StreamProtocol,
    discover: bool,
    stores_providers: bool,
) -> Kademlia {
    let mut config = kad::Config::new(protocol);
    config
        .set_query_timeout(QUERY_TIMEOUT)
        .set_record_filtering(if stores_providers {
            kad::StoreInserts::Unfiltered
        } else {
            kad::StoreInserts::FilterBoth
        })
        .set_replication_interval(None)
        .set_publication_interval(None)
        .set_provider_publication_interval(None)
        .set_replication_factor(NonZeroUsize::new(REPLICAS.into()).expect("a record has replicas"))
        .disjoint_query_paths(true)
        // The network task schedules random walks itself.
        .set_periodic_bootstrap_interval(None);
    if !discover {
        // Lookups ask the peers in the routing table for further peers and dial those, so the table
        // must stay empty.
        config.set_kbucket_inserts(kad::BucketInserts::Manual);
    }
    let mut kad = kad::Behaviour::with_config(local, ProviderStore::new(&local), config);
    // The automatic mode waits for a confirmed external address, which nodes on loopback never
    // have.
    kad.set_mode(Some(kad::Mode::Server));
    Kademlia::new(kad)
}

fn gossipsub(
    config: &NetConfig,
    names: &ProtocolNames,
    registry: &mut Registry,
) -> Result<Gossipsub, NetError> {
    let config_error = |reason: &dyn std::fmt::Display| NetError::Config {
        reason: format!("gossipsub: {reason}"),
    };
    let message_bytes_max = config.blocks_bytes_max.max(config.transactions_bytes_max);
    let mut builder = gossipsub::ConfigBuilder::default();
    builder
        .heartbeat_initial_delay(HEARTBEAT_INITIAL_DELAY)
        .flood_publish(false)
        .validate_messages()
        .max_control_messages_sent(CONTROL_IDS_MAX)
        .max_control_message_size(CONTROL_BYTES_MAX)
        .message_id_fn(message_id)
        // The limit applies to the whole read buffer, which can contain the beginning of the next
        // message.
        .max_transmit_size(message_bytes_max.saturating_add(GOSSIP_SLACK_BYTES));
    for topic in Topic::ALL {
        let bytes_max = topic.bytes_max(config).saturating_add(GOSSIP_ENVELOPE_BYTES);
        builder.max_transmit_size_for_topic(bytes_max, names.topic(topic).hash());
    }
    let authenticity = if config.gossip_signed {
        builder.validation_mode(ValidationMode::Strict);
        MessageAuthenticity::Signed(config.keypair.clone())
    } else {
        builder.validation_mode(ValidationMode::Anonymous);
        MessageAuthenticity::Anonymous
    };
    let topics = Topic::ALL.map(|topic| names.topic(topic).hash());
    let filter = MaxCountSubscriptionFilter {
        filter: WhitelistSubscriptionFilter(topics.iter().cloned().collect::<HashSet<_>>()),
        max_subscribed_topics: Topic::ALL.len(),
        max_subscriptions_per_request: SUBSCRIPTIONS_MAX,
    };
    let gossipsub_config = builder.build().map_err(|error| config_error(&error))?;
    let mut gossipsub =
        Gossipsub::new_with_subscription_filter(authenticity, gossipsub_config, filter)
            .map_err(|error| config_error(&error))?;
    gossipsub = gossipsub
        .with_metrics(registry.sub_registry_with_prefix("libp2p_gossip"), Default::default());
    gossipsub
        .with_peer_score(score(topics), PeerScoreThresholds::default())
        .map_err(|error| config_error(&error))?;
    for topic in Topic::ALL.into_iter().filter(|_| config.gossip_subscribed) {
        gossipsub.subscribe(names.topic(topic)).map_err(|error| config_error(&error))?;
    }
    Ok(gossipsub)
}

/// The message id depends only on topic and content, so that two messages with the same content are
/// duplicates even if their authors differ.
fn message_id(message: &gossipsub::Message) -> MessageId {
    let topic = message.topic.as_str();
    let digest = Sha256::new().chain_update((topic.len() as u64).to_le_bytes()).chain_update(topic);
    MessageId::new(&digest.chain_update(&message.data).finalize())
}

/// The score of a peer depends only on its invalid messages. Any score below zero costs the peer
/// its place in the mesh for a minute, so nothing may count that a fault can make an honest node
/// do. Delivery rates do not count either, because a testbed has no normal traffic.
fn score(topics: [TopicHash; 2]) -> PeerScoreParams {
    let topic = TopicScoreParams {
        topic_weight: 1.0,
        time_in_mesh_weight: 0.0,
        first_message_deliveries_weight: 0.0,
        mesh_message_deliveries_weight: 0.0,
        mesh_failure_penalty_weight: 0.0,
        // The penalty grows with the square of the count. With gossipsub's default thresholds, the
        // first invalid message removes the peer from the mesh (score -10), the second stops gossip
        // to the peer (-40), and after the third (-90), this node ignores the peer.
        invalid_message_deliveries_weight: -10.0,
        invalid_message_deliveries_decay: gossipsub::score_parameter_decay(INVALID_MESSAGE_DECAY),
        ..TopicScoreParams::default()
    };
    PeerScoreParams {
        topics: topics.into_iter().map(|hash| (hash, topic.clone())).collect(),
        // By default, the score falls quadratically with the number of peers that share an IP
        // address. All nodes on one machine or behind one router do.
        ip_colocation_factor_weight: 0.0,
        // Messages expire in the queue of a link that is slow or cut, or of a paused peer.
        slow_peer_weight: 0.0,
        // Over such a link, a requested message comes late or never, and a graft crosses a prune.
        // A restarted peer also grafts too early, because it has forgotten its back-offs.
        behaviour_penalty_weight: 0.0,
        ..PeerScoreParams::default()
    }
}

/// The version of the messages between peers. Raise it whenever their encoding or meaning changes.
/// Nodes with different versions refuse each other.
const MESSAGES_VERSION: u32 = 6;

/// The version in the handshake. An engine whose own messages have changed adds its revision, as in
/// `6r1`.
pub(super) fn messages_version(config: &NetConfig) -> String {
    match config.engine_version {
        0 => MESSAGES_VERSION.to_string(),
        revision => format!("{MESSAGES_VERSION}r{revision}"),
    }
}

/// The beginning of every node's identify version. The genesis's digest, the gossip protocol and
/// [`messages_version`] follow, separated by slashes, and then the [era](super::EraTag).
pub(super) const VERSION_PREFIX: &str = "/synod/";

/// New connections are refused if the process uses a larger share of the machine's memory. A node
/// uses far less.
const MEMORY_SHARE_MAX: f64 = 0.9;
/// The limit on concurrent handshakes is at least this, because all nodes of a test network join
/// through the same node.
const PENDING_MIN: u32 = 64;
/// The maximum number of connections with one peer: two for nodes that dial each other at the same
/// time, and one to replace a connection that hangs. If only one were allowed, each of the two
/// nodes could keep the connection that the other closes.
const PER_PEER_MAX: u32 = 3;
/// Long, because injected delays can make round trips long.
const PING_TIMEOUT: Duration = Duration::from_secs(10);
/// A sixth of libp2p's default, because peers of a testbed are near and failed lookups are
/// repeated.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of message ids in an IHAVE or IWANT. Gossipsub's default is 5,000, but its
/// receivers close the stream if control messages exceed 16 KiB. An id takes 34 bytes, and one RPC
/// may carry an IHAVE and an IWANT.
const CONTROL_IDS_MAX: usize = 200;
/// The maximum size of the control messages in one received RPC: 5,000 ids, which other programs
/// send by default.
const CONTROL_BYTES_MAX: usize = 176 * 1_024;
/// The delay before the first heartbeat, which builds the mesh. Gossipsub's default of 5 s is too
/// long for local processes.
const HEARTBEAT_INITIAL_DELAY: Duration = Duration::from_millis(200);
/// Room in the read buffer for gossipsub's control messages and for the beginning of the next
/// message.
const GOSSIP_SLACK_BYTES: usize = CONTROL_BYTES_MAX + 64 * 1_024;
/// Twice the size of a message's author, sequence number, signature, key and topic.
const GOSSIP_ENVELOPE_BYTES: usize = 1_024;
/// The maximum number of subscriptions in one request: libp2p's default. Strangers may subscribe to
/// other topics.
const SUBSCRIPTIONS_MAX: usize = 100;
/// The time after which an invalid message no longer counts.
const INVALID_MESSAGE_DECAY: Duration = Duration::from_secs(600);

#[cfg(test)]
mod tests {
    use libp2p::core::ConnectedPoint;
    use libp2p::swarm::behaviour::ConnectionEstablished;
    use libp2p::swarm::{ConnectionId, FromSwarm};

    use super::*;

    #[test]
    fn only_invalid_messages_lower_a_score() {
        let topics = ["blocks", "tx"].map(TopicHash::from_raw);
        let params = score(topics.clone());
        let topic = &params.topics[&topics[0]];
        for (name, weight) in [
            ("shared address", params.ip_colocation_factor_weight),
            ("slow peer", params.slow_peer_weight),
            ("broken promise or early graft", params.behaviour_penalty_weight),
            ("too few deliveries", topic.mesh_message_deliveries_weight),
            ("too few deliveries before a prune", topic.mesh_failure_penalty_weight),
        ] {
            assert_eq!(weight, 0.0, "{name}");
        }
        assert!(topic.invalid_message_deliveries_weight < 0.0);
    }

    #[tokio::test]
    async fn many_peers_behind_one_address_lose_no_score() {
        let config = crate::net::tests::config(&[]);
        let names = ProtocolNames::new(&config).expect("the names are valid");
        let mut gossipsub = gossipsub(&config, &names, &mut Registry::default())
            .expect("the configuration is valid");
        // No socket is opened: the behaviour is only told of connections.
        let address: libp2p::Multiaddr =
            "/ip4/192.0.2.1/tcp/4001".parse().expect("the address is valid");
        let endpoint = &ConnectedPoint::Listener {
            local_addr: address.clone(),
            send_back_addr: address.clone(),
        };
        for number in 0..30 {
            let peer_id = PeerId::random();
            let connection_id = ConnectionId::new_unchecked(number);
            let _handler = gossipsub.handle_established_inbound_connection(
                connection_id,
                peer_id,
                &address,
                &address,
            );
            let established = ConnectionEstablished {
                peer_id,
                connection_id,
                endpoint,
                failed_addresses: &[],
                other_established: 0,
            };
            gossipsub.on_swarm_event(FromSwarm::ConnectionEstablished(established));
            assert_eq!(gossipsub.peer_score(&peer_id), Some(0.0), "peer {number}");
        }
    }
}
