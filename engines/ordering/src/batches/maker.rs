//! Puts this validator's share of the mempool into batches.
//!
//! With the dissemination `leader`, that is all transactions, because each validator keeps those of
//! its clients. Otherwise all validators have all transactions, and divide them by their payers'
//! keys. A transaction that its validator neglects is taken by all.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use synod_consensus::engine::{Context, IdSet, PaymentRoute, Tx, TxId, ValidatorId};

use super::{Batch, BatchId, BatchLimits, Batches};

/// How many of the oldest transactions are taken if they are neglected.
const NEGLECTED_MAX: usize = 512;

/// For how many ticks a transaction is left to another validator that has put it into a batch.
const TRUST_TICKS: u32 = 8;

#[derive(Debug)]
pub(crate) struct Maker {
    limits: BatchLimits,
    /// See [`Context::new_payments`].
    cursor: u64,
    queue: VecDeque<Tx>,
    /// The length of the queue, in which a bundle counts as all its transactions.
    queued_bytes: usize,
    /// The transactions in the queue and in open batches.
    taken: IdSet<TxId>,
    /// The own batches that wait for their blocks, with lengths that count in the same way.
    open: BTreeMap<BatchId, usize>,
    open_bytes: usize,
    /// The sum of those lengths.
    ahead_bytes: usize,
    /// How many validators have sent nothing between the last two ticks.
    silent: usize,
    /// The mempool's oldest transaction at the last tick.
    oldest: Option<TxId>,
    /// The last committed round at the first tick at which it was the oldest.
    oldest_round: u64,
    /// For how many ticks it has been the oldest, without those in which nothing could be ordered.
    oldest_ticks: u32,
    made: u64,
}

/// How far the order has come at a tick.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    pub(crate) is_stuck: bool,
    /// The last committed round.
    pub(crate) round: u64,
    /// For how many rounds a transaction may have to wait until its validator proposes.
    pub(crate) rounds_until_turn: u64,
}

impl Maker {
    pub(crate) fn new(limits: BatchLimits) -> Self {
        Self {
            limits,
            cursor: 0,
            queue: VecDeque::new(),
            queued_bytes: 0,
            taken: IdSet::default(),
            open: BTreeMap::new(),
            open_bytes: 0,
            ahead_bytes: 0,
            silent: 0,
            oldest: None,
            oldest_round: 0,
            oldest_ticks: 0,
            made: 0,
        }
    }

    /// Whether there are transactions for a batch, and room for it.
    pub(crate) fn is_ready(&self) -> bool {
        !self.queue.is_empty() && self.has_room()
    }

    const fn has_room(&self) -> bool {
        self.open_bytes < self.limits.open_bytes_max && !self.is_too_far_ahead()
    }

    /// See [`BatchLimits::ahead_bytes_max`].
    pub(crate) const fn is_too_far_ahead(&self) -> bool {
        self.ahead_bytes >= self.limits.ahead_bytes_max.saturating_mul(1 + self.silent)
    }

    pub(crate) const fn set_silent(&mut self, validators: usize) {
        self.silent = validators;
    }

    /// Whether the waiting transactions fill a batch.
    pub(crate) const fn is_full(&self) -> bool {
        self.queued_bytes >= self.limits.full_bytes
    }

    /// The number of transactions that wait because too many bytes of own batches are open.
    pub(crate) fn held_back_count(&self) -> usize {
        if self.has_room() { 0 } else { self.queue.len() }
    }

    pub(crate) fn take_new_payments(
        &mut self,
        me: ValidatorId,
        validators: usize,
        cx: &Context<'_>,
    ) {
        let mut new = cx.new_payments(&mut self.cursor).peekable();
        if new.peek().is_none() || cx.chain().payment_route() == PaymentRoute::Leader {
            return new.for_each(|tx| self.take(tx, cx));
        }
        let connected = cx.connected();
        let owner = |tx: &Tx| {
            let first = usize::from(tx.inputs.first()?.key.0.0[0]);
            let mut turns =
                (first..first + validators).map(|it| ValidatorId((it % validators) as u8));
            turns.find(|it| *it == me || connected.contains(it))
        };
        new.filter(|tx| owner(tx) == Some(me)).for_each(|tx| self.take(tx, cx));
    }

