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
    waiting: BinaryHeap<Reverse<Transfer>>,
    /// The last message of each connection with waiting bytes.
    last: BTreeMap<ConnectionId, Transfer>,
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
    flight: u32,
}

impl SharedLink {
    pub(super) const fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second,
            clock: 0,
            advanced_to: Time::ZERO,
            waiting: BinaryHeap::new(),
            last: BTreeMap::new(),
            count: 0,
            timer_at: Time::MAX,
        }
    }

    /// Queues a message behind those of its connection.
    pub(super) fn add(&mut self, now: Time, connection: ConnectionId, len: u32, flight: u32) {
        self.advance(now);
        let begin = self.last.get(&connection).map_or(self.clock, |last| last.tag);
        let tag = begin + transfer_nanos(len, Some(self.bytes_per_second));
        let transfer = Transfer { tag, number: self.count, connection, flight };
        self.count += 1;
        self.waiting.push(Reverse(transfer));
        self.last.insert(connection, transfer);
    }

    /// When the next message will have passed, unless the connections change before.
    pub(super) fn next_at(&self) -> Option<Time> {
        let Reverse(next) = self.waiting.peek()?;
        let rest = next.tag.saturating_sub(self.clock).saturating_mul(self.last.len() as u64);
        Some(Time(self.advanced_to.0.saturating_add(rest)))
    }

    /// Takes a message that has passed by now.
    pub(super) fn pop(&mut self, now: Time) -> Option<u32> {
        self.advance(now);
        let Reverse(next) = *self.waiting.peek().filter(|it| it.0.tag <= self.clock)?;
        self.waiting.pop();
        if self.last[&next.connection] == next {
            self.last.remove(&next.connection);
        }
        Some(next.flight)
    }

    /// Takes all messages of a connection off the link.
    pub(super) fn remove(&mut self, now: Time, connection: ConnectionId) -> Vec<u32> {
        self.advance(now);
        let mut flights = Vec::new();
        if self.last.remove(&connection).is_some() {
            let own = self.waiting.iter().filter(|it| it.0.connection == connection);
            flights.extend(own.map(|it| it.0.flight));
            self.waiting.retain(|it| it.0.connection != connection);
        }
        flights
    }

    /// Nanoseconds that cannot be divided among the connections are left for the next time.
    fn advance(&mut self, now: Time) {
        let elapsed = now.0 - self.advanced_to.0;
        let connections = self.last.len() as u64;
        match elapsed.checked_div(connections) {
            Some(each) => {
                self.clock += each;
                self.advanced_to = Time(self.advanced_to.0 + each * connections);
            }
            None => self.advanced_to = now,
        }
    }
}
