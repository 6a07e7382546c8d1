//! The folder of a snapshot, and the check that it is whole.
//!
//! ```text
//! snapshot.json        the tip, the peers that did not run, and the digest of each other file
//! genesis.toml         the genesis with its eras, after a switch
//! peer1.redb           a peer's store
//! peer1.faults.json    its injected faults, if it has had any
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use synod_experiment::protocols::Fingerprint;
use synod_machine::Bytes;

use super::era::{self, SavedEra};
use super::{Snapshot, membership, stores};
use crate::description::Node;
use crate::error::LocalnetError;
use crate::nodes::folder::Folder;
use crate::setup::create::GENESIS;
use crate::setup::files::{self, remove, sync};

/// The file of a snapshot that describes it.
pub(super) const ABOUT: &str = "snapshot.json";

/// The content of [`ABOUT`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct About {
    #[serde(flatten)]
    pub(super) snapshot: Snapshot,
    /// Snapshots of earlier releases have none.
    pub(super) contents: Option<Contents>,
    /// The engine's code, if `--protocol` has loaded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) protocol: Option<Fingerprint>,
    /// The digest of the height, the tip and the contents.
    digest: Option<Bytes<32>>,
}

/// What a snapshot has besides its tip.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Contents {
    /// The SHA-256 of each file, by its name.
    pub(super) files: BTreeMap<String, Bytes<32>>,
    /// The names of the nodes that were paused.
    pub(super) paused: Vec<String>,
    /// The names of the nodes that were not running.
    pub(super) stopped: Vec<String>,
}

impl About {
    /// Reads the description in a snapshot's folder.
    pub(super) fn read(folder: &Path) -> Result<Self, LocalnetError> {
        let path = folder.join(ABOUT);
        let failed = |error| LocalnetError::io(&path, error);
        open_regular(&path).map_err(failed)?;
        let mut about: Self =
            synod_formats::from_json(&files::read(&path)?).map_err(|error| failed(error.into()))?;
        if about.digest != about.expected_digest() {
            return Err(changed(&path));
        }
        about.snapshot.name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(about)
    }

    /// Writes a description into a snapshot's folder.
    pub(super) fn write(
        folder: &Path,
        snapshot: Snapshot,
        contents: Contents,
        protocol: Option<Fingerprint>,
    ) -> Result<(), LocalnetError> {
        let mut about = Self { snapshot, contents: Some(contents), protocol, digest: None };
        about.digest = about.expected_digest();
        let text =
            synod_formats::to_json_pretty(&about).expect("a snapshot can be written as JSON");
        files::write(&folder.join(ABOUT), text.as_bytes())
    }

    fn expected_digest(&self) -> Option<Bytes<32>> {
        let fields = (self.snapshot.height, self.snapshot.tip, self.contents.as_ref()?);
        Some(synod_ledger::digest("snapshot", &fields))
    }
}

/// Copies the snapshot in `dir` to the empty folder `to`, and checks that the copy is whole
/// and belongs to this network. The copy then has a store for each present node. Also returns
/// the snapshot's era, if that is not the network's.
pub(super) fn copy_checked(
    folder: &Folder,
    dir: &Path,
    to: &Path,
) -> Result<(About, Option<SavedEra>), LocalnetError> {
    copy_and_check(folder, dir, to).map_err(|error| {
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        // People know the files by their names in the snapshot.
        let reason = error.to_string().replace(&format!("{}/", to.display()), "");
        let what = format!("the snapshot {name} cannot be used, so nothing was changed: {reason}");
        LocalnetError::Check { what }
    })
}

