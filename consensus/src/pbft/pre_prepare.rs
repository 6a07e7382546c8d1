//! Pre-prepares (section 4.2): the primary assigns a height to each proposal, and a backup accepts
//! at most one assignment for each height of a view.
//!
//! The primary collects requests into batches, and proposes several heights at once (TOCS 2002,
//! section 5.1.4).

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, ChainId, Height, digest};
use synod_machine::{Bytes, Out, PeerId, Reject, Time};

use super::log::{LoggedProposal, Validity};
use super::signed::{Equivocation, Signed, Statement};
use super::types::{Proposal, RequestId, View, VotingRules};
use super::view_change::PIPELINE_DEPTH_MAX;
use super::{Agreement, Event, Message, Stage, Timer};
use crate::validators::ValidatorId;

/// A sequence number assignment: in `view`, the primary orders proposal `id` at `height`. The
/// paper's ⟨v, n, d⟩.
///
/// It includes the parent's id. A replica that lacks the proposal can therefore see from the signed
/// messages alone which chain the proposal continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Order {
    /// The view: v.
    pub view: View,
    /// The proposal's height: n.
    pub height: Height,
    /// The proposal's id: d.
    pub id: BlockId,
    /// The id of the proposal's parent.
    pub parent: BlockId,
}

/// The primary's message that assigns a height to a proposal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PrePrepare(pub Order);

impl Statement for PrePrepare {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("pre-prepare", &(chain, self))
    }

    fn check_content(&self, by: ValidatorId, rules: &VotingRules) -> Result<(), Reject> {
        if rules.validators.primary(self.0.view) == by { Ok(()) } else { Err(Reject::VotePrimary) }
    }
}

/// The requests that wait for a proposal, and the state of the next batch.
#[derive(Clone, Debug, Default)]
pub(super) struct Batching {
    /// The number of requests that are in no proposal of this view.
    pending: u32,
    /// The oldest request that is not executed.
    pub(super) oldest: Option<RequestId>,
    /// The height and parent of the proposal that the host was asked for.
    requested: Option<(Height, BlockId)>,
    /// Whether [`Timer::Batch`] is set.
    is_delayed: bool,
    /// Whether [`Timer::Batch`] has fired for this batch.
    is_due: bool,
}

impl Batching {
    /// Withdraws the request for a proposal, so that the host's answer is ignored.
    pub(super) fn cancel(&mut self) {
        self.requested = None;
    }
}

impl<P: Proposal> Agreement<P> {
    /// Asks the host for a proposal, if this replica is the primary, requests are waiting, and
    /// neither the high watermark nor the limit of proposals in flight is reached.
    ///
    /// With no proposal in flight, it asks at once. Otherwise it waits for a full batch or for
    /// [`Timer::Batch`].
    pub(super) fn propose(&mut self, now: Time, out: &mut Out<Self>) {
        let is_free = self.batching.requested.is_none() && !self.must_not_vote();
        let may_propose = self.stage == Stage::Active && self.is_primary() && is_free;
        if !may_propose || self.batching.pending == 0 || self.decided.height < self.view_base() {
            return;
        }
        let Some((top, parent)) = self.proposal_parent() else { return };
        let in_flight = top.0 - self.decided.height.0;
        if top >= self.high_watermark() || in_flight >= self.settings.in_flight_max {
            return;
        }
        if in_flight > 0 && self.batching.pending < self.settings.batch_max && !self.batching.is_due
        {
            if !self.batching.is_delayed {
                self.batching.is_delayed = true;
                out.set(Timer::Batch, now + self.settings.batch_delay);
            }
            return;
        }
        if self.batching.is_delayed {
            out.cancel(Timer::Batch);
        }
        self.batching.is_delayed = false;
        self.batching.is_due = false;
        self.batching.requested = Some((top.next(), parent));
        out.emit(Event::WantProposal { view: self.view, height: top.next(), parent });
    }

    /// The height and id of the last block that is ordered in this view, on which the next proposal
    /// builds. `None` if the host has not validated all blocks up to it.
    fn proposal_parent(&self) -> Option<(Height, BlockId)> {
        let mut top = (self.decided.height, self.decided.id);
        for (height, slot) in self.log.above(self.decided.height) {
            let Some(order) = slot.order() else { continue };
            if height != top.0.next() || slot.validity != Validity::Valid {
                return None;
            }
            top = (height, order.id);
        }
        Some(top)
    }

    /// The last block that is ordered in this view. The requests in it and in its ancestors need no
    /// other proposal.
    ///
    /// `None` if the host has not validated all blocks up to it.
    pub(crate) fn last_ordered(&self) -> Option<BlockId> {
        self.proposal_parent().map(|(_, id)| id)
    }

    pub(super) fn on_requests(&mut self, pending: u32, oldest: Option<RequestId>) {
        self.batching.pending = pending;
        self.batching.oldest = oldest;
    }

