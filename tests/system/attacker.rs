//! A malicious peer: it uses the node's network layer, and the test decides which bytes it sends.

use std::time::Duration;

use prometheus_client::registry::Registry;
use synod_ledger::Genesis;
use synod_machine::wire;
use synod_node::config::GossipKind;
use synod_node::net::{
    self, Identity, Multiaddr, NetCommand, NetConfig, NetEvent, Network, PeerId, Topic,
};
use tokio::sync::mpsc;

use crate::support::PATIENCE;

/// A malicious peer that is connected to one node.
pub(crate) struct Attacker {
    network: Network,
    events: mpsc::Receiver<NetEvent>,
    victim: PeerId,
}

impl Attacker {
    /// Connects to the node at `address` as a peer of its chain. `number` determines the attacker's
    /// identity.
    pub(crate) async fn connect(genesis: &Genesis, address: &str, number: u8) -> Self {
        let address: Multiaddr = address.parse().expect("a node's address");
        let config = NetConfig {
            keypair: Identity::from_secret([number; 32]).keypair(),
            listen: vec!["/ip4/127.0.0.1/tcp/0".parse().expect("a literal address")],
            bootstrap: vec![address],
            chain: genesis.chain_id().to_string(),
            genesis: genesis.digest().to_string(),
            era: synod_node::net::EraTag::of(genesis),
            engine_version: synod_node::net::engine_version(genesis),
            agent: "attacker".into(),
            connections_max: 8,
            discover: true,
            gossip: GossipKind::Gossipsub,
            gossip_subscribed: true,
            gossip_signed: true,
            kad_public: false,
            kad_providers: false,
            ping_interval: Duration::from_secs(5),
            // Above the victim's limits, so that the attacker can send oversized input.
            frame_bytes_max: 1 << 25,
            blocks_bytes_max: 1 << 23,
            transactions_bytes_max: 1 << 23,
            routes: Default::default(),
            faults: Default::default(),
        };
        let (sender, events) = mpsc::channel(1_024);
        let network =
            net::start(config, sender, &mut Registry::default()).await.expect("a free port");
        // The victim's real id is known once it is connected.
        let mut attacker = Self { network, events, victim: PeerId::random() };
        attacker.victim = attacker.wait_connected().await;
        attacker
    }

    /// Waits for the connection to the victim and returns the victim's id.
    async fn wait_connected(&mut self) -> PeerId {
        let connected = async {
            loop {
                if let NetEvent::Up { peer, .. } =
                    self.events.recv().await.expect("a running network")
                {
                    return peer;
                }
            }
        };
        tokio::time::timeout(PATIENCE, connected).await.expect("the victim accepts the connection")
    }

    /// Sends a frame with arbitrary bytes.
    pub(crate) async fn send_frame(&self, bytes: &[u8]) {
        self.command(NetCommand::Send { to: vec![self.victim], frame: bytes.into() }).await;
    }

    /// Sends a well-formed message of the consensus protocol.
    pub(crate) async fn send(&self, message: synod_consensus::Message) {
        self.send_frame(&wire::encode(&synod_peer::Message::<synod_dht::Contact>::Replica(
            message,
        )))
        .await;
    }

    /// Publishes arbitrary bytes by gossip.
    pub(crate) async fn gossip(&self, topic: Topic, bytes: Vec<u8>) {
        self.command(NetCommand::Publish { topic, bytes }).await;
    }

    /// Discards received events, so that the event channel does not fill up.
    pub(crate) fn drain(&mut self) {
        while self.events.try_recv().is_ok() {}
    }

    async fn command(&self, command: NetCommand) {
        let sent = self.network.commands().send_timeout(command, Duration::from_secs(10)).await;
        sent.expect("the attacker's own network runs");
    }
}
