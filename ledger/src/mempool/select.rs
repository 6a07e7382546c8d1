//! Selecting transactions for a block.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{FeeRate, Mempool};
use crate::{IdMap, IdSet, Tx, TxId};

impl Mempool {
    /// The bytes of blocks that all transactions would fill.
    pub fn room_needed(&self) -> usize {
        self.bundling.room_with_inputs(self.len(), self.bytes, self.inputs)
    }

    /// Selects transactions for a block, with at most `bytes_max` bytes in total. Bundles count
    /// with their [weighed lengths](crate::Bundling).
    ///
    /// A transaction becomes available when all its parents in the mempool are selected. Repeatedly
    /// takes the available transaction with the highest fee rate. Skips transactions that do not
    /// fit, and stops after many of them in a row.
    pub fn select(&self, bytes_max: usize) -> Vec<Tx> {
        let mut selected = Vec::new();
        let mut selected_ids: IdSet<TxId> = IdSet::default();
        let mut bytes_left = bytes_max;
        let mut misses = 0;
        // Transactions that were reached too early, by a parent that is not selected yet.
        let mut waiting: IdMap<TxId, Vec<(&FeeRate, &Tx)>> = IdMap::default();
        // Those whose parent is selected now. They have higher fee rates than the `rest`.
        let mut released: BTreeMap<&FeeRate, &Tx> = BTreeMap::new();
        let mut rest = self.by_fee_rate();
        while misses < MISSES_MAX
            && let Some((rate, tx)) = released.pop_first().or_else(|| rest.next())
        {
            let mut spent = tx.inputs.iter().map(|input| input.coin.tx);
            if let Some(parent) = spent.find(|id| !selected_ids.contains(id) && self.contains(id)) {
                waiting.entry(parent).or_default().push((rate, tx));
                continue;
            }
            let Some(left) = bytes_left.checked_sub(self.bundling.room_for(tx)) else {
                misses += 1;
                continue;
            };
            bytes_left = left;
            misses = 0;
            selected.push(tx.clone());
            selected_ids.insert(tx.id());
            released.extend(waiting.remove(&tx.id()).unwrap_or_default());
        }
        selected
    }
}

/// The selection stops after this many transactions in a row that do not fit. Bitcoin Core has the
/// same limit (`MAX_CONSECUTIVE_FAILURES`).
const MISSES_MAX: usize = 1_000;
