//! The pool of transactions: those that wait for a block, and those of this node's user.
//!
//! An accepted transaction must survive a crash, and it must reach other peers although gossip may
//! lose it. So it is on disk before it is acknowledged, and it is offered to the neighbours again
//! until it is confirmed or conflicts with a confirmed transaction. That also holds for one that a
//! higher fee has replaced: it returns to the mempool when its UTXOs are free again.

mod arrivals;
mod batches;
mod fetcher;
mod local_txs;
mod relay;
#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Block, Height, Mempool, MempoolLimits, OutPoint, Tx, TxError, TxId};
use synod_machine::Time;

use self::arrivals::Arrivals;
use self::batches::Batches;
use self::fetcher::Fetcher;
pub(crate) use self::local_txs::LocalTxs;
pub(crate) use self::relay::send_payments;
use crate::about::HeaderProof;
use crate::chain::PaymentRoute;
use crate::interface::{Effects, Event, SubmitError, Timer};
use crate::record::{Record, TxStatus};
use crate::store::ChainStore;

/// The maximum number of accepted transactions that are not in a block. Further transactions are
/// refused.
const UNCONFIRMED_MAX: usize = 100_000;
/// The maximum number of confirmed transactions that are kept. If there are more, the oldest go
/// before they are [deep enough](FINAL_DEPTH), and a reorganisation stores them again.
const CONFIRMED_MAX: usize = if cfg!(test) { 30 } else { 10_000 };
// The status of all of them fits into one record.
const _: () =
    assert!(45 * (UNCONFIRMED_MAX + CONFIRMED_MAX) < <Record as synod_machine::Wire>::BYTES_MAX);
/// A transaction is removed from disk when the block that confirms it, or conflicts with it, lies
/// this deep below the tip. A deeper reorganisation stores a confirmed transaction again. It does
/// not bring back a conflicting one: the user was told of the conflict, and may have paid again.
const FINAL_DEPTH: u64 = 100;
/// The same where blocks are final at once. The transaction stays for some blocks, because the user
/// may ask for its status.
const FINAL_DEPTH_CERTIFIED: u64 = 10;
/// How often pending transactions are offered to the neighbours again.
const OFFER_INTERVAL: Duration = Duration::from_secs(15);
/// The time between the messages of one offer, if it has more transactions than fit into one. The
/// neighbours fetch those that they lack meanwhile.
const OFFER_PART_INTERVAL: Duration = Duration::from_secs(1);

/// The transactions that a replica knows.
#[derive(Debug)]
pub(crate) struct PaymentPool {
    mempool: Mempool,
    local: LocalTxs,
    /// Whether the mempool is known to contain all open transactions of `local`. Then a new tip
    /// need not look at them.
    has_all_open: bool,
    /// The open transactions of `local` that a higher fee has replaced, and their descendants.
    replaced: Vec<Tx>,
    /// Whether confirmed transactions may have left `local` before they were deep enough.
    has_forgotten: bool,
    /// Empty unless the chain has validators, because only they propose in order of arrival.
    arrivals: Arrivals,
    /// The transactions of disconnected blocks, the last of the chain first. They return to the
    /// mempool.
    disconnected: Vec<Tx>,
    /// Empty unless transactions travel in batches, or are announced.
    batches: Batches,
    /// `None` until a neighbour announces a transaction.
    fetcher: Option<Box<Fetcher>>,
    /// When the transactions of this node's user are offered again.
    offer_at: Option<Time>,
    /// The deadline of [`Timer::Offer`]: the next offer, batch or end of a request.
    timer_at: Option<Time>,
    /// The transactions that the current offer has yet to name, the last one first.
    unoffered: Vec<TxId>,
    /// While the transactions of this node's user are held back ([`on_demand`](crate::on_demand)):
    /// all others. The engine sees only these.
    released: Option<Box<Mempool>>,
    /// Until the start: those in `local` that this node has acknowledged as a light client.
    relayed: Vec<Tx>,
}

