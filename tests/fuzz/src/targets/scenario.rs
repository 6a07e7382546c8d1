//! Parses scenario files. A valid scenario is written and parsed again, and its network is drawn.

use std::io::ErrorKind;

use synod_machine::text::decode;
use synod_scenario::Scenario;
use toml::{Table, Value};

/// The fields with whose values the time for a valid scenario grows.
const SIZES: [&str; 6] = ["coins", "copies", "count", "items", "minters", "peers"];
const SIZE_MAX: i64 = 200;

pub(super) fn run(data: &[u8]) {
    synod_engines::register_all();
    let Ok(text) = decode(data) else { return };
    if text.parse().is_ok_and(|table| is_large(&table)) {
        return;
    }
    let scenario = match Scenario::parse(&text) {
        Ok(scenario) => scenario,
        Err(error) => return assert!(!error.to_string().is_empty(), "an error must have a text"),
    };
    let written = scenario.to_toml();
    let again = Scenario::parse(&written).unwrap_or_else(|error| panic!("{error}\n{written}"));
    assert_eq!(again.to_toml(), written, "a scenario must be parsed as it was written");
    // A valid scenario may still name a file, or a topology that cannot be built.
    let _ = scenario.draft(scenario.seed, |_| Err(ErrorKind::NotFound.into()));
}

fn is_large(table: &Table) -> bool {
    table.iter().any(|(name, value)| match value {
        Value::Array(items) => items.iter().filter_map(Value::as_table).any(is_large),
        Value::Integer(size) => *size > SIZE_MAX && SIZES.contains(&name.as_str()),
        Value::Table(inner) => is_large(inner),
        _ => false,
    })
}
