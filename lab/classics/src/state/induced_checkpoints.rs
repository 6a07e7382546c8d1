//! Checkpoints that communication induces (Briatico, Ciuffoletti and Simoncini, "A Distributed
//! Domino-Effect Free Recovery Algorithm", 1984; Elnozahy et al. 2002, section 3.3).
//!
//! As in `domino.rs`, each node takes *basic* checkpoints when it likes. But each checkpoint has an
//! index, and each message carries its sender's last one. A node that gets a higher index than its
//! own takes a *forced* checkpoint with that index, before it delivers the message. So nothing that
//! was sent after a checkpoint i is received before another node's first checkpoint from i on, and
//! these form a consistent state. No checkpoint is useless, and no message is needed to achieve it.
//!
//! The work ends at the recovery.

use super::domino::Counts;
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "induced-checkpoints",
    source: "Briatico, Ciuffoletti and Simoncini 1984; Elnozahy et al. 2002, section 3.3",
    file: file!(),
    claim: "with forced checkpoints, every checkpoint is part of a consistent state, so there is \
            no domino effect",
    model: Model { failures: Failures::Recover(Tolerated::One), ..Model::ASYNCHRONOUS },
    excluded: |setup| {
        setup.is("forced", "after-delivery").then_some("forced checkpoints after the delivery")
    },
    params: &[
        Param {
            name: "basic",
            about: "the percentage of deliveries after which a node takes a basic checkpoint; 50",
            values: Values::Numbers(0..=100),
        },
        Param {
            name: "forced",
            about: "before-delivery, or after-delivery",
            values: Values::Words(&["before-delivery", "after-delivery"]),
        },
    ],
    nodes: 2,
    sizes: 2..=20,
    shown: "--delay 10ms --crash p1@55ms+50ms --set basic=100",
    broken: "--delay 10ms --crash p1@55ms+50ms --set basic=100 --set forced=after-delivery",
    broken_by: "forced checkpoints are taken after the delivery, so they have the orphan in them",
    cure: "--set forced=before-delivery",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// A node passes work on so often.
const SENDS_MAX: usize = 10;

struct Node {
    now: Counts,
    /// They are on the disk, by their index. Checkpoint 0 is the start.
    checkpoints: BTreeMap<usize, Counts>,
    is_recovering: bool,
}

#[derive(Clone, Debug)]
enum Message {
    Work { number: usize, index: usize },
    RollBack { index: usize },
}

enum Fact {
    Checkpoint { index: usize, state: Counts, is_forced: bool },
    Delivered(Delivery),
    Restored(Counts),
}

