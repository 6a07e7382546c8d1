//! Rejoining after a disk loss (TOCS 2002, section 4.3.2). A validator that lost its disk does not
//! know how it has voted. It follows the chain, but it does not vote before its *recovery point*:
//! the height up to which it may have voted. Until that height is decided, it counts among the f
//! faulty replicas.
//!
//! # Which heights may have votes
//!
//! A replica votes at most [`PIPELINE_DEPTH_MAX`] heights above its last decision. Let d be that
//! decision when this replica last voted. A quorum committed d, and each honest member of that
//! quorum was then at most [`PIPELINE_DEPTH_MAX`] heights behind d. So this replica never voted
//! more than 2 × [`PIPELINE_DEPTH_MAX`] heights above the last decision of such a member.
//!
//! The replica asks the others for their last decisions. Of n + f + 1 − q replies, at least f + 1
//! are from that quorum, and at least one of these is from an honest member. The highest reply plus
//! 2 × [`PIPELINE_DEPTH_MAX`] is therefore a safe bound. Each reply contains a commit certificate,
//! which proves its height, and repeats the random number of the request, so that an old reply does
//! not count.
//!
//! # View changes from before the loss
//!
//! A view change lists what its author has prepared. One from before the loss misses what the
//! author has prepared since, and a faulty primary could still use it to drop a committed block.
//! The recovery point therefore numbers the replica's incarnations: the bases of all its earlier
//! view changes are below it, and those of all later ones are not. The replica announces it, and
//! votes only after n + f + 1 − q others have it on disk. Every quorum that could start a view then
//! includes an honest one of them, which refuses new-view messages with an older view change. A
//! replica that has announced a higher recovery point before gets that one back, and takes it.

use alloc::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_ledger::{ChainId, Height, digest};
use synod_machine::{Bytes, Out, PeerId, Reject};

use super::signed::{Signed, Statement};
use super::types::{Decision, Proposal, VotingRules};
use super::view_change::{PIPELINE_DEPTH_MAX, ViewChange};
use super::{Agreement, Message, Record};
use crate::validators::ValidatorId;

/// The last decision of a validator, sent to a validator that lost its disk. The content of
/// [`Message::Mark`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RecoveryReply {
    /// The random number of the request.
    pub salt: u64,
    /// The author's last decision.
    pub base: Decision,
}

/// The announcement of a validator that lost its disk: its votes and view changes from before the
/// loss are void.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryPoint {
    /// The height that must be decided before the validator votes again. Its later view changes
    /// have no lower base.
    pub height: Height,
}

impl Statement for RecoveryReply {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("mark", &(chain, self))
    }

    fn check_content(&self, _: ValidatorId, rules: &VotingRules) -> Result<(), Reject> {
        if self.base.verify(rules) { Ok(()) } else { Err(Reject::VoteCertificate) }
    }
}

impl Statement for RecoveryPoint {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("recovery-point", &(chain, self))
    }

    fn check_content(&self, _: ValidatorId, _: &VotingRules) -> Result<(), Reject> {
        Ok(())
    }
}

/// The state of a replica that must not vote because it lost its disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Rejoining {
    /// The last decided height of each validator that has replied. Once the recovery point is
    /// known, the validators that have it on disk.
    replies: BTreeMap<ValidatorId, Height>,
    /// The recovery point. `None` until enough validators have replied.
    until: Option<Height>,
}

impl Rejoining {
    pub(super) const fn new(until: Option<Height>) -> Self {
        Self { replies: BTreeMap::new(), until }
    }
}

impl<P: Proposal> Agreement<P> {
    /// The height that must be decided before this replica votes again after a disk loss.
    ///
    /// `None` if the replica may vote, or if it does not know the height yet.
    pub fn silent_until(&self) -> Option<Height> {
        self.rejoining.as_ref().and_then(|rejoining| rejoining.until)
    }

    /// Whether this replica must not vote because it lost its disk.
    pub(crate) const fn must_not_vote(&self) -> bool {
        self.rejoining.is_some()
    }

    /// Whether this replica needs more replies before it can vote again.
    pub(super) fn is_waiting_for_replies(&self) -> bool {
        let is_waiting = |rejoining: &Rejoining| {
            rejoining.until.is_none() || rejoining.replies.len() < self.replies_min()
        };
        self.rejoining.as_ref().is_some_and(is_waiting)
    }

    /// n + f + 1 − q.
    fn replies_min(&self) -> usize {
        self.rules.validators.count() + self.rules.validators.weak_quorum()
            - self.rules.validators.quorum()
    }

