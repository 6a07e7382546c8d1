//! Three-phase commit (Skeen, "Nonblocking Commit Protocols", 1981, sections 6 and 7).
//!
//! Between the votes and the commit lies one more state, *pre-committed*. Nobody commits before all
//! that are alive have reached it. So if the coordinator crashes, a backup can decide by its own
//! state: if it is pre-committed, all have voted yes; if not, nobody has committed. It first brings
//! all others into its own state, so that the next backup would decide the same. The participants
//! become the backup in turn, by the clock.
//!
//! That silence means a crash is the whole trick. In a partition, one side may be pre-committed and
//! the other not.

use super::commit::{
    COORDINATOR, Decision, Fact, VOTES, check_atomicity, is_willing, longest_wait,
};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "three-phase-commit",
    source: "Skeen 1981, sections 6 and 7",
    file: file!(),
    claim: "all commit or all abort, and no node that is alive blocks, whoever crashes",
    safety: "no two decide differently, and a commit has all votes",
    progress: "every node that is alive decides",
    model: Model { failures: Failures::Stop(Tolerated::AllButOne), ..Model::SYNCHRONOUS },
    params: &[VOTES],
    roles: &["coordinator"],
    moments: &["after-votes", "after-first-pre-commit", "after-first-decision"],
    shown: "--crash coordinator@after-votes",
    broken: "--partition coordinator,p1@after-votes",
    broken_by: "a partition, which both sides take for crashes",
    costs: &[Cost { formula: "5(n − 1)", theory: |n| 5.0 * (n - 1.0), ..Cost::EXACT }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// Whoever has not answered after this time has crashed.
const ROUND_TRIP: Duration = DELAY_MAX.saturating_mul(2).saturating_add(ms(1));
/// The time that each coordinator has.
const TURN: Duration = ROUND_TRIP.saturating_mul(3);

#[derive(Default)]
struct Node {
    is_pre_committed: bool,
    decision: Option<Decision>,
    /// As a coordinator: who has answered in this phase.
    answers: BTreeSet<Id>,
}

#[derive(Clone, Debug)]
enum Message {
    CanCommit,
    Yes,
    No,
    PreCommit,
    /// A backup that is not pre-committed takes the others back, too.
    BackToWaiting,
    Ack,
    Decision(Decision),
}

#[derive(Clone, Copy, PartialEq)]
enum Timer {
    Votes,
    Acks,
    MyTurn,
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        if cx.me == COORDINATOR {
            cx.broadcast(Message::CanCommit);
            cx.set(Timer::Votes, ROUND_TRIP);
        } else {
            cx.set(Timer::MyTurn, TURN * cx.me as u32);
        }
        Self::default()
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            _ if self.decision.is_some() => {}
            Message::CanCommit => {
                let is_yes = is_willing(cx.me, cx.setup);
                cx.report(Fact::Voted { is_yes });
                if is_yes {
                    cx.say("is prepared, and holds its locks")
                } else {
                    self.decide(Decision::Abort, cx)
                }
                cx.send(from, if is_yes { Message::Yes } else { Message::No });
            }
            Message::Yes if self.is_last_answer(from, cx) => {
                cx.cancel(Timer::Votes);
                cx.say("has all votes");
                cx.moment("after-votes");
                self.is_pre_committed = true;
                self.spread_state(cx);
            }
            Message::No => self.announce(Decision::Abort, cx),
            Message::PreCommit | Message::BackToWaiting => {
                self.is_pre_committed = matches!(message, Message::PreCommit);
                cx.send(from, Message::Ack);
            }
            Message::Ack if self.is_last_answer(from, cx) => self.on_timer(Timer::Acks, cx),
            Message::Decision(decision) => self.decide(decision, cx),
            Message::Yes | Message::Ack => {}
        }
    }

    fn on_timer(&mut self, timer: Timer, cx: &mut Context<'_, Self>) {
        match timer {
            _ if self.decision.is_some() => {}
            Timer::Acks if self.is_pre_committed => self.announce(Decision::Commit, cx),
            Timer::Votes | Timer::Acks => self.announce(Decision::Abort, cx),
            // Section 7: the termination protocol.
            Timer::MyTurn => {
                let state = if self.is_pre_committed {
                    "pre-committed, so all have voted yes"
                } else {
                    "not pre-committed, so nobody has committed"
                };
                cx.say(format!("hears nothing, and takes over; it is {state}"));
                self.spread_state(cx);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        let state = match self.decision {
            Some(Decision::Abort) => "aborted",
            Some(Decision::Commit) => "committed",
            None if self.is_pre_committed => "pre-committed",
            None => "undecided",
        };
        card.value("state", state);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let decision = check_atomicity(run)?;
        if let Some((node, _)) = run.correct().find(|(_, node)| node.decision.is_none()) {
            return Ok(Seen::stuck(format!("{} is alive, and blocks", run.name(node))));
        }
        let Some(decision) = decision else { return Ok(Seen::idle("all have crashed")) };
        let held =
            span(longest_wait(run).map_or(Duration::ZERO, |(from, until)| until.since(from)));
        let text = format!(
            "everybody alive {}; {} crashed, and locks were held for {held} at most",
            decision.verb(),
            count(run.crashes().len(), "node")
        );
        Ok(Seen::new(text).with("messages", run.messages() as f64))
    }
}

impl Node {
    fn is_last_answer(&mut self, from: Id, cx: &Context<'_, Self>) -> bool {
        self.answers.insert(from) && self.answers.len() == cx.n - 1
    }

    fn spread_state(&mut self, cx: &mut Context<'_, Self>) {
        self.answers.clear();
        let message =
            if self.is_pre_committed { Message::PreCommit } else { Message::BackToWaiting };
        send_all(&message, "after-first-pre-commit", cx);
        cx.set(Timer::Acks, ROUND_TRIP);
    }

    fn announce(&mut self, decision: Decision, cx: &mut Context<'_, Self>) {
        self.decide(decision, cx);
        send_all(&Message::Decision(decision), "after-first-decision", cx);
    }

    fn decide(&mut self, decision: Decision, cx: &mut Context<'_, Self>) {
        self.decision = Some(decision);
        cx.say(decision.verb());
        cx.report(Fact::Decided(decision));
    }
}

/// A crash can cut this short after the first receiver.
fn send_all(message: &Message, moment: &'static str, cx: &mut Context<'_, Node>) {
    let mut others = cx.others();
    cx.send_to(others.next(), message.clone());
    cx.moment(moment);
    cx.send_to(others, message.clone());
}
