//! The part of a UTXO set that lies on disk. Some of these UTXOs are in memory too, and only
//! they can be looked up: a caller loads what a block or transaction names before it validates it.

use super::tables::{CoinTable, CoinTables, TableIds};
use crate::{Coin, OutPoint, OutputKind, Snapshot};

/// The UTXOs on disk.
#[derive(Clone)]
pub(super) struct CoinsOnDisk {
    /// The state whose UTXOs are on disk.
    pub(super) snapshot: Snapshot,
    /// What is known about outputs after that state. `None` means that no UTXO is on disk.
    pub(super) loaded: CoinTables,
    /// The changes that the snapshot has added to the disk.
    pub(super) written: TableIds,
}

impl CoinsOnDisk {
    pub(super) fn new(snapshot: Snapshot) -> Self {
        Self { snapshot, loaded: CoinTables::new(), written: TableIds::default() }
    }

    /// Adds what was read from disk. Ignores what is known already.
    #[must_use]
    pub(super) fn with_loaded(
        &self,
        coins: impl IntoIterator<Item = (OutPoint, Option<Coin>)>,
    ) -> Self {
        let new: CoinTable =
            coins.into_iter().filter(|(outpoint, _)| self.loaded.get(outpoint).is_none()).collect();
        let loaded =
            if new.is_empty() { self.loaded.clone() } else { self.loaded.with(new, false) };
        Self { loaded, ..self.clone() }
    }

    /// Forgets the loaded UTXOs except those that `is_needed`, and except stakes, which evidence
    /// may slash.
    #[must_use]
    pub(super) fn trimmed(&self, is_needed: impl Fn(&OutPoint) -> bool) -> Self {
        let is_stake =
            |coin: &Option<Coin>| coin.is_some_and(|coin| coin.output.kind != OutputKind::Plain);
        let needed =
            self.loaded.iter().filter(|(outpoint, coin)| is_stake(coin) || is_needed(outpoint));
        let needed: CoinTable = needed.map(|(outpoint, coin)| (*outpoint, *coin)).collect();
        Self { loaded: CoinTables::new().with(needed, false), ..self.clone() }
    }
}
