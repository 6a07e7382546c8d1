//! The links of a network with a topology, which a setting or a scenario gives it.

use synod_sim::model::{Graph, Topology};

use crate::description::settings::{Gossip, TopologySetting};
use crate::description::{Description, NodeId, Nodes};
use crate::error::LocalnetError;

/// The neighbours of a node in a graph.
pub(super) fn neighbours_in(graph: &Graph, index: NodeId) -> Vec<NodeId> {
    graph.neighbours(index.peer().0).iter().map(|other| NodeId(*other as usize)).collect()
}

impl Nodes {
    /// Whether a topology fixes the links.
    pub fn has_topology(&self) -> bool {
        self.values().any(|node| node.neighbours.is_some())
    }

    /// Whether two nodes can have a link. A node without fixed neighbours can have any.
    pub fn can_link(&self, one: NodeId, other: NodeId) -> bool {
        match (&self[one].neighbours, &self[other].neighbours) {
            (Some(neighbours), Some(_)) => neighbours.binary_search(&other).is_ok(),
            (None, _) | (_, None) => true,
        }
    }

    /// Whether each node can have a link to all others.
    fn are_all_linked(&self) -> bool {
        let indices = self.indices();
        let has_all = |one: &NodeId| indices.iter().all(|it| it == one || self.can_link(*one, *it));
        indices.iter().all(has_all)
    }

    /// Links the node that was added last to `neighbours`, which are in ascending order.
    pub(crate) fn attach(&mut self, added: NodeId, neighbours: Vec<NodeId>) {
        for &other in &neighbours {
            if let Some(theirs) = &mut self[other].neighbours {
                theirs.push(added);
            }
        }
        self[added].neighbours = Some(neighbours);
    }

    /// The links of all present and removed nodes, if a topology fixes each of them.
    pub(crate) fn fixed_topology(&self) -> Option<Topology> {
        let mut links = Vec::new();
        for (index, node) in self.ever() {
            let later = node.neighbours.as_ref()?.iter().filter(|other| **other > index);
            links.extend(later.map(|other| [index.peer().0, other.peer().0]));
        }
        let count = self.index_end();
        let is_complete = links.len() == count * (count - 1) / 2;
        Some(if is_complete { Topology::Complete {} } else { Topology::List { links } })
    }
}

impl Description {
    /// Whether each node is meant to be linked to all others. A line of two nodes is not.
    pub(crate) fn has_complete_topology(&self) -> bool {
        self.deployment.topology.as_ref().is_none_or(TopologySetting::is_complete)
            && self.nodes.are_all_linked()
    }

    /// Checks that gossip would keep to the topology.
    pub(super) fn check_gossip_keeps_links(&self) -> Result<(), LocalnetError> {
        let has_overlays = !self.overlays.dht.is_empty() || !self.overlays.search.is_empty();
        let is_gossipsub = self.deployment.gossip == Gossip::Gossipsub;
        if is_gossipsub && has_overlays && !self.nodes.are_all_linked() {
            return Err(LocalnetError::Setting {
                name: "gossip",
                expected: "gossipsub also uses the connections of overlays, and so would not keep \
                           to the topology; use `--gossip flood` or `mesh`",
            });
        }
        Ok(())
    }

    /// Checks that no node gets its blocks only through light clients, which pass none on.
    pub(crate) fn check_relays(&self) -> Result<(), LocalnetError> {
        let nodes = &self.nodes;
        let mut reached = Vec::from_iter(nodes.full().first().copied());
        let mut rest = nodes.indices();
        rest.retain(|index| !reached.contains(index));
        while let Some(relay) = reached.pop() {
            let linked = rest.extract_if(.., |other| nodes.can_link(relay, *other));
            reached.extend(linked.filter(|other| !nodes[*other].light));
        }
        // Nodes that a removal has cut off are not the fault of light clients.
        let is_behind_light = |index: &&NodeId| {
            nodes.light().iter().any(|light| light != *index && nodes.can_link(*light, **index))
        };
        let Some(stranded) = rest.iter().find(is_behind_light) else { return Ok(()) };
        let message = format!(
            "{} would reach the other nodes only through a light client, which passes no blocks \
             on; choose other links, or fewer light clients",
            nodes[*stranded].name
        );
        Err(LocalnetError::InvalidRequest { message })
    }
}
