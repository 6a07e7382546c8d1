//! Hands on the blocks and transactions of a drained node.
//!
//! Each transaction that it has acknowledged is either in a block of its chain or pending. An heir
//! must have followed that chain, because a node stores the transactions of every block that it
//! disconnects. The pending ones are submitted to an heir, which acknowledges them as its own.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use synod_collections::SharedSort;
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

/// Tries until the time limit, or until it is clear that waiting does not help.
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
            // An error may pass, even in a partition.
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

/// The honest full nodes that answer and stay.
struct Successors {
    /// Those on the leaving node's side of a partition come first, and then the larger sides.
    nodes: Vec<ReachablePeer>,
    /// Whether none is on its side, or is about to be.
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
        sides.shared_sort_by_key(|side| (!has_removed_node(side), Reverse(side.len())));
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
    /// Whether it saves the transactions of blocks that no heir has.
    is_forced: bool,
    /// Whether no attempt follows an error, so that this one must save what it can.
    is_overdue: bool,
}

impl Attempt<'_> {
    /// Returns what was not handed on, and counts the transactions of each heir in `taken`.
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
            let is_on_demand = self.network.description().is_play();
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

    /// Whether an heir has this block on its main chain, and on its disk.
    async fn is_followed(&self, block: BlockId) -> bool {
        for successor in self.successors {
            if !successor.has_followed(block).await.unwrap_or(false) {
                continue;
            }
            // This answer comes once the heir's tip is stored, and so all blocks below it.
            match successor.client.drain_info(DrainQuery::default()).await {
                Ok(_) => return true,
                // A node of an earlier release cannot tell. It is writing the block, if not done.
                Err(ClientError::Api(error)) if error.status == 404 => return true,
                Err(_) => {}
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

    /// Offers each heir the transactions that those before it have refused.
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
