//! The index from transactions to the blocks that contain them.
//!
//! The entries are in [sorted runs](super::runs).

use std::collections::{BTreeMap, BTreeSet};

use redb::{ReadTransaction, ReadableDatabase as _, WriteTransaction};
use synod_machine::Bytes;

use super::layer::{IndexEntry, Layer};
use super::runs::MergeTree;
use super::{Store, StoreError, storage};

/// The id of a transaction, followed by the id of a block that contains it.
type Name = [u8; 64];
/// The transaction's position in the block, in little-endian order.
type Position = [u8; 4];

/// A run is full with 16 MB, or 233,000 entries, which bounds the time of a merge. The price is
/// that a lookup reads two more pages for each such run.
static RUNS: MergeTree<64> =
    MergeTree { table: "txs", meta: "tx_runs", full_run_blocks: 4_096, summaries: None };

impl Store {
    /// The blocks that contain the transaction `tx`, with its position in each, sorted by block id.
    pub fn tx_blocks(&self, tx: &Bytes<32>) -> Result<Vec<(Bytes<32>, u32)>, StoreError> {
        let mut blocks = BTreeMap::new();
        self.scan_index(tx, tx, |_, block, position| {
            blocks.insert(block, position);
            true
        })?;
        Ok(blocks.into_iter().collect())
    }

    /// The indexed transactions from `first` to `last` in order, at most `count_max`.
    pub(crate) fn txs_between(
        &self,
        first: &Bytes<32>,
        last: &Bytes<32>,
        count_max: usize,
    ) -> Result<Vec<Bytes<32>>, StoreError> {
        let mut lowest = BTreeSet::new();
        self.scan_index(first, last, |tx, _, _| {
            lowest.insert(tx);
            // Once a transaction is not among the lowest, the rest of its run is not either.
            lowest.len() <= count_max || lowest.pop_last() != Some(tx)
        })?;
        Ok(lowest.into_iter().collect())
    }

    /// Passes the transaction, block and position of the entries from `first` to `last` to `visit`,
    /// first those of the log and then one sorted run after the other. `visit` returns whether it
    /// wants more of the current run.
    fn scan_index(
        &self,
        first: &Bytes<32>,
        last: &Bytes<32>,
        mut visit: impl FnMut(Bytes<32>, Bytes<32>, u32) -> bool,
    ) -> Result<(), StoreError> {
        let ids = *first..=*last;
        let first = name(first, &Bytes::ZERO);
        let last = name(last, &Bytes([u8::MAX; 32]));
        let mut visit = |name: &Name, position| {
            let (ids, _) = name.as_chunks();
            *name <= last && visit(Bytes(ids[0]), Bytes(ids[1]), position)
        };
        self.tables.damage.catch(|| {
            let layers = self.tables.layers();
            let transaction = self.tables.database.begin_read().map_err(storage)?;
            for entry in layers.oldest_first().flat_map(Layer::index) {
                if ids.contains(&entry.tx) {
                    visit(&name(&entry.tx, &entry.block), entry.position);
                }
            }
            drop(layers);
            RUNS.open(&transaction)?.scan(&first, |name, record| {
                let damage = |_| StoreError::Corrupt("an index entry has a wrong length".into());
                Ok(visit(name, u32::from_le_bytes(record.try_into().map_err(damage)?)))
            })
        })
    }
}

/// Adds a run with these entries.
pub(super) fn write(
    transaction: &WriteTransaction,
    entries: &[IndexEntry],
) -> Result<(), StoreError> {
    let named = |entry: &IndexEntry| (name(&entry.tx, &entry.block), entry.position.to_le_bytes());
    let mut entries: Vec<(Name, Position)> = entries.iter().map(named).collect();
    entries.sort_unstable_by_key(|(name, _)| Bytes(*name));
    // A block may have been stored twice.
    entries.dedup_by_key(|(name, _)| *name);
    RUNS.write(transaction, &entries)
}

/// The number of entries. Those of a block that was stored twice may count twice.
pub(super) fn entry_count(transaction: &ReadTransaction) -> Result<u64, StoreError> {
    RUNS.open(transaction)?.entry_count(size_of::<Position>())
}

fn name(tx: &Bytes<32>, block: &Bytes<32>) -> Name {
    let mut name = [0; 64];
    name[..32].copy_from_slice(&tx.0);
    name[32..].copy_from_slice(&block.0);
    name
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Write;
    use crate::store::tests::{fill, new_store, rng};

    #[test]
    fn the_log_and_the_runs_are_one_ordered_map() {
        let store = new_store();
        let mut rng = rng(1);
        let mut model: BTreeMap<Bytes<32>, Vec<(Bytes<32>, u32)>> = BTreeMap::new();
        // All blocks have the first transaction, so its entries fill more than one page.
        let shared = Bytes([0x80; 32]);
        for number in 0..150 {
            let block = Bytes([number; 32]);
            let mut txs = vec![shared; 1 + rng.below(100) as usize];
            txs[1..].iter_mut().for_each(|tx| fill(&mut rng, &mut tx.0));
            let entries = || txs.iter().copied().zip(0_u32..);
            entries()
                .for_each(|(tx, position)| model.entry(tx).or_default().push((block, position)));
            let writes: Vec<Write> =
                entries().map(|(tx, position)| Write::Index { tx, block, position }).collect();
            store.commit(&writes).expect("committed");
            if number == 10 {
                store.writer().write_through(&[]).expect("written");
            }
        }
        for (tx, blocks) in &model {
            assert_eq!(store.tx_blocks(tx).expect("read"), *blocks);
            let next: Vec<_> = model.range(tx..).map(|(tx, _)| *tx).take(3).collect();
            assert_eq!(store.txs_between(tx, &Bytes([u8::MAX; 32]), 3).expect("read"), next);
        }
        store.writer().write_through(&[]).expect("written");
        assert_eq!(
            store.sizes().expect("read").index_entries as usize,
            model.values().map(Vec::len).sum::<usize>()
        );
    }
}
