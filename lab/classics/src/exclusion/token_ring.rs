//! Mutual exclusion by a token on a ring (Le Lann, "Distributed Systems: Towards a Formal
//! Approach", 1977).
//!
//! One token goes round, and only its holder may enter. If everybody wants in, each message brings
//! an entry. If nobody does, the token travels for nothing, so an entry can cost any number of
//! messages. Here the token is taken out when all have been inside.

use super::{
    EXCLUSION, Fact, Fairness, PER_ENTRY, Timer, WANTS, enter, leave, want, want_soon, wants,
};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "token-ring",
    source: "Le Lann 1977",
    file: file!(),
    claim: "never two inside, and everybody gets in as the ring goes, for one message an entry or \
            any number more",
    params: &[
        Param {
            name: "idle",
            about: "the milliseconds before the nodes want to enter; by default, random",
            values: Values::Numbers(0..=100_000),
        },
        WANTS,
    ],
    check: |setup| {
        let is_twice = setup.number("idle").is_some() && !wants(setup)?.is_empty();
        setup.require("idle", !is_twice, || "either `idle` or `wants`".into())
    },
    broken: "--loss 30%",
    broken_by: "the token is lost",
    costs: &[
        Cost {
            formula: "1, if all want to enter",
            theory: |_| 1.0,
            options: "--set idle=0",
            ..PER_ENTRY
        },
        Cost {
            formula: "1 + idle / 40 ms, with four nodes and hops of 10 ms",
            theory: |idle| 1.0 + idle / 40.0,
            bound: Bound::About(0.03),
            axis: Axis::Param("idle"),
            values: &[400, 4_000, 40_000],
            options: "--delay 10ms",
            ..PER_ENTRY
        },
    ],
    run: simulate::<Node>,
    ..EXCLUSION
};

struct Node {
    wants: bool,
    /// The token's count, while this node is inside.
    served: usize,
}

#[derive(Clone, Debug)]
struct Token {
    served: usize,
}

impl Process for Node {
    type Message = Token;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        match cx.setup.number("idle") {
            Some(idle) => cx.set(Timer::Want, ms(idle as u64)),
            None => want_soon(cx),
        }
        if cx.next() == 0 && cx.now == Time::ZERO {
            cx.send(0, Token { served: 0 });
        }
        Self { wants: false, served: 0 }
    }

    fn on_message(&mut self, _: Id, token: Token, cx: &mut Context<'_, Self>) {
        if std::mem::take(&mut self.wants) {
            self.served = token.served + 1;
            enter(cx);
        } else {
            cx.send(cx.next(), token);
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        self.wants = timer == Timer::Want;
        if self.wants {
            want(cx)
        } else {
            leave(cx)
        }
        let listed = wants(cx.setup).expect("the list was checked").len();
        if !self.wants && self.served < if listed == 0 { cx.n } else { listed } {
            cx.send(cx.next(), Token { served: self.served });
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        super::judge(run, Fairness::Ring)
    }
}
