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

use std::sync::Arc;

use serde::Serialize;
use synod_consensus::Chain;
use synod_machine::{PeerId, Rng, Time};

use super::case::{Case, PARTS, Parameter};
use super::model::{Measure, Model, Prepared};
use super::tally::{SUCCESSES_MIN, Tally};
use super::{Finding, Findings, GridProgress, SIGNIFICANCE, Study, theory};
use crate::Watch;
use crate::direct_replica::{BLOCK_TIME, DirectReplica, chain, exchange_chains, race};
use crate::stats::{Interval, probability};

pub(super) const MODEL: Model = Model {
    name: "partition",
    about: "Two sides mine apart, and the one with less work loses its blocks.",
    // Every run counts, by its depth. A report compares each depth with theory.
    measure: Measure::Success,
    parameters: &[Parameter::SPAN.within(0.0, SPAN_MAX), Parameter::SHARE.within(0.0, 1.0)],
    figures: &[
        ("depth_mean", |_, tally| tally.depth_mean()),
        ("depth_theory", |case, _| Some(expected_mean(case))),
    ],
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

/// The parameters of the simulation: each share is combined with each duration.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PartitionGrid {
    /// The shares of the total hash power in one of the two parts, from 0 to 1. They are rounded to
    /// millionths.
    pub shares: Vec<f64>,
    /// The durations of the partition, from 0 to [`SPAN_MAX`], in block times of the total hash
    /// power.
    pub spans: Vec<f64>,
    /// The number of runs per cell, from 1 to [`RUNS_MAX`].
    pub runs: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

/// The maximum duration of a partition, in block times. With ten-minute blocks, this is about 33
/// hours.
pub const SPAN_MAX: f64 = 200.0;
/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 10_000_000;

impl Default for PartitionGrid {
    fn default() -> Self {
        // Equal parts give the deepest reorganisations. With ten-minute blocks, the durations are
        // 20 minutes, 2 hours and 8 hours.
        Self { shares: vec![0.2, 0.5], spans: vec![2.0, 12.0, 48.0], runs: 5_000, seed: 1 }
    }
}

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum PartitionGridError {
    /// A list of parameters is empty.
    #[error("empty grid: expected at least one share and one duration")]
    Empty,
    /// The number of runs per cell is out of range.
    #[error("invalid number of runs per cell, {got}: expected 1 to {RUNS_MAX}")]
    Runs {
        /// The rejected value.
        got: u64,
    },
    /// A share is out of range.
    #[error("invalid share of the hash power in one part, {got}: expected 0 to 1")]
    Share {
        /// The rejected value.
        got: f64,
    },
    /// A duration is out of range.
    #[error("invalid partition of {got} block times: expected 0 to {SPAN_MAX}")]
    Span {
        /// The rejected value.
        got: f64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PartitionGridReport {
    /// The simulated grid.
    pub grid: PartitionGrid,
    /// The cells, ordered by share, then duration.
    pub cells: Vec<PartitionCell>,
    /// The total number of runs.
    pub runs: u64,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// The number of depths, over all cells, with enough expected occurrences to test.
    pub depths_tested: u64,
    /// Whether all tested depths agree with theory, at 99 per cent confidence for all of them
    /// together. False if no depth was tested.
    pub is_as_expected: bool,
}

/// The results for one share and one duration.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PartitionCell {
    /// The share of the total hash power in one of the two parts.
    pub share: f64,
    /// The duration of the partition, in block times.
    pub span: f64,
    /// The number of completed runs.
    pub runs: u64,
    /// The depths from 1 up to the deepest that occurred or has a theoretical probability of at
    /// least [`EXPECTED_MIN`].
    pub depths: Vec<ReorgDepth>,
    /// The mean depth of the reorganisation, in blocks.
    pub depth_mean: f64,
    /// The theoretical mean depth.
    pub expected_mean: f64,
    /// The depth of the deepest reorganisation of all runs.
    pub depth_max: u64,
}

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
    /// Whether the theoretical probability lies within `interval_together`.
    pub fn is_as_expected(&self) -> bool {
        self.interval_together.contains(self.expected)
    }
}

impl PartitionGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        mut watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<PartitionGridReport, PartitionGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, &mut watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, PartitionGridError> {
        self.check()?;
        Ok(Study::new(&MODEL, Case::default(), self.runs..=self.runs, self.seed)
            .over(&self.shares, |case, share| case.share = share)
            .over(&self.spans, |case, span| case.span = span))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> PartitionGridReport {
        let tests = |found: &Finding| (1..).take_while(|it| self.tests(&found.case, *it)).count();
        let tests: usize = findings.cells.iter().map(tests).sum();
        let joint_significance = SIGNIFICANCE / tests.max(1) as f64;
        let cells: Vec<PartitionCell> =
            findings.cells.iter().map(|found| self.cell(found, joint_significance)).collect();
        let tested =
            || cells.iter().flat_map(|cell| &cell.depths).filter(|depth| !depth.is_untested);
        let depths_tested = tested().count() as u64;
        PartitionGridReport {
            grid: self.clone(),
            runs: findings.runs(),
            is_complete: findings.is_complete,
            depths_tested,
            is_as_expected: depths_tested > 0 && tested().all(ReorgDepth::is_as_expected),
            cells,
        }
    }

    fn check(&self) -> Result<(), PartitionGridError> {
        if self.shares.is_empty() || self.spans.is_empty() {
            return Err(PartitionGridError::Empty);
        }
        if let Some(&got) = self.shares.iter().find(|share| !(0.0..=1.0).contains(*share)) {
            return Err(PartitionGridError::Share { got });
        }
        if let Some(&got) = self.spans.iter().find(|span| !(0.0..=SPAN_MAX).contains(*span)) {
            return Err(PartitionGridError::Span { got });
        }
        if !(1..=RUNS_MAX).contains(&self.runs) {
            return Err(PartitionGridError::Runs { got: self.runs });
        }
        Ok(())
    }

    /// Whether a depth is expected often enough to be compared with theory.
    fn tests(&self, case: &Case, depth: u64) -> bool {
        expected(case, depth) * self.runs as f64 >= SUCCESSES_MIN
    }

    fn cell(&self, found: &Finding, joint_significance: f64) -> PartitionCell {
        let Finding { ref case, ref tally, runs, .. } = *found;
        let depth_max = tally.depths.keys().next_back().copied().unwrap_or_default();
        let reorg_depth = |depth: u64| {
            let count = tally.depths.range(depth..).map(|(_, count)| count).sum();
            let interval_together = probability(count, runs, joint_significance);
            let expected = expected(case, depth);
            ReorgDepth {
                depth,
                runs: count,
                probability: tally.mean(count),
                interval: probability(count, runs, SIGNIFICANCE),
                interval_together,
                expected,
                is_untested: !self.tests(case, depth)
                    || interval_together.is_too_wide_to_test(expected),
            }
        };
        let is_relevant =
            |depth: &u64| *depth <= depth_max || expected(case, *depth) >= EXPECTED_MIN;
        PartitionCell {
            share: case.rounded_share(),
            span: case.span,
            runs,
            depths: (1..).take_while(is_relevant).map(reorg_depth).collect(),
            depth_mean: tally.depth_mean().unwrap_or_default(),
            expected_mean: expected_mean(case),
            depth_max,
        }
    }
}

/// The probability below which a depth that never occurred is not reported.
pub const EXPECTED_MIN: f64 = 1e-3;
/// The probability below which terms of the theoretical mean are omitted.
const MEAN_TERM_MIN: f64 = 1e-12;

/// The old name of [`PartitionGrid`].
#[deprecated(note = "renamed to `PartitionGrid`")]
#[doc(hidden)]
pub type Grid = PartitionGrid;
/// The old name of [`PartitionGridError`].
#[deprecated(note = "renamed to `PartitionGridError`")]
#[doc(hidden)]
pub type GridError = PartitionGridError;
/// The old name of [`PartitionGridReport`].
#[deprecated(note = "renamed to `PartitionGridReport`")]
#[doc(hidden)]
pub type Report = PartitionGridReport;
/// The old name of [`PartitionCell`].
#[deprecated(note = "renamed to `PartitionCell`")]
#[doc(hidden)]
pub type Cell = PartitionCell;
/// The old name of [`ReorgDepth`].
#[deprecated(note = "renamed to `ReorgDepth`")]
#[doc(hidden)]
pub type Depth = ReorgDepth;

impl PartitionGrid {
    /// The old name of [`PartitionGrid::run`].
    #[deprecated(note = "renamed to `run`")]
    #[doc(hidden)]
    pub fn play(
        &self,
        threads: usize,
        watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<PartitionGridReport, PartitionGridError> {
        self.run(threads, watch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small() -> PartitionGrid {
        PartitionGrid {
            shares: vec![0.0, 0.3, 0.5],
            spans: vec![0.0, 4.0, 12.0],
            runs: 400,
            seed: 1,
        }
    }

    fn run(grid: &PartitionGrid, threads: usize) -> PartitionGridReport {
        grid.run(threads, |_| Watch::GoOn).expect("the grid is valid")
    }

    #[test]
    fn depths_agree_with_theory_and_grow_with_the_duration_of_the_partition() {
        let report = run(&small(), 2);
        assert!(report.is_complete && report.is_as_expected, "{report:#?}");
        assert!(report.depths_tested > 10, "{report:#?}");
        let means: Vec<f64> = report.cells.iter().map(|cell| cell.depth_mean).collect();
        assert_eq!(means[..3], [0.0; 3], "a part without hash power must find no blocks");
        assert_eq!(
            (means[3], means[6]),
            (0.0, 0.0),
            "a partition of no duration must have no blocks"
        );
        assert!(means[4] < means[5] && means[5] < means[8] && means[7] < means[8], "{means:?}");
        for cell in &report.cells {
            assert!((cell.depth_mean - cell.expected_mean).abs() < 0.5, "{cell:?}");
            assert!(
                cell.depths.is_sorted_by_key(|depth| std::cmp::Reverse(depth.runs)),
                "{cell:?}"
            );
            assert!(
                cell.depths.iter().filter(|depth| depth.runs > 0).count() as u64 == cell.depth_max,
                "{cell:?}"
            );
        }
    }

    #[test]
    fn the_report_depends_on_the_seed_but_not_on_the_number_of_threads() {
        let report = run(&small(), 1);
        assert_eq!(run(&small(), 3), report);
        assert_ne!(run(&PartitionGrid { seed: 2, ..small() }, 3).cells, report.cells);
    }

    #[test]
    fn an_invalid_grid_is_rejected_with_the_reason() {
        let refused =
            |grid: PartitionGrid| grid.run(1, |_| Watch::Stop).expect_err("the grid is invalid");
        assert_eq!(refused(PartitionGrid { shares: vec![], ..small() }), PartitionGridError::Empty);
        assert_eq!(refused(PartitionGrid { spans: vec![], ..small() }), PartitionGridError::Empty);
        for got in [-0.1, 1.1] {
            assert_eq!(
                refused(PartitionGrid { shares: vec![got], ..small() }),
                PartitionGridError::Share { got }
            );
        }
        for got in [-1.0, SPAN_MAX + 1.0] {
            assert_eq!(
                refused(PartitionGrid { spans: vec![got], ..small() }),
                PartitionGridError::Span { got }
            );
        }
        for got in [0, RUNS_MAX + 1] {
            assert_eq!(
                refused(PartitionGrid { runs: got, ..small() }),
                PartitionGridError::Runs { got }
            );
        }
    }

    #[test]
    fn the_json_field_names_of_a_report_are_stable() {
        let report = serde_json::to_value(run(&small(), 2)).expect("a report can be serialised");
        let names = |value: &serde_json::Value| {
            value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>()
        };
        assert_eq!(
            names(&report),
            ["cells", "depths_tested", "grid", "is_as_expected", "is_complete", "runs"]
        );
        assert_eq!(names(&report["grid"]), ["runs", "seed", "shares", "spans"]);
        let cell = &report["cells"][8];
        assert_eq!(
            names(cell),
            ["depth_max", "depth_mean", "depths", "expected_mean", "runs", "share", "span"]
        );
        assert_eq!(
            names(&cell["depths"][0]),
            [
                "depth",
                "expected",
                "interval",
                "interval_together",
                "is_untested",
                "probability",
                "runs"
            ]
        );
    }
}
