//! The node's network: a libp2p swarm in one task, which transports bytes without decoding them.
//!
//! The driver sends [`NetCommand`]s and receives [`NetEvent`]s through bounded channels. The
//! network never waits for the driver. While the driver is busy, frames stay unread on their
//! streams, which slows down their senders, and gossip messages wait in a queue. Those that do not
//! fit are ignored.
//!
//! The driver decides which peers to connect to, with two exceptions: the network dials the
//! bootstrap addresses at the start and whenever no peer is connected, and Kademlia lookups open
//! short connections.
//!
//! A *peer* is another node of the same chain with open frame streams in both directions. A
//! *stranger* is a libp2p program of another kind: the node identifies it, exchanges gossip with it
//! and answers its Kademlia requests, but does nothing else with it. Nodes of other chains or
//! eras are refused.

mod behaviour;
mod era;
mod event_queue;
mod faults;
pub mod frame;
mod guard;
mod identity;
mod kademlia;
mod lookups;
mod lossy_gossip;
mod metrics;
mod peer_discovery;
mod peers;
mod provide;
mod provider_store;
mod publisher;
mod session;
mod shape;
mod subscriptions;
mod swarm_events;
mod table;
mod task;
mod transport;
mod update;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
pub use libp2p::gossipsub::{MessageAcceptance, MessageId};
pub use libp2p::{Multiaddr, PeerId};
use libp2p::{Swarm, swarm};
use prometheus_client::registry::Registry;
use synod_machine::Bytes;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

use crate::config::GossipKind;
use behaviour::{Behaviour, ProtocolNames};
pub use era::EraTag;
use event_queue::EventQueue;
pub use faults::{Faults, Route, Routes, Shape};
pub(crate) use identity::write_private_file;
pub use identity::{Identity, IdentityError, peer_of, public_key_of};
use lookups::Lookups;
use metrics::Metrics;
use peer_discovery::{Bootstrap, RandomWalks};
use peers::Peers;
pub(crate) use peers::is_dialable;
use provide::Publishers;
use shape::Links;
use table::Table;
use task::Task;
pub use update::NetUpdate;

/// The version of the messages of a chain's engine.
pub fn engine_version(genesis: &synod_ledger::Genesis) -> u32 {
    let engine = synod_consensus::engine::EngineType::named(genesis.engine.as_str());
    engine.map_or(0, |engine| engine.messages_version())
}

/// The configuration of the network.
#[derive(Clone, Debug)]
pub struct NetConfig {
    /// The node's key.
    pub keypair: libp2p::identity::Keypair,
    /// The addresses to listen at: TCP (`/ip4/…/tcp/…`) and QUIC (`/ip4/…/udp/…/quic-v1`).
    pub listen: Vec<Multiaddr>,
    /// Peers to dial first, with or without `/p2p/…`.
    pub bootstrap: Vec<Multiaddr>,
    /// The chain's id, which is part of every protocol name.
    pub chain: String,
    /// The genesis's digest in hexadecimal. Nodes with different digests refuse each other.
    pub genesis: String,
    /// The current era. Nodes of different eras refuse each other.
    pub era: EraTag,
    /// The [`engine_version`] of the genesis. Nodes with different versions refuse each other.
    pub engine_version: u32,
    /// The program and version to announce, such as `synod/0.1.0`.
    pub agent: String,
    /// The maximum number of connections, inbound and outbound together. A quarter is reserved for
    /// outbound ones.
    pub connections_max: usize,
    /// Whether to search for other peers than those in `bootstrap`.
    pub discover: bool,
    /// The gossip protocol. All but gossipsub run in the driver and use frames. Nodes with
    /// different gossip protocols refuse each other.
    pub gossip: GossipKind,
    /// Whether to subscribe to gossip. A node without a subscription can still publish.
    pub gossip_subscribed: bool,
    /// Whether gossipsub messages are signed. All nodes must agree, and strangers expect
    /// signatures.
    pub gossip_signed: bool,
    /// Whether the chain's Kademlia stores provider records.
    pub kad_providers: bool,
    /// The interval of pings on each connection. After three without an answer, the connection is
    /// closed.
    pub ping_interval: Duration,
    /// Whether to answer `/ipfs/kad/1.0.0` besides the chain's own Kademlia protocol.
    pub kad_public: bool,
    /// The maximum size of a frame, without its length prefix.
    pub frame_bytes_max: usize,
    /// The maximum size of a message of [`Topic::Blocks`].
    pub blocks_bytes_max: usize,
    /// The maximum size of a message of [`Topic::Transactions`].
    pub transactions_bytes_max: usize,
    /// The links of an emulated network.
    pub routes: Routes,
    /// The faults at the start.
    pub faults: Faults,
}

