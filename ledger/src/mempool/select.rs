//! Selecting transactions for a block.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::{FeeRate, Mempool};
use crate::{IdMap, IdSet, Tx, TxId};

impl Mempool {
    /// The bytes of blocks that all transactions would fill.
    pub fn room_needed(&self) -> usize {
        self.bundling.room_with_inputs(self.len(), self.bytes, self.inputs)
    }

    /// Selects transactions for a block, with at most `bytes_max` bytes in total. Bundles count
    /// with their [weighed lengths](crate::Bundling).
    ///
    /// Transactions are taken by their fee rates, but never before their parents. If not all fit,
    /// a child pays for its parents: it is taken with its unselected ancestors, at the fee rate of
    /// that package, as in Bitcoin Core. The selection skips what does not fit, and stops after
    /// many such misses in a row.
    pub fn select(&self, bytes_max: usize) -> Vec<Tx> {
        let mut selection = Selection {
            pool: self,
            is_overfull: self.room_needed() > bytes_max,
            selected: Vec::new(),
            selected_ids: IdSet::default(),
            bytes_left: bytes_max,
            misses: 0,
            waiting: IdMap::default(),
            queue: BTreeMap::new(),
        };
        let mut rest = self.by_fee_rate().peekable();
        while selection.misses < MISSES_MAX {
            let queued = selection.queue.keys().next();
            let unseen = rest.next_if(|(rate, _)| queued.is_none_or(|queued| *rate < queued));
            let unseen = unseen.map(|(rate, tx)| (*rate, tx));
            let Some((turn, tx)) = unseen.or_else(|| selection.queue.pop_first()) else { break };
            selection.consider(turn, tx);
        }
        selection.selected
    }
}

/// The transactions of a block so far.
struct Selection<'a> {
    pool: &'a Mempool,
    is_overfull: bool,
    selected: Vec<Tx>,
    selected_ids: IdSet<TxId>,
    bytes_left: usize,
    misses: usize,
    /// Transactions that were reached too early, by an ancestor that is not selected yet.
    waiting: IdMap<TxId, Vec<&'a Tx>>,
    /// Transactions that get another turn: at their own fee rate, or at that of their package.
    queue: BTreeMap<FeeRate, &'a Tx>,
}

impl<'a> Selection<'a> {
    /// Takes a transaction or puts it off. All fee rates higher than `turn` have had their turn.
    fn consider(&mut self, turn: FeeRate, tx: &'a Tx) {
        if self.is_overfull && self.selected_ids.contains(&tx.id()) {
            return;
        }
        let Some(parent) = self.unselected_parents(tx).next() else { return self.take(&[tx]) };
        let Some(package) = self.package(tx) else {
            return self.waiting.entry(parent.id()).or_default().push(tx);
        };
        let ancestors = &package[..package.len() - 1];
        let rate_of = |tx: &Tx| self.pool.entry(&tx.id()).rate;
        let rate = ancestors.iter().fold(rate_of(tx), |sum, it| sum.with(rate_of(it)));
        // `FeeRate` sorts higher rates first.
        if rate <= turn {
            return self.take(&package);
        }
        self.queue.insert(rate, tx);
        for ancestor in ancestors {
            self.waiting.entry(ancestor.id()).or_default().push(tx);
        }
    }

    /// The unselected ancestors of `tx` and then `tx`, each after its parents. `None` if the
    /// block has room for all transactions, or if a reorganisation has left too many ancestors.
    fn package(&self, tx: &'a Tx) -> Option<Vec<&'a Tx>> {
        if !self.is_overfull {
            return None;
        }
        let mut package: Vec<&Tx> = Vec::new();
        let mut path = alloc::vec![tx];
        while let Some(&last) = path.last() {
            if package.len() + path.len() > self.pool.limits.ancestors_max + 1 {
                return None;
            }
            let is_new = |parent: &&Tx| package.iter().all(|it| it.id() != parent.id());
            match self.unselected_parents(last).find(is_new) {
                Some(parent) => path.push(parent),
                None => package.extend(path.pop()),
            }
        }
        Some(package)
    }

    fn unselected_parents(&self, tx: &'a Tx) -> impl Iterator<Item = &'a Tx> {
        let spent = tx.inputs.iter().map(|input| &input.coin.tx);
        spent.filter(|id| !self.selected_ids.contains(*id)).filter_map(|id| self.pool.get(id))
    }

    /// Takes all of these transactions, or none if they do not fit.
    fn take(&mut self, package: &[&'a Tx]) {
        let room: usize = package.iter().map(|tx| self.pool.bundling.room_for(tx)).sum();
        let Some(left) = self.bytes_left.checked_sub(room) else {
            self.misses += 1;
            return;
        };
        self.bytes_left = left;
        self.misses = 0;
        for &tx in package {
            self.selected.push(tx.clone());
            self.selected_ids.insert(tx.id());
            for descendant in self.waiting.remove(&tx.id()).unwrap_or_default() {
                self.queue.insert(self.pool.entry(&descendant.id()).rate, descendant);
            }
        }
    }
}

/// The selection stops after this many transactions in a row that do not fit. Bitcoin Core has the
/// same limit (`MAX_CONSECUTIVE_FAILURES`).
const MISSES_MAX: usize = 1_000;
