//! Reads the calls of a history from a table with the columns process, operation, key, value, begin
//! and end, and perhaps a status.

mod status;
mod times;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use synod_collections::{Collect, SharedSort};

use self::status::{Status, StatusColumn};
use crate::columns::Columns;
use crate::header::{normalised, words};
use crate::number::{Number, Numbers, Unit, is_gap};
use crate::rows::{Row, begins_with_failed_formula};
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{Choices, TableError, shown};

/// The columns, in their order in a table without a header.
pub const COLUMNS: [&str; 6] = ["process", "operation", "key", "value", "begin", "end"];
/// The names that a header may give them.
const NAMES: [&[&str]; 6] = [
    &["process", "client"],
    &["operation", "op", "type", "f"],
    &["key"],
    &["value"],
    &["begin", "start"],
    &["end", "finish"],
];
const OPERATION: usize = 1;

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
    let roles = [&COLUMNS[..], &[status::ROLE]].concat();
    choices.check(&roles)?;
    let mut table = Table::open(text, &FORMAT)?;
    if choices != Choices::NONE {
        table.take_unknown_header(&FORMAT)?;
    }
    let mut taken = Columns::new(&table, choices, &roles)?;
    let columns = columns(&table, &mut taken)?;
    let status = StatusColumn::take(&table, &mut taken)?;
    let mut unused = Unused::new(&taken).lenient();
    let clock = Clock::new(&table, [columns[4], columns[5]]);
    let mut all = Calls::default();
    let mut spans = Vec::new();
    let mut count = 0;
    for row in table.rows() {
        let row = row?;
        let error = |reason| row.error(reason);
        let call = call(&row, columns).map_err(error)?;
        let status = status.map_or(Ok(Status::Ok), |it| it.read(&row)).map_err(error)?;
        unused.note(&row)?;
        let span = match status {
            Status::Fail => None,
            Status::Info => Some((clock.span(&row).map_err(error)?.0, None)),
            Status::Ok => Some(clock.span(&row).map_err(error)?),
        };
        // A read without an answer says nothing.
        if !call.is_write && span.is_none_or(|(_, end)| end.is_none()) {
            continue;
        }
        count += 1;
        if count > calls_max {
            return Err(error(format!("a history has at most {calls_max} operations")));
        }
        match span {
            None => all.failed_writes.extend(call.value.map(|value| (call.key, value))),
            Some(_) if call.is_write && call.value.is_none() => {
                return Err(row.error("a write needs a value"));
            }
            Some(span) => {
                all.calls.push(call);
                spans.push(span);
            }
        }
    }
    all.origin = times::assign(&mut all.calls, &spans);
    let spelling_warning = match_values(&mut all.calls);
    let warnings = [
        table.title_warning(),
        unused.warning(),
        clock.numbers.warning(),
        status.and_then(|status| status.warning(&table, Status::Info)),
        status.and_then(|status| status.warning(&table, Status::Ok)),
        spelling_warning,
        empty_warning(&all.calls, "process", |call| call.process.is_empty()),
        empty_warning(&all.calls, "key", |call| call.key.is_empty()),
        hash_warning(&all.calls),
    ];
    all.warnings.extend(warnings.into_iter().flatten());
    Ok(all)
}

/// Whether a word means a write, a read, or neither.
pub fn is_write(word: &str) -> Option<bool> {
    let word = word.strip_prefix(':').unwrap_or(word);
    let is_among = |list: [&str; 3]| list.iter().any(|it| it.eq_ignore_ascii_case(word));
    let is_write = is_among(["w", "write", "put"]);
    (is_write || is_among(["r", "read", "get"])).then_some(is_write)
}

/// Whether a value is the one before the first write, whatever the history writes.
pub fn is_nothing(value: &str) -> bool {
    let words = ["", "-", "⊥", "nil", "none", "nothing", "null"];
    words.iter().any(|word| word.eq_ignore_ascii_case(value))
}

