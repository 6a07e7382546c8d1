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

use super::Lookup;
use super::letters::letters;
use crate::estimates::Runs;
use crate::sample::{Contrast, Sample, Scale};
use crate::summary::{Better, Difference, Estimate, Metric, Ranking, Summary, with_label};

/// The values of an axis, compared in each setting of the other axes. A setting is given by the
/// labels of any of its cells.
pub(super) struct Contest<'a> {
    summary: &'a Summary,
    lookup: Lookup<'a>,
    runs: &'a Runs<'a>,
    /// The compared axis.
    axis: usize,
    /// The metrics that are tested.
    metrics: Vec<&'a Metric>,
    settings: BTreeSet<Vec<String>>,
    differences: BTreeMap<Pairing, Estimate>,
    /// The pairs that differ by more than chance explains.
    significant: BTreeSet<Pairing>,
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
        let cases = &summary.axes[axis].values;
        let mut contrasts = BTreeMap::new();
        let reference = with_label(reference, axis, "");
        let mut tests: BTreeMap<bool, Vec<(Pairing, f64)>> = BTreeMap::new();
        for (metric, setting) in
            metrics.iter().flat_map(|metric| settings.iter().map(move |it| (metric, it)))
        {
            for (index, one) in cases.iter().enumerate() {
                for other in &cases[..index] {
                    let [one, other] = [one, other].map(|case| with_label(setting, axis, case));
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
        let doubt = summary.doubt / contrasts.len().max(1) as f64;
        let differences =
            contrasts.into_iter().map(|(it, contrast)| (it, contrast.difference(doubt))).collect();
        let lookup = Lookup::new(summary);
        Self { summary, lookup, runs, axis, metrics, settings, differences, significant }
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
                for ((case, _), letters) in ranking.iter().zip(letters(ranking.len(), differ)) {
                    let of_cell = by_cell.entry(self.cell(setting, case)).or_default();
                    of_cell.insert(metric.name.clone(), letters);
                }
            }
        }
        let cells = self.summary.cells.iter();
        cells.map(|cell| by_cell.remove(&cell.values).unwrap_or_default()).collect()
    }

    /// The order of the cases in a setting, for each metric in which one can be better.
    pub(super) fn rankings(&self, setting: &[String]) -> Vec<Ranking> {
        let ranking = |metric: &&Metric| {
            let ranked = self.ranking(metric, setting);
            let is_beaten = |rank: &usize| {
                ranked[..*rank].iter().any(|it| self.differ(metric, setting, it.0, ranked[*rank].0))
            };
            (metric.better != Better::Neither && ranked.len() > 1).then(|| Ranking {
                metric: metric.name.clone(),
                rivals: ranked.iter().map(|(label, figure)| ((*label).clone(), **figure)).collect(),
                ahead: (0..ranked.len()).find(is_beaten).unwrap_or(0),
            })
        };
        self.metrics.iter().filter_map(ranking).collect()
    }

    /// Whether two cells differ significantly. `None` if they were not tested.
    pub(super) fn verdict(&self, metric: &str, one: &[String], other: &[String]) -> Option<bool> {
        let pairings = [(one, other), (other, one)]
            .map(|(one, other)| (metric.to_owned(), one.to_vec(), other.to_vec()));
        let tested = pairings.iter().find(|pairing| self.differences.contains_key(pairing))?;
        Some(self.significant.contains(tested))
    }

    /// Whether two cases would share a letter only for lack of runs: they have two runs, or all
    /// runs of one are far from all runs of the other.
    fn has_too_few_runs(&self, setting: &[String]) -> bool {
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
        let cases = &self.summary.axes[self.axis].values;
        self.metrics.iter().any(|metric| {
            cases.iter().any(|one| cases.iter().any(|other| lacks_runs(metric, one, other)))
        })
    }

    /// The cases that have the metric in a setting, the best first.
    fn ranking(&self, metric: &Metric, setting: &[String]) -> Vec<Ranked<'a>> {
        let figure = |case: &'a String| {
            Some((case, self.lookup.get(&self.cell(setting, case), &metric.name)?))
        };
        let mut ranking: Vec<_> =
            self.summary.axes[self.axis].values.iter().filter_map(figure).collect();
        let sign = if metric.better == Better::More { -1.0 } else { 1.0 };
        ranking.sort_by(|one, other| (sign * one.1.mean).total_cmp(&(sign * other.1.mean)));
        ranking
    }

    /// Whether two cases differ by more than chance explains.
    fn differ(&self, metric: &Metric, setting: &[String], one: &str, other: &str) -> bool {
        [(one, other), (other, one)].into_iter().any(|(one, other)| {
            let pairing = (metric.name.clone(), self.cell(setting, one), self.cell(setting, other));
            self.significant.contains(&pairing)
        })
    }

    fn contrast(&self, metric: &Metric, setting: &[String], one: &str, other: &str) -> Contrast {
        contrast(self.runs, metric, &self.cell(setting, one), &self.cell(setting, other))
    }

    fn cell(&self, setting: &[String], case: &str) -> Vec<String> {
        with_label(setting, self.axis, case)
    }
}

/// A label of the compared axis, and its estimate.
type Ranked<'a> = (&'a String, &'a Estimate);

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
pub(super) fn contrast(
    runs: &Runs<'_>,
    metric: &Metric,
    one: &[String],
    other: &[String],
) -> Contrast {
    let [one, other] = [one, other]
        .map(|labels| Sample::of(runs.get(labels).into_iter().flatten().copied(), &metric.name));
    Contrast::paired(&one, &other, Scale::Ratio)
}
