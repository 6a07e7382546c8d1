//! Tests that proof of work is a Poisson process, as Nakamoto 2008, section 11, assumes: times
//! between blocks have an exponential distribution with the chain's block time as mean, and each
//! node finds blocks in proportion to its hash power.
//!
//! Twelve full nodes mine on a chain without difficulty adjustment, over links with a delay of a
//! millisecond, so that almost no block is stale. All blocks are counted. The simulator draws the
//! block times of all nodes from one Poisson process and assigns each block to a node
//! (`scenario/src/trial/mining/race.rs`). The test covers that process and the replicas' handling
//! of mining work.

use std::time::Duration;

use synod_machine::Time;
use synod_scenario::stats::{exponential_mean, kolmogorov, probability};
use synod_scenario::{Watch, run};

use crate::forks::plan;
use crate::{SIGNIFICANCE, sample_multiplier, show};

const BLOCK_TIME: Duration = Duration::from_secs(10);
const BLOCKS: u64 = 4_000;
/// Shares of the hash power in per cent, from 0 to 20.
const POWER: [u64; 12] = [0, 1, 2, 3, 4, 6, 8, 11, 14, 15, 16, 20];

#[test]
fn block_intervals_are_exponential_and_peers_find_blocks_in_proportion_to_their_hash_power() {
    let blocks = BLOCKS * sample_multiplier();
    let mut plan = plan(1, POWER.len() as u32, 4, blocks, BLOCK_TIME, "'1 ms'");
    plan.power = POWER.into();
    let ended = run(plan, None, |_| Watch::GoOn).expect("no invariant is violated");
    let found = &ended.world.experiment().observed().found()[1..];
    assert!(found.len() as u64 >= 2_000, "only {} blocks were found", found.len());

    let mut previous = Time::ZERO;
    let mut spans = Vec::new();
    for block in found {
        spans.push(block.at.since(previous).as_secs_f64());
        previous = block.at;
    }
    let (distance, p_value) =
        kolmogorov(&spans, |span| 1.0 - libm::exp(-span / BLOCK_TIME.as_secs_f64()));
    let mean = exponential_mean(&spans, SIGNIFICANCE);
    println!(
        "\nTimes between {} blocks: Kolmogorov-Smirnov distance {distance:.4}, p {p_value:.3}",
        spans.len()
    );
    println!("mean {} s, expected 10 s", show(mean));
    assert!(
        p_value > SIGNIFICANCE,
        "exponential times differ this much with a probability of only {p_value}"
    );
    assert!(mean.contains(10.0), "the mean time between blocks must be 10 s: {mean:?}");

    println!("\n| share of the hash power | blocks | share of the blocks |\n|---|---|---|");
    for (peer, power) in (0_u32..).zip(POWER) {
        let own = found.iter().filter(|block| block.by.0 == peer).count() as u64;
        let share = probability(own, found.len() as u64, SIGNIFICANCE / POWER.len() as f64);
        println!("| {:.2} | {own} | {} |", power as f64 / 100.0, show(share));
        assert!(
            share.contains(power as f64 / 100.0),
            "{power} % of the hash power finds {share:?} of the blocks"
        );
    }
}
