//! Two-phase commit (Gray, "Notes on Data Base Operating Systems", 1978, section 5.8.3.3).
//!
//! The coordinator asks all participants to prepare. One that votes yes has given up its right to
//! abort: it holds its locks until it hears the decision. The coordinator commits if all vote yes,
//! and writes that to its disk before it tells anybody. If it crashes between the votes and the
//! telling, the participants can neither commit nor abort, because either may be what it has
//! decided. They block. A coordinator that returns and finds no decision on its disk aborts.

use super::commit::{
    COORDINATOR, Decision, Fact, VOTES, check_atomicity, is_willing, longest_wait,
};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "two-phase-commit",
    source: "Gray 1978, section 5.8.3",
    file: file!(),
    claim: "all commit or all abort, at the price that prepared participants block while the \
            coordinator is away",
    safety: "no two decide differently, and a commit has all votes",
    progress: "no participant that is alive stays blocked",
    promises_progress: false,
    model: Model { fault_window: ms(50), ..Model::HARSH },
    params: &[VOTES],
    roles: &["coordinator"],
    moments: &["after-votes", "after-first-decision", "after-preparing"],
    quiet: &["what-is-decided"],
    shown: "--crash coordinator@after-votes",
    broken: "--crash coordinator@after-first-decision --wipe",
    broken_by: "the coordinator forgets in a crash what it has decided",
    costs: &[Cost {
        formula: "3(n − 1), without acknowledgements",
        theory: |n| 3.0 * (n - 1.0),
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const PATIENCE: Duration = ms(1_000);

struct Node {
    /// It is on the disk.
    state: State,
    yes_votes: BTreeSet<Id>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Initial,
    Prepared,
    Decided(Decision),
}

#[derive(Clone, Debug)]
enum Message {
    Prepare,
    Yes,
    No,
    Decision(Decision),
    WhatIsDecided,
}

impl Process for Node {
    type Message = Message;
    /// The node has waited long enough.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let mut node =
            Self { state: cx.saved().unwrap_or(State::Initial), yes_votes: BTreeSet::new() };
        cx.set((), PATIENCE);
        if cx.me == COORDINATOR && cx.now == Time::ZERO {
            cx.broadcast(Message::Prepare);
        } else if cx.me == COORDINATOR && node.state == State::Initial {
            cx.say("finds no decision on its disk");
            node.decide(Decision::Abort, cx);
        }
        node
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match (message, self.state) {
            (Message::Prepare, State::Initial) if is_willing(cx.me, cx.setup) => {
                self.state = State::Prepared;
                cx.save(self.state);
                cx.say("is prepared, and holds its locks");
                cx.report(Fact::Voted { is_yes: true });
                cx.send(from, Message::Yes);
                cx.moment("after-preparing");
            }
            (Message::Prepare, _) => {
                cx.report(Fact::Voted { is_yes: false });
                self.decide(Decision::Abort, cx);
                cx.send(from, Message::No);
            }
            (Message::Yes, State::Initial) => {
                self.yes_votes.insert(from);
                if self.yes_votes.len() == cx.n - 1 {
                    cx.say("has all votes");
                    cx.moment("after-votes");
                    self.decide(Decision::Commit, cx);
                }
            }
            (Message::No, _) => self.decide(Decision::Abort, cx),
            (Message::Decision(decision), _) => self.decide(decision, cx),
            (Message::WhatIsDecided, State::Decided(decision)) => {
                cx.send(from, Message::Decision(decision))
            }
            (Message::Yes | Message::WhatIsDecided, _) => {}
        }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        // Only a node that has promised nothing may give up.
        if self.state == State::Prepared {
            if cx.now < Time::ZERO + 2 * PATIENCE {
                cx.say("is blocked: it can only keep asking");
            }
            cx.send(COORDINATOR, Message::WhatIsDecided);
            cx.set((), PATIENCE);
        } else {
            self.decide(Decision::Abort, cx);
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        let state = match self.state {
            State::Decided(Decision::Abort) => "aborted",
            State::Decided(Decision::Commit) => "committed",
            State::Initial => "initial",
            State::Prepared => "prepared",
        };
        card.value("state", state);
        if card.me == COORDINATOR {
            card.nodes("yes from", &self.yes_votes);
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let decision = check_atomicity(run)?;
        let blocked = run.correct().filter(|(_, node)| node.state == State::Prepared).count();
        if blocked > 0 {
            let blocked = count(blocked, "participant");
            return Ok(Seen::stuck(format!("{blocked} prepared, locks held, blocked to the end")));
        }
        let Some(decision) = decision else { return Ok(Seen::idle("nobody is left to decide")) };
        let is_during = |at: &Time| longest_wait(run).is_some_and(|(_, until)| *at <= until);
        let was_away =
            run.crashes().iter().any(|crash| crash.node == COORDINATOR && is_during(&crash.at));
        let wait = longest_wait(run)
            .map(|(from, until)| until.since(from))
            .filter(|wait| *wait > PATIENCE);
        let reason = if was_away {
            "until the coordinator returned"
        } else {
            "until the decision got through"
        };
        let wait = wait.map(|wait| {
            format!("prepared, locks held, blocked for {} {reason}; then ", span(wait))
        });
        let seen = Seen::new(format!(
            "{}everybody{} {}",
            wait.unwrap_or_default(),
            if run.correct().count() < run.n { " alive" } else { "" },
            decision.verb()
        ));
        Ok(seen.with("messages", run.messages() as f64))
    }
}

impl Node {
    fn decide(&mut self, decision: Decision, cx: &mut Context<'_, Self>) {
        if matches!(self.state, State::Decided(_)) {
            return;
        }
        self.state = State::Decided(decision);
        cx.save(self.state);
        cx.say(decision.verb());
        cx.report(Fact::Decided(decision));
        if cx.me == COORDINATOR {
            cx.send(1, Message::Decision(decision));
            cx.moment("after-first-decision");
            cx.send_to(2..cx.n, Message::Decision(decision));
        }
    }
}
