//! Brings a network back to a snapshot.
//!
//! The snapshot is copied, checked and synced while the nodes still run. Once they are killed, the
//! copy gets the name [`REVERTING`], and its stores move to the nodes. If that is interrupted, the
//! next command that starts a node completes it, whatever has become of the snapshot.
//! For another era, the copy gets that name by the change that also replaces the genesis.

use std::fs;
use std::io;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde::Serialize;
use synod_experiment::protocols;
use synod_ledger::TxId;
use synod_node::api::HISTORY_FILE;
use synod_node::fault_files::RESTORED_FILE;

use super::era::SavedEra;
use super::folder::{Draft, faults_name, store_name};
use super::{FOLDER, STORE, Snapshot};
use crate::description::Node;
use crate::error::LocalnetError;
use crate::nodes::network::{ChangeLock, Network, PeerState};
use crate::pay::reservations::Reservations;
use crate::setup::create::save_genesis;
use crate::setup::files::{self, remove, sync};
use crate::setup::lock;

/// The folder in a network's directory with the state to which it is returning.
const REVERTING: &str = ".reverting";
/// The file among the snapshots in which earlier releases named the one to which they returned.
const RETURNING: &str = ".returning";

/// The result of [`Network::return_to`].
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

impl Network {
    /// Brings all nodes back to a saved state, with its era, its time and its faults. Accepted
    /// transactions may be lost, and are listed. A network that is stopped stays so.
    pub async fn return_to(
        &mut self,
        name: &str,
        limit: Duration,
    ) -> Result<Returned, LocalnetError> {
        self.check_play()?;
        let lock = self.lock_changes().await?;
        let folder = self.find_snapshot(name)?;
        self.check_files(&self.indices())?;
        let draft = self.draft()?;
        let (about, era) = self.copy_checked(&folder, draft.path())?;
        synod_crash::point("revert/copied");
        let mut running = self.indices();
        running.retain(|index| self.state(*index) != PeerState::Stopped);
        for &index in &running {
            self.kill(index).await?;
        }
        synod_crash::point("revert/nodes-killed");
        let dropped = match self.record_dropped(draft.path()) {
            Ok(dropped) => dropped,
            Err(error) => {
                // The nodes go on as they were. The first error is the one to report.
                let _ = self.start_again(&running, &[], limit).await;
                return Err(error);
            }
        };
        let mut entered_era = None;
        match era {
            Some(era) => entered_era = Some(self.commit_era(&lock, era, draft).await?),
            None => draft.rename(&self.dir().join(REVERTING))?,
        }
        synod_crash::point("revert/committed");
        self.complete_return()?;
        let names = |indices: Vec<usize>| {
            indices.into_iter().map(|index| self.nodes()[index].name.clone()).collect()
        };
        let mut returned = Returned {
            added_since: names(self.added_since(&about)),
            removed_since: names(self.removed_since(&about)),
            snapshot: about.snapshot,
            dropped: dropped.transactions,
            dropped_files: dropped.files,
            entered_era,
        };
        if running.is_empty() {
            // In the foreground, a network goes on even if all its peers were killed.
            if !self.awaits_restart() || lock::supervisor(self.dir()).is_none() {
                return Ok(returned);
            }
            running = self.indices();
        }
        let mut paused = Vec::new();
        if let Some(contents) = &about.contents {
            let is_among =
                |names: &[String], index: usize| names.contains(&self.nodes()[index].name);
            running = self.indices();
            running.retain(|index| !is_among(&contents.stopped, *index));
            (paused, running) =
                running.iter().partition(|index| is_among(&contents.paused, **index));
        }
        self.start_again(&running, &paused, limit).await?;
        if running.is_empty() {
            // All nodes that ran then have been removed.
            return Ok(returned);
        }
        // A snapshot without faults, from an earlier release, may have had a better branch.
        let side = self.side().await?;
        let status = side.first().status_now().await?;
        returned.snapshot.height = status.height;
        returned.snapshot.tip = status.tip;
        Ok(returned)
    }

    /// Completes the return to a snapshot, if one has begun. No node runs then.
    pub(crate) fn complete_return(&self) -> Result<(), LocalnetError> {
        let folder = self.dir().join(REVERTING);
        let marker = self.dir().join(FOLDER).join(RETURNING);
        if marker.exists() {
            let draft = self.draft()?;
            let snapshot = marker.with_file_name(files::read(&marker)?);
            // Without a whole snapshot, the nodes keep the stores that they have.
            if self.copy_checked(&snapshot, draft.path()).is_ok() {
                remove(&folder)?;
                draft.rename(&folder)?;
            }
            remove(&marker)?;
        }
        if !folder.exists() {
            return Ok(());
        }
        for (index, entry) in self.nodes().iter() {
            install(&folder, entry, &self.data_path(index))?;
            synod_crash::point("revert/store-installed");
        }
        // UTXOs that were being spent are free again.
        remove(Reservations::of(self.dir()).path())?;
        remove(&folder)?;
        sync(self.dir())
    }

    /// Replaces the genesis and begins the return in one change, because stores fit only their era.
    async fn commit_era(
        &mut self,
        lock: &ChangeLock,
        SavedEra { genesis, description }: SavedEra,
        state: Draft,
    ) -> Result<ReturnedEra, LocalnetError> {
        let staging = lock.staging()?;
        save_genesis(&staging, &genesis)?;
        state.rename(&staging.join(REVERTING))?;
        self.commit(lock, description).await?;
        Ok(ReturnedEra {
            number: genesis.era_number(),
            engine: genesis.engine.as_str().to_owned(),
            missing_validators: self.validators().missing(genesis.engine.validators()),
        })
    }

    /// Starts nodes with the faults of their snapshot.
    async fn start_again(
        &mut self,
        running: &[usize],
        paused: &[usize],
        limit: Duration,
    ) -> Result<(), LocalnetError> {
        self.wait_for_ports(&[running, paused].concat()).await;
        // These start alone, so that they exchange no blocks before they are paused again.
        for &index in paused {
            self.start_by_command(index)?;
            self.pause(&[index]).await?;
        }
        for &index in running {
            self.start(index, false)?;
        }
        self.wait_ready(running, limit, |_| {}).await?;
        self.wait_connected(running, limit, |_| {}).await
    }

    /// Starts a node so that it can be paused.
    pub(crate) fn start_to_pause(&mut self, index: usize) -> Result<(), LocalnetError> {
        if self.is_attached || self.machine_of(index).is_some() {
            return self.start(index, self.is_attached);
        }
        self.start_by_command(index)
    }

    /// Has another command start a node. A child of this process could not stay paused: when its
    /// parent ends, the system sends SIGHUP to a stopped process group.
    fn start_by_command(&self, index: usize) -> Result<(), LocalnetError> {
        let peer = self.nodes()[index].name.clone();
        let mut command = Command::new(self.program());
        protocols::pass_to(&mut command).args(["fault", "restart", &peer, "--dir"]).arg(self.dir());
        let output = command.output().map_err(|error| LocalnetError::io(self.program(), error))?;
        if output.status.success() {
            return Ok(());
        }
        Err(LocalnetError::PeerStopped { peer, log: self.log_tail(index) })
    }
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
