//! The values of one metric in the runs of one cell. Every interval and every test of an
//! experiment is made from such samples.
//!
//! The run is the unit, because the events of one run depend on each other. A share of successes
//! also rests on its counts: its interval is never narrower, and its p-value never smaller, than
//! if all its trials were independent. A capacity is known only to the step of its search, which
//! more runs do not narrow. If all seeds give the same run, they count as one. A cell has a time
//! until safe only if all its runs have one, because those without it are the worst.

mod contrast;
mod shares;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use synod_records::RunRecord;
use synod_scenario::metrics::{ChainMetric, MetricId, Unit};
use synod_scenario::stats::{self, Counts, Interval};

pub(crate) use self::contrast::{Contrast, Scale};
use crate::summary::Estimate;

/// The runs of a cell that have a metric.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    by_seed: BTreeMap<u64, Observation>,
    is_share: bool,
    /// Whether there are several seeds, and all have given the same run.
    pub(crate) is_repeated: bool,
}

/// What one run has measured.
#[derive(Clone, Copy, Debug)]
struct Observation {
    value: f64,
    /// By how much the true value may be greater: the last step of the search for a capacity.
    step: f64,
    /// The counts on which a share of successes rests.
    counts: Option<Counts>,
}

impl Sample {
    /// The sample of the metric that has this name in the records.
    pub(crate) fn of<'a>(records: impl IntoIterator<Item = &'a RunRecord>, name: &str) -> Self {
        let id = MetricId::parse(name);
        let is_capacity = id == Some(ChainMetric::Knee.into());
        let records = Vec::from_iter(records);
        let is_same = if is_capacity { is_same_search } else { is_same_run };
        let is_repeated = records.len() > 1 && records.windows(2).all(|it| is_same(it[0], it[1]));
        let observe = |record: &RunRecord| {
            let value = *record.figures.get(name)?;
            let counts = id.and_then(|id| shares::counts(record, id, value));
            let high = if is_capacity { record.knee_high() } else { None };
            let step = high.map_or(0.0, |high| high - value);
            Some((record.seed, Observation { value, step, counts }))
        };
        let mut by_seed = records.iter().copied().filter_map(observe).collect::<BTreeMap<_, _>>();
        let is_safety = [ChainMetric::SafetyTime, ChainMetric::SafetyTimePreMining]
            .into_iter()
            .any(|metric| id == Some(metric.into()));
        if is_safety && by_seed.len() < records.len() {
            by_seed.clear();
        }
        let is_share = id.is_some_and(|id| matches!(id.spec().unit, Unit::Fraction | Unit::Share))
            && by_seed.values().all(|run| (0.0..=1.0).contains(&run.value));
        Self { by_seed, is_share, is_repeated }
    }

    /// The number of runs.
    pub(crate) fn len(&self) -> usize {
        self.by_seed.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.by_seed.is_empty()
    }

    /// Whether the run with this seed has the metric.
    pub(crate) fn has(&self, seed: u64) -> bool {
        self.by_seed.contains_key(&seed)
    }

    /// The part of the sample whose seeds pass `keep`.
    pub(crate) fn with_seeds(&self, keep: impl Fn(u64) -> bool) -> Self {
        let mut part = self.clone();
        part.by_seed.retain(|seed, _| keep(*seed));
        part
    }

    /// The values, in the order of their seeds.
    pub(crate) fn values(&self) -> Vec<f64> {
        self.by_seed.values().map(|run| run.value).collect()
    }

    pub(crate) fn mean(&self) -> f64 {
        mean(&self.values())
    }

    /// The mean and its confidence interval.
    pub(crate) fn estimate(&self, doubt: f64) -> Estimate {
        self.widened(estimate(&self.values(), doubt), doubt)
    }

    /// Adds what the variation between the runs does not show to an estimate from their values.
    pub(crate) fn widened(&self, of_values: Estimate, doubt: f64) -> Estimate {
        let mut estimate = self.bounded(of_values, doubt);
        if self.step() > 0.0 {
            estimate.low = estimate.low.max(0.0);
            estimate.high += self.step();
        }
        if self.is_repeated {
            estimate.runs = 1;
        }
        estimate
    }

    /// Makes the interval of a share respect its counts, and keeps it between 0 and 1. Returns the
    /// estimate of any other metric as it is.
    pub(crate) fn bounded(&self, estimate: Estimate, doubt: f64) -> Estimate {
        let Estimate { low, high, .. } = estimate;
        let Interval { low, high } = match self.counts() {
            Some(counts) => Interval { low, high }.respecting(counts, doubt),
            None if self.is_share => Interval { low: low.max(0.0), high: high.min(1.0) },
            None => return estimate,
        };
        Estimate { low, high, ..estimate }
    }

    /// The counts of all runs together, if the metric is a share and each run has them.
    fn counts(&self) -> Option<Counts> {
        let runs = self.by_seed.values().take(if self.is_repeated { 1 } else { self.len() });
        let counts: Option<Counts> = runs.map(|run| run.counts).sum();
        counts.filter(|counts| counts.trials() > 0)
    }

    /// The mean step of the runs.
    fn step(&self) -> f64 {
        self.by_seed.values().map(|run| run.step / self.len() as f64).sum()
    }

    /// The sample with each value moved up by this share of its step, and taken for exact.
    fn exact_at(&self, share: f64) -> Self {
        let mut exact = self.clone();
        for run in exact.by_seed.values_mut() {
            run.value += share * run.step;
            run.step = 0.0;
        }
        exact
    }
}

/// Equal figures alone can be chance, so it also takes the same messages and transactions.
fn is_same_run(one: &RunRecord, other: &RunRecord) -> bool {
    !one.sent.is_empty()
        && one.sent == other.sent
        && one.figures == other.figures
        && one.payments == other.payments
}

/// A search has even arrivals, so it may be the same although the runs after it differ.
fn is_same_search(one: &RunRecord, other: &RunRecord) -> bool {
    !one.curve.is_empty() && one.curve == other.curve && one.carried == other.carried
}

/// The mean of some values and Student's confidence interval. For a single value, both ends of the
/// interval are that value.
pub fn estimate(values: &[f64], doubt: f64) -> Estimate {
    let mean = mean(values);
    let Interval { low, high } = if varies(values) {
        stats::mean(values, doubt)
    } else {
        Interval { low: mean, high: mean }
    };
    Estimate { mean, low, high, runs: values.len() as u32 }
}

/// Whether the values are not all the same.
pub(crate) fn varies(values: &[f64]) -> bool {
    values.iter().any(|value| *value != values[0])
}

/// The mean. That of equal values is exactly their value, which a sum would miss by rounding.
fn mean(values: &[f64]) -> f64 {
    match values {
        [value, ..] if !varies(values) => *value,
        _ => values.iter().sum::<f64>() / values.len() as f64,
    }
}
