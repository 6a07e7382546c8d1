use std::fs;

use synod_ledger::{Coinbase, CompactTarget, EraEntry, Header, Height, Seal};
use synod_machine::Time;
use tempfile::TempDir;

use super::*;
use crate::store::log_paths;
use crate::testing::chain;

fn missing_store() -> (TempDir, StoppedStore) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let store = StoppedStore::new(folder.path(), chain(), Bytes([8; 32]));
    (folder, store)
}

/// The first three blocks after the genesis.
fn blocks() -> [Block; 3] {
    let mut parent = chain().id();
    let chain = chain().rules().chain;
    [1, 2, 3].map(Height).map(|height| {
        let coinbase = Coinbase { chain, height, extra: 0, outputs: Vec::new() };
        let root = Block::root_of(&coinbase, &[]);
        let seal = Seal::Declared { target: CompactTarget::MAX, draw: 0 };
        let header = Header { chain, parent, height, time: Time::from_secs(height.0), root, seal };
        parent = header.id();
        Block::new(header, coinbase, Vec::new())
    })
}

fn batch(blocks: &[Block]) -> BlockBatch {
    BlockBatch(blocks.iter().map(|block| const_hex::encode(wire::encode(block))).collect())
}

#[test]
fn copied_blocks_are_stored_and_indexed_once_and_a_batch_with_a_gap_adds_nothing() {
    let (_folder, store) = missing_store();
    assert!(store.summary(false).expect("no error").is_none());
    let blocks = blocks();
    let ids = blocks.each_ref().map(Block::id);
    for bad in [batch(&[blocks[0].clone(), blocks[2].clone()]), BlockBatch(vec!["00".into()])] {
        assert!(matches!(store.add_blocks(&bad), Err(StoreError::InvalidCopy)));
        assert!(store.read_blocks(&ids).expect("readable").is_empty());
    }
    for count in [2, 3, 3] {
        store.add_blocks(&batch(&blocks[..count])).expect("writable");
        store.create().expect("an existing store stays");
        assert_eq!(store.read_blocks(&ids).expect("readable"), batch(&blocks[..count]));
    }
    let index = store.open().expect("a store").tx_blocks(&blocks[1].coinbase().id().0);
    assert_eq!(index.expect("readable"), [(ids[1].0, 0)]);
}

#[test]
fn a_killed_nodes_log_is_read_without_a_change_and_a_batch_ends_at_a_pruned_block() {
    let (_folder, store) = missing_store();
    let ids = blocks().map(|block| block.id());
    store.add_blocks(&batch(&blocks())).expect("writable");
    let running = store.open().expect("a store");
    running.commit([Write::Delete { key: ReplicaRecord::body_key(ids[1]) }]).expect("writable");
    let (_folder, killed) = missing_store();
    let paths = |store: &StoppedStore| log_paths(&store.path()).into_iter().chain([store.path()]);
    for (from, to) in paths(&store).zip(paths(&killed)) {
        fs::copy(from, to).expect("a copy");
    }
    let contents = || paths(&killed).map(|path| fs::read(path).ok()).collect::<Vec<_>>();
    let before = contents();
    assert!(killed.summary(false).expect("readable").expect("a store").has_block(&ids[2]));
    assert_eq!(ids.map(|id| killed.has_body(&id).expect("readable")), [true, false, true]);
    assert_eq!(killed.read_blocks(&ids).expect("readable").len(), 1);
    assert!(contents() == before);
}

#[test]
fn a_store_is_refused_if_the_genesis_lacks_its_era() {
    let (_folder, first) = missing_store();
    let in_second_era = |time_ms| {
        let genesis = chain().genesis().clone();
        let entry = EraEntry::new(chain().id(), Height::GENESIS, time_ms, genesis.engine.clone());
        let chain = Chain::simulated(genesis.with_era(entry).expect("a valid era"));
        StoppedStore { chain: chain.expect("a valid genesis"), ..first.clone() }
    };
    let second = in_second_era(1);
    let records = eras::lost_disk_records(&second.chain);
    first.open().expect("a new store").commit(writes(records)).expect("writable");
    for other in [&first, &in_second_era(2)] {
        assert!(matches!(other.open(), Err(StoreError::Era(_))));
        assert!(matches!(other.summary(false), Err(StoreError::Era(_))));
    }
    second.open().expect("the genesis has its era");
}
