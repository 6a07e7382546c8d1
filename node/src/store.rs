//! A node's disk: its records, an index from transactions to blocks, and the owner's identity.
//!
//! A commit is one synced append to a log: after [`Store::commit`] has returned, its writes survive
//! a killed process and a power loss. Many commits together follow to the tables of a redb file,
//! and readers find them in memory until then. A store that was closed is that file alone. redb
//! locks it, so that no store is open twice at the same time.
//!
//! Every frame of the log and every page of the file has a checksum, so damage is an error and
//! never a wrong or missing record.

mod coins;
mod damage;
mod draft;
mod error;
mod files;
mod hot;
mod identity;
mod layer;
mod log;
mod migrate;
mod pages;
mod payment_log;
mod preview;
mod runs;
mod stopped;
mod tables;
#[cfg(test)]
mod tests;
mod tx_index;
mod writer;

use std::borrow::Borrow;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use redb::{Database, ReadableDatabase as _};
use synod_machine::{Bytes, Key, Wire, wire};

use damage::FirstDamage;
pub(crate) use damage::catch_damage;
pub use error::StoreError;
use error::storage;
use files::Depth;
pub use files::{FILE, log_paths};
pub use hot::Hot;
pub use identity::{SCHEMA, StoreIdentity};
use log::Log;
use pages::CheckedPages;
pub use stopped::{BlockBatch, StoppedStore, wait_unlocked};
use tables::Tables;
use writer::Writer;

/// A change to the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Write {
    /// Deletes a record, if it exists.
    Delete {
        /// Its key.
        key: Key,
    },
    /// Adds an index entry, which says that a block contains a transaction.
    Index {
        /// The transaction's id.
        tx: Bytes<32>,
        /// The block's id.
        block: Bytes<32>,
        /// The transaction's position in the block; the coinbase is at 0.
        position: u32,
    },
    /// Writes or replaces a record.
    Put {
        /// Its key.
        key: Key,
        /// The record's encoding.
        bytes: Vec<u8>,
    },
}

/// The size of a store, and what was written to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreSizes {
    /// The size of its files in bytes, or 0 if the store has none.
    pub file_bytes: u64,
    /// The number of index entries. For a moment, the newest may count twice.
    pub index_entries: u64,
    /// The number of records.
    pub records: u64,
    /// The commits since the store was opened. Each has synced the log once.
    pub commits: u64,
    /// The bytes of these commits. The tables get them again later.
    pub committed_bytes: u64,
}

/// A node's disk.
#[derive(Debug)]
pub struct Store {
    tables: Arc<Tables>,
    /// `None` in a preview.
    writer: Option<Mutex<Writer>>,
    path: Option<PathBuf>,
    commits: AtomicU64,
    committed_bytes: AtomicU64,
}

impl Store {
    /// Opens or creates the file at `path`. Its folder must exist. A file that is refused stays as
    /// it was.
    pub fn open(path: &Path, identity: &StoreIdentity) -> Result<Self, StoreError> {
        Self::open_or_create(path, identity, &[])
    }

    /// Like [`open`](Self::open), but a new store starts with `first_writes`. A crash cannot leave
    /// a store without them.
    pub(crate) fn open_or_create(
        path: &Path,
        identity: &StoreIdentity,
        first_writes: &[Write],
    ) -> Result<Self, StoreError> {
        draft::create_or_upgrade(path, identity, first_writes)?;
        synod_crash::point("store/upgraded");
        let damage = FirstDamage::default();
        damage.catch(|| {
            drop(files::check(path, identity, Depth::Bounded, &damage)?);
            let pages = CheckedPages::new(files::open_file(path)?, damage.clone());
            let database = files::open_tables(pages)?;
            let log = files::open_log(path)?;
            // Sync the folder to make the names durable. Existing files need this, too: the
            // process that created them may have been killed before it synced the folder.
            files::open_folder(path)?.sync_all().map_err(StoreError::from_io)?;
            Self::resume(database, log, identity, &damage, Some(path.to_path_buf()))
        })
    }

    /// Turns the files of a store that was copied while it was open into one durable file. This
    /// reads only the pages that it changes, so [`verify`](Self::verify) the copy too.
    pub fn close_copy(path: &Path, identity: &StoreIdentity) -> Result<(), StoreError> {
        draft::create_or_upgrade(path, identity, &[])?;
        let damage = FirstDamage::default();
        damage.catch(|| {
            let pages = CheckedPages::new(files::open_file(path)?, damage.clone());
            let tables = migrated(files::open_tables(pages)?, identity, &damage)?;
            if tables::log_generation(&tables.database)?.is_some() {
                files::check_log_exists(path)?;
            }
            let missing = tables.missing_commits(&files::open_log(path)?)?;
            tables.write(&missing.unwrap_or_default(), None)?;
            migrate::raise_schema(&tables)?;
            files::remove_log(path).map_err(StoreError::from_io)
        })
    }

    /// Opens an existing store for reading only. Repairs stay in memory, and a write panics.
    pub fn preview(path: &Path, identity: &StoreIdentity) -> Result<Self, StoreError> {
        Self::preview_after(path, identity, Depth::Bounded)
    }

    /// Like [`preview`](Self::preview), but first compares every page with its checksum.
    pub fn verify(path: &Path, identity: &StoreIdentity) -> Result<Self, StoreError> {
        Self::preview_after(path, identity, Depth::Whole)
    }

