//! Paxos for many decrees, with a stable leader (Lamport, "Paxos Made Simple", 2001, section 3).
//!
//! A leader runs phase 1 once, for all slots of the log. After that, each decree needs phase 2
//! alone: one message to each acceptor and one back. A new leader first proposes again whatever the
//! promises show for a slot. Every node is an acceptor, and any may try to lead when it has heard
//! no leader for a while. Two leaders at once cost time, but never safety.

use std::collections::{BTreeMap, BTreeSet};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "multi-paxos",
    source: "Lamport 2001, section 3",
    file: file!(),
    claim: "each slot of the log gets one decree, whoever leads; a stable leader needs one round \
            trip for each",
    safety: "no slot gets two decrees",
    progress: "every slot gets a decree",
    promises_progress: false,
    model: Model::HARSH,
    nodes: 3,
    sizes: 3..=100,
    moments: &["after-election", "after-third-decree"],
    shown: "--crash p0@after-third-decree",
    broken: "--crash p0,p1,p2@after-third-decree+1ms --wipe",
    broken_by: "acceptors forget their logs in a crash",
    costs: &[Cost {
        figure: "messages a decree, after phase 1",
        formula: "2(n − 1)",
        theory: |n| 2.0 * (n - 1.0),
        ..Cost::EXACT
    }],
    run: simulate::<Node>,
    ..Classic::USUAL
};

const SLOTS: usize = 5;

/// Ballot b belongs to the node b mod n.
type Ballot = usize;
/// A decree is known by a random number.
type Decree = usize;
type Log = BTreeMap<usize, (Ballot, Decree)>;

#[derive(Default)]
struct Node {
    stable: Stable,
    /// The ballot that this node tries to lead, or leads.
    ballot: Option<Ballot>,
    /// The logs of those who have promised it.
    promises: BTreeMap<Id, Log>,
    /// The slot that the leader fills, and who has accepted its decree.
    slot: usize,
    accepted_by: BTreeSet<Id>,
}

#[derive(Clone, Debug, Default)]
struct Stable {
    promised: Ballot,
    log: Log,
}

#[derive(Clone, Debug)]
enum Message {
    Prepare(Ballot),
    Promise { ballot: Ballot, slots: Log },
    Accept { ballot: Ballot, slot: usize, decree: Decree },
    Accepted { ballot: Ballot, slot: usize },
}

/// An acceptor has accepted a decree.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Acceptance {
    slot: usize,
    ballot: Ballot,
    decree: Decree,
}

