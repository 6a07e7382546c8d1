//! The released grid of double spends that exploit the merchant's position.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::Watch;
use crate::attack::case::{PARTS, parts};
use crate::attack::strategy::{
    AttackParams, BLOCKS_MAX, DELAY_MAX, ECLIPSE, RACE, SPAN_MAX, VECTOR76,
};
use crate::attack::{Case, Finding, Findings, GridProgress, Study, theory};
use crate::stats::Interval;

/// The strategy of the attacker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum Strategy {
    /// For a while, the attacker controls all of the merchant's connections (Heilman et al. 2015,
    /// section 1.1).
    Eclipse,
    /// The attacker sends the payment to the merchant's node and, at the same time, a conflicting
    /// one to all others (Karame et al. 2012).
    Race,
    /// The attacker secretly mines a branch with the payment, and shows it to the merchant alone
    /// when the other miners' branch is as long (vector76 2011).
    Vector76,
}

impl Strategy {
    /// Returns the name of the strategy.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Eclipse => "eclipse",
            Self::Race => "race",
            Self::Vector76 => "vector76",
        }
    }
}

/// The parameters of the simulation. All combinations of the lists are simulated.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct StrategyGrid {
    /// The strategy of the attacker.
    pub strategy: Strategy,
    /// The attacker's shares of the total hash power, at least 0 and below 1. They are rounded to
    /// millionths.
    pub shares: Vec<f64>,
    /// The shares of the honest hash power, from 0 to 1, on the merchant's side. In an eclipse,
    /// these miners are isolated with the merchant; in the other attacks, they mine at the
    /// merchant's node.
    pub merchant_shares: Vec<f64>,
    /// Numbers of confirmations after which the merchant delivers, from 0 (as soon as it receives
    /// the payment) to [`BLOCKS_MAX`]. Vector76 needs at least 1.
    pub confirmations: Vec<u64>,
    /// The durations of an eclipse in block times of the total hash power, above 0 and up to
    /// [`SPAN_MAX`]. For other strategies, the only valid value is 0.
    pub spans: Vec<f64>,
    /// The times that a block takes to reach the other nodes in a race, in block times, from 0 to
    /// [`DELAY_MAX`]. For other strategies, the only valid value is 0.
    pub delays: Vec<f64>,
    /// The minimum number of runs per cell; above 0.
    pub runs_min: u64,
    /// The maximum number of runs per cell, up to [`RUNS_MAX`]. A cell gets as many runs as are
    /// needed to expect [`SUCCESSES_MIN`](crate::attack::SUCCESSES_MIN) successes. If that exceeds
    /// the maximum, the cell gets `runs_min` runs and is marked as untested.
    pub runs_max: u64,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
}

/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 10_000_000;

impl StrategyGrid {
    /// Returns the default grid of a strategy.
    pub fn of(strategy: Strategy) -> Self {
        let zero = || vec![0.0];
        // The merchant's node is one of five equal nodes: `synod up` starts a network of this size.
        let fifth = || vec![0.2];
        let (merchant_shares, confirmations, spans, delays) = match strategy {
            // From less time than the attacker needs for one block to more than it needs for six.
            Strategy::Eclipse => {
                (zero(), vec![1, 3, 6], vec![1.0, 2.0, 5.0, 10.0, 20.0, 40.0, 80.0, 160.0], zero())
            }
            // No delay; Bitcoin's delay by Decker and Wattenhofer 2013, 12.6 s of ten minutes; and
            // half a block time.
            Strategy::Race => (fifth(), vec![0, 1, 2, 6], zero(), vec![0.0, 0.021, 0.5]),
            Strategy::Vector76 => (fifth(), vec![1, 2, 3], zero(), zero()),
        };
        Self {
            strategy,
            shares: vec![0.1, 0.2, 0.3],
            merchant_shares,
            confirmations,
            spans,
            delays,
            runs_min: 2_000,
            runs_max: 50_000,
            seed: 1,
        }
    }
}

