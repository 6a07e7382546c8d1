//! The driver owns the peer and steps it, on the node's protocol thread.
//!
//! The driver takes all waiting inputs as one batch, has its signatures verified, and steps the
//! peer with each input. The records that the steps write go to the disk thread in one transaction.
//! Once it is durable, the other effects of the batch are carried out in order. So nothing is sent,
//! forwarded or acknowledged before earlier records are on disk, and one sync of the disk serves
//! many steps.

mod archive;
mod clock;
mod content_requests;
mod dialler;
mod disk;
mod downloads;
mod early_reads;
mod event_log;
mod ledger_sharing;
mod links;
mod minting;
mod network;
mod observe;
mod overlay_changes;
mod overlays;
mod peer_table;
mod play;
mod prune;
mod quorum;
mod release;
mod reload;
mod requests;
mod submissions;
mod traffic;
mod turn;
mod uploads;
mod verifier;
mod waiting;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use synod_consensus::{
    Command as ReplicaCommand, Event as ReplicaEvent, GossipId, Message as ReplicaMessage, Solution,
};
use synod_dht::overlay::ProviderKey;
use synod_ledger::{State, Tx};
use synod_machine::{Effect, Host, Input, Reject, Time, WireError};
use synod_peer::detail::{Detail, EngineWatch};
use synod_peer::observation::{MessageFacts, Observation};
use synod_peer::{ChainNode, Command, Event, Message, Peer, Record, codec};
use tokio::sync::{mpsc, oneshot, watch};

pub use self::archive::Records;
use self::clock::Clock;
use self::dialler::Dialler;
use self::disk::{Batch, Disk};
use self::downloads::Downloads;
use self::early_reads::EarlyReads;
use self::event_log::EventLog;
pub use self::minting::MintingHold;
use self::network::Gossiped;
use self::peer_table::PeerTable;
pub use self::play::Play;
use self::quorum::QuorumWatch;
pub use self::release::writes;
use self::submissions::Submissions;
pub use self::traffic::OverlayTraffic;
pub use self::turn::Turn;
use self::uploads::Uploads;
use self::verifier::{Verifier, received_payments};
use crate::FixedLinks;
use crate::config::OverlaysConfig;
use crate::handle::{DriverRequest, NodeHandle, NodeInfo};
use crate::metrics::ChainMetrics;
use crate::miner::{Found, Miner};
use crate::net::{self, MessageId, NetCommand, NetEvent, Network, PeerId};
use crate::store::{Store, StoreError};

/// The maximum number of inputs in one batch. Without a bound, effects could wait for ever behind
/// new input.
const BATCH_MAX: usize = 512;
/// The maximum number of effects that wait for the disk, and of inputs that wait for UTXOs on disk.
/// While so many wait, the driver takes neither network events nor API requests.
const EFFECTS_MAX: usize = 8_192;
/// The number of faults after which a peer is disconnected. A fault is a message that no honest
/// peer sends, see [`Reject::is_fault`].
const FAULTS_MAX: u32 = 10;
/// The number of faults of one connection that are logged as warnings. More could fill the disk
/// with log lines.
const FAULTS_LOGGED_MAX: u32 = 3;
/// The maximum number of refused peers that the status lists.
const REFUSED_MAX: usize = 64;

/// The longest sleep. The driver wakes up to notice that the machine's clock was set forth, or that
/// the machine has slept. Once a minute costs nothing.
const SLEEP_MAX: Duration = Duration::from_secs(60);

