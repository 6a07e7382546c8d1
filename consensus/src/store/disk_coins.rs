//! UTXOs on disk. Memory has the changes since the last snapshot and the UTXOs that were read;
//! before a block is connected or a transaction is checked, the UTXOs that it spends are requested
//! from the host ([`Event::Load`]).
//!
//! The snapshot on disk is replaced by a later one after a bounded number of changes. With it goes
//! the status of this user's transactions, which the replica otherwise learns by connecting the
//! blocks again after a restart.

#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::btree_map::Entry;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::Serialize;
use synod_ledger::{
    Block, Coin, Height, IdMap, Mempool, OutPoint, SnapshotUpdate, State, TX_BYTES_MAX, Tx, TxId,
};
use synod_machine::{Key, Wire, wire};

use super::ChainStore;
use crate::about::Makers;
use crate::interface::{Effects, Event};
use crate::record::{Record, StoredCoin, TxStatus};

/// The memory of a UTXO in a hash table, in bytes. It converts the limit on the bytes of recent
/// blocks, which also applies to UTXOs. Fewer UTXOs would cost speed: a UTXO that is spent before
/// the next snapshot is never written.
const COIN_BYTES: usize = 160;

/// After this many blocks a snapshot is due even if they have changed few UTXOs, because a restart
/// reads all blocks after the snapshot. It does so in less than a second.
const SNAPSHOT_BLOCKS: u64 = 256;
/// The number of blocks whose states stay in memory: the tip and its parent. Deeper reorganisations
/// read undo data. A state keeps alive the UTXO tables that later states have merged, so each can
/// take megabytes.
const STATES_KEPT: u64 = 2;

/// The UTXOs that are being read from disk, and who waits for them. The state gets all of them at
/// once.
#[derive(Debug, Default)]
pub(crate) struct CoinReads {
    requested: BTreeSet<OutPoint>,
    /// What the disk has under the keys of these UTXOs, once it has answered. Two UTXOs may have
    /// the same key.
    answers: BTreeMap<Key, Option<Option<StoredCoin>>>,
    /// The number of answers that have not arrived.
    open: usize,
    /// Whether a block waits for UTXOs.
    is_chain_waiting: bool,
    /// Whether the next transactions wait for UTXOs.
    are_payments_waiting: bool,
}

impl CoinReads {
    /// Whether a block waits for UTXOs.
    pub(super) const fn is_chain_waiting(&self) -> bool {
        self.is_chain_waiting
    }

    fn request(&mut self, coins: &BTreeSet<OutPoint>, out: &mut Effects) {
        for &coin in coins {
            let key = Record::coin_key(&coin);
            self.requested.insert(coin);
            if let Entry::Vacant(entry) = self.answers.entry(key) {
                entry.insert(None);
                self.open += 1;
                out.emit(Event::Load(key));
            }
        }
    }

    /// Takes what the disk has for the requested UTXOs.
    fn take(&mut self) -> impl Iterator<Item = (OutPoint, Option<Coin>)> + use<> {
        let answers = core::mem::take(&mut self.answers);
        core::mem::take(&mut self.requested).into_iter().map(move |outpoint| {
            let key = Record::coin_key(&outpoint);
            let stored = answers.get(&key).copied().flatten().flatten();
            (
                outpoint,
                stored.filter(|stored| stored.outpoint(&key) == outpoint).map(|stored| stored.coin),
            )
        })
    }
}

impl ChainStore {
    /// Whether UTXOs are on disk. Otherwise all are in memory.
    pub(crate) fn has_coins_on_disk(&self) -> bool {
        self.state.snapshot().is_some()
    }

    /// Requests the UTXOs that a block spends. Returns whether all of them are in memory.
    pub(super) fn load_coins_of(&mut self, block: &Block, out: &mut Effects) -> bool {
        !self.has_coins_on_disk() || self.load_for_chain(unloaded_coins_of(&self.state, block), out)
    }

