//! The result of an experiment as a reader gets it: tables, one sentence, and what was assumed.

mod assumptions;
mod break_even;
mod capacity;
mod causes;
mod cautions;
mod chains;
mod conditions;
mod contest;
mod costs;
mod dependence;
mod energy;
mod engines;
mod figures;
mod leaders;
mod letters;
mod lineup;
mod opening;
mod published;
mod saturation;
mod table;
mod thresholds;
mod unmeasured;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use synod_scenario::metrics::ChainMetric;

use self::assumptions::Topic;
pub(crate) use self::assumptions::payment_route;
pub use self::conditions::describe_network;
use self::contest::Contest;
pub use self::costs::{CostLine, Costs, Crossover};
use self::lineup::Lineup;
use self::opening::ContestOpening;
pub use self::opening::{Opening, Ranking};
pub use self::published::{
    ComparedPoint, PointVerdict, PublishedTable, Reproduction, published_tables,
};
pub use self::table::{Column, ColumnKind, Entry, Row, Table};
use crate::attack::{AttackKind, confirmations_needed};
use crate::folder::Results;
use crate::grid::{GridCell, Workload};
use crate::summarise::Runs;
use crate::summary::{Better, Estimate, Metric, Platform, Summary};
use crate::{Experiment, format, presets};

/// What an experiment has shown.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Answer {
    /// The question that it answers.
    #[serde(default)]
    pub question: String,
    /// The answer in short.
    #[serde(default)]
    pub opening: Opening,
    /// The axis whose values compete.
    pub compared: Option<String>,
    /// The values of that axis that the opening is about.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub featured: Vec<String>,
    /// The labels on the first axis that stand for real chains.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chains: Vec<String>,
    /// The metrics that the experiment is about.
    pub headline: Vec<String>,
    /// The cell at whose labels sentences and plots hold the axes that they are not about.
    pub reference: Vec<String>,
    /// The result, in sentences: that of the opening, and those of thresholds and published points.
    pub verdict: Vec<String>,
    /// Further results, and reasons for caution.
    pub notes: Vec<String>,
    /// The differences between the competing values, in each headline metric and setting.
    pub differences: Vec<Difference>,
    /// For each cell, its letters by headline metric. Two cells that differ only on the compared
    /// axis share a letter unless their difference is significant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub letters: Vec<BTreeMap<String, String>>,
    /// Further tables: real beside simulated searches, where thresholds are crossed, and growth and
    /// energy in the reference setting.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tables: Vec<Table>,
    /// The published points of the chosen cells, beside our results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<Reproduction>,
    /// The metrics of the main figure's panels. Empty if the main figure is the first plot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub panels: Vec<String>,
    /// The plots that carry the result: a metric, and an axis or another metric.
    pub plots: Vec<(String, String)>,
    /// Topics, and what was assumed about each.
    pub assumptions: Vec<(String, String)>,
    /// The values of the full grid that were left out.
    pub left_out: Vec<String>,
    /// The command that runs the experiment again.
    pub command: String,
}

/// The difference between two competing values, from their runs with the same seeds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Difference {
    /// The metric.
    pub metric: String,
    /// The labels of one cell.
    pub one: Vec<String>,
    /// The labels of the cell that is subtracted from it.
    pub other: Vec<String>,
    /// The mean difference. The intervals of all differences hold together at the experiment's
    /// level (Bonferroni).
    pub difference: Estimate,
}

/// The estimates of a summary, by cell and metric.
pub(crate) struct Lookup<'a>(BTreeMap<&'a [String], &'a BTreeMap<String, Estimate>>);

impl<'a> Lookup<'a> {
    pub(crate) fn new(summary: &'a Summary) -> Self {
        Self(summary.cells.iter().map(|cell| (&cell.values[..], &cell.figures)).collect())
    }

    pub(crate) fn get(&self, labels: &[String], metric: &str) -> Option<&'a Estimate> {
        self.0.get(labels)?.get(metric)
    }
}

