//! Saves the pending transactions that no running full node has on its disk.
//!
//! Only the node that acknowledged a transaction has it on disk. So before the running nodes stop,
//! their in-memory transactions are submitted to them again, which stores them. Transactions that
//! only a crashed node has are safe in its store, and are submitted in the new era: in the old era,
//! they could cause a block that competes with the crashed node's block. Failures are only
//! warnings, because they must not prevent a switch from reviving a chain.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use futures::future::join_all;
use synod_ledger::{Tx, TxId};
use synod_machine::wire;
use synod_node::api::client::{ApiError, ErrorCode};
use synod_node::api::submit::decode;
use synod_text::counted;

use crate::control::handover::{self, Mempool, submit};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::store_task::{StoreAnswer, StoreTask};
use crate::network::Network;
use crate::query::partition;
use crate::query::reach::{self, ReachablePeer};
use crate::switch::plan::Plan;

/// The pending transactions to submit once the new era runs, and the warnings so far.
pub(super) struct Pending {
    /// For each node, the transactions that it had in memory and failed to store, for example
    /// because it had halted.
    unstored: BTreeMap<NodeId, Vec<Tx>>,
    warnings: Vec<String>,
}

impl Pending {
    /// Makes an honest node on each side of a partition store the transactions that its side has
    /// only in memory. Always queries the nodes, because only they know whether a store was lost.
    pub(super) async fn save(network: &Network, plan: &Plan, limit: Duration) -> Self {
        let mut pending = Self { unstored: read_unstored(network, plan), warnings: Vec::new() };
        let answers = |index: &NodeId| {
            let node = &plan.nodes[index];
            node.has_process() && !node.is_paused()
        };
        if !plan.is_running {
            return pending;
        }
        for mut side in plan.sides() {
            side.retain(|index| plan.nodes[index].is_honest && answers(index));
            let lists = side.iter().map(|index| within(limit, list_mempool(network, *index)));
            let lists = join_all(lists).await;
            let stored = lists.iter().flatten().flat_map(|(_, mempool)| mempool.stored_ids());
            let mut saved = BTreeSet::from_iter(stored);
            for (&index, list) in side.iter().zip(lists) {
                let unstored = pending.unstored.entry(index).or_default();
                let saving = async {
                    let (peer, mempool) = list?;
                    save_mempool(&peer, &mempool, &mut saved, unstored).await
                };
                if let Err(error) = within(limit, saving).await {
                    pending.warn_of_loss(network, index, &error);
                }
            }
        }
        if let Err(error) = write_unstored(network, plan, &pending.unstored) {
            pending.warnings.push(error.to_string());
        }
        pending
    }

    /// Submits the unstored transactions, and the transactions of honest nodes that stay down.
    /// Returns all warnings.
    pub(super) async fn hand_on(
        mut self,
        network: &Network,
        plan: &Plan,
        limit: Duration,
    ) -> Vec<String> {
        for (index, txs) in std::mem::take(&mut self.unstored) {
            let stays_down = plan.new.nodes.contains(index) && !plan.active().contains(&index);
            let successor =
                if stays_down { find_successor(plan, index) } else { None }.unwrap_or(index);
            if let Err(error) = within(limit, give(network, successor, txs)).await {
                self.warn_of_loss(network, index, &error);
            }
        }
        let _ = fs::remove_file(unstored_path(network, plan));
        for (index, node) in plan.new.nodes.iter().filter(|_| plan.is_running) {
            if plan.starting.contains(&index) || !plan.nodes[&index].is_honest {
                continue;
            }
            let Some(successor) = find_successor(plan, index) else { continue };
            // An unreadable store has already caused a warning.
            let answer = network.on_store(index, &StoreTask::ReadTransactions);
            let Ok(StoreAnswer::Transactions(texts)) = answer else { continue };
            let txs = texts.iter().flat_map(|text| decode(text)).collect();
            if let Err(error) = within(limit, give(network, successor, txs)).await {
                let name = &node.name;
                self.warnings.push(format!(
                    "transactions of {name} may wait until `synod fault restart {name}`: {error}"
                ));
            }
        }
        self.warnings
    }

    fn warn_of_loss(&mut self, network: &Network, index: NodeId, error: &LocalnetError) {
        let name = &network.nodes()[index].name;
        self.warnings.push(format!(
            "transactions that {name} had only in memory may have to be sent again: {error}"
        ));
    }
}

