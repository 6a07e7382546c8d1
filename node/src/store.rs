//! A peer's disk: a redb file with its records, an index from transactions to blocks, and the
//! owner's identity.
//!
//! A commit is one redb transaction with immediate durability: after [`Store::commit`] has
//! returned, its writes survive a killed process and a power loss. Quick repair is on, so that
//! opening takes the same time after a crash as after a clean exit. redb locks the file, so that no
//! store is open twice at the same time.

mod coins;
mod damage;
mod error;
mod hot;
mod payment_log;
mod preview;
mod runs;
#[cfg(test)]
mod tests;
mod tx_index;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use redb::{
    Builder, Database, DatabaseError, Durability, ReadOnlyTable, ReadableDatabase,
    ReadableTableMetadata, StorageBackend, TableDefinition, TableError, WriteTransaction,
};
use synod_consensus::Record as ReplicaRecord;
use synod_machine::{Bytes, Key, Wire, wire};

use coins::COINS;
pub(crate) use damage::catch_damage;
pub use error::StoreError;
use error::storage;
pub use hot::Hot;
use hot::HotBytes;
use payment_log::PaymentLog;
use preview::Preview;

/// The version of the tables' layout. Increment it when older programs cannot read the new layout.
pub const SCHEMA: u32 = 6;

/// The version without sorted runs. A store has it until it gets coins, blocks or payments, so that
/// older programs can read it.
const SCHEMA_WITHOUT_RUNS: u32 = 2;

/// The size of redb's page cache. With redb's default of 1 GiB, an idle peer could use more than
/// its 40 MB of memory (see `idle` in `docs/benchmarks.md`). A small cache suffices: blocks are
/// read rarely, and other records only at the start.
const CACHE_BYTES_MAX: usize = 16 << 20;

/// The first bytes of every redb file.
const FILE_MARK: [u8; 9] = *b"redb\x1A\x0A\xA9\x0D\x0A";

/// An encoded [`Key`].
type RecordKey = &'static [u8; 33];

const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");
const RECORDS: TableDefinition<RecordKey, &[u8]> = TableDefinition::new("records");

const META_CHAIN: &str = "chain";
const META_GENESIS: &str = "genesis";
const META_PEER: &str = "peer";
const META_SCHEMA: &str = "schema";

/// The owner of a store. It is written into a new store and compared when an existing one is
/// opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreIdentity {
    /// The chain's name.
    pub chain: String,
    /// The digest of the chain's genesis.
    pub genesis: Bytes<32>,
    /// The peer's public key. With the store of another peer, a peer could contradict its own
    /// earlier messages.
    pub peer: Bytes<32>,
}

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

/// The size of a store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreSizes {
    /// The file's size in bytes, or 0 if the store is not a file.
    pub file_bytes: u64,
    /// The number of index entries.
    pub index_entries: u64,
    /// The number of records.
    pub records: u64,
}

/// A peer's disk.
#[derive(Debug)]
pub struct Store {
    database: Database,
    payments: PaymentLog,
    path: Option<PathBuf>,
}

impl Store {
    /// Opens or creates the file at `path`. Its folder must exist. A file that is refused stays as
    /// it was.
    pub fn open(path: &Path, identity: &StoreIdentity) -> Result<Self, StoreError> {
        Self::open_or_create(path, identity, &[])
    }

    /// Like [`open`](Self::open), but a new store starts with `first_writes`. A crash cannot leave
    /// a store without them.
    pub fn open_or_create(
        path: &Path,
        identity: &StoreIdentity,
        first_writes: &[Write],
    ) -> Result<Self, StoreError> {
        if is_absent(path)? {
            create(path, identity, first_writes)?;
        }
        check_file(path, identity)?;
        // Sync the folder to make the file's name durable. Existing stores need this, too: the
        // process that created the file may have been killed before it synced the folder.
        open_folder(path)?.sync_all().map_err(StoreError::from_io)?;
        catch_damage(|| {
            let database = builder().open(path).map_err(storage)?;
            check_identity(&database, identity)?;
            let store = Self::new(database, Some(path.to_path_buf()))?;
            store.merge_coin_records()?;
            Ok(store)
        })
    }