/// The labels of a cell with another label on one axis.
pub fn with_label(labels: &[String], axis: usize, label: &str) -> Vec<String> {
    let mut labels = labels.to_vec();
    label.clone_into(&mut labels[axis]);
    labels
}

/// The labels of a numeric axis with their numbers, in ascending order.
pub(crate) fn ascending(summary: &Summary, axis: usize) -> Option<Vec<(&String, f64)>> {
    let mut labels: Vec<_> =
        summary.axes[axis].values.iter().zip(summary.axes[axis].numbers()?).collect();
    labels.sort_by(|one, other| one.1.total_cmp(&other.1));
    Some(labels)
}

/// Gives a summary its answer.
pub(crate) fn answered(
    mut summary: Summary,
    results: &Results,
    cells: &[GridCell],
    runs: &Runs<'_>,
) -> Summary {
    let Results { experiment, manifest, .. } = results;
    let names = experiment.headline_among(&manifest.metrics);
    // The contest borrows a copy, because the tables take their letters from the summary.
    let unanswered = summary.clone();
    let headline: Vec<&Metric> = names.iter().filter_map(|name| unanswered.metric(name)).collect();
    let mut measured = headline.clone();
    measured.retain(|metric| format::assumption(metric).is_none());
    let compared = compared_axis(&summary, experiment);
    let reference = reference(&summary, experiment, compared, &names);
    let contest =
        compared.map(|axis| Contest::new(&unanswered, axis, measured.clone(), runs, &reference));
    let letters = contest.as_ref().map(Contest::letters).unwrap_or_default();
    summary.answer.letters.clone_from(&letters);
    summary.answer.featured = featured(&summary, experiment, compared);

    let lineup = Lineup::new(&summary, cells, compared, &reference);
    let is_asked_for =
        |it: &&Metric| names.contains(&it.name) || experiment.show.contains(&it.name);
    let asked_for = Vec::from_iter(manifest.metrics.iter().filter(is_asked_for));
    let energy = energy::table(&lineup, &experiment.energy)
        .filter(|_| asked_for.iter().any(|metric| is_energy(metric)));
    let of_contest = contest.as_ref().and_then(|contest| {
        ContestOpening { summary: &summary, contest, lineup: &lineup, reference: &reference }
            .tell(&headline, experiment)
    });

    let published = published::compare(&summary, experiment);
    let (of_thresholds, crossings) =
        thresholds::crossings(&summary, &experiment.thresholds, &reference);
    let mut opening = of_contest.unwrap_or_else(|| {
        let ranges = headline.iter().filter_map(|metric| range(&summary, metric));
        let findings = Vec::from_iter(
            published::tally(&published)
                .into_iter()
                .chain(of_thresholds.clone())
                .chain(break_even::sentence(&summary, cells))
                .chain(ranges),
        );
        opening::of_findings(&summary, experiment, cells, &findings)
    });
    let (order, costs) = costs::tell(&lineup, experiment, runs).unzip();
    opening.costs = costs;
    if opening.table.is_some() {
        let dependence = || dependence::sentence(&lineup, measured.first()?);
        opening
            .sentences
            .extend(published::tally(&published).or(order.flatten()).or_else(dependence));
    }
    let mut verdict = opening.sentences.clone();
    verdict.extend(of_thresholds.into_iter().filter(|it| !opening.sentences.contains(it)));
    verdict.extend(attack_advice(cells));

    let cautions = cautions::of_result(&summary, results, cells, runs, &headline);
    let mut notes = [cautions.clone(), cautions::of_method(&summary, cells)].concat();
    // Without faults, it is enough that the assumptions have these settings.
    if cells.iter().filter_map(GridCell::scenario).any(|it| assumptions::faults(it).is_some()) {
        notes.extend(leaders::sentences(&summary, cells));
    }
    notes.extend(causes::notes(&lineup, cells, &asked_for));
    notes.extend(saturation::notes(&summary, runs));
    notes.extend(unmeasured::notes(&summary, asked_for.into_iter()));
    let command = Some(manifest.origin.command.clone()).filter(|command| !command.is_empty());
    let real = if summary.place == Platform::Real { " --real" } else { "" };
    let tables = Table::of_backends(&summary).into_iter().chain(crossings);
    let preset = preset_of(results);
    let form = preset.as_ref().unwrap_or(experiment);
    let plots = figures::plots(&summary, experiment, &headline, compared);
    let answer = Answer {
        question: if form.question.is_empty() { &form.name } else { &form.question }.clone(),
        panels: figures::panels(&summary, form, &names, compared, &plots),
        plots,
        opening: Opening { cautions, ..opening },
        compared: compared.map(|axis| summary.axes[axis].name.clone()),
        featured: summary.answer.featured.clone(),
        chains: Vec::new(),
        headline: headline.iter().map(|metric| metric.name.clone()).collect(),
        reference,
        verdict,
        notes,
        differences: contest.map(Contest::into_differences).unwrap_or_default(),
        letters,
        tables: tables.chain(lineup.growth(&measured)).chain(energy).collect(),
        published,
        assumptions: assumed(&summary, results, cells),
        left_out: manifest.origin.left_out.clone(),
        command: command.unwrap_or_else(|| format!("synod run experiment.toml{real}")),
    };
    chains::with_chains(Summary { answer, ..summary }, experiment, cells)
}

