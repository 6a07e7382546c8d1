//! What the eras of a chain mean for its headers.
//!
//! The engine judges only the descendants of the current era block. That block and all headers of
//! earlier eras are *inherited*: the era block's hash vouches for its ancestors, so no engine has
//! to.

use synod_ledger::{Block, BlockId, BlockTree, ChainId, Era, Header, Seal, SharedHeader, U256};

use super::Chain;

impl Chain {
    /// The id of the current era, which new headers have as their `chain`. Whatever a validator
    /// signs must cover it. In the first era, it is the chain's id.
    pub const fn era_id(&self) -> ChainId {
        self.era_id
    }

    /// The first block of the current era, which stands for the genesis in the engine's rules. In
    /// the first era, it is the genesis block.
    pub fn era_block(&self) -> &Block {
        self.era_blocks.last().unwrap_or(&self.block)
    }

    /// The first blocks of all eras but the first.
    pub fn era_blocks(&self) -> &[Block] {
        &self.era_blocks
    }

    /// Whether a header of this chain belongs to an earlier era. Its height does not tell, because
    /// a dropped branch may reach past the era block.
    pub fn is_past(&self, header: &Header) -> bool {
        header.chain != self.era_id
    }

    /// The weight that a header of any era adds to its branch.
    pub fn weight(&self, header: &SharedHeader) -> U256 {
        self.genesis.fixed_weight(header).unwrap_or_else(|| self.rule.weight(header))
    }

    /// The last block that a header of any era proves to be final. The header must be in the tree.
    pub fn finalized(&self, tree: &BlockTree, header: &SharedHeader) -> Option<BlockId> {
        if self.is_inherited(header) {
            self.begins_era(header).then(|| header.id())
        } else {
            self.rule.finalized(tree, header)
        }
    }

    /// Whether a header belongs to none of this chain's eras.
    pub(crate) fn is_foreign(&self, header: &Header) -> bool {
        header.chain != self.era_id && !self.genesis.is_past(header.chain)
    }

    /// Whether a header is from before the current engine, which must never see it.
    pub(crate) fn is_inherited(&self, header: &SharedHeader) -> bool {
        let era_block = self.era_blocks.last();
        era_block.is_some_and(|block| self.is_past(header) || block.id() == header.id())
    }

    /// Whether a header is that of one of the [`era_blocks`](Self::era_blocks).
    pub(crate) fn begins_era(&self, header: &SharedHeader) -> bool {
        header.seal == Seal::Genesis && self.genesis.era_begun_by(&header.id()).is_some()
    }

    /// The era block that follows a terminal block.
    pub(crate) fn era_block_after(&self, terminal: &BlockId) -> Option<&Block> {
        self.era_blocks.iter().find(|block| block.header().parent == *terminal)
    }

    /// A lighter chain has not reached the current era.
    pub(crate) fn era_weight_min(&self) -> U256 {
        Era::WEIGHT * U256::from(self.era_blocks.len())
    }
}
