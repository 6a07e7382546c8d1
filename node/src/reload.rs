//! The messages with which a running node applies changes of its files. `node/startup` reads the
//! files, and tells the network and the driver.

use std::collections::BTreeSet;

use synod_consensus::Chain;
use synod_ledger::Address;
use tokio::sync::oneshot;

use crate::FixedLinks;
use crate::api::types::Reloaded;
use crate::config::Config;
use crate::handle::Stopped;
use crate::net::PeerId;

/// A request to reload, which receives the result.
pub type ReloadRequest = oneshot::Sender<Result<Reloaded, ReloadError>>;

/// Why a node has not reloaded its files.
#[derive(Debug, thiserror::Error)]
pub enum ReloadError {
    /// The configuration with which it started does not allow that.
    #[error("this node does not reload its files on request")]
    Forbidden,
    /// A file cannot be read or is invalid. Nothing has changed.
    #[error("{0}")]
    Invalid(String),
    /// The node is stopping.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// What the driver runs with from now on.
#[derive(Debug)]
pub struct DriverUpdate {
    /// The configuration, in which only what can be reloaded has changed.
    pub config: Config,
    /// The nodes that have left the devnet.
    pub removed: BTreeSet<PeerId>,
    /// The node's place in the devnet's topology.
    pub topology: FixedLinks,
}

/// The address for which the node searches proofs of work, if it does.
pub fn mining_address(config: &Config, chain: &Chain) -> Option<Address> {
    let mining = config.mining.as_ref()?;
    (mining.hash_rate > 0 && !chain.genesis().is_on_demand()).then_some(mining.address)
}