impl Process for Node {
    type Message = Message;
    /// Nothing has moved for too long.
    type Timer = ();
    type Fact = Acceptance;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        let node = Self { stable: cx.saved().unwrap_or_default(), ..Self::default() };
        if cx.me == 0 && cx.now == Time::ZERO {
            cx.set((), ms(0))
        } else {
            node.wait(cx)
        }
        node
    }

    /// Phase 1a, for all slots at once.
    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        let ballot = (self.stable.promised / cx.n + 1) * cx.n + cx.me;
        cx.say(format!("hears no leader, and begins ballot {ballot}"));
        self.promise(ballot, cx);
        self.ballot = Some(ballot);
        self.promises = BTreeMap::from([(cx.me, self.stable.log.clone())]);
        self.slot = 0;
        cx.broadcast(Message::Prepare(ballot));
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        match message {
            Message::Prepare(ballot) if ballot > self.stable.promised => {
                self.promise(ballot, cx);
                cx.send(from, Message::Promise { ballot, slots: self.stable.log.clone() });
            }
            Message::Promise { ballot, slots }
                if self.ballot == Some(ballot) && self.promises.len() <= cx.n / 2 =>
            {
                self.promises.insert(from, slots);
                if self.promises.len() > cx.n / 2 {
                    cx.say("leads, and needs no more promises");
                    cx.moment("after-election");
                    self.propose(ballot, cx);
                }
            }
            Message::Accept { ballot, slot, decree } if ballot >= self.stable.promised => {
                self.accept(ballot, slot, decree, cx);
                cx.send(from, Message::Accepted { ballot, slot });
            }
            Message::Accepted { ballot, slot }
                if (self.ballot, self.slot) == (Some(ballot), slot) =>
            {
                self.accepted_by.insert(from);
                if self.accepted_by.len() > cx.n / 2 {
                    cx.say(format!(
                        "knows that decree {} is chosen for slot {slot}",
                        self.stable.log[&slot].1
                    ));
                    self.slot += 1;
                    if self.slot == 3 {
                        cx.moment("after-third-decree");
                    }
                    self.propose(ballot, cx);
                }
            }
            Message::Prepare(_)
            | Message::Promise { .. }
            | Message::Accept { .. }
            | Message::Accepted { .. } => {}
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        if let Some(ballot) = self.ballot {
            let is_leader = self.promises.len() > card.setup.nodes / 2;
            card.role(format!(
                "{} in ballot {ballot}",
                if is_leader { "leader" } else { "candidate" }
            ));
        }
        card.value("promised", self.stable.promised);
        card.list("accepted", self.stable.log.values().map(|(_, decree)| decree));
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut acceptors: BTreeMap<Self::Fact, BTreeSet<Id>> = BTreeMap::new();
        for report in &run.facts {
            acceptors.entry(report.fact).or_default().insert(report.by);
        }
        let mut log = BTreeMap::new();
        let mut ballots = BTreeSet::new();
        let chosen = acceptors.iter().filter(|(_, by)| by.len() > run.n / 2);
        for (&Acceptance { slot, ballot, decree }, _) in chosen {
            let first = *log.entry(slot).or_insert(decree);
            ensure(first == decree, || {
                format!("two decrees are chosen for slot {slot}: {first} and {decree}")
            })?;
            ballots.insert(ballot);
        }
        let text = format!(
            "{} chosen, one for each slot, under {}",
            count(log.len(), "decree"),
            count(ballots.len(), "successful ballot")
        );
        let messages = (run.messages() as f64 - 2.0 * (run.n - 1) as f64) / SLOTS as f64;
        Ok(if log.len() < SLOTS {
            Seen::stuck(format!("only {} of {SLOTS} slots get a decree", log.len()))
        } else {
            Seen::new(text).with(CLASSIC.costs[0].figure, messages)
        })
    }
}

impl Node {
    /// Phase 2a: the decree of the highest ballot that the promises have for this slot, or else a
    /// new one.
    fn propose(&mut self, ballot: Ballot, cx: &mut Context<'_, Self>) {
        let slot = self.slot;
        if slot < SLOTS {
            let earlier = self.promises.values().filter_map(|log| log.get(&slot)).max();
            let decree = earlier.map_or_else(|| 100 + cx.below(900), |(_, decree)| *decree);
            self.accepted_by = BTreeSet::from([cx.me]);
            self.accept(ballot, slot, decree, cx);
            cx.broadcast(Message::Accept { ballot, slot, decree });
        }
    }

    /// Phase 2b.
    fn accept(&mut self, ballot: Ballot, slot: usize, decree: Decree, cx: &mut Context<'_, Self>) {
        self.stable.log.insert(slot, (ballot, decree));
        self.promise(ballot, cx);
        cx.report(Acceptance { slot, ballot, decree });
    }

    fn promise(&mut self, ballot: Ballot, cx: &mut Context<'_, Self>) {
        self.stable.promised = ballot;
        self.ballot.take_if(|own| *own < ballot);
        cx.save(self.stable.clone());
        self.wait(cx);
    }

    /// Waits longer with each ballot, unless the log is full.
    fn wait(&self, cx: &mut Context<'_, Self>) {
        let patience = ms(100) * (1 + self.stable.promised / cx.n) as u32;
        if self.stable.log.len() < SLOTS {
            cx.set_within((), patience, 2 * patience)
        } else {
            cx.cancel(())
        }
    }
}