/// An invalid grid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub enum StrategyGridError {
    /// A number of confirmations is out of range.
    #[error("invalid number of confirmations {got}: expected {expected} to {BLOCKS_MAX}")]
    Confirmations {
        /// The minimum.
        expected: u64,
        /// The rejected value.
        got: u64,
    },
    /// A delay is out of range.
    #[error("invalid delay of {got} block times: expected 0 to {expected}")]
    Delay {
        /// The maximum delay of the strategy; 0 if it does not support delays.
        expected: f64,
        /// The rejected value.
        got: f64,
    },
    /// A list of parameters is empty.
    #[error(
        "empty grid: expected at least one share, merchant's share, number of confirmations, \
         duration and delay"
    )]
    Empty,
    /// A share of the honest hash power on the merchant's side is out of range.
    #[error(
        "invalid share of the honest hash power on the merchant's side, {got}: expected 0 to 1"
    )]
    MerchantShare {
        /// The rejected value.
        got: f64,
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
    /// An attacker's share is out of range.
    #[error("invalid attacker's share of the hash power, {got}: expected at least 0 and below 1")]
    Share {
        /// The rejected value.
        got: f64,
    },
    /// The duration of an eclipse is out of range, or is not 0 although the strategy is not an
    /// eclipse.
    #[error(
        "invalid eclipse of {got} block times: expected more than 0 and up to {SPAN_MAX}, or 0 \
         for other strategies"
    )]
    Span {
        /// The rejected value.
        got: f64,
    },
}

/// The results of a grid.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct StrategyGridReport {
    /// The simulated grid.
    pub grid: StrategyGrid,
    /// The cells, grouped by `share`, then by `merchant_share`, `confirmations`, `span` and
    /// `delay`.
    pub cells: Vec<StrategyCell>,
    /// The total number of runs.
    pub runs: u64,
    /// Whether all runs were completed. If not, the simulation was stopped and the report covers
    /// the first runs.
    pub is_complete: bool,
    /// The number of cells that are compared with theory.
    pub cells_tested: u64,
    /// Whether all tested cells agree with theory, at 99 per cent confidence for all of them
    /// together. False if no cell was tested.
    pub is_as_expected: bool,
}

/// The results for one combination of parameters.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[deprecated(note = "use `attack::Grid` and its `Findings`")]
pub struct StrategyCell {
    /// The attacker's share of the total hash power.
    pub share: f64,
    /// The share of the honest hash power on the merchant's side.
    pub merchant_share: f64,
    /// The number of confirmations after which the merchant delivers.
    pub confirmations: u64,
    /// The duration of the eclipse, in block times.
    pub span: f64,
    /// The time that a block takes to reach the other nodes, in block times.
    pub delay: f64,
    /// The number of simulated attacks.
    pub runs: u64,
    /// The number of attacks in which the merchant delivered.
    pub delivered: u64,
    /// The number of attacks in which the merchant delivered and its replica then reversed the
    /// payment and confirmed the conflicting one.
    pub successes: u64,
    /// The success rate over all attacks; 0 without attacks.
    pub success: f64,
    /// The 99 per cent confidence interval of the success probability, for this cell alone (Clopper
    /// and Pearson).
    pub interval: Interval,
    /// The confidence interval at 99 per cent for all tested cells together (Bonferroni).
    pub interval_together: Interval,
    /// The theoretical success probability; `None` without a closed form.
    pub expected: Option<f64>,
    /// The success probability of an attack by hash power alone, with the same share and
    /// confirmations ([`theory::rosenfeld`]). For a share of one half or more, it is 1.
    pub expected_of_majority: f64,
    /// Whether the cell is not compared with theory, because no closed form exists or fewer than
    /// [`SUCCESSES_MIN`](crate::attack::SUCCESSES_MIN) successes were expected. Cells in which
    /// success is impossible are compared.
    pub is_untested: bool,
    /// The number of successful attacks for each depth of the deepest reorganisation of the
    /// merchant's replica.
    pub depths: BTreeMap<u64, u64>,
    /// The mean number of blocks that the attacker found for an attack. If an eclipse or Vector76
    /// attack succeeds, these blocks earn no reward.
    pub attacker_blocks_mean: f64,
}

impl StrategyCell {
    /// Whether `interval_together` contains the theoretical probability. Also true if there is no
    /// closed form.
    pub fn is_as_expected(&self) -> bool {
        self.expected.is_none_or(|expected| self.interval_together.contains(expected))
    }
}

