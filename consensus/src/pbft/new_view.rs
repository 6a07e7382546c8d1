//! New views (section 4.4): the primary starts a view with the proposals that may have been
//! committed in earlier ones. Every backup checks this choice.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{ChainId, Height, digest};
use synod_machine::{Bytes, Out, PeerId, Reject};

use super::pre_prepare::{Order, PrePrepare};
use super::prepare::PreparedCertificate;
use super::recovery::newer_incarnation;
use super::signed::{Signed, Statement};
use super::types::{Decision, Proposal, View, VotingRules};
use super::view_change::ViewChange;
use super::{Agreement, Event, Message, Record, Stage, Timer};
use crate::validators::ValidatorId;

/// The primary's message that starts a view: the paper's ⟨NEW-VIEW, v, V, O⟩.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewView {
    /// The view: v.
    pub view: View,
    /// View changes of a quorum, in ascending order of validators: V.
    pub changes: Vec<Signed<ViewChange>>,
    /// The pre-prepares with which the view starts: O.
    pub orders: Vec<Signed<PrePrepare>>,
}

impl NewView {
    /// The highest decision in the view changes, on which the view builds. Its height is the
    /// paper's min-s.
    pub fn base(&self) -> &Decision {
        let highest =
            self.changes.iter().map(|change| &change.body().base).max_by_key(|base| base.height);
        highest.expect("a valid new view contains the view changes of a quorum")
    }
}

impl Statement for NewView {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("new-view", &(chain, self))
    }

    fn votes_within(&self) -> usize {
        let changes = self.changes.iter().map(|change| 1 + change.body().votes_within());
        changes.sum::<usize>() + self.orders.len()
    }

    fn certificates_within(&self) -> Vec<usize> {
        self.changes.iter().flat_map(|change| change.body().certificates_within()).collect()
    }

    fn check_content(&self, by: ValidatorId, rules: &VotingRules) -> Result<(), Reject> {
        if rules.validators.primary(self.view) != by {
            return Err(Reject::VotePrimary);
        }
        let is_ascending = self.changes.is_sorted_by(|one, next| one.by() < next.by());
        if !is_ascending || self.changes.len() < rules.validators.quorum() {
            return Err(Reject::VoteNewView);
        }
        for change in &self.changes {
            if change.body().view != self.view || change.check(rules).is_err() {
                return Err(Reject::VoteNewView);
            }
        }
        let orders = self.orders.iter().map(|order| order.body().0);
        let is_chosen = orders.eq(choose_orders(self.view, &self.changes));
        let are_signed = self.orders.iter().all(|order| order.check(rules).is_ok());
        if is_chosen && are_signed { Ok(()) } else { Err(Reject::VoteNewView) }
    }
}

impl<P: Proposal> Agreement<P> {
    /// The assignments with which the current view must start, and the view changes of a quorum
    /// from which they follow. `None` unless this replica is the primary that must start the view.
    ///
    /// A view change counts only once its base is decided here. Otherwise a faulty replica could
    /// name a base whose blocks nobody else has, and no replica could vote in the new view. The
    /// bases of honest replicas are decided here eventually, because honest replicas send the
    /// decisions that they know.
    pub(super) fn next_orders(&self) -> Option<(Vec<Order>, Vec<Signed<ViewChange>>)> {
        if self.stage != Stage::Changing || !self.is_primary() {
            return None;
        }
        let counts = |change: &ViewChange| {
            change.view == self.view && change.base.height <= self.decided.height
        };
        let changes: Vec<_> =
            self.view_changes.values().filter(|change| counts(change.body())).cloned().collect();
        let is_quorum = changes.len() >= self.rules.validators.quorum();
        is_quorum.then(|| (choose_orders(self.view, &changes), changes))
    }

    /// Starts the current view as its primary, once this replica has all proposals that the view
    /// must order.
    ///
    /// Its pre-prepares count as votes, so the proposals must be on disk before they are sent.
    pub(super) fn start_new_view(&mut self, out: &mut Out<Self>) {
        let Some((orders, changes)) = self.next_orders() else { return };
        let undecided = || orders.iter().filter(|order| order.height > self.decided.height);
        if undecided().any(|order| self.proposal(order.height, &order.id).is_none()) {
            return;
        }
        let undecided: Vec<Order> = undecided().copied().collect();
        undecided.iter().for_each(|order| self.store_proposal(order.height, &order.id, out));
        let view = self.view;
        let orders = orders.into_iter().map(|order| self.sign(PrePrepare(order))).collect();
        let new_view = self.sign(NewView { view, changes, orders });
        self.enter_view(new_view.clone(), out);
        out.broadcast(self.connected_validators(), Message::NewView(new_view));
    }

