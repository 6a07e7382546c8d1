//! Records the routing tables of simulated nodes when they have changed.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::{ContentRouting, Node, kademlia};
use synod_machine::{PeerId, Time};
use synod_peer::Peer;
use synod_peer::observation::short_id;

use super::index;
use crate::record::Note;

/// The tables of a larger network would make its records too long.
const PEERS_MAX: usize = 1_000;
/// The interval at which a node's tables are looked at.
const INTERVAL: Duration = Duration::from_secs(5);

type Roles = BTreeMap<&'static str, Vec<usize>>;

/// By node.
pub(super) struct TableWatch(Vec<Recorded>);

/// When a node's tables are looked at next, and how they were last recorded.
#[derive(Clone, Default)]
struct Recorded {
    due: Time,
    roles: Roles,
    zones: Vec<String>,
}

impl TableWatch {
    pub(super) fn new(peers: usize) -> Self {
        Self(vec![Recorded::default(); if peers <= PEERS_MAX { peers } else { 0 }])
    }

    /// The record of a node's tables, if one is due.
    pub(super) fn look_at(&mut self, at: Time, peer: PeerId, state: &Peer) -> Option<Note> {
        let routing = state.content_routing()?;
        let last = self.0.get_mut(index(peer)).filter(|last| last.due <= at)?;
        last.due = at + INTERVAL;
        let zones: Vec<String> = routing.zones().iter().map(ToString::to_string).collect();
        let roles = roles(routing);
        // Neighbours for floods change all the time, and are no reason for a record.
        let has_changed = |(role, nodes): (&&str, &Vec<usize>)| match last.roles.get(*role) {
            Some(last) if *role == "neighbour" => last.len() != nodes.len(),
            last => last != Some(nodes),
        };
        if zones == last.zones && !roles.iter().any(has_changed) {
            return None;
        }
        last.roles.clone_from(&roles);
        last.zones.clone_from(&zones);
        let keys = routing.chord().map_or(0, |chord| chord.keys().count())
            + routing.kademlia().map_or(0, |kademlia| kademlia.keys().count());
        Some(Note::Tables {
            node: index(peer),
            id: short_id(routing.node().id),
            is_superpeer: routing.superpeer().is_some_and(|it| it.is_superpeer()),
            keys: keys as u64,
            roles,
            zones,
        })
    }
}

fn roles(routing: &ContentRouting) -> Roles {
    let of_nodes = |nodes: &[Node]| nodes.iter().map(|node| index(node.peer)).collect();
    let of_peers = |peers: Vec<PeerId>| peers.into_iter().map(index).collect();
    let mut roles = Roles::new();
    if let Some(chord) = routing.chord() {
        roles.insert("finger", of_nodes(chord.fingers()));
        roles.insert("successor", of_nodes(chord.successors()));
    }
    if let Some(kademlia) = routing.kademlia() {
        let contacts = kademlia.buckets().flat_map(kademlia::Bucket::contacts);
        let mut contacts: Vec<Node> = contacts.map(|contact| contact.node()).collect();
        contacts.sort_unstable();
        roles.insert("bucket", of_nodes(&contacts));
    }
    if let Some(flood) = routing.flood() {
        roles.insert("neighbour", of_peers(flood.neighbours()));
    }
    if let Some(superpeer) = routing.superpeer() {
        roles.insert("leaf", of_peers(superpeer.leaves()));
        roles.insert("superpeer", of_nodes(&superpeer.superpeers()));
    }
    roles
}