/// A gossip topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Topic {
    /// `/synod/<chain>/blocks`
    Blocks,
    /// `/synod/<chain>/tx`
    Transactions,
}

/// A command from the driver.
#[derive(Debug)]
pub enum NetCommand {
    /// Close the peer's connections and accept no more, until [`NetCommand::Unban`].
    Ban {
        /// The peer.
        peer: PeerId,
    },
    /// Connect to a peer. Answered by one [`NetEvent::Up`] or one [`NetEvent::DialFailed`], unless
    /// the peer is already up: then there is no answer.
    Dial {
        /// The peer.
        peer: PeerId,
        /// Its addresses. Other known addresses are tried as well, unless the link to the peer has
        /// injected faults.
        addresses: Vec<Multiaddr>,
    },
    /// Close all connections to a peer.
    Disconnect {
        /// The peer.
        peer: PeerId,
    },
    /// Look up the closest peers to a key in the chain's Kademlia. Answered by
    /// [`NetEvent::Closest`].
    FindClosest {
        /// The driver's id of the request.
        query: u64,
        /// The key.
        key: Bytes<32>,
    },
    /// Look up the provider records of a key in the chain's Kademlia. Answered by
    /// [`NetEvent::Providers`].
    FindProviders {
        /// The driver's id of the request.
        query: u64,
        /// The key.
        key: Bytes<32>,
        /// Whether to ask all closest nodes. Otherwise the first node with records ends the lookup.
        is_complete: bool,
    },
    /// Begin or end to publish this node's provider record of a key in the chain's Kademlia. A key
    /// that was provided several times is published until it has been withdrawn as often.
    Provide {
        /// The key.
        key: Bytes<32>,
        /// Whether to publish the record (`true`) or to withdraw it (`false`).
        is_provided: bool,
        /// Whether the key is that of a block or transaction. Those are published slowly.
        is_ledger: bool,
    },
    /// Publish a message of this node.
    Publish {
        /// The topic.
        topic: Topic,
        /// The content.
        bytes: Vec<u8>,
    },
    /// Publish a message that the peers get in another way, if another libp2p program listens.
    PublishForStrangers {
        /// The topic.
        topic: Topic,
        /// The content of each message.
        messages: Vec<Vec<u8>>,
    },
    /// Publish this node's provider record of a key now, if it provides the key.
    Republish {
        /// The key.
        key: Bytes<32>,
    },
    /// Apply reloaded files.
    Reconfigure {
        /// What they say.
        update: Box<NetUpdate>,
        /// Notified when that is in effect.
        reply: oneshot::Sender<()>,
    },
    /// Send a frame to several peers. If a peer is not connected or its queue is full, the frame to
    /// it is dropped and counted.
    Send {
        /// The receivers.
        to: Vec<PeerId>,
        /// The frame.
        frame: Arc<[u8]>,
    },
    /// Replace all injected faults.
    Shape(Box<Faults>),
    /// Accept a banned peer again.
    Unban {
        /// The peer.
        peer: PeerId,
    },
    /// The verdict on a [`NetEvent::Gossip`]. The network neither forwards the message nor
    /// penalises its sender before.
    Verdict {
        /// The message.
        id: MessageId,
        /// The peer that forwarded it to this node.
        source: PeerId,
        /// Whether to forward it, drop it, or drop it and penalise its sender.
        acceptance: MessageAcceptance,
    },
}

