//! Reaches the nodes on each side of a partition, and waits until they are in sync.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use synod_consensus::engine::ValidatorId;
use synod_node::api::types::{Faults, Shape, Status};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::{POLL, Poll};
use crate::process::PeerState;
use crate::query::fork::Fork;
use crate::query::partition;
use crate::query::reach::{self, ReachablePeer, UnreachablePeer};

/// Nodes that answer, and that no partition separates.
#[derive(Debug)]
pub struct Side {
    /// The side's nodes, in the network's order. Never empty.
    peers: Vec<ReachablePeer>,
    /// The names of the side's nodes whose outgoing links have delay, loss or a bandwidth limit.
    slow: Vec<String>,
    /// The side's validators.
    validators: Vec<ValidatorId>,
    /// The network's other nodes, each with the reason why it is not on this side.
    left_out: Vec<UnreachablePeer>,
    /// The node that the user has chosen to make blocks.
    maker: Option<ReachablePeer>,
    /// How long a wait for a node may take.
    limit: Duration,
}

/// Returns the full nodes of the side on which commands act, once they are in sync. This is the
/// side with a quorum of validators. Without validators, it is that of the first node that answers
/// if blocks are made on demand, and otherwise the largest, whose branch is most likely to win.
pub async fn acting(network: &Network) -> Result<Side, LocalnetError> {
    let mut sides = reach_sides(network).await?;
    for side in &mut sides {
        side.peers.retain(|peer| !peer.status.light);
    }
    sides.retain(|side| !side.peers.is_empty());
    if sides.is_empty() {
        return Err(LocalnetError::NoPeerAnswers { last: "only light clients run".to_owned() });
    }
    if !network.description().is_on_demand() {
        sides.sort_by_key(|side| Reverse(side.peers.len()));
    }
    let with_quorum = sides.iter().position(|side| side.check_quorum(network).is_ok());
    let side = sides.swap_remove(with_quorum.unwrap_or(0));
    side.wait_in_step().await?;
    Ok(side)
}

/// Returns the side of a node, once its nodes are in sync. Without validators, only that node then
/// makes blocks.
pub async fn acting_at(network: &Network, node: NodeId) -> Result<Side, LocalnetError> {
    let peer = reach::reach(network, node).await?;
    let side = reach_sides(network).await?.into_iter().find(|side| side.has(&peer.name));
    let mut side = side.ok_or_else(|| LocalnetError::NotRunning { peer: peer.name.clone() })?;
    if peer.status.light {
        let message = format!("{} is a light client; name a full node", peer.name);
        return Err(LocalnetError::InvalidRequest { message });
    }
    side.peers.retain(|peer| !peer.status.light);
    side.wait_in_step().await?;
    Ok(Side { maker: network.validators().is_empty().then_some(peer), ..side })
}

/// Returns all sides, starting with the side of the first node that answers. It is an error if no
/// node answers.
pub(crate) async fn reach_sides(network: &Network) -> Result<Vec<Side>, LocalnetError> {
    let answers = network
        .indices()
        .into_iter()
        .zip(reach::reach_all(network).await?)
        .collect::<BTreeMap<_, _>>();
    let reached: Vec<(NodeId, &ReachablePeer)> = answers
        .iter()
        .filter_map(|(index, answer)| Some((*index, answer.as_ref().ok()?)))
        .collect();
    let faults = try_join_all(reached.iter().map(async |(index, peer)| {
        let faults = peer.client.faults().await.map_err(|error| peer.error(error))?;
        Ok::<_, LocalnetError>((*index, faults))
    }));
    let faults: BTreeMap<NodeId, Faults> = faults.await?.into_iter().collect();
    let chain = &network.description().chain;
    let limit = match network.description().is_on_demand() {
        true => FOLLOW_TIME_MAX,
        false => FOLLOW_TIME_MAX.max(chain.block_time.saturating_mul(BLOCK_TIMES_MAX)),
    };
    let side = |members: Vec<NodeId>| {
        let peers: Vec<ReachablePeer> =
            members.iter().filter_map(|index| answers[index].clone().ok()).collect();
        let slow = members.iter().filter(|index| is_slow(&faults[*index]));
        let others = network.indices().into_iter().filter(|index| !members.contains(index));
        let left_out = others.map(|index| {
            let peer = network.nodes()[index].name.clone();
            let error = match &answers[&index] {
                Ok(_) => format!("{peer} is cut off from {}", name_of_side(&peers)),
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
            maker: None,
            limit,
            peers,
        }
    };
    Ok(partition::sides(network.nodes(), &faults).into_iter().map(side).collect())
}

/// A side by its nodes: `peer3`, or `peer3 and 2 other nodes`.
fn name_of_side(peers: &[ReachablePeer]) -> String {
    match peers.len() - 1 {
        0 => peers[0].name.clone(),
        others => format!("{} and {}", peers[0].name, synod_text::counted(others, "other node")),
    }
}

impl Side {
    /// The side's first node.
    pub fn first(&self) -> &ReachablePeer {
        &self.peers[0]
    }

    /// The network's other nodes, each with the reason why it is not on this side.
    pub fn left_out(&self) -> &[UnreachablePeer] {
        &self.left_out
    }

    /// The fork that the side's nodes showed when they were reached, if there is one.
    pub async fn fork(&self) -> Option<Fork> {
        Fork::among(&Vec::from_iter(&self.peers)).await
    }

    /// Whether the node called `name` is on this side.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.peers.iter().any(|peer| peer.name == name)
    }

    /// The nodes that may be asked for blocks.
    pub(crate) fn makers(&self) -> &[ReachablePeer] {
        self.maker.as_ref().map_or(&self.peers, std::slice::from_ref)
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

    /// Waits until every node's chain is at least as heavy as the side's heaviest chain is now. The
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

    /// Waits until `has` holds for all nodes.
    pub(crate) async fn wait_all(
        &self,
        what: &str,
        has: impl AsyncFn(&ReachablePeer) -> Result<bool, LocalnetError>,
    ) -> Result<(), LocalnetError> {
        let waits = self.peers.iter().map(|peer| self.wait(peer, what, async || has(peer).await));
        try_join_all(waits).await.map(drop)
    }

    /// Waits until `has` returns true. The timeout error says that `peer` lacks `what`, and names
    /// the nodes whose slow links may be the reason.
    pub(crate) async fn wait(
        &self,
        peer: &ReachablePeer,
        what: &str,
        has: impl AsyncFn() -> Result<bool, LocalnetError>,
    ) -> Result<(), LocalnetError> {
        let poll = Poll::within(self.limit).every(POLL / 10);
        while !has().await? {
            if !poll.again().await {
                let mut what = format!("waiting until {} has {what}", peer.name);
                if !self.slow.is_empty() {
                    what = format!(
                        "the links of {} are slow or lossy, which `synod fault heal` ends: {what}",
                        self.slow.join(", ")
                    );
                }
                return Err(poll.timed_out(what, Vec::new()));
            }
        }
        Ok(())
    }
}

/// How long a block may take to reach the other nodes.
const FOLLOW_TIME_MAX: Duration = Duration::from_secs(30);
/// With timed blocks, a wait may also take this many block times.
const BLOCK_TIMES_MAX: u32 = 30;

/// Whether any of a node's links has a delay, a loss or a limit.
pub(crate) fn is_slow(faults: &Faults) -> bool {
    faults.links.values().chain([&faults.default]).any(|shape| *shape != Shape::default())
}
