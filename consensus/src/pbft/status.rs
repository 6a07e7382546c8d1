//! Connections to other validators, and status messages, by which replicas recover lost messages
//! (TOCS 2002, section 5.2).

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height};
use synod_machine::{Out, PeerId, Reject, Time};

use super::log::LoggedProposal;
use super::types::{Decision, Proposal, View};
use super::{Agreement, Message, Stage};
use crate::validators::ValidatorId;

/// The maximum number of decisions in response to one status message.
const DECISIONS_MAX: usize = 4;

/// A summary of what a replica has, so that others can send what it lacks (TOCS 2002, section 5.2).
///
/// It is not signed, because it only affects which messages are sent in response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaStatus {
    /// The replica's current view, or the view that it is changing to.
    pub view: View,
    /// Whether the view has started at the replica.
    pub is_active: bool,
    /// The last height that is decided at the replica.
    pub decided: Height,
    /// The height of the replica's last stable checkpoint.
    pub stable: Height,
    /// For each height from `decided + 1` on: whether the replica has both the view's pre-prepare
    /// and the proposal.
    pub orders: Vec<bool>,
    /// Whether the receiver should send no status message back, for example because this message is
    /// itself a response.
    pub is_reply: bool,
}

/// A connection to a peer.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Connection {
    /// The validator that the peer is. `None` if it is another peer, or if the host has not said
    /// yet.
    pub(super) validator: Option<ValidatorId>,
    /// The last stable checkpoint that the peer reported.
    stable: Height,
}

impl<P: Proposal> Agreement<P> {
    /// The connected peers that are validators.
    pub(super) fn connected_validators(&self) -> Vec<PeerId> {
        let is_validator = |connection: &Connection| connection.validator.is_some();
        self.connections
            .iter()
            .filter(|(_, connection)| is_validator(connection))
            .map(|(peer, _)| *peer)
            .collect()
    }

    /// The connections to this validator.
    pub(super) fn connections_to(&self, validator: ValidatorId) -> Vec<PeerId> {
        let is_to = |connection: &Connection| connection.validator == Some(validator);
        self.connections
            .iter()
            .filter(|(_, connection)| is_to(connection))
            .map(|(peer, _)| *peer)
            .collect()
    }

    /// Handles a new connection to a validator. It gets a status message, and responds with what
    /// this replica lacks.
    pub(super) fn on_authenticated(
        &mut self,
        peer: PeerId,
        validator: ValidatorId,
        out: &mut Out<Self>,
    ) {
        let Some(connection) = self.connections.get_mut(&peer) else { return };
        connection.validator = Some(validator);
        out.send(peer, Message::Status(self.status(true)));
        self.send_recall(peer, out);
    }

    /// The status message with what this replica has. `is_reply` says that the receiver should not
    /// answer with its own.
    pub(super) fn status(&self, is_reply: bool) -> ReplicaStatus {
        let mut orders = Vec::new();
        for height in self.decided.height.0 + 1..=self.proposal_height_max().0 {
            let Some(slot) = self.log.get(Height(height)) else { break };
            orders.push(slot.ordered_proposal().is_some());
        }
        ReplicaStatus {
            view: self.view,
            is_active: self.stage == Stage::Active,
            decided: self.decided.height,
            stable: self.stable_checkpoint.0,
            orders,
            is_reply,
        }
    }

    /// Handles the resend timer. There was no progress, perhaps because messages were lost, so this
    /// replica asks for everything that it lacks.
    pub(super) fn on_resend(&mut self, now: Time, out: &mut Out<Self>) {
        out.broadcast(self.connected_validators(), Message::Status(self.status(false)));
        self.connected_validators().into_iter().for_each(|peer| self.send_recall(peer, out));
        self.fetch_missing_proposals(None, out);
        self.emit_behind(out);
        self.emit_overdue(out);
        self.back_off_resending(now, out);
    }

