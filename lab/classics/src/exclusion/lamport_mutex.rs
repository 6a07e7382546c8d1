//! Lamport's mutual exclusion ("Time, Clocks, and the Ordering of Events in a Distributed System",
//! 1978, rules 1 to 5).
//!
//! Every node keeps the same queue of requests, ordered by Lamport time. A node enters when its
//! request is the first, and it has heard something later from everybody. Links keep order, so no
//! earlier request can still be under way.

use super::{EXCLUSION, Fact, Fairness, PER_ENTRY, Timer, enter, hear, leave, want, want_soon};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "lamport-mutex",
    source: "Lamport 1978, rules 1 to 5",
    file: file!(),
    claim: "never two inside, and everybody gets in, first come first served, for \
            3(n − 1) messages an entry",
    model: Model::ORDERED,
    nodes: 3,
    broken: "--nodes 2 --reorder --delay 1ms..40ms",
    broken_by: "an acknowledgement overtakes an earlier request",
    costs: &[Cost { formula: "3(n − 1)", theory: |n| 3.0 * (n - 1.0), ..PER_ENTRY }],
    run: simulate::<Node>,
    ..EXCLUSION
};

struct Node {
    clock: usize,
    /// The requests, by their time and node.
    queue: BTreeSet<(usize, Id)>,
    /// The highest time that each node has sent.
    heard: Vec<usize>,
    is_inside: bool,
}

/// Each has the sender's time.
#[derive(Clone, Debug)]
enum Message {
    Request(usize),
    Ack(usize),
    Release(usize),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        want_soon(cx);
        Self { clock: 0, queue: BTreeSet::new(), heard: vec![0; cx.n], is_inside: false }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        self.clock += 1;
        match timer {
            // Rule 1.
            Timer::Want => {
                want(cx);
                self.queue.insert((self.clock, cx.me));
                cx.broadcast(Message::Request(self.clock));
            }
            // Rule 3.
            Timer::Leave => {
                leave(cx);
                self.is_inside = false;
                self.queue.retain(|(_, node)| *node != cx.me);
                cx.broadcast(Message::Release(self.clock));
            }
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let (Message::Request(time) | Message::Ack(time) | Message::Release(time)) = message;
        self.clock = self.clock.max(time) + 1;
        self.heard[from] = self.heard[from].max(time);
        match message {
            // Rule 2.
            Message::Request(_) => {
                hear(from, cx);
                self.queue.insert((time, from));
                cx.send(from, Message::Ack(self.clock));
            }
            Message::Ack(_) => {}
            // Rule 4.
            Message::Release(_) => self.queue.retain(|(_, node)| *node != from),
        }
        // Rule 5.
        let is_mine = |&(time, node): &(usize, Id)| {
            node == cx.me && cx.others().all(|other| self.heard[other] > time)
        };
        if self.queue.first().is_some_and(is_mine) && !std::mem::replace(&mut self.is_inside, true)
        {
            enter(cx);
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if self.is_inside {
            card.role("in the critical section");
        }
        card.value("clock", self.clock);
        card.nodes("queue", self.queue.iter().map(|(_, node)| node));
    }

    fn judge(run: &Run<Self>) -> Finding {
        super::judge(run, Fairness::FirstCome)
    }
}
