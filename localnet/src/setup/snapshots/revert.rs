//! Brings a network back to a snapshot.
//!
//! The snapshot is copied, checked and synced while the nodes still run. Once they are killed, the
//! copy gets the name [`REVERTING`], and its stores move to the nodes. If that is interrupted, the
//! next command that starts a node completes it, whatever has become of the snapshot.
//! For another era, the copy gets that name by the change that also replaces the genesis.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use serde::Serialize;
use synod_experiment::protocols;
use synod_ledger::TxId;
use synod_node::api::HISTORY_FILE;
use synod_node::fault_files::RESTORED_FILE;

use super::era::SavedEra;
use super::folder::{self, Draft, faults_name, store_name};
use super::{FOLDER, Snapshot, membership, stores};
use crate::control::{faults, play};
use crate::description::Node;
use crate::error::LocalnetError;
use crate::nodes::connectivity;
use crate::nodes::folder::Folder;
use crate::nodes::network::{self, ChangeLock, Network, PeerState, change, inspect, reconfigure};
use crate::pay::reservations::Reservations;
use crate::setup::create::{STORE, save_genesis};
use crate::setup::files::{self, remove, sync};
use crate::setup::lock;

/// The folder in a network's directory with the state to which it is returning.
const REVERTING: &str = ".reverting";
/// The file among the snapshots in which earlier releases named the one to which they returned.
const RETURNING: &str = ".returning";

/// The result of [`return_to`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Returned {
    /// The state to which the network has returned.
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// The transactions that nodes had accepted since, and that no longer exist.
    pub dropped: Vec<TxId>,
    /// The names of the files that were shared since, and that no longer exist.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dropped_files: Vec<String>,
    /// The nodes that were added since. They stay, and have the snapshot's chain.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub added_since: Vec<String>,
    /// The nodes that were removed since. They do not come back.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_since: Vec<String>,
    /// The snapshot's era, if the network was in another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entered_era: Option<ReturnedEra>,
}

/// An era that a snapshot has brought back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ReturnedEra {
    /// Its number.
    pub number: u32,
    /// The name of its engine.
    pub engine: String,
    /// Its validators whose nodes were removed since. They count as crashed.
    pub missing_validators: Vec<String>,
}

/// Brings all nodes back to a saved state, with its era, its time and its faults. Accepted
/// transactions may be lost, and are listed. A network that is stopped stays so.
pub async fn return_to(
    network: &mut Network,
    name: &str,
    limit: Duration,
) -> Result<Returned, LocalnetError> {
    super::check_play(network)?;
    let lock = change::lock_changes(network).await?;
    let folder = super::find_snapshot(network, name)?;
    network::check_files(network, &network.indices())?;
    let draft = super::draft(network)?;
    let (about, era) = folder::copy_checked(network, &folder, draft.path())?;
    synod_crash::point("revert/copied");
    let mut running = network.indices();
    running.retain(|index| network.state(*index) != PeerState::Stopped);
    for &index in &running {
        network.kill(index).await?;
    }
    synod_crash::point("revert/nodes-killed");
    let dropped = match stores::record_dropped(network, draft.path()) {
        Ok(dropped) => dropped,
        Err(error) => {
            // The nodes go on as they were. The first error is the one to report.
            let _ = start_again(network, &running, &[], limit).await;
            return Err(error);
        }
    };
    let mut entered_era = None;
    match era {
        Some(era) => entered_era = Some(commit_era(network, &lock, era, draft).await?),
        None => draft.rename(&network.dir().join(REVERTING))?,
    }
    synod_crash::point("revert/committed");
    complete_return(network)?;
    let names = |indices: Vec<usize>| {
        indices.into_iter().map(|index| network.nodes()[index].name.clone()).collect()
    };
    let mut returned = Returned {
        added_since: names(membership::added_since(network, &about)),
        removed_since: names(membership::removed_since(network, &about)),
        snapshot: about.snapshot,
        dropped: dropped.transactions,
        dropped_files: dropped.files,
        entered_era,
    };
    if running.is_empty() {
        // In the foreground, a network goes on even if all its peers were killed.
        if !network::awaits_restart(network) || lock::supervisor(network.dir()).is_none() {
            return Ok(returned);
        }
        running = network.indices();
    }
    let mut paused = Vec::new();
    if let Some(contents) = &about.contents {
        let is_among =
            |names: &[String], index: usize| names.contains(&network.nodes()[index].name);
        running = network.indices();
        running.retain(|index| !is_among(&contents.stopped, *index));
        (paused, running) = running.iter().partition(|index| is_among(&contents.paused, **index));
    }
    self::start_again(network, &running, &paused, limit).await?;
    if running.is_empty() {
        // All nodes that ran then have been removed.
        return Ok(returned);
    }
    // A snapshot without faults, from an earlier release, may have had a better branch.
    let side = play::side(network).await?;
    let status = side.first().status_now().await?;
    returned.snapshot.height = status.height;
    returned.snapshot.tip = status.tip;
    Ok(returned)
}

