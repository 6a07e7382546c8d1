//! The released grid of selfish mining.

use serde::Serialize;

use crate::Watch;
use crate::attack::selfish::{
    ALPHA_MAX, BLOCKS_MAX, MODEL, RUNS_MAX, Ties, main_blocks, rounded_gamma,
};
use crate::attack::theory::selfish_threshold;
use crate::attack::{Case, Finding, Findings, GridProgress, Study};
use crate::stats::Interval;

/// The parameters of the simulation: each α is combined with each γ.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct SelfishMiningGrid {
    /// The pool's shares of the total hash power, from 0 to [`ALPHA_MAX`]. They are rounded to
    /// millionths.
    pub alphas: Vec<f64>,
    /// The shares of the honest hash power that mine on the pool's block in a tie, from 0 to 1.
    /// They are rounded to millionths.
    pub gammas: Vec<f64>,
    /// The number of independent runs per cell, from 2 to [`RUNS_MAX`].
    pub runs: u64,
    /// The minimum number of blocks found per run, on all branches: from 1 to [`BLOCKS_MAX`].
    pub blocks: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

impl Default for SelfishMiningGrid {
    fn default() -> Self {
        Self {
            // Eyal and Sirer 2014, figure 2, covers 0 to one half, with γ = 0, 0.5 and 1.
            alphas: vec![0.1, 0.2, 0.25, 0.3, 1.0 / 3.0, 0.4, 0.45],
            gammas: vec![0.0, 0.5, 1.0],
            runs: 20,
            blocks: 2_000,
            seed: 1,
        }
    }
}

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum SelfishMiningGridError {
    /// An α is out of range.
    #[error("invalid pool's share of the hash power, {got}: expected 0 to {ALPHA_MAX}")]
    Alpha {
        /// The rejected value.
        got: f64,
    },
    /// The number of blocks per run is out of range.
    #[error("invalid number of blocks per run, {got}: expected 1 to {BLOCKS_MAX}")]
    Blocks {
        /// The rejected value.
        got: u64,
    },
    /// A list of parameters is empty.
    #[error("empty grid: expected at least one α and one γ")]
    Empty,
    /// A γ is out of range.
    #[error(
        "invalid γ, the share of honest miners that follow the pool in a tie, {got}: expected 0 \
         to 1"
    )]
    Gamma {
        /// The rejected value.
        got: f64,
    },
    /// The number of runs per cell is out of range.
    #[error("invalid number of runs per cell, {got}: expected 2 to {RUNS_MAX}")]
    Runs {
        /// The rejected value.
        got: u64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct SelfishMiningGridReport {
    /// The simulated grid.
    pub grid: SelfishMiningGrid,
    /// The cells, ordered by γ, then α.
    pub cells: Vec<SelfishMiningCell>,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// Whether all cells agree with the paper's equation 8, at 99 per cent confidence for all of
    /// them together. An untested cell does not agree.
    pub is_as_expected: bool,
}

/// Whether selfish mining pays: the pool's revenue compared with its share α.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum Gain {
    /// The revenue is below α: honest mining pays better.
    Less,
    /// The revenue is above α: selfish mining pays better.
    More,
    /// α lies within the confidence interval of the revenue.
    Undecided,
}

/// The results for one α and one γ.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct SelfishMiningCell {
    /// The pool's share of the total hash power.
    pub alpha: f64,
    /// The share of the honest hash power that mines on the pool's block in a tie.
    pub gamma: f64,
    /// The number of completed runs.
    pub runs: u64,
    /// The number of blocks found by the pool.
    pub pool_found: u64,
    /// The number of blocks found by honest miners.
    pub others_found: u64,
    /// The number of the pool's blocks in the main chain.
    pub pool_main: u64,
    /// The number of honest blocks in the main chain.
    pub others_main: u64,
    /// Ties by the block that ended them.
    pub ties: Ties,
    /// The pool's share of the main chain's block rewards; 0 without blocks.
    pub revenue: f64,
    /// The 99 per cent confidence interval of the pool's long-term share, for this cell alone.
    pub interval: Interval,
    /// The confidence interval at 99 per cent for all cells together (Bonferroni).
    pub interval_together: Interval,
    /// The revenue by the paper's equation 8
    /// ([`selfish_revenue`](crate::attack::theory::selfish_revenue)).
    pub expected: f64,
    /// The α above which selfish mining pays at this γ ([`selfish_threshold`]).
    pub threshold: f64,
    /// Whether selfish mining paid, judged by `interval_together`.
    pub gain: Gain,
}

