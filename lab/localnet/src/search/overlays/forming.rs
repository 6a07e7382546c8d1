//! Waits until the overlays of newly started nodes have formed. Until then, a search can miss an
//! item, and a record may be stored on a node that no lookup will ask.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_dht::OverlayKind;
use synod_dht::content_routing::QUORUM;
use synod_node::api::types::{NodeRef, OverlaysInfo};

use super::records::{Scope, wait_found};
use super::{members, pause, table_entries};
use crate::description::NodeId;
use crate::network::Network;
use crate::query::partition;
use crate::query::reach::ReachablePeer;
use crate::search::content::search_modes;

/// Waits until the running nodes have formed their overlays and published their records, on each
/// side of a partition. Faults may keep nodes apart for good, so it gives up after `limit`, or once
/// the youngest node has had enough time to join. Returns the names of the overlays that were not
/// ready.
pub async fn wait_formed(network: &Network, limit: Duration) -> BTreeSet<&'static str> {
    wait_rejoined(network, &network.indices(), limit).await
}

/// Like [`wait_formed`], when only the nodes in `indices` have just started. Does not wait for the
/// records of blocks and transactions if other nodes still store the earlier records.
pub async fn wait_rejoined(
    network: &Network,
    indices: &[NodeId],
    limit: Duration,
) -> BTreeSet<&'static str> {
    if !network.has_overlays() {
        return BTreeSet::new();
    }
    let sides = super::overlay_sides(network, &network.indices()).await;
    let round = network.description().overlays_config().round();
    let replicas = network.description().overlays_config().replica_count();
    let is_started = |peer: &&ReachablePeer| {
        indices
            .iter()
            .any(|it| network.nodes().contains(*it) && network.nodes()[*it].name == peer.name)
    };
    let waits = sides.iter().map(|side| async move {
        let awaited = Awaited::after(side.iter().filter(is_started).count(), side.len(), replicas);
        let youngest_ms = side.iter().map(|peer| peer.status.uptime_ms).min();
        let age = youngest_ms.map_or(Duration::MAX, Duration::from_millis);
        let limit = forming_time(round, side.len()).saturating_sub(age).min(limit);
        let deadline = Instant::now() + limit;
        let lacking = wait_tables(side, awaited, age, limit).await;
        wait_found(side, Scope::Start, lacking, deadline).await
    });
    join_all(waits).await.into_iter().flatten().map(OverlayKind::label).collect()
}

/// Which records must be published before the wait ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Awaited {
    All,
    /// All records of the nodes that share files. A node reports only how many of its records are
    /// unpublished, not which.
    OfFiles,
}

impl Awaited {
    /// The records to wait for after `started` of a side's `nodes` have started with empty stores.
    fn after(started: usize, nodes: usize, replicas: u8) -> Self {
        let queried = usize::from(replicas.min(QUORUM.replicas()));
        if started < queried && started + queried <= nodes { Self::OfFiles } else { Self::All }
    }
}

/// The peer ids of the nodes whose records are not waited for.
async fn not_awaited(peers: &[ReachablePeer], awaited: Awaited) -> BTreeSet<&str> {
    let checks = peers.iter().map(async |peer| {
        let is_spared = awaited == Awaited::OfFiles
            && peer.client.files().await.is_ok_and(|files| files.is_empty());
        is_spared.then_some(peer.status.peer_id.as_str())
    });
    join_all(checks).await.into_iter().flatten().collect()
}

/// The time in which the overlays of a local network form, on a busy machine.
fn forming_time(round: Duration, nodes: usize) -> Duration {
    // Nodes that start at once form several rings, and more nodes take longer to merge them.
    let merging_rounds = 10 * nodes.saturating_sub(5).min(10) as u32;
    round * 20 + round.min(Duration::from_secs(1)) * merging_rounds
}

/// A plugin overlay that has reported no routing table after this time is assumed never to report
/// one. CAN's first nodes get their neighbours after five seconds.
const FIRST_TABLE_TIME: Duration = Duration::from_secs(8);

