//! The stored snapshots of a devnet: their folders and their format.

mod check;
mod era;
mod fit;
mod install;
mod migrate;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use synod_ledger::{BlockId, Height};
use synod_machine::Bytes;
use synod_subprocess::protocols::Fingerprint;

use self::check::changed;
pub(crate) use self::check::{copy_checked, saved_nodes};
pub(crate) use self::era::SavedEra;
pub(crate) use self::fit::{added_since, removed_since};
pub(crate) use self::install::{REVERTING, complete_revert, install};
use crate::description::pace::Pace;
use crate::description::{ChainDescription, GENESIS, Node};
use crate::error::LocalnetError;
use crate::folder::Folder;
use crate::folder::files::{self, remove, sync};

/// The name of the file that describes a snapshot.
pub(crate) const ABOUT: &str = "snapshot.json";

/// The content of [`ABOUT`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct About {
    #[serde(flatten)]
    pub(crate) snapshot: Snapshot,
    /// `None` in snapshots of earlier releases.
    pub(crate) contents: Option<Contents>,
    /// The fingerprint of the engine's code, if `--protocol` has loaded the engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) protocol: Option<Fingerprint>,
    /// The pace of its era. `None` in snapshots of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) mine: Option<Pace>,
    /// The digest of the height, the tip and the contents.
    digest: Option<Bytes<32>>,
}

/// A snapshot's files, and which of its nodes were paused or stopped.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Contents {
    /// The SHA-256 of each file, by its name.
    pub(crate) files: BTreeMap<String, Bytes<32>>,
    /// The names of the nodes that were paused.
    pub(crate) paused: Vec<String>,
    /// The names of the nodes that were not running.
    pub(crate) stopped: Vec<String>,
}

impl About {
    /// Reads the description in a snapshot's folder.
    pub(crate) fn read(folder: &Path) -> Result<Self, LocalnetError> {
        let path = folder.join(ABOUT);
        let failed = |error| LocalnetError::io(&path, error);
        open_regular(&path).map_err(failed)?;
        let mut about: Self =
            serde_json::from_str(&files::read(&path)?).map_err(|error| failed(error.into()))?;
        if about.digest != about.expected_digest() {
            return Err(changed(&path));
        }
        about.snapshot.name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(about)
    }

    /// Writes a description into a snapshot's folder.
    pub(crate) fn write(
        folder: &Path,
        snapshot: Snapshot,
        contents: Contents,
        chain: &ChainDescription,
    ) -> Result<(), LocalnetError> {
        let mut about = Self {
            snapshot,
            contents: Some(contents),
            protocol: chain.protocol.clone(),
            mine: Some(chain.pace),
            digest: None,
        };
        about.digest = about.expected_digest();
        let text = serde_json::to_string_pretty(&about).expect("a snapshot can be written as JSON");
        files::write(&folder.join(ABOUT), text.as_bytes())
    }

    fn expected_digest(&self) -> Option<Bytes<32>> {
        let fields = (self.snapshot.height, self.snapshot.tip, self.contents.as_ref()?);
        Some(synod_ledger::digest("snapshot", &fields))
    }
}

/// Deletes a snapshot's files. Also deletes its folder, unless the user has put other files there.
pub(super) fn discard_snapshot(folder: &Folder, dir: &Path) -> Result<(), LocalnetError> {
    if dir.is_symlink() {
        return remove(dir);
    }
    if About::read(dir).is_ok_and(|about| about.snapshot.era.is_some()) {
        remove(&dir.join(GENESIS))?;
    }
    remove(&dir.join(ABOUT))?;
    for (_, node) in folder.nodes().ever() {
        remove(&dir.join(store_name(node)))?;
        remove(&dir.join(faults_name(node)))?;
    }
    match fs::remove_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
        removed => removed.map_err(|error| LocalnetError::io(dir, error)),
    }
}

/// The name of a node's store in the folder of a snapshot.
pub(crate) fn store_name(peer: &Node) -> String {
    format!("{}.redb", peer.name)
}

/// The name of a node's faults file in the folder of a snapshot.
pub(crate) fn faults_name(peer: &Node) -> String {
    format!("{}.faults.json", peer.name)
}

/// The SHA-256 of a file.
pub(crate) fn digest_of(path: &Path) -> Result<Bytes<32>, LocalnetError> {
    copy_to(path, &mut io::sink(), path)
}

