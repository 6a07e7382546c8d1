//! A new peer downloads a chain with payments from another process.

use synod_localnet::bench::{SyncSize, sync};

use crate::support::program;

/// The chain has more blocks with payments than may wait for the replica or stay in its cache.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_peer_connects_all_blocks_of_a_long_download() {
    let size = SyncSize { empty: 100, full: 600, payments: 5 };
    let report = sync(size, program()).await.expect("the new peer reaches the tip");
    assert!(report.note.starts_with("700 blocks"), "{}", report.note);
}
