//! Snapshots of a network to play with: the state of all peers, to which the network can go back
//! while it runs, or from which another network begins.
//!
//! To save it, all peers are suspended while their stores are copied. What a suspended process has
//! written is what a crash would leave, and a store opens after any crash. To go back, the stores
//! are replaced and the peers restart. An interrupted return is completed by the next command that
//! starts the network.

mod stores;

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height, TxId};
use synod_node::api::HISTORY_FILE;

use crate::create::{self, GENESIS, node_config, save_config};
use crate::error::LocalnetError;
use crate::lock::NetworkLock;
use crate::manifest::{MANIFEST, Manifest, PeerEntry};
use crate::network::{Network, POLL, PeerState};
use crate::reservations::Reservations;
use crate::{files, ports, wallets};

/// The folder of the snapshots in a network's directory.
const FOLDER: &str = "snapshots";
/// The name of a peer's store in its data folder.
const STORE: &str = "store.redb";
/// The file of a snapshot that describes it.
const ABOUT: &str = "snapshot.json";
/// The file with the name of the snapshot to which the network is returning.
const RETURNING: &str = ".returning";

/// A saved state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// Its name.
    pub name: String,
    /// The height of the main chain.
    pub height: Height,
    /// The last block.
    pub tip: BlockId,
}

/// The result of [`Network::return_to`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Returned {
    /// The state to which the network has returned.
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// The payments that peers had accepted since, and that no longer exist.
    pub dropped: Vec<TxId>,
}