impl StrategyGrid {
    /// Simulates the grid on the given number of threads. `watch` receives progress reports and can
    /// stop the simulation.
    pub fn run(
        &self,
        threads: usize,
        mut watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<StrategyGridReport, StrategyGridError> {
        Ok(self.report(&self.study()?.run_checked(threads, &mut watch)))
    }

    /// The grid as a study, if it is valid.
    pub fn study(&self) -> Result<Study, StrategyGridError> {
        self.check()?;
        let model = match self.strategy {
            Strategy::Eclipse => &ECLIPSE,
            Strategy::Race => &RACE,
            Strategy::Vector76 => &VECTOR76,
        };
        Ok(Study::new(model, Case::default(), self.runs_min..=self.runs_max, self.seed)
            .over(&self.shares, |case, share| case.share = share)
            .over(&self.merchant_shares, |case, share| case.merchant_share = share)
            .over(&self.confirmations, |case, count| case.confirmations = count)
            .over(&self.spans, |case, span| case.span = span)
            .over(&self.delays, |case, delay| case.delay = delay))
    }

    /// The findings of [`study`](Self::study) as a report.
    pub fn report(&self, findings: &Findings) -> StrategyGridReport {
        StrategyGridReport {
            grid: self.clone(),
            cells: findings.cells.iter().map(cell).collect(),
            runs: findings.runs(),
            is_complete: findings.is_complete,
            cells_tested: findings.cells_tested(),
            is_as_expected: findings.is_as_expected(),
        }
    }

    fn check(&self) -> Result<(), StrategyGridError> {
        let Self { shares, merchant_shares, confirmations, spans, delays, .. } = self;
        let axes = [shares, merchant_shares, spans, delays];
        if axes.iter().any(|axis| axis.is_empty()) || confirmations.is_empty() {
            return Err(StrategyGridError::Empty);
        }
        if let Some(&got) =
            shares.iter().find(|share| !(0.0..1.0).contains(*share) || parts(**share) == PARTS)
        {
            return Err(StrategyGridError::Share { got });
        }
        if let Some(&got) = merchant_shares.iter().find(|share| !(0.0..=1.0).contains(*share)) {
            return Err(StrategyGridError::MerchantShare { got });
        }
        let minimum = u64::from(self.strategy == Strategy::Vector76);
        if let Some(&got) =
            confirmations.iter().find(|number| !(minimum..=BLOCKS_MAX).contains(*number))
        {
            return Err(StrategyGridError::Confirmations { expected: minimum, got });
        }
        let is_eclipse = self.strategy == Strategy::Eclipse;
        let is_span =
            |span: &f64| if is_eclipse { *span > 0.0 && *span <= SPAN_MAX } else { *span == 0.0 };
        if let Some(&got) = spans.iter().find(|span| !is_span(span)) {
            return Err(StrategyGridError::Span { got });
        }
        let longest = if self.strategy == Strategy::Race { DELAY_MAX } else { 0.0 };
        if let Some(&got) = delays.iter().find(|delay| !(0.0..=longest).contains(*delay)) {
            return Err(StrategyGridError::Delay { expected: longest, got });
        }
        if self.runs_min == 0 || self.runs_min > self.runs_max || self.runs_max > RUNS_MAX {
            return Err(StrategyGridError::Runs { min: self.runs_min, max: self.runs_max });
        }
        Ok(())
    }
}

fn cell(found: &Finding) -> StrategyCell {
    let Finding { case, tally, .. } = found;
    let params = AttackParams::of(case);
    StrategyCell {
        share: case.rounded_share(),
        merchant_share: params.merchant as f64 / (params.merchant + params.others) as f64,
        confirmations: case.confirmations,
        span: case.span,
        delay: case.delay,
        runs: found.runs,
        delivered: tally.delivered,
        successes: tally.successes(),
        success: found.value,
        interval: found.interval,
        interval_together: found.interval_together,
        expected: found.expected,
        expected_of_majority: theory::rosenfeld(case.rounded_share(), case.confirmations),
        is_untested: found.is_untested,
        depths: tally.depths.clone(),
        attacker_blocks_mean: tally.mean(tally.attacker_blocks),
    }
}

/// The old name of [`StrategyGrid`].
#[deprecated(note = "renamed to `StrategyGrid`")]
#[doc(hidden)]
pub type Grid = StrategyGrid;
/// The old name of [`StrategyGridError`].
#[deprecated(note = "renamed to `StrategyGridError`")]
#[doc(hidden)]
pub type GridError = StrategyGridError;
/// The old name of [`StrategyGridReport`].
#[deprecated(note = "renamed to `StrategyGridReport`")]
#[doc(hidden)]
pub type Report = StrategyGridReport;
/// The old name of [`StrategyCell`].
#[deprecated(note = "renamed to `StrategyCell`")]
#[doc(hidden)]
pub type Cell = StrategyCell;

impl StrategyGrid {
    /// The old name of [`StrategyGrid::run`].
    #[deprecated(note = "renamed to `run`")]
    #[doc(hidden)]
    pub fn play(
        &self,
        threads: usize,
        watch: impl FnMut(GridProgress) -> Watch,
    ) -> Result<StrategyGridReport, StrategyGridError> {
        self.run(threads, watch)
    }
}

#[cfg(test)]
mod tests;
