//! Tests which values of one axis differ, in each setting of the other axes.
//!
//! Cells that differ only on this axis have the same seeds, and with them the same topologies,
//! links and transactions. Their differences are therefore taken run by run. Positive metrics are
//! tested by the logarithms of their ratios, since a large value also varies much.
//!
//! All tests of an experiment share its significance level. Half of it goes to the reference
//! setting, which the answer is about, and half to all others. Within each half, Holm's correction
//! applies (1979).

use std::collections::{BTreeMap, BTreeSet};

use synod_scenario::stats;

use super::letters::letters;
use super::{Difference, Lookup, with_label};
use crate::sample::{Contrast, Sample, Scale};
use crate::summarise::Runs;
use crate::summary::{Better, Estimate, Metric, Summary};

/// The values of an axis, compared in each setting of the other axes. A setting is given by the
/// labels of any of its cells.
pub(super) struct Contest<'a> {
    summary: &'a Summary,
    lookup: Lookup<'a>,
    pub(super) runs: &'a Runs<'a>,
    /// The compared axis.
    pub(super) axis: usize,
    /// The metrics that are tested.
    pub(super) metrics: Vec<&'a Metric>,
    settings: BTreeSet<Vec<String>>,
    differences: BTreeMap<Pairing, Estimate>,
    /// The pairs that differ by more than chance explains.
    significant: BTreeSet<Pairing>,
    /// The level below which one more test in the reference setting would be significant.
    significance: f64,
}

/// A metric and the labels of two cells.
type Pairing = (String, Vec<String>, Vec<String>);

impl<'a> Contest<'a> {
    pub(super) fn new(
        summary: &'a Summary,
        axis: usize,
        metrics: Vec<&'a Metric>,
        runs: &'a Runs<'a>,
        reference: &[String],
    ) -> Self {
        let settings: BTreeSet<_> =
            summary.cells.iter().map(|cell| with_label(&cell.values, axis, "")).collect();
        let rivals = &summary.axes[axis].values;
        let mut contrasts = BTreeMap::new();
        let reference = with_label(reference, axis, "");
        let mut tests: BTreeMap<bool, Vec<(Pairing, f64)>> = BTreeMap::new();
        for (metric, setting) in
            metrics.iter().flat_map(|metric| settings.iter().map(move |it| (metric, it)))
        {
            for (index, one) in rivals.iter().enumerate() {
                for other in &rivals[..index] {
                    let [one, other] = [one, other].map(|rival| with_label(setting, axis, rival));
                    let contrast = contrast(runs, metric, &one, &other);
                    if contrast.is_repeated() {
                        continue;
                    }
                    let Some(p_value) = contrast.p_value() else { continue };
                    let pairing = (metric.name.clone(), one, other);
                    contrasts.insert(pairing.clone(), contrast);
                    tests.entry(*setting == reference).or_default().push((pairing, p_value));
                }
            }
        }
        let level = summary.doubt / tests.len().max(1) as f64;
        let significant = BTreeSet::from_iter(tests.values().flat_map(|it| significant(it, level)));
        let open = tests.get(&true).into_iter().flatten().filter(|it| !significant.contains(&it.0));
        let significance = level / open.count().max(1) as f64;
        let doubt = summary.doubt / contrasts.len().max(1) as f64;
        let differences =
            contrasts.into_iter().map(|(it, contrast)| (it, contrast.difference(doubt))).collect();
        let lookup = Lookup::new(summary);
        Self {
            summary,
            lookup,
            runs,
            axis,
            metrics,
            settings,
            differences,
            significant,
            significance,
        }
    }

    pub(super) fn into_differences(self) -> Vec<Difference> {
        let difference =
            |((metric, one, other), difference)| Difference { metric, one, other, difference };
        self.differences.into_iter().map(difference).collect()
    }

    /// For each cell of the summary, its letters in each metric. Too few runs get none.
    pub(super) fn letters(&self) -> Vec<BTreeMap<String, String>> {
        let mut by_cell: BTreeMap<Vec<String>, BTreeMap<String, String>> = BTreeMap::new();
        for setting in self.settings.iter().filter(|it| !self.has_too_few_runs(it)) {
            for metric in &self.metrics {
                let mut ranking = self.ranking(metric, setting);
                ranking.retain(|(_, figure)| figure.runs > 1);
                if ranking.len() < 2 {
                    continue;
                }
                let differ = |one: usize, other: usize| {
                    self.differ(metric, setting, ranking[one].0, ranking[other].0)
                };
                for ((rival, _), letters) in ranking.iter().zip(letters(ranking.len(), differ)) {
                    let of_cell = by_cell.entry(self.cell(setting, rival)).or_default();
                    of_cell.insert(metric.name.clone(), letters);
                }
            }
        }
        let cells = self.summary.cells.iter();
        cells.map(|cell| by_cell.remove(&cell.values).unwrap_or_default()).collect()
    }

