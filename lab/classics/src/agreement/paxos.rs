//! Paxos for one decree (Lamport, "Paxos Made Simple", 2001, section 2.2).
//!
//! A proposer first asks a majority of acceptors to promise that they will accept no lower ballot.
//! If any of them has accepted a value, it must propose the one of the highest ballot instead of
//! its own. A value is chosen once a majority has accepted it in one ballot. Two majorities share
//! an acceptor, so every later ballot carries that value, provided that acceptors remember their
//! words through a crash.
//!
//! Nobody sees a value being chosen. An acceptor tells the learners what it has accepted, and a
//! learner knows the value once a majority has named one ballot (section 2.3). The proposer of a
//! ballot learns in the same way. A learner that has missed these messages asks again.

use std::ops::Range;
use std::rc::Rc;

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "paxos",
    source: "Lamport 2001, section 2",
    file: file!(),
    claim: "only one value is ever chosen, however messages are lost and nodes crash, if they \
            keep their disks",
    safety: "only a proposed value is chosen, only one, and no other is learnt",
    progress: "a value is chosen, and all learners that are alive learn it",
    promises_progress: false,
    model: Model::HARSH,
    roles: &["alice", "bob"],
    params: &[
        Param {
            name: "values",
            about: "what alice and bob propose; apple,banana",
            values: Values::List(List::USUAL),
        },
        Param {
            name: "learners",
            about: "how many of the last nodes only learn; one if the number of nodes is even",
            values: Values::Numbers(0..=97),
        },
    ],
    check: |setup| {
        let values = setup.items("values", Ok)?.len();
        setup.require("values", [0, PROPOSERS].contains(&values), || {
            "two values, one for alice and one for bob".into()
        })?;
        let most = setup.nodes - PROPOSERS - 1;
        setup.require("learners", setup.number("learners").unwrap_or(0) <= most, || {
            format!("at most {most}; --nodes also counts two proposers and the acceptors")
        })
    },
    nodes: 6,
    sizes: 5..=100,
    moments: &["after-promise", "after-accept"],
    shown: "--crash alice@35ms",
    broken: "--crash p2@after-accept+1ms --crash p3@after-accept+1ms --crash p4@after-accept+1ms \
             --wipe",
    broken_by: "acceptors forget in a crash what they have accepted",
    run: simulate::<Node>,
    ..Classic::USUAL
};

/// The first nodes propose, the last ones learn, and those between them accept.
const PROPOSERS: usize = 2;
/// A learner that knows no value asks the acceptors this often.
const CURIOSITY: Duration = ms(1_000);

pub(super) type Value = Rc<str>;
/// Alice has the odd ballots, and Bob the even ones.
pub(super) type Ballot = usize;

#[derive(Default)]
pub(super) struct Node {
    stable: Stable,
    /// As a proposer: the answers to its ballot, by acceptor.
    promises: BTreeMap<Id, Option<(Ballot, Value)>>,
    /// As a learner: who has accepted each proposal, and the value that it has learnt.
    accepted_by: BTreeMap<(Ballot, Value), BTreeSet<Id>>,
    learnt: Option<Value>,
    /// In `paxos_duel.rs`, a proposer tries again after exactly this time, and not after a random
    /// one.
    patience: Option<Duration>,
}

/// What is on the disk (section 2.5).
#[derive(Clone, Debug, Default)]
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
    WhatIsAccepted,
}

pub(super) enum Fact {
    Accepted(Ballot, Value),
    Began,
    Learnt(Value),
}

