//! Snapshots of a devnet: the saved state and faults of all nodes. A running network can revert to
//! a snapshot, and a new network can start from one.
//!
//! To save a snapshot, all nodes are suspended while their stores are copied. A suspended process
//! leaves its files as a crash would, and a store can be opened after any crash.

mod copy;
mod revert;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use nix::sys::signal::Signal;
use serde::Serialize;
use synod_ledger::{BlockId, Genesis, Height};
use synod_machine::Bytes;
use synod_node::api::types::BlockRef;
use synod_node::net::Identity;
use synod_node::store::log_paths;

pub use self::copy::create;
pub(crate) use self::copy::{copy_peer, copy_running};
pub use self::revert::{Returned, ReturnedEra, revert};
use crate::control::handover;
use crate::control::{change, faults};
use crate::description::{self, GENESIS, NodeId};
use crate::error::LocalnetError;
use crate::folder::files::{remove, sync};
use crate::folder::names::{IDENTITY_FILE, STORE};
use crate::folder::snapshots::{
    self, About, Contents, Draft, FOLDER, Snapshot, copy_unsynced, digest_of, faults_name,
    snapshot_names, store_name,
};
use crate::folder::stores;
use crate::network::Network;
use crate::poll::POLL;
use crate::process::PeerState;
use crate::query::reach::ReachablePeer;
use crate::query::side;

/// The result of [`list`], sorted by name.
#[derive(Clone, Debug, Default, Serialize)]
pub struct SnapshotList {
    /// The snapshots that have all their files. The files' content is checked when it is used.
    pub snapshots: Vec<Snapshot>,
    /// The snapshots with missing files or an unreadable description.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<DamagedSnapshot>,
}

/// A snapshot that cannot be used.
#[derive(Clone, Debug, Serialize)]
pub struct DamagedSnapshot {
    /// Its name.
    pub name: String,
    /// What is wrong with it.
    pub error: String,
}