    /// Whether two rivals would share a letter only for lack of runs: they have two runs, or all
    /// runs of one are far from all runs of the other.
    pub(super) fn has_too_few_runs(&self, setting: &[String]) -> bool {
        let lacks_runs = |metric: &Metric, one: &str, other: &str| {
            let contrast = self.contrast(metric, setting, one, other);
            if contrast.is_repeated() || self.differ(metric, setting, one, other) {
                return false;
            }
            match contrast.runs() {
                0 | 1 => false,
                2 => !contrast.is_tie(),
                _ => is_far_below(&contrast.one, &contrast.other),
            }
        };
        let rivals = &self.summary.axes[self.axis].values;
        self.metrics.iter().any(|metric| {
            rivals.iter().any(|one| rivals.iter().any(|other| lacks_runs(metric, one, other)))
        })
    }

    /// The rivals that have the metric in a setting, the best first.
    pub(super) fn ranking(&self, metric: &Metric, setting: &[String]) -> Vec<Ranked<'a>> {
        let figure = |rival: &'a String| {
            Some((rival, self.lookup.get(&self.cell(setting, rival), &metric.name)?))
        };
        let mut ranking: Vec<_> =
            self.summary.axes[self.axis].values.iter().filter_map(figure).collect();
        let sign = if metric.better == Better::More { -1.0 } else { 1.0 };
        ranking.sort_by(|one, other| (sign * one.1.mean).total_cmp(&(sign * other.1.mean)));
        ranking
    }

    /// Whether two rivals differ by more than chance explains.
    pub(super) fn differ(
        &self,
        metric: &Metric,
        setting: &[String],
        one: &str,
        other: &str,
    ) -> bool {
        [(one, other), (other, one)].into_iter().any(|(one, other)| {
            let pairing = (metric.name.clone(), self.cell(setting, one), self.cell(setting, other));
            self.significant.contains(&pairing)
        })
    }

    /// The runs of each cell that would decide between two rivals if their difference is real.
    /// `None` if there is no estimate: for single runs, and for equal means.
    pub(super) fn runs_needed(
        &self,
        metric: &Metric,
        setting: &[String],
        one: &str,
        other: &str,
    ) -> Option<u64> {
        self.contrast(metric, setting, one, other).runs_needed(self.significance)
    }

    fn contrast(&self, metric: &Metric, setting: &[String], one: &str, other: &str) -> Contrast {
        contrast(self.runs, metric, &self.cell(setting, one), &self.cell(setting, other))
    }

    fn cell(&self, setting: &[String], rival: &str) -> Vec<String> {
        with_label(setting, self.axis, rival)
    }
}

/// A label of the compared axis, and its estimate.
pub(super) type Ranked<'a> = (&'a String, &'a Estimate);

fn is_far_below(one: &Sample, other: &Sample) -> bool {
    let highest = one.values().into_iter().fold(0.0, f64::max);
    let others = other.values();
    let lowest = others.iter().copied().fold(f64::INFINITY, f64::min);
    // No ratio to zero exists, so only a value with little noise is far from it.
    let is_clear = highest > 0.0 || others.iter().all(|value| *value <= STEADY_RATIO * lowest);
    is_clear && lowest > FAR_RATIO * highest
}

/// Runs whose values stay within this ratio have little noise.
const STEADY_RATIO: f64 = 1.5;
/// No reader would take values with this ratio to be alike.
const FAR_RATIO: f64 = 3.0;

/// The pairs whose p-values are significant together at this level.
fn significant(tests: &[(Pairing, f64)], level: f64) -> Vec<Pairing> {
    let p_values = Vec::from_iter(tests.iter().map(|(_, p_value)| *p_value));
    let verdicts = tests.iter().zip(stats::holm(&p_values, level));
    verdicts.filter(|(_, differs)| *differs).map(|((pairing, _), _)| pairing.clone()).collect()
}

/// The runs of two cells, paired by seed.
fn contrast(runs: &Runs<'_>, metric: &Metric, one: &[String], other: &[String]) -> Contrast {
    let [one, other] = [one, other]
        .map(|labels| Sample::of(runs.get(labels).into_iter().flatten().copied(), &metric.name));
    Contrast::paired(&one, &other, Scale::Ratio)
}
