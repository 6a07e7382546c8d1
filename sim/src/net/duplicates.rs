//! Skips the copies of a flooded item that cannot be the first to reach their receiver. Six of the
//! seven arrivals of a flood are such duplicates, and each would cost a place in the queue and a
//! step.
//!
//! A skipped copy keeps its time and sequence number, and is counted as received once that time has
//! passed. A fault could lose the first copy, so the first fault puts all copies that are still on
//! their way into the queue, and ends the skipping. A run is thus the same with and without it.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use synod_machine::{MessageCount, PeerId, Protocol, Time, Wire};

use super::envelopes::Header;
use super::{EntryKind, Net};
use crate::Work;
use crate::queue::Entry;
use crate::trace::message_word;

/// How long after the first copy a peer is relied on to ignore another one.
const IGNORED_FOR: Duration = Duration::from_secs(1);
/// How long the arrivals of an item are kept. Later copies only cost time.
const KEPT_FOR: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(crate) struct Duplicates {
    pub(super) is_skipping: bool,
    /// For each item, the time at which its first copy reaches each peer.
    arrivals: Vec<Vec<Time>>,
    /// The index in `arrivals` of each item that is kept. Nothing iterates over the map.
    items: HashMap<u64, usize>,
    /// The same items, each with the time of its first copy, the oldest first.
    ages: VecDeque<(Time, u64)>,
    /// The copies that are not counted yet, in the order in which they were sent. Their kinds are
    /// envelopes.
    skipped: VecDeque<Entry>,
    /// Their number. The length of a `VecDeque` is not known to a `const fn`.
    skipped_count: usize,
    /// The counted copies of each peer. Its state would cost a cache miss.
    received: Vec<MessageCount>,
}

/// An item's index in [`Duplicates::arrivals`].
#[derive(Clone, Copy)]
pub(super) struct Flooded(usize);

impl Duplicates {
    /// Notes that a copy reaches a peer at `at`. Returns whether the peer will ignore it.
    #[inline]
    pub(super) fn is_duplicate(&mut self, item: Flooded, peer: u32, at: Time) -> bool {
        let first = &mut self.arrivals[item.0][peer as usize];
        let is_duplicate = *first <= at && at.since(*first) <= IGNORED_FOR;
        *first = at.min(*first);
        is_duplicate
    }

    pub(super) const fn skipped_count(&self) -> usize {
        self.skipped_count
    }

    pub(super) fn received_by(&self, peer: PeerId) -> MessageCount {
        self.received.get(peer.0 as usize).copied().unwrap_or_default()
    }

    fn item(&mut self, id: u64, now: Time, peers: usize) -> Flooded {
        if let Some(index) = self.items.get(&id) {
            return Flooded(*index);
        }
        let is_expired = self.ages.front().is_some_and(|(since, _)| now.since(*since) > KEPT_FOR);
        let expired = if is_expired { self.ages.pop_front() } else { None };
        let index = expired.and_then(|(_, id)| self.items.remove(&id)).unwrap_or_else(|| {
            self.arrivals.push(vec![Time::MAX; peers]);
            self.arrivals.len() - 1
        });
        self.arrivals[index].fill(Time::MAX);
        self.received.resize(peers, MessageCount::default());
        self.items.insert(id, index);
        self.ages.push_back((now, id));
        Flooded(index)
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// From now on, every message goes through the queue and is handled by its receiver, even if
    /// [`Experiment::flooded_id`](crate::Experiment::flooded_id) says that it has no effect. The
    /// run stays the same, and its counts are exact after every event.
    pub fn deliver_duplicates(&mut self) {
        if std::mem::take(&mut self.duplicates.is_skipping) {
            self.count_duplicates_before(self.now, self.sequence);
            self.duplicates.skipped_count = 0;
            for copy in std::mem::take(&mut self.duplicates.skipped) {
                self.queue.push_again(copy.at, copy, EntryKind::Delivery(copy.kind).pack());
            }
        }
    }

    /// The arrivals of the item with this id, if its duplicates are skipped.
    #[inline]
    pub(super) fn flooded(&mut self, id: u64) -> Option<Flooded> {
        if !self.duplicates.is_skipping {
            return None;
        }
        let now = self.now;
        while let Some(&copy) = self.duplicates.skipped.front().filter(|copy| copy.at < now) {
            self.duplicates.skipped.pop_front();
            self.count_duplicate(copy);
        }
        Some(self.duplicates.item(id, now, self.peer_states.len()))
    }

    /// Lets a copy pass the queue and its receiver by.
    #[inline]
    pub(super) fn skip_duplicate(&mut self, at: Time, peer: u32, envelope: u32) {
        let sequence = self.queue.next_sequence();
        self.queue.skip();
        self.duplicates.skipped_count += 1;
        self.duplicates.skipped.push_back(Entry { at, sequence, peer, kind: envelope });
    }

    /// Counts all skipped copies that are due until `end`, and advances the time to the last of
    /// them. No entry of the queue may be due.
    pub(crate) fn count_duplicates_until(&mut self, end: Time) {
        self.count_duplicates_before(end, u64::MAX);
    }

    fn count_duplicates_before(&mut self, at: Time, sequence: u64) {
        let mut skipped = std::mem::take(&mut self.duplicates.skipped);
        skipped.retain(|copy| {
            let is_due = (copy.at, copy.sequence) < (at, sequence);
            if is_due {
                self.now = self.now.max(copy.at);
                self.count_duplicate(*copy);
            }
            !is_due
        });
        self.duplicates.skipped = skipped;
    }

    /// Counts what the delivery and the step would have counted.
    #[inline]
    fn count_duplicate(&mut self, copy: Entry) {
        let envelope = copy.kind;
        let Header { from, len, .. } = *self.envelopes.header(envelope);
        let kind = self.envelopes.message(envelope).kind();
        self.finish_delivery(envelope);
        self.duplicates.skipped_count -= 1;
        self.stats.events += 1;
        self.stats.steps += 1;
        self.stats.delivered += 1;
        self.stats.delivered_bytes += u64::from(len);
        self.counters.count_ignored(kind, len as usize);
        self.duplicates.received[copy.peer as usize].add(1, u64::from(len));
        self.digest.step(copy.at, copy.sequence, copy.peer, message_word(kind, PeerId(from), len));
        if let Some(processors) = &mut self.processors {
            let work = Work { messages: 1, bytes: len.into(), ..Work::default() };
            processors.spend(copy.peer, &work);
        }
    }
}
