//! Simulates reorganisations after a network partition (Saad, Cook, Nguyen, Thai and Mohaisen 2019,
//! "Partitioning attacks on Bitcoin") and compares their depth with theory.
//!
//! Each of the two parts has a share of the hash power and mines on its own branch. When the
//! partition ends, the parts exchange their blocks, and the part with less work reorganises. If
//! both branches have equal work, the next block decides. The shorter branch is therefore
//! disconnected as a whole, and the reorganisation is at least d blocks deep if both parts found at
//! least d blocks. The numbers of blocks that the parts find are independent. Each has a Poisson
//! distribution, whose mean is the part's share of the hash power times the duration
//! ([`theory::partition_depth`]).
//!
//! The seed of a run is derived from the grid's seed, the cell's share and the run's index. Cells
//! that differ only in the duration therefore use the same block times.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use synod_consensus::Chain;
use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Rng, Time};
use synod_scenario::stats::{Interval, probability};
use synod_scenario::theory;

use super::case::{Case, PARTS, Parameter};
use super::grid::Axis;
use super::model::{Measure, Model, Prepared, Runs};
use super::tally::{SUCCESSES_MIN, Tally};
use super::{Finding, Findings, SIGNIFICANCE};
use crate::direct_replica::{BLOCK_TIME, DirectReplica, chain, exchange_chains, race};

pub(crate) static MODEL: Model = Model {
    name: "partition",
    about: "Two sides mine apart, and the one with less work loses its blocks.",
    makers: Makers::Miners,
    // Every run counts, by its depth.
    measure: Measure::Success,
    parameters: &[Parameter::SPAN.within(0.0, SPAN_MAX), Parameter::SHARE.within(0.0, 1.0)],
    figures: &[
        ("depth_mean", |_, tally| tally.depth_mean()),
        ("depth_theory", |case, _| Some(expected_mean(case))),
    ],
    // Equal parts give the deepest reorganisations. With ten-minute blocks, the durations are 20
    // minutes, 2 hours and 8 hours.
    axes: || vec![Axis::Share(vec![0.2, 0.5]), Axis::Span(vec![2.0, 12.0, 48.0])],
    runs: Runs::Exactly(5_000),
    depths: Some(depths),
    tests_depths: true,
    has_safe_confirmations: false,
    prepare: |&case| {
        let chain = chain("depth");
        Prepared::new(None, move |run| {
            // The seed takes 20 bits of share and 44 bits of the run's number.
            let seed = Rng::new(run.seed, case.attacker() << 44 | run.number, "depth").next_u64();
            Some(Tally::of_race(Some(play(&chain, &case, seed)), 0))
        })
    },
};

/// Simulates one partition and returns the depth of the reorganisation.
fn play(chain: &Arc<Chain>, case: &Case, seed: u64) -> u64 {
    let mut sides = [PeerId(0), PeerId(1)].map(|own| DirectReplica::new(chain, own));
    let mut race = race(chain, seed, &[case.attacker(), PARTS - case.attacker()]);
    let end = Time::ZERO + BLOCK_TIME.mul_f64(case.span);
    let mut now = Time::ZERO;
    loop {
        let next_block_at = now + race.wait();
        let [one, other] = &sides;
        // If both branches are equally long at the end, the next block decides, unless both are
        // empty.
        if next_block_at > end && (one.height() != other.height() || one.height() == 0) {
            break;
        }
        now = next_block_at;
        let draw = race.draw_nonce();
        sides[race.winner().0 as usize].mine(now, draw);
    }
    let [one, other] = &mut sides;
    exchange_chains(now.max(end), one, other);
    assert_eq!(one.tip(), other.tip(), "both parts must follow the branch with more work");
    one.depth.max(other.depth)
}

fn expected(case: &Case, depth: u64) -> f64 {
    theory::partition_depth(case.rounded_share(), case.span, depth)
}

fn expected_mean(case: &Case) -> f64 {
    (1..).map(|depth| expected(case, depth)).take_while(|chance| *chance > MEAN_TERM_MIN).sum()
}

/// For each case, the depths from 1 up to the deepest that occurred or is expected. The joint
/// intervals hold for the depths of all cases.
fn depths(findings: &Findings) -> Vec<Vec<ReorgDepth>> {
    let planned_runs = *findings.study.runs.start() as f64;
    let is_tested = |case: &Case, depth| expected(case, depth) * planned_runs >= SUCCESSES_MIN;
    let tests = |found: &Finding| (1..).take_while(|it| is_tested(&found.case, *it)).count();
    let tests: usize = findings.cells.iter().map(tests).sum();
    let joint_significance = SIGNIFICANCE / tests.max(1) as f64;
    let of_case = |Finding { case, tally, runs, .. }: &Finding| {
        let is_relevant =
            |depth: &u64| *depth <= tally.depth_max() || expected(case, *depth) >= EXPECTED_MIN;
        let reorg_depth = |depth| {
            let expected = expected(case, depth);
            let found = ReorgDepth::new(depth, &tally.depths, *runs, expected, joint_significance);
            let is_too_wide = found.interval_together.is_too_wide_to_test(expected);
            ReorgDepth { is_untested: !is_tested(case, depth) || is_too_wide, ..found }
        };
        (1..).take_while(is_relevant).map(reorg_depth).collect()
    };
    findings.cells.iter().map(of_case).collect()
}

/// The maximum duration of a partition, in block times. With ten-minute blocks, this is about 33
/// hours.
pub const SPAN_MAX: f64 = 200.0;

/// How often a reorganisation had at least a certain depth.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct ReorgDepth {
    /// The minimum depth, in blocks.
    pub depth: u64,
    /// The number of runs with a reorganisation of at least this depth.
    pub runs: u64,
    /// The share of runs with a reorganisation of at least this depth.
    pub probability: f64,
    /// The 99 per cent confidence interval of the probability, for this depth alone (Clopper and
    /// Pearson).
    pub interval: Interval,
    /// The confidence interval at 99 per cent for all tested depths together (Bonferroni).
    pub interval_together: Interval,
    /// The theoretical probability ([`theory::partition_depth`]).
    pub expected: f64,
    /// Whether fewer than [`SUCCESSES_MIN`] occurrences were expected. Such a depth is not compared
    /// with theory.
    pub is_untested: bool,
}

impl ReorgDepth {
    /// A tested depth. `counts` has the number of runs for each depth that occurred.
    pub(crate) fn new(
        depth: u64,
        counts: &BTreeMap<u64, u64>,
        all_runs: u64,
        expected: f64,
        joint_significance: f64,
    ) -> Self {
        let runs = counts.range(depth..).map(|(_, count)| count).sum();
        Self {
            depth,
            runs,
            probability: runs as f64 / all_runs.max(1) as f64,
            interval: probability(runs, all_runs, SIGNIFICANCE),
            interval_together: probability(runs, all_runs, joint_significance),
            expected,
            is_untested: false,
        }
    }

    /// Whether the theoretical probability lies within `interval_together`.
    pub fn is_as_expected(&self) -> bool {
        self.interval_together.contains(self.expected)
    }
}

/// The probability below which a depth that never occurred is not reported.
pub const EXPECTED_MIN: f64 = 1e-3;
/// The probability below which terms of the theoretical mean are omitted.
const MEAN_TERM_MIN: f64 = 1e-12;
