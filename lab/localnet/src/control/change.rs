//! The one way to change a stored network: its settings, its nodes or its chain.
//!
//! A change touches many files, which cannot be replaced at once. It takes these steps:
//!
//! 1. New files are written to `STAGING`, where no other command reads them.
//! 2. The new manifest is written to `PENDING`. This is the commit point.
//! 3. The staged files move into place, and the nodes' folders are updated to the new manifest.
//! 4. The new manifest replaces `net.toml`.
//! 5. Machines and running nodes are notified, and `STAGING` is removed.
//!
//! The steps after the commit point are idempotent. The next command that changes or starts nodes
//! completes an interrupted change if it was committed, and discards it otherwise. That command
//! also repeats step 5 if a machine that missed the step is reachable again. Any other command
//! completes steps 3 and 4.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::{fs, io};

use nix::sys::signal::Signal;
use synod_consensus::Chain;
use synod_files::Durability;
use synod_node::config::load_genesis;

use crate::control::reload::{self, StaleNode};
use crate::control::{journal, machines};
use crate::description::{Description, GENESIS, NodeId};
use crate::error::LocalnetError;
use crate::folder::actual_settings;
use crate::folder::change_lock::ChangeLock;
use crate::folder::configs::{self, save_config};
use crate::folder::discard::{clear, stamp};
use crate::folder::files::{create_dir, remove};
use crate::folder::loans::Loans;
use crate::folder::manifest;
use crate::folder::manifest::MANIFEST;
use crate::folder::names::{CONFIG, JOURNAL, PENDING, STAGING, attack_log_path};
use crate::folder::reservations::Reservations;
use crate::folder::snapshots;
use crate::network::{KILL_TIMEOUT, Network};
use crate::poll::{self, Poll};
use std::fs::File;

/// Waits until no other command is changing or starting the network, and blocks such commands until
/// the lock is dropped. Then reloads the description, and completes any interrupted change or
/// revert. Fails if an attack is running.
///
/// The lock includes [`lock_blocks`].
pub async fn lock_changes(network: &mut Network) -> Result<ChangeLock, LocalnetError> {
    machines::check_original(network)?;
    let mut lock = ChangeLock::for_change(network.dir()).await?;
    lock.include(lock_blocks(network).await?);
    recover(network).await?;
    snapshots::complete_revert(network)?;
    Ok(lock)
}

/// Waits for the lock that a command holds while it makes blocks on demand, moves the time or works
/// on snapshots. The lock is held until the file is dropped.
pub async fn lock_blocks(network: &Network) -> Result<File, LocalnetError> {
    let path = network.dir().join(".blocks.lock");
    let failed = |error| LocalnetError::io(&path, error);
    let file = File::create(&path).map_err(failed)?;
    poll::lock(&file).await.map_err(failed)?;
    Ok(file)
}

/// Commits the description `new` and the files in [`ChangeLock::staging`], and deletes the folders
/// of removed nodes. Returns the running nodes that missed the change.
pub(crate) async fn commit(
    network: &mut Network,
    lock: &ChangeLock,
    new: Description,
) -> Result<Vec<StaleNode>, LocalnetError> {
    // Read the configurations first: an unreadable one would make the change impossible to
    // complete.
    let configs = configs::updated_configs(network, &new)?;
    journal::note_nodes(network)?;
    let mut leaving = network.indices();
    leaving.retain(|index| !new.nodes.contains(*index));
    journal::note_leaving(network, &leaving)?;
    let staging = lock.staging()?;
    // Stage the configurations too: once the genesis is replaced, the nodes' old settings can no
    // longer be derived from the old manifest.
    if staging.join(GENESIS).exists() {
        for (index, config) in &configs {
            let folder = staging.join(&new.nodes[*index].name);
            create_dir(&folder)?;
            save_config(&folder.join(CONFIG), config)?;
        }
    }
    read_back(&staging, &new)?;
    sync_tree(&staging).map_err(|error| LocalnetError::io(&staging, error))?;
    synod_crash::point("change/staged");
    manifest::save(&new, &network.dir().join(PENDING))?;
    apply_change(network, new)?;
    announce_change(network).await
}

