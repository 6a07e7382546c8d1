//! The tables of the store's redb file, and the commits that have yet to reach them.
//!
//! Quick repair is on, so that opening takes the same time after a crash as after a clean exit.

use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use redb::{
    Database, Durability, ReadTransaction, ReadableDatabase, ReadableTableMetadata as _,
    TableDefinition, WriteTransaction,
};
use synod_consensus::Record as ReplicaRecord;
use synod_machine::Key;

use super::damage::FirstDamage;
use super::identity::{self, META};
use super::layer::{Layer, Layers};
use super::log::Log;
use super::payment_log::PaymentLog;
use super::runs::{Labels, MergeTree};
use super::{StoreError, coins, storage, tx_index};

/// An encoded [`Key`].
pub(super) type RecordKey = &'static [u8; 33];

pub(super) const RECORDS: TableDefinition<RecordKey, &[u8]> = TableDefinition::new("records");

/// The first generation of the log that the tables lack. A store that was closed has no log.
const META_LOG: &str = "log";

/// What readers and the writer share.
#[derive(Debug)]
pub(super) struct Tables {
    pub(super) database: Database,
    pub(super) damage: FirstDamage,
    pub(super) coins: MergeTree<32>,
    /// The index of `coins` by owner.
    pub(super) owners: Labels<32>,
    pub(super) payments: PaymentLog,
    layers: RwLock<Layers>,
}

impl Tables {
    pub(super) fn new(database: Database, damage: FirstDamage) -> Result<Self, StoreError> {
        let payments = PaymentLog::open(&database.begin_read().map_err(storage)?)?;
        Ok(Self {
            database,
            damage,
            coins: coins::tree(),
            owners: coins::owners(),
            payments,
            layers: RwLock::default(),
        })
    }

    /// The commits above the tables. A reader begins its transaction while it holds them, so that
    /// it misses none.
    pub(super) fn layers(&self) -> RwLockReadGuard<'_, Layers> {
        self.layers.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn layers_mut(&self) -> RwLockWriteGuard<'_, Layers> {
        self.layers.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// The commits that only the log has, or `None` if the store was closed.
    pub(super) fn missing_commits(&self, log: &Log) -> Result<Option<Layer>, StoreError> {
        let Some(first) = log_generation(&self.database)? else { return Ok(None) };
        let mut layer = Layer::default();
        for commit in log.commits(first, schema(&self.database)?)? {
            layer.add(commit)?;
        }
        Ok(Some(layer))
    }

    pub(super) fn begin(&self) -> Result<WriteTransaction, StoreError> {
        let mut transaction = self.database.begin_write().map_err(storage)?;
        transaction.set_durability(Durability::Immediate).map_err(storage)?;
        transaction.set_quick_repair(true);
        Ok(transaction)
    }

    /// Writes a layer in one transaction. `log` is the generation that follows it, if any.
    pub(super) fn write(&self, layer: &Layer, log: Option<u64>) -> Result<(), StoreError> {
        let mut changes: Vec<(Key, Option<&[u8]>)> =
            layer.records().map(|(key, bytes)| (*key, bytes)).collect();
        changes.sort_unstable_by_key(|(key, _)| *key);
        self.damage.catch(|| {
            let transaction = self.begin()?;
            self.write_records(&transaction, &changes)?;
            tx_index::write(&transaction, layer.index())?;
            let mut meta = transaction.open_table(META).map_err(storage)?;
            match log.map(u64::to_le_bytes) {
                Some(log) => drop(meta.insert(META_LOG, log.as_slice()).map_err(storage)?),
                None => drop(meta.remove(META_LOG).map_err(storage)?),
            }
            drop(meta);
            // The new log follows the rules of today's schema.
            if log.is_some() {
                identity::write_schema(&transaction)?;
            }
            transaction.commit().map_err(storage)
        })
    }

