//! Selecting payments for a block.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{FeeRate, Mempool};
use crate::{Tx, TxId};

impl Mempool {
    /// Selects payments for a block, with at most `bytes_max` bytes in total.
    ///
    /// A payment becomes available when all its parents in the mempool are selected. Repeatedly
    /// takes the available payment with the highest fee rate. Skips payments that do not fit, and
    /// stops after many of them in a row.
    pub fn select(&self, bytes_max: usize) -> Vec<Tx> {
        let mut selected = Vec::new();
        let mut bytes_left = bytes_max;
        let mut misses = 0;
        // The number of parents that are not selected yet, for payments that were reached before
        // their parents.
        let mut missing_parents: BTreeMap<TxId, usize> = BTreeMap::new();
        let mut selected_ids: BTreeSet<TxId> = BTreeSet::new();
        // Payments that were reached too early, but whose parents are all selected now. They have
        // higher fee rates than the payments in `rest`.
        let mut ready: BTreeMap<FeeRate, TxId> = BTreeMap::new();
        let mut rest = self.by_fee_rate.iter();
        while misses < MISSES_MAX {
            let id = match ready.pop_first() {
                Some((_, id)) => id,
                None => {
                    let Some((_, &id)) = rest.next() else { break };
                    let missing = self
                        .entry(&id)
                        .parents
                        .iter()
                        .filter(|id| !selected_ids.contains(*id))
                        .count();
                    if missing > 0 {
                        missing_parents.insert(id, missing);
                        continue;
                    }
                    id
                }
            };
            let entry = self.entry(&id);
            let Some(left) = bytes_left.checked_sub(entry.tx.len()) else {
                misses += 1;
                continue;
            };
            bytes_left = left;
            misses = 0;
            selected.push(entry.tx.clone());
            selected_ids.insert(id);
            for child in &entry.children {
                let Some(missing) = missing_parents.get_mut(child) else { continue };
                *missing -= 1;
                if *missing == 0 {
                    missing_parents.remove(child);
                    ready.insert(self.entry(child).rate, *child);
                }
            }
        }
        selected
    }
}

/// The selection stops after this many payments in a row that do not fit. Bitcoin Core has the same
/// limit (`MAX_CONSECUTIVE_FAILURES`).
const MISSES_MAX: usize = 1_000;
