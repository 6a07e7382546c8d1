//! Operations on the stores of stopped nodes, for snapshots: verifying stores, finding what a
//! revert drops, and removing other nodes' addresses from copies.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use synod_consensus::Record as ReplicaRecord;
use synod_consensus::eras::ERA_KEY;
use synod_ledger::{Block, BlockId, Height, Tx, TxId};
use synod_machine::{Bytes, Key};
use synod_node::api::DROPPED;
use synod_node::config::{load_genesis, stake_key};
use synod_node::net::public_key_of;
use synod_node::store::{Store, StoreError, StoreIdentity, Write, wait_unlocked};
use synod_peer::{Record, codec};

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::manifest::MANIFEST;
use crate::folder::names::STORE;
use crate::folder::snapshots::store_name;
use crate::folder::{Folder, files};

/// Checks that each store in `dir` belongs to its node and has no damaged page. Returns the blocks
/// in these stores.
pub(crate) fn verify_stores(
    folder: &Folder,
    dir: &Path,
) -> Result<BTreeSet<(BlockId, Height)>, LocalnetError> {
    let chain = folder.chain()?;
    let mut blocks = BTreeSet::from([(chain.id(), Height::GENESIS)]);
    for (index, path) in stores_in(folder, dir) {
        blocks.extend(open_store(folder, index, path, Store::verify)?.blocks);
    }
    Ok(blocks)
}

/// Makes each copied store in `dir` one durable file without a log.
pub(crate) fn close_stores(folder: &Folder, dir: &Path) -> Result<(), LocalnetError> {
    for (index, path) in stores_in(folder, dir) {
        let owner = store_owner(folder, index)?;
        Store::close_copy(&path, &owner).map_err(|error| failure(&path, &error))?;
    }
    Ok(())
}

/// Returns the transactions and files that a revert to the snapshot in `dir` drops. Each block that
/// is missing from any of the snapshot's stores is written to every node's [`DROPPED`] folder, for
/// readers of events. All nodes must be stopped. `pending` is what their mempools last had.
pub(crate) fn record_dropped(
    folder: &Folder,
    dir: &Path,
    pending: BTreeSet<TxId>,
) -> Result<Dropped, LocalnetError> {
    let mut saved = Vec::new();
    for (index, entry) in folder.nodes().iter() {
        saved.push(open_store(folder, index, dir.join(store_name(entry)), Store::preview)?);
    }
    let mut blocks = BTreeMap::new();
    let mut payments = pending;
    let mut files = BTreeSet::new();
    for index in folder.indices() {
        // A damaged store must not prevent the revert that replaces it.
        let Ok(store) =
            open_store(folder, index, folder.data_path(index).join(STORE), Store::preview)
        else {
            continue;
        };
        for id in store.blocks.keys() {
            if !blocks.contains_key(id) && !saved.iter().all(|saved| saved.blocks.contains_key(id))
            {
                blocks.extend(store.block(*id).map(|block| (*id, block)));
            }
        }
        payments.extend(store.acknowledged);
        files.extend(store.files);
    }
    for index in folder.indices() {
        let dir = folder.data_path(index).join(DROPPED);
        files::create_dir(&dir)?;
        for (id, block) in &blocks {
            let written = fs::write(dir.join(id.to_string()), codec::encode_block(block));
            written.map_err(|error| LocalnetError::io(&dir, error))?;
        }
    }
    payments.extend(blocks.values().flat_map(Block::payments).map(Tx::id));
    let mut transactions = Vec::from_iter(payments);
    for saved in &saved {
        transactions = saved.unknown(transactions)?;
        files.retain(|file| !saved.files.contains(file));
    }
    Ok(Dropped { transactions, files: files.into_iter().map(|(name, _)| name).collect() })
}

/// Removes the addresses of other nodes from a copy of a node's store. These addresses lead to the
/// original network, whose nodes have the same keys as the nodes of the copied network.
pub(crate) fn forget_contacts(
    folder: &Folder,
    index: NodeId,
    copy: PathBuf,
) -> Result<(), LocalnetError> {
    let copy = open_store(folder, index, copy, Store::open)?;
    let writes: Vec<Write> = copy.contacts.iter().map(|&key| Write::Delete { key }).collect();
    copy.store.commit(&writes).map_err(|error| failure(&copy.path, &error))
}

