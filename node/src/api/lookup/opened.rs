//! A cache of blocks with their Merkle trees. Clients often look up many transactions of one block,
//! which is then read and hashed only once.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use synod_ledger::{Amount, Block, BlockId, Undo, merkle};

use crate::api::types::ProofInfo;

/// A block with its Merkle tree, and the amounts that it spends.
pub(super) struct OpenedBlock {
    pub(super) block: Block,
    tree: merkle::Tree,
    /// The amounts of all inputs, in order. Empty unless the block was ever connected.
    spent: Vec<Amount>,
    /// For each transaction, the number of inputs before its own.
    first_inputs: Vec<usize>,
}

impl OpenedBlock {
    pub(super) fn new(block: Block, undo: Option<&Undo>) -> Self {
        let spent = undo.iter().flat_map(|undo| &undo.spent).map(|(_, coin)| coin.output.amount);
        let first_inputs = block.payments().iter().scan(0, |count, tx| {
            *count += tx.inputs.len();
            Some(*count - tx.inputs.len())
        });
        Self {
            tree: merkle::Tree::new(block.leaves()),
            spent: spent.collect(),
            first_inputs: first_inputs.collect(),
            block,
        }
    }

    /// The Merkle proof of the leaf at `index`.
    pub(super) fn proof(&self, index: usize) -> Option<ProofInfo> {
        let leaf = *self.tree.leaves().get(index)?;
        let merkle::Proof { index, leaves, siblings } = self.tree.proof(index)?;
        Some(ProofInfo { index, leaves, siblings, leaf })
    }

    /// The amounts that a transaction spends, by its position in [`Block::payments`].
    pub(super) fn spent_by(&self, position: usize) -> Option<&[Amount]> {
        let count = self.block.payments().get(position)?.inputs.len();
        self.spent.get(self.first_inputs[position]..)?.get(..count)
    }
}

/// The large blocks that were opened last.
#[derive(Default)]
pub(in crate::api) struct OpenedBlocks(Mutex<VecDeque<Arc<OpenedBlock>>>);

impl OpenedBlocks {
    pub(super) fn get(&self, id: BlockId) -> Option<Arc<OpenedBlock>> {
        self.blocks().iter().find(|it| it.block.id() == id).cloned()
    }

    /// Keeps a block if that saves time, and its amounts are known.
    pub(super) fn offer(&self, opened: &Arc<OpenedBlock>) {
        if opened.block.payments().len() >= PAYMENTS_MIN && !opened.spent.is_empty() {
            let mut blocks = self.blocks();
            blocks.truncate(BLOCKS_MAX - 1);
            blocks.push_front(Arc::clone(opened));
        }
    }

    fn blocks(&self) -> MutexGuard<'_, VecDeque<Arc<OpenedBlock>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

const BLOCKS_MAX: usize = 4;
/// A smaller block is opened in less time than a request takes.
const PAYMENTS_MIN: usize = 64;
