//! Comparison of two executions of an experiment. Each metric of each common cell is tested: in
//! pairs where both were simulated with the same seeds, otherwise as independent samples. Holm's
//! procedure bounds the probability that any of these tests reports a change by chance. Whatever
//! cannot be compared is named.

mod cells;

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;
use synod_scenario::stats;

use self::cells::{Cell, Matching};
use crate::folder::Results;
use crate::record::RunRecord;
use crate::sample::{Contrast, Sample, Scale};
use crate::summary::{Better, Platform};

/// The differences between two executions of an experiment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    /// The differences in how they were run: fields of the experiment, the commit of the program,
    /// or where the nodes ran.
    pub run_differently: Vec<String>,
    /// The number of comparisons: one for each metric that a cell has in both executions.
    pub compared: usize,
    /// The number of these that have no result, because the values differ and one side has a single
    /// run.
    pub unjudged: usize,
    /// The cells that only one execution has.
    pub missing: Vec<Vec<String>>,
    /// Everything that could not be compared, including `unjudged` and `missing`.
    pub not_compared: Vec<Omission>,
    /// The significant changes, the most significant first.
    pub changes: Vec<MetricChange>,
}

impl Comparison {
    /// Whether everything was compared, and nothing has changed.
    pub fn passes(&self) -> bool {
        self.compared > 0 && self.not_compared.is_empty() && self.changes.is_empty()
    }
}

/// A cell, or some of its runs or metrics, that could not be compared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Omission {
    /// The labels of the cell.
    pub cell: Vec<String>,
    /// The metrics, or none if the reason concerns all.
    pub metrics: Vec<String>,
    /// Why they could not be compared.
    pub reason: String,
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.cell.is_empty() {
            write!(f, "cell {}: ", self.cell.join(" "))?;
        }
        f.write_str(&self.reason)?;
        if !self.metrics.is_empty() {
            write!(f, ": {}", self.metrics.join(", "))?;
        }
        Ok(())
    }
}

/// A significant change of a metric.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MetricChange {
    /// The labels of the cell.
    pub cell: Vec<String>,
    /// The metric.
    pub metric: String,
    /// The mean before.
    pub before: f64,
    /// The mean after.
    pub after: f64,
    /// The p-value: the probability of a difference at least as large if nothing has changed.
    pub chance: f64,
    /// Whether the change is an improvement. `None` for a neutral metric.
    pub is_better: Option<bool>,
}

/// Smaller changes, relative to the mean, are not reported. A paired test finds even one more byte
/// in each run.
const CHANGE_MIN: f64 = 0.001;

/// The fields of an experiment that do not change what a run measures.
const PRESENTATION: [&str; 13] = [
    "name",
    "question",
    "about",
    "repetitions",
    "precision",
    "first-seed",
    "show",
    "doubt",
    "compare",
    "headline",
    "panels",
    "plots",
    "thresholds",
];

/// The differences in how two executions were run.
fn run_differently(before: &Results, after: &Results) -> Vec<String> {
    let fields = |results: &Results| -> toml::Table {
        let text = results.experiment.to_toml();
        let mut table: toml::Table = text.parse().expect("a written experiment can be read");
        for name in PRESENTATION {
            table.remove(name);
        }
        table
    };
    let fields_before = fields(before);
    let fields_after = fields(after);
    let names: BTreeSet<&String> = fields_before.keys().chain(fields_after.keys()).collect();
    let is_different = |name: &&String| fields_before.get(*name) != fields_after.get(*name);
    let mut differences: Vec<String> = names.into_iter().filter(is_different).cloned().collect();
    if before.manifest.commit != after.manifest.commit {
        differences.push("commit".to_owned());
    }
    if before.manifest.origin.protocols != after.manifest.origin.protocols {
        differences.push("protocols".to_owned());
    }
    if before.manifest.place != after.manifest.place {
        differences.push("place".to_owned());
    }
    differences
}

/// Compares two executions. `doubt` is the accepted probability of reporting any change where there
/// is none.
pub fn compare(before: &Results, after: &Results, doubt: f64) -> Comparison {
    let Matching { pairs, alone } = cells::matching(before, after);
    let mut comparison = Comparison {
        run_differently: run_differently(before, after),
        compared: 0,
        unjudged: 0,
        missing: alone.iter().flatten().map(|cell| cell.labels.clone()).collect(),
        not_compared: Vec::new(),
        changes: Vec::new(),
    };
    for (side, cells) in SIDES.iter().zip(&alone) {
        for cell in cells {
            comparison.omit(cell, Vec::new(), format!("only the {side} experiment has it"));
        }
    }
    let mut tested = Vec::new();
    for cells in &pairs {
        comparison.check_runs(cells);
        tested.extend(comparison.test_metrics(cells, [before, after]));
    }
    let p_values: Vec<f64> = tested.iter().map(|change| change.chance).collect();
    let is_large = |change: &MetricChange| {
        (change.after - change.before).abs() >= CHANGE_MIN * change.before.abs()
    };
    for (change, is_significant) in tested.into_iter().zip(stats::holm(&p_values, doubt)) {
        if is_significant && change.after != change.before && is_large(&change) {
            comparison.changes.push(change);
        }
    }
    comparison.changes.sort_by(|a, b| a.chance.total_cmp(&b.chance));
    comparison
}

