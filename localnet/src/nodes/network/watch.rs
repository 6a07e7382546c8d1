//! Tells commands that keep running when nodes are added or removed, or the chain is reset.
//!
//! Each change ends by replacing `net.toml`, so they only look at that file's metadata.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use super::{ChangeLock, Network, PeerState};
use crate::error::LocalnetError;
use crate::setup::manifest::MANIFEST;

/// Watches a network for changes that other commands make.
#[derive(Clone, Debug)]
pub struct ChangeWatch {
    dir: PathBuf,
    program: PathBuf,
    share_of: Option<String>,
    chain_id: String,
    version: Option<Version>,
}

impl Network {
    /// Watches for changes since this value has read its description.
    pub fn watch(&self) -> ChangeWatch {
        ChangeWatch {
            dir: self.dir.clone(),
            program: self.program.clone(),
            share_of: self.share_of.clone(),
            chain_id: self.description.chain.id.clone(),
            version: self.version,
        }
    }

    /// Reads the description again if it was replaced, and returns whether it did. While the file
    /// is missing or damaged, the last description stays.
    pub fn refresh(&mut self) -> bool {
        self.is_outdated() && self.reload().is_ok()
    }

    /// Like [`refresh`](Self::refresh), for a network that is shared.
    pub fn refreshed(&self) -> Option<Self> {
        self.is_outdated().then(|| self.watch().open()).flatten()
    }

    /// Whether a node is down, and no change can be the reason. An added node is listed before it
    /// runs, and a removed one stops while it is still listed.
    pub fn is_down(&self, index: usize) -> bool {
        let is_stopped =
            || matches!(self.state(index), PeerState::Starting { .. } | PeerState::Stopped);
        // A change may begin or end between any two of these looks.
        is_stopped() && !self.is_changing() && self.refreshed().is_none() && is_stopped()
    }

    /// Whether its manifest has changed since it was opened.
    pub fn is_outdated(&self) -> bool {
        Version::of(&self.dir) != self.version
    }
}

impl ChangeWatch {
    /// The network, if it has changed since the last call. Fails if it has another chain.
    pub(crate) fn poll(&mut self) -> Result<Option<Network>, LocalnetError> {
        if Version::of(&self.dir) == self.version {
            return Ok(None);
        }
        let Some(network) = self.open() else { return Ok(None) };
        if network.description.chain.id != self.chain_id {
            return Err(LocalnetError::WasReset);
        }
        self.version = network.version;
        Ok(Some(network))
    }

    /// Waits for the next change. Fails if the network then has another chain.
    pub(crate) async fn next(&mut self) -> Result<Network, LocalnetError> {
        loop {
            if let Some(network) = self.poll()? {
                return Ok(network);
            }
            tokio::time::sleep(Self::INTERVAL).await;
        }
    }

    /// Waits until the network has another chain.
    pub async fn until_reset(mut self) {
        while self.next().await.is_ok() {}
    }

    /// See [`Network::is_changing`].
    pub(crate) fn is_changing(&self) -> bool {
        ChangeLock::is_held(&self.dir)
    }

    fn open(&self) -> Option<Network> {
        let mut network = Network::open(&self.dir, &self.program).ok()?;
        network.share_of.clone_from(&self.share_of);
        Some(network)
    }

    /// The time between two looks.
    pub(crate) const INTERVAL: Duration = Duration::from_millis(100);
}

/// Tells one `net.toml` from the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Version {
    inode: u64,
    modified: SystemTime,
    bytes: u64,
}

impl Version {
    /// Call it before the file is read, so that no change is missed.
    pub(super) fn of(dir: &Path) -> Option<Self> {
        let file = dir.join(MANIFEST).metadata().ok()?;
        Some(Self { inode: file.ino(), modified: file.modified().ok()?, bytes: file.len() })
    }
}
