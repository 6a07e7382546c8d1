//! The UTXO set as a persistent map: copies share their data, and a block
//! costs time and memory in proportion to its changes.
//!
//! A simulated node has all UTXOs in memory. A real node keeps most of them on disk: then the set
//! consists of the changes since the UTXOs on disk, and of those UTXOs that were loaded.

mod on_disk;
mod tables;

use alloc::sync::Arc;
use alloc::vec::Vec;

use self::on_disk::CoinsOnDisk;
use self::tables::{CoinTable, CoinTables};
use crate::{Address, Coin, OutPoint, Snapshot};

/// The UTXO set. A clone only increments reference counts.
#[derive(Clone)]
pub(crate) struct Coins {
    /// The changes since the UTXOs on disk, or all UTXOs if none are on disk.
    changes: CoinTables,
    disk: Option<Arc<CoinsOnDisk>>,
    len: usize,
}

/// A UTXO set that is being changed.
pub(crate) struct CoinsEdit {
    below: Coins,
    changes: CoinTable,
    len: usize,
    /// Whether a UTXO of the set below was removed and added again.
    has_returned_coin: bool,
}

impl Coins {
    /// Creates an empty set.
    pub(crate) fn new() -> Self {
        Self { changes: CoinTables::new(), disk: None, len: 0 }
    }

    /// Creates the set that a snapshot describes. All its `len` UTXOs are on disk.
    pub(crate) fn on_disk(snapshot: Snapshot, len: usize) -> Self {
        Self { changes: CoinTables::new(), disk: Some(Arc::new(CoinsOnDisk::new(snapshot))), len }
    }

    /// Returns whether both sets share all their data. Equal sets may not.
    pub(crate) fn shares_data(&self, other: &Self) -> bool {
        let disks = (self.disk.as_ref().map(Arc::as_ptr), other.disk.as_ref().map(Arc::as_ptr));
        self.changes.shares_data(&other.changes) && disks.0 == disks.1
    }

    /// Returns the number of UTXOs.
    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the output at `outpoint`, if it is unspent.
    ///
    /// # Panics
    ///
    /// If the UTXO has to be loaded first ([`is_loaded`](Self::is_loaded)).
    pub(crate) fn get(&self, outpoint: &OutPoint) -> Option<&Coin> {
        self.find(outpoint).expect("a UTXO on disk must be loaded before it is looked up")
    }

    /// Returns what memory knows about `outpoint`: a UTXO, or that there is none.
    pub(crate) fn find(&self, outpoint: &OutPoint) -> Option<Option<&Coin>> {
        match (self.changes.get(outpoint), &self.disk) {
            (Some(coin), _) => Some(coin.as_ref()),
            (None, None) => Some(None),
            (None, Some(disk)) => disk.loaded.get(outpoint).map(Option::as_ref),
        }
    }

    /// Returns whether memory tells if there is a UTXO at `outpoint`.
    pub(crate) fn is_loaded(&self, outpoint: &OutPoint) -> bool {
        self.disk.is_none() || self.find(outpoint).is_some()
    }

