//! The conditions under which some cells were measured, short enough for a sentence or a caption.

use std::collections::BTreeSet;

use synod_scenario::Scenario;
use synod_sim::model::{Distribution, Rate, Span};
use synod_text::{capitalised, number, percent};

use super::engines;
use crate::Experiment;
use crate::format::{self, amount};
use crate::grid::{GridCell, Workload};
use crate::summary::{Platform, Summary};

/// Sentences on a scenario's size, links and load, and on the leaders of its engine.
pub fn describe_network(scenario: &Scenario) -> Vec<String> {
    let mut facts = vec![format!("{} simulated nodes", scenario.peers)];
    facts.extend(link_facts(scenario));
    let rate = scenario.load.as_ref().and_then(|load| load.rate);
    facts.extend(rate.map(|rate| format::payments_per_second(&number(rate))));
    facts.push(format!("`chain.block-time` is {}", time(scenario.chain.block_time)));
    let leaders =
        super::leaders::settings(scenario).map(|it| format!("Leaders and timeouts: {it}."));
    [format!("{}.", facts.join("; "))].into_iter().chain(leaders).collect()
}

/// The number of nodes: `16 simulated peers`. `None` for attacks, which have no such number.
fn peers(summary: &Summary, cells: &[&GridCell]) -> Option<String> {
    let counts = || cells.iter().filter_map(|cell| cell_peers(cell));
    let (least, most) = (counts().min()?, counts().max()?);
    let place = match summary.place {
        Platform::Real => "real",
        Platform::Simulated => "simulated",
    };
    Some(match least == most {
        true => format!("{least} {place} nodes"),
        false => format!("{least} to {most} {place} nodes"),
    })
}

/// All that these cells have in common, and what sets the cases on the axis `compared` apart.
pub(super) fn in_full(
    summary: &Summary,
    experiment: &Experiment,
    cells: &[&GridCell],
    compared: Option<usize>,
) -> String {
    let Some(first) = cells.first() else { return String::new() };
    let is_held = |axis: &usize| cells.iter().all(|it| it.values[*axis] == first.values[*axis]);
    let held: Vec<usize> = (0..summary.axes.len()).filter(is_held).collect();
    let mut shared = common(summary, experiment, cells, &held);
    let mut holders: Vec<(String, Vec<&GridCell>)> = Vec::new();
    // Only cases are few enough to be named with their own facts.
    let first_facts = facts(first);
    let is_told = |fact: &String| compared.is_some() || first_facts.contains(fact);
    for &cell in cells {
        for fact in facts(cell).into_iter().filter(is_told) {
            match holders.iter_mut().find(|(known, _)| *known == fact) {
                Some((_, cells)) => cells.push(cell),
                None => holders.push((fact, vec![cell])),
            }
        }
    }
    let mut sentences = Vec::new();
    for (fact, holders) in holders {
        if holders.len() == cells.len() {
            shared.extend((!shared.contains(&fact)).then_some(fact));
        } else if let Some(axis) = compared {
            let labels: Vec<&String> = holders.iter().map(|cell| &cell.values[axis]).collect();
            sentences.push(format!(
                "For {}: {fact}.",
                format::setting(&summary.axes[axis], &labels).replace(" or ", " and ")
            ));
        }
    }
    let shared = (!shared.is_empty()).then(|| capitalised(&format!("{}.", shared.join("; "))));
    let sentences = shared.into_iter().chain(sentences).chain(runs(summary, cells));
    sentences.collect::<Vec<_>>().join(" ")
}

/// What all these cells have in common, and their runs, in short phrases.
pub(super) fn shared(
    summary: &Summary,
    experiment: &Experiment,
    cells: &[&GridCell],
) -> Vec<String> {
    let Some(first) = cells.first() else { return Vec::new() };
    let is_held = |axis: &usize| cells.iter().all(|it| it.values[*axis] == first.values[*axis]);
    let held = Vec::from_iter((0..summary.axes.len()).filter(is_held));
    let mut parts = common(summary, experiment, cells, &held);
    for fact in facts(first) {
        if !parts.contains(&fact) && cells.iter().all(|cell| facts(cell).contains(&fact)) {
            parts.push(fact);
        }
    }
    parts.extend(run_counts(summary, cells).map(|count| match &*count {
        "1" => "one run each".to_owned(),
        _ => format!("means of {count} runs"),
    }));
    parts
}

/// The nodes, the labels on these axes, and the load if all cells have the same.
fn common(
    summary: &Summary,
    experiment: &Experiment,
    cells: &[&GridCell],
    axes: &[usize],
) -> Vec<String> {
    let Some(first) = cells.first() else { return Vec::new() };
    let mut parts = Vec::from_iter(peers(summary, cells));
    let named = axes.iter().filter(|&&axis| {
        let name = summary.axes[axis].name.as_str();
        // The facts then say "no faults".
        let is_faultless = matches!(name, "crashed" | "silent") && first.values[axis] == "0";
        name != "peers" && !is_faultless
    });
    parts.extend(named.map(|&axis| {
        let setting = format::setting(&summary.axes[axis], &[&first.values[axis]]);
        if experiment.knee.is_some() && summary.axes[axis].unit == format::PAYMENTS_PER_SECOND {
            format!("a search that begins near {setting}")
        } else {
            setting
        }
    }));
    let load_of = |cell: &GridCell| load(experiment, cell.scenario()?);
    let load = load_of(first).filter(|load| !parts.contains(load));
    parts.extend(load.filter(|_| cells.iter().all(|cell| load_of(cell) == load_of(first))));
    parts
}

