//! Twins (Bano et al., OPODIS 2021): a Byzantine validator is simulated by two honest replicas with
//! the same key.
//!
//! Four validators run as five replicas. In each round, a partition divides the network into two
//! sides, and each side gets a request of its own. After half of the rounds, an honest replica may
//! lose its disk, and then the others work until it votes again. That is one fault more than four
//! validators bear, so the network may stop for a while, but it must not fork. A scenario consists
//! of the shared key, a partition for each round, and the replica that loses its disk. The test
//! runs some of all possible scenarios.

use std::collections::BTreeSet;
use std::vec;
use std::vec::Vec;

use crate::adversary::Behaviour;
use crate::pbft::PIPELINE_DEPTH_MAX;
use crate::pbft::testing::{Cluster, settings};

/// The number of scenarios in a test run, unless the environment variable `SYNOD_PBFT_TWINS` sets
/// it.
const SCENARIOS: u64 = 150;
/// The number of rounds in a scenario.
const ROUNDS: u32 = 4;

/// All partitions of five replicas into two sides, as the links that they cut. Replica 4 is always
/// on the second side.
fn partitions() -> Vec<BTreeSet<(usize, usize)>> {
    let mut partitions = Vec::new();
    for second_side in 0..16_u32 {
        let is_second = |replica: usize| replica == 4 || second_side & (1 << replica) != 0;
        let mut cut = BTreeSet::new();
        for one in 0..5 {
            for other in 0..5 {
                if is_second(one) != is_second(other) {
                    cut.insert((one, other));
                }
            }
        }
        partitions.push(cut);
    }
    partitions
}

/// Runs a scenario in which replicas 0 and 4 share the key of validator `twin`. Each hexadecimal
/// digit of `partition_indices` selects the partition of a round. Replica `lost` loses its disk,
/// unless it is 0. Returns the highest view.
fn run(mut partition_indices: u64, twin: u64, lost: usize) -> u64 {
    let partitions = partitions();
    let nodes = [0, 1, 2, 3, 0].map(|offset| ((offset + twin as usize) % 4, Behaviour::Honest));
    let mut cluster = Cluster::with_nodes(4, nodes.to_vec(), settings(), partition_indices);
    for round in 0..ROUNDS {
        if round == ROUNDS / 2 && lost > 0 {
            cluster.cut.clear();
            cluster.lose_disk(lost);
            cluster.restart(lost);
            // Each request gets its own block.
            for request in 100..=100 + 3 * PIPELINE_DEPTH_MAX as u32 {
                cluster.execute(request, &[1, 2, 3], 60_000);
            }
        }
        let partition = &partitions[(partition_indices % partitions.len() as u64) as usize];
        partition_indices /= partitions.len() as u64;
        cluster.cut.clone_from(partition);
        for replica in 0..5 {
            let is_first_side = partition.contains(&(replica, 4));
            cluster.request(replica, 10 * round + u32::from(is_first_side));
        }
        cluster.run_for(700);
    }
    cluster.cut.clear();
    cluster.execute(1_000, &[1, 2, 3], 60_000);
    assert_eq!(cluster.forks, vec![]);
    cluster.counts.highest_view
}

#[test]
fn two_replicas_with_the_same_key_cannot_cause_a_fork() {
    let all = 16_u64.pow(ROUNDS) * 4 * 4;
    let count = std::env::var("SYNOD_PBFT_TWINS")
        .ok()
        .and_then(|count| count.parse().ok())
        .unwrap_or(SCENARIOS);
    let mut with_view_changes = 0_u64;
    let count = all.min(count);
    for number in 0..count {
        // 40,503 is coprime to the number of all scenarios, so none repeats, and the chosen ones
        // are spread evenly.
        let scenario = number * 40_503 % all;
        std::println!("Twins scenario {scenario} of {all}");
        with_view_changes +=
            u64::from(run(scenario / 16, scenario % 4, (scenario / 4 % 4) as usize) > 0);
    }
    assert!(
        with_view_changes > count / 2,
        "only {with_view_changes} of {count} scenarios had view changes"
    );
}
