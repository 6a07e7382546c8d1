//! Tests that use the deprecated backends of single overlays: for commands that no node gives, and
//! for the old names of swarms and measurements.

use std::time::Duration;

use synod_dht::chord::LookupStyle;
use synod_dht::overlay::{Failure, Quorum};
use synod_machine::{PeerId, Time};
use synod_scenario::overlay::chord::{self, Ring, RingConfig, owner};
use synod_scenario::overlay::kademlia::{self, Network, NetworkConfig, RequestResult};
use synod_scenario::overlay::search::{self, OverlayVerdict, SearchConfig, SearchKind, run};
use synod_sim::model::{Churn, Distribution, Span};

#[test]
fn the_old_swarms_pass() {
    for seed in 0..3 {
        assert_eq!(chord::run_seed(seed), OverlayVerdict::Pass);
        assert!(kademlia::run_seed(seed).verdict.is_pass());
        assert!(kademlia::run_checked(kademlia::generate(seed)).verdict.is_pass());
        for run in SearchKind::ALL.map(|kind| search::run_seed(kind, seed)) {
            assert_eq!((run.verdict, run.exams), (OverlayVerdict::Pass, 6));
        }
    }
}

#[test]
fn iterative_and_recursive_lookups_need_equally_many_hops() {
    let mut ring = Ring::build(RingConfig::new(5, 200), Duration::from_secs(120));
    let live = ring.live();
    let mut hops = Vec::new();
    for style in [LookupStyle::Iterative, LookupStyle::Recursive] {
        let answers = ring.run_lookups(500, Duration::from_millis(10), style);
        assert_eq!(answers.len(), 500);
        for answer in &answers {
            assert_eq!(
                answer.what,
                chord::RequestResult::Owner(Ok(owner(&live, answer.key))),
                "{style:?}"
            );
        }
        hops.push(answers.iter().map(|answer| f64::from(answer.cost.hops)).sum::<f64>() / 500.0);
    }
    assert!(
        (hops[0] - hops[1]).abs() < 0.25,
        "the mean numbers of hops must be almost equal: {hops:?}"
    );
}

/// During repair, a lookup succeeds or fails with a reason, but always ends.
#[test]
fn lookups_end_while_half_of_all_nodes_are_down() {
    let mut ring = Ring::build(RingConfig::new(7, 60), Duration::from_secs(120));
    (0..30).for_each(|peer| ring.crash(PeerId(peer * 2)));
    for style in [LookupStyle::Iterative, LookupStyle::Recursive] {
        let answers = ring.run_lookups(200, Duration::from_millis(20), style);
        assert_eq!(answers.len(), 200, "{style:?}: each lookup must end");
    }
    ring.run_for(Duration::from_secs(600));
    assert_eq!(ring.inconsistency(), None, "the remaining nodes must form a ring");
}

/// Without faults, every lookup returns the true closest nodes.
#[test]
fn lookups_are_exact_without_faults() {
    for (seed, peers) in [(1, 1), (2, 2), (3, 21), (4, 60), (5, 150)] {
        let mut config = NetworkConfig::new(seed, peers);
        config.codec = true;
        let mut network = Network::new(config);
        assert!(network.run_until_idle(), "all peers must join");
        for (key, completed) in network.run_lookups(50, Duration::from_millis(10)) {
            assert_eq!(
                completed.answer,
                RequestResult::Found(Ok(network.closest_nodes(key, 20))),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn an_entry_survives_until_its_last_replica_is_lost_and_returns_with_its_publisher() {
    let mut config = NetworkConfig::new(7, 40);
    config.params.request_time = Duration::from_secs(1);
    let mut network = Network::build(config);
    let publisher = network.random_peer().expect("a peer is online");
    let key = network.random_key();
    let of_three_replicas = |needed| Quorum::new(needed, 3).expect("the quorum is valid");
    network.put(publisher, key, b"value".to_vec(), of_three_replicas(3));
    network.run_for(Duration::from_secs(10));
    assert!(matches!(
        network.take_completed()[..],
        [ref completed] if completed.answer == RequestResult::Stored(Ok(3))
    ));
    let holders: Vec<_> = network.closest_nodes(key, 3);
    for holder in &holders[1..] {
        network.crash(holder.peer);
    }
    let read = |network: &mut Network| {
        let reader = network
            .live()
            .map(|node| node.peer)
            .find(|peer| *peer != publisher && *peer != holders[0].peer);
        network.get(reader.expect("a peer is online"), key, of_three_replicas(1));
        network.run_for(Duration::from_secs(20));
        network.take_completed().pop().expect("the read completes").answer
    };
    let RequestResult::Got(Ok(entries)) = read(&mut network) else {
        panic!("a read from one replica must succeed")
    };
    assert_eq!(entries[0].value, b"value");
    // The reader has stored a copy at a node on the path, so not only the replicas have the entry.
    let now = network.net().now();
    let has_entries = |network: &Network, peer| {
        network
            .net()
            .protocol(peer)
            .is_some_and(|protocol| protocol.entries(now, key).next().is_some())
    };
    let with_copy: Vec<_> =
        network.live().map(|node| node.peer).filter(|peer| has_entries(&network, *peer)).collect();
    with_copy.into_iter().chain([publisher]).for_each(|peer| network.crash(peer));
    assert_eq!(
        read(&mut network),
        RequestResult::Got(Err(Failure::NotFound)),
        "no copy must be left"
    );
    let now = network.net().now();
    network.net_mut().start(now, publisher);
    network.run_for(Duration::from_secs(30));
    let RequestResult::Got(Ok(entries)) = read(&mut network) else {
        panic!("the publisher must republish its entry")
    };
    assert_eq!((entries[0].version, &entries[0].value[..]), (1, &b"value"[..]));
    assert!(
        network.net().now() < Time::from_secs(3_600),
        "the publisher must not wait for its next regular publication"
    );
}

/// The mean session is ten minutes, much shorter than Gnutella's median of an hour (Saroiu et al.
/// 2002).
#[test]
fn under_churn_most_searches_succeed_and_almost_all_end() {
    for kind in SearchKind::ALL {
        let distribution =
            |minutes: u64| Distribution::Exponential { mean: Span::from_millis(minutes * 60_000) };
        let churn = Some(Churn { sessions: distribution(10), gaps: distribution(2) });
        let figures =
            run(&SearchConfig { churn, copies: 2_000, ..SearchConfig::new(kind, 300, 600, 1) });
        println!("{kind}: {figures:?}");
        assert!(figures.asked > 400, "{kind}: most searching peers must be online: {figures:?}");
        assert!(figures.found as f64 > 0.85 * figures.asked as f64, "{kind}: {figures:?}");
        // A search never ends if its node goes offline.
        assert!(figures.found + figures.failed >= figures.asked - 20, "{kind}: {figures:?}");
    }
}
