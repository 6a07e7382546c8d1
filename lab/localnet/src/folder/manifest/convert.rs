//! Converts between a manifest and the description of its network.

use synod_ledger::Genesis;

use super::{Layout, Manifest, PeerEntry, RemovedEntry, SCHEMA};
use crate::description::{Description, Node, NodeId, Nodes, Validators};

impl Manifest {
    /// Returns the network's description, or what is wrong with the manifest. Without the genesis,
    /// the validators are chosen from the settings, as for a new network.
    pub(super) fn describe(
        mut self,
        genesis: Option<&Genesis>,
    ) -> Result<Description, &'static str> {
        self.settings.nodes = self.founders().count();
        let mut description = self.settings.describe_with(self.nodes()?);
        description.chain.id = self.chain_id;
        description.chain.resets = self.resets.unwrap_or_default();
        description.chain.era = genesis.map(Genesis::era_number).or(self.era).unwrap_or(1);
        description.chain.protocol = self.protocol;
        description.overlays.index_server = self.index_server;
        description.overlays.round_ms = self.layout.as_ref().and_then(|layout| layout.round_ms);
        description.has_scenario = self.layout.is_some();
        if let Some(genesis) = genesis {
            description.chain.is_always_private = genesis.until_era(1).is_private();
            description.validators =
                Validators::by_keys(genesis.engine.validators(), &description.nodes);
        }
        Ok(description)
    }

    fn nodes(&self) -> Result<Nodes, &'static str> {
        if self.peers.is_empty() {
            return Err("`peers` must have at least one node");
        }
        let mut removed = Vec::from_iter(&self.removed);
        removed.sort_by_key(|it| it.index);
        let end = self.peers.len() + removed.len();
        let has_duplicate = removed.windows(2).any(|pair| pair[0].index == pair[1].index);
        if has_duplicate || removed.iter().any(|it| it.index.0 >= end) {
            return Err("the indices in `removed` do not fit the nodes");
        }
        let mut entries = Vec::from_iter(&self.peers);
        for RemovedEntry { index, peer } in &removed {
            entries.insert(index.0, peer);
        }
        let mut nodes: Nodes =
            NodeId::all().zip(&entries).map(|(index, entry)| self.node(index, entry)).collect();
        for entry in removed {
            nodes.remove(entry.index);
        }
        let has_other_size = |layout: &Layout| {
            [layout.neighbours.len(), layout.hash_rates.len()] != [nodes.founder_count(); 2]
        };
        let last_neighbour =
            nodes.ever().flat_map(|(_, node)| node.neighbours.iter().flatten()).max();
        if self.layout.as_ref().is_some_and(has_other_size) || last_neighbour >= Some(&NodeId(end))
        {
            return Err("`layout` does not fit the nodes");
        }
        Ok(nodes)
    }

    fn node(&self, index: NodeId, entry: &PeerEntry) -> Node {
        let layout = self.layout.as_ref();
        Node {
            name: entry.name.clone(),
            peer_id: entry.peer_id.clone(),
            miner: entry.miner,
            miner_wallet: entry.miner_wallet.clone(),
            port: entry.port,
            api_port: entry.api_port,
            place: entry.place.clone(),
            light: entry.light.unwrap_or_else(|| self.settings.is_light(index)),
            own_hash_rate: entry.hash_rate.or_else(|| layout?.hash_rates.get(index.0).copied()),
            adversary: self.settings.adversaries.get(&entry.name).cloned(),
            neighbours: entry
                .neighbours
                .clone()
                .or_else(|| layout?.neighbours.get(index.0).cloned()),
            is_added: entry.added,
        }
    }
}

impl From<&Description> for Manifest {
    fn from(description: &Description) -> Self {
        let settings = description.settings();
        let entry = |(index, node): (NodeId, &Node)| {
            let is_in_layout = description.has_scenario && !node.is_added;
            PeerEntry {
                name: node.name.clone(),
                peer_id: node.peer_id.clone(),
                miner: node.miner,
                miner_wallet: node.miner_wallet.clone(),
                port: node.port,
                api_port: node.api_port,
                place: node.place.clone(),
                added: node.is_added,
                light: (node.light != settings.is_light(index)).then_some(node.light),
                hash_rate: node.own_hash_rate.filter(|_| !is_in_layout),
                neighbours: node.neighbours.clone().filter(|_| !is_in_layout),
            }
        };
        let removed = |(index, node)| RemovedEntry { index, peer: entry((index, node)) };
        Self {
            schema: SCHEMA,
            chain_id: description.chain.id.clone(),
            resets: Some(description.chain.resets).filter(|resets| *resets > 0),
            era: Some(description.chain.era).filter(|era| *era > 1),
            protocol: description.chain.protocol.clone(),
            index_server: description.overlays.index_server.clone(),
            layout: description.has_scenario.then(|| layout(description)),
            peers: description.nodes.iter().map(entry).collect(),
            removed: description.nodes.removed().map(removed).collect(),
            settings,
        }
    }
}

fn layout(description: &Description) -> Layout {
    let founders = description.nodes.ever().map(|(_, node)| node).filter(|node| !node.is_added);
    let usual_rate = description.deployment.hash_rate;
    Layout {
        neighbours: founders.clone().map(|it| it.neighbours.clone().unwrap_or_default()).collect(),
        hash_rates: founders.map(|node| node.own_hash_rate.unwrap_or(usual_rate)).collect(),
        round_ms: description.overlays.round_ms,
    }
}
