//! Finding evidence of double signing, and storing it until a block includes it.
//!
//! The block tree is enough to find evidence. A header that conflicts with a new one is always on
//! another branch, above the common ancestor, because heights and times ascend along a branch. Only
//! that part of each branch is searched.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use synod_ledger::{
    BlockNode, BlockTree, Evidence, EvidenceError, Header, PublicKey, Rules, Seal, SharedHeader,
    State,
};

use super::PosRule;

/// The maximum number of branches to search. If there are more, only the heaviest are searched.
pub const SEARCHED_BRANCHES_MAX: usize = 64;
/// The maximum number of pieces of evidence that are stored. There is at most one for each key, so
/// an attacker needs as many stakes to reach this limit.
pub const PENDING_EVIDENCE_MAX: usize = 256;

impl PosRule {
    /// Searches the tree for a header that conflicts with `header`. An honest wallet never signs
    /// both.
    ///
    /// `header` must have passed [`check`](Self::check).
    pub(crate) fn find_offence(&self, tree: &BlockTree, header: &Header) -> Option<Evidence> {
        let other =
            self.find_on_other_branches(tree, header, |other| are_conflicting(other, header))?;
        Some(Evidence::new(Header::clone(other), header.clone()))
    }

    /// Whether the signer of `header` has signed another block for the same second. Its parent must
    /// be in the tree.
    pub(super) fn has_used_win(&self, tree: &BlockTree, header: &Header) -> bool {
        let is_of_same_win =
            |other: &Header| other.time == header.time && are_conflicting(other, header);
        self.find_on_other_branches(tree, header, is_of_same_win).is_some()
    }

    fn find_on_other_branches<'a>(
        &self,
        tree: &'a BlockTree,
        header: &Header,
        is_wanted: impl Fn(&Header) -> bool,
    ) -> Option<&'a SharedHeader> {
        let is_recent = |tip: &&BlockNode| {
            tip.height().0.saturating_add(self.params.unbonding) >= header.height.0
        };
        tree.tips().filter(is_recent).take(SEARCHED_BRANCHES_MAX).find_map(|tip| {
            let fork_height = tree.common_ancestor(&tip.id(), &header.parent).height();
            let branch = tree.ancestry(&tip.id()).take(self.params.unbonding as usize);
            branch.take_while(|other| other.height > fork_height).find(|other| is_wanted(other))
        })
    }

    /// Searches the whole tree for offences that can still be punished. Returns at most one for
    /// each key.
    pub(crate) fn find_all_offences(&self, tree: &BlockTree) -> Vec<Evidence> {
        let is_in_era = |header: &&Header| self.era.is_none_or(|era| era.chain == header.chain);
        let headers = || tree.iter().map(BlockNode::header).filter(is_in_era);
        let newest = headers().map(|header| header.height).max().unwrap_or_default();
        let oldest = newest.0.saturating_sub(self.params.unbonding);
        let mut signed: BTreeMap<PublicKey, Vec<&Header>> = BTreeMap::new();
        for header in headers().filter(|header| header.height.0 >= oldest) {
            if let Seal::Stake { key, .. } = header.seal {
                signed.entry(key).or_default().push(header);
            }
        }
        signed.values_mut().filter_map(|headers| find_conflict(headers)).collect()
    }
}

/// Whether two headers have the same signer and era, and the same height or time, but different
/// content.
fn are_conflicting(one: &Header, other: &Header) -> bool {
    let (Seal::Stake { key, .. }, Seal::Stake { key: other_key, .. }) = (&one.seal, &other.seal)
    else {
        return false;
    };
    let have_same_height_or_time = one.height == other.height || one.time == other.time;
    key == other_key
        && one.chain == other.chain
        && have_same_height_or_time
        && one.stake_digest() != other.stake_digest()
}

/// Finds two conflicting headers among those of one signer.
///
/// Conflicting headers of the same height are neighbours after sorting by height, and those of the
/// same time after sorting by time. The digest is part of the sort keys, so that headers with equal
/// content are neighbours, too.
fn find_conflict(headers: &mut [&Header]) -> Option<Evidence> {
    let find_pair = |headers: &[&Header]| {
        let pair = headers.windows(2).find(|pair| are_conflicting(pair[0], pair[1]))?;
        Some(Evidence::new(pair[0].clone(), pair[1].clone()))
    };
    headers.sort_unstable_by_key(|header| (header.height, header.stake_digest()));
    let same_height = find_pair(headers);
    same_height.or_else(|| {
        headers.sort_unstable_by_key(|header| (header.time, header.stake_digest()));
        find_pair(headers)
    })
}

/// Valid evidence that no block includes yet.
#[derive(Clone, Debug, Default)]
pub struct PendingEvidence {
    evidence: BTreeMap<PublicKey, Evidence>,
}

impl PendingEvidence {
    /// Checks and stores evidence. Returns false if evidence for the same key is already stored, or
    /// if [`PENDING_EVIDENCE_MAX`] is reached.
    ///
    /// If this returns true, the caller should send the evidence to other peers.
    pub fn insert(
        &mut self,
        state: &State,
        rules: &Rules,
        evidence: Evidence,
    ) -> Result<bool, EvidenceError> {
        let key = evidence.key().ok_or(EvidenceError::Form)?;
        if self.evidence.contains_key(&key) || self.evidence.len() >= PENDING_EVIDENCE_MAX {
            return Ok(false);
        }
        state.check_evidence(rules, &evidence)?;
        self.evidence.insert(key, evidence);
        Ok(true)
    }

    /// Removes evidence that no later block of this branch can include. If a reorganisation makes
    /// the evidence valid again, the caller must insert it again.
    pub(crate) fn drop_unusable(&mut self, state: &State, rules: &Rules) {
        self.evidence.retain(|_, evidence| match state.check_evidence(rules, evidence) {
            Ok(_) | Err(EvidenceError::Early { .. }) => true,
            Err(
                EvidenceError::Chain { .. }
                | EvidenceError::Expired { .. }
                | EvidenceError::Form
                | EvidenceError::NoStake
                | EvidenceError::Off
                | EvidenceError::Signature
                | EvidenceError::Used { .. },
            ) => false,
        });
    }

    /// All evidence, ordered by key, as input for [`State::usable_evidence`].
    pub fn iter(&self) -> impl Iterator<Item = &Evidence> + '_ {
        self.evidence.values()
    }

    /// The number of pieces of evidence.
    pub fn len(&self) -> usize {
        self.evidence.len()
    }

    /// Whether there is no evidence.
    pub fn is_empty(&self) -> bool {
        self.evidence.is_empty()
    }
}
