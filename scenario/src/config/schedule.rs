//! The section `schedule` of a scenario: the moves of an attacker, which follow the validators'
//! rounds. `trial/faults/schedule.rs` plays them.

mod lies;
mod sentence;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use synod_consensus::Chain;
use synod_consensus::adversary::Behaviour;
use synod_machine::PeerId;
use synod_sim::model::Span;

pub use self::lies::Mutation;
use super::{Scenario, ScenarioError};
use crate::terms::{TWINS, twins_in};

/// A move of an attacker, which lasts some rounds. A round begins when the first validator enters
/// it. Ordering protocols number their rounds themselves. With other engines, each new block, view
/// or round begins one. A move that does not repeat ends early if it stalls all validators.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Move {
    /// What happens to the nodes.
    #[serde(rename = "do")]
    pub kind: MoveKind,
    /// The numbers of the nodes. Each twin has its own: the copies follow all other nodes.
    pub peers: Vec<u32>,
    /// With `mute`, `deafen`, `delay` and `lie`: the nodes at the other end of the messages. By
    /// default all others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<u32>,
    /// With `mute`, `deafen` and `lie`: the kinds of messages, as traces name them, such as
    /// `vote`. By default all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<String>,
    /// With `delay`: how much later the messages arrive, up to a day.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<Span>,
    /// With `misbehave`: the name of one of the engine's adversaries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behaviour: Option<String>,
    /// With `lie`: how a value changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<Mutation>,
    /// With `lie`: which of a message's numbers, references or certificates changes. By default 1,
    /// the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nth: Option<u32>,
    /// With `lie`: by how much a number changes, or how far another value goes back. By default 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<u32>,
    /// The round in which the move begins, or from which on it repeats. The first is 1.
    #[serde(default = "one")]
    pub round: u64,
    /// How many rounds it lasts, each time.
    #[serde(default = "one")]
    pub rounds: u64,
    /// With `mute`, `deafen` and `split`: the rounds are those of each message's sender, and not
    /// those of the first validator. What was sent in other rounds arrives. Such a move does not
    /// repeat, and waits for at most two rounds for senders that are behind.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_sender: bool,
    /// Repeats the move after this many rounds. With 1, it never ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<u64>,
    /// Instead of `every`: begins the move in each round that this validator leads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<u32>,
}

/// What a move does.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum MoveKind {
    /// The nodes are down, and start from their disks when the move ends.
    Crash,
    /// Messages to the nodes are lost, also those that are under way.
    Deafen,
    /// The messages that the nodes send arrive later.
    Delay,
    /// The nodes act as an adversary of the engine. They must be among the `adversaries`.
    Misbehave,
    /// Messages from the nodes are lost, also those that are under way.
    Mute,
    /// The nodes crash, and start from their disks at once.
    Restart,
    /// Messages between the nodes and all others are lost, also those that are under way.
    Split,
    /// The nodes change one value of their messages, in their own rounds and even if these stall.
    /// They must be among the `adversaries`, and run a protocol of `--protocol`.
    Lie,
}

impl Move {
    /// A move that lasts for the first round.
    pub const fn new(kind: MoveKind, peers: Vec<u32>) -> Self {
        Self {
            kind,
            peers,
            others: Vec::new(),
            messages: Vec::new(),
            delay: None,
            behaviour: None,
            change: None,
            nth: None,
            by: None,
            round: 1,
            rounds: 1,
            by_sender: false,
            every: None,
            leader: None,
        }
    }

    /// Whether it begins more than once.
    pub const fn repeats(&self) -> bool {
        self.every.is_some() || self.leader.is_some()
    }