    fn write_records(
        &self,
        transaction: &WriteTransaction,
        changes: &[(Key, Option<&[u8]>)],
    ) -> Result<(), StoreError> {
        let mut records = transaction.open_table(RECORDS).map_err(storage)?;
        let mut coins = Vec::new();
        let mut payments = Vec::new();
        for &(key, bytes) in changes {
            if ReplicaRecord::is_coin_key(&key) {
                coins.push((key.name.0, bytes.unwrap_or_default()));
            } else if ReplicaRecord::is_payment_key(&key) {
                payments.push((key.name.0, bytes));
            } else if let Some(bytes) = bytes {
                records.insert(&key.to_bytes(), bytes).map_err(storage)?;
            } else {
                records.remove(&key.to_bytes()).map_err(storage)?;
            }
        }
        self.payments.write(transaction, &payments)?;
        self.coins.write(transaction, &coins)
    }

    /// What `convert` makes of the records of `keys`, in this order.
    pub(super) fn read<R>(
        &self,
        keys: &[Key],
        convert: impl Fn(&Key, &[u8]) -> Result<R, StoreError>,
    ) -> Result<Vec<Option<R>>, StoreError> {
        let layers = self.layers();
        let transaction = self.database.begin_read().map_err(storage)?;
        let records = transaction.open_table(RECORDS).map_err(storage)?;
        let has_coins = keys.iter().any(ReplicaRecord::is_coin_key);
        let coins = has_coins.then(|| self.coins.open(&transaction)).transpose()?;
        let read = |key: &Key| {
            if let Some(change) = layers.get(key) {
                return change.map(|bytes| convert(key, bytes)).transpose();
            }
            if let Some(coins) = coins.as_ref().filter(|_| ReplicaRecord::is_coin_key(key)) {
                return coins.get(&key.name.0)?.map(|bytes| convert(key, &bytes)).transpose();
            }
            if ReplicaRecord::is_payment_key(key) {
                let bytes = self.payments.get(&transaction, &key.name.0)?;
                return bytes.map(|bytes| convert(key, &bytes)).transpose();
            }
            let bytes = records.get(&key.to_bytes()).map_err(storage)?;
            bytes.map(|bytes| convert(key, bytes.value())).transpose()
        };
        keys.iter().map(read).collect()
    }

    /// The number of records without the UTXOs. During a checkpoint, it may miscount transactions.
    pub(super) fn record_count(
        &self,
        transaction: &ReadTransaction,
        layers: RwLockReadGuard<'_, Layers>,
    ) -> Result<u64, StoreError> {
        let records = transaction.open_table(RECORDS).map_err(storage)?;
        let changes = layers.oldest_first().flat_map(Layer::records);
        let changes = changes.filter(|(key, _)| !ReplicaRecord::is_coin_key(key));
        let changes: Vec<_> = changes.map(|(key, bytes)| (*key, bytes.is_some())).collect();
        // Commits would wait for the lookups.
        drop(layers);
        let mut count = records.len().map_err(storage)? + self.payments.len() as u64;
        for (key, exists) in &changes.into_iter().collect::<BTreeMap<_, _>>() {
            let is_stored = if ReplicaRecord::is_payment_key(key) {
                self.payments.contains(&key.name.0)
            } else {
                records.get(&key.to_bytes()).map_err(storage)?.is_some()
            };
            count = (count + u64::from(*exists)).saturating_sub(u64::from(is_stored));
        }
        Ok(count)
    }
}

/// The schema of a store's tables.
pub(super) fn schema(database: &impl ReadableDatabase) -> Result<u32, StoreError> {
    let transaction = database.begin_read().map_err(storage)?;
    identity::schema(&transaction.open_table(META).map_err(storage)?)
}

/// The first generation of the log that a store's tables lack, unless the store was closed.
pub(super) fn log_generation(database: &impl ReadableDatabase) -> Result<Option<u64>, StoreError> {
    let transaction = database.begin_read().map_err(storage)?;
    let meta = transaction.open_table(META).map_err(storage)?;
    if meta.get(META_LOG).map_err(storage)?.is_none() {
        return Ok(None);
    }
    Ok(Some(u64::from_le_bytes(identity::meta_bytes(&meta, META_LOG)?.0)))
}