/// Everything that the driver needs to start.
pub struct DriverParts {
    /// The genesis's time, in milliseconds since the Unix epoch.
    pub genesis_unix_ms: u64,
    /// How far the chain's time is ahead of the wall clock.
    pub clock_ahead_ms: u64,
    /// The peer's parts. The driver adds the overlays.
    pub params: synod_peer::Parts,
    /// The peer's disk.
    pub store: Arc<Store>,
    /// Sends commands to the network.
    pub network: Arc<Network>,
    /// Events from the network.
    pub net_events: mpsc::Receiver<NetEvent>,
    /// Requests from the API.
    pub requests: mpsc::UnboundedReceiver<DriverRequest>,
    /// Publishes events to the API's subscribers.
    pub handle: NodeHandle,
    /// The metrics that the driver fills.
    pub chain_metrics: ChainMetrics,
    /// The miner threads.
    pub miner: Miner,
    /// Nonces that the miner has found.
    pub found_nonces: mpsc::UnboundedReceiver<Found>,
    /// What the API reports about the node itself.
    pub info: NodeInfo,
    /// The overlays that the node takes part in.
    pub overlays: OverlaysConfig,
    /// The key with which the node signs its provider records.
    pub provider_key: ProviderKey,
    /// The network's limit on connections.
    pub connections_max: usize,
    /// Whether the node has no bootstrap addresses.
    pub is_first: bool,
    /// The nodes that have left the devnet.
    pub removed: BTreeSet<PeerId>,
    /// The node's place in the devnet's topology.
    pub topology: FixedLinks,
    /// Set if the node must catch up before it mints, because another one may have used its key.
    pub minting_hold: Option<MintingHold>,
    /// The seed of the overlays' random choices.
    pub seed: (u64, u64),
    /// What the driver needs for a devnet.
    pub play: Play,
    /// Whether the node deletes old blocks.
    pub prune: bool,
    /// Becomes true when the node is to stop.
    pub stop: watch::Receiver<bool>,
    /// Notified once the chain has been read from disk.
    pub ready: oneshot::Sender<()>,
}

/// Why the driver ended on its own.
#[derive(Debug, thiserror::Error)]
pub enum DriverError {
    /// The network's task ended, which is a bug.
    #[error("the network task has ended")]
    Network,
    /// The disk failed. All transactions that were acknowledged before are stored.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// An input of the driver. `Download` stands for the next waiting block, `Durable` returns a batch
/// from the disk thread, and `FollowUp` is a command that resulted from a released effect.
/// `Verified` says that the verifier has a batch ready.
enum DriverInput {
    Download,
    Durable(Result<Batch, StoreError>),
    FollowUp(Command),
    Found(Found),
    Gossip(Gossiped),
    InvalidBytes { peer: PeerId, reason: Reject },
    Message { peer: PeerId, message: Message },
    Net(NetEvent),
    Request(DriverRequest),
    Stop,
    Timer,
    Verified,
}

struct Driver {
    parts: DriverParts,
    host: Host<Peer>,
    peer_table: PeerTable,
    dialler: Dialler,
    traffic: OverlayTraffic,
    disk: Disk,
    downloads: Downloads,
    uploads: Uploads,
    verifier: Verifier,
    /// Effects that wait for the disk, in order.
    effects: Batch,
    early_reads: EarlyReads,
    /// Commands that resulted from released effects.
    follow_up: VecDeque<Command>,
    /// Gossip messages that wait for the replica's verdict, each with the peer that forwarded it to
    /// this node.
    gossip: BTreeMap<GossipId, (MessageId, PeerId)>,
    submissions: Submissions,
    /// Requests that the overlays have not answered yet, by query.
    pending_queries: BTreeMap<u64, content_requests::PendingQuery>,
    /// The last number that was used as a ticket or query id.
    last_ticket: u64,
    ledger_sharing: ledger_sharing::LedgerSharing,
    /// Notified when the node has left the overlays.
    leave_reply: Option<oneshot::Sender<()>>,
    info_refreshed_at: Option<Instant>,
    /// The height up to which all blocks are pruned, once it is known.
    pruned: Option<u64>,
    /// When a block that a peer lacks was last logged.
    missing_logged_at: Option<Instant>,
    /// The time of Kademlia's latest alarm that was logged.
    alarm_logged_at: Time,
    clock: Clock,
    event_log: EventLog,
    /// `None` unless the node is a validator.
    quorum_watch: Option<QuorumWatch>,
    /// The last state of a full node that was settled, for queries.
    settled_state: Option<State>,
    /// Whether the node is [drained](crate::api::drain), and so makes no blocks.
    is_drained: bool,
    /// Whether somebody reads observations.
    is_observed: bool,
    /// Present while somebody reads the state of the consensus engine.
    engine_watch: Option<EngineWatch>,
    /// The observed messages among those in `gossip`.
    observed_gossip: BTreeMap<GossipId, MessageFacts>,
}

/// Runs the driver on this thread until the node stops or the disk fails.
pub fn run(parts: DriverParts) -> Result<(), DriverError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .max_blocking_threads(verifier::threads())
        .thread_name("synod-verifier")
        .build();
    let runtime = runtime.expect("a runtime without I/O needs nothing from the system");
    runtime.block_on(async {
        let mut driver = Driver::start(parts)?;
        let DriverParts { info, minting_hold, .. } = &driver.parts;
        if info.mining_paused || info.faults.behaviour.is_some() || minting_hold.is_some() {
            driver.apply_faults(None);
        }
        driver.start_play();
        driver.serve().await
    })
}

