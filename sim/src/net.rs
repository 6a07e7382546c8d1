//! The simulated network: all nodes, the links between them, and everything that is scheduled.

mod duplicates;
mod envelopes;
mod faults;
mod links;
mod prefetch;
mod shapes;
mod tcp;
mod transmit;

use std::collections::BTreeMap;
use std::collections::VecDeque;
use std::time::Duration;

use synod_machine::{Counters, Host, Key, PeerId, Protocol, Time};

use crate::busy::{LineMeters, Meter};
use crate::disk::{Disk, UnsyncedWrites};
use crate::model::{CounterRng, Graph, Line, LinkEnd, LinkModel};
use crate::observer::{NetEvent, Observer};
use crate::peer_state::PeerState;
pub use crate::peer_state::PeerTraffic;
use crate::processors::Processors;
use crate::queue::{Entry, Queue};
use crate::slab::Slab;
use crate::trace::{Digest, TraceRecorder, name_word};
use crate::usage::NetMeter;
use duplicates::Duplicates;
use envelopes::Envelopes;
pub(crate) use faults::Cut;
pub use faults::{CutId, Direction};
use prefetch::LOOKAHEAD;
use shapes::ShapedPeer;
pub use shapes::{LinkShape, Shapes};
use tcp::{ConnectionId, Connections, LinkId};
pub(crate) use transmit::encode_and_decode;

/// The configuration of a [`Net`].
pub struct Setup {
    /// Determines all random numbers.
    pub seed: u64,
    /// The links between nodes at the start.
    pub graph: Graph,
    /// Latency, bandwidth and losses.
    pub links: LinkModel,
    /// The duration of a disk sync. If it is zero, every write is durable at once.
    pub disk_sync: Duration,
    /// Whether to encode and decode each message and each record. This is slower, but reveals
    /// values that change when they are encoded and decoded.
    pub codec: bool,
}

/// A scheduled event that is neither a message nor a timer.
pub(crate) enum Action<P: Protocol, A> {
    Alarm(A),
    Command {
        peer: u32,
        command: P::Command,
    },
    /// The node's processor has prepared a disk sync.
    CommitDone(u32),
    /// `peer` learns whether it is connected to `other`.
    Connection {
        peer: u32,
        other: u32,
    },
    /// A message may have passed a shared uplink or downlink.
    LinkTimer(LinkId),
    Resume(u32),
    Start(u32),
    /// A disk sync of the node is complete, and the effects that waited for it are released.
    SyncDone(u32),
    /// The window of a connection may let a message leave.
    WindowTimer(ConnectionId),
    /// The node's processor has finished a step, whose effects are released.
    WorkDone(u32),
    /// The node's worker has finished an input.
    WorkerDone(u32),
}

/// What is due at a queue [`Entry`]. The numbers are indices into [`Net::actions`] and
/// [`Net::envelopes`].
pub(crate) enum EntryKind {
    Action(u32),
    /// The last byte of a message reaches the receiver's downlink.
    Arrival(u32),
    /// The last byte of a message has passed the receiver's downlink.
    Delivery(u32),
    Timer,
}

/// Totals over all nodes since the start of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NetStats {
    /// The commands that were dropped because their node had crashed.
    pub commands_dropped: u64,
    /// Messages that reached a running node.
    pub delivered: u64,
    /// The encoded length of all these messages, in bytes.
    pub delivered_bytes: u64,
    /// Messages that were lost because of the link, a fault, or a receiver that was down.
    pub lost: u64,
    /// Inputs that protocols handled.
    pub steps: u64,
    /// Entries taken from the event queue.
    pub events: u64,
    /// Starts of nodes, including restarts.
    pub starts: u64,
    /// Crashes of nodes.
    pub crashes: u64,
}

