//! Hands the blocks and transactions of a drained node over to its successors.
//!
//! Each transaction that the node has acknowledged is either in a block of its chain or pending.
//! For the transactions in blocks, it is enough that a successor has followed that chain, because a
//! node stores the transactions of every block that it disconnects. Pending transactions are
//! submitted to a successor, which acknowledges them as its own.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use synod_ledger::{BlockId, Height, Tx};
use synod_load::ChainRank;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::submit::decode;
use synod_node::api::types::{BlockRef, DrainQuery};
use synod_node::config::Config;

use super::{Plan, RemovedNode};
use crate::control::handover::{branch_payments, submit};
use crate::description::NodeId;
use crate::error::{LocalnetError, Refusal};
use crate::network::Network;
use crate::poll::Poll;
use crate::query::reach::{self, ReachablePeer};
use crate::query::witness::{self, connected_groups};

/// Hands over the blocks and transactions of node `index`. Retries until the time limit, or until
/// it is clear that waiting does not help.
pub(super) async fn hand_on(
    network: &Network,
    plan: &Plan,
    index: NodeId,
    report: &mut RemovedNode,
) -> Result<(), Refusal> {
    let poll = Poll::within(plan.limit).every(RETRY_INTERVAL).for_nodes(plan.staying.len());
    loop {
        let successors = Successors::find(network, plan, index).await;
        let is_overdue = poll.is_overdue();
        let is_last = successors.are_cut_off || is_overdue;
        let is_forced = plan.force && is_last;
        let attempt = Attempt { network, successors: &successors.nodes, is_forced, is_overdue };
        let refusals = match attempt.run(index, &mut report.transactions).await {
            Ok(refusals) => Some(refusals),
            // The error may be transient, even in a partition, so retry until the time limit.
            Err(error) => is_overdue.then(|| vec![Refusal::unreadable(&report.name, &error)]),
        };
        if let Some(refusals) = refusals
            && (is_last || refusals.iter().all(|it| matches!(it, Refusal::History { .. })))
        {
            return refusals.into_iter().try_for_each(|refusal| plan.give_up(refusal, report));
        }
        poll.again().await;
    }
}

/// The time between two attempts, in a small network.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The honest full nodes that answer and are not being removed.
struct Successors {
    /// The successors: first those on the removed node's side of a partition, then the other sides
    /// from the largest down.
    nodes: Vec<ReachablePeer>,
    /// Whether no successor is on the removed node's side. False while an active node does not
    /// answer, because that node may yet join the side.
    are_cut_off: bool,
}

impl Successors {
    async fn find(network: &Network, plan: &Plan, removed_node: NodeId) -> Self {
        let mut active = network.indices();
        active.retain(|index| network.state(*index).is_active());
        let candidates =
            Vec::from_iter(active.iter().map(|index| witness::candidate(network, *index)));
        let mut sides = connected_groups(&candidates).await;
        let has_removed_node = |side: &[ReachablePeer]| {
            side.iter().any(|peer| peer.name == network.nodes()[removed_node].name)
        };
        sides.sort_by_key(|side| (!has_removed_node(side), Reverse(side.len())));
        let is_successor = |peer: &ReachablePeer| {
            let rank = ChainRank::of(&peer.status);
            let stays = network.find(&peer.name).is_ok_and(|index| plan.staying.contains(&index));
            stays && rank.is_full && rank.is_honest
        };
        let all_answer = sides.iter().flatten().count() == active.len();
        let is_beside =
            sides.iter().any(|side| has_removed_node(side) && side.iter().any(is_successor));
        let nodes = sides.into_iter().flatten().filter(is_successor).collect();
        Self { nodes, are_cut_off: all_answer && !is_beside }
    }
}

struct Attempt<'a> {
    network: &'a Network,
    successors: &'a [ReachablePeer],
    /// Whether to resubmit the transactions of blocks that no successor has.
    is_forced: bool,
    /// Whether the time limit has passed. No retry follows, so the attempt must save as much as it
    /// can despite errors.
    is_overdue: bool,
}