/// The sender's message with the number `sent` is the receiver's message number `received`.
#[derive(Clone, Copy)]
struct Delivery {
    from: Id,
    sent: usize,
    to: Id,
    received: usize,
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let checkpoints = cx.saved().unwrap_or_default();
        let mut node = Self { now: Counts::default(), checkpoints, is_recovering: false };
        if node.checkpoints.is_empty() {
            node.take_checkpoint(0, false, cx);
            if cx.me.is_multiple_of(2) {
                node.send_work(cx);
            }
        } else {
            node.roll_back(node.index(), cx);
            cx.broadcast(Message::RollBack { index: node.index() });
        }
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Work { .. } if self.is_recovering => {}
            Message::Work { number, index } => {
                let is_late = cx.setup.is("forced", "after-delivery");
                if index > self.index() && !is_late {
                    cx.say(format!("is forced to take checkpoint {index}, and then delivers"));
                    self.take_checkpoint(index, true, cx);
                }
                self.now.received += 1;
                let received = self.now.received;
                cx.report(Fact::Delivered(Delivery { from, sent: number, to: cx.me, received }));
                if index > self.index() {
                    cx.say(format!("delivers, and then is forced to take checkpoint {index}"));
                    self.take_checkpoint(index, true, cx);
                }
                if cx.below(100) < cx.setup.number("basic").unwrap_or(50) {
                    cx.say(format!("takes basic checkpoint {}", self.index() + 1));
                    self.take_checkpoint(self.index() + 1, false, cx);
                }
                self.send_work(cx);
            }
            Message::RollBack { index } => self.roll_back(index, cx),
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("sent", self.now.sent);
        card.value("received", self.now.received);
        card.list("checkpoints", self.checkpoints.keys());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut history = History { checkpoints: vec![Vec::new(); run.n], deliveries: Vec::new() };
        let mut restored = vec![END; run.n];
        let mut forced = 0;
        for &Reported { by, ref fact, .. } in &run.facts {
            match *fact {
                Fact::Checkpoint { index, state, is_forced } => {
                    ensure(index > 0 || history.checkpoints[by].is_empty(), || {
                        format!("{} has lost its checkpoints", run.name(by))
                    })?;
                    history.checkpoints[by].push((index, state));
                    forced += usize::from(is_forced);
                }
                Fact::Delivered(delivery) => history.deliveries.push(delivery),
                Fact::Restored(state) => restored[by] = state,
            }
        }
        if let Some(orphan) = history.orphan(&restored) {
            let line = history.recovery_line(restored);
            let is_start = line.iter().all(|state| state.received == 0);
            return Err(format!(
                "{} is left with work {} of {}, which was never sent: the rollback must go on{}",
                run.name(orphan.to),
                orphan.sent,
                run.name(orphan.from),
                if is_start { ", like dominoes, to the start" } else { "" }
            ));
        }
        for (node, checkpoints) in history.checkpoints.iter().enumerate() {
            for &(index, state) in checkpoints {
                let mut states = vec![END; run.n];
                states[node] = state;
                ensure(history.recovery_line(states)[node].received == state.received, || {
                    format!("checkpoint {index} of {} is in no consistent state", run.name(node))
                })?;
            }
        }
        if forced == 0 {
            return Ok(Seen::idle("no checkpoint has had to be forced"));
        }
        let has_recovered = run.facts.iter().any(|it| matches!(it.fact, Fact::Restored(_)));
        Ok(Seen::new(format!(
            "{}, and no checkpoint is useless{}",
            count(forced, "forced checkpoint"),
            if has_recovered { "; one step back gives a consistent state" } else { "" }
        )))
    }
}

impl Node {
    fn index(&self) -> usize {
        self.checkpoints.last_key_value().map_or(0, |(index, _)| *index)
    }

    fn take_checkpoint(&mut self, index: usize, is_forced: bool, cx: &mut Context<'_, Self>) {
        self.checkpoints.insert(index, self.now);
        cx.save(self.checkpoints.clone());
        cx.report(Fact::Checkpoint { index, state: self.now, is_forced });
    }

    fn send_work(&mut self, cx: &mut Context<'_, Self>) {
        if self.now.sent < SENDS_MAX {
            self.now.sent += 1;
            let to = cx.any_other();
            cx.send(to, Message::Work { number: self.now.sent, index: self.index() });
        }
    }

    /// Goes back to the first checkpoint with this index or a higher one.
    fn roll_back(&mut self, index: usize, cx: &mut Context<'_, Self>) {
        self.is_recovering = true;
        let Some((&first, &state)) = self.checkpoints.range(index..).next() else {
            return cx.say(format!("has not reached index {index}, and keeps its state"));
        };
        self.now = state;
        self.checkpoints.retain(|index, _| *index <= first);
        cx.save(self.checkpoints.clone());
        cx.say(format!(
            "rolls back to checkpoint {first}: {} sent, {} received",
            state.sent, state.received
        ));
        cx.report(Fact::Restored(state));
    }
}

/// What the judge knows. It does not rely on the indices.
struct History {
    /// By node, each with its index.
    checkpoints: Vec<Vec<(usize, Counts)>>,
    deliveries: Vec<Delivery>,
}

/// The state of a node that has not gone back.
const END: Counts = Counts { received: usize::MAX, sent: usize::MAX };

impl History {
    /// A message that is received in these states, but not sent.
    fn orphan(&self, states: &[Counts]) -> Option<&Delivery> {
        let is_orphan = |it: &&Delivery| {
            it.received <= states[it.to].received && it.sent > states[it.from].sent
        };
        self.deliveries.iter().find(is_orphan)
    }

    /// Takes nodes back from checkpoint to checkpoint until there is no orphan.
    fn recovery_line(&self, mut states: Vec<Counts>) -> Vec<Counts> {
        while let Some(orphan) = self.orphan(&states) {
            let earlier = self.checkpoints[orphan.to].iter().map(|(_, state)| *state);
            let mut earlier = earlier.filter(|state| state.received < orphan.received);
            states[orphan.to] = earlier.next_back().unwrap_or_default();
        }
        states
    }
}