fn copy_and_check(
    folder: &Folder,
    dir: &Path,
    to: &Path,
) -> Result<(About, Option<SavedEra>), LocalnetError> {
    let about = About::read(dir)?;
    let saved = saved_nodes(folder, &about);
    let nodes = || saved.iter().map(|index| &folder.nodes()[*index]);
    let stores: Vec<String> = nodes().map(store_name).collect();
    if let Some(Contents { files, .. }) = &about.contents {
        let others = Vec::from_iter(nodes().map(faults_name).chain([GENESIS.to_owned()]));
        if !stores.iter().all(|name| files.contains_key(name))
            || !files.keys().all(|name| stores.contains(name) || others.contains(name))
        {
            let what = "it belongs to a network with other nodes".to_owned();
            return Err(LocalnetError::Check { what });
        }
        for (name, digest) in files {
            if copy_file(&dir.join(name), &to.join(name))? != *digest {
                return Err(changed(&dir.join(name)));
            }
            synod_crash::point("revert/file-copied");
        }
    } else {
        for name in &stores {
            copy_file(&dir.join(name), &to.join(name))?;
        }
    }
    if !stores::verify_stores(folder, to)?.contains(&(about.snapshot.tip, about.snapshot.height)) {
        let what = format!("none of its stores has the block that {ABOUT} names");
        return Err(LocalnetError::Check { what });
    }
    let era = era::other_era(folder, to, &about)?;
    let validators = era.as_ref().map_or(folder.validators(), |it| &it.description.validators);
    membership::fit_to_nodes(folder, to, &about, validators)?;
    Ok((about, era))
}

/// The nodes of which a snapshot must have a store, including those that were removed since.
pub(super) fn saved_nodes(folder: &Folder, about: &About) -> Vec<usize> {
    let is_saved = |&(index, node): &(usize, &Node)| match &about.contents {
        Some(contents) => {
            let was_always_there = !node.is_added && folder.nodes().contains(index);
            was_always_there || contents.files.contains_key(&store_name(node))
        }
        None => !node.is_added,
    };
    folder.nodes().ever().filter(is_saved).map(|(index, _)| index).collect()
}

/// Deletes the files of a snapshot, and its folder unless the user has others there.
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
pub(super) fn store_name(peer: &Node) -> String {
    format!("{}.redb", peer.name)
}

/// The name of a node's faults in the folder of a snapshot.
pub(super) fn faults_name(peer: &Node) -> String {
    format!("{}.faults.json", peer.name)
}

/// The SHA-256 of a file.
pub(super) fn digest_of(path: &Path) -> Result<Bytes<32>, LocalnetError> {
    copy_to(path, &mut io::sink(), path)
}

/// Copies a file, syncs the copy, and returns its SHA-256.
pub(super) fn copy_file(from: &Path, to: &Path) -> Result<Bytes<32>, LocalnetError> {
    let unwritten = |error| LocalnetError::io(to, error);
    let mut copy = File::create(to).map_err(unwritten)?;
    let digest = copy_to(from, &mut copy, to)?;
    copy.sync_all().map_err(unwritten)?;
    Ok(digest)
}

/// Writes a file to `copy`, whose name is `to`, and returns its SHA-256.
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
pub(super) struct Draft(PathBuf);

impl Draft {
    /// Creates the folder. What an interrupted command left there is removed.
    pub(super) fn create(path: PathBuf) -> Result<Self, LocalnetError> {
        remove(&path)?;
        files::create_dir(&path)?;
        Ok(Self(path))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    /// Gives the folder its final name, durably.
    pub(super) fn rename(self, to: &Path) -> Result<(), LocalnetError> {
        sync(&self.0)?;
        fs::rename(&self.0, to).map_err(|error| LocalnetError::io(to, error))?;
        to.parent().map_or(Ok(()), sync)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // The next draft removes what is left.
        let _ = remove(&self.0);
    }
}

/// Opens a file, unless it is a folder, or a pipe or device, which could be read for ever.
fn open_regular(path: &Path) -> io::Result<File> {
    if fs::metadata(path)?.is_file() {
        File::open(path)
    } else {
        Err(io::Error::other("not a file"))
    }
}

fn changed(path: &Path) -> LocalnetError {
    LocalnetError::Check { what: format!("{} has changed since it was saved", path.display()) }
}