impl Driver {
    fn start(mut parts: DriverParts) -> Result<Self, DriverError> {
        let mut clock =
            Clock::start(parts.genesis_unix_ms, Duration::from_millis(parts.clock_ahead_ms));
        clock.error = parts.info.faults.clock;
        let mut failure = None;
        let records = parts
            .store
            .hot::<Record>()?
            .map_while(|record| record.map_err(|error| failure = Some(error)).ok());
        let mut peer_table = PeerTable::new(parts.network.local(), parts.network.listen());
        parts.params.overlays = overlays::setup(&parts, &mut peer_table);
        let peer = Peer::assemble(parts.params.clone(), records);
        if let Some(error) = failure {
            return Err(error.into());
        }
        parts.info.listen = parts.network.listen().iter().map(ToString::to_string).collect();
        let mut effects = Vec::new();
        let mut early_reads = EarlyReads::default();
        let host =
            Host::start(peer, clock.now(), |effect| effects.extend(early_reads.take(effect)));
        let kept = parts.params.chain.iter().flat_map(|chain| &chain.neighbours.kept);
        let validators = kept.filter_map(|key| net::peer_of(&key.0.0));
        let kept = validators.chain(parts.topology.neighbours.iter().copied()).collect();
        Ok(Self {
            dialler: Dialler::new(Instant::now(), &parts.overlays, parts.connections_max, kept),
            traffic: OverlayTraffic::default(),
            disk: Disk::start(Arc::clone(&parts.store)),
            downloads: Downloads::default(),
            uploads: Uploads::default(),
            verifier: Verifier::new(),
            event_log: EventLog::new(Instant::now()),
            quorum_watch: QuorumWatch::of(host.protocol().chain_node()),
            parts,
            host,
            peer_table,
            effects,
            early_reads,
            follow_up: VecDeque::new(),
            gossip: BTreeMap::new(),
            submissions: Submissions::default(),
            pending_queries: BTreeMap::new(),
            last_ticket: 0,
            ledger_sharing: ledger_sharing::LedgerSharing::default(),
            leave_reply: None,
            info_refreshed_at: None,
            pruned: None,
            missing_logged_at: None,
            alarm_logged_at: Time::ZERO,
            clock,
            settled_state: None,
            is_drained: false,
            is_observed: false,
            engine_watch: None,
            observed_gossip: BTreeMap::new(),
        })
    }

    async fn serve(&mut self) -> Result<(), DriverError> {
        self.log_first_faults();
        let mut is_ready = false;
        loop {
            self.read_early()?;
            self.flush().await?;
            self.resume_uploads().await?;
            if self.is_block_due() {
                self.make_wanted_block();
                continue;
            }
            if !is_ready && self.host.protocol().chain_node().is_settled() {
                is_ready = true;
                self.provide_stored();
                if let Some(wait) = self.clock_wait() {
                    clock::log_wait(&wait);
                }
                let (unused, _) = oneshot::channel();
                // The receiver is gone if the node is stopping.
                let _ = std::mem::replace(&mut self.parts.ready, unused).send(());
            }
            let input = self.next().await;
            self.greet_observers();
            match input {
                DriverInput::Durable(batch) => {
                    self.release_all(batch?).await?;
                    continue;
                }
                DriverInput::Stop => {
                    self.parts.miner.set_job(None);
                    return Ok(());
                }
                input => self.take_batch(input),
            }
            self.deliver_overdue_downloads();
            self.verify_downloads();
            self.fire_timers();
            self.tend_overlays();
            self.mint_if_caught_up();
            self.watch_quorum();
            self.log_chain();
        }
    }

