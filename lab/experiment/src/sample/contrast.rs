//! Tests whether two samples differ, and estimates how many runs would show it.

use synod_scenario::stats::{self, Counts};

use super::{Sample, estimate, mean};
use crate::summary::Estimate;

/// Two samples of a metric.
pub(crate) struct Contrast {
    pub(crate) one: Sample,
    pub(crate) other: Sample,
    /// How runs with the same seed are compared, or `None` if the samples are independent.
    pairs: Option<Scale>,
}

/// How the two runs of a pair are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scale {
    /// By their difference.
    Difference,
    /// By the logarithm of their ratio, since a large value also varies much. By their difference
    /// if any value is not positive.
    Ratio,
}

impl Contrast {
    /// The runs whose seeds both samples have, in pairs.
    pub(crate) fn paired(one: &Sample, other: &Sample, scale: Scale) -> Self {
        Self {
            one: one.with_seeds(|seed| other.has(seed)),
            other: other.with_seeds(|seed| one.has(seed)),
            pairs: Some(scale),
        }
    }

    /// All runs, as independent samples.
    pub(crate) fn unpaired(one: &Sample, other: &Sample) -> Self {
        Self { one: one.clone(), other: other.clone(), pairs: None }
    }

    /// The number of runs of the smaller sample.
    pub(crate) fn runs(&self) -> usize {
        self.one.len().min(self.other.len())
    }

    /// Whether each sample is one run, repeated with several seeds.
    pub(crate) const fn is_repeated(&self) -> bool {
        self.one.is_repeated && self.other.is_repeated
    }

    /// Whether both samples have the same values in the same order, but for rounding.
    pub(crate) fn is_tie(&self) -> bool {
        self.one.len() == self.other.len() && self.zipped().all(|(one, other)| is_same(one, other))
    }

    /// The probability of so large a difference if there is none: by Student's test for pairs, and
    /// else by Welch's. A difference that is the same in all runs has 0. For a share of successes
    /// it is at least that of Fisher's test of the counts. Capacities are tested by the ends of
    /// their steps that face each other. `None` for fewer than two runs.
    pub(crate) fn p_value(&self) -> Option<f64> {
        if self.runs() < 2 {
            return None;
        }
        if self.has_steps() {
            return self.beyond_steps().map_or(Some(1.0), |exact| exact.p_value());
        }
        let is_greater = self.one.mean() > self.other.mean();
        if is_same(self.one.mean(), self.other.mean()) {
            return Some(1.0);
        }
        // Evidence against the order of the means is none for it.
        let of_runs = match self.within_pairs() {
            Some(contrasts) if (mean(&contrasts) > 0.0) != is_greater => 1.0,
            Some(contrasts) => stats::paired(&contrasts),
            None => stats::welch(&self.one.values(), &self.other.values()).unwrap_or(0.0),
        };
        Some(match self.counts() {
            Some((one, other)) if (one.share() > other.share()) != is_greater => 1.0,
            Some((one, other)) => of_runs.max(stats::fisher(one, other)),
            None => of_runs,
        })
    }

    /// The mean difference within pairs. For shares of successes, its interval covers that of the
    /// counts (Newcombe 1998, with exact intervals of both shares).
    pub(crate) fn difference(&self, doubt: f64) -> Estimate {
        let mut difference = estimate(&self.gaps(), doubt);
        difference.low -= self.other.step();
        difference.high += self.one.step();
        if self.counts().is_some() {
            let [one, other] = [&self.one, &self.other]
                .map(|sample| sample.bounded(estimate(&[sample.mean()], doubt), doubt));
            let below = (one.mean - one.low).hypot(other.high - other.mean);
            let above = (one.high - one.mean).hypot(other.mean - other.low);
            difference.low = difference.low.min(difference.mean - below);
            difference.high = difference.high.max(difference.mean + above);
        }
        if self.one.is_share && self.other.is_share {
            difference.low = difference.low.max(-1.0);
            difference.high = difference.high.min(1.0);
        }
        difference
    }

    /// The logarithms of the ratios within pairs, if all values are positive.
    pub(crate) fn log_ratios(&self) -> Option<Vec<f64>> {
        self.pairs?;
        self.zipped()
            .map(|(one, other)| (one > 0.0 && other > 0.0).then(|| (one / other).ln()))
            .collect()
    }

    fn has_steps(&self) -> bool {
        self.one.step() > 0.0 || self.other.step() > 0.0
    }

    /// The contrast with the lesser sample at the top of its steps, unless that turns their order.
    fn beyond_steps(&self) -> Option<Self> {
        let is_greater = self.one.mean() > self.other.mean();
        let one = self.one.exact_at(if is_greater { 0.0 } else { 1.0 });
        let other = self.other.exact_at(if is_greater { 1.0 } else { 0.0 });
        let keeps_order = (one.mean() > other.mean()) == is_greater;
        keeps_order.then_some(Self { one, other, pairs: self.pairs })
    }

    /// What a paired test is made of.
    fn within_pairs(&self) -> Option<Vec<f64>> {
        Some(match self.pairs? {
            Scale::Difference => self.gaps(),
            Scale::Ratio => self.log_ratios().unwrap_or_else(|| self.gaps()),
        })
    }

    fn gaps(&self) -> Vec<f64> {
        self.zipped().map(|(one, other)| one - other).collect()
    }

    fn zipped(&self) -> impl Iterator<Item = (f64, f64)> {
        self.one.values().into_iter().zip(self.other.values())
    }

    fn counts(&self) -> Option<(Counts, Counts)> {
        self.one.counts().zip(self.other.counts())
    }
}

/// Whether two numbers differ only by the rounding of their calculation.
fn is_same(one: f64, other: f64) -> bool {
    (one - other).abs() <= 1e-12 * one.abs().max(other.abs())
}
