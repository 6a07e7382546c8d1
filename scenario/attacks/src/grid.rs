//! Lists of values for a model's parameters, of which a study plays every combination.

use std::mem::discriminant;
use std::ops::RangeInclusive;

use synod_ledger::Lottery;
use synod_scenario::theory::Wait;

use super::model::{Model, Runs};
use super::stake::Branches;
use super::{Case, Study};

/// A model with values for each of its parameters.
///
/// ```
/// use synod_attacks::{Axis, Grid, Model};
///
/// let mut grid = Grid::of(Model::VECTOR76);
/// assert!(grid.set(Axis::Share(vec![0.1, 0.4])));
/// assert!(grid.set(Axis::Confirmations(vec![1])));
/// assert!(!grid.set(Axis::Variants(vec![10])));
/// assert_eq!(grid.study().cases.len(), 2);
/// ```
#[derive(Clone, Debug)]
pub struct Grid {
    /// The model.
    pub model: &'static Model,
    /// The runs of a case; see [`Study::runs`].
    pub runs: RangeInclusive<u64>,
    /// The seed from which the seeds of all runs are derived.
    pub seed: u64,
    pub(crate) axes: Vec<Axis>,
}

/// The values of one field of a [`Case`].
#[derive(Clone, Debug, PartialEq)]
pub enum Axis {
    /// Those of [`Case::blocks`].
    Blocks(Vec<u64>),
    /// Those of [`Case::branches`].
    Branches(Vec<Branches>),
    /// Those of [`Case::confirmations`].
    Confirmations(Vec<u64>),
    /// Those of [`Case::delay`].
    Delay(Vec<f64>),
    /// Those of [`Case::gamma`].
    Gamma(Vec<f64>),
    /// Those of [`Case::give_up`].
    GiveUp(Vec<u64>),
    /// Those of [`Case::in_hand`].
    InHand(Vec<u64>),
    /// Those of [`Case::lottery`].
    Lottery(Vec<Lottery>),
    /// Those of [`Case::merchant_share`].
    MerchantShare(Vec<f64>),
    /// Those of [`Case::replacing`].
    Replacing(Vec<f64>),
    /// Those of [`Case::share`].
    Share(Vec<f64>),
    /// Those of [`Case::slasher`].
    Slasher(Vec<bool>),
    /// Those of [`Case::span`].
    Span(Vec<f64>),
    /// Those of [`Case::has_trusted_block`].
    TrustedBlock(Vec<bool>),
    /// Those of [`Case::variants`].
    Variants(Vec<u64>),
    /// Those of [`Case::wait`].
    Wait(Vec<Wait>),
}

impl Grid {
    /// The model's default grid.
    pub fn of(model: &'static Model) -> Self {
        let runs = match model.runs {
            Runs::Between(min, max) => min..=max,
            Runs::Exactly(runs) => runs..=runs,
        };
        Self { model, runs, seed: 1, axes: (model.axes)() }
    }

    /// Replaces the values of an axis. Returns false if the model has no such axis.
    #[must_use]
    pub fn set(&mut self, axis: Axis) -> bool {
        let Some(own) = self.axes.iter_mut().find(|own| discriminant(*own) == discriminant(&axis))
        else {
            return false;
        };
        *own = axis;
        true
    }

    /// Replaces the least or the most runs of a case; the most are at least the least. Returns
    /// false if `max` is given, but the model plays all cases equally often.
    #[must_use]
    pub fn set_runs(&mut self, min: Option<u64>, max: Option<u64>) -> bool {
        let min = min.unwrap_or(*self.runs.start());
        let max = match self.model.runs {
            Runs::Between(..) => max.unwrap_or(*self.runs.end()).max(min),
            Runs::Exactly(_) if max.is_none() => min,
            Runs::Exactly(_) => return false,
        };
        self.runs = min..=max;
        true
    }

    /// The study of all combinations.
    pub fn study(&self) -> Study {
        let study = Study::new(self.model, Case::default(), self.runs.clone(), self.seed);
        self.axes.iter().fold(study, |study, axis| axis.combine_with(study))
    }
}

impl Axis {
    fn combine_with(&self, study: Study) -> Study {
        match self {
            Self::Blocks(values) => study.over(values, |case, it| case.blocks = it),
            Self::Branches(values) => study.over(values, |case, it| case.branches = it),
            Self::Confirmations(values) => study.over(values, |case, it| case.confirmations = it),
            Self::Delay(values) => study.over(values, |case, it| case.delay = it),
            Self::Gamma(values) => study.over(values, |case, it| case.gamma = it),
            Self::GiveUp(values) => study.over(values, |case, it| case.give_up = it),
            Self::InHand(values) => study.over(values, |case, it| case.in_hand = it),
            Self::Lottery(values) => study.over(values, |case, it| case.lottery = it),
            Self::MerchantShare(values) => study.over(values, |case, it| case.merchant_share = it),
            Self::Replacing(values) => study.over(values, |case, it| case.replacing = it),
            Self::Share(values) => study.over(values, |case, it| case.share = it),
            Self::Slasher(values) => study.over(values, |case, it| case.slasher = it),
            Self::Span(values) => study.over(values, |case, it| case.span = it),
            Self::TrustedBlock(values) => {
                study.over(values, |case, it| case.has_trusted_block = it)
            }
            Self::Variants(values) => study.over(values, |case, it| case.variants = it),
            Self::Wait(values) => study.over(values, |case, it| case.wait = it),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::Strategy;

    #[test]
    fn the_default_grid_of_every_model_is_valid() {
        for model in Strategy::EVERY.iter().flat_map(|strategy| strategy.models) {
            let study = Grid::of(model).study();
            assert_eq!(study.check(), Ok(()), "{}", model.name);
            assert!(study.cases.len() > 1, "{}", model.name);
        }
    }

    #[test]
    fn the_runs_are_a_range_only_where_a_model_sizes_its_samples() {
        for (model, min, max, expected) in [
            (Model::MAJORITY, None, None, Some(2_000..=50_000)),
            (Model::MAJORITY, Some(60_000), None, Some(60_000..=60_000)),
            (Model::MAJORITY, Some(5), Some(10), Some(5..=10)),
            (Model::PARTITION, Some(5), None, Some(5..=5)),
            (Model::PARTITION, None, Some(10), None),
        ] {
            let mut grid = Grid::of(model);
            assert_eq!(grid.set_runs(min, max).then_some(grid.runs), expected);
        }
    }

    #[test]
    fn blocks_at_fixed_times_cannot_be_delayed() {
        let mut grid = Grid::of(Model::MAJORITY);
        assert!(grid.set(Axis::Wait(vec![Wait::Held])) && grid.set(Axis::Delay(vec![0.1])));
        assert_eq!(grid.study().check().map_err(|error| error.field), Err("delay"));
    }
}
