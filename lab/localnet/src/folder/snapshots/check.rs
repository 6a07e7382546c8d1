//! Copies a snapshot, and checks that the copy is intact.

use std::path::Path;

use super::era::{self, SavedEra};
use super::{ABOUT, About, Contents, copy_file, faults_name, fit, store_name};
use crate::description::{GENESIS, Node, NodeId};
use crate::error::LocalnetError;
use crate::folder::{Folder, stores};

/// Copies the snapshot in `dir` to the empty folder `to`, and checks that the copy is intact and
/// belongs to this network. The copy then has a store for each current node. Also returns the
/// snapshot's era, if the network is in another era.
pub(crate) fn copy_checked(
    folder: &Folder,
    dir: &Path,
    to: &Path,
) -> Result<(About, Option<SavedEra>), LocalnetError> {
    copy_and_check(folder, dir, to).map_err(|error| {
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        // Remove the copy's path, because users know the files by their names in the snapshot.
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
    fit::fit_to_nodes(folder, to, &about, validators)?;
    Ok((about, era))
}

/// Returns the nodes whose stores a snapshot must contain, including nodes that were removed since.
pub(crate) fn saved_nodes(folder: &Folder, about: &About) -> Vec<NodeId> {
    let is_saved = |&(index, node): &(NodeId, &Node)| match &about.contents {
        Some(contents) => {
            let was_always_there = !node.is_added && folder.nodes().contains(index);
            was_always_there || contents.files.contains_key(&store_name(node))
        }
        None => !node.is_added,
    };
    folder.nodes().ever().filter(is_saved).map(|(index, _)| index).collect()
}

pub(super) fn changed(path: &Path) -> LocalnetError {
    LocalnetError::Check { what: format!("{} has changed since it was saved", path.display()) }
}
