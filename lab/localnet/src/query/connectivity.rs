//! Waits until nodes are connected to each other and agree on a tip.

mod tips;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use synod_node::api::types::{ConnectedPeer, ConnectionRole, Faults, Status};

use self::tips::{Tip, TipWatch};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::fault_files;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::partition;
use crate::query::{conflicts, processes};

/// How well nodes are connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Connectivity {
    /// The number of nodes that have enough connections and a settled tip.
    pub connected: usize,
    /// Whether all nodes agree on a tip, and report no conflicting commits.
    pub agree: bool,
}

/// Waits until the nodes at `indices` form one connected network, agree on a tip, and each have at
/// least three connections. A node with fewer than three possible neighbours, or with neighbours
/// fixed by a topology, must be connected to all of them. In a partition, this applies to each
/// side. After a safety violation, the tips may differ.
pub async fn wait_connected(
    network: &Network,
    indices: &[NodeId],
    limit: Duration,
    mut on_change: impl FnMut(Connectivity),
) -> Result<(), LocalnetError> {
    let poll = Poll::within(limit).slowing_to(POLL).for_nodes(indices.len());
    let cuts = cuts(network, indices).await;
    let sides = partition::sides(network.nodes(), &cuts);
    let needed = |index: NodeId| match network.nodes()[index].neighbours {
        Some(_) => usize::MAX,
        None => CONNECTIONS_MIN,
    };
    let connections_min =
        |index| partition::linked(network.nodes(), &cuts, index).take(needed(index)).count();
    let mut tips = TipWatch::of(network.description());
    loop {
        let peers = join_all(indices.iter().map(|&index| connections(network, index))).await;
        let is_connected = |peer: &&Connections| {
            peer.others.len() >= connections_min(peer.index) && peer.tip.is_some()
        };
        let connected = peers.iter().filter(is_connected).count();
        let members = |side: &Vec<NodeId>| -> Vec<&Connections> {
            peers.iter().filter(|peer| side.contains(&peer.index)).collect()
        };
        let is_whole =
            connected == indices.len() && sides.iter().all(|side| is_one_network(&members(side)));
        let seen = peers.iter().filter_map(|peer| Some((peer.index, peer.tip.clone()?))).collect();
        let agree = tips.observe(&sides, &seen);
        if !is_whole {
            tips.forget();
        }
        // Waiting would not end a conflict, so it is only reported.
        let statuses = || peers.iter().filter_map(|peer| peer.status.as_ref());
        let is_forked = statuses().any(|status| status.violation.is_some())
            || conflicts::find(statuses()).is_some();
        on_change(Connectivity { connected, agree: agree && !is_forked });
        if is_whole && (agree || is_forked) {
            return Ok(());
        }
        if !poll.again().await {
            let isolated = peers.iter().position(|peer| !is_connected(&peer));
            let index = indices[isolated.unwrap_or(0)];
            let connections_min = connections_min(index);
            let name = &network.nodes()[index].name;
            let what = match isolated {
                Some(found) => {
                    let count = peers[found].others.len();
                    format!(
                        "waiting until {name} has a settled tip and {connections_min} \
                             connections (it has {count})"
                    )
                }
                None => "connecting all nodes to one network with the same tip".to_owned(),
            };
            return Err(poll.timed_out(what, processes::log_tail(network, index)));
        }
    }
}

/// Waits until restarted nodes are connected to the running nodes on their side of any partition.
/// Returns the nodes that did not reconnect in time. Nodes with faults other than cut links are
/// ignored, because delay or loss may keep them from connecting indefinitely.
pub async fn wait_reconnected(
    network: &Network,
    indices: &[NodeId],
    limit: Duration,
) -> Vec<NodeId> {
    let poll = Poll::within(limit.min(RECONNECT_TIME_MAX)).slowing_to(POLL);
    loop {
        let mut cuts = cuts(network, &network.ready(&network.indices())).await;
        cuts.retain(|_, faults| !fault_files::are_more_than_cuts(faults));
        let restarted = indices.iter().filter(|index| cuts.contains_key(index));
        let mut isolated = Vec::new();
        for peer in join_all(restarted.map(|index| connections(network, *index))).await {
            let linked = partition::linked(network.nodes(), &cuts, peer.index);
            if peer.others.len() < linked.take(CONNECTIONS_MIN).count() {
                isolated.push(peer.index);
            }
        }
        if isolated.is_empty() || !poll.for_nodes(cuts.len()).again().await {
            return isolated;
        }
    }
}

