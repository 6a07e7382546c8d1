//! Reads latencies from JSON such as `{"data": {"from": {"to": 12.5}}}`, or the same without
//! `data`. The places are sorted by name. Only the senders that a run can use are parsed.

use std::fmt;

use serde::de::{Deserializer as _, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::{FORMAT, Latencies};
use crate::marks::Numbers;
use crate::number::Unit;
use crate::table::Table;
use crate::{Choices, TableError, shown};

pub(super) fn read(
    text: &str,
    choices: Choices<'_>,
    all: &mut Latencies,
) -> Result<(), TableError> {
    choices.check(&[]).map_err(|_| TableError::new(1, "JSON has no columns to choose"))?;
    // Each number is read by itself, as in a table that has no others.
    let table = Table::open("", &FORMAT, choices)?;
    let numbers = Numbers::of_latencies(&table, Vec::new(), Unit::MILLISECONDS);
    let mut senders = fields(text, text)?;
    if let Some(index) = senders.iter().position(|(name, _)| name == "data") {
        let (_, data) = senders.remove(index);
        if let Some((other, _)) = senders.first() {
            all.warnings.push(format!("only `data` is used, not {}", shown(other)));
        }
        senders = fields(text, data.get())?;
    }
    let error = |value: &RawValue, reason| TableError { line: line_of(text, value.get()), reason };
    let mut rows = Vec::new();
    for (name, receivers) in senders {
        let from = all.place(&name).map_err(|reason| error(receivers, reason))?;
        rows.extend(from.map(|from| (from, receivers)));
    }
    for (from, receivers) in rows {
        for (name, value) in fields(text, receivers.get())? {
            let Some(to) = all.place(&name).map_err(|reason| error(value, reason))? else {
                continue;
            };
            let added = all.add((from, to), &cell(value), &numbers, Unit::MILLISECONDS);
            added.map_err(|reason| error(value, reason))?;
        }
    }
    Ok(())
}

/// The fields of an object, which is a part of `text`, sorted by name.
fn fields<'a>(text: &str, object: &'a str) -> Result<Vec<(String, &'a RawValue)>, TableError> {
    let mut json = serde_json::Deserializer::from_str(object);
    let fields = (&mut json).deserialize_map(Fields).and_then(|fields| json.end().map(|()| fields));
    fields.map_err(|error| {
        let line = line_of(text, object) + error.line().saturating_sub(1) as u64;
        let message = error.to_string();
        let message = message.rsplit_once(" at line ").map_or(&*message, |(message, _)| message);
        let prefix = if error.is_data() { "" } else { "invalid JSON: " };
        TableError::new(line, format!("{prefix}{message}"))
    })
}

/// Unlike a map, it keeps both values of a name that occurs twice.
struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"JSON such as {"data": {"from": {"to": 12.5}}}"#)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields: Self::Value = Vec::new();
        while let Some(field) = map.next_entry()? {
            fields.push(field);
        }
        fields.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(fields)
    }
}

/// A value as a table would have it. A fourth decimal place gives `1.290` one reading.
fn cell(value: &RawValue) -> String {
    let text = value.get();
    match text.split_once('.') {
        _ if text.starts_with('"') => text.trim_matches('"').trim().to_owned(),
        Some((_, places)) if places.len() == 3 && !places.contains(['e', 'E']) => {
            format!("{text}0")
        }
        Some(_) | None => text.to_owned(),
    }
}

/// The line in which a part of a text begins.
fn line_of(text: &str, part: &str) -> u64 {
    let offset = part.as_ptr().addr() - text.as_ptr().addr();
    1 + text[..offset].matches('\n').count() as u64
}
