//! Finds the conflicting commits that a single validator can see.
//!
//! The ledger would hide them: different blocks seldom both get a certificate, and any sequence of
//! commits makes a valid chain. A conflict is only reported, so no peer can halt a validator by it.

#[cfg(test)]
mod tests;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use synod_consensus::engine::{BlockId, Height, ValidatorId};

use crate::Ref;
use crate::step::Step;
use crate::vertex::SharedVertex;

/// What a validator remembers to find conflicts.
#[derive(Debug, Default)]
pub(crate) struct Conflicts {
    /// The last commits of a chain, the newest first. Catching up by blocks leaves gaps.
    links: VecDeque<Link>,
    /// The validators whose endorsements have caused a warning. Each causes at most one.
    suspects: BTreeSet<ValidatorId>,
}

#[derive(Debug)]
struct Link {
    parent_round: u64,
    vertex: Ref,
}

/// A commit of an old round is compared with this many of the last commits.
const LINKS_MAX: usize = 64;

impl Step<'_, '_> {
    /// Checks that the next commits of a chain extend the last one.
    pub(crate) fn check_new_commits(&mut self, history: &[SharedVertex]) {
        if self.core.policy.is_probabilistic {
            return;
        }
        let last = self.core.dag.decided().leader;
        if let Some(first) = history.first().filter(|first| first.parent() != last) {
            self.host.report_conflict(format!(
                "the commit of {:?} does not extend that of {last:?}: its parent is {:?}",
                first.reference(),
                first.parent()
            ));
        }
        let links = &mut self.core.conflicts.links;
        for vertex in history {
            links.truncate(LINKS_MAX - 1);
            links.push_front(Link {
                parent_round: vertex.parent().round,
                vertex: vertex.reference(),
            });
        }
    }

    /// Checks that a commit of a round that a chain has passed only repeats an earlier commit.
    pub(crate) fn check_old_commit(&mut self, old: Ref) {
        let link = self.core.conflicts.links.iter().find(|link| link.parent_round < old.round);
        if let Some(&Link { vertex, .. }) = link
            && old.round <= vertex.round
            && old != vertex
        {
            self.host.report_conflict(format!(
                "both {vertex:?} and {old:?} are committed, but neither extends the other"
            ));
        }
    }

    /// Judges the endorsements of a height, some of which differ from this validator's `own`.
    pub(crate) fn check_endorsements(
        &mut self,
        height: Height,
        own: BlockId,
        all: &BTreeMap<ValidatorId, BlockId>,
    ) {
        let opponents = |block: BlockId| {
            all.iter().filter(move |(_, id)| **id != block).map(|(signer, _)| *signer)
        };
        // Validators that can block a quorum are too many to be all Byzantine.
        let is_blocked = |block: &BlockId| self.core.stakes.is_blocking(opponents(*block));
        let is_violation = if self.core.policy.is_probabilistic {
            all.values().all(is_blocked)
        } else {
            is_blocked(&own)
        };
        if is_violation {
            let blocks = self.blocks_with_signers(all);
            return self.host.report_conflict(format!(
                "validators have committed conflicting blocks at height {height}: {blocks}"
            ));
        }
        for opponent in opponents(own) {
            if self.core.conflicts.suspects.insert(opponent) {
                let name = self.name_of(opponent);
                self.host.warn(format!(
                    "{name} endorses block {} at height {height}, but this validator has committed \
                     {own}; either {name} is Byzantine, or the protocol has forked",
                    all[&opponent]
                ));
            }
        }
    }

    /// The certified chain has another block than this validator's `own`.
    pub(crate) fn on_overruled(&mut self, height: Height, own: BlockId) {
        self.host.count("overruled commits");
        if !self.core.policy.is_probabilistic
            && let Some(certified) = self.host.tree().ancestor(&self.host.tip().id(), height)
        {
            let name = self.name_of(self.me);
            self.host.report_conflict(format!(
                "validators have committed conflicting blocks at height {height}: {own} by {name}; \
                 {} by a quorum",
                certified.id()
            ));
        }
    }

    fn blocks_with_signers(&self, all: &BTreeMap<ValidatorId, BlockId>) -> String {
        let mut signers: BTreeMap<BlockId, Vec<String>> = BTreeMap::new();
        for (signer, block) in all {
            signers.entry(*block).or_default().push(self.name_of(*signer));
        }
        let parts = signers.iter().map(|(block, names)| format!("{block} by {}", names.join(", ")));
        Vec::from_iter(parts).join("; ")
    }

    fn name_of(&self, validator: ValidatorId) -> String {
        self.host.chain().genesis().engine.validators()[usize::from(validator.0)].name.clone()
    }
}
