//! The transactions and files that must survive.
//!
//! One leaves the model only if a command names it as lost or dropped, or if the test itself
//! destroys its last copy.

use std::collections::{BTreeMap, BTreeSet};

use super::Node;
use crate::outside::{get, list};

#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    transactions: BTreeMap<String, Holders>,
    /// The node that has each file.
    files: BTreeMap<String, String>,
}

/// The nodes that had a transaction when they were last asked.
#[derive(Clone, Debug, Default)]
struct Holders {
    on_disk: BTreeSet<String>,
    in_memory: BTreeSet<String>,
    /// Whether the test has destroyed a store that had it. Until then, nothing excuses its loss.
    has_lost_store: bool,
}

impl Model {
    pub(super) fn add_transaction(&mut self, id: &str, node: &str) {
        self.transactions.entry(id.to_owned()).or_default().on_disk.insert(node.to_owned());
    }

    pub(super) fn add_file(&mut self, name: &str, node: &str) {
        self.files.insert(name.to_owned(), node.to_owned());
    }

    pub(super) fn transactions(&self) -> Vec<String> {
        self.transactions.keys().cloned().collect()
    }

    pub(super) fn files(&self) -> Vec<String> {
        self.files.keys().cloned().collect()
    }

    pub(super) fn has_files(&self) -> bool {
        !self.files.is_empty()
    }

    /// Forgets the items that a command's `report` of its losses names.
    pub(super) fn forget_named(&mut self, report: &str) {
        self.transactions.retain(|id, _| !report.contains(id));
        self.files.retain(|name, _| !report.contains(name));
    }

    /// Forgets what only this node had on its disk. `node remove --force` names the node whose data
    /// it gives up if it cannot list the items.
    pub(super) fn give_up(&mut self, node: &str) {
        self.transactions.retain(|_, holders| !holders.on_disk.iter().eq([node]));
        self.files.retain(|_, holder| holder != node);
    }

    /// The test destroys a node's store and its memory. `nodes` are all, just before that.
    pub(super) fn destroy_store(&mut self, node: &str, nodes: &[Node]) {
        self.files.retain(|_, holder| holder != node);
        self.destroy(nodes, |holders| {
            let was_on_disk = holders.on_disk.remove(node);
            holders.has_lost_store |= was_on_disk;
            holders.in_memory.remove(node) || was_on_disk
        });
    }

    /// The test ends the processes of some nodes.
    pub(super) fn destroy_memory(&mut self, ended: &[String], nodes: &[Node]) {
        self.destroy(nodes, |holders| {
            let count = holders.in_memory.len();
            holders.in_memory.retain(|node| !ended.contains(node));
            holders.in_memory.len() < count
        });
    }

    /// `remove` returns whether it has destroyed a copy. A transaction that had none before was
    /// lost by synod, and stays in the model.
    fn destroy(&mut self, nodes: &[Node], remove: impl Fn(&mut Holders) -> bool) {
        self.observe(nodes);
        self.transactions.retain(|_, holders| {
            let had_copy = remove(holders);
            let is_gone = holders.on_disk.is_empty() && holders.in_memory.is_empty();
            !(had_copy && is_gone && holders.has_lost_store)
        });
    }

    /// Asks the running full nodes what they hold. A light client holds what it has acknowledged.
    fn observe(&mut self, nodes: &[Node]) {
        for holders in self.transactions.values_mut() {
            holders.on_disk.retain(|name| nodes.iter().any(|node| node.name == *name));
            holders.in_memory.clear();
        }
        for node in nodes.iter().filter(|node| !node.is_light) {
            let Some(api) = &node.api else { continue };
            let mempool = get(api, "/v1/mempool");
            for (id, holders) in &mut self.transactions {
                let entry = list(&mempool["entries"]).iter().find(|entry| entry["id"] == **id);
                // A confirmed transaction is in the node's store, perhaps a moment later.
                let is_confirmed =
                    || get(api, &format!("/v1/transactions/{id}"))["status"] == "confirmed";
                if entry.map_or_else(is_confirmed, |entry| entry["pinned"] == true) {
                    holders.on_disk.insert(node.name.clone());
                } else {
                    holders.on_disk.remove(&node.name);
                    holders.in_memory.extend(entry.map(|_| node.name.clone()));
                }
            }
        }
    }

    /// The transactions that some running full node has confirmed.
    pub(super) fn confirmed(&self, nodes: &[Node]) -> BTreeSet<String> {
        let full = nodes.iter().filter(|node| !node.is_light);
        let apis = Vec::from_iter(full.filter_map(|node| node.api.as_ref()));
        let is_confirmed = |id: &&String| {
            let path = format!("/v1/transactions/{id}");
            apis.iter().any(|api| get(api, &path)["status"] == "confirmed")
        };
        self.transactions.keys().filter(is_confirmed).cloned().collect()
    }
}