    /// Opens an existing file without changing it. Repairs and commits stay in memory.
    pub fn preview(path: &Path, identity: &StoreIdentity) -> Result<Self, StoreError> {
        check_file(path, identity)?;
        Self::open_with_backend(Preview::open(path)?, identity)
    }

    /// Like [`preview`](Self::preview), but first compares every page with its checksum.
    pub fn verify(path: &Path, identity: &StoreIdentity) -> Result<Self, StoreError> {
        let mut store = Self::preview(path, identity)?;
        catch_damage(|| store.database.check_integrity().map_err(storage))?;
        Ok(store)
    }

    /// Opens a store on `backend` instead of a file, for tests that inject faults. If the back-end
    /// is empty, the store is created in place. Unlike with [`Store::open`], a crash can then leave
    /// an incomplete store.
    pub fn open_with_backend(
        backend: impl StorageBackend,
        identity: &StoreIdentity,
    ) -> Result<Self, StoreError> {
        Self::open_or_initialise(identity, || builder().create_with_backend(backend))
    }

    /// The store's file, if it has one.
    pub fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Applies `writes` in order, all or none. After `Ok` they survive a killed process and a power
    /// loss. After an error the store accepts no more writes and must be opened again.
    pub fn commit(&self, writes: &[Write]) -> Result<(), StoreError> {
        self.commit_with(writes, |_| Ok(()))
    }

    /// Applies `writes` and `change` as one commit.
    fn commit_with(
        &self,
        writes: &[Write],
        change: impl FnOnce(&WriteTransaction) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        if writes.is_empty() {
            return Ok(());
        }
        catch_damage(|| {
            let transaction = self.begin()?;
            change(&transaction)?;
            {
                let mut records = transaction.open_table(RECORDS).map_err(storage)?;
                let mut index = tx_index::NewEntries::default();
                let mut coins = Vec::new();
                let mut payments = Vec::new();
                for write in writes {
                    let (key, bytes) = match write {
                        Write::Delete { key } => (key, None),
                        Write::Put { key, bytes } => (key, Some(bytes.as_slice())),
                        Write::Index { tx, block, position } => {
                            index.insert(tx, block, *position);
                            continue;
                        }
                    };
                    if ReplicaRecord::is_coin_key(key) {
                        coins.push((key.name.0, bytes.unwrap_or_default()));
                    } else if ReplicaRecord::is_payment_key(key) {
                        payments.push((key.name.0, bytes));
                        // An older program may have written it.
                        if !self.payments.contains(&key.name.0) {
                            records.remove(&key.to_bytes()).map_err(storage)?;
                        }
                    } else if let Some(bytes) = bytes {
                        records.insert(&key.to_bytes(), bytes).map_err(storage)?;
                    } else {
                        records.remove(&key.to_bytes()).map_err(storage)?;
                    }
                }
                self.payments.write(&transaction, &payments)?;
                COINS.write(&transaction, &BTreeMap::from_iter(coins))?;
                index.write(&transaction)?;
            }
            transaction.commit().map_err(storage)
        })
    }