/// The file that keeps [`Pending::unstored`] for the next attempt, because even a refused switch
/// restarts the nodes. Each line has a node's index and a transaction.
fn unstored_path(network: &Network, plan: &Plan) -> PathBuf {
    network.dir().join(format!(".pending-{}", plan.old.era_id()))
}

fn write_unstored(
    network: &Network,
    plan: &Plan,
    unstored: &BTreeMap<NodeId, Vec<Tx>>,
) -> Result<(), LocalnetError> {
    let mut text = String::new();
    for (index, txs) in unstored {
        text.extend(
            txs.iter().map(|tx| format!("{} {}\n", index.0, const_hex::encode(wire::encode(tx)))),
        );
    }
    if text.is_empty() {
        Ok(())
    } else {
        files::write(&unstored_path(network, plan), text.as_bytes())
    }
}

fn read_unstored(network: &Network, plan: &Plan) -> BTreeMap<NodeId, Vec<Tx>> {
    let text = fs::read_to_string(unstored_path(network, plan)).unwrap_or_default();
    let mut unstored: BTreeMap<NodeId, Vec<Tx>> = BTreeMap::new();
    for (index, tx) in text.lines().filter_map(|line| line.split_once(' ')) {
        if let Some(index) =
            index.parse().ok().map(NodeId).filter(|it| network.nodes().contains(*it))
        {
            unstored.entry(index).or_default().extend(decode(tx));
        }
    }
    unstored
}

async fn list_mempool(
    network: &Network,
    index: NodeId,
) -> Result<(ReachablePeer, Mempool), LocalnetError> {
    let peer = reach::reach(network, index).await?;
    let mempool = Mempool::of(&peer).await?;
    Ok((peer, mempool))
}

/// Submits a node's mempool to the same node, except for the transactions in `saved`. Even after an
/// error, `unstored` has the transactions that were fetched and may not be on disk.
async fn save_mempool(
    peer: &ReachablePeer,
    mempool: &Mempool,
    saved: &mut BTreeSet<TxId>,
    unstored: &mut Vec<Tx>,
) -> Result<(), LocalnetError> {
    let ids = Vec::from_iter(mempool.ids().filter(|id| !saved.contains(id)));
    handover::fetch(peer, &ids, unstored).await?;
    saved.extend(unstored.iter().map(Tx::id));
    if let Ok(refused) = submit(peer, unstored.clone()).await {
        *unstored = refused.into_iter().map(|(tx, _)| tx).collect();
    }
    if mempool.has_shifted {
        let what = "its mempool changed while it was listed".to_owned();
        return Err(LocalnetError::Check { what });
    }
    Ok(())
}

/// Finds a running, honest full node on the largest side that node `index` would join if started.
fn find_successor(plan: &Plan, index: NodeId) -> Option<NodeId> {
    let is_linked = |other: &NodeId| {
        let pair = [index, *other].map(|node| (node, plan.nodes[&node].folder.faults.clone()));
        partition::sides(&plan.new.nodes, &pair.into()).len() == 1
    };
    let side = plan.sides().into_iter().filter(|it| it.iter().any(is_linked)).max_by_key(Vec::len);
    let honest = side?.into_iter().filter(|it| plan.nodes[it].is_honest);
    honest.min_by_key(|it| (plan.configs[it].adversary.is_some(), plan.nodes[it].is_impaired()))
}

/// Submits transactions to a node. Losing to a conflicting transaction is not an error.
async fn give(network: &Network, successor: NodeId, txs: Vec<Tx>) -> Result<(), LocalnetError> {
    if txs.is_empty() {
        return Ok(());
    }
    let peer = reach::reach(network, successor).await?;
    let has_lost = |it: &ApiError| it.is(ErrorCode::TxConflict) || it.is(ErrorCode::TxMissingCoin);
    let mut refused = submit(&peer, txs).await?;
    refused.retain(|(_, error)| !has_lost(error));
    let Some((tx, error)) = refused.first() else { return Ok(()) };
    let count = counted(refused.len(), "transaction");
    let what = format!("{} refuses {count}; {}: {error}", peer.name, tx.id());
    Err(LocalnetError::Check { what })
}

async fn within<T>(
    limit: Duration,
    step: impl Future<Output = Result<T, LocalnetError>>,
) -> Result<T, LocalnetError> {
    let what = "handing on transactions".to_owned();
    let overdue = LocalnetError::TimedOut { what, limit, log: Vec::new() };
    tokio::time::timeout(limit, step).await.unwrap_or(Err(overdue))
}
