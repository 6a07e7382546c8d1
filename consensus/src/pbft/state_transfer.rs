//! State transfer (TOCS 2002, section 5.3.2): a replica that is behind learns decisions from
//! others. If too many are missing, its host fetches the blocks.

use synod_machine::{Out, PeerId, Reject};

use super::log::LoggedProposal;
use super::types::{Decision, Proposal};
use super::view_change::PIPELINE_DEPTH_MAX;
use super::{Agreement, Event, Message, Record};

impl<P: Proposal> Agreement<P> {
    pub(super) fn on_decided(
        &mut self,
        from: PeerId,
        decision: Decision,
        proposal: Option<P>,
        out: &mut Out<Self>,
    ) {
        let Decision { height, id, .. } = decision;
        if height <= self.decided.height {
            return;
        }
        self.costs.add_certificate(decision.certificate.votes().len());
        if !decision.verify(&self.rules) {
            return out.reject(from, Reject::VoteCertificate);
        }
        let is_decided = |proposal: &P| {
            (proposal.height(), proposal.id()) == (height, id) && proposal.matches_id()
        };
        if proposal.as_ref().is_some_and(|proposal| !is_decided(proposal)) {
            return out.reject(from, Reject::VoteProposal);
        }
        if height <= self.proposal_height_max() {
            let slot = self.log.at(height);
            slot.decided.get_or_insert((id, decision.certificate.clone()));
            if let Some(proposal) = proposal {
                slot.proposals.entry(id).or_insert(LoggedProposal::new(proposal));
            }
        }
        self.note_decided_elsewhere(decision, out);
        while self.deliver_next(out) {}
        self.request_more_decisions(from, out);
    }

    /// Continues from the block that the host reached by state transfer. This block counts as a
    /// stable checkpoint, because its certificate proves all blocks below it.
    pub(super) fn on_synced(&mut self, decision: Decision, out: &mut Out<Self>) {
        let Decision { height, id, .. } = decision;
        if height <= self.decided.height {
            return self.on_executed(height, id, out);
        }
        out.persist(Record::<P>::EXECUTED, Record::Executed(decision.clone()));
        self.decided = decision;
        self.executed = height;
        self.set_stable(height, id, out);
        if height.0.is_multiple_of(self.settings.checkpoint_interval) {
            self.announce_checkpoint(height, id, out);
        }
    }

    /// Remembers the highest decision of other replicas. Asks the host for state transfer if it is
    /// too high for the log.
    pub(super) fn note_decided_elsewhere(&mut self, decision: Decision, out: &mut Out<Self>) {
        let height = decision.height;
        if height
            <= self.decided_elsewhere.as_ref().map_or(self.decided.height, |highest| highest.height)
        {
            return;
        }
        self.decided_elsewhere = Some(decision);
        if height > self.proposal_height_max() {
            self.emit_behind(out);
        }
    }

    /// Whether other replicas have decided heights that are not decided here.
    pub(super) fn is_behind(&self) -> bool {
        self.decided_elsewhere.as_ref().is_some_and(|highest| highest.height > self.decided.height)
    }

    /// Whether honest replicas must have decisions that are missing here.
    ///
    /// When an honest replica votes for a block, it knows a decision at most [`PIPELINE_DEPTH_MAX`]
    /// heights below that block, and it sends this decision on request. A higher decision may be
    /// known only to a faulty replica, which may never send it.
    pub(super) fn is_far_behind(&self) -> bool {
        let is_far =
            |highest: &Decision| highest.height.0 > self.decided.height.0 + PIPELINE_DEPTH_MAX;
        self.decided_elsewhere.as_ref().is_some_and(is_far)
    }

    pub(super) fn emit_behind(&self, out: &mut Out<Self>) {
        if self.is_behind()
            && let Some(decision) = &self.decided_elsewhere
        {
            out.emit(Event::Behind(decision.clone()));
        }
    }

    /// Asks the peer for more decisions once the host has those of the last response. A response
    /// contains only a few.
    fn request_more_decisions(&mut self, from: PeerId, out: &mut Out<Self>) {
        if self.is_behind() && self.decided.height > self.timeouts.more_requested_above {
            self.timeouts.more_requested_above = self.decided.height;
            out.send(from, Message::Status(self.status(true)));
        }
    }
}
