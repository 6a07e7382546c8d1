//! The released grid of grinding.

use serde::Serialize;
use synod_ledger::Lottery;

use crate::Watch;
use crate::attack::grinding::{BLOCKS_MAX, MODEL, RUNS_MAX, SHARE_MAX, VARIANTS_MAX};
use crate::attack::selfish::main_blocks;
use crate::attack::{Case, Finding, Findings, GridProgress, Study};
use crate::stats::Interval;

/// The parameters of the simulation. All combinations of the lists are simulated.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct GrindingGrid {
    /// The attacker's shares of the total stake, from 0 to [`SHARE_MAX`]. They are rounded to
    /// millionths.
    pub shares: Vec<f64>,
    /// From which seeds stakes draw.
    pub lotteries: Vec<Lottery>,
    /// The numbers of variants that the attacker tries for each block, from 1 to [`VARIANTS_MAX`].
    pub variants: Vec<u64>,
    /// The number of independent runs per cell, from 2 to [`RUNS_MAX`].
    pub runs: u64,
    /// The length of the public chain at the end of a run, from 1 to [`BLOCKS_MAX`].
    pub blocks: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

impl Default for GrindingGrid {
    fn default() -> Self {
        Self {
            shares: vec![0.1, 0.25, 0.35],
            lotteries: vec![Lottery::Epoch, Lottery::Parent],
            variants: vec![1, 1_000],
            runs: 20,
            blocks: 640,
            seed: 1,
        }
    }
}

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum GrindingGridError {
    /// The number of blocks per run is out of range.
    #[error("invalid number of blocks per run, {got}: expected 1 to {BLOCKS_MAX}")]
    Blocks {
        /// The rejected value.
        got: u64,
    },
    /// A list of parameters is empty.
    #[error("empty grid: expected at least one share, one lottery and one number of variants")]
    Empty,
    /// The number of runs per cell is out of range.
    #[error("invalid number of runs per cell, {got}: expected 2 to {RUNS_MAX}")]
    Runs {
        /// The rejected value.
        got: u64,
    },
    /// A share is out of range.
    #[error("invalid attacker's share of the stake, {got}: expected 0 to {SHARE_MAX}")]
    Share {
        /// The rejected value.
        got: f64,
    },
    /// A number of variants is out of range.
    #[error("invalid number of variants, {got}: expected 1 to {VARIANTS_MAX}")]
    Variants {
        /// The rejected value.
        got: u64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct GrindingGridReport {
    /// The simulated grid.
    pub grid: GrindingGrid,
    /// The cells, ordered by lottery, then variants, then share.
    pub cells: Vec<GrindingCell>,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// Whether no cell with [`Lottery::Epoch`] exceeds its bound, at 99 per cent confidence for
    /// each. False if there is no such cell, or if one is untested.
    pub is_as_expected: bool,
}

/// The results for one lottery, one number of variants and one share.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct GrindingCell {
    /// From which seeds stakes draw.
    pub lottery: Lottery,
    /// The number of variants that the attacker tries for each block.
    pub variants: u64,
    /// The attacker's share of the total stake.
    pub share: f64,
    /// The number of completed runs.
    pub runs: u64,
    /// The number of the attacker's blocks in the public chains.
    pub own: u64,
    /// The number of all blocks in the public chains.
    pub blocks: u64,
    /// The attacker's share of the blocks; 0 without blocks.
    pub revenue: f64,
    /// The 99 per cent confidence interval of that share.
    pub interval: Interval,
    /// The share at which each of the attacker's blocks replaces an honest one, q/(1 − q). There is
    /// no bound for [`Lottery::Parent`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bound: Option<f64>,
}

impl GrindingCell {
    /// Whether the share of the blocks does not exceed the bound.
    pub fn is_as_expected(&self) -> bool {
        self.bound.is_none_or(|bound| self.interval.low <= bound)
    }

    /// Whether there is no bound, or the runs are too few or too short to test it.
    pub fn is_untested(&self) -> bool {
        self.bound.is_none_or(|bound| self.interval.is_too_wide_to_test(bound))
    }
}

impl GrindingGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        watch: &mut dyn FnMut(GridProgress) -> Watch,
    ) -> Result<GrindingGridReport, GrindingGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, GrindingGridError> {
        self.check()?;
        let case = Case { blocks: self.blocks, ..Case::default() };
        Ok(Study::new(&MODEL, case, self.runs..=self.runs, self.seed)
            .over(&self.lotteries, |case, lottery| case.lottery = lottery)
            .over(&self.variants, |case, variants| case.variants = variants)
            .over(&self.shares, |case, share| case.share = share))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> GrindingGridReport {
        let bounded = findings.cells.iter().filter(|found| found.expected.is_some()).count();
        GrindingGridReport {
            grid: self.clone(),
            cells: findings.cells.iter().map(cell).collect(),
            is_complete: findings.is_complete,
            is_as_expected: findings.is_as_expected() && findings.cells_tested() == bounded as u64,
        }
    }

    fn check(&self) -> Result<(), GrindingGridError> {
        if self.shares.is_empty() || self.lotteries.is_empty() || self.variants.is_empty() {
            return Err(GrindingGridError::Empty);
        }
        if let Some(&got) = self.shares.iter().find(|share| !(0.0..=SHARE_MAX).contains(*share)) {
            return Err(GrindingGridError::Share { got });
        }
        if let Some(&got) =
            self.variants.iter().find(|variants| !(1..=VARIANTS_MAX).contains(*variants))
        {
            return Err(GrindingGridError::Variants { got });
        }
        if !(1..=BLOCKS_MAX).contains(&self.blocks) {
            return Err(GrindingGridError::Blocks { got: self.blocks });
        }
        if !(2..=RUNS_MAX).contains(&self.runs) {
            return Err(GrindingGridError::Runs { got: self.runs });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> GrindingCell {
    GrindingCell {
        lottery: found.case.lottery,
        variants: found.case.variants,
        share: found.case.rounded_share(),
        runs: found.runs,
        own: found.tally.attacker_blocks_paid,
        blocks: main_blocks(&found.tally),
        revenue: found.value,
        interval: found.interval,
        bound: found.expected,
    }
}
