//! Makes a network's directory appear complete or not at all.

use std::path::Path;
use std::{fs, io};

use crate::error::LocalnetError;
use crate::folder::lock::{LOCK, NetworkLock};
use crate::folder::manifest::MANIFEST;
use crate::folder::{files, git};

/// Creates `dir`, which must be new or empty, with the files that `fill` writes. Returns its lock.
///
/// The files are first written to a hidden directory beside `dir`, after removing anything that an
/// interrupted command left there. The hidden directory's lock keeps other commands out, and is
/// still held after the directory is renamed to `dir`.
pub(crate) fn create_with(
    dir: &Path,
    fill: impl FnOnce(&Path) -> Result<(), LocalnetError>,
) -> Result<NetworkLock, LocalnetError> {
    check_empty(dir)?;
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    let draft = dir.with_file_name(format!(".{name}.new"));
    if !draft.join(LOCK).exists() {
        check_empty(&draft)?; // Without a lock file, any files there are somebody else's.
    }
    files::create_dir(&draft)?;
    let lock = NetworkLock::acquire(&draft).map_err(|error| LocalnetError::io(&draft, error))?;
    let lock = lock.ok_or_else(|| LocalnetError::Busy { dir: dir.to_owned() })?;
    let create = || {
        // Another command may have created the network before this one had the lock.
        check_empty(dir)?;
        remove_files(&draft)?;
        git::hide_network(&draft)?;
        fill(&draft)?;
        synod_crash::point("create/drafted");
        // A rename replaces an empty directory and fails on any other, so nothing is ever
        // overwritten.
        fs::rename(&draft, dir).map_err(|error| LocalnetError::io(dir, error))
    };
    let created = create();
    if created.is_err() {
        // Report the original error, and ignore errors of the cleanup.
        let _ = remove_files(&draft);
        let _ = fs::remove_file(draft.join(LOCK)).and_then(|()| fs::remove_dir(&draft));
    }
    created.map(|()| lock)
}

/// Removes everything in the directory `draft` but its lock.
fn remove_files(draft: &Path) -> Result<(), LocalnetError> {
    let remove = || -> io::Result<()> {
        for entry in fs::read_dir(draft)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else if entry.file_name() != LOCK {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    };
    remove().map_err(|error| LocalnetError::io(draft, error))
}

/// Checks that `dir` is empty or does not exist.
fn check_empty(dir: &Path) -> Result<(), LocalnetError> {
    match fs::read_dir(dir).map(|mut entries| entries.next().is_none()) {
        Ok(true) => Ok(()),
        Ok(false) if dir.join(MANIFEST).exists() => {
            Err(LocalnetError::NetworkExists { dir: dir.to_owned() })
        }
        Ok(false) => Err(LocalnetError::ForeignDirectory { dir: dir.to_owned() }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(LocalnetError::io(dir, error)),
    }
}