/// Like [`commit`], but for stopped nodes: stages no files and notifies no node.
pub(crate) fn commit_stopped(network: &mut Network, new: Description) -> Result<(), LocalnetError> {
    if new == *network.description() {
        return Ok(());
    }
    remove(&network.dir().join(STAGING))?;
    manifest::save(&new, &network.dir().join(PENDING))?;
    apply_change(network, new)
}

/// Finishes the file updates of an interrupted change. No node may be running.
pub(crate) fn complete_change(network: &mut Network) -> Result<(), LocalnetError> {
    apply_pending(network)?;
    remove(&network.dir().join(STAGING))
}

/// Completes or discards a change whose command has exited. Does nothing if the lock is taken.
pub(crate) async fn complete_abandoned_change(network: &mut Network) -> Result<(), LocalnetError> {
    if has_unfinished_change(network)
        && !network.is_changed_for_now
        && let Some(_lock) = ChangeLock::if_free(network.dir())?
    {
        recover(network).await?;
    }
    Ok(())
}

/// Finishes the file updates of a change whose command was killed after the commit point, so that a
/// read-only command describes the network that `synod up` would start. Returns whether there was
/// such a change.
pub fn complete_abandoned_files(network: &mut Network) -> Result<bool, LocalnetError> {
    if !network.has_pending_change() {
        return Ok(false);
    }
    let Some(lock) = ChangeLock::if_free(network.dir())? else { return Ok(false) };
    // Check again: the change may have finished just before the lock was taken.
    let is_abandoned = network.has_pending_change();
    network.reload()?;
    if is_abandoned {
        // Create the staging folder, so that the next command that changes nodes runs step 5.
        lock.staging()?;
        apply_pending(network)?;
    }
    Ok(is_abandoned)
}

fn has_unfinished_change(network: &Network) -> bool {
    network.has_pending_change()
        || network.dir().join(STAGING).exists()
        || machines::has_machine_to_tell(network)
}

/// Reads the description, and finishes an interrupted change. The caller holds the lock.
async fn recover(network: &mut Network) -> Result<(), LocalnetError> {
    network.reload()?;
    if has_unfinished_change(network) {
        apply_pending(network)?;
        announce_change(network).await?;
    }
    configs::follow_nodes(network);
    Ok(())
}

fn apply_pending(network: &mut Network) -> Result<(), LocalnetError> {
    if network.has_pending_change() {
        // Loading the new manifest needs the new genesis, so move the files first.
        move_staged(network)?;
    }
    match manifest::load_file(&network.dir().join(PENDING))? {
        Some(pending) => apply_change(network, pending),
        None => Ok(()),
    }
}

/// Steps 3 and 4, for the description in [`PENDING`].
fn apply_change(network: &mut Network, new: Description) -> Result<(), LocalnetError> {
    synod_crash::point("change/committed");
    move_staged(network)?;
    if new.chain.resets != network.description().chain.resets {
        discard_chain(network, &new.chain.id)?;
    }
    configs::update_configs(network, &new)?;
    synod_crash::point("change/configs-updated");
    for index in network.indices() {
        if !new.nodes.contains(index) {
            delete_node(network, index)?;
            synod_crash::point("change/node-deleted");
        }
    }
    let path = network.dir().join(MANIFEST);
    fs::rename(network.dir().join(PENDING), &path)
        .map_err(|error| LocalnetError::io(&path, error))?;
    synod_crash::point("change/manifest-replaced");
    network.description = new;
    network.is_changed_for_now = false;
    sync_dir(network)
}

fn move_staged(network: &Network) -> Result<(), LocalnetError> {
    sync_dir(network)?;
    let staging = network.dir().join(STAGING);
    if staging.exists() {
        move_into(&staging, network.dir()).map_err(|error| LocalnetError::io(&staging, error))?;
    }
    Ok(())
}

