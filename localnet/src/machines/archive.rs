//! Moves a peer's key, store and log between the network's directory and a machine, as a tar file.
//!
//! Exactly one copy counts at any time, whichever side crashes. The peer's folder in the network's
//! directory says which:
//!
//! | It has | What counts |
//! |---|---|
//! | no archive | its own files |
//! | `sent-to-MACHINE.tar` | the machine's files; the archive is a backup |
//! | that and `returned-from-MACHINE.tar` | the second archive, which [`settle`] unpacks |

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Seek as _, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use synod_node::config::RunFile;

use super::Keep;
use crate::create::{DATA, LOG};
use crate::error::LocalnetError;
use crate::settings::{NODES_MAX, peer_name};

/// Hands the files in a peer's folder to a machine. They are on its disk when `upload` returns.
pub(super) fn send(
    folder: &Path,
    machine: &str,
    upload: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    let failed = |error| LocalnetError::io(folder, error);
    remove(&returned(folder, machine)).map_err(failed)?;
    create(&sent(folder, machine), |file| {
        pack(folder, Keep::All, file).and_then(|()| file.rewind()).map_err(failed)?;
        upload(file)
    })?;
    clear(folder).map_err(failed)
}

/// Takes back the archive that `write` writes. Afterwards the machine may delete its files.
pub(super) fn take_back(
    folder: &Path,
    machine: &str,
    write: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    create(&returned(folder, machine), write)
}

/// Unpacks what a machine has returned, if anything.
pub(super) fn settle(folder: &Path, machine: &str) -> Result<(), LocalnetError> {
    let archive = returned(folder, machine);
    if has_returned(folder, machine) { restore(folder, machine, &archive) } else { Ok(()) }
}

/// Gives up the machine's files, and returns to those that were sent to it.
pub(super) fn abandon(folder: &Path, machine: &str) -> Result<(), LocalnetError> {
    restore(folder, machine, &sent(folder, machine))
}

/// Whether there is an archive to [`settle`].
pub(super) fn has_returned(folder: &Path, machine: &str) -> bool {
    sent(folder, machine).exists() && returned(folder, machine).exists()
}

/// Whether the files that count are on this machine.
pub(super) fn is_held_by(folder: &Path, machine: &str) -> bool {
    sent(folder, machine).exists() && !returned(folder, machine).exists()
}

/// The names of the peers in the network's directory that were sent to each machine, and are not
/// settled. It needs no manifest.
pub(super) fn away(dir: &Path) -> Result<BTreeMap<String, Vec<String>>, LocalnetError> {
    let mut peers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for peer in (0..NODES_MAX).map(peer_name) {
        let failed = |error| LocalnetError::io(&dir.join(&peer), error);
        let entries = match fs::read_dir(dir.join(&peer)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries.map_err(failed)?,
        };
        for entry in entries {
            let name = entry.map_err(failed)?.file_name().to_string_lossy().into_owned();
            if let Some(machine) = name.strip_prefix(SENT).and_then(|it| it.strip_suffix(".tar")) {
                peers.entry(machine.to_owned()).or_default().push(peer.clone());
            }
        }
    }
    Ok(peers)
}

/// Writes the archive of a peer's folder.
pub(super) fn pack(folder: &Path, keep: Keep, out: &mut dyn Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(out);
    let mut names = vec![PathBuf::from(LOG)];
    names.extend((keep == Keep::All).then(|| DATA.into()));
    while let Some(name) = names.pop() {
        let path = folder.join(&name);
        let kind = match fs::metadata(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            metadata => metadata?,
        };
        if kind.is_dir() {
            for entry in fs::read_dir(&path)? {
                names.push(name.join(entry?.file_name()));
            }
        // The process id in a run file means nothing on another machine.
        } else if kind.is_file() && name != RunFile::path(DATA.as_ref()) {
            archive.append_file(&name, &mut File::open(&path)?)?;
        }
    }
    archive.finish()
}

/// Replaces a peer's files by those of an archive, and syncs them.
pub(super) fn unpack(archive: &Path, folder: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(File::open(archive)?);
    clear(folder)?;
    fs::create_dir_all(folder.join(DATA))?;
    for entry in archive.entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        let kind = entry.header().entry_type();
        let is_expected = (kind.is_file() || kind.is_gnu_sparse())
            && (name == Path::new(LOG) || name.starts_with(DATA));
        if !is_expected || !entry.unpack_in(folder)? {
            return Err(io::Error::other(format!("{name:?} is not a file of a peer")));
        }
        sync(&folder.join(name))?;
    }
    sync(&folder.join(DATA))?;
    sync(folder)
}

