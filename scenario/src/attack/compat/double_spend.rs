//! The released grid of double spends with a secret branch of work.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::Watch;
use crate::attack::case::{PARTS, parts};
use crate::attack::depth::ReorgDepth;
use crate::attack::double_spend::{BEHIND_MAX, BLOCKS_MAX, DELAY_MAX, MODEL, depths};
use crate::attack::{Case, Finding, Findings, GridProgress, Study, theory};
use crate::private_mining::Wait;
use crate::stats::Interval;

/// The parameters of the simulation: each share is combined with each number of confirmations and
/// each delay.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct DoubleSpendGrid {
    /// The attacker's shares of the total hash power, at least 0 and below 1. They are rounded to
    /// millionths.
    pub shares: Vec<f64>,
    /// Numbers of confirmations after which the merchant delivers, from 1 (the block with the
    /// payment) to [`BLOCKS_MAX`].
    pub confirmations: Vec<u64>,
    /// The times that an honest block takes to reach the other honest miners and the merchant, from
    /// 0 to [`DELAY_MAX`], in block times of the total hash power. At 0, a single replica
    /// represents the honest miners and the merchant.
    pub delays: Vec<f64>,
    /// The length of the attacker's private branch when the merchant is paid, in blocks; at most
    /// [`BLOCKS_MAX`].
    pub in_hand: u64,
    /// How honest blocks are timed until the payment has its confirmations. With a delay, this must
    /// be [`Wait::Raced`].
    pub wait: Wait,
    /// After delivery, the attacker gives up when its branch is this many blocks behind: from 1 to
    /// [`BEHIND_MAX`].
    pub behind_max: u64,
    /// The minimum number of runs per cell; above 0.
    pub runs_min: u64,
    /// The maximum number of runs per cell, up to [`RUNS_MAX`]. A cell gets as many runs as are
    /// needed to expect [`SUCCESSES_MIN`](crate::attack::SUCCESSES_MIN) successes, but at least
    /// `runs_min`. If it would need more than the maximum, it gets `runs_min` runs and is marked as
    /// untested.
    pub runs_max: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

impl Default for DoubleSpendGrid {
    fn default() -> Self {
        Self {
            // Nakamoto 2008, section 11, has 0.1 and 0.3; Rosenfeld 2014, table 1, continues to one
            // half.
            shares: vec![0.1, 0.2, 0.3, 0.4],
            confirmations: (1..=6).collect(),
            // As in both papers.
            delays: vec![0.0],
            // Rosenfeld 2014, section 4: one block is mined before the attack begins.
            in_hand: 1,
            wait: Wait::Raced,
            // With a share of 0.3, the probability of catching up from this deficit is about one in
            // ten thousand.
            behind_max: 10,
            runs_min: 2_000,
            runs_max: 50_000,
            seed: 1,
        }
    }
}

