//! Orphan blocks: blocks that arrived before their parents.
//!
//! The pool identifies blocks by id. Callers must verify a block's Merkle root before they insert
//! it. Otherwise a block with wrong content could take the place of the valid block with the same
//! header.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::{Block, BlockId};

/// A bounded pool of blocks whose parents are unknown. When it is full, the oldest blocks are
/// evicted.
#[derive(Clone, Debug)]
pub struct Orphans {
    blocks_max: usize,
    bytes_max: usize,
    /// The total length of the encoded blocks.
    bytes: usize,
    /// The number of blocks inserted so far, which is the arrival number of the next block.
    arrivals: u64,
    by_arrival: BTreeMap<u64, Block>,
    /// The arrival number of each block.
    by_id: BTreeMap<BlockId, u64>,
    /// The children of each parent. The key consists of the parent's id and the child's arrival
    /// number.
    by_parent: BTreeMap<(BlockId, u64), BlockId>,
}

impl Orphans {
    /// Creates an empty pool for at most `blocks_max` blocks with `bytes_max` bytes in total.
    pub const fn new(blocks_max: usize, bytes_max: usize) -> Self {
        Self {
            blocks_max,
            bytes_max,
            bytes: 0,
            arrivals: 0,
            by_arrival: BTreeMap::new(),
            by_id: BTreeMap::new(),
            by_parent: BTreeMap::new(),
        }
    }

    /// Adds a block, unless the pool contains it. Returns the blocks that were evicted. If `block`
    /// alone exceeds the bounds, it is one of them.
    pub fn insert(&mut self, block: Block) -> Vec<Block> {
        let id = block.id();
        if self.by_id.contains_key(&id) {
            return Vec::new();
        }
        let arrival = self.arrivals;
        self.arrivals += 1;
        self.bytes += block.len();
        self.by_id.insert(id, arrival);
        self.by_parent.insert((block.header().parent, arrival), id);
        self.by_arrival.insert(arrival, block);
        let mut evicted = Vec::new();
        while self.by_arrival.len() > self.blocks_max || self.bytes > self.bytes_max {
            let Some((&oldest, _)) = self.by_arrival.first_key_value() else { break };
            evicted.extend(self.remove(oldest));
        }
        evicted
    }

    /// Removes and returns the children of `parent`, in order of arrival.
    pub fn take_children(&mut self, parent: &BlockId) -> Vec<Block> {
        let children: Vec<u64> = self.children(parent).map(|(arrival, _)| arrival).collect();
        children.into_iter().filter_map(|arrival| self.remove(arrival)).collect()
    }

    /// Returns whether the pool contains a block.
    pub fn contains(&self, id: &BlockId) -> bool {
        self.by_id.contains_key(id)
    }

    /// Returns the number of blocks.
    pub fn len(&self) -> usize {
        self.by_arrival.len()
    }

    /// Returns whether the pool is empty.
    pub fn is_empty(&self) -> bool {
        self.by_arrival.is_empty()
    }

    /// Returns the total length of the encoded blocks, in bytes.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    fn children(&self, parent: &BlockId) -> impl Iterator<Item = (u64, BlockId)> + '_ {
        self.by_parent
            .range((*parent, 0)..=(*parent, u64::MAX))
            .map(|(&(_, arrival), &id)| (arrival, id))
    }

    fn remove(&mut self, arrival: u64) -> Option<Block> {
        let block = self.by_arrival.remove(&arrival)?;
        self.bytes -= block.len();
        self.by_id.remove(&block.id());
        self.by_parent.remove(&(block.header().parent, arrival));
        Some(block)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_machine::Bytes;

    use super::*;
    use crate::testing;

    /// Returns a block whose parent has an id of 32 bytes `parent`. The value of `draw` makes the
    /// block unique.
    fn block(parent: u8, draw: u64) -> Block {
        let (rules, state) = testing::chain();
        let template = testing::block(&rules, &state, 1, 50, vec![]);
        let mut header = template.header().clone();
        header.parent = BlockId(Bytes([parent; 32]));
        header.seal = crate::Seal::Declared { target: crate::CompactTarget::MAX, draw };
        Block::new(header, template.coinbase().clone(), vec![])
    }

    #[test]
    fn the_children_of_a_parent_are_returned_in_order_of_arrival() {
        let mut orphans = Orphans::new(10, 10_000);
        let blocks = [block(1, 2), block(2, 0), block(1, 0), block(1, 1)];
        for block in &blocks {
            assert_eq!(orphans.insert(block.clone()), []);
        }
        assert_eq!(orphans.insert(blocks[0].clone()), [], "a repeated block must be ignored");
        assert_eq!(orphans.len(), 4);
        let children = orphans.take_children(&BlockId(Bytes([1; 32])));
        assert_eq!(children, [blocks[0].clone(), blocks[2].clone(), blocks[3].clone()]);
        assert_eq!(orphans.take_children(&BlockId(Bytes([1; 32]))), []);
        assert!(orphans.contains(&blocks[1].id()));
        assert_eq!(orphans.bytes(), blocks[1].len());
        assert_eq!(orphans.take_children(&BlockId(Bytes([2; 32]))), [blocks[1].clone()]);
        assert!(orphans.is_empty());
        assert_eq!(orphans.bytes(), 0);
    }

    #[test]
    fn the_oldest_blocks_are_evicted_beyond_either_bound() {
        let blocks = [block(1, 0), block(1, 1), block(1, 2)];
        let bytes = blocks[0].len();
        for (blocks_max, bytes_max) in [(2, 10_000), (10, 2 * bytes)] {
            let mut orphans = Orphans::new(blocks_max, bytes_max);
            assert_eq!(orphans.insert(blocks[0].clone()), []);
            assert_eq!(
                orphans.insert(blocks[1].clone()),
                [],
                "a pool that is exactly full must not evict blocks"
            );
            assert_eq!(orphans.insert(blocks[2].clone()), [blocks[0].clone()]);
            assert!(!orphans.contains(&blocks[0].id()));
            assert_eq!(orphans.len(), 2);
        }
        let mut too_small = Orphans::new(10, bytes - 1);
        assert_eq!(too_small.insert(blocks[0].clone()), [blocks[0].clone()]);
        assert!(too_small.is_empty());
    }
}
