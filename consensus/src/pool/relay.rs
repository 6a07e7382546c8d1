//! Transactions of other peers: gossiped and announced ones, batches, and those that new neighbours
//! exchange.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use synod_ledger::{PublicKey, TX_BYTES_MAX, Tx, TxError, TxId};
use synod_machine::{Out, PeerId, Protocol, Reject, Time};

use super::PaymentPool;
use crate::chain::PaymentRoute;
use crate::interface::{Effects, Event, GossipItem, GossipVerdict};
use crate::message::{Batch, INVENTORY_MAX, Message, PAYMENTS_BYTES_MAX};
use crate::store::ChainStore;
use crate::sync::Neighbours;

/// Whether transactions are exchanged between neighbours now. On some chains they are sent to those
/// who make blocks.
fn is_exchanging(store: &ChainStore) -> bool {
    store.is_settled() && store.headers.chain.payment_route().reaches_all()
}

fn is_batching(store: &ChainStore) -> bool {
    store.headers.chain.payment_route() == PaymentRoute::Batches
}

fn is_announcing(store: &ChainStore) -> bool {
    store.headers.chain.payment_route() == PaymentRoute::Announce
}

impl PaymentPool {
    pub(crate) fn on_gossiped(
        &mut self,
        store: &ChainStore,
        from: PeerId,
        tx: Tx,
        out: &mut Effects,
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
        out: &mut Effects,
    ) {
        if store.headers.chain.payment_route().is_by_neighbours() {
            self.batches.push(tx, from.as_slice());
        } else {
            out.emit(Event::Publish(GossipItem::Payment(tx)));
        }
    }

    /// Sends the next batch if it is due. Only full nodes get it, and only they have a tip.
    /// Requests overdue transactions from other neighbours.
    pub(crate) fn send_batch(
        &mut self,
        now: Time,
        store: &ChainStore,
        neighbours: &Neighbours,
        out: &mut Effects,
    ) {
        match self.batches.deadline(self.mempool.bundling()) {
            Some(at) if at <= now => {
                let full = neighbours.iter().filter(|it| it.best_tip(store.tree()).is_some());
                let route = store.headers.chain.payment_route();
                self.batches.send(now, route, full.map(|it| it.peer), out);
            }
            Some(_) => self.set_timer(out),
            None => {}
        }
        if let Some(fetcher) = &mut self.fetcher {
            fetcher.retry(now, &self.mempool, neighbours, out);
            self.set_timer(out);
        }
    }

    /// Tells a new neighbour about the transactions of this node's user, and then about the best of
    /// the mempool.
    pub(crate) fn on_peer_up(&self, peer: PeerId, out: &mut Effects) {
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
    pub(crate) fn offer(&mut self, peers: Vec<PeerId>, out: &mut Effects) {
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
        &mut self,
        now: Time,
        store: &ChainStore,
        neighbours: &mut Neighbours,
        from: PeerId,
        ids: &[TxId],
        out: &mut Effects,
    ) {
        if is_announcing(store) {
            let missing = ids.iter().copied().filter(|id| !self.mempool.contains(id));
            return self.fetcher.get_or_insert_default().on_announced(now, from, missing, out);
        }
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
        out: &mut Effects,
    ) {
        if !is_batching(store) || !store.is_settled() {
            return out.reject(from, Reject::Unsolicited);
        }
        let served = self.batches.served_by(from, &batch);
        let payments = batch.payments.into_iter().map(|tx| (tx, &served[..]));
        if let Err(fault) = self.add_relayed(store, payments, out) {
            out.reject(from, fault);
        }
    }

    /// Takes announced transactions. They are welcome after their request has ended, too.
    fn on_fetched(&mut self, store: &ChainStore, from: PeerId, payments: &[Tx], out: &mut Effects) {
        let Some(fetcher) = &mut self.fetcher else {
            return out.reject(from, Reject::Unsolicited);
        };
        if let Some(last) = payments.last().filter(|_| is_full(payments)) {
            fetcher.request_rest(from, last.id(), out);
        }
        if !store.is_settled() {
            return fetcher.postpone(from, payments);
        }
        let holders = Vec::from_iter(payments.iter().map(|tx| fetcher.holders(from, &tx.id())));
        let holders = holders.iter().map(Vec::as_slice);
        match self.add_relayed(store, payments.iter().cloned().zip(holders), out) {
            Ok(()) => self.fetcher.get_or_insert_default().on_arrived(payments),
            // An id does not cover the signatures, so another neighbour may have a valid copy.
            Err(fault) => out.reject(from, fault),
        }
    }

    /// Adds transactions and passes them on. Each comes with the neighbours that have it. Stops at
    /// the first that no honest peer would send.
    fn add_relayed<'a>(
        &mut self,
        store: &ChainStore,
        payments: impl Iterator<Item = (Tx, &'a [PeerId])>,
        out: &mut Effects,
    ) -> Result<(), Reject> {
        let mut has_added = false;
        for (tx, served) in payments {
            if self.mempool.contains(&tx.id()) {
                continue;
            }
            match self.add(store, tx.clone(), false, out) {
                Ok(()) => {
                    has_added = true;
                    self.batches.push(tx, served);
                }
                Err(TxError::MissingCoin { .. }) => self.batches.keep_early(tx, served),
                Err(error) if error.reason().is_fault() => return Err(error.reason()),
                Err(_) => {}
            }
        }
        // Each pass adds a generation, and the mempool limits their number.
        while has_added {
            has_added = self.add_early(store, out);
        }
        Ok(())
    }

    /// Adds the waiting transactions whose parents have come. Returns whether there were any.
    fn add_early(&mut self, store: &ChainStore, out: &mut Effects) -> bool {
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
        out: &mut Effects,
    ) {
        if is_announcing(store) {
            return self.on_fetched(store, from, &payments, out);
        }
        let has_room = !is_full(&payments);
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
        if has_room {
            neighbour.set_requested_payments(BTreeSet::new());
        } else if !neighbour.rare().requested_payments.is_empty() {
            out.send(
                from,
                Message::GetPayments(neighbour.rare().requested_payments.iter().copied().collect()),
            );
        }
    }
}

/// Whether an answer may have lacked the room for one more transaction.
fn is_full(payments: &[Tx]) -> bool {
    payments.iter().map(Tx::len).sum::<usize>() + TX_BYTES_MAX > PAYMENTS_BYTES_MAX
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
