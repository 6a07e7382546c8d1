//! The blocks that the feed has. They need not be the nodes' chain: blocks are missed while no page
//! is open, and a revert deletes blocks.

use std::collections::{BTreeMap, BTreeSet};

use synod_peer::observation::ShortId;

/// The blocks that were written to the feed, as the page links them in `block-tree.js`.
#[derive(Default)]
pub(super) struct SeenBlocks {
    blocks: BTreeMap<ShortId, Seen>,
    /// The heights and ids of the blocks that are not dropped.
    present: BTreeSet<(u64, ShortId)>,
}

struct Seen {
    height: u64,
    parent: ShortId,
    /// The nearest ancestor that was seen, if the parent was not.
    ancestor: Option<ShortId>,
}

impl SeenBlocks {
    /// Adds a block that a node has. Returns whether the feed needs it: all nodes report each
    /// block, but it is written once, and again if it was dropped.
    pub(super) fn add(&mut self, id: ShortId, parent: ShortId, height: u64) -> bool {
        if self.is_present(id) {
            return false;
        }
        if self.blocks.len() >= BLOCKS_MAX {
            *self = Self::default();
        }
        self.blocks.entry(id).or_insert(Seen { height, parent, ancestor: None });
        self.restore(id);
        true
    }

    /// Whether a block was seen, and is not dropped.
    pub(super) fn is_present(&self, id: ShortId) -> bool {
        self.height(id).is_some_and(|height| self.present.contains(&(height, id)))
    }

    /// The height of a block that was seen, even a dropped one.
    pub(super) fn height(&self, id: ShortId) -> Option<u64> {
        self.blocks.get(&id).map(|block| block.height)
    }

    /// The heights below `height` at which blocks were seen, even dropped ones.
    pub(super) fn heights_below(&self, height: u64) -> BTreeSet<u64> {
        self.blocks.values().map(|block| block.height).filter(|it| *it < height).collect()
    }

    /// The heights and ids of the blocks that are not dropped, the highest first.
    pub(super) fn highest_first(&self) -> Vec<(u64, ShortId)> {
        self.present.iter().rev().copied().collect()
    }

    /// A block's parent, or else its nearest ancestor that was seen.
    pub(super) fn below(&self, id: ShortId) -> Option<ShortId> {
        let block = self.blocks.get(&id)?;
        if self.blocks.contains_key(&block.parent) { Some(block.parent) } else { block.ancestor }
    }

    pub(super) fn has_parent(&self, id: ShortId) -> bool {
        self.blocks.get(&id).is_some_and(|block| self.blocks.contains_key(&block.parent))
    }

    /// The lowest block that is linked to `tip`.
    pub(super) fn lowest_under(&self, tip: ShortId) -> ShortId {
        std::iter::successors(Some(tip), |id| self.below(*id)).last().unwrap_or(tip)
    }

    /// Links a block to an ancestor, across blocks that were not seen.
    pub(super) fn bridge(&mut self, id: ShortId, ancestor: ShortId) {
        if let Some(block) = self.blocks.get_mut(&id) {
            block.ancestor = Some(ancestor);
        }
        self.restore(ancestor);
    }

    pub(super) fn mark_dropped(&mut self, id: ShortId) {
        if let Some(height) = self.height(id) {
            self.present.remove(&(height, id));
        }
    }

    /// Counts a block as present, and with it its ancestors.
    fn restore(&mut self, id: ShortId) {
        let mut next = Some(id);
        while let Some(id) = next
            && let Some(height) = self.height(id)
            && self.present.insert((height, id))
        {
            next = self.below(id);
        }
    }
}

/// The number of blocks after which all are forgotten.
const BLOCKS_MAX: usize = 100_000;

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    fn add(seen: &mut SeenBlocks, height: u8) -> bool {
        seen.add(id(height), id(height - 1), height.into())
    }

    const fn id(height: u8) -> ShortId {
        Bytes([height; 8])
    }

    #[test]
    fn a_dropped_block_comes_back_with_its_ancestors_across_a_gap() {
        let mut seen = SeenBlocks::default();
        assert_eq!([1, 2, 2, 7, 8].map(|it| add(&mut seen, it)), [true, true, false, true, true]);
        assert_eq!(seen.lowest_under(id(8)), id(7));
        seen.bridge(id(7), id(2));
        assert_eq!(seen.lowest_under(id(8)), id(1));
        for height in [2, 7, 8] {
            seen.mark_dropped(id(height));
        }
        assert_eq!(seen.highest_first(), [(1, id(1))]);
        assert!(add(&mut seen, 8));
        assert!(seen.is_present(id(2)));
    }
}