impl SelfishMiningCell {
    /// Whether the revenue by the paper's equation 8 lies within `interval_together`.
    pub fn is_as_expected(&self) -> bool {
        self.interval_together.contains(self.expected)
    }

    /// Whether the runs are too few or too short to test equation 8.
    pub fn is_untested(&self) -> bool {
        self.interval_together.is_too_wide_to_test(self.expected)
    }
}

impl SelfishMiningGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        mut watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<SelfishMiningGridReport, SelfishMiningGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, &mut watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, SelfishMiningGridError> {
        self.check()?;
        let case = Case { blocks: self.blocks, ..Case::default() };
        Ok(Study::new(&MODEL, case, self.runs..=self.runs, self.seed)
            .over(&self.gammas, |case, gamma| case.gamma = gamma)
            .over(&self.alphas, |case, alpha| case.share = alpha))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> SelfishMiningGridReport {
        let cells: Vec<SelfishMiningCell> = findings.cells.iter().map(cell).collect();
        SelfishMiningGridReport {
            grid: self.clone(),
            is_complete: findings.is_complete,
            is_as_expected: cells.iter().all(|cell| cell.is_as_expected() && !cell.is_untested()),
            cells,
        }
    }

    fn check(&self) -> Result<(), SelfishMiningGridError> {
        if self.alphas.is_empty() || self.gammas.is_empty() {
            return Err(SelfishMiningGridError::Empty);
        }
        if let Some(&got) = self.alphas.iter().find(|alpha| !(0.0..=ALPHA_MAX).contains(*alpha)) {
            return Err(SelfishMiningGridError::Alpha { got });
        }
        if let Some(&got) = self.gammas.iter().find(|gamma| !(0.0..=1.0).contains(*gamma)) {
            return Err(SelfishMiningGridError::Gamma { got });
        }
        if !(2..=RUNS_MAX).contains(&self.runs) {
            return Err(SelfishMiningGridError::Runs { got: self.runs });
        }
        if !(1..=BLOCKS_MAX).contains(&self.blocks) {
            return Err(SelfishMiningGridError::Blocks { got: self.blocks });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> SelfishMiningCell {
    let Finding { case, tally, .. } = found;
    SelfishMiningCell {
        alpha: case.rounded_share(),
        gamma: rounded_gamma(case),
        runs: found.runs,
        pool_found: tally.attacker_blocks,
        others_found: tally.honest_blocks,
        pool_main: tally.attacker_blocks_paid,
        others_main: main_blocks(tally) - tally.attacker_blocks_paid,
        ties: tally.ties,
        revenue: found.value,
        interval: found.interval,
        interval_together: found.interval_together,
        expected: found.expected.expect("equation 8 covers all cases"),
        threshold: selfish_threshold(rounded_gamma(case)),
        gain: gain(found.interval_together, case.rounded_share()),
    }
}

fn gain(revenue: Interval, alpha: f64) -> Gain {
    if revenue.high < alpha {
        Gain::Less
    } else if revenue.low > alpha {
        Gain::More
    } else {
        Gain::Undecided
    }
}

/// The old name of [`SelfishMiningGrid`].
#[deprecated(note = "renamed to `SelfishMiningGrid`")]
#[doc(hidden)]
pub type Grid = SelfishMiningGrid;
/// The old name of [`SelfishMiningGridError`].
#[deprecated(note = "renamed to `SelfishMiningGridError`")]
#[doc(hidden)]
pub type GridError = SelfishMiningGridError;
/// The old name of [`SelfishMiningGridReport`].
#[deprecated(note = "renamed to `SelfishMiningGridReport`")]
#[doc(hidden)]
pub type Report = SelfishMiningGridReport;
/// The old name of [`SelfishMiningCell`].
#[deprecated(note = "renamed to `SelfishMiningCell`")]
#[doc(hidden)]
pub type Cell = SelfishMiningCell;

impl SelfishMiningGrid {
    /// The old name of [`SelfishMiningGrid::run`].
    #[deprecated(note = "renamed to `run`")]
    #[doc(hidden)]
    pub fn mine(
        &self,
        threads: usize,
        watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<SelfishMiningGridReport, SelfishMiningGridError> {
        self.run(threads, watch)
    }
}

#[cfg(test)]
mod tests;
