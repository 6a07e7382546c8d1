//! File names in a network's directory that several modules use.

use std::path::{Path, PathBuf};

use synod_node::api::TOKEN_FILE;

use crate::description::GENESIS;
use crate::folder::lock::LOCK;
use crate::folder::manifest::MANIFEST;

/// The scenario in the directory of a network that was made from one.
pub(crate) const SCENARIO: &str = "scenario.toml";
/// The folder with the files that the network's scenario names.
pub(crate) const INPUTS: &str = "inputs";

/// The file in a network's directory with the id of the process that runs its scenario.
pub(crate) const PLAYER_PID: &str = "scenario.pid";

/// The fault history in a network's directory, with one [`Entry`](crate::control::journal::Entry)
/// per line.
pub(crate) const JOURNAL: &str = "episode.jsonl";

/// The name of a node's configuration file.
pub const CONFIG: &str = "node.toml";
/// The name of a node's log file.
pub const LOG: &str = "node.log";
/// The name of a node's store in its data folder.
pub(crate) const STORE: &str = synod_node::store::FILE;
/// The name of a node's key in its data folder.
pub(crate) const IDENTITY_FILE: &str = "identity.key";

/// Whether `dir` contains a network, and the relative path `inner` is one of that network's files
/// or folders. Users may keep their own files in `dir`, too.
pub fn is_part_of_network(dir: &Path, inner: &Path) -> bool {
    let Some(first) = inner.iter().next().and_then(|name| name.to_str()) else { return false };
    let is_file = [JOURNAL, GENESIS, LOCK, MANIFEST, SCENARIO, TOKEN_FILE].contains(&first);
    let is_folder = [INPUTS, "machines", "snapshots", "wallets"].contains(&first)
        || dir.join(first).join(CONFIG).is_file();
    dir.join(MANIFEST).is_file() && (is_file || is_folder && dir.join(inner).exists())
}

/// The path of the attack log in a network's directory. Each command that runs an attack starts a
/// new log.
pub fn attack_log_path(dir: &Path) -> PathBuf {
    dir.join("attack.log")
}

/// The manifest of a change that is committed, but not complete yet.
pub(crate) const PENDING: &str = "net.toml.new";
/// The folder with the new files of a change. It exists until all nodes have been notified.
pub(crate) const STAGING: &str = ".change";
