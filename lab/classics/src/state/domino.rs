//! Uncoordinated checkpoints, and the domino effect (Randell, "System Structure for Software Fault
//! Tolerance", 1975; Elnozahy et al., "A Survey of Rollback-Recovery Protocols in Message-Passing
//! Systems", 2002, sections 2 and 3.1).
//!
//! Work goes round a ring, and each node takes a checkpoint when it likes: here, between receiving
//! and sending. A node that returns to a checkpoint unsends what it has sent since. The receiver
//! then has an *orphan*, a message that was never sent, so it must go back to before that. But this
//! unsends one of its own messages. With this pattern every checkpoint is useless, and one crash
//! takes everybody back to the start. It need not be so: a checkpoint after each send stops the
//! fall at once.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "domino",
    source: "Randell 1975; Elnozahy et al. 2002, section 3.1",
    file: file!(),
    claim: "with uncoordinated checkpoints at the wrong places, one crash rolls everybody back to \
            the start",
    model: Model {
        failures: Failures::Recover(Tolerated::One),
        fault_window: ms(1_000),
        ..Model::ORDERED
    },
    excluded: |setup| {
        setup.is("checkpoint", "after-send").then_some("checkpoints at other places").or((setup
            .faults
            .crashes
            .len()
            > 1)
        .then_some("a second crash"))
    },
    params: &[Param {
        name: "checkpoint",
        about: "before-send, or after-send",
        values: Values::Words(&["before-send", "after-send"]),
    }],
    nodes: 2,
    sizes: 2..=20,
    until: Duration::from_secs(1_000),
    shown: "--delay 10ms --crash p1@85ms+50ms",
    broken: "--delay 10ms --crash p1@85ms+50ms --set checkpoint=after-send",
    broken_by: "each checkpoint comes after a send, so no message is ever unsent",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// The work ends after so many rounds.
const ROUNDS: usize = 200;

struct Node {
    now: Counts,
    /// They are on the disk. The first is the start.
    checkpoints: Vec<Counts>,
    is_recovering: bool,
}

/// A node's state: how many messages it has received and sent.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) received: usize,
    pub(super) sent: usize,
}

#[derive(Clone, Debug)]
enum Message {
    Work(usize),
    /// The sender has gone back to a state in which it had sent so many.
    RolledBack {
        sent: usize,
    },
}

impl Process for Node {
    type Message = Message;
    type Timer = ();
    /// The node has given up so many checkpoints.
    type Fact = usize;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let checkpoints = cx.saved().unwrap_or_else(|| vec![Counts::default()]);
        let mut node = Self { now: Counts::default(), checkpoints, is_recovering: false };
        if cx.now > Time::ZERO {
            node.roll_back(usize::MAX, cx);
        } else if cx.me == 0 {
            node.send_work(cx);
        }
        node
    }

    fn on_message(&mut self, _: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Work(_) if self.is_recovering => {}
            Message::Work(number) => {
                self.now.received = number;
                let is_late = cx.setup.is("checkpoint", "after-send");
                // To save after the send is to save the state after it: both happen in one step.
                self.checkpoints
                    .push(Counts { sent: self.now.sent + usize::from(is_late), ..self.now });
                cx.save(self.checkpoints.clone());
                cx.say(format!("takes checkpoint {}", self.checkpoints.len() - 1));
                self.send_work(cx);
            }
            Message::RolledBack { sent } if sent < self.now.received => {
                cx.say(format!("has received work {}, which was never sent", sent + 1));
                self.roll_back(sent, cx);
            }
            Message::RolledBack { .. } => self.is_recovering = true,
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.value("sent", self.now.sent);
        card.value("received", self.now.received);
        card.value("checkpoints", self.checkpoints.len());
    }

    fn judge(run: &Run<Self>) -> Finding {
        let nodes: Vec<_> = run.correct().collect();
        let lost: usize = run.facts.iter().map(|report| report.fact).sum();
        // Only a node that has a checkpoint, and whose work has arrived since, can start the fall.
        let Some(&Crash { node: crashed, .. }) =
            run.crashes().first().filter(|_| nodes.len() == run.n)
        else {
            return Ok(Seen::idle("no node has crashed and returned"));
        };
        if lost == 0
            && nodes[(crashed + 1) % run.n].1.now.received <= nodes[crashed].1.now.sent
            && run.setup.excluded().is_none()
        {
            return Ok(Seen::idle("the crash has left no orphan"));
        }
        if let Some((id, node)) = nodes.iter().find(|(_, node)| node.checkpoints.len() > 1) {
            return Err(format!(
                "no domino effect: {} keeps its checkpoint {}",
                run.name(*id),
                node.checkpoints.len() - 1
            ));
        }
        Ok(Seen::new(format!(
            "one crash, and all are back at the start; {} were useless",
            count(lost, "checkpoint")
        )))
    }
}

impl Node {
    fn send_work(&mut self, cx: &mut Context<'_, Self>) {
        if self.now.sent < ROUNDS {
            self.now.sent += 1;
            cx.send(cx.next(), Message::Work(self.now.sent));
        }
    }

    /// Goes back to the last checkpoint that has received no more than this.
    fn roll_back(&mut self, received_max: usize, cx: &mut Context<'_, Self>) {
        let before = self.checkpoints.len();
        self.checkpoints.retain(|checkpoint| checkpoint.received <= received_max);
        let last = self.checkpoints.len() - 1;
        self.now = self.checkpoints[last];
        self.is_recovering = true;
        cx.save(self.checkpoints.clone());
        cx.say(if last == 0 {
            "rolls back to the start".into()
        } else {
            format!("rolls back to checkpoint {last}")
        });
        cx.report(before - self.checkpoints.len());
        cx.send(cx.next(), Message::RolledBack { sent: self.now.sent });
    }
}
