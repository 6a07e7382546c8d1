//! Clusters with random sizes, settings, faults and faulty validators. While there are faults, no
//! two honest replicas may decide differently. After the faults have ended, a new request must be
//! executed within a bounded number of views.

use core::time::Duration;
use std::vec;
use std::vec::Vec;

use synod_machine::{Rng, Time};

use crate::adversary::Behaviour;
use crate::pbft::testing::{Cluster, FaultCounts, NetworkConditions, RELIABLE, settings};

/// The seeds of a test run. `SYNOD_PBFT_SEEDS=first..end` selects others.
const SEEDS: core::ops::Range<u64> = 0..120;

fn draw_behaviour(rng: &mut Rng) -> Behaviour {
    let all = Behaviour::NAMES
        .into_iter()
        .filter_map(|name| Behaviour::named(name, settings().view_timeout));
    let excluded = [Behaviour::Equivocator, Behaviour::Honest, Behaviour::LyingDonor];
    let all: Vec<Behaviour> = all.filter(|behaviour| !excluded.contains(behaviour)).collect();
    *rng.pick(&all).expect("the list is not empty")
}

/// A random cluster, and the replica that will lose its disk, if any. That replica counts as
/// faulty.
fn draw_cluster(rng: &mut Rng, seed: u64) -> (Cluster, Option<usize>) {
    let count = *rng.pick(&[4, 4, 4, 4, 5, 6, 7, 7, 8, 10]).expect("the list is not empty");
    let faulty_max = (count - 1) / 3;
    let faulty_count = rng.below(faulty_max as u64 + 1) as usize;
    let disk_loss_node = (faulty_count < faulty_max && rng.below(3) == 0)
        .then(|| faulty_count + rng.below((count - faulty_count) as u64) as usize);
    let mut nodes: Vec<(usize, Behaviour)> =
        (0..count).map(|validator| (validator, Behaviour::Honest)).collect();
    let has_twin = faulty_count > 0 && rng.below(5) == 0;
    for node in &mut nodes[..faulty_count] {
        node.1 = draw_behaviour(rng);
    }
    if has_twin {
        // Two honest replicas with one key are a faulty validator.
        nodes[0].1 = Behaviour::Honest;
        nodes.push((0, Behaviour::Honest));
    }
    let mut settings = settings();
    settings.in_flight_max = 1 + rng.below(4);
    settings.batch_max = 1 + rng.below(4) as u32;
    settings.checkpoint_interval = 1 + rng.below(5);
    settings.window = settings.checkpoint_interval + rng.below(12);
    let mut cluster = Cluster::with_nodes(count, nodes, settings, seed);
    cluster.is_encoding = rng.below(20) == 0;
    (cluster, disk_loss_node)
}

/// Changes the network or crashes a replica at random.
fn disturb(cluster: &mut Cluster, rng: &mut Rng) {
    let node = rng.below(cluster.nodes.len() as u64) as usize;
    match rng.below(10) {
        0 => {
            let lost_per_1000 = *rng.pick(&[0, 0, 20, 100, 300]).expect("the list is not empty");
            let delay_ms_max = *rng.pick(&[1, 20, 80, 300]).expect("the list is not empty");
            let duplicated_per_1000 = lost_per_1000;
            cluster.conditions = NetworkConditions {
                delay_ms_min: 1,
                delay_ms_max,
                lost_per_1000,
                duplicated_per_1000,
            };
        }
        1 | 2 if cluster.is_up(node) => {
            let down_for = Duration::from_millis(1 + rng.below(1_500));
            cluster.crash_in_step(node, rng.below(6) as usize, down_for);
        }
        3 => {
            cluster.cut.clear();
            let sides: Vec<bool> = (0..cluster.nodes.len()).map(|_| rng.below(2) == 0).collect();
            for one in 0..sides.len() {
                for other in 0..sides.len() {
                    if sides[one] != sides[other] {
                        cluster.cut.insert((one, other));
                    }
                }
            }
        }
        4 => cluster.isolate(node),
        5 => {
            let other = rng.below(cluster.nodes.len() as u64) as usize;
            cluster.cut.insert((node, other)); // Only in this direction.
        }
        6 | 7 => cluster.cut.clear(),
        _ => {}
    }
}

