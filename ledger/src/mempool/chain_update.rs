//! Updates of the mempool when blocks are connected or disconnected.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{Admission, Conflict, Mempool};
use crate::check::check_coins;
use crate::{Block, Evidence, PublicKey, Rules, State, Tx, TxId};

/// The transactions that left the mempool because a block was connected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RemovedPayments {
    /// Transactions that the block contains.
    pub confirmed: Vec<TxId>,
    /// Transactions that can no longer be confirmed: they spend a UTXO that the block spent or
    /// slashed, or depend on such a transaction.
    pub conflicted: Vec<TxId>,
}

/// The changes of the mempool after a reorganisation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Revalidated {
    /// Transactions of disconnected blocks that are in the mempool again.
    pub returned: Vec<TxId>,
    /// Transactions that left the mempool because they are no longer valid or were evicted.
    pub dropped: Vec<TxId>,
}

impl Mempool {
    /// Removes the transactions that a connected block contains or makes invalid.
    pub fn remove_for_block(&mut self, block: &Block) -> RemovedPayments {
        let mut result = RemovedPayments::default();
        if self.is_empty() {
            return result;
        }
        for confirmed in block.payments() {
            let id = confirmed.id();
            if self.remove_entry(&id).is_some() {
                result.confirmed.push(id);
                continue;
            }
            for input in &confirmed.inputs {
                let Some(conflicting) = self.spender(&input.coin) else { continue };
                let seen = self.entry(&conflicting).tx.clone();
                self.conflicts.push(Conflict { coin: input.coin, kept: id, seen });
                result.conflicted.extend(self.remove_with_descendants(conflicting));
            }
        }
        for key in block.evidence().iter().filter_map(Evidence::key) {
            result.conflicted.extend(self.drop_slashed_stakes(key));
        }
        result
    }

    /// Removes the transactions that spend slashed stake of `key`. Stake that a transaction in the
    /// mempool creates is not slashed, because it is not confirmed yet.
    fn drop_slashed_stakes(&mut self, key: PublicKey) -> Vec<TxId> {
        let is_slashed = |id: &TxId| {
            let entry = self.entry(id);
            let has_key = entry.tx.inputs.iter().any(|input| input.key == key);
            let mut stakes = self.spent_stakes.get(id).into_iter().flatten();
            has_key && stakes.any(|coin| !self.contains(&coin.tx))
        };
        let slashed: Vec<TxId> = self.ids().filter(is_slashed).collect();
        let mut dropped = Vec::new();
        for id in slashed {
            // The transaction may have been removed before, as a descendant of another transaction.
            if self.contains(&id) {
                dropped.extend(self.remove_with_descendants(id));
            }
        }
        dropped
    }

    /// Updates the mempool for `state` after a reorganisation.
    ///
    /// `disconnected` contains the transactions of the disconnected blocks, in chain order. Those
    /// that are still valid are added again, and pinned if `is_pinned` returns true. Then
    /// transactions that are no longer valid are removed, for example because the coinbase that
    /// they spend was disconnected. At the end transactions are evicted until the limits on size
    /// are met.
    pub fn revalidate(
        &mut self,
        state: &State,
        rules: &Rules,
        disconnected: impl IntoIterator<Item = Tx>,
        is_pinned: impl Fn(&TxId) -> bool,
    ) -> Revalidated {
        let mut added = BTreeSet::new();
        for tx in disconnected {
            let id = tx.id();
            let is_known = self.contains(&id);
            // Errors are ignored: a transaction that was valid on the previous chain may be invalid
            // on the new one.
            if self.admit(state, rules, tx, is_pinned(&id), Admission::Disconnected).is_ok()
                && !is_known
            {
                added.insert(id);
            }
        }
        let mut dropped = self.drop_invalid(state, rules);
        dropped.extend(self.trim());
        let removed: BTreeSet<&TxId> = dropped.iter().collect();
        let returned = added.iter().filter(|id| !removed.contains(id)).copied().collect();
        dropped.retain(|id| !added.contains(id));
        Revalidated { returned, dropped }
    }

    fn drop_invalid(&mut self, state: &State, rules: &Rules) -> Vec<TxId> {
        let height = state.height().next();
        let is_invalid = |id: &TxId| {
            let tx = &self.entry(id).tx;
            check_coins(&self.coin_view(state), rules, tx, height, |_, _| {}).is_err()
        };
        let invalid: Vec<TxId> = self.ids().filter(is_invalid).collect();
        let mut dropped = Vec::new();
        for id in invalid {
            // The transaction may have been removed before, as a descendant of another transaction.
            if self.contains(&id) {
                dropped.extend(self.remove_with_descendants(id));
            }
        }
        dropped
    }

    /// Evicts transactions until the limits on size are met or only protected transactions are
    /// left.
    fn trim(&mut self) -> Vec<TxId> {
        let mut dropped = Vec::new();
        while self.bytes > self.limits.bytes_max || self.len() > self.limits.payments_max {
            self.keep_order();
            let Some(worst) = self.evictable().next().map(|(_, tx)| tx.id()) else { break };
            dropped.extend(self.remove_with_descendants(worst));
        }
        dropped
    }

    fn remove_with_descendants(&mut self, id: TxId) -> Vec<TxId> {
        let removed = self.with_descendants(id);
        for id in removed.iter().rev() {
            self.remove_entry(id);
        }
        removed
    }
}
