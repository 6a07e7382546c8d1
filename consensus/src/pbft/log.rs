//! The message log. It has a slot for each height that has messages or proposals. All slots lie
//! between the watermarks. A slot evaluates the predicates `prepared` and `committed-local`
//! (section 4.2).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::RangeInclusive;

use synod_ledger::{BlockId, Certificate, Height, Signature};

use super::by_validator::ByValidator;
use super::commit::Commit;
use super::pre_prepare::{Order, PrePrepare};
use super::prepare::{Prepare, PreparedCertificate};
use super::signed::Signed;
use super::types::{Proposal, View};
use crate::validators::ValidatorId;

/// What the host says about the proposal that is ordered at a height. Each view asks again, so that
/// no judgement outlives the view in which it was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Validity {
    /// The host has been asked and has not answered yet.
    Requested,
    /// The proposal is invalid and gets no vote.
    Invalid,
    /// The proposal is valid.
    Valid,
    /// The host has not been asked.
    Unknown,
}

/// A proposal in the log.
#[derive(Clone, Debug)]
pub(super) struct LoggedProposal<P> {
    pub(super) proposal: P,
    /// Whether the proposal is on disk, because this replica voted for it or it is decided.
    pub(super) is_stored: bool,
}

/// The messages and proposals for one height.
#[derive(Clone, Debug)]
pub(super) struct Slot<P> {
    /// The pre-prepare that was accepted in the current view.
    pub(super) pre_prepare: Option<Signed<PrePrepare>>,
    /// Whether the proposal of `pre_prepare` is valid.
    pub(super) validity: Validity,
    /// Whether this replica has voted for `pre_prepare`: by a prepare, or, as the primary, by
    /// sending it.
    pub(super) has_voted: bool,
    /// The prepare with the highest view from each validator.
    pub(super) prepares: ByValidator<Signed<Prepare>>,
    /// The commit with the highest view from each validator.
    pub(super) commits: ByValidator<Signed<Commit>>,
    /// The proposals for this height, by id.
    pub(super) proposals: BTreeMap<BlockId, LoggedProposal<P>>,
    /// The certificate of the highest view in which this replica prepared a proposal.
    pub(super) prepared: Option<PreparedCertificate>,
    /// The decided proposal's id and commit certificate.
    pub(super) decided: Option<(BlockId, Certificate)>,
}

impl<P> Slot<P> {
    pub(super) const fn new() -> Self {
        Self {
            pre_prepare: None,
            validity: Validity::Unknown,
            has_voted: false,
            prepares: ByValidator::new(),
            commits: ByValidator::new(),
            proposals: BTreeMap::new(),
            prepared: None,
            decided: None,
        }
    }

    /// The assignment that was accepted in the current view.
    pub(super) fn order(&self) -> Option<&Order> {
        self.pre_prepare.as_ref().map(|pre_prepare| &pre_prepare.body().0)
    }

    /// The proposal that the current view's pre-prepare names, if it has arrived.
    pub(super) fn ordered_proposal(&self) -> Option<&LoggedProposal<P>> {
        self.proposals.get(&self.order()?.id)
    }

    /// The proof of `prepared(m, v, n)` for the current view, if it holds: the proposal is valid,
    /// this replica has voted for it, and there are q − 1 matching prepares of backups.
    pub(super) fn prepared_certificate(&self, quorum: usize) -> Option<PreparedCertificate> {
        let pre_prepare = self.pre_prepare.as_ref()?;
        if self.validity != Validity::Valid || !self.has_voted || self.prepares.len() < quorum - 1 {
            return None;
        }
        let matching =
            self.prepares.values().filter(|prepare| prepare.body().0 == pre_prepare.body().0);
        let votes: Vec<(ValidatorId, Signature)> =
            matching.map(|prepare| (prepare.by(), prepare.signature())).take(quorum - 1).collect();
        (votes.len() == quorum - 1)
            .then(|| PreparedCertificate { order: pre_prepare.clone(), votes: votes.into() })
    }

    /// Whether this replica has prepared the proposal of the current view.
    pub(super) fn is_prepared(&self) -> bool {
        let prepared = self.prepared.as_ref().map(PreparedCertificate::order);
        prepared.is_some_and(|prepared| Some(prepared) == self.order())
    }

    /// The proof of `committed-local(m, v, n)`, if it holds: this replica has prepared the
    /// proposal, and there are q matching commits.
    pub(super) fn commit_certificate(&self, quorum: usize) -> Option<(BlockId, Certificate)> {
        if self.commits.len() < quorum {
            return None;
        }
        let order = self.prepared.as_ref()?.order();
        let expected = Commit { view: order.view, height: order.height, id: order.id };
        let matching = self.commits.values().filter(|commit| *commit.body() == expected);
        let votes: Vec<(u8, Signature)> =
            matching.map(|commit| (commit.by().0, commit.signature())).take(quorum).collect();
        if votes.len() < quorum {
            return None;
        }
        let certificate =
            Certificate::of_verified_votes(order.view.0, order.height, order.id, votes);
        Some((order.id, certificate))
    }

