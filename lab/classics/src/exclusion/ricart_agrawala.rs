//! Ricart and Agrawala's mutual exclusion ("An Optimal Algorithm for Mutual Exclusion in Computer
//! Networks", 1981, section 2).
//!
//! A node asks all others, and enters when all have replied. One whose own request is older does
//! not reply until it has left. So the reply does the work of both Lamport's acknowledgement and
//! his release, and messages may overtake each other. But silence means no: a single crash stops
//! everybody.

use super::{EXCLUSION, Fact, Fairness, PER_ENTRY, Timer, enter, hear, leave, want, want_soon};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "ricart-agrawala",
    source: "Ricart and Agrawala 1981",
    file: file!(),
    claim: "never two inside, and everybody gets in, first come first served, for \
            2(n − 1) messages an entry",
    nodes: 3,
    broken: "--crash last@1ms",
    broken_by: "a node crashes, and its silence counts as a no",
    costs: &[Cost { formula: "2(n − 1)", theory: |n| 2.0 * (n - 1.0), ..PER_ENTRY }],
    run: simulate::<Node>,
    ..EXCLUSION
};

/// The fields have the paper's names.
#[derive(Default)]
struct Node {
    /// From the request until the node has left.
    our_sequence_number: Option<usize>,
    highest_sequence_number: usize,
    outstanding_reply_count: usize,
    reply_deferred: Vec<Id>,
}

#[derive(Clone, Debug)]
enum Message {
    Request(usize),
    Reply,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        want_soon(cx);
        Self::default()
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Want => {
                want(cx);
                self.highest_sequence_number += 1;
                self.our_sequence_number = Some(self.highest_sequence_number);
                self.outstanding_reply_count = cx.n - 1;
                cx.broadcast(Message::Request(self.highest_sequence_number));
            }
            Timer::Leave => {
                leave(cx);
                self.our_sequence_number = None;
                cx.send_to(self.reply_deferred.drain(..), Message::Reply);
            }
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Request(number) => {
                hear(from, cx);
                self.highest_sequence_number = self.highest_sequence_number.max(number);
                if self.our_sequence_number.is_some_and(|ours| (ours, cx.me) < (number, from)) {
                    cx.say(format!("comes before {}, and defers its reply", cx.name(from)));
                    self.reply_deferred.push(from);
                } else {
                    cx.send(from, Message::Reply);
                }
            }
            Message::Reply => {
                if self.outstanding_reply_count == 1 {
                    enter(cx);
                }
                self.outstanding_reply_count = self.outstanding_reply_count.saturating_sub(1);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("request", self.our_sequence_number);
        card.value("replies missing", self.outstanding_reply_count);
        card.nodes("deferred", &self.reply_deferred);
    }

    fn judge(run: &Run<Self>) -> Finding {
        super::judge(run, Fairness::FirstCome)
    }
}
