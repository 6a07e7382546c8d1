//! The models of failure (Cristian, "Understanding Fault-Tolerant Distributed Systems", 1991),
//! tried on FloodSet (Lynch, "Distributed Algorithms", 1996, section 6.2).
//!
//! In each of f + 1 rounds, all send all values that they know. With at most f crashes, one round
//! has none, and after it all know the same. They decide the least value. The proof needs a faulty
//! node to fall silent for good, so each worse kind of fault breaks it:
//!
//! | Fault | Switch | The node |
//! |---|---|---|
//! | fail-stop | `--crash p0@mid-broadcast` | stops, perhaps in the middle of sending |
//! | omission | `--omit p0` | leaves out some messages, and goes on |
//! | timing | `--pause p0@0ms+40ms` | does all, but too late |
//! | Byzantine | `--byzantine p0` | says what it likes |

use std::collections::BTreeSet;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "fault-models",
    source: "Cristian 1991; Lynch 1996, section 6.2",
    file: file!(),
    claim: "FloodSet agrees despite a crash (--crash), but not despite omissions (--omit), \
            lateness (--pause) or Byzantine nodes (--byzantine)",
    safety: "no two correct nodes decide differently",
    progress: "every correct node decides",
    model: Model {
        failures: Failures::Stop(Tolerated::One),
        fault_window: ms(50),
        ..Model::SYNCHRONOUS
    },
    has_traitors: true,
    params: &[Param {
        name: "values",
        about: "what the nodes propose, such as 3,1,4; by default, 10 and upwards",
        values: Values::List(List { read: |setup| values(setup).map(drop), ..List::OF_NODES }),
    }],
    sizes: 3..=100,
    moments: &["mid-broadcast"],
    shown: "--crash p0@mid-broadcast",
    broken: "--omit p0",
    broken_by: "a node omits messages instead of stopping, and so shows its value only in the \
                last round",
    costs: &[Cost {
        formula: "(f + 1) n(n − 1), with f = 1",
        theory: |n| 2.0 * n * (n - 1.0),
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// f + 1, for one fault.
const ROUNDS: usize = 2;
const ROUND: Duration = DELAY_MAX.saturating_add(ms(5));

fn values(setup: &Setup) -> Result<Vec<usize>, Mistake> {
    setup.items("values", |value| list::number(value, 1_000_000))
}

/// The book's W: the values that the node knows.
struct Node(BTreeSet<usize>);

#[derive(Clone, Debug)]
struct Known(BTreeSet<usize>);

/// A round is two timers, so that a fault can strike between its first message and the others.
#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Round(usize),
    SendRest,
}

impl Process for Node {
    type Message = Known;
    type Timer = Timer;
    /// The node decides this.
    type Fact = usize;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let listed = values(cx.setup).expect("the list was checked");
        let value = listed.get(cx.me).copied().unwrap_or(10 + cx.me);
        cx.say(if cx.is_traitor() { "is Byzantine".into() } else { format!("proposes {value}") });
        cx.set(Timer::Round(1), ms(0));
        Self(BTreeSet::from([value]))
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Round(round) if round > ROUNDS => {
                let least = *self.0.first().expect("it knows its own value");
                cx.say(format!("decides {least}"));
                cx.report(least);
            }
            Timer::Round(round) => {
                cx.others().take(1).for_each(|to| self.tell(to, cx));
                cx.set(Timer::SendRest, ms(1));
                cx.set(Timer::Round(round + 1), ROUND);
                cx.moment("mid-broadcast");
            }
            Timer::SendRest => cx.others().skip(1).for_each(|to| self.tell(to, cx)),
        }
    }

    fn on_message(&mut self, _: Id, Known(values): Known, _: &mut Context<'_, Self>) {
        self.0.extend(values);
    }

    fn show(&self, card: &mut Card<'_>) {
        card.list("known values", &self.0);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let faults = &run.setup.faults;
        let is_faulty = |node: &Id| {
            faults.omitters.contains(node)
                || faults.pauses.iter().any(|pause| pause.nodes.contains(node))
        };
        let correct: Vec<Id> =
            run.correct().map(|(id, _)| id).filter(|id| !is_faulty(id)).collect();
        let mut decisions = run.facts.iter().filter(|report| correct.contains(&report.by));
        let undecided = correct.iter().find(|id| run.facts.iter().all(|report| report.by != **id));
        let stuck = undecided.map(|id| Seen::stuck(format!("{} never decides", run.name(*id))));
        let Some(Reported { by: first, fact: value, .. }) = decisions.next() else {
            return Ok(stuck.unwrap_or_else(|| Seen::idle("no correct node is left")));
        };
        if let Some(Reported { by: other, fact: differing, .. }) =
            decisions.find(|report| report.fact != *value)
        {
            return Err(format!(
                "the correct nodes disagree: {} decides {value}, and {} decides {differing}",
                run.name(*first),
                run.name(*other)
            ));
        }
        let seen = stuck.unwrap_or_else(|| Seen::new(format!("all correct nodes decide {value}")));
        Ok(seen.with("messages", run.messages() as f64))
    }
}

impl Node {
    fn tell(&self, to: Id, cx: &mut Context<'_, Self>) {
        let values = if cx.is_traitor() { BTreeSet::from([cx.below(10)]) } else { self.0.clone() };
        cx.send(to, Known(values));
    }
}
