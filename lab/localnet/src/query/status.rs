//! The state of a whole network at one moment.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join, join_all};
use serde::Serialize;
use synod_ledger::{BlockId, Height};
use synod_node::api::types::{ConnectedPeer, Faults, Status, ViolationInfo};

use crate::description::NodeId;
use crate::description::settings::Consensus;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::process::PeerState;
use crate::query::fork::Fork;
use crate::query::machines::{self, MachineStatus};
use crate::query::processes::Failure;
use crate::query::stakes::NodeStake;
use crate::query::{conflicts, liveness, processes};

/// The state of a network.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NetworkStatus {
    /// The chain's id.
    pub chain_id: String,
    /// How the nodes agree on blocks.
    pub consensus: Consensus,
    /// The number of the current era, after the first switch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub era: Option<u32>,
    /// Whether all nodes that answer have the same tip and no `conflict`; false if none answers.
    pub agree: bool,
    /// A sentence that describes conflicting commits of honest nodes, if there are any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conflict: Option<String>,
    /// The common tip of the nodes that answer, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tip: Option<BlockId>,
    /// The greatest height of any node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height_max: Option<Height>,
    /// Whether a fault cuts links, as a partition does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cut: bool,
    /// Whether a node has a fault other than cut links, such as a delay.
    #[serde(skip)]
    pub has_other_faults: bool,
    /// All nodes, running or not.
    pub peers: Vec<PeerStatus>,
    /// The external nodes that have joined on their own, such as those started with `synod node`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub joined: Vec<JoinedNode>,
    /// The network's machines, if it spans machines.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub machines: Vec<MachineStatus>,
    /// If validators are stopped, the commands that let the network continue without them.
    #[serde(skip)]
    pub without_stopped: Option<String>,
}

/// An external node: one that is connected to the network but not managed by it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct JoinedNode {
    /// Its libp2p id.
    pub peer_id: String,
    /// Its address, as one of the network's nodes sees it.
    pub address: String,
    /// The agent string with which it identifies its software.
    pub agent: String,
    /// The greatest height that it has announced to a node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub height: Option<Height>,
    /// How many of the queried nodes are connected to it.
    pub peers: usize,
}

/// The maximum number of nodes that are asked for their connections and faults. The first nodes are
/// enough, because external nodes join through them, and a partition cuts links of every node.
const ASKED_MAX: usize = 32;

/// The state of a node.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PeerStatus {
    /// The node's name.
    pub name: String,
    /// `ready`, `starting`, `paused`, `stopped`, or `unreachable` if its machine has failed.
    pub state: &'static str,
    /// Its machine, if the network spans machines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// The node's process.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pid: Option<u32>,
    /// The node's libp2p id.
    pub peer_id: String,
    /// The address of the node's API.
    pub api: String,
    /// Its stake. Only [`status_with_stakes`](crate::query::stakes::status_with_stakes) fills it
    /// in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stake: Option<NodeStake>,
    /// The status that the node reported, if it answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<Status>,
    /// Why a running node did not answer, or why a node has stopped by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether the node has stopped because its store is damaged.
    #[serde(skip)]
    pub is_damaged: bool,
}

/// Proof that two blocks at the same height were decided. More validators are faulty than the
/// protocol tolerates.
#[derive(Clone, Debug, PartialEq)]
pub struct SafetyViolation {
    /// The names of the nodes that saw both certificates and stopped.
    pub peers: Vec<String>,
    /// Both blocks with their certificates, as the first of these nodes reports them.
    pub proof: ViolationInfo,
}

