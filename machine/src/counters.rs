//! Counters of steps, messages and rejected input.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::Reject;

/// A number of messages and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageCount {
    /// The number of messages. A broadcast counts once per receiver.
    pub messages: u64,
    /// The total size of the encoded messages, without framing.
    pub bytes: u64,
}

/// What a host has counted since its protocol started.
#[derive(Clone, Debug, Default)]
pub struct Counters {
    /// Mistakes of remote peers, by reason.
    pub rejects: BTreeMap<Reject, u64>,
    /// The number of handled inputs.
    pub steps: u64,
    /// Sent and received messages, by kind.
    pub traffic: TrafficTable,
}

/// Sent and received messages of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Traffic {
    /// The kind, as returned by [`Wire::kind`](crate::Wire::kind).
    pub kind: &'static str,
    /// Sent messages.
    pub sent: MessageCount,
    /// Received messages.
    pub received: MessageCount,
}

/// Sent and received messages, by kind.
///
/// The table is a short list, so that counting a message touches one place in memory. Kinds are
/// compared by the address of their name. The compiler may store a name twice; such a kind has two
/// entries, which `by_kind` and `of` add up.
#[derive(Clone, Debug, Default)]
pub struct TrafficTable {
    kinds: Vec<Traffic>,
    /// The sum over all kinds.
    sent: MessageCount,
}

/// Counters that are all zero.
pub(crate) static EMPTY: Counters = Counters {
    rejects: BTreeMap::new(),
    steps: 0,
    traffic: TrafficTable { kinds: Vec::new(), sent: MessageCount { messages: 0, bytes: 0 } },
};

impl MessageCount {
    /// Adds messages and bytes to this count.
    #[inline]
    pub const fn add(&mut self, messages: u64, bytes: u64) {
        self.messages += messages;
        self.bytes += bytes;
    }

    /// What was added since an earlier count.
    #[inline]
    #[must_use]
    pub const fn since(self, earlier: Self) -> Self {
        Self {
            messages: self.messages.saturating_sub(earlier.messages),
            bytes: self.bytes.saturating_sub(earlier.bytes),
        }
    }
}

impl Counters {
    /// Adds the counters of another host.
    pub fn merge(&mut self, other: &Self) {
        for (&reason, count) in &other.rejects {
            *self.rejects.entry(reason).or_default() += count;
        }
        self.steps += other.steps;
        self.traffic.merge(&other.traffic);
    }

    /// Counts a message that a host did not pass to its protocol, because it would have had no
    /// effect, as if it had.
    #[inline]
    pub fn count_ignored(&mut self, kind: &'static str, len: usize) {
        self.steps += 1;
        self.traffic.count_received(kind, len);
    }

    pub(crate) fn count_reject(&mut self, reason: Reject) {
        *self.rejects.entry(reason).or_default() += 1;
    }
}

impl Traffic {
    fn add(&mut self, other: &Self) {
        self.sent.add(other.sent.messages, other.sent.bytes);
        self.received.add(other.received.messages, other.received.bytes);
    }
}

impl TrafficTable {
    /// The traffic of every kind that was sent or received, sorted by the kind's name.
    pub fn by_kind(&self) -> Vec<Traffic> {
        let mut sorted = self.kinds.clone();
        sorted.sort_by_key(|traffic| traffic.kind);
        sorted.dedup_by(|later, earlier| {
            let is_same = later.kind == earlier.kind;
            if is_same {
                earlier.add(later);
            }
            is_same
        });
        sorted
    }

    /// The traffic of one kind.
    pub fn of(&self, kind: &'static str) -> Traffic {
        let mut sum =
            Traffic { kind, sent: MessageCount::default(), received: MessageCount::default() };
        self.kinds
            .iter()
            .filter(|traffic| traffic.kind == kind)
            .for_each(|traffic| sum.add(traffic));
        sum
    }

    /// The sent messages of all kinds.
    #[inline]
    pub const fn sent(&self) -> MessageCount {
        self.sent
    }

    /// Adds the traffic of another host.
    pub fn merge(&mut self, other: &Self) {
        self.sent.add(other.sent.messages, other.sent.bytes);
        for traffic in &other.kinds {
            self.entry(traffic.kind).add(traffic);
        }
    }

    #[inline]
    pub(crate) fn count_received(&mut self, kind: &'static str, len: usize) {
        self.entry(kind).received.add(1, len as u64);
    }

    #[inline]
    pub(crate) fn count_sent(&mut self, kind: &'static str, receivers: usize, len: usize) {
        let (messages, bytes) = (receivers as u64, (receivers * len) as u64);
        self.sent.add(messages, bytes);
        self.entry(kind).sent.add(messages, bytes);
    }

    #[inline]
    fn entry(&mut self, kind: &'static str) -> &mut Traffic {
        let index = self.kinds.iter().position(|traffic| core::ptr::eq(traffic.kind, kind));
        let index = index.unwrap_or_else(|| {
            self.kinds.push(Traffic {
                kind,
                sent: MessageCount::default(),
                received: MessageCount::default(),
            });
            self.kinds.len() - 1
        });
        &mut self.kinds[index]
    }
}
