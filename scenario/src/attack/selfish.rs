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

use std::sync::atomic::AtomicBool;

use serde::Serialize;
use synod_machine::Rng;

use self::pool::{Mined, PARTS, Power};
use super::theory::{selfish_revenue, selfish_threshold};
use super::{GridProgress, SIGNIFICANCE, parallel};
use crate::Watch;
use crate::direct_replica::chain;
use crate::stats::{Counts, Interval, share};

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
        self.run_watched(threads, &mut watch)
    }

    /// Like [`run`](Self::run), but compiled once, in this crate.
    fn run_watched(
        &self,
        threads: usize,
        watch: &mut dyn FnMut(GridProgress) -> Watch,
    ) -> Result<SelfishMiningGridReport, SelfishMiningGridError> {
        self.check()?;
        let gammas = self.gammas.iter().map(|gamma| parts(*gamma));
        let powers: Vec<Power> = gammas
            .flat_map(|gamma| {
                self.alphas.iter().map(move |alpha| Power { pool: parts(*alpha), gamma })
            })
            .collect();
        let runs = (0..powers.len()).flat_map(|cell| (0..self.runs).map(move |run| (cell, run)));
        let chain = chain("selfish");
        let mut mined: Vec<Vec<Mined>> = vec![Vec::new(); powers.len()];
        let mut progress = GridProgress {
            cells_done: 0,
            cells: powers.len() as u64,
            runs_done: 0,
            runs: powers.len() as u64 * self.runs,
        };
        let mine = |(cell, run): &(usize, u64), is_over: &AtomicBool| {
            let power = powers[*cell];
            pool::mine(&chain, power, self.blocks, seed_of(self.seed, power, *run), is_over)
        };
        let ended = parallel::run_in_order(runs, threads, mine, |result| {
            if let Some(((cell, run), blocks)) = result {
                mined[cell].push(blocks);
                progress.runs_done += 1;
                progress.cells_done += u64::from(run + 1 == self.runs);
            }
            watch(progress)
        });
        let is_complete = ended == Watch::GoOn || progress.runs_done == progress.runs;
        let joint_significance = SIGNIFICANCE / powers.len() as f64;
        let cells: Vec<SelfishMiningCell> = powers
            .iter()
            .zip(&mined)
            .map(|(power, mined)| cell(*power, mined, joint_significance))
            .collect();
        let is_as_expected = cells.iter().all(|cell| cell.is_as_expected() && !cell.is_untested());
        Ok(SelfishMiningGridReport { grid: self.clone(), cells, is_complete, is_as_expected })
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

fn parts(share: f64) -> u64 {
    (share * PARTS as f64).round() as u64
}

/// Derives the seed of a run from the grid's seed, 20 bits of α, 20 bits of γ and 24 bits of run
/// index, so that a cell does not depend on the rest of the grid.
fn seed_of(grid_seed: u64, power: Power, run_index: u64) -> u64 {
    assert!(run_index < 1 << 24, "a run index must fit in 24 bits");
    Rng::new(grid_seed, power.pool << 44 | power.gamma << 24 | run_index, "selfish").next_u64()
}

fn cell(power: Power, mined: &[Mined], joint_significance: f64) -> SelfishMiningCell {
    let alpha = power.pool as f64 / PARTS as f64;
    let gamma = power.gamma as f64 / PARTS as f64;
    let sum = |of: fn(&Mined) -> u64| mined.iter().map(of).sum::<u64>();
    let pool_main = sum(|mined| mined.pool_main);
    let others_main = sum(|mined| mined.others_main);
    let interval_together = interval(power, mined, joint_significance);
    SelfishMiningCell {
        alpha,
        gamma,
        runs: mined.len() as u64,
        pool_found: sum(|mined| mined.pool_found),
        others_found: sum(|mined| mined.others_found),
        pool_main,
        others_main,
        ties: Ties {
            others_on_others: sum(|mined| mined.ties.others_on_others),
            others_on_pool: sum(|mined| mined.ties.others_on_pool),
            pool: sum(|mined| mined.ties.pool),
        },
        revenue: pool_main as f64 / (pool_main + others_main).max(1) as f64,
        interval: interval(power, mined, SIGNIFICANCE),
        interval_together,
        expected: selfish_revenue(alpha, gamma),
        threshold: selfish_threshold(gamma),
        gain: gain(interval_together, alpha),
    }
}

/// Returns the confidence interval of the pool's share, or 0 to 1 for fewer than two runs.
fn interval(power: Power, mined: &[Mined], significance: f64) -> Interval {
    // Without hash power, the pool has no chance that further blocks could reveal.
    if power.pool == 0 && mined.len() >= 2 {
        return Interval { low: 0.0, high: 0.0 };
    }
    let counts = |mined: &Mined| Counts::new(mined.pool_main, mined.pool_main + mined.others_main);
    share(&mined.iter().map(counts).collect::<Vec<_>>(), significance)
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
