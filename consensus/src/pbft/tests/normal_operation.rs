//! Normal-case operation: batches, the pipeline and the log.

use std::vec::Vec;

use synod_ledger::Height;

use crate::adversary::Behaviour;
use crate::pbft::testing::{Cluster, settings};

#[test]
fn requests_are_proposed_in_batches_and_several_heights_are_in_flight() {
    let mut cluster = Cluster::new(4, 1);
    for request in 1..=30 {
        cluster.request_all(request);
    }
    cluster.expect_executed(30, &[0, 1, 2, 3], 1_000);
    // The first request is proposed at once, and the others in batches of three.
    assert_eq!(cluster.agreement(0).decided().height, Height(11));
    assert_eq!(cluster.sent_messages("pre_prepare"), 11 * 3);
    // One height after another would take 11 × 3 message delays of 10 ms, which is 330 ms. The
    // requests are sent at 100 ms.
    assert!(cluster.now.as_millis() < 100 + 250, "{}", cluster.now);
}

#[test]
fn executed_proposals_and_votes_leave_the_log_before_the_next_checkpoint() {
    let mut wide_settings = settings();
    wide_settings.checkpoint_interval = 100;
    wide_settings.window = 200;
    let nodes = (0..4).map(|validator| (validator, Behaviour::Honest)).collect();
    let mut cluster = Cluster::with_nodes(4, nodes, wide_settings, 1);
    for request in 1..=99 {
        cluster.execute(request, &[0, 1, 2, 3], 1_000);
    }
    cluster.run_for(100);
    let replica = cluster.agreement(1);
    assert_eq!((replica.low_watermark(), replica.decided().height), (Height(0), Height(99)));
    assert_eq!(replica.log_size(), (99, 0), "the log must have 99 heights and no votes");
    let has_proposal = |height: &u64| {
        let (id, _) = replica
            .decision(Height(*height))
            .expect("certificates stay in the log until the next checkpoint");
        replica.proposal(Height(*height), &id).is_some()
    };
    // The log keeps the last 2 × `PIPELINE_DEPTH_MAX` = 32 executed proposals.
    assert_eq!(
        (1..=99).filter(has_proposal).collect::<Vec<u64>>(),
        (68..=99).collect::<Vec<u64>>()
    );
    // A replica that is more than 32 heights behind needs a state transfer.
    cluster.isolate(3);
    (100..=140).for_each(|request| {
        cluster.execute(request, &[0, 1, 2], 1_000);
    });
    cluster.cut.clear();
    cluster.expect_executed(140, &[3], 5_000);
    assert_eq!(cluster.counts.state_transfers, 1);
}