    async fn next(&mut self) -> DriverInput {
        let now = self.clock.now();
        let wait = self.host.next_deadline().map_or(SLEEP_MAX, |at| at.since(now).min(SLEEP_MAX));
        let wait = self
            .dialler
            .tick_at
            .map_or(wait, |at| wait.min(at.saturating_duration_since(Instant::now())));
        let wait = wait.min(self.parts.play.sleep_max()).min(self.event_log.sleep_max());
        let wait = self.quorum_watch.as_ref().map_or(wait, |watch| wait.min(watch.sleep_max()));
        let wait = wait.min(self.uploads.sleep_max());
        let has_room = self.has_room();
        let takes_input = has_room && self.verifier.has_room();
        let is_download_due = self.is_download_due();
        let parts = &mut self.parts;
        tokio::select! {
            biased;
            _ = parts.stop.wait_for(|&stop| stop) => DriverInput::Stop,
            batch = self.disk.durable(), if self.disk.is_busy() => DriverInput::Durable(batch),
            () = std::future::ready(()), if !self.follow_up.is_empty() => {
                DriverInput::FollowUp(self.follow_up.pop_front().expect("the queue is not empty"))
            }
            Some(found) = parts.found_nonces.recv() => DriverInput::Found(found),
            () = std::future::ready(()), if has_room && is_download_due => DriverInput::Download,
            () = self.verifier.verified(), if has_room && !self.verifier.is_empty() => {
                DriverInput::Verified
            }
            Some(event) = parts.net_events.recv(), if takes_input => DriverInput::Net(event),
            Some(request) = parts.requests.recv(), if takes_input => DriverInput::Request(request),
            () = tokio::time::sleep(wait) => DriverInput::Timer,
        }
    }

    fn try_next(&mut self) -> Option<DriverInput> {
        // These include records from disk, for which other inputs wait.
        if let Some(command) = self.follow_up.pop_front() {
            return Some(DriverInput::FollowUp(command));
        }
        if let Ok(found) = self.parts.found_nonces.try_recv() {
            return Some(DriverInput::Found(found));
        }
        if !self.has_room() || !self.verifier.has_room() {
            return None;
        }
        if let Ok(event) = self.parts.net_events.try_recv() {
            return Some(DriverInput::Net(event));
        }
        self.parts.requests.try_recv().ok().map(DriverInput::Request)
    }

    /// Whether the driver takes more input from the network and the API.
    fn has_room(&self) -> bool {
        let delayed = match self.host.protocol().chain_node() {
            ChainNode::Full(replica) => replica.delayed_inputs(),
            ChainNode::Light(_) => 0,
        };
        self.effects.len() + delayed < EFFECTS_MAX
    }

    /// Takes `first` and the inputs that are already waiting as one batch of at most [`BATCH_MAX`].
    /// Those from the network and the API go through the verifier.
    fn take_batch(&mut self, first: DriverInput) {
        let mut inputs = vec![first];
        while inputs.len() < BATCH_MAX
            && let Some(input) = self.try_next()
        {
            inputs.push(input);
        }
        let mut received = Vec::new();
        for input in inputs {
            match input {
                DriverInput::Net(_) | DriverInput::Request(_) => received.push(self.decode(input)),
                own => self.process(own),
            }
        }
        if !received.is_empty() {
            let replica = match self.host.protocol().chain_node() {
                ChainNode::Full(replica) => Some(replica),
                ChainNode::Light(_) => None,
            };
            self.verifier.push(received, replica, &self.peer_table);
        }
        if self.has_room()
            && let Some(batch) = self.verifier.pop()
        {
            self.process_batch(batch);
        }
    }

    fn process_batch(&mut self, batch: Vec<DriverInput>) {
        let payments: Vec<Tx> = batch.iter().flat_map(received_payments).cloned().collect();
        let has_several = payments.len() > 1;
        if has_several {
            if let ChainNode::Full(replica) = self.host.protocol().chain_node() {
                // The verifier skips small batches, so verify those here.
                replica.check_signatures_ahead(&payments);
            }
            self.command(Command::Replica(ReplicaCommand::MoreFollows(true)));
        }
        for input in batch {
            self.process(input);
        }
        if has_several {
            self.command(Command::Replica(ReplicaCommand::MoreFollows(false)));
        }
    }

    /// Decodes the input if it is a frame or gossip. Returns other inputs unchanged.
    fn decode(&mut self, input: DriverInput) -> DriverInput {
        match input {
            DriverInput::Net(NetEvent::Frame { peer, .. })
                if self.parts.network.loses_frame_from(&peer) =>
            {
                DriverInput::Timer
            }
            DriverInput::Net(NetEvent::Frame { peer, bytes }) => {
                let message = codec::decode_message(&bytes).map_err(reject_reason);
                match message.and_then(|message| self.resolve_nodes(peer, message, bytes.len())) {
                    Ok(message) => {
                        self.observe_message(&message, || {
                            Detail::received(peer.to_string(), &message, bytes.len())
                        });
                        DriverInput::Message { peer, message }
                    }
                    Err(reason) => DriverInput::InvalidBytes { peer, reason },
                }
            }
            DriverInput::Net(NetEvent::Gossip { id, source, topic, bytes }) => {
                DriverInput::Gossip(Gossiped::decode(id, source, topic, &bytes))
            }
            other => other,
        }
    }

