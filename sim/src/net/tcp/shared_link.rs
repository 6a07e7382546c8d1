//! An uplink or downlink that the connections with waiting bytes share equally (generalised
//! processor sharing: Parekh and Gallager 1993).
//!
//! A virtual clock says how long each such connection has had the link to itself, so to speak. It
//! advances by the real time divided by their number. A message has passed when the clock reaches
//! its tag: that of the connection's previous message, plus its own time at the full rate.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use synod_machine::Time;

use super::ConnectionId;
use crate::net::transmit::transfer_nanos;

pub(super) struct SharedLink {
    bytes_per_second: u64,
    /// The virtual clock, in nanoseconds.
    clock: u64,
    /// The time up to which the clock has advanced.
    advanced_to: Time,
    /// For how many nanoseconds bytes have waited until then.
    busy: u64,
    waiting: BinaryHeap<Reverse<Transfer>>,
    /// The connections with waiting bytes.
    backlogs: BTreeMap<ConnectionId, Backlog>,
    /// The number of messages so far.
    count: u64,
    /// When the link's timer is due.
    pub(super) timer_at: Time,
}

/// A message on a link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Transfer {
    tag: u64,
    /// Orders the messages with one tag.
    number: u64,
    connection: ConnectionId,
}

/// The waiting messages of a connection.
struct Backlog {
    /// Messages with a lower number belong to a connection that was removed.
    first_number: u64,
    last: Transfer,
}

impl SharedLink {
    pub(super) const fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second,
            clock: 0,
            advanced_to: Time::ZERO,
            busy: 0,
            waiting: BinaryHeap::new(),
            backlogs: BTreeMap::new(),
            count: 0,
            timer_at: Time::MAX,
        }
    }

    /// Queues a message behind those of its connection.
    pub(super) fn add(&mut self, now: Time, connection: ConnectionId, len: u32) {
        self.advance(now);
        let begin = self.backlogs.get(&connection).map_or(self.clock, |backlog| backlog.last.tag);
        let tag = begin + transfer_nanos(len, Some(self.bytes_per_second));
        let last = Transfer { tag, number: self.count, connection };
        self.count += 1;
        self.waiting.push(Reverse(last));
        let first = Backlog { first_number: last.number, last };
        self.backlogs.entry(connection).or_insert(first).last = last;
    }

    /// When the next message will have passed, unless the connections change before.
    pub(super) fn next_at(&mut self) -> Option<Time> {
        let rest = self.next()?.tag.saturating_sub(self.clock);
        let rest = rest.saturating_mul(self.backlogs.len() as u64);
        Some(Time(self.advanced_to.0.saturating_add(rest)))
    }

    /// Takes a message that has passed by now, and returns its connection.
    pub(super) fn pop(&mut self, now: Time) -> Option<ConnectionId> {
        self.advance(now);
        let next = self.next().filter(|next| next.tag <= self.clock)?;
        self.waiting.pop();
        if self.backlogs[&next.connection].last == next {
            self.backlogs.remove(&next.connection);
        }
        Some(next.connection)
    }

    /// Takes all messages of a connection off the link.
    pub(super) fn remove(&mut self, now: Time, connection: ConnectionId) {
        self.advance(now);
        self.backlogs.remove(&connection);
    }

    /// For how long the link has been busy until now.
    pub(super) fn busy_nanos(&self, now: Time) -> u64 {
        if self.backlogs.is_empty() { self.busy } else { self.busy + now.0 - self.advanced_to.0 }
    }

    /// The message that passes next. Those of removed connections leave the heap only here.
    fn next(&mut self) -> Option<Transfer> {
        loop {
            let Reverse(next) = *self.waiting.peek()?;
            let backlog = self.backlogs.get(&next.connection);
            if backlog.is_some_and(|backlog| backlog.first_number <= next.number) {
                return Some(next);
            }
            self.waiting.pop();
        }
    }

    /// Nanoseconds that cannot be divided among the connections are left for the next time.
    fn advance(&mut self, now: Time) {
        let elapsed = now.0 - self.advanced_to.0;
        let connections = self.backlogs.len() as u64;
        match elapsed.checked_div(connections) {
            Some(each) => {
                self.clock += each;
                self.busy += each * connections;
                self.advanced_to = Time(self.advanced_to.0 + each * connections);
            }
            None => self.advanced_to = now,
        }
    }
}
