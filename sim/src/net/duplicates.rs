//! Skips the copies of a flooded item that are not the first to reach their receiver. Six of the
//! seven arrivals of a flood are such duplicates, and each would cost a place in the queue and a
//! step.
//!
//! A skipped copy keeps its time and sequence number, and is counted as received once that time has
//! passed. A fault could lose the first copy, so the first fault puts all copies that are still on
//! their way into the queue, and ends the skipping. A run is thus the same with and without it.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use synod_machine::{MessageCount, PeerId, Protocol, Time, Wire};

use super::{EntryKind, Net};
use crate::Work;
use crate::queue::Entry;
use crate::trace::message_word;

/// How long after the first copy a node is relied on to ignore another one.
const IGNORED_FOR: Duration = Duration::from_secs(1);

pub(crate) struct Duplicates<M> {
    is_skipping: bool,
    items: Vec<Item<M>>,
    /// The items by their ids. Nothing iterates over the map.
    by_id: HashMap<u64, Flooded>,
    /// All items, the oldest first.
    ages: VecDeque<Flooded>,
    /// The copies that are not counted yet, in the order in which they were sent.
    skipped: VecDeque<Duplicate>,
    /// Their number. The length of a `VecDeque` is not known to a `const fn`.
    skipped_count: usize,
    /// The counted copies of each node. Its state would cost a cache miss.
    received: Vec<MessageCount>,
}

/// An index into [`Duplicates::items`].
#[derive(Clone, Copy)]
pub(super) struct Flooded(u32);

struct Item<M> {
    id: u64,
    message: M,
    kind: &'static str,
    len: u32,
    /// The time at which the first copy reaches each node.
    arrivals: Vec<Time>,
    /// The time at which the last copy reaches any node.
    last_arrival: Time,
    skipped_count: usize,
}

#[derive(Clone, Copy)]
struct Duplicate {
    at: Time,
    sequence: u64,
    from: u32,
    to: u32,
    item: Flooded,
}

impl<M: Wire> Duplicates<M> {
    pub(super) fn new(is_skipping: bool) -> Self {
        Self {
            is_skipping,
            items: Vec::new(),
            by_id: HashMap::new(),
            ages: VecDeque::new(),
            skipped: VecDeque::new(),
            skipped_count: 0,
            received: Vec::new(),
        }
    }

