//! The mempool's indexes, and the relations between its payments.
//!
//! Parents and children are not stored. A payment's inputs name its parents, and the spenders of
//! its outputs are its children.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::{FeeRate, Mempool};
use crate::{OutPoint, Tx, TxError, TxId};

/// A payment in the mempool.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) tx: Tx,
    pub(super) rate: FeeRate,
    pub(super) pinned: bool,
    /// The number of its outputs that protected payments spend.
    pub(super) protected_outputs: u32,
    /// At least the number of unconfirmed payments on which it depends.
    pub(super) ancestors_bound: usize,
    /// The staked coins that it spends.
    pub(super) spent_stakes: Vec<OutPoint>,
}

impl Entry {
    /// Whether the payment must not be evicted: it is pinned, or a protected payment depends on it.
    pub(super) const fn is_protected(&self) -> bool {
        self.pinned || self.protected_outputs > 0
    }
}

impl Mempool {
    pub(super) fn entry(&self, id: &TxId) -> &Entry {
        self.entries.get(id).expect("the indexes contain only payments in the mempool")
    }

    /// All payments, highest fee rate first.
    pub(super) fn by_fee_rate(&self) -> impl Iterator<Item = (&FeeRate, &Tx)> {
        let mut protected = self.protected.iter().peekable();
        let mut evictable = self.evictable.iter().peekable();
        core::iter::from_fn(move || {
            let other = evictable.peek().map(|(rate, _)| *rate);
            let next = protected.next_if(|(rate, _)| other.is_none_or(|other| *rate < other));
            next.or_else(|| evictable.next())
        })
    }

    /// The parent in the mempool of each input that has one.
    pub(super) fn parents<'a>(&'a self, tx: &'a Tx) -> impl Iterator<Item = &'a Entry> {
        tx.inputs.iter().filter_map(|input| self.entries.get(&input.coin.tx))
    }

    /// The child in the mempool of each output that has one.
    pub(super) fn children<'a>(&'a self, tx: &'a Tx) -> impl Iterator<Item = TxId> {
        tx.created_outputs().filter_map(|(coin, _)| self.spender(&coin))
    }

    /// At least the number of unconfirmed payments on which `tx` depends.
    pub(super) fn ancestors_bound(&self, tx: &Tx) -> usize {
        let bounds = self.parents(tx).map(|parent| parent.ancestors_bound.saturating_add(1));
        bounds.fold(0, usize::saturating_add)
    }

    /// Returns the unconfirmed payments on which `tx` depends, or an error if there are too many.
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

    /// Returns a payment, followed by all its descendants in breadth-first order.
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

    /// Adds a payment to the indexes. If it comes from a disconnected block, its children may be in
    /// the mempool already.
    pub(super) fn add_entry(&mut self, mut entry: Entry) {
        let tx = entry.tx.clone();
        let children: Vec<TxId> = self.children(&tx).collect();
        for child in children {
            entry.protected_outputs += u32::from(self.entry(&child).is_protected());
            self.forget_ancestors_bounds(child);
        }
        self.spenders.extend(tx.inputs.iter().map(|input| (input.coin, tx.id())));
        self.bytes += tx.len();
        let is_protected = entry.is_protected();
        self.index(is_protected).insert(entry.rate, tx.clone());
        self.entries.insert(tx.id(), entry);
        if is_protected {
            self.count_in_parents(tx, 1);
        }
    }

    /// Removes a payment, but not its children.
    pub(super) fn remove_entry(&mut self, id: &TxId) -> Option<Tx> {
        let entry = self.entries.remove(id)?;
        for input in &entry.tx.inputs {
            self.spenders.remove(&input.coin);
        }
        self.bytes -= entry.tx.len();
        self.index(entry.is_protected()).remove(&entry.rate);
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

    /// Tells the ancestors of a payment that it has gained (1) or lost (-1) its protection.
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

    /// Changes a payment's entry, if it has one. Returns the payment if it has thereby gained or
    /// lost its protection.
    fn change_protection(&mut self, id: &TxId, change: impl FnOnce(&mut Entry)) -> Option<Tx> {
        let entry = self.entries.get_mut(id)?;
        let was_protected = entry.is_protected();
        change(entry);
        if entry.is_protected() == was_protected {
            return None;
        }
        let rate = entry.rate;
        let tx = self.index(was_protected).remove(&rate).expect("each payment is in one index");
        self.index(!was_protected).insert(rate, tx.clone());
        Some(tx)
    }

    /// A payment and its descendants have got further ancestors.
    fn forget_ancestors_bounds(&mut self, id: TxId) {
        for id in self.with_descendants(id) {
            self.entries.entry(id).and_modify(|entry| entry.ancestors_bound = usize::MAX);
        }
    }

    const fn index(&mut self, is_protected: bool) -> &mut BTreeMap<FeeRate, Tx> {
        if is_protected { &mut self.protected } else { &mut self.evictable }
    }
}