/// Waits for the routing tables of one side of a partition, and for the records that its nodes are
/// publishing. `age` is how long the overlays have been forming. Returns the unformed overlays.
pub(super) async fn wait_tables(
    peers: &[ReachablePeer],
    awaited: Awaited,
    age: Duration,
    limit: Duration,
) -> Vec<OverlayKind> {
    let deadline = Instant::now() + limit;
    let tables_due = Instant::now() + FIRST_TABLE_TIME.saturating_sub(age);
    let mut lacking = Vec::new();
    let spared = not_awaited(peers, awaited).await;
    // New blocks bring new records, so it is enough that each node has been seen done once.
    let mut published = BTreeSet::new();
    while Instant::now() < deadline {
        let asked_at = Instant::now();
        let members = members(peers).await;
        lacking = unformed(&members, Instant::now() < tables_due);
        if lacking.is_empty() {
            // A lone node has no other node to store its records.
            let done = members.iter().filter(|it| it.unpublished == 0 || members.len() == 1);
            published.extend(done.map(|member| member.own.id));
            let is_done =
                |it: &NodeRef| published.contains(&it.id) || spared.contains(&*it.peer_id);
            if members.iter().all(|member| is_done(&member.own)) {
                break;
            }
        }
        pause(peers.len(), asked_at).await;
    }
    lacking
}

/// The overlays in which a search from one of `members` could miss another member.
fn unformed(members: &[OverlaysInfo], expects_tables: bool) -> Vec<OverlayKind> {
    let mut modes = OverlayKind::all();
    modes.retain(|mode| {
        let in_mode = members.iter().filter(|member| search_modes(member).contains(mode));
        !is_formed(*mode, in_mode.collect(), expects_tables)
    });
    modes
}

fn is_formed(mode: OverlayKind, mut members: Vec<&OverlaysInfo>, expects_tables: bool) -> bool {
    match mode {
        OverlayKind::Chord => {
            members.sort_by_key(|member| member.own.id);
            let mut pairs = members.iter().zip(members.iter().cycle().skip(1));
            pairs.all(|(member, next)| {
                member.chord.as_ref().is_some_and(|chord| {
                    chord.member && (members.len() == 1 || chord.successors.contains(&next.own))
                })
            })
        }
        OverlayKind::Flood | OverlayKind::Other(_) if members.len() < 2 => true,
        OverlayKind::Flood => is_connected(mode, &members),
        OverlayKind::Index => {
            let indices = || members.iter().filter_map(|member| member.index);
            // Without its server, the index has nothing to wait for.
            !indices().any(|index| index.server)
                || indices().all(|index| index.server || index.registrations > 0)
        }
        // libp2p's routing table has the nodes that are connected.
        OverlayKind::KademliaLibp2p => true,
        OverlayKind::KademliaLab => {
            members.iter().filter_map(|it| it.kademlia_lab.as_ref()).all(|it| it.member)
                && is_connected(mode, &members)
        }
        OverlayKind::Other(name) => {
            // A plugin overlay need not report its routing table.
            let told = members.iter().filter(|it| it.added_tables.contains_key(name)).count();
            if told == 0 {
                return !expects_tables;
            }
            told == members.len() && is_connected(mode, &members)
        }
        OverlayKind::Superpeer => {
            members.iter().all(|member| has_superpeer(member, &members))
                && is_connected(mode, &members)
        }
    }
}

/// Whether a node is a superpeer, or a leaf that one of its superpeers lists as a leaf.
fn has_superpeer(peer: &OverlaysInfo, members: &[&OverlaysInfo]) -> bool {
    let Some(role) = &peer.superpeer else { return false };
    role.superpeer
        || role.superpeers.iter().any(|node| {
            // The superpeer may be an external node, whose leaves are unknown.
            let known = members.iter().find(|member| member.own == *node);
            let role = known.and_then(|member| member.superpeer.as_ref());
            role.is_none_or(|role| role.leaves.contains(&peer.own))
        })
}