    /// Notes that a copy reaches a node at `at`. Returns whether the node will ignore it.
    #[inline]
    pub(super) fn is_duplicate(&mut self, item: Flooded, peer: u32, at: Time) -> bool {
        let item = &mut self.items[item.0 as usize];
        item.last_arrival = item.last_arrival.max(at);
        let first = &mut item.arrivals[peer as usize];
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

    /// Adds an item, in the place of the oldest if all its copies have arrived and are counted.
    fn insert(&mut self, id: u64, message: &M, len: u32, now: Time, peers: usize) -> Flooded {
        let item = Item {
            id,
            message: message.clone(),
            kind: message.kind(),
            len,
            arrivals: vec![Time::MAX; peers],
            last_arrival: now,
            skipped_count: 0,
        };
        let is_over = |index: &Flooded| {
            let oldest = &self.items[index.0 as usize];
            oldest.last_arrival < now && oldest.skipped_count == 0
        };
        let index = match self.ages.front().copied().filter(is_over) {
            Some(index) => {
                self.ages.pop_front();
                let oldest = std::mem::replace(&mut self.items[index.0 as usize], item);
                self.by_id.remove(&oldest.id);
                index
            }
            None => {
                self.items.push(item);
                Flooded(self.items.len() as u32 - 1)
            }
        };
        self.received.resize(peers, MessageCount::default());
        self.by_id.insert(id, index);
        self.ages.push_back(index);
        index
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// From now on, every message goes through the queue and is handled by its receiver, even if
    /// [`Experiment::flooded_id`](crate::Experiment::flooded_id) says that it has no effect. The
    /// run stays the same, and its counts are exact after every event.
    pub fn deliver_duplicates(&mut self) {
        if !std::mem::take(&mut self.duplicates.is_skipping) {
            return;
        }
        self.count_duplicates_before(self.now, self.sequence);
        self.duplicates.skipped_count = 0;
        for copy in std::mem::take(&mut self.duplicates.skipped) {
            let Item { message, len, .. } = &self.duplicates.items[copy.item.0 as usize];
            let envelope = self.envelopes.insert(message.clone(), copy.from, *len);
            let kind = EntryKind::Delivery(envelope).pack();
            let entry = Entry { at: copy.at, sequence: copy.sequence, peer: copy.to, kind };
            self.queue.push_again(copy.at, entry, kind);
        }
    }

    /// The item with this id, if its duplicates are skipped.
    #[inline]
    pub(super) fn flooded(&mut self, id: u64, message: &P::Message, len: u32) -> Option<Flooded> {
        if !self.duplicates.is_skipping {
            return None;
        }
        let now = self.now;
        while let Some(&copy) = self.duplicates.skipped.front().filter(|copy| copy.at < now) {
            self.duplicates.skipped.pop_front();
            self.count_skipped(copy);
        }
        let known = self.duplicates.by_id.get(&id).copied();
        known
            .or_else(|| Some(self.duplicates.insert(id, message, len, now, self.peer_states.len())))
    }

    /// Lets a copy pass the queue and its receiver by.
    #[inline]
    pub(super) fn skip_duplicate(&mut self, at: Time, from: u32, to: u32, item: Flooded) {
        let sequence = self.queue.next_sequence();
        self.queue.skip();
        self.duplicates.skipped_count += 1;
        self.duplicates.items[item.0 as usize].skipped_count += 1;
        self.duplicates.skipped.push_back(Duplicate { at, sequence, from, to, item });
    }

    /// The item of a queued copy, if one that was sent later arrives earlier.
    #[inline]
    pub(super) fn overtaken(&self, entry: &Entry, envelope: u32) -> Option<Flooded> {
        let item = self.envelopes.header(envelope).item.filter(|_| self.duplicates.is_skipping)?;
        let first = self.duplicates.items[item.0 as usize].arrivals[entry.peer as usize];
        (first < entry.at && entry.at.since(first) <= IGNORED_FOR).then_some(item)
    }

    /// Counts a copy that is due instead of delivering it, if it is a duplicate by now.
    #[inline]
    pub(super) fn skip_if_overtaken(&mut self, entry: Entry, envelope: u32) -> bool {
        let Some(item) = self.overtaken(&entry, envelope) else { return false };
        let Entry { at, sequence, peer: to, .. } = entry;
        let from = self.envelopes.header(envelope).from;
        self.count_duplicate(Duplicate { at, sequence, from, to, item });
        self.finish_delivery(envelope);
        true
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
                self.count_skipped(*copy);
            }
            !is_due
        });
        self.duplicates.skipped = skipped;
    }

    #[inline(always)]
    fn count_skipped(&mut self, copy: Duplicate) {
        self.duplicates.skipped_count -= 1;
        self.duplicates.items[copy.item.0 as usize].skipped_count -= 1;
        self.stats.events += 1;
        self.count_duplicate(copy);
    }

    /// Counts what the delivery and the step would have counted.
    #[inline(always)]
    fn count_duplicate(&mut self, copy: Duplicate) {
        let Item { kind, len, .. } = self.duplicates.items[copy.item.0 as usize];
        self.stats.steps += 1;
        self.stats.delivered += 1;
        self.stats.delivered_bytes += u64::from(len);
        self.counters.count_ignored(kind, len as usize);
        self.duplicates.received[copy.to as usize].add(1, u64::from(len));
        self.meter.on_received(copy.to, || kind);
        let word = message_word(kind, PeerId(copy.from), len);
        self.digest.step(copy.at, copy.sequence, copy.to, word);
        if let Some(processors) = &mut self.processors {
            let work = Work { messages: 1, bytes: len.into(), ..Work::default() };
            processors.spend(copy.to, &work);
        }
    }
}
