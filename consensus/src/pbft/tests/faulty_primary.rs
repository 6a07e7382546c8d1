//! Faulty primaries are replaced, and honest ones are not.

use core::time::Duration;
use std::vec;
use std::vec::Vec;

use synod_ledger::Height;
use synod_machine::Time;

use crate::adversary::Behaviour;
use crate::pbft::testing::Cluster;
use crate::pbft::{Message, View};

#[test]
fn a_silent_primary_is_replaced() {
    for count in [4, 5, 8, 13] {
        let mut cluster = Cluster::with_behaviours(count, &[Behaviour::Silent], 1);
        let honest = cluster.honest();
        cluster.execute(1, &honest, 700);
        assert_eq!(cluster.view(), View(1), "n = {count}");
    }
}

#[test]
fn a_primary_is_replaced_only_if_it_is_slower_than_the_timeout() {
    for (delay, view) in [(400, 0), (600, 1)] {
        let mut cluster =
            Cluster::with_behaviours(4, &[Behaviour::Slow(Duration::from_millis(delay))], 1);
        cluster.execute(1, &[1, 2, 3], 1_000);
        assert_eq!(cluster.view(), View(view), "with a delay of {delay} ms");
    }
}

#[test]
fn an_equivocating_primary_is_replaced_if_neither_proposal_reaches_a_quorum() {
    // With four replicas, two backups and the primary can vote for the same proposal, and the third
    // backup learns the decision. With seven, each proposal reaches three backups, which is too few
    // for a quorum.
    for (count, view) in [(4, 0), (7, 1)] {
        let mut cluster = Cluster::with_behaviours(count, &[Behaviour::EquivocatingPrimary], 1);
        let honest = cluster.honest();
        cluster.execute(1, &honest, 2_000);
        cluster.run_for(2_000);
        assert_eq!(cluster.forks, vec![]);
        assert_eq!(cluster.view(), View(view), "n = {count}");
        assert!(cluster.evidence.iter().all(|evidence| evidence.by().0 == 0));
    }
}

/// The view timer runs until the oldest request is executed, whatever else is decided. This test
/// fails if `Agreement::update_timers` restarts the timer at each decision.
#[test]
fn a_primary_cannot_starve_a_request_by_serving_all_others() {
    let mut cluster = Cluster::new(4, 1);
    cluster.nodes[0].service.censored.insert(1);
    cluster.request_all(1);
    for request in 2..60 {
        cluster.request_all(request);
        cluster.run_for(20);
    }
    assert!(cluster.is_executed(1, &[0, 1, 2, 3]), "{}", cluster.describe());
    assert_eq!(cluster.view(), View(1));
    cluster.expect_executed(59, &[0, 1, 2, 3], 1_000);
}

#[test]
fn a_primary_that_makes_invalid_proposals_is_replaced_before_the_timeout() {
    // The behaviour is not `Honest`, because the cluster panics if one honest replica rejects a
    // message of another.
    let mut cluster = Cluster::with_behaviours(4, &[Behaviour::Slow(Duration::ZERO)], 1);
    cluster.nodes[0].service.proposes_invalid = true;
    cluster.execute(1, &[1, 2, 3], 200);
    assert_eq!(cluster.view(), View(1));
}

/// A cluster that went through five views without a decision, because all pre-prepares and new-view
/// messages were lost. Also returns the times at which all replicas had reached views 1 to 5, in
/// milliseconds after the request.
fn after_five_failed_views() -> (Cluster, Vec<u128>) {
    let mut cluster = Cluster::new(4, 1);
    cluster.filter =
        Some(|_, _, message| matches!(message, Message::NewView(_) | Message::PrePrepare { .. }));
    cluster.request_all(1);
    let begin = cluster.now;
    let mut reached = Vec::new();
    for view in 1..=5 {
        let have_reached =
            |cluster: &Cluster| (0..4).all(|node| cluster.agreement(node).view() >= View(view));
        assert!(cluster.run_until(Time::MAX, have_reached), "view {view}:\n{}", cluster.describe());
        reached.push(cluster.now.since(begin).as_millis());
    }
    cluster.filter = None;
    cluster.expect_executed(1, &[0, 1, 2, 3], 40_000);
    (cluster, reached)
}

#[test]
fn the_view_timeout_doubles_with_each_view_without_progress() {
    let (_, reached) = after_five_failed_views();
    assert_eq!(reached[0], 500);
    // Each timeout begins when a quorum has changed its view, which takes one message delay.
    let timeouts: Vec<u128> = reached.windows(2).map(|pair| pair[1] - pair[0]).collect();
    for (timeout, expected) in timeouts.iter().zip([1_000, 2_000, 4_000, 8_000]) {
        assert!((expected..expected + 30).contains(timeout), "{timeouts:?}");
    }
}

/// Of five doublings, two remain after the first completed request, and none after 16 requests in
/// one view.
#[test]
fn the_view_timeout_shrinks_after_progress() {
    for (completed, expected) in [(1, 2_000..2_200), (16, 500..700)] {
        let (mut cluster, _) = after_five_failed_views();
        for request in 2..=completed {
            cluster.execute(request, &[0, 1, 2, 3], 200);
        }
        let view = cluster.view();
        let primary = (view.0 % 4) as usize;
        cluster.crash(primary);
        let others: Vec<usize> = (0..4).filter(|node| *node != primary).collect();
        let begin: Time = cluster.now;
        cluster.execute(100, &others, 3_000);
        let elapsed = cluster.now.since(begin).as_millis();
        assert!(expected.contains(&elapsed), "after {completed} requests: {elapsed} ms");
        assert_eq!(cluster.view(), view.next());
    }
}

#[test]
fn a_network_slower_than_the_first_timeout_does_not_change_views_at_every_decision() {
    let mut cluster = Cluster::new(4, 1);
    // A decision takes three message delays, up to 750 ms. The first timeout is 500 ms.
    cluster.conditions.delay_ms_min = 200;
    cluster.conditions.delay_ms_max = 250;
    for request in 1..=64 {
        cluster.execute(request, &[0, 1, 2, 3], 20_000);
    }
    // The test allows three view changes at the start. The timeout is reset after 16 requests in
    // one view, and each reset may cost two more view changes.
    assert!(cluster.view() <= View(3 + 2 * 64 / 16), "{:?}", cluster.view());
}

#[test]
fn an_idle_cluster_sends_nothing_and_sets_no_timer() {
    let mut cluster = Cluster::with_behaviours(4, &[Behaviour::Silent], 1);
    cluster.execute(1, &[1, 2, 3], 2_000);
    cluster.run_for(5_000);
    let kinds = [
        "status",
        "hello",
        "pre_prepare",
        "prepare",
        "commit",
        "view_change",
        "decided",
        "new_view",
    ];
    let before = kinds.map(|kind| cluster.sent_messages(kind));
    cluster.run_for(100_000);
    assert_eq!(kinds.map(|kind| cluster.sent_messages(kind)), before);
    for node in [1, 2, 3] {
        assert_eq!(cluster.deadline(node), None, "{}", cluster.describe());
    }
    assert_eq!(cluster.agreement(1).decided().height, Height(1));
}
