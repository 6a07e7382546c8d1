//! Accepts transactions from the node's user and from neighbours, and disseminates them.

use synod_ledger::{Tx, TxId};
use synod_machine::{Out, PeerId, Time};

use crate::PaymentRoute;
use crate::engine::ChainEvent;

use super::{Replica, SubmitError};

impl Replica {
    /// Accepts a transaction of this node's user and sends it to others.
    pub(super) fn submit(
        &mut self,
        now: Time,
        tx: Tx,
        out: &mut Out<Self>,
    ) -> Result<TxId, SubmitError> {
        let id = tx.id();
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
