//! The order of the mempool's transactions by fee rate.
//!
//! It is needed only when a block is built, or room. A small mempool sorts its transactions then,
//! which saves each of them an insertion into a tree. A large or full one keeps the order.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::table::Entry;
use super::{FeeRate, Mempool};
use crate::Tx;

/// The most transactions that are sorted anew for each block.
pub(super) const UNORDERED_MAX: usize = 4_096;

/// All transactions of a mempool, highest fee rate first.
#[derive(Clone, Debug, Default)]
pub(super) struct Order {
    /// The transactions that must not be evicted.
    protected: BTreeMap<FeeRate, Tx>,
    evictable: BTreeMap<FeeRate, Tx>,
}

impl Order {
    /// The transactions that are protected, or those that are not.
    pub(super) const fn part(&mut self, is_protected: bool) -> &mut BTreeMap<FeeRate, Tx> {
        if is_protected { &mut self.protected } else { &mut self.evictable }
    }

    /// Asserts that the order has exactly these entries.
    pub(super) fn check<'a>(&self, entries: impl Iterator<Item = &'a Entry>) {
        let mut count = 0;
        for entry in entries {
            let part = if entry.is_protected() { &self.protected } else { &self.evictable };
            assert!(
                part.get(&entry.rate) == Some(&entry.tx),
                "a transaction must be evictable if and only if it is not protected"
            );
            count += 1;
        }
        let len = self.protected.len() + self.evictable.len();
        assert!(len == count, "the order must contain every transaction once");
    }

    fn iter(&self) -> impl Iterator<Item = (&FeeRate, &Tx)> {
        let mut protected = self.protected.iter().peekable();
        let mut evictable = self.evictable.iter().peekable();
        core::iter::from_fn(move || {
            let other = evictable.peek().map(|(rate, _)| *rate);
            let next = protected.next_if(|(rate, _)| other.is_none_or(|other| *rate < other));
            next.or_else(|| evictable.next())
        })
    }
}

impl Mempool {
    /// All transactions, highest fee rate first.
    pub(super) fn by_fee_rate(&self) -> impl Iterator<Item = (&FeeRate, &Tx)> {
        self.sorted_now(|_| true).into_iter().chain(self.order.iter().flat_map(Order::iter))
    }

    /// The transactions that may be evicted, lowest fee rate first.
    pub(super) fn evictable(&self) -> impl Iterator<Item = (&FeeRate, &Tx)> {
        let kept = self.order.iter().flat_map(|order| &order.evictable);
        self.sorted_now(|entry| !entry.is_protected()).into_iter().chain(kept).rev()
    }

    /// Keeps the order from now on, until the mempool is empty.
    pub(super) fn keep_order(&mut self) {
        self.order.get_or_insert_with(|| {
            let part = |is_protected: bool| {
                let entries = self.entries.iter().filter(|it| it.is_protected() == is_protected);
                entries.map(|entry| (entry.rate, entry.tx.clone())).collect()
            };
            Order { protected: part(true), evictable: part(false) }
        });
    }

    /// The wanted transactions in order, or none if the order is kept.
    fn sorted_now(&self, is_wanted: impl Fn(&&Entry) -> bool) -> Vec<(&FeeRate, &Tx)> {
        if self.order.is_some() {
            return Vec::new();
        }
        let wanted = self.entries.iter().filter(is_wanted);
        let mut sorted: Vec<_> = wanted.map(|entry| (&entry.rate, &entry.tx)).collect();
        sorted.sort_unstable_by_key(|(rate, _)| *rate);
        sorted
    }
}
