//! Finds and reads the blocks that the index lacks, a batch at a time.

use std::collections::BTreeMap;
use std::iter;
use std::sync::Arc;

use synod_ledger::{BlockId, Height, STAKE_HISTORY_BLOCKS};

use super::index::{Content, IndexedBlock};
use super::transfer::Transfer;
use crate::api::error::Failure;
use crate::api::lookup::BlockPosition;
use crate::handle::{Archive, View};

/// What follows the indexed blocks on the main chain.
pub(super) struct NextBlocks {
    /// The height above the highest indexed block that is on the main chain.
    pub(super) first: Height,
    /// The blocks from there on, at most [`BLOCKS_MAX`].
    blocks: Vec<BlockPosition>,
    /// The time of the genesis.
    start_unix_ms: u64,
}

impl NextBlocks {
    /// Finds those up to `tip`. `last` is the last indexed block. Returns `None` if `tip` has left
    /// the main chain.
    pub(super) fn find(view: &View<'_>, last: Option<BlockId>, tip: BlockId) -> Option<Self> {
        let end = BlockPosition::by_id(view, tip).filter(|tip| tip.confirmations > 0)?.height;
        // After a change of the store by hand, the block may be unknown, and the index begins anew.
        let common = last.filter(|last| view.tree.contains(last));
        let common = common.map(|last| view.tree.common_ancestor(&tip, &last).height());
        let first = common.map_or(Height::GENESIS, Height::next);
        let heights = (first.0..=end.0).take(BLOCKS_MAX);
        let id = |height| view.tree.ancestor(&tip, Height(height)).map(|node| node.id());
        Some(Self {
            first,
            blocks: heights.filter_map(|height| BlockPosition::by_id(view, id(height)?)).collect(),
            start_unix_ms: view.chain.genesis().time_unix_ms,
        })
    }

    /// Reads the blocks, until one is still on its way to the disk or the batch is full.
    pub(super) fn read(&self, archive: &dyn Archive) -> Result<Vec<IndexedBlock>, Failure> {
        let mut blocks = Vec::new();
        let mut count = 0;
        for position in &self.blocks {
            let content = self.content(position, archive)?;
            if content.is_none() && position.confirmations <= STAKE_HISTORY_BLOCKS as u64 {
                break; // No node prunes so new a block.
            }
            count += content.as_ref().map_or(0, |content| content.transfers.len());
            blocks.push(IndexedBlock { id: position.id, height: position.height, content });
            if count >= TRANSACTIONS_MAX {
                break;
            }
        }
        Ok(blocks)
    }

    /// The transactions of a block. `None` if the block or its undo data are not on disk.
    fn content(
        &self,
        position: &BlockPosition,
        archive: &dyn Archive,
    ) -> Result<Option<Content>, Failure> {
        let Some(block) = position.body(archive)? else { return Ok(None) };
        let time_unix_ms = self.start_unix_ms.saturating_add(block.header().time.as_millis());
        let undo = if block.payments().is_empty() {
            Some(Arc::default())
        } else {
            archive.undo(&position.id)?
        };
        let Some(undo) = undo else { return Ok(None) };
        let spenders = (1..).zip(block.payments());
        let spenders = spenders.flat_map(|(index, tx)| iter::repeat_n(index, tx.inputs.len()));
        let mut spends: BTreeMap<Height, Vec<_>> = BTreeMap::new();
        for ((outpoint, coin), spender) in undo.spent.iter().zip(spenders) {
            spends.entry(coin.height).or_default().push((*outpoint, spender));
        }
        let amounts = undo.spent.iter().map(|(_, coin)| coin.output.amount);
        Ok(Some(Content { transfers: Transfer::of_block(&block, amounts, time_unix_ms), spends }))
    }
}

/// The maximum number of blocks that are indexed in one batch.
const BLOCKS_MAX: usize = 500;
/// A batch ends with the block in which it reaches this many transactions, some megabytes.
const TRANSACTIONS_MAX: usize = 10_000;