    /// Whether UTXOs were requested that have not arrived.
    pub(crate) const fn is_reading_coins(&self) -> bool {
        self.coin_reads.open > 0
    }

    /// Whether a block waits for UTXOs.
    pub(crate) const fn is_chain_waiting_for_coins(&self) -> bool {
        self.coin_reads.is_chain_waiting()
    }

    /// The UTXOs that transactions spend and that have to be read from disk.
    pub(crate) fn unloaded_coins<'a>(
        &self,
        mempool: &Mempool,
        txs: impl IntoIterator<Item = &'a Tx>,
    ) -> BTreeSet<OutPoint> {
        // A transaction that is too long is refused before its UTXOs are looked up.
        let txs = txs.into_iter().filter(|tx| tx.len() <= TX_BYTES_MAX);
        let coins = txs.flat_map(|tx| &tx.inputs).map(|input| input.coin);
        // The outputs of an unconfirmed transaction are not on disk.
        coins.filter(|coin| !mempool.contains(&coin.tx) && !self.state.is_loaded(coin)).collect()
    }

    /// Requests UTXOs without which the reorganisation cannot go on. Returns whether there are
    /// none.
    pub(crate) fn load_for_chain(
        &mut self,
        missing: BTreeSet<OutPoint>,
        out: &mut Effects,
    ) -> bool {
        self.coin_reads.request(&missing, out);
        self.coin_reads.is_chain_waiting = !missing.is_empty();
        missing.is_empty()
    }

    /// Requests UTXOs that will be needed soon.
    pub(crate) fn request_coins(&mut self, coins: &BTreeSet<OutPoint>, out: &mut Effects) {
        self.coin_reads.request(coins, out);
    }

    /// Requests UTXOs without which the next transactions cannot be checked. Returns whether there
    /// are none.
    pub(crate) fn load_for_payments(
        &mut self,
        missing: BTreeSet<OutPoint>,
        out: &mut Effects,
    ) -> bool {
        self.coin_reads.request(&missing, out);
        self.coin_reads.are_payments_waiting = !missing.is_empty();
        missing.is_empty()
    }

    /// Whether a block or the next transactions wait for UTXOs.
    pub(crate) const fn is_waiting_for_coins(&self) -> bool {
        self.coin_reads.is_chain_waiting || self.coin_reads.are_payments_waiting
    }

    /// Takes the answer to a request. After the last one, adds all UTXOs that were read, and
    /// returns whether a block has waited for them.
    pub(crate) fn on_coin_loaded(&mut self, key: Key, record: Option<Record>) -> bool {
        let reads = &mut self.coin_reads;
        let Some(answer @ None) = reads.answers.get_mut(&key) else { return false };
        *answer = Some(if let Some(Record::Coin(stored)) = record { Some(*stored) } else { None });
        reads.open -= 1;
        if reads.open > 0 {
            return false;
        }
        self.state.load(reads.take());
        reads.are_payments_waiting = false;
        core::mem::take(&mut reads.is_chain_waiting)
    }

    /// Bounds the UTXOs in memory after a block was connected: writes changes to disk, and forgets
    /// UTXOs that were read. Returns whether a snapshot was written. It includes the statuses that
    /// `decided` returns.
    pub(crate) fn limit_coins(
        &mut self,
        mempool: &Mempool,
        decided: impl FnOnce() -> Vec<(TxId, TxStatus)>,
        out: &mut Effects,
    ) -> bool {
        if !self.has_coins_on_disk() {
            return false;
        }
        // A wallet that mints on every branch needs the states of all of them.
        if self.headers.chain.makers() != Makers::Stakers
            && let Some(height) = self.state.height().0.checked_sub(STATES_KEPT)
        {
            self.cache.forget_states_at(Height(height));
        }
        // The transactions of disconnected blocks are in memory only until the reorganisation has
        // ended. After a crash, the replica finds them by connecting these blocks again, which it
        // does if they are above the snapshot.
        let blocks = self
            .state
            .height()
            .0
            .saturating_sub(self.state.snapshot().map_or(0, |last| last.height().0));
        let is_due = self.state.change_count_max() >= self.coins_max || blocks >= SNAPSHOT_BLOCKS;
        // After a reorganisation below the snapshot, a restart would not learn which transactions
        // returned.
        let is_due = (is_due || self.has_left_snapshot) && !self.reorg.has_disconnected();
        let is_written = is_due && self.state.stored_stakes().is_none_or(|stakes| fits(&stakes));
        if is_written {
            self.trim_loaded(mempool);
            self.has_left_snapshot = false;
            // The states in the cache build on the UTXOs that are replaced. Undo data takes their
            // place.
            self.cache.forget_states();
            persist(self.state.write_snapshot(), decided(), out);
        }
        self.limit_loaded(mempool);
        is_written
    }

    /// Forgets UTXOs that were read, if there are too many.
    pub(crate) fn limit_loaded(&mut self, mempool: &Mempool) {
        if self.state.loaded_count_max() > self.loaded_max {
            self.trim_loaded(mempool);
        }
    }

    /// Forgets UTXOs that were read, except those that transactions in the mempool spend.
    fn trim_loaded(&mut self, mempool: &Mempool) {
        let Self { state, coin_reads, .. } = self;
        // An answer may be older than what is known about its UTXO, so this must not be forgotten
        // before the answer is used.
        state.trim_loaded(|coin| {
            mempool.spender(coin).is_some() || coin_reads.requested.contains(coin)
        });
        // Trimming again pays only when as many others were loaded.
        self.loaded_max = 2 * self.coins_max.max(state.loaded_count_max());
    }
}

