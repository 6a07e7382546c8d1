//! The grid of an experiment: a cell for each combination of the axes' values, except those that
//! are skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::de::DeserializeOwned;
use synod_consensus::PaymentRoute;
use synod_consensus::engine::Makers;
use synod_scenario::assumptions::Assumptions;
use synod_scenario::config::ChainConfig;
use synod_scenario::security::Security;
use synod_scenario::{Scenario, ScenarioError, TextPosition};
use synod_sim::model::{Span, Topology};
use synod_subprocess::protocols::Fingerprint;
use toml::{Table, Value};

use crate::attack::AttackConfig;
use crate::config::{AxisConfig, RUNS_MAX, Section, matches_rule, parse_label};
use crate::error::field_error;
use crate::overrides::{get, merge, put};
use crate::references::{REFERENCE, SEED, resolve, with_seed};
use crate::search::SearchConfig;
pub use crate::window::Window;
use crate::{Experiment, ExperimentError, ramp, window};

/// A cell of the grid: one combination of values, and what it runs.
#[derive(Clone, Debug, PartialEq)]
pub struct GridCell {
    /// The index of the cell among those that are not skipped.
    pub number: usize,
    /// The cell's label on each axis.
    pub values: Vec<String>,
    /// The workload. A scenario has the experiment's first seed.
    pub workload: Workload,
    /// When a scenario is measured.
    pub window: Window,
    /// What the calculated metrics assume.
    pub assumed: Assumptions,
    /// The texts of the files that the scenario names, from [`inputs::load`](crate::inputs::load).
    pub files: BTreeMap<String, Arc<str>>,
    /// How those files are read, if an earlier release stored them.
    pub(crate) readings: Arc<synod_scenario::readings::Readings>,
    /// The fields of the workload that the file sets for this cell.
    pub(crate) given: Table,
    /// The fields of the scenario, if some of them stand for the run's seed.
    pub(crate) seeded: Option<Table>,
    /// Whether the load of a run rises during the warm-up.
    has_ramp: bool,
}

/// What the runs of a cell measure.
#[derive(Clone, Debug, PartialEq)]
pub enum Workload {
    /// An attack, many times.
    Attack(AttackConfig),
    /// Nodes with a chain.
    Chain(Box<Scenario>),
    /// Nodes that search for shared items.
    Search(SearchConfig),
}

impl GridCell {
    /// The scenario, or `None` for another workload.
    pub fn scenario(&self) -> Option<&Scenario> {
        match &self.workload {
            Workload::Chain(scenario) => Some(scenario),
            Workload::Attack(_) | Workload::Search(_) => None,
        }
    }

    /// Says so if the network or the attacker has fewer validators than the file suggests.
    pub(crate) fn validators_warning(&self) -> Option<String> {
        match &self.workload {
            Workload::Attack(attack) => attack.rounding_warning(),
            Workload::Chain(scenario) => scenario.validators_warning(),
            Workload::Search(_) => None,
        }
    }

    /// Whether a field of the scenario stands for the run's seed.
    pub(crate) const fn follows_seed(&self) -> bool {
        self.seeded.is_some()
    }

    /// The scenario of a run, in which the fields that follow the seed have their values, and
    /// the load has its ramp.
    pub fn scenario_for(&self, seed: u64) -> Result<Scenario, String> {
        let scenario = self.scenario().ok_or("the cell has no scenario")?;
        let mut scenario = match &self.seeded {
            Some(table) => {
                with_fitting_topology(read(with_seed(table, seed)).map_err(|it| it.to_string())?)
            }
            None => scenario.clone(),
        };
        if let Some(load) = scenario.load.as_mut().filter(|_| self.has_ramp) {
            ramp::apply(load, self.window.warm_up);
        }
        Ok(scenario)
    }
}

