//! Reads `cases.toml`, and makes the scenarios that are compared.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fs, io};

use serde::Deserialize;
use synod_scenario::Scenario;
use toml::{Table, Value};

use super::{names, tag};
use crate::cli::manual_tests::program::program;

/// The times at which each action is tried.
pub(super) const TIMES: [&str; 2] = ["0 s", "3 s"];

/// The file, which explains its fields.
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(super) struct Cases {
    base: Value,
    files: BTreeMap<String, String>,
    pub(super) exceptions: BTreeMap<String, String>,
    pub(super) real_exceptions: BTreeMap<String, String>,
    groups: Vec<Group>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Group {
    with: Table,
    without: Vec<String>,
    values: BTreeMap<String, Vec<Value>>,
    actions: Vec<Vec<Table>>,
    times: Option<Vec<String>>,
}

/// Scenarios that differ in one place, and must all run differently.
pub(super) struct Comparison {
    /// The path of that place.
    pub(super) path: String,
    /// The time, if they differ in an action.
    pub(super) time: Option<String>,
    pub(super) scenarios: Vec<Value>,
}

impl Cases {
    pub(super) fn read() -> Self {
        let _ = program();
        let path =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("src/cli/sim/effect_tests/cases.toml");
        let text = fs::read_to_string(path).expect("the file exists");
        toml::from_str(&text).unwrap_or_else(|error| panic!("{error}"))
    }

    /// The text of a file that a scenario names.
    pub(super) fn file(&self, name: &str) -> io::Result<String> {
        self.files.get(name).cloned().ok_or(io::ErrorKind::NotFound.into())
    }

    pub(super) fn comparisons(&self) -> Vec<Comparison> {
        let mut comparisons = Vec::new();
        for group in &self.groups {
            let mut base = self.base.clone();
            merge(&mut base, &group.with.clone().into());
            for path in &group.without {
                let (table, name) = match path.rsplit_once('.') {
                    Some((table, name)) => (field(&mut base, table), name),
                    None => (&mut base, path.as_str()),
                };
                table.as_table_mut().expect("a table").remove(name);
            }
            for (paths, values) in &group.values {
                for path in paths.split(' ') {
                    let scenarios = values.iter().map(|it| with_value(&base, path, it)).collect();
                    comparisons.push(Comparison { path: path.to_owned(), time: None, scenarios });
                }
            }
            for time in group.times.clone().unwrap_or_else(|| TIMES.map(String::from).into()) {
                let of_actions = |actions: &Vec<Table>| compare_actions(&base, actions, &time);
                comparisons.extend(group.actions.iter().map(of_actions));
            }
        }
        comparisons
    }
}

impl Comparison {
    pub(super) fn pairs(&self) -> impl Iterator<Item = [&Value; 2]> {
        let all = &self.scenarios;
        (0..all.len()).flat_map(move |last| all[..last].iter().map(move |it| [it, &all[last]]))
    }

    /// The names that have an effect, if these two scenarios run differently.
    pub(super) fn covers(&self, one: &Value, other: &Value) -> BTreeSet<String> {
        let mut covered = names::of_difference("", Some(one), Some(other));
        if let Some(time) = &self.time {
            covered.extend(covered.clone().iter().map(|name| names::at_time(name, time)));
        }
        covered
    }

    pub(super) fn describe(&self, one: &Value, other: &Value) -> String {
        let [one, other] = [one, other].map(|it| field(&mut it.clone(), &self.path).to_string());
        format!("{} = {one} or {other}", self.path)
    }
}

pub(super) fn parse(scenario: &Value) -> Result<Scenario, String> {
    let text = toml::to_string(scenario).expect("a scenario is a table");
    Scenario::parse(&text).map_err(|error| format!("{}, in {scenario}", error.unplaced()))
}

/// Any action changes the trace hash by falling due. So the first scenario has one that does
/// nothing, and each of the others has one of `actions` in its place.
fn compare_actions(base: &Value, actions: &[Table], time: &str) -> Comparison {
    let nothing: Table = "do = 'resume'\npeers = []".parse().expect("valid TOML");
    let with_action = |action: &Table| {
        let mut action = action.clone();
        action.insert("at".to_owned(), time.into());
        let mut all = base.get("actions").and_then(Value::as_array).cloned().unwrap_or_default();
        all.push(action.into());
        with_value(base, "actions", &all.into())
    };
    let scenarios = [&nothing].into_iter().chain(actions).map(with_action).collect();
    Comparison { path: "actions".to_owned(), time: Some(time.to_owned()), scenarios }
}

pub(super) fn with_value(base: &Value, path: &str, value: &Value) -> Value {
    let mut scenario = base.clone();
    *field(&mut scenario, path) = value.clone();
    scenario
}

/// The value at a path, which is created if it is missing. A list stands for its last item.
fn field<'a>(scenario: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.').fold(scenario, |value, name| {
        let table = match value {
            Value::Array(items) => items.last_mut().and_then(Value::as_table_mut),
            other => other.as_table_mut(),
        };
        table.expect("a path leads through tables").entry(name).or_insert(Table::new().into())
    })
}

/// Merges tables. One with a kind replaces the other.
fn merge(base: &mut Value, part: &Value) {
    match part.as_table().filter(|_| base.is_table() && tag(part).is_none()) {
        Some(fields) => fields.iter().for_each(|(name, value)| merge(field(base, name), value)),
        None => *base = part.clone(),
    }
}
