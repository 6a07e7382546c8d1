//! Comparison of two executions of an experiment. Each metric of each common cell is compared by a
//! t-test: paired if both were simulated with the same seeds, otherwise Welch's. Holm's procedure
//! bounds the probability that any of these tests reports a change by chance.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_scenario::stats;

use crate::folder::Results;
use crate::record::RunRecord;
use crate::summary::{Better, Metric, Platform};

/// The differences between two executions of an experiment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Comparison {
    /// The differences in how they were run: fields of the experiment, the commit of the program,
    /// or where the peers ran.
    pub run_differently: Vec<String>,
    /// The number of comparisons.
    pub compared: usize,
    /// The number of comparisons without a test, because one side has fewer than two values, or
    /// because the values do not vary on either side but the means differ.
    pub unjudged: usize,
    /// The cells that only one execution has.
    pub missing: Vec<Vec<String>>,
    /// The significant changes, the most significant first.
    pub changes: Vec<MetricChange>,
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
const PRESENTATION: [&str; 11] = [
    "name",
    "about",
    "repetitions",
    "precision",
    "first-seed",
    "show",
    "doubt",
    "compare",
    "headline",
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
    if before.manifest.place != after.manifest.place {
        differences.push("place".to_owned());
    }
    differences
}

/// Compares two executions. `doubt` is the accepted probability of reporting any change where there
/// is none.
pub fn compare(before: &Results, after: &Results, doubt: f64) -> Comparison {
    let cells_before = cells(&before.records);
    let cells_after = cells(&after.records);
    let is_shared = |cell: &Vec<String>| cells_after.contains(cell) && cells_before.contains(cell);
    let mut all: Vec<Vec<String>> = cells_before.iter().chain(&cells_after).cloned().collect();
    all.sort();
    all.dedup();
    let (shared, missing): (Vec<_>, Vec<_>) = all.into_iter().partition(|cell| is_shared(cell));
    let mut tested = Vec::new();
    let mut compared = 0;
    let mut unjudged = 0;
    let is_simulated =
        [before, after].iter().all(|results| results.manifest.place == Platform::Simulated);
    for cell in &shared {
        for metric in &before.manifest.metrics {
            let [by_seed_before, by_seed_after] =
                [before, after].map(|it| values(&it.records, cell, &metric.name));
            if by_seed_before.is_empty() || by_seed_after.is_empty() {
                continue;
            }
            compared += 1;
            let is_paired = is_simulated && by_seed_before.keys().eq(by_seed_after.keys());
            let [old, new]: [Vec<f64>; 2] =
                [by_seed_before, by_seed_after].map(|it| it.into_values().collect());
            let differences: Vec<f64> = old.iter().zip(&new).map(|(old, new)| new - old).collect();
            let p_value = stats::welch(&old, &new)
                .map(|it| if is_paired { stats::paired(&differences) } else { it });
            match p_value {
                Some(p_value) => tested.push(change(cell, metric, (&old, &new), p_value)),
                None => unjudged += 1,
            }
        }
    }
    let p_values: Vec<f64> = tested.iter().map(|change| change.chance).collect();
    let are_significant = stats::holm(&p_values, doubt);
    let significant =
        tested.into_iter().zip(are_significant).filter(|(_, is_significant)| *is_significant);
    let is_large = |change: &MetricChange| {
        (change.after - change.before).abs() >= CHANGE_MIN * change.before.abs()
    };
    let mut changes: Vec<MetricChange> =
        significant.map(|(change, _)| change).filter(is_large).collect();
    changes.sort_by(|a, b| a.chance.total_cmp(&b.chance));
    Comparison {
        run_differently: run_differently(before, after),
        compared,
        unjudged,
        missing,
        changes,
    }
}

fn change(
    cell: &[String],
    metric: &Metric,
    (before, after): (&[f64], &[f64]),
    chance: f64,
) -> MetricChange {
    let mean = |values: &[f64]| values.iter().sum::<f64>() / values.len() as f64;
    let before = mean(before);
    let after = mean(after);
    let is_better = match metric.better {
        Better::Less => Some(after < before),
        Better::More => Some(after > before),
        Better::Neither => None,
    };
    MetricChange {
        cell: cell.to_vec(),
        metric: metric.name.clone(),
        before,
        after,
        chance,
        is_better,
    }
}

fn cells(records: &[RunRecord]) -> Vec<Vec<String>> {
    let mut cells: Vec<Vec<String>> = records.iter().map(|record| record.cell.clone()).collect();
    cells.dedup();
    cells
}

/// The values of a metric in a cell, by seed.
fn values(records: &[RunRecord], cell: &[String], metric: &str) -> BTreeMap<u64, f64> {
    records
        .iter()
        .filter(|record| record.cell == cell)
        .filter_map(|record| Some((record.seed, *record.figures.get(metric)?)))
        .collect()
}
