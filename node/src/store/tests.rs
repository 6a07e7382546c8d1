//! The store keeps all acknowledged commits, applies each commit completely or not at all, and
//! refuses other files with a clear error.

mod crash;
mod damage;
mod disk;
mod upgrade;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Key, Rng, Wire, wire};

use super::damage::FirstDamage;
use super::files::{open_file, open_tables};
use super::identity::{META, META_SCHEMA, SCHEMA_MIN};
use super::pages::CheckedPages;
use super::tables::RECORDS;
use super::{SCHEMA, Store, StoreError, StoreIdentity, StoreSizes, Write, log_paths};
use disk::{Disk, Image};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Note(u64);

impl Wire for Note {
    const BYTES_MAX: usize = 16;

    fn kind(&self) -> &'static str {
        "note"
    }
}

pub(super) fn identity() -> StoreIdentity {
    StoreIdentity { chain: "testbed".into(), genesis: Bytes([7; 32]), peer: Bytes([8; 32]) }
}

fn key(shelf: u8, name: u8) -> Key {
    Key::new(shelf, Bytes([name; 32]))
}

fn put(key: Key, note: u64) -> Write {
    Write::Put { key, bytes: wire::encode(&Note(note)) }
}

pub(super) fn new_store() -> Store {
    Disk::new(Image::default()).open().expect("an empty disk becomes a store")
}

/// Creates a folder with an empty store. Returns the folder and the store's path.
pub(super) fn folder_with_store() -> (tempfile::TempDir, PathBuf) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("store.redb");
    drop(Store::open(&path, &identity()).expect("a new file becomes a store"));
    (folder, path)
}

pub(super) fn rng(seed: u64) -> Rng {
    Rng::new(seed, 0, "store")
}

pub(super) fn fill(rng: &mut Rng, bytes: &mut [u8]) {
    for chunk in bytes.chunks_mut(8) {
        chunk.copy_from_slice(&rng.next_u64().to_le_bytes()[..chunk.len()]);
    }
}

#[test]
fn records_are_read_as_they_were_written_and_survive_reopening() {
    let (_folder, path) = folder_with_store();
    let store = Store::open(&path, &identity()).expect("reopened");
    store
        .commit(&[put(key(1, 1), 10), put(key(1, 2), 20), put(key(0x80, 3), 30)])
        .expect("committed");
    store
        .commit(&[
            put(key(1, 1), 11),
            Write::Delete { key: key(1, 2) },
            Write::Delete { key: key(1, 9) },
        ])
        .expect("committed");
    drop(store);
    let store = Store::open(&path, &identity()).expect("reopened");
    assert_eq!(store.record(&key(1, 1)).expect("read"), Some(Note(11)));
    assert_eq!(store.record::<Note>(&key(1, 2)).expect("read"), None);
    assert_eq!(store.get(&key(0x80, 3)).expect("read"), Some(vec![30]));
    let sizes = store.sizes().expect("read");
    assert_eq!((sizes.records, sizes.index_entries), (2, 0));
    let files = log_paths(&path).into_iter().chain([path]);
    let lengths = files.map(|file| fs::metadata(file).expect("a file").len());
    assert_eq!(sizes.file_bytes, lengths.sum::<u64>());
}

#[test]
fn the_last_write_to_a_key_in_a_commit_wins() {
    let store = new_store();
    store
        .commit(&[put(key(1, 1), 1), Write::Delete { key: key(1, 1) }, put(key(1, 1), 2)])
        .expect("committed");
    store.commit(&[put(key(1, 2), 1), Write::Delete { key: key(1, 2) }]).expect("committed");
    assert_eq!(store.record(&key(1, 1)).expect("read"), Some(Note(2)));
    assert_eq!(store.record::<Note>(&key(1, 2)).expect("read"), None);
}

#[test]
fn hot_records_are_listed_in_key_order_without_cold_ones() {
    let store = new_store();
    let keys = [key(0x80, 0), key(0x7f, 0xff), key(0, 0), key(1, 200), key(1, 3), key(0xff, 1)];
    store.commit(keys.map(|key| put(key, u64::from(key.shelf)))).expect("committed");
    let hot: Vec<(Key, Note)> =
        store.hot().expect("read").map(|entry| entry.expect("decoded")).collect();
    let expected = [key(0, 0), key(1, 3), key(1, 200), key(0x7f, 0xff)];
    assert_eq!(hot, expected.map(|key| (key, Note(u64::from(key.shelf)))));
}

