//! The way from the blocks of past eras to the current era block.
//!
//! Weights cannot choose among past branches, because only their engines knew them. So a replica
//! rests on its last tip, and leaves it only for an ancestor of the era block.

use synod_ledger::{BlockNode, BlockStatus, BlockTree, Height, SharedHeader};

use super::ChainStore;
use crate::interface::Effects;

impl ChainStore {
    /// Whether the era block is connected.
    pub(crate) fn has_reached_era(&self) -> bool {
        !self.headers.chain.is_past(self.tip().header())
    }

    /// The tip as the engine may see it: the era block, until that is connected.
    pub(crate) fn engine_tip(&self) -> &SharedHeader {
        if self.has_reached_era() {
            self.tip().shared_header()
        } else {
            self.headers.chain.era_block().shared_header()
        }
    }

    /// Stores the era blocks whose terminal blocks are known. No peer has to send them.
    pub(crate) fn derive_era_blocks(&mut self, out: &mut Effects) {
        for index in self.headers.derive_era_headers() {
            self.headers.persist(index, out);
        }
        if self.headers.is_halted() {
            return;
        }
        for block in self.headers.chain.clone().era_blocks() {
            if let Some(index) = self.tree().index_of(&block.id())
                && self.tree().at(index).status() == BlockStatus::Header
            {
                self.insert(index, block.clone(), out);
            }
        }
    }

    /// The best block that can be connected.
    pub(super) fn best(&self) -> &BlockNode {
        let best = self.tree().best();
        if self.headers.chain.is_past(best.header()) { self.best_of_past() } else { best }
    }

    fn best_of_past(&self) -> &BlockNode {
        let tree = self.tree();
        let mut era_blocks = self.headers.chain.era_blocks().iter().rev();
        let goal = era_blocks.find_map(|block| tree.get(&block.id()));
        match goal.map(|goal| last_complete(tree, goal)) {
            Some(next) if next.weight() > self.tip().weight() && !self.headers.is_halted() => next,
            Some(_) | None => self.tip(),
        }
    }
}

/// The highest block up to `goal` that is complete and not invalid.
fn last_complete<'a>(tree: &'a BlockTree, goal: &BlockNode) -> &'a BlockNode {
    let mut found = tree.genesis();
    let mut highest = goal.height().0;
    while found.height().0 < highest {
        let middle = (found.height().0 + highest).div_ceil(2);
        let node = tree.ancestor(&goal.id(), Height(middle)).expect("it is not above the goal");
        if node.completed().is_some() && node.status() != BlockStatus::Invalid {
            found = node;
        } else {
            highest = middle - 1;
        }
    }
    found
}
