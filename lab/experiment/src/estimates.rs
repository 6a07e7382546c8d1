//! The means, intervals and growths of an experiment, from the records of its runs.

mod growth;

use std::collections::{BTreeMap, BTreeSet};

use crate::config::AxisConfig;
use crate::folder::Results;
use crate::format::PAYMENTS_PER_SECOND;
use crate::grid::GridCell;
use crate::precision::two_stage_estimate;
use crate::record::RunRecord;
use crate::sample::{Sample, estimate};
use crate::summary::{Answer, Axis, CellSummary, Estimate, Metric, Summary};
use crate::timeline::Timeline;

/// The records of each cell, by its labels and in the order of their seeds.
pub(crate) type Runs<'a> = BTreeMap<&'a [String], Vec<&'a RunRecord>>;

/// Sorts records by their cells.
pub(crate) fn by_cell(records: &[RunRecord]) -> Runs<'_> {
    let mut runs = Runs::new();
    for record in records {
        runs.entry(&record.cell).or_default().push(record);
    }
    runs
}

/// The summary of an experiment without its answer.
pub(crate) fn of(results: &Results, cells: &[GridCell], runs: &Runs<'_>) -> Summary {
    let Results { experiment, manifest, failures, .. } = results;
    let axes: Vec<Axis> = experiment.axes.iter().map(axis).collect();
    let summarise_cell = |cell: &GridCell| {
        let records = runs.get(&cell.values[..]).map_or(&[][..], Vec::as_slice);
        let figures = estimates(records, results);
        CellSummary {
            values: cell.values.clone(),
            runs: records.len() as u32,
            failed: failures.iter().filter(|failure| failure.cell == cell.values).count() as u32,
            simulated: simulated(records, experiment.doubt),
            unmeasured: unmeasured(records, &figures),
            figures,
            curve: by_rate(records.iter().flat_map(|record| &record.curve), experiment.doubt),
            carried: by_rate(records.iter().flat_map(|record| &record.carried), experiment.doubt),
            explanations: records.iter().flat_map(|record| record.explanations.clone()).collect(),
            latencies: distribution(records),
            timeline: Timeline::mean_of(records.iter().filter_map(|it| it.timeline.as_ref())),
        }
    };
    let summaries: Vec<CellSummary> = cells.iter().map(summarise_cell).collect();
    let is_measured =
        |metric: &&Metric| summaries.iter().any(|cell| cell.figures.contains_key(&metric.name));
    let mut metrics: Vec<Metric> = manifest.metrics.iter().filter(is_measured).cloned().collect();
    // The metrics to show come first, in the order of the experiment.
    let position = |metric: &Metric| {
        experiment.show.iter().position(|name| *name == metric.name).unwrap_or(usize::MAX)
    };
    metrics.sort_by_key(position);
    let (growths, doublings) = growth::fit(&axes, &metrics, cells, runs, experiment.doubt);
    Summary {
        name: experiment.name.clone(),
        about: experiment.about.clone(),
        place: manifest.place,
        repetitions: experiment.first_stage(),
        doubt: experiment.doubt,
        growths,
        doublings,
        axes,
        metrics,
        cells: summaries,
        failures: failures.clone(),
        answer: Answer::default(),
    }
}

fn axis(config: &AxisConfig) -> Axis {
    let unit = match config.fields.first().map(String::as_str) {
        Some("load.rate") => PAYMENTS_PER_SECOND,
        Some(field) if field.contains("bytes") => "B",
        Some(_) | None => "",
    };
    Axis { name: config.name.clone(), values: config.labels(), unit: unit.to_owned() }
}

fn estimates(
    records: &[&RunRecord],
    Results { experiment, manifest, .. }: &Results,
) -> BTreeMap<String, Estimate> {
    let metrics: BTreeSet<&String> =
        records.iter().flat_map(|record| record.figures.keys()).collect();
    let staged = experiment
        .precision
        .map(|_| experiment.headline_among(&manifest.metrics))
        .unwrap_or_default();
    let doubt = experiment.doubt;
    let estimate_of = |metric: &String| {
        let sample = Sample::of(records.iter().copied(), metric);
        if sample.is_empty() {
            return None;
        }
        if !staged.contains(metric) {
            return Some((metric.clone(), sample.estimate(doubt)));
        }
        let of_runs =
            two_stage_estimate(&sample.values(), experiment.first_stage() as usize, doubt);
        Some((metric.clone(), sample.widened(of_runs, doubt)))
    };
    metrics.into_iter().filter_map(estimate_of).collect()
}

/// See [`CellSummary::latencies`]. Transactions that were never confirmed keep the share below 1.
fn distribution(records: &[&RunRecord]) -> Vec<(f64, f64)> {
    let clients = || records.iter().flat_map(|record| &record.clients);
    let mut latencies = Vec::from_iter(clients().filter_map(|client| client.latency()));
    latencies.sort_unstable_by(f64::total_cmp);
    let (confirmed, all) = (latencies.len(), clients().count() as f64);
    let mut ranks = Vec::from_iter((1..=POINTS).map(|step| (confirmed * step).div_ceil(POINTS)));
    ranks.retain(|rank| *rank > 0);
    ranks.dedup();
    ranks.into_iter().map(|rank| (latencies[rank - 1], rank as f64 / all)).collect()
}

/// The points of a distribution.
const POINTS: usize = 100;

/// The estimates from the simulations of real runs.
fn simulated(records: &[&RunRecord], doubt: f64) -> BTreeMap<String, Estimate> {
    let mut values: BTreeMap<&String, Vec<f64>> = BTreeMap::new();
    for (name, value) in records.iter().flat_map(|record| &record.simulated) {
        values.entry(name).or_default().push(*value);
    }
    values.into_iter().map(|(name, values)| (name.clone(), estimate(&values, doubt))).collect()
}

/// The reasons of the runs for each metric that is not among the cell's `figures`.
fn unmeasured(
    records: &[&RunRecord],
    figures: &BTreeMap<String, Estimate>,
) -> BTreeMap<String, String> {
    let mut reasons: BTreeMap<&String, BTreeSet<&str>> = BTreeMap::new();
    for (name, reason) in records.iter().flat_map(|record| &record.unmeasured) {
        reasons.entry(name).or_default().insert(reason);
    }
    reasons.retain(|name, _| !figures.contains_key(*name));
    let joined = |reasons: BTreeSet<&str>| Vec::from_iter(reasons).join(", or ");
    reasons.into_iter().map(|(name, reasons)| (name.clone(), joined(reasons))).collect()
}

/// A figure at each rate that a search for the knee has tried. The searches of all seeds begin at
/// the same rate, so most rates are common to several.
fn by_rate<'a>(points: impl Iterator<Item = &'a (f64, f64)>, doubt: f64) -> Vec<(f64, Estimate)> {
    // The bits of positive numbers are in the order of the numbers.
    let mut figures: BTreeMap<u64, Vec<f64>> = BTreeMap::new();
    for (rate, figure) in points {
        figures.entry(rate.to_bits()).or_default().push(*figure);
    }
    figures
        .into_iter()
        .map(|(rate, values)| (f64::from_bits(rate), estimate(&values, doubt)))
        .collect()
}
