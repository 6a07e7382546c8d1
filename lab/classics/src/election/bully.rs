//! The bully algorithm (Garcia-Molina, "Elections in a Distributed Computing System", 1982), in the
//! form that textbooks give it.
//!
//! A node that misses the coordinator calls all higher nodes. Each that is alive answers, which
//! silences the caller, and calls those above itself. A node that gets no answer in time is the
//! highest alive, and tells all. It takes silence for death, so it needs a bound on delays. The
//! highest node is the coordinator at first, and crashes at once.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "bully",
    source: "Garcia-Molina 1982",
    file: file!(),
    claim: "there are never two coordinators, and in the end all follow the highest node that is \
            alive",
    safety: "there are never two coordinators",
    progress: "all follow the highest node that is alive",
    model: Model { failures: Failures::Stop(Tolerated::AllButOne), ..Model::SYNCHRONOUS },
    params: &[Param {
        name: "notices",
        about: "who first misses the coordinator: the lowest node, or the highest",
        values: Values::Words(&["lowest", "highest"]),
    }],
    nodes: 5,
    sizes: 3..=100,
    moments: &["before-victory"],
    shown: "--crash last",
    broken: "--crash last --pause p3@1ms+300ms",
    broken_by: "a node is slow, and is taken for dead",
    costs: &[
        Cost {
            formula: "n − 2, if the highest survivor notices",
            theory: |n| n - 2.0,
            options: "--crash last --set notices=highest",
            ..Cost::EXACT
        },
        Cost {
            formula: "n² − n − 2, if the lowest node notices",
            theory: |n| n * n - n - 2.0,
            options: "--crash last",
            ..Cost::EXACT
        },
    ],
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// Whoever has not answered after this time has crashed.
const ROUND_TRIP: Duration = DELAY_MAX.saturating_mul(2).saturating_add(ms(1));

struct Node {
    /// `None` during an election.
    coordinator: Option<Id>,
    crashed: BTreeSet<Id>,
}

#[derive(Clone, Debug)]
enum Message {
    Election,
    Answer,
    Coordinator,
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    /// The node looks whether its coordinator is alive.
    Look,
    NoAnswer,
    /// A higher node has answered, but nobody has won.
    NoWinner,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    /// The node regards itself as the coordinator from here on, or no longer.
    type Fact = bool;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.report(cx.me == cx.n - 1);
        Self { coordinator: Some(cx.n - 1), crashed: BTreeSet::new() }
    }

    fn on_down(&mut self, node: Id, cx: &mut Context<'_, Self>) {
        self.crashed.insert(node);
        let first = if cx.setup.is("notices", "highest") { cx.n - 2 } else { 0 };
        cx.set(Timer::Look, if cx.me == first { ms(0) } else { ms(1_000) });
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Look => {
                if let Some(missed) = self.coordinator.filter(|it| self.crashed.contains(it)) {
                    cx.say("misses the coordinator");
                    self.call(Some(missed), cx);
                }
            }
            Timer::NoAnswer => {
                cx.moment("before-victory");
                cx.say("hears no higher node, and is the coordinator");
                self.coordinator = Some(cx.me);
                cx.report(true);
                cx.send_to(0..cx.me, Message::Coordinator);
            }
            Timer::NoWinner => self.call(None, cx),
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Election => {
                cx.send(from, Message::Answer);
                match self.coordinator {
                    Some(coordinator) if coordinator == cx.me => {
                        cx.send(from, Message::Coordinator)
                    }
                    Some(_) => self.call(None, cx),
                    None => {}
                }
            }
            Message::Answer if self.coordinator.is_none() => {
                cx.cancel(Timer::NoAnswer);
                cx.set(Timer::NoWinner, 3 * ROUND_TRIP);
            }
            Message::Answer => {}
            Message::Coordinator => {
                self.coordinator = Some(from);
                cx.report(false);
                [Timer::NoAnswer, Timer::NoWinner].into_iter().for_each(|timer| cx.cancel(timer));
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.nodes("coordinator", &self.coordinator);
        card.nodes("crashed", &self.crashed);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut reigning = BTreeSet::new();
        for &Reported { at, by, fact: reigns } in &run.facts {
            reigning.retain(|node| *node != by && !run.has_crashed(*node, at));
            if let Some(other) = reigning.first().filter(|_| reigns) {
                return Err(format!(
                    "{} and {} are coordinators at once",
                    run.name(*other),
                    run.name(by)
                ));
            }
            reigning.extend(reigns.then_some(by));
        }
        let Some((highest, _)) = run.correct().last() else {
            return Ok(Seen::idle("all have crashed"));
        };
        if let Some((id, _)) = run.correct().find(|(_, node)| node.coordinator != Some(highest)) {
            return Ok(Seen::stuck(format!(
                "{} does not follow {}",
                run.name(id),
                run.name(highest)
            )));
        }
        let text =
            format!("all follow {}, after {}", run.name(highest), count(run.messages(), "message"));
        Ok(if run.messages() == 0 {
            Seen::idle(text)
        } else {
            Seen::new(text).with("messages", run.messages() as f64)
        })
    }
}

impl Node {
    /// Holds an election.
    fn call(&mut self, missed: Option<Id>, cx: &mut Context<'_, Self>) {
        let higher: Vec<Id> = (cx.me + 1..cx.n).filter(|node| Some(*node) != missed).collect();
        self.coordinator = None;
        cx.set(Timer::NoAnswer, if higher.is_empty() { ms(0) } else { ROUND_TRIP });
        cx.send_to(higher, Message::Election);
    }
}