/// The built-in comparison whose results an earlier release has stored without a question.
fn preset_of(Results { experiment, manifest, .. }: &Results) -> Option<Experiment> {
    let lacks_question = experiment.question.is_empty() && !manifest.origin.command.is_empty();
    if !lacks_question {
        return None;
    }
    Experiment::parse(presets::find(&experiment.name)?.text).ok()
}

fn assumed(summary: &Summary, results: &Results, cells: &[GridCell]) -> Vec<(String, String)> {
    let mut assumptions = assumptions::of(summary, &results.experiment, cells);
    if results.manifest.origin.models == 0 {
        assumptions.retain(|(topic, _)| !matches!(topic, Topic::Churn | Topic::Overlays));
    }
    assumptions.into_iter().map(|(topic, text)| (topic.to_string(), text)).collect()
}

fn is_energy(metric: &Metric) -> bool {
    metric.id == Some(ChainMetric::JoulesPerPayment.into())
}

/// The experiment's featured labels, if the compared axis has them all.
fn featured(summary: &Summary, experiment: &Experiment, compared: Option<usize>) -> Vec<String> {
    let competes = |label| compared.is_some_and(|axis| summary.axes[axis].values.contains(label));
    if experiment.featured.iter().all(competes) { experiment.featured.clone() } else { Vec::new() }
}

fn compared_axis(summary: &Summary, experiment: &Experiment) -> Option<usize> {
    let is_chosen = |index: &usize| match &experiment.compare {
        Some(name) => summary.axes[*index].name == *name,
        None => experiment.chains.is_empty() && summary.axes[*index].numbers().is_none(),
    };
    summary
        .varied_axes()
        .into_iter()
        .find(is_chosen)
        .filter(|axis| summary.axes[*axis].values.len() <= RIVALS_MAX)
}

/// All pairs of competing values are compared, and each may need a letter of its own.
const RIVALS_MAX: usize = 26;

