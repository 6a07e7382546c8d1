//! The transactions that this node's user submitted, and their status.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_ledger::{Block, Height, IdMap, OutPoint, Tx, TxId};

use crate::record::TxStatus;

#[derive(Debug)]
struct LocalTx {
    tx: Tx,
    status: TxStatus,
}

/// The accepted transactions of this node's user. A transaction stays until the block that confirms
/// it, or conflicts with it, lies deep below the tip.
#[derive(Debug, Default)]
pub(crate) struct LocalTxs {
    txs: IdMap<TxId, LocalTx>,
    /// The transactions that spend each UTXO. There may be several, if the first was not in the
    /// mempool when the second was accepted.
    spenders: IdMap<OutPoint, Vec<TxId>>,
    /// The confirmed transactions, by the height of their block.
    confirmed: ByHeight,
    /// The conflicted transactions, by the height that decided them.
    conflicted: ByHeight,
}

/// Transactions by height, and within one height in the order in which they were added.
#[derive(Debug, Default)]
struct ByHeight(VecDeque<(Height, TxId)>);

impl ByHeight {
    fn insert(&mut self, height: Height, id: TxId) {
        self.0.insert(self.count_up_to(height), (height, id));
    }

    fn remove(&mut self, id: TxId) {
        self.0.retain(|(_, other)| *other != id);
    }

    fn count_up_to(&self, height: Height) -> usize {
        match self.0.back() {
            Some((last, _)) if height < *last => self.0.partition_point(|(at, _)| *at <= height),
            Some(_) | None => self.0.len(),
        }
    }

    fn take_lowest(&mut self, count: usize) -> impl Iterator<Item = TxId> {
        self.0.drain(..count).map(|(_, id)| id)
    }

    fn take_up_to(&mut self, height: Height) -> impl Iterator<Item = TxId> {
        self.take_lowest(self.count_up_to(height))
    }

    fn take_at(&mut self, height: Height) -> impl Iterator<Item = TxId> {
        let first = self.0.partition_point(|(at, _)| *at < height);
        self.0.drain(first..self.count_up_to(height)).map(|(_, id)| id)
    }
}

impl LocalTxs {
    pub(crate) fn get(&self, id: &TxId) -> Option<&Tx> {
        self.txs.get(id).map(|local| &local.tx)
    }

    pub(crate) fn insert(&mut self, tx: Tx) {
        let id = tx.id();
        tx.inputs.iter().for_each(|input| self.spenders.entry(input.coin).or_default().push(id));
        self.txs.insert(id, LocalTx { tx, status: TxStatus::Open });
    }

    /// Removes and returns the transactions that were confirmed or conflicted at `height` or below.
    pub(crate) fn remove_decided(&mut self, height: Height) -> Vec<TxId> {
        let ids = self.confirmed.take_up_to(height).chain(self.conflicted.take_up_to(height));
        let ids: Vec<TxId> = ids.collect();
        ids.iter().for_each(|id| self.remove(id));
        ids
    }

    /// Removes and returns confirmed transactions until `count_max` are left.
    pub(crate) fn remove_oldest_confirmed(&mut self, count_max: usize) -> Vec<TxId> {
        let surplus = self.confirmed.0.len().saturating_sub(count_max);
        let ids: Vec<TxId> = self.confirmed.take_lowest(surplus).collect();
        ids.iter().for_each(|id| self.remove(id));
        ids
    }

    fn remove(&mut self, id: &TxId) {
        let local = self.txs.remove(id).expect("the indexes contain only stored transactions");
        for input in &local.tx.inputs {
            let mut others = self.spenders.remove(&input.coin).unwrap_or_default();
            others.retain(|other| other != id);
            if !others.is_empty() {
                self.spenders.insert(input.coin, others);
            }
        }
    }