/// Whether a stopped node has a store of another chain; `None` if the store cannot be read.
pub(crate) fn has_store_of_other_chain(folder: &Folder, index: NodeId) -> Option<bool> {
    let path = folder.data_path(index).join(STORE);
    match PeerStore::open(&path, &store_owner(folder, index).ok()?, Store::preview) {
        Ok(_) => Some(false),
        Err(StoreError::OtherNetwork { .. }) => Some(true),
        Err(_) => None,
    }
}

/// The height of a stopped node's highest header, if its store can be read.
pub(crate) fn stored_height(folder: &Folder, index: NodeId) -> Option<Height> {
    height_in(folder, index, &folder.data_path(index))
}

fn height_in(folder: &Folder, index: NodeId, data: &Path) -> Option<Height> {
    open_store(folder, index, data.join(STORE), Store::preview).ok()?.blocks.into_values().max()
}

/// Lowers the height below which a node must not mint to the greatest one that the stores have now.
/// A snapshot may be from before the node got its key. `data_path` gives each node's data folder.
pub(crate) fn lower_stake_heights(
    folder: &Folder,
    data_path: impl Fn(NodeId) -> PathBuf,
) -> Result<(), LocalnetError> {
    let chain_id = &folder.description().chain.id;
    let nodes = Vec::from_iter(folder.nodes().iter().map(|(index, _)| (index, data_path(index))));
    let highest = LazyCell::new(|| {
        let heights = nodes.iter().filter_map(|(index, data)| height_in(folder, *index, data));
        heights.max().unwrap_or(Height::GENESIS)
    });
    for (_, data) in &nodes {
        if stake_key::read_height(data, chain_id).is_some_and(|height| height > *highest) {
            let lowered = stake_key::encode_height(chain_id, *highest);
            files::write(&data.join(stake_key::HEIGHT_FILE), lowered.as_bytes())?;
        }
    }
    Ok(())
}

/// The stores in a snapshot's folder, each with the index of its node.
fn stores_in(folder: &Folder, dir: &Path) -> Vec<(NodeId, PathBuf)> {
    let paths = folder.nodes().ever().map(|(index, node)| (index, dir.join(store_name(node))));
    paths.filter(|(_, path)| path.exists()).collect()
}

/// Returns the node's public key, which identifies the owner of its store.
pub(crate) fn public_key(folder: &Folder, index: NodeId) -> Result<Bytes<32>, LocalnetError> {
    let node = &folder.nodes()[index];
    let key = node.peer_id.parse().ok().and_then(|peer| public_key_of(&peer)).map(Bytes);
    key.ok_or_else(|| LocalnetError::Check {
        what: format!("the `peer_id` of {} in {MANIFEST} is invalid", node.name),
    })
}

/// Opens a store of a node.
pub(super) fn open_store(
    folder: &Folder,
    index: NodeId,
    path: PathBuf,
    open: fn(&Path, &StoreIdentity) -> Result<Store, StoreError>,
) -> Result<PeerStore, LocalnetError> {
    PeerStore::open(&path, &store_owner(folder, index)?, open)
        .map_err(|error| failure(&path, &error))
}

fn store_owner(folder: &Folder, index: NodeId) -> Result<StoreIdentity, LocalnetError> {
    let genesis = load_genesis(&folder.genesis_path())?;
    let peer = public_key(folder, index)?;
    Ok(StoreIdentity::new(&genesis, peer))
}

/// What a revert deletes.
pub(crate) struct Dropped {
    pub(crate) transactions: Vec<TxId>,
    /// The names of shared files.
    pub(crate) files: Vec<String>,
}

/// An open store, with an index of its hot records.
pub(super) struct PeerStore {
    store: Store,
    path: PathBuf,
    /// The transactions that the node's user has submitted.
    acknowledged: BTreeSet<TxId>,
    /// The blocks whose headers are in the store.
    pub(super) blocks: BTreeMap<BlockId, Height>,
    contacts: Vec<Key>,
    /// The name and the hash of each shared file.
    files: BTreeSet<(String, Bytes<32>)>,
    /// The keys of the records that the node's user has submitted: transactions and shared files.
    entrusted: Vec<Key>,
    /// The keys of the engine's own records, such as the node's votes.
    engine: Vec<Key>,
}