fn load(experiment: &Experiment, scenario: &Scenario) -> Option<String> {
    let load = scenario.load.as_ref()?;
    Some(match (&experiment.knee, load.clients, load.rate) {
        (Some(knee), ..) => format!("a load of {} of the capacity", percent(knee.share)),
        (None, Some(clients), _) => format!("{} clients", clients.count),
        (None, None, _) if !load.changes.is_empty() => "a changing rate".to_owned(),
        (None, None, None) => format!("the arrivals of `{}`", load.times.as_ref()?),
        (None, None, Some(rate)) => format::payments_per_second(&number(rate)),
    })
}

fn cell_peers(cell: &GridCell) -> Option<u32> {
    match &cell.workload {
        Workload::Attack(_) => None,
        Workload::Chain(scenario) => Some(scenario.peers),
        Workload::Search(search) => Some(search.peers),
    }
}

/// What shapes the result of a cell most, besides its nodes and its load.
fn facts(cell: &GridCell) -> Vec<String> {
    match &cell.workload {
        Workload::Attack(attack) => vec![format!("{} in each run", attack.tries_text())],
        Workload::Chain(scenario) => chain_facts(scenario),
        Workload::Search(search) => {
            let churn = if search.churn.is_some() { "nodes leave and return" } else { "no churn" };
            vec![churn.to_owned(), format!("{} searches in each run", search.queries)]
        }
    }
}

fn chain_facts(scenario: &Scenario) -> Vec<String> {
    let is_faultless = !super::assumptions::has_faults(scenario);
    let facts = [
        is_faultless.then(|| "no faults".to_owned()),
        scenario.chain.enabled.then(|| when_payments_count(scenario)),
        scenario.searches.as_ref().map(|it| format!("{} searches in each run", it.count)),
    ];
    link_facts(scenario).into_iter().chain(facts.into_iter().flatten()).collect()
}

fn link_facts(scenario: &Scenario) -> Vec<String> {
    let links = &scenario.links;
    let delay = links.delay.as_ref().map(|delay| match delay {
        Distribution::Constant { value } => format!("a link delay of {}", time(*value)),
        Distribution::LogNormal { median, .. } => {
            format!("a median link delay of {}", time(*median))
        }
        Distribution::Exponential { .. }
        | Distribution::Pareto { .. }
        | Distribution::Uniform { .. }
        | Distribution::Weibull { .. } => {
            format!("a mean link delay of {}", amount(delay.mean_secs(), "s"))
        }
    });
    let facts = [
        delay,
        links.regions.as_ref().map(|name| format!("the links of the regions `{name}`")),
        links.upload.map(|rate| format!("{} up", bandwidth(rate))),
    ];
    facts.into_iter().flatten().collect()
}

/// The number of runs behind each figure, and what ± means.
pub(super) fn runs(summary: &Summary, cells: &[&GridCell]) -> Option<String> {
    Some(match &*run_counts(summary, cells)? {
        "1" => "Each figure is from one run.".to_owned(),
        count => format!("Means of {count} runs, with {} intervals.", percent(1.0 - summary.doubt)),
    })
}

/// The runs of each of these cells that has any: `4`, or `2 to 4`.
fn run_counts(summary: &Summary, cells: &[&GridCell]) -> Option<String> {
    let labels = cells.iter().map(|cell| &cell.values).collect::<BTreeSet<_>>();
    let summaries = summary.cells.iter().filter(|cell| labels.contains(&cell.values));
    let counts: Vec<u32> = summaries.map(|cell| cell.runs).filter(|runs| *runs > 0).collect();
    let (least, most) = (counts.iter().min()?, counts.iter().max()?);
    Some(if least == most { least.to_string() } else { format!("{least} to {most}") })
}

/// When blocks come, and when their transactions count.
fn when_payments_count(scenario: &Scenario) -> String {
    if scenario.chain.engine.about().is_final() {
        return "a transaction counts once it is committed".to_owned();
    }
    let interval = time(scenario.chain.block_time);
    if scenario.load.is_none() {
        return format!("a block every {interval}");
    }
    if engines::has_delayed_finality(scenario) {
        return format!("a block every {interval}, and a transaction counts when it is final");
    }
    let depth = scenario.confirmations;
    format!("a block every {interval}, and a transaction counts when it is {depth} deep")
}

pub(super) fn time(span: Span) -> String {
    amount(span.secs(), "s")
}

fn bandwidth(rate: Rate) -> String {
    amount(rate.bytes_per_sec() as f64 * 8.0, "bit/s")
}