impl PaymentPool {
    /// A pool with the transactions of this node's user, which are not in the mempool yet.
    pub(crate) fn restore(mempool: Mempool, local: LocalTxs, relayed: Vec<Tx>) -> Self {
        Self {
            mempool,
            has_forgotten: local.len() >= CONFIRMED_MAX,
            local,
            has_all_open: false,
            replaced: Vec::new(),
            arrivals: Arrivals::default(),
            disconnected: Vec::new(),
            batches: Batches::default(),
            fetcher: None,
            offer_at: None,
            timer_at: None,
            unoffered: Vec::new(),
            released: None,
            relayed,
        }
    }

    /// Moves the records of a light client's transactions to those of a full node.
    pub(crate) fn adopt_relayed(&mut self, out: &mut Effects) {
        for tx in core::mem::take(&mut self.relayed) {
            let id = tx.id();
            out.persist(Record::payment_key(id), Record::Payment(tx));
            out.forget(Record::relayed_key(id));
        }
    }

    pub(crate) const fn is_holding(&self) -> bool {
        self.released.is_some()
    }

    /// Holds the transactions of this node's user, or releases and returns them.
    pub(crate) fn hold(&mut self, is_holding: bool) -> Vec<Tx> {
        self.released = is_holding.then(|| Box::new(Mempool::new(MempoolLimits::default())));
        if is_holding {
            return Vec::new();
        }
        let open = self.local.open().filter(|tx| self.mempool.contains(&tx.id()));
        // A transaction is requested after those that it depends on.
        let ids = self.with_parents(open, usize::MAX);
        ids.iter().for_each(|id| self.arrivals.insert(*id));
        ids.iter().filter_map(|id| self.mempool.get(id).cloned()).collect()
    }

    pub(crate) const fn mempool(&self) -> &Mempool {
        &self.mempool
    }

    /// The transactions that are not held back.
    pub(crate) const fn released(&self) -> &Mempool {
        if let Some(released) = &self.released { released } else { &self.mempool }
    }

    /// The transactions of this node's user.
    pub(crate) const fn local(&self) -> &LocalTxs {
        &self.local
    }

    /// The transactions in the mempool in the order of their arrival.
    pub(crate) fn oldest_first(&self) -> impl Iterator<Item = &Tx> {
        self.arrivals.oldest_first().filter_map(|id| self.mempool.get(id))
    }

