//! Requests (section 4.1): payments that clients send to the primary.
//!
//! A peer sends the payments of its user to the primary. If they are not decided in time, it sends
//! them to all validators. Payments are never gossiped. The primary proposes them in the order of
//! their arrival, so that none waits for ever.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use synod_ledger::{Block, Tx, TxId};
use synod_machine::{PeerId, Reject};

use super::engine::PbftEngine;
use super::{Command, RequestId};
use crate::Message;
use crate::engine::Context;

/// How many of the oldest requests each validator sends to a new primary. The primary has most of
/// them already.
const RESENT_MAX: usize = 16;
/// The maximum of [`Resend::interval`], in offers.
const INTERVAL_MAX: u32 = 32;

/// What was last said about requests, to the agreement protocol and to other validators.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// The last report. `None` if the next report must be made even if nothing has changed.
    pub(super) reported: Option<RequestReport>,
    /// When the payments of this peer's user are sent to all validators again.
    resends: BTreeMap<TxId, Resend>,
}

/// What the agreement is told about the requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestReport {
    /// The number of requests that are in no proposal.
    pending: u32,
    oldest: Option<RequestId>,
}

/// The intervals double, so that payments that wait for long do not congest the connections over
/// which the validators vote.
#[derive(Debug, Default)]
struct Resend {
    /// The number of offers until the payment is sent again.
    offers_left: u32,
    /// The current interval between these times, in offers.
    interval: u32,
}

impl Requests {
    /// Makes the next offer send all open payments that an offer has seen. Called when another
    /// validator has connected.
    pub(super) fn resend_all(&mut self) {
        self.resends.values_mut().for_each(|resend| resend.offers_left = 0);
    }
}

impl PbftEngine {
    /// The report about the pending requests, if it differs from the last one.
    pub(super) fn requests_report(&mut self, cx: &Context<'_>) -> Option<Command<Block>> {
        let pending = cx.arrivals_count().saturating_sub(self.proposed_txs().count());
        let pending = u32::try_from(pending).unwrap_or(u32::MAX);
        let oldest = cx.oldest_payments().next().map(|tx| tx.id().0);
        let report = Some(RequestReport { pending, oldest });
        (core::mem::replace(&mut self.requests.reported, report) != report)
            .then_some(Command::Requests { pending, oldest })
    }

    /// Sends a payment to the primary. Without a connection to it, sends the payment to any other
    /// validator, which forwards it.
    pub(super) fn send_to_primary(&self, tx: &Tx, cx: &mut Context<'_>) {
        if self.agreement.is_primary() {
            return;
        }
        let primary =
            self.agreement.rules().validators.primary(self.view(cx.tip().shared_header()));
        let primary_peers = self.validator_peers.iter().filter(|(_, id)| **id == primary);
        let mut receivers: Vec<PeerId> = primary_peers.map(|(peer, _)| *peer).collect();
        if receivers.is_empty() {
            receivers.extend(self.validator_peers.keys().next());
        }
        cx.out.broadcast(receivers, Message::Request(tx.clone()));
    }

    /// Sends payments to all validators, because the primary may be faulty.
    fn send_to_validators(&self, payments: &[Tx], cx: &mut Context<'_>) {
        for tx in payments {
            cx.out.broadcast(
                self.validator_peers.keys().copied().collect(),
                Message::Request(tx.clone()),
            );
        }
    }

    pub(super) fn resend_oldest(&self, cx: &mut Context<'_>) {
        cx.oldest_payments().take(RESENT_MAX).for_each(|tx| self.send_to_primary(tx, cx));
    }

    /// Sends a payment that has been pending for long, and those that it depends on, to all
    /// validators. Does nothing if the payment is in a proposal, because the validators then know
    /// it. The agreement protocol reports an overdue request again and again, at growing intervals.
    pub(super) fn send_overdue(&self, id: TxId, cx: &mut Context<'_>) {
        if !self.proposed_txs().any(|tx| tx.id() == id) {
            self.send_to_validators(&cx.with_parents(cx.mempool().get(&id).into_iter()), cx);
        }
    }

    /// Sends the open payments of this peer's user that are due to all validators again. Those that
    /// are in a proposal have arrived, and only wait for votes.
    pub(super) fn resend_payments(&mut self, cx: &mut Context<'_>) {
        self.replies.retain(|id| cx.tx_status(id));
        self.requests.resends.retain(|id, _| cx.tx_status(id).is_some());
        if cx.is_halted() {
            return;
        }
        let proposed: BTreeSet<TxId> = self.proposed_txs().map(Tx::id).collect();
        let resends = &mut self.requests.resends;
        // The primary's own payments cannot be lost on the way to it. They get a whole interval to
        // leave its queue.
        let first_offer = if self.agreement.is_primary() { 2 } else { 1 };
        let due = cx.open_payments().filter(|tx| !proposed.contains(&tx.id())).filter(|tx| {
            let resend =
                resends.entry(tx.id()).or_insert(Resend { offers_left: first_offer, interval: 0 });
            resend.offers_left = resend.offers_left.saturating_sub(1);
            resend.offers_left == 0
        });
        let due: Vec<&Tx> = due.collect();
        if self.validator_peers.is_empty() {
            return;
        }
        let payments = cx.with_parents(due.into_iter());
        for tx in payments.iter().filter(|tx| cx.tx_status(&tx.id()).is_some()) {
            let resend = self.requests.resends.entry(tx.id()).or_default();
            resend.interval = (2 * resend.interval).clamp(1, INTERVAL_MAX);
            resend.offers_left = resend.interval;
        }
        self.register_keys(&payments, cx);
        self.send_to_validators(&payments, cx);
    }

    /// Queues a payment that another peer sent. Once it is in the mempool, it is forwarded to the
    /// primary.
    pub(super) fn on_request(&self, from: PeerId, tx: Tx, cx: &mut Context<'_>) {
        if self.identity.is_none() {
            return cx.out.reject(from, Reject::Unsolicited);
        }
        let is_ready = cx.is_settled() && !cx.is_halted() && !cx.mempool().contains(&tx.id());
        if is_ready && !self.resend_reply(from, tx.id(), cx) {
            cx.add_payment(from, tx);
        }
    }
}