    /// The encoded record of `key`, if there is one.
    pub fn get(&self, key: &Key) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.read(core::slice::from_ref(key), |_, bytes| Ok(bytes.to_vec()))?.pop().flatten())
    }

    /// The record of `key`, if there is one.
    pub fn record<R: Wire>(&self, key: &Key) -> Result<Option<R>, StoreError> {
        Ok(self.records(core::slice::from_ref(key))?.pop().flatten())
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
        catch_damage(|| {
            let transaction = self.database.begin_read().map_err(storage)?;
            let records = transaction.open_table(RECORDS).map_err(storage)?;
            let has_coins = keys.iter().any(ReplicaRecord::is_coin_key);
            let coins = has_coins.then(|| COINS.open(&transaction)).transpose()?;
            let read = |key: &Key| {
                if let Some(coins) = coins.as_ref().filter(|_| ReplicaRecord::is_coin_key(key)) {
                    return coins.get(&key.name.0)?.map(|bytes| convert(key, &bytes)).transpose();
                }
                if ReplicaRecord::is_payment_key(key)
                    && let Some(bytes) = self.payments.get(&transaction, &key.name.0)?
                {
                    return convert(key, &bytes).map(Some);
                }
                let bytes = records.get(&key.to_bytes()).map_err(storage)?;
                bytes.map(|bytes| convert(key, bytes.value())).transpose()
            };
            keys.iter().map(read).collect()
        })
    }

    /// The size of the store.
    pub fn sizes(&self) -> Result<StoreSizes, StoreError> {
        let file_bytes = match &self.path {
            Some(path) => path.metadata().map_err(StoreError::from_io)?.len(),
            None => 0,
        };
        catch_damage(|| {
            let transaction = self.database.begin_read().map_err(storage)?;
            let index_entries = tx_index::entry_count(&transaction)?;
            let records =
                transaction.open_table(RECORDS).map_err(storage)?.len().map_err(storage)?;
            Ok(StoreSizes {
                file_bytes,
                index_entries,
                records: records + self.payments.len() as u64,
            })
        })
    }

    /// Opens a database that is not a file with a store's name, and writes the identity into a new
    /// one.
    fn open_or_initialise(
        identity: &StoreIdentity,
        open: impl FnOnce() -> Result<Database, DatabaseError>,
    ) -> Result<Self, StoreError> {
        catch_damage(|| {
            let store = Self::new(open().map_err(storage)?, None)?;
            let transaction = store.database.begin_read().map_err(storage)?;
            let is_new = transaction.list_tables().map_err(storage)?.next().is_none();
            if is_new {
                store.initialise(identity)?;
            } else {
                check_identity(&store.database, identity)?;
            }
            Ok(store)
        })
    }

    fn new(database: Database, path: Option<PathBuf>) -> Result<Self, StoreError> {
        let payments = PaymentLog::open(&database.begin_read().map_err(storage)?)?;
        Ok(Self { database, payments, path })
    }

    fn schema(&self) -> Result<u32, StoreError> {
        let transaction = self.database.begin_read().map_err(storage)?;
        schema(&transaction.open_table(META).map_err(storage)?)
    }

    fn begin(&self) -> Result<WriteTransaction, StoreError> {
        let mut transaction = self.database.begin_write().map_err(storage)?;
        transaction.set_durability(Durability::Immediate).map_err(storage)?;
        transaction.set_quick_repair(true);
        Ok(transaction)
    }

    fn initialise(&self, identity: &StoreIdentity) -> Result<(), StoreError> {
        let transaction = self.begin()?;
        {
            let mut meta = transaction.open_table(META).map_err(storage)?;
            meta.insert(META_CHAIN, identity.chain.as_bytes()).map_err(storage)?;
            meta.insert(META_GENESIS, identity.genesis.as_slice()).map_err(storage)?;
            meta.insert(META_PEER, identity.peer.as_slice()).map_err(storage)?;
            meta.insert(META_SCHEMA, SCHEMA_WITHOUT_RUNS.to_le_bytes().as_slice())
                .map_err(storage)?;
        }
        // Readers expect all tables to exist.
        transaction.open_table(RECORDS).map_err(storage)?;
        transaction.open_table(tx_index::OLD_ENTRIES).map_err(storage)?;
        transaction.commit().map_err(storage)
    }
}

/// Checks the file at `path` without changing it: whether it is a store, whose it is, and whether
/// all hot records can be read.
fn check_file(path: &Path, identity: &StoreIdentity) -> Result<(), StoreError> {
    let mut mark = Vec::new();
    let file = File::open(path).map_err(StoreError::from_io)?;
    file.take(FILE_MARK.len() as u64).read_to_end(&mut mark).map_err(StoreError::from_io)?;
    if mark.is_empty() {
        return Err(StoreError::Empty);
    }
    if mark != FILE_MARK {
        return Err(StoreError::Foreign);
    }
    catch_damage(|| {
        let database = builder().create_with_backend(Preview::open(path)?).map_err(storage)?;
        check_identity(&database, identity)?;
        HotBytes::new(&database)?.try_for_each(|entry| entry.map(drop))
    })
}

