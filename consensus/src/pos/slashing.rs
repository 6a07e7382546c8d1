//! Slashing: detecting offences, spreading the evidence, and putting it into blocks.
//!
//! **Spreading.** A replica sends new evidence to all neighbours except the one that sent it, and
//! sends all pending evidence to each new neighbour. So evidence is flooded with its own message,
//! [`Message::Evidence`], and not gossiped like blocks and transactions. There is only one piece of
//! half a kilobyte for each slashed stake, so a gossip mesh would cost more than it saves.
//!
//! **Restarts.** Evidence is not stored on disk. After a restart the replica searches the stored
//! headers for offences. Evidence of headers that it never had comes from its neighbours again.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_ledger::{Amount, Block, BlockTree, Evidence, EvidenceError, Header};
use synod_machine::{PeerId, Reject};

use super::PendingEvidence;
use crate::chain::Chain;
use crate::contract::Context;
use crate::interface::Event;
use crate::message::Message;

/// The maximum number of pieces of evidence that are kept although they cannot be used on the
/// current tip. If there are more, the oldest piece is dropped; other peers may still have it.
const DEFERRED_MAX: usize = 64;

/// The evidence that no block of the active chain contains.
#[derive(Debug, Default)]
pub(crate) struct Slashing {
    /// Evidence that the next block can contain.
    pub(crate) pending: PendingEvidence,
    /// Evidence that cannot be checked before the tip changes: the offence lies above the tip, or
    /// its block was disconnected.
    deferred: VecDeque<Evidence>,
}

impl Slashing {
    /// Finds the offences in the headers on disk.
    pub(super) fn restore(chain: &Chain, tree: &BlockTree) -> Self {
        let mut slashing = Self::default();
        if let Some(pos) = chain.pos().filter(|pos| pos.params().slasher) {
            pos.find_all_offences(tree).into_iter().for_each(|evidence| slashing.defer(evidence));
        }
        slashing
    }

    /// Makes the evidence of a disconnected block available again.
    pub(super) fn on_disconnected(&mut self, block: &Block) {
        block.evidence().iter().for_each(|evidence| self.defer(evidence.clone()));
    }

    fn defer(&mut self, evidence: Evidence) {
        if self.deferred.contains(&evidence) {
            return;
        }
        self.deferred.push_back(evidence);
        if self.deferred.len() > DEFERRED_MAX {
            self.deferred.pop_front();
        }
        assert!(
            self.deferred.len() <= DEFERRED_MAX,
            "deferred evidence must not exceed `DEFERRED_MAX`"
        );
    }

    /// Detects whether a valid new header contradicts another header of the same signer.
    pub(super) fn detect_offence(&mut self, header: &Header, cx: &mut Context<'_>) {
        let Some(pos) = cx.chain().pos().filter(|pos| pos.params().slasher) else { return };
        if let Some(evidence) = pos.find_offence(cx.tree(), header) {
            // Evidence that cannot be used is dropped. No peer is penalised, because this replica
            // found the evidence.
            let _ = self.add(None, evidence, cx);
        }
    }

    /// Adds evidence to the pending evidence and sends it to the other neighbours. `from` is the
    /// peer that sent it, or `None` if this replica found it. If the offence lies above the tip,
    /// the evidence is deferred, but only if this replica found it. Otherwise a peer could fill the
    /// queue with offences at heights that do not exist yet.
    fn add(
        &mut self,
        from: Option<PeerId>,
        evidence: Evidence,
        cx: &mut Context<'_>,
    ) -> Result<(), EvidenceError> {
        if !cx.store.has_reached_era() {
            // The offence lies above the tip, whose state knows nothing of this era.
            if from.is_none() {
                self.defer(evidence);
            }
            return Ok(());
        }
        match self.pending.insert(cx.state(), cx.chain().rules(), evidence.clone()) {
            Ok(true) => {
                let evidence = Box::new(evidence);
                let others = cx.peers().into_iter().filter(|peer| Some(*peer) != from).collect();
                cx.out.emit(Event::Offence(evidence.clone()));
                cx.out.broadcast(others, Message::Evidence(evidence));
                Ok(())
            }
            Ok(false) => Ok(()),
            Err(EvidenceError::Early { .. }) if from.is_none() => {
                self.defer(evidence);
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn on_evidence(&mut self, from: PeerId, evidence: Evidence, cx: &mut Context<'_>) {
        if cx.chain().rules().stake.is_none_or(|stake| !stake.slasher) {
            return cx.out.reject(from, Reject::BlockEvidenceOff);
        }
        let Err(error) = self.add(Some(from), evidence, cx) else { return };
        match error {
            EvidenceError::Chain { .. }
            | EvidenceError::Form
            | EvidenceError::Off
            | EvidenceError::Signature => {
                cx.out.reject(from, error.reason());
            }
            // The evidence is valid but cannot be used on our branch. The sender may follow another
            // branch, or may not know yet that the stake was slashed.
            EvidenceError::Early { .. }
            | EvidenceError::Expired { .. }
            | EvidenceError::NoStake
            | EvidenceError::Used { .. } => {}
        }
    }

    /// Sends the pending evidence to a new neighbour.
    pub(super) fn on_peer_up(&self, peer: PeerId, cx: &mut Context<'_>) {
        for evidence in self.pending.iter() {
            cx.out.send(peer, Message::Evidence(Box::new(evidence.clone())));
        }
    }

    /// Drops the evidence that cannot be used on the new tip, and checks the deferred evidence
    /// again.
    pub(super) fn on_tip(&mut self, cx: &mut Context<'_>) {
        if !self.pending.is_empty() {
            self.pending.drop_unusable(cx.state(), cx.chain().rules());
        }
        for evidence in core::mem::take(&mut self.deferred) {
            // Evidence that was usable on another branch may not be usable on this one.
            let _ = self.add(None, evidence, cx);
        }
    }

    /// The evidence for a block on the current tip, and the reward for it.
    pub(super) fn usable(&self, cx: &Context<'_>) -> (Vec<Evidence>, Amount) {
        if self.pending.is_empty() {
            return (Vec::new(), Amount::ZERO);
        }
        cx.state().usable_evidence(cx.chain().rules(), self.pending.iter())
    }
}
