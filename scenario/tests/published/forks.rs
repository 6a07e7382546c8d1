//! Reproduces the fork rate of Decker and Wattenhofer 2013, "Information propagation in the Bitcoin
//! network", section IV: a second block at the same height is found with the probability
//! 1 − (1 − P_b)^∫(1 − f(t))dt, where P_b is the probability per second that any node finds a block
//! and f(t) is the share of nodes that have received the block after t seconds.
//!
//! Full nodes with equal hash power mine and flood blocks over a random regular graph. The integral
//! is measured in the same run: for each block, it is the mean delay until a node has the block,
//! with a delay of zero for the finder. Only heights with a single block are measured, because
//! competing blocks delay each other. The model assumes that all nodes mine at the same height when
//! a block is found. With a large ratio of delay to block interval, some nodes are two blocks
//! behind, and there are fewer forks than the model predicts. The ratios here are at most 0.1;
//! Bitcoin's is 0.02. Confidence intervals are Clopper and Pearson's.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_scenario::stats::{Interval, probability};
use synod_scenario::{Scenario, ScenarioPlan, Watch, run};

use crate::{SIGNIFICANCE, sample_multiplier, show};

const PEERS: u32 = 50;
const DEGREE: u32 = 8;
const SEED: u64 = 1;

/// A plan with proof of work and no retarget: nodes of equal hash power flood blocks over a random
/// regular graph. There are no transactions.
pub(crate) fn plan(
    seed: u64,
    peers: u32,
    degree: u32,
    blocks: u64,
    interval: Duration,
    delay: &str,
) -> ScenarioPlan {
    let interval_ms = interval.as_millis();
    let text = format!(
        "name = 'published'
        peers = {peers}
        chain.block-time = '{interval_ms} ms'
        gossip.kind = 'flood'
        topology = {{ kind = 'random-regular', degree = {degree} }}
        links.delay = {delay}
        stop = {{ blocks = {blocks}, time = '10000 h' }}"
    );
    let plan = Scenario::parse(&text).and_then(|it| it.draw_in(seed, ".".as_ref()));
    plan.unwrap_or_else(|error| panic!("{error}"))
}

/// The results of a run.
struct Forks {
    /// The number of heights at which a block was found.
    heights: u64,
    /// The number of heights at which more than one block was found.
    forked: u64,
    /// The mean of ∫(1 − f(t))dt over the measured blocks, in seconds.
    integral: f64,
}

impl Forks {
    /// Runs a network. `median` is the median delay of a link in seconds.
    fn of(seed: u64, blocks: u64, interval: Duration, median: f64) -> Self {
        let micros = (median * 1e6) as u64;
        let delay = format!("{{ kind = 'log-normal', median = '{micros} us', sigma = 0.5 }}");
        let plan = plan(seed, PEERS, DEGREE, blocks, interval, &delay);
        let ended = run(plan, None, |_| Watch::GoOn).expect("no invariant is violated");
        let mut heights: BTreeMap<u64, Vec<_>> = BTreeMap::new();
        for block in &ended.world.experiment().observed().found()[1..] {
            heights.entry(block.height.0).or_default().push(block);
        }
        let single =
            heights.values().filter(|blocks| blocks.len() == 1 && blocks[0].reached == PEERS);
        let integrals: Vec<f64> =
            single.map(|blocks| blocks[0].waited.as_secs_f64() / f64::from(PEERS)).collect();
        Self {
            heights: heights.len() as u64,
            forked: heights.values().filter(|blocks| blocks.len() > 1).count() as u64,
            integral: integrals.iter().sum::<f64>() / integrals.len() as f64,
        }
    }

    /// The fork rate that the model predicts. `interval` is the block interval in seconds.
    fn expected(&self, interval: f64) -> f64 {
        let per_second = 1.0 - libm::exp(-1.0 / interval);
        1.0 - libm::pow(1.0 - per_second, self.integral)
    }

    fn measured(&self, significance: f64) -> Interval {
        probability(self.forked, self.heights, significance)
    }

    fn print(&self, interval: f64, median: f64, significance: f64) {
        let Self { heights, forked, integral } = self;
        let expected = self.expected(interval);
        let measured = show(self.measured(significance));
        println!(
            "| {interval} s | {median:.3} s | {integral:.3} s | {expected:.4} | {forked} of \
             {heights} | {measured} |"
        );
    }
}

const HEAD: &str = "| block interval | median link delay | ∫(1 − f)dt | model | forks | fork rate \
                    |\n|---|---|---|---|---|---|";

/// The block interval and the median link delay of each network, in seconds.
const NETWORKS: [(u64, f64); 4] = [(10, 0.1), (10, 0.25), (40, 0.4), (40, 2.0)];

#[test]
fn the_fork_rate_matches_the_model_of_decker_and_wattenhofer() {
    let significance = SIGNIFICANCE / NETWORKS.len() as f64;
    println!("\n{HEAD}");
    for (seed, (interval, median)) in (SEED..).zip(NETWORKS) {
        let forks =
            Forks::of(seed, 2_000 * sample_multiplier(), Duration::from_secs(interval), median);
        forks.print(interval as f64, median, significance);
        let expected = forks.expected(interval as f64);
        let measured = forks.measured(significance);
        assert!(
            measured.contains(expected),
            "{interval} s, links of {median} s: {expected} is not in {measured:?}"
        );
        assert!(
            !measured.contains(expected * 2.0),
            "the sample must be large enough to exclude twice the rate"
        );
    }
}

/// Bitcoin as the paper measured it: P_b is 1/633.68 per second, and of 10,000 heights 1.69 % are
/// forked, or 1.78 % by the model. This value of the model needs an integral of
/// ln(1 − 0.0178)/ln(1 − 1/633.68) = 11.37 s. The mean delay that the paper prints, 12.6 s, would
/// give 1.97 %. The test runs a network for each of these two integrals. It scales the link delays
/// to reach the integral, based on a short run with a median link delay of one second.
#[test]
fn bitcoins_delays_and_block_interval_reproduce_its_fork_rate() {
    const INTERVAL: f64 = 633.68;
    let interval = Duration::from_millis(633_680);
    let significance = SIGNIFICANCE / 2.0;
    let integral_per_median = Forks::of(SEED, 300, interval, 1.0).integral;
    println!("\n{HEAD}");
    for (integral, published, blocks) in [(11.37, 0.0178, 10_000), (12.6, 0.0197, 4_000)] {
        let median = integral / integral_per_median;
        let forks = Forks::of(SEED, blocks * sample_multiplier(), interval, median);
        forks.print(INTERVAL, median, significance);
        assert!(
            (forks.integral / integral - 1.0).abs() < 0.03,
            "{} s is not close to {integral} s",
            forks.integral
        );
        let measured = forks.measured(significance);
        assert!(measured.contains(published), "{published} is not in {measured:?}");
        if integral < 12.0 {
            assert!(measured.contains(0.0169), "Bitcoin's measured rate is not in {measured:?}");
        }
    }
}