/// What the two executions are called.
const SIDES: [&str; 2] = ["older", "newer"];

impl Comparison {
    fn omit(&mut self, cell: &Cell<'_>, metrics: Vec<String>, reason: String) {
        self.not_compared.push(Omission { cell: cell.labels.clone(), metrics, reason });
    }

    /// Names the runs of a cell that failed or are missing.
    fn check_runs(&mut self, cells: &[Cell<'_>; 2]) {
        for (side, cell) in SIDES.iter().zip(cells) {
            let runs = cell.records.len() + cell.failures.len() + cell.runs_missing;
            if let Some(first) = cell.failures.first() {
                let reason = format!(
                    "{} of {runs} {side} runs failed (seed {}: {})",
                    cell.failures.len(),
                    first.seed,
                    first.reason
                );
                self.omit(cell, Vec::new(), reason);
            }
            if cell.runs_missing > 0 {
                let reason = format!(
                    "{} of {runs} {side} runs are missing; `synod run --resume` adds them",
                    cell.runs_missing
                );
                self.omit(cell, Vec::new(), reason);
            }
        }
    }

    /// Tests each metric that the older runs of a cell have, and names those that allow no test.
    fn test_metrics(&mut self, cells: &[Cell<'_>; 2], results: [&Results; 2]) -> Vec<MetricChange> {
        let [older, newer] = cells;
        if older.records.is_empty() || newer.records.is_empty() {
            return Vec::new();
        }
        let is_simulated = results.iter().all(|it| it.manifest.place == Platform::Simulated);
        let metrics: BTreeSet<&String> =
            older.records.iter().flat_map(|record| record.figures.keys()).collect();
        if metrics.is_empty() {
            self.omit(older, Vec::new(), "the older runs have no metrics".to_owned());
        }
        let mut tested = Vec::new();
        let mut lost = Vec::new();
        let mut unjudged = Vec::new();
        for metric in metrics {
            let [old, new] =
                [older, newer].map(|cell| Sample::of(cell.records.iter().copied(), metric));
            if old.is_empty() {
                continue;
            }
            let is_lost = |record: &&RunRecord| old.has(record.seed) && !new.has(record.seed);
            if new.is_empty() || newer.records.iter().any(is_lost) {
                lost.push(metric.clone());
            }
            if new.is_empty() {
                continue;
            }
            self.compared += 1;
            let known = results[0].manifest.metrics.iter().find(|known| known.name == *metric);
            let better = known.map_or(Better::Neither, |known| known.better);
            match test(&old, &new, is_simulated) {
                Some((contrast, chance)) => {
                    tested.push(change(older, (metric, better), &contrast, chance));
                }
                None if is_repeated(older, &old, &new) => {}
                None => unjudged.push(metric.clone()),
            }
        }
        self.unjudged += unjudged.len();
        for (metrics, reason) in [
            (lost, "newer runs lack metrics that the older have"),
            (unjudged, "values differ, and a test needs two runs on each side (add --repetitions)"),
        ] {
            if !metrics.is_empty() {
                self.omit(older, metrics, reason.to_owned());
            }
        }
        tested
    }
}

/// The contrast that shows a change best, and its p-value. Simulated runs with the same seed are
/// pairs. If other runs remain, all are also tested as independent samples, and the p-value allows
/// for both tests (Bonferroni). `None` if a side has a single run.
fn test(old: &Sample, new: &Sample, is_simulated: bool) -> Option<(Contrast, f64)> {
    let paired = is_simulated.then(|| Contrast::paired(old, new, Scale::Difference));
    let is_all_paired = paired.as_ref().is_some_and(|it| it.runs() == old.len().max(new.len()));
    let unpaired = (!is_all_paired).then(|| Contrast::unpaired(old, new));
    let with_p_value = |contrast: Contrast| contrast.p_value().map(|p_value| (contrast, p_value));
    let tests: Vec<_> = paired.into_iter().chain(unpaired).filter_map(with_p_value).collect();
    let count = tests.len() as f64;
    let (contrast, p_value) = tests.into_iter().min_by(|one, other| one.1.total_cmp(&other.1))?;
    Some((contrast, (count * p_value).min(1.0)))
}

/// Whether the newer runs have the same values as the older, which needs no test. A value that only
/// the newer run of a seed has does not count.
fn is_repeated(older: &Cell<'_>, old: &Sample, new: &Sample) -> bool {
    let is_added = |seed| !old.has(seed) && older.records.iter().any(|record| record.seed == seed);
    Contrast::unpaired(old, &new.with_seeds(|seed| !is_added(seed))).is_tie()
}

fn change(
    cell: &Cell<'_>,
    (metric, better): (&str, Better),
    contrast: &Contrast,
    chance: f64,
) -> MetricChange {
    let before = contrast.one.mean();
    let after = contrast.other.mean();
    let is_better =
        better.is_more().map(|is_more| if is_more { after > before } else { after < before });
    MetricChange {
        cell: cell.labels.clone(),
        metric: metric.to_owned(),
        before,
        after,
        chance,
        is_better,
    }
}
