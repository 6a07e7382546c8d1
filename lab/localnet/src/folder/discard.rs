//! Deletes a node's files from an earlier chain. Only files with known names are deleted, so users'
//! own files stay.
//!
//! A reset cannot reach a data folder on a failed machine, or that folder's backup. So after a
//! reset, each data folder has a file `STAMP` with the id of its chain. The file moves with the
//! folder, and is checked before the node starts.

use std::fs;
use std::path::Path;

use synod_node::api::{DROPPED, HISTORY_FILE};
use synod_node::config::RunFile;
use synod_node::fault_files::{CHANGES_FILE, FAULTS_FILE, RESTORED_FILE};
use synod_node::net::Identity;
use synod_node::store::log_paths;
use synod_node::{damage_report, stop_report};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::create::mark_key_unused;
use crate::folder::files::{self, remove, sync};
use crate::folder::names::{IDENTITY_FILE, STORE};
use crate::folder::{Folder, configs, stores};

/// The file in a data folder with the id of its chain.
const STAMP: &str = "chain.id";

/// Deletes a stopped node's data if it dates from before the last reset.
pub(crate) fn discard_old_store(folder: &Folder, index: NodeId) -> Result<(), LocalnetError> {
    let chain = &folder.description().chain;
    let data = folder.data_path(index);
    let key = data.join(IDENTITY_FILE);
    if chain.resets == 0 || !key.exists() {
        return Ok(());
    }
    let stamped = fs::read_to_string(data.join(STAMP)).ok();
    if stamped.as_ref().is_some_and(|id| id.trim() == chain.id) {
        return Ok(());
    }
    // Check the genesis first: with a wrong genesis, the current store would look like another
    // chain's.
    configs::check_files(folder, &[])?;
    // A missing stamp does not prove that the data is old: added nodes and copies have no stamp.
    let is_old = if data.join(STORE).exists() {
        match stores::has_store_of_other_chain(folder, index) {
            Some(is_old) => is_old,
            None if stamped.is_some() => true,
            // The unreadable store may belong to the current chain. Keep it; the node reports the
            // error.
            None => return Ok(()),
        }
    } else {
        // Clear only a folder that may have missed the reset. Any other wiped node may have voted
        // since the reset, so its key must not be marked as unused.
        let was_away = stamped.is_some() || folder.nodes()[index].place.is_some();
        was_away && !Identity::is_unused(&key)
    };
    if is_old {
        clear(&data)?;
    }
    stamp(&data, &chain.id)
}

/// Resets a data folder to the state of a node that has never run.
pub(crate) fn clear(data: &Path) -> Result<(), LocalnetError> {
    for name in [CHANGES_FILE, DROPPED, FAULTS_FILE, HISTORY_FILE, RESTORED_FILE] {
        remove(&data.join(name))?;
    }
    remove(&data.join(damage_report::FILE))?;
    remove(&data.join(stop_report::FILE))?;
    remove(&RunFile::path(data))?;
    // Otherwise a validator would assume that it has lost its disk, and would not vote.
    mark_key_unused(data)?;
    synod_crash::point("reset/key-marked");
    let store = data.join(STORE);
    log_paths(&store).iter().try_for_each(|log| remove(log))?;
    remove(&store)?;
    sync(data)
}

pub(crate) fn stamp(data: &Path, chain_id: &str) -> Result<(), LocalnetError> {
    files::write(&data.join(STAMP), format!("{chain_id}\n").as_bytes())?;
    sync(data)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::description::settings::Settings;
    use crate::folder::manifest;
    use crate::folder::manifest::MANIFEST;
    use crate::network::Network;

    #[test]
    fn an_unreadable_store_stays_unless_its_stamp_names_another_chain() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let settings = Settings { nodes: 1, ..Settings::default() };
        let network = Network::create(&dir, &settings, Path::new("unused")).expect("it is new");
        let mut description = network.description().clone();
        description.chain.resets = 1;
        manifest::save(&description, &dir.join(MANIFEST)).expect("a writable directory");
        let network = Network::open(&dir, Path::new("unused")).expect("it exists");
        let data = network.data_path(NodeId(0));
        fs::write(data.join(STORE), "damaged").expect("a writable folder");
        discard_old_store(&network, NodeId(0)).expect("nothing is done");
        assert!(data.join(STORE).exists() && !data.join(STAMP).exists());
        stamp(&data, "another").expect("a writable folder");
        discard_old_store(&network, NodeId(0)).expect("a writable folder");
        assert!(!data.join(STORE).exists());
    }
}
