//! The mempool: payments that wait for a block.
//!
//! The first payment to spend a coin is kept. A later one that spends the same coin is rejected,
//! whatever its fee (there is no replacement), and recorded as a double spend.
//!
//! A payment may spend the outputs of unconfirmed payments, up to a limit. When the mempool is
//! full, it evicts the payment with the lowest fee rate, together with those that depend on it.
//! Pinned payments are never evicted, nor are those on which they depend. A peer pins the payments
//! that it has acknowledged to its user; they leave only when they are confirmed or become invalid.

mod chain_update;
mod conflicts;
mod fee;
mod select;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

pub use chain_update::{RemovedPayments, Revalidated};
pub use conflicts::Conflict;
use conflicts::Conflicts;
use fee::FeeRate;

use crate::check::{check_coins, check_form, check_signatures, check_signatures_batched};
use crate::{
    Amount, Coin, CoinView, Height, OutPoint, OutputKind, Rules, State, Tx, TxError, TxId,
};

/// The limits of a mempool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MempoolLimits {
    /// The maximum number of bytes of all encoded payments together.
    pub bytes_max: usize,
    /// The maximum number of payments.
    pub payments_max: usize,
    /// The maximum number of unconfirmed payments on which a payment may depend, directly or
    /// indirectly.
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
    entries: BTreeMap<TxId, Entry>,
    /// The payment that spends each coin.
    spenders: BTreeMap<OutPoint, TxId>,
    /// All payments, highest fee rate first.
    by_fee_rate: BTreeMap<FeeRate, TxId>,
    /// The payments that may be evicted, highest fee rate first.
    evictable: BTreeMap<FeeRate, TxId>,
    conflicts: Conflicts,
    /// The total length of the encoded payments.
    bytes: usize,
    /// The number of payments added so far. It orders payments with equal fee rates.
    arrivals: u64,
}

/// A payment and its relations to others in the mempool.
#[derive(Clone, Debug)]
struct Entry {
    tx: Tx,
    rate: FeeRate,
    pinned: bool,
    /// Whether the payment must not be evicted: it is pinned, or a protected payment depends on it.
    protected: bool,
    /// The staked coins that it spends.
    spent_stakes: Vec<OutPoint>,
    /// The payments in the mempool whose outputs it spends.
    parents: BTreeSet<TxId>,
    /// The payments in the mempool that spend its outputs.
    children: BTreeSet<TxId>,
}

