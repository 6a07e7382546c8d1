//! Crashes and disk errors after every write and sync of a replica's workload.

use std::collections::BTreeMap;
use std::io;
use std::sync::LazyLock;

use super::disk::{Crashes, Disk, Failure, Image, Op, Surviving};
use super::{fill, key, rng};
use crate::store::{StoreError, Write};
use synod_machine::{Bytes, Key};

// The keyspaces of the workload. As in a replica, those of block bodies and undo data are cold.
const TIP: u8 = 0x01;
const PENDING: u8 = 0x02;
const BLOCK: u8 = 0x80;
const UNDO: u8 = 0x81;

/// The records and the index entries of a store.
pub(super) type Content = (BTreeMap<Key, Vec<u8>>, BTreeMap<(Bytes<32>, Bytes<32>), u32>);

/// The commits of a replica, and the expected contents of its store: `contents[n]` after `n`
/// commits.
pub(super) struct Workload {
    pub(super) commits: Vec<Vec<Write>>,
    pub(super) contents: Vec<Content>,
}

impl Workload {
    /// Three of four commits add pending transactions. The fourth adds a block, which confirms some
    /// of them and deletes their records. Every commit also writes its number under the key of the
    /// tip.
    pub(super) fn new(seed: u64, commit_count: usize) -> Self {
        let mut rng = rng(seed);
        let mut pending: Vec<Bytes<32>> = Vec::new();
        let mut random_id = move || {
            let mut id = Bytes::ZERO;
            fill(&mut rng, &mut id.0);
            id
        };
        let mut size_rng = super::rng(seed + 1);
        let mut size_below =
            move |bound: u64| usize::try_from(size_rng.below(bound)).expect("the bound is small");
        let mut commits = Vec::new();
        for number in 1..=commit_count {
            let mut writes =
                vec![Write::Put { key: key(TIP, 0), bytes: number.to_le_bytes().to_vec() }];
            if number % 4 != 0 {
                for _ in 0..=size_below(4) {
                    let id = random_id();
                    pending.push(id);
                    writes.push(Write::Put {
                        key: Key::new(PENDING, id),
                        bytes: vec![2; 150 + size_below(100)],
                    });
                }
            } else {
                let block = random_id();
                // Some blocks are large, so that the file grows.
                let body_bytes =
                    if number % 20 == 0 { 1_500_000 } else { 200 + size_below(20_000) };
                writes.push(Write::Put {
                    key: Key::new(BLOCK, block),
                    bytes: vec![number as u8; body_bytes],
                });
                writes.push(Write::Put {
                    key: Key::new(UNDO, block),
                    bytes: vec![3; size_below(3000)],
                });
                let confirmed = pending.split_off(pending.len() / 3);
                for (position, tx) in confirmed.into_iter().enumerate() {
                    // Position 0 is that of the coinbase.
                    let position = u32::try_from(position).expect("a block has few payments") + 1;
                    writes.push(Write::Index { tx, block, position });
                    writes.push(Write::Delete { key: Key::new(PENDING, tx) });
                }
            }
            commits.push(writes);
        }
        let mut contents = vec![Content::default()];
        for writes in &commits {
            let mut content = contents[contents.len() - 1].clone();
            writes.iter().for_each(|write| apply(&mut content, write));
            contents.push(content);
        }
        Self { commits, contents }
    }

    /// Opens the disk that a crash left, and checks its contents. It must have the first
    /// `acknowledged_count` commits. It may also have the next commit if `is_next_begun`. It must
    /// accept a new commit.
    fn check(
        &self,
        image: Image,
        acknowledged_count: usize,
        is_next_begun: bool,
        context: &dyn std::fmt::Debug,
    ) {
        let disk = Disk::new(image);
        let store = match disk.open() {
            Ok(store) => store,
            Err(error) => panic!("{context:?}: the store does not open: {error}"),
        };
        let last = store
            .get(&key(TIP, 0))
            .expect("read")
            .map_or(0, |bytes| usize::from_le_bytes(bytes.try_into().expect("a commit's number")));
        assert!(
            acknowledged_count <= last,
            "{context:?}: commit {acknowledged_count} was acknowledged, but the last one on disk \
             is {last}"
        );
        assert!(
            last <= acknowledged_count + usize::from(is_next_begun),
            "{context:?}: commit {last} is on disk, but it was never begun"
        );
        let (records, index) = &self.contents[last];
        for (key, bytes) in records {
            assert_eq!(
                store.get(key).expect("read").as_ref(),
                Some(bytes),
                "{context:?}: {key:?} at commit {last}"
            );
        }
        for ((tx, block), position) in index {
            let blocks = store.tx_blocks(tx).expect("read");
            assert_eq!(blocks, [(*block, *position)], "{context:?}: {tx:?} at commit {last}");
        }
        let sizes = store.sizes().expect("read");
        assert_eq!(sizes.records, records.len() as u64, "{context:?}: records at commit {last}");
        assert_eq!(sizes.index_entries, index.len() as u64, "{context:?}: index at commit {last}");
        let next = Write::Put { key: key(0x03, 1), bytes: vec![4; 5000] };
        store.commit(&[next]).unwrap_or_else(|error| {
            panic!("{context:?}: the store accepts no new commit: {error}")
        });
    }
}

fn apply((records, index): &mut Content, write: &Write) {
    match write {
        Write::Delete { key } => {
            records.remove(key);
        }
        Write::Index { tx, block, position } => {
            index.insert((*tx, *block), *position);
        }
        Write::Put { key, bytes } => {
            records.insert(*key, bytes.clone());
        }
    }
}

