//! What snapshots need from the stores of stopped nodes: whether they are whole, what a return
//! drops, and copies that know no addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use synod_collections::Collect;
use synod_consensus::Record as ReplicaRecord;
use synod_ledger::{Block, BlockId, Height, Tx, TxId};
use synod_machine::{Bytes, Key};
use synod_node::api::DROPPED;
use synod_node::config::load_genesis;
use synod_node::net::public_key_of;
use synod_node::store::{Store, StoreError, StoreIdentity, Write, log_paths};
use synod_peer::{Record, codec};

use super::STORE;
use super::folder::store_name;
use crate::error::LocalnetError;
use crate::nodes::network::{Network, POLL};
use crate::setup::files;
use crate::setup::manifest::MANIFEST;

impl Network {
    /// Checks that `folder` has a store of each node, with every page as it was written. Returns
    /// the blocks that they have.
    pub(super) fn verify_stores(
        &self,
        folder: &Path,
    ) -> Result<BTreeSet<(BlockId, Height)>, LocalnetError> {
        let chain = self.chain()?;
        let mut blocks = [(chain.id(), Height::GENESIS)].collect_set();
        for (index, entry) in self.peers().iter().enumerate() {
            let store = self.open_store(index, folder.join(store_name(entry)), Store::verify)?;
            blocks.extend(store.blocks);
        }
        Ok(blocks)
    }

    /// Opens and closes the copied stores in `folder`, so that each is one file without a log.
    pub(super) fn close_stores(&self, folder: &Path) -> Result<(), LocalnetError> {
        self.peers().iter().enumerate().try_for_each(|(index, entry)| {
            let path = folder.join(store_name(entry));
            drop(self.open_store(index, path.clone(), Store::open)?);
            if log_paths(&path).iter().any(|log| log.exists()) {
                let what = format!("{} cannot be written; is the disk full?", path.display());
                return Err(LocalnetError::Check { what });
            }
            Ok(())
        })
    }

    /// Returns the transactions that nodes have and that the snapshot in `folder` lacks. Writes the
    /// blocks that a node will lack to the folder [`DROPPED`] of all nodes, for readers of events.
    /// No node may run.
    pub(super) fn record_dropped(&self, folder: &Path) -> Result<Vec<TxId>, LocalnetError> {
        let mut saved = Vec::new();
        for (index, entry) in self.peers().iter().enumerate() {
            saved.push(self.open_store(index, folder.join(store_name(entry)), Store::preview)?);
        }
        let mut blocks = BTreeMap::new();
        let mut payments = BTreeSet::new();
        for index in self.indices() {
            // A damaged store must not prevent the return that replaces it.
            let Ok(store) =
                self.open_store(index, self.data_path(index).join(STORE), Store::preview)
            else {
                continue;
            };
            for id in store.blocks.keys() {
                if !blocks.contains_key(id)
                    && !saved.iter().all(|saved| saved.blocks.contains_key(id))
                {
                    blocks.extend(store.block(*id).map(|block| (*id, block)));
                }
            }
            payments.extend(store.acknowledged);
        }
        for index in self.indices() {
            let folder = self.data_path(index).join(DROPPED);
            files::create_dir(&folder)?;
            for (id, block) in &blocks {
                let written = fs::write(folder.join(id.to_string()), codec::encode_block(block));
                written.map_err(|error| LocalnetError::io(&folder, error))?;
            }
        }
        payments.extend(blocks.values().flat_map(Block::payments).map(Tx::id));
        saved
            .iter()
            .try_fold(payments.into_iter().collect(), |payments, saved| saved.unknown(payments))
    }

    /// Removes the addresses of other nodes from a copy of a node's store. They lead to the
    /// original network, whose nodes have the same keys as those that the copy looks for.
    pub(crate) fn forget_contacts(&self, index: usize, copy: PathBuf) -> Result<(), LocalnetError> {
        let copy = self.open_store(index, copy, Store::open)?;
        let writes: Vec<Write> = copy.contacts.iter().map(|&key| Write::Delete { key }).collect();
        copy.store.commit(&writes).map_err(|error| failure(&copy.path, &error))
    }

    /// Opens a store of a node.
    fn open_store(
        &self,
        index: usize,
        path: PathBuf,
        open: fn(&Path, &StoreIdentity) -> Result<Store, StoreError>,
    ) -> Result<PeerStore, LocalnetError> {
        let genesis = load_genesis(&self.genesis_path())?;
        let entry = &self.peers()[index];
        let peer = entry.peer_id.parse().ok().and_then(|peer| public_key_of(&peer)).map(Bytes);
        let peer = peer.ok_or_else(|| LocalnetError::Check {
            what: format!("the `peer_id` of {} in {MANIFEST} is invalid", entry.name),
        })?;
        let owner = StoreIdentity { chain: genesis.name.clone(), genesis: genesis.digest(), peer };
        let deadline = Instant::now() + UNLOCK_TIME_MAX;
        loop {
            match open(&path, &owner).and_then(|store| PeerStore::read(store, &path)) {
                Err(StoreError::Locked) if Instant::now() < deadline => {
                    std::thread::sleep(POLL / 10)
                }
                opened => return opened.map_err(|error| failure(&path, &error)),
            }
        }
    }
}

/// A killed process leaves the list of processes before its last thread has released its files.
const UNLOCK_TIME_MAX: Duration = Duration::from_secs(10);

/// An open store, and what its hot records name.
struct PeerStore {
    store: Store,
    path: PathBuf,
    /// The transactions that the node's user has submitted.
    acknowledged: BTreeSet<TxId>,
    /// The blocks whose headers it has.
    blocks: BTreeMap<BlockId, Height>,
    contacts: Vec<Key>,
}

impl PeerStore {
    fn read(store: Store, path: &Path) -> Result<Self, StoreError> {
        let mut acknowledged = BTreeSet::new();
        let mut blocks = BTreeMap::new();
        let mut contacts = Vec::new();
        for record in store.hot_of_peer()? {
            match record {
                (key, Record::Neighbours(_)) => contacts.push(key),
                (key, Record::Replica(ReplicaRecord::Header(stored))) => {
                    _ = blocks.insert(BlockId(key.name), stored.header.height)
                }
                (_, Record::Replica(ReplicaRecord::Payment(tx))) => {
                    _ = acknowledged.insert(tx.id())
                }
                (_, Record::Discovery(_) | Record::Replica(_)) => {}
            }
        }
        Ok(Self { store, path: path.to_owned(), acknowledged, blocks, contacts })
    }

    /// A block, if it can be read. Of some branches, a node has the headers only.
    fn block(&self, id: BlockId) -> Option<Block> {
        let record = self.store.record_of_peer(&ReplicaRecord::body_key(id)).ok()??;
        if let Record::Replica(ReplicaRecord::Body(block)) = record { Some(block) } else { None }
    }

    /// Those of the `payments` that were neither submitted to this node nor are in one of its
    /// blocks.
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

fn failure(path: &Path, error: &StoreError) -> LocalnetError {
    LocalnetError::Check { what: format!("{}: {error}", path.display()) }
}
