//! A hundred prisoners and a switch (Dehaye, Ford and Segerman, "One Hundred Prisoners and a
//! Lightbulb", 2003).
//!
//! Each day the warden takes a random prisoner into a room with a switch, which is off at first.
//! The prisoners cannot talk. They go free if one of them rightly says that all have been in the
//! room. One bit of shared memory suffices: the first prisoner counts. Each of the others turns the
//! switch on once, when he first finds it off. The counter turns it off, and speaks when he has
//! done so n − 1 times. He is never wrong, but a hundred prisoners wait 28 years on average. The
//! messages only carry prisoners to the room and back.

use std::collections::BTreeSet;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "prisoners",
    source: "Dehaye, Ford and Segerman 2003",
    file: file!(),
    claim: "the counter speaks in the end, and only when every prisoner has been in the room",
    safety: "the counter speaks only when all have been in the room",
    progress: "the counter speaks",
    excluded: |setup| setup.is("switch", "on").then_some("a switch that is on at first"),
    params: &[
        Param {
            name: "switch",
            about: "at first: off, or on",
            values: Values::Words(&["off", "on"]),
        },
        Param {
            name: "visits",
            about: "whom the warden takes on the first days, such as p2,counter,p3,counter",
            values: Values::List(List { read: |setup| visits(setup).map(drop), ..List::USUAL }),
        },
    ],
    roles: &["warden", "counter"],
    nodes: 101,
    sizes: 3..=101,
    until: Duration::from_secs(80_000),
    quiet: &["visit", "leave"],
    broken: "--nodes 5 --set switch=on",
    broken_by: "the switch is on at first, so the counter counts one too many",
    cure: "--set switch=off",
    costs: &[Cost {
        figure: "days",
        formula: "p(p − 1) + p(1 + 1/2 + … + 1/(p − 1)), for p = n − 1 prisoners",
        theory: |n| (1..n as u32 - 1).map(|left| (n - 1.0) + (n - 1.0) / f64::from(left)).sum(),
        bound: Bound::About(0.0),
        values: &[11, 31, 101],
        seeds: 40,
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const WARDEN: Id = 0;
const COUNTER: Id = 1;

fn visits(setup: &Setup) -> Result<Vec<Id>, Mistake> {
    setup.items("visits", |name| {
        let node = setup.node(name)?;
        ensure(node != WARDEN, || "a prisoner".into())?;
        Ok(node)
    })
}

struct Node {
    /// How often a prisoner has moved the switch.
    moves: usize,
    /// The warden's list for the first days.
    visits: Vec<Id>,
}

#[derive(Clone, Debug)]
enum Message {
    Visit { day: usize, is_on: bool },
    Leave { day: usize, is_on: bool },
}

enum Fact {
    Spoke { day: usize },
    Visited,
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mut node = Self { moves: 0, visits: Vec::new() };
        if cx.me == WARDEN {
            node.visits = visits(cx.setup).expect("the list was checked");
            node.on_message(
                WARDEN,
                Message::Leave { day: 0, is_on: cx.setup.is("switch", "on") },
                cx,
            );
        }
        node
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Context<'_, Self>) {
        let (day, mut is_on) = match message {
            Message::Leave { day, is_on } => {
                let prisoner = self.visits.get(day).copied().unwrap_or_else(|| cx.any_other());
                return cx.send(prisoner, Message::Visit { day: day + 1, is_on });
            }
            Message::Visit { day, is_on } => (day, is_on),
        };
        cx.report(Fact::Visited);
        let flips = if cx.me == COUNTER { is_on } else { !is_on && self.moves == 0 };
        if flips {
            self.moves += 1;
            is_on = !is_on;
            cx.say(if is_on {
                format!("turns it on, on day {day}")
            } else {
                format!("turns it off, and counts {}", self.moves)
            });
        }
        if cx.me == COUNTER && self.moves == cx.n - 2 {
            cx.say("says that all have been here");
            return cx.report(Fact::Spoke { day });
        }
        cx.send(WARDEN, Message::Leave { day, is_on });
    }

    fn show(&self, card: &mut Card<'_>) {
        if card.me != WARDEN {
            card.value("moves of the switch", self.moves);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let Some(Reported { fact: Fact::Spoke { day }, .. }) = run.facts.last() else {
            return Ok(Seen::stuck("the counter never speaks"));
        };
        let visitors: BTreeSet<Id> = run.facts.iter().map(|report| report.by).collect();
        if let Some(missing) = (COUNTER..run.n).find(|prisoner| !visitors.contains(prisoner)) {
            return Err(format!(
                "the counter speaks on day {day}, but {} has never been in the room",
                run.name(missing)
            ));
        }
        Ok(Seen::new(format!(
            "the counter speaks on day {day}, and all {} have been there",
            run.n - 1
        ))
        .with("days", *day as f64))
    }
}
