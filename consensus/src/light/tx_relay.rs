//! Sending the transactions of a light client's user to full nodes, which relay them.
//!
//! Where transactions are gossiped, the full nodes receive an inventory and request the
//! transactions, as replicas do from each other. Where they go to the leader, they are sent to
//! validators, as the requests of a client (Castro and Liskov 1999, section 4.1).
//!
//! Without UTXOs, a light client can check only the form and the signatures of a transaction. It
//! also does not see whether the transaction is confirmed. So it sends each transaction several
//! times, to different peers in turn, and then forgets the transaction. Until then the transaction
//! is on its disk, and a restart begins the time of relaying anew.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{PublicKey, Tx, TxId, check_without_coins};
use synod_machine::{Out, PeerId, Time};

use super::{Light, Limits, Timer};
use crate::chain::PaymentRoute;
use crate::interface::SubmitError;
use crate::message::Message;
use crate::record::Record;

/// For this long after it was first sent, a transaction is sent again and again. A full node may
/// lose the transaction, or may not know yet the transaction whose output it spends.
const RELAY_TIME: Duration = Duration::from_secs(300);
/// The time after which the transactions are sent again.
const OFFER_INTERVAL: Duration = Duration::from_secs(15);
/// The minimum time between two inventories. A neighbour remembers only the last inventory, so
/// transactions that are submitted shortly after each other go into the same one.
const INVENTORY_INTERVAL: Duration = Duration::from_secs(1);

/// A transaction that is being sent to full nodes.
#[derive(Debug)]
struct RelayedTx {
    tx: Tx,
    /// When the transaction is forgotten; `None` until it is first sent.
    until: Option<Time>,
}

/// The transactions that are being sent, and the peers that receive them.
#[derive(Debug)]
pub(super) struct TxRelay {
    limits: Limits,
    txs: BTreeMap<TxId, RelayedTx>,
    /// Where the next choice of receivers starts in the list of full peers.
    next_receiver: usize,
    /// When [`Timer::Offer`] is due, if it is set.
    due: Option<Time>,
    /// When transactions were sent last.
    last_sent: Option<Time>,
    /// The neighbours that are validators.
    validators: BTreeSet<PeerId>,
}

impl TxRelay {
    pub(super) fn new(limits: Limits) -> Self {
        Self {
            limits,
            txs: BTreeMap::new(),
            next_receiver: 0,
            due: None,
            last_sent: None,
            validators: BTreeSet::new(),
        }
    }

    /// Takes a transaction from the disk. If the limit was lowered, the rest waits there.
    pub(super) fn restore(&mut self, tx: Tx) {
        if self.txs.len() < self.limits.payments_max {
            self.txs.insert(tx.id(), RelayedTx { tx, until: None });
        }
    }

    pub(super) fn get(&self, id: &TxId) -> Option<&Tx> {
        self.txs.get(id).map(|relayed| &relayed.tx)
    }

    pub(super) fn remove_peer(&mut self, peer: PeerId) {
        self.validators.remove(&peer);
    }

    pub(super) fn check(&self) {
        assert!(self.txs.len() <= self.limits.payments_max, "too many transactions are relayed");
        assert!(
            self.due.is_some() || self.txs.is_empty(),
            "the timer that sends the transactions again must be set"
        );
    }

    /// Chooses the next receivers in turn.
    fn choose_receivers(&mut self, full_peers: &[PeerId], count_min: usize) -> Vec<PeerId> {
        let count = self.limits.helpers.max(count_min).min(full_peers.len());
        let first = self.next_receiver % full_peers.len().max(1);
        self.next_receiver = self.next_receiver.wrapping_add(count);
        full_peers.iter().cycle().skip(first).take(count).copied().collect()
    }
}

impl Light {
    /// Whether the transaction was submitted here, and is still being sent to full nodes.
    pub fn is_relaying(&self, id: &TxId) -> bool {
        self.tx_relay.get(id).is_some()
    }

    /// The transactions that are still being sent to full nodes, by id.
    pub fn relayed_transactions(&self) -> Vec<Tx> {
        self.tx_relay.txs.values().map(|relayed| relayed.tx.clone()).collect()
    }

