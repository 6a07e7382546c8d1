//! Casper's two commandments, checked over all honest validators of a simulated network.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::any::Any;

use synod_consensus::engine::{Oracle, ValidatorId};

use crate::checkpoints::Link;

#[derive(Debug, Default)]
pub(crate) struct Casper {
    last_votes: BTreeMap<ValidatorId, Link>,
}

impl Oracle for Casper {
    fn on_fact(&mut self, by: ValidatorId, fact: &dyn Any) -> Result<(), String> {
        let link: Link = *fact.downcast_ref().ok_or("a fact of another engine")?;
        let is_slashable = self.last_votes.insert(by, link).is_some_and(|last| {
            link.target.epoch <= last.target.epoch || link.source.epoch < last.source.epoch
        });
        if is_slashable {
            let epoch = link.target.epoch;
            return Err(format!("the vote of validator {} in epoch {epoch} is slashable", by.0));
        }
        Ok(())
    }
}
