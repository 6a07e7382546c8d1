//! The records that a node reads when it starts.

use std::collections::btree_map;
use std::iter::Peekable;
use std::marker::PhantomData;

use redb::{OwnedRange, ReadableDatabase};
use synod_consensus::Record as ReplicaRecord;
use synod_dht::search::Item;
use synod_dht::{content, content_routing};
use synod_ledger::TxId;
use synod_machine::{Bytes, Key, Wire};
use synod_peer::Record;

use super::tables::{RECORDS, RecordKey};
use super::{Store, StoreError, catch_damage, decode, payment_log, storage};

impl Store {
    /// Iterates over all records in hot keyspaces, which are those below [`Key::COLD`], in the
    /// order of their keys.
    pub fn hot<R: Wire>(&self) -> Result<Hot<R>, StoreError> {
        self.writer().write_through(&[])?;
        let bytes = self.tables.damage.catch(|| HotBytes::new(&self.tables.database))?;
        Ok(Hot { bytes: Some(bytes), record: PhantomData })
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
        self.writer().write_through(&[])?;
        let [first, last] = [0, u8::MAX]
            .map(|byte| synod_peer::content_key(Key::new(keyspace, Bytes([byte; 32]))).to_bytes());
        self.tables.damage.catch(|| {
            let transaction = self.tables.database.begin_read().map_err(storage)?;
            let records = transaction.open_table(RECORDS).map_err(storage)?;
            let mut keys = Vec::new();
            for entry in records.range_owned::<&[u8; 33]>(&first..=&last).map_err(storage)? {
                keys.extend(Key::from_bytes(entry.map_err(storage)?.0.value()));
            }
            Ok(keys)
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

/// The encoded records of the table and of the transaction log, merged in the order of their keys.
pub(super) struct HotBytes {
    table: Peekable<OwnedRange<RecordKey, &'static [u8]>>,
    payments: Peekable<btree_map::IntoIter<[u8; 32], Vec<u8>>>,
}

impl HotBytes {
    pub(super) fn new(database: &impl ReadableDatabase) -> Result<Self, StoreError> {
        let transaction = database.begin_read().map_err(storage)?;
        let cold = Key::new(Key::COLD, Bytes::ZERO).to_bytes();
        let records = transaction.open_table(RECORDS).map_err(storage)?;
        Ok(Self {
            table: records.range_owned::<&[u8; 33]>(..&cold).map_err(storage)?.peekable(),
            payments: payment_log::records(&transaction)?.into_iter().peekable(),
        })
    }
}

impl Iterator for HotBytes {
    type Item = Result<(Key, Vec<u8>), StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let payment_key = |name: [u8; 32]| ReplicaRecord::payment_key(TxId(Bytes(name)));
        let payment = self.payments.peek().map(|(name, _)| payment_key(*name).to_bytes());
        let entry = self.table.next_if(|entry| match (entry, payment) {
            (Ok((key, _)), Some(payment)) => *key.value() < payment,
            _ => true,
        });
        let Some(entry) = entry else {
            return self.payments.next().map(|(name, bytes)| Ok((payment_key(name), bytes)));
        };
        Some(entry.map_err(storage).map(|(key, bytes)| {
            let key = Key::from_bytes(key.value())
                .expect("all keys of the table have the length of an encoded key");
            (key, bytes.value().to_vec())
        }))
    }
}