/// An event for the driver.
#[derive(Debug)]
pub enum NetEvent {
    /// The answer to a [`NetCommand::FindClosest`].
    Closest {
        /// The driver's id of the request.
        query: u64,
        /// The closest peers that answered, the closest first.
        peers: Vec<PeerId>,
        /// The number of requests that the lookup sent.
        requests: u32,
    },
    /// A [`NetCommand::Dial`] has failed.
    DialFailed {
        /// The peer.
        peer: PeerId,
        /// The reason.
        error: String,
        /// Whether a limit on connections has refused it, here or at the peer. The peer is then
        /// probably alive.
        is_refused: bool,
    },
    /// The network has learned the addresses of a peer.
    Discovered {
        /// The peer.
        peer: PeerId,
        /// Its addresses.
        addresses: Vec<Multiaddr>,
        /// Whether another node has named the addresses, so that they may be false.
        is_hearsay: bool,
    },
    /// A peer disconnected. No more frames arrive from it until its next [`NetEvent::Up`].
    Down {
        /// The peer.
        peer: PeerId,
    },
    /// A frame from a peer. Frames arrive between the peer's [`NetEvent::Up`] and
    /// [`NetEvent::Down`], in the order sent.
    Frame {
        /// The peer.
        peer: PeerId,
        /// The content.
        bytes: Vec<u8>,
    },
    /// This node's frame stream to a peer has broken, as when both have dialled and one connection
    /// was closed. Frames may have been lost. Later ones go to a new stream.
    FramesLost {
        /// The peer.
        peer: PeerId,
    },
    /// A peer's frame stream was invalid and has been closed.
    FrameRefused {
        /// The peer.
        peer: PeerId,
        /// The reason.
        reason: FrameRefusal,
    },
    /// A gossip message, which waits for its [`NetCommand::Verdict`].
    Gossip {
        /// Its id, a hash of topic and content.
        id: MessageId,
        /// The peer that forwarded it, which may not be its author.
        source: PeerId,
        /// The topic.
        topic: Topic,
        /// The content.
        bytes: Vec<u8>,
    },
    /// A gossip message was invalid and its sender has been penalised.
    GossipRefused {
        /// The peer that forwarded it to this node.
        source: PeerId,
        /// The reason.
        reason: GossipRefusal,
    },
    /// The node now listens at this address, too.
    Listening(Multiaddr),
    /// The answer to a [`NetCommand::FindProviders`].
    Providers {
        /// The driver's id of the request.
        query: u64,
        /// The providers.
        peers: Vec<PeerId>,
        /// The number of requests that the lookup sent.
        requests: u32,
        /// The number of those that have failed.
        failures: u32,
    },
    /// A node was refused because it is on another chain, in another era, or uses another gossip
    /// protocol. It refuses this node, too.
    Refused {
        /// The peer.
        peer: PeerId,
        /// The number of its era, if that is the reason.
        era: Option<u32>,
        /// The reason, as text for users.
        reason: String,
    },
    /// A ping was answered.
    Rtt {
        /// The peer.
        peer: PeerId,
        /// The round-trip time.
        rtt: Duration,
    },
    /// A peer of the same chain is connected and identified. Frames can be sent to it.
    Up {
        /// The peer.
        peer: PeerId,
        /// Its address: the dialled one, or the source of an inbound connection.
        address: Multiaddr,
        /// The program and version that it announced.
        agent: String,
        /// Whether this node opened the connection.
        outbound: bool,
    },
}

/// Why a frame stream is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FrameRefusal {
    /// The stream ended within a frame while the connection was intact.
    Malformed,
    /// A frame exceeds the maximum length.
    Oversized,
}

/// Why a gossip message is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GossipRefusal {
    /// The message is longer than its topic allows.
    Oversized,
}

/// Why a network could not be started.
#[derive(Debug, thiserror::Error)]
pub enum NetError {
    /// The address is not a TCP or QUIC address of this machine.
    #[error("cannot listen at {address}: {reason}")]
    Address {
        /// The address.
        address: Multiaddr,
        /// The reason.
        reason: String,
    },
    /// Another process uses the port.
    #[error("{address} is in use by another process")]
    PortInUse {
        /// The address.
        address: Multiaddr,
    },
    /// The swarm could not be built from its configuration.
    #[error("invalid network configuration: {reason}")]
    Config {
        /// The reason.
        reason: String,
    },
}

/// A connected peer.
#[derive(Clone, Debug)]
pub struct PeerInfo {
    /// The peer id.
    pub peer: PeerId,
    /// Its address.
    pub address: Multiaddr,
    /// Whether this node opened the connection.
    pub outbound: bool,
    /// The program and version that it announced.
    pub agent: String,
    /// When it connected.
    pub since: std::time::Instant,
    /// The round-trip time of the last ping.
    pub rtt: Option<Duration>,
    /// Bytes of frames sent to it.
    pub sent_bytes: u64,
    /// Bytes of frames received from it.
    pub received_bytes: u64,
    /// Frames to it that were dropped.
    pub dropped_frames: u64,
}

/// A running network. It stops when this is dropped.
#[derive(Debug)]
pub struct Network {
    commands: mpsc::Sender<NetCommand>,
    links: Arc<Links>,
    listen: Vec<Multiaddr>,
    local: PeerId,
    may_have_strangers: Arc<AtomicBool>,
    table: Table,
    task: JoinHandle<()>,
    /// The task ends when this is dropped.
    _stop: oneshot::Sender<()>,
}

impl Network {
    /// The channel for commands. Waiting for room in it cannot deadlock, because the network never
    /// waits for the driver.
    pub const fn commands(&self) -> &mpsc::Sender<NetCommand> {
        &self.commands
    }

