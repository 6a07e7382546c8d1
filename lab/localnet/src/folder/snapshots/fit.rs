//! Adapts the copy of a snapshot to the network's current nodes.
//!
//! Reverting to a snapshot keeps the current nodes, because the name of a removed node is never
//! used again. A node that was added since the snapshot gets the chain and the cut links of a saved
//! node, in a topology of a neighbour. The transactions and files of a node that was removed since
//! go to a remaining node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_ledger::Height;
use synod_node::api::types::Faults;
use synod_node::fault_files;
use synod_node::store::Store;

use super::{About, check, copy_file, faults_name, store_name};
use crate::description::{NodeId, Validators};
use crate::error::LocalnetError;
use crate::folder::files::remove;
use crate::folder::{self, Folder, stores};

/// Returns the nodes that were added since the snapshot was saved.
pub(crate) fn added_since(folder: &Folder, about: &About) -> Vec<NodeId> {
    let saved = check::saved_nodes(folder, about);
    folder.indices().into_iter().filter(|index| !saved.contains(index)).collect()
}

/// Returns the snapshot's nodes that were removed since it was saved.
pub(crate) fn removed_since(folder: &Folder, about: &About) -> Vec<NodeId> {
    check::saved_nodes(folder, about)
        .into_iter()
        .filter(|it| !folder.nodes().contains(*it))
        .collect()
}

/// Changes `dir` so that it has the stores and faults of exactly the current nodes. `validators`
/// are the validators of the snapshot's era.
pub(super) fn fit_to_nodes(
    folder: &Folder,
    dir: &Path,
    about: &About,
    validators: &Validators,
) -> Result<(), LocalnetError> {
    let added = added_since(folder, about);
    let removed = removed_since(folder, about);
    if added.is_empty() && removed.is_empty() {
        return Ok(());
    }
    let mut faults = BTreeMap::new();
    for index in check::saved_nodes(folder, about) {
        faults.insert(
            index,
            folder::fault_files::read(&dir.join(faults_name(&folder.nodes()[index])))?,
        );
    }
    let holders = holders_of_tip(folder, dir, about, &faults, validators)?;
    let model = *holders.first().expect("a checked snapshot has its tip");
    let mut successors = Vec::from_iter(holders.iter().chain(&added).copied());
    successors.retain(|index| folder.nodes().contains(*index));
    if successors.is_empty() {
        let what = format!(
            "its last block is in the store of {}, which was removed, and of no present node; \
                 run `synod node add`, and the new node will get it",
            folder.nodes()[model].name
        );
        return Err(LocalnetError::Check { what });
    }
    for &index in &added {
        // In a topology, the chain of a node far away could cross a cut.
        let mut neighbours = folder.nodes()[index].neighbours.iter().flatten().copied();
        let is_ready = |it: &NodeId| faults.contains_key(it) && !folder.nodes()[*it].light;
        let has_model = folder.nodes().can_link(index, model);
        let model = if has_model { model } else { neighbours.find(is_ready).unwrap_or(model) };
        let path = store_in(folder, dir, index);
        copy_file(&store_in(folder, dir, model), &path)?;
        stores::open_store(folder, model, path, Store::open)?
            .give_to(&stores::public_key(folder, index)?)?;
        copy_cuts(folder, &mut faults, model, index);
    }
    successors.extend(folder.indices());
    for &index in &removed {
        // Transactions stay on their side of a partition, if a node is left there.
        let is_cut =
            |successor: NodeId| faults[&index].cut.contains(&folder.nodes()[successor].peer_id);
        let successor = successors.iter().min_by_key(|it| {
            (folder.nodes()[**it].light, was_down(folder, about, **it), is_cut(**it))
        });
        let successor = *successor.expect("a network has a node");
        let path = store_in(folder, dir, index);
        let own = stores::open_store(folder, index, path.clone(), Store::preview)?;
        stores::open_store(folder, successor, store_in(folder, dir, successor), Store::open)?
            .inherit(&own)?;
        remove(&path)?;
    }
    write_present_faults(folder, dir, faults)?;
    stores::close_stores(folder, dir)
}

/// Returns the saved nodes that have the snapshot's tip. In a partition, the first of them is on
/// the side on which commands acted: the largest side if there are validators, or else the side of
/// the first running node. Light clients come last.
fn holders_of_tip(
    folder: &Folder,
    dir: &Path,
    about: &About,
    faults: &BTreeMap<NodeId, Faults>,
    validators: &Validators,
) -> Result<Vec<NodeId>, LocalnetError> {
    let mut holders = Vec::new();
    for index in check::saved_nodes(folder, about) {
        let store =
            stores::open_store(folder, index, store_in(folder, dir, index), Store::preview)?;
        if about.snapshot.height == Height::GENESIS
            || store.blocks.contains_key(&about.snapshot.tip)
        {
            holders.push(index);
        }
    }
    holders.sort_by_key(|index| {
        let cuts = if validators.is_empty() { 0 } else { faults[index].cut.len() };
        (folder.nodes()[*index].light, was_down(folder, about, *index), cuts, *index)
    });
    Ok(holders)
}

fn was_down(folder: &Folder, about: &About, index: NodeId) -> bool {
    let name = &folder.nodes()[index].name;
    about.contents.iter().any(|it| it.paused.contains(name) || it.stopped.contains(name))
}

/// Gives the node `index` the same cut links as `model`.
fn copy_cuts(folder: &Folder, faults: &mut BTreeMap<NodeId, Faults>, model: NodeId, index: NodeId) {
    let Faults { cut, cut_external, lost_to, lost_from, .. } = faults[&model].clone();
    for list in faults.values_mut().flat_map(cut_lists) {
        if list.contains(&folder.nodes()[model].peer_id) {
            list.push(folder.nodes()[index].peer_id.clone());
        }
    }
    faults.insert(index, Faults { cut, cut_external, lost_to, lost_from, ..Faults::default() });
}

/// Writes the faults of the current nodes, without the faults of links to removed nodes.
fn write_present_faults(
    folder: &Folder,
    dir: &Path,
    faults: BTreeMap<NodeId, Faults>,
) -> Result<(), LocalnetError> {
    let is_present = |id: &String| folder.nodes().find_id(id).is_some();
    for (index, mut own) in faults {
        let Some(node) = folder.nodes().get(index) else { continue };
        own.links.retain(|id, _| is_present(id));
        own.retain_cuts(is_present);
        let path = dir.join(faults_name(node));
        fault_files::write(&path, &own).map_err(|error| LocalnetError::io(&path, error))?;
    }
    Ok(())
}

fn store_in(folder: &Folder, dir: &Path, index: NodeId) -> PathBuf {
    dir.join(store_name(&folder.nodes()[index]))
}

/// Returns the lists of peer ids to which a node's links are cut, in both directions or in one.
const fn cut_lists(faults: &mut Faults) -> [&mut Vec<String>; 3] {
    [&mut faults.cut, &mut faults.lost_to, &mut faults.lost_from]
}
