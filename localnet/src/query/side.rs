//! The sides of a partition: the groups of nodes that can reach each other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::{join_all, try_join_all};
use synod_collections::{Collect, SharedSort};
use synod_consensus::engine::ValidatorId;
use synod_ledger::{Tx, TxId};
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::{Faults, MempoolInfo, MempoolQuery, Shape, Status, TransactionStatus};

use crate::control::handover::{self, branch_payments};
use crate::description::Nodes;
use crate::error::LocalnetError;
use crate::folder::snapshots;
use crate::network::Network;
use crate::poll::POLL;
use crate::process::PeerState;
use crate::query::fork::Fork;
use crate::query::reach::{self, ReachablePeer, UnreachablePeer};

/// Nodes that answer, and that no partition separates.
#[derive(Debug)]
pub struct Side {
    /// At least one, in the network's order.
    peers: Vec<ReachablePeer>,
    /// The names of those that delay, lose or limit what they send.
    slow: Vec<String>,
    /// The validators among them.
    validators: Vec<ValidatorId>,
    /// The network's other nodes, each with the reason.
    left_out: Vec<UnreachablePeer>,
}

/// The side on which commands act, in step: the one with a quorum of validators, or else that
/// of the first node that answers.
pub async fn acting(network: &Network) -> Result<Side, LocalnetError> {
    snapshots::check_play(network)?;
    let mut sides = reach_sides(network).await?;
    let with_quorum = sides.iter().position(|side| side.check_quorum(network).is_ok());
    let side = sides.swap_remove(with_quorum.unwrap_or(0));
    side.wait_in_step().await?;
    Ok(side)
}

/// All sides, that of the first node first. It is an error if no node answers.
pub(crate) async fn reach_sides(network: &Network) -> Result<Vec<Side>, LocalnetError> {
    let answers = network.indices().into_iter().zip(reach::reach_all(network).await?).collect_map();
    let reached: Vec<(usize, &ReachablePeer)> = answers
        .iter()
        .filter_map(|(index, answer)| Some((*index, answer.as_ref().ok()?)))
        .collect();
    let faults = try_join_all(reached.iter().map(async |(index, peer)| {
        let faults = peer.client.faults().await.map_err(|error| peer.error(error))?;
        Ok::<_, LocalnetError>((*index, faults))
    }));
    let faults: BTreeMap<usize, Faults> = faults.await?.collect_map();
    let side = |members: Vec<usize>| {
        let peers: Vec<ReachablePeer> =
            members.iter().filter_map(|index| answers[index].clone().ok()).collect();
        let slow = members.iter().filter(|index| is_slow(&faults[*index]));
        let others = network.indices().into_iter().filter(|index| !members.contains(index));
        let left_out = others.map(|index| {
            let peer = network.nodes()[index].name.clone();
            let error = match &answers[&index] {
                Ok(_) => format!("{peer} is cut off from {}", peers[0].name),
                Err(_) if network.state(index) == PeerState::Stopped => {
                    format!("{peer} is not running")
                }
                Err(unreachable) => unreachable.error.clone(),
            };
            UnreachablePeer { peer, error }
        });
        let validators = members.iter().filter_map(|index| network.validators().id_of(*index));
        Side {
            slow: slow.map(|index| network.nodes()[*index].name.clone()).collect(),
            validators: validators.collect(),
            left_out: left_out.collect(),
            peers,
        }
    };
    Ok(self::sides(network.nodes(), &faults).into_iter().map(side).collect())
}

impl Side {
    /// Its first node.
    pub fn first(&self) -> &ReachablePeer {
        &self.peers[0]
    }

    /// The network's other nodes, each with the reason.
    pub fn left_out(&self) -> &[UnreachablePeer] {
        &self.left_out
    }

    /// The fork that its nodes showed when they were reached, if there is one.
    pub async fn fork(&self) -> Option<Fork> {
        Fork::among(&Vec::from_iter(&self.peers)).await
    }

