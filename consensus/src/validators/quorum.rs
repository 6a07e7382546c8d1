//! Quorums that take effect in the middle of an era.

use alloc::collections::BTreeSet;

use synod_ledger::Height;

use super::ValidatorId;

/// A [planned](crate::engine::Engine::planned_quorums) change of the validators who decide.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlannedQuorum {
    /// The change begins when the chain has this height.
    pub height: Height,
    /// The validators who vote from then on.
    pub members: BTreeSet<ValidatorId>,
    /// How many of the members have to agree on a block.
    pub size: usize,
}

impl PlannedQuorum {
    /// From `height` on, more than half of `members` decide.
    pub fn majority(height: Height, members: BTreeSet<ValidatorId>) -> Self {
        Self { height, size: members.len() / 2 + 1, members }
    }

    /// Whether these validators include enough members.
    pub fn is_met_by(&self, voters: &[ValidatorId]) -> bool {
        self.members.iter().filter(|member| voters.contains(member)).count() >= self.size
    }
}
