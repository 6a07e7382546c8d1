//! Raft's election (Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm",
//! 2014, section 5.2). The whole protocol, with its log, is in `engines/raft`.
//!
//! Time is cut into terms. A follower that hears no leader for a random time begins the next term,
//! and asks for votes. Each node has one vote in a term, and keeps it on its disk. Two majorities
//! share a node, so a term has at most one leader. Two nodes can believe at the same time that they
//! lead, but in different terms. The random times make split votes rare.
//!
//! Unlike in figure 2, a call of an old term gets no answer, and any news of a later term restarts
//! the election timer.

use std::collections::{BTreeMap, BTreeSet};

use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "raft-election",
    source: "Ongaro and Ousterhout 2014, section 5.2",
    file: file!(),
    claim: "each term has at most one leader",
    safety: "no term has two leaders",
    progress: "a leader is elected before the run ends",
    promises_progress: false,
    model: Model { fault_window: ms(600), ..Model::HARSH },
    nodes: 5,
    sizes: 3..=100,
    until: ms(1_500),
    moments: &["after-vote", "after-victory"],
    quiet: &["heartbeat"],
    shown: "--partition p0,p1@400ms+700ms",
    broken: "--nodes 3 --crash p0@after-vote+1ms --wipe --delay 5ms..80ms",
    broken_by: "a node forgets its vote in a crash, and votes again",
    run: simulate::<Server>,
    ..Classic::USUAL
};

/// The paper's election timeouts are 150 to 300 ms.
const TIMEOUT: Duration = ms(150);
const HEARTBEAT: Duration = ms(50);

struct Server {
    stable: Stable,
    /// Not empty for a candidate, and a majority for a leader.
    votes: BTreeSet<Id>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Stable {
    term: usize,
    voted_for: Option<Id>,
}

#[derive(Clone, Debug)]
enum Message {
    RequestVote { term: usize },
    Vote { term: usize },
    Heartbeat { term: usize },
}

impl Process for Server {
    type Message = Message;
    /// A leader sends a heartbeat, and any other server stands for election.
    type Timer = ();
    /// The server has won this term.
    type Fact = usize;

    fn start(cx: &mut Context<'_, Self>) -> Self {
        cx.set_within((), TIMEOUT, 2 * TIMEOUT);
        Self { stable: cx.saved().unwrap_or_default(), votes: BTreeSet::new() }
    }

    fn on_timer(&mut self, (): (), cx: &mut Context<'_, Self>) {
        if self.votes.len() > cx.n / 2 {
            cx.broadcast(Message::Heartbeat { term: self.stable.term });
            return cx.set((), HEARTBEAT);
        }
        let term = self.stable.term + 1;
        cx.say(format!("hears no leader, and stands for term {term}"));
        self.votes = BTreeSet::from([cx.me]);
        self.save_and_wait(Stable { term, voted_for: Some(cx.me) }, cx);
        cx.broadcast(Message::RequestVote { term });
    }

    fn on_message(&mut self, from: Id, message: Message, cx: &mut Context<'_, Self>) {
        let (Message::RequestVote { term } | Message::Vote { term } | Message::Heartbeat { term }) =
            message;
        if term > self.stable.term {
            if std::mem::take(&mut self.votes).len() > cx.n / 2 {
                cx.say(format!("hears of term {term}, and steps down"));
            }
            self.save_and_wait(Stable { term, voted_for: None }, cx);
        }
        match message {
            _ if term < self.stable.term => {}
            Message::RequestVote { .. } if self.stable.voted_for.is_none() => {
                self.save_and_wait(Stable { term, voted_for: Some(from) }, cx);
                cx.send(from, Message::Vote { term });
                cx.moment("after-vote");
            }
            Message::RequestVote { .. } => cx.say(format!("has already voted in term {term}")),
            Message::Vote { .. } => {
                if !self.votes.is_empty()
                    && self.votes.insert(from)
                    && self.votes.len() == cx.n / 2 + 1
                {
                    cx.say(format!("has a majority, and leads term {term}"));
                    cx.report(term);
                    cx.moment("after-victory");
                    self.on_timer((), cx);
                }
            }
            Message::Heartbeat { .. } => {
                self.votes.clear();
                cx.set_within((), TIMEOUT, 2 * TIMEOUT);
            }
        }
    }

    fn show(&self, card: &mut Card<'_>) {
        card.role(match self.votes.len() {
            0 => "follower",
            votes if votes > card.setup.nodes / 2 => "leader",
            _ => "candidate",
        });
        card.value("term", self.stable.term);
        card.nodes("voted for", &self.stable.voted_for);
    }

    fn judge(run: &Run<Self>) -> Finding {
        let mut leaders = BTreeMap::new();
        for &Reported { by, fact: term, .. } in &run.facts {
            if let Some(other) = leaders.insert(term, by) {
                return Err(format!(
                    "term {term} has two leaders, {} and {}",
                    run.name(other),
                    run.name(by)
                ));
            }
        }
        let reigns: Vec<String> = leaders
            .iter()
            .map(|(term, by)| format!("{} leads term {term}", run.name(*by)))
            .collect();
        Ok(if reigns.is_empty() {
            Seen::stuck("nobody is elected")
        } else {
            Seen::new(reigns.join(", "))
        })
    }
}

impl Server {
    fn save_and_wait(&mut self, stable: Stable, cx: &mut Context<'_, Self>) {
        self.stable = stable;
        cx.save(stable);
        cx.set_within((), TIMEOUT, 2 * TIMEOUT);
    }
}
