//! What an experiment has assumed: the fields of its cells, with their defaults, and what the
//! models fix. The fields have the names and values that its file takes.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use synod_consensus::engine::BlockRoute;
use synod_scenario::Scenario;
use synod_scenario::config::PeerSelection;
use synod_scenario::metrics::{ChainMetric, SearchMetric};
use synod_sim::model::Transport;
use synod_text::{capitalised, percent};
use toml::{Table, Value};

use super::{costs, leaders};
use crate::Experiment;
use crate::findings::Evidence;
use crate::format::{self, Group};
use crate::grid::{GridCell, Workload};
use crate::summary::{Platform, Summary};

/// Each topic with its text. The topic of a field is the table that it stands in.
pub(super) fn of(evidence: Evidence<'_>) -> Vec<(String, String)> {
    let Evidence { summary, experiment, manifest, cells, .. } = evidence;
    // The searches of early releases had other defaults, and those on real nodes had none of ours.
    let has_defaults = manifest.origin.models > 0
        && (summary.place == Platform::Simulated || summary.has(SearchMetric::SuccessSimulated));
    let fields = Vec::from_iter(cells.iter().map(|cell| fields(cell, has_defaults)));
    let names = BTreeSet::from_iter(fields.iter().flat_map(BTreeMap::keys));
    let of_fields = names.into_iter().map(|topic| {
        let of_cells = fields.iter().map(|fields| fields.get(topic).map_or(&[][..], Vec::as_slice));
        (topic.clone(), by_group(summary, cells, &Vec::from_iter(of_cells)))
    });
    let mut others = vec![
        ("Leaders", leaders::sentences(summary, cells).join("\n")),
        ("Model", cells.first().map_or("", |cell| model(cell, summary.place)).to_owned()),
    ];
    others.retain(|(_, text)| !text.is_empty());
    others.extend(of_experiment(summary, experiment));
    of_fields.chain(others.into_iter().map(|(topic, text)| (topic.to_owned(), text))).collect()
}

/// A line with the settings that all cells share, and one for each group of cells with others.
fn by_group(summary: &Summary, cells: &[GridCell], settings: &[&[String]]) -> String {
    let mut shared = settings[0].to_vec();
    shared.retain(|setting| settings.iter().all(|of_cell| of_cell.contains(setting)));
    let own = cells.iter().zip(settings).map(|(cell, settings)| {
        let own = settings.iter().filter(|setting| !shared.contains(setting)).map(String::as_str);
        (&cell.values[..], Vec::from_iter(own).join("; "))
    });
    let mut groups = format::group(&summary.axes, &Vec::from_iter(own));
    groups.retain(|group| !group.value.is_empty());
    let line = |Group { value, place }| format!("{}: {value}", capitalised(&place));
    let lines = (!shared.is_empty()).then(|| shared.join("; ")).into_iter();
    Vec::from_iter(lines.chain(groups.into_iter().map(line))).join("\n")
}

/// The settings of a cell by topic, each as `field = value`.
fn fields(cell: &GridCell, has_search_defaults: bool) -> BTreeMap<String, Vec<String>> {
    let (section, table) = match &cell.workload {
        Workload::Attack(attack) => {
            let mut table = table_of(attack);
            table.retain(|field, _| attack.uses(field));
            ("Attack", table)
        }
        Workload::Chain(scenario) => ("Scenario", of_scenario(scenario, cell)),
        Workload::Search(search) if has_search_defaults => ("Search", search.fields_in_effect()),
        Workload::Search(_) => ("Search", cell.given.clone()),
    };
    let mut topics: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, value) in table {
        let (topic, fields) = match value {
            Value::Table(fields) => (capitalised(&name), fields),
            value => (section.to_owned(), Table::from_iter([(name, value)])),
        };
        for (field, value) in fields {
            if value.as_array().is_none_or(|items| !items.is_empty()) {
                topics.entry(topic.clone()).or_default().push(format!("{field} = {value}"));
            }
        }
    }
    topics
}