/// Whether a payment is new or comes from a disconnected block. Only new payments must pay the
/// minimum fee and respect the limits. After a reorganisation, [`Mempool::revalidate`] enforces the
/// limits on size at the end.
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
            entries: BTreeMap::new(),
            spenders: BTreeMap::new(),
            by_fee_rate: BTreeMap::new(),
            evictable: BTreeMap::new(),
            conflicts: Conflicts::new(limits.conflicts_max),
            bytes: 0,
            arrivals: 0,
        }
    }

    /// Adds a payment if it would be valid in the next block after `state`, together with the
    /// payments in the mempool. Returns the payments that were evicted to make room. If `pinned` is
    /// true, the payment is never evicted. If the mempool already contains the payment, this can
    /// only pin it.
    pub fn insert(
        &mut self,
        state: &State,
        rules: &Rules,
        tx: Tx,
        pinned: bool,
    ) -> Result<Vec<TxId>, TxError> {
        self.admit(state, rules, tx, pinned, Admission::New)
    }

    /// Returns the fee of a payment that [`insert`](Self::insert) would accept, or why it would
    /// not. Changes nothing.
    pub fn examine(&self, state: &State, rules: &Rules, tx: &Tx) -> Result<Amount, TxError> {
        if let Some(fee) = self.fee(&tx.id()) {
            return Ok(fee);
        }
        let (fee, _) = self.check_payment(state, rules, tx, Admission::New)?;
        if let Some((coin, kept)) = self.first_conflict(tx) {
            return Err(TxError::Conflict { coin, kept });
        }
        self.find_room(tx, FeeRate::new(fee, tx.len(), self.arrivals)).map(|_| fee)
    }

    /// Verifies the signatures of payments that are about to be inserted. It verifies them in
    /// batches, which takes less than half the time of verifying them one by one. Ignores payments
    /// that [`insert`](Self::insert) would reject before it verifies their signatures, and those
    /// whose coins are not in memory.
    pub fn check_signatures_ahead(&self, state: &State, rules: &Rules, payments: &[Tx]) {
        let coins = self.coin_view(state);
        let height = state.height().next();
        let needs_check = |tx: &&Tx| {
            let is_new = !tx.has_verified_signatures() && !self.contains(&tx.id());
            let is_loaded = || tx.inputs.iter().all(|input| coins.is_known(&input.coin));
            let has_coins =
                || is_loaded() && check_coins(&coins, rules, tx, height, |_, _| {}).is_ok();
            is_new && check_form(rules, tx).is_ok() && has_coins()
        };
        let unchecked: Vec<Tx> = payments.iter().filter(needs_check).cloned().collect();
        // The result is not needed: `insert` verifies every payment that is not marked as verified
        // here.
        let _ = check_signatures_batched(&unchecked);
    }

    /// Marks the signatures of a payment in a block as verified if the mempool contains the same
    /// payment with the same signatures.
    pub fn mark_verified(&self, payments: &[Tx]) {
        for tx in payments.iter().filter(|tx| !tx.has_verified_signatures()) {
            if self.get(&tx.id()) == Some(tx) {
                tx.mark_signatures_verified();
            }
        }
    }

    /// Returns the payment with this id.
    pub fn get(&self, id: &TxId) -> Option<&Tx> {
        self.entries.get(id).map(|entry| &entry.tx)
    }

    /// Returns whether the mempool contains a payment.
    pub fn contains(&self, id: &TxId) -> bool {
        self.entries.contains_key(id)
    }

    /// Returns whether the mempool contains a payment and has pinned it.
    pub fn is_pinned(&self, id: &TxId) -> bool {
        self.entries.get(id).is_some_and(|entry| entry.pinned)
    }

    /// Returns the fee of a payment in the mempool.
    pub fn fee(&self, id: &TxId) -> Option<Amount> {
        self.entries.get(id).map(|entry| entry.rate.fee())
    }

    /// Returns the id of the payment in the mempool that spends a coin.
    pub fn spender(&self, coin: &OutPoint) -> Option<TxId> {
        self.spenders.get(coin).copied()
    }

    /// Returns the ids of all payments, highest fee rate first. Payments with equal fee rates are
    /// in order of arrival.
    pub fn ids(&self) -> impl Iterator<Item = TxId> + '_ {
        self.by_fee_rate.values().copied()
    }

    /// Returns all payments, in the order of [`ids`](Mempool::ids).
    pub fn iter(&self) -> impl Iterator<Item = &Tx> + '_ {
        self.by_fee_rate.values().map(|id| &self.entry(id).tx)
    }

    /// Returns the number of payments.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns whether the mempool is empty.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the total length of the encoded payments, in bytes.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the recorded double spends, oldest first.
    pub fn conflicts(&self) -> impl Iterator<Item = &Conflict> + '_ {
        self.conflicts.iter()
    }

    /// Returns a view of the coins in `state` and those that payments in the mempool create.
    pub const fn coin_view<'a>(&'a self, state: &'a State) -> MempoolCoinView<'a> {
        MempoolCoinView { pool: self, state }
    }

    /// Asserts the invariants:
    /// 1. The indexes contain exactly the payments in the mempool, and `bytes` is their total
    ///    length.
    /// 2. No two payments spend the same coin.
    /// 3. Parents and children refer to each other, and a child spends an output of its parent.
    /// 4. A payment is protected if and only if it is pinned or has a protected child. All others
    ///    can be evicted.
    /// 5. The number of recorded double spends is within its limit.
    pub fn check(&self) {
        assert!(
            self.by_fee_rate.len() == self.entries.len(),
            "the index by fee rate must contain every payment once"
        );
        let bytes: usize = self.entries.values().map(|entry| entry.tx.len()).sum();
        assert!(bytes == self.bytes, "`bytes` must be the total length of the payments");
        let inputs: usize = self.entries.values().map(|entry| entry.tx.inputs.len()).sum();
        assert!(inputs == self.spenders.len(), "no two payments may spend the same coin");
        for (id, entry) in &self.entries {
            assert!(
                self.by_fee_rate.get(&entry.rate) == Some(id),
                "the index by fee rate must have the payment's id"
            );
            for input in &entry.tx.inputs {
                assert!(
                    self.spenders.get(&input.coin) == Some(id),
                    "`spenders` must have the payment's id"
                );
                let is_parent = entry.parents.contains(&input.coin.tx);
                assert!(
                    is_parent == self.contains(&input.coin.tx),
                    "the parents must be the payments in the mempool that created the spent coins"
                );
            }
            for parent in &entry.parents {
                assert!(
                    self.entry(parent).children.contains(id),
                    "a parent must refer to its child"
                );
            }
            for child in &entry.children {
                assert!(self.entry(child).parents.contains(id), "a child must refer to its parent");
            }
            let is_protected =
                entry.pinned || entry.children.iter().any(|child| self.entry(child).protected);
            assert!(
                is_protected == entry.protected,
                "a payment must be protected if and only if it is pinned or has a protected child"
            );
            assert!(
                is_protected != self.evictable.contains_key(&entry.rate),
                "a payment must be evictable if and only if it is not protected"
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
        // Signatures are verified before the search for conflicts, so that only payments signed by
        // the owner are recorded as double spends.
        let (fee, spent_stakes) = self.check_payment(state, rules, &tx, admission)?;
        if let Some((coin, kept)) = self.first_conflict(&tx) {
            self.conflicts.push(Conflict { coin, kept, seen: tx });
            return Err(TxError::Conflict { coin, kept });
        }
        let rate = FeeRate::new(fee, tx.len(), self.arrivals);
        let evicted = match admission {
            Admission::New => self.make_room(&tx, rate)?,
            Admission::Disconnected => Vec::new(),
        };
        self.arrivals += 1;
        self.add_entry(id, tx, rate, spent_stakes);
        if pinned {
            self.pin(&id);
        }
        Ok(evicted)
    }

    /// Checks a payment without regard to others that spend the same coins. Returns its fee and the
    /// staked coins that it spends.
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

    /// Evicts payments with a lower fee rate until `tx` fits. If that is not possible, evicts
    /// nothing and returns an error.
    fn make_room(&mut self, tx: &Tx, rate: FeeRate) -> Result<Vec<TxId>, TxError> {
        let evicted = self.find_room(tx, rate)?;
        for payment in &evicted {
            self.remove_entry(payment);
        }
        Ok(evicted)
    }

    /// Returns the payments that must be evicted so that `tx` fits.
    fn find_room(&self, tx: &Tx, rate: FeeRate) -> Result<Vec<TxId>, TxError> {
        let ancestors = self.ancestors(tx)?;
        // `FeeRate` sorts higher rates first, so the greater of two has the lower rate.
        let evicted =
            self.payments_to_evict(tx.len(), |other, id| other > &rate && !ancestors.contains(id));
        evicted.ok_or(TxError::Full { got: rate.fee(), bytes: tx.len() })
    }

    /// Returns the payments to evict so that a payment of `bytes` bytes fits: lowest fee rate
    /// first, each with its descendants.
    /// Returns `None` if evicting all that satisfy `may_evict` is not enough.
    fn payments_to_evict(
        &self,
        bytes: usize,
        may_evict: impl Fn(&FeeRate, &TxId) -> bool,
    ) -> Option<Vec<TxId>> {
        let mut evicted = Vec::new();
        let mut chosen = BTreeSet::new();
        let mut bytes_left = self.bytes;
        let mut candidates = self.evictable.iter().rev();
        loop {
            let count = self.len() - evicted.len();
            let fits = bytes_left.saturating_add(bytes) <= self.limits.bytes_max
                && count < self.limits.payments_max;
            if fits {
                return Some(evicted);
            }
            let (_, id) =
                candidates.find(|(rate, id)| may_evict(rate, id) && !chosen.contains(*id))?;
            for payment in self.with_descendants(*id) {
                if chosen.insert(payment) {
                    bytes_left -= self.entry(&payment).tx.len();
                    evicted.push(payment);
                }
            }
        }
    }

    /// Returns the unconfirmed payments on which `tx` depends, or an error if there are too many.
    fn ancestors(&self, tx: &Tx) -> Result<BTreeSet<TxId>, TxError> {
        let unconfirmed_parents = |tx: &Tx| -> Vec<TxId> {
            tx.inputs.iter().map(|input| input.coin.tx).filter(|id| self.contains(id)).collect()
        };
        let mut found = BTreeSet::new();
        let mut stack = unconfirmed_parents(tx);
        while let Some(id) = stack.pop() {
            if !found.insert(id) {
                continue;
            }
            if found.len() > self.limits.ancestors_max {
                return Err(TxError::Ancestors {
                    expected: self.limits.ancestors_max,
                    got: found.len(),
                });
            }
            stack.extend(&self.entry(&id).parents);
        }
        Ok(found)
    }

    /// Returns a payment, followed by all its descendants in breadth-first order.
    fn with_descendants(&self, id: TxId) -> Vec<TxId> {
        let mut found = BTreeSet::from([id]);
        let mut order = alloc::vec![id];
        let mut next = 0;
        while let Some(payment) = order.get(next) {
            next += 1;
            let children: Vec<TxId> = self.entry(payment).children.iter().copied().collect();
            order.extend(children.into_iter().filter(|child| found.insert(*child)));
        }
        order
    }

    fn first_conflict(&self, tx: &Tx) -> Option<(OutPoint, TxId)> {
        tx.inputs.iter().find_map(|input| Some((input.coin, self.spender(&input.coin)?)))
    }

    /// Adds a payment to the indexes. If it comes from a disconnected block, its children may be in
    /// the mempool already.
    fn add_entry(&mut self, id: TxId, tx: Tx, rate: FeeRate, spent_stakes: Vec<OutPoint>) {
        let mut parents = BTreeSet::new();
        for input in &tx.inputs {
            self.spenders.insert(input.coin, id);
            if let Some(parent) = self.entries.get_mut(&input.coin.tx) {
                parent.children.insert(id);
                parents.insert(input.coin.tx);
            }
        }
        let outputs = OutPoint { tx: id, index: 0 }..=OutPoint { tx: id, index: u32::MAX };
        let children: BTreeSet<TxId> =
            self.spenders.range(outputs).map(|(_, child)| *child).collect();
        for child in &children {
            self.entry_mut(child).parents.insert(id);
        }
        self.bytes += tx.len();
        self.by_fee_rate.insert(rate, id);
        self.evictable.insert(rate, id);
        self.entries.insert(
            id,
            Entry { tx, rate, pinned: false, protected: false, spent_stakes, parents, children },
        );
        self.update_protection(id);
    }

    /// Removes a payment, but not its children.
    fn remove_entry(&mut self, id: &TxId) -> Option<Tx> {
        let entry = self.entries.remove(id)?;
        for input in &entry.tx.inputs {
            self.spenders.remove(&input.coin);
        }
        self.bytes -= entry.tx.len();
        self.by_fee_rate.remove(&entry.rate);
        self.evictable.remove(&entry.rate);
        for child in &entry.children {
            self.entry_mut(child).parents.remove(id);
        }
        for parent in &entry.parents {
            self.entry_mut(parent).children.remove(id);
            self.update_protection(*parent);
        }
        Some(entry.tx)
    }

    fn pin(&mut self, id: &TxId) {
        self.entry_mut(id).pinned = true;
        self.update_protection(*id);
    }

    /// Updates whether a payment is protected, and if that changed, does the same for its parents.
    fn update_protection(&mut self, id: TxId) {
        let mut stack = alloc::vec![id];
        while let Some(id) = stack.pop() {
            let entry = self.entry(&id);
            let is_protected =
                entry.pinned || entry.children.iter().any(|child| self.entry(child).protected);
            if is_protected == entry.protected {
                continue;
            }
            stack.extend(&entry.parents);
            let rate = entry.rate;
            self.entry_mut(&id).protected = is_protected;
            if is_protected {
                self.evictable.remove(&rate);
            } else {
                self.evictable.insert(rate, id);
            }
        }
    }

    fn entry(&self, id: &TxId) -> &Entry {
        self.entries.get(id).expect("the indexes contain only payments in the mempool")
    }

    fn entry_mut(&mut self, id: &TxId) -> &mut Entry {
        self.entries.get_mut(id).expect("the indexes contain only payments in the mempool")
    }
}

/// A view of the coins in a state and of the outputs that payments in a mempool create. It includes
/// coins that these payments spend; [`Mempool::spender`] tells which are spent.
#[derive(Clone, Copy, Debug)]
pub struct MempoolCoinView<'a> {
    pool: &'a Mempool,
    state: &'a State,
}

impl CoinView for MempoolCoinView<'_> {
    fn coin(&self, outpoint: &OutPoint) -> Option<Coin> {
        if (self.state.is_loaded(outpoint) || !self.pool.contains(&outpoint.tx))
            && let Some(coin) = self.state.coin(outpoint)
        {
            return Some(coin);
        }
        let tx = self.pool.get(&outpoint.tx)?;
        let output = *tx.outputs.get(outpoint.index as usize)?;
        Some(Coin { output, height: self.next_height(), coinbase: false })
    }
}

impl MempoolCoinView<'_> {
    /// Returns whether memory tells if the coin exists. Outputs of unconfirmed payments are not on
    /// disk.
    fn is_known(&self, outpoint: &OutPoint) -> bool {
        self.state.is_loaded(outpoint) || self.pool.contains(&outpoint.tx)
    }

    fn next_height(&self) -> Height {
        self.state.height().next()
    }
}

#[cfg(test)]
mod tests;
