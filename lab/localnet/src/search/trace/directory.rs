//! What a trace knows of the nodes: their names, ids, clocks and routing tables.

use std::collections::BTreeMap;

use synod_dht::Id;
use synod_node::api::types::{NodeRef, OverlaysInfo};
use synod_peer::observation::{ShortId, short_id};

use crate::network::Network;
use crate::query::machines;
use crate::search::overlays::table_entries;

/// The state of the nodes just before a search.
#[derive(Default)]
pub(super) struct Directory {
    /// Node names by peer id.
    names: BTreeMap<String, String>,
    /// Overlay ids by node name. The maps below are keyed by name too.
    ids: BTreeMap<String, Id>,
    clocks_ahead_ms: BTreeMap<String, f64>,
    tables: BTreeMap<String, OverlaysInfo>,
}

impl Directory {
    pub(super) fn new(network: Option<&Network>, tables: Vec<OverlaysInfo>) -> Self {
        let mut directory = Self::default();
        if let Some(network) = network {
            // Routing tables may still have a node that was removed.
            for (_, node) in network.nodes().ever() {
                directory.names.insert(node.peer_id.clone(), node.name.clone());
            }
            for (index, node) in network.nodes().iter() {
                directory
                    .clocks_ahead_ms
                    .insert(node.name.clone(), machines::clock_ahead_ms(network, index));
            }
        }
        for tables in tables {
            for node in table_entries(&tables).iter().map(|it| it.node).chain([&tables.own]) {
                directory.ids.insert(directory.name(&node.peer_id), node.id.into());
            }
            directory.tables.insert(directory.name(&tables.own.peer_id), tables);
        }
        directory
    }

    /// The name of a node, or its peer id if the name is unknown.
    pub(super) fn name(&self, peer_id: &str) -> String {
        self.names.get(peer_id).map_or(peer_id, String::as_str).to_owned()
    }

    /// The name of the node with this overlay id, or the id itself if the node is unknown.
    pub(super) fn name_of_id(&self, id: ShortId) -> String {
        let known = self.ids.iter().find(|(_, known)| short_id(**known) == id);
        known.map_or_else(|| id.to_string(), |(name, _)| name.clone())
    }

    pub(super) fn id(&self, name: &str) -> Option<Id> {
        self.ids.get(name).copied()
    }

    pub(super) fn clock_ahead_ms(&self, name: &str) -> f64 {
        self.clocks_ahead_ms.get(name).copied().unwrap_or(0.0)
    }

    pub(super) fn tables(&self, name: &str) -> Option<&OverlaysInfo> {
        self.tables.get(name)
    }

    /// The position of the named node in `nodes`, a part of a routing table.
    pub(super) fn position(&self, nodes: &[NodeRef], name: &str) -> Option<usize> {
        let id = self.id(name)?;
        nodes.iter().position(|node| Id::from(node.id) == id)
    }
}
