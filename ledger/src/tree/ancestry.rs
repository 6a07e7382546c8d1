//! Ancestors, paths between blocks, and locators for synchronisation.

use alloc::vec::Vec;

use super::{BlockNode, BlockTree, NodeIndex, ROOT};
use crate::{BlockId, Height, SharedHeader};

impl BlockTree {
    /// Returns the block at `height` on the chain that ends with `id`. Returns `None` if `id` is
    /// unknown or below `height`.
    pub fn ancestor(&self, id: &BlockId, height: Height) -> Option<&BlockNode> {
        let index = self.index_of(id)?;
        self.ancestor_index(index, height).map(|index| self.at(index))
    }

    /// Returns the headers of the chain that ends with `id`, from there to the genesis. Empty if
    /// `id` is unknown.
    pub fn ancestry(&self, id: &BlockId) -> impl Iterator<Item = &SharedHeader> + '_ {
        let parent = |&index: &NodeIndex| Some(self.at(index).parent).filter(|_| index != ROOT);
        core::iter::successors(self.index_of(id), parent).map(|index| &self.at(index).header)
    }

    /// Returns whether `ancestor` is on the chain that ends with `id`. That chain includes `id`.
    pub fn is_on_chain(&self, ancestor: &BlockId, id: &BlockId) -> bool {
        let Some(node) = self.get(ancestor) else { return false };
        self.ancestor(id, node.height()).is_some_and(|found| found.id() == *ancestor)
    }

    /// Returns the last common block of the chains that end with `one` and `other`. Panics if the
    /// tree does not contain both.
    pub fn common_ancestor(&self, one: &BlockId, other: &BlockId) -> &BlockNode {
        let mut one = self.known_index(one);
        let mut other = self.known_index(other);
        let height = self.at(one).height().min(self.at(other).height());
        one = self.ancestor_index(one, height).expect("the height is at most that of both blocks");
        other =
            self.ancestor_index(other, height).expect("the height is at most that of both blocks");
        while one != other {
            // Both nodes have the same height, so their jumps have the same length. If the jumps
            // end at different blocks, the common ancestor is below these.
            let left = self.at(one);
            let right = self.at(other);
            let can_jump = left.jump != right.jump;
            (one, other) =
                if can_jump { (left.jump, right.jump) } else { (left.parent, right.parent) };
        }
        self.at(one)
    }

    /// Returns the blocks to disconnect, highest first, and those to connect, lowest first, to get
    /// from the state after `from` to the state after `to`. Panics if the tree does not contain
    /// both.
    pub fn path(&self, from: &BlockId, to: &BlockId) -> (Vec<BlockId>, Vec<BlockId>) {
        let fork = self.common_ancestor(from, to).id();
        let down = self.chain_down(from, &fork);
        let mut up = self.chain_down(to, &fork);
        up.reverse();
        (down, up)
    }

    /// Returns a block locator for the chain that ends with `id`, as in Bitcoin: the ids of the
    /// last blocks, then of blocks at doubling distances, and at the end the genesis. With the
    /// locator, another node finds a common block (see [`headers_after`](Self::headers_after)).
    /// Panics if the tree does not contain the block.
    pub fn locator(&self, id: &BlockId) -> Vec<BlockId> {
        let mut index = self.known_index(id);
        let mut ids = Vec::new();
        let mut step = 1;
        while index != ROOT {
            let node = self.at(index);
            ids.push(node.id());
            if ids.len() >= LOCATOR_CONSECUTIVE {
                step *= 2;
            }
            let height = Height(node.height().0.saturating_sub(step));
            index =
                self.ancestor_index(index, height).expect("the height is below that of the block");
        }
        ids.push(self.at(ROOT).id());
        ids
    }

    /// Returns at most `headers_max` headers of the chain that ends with `tip`, in ascending order.
    /// They start after the first block of `locator` that is on this chain, or after the genesis if
    /// there is none. Empty if `tip` is unknown.
    pub fn headers_after(
        &self,
        locator: &[BlockId],
        tip: &BlockId,
        headers_max: usize,
    ) -> Vec<SharedHeader> {
        let Some(end) = self.get(tip) else { return Vec::new() };
        let common =
            locator.iter().find(|id| self.is_on_chain(id, tip)).and_then(|id| self.get(id));
        let start = common.map_or(Height::GENESIS, BlockNode::height);
        let last = Height(start.0.saturating_add(headers_max as u64).min(end.height().0));
        let mut headers = Vec::new();
        let mut at = self.ancestor(tip, last).expect("the height is at most that of the tip");
        while at.height() > start {
            headers.push(at.header.clone());
            at = self.at(at.parent);
        }
        headers.reverse();
        headers
    }

    /// Returns the jump pointer for a child of `parent` (Myers 1983): if the next two jumps from
    /// `parent` have the same length, the node after both, otherwise `parent` itself.
    pub(super) fn jump_for_child(&self, parent: NodeIndex) -> NodeIndex {
        let height = |index| self.at(index).height().0;
        let first = self.at(parent).jump;
        let second = self.at(first).jump;
        let equal = height(parent) - height(first) == height(first) - height(second);
        if equal { second } else { parent }
    }

    pub(super) fn ancestor_index(&self, mut index: NodeIndex, height: Height) -> Option<NodeIndex> {
        if self.at(index).height() < height {
            return None;
        }
        while self.at(index).height() > height {
            let node = self.at(index);
            index = if self.at(node.jump).height() >= height { node.jump } else { node.parent };
        }
        Some(index)
    }

    /// Returns the ids from `from` down to its ancestor `to`, without `to` itself.
    fn chain_down(&self, from: &BlockId, to: &BlockId) -> Vec<BlockId> {
        let mut node = self.at(self.known_index(from));
        let mut ids = Vec::new();
        while node.id() != *to {
            ids.push(node.id());
            node = self.at(node.parent);
        }
        ids
    }
}

/// The number of consecutive blocks at the start of a locator.
const LOCATOR_CONSECUTIVE: usize = 10;