/// All cells of an experiment, the last axis changing fastest. Each cell is checked, and errors
/// name it. `text` is the experiment's file, in which errors are located.
pub fn cells(experiment: &Experiment, text: &str) -> Result<Vec<GridCell>, ExperimentError> {
    let mut cells = Vec::new();
    let mut indices = vec![0; experiment.axes.len()];
    let labels: Vec<Vec<String>> = experiment.axes.iter().map(AxisConfig::labels).collect();
    loop {
        let values: Vec<String> =
            labels.iter().zip(&indices).map(|(labels, index)| labels[*index].clone()).collect();
        if skipping_rule(experiment, &values).is_none() {
            cells.push(cell(experiment, cells.len(), &indices, values, text)?);
        }
        // Advance the last axis that has a next value, and restart the ones after it.
        let has_next = |axis: &usize| indices[*axis] + 1 < labels[*axis].len();
        let Some(advanced) = (0..indices.len()).rev().find(has_next) else { break };
        indices[advanced] += 1;
        indices[advanced + 1..].fill(0);
    }
    if cells.is_empty() {
        let first = Vec::from_iter(labels.iter().map(|labels| labels[0].clone()));
        let rule = skipping_rule(experiment, &first).map(describe_rule).unwrap_or_default();
        let message = format!(
            "`skip` leaves no cell to run: the experiment skips {rule}; choose other values"
        );
        return Err(ExperimentError::Empty(message));
    }
    let runs = cells.len() * experiment.first_stage() as usize;
    if runs > RUNS_MAX {
        let expected = format!("at most {RUNS_MAX} runs of all cells together");
        return Err(ExperimentError::invalid_field("repetitions", expected, runs).located(text));
    }
    Ok(cells)
}

/// The values that an entry of `skip` names, by axis.
type SkipRule = BTreeMap<String, Vec<Value>>;

fn describe_rule(rule: &SkipRule) -> String {
    let parts =
        rule.iter().map(|(axis, values)| format!("{axis} = {}", Value::from(values.clone())));
    Vec::from_iter(parts).join(" with ")
}

fn skipping_rule<'a>(experiment: &'a Experiment, values: &[String]) -> Option<&'a SkipRule> {
    experiment.skip.iter().find(|rule| {
        let matches = |(axis, value): (&AxisConfig, &String)| {
            rule.get(&axis.name)
                .is_none_or(|skipped| skipped.iter().any(|skipped| matches_rule(skipped, value)))
        };
        !rule.is_empty() && experiment.axes.iter().zip(values).all(matches)
    })
}

/// The name of a cell in messages: "engine = pow, peers = 8".
pub(crate) fn cell_name(axes: &[String], values: &[String]) -> String {
    let named: Vec<String> =
        axes.iter().zip(values).map(|(axis, value)| format!("{axis} = {value}")).collect();
    if named.is_empty() { "the only cell".to_owned() } else { named.join(", ") }
}

/// The fields of the cell with these indices and labels on the axes.
fn fields(
    experiment: &Experiment,
    indices: &[usize],
    values: &[String],
    text: &str,
) -> Result<Table, ExperimentError> {
    let mut table = experiment.common_fields().clone();
    for (axis_index, (axis, value_index)) in experiment.axes.iter().zip(indices).enumerate() {
        match axis.cases.get(*value_index) {
            Some(case) => merge(&mut table, "", &case.set),
            None => {
                for field in &axis.fields {
                    put(&mut table, field, &axis.values[*value_index]).map_err(|expected| {
                        let fields = format!("axes[{axis_index}].fields");
                        ExperimentError::invalid_field(fields, expected, field).located(text)
                    })?;
                }
            }
        }
    }
    let unresolved = table.clone();
    let value_of = |path: &str| {
        let axis = experiment.axes.iter().position(|axis| axis.name == path);
        let label = || axis.map(|axis| parse_label(&values[axis]));
        get(&unresolved, path).cloned().or_else(label)
    };
    let mut unknown = resolve(&mut table, &value_of);
    unknown.retain(|path| path != SEED || experiment.section() != Section::Scenario);
    let Some(path) = unknown.first() else { return Ok(table) };
    let expected = format!(
        "the path of a field after `{REFERENCE}`, such as `{REFERENCE}peers`, the name of an axis, \
         or in a scenario `{SEED}`"
    );
    Err(ExperimentError::invalid_field("scenario", expected, format!("`{REFERENCE}{path}`")))
}

