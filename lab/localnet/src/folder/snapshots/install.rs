//! Completes a revert by moving a snapshot's stores into the nodes' folders. No node starts until
//! the revert is complete.

use std::path::Path;
use std::{fs, io};

use synod_node::api::HISTORY_FILE;
use synod_node::fault_files::RESTORED_FILE;

use super::{faults_name, store_name};
use crate::description::Node;
use crate::error::LocalnetError;
use crate::folder::files::{self, remove, sync};
use crate::folder::names::STORE;
use crate::folder::reservations::Reservations;
use crate::folder::{Folder, stores};

/// The folder in a network's directory that holds the snapshot's copy during a revert.
pub(crate) const REVERTING: &str = ".reverting";

/// Completes a revert, if one has begun. No node runs during a revert.
pub(crate) fn complete_revert(folder: &Folder) -> Result<(), LocalnetError> {
    let dir = folder.dir().join(REVERTING);
    super::migrate::begin_marked_revert(folder, &dir)?;
    if !dir.exists() {
        return Ok(());
    }
    for (index, entry) in folder.nodes().iter() {
        install(&dir, entry, &folder.data_path(index))?;
        synod_crash::point("revert/store-installed");
    }
    stores::lower_stake_heights(folder, |index| folder.data_path(index))?;
    // UTXOs that were being spent are free again.
    remove(Reservations::of(folder.dir()).path())?;
    remove(&dir)?;
    sync(folder.dir())
}

/// Moves a node's store from `folder` to its data folder, and makes the node start with the faults
/// saved in `folder`. It is safe to repeat this.
pub(crate) fn install(folder: &Path, peer: &Node, data: &Path) -> Result<(), LocalnetError> {
    let store = folder.join(store_name(peer));
    if !store.exists() {
        return Ok(());
    }
    let faults = folder.join(faults_name(peer));
    let faults = if faults.exists() { files::read(&faults)? } else { "{}".to_owned() };
    files::write(&data.join(RESTORED_FILE), faults.as_bytes())?;
    remove(&data.join(HISTORY_FILE))?;
    match fs::rename(store, data.join(STORE)) {
        // Another command has just moved it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        moved => moved.map_err(|error| LocalnetError::io(data, error)),
    }?;
    sync(data)
}
