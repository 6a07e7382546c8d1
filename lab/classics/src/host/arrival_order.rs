//! [`ArrivalOrder`]: keeps the order of arrivals that a user has chosen. A listed message waits at
//! its receiver until those before it in the list have arrived. Other messages do not wait, except
//! behind a waiting one on a link that keeps order.

use synod_sim::{TraceEvent, TraceEventKind};

use super::Packet;
use crate::faults::{Arrival, Faults};
use crate::process::Id;
use crate::words;

/// Holds messages back until they have their turn.
pub(super) struct ArrivalOrder {
    /// The order that was asked for.
    list: Vec<Arrival>,
    /// Whether a message may overtake another on its link.
    may_overtake: bool,
    /// The position in the list whose turn it is.
    turn: usize,
    /// In the order in which the messages reached their receivers.
    queue: Vec<Entry>,
    deliveries: Vec<Delivery>,
}

/// A message that has reached its receiver, whose process has not seen it yet.
#[derive(Debug)]
pub(crate) struct HeldMessage {
    pub(super) from: Id,
    pub(super) to: Id,
    pub(super) message: Packet,
    /// The index in the trace at which it reached the receiver, if that is recorded.
    pub(super) reached_index: Option<usize>,
}

struct Entry {
    held: HeldMessage,
    /// Its position in the list, if it is listed.
    position: Option<usize>,
}

/// The two events of a held message, as indices into the trace.
struct Delivery {
    reached_index: usize,
    delivered_index: usize,
}

impl ArrivalOrder {
    pub(super) fn new(faults: &Faults) -> Self {
        Self {
            list: faults.arrivals.clone(),
            may_overtake: faults.reorder,
            turn: 0,
            queue: Vec::new(),
            deliveries: Vec::new(),
        }
    }

    /// Takes a message, and returns those that have their turn now, in their order.
    pub(super) fn admit(&mut self, held: HeldMessage) -> Vec<HeldMessage> {
        let position = self.free_position(&held);
        self.queue.push(Entry { held, position });
        let mut due = Vec::new();
        while let Some(index) = (0..self.queue.len()).find(|&index| self.is_due(index)) {
            let entry = self.queue.remove(index);
            if entry.position.is_some() {
                self.turn += 1;
            }
            due.push(entry.held);
        }
        due
    }

    /// The listed message whose turn it is, unless all have been delivered.
    pub(super) fn awaited(&self) -> Option<&Arrival> {
        self.list.get(self.turn)
    }

    /// Whether that message has come, but waits behind another one on its link.
    pub(super) fn is_awaited_blocked(&self) -> bool {
        self.is_taken(self.turn)
    }

    /// Notes at which indices of the trace a message reached its receiver, and was delivered.
    pub(super) fn note_delivery(&mut self, reached_index: usize, delivered_index: usize) {
        self.deliveries.push(Delivery { reached_index, delivered_index });
    }

    /// Changes a trace so that each message arrives when it was delivered.
    pub(super) fn correct(&self, trace: &mut [TraceEvent]) {
        for &Delivery { reached_index, delivered_index } in &self.deliveries {
            let TraceEvent { step, at, .. } = trace[delivered_index];
            trace[delivered_index] = TraceEvent { step, at, ..trace[reached_index].clone() };
        }
        let delivered = self.deliveries.iter().map(|delivery| delivery.reached_index);
        let still_held = self.queue.iter().filter_map(|entry| entry.held.reached_index);
        for reached_index in delivered.chain(still_held) {
            // Diagrams do not show commands.
            trace[reached_index].what = TraceEventKind::Command;
        }
    }

    /// The first position in the list that describes this message, and that no other has taken.
    fn free_position(&self, held: &HeldMessage) -> Option<usize> {
        let text = words::message(&format!("{:?}", held.message));
        let kind = words::message_kind(&text);
        let describes_it = |listed: &Arrival| {
            held.is_on_link(listed.from, listed.to)
                && listed.kind.as_deref().is_none_or(|listed_kind| listed_kind == kind)
        };
        (self.turn..self.list.len())
            .find(|&position| describes_it(&self.list[position]) && !self.is_taken(position))
    }

    fn is_taken(&self, position: usize) -> bool {
        self.queue.iter().any(|entry| entry.position == Some(position))
    }

    fn is_due(&self, index: usize) -> bool {
        let Entry { held, position } = &self.queue[index];
        if position.is_some_and(|position| position != self.turn) {
            return false;
        }
        let earlier = &self.queue[..index];
        self.may_overtake || !earlier.iter().any(|entry| entry.held.is_on_link(held.from, held.to))
    }
}

impl HeldMessage {
    const fn is_on_link(&self, from: Id, to: Id) -> bool {
        self.from == from && self.to == to
    }
}
