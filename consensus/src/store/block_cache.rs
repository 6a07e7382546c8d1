//! A bounded cache of recent blocks; all other blocks are read from disk.

use alloc::collections::VecDeque;
use alloc::sync::Arc;

use synod_ledger::{Block, BlockId, ConnectedBlock, Height};

/// A block and the result of connecting it. The block itself has only a weak reference to the
/// result; the cache keeps the result alive.
#[derive(Clone, Debug)]
pub(super) struct CachedBlock {
    pub(super) block: Block,
    pub(super) connected: Option<Arc<ConnectedBlock>>,
}

/// The highest blocks that the replica has seen recently. When the cache is full, the lowest blocks
/// leave first.
#[derive(Debug)]
pub(super) struct BlockCache {
    /// Sorted by height and id. New blocks are usually appended.
    blocks: VecDeque<CachedBlock>,
    bytes: usize,
    /// The cache may exceed this limit if it contains only two blocks.
    bytes_max: usize,
    blocks_max: usize,
}

impl BlockCache {
    pub(super) fn new(blocks_max: usize, bytes_max: usize) -> Self {
        assert!(
            blocks_max >= 2,
            "to disconnect a block, the cache must contain the block and its parent"
        );
        Self { blocks: VecDeque::new(), bytes: 0, bytes_max, blocks_max }
    }

    pub(super) fn get(&self, height: Height, id: &BlockId) -> Option<&CachedBlock> {
        self.find(height, id).ok().map(|index| &self.blocks[index])
    }

    /// The addresses of the lowest and the highest block.
    pub(super) fn hot_memory(&self) -> impl Iterator<Item = *const u8> {
        self.blocks
            .front()
            .into_iter()
            .chain(self.blocks.back())
            .map(|cached| core::ptr::from_ref(cached).cast())
    }

    /// Keeps the result of connecting a block for as long as the block is in the cache.
    pub(super) fn set_connected(&mut self, block: &Block, connected: Arc<ConnectedBlock>) {
        if let Ok(index) = self.find(block.height(), &block.id()) {
            self.blocks[index].connected = Some(connected);
        }
    }

    /// Forgets the results of connecting the blocks.
    pub(super) fn forget_states(&mut self) {
        self.blocks.iter_mut().for_each(|cached| cached.connected = None);
    }

    /// Forgets the results of connecting the blocks at this height.
    pub(super) fn forget_states_at(&mut self, height: Height) {
        let first = self.blocks.partition_point(|cached| cached.block.height() < height);
        let blocks =
            self.blocks.range_mut(first..).take_while(|cached| cached.block.height() == height);
        blocks.for_each(|cached| cached.connected = None);
    }

    /// Adds a block. If the cache is then too large, removes the lowest of the other blocks.
    pub(super) fn insert(&mut self, block: Block) {
        let id = block.id();
        let connected = block.connected();
        self.bytes += block.len();
        let cached = CachedBlock { block, connected };
        match self.find(cached.block.height(), &id) {
            Ok(index) => {
                let replaced = core::mem::replace(&mut self.blocks[index], cached);
                self.bytes -= replaced.block.len();
            }
            Err(index) => self.blocks.insert(index, cached),
        }
        while self.blocks.len() > self.blocks_max
            || (self.bytes > self.bytes_max && self.blocks.len() > 2)
        {
            let lowest_other = usize::from(self.blocks[0].block.id() == id);
            if let Some(removed) = self.blocks.remove(lowest_other) {
                self.bytes -= removed.block.len();
            }
        }
        assert!(
            self.blocks.len() <= self.blocks_max,
            "the cache must not contain more than `blocks_max` blocks"
        );
    }

    /// The index of a block, or as an error the index at which to insert it.
    fn find(&self, height: Height, id: &BlockId) -> Result<usize, usize> {
        let wanted = (height, *id);
        let key = |cached: &CachedBlock| (cached.block.height(), cached.block.id());
        match self.blocks.back().map(key) {
            None => Err(0),
            Some(last) if last < wanted => Err(self.blocks.len()),
            Some(last) if last == wanted => Ok(self.blocks.len() - 1),
            Some(_) => self.blocks.binary_search_by_key(&wanted, key),
        }
    }
}