#[test]
fn a_corrupt_record_is_reported_with_its_key() {
    let store = new_store();
    let damaged = Write::Put { key: key(5, 0xab), bytes: vec![1, 2, 3] };
    store.commit(&[put(key(1, 1), 1), damaged, put(key(6, 1), 2)]).expect("committed");
    let hot: Vec<Result<(Key, Note), StoreError>> = store.hot().expect("read").collect();
    assert!(matches!(hot[0], Ok((_, Note(1)))));
    assert!(matches!(hot[2], Ok((_, Note(2)))));
    let Err(StoreError::Corrupt(text)) = &hot[1] else { panic!("{:?}", hot[1]) };
    assert_eq!(*text, format!("record 05/{}: malformed bytes", Bytes([0xab; 32])));
    assert!(matches!(store.record::<Note>(&key(5, 0xab)), Err(StoreError::Corrupt(_))));
}

#[test]
fn a_transaction_is_found_in_every_block_that_contains_it() {
    let store = new_store();
    let tx = Bytes([4; 32]);
    let other = Bytes([5; 32]);
    let index = |tx, block, position| Write::Index { tx, block: Bytes([block; 32]), position };
    store
        .commit(&[index(tx, 9, 1), index(tx, 0, 2), index(other, 3, 3), index(tx, 0xff, 4)])
        .expect("committed");
    let expected = [(Bytes([0; 32]), 2), (Bytes([9; 32]), 1), (Bytes([0xff; 32]), 4)];
    assert_eq!(store.tx_blocks(&tx).expect("read"), expected);
    assert_eq!(store.tx_blocks(&Bytes([6; 32])).expect("read"), []);
    let txs =
        |last: u8, count_max| store.txs_between(&tx, &Bytes([last; 32]), count_max).expect("read");
    assert_eq!((txs(4, 9), txs(9, 9), txs(9, 1)), (vec![tx], vec![tx, other], vec![tx]));
    let StoreSizes { file_bytes, index_entries, records, commits, .. } =
        store.sizes().expect("read");
    assert_eq!((file_bytes, index_entries, records, commits), (0, 4, 0, 1));
}

#[test]
fn the_error_for_another_networks_store_names_both_networks() {
    let (_folder, path) = folder_with_store();
    let other = StoreIdentity { chain: "elsewhere".into(), genesis: Bytes([9; 32]), ..identity() };
    let refusal = Store::open(&path, &other).expect_err("the store must be refused");
    assert!(matches!(refusal, StoreError::OtherNetwork { .. }), "{refusal:?}");
    let expected = format!(
        "the store belongs to the network testbed (genesis {}), not to elsewhere (genesis {})",
        Bytes([7; 32]),
        Bytes([9; 32])
    );
    assert_eq!(refusal.to_string(), expected);
    Store::open(&path, &identity()).expect("the store's own network can still open it");
}

#[test]
fn another_peers_store_is_refused() {
    let (_folder, path) = folder_with_store();
    let other = StoreIdentity { peer: Bytes([1; 32]), ..identity() };
    let refusal = Store::open(&path, &other).expect_err("the store must be refused");
    let expected = Bytes([1; 32]);
    let got = Bytes([8; 32]);
    assert!(
        matches!(
            refusal,
            StoreError::OtherPeer { expected: e, got: g } if e == expected && g == got
        ),
        "{refusal:?}"
    );
}

/// Writes `schema` into the store at `path`, as another version of this program would.
fn set_schema(path: &Path, schema: u32) {
    let file = CheckedPages::new(open_file(path).expect("a file"), FirstDamage::default());
    let database = open_tables(file).expect("a database");
    let transaction = database.begin_write().expect("a transaction");
    let schema = schema.to_le_bytes();
    transaction
        .open_table(META)
        .expect("the table")
        .insert(META_SCHEMA, schema.as_slice())
        .expect("inserted");
    transaction.commit().expect("committed");
}

/// Opens the file, which must be refused and stay as it was.
fn refusal(path: &Path) -> StoreError {
    let bytes = fs::read(path).expect("read");
    let refusal = Store::open(path, &identity()).expect_err("the file must be refused");
    assert!(fs::read(path).expect("read") == bytes, "the file must not change: {refusal:?}");
    refusal
}

