//! Writes files so that a reader finds them whole or not at all, syncs them, and removes them.
//! It also hides secret files from git.
//!
//! The content first goes to a hidden draft beside the file, `.NAME.RANDOM`. The draft is removed
//! after an error, and stays only if the process is killed. Errors are those of the system, without
//! a path, so that the caller can name the file.

mod git;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use tempfile::NamedTempFile;

pub use self::git::{IGNORE_FILE, create_secret_folder, hide_from_git};

/// What a write has put on the disk when it returns, and so what a power cut can leave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Nothing is synced. A power cut can leave a part of the file.
    Unsynced,
    /// The file is synced. A power cut leaves the old file or the new one.
    File,
    /// Its folder is synced too. A power cut leaves the new file.
    FileAndFolder,
}

/// The permissions of [`File::create`], which only the umask restricts.
pub const DEFAULT_MODE: u32 = 0o666;
/// The permissions of a file that only its owner may read and write.
pub const PRIVATE_MODE: u32 = 0o600;

/// Creates or replaces a file atomically. It gets the permissions `mode`, less the umask.
pub fn write(path: &Path, bytes: &[u8], mode: u32, durability: Durability) -> io::Result<()> {
    draft(path, bytes, mode, durability)?.persist(path)?;
    sync_name(path, durability)
}

/// Like [`write()`], but fails with [`io::ErrorKind::AlreadyExists`] instead of replacing a file.
pub fn write_new(path: &Path, bytes: &[u8], mode: u32, durability: Durability) -> io::Result<()> {
    draft(path, bytes, mode, durability)?.persist_noclobber(path)?;
    sync_name(path, durability)
}

/// Writes a file whose content can be computed again. A read-only folder is no error.
pub fn write_if_permitted(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let read_only = [io::ErrorKind::PermissionDenied, io::ErrorKind::ReadOnlyFilesystem];
    match write(path, bytes, DEFAULT_MODE, Durability::File) {
        Err(error) if read_only.contains(&error.kind()) => Ok(()),
        written => written,
    }
}

/// Makes the content of a file durable, or the names in a folder.
pub fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Removes a file, if it exists.
pub fn remove_file(path: &Path) -> io::Result<()> {
    unless_absent(fs::remove_file(path))
}

/// Removes a file, or a folder with its content, if it exists.
pub fn remove_all(path: &Path) -> io::Result<()> {
    if path.is_dir() { unless_absent(fs::remove_dir_all(path)) } else { remove_file(path) }
}

/// The folder that contains a file. It is `.` for a bare name.
pub fn folder_of(path: &Path) -> &Path {
    match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        Some(_) | None => Path::new("."),
    }
}

fn draft(
    path: &Path,
    bytes: &[u8],
    mode: u32,
    durability: Durability,
) -> io::Result<NamedTempFile> {
    let prefix = format!(".{}.", path.file_name().unwrap_or_default().display());
    // Where tempfile opens or writes the file itself, it adds the draft's name to errors.
    let create = |draft: &Path| File::options().write(true).create_new(true).mode(mode).open(draft);
    let mut draft = tempfile::Builder::new().prefix(&prefix).make_in(folder_of(path), create)?;
    draft.as_file_mut().write_all(bytes)?;
    if durability != Durability::Unsynced {
        draft.as_file().sync_all()?;
    }
    Ok(draft)
}

fn sync_name(path: &Path, durability: Durability) -> io::Result<()> {
    match durability {
        Durability::Unsynced | Durability::File => Ok(()),
        Durability::FileAndFolder => sync(folder_of(path)),
    }
}

fn unless_absent(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn mode_of(path: &Path) -> io::Result<u32> {
        Ok(fs::metadata(path)?.permissions().mode() & 0o777)
    }

    #[test]
    fn a_write_replaces_content_and_permissions_and_leaves_no_draft() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("file");
        fs::write(&path, "a long first text")?;
        let usual = mode_of(&path)?;
        for (text, mode, durability, expected_mode) in [
            ("secret", PRIVATE_MODE, Durability::FileAndFolder, 0o600),
            ("open", DEFAULT_MODE, Durability::File, usual),
            ("", PRIVATE_MODE, Durability::Unsynced, 0o600),
        ] {
            write(&path, text.as_bytes(), mode, durability)?;
            assert_eq!(fs::read_to_string(&path)?, text);
            assert_eq!(mode_of(&path)?, expected_mode);
            assert_eq!(fs::read_dir(folder.path())?.count(), 1);
        }
        Ok(())
    }

    #[test]
    fn a_new_file_replaces_no_other() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("file");
        write_new(&path, b"first", DEFAULT_MODE, Durability::File)?;
        let second = write_new(&path, b"second", DEFAULT_MODE, Durability::File);
        assert_eq!(second.map_err(|error| error.kind()), Err(io::ErrorKind::AlreadyExists));
        assert_eq!(fs::read_to_string(&path)?, "first");
        assert_eq!(fs::read_dir(folder.path())?.count(), 1);
        Ok(())
    }

    #[test]
    fn a_failed_write_has_the_systems_error_and_leaves_no_draft() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        fs::create_dir(folder.path().join("folder"))?;
        for name in ["missing/file", "folder"] {
            let written = write(&folder.path().join(name), b"text", DEFAULT_MODE, Durability::File);
            assert!(written.is_err_and(|error| error.raw_os_error().is_some()), "{name}");
            assert_eq!(fs::read_dir(folder.path())?.count(), 1);
        }
        Ok(())
    }

    #[test]
    fn what_is_absent_counts_as_removed() -> io::Result<()> {
        let folder = tempfile::tempdir()?;
        let path = |name| folder.path().join(name);
        fs::create_dir_all(path("folder/inner"))?;
        fs::write(path("file"), "")?;
        assert!(remove_file(&path("folder")).is_err());
        for name in ["file", "folder", "missing"] {
            remove_all(&path(name))?;
            remove_file(&path(name))?;
        }
        assert_eq!(fs::read_dir(folder.path())?.count(), 0);
        Ok(())
    }

    #[test]
    fn a_bare_name_lies_in_the_current_folder() {
        for (path, folder) in [("a", "."), ("a/b", "a"), ("/a", "/")] {
            assert_eq!(folder_of(Path::new(path)), Path::new(folder));
        }
    }
}