impl Attempt<'_> {
    /// Returns a refusal for each kind of data that was not handed over. Records in `taken` how
    /// many transactions each successor accepted.
    async fn run(
        &self,
        index: NodeId,
        taken: &mut BTreeMap<String, usize>,
    ) -> Result<Vec<Refusal>, LocalnetError> {
        let removed_node = reach::reach(self.network, index).await?;
        let node = || removed_node.name.clone();
        let Some(first_successor) = self.successors.first() else {
            return Ok(vec![Refusal::NoSuccessor { node: node() }]);
        };
        let info = removed_node.client.drain_info(DrainQuery { transactions: true }).await;
        let info = info.map_err(|error| removed_node.error(error))?;
        let mut refusals = Vec::new();
        let mut txs = Vec::new();
        if !self.is_followed(info.tip).await {
            let is_on_demand = self.network.description().is_on_demand();
            refusals.push(Refusal::Blocks { node: node(), height: info.height, is_on_demand });
            if !self.is_forced {
                return Ok(refusals);
            }
            match branch_payments(&removed_node, first_successor, &mut BTreeSet::new()).await {
                Ok(payments) => txs = payments,
                Err(error) if self.is_overdue => {
                    refusals.push(Refusal::unreadable(&removed_node.name, &error))
                }
                Err(error) => return Err(error),
            }
        }
        if self.is_last_archive(&removed_node).await {
            refusals.push(Refusal::History { node: node() });
        }
        for text in &info.transactions {
            let invalid =
                |_| LocalnetError::Check { what: "it lists an invalid transaction".into() };
            txs.push(decode(text).map_err(invalid)?);
        }
        refusals.extend(self.submit(&removed_node.name, txs, taken).await?);
        Ok(refusals)
    }

    /// Whether a successor has `block` on its main chain and on disk.
    async fn is_followed(&self, block: BlockId) -> bool {
        for successor in self.successors {
            if !successor.has_followed(block).await.unwrap_or(false) {
                continue;
            }
            // The successor answers only once it has stored its tip, and so all blocks below.
            if successor.client.drain_info(DrainQuery::default()).await.is_ok() {
                return true;
            }
        }
        false
    }

    async fn is_last_archive(&self, removed_node: &ReachablePeer) -> bool {
        for successor in self.successors {
            if self.is_archive(successor).await {
                return false;
            }
        }
        self.is_archive(removed_node).await
    }

    /// Whether a node has pruned no block, and will not.
    async fn is_archive(&self, peer: &ReachablePeer) -> bool {
        let path = self.network.find(&peer.name).map(|index| self.network.config_path(index));
        let prunes = path.is_ok_and(|path| Config::load(&path).is_ok_and(|config| config.prune));
        if prunes || peer.status.light {
            return false;
        }
        let first = peer.client.block_ids(BlockRef::Height(Height(1))).await;
        !matches!(first, Err(ClientError::Api(error)) if error.is(ErrorCode::Pruned))
    }

    /// Submits `txs` to the first successor, and any refused transactions to the next, and so on.
    async fn submit(
        &self,
        removed_node: &str,
        mut txs: Vec<Tx>,
        taken: &mut BTreeMap<String, usize>,
    ) -> Result<Option<Refusal>, LocalnetError> {
        taken.clear();
        let mut failure = None;
        let mut reason = String::new();
        for successor in self.successors {
            match submit(successor, txs.clone()).await {
                Ok(refused) => {
                    if refused.len() < txs.len() {
                        taken.insert(successor.name.clone(), txs.len() - refused.len());
                    }
                    if let Some((_, error)) = refused.first() {
                        reason = error.to_string();
                    }
                    txs = refused.into_iter().map(|(tx, _)| tx).collect();
                }
                Err(error) if self.is_overdue => reason = error.to_string(),
                Err(error) => failure = Some(error),
            }
        }
        let Some(id) = txs.first().map(Tx::id) else { return Ok(None) };
        let refusal =
            Refusal::Transactions { node: removed_node.to_owned(), count: txs.len(), id, reason };
        failure.map_or(Ok(Some(refusal)), Err)
    }
}