    pub(super) fn submit(
        &mut self,
        now: Time,
        tx: Tx,
        out: &mut Out<Self>,
    ) -> Result<TxId, SubmitError> {
        let id = tx.id();
        if let Some(violation) = self.violation() {
            return Err(SubmitError::Halted { height: violation.height });
        }
        check_without_coins(self.chain().rules(), &tx)?;
        let got = self.tx_relay.txs.len();
        let expected = self.tx_relay.limits.payments_max;
        if got >= expected && !self.tx_relay.txs.contains_key(&id) {
            return Err(SubmitError::TooMany { expected, got });
        }
        if !self.is_relaying(&id) {
            out.persist(Record::relayed_key(id), Record::Payment(tx.clone()));
        }
        self.tx_relay.txs.insert(id, RelayedTx { tx, until: None });
        let is_requested = self.sends_requests();
        let next_inventory = self.tx_relay.last_sent.map_or(now, |sent| sent + INVENTORY_INTERVAL);
        if is_requested {
            self.send_payments(now, &[id], out);
        } else if next_inventory <= now {
            self.send_all_payments(now, out);
        }
        let is_sent = is_requested || next_inventory <= now;
        self.set_offer_timer(if is_sent { now + OFFER_INTERVAL } else { next_inventory }, out);
        Ok(id)
    }

    /// Offers the transactions from the disk, once the neighbours have had time to connect.
    pub(super) fn resume_relaying(&mut self, now: Time, out: &mut Out<Self>) {
        if !self.tx_relay.txs.is_empty() {
            self.set_offer_timer(now + INVENTORY_INTERVAL, out);
        }
    }

    pub(super) fn on_offer(&mut self, now: Time, out: &mut Out<Self>) {
        self.tx_relay.due = None;
        if self.headers.is_halted() {
            // They stay on disk, for the era with which a switch ends the fork.
            self.tx_relay.txs.clear();
        }
        self.tx_relay.txs.retain(|id, relayed| {
            let has_expired = relayed.until.is_some_and(|until| now >= until);
            if has_expired {
                out.forget(Record::relayed_key(*id));
            }
            !has_expired
        });
        self.send_all_payments(now, out);
        if !self.tx_relay.txs.is_empty() {
            self.set_offer_timer(now + OFFER_INTERVAL, out);
        }
    }

    fn send_all_payments(&mut self, now: Time, out: &mut Out<Self>) {
        let ids: Vec<TxId> = self.tx_relay.txs.keys().copied().collect();
        if !ids.is_empty() {
            self.send_payments(now, &ids, out);
        }
    }

    /// Sends transactions to the next full nodes in turn, if any are connected.
    fn send_payments(&mut self, now: Time, ids: &[TxId], out: &mut Out<Self>) {
        let full_peers = self.full_peers();
        if full_peers.is_empty() {
            return;
        }
        // That many validators include an honest one.
        let stakes = self.sends_requests().then(|| self.chain().stakes());
        let count_min = stakes.map_or(0, |stakes| stakes.count_max(stakes.faulty_max() + 1));
        let receivers = self.tx_relay.choose_receivers(&full_peers, count_min);
        let is_requested = self.sends_requests();
        self.tx_relay.last_sent = Some(now);
        for id in ids {
            let Some(relayed) = self.tx_relay.txs.get_mut(id) else { continue };
            relayed.until.get_or_insert(now + RELAY_TIME);
            if is_requested {
                out.broadcast(receivers.clone(), Message::Request(relayed.tx.clone()));
            }
        }
        if !is_requested {
            out.broadcast(receivers, Message::Pool(ids.to_vec()));
        }
    }

    fn sends_requests(&self) -> bool {
        self.chain().payment_route() == PaymentRoute::Leader
    }

    /// The neighbours that can relay transactions: for requests the validators if there are any,
    /// and otherwise all neighbours that claim a tip, because only full nodes do.
    fn full_peers(&self) -> Vec<PeerId> {
        if self.sends_requests() && !self.tx_relay.validators.is_empty() {
            return self.tx_relay.validators.iter().copied().collect();
        }
        let neighbours = self.downloader.neighbours.iter();
        let claimants = neighbours.filter(|neighbour| neighbour.best_tip(self.tree()).is_some());
        claimants.map(|neighbour| neighbour.peer).collect()
    }

    /// Sets the timer, unless it is already due earlier.
    fn set_offer_timer(&mut self, at: Time, out: &mut Out<Self>) {
        if self.tx_relay.due.is_none_or(|due| at < due) {
            self.tx_relay.due = Some(at);
            out.set(Timer::Offer, at);
        }
    }

    /// Remembers which neighbours are validators.
    pub(super) fn on_authenticated(&mut self, peer: PeerId, key: &PublicKey) {
        if self.downloader.neighbours.contains(peer) && self.chain().validator(key).is_some() {
            self.tx_relay.validators.insert(peer);
        }
    }
}
