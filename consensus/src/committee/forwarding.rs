//! Brings transactions to the leader, and sends them again if they wait too long.
//!
//! Votes share the uplinks with transactions, so nothing is sent again in bulk. As in TCP's slow
//! start (RFC 5681), a small window of the oldest transactions goes first, and a doubled one when
//! that is in a block. The intervals between attempts double, too.
//!
//! Where validators may be Byzantine, the oldest transaction also goes to all of them. They then
//! notice a leader that ignores it (Castro and Liskov 1999, section 4.1).

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{Tx, TxId};
use synod_machine::{PeerId, Time};

use super::links::Links;
use crate::about::Faults;
use crate::chain::{Chain, PaymentRoute};
use crate::interface::Effects;
use crate::message::{INVENTORY_MAX, Message};
use crate::pool::PaymentPool;
use crate::sync::Neighbours;
use crate::validators::ValidatorId;

/// The transactions of the first window. If 128 validators send it at once, the leader gets less
/// than half a megabyte.
const WINDOW_MIN: usize = 16;
/// The maximum number of doublings of the interval between attempts.
const DOUBLINGS_MAX: u32 = 5;

#[derive(Debug)]
pub(crate) struct Forwarding {
    interval: Duration,
    /// The last leader that the waiting transactions were sent to, and whether it was a neighbour.
    leader: Option<(ValidatorId, bool)>,
    /// The oldest waiting transaction, and when it is overdue.
    oldest: Option<(TxId, Time)>,
    doublings: u32,
    /// The transactions that are still to be sent again, the oldest first.
    backlog: VecDeque<TxId>,
    window: usize,
    /// The last transaction of the last window, if that was full.
    window_end: Option<TxId>,
    /// Selects the validator that gets transactions while the leader is no neighbour.
    turn: usize,
}

/// Why transactions are sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Resend {
    NewLeader,
    NextWindow,
    Overdue,
}

/// What a step of forwarding works with.
pub(crate) struct Step<'a> {
    pub(crate) chain: &'a Chain,
    pub(crate) links: &'a Links,
    pub(crate) neighbours: &'a Neighbours,
    pub(crate) pool: &'a PaymentPool,
    /// The validator that takes transactions now, as far as the engine knows.
    pub(crate) leader: Option<ValidatorId>,
}

impl Step<'_> {
    /// Whether this validator's engine brings its transactions to the others, so that no leader can
    /// ignore them.
    fn spreads_itself(&self) -> bool {
        self.chain.payment_route() == PaymentRoute::Leader
            && self.leader.is_some_and(|leader| self.links.me == Some(leader))
            && self.chain.spreads_payments()
    }
}

