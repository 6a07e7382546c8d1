//! Snapshots of a devnet: the state and the faults of all nodes, to which the network
//! can go back while it runs, or from which another network begins.
//!
//! To save it, all nodes are suspended while their stores are copied. What a suspended process has
//! written is what a crash would leave, and a store opens after any crash.

mod copy;
mod era;
mod folder;
mod membership;
mod revert;
mod stores;

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use synod_collections::SharedSort;
use synod_ledger::{BlockId, Height};
use synod_node::api::types::BlockRef;
use synod_node::net::Identity;
use synod_node::store::log_paths;

pub use self::copy::copy;
pub(crate) use self::copy::{copy_peer, copy_running};
use self::folder::{About, Contents, Draft, copy_file, digest_of, faults_name, store_name};
pub use self::revert::{Returned, ReturnedEra, return_to};
pub(crate) use self::revert::{complete_return, start_to_pause};
pub(crate) use self::stores::{
    forget_contacts, has_store_of_other_chain, public_key, stored_height,
};
use crate::control::{faults, play};
use crate::error::LocalnetError;
use crate::nodes::folder::Folder;
use crate::nodes::network::{Network, POLL, PeerState, change};
use crate::nodes::reach::ReachablePeer;
use crate::pay::wallets;
use crate::setup::create::{GENESIS, IDENTITY_FILE, STORE};
use crate::setup::files::{self, remove};

/// The folder of the snapshots in a network's directory.
const FOLDER: &str = "snapshots";

/// A saved state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its name.
    pub name: String,
    /// The height of the main chain. In a partition, it is that of the side on which commands act.
    pub height: Height,
    /// The last block.
    pub tip: BlockId,
    /// The number of its era, unless that is the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub era: Option<u32>,
}

/// The result of [`snapshots`], by name.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct SnapshotList {
    /// The snapshots that have all their files. The files' content is checked when it is used.
    pub snapshots: Vec<Snapshot>,
    /// The others.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<DamagedSnapshot>,
}

/// A snapshot that cannot be used.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct DamagedSnapshot {
    /// Its name.
    pub name: String,
    /// What is wrong with it.
    pub error: String,
}

/// The saved states.
pub fn snapshots(network: &Network) -> Result<SnapshotList, LocalnetError> {
    let mut list = SnapshotList::default();
    for name in snapshot_names(network)? {
        let folder = network.dir().join(FOLDER).join(&name);
        let whole = About::read(&folder).and_then(|about| {
            let stores = folder::saved_nodes(network, &about)
                .into_iter()
                .map(|it| store_name(&network.nodes()[it]));
            for file in stores.chain(about.snapshot.era.map(|_| GENESIS.to_owned())) {
                let path = folder.join(file);
                fs::metadata(&path).map_err(|error| LocalnetError::io(&path, error))?;
            }
            Ok(about)
        });
        match whole {
            Ok(about) => list.snapshots.push(about.snapshot),
            Err(error) => list.damaged.push(DamagedSnapshot { name, error: error.to_string() }),
        }
    }
    Ok(list)
}

/// Saves the state of all nodes, once those that can reach each other are in step.
pub async fn save_snapshot(network: &mut Network, name: &str) -> Result<Snapshot, LocalnetError> {
    check_play(network)?;
    let _lock = change::lock_changes(network).await?;
    // Like a wallet's name, it becomes that of a file.
    wallets::check_name(name).map_err(|_| LocalnetError::SnapshotName { name: name.to_owned() })?;
    let path = network.dir().join(FOLDER).join(name);
    if path.exists() {
        return Err(LocalnetError::SnapshotExists { name: name.to_owned() });
    }
    // A snapshot may lack only the stores of added nodes.
    for (index, node) in network.nodes().iter() {
        if !node.is_added && has_no_store_yet(network, index) {
            return Err(LocalnetError::NotRunning { peer: node.name.clone() });
        }
    }
    for side in play::sides(network).await? {
        side.wait_in_step().await?;
        if network.validators().is_empty() {
            side.store_pending().await?;
        }
    }
    let peer = play::side(network).await?.first().clone();
    let height_min = peer.status_now().await?.height;
    for _ in 0..ATTEMPTS_MAX {
        let draft = Draft::create(path.with_file_name(".draft"))?;
        let contents = copy_state(network, draft.path()).await?;
        let (tip, height) =
            last_among(&peer, &stores::verify_stores(network, draft.path())?).await?;
        if height >= height_min {
            let chain = &network.description().chain;
            let era = Some(chain.era).filter(|era| *era > 1);
            let snapshot = Snapshot { name: name.to_owned(), height, tip, era };
            About::write(draft.path(), snapshot.clone(), contents, chain.protocol.clone())?;
            synod_crash::point("snapshot/drafted");
            draft.rename(&path)?;
            return Ok(snapshot);
        }
        tokio::time::sleep(POLL).await; // The last block is on its way to the disk.
    }
    let what = format!("no node has written block {height_min} to its disk yet; try again");
    Err(LocalnetError::Check { what })
}

/// Removes a saved state. Returns it, unless its description is damaged.
pub async fn remove_snapshot(
    network: &Network,
    name: &str,
) -> Result<Option<Snapshot>, LocalnetError> {
    let _lock = lock_play(network).await?;
    revert::complete_return(network)?; // It may need this snapshot.
    let folder = find_snapshot(network, name)?;
    let snapshot = About::read(&folder).ok().map(|about| about.snapshot);
    remove(&folder)?;
    Ok(snapshot)
}

/// Checks that this is a devnet.
pub fn check_play(folder: &Folder) -> Result<(), LocalnetError> {
    if folder.description().is_play() { Ok(()) } else { Err(LocalnetError::NoPlay) }
}

