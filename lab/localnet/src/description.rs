//! The one description of a network of real nodes, which all commands read.
//!
//! The description is built from [settings] or from a scenario file, and stored in the
//! [manifest](crate::folder::manifest). It alone determines each node's configuration.

pub mod behaviours;
mod chain;
mod check;
pub mod fault_support;
mod from_scenario;
mod links;
mod node_config;
mod nodes;
mod overlay_params;
pub mod pace;
pub mod selection;
pub mod settings;
#[cfg(test)]
mod tests;
mod to_scenario;
mod validators;

use synod_dht::OverlayKind;
use synod_node::config::Defence;
use synod_node::net::Multiaddr;
use synod_sim::model::Links;

pub use self::chain::ChainDescription;
pub(crate) use self::chain::STAKES;
pub(crate) use self::check::{check_block_time, check_name};
pub(crate) use self::from_scenario::wallet_name;
pub(crate) use self::node_config::{DATA, GENESIS};
pub use self::nodes::{
    LOOPBACK, Node, NodeId, Nodes, Place, is_peer_name, miner_wallet, peer_name,
};
pub(crate) use self::nodes::{MINER_PREFIX, listen_addresses};
pub use self::overlay_params::{OverlayFields, check_overlay_param};
use self::pace::{Feature, Pace};
use self::settings::{Replacing, TopologySetting, Transport};
pub(crate) use self::to_scenario::scenario_lottery;
pub use self::validators::Validators;
use crate::description::settings::Gossip;

/// A network of real nodes.
#[derive(Clone, Debug, PartialEq)]
pub struct Description {
    /// Its chain.
    pub chain: ChainDescription,
    /// The overlays that all nodes join.
    pub overlays: Overlays,
    /// How its nodes run and connect.
    pub deployment: Deployment,
    /// Its nodes.
    pub nodes: Nodes,
    /// Which nodes are the chain's validators.
    pub validators: Validators,
    /// Whether the network was created from a scenario file, which is then stored in its directory.
    pub has_scenario: bool,
}

/// The overlays of a network.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Overlays {
    /// The distributed hash tables.
    pub dht: Vec<OverlayKind>,
    /// The number of nodes that store a provider record; `None` for the default.
    pub replicas: Option<u8>,
    /// The defences of `kademlia-lab` against Sybils.
    pub defences: Vec<Defence>,
    /// The search protocols.
    pub search: Vec<OverlayKind>,
    /// The other parameters that were set.
    pub params: OverlayFields,
    /// The name of a node that serves the central index, besides the `servers` in `params`.
    pub index_server: Option<String>,
    /// The interval of the overlays' maintenance, if a scenario sets it.
    pub round_ms: Option<u64>,
}

/// How the nodes of a network run and connect. The machines that they run on are described by a
/// [`Placement`](crate::process::machines::Placement), which may differ at each start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deployment {
    /// The transport of connections.
    pub transport: Transport,
    /// The topology that the settings name. Each node has its own [neighbours](Node::neighbours).
    pub topology: Option<TopologySetting>,
    /// The gossip protocol for blocks and transactions.
    pub gossip: Gossip,
    /// Regions of Amazon Web Services, assigned to the nodes round-robin.
    pub regions: Vec<String>,
    /// The nodes that replace by fee.
    pub replace_by_fee: Replacing,
    /// Whether the full nodes delete old blocks.
    pub prune: bool,
    /// The hashes per second of each full node that has no rate of its own.
    pub hash_rate: u64,
    /// The seed of all keys, or `None` if the keys are random.
    pub seed: Option<u64>,
    /// The API port of the first node, or `None` if the system chooses the ports.
    pub first_api_port: Option<u16>,
}

impl Description {
    /// The hashes per second with which a node mines under proof of work.
    pub fn hash_rate(&self, index: NodeId) -> u64 {
        let node = &self.nodes[index];
        if node.light { 0 } else { node.own_hash_rate.unwrap_or(self.deployment.hash_rate) }
    }

    /// The hashes per second of all nodes together.
    pub fn total_hash_rate(&self) -> u64 {
        self.nodes.iter().map(|(index, _)| self.hash_rate(index)).fold(0, u64::saturating_add)
    }

    /// The total hash rate for which a scenario's proof-of-work target is set. The miners' actual
    /// total may be higher or lower.
    pub(crate) fn scenario_hash_rate(&self) -> u64 {
        self.deployment.hash_rate.saturating_mul(self.nodes.founder_count() as u64)
    }

    /// The nodes that may make blocks: the validators, or else all full nodes.
    pub fn makers(&self) -> Vec<NodeId> {
        if self.validators.is_empty() { self.nodes.full() } else { self.validators.nodes() }
    }

    /// The first of the [`index_servers`](Self::index_servers).
    pub fn index_server(&self) -> NodeId {
        self.index_servers()[0]
    }

    /// The nodes that serve the central index, if the network has that overlay. By default, the
    /// first node does.
    pub fn index_servers(&self) -> Vec<NodeId> {
        let mut servers = self.overlays.listed_servers();
        servers.retain(|index| self.nodes.contains(*index));
        let named = self.overlays.index_server.as_ref().and_then(|name| self.nodes.find(name));
        servers.extend(named.filter(|index| !servers.contains(index)));
        if servers.is_empty() {
            servers.push(self.nodes.first());
        }
        servers
    }

    /// Whether the network makes blocks on demand, or a block for each transaction.
    pub const fn is_on_demand(&self) -> bool {
        !self.chain.pace.is_timed()
    }

    /// Whether transactions stay pending until somebody asks for a block.
    pub fn mines_on_demand(&self) -> bool {
        self.chain.pace == Pace::OnDemand
    }

    /// Whether anybody may know some of the keys, because the settings give them.
    pub(crate) fn has_known_keys(&self) -> bool {
        self.deployment.seed.is_some() || self.chain.wallets.iter().any(|it| it.key.is_some())
    }

    /// Whether the nodes must stay on this machine, and accept no external node.
    pub fn is_private(&self) -> bool {
        self.chain.is_always_private || self.has_known_keys() || self.is_on_demand()
    }

    /// Why the network's pace or engine does not allow a feature, if that is so.
    pub fn refusal(&self, feature: Feature) -> Option<&'static str> {
        feature.refusal(self.chain.pace, self.chain.consensus.about())
    }

    /// The addresses at which other nodes connect to a node, with its peer id.
    pub fn addresses(&self, index: NodeId) -> Vec<Multiaddr> {
        self.nodes[index].addresses(self.deployment.transport)
    }

    /// The links between the regions of the nodes' machines if every machine has a region, or else
    /// between the deployment's regions.
    pub(crate) fn links(&self) -> Option<Links> {
        // Locations are assigned by index, so a removed node needs a location too.
        let region = |index| {
            let node = self.nodes.get(index).or_else(|| self.nodes.values().next())?;
            node.place.as_ref()?.region.clone()
        };
        let of_machines: Option<_> =
            NodeId::all().take(self.nodes.index_end()).map(region).collect();
        links_between(of_machines.unwrap_or_else(|| self.deployment.regions.clone()))
    }
}

impl Deployment {
    /// The API port of the node with this index, or `None` if the system chooses the port.
    pub(crate) fn api_port(&self, index: NodeId) -> Option<u16> {
        self.first_api_port?.checked_add(index.0.try_into().ok()?)
    }
}

/// The links between nodes that are assigned these regions round-robin, or `None` without regions.
fn links_between(locations: Vec<String>) -> Option<Links> {
    let regions = Some("aws".to_owned());
    (!locations.is_empty()).then(|| Links { regions, locations, ..Links::default() })
}
