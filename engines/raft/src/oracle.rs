//! The five safety properties of figure 3, checked over all servers of a simulated network.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;

use synod_consensus::engine::{BlockId, Height, Oracle, ValidatorId};

use crate::log::Position;

/// What a server reports.
#[derive(Debug)]
pub(crate) enum Fact {
    /// It has given this entry to its state machine.
    Applied(Height, BlockId),
    /// As the leader of a term, it has committed an entry.
    Committed { term: u64, index: Height, id: BlockId },
    /// It has become the leader, with these entries after its snapshot.
    Elected { term: u64, base: Height, entries: Vec<BlockId> },
    /// It has replaced entries of its log.
    Overwritten { term: u64 },
    /// Its log has this entry. The id covers all earlier entries.
    Stored(Position, BlockId),
}

#[derive(Debug, Default)]
pub(crate) struct Figure3 {
    applied: BTreeMap<Height, BlockId>,
    committed: Vec<CommittedEntry>,
    leaders: BTreeMap<u64, Leader>,
    stored: BTreeMap<Position, BlockId>,
}

/// An entry, and the term whose leader has committed it.
#[derive(Debug)]
struct CommittedEntry {
    term: u64,
    index: Height,
    id: BlockId,
}

/// A leader, and its log when it was elected.
#[derive(Debug)]
struct Leader {
    id: ValidatorId,
    base: Height,
    entries: Vec<BlockId>,
}

impl Oracle for Figure3 {
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String> {
        match *fact.downcast_ref().ok_or("a fact of another engine")? {
            Fact::Applied(index, id) if *self.applied.entry(index).or_insert(id) != id => {
                Err(format!("State Machine Safety: two entries are applied at index {index}"))
            }
            Fact::Committed { term, index, id } => {
                self.committed.push(CommittedEntry { term, index, id });
                self.leaders
                    .range(term + 1..)
                    .try_for_each(|(later, leader)| leader.check_has(*later, index, id))
            }
            Fact::Elected { term, base, ref entries } => {
                let leader = Leader { id: by, base, entries: entries.clone() };
                let mut earlier = self.committed.iter().filter(|entry| entry.term < term);
                earlier.try_for_each(|entry| leader.check_has(term, entry.index, entry.id))?;
                match self.leaders.insert(term, leader) {
                    Some(_) => Err(format!("Election Safety: term {term} has two leaders")),
                    None => Ok(()),
                }
            }
            Fact::Overwritten { term }
                if self.leaders.get(&term).is_some_and(|leader| leader.id == by) =>
            {
                Err(format!(
                    "Leader Append-Only: the leader of term {term} has replaced its entries"
                ))
            }
            Fact::Stored(position, id) if *self.stored.entry(position).or_insert(id) != id => {
                Err(format!(
                    "Log Matching: logs differ up to index {} of term {}",
                    position.index, position.term
                ))
            }
            Fact::Applied(..) | Fact::Overwritten { .. } | Fact::Stored(..) => Ok(()),
        }
    }
}

impl Leader {
    /// Snapshots are chains of final blocks, which the swarm compares itself.
    fn check_has(&self, term: u64, index: Height, id: BlockId) -> Result<(), String> {
        if index <= self.base || self.entries.contains(&id) {
            return Ok(());
        }
        Err(format!(
            "Leader Completeness: the leader of term {term} lacks the committed entry {index}"
        ))
    }
}
