//! The nodes of a real network as the records list them, while some are added and removed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use synod_ledger::{Address, Amount};
use synod_localnet::LocalnetError;
use synod_localnet::description::NodeId;
use synod_localnet::network::Network;
use synod_localnet::process::PeerState;
use synod_node::api::client::Client;
use synod_node::config::load_genesis;

use super::follow::STATE_INTERVAL;
use super::{RealNetwork, era_facts, era_id, lock};
use crate::record::{NodeFacts, Note};

/// Maps a node's index in the network to its number in the records. The attacker's node follows
/// those that the first header has, so nodes that are added later are one further.
#[derive(Clone, Copy)]
pub(super) struct Numbering {
    pub(super) attacker: usize,
}

impl Numbering {
    pub(super) fn number(self, index: NodeId) -> usize {
        index.0 + usize::from(index.0 >= self.attacker)
    }

    pub(super) fn index(self, number: usize) -> Option<NodeId> {
        (number != self.attacker).then(|| NodeId(number - usize::from(number > self.attacker)))
    }

    /// The numbers of a network's nodes by their peer ids.
    pub(super) fn by_peer_id(self, network: &Network) -> impl Iterator<Item = (String, usize)> {
        network.nodes().ever().map(move |(index, it)| (it.peer_id.clone(), self.number(index)))
    }

    /// All nodes in the order of their numbers.
    pub(super) fn facts(self, network: &Network) -> Vec<NodeFacts> {
        let stakes = first_stakes(network).unwrap_or_default();
        let mut all = Vec::new();
        for (index, node) in network.nodes().ever() {
            let role = if !network.nodes().contains(index) {
                Some("removed")
            } else if network.validators().contains(index) {
                Some("validator")
            } else {
                node.light.then_some("light")
            };
            let share = if role.is_none() { share(network, index, &stakes) } else { None };
            all.push(NodeFacts { name: node.name.clone(), address: Some(node.miner), share, role });
        }
        // A smaller network may have taken the directory.
        let gap = || NodeFacts { role: Some("removed"), ..NodeFacts::default() };
        all.resize_with(all.len().max(self.attacker), gap);
        let name = "attacker".to_owned();
        all.insert(self.attacker, NodeFacts { name, role: Some("attacker"), ..gap() });
        all
    }
}

impl RealNetwork {
    /// The network as it is now. A change is recorded before any record can name a new node,
    /// or come from a new era.
    pub(crate) fn network(&self) -> Arc<Network> {
        let mut network = lock(&self.network);
        if let Some(new) = network.refreshed() {
            lock(&self.numbers).extend(self.numbering.by_peer_id(&new));
            let nodes = self.numbering.facts(&new);
            let before = &network.description().chain;
            let after = &new.description().chain;
            let has_other_id =
                era_id(&new).is_some_and(|id| lock(&self.era_id).replace(id) != Some(id));
            if after.id == before.id && (has_other_id || after.era != before.era) {
                self.note(&Note::Era { facts: era_facts(&new), nodes });
            } else if nodes != self.numbering.facts(&network) {
                self.note(&Note::Nodes { nodes });
            }
            *network = Arc::new(new);
        }
        Arc::clone(&network)
    }

    /// Says once that the page cannot follow a switch to a protocol which is not loaded.
    pub(super) fn check_protocol(&self, network: &Network) {
        let is_missing = network.is_outdated()
            && matches!(
                Network::open(network.dir(), &self.program),
                Err(LocalnetError::Protocol(_))
            );
        let was_missing = self.lacks_protocol.swap(is_missing, Ordering::Relaxed);
        if is_missing && !was_missing {
            let text = "The network has switched to a protocol that this page lacks; run \
                        `synod view` with its `--protocol`";
            self.note(&Note::Story { text: text.to_owned() });
        }
    }

    /// The number of the node with a peer id. A guest has none.
    pub(super) fn number_of(&self, peer_id: &str) -> Option<usize> {
        let known = || lock(&self.numbers).get(peer_id).copied();
        known().or_else(|| {
            // It may just have been added.
            self.network();
            known()
        })
    }

    /// A client of a node's API, unless the node was removed.
    pub(super) fn client(&self, index: NodeId) -> Option<Client> {
        let network = self.network();
        network.nodes().contains(index).then(|| network.client(index))
    }

    /// A client of the node with a number in the records, if it is a member that runs.
    pub(super) fn ready_client(&self, number: usize) -> Option<Client> {
        let index = self.numbering.index(number)?;
        let client = self.client(index)?;
        matches!(self.network().state(index), PeerState::Ready(_)).then_some(client)
    }

    /// Runs `work` with the index of each node, also of those that are added later.
    pub(super) async fn for_each_node<'a>(
        &self,
        work: &(dyn Fn(NodeId) -> BoxFuture<'a, ()> + Sync),
    ) {
        let mut started = BTreeSet::new();
        let mut running = FuturesUnordered::new();
        loop {
            for index in self.network().indices() {
                if started.insert(index) {
                    running.push(work(index));
                }
            }
            tokio::select! {
                Some(()) = running.next() => {}
                () = tokio::time::sleep(STATE_INTERVAL) => {}
            }
        }
    }
}

/// A full node's share of the hash rate or of the first stakes.
fn share(network: &Network, index: NodeId, stakes: &BTreeMap<Address, Amount>) -> Option<f64> {
    let description = network.description();
    if description.chain.consensus.has_miners() {
        let total = description.total_hash_rate();
        return (total > 0).then(|| description.hash_rate(index) as f64 / total as f64);
    }
    let nodes = network.nodes();
    let total: u64 = nodes.values().filter_map(|node| Some(stakes.get(&node.miner)?.0)).sum();
    Some(stakes.get(&nodes[index].miner)?.0 as f64 / total as f64)
}

/// The stakes that the genesis has created, if the nodes mint with just these.
fn first_stakes(network: &Network) -> Option<BTreeMap<Address, Amount>> {
    let has_others = network.nodes().values().any(|it| it.is_added || it.miner_wallet.is_some());
    if has_others || !network.validators().is_empty() {
        return None;
    }
    Some(load_genesis(&network.genesis_path()).ok()?.created_stakes())
}