    /// Removes the pre-prepare of the view that the replica leaves, and the judgement about it.
    pub(super) fn leave_view(&mut self) {
        self.pre_prepare = None;
        self.validity = Validity::Unknown;
        self.has_voted = false;
    }

    /// The proposal that is decided or else ordered at this height.
    pub(super) fn chosen(&self) -> Option<BlockId> {
        self.decided.as_ref().map(|(id, _)| *id).or(self.order().map(|order| order.id))
    }

    /// Removes the proposals that this replica neither needs nor voted for.
    ///
    /// Those with its vote must stay until the height is decided: a replica that hides now may
    /// later show that one of them was prepared. The next view must then order it, and perhaps only
    /// the honest voters still have it.
    pub(super) fn drop_unvoted_proposals(&mut self) {
        let chosen = self.chosen();
        self.proposals.retain(|id, logged| logged.is_stored || Some(*id) == chosen);
    }
}

/// The slots of all heights that have messages or proposals.
#[derive(Clone, Debug)]
pub(super) struct Log<P> {
    /// In ascending order. Each input looks up all undecided heights. They are at the end, and
    /// seldom have gaps, so a list finds them without the search of a tree.
    slots: Vec<(Height, Slot<P>)>,
}

impl<P> Log<P> {
    pub(super) const fn new() -> Self {
        Self { slots: Vec::new() }
    }

    /// The index of a height's slot, or else the index at which it belongs.
    fn find(&self, height: Height) -> Result<usize, usize> {
        let last = self.slots.last().map(|(last, _)| last.0);
        let Some(distance) = last.and_then(|last| last.checked_sub(height.0)) else {
            return Err(self.slots.len());
        };
        let without_gaps = (self.slots.len() as u64 - 1).saturating_sub(distance) as usize;
        if self.slots[without_gaps].0 == height {
            return Ok(without_gaps);
        }
        self.slots.binary_search_by_key(&height, |(height, _)| *height)
    }

    /// The number of slots up to and including a height.
    fn count_up_to(&self, height: Height) -> usize {
        self.find(height).map_or_else(|index| index, |index| index + 1)
    }

    pub(super) fn get(&self, height: Height) -> Option<&Slot<P>> {
        self.find(height).ok().map(|index| &self.slots[index].1)
    }

    pub(super) fn get_mut(&mut self, height: Height) -> Option<&mut Slot<P>> {
        self.find(height).ok().map(|index| &mut self.slots[index].1)
    }

    /// The slot of a height. Creates it if it does not exist.
    pub(super) fn at(&mut self, height: Height) -> &mut Slot<P> {
        let index = self.find(height).unwrap_or_else(|index| {
            self.slots.insert(index, (height, Slot::new()));
            index
        });
        &mut self.slots[index].1
    }

    /// The slots above a height, in ascending order.
    pub(super) fn above(
        &self,
        height: Height,
    ) -> impl DoubleEndedIterator<Item = (Height, &Slot<P>)> {
        self.slots[self.count_up_to(height)..].iter().map(|(height, slot)| (*height, slot))
    }

    /// The same as [`above`](Self::above), mutable.
    pub(super) fn above_mut(
        &mut self,
        height: Height,
    ) -> impl Iterator<Item = (Height, &mut Slot<P>)> {
        let start = self.count_up_to(height);
        self.slots[start..].iter_mut().map(|(height, slot)| (*height, slot))
    }

    /// Removes and returns the slots up to and including a height.
    pub(super) fn truncate(&mut self, height: Height) -> Vec<(Height, Slot<P>)> {
        self.slots.drain(..self.count_up_to(height)).collect()
    }

    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    /// The lowest and the highest height with a slot, or `None` if the log is empty.
    pub(super) fn range(&self) -> Option<RangeInclusive<Height>> {
        let (first, _) = self.slots.first()?;
        let (last, _) = self.slots.last()?;
        Some(*first..=*last)
    }
}

/// Whether a vote from `view` replaces the stored vote, which is from the view `stored` (`None` if
/// no vote is stored). The first vote from a view is never replaced by another one from the same
/// view.
pub(super) fn is_later_view(stored: Option<View>, view: View) -> bool {
    stored.is_none_or(|stored| stored < view)
}

impl<P: Proposal> LoggedProposal<P> {
    pub(super) const fn new(proposal: P) -> Self {
        Self { proposal, is_stored: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_found_in_order_despite_gaps() {
        let mut log = Log::<()>::new();
        for height in [7, 3, 20, 4, 8, 7] {
            log.at(Height(height)).has_voted = height % 2 == 0;
        }
        let above = |log: &Log<()>, height| -> Vec<u64> {
            log.above(Height(height)).map(|(height, _)| height.0).collect()
        };
        for height in 0..22 {
            let expected = [3, 4, 7, 8, 20].contains(&height).then_some(height % 2 == 0);
            assert_eq!(log.get(Height(height)).map(|slot| slot.has_voted), expected, "{height}");
        }
        assert_eq!(above(&log, 4), [7, 8, 20]);
        assert_eq!(above(&log, 9), [20]);
        assert_eq!(log.truncate(Height(6)).len(), 2);
        assert_eq!(above(&log, 0), [7, 8, 20]);
    }
}
