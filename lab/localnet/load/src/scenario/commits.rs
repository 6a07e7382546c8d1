//! When the transactions of a real run were committed.

use std::collections::HashMap;

use synod_ledger::TxId;
use synod_machine::{PeerId, Time};
use synod_scenario::log::{ClientTimes, LoggedTx};

use super::{Payment, Sightings};

impl Sightings {
    /// Whether every transaction accepted before `before` is committed by half of the nodes, and by
    /// the node that accepted it if that node is up.
    pub fn are_committed(&self, before: Time) -> bool {
        let done = self.commits().filter(|commit| {
            let is_waited_for =
                commit.at_own_peer.is_none() && self.tips[commit.payment.peer].is_some();
            commit.payment.accepted_at < before && commit.at_half.is_some() && !is_waited_for
        });
        done.count()
            == self.payments.values().filter(|payment| payment.accepted_at < before).count()
    }

    /// The log of the accepted transactions. If `are_drained` says that the mempools are empty, a
    /// transaction that is in no block counts as dropped.
    pub fn transactions(&self, are_drained: bool) -> Vec<LoggedTx> {
        let commits: HashMap<TxId, Commit> = self.commits().map(|it| (it.id, it)).collect();
        let logged = |(id, payment): (&TxId, &Payment)| {
            let commit = commits.get(id);
            let mut tx = LoggedTx::default();
            tx.submitted = Some(payment.due_at);
            tx.accepted = Some(payment.accepted_at);
            tx.committed = commit.and_then(|commit| commit.at_half);
            tx.node = Some(PeerId(payment.peer as u32));
            tx.phases = commit.and_then(|commit| commit.at_own_peer).map(ClientTimes::phases);
            tx.client_latency = tx.phases.map(|phases| phases.total());
            tx.is_dropped = commit.is_none() && are_drained;
            tx
        };
        self.payments.iter().map(logged).collect()
    }

    fn commits(&self) -> impl Iterator<Item = Commit> {
        self.main_chain().flat_map(move |(block_id, block)| {
            block.payments.iter().filter_map(move |&id| {
                let payment = *self.payments.get(&id)?;
                let Payment { peer, due_at, accepted_at } = payment;
                let at_own_peer = block.committed_at.get(&peer).map(|&confirmed| ClientTimes {
                    submitted: due_at,
                    accepted: accepted_at,
                    made: block.made_at,
                    arrived: block.arrived_at.get(&peer).copied().unwrap_or(confirmed),
                    decided: self.decided_at.get(&(block_id, peer)).copied(),
                    confirmed,
                });
                Some(Commit { id, payment, at_half: block.half_at, at_own_peer })
            })
        })
    }
}

/// A transaction on the main chain.
struct Commit {
    id: TxId,
    payment: Payment,
    /// When half of the nodes had committed the transaction.
    at_half: Option<Time>,
    /// Its times at the node that accepted it, once that node has committed it.
    at_own_peer: Option<ClientTimes>,
}
