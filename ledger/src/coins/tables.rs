//! A persistent map from outpoints to UTXOs: copies share their data, and a change costs time and
//! memory in proportion to its size.
//!
//! The map is a stack of immutable hash tables with the oldest and largest at the bottom, similar
//! to a log-structured merge tree (O'Neil et al. 1996). Each change adds a table on top. Tables are
//! then merged until each is at least twice as large as the one above it, so both the number of
//! tables that a lookup visits and the number of times that an entry is copied are logarithmic.
//! Merging copies long runs of memory, which is faster than copying the paths of a persistent
//! search tree (`synod bench connect`).

use alloc::boxed::Box;
use alloc::sync::{Arc, Weak};
use alloc::vec::Vec;
use core::hash::BuildHasherDefault;

use once_cell::race::OnceBox;

use crate::{Address, Coin, IdMap, OutPoint};

/// What is known about some outputs: the UTXO, or `None` if the output is spent or never existed.
pub(super) type CoinTable = IdMap<OutPoint, Option<Coin>>;

/// The persistent map. A clone only increments a reference count.
#[derive(Clone)]
pub(super) struct CoinTables(Arc<[Arc<IndexedTable>]>);

/// Recognises the tables of a map, without keeping their entries in memory.
#[derive(Clone, Default)]
pub(super) struct TableIds(Vec<Weak<IndexedTable>>);

/// An immutable table. The first search for an owner's UTXOs sorts it by owner.
struct IndexedTable {
    coins: CoinTable,
    by_owner: OnceBox<Vec<(Address, OutPoint)>>,
}

impl IndexedTable {
    const fn new(coins: CoinTable) -> Self {
        Self { coins, by_owner: OnceBox::new() }
    }

    fn iter_of<'a>(&'a self, owner: &'a Address) -> impl Iterator<Item = (&'a OutPoint, &'a Coin)> {
        let by_owner = self.by_owner.get_or_init(|| {
            let coins = self
                .coins
                .iter()
                .filter_map(|(outpoint, coin)| Some((coin.as_ref()?.output.to, *outpoint)));
            let mut sorted: Vec<_> = coins.collect();
            sorted.sort_unstable();
            Box::new(sorted)
        });
        let first = by_owner.partition_point(|(other, _)| other < owner);
        let own = by_owner[first..].iter().take_while(move |(other, _)| other == owner);
        own.filter_map(|(_, outpoint)| Some((outpoint, self.coins.get(outpoint)?.as_ref()?)))
    }
}

impl CoinTables {
    pub(super) fn new() -> Self {
        Self(Arc::new([]))
    }

    pub(super) fn shares_data(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    pub(super) fn ids(&self) -> TableIds {
        TableIds(self.0.iter().map(Arc::downgrade).collect())
    }

    /// Returns the map without the oldest tables, as far as it shares them with another map.
    #[must_use]
    pub(super) fn without_shared(&self, other: &TableIds) -> Self {
        let pairs = self.0.iter().zip(&other.0);
        let shared = pairs.take_while(|(own, other)| Arc::as_ptr(own) == other.as_ptr()).count();
        Self(self.0[shared..].into())
    }

    /// Returns what the map knows about an output, or `None` if it knows nothing.
    pub(super) fn get(&self, outpoint: &OutPoint) -> Option<&Option<Coin>> {
        self.0.iter().rev().find_map(|table| table.coins.get(outpoint))
    }

    /// Returns all entries, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&OutPoint, &Option<Coin>)> {
        self.0.iter().enumerate().flat_map(move |(position, table)| {
            table.coins.iter().filter(move |(outpoint, _)| !self.is_known_above(position, outpoint))
        })
    }

    /// Returns the UTXOs of `owner`, in no particular order. This takes time in proportion to their
    /// number, and once for each change in proportion to its size.
    pub(super) fn iter_of<'a>(
        &'a self,
        owner: &'a Address,
    ) -> impl Iterator<Item = (&'a OutPoint, &'a Coin)> {
        self.0.iter().enumerate().flat_map(move |(position, table)| {
            table
                .iter_of(owner)
                .filter(move |(outpoint, _)| !self.is_known_above(position, outpoint))
        })
    }

    /// Returns whether a newer table than the one at `position` has an entry for this output.
    fn is_known_above(&self, position: usize, outpoint: &OutPoint) -> bool {
        self.0[position + 1..].iter().any(|table| table.coins.contains_key(outpoint))
    }

    /// Returns an upper bound of the number of entries.
    pub(super) fn len_max(&self) -> usize {
        self.0.iter().map(|table| table.coins.len()).sum()
    }

    /// Returns the map with new entries, which replace those of the same outputs. If `is_complete`,
    /// outputs without an entry are known not to be UTXOs, and the map drops entries that say no
    /// more than that.
    #[must_use]
    pub(super) fn with(&self, entries: CoinTable, is_complete: bool) -> Self {
        let below = &self.0;
        let mut total = entries.len();
        let mut kept = below.len();
        while kept > 0 && below[kept - 1].coins.len() < 2 * total {
            kept -= 1;
            total += below[kept].coins.len();
        }
        let mut tables: Vec<Arc<IndexedTable>> = below[..kept].to_vec();
        let merged = merge(&below[kept..], entries, total, is_complete && kept == 0);
        tables.push(Arc::new(IndexedTable::new(merged)));
        Self(tables.into())
    }
}

/// Merges the tables `below` and `newest`, in this order; `total` is the sum of their lengths.
fn merge(
    below: &[Arc<IndexedTable>],
    newest: CoinTable,
    total: usize,
    drops_spent: bool,
) -> CoinTable {
    if below.is_empty() && !drops_spent {
        return newest;
    }
    let mut merged = CoinTable::with_capacity_and_hasher(total, BuildHasherDefault::default());
    for table in below {
        merged.extend(table.coins.iter());
    }
    merged.extend(newest);
    if drops_spent {
        merged.retain(|_, coin| coin.is_some());
    }
    merged
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;
    use crate::{Amount, Height, Output, TxId};

    fn outpoint(index: u32) -> OutPoint {
        OutPoint { tx: TxId(Bytes([7; 32])), index }
    }

    /// Adds tables of these lengths.
    fn assert_few_tables(lengths: impl Iterator<Item = u32>, tables_max: usize) {
        let output = Output::plain(Amount(1), Address(Bytes([1; 20])));
        let coin = Coin { output, height: Height(1), coinbase: false };
        let mut coins = CoinTables::new();
        let mut next_index = 0;
        for length in lengths {
            let entries =
                (next_index..next_index + length).map(|index| (outpoint(index), Some(coin)));
            coins = coins.with(entries.collect(), true);
            next_index += length;
            assert!(coins.0.len() <= tables_max, "{} tables of {next_index} coins", coins.0.len());
            for pair in coins.0.windows(2) {
                assert!(
                    pair[0].coins.len() >= 2 * pair[1].coins.len(),
                    "a table must be twice as large as the one above it"
                );
            }
        }
        assert_eq!(coins.iter().count(), next_index as usize);
    }

    #[test]
    fn the_number_of_tables_is_logarithmic() {
        // The limits are about log2 of the number of UTXOs.
        assert_few_tables((0..1_000).map(|_| 1), 10);
        assert_few_tables((1..=500).rev(), 17);
    }
}
