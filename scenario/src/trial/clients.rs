//! The transactions of the open loop, and the submission of all transactions to nodes.

mod closed_loop;

use std::collections::btree_map::Entry;

use synod_consensus::adversary::Behaviour;
use synod_consensus::{Command as ReplicaCommand, SubmitError};
use synod_ledger::{Tx, TxId};
use synod_machine::PeerId;
use synod_peer::{Command, Peer};
use synod_sim::NetOf;

use super::{Acknowledged, Alarm, FullPeers, Trial};
use crate::config::SCHEDULED;
use crate::forge::spend_confirmed;
use crate::payer::{CONFLICT_DELAY, PaymentOrder, SUBMISSION_DRAWS};

impl Trial {
    pub(super) fn on_pay(&mut self, net: &mut NetOf<Self>) {
        if net.now() > self.plan.load.until || self.over_at.is_some() {
            return;
        }
        if let Some(next) = self.arrivals.after(net.now(), &mut self.rng) {
            net.alarm(next, Alarm::Pay);
        }
        let Some(PaymentOrder { tx, conflicting }) = self.next_payment() else {
            return;
        };
        self.submit(net, tx);
        if let Some(conflicting) = conflicting {
            net.alarm(net.now() + CONFLICT_DELAY, Alarm::Rival(conflicting));
        }
    }

    /// Creates a transaction that spends a UTXO confirmed on a node's chain, and submits it to that
    /// node. Returns `None` if the node is offline or synchronising, or if there is no such UTXO.
    pub fn pay_at(&mut self, net: &mut NetOf<Self>, peer: PeerId) -> Option<Tx> {
        let replica =
            net.full_peer(peer).map(Peer::replica).filter(|replica| replica.is_settled())?;
        let tx = spend_confirmed(replica, self.payer.keys(), self.rng.next_u64())?;
        self.submit_at(net, peer, tx.clone());
        Some(tx)
    }

    /// Submits a transaction to a full node that is online. Returns the transaction's ticket, or
    /// `None` if no such node is found.
    pub(super) fn submit(&mut self, net: &mut NetOf<Self>, tx: Tx) -> Option<u64> {
        let is_bundle = self.plan.chain.bundling().size() > 1;
        let receiver = if is_bundle { self.peer_in_turn(net) } else { self.random_peer(net) };
        let Some(peer) = receiver else {
            self.payer.on_refused(&tx.id());
            return None;
        };
        Some(self.submit_at(net, peer, tx))
    }

    fn random_peer(&mut self, net: &NetOf<Self>) -> Option<PeerId> {
        let draws: Vec<PeerId> = (0..SUBMISSION_DRAWS)
            .map(|_| PeerId(self.rng.below(net.len() as u64) as u32))
            .collect();
        draws.into_iter().find(|peer| self.has_clients(net, *peer))
    }

    /// Bundles go to the nodes in turn. At random, they would load them far less evenly than their
    /// transactions do.
    fn peer_in_turn(&mut self, net: &NetOf<Self>) -> Option<PeerId> {
        let turns = self.next_receiver..self.next_receiver + net.len();
        let mut peers = turns.map(|turn| PeerId((turn % net.len()) as u32));
        let peer = peers.find(|peer| self.has_clients(net, *peer))?;
        self.next_receiver = peer.0 as usize + 1;
        Some(peer)
    }

    /// A scheduled attacker has no clients, or it could do any damage by dropping what they send.
    fn has_clients(&self, net: &NetOf<Self>, peer: PeerId) -> bool {
        net.full_peer(peer).is_some()
            && self.plan.adversaries.get(&peer) != Some(&Behaviour::Other(SCHEDULED))
    }

    /// Submits a transaction to a node and returns the transaction's ticket.
    pub(super) fn submit_at(&mut self, net: &mut NetOf<Self>, peer: PeerId, tx: Tx) -> u64 {
        self.last_ticket += 1;
        self.submitted.insert(self.last_ticket, (tx.clone(), net.now()));
        let command = ReplicaCommand::Submit { ticket: self.last_ticket, tx };
        net.command(net.now(), peer, Command::Replica(command));
        self.last_ticket
    }

    pub(super) fn on_submitted(
        &mut self,
        net: &mut NetOf<Self>,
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
                    entry.insert(Acknowledged { tx, by, at: net.now() });
                    self.acknowledged_order.push(id);
                }
            }
            Err(error) => {
                self.payer.on_refused(&tx.id());
                self.limits.on_refused(&error);
                let reason = match error {
                    SubmitError::Halted { .. } => "halted",
                    SubmitError::Loading => "loading",
                    SubmitError::TooMany { .. } => "too_many",
                    SubmitError::Tx(error) => error.reason().name(),
                };
                *self.refused.entry(reason).or_default() +=
                    u64::from(self.plan.chain.bundling().size());
                self.retry_client(net, &tx.id());
            }
        }
    }
}
