//! Texts such as `"= peers"`, which stand for another field of a cell, for its value on an axis, or
//! for the seed of a run.

use toml::{Table, Value};

/// The prefix of such a text.
pub(crate) const REFERENCE: &str = "= ";
/// What follows it to stand for the seed.
pub(crate) const SEED: &str = "seed";

/// Replaces the references that `value_of` has a value for. Returns the names of the others.
pub(crate) fn resolve(table: &mut Table, value_of: &dyn Fn(&str) -> Option<Value>) -> Vec<String> {
    let mut unknown = Vec::new();
    let mut pending = Vec::from_iter(table.iter_mut().map(|(_, value)| value));
    while let Some(value) = pending.pop() {
        if let Some(name) = value.as_str().and_then(|text| text.strip_prefix(REFERENCE)) {
            match value_of(name) {
                Some(found) => *value = found,
                None => unknown.push(name.to_owned()),
            }
            continue;
        }
        match value {
            Value::Array(items) => pending.extend(items),
            Value::Table(inner) => pending.extend(inner.iter_mut().map(|(_, value)| value)),
            Value::Boolean(_)
            | Value::Datetime(_)
            | Value::Float(_)
            | Value::Integer(_)
            | Value::String(_) => {}
        }
    }
    unknown
}

/// The fields for a run. They get the lower 63 bits of its seed, because TOML has no more.
pub(crate) fn with_seed(table: &Table, seed: u64) -> Table {
    let mut table = table.clone();
    resolve(&mut table, &|name| (name == SEED).then(|| (seed.cast_signed() & i64::MAX).into()));
    table
}