/// Waits until a node of a scenario is connected to its neighbours among `others`.
pub(crate) async fn wait_linked(
    network: &Network,
    index: NodeId,
    others: &[NodeId],
    limit: Duration,
) -> Result<(), LocalnetError> {
    let poll = Poll::within(limit);
    let expected = others.iter().filter(|other| network.nodes().can_link(index, **other)).count();
    let client = network.client(index);
    while client.status().await.map_or(true, |status| status.peers < expected as u64) {
        if !poll.again().await {
            let what = format!("connecting {}", network.nodes()[index].name);
            return Err(poll.timed_out(what, processes::log_tail(network, index)));
        }
    }
    Ok(())
}

/// The faults of the nodes at `indices`.
async fn cuts(network: &Network, indices: &[NodeId]) -> BTreeMap<NodeId, Faults> {
    let cuts = indices
        .iter()
        .map(async |&index| (index, network.client(index).faults().await.unwrap_or_default()));
    join_all(cuts).await.into_iter().collect()
}

async fn connections(network: &Network, index: NodeId) -> Connections {
    let client = network.client(index);
    let (status, others) = futures::join!(client.status(), client.peers());
    let status = status.ok();
    let mut others = others.unwrap_or_default();
    others.retain(|other| other.role != ConnectionRole::Overlay);
    let tip = status.as_ref().filter(|status| status.settled).map(Tip::of);
    Connections { index, peer_id: network.nodes()[index].peer_id.clone(), others, tip, status }
}

/// A node's tip and its links to other nodes.
struct Connections {
    index: NodeId,
    peer_id: String,
    others: Vec<ConnectedPeer>,
    /// `None` while the node does not answer or is changing its tip.
    tip: Option<Tip>,
    status: Option<Status>,
}

/// The minimum number of connections of each node. A random graph in which each node has three
/// neighbours is almost always connected.
pub(crate) const CONNECTIONS_MIN: usize = 3;
/// The longest wait for a restarted node to reconnect. The node may never find the others, for
/// example if it has lost their addresses with its store.
const RECONNECT_TIME_MAX: Duration = Duration::from_secs(20);
/// The longest pause between requests to the nodes.
const POLL: Duration = Duration::from_millis(200);

/// Whether every node can be reached from the first node. A connection counts if at least one of
/// its ends reports it.
fn is_one_network(peers: &[&Connections]) -> bool {
    let mut links: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for peer in peers {
        for other in &peer.others {
            links.entry(&peer.peer_id).or_default().insert(&other.peer_id);
            links.entry(&other.peer_id).or_default().insert(&peer.peer_id);
        }
    }
    let Some(first) = peers.first() else { return true };
    let mut reached = BTreeSet::from([first.peer_id.as_str()]);
    let mut to_visit = vec![first.peer_id.as_str()];
    while let Some(peer) = to_visit.pop() {
        for &other in links.get(peer).into_iter().flatten() {
            if reached.insert(other) {
                to_visit.push(other);
            }
        }
    }
    peers.iter().all(|peer| reached.contains(peer.peer_id.as_str()))
}

#[cfg(test)]
mod tests {
    use synod_node::api::types::Direction;

    use super::*;

    fn connections(peer: &str, others: &[&str]) -> Connections {
        let other = |id: &&str| ConnectedPeer {
            peer_id: (*id).to_owned(),
            address: String::new(),
            direction: Direction::Inbound,
            role: ConnectionRole::Link,
            height: None,
            connected_ms: 0,
            agent: String::new(),
            rtt_ms: None,
            sent_bytes: 0,
            received_bytes: 0,
            dropped_frames: 0,
        };
        Connections {
            index: NodeId(0),
            peer_id: peer.to_owned(),
            others: others.iter().map(other).collect(),
            tip: None,
            status: None,
        }
    }

    #[test]
    fn a_partitioned_network_is_not_one_network() {
        assert!(is_one_network(&[]));
        assert!(is_one_network(&[&connections("a", &[])]));
        assert!(is_one_network(&[
            &connections("a", &["b"]),
            &connections("b", &[]),
            &connections("c", &["b"])
        ]));
        let halves = [("a", "b"), ("b", "a"), ("c", "d"), ("d", "c")]
            .map(|(peer, other)| connections(peer, &[other]));
        assert!(!is_one_network(&halves.each_ref()));
    }
}