/// Step 5: notifies the machines and the running nodes. Returns the nodes that missed the change.
async fn announce_change(network: &Network) -> Result<Vec<StaleNode>, LocalnetError> {
    journal::note_nodes(network)?;
    let untold = machines::update_machines(network)?;
    let mut stale = reload::reload_nodes(network).await;
    stale.retain(|node| untold.iter().all(|other| other.index != node.index));
    stale.extend(untold);
    synod_crash::point("change/nodes-told");
    remove(&network.dir().join(STAGING))?;
    Ok(stale)
}

/// Kills a removed node and deletes its folder. The node was stopped before, but another command
/// may have restarted it.
fn delete_node(network: &mut Network, index: NodeId) -> Result<(), LocalnetError> {
    kill_own(network, index)?;
    remove(&network.peer_dir(index))
}

/// Kills a node if it runs on this machine, and blocks until it has ended.
pub(crate) fn kill_own(network: &mut Network, index: NodeId) -> Result<(), LocalnetError> {
    for own in network.own(&[index]) {
        network.signal(&[own], Signal::SIGKILL)?;
        Poll::within(KILL_TIMEOUT).until_blocking(|| network.has_ended(own));
    }
    Ok(())
}

fn sync_dir(network: &Network) -> Result<(), LocalnetError> {
    synod_files::sync(network.dir()).map_err(|error| LocalnetError::io(network.dir(), error))
}

/// Parses the staged genesis and the new manifest, so that a change which the next command could
/// not read fails before its commit point.
fn read_back(staging: &Path, new: &Description) -> Result<(), LocalnetError> {
    let genesis = staging.join(GENESIS);
    if genesis.exists() {
        Chain::real(load_genesis(&genesis)?)?;
    }
    // The file is hidden, so it is not moved with the staged files.
    let manifest = staging.join(format!(".{MANIFEST}"));
    manifest::save(new, &manifest)?;
    let mut read = manifest::load_file(&manifest)?.expect("the manifest was just written");
    let configs = new.nodes.indices().into_iter().map(|index| (index, new.node_config(index)));
    actual_settings::follow_nodes(&mut read, &configs.collect::<BTreeMap<_, _>>());
    Ok(())
}

/// Moves the content of the folder `from` into `to`, merging folders and overwriting files. Hidden
/// files stay, because they are locks. Files move in the order of their names, so a crash leaves
/// the same states on every file system.
fn move_into(from: &Path, to: &Path) -> io::Result<()> {
    let mut entries = fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let name = entry.file_name();
        let target = to.join(&name);
        let is_dir = entry.file_type()?.is_dir();
        if is_dir && target.is_dir() {
            move_into(&entry.path(), &target)?;
        } else if is_dir || !name.as_encoded_bytes().starts_with(b".") {
            match fs::rename(entry.path(), &target) {
                Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
                    copy_into_place(&entry.path(), &target)?
                }
                moved => moved?,
            }
            synod_crash::point("change/file-moved");
        }
    }
    synod_files::sync(to)
}

/// Copies a file or a folder, each file atomically. This replaces a rename when a symbolic link
/// puts the target on another file system.
fn copy_into_place(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_dir() {
        fs::create_dir(to)?;
        return move_into(from, to);
    }
    synod_files::write(to, &fs::read(from)?, fs::metadata(from)?.mode(), Durability::File)
}

/// Makes a file durable, or a folder with all that it contains.
fn sync_tree(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            sync_tree(&entry?.path())?;
        }
    }
    synod_files::sync(path)
}

/// Deletes the old chain after a reset is committed. Idempotent.
pub(crate) fn discard_chain(network: &mut Network, new_id: &str) -> Result<(), LocalnetError> {
    for index in network.indices() {
        // Another command may have restarted the node since it was killed.
        kill_own(network, index)?;
        let data = network.data_path(index);
        if data.exists() {
            clear(&data)?;
            synod_crash::point("reset/store-deleted");
            stamp(&data, new_id)?;
        }
    }
    snapshots::discard_snapshots(network)?;
    remove(Reservations::of(network.dir()).path())?;
    remove(Loans::of(network.dir()).path())?;
    remove(&attack_log_path(network.dir()))?;
    remove(&network.dir().join(JOURNAL))
}