/// Whether the routing tables of an overlay connect all `members` that forward queries.
fn is_connected(mode: OverlayKind, members: &[&OverlaysInfo]) -> bool {
    let is_leaf = |member: &OverlaysInfo| {
        mode == OverlayKind::Superpeer && member.superpeer.as_ref().is_some_and(|it| !it.superpeer)
    };
    let routers = Vec::from_iter(members.iter().filter(|member| !is_leaf(member)));
    let indices: BTreeMap<_, usize> = routers.iter().map(|it| it.own.id).zip(0..).collect();
    let mut links = BTreeSet::new();
    for (index, router) in routers.iter().enumerate() {
        let entries = table_entries(router).into_iter().filter(|entry| entry.overlay == mode);
        for &other in entries.filter_map(|entry| indices.get(&entry.node.id)) {
            links.extend([(index, other), (other, index)]);
        }
    }
    partition::groups(0..routers.len(), |one, other| links.contains(&(one, other))).len() <= 1
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn all_records_are_awaited_if_the_started_nodes_may_be_all_that_a_search_asks() {
        for (started, nodes, replicas, expected) in [
            (2, 5, 5, Awaited::OfFiles),
            (3, 5, 5, Awaited::All),
            (2, 2, 5, Awaited::All),
            (1, 3, 5, Awaited::All),
            (1, 5, 1, Awaited::All),
        ] {
            let awaited = Awaited::after(started, nodes, replicas);
            assert_eq!(awaited, expected, "{started} of {nodes} with {replicas} replicas");
        }
    }

    fn node(number: u8) -> Value {
        json!({ "id": format!("{number:02x}").repeat(32), "peer_id": number.to_string() })
    }

    fn nodes(numbers: &[u8]) -> Value {
        numbers.iter().copied().map(node).collect()
    }

    /// The unformed overlays of the nodes 1, 2 and 3, if the overlay in `field` has these states.
    fn lacking(field: &str, states: [Value; 3]) -> Vec<&'static str> {
        let member = |(number, state): (u8, Value)| {
            let mut member = json!({
                "own": node(number), "items": 0, "unpublished": 0, "traffic": {}, "kademlia": false,
            });
            member[field] = state;
            serde_json::from_value(member).expect("the answer of a peer")
        };
        let members: Vec<OverlaysInfo> = (1..).zip(states).map(member).collect();
        unformed(&members, false).into_iter().map(OverlayKind::node_name).collect()
    }

    #[test]
    fn superpeers_have_formed_when_they_are_linked_and_know_all_leaves() {
        let role = |is, up, down| json!({ "superpeer": is, "superpeers": up, "leaves": down });
        let leaf = |superpeers: &[u8]| role(false, nodes(superpeers), nodes(&[]));
        let hub = |linked: &[u8], leaves: &[u8]| role(true, nodes(linked), nodes(leaves));
        let table = [
            ("no election yet", [leaf(&[]), leaf(&[]), leaf(&[])], false),
            ("a leaf is left", [hub(&[], &[2]), leaf(&[1]), leaf(&[])], false),
            ("a restarted superpeer", [hub(&[], &[2]), leaf(&[1]), leaf(&[2])], false),
            ("only a leaf joins them", [hub(&[], &[3]), hub(&[], &[3]), leaf(&[1, 2])], false),
            ("one superpeer", [hub(&[], &[2, 3]), leaf(&[1]), leaf(&[1])], true),
            ("two superpeers", [hub(&[2], &[3]), hub(&[1], &[]), leaf(&[1])], true),
        ];
        for (case, states, is_formed) in table {
            assert_eq!(lacking("superpeer", states).is_empty(), is_formed, "{case}");
        }
    }

    #[test]
    fn each_other_overlay_is_awaited_until_it_reaches_the_last_peer() {
        let chord = |next: &[u8]| {
            let successors = nodes(next);
            json!({ "member": true, "successors": successors, "fingers": [], "keys": 0, "records": 0 })
        };
        let kademlia = |known: &[u8]| {
            let buckets = [json!({ "prefix": 0, "nodes": nodes(known) })];
            json!({ "member": true, "buckets": buckets, "keys": 0 })
        };
        let index = |server, count| json!({ "server": server, "registrations": count, "items": 0 });
        let table = [
            ("chord", [chord(&[2]), chord(&[3])], chord(&[2]), chord(&[1])),
            ("flood", [nodes(&[2]), nodes(&[1])], nodes(&[]), nodes(&[1])),
            ("index", [index(true, 0), index(false, 1)], index(false, 0), index(false, 1)),
            ("kademlia_lab", [kademlia(&[2]), kademlia(&[1])], kademlia(&[]), kademlia(&[2])),
        ];
        for (field, [first, second], before, after) in table {
            let name = field.replace('_', "-");
            assert_eq!(lacking(field, [first.clone(), second.clone(), before]), [name]);
            assert_eq!(lacking(field, [first, second, after]), [""; 0], "{field}");
        }
    }
}
