//! The mempool: transactions that wait for a block.
//!
//! The first transaction to spend a UTXO is kept. A later one that spends the same UTXO is
//! rejected, unless the mempool [replaces by fee](Mempool::with_replacement). Either way, the
//! double spend is recorded.
//!
//! A transaction may spend the outputs of unconfirmed transactions, up to a limit. When the mempool
//! is full, it evicts the transaction with the lowest fee rate, together with those that depend on
//! it. Pinned transactions are never evicted, nor are those on which they depend. A node pins the
//! transactions that it has acknowledged to its user; they leave only when they are confirmed,
//! replaced or invalid.
//!
//! # Adding a rule
//!
//! A rule that admits fewer transactions goes into `check_payment`, under `Admission::New`, and its
//! bound into [`MempoolLimits`]. In `check.rs` it would decide which blocks are valid. Wallets and
//! simulated loads must still meet it, and a replica must get back the transactions that it has
//! acknowledged (`consensus/src/pool.rs`).
//!
//! `TxError::reason` gives the refusal its `Reject`. Honest nodes may relay such a transaction, so
//! `Reject::is_fault` must be false for it.

mod chain_update;
mod conflicts;
mod entries;
mod fee;
mod index;
mod order;
mod replacement;
mod select;
mod table;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

pub use chain_update::{RemovedPayments, Revalidated};
pub use conflicts::Conflict;
use conflicts::Conflicts;
use fee::FeeRate;
use order::Order;
pub use replacement::ReplacementError;
use table::{Entry, Table};

use crate::check::{check_coins, check_form, check_signatures, check_signatures_batched};
use crate::{
    Amount, Bundling, Coin, CoinView, IdSet, OutPoint, OutputKind, Rules, State, Tx, TxError, TxId,
};

/// The limits of a mempool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MempoolLimits {
    /// The maximum number of bytes of all encoded transactions together.
    pub bytes_max: usize,
    /// The maximum number of transactions.
    pub payments_max: usize,
    /// The maximum number of unconfirmed transactions on which a transaction may depend, directly
    /// or indirectly.
    pub ancestors_max: usize,
    /// The maximum number of double spends that are recorded. The oldest are dropped first.
    pub conflicts_max: usize,
}

impl Default for MempoolLimits {
    /// Bitcoin Core's limit for ancestors, and sizes for several minutes of full blocks.
    fn default() -> Self {
        Self { bytes_max: 32 << 20, payments_max: 100_000, ancestors_max: 25, conflicts_max: 1_000 }
    }
}

/// A mempool.
#[derive(Clone, Debug)]
pub struct Mempool {
    limits: MempoolLimits,
    bundling: Bundling,
    replaces: bool,
    entries: Table,
    /// `None` while the transactions are few, and sorted when that is needed.
    order: Option<Order>,
    conflicts: Conflicts,
    /// The staked UTXOs of the few transactions that spend any.
    spent_stakes: BTreeMap<TxId, Vec<OutPoint>>,
    /// The total length of the encoded transactions.
    bytes: usize,
    /// The number of their inputs.
    inputs: usize,
    /// The number of transactions added so far. It orders transactions with equal fee rates.
    arrivals: u64,
}

/// Whether a transaction is new or comes from a disconnected block. Only new transactions must pay
/// the minimum fee and respect the limits. After a reorganisation, [`Mempool::revalidate`] enforces
/// the limits on size at the end.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Admission {
    New,
    Disconnected,
}

impl Mempool {
    /// Creates an empty mempool.
    pub const fn new(limits: MempoolLimits) -> Self {
        Self {
            limits,
            bundling: Bundling::NONE,
            replaces: false,
            entries: Table::new(),
            order: None,
            conflicts: Conflicts::new(limits.conflicts_max),
            spent_stakes: BTreeMap::new(),
            bytes: 0,
            inputs: 0,
            arrivals: 0,
        }
    }

    /// The same mempool for a simulation with bundles. Its own limits guard memory, and so still
    /// count transactions and their real bytes.
    pub const fn with_bundling(mut self, bundling: Bundling) -> Self {
        self.bundling = bundling;
        self
    }

    /// What each transaction stands for.
    pub const fn bundling(&self) -> Bundling {
        self.bundling
    }

    /// Adds a transaction if it would be valid in the next block after `state`, together with the
    /// transactions in the mempool. Returns the transactions that were replaced, or evicted to
    /// make room. If `pinned` is true, the transaction is never evicted. If the mempool already
    /// contains the transaction, this can only pin it.
    pub fn insert(
        &mut self,
        state: &State,
        rules: &Rules,
        tx: Tx,
        pinned: bool,
    ) -> Result<Vec<TxId>, TxError> {
        self.admit(state, rules, tx, pinned, Admission::New)
    }

