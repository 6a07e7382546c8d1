//! Names for all that a scenario can say: `gossip` is a field, `gossip(mesh)` one of its kinds,
//! `gossip(mesh).degree` a field of that kind, and `chain.relay(push)` a value.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use synod_consensus::engine;
use synod_scenario::config::schema;
use toml::Value;

use super::{TAGS, tag};

/// All names. The kinds and fields of actions have one for each of these times.
pub(super) fn all(times: &[&str]) -> BTreeSet<String> {
    let schema = schema();
    let mut names = BTreeSet::new();
    walk(&schema, &schema, "", &mut names);
    for engine in engine::added() {
        let kind = format!("chain.engine({})", engine.about().name);
        let params = engine.complete(&Default::default()).expect("the defaults are valid");
        let fields = params.keys().map(String::as_str).chain(["validators", "early-max-ms"]);
        names.extend(fields.map(|field| format!("{kind}.{}", field.replace('_', "-"))));
        names.insert(kind);
    }
    let mut all = BTreeSet::new();
    for name in names {
        // An action's time is not tried by itself, because each action is tried at two.
        if name.starts_with("actions(") && name.matches('(').count() == 1 {
            let times = times.iter().filter(|_| !name.ends_with(".at"));
            all.extend(times.map(|time| at_time(&name, time)));
        } else {
            all.insert(name);
        }
    }
    all
}

pub(super) fn at_time(name: &str, time: &str) -> String {
    format!("{name} at {time}")
}

/// Adds the names below `path`, whose value has this schema.
pub(super) fn walk(root: &Json, schema: &Json, path: &str, names: &mut BTreeSet<String>) {
    let properties = &schema["properties"];
    let kind = TAGS.iter().find_map(|tag| properties[tag]["const"].as_str());
    let path = &with_kind(path, kind);
    names.extend(kind.map(|_| path.clone()));
    let values = schema["enum"].as_array().into_iter().flatten().chain([&schema["const"]]);
    names.extend(values.filter_map(Json::as_str).map(|value| with_kind(path, Some(value))));
    for (name, field) in properties.as_object().into_iter().flatten() {
        if field.get("const").is_none() {
            names.insert(join(path, name));
            walk(root, field, &join(path, name), names);
        }
    }
    // One function draws all selections of peers, so their forms are tried in one field.
    let reference = schema["$ref"].as_str().filter(|it| !it.ends_with("/Who") || path == "absent");
    let named = reference.map(|it| root.pointer(&it[1..]).expect("the schema defines the type"));
    let choices = ["oneOf", "anyOf", "allOf"].into_iter().filter_map(|it| schema[it].as_array());
    for inner in choices.flatten().chain(named).chain(schema.get("items")) {
        walk(root, inner, path, names);
    }
}

/// The names in which two values differ. Where they differ in several fields, the effect could be
/// that of any, so none of these is named.
pub(super) fn of_difference(
    path: &str,
    one: Option<&Value>,
    other: Option<&Value>,
) -> BTreeSet<String> {
    let mut names = BTreeSet::from([path.to_owned()]);
    let mut inner = Vec::new();
    // All kinds of moves have the same fields, so their `do` is a field like any other.
    let tag = |table| tag(table).filter(|_| path != "schedule");
    match one.zip(other) {
        Some((a @ Value::Table(left), b @ Value::Table(right))) if tag(a) == tag(b) => {
            let path = with_kind(path, tag(a));
            for name in BTreeSet::from_iter(left.keys().chain(right.keys())) {
                inner.push((join(&path, name), left.get(name), right.get(name)));
            }
            names.insert(path);
        }
        Some((Value::Array(left), Value::Array(right))) => {
            for index in 0..left.len().max(right.len()) {
                inner.push((path.to_owned(), left.get(index), right.get(index)));
            }
        }
        _ => {
            let kinds = one.into_iter().chain(other).map(|it| tag(it).or(it.as_str()));
            names.extend(kinds.map(|kind| with_kind(path, kind)));
        }
    }
    inner.retain(|(_, one, other)| one != other);
    if let [(path, one, other)] = &inner[..] {
        names.extend(of_difference(path, *one, *other));
    }
    names
}

/// For each table in a value, its name and the value with an unknown field in that table.
pub(super) fn with_unknown_field(path: &str, value: &Value) -> Vec<(String, Value)> {
    let mut all = Vec::new();
    if let Some(table) = value.as_table() {
        let path = with_kind(path, tag(value));
        let mut add = |name: String, field: &str, inner: Value| {
            let mut changed = table.clone();
            changed.insert(field.to_owned(), inner);
            all.push((name, changed.into()));
        };
        add(path.clone(), "unknown", 1.into());
        for (field, inner) in table {
            for (name, changed) in with_unknown_field(&join(&path, field), inner) {
                add(name, field, changed);
            }
        }
    } else if let Some(last) = value.as_array().and_then(|items| items.last()) {
        let changed = with_unknown_field(path, last).into_iter();
        all.extend(changed.map(|(name, item)| (name, vec![item].into())));
    }
    all
}

fn with_kind(path: &str, kind: Option<&str>) -> String {
    kind.map_or_else(|| path.to_owned(), |kind| format!("{path}({kind})"))
}

fn join(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
