//! The released grid of double spends with a secret branch of stake.

use serde::Serialize;

use crate::Watch;
use crate::attack::stake::{BEHIND_MAX, Branches, CONFIRMATIONS_MAX, MODEL, SHARE_MIN};
use crate::attack::{Case, Finding, Findings, GridProgress, Study};
use crate::stats::Interval;

/// The parameters of the simulation. All combinations of the lists are simulated.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct StakeAttackGrid {
    /// The attacker's shares of the total stake, from 0.01 to 0.99. They are rounded to millionths.
    pub shares: Vec<f64>,
    /// Numbers of confirmations after which the merchant delivers, from 1 (the block with the
    /// payment) to [`CONFIRMATIONS_MAX`].
    pub confirmations: Vec<u64>,
    /// The branches on which the attacker mints.
    pub branches: Vec<Branches>,
    /// Whether Slasher is on, which destroys the stake of a wallet that signs two headers of the
    /// same height.
    pub slashers: Vec<bool>,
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

impl Default for StakeAttackGrid {
    fn default() -> Self {
        Self {
            // Two minorities and a majority.
            shares: vec![0.3, 0.4, 0.6],
            confirmations: vec![1, 3, 6],
            branches: vec![Branches::Secret, Branches::Both],
            slashers: vec![true, false],
            // As for proof of work.
            behind_max: 10,
            runs_min: 500,
            runs_max: 5_000,
            seed: 1,
        }
    }
}

