//! Casper's two commandments and its safety (theorem 1), checked over all honest validators of a
//! simulated network.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::any::Any;

use synod_consensus::engine::{BlockId, Height, Oracle, ValidatorId};

use crate::checkpoints::Link;

/// What a validator reports.
#[derive(Debug)]
pub(crate) enum Fact {
    /// This block is final on its chain.
    Finalized(Height, BlockId),
    /// Its new tip does not follow its final block of this height.
    Reverted(Height),
    Voted(Link),
}

#[derive(Debug, Default)]
pub(crate) struct Casper {
    finalized: BTreeMap<Height, BlockId>,
    last_votes: BTreeMap<ValidatorId, Link>,
}

impl Oracle for Casper {
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String> {
        match *fact.downcast_ref().ok_or("a fact of another engine")? {
            Fact::Finalized(height, id) if *self.finalized.entry(height).or_insert(id) != id => {
                Err(format!("two blocks of height {height} are final"))
            }
            Fact::Finalized(..) => Ok(()),
            Fact::Reverted(height) => {
                Err(format!("validator {} has left its final block of height {height}", by.0))
            }
            Fact::Voted(link) => match self.last_votes.insert(by, link) {
                Some(last)
                    if link.target.epoch <= last.target.epoch
                        || link.source.epoch < last.source.epoch =>
                {
                    Err(format!(
                        "the vote of validator {} in epoch {} is slashable",
                        by.0, link.target.epoch
                    ))
                }
                Some(_) | None => Ok(()),
            },
        }
    }
}