    /// Checks that it has the fields of its kind, and no others.
    fn check_fields(&self) -> Result<(), ScenarioError> {
        use MoveKind::{Deafen, Delay, Lie, Misbehave, Mute, Restart};
        let kind = self.kind;
        for (field, is_set, has_effect) in [
            ("others", !self.others.is_empty(), matches!(kind, Deafen | Delay | Lie | Mute)),
            ("messages", !self.messages.is_empty(), matches!(kind, Deafen | Lie | Mute)),
            ("delay", self.delay.is_some(), kind == Delay),
            ("behaviour", self.behaviour.is_some(), kind == Misbehave),
            ("by-sender", self.by_sender, matches!(kind, Deafen | Mute | MoveKind::Split)),
            ("change", self.change.is_some(), kind == Lie),
            ("nth", self.nth.is_some(), kind == Lie),
            ("by", self.by.is_some(), kind == Lie),
            ("leader", self.leader.is_some(), kind != Lie),
            ("rounds", self.rounds != 1, kind != Restart),
        ] {
            if is_set && !has_effect {
                let name = format!("{kind:?}").to_lowercase();
                let expected = format!("no such field, because it has no effect on `{name}`");
                return Err(ScenarioError::field(field, expected, "one"));
            }
        }
        let delay = self.delay.unwrap_or_default();
        if kind == Delay && (delay == Span::ZERO || delay > DELAY_MAX) {
            let expected = format!("a time above 0 and up to {DELAY_MAX}");
            return Err(ScenarioError::field("delay", expected, delay));
        }
        if self.messages.len() > KINDS_MAX {
            let expected = format!("at most {KINDS_MAX} kinds");
            return Err(ScenarioError::field("messages", expected, self.messages.len()));
        }
        let counts = [("round", self.round), ("rounds", self.rounds)];
        for (field, count) in counts.into_iter().chain(self.every.map(|every| ("every", every))) {
            if !(1..=ROUNDS_MAX).contains(&count) {
                return Err(ScenarioError::field(field, format!("1 to {ROUNDS_MAX}"), count));
            }
        }
        if self.by_sender && self.repeats() {
            let expected = "a move without `every` and `leader`";
            return Err(ScenarioError::field("by-sender", expected, "one that repeats"));
        }
        match self.every {
            Some(_) if self.leader.is_some() => {
                Err(ScenarioError::field("every", "either this or `leader`", "both"))
            }
            Some(every) if self.rounds > every => {
                let expected = format!("at most {every}, after which the move repeats");
                Err(ScenarioError::field("rounds", expected, self.rounds))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks the nodes that it names, among `count` nodes with the copies of twins.
    fn check_nodes(&self, count: u32, validators: u32) -> Result<(), ScenarioError> {
        if !(1..=NODES_MAX).contains(&self.peers.len()) {
            let expected = format!("1 to {NODES_MAX} nodes");
            return Err(ScenarioError::field("peers", expected, self.peers.len()));
        }
        for (field, nodes) in [("peers", &self.peers), ("others", &self.others)] {
            let mut seen = BTreeSet::new();
            if let Some(wrong) = nodes.iter().find(|node| **node >= count || !seen.insert(**node)) {
                let expected = format!("different nodes from 0 to {}", count - 1);
                return Err(ScenarioError::field(field, expected, format!("node {wrong}")));
            }
        }
        if self.kind == MoveKind::Split && self.peers.len() == count as usize {
            return Err(ScenarioError::field("peers", "one side of the split", "all nodes"));
        }
        if self.peers.len() == 1 && self.others == self.peers {
            return Err(ScenarioError::field("others", "other nodes than `peers`", "the same"));
        }
        match self.leader.filter(|leader| *leader >= validators) {
            Some(wrong) => {
                let expected = format!("a validator from 0 to {}", validators - 1);
                Err(ScenarioError::field("leader", expected, wrong))
            }
            None => Ok(()),
        }
    }

    fn check_behaviour(&self, chain: &Chain) -> Result<(), ScenarioError> {
        let mut known = chain.about().adversaries().to_vec();
        known.retain(|name| !["honest", TWINS].contains(name));
        let name = self.behaviour.as_deref().unwrap_or("none");
        if self.behaviour.is_none() || !known.contains(&name) {
            let expected = format!("one of {}", known.join(", "));
            return Err(ScenarioError::field("behaviour", expected, name));
        }
        Ok(())
    }

    fn check_byzantine(&self, is_byzantine: impl Fn(u32) -> bool) -> Result<(), ScenarioError> {
        match self.peers.iter().find(|peer| !is_byzantine(**peer)) {
            Some(honest) => {
                let expected = format!(
                    "Byzantine validators; list them in `adversaries`, with the behaviour \
                     `{SCHEDULED}`"
                );
                Err(ScenarioError::field("peers", expected, format!("node {honest}")))
            }
            None => Ok(()),
        }
    }
}

impl Scenario {
    /// Checks the schedule and `stall-max`. `adversaries` has no copies of twins yet.
    pub(super) fn check_schedule(
        &self,
        chain: &Chain,
        adversaries: &BTreeMap<PeerId, Behaviour>,
    ) -> Result<(), ScenarioError> {
        let validators = chain.genesis().engine.validators().len() as u32;
        if !self.schedule.is_empty() && (validators == 0 || !self.chain.enabled) {
            let expected = "a chain with validators, whose rounds the moves follow";
            return Err(ScenarioError::field("schedule", expected, "none"));
        }
        if self.stall_max.is_some() && !(self.chain.enabled && chain.has_finality()) {
            return Err(ScenarioError::field("stall-max", "a chain with final blocks", "none"));
        }
        let count = self.peers + twins_in(adversaries).count() as u32;
        let is_byzantine = |peer| peer >= self.peers || adversaries.contains_key(&PeerId(peer));
        for (index, step) in self.schedule.iter().enumerate() {
            let within = |error: ScenarioError| error.within(&format!("schedule[{index}]"));
            step.check_fields().map_err(within)?;
            step.check_nodes(count, validators).map_err(within)?;
            if step.kind == MoveKind::Misbehave {
                step.check_behaviour(chain).map_err(within)?;
                step.check_byzantine(is_byzantine).map_err(within)?;
            } else if step.kind == MoveKind::Lie {
                step.check_lie(chain, validators).map_err(within)?;
                step.check_byzantine(is_byzantine).map_err(within)?;
            }
        }
        Ok(())
    }
}

/// The behaviour of a Byzantine validator that does nothing wrong but its moves.
pub(crate) const SCHEDULED: &str = "scheduled";
/// The maximum number of moves. Each round costs time in proportion to them, and each message in
/// proportion to those in force.
pub(super) const MOVES_MAX: usize = 1_000;
/// The maximum number of nodes of a move: all validators and their copies.
const NODES_MAX: usize = 510;
/// The maximum number of kinds of messages in a move.
const KINDS_MAX: usize = 256;
/// The maximum of all numbers of rounds, so that their sums do not overflow.
const ROUNDS_MAX: u64 = 1_000_000_000;
const DELAY_MAX: Span = Span::from_millis(86_400_000);

const fn one() -> u64 {
    1
}
