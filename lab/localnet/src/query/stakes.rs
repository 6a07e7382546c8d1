//! The stake of each node: the weight of its vote, or the coins with which it mints.

use futures::future::try_join_all;
use serde::Serialize;
use synod_consensus::engine::{Makers, params_of};
use synod_node::api::types::AddressQuery;
use synod_node::config::load_genesis;
use synod_scenario::config::takes_stakes;

use crate::description::{NodeId, STAKES};
use crate::network::Network;
use crate::query::status::{self, NetworkStatus, PeerStatus};

/// The stake of a node.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct NodeStake {
    /// Its entry in the parameter `stakes`. Under proof of stake, its locked coins in base units.
    pub amount: u64,
    /// Its share of all stake, from 0 to 1.
    pub share: f64,
}

impl NodeStake {
    fn new(amount: u64, total: f64) -> Self {
        Self { amount, share: amount as f64 / total.max(1.0) }
    }
}

/// Like [`status`](crate::query::status::status), but adds the stake of every node, including nodes
/// that are down.
pub async fn status_with_stakes(network: &Network) -> NetworkStatus {
    let mut status = status::status(network).await;
    let stakes = match status.consensus.makers() {
        Makers::Stakers => locked_coins(network, &status.peers).await,
        _ if takes_stakes(status.consensus.about()) => voting_weights(network),
        _ => None,
    };
    for (peer, stake) in status.peers.iter_mut().zip(stakes.unwrap_or_default()) {
        peer.stake = stake;
    }
    status
}

/// The weight of each node's vote, if the genesis lists stakes.
fn voting_weights(network: &Network) -> Option<Vec<Option<NodeStake>>> {
    let list = params_of(&load_genesis(&network.genesis_path()).ok()?).remove(STAKES)?;
    let total: f64 = list.as_array()?.iter().filter_map(|stake| stake.as_f64()).sum();
    let weight = |index: NodeId| {
        let id = network.validators().id_of(index)?;
        Some(NodeStake::new(list[usize::from(id.0)].as_u64()?, total))
    };
    Some(network.indices().into_iter().map(weight).collect())
}

/// The locked coins of each node's minting address, as reported by a node with the longest chain.
async fn locked_coins(network: &Network, peers: &[PeerStatus]) -> Option<Vec<Option<NodeStake>>> {
    let mut addresses = Vec::new();
    let mut highest = None;
    for (index, peer) in network.indices().into_iter().zip(peers) {
        let status = peer.status.as_ref();
        addresses.push(status.and_then(|it| it.mints_for).unwrap_or(network.nodes()[index].miner));
        highest = highest.max(status.map(|status| (status.height, index)));
    }
    let (_, witness) = highest?;
    let client = network.client(witness);
    let mut stakes = Vec::new();
    for batch in addresses.chunks(REQUESTS_MAX) {
        let requests = batch.iter().map(|it| client.address(*it, AddressQuery { coins: Some(1) }));
        for info in try_join_all(requests).await.ok()? {
            stakes.push(info.stake.map(|it| NodeStake::new(it.locked.0, it.total.0 as f64)));
        }
    }
    Some(stakes)
}

/// The maximum number of concurrent requests to the node that reports the stakes.
const REQUESTS_MAX: usize = 16;
