//! Joins the transactions that are new in the mempool into batches for the neighbours.
//!
//! As in Nagle's algorithm (RFC 896), a transaction leaves at once if none has left lately.
//! Otherwise it waits for others. Each neighbour gets the transactions in the order in which this
//! node accepted them. A child can still overtake a parent that comes from another neighbour, and
//! then waits.
//!
//! A batch names the neighbours of its sender, and a receiver does not pass it on to those. In a
//! complete graph, a transaction thus reaches each peer once.
//!
//! With the dissemination `announce`, only the ids of a batch are sent.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Bundling, PublicKey, TX_BYTES_MAX, Tx};
use synod_machine::{Bytes, PeerId, Time};

use crate::chain::PaymentRoute;
use crate::interface::Effects;
use crate::message::{Batch, INVENTORY_MAX, KeyBeginning, Message, PAYMENTS_BYTES_MAX, SERVED_MAX};

/// The least time between two batches that are not full.
const INTERVAL: Duration = Duration::from_millis(10);
/// The number of transactions at which a batch is full. Larger ones are hardly verified faster.
pub(super) const PAYMENTS_MAX: usize = 512;

/// The maximum number of transactions that wait for a parent. The oldest are dropped first.
const EARLY_MAX: usize = 512;
/// Longer transactions do not wait. Like dropped ones, they are offered again.
const EARLY_BYTES_MAX: usize = 4_096;

/// The next batch, and what is known of its receivers.
#[derive(Debug, Default)]
pub(super) struct Batches {
    parts: Vec<Part>,
    count: usize,
    bytes: usize,
    /// The earliest time at which it leaves, unless it is full.
    leaves_at: Time,
    keys: BTreeMap<PeerId, KeyBeginning>,
    /// Received transactions whose UTXOs were unknown, each with the neighbours that have it.
    pub(super) early: VecDeque<(Tx, Vec<PeerId>)>,
}

/// Transactions that the same neighbours have already.
#[derive(Debug)]
struct Part {
    payments: Vec<Tx>,
    served: Vec<PeerId>,
}

impl Batches {
    pub(super) fn add_neighbour(&mut self, peer: PeerId, key: PublicKey) {
        self.keys.insert(peer, Bytes(core::array::from_fn(|index| key.0.0[index])));
    }

    pub(super) fn remove_neighbour(&mut self, peer: PeerId) {
        self.keys.remove(&peer);
    }

    /// The neighbours that have the transactions of a batch.
    pub(super) fn served_by(&self, sender: PeerId, batch: &Batch) -> Vec<PeerId> {
        let named = self.keys.iter().filter(|(_, key)| batch.served.contains(key));
        named.map(|(peer, _)| *peer).chain([sender]).collect()
    }

    /// Adds a transaction for all neighbours but those that are `served`.
    pub(super) fn push(&mut self, tx: Tx, served: &[PeerId]) {
        if !self.keys.is_empty() && self.keys.keys().all(|peer| served.contains(peer)) {
            return;
        }
        self.count += 1;
        self.bytes += tx.len();
        match self.parts.last_mut().filter(|last| last.served == served) {
            Some(last) => last.payments.push(tx),
            None => self.parts.push(Part { payments: alloc::vec![tx], served: served.to_vec() }),
        }
    }

    /// Keeps a transaction whose parent may still be on its way.
    pub(super) fn keep_early(&mut self, tx: Tx, served: &[PeerId]) {
        if tx.len() <= EARLY_BYTES_MAX {
            self.early.push_back((tx, served.to_vec()));
        }
        if self.early.len() > EARLY_MAX {
            self.early.pop_front();
        }
    }

    /// When the waiting transactions have to leave.
    pub(super) fn deadline(&self, bundling: Bundling) -> Option<Time> {
        let is_full = bundling.transactions(self.count) >= PAYMENTS_MAX
            || self.bytes + TX_BYTES_MAX > PAYMENTS_BYTES_MAX;
        let deadline = if is_full { Time::ZERO } else { self.leaves_at };
        (self.count > 0).then_some(deadline)
    }

    /// Sends each of `peers` the transactions that it lacks, or their ids.
    pub(super) fn send(
        &mut self,
        now: Time,
        route: PaymentRoute,
        peers: impl Iterator<Item = PeerId>,
        out: &mut Effects,
    ) {
        let parts = core::mem::take(&mut self.parts);
        self.count = 0;
        self.bytes = 0;
        self.leaves_at = now + INTERVAL;
        let mut served = Vec::new();
        // Peers that lack the same parts share one message.
        let mut groups: BTreeMap<Vec<bool>, Vec<PeerId>> = BTreeMap::new();
        for peer in peers {
            served.extend(self.keys.get(&peer));
            let lacks = parts.iter().map(|part| !part.served.contains(&peer)).collect();
            groups.entry(lacks).or_default().push(peer);
        }
        served.truncate(SERVED_MAX);
        for (lacks, group) in groups {
            let lacking = parts.iter().zip(lacks).filter(|(_, is_lacking)| *is_lacking);
            for payments in split(lacking.flat_map(|(part, _)| &part.payments)) {
                if route == PaymentRoute::Announce {
                    for part in payments.chunks(INVENTORY_MAX) {
                        let ids = part.iter().map(Tx::id).collect();
                        out.broadcast(group.clone(), Message::Pool(ids));
                    }
                } else {
                    let batch = Batch { payments, served: served.clone() };
                    out.broadcast(group.clone(), Message::Batch(Box::new(batch)));
                }
            }
        }
    }
}

/// The transactions for as few messages as hold them. One step can add many to a batch that is
/// almost full.
fn split<'a>(payments: impl Iterator<Item = &'a Tx>) -> impl Iterator<Item = Vec<Tx>> {
    let mut payments = payments.peekable();
    core::iter::from_fn(move || {
        let mut bytes = 0;
        let mut fits = |tx: &&Tx| {
            bytes += tx.len();
            bytes <= PAYMENTS_BYTES_MAX
        };
        let part: Vec<Tx> = core::iter::from_fn(|| payments.next_if(&mut fits)).cloned().collect();
        (!part.is_empty()).then_some(part)
    })
}