/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 10_000_000;

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum DoubleSpendGridError {
    /// `behind_max` is out of range.
    #[error(
        "invalid deficit of {got} blocks at which the attacker gives up: expected 1 to \
         {BEHIND_MAX}"
    )]
    Behind {
        /// The rejected value.
        got: u64,
    },
    /// A number of confirmations is out of range.
    #[error("invalid number of confirmations {got}: expected 1 to {BLOCKS_MAX}")]
    Confirmations {
        /// The rejected value.
        got: u64,
    },
    /// A delay is out of range.
    #[error("invalid delay of {got} block times: expected 0 to {DELAY_MAX}")]
    Delay {
        /// The rejected value.
        got: f64,
    },
    /// A list of parameters is empty.
    #[error("empty grid: expected at least one share, one number of confirmations and one delay")]
    Empty,
    /// A delay is combined with [`Wait::Held`].
    #[error(
        "delays cannot be combined with blocks at fixed times: use `raced` or remove the delays"
    )]
    Held,
    /// `in_hand` is too large.
    #[error("too many blocks mined in advance: got {got}, expected at most {BLOCKS_MAX}")]
    InHand {
        /// The rejected value.
        got: u64,
    },
    /// The minimum or maximum number of runs is out of range, or the minimum exceeds the maximum.
    #[error(
        "invalid number of runs per cell, {min} to {max}: expected 1 to {RUNS_MAX}, with the \
         minimum first"
    )]
    Runs {
        /// The minimum.
        min: u64,
        /// The maximum.
        max: u64,
    },
    /// A share is out of range.
    #[error("invalid attacker's share of the hash power, {got}: expected at least 0 and below 1")]
    Share {
        /// The rejected value.
        got: f64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct DoubleSpendGridReport {
    /// The simulated grid.
    pub grid: DoubleSpendGrid,
    /// The cells, ordered by share, then confirmations, then delay.
    pub cells: Vec<DoubleSpendCell>,
    /// The total number of runs.
    pub runs: u64,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// The number of cells with enough expected successes to test.
    pub cells_tested: u64,
    /// Whether all tested cells agree with theory, at 99 per cent confidence for all of them
    /// together. False if no cell was tested.
    pub is_as_expected: bool,
}

/// The results for one combination of parameters.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct DoubleSpendCell {
    /// The attacker's share of the total hash power.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The delay of honest blocks, in block times.
    pub delay: f64,
    /// The number of runs.
    pub runs: u64,
    /// The number of runs in which the merchant's replica reversed the payment and confirmed the
    /// conflicting one.
    pub successes: u64,
    /// The success rate; 0 without runs.
    pub success: f64,
    /// The 99 per cent confidence interval of the probability, for this cell alone (Clopper and
    /// Pearson).
    pub interval: Interval,
    /// The confidence interval at 99 per cent for all tested cells together (Bonferroni).
    pub interval_together: Interval,
    /// The theoretical success probability with this delay if the attacker gives up at the grid's
    /// `behind_max` ([`theory::success`], [`theory::success_with_delay`]).
    pub expected: f64,
    /// The theoretical success probability without a delay if the attacker never gives up
    /// ([`theory::success_without_end`]). With one block mined in advance, this is Rosenfeld's
    /// value or, for [`Wait::Held`], Nakamoto's.
    pub expected_without_end: f64,
    /// Whether fewer than [`SUCCESSES_MIN`](crate::attack::SUCCESSES_MIN) successes were expected.
    /// Such a cell is not compared with theory.
    pub is_untested: bool,
    /// The number of successful runs by the number of blocks that the merchant's replica
    /// disconnected.
    pub depths: BTreeMap<u64, u64>,
    /// The mean number of disconnected blocks in successful runs; `None` without a success.
    pub depth_mean: Option<f64>,
    /// The mean number of blocks found by the attacker per run, including those mined in advance:
    /// the cost of an attempt in work.
    pub attacker_blocks_mean: f64,
    /// The attacker's blocks in failed runs, divided by the number of all runs. These blocks earn
    /// no reward.
    pub attacker_blocks_lost_mean: f64,
    /// The mean number of honest blocks per run.
    pub honest_blocks_mean: f64,
    /// The mean number of stale honest blocks per run, caused by the delay.
    pub honest_blocks_stale_mean: f64,
    /// The mean duration of a run, from the first block mined in advance to the end. In seconds of
    /// virtual time, with a block every ten minutes.
    pub seconds_mean: f64,
}

impl DoubleSpendCell {
    /// Whether the theoretical probability lies within `interval_together`.
    pub fn is_as_expected(&self) -> bool {
        self.interval_together.contains(self.expected)
    }
}