    /// The addresses at which the network listens, each ending in `/p2p/<peer id>`.
    pub fn listen(&self) -> &[Multiaddr] {
        &self.listen
    }

    /// This node's peer id.
    pub const fn local(&self) -> PeerId {
        self.local
    }

    /// The connected peers. A peer is listed shortly after its [`NetEvent::Up`].
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.table.infos()
    }

    /// Whether another libp2p program may have subscribed to a topic. If not,
    /// [`NetCommand::PublishForStrangers`] does nothing.
    pub fn may_have_strangers(&self) -> bool {
        self.may_have_strangers.load(Ordering::Relaxed)
    }

    /// Draws whether a frame that has arrived from a peer is lost to an injected fault.
    pub(crate) fn loses_frame_from(&self, peer: &PeerId) -> bool {
        self.links.draw_loss(peer)
    }

    /// Ends the network and waits until its sockets are closed.
    pub async fn stop(self) {
        let Self { task, _stop: stop, .. } = self;
        drop(stop);
        // Fails only if the task panicked, which has been reported already.
        let _ = task.await;
    }
}

/// Starts the network and waits until it listens.
// An `async fn` would compile the swarm in the caller's crate, which may not be optimised.
pub fn start(
    config: NetConfig,
    events: mpsc::Sender<NetEvent>,
    registry: &mut Registry,
) -> BoxFuture<'_, Result<Network, NetError>> {
    Box::pin(start_swarm(config, events, registry))
}

async fn start_swarm(
    config: NetConfig,
    events: mpsc::Sender<NetEvent>,
    registry: &mut Registry,
) -> Result<Network, NetError> {
    let local = config.keypair.public().to_peer_id();
    let names = ProtocolNames::new(&config)?;
    let mut seed = [0; 8];
    getrandom::fill(&mut seed)
        .map_err(|error| NetError::Config { reason: format!("no randomness: {error}") })?;
    let links = Arc::new(Links::new(
        u64::from_le_bytes(seed),
        config.routes.clone(),
        config.faults.clone(),
    ));
    let transport = transport::build(&config.keypair, links.clone(), registry)?;
    let behaviour = Behaviour::new(&config, &names, links.clone(), registry)?;
    let swarm_config =
        swarm::Config::with_tokio_executor().with_idle_connection_timeout(IDLE_TIMEOUT);
    let mut swarm = Swarm::new(transport, behaviour, local, swarm_config);
    let mut control = swarm.behaviour().streams.new_control();
    let accepted =
        control.accept(names.frames.clone()).expect("the protocol was not accepted before");
    let listening = transport::listen(&mut swarm, &config.listen).await?;

    let metrics = Metrics::new(registry);
    let table = Table::default();
    let may_have_strangers = Arc::new(AtomicBool::new(false));
    let mut task = Task {
        may_have_strangers: Arc::clone(&may_have_strangers),
        names,
        local,
        swarm,
        links: links.clone(),
        control,
        event_queue: EventQueue::new(events, metrics.clone()),
        metrics,
        libp2p_metrics: libp2p::metrics::Metrics::new(registry),
        table: table.clone(),
        bootstrap: Bootstrap::new(&config.bootstrap, local, Instant::now()),
        random_walks: RandomWalks::new(),
        peers: Peers::default(),
        sessions: JoinSet::new(),
        up_notifications: mpsc::unbounded_channel(),
        requested_dials: BTreeSet::new(),
        requested_peers: BTreeSet::new(),
        cut_off_peers: BTreeMap::new(),
        queued_gossip: VecDeque::new(),
        held_frames: BTreeMap::new(),
        lookups: Lookups::default(),
        publishers: Publishers::new(Instant::now()),
        config,
    };
    task.begin(listening.early_events);
    let listen = listening
        .addresses
        .into_iter()
        .map(|address| address.with_p2p(local))
        .collect::<Result<_, _>>();
    let listen = listen.expect("a listen address has no peer id");
    let (commands, commands_receiver) = mpsc::channel(COMMANDS_MAX);
    let (stop, stop_receiver) = oneshot::channel();
    let task = tokio::spawn(task.run(commands_receiver, accepted, stop_receiver));
    Ok(Network { commands, links, listen, local, may_have_strangers, table, task, _stop: stop })
}

/// Unused connections are closed after this time: three times libp2p's default, for slow strangers.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of waiting commands. One step of the driver sends a few for each peer.
const COMMANDS_MAX: usize = 4_096;

#[cfg(test)]
mod tests;