/// Builds and checks the cell with these indices and labels on the axes.
fn cell(
    experiment: &Experiment,
    number: usize,
    indices: &[usize],
    values: Vec<String>,
    text: &str,
) -> Result<GridCell, ExperimentError> {
    let section = experiment.section();
    let table = fields(experiment, indices, &values, text)?;
    let given = table.clone();
    let mut seeded = None;
    let axes: Vec<String> = experiment.axes.iter().map(|axis| axis.name.clone()).collect();
    let mut window = Window {
        warm_up: experiment.warm_up,
        duration: experiment.duration,
        settle: experiment.settle,
    };
    let mut assumed = Assumptions {
        attacker: experiment.attacker,
        energy: experiment.energy,
        security: experiment.security,
    };
    let workload = match section {
        Section::Attack => read(table).and_then(AttackConfig::checked).map(Workload::Attack),
        Section::Search => read(table).and_then(|search: SearchConfig| {
            search
                .comparison(experiment.first_seed)
                .map_err(ScenarioError::Network)
                .map(|_| Workload::Search(search))
        }),
        Section::Scenario => take_security(table, &mut assumed.security).and_then(|table| {
            let table = complete(experiment, table, &mut window)?;
            let first = with_seed(&table, experiment.first_seed);
            seeded = Some(table).filter(|table| *table != first);
            let scenario = scenario(experiment, &first)?;
            if experiment.ramp {
                ramp::check(&scenario, window.warm_up)?;
            }
            Ok(Workload::Chain(Box::new(scenario)))
        }),
    };
    let workload = workload.map_err(|error| {
        let place = match &error {
            ScenarioError::Field { field, .. } => {
                TextPosition::of_field(text, &format!("{}.{field}", section.name()))
            }
            ScenarioError::Genesis(_)
            | ScenarioError::Network(_)
            | ScenarioError::Syntax { .. } => None,
        };
        ExperimentError::Cell {
            cell: cell_name(&axes, &values),
            error: Box::new(error.unplaced()),
            place,
        }
    })?;
    Ok(GridCell {
        number,
        values,
        workload,
        window,
        assumed,
        files: BTreeMap::new(),
        readings: Arc::default(),
        given,
        seeded,
        has_ramp: experiment.ramp,
    })
}

fn read<T: DeserializeOwned>(value: impl Into<Value>) -> Result<T, ScenarioError> {
    let syntax = |error: toml::de::Error| ScenarioError::Syntax {
        message: error.message().to_owned(),
        place: None,
    };
    value.into().try_into().map_err(syntax)
}

/// Moves the prices that axes have set from a cell's fields to `security`.
fn take_security(
    mut table: Table,
    security: &mut Option<Security>,
) -> Result<Table, ScenarioError> {
    let Some(changed) = table.remove("security") else { return Ok(table) };
    let mut fields = Table::try_from(security.unwrap_or_default()).expect("prices are numbers");
    fields.extend(read::<Table>(changed)?);
    let prices = security.insert(read(fields)?);
    prices.check().map_err(|(field, expected, got)| {
        field_error(&format!("security.{field}"), expected, got)
    })?;
    Ok(table)
}

/// Completes the fields of a cell's scenario. Moves the times that axes have set to `window`.
fn complete(
    experiment: &Experiment,
    mut table: Table,
    window: &mut Window,
) -> Result<Table, ScenarioError> {
    // `Experiment::parse` refuses these in `[scenario]`, so an axis has set them.
    if let Some(field) = ["checks", "seed", "stop"].into_iter().find(|it| table.contains_key(*it)) {
        let expected = "no such field, because the experiment sets it";
        return Err(field_error(field, expected, "one from an axis"));
    }
    let Window { warm_up, duration, settle } = window;
    if let Some(blocks) = experiment.blocks {
        let block_time = table.get("chain").and_then(|chain| chain.get("block-time")).cloned();
        let block_time: Span = block_time.map_or(Ok(ChainConfig::default().block_time), read)?;
        *duration = Span::from_nanos(block_time.nanos().saturating_mul(blocks.into()));
    }
    for (field, span) in
        [("warm-up", &mut *warm_up), ("duration", &mut *duration), ("settle", &mut *settle)]
    {
        *span = table.remove(field).map_or(Ok(*span), read)?;
    }
    if *duration == Span::ZERO {
        return Err(field_error("duration", "more than 0", duration));
    }
    let rate = table.get("load").and_then(|load| read::<f64>(load.get("rate")?.clone()).ok());
    let changes = table.get("load").and_then(|load| load.get("changes")?.as_array());
    let has_changes = changes.is_some_and(|changes| !changes.is_empty());
    let is_chosen = window::is_chosen(experiment, "duration");
    let steady_rate = rate.filter(|_| !has_changes);
    if let Some((count, rate)) = experiment.payments_max.zip(steady_rate).filter(|_| !is_chosen) {
        let enough = Span::from_millis(((f64::from(count) / rate).ceil() * 1_000.0) as u64);
        *duration = (*duration).min(enough.max(*warm_up).max(Span::from_millis(1_000)));
    }
    if experiment.whole_epochs || experiment.blocks_min.is_some() {
        let first =
            with_seed(&with_times(experiment, table.clone(), *window), experiment.first_seed);
        *window = window::fitted(experiment, &scenario(experiment, &first)?, *window);
    }
    Ok(with_times(experiment, table, *window))
}

