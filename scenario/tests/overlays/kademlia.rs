//! Swarm tests of Kademlia, and tests of their checks.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::overlay::{Failure, Quorum};
use synod_machine::Time;
use synod_scenario::oracle::Verdict;
use synod_scenario::overlay::kademlia::{
    Network, NetworkAction, NetworkConfig, RequestResult, generate, run_checked, run_seed,
};

const SEEDS: std::ops::Range<u64> = 0..120;

#[test]
fn small_networks_recover_from_faults() {
    let mut occurrences: BTreeMap<&str, u64> = BTreeMap::new();
    let mut failures = Vec::new();
    for seed in SEEDS {
        let report = run_seed(seed);
        if !report.verdict.is_pass() {
            let at = report.at;
            failures.push(format!(
                "seed {seed} at {at}: {}\nreplay: synod swarm --overlay kademlia --first-seed \
                 {seed} --seeds 1",
                report.verdict
            ));
        }
        for (name, count) in report.counts {
            *occurrences.entry(name).or_default() += u64::from(count > 0);
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    println!("runs with {occurrences:?}");
    for name in ["crashes", "failures", "found", "lossy", "partitions", "reads", "stored"] {
        assert!(
            occurrences.get(name).is_some_and(|runs| *runs >= 10),
            "{name} must occur in at least ten runs: {occurrences:?}"
        );
    }
}

#[test]
fn equal_seeds_give_equal_runs() {
    for seed in 0..5 {
        assert_eq!(run_seed(seed).digest, run_seed(seed).digest, "{seed}");
    }
}

/// The checks must detect a network that cannot recover.
#[test]
fn a_network_that_does_not_recover_fails() {
    let mut generated = generate(5);
    generated.peers = 12;
    // k, α, and the number of failures after which a contact is replaced.
    generated.bounds = (20, 3, 2);
    generated.omitted = 0.0;
    generated.deeds = Vec::new();
    generated.secs = 100;
    assert_eq!(run_checked(generated.clone()).verdict, Verdict::Pass);
    // A round trip takes longer than the timeout of a request.
    generated.links.delay =
        Some(synod_sim::model::Distribution::constant(synod_sim::model::Span::from_millis(1_500)));
    let verdict = run_checked(generated).verdict;
    assert!(matches!(verdict, Verdict::NoProgress(_)), "{verdict:?}");
}

#[test]
fn each_kind_of_fault_occurs_with_some_seeds_and_is_missing_with_others() {
    let generated: Vec<_> = (0..200).map(generate).collect();
    let count_with = |is_kind: fn(&NetworkAction) -> bool| {
        generated
            .iter()
            .filter(|generated| generated.deeds.iter().any(|(_, action)| is_kind(action)))
            .count()
    };
    let counts = [
        count_with(|action| matches!(action, NetworkAction::Crash(_))),
        count_with(|action| matches!(action, NetworkAction::Cut(_))),
        count_with(|action| matches!(action, NetworkAction::Lookup)),
        count_with(|action| matches!(action, NetworkAction::Put)),
        count_with(|action| matches!(action, NetworkAction::Start(_))),
        generated.iter().filter(|generated| generated.omitted > 0.0).count(),
        generated.iter().filter(|generated| generated.codec).count(),
    ];
    assert!(
        counts.iter().all(|count| (20..=199).contains(count)),
        "each kind must occur with 20 to 199 of 200 seeds: {counts:?}"
    );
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
