//! The result of an experiment as a reader gets it: tables, one sentence, and what was assumed.

mod assumptions;
mod capacity;
mod causes;
mod chains;
mod conditions;
mod contest;
mod costs;
mod energy;
mod engines;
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
use synod_collections::{Collect, SharedSort};
use synod_scenario::metrics::ChainMetric;
use synod_scenario::real::approximations;
use synod_text::capitalised;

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
use crate::Experiment;
use crate::attack::{AttackKind, confirmations_needed};
use crate::folder::{MODELS, Results};
use crate::grid::{GridCell, Workload};
use crate::precision::RUNS_MAX;
use crate::record::CORE_WAIT_SHARE_MAX;
use crate::sample::Sample;
use crate::summarise::Runs;
use crate::summary::{Better, Estimate, Metric, Platform, Summary};
use crate::words::{self, title};

/// What an experiment has shown.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Answer {
    /// The answer in short.
    #[serde(default)]
    pub opening: Opening,
    /// The axis whose values compete.
    pub compared: Option<String>,
    /// The values of that axis that the opening and the first figure are about.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub featured: Vec<String>,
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

/// The names of the metrics that an experiment is about.
pub(crate) fn headline(experiment: &Experiment, metrics: &[Metric]) -> Vec<String> {
    if !experiment.headline.is_empty() {
        return experiment.headline.clone();
    }
    let shown = experiment
        .show
        .iter()
        .filter_map(|name| metrics.iter().find(|metric| metric.name == *name));
    let candidates = shown.chain(metrics.iter().filter(|_| experiment.show.is_empty()));
    candidates
        .filter(|metric| metric.better != Better::Neither)
        .take(3)
        .map(|metric| metric.name.clone())
        .collect()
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
    labels.shared_sort_by(|one, other| one.1.total_cmp(&other.1));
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
    let names = headline(experiment, &manifest.metrics);
    // The contest borrows a copy, because the tables take their letters from the summary.
    let unanswered = summary.clone();
    let headline: Vec<&Metric> = names.iter().filter_map(|name| unanswered.metric(name)).collect();
    let mut measured = headline.clone();
    measured.retain(|metric| words::assumption(metric).is_none());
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

    let (mut verdict, crossings) =
        thresholds::crossings(&summary, &experiment.thresholds, &reference);
    verdict.extend(attack_advice(cells));
    verdict.extend(of_contest.iter().flat_map(|opening| opening.sentences.clone()));
    if verdict.is_empty() {
        verdict.extend(headline.iter().filter_map(|metric| range(&summary, metric)));
    }
    let published = published::compare(&summary, experiment);
    verdict.splice(..0, published::tally(&published));
    let mut opening =
        of_contest.unwrap_or_else(|| opening::of_findings(&summary, experiment, cells, &verdict));
    if let Some((sentences, costs)) = costs::tell(&lineup, experiment, runs) {
        verdict.extend_from_slice(&sentences);
        opening.sentences.splice(..0, sentences);
        opening.costs = Some(costs);
    }

    let mut cautions = cautions(&summary, experiment, cells, &headline);
    cautions.extend(repetition_caution(&summary, runs, &headline));
    cautions.extend(capacity::cautions(&summary, experiment, runs));
    cautions.extend(saturation::cautions(&summary, runs));
    if manifest.origin.models != MODELS {
        let caution = "Another release began these runs, with other models of the network.";
        cautions.push(caution.to_owned());
    }
    let mut notes = cautions.clone();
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
    let answer = Answer {
        opening: Opening { cautions, ..opening },
        compared: compared.map(|axis| summary.axes[axis].name.clone()),
        featured: summary.answer.featured.clone(),
        plots: plots(&summary, experiment, &headline, compared),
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
            .collect_map()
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

/// The confirmations that a merchant needs against each share of the hash rate in the grid.
fn attack_advice(cells: &[GridCell]) -> Vec<String> {
    let mut shares = Vec::new();
    for cell in cells {
        if let Workload::Attack(attack) = &cell.workload
            && attack.kind == AttackKind::Majority
            && !shares.contains(&attack.share)
        {
            shares.push(attack.share);
        }
    }
    shares.into_iter().take(RIVALS_MAX).map(confirmations_needed).collect()
}

/// The lowest and the highest value of a metric.
fn range(summary: &Summary, metric: &Metric) -> Option<String> {
    let figures =
        || summary.cells.iter().filter_map(|cell| Some((cell, cell.figures.get(&metric.name)?)));
    let low = figures().min_by(|one, other| one.1.mean.total_cmp(&other.1.mean))?;
    let high = figures().max_by(|one, other| one.1.mean.total_cmp(&other.1.mean))?;
    let title = capitalised(&title(metric));
    let varied = summary.varied_axes();
    if low.1.mean == high.1.mean {
        return Some(format!("{title}: {}.", words::estimate(metric, low.1)));
    }
    let [low, high] = [low, high].map(|(cell, figure)| {
        format!(
            "{} with {}",
            words::estimate(metric, figure),
            words::place(&summary.axes, &cell.values, &varied)
        )
    });
    Some(format!("{title}: from {low} to {high}."))
}

/// Where the seed has changed nothing.
fn repetition_caution(summary: &Summary, runs: &Runs<'_>, headline: &[&Metric]) -> Option<String> {
    let is_repeated = |at: usize, metric: &Metric| {
        let records = runs.get(&summary.cells[at].values[..]).into_iter().flatten();
        Sample::of(records.copied(), &metric.name).is_repeated
    };
    headline.iter().find_map(|metric| {
        let place = place_of(summary, &|at| is_repeated(at, metric))?;
        let what = if words::is_capacity(metric) { "search for the capacity" } else { "run" };
        Some(format!(
            "All seeds gave the same {what}{place}, so they count as one. Give the links random \
             delays to see how much it varies."
        ))
    })
}

/// What limits the result: runs that failed, loads that were not carried, floods that ended early,
/// intervals that stayed wide.
fn cautions(
    summary: &Summary,
    experiment: &Experiment,
    cells: &[GridCell],
    headline: &[&Metric],
) -> Vec<String> {
    let place_of = |is_affected: &dyn Fn(usize) -> bool| place_of(summary, is_affected);
    let exceeds = |at: usize, metric: ChainMetric, limit: f64| {
        summary.cells[at].figure(metric).is_some_and(|it| it.mean > limit)
    };
    let losses = [ChainMetric::UnconfirmedShare, ChainMetric::RefusedShare];
    let overloaded = place_of(&|at| losses.iter().any(|loss| exceeds(at, *loss, LOSS_MAX)));
    let cut_short = place_of(
        &|at| matches!(&cells[at].workload, Workload::Search(it) if it.is_flood_cut_short()),
    );
    let is_plugin =
        |at: usize| matches!(&cells[at].workload, Workload::Search(it) if it.is_plugin());
    let has_plugins_as_rivals = place_of(&is_plugin).is_some_and(|place| !place.is_empty());
    let capped =
        place_of(&|at| experiment.precision.is_some() && summary.cells[at].runs >= RUNS_MAX);
    let is_single = summary.cells.iter().all(|cell| cell.runs < 2) && !headline.is_empty();
    let is_short =
        |at: usize| summary.cells[at].runs + summary.cells[at].failed < experiment.first_stage();
    let has_energy = summary.has(ChainMetric::CpuSecondsPerPayment)
        && headline.iter().any(|metric| is_energy(metric));
    let starved = place_of(&|at| exceeds(at, ChainMetric::CoreWaitShare, CORE_WAIT_SHARE_MAX));
    let scenarios = cells.iter().filter_map(GridCell::scenario);
    let approximations: BTreeSet<&str> = scenarios
        .filter(|_| summary.place == Platform::Real)
        .flat_map(approximations)
        .collect_set();
    let notes = [
        starved.map(|place| {
            format!(
                "The machine lacked processor time{place}: nodes waited for a core, so their times \
                 are too long. Use fewer nodes or an idle machine."
            )
        }),
        place_of(&|at| summary.cells[at].failed > 0)
            .map(|place| format!("Runs failed{place}. The figures leave them out.")),
        place_of(&is_short)
            .map(|place| format!("Runs are missing{place}; `synod run --resume` adds them.")),
        has_energy.then(|| {
            format!("Energy is assumed, not measured: {}.", energy::prices(&experiment.energy))
        }),
        overloaded.map(|place| {
            format!(
                "More than 5 % of the transactions were refused or never confirmed{place}. \
                 Latencies leave them out."
            )
        }),
        cut_short.map(|place| {
            format!(
                "Floods end before they reach every node{place}, which lowers cost and success."
            )
        }),
        has_plugins_as_rivals.then(|| {
            "Plugins do not follow `replicas`. Those that come with synod keep one unsigned copy \
             of a record, which makes them cheaper, and makes them lose more under churn."
                .to_owned()
        }),
        capped.map(|place| {
            format!("{RUNS_MAX} runs were too few for the precision that was asked{place}.")
        }),
        is_single.then(|| {
            "Single runs have no intervals, so no difference can be told from chance.".to_owned()
        }),
    ];
    let approximations =
        approximations.iter().map(|it| format!("Real nodes only approximate {it}."));
    notes
        .into_iter()
        .flatten()
        .chain(opening::skip_cautions(summary))
        .chain(approximations)
        .collect()
}

/// The affected cells in words, after a space. Empty if all are affected, and `None` if none is.
/// `is_affected` gets the index of a cell.
fn place_of(summary: &Summary, is_affected: &dyn Fn(usize) -> bool) -> Option<String> {
    let marked =
        summary.cells.iter().enumerate().map(|(at, cell)| (&cell.values[..], is_affected(at)));
    let mut groups = words::group(&summary.axes, &marked.collect::<Vec<_>>()).into_iter();
    let place = groups.find(|group| group.value)?.place;
    if place.is_empty() {
        return Some(place);
    }
    Some(format!(" {}", place.replace("otherwise", "in most cells")))
}

/// A cell that loses a larger share of its transactions has not carried its load.
const LOSS_MAX: f64 = 0.05;

/// The experiment's plots whose axes have several values, or else each headline metric along such
/// axes.
fn plots(
    summary: &Summary,
    experiment: &Experiment,
    headline: &[&Metric],
    compared: Option<usize>,
) -> Vec<(String, String)> {
    let varied: Vec<&str> =
        summary.varied_axes().into_iter().map(|index| summary.axes[index].name.as_str()).collect();
    let chosen = experiment
        .plots
        .iter()
        .filter_map(|plot| plot.split_once(" by ").or(plot.split_once(" against ")));
    let is_known = |along: &str| {
        varied.contains(&along) || summary.metric(along).is_some() && !varied.is_empty()
    };
    let owned = |(metric, axis): (&str, &str)| (metric.to_owned(), axis.to_owned());
    let plots: Vec<_> = chosen
        .filter(|(metric, axis)| summary.metric(metric).is_some() && is_known(axis))
        .collect();
    if !plots.is_empty() {
        return plots.into_iter().map(owned).collect();
    }
    let compared = compared.map(|axis| summary.axes[axis].name.as_str());
    let along: Vec<&str> = varied
        .iter()
        .copied()
        .filter(|axis| Some(*axis) != compared || varied.len() == 1)
        .collect();
    let of_axis = |axis| headline.iter().map(move |metric| (metric.name.as_str(), axis));
    along.into_iter().flat_map(of_axis).take(DEFAULT_PLOTS_MAX).map(owned).collect()
}

/// An experiment that names no plots gets at most this many.
const DEFAULT_PLOTS_MAX: usize = 3;
