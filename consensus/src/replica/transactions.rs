//! Accepts transactions from the node's user and from neighbours, and disseminates them.

use synod_ledger::{Block, ReplacementError, Tx, TxError, TxId};
use synod_machine::{Out, PeerId, Time};

use super::Replica;
use crate::chain::PaymentRoute;
use crate::contract::ChainEvent;
use crate::interface::SubmitError;

impl Replica {
    /// Why a transaction of this node's user does not replace those with which it conflicts. `None`
    /// if it does, or has no conflict.
    pub fn replacement_refusal(&self, tx: &Tx) -> Option<ReplacementError> {
        let spenders = || tx.inputs.iter().filter_map(|input| self.mempool().spender(&input.coin));
        let original = match self.mempool().originals(self.state(), self.store.rules(), tx) {
            Ok(originals) => originals.into_iter().find(|id| self.is_taken(id)),
            Err(ReplacementError::Off) if self.chain().replaces_by_fee() => spenders().next(),
            Err(error) => return Some(error),
        };
        original.map(|original| ReplacementError::Taken { original })
    }

    /// Whether the engine has taken a transaction from the mempool, for a proposal.
    fn is_taken(&self, id: &TxId) -> bool {
        if self.chain().spreads_payments() {
            return self.pool.released().contains(id);
        }
        let has_it = |block: &Block| block.payments().iter().any(|tx| tx.id() == *id);
        self.engine.proposals().iter().any(|block| has_it(block))
            || self.decided().into_iter().any(has_it)
    }

    /// Accepts a transaction of this node's user and sends it to others.
    pub(super) fn submit(
        &mut self,
        now: Time,
        tx: Tx,
        out: &mut Out<Self>,
    ) -> Result<TxId, SubmitError> {
        let id = tx.id();
        if self.chain().replaces_by_fee()
            && self.pool.local().status(&id).is_none()
            && let Some(ReplacementError::Taken { .. }) = self.replacement_refusal(&tx)
            && let Some((coin, kept)) = tx
                .inputs
                .iter()
                .find_map(|input| Some((input.coin, self.mempool().spender(&input.coin)?)))
        {
            return Err(TxError::Conflict { coin, kept }.into());
        }
        if self.pool.submit(&self.store, &tx, out)? && !self.pool.is_holding() {
            self.spread(now, tx, None, out);
        }
        Ok(id)
    }

    /// Accepts a transaction that a neighbour wants to have in a block.
    pub(super) fn on_requested_payment(
        &mut self,
        now: Time,
        from: PeerId,
        tx: Tx,
        out: &mut Out<Self>,
    ) {
        let is_ready = self.is_settled() && !self.store.headers.is_halted();
        if is_ready && !self.mempool().contains(&tx.id()) {
            match self.pool.add(&self.store, tx.clone(), false, out) {
                Ok(()) => self.spread(now, tx, Some(from), out),
                Err(error) => out.reject(from, error.reason()),
            }
        }
    }

    /// Disseminates a transaction that is new in the mempool. `from` is the neighbour that has
    /// sent it, if any.
    pub(super) fn spread(&mut self, now: Time, tx: Tx, from: Option<PeerId>, out: &mut Out<Self>) {
        self.tell(now, ChainEvent::Pooled(&tx), out);
        match self.chain().payment_route() {
            PaymentRoute::Announce | PaymentRoute::Batches | PaymentRoute::Gossip => {
                self.pool.pass_on(&self.store, tx, from, out);
            }
            PaymentRoute::Leader => self.forward(&tx, from, out),
        }
    }

    /// Offers the pending transactions of this node's user again. It sends their ids to the
    /// neighbours, because gossip would drop a repeated item.
    pub(super) fn on_offer(&mut self, now: Time, out: &mut Out<Self>) {
        if self.pool.on_timer() && !self.pool.is_holding() {
            self.pool.offer(self.peers(), out);
            self.publish_open_payments(out);
        }
        self.pool.send_batch(now, &self.store, &self.downloader.neighbours, out);
        self.pool.set_offer_timer(now, &self.store, out);
    }
}