/// A cell in whose setting as many values compete as in any, in as many headline metrics. Among
/// these, it has the most nodes, a number from the middle of other numeric axes, and else the first
/// label. Where costs are fitted, it has the load of the scenario.
fn reference(
    summary: &Summary,
    experiment: &Experiment,
    compared: Option<usize>,
    headline: &[String],
) -> Vec<String> {
    let setting = |labels: &[String]| {
        compared.map_or_else(|| labels.to_vec(), |axis| with_label(labels, axis, ""))
    };
    let mut rivals: BTreeMap<Vec<String>, usize> = BTreeMap::new();
    let mut metrics: BTreeMap<Vec<String>, BTreeSet<&String>> = BTreeMap::new();
    for cell in summary.cells.iter().filter(|cell| cell.runs > 0) {
        *rivals.entry(setting(&cell.values)).or_default() += 1;
        let measured = headline.iter().filter(|name| cell.figures.contains_key(*name));
        metrics.entry(setting(&cell.values)).or_default().extend(measured);
    }
    let ranks = |axis: usize| -> BTreeMap<&String, usize> {
        let Some(labels) = ascending(summary, axis) else {
            return summary.axes[axis].values.iter().zip(0..).collect();
        };
        let best = if summary.axes[axis].name == "peers" {
            labels.len() - 1
        } else {
            let load = experiment.reference_load().filter(|_| experiment.cost_axis() == Some(axis));
            let own = labels.iter().position(|(label, _)| Some(*label) == load.as_ref());
            own.unwrap_or((labels.len() - 1) / 2)
        };
        labels
            .into_iter()
            .enumerate()
            .map(|(index, (label, _))| (label, index.abs_diff(best)))
            .collect::<BTreeMap<_, _>>()
    };
    let ranks: Vec<_> = (0..summary.axes.len()).map(ranks).collect();
    let best = summary.cells.iter().min_by_key(|cell| {
        let distances: Vec<usize> =
            cell.values.iter().zip(&ranks).map(|(label, ranks)| ranks[label]).collect();
        let setting = setting(&cell.values);
        let content = (rivals.get(&setting), metrics.get(&setting).map(BTreeSet::len));
        (std::cmp::Reverse(content), distances)
    });
    best.map(|cell| cell.values.clone()).unwrap_or_default()
}

/// The confirmations that a merchant needs against each share of the hash rate in the grid, at each
/// delay.
fn attack_advice(cells: &[GridCell]) -> Vec<String> {
    let mut cases = Vec::new();
    for cell in cells {
        if let Workload::Attack(attack) = &cell.workload
            && attack.kind == AttackKind::Majority
            && !cases.contains(&(attack.share, attack.delay))
        {
            cases.push((attack.share, attack.delay));
        }
    }
    cases
        .into_iter()
        .take(RIVALS_MAX)
        .map(|(share, delay)| confirmations_needed(share, delay))
        .collect()
}

/// The lowest and the highest value of a metric.
fn range(summary: &Summary, metric: &Metric) -> Option<String> {
    let figures =
        || summary.cells.iter().filter_map(|cell| Some((cell, cell.figures.get(&metric.name)?)));
    let low = figures().min_by(|one, other| one.1.mean.total_cmp(&other.1.mean))?;
    let high = figures().max_by(|one, other| one.1.mean.total_cmp(&other.1.mean))?;
    let title = opening::subject(metric);
    let varied = summary.varied_axes();
    if low.1.mean == high.1.mean {
        return Some(format!("{title} is {}.", format::estimate(metric, low.1)));
    }
    let [low, high] = [low, high].map(|(cell, figure)| {
        format!(
            "{} with {}",
            format::in_short(metric, figure),
            format::place(&summary.axes, &cell.values, &varied)
        )
    });
    Some(format!("{title} ranges from {low} to {high}."))
}

/// The affected cells in words, after a space. Empty if all are affected, and `None` if none is.
/// `is_affected` gets the index of a cell.
fn place_of(summary: &Summary, is_affected: &dyn Fn(usize) -> bool) -> Option<String> {
    let marked =
        summary.cells.iter().enumerate().map(|(at, cell)| (&cell.values[..], is_affected(at)));
    let mut groups = format::group(&summary.axes, &marked.collect::<Vec<_>>()).into_iter();
    let place = groups.find(|group| group.value)?.place;
    if place.is_empty() {
        return Some(place);
    }
    Some(format!(" {}", place.replace("otherwise", "in most cells")))
}

/// A cell that loses a larger share of its transactions has not carried its load.
const LOSS_MAX: f64 = 0.05;
