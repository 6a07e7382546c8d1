//! Commits (section 4.2): with those of a quorum, a proposal is decided. Decisions are reported to
//! the host in height order, and the host executes them.

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, ChainId, Height, commit_digest};
use synod_machine::{Bytes, Out, PeerId, Reject};

use super::log::is_later_view;
use super::signed::{Equivocation, Signed, Statement};
use super::types::{Decision, Proposal, View, VotingRules};
use super::view_change::PIPELINE_DEPTH_MAX;
use super::{Agreement, Event, Record};
use crate::validators::ValidatorId;

/// A replica's statement that it has prepared a proposal. The signatures of a quorum's commits form
/// a [`Certificate`](synod_ledger::Certificate).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    /// The view: v.
    pub view: View,
    /// The proposal's height: n.
    pub height: Height,
    /// The proposal's id: d.
    pub id: BlockId,
}

impl Statement for Commit {
    fn digest(&self, chain: ChainId) -> Bytes<32> {
        commit_digest(chain, self.view.0, self.height, self.id)
    }

    fn check_content(&self, _: ValidatorId, _: &VotingRules) -> Result<(), Reject> {
        Ok(())
    }
}

/// The number of executed proposals that stay in the log for replicas that lack them. It is twice
/// the maximum number of heights in flight, and does not depend on the watermarks.
const EXECUTED_PROPOSALS_MAX: u64 = 2 * PIPELINE_DEPTH_MAX;

impl<P: Proposal> Agreement<P> {
    pub(super) fn on_commit(&mut self, from: PeerId, commit: Signed<Commit>, out: &mut Out<Self>) {
        let Commit { view, height, .. } = *commit.body();
        if !self.is_relevant(commit.by(), view, height) {
            return;
        }
        if let Err(reason) = self.verify(&commit) {
            return out.reject(from, reason);
        }
        self.note_vote(commit.by(), view, height);
        if height > self.high_watermark() {
            return;
        }
        let slot = self.log.at(height);
        let stored = slot.commits.get(&commit.by());
        if let Some(stored) = stored
            && stored.body().view == view
            && stored.body() != commit.body()
        {
            let evidence = Equivocation::Commits(stored.clone(), commit);
            return self.report_equivocation(height, evidence, out);
        }
        if is_later_view(stored.map(|stored| stored.body().view), view) {
            slot.commits.insert(commit.by(), commit);
        }
    }

    /// Reports the next decision to the host. Returns false if the next height is not decided, or
    /// its proposal is missing.
    ///
    /// A height is decided by `committed-local`, or by a commit certificate from another replica.
    pub(super) fn deliver_next(&mut self, out: &mut Out<Self>) -> bool {
        let height = self.decided.height.next();
        let quorum = self.rules.validators.quorum();
        let Some(slot) = self.log.get_mut(height) else { return false };
        if slot.decided.is_none() {
            slot.decided = slot.commit_certificate(quorum);
        }
        let Some((id, certificate)) = slot.decided.clone() else { return false };
        let Some(proposal) = slot.proposals.get(&id).map(|logged| logged.proposal.clone()) else {
            return false;
        };
        if proposal.parent() != self.decided.id {
            return false; // This requires more than f faulty validators.
        }
        // The certificate replaces the votes.
        slot.prepares.clear();
        slot.commits.clear();
        self.store_proposal(height, &id, out);
        self.decided = Decision { height, id, certificate: certificate.clone() };
        // A vote for the next height may depend on this decision, so a view change after a crash
        // must be able to show it.
        out.persist(Record::<P>::decided_key(height), Record::Decided(self.decided.clone()));
        out.emit(Event::Committed { proposal, certificate });
        true
    }

    /// Reports the decisions that the host had not executed before a restart.
    pub(super) fn redeliver(&self, out: &mut Out<Self>) {
        for (height, slot) in self.log.above(self.executed) {
            if height > self.decided.height {
                break;
            }
            let (id, certificate) =
                slot.decided.clone().expect("the log has the decisions that are not executed");
            let logged =
                slot.proposals.get(&id).expect("the log has the proposals that are not executed");
            out.emit(Event::Committed { proposal: logged.proposal.clone(), certificate });
        }
    }

    pub(super) fn on_executed(&mut self, height: Height, id: BlockId, out: &mut Out<Self>) {
        if height <= self.executed || height > self.decided.height {
            return;
        }
        let decision = self.log.get(height).and_then(|slot| slot.decided.clone());
        let (decided_id, certificate) =
            decision.expect("the log has all decisions above the stable checkpoint");
        if decided_id != id {
            return; // This requires more than f faulty validators: the host follows another chain.
        }
        let previously_executed = self.executed;
        self.executed = height;
        out.persist(Record::<P>::EXECUTED, Record::Executed(Decision { height, id, certificate }));
        self.drop_old_proposals(previously_executed, out);
        self.make_checkpoint(previously_executed, out);
    }

    /// Removes executed proposals that are too old. If another replica is further behind, its host
    /// fetches the blocks.
    fn drop_old_proposals(&mut self, previously_executed: Height, out: &mut Out<Self>) {
        let last_dropped = |executed: Height| executed.0.saturating_sub(EXECUTED_PROPOSALS_MAX);
        for height in last_dropped(previously_executed) + 1..=last_dropped(self.executed) {
            let Some(slot) = self.log.get_mut(Height(height)) else { continue };
            for (id, _) in core::mem::take(&mut slot.proposals)
                .into_iter()
                .filter(|(_, logged)| logged.is_stored)
            {
                out.forget(Record::<P>::proposal_key(id));
            }
        }
    }
}