/// Requests the status of all nodes concurrently.
pub async fn status(network: &Network) -> NetworkStatus {
    let machines = machines::machine_statuses(network);
    let peers = network.indices().into_iter().map(|index| peer_status(network, index, &machines));
    let mut peers = join_all(peers).await;
    let mut failures = processes::failures(network, &network.indices());
    for (index, peer) in network.indices().into_iter().zip(&mut peers) {
        if let Some(failure) = failures.remove(&index) {
            peer.is_damaged = matches!(failure, Failure::Damage(_));
            peer.error = Some(failure.into_text());
        }
    }
    let answering = network.indices().into_iter().zip(&peers).filter(|(_, it)| it.status.is_some());
    let answering = Vec::from_iter(answering.map(|(index, _)| index));
    let (faults, joined) =
        join(first_faults(network, &answering), self::joined(network, &answering)).await;
    let tip = common_tip(&peers);
    let clients = Vec::from_iter(answering.iter().map(|index| network.client(*index)));
    let nodes = Vec::from_iter(clients.iter().zip(reported(&peers)));
    let conflict = conflicts::find_among(&nodes).await;
    NetworkStatus {
        chain_id: network.description().chain.id.clone(),
        consensus: network.description().chain.consensus,
        era: Some(network.description().chain.era).filter(|era| *era > 1),
        agree: tip.is_some() && conflict.is_none(),
        conflict,
        tip,
        height_max: reported(&peers).map(|status| status.height).max(),
        cut: faults.iter().any(Faults::cuts_links),
        has_other_faults: faults.into_iter().any(|it| does_more_than_cut(network, it)),
        joined,
        machines,
        without_stopped: without_stopped(network, &peers),
        peers,
    }
}

fn without_stopped(network: &Network, peers: &[PeerStatus]) -> Option<String> {
    let all = || network.indices().into_iter().zip(peers);
    all().find(|(index, peer)| peer.pid.is_none() && network.validators().contains(*index))?;
    let usable = all().filter(|(_, peer)| peer.pid.is_some() && peer.state != "paused");
    Some(liveness::commands_to_go_on_with(network, &Vec::from_iter(usable.map(|(index, _)| index))))
}

/// The faults of the first `ASKED_MAX` nodes in `asked`.
async fn first_faults(network: &Network, asked: &[NodeId]) -> Vec<Faults> {
    let faults =
        asked.iter().take(ASKED_MAX).map(async |index| network.client(*index).faults().await);
    join_all(faults).await.into_iter().flatten().collect()
}

fn does_more_than_cut(network: &Network, faults: Faults) -> bool {
    let others = Faults {
        cut: Vec::new(),
        cut_external: false,
        lost_to: Vec::new(),
        lost_from: Vec::new(),
        notice_ms: None,
        // Validators do not mine, so nothing is suspended.
        resting: faults.resting && !network.description().chain.consensus.has_validators(),
        ..faults
    };
    others != Faults::default()
}

/// The external nodes that have joined on their own, as seen by the first `ASKED_MAX` nodes in
/// `asked`.
pub async fn joined(network: &Network, asked: &[NodeId]) -> Vec<JoinedNode> {
    let lists =
        asked.iter().take(ASKED_MAX).map(async |index| network.client(*index).peers().await);
    let own: BTreeSet<&str> =
        network.nodes().ever().map(|(_, peer)| peer.peer_id.as_str()).collect();
    let mut joined: BTreeMap<String, JoinedNode> = BTreeMap::new();
    for other in join_all(lists).await.into_iter().flatten().flatten() {
        let ConnectedPeer { peer_id, address, agent, height, .. } = other;
        if !own.contains(peer_id.as_str()) {
            let new = JoinedNode { peer_id: peer_id.clone(), address, agent, height, peers: 0 };
            let node = joined.entry(peer_id).or_insert(new);
            node.height = node.height.max(height);
            node.peers += 1;
        }
    }
    joined.into_values().collect()
}