    /// Whether the node called `name` is on it.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.peers.iter().any(|peer| peer.name == name)
    }

    pub(crate) fn peers(&self) -> &[ReachablePeer] {
        &self.peers
    }

    /// Checks that the side has enough validators to decide a block, if the engine has any.
    pub(crate) fn check_quorum(&self, network: &Network) -> Result<(), LocalnetError> {
        let all = network.validators().count();
        if all == 0 {
            return Ok(());
        }
        let chain = network.chain()?;
        let stakes = chain.stakes();
        let needed = chain.quorum_stake();
        if stakes.sum(self.validators.iter().copied()) >= needed {
            return Ok(());
        }
        let all = stakes.total();
        let unit = if stakes.are_equal() { "validators" } else { "units of stake" };
        let mut reasons = Vec::from_iter(self.left_out.iter().map(|peer| peer.error.clone()));
        let removed = network.validators().missing(chain.genesis().engine.validators());
        reasons.extend(removed.iter().map(|name| format!("the node of {name} was removed")));
        let repair = if self.left_out.is_empty() {
            "`synod switch` leaves out removed validators"
        } else {
            "repair that with `synod fault heal`, `resume` or `restart`"
        };
        let what = format!(
            "no quorum: a block needs {needed} of the {all} {unit}, but {}; {repair}",
            reasons.join(", ")
        );
        Err(LocalnetError::Check { what })
    }

    /// Waits until all nodes have a chain as heavy as the heaviest that one of them has now. Their
    /// tips can still differ, because only the next block breaks a tie.
    pub(crate) async fn wait_in_step(&self) -> Result<(), LocalnetError> {
        // The weights are hexadecimal numbers without leading zeros.
        let weight = |status: Status| (status.work.len(), status.work);
        let statuses = try_join_all(self.peers.iter().map(ReachablePeer::status_now)).await?;
        let heaviest = statuses.into_iter().map(weight).max();
        let is_in_step = async |peer: &ReachablePeer| {
            let status = peer.status_now().await?;
            Ok(status.settled && Some(weight(status)) >= heaviest)
        };
        self.wait_all("the last blocks of the other nodes", is_in_step).await
    }

    /// Submits to `target` the transactions that it lacks: those that wait at other nodes, and
    /// those in blocks that tie with its own. Of two that conflict, it keeps the one that it has.
    pub(crate) async fn gather(&self, target: &ReachablePeer) -> Result<(), LocalnetError> {
        let own = mempool(target).await?;
        let mut known: BTreeSet<TxId> = own.entries.iter().map(|entry| entry.id).collect();
        let mut seen_blocks = [target.status_now().await?.tip].collect_set();
        let mut missing = Vec::new();
        let mut count_max = 0;
        for peer in self.peers.iter().filter(|peer| peer.name != target.name) {
            let pending = mempool(peer).await?;
            if pending.payments > pending.entries.len() as u64 {
                count_max = count_max.max(pending.payments);
            }
            let ids = pending.entries.iter().map(|entry| entry.id);
            missing.extend(fetch(peer, ids.filter(|id| known.insert(*id))).await?);
            missing.extend(branch_payments(peer, target, &mut seen_blocks).await?);
        }
        submit(target, missing).await?;
        // What the API does not list has to come by gossip.
        let has_all = async || Ok(target.status_now().await?.mempool.payments >= count_max);
        self.wait(target, "the pending transactions of the other nodes", has_all).await
    }

    /// Has a node store each pending transaction that none has on its disk: one whose first node is
    /// no longer on this side.
    pub(crate) async fn store_pending(&self) -> Result<(), LocalnetError> {
        let mempools = try_join_all(self.peers.iter().map(mempool)).await?;
        let entries = mempools.iter().flat_map(|mempool| &mempool.entries);
        let mut stored: BTreeSet<TxId> =
            entries.filter(|entry| entry.pinned).map(|entry| entry.id).collect();
        for (peer, mempool) in self.peers.iter().zip(&mempools) {
            let ids = mempool.entries.iter().map(|entry| entry.id);
            submit(peer, fetch(peer, ids.filter(|id| stored.insert(*id))).await?).await?;
        }
        Ok(())
    }

    /// Waits until `has` holds for all nodes.
    pub(crate) async fn wait_all(
        &self,
        what: &str,
        has: impl AsyncFn(&ReachablePeer) -> Result<bool, LocalnetError>,
    ) -> Result<(), LocalnetError> {
        let waits = self.peers.iter().map(|peer| self.wait(peer, what, async || has(peer).await));
        try_join_all(waits).await.map(drop)
    }

    /// Waits until `peer` has `what`. The error names the faults that may be the reason.
    pub(crate) async fn wait(
        &self,
        peer: &ReachablePeer,
        what: &str,
        has: impl AsyncFn() -> Result<bool, LocalnetError>,
    ) -> Result<(), LocalnetError> {
        let deadline = Instant::now() + FOLLOW_TIME_MAX;
        while !has().await? {
            if Instant::now() > deadline {
                let mut what = format!("waiting until {} has {what}", peer.name);
                if !self.slow.is_empty() {
                    what = format!(
                        "the links of {} are slow or lossy, which `synod fault heal` ends: {what}",
                        self.slow.join(", ")
                    );
                }
                let limit = FOLLOW_TIME_MAX;
                return Err(LocalnetError::TimedOut { what, limit, log: Vec::new() });
            }
            tokio::time::sleep(POLL / 10).await;
        }
        Ok(())
    }
}

