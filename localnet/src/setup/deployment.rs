//! What only real nodes have. A network is created from a scenario and a [`Deployment`].

use crate::setup::settings::{Gossip, PlaySettings, Transport, WalletSettings};

/// What a network of real nodes needs beside its scenario. The machines that it runs on are a
/// [`Placement`](crate::machines::Placement), which may be another at each start.
#[derive(Clone, Debug)]
pub(crate) struct Deployment {
    /// The transport of connections.
    pub(crate) transport: Transport,
    /// The gossip: the scenario's, or libp2p's gossipsub.
    pub(crate) gossip: Gossip,
    /// The hashes per second of all miners together.
    pub(crate) hash_rate: u64,
    /// The wallets with UTXOs in the genesis.
    pub(crate) wallets: Vec<WalletSettings>,
    /// The seed of the keys and the ports of the APIs, if the network is a devnet.
    pub(crate) devnet: Option<PlaySettings>,
}

impl Deployment {
    /// The seed of all keys. Without it, they are random.
    pub(crate) fn key_seed(&self) -> Option<u64> {
        self.devnet.as_ref()?.seed
    }

    /// The ports of the APIs of this many nodes. Empty if the system chooses them.
    pub(crate) fn api_ports(&self, peers: usize) -> Vec<u16> {
        match self.devnet.as_ref().and_then(|devnet| devnet.api_port) {
            Some(first) => (first..=u16::MAX).take(peers).collect(),
            None => Vec::new(),
        }
    }
}
