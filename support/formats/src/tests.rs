//! Compares each function with that of the library, for every field with every value.

use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::Deserialize;

use super::*;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Sample {
    small: u8,
    share: f32,
    name: Option<Name>,
    point: Point,
    shapes: Vec<Shape>,
    tagged: Option<Tagged>,
    numbered: BTreeMap<u8, bool>,
    any: Option<toml::Value>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Name(String);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Point {
    x: i32,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Shape {
    Dot,
    Line(u8),
    Pair(u8, u8),
    Square { x: u8 },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Tagged {
    Square { x: u8 },
}

const FIELDS: [&str; 9] =
    ["small", "share", "name", "point", "shapes", "tagged", "numbered", "any", "unknown"];

/// In TOML. With `:` for `=` and with double quotes, they are JSON. Some are valid in only one.
const VALUES: [&str; 27] = [
    "1",
    "-300",
    "0.1",
    "1e30",
    "18446744073709551615",
    "99999999999999999999",
    "true",
    "null",
    "'é\\n'",
    "1979-05-27",
    "1 } 2",
    "[]",
    "[1]",
    "[1,\n2]",
    "{}",
    "{ 'x' = 1, 'y' = [2] }",
    "{ 'x' = 1, 'x' = 2 }",
    "{ '7' = true }",
    "{ '700' = true }",
    "['dot', { 'line' = 1 }, { 'pair' = [1, 2] }, { 'square' = { 'x' = 1 } }]",
    "[{ 'square' = { 'x' = 1 } }]",
    "['dot',\n'ring']",
    "[{ 'square' = { 'y' = 1 } }]",
    "{ 'kind' = 'square', 'x' = 1 }",
    "{ 'kind' = 'square', 'x' = null }",
    "{ 'kind' = 'square', 'x' = 1e30 }",
    "{ 'kind' = 0 }",
];

fn toml_texts() -> impl Iterator<Item = String> {
    FIELDS.into_iter().flat_map(|field| VALUES.map(|value| format!("\n'{field}' = {value}\n")))
}

/// The debug form of an error has its position.
#[track_caller]
fn assert_same<T: Debug>(ours: T, theirs: T, text: &str) {
    assert_eq!(format!("{ours:?}"), format!("{theirs:?}"), "{text}");
}

#[test]
fn toml_gives_the_values_and_errors_of_the_library() {
    for text in toml_texts() {
        assert_same(from_toml::<Sample>(&text), toml::from_str(&text), &text);
        if let Ok(value) = toml::from_str::<toml::Value>(&text) {
            assert_same(from_toml_value::<Sample>(value.clone()), value.try_into(), &text);
        }
    }
}

#[test]
fn json_gives_the_values_and_errors_of_the_library() {
    for text in toml_texts() {
        let text = format!("{{{text}}}").replace('=', ":").replace('\'', "\"");
        assert_same(from_json::<Sample>(&text), serde_json::from_str(&text), &text);
        if let Ok(value) = serde_json::from_str(&text) {
            assert_same(from_json_value::<Sample>(&value), Sample::deserialize(&value), &text);
        }
    }
}

#[test]
fn values_are_written_as_the_libraries_write_them() {
    let mut written = 0;
    for text in toml_texts() {
        let Ok(sample) = from_toml::<Sample>(&text) else { continue };
        assert_same(to_toml(&sample), toml::to_string(&sample), &text);
        assert_same(to_toml_table(&sample), toml::Table::try_from(&sample), &text);
        assert_same(to_json(&sample), serde_json::to_string(&sample), &text);
        assert_same(to_json_pretty(&sample), serde_json::to_string_pretty(&sample), &text);
        assert_same(to_json_value(&sample), serde_json::to_value(&sample), &text);
        written += 1;
    }
    assert!(written > 20, "only {written} samples are valid");
}
