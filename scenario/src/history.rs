//! What has happened in a run with a schedule. It serves synod's search for attacks.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use synod_ledger::{BlockId, Height};
use synod_machine::Time;

/// The history of a run. Rounds are followed only if the run has a schedule or
/// [keeps arrivals](crate::Trial::keep_arrivals).
#[derive(Clone, Copy, Debug)]
pub struct History<'a> {
    /// The rounds so far, without those that all validators have skipped.
    pub rounds: &'a [RoundStart],
    /// When the scenario's moves began and ended. A restart only begins.
    pub moves: &'a [MoveChange],
    /// The first two conflicting blocks that honest nodes have decided.
    pub fork: Option<&'a Fork>,
    /// The first lemma that the engine's own oracle has found violated, or else the first
    /// conflicting commits that an honest validator has reported.
    pub lemma: Option<&'a str>,
    /// What the engine counts, such as timeouts, summed over all nodes.
    pub counts: &'a BTreeMap<&'static str, u64>,
}

/// The beginning of a round of the schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoundStart {
    /// Its number, from 1.
    pub number: u64,
    /// When the first validator entered it.
    pub at: Time,
    /// The validator that leads it, if one is known.
    pub leader: Option<u32>,
}

/// The beginning or the end of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MoveChange {
    /// Its time.
    pub at: Time,
    /// The round at that time.
    pub round: u64,
    /// The index of the move in the schedule.
    pub index: usize,
    /// Whether the move begins.
    pub begins: bool,
}

/// Two blocks of one height that are final at honest nodes. A validator of an ordering protocol
/// answers its clients when it has decided a block, so the block need not have a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fork {
    /// Their height.
    pub height: Height,
    /// The earlier decision.
    pub first: Decision,
    /// The later one.
    pub second: Decision,
}

/// A block has become final at a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Decision {
    /// The block.
    pub block: BlockId,
    /// The validator that has proposed it, if its reward shows that.
    pub maker: Option<u32>,
    /// The time in its header.
    pub made_at: Time,
    /// The node.
    pub node: u32,
    /// When it became final there.
    pub at: Time,
}

/// A time in which no block has become final at any honest node, although one was due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stall {
    /// The height of the last final block.
    pub height: Height,
    /// Its beginning.
    pub since: Time,
    /// When it was observed.
    pub until: Time,
}

impl Stall {
    /// How long it has lasted.
    pub fn length(&self) -> Duration {
        self.until.since(self.since)
    }
}

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { height, since, until } = self;
        write!(f, "no progress: no block has become final above height {height} ")?;
        write!(f, "from {since} to {until}")
    }
}

impl fmt::Display for Fork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { height, first, second } = self;
        write!(
            f,
            "{FORK} at height {height}: {} at node {}; {} at node {}",
            first.block, first.node, second.block, second.node
        )
    }
}

/// How the reason of a violation begins if two conflicting blocks are final.
pub(crate) const FORK: &str = "two blocks are final";
