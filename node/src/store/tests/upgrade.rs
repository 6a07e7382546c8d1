//! The plain file of an earlier schema gets checksums, unless it is damaged.

use std::fs;
use std::path::PathBuf;

use super::{Note, identity, key, put, refusal};
use crate::store::damage::FirstDamage;
use crate::store::files::{Layout, builder, layout, open_log};
use crate::store::identity::{META, META_SCHEMA, initialise};
use crate::store::layer::{Layer, encode};
use crate::store::log::FrameId;
use crate::store::tables::Tables;
use crate::store::{Store, StoreError, Write, log_paths};

/// Larger than a group of pages.
const BODY_BYTES: usize = 5 << 20;

/// A folder with a plain file that has a hot record and a cold one.
fn plain_store() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("store.redb");
    let database = builder().create(&path).expect("a database");
    let tables = Tables::new(database, FirstDamage::default()).expect("readable");
    initialise(&tables, &identity()).expect("written");
    let body = Write::Put { key: key(0x80, 1), bytes: vec![0xab; BODY_BYTES] };
    let layer = Layer::of(&[put(key(1, 1), 5), body]).expect("a whole commit");
    tables.write(&layer, None).expect("written");
    (folder, path)
}

fn assert_whole(store: &Store) {
    assert_eq!(store.record(&key(1, 1)).expect("read"), Some(Note(5)));
    assert!(store.get(&key(0x80, 1)).expect("read") == Some(vec![0xab; BODY_BYTES]));
}

#[test]
fn a_plain_file_is_previewed_as_it_is_and_upgraded_when_it_is_opened() {
    let (folder, path) = plain_store();
    assert_whole(&Store::verify(&path, &identity()).expect("readable"));
    assert_eq!(layout(&path).expect("a store"), Layout::Plain);
    // A crash has interrupted an earlier upgrade.
    fs::write(path.with_extension("draft"), [1; 10_000]).expect("written");
    assert_whole(&Store::open(&path, &identity()).expect("upgraded"));
    assert_eq!(layout(&path).expect("a store"), Layout::Checked);
    assert_whole(&Store::verify(&path, &identity()).expect("readable"));
    assert_eq!(fs::read_dir(folder.path()).expect("read").count(), 1, "no draft must be left");
}

#[test]
fn a_log_of_schema_7_that_has_no_room_for_an_end_mark_is_replayed() {
    const LOG_BYTES: usize = 128 << 10;
    // The frame's header and checksum, and the record's tag, key and length.
    let bytes = vec![0xcd; LOG_BYTES - 28 - 38];
    let (_folder, path) = plain_store();

    let mut log = open_log(&path).expect("a new log");
    log.prepare().expect("prepared");
    let commit = encode([Write::Put { key: key(0x80, 2), bytes: bytes.clone() }]);
    log.append(FrameId { generation: 2, position: 0 }, &commit).expect("appended");
    drop(log);
    let [first_file, _] = log_paths(&path);
    let frame = fs::read(&first_file).expect("read")[..LOG_BYTES].to_vec();
    fs::write(&first_file, frame).expect("written");

    let database = builder().open(&path).expect("a database");
    let tables = Tables::new(database, FirstDamage::default()).expect("readable");
    tables.write(&Layer::default(), Some(2)).expect("written");
    let transaction = tables.begin().expect("a transaction");
    let mut meta = transaction.open_table(META).expect("the table exists");
    meta.insert(META_SCHEMA, 7_u32.to_le_bytes().as_slice()).expect("written");
    drop(meta);
    transaction.commit().expect("committed");
    drop(tables);

    let store = Store::open(&path, &identity()).expect("upgraded");
    assert_whole(&store);
    assert!(store.get(&key(0x80, 2)).expect("read") == Some(bytes));
}

#[test]
fn a_damaged_plain_file_gets_no_checksums() {
    let (_folder, path) = plain_store();
    let mut bytes = fs::read(&path).expect("read");
    let body = bytes.chunks(4_096).position(|page| page == [0xab; 4_096]).expect("the body");
    bytes[body * 4_096] ^= 1;
    fs::write(&path, bytes).expect("written");
    assert!(matches!(refusal(&path), StoreError::Corrupt(_)));
}

#[test]
fn a_plain_file_that_an_earlier_program_has_open_is_not_replaced() {
    let (_folder, path) = plain_store();
    let _database = builder().open(&path).expect("a database");
    assert!(matches!(Store::open(&path, &identity()), Err(StoreError::Locked)));
    assert_eq!(layout(&path).expect("a store"), Layout::Plain);
}
