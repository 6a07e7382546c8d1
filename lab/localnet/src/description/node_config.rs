//! Builds the configuration that is stored in each node's `node.toml`.

use std::net::SocketAddr;
use std::path::Path;

use synod_dht::OverlayKind;
use synod_node::config::{Config, MineWhen, MiningConfig, NetworkConfig, OverlaysConfig};

use crate::description::nodes::listen_addresses;
use crate::description::{Description, NodeId, Overlays};

impl Description {
    /// Whether a node lets a transaction replace a pending one by a higher fee.
    pub fn replaces_by_fee(&self, index: NodeId) -> bool {
        self.deployment.replace_by_fee.includes(&self.nodes[index].name)
    }

    /// The configuration of a node.
    pub fn node_config(&self, index: NodeId) -> Config {
        let node = &self.nodes[index];
        let known = self.known_nodes(index);
        let mine = self.chain.pace.of_node();
        // One node at a time makes the blocks for transactions, so that there are no forks. With
        // validators, nodes do not take turns: each releases its transactions.
        let takes_turns = self.validators.is_empty() && mine == MineWhen::Payments;
        let earlier = self.nodes.iter().filter(|(other, _)| takes_turns && *other < index);
        Config {
            name: node.name.clone(),
            data: DATA.into(),
            genesis: Path::new("..").join(GENESIS),
            listen: listen_addresses(self.deployment.transport, node.ip(), node.port),
            bootstrap: known.iter().flat_map(|other| self.addresses(*other)).collect(),
            api: SocketAddr::new(node.ip(), node.api_port),
            faults: true,
            mining: (!node.light).then_some(MiningConfig {
                address: node.miner,
                hash_rate: self.hash_rate(index),
                threads: 1,
            }),
            mine,
            mine_after: earlier.map(|(_, other)| other.peer_id.clone()).collect(),
            adversary: node.adversary.clone(),
            light: node.light,
            prune: self.deployment.prune && !node.light,
            network: match node.neighbours {
                Some(_) => self.with_fixed_neighbours(self.network_config(index), known.len()),
                None => self.network_config(index),
            },
            overlays: self.overlays_config(),
        }
    }

    /// The overlays of the network, which all nodes join.
    pub(crate) fn overlays_config(&self) -> OverlaysConfig {
        let Overlays { dht, replicas, defences, search, .. } = &self.overlays;
        let address = |server| self.addresses(server).into_iter().next();
        let index = self.index_servers().into_iter().filter_map(address);
        OverlaysConfig {
            defences: defences.clone(),
            dht: dht.clone(),
            index: if search.contains(&OverlayKind::Index) { index.collect() } else { Vec::new() },
            replicas: *replicas,
            round_ms: self.overlay_round_ms(),
            search: search.clone(),
            params: self.overlay_params(),
            ..OverlaysConfig::default()
        }
    }

    /// The time between two rounds of the overlays' maintenance.
    pub(crate) fn overlay_round_ms(&self) -> u64 {
        let Overlays { dht, search, round_ms, .. } = &self.overlays;
        let has_overlays =
            !dht.is_empty() || !search.is_empty() || self.deployment.gossip.table().is_some();
        // The interval must be the same on all nodes, and a running node cannot change it, so count
        // only the original nodes.
        let members = if has_overlays { self.nodes.founder_count() } else { 0 };
        let usual = OverlaysConfig::default().round_ms.max(ROUND_MS_PER_PEER * members as u64);
        self.overlays.chosen_round_ms().or(*round_ms).unwrap_or(usual)
    }

    /// The nodes that a node dials when it starts.
    pub(crate) fn known_nodes(&self, index: NodeId) -> Vec<NodeId> {
        let mut known = match &self.nodes[index].neighbours {
            Some(neighbours) => neighbours.clone(),
            None if self.validators.is_empty() => {
                let ring = self.nodes.indices();
                let position = ring.partition_point(|other| *other < index);
                let next = bootstrap_peers(position, ring.len());
                let mut known = Vec::from_iter(next.into_iter().map(|it| ring[it]));
                // An added node also dials the nearest earlier full node: any number of light
                // clients may precede it, and they relay no blocks.
                if self.nodes[index].is_added {
                    let earlier = self.nodes.full().into_iter().rfind(|other| *other < index);
                    known.extend(earlier.filter(|other| !known.contains(other)));
                }
                known
            }
            // Validators connect to all other validators. Other nodes connect to some of them.
            None => self.validators.nodes(),
        };
        known.retain(|other| *other != index && self.nodes.contains(*other));
        known
    }

    /// The network parameters. The connection limit grows by the number of validators, because
    /// validators connect to all other validators. With overlays, a node has room for connections
    /// to all nodes, up to a limit: lookups can go to any node, and opening a connection costs far
    /// more than sending a message.
    fn network_config(&self, index: NodeId) -> NetworkConfig {
        let defaults = NetworkConfig::default();
        let gossip = self.deployment.gossip;
        // A node begins to close connections at five eighths of its limit.
        let for_overlays = if self.overlays_config().with_table_of(gossip).is_on() {
            (2 * self.nodes.count()).min(CONNECTIONS_MAX)
        } else {
            0
        };
        let connections_max = defaults.connections_max.max(for_overlays) + self.validators.count();
        NetworkConfig {
            gossip,
            payments: self.chain.payments,
            replace_by_fee: self.replaces_by_fee(index),
            connections_max,
            ..defaults
        }
    }

    /// The parameters of a node that has this many neighbours in a topology.
    fn with_fixed_neighbours(&self, usual: NetworkConfig, count: usize) -> NetworkConfig {
        NetworkConfig {
            neighbours_min: count,
            // Two nodes that dial each other have two connections for a moment.
            connections_max: usual.connections_max.max(2 * count),
            // Discovery fills the table of libp2p's Kademlia. It makes no links.
            discover: self.overlays.dht.contains(&OverlayKind::KademliaLibp2p),
            kad_public: false,
            ..usual
        }
    }
}

/// The overlays' maintenance interval per node. The nodes share one machine, so a network of more
/// than twenty nodes uses longer rounds, and its maintenance costs no more than that of twenty.
const ROUND_MS_PER_PEER: u64 = 50;

/// The maximum number of connections of a node, besides those to validators.
const CONNECTIONS_MAX: usize = 256;

/// The bootstrap nodes of a node, with all nodes arranged in a ring: the next two, and the nodes a
/// third and half of the way round. The network stays connected when some nodes are offline, and no
/// node is a bootstrap node of all others. Each node discovers the remaining nodes itself.
fn bootstrap_peers(index: usize, count: usize) -> Vec<usize> {
    let mut known = Vec::new();
    for step in [1, 2, count / 3, count / 2] {
        let other = (index + step) % count;
        if other != index && !known.contains(&other) {
            known.push(other);
        }
    }
    known
}

/// The name of the genesis file.
pub(crate) const GENESIS: &str = "genesis.toml";
/// The name of a node's data folder.
pub(crate) const DATA: &str = "data";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_peer_has_a_few_bootstrap_peers() {
        assert_eq!(bootstrap_peers(0, 1), Vec::<usize>::new());
        assert_eq!(bootstrap_peers(1, 2), [0]);
        assert_eq!(bootstrap_peers(0, 5), [1, 2]);
        assert_eq!(bootstrap_peers(3, 5), [4, 0]);
        assert_eq!(bootstrap_peers(20, 25), [21, 22, 3, 7]);
    }
}