    pub(crate) fn on_tick(&mut self, pace: Pace, batches: &Batches, cx: &Context<'_>) {
        let oldest = cx.oldest_payments().next().map(Tx::id);
        if core::mem::replace(&mut self.oldest, oldest) != oldest {
            self.oldest_round = pace.round;
            self.oldest_ticks = 0;
        } else if !pace.is_stuck && pace.round >= self.oldest_round + pace.rounds_until_turn {
            self.oldest_ticks = self.oldest_ticks.saturating_add(1);
            let trusted = batches.payments().filter(|_| self.oldest_ticks < TRUST_TICKS);
            let trusted: IdSet<TxId> = trusted.map(Tx::id).collect();
            let neglected = cx.oldest_payments().take(NEGLECTED_MAX);
            neglected.filter(|tx| !trusted.contains(&tx.id())).for_each(|tx| self.take(tx, cx));
        }
        // While there is no room, the queue must not outgrow the mempool.
        self.queue.retain(|tx| cx.mempool().contains(&tx.id()) || !self.taken.remove(&tx.id()));
        self.queued_bytes = self.queue.iter().map(|tx| room_for(tx, cx)).sum();
    }

    pub(crate) fn next_batch(&mut self, cx: &Context<'_>) -> Option<Batch> {
        if !self.is_ready() {
            return None;
        }
        let mut payments = Vec::new();
        let mut room = self.limits.full_bytes;
        let queued_before = self.queued_bytes;
        while let Some(tx) = self.queue.front() {
            let bytes = room_for(tx, cx);
            // A bundle may be longer than a batch.
            if bytes > room && !payments.is_empty() {
                break;
            }
            room = room.saturating_sub(bytes);
            self.queued_bytes -= bytes;
            payments.extend(self.queue.pop_front());
        }
        self.made += 1;
        let batch =
            Batch::new(cx.extra.rotate_left(32) ^ cx.now.0.wrapping_add(self.made), payments);
        let bytes = queued_before - self.queued_bytes;
        self.open.insert(batch.id, bytes);
        self.ahead_bytes += bytes;
        self.open_bytes += batch.bytes;
        Some(batch)
    }

    /// The blocks of a batch's commit are in the chain. Its transactions that are still in the
    /// mempool were dropped, perhaps for a parent that came later, and are batched again.
    pub(crate) fn on_done(&mut self, batch: &Batch, cx: &Context<'_>) {
        let Some(bytes) = self.open.remove(&batch.id) else { return };
        self.ahead_bytes -= bytes;
        self.open_bytes -= batch.bytes;
        for tx in batch.payments.iter() {
            self.taken.remove(&tx.id());
            cx.mempool().get(&tx.id()).into_iter().for_each(|tx| self.take(tx, cx));
        }
    }

    /// Queues a transaction after the unconfirmed ones that it depends on. The mempool limits
    /// these.
    fn take(&mut self, tx: &Tx, cx: &Context<'_>) {
        let is_free = |id: &TxId| cx.mempool().contains(id) && !self.taken.contains(id);
        if tx.inputs.iter().any(|input| is_free(&input.coin.tx)) {
            cx.with_parents([tx].into_iter()).iter().for_each(|tx| self.enqueue(tx, cx));
        } else {
            self.enqueue(tx, cx);
        }
    }

    fn enqueue(&mut self, tx: &Tx, cx: &Context<'_>) {
        if self.taken.insert(tx.id()) {
            self.queued_bytes += room_for(tx, cx);
            self.queue.push_back(tx.clone());
        }
    }
}

fn room_for(tx: &Tx, cx: &Context<'_>) -> usize {
    cx.chain().bundling().room_for(tx)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_validator_sends_two_timeouts_of_batches_ahead_and_as_much_for_each_silent_one() {
        for (batch_bytes, silent, bound) in
            [(500_000, 0, 50_000_000), (500_000, 2, 150_000_000), (1_000, 0, 16 << 20)]
        {
            let mut maker = Maker::new(BatchLimits::new(Some(batch_bytes), 50, 10));
            maker.set_silent(silent);
            maker.ahead_bytes = bound - 1;
            assert!(maker.has_room(), "{bound}");
            maker.ahead_bytes = bound;
            assert!(!maker.has_room(), "{bound}");
        }
    }
}
