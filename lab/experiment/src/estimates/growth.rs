//! Fits power laws to the metrics along numeric axes. A DHT grows with the logarithm of its nodes,
//! so it gets a line against that instead.
//!
//! The runs of one seed can share random numbers, so each seed gets a fit of its own, and the
//! interval is Student's over these exponents.

use std::collections::{BTreeMap, BTreeSet};

use synod_consensus::PaymentRoute;
use synod_consensus::engine::BlockRoute;
use synod_dht::OverlayKind;
use synod_scenario::config::GossipConfig;
use synod_scenario::metrics::{ChainMetric, MetricId};
use synod_scenario::{Scenario, ScenarioPlan, stats};
use synod_sim::model::Topology;

use super::Runs;
use crate::grid::{GridCell, Workload, payment_route};
use crate::sample::{Sample, estimate};
use crate::summary::{Axis, Doubling, Estimate, Growth, Metric};

/// The growth of each metric along each numeric axis, for each combination of labels on the other
/// axes.
pub(super) fn fit(
    axes: &[Axis],
    metrics: &[Metric],
    cells: &[GridCell],
    runs: &Runs<'_>,
    doubt: f64,
) -> (Vec<Growth>, Vec<Doubling>) {
    let is_unfilled = |cell: &&GridCell| cell.scenario().is_some_and(has_unfilled_mesh);
    let unfilled =
        cells.iter().filter(is_unfilled).map(|cell| cell.number).collect::<BTreeSet<_>>();
    let mut growths = Vec::new();
    let mut doublings = Vec::new();
    for (index, axis) in axes.iter().enumerate() {
        let Some(numbers) = axis.numbers() else { continue };
        let x_of: BTreeMap<&String, f64> = axis.values.iter().zip(numbers).collect();
        // A line consists of the cells that differ only on this axis. It is identified by their
        // other labels.
        let mut lines: BTreeMap<Vec<String>, Vec<&GridCell>> = BTreeMap::new();
        for cell in cells.iter().filter(|cell| runs.contains_key(&cell.values[..])) {
            let mut other_labels = cell.values.clone();
            other_labels.remove(index);
            lines.entry(other_labels).or_default().push(cell);
        }
        let mut lines: Vec<_> =
            lines.into_iter().map(|(at, line)| (at, of_one_law(line))).collect();
        lines.retain(|(_, line)| !line.is_empty());
        lines.sort_by_key(|(_, line)| line[0].number);
        for (metric, (at, line)) in
            metrics.iter().flat_map(|metric| lines.iter().map(move |line| (metric, line)))
        {
            let line = &with_full_meshes(line, metric, &unfilled);
            if line.len() < GROWTH_POINTS_MIN {
                continue;
            }
            let x = |cell: &GridCell| x_of[&cell.values[index]];
            let over = line.iter().map(|cell| cell.values[index].clone()).collect();
            if axis.name == "peers" && line.iter().all(|cell| searches_a_dht(cell)) {
                let point = |cell: &GridCell, value| Some((x(cell).log2(), value));
                if let Some(step) = slope(&metric.name, line, runs, point, doubt) {
                    doublings.push(Doubling {
                        metric: metric.name.clone(),
                        at: at.clone(),
                        over,
                        step,
                    });
                }
                continue;
            }
            let point = |cell: &GridCell, value| log_point(x(cell), value);
            let Some(exponent) = slope(&metric.name, line, runs, point, doubt) else { continue };
            let is_capacity = metric.id == Some(ChainMetric::Knee.into());
            let margin = if is_capacity { margin_of_steps(line, runs, &x) } else { 0.0 };
            let expected = |cell: &&GridCell| log_point(x(cell), predicted(metric.id?, cell)?);
            let theory = line.iter().map(expected).collect::<Option<Vec<_>>>();
            growths.push(Growth {
                metric: metric.name.clone(),
                axis: axis.name.clone(),
                at: at.clone(),
                over,
                exponent: exponent.mean,
                low: exponent.low - margin,
                high: exponent.high + margin,
                theory: theory
                    .and_then(|points| stats::slope(&points, doubt))
                    .map(|(exponent, _)| exponent),
            });
        }
    }
    (growths, doublings)
}

/// Whether the only work of a cell is to search an overlay with routes of O(log n) hops. Those of
/// a plugin may grow in any way.
fn searches_a_dht(cell: &GridCell) -> bool {
    use OverlayKind::{Chord, KademliaLab, KademliaLibp2p};
    let is_dht = |overlay| matches!(overlay, Some(Chord | KademliaLab | KademliaLibp2p));
    match &cell.workload {
        Workload::Attack(_) => false,
        Workload::Chain(scenario) => {
            let mut kinds = scenario.overlays.iter().flat_map(|overlays| &overlays.kinds);
            !scenario.chain.enabled && kinds.all(|name| is_dht(OverlayKind::in_scenarios(name)))
        }
        Workload::Search(search) => is_dht(search.overlay()),
    }
}

