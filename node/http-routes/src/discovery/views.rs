//! Converts the overlays' state to the API's JSON types.

use synod_dht::OverlayKind;
use synod_dht::search::{Index, Superpeer};
use synod_dht::{Chord, Kademlia, Node};
use synod_machine::MessageCount;
use synod_node::api::types::{
    BucketInfo, ChordInfo, IndexInfo, KademliaInfo, NodeRef, OverlaysInfo, SuperpeerInfo,
    TrafficInfo,
};
pub(crate) use synod_node::api::views::item;
use synod_node::handle::{PeerNames, View};

/// Describes a node's overlays, or returns `None` if it takes part in none.
pub(crate) fn overlays(view: &View<'_>) -> Option<OverlaysInfo> {
    let overlays = view.overlays.as_ref()?;
    let machine = overlays.machine;
    let names = overlays.names;
    let flood = machine.flood().map(|flood| flood.neighbours());
    Some(OverlaysInfo {
        own: node_ref(names, names.own())?,
        items: machine.content().items().count() as u64,
        unpublished: machine.unpublished() as u64,
        traffic: overlays
            .traffic
            .sent
            .iter()
            .map(|(kind, count)| ((*kind).to_owned(), traffic(*count)))
            .collect(),
        chord_search_steps: traffic(overlays.traffic.chord_search_steps),
        search_traffic: (OverlayKind::all().into_iter())
            .filter(|mode| *mode != OverlayKind::KademliaLibp2p)
            .map(|mode| {
                let count = overlays.traffic.searches.get(&mode).copied().unwrap_or_default();
                (mode.node_name().to_owned(), traffic(count))
            })
            .collect(),
        cache_traffic: (overlays.traffic.cache_writes.iter())
            .map(|(mode, count)| (mode.node_name().to_owned(), traffic(*count)))
            .collect(),
        added: machine.added().map(str::to_owned).collect(),
        added_tables: (machine.added_searches().iter())
            .map(|added| {
                let nodes = added.neighbours().into_iter().filter_map(|it| node_ref(names, it));
                (added.name().to_owned(), Vec::from_iter(nodes))
            })
            .filter(|(_, nodes)| !nodes.is_empty())
            .collect(),
        zones: machine.zones().iter().map(ToString::to_string).collect(),
        chord: machine.chord().map(|chord| chord_info(names, chord)),
        flood: flood.map(|peers| {
            peers.into_iter().filter_map(|peer| node_ref(names, names.node(peer)?)).collect()
        }),
        index: machine.index().map(index_info),
        kademlia: overlays.libp2p,
        kademlia_lab: machine.kademlia().map(|kademlia| kademlia_info(names, kademlia)),
        superpeer: machine.superpeer().map(|superpeer| superpeer_info(names, superpeer)),
    })
}

const fn traffic(count: MessageCount) -> TrafficInfo {
    TrafficInfo { messages: count.messages, bytes: count.bytes }
}

fn node_ref(names: &dyn PeerNames, node: Node) -> Option<NodeRef> {
    Some(NodeRef { id: node.id.into(), peer_id: names.peer(node.peer)?.to_string() })
}

fn node_refs<'a>(names: &dyn PeerNames, nodes: impl IntoIterator<Item = &'a Node>) -> Vec<NodeRef> {
    nodes.into_iter().filter_map(|node| node_ref(names, *node)).collect()
}

fn chord_info(names: &dyn PeerNames, chord: &Chord) -> ChordInfo {
    let records = chord.keys().flat_map(|key| chord.entries(key));
    ChordInfo {
        member: chord.is_member(),
        predecessor: chord.predecessor().and_then(|node| node_ref(names, node)),
        successors: node_refs(names, chord.successors()),
        fingers: node_refs(names, chord.fingers()),
        keys: chord.keys().count() as u64,
        records: records.count() as u64,
    }
}

fn kademlia_info(names: &dyn PeerNames, kademlia: &Kademlia) -> KademliaInfo {
    let buckets = (0..).zip(kademlia.buckets()).map(|(prefix, bucket)| {
        let nodes: Vec<Node> = bucket.contacts().iter().map(|contact| contact.node()).collect();
        BucketInfo { prefix, nodes: node_refs(names, &nodes) }
    });
    let alarms = kademlia.inspections().iter().filter(|inspection| inspection.is_alarm);
    KademliaInfo {
        member: kademlia.is_joined(),
        buckets: buckets.filter(|bucket| !bucket.nodes.is_empty()).collect(),
        keys: kademlia.keys().count() as u64,
        network_size: kademlia.network_size(),
        alarms: alarms.map(|alarm| alarm.key.into()).collect(),
    }
}

fn index_info(index: &Index) -> IndexInfo {
    IndexInfo {
        server: index.is_server(),
        registrations: index.registrations() as u64,
        items: index.items() as u64,
    }
}

fn superpeer_info(names: &dyn PeerNames, superpeer: &Superpeer) -> SuperpeerInfo {
    let leaves =
        superpeer.leaves().into_iter().filter_map(|peer| node_ref(names, names.node(peer)?));
    SuperpeerInfo {
        superpeer: superpeer.is_superpeer(),
        superpeers: node_refs(names, &superpeer.superpeers()),
        leaves: leaves.collect(),
    }
}
