//! The relations between the mempool's transactions.
//!
//! Parents and children are not stored. A transaction's inputs name its parents, and the spenders
//! of its outputs are its children.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::Mempool;
use super::order::UNORDERED_MAX;
use super::table::Entry;
use crate::{Tx, TxError, TxId};

impl Mempool {
    pub(super) fn entry(&self, id: &TxId) -> &Entry {
        self.entries.get(id).expect("the indexes contain only transactions in the mempool")
    }

    /// The parent in the mempool of each input that has one.
    pub(super) fn parents<'a>(&'a self, tx: &'a Tx) -> impl Iterator<Item = &'a Entry> {
        tx.inputs.iter().filter_map(|input| self.entries.get(&input.coin.tx))
    }

    /// The child in the mempool of each output that has one.
    pub(super) fn children<'a>(&'a self, tx: &'a Tx) -> impl Iterator<Item = TxId> {
        tx.created_outputs().filter_map(|(coin, _)| self.spender(&coin))
    }

    /// At least the number of unconfirmed transactions on which `tx` depends.
    pub(super) fn ancestors_bound(&self, tx: &Tx) -> usize {
        let bounds = self.parents(tx).map(|parent| parent.ancestors_bound().saturating_add(1));
        bounds.fold(0, usize::saturating_add)
    }

    /// Returns the unconfirmed transactions on which `tx` depends, or an error if there are too
    /// many.
    pub(super) fn ancestors(&self, tx: &Tx) -> Result<BTreeSet<TxId>, TxError> {
        let mut found = BTreeSet::new();
        let mut stack: Vec<&Entry> = self.parents(tx).collect();
        while let Some(entry) = stack.pop() {
            if !found.insert(entry.tx.id()) {
                continue;
            }
            if found.len() > self.limits.ancestors_max {
                return Err(TxError::Ancestors {
                    expected: self.limits.ancestors_max,
                    got: found.len(),
                });
            }
            stack.extend(self.parents(&entry.tx));
        }
        Ok(found)
    }

    /// Returns a transaction, followed by all its descendants in breadth-first order.
    pub(super) fn with_descendants(&self, id: TxId) -> Vec<TxId> {
        let mut found = BTreeSet::from([id]);
        let mut order = alloc::vec![id];
        let mut next = 0;
        while let Some(payment) = order.get(next) {
            next += 1;
            let children: BTreeSet<TxId> = self.children(&self.entry(payment).tx).collect();
            order.extend(children.into_iter().filter(|child| found.insert(*child)));
        }
        order
    }

    /// Adds a transaction to the indexes. If it comes from a disconnected block, its children may
    /// be in the mempool already.
    pub(super) fn add_entry(&mut self, mut entry: Entry) {
        let tx = entry.tx.clone();
        let children: Vec<TxId> = self.children(&tx).collect();
        for child in children {
            entry.protected_outputs += u32::from(self.entry(&child).is_protected());
            self.forget_ancestors_bounds(child);
        }
        self.bytes += tx.len();
        self.inputs += tx.inputs.len();
        let is_protected = entry.is_protected();
        if let Some(order) = &mut self.order {
            order.part(is_protected).insert(entry.rate, tx.clone());
        }
        self.entries.insert(entry);
        if self.len() > UNORDERED_MAX {
            self.keep_order();
        }
        if is_protected {
            self.count_in_parents(tx, 1);
        }
    }

    /// Removes a transaction, but not its children.
    pub(super) fn remove_entry(&mut self, id: &TxId) -> Option<Tx> {
        let entry = self.entries.remove(id)?;
        self.bytes -= entry.tx.len();
        self.inputs -= entry.tx.inputs.len();
        self.spent_stakes.remove(id);
        if self.is_empty() {
            self.order = None;
        } else if let Some(order) = &mut self.order {
            order.part(entry.is_protected()).remove(&entry.rate);
        }
        if entry.is_protected() {
            self.count_in_parents(entry.tx.clone(), -1);
        }
        Some(entry.tx)
    }

    pub(super) fn pin(&mut self, id: &TxId) {
        if let Some(protected) = self.change_protection(id, |entry| entry.pinned = true) {
            self.count_in_parents(protected, 1);
        }
    }

    /// Tells the ancestors of a transaction that it has gained (1) or lost (-1) its protection.
    fn count_in_parents(&mut self, tx: Tx, change: i32) {
        let count = |parent: &mut Entry| {
            parent.protected_outputs = parent.protected_outputs.saturating_add_signed(change);
        };
        let mut next = Some(tx);
        let mut pending = Vec::new();
        while let Some(tx) = next.take().or_else(|| pending.pop()) {
            for input in &tx.inputs {
                pending.extend(self.change_protection(&input.coin.tx, count));
            }
        }
    }

    /// Changes a transaction's entry, if it has one. Returns the transaction if it has thereby
    /// gained or lost its protection.
    fn change_protection(&mut self, id: &TxId, change: impl FnOnce(&mut Entry)) -> Option<Tx> {
        let entry = self.entries.get_mut(id)?;
        let was_protected = entry.is_protected();
        change(entry);
        if entry.is_protected() == was_protected {
            return None;
        }
        if let Some(order) = &mut self.order {
            order.part(was_protected).remove(&entry.rate);
            order.part(!was_protected).insert(entry.rate, entry.tx.clone());
        }
        Some(entry.tx.clone())
    }

    /// A transaction and its descendants have got further ancestors.
    fn forget_ancestors_bounds(&mut self, id: TxId) {
        for id in self.with_descendants(id) {
            if let Some(entry) = self.entries.get_mut(&id) {
                entry.ancestors = u16::MAX;
            }
        }
    }
}