    fn process(&mut self, input: DriverInput) {
        match input {
            DriverInput::Download => self.deliver_download(),
            DriverInput::Found(Found { job, nonce }) => {
                self.command(Command::Replica(ReplicaCommand::Mined {
                    job,
                    seen: Solution::Nonce(nonce),
                }));
            }
            DriverInput::Gossip(gossiped) => self.on_gossip(gossiped),
            DriverInput::InvalidBytes { peer, reason } => self.reject_bytes(peer, reason),
            DriverInput::Message { peer, message } if !self.is_heard(&peer, &message) => {}
            DriverInput::Message { peer, message } => {
                if let Message::Replica(ReplicaMessage::Missing(missing)) = &message {
                    self.log_missing(&peer, missing);
                }
                // A block that was requested is not new, because its header came first.
                if let (Some(synod_peer::Item::Block(block)), _)
                | (_, Message::Replica(ReplicaMessage::Block(block))) =
                    (message.item(), &message)
                {
                    self.measure_delay(block);
                }
                if let Message::Replica(ReplicaMessage::Block(block)) = &message
                    && self.queue_download(peer, block)
                {
                    return;
                }
                if let Some(from) = self.peer_table.connected_handle(&peer) {
                    self.step(Input::Message { from, message });
                }
            }
            DriverInput::Net(event) => self.on_net(event),
            DriverInput::Request(request) => self.on_request(request),
            DriverInput::FollowUp(command) => self.command(command),
            DriverInput::Durable(_)
            | DriverInput::Stop
            | DriverInput::Timer
            | DriverInput::Verified => {}
        }
    }

    fn command(&mut self, command: Command) {
        self.step(Input::Command(command));
    }

    fn step(&mut self, input: Input<Peer>) {
        let effects = &mut self.effects;
        let early_reads = &mut self.early_reads;
        self.host.step(self.clock.now(), input, |effect| effects.extend(early_reads.take(effect)));
        self.note_settled_state();
        self.observe_engine();
    }

    fn fire_timers(&mut self) {
        let now = self.clock.now();
        while let Some(timer) = self.host.pop_due(now) {
            self.observe(|| Observation::of_timer(timer));
            self.step(Input::Timer(timer));
        }
        self.note_settled_state();
    }

    fn note_settled_state(&mut self) {
        if let ChainNode::Full(replica) = self.host.protocol().chain_node()
            && replica.is_settled()
        {
            self.settled_state = Some(replica.state().clone());
        }
    }

    /// Passes waiting effects to the disk thread if it is free, or carries them out at once if
    /// nothing is to be written.
    async fn flush(&mut self) -> Result<(), DriverError> {
        while !self.disk.is_busy() && (!self.effects.is_empty() || self.peer_table.has_commands()) {
            let batch = std::mem::take(&mut self.effects);
            if batch.iter().any(release::is_write) {
                self.disk.write(batch);
            } else {
                self.release_all(batch).await?;
            }
        }
        if !self.disk.is_busy() {
            self.disk.on_idle();
        }
        Ok(())
    }

    /// Carries out the effects of a durable batch, in order.
    async fn release_all(&mut self, batch: Batch) -> Result<(), DriverError> {
        let mut to_load = Vec::new();
        let mut pooled = Vec::new();
        for effect in batch {
            if let Effect::Emit(Event::Replica(ReplicaEvent::Pooled(id))) = effect {
                pooled.push(id);
            }
            match effect {
                Effect::Emit(Event::Replica(ReplicaEvent::Load(key))) => to_load.push(key),
                effect => self.release(effect).await?,
            }
        }
        self.show_payments_to_strangers(&pooled).await?;
        self.load(to_load)?;
        self.release_queued().await
    }

    async fn send(&self, command: NetCommand) -> Result<(), DriverError> {
        self.parts.network.commands().send(command).await.map_err(|_| DriverError::Network)
    }
}

const fn reject_reason(error: WireError) -> Reject {
    match error {
        WireError::Malformed => Reject::Malformed,
        WireError::Oversized { .. } => Reject::Oversized,
    }
}