/// The contents of a disk with an empty store. They are made once, because a log begins with a
/// random number, and a recorded operation fits only the log that it was recorded on.
fn new_image() -> Image {
    static IMAGE: LazyLock<Image> = LazyLock::new(|| {
        let disk = Disk::new(Image::default());
        drop(disk.open().expect("an empty disk becomes a store"));
        disk.image()
    });
    IMAGE.clone()
}

/// Runs a workload. Returns its disk operations, from opening the store to closing it, and two
/// numbers for each commit: how many operations there had been when the commit began, and when it
/// returned.
fn record_ops(workload: &Workload) -> (Vec<Op>, Vec<(usize, usize)>) {
    let disk = Disk::new(new_image());
    let store = disk.open().expect("a new store opens");
    let mut spans = Vec::new();
    for writes in &workload.commits {
        let ops_before = disk.op_count();
        store.commit(writes).expect("nothing fails here");
        spans.push((ops_before, disk.op_count()));
    }
    drop(store);
    (disk.take_ops(), spans)
}

#[test]
fn a_crash_after_any_operation_loses_no_acknowledged_commit_and_leaves_no_partial_one() {
    let workload = Workload::new(1, 60);
    let (ops, spans) = record_ops(&workload);
    let mut crashes = Crashes::new(new_image());
    let mut crash_count = 0;
    for ops_done in 0..=ops.len() {
        let acknowledged_count =
            spans.iter().filter(|(_, ops_after)| *ops_after <= ops_done).count();
        let is_next_begun =
            spans.get(acknowledged_count).is_some_and(|(ops_before, _)| *ops_before <= ops_done);
        let mut cases = vec![Surviving::Nothing];
        if crashes.unsynced_count() > 0 {
            cases.push(Surviving::All);
            let seeds = (0..3).map(|round| ops_done as u64 * 3 + round);
            cases.extend(seeds.map(|seed| Surviving::Some { seed, torn: seed % 3 != 0 }));
        }
        for surviving in cases {
            crash_count += 1;
            let context = ("after operation", ops_done, surviving);
            workload.check(crashes.image(surviving), acknowledged_count, is_next_begun, &context);
        }
        if let Some(op) = ops.get(ops_done) {
            crashes.advance(op);
        }
    }
    // Each of the 60 commits writes and syncs, which makes six crashes. Checkpoints add more.
    assert!(crash_count > 60 * 6, "only {crash_count} crashes were tested");
}

#[test]
fn a_crash_during_recovery_loses_nothing() {
    let workload = Workload::new(2, 40);
    let (ops, spans) = record_ops(&workload);
    let mut crashes = Crashes::new(new_image());
    for (index, op) in ops.iter().enumerate() {
        crashes.advance(op);
        // Test every 67th operation only. 67 is a prime number, so that crashes fall into all
        // phases of a commit.
        if index % 67 != 0 {
            continue;
        }
        let ops_done = index + 1;
        let acknowledged_count =
            spans.iter().filter(|(_, ops_after)| *ops_after <= ops_done).count();
        let is_next_begun =
            spans.get(acknowledged_count).is_some_and(|(ops_before, _)| *ops_before <= ops_done);
        for surviving in
            [Surviving::Nothing, Surviving::All, Surviving::Some { seed: index as u64, torn: true }]
        {
            let image = crashes.image(surviving);
            let disk = Disk::new(image.clone());
            drop(disk.open().expect("the store opens after a crash"));
            let recovery_ops = disk.take_ops();
            let mut second_crash = Crashes::new(image);
            for (step, op) in recovery_ops.iter().enumerate() {
                second_crash.advance(op);
                let random_subset =
                    Surviving::Some { seed: (index * 31 + step) as u64, torn: true };
                for surviving_again in [Surviving::Nothing, random_subset] {
                    let context = (
                        "after operation",
                        ops_done,
                        surviving,
                        "and recovery operation",
                        step + 1,
                        surviving_again,
                    );
                    workload.check(
                        second_crash.image(surviving_again),
                        acknowledged_count,
                        is_next_begun,
                        &context,
                    );
                }
            }
        }
    }
}

#[test]
fn a_disk_error_is_reported_and_acknowledged_commits_are_kept() {
    let workload = Workload::new(3, 24);
    let (ops, _) = record_ops(&workload);
    let kinds = [io::ErrorKind::StorageFull, io::ErrorKind::Other];
    for index in 0..ops.len() {
        let failure = Failure { index, kind: kinds[index % 2], is_permanent: index % 3 != 0 };
        let disk = Disk::failing(new_image(), failure);
        let mut acknowledged_count = 0;
        let mut is_next_begun = false;
        match disk.open() {
            Err(error) => assert_reported(&error, failure),
            Ok(store) => {
                for writes in &workload.commits {
                    is_next_begun = true;
                    if let Err(error) = store.commit(writes) {
                        assert_reported(&error, failure);
                        let refusal = store
                            .commit(writes)
                            .expect_err("the store must refuse commits after a failure");
                        assert!(matches!(refusal, StoreError::Failed), "{failure:?}: {refusal:?}");
                        break;
                    }
                    acknowledged_count += 1;
                    is_next_begun = false;
                }
            }
        }
        let ops = disk.take_ops();
        let mut crashes = Crashes::new(new_image());
        ops.iter().for_each(|op| crashes.advance(op));
        for surviving in [Surviving::All, Surviving::Nothing] {
            workload.check(
                crashes.image(surviving),
                acknowledged_count,
                is_next_begun,
                &(failure, surviving),
            );
        }
    }
}

fn assert_reported(error: &StoreError, failure: Failure) {
    let is_reported = match failure.kind {
        io::ErrorKind::StorageFull => matches!(error, StoreError::DiskFull),
        _ => matches!(error, StoreError::Io(_)),
    };
    assert!(is_reported, "{failure:?} was reported as {error:?}");
}
