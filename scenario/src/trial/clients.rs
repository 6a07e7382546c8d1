//! [`Clients`]: makes the transactions of a run's load, submits them, and keeps the answers.

mod closed_loop;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};

use synod_consensus::adversary::Behaviour;
use synod_consensus::{Command as ReplicaCommand, SubmitError};
use synod_ledger::{IdMap, Tx, TxId};
use synod_machine::{PeerId, Time};
use synod_peer::Command;
use synod_sim::NetOf;

use super::{Alarm, Context, FullPeers, Trial, settled_replica};
use crate::config::SCHEDULED;
use crate::forge::spend_rewards;
use crate::payer::{CONFLICT_DELAY, Payer, PaymentOrder, SUBMISSION_DRAWS};
use crate::{ArrivalSchedule, ScenarioPlan};

/// A transaction that a node accepted.
#[derive(Clone, Debug)]
pub struct Acknowledged {
    /// The transaction.
    pub tx: Tx,
    /// The node that acknowledged it.
    pub by: PeerId,
    /// The time of the acknowledgement.
    pub at: Time,
}

/// The users of a run, and the transactions that they have submitted.
pub(crate) struct Clients {
    payer: Payer,
    arrivals: ArrivalSchedule,
    last_ticket: u64,
    /// The node whose turn it is to get a bundle.
    next_receiver: usize,
    /// Submitted transactions without an answer, by ticket, and when they were submitted.
    submitted: HashMap<u64, (Tx, Time)>,
    /// The client that waits for each transaction, from its submission until it is committed.
    waiting: HashMap<TxId, u32>,
    acknowledged: BTreeMap<TxId, Acknowledged>,
    acknowledged_order: Vec<TxId>,
    submitted_at: IdMap<TxId, Time>,
    refused: BTreeMap<&'static str, u64>,
}

impl Clients {
    pub(super) fn new(plan: &ScenarioPlan) -> Self {
        Self {
            payer: Payer::new(plan),
            arrivals: ArrivalSchedule::of(plan),
            last_ticket: 0,
            next_receiver: 0,
            submitted: HashMap::new(),
            waiting: HashMap::new(),
            acknowledged: BTreeMap::new(),
            acknowledged_order: Vec::new(),
            submitted_at: IdMap::default(),
            refused: BTreeMap::new(),
        }
    }

    /// The transactions that a node acknowledged, by id.
    pub(super) const fn acknowledged(&self) -> &BTreeMap<TxId, Acknowledged> {
        &self.acknowledged
    }

    /// The same transactions, in the order of their acknowledgement.
    pub(crate) fn acknowledged_order(&self) -> &[TxId] {
        &self.acknowledged_order
    }

    /// When a transaction was submitted, if a node has acknowledged it.
    pub(crate) fn submitted_at(&self, id: &TxId) -> Option<Time> {
        self.submitted_at.get(id).copied()
    }

