//! The overlays of a running network: when they are ready, which of their messages belong to
//! searches, and their graph.

mod forming;
mod records;
mod settling;

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::future::join_all;
use serde::Serialize;
use synod_dht::OverlayKind;
use synod_node::api::types::{NodeRef, OverlaysInfo};
use synod_node::config::SABOTEUR;

pub use self::forming::{wait_formed, wait_rejoined};
pub use self::settling::settle_overlays;
use crate::description::NodeId;
use crate::network::Network;
use crate::poll::Poll;
use crate::query::reach::ReachablePeer;
use crate::query::witness::{self, Candidate, connected_groups};

/// The nodes among `indices` that answer, grouped by which nodes can reach each other.
pub(super) async fn overlay_sides(
    network: &Network,
    indices: &[NodeId],
) -> Vec<Vec<ReachablePeer>> {
    let ready = network.ready(&network.within_reach(indices));
    // Overlays do not keep to a topology.
    let candidate =
        |index| Candidate { unlinked: BTreeSet::new(), ..witness::candidate(network, index) };
    let candidates = Vec::from_iter(ready.into_iter().map(candidate));
    connected_groups(&candidates).await
}

/// Whether a node gives false answers in the overlays, by its configuration or an injected fault.
pub(super) async fn is_saboteur(peer: &ReachablePeer) -> bool {
    let faults = peer.client.faults().await.unwrap_or_default();
    match faults.behaviour {
        Some(behaviour) => behaviour == "sabotage",
        None => peer.status.adversary.as_deref() == Some(SABOTEUR),
    }
}

/// The overlay state of each node that answers.
async fn members(peers: &[ReachablePeer]) -> Vec<OverlaysInfo> {
    join_all(peers.iter().map(|peer| peer.client.overlays())).await.into_iter().flatten().collect()
}

/// Waits before `count` nodes are asked for their tables again. The wait is longer after slow
/// answers, because busy nodes need the processor to form the overlays.
async fn pause(count: usize, asked_at: Instant) {
    let for_busy_nodes = POLL_MAX.min(4 * asked_at.elapsed());
    Poll::endless().every(POLL.max(for_busy_nodes)).for_nodes(count).again().await;
}

/// The upper limit on the longer wait after slow answers.
const POLL_MAX: Duration = Duration::from_secs(2);

/// The message kinds that only searches send. Chord searches also send routing steps, which nodes
/// count separately as [`OverlaysInfo::chord_search_steps`].
pub fn search_message_kinds(mode: OverlayKind) -> Vec<&'static str> {
    let own: &[&str] = match mode {
        OverlayKind::Chord => &["chord_fetch", "chord_fetched"],
        OverlayKind::Flood => {
            return vec!["flood_query", "flood_hit", "flood_walk", "flood_check", "flood_checked"];
        }
        OverlayKind::Index => &["index_ask", "index_answer"],
        OverlayKind::KademliaLibp2p => &[],
        OverlayKind::KademliaLab => &["kad_find_value", "kad_values"],
        OverlayKind::Other(name) => {
            synod_dht::plugin::find(name).map_or(&[], |overlay| overlay.about().search_messages)
        }
        OverlayKind::Superpeer => &["super_query", "super_hit"],
    };
    // Every search except a flood ends by asking the holders.
    [own, &["content_ask", "content_have"]].concat()
}

/// The interval between requests to the nodes.
const POLL: Duration = Duration::from_millis(100);

/// An edge of an overlay's graph: an entry of a node's routing table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct OverlayEdge {
    /// The overlay.
    pub overlay: OverlayKind,
    /// What the entry is: `predecessor`, `successor`, `finger`, `bucket`, `neighbour`, `superpeer`
    /// or `leaf`.
    pub role: &'static str,
    /// The name of the node whose table has the entry.
    pub from: String,
    /// The name of the node that the entry refers to.
    pub to: String,
}

/// An entry of a node's routing table.
#[derive(Clone, Copy, Debug)]
pub struct TableEntry<'a> {
    /// The overlay that has the table.
    pub overlay: OverlayKind,
    /// The entry's role, such as `finger` or `successor`.
    pub role: &'static str,
    /// The node that the entry refers to.
    pub node: &'a NodeRef,
}

/// All entries of a node's routing tables.
pub fn table_entries<'a>(overlays: &'a OverlaysInfo) -> Vec<TableEntry<'a>> {
    let mut entries = Vec::new();
    let mut add = |overlay, role, nodes: &'a [NodeRef]| {
        entries.extend(nodes.iter().map(|node| TableEntry { overlay, role, node }));
    };
    if let Some(chord) = &overlays.chord {
        add(OverlayKind::Chord, "predecessor", chord.predecessor.as_slice());
        add(OverlayKind::Chord, "successor", &chord.successors);
        add(OverlayKind::Chord, "finger", &chord.fingers);
    }
    for bucket in overlays.kademlia_lab.iter().flat_map(|kademlia| &kademlia.buckets) {
        add(OverlayKind::KademliaLab, "bucket", &bucket.nodes);
    }
    if let Some(neighbours) = &overlays.flood {
        add(OverlayKind::Flood, "neighbour", neighbours);
    }
    if let Some(superpeer) = &overlays.superpeer {
        add(OverlayKind::Superpeer, "superpeer", &superpeer.superpeers);
        add(OverlayKind::Superpeer, "leaf", &superpeer.leaves);
    }
    for mode in OverlayKind::all() {
        let table = overlays.added_tables.get(mode.node_name());
        table.into_iter().for_each(|nodes| add(mode, "neighbour", nodes));
    }
    entries
}

/// The edges of the graph that the nodes' routing tables form, sorted. With `mode`, only that
/// overlay's edges are returned. `peers` maps node names to their overlays, and `names` maps peer
/// ids to node names.
pub fn edges(
    peers: &BTreeMap<String, OverlaysInfo>,
    names: &BTreeMap<String, String>,
    mode: Option<OverlayKind>,
) -> Vec<OverlayEdge> {
    let mut edges = Vec::new();
    for (from, overlays) in peers {
        let entries = table_entries(overlays).into_iter();
        let selected = entries.filter(|entry| mode.is_none_or(|mode| mode == entry.overlay));
        edges.extend(selected.map(|TableEntry { overlay, role, node }| {
            let to = names.get(&node.peer_id).unwrap_or(&node.peer_id).clone();
            OverlayEdge { overlay, role, from: from.clone(), to }
        }));
    }
    edges.sort();
    edges
}
