//! Brings the tables of an earlier schema into today's layout, when a store is opened. No other
//! module knows an earlier layout of the tables.
//!
//! All steps are one transaction, so a crash leaves the store as it was, or migrated. The schema
//! is raised only when the next log begins, because it also says how the old log is read. Until
//! then, the steps are repeated and find nothing to move.

use redb::{ReadableTable as _, TableDefinition, WriteTransaction};
use synod_consensus::Record as ReplicaRecord;
use synod_ledger::TxId;
use synod_machine::Bytes;

use super::coins::coin_key;
use super::layer::IndexEntry;
use super::tables::{RECORDS, Tables, schema};
use super::{SCHEMA, StoreError, identity, runs, storage, tx_index};

/// This schema has a record for each UTXO, and an index of them by owner.
pub(super) const SCHEMA_WITH_COIN_RECORDS: u32 = 3;
pub(super) const COINS_BY_OWNER: TableDefinition<&[u8; 53], &[u8]> =
    TableDefinition::new("coins_by_owner");

/// Up to schema 4, the index of transactions is a B-tree from the ids of a transaction and its
/// block to the position. Up to schema 8, those entries have stayed there.
const TX_INDEX: TableDefinition<&[u8; 64], u32> = TableDefinition::new("tx_index");
/// So many entries of the index are in memory at once. They make a run that is almost full.
const RUN_ENTRIES_MAX: usize = 200_000;

/// Migrates the tables, unless they have today's schema.
pub(super) fn migrate(tables: &Tables) -> Result<(), StoreError> {
    let schema = schema(&tables.database)?;
    if schema == SCHEMA {
        return Ok(());
    }
    let transaction = tables.begin()?;
    if schema == SCHEMA_WITH_COIN_RECORDS {
        move_coins(tables, &transaction)?;
        // This step must not be repeated, and such a store has no log.
        identity::write_schema(&transaction)?;
    }
    move_tx_index(&transaction)?;
    move_payments(tables, &transaction)?;
    transaction.commit().map_err(storage)?;
    synod_crash::point("store/migrated");
    Ok(())
}

/// Raises the schema of migrated tables that need no log and will not begin one.
pub(super) fn raise_schema(tables: &Tables) -> Result<(), StoreError> {
    if schema(&tables.database)? == SCHEMA {
        return Ok(());
    }
    let transaction = tables.begin()?;
    identity::write_schema(&transaction)?;
    transaction.commit().map_err(storage)
}

fn move_coins(tables: &Tables, transaction: &WriteTransaction) -> Result<(), StoreError> {
    let mut records = transaction.open_table(RECORDS).map_err(storage)?;
    let [first, last] = [0, u8::MAX].map(|byte| coin_key([byte; 32]).to_bytes());
    let coins = records.range::<&[u8; 33]>(&first..=&last).map_err(storage)?;
    let blocks = coins.map(|entry| {
        let (key, record) = entry.map_err(storage)?;
        let [_keyspace, name @ ..] = key.value();
        let mut block = Vec::new();
        runs::push_entry(&mut block, name, record.value());
        Ok(block)
    });
    tables.coins.write_blocks(transaction, 1, blocks)?;
    records.retain_in::<&[u8; 33], _>(&first..=&last, |_, _| false).map_err(storage)?;
    transaction.delete_table(COINS_BY_OWNER).map_err(storage)?;
    Ok(())
}

fn move_tx_index(transaction: &WriteTransaction) -> Result<(), StoreError> {
    let table = transaction.open_table(TX_INDEX).map_err(storage)?;
    let mut run = Vec::new();
    for entry in table.iter().map_err(storage)? {
        let (name, position) = entry.map_err(storage)?;
        let (ids, _) = name.value().as_chunks();
        run.push(IndexEntry {
            tx: Bytes(ids[0]),
            block: Bytes(ids[1]),
            position: position.value(),
        });
        if run.len() == RUN_ENTRIES_MAX {
            tx_index::write(transaction, &run)?;
            run.clear();
        }
    }
    tx_index::write(transaction, &run)?;
    transaction.delete_table(table).map_err(storage)?;
    Ok(())
}

/// Up to schema 5, acknowledged transactions are among the other records. Up to schema 8, they have
/// stayed there until they were final.
fn move_payments(tables: &Tables, transaction: &WriteTransaction) -> Result<(), StoreError> {
    let mut records = transaction.open_table(RECORDS).map_err(storage)?;
    let [first, last] =
        [0, u8::MAX].map(|byte| ReplicaRecord::payment_key(TxId(Bytes([byte; 32]))).to_bytes());
    let mut payments = Vec::new();
    for entry in records.range::<&[u8; 33]>(&first..=&last).map_err(storage)? {
        let (key, record) = entry.map_err(storage)?;
        let [_keyspace, name @ ..] = *key.value();
        payments.push((name, record.value().to_vec()));
    }
    records.retain_in::<&[u8; 33], _>(&first..=&last, |_, _| false).map_err(storage)?;
    let changes = payments.iter().map(|(name, record)| (*name, Some(record.as_slice())));
    tables.payments.write(transaction, &Vec::from_iter(changes))
}

#[cfg(test)]
mod tests {
    use redb::ReadableDatabase as _;

    use super::*;
    use crate::store::identity::{META, META_SCHEMA};
    use crate::store::tests::identity;
    use crate::store::{Store, Write};

    #[test]
    fn an_old_index_and_old_transactions_are_found_in_a_preview_and_after_opening() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("store.redb");
        let [tx, old_block, new_block] = [1, 2, 3].map(|byte| Bytes([byte; 32]));
        let payment = ReplicaRecord::payment_key(TxId(tx));

        let store = Store::open(&path, &identity()).expect("a new store");
        store.commit([Write::Index { tx, block: new_block, position: 9 }]).expect("committed");
        let transaction = store.tables.begin().expect("a transaction");
        {
            let name: [u8; 64] = [tx.0, old_block.0].concat().try_into().expect("two ids");
            let mut index = transaction.open_table(TX_INDEX).expect("a new table");
            index.insert(&name, 7).expect("written");
            let mut records = transaction.open_table(RECORDS).expect("the table exists");
            records.insert(&payment.to_bytes(), [5].as_slice()).expect("written");
            let mut meta = transaction.open_table(META).expect("the table exists");
            meta.insert(META_SCHEMA, 8_u32.to_le_bytes().as_slice()).expect("written");
        }
        transaction.commit().expect("committed");
        drop(store);

        for open in [Store::preview, Store::open, Store::open] {
            let store = open(&path, &identity()).expect("it opens");
            assert_eq!(store.tx_blocks(&tx).expect("read"), [(old_block, 7), (new_block, 9)]);
            assert_eq!(store.get(&payment).expect("read"), Some(vec![5]));
            assert_eq!(store.sizes().expect("read").records, 1);
            let transaction = store.tables.database.begin_read().expect("readable");
            assert!(transaction.open_table(TX_INDEX).is_err(), "the old table must be gone");
        }
    }
}