/// The nodes of a simulation and the network between them.
///
/// Nodes have the numbers 0, 1, 2 and so on. A node is *up* between a start and the next crash.
pub struct Net<P: Protocol, A> {
    pub(crate) now: Time,
    /// The sequence number of the current event.
    pub(crate) sequence: u64,
    pub(crate) queue: Queue,
    duplicates: Duplicates<P::Message>,
    pub(crate) peer_states: Vec<PeerState<P>>,
    pub(crate) envelopes: Envelopes<P::Message>,
    pub(crate) actions: Slab<Action<P, A>>,
    pub(crate) link_model: LinkModel,
    /// The region of each node. It is not part of the node's state, because senders read the
    /// regions of receivers.
    pub(crate) regions: Vec<u8>,
    /// The uplink and downlink of each node. Empty if none has a limit.
    pub(crate) lines: Vec<Line>,
    /// For each line. Empty with the transport TCP, whose links have their own.
    pub(crate) line_meters: Vec<LineMeters>,
    /// For each node whose bandwidth a fault has limited.
    pub(crate) shape_meters: BTreeMap<u32, Meter>,
    /// `None` if each line carries one message at a time.
    pub(crate) tcp: Option<Box<Connections>>,
    /// `None` if steps take no time and their work is not counted.
    pub(crate) processors: Option<Box<Processors<P>>>,
    pub(crate) seed: u64,
    pub(crate) cuts: Vec<Cut>,
    pub(crate) next_cut: u32,
    /// The nodes that do not get the message which is being sent.
    pub(crate) lost_to: Vec<PeerId>,
    shaped: BTreeMap<u32, ShapedPeer>,
    /// Whether any node or link has ever had a fault. As long as none has, the checks for faults
    /// are skipped.
    pub(crate) has_faults: bool,
    pub(crate) disk_sync: Duration,
    /// The nodes that have never started, each with the commands that wait for that.
    pub(crate) unstarted: BTreeMap<u32, Vec<P::Command>>,
    pub(crate) codec: bool,
    /// The entries that [`Self::look_ahead`] saw last, as a ring.
    lookahead: [Entry; LOOKAHEAD],
    /// The index of the latest entry in `lookahead`.
    lookahead_last: usize,
    /// A message that was scheduled in the last turn, and is due before those of `lookahead`.
    short_notice: Entry,
    pub(crate) stats: NetStats,
    pub(crate) digest: Digest,
    pub(crate) recorder: Option<Box<TraceRecorder>>,
    pub(crate) observer: Option<Observer<P>>,
    pub(crate) stop_reason: Option<String>,
    pub(crate) counters: Counters,
    pub(crate) meter: NetMeter,
}

impl<P: Protocol, A> Net<P, A> {
    pub(crate) fn new(setup: Setup) -> Self {
        let Setup { seed, graph, links, disk_sync, codec } = setup;
        let regions = links.regions_of(graph.peer_count(), seed);
        let lines = links.lines(&regions);
        let has_processors = links.places().iter().any(|place| place.processor.is_some());
        let processors =
            has_processors.then(|| Box::new(Processors::new(regions.len(), links.places())));
        let tcp = links.tcp(&lines).map(|it| Box::new(Connections::new(it, regions.len(), &lines)));
        let duplicates =
            Duplicates::new(lines.is_empty() && tcp.is_none() && !has_processors && !codec);
        let line_meters = vec![LineMeters::default(); if tcp.is_some() { 0 } else { lines.len() }];
        let mut net = Self {
            now: Time::ZERO,
            sequence: 0,
            queue: Queue::new(),
            duplicates,
            peer_states: Vec::new(),
            envelopes: Envelopes::new(),
            actions: Slab::new(),
            link_model: links,
            regions,
            lines,
            line_meters,
            shape_meters: BTreeMap::new(),
            tcp,
            processors,
            seed,
            cuts: Vec::new(),
            lost_to: Vec::new(),
            next_cut: 0,
            shaped: BTreeMap::new(),
            has_faults: false,
            disk_sync,
            unstarted: (0..graph.peer_count()).map(|peer| (peer, Vec::new())).collect(),
            codec,
            lookahead: [Entry::NONE; LOOKAHEAD],
            lookahead_last: 0,
            short_notice: Entry::NONE,
            stats: NetStats::default(),
            digest: Digest::new(seed),
            recorder: None,
            observer: None,
            stop_reason: None,
            counters: Counters::default(),
            meter: NetMeter::default(),
        };
        net.peer_states.extend((0..graph.peer_count()).map(|_| PeerState::new()));
        for peer in 0..graph.peer_count() {
            net.set_links(peer, graph.neighbours(peer));
        }
        net
    }

    /// The current virtual time. The clocks of single nodes may deviate ([`Net::clock`]).
    pub const fn now(&self) -> Time {
        self.now
    }

    /// The number of nodes, up or not.
    pub const fn len(&self) -> usize {
        self.peer_states.len()
    }

    /// Whether there are no nodes.
    pub const fn is_empty(&self) -> bool {
        self.peer_states.is_empty()
    }

    /// All nodes, up or not.
    pub fn peers(&self) -> impl Iterator<Item = PeerId> + use<P, A> {
        (0..self.peer_states.len() as u32).map(PeerId)
    }

    /// The protocol of a node, if the node is up.
    pub fn protocol(&self, peer: PeerId) -> Option<&P> {
        self.host(peer).map(Host::protocol)
    }

    /// The host of a node, if the node is up.
    pub fn host(&self, peer: PeerId) -> Option<&Host<P>> {
        self.peer_states.get(peer.0 as usize)?.host.as_ref()
    }

