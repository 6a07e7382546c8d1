//! The mempool's transactions, by id and by the UTXOs that they spend.
//!
//! Each transaction has a slot. The two indexes have only four bytes of each key, and the entry
//! tells keys with the same four apart. A mempool thus takes a third of the memory of maps with
//! whole keys, which counts when a simulation has a thousand of them.

use alloc::vec::Vec;

use super::FeeRate;
use super::index::Index;
use crate::{OutPoint, Tx, TxId};

/// A transaction in the mempool.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) tx: Tx,
    pub(super) rate: FeeRate,
    pub(super) pinned: bool,
    /// The number of its outputs that protected transactions spend.
    pub(super) protected_outputs: u32,
    /// At least the number of unconfirmed transactions on which it depends, or `u16::MAX` if that
    /// is not known.
    pub(super) ancestors: u16,
}

impl Entry {
    pub(super) const fn ancestors_bound(&self) -> usize {
        if self.ancestors == u16::MAX { usize::MAX } else { self.ancestors as usize }
    }

    /// Whether the transaction must not be evicted: it is pinned, or a protected transaction
    /// depends on it.
    pub(super) const fn is_protected(&self) -> bool {
        self.pinned || self.protected_outputs > 0
    }
}

/// The entries of a mempool.
#[derive(Clone, Debug)]
pub(super) struct Table {
    slots: Vec<Option<Entry>>,
    free: Vec<u32>,
    by_id: Index,
    by_spent_coin: Index,
}

impl Table {
    pub(super) const fn new() -> Self {
        Self {
            slots: Vec::new(),
            free: Vec::new(),
            by_id: Index::new(),
            by_spent_coin: Index::new(),
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The number of UTXOs that the transactions spend.
    pub(super) const fn spent_count(&self) -> usize {
        self.by_spent_coin.len()
    }

    pub(super) fn get(&self, id: &TxId) -> Option<&Entry> {
        self.slots[self.slot_of(id)? as usize].as_ref()
    }

    pub(super) fn get_mut(&mut self, id: &TxId) -> Option<&mut Entry> {
        let slot = self.slot_of(id)?;
        self.slots[slot as usize].as_mut()
    }

    /// The transaction that spends a UTXO.
    pub(super) fn spender(&self, coin: &OutPoint) -> Option<&Entry> {
        let spends = |entry: &Entry| entry.tx.inputs.iter().any(|input| input.coin == *coin);
        let slot = self.by_spent_coin.find(key_of_coin(coin), |slot| spends(self.at(slot)))?;
        self.slots[slot as usize].as_ref()
    }

    /// All entries, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.slots.iter().flatten()
    }

    /// Adds a transaction that is not here, and spends no UTXO that another one spends.
    pub(super) fn insert(&mut self, entry: Entry) {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            u32::try_from(self.slots.len() - 1).expect("a mempool has fewer than 2^32 transactions")
        });
        self.by_id.insert(key_of_id(&entry.tx.id()), slot);
        for input in &entry.tx.inputs {
            self.by_spent_coin.insert(key_of_coin(&input.coin), slot);
        }
        self.slots[slot as usize] = Some(entry);
    }

    pub(super) fn remove(&mut self, id: &TxId) -> Option<Entry> {
        let slot = self.slot_of(id)?;
        let entry = self.slots[slot as usize].take()?;
        self.by_id.remove(key_of_id(id), slot);
        for input in &entry.tx.inputs {
            self.by_spent_coin.remove(key_of_coin(&input.coin), slot);
        }
        self.free.push(slot);
        if self.len() == 0 {
            self.slots.clear();
            self.free.clear();
        }
        Some(entry)
    }

    /// The addresses that the admission of a transaction reads and writes.
    pub(super) fn hot_memory(&self, tx: &Tx) -> impl Iterator<Item = *const u8> {
        let spent = tx.inputs.iter().map(|input| input.coin);
        let ids = spent.clone().map(|coin| coin.tx).chain([tx.id()]);
        let coins = spent.chain(tx.created_outputs().map(|(coin, _)| coin));
        let slot = self.free.last().map_or(self.slots.len(), |slot| *slot as usize);
        (ids.map(|id| self.by_id.address(key_of_id(&id))))
            .chain(coins.map(|coin| self.by_spent_coin.address(key_of_coin(&coin))))
            .chain([slot, slot + 1].map(|slot| self.slots.as_ptr().wrapping_add(slot).cast()))
    }

    fn slot_of(&self, id: &TxId) -> Option<u32> {
        self.by_id.find(key_of_id(id), |slot| self.at(slot).tx.id() == *id)
    }

    fn at(&self, slot: u32) -> &Entry {
        self.slots[slot as usize].as_ref().expect("the indexes have only slots that are used")
    }
}

const fn key_of_id(id: &TxId) -> u32 {
    let [a, b, c, d, ..] = id.0.0;
    u32::from_le_bytes([a, b, c, d])
}

const fn key_of_coin(coin: &OutPoint) -> u32 {
    // The factor is 2^32 divided by the golden ratio. It spreads the outputs of one transaction.
    key_of_id(&coin.tx) ^ coin.index.wrapping_mul(0x9e37_79b9)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Amount, Payment, TxInput};

    #[test]
    fn coins_that_begin_alike_are_told_apart() {
        let coin = |last: u8| {
            let mut coin = OutPoint::default();
            coin.tx.0.0[31] = last;
            coin
        };
        let spending = |last: u8| {
            let inputs = alloc::vec![TxInput { coin: coin(last), ..TxInput::default() }];
            Tx::from(Payment { inputs, ..Payment::default() })
        };
        let mut table = Table::new();
        for last in [1, 2] {
            table.insert(Entry {
                tx: spending(last),
                rate: FeeRate::new(Amount(1), 1, last.into()),
                pinned: false,
                protected_outputs: 0,
                ancestors: 0,
            });
        }
        let spenders = |table: &Table| [1, 2, 3].map(|it| Some(table.spender(&coin(it))?.tx.id()));
        assert_eq!(spenders(&table), [Some(spending(1).id()), Some(spending(2).id()), None]);
        table.remove(&spending(1).id());
        assert_eq!(spenders(&table), [None, Some(spending(2).id()), None]);
    }
}