impl Process for Node {
    type Message = Message;
    /// It is time for another ballot, or for a learner to ask.
    type Timer = ();
    type Fact = Fact;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let patience = cx
            .setup
            .number("patience")
            .filter(|millis| *millis > 0)
            .map(|millis| ms(millis as u64));
        if cx.me < PROPOSERS {
            cx.set((), patience.map_or(ms(50), |patience| patience / 2) * cx.me as u32);
        } else if learners(cx.setup).contains(&cx.me) {
            cx.say("is a learner, and knows no value");
            cx.set((), CURIOSITY);
        } else if cx.now == Time::ZERO {
            cx.say("is an acceptor");
        }
        Self { stable: cx.saved().unwrap_or_default(), patience, ..Self::default() }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if cx.me >= PROPOSERS {
            cx.send_to(acceptors(cx.setup), Message::WhatIsAccepted);
            return cx.set((), CURIOSITY);
        }
        // Phase 1a.
        let ballot =
            if self.stable.ballot == 0 { cx.me + 1 } else { self.stable.ballot + PROPOSERS };
        self.stable.ballot = ballot;
        cx.save(self.stable.clone());
        self.promises = Default::default();
        cx.say(format!("begins ballot {ballot}"));
        cx.report(Fact::Began);
        cx.send_to(acceptors(cx.setup), Message::Prepare(ballot));
        let pause = self.patience.unwrap_or_else(|| ms(70) + cx.up_to(ms(100) * ballot as u32));
        cx.set((), pause);
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            // Phase 1b.
            Message::Prepare(ballot) if ballot > self.stable.ballot => {
                self.stable.ballot = ballot;
                cx.save(self.stable.clone());
                cx.send(from, Message::Promise { ballot, accepted: self.stable.accepted.clone() });
                cx.moment("after-promise");
            }
            // Phase 2a.
            Message::Promise { ballot, accepted } if ballot == self.stable.ballot => {
                if self.promises.insert(from, accepted).is_none()
                    && self.promises.len() == majority(cx.setup)
                {
                    let earlier = self.promises.values().flatten().max();
                    let value = earlier
                        .map_or_else(|| proposals(cx.setup)[cx.me].into(), |(_, it)| it.clone());
                    let reason = earlier.map_or("its own value".into(), |(of, _)| {
                        format!("the value of ballot {of}")
                    });
                    cx.say(format!(
                        "has a majority of the acceptors, and proposes {value}, {reason}"
                    ));
                    cx.send_to(acceptors(cx.setup), Message::Accept(ballot, value));
                }
            }
            // Phase 2b.
            Message::Accept(ballot, value) if ballot >= self.stable.ballot => {
                self.stable = Stable { ballot, accepted: Some((ballot, value.clone())) };
                cx.save(self.stable.clone());
                cx.report(Fact::Accepted(ballot, value.clone()));
                cx.send_to(learners(cx.setup).chain([from]), Message::Accepted(ballot, value));
                cx.moment("after-accept");
            }
            Message::Accept(ballot, _) => {
                cx.say(format!("refuses ballot {ballot}: it has promised {}", self.stable.ballot))
            }
            Message::Accepted(ballot, value) => self.learn(from, ballot, value, cx),
            Message::WhatIsAccepted => {
                if let Some((ballot, value)) = self.stable.accepted.clone() {
                    cx.send(from, Message::Accepted(ballot, value));
                }
            }
            Message::Prepare(_) | Message::Promise { .. } => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        let ballot = Some(self.stable.ballot).filter(|ballot| *ballot > 0);
        if card.me < PROPOSERS {
            card.role("proposer");
            card.list("ballot", ballot);
            card.nodes("promises", self.promises.keys());
            card.list("learnt", &self.learnt);
        } else if acceptors(card.setup).contains(&card.me) {
            card.role("acceptor");
            card.list("promised", ballot);
            let accepted = self.stable.accepted.iter();
            card.list(
                "accepted",
                accepted.map(|(ballot, value)| format!("{value} in ballot {ballot}")),
            );
        } else {
            card.role("learner");
            card.list("learnt", &self.learnt);
        }
    }

    /// The three requirements of section 2.1, and then liveness.
    fn judge(run: &Run<Self>) -> Finding {
        let chosen = chosen(run);
        for Reported { by, fact, .. } in &run.facts {
            if let Fact::Learnt(value) = fact {
                ensure(chosen.iter().any(|(_, chosen)| chosen == value), || {
                    format!("{} learns {value}, which is not chosen", run.name(*by))
                })?;
            }
        }
        let Some((first, value)) = chosen.first() else {
            return Ok(Seen::stuck("nothing is chosen"));
        };
        ensure(proposals(&run.setup).contains(&&**value), || {
            format!("{value} is chosen, which nobody has proposed")
        })?;
        if let Some((later, other)) = chosen.iter().find(|(_, other)| other != value) {
            return Err(format!(
                "two values are chosen: {value} in ballot {first}, and {other} in ballot {later}"
            ));
        }
        let mut text = format!("{value} is chosen in ballot {first}");
        if chosen.len() > 1 {
            text += &format!(", and again in {}", count(chosen.len() - 1, "later ballot"));
        }
        let alive = || run.correct().filter(|(id, _)| !acceptors(&run.setup).contains(id));
        if let Some((id, _)) = alive().find(|(_, node)| node.learnt.is_none()) {
            return Ok(Seen::stuck(format!("{text}, but {} never learns it", run.name(id))));
        }
        if alive().next().is_some() {
            text += &format!("; learnt by {}", run.setup.names(alive().map(|(id, _)| id), ", "));
        }
        Ok(Seen::new(text))
    }
}

impl Node {
    /// Section 2.3.
    fn learn(&mut self, from: Id, ballot: Ballot, value: Value, cx: &mut Context<'_, Self>) {
        let acceptors = self.accepted_by.entry((ballot, value.clone())).or_default();
        acceptors.insert(from);
        if acceptors.len() >= majority(cx.setup) && self.learnt.as_ref() != Some(&value) {
            cx.say(format!("learns that {value} is chosen"));
            cx.report(Fact::Learnt(value.clone()));
            cx.cancel(());
            self.learnt = Some(value);
        }
    }
}

/// The proposals that a majority has accepted, whether or not anybody has learnt of it.
pub(super) fn chosen(run: &Run<Node>) -> Vec<(Ballot, Value)> {
    let mut acceptors: BTreeMap<(Ballot, Value), BTreeSet<Id>> = BTreeMap::new();
    for Reported { by, fact, .. } in &run.facts {
        if let Fact::Accepted(ballot, value) = fact {
            acceptors.entry((*ballot, value.clone())).or_default().insert(*by);
        }
    }
    acceptors
        .into_iter()
        .filter(|(_, by)| by.len() >= majority(&run.setup))
        .map(|(proposal, _)| proposal)
        .collect()
}

fn proposals(setup: &Setup) -> [&str; PROPOSERS] {
    let listed = setup.items("values", Ok).expect("any word is a value");
    listed.try_into().unwrap_or(["apple", "banana"])
}

/// By default the acceptors are an odd number, because one more would bear no further crash.
fn learners(setup: &Setup) -> Range<Id> {
    setup.nodes - setup.number("learners").unwrap_or(1 - setup.nodes % 2)..setup.nodes
}

fn acceptors(setup: &Setup) -> Range<Id> {
    PROPOSERS..learners(setup).start
}

fn majority(setup: &Setup) -> usize {
    acceptors(setup).len() / 2 + 1
}
