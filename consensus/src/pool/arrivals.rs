//! The order in which transactions arrived, for engines that serve the oldest first.

use alloc::collections::VecDeque;

use synod_ledger::{IdSet, TxId};

#[derive(Debug, Default)]
pub(super) struct Arrivals {
    /// The oldest transaction first.
    order: VecDeque<TxId>,
    known: IdSet<TxId>,
    /// The number of transactions that `order` no longer has.
    trimmed: u64,
}

impl Arrivals {
    pub(super) fn insert(&mut self, id: TxId) {
        if self.known.insert(id) {
            self.order.push_back(id);
        }
    }

    /// Removes the oldest transactions until one of them is still pending.
    pub(super) fn trim(&mut self, is_pending: impl Fn(&TxId) -> bool) {
        while let Some(id) = self.order.front().filter(|id| !is_pending(id)) {
            self.known.remove(id);
            self.order.pop_front();
            self.trimmed += 1;
        }
    }

    pub(super) fn oldest_first(&self) -> impl Iterator<Item = &TxId> {
        self.order.iter()
    }

    /// The transactions after the first `cursor`, which then counts them too.
    pub(super) fn since(&self, cursor: &mut u64) -> impl Iterator<Item = &TxId> + use<'_> {
        let seen = core::mem::replace(cursor, self.trimmed + self.order.len() as u64);
        self.order.iter().skip(seen.saturating_sub(self.trimmed) as usize)
    }

    pub(super) fn len(&self) -> usize {
        self.order.len()
    }
}