    /// Whether a node is up. Paused nodes are up.
    pub fn is_up(&self, peer: PeerId) -> bool {
        self.host(peer).is_some()
    }

    /// The time that a node's clock shows.
    pub fn clock(&self, peer: PeerId) -> Time {
        self.peer_states[peer.0 as usize].clock().at(self.now)
    }

    /// A node's disk.
    pub fn disk(&self, peer: PeerId) -> &Disk<P::Record> {
        &self.peer_states[peer.0 as usize].disk
    }

    /// The nodes that a node has a link to, connected or not.
    pub fn neighbours(&self, peer: PeerId) -> impl Iterator<Item = PeerId> + '_ {
        let links = self.peer_states[peer.0 as usize].links.iter();
        links.filter(|link| !link.is_removed).map(|link| PeerId(link.to))
    }

    /// Totals over all nodes since the start of the run.
    pub const fn stats(&self) -> &NetStats {
        &self.stats
    }

    /// A hash of all events so far. Two runs with equal digests had the same events at the same
    /// times in the same order.
    pub const fn digest(&self) -> u64 {
        self.digest.value()
    }

    /// The trace so far, if [`World::record`](crate::World::record) was called.
    pub fn recorder(&self) -> Option<&TraceRecorder> {
        self.recorder.as_deref()
    }

    /// Adds a line that a node has printed to the trace, if there is one. It appears as the command
    /// `print`.
    pub fn note(&mut self, peer: PeerId, line: &str) {
        if let Some(recorder) = &mut self.recorder {
            recorder.noted(self.now, peer, line);
        }
    }

    /// The host counters, summed over all nodes since the start of the run.
    pub const fn counters(&self) -> &Counters {
        &self.counters
    }

    /// The messages that a node has sent and received since the start of the run, across restarts.
    pub fn traffic(&self, peer: PeerId) -> PeerTraffic {
        let mut traffic = self.peer_states[peer.0 as usize].traffic;
        let duplicates = self.duplicates.received_by(peer);
        traffic.received.add(duplicates.messages, duplicates.bytes);
        traffic
    }

    /// The region of a node, as an index into the regions of the link model.
    pub fn region(&self, peer: PeerId) -> u8 {
        self.regions[peer.0 as usize]
    }

    /// The number of scheduled events, including messages in transit.
    pub const fn scheduled(&self) -> usize {
        self.queue.len() + self.duplicates.skipped_count()
    }

    /// Stops the run. If it is called several times, the first reason counts.
    pub fn stop(&mut self, reason: impl Into<String>) {
        self.deliver_duplicates();
        self.stop_reason.get_or_insert(reason.into());
    }

    /// Schedules a call of [`Experiment::on_alarm`](crate::Experiment::on_alarm) at `at`.
    pub fn alarm(&mut self, at: Time, alarm: A) {
        self.schedule(at, 0, Action::Alarm(alarm));
    }

    /// Passes a command to a node at `at`. If the node has not started for the first time by then,
    /// the command waits for that. It is dropped, and counted in [`NetStats::commands_dropped`], if
    /// the node has crashed by then or since this call.
    pub fn command(&mut self, at: Time, peer: PeerId, command: P::Command) {
        self.schedule(at, peer.0, Action::Command { peer: peer.0, command });
    }

    /// Sends a message over the link between two nodes, as if the protocol of `from` had sent it.
    /// Has no effect if `from` is down.
    pub fn send(&mut self, from: PeerId, to: PeerId, message: P::Message) {
        if self.is_up(from) {
            self.transmit(from.0, &[to], message, None);
        }
    }

    /// Starts a node at `at` with the records on its disk. Has no effect if the node is then up.
    pub fn start(&mut self, at: Time, peer: PeerId) {
        self.schedule(at, peer.0, Action::Start(peer.0));
    }

    /// Crashes a node now, even between two effects of one step. Has no effect if the node is down.
    ///
    /// Its neighbours learn that their connections closed. `unsynced` says whether writes that the
    /// disk has not synced survive.
    pub fn crash(&mut self, peer: PeerId, unsynced: UnsyncedWrites) {
        let state = &mut self.peer_states[peer.0 as usize];
        if state.host.take().is_none() {
            return;
        }
        self.stats.crashes += 1;
        state.timer_check_at = Time::MAX;
        // Messages that waited for the uplink or downlink are gone.
        state.upload_free_at = Time::ZERO;
        state.download_free_at = Time::ZERO;
        if let Some(meters) = self.line_meters.get_mut(peer.0 as usize) {
            meters.uplink.stop(self.now);
            meters.downlink.stop(self.now);
        }
        let mut steps = VecDeque::new();
        if let Some(faults) = &mut state.faults {
            faults.is_paused = false;
            faults.delayed_inputs.clear();
            faults.synced_effects.clear();
            steps = faults.outbox.take();
        }
        if unsynced == UnsyncedWrites::Kept {
            steps.into_iter().flat_map(|step| step.effects).for_each(|effect| state.write(effect));
        }
        if let Some(processors) = &mut self.processors {
            processors.forget(peer.0, self.now);
        }
        self.expect_faults();
        self.digest.step(self.now, self.sequence, peer.0, name_word("crash"));
        if let Some(recorder) = &mut self.recorder {
            recorder.crashed(self.now, peer.0);
        }
        self.notify(NetEvent::Crashed(peer));
        self.close_all(peer.0);
        self.reset_connections_of(peer.0);
    }

    /// Erases the disk of a node.
    ///
    /// # Panics
    ///
    /// If the node is up.
    pub fn wipe(&mut self, peer: PeerId) {
        assert!(
            !self.is_up(peer),
            "the disk of {peer:?} must only be erased while the node is down"
        );
        self.peer_states[peer.0 as usize].disk = Disk::new();
    }

    /// Writes a record to the disk of a node.
    ///
    /// # Panics
    ///
    /// If the node is up.
    pub fn put(&mut self, peer: PeerId, key: Key, record: P::Record) {
        assert!(
            !self.is_up(peer),
            "a record must only be put on the disk of {peer:?} while the node is down"
        );
        self.peer_states[peer.0 as usize].disk.put(key, record);
    }

    /// Puts the nodes that `from` serves one after the other into random order (Fisher and Yates).
    /// In the order of their numbers, all senders would serve the same nodes first. `count` must
    /// differ between the calls for a sender.
    pub(crate) fn shuffle<T>(&self, from: u32, count: u64, peers: &mut [T]) {
        let rng = CounterRng::new(self.seed, ORDER_STREAM).fork(u64::from(from)).fork(count);
        for last in 1..peers.len() {
            peers.swap(last, (((rng.get(last as u64) >> 32) * (last as u64 + 1)) >> 32) as usize);
        }
    }

    /// Must be called for each fault that can lose or delay a message that is on its way.
    #[doc(hidden)]
    pub fn expect_faults(&mut self) {
        self.has_faults = true;
        self.deliver_duplicates();
    }

    pub(crate) fn link_end(&self, peer: u32) -> LinkEnd {
        LinkEnd { peer, region: self.regions[peer as usize] }
    }

    pub(crate) fn schedule(&mut self, at: Time, peer: u32, action: Action<P, A>) {
        let index = self.actions.insert(action);
        self.push(at, peer, EntryKind::Action(index));
    }

    #[inline]
    pub(crate) fn push(&mut self, at: Time, peer: u32, kind: EntryKind) {
        let kind = kind.pack();
        self.prefetch_at_short_notice(at, peer, kind);
        self.queue.push(at.max(self.now), peer, kind);
    }

    /// Takes the next entry that is due at or before `end`, and advances the time to it.
    #[inline(always)]
    pub(crate) fn pop(&mut self, end: Time) -> Option<Entry> {
        let entry = self.queue.pop(end)?;
        debug_assert!(entry.at >= self.now, "time must not run backwards");
        self.now = entry.at;
        self.sequence = entry.sequence;
        self.stats.events += 1;
        Some(entry)
    }

    /// Schedules a check of the node's timers at its next deadline, unless an earlier check is
    /// scheduled.
    pub(crate) fn schedule_timer_check(&mut self, peer: u32) {
        let state = &mut self.peer_states[peer as usize];
        let Some(deadline) = state.host.as_ref().and_then(Host::next_deadline) else { return };
        let at = if self.has_faults { state.clock().when(deadline) } else { deadline };
        let at = at.max(self.now);
        if at < state.timer_check_at {
            state.timer_check_at = at;
            self.queue.push(at, peer, EntryKind::Timer.pack());
        }
    }
}

/// The random stream of [`Net::shuffle`]: "order" in ASCII.
const ORDER_STREAM: u64 = 0x006f_7264_6572;

impl EntryKind {
    /// The greatest index: two of the 32 bits are taken by the kind.
    pub(crate) const INDEX_MAX: u32 = u32::MAX >> 2;

    pub(crate) fn pack(self) -> u32 {
        match self {
            Self::Action(index) => index << 2,
            Self::Arrival(index) => index << 2 | 1,
            Self::Delivery(index) => index << 2 | 2,
            Self::Timer => 3,
        }
    }

    pub(crate) const fn unpack(packed: u32) -> Self {
        match packed & 3 {
            0 => Self::Action(packed >> 2),
            1 => Self::Arrival(packed >> 2),
            2 => Self::Delivery(packed >> 2),
            _ => Self::Timer,
        }
    }
}