#[test]
fn a_store_that_a_crash_has_left_is_repaired_only_by_its_owner() {
    let (folder, path) = folder_with_store();
    let store = Store::open(&path, &identity()).expect("reopened");
    store.commit(&[put(key(1, 1), 1)]).expect("committed");
    // The files of an open store are what a killed process leaves.
    let crashed = folder.path().join("crashed.redb");
    fs::copy(&path, &crashed).expect("copied");
    assert!(matches!(refusal(&crashed), StoreError::LogMissing { file: 0 }));
    log_paths(&crashed).iter().for_each(|log| fs::write(log, []).expect("written"));
    assert!(matches!(refusal(&crashed), StoreError::LogDamaged { .. }));
    for (log, copy) in log_paths(&path).iter().zip(log_paths(&crashed)) {
        fs::copy(log, copy).expect("copied");
    }
    let preview = Store::preview(&crashed, &identity()).expect("readable");
    assert_eq!(preview.record(&key(1, 1)).expect("read"), Some(Note(1)));
    drop(preview);
    let bytes = fs::read(&crashed).expect("read");
    let stranger = StoreIdentity { peer: Bytes([1; 32]), ..identity() };
    assert!(matches!(Store::open(&crashed, &stranger), Err(StoreError::OtherPeer { .. })));
    assert!(fs::read(&crashed).expect("read") == bytes, "the file must not change");
    let store = Store::open(&crashed, &identity()).expect("repaired");
    assert_eq!(store.record(&key(1, 1)).expect("read"), Some(Note(1)));
}

#[test]
fn a_copy_of_an_open_store_has_its_logged_changes_before_and_after_it_is_closed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [path, copy] = ["store.redb", "copy.redb"].map(|name| folder.path().join(name));
    let store = Store::open(&path, &identity()).expect("created");
    let in_tables = [1, 2, 3].map(|name| put(key(1, name), name.into()));
    store.writer().write_through(&in_tables).expect("written");
    let logged = [put(key(1, 0), 7), put(key(1, 1), 8), Write::Delete { key: key(1, 2) }];
    store.commit(&logged).expect("committed");
    fs::copy(&path, &copy).expect("copied");
    for (log, copy) in log_paths(&path).iter().zip(log_paths(&copy)) {
        fs::copy(log, copy).expect("copied");
    }
    let hot_records = || {
        let preview = Store::verify(&copy, &identity()).expect("readable");
        preview.hot().expect("read").collect::<Result<Vec<(Key, Note)>, _>>().expect("read")
    };
    let expected = [(key(1, 0), Note(7)), (key(1, 1), Note(8)), (key(1, 3), Note(3))];
    assert_eq!(hot_records(), expected);

    let [log, _] = log_paths(&copy);
    let moved = folder.path().join("moved");
    fs::rename(&log, &moved).expect("renamed");
    let refusal = Store::close_copy(&copy, &identity());
    assert!(matches!(refusal, Err(StoreError::LogMissing { file: 0 })));
    fs::rename(&moved, &log).expect("renamed");

    Store::close_copy(&copy, &identity()).expect("closed");
    assert!(log_paths(&copy).iter().all(|log| !log.exists()));
    assert_eq!(hot_records(), expected);
}

#[test]
fn stores_of_other_schemas_are_refused_and_not_changed() {
    let (_folder, path) = folder_with_store();
    set_schema(&path, SCHEMA + 1);
    let newer = refusal(&path);
    assert!(
        matches!(newer, StoreError::NewerSchema { expected: SCHEMA, got } if got == SCHEMA + 1),
        "{newer:?}"
    );
    set_schema(&path, SCHEMA_MIN - 1);
    let older = refusal(&path);
    assert!(matches!(older, StoreError::OlderSchema { expected: SCHEMA_MIN, got: 1 }), "{older:?}");
}

#[test]
fn an_empty_file_does_not_become_a_new_store() {
    let (_folder, path) = folder_with_store();
    fs::write(&path, []).expect("written");
    assert!(matches!(refusal(&path), StoreError::Empty));
}

#[test]
fn files_of_other_programs_are_refused_and_not_changed() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("store.redb");
    let database = redb::Database::create(&path).expect("a database");
    drop(database);
    assert!(matches!(refusal(&path), StoreError::Foreign), "a database without tables");
    let database = redb::Database::open(&path).expect("a database");
    let transaction = database.begin_write().expect("a transaction");
    transaction.open_table(RECORDS).expect("a table");
    transaction.commit().expect("committed");
    drop(database);
    assert!(matches!(refusal(&path), StoreError::Foreign), "a database with other tables");
    for (seed, len) in [1, 9, 320, 4095, 4096, 8192, 100_000, 1 << 21].into_iter().enumerate() {
        let mut bytes = vec![0; len];
        fill(&mut rng(seed as u64), &mut bytes);
        fs::write(&path, &bytes).expect("written");
        assert!(matches!(refusal(&path), StoreError::Foreign), "{len} random bytes");
    }
}

#[test]
fn a_truncated_store_is_refused_and_not_changed() {
    let (_folder, path) = folder_with_store();
    let whole = fs::read(&path).expect("read");
    for len in [12, 64, 319, 4096, 5000, whole.len() / 2, whole.len() - 1] {
        fs::write(&path, &whole[..len]).expect("written");
        let refusal = refusal(&path);
        assert!(matches!(refusal, StoreError::Corrupt(_)), "{len} bytes: {refusal:?}");
    }
}