/// Checks that a database is a store of a known schema with this identity.
fn check_identity(
    database: &impl ReadableDatabase,
    identity: &StoreIdentity,
) -> Result<(), StoreError> {
    let transaction = database.begin_read().map_err(storage)?;
    let meta = match transaction.open_table(META) {
        Err(TableError::TableDoesNotExist(_)) => return Err(StoreError::Foreign),
        opened => opened.map_err(storage)?,
    };
    let schema = schema(&meta)?;
    if schema < SCHEMA_WITHOUT_RUNS {
        return Err(StoreError::OlderSchema { expected: SCHEMA_WITHOUT_RUNS, got: schema });
    }
    if schema > SCHEMA {
        return Err(StoreError::NewerSchema { expected: SCHEMA, got: schema });
    }
    let genesis: Bytes<32> = meta_bytes(&meta, META_GENESIS)?;
    if genesis != identity.genesis {
        let name = meta.get(META_CHAIN).map_err(storage)?;
        let name = name
            .map_or_else(String::new, |name| String::from_utf8_lossy(name.value()).into_owned());
        return Err(StoreError::OtherNetwork {
            expected: network(&identity.chain, &identity.genesis),
            got: network(&name, &genesis),
        });
    }
    let peer = meta_bytes(&meta, META_PEER)?;
    if peer != identity.peer {
        return Err(StoreError::OtherPeer { expected: identity.peer, got: peer });
    }
    Ok(())
}

/// Raises the schema, so that older programs refuse the store.
fn write_schema(transaction: &WriteTransaction) -> Result<(), StoreError> {
    let mut meta = transaction.open_table(META).map_err(storage)?;
    meta.insert(META_SCHEMA, SCHEMA.to_le_bytes().as_slice()).map_err(storage)?;
    Ok(())
}

/// Creates a store in a temporary file and renames the complete file to `path`. If a crash
/// interrupted the creation at `path` itself, redb could not open the file afterwards.
fn create(path: &Path, identity: &StoreIdentity, first_writes: &[Write]) -> Result<(), StoreError> {
    // Without this lock, two processes that create the same store could replace each other's file.
    let locked_folder = open_folder(path)?;
    locked_folder.lock().map_err(StoreError::from_io)?;
    if !is_absent(path)? {
        return Ok(());
    }
    let temporary_path = path.with_extension("draft");
    File::create(&temporary_path).map_err(StoreError::from_io)?;
    Store::open_or_initialise(identity, || builder().create(&temporary_path))?
        .commit(first_writes)?;
    File::open(&temporary_path).and_then(|file| file.sync_all()).map_err(StoreError::from_io)?;
    fs::rename(&temporary_path, path).map_err(StoreError::from_io)
}

/// Opens the folder that contains `path`, to lock or sync it.
fn open_folder(path: &Path) -> Result<File, StoreError> {
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        Some(_) | None => Path::new("."),
    };
    File::open(folder).map_err(StoreError::from_io)
}

/// Whether there is no file at `path`. An empty file is not absent: a store was there, and
/// something has emptied it.
fn is_absent(path: &Path) -> Result<bool, StoreError> {
    path.try_exists().map(|exists| !exists).map_err(StoreError::from_io)
}

fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(CACHE_BYTES_MAX);
    builder
}

fn decode<R: Wire>(key: &Key, bytes: &[u8]) -> Result<R, StoreError> {
    wire::decode(bytes).map_err(|error| {
        let Key { shelf, name } = key;
        StoreError::Corrupt(format!("record {shelf:02x}/{name}: {error}"))
    })
}

fn schema(meta: &ReadOnlyTable<&'static str, &'static [u8]>) -> Result<u32, StoreError> {
    Ok(u32::from_le_bytes(meta_bytes(meta, META_SCHEMA)?.0))
}

fn meta_bytes<const N: usize>(
    meta: &ReadOnlyTable<&'static str, &'static [u8]>,
    name: &str,
) -> Result<Bytes<N>, StoreError> {
    let bytes = meta.get(name).map_err(storage)?;
    let bytes =
        bytes.ok_or_else(|| StoreError::Corrupt(format!("the table `meta` has no `{name}`")))?;
    let bytes = bytes.value().try_into();
    bytes.map(Bytes).map_err(|_| {
        StoreError::Corrupt(format!("`{name}` in the table `meta` has a wrong length"))
    })
}

fn network(name: &str, genesis: &Bytes<32>) -> String {
    format!("{name} (genesis {genesis})")
}