    pub(super) fn on_new_view(
        &mut self,
        from: PeerId,
        new_view: Signed<NewView>,
        out: &mut Out<Self>,
    ) {
        let view = new_view.body().view;
        let is_late = view < self.view || (view == self.view && self.stage == Stage::Active);
        if is_late || self.is_me(new_view.by()) {
            return; // A view starts once. A second new-view message for it changes nothing.
        }
        if let Err(reason) = self.verify(&new_view) {
            return out.reject(from, reason);
        }
        // A view in which a block was decided has started with a quorum, whatever its new-view
        // message contains.
        let is_proven = view <= View(self.decided.certificate.view());
        let changes = &new_view.body().changes;
        let void =
            changes.iter().find_map(|change| newer_incarnation(&self.recovery_points, change));
        if let Some(point) = void.filter(|_| !is_proven) {
            // An honest primary does not know the recovery point yet.
            return out.send(from, Message::RecoveryPoint(point.clone()));
        }
        self.enter_view(new_view, out);
        self.fetch_missing_proposals(Some(from), out);
    }

    /// Starts the view with the pre-prepares of the new-view message.
    fn enter_view(&mut self, new_view: Signed<NewView>, out: &mut Out<Self>) {
        let view = new_view.body().view;
        // The pre-prepares must still be valid after a restart, so they go to disk before the first
        // vote.
        out.persist(Record::<P>::VIEW, Record::Active(new_view.clone()));
        let base = new_view.body().base().clone();
        self.view = view;
        self.stage = Stage::Active;
        self.new_view = Some(new_view);
        self.view_changes.retain(|_, change| change.body().view > view);
        self.batching.cancel();
        for (_, slot) in self.log.above_mut(Height::GENESIS) {
            slot.leave_view();
        }
        self.install_orders();
        self.log.above_mut(self.decided.height).for_each(|(_, slot)| slot.drop_unvoted_proposals());
        self.note_decided_elsewhere(base.clone(), out);
        self.broadcast_decisions(base.height, out);
        out.emit(Event::Primary { view, validator: self.rules.validators.primary(view) });
        self.timeouts.enter_view(view);
        out.cancel(Timer::View);
        self.accept_early_pre_prepares(out);
    }

    /// Puts the pre-prepares of the new-view message into the log, up to the high watermark.
    pub(super) fn install_orders(&mut self) {
        let Some(new_view) = self.new_view.clone() else { return };
        let is_primary = self.is_primary();
        let high = self.high_watermark();
        for pre_prepare in &new_view.body().orders {
            let height = pre_prepare.body().0.height;
            if height <= self.decided.height || height > high {
                continue;
            }
            let slot = self.log.at(height);
            if slot.pre_prepare.is_none() {
                slot.pre_prepare = Some(pre_prepare.clone());
                slot.has_voted = is_primary;
            }
        }
    }

    /// Sends all decisions above `view_base`, the height on which a new view builds. Other
    /// validators may lack them.
    fn broadcast_decisions(&self, view_base: Height, out: &mut Out<Self>) {
        for (height, slot) in self.log.above(view_base) {
            if height > self.decided.height {
                break;
            }
            if let Some((id, certificate)) = slot.decided.clone() {
                let base = super::Decision { height, id, certificate };
                out.broadcast(
                    self.connected_validators(),
                    Message::Decided { base, proposal: None },
                );
            }
        }
    }
}

/// Returns the assignments with which a new view starts: the paper's O.
///
/// For each height above min-s, the highest base of the view changes, it takes the assignment that
/// was prepared in the highest view. It stops at the first assignment whose parent is not the block
/// chosen before.
///
/// # No committed proposal is lost
///
/// Let proposal d at height n be committed in view v, and let p be its parent.
///
/// 1. At least q − f honest replicas sent a commit for d. Each had d prepared in view v. Each also
///    had p prepared in v or knew p's commit certificate, because honest replicas vote only on top
///    of such a parent.
/// 2. The view changes come from a quorum, which includes one of these replicas, r.
/// 3. If the base of any view change is at n or above, height n is decided and needs no assignment.
///    Otherwise r shows a prepared certificate of view v or later for n, and also for n − 1 unless
///    p is r's base.
/// 4. A certificate of view v for height n is for d, because two quorums share an honest voter. A
///    certificate of a later view is also for d, by induction over the views: that view started
///    with d at n.
/// 5. Likewise, a certificate for n − 1 of view v or later is for p, because a later view that
///    started with d at n started with p at n − 1 or on top of p.
/// 6. So this function chooses d at n, on top of p. By induction, the same holds for all heights
///    between the base and n.
///
/// An assignment that does not continue the block chosen before was therefore not committed, and
/// neither was anything above it. All of these can be dropped, and no null requests are needed to
/// fill gaps.
pub fn choose_orders(view: View, changes: &[Signed<ViewChange>]) -> Vec<Order> {
    let bases = changes.iter().map(|change| &change.body().base);
    let Some(base) = bases.max_by_key(|base| base.height) else { return Vec::new() };
    let mut chosen = Vec::new();
    let mut height = base.height.next();
    let mut parent = base.id;
    while let Some(highest) = highest_at(height, changes) {
        if highest.parent != parent {
            break;
        }
        chosen.push(Order { view, ..*highest });
        height = height.next();
        parent = highest.id;
    }
    chosen
}

/// The assignment for a height that was prepared in the highest view.
fn highest_at(height: Height, changes: &[Signed<ViewChange>]) -> Option<&Order> {
    let certificates = changes.iter().flat_map(|change| &change.body().prepared);
    certificates.map(PreparedCertificate::order).filter(|order| order.height == height).max()
}