/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 1_000_000;

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum StakeAttackGridError {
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
    #[error("invalid number of confirmations {got}: expected 1 to {CONFIRMATIONS_MAX}")]
    Confirmations {
        /// The rejected value.
        got: u64,
    },
    /// A list of parameters is empty.
    #[error(
        "empty grid: expected at least one share, one number of confirmations, one choice of \
         branches and one Slasher setting"
    )]
    Empty,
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
    #[error(
        "invalid attacker's share of the stake, {got}: expected 0.01 to 0.99, because a smaller \
         stake takes days of virtual time to mint a block"
    )]
    Share {
        /// The rejected value.
        got: f64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct StakeAttackGridReport {
    /// The simulated grid.
    pub grid: StakeAttackGrid,
    /// The cells, ordered by share, then confirmations, branches and Slasher.
    pub cells: Vec<StakeAttackCell>,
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
pub struct StakeAttackCell {
    /// The attacker's share of the total stake.
    pub share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The branches on which the attacker minted.
    pub branches: Branches,
    /// Whether Slasher was on.
    pub slasher: bool,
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
    /// The theoretical success probability.
    pub expected: f64,
    /// Whether fewer than [`SUCCESSES_MIN`](crate::attack::SUCCESSES_MIN) successes were expected.
    /// Such a cell is not compared with theory.
    pub is_untested: bool,
    /// The number of runs after which the attacker had lost its stake. All of them are successes.
    pub stakes_lost: u64,
    /// The mean number of blocks per run that pay the attacker in the merchant's final chain.
    pub blocks_paid_mean: f64,
}

impl StakeAttackCell {
    /// Whether the theoretical probability lies within `interval_together`.
    pub fn is_as_expected(&self) -> bool {
        self.interval_together.contains(self.expected)
    }
}

impl StakeAttackGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        mut watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<StakeAttackGridReport, StakeAttackGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, &mut watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, StakeAttackGridError> {
        self.check()?;
        let case = Case { give_up: self.behind_max, ..Case::default() };
        Ok(Study::new(&MODEL, case, self.runs_min..=self.runs_max, self.seed)
            .over(&self.shares, |case, share| case.share = share)
            .over(&self.confirmations, |case, count| case.confirmations = count)
            .over(&self.branches, |case, branches| case.branches = branches)
            .over(&self.slashers, |case, slasher| case.slasher = slasher))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> StakeAttackGridReport {
        StakeAttackGridReport {
            grid: self.clone(),
            cells: findings.cells.iter().map(cell).collect(),
            runs: findings.runs(),
            is_complete: findings.is_complete,
            cells_tested: findings.cells_tested(),
            is_as_expected: findings.is_as_expected(),
        }
    }

    fn check(&self) -> Result<(), StakeAttackGridError> {
        let Self { shares, confirmations, branches, slashers, behind_max, .. } = self;
        if shares.is_empty()
            || confirmations.is_empty()
            || branches.is_empty()
            || slashers.is_empty()
        {
            return Err(StakeAttackGridError::Empty);
        }
        if let Some(&got) =
            shares.iter().find(|share| !(SHARE_MIN..=1.0 - SHARE_MIN).contains(*share))
        {
            return Err(StakeAttackGridError::Share { got });
        }
        if let Some(&got) =
            confirmations.iter().find(|number| !(1..=CONFIRMATIONS_MAX).contains(*number))
        {
            return Err(StakeAttackGridError::Confirmations { got });
        }
        if !(1..=BEHIND_MAX).contains(behind_max) {
            return Err(StakeAttackGridError::Behind { got: *behind_max });
        }
        if self.runs_min == 0 || self.runs_min > self.runs_max || self.runs_max > RUNS_MAX {
            return Err(StakeAttackGridError::Runs { min: self.runs_min, max: self.runs_max });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> StakeAttackCell {
    let Finding { case, tally, .. } = found;
    StakeAttackCell {
        share: case.rounded_share(),
        confirmations: case.confirmations,
        branches: case.branches,
        slasher: case.slasher,
        runs: found.runs,
        successes: tally.successes(),
        success: found.value,
        interval: found.interval,
        interval_together: found.interval_together,
        expected: found.expected.expect("a race always has a theory"),
        is_untested: found.is_untested,
        stakes_lost: tally.culprits,
        blocks_paid_mean: tally.mean(tally.attacker_blocks_paid),
    }
}

/// The old name of [`StakeAttackGrid`].
#[deprecated(note = "renamed to `StakeAttackGrid`")]
#[doc(hidden)]
pub type Grid = StakeAttackGrid;
/// The old name of [`StakeAttackGridError`].
#[deprecated(note = "renamed to `StakeAttackGridError`")]
#[doc(hidden)]
pub type GridError = StakeAttackGridError;
/// The old name of [`StakeAttackGridReport`].
#[deprecated(note = "renamed to `StakeAttackGridReport`")]
#[doc(hidden)]
pub type Report = StakeAttackGridReport;
/// The old name of [`StakeAttackCell`].
#[deprecated(note = "renamed to `StakeAttackCell`")]
#[doc(hidden)]
pub type Cell = StakeAttackCell;

impl StakeAttackGrid {
    /// The old name of [`StakeAttackGrid::run`].
    #[deprecated(note = "renamed to `run`")]
    #[doc(hidden)]
    pub fn fight(
        &self,
        threads: usize,
        watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<StakeAttackGridReport, StakeAttackGridError> {
        self.run(threads, watch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small() -> StakeAttackGrid {
        StakeAttackGrid {
            shares: vec![0.4, 0.6],
            confirmations: vec![2],
            runs_min: 100,
            runs_max: 1_000,
            ..StakeAttackGrid::default()
        }
    }

    fn run(grid: &StakeAttackGrid, threads: usize) -> StakeAttackGridReport {
        grid.run(threads, |_| Watch::GoOn).expect("the grid is valid")
    }

    #[test]
    fn minting_on_both_branches_succeeds_less_often_and_costs_the_stake_under_slasher() {
        let report = run(&small(), 2);
        assert!(
            report.is_complete && report.is_as_expected && report.cells_tested == 8,
            "{report:#?}"
        );
        for cells in report.cells.chunks(4) {
            let [secret, secret_no_slasher, both, both_no_slasher] = cells else {
                panic!("expected four cells per share")
            };
            assert_eq!((secret.branches, secret.slasher), (Branches::Secret, true));
            assert_eq!(
                (both_no_slasher.branches, both_no_slasher.slasher),
                (Branches::Both, false)
            );
            assert_eq!(
                (secret.stakes_lost, secret_no_slasher.stakes_lost, both_no_slasher.stakes_lost),
                (0, 0, 0)
            );
            assert!(
                both.stakes_lost > both.successes / 2 && both.stakes_lost <= both.successes,
                "{both:?}"
            );
            assert!(both.expected < secret.expected && both.success < secret.success, "{both:?}");
        }
    }

    #[test]
    fn the_report_depends_on_the_seed_but_not_on_the_number_of_threads() {
        let grid = StakeAttackGrid { shares: vec![0.6], runs_min: 70, ..small() };
        let report = run(&grid, 1);
        assert_eq!(run(&grid, 3), report);
        assert_ne!(run(&StakeAttackGrid { seed: 2, ..grid }, 3).cells, report.cells);
    }

    #[test]
    fn an_invalid_grid_is_rejected_with_the_reason() {
        let refused =
            |grid: StakeAttackGrid| grid.run(1, |_| Watch::Stop).expect_err("the grid is invalid");
        for got in [-0.1, 0.0, 1.0] {
            assert_eq!(
                refused(StakeAttackGrid { shares: vec![got], ..small() }),
                StakeAttackGridError::Share { got }
            );
        }
        for got in [0, CONFIRMATIONS_MAX + 1] {
            assert_eq!(
                refused(StakeAttackGrid { confirmations: vec![got], ..small() }),
                StakeAttackGridError::Confirmations { got }
            );
        }
        for got in [0, BEHIND_MAX + 1] {
            assert_eq!(
                refused(StakeAttackGrid { behind_max: got, ..small() }),
                StakeAttackGridError::Behind { got }
            );
        }
        for (min, max) in [(0, 1), (2, 1), (1, RUNS_MAX + 1)] {
            assert_eq!(
                refused(StakeAttackGrid { runs_min: min, runs_max: max, ..small() }),
                StakeAttackGridError::Runs { min, max }
            );
        }
        assert_eq!(
            refused(StakeAttackGrid { slashers: vec![], ..small() }),
            StakeAttackGridError::Empty
        );
    }

    #[test]
    fn the_json_field_names_of_a_report_are_stable() {
        let report =
            run(&StakeAttackGrid { shares: vec![0.6], runs_min: 10, runs_max: 10, ..small() }, 2);
        let report = serde_json::to_value(report).expect("a report can be serialised");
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
                "branches",
                "confirmations",
                "runs_max",
                "runs_min",
                "seed",
                "shares",
                "slashers"
            ]
        );
        assert_eq!(
            names(&report["cells"][0]),
            [
                "blocks_paid_mean",
                "branches",
                "confirmations",
                "expected",
                "interval",
                "interval_together",
                "is_untested",
                "runs",
                "share",
                "slasher",
                "stakes_lost",
                "success",
                "successes"
            ]
        );
        assert_eq!(
            (&report["cells"][0]["branches"], &report["cells"][0]["slasher"]),
            (&"secret".into(), &true.into())
        );
    }
}