impl PeerStore {
    fn open(
        path: &Path,
        owner: &StoreIdentity,
        open: fn(&Path, &StoreIdentity) -> Result<Store, StoreError>,
    ) -> Result<Self, StoreError> {
        Self::read(wait_unlocked(|| open(path, owner))?, path)
    }

    fn read(store: Store, path: &Path) -> Result<Self, StoreError> {
        let mut acknowledged = BTreeSet::new();
        let mut blocks = BTreeMap::new();
        let mut contacts = Vec::new();
        let mut entrusted = Vec::new();
        let mut engine = Vec::new();
        for record in store.hot_of_peer()? {
            match record {
                (key, Record::Neighbours(_)) => contacts.push(key),
                (key, Record::Replica(ReplicaRecord::Header(stored))) => {
                    _ = blocks.insert(BlockId(key.name), stored.header.height)
                }
                (key, Record::Replica(ReplicaRecord::Payment(tx))) => {
                    acknowledged.insert(tx.id());
                    entrusted.push(key);
                }
                (key, Record::Discovery(_)) => entrusted.push(key),
                (key, Record::Replica(record)) => {
                    use ReplicaRecord::{Agreement, Other, Signed};
                    if key != ERA_KEY && matches!(record, Agreement(_) | Other(_) | Signed(_)) {
                        engine.push(key);
                    }
                }
            }
        }
        let files = store.files()?.into_iter().map(|it| (it.name.as_str().to_owned(), it.hash));
        let files = files.collect::<BTreeSet<_>>();
        let path = path.to_owned();
        Ok(Self { store, path, acknowledged, blocks, contacts, files, entrusted, engine })
    }

    /// Turns this copy into the store of another node. Only the chain and its time are kept.
    pub(super) fn give_to(self, peer: &Bytes<32>) -> Result<(), LocalnetError> {
        let failed = |error| failure(&self.path, &error);
        let pieces = self.store.piece_keys().map_err(failed)?;
        let own = [self.contacts, self.entrusted, self.engine, pieces].concat();
        let writes: Vec<Write> = own.into_iter().map(|key| Write::Delete { key }).collect();
        self.store.commit(&writes).map_err(failed)?;
        self.store.give_to(peer).map_err(failed)
    }

    /// Copies the submitted transactions and the shared files from `other` into this store.
    pub(super) fn inherit(&self, other: &Self) -> Result<(), LocalnetError> {
        let unread = |error| failure(&other.path, &error);
        let pieces = other.store.piece_keys().map_err(unread)?;
        for keys in pieces.chunks(PIECES_PER_COMMIT).chain([&other.entrusted[..]]) {
            let mut writes = Vec::new();
            for &key in keys {
                let bytes = other.store.get(&key).map_err(unread)?;
                writes.extend(bytes.map(|bytes| Write::Put { key, bytes }));
            }
            self.store.commit(&writes).map_err(|error| failure(&self.path, &error))?;
        }
        Ok(())
    }

    /// Returns a block, if it can be read. A node stores only the headers of some branches.
    fn block(&self, id: BlockId) -> Option<Block> {
        let record = self.store.record_of_peer(&ReplicaRecord::body_key(id)).ok()??;
        if let Record::Replica(ReplicaRecord::Body(block)) = record { Some(block) } else { None }
    }

    /// Returns the transactions in `payments` that were not submitted to this node and are in none
    /// of its blocks.
    fn unknown(&self, payments: Vec<TxId>) -> Result<Vec<TxId>, LocalnetError> {
        let mut unknown = Vec::new();
        for id in payments.into_iter().filter(|id| !self.acknowledged.contains(id)) {
            if self.store.tx_blocks(&id.0).map_err(|error| failure(&self.path, &error))?.is_empty()
            {
                unknown.push(id);
            }
        }
        Ok(unknown)
    }
}

/// The number of file pieces per commit. This bounds the memory needed to copy shared files.
const PIECES_PER_COMMIT: usize = 64;

fn failure(path: &Path, error: &StoreError) -> LocalnetError {
    LocalnetError::Check { what: format!("{}: {error}", path.display()) }
}
