//! Transactions of other peers: gossiped ones, batches, and those that new neighbours exchange.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use synod_ledger::{PublicKey, TX_BYTES_MAX, Tx, TxError, TxId};
use synod_machine::{Out, PeerId, Protocol, Reject, Time};

use super::PaymentPool;
use crate::message::{Batch, INVENTORY_MAX, PAYMENTS_BYTES_MAX};
use crate::store::ChainStore;
use crate::sync::Neighbours;
use crate::{Event, GossipItem, GossipVerdict, Message, PaymentRoute, Replica};

/// Whether transactions are exchanged between neighbours now. On some chains they are sent to those
/// who make blocks.
fn is_exchanging(store: &ChainStore) -> bool {
    store.is_settled() && store.headers.chain.payment_route().reaches_all()
}

fn is_batching(store: &ChainStore) -> bool {
    store.headers.chain.payment_route() == PaymentRoute::Batches
}

impl PaymentPool {
    pub(crate) fn on_gossiped(
        &mut self,
        store: &ChainStore,
        from: PeerId,
        tx: Tx,
        out: &mut Out<Replica>,
    ) -> GossipVerdict {
        if self.mempool.contains(&tx.id()) || !is_exchanging(store) {
            return GossipVerdict::Ignore;
        }
        match self.add(store, tx, false, out) {
            Ok(()) => GossipVerdict::Accept,
            Err(error) => GossipVerdict::refuse(from, error.reason(), out),
        }
    }

    /// Passes on a transaction that is new in the mempool, if the dissemination reaches all peers.
    pub(crate) fn pass_on(
        &mut self,
        store: &ChainStore,
        tx: Tx,
        from: Option<PeerId>,
        out: &mut Out<Replica>,
    ) {
        if is_batching(store) {
            self.batches.push(tx, from.as_slice());
        } else {
            out.emit(Event::Publish(GossipItem::Payment(tx)));
        }
    }

    /// Sends the next batch if it is due. Only full nodes get it, and only they have a tip.
    pub(crate) fn send_batch(
        &mut self,
        now: Time,
        store: &ChainStore,
        neighbours: &Neighbours,
        out: &mut Out<Replica>,
    ) {
        match self.batches.deadline(self.mempool.bundling()) {
            Some(at) if at <= now => {
                let full = neighbours.iter().filter(|it| it.best_tip(store.tree()).is_some());
                self.batches.send(now, full.map(|it| it.peer), out);
            }
            Some(_) => self.set_timer(out),
            None => {}
        }
    }

    /// Tells a new neighbour about the transactions of this node's user, and then about the best of
    /// the mempool.
    pub(crate) fn on_peer_up(&self, peer: PeerId, out: &mut Out<Replica>) {
        let mut ids = self.with_parents(self.local.open(), INVENTORY_MAX);
        let local: BTreeSet<TxId> = ids.iter().copied().collect();
        let others_max = INVENTORY_MAX - ids.len();
        ids.extend(self.mempool.ids().filter(|id| !local.contains(id)).take(others_max));
        if !ids.is_empty() {
            out.send(peer, Message::Pool(ids));
        }
    }

    /// Offers the transactions of this node's user to the neighbours again, or those that did not
    /// fit into the last message.
    pub(crate) fn offer(&mut self, peers: Vec<PeerId>, out: &mut Out<Replica>) {
        if self.unoffered.is_empty() {
            self.unoffered = self.with_parents(self.local.open(), usize::MAX);
            self.unoffered.reverse();
        }
        let mut ids = self.unoffered.split_off(self.unoffered.len().saturating_sub(INVENTORY_MAX));
        ids.reverse();
        // Some may have been confirmed since the offer began.
        ids.retain(|id| self.mempool.contains(id));
        if !ids.is_empty() {
            out.broadcast(peers, Message::Pool(ids));
        }
    }

    pub(crate) fn on_pool(
        &self,
        store: &ChainStore,
        neighbours: &mut Neighbours,
        from: PeerId,
        ids: &[TxId],
        out: &mut Out<Replica>,
    ) {
        if !is_exchanging(store) {
            return;
        }
        let missing: BTreeSet<TxId> =
            ids.iter().filter(|id| !self.mempool.contains(id)).copied().collect();
        let Some(neighbour) = neighbours.get_mut(from) else { return };
        if !missing.is_empty() {
            out.send(from, Message::GetPayments(missing.iter().copied().collect()));
        }
        neighbour.set_requested_payments(missing);
    }