    /// Changes the status of a transaction, if it is stored.
    fn set_status(&mut self, id: TxId, status: TxStatus) {
        let Some(local) = self.txs.get_mut(&id).filter(|local| local.status != status) else {
            return;
        };
        match core::mem::replace(&mut local.status, status) {
            TxStatus::Confirmed(_) => self.confirmed.remove(id),
            TxStatus::Conflicted(_) => self.conflicted.remove(id),
            TxStatus::Open => {}
        }
        match status {
            TxStatus::Confirmed(height) => self.confirmed.insert(height, id),
            TxStatus::Conflicted(height) => self.conflicted.insert(height, id),
            TxStatus::Open => {}
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.txs.len()
    }

    /// The number of transactions that are open or conflicted.
    pub(crate) fn unconfirmed_count(&self) -> usize {
        self.txs.len() - self.confirmed.0.len()
    }

    pub(crate) fn contains(&self, id: &TxId) -> bool {
        self.txs.contains_key(id)
    }

    pub(crate) fn status(&self, id: &TxId) -> Option<TxStatus> {
        self.txs.get(id).map(|local| local.status)
    }

    /// Whether a transaction waits for a block.
    pub(crate) fn has_open(&self) -> bool {
        self.unconfirmed_count() > self.conflicted.0.len()
    }

    /// The transactions that wait for a block, by id.
    pub(crate) fn open(&self) -> impl Iterator<Item = &Tx> + '_ {
        let mut open: Vec<(&TxId, &Tx)> = self.unsorted_open().collect();
        open.sort_unstable_by_key(|(id, _)| *id);
        open.into_iter().map(|(_, tx)| tx)
    }

    /// The transactions that conflict with a block.
    pub(crate) fn conflicted(&self) -> impl Iterator<Item = &Tx> + '_ {
        self.conflicted.0.iter().filter_map(|(_, id)| self.get(id))
    }

    /// One of the transactions that wait for a block. Which one depends on the platform.
    pub(crate) fn any_open(&self) -> Option<&Tx> {
        self.has_open().then(|| self.unsorted_open().next())?.map(|(_, tx)| tx)
    }

    fn unsorted_open(&self) -> impl Iterator<Item = (&TxId, &Tx)> {
        let open = self.txs.iter().filter(|(_, local)| local.status == TxStatus::Open);
        open.map(|(id, local)| (id, &local.tx))
    }

    /// The transactions that are confirmed or conflicted, with their status.
    pub(crate) fn decided(&self) -> Vec<(TxId, TxStatus)> {
        let confirmed = self.confirmed.0.iter().map(|&(at, id)| (id, TxStatus::Confirmed(at)));
        let conflicted = self.conflicted.0.iter().map(|&(at, id)| (id, TxStatus::Conflicted(at)));
        // Only a huge reorganisation leaves more. The mempool refuses them after a restart.
        confirmed.chain(conflicted.take(super::UNCONFIRMED_MAX)).collect()
    }

    /// Restores the status of transactions that blocks below the snapshot have decided.
    pub(crate) fn restore_decided(&mut self, mut decided: Vec<(TxId, TxStatus)>) {
        decided.sort_by_key(|(_, status)| status.height());
        for (id, status) in decided {
            // A transaction that was final long ago is gone.
            self.set_status(id, status);
        }
    }

    /// Updates the transactions that a connected block confirms or conflicts with. `conflicted` are
    /// the transactions that the mempool removed because they conflict with the block. After a
    /// restart, a conflicting transaction may not be in the mempool, so such transactions are also
    /// found by their UTXOs.
    pub(crate) fn on_connected(&mut self, block: &Block, conflicted: &[TxId]) {
        if self.txs.is_empty() {
            return;
        }
        let height = block.height();
        let mut conflicted = conflicted.to_vec();
        for tx in block.payments() {
            let id = tx.id();
            self.set_status(id, TxStatus::Confirmed(height));
            for input in &tx.inputs {
                conflicted.extend(self.spenders(input.coin).filter(|spender| *spender != id));
            }
        }
        while let Some(id) = conflicted.pop() {
            let Some(local) = self.txs.get(&id).filter(|local| local.status == TxStatus::Open)
            else {
                continue;
            };
            let outputs: Vec<OutPoint> = local.tx.created_outputs().map(|(coin, _)| coin).collect();
            self.set_status(id, TxStatus::Conflicted(height));
            conflicted.extend(outputs.into_iter().flat_map(|coin| self.spenders(coin)));
        }
    }

    /// Reopens the transactions whose status a disconnected block decided.
    pub(crate) fn on_disconnected(&mut self, block: &Block) {
        let height = block.height();
        for id in self.confirmed.take_at(height).chain(self.conflicted.take_at(height)) {
            self.txs.entry(id).and_modify(|local| local.status = TxStatus::Open);
        }
    }

    fn spenders(&self, coin: OutPoint) -> impl Iterator<Item = TxId> + '_ {
        self.spenders.get(&coin).into_iter().flatten().copied()
    }
}
