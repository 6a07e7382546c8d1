//! Validators that lose their disk, and with it the record of their votes.

use std::vec;
use std::vec::Vec;

use synod_ledger::Height;

use crate::adversary::Behaviour;
use crate::pbft::testing::test_replica::{TestReplica, change, genesis};
use crate::pbft::testing::{Cluster, rules, secret, settings};
use crate::pbft::{
    Message, PIPELINE_DEPTH_MAX, RecoveryPoint, Signed, ValidatorId, ValidatorIdentity, View,
    ViewChange,
};

#[test]
fn a_replica_that_lost_its_disk_votes_again_only_after_all_its_old_votes_are_decided() {
    let mut cluster = Cluster::new(4, 1);
    for request in 1..=10 {
        cluster.execute(request, &[0, 1, 2, 3], 1_000);
    }
    cluster.lose_disk(3);
    cluster.execute(11, &[0, 1, 2], 1_000);
    cluster.restart(3);
    cluster.expect_executed(11, &[3], 2_000);
    assert_eq!(
        cluster.counts.state_transfers, 1,
        "replica 3 must get the blocks by state transfer"
    );
    // Replica 3 may vote once this height is decided.
    let silent_until = Some(Height(11 + 2 * PIPELINE_DEPTH_MAX));
    assert_eq!(cluster.agreement(3).silent_until(), silent_until);
    // While replica 3 must not vote and replica 2 is down, there is no quorum for a decision or a
    // new view.
    cluster.crash(2);
    cluster.request_all(12);
    cluster.run_for(3_000);
    assert!(!cluster.is_executed(12, &[0]));
    assert_eq!(cluster.agreement(3).view(), View(0), "replica 3 must not join the view change");
    cluster.restart(2);
    cluster.expect_executed(12, &[0, 1, 2, 3], 20_000);
    // After another restart, replica 3 still must not vote.
    cluster.crash(3);
    cluster.restart(3);
    assert_eq!(cluster.agreement(3).silent_until(), silent_until);
    // Each request gets its own block, so the last one is decided at height 43 = 11 + 2 × 16.
    for request in 13..=43 {
        cluster.execute(request, &[0, 1, 2, 3], 5_000);
    }
    assert_eq!(cluster.agreement(3).silent_until(), None);
    cluster.crash(2);
    cluster.execute(100, &[0, 1, 3], 5_000);
    assert_eq!(cluster.forks, vec![]);
}

/// If it could vote, replica 0 would propose a second block at height 1, because it has forgotten
/// the first one.
#[test]
fn a_primary_that_lost_its_disk_does_not_propose_a_second_block_for_a_height() {
    let mut cluster = Cluster::new(4, 1);
    // Only replica 1 decides height 1. It is isolated when the primary restarts with an empty disk.
    cluster.filter = Some(|_, to, message| {
        matches!(message, Message::Commit(_) | Message::Decided { .. }) && to != 1
    });
    cluster.execute(1, &[1], 400);
    cluster.isolate(1);
    cluster.filter = None;
    cluster.lose_disk(0);
    cluster.restart(0);
    cluster.request_all(2);
    cluster.run_for(2_000);
    assert!(!cluster.is_executed(2, &[2]), "two of four validators made a decision");
    cluster.cut.clear();
    cluster.expect_executed(2, &[0, 1, 2, 3], 20_000);
    assert!(cluster.view() >= View(1));
    assert_eq!(cluster.forks, vec![]);
}

/// Validator 3 is faulty: replicas 3 and 4 both have its key. Replica 2 loses its disk and votes
/// again later. A block is committed with its vote, but only replica 0 learns that. If the view
/// change from before the loss still counted, the next view could start without that block, and its
/// voters could commit another one.
#[test]
fn a_view_change_from_before_a_disk_loss_does_not_count() {
    let nodes = [0, 1, 2, 3, 3].map(|validator| (validator, Behaviour::Honest));
    let mut cluster = Cluster::with_nodes(4, nodes.to_vec(), settings(), 1);
    cluster.execute(1, &[0, 1, 2, 3, 4], 1_000);
    let identity = ValidatorIdentity { id: ValidatorId(2), secret: secret(2) };
    let change = ViewChange {
        view: View(1),
        base: cluster.agreement(2).decided().clone(),
        prepared: vec![],
    };
    let old_change = Signed::new(&rules(4), &identity, change);
    cluster.lose_disk(2);
    cluster.restart(2);
    for request in 2..=40 {
        cluster.execute(request, &[0, 1, 2, 3, 4], 2_000);
    }
    assert_eq!(cluster.agreement(2).silent_until(), None, "replica 2 must vote again");
    cluster.isolate(1);
    cluster.isolate(4);
    cluster.filter = Some(|_, to, message| {
        matches!(message, Message::Commit(_) | Message::Decided { .. }) && to != 0
    });
    cluster.request(0, 100);
    cluster.expect_executed(100, &[0], 400);
    cluster.filter = None;
    cluster.cut.clear();
    cluster.isolate(0);
    cluster.isolate(3);
    cluster.deliver(4, 1, Message::ViewChange(old_change));
    cluster.request(1, 101);
    cluster.request(4, 101);
    cluster.expect_executed(101, &[1, 2, 4], 10_000);
    assert_eq!(cluster.forks, vec![]);
    cluster.cut.clear();
    cluster.execute(102, &[0, 1, 2, 3, 4], 20_000);
}

#[test]
fn a_recovery_point_is_stored_returned_and_makes_earlier_view_changes_void() {
    let mut replica = TestReplica::new(3);
    let point = |replica: &TestReplica, height| {
        Message::RecoveryPoint(replica.sign(2, RecoveryPoint { height: Height(height) }))
    };
    let first = point(&replica, 40);
    let second = point(&replica, 33);
    assert_eq!(
        replica.receive(1, first.clone()),
        ["disk: recovery point 40 of 2"],
        "only its author gets it back"
    );
    assert_eq!(replica.receive(2, first), ["2: recovery point 40 of 2"]);
    assert_eq!(replica.receive(2, second), ["2: recovery point 40 of 2"], "the highest one counts");
    let mut replica = replica.restart();
    let change = change(1, genesis());
    let changes: Vec<_> = (0..3).map(|by| replica.sign(by, change.clone())).collect();
    replica.receive(0, Message::ViewChange(changes[0].clone()));
    let effects = replica.receive(2, Message::ViewChange(changes[2].clone()));
    assert_eq!(effects, Vec::<&str>::new(), "the view change must not count");
    assert_eq!(replica.new_view(changes), ["1: recovery point 40 of 2"]);
    assert_eq!(replica.agreement().view(), View(0));
}
