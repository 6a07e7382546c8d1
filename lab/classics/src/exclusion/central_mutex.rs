//! Mutual exclusion by a coordinator (Tanenbaum and van Steen, "Distributed Systems", 2nd edition,
//! section 6.3.2).
//!
//! A node asks the coordinator, waits for the grant, and releases it. The coordinator queues
//! requests while somebody is inside. Nothing is simpler or cheaper, but the coordinator alone
//! knows who is inside.

use std::collections::VecDeque;

use super::{EXCLUSION, Fact, Fairness, PER_ENTRY, Timer, enter, hear, leave, want, want_soon};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "central-mutex",
    source: "Tanenbaum and van Steen 2007, section 6.3.2",
    file: file!(),
    claim: "never two inside, and everybody gets in, first come first served, for \
            three messages an entry",
    roles: &["coordinator"],
    moments: &["after-grant"],
    broken: "--crash coordinator@after-grant+1ms",
    broken_by: "the coordinator restarts, and has forgotten who is inside and who waits",
    costs: &[Cost { formula: "3", theory: |_| 3.0, ..PER_ENTRY }],
    run: simulate::<Node>,
    ..EXCLUSION
};

const COORDINATOR: Id = 0;

/// The coordinator's queue. Its first node is inside.
struct Node(VecDeque<Id>);

#[derive(Clone, Debug)]
enum Message {
    Request,
    Grant,
    Release,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me != COORDINATOR {
            want_soon(cx);
        }
        Self(VecDeque::new())
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        if timer == Timer::Want {
            want(cx)
        } else {
            leave(cx)
        }
        cx.send(
            COORDINATOR,
            if timer == Timer::Want { Message::Request } else { Message::Release },
        );
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let inside = self.0.front().copied();
        match message {
            Message::Request => {
                hear(from, cx);
                self.0.push_back(from);
            }
            Message::Grant => enter(cx),
            Message::Release => self.0.retain(|node| *node != from),
        }
        if let Some(&next) = self.0.front().filter(|first| Some(**first) != inside) {
            cx.send(next, Message::Grant);
            cx.moment("after-grant");
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me == COORDINATOR {
            card.nodes("queue", &self.0);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        super::judge(run, Fairness::FirstCome)
    }
}