/// How long a block may take to reach the other nodes.
const FOLLOW_TIME_MAX: Duration = Duration::from_secs(30);

fn is_slow(faults: &Faults) -> bool {
    faults.links.values().chain([&faults.default]).any(|shape| *shape != Shape::default())
}

async fn mempool(peer: &ReachablePeer) -> Result<MempoolInfo, LocalnetError> {
    let query = MempoolQuery { limit: Some(u32::MAX) };
    peer.client.mempool(query).await.map_err(|error| peer.error(error))
}

/// Those of the transactions that a node still has.
async fn fetch(
    peer: &ReachablePeer,
    ids: impl Iterator<Item = TxId>,
) -> Result<Vec<Tx>, LocalnetError> {
    let mut payments = Vec::new();
    for ids in Vec::from_iter(ids).chunks(REQUESTS_MAX) {
        for answer in join_all(ids.iter().map(|id| peer.client.transaction(*id))).await {
            match answer {
                Ok(info) if info.status == TransactionStatus::Conflicted => {}
                Ok(info) => payments.extend(info.payment.map(|it| it.to_tx(peer.status.chain.id))),
                Err(ClientError::Api(error)) if error.is(ErrorCode::UnknownTransaction) => {}
                Err(error) => return Err(peer.error(error)),
            }
        }
    }
    Ok(payments)
}

/// The number of requests that a node gets at once.
const REQUESTS_MAX: usize = 8;

/// Submits transactions. Those that contradict the node's chain or mempool are left out.
async fn submit(peer: &ReachablePeer, payments: Vec<Tx>) -> Result<(), LocalnetError> {
    let contradictions = [ErrorCode::TxConflict, ErrorCode::TxImmature, ErrorCode::TxMissingCoin];
    for (_, error) in handover::submit(peer, payments).await? {
        // A transaction with too many unconfirmed ancestors has to wait for a later block.
        if !error.is(ErrorCode::TooMany) && !contradictions.iter().any(|it| error.is(*it)) {
            return Err(peer.error(error.into()));
        }
    }
    Ok(())
}

/// Those nodes in `faults` whose link to the node at `index` neither end has cut. `faults` has
/// nodes by their indices in `peers`.
pub(crate) fn linked<'a>(
    peers: &'a Nodes,
    faults: &'a BTreeMap<usize, Faults>,
    index: usize,
) -> impl Iterator<Item = usize> + 'a {
    let cuts = move |one: usize, other: usize| faults[&one].cut.contains(&peers[other].peer_id);
    let others = faults.keys().copied();
    others.filter(move |&other| other != index && !cuts(index, other) && !cuts(other, index))
}

/// Groups the nodes in `faults` by who can reach whom, directly or over others of them. The sides
/// and their nodes are in the order of `peers`.
pub(crate) fn sides(peers: &Nodes, faults: &BTreeMap<usize, Faults>) -> Vec<Vec<usize>> {
    let cuts = |one: usize, other: usize| faults[&one].cut.contains(&peers[other].peer_id);
    groups(faults.keys().copied(), |one, other| !cuts(one, other) && !cuts(other, one))
}

/// The connected components of a graph, in ascending order.
pub(crate) fn groups(
    members: impl Iterator<Item = usize>,
    are_linked: impl Fn(usize, usize) -> bool,
) -> Vec<Vec<usize>> {
    let mut rest: BTreeSet<usize> = members.collect_set();
    let mut groups = Vec::new();
    while let Some(first) = rest.pop_first() {
        let mut group = vec![first];
        let mut visited = 0;
        while let Some(&index) = group.get(visited) {
            let (linked, others): (BTreeSet<usize>, _) =
                rest.into_iter().partition(|other| are_linked(index, *other));
            group.extend(linked);
            rest = others;
            visited += 1;
        }
        group.shared_sort();
        groups.push(group);
    }
    groups
}