/// Copies a file, syncs the copy, and returns its SHA-256.
pub(crate) fn copy_file(from: &Path, to: &Path) -> Result<Bytes<32>, LocalnetError> {
    let unwritten = |error| LocalnetError::io(to, error);
    let mut copy = File::create(to).map_err(unwritten)?;
    let digest = copy_to(from, &mut copy, to)?;
    copy.sync_all().map_err(unwritten)?;
    Ok(digest)
}

/// Copies a file without a sync. The file system may share the data between both.
pub(crate) fn copy_unsynced(from: &Path, to: &Path) -> Result<(), LocalnetError> {
    let mut source = open_regular(from).map_err(|error| LocalnetError::io(from, error))?;
    let copied = File::create(to).and_then(|mut copy| io::copy(&mut source, &mut copy));
    copied.map(drop).map_err(|error| LocalnetError::io(to, error))
}

/// Writes the file `from` to `copy`, and returns its SHA-256. `to` names the copy in errors.
fn copy_to(from: &Path, copy: &mut impl io::Write, to: &Path) -> Result<Bytes<32>, LocalnetError> {
    let unread = |error| LocalnetError::io(from, error);
    let unwritten = |error| LocalnetError::io(to, error);
    let mut source = open_regular(from).map_err(unread)?;
    let mut hasher = Sha256::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let count = source.read(&mut buffer).map_err(unread)?;
        if count == 0 {
            return Ok(Bytes(hasher.finalize().into()));
        }
        hasher.update(&buffer[..count]);
        copy.write_all(&buffer[..count]).map_err(unwritten)?;
    }
}

const BUFFER_BYTES: usize = 1 << 18;

/// A hidden folder that is removed when this value is dropped, unless it has got its final name.
pub(crate) struct Draft(PathBuf);

impl Draft {
    /// Creates the folder, after removing anything that an interrupted command left there.
    pub(crate) fn create(path: PathBuf) -> Result<Self, LocalnetError> {
        remove(&path)?;
        files::create_dir(&path)?;
        Ok(Self(path))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Gives the folder its final name, durably.
    pub(crate) fn rename(self, to: &Path) -> Result<(), LocalnetError> {
        sync(&self.0)?;
        fs::rename(&self.0, to).map_err(|error| LocalnetError::io(to, error))?;
        to.parent().map_or(Ok(()), sync)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // If this fails, the next draft removes the leftovers.
        let _ = remove(&self.0);
    }
}

/// Opens a regular file. Refuses a folder, and a pipe or device, which could be read for ever.
fn open_regular(path: &Path) -> io::Result<File> {
    if fs::metadata(path)?.is_file() {
        File::open(path)
    } else {
        Err(io::Error::other("not a file"))
    }
}

/// The folder of the snapshots in a network's directory.
pub(crate) const FOLDER: &str = "snapshots";

/// A saved state of a devnet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The snapshot's name.
    pub name: String,
    /// The height of the main chain. In a partition, this is the height on the side on which
    /// commands act.
    pub height: Height,
    /// The last block.
    pub tip: BlockId,
    /// The number of the snapshot's era; `None` for the first era.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub era: Option<u32>,
}

/// Deletes all snapshots, for a reset.
pub(crate) fn discard_snapshots(folder: &Folder) -> Result<(), LocalnetError> {
    let dir = folder.dir().join(FOLDER);
    snapshot_names(folder)?.iter().try_for_each(|it| discard_snapshot(folder, &dir.join(it)))
}

pub(crate) fn snapshot_names(folder: &Folder) -> Result<Vec<String>, LocalnetError> {
    let dir = folder.dir().join(FOLDER);
    let entries = match fs::read_dir(&dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|error| LocalnetError::io(&dir, error))?,
    };
    let mut names = Vec::new();
    for entry in entries {
        let entry = entry.map_err(|error| LocalnetError::io(&dir, error))?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.path().is_dir() && !name.starts_with('.') {
            names.push(name);
        }
    }
    names.sort();
    Ok(names)
}

/// Creates an empty draft folder on the same file system as the nodes' stores.
pub(crate) fn draft(folder: &Folder) -> Result<Draft, LocalnetError> {
    Draft::create(folder.dir().join(".draft"))
}
