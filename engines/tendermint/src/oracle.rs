//! What the proof of agreement rests on (section III-B), checked over all honest validators of a
//! simulated network.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use core::any::Any;

use synod_consensus::engine::{BlockId, Height, Oracle, Stakes, ValidatorId};

use crate::votes::{Kind, Vote};

/// A validator has voted.
#[derive(Debug)]
pub(crate) struct Voted {
    pub(crate) vote: Vote,
    pub(crate) stakes: Stakes,
}

#[derive(Debug, Default)]
pub(crate) struct Lemmas {
    cast: BTreeMap<Ballot, Option<BlockId>>,
    /// Those who have locked a block in a round.
    locks: BTreeMap<Height, BTreeMap<Lock, BTreeSet<ValidatorId>>>,
}

/// An occasion on which a validator may vote once.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Ballot {
    height: Height,
    round: u64,
    kind: Kind,
    by: ValidatorId,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Lock {
    round: u64,
    id: BlockId,
}

impl Oracle for Lemmas {
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String> {
        let Voted { vote: Vote { kind, height, round, id, .. }, ref stakes } =
            *fact.downcast_ref().ok_or("a fact of another engine")?;
        if *self.cast.entry(Ballot { height, round, kind, by }).or_insert(id) != id {
            return Err(format!(
                "validator {} has voted twice in round {round} of height {height}",
                by.0
            ));
        }
        let (Some(id), locks) = (id, self.locks.entry(height).or_default()) else { return Ok(()) };
        if kind == Kind::Precommit {
            locks.entry(Lock { round, id }).or_default().insert(by);
        }
        // If enough honest validators lock a block to prevent a quorum, they vote for no other in
        // later rounds.
        let is_broken = |(lock, lockers): (&Lock, &BTreeSet<ValidatorId>)| {
            lock.round < round
                && lock.id != id
                && stakes.is_blocking(lockers.iter().copied())
                && lockers.contains(&by)
        };
        if locks.iter().any(is_broken) {
            return Err(format!(
                "validator {} has voted against its lock in round {round} of height {height}",
                by.0
            ));
        }
        Ok(())
    }
}
