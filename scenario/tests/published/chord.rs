//! Reproduces the results of Stoica et al. 2001 ("Chord: a scalable peer-to-peer lookup service for
//! Internet applications", SIGCOMM) and 2003 (IEEE/ACM ToN).
//!
//! In the paper, nodes start with complete tables. In the simulation, they build the ring through
//! the protocol, and an oracle checks the ring and all fingers before anything is measured. The
//! paper uses identifiers of at least 24 bits and the implementation 256, which makes no
//! difference, because all short fingers point to the first successor. Hops are the nodes visited
//! up to the key's predecessor, as in the paper's figure 10; they are 0 if the requesting node is
//! itself the predecessor.

use std::time::Duration;

use synod_dht::content_routing::Dht;
use synod_dht::overlay::Id;
use synod_machine::Rng;
use synod_scenario::stats::{Interval, mean, probability};

use crate::network::Network;
use crate::ring::{owner, ring};
use crate::{SIGNIFICANCE, sample_multiplier, show};

/// The hops of `count` lookups of random keys, all of which must return the owner.
fn hops(ring: &mut Network, count: usize) -> Vec<f64> {
    let live = ring.live();
    let answers = ring.lookups(Dht::Chord, count, Duration::from_millis(1));
    for (key, answer) in &answers {
        assert!(answer.begins_with(owner(&live, *key)), "every lookup must return the owner");
    }
    answers.iter().map(|(_, answer)| f64::from(answer.cost.hops)).collect()
}

/// The number of nodes, the mean path length (SIGCOMM 2001, figure 10(a), read to ±0.02), the
/// number of rings, and the number of lookups in each ring.
const PATHS: [(u32, f64, u64, usize); 5] = [
    (128, 3.39, 8, 500),
    (256, 3.88, 6, 500),
    (512, 4.38, 3, 1_000),
    (1_024, 4.89, 2, 2_000),
    (2_048, 5.36, 1, 4_000),
];

#[test]
fn path_lengths_have_the_published_mean_and_a_binomial_distribution() {
    println!(
        "\n| nodes | rings | lookups | published | mean hops | 1st and 99th percentile \
         |\n|---|---|---|---|---|---|"
    );
    for (peers, published, rings, lookups) in PATHS {
        let mut paths = Vec::new();
        for seed in 0..rings * sample_multiplier() {
            paths.extend(hops(&mut ring(seed, peers, 8, "overlays.shortcut = false"), lookups));
        }
        let interval = mean(&paths, SIGNIFICANCE / PATHS.len() as f64);
        paths.sort_by(f64::total_cmp);
        let low = paths[paths.len() / 100];
        let high = paths[paths.len() * 99 / 100];
        println!(
            "| {peers} | {} | {} | {published} | {} | {low}, {high} |",
            rings * sample_multiplier(),
            paths.len(),
            show(interval)
        );
        let accepted = Interval { low: published - 0.1, high: published + 0.1 };
        let measured = f64::midpoint(interval.low, interval.high);
        assert!(
            accepted.contains(measured),
            "{peers} nodes: expected a mean of {published} ± 0.1, got {measured}"
        );
        // Section 6.2: a lookup takes one hop for each bit of the distance that is 1. Path lengths
        // are therefore distributed almost like the number of heads among `coins` fair coins. The
        // limit for the total variation distance, 0.1, is derived and not published: the mean path
        // is a seventh of a hop shorter than the mean number of heads.
        let coins = peers.ilog2();
        let share = |hops: u32| {
            paths.iter().filter(|path| **path == f64::from(hops)).count() as f64
                / paths.len() as f64
        };
        let distance: f64 =
            (0..=coins).map(|hops| (share(hops) - binomial(coins, hops)).abs()).sum::<f64>() / 2.0;
        assert!(
            distance < 0.1,
            "{peers} nodes: distance {distance} from the binomial distribution"
        );
    }
}

/// Returns the probability of `heads_count` heads among `coins` fair coins.
fn binomial(coins: u32, heads_count: u32) -> f64 {
    let ways = (0..heads_count)
        .fold(1.0, |ways, head| ways * f64::from(coins - head) / f64::from(head + 1));
    ways / f64::from(2_u32.pow(coins))
}

/// By ToN 2003, section V-D, the mean path with N nodes and lists of r successors is ½·log2
/// N − ½·log2 r + 1. This includes the last hop, from the node that knows the owner to the owner.
#[test]
fn longer_successor_lists_shorten_paths_as_published() {
    const NODES: u32 = 1_024;
    println!("\n| nodes | r | published | mean path |\n|---|---|---|---|");
    for successors in [4, 8, 16] {
        let paths = hops(
            &mut ring(1, NODES, successors, "overlays.shortcut = true"),
            3_000 * sample_multiplier() as usize,
        );
        let interval = mean(&paths, SIGNIFICANCE / 3.0);
        let path = f64::midpoint(interval.low, interval.high) + 1.0;
        let published = (libm::log2(f64::from(NODES)) - libm::log2(successors as f64)) / 2.0 + 1.0;
        println!("| {NODES} | {successors} | {published} | {path:.3} |");
        assert!(
            (path - published).abs() < 0.15,
            "r = {successors}: expected {published} ± 0.15, got {path}"
        );
    }
}