    /// The number of transactions that nodes refused, by reason.
    pub(crate) const fn refused(&self) -> &BTreeMap<&'static str, u64> {
        &self.refused
    }

    /// The number of submitted transactions that no node has acknowledged or refused.
    pub(crate) fn unanswered_count(&self) -> usize {
        self.submitted.len()
    }

    /// The users' keys and UTXOs.
    pub(super) const fn payer(&self) -> &Payer {
        &self.payer
    }

    /// Schedules the first transactions.
    pub(super) fn begin(&mut self, context: &mut Context) {
        if let Some(first) = self.arrivals.first(context.rng) {
            context.net.alarm(first, Alarm::Arrival);
        }
        closed_loop::begin(context);
    }

    /// Submits the next transaction of the open loop, and schedules the one after it.
    pub(super) fn on_arrival(&mut self, context: &mut Context) {
        let now = context.net.now();
        if now > context.plan.load.until {
            return;
        }
        if let Some(next) = self.arrivals.after(now, context.rng) {
            context.net.alarm(next, Alarm::Arrival);
        }
        let Some(PaymentOrder { tx, conflicting }) = self.next_payment(context) else { return };
        self.submit(context, tx);
        if let Some(conflicting) = conflicting {
            context.net.alarm(now + CONFLICT_DELAY, Alarm::Conflicting(conflicting));
        }
    }

    /// Submits to a node at most `max` transactions that spend the mature rewards on its chain.
    pub(super) fn reap(&mut self, net: &mut NetOf<Trial>, peer: PeerId, max: usize) {
        let Some(replica) = settled_replica(net, peer) else { return };
        for tx in spend_rewards(replica, self.payer.keys(), max) {
            self.submit_at(net, peer, tx);
        }
    }

    /// Submits a transaction to a full node that is online. Returns the transaction's ticket, or
    /// `None` if no such node is found.
    pub(super) fn submit(&mut self, context: &mut Context, tx: Tx) -> Option<u64> {
        let is_bundle = context.plan.chain.bundling().size() > 1;
        let receiver = if is_bundle { self.peer_in_turn(context) } else { random_peer(context) };
        let Some(peer) = receiver else {
            self.payer.on_refused(&tx.id());
            return None;
        };
        Some(self.submit_at(context.net, peer, tx))
    }

    /// Submits a transaction to a node and returns the transaction's ticket.
    pub(super) fn submit_at(&mut self, net: &mut NetOf<Trial>, peer: PeerId, tx: Tx) -> u64 {
        self.last_ticket += 1;
        self.submitted.insert(self.last_ticket, (tx.clone(), net.now()));
        let command = ReplicaCommand::Submit { ticket: self.last_ticket, tx };
        net.command(net.now(), peer, Command::Replica(command));
        self.last_ticket
    }

    pub(super) fn on_submitted(
        &mut self,
        context: &mut Context,
        by: PeerId,
        ticket: u64,
        result: Result<TxId, SubmitError>,
    ) {
        let Some((tx, submitted_at)) = self.submitted.remove(&ticket) else { return };
        match result {
            Ok(id) => {
                self.payer.on_accepted(&tx);
                self.submitted_at.entry(id).or_insert(submitted_at);
                if let Entry::Vacant(entry) = self.acknowledged.entry(id) {
                    entry.insert(Acknowledged { tx, by, at: context.net.now() });
                    self.acknowledged_order.push(id);
                }
            }
            Err(error) => {
                self.payer.on_refused(&tx.id());
                context.recorder.on_refused(&error);
                let reason = match error {
                    SubmitError::Halted { .. } => "halted",
                    SubmitError::Loading => "loading",
                    SubmitError::TooMany { .. } => "too_many",
                    SubmitError::Tx(error) => error.reason().name(),
                };
                *self.refused.entry(reason).or_default() +=
                    u64::from(context.plan.chain.bundling().size());
                self.retry_client(context, &tx.id());
            }
        }
    }

    /// Makes the transaction that is due, unless the users lack the UTXOs.
    fn next_payment(&mut self, context: &mut Context) -> Option<PaymentOrder> {
        let order = self.payer.next_payment(&context.plan.chain);
        context.recorder.on_due(order.as_ref());
        order
    }

    /// Bundles go to the nodes in turn. At random, they would load them far less evenly than their
    /// transactions do.
    fn peer_in_turn(&mut self, context: &Context) -> Option<PeerId> {
        let count = context.net.len();
        let turns = self.next_receiver..self.next_receiver + count;
        let mut peers = turns.map(|turn| PeerId((turn % count) as u32));
        let peer = peers.find(|peer| has_clients(context, *peer))?;
        self.next_receiver = peer.0 as usize + 1;
        Some(peer)
    }
}

fn random_peer(context: &mut Context) -> Option<PeerId> {
    let count = context.net.len() as u64;
    let draws: Vec<PeerId> =
        (0..SUBMISSION_DRAWS).map(|_| PeerId(context.rng.below(count) as u32)).collect();
    draws.into_iter().find(|peer| has_clients(context, *peer))
}

/// A scheduled attacker has no clients, or it could do any damage by dropping what they send.
fn has_clients(context: &Context, peer: PeerId) -> bool {
    context.net.full_peer(peer).is_some()
        && context.plan.adversaries.get(&peer) != Some(&Behaviour::Other(SCHEDULED))
}
