//! Regression tests for bugs that PBFT implementations have had. Each comment names a change of the
//! code that makes its test fail.

use std::string::ToString;
use std::vec;
use std::vec::Vec;

use synod_ledger::Height;

use crate::adversary::Behaviour;
use crate::pbft::testing::test_replica::{TestReplica, change, genesis, test_proposal};
use crate::pbft::testing::{Cluster, GENESIS, rules};
use crate::pbft::{
    Decision, Message, NewView, PrePrepare, Proposal, VALIDATORS_MAX, VALIDATORS_MIN, View,
    ViewChange, choose_orders,
};

/// Fails if `start_view_change` leaves out prepared certificates, or if heights start again at 1 in
/// each view.
#[test]
fn a_block_that_only_one_replica_knows_to_be_committed_survives_all_later_views() {
    let mut cluster = Cluster::new(4, 1);
    cluster.execute(100, &[0, 1, 2, 3], 400);
    // Commits reach replica 1 only, so it alone decides the next block.
    cluster.filter = Some(|_, to, message| {
        matches!(message, Message::Commit(_) | Message::Decided { .. }) && to != 1
    });
    cluster.execute(1, &[1], 400);
    // The others cannot decide anything in view 0 any more.
    cluster.filter = Some(
        |_, _, message| matches!(message, Message::Commit(commit) if commit.body().view == View(0)),
    );
    cluster.isolate(1);
    // The primary of view 1 is the isolated replica 1, so the others go on to view 2.
    cluster.execute(2, &[0, 2, 3], 5_000);
    assert_eq!(cluster.view(), View(2));
    cluster.cut.clear();
    cluster.expect_executed(2, &[0, 1, 2, 3], 5_000);
    assert_eq!(cluster.forks, vec![]);
    assert_eq!(
        cluster.nodes[3].service.chain[1].salt, 0,
        "the second block is not the proposal of replica 0"
    );
}

/// Fails if `on_view_change` stores a view change before it checks it.
#[test]
fn an_invalid_view_change_does_not_hide_a_valid_one() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    let valid = change(1, genesis());
    let invalid =
        ViewChange { prepared: vec![replica.prepared_certificate(0, &a, &[2])], ..valid.clone() };
    assert_eq!(replica.view_change(0, invalid), ["reject 0: vote_change"]);
    let effects = replica.view_change(2, valid.clone());
    assert_eq!(
        effects,
        Vec::<&str>::new(),
        "a replica must not join the view change of a single validator"
    );
    let effects = replica.view_change(0, valid);
    assert_eq!(effects[..2], ["disk: changing to v1", "all: view change 1 with []"]);
    assert_eq!(effects[2..], ["disk: active in v1", "v1 led by 1", "all: new view 1 with []"]);
}

/// Fails if `on_new_view` accepts a message for a view that has started.
#[test]
fn a_second_new_view_message_for_a_view_is_ignored() {
    let (mut replica, [a]) = TestReplica::with_chain(3, ['A']);
    let nothing_prepared = change(1, genesis());
    let a_prepared = ViewChange {
        prepared: vec![replica.prepared_certificate(0, &a, &[1, 2])],
        ..nothing_prepared.clone()
    };
    let new_view = |change_of_0: &ViewChange| {
        let changes = [change_of_0, &nothing_prepared, &nothing_prepared];
        let changes: Vec<_> = changes
            .iter()
            .enumerate()
            .map(|(by, body)| replica.sign(by, (*body).clone()))
            .collect();
        let orders = choose_orders(View(1), &changes)
            .into_iter()
            .map(|order| replica.sign(1, PrePrepare(order)));
        let orders = orders.collect();
        Message::NewView(replica.sign(1, NewView { view: View(1), changes, orders }))
    };
    let first = new_view(&a_prepared);
    let second = new_view(&nothing_prepared);
    assert_eq!(replica.receive(1, first), ["disk: active in v1", "v1 led by 1", "1: fetch A1"]);
    assert_eq!(replica.receive(1, second), Vec::<&str>::new());
    replica.receive(1, Message::Proposal(a.clone()));
    assert_eq!(replica.validate(&a), ["disk: proposal 1", "disk: voted 1", "all: prepare v1 A1"]);
}

/// Fails if the quorum is 2f + 1 for all n. That is too small unless n = 3f + 1.
#[test]
fn two_quorums_share_an_honest_replica_for_every_number_of_validators() {
    for count in VALIDATORS_MIN..=VALIDATORS_MAX {
        let validators = rules(count).validators;
        let faulty = validators.faulty_max();
        let quorum = validators.quorum();
        assert!(
            2 * quorum > count + faulty,
            "n = {count}: two quorums may share only faulty replicas"
        );
        assert!(
            quorum <= count - faulty,
            "n = {count}: the honest replicas alone must be a quorum"
        );
        assert!(
            2 * (quorum - 1) <= count + faulty,
            "n = {count}: a smaller quorum would be enough"
        );
    }
    let sizes =
        |count: usize| (rules(count).validators.faulty_max(), rules(count).validators.quorum());
    assert_eq!(
        [4, 5, 6, 7, 8, 9, 10, 31, 64, 128].map(sizes),
        [(1, 3), (1, 4), (1, 4), (2, 5), (2, 6), (2, 6), (3, 7), (10, 21), (21, 43), (42, 86)]
    );
}

