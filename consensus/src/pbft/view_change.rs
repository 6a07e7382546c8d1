//! View changes (section 4.4): a replica leaves the view of a primary that is too slow or faulty.
//! Section 4.5.2 defines when it joins the view change of others, and how long it waits.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{ChainId, Height, digest};
use synod_machine::{Bytes, Out, PeerId, Reject};

use super::prepare::PreparedCertificate;
use super::recovery::newer_incarnation;
use super::signed::{Signed, Statement};
use super::types::{Decision, Proposal, View, VotingRules};
use super::{Agreement, Event, Message, Record, Stage, Timer};
use crate::validators::ValidatorId;

/// The maximum number of heights above its last decision for which a replica votes.
///
/// This bounds the number of prepared certificates in a view change. With 128 validators, those in
/// a new-view message take up to 8 MB.
pub const PIPELINE_DEPTH_MAX: u64 = 16;

/// A replica's message that it leaves all views below `view`: the paper's ⟨VIEW-CHANGE, v, n, C, P,
/// i⟩.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ViewChange {
    /// The view that the replica changes to: v.
    pub view: View,
    /// The replica's last decision with its commit certificate: n and C.
    pub base: Decision,
    /// For each height above `base`, the prepared certificate with the highest view: P. Heights
    /// ascend without a gap.
    pub prepared: Vec<PreparedCertificate>,
}

impl Statement for ViewChange {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("view-change", &(chain, self))
    }

    fn votes_within(&self) -> usize {
        let prepares: usize = self.prepared.iter().map(|prepared| 1 + prepared.votes.len()).sum();
        self.base.certificate.votes().len() + prepares
    }

    fn certificates_within(&self) -> Vec<usize> {
        let prepares = self.prepared.iter().map(|prepared| prepared.votes.len());
        prepares.chain([self.base.certificate.votes().len()]).collect()
    }

    fn check_content(&self, _: ValidatorId, rules: &VotingRules) -> Result<(), Reject> {
        let mut height = self.base.height;
        let mut is_valid =
            self.prepared.len() as u64 <= PIPELINE_DEPTH_MAX && self.base.verify(rules);
        for prepared in &self.prepared {
            height = height.next();
            let order = prepared.order();
            is_valid = is_valid
                && order.height == height
                && order.view < self.view
                && prepared.verify(rules);
        }
        if is_valid { Ok(()) } else { Err(Reject::VoteChange) }
    }
}

impl<P: Proposal> Agreement<P> {
    /// Leaves the current view for `view`, and sends a view change with all prepared certificates.
    pub(super) fn start_view_change(&mut self, view: View, out: &mut Out<Self>) {
        assert!(view > self.view, "a view change from view {} to view {view}", self.view);
        if self.must_not_vote() {
            return self.timeouts.extend(); // The prepared certificates were lost with the disk.
        }
        self.view = view;
        self.stage = Stage::Changing;
        self.new_view = None;
        self.early_pre_prepares.retain(|_, (pre_prepare, _)| pre_prepare.body().0.view >= view);
        self.batching.cancel();
        self.timeouts.leave_view();
        out.cancel(Timer::View);
        for (_, slot) in self.log.above_mut(Height::GENESIS) {
            slot.leave_view();
        }
        let prepared =
            self.log.above(self.decided.height).map_while(|(_, slot)| slot.prepared.clone());
        let change = self.sign(ViewChange {
            view,
            base: self.decided.clone(),
            prepared: prepared.collect(),
        });
        // The view change promises not to vote in earlier views, so it must be on disk before it is
        // sent.
        out.persist(Record::<P>::VIEW, Record::Changing(change.clone()));
        self.view_changes.insert(change.by(), change.clone());
        out.broadcast(self.connected_validators(), Message::ViewChange(change));
        self.start_new_view(out);
    }

    pub(super) fn on_view_change(
        &mut self,
        from: PeerId,
        change: Signed<ViewChange>,
        out: &mut Out<Self>,
    ) {
        let view = change.body().view;
        let is_late = view < self.view || (view == self.view && self.stage == Stage::Active);
        let is_known =
            self.view_changes.get(&change.by()).is_some_and(|earlier| earlier.body().view >= view);
        if is_late || is_known || self.is_me(change.by()) {
            return;
        }
        if newer_incarnation(&self.recovery_points, &change).is_some() {
            return; // A faulty replica repeats it.
        }
        // An invalid view change must not replace a valid one, so it is checked before it is
        // stored.
        if let Err(reason) = self.verify(&change) {
            return out.reject(from, reason);
        }
        self.note_decided_elsewhere(change.body().base.clone(), out);
        if change.body().base.height > self.decided.height {
            // The view change counts once its base is decided here, so ask for the missing
            // decisions.
            for peer in self.connections_to(change.by()) {
                out.send(peer, Message::Status(self.status(true)));
            }
        }
        self.view_changes.insert(change.by(), change);
        let later = self.view_changes.values().map(|change| (change.by(), change.body().view));
        let later = later.filter(|(_, view)| *view > self.view);
        if let Some(view) = view_to_join(&self.rules, later) {
            self.start_view_change(view, out);
        }
        if self.stage == Stage::Changing {
            // The author has the proposals that it shows as prepared.
            self.fetch_missing_proposals(Some(from), out);
        }
    }

    /// The number of validators that have left all views below the current one.
    ///
    /// This includes validators that are in a later view. Their view changes to the current view
    /// may have been lost. If they did not count, the remaining replicas could wait for a quorum
    /// forever.
    pub(super) fn count_in_view_or_later(&self) -> usize {
        self.view_changes.values().filter(|change| change.body().view >= self.view).count()
    }

    /// Handles the end of the view timeout: the primary of the current view was too slow.
    pub(super) fn on_view_timeout(&mut self, out: &mut Out<Self>) {
        if self.stage == Stage::Active && self.is_catching_up() {
            // The others make progress, so the primary is not at fault.
            return self.timeouts.extend();
        }
        self.emit_overdue(out);
        self.start_view_change(self.view.next(), out);
    }

    /// Whether this replica waits because it is behind, and not because the primary is slow.
    ///
    /// This is the case if honest replicas must have decisions that are missing here, or if this
    /// replica is still approaching the height that the others had decided at the first timeout of
    /// the current wait. If that height were not fixed, a faulty primary could reveal old decisions
    /// one by one, and delay a request forever.
    fn is_catching_up(&mut self) -> bool {
        let highest = self.decided_elsewhere.as_ref().map(|highest| highest.height);
        let Some(highest) = highest.filter(|_| self.is_behind()) else {
            return false;
        };
        self.timeouts.is_catching_up(self.decided.height, highest) || self.is_far_behind()
    }

    /// Reports the oldest request to the host, because its sender may have sent it to no other
    /// validator.
    pub(super) fn emit_overdue(&self, out: &mut Out<Self>) {
        if let Some(request) = self.batching.oldest {
            out.emit(Event::Overdue(request));
        }
    }
}

/// The smallest view in `later`, which lists the validators that have moved to later views. `None`
/// unless they are more than f validators, so that at least one of them is honest (section 4.5.2).
fn view_to_join(
    rules: &VotingRules,
    later: impl Iterator<Item = (ValidatorId, View)>,
) -> Option<View> {
    let later: Vec<(ValidatorId, View)> = later.collect();
    let validators: BTreeSet<ValidatorId> = later.iter().map(|(by, _)| *by).collect();
    let smallest = later.iter().map(|(_, view)| *view).min();
    smallest.filter(|_| validators.len() >= rules.validators.weak_quorum())
}
