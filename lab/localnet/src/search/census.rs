//! Counts the provider records that move when nodes are added or removed, by comparing what each
//! node stores before and after.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use serde::Serialize;
use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_node::api::types::{RecordRef, StoredRecords};

use crate::description::NodeId;
use crate::network::Network;

/// The records in synod's own DHTs at one time.
#[derive(Debug, Default)]
pub struct Census {
    /// The records of each node that answered, keyed by DHT and then by node index.
    stores: BTreeMap<OverlayKind, BTreeMap<NodeId, StoredRecords>>,
    /// The index that the next new node gets.
    index_end: usize,
    replicas: usize,
}

/// How many records of a DHT have moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct MovedRecords {
    /// The DHT.
    pub overlay: OverlayKind,
    /// The number of distinct records before the change.
    pub records: usize,
    /// How many of those records are now on a node that lacked them before.
    pub moved: usize,
}

/// Asks the running nodes which records they store.
pub async fn record_census(network: &Network) -> Census {
    if !network.has_overlays() {
        return Census::default();
    }
    let mut census = Census {
        stores: BTreeMap::new(),
        index_end: network.nodes().index_end(),
        replicas: network.description().overlays_config().replica_count().into(),
    };
    let ready = network.ready(&network.within_reach(&network.indices()));
    let ask = |index| async move { (index, network.client(index).stored_records().await) };
    for (index, answer) in join_all(ready.into_iter().map(ask)).await {
        for store in answer.unwrap_or_default() {
            census.stores.entry(store.overlay).or_default().insert(index, store);
        }
    }
    census
}

impl Census {
    /// Counts the records that have moved since an earlier census, for each DHT in both censuses.
    pub fn moved_since(&self, earlier: &Self) -> Vec<MovedRecords> {
        let mut all = Vec::new();
        for (&overlay, stores) in &self.stores {
            let Some(before) = earlier.stores.get(&overlay) else { continue };
            let known = BTreeSet::from_iter(before.values().flat_map(|store| &store.records));
            let mut moved: BTreeSet<&RecordRef> = BTreeSet::new();
            for (index, store) in stores {
                let old: &[RecordRef] = match before.get(index) {
                    Some(old) => &old.records,
                    None if index.0 >= earlier.index_end => &[],
                    // This node is missing from the earlier census, so its old records are unknown.
                    None => continue,
                };
                let gained = store.records.iter().filter(|it| old.binary_search(it).is_err());
                moved.extend(gained.filter(|it| known.contains(it) && !self.is_cached(store, it)));
            }
            all.push(MovedRecords { overlay, records: known.len(), moved: moved.len() });
        }
        all
    }

    /// Whether a record is only a copy that a Kademlia search has cached along its path.
    fn is_cached(&self, store: &StoredRecords, record: &RecordRef) -> bool {
        let distance = |store: &StoredRecords| Id::from(store.id).xor(record.key.into());
        let closer =
            self.stores[&store.overlay].values().filter(|it| distance(it) < distance(store));
        store.overlay == OverlayKind::KademliaLab && closer.count() >= self.replicas
    }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    /// A census of nodes, each given as its index and its keys. A node's id is made from its index.
    fn census(overlay: OverlayKind, nodes: &[(u8, &[u8])]) -> Census {
        let record = |key: &u8| RecordRef { key: Bytes([*key; 32]), publisher: Bytes::ZERO };
        let stores = nodes.iter().map(|&(index, keys)| {
            let records = keys.iter().map(record).collect();
            (NodeId(index.into()), StoredRecords { overlay, id: Bytes([index; 32]), records })
        });
        Census { stores: [(overlay, stores.collect())].into(), index_end: 3, replicas: 1 }
    }

    #[test]
    fn new_records_cached_copies_and_nodes_that_were_silent_do_not_count() {
        for (overlay, moved) in [(OverlayKind::Chord, 2), (OverlayKind::KademliaLab, 1)] {
            let before = census(overlay, &[(0, &[0, 2]), (1, &[1, 3])]);
            let after = census(overlay, &[(0, &[0, 2]), (1, &[1]), (2, &[2]), (3, &[0, 3, 7])]);
            assert_eq!(after.moved_since(&before), [MovedRecords { overlay, records: 4, moved }]);
        }
    }
}