/// Creates a file for its owner alone, which appears whole or not at all.
pub(super) fn create(
    path: &Path,
    write: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    let failed = |error| LocalnetError::io(path, error);
    // A supervisor whose job ends may write the same archive as a command.
    let draft = path.with_file_name(format!("{DRAFT}{}", super::roster::random::<8>()?));
    let file = File::options().create_new(true).read(true).write(true).mode(0o600).open(&draft);
    let mut file = file.map_err(failed)?;
    let written = write(&mut file).and_then(|()| {
        let renamed = file.sync_all().and_then(|()| fs::rename(&draft, path));
        renamed.and_then(|()| path.parent().map_or(Ok(()), sync)).map_err(failed)
    });
    written.inspect_err(|_| _ = fs::remove_file(&draft))
}

fn restore(folder: &Path, machine: &str, archive: &Path) -> Result<(), LocalnetError> {
    let restore = || {
        unpack(archive, folder)?;
        remove(&sent(folder, machine))?;
        sync(folder)?;
        remove(&returned(folder, machine))?;
        let is_draft = |it: &fs::DirEntry| it.file_name().to_string_lossy().starts_with(DRAFT);
        fs::read_dir(folder)?.flatten().filter(is_draft).try_for_each(|it| remove(&it.path()))
    };
    restore().map_err(|error| LocalnetError::io(archive, error))
}

fn clear(folder: &Path) -> io::Result<()> {
    [DATA, LOG].into_iter().try_for_each(|name| remove(&folder.join(name)))
}

/// Removes a file or a folder, if it exists.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    match if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) } {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn sent(folder: &Path, machine: &str) -> PathBuf {
    folder.join(format!("{SENT}{machine}.tar"))
}

fn returned(folder: &Path, machine: &str) -> PathBuf {
    folder.join(format!("returned-from-{machine}.tar"))
}

const SENT: &str = "sent-to-";
const DRAFT: &str = ".draft-";

#[cfg(test)]
mod tests {
    use super::*;

    fn peer_with(store: &str) -> (tempfile::TempDir, PathBuf) {
        let dir = tempfile::tempdir().expect("a directory");
        let folder = dir.path().join("peer1");
        fs::create_dir_all(folder.join(DATA)).expect("a new directory");
        fs::write(folder.join("data/store"), store).expect("a writable directory");
        (dir, folder)
    }

    fn store_of(folder: &Path) -> Option<String> {
        fs::read_to_string(folder.join("data/store")).ok()
    }

    fn give_back(folder: &Path, store: &str) {
        let (_machine, there) = peer_with(store);
        let write = |file: &mut File| {
            pack(&there, Keep::All, file).map_err(|error| LocalnetError::io(&there, error))
        };
        take_back(folder, "rack1", write).expect("a writable directory");
    }

    #[test]
    fn a_transfer_that_fails_leaves_the_files_where_they_were() {
        let (dir, folder) = peer_with("old");
        let fail = |_: &mut File| Err(LocalnetError::Interrupted);
        send(&folder, "rack1", fail).expect_err("the upload fails");
        assert!(away(dir.path()).expect("a readable directory").is_empty());
        assert_eq!(store_of(&folder).as_deref(), Some("old"));

        send(&folder, "rack1", |_| Ok(())).expect("a writable directory");
        take_back(&folder, "rack1", fail).expect_err("the download fails");
        settle(&folder, "rack1").expect("nothing has returned");
        assert_eq!(away(dir.path()).expect("a readable directory")["rack1"], ["peer1"]);
        assert_eq!(store_of(&folder), None);

        give_back(&folder, "new");
        settle(&folder, "rack1").expect("the archive is whole");
        assert_eq!(store_of(&folder).as_deref(), Some("new"));
        assert_eq!(fs::read_dir(&folder).expect("a readable folder").count(), 1);
    }

    #[test]
    fn what_an_abandoned_machine_returns_late_never_counts() {
        let (_dir, folder) = peer_with("old");
        send(&folder, "rack1", |_| Ok(())).expect("a writable directory");
        abandon(&folder, "rack1").expect("the backup is whole");
        assert_eq!(store_of(&folder).as_deref(), Some("old"));
        give_back(&folder, "late");
        send(&folder, "rack1", |_| Ok(())).expect("a writable directory");
        assert!(is_held_by(&folder, "rack1"));
    }

    #[test]
    fn an_archive_with_a_link_or_another_file_is_refused() {
        let (dir, folder) = peer_with("old");
        let path = dir.path().join("peer.tar");
        for (name, kind) in
            [("node.toml", tar::EntryType::Regular), ("data/key", tar::EntryType::Symlink)]
        {
            let mut archive = tar::Builder::new(File::create(&path).expect("a new file"));
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(kind);
            header.set_size(0);
            archive.append_data(&mut header, name, io::empty()).expect("a writable file");
            drop(archive);
            let error = unpack(&path, &folder).expect_err(name);
            assert_eq!(error.to_string(), format!("\"{name}\" is not a file of a peer"));
        }
    }
}