/// The largest part of a line that can follow one law: cells with the same topology, and whose
/// floods are complete.
fn of_one_law(mut line: Vec<&GridCell>) -> Vec<&GridCell> {
    line.retain(
        |cell| !matches!(&cell.workload, Workload::Search(search) if search.is_flood_cut_short()),
    );
    let topology = |cell: &GridCell| {
        cell.scenario().map(|scenario| std::mem::discriminant(&scenario.topology))
    };
    let count =
        |cell: &&GridCell| line.iter().filter(|other| topology(other) == topology(cell)).count();
    let most_common = line.iter().copied().max_by_key(count).and_then(topology);
    line.retain(|cell| topology(cell) == most_common);
    line
}

/// The cells of a line along the nodes in which the gossip mesh has reached its degree. In a
/// smaller network the mesh links all nodes, so its traffic grows as n², which says nothing about
/// larger ones. Votes do not travel over the mesh. `unfilled` has the numbers of the other cells.
fn with_full_meshes<'a>(
    line: &[&'a GridCell],
    metric: &Metric,
    unfilled: &BTreeSet<usize>,
) -> Vec<&'a GridCell> {
    let peers = |cell: &GridCell| cell.scenario().map(|scenario| scenario.peers);
    let mut cells = line.to_vec();
    if line.iter().any(|cell| peers(cell) != peers(line[0]))
        && metric.id != Some(ChainMetric::VotesPerBlock.into())
    {
        cells.retain(|cell| !unfilled.contains(&cell.number));
    }
    cells
}

fn has_unfilled_mesh(scenario: &Scenario) -> bool {
    let GossipConfig::Mesh(mesh) = &scenario.gossip else { return false };
    let chain = &scenario.chain;
    let is_small = matches!(scenario.topology, Topology::Complete {})
        && scenario.peers as usize <= mesh.degree_high;
    if !chain.enabled || !is_small {
        return false;
    }
    chain.engine.about().block_route() == BlockRoute::Gossip
        || payment_route(scenario) == PaymentRoute::Gossip
}

/// The mean slope of the seeds that have the metric in all cells of the line. `None` if there is
/// none, or if a value has no point: to leave out only the runs with a 0 would bias the fit.
fn slope(
    metric: &str,
    line: &[&GridCell],
    runs: &Runs<'_>,
    point: impl Fn(&GridCell, f64) -> Option<(f64, f64)>,
    doubt: f64,
) -> Option<Estimate> {
    let mut by_seed: BTreeMap<u64, Vec<(f64, f64)>> = BTreeMap::new();
    for cell in line {
        let records = &runs[&cell.values[..]];
        if Sample::of(records.iter().copied(), metric).is_empty() {
            return None;
        }
        for record in records {
            let Some(value) = record.figures.get(metric) else { continue };
            by_seed.entry(record.seed).or_default().push(point(cell, *value)?);
        }
    }
    let complete = by_seed.values().filter(|points| points.len() == line.len());
    let fits: Vec<_> = complete.filter_map(|points| stats::slope(points, doubt)).collect();
    match &fits[..] {
        [] => None,
        // A single seed has only the scatter around its line.
        [(mean, interval)] => {
            Some(Estimate { mean: *mean, low: interval.low, high: interval.high, runs: 1 })
        }
        _ => Some(estimate(&fits.iter().map(|(exponent, _)| *exponent).collect::<Vec<_>>(), doubt)),
    }
}

/// By how much the exponent of capacities can change while each stays within its search's step.
fn margin_of_steps(line: &[&GridCell], runs: &Runs<'_>, x: &dyn Fn(&GridCell) -> f64) -> f64 {
    let records = line.iter().flat_map(|cell| &runs[&cell.values[..]]);
    let steps = records.filter_map(|it| Some(it.knee_high()? / it.figure(ChainMetric::Knee)?));
    let step = steps.fold(1.0, f64::max).ln();
    let centre = line.iter().map(|cell| x(cell).ln()).sum::<f64>() / line.len() as f64;
    let distances = || line.iter().map(|cell| (x(cell).ln() - centre).abs());
    step / 2.0 * distances().sum::<f64>() / distances().map(|it| it * it).sum::<f64>()
}

/// A point on logarithmic axes, or `None` if a coordinate has no logarithm.
fn log_point(x: f64, y: f64) -> Option<(f64, f64)> {
    (x > 0.0 && y > 0.0 && y.is_finite()).then(|| (x.ln(), y.ln()))
}

/// The minimum number of different values on an axis for which a power law is fitted.
const GROWTH_POINTS_MIN: usize = 3;

/// The value of a metric in a cell, if theory predicts one.
fn predicted(metric: MetricId, cell: &GridCell) -> Option<f64> {
    match metric {
        // The gossip of a block. The metric also counts messages for transactions, but they grow in
        // the same way.
        MetricId::Chain(ChainMetric::MessagesPerBlock) => {
            plan(cell).filter(|plan| !plan.chain.about().is_final())?.block_messages()
        }
        MetricId::Chain(ChainMetric::VotesPerBlock) => plan(cell)?.chain.rule().votes_per_block(),
        _ => None,
    }
}

fn plan(cell: &GridCell) -> Option<ScenarioPlan> {
    let scenario = cell.scenario()?;
    cell.plan(scenario.seed, None).ok()
}