/// By SIGCOMM 2001, section 6.4, if a share p of the nodes fails at once, about the same share of
/// the lookups fails: those of keys whose owner failed. A lookup is correct if it returns the node
/// that owned the key before the failures. The paper waits for stabilisation, which assigns the
/// lost keys to other nodes. The simulation starts the lookups immediately, so they must route
/// around the failed nodes.
#[test]
fn only_lookups_of_lost_keys_fail_when_many_nodes_fail_at_once() {
    println!(
        "\n| p | keys lost | lookups failed | interval for other keys | timeouts per lookup \
         |\n|---|---|---|---|---|"
    );
    for tenths in [1_u32, 2, 3, 4, 5] {
        let mut ring = ring(u64::from(tenths), 500, 20, "overlays.shortcut = true");
        let original_nodes = ring.live();
        let mut shuffled = original_nodes.clone();
        Rng::new(u64::from(tenths), 0, "failures").shuffle(&mut shuffled);
        let failed_nodes = &shuffled[..500 * tenths as usize / 10];
        failed_nodes.iter().for_each(|node| ring.crash(node.peer));
        let count = 2_000 * sample_multiplier() as usize;
        // All lookups begin within ten seconds, and a round of stabilisation takes thirty.
        let interval = Duration::from_millis(5) / sample_multiplier() as u32;
        let answers = ring.lookups(Dht::Chord, count, interval);
        let is_lost = |key: Id| failed_nodes.contains(&owner(&original_nodes, key));
        let lost = answers.iter().filter(|(key, _)| is_lost(*key)).count();
        // Only lookups of keys whose owner is still online.
        let failed_lookups = answers
            .iter()
            .filter(|(key, _)| !is_lost(*key))
            .filter(|(key, answer)| !answer.begins_with(owner(&original_nodes, *key)))
            .count();
        let timeouts: u32 = answers.iter().map(|(_, answer)| answer.cost.timeouts).sum();
        let p = f64::from(tenths) / 10.0;
        let interval =
            probability(failed_lookups as u64, (count - lost) as u64, SIGNIFICANCE / 5.0);
        let timeouts_per_lookup = f64::from(timeouts) / count as f64;
        println!(
            "| {p} | {lost} of {count} | {} | {} | {timeouts_per_lookup:.2} |",
            lost + failed_lookups,
            show(interval)
        );
        assert!(
            failed_lookups * 100 <= count,
            "p = {p}: {failed_lookups} of {count} failed although the owner is online"
        );
        let share = lost as f64 / count as f64;
        assert!(
            (share - p).abs() < 0.06,
            "expected a share of {p} ± 0.06 of the keys to be lost, got {share}"
        );
    }
}

/// SIGCOMM 2001, figure 9, uses 10⁴ nodes and 10⁶ keys. With one virtual node per node, the 1st and
/// 99th percentiles of keys per node are 0 and 4.8 times the mean; with twenty, 0.5 and 1.6 times.
/// The simulation has fewer nodes with the same number of keys per node, which changes the
/// percentiles only by chance.
#[test]
fn virtual_nodes_balance_the_load() {
    const KEYS: usize = 100;
    println!(
        "\n| nodes | virtual nodes per node | published percentiles | 1st | 99th \
         |\n|---|---|---|---|---|"
    );
    let table = [(1_000, 1, (0.0, 4.8), (0.05, 1.0)), (200, 20, (0.5, 1.6), (0.12, 0.25))];
    for (nodes, virtual_nodes, published, tolerance) in table {
        let live = ring(3, nodes * virtual_nodes, 8, "").live();
        let mut loads = vec![0_usize; nodes as usize];
        let mut rng = Rng::new(3, 0, "keys");
        for _ in 0..KEYS * nodes as usize {
            loads[(owner(&live, Id::random(&mut rng)).peer.0 / virtual_nodes) as usize] += 1;
        }
        loads.sort_unstable();
        let percentile =
            |hundredth: usize| loads[(loads.len() - 1) * hundredth / 100] as f64 / KEYS as f64;
        let low = percentile(1);
        let high = percentile(99);
        println!("| {nodes} | {virtual_nodes} | {published:?} | {low:.2} | {high:.2} |");
        assert!(
            (low - published.0).abs() <= tolerance.0,
            "{virtual_nodes} virtual nodes: the 1st percentile is {low}"
        );
        assert!(
            (high - published.1).abs() <= tolerance.1,
            "{virtual_nodes} virtual nodes: the 99th percentile is {high}"
        );
    }
}