    /// Returns all UTXOs that are in memory, in no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&OutPoint, &Coin)> {
        let on_disk = self.disk.iter().flat_map(|disk| disk.loaded.iter());
        let on_disk = on_disk.filter(|(outpoint, _)| self.changes.get(outpoint).is_none());
        let known = self.changes.iter().chain(on_disk);
        known.filter_map(|(outpoint, coin)| Some((outpoint, coin.as_ref()?)))
    }

    /// Returns the UTXOs of `owner` that are in memory, in no particular order.
    pub(crate) fn iter_of<'a>(
        &'a self,
        owner: &'a Address,
    ) -> impl Iterator<Item = (&'a OutPoint, &'a Coin)> {
        let on_disk = self.disk.iter().flat_map(|disk| disk.loaded.iter_of(owner));
        self.changes
            .iter_of(owner)
            .chain(on_disk.filter(|(outpoint, _)| self.changes.get(outpoint).is_none()))
    }

    /// Starts a changed copy of the set. `changes` is the expected number of changes.
    pub(crate) fn edit(&self, changes: usize) -> CoinsEdit {
        let changes = CoinTable::with_capacity_and_hasher(changes, Default::default());
        CoinsEdit { below: self.clone(), changes, len: self.len, has_returned_coin: false }
    }

    /// Returns the snapshot that is on disk, if any.
    pub(crate) fn snapshot(&self) -> Option<&Snapshot> {
        self.disk.as_ref().map(|disk| &disk.snapshot)
    }

    /// Returns an upper bound of the number of changes since the UTXOs on disk.
    pub(crate) fn changes_len_max(&self) -> usize {
        self.changes.len_max()
    }

    /// Returns an upper bound of the number of UTXOs that were loaded.
    pub(crate) fn loaded_len_max(&self) -> usize {
        self.disk.as_ref().map_or(0, |disk| disk.loaded.len_max())
    }

    /// Adds what is on disk at these outpoints.
    pub(crate) fn load(&mut self, coins: impl IntoIterator<Item = (OutPoint, Option<Coin>)>) {
        self.set_disk(|disk| disk.with_loaded(coins));
    }

    /// Knows the UTXOs on disk as `latest` does, which has the same snapshot or is an ancestor with
    /// a newer one.
    pub(crate) fn build_on(&mut self, latest: &Self) {
        let (Some(own), Some(newer)) = (&self.disk, &latest.disk) else {
            return assert!(
                self.disk.is_none() && latest.disk.is_none(),
                "both states must have their UTXOs on disk"
            );
        };
        if own.snapshot != newer.snapshot {
            // The ancestor has written some of these changes. Most of them are in tables that both
            // states share, so an open proposal looks only at the few newer ones.
            let newer_changes = self.changes.without_shared(&newer.written);
            let is_written = |(outpoint, coin): &(&OutPoint, &Option<Coin>)| {
                newer.loaded.get(outpoint) == Some(*coin)
            };
            let changes = newer_changes.iter().filter(|change| !is_written(change));
            let changes = changes.map(|(outpoint, coin)| (*outpoint, *coin)).collect();
            self.changes = CoinTables::new().with(changes, false);
        }
        self.disk = Some(newer.clone());
    }

    /// Forgets the loaded UTXOs except those that `is_needed`.
    pub(crate) fn trim_loaded(&mut self, is_needed: impl Fn(&OutPoint) -> bool) {
        self.set_disk(|disk| disk.trimmed(is_needed));
    }

    /// Moves the changes to disk: returns them, sorted by outpoint. `None` marks a UTXO to delete.
    /// `snapshot` describes this state, which builds on the changed disk from here on.
    pub(crate) fn write(&mut self, snapshot: Snapshot) -> Vec<(OutPoint, Option<Coin>)> {
        let mut writes: Vec<_> =
            self.changes.iter().map(|(outpoint, coin)| (*outpoint, *coin)).collect();
        // The first bytes nearly always decide, and are compared faster as a number.
        let start =
            |outpoint: &OutPoint| outpoint.tx.0.0.first_chunk().copied().map(u64::from_be_bytes);
        writes
            .sort_unstable_by(|(one, _), (other, _)| (start(one), one).cmp(&(start(other), other)));
        let written = core::mem::replace(&mut self.changes, CoinTables::new()).ids();
        self.set_disk(|disk| CoinsOnDisk {
            snapshot,
            loaded: disk.loaded.with(writes.iter().copied().collect(), false),
            written,
        });
        writes
    }

    fn set_disk(&mut self, change: impl FnOnce(&CoinsOnDisk) -> CoinsOnDisk) {
        let disk = self.disk.as_ref().expect("the UTXOs must be on disk");
        self.disk = Some(Arc::new(change(disk)));
    }
}

impl CoinsEdit {
    /// Returns the output at `outpoint`, if it is unspent after the changes made so far.
    pub(crate) fn get(&self, outpoint: &OutPoint) -> Option<&Coin> {
        match self.changes.get(outpoint) {
            Some(change) => change.as_ref(),
            None => self.below.get(outpoint),
        }
    }