/// The UTXOs that a child of `state` spends and that have to be read from disk.
pub(crate) fn unloaded_coins_of(state: &State, block: &Block) -> BTreeSet<OutPoint> {
    let mut output_counts = IdMap::default();
    output_counts.reserve(block.payments().len());
    let mut missing = BTreeSet::new();
    for tx in block.payments() {
        let is_created = |coin: &OutPoint| {
            output_counts.get(&coin.tx).is_some_and(|count| (coin.index as usize) < *count)
        };
        let coins = tx.inputs.iter().map(|input| input.coin);
        missing.extend(coins.filter(|coin| !is_created(coin) && !state.is_loaded(coin)));
        output_counts.insert(tx.id(), tx.outputs.len());
    }
    missing
}

/// The number of changed UTXOs, and of UTXOs that were read lately, that take as many bytes as the
/// recent blocks may.
pub(super) fn coins_max(bodies_bytes_max: usize) -> usize {
    bodies_bytes_max / COIN_BYTES
}

/// Whether a value fits into a record, so that it can be read again. If a chain has too many
/// stakes, about a hundred thousand, the last snapshot stays.
pub(crate) fn fits(value: &impl Serialize) -> bool {
    wire::encoded_len(value) < Record::BYTES_MAX
}

/// Writes a snapshot. The host writes the records of a step all or none, so that the UTXOs always
/// belong to the snapshot.
fn persist(update: SnapshotUpdate, decided: Vec<(TxId, TxStatus)>, out: &mut Effects) {
    for (outpoint, coin) in update.coins {
        match coin.map(|coin| Record::coin(&outpoint, coin)) {
            Some((key, record)) => out.persist(key, record),
            None => out.forget(Record::coin_key(&outpoint)),
        }
    }
    if let Some(stakes) = update.stakes {
        out.persist(Record::stakes_key(), Record::Stakes(Box::new(stakes)));
    }
    out.persist(Record::decided_key(), Record::Decided(decided));
    out.persist(Record::snapshot_key(), Record::Snapshot(Box::new(update.snapshot)));
}
