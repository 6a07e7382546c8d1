//! The fields in which the states of the validators differ.

use std::collections::BTreeSet;

use serde::Serialize;

/// A field that has several values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Difference {
    pub(super) field: String,
    pub(super) values: Vec<HeldValue>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct HeldValue {
    pub(super) value: String,
    pub(super) nodes: BTreeSet<u32>,
}

/// Compares the variables that the engines of some nodes describe. Counters come last, because they
/// also differ in a run without a fault.
pub(super) fn among<'a>(
    states: impl Iterator<Item = (u32, &'a [(String, String)])>,
) -> Vec<Difference> {
    let mut all: Vec<Difference> = Vec::new();
    for (node, variables) in states {
        for (field, value) in variables.iter().flat_map(|(name, value)| fields(name, value)) {
            let known = all.iter().position(|it| it.field == field).unwrap_or_else(|| {
                all.push(Difference { field: field.to_owned(), values: Vec::new() });
                all.len() - 1
            });
            let (values, value) = (&mut all[known].values, without_signers(value));
            match values.iter_mut().find(|it| it.value == value) {
                Some(held) => held.nodes.extend([node]),
                None => values.push(HeldValue { value, nodes: [node].into() }),
            }
        }
    }
    all.retain(|it| it.values.len() > 1);
    all.sort_by_key(|it| it.values.iter().all(|held| held.value.parse::<u64>().is_ok()));
    all
}

/// The variable in which an engine that describes nothing has its last record.
const RECORD: &str = "saved";

/// The fields of a record, as Rust or a subprocess prints them. Any other variable is one field.
fn fields<'a>(name: &'a str, value: &'a str) -> Vec<(&'a str, &'a str)> {
    let named = |part: &'a str| {
        let (name, value) = part.split_once(['=', ':'])?;
        let is_name = name.trim().chars().all(|it| it.is_alphanumeric() || it == '_');
        is_name.then(|| (name.trim(), value.trim()))
    };
    let inside = value.split_once(['(', '{']).and_then(|(_, rest)| rest.strip_suffix([')', '}']));
    let parts = if name == RECORD { inside.map(outer_parts) } else { None };
    parts.and_then(|it| it.into_iter().map(named).collect()).unwrap_or_else(|| vec![(name, value)])
}

/// Splits a text at the commas outside brackets.
fn outer_parts(text: &str) -> Vec<&str> {
    let mut depth = 0_i32;
    let is_boundary = |letter: char| {
        depth += i32::from("([{".contains(letter)) - i32::from(")]}".contains(letter));
        letter == ',' && depth == 0
    };
    text.split(is_boundary).collect()
}

/// Removes the signers of certificates, because two certificates of one statement mean the same.
fn without_signers(value: &str) -> String {
    let mut parts = value.split(" signed by [");
    let start = parts.next().unwrap_or_default().to_owned();
    parts.fold(start, |text, part| text + part.split_once(']').map_or("", |(_, rest)| rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The differing fields of nodes that have saved these records, each with its values.
    fn differing(records: &[&str]) -> Vec<String> {
        let states = Vec::from_iter(records.iter().map(|it| [(RECORD.into(), (*it).into())]));
        let text = |it: Difference| {
            let values = Vec::from_iter(it.values.into_iter().map(|held| held.value));
            format!("{}: {}", it.field, values.join(" | "))
        };
        among((0..).zip(states.iter().map(|it| &it[..]))).into_iter().map(text).collect()
    }

    #[test]
    fn a_lock_comes_before_a_counter_and_other_signers_are_no_difference() {
        let records = [
            "State(led=3, head=Vote(round=2, block=a) signed by [0, 1], lock=Vote(round=4, block=b))",
            "State(led=4, head=Vote(round=2, block=a) signed by [1, 2], lock=null)",
        ];
        assert_eq!(differing(&records), ["lock: Vote(round=4, block=b) | null", "led: 3 | 4"]);
    }

    #[test]
    fn a_record_of_rust_is_split_too_and_one_without_names_is_one_field() {
        let records = ["Saved { voted: 1, high: Some([1, 2]) }", "Saved { voted: 1, high: None }"];
        assert_eq!(differing(&records), ["high: Some([1, 2]) | None"]);
        assert_eq!(differing(&["(1, 2)", "(1, 3)"]), ["saved: (1, 2) | (1, 3)"]);
    }
}
