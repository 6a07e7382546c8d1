//! Finds the fields of an experiment's file that have no effect, or not the one that they state.
//! Released files set such fields, so they get a warning and no error.

use std::collections::BTreeSet;

use synod_consensus::engine::Makers;
use synod_scenario::Scenario;
use synod_scenario::energy::EnergyModel;
use synod_scenario::security::Security;
use synod_sim::model::{Span, Topology};
use synod_sim::trace::TRACED_PEERS_MAX;

use crate::config::{Attacker, AxisConfig};
use crate::grid::{GridCell, Workload};
use crate::overrides::get;
use crate::summary::Platform;
use crate::{Experiment, presets};

/// A warning for each such field. One that some cells use is not idle, because a grid over kinds
/// has the fields of all.
pub fn warnings(experiment: &Experiment, cells: &[GridCell], platform: Platform) -> Vec<String> {
    let mut warnings = of_experiment(experiment, cells, platform);
    warnings.extend(of_workload(experiment, cells));
    warnings.extend(miner_prices(cells));
    // The degree of `consensus` stands for all links, also in a copy with another name.
    let built_in = [&experiment.name, "consensus"].map(built_in_degree);
    warnings.extend(
        cells.iter().filter_map(|cell| of_degree(cell, &built_in)).collect::<BTreeSet<_>>(),
    );
    warnings
}

/// A warning if an axis seems to set the load of an experiment that searches for capacities.
pub fn starting_rate(experiment: &Experiment) -> Option<String> {
    let is_set = experiment.axes.iter().any(|axis| axis.fields == ["load.rate"]);
    let warning = "`load.rate` is only where the search for the capacity begins; to measure at a \
                   given rate, use `synod compare consensus`, or a file without [knee]";
    (is_set && experiment.knee.is_some()).then(|| warning.to_owned())
}

/// A warning for each price of mining that is set although no cell has miners.
pub fn miner_prices(cells: &[GridCell]) -> Vec<String> {
    let mut engines = cells.iter().filter_map(GridCell::scenario).flat_map(Scenario::engines);
    if engines.any(|engine| engine.makers() == Makers::Miners) {
        return Vec::new();
    }
    let is_set = |price: fn(&Security) -> f64| {
        let mut all = cells.iter().filter_map(|cell| cell.assumed.security);
        all.any(|prices| price(&prices) != price(&Security::default()))
    };
    let fields = [
        ("electricity-price", is_set(|it| it.electricity_price)),
        ("miner-price", is_set(|it| it.miner_price)),
        ("miner-years", is_set(|it| it.miner_years)),
    ];
    let set = fields.into_iter().filter(|(_, is_set)| *is_set);
    set.map(|(field, _)| format!("`security.{field}` has no effect without miners")).collect()
}