    /// Those that have arrived since the last call with this `cursor`.
    pub(crate) fn arrived_since(&self, cursor: &mut u64) -> impl Iterator<Item = &Tx> + use<'_> {
        self.arrivals.since(cursor).filter_map(|id| self.mempool.get(id))
    }

    /// All but the transactions at the beginning that are also at the beginning of `skipped`.
    /// These are not looked up.
    pub(crate) fn oldest_after<'a>(
        &self,
        skipped: impl Iterator<Item = &'a Tx>,
    ) -> impl Iterator<Item = &Tx> {
        let count = self
            .arrivals
            .oldest_first()
            .zip(skipped)
            .take_while(|(id, tx)| **id == tx.id())
            .count();
        self.arrivals.oldest_first().skip(count).filter_map(|id| self.mempool.get(id))
    }

    /// The number of transactions whose order of arrival is known. Some may have left the mempool
    /// since.
    pub(crate) fn arrivals_count(&self) -> usize {
        self.arrivals.len()
    }

    /// Prepares what the engine sees: forgets the oldest arrivals that are no longer in the
    /// mempool, and updates the released transactions.
    pub(crate) fn refresh(&mut self, store: &ChainStore) {
        self.arrivals.trim(|id| self.mempool.contains(id));
        let Some(released) = &self.released else { return };
        let is_current = self.oldest_first().count() == released.len()
            && self.oldest_first().all(|tx| released.contains(&tx.id()));
        if !is_current {
            let mut released = Mempool::new(MempoolLimits::default());
            for tx in self.oldest_first() {
                // A transaction that depends on a held one waits for it.
                let _ = released.insert(store.state(), store.rules(), tx.clone(), true);
            }
            self.released = Some(Box::new(released));
        }
    }

    /// Adds a transaction to the mempool, and reports the conflict if it is a double spend. A
    /// `pinned` transaction is never dropped to make room. If the mempool already contains the
    /// transaction, this can only pin it.
    pub(crate) fn add(
        &mut self,
        store: &ChainStore,
        tx: Tx,
        pinned: bool,
        out: &mut Effects,
    ) -> Result<(), TxError> {
        let id = tx.id();
        let was_in_mempool = self.mempool.contains(&id);
        let last_conflict = self.last_conflict();
        match self.mempool.insert(store.state(), store.rules(), tx, pinned) {
            Ok(_) if was_in_mempool => Ok(()),
            Ok(evicted) => {
                self.has_all_open &= evicted.is_empty();
                out.emit(Event::Pooled(id));
                if self.last_conflict() != last_conflict {
                    let replaced = self.mempool.conflicts().filter(|it| it.kept == id);
                    replaced.for_each(|conflict| out.emit(Event::Conflict(conflict.clone())));
                }
                if !pinned || !self.is_holding() {
                    self.note_arrival(store, id);
                }
                if !evicted.is_empty() && store.headers.chain.replaces_by_fee() {
                    self.return_replaced(store, &evicted, out);
                }
                Ok(())
            }
            Err(error) => {
                // The mempool stores each conflict once, so a known conflict is not reported again.
                if let Some(conflict) = self.mempool.conflicts().last()
                    && self.last_conflict() != last_conflict
                {
                    out.emit(Event::Conflict(conflict.clone()));
                }
                Err(error)
            }
        }
    }

    /// Returns replaced transactions to the mempool if their replacements are among those that have
    /// just left it. One whose UTXOs are on disk waits for the next tip.
    fn return_replaced(&mut self, store: &ChainStore, evicted: &[TxId], out: &mut Effects) {
        let mut replaced = core::mem::take(&mut self.replaced);
        replaced.extend(evicted.iter().filter_map(|id| self.local.get(id).cloned()));
        // A transaction may precede its parent, so repeat while any returns.
        let mut count = usize::MAX;
        while replaced.len() < count {
            count = replaced.len();
            replaced.retain(|tx| {
                let is_free = tx.inputs.iter().all(|it| self.mempool.spender(&it.coin).is_none())
                    && store.unloaded_coins(&self.mempool, [tx]).is_empty();
                !is_free || self.add(store, tx.clone(), true, out).is_err()
            });
        }
        self.replaced.extend(replaced);
    }

    fn note_arrival(&mut self, store: &ChainStore, id: TxId) {
        if store.headers.chain.has_validators() {
            self.arrivals.insert(id);
        }
    }

    fn last_conflict(&self) -> Option<(OutPoint, TxId)> {
        self.mempool.conflicts().last().map(|conflict| (conflict.coin, conflict.seen.id()))
    }

    /// Accepts a transaction of this node's user. Returns whether other peers have to learn of it.
    pub(crate) fn submit(
        &mut self,
        store: &ChainStore,
        tx: &Tx,
        out: &mut Effects,
    ) -> Result<bool, SubmitError> {
        match self.local.status(&tx.id()) {
            Some(TxStatus::Confirmed(_) | TxStatus::Open) => return Ok(false),
            Some(TxStatus::Conflicted(_)) | None => {}
        }
        if !store.is_settled() {
            return Err(SubmitError::Loading);
        }
        if let Some(violation) = &store.headers.violation {
            return Err(SubmitError::Halted { height: violation.height });
        }
        let got = self.local.unconfirmed_count();
        if got >= UNCONFIRMED_MAX {
            return Err(SubmitError::TooMany { expected: UNCONFIRMED_MAX, got });
        }
        let was_in_mempool = self.mempool.contains(&tx.id());
        self.add(store, tx.clone(), true, out)?;
        self.persist_with_parents(tx.clone(), out);
        Ok(!was_in_mempool)
    }

    /// Writes an accepted transaction to disk, with the unconfirmed transactions that it depends
    /// on. Without these, the transaction could not return to the mempool after a restart. The
    /// mempool limits their number.
    fn persist_with_parents(&mut self, tx: Tx, out: &mut Effects) {
        let mut pending = alloc::vec![tx];
        while let Some(tx) = pending.pop() {
            let id = tx.id();
            if self.local.contains(&id) {
                continue;
            }
            pending.extend(
                tx.inputs.iter().filter_map(|input| self.mempool.get(&input.coin.tx).cloned()),
            );
            out.persist(Record::payment_key(id), Record::Payment(tx.clone()));
            self.local.insert(tx);
        }
    }

    /// Removes the transactions that a connected block confirms or conflicts with, and reports the
    /// conflicts.
    pub(crate) fn on_connected(&mut self, block: &Block, out: &mut Effects) {
        let conflicted = self.mempool.remove_for_block(block).conflicted;
        if !conflicted.is_empty() {
            self.has_all_open = false;
            let confirmed: BTreeSet<TxId> = block.payments().iter().map(Tx::id).collect();
            for conflict in self.mempool.conflicts() {
                if confirmed.contains(&conflict.kept) && conflicted.contains(&conflict.seen.id()) {
                    out.emit(Event::Conflict(conflict.clone()));
                }
            }
        }
        self.local.on_connected(block, &conflicted);
        for id in self.local.remove_oldest_confirmed(CONFIRMED_MAX) {
            self.has_forgotten = true;
            out.forget(Record::payment_key(id));
        }
    }

    pub(crate) fn on_disconnected(&mut self, block: &Block, out: &mut Effects) {
        // Any of them may be this user's, so the next blocks have to decide them again.
        for tx in block.payments().iter().filter(|_| self.has_forgotten) {
            if !self.local.contains(&tx.id()) {
                out.persist(Record::payment_key(tx.id()), Record::Payment(tx.clone()));
                self.local.insert(tx.clone());
            }
        }
        self.disconnected.extend(block.payments().iter().rev().cloned());
        self.local.on_disconnected(block);
        self.has_all_open = false;
    }

    /// Updates the pool once the best chain is active: returns the transactions of disconnected
    /// blocks and the open transactions of this node's user to the mempool, and forgets
    /// transactions that were decided long ago.
    pub(crate) fn on_tip(&mut self, store: &ChainStore, has_disconnected: bool, out: &mut Effects) {
        self.replaced.clear();
        if has_disconnected {
            self.return_disconnected(store, out);
        }
        if self.local.len() == 0 {
            return;
        }
        let is_certified =
            store.headers.chain.rule().proof() == HeaderProof::Finality && store.has_reached_era();
        let final_depth = if is_certified { FINAL_DEPTH_CERTIFIED } else { FINAL_DEPTH };
        if let Some(height) = store.state().height().0.checked_sub(final_depth) {
            for id in self.local.remove_decided(Height(height)) {
                out.forget(Record::payment_key(id));
            }
        }
        let missing = self.missing().cloned().collect();
        self.has_all_open = true;
        self.add_all(store, missing, out);
    }

    /// The open transactions of this node's user that are not in the mempool.
    fn missing(&self) -> impl Iterator<Item = &Tx> {
        let open = (!self.has_all_open).then(|| self.local.open()).into_iter().flatten();
        open.filter(|tx| !self.mempool.contains(&tx.id()))
    }

    /// The transactions of this node's user that are neither confirmed nor in the mempool.
    pub(crate) fn displaced(&self) -> impl Iterator<Item = &Tx> {
        self.local.conflicted().chain(self.missing())
    }

    /// The transactions that [`on_tip`](Self::on_tip) checks.
    pub(crate) fn unchecked(&self, has_disconnected: bool) -> impl Iterator<Item = &Tx> {
        let all = has_disconnected.then(|| self.mempool.iter().chain(&self.disconnected));
        self.missing().chain(all.into_iter().flatten())
    }

    /// Returns the transactions of disconnected blocks to the mempool, and writes them to disk. A
    /// restart would lose them otherwise. The user may have seen them confirmed, and accepted
    /// transactions may depend on them. Any of them may be an accepted transaction that was removed
    /// from disk, so none is dropped for want of room.
    fn return_disconnected(&mut self, store: &ChainStore, out: &mut Effects) {
        let mut txs = core::mem::take(&mut self.disconnected);
        txs.reverse();
        self.mempool.check_signatures_ahead(store.state(), store.rules(), &txs);
        for id in self.mempool.revalidate(store.state(), store.rules(), txs, |_| true).returned {
            self.note_arrival(store, id);
            if let Some(tx) = self.mempool.get(&id).cloned() {
                self.persist_with_parents(tx, out);
            }
        }
    }

    /// Adds transactions to the mempool. They may be in any order: a transaction may precede the
    /// one whose output it spends.
    fn add_all(&mut self, store: &ChainStore, mut txs: Vec<Tx>, out: &mut Effects) {
        loop {
            let count = txs.len();
            self.mempool.check_signatures_ahead(store.state(), store.rules(), &txs);
            txs.retain(|tx| self.add(store, tx.clone(), true, out).is_err());
            if txs.is_empty() || txs.len() == count {
                self.has_all_open &= txs.is_empty();
                if store.headers.chain.replaces_by_fee() {
                    self.replaced.extend(txs);
                }
                return;
            }
        }
    }

    /// [`Timer::Offer`] has fired. Returns whether it is time for an offer.
    pub(crate) fn on_timer(&mut self) -> bool {
        let fired_for = self.timer_at.take();
        self.offer_at.take_if(|at| Some(*at) == fired_for).is_some()
    }

    /// Sets the timer of the next offer, if a transaction of this node's user has to be offered.
    pub(crate) fn set_offer_timer(&mut self, now: Time, store: &ChainStore, out: &mut Effects) {
        if self.offer_at.is_none() && self.has_offers(store) {
            let interval =
                if self.unoffered.is_empty() { offer_interval(store) } else { OFFER_PART_INTERVAL };
            self.offer_at = Some(now + interval);
        }
        self.set_timer(out);
    }

    fn set_timer(&mut self, out: &mut Effects) {
        let batch_at = self.batches.deadline(self.mempool.bundling());
        let retry_at = self.fetcher.as_ref().and_then(|fetcher| fetcher.deadline());
        let next = [self.offer_at, batch_at, retry_at].into_iter().flatten().min();
        if let Some(at) = next.filter(|at| self.timer_at.is_none_or(|set| *at < set)) {
            self.timer_at = Some(at);
            out.set(Timer::Offer, at);
        }
    }

    /// Transactions that go to the leader are [forwarded](crate::committee::forwarding) again
    /// instead.
    fn has_offers(&self, store: &ChainStore) -> bool {
        let reaches_all = store.headers.chain.payment_route().reaches_all();
        self.local.has_open() && reaches_all && !store.headers.is_halted()
    }

    /// Asserts that the transactions of this node's user will be offered again until they are
    /// decided.
    pub(crate) fn check(&self, store: &ChainStore) {
        assert!(
            self.timer_at.is_some() || !store.is_settled() || !self.has_offers(store),
            "an open transaction must have a timer"
        );
        // One transaction is checked, because this runs after each step.
        let is_pooled = |tx: &Tx| self.mempool.contains(&tx.id());
        assert!(
            !self.has_all_open || self.local.any_open().is_none_or(is_pooled),
            "an open transaction must be in the mempool"
        );
    }

    /// The ids of those `payments` that are still in the mempool. Each follows the unconfirmed
    /// transactions that it depends on, because a receiver refuses a transaction if these are
    /// missing. Returns at most `count_max` ids.
    pub(crate) fn with_parents<'a>(
        &self,
        payments: impl Iterator<Item = &'a Tx>,
        count_max: usize,
    ) -> Vec<TxId> {
        let mut ids = Vec::new();
        let mut chosen = BTreeSet::new();
        for tx in payments {
            let mut pending = alloc::vec![(tx.id(), false)];
            while let Some((id, are_parents_chosen)) = pending.pop() {
                let Some(tx) = self.mempool.get(&id).filter(|_| !chosen.contains(&id)) else {
                    continue;
                };
                if are_parents_chosen {
                    chosen.insert(id);
                    ids.push(id);
                } else {
                    pending.push((id, true));
                    pending.extend(tx.inputs.iter().map(|input| (input.coin.tx, false)));
                }
            }
            if ids.len() >= count_max {
                break;
            }
        }
        ids.truncate(count_max);
        ids
    }
}

/// The time between offers. An announced transaction is not offered again before a block was due,
/// or the offers of a slow chain would outweigh its announcements.
fn offer_interval(store: &ChainStore) -> Duration {
    let chain = &store.headers.chain;
    if chain.payment_route() == PaymentRoute::Announce && !chain.about().is_final() {
        OFFER_INTERVAL.max(chain.block_time())
    } else {
        OFFER_INTERVAL
    }
}
