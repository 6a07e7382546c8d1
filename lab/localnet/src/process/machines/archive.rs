//! Moves a node's key, store and log between the network's directory and a machine, as a tar file.
//!
//! Exactly one copy is authoritative at any time, whichever side crashes. The archives in the
//! node's folder in the network's directory show which copy that is:
//!
//! | The folder has | The authoritative copy |
//! |---|---|
//! | no archive | its own files |
//! | `sent-to-MACHINE.tar` | the machine's files; the archive is a backup |
//! | that and `returned-from-MACHINE.tar` | the second archive, which [`settle`] unpacks |
//!
//! A store is deleted only after its copy is whole and synced. All files in a node's data folder
//! travel, whatever their names and their state.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Seek as _, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use synod_files::{IGNORE_FILE, remove_all, sync};
use synod_node::api::TOKEN_FILE;
use synod_node::config::RunFile;

use super::roster::{self, Roster};
use crate::description::{DATA, NodeId, is_peer_name};
use crate::error::LocalnetError;
use crate::folder::names::{IDENTITY_FILE, LOG, STORE};
use crate::folder::{Folder, files};

/// Sends the files in a node's folder to a machine. They must be on the machine's disk when
/// `upload` returns.
pub(crate) fn send(
    folder: &Path,
    machine: &str,
    upload: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    let failed = |error| LocalnetError::io(folder, error);
    if !folder.join(key()).exists() {
        let reason = "the node's key is missing; put it back".to_owned();
        return Err(LocalnetError::KeyFormat { path: folder.join(key()), reason });
    }
    remove_all(&returned(folder, machine)).map_err(failed)?;
    create(&sent(folder, machine), |file| {
        pack(folder, Keep::All, file).and_then(|()| file.rewind()).map_err(failed)?;
        upload(file)
    })?;
    clear(folder).map_err(failed)
}

/// Stores the archive that a machine returns through `write`. Afterwards the machine may delete its
/// files.
///
/// Returns `false`, and stores nothing, if `keep` asks for all files but the archive has neither
/// the key nor the store.
pub(crate) fn take_back(
    folder: &Path,
    machine: &str,
    keep: Keep,
    write: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
) -> Result<bool, LocalnetError> {
    let path = returned(folder, machine);
    let draft = Draft::write(&path, write)?;
    let names = names_in(&draft.0).map_err(|error| LocalnetError::io(&path, error))?;
    if keep == Keep::All && !names.contains(&store()) && !names.contains(&key()) {
        return Ok(false);
    }
    draft.rename(&path).map(|()| true)
}

/// Unpacks what a machine has returned, if anything.
pub(crate) fn settle(folder: &Path, machine: &str) -> Result<(), LocalnetError> {
    let archive = returned(folder, machine);
    if has_returned(folder, machine) { restore(folder, machine, &archive) } else { Ok(()) }
}

/// Gives up the machine's files, and restores the backup of the files that were sent to it.
pub(crate) fn abandon(folder: &Path, machine: &str) -> Result<(), LocalnetError> {
    restore(folder, machine, &sent(folder, machine))
}

/// Whether there is an archive to [`settle`].
pub(crate) fn has_returned(folder: &Path, machine: &str) -> bool {
    sent(folder, machine).exists() && returned(folder, machine).exists()
}

/// Whether `machine` has the authoritative copy of the node's files.
pub(crate) fn is_held_by(folder: &Path, machine: &str) -> bool {
    sent(folder, machine).exists() && !returned(folder, machine).exists()
}

