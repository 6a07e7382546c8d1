//! The lock that lets one command at a time change a network.
//!
//! This lock is separate from the [lock of the directory](crate::folder::lock), which a `synod up`
//! in the foreground holds for as long as it runs. Commands take locks in this order: the change
//! lock, the lock for blocks on demand, the lock for faults.

use std::fs::{self, File, TryLockError};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::manifest::MANIFEST;
use crate::folder::names::STAGING;
use crate::poll::{POLL, Poll};

/// The file that a running attack locks, so that no other attack or change begins.
pub(crate) const ATTACK_LOCK: &str = "attack.lock";
/// The file that is locked, in the network's directory.
const LOCK: &str = ".change.lock";
/// The content of the lock file while the lock's holder starts the whole network.
const STARTING: &[u8] = b"starting";

/// Keeps other commands from changing a network, until this value is dropped.
#[derive(Debug)]
pub struct ChangeLock {
    dir: PathBuf,
    file: File,
    /// Other locks that are released together with this lock.
    included: Vec<File>,
}

/// Waits for a running change of the network in `dir` to finish, and takes the lock so that the
/// nodes can be stopped. Stopping must always be possible, so this returns `None` if the files are
/// damaged, if the change takes too long, or if the network is still starting.
pub async fn hold_off_changes(dir: &Path) -> Option<ChangeLock> {
    let poll = Poll::within(HOLD_OFF_TIME_MAX);
    while dir.join(MANIFEST).exists() && !poll.is_overdue() {
        let lock = ChangeLock::try_acquire(dir).ok()?;
        if lock.is_some() || fs::read(dir.join(LOCK)).ok()? == STARTING {
            return lock;
        }
        poll.again().await;
    }
    None
}

/// How long a command that stops a network waits for a change.
const HOLD_OFF_TIME_MAX: Duration = Duration::from_secs(60);

impl ChangeLock {
    /// Whether a command holds the lock of the network in `dir`.
    pub(crate) fn is_held(dir: &Path) -> bool {
        let Ok(file) = File::open(dir.join(LOCK)) else { return false };
        let is_held = matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
        let _ = file.unlock();
        is_held
    }

    /// Takes the lock for a command that starts the whole network. Blocks until the lock is free.
    pub(crate) fn for_start(dir: &Path) -> Result<Self, LocalnetError> {
        let path = dir.join(LOCK);
        let file = open(&path)?;
        let locked = file.lock().and_then(|()| file.write_all_at(STARTING, 0));
        locked.map_err(|error| LocalnetError::io(&path, error))?;
        Ok(Self { dir: dir.to_owned(), file, included: Vec::new() })
    }

    /// Creates the staging folder for new files, which has the layout of the network's directory.
    /// The files are discarded unless [`commit`](crate::control::change::commit) follows.
    pub(crate) fn staging(&self) -> Result<PathBuf, LocalnetError> {
        let folder = self.dir.join(STAGING);
        files::create_dir(&folder).map(|()| folder)
    }

    /// Waits for the lock. Fails if an attack is running, because an attack can take hours.
    pub(crate) async fn for_change(dir: &Path) -> Result<Self, LocalnetError> {
        let poll = Poll::endless().every(POLL / 10);
        loop {
            if let Some(lock) = Self::try_acquire(dir)? {
                return lock.without_attacks()?.ok_or_else(|| LocalnetError::InvalidRequest {
                    message: "an attack is running on this network; wait until it ends".to_owned(),
                });
            }
            poll.again().await;
        }
    }

    /// Takes the lock without waiting; `None` if a change or an attack is running.
    pub(crate) fn if_free(dir: &Path) -> Result<Option<Self>, LocalnetError> {
        Self::try_acquire(dir)?.map_or(Ok(None), Self::without_attacks)
    }

    /// Keeps another file locked until this lock is released.
    pub(crate) fn include(&mut self, file: File) {
        self.included.push(file);
    }

    fn try_acquire(dir: &Path) -> Result<Option<Self>, LocalnetError> {
        let path = dir.join(LOCK);
        let Some(file) = try_lock(&path, File::try_lock)? else { return Ok(None) };
        file.set_len(0).map_err(|error| LocalnetError::io(&path, error))?;
        Ok(Some(Self { dir: dir.to_owned(), file, included: Vec::new() }))
    }

    /// Also takes the lock that keeps attacks from starting; `None` if an attack is running.
    fn without_attacks(mut self) -> Result<Option<Self>, LocalnetError> {
        let path = self.dir.join(ATTACK_LOCK);
        let Some(file) = try_lock(&path, File::try_lock_shared)? else { return Ok(None) };
        self.include(file);
        Ok(Some(self))
    }
}

impl Drop for ChangeLock {
    fn drop(&mut self) {
        // If this fails, the next holder empties the file.
        let _ = self.file.set_len(0);
        // Closing is not enough: a process that another thread is spawning at this moment has
        // copies of the file descriptors.
        for file in self.included.iter().chain([&self.file]) {
            let _ = file.unlock();
        }
    }
}

fn try_lock(
    path: &Path,
    lock: fn(&File) -> Result<(), TryLockError>,
) -> Result<Option<File>, LocalnetError> {
    let file = open(path)?;
    match lock(&file) {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(LocalnetError::io(path, error)),
    }
}

fn open(path: &Path) -> Result<File, LocalnetError> {
    let opened = File::options().create(true).truncate(false).read(true).write(true).open(path);
    opened.map_err(|error| LocalnetError::io(path, error))
}
