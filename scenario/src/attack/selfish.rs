//! Simulates selfish mining (Eyal and Sirer 2014). A pool with the share α of the hash power
//! follows Algorithm 1 ([`SelfishMining`](synod_consensus::adversary::SelfishMining)), honest
//! miners have the rest, and the simulation measures which share of the main chain's rewards each
//! side earns.
//!
//! Real replicas build, seal, verify, connect and disconnect the blocks, and rewards are read from
//! the coinbases of the main chain. The order in which replicas receive blocks determines γ, so the
//! simulation delivers the blocks directly, without a simulated network.
//!
//! **Ties and γ.** Of two branches with equal work, a replica stays on the one that it received
//! first. In the paper, honest miners are many and small, and the share γ of their power receives
//! the pool's block before the competing honest block. Two replicas, `near` and `far`, represent
//! the honest power. When the pool answers an honest block with its own, `near` receives the pool's
//! block first and `far` receives the honest block first. In the tie that follows, `near` therefore
//! mines on the pool's block and `far` on the honest block. The next honest block comes from `near`
//! with the probability γ, otherwise from `far`. While both have the same tip, `far` mines all
//! honest blocks. If the pool leads by two or more blocks, it does not matter which replica mines,
//! because all honest blocks are lost.
//!
//! A run ends when the given number of blocks has been found and all replicas are on one chain.
//! From then on, the process does not depend on its past (a renewal point). By Wald's equation, the
//! expected number of the pool's blocks divided by the expected length of the main chain is
//! therefore exactly the pool's long-term share. The confidence interval is that of a ratio of
//! means over independent runs.

mod pool;

use serde::Serialize;
use synod_machine::{PeerId, Rng};

use super::case::{Case, PARTS, Parameter, parts};
use super::model::{Figure, Measure, Model, Prepared, Run};
use super::tally::Tally;
use super::theory::{selfish_revenue, selfish_threshold};
use super::{Finding, Findings, GridProgress, Study};
use crate::Watch;
use crate::direct_replica::{DirectReplica, chain};
use crate::payer::unspendable_reward_address;
use crate::stats::{Counts, Interval};

pub(super) const MODEL: Model = Model {
    name: "eyal-sirer",
    about: "The pool follows Algorithm 1 of Eyal and Sirer 2014, and THEORY is their equation 8. \
            In a tie, the share GAMMA of the honest miners joins it. It earns more than its share \
            ALPHA of the hash rate from the THRESHOLD on.",
    measure: Measure::Revenue,
    parameters: &[
        Parameter::ALPHA.within(0.0, ALPHA_MAX),
        Parameter::GAMMA,
        Parameter::BLOCKS.within(1.0, BLOCKS_MAX as f64),
    ],
    figures: &[MAIN_BLOCKS, ("threshold", |case, _| Some(selfish_threshold(case.gamma)))],
    prepare: |&case| {
        let chain = chain("selfish");
        let expected = selfish_revenue(case.rounded_share(), rounded_gamma(&case));
        Prepared::new(Some(expected), move |run| {
            pool::mine(&chain, &case, seed_of(&case, run), run.is_over)
        })
    },
};

/// The number of blocks in the main chains of all runs.
pub(super) const MAIN_BLOCKS: Figure = ("main_blocks", |_, tally| Some(main_blocks(tally) as f64));

pub(super) const POOL: PeerId = PeerId(0);

pub(super) fn main_blocks(tally: &Tally) -> u64 {
    tally.chains.iter().map(|chain| chain.trials()).sum()
}

/// Completes the tally of a run by whom the blocks of an honest replica's chain pay.
pub(super) fn with_rewards(tally: Tally, honest: &DirectReplica) -> Tally {
    let pool = unspendable_reward_address(POOL.0);
    let paid = honest.miners().filter(|miner| *miner == pool).count() as u64;
    Tally { attacker_blocks_paid: paid, chains: vec![Counts::new(paid, honest.height())], ..tally }
}

/// Derives the seed of a run from the study's seed, 20 bits of α, 20 bits of γ and 24 bits of the
/// run's number.
pub(super) fn seed_of(case: &Case, run: Run<'_>) -> u64 {
    assert!(run.number < 1 << 24, "a run's number must fit in 24 bits");
    let name = case.attacker() << 44 | parts(case.gamma) << 24 | run.number;
    Rng::new(run.seed, name, "selfish").next_u64()
}

fn rounded_gamma(case: &Case) -> f64 {
    parts(case.gamma) as f64 / PARTS as f64
}

/// The parameters of the simulation: each α is combined with each γ.
#[derive(Clone, Debug, PartialEq, Serialize)]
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

/// The maximum of α. With one half or more, the pool's lead would grow without bound.
pub const ALPHA_MAX: f64 = 0.49;
/// The maximum number of blocks per run.
pub const BLOCKS_MAX: u64 = 20_000;
/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 1_000_000;

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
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
    /// The revenue by the paper's equation 8 ([`selfish_revenue`]).
    pub expected: f64,
    /// The α above which selfish mining pays at this γ ([`selfish_threshold`]).
    pub threshold: f64,
    /// Whether selfish mining paid, judged by `interval_together`.
    pub gain: Gain,
}

/// The number of ties, which are two competing branches of one block each, by the block that ended
/// them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Ties {
    /// Ended by an honest block on the honest branch.
    pub others_on_others: u64,
    /// Ended by an honest block on the pool's branch. Theory expects the fraction γ of all ties
    /// that an honest block ended.
    pub others_on_pool: u64,
    /// Ended by a block of the pool.
    pub pool: u64,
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