/// Fails if a prepare is sent before the pre-prepare is on disk, or a commit before the prepared
/// certificate is. The replica crashes after each possible number of effects, and then gets a
/// conflicting proposal.
#[test]
fn a_restarted_replica_does_not_contradict_votes_that_it_sent() {
    for effect_count in 0..5 {
        let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
        let x = replica.named_proposal('X', 1, GENESIS);
        replica.pre_prepare(0, &a);
        replica.effects_max = effect_count;
        let has_voted_for_a = replica.validate(&a).contains(&"all: prepare v0 A1".to_string());
        let mut replica = replica.restart();
        let mut effects = replica.pre_prepare(0, &x);
        effects.extend(replica.validate(&x));
        let has_voted_for_x = effects.contains(&"all: prepare v0 X1".to_string());
        assert!(
            !(has_voted_for_a && has_voted_for_x),
            "two votes, with a crash after {effect_count} effects"
        );
        assert_eq!(has_voted_for_a, effect_count >= 3, "the prepare must be the third effect");
    }
    for effect_count in 0..4 {
        let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
        replica.pre_prepare(0, &a);
        replica.validate(&a);
        replica.effects_max = effect_count;
        let has_sent_commit = replica.prepare(2, 0, &a).contains(&"all: commit v0 A1".to_string());
        let mut replica = replica.restart();
        let change = || change(1, genesis());
        let change_of_2 = replica.sign(2, change());
        let change_of_3 = replica.sign(3, change());
        replica.receive(2, Message::ViewChange(change_of_2));
        let effects = replica.receive(3, Message::ViewChange(change_of_3));
        let is_a_in_change = effects.contains(&"all: view change 1 with [\"v0 A1\"]".to_string());
        assert!(
            is_a_in_change || !has_sent_commit,
            "A is missing after a crash that followed {effect_count} effects"
        );
        assert_eq!(has_sent_commit, effect_count >= 2, "the commit must be the second effect");
    }
}

/// Fails if `read_records` ignores prepared certificates.
#[test]
fn prepared_proposals_survive_a_crash_of_all_replicas() {
    let mut cluster = Cluster::new(4, 1);
    // Replica 3 gets all commits and decides. Replicas 0, 1 and 2 get one commit each, which is too
    // few.
    cluster.filter = Some(|from, to, message| {
        let is_lost = matches!(message, Message::Commit(_)) && to != 3 && from != (to + 1) % 3;
        is_lost || matches!(message, Message::Decided { .. })
    });
    cluster.execute(1, &[3], 400);
    cluster.isolate(3);
    for node in 0..3 {
        cluster.crash(node);
    }
    for node in 0..3 {
        cluster.restart(node);
    }
    // Nothing more can be prepared or decided in view 0.
    cluster.filter = Some(|_, _, message| {
        matches!(message, Message::Commit(commit) if commit.body().view == View(0))
            || matches!(message, Message::Prepare(prepare) if prepare.body().0.view == View(0))
    });
    cluster.execute(2, &[0, 1, 2], 10_000);
    cluster.cut.clear();
    cluster.expect_executed(2, &[3], 10_000);
    assert!(cluster.view() >= View(1));
    assert_eq!(cluster.forks, vec![]);
}

/// Fails if a checkpoint needs the messages of all validators to become stable, or if `set_stable`
/// leaves records on disk.
///
/// `SYNOD_PBFT_HEIGHTS` sets the number of heights for the cluster of four.
#[test]
fn log_and_disk_stay_small_with_f_silent_replicas() {
    let heights = std::env::var("SYNOD_PBFT_HEIGHTS").ok().and_then(|heights| heights.parse().ok());
    for (count, silent_count, heights) in [(4, 1, heights.unwrap_or(600)), (7, 2, 200)] {
        let behaviours =
            [&[Behaviour::Honest], vec![Behaviour::Silent; silent_count].as_slice()].concat();
        let mut cluster = Cluster::with_behaviours(count, &behaviours, 1);
        let honest = cluster.honest();
        let mut slots = 0;
        let mut records = 0;
        for request in 1..=heights {
            cluster.execute(request, &honest, 2_000);
            for node in &honest {
                slots = slots.max(cluster.agreement(*node).log_size().0);
                records = records.max(cluster.nodes[*node].disk.len());
            }
            if request == heights / 4 {
                slots = 0;
                records = 0; // Only the sizes after the first quarter count.
            }
        }
        cluster.run_for(1_000);
        let decided = cluster.agreement(0).decided().height;
        assert_eq!(decided, Height(u64::from(heights)));
        assert!(slots <= 2 * 4, "{slots} slots, although there is a checkpoint every 4 heights");
        // A slot has up to four records: a proposal, a vote, a prepared certificate and a decision.
        // The replica has up to three more: its view, the stable checkpoint and the last executed
        // decision.
        assert!(records <= 4 * slots + 3, "{records} records for {slots} slots");
        std::println!(
            "n = {count}, {heights} heights: {slots} slots and {records} records at most"
        );
        assert_eq!(cluster.view(), View(0));
    }
}