    /// Requests the missing proposals from `peer`, or from the next validator in turn if `peer` is
    /// `None`.
    pub(super) fn fetch_missing_proposals(&mut self, peer: Option<PeerId>, out: &mut Out<Self>) {
        let validators = self.connected_validators();
        self.timeouts.fetch_attempts = self.timeouts.fetch_attempts.wrapping_add(1);
        let Some(&next) = validators.get(self.timeouts.fetch_attempts % validators.len().max(1))
        else {
            return;
        };
        let peer = peer.unwrap_or(next);
        for (height, id) in self.missing_proposals() {
            out.send(peer, Message::Fetch { height, id });
        }
    }

    /// The proposals that this replica needs and does not have: those that are decided, ordered or
    /// withheld, and those that it must order as the primary of the next view.
    fn missing_proposals(&self) -> Vec<(Height, BlockId)> {
        let log = self.log.above(self.decided.height);
        let in_log = log.filter_map(|(height, slot)| {
            Some((height, slot.chosen().or(self.withheld_proposal(height))?))
        });
        let next_orders = self.next_orders().map(|(orders, _)| orders).unwrap_or_default();
        let needed = in_log.chain(next_orders.iter().map(|order| (order.height, order.id)));
        let storable = self.decided.height.next()..=self.proposal_height_max();
        let is_missing = |(height, id): &(Height, BlockId)| self.proposal(*height, id).is_none();
        needed.filter(|(height, _)| storable.contains(height)).filter(is_missing).collect()
    }

    /// The proposal for which more than f backups have sent prepares in this view. At least one of
    /// these backups is honest and has the pre-prepare, even if the primary did not send it to this
    /// replica.
    fn withheld_proposal(&self, height: Height) -> Option<BlockId> {
        let slot = self.log.get(height).filter(|_| self.stage == Stage::Active)?;
        let votes = || {
            slot.prepares
                .values()
                .map(|prepare| prepare.body().0)
                .filter(|order| order.view == self.view)
        };
        let count = |id: BlockId| votes().filter(|order| order.id == id).count();
        votes().map(|order| order.id).find(|id| count(*id) >= self.rules.validators.weak_quorum())
    }

    pub(super) fn on_fetch(
        &mut self,
        from: PeerId,
        height: Height,
        id: &BlockId,
        out: &mut Out<Self>,
    ) {
        let Some(slot) = self.log.get(height) else { return };
        let Some(logged) = slot.proposals.get(id) else { return };
        let proposal = logged.proposal.clone();
        match &slot.pre_prepare {
            Some(pre_prepare) if pre_prepare.body().0.id == *id => {
                out.send(from, Message::PrePrepare { order: pre_prepare.clone(), proposal });
            }
            Some(_) | None => out.send(from, Message::Proposal(proposal)),
        }
    }

    /// Stores a proposal, if it is missing.
    pub(super) fn on_proposal(&mut self, from: PeerId, proposal: P, out: &mut Out<Self>) {
        let height = proposal.height();
        let id = proposal.id();
        if !self.missing_proposals().contains(&(height, id)) {
            return;
        }
        let slot = self.log.at(height);
        let has_ordered_parent =
            slot.order().is_none_or(|order| order.id != id || order.parent == proposal.parent());
        if !proposal.matches_id() || !has_ordered_parent {
            return out.reject(from, Reject::VoteProposal);
        }
        slot.proposals.insert(id, LoggedProposal::new(proposal));
    }

    /// Sends what the peer lacks, and a status message if the peer has something that this replica
    /// lacks.
    pub(super) fn on_status(&mut self, from: PeerId, status: &ReplicaStatus, out: &mut Out<Self>) {
        let connection =
            self.connections.get_mut(&from).filter(|connection| connection.validator.is_some());
        let Some(connection) = connection else { return };
        connection.stable = status.stable;
        self.follow_watermarks(out);
        self.send_decisions(from, status.decided, out);
        self.send_view(from, status, out);
        if status.view == self.view && status.is_active && self.stage == Stage::Active {
            self.send_votes(from, status, out);
        }
        if status.stable < self.executed
            && let Some(announced) = self.my_id().and_then(|me| self.checkpoints.get(&me))
        {
            for checkpoint in
                announced.values().filter(|checkpoint| checkpoint.body().height > status.stable)
            {
                out.send(from, Message::Checkpoint(checkpoint.clone()));
            }
        }
        let own = self.status(true);
        let is_in_later_view = (status.view, status.is_active) > (own.view, own.is_active);
        let is_ahead =
            status.decided > own.decided || status.stable > own.stable || is_in_later_view;
        if !status.is_reply && (is_ahead || has_missing_proposal(status, &own)) {
            out.send(from, Message::Status(own));
        }
    }

