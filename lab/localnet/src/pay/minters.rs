//! Which nodes mint for which stakes, as the nodes themselves report it.

use synod_ledger::Address;

use crate::network::Network;
use crate::query::reach::{self, ReachablePeer};

/// The addresses with whose keys nodes sign their blocks.
#[derive(Clone, Debug, Default)]
pub struct Minters {
    /// Each node that has reported an address, with that address.
    reported: Vec<(String, Address)>,
    /// The other nodes, each with the address that it is configured to mint for.
    silent: Vec<(String, Address)>,
}

impl Minters {
    /// Asks `peer`, and also the nodes of `network` if the network has the same chain as `peer`.
    pub async fn ask(peer: &ReachablePeer, network: Option<&Network>) -> Self {
        let chain = peer.status.chain.id.to_string();
        let mut minters = Self::default();
        let mut answers = Vec::new();
        if let Some(network) = network.filter(|it| it.description().chain.id == chain) {
            answers.extend(reach::reach_all(network).await.into_iter().flatten().flatten());
            minters.silent.extend(network.nodes().values().map(|it| (it.name.clone(), it.miner)));
        }
        if answers.iter().all(|other| other.status.peer_id != peer.status.peer_id) {
            answers.push(peer.clone());
        }
        for answer in answers {
            if let Some(address) = answer.status.mints_for {
                minters.silent.retain(|(name, _)| *name != answer.name);
                minters.reported.push((answer.name, address));
            }
        }
        minters
    }

    /// The nodes that report minting for an address.
    pub fn of(&self, address: Address) -> Vec<&str> {
        names_with(&self.reported, address)
    }

    /// The nodes that are configured to mint for an address, but have not reported any address.
    pub fn silent_of(&self, address: Address) -> Vec<&str> {
        names_with(&self.silent, address)
    }
}

fn names_with(nodes: &[(String, Address)], address: Address) -> Vec<&str> {
    nodes.iter().filter(|(_, own)| *own == address).map(|(name, _)| name.as_str()).collect()
}