const FORMAT: Format = Format {
    columns_min: COLUMNS.len(),
    // A process may be called `#1`.
    is_comment: |line| {
        let line = line.trim_start_matches([' ', '\t', '"']).trim_end();
        line == "#" || line.starts_with("# ")
    },
    is_data: |cells| {
        cells.len() >= COLUMNS.len()
            && cells.iter().any(|cell| is_write(cell).is_some())
            && cells.iter().any(|cell| cell.starts_with(char::is_numeric))
    },
    is_header: |cells| NAMES.iter().all(|names| !named(cells, names).is_empty()),
    is_loose: false,
};

/// The columns with one of these names: first as it is, then with more words, as in `start_ms`.
fn named(cells: &[Cow<'_, str>], names: &[&str]) -> Vec<usize> {
    let is_plain = |column: &usize| names.iter().any(|it| it.eq_ignore_ascii_case(&cells[*column]));
    let is_longer = |column: &usize| {
        let fillers = ["at", "id", "in", "time", "timestamp", "ts"];
        let mut words = words(&cells[*column]);
        words.retain(|word| !fillers.contains(&word.as_str()) && Unit::named(word).is_none());
        matches!(&words[..], [word] if names.contains(&word.as_str()))
    };
    let (plain, others): (Vec<usize>, Vec<usize>) = (0..cells.len()).partition(is_plain);
    plain.into_iter().chain(others.into_iter().filter(is_longer)).collect()
}

fn columns(table: &Table<'_>, taken: &mut Columns<'_>) -> Result<[usize; 6], TableError> {
    let first = table.rows().next().transpose()?;
    let mut found = match (&table.header, first.as_ref().and_then(incomplete_header)) {
        (Some(header), _) => NAMES.map(|names| named(&header.row.cells, names)),
        (None, Some(error)) => return Err(error),
        (None, None) => std::array::from_fn(|column| vec![column]),
    };
    // Jepsen has the operation in `f`, and the status in `type`.
    if let Some(first) = first {
        found[OPERATION].shared_sort_by_key(|column| is_write(first.cell(*column)).is_none());
    }
    let mut columns = [0; 6];
    for (index, role) in COLUMNS.into_iter().enumerate() {
        let column = taken.get(role).or(found[index].first().copied());
        columns[index] = taken.take(role, column.ok_or_else(|| taken.missing(role))?)?;
    }
    Ok(columns)
}

/// The error for a row that names some of the columns.
fn incomplete_header(row: &Row<'_>) -> Option<TableError> {
    let missing = NAMES.iter().filter(|names| named(&row.cells, names).is_empty());
    let missing: Vec<&str> = missing.map(|names| names[0]).collect();
    let is_header = (1..=3).contains(&missing.len()) && !(FORMAT.is_data)(&row.cells);
    is_header.then(|| {
        row.error(format!(
            "the header has no column `{}`; expected a line for each call, with the columns {}; \
             choose one of another name with `#{}=COLUMN` behind the path",
            missing.join("` or `"),
            COLUMNS.join(", "),
            missing[0]
        ))
    })
}

/// The call in a row, without its times.
fn call(row: &Row<'_>, columns: [usize; 6]) -> Result<Call, String> {
    let expected = || COLUMNS.join(", ");
    if columns.iter().any(|column| *column >= row.cells.len()) {
        return Err(format!(
            "too few cells for the columns {}; write - for an empty one",
            expected()
        ));
    }
    let [process, operation, key, value, ..] = columns.map(|column| row.cell(column));
    let is_write = is_write(operation).ok_or_else(|| {
        let operation = shown(operation);
        format!(
            "the operation is {operation}; expected read or write, in the columns {}",
            expected()
        )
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

/// Reads the two columns of times, in the unit of the first.
struct Clock<'a> {
    numbers: Numbers<'a>,
    columns: [usize; 2],
    units: Option<[Unit; 2]>,
}

impl<'a> Clock<'a> {
    fn new(table: &'a Table<'a>, columns: [usize; 2]) -> Self {
        let [begin, end] = columns.map(|column| table.header.as_ref()?.unit(column));
        let units = begin.or(end).map(|begin| [begin, end.unwrap_or(begin)]);
        let numbers = Numbers::new(Some(table), columns.into(), f64::INFINITY);
        Self { numbers: numbers.assuming_decimal(&['.']), columns, units }
    }

    /// The beginning of a row's call, and its end if it has one.
    fn span(&self, row: &Row<'_>) -> Result<(Number, Option<Number>), String> {
        let time = |index: usize| {
            let cell = row.cell(self.columns[index]);
            let units = self.units.map(|units| [units[index], units[0]]);
            self.numbers.read(cell, units)?.ok_or_else(|| {
                format!(
                    "the time is {}; expected a number of at least 0, in one unit or in that of \
                     the header",
                    shown(cell)
                )
            })
        };
        let begin = time(0)?;
        let end = row.cell(self.columns[1]);
        if is_gap(end) || ["inf", "infinity", "∞"].iter().any(|it| it.eq_ignore_ascii_case(end)) {
            return Ok((begin, None));
        }
        match time(1)? {
            end if end < begin => Err(format!("it ends at {end}, before it begins at {begin}")),
            end => Ok((begin, Some(end))),
        }
    }
}

/// Settles the reads of values that nobody writes. A gap such as `NA` is then no value. Returns a
/// warning about the first number that is written in another spelling.
fn match_values(calls: &mut [Call]) -> Option<String> {
    let writes = calls.iter().filter(|call| call.is_write);
    let written: BTreeSet<(&str, &str)> =
        writes.filter_map(|call| Some((call.key.as_str(), call.value.as_deref()?))).collect();
    let numbers: BTreeMap<(&str, Number), &str> = written
        .iter()
        .filter_map(|(key, value)| Some(((*key, Number::plain(value)?), *value)))
        .collect();
    let mut gaps = Vec::new();
    let mut warning = None;
    for (index, Call { line, key, value, .. }) in calls.iter().enumerate() {
        let value = value.as_deref().filter(|value| !written.contains(&(key.as_str(), *value)));
        let Some(value) = value else { continue };
        if is_gap(value) {
            gaps.push(index);
        } else if let Some(other) =
            Number::plain(value).and_then(|it| numbers.get(&(key.as_str(), it)))
        {
            warning.get_or_insert_with(|| {
                format!(
                    "line {line}: took {} as a value that nobody writes; if it is {}, spell both \
                     alike",
                    shown(value),
                    shown(other)
                )
            });
        }
    }
    gaps.into_iter().for_each(|index| calls[index].value = None);
    warning
}

/// Warns of an empty process or key among others, as merged cells leave them.
fn empty_warning(calls: &[Call], column: &str, is_empty: fn(&Call) -> bool) -> Option<String> {
    let Call { line, .. } = calls.iter().find(|call| is_empty(call))?;
    (!calls.iter().all(is_empty)).then(|| {
        format!(
            "line {line}: took the empty {column} as a {column} of its own; if it is that of the \
             line above, name it"
        )
    })
}

/// Warns of a process such as `#alice` beside `alice`, whose line may be meant as a comment.
fn hash_warning(calls: &[Call]) -> Option<String> {
    let processes: BTreeSet<&str> = calls.iter().map(|call| call.process.as_str()).collect_set();
    let is_unclear =
        |call: &&Call| call.process.strip_prefix('#').is_some_and(|name| processes.contains(name));
    let Call { line, process, .. } = calls.iter().find(is_unclear)?;
    Some(format!(
        "line {line}: took {} as a process; if it begins a comment, write a space after the `#`",
        shown(process)
    ))
}