/// The fields that shape a scenario's result, with the defaults of its engine.
fn of_scenario(scenario: &Scenario, cell: &GridCell) -> Table {
    let mut scenario = scenario.clone();
    scenario.name_transport(Transport::default());
    scenario.price_signatures(scenario.chain.signatures);
    scenario.chain = scenario.chain.with_params_in_place().unwrap_or(scenario.chain);
    let mut table = table_of(&scenario);
    table.retain(|field, _| {
        !["about", "checks", "name", "outputs", "seed", "stop"].contains(&field)
    });
    table.insert("window".to_owned(), table_of(&cell.window).into());
    table.extend(cell.assumed.security.map(|it| ("security".to_owned(), table_of(&it).into())));
    if !scenario.chain.enabled {
        table.retain(|field, _| !["chain", "confirmations", "mining"].contains(&field));
        return table;
    }
    let about = scenario.chain.engine.about();
    let given = table["chain"].as_table_mut().and_then(|chain| chain.remove("engine"));
    let params = scenario.chain.engine.added_params().and_then(|it| about.complete_params(it).ok());
    let engine = params.map(|params| {
        let params = params.into_iter().filter(|(_, value)| !value.is_null());
        let mut engine = table_of(&BTreeMap::from_iter(params));
        engine.insert("kind".to_owned(), about.name.into());
        engine.into()
    });
    table.extend(engine.or(given).map(|engine| ("engine".to_owned(), engine)));
    let blocks = match about.block_route() {
        BlockRoute::Derived => "derived by each validator",
        BlockRoute::Leader => "sent by the leader",
        _ => "by gossip",
    };
    let routes = BTreeMap::from([("blocks", blocks), ("transactions", costs::dissemination(cell))]);
    table.insert("routes".to_owned(), table_of(&routes).into());
    table
}

fn table_of(value: &impl Serialize) -> Table {
    Table::try_from(value).unwrap_or_default()
}

/// What no field can change.
const fn model(cell: &GridCell, place: Platform) -> &'static str {
    match (&cell.workload, place) {
        (Workload::Attack(_), _) => "Each attack is played with real replicas.",
        (Workload::Chain(_), Platform::Real) => "Transactions are sent to random nodes.",
        (Workload::Chain(_), Platform::Simulated) => {
            "Transactions are sent to random nodes. Links without a bandwidth have no limit. \
             Without `processor`, computing takes no time, and processor use is an estimate from \
             the counted work."
        }
        (Workload::Search(_), Platform::Real) => {
            "Links have a delay of 10 to 90 ms one way. Requests and answers both count as \
             messages. A round of maintenance takes 1 s with up to 20 nodes, and 50 ms longer for \
             each further node, so larger networks have less maintenance traffic, and suffer more \
             from churn."
        }
        (Workload::Search(_), Platform::Simulated) => {
            "Links have a delay of 10 to 90 ms one way, and no limit of bandwidth. Requests and \
             answers both count as messages. In a flood, each node has four neighbours."
        }
    }
}

/// Whether a scenario has faults of any kind.
pub(super) fn has_faults(scenario: &Scenario) -> bool {
    let has_absent = scenario.absent != PeerSelection::of([])
        && !matches!(scenario.absent, PeerSelection::Count { count: 0, .. });
    has_absent
        || scenario.churn.is_some()
        || !scenario.actions.is_empty()
        || !scenario.adversaries.is_empty()
        || !scenario.schedule.is_empty()
}

fn of_experiment(summary: &Summary, experiment: &Experiment) -> Vec<(&'static str, String)> {
    let mut topics = Vec::new();
    if summary.has(ChainMetric::SafetyTime) {
        let share = percent(experiment.attacker.share);
        let risk = percent(experiment.attacker.risk);
        let text = format!(
            "The runs have no attacker. The time until safe is calculated for one with {share} of \
             the hash rate, stake or validators, who may succeed with a probability of {risk}."
        );
        topics.push(("Attacker", text));
    }
    // Records without processor time are from a version without this model.
    if summary.has(ChainMetric::CpuSecondsPerPayment) {
        let describe = |(_, _, text, source): (&str, f64, String, Option<&str>)| {
            source.map(|source| format!("{text} ({source})")).unwrap_or(text)
        };
        let parts =
            Vec::from_iter(experiment.energy.assumptions().into_iter().map(describe)).join("; ");
        topics.push((
            "Energy",
            format!(
                "Mining, processor time and traffic count, and idle computers do not: {parts}."
            ),
        ));
    }
    let costs = match summary.place {
        Platform::Real => {
            "costs.csv has the duration of each run, and the processor time of the nodes' \
             processes on this computer."
        }
        Platform::Simulated => {
            "costs.csv has the processor time of the simulator itself, and the energy of that \
             time. It says what a run cost the computer that simulated it, not what the protocol \
             costs. The metrics say that."
        }
    };
    topics.push(("Costs", costs.to_owned()));
    let place = match summary.place {
        Platform::Real => "with real processes on one computer",
        Platform::Simulated => "in the simulator",
    };
    let more = experiment.precision.map(|precision| {
        format!(
            ", and then as often as the headline metrics need for ± {precision} (Stein's two \
             stages)"
        )
    });
    let text = format!(
        "Each cell ran {} {place}, with seeds from {}{}. ± is the {} interval of the mean over \
         runs. Compared cells have the same seeds and are compared run by run; all these comparisons hold \
         together at that level (Holm).",
        summary.times_run(),
        experiment.first_seed,
        more.unwrap_or_default(),
        percent(1.0 - summary.doubt),
    );
    topics.push(("Statistics", text));
    topics
}
