//! The released grid of partitions.

use serde::Serialize;

use crate::Watch;
use crate::attack::depth::{MODEL, ReorgDepth, SPAN_MAX, depths, expected_mean};
use crate::attack::{Case, Finding, Findings, GridProgress, Study};

/// The parameters of the simulation: each share is combined with each duration.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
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
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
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
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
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
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct PartitionCell {
    /// The share of the total hash power in one of the two parts.
    pub share: f64,
    /// The duration of the partition, in block times.
    pub span: f64,
    /// The number of completed runs.
    pub runs: u64,
    /// The depths from 1 up to the deepest that occurred or has a theoretical probability of at
    /// least [`EXPECTED_MIN`](crate::attack::depth::EXPECTED_MIN).
    pub depths: Vec<ReorgDepth>,
    /// The mean depth of the reorganisation, in blocks.
    pub depth_mean: f64,
    /// The theoretical mean depth.
    pub expected_mean: f64,
    /// The depth of the deepest reorganisation of all runs.
    pub depth_max: u64,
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
        let cells: Vec<PartitionCell> = (findings.cells.iter().zip(depths(findings)))
            .map(|(found, depths)| cell(found, depths))
            .collect();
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
}

fn cell(found: &Finding, depths: Vec<ReorgDepth>) -> PartitionCell {
    let Finding { case, tally, .. } = found;
    PartitionCell {
        share: case.rounded_share(),
        span: case.span,
        runs: found.runs,
        depths,
        depth_mean: tally.depth_mean().unwrap_or_default(),
        expected_mean: expected_mean(case),
        depth_max: tally.depth_max(),
    }
}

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
