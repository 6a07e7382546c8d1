//! Reads the calls of a history from a table with the columns process, operation, key, value, begin
//! and end, and perhaps a status.

mod status;
mod times;

use std::collections::{BTreeMap, BTreeSet};

use self::status::Status;
use self::times::Clock;
use crate::names::{Role, is_among, is_in, normalised, without_unit, words};
use crate::number::{Number, Unit, is_gap};
use crate::rows::{Comments, Row, begins_with_failed_formula};
use crate::table::{Format, Table};
use crate::{Choices, TableError, shown};

/// The columns, in their order in a table without a header.
pub const COLUMNS: [&str; 6] = ["process", "operation", "key", "value", "begin", "end"];

/// The calls of a file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Calls {
    /// In the order of the file, without calls that failed and reads without an answer.
    pub calls: Vec<Call>,
    /// The keys and values of the writes that failed.
    pub failed_writes: BTreeSet<(String, String)>,
    /// What was subtracted from all times, because a float lacks some of their digits.
    pub origin: u128,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// A read or a write.
#[derive(Clone, Debug, PartialEq)]
pub struct Call {
    /// Its line in the file.
    pub line: u64,
    /// The client.
    pub process: String,
    /// Whether it is a write.
    pub is_write: bool,
    /// The register.
    pub key: String,
    /// What is written or read. `None` is the value before the first write.
    pub value: Option<String>,
    /// When it was invoked. Times compare exactly as the numbers in the file do.
    pub begin: f64,
    /// When it returned. Infinite for a write whose outcome is unknown.
    pub end: f64,
}

/// Reads a table of at most `calls_max` calls.
pub fn read(text: &str, choices: Choices<'_>, calls_max: usize) -> Result<Calls, TableError> {
    let mut table = Table::open(text, &FORMAT, choices)?;
    table.take_chosen(&[status::ROLE])?;
    let columns = columns(&mut table)?;
    let status_column = status::column(&mut table)?;
    let clock = Clock::new(&table, [columns[4], columns[5]]);
    let mut all = Calls::default();
    let mut spans = Vec::new();
    let mut count = 0;
    table.read_rows(|row| {
        let call = call(row, columns)?;
        let status = status_column.map(|column| status::read(table.name(column), row.cell(column)));
        let span = match status.unwrap_or(Ok(Status::Ok))? {
            Status::Fail => None,
            Status::Info => Some((clock.span(row)?.0, None)),
            Status::Ok => Some(clock.span(row)?),
        };
        // A read without an answer says nothing.
        if !call.is_write && span.is_none_or(|(_, end)| end.is_none()) {
            return Ok(());
        }
        count += 1;
        if count > calls_max {
            return Err(format!("a history has at most {calls_max} operations"));
        }
        match span {
            None => all.failed_writes.extend(call.value.map(|value| (call.key, value))),
            Some(_) if call.is_write && call.value.is_none() => {
                return Err("a write needs a value".to_owned());
            }
            Some(span) => {
                all.calls.push(call);
                spans.push(span);
            }
        }
        Ok(())
    })?;
    all.origin = times::assign(&mut all.calls, &spans);
    check_names(&all.calls)?;
    match_values(&mut all.calls)?;
    all.warnings = table.warnings(table.free());
    Ok(all)
}

/// Whether a word means a write, a read, or neither.
pub fn is_write(word: &str) -> Option<bool> {
    let word = word.strip_prefix(':').unwrap_or(word);
    let is_write = is_in(word, "put|w|write");
    (is_write || is_in(word, "get|r|read")).then_some(is_write)
}

/// Whether a value is the one before the first write, whatever the history writes.
pub fn is_nothing(value: &str) -> bool {
    is_in(value, "|-|⊥|nil|none|nothing|null")
}

const FORMAT: Format = Format {
    roles: &[
        Role { name: COLUMNS[0], is_name: |name| is_name(name, "client|process") },
        Role {
            name: COLUMNS[1],
            is_name: |name| is_among(&words(name), &[&["f|op|operation", "|name|type"]]),
        },
        Role { name: COLUMNS[2], is_name: |name| is_name(name, "key") },
        Role { name: COLUMNS[3], is_name: |name| is_name(name, "value") },
        Role { name: COLUMNS[4], is_name: |name| is_name(name, "begin|start") },
        Role { name: COLUMNS[5], is_name: |name| is_name(name, "end|finish") },
    ],
    options: &[status::ROLE],
    comments: Comments::HashAndSpace,
    is_data: |row| {
        row.cells.len() >= COLUMNS.len()
            && row.contents().any(|cell| is_write(cell).is_some())
            && row.contents().any(|cell| cell.starts_with(char::is_numeric))
    },
};

