//! Flooding: each accepted item goes once to every neighbour except the one that it came from.
//!
//! On a connected graph of N peers and E edges, an item takes exactly 2E − N + 1 transmissions: the
//! first peer sends it on all its edges, and each other peer on all but one. Only N − 1 of them are
//! useful. Flooding is the baseline for the other protocols. There is no hop limit. A new neighbour
//! is not sent earlier items, because the host synchronises with it.

use synod_machine::{Input, Key, Out, PeerId, PrefetchHint, Protocol, Reject, Rng, Time};

use crate::gossip::{
    ACCEPTED, Command, Event, GossipItem, GossipVerdict, ItemId, Message, NEIGHBOURS_MAX,
    NeighbourList, Record, Timer, ValidationQueue,
};

/// The parameters of flooding.
#[derive(Clone, Debug)]
pub struct Params {
    /// The source of the secret salt of the seen cache.
    pub rng: Rng,
}

/// Gossip by flooding.
#[derive(Debug)]
#[repr(C)] // For the reason given at `ValidationQueue`.
pub struct Flood<T: GossipItem> {
    validation: ValidationQueue<T>,
    neighbours: NeighbourList,
}

impl<T: GossipItem> Flood<T> {
    /// Whether an item is a duplicate of one of the latest few. This is quick enough to decide what
    /// to prefetch.
    pub fn is_recent(&self, item: &T) -> bool {
        self.validation.is_recent(item)
    }

    fn on_command(&mut self, now: Time, command: Command<T>, out: &mut Out<Self>) {
        match command {
            Command::Publish(item) => {
                if self.validation.publish(now, item.fingerprint(), ACCEPTED) {
                    out.broadcast(self.neighbours.to_vec(), Message::Push(item));
                }
            }
            Command::Verdict { id, verdict } => self.on_verdict(now, id, verdict, out),
        }
    }

    fn on_verdict(&mut self, now: Time, id: ItemId, verdict: GossipVerdict, out: &mut Out<Self>) {
        if let Some((from, item)) = self.validation.resolve(now, id, verdict, ACCEPTED) {
            let mut to = self.neighbours.to_vec();
            to.retain(|&peer| peer != from);
            out.broadcast(to, Message::Push(item));
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message<T>, out: &mut Out<Self>) {
        match message {
            Message::Push(item) => {
                if let Some(arrived) = self.validation.receive(now, from, item) {
                    out.emit(arrived);
                }
            }
            Message::Cast { .. }
            | Message::Graft
            | Message::IHave(_)
            | Message::IWant(_)
            | Message::Known(_)
            | Message::Prune
            | Message::Pull
            | Message::Shuffle(_)
            | Message::Shuffled(_)
            | Message::Withdraw => out.reject(from, Reject::Unsolicited),
        }
    }
}

impl<T: GossipItem> Protocol for Flood<T> {
    type Params = Params;
    type Message = Message<T>;
    type Timer = Timer;
    type Command = Command<T>;
    type Event = Event<T>;
    type Record = Record;

    fn restore(mut params: Params, _: impl Iterator<Item = (Key, Record)>) -> Self {
        Self { validation: ValidationQueue::new(&mut params.rng), neighbours: NeighbourList::new() }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        self.validation.begin_step();
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.neighbours.remove(peer),
            Input::PeerUp(peer) => drop(self.neighbours.insert(peer)),
            // Flooding sets no timers.
            Input::Timer(Timer::Round | Timer::Shuffle) => {}
        }
    }

    fn prefetch(&self, message: &Message<T>, _: PrefetchHint, mut fetch: impl FnMut(*const u8)) {
        fetch(self.neighbours.as_ptr().cast());
        self.validation.prefetch(message, fetch);
    }

    /// 1. The number of pending items is bounded. 2. The number of neighbours is bounded.
    fn check(&self) {
        if self.validation.is_unchanged() {
            return;
        }
        self.validation.check();
        assert!(
            self.neighbours.len() <= NEIGHBOURS_MAX,
            "there must be at most {NEIGHBOURS_MAX} neighbours"
        );
    }
}

#[cfg(test)]
mod tests;