/// Completes the return to a snapshot, if one has begun. No node runs then.
pub(crate) fn complete_return(folder: &Folder) -> Result<(), LocalnetError> {
    let dir = folder.dir().join(REVERTING);
    let marker = folder.dir().join(FOLDER).join(RETURNING);
    if marker.exists() {
        let draft = super::draft(folder)?;
        let snapshot = marker.with_file_name(files::read(&marker)?);
        // Without a whole snapshot, the nodes keep the stores that they have.
        if folder::copy_checked(folder, &snapshot, draft.path()).is_ok() {
            remove(&dir)?;
            draft.rename(&dir)?;
        }
        remove(&marker)?;
    }
    if !dir.exists() {
        return Ok(());
    }
    for (index, entry) in folder.nodes().iter() {
        install(&dir, entry, &folder.data_path(index))?;
        synod_crash::point("revert/store-installed");
    }
    // UTXOs that were being spent are free again.
    remove(Reservations::of(folder.dir()).path())?;
    remove(&dir)?;
    sync(folder.dir())
}

/// Replaces the genesis and begins the return in one change, because stores fit only their era.
async fn commit_era(
    network: &mut Network,
    lock: &ChangeLock,
    SavedEra { genesis, description }: SavedEra,
    state: Draft,
) -> Result<ReturnedEra, LocalnetError> {
    let staging = lock.staging()?;
    save_genesis(&staging, &genesis)?;
    state.rename(&staging.join(REVERTING))?;
    change::commit(network, lock, description).await?;
    Ok(ReturnedEra {
        number: genesis.era_number(),
        engine: genesis.engine.as_str().to_owned(),
        missing_validators: network.validators().missing(genesis.engine.validators()),
    })
}

/// Starts nodes with the faults of their snapshot.
async fn start_again(
    network: &mut Network,
    running: &[usize],
    paused: &[usize],
    limit: Duration,
) -> Result<(), LocalnetError> {
    reconfigure::wait_for_ports(network, &[running, paused].concat()).await;
    // These start alone, so that they exchange no blocks before they are paused again.
    for &index in paused {
        start_by_command(network, index)?;
        faults::pause(network, &[index]).await?;
    }
    for &index in running {
        network.start(index, false)?;
    }
    network::wait_ready(network, running, limit, |_| {}).await?;
    connectivity::wait_connected(network, running, limit, |_| {}).await
}

/// Starts a node so that it can be paused.
pub(crate) fn start_to_pause(network: &mut Network, index: usize) -> Result<(), LocalnetError> {
    if network.is_attached() || network.machine_of(index).is_some() {
        return network.start(index, network.is_attached());
    }
    start_by_command(network, index)
}

/// Has another command start a node. A child of this process could not stay paused: when its
/// parent ends, the system sends SIGHUP to a stopped process group.
fn start_by_command(network: &Network, index: usize) -> Result<(), LocalnetError> {
    let peer = network.nodes()[index].name.clone();
    let mut command = Command::new(network.program());
    protocols::pass_to(&mut command).args(["fault", "restart", &peer, "--dir"]).arg(network.dir());
    let output = command.output().map_err(|error| LocalnetError::io(network.program(), error))?;
    if output.status.success() {
        return Ok(());
    }
    Err(LocalnetError::PeerStopped { peer, log: inspect::log_tail(network, index) })
}

/// Moves a node's store from `folder` to its data folder, and has it start with the faults in
/// `folder`. This can be repeated.
pub(super) fn install(folder: &Path, peer: &Node, data: &Path) -> Result<(), LocalnetError> {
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