    fn preview_after(
        path: &Path,
        identity: &StoreIdentity,
        depth: Depth,
    ) -> Result<Self, StoreError> {
        let damage = FirstDamage::default();
        let database = files::check(path, identity, depth, &damage)?;
        damage.catch(|| {
            let tables = migrated(database, identity, &damage)?;
            let missing = tables.missing_commits(&files::preview_log(path)?)?;
            tables.layers_mut().active = missing.unwrap_or_default();
            Ok(Self::new(tables, None, None))
        })
    }

    /// Migrates the tables, and adds what a crash has left in the log.
    fn resume(
        database: Database,
        log: Log,
        identity: &StoreIdentity,
        damage: &FirstDamage,
        path: Option<PathBuf>,
    ) -> Result<Self, StoreError> {
        let tables = migrated(database, identity, damage)?;
        let writer = Writer::resume(Arc::clone(&tables), log)?;
        Ok(Self::new(tables, Some(writer), path))
    }

    fn new(tables: Arc<Tables>, writer: Option<Writer>, path: Option<PathBuf>) -> Self {
        let writer = writer.map(Mutex::new);
        Self { tables, writer, path, commits: 0.into(), committed_bytes: 0.into() }
    }

    /// The store's file, if it has one.
    pub fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// The first damage that was found since the store was opened. After that, any read or write
    /// may fail.
    pub fn damage(&self) -> Option<StoreError> {
        self.tables.damage.get()
    }

    /// Applies `writes` in order, all or none. After `Ok` they survive a killed process and a power
    /// loss. After an error the store accepts no more writes and must be opened again.
    pub fn commit(&self, writes: impl IntoIterator<Item: Borrow<Write>>) -> Result<(), StoreError> {
        let commit = layer::encode(writes);
        let bytes = commit.len() as u64;
        if bytes > 0 {
            self.writer().commit(commit)?;
            self.commits.fetch_add(1, Ordering::Relaxed);
            self.committed_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Makes a copy of a store that of the node with this public key, and closes it. That node
    /// must have signed nothing on this chain.
    pub fn give_to(self, peer: &Bytes<32>) -> Result<(), StoreError> {
        self.tables.damage.catch(|| identity::write_peer(&self.tables, peer))
    }

    /// The encoded record of `key`, if there is one.
    pub fn get(&self, key: &Key) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.read(core::slice::from_ref(key), |_, bytes| Ok(bytes.to_vec()))?.pop().flatten())
    }

    /// The record of `key`, if there is one.
    pub fn record<R: Wire>(&self, key: &Key) -> Result<Option<R>, StoreError> {
        Ok(self.records(core::slice::from_ref(key))?.pop().flatten())
    }

    /// A [record](Self::record) of a node. It is decoded in this crate, which is optimised.
    pub fn record_of_peer(&self, key: &Key) -> Result<Option<synod_peer::Record>, StoreError> {
        self.record(key)
    }

    /// The records of `keys`, in this order. `None` stands for those that are missing.
    pub fn records<R: Wire>(&self, keys: &[Key]) -> Result<Vec<Option<R>>, StoreError> {
        self.read(keys, decode)
    }

    /// What `convert` makes of the records of `keys`, in this order.
    fn read<R>(
        &self,
        keys: &[Key],
        convert: impl Fn(&Key, &[u8]) -> Result<R, StoreError>,
    ) -> Result<Vec<Option<R>>, StoreError> {
        self.tables.damage.catch(|| self.tables.read(keys, convert))
    }

    /// The size of the store.
    pub fn sizes(&self) -> Result<StoreSizes, StoreError> {
        let mut file_bytes = 0;
        for path in
            self.path.iter().flat_map(|path| log_paths(path).into_iter().chain([path.clone()]))
        {
            file_bytes += path.metadata().map_err(StoreError::from_io)?.len();
        }
        self.tables.damage.catch(|| {
            let layers = self.tables.layers();
            let transaction = self.tables.database.begin_read().map_err(storage)?;
            let logged: usize = layers.oldest_first().map(|layer| layer.index().len()).sum();
            let index_entries = tx_index::entry_count(&transaction)? + logged as u64;
            let records = self.tables.record_count(&transaction, layers)?;
            let commits = self.commits.load(Ordering::Relaxed);
            let committed_bytes = self.committed_bytes.load(Ordering::Relaxed);
            Ok(StoreSizes { file_bytes, index_entries, records, commits, committed_bytes })
        })
    }

    fn writer(&self) -> MutexGuard<'_, Writer> {
        let writer = self.writer.as_ref().expect("a preview must not be written");
        // After a panic, the writer refuses all work.
        writer.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Store {
    /// Moves the log to the tables and removes it. If that fails, the log stays as after a crash.
    fn drop(&mut self) {
        if self.writer.is_some()
            && self.writer().close().is_ok()
            && let Some(path) = &self.path
        {
            let _ = files::remove_log(path);
        }
    }
}

/// The tables of a store that belongs to `identity`, in today's layout.
fn migrated(
    database: Database,
    identity: &StoreIdentity,
    damage: &FirstDamage,
) -> Result<Arc<Tables>, StoreError> {
    identity::check_identity(&database, identity)?;
    let tables = Tables::new(database, damage.clone())?;
    migrate::migrate(&tables)?;
    Ok(Arc::new(tables))
}

fn decode<R: Wire>(key: &Key, bytes: &[u8]) -> Result<R, StoreError> {
    wire::decode(bytes).map_err(|error| {
        let Key { shelf, name } = key;
        StoreError::Corrupt(format!("record {shelf:02x}/{name}: {error}"))
    })
}
