//! The log of acknowledged transactions.
//!
//! Each transaction is written once and deleted soon after, in about the order of arrival. In a
//! B-tree sorted by ids, both rewrite a page for each transaction. So the transactions of a commit
//! are appended as *segments*, and a deletion rewrites or removes a segment. So a commit writes few
//! pages, however many transactions it has. An entry is a name, the length of its record in four
//! bytes, and the record.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use redb::{
    ReadOnlyTable, ReadTransaction, ReadableTable as _, TableDefinition, TableError,
    WriteTransaction,
};

use super::{StoreError, storage};

/// The segments, by a number that grows.
const SEGMENTS: TableDefinition<u64, &[u8]> = TableDefinition::new("payment_log");
/// The length of a segment, unless one entry is longer. Four pages have room for it.
const SEGMENT_BYTES_MAX: usize = 16_000;

/// The name of a transaction's key.
type Name = [u8; 32];

/// The number of each transaction's segment.
#[derive(Debug, Default)]
pub(super) struct PaymentLog(Mutex<HashMap<Name, u64>>);

impl PaymentLog {
    /// Reads the whole log, to learn where its transactions are.
    pub(super) fn open(transaction: &ReadTransaction) -> Result<Self, StoreError> {
        let mut numbers = HashMap::new();
        scan(transaction, |number, name, _| _ = numbers.insert(*name, number))?;
        Ok(Self(Mutex::new(numbers)))
    }

    /// The number of transactions.
    pub(super) fn len(&self) -> usize {
        self.numbers().len()
    }

    pub(super) fn contains(&self, name: &Name) -> bool {
        self.numbers().contains_key(name)
    }

    /// The record with this name.
    pub(super) fn get(
        &self,
        transaction: &ReadTransaction,
        name: &Name,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let number = self.numbers().get(name).copied();
        let (Some(number), Some(segments)) = (number, segments(transaction)?) else {
            return Ok(None);
        };
        // The segment is missing if its commit has not ended.
        let Some(segment) = segments.get(number).map_err(storage)? else { return Ok(None) };
        Ok(entries(segment.value())?
            .into_iter()
            .find(|(found, _)| *found == name)
            .map(|(_, record)| record.to_vec()))
    }

    /// Applies changes in their order. `None` deletes a name.
    pub(super) fn write(
        &self,
        transaction: &WriteTransaction,
        changes: &[(Name, Option<&[u8]>)],
    ) -> Result<(), StoreError> {
        if changes.is_empty() {
            return Ok(());
        }
        let mut segments = transaction.open_table(SEGMENTS).map_err(storage)?;
        let mut numbers = self.numbers();
        let outdated: BTreeSet<u64> =
            changes.iter().filter_map(|(name, _)| numbers.remove(name)).collect();
        for number in outdated {
            let mut rest = Vec::new();
            if let Some(segment) = segments.remove(number).map_err(storage)? {
                let kept = entries(segment.value())?
                    .into_iter()
                    .filter(|(name, _)| numbers.contains_key(*name));
                kept.for_each(|(name, record)| push_entry(&mut rest, name, record));
            }
            if !rest.is_empty() {
                segments.insert(number, rest.as_slice()).map_err(storage)?;
            }
        }

        let last_changes: HashMap<&Name, usize> =
            changes.iter().map(|(name, _)| name).zip(0..).collect();
        let first = segments.last().map_err(storage)?.map_or(0, |(last, _)| last.value() + 1);
        let mut appended: Vec<Vec<u8>> = Vec::new();
        for (position, (name, record)) in changes.iter().enumerate() {
            let Some(record) = record.filter(|_| last_changes[name] == position) else { continue };
            if appended.last().is_none_or(|last| last.len() + entry_len(record) > SEGMENT_BYTES_MAX)
            {
                appended.push(Vec::new());
            }
            let last = appended.len() - 1;
            push_entry(&mut appended[last], name, record);
            numbers.insert(*name, first + last as u64);
        }
        for (number, segment) in (first..).zip(&appended) {
            segments.insert(number, segment.as_slice()).map_err(storage)?;
        }
        Ok(())
    }

