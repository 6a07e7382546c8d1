//! The manifest of a network, `net.toml` in its directory: the stored form of its description.
//!
//! The fields for added and removed nodes are written only if a network needs them, so that earlier
//! releases can still read the manifests of all other networks.

mod convert;

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use synod_ledger::{Address, Genesis};
use synod_node::config::load_genesis;
use synod_subprocess::protocols::Fingerprint;

use crate::description::settings::{self, Settings};
use crate::description::{Description, GENESIS, NodeId, Place};
use crate::error::LocalnetError;
use crate::folder::files;
use crate::folder::names::PENDING;

/// The version of the manifest's layout that this crate writes and reads.
pub const SCHEMA: u32 = 1;

/// The manifest's name in a network's directory.
pub(crate) const MANIFEST: &str = "net.toml";

/// Reads the description of the network in `dir`; `None` if there is no network.
pub fn load(dir: &Path) -> Result<Option<Description>, LocalnetError> {
    load_file(&dir.join(MANIFEST))
}

/// Reads the manifest in the file `path`; `None` if there is no such file.
pub(crate) fn load_file(path: &Path) -> Result<Option<Description>, LocalnetError> {
    Ok(load_with_warnings(path)?.map(|(description, _)| description))
}

/// Like [`load_file`], but also returns a warning for each setting that the genesis in the same
/// directory overrides.
pub(crate) fn load_with_warnings(
    path: &Path,
) -> Result<Option<(Description, Vec<String>)>, LocalnetError> {
    let Some(mut manifest) = Manifest::read(path)? else { return Ok(None) };
    // `check_files` reports a damaged or foreign genesis before a node starts.
    let is_own = |it: &Genesis| it.chain_id().to_string() == manifest.chain_id;
    let genesis = load_genesis(&path.with_file_name(GENESIS)).ok().filter(is_own);
    let warnings = genesis.as_ref().map(|it| manifest.follow_genesis(it));
    // Do not warn during a change, which replaces the genesis before it replaces the manifest.
    let warnings = warnings.filter(|_| !path.with_file_name(PENDING).exists());
    let warnings = warnings.unwrap_or_default();
    match manifest.describe(genesis.as_ref()) {
        Ok(description) => Ok(Some((description, warnings))),
        Err(reason) => {
            Err(LocalnetError::Toml { path: path.to_owned(), reason: reason.to_owned() })
        }
    }
}

/// Writes the manifest to the file `path` atomically.
pub(crate) fn save(description: &Description, path: &Path) -> Result<(), LocalnetError> {
    Manifest::from(description).save(path)
}

/// Checks that the protocol's code has not changed, so that a node that starts now runs the code
/// with which the network was made.
pub(crate) fn check_protocol(description: &Description) -> Result<(), LocalnetError> {
    Ok(description
        .chain
        .protocol
        .iter()
        .try_for_each(|protocol| protocol.check_unchanged(SUBJECT))?)
}

/// The manifest of a network: `net.toml`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Manifest {
    /// The layout's version, [`SCHEMA`].
    schema: u32,
    /// The chain's id, which follows from the genesis.
    chain_id: String,
    /// How often the network was reset.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    resets: Option<u32>,
    /// The number of the current era; `None` in the first era.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    era: Option<u32>,
    /// The fingerprint of the engine's code, if `--protocol` has loaded the engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    protocol: Option<Fingerprint>,
    /// The server of the central index, if another node has taken over that role from the first
    /// node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    index_server: Option<String>,
    /// The current settings, some of which may have changed since the network was created.
    pub(super) settings: Settings,
    /// What a scenario says about the nodes, if the network was made from one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) layout: Option<Layout>,
    /// The current nodes, in the order of their indices. The indices of removed nodes are skipped.
    peers: Vec<PeerEntry>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    removed: Vec<RemovedEntry>,
}

/// A [node](crate::description::Node), without what the settings and the layout say about it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct PeerEntry {
    name: String,
    peer_id: String,
    miner: Address,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    miner_wallet: Option<String>,
    port: u16,
    api_port: u16,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    added: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    light: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hash_rate: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    neighbours: Option<Vec<NodeId>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    place: Option<Place>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RemovedEntry {
    index: NodeId,
    peer: PeerEntry,
}

/// What a scenario says about the nodes that its network was created with.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Layout {
    /// The indices of each node's neighbours.
    neighbours: Vec<Vec<NodeId>>,
    /// The hashes per second of each node.
    hash_rates: Vec<u64>,
    /// The interval of the overlays' maintenance, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    round_ms: Option<u64>,
}

impl Manifest {
    /// The names of the nodes that the network was created with.
    pub(super) fn founders(&self) -> impl Iterator<Item = &str> {
        let all = self.peers.iter().chain(self.removed.iter().map(|removed| &removed.peer));
        all.filter(|entry| !entry.added).map(|entry| entry.name.as_str())
    }

    fn read(path: &Path) -> Result<Option<Self>, LocalnetError> {
        let text = match fs::read(path) {
            Ok(bytes) => settings::decode(path, &bytes)?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(LocalnetError::io(path, error)),
        };
        #[derive(Deserialize)]
        struct Version {
            schema: u32,
            protocol: Option<Fingerprint>,
        }
        // Check the version first: the fields of another version may differ.
        let version: Version =
            toml::from_str(&text).map_err(|error| LocalnetError::toml(path, &error))?;
        if version.schema != SCHEMA {
            return Err(LocalnetError::Schema {
                path: path.to_owned(),
                expected: SCHEMA,
                got: version.schema,
            });
        }
        // The settings name the engine, and cannot be read without it.
        if let Some(protocol) = &version.protocol {
            protocol.check_loaded(SUBJECT)?;
        }
        toml::from_str(&text).map(Some).map_err(|error| LocalnetError::toml(path, &error))
    }

    pub(super) fn save(&self, path: &Path) -> Result<(), LocalnetError> {
        let text = toml::to_string(self).expect("a manifest can be written as TOML");
        let header =
            "# Written by `synod up`, which takes the ports from here when it starts the nodes.\n";
        files::write(path, format!("{header}{text}").as_bytes())
    }
}

/// How error messages about a protocol refer to the network.
const SUBJECT: &str = "the network";

/// Identifies a version of `net.toml`, to detect when the file changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    inode: u64,
    modified: SystemTime,
    bytes: u64,
}

impl Version {
    /// Returns the version of the manifest in `dir`. Call this before reading the file, so that no
    /// change is missed.
    pub(crate) fn of(dir: &Path) -> Option<Self> {
        let file = dir.join(MANIFEST).metadata().ok()?;
        Some(Self { inode: file.ino(), modified: file.modified().ok()?, bytes: file.len() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manifest_with_another_schema_is_refused_and_a_missing_one_is_no_error() {
        let dir = tempfile::tempdir().expect("a directory");
        assert!(matches!(load(dir.path()), Ok(None)));
        fs::write(dir.path().join(MANIFEST), "schema = 9\nnew = true\n").expect("written");
        assert!(matches!(load(dir.path()), Err(LocalnetError::Schema { expected: 1, got: 9, .. })));
    }
}