#[test]
fn a_small_store_with_a_page_of_zeros_is_refused_at_once_or_has_everything() {
    let (_folder, path) = folder_with_store();
    let store = Store::open(&path, &identity()).expect("reopened");
    let keys = |shelf| (0..60).map(move |name| key(shelf, name));
    let mut writes: Vec<Write> = keys(1).map(|key| put(key, 1)).collect();
    writes.extend(keys(0x80).map(|key| Write::Put { key, bytes: vec![1; 1_000] }));
    store.commit(&writes).expect("committed");
    drop(store);
    let whole = fs::read(&path).expect("read");
    let mut refused = 0;
    for page in 0..whole.len() / 4_096 {
        let mut bytes = whole.clone();
        let zeroed = &mut bytes[page * 4_096..][..4_096];
        if zeroed == [0; 4_096] {
            continue;
        }
        zeroed.fill(0);
        fs::write(&path, &bytes).expect("written");
        match Store::open(&path, &identity()) {
            Ok(store) => {
                for key in keys(1).chain(keys(0x80)) {
                    assert!(store.get(&key).expect("read").is_some(), "page {page}");
                }
            }
            Err(error) => {
                assert!(error.is_damage(), "page {page}: {error:?}");
                assert!(fs::read(&path).expect("read") == bytes, "page {page} changed the file");
                refused += 1;
            }
        }
    }
    assert!(refused > 20, "only {refused} files were refused");
}

#[test]
fn an_incomplete_file_of_a_crash_does_not_prevent_a_new_store() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("store.redb");
    fs::write(path.with_extension("draft"), [0xab; 5000]).expect("written");
    let store = Store::open(&path, &identity()).expect("a new store");
    store.commit(&[put(key(1, 1), 1)]).expect("committed");
    drop(store);
    let store = Store::open(&path, &identity()).expect("reopened");
    assert_eq!(store.record(&key(1, 1)).expect("read"), Some(Note(1)));
    drop(store);
    assert_eq!(
        fs::read_dir(folder.path()).expect("read").count(),
        1,
        "only the store must be left in the folder"
    );
}

#[test]
fn a_folder_that_does_not_exist_is_an_io_error() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let refusal = Store::open(&folder.path().join("none/store.redb"), &identity())
        .expect_err("no such folder");
    assert!(matches!(refusal, StoreError::Io(_)), "{refusal:?}");
}

#[test]
fn a_store_cannot_be_opened_twice_in_one_process() {
    let (_folder, path) = folder_with_store();
    let store = Store::open(&path, &identity()).expect("opened");
    assert!(matches!(Store::open(&path, &identity()), Err(StoreError::Locked)));
    drop(store);
    Store::open(&path, &identity()).expect("unlocked");
}

/// The environment variable that tells the child process which store to open.
const OTHER_PROCESS_PATH: &str = "SYNOD_TEST_STORE";

#[test]
fn a_store_cannot_be_opened_by_a_second_process() {
    if let Some(path) = std::env::var_os(OTHER_PROCESS_PATH) {
        let opened = Store::open(&PathBuf::from(path), &identity());
        println!("other process: {opened:?}");
        return;
    }
    let (_folder, path) = folder_with_store();
    let store = Store::open(&path, &identity()).expect("opened");
    assert!(open_elsewhere(&path).contains("other process: Err(Locked)"));
    drop(store);
    assert!(open_elsewhere(&path).contains("other process: Ok("));
}

/// Runs the test above in a child process, which only tries to open `path`.
fn open_elsewhere(path: &std::path::Path) -> String {
    let test = "store::tests::a_store_cannot_be_opened_by_a_second_process";
    let output = Command::new(std::env::current_exe().expect("this test binary"))
        .args([test, "--exact", "--nocapture"])
        .env(OTHER_PROCESS_PATH, path)
        .output()
        .expect("the test binary starts");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn the_first_writes_are_applied_only_to_a_new_store() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("store.redb");
    let first_writes = [put(key(9, 1), 5)];
    let store = Store::open_or_create(&path, &identity(), &first_writes)
        .expect("a new file becomes a store");
    assert_eq!(store.record::<Note>(&key(9, 1)).expect("readable"), Some(Note(5)));
    store.commit(&[Write::Delete { key: key(9, 1) }]).expect("written");
    drop(store);
    let store = Store::open_or_create(&path, &identity(), &first_writes).expect("the store exists");
    assert_eq!(
        store.record::<Note>(&key(9, 1)).expect("readable"),
        None,
        "an existing store must not change"
    );
}