impl Network {
    /// The saved states, by name.
    pub fn snapshots(&self) -> Result<Vec<Snapshot>, LocalnetError> {
        let folder = self.dir().join(FOLDER);
        let entries = match fs::read_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(|error| LocalnetError::io(&folder, error))?,
        };
        let mut snapshots = Vec::new();
        for entry in entries {
            let path = entry.map_err(|error| LocalnetError::io(&folder, error))?.path();
            if !path.join(ABOUT).exists() || is_hidden(&path) {
                continue; // The copy was interrupted.
            }
            snapshots.push(read_about(&path)?);
        }
        snapshots.sort_unstable_by(|left, right| left.name.cmp(&right.name));
        Ok(snapshots)
    }

    /// Saves the state of all peers.
    pub async fn save_snapshot(&self, name: &str) -> Result<Snapshot, LocalnetError> {
        self.check_play()?;
        // Like a wallet's name, it becomes that of a file.
        wallets::check_name(name)
            .map_err(|_| LocalnetError::SnapshotName { name: name.to_owned() })?;
        let _lock = self.lock_play().await?;
        let path = self.dir().join(FOLDER).join(name);
        if path.exists() {
            return Err(LocalnetError::SnapshotExists { name: name.to_owned() });
        }
        let draft = path.with_file_name(format!(".{name}"));
        remove_folder(&draft)?;
        files::create_dir(&draft)?;
        let peer = self.reach_any().await?;
        let status = &peer.status;
        let snapshot = Snapshot { name: name.to_owned(), height: status.height, tip: status.tip };
        self.while_suspended(|| {
            for (index, entry) in self.peers().iter().enumerate() {
                copy(&self.data_path(index).join(STORE), &saved_store(&draft, entry))?;
            }
            Ok(())
        })
        .await?;
        let about =
            serde_json::to_string_pretty(&snapshot).expect("a snapshot can be written as JSON");
        files::write(&draft.join(ABOUT), about.as_bytes())?;
        fs::rename(&draft, &path).map_err(|error| LocalnetError::io(&path, error))?;
        Ok(snapshot)
    }

    /// Removes a saved state.
    pub fn remove_snapshot(&self, name: &str) -> Result<Snapshot, LocalnetError> {
        if self.running_count() == 0 {
            self.complete_return()?; // It may need this snapshot.
        }
        let snapshot = self.find_snapshot(name)?;
        remove_folder(&self.dir().join(FOLDER).join(name))?;
        Ok(snapshot)
    }

    /// Brings all peers back to a saved state, with the chain's time. Accepted payments may be
    /// lost, and are listed.
    pub async fn return_to(
        &mut self,
        name: &str,
        limit: Duration,
    ) -> Result<Returned, LocalnetError> {
        self.check_play()?;
        let snapshot = self.find_snapshot(name)?;
        let _lock = self.lock_play().await?;
        let running: Vec<usize> = self
            .indices()
            .into_iter()
            .filter(|index| self.state(*index) != PeerState::Stopped)
            .collect();
        for &index in &running {
            self.kill(index).await?;
        }
        let folder = self.dir().join(FOLDER);
        let dropped = self.record_dropped(&folder.join(name));
        // If the snapshot cannot be read, the peers go on as they were.
        if dropped.is_ok() {
            files::write(&folder.join(RETURNING), name.as_bytes())?;
            self.complete_return()?;
        }
        if !running.is_empty() {
            self.wait_for_ports(&running).await;
            for &index in &running {
                self.start(index, false)?;
            }
            self.wait_ready(&running, limit, |_| {}).await?;
            self.wait_connected(&running, limit, |_| {}).await?;
        }
        Ok(Returned { snapshot, dropped: dropped? })
    }

    /// Replaces the stores by those of the snapshot to which the network is returning, if it is. No
    /// peer may run.
    pub(crate) fn complete_return(&self) -> Result<(), LocalnetError> {
        let marker = self.dir().join(FOLDER).join(RETURNING);
        if !marker.exists() {
            return Ok(());
        }
        let name = files::read(&marker)?;
        let folder = self.dir().join(FOLDER).join(&name);
        if !folder.join(ABOUT).exists() {
            let what = format!(
                "the network was returning to the snapshot {name}, which is gone; remove {}",
                marker.display()
            );
            return Err(LocalnetError::Check { what });
        }
        for (index, entry) in self.peers().iter().enumerate() {
            let data = self.data_path(index);
            let draft = data.join("store.draft");
            copy(&saved_store(&folder, entry), &draft)?;
            remove_file(&data.join(HISTORY_FILE))?;
            fs::rename(&draft, data.join(STORE))
                .map_err(|error| LocalnetError::io(&data, error))?;
        }
        // Coins that were being spent are free again.
        remove_file(Reservations::of(self.dir()).path())?;
        remove_file(&marker)
    }

    /// Creates a network in `dir` from the state of another one, with the same keys and other
    /// ports. `from` is the directory of a network, or that of one of its snapshots.
    pub async fn copy(
        from: &Path,
        dir: &Path,
        program: &Path,
    ) -> Result<NetworkLock, LocalnetError> {
        let from = &from.canonicalize().map_err(|error| LocalnetError::io(from, error))?;
        let snapshot = Some(from).filter(|from| from.join(ABOUT).exists());
        let origin = snapshot.and_then(|path| path.parent()?.parent()).unwrap_or(from);
        let origin = Self::open(origin, program)?;
        origin.check_play()?;
        let fill = |draft: &Path| {
            for name in [GENESIS, wallets::FOLDER] {
                copy(&origin.dir().join(name), &draft.join(name))?;
            }
            remove_file(Reservations::of(draft).path())?;
            let mut manifest: Manifest = origin.manifest().clone();
            let ports = ports::free(2 * manifest.peers.len(), &manifest.ports().collect())?;
            for (entry, pair) in manifest.peers.iter_mut().zip(ports.chunks_exact(2)) {
                entry.port = pair[0];
                entry.api_port = pair[1];
            }
            for (index, entry) in manifest.peers.iter().enumerate() {
                let data = origin.data_path(index);
                let new = draft.join(&entry.name).join(create::DATA);
                files::create_dir(&new)?;
                for file in fs::read_dir(&data).map_err(|error| LocalnetError::io(&data, error))? {
                    let file = file.map_err(|error| LocalnetError::io(&data, error))?.file_name();
                    let is_key = file.to_string_lossy().starts_with("identity.");
                    if is_key || file == STORE && snapshot.is_none() {
                        copy(&data.join(&file), &new.join(&file))?;
                    }
                }
                if let Some(snapshot) = snapshot {
                    copy(&saved_store(snapshot, entry), &new.join(STORE))?;
                }
                origin.forget_contacts(index, new.join(STORE))?;
                save_config(
                    &draft.join(&entry.name).join(create::CONFIG),
                    &node_config(&manifest, index),
                )?;
            }
            manifest.save(&draft.join(MANIFEST))
        };
        let absolute = std::path::absolute(dir).map_err(|error| LocalnetError::io(dir, error))?;
        absolute.parent().map_or(Ok(()), files::create_dir)?;
        let mut lock = None;
        let _lock = origin.lock_play().await?;
        origin
            .while_suspended(|| {
                lock = Some(create::create_with(&absolute, fill)?);
                Ok(())
            })
            .await?;
        Ok(lock.expect("the network was created"))
    }

    /// Checks that this is a network to play with.
    pub fn check_play(&self) -> Result<(), LocalnetError> {
        if self.manifest().settings.play.is_some() { Ok(()) } else { Err(LocalnetError::NoPlay) }
    }

    fn find_snapshot(&self, name: &str) -> Result<Snapshot, LocalnetError> {
        let snapshots = self.snapshots()?;
        if let Some(snapshot) = snapshots.iter().find(|snapshot| snapshot.name == name) {
            return Ok(snapshot.clone());
        }
        let known: Vec<&str> = snapshots.iter().map(|snapshot| snapshot.name.as_str()).collect();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        Err(LocalnetError::UnknownSnapshot { name: name.to_owned(), known })
    }

    /// Keeps other commands from suspending, restarting or changing all peers at the same time.
    pub(crate) async fn lock_play(&self) -> Result<File, LocalnetError> {
        let folder = self.dir().join(FOLDER);
        files::create_dir(&folder)?;
        let failed = |error| LocalnetError::io(&folder, error);
        let file = File::options()
            .create(true)
            .truncate(false)
            .write(true)
            .open(folder.join(".lock"))
            .map_err(failed)?;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(file),
                Err(TryLockError::WouldBlock) => tokio::time::sleep(POLL / 10).await,
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
        }
    }

    /// Runs `work` while no peer writes to its disk.
    async fn while_suspended(
        &self,
        work: impl FnOnce() -> Result<(), LocalnetError>,
    ) -> Result<(), LocalnetError> {
        let is_active = |index: &usize| {
            !matches!(self.state(*index), PeerState::Stopped | PeerState::Paused { .. })
        };
        let suspended = Suspended {
            network: self,
            indices: self.indices().into_iter().filter(is_active).collect(),
        };
        for &index in &suspended.indices {
            self.signal(index, Signal::SIGSTOP)?;
        }
        let deadline = Instant::now() + SUSPEND_TIME_MAX;
        while suspended.indices.iter().any(is_active) {
            if Instant::now() > deadline {
                let what = "suspending the peers".to_owned();
                return Err(LocalnetError::TimedOut {
                    what,
                    limit: SUSPEND_TIME_MAX,
                    log: Vec::new(),
                });
            }
            tokio::time::sleep(POLL / 10).await;
        }
        work()
    }
}