impl DoubleSpendGridReport {
    /// Returns how often the merchant's replica disconnected at least d blocks in a cell, for each
    /// d from the number of confirmations, and compares it with [`theory::depths`]. The joint
    /// intervals hold at 99 per cent for all depths of this cell. The result is empty for a cell
    /// with a delay, for which theory does not predict depths.
    pub fn depths(&self, cell: &DoubleSpendCell) -> Vec<ReorgDepth> {
        let case = Case {
            share: cell.share,
            confirmations: cell.confirmations,
            delay: cell.delay,
            ..self.grid.case()
        };
        depths(&case, cell.runs, &cell.depths)
    }
}

impl DoubleSpendGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        mut watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<DoubleSpendGridReport, DoubleSpendGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, &mut watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, DoubleSpendGridError> {
        self.check()?;
        Ok(Study::new(&MODEL, self.case(), self.runs_min..=self.runs_max, self.seed)
            .over(&self.shares, |case, share| case.share = share)
            .over(&self.confirmations, |case, count| case.confirmations = count)
            .over(&self.delays, |case, delay| case.delay = delay))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> DoubleSpendGridReport {
        let cells: Vec<DoubleSpendCell> = findings.cells.iter().map(cell).collect();
        let tested = || cells.iter().filter(|cell| !cell.is_untested);
        let cells_tested = tested().count() as u64;
        DoubleSpendGridReport {
            grid: self.clone(),
            runs: findings.runs(),
            is_complete: findings.is_complete,
            cells_tested,
            is_as_expected: cells_tested > 0 && tested().all(DoubleSpendCell::is_as_expected),
            cells,
        }
    }

    /// What all cells have in common.
    fn case(&self) -> Case {
        Case { in_hand: self.in_hand, wait: self.wait, give_up: self.behind_max, ..Case::default() }
    }