/// Fails if `accept_pre_prepare` does not compare the height with the view's base. A replica that
/// is behind could then vote twice for a height.
#[test]
fn a_replica_that_is_behind_ignores_pre_prepares_below_the_base_of_the_view() {
    let mut replica = TestReplica::new(3);
    let a = test_proposal('A', 1, GENESIS);
    let z = test_proposal('Z', 5, GENESIS);
    let change = change(1, replica.decision(&z));
    let changes = (0..3).map(|by| replica.sign(by, change.clone())).collect();
    assert_eq!(replica.new_view(changes), ["disk: active in v1", "v1 led by 1"]);
    assert_eq!(replica.pre_prepare(1, &a), Vec::<&str>::new());
}

/// Fails if `choose_orders` does not take the certificate of the highest view, or does not check
/// that each proposal continues the one chosen before.
#[test]
fn a_new_view_chooses_the_latest_certificate_and_drops_what_does_not_continue_it() {
    let replica = TestReplica::new(1);
    let a = test_proposal('A', 1, GENESIS);
    let x = test_proposal('X', 1, GENESIS);
    let b = test_proposal('B', 2, a.id());
    let with_prepared =
        |prepared| ViewChange { view: View(5), base: Decision::genesis(GENESIS), prepared };
    let in_view_0 = vec![
        replica.prepared_certificate(0, &a, &[1, 2]),
        replica.prepared_certificate(0, &b, &[1, 2]),
    ];
    let in_view_2 = vec![replica.prepared_certificate(2, &x, &[0, 1])];
    let change_of_0 = replica.sign(0, with_prepared(in_view_0));
    let change_of_2 = replica.sign(2, with_prepared(in_view_2));
    let change_of_3 = replica.sign(3, with_prepared(vec![]));
    let [order_a, order_b, order_x] = [&a, &b, &x].map(|proposal| TestReplica::order(5, proposal));
    assert_eq!(
        choose_orders(View(5), &[change_of_0.clone(), change_of_2, change_of_3.clone()]),
        [order_x]
    );
    assert_eq!(choose_orders(View(5), &[change_of_0, change_of_3]), [order_a, order_b]);
}

/// Fails if `enter_view` removes proposals that this replica voted for. One of them may be prepared
/// at a replica that hides, and if no honest voter had it any more, the next view could not order
/// it.
#[test]
fn a_proposal_with_a_vote_is_kept_when_the_next_view_leaves_it_out() {
    let (mut replica, [a]) = TestReplica::with_chain(3, ['A']);
    replica.pre_prepare(0, &a);
    replica.validate(&a);
    let change = change(1, genesis());
    let changes = (0..3).map(|by| replica.sign(by, change.clone())).collect();
    replica.new_view(changes);
    let fetch = Message::Fetch { height: a.height, id: a.id() };
    assert_eq!(replica.receive(2, fetch.clone()), ["2: proposal A"]);
    assert_eq!(
        replica.restart().receive(2, fetch),
        ["2: proposal A"],
        "the proposal must be on disk, too"
    );
}

/// Fails if `start_new_view` sends pre-prepares for proposals that are not on disk. A pre-prepare
/// counts as a vote, and all honest voters must have the proposal.
#[test]
fn the_primary_of_a_new_view_stores_the_proposals_before_it_orders_them() {
    let (mut replica, [a]) = TestReplica::with_chain(1, ['A']);
    let nothing_prepared = change(1, genesis());
    let a_prepared = ViewChange {
        prepared: vec![replica.prepared_certificate(0, &a, &[2, 3])],
        ..nothing_prepared.clone()
    };
    let change_of_0 = replica.sign(0, a_prepared);
    let change_of_2 = replica.sign(2, nothing_prepared);
    assert_eq!(replica.receive(0, Message::ViewChange(change_of_0)), Vec::<&str>::new());
    let effects = replica.receive(2, Message::ViewChange(change_of_2));
    assert_eq!(effects, ["disk: changing to v1", "all: view change 1 with []", "2: fetch A1"]);
    let effects = replica.receive(2, Message::Proposal(a));
    assert_eq!(effects[..2], ["disk: proposal 1", "disk: active in v1"]);
    assert_eq!(effects[2..], ["v1 led by 1", "all: new view 1 with [\"v1 A1\"]", "validate A1"]);
}
