//! The payments that this peer's user submitted, and their status.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{Block, Height, OutPoint, Tx, TxId};
use synod_machine::Bytes;

/// The status of an accepted payment on the active chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TxStatus {
    /// The block at this height contains the payment.
    Confirmed(Height),
    /// The block at this height spends a coin that the payment needs.
    Conflicted(Height),
    /// The payment waits for a block.
    Open,
}

impl TxStatus {
    /// The height of the block that has decided the payment.
    const fn height(self) -> Option<Height> {
        match self {
            Self::Confirmed(height) | Self::Conflicted(height) => Some(height),
            Self::Open => None,
        }
    }
}

#[derive(Debug)]
struct LocalTx {
    tx: Tx,
    status: TxStatus,
}

/// The accepted payments of this peer's user. A payment stays until the block that confirms it, or
/// conflicts with it, lies deep below the tip.
#[derive(Debug, Default)]
pub(crate) struct LocalTxs {
    txs: BTreeMap<TxId, LocalTx>,
    /// The coins that the payments spend. Two payments may spend the same coin, if the first was
    /// not in the mempool when the second was accepted.
    spends: BTreeSet<(OutPoint, TxId)>,
    /// The payments that are not open, with the height that decided them. So a block takes time for
    /// its own payments only.
    by_height: BTreeSet<(Height, TxId)>,
}

impl LocalTxs {
    pub(crate) fn insert(&mut self, tx: Tx) {
        let id = tx.id();
        self.spends.extend(tx.inputs.iter().map(|input| (input.coin, id)));
        self.txs.insert(id, LocalTx { tx, status: TxStatus::Open });
    }

    /// Removes and returns the payments that were confirmed or conflicted at `height` or below.
    pub(crate) fn remove_decided(&mut self, height: Height) -> Vec<TxId> {
        let later = self.by_height.split_off(&(height.next(), TxId(Bytes::ZERO)));
        let ids: Vec<TxId> =
            core::mem::replace(&mut self.by_height, later).into_iter().map(|(_, id)| id).collect();
        for id in &ids {
            let local = self.txs.remove(id).expect("the index contains only stored payments");
            local.tx.inputs.iter().for_each(|input| _ = self.spends.remove(&(input.coin, *id)));
        }
        ids
    }

    /// Changes the status of a payment, if it is stored.
    fn set_status(&mut self, id: TxId, status: TxStatus) {
        let Some(local) = self.txs.get_mut(&id) else { return };
        if let Some(height) = core::mem::replace(&mut local.status, status).height() {
            self.by_height.remove(&(height, id));
        }
        self.by_height.extend(status.height().map(|height| (height, id)));
    }

    pub(crate) fn len(&self) -> usize {
        self.txs.len()
    }

    pub(crate) fn contains(&self, id: &TxId) -> bool {
        self.txs.contains_key(id)
    }

    pub(crate) fn status(&self, id: &TxId) -> Option<TxStatus> {
        self.txs.get(id).map(|local| local.status)
    }

    /// Whether a payment that waits for a block spends an output of `id`.
    pub(crate) fn has_open_child(&self, id: &TxId) -> bool {
        let first = (OutPoint { tx: *id, index: 0 }, TxId(Bytes::ZERO));
        let last = (OutPoint { tx: *id, index: u32::MAX }, TxId(Bytes([u8::MAX; 32])));
        self.spends.range(first..=last).any(|(_, child)| self.status(child) == Some(TxStatus::Open))
    }

    /// Whether a payment waits for a block.
    pub(crate) fn has_open(&self) -> bool {
        self.txs.len() > self.by_height.len()
    }

    /// The payments that wait for a block.
    pub(crate) fn open(&self) -> impl Iterator<Item = &Tx> + '_ {
        self.txs.values().filter(|local| local.status == TxStatus::Open).map(|local| &local.tx)
    }

    /// The payments that are confirmed or conflicted, with their status.
    pub(crate) fn decided(&self) -> Vec<(TxId, TxStatus)> {
        let decided = self.txs.iter().filter(|(_, local)| local.status != TxStatus::Open);
        decided.map(|(&id, local)| (id, local.status)).collect()
    }

    /// Restores the status of payments that blocks below the snapshot have decided.
    pub(crate) fn restore_decided(&mut self, decided: Vec<(TxId, TxStatus)>) {
        for (id, status) in decided {
            // A payment that was final long ago is gone.
            self.set_status(id, status);
        }
    }

    /// Updates the payments that a connected block confirms or conflicts with. `conflicted` are the
    /// payments that the mempool removed because they conflict with the block. After a restart, a
    /// conflicting payment may not be in the mempool, so such payments are also found by their
    /// coins.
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

    /// Reopens the payments whose status a disconnected block decided.
    pub(crate) fn on_disconnected(&mut self, block: &Block) {
        let height = block.height();
        let decided =
            self.by_height.range((height, TxId(Bytes::ZERO))..(height.next(), TxId(Bytes::ZERO)));
        for id in decided.map(|(_, id)| *id).collect::<Vec<_>>() {
            self.set_status(id, TxStatus::Open);
        }
    }

    fn spenders(&self, coin: OutPoint) -> impl Iterator<Item = TxId> + '_ {
        let first = TxId(Bytes::ZERO);
        let last = TxId(Bytes([u8::MAX; 32]));
        self.spends.range((coin, first)..=(coin, last)).map(|&(_, id)| id)
    }
}