/// Gives the fields of a scenario the experiment's name and seed, and the end of its window.
fn with_times(experiment: &Experiment, mut table: Table, window: Window) -> Table {
    let Window { warm_up, duration, settle } = window;
    let end = warm_up.nanos().saturating_add(duration.nanos());
    set(&mut table, "name", Value::String(experiment.name.clone()));
    set(
        &mut table,
        "seed",
        Value::Integer(i64::try_from(experiment.first_seed).unwrap_or(i64::MAX)),
    );
    let stop = Span::from_nanos(end.saturating_add(settle.nanos()));
    set(
        &mut table,
        "stop",
        Value::Table(Table::from_iter([("time".to_owned(), Value::String(stop.to_string()))])),
    );
    if let Some(Value::Table(load)) = table.get_mut("load") {
        load.entry("until").or_insert_with(|| Value::String(Span::from_nanos(end).to_string()));
    }
    table
}

/// Parses and checks the scenario of a cell.
fn scenario(experiment: &Experiment, table: &Table) -> Result<Scenario, ScenarioError> {
    let scenario =
        Scenario::parse(&toml::to_string(table).expect("a scenario can be written as TOML"))?;
    let load = scenario.load.as_ref();
    if experiment.knee.is_some() && load.is_some_and(|load| !load.changes.is_empty()) {
        let expected = "none with `[knee]`, because the search sets one rate for each run";
        return Err(field_error("load.changes", expected, "some"));
    }
    if experiment.knee.is_some() && load.and_then(|load| load.rate).is_none() {
        return Err(field_error(
            "load.rate",
            "the rate at which the search for the capacity begins",
            "none",
        ));
    }
    Ok(with_fitting_topology(scenario))
}

/// One topology must serve all sizes of an axis.
fn with_fitting_topology(mut scenario: Scenario) -> Scenario {
    if let Topology::RandomRegular { degree } = scenario.topology {
        // An odd number of nodes cannot each have an odd number of links.
        let degree = degree.saturating_add(degree % 2 * (scenario.peers % 2));
        scenario.topology = if degree >= scenario.peers {
            Topology::Complete {}
        } else {
            Topology::RandomRegular { degree }
        };
    }
    scenario
}

fn set(table: &mut Table, name: &str, value: Value) {
    table.insert(name.to_owned(), value);
}

/// The fingerprints of the loaded protocols that these cells run, by name.
pub fn fingerprints(cells: &[GridCell]) -> Vec<Fingerprint> {
    let engines = cells.iter().flat_map(|cell| match &cell.workload {
        Workload::Attack(attack) => vec![attack.attacked_engine()],
        Workload::Chain(scenario) => scenario.engines().iter().map(|it| it.name).collect(),
        Workload::Search(_) => Vec::new(),
    });
    engines.collect::<BTreeSet<_>>().into_iter().filter_map(Fingerprint::of).collect()
}

/// How transactions travel.
pub(crate) fn payment_route(scenario: &Scenario) -> PaymentRoute {
    // To build a chain derives a key for each stake, and only validators can have a leader.
    let has_validators = scenario.chain.engine.about().makers() == Makers::Validators;
    let chain = has_validators.then(|| scenario.chain().ok()).flatten();
    let route = chain.map(|chain| chain.payment_route());
    scenario.chain.payments.map(PaymentRoute::from).or(route).unwrap_or(PaymentRoute::Gossip)
}
