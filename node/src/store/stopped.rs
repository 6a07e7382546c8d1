//! The store of a node that does not run: how the node opens it, and what a switch does with it.
//!
//! A switch does all this before its commit point. So each change is atomic, can be repeated, and
//! leaves a store with which the old era could go on.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use synod_consensus::engine::Makers;
use synod_consensus::eras::{self, StoreSummary};
use synod_consensus::{Chain, Record as ReplicaRecord};
use synod_ledger::{Address, Amount, Block, BlockId, Tx, TxId};
use synod_machine::{Bytes, Effect, Key, wire};
use synod_peer::{Record, codec};

use super::{FILE, Store, StoreError, StoreIdentity, Write, decode, draft, files};
use crate::net::Identity;
use crate::{damage_report, driver};

/// The store in a node's data folder. Each method opens it anew.
#[derive(Clone, Debug)]
pub struct StoppedStore {
    data: PathBuf,
    chain: Arc<Chain>,
    owner: StoreIdentity,
}

/// Blocks on their way from one store to another, parents first and in hexadecimal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockBatch(Vec<String>);

impl BlockBatch {
    /// The number of blocks.
    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether it has no block.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl StoppedStore {
    /// The store in the folder `data` of the node with the public key `peer`. It need not exist.
    pub fn new(data: &Path, chain: Arc<Chain>, peer: Bytes<32>) -> Self {
        Self { data: data.to_owned(), owner: StoreIdentity::new(chain.genesis(), peer), chain }
    }

    /// Opens the store for writing, or [creates](Self::create) it. It is an error if the store is
    /// in an era that the chain lacks.
    pub fn open(&self) -> Result<Store, StoreError> {
        let path = self.path();
        // The damage may lie in a page that a start does not read.
        if damage_report::exists(&self.data) && path.exists() {
            Store::verify(&path, &self.owner)?;
        }
        let store = Store::open_or_create(&path, &self.owner, &self.first_writes())?;
        eras::stored_era(&self.chain, replica_record(&store, &eras::ERA_KEY)?.as_ref())?;
        Ok(store)
    }

    /// Creates the store if it is missing.
    ///
    /// If the node's key has been used, an earlier store was lost. A validator or staker then gets
    /// a marker that prevents it from contradicting what it signed before. The marker holds for the
    /// chain's current era only, so the node votes again in the next.
    pub fn create(&self) -> Result<(), StoreError> {
        let path = self.path();
        if files::is_absent(&path)? {
            draft::create_or_upgrade(&path, &self.owner, &self.first_writes())?;
        }
        files::open_folder(&path)?.sync_all().map_err(StoreError::from_io)
    }

    /// What the store has of the chain, or `None` if there is no store. Changes nothing.
    pub fn summary(&self, is_light: bool) -> Result<Option<StoreSummary>, StoreError> {
        if files::is_absent(&self.path())? {
            return Ok(None);
        }
        self.summarise(&self.preview()?, is_light).map(Some)
    }

    /// The stakes after a block that the node has connected, or `None` if it has pruned the way
    /// there. Changes nothing.
    pub fn stakes_after(&self, id: BlockId) -> Result<Option<Vec<(Address, Amount)>>, StoreError> {
        if files::is_absent(&self.path())? {
            return Ok(eras::stakes_after(&self.chain, id, &mut std::iter::empty(), &mut |_| None));
        }
        let store = self.preview()?;
        let mut hot = chain_records(&store)?.into_iter();
        let mut failure = None;
        let mut read = |key| replica_record(&store, &key).map_err(|it| failure = Some(it)).ok()?;
        let stakes = eras::stakes_after(&self.chain, id, &mut hot, &mut read);
        failure.map_or(Ok(stakes), Err)
    }

    /// Whether the store has a block's body, which the node may have pruned.
    pub fn has_body(&self, id: &BlockId) -> Result<bool, StoreError> {
        Ok(self.preview()?.get(&ReplicaRecord::body_key(*id))?.is_some())
    }

    /// Reads the blocks `ids` in order, until one is missing or the batch is full.
    pub fn read_blocks(&self, ids: &[BlockId]) -> Result<BlockBatch, StoreError> {
        let store = self.preview()?;
        let mut blocks = Vec::new();
        let mut bytes = 0;
        for id in ids {
            let record = replica_record(&store, &ReplicaRecord::body_key(*id))?;
            let Some(ReplicaRecord::Body(block)) = record else { break };
            bytes += block.len();
            if bytes > BATCH_BYTES_MAX {
                break;
            }
            blocks.push(const_hex::encode(wire::encode(&block)));
        }
        Ok(BlockBatch(blocks))
    }

    /// The transactions of each of these blocks whose body is stored, without the coinbase.
    pub fn tx_ids(&self, blocks: &[BlockId]) -> Result<Vec<(BlockId, Vec<TxId>)>, StoreError> {
        let store = self.preview()?;
        let mut lists = Vec::new();
        for id in blocks {
            let record = replica_record(&store, &ReplicaRecord::body_key(*id))?;
            if let Some(ReplicaRecord::Body(block)) = record {
                lists.push((*id, block.payments().iter().map(Tx::id).collect()));
            }
        }
        Ok(lists)
    }

    /// Adds blocks to a full node's store, all or none. The node connects them when it starts.
    pub fn add_blocks(&self, batch: &BlockBatch) -> Result<(), StoreError> {
        let store = wait_unlocked(|| self.open())?;
        let mut summary = self.summarise(&store, false)?;
        let mut records = Vec::new();
        for text in &batch.0 {
            let block = decode_block(text).ok_or(StoreError::InvalidCopy)?;
            if !summary.has_block(&block.header().parent) {
                return Err(StoreError::InvalidCopy);
            }
            if !summary.has_block(&block.id()) {
                records.extend(summary.copy(block));
            }
        }
        store.commit(writes(records))
    }

    /// Makes the node halt if a later era turns out to drop the last final block of its `summary`.
    pub fn keep_final(&self, summary: &StoreSummary) -> Result<(), StoreError> {
        wait_unlocked(|| self.open())?.commit(writes(vec![summary.keep_final_record()]))
    }

    fn path(&self) -> PathBuf {
        self.data.join(FILE)
    }

    fn first_writes(&self) -> Vec<Write> {
        let is_key_unused = Identity::is_unused(&self.data.join(Identity::FILE));
        if is_key_unused || self.chain.about().makers() == Makers::Miners {
            return Vec::new();
        }
        writes(eras::lost_disk_records(&self.chain))
    }

    /// Opens the store for reading, with the checks that a start of the node would make.
    fn preview(&self) -> Result<Store, StoreError> {
        let open = if damage_report::exists(&self.data) { Store::verify } else { Store::preview };
        wait_unlocked(|| open(&self.path(), &self.owner))
    }

    fn summarise(&self, store: &Store, is_light: bool) -> Result<StoreSummary, StoreError> {
        let records = chain_records(store)?;
        Ok(StoreSummary::read(&self.chain, is_light, records.into_iter())?)
    }
}

/// The maximum size of the blocks in a batch: four of the largest.
const BATCH_BYTES_MAX: usize = 16 << 20;

/// Calls `open` until the store is not locked, for ten seconds at most. A killed process leaves the
/// list of processes before its last thread has released its files.
pub fn wait_unlocked(open: impl Fn() -> Result<Store, StoreError>) -> Result<Store, StoreError> {
    let deadline = Instant::now() + UNLOCK_TIME_MAX;
    loop {
        match open() {
            Err(StoreError::Locked) if Instant::now() < deadline => thread::sleep(UNLOCK_POLL),
            opened => return opened,
        }
    }
}

const UNLOCK_TIME_MAX: Duration = Duration::from_secs(10);
const UNLOCK_POLL: Duration = Duration::from_millis(5);

/// The hot records that describe the chain.
fn chain_records(store: &Store) -> Result<Vec<(Key, ReplicaRecord)>, StoreError> {
    store.tables.damage.catch(|| {
        let mut records = Vec::new();
        for entry in store.hot_bytes()? {
            let (key, bytes) = entry?;
            // After a load, most records are transactions, which say nothing about the chain.
            if !ReplicaRecord::is_payment_key(&key)
                && let Record::Replica(record) = decode(&key, &bytes)?
            {
                records.push((key, record));
            }
        }
        Ok(records)
    })
}

fn replica_record(store: &Store, key: &Key) -> Result<Option<ReplicaRecord>, StoreError> {
    Ok(if let Some(Record::Replica(record)) = store.record(key)? { Some(record) } else { None })
}

fn decode_block(text: &str) -> Option<Block> {
    let block = codec::decode_block(&const_hex::decode(text).ok()?).ok()?;
    (block.header().root == block.merkle_root()).then_some(block)
}

/// The writes that a running node makes for these records, with the index of transactions.
fn writes(records: Vec<(Key, ReplicaRecord)>) -> Vec<Write> {
    let mut writes = Vec::new();
    for (key, record) in records {
        writes.extend(driver::writes(&Effect::Persist { key, record: Record::Replica(record) }));
    }
    writes
}

#[cfg(test)]
mod tests;
