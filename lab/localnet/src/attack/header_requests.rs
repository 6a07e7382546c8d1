//! A peer that requests all headers of the chain repeatedly, built on the node's own network layer.
//!
//! No other request has a larger answer in proportion to its own size: about forty bytes request up
//! to two thousand headers. The requests are valid, so the flooded peer cannot distinguish the
//! sender from a peer that synchronises.

use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use synod_consensus::Message as ReplicaMessage;
use synod_ledger::{BLOCK_BYTES_MAX, TX_BYTES_MAX};
use synod_machine::{MessageCount, Wire};
use synod_node::config::{Handshake, NetworkConfig};
use synod_node::net::{
    self, Identity, MessageAcceptance, Multiaddr, NetCommand, NetConfig, NetEvent, Network, PeerId,
};
use synod_peer::{Message, codec};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::attack::attacked_network::{AttackedNetwork, JOIN_TIMEOUT};
use crate::description::listen_addresses;
use crate::error::LocalnetError;

/// The capacity of the event channel.
const EVENTS_MAX: usize = 1_024;
/// The minimum time between two attempts to open a closed connection again.
const REDIAL_INTERVAL: Duration = Duration::from_millis(500);

/// The attacker's connection to the flooded node.
pub(super) struct HeaderRequester {
    network: Network,
    events: mpsc::Receiver<NetEvent>,
    target_peer: PeerId,
    addresses: Vec<Multiaddr>,
    /// The encoded request for all headers.
    request: Arc<[u8]>,
    is_connected: bool,
    last_dial_at: Instant,
}

/// The result of sending requests.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RequestCounts {
    /// The number of requests sent.
    pub(super) sent: u64,
    /// The number of requests that could not be sent, because the connection was closed or its
    /// queue was full.
    pub(super) unsent: u64,
    /// The answers received.
    pub(super) answers: MessageCount,
    /// The number of times that the node closed the connection.
    pub(super) hung_up: u64,
}

impl HeaderRequester {
    /// Connects to the merchant's node as a new peer.
    pub(super) async fn connect(target: &AttackedNetwork) -> Result<Self, LocalnetError> {
        let description = target.network.description();
        let entry = target.node(target.merchant_peer);
        let target_peer: PeerId = entry.peer_id.parse().expect("the manifest has valid ids");
        let addresses = listen_addresses(description.deployment.transport, entry.ip(), entry.port);
        let mut secret = [0; 32];
        getrandom::fill(&mut secret).map_err(|_| LocalnetError::NoRandomness)?;
        let defaults = NetworkConfig::default();
        let path = target.network.genesis_path();
        let handshake = Handshake::of(target.genesis(), &path)
            .map_err(|error| LocalnetError::io(&path, error))?;
        let config = NetConfig {
            routes: Default::default(),
            faults: Default::default(),
            keypair: Identity::from_secret(secret).keypair(),
            listen: Vec::new(),
            bootstrap: addresses.clone(),
            chain: handshake.chain,
            genesis: handshake.genesis,
            era: synod_node::net::EraTag::of(target.genesis()),
            engine_version: synod_node::net::engine_version(target.genesis()),
            agent: concat!("synod/", env!("CARGO_PKG_VERSION")).into(),
            connections_max: 8,
            discover: false,
            gossip: description.deployment.gossip,
            gossip_subscribed: false,
            gossip_signed: defaults.gossip_signed,
            kad_public: false,
            kad_providers: false,
            ping_interval: Duration::from_secs(5),
            frame_bytes_max: Message::<synod_dht::Contact>::BYTES_MAX,
            blocks_bytes_max: BLOCK_BYTES_MAX,
            transactions_bytes_max: TX_BYTES_MAX,
        };
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let network = net::start(config, sender, &mut Registry::default()).await;
        let network = network.map_err(|error| LocalnetError::Check { what: error.to_string() })?;
        let genesis = target.genesis().block().id();
        let request =
            Message::<synod_dht::Contact>::Replica(ReplicaMessage::GetHeaders(vec![genesis]));
        let request = codec::encode_message(&request).into();
        let last_dial_at = Instant::now();
        let mut requester = Self {
            network,
            events,
            target_peer,
            addresses,
            request,
            is_connected: false,
            last_dial_at,
        };
        let mut counts = RequestCounts::default();
        let end = Instant::now() + JOIN_TIMEOUT;
        while !requester.is_connected {
            let event = tokio::time::timeout_at(end, requester.events.recv()).await.ok().flatten();
            let what = "the attacker's connection".to_owned();
            let event = event.ok_or(LocalnetError::TimedOut {
                what,
                limit: JOIN_TIMEOUT,
                log: Vec::new(),
            })?;
            requester.on_event(event, &mut counts).await;
        }
        Ok(requester)
    }