/// Whether a node's folder has data that configuring the node would not recreate. An unreadable
/// folder counts as having data.
pub(crate) fn has_data(folder: &Path) -> bool {
    let is_recreated =
        |it: fs::DirEntry| it.file_name() == TOKEN_FILE || it.file_name() == IGNORE_FILE;
    match fs::read_dir(folder.join(DATA)) {
        Ok(mut entries) => entries.any(|it| !it.is_ok_and(is_recreated)),
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// For each machine, the names of the nodes whose files were sent to it from `dir` and are not yet
/// unpacked again. Works without the manifest.
pub(crate) fn away(dir: &Path) -> Result<BTreeMap<String, Vec<String>>, LocalnetError> {
    let mut peers: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for peer in peers_in(dir)? {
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

/// The names of the nodes that have a folder in `dir`, in the order of their numbers.
pub(crate) fn peers_in(dir: &Path) -> Result<Vec<String>, LocalnetError> {
    let failed = |error| LocalnetError::io(dir, error);
    let mut names = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        names.extend(entry.map_err(failed)?.file_name().into_string().ok());
    }
    names.retain(|name| is_peer_name(name));
    names.sort_by_key(|name| (name.len(), name.clone()));
    Ok(names)
}

/// The paths of the older data that was set aside when the nodes' files were returned to `dir`.
pub fn set_aside(dir: &Path) -> Vec<PathBuf> {
    let folders = peers_in(dir).into_iter().flatten().flat_map(|it| fs::read_dir(dir.join(it)));
    let is_replaced = |it: &fs::DirEntry| it.file_name().to_string_lossy().starts_with(REPLACED);
    folders.flatten().flatten().filter(is_replaced).map(|entry| entry.path()).collect()
}

/// Writes the archive of a node's folder.
pub(crate) fn pack(folder: &Path, keep: Keep, out: &mut dyn Write) -> io::Result<()> {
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

/// Replaces a node's files with the files of an archive, and syncs them. Existing data is not
/// deleted, but moved to a new folder in `attic`.
pub(crate) fn unpack(archive: &Path, folder: &Path, attic: &Path) -> Result<(), LocalnetError> {
    let draft = Draft::beside(&folder.join(DATA))?;
    extract(archive, &draft.0).map_err(|error| LocalnetError::io(archive, error))?;
    let replaced = attic.join(replaced_name(folder)?);
    let install = || {
        if has_data(folder) {
            fs::rename(folder.join(DATA), &replaced)?;
            sync(attic)?;
        }
        clear(folder)?;
        for name in [LOG, DATA].into_iter().filter(|name| draft.0.join(name).exists()) {
            fs::rename(draft.0.join(name), folder.join(name))?;
        }
        sync(folder)
    };
    install().map_err(|error| LocalnetError::io(folder, error))
}

/// Creates a file atomically, with access for its owner only.
pub(crate) fn create(
    path: &Path,
    write: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
) -> Result<(), LocalnetError> {
    Draft::write(path, write)?.rename(path)
}

/// A file or folder that is not complete. It is removed when this value is dropped.
struct Draft(PathBuf);

impl Draft {
    fn beside(path: &Path) -> Result<Self, LocalnetError> {
        // The name is random, because a supervisor whose job ends may write the same archive as a
        // command.
        Ok(Self(path.with_file_name(format!("{DRAFT}{}", roster::random::<8>()?))))
    }

    fn write(
        path: &Path,
        write: impl FnOnce(&mut File) -> Result<(), LocalnetError>,
    ) -> Result<Self, LocalnetError> {
        let failed = |error| LocalnetError::io(path, error);
        let draft = Self::beside(path)?;
        let file =
            File::options().create_new(true).read(true).write(true).mode(0o600).open(&draft.0);
        let mut file = file.map_err(failed)?;
        write(&mut file)?;
        file.sync_all().map(|()| draft).map_err(failed)
    }

    fn rename(self, path: &Path) -> Result<(), LocalnetError> {
        let renamed = fs::rename(&self.0, path).and_then(|()| path.parent().map_or(Ok(()), sync));
        renamed.map_err(|error| LocalnetError::io(path, error))
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // A leftover draft is removed when the node's files are next restored.
        let _ = remove_all(&self.0);
    }
}

fn restore(folder: &Path, machine: &str, archive: &Path) -> Result<(), LocalnetError> {
    unpack(archive, folder, folder)?;
    // A key never changes, so take it from the backup, in case the machine has lost or damaged its
    // copy.
    let backup = sent(folder, machine);
    match key_in(&backup) {
        Ok(Some(bytes)) => files::write_secret(&folder.join(key()), &bytes)?,
        Err(error) if !folder.join(key()).exists() => {
            clear(folder).map_err(|error| LocalnetError::io(folder, error))?;
            return Err(LocalnetError::io(&backup, error));
        }
        Ok(None) | Err(_) => {}
    }
    // If only the backup has a store, set the backup aside instead of restoring it: a wiped node
    // could vote twice with an older store.
    let is_last_store = !folder.join(store()).exists()
        && !names_in(&backup).is_ok_and(|names| !names.contains(&store()));
    let aside = folder.join(replaced_name(folder)? + ".tar");
    let finish = || {
        sync(&folder.join(DATA))?;
        if is_last_store { fs::rename(&backup, &aside) } else { remove_all(&backup) }?;
        sync(folder)?;
        remove_all(&returned(folder, machine))?;
        let is_draft = |it: &fs::DirEntry| it.file_name().to_string_lossy().starts_with(DRAFT);
        fs::read_dir(folder)?.flatten().filter(is_draft).try_for_each(|it| remove_all(&it.path()))
    };
    finish().map_err(|error| LocalnetError::io(folder, error))
}

/// Writes the files of an archive to a new folder, and syncs them.
fn extract(archive: &Path, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder.join(DATA))?;
    let mut folders = BTreeSet::from([folder.join(DATA)]);
    for_each_entry(archive, |name, entry| {
        let kind = entry.header().entry_type();
        let is_expected = (kind.is_file() || kind.is_gnu_sparse())
            && (name == Path::new(LOG) || name.starts_with(DATA));
        if !is_expected || !entry.unpack_in(folder)? {
            return Err(io::Error::other(format!("{name:?} is not a file of a node")));
        }
        folders.extend(name.ancestors().skip(1).map(|parent| folder.join(parent)));
        sync(&folder.join(name))
    })?;
    folders.iter().try_for_each(|folder| sync(folder))
}

fn names_in(archive: &Path) -> io::Result<BTreeSet<PathBuf>> {
    let mut names = BTreeSet::new();
    for_each_entry(archive, |name, _| {
        names.insert(name);
        Ok(())
    })?;
    Ok(names)
}

fn key_in(archive: &Path) -> io::Result<Option<Vec<u8>>> {
    let mut found = None;
    for_each_entry(archive, |name, entry| {
        if name == key() {
            entry.read_to_end(found.insert(Vec::new()))?;
        }
        Ok(())
    })?;
    Ok(found)
}

/// Visits the entries of an archive. Fails if the archive is truncated, which the `tar` crate does
/// not notice between two entries.
fn for_each_entry(
    path: &Path,
    mut visit: impl FnMut(PathBuf, &mut tar::Entry<'_, File>) -> io::Result<()>,
) -> io::Result<()> {
    let mut archive = tar::Archive::new(File::open(path)?);
    for entry in archive.entries_with_seek()? {
        let mut entry = entry?;
        visit(entry.path()?.into_owned(), &mut entry)?;
    }
    // An archive ends with two empty blocks, of which the library has read one.
    archive.into_inner().read_exact(&mut [0; BLOCK_BYTES]).map_err(|error| match error.kind() {
        io::ErrorKind::UnexpectedEof => io::Error::other("the archive was cut short"),
        _ => error,
    })
}

/// A new name for older data of the node in `folder`.
fn replaced_name(folder: &Path) -> Result<String, LocalnetError> {
    let peer = folder.file_name().unwrap_or_default().display();
    Ok(format!("{REPLACED}{peer}-{}", roster::random::<8>()?))
}

/// The path of the store in a node's folder.
fn store() -> PathBuf {
    Path::new(DATA).join(STORE)
}

/// The path of the key in a node's folder.
fn key() -> PathBuf {
    Path::new(DATA).join(IDENTITY_FILE)
}

fn clear(folder: &Path) -> io::Result<()> {
    [DATA, LOG].into_iter().try_for_each(|name| remove_all(&folder.join(name)))
}

fn sent(folder: &Path, machine: &str) -> PathBuf {
    folder.join(format!("{SENT}{machine}.tar"))
}

fn returned(folder: &Path, machine: &str) -> PathBuf {
    folder.join(format!("returned-from-{machine}.tar"))
}

const SENT: &str = "sent-to-";
const REPLACED: &str = "replaced-";
const DRAFT: &str = ".draft-";
/// The unit of the tar format.
const BLOCK_BYTES: usize = 512;

/// Which files of the nodes are collected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Keep {
    All,
    /// Only the logs, because the network will not be started again.
    Logs,
}

/// The machine that has a node's files now, unless they are in the network's directory.
pub(crate) fn holder_of(folder: &Folder, index: NodeId) -> Option<&str> {
    let dir = folder.dir().join(&folder.nodes()[index].name);
    folder.machine_of(index).filter(|_| !dir.join(DATA).exists())
}

/// Unpacks a node's files, if its supervisor has returned them at the end of its job.
pub(crate) fn unpack_returned(folder: &Folder, index: NodeId) -> Result<(), LocalnetError> {
    let dir = folder.dir().join(&folder.nodes()[index].name);
    let has_returned = |machine: &&str| has_returned(&dir, machine);
    let Some(machine) = holder_of(folder, index).filter(has_returned) else {
        return Ok(());
    };
    let _lock = Roster::lock(folder.dir())?;
    settle(&dir, machine)
}
