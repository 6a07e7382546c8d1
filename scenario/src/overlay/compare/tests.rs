//! Compares the figures of small networks with predictions.

use synod_sim::model::{Distribution, Span};

use super::*;
use crate::log::searches::{Latency, MessageLoad};

fn figures(mode: OverlayKind, peers: u32, queries: u32) -> ComparisonFigures {
    measure(&ComparisonConfig::new(mode, peers, queries, 1))
}

fn with(
    config: &ComparisonConfig,
    change: impl FnOnce(&mut ComparisonSettings),
) -> ComparisonFigures {
    let mut settings = ComparisonSettings::default();
    change(&mut settings);
    measure_with(config, settings, || false).expect("nothing stops the comparison")
}

/// Peers are offline for half of the time.
fn with_heavy_churn(mode: OverlayKind, peers: u32) -> ComparisonConfig {
    let period = Distribution::Exponential { mean: Span::from_millis(600_000) };
    let churn = Some(Churn { sessions: period.clone(), gaps: period });
    ComparisonConfig { churn, ..ComparisonConfig::new(mode, peers, 300, 1) }
}

#[test]
fn the_timeout_bounds_the_wait_for_a_peer_that_has_left_in_every_table_and_index() {
    for mode in [OverlayKind::Chord, OverlayKind::Index, OverlayKind::KademliaLab] {
        let slowest = |secs| {
            let figures = with(&with_heavy_churn(mode, 100), |settings| {
                settings.timeout = Duration::from_secs(secs)
            });
            figures.latency.expect("some queries succeed").p99_ms
        };
        let short = slowest(1);
        let long = slowest(8);
        assert!(
            (1_000.0..8_000.0).contains(&short) && long >= 8_000.0,
            "{mode}: {short} and {long} ms"
        );
    }
}

#[test]
fn index_servers_fail_like_all_peers_unless_they_are_stable() {
    let success = |replicas, stable_servers| {
        let change = |it: &mut ComparisonSettings| {
            it.replicas = replicas;
            it.stable_servers = stable_servers;
        };
        with(&with_heavy_churn(OverlayKind::Index, 100), change).success
    };
    let one = success(1, false);
    let three = success(3, false);
    let stable = success(1, true);
    assert!(one < 0.7 && one + 0.1 < three && three + 0.1 < stable, "{one}, {three} and {stable}");
}

#[test]
fn floods_that_replace_lost_neighbours_keep_finding_items() {
    let config = with_heavy_churn(OverlayKind::Flood, 200);
    let replacing = measure(&config);
    let fixed = with(&config, |settings| settings.replace_neighbours = false);
    assert!(replacing.success > 0.97 && fixed.success < 0.9, "{replacing:?} and {fixed:?}");
    // About 100 peers are online, and each forwards a query to up to four neighbours.
    assert!((250.0..500.0).contains(&replacing.messages_per_question), "{replacing:?}");
}

#[test]
fn a_flood_with_enough_hops_reaches_every_peer() {
    let config = ComparisonConfig::new(OverlayKind::Flood, 3_000, 20, 1);
    let figures = with(&ComparisonConfig { copies: config.things, ..config }, |settings| {
        settings.ttl = 32;
        settings.replace_neighbours = false;
    });
    // 2E − N + 1 queries, and the way back of one hit.
    assert!(
        (9_001.0..9_030.0).contains(&figures.messages_per_question) && figures.success == 1.0,
        "{figures:?}"
    );
}

#[test]
fn without_churn_almost_all_queries_succeed_in_a_small_network() {
    for mode in OverlayKind::SIMULATED {
        let figures = figures(mode, 64, 200);
        assert_eq!(figures.asked, 200, "{mode}: {figures:?}");
        let expected_min = match mode {
            // All peers are online, so the index server and the owners of all keys respond.
            OverlayKind::Chord
            | OverlayKind::Index
            | OverlayKind::KademliaLab
            | OverlayKind::KademliaLibp2p
            | OverlayKind::Other(_) => 1.0,
            // Three superpeers with up to 30 leaves each serve all 64 peers. A superpeer may have 8
            // neighbours, so each knows the other two, and a query needs only one of its seven
            // hops.
            OverlayKind::Superpeer => 1.0,
            // Three hops reach up to 4 + 12 + 36 peers, so five hops reach nearly all. But a peer
            // forwards only the first copy of a query that it receives. If that copy took a detour,
            // its seven hops may end before the most distant peers.
            OverlayKind::Flood => 0.98,
        };
        assert!(figures.success >= expected_min, "{mode}: {figures:?}");
        assert_eq!(figures.success, figures.found as f64 / 200.0, "{mode}");
        let latency = figures.latency.expect("some queries succeed");
        assert!(latency.p50_ms <= latency.p95_ms, "{mode}: {latency:?}");
        assert!(latency.p95_ms <= latency.p99_ms, "{mode}: {latency:?}");
        assert_eq!(
            figures.publish_messages_per_copy.is_some(),
            matches!(mode, OverlayKind::Chord | OverlayKind::KademliaLab),
            "{mode}"
        );
    }
}