    /// Sends `rate` requests per second for `duration`, or until `stop` is true.
    pub(super) async fn send_requests(
        mut self,
        rate: f64,
        duration: Duration,
        mut stop: watch::Receiver<bool>,
    ) -> RequestCounts {
        let mut counts = RequestCounts::default();
        let mut ticks = tokio::time::interval(Duration::from_secs_f64(1.0 / rate));
        let end = tokio::time::sleep(duration);
        tokio::pin!(end);
        loop {
            tokio::select! {
                () = &mut end => break,
                changed = stop.changed() => if changed.is_err() || *stop.borrow() { break },
                _ = ticks.tick() => self.send_request(&mut counts),
                Some(event) = self.events.recv() => self.on_event(event, &mut counts).await,
            }
        }
        // This node dropped the frames that the flooded node did not read in time.
        let dropped: u64 = self.network.peers().iter().map(|peer| peer.dropped_frames).sum();
        counts.sent = counts.sent.saturating_sub(dropped);
        counts.unsent += dropped;
        self.network.stop().await;
        counts
    }

    fn send_request(&mut self, counts: &mut RequestCounts) {
        let commands = self.network.commands();
        if self.is_connected {
            let command =
                NetCommand::Send { to: vec![self.target_peer], frame: Arc::clone(&self.request) };
            match commands.try_send(command) {
                Ok(()) => counts.sent += 1,
                Err(_) => counts.unsent += 1,
            }
            return;
        }
        counts.unsent += 1;
        if self.last_dial_at.elapsed() > REDIAL_INTERVAL {
            self.last_dial_at = Instant::now();
            // If the command channel is full, a later tick dials again.
            let _ = commands.try_send(NetCommand::Dial {
                peer: self.target_peer,
                addresses: self.addresses.clone(),
            });
        }
    }

    async fn on_event(&mut self, event: NetEvent, counts: &mut RequestCounts) {
        match event {
            NetEvent::Up { peer, .. } if peer == self.target_peer => self.is_connected = true,
            NetEvent::Down { peer } if peer == self.target_peer => {
                self.is_connected = false;
                counts.hung_up += 1;
            }
            // Count only headers: the node also sends messages that are not answers.
            NetEvent::Frame { bytes, .. } => {
                if let Ok(Message::<synod_dht::Contact>::Replica(ReplicaMessage::Headers(_))) =
                    codec::decode_message(&bytes)
                {
                    counts.answers.messages += 1;
                    counts.answers.bytes += bytes.len() as u64;
                }
            }
            NetEvent::Gossip { id, source, .. } => {
                let verdict =
                    NetCommand::Verdict { id, source, acceptance: MessageAcceptance::Ignore };
                // This cannot fail: the network layer runs until `self.network` is stopped or
                // dropped.
                let _ = self.network.commands().send(verdict).await;
            }
            NetEvent::Closest { .. }
            | NetEvent::DialFailed { .. }
            | NetEvent::Discovered { .. }
            | NetEvent::Down { .. }
            | NetEvent::FrameRefused { .. }
            | NetEvent::FramesLost { .. }
            | NetEvent::GossipRefused { .. }
            | NetEvent::Listening(_)
            | NetEvent::Providers { .. }
            | NetEvent::Refused { .. }
            | NetEvent::Rtt { .. }
            | NetEvent::Up { .. } => {}
        }
    }
}