    fn numbers(&self) -> MutexGuard<'_, HashMap<Name, u64>> {
        // After a commit that panics or fails, the numbers may be wrong. The store must be opened
        // again then.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// All records in the log, by name.
pub(super) fn records(
    transaction: &ReadTransaction,
) -> Result<BTreeMap<Name, Vec<u8>>, StoreError> {
    let mut records = BTreeMap::new();
    scan(transaction, |_, name, record| _ = records.insert(*name, record.to_vec()))?;
    Ok(records)
}

/// Passes each entry to `visit`, with the number of its segment.
fn scan(
    transaction: &ReadTransaction,
    mut visit: impl FnMut(u64, &Name, &[u8]),
) -> Result<(), StoreError> {
    let Some(segments) = segments(transaction)? else { return Ok(()) };
    for segment in segments.iter().map_err(storage)? {
        let (number, segment) = segment.map_err(storage)?;
        entries(segment.value())?
            .into_iter()
            .for_each(|(name, record)| visit(number.value(), name, record));
    }
    Ok(())
}

/// The table, which exists from the first transaction on.
fn segments(
    transaction: &ReadTransaction,
) -> Result<Option<ReadOnlyTable<u64, &'static [u8]>>, StoreError> {
    match transaction.open_table(SEGMENTS) {
        Err(TableError::TableDoesNotExist(_)) => Ok(None),
        opened => opened.map(Some).map_err(storage),
    }
}

const fn entry_len(record: &[u8]) -> usize {
    size_of::<Name>() + size_of::<u32>() + record.len()
}

fn push_entry(segment: &mut Vec<u8>, name: &Name, record: &[u8]) {
    segment.extend_from_slice(name);
    segment.extend_from_slice(
        &u32::try_from(record.len()).expect("a record has less than 4 GiB").to_le_bytes(),
    );
    segment.extend_from_slice(record);
}

fn entries(mut segment: &[u8]) -> Result<Vec<(&Name, &[u8])>, StoreError> {
    let damage = || StoreError::Corrupt("a segment of the payment log ends within an entry".into());
    let mut entries = Vec::new();
    while !segment.is_empty() {
        let (name, rest) = segment.split_first_chunk().ok_or_else(damage)?;
        let (len, rest) = rest.split_first_chunk().ok_or_else(damage)?;
        let (record, rest) =
            rest.split_at_checked(u32::from_le_bytes(*len) as usize).ok_or_else(damage)?;
        entries.push((name, record));
        segment = rest;
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use redb::{ReadableDatabase as _, ReadableTableMetadata as _};
    use synod_consensus::Record as ReplicaRecord;
    use synod_ledger::TxId;
    use synod_machine::{Bytes, Key};

    use super::super::tests::{folder_with_store, identity, rng};
    use super::super::{Store, Write};
    use super::*;

    fn key(number: u64) -> Key {
        ReplicaRecord::payment_key(TxId(Bytes([number as u8; 32])))
    }

    #[test]
    fn the_log_behaves_like_a_map() {
        let (_folder, path) = folder_with_store();
        let mut store = Store::open(&path, &identity()).expect("reopened");
        let mut model: BTreeMap<Key, Vec<u8>> = BTreeMap::new();
        let mut rng = rng(1);
        for round in 0..100 {
            let mut writes = Vec::new();
            for _ in 0..rng.below(if round % 10 == 0 { 300 } else { 10 }) {
                let key = key(rng.below(256));
                let len_max = if rng.below(50) == 0 { 40_000 } else { 400 };
                if rng.below(2) == 0 {
                    model.remove(&key);
                    writes.push(Write::Delete { key });
                } else {
                    let bytes = vec![round; rng.below(len_max) as usize];
                    model.insert(key, bytes.clone());
                    writes.push(Write::Put { key, bytes });
                }
            }
            store.commit(&writes).expect("committed");
            if round % 7 == 0 {
                drop(store);
                store = Store::open(&path, &identity()).expect("reopened");
            }
            for key in (0..256).map(key) {
                assert_eq!(
                    store.get(&key).expect("read").as_ref(),
                    model.get(&key),
                    "round {round}"
                );
            }
            store.writer().write_through(&[]).expect("written");
            let hot = store.hot_bytes().expect("read");
            assert!(hot.map(|record| record.expect("read")).eq(model.clone()), "round {round}");
            assert_eq!(store.sizes().expect("read").records, model.len() as u64);
        }

        store.commit((0..256).map(|number| Write::Delete { key: key(number) })).expect("committed");
        store.writer().write_through(&[]).expect("written");
        let segments = segments(&store.tables.database.begin_read().expect("read"))
            .expect("read")
            .expect("the table exists");
        assert_eq!(segments.len().expect("read"), 0, "deleted payments must leave nothing behind");
    }

    #[test]
    fn a_damaged_segment_is_an_error() {
        let mut segment = Vec::new();
        push_entry(&mut segment, &[1; 32], &[7; 5]);
        assert_eq!(entries(&segment).expect("a whole entry"), [(&[1; 32], &[7; 5][..])]);
        for len in 1..segment.len() {
            assert!(matches!(entries(&segment[..len]), Err(StoreError::Corrupt(_))), "{len} bytes");
        }
    }
}
