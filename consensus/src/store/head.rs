//! The store's part if the engine [chooses the head](crate::engine::Engine::CHOOSES_HEAD).
//!
//! The tree prefers a block from the moment at which the era block is complete, so weights never
//! move the tip. Nothing else on disk tells which branch won, so each new tip is recorded.

use alloc::vec::Vec;

use synod_ledger::{BlockId, NodeIndex};
use synod_machine::wire;

use super::ChainStore;
use crate::headers::Headers;
use crate::interface::Effects;
use crate::record::Record;

/// A change of the blocks among which the engine chooses.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CandidateChange {
    Invalid(BlockId),
    Stored(BlockId),
}

impl ChainStore {
    /// The changes since the last call.
    pub(crate) fn take_candidate_changes(&mut self) -> Vec<CandidateChange> {
        core::mem::take(&mut self.candidate_changes)
    }

    /// Records the tip for a restart.
    pub(crate) fn persist_head(&self, out: &mut Effects) {
        if self.headers.chain.chooses_head() && self.has_reached_era() {
            out.persist(Record::head_key(), Record::Other(wire::encode(&self.state.tip())));
        }
    }

    /// Notes a block whose body, or whose last missing ancestor, has arrived.
    pub(super) fn note_stored(&mut self, index: NodeIndex) {
        let Headers { chain, tree, .. } = &mut self.headers;
        if !chain.chooses_head() || tree.at(index).completed().is_none() {
            return;
        }
        let id = tree.at(index).id();
        if id == chain.era_block().id() {
            tree.prefer(&id);
        } else if !chain.is_past(tree.at(index).header()) {
            self.candidate_changes.push(CandidateChange::Stored(id));
        }
    }

    /// Notes an invalid block, and returns to the last tip until the engine has chosen again.
    pub(super) fn note_invalid(&mut self, id: BlockId) {
        if self.headers.chain.chooses_head() {
            self.candidate_changes.push(CandidateChange::Invalid(id));
            if let Some(tip) = self.reorg.settled_tip() {
                prefer_in_era(&mut self.headers, &tip);
            }
        }
    }
}

/// Prefers the tip from before the restart. If a crash has interrupted the way to another one, that
/// may be no candidate any more, and the engine begins at the last final block.
pub(super) fn restore_head(headers: &mut Headers) {
    if !headers.chain.chooses_head() {
        return;
    }
    let stored = headers.stored_head.map(|index| headers.tree.at(index).id());
    let fallbacks = [headers.tree.last_final().id(), headers.chain.era_block().id()];
    for id in stored.into_iter().chain(fallbacks) {
        if prefer_in_era(headers, &id) {
            return;
        }
    }
}

fn prefer_in_era(headers: &mut Headers, id: &BlockId) -> bool {
    let Headers { chain, tree, .. } = headers;
    tree.get(id).is_some_and(|node| !chain.is_past(node.header())) && tree.prefer(id)
}
