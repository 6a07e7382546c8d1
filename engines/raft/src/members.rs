//! Changes of members by joint consensus (section 6). The parameters say when they happen.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_consensus::engine::{
    Height, PlannedQuorum, Rng, SwarmSetting, ValidatorId, ValidatorSet,
};

/// A change of members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    /// The change begins when the chain has this height.
    pub height: u64,
    /// The new members, by their index among the validators.
    pub members: Vec<u8>,
}

impl Change {
    pub(crate) fn quorum(&self) -> PlannedQuorum {
        let members = self.members.iter().copied().map(ValidatorId).collect();
        PlannedQuorum::majority(Height(self.height), members)
    }
}

/// A configuration. It is joint if its two sets differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Members {
    old: ValidatorSet,
    new: ValidatorSet,
}

impl Members {
    pub(crate) fn all(validators: usize) -> Self {
        let all = ValidatorSet::from_iter((0..validators as u8).map(ValidatorId));
        Self { old: all, new: all }
    }

    pub(crate) const fn contains(self, server: ValidatorId) -> bool {
        self.old.contains(server) || self.new.contains(server)
    }

    /// Elections and commits need a majority of each set.
    pub(crate) fn is_quorum(self, agreeing: ValidatorSet) -> bool {
        [self.old, self.new].iter().all(|set| 2 * set.common(agreeing).len() > set.len())
    }

    /// The least size of a quorum.
    pub(crate) fn majority(self) -> usize {
        self.old.len().max(self.new.len()) / 2 + 1
    }

    /// The configuration that follows once this one is committed at `height`.
    pub(crate) fn next(self, changes: &[Change], height: Height) -> Self {
        if self.old != self.new {
            return Self { old: self.new, new: self.new };
        }
        let due = changes.iter().rfind(|change| change.height <= height.0);
        Self {
            new: due.map_or(self.old, |change| {
                ValidatorSet::from_iter(change.members.iter().copied().map(ValidatorId))
            }),
            ..self
        }
    }
}

pub(crate) fn check(changes: &[Change], validators: usize) -> Result<(), String> {
    if !changes.is_sorted_by(|one, next| one.height < next.height) {
        return Err("the heights of `changes` must ascend".into());
    }
    let is_valid = |members: &[u8]| {
        !members.is_empty() && members.iter().all(|index| usize::from(*index) < validators)
    };
    match changes.iter().find(|change| !is_valid(&change.members)) {
        Some(Change { members, .. }) => Err(format!(
            "`changes` has the members {members:?}, but needs one or more of 0 to {}",
            validators - 1
        )),
        None => Ok(()),
    }
}

/// Up to three changes to any sets in which the faulty validators cannot be a majority.
pub(crate) fn draw(setting: &SwarmSetting, rng: &mut Rng) -> Vec<Change> {
    let least = 2 * setting.faulty + 1;
    let mut height = 0;
    let change = |_| {
        let mut members: Vec<u8> = (0..setting.validators as u8).collect();
        rng.shuffle(&mut members);
        members.truncate(least + rng.below((setting.validators - least + 1) as u64) as usize);
        height += 1 + rng.below(12);
        Change { height, members }
    };
    let mut changes: Vec<Change> = (0..3).map(change).collect();
    changes.truncate(rng.below(4) as usize);
    changes
}