    /// Returns the fee of a transaction that [`insert`](Self::insert) would accept, or why it would
    /// not. Changes nothing.
    pub fn examine(&self, state: &State, rules: &Rules, tx: &Tx) -> Result<Amount, TxError> {
        if let Some(fee) = self.fee(&tx.id()) {
            return Ok(fee);
        }
        let (fee, _) = self.check_payment(state, rules, tx, Admission::New)?;
        let originals = self.resolve_conflicts(rules, tx, fee, Admission::New)?;
        self.check_ancestors(tx)?;
        self.find_room(tx, FeeRate::new(fee, tx.len(), self.arrivals), &originals).map(|_| fee)
    }

    /// Verifies the signatures of transactions that are about to be inserted. It verifies them in
    /// batches, which takes less than half the time of verifying them one by one. Ignores copies,
    /// malformed transactions, and those whose UTXOs are known to be missing.
    pub fn check_signatures_ahead(&self, state: &State, rules: &Rules, payments: &[Tx]) {
        if payments.iter().all(Tx::has_verified_signatures) {
            return;
        }
        let mut seen = IdSet::default();
        seen.reserve(payments.len());
        // The result is not needed: `insert` verifies every transaction that is not marked as
        // verified here.
        let _ = check_signatures_batched(&self.unverified(state, rules, payments, &mut seen));
    }

    /// Returns those of `payments` whose signatures [are worth
    /// verifying](Self::check_signatures_ahead). It adds the ids to `seen`, where it finds copies
    /// and the parents that are on their way.
    pub fn unverified(
        &self,
        state: &State,
        rules: &Rules,
        payments: &[Tx],
        seen: &mut IdSet<TxId>,
    ) -> Vec<Tx> {
        let needs_check = |tx: &&Tx| {
            let is_new = !self.contains(&tx.id()) && seen.insert(tx.id());
            let may_exist = |coin: &OutPoint| {
                let is_unconfirmed = self.contains(&coin.tx) || seen.contains(&coin.tx);
                is_unconfirmed || state.find_coin(coin) != Some(None)
            };
            is_new
                && !tx.has_verified_signatures()
                && check_form(rules, tx).is_ok()
                && tx.inputs.iter().all(|input| may_exist(&input.coin))
        };
        payments.iter().filter(needs_check).cloned().collect()
    }

    /// Marks the signatures of a transaction in a block as verified if the mempool contains the
    /// same transaction with the same signatures. It also gets that transaction's hashes, so call
    /// this early.
    pub fn mark_verified(&self, payments: &[Tx]) {
        for tx in payments.iter().filter(|tx| !tx.has_verified_signatures()) {
            // A search by the id would have to hash the transaction.
            if let Some(entry) = tx.inputs.first().and_then(|it| self.entries.spender(&it.coin)) {
                tx.learn_from(&entry.tx);
            }
        }
    }

    /// Returns the transaction with this id.
    pub fn get(&self, id: &TxId) -> Option<&Tx> {
        self.entries.get(id).map(|entry| &entry.tx)
    }

    /// Returns whether the mempool contains a transaction.
    pub fn contains(&self, id: &TxId) -> bool {
        self.entries.get(id).is_some()
    }

    /// Returns whether the mempool contains a transaction and has pinned it.
    pub fn is_pinned(&self, id: &TxId) -> bool {
        self.entries.get(id).is_some_and(|entry| entry.pinned)
    }

    /// Returns the fee of a transaction in the mempool.
    pub fn fee(&self, id: &TxId) -> Option<Amount> {
        self.entries.get(id).map(|entry| entry.rate.fee())
    }

    /// Returns the id of the transaction in the mempool that spends a UTXO.
    pub fn spender(&self, coin: &OutPoint) -> Option<TxId> {
        self.entries.spender(coin).map(|entry| entry.tx.id())
    }