    /// Returns whether the output at `outpoint` is known to be spent. A UTXO on disk need not be
    /// loaded.
    pub(crate) fn is_spent(&self, outpoint: &OutPoint) -> bool {
        let is_known = self.changes.contains_key(outpoint) || self.below.is_loaded(outpoint);
        is_known && self.get(outpoint).is_none()
    }

    /// Adds a UTXO. The set must not contain a UTXO at `outpoint`.
    pub(crate) fn insert(&mut self, outpoint: OutPoint, coin: Coin) {
        self.has_returned_coin |= self.changes.insert(outpoint, Some(coin)).is_some();
        self.len += 1;
    }

    /// Removes a UTXO. The set must contain it.
    pub(crate) fn remove(&mut self, outpoint: &OutPoint) {
        // A UTXO that the set below may contain must be marked as spent. One that only this edit
        // added is simply removed.
        if self.has_returned_coin || self.changes.remove(outpoint).is_none() {
            self.changes.insert(*outpoint, None);
        }
        self.len -= 1;
    }

    /// Returns the changed set.
    pub(crate) fn finish(self) -> Coins {
        if self.changes.is_empty() {
            return self.below;
        }
        let Coins { changes, disk, .. } = self.below;
        Coins { changes: changes.with(self.changes, disk.is_none()), disk, len: self.len }
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;

    use proptest::prelude::*;
    use synod_machine::Bytes;

    use super::*;
    use crate::{Amount, Height, Output, TxId};

    fn outpoint(number: u8) -> OutPoint {
        OutPoint { tx: TxId(Bytes([number; 32])), index: u32::from(number % 3) }
    }

    fn coin(amount: u64) -> Coin {
        let output = Output::plain(Amount(amount), Address(Bytes([(amount % 3) as u8; 20])));
        Coin { output, height: Height(1), coinbase: false }
    }

    fn to_map(coins: &Coins) -> BTreeMap<OutPoint, Coin> {
        coins.iter().map(|(outpoint, coin)| (*outpoint, *coin)).collect()
    }

    proptest! {
        /// Applies random changes to the set and to a `BTreeMap`, and checks that earlier copies
        /// stay as they were.
        #[test]
        fn coins_behave_like_a_map_whose_copies_are_independent(
            edits in prop::collection::vec(prop::collection::vec(0_u8..40, 0..12), 1..40),
        ) {
            let mut coins = Coins::new();
            let mut model = BTreeMap::new();
            let mut history = vec![];
            for (round, touched) in edits.into_iter().enumerate() {
                history.push((coins.clone(), model.clone()));
                let mut edit = coins.edit(touched.len());
                for number in touched {
                    let outpoint = outpoint(number);
                    prop_assert_eq!(edit.get(&outpoint), model.get(&outpoint));
                    if model.remove(&outpoint).is_some() {
                        edit.remove(&outpoint);
                    } else {
                        model.insert(outpoint, coin(round as u64));
                        edit.insert(outpoint, coin(round as u64));
                    }
                    prop_assert_eq!(edit.get(&outpoint), model.get(&outpoint));
                }
                coins = edit.finish();
                prop_assert_eq!(coins.len(), model.len());
            }
            history.push((coins, model));
            for (coins, model) in history {
                prop_assert_eq!(&to_map(&coins), &model);
                for number in 0..40 {
                    prop_assert_eq!(coins.get(&outpoint(number)), model.get(&outpoint(number)));
                }
                for owner in (0..4).map(|number| Address(Bytes([number; 20]))) {
                    let found: BTreeMap<_, _> =
                        coins.iter_of(&owner).map(|(outpoint, coin)| (*outpoint, *coin)).collect();
                    prop_assert_eq!(found.len(), coins.iter_of(&owner).count());
                    let owned =
                        model.clone().into_iter().filter(|(_, coin)| coin.output.to == owner);
                    prop_assert_eq!(found, owned.collect());
                }
            }
        }
    }
}