fn run(seed: u64) -> FaultCounts {
    let mut rng = Rng::new(seed, 0, "swarm");
    let (mut cluster, mut disk_loss_node) = draw_cluster(&mut rng, seed);
    let mut last_request = 0;
    let end = Time::from_millis(1_000 + rng.below(12_000));
    while cluster.now < end {
        for _ in 0..rng.below(4) {
            last_request += 1;
            if rng.below(3) == 0 {
                let node = rng.below(cluster.nodes.len() as u64) as usize;
                cluster.request(node, last_request);
            } else {
                cluster.request_all(last_request);
            }
        }
        disturb(&mut cluster, &mut rng);
        if rng.below(10) == 0
            && let Some(node) = disk_loss_node.take()
        {
            cluster.lose_disk(node);
        }
        cluster.run_for(1 + rng.below(600));
    }
    end_faults(&mut cluster);
    let honest = cluster.honest();
    let first_view = cluster.view().0;
    for node in 0..cluster.nodes.len() {
        (1..=last_request + 1).for_each(|request| cluster.request(node, request));
    }
    // The view timeout may still be long from the time of the faults.
    cluster.expect_executed(last_request + 1, &honest, 120_000);
    let views = cluster.view().0.saturating_sub(first_view);
    let faulty_max = cluster.rules.validators.faulty_max() as u64;
    assert!(views <= 2 * faulty_max + 4, "a request took {views} views:\n{}", cluster.describe());
    (1..=last_request).for_each(|request| cluster.expect_executed(request, &honest, 120_000));
    assert_eq!(cluster.forks, vec![], "honest replicas decided differently");
    cluster.counts
}

fn end_faults(cluster: &mut Cluster) {
    cluster.conditions = RELIABLE;
    cluster.cut.clear();
    for node in 0..cluster.nodes.len() {
        cluster.restart(node);
    }
    cluster.run_for(2_000);
    // More replicas may have crashed, because `disturb` sets up crashes in later steps.
    for node in 0..cluster.nodes.len() {
        cluster.restart(node);
    }
}

#[test]
fn random_faults_cause_no_fork_and_all_requests_are_executed_after_the_faults_end() {
    let range = std::env::var("SYNOD_PBFT_SEEDS").ok();
    let range = range.as_deref().and_then(|range| range.split_once(".."));
    let range = range
        .and_then(|(first, end)| Some(first.parse().ok()?..end.parse().ok()?))
        .unwrap_or(SEEDS);
    let mut view_changes = 0;
    let mut state_transfers = 0;
    let mut restarts = 0;
    let mut disk_losses = 0;
    for seed in range.clone() {
        std::println!("SYNOD_PBFT_SEEDS={seed}..{}", seed + 1);
        let counts = run(seed);
        view_changes += u64::from(counts.highest_view > 0);
        state_transfers += u64::from(counts.state_transfers > 0);
        restarts += u64::from(counts.crashes > 0 && counts.restarts > 0);
        disk_losses += u64::from(counts.disk_losses > 0);
    }
    std::println!(
        "seeds {range:?}: {view_changes} runs with view changes, {state_transfers} with state \
         transfers, {restarts} with restarts, {disk_losses} with a lost disk"
    );
    if range == SEEDS {
        assert!(view_changes > 60, "only {view_changes} runs had view changes");
        assert!(state_transfers > 10, "only {state_transfers} runs had state transfers");
        assert!(restarts > 60, "only {restarts} runs had restarts");
        assert!(disk_losses > 5, "only {disk_losses} runs had a lost disk");
    }
}
