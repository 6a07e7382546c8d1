//! Tables whose fields depend on their `kind` or `rule`, such as `topology` and `chain.engine`.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde::{Deserialize, Deserializer, de};
use serde_json::Value;
use synod_consensus::engine::{self, EngineType};
use synod_ledger::EngineFields;

use super::{Retarget, schema};

/// The kinds of the table at `path` in a scenario that have this field. For `chain.engine` and
/// `validators`, these are `pbft` and the engines that the program has added.
pub fn kinds_with_field(path: &str, field: &str) -> BTreeSet<&'static str> {
    static SCHEMA: LazyLock<Value> = LazyLock::new(schema);
    let mut tables = forms(&SCHEMA, &SCHEMA);
    for name in path.split('.') {
        let inner = tables.iter().filter_map(|table| table["properties"].get(name));
        tables = inner.flat_map(|inner| forms(&SCHEMA, inner)).collect();
    }
    let mut kinds = BTreeSet::new();
    for fields in tables.into_iter().map(|table| &table["properties"]) {
        if fields.get(field).is_some() {
            kinds.extend(fields["kind"]["const"].as_str().or(fields["rule"]["const"].as_str()));
        }
    }
    if path == "chain.engine" {
        let added = engine::added().filter(|engine| has_field(engine, field));
        kinds.extend(added.map(|engine| engine.about().name));
    }
    kinds
}

/// The forms that a value of this schema can have, with references resolved.
fn forms<'a>(root: &'a Value, schema: &'a Value) -> Vec<&'a Value> {
    let named = schema["$ref"].as_str().and_then(|name| root.pointer(name.strip_prefix('#')?));
    let Some(choices) = schema["oneOf"].as_array().or(schema["anyOf"].as_array()) else {
        return named.map_or(vec![schema], |named| forms(root, named));
    };
    choices.iter().flat_map(|choice| forms(root, choice)).collect()
}

fn has_field(engine: &EngineType, field: &str) -> bool {
    let defaults = engine.complete(&EngineFields::new()).unwrap_or_default();
    // An optional parameter is not among the defaults.
    let accepts = |value: Value| engine.complete(&[(field.to_owned(), value)].into()).is_ok();
    field == "validators"
        || defaults.keys().any(|name| name.replace('_', "-") == field.replace('_', "-"))
        || accepts(Value::Null)
        || accepts(0.into())
}

/// Refuses the fields that no kind of the table at `path` has. serde skips all fields of a variant
/// without any. Those of other kinds stay allowed, because they are merely idle.
pub(super) fn check_known<'a, E: de::Error>(
    path: &str,
    mut fields: impl Iterator<Item = &'a String>,
) -> Result<(), E> {
    match fields.find(|field| kinds_with_field(path, field).is_empty()) {
        Some(field) => Err(E::custom(format!("unknown field `{field}` in `{path}`"))),
        None => Ok(()),
    }
}

pub(super) fn read_retarget<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Retarget, D::Error> {
    let value = Value::deserialize(deserializer)?;
    let retarget = serde_json::from_value(value.clone()).map_err(de::Error::custom)?;
    let fields = value.as_object().into_iter().flat_map(|fields| fields.keys());
    check_known("chain.retarget", fields.filter(|field| *field != "rule")).map(|()| retarget)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_belongs_to_the_kinds_that_the_schema_gives_it() {
        let kinds = |path, field| Vec::from_iter(kinds_with_field(path, field));
        assert_eq!(kinds("topology", "degree"), ["random-regular"]);
        assert_eq!(kinds("gossip", "degree"), ["mesh"]);
        assert_eq!(kinds("gossip.interest", "rounds"), ["rounds"]);
        assert_eq!(kinds("churn.sessions", "shape"), ["pareto", "weibull"]);
        assert_eq!(kinds("chain.retarget", "window"), ["lwma"]);
        assert_eq!(kinds("topology", "degre"), [""; 0]);
        assert_eq!(kinds("load", "rate"), [""; 0]);
    }
}
