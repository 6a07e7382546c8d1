//! Writes files atomically, and creates temporary directories.

use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::{fs, io};

use synod_files::{Durability, PRIVATE_MODE};
use synod_scenario::input;

use crate::description::settings::decode;
use crate::error::LocalnetError;

/// Writes or replaces a file atomically.
pub fn write(path: &Path, bytes: &[u8]) -> Result<(), LocalnetError> {
    write_with_mode(path, bytes, 0o644)
}

/// Creates and returns the user's folder on this machine, the same one that `launch.sh` uses. By
/// default it is in `/var/tmp`, because a home directory is often shared between machines, and
/// `/tmp` is emptied when a machine restarts.
pub(crate) fn local_folder() -> Result<PathBuf, LocalnetError> {
    let user = nix::unistd::getuid().as_raw();
    let parent = std::env::var_os("SYNOD_MACHINE_DIR").filter(|parent| !parent.is_empty());
    let base = PathBuf::from(parent.unwrap_or("/var/tmp".into())).join(format!("synod-{user}"));
    let create = || {
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&base)?;
        if fs::symlink_metadata(&base)?.uid() != user {
            return Err(io::Error::other("it belongs to another user"));
        }
        base.canonicalize()
    };
    create().map_err(|error| LocalnetError::io(&base, error))
}

/// Like [`write()`], but only the file's owner may read the file, and git ignores it.
pub(crate) fn write_secret(path: &Path, bytes: &[u8]) -> Result<(), LocalnetError> {
    hide_from_git(path)?;
    write_with_mode(path, bytes, PRIVATE_MODE)
}

/// Reads a configuration file.
pub fn read(path: &Path) -> Result<String, LocalnetError> {
    let bytes = input::read(path, input::DATA_BYTES_MAX);
    decode(path, &bytes.map_err(|error| LocalnetError::io(path, error))?)
}

/// Creates a directory and its parents.
pub fn create_dir(path: &Path) -> Result<(), LocalnetError> {
    fs::create_dir_all(path).map_err(|error| LocalnetError::io(path, error))
}

/// Like [`create_dir`], for a directory of secrets. Git ignores all of it, if it is new.
pub(crate) fn create_secret_dir(path: &Path) -> Result<(), LocalnetError> {
    synod_files::create_secret_folder(path).map_err(|error| LocalnetError::io(path, error))
}

/// Makes git ignore a file, or a folder with its content.
pub(crate) fn hide_from_git(path: &Path) -> Result<(), LocalnetError> {
    synod_files::hide_from_git(path).map_err(|error| LocalnetError::io(path, error))
}

/// Removes a file, or a folder with its content, if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), LocalnetError> {
    synod_files::remove_all(path).map_err(|error| LocalnetError::io(path, error))
}

/// Syncs a file's content, or a folder's entries, to disk.
pub(crate) fn sync(path: &Path) -> Result<(), LocalnetError> {
    synod_files::sync(path).map_err(|error| LocalnetError::io(path, error))
}

/// A temporary directory, which is removed when this value is dropped.
#[derive(Debug)]
pub struct ScratchDir(PathBuf);

impl ScratchDir {
    /// Creates a directory with a random name that contains `purpose`. Only its owner can enter it.
    pub fn new(purpose: &str) -> Result<Self, LocalnetError> {
        let random = getrandom::u32().map_err(|_| LocalnetError::NoRandomness)?;
        let path = std::env::temp_dir().join(format!("synod-{purpose}-{random:08x}"));
        let created = fs::DirBuilder::new().mode(0o700).create(&path);
        created.map_err(|error| LocalnetError::io(&path, error))?;
        Ok(Self(path))
    }

    /// The directory.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Returns the path, and never removes the directory.
    pub fn keep(self) -> PathBuf {
        let path = self.0.clone();
        std::mem::forget(self);
        path
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        // If this fails, the operating system removes the directory eventually.
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn write_with_mode(path: &Path, bytes: &[u8], mode: u32) -> Result<(), LocalnetError> {
    // Write directly to anything but a regular file: a device or a pipe must not be replaced, and
    // for a folder the system reports the error.
    let is_special = fs::metadata(path).is_ok_and(|metadata| !metadata.is_file());
    let written = if is_special || path.file_name().is_none() {
        fs::write(path, bytes)
    } else {
        synod_files::write(path, bytes, mode, Durability::File)
    };
    written.map_err(|error| LocalnetError::io(path, error))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_device_is_not_replaced_and_a_path_without_a_name_is_an_error() {
        let dir = tempfile::tempdir().expect("a directory");
        let link = dir.path().join("null");
        std::os::unix::fs::symlink("/dev/null", &link).expect("a writable directory");
        write(&link, b"text").expect("the device takes all");
        assert!(link.is_symlink());
        assert!(write(&dir.path().join("missing/.."), b"text").is_err());
    }

    #[test]
    fn a_written_file_replaces_the_old_file_and_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("file");
        write(&path, b"a long first text").expect("a writable directory");
        write_secret(&path, b"second").expect("a writable directory");
        assert_eq!(read(&path).expect("a readable file"), "second");
        assert_eq!(
            fs::metadata(&path).expect("the file exists").permissions().mode() & 0o777,
            0o600
        );
        fs::remove_file(dir.path().join(synod_files::IGNORE_FILE)).expect("the secret is hidden");
        assert_eq!(fs::read_dir(dir.path()).expect("a readable directory").count(), 1);
    }
}