/// Suspended peers, which go on when this is dropped, whatever happens.
struct Suspended<'a> {
    network: &'a Network,
    indices: Vec<usize>,
}

impl Drop for Suspended<'_> {
    fn drop(&mut self) {
        for &index in &self.indices {
            // The peer may have ended.
            let _ = self.network.signal(index, Signal::SIGCONT);
        }
    }
}

/// How long the system may take to suspend a process.
const SUSPEND_TIME_MAX: Duration = Duration::from_secs(10);

/// A peer's store in the folder of a snapshot.
fn saved_store(folder: &Path, peer: &PeerEntry) -> PathBuf {
    folder.join(format!("{}.redb", peer.name))
}

fn read_about(folder: &Path) -> Result<Snapshot, LocalnetError> {
    let path = folder.join(ABOUT);
    serde_json::from_str(&files::read(&path)?)
        .map_err(|error| LocalnetError::io(&path, error.into()))
}

fn is_hidden(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with('.'))
}

/// Copies a file or a folder of files. A file that does not exist is left out.
fn copy(from: &Path, to: &Path) -> Result<(), LocalnetError> {
    let copy_all = || -> io::Result<()> {
        if !from.is_dir() {
            return match fs::copy(from, to) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
                copied => copied.map(drop),
            };
        }
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let entry = entry?;
            fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
        Ok(())
    };
    copy_all().map_err(|error| LocalnetError::io(from, error))
}

fn remove_file(path: &Path) -> Result<(), LocalnetError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(LocalnetError::io(path, error))
        }
        _ => Ok(()),
    }
}

fn remove_folder(path: &Path) -> Result<(), LocalnetError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(LocalnetError::io(path, error))
        }
        _ => Ok(()),
    }
}
