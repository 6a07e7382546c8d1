//! Reads latencies from JSON such as `{"data": {"from": {"to": 12.5}}}`, or the same without
//! `data`. It keeps only the places that a run can use, and sorts them by name.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, Visitor};

use super::{Latencies, numbers};
use crate::number::Unit;
use crate::{TableError, shown};

/// The number of fields beside `data` that a warning names.
const NAMED_MAX: usize = 20;

pub(super) fn read(text: &str, all: &mut Latencies) -> Result<(), TableError> {
    let mut found =
        Found { all: all.clone(), has_data: false, others: Vec::new(), pairs: BTreeMap::new() };
    found.read(text, Level::Keys)?;
    let level = if found.has_data { Level::AroundData } else { Level::Senders };
    found.read(text, level)?;
    let receivers = found.pairs.values().flatten();
    for name in found.pairs.keys().chain(receivers) {
        all.place(name).map_err(|reason| TableError { line: 1, reason })?;
    }
    let index = |old: usize| all.find(&found.all.names[old]);
    let millis = found.all.millis.iter();
    let millis = millis.filter_map(|(&(from, to), it)| Some(((index(from)?, index(to)?), *it)));
    all.millis = millis.collect();
    all.has_more = found.all.has_more;
    all.warnings = found.all.warnings;
    if found.has_data && !found.others.is_empty() {
        all.warnings.push(format!("only `data` is used, not {}", found.others.join(", ")));
    }
    Ok(())
}

/// What has been read so far.
struct Found {
    /// With the places in the order of the text.
    all: Latencies,
    has_data: bool,
    /// The first fields beside `data`.
    others: Vec<String>,
    /// The names of senders, and of their receivers.
    pairs: BTreeMap<String, BTreeSet<String>>,
}

/// What the fields of an object are.
#[derive(Clone, Copy)]
enum Level {
    /// Those of the outer object, of which only the names are read.
    Keys,
    AroundData,
    Senders,
    /// The receivers of a sender that a run can use.
    Receivers(usize),
}

/// Reads an object.
struct Object<'a> {
    found: &'a mut Found,
    level: Level,
}

/// Reads a latency as the text of a cell.
struct Cell;

impl Found {
    fn read(&mut self, text: &str, level: Level) -> Result<(), TableError> {
        let mut json = serde_json::Deserializer::from_str(text);
        let read = Object { found: self, level }.deserialize(&mut json).and_then(|()| json.end());
        read.map_err(|error| {
            let place = format!(" at line {} column {}", error.line(), error.column());
            let reason =
                error.to_string().replace(&place, &format!(" (column {})", error.column()));
            let reason = if error.is_data() { reason } else { format!("invalid JSON: {reason}") };
            TableError { line: error.line() as u64, reason }
        })
    }

    fn add(&mut self, from: usize, receiver: &str, cell: &str) -> Result<(), String> {
        let Some(to) = self.all.place(receiver)? else { return Ok(()) };
        let names = &self.all.names;
        self.pairs.entry(names[from].clone()).or_default().insert(names[to].clone());
        let numbers = numbers(None, Vec::new(), Unit::MILLISECONDS);
        self.all.add((from, to), cell, &numbers, Unit::MILLISECONDS)?;
        if self.all.warnings.is_empty() {
            self.all.warnings.extend(numbers.warning());
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Object<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Object<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"JSON such as {"data": {"from": {"to": 12.5}}}"#)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let Self { found, level } = self;
        while let Some(name) = fields.next_key::<String>()? {
            let inner = match level {
                Level::Keys => {
                    found.has_data |= name == "data";
                    if name != "data" && found.others.len() < NAMED_MAX {
                        found.others.push(shown(&name));
                    }
                    None
                }
                Level::AroundData => (name == "data").then_some(Level::Senders),
                Level::Senders => {
                    let from = found.all.place(&name).map_err(A::Error::custom)?;
                    if let Some(from) = from {
                        found.pairs.entry(found.all.names[from].clone()).or_default();
                    }
                    from.map(Level::Receivers)
                }
                Level::Receivers(from) => {
                    let cell = fields.next_value_seed(Cell)?;
                    found.add(from, &name, &cell).map_err(A::Error::custom)?;
                    continue;
                }
            };
            match inner {
                Some(level) => fields.next_value_seed(Object { found: &mut *found, level })?,
                None => _ = fields.next_value::<IgnoredAny>()?,
            }
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Cell {
    type Value = String;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<String, D::Error> {
        json.deserialize_any(self)
    }
}

impl Visitor<'_> for Cell {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a latency in milliseconds")
    }

    fn visit_f64<E>(self, number: f64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_u64<E>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(text.trim().to_owned())
    }

    fn visit_unit<E>(self) -> Result<String, E> {
        Ok(String::new())
    }
}
