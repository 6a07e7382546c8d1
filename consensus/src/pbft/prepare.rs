//! Prepares (section 4.2): backups vote for the assignment in a pre-prepare. With the votes of a
//! quorum, a proposal is prepared, and the replica sends a commit.

use alloc::sync::Arc;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, ChainId, Height, Signature, SignatureBatch, digest};
use synod_machine::{Bytes, Out, PeerId, Reject};

use super::commit::Commit;
use super::log::{Slot, Validity, is_later_view};
use super::pre_prepare::{Order, PrePrepare};
use super::signed::{Equivocation, Signed, Statement};
use super::types::{Proposal, VotingRules};
use super::view_change::PIPELINE_DEPTH_MAX;
use super::{Agreement, Event, Message, Record};
use crate::validators::ValidatorId;

/// A backup's vote for the assignment in a pre-prepare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Prepare(pub Order);

impl Statement for Prepare {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        digest("prepare", &(chain, self))
    }

    /// Rejects a prepare by the primary, because its pre-prepare already counts as its vote
    /// (section 4.2).
    fn check_content(&self, by: ValidatorId, rules: &VotingRules) -> Result<(), Reject> {
        if rules.validators.primary(self.0.view) == by { Err(Reject::VotePrimary) } else { Ok(()) }
    }
}

/// A proof of the predicate `prepared(m, v, n)`: a pre-prepare and q − 1 matching prepares of
/// backups.
///
/// Section 4.2 asks for 2f prepares, which is the same number where n = 3f + 1.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PreparedCertificate {
    /// The pre-prepare.
    pub order: Signed<PrePrepare>,
    /// The backups that sent a matching prepare, in ascending order, with their signatures.
    #[serde(serialize_with = "synod_ledger::Payload::serialize_signatures")]
    pub votes: Arc<[(ValidatorId, Signature)]>,
}

impl PreparedCertificate {
    /// The assignment that is prepared.
    pub fn order(&self) -> &Order {
        &self.order.body().0
    }

    /// Whether the signatures are valid and come from a quorum that includes the view's primary.
    pub fn verify(&self, rules: &VotingRules) -> bool {
        let validators = &rules.validators;
        if self.order.check(rules).is_err() || self.votes.len() + 1 < validators.quorum() {
            return false;
        }
        if !self.votes.is_sorted_by(|one, next| one.0 < next.0) {
            return false;
        }
        let order = *self.order();
        let message = Prepare(order).digest(rules.chain);
        let mut batch = SignatureBatch::new();
        for &(by, signature) in self.votes.iter() {
            let Some(key) = validators.key(by) else { return false };
            if by == validators.primary(order.view) {
                return false;
            }
            batch.queue(key, signature, message.as_slice());
        }
        batch.verify()
    }
}

impl<P: Proposal> Agreement<P> {
    /// Validates the proposals that are ordered above the last decision, and votes for them.
    /// Returns false if the primary ordered proposals that do not form a chain.
    pub(super) fn vote_along_chain(&mut self, out: &mut Out<Self>) -> bool {
        let mut height = self.decided.height.next();
        let mut parent = self.decided.id;
        let mut may_vote = true;
        while let Some(slot) = self.log.get(height)
            && let Some(order) = slot.order().copied()
        {
            if order.parent != parent {
                return false;
            }
            match slot.validity {
                Validity::Valid => {}
                Validity::Unknown => {
                    self.request_validation(height, out);
                    break;
                }
                Validity::Requested | Validity::Invalid => break,
            }
            // A vote is allowed only if the parent is decided, or is prepared in this view.
            may_vote = may_vote && !self.must_not_vote() && self.vote(height, out);
            height = height.next();
            parent = order.id;
        }
        true
    }

    /// Asks the host whether the proposal that is ordered at a height is valid, if the proposal has
    /// arrived.
    fn request_validation(&mut self, height: Height, out: &mut Out<Self>) {
        let slot = self.log.at(height);
        if let Some(proposal) = slot.ordered_proposal().map(|logged| logged.proposal.clone()) {
            slot.validity = Validity::Requested;
            out.emit(Event::Validate(proposal));
        }
    }