    /// A neighbour has proved its key, by which batches name it.
    pub(crate) fn on_authenticated(&mut self, store: &ChainStore, peer: PeerId, key: PublicKey) {
        if is_batching(store) {
            self.batches.add_neighbour(peer, key);
        }
    }

    pub(crate) fn on_peer_down(&mut self, peer: PeerId) {
        self.batches.remove_neighbour(peer);
    }

    pub(crate) fn on_batch(
        &mut self,
        store: &ChainStore,
        from: PeerId,
        batch: Batch,
        out: &mut Out<Replica>,
    ) {
        if !is_batching(store) || !store.is_settled() {
            return out.reject(from, Reject::Unsolicited);
        }
        let served = self.batches.served_by(from, &batch);
        let mut has_added = false;
        for tx in batch.payments {
            if self.mempool.contains(&tx.id()) {
                continue;
            }
            match self.add(store, tx.clone(), false, out) {
                Ok(()) => {
                    has_added = true;
                    self.batches.push(tx, &served);
                }
                Err(TxError::MissingCoin { .. }) => self.batches.keep_early(tx, &served),
                Err(error) if error.reason().is_fault() => return out.reject(from, error.reason()),
                Err(_) => {}
            }
        }
        // Each pass adds a generation, and the mempool limits their number.
        while has_added {
            has_added = self.add_early(store, out);
        }
    }

    /// Adds the waiting transactions whose parents have come. Returns whether there were any.
    fn add_early(&mut self, store: &ChainStore, out: &mut Out<Replica>) -> bool {
        let mut has_added = false;
        for (tx, served) in core::mem::take(&mut self.batches.early) {
            if self.mempool.contains(&tx.id()) {
                continue;
            }
            let has_parent = tx.inputs.iter().any(|input| self.mempool.contains(&input.coin.tx));
            match has_parent.then(|| self.add(store, tx.clone(), false, out)) {
                Some(Ok(())) => {
                    has_added = true;
                    self.batches.push(tx, &served);
                }
                Some(Err(TxError::MissingCoin { .. })) | None => {
                    self.batches.early.push_back((tx, served));
                }
                Some(Err(_)) => {}
            }
        }
        has_added
    }

    /// Takes the answer to a request.
    pub(crate) fn on_payments(
        &mut self,
        store: &ChainStore,
        neighbours: &mut Neighbours,
        from: PeerId,
        payments: Vec<Tx>,
        out: &mut Out<Replica>,
    ) {
        let bytes: usize = payments.iter().map(Tx::len).sum();
        let Some(neighbour) = neighbours.get_mut(from) else { return };
        let mut is_unsolicited = false;
        for tx in payments {
            if !neighbour.rare_mut().requested_payments.remove(&tx.id()) {
                // The request may have been replaced by a newer one. The other transactions of the
                // answer are still processed.
                is_unsolicited = true;
                continue;
            }
            if self.mempool.contains(&tx.id()) {
                continue;
            }
            match self.add(store, tx.clone(), false, out) {
                // Other neighbours may have missed the transaction too.
                Ok(()) => self.pass_on(store, tx, Some(from), out),
                Err(error) if error.reason().is_fault() => return out.reject(from, error.reason()),
                Err(_) => {}
            }
        }
        if is_unsolicited {
            out.reject(from, Reject::Unsolicited);
        }
        // The rest is requested only if the answer was full. If it had room for one more
        // transaction, the peer has no others; and a peer that sends transactions one by one must
        // not cause a new request each time.
        if bytes + TX_BYTES_MAX <= PAYMENTS_BYTES_MAX {
            neighbour.set_requested_payments(BTreeSet::new());
        } else if !neighbour.rare().requested_payments.is_empty() {
            out.send(
                from,
                Message::GetPayments(neighbour.rare().requested_payments.iter().copied().collect()),
            );
        }
    }
}

/// Answers a request for transactions with those that `find` returns and that fit into one message.
pub(crate) fn send_payments<'a, P: Protocol<Message = Message>>(
    to: PeerId,
    ids: &[TxId],
    find: impl Fn(&TxId) -> Option<&'a Tx>,
    out: &mut Out<P>,
) {
    let mut bytes = 0;
    let fits = |tx: &&Tx| {
        bytes += tx.len();
        bytes <= PAYMENTS_BYTES_MAX
    };
    out.send(
        to,
        Message::Payments(ids.iter().filter_map(find).take_while(fits).cloned().collect()),
    );
}
