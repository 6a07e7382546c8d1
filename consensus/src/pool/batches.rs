//! Joins the payments that are new in the mempool into batches for the neighbours.
//!
//! As in Nagle's algorithm (RFC 896), a payment leaves at once if none has left lately. Otherwise
//! it waits for others. Each neighbour gets the payments in the order in which this peer accepted
//! them, so a child does not overtake its parent.

use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{TX_BYTES_MAX, Tx};
use synod_machine::{Out, PeerId, Time};

use crate::message::PAYMENTS_BYTES_MAX;
use crate::{Message, Replica};

/// The least time between two batches that are not full.
const INTERVAL: Duration = Duration::from_millis(10);
/// The number of payments at which a batch is full. Larger ones are hardly verified faster.
pub(super) const PAYMENTS_MAX: usize = 512;

/// The next batch.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// The payments, each with the neighbour that has sent it.
    payments: Vec<(Tx, Option<PeerId>)>,
    bytes: usize,
    /// The earliest time at which it leaves, unless it is full.
    leaves_at: Time,
}

impl Batch {
    pub(super) fn push(&mut self, tx: Tx, from: Option<PeerId>) {
        self.bytes += tx.len();
        self.payments.push((tx, from));
    }

    /// When the waiting payments have to leave.
    pub(super) fn deadline(&self) -> Option<Time> {
        let is_full =
            self.payments.len() >= PAYMENTS_MAX || self.bytes + TX_BYTES_MAX > PAYMENTS_BYTES_MAX;
        let deadline = if is_full { Time::ZERO } else { self.leaves_at };
        (!self.payments.is_empty()).then_some(deadline)
    }

    /// Sends each of `peers` the payments that did not come from it.
    pub(super) fn send(
        &mut self,
        now: Time,
        peers: impl Iterator<Item = PeerId>,
        out: &mut Out<Replica>,
    ) {
        let payments = core::mem::take(&mut self.payments);
        self.bytes = 0;
        self.leaves_at = now + INTERVAL;
        let is_sender = |peer: &PeerId| payments.iter().any(|(_, from)| *from == Some(*peer));
        let (senders, others): (Vec<PeerId>, Vec<PeerId>) = peers.partition(is_sender);
        for peer in senders {
            let news = payments.iter().filter(|(_, from)| *from != Some(peer));
            for message in messages(news.map(|(tx, _)| tx)) {
                out.send(peer, message);
            }
        }
        for message in messages(payments.iter().map(|(tx, _)| tx)) {
            out.broadcast(others.clone(), message);
        }
    }
}

/// As few messages as hold the payments. One step can add many to a batch that is almost full.
fn messages<'a>(payments: impl Iterator<Item = &'a Tx>) -> impl Iterator<Item = Message> {
    let mut payments = payments.peekable();
    core::iter::from_fn(move || {
        let mut bytes = 0;
        let mut fits = |tx: &&Tx| {
            bytes += tx.len();
            bytes <= PAYMENTS_BYTES_MAX
        };
        let part: Vec<Tx> = core::iter::from_fn(|| payments.next_if(&mut fits)).cloned().collect();
        (!part.is_empty()).then_some(Message::Payments(part))
    })
}