/// The folder of the snapshot with this name.
fn find_snapshot(network: &Network, name: &str) -> Result<PathBuf, LocalnetError> {
    let names = snapshot_names(network)?;
    let path = network.dir().join(FOLDER).join(name);
    // A file with a snapshot's name is in the way of `save`, so `remove` must find it.
    if names.iter().any(|known| known == name)
        || wallets::check_name(name).is_ok() && path.symlink_metadata().is_ok()
    {
        return Ok(path);
    }
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    Err(LocalnetError::UnknownSnapshot { name: name.to_owned(), known })
}

/// Deletes all snapshots, for a reset.
pub(super) fn discard_snapshots(folder: &Folder) -> Result<(), LocalnetError> {
    let dir = folder.dir().join(FOLDER);
    snapshot_names(folder)?
        .iter()
        .try_for_each(|it| folder::discard_snapshot(folder, &dir.join(it)))
}

pub(super) fn snapshot_names(folder: &Folder) -> Result<Vec<String>, LocalnetError> {
    let dir = folder.dir().join(FOLDER);
    let entries = match fs::read_dir(&dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|error| LocalnetError::io(&dir, error))?,
    };
    let mut names = Vec::new();
    for entry in entries {
        let entry = entry.map_err(|error| LocalnetError::io(&dir, error))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.path().is_dir() && !name.starts_with('.') {
            names.push(name);
        }
    }
    names.shared_sort();
    Ok(names)
}

/// An empty folder on the file system of the nodes' stores.
fn draft(folder: &Folder) -> Result<Draft, LocalnetError> {
    Draft::create(folder.dir().join(".draft"))
}

/// Whether a node lacks a store only because it has not run since it was added or reset.
fn has_no_store_yet(network: &Network, index: usize) -> bool {
    let data = network.data_path(index);
    !data.join(STORE).exists() && Identity::is_unused(&data.join(IDENTITY_FILE))
}

/// Copies the stores and the faults of all nodes into a folder, and a genesis with eras.
async fn copy_state(network: &Network, folder: &Path) -> Result<Contents, LocalnetError> {
    let mut contents = Contents::default();
    let mut sources = Vec::new();
    if network.description().chain.era > 1 {
        sources.push((network.genesis_path(), GENESIS.to_owned()));
    }
    let mut logs = Vec::new();
    for (index, entry) in network.nodes().iter() {
        let data = network.data_path(index);
        let faults = network.faults_path(index);
        match network.state(index) {
            PeerState::Paused { .. } => contents.paused.push(entry.name.clone()),
            PeerState::Ready(_) | PeerState::Starting { .. } => {}
            PeerState::Stopped => contents.stopped.push(entry.name.clone()),
        }
        if has_no_store_yet(network, index) {
            continue;
        }
        sources.push((data.join(STORE), store_name(entry)));
        let copies = log_paths(&folder.join(store_name(entry)));
        logs.extend(log_paths(&data.join(STORE)).into_iter().zip(copies));
        sources.extend(faults.exists().then(|| (faults, faults_name(entry))));
    }
    while_suspended(network, &network.indices(), || {
        for (source, name) in &sources {
            copy_file(source, &folder.join(name))?;
        }
        logs.retain(|(log, _)| log.exists());
        logs.iter().try_for_each(|(log, copy)| copy_file(log, copy).map(drop))
    })
    .await?;
    stores::close_stores(network, folder)?;
    for (_, name) in sources {
        let digest = digest_of(&folder.join(&name))?;
        contents.files.insert(name, digest);
    }
    Ok(contents)
}

/// Waits until no other command makes blocks, moves the time or works on snapshots, and keeps
/// them from it until the file is dropped. Fails unless this is a devnet.
pub async fn lock_play(folder: &Folder) -> Result<File, LocalnetError> {
    check_play(folder)?;
    let dir = folder.dir().join(FOLDER);
    files::create_dir(&dir)?;
    let failed = |error| LocalnetError::io(&dir, error);
    let file = File::options()
        .create(true)
        .truncate(false)
        .write(true)
        .open(dir.join(".lock"))
        .map_err(failed)?;
    loop {
        match file.try_lock() {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL / 10).await,
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
    }
}

/// Runs `work` while none of these nodes writes to its disk.
async fn while_suspended(
    network: &Network,
    indices: &[usize],
    work: impl FnOnce() -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    let mut indices = indices.to_vec();
    indices.retain(|index| network.state(*index).is_active());
    let suspended = Suspended { network: network, indices };
    network.signal(&suspended.indices, Signal::SIGSTOP)?;
    faults::wait_paused(network, &suspended.indices).await?;
    work()
}

/// Suspended nodes, which go on when this is dropped, whatever happens.
struct Suspended<'a> {
    network: &'a Network,
    indices: Vec<usize>,
}

impl Drop for Suspended<'_> {
    fn drop(&mut self) {
        // Nodes may have ended.
        let _ = self.network.signal(&self.indices, Signal::SIGCONT);
    }
}

/// How often the stores are copied until they have the last block.
const ATTEMPTS_MAX: usize = 20;

/// The last block of a node's main chain that is among `blocks`, or the genesis.
async fn last_among(
    peer: &ReachablePeer,
    blocks: &BTreeSet<(BlockId, Height)>,
) -> Result<(BlockId, Height), LocalnetError> {
    let status = peer.status_now().await?;
    let mut id = status.tip;
    let mut height = status.height;
    while height > Height::GENESIS && !blocks.contains(&(id, height)) {
        let block = peer.client.block(BlockRef::Id(id)).await.map_err(|error| peer.error(error))?;
        id = block.summary.parent;
        height = Height(height.0 - 1);
    }
    Ok((id, height))
}
