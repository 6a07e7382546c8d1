//! Coordinated checkpoints (Tamir and Séquin, "Error Recovery in Multicomputers Using Global
//! Checkpoints", 1984; Elnozahy et al. 2002, section 3.2).
//!
//! The coordinator asks all nodes for a tentative checkpoint. A node that has taken one sends no
//! more work until the coordinator has heard from all and makes it permanent. So no checkpoint can
//! have received what another has not sent, and the latest permanent ones are always a consistent
//! state. After a crash, everybody returns to them, and no further: there is no domino effect. Work
//! that was under way at the checkpoint is not sent again; that takes a log, or `snapshot.rs`.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "coordinated-checkpoints",
    source: "Tamir and Séquin 1984; Elnozahy et al. 2002, section 3.2",
    file: file!(),
    claim: "after a crash, all return to the latest permanent checkpoint, and none has received \
            what was never sent",
    safety: "no node returns to a state that has received what was never sent",
    progress: "all return to the latest permanent checkpoint",
    model: Model {
        failures: Failures::Recover(Tolerated::One),
        spared: 1,
        fault_window: ms(1_000),
        ..Model::ASYNCHRONOUS
    },
    roles: &["coordinator"],
    nodes: 3,
    moments: &["after-tentative"],
    quiet: &["work"],
    shown: "--crash p2@250ms+50ms",
    broken: "--crash p2@250ms+50ms --wipe",
    broken_by: "the checkpoints are lost in the crash",
    costs: &[Cost {
        figure: "messages a checkpoint",
        formula: "3(n − 1)",
        theory: |n| 3.0 * (n - 1.0),
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const COORDINATOR: Id = 0;
const CHECKPOINTS: usize = 3;

#[derive(Default)]
struct Node {
    state: State,
    /// They are on the disk, by their number.
    checkpoints: BTreeMap<usize, State>,
    /// The number of rollbacks. Messages from before the last one do not count.
    epoch: usize,
    /// The highest checkpoint that this node knows to be permanent, and the highest that it has
    /// taken.
    permanent: usize,
    tentative: usize,
    /// The coordinator's count of those who have taken the tentative one.
    ready: usize,
    /// A node that has crashed does nothing until it is rolled back.
    is_lost: bool,
}

/// By node: the number of the last piece of work that was sent to it, and of the highest that was
/// received from it.
#[derive(Clone, Debug, Default)]
struct State {
    sent: BTreeMap<Id, usize>,
    received: BTreeMap<Id, usize>,
}

#[derive(Clone, Debug)]
enum Message {
    Work { epoch: usize, number: usize },
    TakeTentative { epoch: usize, number: usize },
    Taken { epoch: usize },
    MakePermanent { epoch: usize, number: usize },
    HaveCrashed,
    RollBack { epoch: usize, to: usize },
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Checkpoint,
    Work,
}

enum Fact {
    Permanent(usize),
    Restored { epoch: usize, to: usize, state: State },
    RollsBack { epoch: usize },
    Worked,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let is_lost = cx.now > Time::ZERO;
        if is_lost {
            cx.send(COORDINATOR, Message::HaveCrashed)
        } else {
            cx.set(Timer::Work, ms(0))
        }
        if cx.me == COORDINATOR {
            cx.set(Timer::Checkpoint, ms(80));
        }
        Self { checkpoints: cx.saved().unwrap_or_default(), is_lost, ..Self::default() }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            Timer::Checkpoint if self.permanent < CHECKPOINTS => {
                self.ready = 0;
                self.tell_all(
                    Message::TakeTentative { epoch: self.epoch, number: self.permanent + 1 },
                    cx,
                );
            }
            Timer::Work
                if self.tentative <= self.permanent
                    && self.permanent < CHECKPOINTS
                    && cx.now < Time::from_secs(2) =>
            {
                let to = cx.any_other();
                let number =
                    *self.state.sent.entry(to).and_modify(|number| *number += 1).or_insert(1);
                cx.send(to, Message::Work { epoch: self.epoch, number });
                cx.report(Fact::Worked);
                cx.set_within(Timer::Work, ms(5), ms(40));
            }
            Timer::Checkpoint | Timer::Work => {}
        }
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let is_current = |epoch| epoch == self.epoch && !self.is_lost;
        match message {
            Message::Work { epoch, number } if is_current(epoch) => {
                self.state
                    .received
                    .entry(from)
                    .and_modify(|known| *known = number.max(*known))
                    .or_insert(number);
            }
            Message::TakeTentative { epoch, number } if is_current(epoch) => {
                self.tentative = number;
                self.checkpoints.insert(number, self.state.clone());
                cx.save(self.checkpoints.clone());
                cx.say(format!("takes checkpoint {number}, and stops sending work"));
                cx.moment("after-tentative");
                cx.send_to((cx.me != COORDINATOR).then_some(COORDINATOR), Message::Taken { epoch });
            }
            Message::Taken { epoch } if is_current(epoch) => {
                self.ready += 1;
                if self.ready == cx.n - 1 {
                    cx.say(format!("makes checkpoint {} permanent", self.tentative));
                    cx.report(Fact::Permanent(self.tentative));
                    self.tell_all(Message::MakePermanent { epoch, number: self.tentative }, cx);
                    cx.set(Timer::Checkpoint, ms(80));
                }
            }
            Message::MakePermanent { epoch, number } if is_current(epoch) => {
                self.permanent = self.permanent.max(number);
                cx.set(Timer::Work, ms(0));
            }
            Message::HaveCrashed => {
                cx.report(Fact::RollsBack { epoch: self.epoch + 1 });
                self.tell_all(Message::RollBack { epoch: self.epoch + 1, to: self.permanent }, cx);
                cx.set(Timer::Checkpoint, ms(80));
            }
            Message::RollBack { epoch, to } if epoch > self.epoch => {
                self.epoch = epoch;
                self.permanent = to;
                self.tentative = to;
                self.is_lost = false;
                self.state = self.checkpoints.get(&to).cloned().unwrap_or_default();
                cx.say(if self.checkpoints.contains_key(&to) {
                    format!("returns to checkpoint {to}")
                } else {
                    "returns to the start".into()
                });
                cx.report(Fact::Restored { epoch, to, state: self.state.clone() });
                cx.set(Timer::Work, ms(0));
            }
            Message::Work { .. }
            | Message::TakeTentative { .. }
            | Message::Taken { .. }
            | Message::MakePermanent { .. }
            | Message::RollBack { .. } => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("last checkpoint", self.tentative);
        card.value("permanent", self.permanent);
    }

    fn judge(run: &Run<Self>) -> Finding {
        // The last rollback counts, because it overrides the others.
        let mut permanent = 0;
        let mut due = None;
        let mut restored = BTreeMap::new();
        let mut work = 0;
        for Reported { by, fact, .. } in &run.facts {
            match *fact {
                Fact::Permanent(number) => permanent = number,
                Fact::RollsBack { epoch } => {
                    due = Some((epoch, permanent));
                    restored = BTreeMap::new();
                }
                Fact::Restored { epoch, to, ref state } => {
                    restored.extend((due == Some((epoch, to))).then_some((*by, state)))
                }
                Fact::Worked => work += 1,
            }
        }
        for (receiver, sender, received) in restored
            .iter()
            .flat_map(|(by, it)| it.received.iter().map(move |(of, last)| (*by, *of, *last)))
        {
            let is_sent = restored
                .get(&sender)
                .is_none_or(|state| state.sent.get(&receiver) >= Some(&received));
            ensure(is_sent, || {
                format!(
                    "an orphan: {} has work {received} from {}, which has never sent it",
                    run.name(receiver),
                    run.name(sender)
                )
            })?;
        }
        if let Some(((id, _), (_, number))) =
            run.correct().find(|(id, _)| !restored.contains_key(id)).zip(due)
        {
            return Ok(Seen::stuck(format!(
                "{} does not return to checkpoint {number}",
                run.name(id)
            )));
        }
        let upkeep = run.messages().saturating_sub(work) as f64 / CHECKPOINTS as f64;
        Ok(match due {
            Some((_, number)) => {
                Seen::new(format!("all return to checkpoint {number}, and no message is an orphan"))
            }
            None => Seen::idle("nobody has had to recover").with("messages a checkpoint", upkeep),
        })
    }
}

impl Node {
    fn tell_all(&mut self, message: Message, cx: &mut Context<'_, Self>) {
        cx.broadcast(message.clone());
        self.on_message(cx.me, message, cx);
    }
}
