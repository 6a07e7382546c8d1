//! Whole networks on loopback, observed through the driver's events.

mod chains;
mod faults;
mod gossip;
mod hostile;
mod links;

use std::fmt::Debug;

use libp2p::identity::Keypair;
use tokio::time::timeout;

use super::*;

/// The network of one node, and its events.
pub(super) struct Node {
    pub(super) network: Network,
    pub(super) events: mpsc::Receiver<NetEvent>,
}

/// The configuration of a node of the test chain that listens on a free TCP port.
pub(super) fn config(bootstrap: &[&Node]) -> NetConfig {
    NetConfig {
        keypair: Keypair::generate_ed25519(),
        listen: vec![TCP.parse().expect("the address is valid")],
        bootstrap: bootstrap.iter().map(|node| node.address()).collect(),
        chain: "0123456789abcdef".into(),
        genesis: GENESIS.into(),
        era: EraTag::default(),
        engine_version: 0,
        agent: "synod/test".into(),
        connections_max: 64,
        discover: true,
        gossip: GossipKind::Gossipsub,
        gossip_subscribed: true,
        gossip_signed: true,
        kad_public: true,
        kad_providers: false,
        ping_interval: Duration::from_secs(5),
        frame_bytes_max: FRAME_BYTES_MAX,
        blocks_bytes_max: 200_000,
        transactions_bytes_max: 1_000,
        routes: Default::default(),
        faults: Default::default(),
    }
}

impl Node {
    pub(super) async fn new(bootstrap: &[&Self]) -> Self {
        Self::with(config(bootstrap)).await
    }

    pub(super) async fn with(config: NetConfig) -> Self {
        Self::with_room_for(config, 256).await
    }

    /// Starts a node that holds at most `events_max` unread events.
    pub(super) async fn with_room_for(config: NetConfig, events_max: usize) -> Self {
        let (sender, events) = mpsc::channel(events_max);
        let network = start(config, sender, &mut Registry::default())
            .await
            .expect("the configuration is valid");
        Self { network, events }
    }

    pub(super) fn peer(&self) -> PeerId {
        self.network.local()
    }

    pub(super) fn address(&self) -> Multiaddr {
        self.network.listen()[0].clone()
    }

    pub(super) async fn command(&self, command: NetCommand) {
        self.network.commands().send(command).await.expect("the network runs");
    }

    pub(super) async fn dial(&self, other: &Self) {
        self.command(NetCommand::Dial { peer: other.peer(), addresses: vec![other.address()] })
            .await;
    }

    pub(super) async fn send(&self, to: &Self, bytes: &[u8]) {
        self.command(NetCommand::Send { to: vec![to.peer()], frame: bytes.into() }).await;
    }

    /// Waits for the next event for which `select` returns a value, and returns this value. Skips
    /// all other events.
    pub(super) async fn wait<T>(
        &mut self,
        what: impl Debug,
        mut select: impl FnMut(NetEvent) -> Option<T>,
    ) -> T {
        let selected = async {
            loop {
                let event = self.events.recv().await.expect("the network runs");
                if let Some(result) = select(event) {
                    return result;
                }
            }
        };
        timeout(TIMEOUT, selected)
            .await
            .unwrap_or_else(|_| panic!("timed out waiting for {what:?}"))
    }

    /// Waits until all earlier commands are done, by dialling the node itself: commands are
    /// executed in order, and such a dial fails at once.
    pub(super) async fn finish_commands(&mut self) {
        let own = self.peer();
        self.command(NetCommand::Dial { peer: own, addresses: vec![] }).await;
        let own_dial_failed =
            |event| matches!(event, NetEvent::DialFailed { peer, .. } if peer == own).then_some(());
        self.wait("the end of earlier commands", own_dial_failed).await;
    }

    pub(super) async fn wait_up(&mut self, other: PeerId) {
        let is_up =
            |event| matches!(event, NetEvent::Up { peer, .. } if peer == other).then_some(());
        self.wait("the peer to be up", is_up).await;
    }

    pub(super) async fn wait_frame(&mut self) -> Vec<u8> {
        self.wait("a frame", |event| match event {
            NetEvent::Frame { bytes, .. } => Some(bytes),
            NetEvent::Down { peer } => panic!("{peer} disconnected before it sent a frame"),
            _ => None,
        })
        .await
    }

    pub(super) async fn wait_gossip(&mut self) -> (MessageId, PeerId, Vec<u8>) {
        self.wait("gossip", |event| match event {
            NetEvent::Gossip { id, source, bytes, .. } => Some((id, source, bytes)),
            _ => None,
        })
        .await
    }
}

/// Starts two nodes and connects them.
pub(super) async fn pair() -> (Node, Node) {
    let mut first = Node::new(&[]).await;
    let mut second = Node::new(&[&first]).await;
    both_up(&mut first, &mut second).await;
    (first, second)
}

/// Waits until both nodes have reported that the other is up.
pub(super) async fn both_up(first: &mut Node, second: &mut Node) {
    first.wait_up(second.peer()).await;
    second.wait_up(first.peer()).await;
}

pub(super) const TCP: &str = "/ip4/127.0.0.1/tcp/0";
pub(super) const GENESIS: &str = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";
pub(super) const FRAME_BYTES_MAX: usize = 300_000;
/// The longest wait. Only a failure takes this long.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
