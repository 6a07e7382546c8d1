//! The state of one simulated node: its host while it is up, its disk, links and faults.

use std::collections::VecDeque;

use prefetch_index::prefetch_index;
use synod_machine::{Effect, Host, Input, MessageCount, PeerId, Protocol, Time};

use crate::clock::Clock;
use crate::disk::{Disk, Outbox};
use crate::model::Chance;
use crate::trace::Origin;
use crate::usage::PeerMeter;

/// One end of a link to another node.
///
/// A connection over the link is identified by the number of earlier connections that have closed.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    pub(crate) to: u32,
    /// The number of connections that have closed.
    pub(crate) closed_count: u32,
    /// The connection that the protocol believes to be open, if any.
    pub(crate) reported: Option<u32>,
    pub(crate) is_connected: bool,
    pub(crate) is_removed: bool,
    /// One-way latency without jitter, in nanoseconds.
    pub(crate) latency: u64,
    /// The arrival time of the last message sent over the current connection. A connection keeps
    /// the order of its messages, so later ones arrive no earlier. Messages that the link model
    /// reorders ignore this time.
    pub(crate) last_arrival: Time,
    /// Messages with a lower sequence number were sent over an earlier connection.
    pub(crate) first_sequence: u64,
}

impl Link {
    pub(crate) const fn new(to: u32, latency: u64) -> Self {
        Self {
            to,
            closed_count: 0,
            reported: None,
            is_connected: false,
            is_removed: false,
            latency,
            last_arrival: Time::ZERO,
            first_sequence: 0,
        }
    }

    /// The open connection, if there is one.
    pub(crate) fn connection(&self) -> Option<u32> {
        self.is_connected.then_some(self.closed_count)
    }
}

/// The messages that a node has sent and received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PeerTraffic {
    /// Sent messages. A broadcast counts once per receiver.
    pub sent: MessageCount,
    /// Received messages.
    pub received: MessageCount,
}

/// The state of a node. The fields that every message needs come first, in as few cache lines as
/// possible.
#[repr(C, align(64))]
pub(crate) struct PeerState<P: Protocol> {
    /// The time of the next scheduled timer check. It must be the first field, because
    /// [`Self::prefetch`] starts there.
    pub(crate) timer_check_at: Time,
    /// Entries with a lower sequence number were scheduled before the last start and are stale.
    pub(crate) first_sequence: u64,
    /// Sorted by [`Link::to`].
    pub(crate) links: Vec<Link>,
    /// `None` for most nodes.
    pub(crate) faults: Option<Box<FaultState<P>>>,
    pub(crate) traffic: PeerTraffic,
    /// The time at which the uplink will have sent all waiting bytes.
    pub(crate) upload_free_at: Time,
    /// The time at which the downlink will have received all waiting bytes.
    pub(crate) download_free_at: Time,
    pub(crate) meter: PeerMeter,
    pub(crate) host: Option<Host<P>>,
    pub(crate) disk: Disk<P::Record>,
}

/// The size of a cache line, in bytes.
const CACHE_LINE: usize = 64;

/// The part of a node's state that only faults and disk syncs need.
pub(crate) struct FaultState<P: Protocol> {
    pub(crate) clock: Clock,
    /// The probability that the node omits to send a message.
    pub(crate) send_omission: Chance,
    /// The probability that the node omits to receive a message.
    pub(crate) receive_omission: Chance,
    pub(crate) is_paused: bool,
    /// Whether the node is still paused but will resume at the current time.
    pub(crate) is_resuming: bool,
    /// Inputs that arrived during the pause.
    pub(crate) delayed_inputs: VecDeque<DelayedInput<P>>,
    pub(crate) outbox: Outbox<P>,
    /// Effects whose disk sync completed during the pause, each with its step's number in the
    /// trace.
    pub(crate) synced_effects: Vec<(u64, Effect<P>)>,
}

/// An input that waits for a paused or busy node.
pub(crate) struct DelayedInput<P: Protocol> {
    pub(crate) input: Input<P>,
    /// The encoded length, if the input is a message.
    pub(crate) bytes: Option<u32>,
    /// Where the message was sent, if the run is traced.
    pub(crate) origin: Option<Origin>,
    pub(crate) has_passed_worker: bool,
}

impl<P: Protocol> PeerState<P> {
    pub(crate) fn new() -> Self {
        Self {
            timer_check_at: Time::MAX,
            first_sequence: 0,
            links: Vec::new(),
            faults: None,
            traffic: PeerTraffic::default(),
            upload_free_at: Time::ZERO,
            download_free_at: Time::ZERO,
            meter: PeerMeter::default(),
            host: None,
            disk: Disk::new(),
        }
    }

    /// The size in cache lines.
    pub(crate) const LINES: usize = size_of::<Self>().div_ceil(CACHE_LINE);

    /// Prefetches the first `lines` cache lines of this value.
    pub(crate) fn prefetch(&self, lines: usize) {
        let first = std::slice::from_ref(&self.timer_check_at);
        for line in 0..Self::LINES.min(lines) {
            // The index is beyond the slice, but within this value. Prefetching does not read
            // memory.
            prefetch_index(first, line * CACHE_LINE / size_of::<Time>());
        }
    }

    /// Prefetches all links at once, so that later searches do not have to wait for one link after
    /// the other.
    pub(crate) fn prefetch_links(&self) {
        for index in 0..self.links.len() {
            prefetch_index(&self.links, index);
        }
    }

    #[inline]
    pub(crate) fn link_mut(&mut self, to: u32) -> Option<&mut Link> {
        let index = self.links.binary_search_by_key(&to, |link| link.to).ok()?;
        self.links.get_mut(index)
    }

    pub(crate) fn faults_mut(&mut self) -> &mut FaultState<P> {
        self.faults.get_or_insert_with(|| Box::new(FaultState::new()))
    }

    pub(crate) fn clock(&self) -> Clock {
        self.faults.as_ref().map_or(Clock::TRUE, |faults| faults.clock)
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.faults.as_ref().is_some_and(|faults| faults.is_paused)
    }

    /// Applies an effect to the disk. Effects that do not write are dropped.
    pub(crate) fn write(&mut self, effect: Effect<P>) {
        match effect {
            Effect::Forget(key) => self.disk.remove(&key),
            Effect::Persist { key, record } => self.disk.put(key, record),
            Effect::Broadcast { .. } | Effect::Cancel(_) | Effect::Emit(_) => {}
            Effect::Reject { .. } | Effect::Send { .. } | Effect::Set { .. } => {}
        }
    }

    /// The nodes with an open connection.
    pub(crate) fn connected(&self) -> impl Iterator<Item = PeerId> + '_ {
        self.links.iter().filter(|link| link.is_connected).map(|link| PeerId(link.to))
    }
}

impl<P: Protocol> FaultState<P> {
    fn new() -> Self {
        Self {
            clock: Clock::TRUE,
            send_omission: Chance::NEVER,
            receive_omission: Chance::NEVER,
            is_paused: false,
            is_resuming: false,
            delayed_inputs: VecDeque::new(),
            outbox: Outbox::new(),
            synced_effects: Vec::new(),
        }
    }
}