#[test]
fn two_runs_have_equal_results_only_if_their_seeds_are_equal() {
    for mode in OverlayKind::SIMULATED {
        let run = |seed| measure(&ComparisonConfig::new(mode, 64, 50, seed));
        assert_eq!(run(1), run(1), "{mode}");
        let first = run(1);
        let second = run(2);
        assert_ne!(first.digest, second.digest, "{mode}");
        assert_ne!(first.latency, second.latency, "{mode}");
    }
}

/// A lookup among n nodes takes half of log2 n steps (SIGCOMM 2001, section 6.4). A node that knows
/// its next 8 successors can skip the last steps, which saves half of log2 8. One more hop reaches
/// the three replicas, up to three holders are asked, and each request has a response.
#[test]
fn chord_queries_take_the_expected_hops_and_two_messages_per_hop() {
    for (peers, expected) in [(64, 2.5), (256, 3.5), (1_024, 4.5)] {
        let figures = figures(OverlayKind::Chord, peers, 1_000);
        let hops = figures.hops.expect("some queries succeed");
        assert!((hops - expected).abs() < 0.3, "{hops} hops among {peers} peers");
        // To store an entry at three replicas takes as many messages as to read them.
        let publishing = figures.publish_messages_per_copy.expect("entries are stored");
        assert!((publishing - 2.0 * (hops - 1.0 + 3.0)).abs() < 1.0, "{figures:?}");
        let asking = figures.messages_per_question - publishing;
        assert!((2.0..7.0).contains(&asking), "{figures:?}");
        // Each hop and the question to a holder take a round trip, which is 100 ms on average. The
        // first of three responds a little sooner.
        let expected_ms = 100.0 * (hops + 1.0);
        let p50 = figures.latency.expect("some queries succeed").p50_ms;
        assert!((0.75 * expected_ms..1.1 * expected_ms).contains(&p50), "{p50} ms for {hops} hops");
    }
}

#[test]
fn an_index_takes_one_hop_per_query_and_its_server_receives_nearly_half_of_all_messages() {
    let figures = with(&ComparisonConfig::new(OverlayKind::Index, 200, 1_000, 1), |settings| {
        settings.replicas = 1
    });
    assert_eq!((figures.hops, figures.success), (Some(1.0), 1.0));
    // Two messages with the server, and two with each of up to three holders.
    assert!((7.0..=8.0).contains(&figures.messages_per_question), "{figures:?}");
    // The server receives all queries and heartbeats: nearly half of all messages, and so nearly
    // 100 times the mean of 200 peers. Its responses are spread over the 199 other peers.
    assert!((85.0..100.0).contains(&figures.load.max_over_mean), "{:?}", figures.load);
    // The busiest 1 % are two peers.
    assert!((0.43..0.52).contains(&figures.load.top_share), "{:?}", figures.load);
    // 199 of 200 peers send a heartbeat every half minute and get a response.
    let expected = 2.0 / 30.0 * 199.0 / 200.0;
    assert!((figures.upkeep_messages_per_peer_s - expected).abs() < 0.01 * expected, "{figures:?}");
    // A query takes a round trip over a link with a delay of 10 to 90 ms, and then the shortest of
    // three round trips, which takes 60 ms on average.
    let latency = figures.latency.expect("all queries succeed");
    assert!((latency.p50_ms - 160.0).abs() < 25.0, "{latency:?}");
}

/// A query crosses each of the 128 links once, or twice if both ends send it at the same time. Each
/// hit returns on the path of the query.
#[test]
fn a_flood_crosses_all_links_and_needs_maintenance_only_to_replace_them() {
    let config = ComparisonConfig::new(OverlayKind::Flood, 64, 200, 1);
    let figures = with(&config, |settings| settings.replace_neighbours = false);
    // Each peer forwards the query to all neighbours except its sender: 4 + 63 * 3 messages at
    // most, and the hits of about 20 holders.
    let copies_max = 4.0 + 63.0 * 3.0;
    assert!(
        (0.9 * copies_max..copies_max + 20.0 * 4.0).contains(&figures.messages_per_question),
        "{figures:?}"
    );
    assert_eq!(figures.upkeep_messages_per_peer_s, 0.0);
    // A shuffle and its response every ten seconds.
    assert!((measure(&config).upkeep_messages_per_peer_s - 0.2).abs() < 0.01);
    // All peers have four neighbours, so their loads are similar.
    assert!(figures.load.max_over_mean < 2.0, "{:?}", figures.load);
}

#[test]
fn a_flood_does_not_find_items_beyond_its_seven_hops() {
    let with_one_copy_per_item = |peers| {
        let config = ComparisonConfig::new(OverlayKind::Flood, peers, 100, 1);
        let config = ComparisonConfig { copies: config.things, ..config };
        with(&config, |settings| settings.replace_neighbours = false)
    };
    let small = with_one_copy_per_item(64);
    let large = with_one_copy_per_item(10_000);
    assert!(small.success > 0.9, "{small:?}");
    // In the large network, a query has 4 + 4 * 3 + … + 4 * 3^6 = 4,372 paths, and several paths
    // may end at one peer. They reach 1 - e^-0.44 = 0.35 of the 10,000 peers. The range allows for
    // a sample of 100 queries.
    assert!((0.15..0.5).contains(&large.success), "{large:?}");
}