    /// Asks a peer for its last decision, or announces the recovery point to it, if this replica
    /// needs more replies.
    pub(super) fn send_recall(&mut self, peer: PeerId, out: &mut Out<Self>) {
        if self.is_waiting_for_replies() {
            let message = match self.silent_until() {
                Some(height) => Message::RecoveryPoint(self.sign(RecoveryPoint { height })),
                None => Message::Recall { salt: self.salt },
            };
            out.send(peer, message);
        }
    }

    pub(super) fn on_recall(&mut self, from: PeerId, salt: u64, out: &mut Out<Self>) {
        if !self.must_not_vote() {
            let reply = self.sign(RecoveryReply { salt, base: self.decided.clone() });
            out.send(from, Message::Mark(reply));
        }
    }

    pub(super) fn on_mark(
        &mut self,
        from: PeerId,
        reply: &Signed<RecoveryReply>,
        out: &mut Out<Self>,
    ) {
        let is_unknown = self.must_not_vote() && self.silent_until().is_none();
        if !is_unknown || reply.body().salt != self.salt || self.is_me(reply.by()) {
            return;
        }
        if let Err(reason) = self.verify(reply) {
            return out.reject(from, reason);
        }
        let decision = reply.body().base.clone();
        let replies_min = self.replies_min();
        let Some(Rejoining { replies, .. }) = &mut self.rejoining else { return };
        replies.insert(reply.by(), decision.height);
        if replies.len() >= replies_min {
            let highest = replies.values().copied().max().unwrap_or_default();
            self.set_recovery_point(Height(highest.0 + 2 * PIPELINE_DEPTH_MAX), out);
        }
        self.note_decided_elsewhere(decision, out);
    }

    fn set_recovery_point(&mut self, height: Height, out: &mut Out<Self>) {
        self.rejoining = Some(Rejoining::new(Some(height)));
        out.persist(Record::<P>::REJOINING, Record::Rejoining(Some(height)));
        self.connected_validators().into_iter().for_each(|peer| self.send_recall(peer, out));
    }

    /// Stores another validator's recovery point and returns the highest one that the validator has
    /// announced. To a validator that lost its disk, a returned recovery point of its own is a
    /// reply.
    pub(super) fn on_recovery_point(
        &mut self,
        from: PeerId,
        point: Signed<RecoveryPoint>,
        out: &mut Out<Self>,
    ) {
        if let Err(reason) = self.verify(&point) {
            return out.reject(from, reason);
        }
        let by = point.by();
        let height = point.body().height;
        let sender = self.connections.get(&from).and_then(|connection| connection.validator);
        if self.is_me(by) {
            let Some(Rejoining { replies, until: Some(until) }) = &mut self.rejoining else {
                return;
            };
            match sender {
                _ if height > *until => self.set_recovery_point(height, out),
                Some(sender) if height == *until && sender != by => {
                    replies.insert(sender, height);
                }
                Some(_) | None => {}
            }
            return;
        }
        self.store_recovery_point(point, out);
        if sender == Some(by) {
            out.send(from, Message::RecoveryPoint(self.recovery_points[&by].clone()));
        }
    }

    fn store_recovery_point(&mut self, point: Signed<RecoveryPoint>, out: &mut Out<Self>) {
        let by = point.by();
        let height = point.body().height;
        if self.recovery_points.get(&by).is_none_or(|stored| stored.body().height < height) {
            out.persist(Record::<P>::recovery_point_key(by), Record::RecoveryPoint(point.clone()));
            self.recovery_points.insert(by, point);
            let recovery_points = &self.recovery_points;
            self.view_changes
                .retain(|_, change| newer_incarnation(recovery_points, change).is_none());
        }
    }

    /// Lets this replica vote again after a disk loss, once all heights at which it may have voted
    /// are decided and enough others refuse its earlier view changes. From now on, it refuses them,
    /// too.
    pub(super) fn resume_voting(&mut self, out: &mut Out<Self>) {
        if let Some(height) = self.silent_until().filter(|until| self.decided.height >= *until)
            && !self.is_waiting_for_replies()
        {
            self.rejoining = None;
            out.forget(Record::<P>::REJOINING);
            let point = self.sign(RecoveryPoint { height });
            self.store_recovery_point(point, out);
        }
    }
}

/// The recovery point that makes a view change void, because its author has lost its disk since.
pub(super) fn newer_incarnation<'a>(
    recovery_points: &'a BTreeMap<ValidatorId, Signed<RecoveryPoint>>,
    change: &Signed<ViewChange>,
) -> Option<&'a Signed<RecoveryPoint>> {
    recovery_points
        .get(&change.by())
        .filter(|point| change.body().base.height < point.body().height)
}
