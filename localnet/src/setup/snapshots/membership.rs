//! Fits the copy of a snapshot to the nodes that its network has now.
//!
//! A return changes no membership, because the name of a removed node is never used again. A node
//! that was added since gets the chain and the cut links of a saved node. The transactions and
//! files of a node that was removed since go to one that stays.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_collections::SharedSort;
use synod_ledger::Height;
use synod_node::api::types::Faults;
use synod_node::fault_files;
use synod_node::store::Store;

use super::folder::{About, copy_file, faults_name, store_name};
use crate::control::faults;
use crate::description::Validators;
use crate::error::LocalnetError;
use crate::nodes::network::Network;
use crate::setup::files::remove;

impl Network {
    /// The present nodes that a snapshot lacks.
    pub(super) fn added_since(&self, about: &About) -> Vec<usize> {
        let saved = self.saved_nodes(about);
        self.indices().into_iter().filter(|index| !saved.contains(index)).collect()
    }

    /// The nodes of a snapshot that the network no longer has.
    pub(super) fn removed_since(&self, about: &About) -> Vec<usize> {
        self.saved_nodes(about).into_iter().filter(|it| !self.nodes().contains(*it)).collect()
    }

    /// Makes `folder` hold the stores and faults of exactly the present nodes. `validators` are
    /// those of the snapshot's era.
    pub(super) fn fit_to_nodes(
        &self,
        folder: &Path,
        about: &About,
        validators: &Validators,
    ) -> Result<(), LocalnetError> {
        let added = self.added_since(about);
        let removed = self.removed_since(about);
        if added.is_empty() && removed.is_empty() {
            return Ok(());
        }
        let mut faults = BTreeMap::new();
        for index in self.saved_nodes(about) {
            faults.insert(index, faults::read(&folder.join(faults_name(&self.nodes()[index])))?);
        }
        let holders = self.holders_of_tip(folder, about, &faults, validators)?;
        let model = *holders.first().expect("a checked snapshot has its tip");
        let mut heirs = Vec::from_iter(holders.iter().chain(&added).copied());
        heirs.retain(|index| self.nodes().contains(*index));
        if heirs.is_empty() {
            let what = format!(
                "its last block is in the store of {}, which was removed, and of no present node; \
                 run `synod node add`, and the new node will get it",
                self.nodes()[model].name
            );
            return Err(LocalnetError::Check { what });
        }
        for &index in &added {
            let path = self.store_in(folder, index);
            copy_file(&self.store_in(folder, model), &path)?;
            self.open_store(model, path, Store::open)?.give_to(&self.public_key(index)?)?;
            self.copy_cuts(&mut faults, model, index);
        }
        heirs.extend(self.indices());
        for &index in &removed {
            // Transactions stay on their side of a partition, if a node is left there.
            let is_cut = |heir: usize| faults[&index].cut.contains(&self.nodes()[heir].peer_id);
            let heir = heirs.iter().min_by_key(|it| (self.was_down(about, **it), is_cut(**it)));
            let heir = *heir.expect("a network has a node");
            let path = self.store_in(folder, index);
            let own = self.open_store(index, path.clone(), Store::preview)?;
            self.open_store(heir, self.store_in(folder, heir), Store::open)?.inherit(&own)?;
            remove(&path)?;
        }
        self.write_present_faults(folder, faults)?;
        self.close_stores(folder)
    }

    /// The saved nodes that have the snapshot's tip. The first is on the side on which commands
    /// acted: that of the first running node, or with validators the largest.
    fn holders_of_tip(
        &self,
        folder: &Path,
        about: &About,
        faults: &BTreeMap<usize, Faults>,
        validators: &Validators,
    ) -> Result<Vec<usize>, LocalnetError> {
        let mut holders = Vec::new();
        for index in self.saved_nodes(about) {
            let store = self.open_store(index, self.store_in(folder, index), Store::preview)?;
            if about.snapshot.height == Height::GENESIS
                || store.blocks.contains_key(&about.snapshot.tip)
            {
                holders.push(index);
            }
        }
        holders.shared_sort_by_key(|index| {
            let cuts = if validators.is_empty() { 0 } else { faults[index].cut.len() };
            (self.was_down(about, *index), cuts, *index)
        });
        Ok(holders)
    }

    fn was_down(&self, about: &About, index: usize) -> bool {
        let name = &self.nodes()[index].name;
        about.contents.iter().any(|it| it.paused.contains(name) || it.stopped.contains(name))
    }

    /// Cuts the node `index` off from all from which `model` is cut off.
    fn copy_cuts(&self, faults: &mut BTreeMap<usize, Faults>, model: usize, index: usize) {
        let Faults { cut, lost_to, lost_from, .. } = faults[&model].clone();
        for list in faults.values_mut().flat_map(cut_lists) {
            if list.contains(&self.nodes()[model].peer_id) {
                list.push(self.nodes()[index].peer_id.clone());
            }
        }
        faults.insert(index, Faults { cut, lost_to, lost_from, ..Faults::default() });
    }

    /// Writes the faults without those of links to removed nodes.
    fn write_present_faults(
        &self,
        folder: &Path,
        faults: BTreeMap<usize, Faults>,
    ) -> Result<(), LocalnetError> {
        let is_present = |id: &String| self.nodes().find_id(id).is_some();
        for (index, mut own) in faults {
            let Some(node) = self.nodes().get(index) else { continue };
            own.links.retain(|id, _| is_present(id));
            for list in cut_lists(&mut own) {
                list.retain(is_present);
            }
            let path = folder.join(faults_name(node));
            fault_files::write(&path, &own).map_err(|error| LocalnetError::io(&path, error))?;
        }
        Ok(())
    }

    fn store_in(&self, folder: &Path, index: usize) -> PathBuf {
        folder.join(store_name(&self.nodes()[index]))
    }
}

/// The lists of peers to which a node's links are cut, in both directions or in one.
const fn cut_lists(faults: &mut Faults) -> [&mut Vec<String>; 3] {
    [&mut faults.cut, &mut faults.lost_to, &mut faults.lost_from]
}