impl Forwarding {
    pub(super) const fn new(interval: Duration, chain: &Chain) -> Self {
        Self {
            interval,
            leader: None,
            oldest: None,
            doublings: 0,
            backlog: VecDeque::new(),
            window: first_window(chain),
            window_end: None,
            turn: 0,
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.oldest.map(|(_, due)| due)
    }

    /// Sends a transaction that is new in the mempool to the leader. `from` is the neighbour that
    /// has sent it, if any.
    pub(crate) fn forward(
        &self,
        tx: &Tx,
        from: Option<PeerId>,
        step: &Step<'_>,
        out: &mut Effects,
    ) {
        // A validator that has a link to the leader has sent it there itself.
        let is_from_validator = from.is_some_and(|peer| step.links.reached().contains_key(&peer));
        let lacks_leader = |leader| step.links.lacking(leader).any(|peer| Some(peer) == from);
        if !is_from_validator || step.links.is_sparse() || step.leader.is_some_and(lacks_leader) {
            let mut to = self.towards_leader(step);
            to.retain(|peer| Some(*peer) != from);
            out.broadcast(to, Message::Request(tx.clone()));
        }
    }

    /// Shortens the wait for the next attempt, because a block or a validator has arrived.
    pub(crate) fn on_sign_of_life(&mut self, now: Time) {
        if let Some((_, due)) = self.oldest.as_mut().filter(|_| self.doublings > 0) {
            *due = (*due).min(now + self.interval * 2);
            self.doublings = 1;
        }
    }

    /// Stops waiting, because this node need not look after its transactions or has halted.
    pub(crate) const fn pause(&mut self) {
        self.oldest = None;
    }

    /// Whether it is time to [send transactions again](Self::resend).
    pub(crate) fn update(&mut self, now: Time, step: &Step<'_>) -> Option<Resend> {
        let leader = step.leader.map(|leader| (leader, step.links.linked().contains(leader)));
        let has_new_leader = core::mem::replace(&mut self.leader, leader) != leader;
        let Some(oldest) = step.pool.oldest_first().next().map(Tx::id) else {
            self.oldest = None;
            self.backlog.clear();
            return None;
        };
        if self.oldest.is_none_or(|(id, _)| id != oldest) {
            self.oldest = Some((oldest, now + self.interval));
            self.doublings = 0;
        }
        let is_to_leader = step.chain.payment_route() == PaymentRoute::Leader;
        let is_window_done = self.window_end.is_some_and(|id| !step.pool.mempool().contains(&id));
        if self.deadline().is_some_and(|due| due <= now) {
            self.oldest = Some((oldest, now + self.interval * (1 << self.doublings)));
            self.doublings = (self.doublings + 1).min(DOUBLINGS_MAX);
            Some(Resend::Overdue)
        } else if has_new_leader && leader.is_some() && is_to_leader {
            Some(Resend::NewLeader)
        } else {
            (is_window_done && !self.backlog.is_empty()).then_some(Resend::NextWindow)
        }
    }

    /// Sends the next window of transactions. Those that are `proposed` have arrived, and only wait
    /// for votes.
    pub(crate) fn resend(
        &mut self,
        reason: Resend,
        proposed: &BTreeSet<TxId>,
        step: &Step<'_>,
        out: &mut Effects,
    ) {
        let mempool = step.pool.mempool();
        let waiting = |id: &TxId| mempool.get(id).filter(|_| !proposed.contains(id));
        let has_arrived = self.window_end.take().is_some_and(|id| waiting(&id).is_none());
        if reason == Resend::Overdue {
            self.window = first_window(step.chain);
            self.turn += 1;
        } else if has_arrived {
            self.window = (2 * self.window).min(INVENTORY_MAX);
        }
        if reason != Resend::NextWindow {
            self.backlog = step.pool.oldest_first().map(Tx::id).collect();
        }
        let backlog = core::iter::from_fn(|| self.backlog.pop_front());
        let window: Vec<&Tx> = backlog.filter_map(|id| waiting(&id)).take(self.window).collect();
        self.window_end = window.get(self.window - 1).map(|tx| tx.id());
        let to = self.towards_leader(step);
        let may_be_ignored = step.chain.about().faults != Faults::Crashes && !step.spreads_itself();
        if reason == Resend::Overdue && may_be_ignored {
            let validators = step.links.neighbours().map(|(peer, _)| peer);
            let others = validators.filter(|peer| !to.contains(peer)).collect();
            let oldest = self.oldest.and_then(|(id, _)| waiting(&id));
            send(others, oldest.into_iter(), step, out);
        }
        send(to, window.into_iter(), step, out);
    }

    /// The leader if it is a neighbour, and otherwise neighbours that may reach it.
    fn towards_leader(&self, step: &Step<'_>) -> Vec<PeerId> {
        let validators = step.links.neighbours();
        match step.leader {
            Some(leader) if step.links.me == Some(leader) => Vec::new(),
            Some(leader) if step.links.linked().contains(leader) => {
                validators.filter(|(_, it)| *it == leader).map(|(peer, _)| peer).collect()
            }
            Some(_) | None if step.links.is_sparse() => step.neighbours.peers(),
            Some(_) | None => {
                let count = validators.clone().count().max(1);
                validators.map(|(peer, _)| peer).nth(self.turn % count).into_iter().collect()
            }
        }
    }
}

/// The number of transactions in the first window.
const fn first_window(chain: &Chain) -> usize {
    WINDOW_MIN.div_ceil(chain.bundling().size() as usize)
}

/// Sends transactions with those that they depend on. Gossip has usually brought them, so their ids
/// are enough there.
fn send<'a>(
    to: Vec<PeerId>,
    payments: impl Iterator<Item = &'a Tx>,
    step: &Step<'_>,
    out: &mut Effects,
) {
    let ids = step.pool.with_parents(payments, INVENTORY_MAX);
    match step.chain.payment_route() {
        PaymentRoute::Announce | PaymentRoute::Batches | PaymentRoute::Gossip => {
            if !ids.is_empty() {
                out.broadcast(to, Message::Pool(ids));
            }
        }
        PaymentRoute::Leader => {
            for tx in ids.iter().filter_map(|id| step.pool.mempool().get(id)) {
                out.broadcast(to.clone(), Message::Request(tx.clone()));
            }
        }
    }
}