#[test]
fn maintenance_traffic_does_not_depend_on_the_number_of_queries() {
    for mode in [OverlayKind::Chord, OverlayKind::Index, OverlayKind::Superpeer] {
        let upkeep = |queries| figures(mode, 64, queries).upkeep_messages_per_peer_s;
        let one_query = upkeep(1);
        let many_queries = upkeep(2_000);
        assert!(one_query > 0.0, "{mode}");
        assert!(
            (one_query - many_queries).abs() < 0.01 * one_query,
            "{mode}: {one_query} messages with one query, {many_queries} with 2,000"
        );
    }
}

#[test]
fn under_churn_most_queries_succeed_and_hash_tables_send_more_maintenance() {
    let exponential = |mean_minutes: u64| Distribution::Exponential {
        mean: Span::from_millis(mean_minutes * 60_000),
    };
    for mode in OverlayKind::SIMULATED {
        let config = ComparisonConfig::new(mode, 100, 300, 1);
        let without_churn = measure(&config);
        let churn = Some(Churn { sessions: exponential(30), gaps: exponential(6) });
        let figures = measure(&ComparisonConfig { churn, ..config });
        assert!(figures.asked > 250, "{mode}: {figures:?}");
        assert!(figures.success > 0.9, "{mode}: {figures:?}");
        if matches!(mode, OverlayKind::Chord | OverlayKind::KademliaLab) {
            let with = figures.upkeep_messages_per_peer_s;
            let without = without_churn.upkeep_messages_per_peer_s;
            assert!(
                with > without,
                "{mode}: {with} maintenance messages with churn, {without} without"
            );
        }
    }
}

#[test]
fn latency_percentiles_use_the_nearest_rank_and_loads_include_all_peers() {
    let millis: Vec<f64> = (1..=200).map(f64::from).collect();
    assert_eq!(Latency::of(&millis), Some(Latency { p50_ms: 100.0, p95_ms: 190.0, p99_ms: 198.0 }));
    assert_eq!(Latency::of(&[7.0]), Some(Latency { p50_ms: 7.0, p95_ms: 7.0, p99_ms: 7.0 }));
    assert_eq!(Latency::of(&[]), None);
    let mut received = vec![1; 200];
    received[3] = 102;
    received[7] = 100;
    // The 200 peers received 400 messages, 202 of them at the two busiest peers.
    assert_eq!(
        MessageLoad::of(received),
        MessageLoad { mean: 2.0, max_over_mean: 51.0, top_share: 0.505 }
    );
    assert_eq!(MessageLoad::of(vec![0; 8]), MessageLoad::default());
}

#[test]
fn invalid_parameters_are_reported_with_the_expected_values() {
    let config = ComparisonConfig::new(OverlayKind::Chord, 64, 10, 1);
    assert_eq!(config.check(), Ok(()));
    let error = |config: ComparisonConfig| config.check().map_err(|error| error.to_string());
    let says = |text: &str| Err(text.to_owned());
    let sized = |peers, queries, copies| {
        error(ComparisonConfig { peers, queries, copies, ..config.clone() })
    };
    assert_eq!(sized(1_000_000, 10_000_000, 100_000_000), Ok(()));
    assert_eq!(sized(1_000_001, 1, 9), says("peers: expected at most 1000000, got 1000001"));
    assert_eq!(sized(8, 10_000_001, 9), says("queries: expected at most 10000000, got 10000001"));
    assert_eq!(sized(8, 1, 100_000_001), says("copies: expected at most 100000000, got 100000001"));
    assert_eq!(
        error(ComparisonConfig { peers: 7, ..config.clone() }),
        says("peers: expected 8 or more, got 7")
    );
    assert_eq!(
        error(ComparisonConfig { queries: 0, ..config.clone() }),
        says("queries: expected 1 or more, got 0")
    );
    assert_eq!(
        error(ComparisonConfig { things: 0, ..config.clone() }),
        says("things: expected 1 or more, got 0")
    );
    assert_eq!(
        error(ComparisonConfig { copies: 1, ..config.clone() }),
        says("copies: expected at least as many as things, got 1")
    );
    let free_riders = ComparisonConfig { free_riders: 1.0, ..config.clone() };
    assert_eq!(
        error(free_riders),
        says("free_riders: expected a fraction from 0 to below 1, got 1")
    );
    let popularity = ComparisonConfig { popularity: -1.0, ..config.clone() };
    assert_eq!(error(popularity), says("popularity: expected an exponent of 0 or more, got -1"));
    let infinite_mean =
        Distribution::Pareto { scale: Span::from_millis(1), shape: 1.0, most: None };
    let churn = Some(Churn { sessions: infinite_mean.clone(), gaps: infinite_mean });
    assert!(
        error(ComparisonConfig { churn, ..config }).is_err(),
        "session lengths must have a finite mean"
    );
}
