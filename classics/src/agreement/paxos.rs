//! Paxos for one decree (Lamport, "Paxos Made Simple", 2001, section 2.2).
//!
//! A proposer first asks a majority of acceptors to promise that they will accept no lower ballot.
//! If any of them has accepted a value, it must propose the one of the highest ballot instead of
//! its own. A value is chosen once a majority has accepted it in one ballot. Two majorities share
//! an acceptor, so every later ballot carries that value, provided that acceptors remember their
//! words through a crash.

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "paxos",
    source: "Lamport 2001, section 2",
    file: file!(),
    claim: "only one value is ever chosen, however messages are lost and nodes crash, if they \
            keep their disks",
    model: Model::HARSH,
    roles: &["alice", "bob"],
    nodes: 5,
    sizes: 5..=100,
    moments: &["after-promise", "after-accept"],
    shown: "--crash alice@35ms",
    broken: "--crash p2@after-accept+1ms --crash p3@after-accept+1ms --crash p4@after-accept+1ms \
             --amnesia",
    broken_by: "acceptors forget in a crash what they have accepted",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// The first nodes propose, and the others accept.
const PROPOSALS: [Value; 2] = ["apple", "banana"];

pub(super) type Value = &'static str;
/// Alice has the odd ballots, and Bob the even ones.
pub(super) type Ballot = usize;

#[derive(Default)]
pub(super) struct Node {
    stable: Stable,
    /// As a proposer: the answers to its ballot, by acceptor.
    promises: BTreeMap<Id, Option<(Ballot, Value)>>,
    accepted_by: BTreeSet<Id>,
    /// In `paxos_duel.rs`, a proposer tries again after exactly this time, and not after a random
    /// one.
    patience: Option<Duration>,
}

/// What is on the disk (section 2.5).
#[derive(Clone, Copy, Debug, Default)]
struct Stable {
    /// The highest ballot that a proposer has begun, or an acceptor has promised.
    ballot: Ballot,
    accepted: Option<(Ballot, Value)>,
}

#[derive(Clone, Debug)]
pub(super) enum Message {
    Prepare(Ballot),
    Promise { ballot: Ballot, accepted: Option<(Ballot, Value)> },
    Accept(Ballot, Value),
    Accepted(Ballot, Value),
}

pub(super) enum Fact {
    Accepted(Ballot, Value),
    Began,
}

impl Process for Node {
    type Message = Message;
    /// It is time for another ballot.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let patience = cx
            .setup
            .number("patience")
            .filter(|millis| *millis > 0)
            .map(|millis| ms(millis as u64));
        if cx.me < PROPOSALS.len() {
            cx.set((), patience.map_or(ms(50), |patience| patience / 2) * cx.me as u32);
        } else if cx.now == Time::ZERO {
            cx.say("is an acceptor");
        }
        Self { stable: cx.saved().unwrap_or_default(), patience, ..Self::default() }
    }

    /// Phase 1a.
    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        let ballot =
            if self.stable.ballot == 0 { cx.me + 1 } else { self.stable.ballot + PROPOSALS.len() };
        self.stable.ballot = ballot;
        cx.save(self.stable);
        self.promises = Default::default();
        self.accepted_by = Default::default();
        cx.say(format!("begins ballot {ballot}"));
        cx.report(Fact::Began);
        cx.send_to(PROPOSALS.len()..cx.n, Message::Prepare(ballot));
        let pause = self.patience.unwrap_or_else(|| ms(70) + cx.up_to(ms(100) * ballot as u32));
        cx.set((), pause);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            // Phase 1b.
            Message::Prepare(ballot) if ballot > self.stable.ballot => {
                self.stable.ballot = ballot;
                cx.save(self.stable);
                cx.send(from, Message::Promise { ballot, accepted: self.stable.accepted });
                cx.moment("after-promise");
            }
            // Phase 2a.
            Message::Promise { ballot, accepted } if ballot == self.stable.ballot => {
                if self.promises.insert(from, accepted).is_none()
                    && self.promises.len() == majority(cx.n)
                {
                    let earlier = self.promises.values().flatten().max();
                    let value = earlier.map_or(PROPOSALS[cx.me], |(_, value)| value);
                    let reason = earlier.map_or("its own value".into(), |(of, _)| {
                        format!("the value of ballot {of}")
                    });
                    cx.say(format!(
                        "has a majority of the acceptors, and proposes {value}, {reason}"
                    ));
                    cx.send_to(PROPOSALS.len()..cx.n, Message::Accept(ballot, value));
                }
            }
            // Phase 2b.
            Message::Accept(ballot, value) if ballot >= self.stable.ballot => {
                self.stable = Stable { ballot, accepted: Some((ballot, value)) };
                cx.save(self.stable);
                cx.report(Fact::Accepted(ballot, value));
                cx.send(from, Message::Accepted(ballot, value));
                cx.moment("after-accept");
            }
            Message::Accept(ballot, _) => {
                cx.say(format!("refuses ballot {ballot}: it has promised {}", self.stable.ballot))
            }
            // Section 2.3: the proposer is also a learner.
            Message::Accepted(ballot, value) if ballot == self.stable.ballot => {
                if self.accepted_by.insert(from) && self.accepted_by.len() == majority(cx.n) {
                    cx.say(format!("learns that {value} is chosen"));
                    cx.cancel(());
                }
            }
            Message::Prepare(_) | Message::Promise { .. } | Message::Accepted(..) => {}
        }
    }

    fn judge(run: &Run<Self>) -> Finding {
        let chosen = chosen(run);
        let Some(&(first, value)) = chosen.first() else {
            return Ok(Seen::idle("nothing is chosen yet"));
        };
        if let Some((later, other)) = chosen.iter().find(|(_, other)| *other != value) {
            return Err(format!(
                "two values are chosen: {value} in ballot {first}, and {other} in ballot {later}"
            ));
        }
        let again = if chosen.len() > 1 {
            format!(", and again in {}", count(chosen.len() - 1, "later ballot"))
        } else {
            String::new()
        };
        Ok(Seen::new(format!("{value} is chosen in ballot {first}{again}")))
    }
}

/// The proposals that a majority has accepted, whether or not anybody has learnt of it.
pub(super) fn chosen(run: &Run<Node>) -> Vec<(Ballot, Value)> {
    let mut acceptors: BTreeMap<(Ballot, Value), BTreeSet<Id>> = BTreeMap::new();
    for Reported { by, fact, .. } in &run.facts {
        if let Fact::Accepted(ballot, value) = *fact {
            acceptors.entry((ballot, value)).or_default().insert(*by);
        }
    }
    acceptors
        .into_iter()
        .filter(|(_, by)| by.len() >= majority(run.n))
        .map(|(proposal, _)| proposal)
        .collect()
}

const fn majority(nodes: usize) -> usize {
    (nodes - PROPOSALS.len()) / 2 + 1
}