async fn peer_status(network: &Network, index: NodeId, machines: &[MachineStatus]) -> PeerStatus {
    let entry = &network.nodes()[index];
    let state = network.state(index);
    let (status, error) = match &state {
        PeerState::Ready(_) => match network.client(index).status().await {
            Ok(status) => (Some(status), None),
            Err(error) => (None, Some(error.to_string())),
        },
        PeerState::Paused { .. } | PeerState::Starting { .. } | PeerState::Stopped => (None, None),
    };
    let machine = machines.iter().find(|it| Some(&*it.name) == network.machine_of(index));
    let has_failed = machine.is_some_and(|machine| machine.error.is_some());
    PeerStatus {
        name: entry.name.clone(),
        state: if has_failed { "unreachable" } else { state.name() },
        machine: machine.map(|machine| machine.name.clone()),
        pid: state.pid(),
        peer_id: entry.peer_id.clone(),
        api: entry.api_address(),
        stake: None,
        status,
        error,
        is_damaged: false,
    }
}

impl NetworkStatus {
    /// The number of nodes that answer.
    pub fn ready_count(&self) -> usize {
        reported(&self.peers).count()
    }

    /// The size of the largest mempool, in transactions.
    pub fn mempool_max(&self) -> u64 {
        reported(&self.peers).map(|status| status.mempool.payments).max().unwrap_or(0)
    }

    /// The safety violation that nodes report, if any does.
    pub fn violation(&self) -> Option<SafetyViolation> {
        SafetyViolation::find(reported(&self.peers))
    }

    /// The safety violation that nodes report, or else their conflicting commits.
    pub fn fork(&self) -> Option<Fork> {
        self.violation().map(Fork::Proven).or_else(|| self.conflict.clone().map(Fork::Unproven))
    }
}

impl PeerStatus {
    /// Whether the node has seen two final blocks of one height. It then answers, but takes no more
    /// blocks or transactions.
    pub fn has_seen_violation(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.violation.is_some())
    }
}

impl SafetyViolation {
    /// The violation that these statuses report, if any does.
    pub fn find<'a>(statuses: impl Iterator<Item = &'a Status>) -> Option<Self> {
        let reports: Vec<(&Status, &ViolationInfo)> =
            statuses.filter_map(|status| Some((status, status.violation.as_ref()?))).collect();
        let (_, proof) = *reports.first()?;
        Some(Self {
            peers: reports.iter().map(|(status, _)| status.name.clone()).collect(),
            proof: proof.clone(),
        })
    }

    /// The violation as an error.
    pub fn error(&self) -> LocalnetError {
        let peers = self.peers.join(", ");
        let height = self.proof.height;
        LocalnetError::Check {
            what: format!(
                "{peers} stopped: two blocks of height {height} were decided, so too many \
                 validators are faulty; `synod switch --at BLOCK --yes` goes on from one of them"
            ),
        }
    }
}

/// The common tip of all nodes that answer; `None` if their tips differ or no node answers.
fn common_tip(peers: &[PeerStatus]) -> Option<BlockId> {
    let mut tips = reported(peers).map(|status| status.tip);
    let first = tips.next()?;
    tips.all(|tip| tip == first).then_some(first)
}

/// The statuses of the nodes that answered.
fn reported(peers: &[PeerStatus]) -> impl Iterator<Item = &Status> {
    peers.iter().filter_map(|peer| peer.status.as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_that_do_not_answer_have_no_common_tip() {
        assert_eq!(common_tip(&[]), None);
    }

    #[test]
    fn unknown_values_are_omitted_from_json() {
        let peer = PeerStatus {
            machine: None,
            name: "peer1".to_owned(),
            state: "stopped",
            pid: None,
            peer_id: "12D3".to_owned(),
            api: "127.0.0.1:8001".to_owned(),
            stake: None,
            status: None,
            error: None,
            is_damaged: false,
        };
        let value = serde_json::to_value(peer).expect("a status can be serialised");
        let names: Vec<&String> =
            value.as_object().expect("a struct becomes an object").keys().collect();
        assert_eq!(names, ["api", "name", "peer_id", "state"]);
    }
}
