//! Notifies long-running commands when nodes are added or removed, or the chain is reset.
//!
//! Each change ends by replacing `net.toml`, so a watch polls only that file's metadata.

use std::path::PathBuf;
use std::time::Duration;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::change_lock::ChangeLock;
use crate::folder::manifest::Version;
use crate::network::Network;
use crate::poll::Poll;
use crate::process::PeerState;

/// Watches a network for changes that other commands make.
#[derive(Clone, Debug)]
pub struct ChangeWatch {
    dir: PathBuf,
    program: PathBuf,
    share_of: Option<String>,
    chain_id: String,
    version: Option<Version>,
}

/// Whether a node is down for a reason other than a change to the network. During a change, an
/// added node is listed before it runs, and a removed node stops while it is still listed.
pub fn is_down(network: &Network, index: NodeId) -> bool {
    let is_stopped =
        || matches!(network.state(index), PeerState::Starting { .. } | PeerState::Stopped);
    // Check the state again, because a change may begin or end between any two of these checks.
    is_stopped() && !network.is_changing() && network.refreshed().is_none() && is_stopped()
}

impl ChangeWatch {
    pub(super) fn of(network: &Network) -> Self {
        Self {
            dir: network.dir().to_owned(),
            program: network.program().to_owned(),
            share_of: network.share_of().map(str::to_owned),
            chain_id: network.description().chain.id.clone(),
            version: network.version(),
        }
    }

    /// The network, if it has changed since the last call. Fails if the chain was reset.
    pub(crate) fn poll(&mut self) -> Result<Option<Network>, LocalnetError> {
        if Version::of(&self.dir) == self.version {
            return Ok(None);
        }
        let Some(network) = self.open() else { return Ok(None) };
        if network.description().chain.id != self.chain_id {
            return Err(LocalnetError::WasReset);
        }
        self.version = network.version();
        Ok(Some(network))
    }

    /// Waits for the next change. Fails if the chain was reset.
    pub(crate) async fn next(&mut self) -> Result<Network, LocalnetError> {
        let poll = Poll::endless().every(Self::INTERVAL);
        loop {
            if let Some(network) = self.poll()? {
                return Ok(network);
            }
            poll.again().await;
        }
    }

    /// Waits until the chain is reset.
    pub async fn until_reset(mut self) {
        while self.next().await.is_ok() {}
    }

    /// Whether a command is changing the network, that is, holds the `ChangeLock`.
    pub(crate) fn is_changing(&self) -> bool {
        ChangeLock::is_held(&self.dir)
    }

    pub(super) fn open(&self) -> Option<Network> {
        Network::open_for(&self.dir, &self.program, self.share_of.clone()).ok()
    }

    /// The polling interval.
    pub(crate) const INTERVAL: Duration = Duration::from_millis(100);
}