/// The fields outside the workload. `--print` writes their defaults, so those count as not set.
fn of_experiment(experiment: &Experiment, cells: &[GridCell], platform: Platform) -> Vec<String> {
    let Experiment { attacker, blocks, duration, energy, explain, payments_max, .. } = *experiment;
    let any = |holds: fn(&Scenario) -> bool| cells.iter().filter_map(GridCell::scenario).any(holds);
    let has_window =
        cells.iter().any(|it| it.scenario().is_some() && !it.given.contains_key("duration"));
    let has_chain = any(|it| it.chain.enabled);
    let has_miners =
        any(|it| it.chain.enabled && it.engines().iter().any(|it| it.makers() == Makers::Miners));
    let has_rate =
        any(|it| it.load.as_ref().is_some_and(|it| it.rate.is_some() && it.changes.is_empty()));
    let can_explain = platform == Platform::Simulated
        && any(|it| it.chain.engine.about().is_final() && it.peers as usize <= TRACED_PEERS_MAX);
    let usual = EnergyModel::default();

    let mut warnings = Vec::new();
    let mut warn =
        |field: &str, when: &str| warnings.push(format!("`{field}` has no effect {when}"));
    if attacker != Attacker::default() && !has_chain {
        warn("attacker", "without a [scenario] that has a chain");
    }
    if blocks.is_some() && !has_window {
        warn("blocks", "without a [scenario], or where an axis sets `duration`");
    }
    if duration != Span::ZERO && blocks.is_some() {
        warn("duration", "beside `blocks`");
    }
    if energy.hash_rate.is_some_and(|rate| rate != PRINTED_HASH_RATE) && !has_miners {
        warn("energy.hash-rate", "without a [scenario] that has miners");
    }
    if energy.joules_per_hash != usual.joules_per_hash && !has_miners {
        warn("energy.joules-per-hash", "without a [scenario] that has miners");
    }
    let lacks_hash_rate = has_miners && energy.hash_rate.is_none() && !experiment.has_security();
    if energy.joules_per_hash != usual.joules_per_hash && lacks_hash_rate {
        warn("energy.joules-per-hash", "without [security] or `energy.hash-rate`");
    }
    if energy.joules_per_byte != usual.joules_per_byte && !has_chain {
        warn("energy.joules-per-byte", "without a [scenario] that has a chain");
    }
    let is_all_mined = !any(|it| it.chain.engine.about().makers() != Makers::Miners);
    if energy.joules_per_byte != usual.joules_per_byte && lacks_hash_rate && is_all_mined {
        warn("energy.joules-per-byte", "on mined chains without [security] or `energy.hash-rate`");
    }
    if explain && !can_explain {
        let nodes = format!("at most {TRACED_PEERS_MAX} simulated nodes");
        warn("explain", &format!("without a [scenario] of {nodes} whose blocks are final at once"));
    }
    let has_featured = |axis: &AxisConfig| {
        let is_compared = experiment.compare.as_ref().is_none_or(|name| *name == axis.name);
        is_compared && experiment.featured.iter().all(|label| axis.labels().contains(label))
    };
    if !experiment.featured.is_empty() && !experiment.axes.iter().any(has_featured) {
        warn("featured", "unless the compared axis has all its labels");
    }
    if experiment.fit_costs && experiment.cost_axis().is_none() {
        warn("fit-costs", "without an axis of `load.rate`, or beside [knee]");
    }
    if payments_max.is_some() && !has_rate {
        warn("payments-max", "without a steady `load.rate`");
    }
    warnings
}

fn of_workload(experiment: &Experiment, cells: &[GridCell]) -> Vec<String> {
    let section = experiment.section().name();
    let warning = |field: &String| {
        let setting = cells.iter().filter(|cell| cell.given.contains_key(field));
        let kinds: BTreeSet<String> =
            setting.map(|cell| ignoring_kind(cell, field)).collect::<Option<_>>()?;
        let kinds = Vec::from_iter(kinds).join(" or ");
        Some(format!("`{section}.{field}` has no effect on {kinds} here; remove it"))
    };
    let fields = cells.iter().flat_map(|cell| cell.given.keys()).collect::<BTreeSet<_>>();
    fields.into_iter().filter_map(warning).collect()
}

/// The name of the cell's attack or search protocol, if that ignores the field.
fn ignoring_kind(cell: &GridCell, field: &str) -> Option<String> {
    match &cell.workload {
        Workload::Attack(attack) if !attack.uses(field) => {
            let kind = cell.given.get("kind").and_then(toml::Value::as_str);
            Some(format!("`{}`", kind.unwrap_or(attack.model().name)))
        }
        Workload::Search(search) if !search.uses(field) => Some(format!("`{}`", search.mode)),
        Workload::Attack(_) | Workload::Chain(_) | Workload::Search(_) => None,
    }
}

/// The degree that a saved copy of a built-in experiment has, without its user's doing.
fn built_in_degree(name: &str) -> Option<i64> {
    let preset = Experiment::parse(presets::find(name)?.text).ok()?;
    get(&preset.scenario, "topology.degree")?.as_integer()
}

/// The grid fits the degree of a regular topology to each number of nodes.
fn of_degree(cell: &GridCell, built_in: &[Option<i64>]) -> Option<String> {
    let Scenario { peers, topology, .. } = cell.scenario()?;
    let asked = get(&cell.given, "topology.degree")?.as_integer()?;
    let degree = if let Topology::RandomRegular { degree } = topology {
        *degree
    } else {
        matches!(topology, Topology::Complete {}).then(|| peers - 1)?
    };
    (i64::from(degree) != asked && !built_in.contains(&Some(asked))).then(|| {
        format!("`topology.degree = {asked}` does not fit {peers} nodes; each gets {degree} links")
    })
}

/// Earlier releases have written this default into the files of `--print`.
const PRINTED_HASH_RATE: f64 = 5e20;