    fn check(&self) -> Result<(), DoubleSpendGridError> {
        if self.shares.is_empty() || self.confirmations.is_empty() || self.delays.is_empty() {
            return Err(DoubleSpendGridError::Empty);
        }
        if let Some(&got) =
            self.shares.iter().find(|share| !(0.0..1.0).contains(*share) || parts(**share) == PARTS)
        {
            return Err(DoubleSpendGridError::Share { got });
        }
        if let Some(&got) =
            self.confirmations.iter().find(|number| !(1..=BLOCKS_MAX).contains(*number))
        {
            return Err(DoubleSpendGridError::Confirmations { got });
        }
        if let Some(&got) = self.delays.iter().find(|delay| !(0.0..=DELAY_MAX).contains(*delay)) {
            return Err(DoubleSpendGridError::Delay { got });
        }
        if self.wait == Wait::Held && self.delays.iter().any(|delay| *delay > 0.0) {
            return Err(DoubleSpendGridError::Held);
        }
        if self.in_hand > BLOCKS_MAX {
            return Err(DoubleSpendGridError::InHand { got: self.in_hand });
        }
        if !(1..=BEHIND_MAX).contains(&self.behind_max) {
            return Err(DoubleSpendGridError::Behind { got: self.behind_max });
        }
        if self.runs_min == 0 || self.runs_min > self.runs_max || self.runs_max > RUNS_MAX {
            return Err(DoubleSpendGridError::Runs { min: self.runs_min, max: self.runs_max });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> DoubleSpendCell {
    let Finding { case, tally, .. } = found;
    let expected = found.expected.expect("a race always has a theory");
    DoubleSpendCell {
        share: case.rounded_share(),
        confirmations: case.confirmations,
        delay: case.delay,
        runs: found.runs,
        successes: tally.successes(),
        success: found.value,
        interval: found.interval,
        interval_together: found.interval_together,
        expected,
        expected_without_end: theory::success_without_end(&case.duel()),
        is_untested: found.is_untested || expected == 0.0,
        depths: tally.depths.clone(),
        depth_mean: tally.depth_mean(),
        attacker_blocks_mean: tally.mean(tally.attacker_blocks),
        attacker_blocks_lost_mean: tally.mean(tally.attacker_blocks_lost),
        honest_blocks_mean: tally.mean(tally.honest_blocks),
        honest_blocks_stale_mean: tally.mean(tally.honest_blocks_stale),
        seconds_mean: tally.duration.as_secs_f64() / found.runs.max(1) as f64,
    }
}

/// The old name of [`DoubleSpendGrid`].
#[deprecated(note = "renamed to `DoubleSpendGrid`")]
#[doc(hidden)]
pub type Grid = DoubleSpendGrid;
/// The old name of [`DoubleSpendGridError`].
#[deprecated(note = "renamed to `DoubleSpendGridError`")]
#[doc(hidden)]
pub type GridError = DoubleSpendGridError;
/// The old name of [`DoubleSpendGridReport`].
#[deprecated(note = "renamed to `DoubleSpendGridReport`")]
#[doc(hidden)]
pub type Report = DoubleSpendGridReport;
/// The old name of [`DoubleSpendCell`].
#[deprecated(note = "renamed to `DoubleSpendCell`")]
#[doc(hidden)]
pub type Cell = DoubleSpendCell;

impl DoubleSpendGrid {
    /// The old name of [`DoubleSpendGrid::run`].
    #[deprecated(note = "renamed to `run`")]
    #[doc(hidden)]
    pub fn fight(
        &self,
        threads: usize,
        watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<DoubleSpendGridReport, DoubleSpendGridError> {
        self.run(threads, watch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small() -> DoubleSpendGrid {
        DoubleSpendGrid {
            shares: vec![0.0, 0.2, 0.6],
            confirmations: vec![1, 3],
            behind_max: 3,
            runs_min: 100,
            runs_max: 1_000,
            ..DoubleSpendGrid::default()
        }
    }

    fn run(grid: &DoubleSpendGrid, threads: usize) -> DoubleSpendGridReport {
        grid.run(threads, |_| Watch::GoOn).expect("the grid is valid")
    }

    #[test]
    fn the_report_depends_on_the_seed_but_not_on_the_number_of_threads() {
        let report = run(&small(), 1);
        assert_eq!(run(&small(), 3), report);
        let other = run(&DoubleSpendGrid { seed: 2, ..small() }, 3);
        assert!(
            other.cells.iter().zip(&report.cells).any(|(other, one)| other.depths != one.depths)
        );
    }

    #[test]
    fn a_cell_does_not_depend_on_the_rest_of_the_grid() {
        let alone =
            run(&DoubleSpendGrid { shares: vec![0.6], confirmations: vec![3], ..small() }, 2);
        let full = run(&small(), 2);
        let DoubleSpendCell { depths, attacker_blocks_mean, .. } = &full.cells[5];
        assert_eq!(
            (&alone.cells[0].depths, &alone.cells[0].attacker_blocks_mean),
            (depths, attacker_blocks_mean)
        );
    }

    #[test]
    fn cells_get_enough_runs_for_a_hundred_expected_successes_or_are_untested() {
        let report = run(&small(), 2);
        let runs: Vec<(f64, u64, u64, bool)> = report
            .cells
            .iter()
            .map(|cell| (cell.share, cell.confirmations, cell.runs, cell.is_untested))
            .collect();
        let expected = |index: usize| (100.0 / report.cells[index].expected).ceil() as u64;
        assert_eq!(
            runs,
            [
                (0.0, 1, 100, true),
                (0.0, 3, 100, true),
                (0.2, 1, expected(2), false),
                (0.2, 3, expected(3), false),
                (0.6, 1, expected(4), false),
                (0.6, 3, expected(5), false),
            ]
        );
        assert_eq!(report.cells_tested, 4);
        assert_eq!(report.runs, runs.iter().map(|cell| cell.2).sum::<u64>());
        assert!(report.is_complete);
    }

    #[test]
    fn the_block_counts_of_a_cell_are_consistent() {
        let report = run(&small(), 2);
        for cell in &report.cells {
            assert_eq!(cell.depths.values().sum::<u64>(), cell.successes);
            assert!(cell.depths.keys().all(|depth| *depth >= cell.confirmations), "{cell:?}");
            assert!(cell.attacker_blocks_lost_mean <= cell.attacker_blocks_mean, "{cell:?}");
            assert!(cell.honest_blocks_mean >= cell.confirmations as f64, "{cell:?}");
            assert!(cell.interval_together.contains(cell.interval.low), "{cell:?}");
        }
        // Without hash power, the attacker loses the block that it mined in advance, and no block
        // is dropped.
        let DoubleSpendCell {
            successes,
            depth_mean,
            attacker_blocks_mean,
            attacker_blocks_lost_mean,
            ..
        } = report.cells[1];
        assert_eq!(
            (successes, depth_mean, attacker_blocks_mean, attacker_blocks_lost_mean),
            (0, None, 1.0, 1.0)
        );
        // The attacker, one block ahead at the start, is three behind after four honest blocks.
        assert_eq!(report.cells[1].honest_blocks_mean, 4.0);
    }

    #[test]
    fn a_longer_delay_makes_more_double_spends_succeed() {
        let grid = DoubleSpendGrid {
            shares: vec![0.3],
            confirmations: vec![3],
            delays: vec![0.0, 0.1, 0.5],
            ..small()
        };
        let [none, short, long] = &run(&grid, 2).cells[..] else { panic!("expected three cells") };
        assert_eq!([none.delay, short.delay, long.delay], [0.0, 0.1, 0.5]);
        assert!(none.expected < short.expected && short.expected < long.expected);
        assert!(none.success < long.success, "{} {}", none.success, long.success);
        assert_eq!(none.honest_blocks_stale_mean, 0.0);
        assert!(0.0 < short.honest_blocks_stale_mean, "{short:?}");
        assert!(short.honest_blocks_stale_mean < long.honest_blocks_stale_mean, "{long:?}");
        assert_eq!(none.expected_without_end, long.expected_without_end);
    }

    #[test]
    fn reorganisation_depths_agree_with_theory() {
        let report = run(
            &DoubleSpendGrid {
                shares: vec![0.4],
                confirmations: vec![2],
                runs_min: 2_100,
                runs_max: 2_100,
                ..small()
            },
            2,
        );
        let depths = report.depths(&report.cells[0]);
        assert!(
            depths.iter().filter(|depth| !depth.is_untested).all(ReorgDepth::is_as_expected),
            "{depths:#?}"
        );
        assert_eq!((depths[0].depth, depths[0].runs), (2, report.cells[0].successes));
        assert!(depths.iter().filter(|depth| !depth.is_untested).count() >= 3, "{depths:#?}");
        assert!(
            !depths[0].interval_together.contains(depths[1].expected),
            "the sample must separate the depths"
        );
        let delayed = DoubleSpendGrid { delays: vec![0.5], ..small() };
        let report = run(&delayed, 2);
        assert_eq!(report.depths(&report.cells[2]), []);
    }

    #[test]
    fn progress_is_monotonic_and_an_early_stop_returns_the_first_runs() {
        let mut seen = Vec::new();
        let full = small().run(2, |progress| {
            seen.push(progress);
            Watch::GoOn
        });
        let full = full.expect("the grid is valid");
        let last = seen.last().expect("progress was reported");
        assert_eq!(
            (last.cells_done, last.cells, last.runs_done, last.runs),
            (6, 6, full.runs, full.runs)
        );
        assert!(seen.is_sorted_by_key(|progress| (progress.runs_done, progress.cells_done)));

        let stop = |progress: GridProgress| {
            if progress.cells_done == 1 { Watch::Stop } else { Watch::GoOn }
        };
        let stopped = small().run(2, stop).expect("the grid is valid");
        assert!(!stopped.is_complete);
        assert_eq!(
            stopped.cells[0],
            DoubleSpendCell {
                interval_together: stopped.cells[0].interval_together,
                ..full.cells[0].clone()
            }
        );
        assert_eq!((stopped.runs, stopped.cells[5].runs), (100, 0));
        assert_eq!(stopped.cells[5].interval, Interval { low: 0.0, high: 1.0 });
    }

    #[test]
    fn the_json_field_names_of_a_report_are_stable() {
        let report = serde_json::to_value(run(&small(), 2)).expect("a report can be serialised");
        let names = |value: &serde_json::Value| {
            value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>()
        };
        assert_eq!(
            names(&report),
            ["cells", "cells_tested", "grid", "is_as_expected", "is_complete", "runs"]
        );
        assert_eq!(
            names(&report["grid"]),
            [
                "behind_max",
                "confirmations",
                "delays",
                "in_hand",
                "runs_max",
                "runs_min",
                "seed",
                "shares",
                "wait"
            ]
        );
        assert_eq!(report["grid"]["wait"], "raced");
        let cell = &report["cells"][5];
        assert_eq!(
            names(cell),
            [
                "attacker_blocks_lost_mean",
                "attacker_blocks_mean",
                "confirmations",
                "delay",
                "depth_mean",
                "depths",
                "expected",
                "expected_without_end",
                "honest_blocks_mean",
                "honest_blocks_stale_mean",
                "interval",
                "interval_together",
                "is_untested",
                "runs",
                "seconds_mean",
                "share",
                "success",
                "successes"
            ]
        );
        assert_eq!(names(&cell["interval"]), ["high", "low"]);
        assert!(names(&cell["depths"]).contains(&"3".to_string()), "{cell}");
        assert!(
            report["cells"][0]["depth_mean"].is_null(),
            "an attacker without hash power must replace no blocks"
        );
    }

    #[test]
    fn an_invalid_grid_is_rejected_with_the_reason() {
        let refused = |grid: DoubleSpendGrid| {
            grid.run(1, |_| Watch::Stop).expect_err("the grid is invalid").to_string()
        };
        for share in [-0.1, 1.0, 0.999_999_9, f64::NAN] {
            assert!(
                refused(DoubleSpendGrid { shares: vec![share], ..small() }).contains("share"),
                "{share}"
            );
        }
        for grid in [
            DoubleSpendGrid { shares: vec![], ..small() },
            DoubleSpendGrid { confirmations: vec![], ..small() },
            DoubleSpendGrid { delays: vec![], ..small() },
        ] {
            assert_eq!(refused(grid), DoubleSpendGridError::Empty.to_string());
        }
        for got in [-0.1, 1.1] {
            assert_eq!(
                refused(DoubleSpendGrid { delays: vec![0.0, got], ..small() }),
                DoubleSpendGridError::Delay { got }.to_string()
            );
        }
        let held = DoubleSpendGrid { wait: Wait::Held, delays: vec![0.0, 0.1], ..small() };
        assert_eq!(refused(held), DoubleSpendGridError::Held.to_string());
        for got in [0, BLOCKS_MAX + 1] {
            let grid = DoubleSpendGrid { confirmations: vec![got], ..small() };
            assert_eq!(refused(grid), DoubleSpendGridError::Confirmations { got }.to_string());
        }
        for got in [0, BEHIND_MAX + 1] {
            assert_eq!(
                refused(DoubleSpendGrid { behind_max: got, ..small() }),
                DoubleSpendGridError::Behind { got }.to_string()
            );
        }
        let got = BLOCKS_MAX + 1;
        assert_eq!(
            refused(DoubleSpendGrid { in_hand: got, ..small() }),
            DoubleSpendGridError::InHand { got }.to_string()
        );
        for (min, max) in [(0, 1), (2, 1), (1, RUNS_MAX + 1)] {
            let grid = DoubleSpendGrid { runs_min: min, runs_max: max, ..small() };
            assert_eq!(refused(grid), DoubleSpendGridError::Runs { min, max }.to_string());
        }
    }
}