    pub(super) fn on_validated(&mut self, id: BlockId, is_valid: bool, out: &mut Out<Self>) {
        let is_requested = |slot: &Slot<P>| {
            slot.validity == Validity::Requested && slot.order().is_some_and(|order| order.id == id)
        };
        let requested = self.log.above(self.decided.height).find(|(_, slot)| is_requested(slot));
        let Some(height) = requested.map(|(height, _)| height) else { return };
        self.log.at(height).validity = if is_valid { Validity::Valid } else { Validity::Invalid };
        if !is_valid {
            // An honest primary never proposes an invalid block, so it is replaced without waiting
            // for the timeout.
            let primary = self.rules.validators.primary(self.view);
            for peer in self.connections_to(primary) {
                out.reject(peer, Reject::VoteProposal);
            }
            self.start_view_change(self.view.next(), out);
        }
    }

    /// Sends the prepare and the commit for a height, each as soon as it is allowed. Returns
    /// whether the height is prepared.
    fn vote(&mut self, height: Height, out: &mut Out<Self>) -> bool {
        if height.0 > self.decided.height.0 + PIPELINE_DEPTH_MAX {
            return false;
        }
        let quorum = self.rules.validators.quorum();
        let slot = self.log.at(height);
        if slot.is_prepared() {
            return true;
        }
        if !slot.has_voted {
            self.send_prepare(height, out);
        }
        let slot = self.log.at(height);
        let Some(certificate) = slot.prepared_certificate(quorum) else { return false };
        let order = *certificate.order();
        // A commit promises that this replica remembers the certificate, so the certificate must be
        // on disk first.
        out.persist(Record::<P>::prepared_key(height), Record::Prepared(certificate.clone()));
        slot.prepared = Some(certificate);
        let commit = self.sign(Commit { view: order.view, height, id: order.id });
        self.log.at(height).commits.insert(commit.by(), commit.clone());
        out.broadcast(self.connected_validators(), Message::Commit(commit));
        true
    }

    fn send_prepare(&mut self, height: Height, out: &mut Out<Self>) {
        self.store_vote(height, out);
        let slot = self.log.at(height);
        slot.has_voted = true;
        let order = *slot.order().expect("the caller found the pre-prepare");
        let prepare = self.sign(Prepare(order));
        self.log.at(height).prepares.insert(prepare.by(), prepare.clone());
        out.broadcast(self.connected_validators(), Message::Prepare(prepare));
    }

    /// Writes the pre-prepare that this replica votes for, and its proposal, to disk. At least
    /// f + 1 honest replicas therefore still have a prepared proposal after a crash of all
    /// replicas.
    pub(super) fn store_vote(&mut self, height: Height, out: &mut Out<Self>) {
        let slot = self.log.at(height);
        let pre_prepare = slot.pre_prepare.clone().expect("the caller found the pre-prepare");
        self.store_proposal(height, &pre_prepare.body().0.id, out);
        out.persist(Record::<P>::voted_key(height), Record::Voted(pre_prepare));
    }

    /// Writes a proposal of the log to disk, if it is not there yet.
    pub(super) fn store_proposal(&mut self, height: Height, id: &BlockId, out: &mut Out<Self>) {
        let logged =
            self.log.at(height).proposals.get_mut(id).expect("the caller found the proposal");
        if !core::mem::replace(&mut logged.is_stored, true) {
            out.persist(Record::<P>::proposal_key(*id), Record::Proposal(logged.proposal.clone()));
        }
    }

    pub(super) fn on_prepare(
        &mut self,
        from: PeerId,
        prepare: Signed<Prepare>,
        out: &mut Out<Self>,
    ) {
        let order = prepare.body().0;
        if !self.is_relevant(prepare.by(), order.view, order.height) {
            return;
        }
        let is_prepared = self.log.get(order.height).is_some_and(|slot| slot.is_prepared());
        if is_prepared && order.view == self.view {
            return; // There are enough prepares. Checking one more signature would change nothing.
        }
        if let Err(reason) = self.verify(&prepare) {
            return out.reject(from, reason);
        }
        self.note_vote(prepare.by(), order.view, order.height);
        if order.height > self.high_watermark() {
            return;
        }
        let slot = self.log.at(order.height);
        let stored = slot.prepares.get(&prepare.by());
        if let Some(stored) = stored
            && stored.body().0.view == order.view
            && stored.body() != prepare.body()
        {
            let evidence = Equivocation::Prepares(stored.clone(), prepare);
            return self.report_equivocation(order.height, evidence, out);
        }
        if is_later_view(stored.map(|stored| stored.body().0.view), order.view) {
            slot.prepares.insert(prepare.by(), prepare);
        }
    }
}