    /// Returns the ids of all transactions, highest fee rate first. Transactions with equal fee
    /// rates are in order of arrival.
    pub fn ids(&self) -> impl Iterator<Item = TxId> + '_ {
        self.iter().map(Tx::id)
    }

    /// Returns all transactions, in the order of [`ids`](Mempool::ids).
    pub fn iter(&self) -> impl Iterator<Item = &Tx> + '_ {
        self.by_fee_rate().map(|(_, tx)| tx)
    }

    /// Returns all transactions in any order, which is faster than [`iter`](Mempool::iter).
    pub fn unordered(&self) -> impl Iterator<Item = &Tx> + '_ {
        self.entries.iter().map(|entry| &entry.tx)
    }

    /// Returns the number of transactions.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether the mempool is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the total length of the encoded transactions, in bytes.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the recorded double spends, oldest first.
    pub fn conflicts(&self) -> impl Iterator<Item = &Conflict> + '_ {
        self.conflicts.iter()
    }

    /// Returns a view of the UTXOs in `state` and those that transactions in the mempool create.
    pub const fn coin_view<'a>(&'a self, state: &'a State) -> MempoolCoinView<'a> {
        MempoolCoinView { pool: self, state }
    }

    /// Returns the addresses that [`insert`](Self::insert) reads for a transaction, so that a host
    /// can prefetch them.
    pub fn hot_memory(&self, tx: &Tx) -> impl Iterator<Item = *const u8> {
        self.entries.hot_memory(tx)
    }

    /// Asserts the invariants:
    /// 1. The indexes contain exactly the transactions in the mempool, and `bytes` is their total
    ///    length.
    /// 2. No two transactions spend the same UTXO.
    /// 3. A transaction's bound on its ancestors holds.
    /// 4. A transaction is protected if and only if it is pinned or has a protected child. All
    ///    others can be evicted.
    /// 5. The number of recorded double spends is within its limit.
    pub fn check(&self) {
        self.order.iter().for_each(|order| order.check(self.entries.iter()));
        let bytes: usize = self.entries.iter().map(|entry| entry.tx.len()).sum();
        assert!(bytes == self.bytes, "`bytes` must be the total length of the transactions");
        let inputs: usize = self.entries.iter().map(|entry| entry.tx.inputs.len()).sum();
        assert!(
            inputs == self.entries.spent_count(),
            "no two transactions may spend the same UTXO"
        );
        for entry in self.entries.iter() {
            let id = entry.tx.id();
            assert!(
                entry.tx.inputs.iter().all(|input| self.spender(&input.coin) == Some(id)),
                "a transaction must be the spender of its UTXOs"
            );
            let ancestors = self.ancestors(&entry.tx);
            assert!(
                ancestors.map_or(self.limits.ancestors_max + 1, |found| found.len())
                    <= entry.ancestors_bound(),
                "a transaction must not have more ancestors than its bound"
            );
            let protected = self.children(&entry.tx).filter(|id| self.entry(id).is_protected());
            assert!(
                protected.count() == entry.protected_outputs as usize,
                "a transaction must count the outputs that protected transactions spend"
            );
        }
        assert!(
            self.conflicts.iter().count() <= self.limits.conflicts_max,
            "too many double spends are recorded"
        );
    }

    fn admit(
        &mut self,
        state: &State,
        rules: &Rules,
        tx: Tx,
        pinned: bool,
        admission: Admission,
    ) -> Result<Vec<TxId>, TxError> {
        let id = tx.id();
        if self.contains(&id) {
            if pinned {
                self.pin(&id);
            }
            return Ok(Vec::new());
        }
        // Signatures are verified before the search for conflicts, so that only transactions signed
        // by the owner are recorded as double spends.
        let (fee, spent_stakes) = self.check_payment(state, rules, &tx, admission)?;
        let originals =
            self.resolve_conflicts(rules, &tx, fee, admission).inspect_err(|error| {
                if let TxError::Conflict { coin, kept } = *error {
                    self.conflicts.push(Conflict { coin, kept, seen: tx.clone() });
                }
            })?;
        let rate = FeeRate::new(fee, tx.len(), self.arrivals);
        let (ancestors_bound, evicted) = match admission {
            Admission::New => (self.check_ancestors(&tx)?, self.make_room(&tx, rate, originals)?),
            Admission::Disconnected => (self.ancestors_bound(&tx), Vec::new()),
        };
        self.arrivals += 1;
        if !spent_stakes.is_empty() {
            self.spent_stakes.insert(id, spent_stakes);
        }
        let ancestors = u16::try_from(ancestors_bound).unwrap_or(u16::MAX);
        self.add_entry(Entry { tx, rate, pinned, protected_outputs: 0, ancestors });
        Ok(evicted)
    }

    /// Checks a transaction without regard to others that spend the same UTXOs. Returns its fee and
    /// the staked UTXOs that it spends.
    fn check_payment(
        &self,
        state: &State,
        rules: &Rules,
        tx: &Tx,
        admission: Admission,
    ) -> Result<(Amount, Vec<OutPoint>), TxError> {
        check_form(rules, tx)?;
        let mut spent_stakes = Vec::new();
        let record_stake = |outpoint, coin: Coin| {
            if coin.output.kind == OutputKind::Stake {
                spent_stakes.push(outpoint);
            }
        };
        let fee =
            check_coins(&self.coin_view(state), rules, tx, state.height().next(), record_stake)?;
        if admission == Admission::New && fee < rules.params.fee_min {
            return Err(TxError::FeeTooLow { expected: rules.params.fee_min, got: fee });
        }
        check_signatures(tx)?;
        Ok((fee, spent_stakes))
    }

    /// Checks that a transaction depends on few enough unconfirmed ones. Returns at least their
    /// number.
    fn check_ancestors(&self, tx: &Tx) -> Result<usize, TxError> {
        match self.ancestors_bound(tx) {
            bound if bound <= self.limits.ancestors_max => Ok(bound),
            _ => self.ancestors(tx).map(|ancestors| ancestors.len()),
        }
    }

    /// Removes the `originals` that `tx` replaces, and evicts transactions with a lower fee rate
    /// until it fits. If that is not possible, removes nothing and returns an error.
    fn make_room(
        &mut self,
        tx: &Tx,
        rate: FeeRate,
        originals: Vec<TxId>,
    ) -> Result<Vec<TxId>, TxError> {
        if !self.has_room(self.len(), self.bytes.saturating_add(tx.len())) {
            self.keep_order();
        }
        let mut evicted = self.find_room(tx, rate, &originals)?;
        evicted.retain(|id| !originals.contains(id));
        self.remove_originals(tx, &originals);
        for payment in &evicted {
            self.remove_entry(payment);
        }
        evicted.extend(originals);
        Ok(evicted)
    }

    /// Returns the transactions that must be evicted so that `tx` fits in place of its `originals`.
    fn find_room(&self, tx: &Tx, rate: FeeRate, originals: &[TxId]) -> Result<Vec<TxId>, TxError> {
        let freed: usize = originals.iter().map(|id| self.entry(id).tx.len()).sum();
        if self
            .has_room(self.len() - originals.len(), (self.bytes - freed).saturating_add(tx.len()))
        {
            return Ok(Vec::new());
        }
        let ancestors = self.ancestors(tx)?;
        // `FeeRate` sorts higher rates first, so the greater of two has the lower rate.
        let evicted =
            self.payments_to_evict(tx.len(), |other, id| other > &rate && !ancestors.contains(id));
        evicted.ok_or(TxError::Full { got: rate.fee(), bytes: tx.len() })
    }

    /// Returns the transactions to evict so that a transaction of `bytes` bytes fits: lowest fee
    /// rate first, each with its descendants. Returns `None` if evicting all that satisfy
    /// `may_evict` is not enough.
    fn payments_to_evict(
        &self,
        bytes: usize,
        may_evict: impl Fn(&FeeRate, &TxId) -> bool,
    ) -> Option<Vec<TxId>> {
        let mut evicted = Vec::new();
        let mut chosen = BTreeSet::new();
        let mut bytes_left = self.bytes;
        let mut candidates = self.evictable().map(|(rate, tx)| (rate, tx.id()));
        loop {
            if self.has_room(self.len() - evicted.len(), bytes_left.saturating_add(bytes)) {
                return Some(evicted);
            }
            let (_, id) =
                candidates.find(|(rate, id)| may_evict(rate, id) && !chosen.contains(id))?;
            for payment in self.with_descendants(id) {
                if chosen.insert(payment) {
                    bytes_left -= self.entry(&payment).tx.len();
                    evicted.push(payment);
                }
            }
        }
    }

    /// Whether one more than `count` transactions fit, if all of them take `bytes`.
    const fn has_room(&self, count: usize, bytes: usize) -> bool {
        count < self.limits.payments_max && bytes <= self.limits.bytes_max
    }

    /// Returns the first UTXO of `tx` that a transaction in the mempool spends, and that spender.
    pub fn first_conflict(&self, tx: &Tx) -> Option<(OutPoint, TxId)> {
        tx.inputs.iter().find_map(|input| Some((input.coin, self.spender(&input.coin)?)))
    }
}

/// A view of the UTXOs in a state and of the outputs that transactions in a mempool create. It
/// includes UTXOs that these transactions spend; [`Mempool::spender`] tells which are spent. It
/// lacks UTXOs that are on disk and have not been loaded.
#[derive(Clone, Copy, Debug)]
pub struct MempoolCoinView<'a> {
    pool: &'a Mempool,
    state: &'a State,
}

impl CoinView for MempoolCoinView<'_> {
    fn coin(&self, outpoint: &OutPoint) -> Option<Coin> {
        let Some(tx) = self.pool.get(&outpoint.tx) else {
            return self.state.find_coin(outpoint).flatten();
        };
        let output = *tx.outputs.get(outpoint.index as usize)?;
        Some(Coin { output, height: self.state.height().next(), coinbase: false })
    }
}

#[cfg(test)]
mod tests;