    /// The last stable checkpoint that each connected validator has reported.
    pub(super) fn claimed_checkpoints(&self) -> BTreeMap<ValidatorId, Height> {
        let connections = self.connections.values();
        connections
            .filter_map(|connection| Some((connection.validator?, connection.stable)))
            .collect()
    }

    /// Sends the first decisions above `decided`, the last height that the peer has decided, with
    /// their proposals. If there are more, it also sends the newest decision, so that the peer
    /// knows how far it is behind.
    fn send_decisions(&self, peer: PeerId, decided: Height, out: &mut Out<Self>) {
        if decided >= self.decided.height {
            return;
        }
        let mut last = decided;
        for (height, slot) in self.log.above(decided).take(DECISIONS_MAX) {
            let Some((id, certificate)) = &slot.decided else { break };
            let Some(logged) = slot.proposals.get(id) else { break };
            if height > self.decided.height || height != last.next() {
                break;
            }
            last = height;
            let base = Decision { height, id: *id, certificate: certificate.clone() };
            out.send(peer, Message::Decided { base, proposal: Some(logged.proposal.clone()) });
        }
        if last < self.decided.height {
            out.send(peer, Message::Decided { base: self.decided.clone(), proposal: None });
        }
    }

    /// Sends the message that brings the peer to this replica's view: the new-view message, or this
    /// replica's view change.
    fn send_view(&self, peer: PeerId, status: &ReplicaStatus, out: &mut Out<Self>) {
        if status.view > self.view || (status.view == self.view && status.is_active) {
            return;
        }
        if let Some(new_view) = &self.new_view {
            out.send(peer, Message::NewView(new_view.clone()));
        } else if let Some(change) = self.my_id().and_then(|me| self.view_changes.get(&me)) {
            out.send(peer, Message::ViewChange(change.clone()));
        }
    }

    /// Sends this replica's own pre-prepares and votes for the heights that neither replica has
    /// decided.
    fn send_votes(&self, peer: PeerId, status: &ReplicaStatus, out: &mut Out<Self>) {
        let Some(me) = self.my_id() else { return };
        for (height, slot) in self.log.above(status.decided.max(self.decided.height)) {
            let position = (height.0 - status.decided.0 - 1) as usize;
            let has_proposal = status.orders.get(position).copied().unwrap_or(false);
            if let Some(pre_prepare) = &slot.pre_prepare
                && pre_prepare.by() == me
                && !has_proposal
                && let Some(logged) = slot.ordered_proposal()
            {
                let proposal = logged.proposal.clone();
                out.send(peer, Message::PrePrepare { order: pre_prepare.clone(), proposal });
            }
            if let Some(prepare) =
                slot.prepares.get(&me).filter(|prepare| prepare.body().0.view == self.view)
            {
                out.send(peer, Message::Prepare(prepare.clone()));
            }
            if let Some(commit) =
                slot.commits.get(&me).filter(|commit| commit.body().view == self.view)
            {
                out.send(peer, Message::Commit(commit.clone()));
            }
        }
    }
}

/// Whether the peer has a proposal that this replica lacks. False unless both are in the same view
/// and have decided the same heights.
fn has_missing_proposal(peer: &ReplicaStatus, own: &ReplicaStatus) -> bool {
    let is_comparable = (peer.view, peer.is_active, peer.decided) == (own.view, true, own.decided);
    let mut own = own.orders.iter().copied().chain(core::iter::repeat(false));
    is_comparable && peer.orders.iter().any(|has| *has && !own.next().unwrap_or(false))
}