/// Lists the network's snapshots.
pub fn list(network: &Network) -> Result<SnapshotList, LocalnetError> {
    let mut list = SnapshotList::default();
    for name in snapshot_names(network)? {
        let folder = network.dir().join(FOLDER).join(&name);
        let whole = About::read(&folder).and_then(|about| {
            let stores = snapshots::saved_nodes(network, &about)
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

/// Saves a snapshot of all nodes.
pub async fn save(network: &mut Network, name: &str) -> Result<Snapshot, LocalnetError> {
    check_one_machine(network)?;
    let _lock = change::lock_changes(network).await?;
    // The name becomes a file name, so the rules for wallet names apply.
    description::check_name(name)
        .map_err(|_| LocalnetError::SnapshotName { name: name.to_owned() })?;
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
    if network.description().is_on_demand() {
        settle(network).await?;
    }
    let peer = side::acting(network).await?.first().clone();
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
            About::write(draft.path(), snapshot.clone(), contents, chain)?;
            synod_crash::point("snapshot/drafted");
            draft.rename(&path)?;
            return Ok(snapshot);
        }
        tokio::time::sleep(POLL).await; // The last block is on its way to the disk.
    }
    let what = format!("no node has written block {height_min} to its disk yet; try again");
    Err(LocalnetError::Check { what })
}

/// Lets the nodes of each side have the same blocks and transactions on their disks, because no
/// timed block will bring them together after a revert.
async fn settle(network: &Network) -> Result<(), LocalnetError> {
    for side in side::reach_sides(network).await? {
        side.wait_in_step().await?;
        if network.validators().is_empty() {
            handover::store_pending(&side).await?;
        }
    }
    Ok(())
}

/// Deletes a snapshot. Returns the snapshot, unless its description is damaged.
pub async fn delete(network: &Network, name: &str) -> Result<Option<Snapshot>, LocalnetError> {
    let _lock = change::lock_blocks(network).await?;
    snapshots::complete_revert(network)?; // It may need this snapshot.
    let folder = find_snapshot(network, name)?;
    let snapshot = About::read(&folder).ok().map(|about| about.snapshot);
    remove(&folder)?;
    Ok(snapshot)
}

fn check_one_machine(network: &Network) -> Result<(), LocalnetError> {
    if !network.spans_machines() {
        return Ok(());
    }
    let message = "snapshots and copies need all nodes on this machine; run `synod down`, and \
                   then `synod up --on here`";
    Err(LocalnetError::InvalidRequest { message: message.to_owned() })
}

/// Gives a chain that is reverted or copied a new instance, so that the nodes which have its other
/// blocks cannot connect. A chain that is always private has no such nodes.
fn with_new_instance(genesis: Genesis) -> Result<Genesis, LocalnetError> {
    if genesis.until_era(1).is_private() {
        return Ok(genesis);
    }
    let mut word = [0; 8];
    getrandom::fill(&mut word).map_err(|_| LocalnetError::NoRandomness)?;
    Ok(genesis.with_instance(Some(Bytes(word))))
}

/// The folder of the snapshot with this name.
fn find_snapshot(network: &Network, name: &str) -> Result<PathBuf, LocalnetError> {
    let names = snapshot_names(network)?;
    let path = network.dir().join(FOLDER).join(name);
    // A plain file with a snapshot's name blocks `save`, so `delete` must find such a file too.
    if names.iter().any(|known| known == name)
        || description::check_name(name).is_ok() && path.symlink_metadata().is_ok()
    {
        return Ok(path);
    }
    let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
    Err(LocalnetError::UnknownSnapshot { name: name.to_owned(), known })
}

/// Whether a node lacks a store only because it has not run since it was added or reset.
fn has_no_store_yet(network: &Network, index: NodeId) -> bool {
    let data = network.data_path(index);
    !data.join(STORE).exists() && Identity::is_unused(&data.join(IDENTITY_FILE))
}

/// Copies the stores and faults of all nodes into `folder`. Also copies the genesis if it has more
/// than one era.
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
        if !data.join(STORE).exists() {
            let name = &entry.name;
            let what = format!(
                "{name} has lost its {STORE}; `synod fault restart {name}` lets it fetch the chain \
                 again, and then the state can be saved"
            );
            return Err(LocalnetError::Check { what });
        }
        sources.push((data.join(STORE), store_name(entry)));
        let copies = log_paths(&folder.join(store_name(entry)));
        logs.extend(log_paths(&data.join(STORE)).into_iter().zip(copies));
        sources.extend(faults.exists().then(|| (faults, faults_name(entry))));
    }
    while_suspended(network, &network.indices(), || {
        for (source, name) in &sources {
            copy_unsynced(source, &folder.join(name))?;
        }
        logs.retain(|(log, _)| log.exists());
        logs.iter().try_for_each(|(log, copy)| copy_unsynced(log, copy))
    })
    .await?;
    stores::close_stores(network, folder)?;
    for (_, name) in sources {
        let path = folder.join(&name);
        sync(&path)?;
        contents.files.insert(name, digest_of(&path)?);
    }
    Ok(contents)
}

/// Runs `work` while none of these nodes writes to its disk.
async fn while_suspended(
    network: &Network,
    indices: &[NodeId],
    work: impl FnOnce() -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    let mut indices = indices.to_vec();
    indices.retain(|index| network.state(*index).is_active());
    let suspended = Suspended { network, indices };
    network.signal(&suspended.indices, Signal::SIGSTOP)?;
    faults::wait_paused(network, &suspended.indices).await?;
    work()
}

/// A guard that resumes suspended nodes when it is dropped.
struct Suspended<'a> {
    network: &'a Network,
    indices: Vec<NodeId>,
}

impl Drop for Suspended<'_> {
    fn drop(&mut self) {
        // Ignore errors, because some nodes may have exited.
        let _ = self.network.signal(&self.indices, Signal::SIGCONT);
    }
}

/// The most attempts to get a copy of the stores that includes the last block.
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
        let block = peer.client.block_summary(BlockRef::Id(id)).await;
        id = block.map_err(|error| peer.error(error))?.summary.parent;
        height = Height(height.0 - 1);
    }
    Ok((id, height))
}