    pub(super) fn on_batch(&mut self) {
        self.batching.is_delayed = false;
        self.batching.is_due = true;
    }

    pub(super) fn on_propose(&mut self, proposal: Option<P>, out: &mut Out<Self>) {
        let Some(requested) = self.batching.requested.take() else { return };
        let Some(proposal) = proposal else {
            self.batching.pending = 0;
            return;
        };
        let height = proposal.height();
        let id = proposal.id();
        let parent = proposal.parent();
        let is_next = self
            .proposal_parent()
            .is_some_and(|(top, top_id)| (top.next(), top_id) == (height, parent));
        if (height, parent) != requested || !is_next {
            return; // The parent has changed since the host was asked. The requests stay pending.
        }
        self.batching.pending = 0;
        let pre_prepare = self.sign(PrePrepare(Order { view: self.view, height, id, parent }));
        let slot = self.log.at(height);
        assert!(
            slot.pre_prepare.is_none(),
            "the primary must not order two proposals at one height in a view"
        );
        slot.pre_prepare = Some(pre_prepare.clone());
        slot.proposals.entry(id).or_insert(LoggedProposal::new(proposal.clone()));
        slot.validity = Validity::Valid;
        slot.has_voted = true;
        self.store_vote(height, out);
        out.broadcast(
            self.connected_validators(),
            Message::PrePrepare { order: pre_prepare, proposal },
        );
    }

    pub(super) fn on_pre_prepare(
        &mut self,
        from: PeerId,
        pre_prepare: Signed<PrePrepare>,
        proposal: P,
        out: &mut Out<Self>,
    ) {
        let order = pre_prepare.body().0;
        if order.view < self.view
            || order.height <= self.decided.height
            || self.is_me(pre_prepare.by())
        {
            return;
        }
        if let Err(reason) = self.verify(&pre_prepare) {
            return out.reject(from, reason);
        }
        let is_ordered = (proposal.height(), proposal.id(), proposal.parent())
            == (order.height, order.id, order.parent);
        if !is_ordered || !proposal.matches_id() {
            return out.reject(from, Reject::VoteProposal);
        }
        self.note_vote(pre_prepare.by(), order.view, order.height);
        if order.view > self.view || self.stage == Stage::Changing {
            self.store_early_pre_prepare(pre_prepare, proposal);
        } else {
            self.accept_pre_prepare(pre_prepare, proposal, out);
        }
    }

    /// Stores a pre-prepare that arrived before the new-view message of its view. Only those of the
    /// next view are stored.
    fn store_early_pre_prepare(&mut self, pre_prepare: Signed<PrePrepare>, proposal: P) {
        let order = pre_prepare.body().0;
        let next = if self.stage == Stage::Changing { self.view } else { self.view.next() };
        if order.view == next && order.height <= self.proposal_height_max() {
            self.early_pre_prepares.entry(order.height).or_insert((pre_prepare, proposal));
        }
    }

    /// Accepts the stored pre-prepares of the view that has just started, and drops the others.
    pub(super) fn accept_early_pre_prepares(&mut self, out: &mut Out<Self>) {
        for (pre_prepare, proposal) in core::mem::take(&mut self.early_pre_prepares).into_values() {
            if pre_prepare.body().0.view == self.view {
                self.accept_pre_prepare(pre_prepare, proposal, out);
            }
        }
    }

    /// Accepts the first pre-prepare of the current view for a height, if that height is undecided
    /// and above the view's base.
    fn accept_pre_prepare(
        &mut self,
        pre_prepare: Signed<PrePrepare>,
        proposal: P,
        out: &mut Out<Self>,
    ) {
        let order = pre_prepare.body().0;
        let base = self.view_base().max(self.decided.height);
        if order.height <= base || order.height > self.proposal_height_max() {
            return;
        }
        let slot = self.log.at(order.height);
        if let Some(accepted) = &slot.pre_prepare {
            if accepted.body() == pre_prepare.body() {
                slot.proposals.entry(order.id).or_insert(LoggedProposal::new(proposal));
            } else {
                let evidence = Equivocation::PrePrepares(accepted.clone(), pre_prepare);
                self.report_equivocation(order.height, evidence, out);
            }
            return;
        }
        slot.proposals.entry(order.id).or_insert(LoggedProposal::new(proposal));
        slot.pre_prepare = Some(pre_prepare);
    }

    /// The highest height whose proposals are stored. Votes take less space, and are stored up to
    /// the high watermark.
    pub(super) fn proposal_height_max(&self) -> Height {
        Height(self.decided.height.0 + 2 * PIPELINE_DEPTH_MAX).min(self.high_watermark())
    }

    /// The height of the decision on which the current view builds: the paper's min-s. The view
    /// orders only heights above it.
    pub(super) fn view_base(&self) -> Height {
        self.new_view.as_ref().map_or(Height::GENESIS, |new_view| new_view.body().base().height)
    }
}