/// Whether a name is one of these, also as in `client_id` or `start_time_ms`.
fn is_name(name: &str, names: &str) -> bool {
    let words = without_unit(name, |word| Unit::named(word).is_some());
    is_among(&words, &[&["|time|ts", names, "|at|id|time|timestamp|ts"]])
}

fn columns(table: &mut Table<'_>) -> Result<[usize; 6], TableError> {
    // `type` is the operation, unless that has another column: Jepsen has the status there.
    let of_type = Role { name: COLUMNS[1], is_name: |name| is_in(name, "type") };
    let has_operation = table.free().any(|column| (FORMAT.roles[1].is_name)(table.name(column)));
    let mut columns = [0; 6];
    for (position, role) in FORMAT.roles.iter().enumerate() {
        let role = if role.name == of_type.name && !has_operation { &of_type } else { role };
        columns[position] = table.required(role, &[position])?;
    }
    Ok(columns)
}

/// The call in a row, without its times.
fn call(row: &Row<'_>, columns: [usize; 6]) -> Result<Call, String> {
    let all = || format!("the columns {}", COLUMNS.join(", "));
    if columns.iter().any(|column| *column >= row.cells.len()) {
        return Err(format!("too few cells for {}; write - for an empty one", all()));
    }
    let [process, operation, key, value, ..] = columns.map(|column| row.cell(column));
    let is_write = is_write(operation).ok_or_else(|| {
        format!("the operation is {}; expected read or write, in {}", shown(operation), all())
    })?;
    let is_failed = |cell: &&str| begins_with_failed_formula(cell);
    let value_if_any = Some(value).filter(|value| is_write || !is_gap(value));
    if let Some(cell) = [process, key].into_iter().chain(value_if_any).find(is_failed) {
        return Err(format!("{} is the error of a spreadsheet; correct its formula", shown(cell)));
    }
    Ok(Call {
        line: row.line,
        process: normalised(process),
        is_write,
        key: normalised(key),
        value: (!is_nothing(value)).then(|| normalised(value)),
        begin: 0.0,
        end: 0.0,
    })
}

/// Refuses a process or a key that has two readings.
fn check_names(calls: &[Call]) -> Result<(), TableError> {
    let processes: BTreeSet<&str> = calls.iter().map(|call| call.process.as_str()).collect();
    let has_keys = calls.iter().any(|call| !call.key.is_empty());
    for Call { line, process, key, .. } in calls {
        // Merged cells of a spreadsheet leave all but the first one empty.
        let reason = if process.is_empty() && processes.len() > 1 {
            "the empty process can be that of the line above, or another one; name it".to_owned()
        } else if key.is_empty() && has_keys {
            "the empty key can be that of the line above, or another one; name it".to_owned()
        } else if process.strip_prefix('#').is_some_and(|name| processes.contains(name)) {
            let process = shown(process);
            format!(
                "{process} can be a process or a comment; rename it, or write a space after `#`"
            )
        } else {
            continue;
        };
        return Err(TableError::new(*line, reason));
    }
    Ok(())
}

/// Settles the reads of values that nobody writes. A gap such as `NA` is then no value, and a
/// number that is written in another spelling is refused.
fn match_values(calls: &mut [Call]) -> Result<(), TableError> {
    let writes = calls.iter().filter(|call| call.is_write);
    let written: BTreeSet<(&str, &str)> =
        writes.filter_map(|call| Some((call.key.as_str(), call.value.as_deref()?))).collect();
    let numbers: BTreeMap<(&str, Number), &str> = written
        .iter()
        .filter_map(|(key, value)| Some(((*key, Number::plain(value)?), *value)))
        .collect();
    let mut gaps = Vec::new();
    for (index, Call { line, key, value, .. }) in calls.iter().enumerate() {
        let value = value.as_deref().filter(|value| !written.contains(&(key.as_str(), *value)));
        let Some(value) = value else { continue };
        if is_gap(value) {
            gaps.push(index);
        } else if let Some(other) =
            Number::plain(value).and_then(|it| numbers.get(&(key.as_str(), it)))
        {
            let reason = format!(
                "{} can be the value {}, or one that nobody writes; spell both alike",
                shown(value),
                shown(other)
            );
            return Err(TableError::new(*line, reason));
        }
    }
    gaps.into_iter().for_each(|index| calls[index].value = None);
    Ok(())
}
