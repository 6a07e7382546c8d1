//! The records that a node reads when it starts.

use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::iter::Peekable;
use std::marker::PhantomData;

use redb::{OwnedRange, ReadableDatabase};
use synod_consensus::Record as ReplicaRecord;
use synod_dht::search::Item;
use synod_dht::{content, content_routing};
use synod_ledger::TxId;
use synod_machine::{Bytes, Key, Wire};
use synod_peer::Record;

use super::layer::Layers;
use super::tables::{RECORDS, RecordKey};
use super::{Store, StoreError, catch_damage, decode, payment_log, storage};

impl Store {
    /// Iterates over all records in hot keyspaces, which are those below [`Key::COLD`], in the
    /// order of their keys.
    pub fn hot<R: Wire>(&self) -> Result<Hot<R>, StoreError> {
        Ok(Hot { bytes: Some(self.hot_bytes()?), record: PhantomData })
    }

    pub(super) fn hot_bytes(&self) -> Result<HotBytes, StoreError> {
        self.tables.damage.catch(|| HotBytes::new(&self.tables.database, &self.tables.layers()))
    }

    /// The [hot](Self::hot) records of a node. They are decoded in this crate, which is optimised.
    pub fn hot_of_peer(&self) -> Result<Vec<(Key, Record)>, StoreError> {
        self.hot()?.collect()
    }

    /// The files that a node has stored to share them.
    pub fn files(&self) -> Result<Vec<Item>, StoreError> {
        let mut files = Vec::new();
        for key in self.content_keys(content::KEYSPACE_ITEM)? {
            if let Some(Record::Discovery(content_routing::Record::Content(record))) =
                self.record_of_peer(&key)?
                && let content::Record::Item(item) = record
            {
                files.push(item);
            }
        }
        // A store of release 0.1.6 can have an item under its hash alone, and again with its name.
        files.sort_by(|one, other| one.id().cmp(&other.id()));
        files.dedup_by(|one, other| one.id() == other.id());
        Ok(files)
    }

    /// The keys of all pieces of shared files. The hot records name only the files.
    pub fn piece_keys(&self) -> Result<Vec<Key>, StoreError> {
        self.content_keys(Key::COLD)
    }

    fn content_keys(&self, keyspace: u8) -> Result<Vec<Key>, StoreError> {
        let [first, last] = [0, u8::MAX]
            .map(|byte| synod_peer::content_key(Key::new(keyspace, Bytes([byte; 32]))).to_bytes());
        self.tables.damage.catch(|| {
            let layers = self.tables.layers();
            let transaction = self.tables.database.begin_read().map_err(storage)?;
            let records = transaction.open_table(RECORDS).map_err(storage)?;
            let mut keys = BTreeSet::new();
            for entry in records.range_owned::<&[u8; 33]>(&first..=&last).map_err(storage)? {
                keys.extend(Key::from_bytes(entry.map_err(storage)?.0.value()));
            }
            for (key, record) in layers.changes() {
                if record.is_none() {
                    keys.remove(key);
                } else if (first..=last).contains(&key.to_bytes()) {
                    keys.insert(*key);
                }
            }
            Ok(Vec::from_iter(keys))
        })
    }
}

/// An iterator over the records in hot keyspaces. It ends after an error of the file.
pub struct Hot<R> {
    bytes: Option<HotBytes>,
    record: PhantomData<R>,
}

impl<R: Wire> Iterator for Hot<R> {
    type Item = Result<(Key, R), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let bytes = self.bytes.as_mut()?;
        let entry = catch_damage(|| bytes.next().transpose()).transpose()?;
        if entry.is_err() {
            self.bytes = None;
        }
        Some(entry.and_then(|(key, bytes)| Ok((key, decode(&key, &bytes)?))))
    }
}

/// The encoded hot records, in the order of their keys.
pub(super) struct HotBytes {
    table: Peekable<OwnedRange<RecordKey, &'static [u8]>>,
    /// The transactions, and the changes that the table lacks. `None` is a deletion.
    others: Peekable<btree_map::IntoIter<Key, Option<Vec<u8>>>>,
}

impl HotBytes {
    pub(super) fn new(
        database: &impl ReadableDatabase,
        layers: &Layers,
    ) -> Result<Self, StoreError> {
        let transaction = database.begin_read().map_err(storage)?;
        let cold = Key::new(Key::COLD, Bytes::ZERO);
        let records = transaction.open_table(RECORDS).map_err(storage)?;
        let table = records.range_owned::<&[u8; 33]>(..&cold.to_bytes()).map_err(storage)?;
        let mut others: BTreeMap<_, _> = payment_log::records(&transaction)?
            .into_iter()
            .map(|(name, bytes)| (ReplicaRecord::payment_key(TxId(Bytes(name))), Some(bytes)))
            .collect();
        for (key, bytes) in layers.changes().filter(|(key, _)| **key < cold) {
            others.insert(*key, bytes.map(<[u8]>::to_vec));
        }
        Ok(Self { table: table.peekable(), others: others.into_iter().peekable() })
    }
}

impl Iterator for HotBytes {
    type Item = Result<(Key, Vec<u8>), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let other = self.others.peek().map(|(key, _)| key.to_bytes());
            let earlier = self.table.next_if(|entry| match (entry, other) {
                (Ok((key, _)), Some(other)) => *key.value() < other,
                _ => true,
            });
            if let Some(entry) = earlier {
                return Some(entry.map_err(storage).map(|(key, bytes)| {
                    let key = Key::from_bytes(key.value())
                        .expect("all keys of the table have the length of an encoded key");
                    (key, bytes.value().to_vec())
                }));
            }
            let (key, bytes) = self.others.next()?;
            // The table may have an older record of this key.
            self.table.next_if(|it| it.as_ref().is_ok_and(|it| *it.0.value() == key.to_bytes()));
            if let Some(bytes) = bytes {
                return Some(Ok((key, bytes)));
            }
        }
    }
}
