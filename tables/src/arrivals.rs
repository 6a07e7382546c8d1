//! Reads the times at which transactions arrive: seconds since a start, or Unix timestamps.

use std::borrow::Cow;

use crate::header::{Header, has_word, words};
use crate::number::{Number, Numbers, Unit, is_number};
use crate::rows::{Row, Separator};
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{TableError, shown};

/// The times of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Times {
    /// Nanoseconds after the start, in ascending order. There is at least one.
    pub nanos: Vec<u64>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// Reads at most `count_max` times, in any order. Unix timestamps count from the earliest.
pub fn read(text: &str, count_max: usize) -> Result<Times, TableError> {
    let table = open(text)?;
    let Some(first) = table.rows().next().transpose()? else {
        let reason = "no time; expected one in each line, such as `1.5`".to_owned();
        return Err(TableError { line: 1, reason });
    };
    let column = column(table.header.as_ref(), &first)?;
    let unit = table.header.as_ref().map_or(Ok(None), |header| unit_of(header, column))?;
    let numbers = Numbers::new(Some(&table), vec![column], f64::INFINITY);
    let mut unused = Unused::new(table.header.as_ref(), &[column]);
    let mut nanos = Vec::new();
    for row in table.rows() {
        let row = row?;
        if nanos.len() == count_max {
            return Err(row.error(format!("a file has at most {count_max} times")));
        }
        nanos.push(time(row.cell(column), unit, &numbers).map_err(|reason| row.error(reason))?);
        unused.note(&row)?;
    }
    nanos.sort_unstable();
    let earliest = nanos[0];
    if earliest / SECOND >= TIMESTAMP_SECS_MIN {
        nanos.iter_mut().for_each(|time| *time -= earliest);
    }
    let warnings = table.title_warning().into_iter().chain(unused.warning()).collect();
    Ok(Times { nanos, warnings })
}

/// A second in nanoseconds.
const SECOND: u64 = 1_000_000_000;
/// From here on, a time is a Unix timestamp. It is in 1973, or three years after a start.
const TIMESTAMP_SECS_MIN: u64 = 100_000_000;

/// The words that name a column of times.
const NAMES: [&str; 12] = [
    "arrival",
    "arrivals",
    "at",
    "epoch",
    "offset",
    "submitted",
    "t",
    "time",
    "times",
    "timestamp",
    "ts",
    "unix",
];
/// The words that name the time since the previous arrival.
const GAP_NAMES: [&str; 8] =
    ["delta", "gap", "gaps", "iat", "inter", "interarrival", "interval", "intervals"];

const FORMAT: Format = Format {
    columns_min: 1,
    is_comment: |line| line.trim_start_matches([' ', '\t', ',', ';', '"']).starts_with('#'),
    is_data: |cells| cells.iter().any(|cell| is_time(cell)),
    is_header: |cells| cells.iter().any(|cell| is_plain_name(cell)),
    is_loose: false,
};

/// Finds the separator and the header, which a single column does not show by its shape.
fn open(text: &str) -> Result<Table<'_>, TableError> {
    let table = with_header(Table::open(text, &FORMAT)?)?;
    if table.separator() != Separator::Tab || text.contains('\t') {
        return Ok(table);
    }
    // `1,5` is one number, unless the header has two names. `time, s` has one.
    let header = table.header.as_ref().filter(|header| !header.row.text.contains('"'));
    let is_comma_number = |row: Row<'_>| row.text.contains(',') && is_time(row.cell(0));
    let is_one_column = match header.and_then(|header| header.row.cell(0).split_once(',')) {
        Some((_, second)) => nanos_per(second.trim()).is_some(),
        None => text.contains(',') && table.rows().flatten().any(is_comma_number),
    };
    if is_one_column {
        return Ok(table);
    }
    with_header(Table::with_separator(text, &FORMAT, Separator::Comma)?)
}

/// Takes names above the first time for the header even if they are unknown, since they may have a
/// unit.
fn with_header(mut table: Table<'_>) -> Result<Table<'_>, TableError> {
    if table.header.is_some() {
        return Ok(table);
    }
    let is_name = |cell: &Cow<'_, str>| !cell.starts_with(|it: char| it.is_ascii_digit());
    let first = table.rows().next().transpose()?;
    if first.is_some_and(|row| !(FORMAT.is_data)(&row.cells) && row.cells.iter().all(is_name)) {
        table.take_header()?;
    } else if table.titles.last().is_some_and(|(_, title)| may_be_name(title)) {
        table.take_last_title_as_header(&FORMAT)?;
    }
    Ok(table)
}

/// Whether a single text is more likely the name of a column than a title.
fn may_be_name(text: &str) -> bool {
    let words = words(text);
    let has_unit = words.last().is_some_and(|word| Unit::named(word).is_some());
    words.len() <= 2 || has_unit || text.contains(',')
}

/// The column of the times: the only one that has such a name, or else the only one with numbers.
fn column(header: Option<&Header<'_>>, first: &Row<'_>) -> Result<usize, TableError> {
    let only = |row: &Row<'_>, fits: fn(&str) -> bool| {
        let mut columns = (0..row.cells.len()).filter(|column| fits(row.cell(*column)));
        columns.next().filter(|_| columns.next().is_none())
    };
    let named = header.and_then(|Header { row, .. }| {
        only(row, |name| name.eq_ignore_ascii_case("time"))
            .or_else(|| only(row, is_plain_name))
            .or_else(|| only(row, |name| has_word(&words(name), &NAMES)))
            .or_else(|| only(row, |name| !name.is_empty()))
    });
    let column =
        named.or_else(|| only(first, is_time)).or_else(|| only(first, |it| !it.is_empty()));
    column.ok_or_else(|| {
        let row = header.map_or(first, |header| &header.row);
        row.error(format!(
            "expected one time in each line, or a header with one column called `time`, got {}",
            shown(row.text.trim())
        ))
    })
}

/// The nanoseconds in the unit that the header gives a column.
fn unit_of(header: &Header<'_>, column: usize) -> Result<Option<u64>, TableError> {
    let name = header.row.cell(column);
    let words = words(name);
    if has_word(&words, &GAP_NAMES) {
        return Err(header.row.error(format!(
            "{} names the gaps between arrivals; add them up, and call the column `time`",
            shown(name)
        )));
    }
    let at_end = || nanos_per(words.last()?);
    Ok(header.unit(column).map(Unit::nanos).or_else(at_end))
}

/// Reads a cell as nanoseconds. `unit` is that of its column.
fn time(cell: &str, unit: Option<u64>, numbers: &Numbers<'_>) -> Result<u64, String> {
    let (digits, own_unit) = split_unit(cell);
    let number = numbers.read(digits, None)?.ok_or_else(|| {
        format!(
            "expected a time of at least 0, such as `1.5`, `20 ms` or a Unix timestamp, got {}",
            shown(cell)
        )
    })?;
    let unit = own_unit.or(unit).unwrap_or_else(|| unit_by_size(number));
    let nanos = number.times(unit).and_then(|nanos| u64::try_from(nanos).ok());
    nanos.ok_or_else(|| format!("{} is more than 500 years; check its unit", shown(cell)))
}

/// Seconds, unless the number can only be a Unix timestamp in a finer unit.
fn unit_by_size(number: Number) -> u64 {
    let is_timestamp =
        |unit: &u64| number.whole / u128::from(SECOND / unit) >= u128::from(TIMESTAMP_SECS_MIN);
    [1, 1_000, 1_000_000].into_iter().find(is_timestamp).unwrap_or(SECOND)
}

/// A cell without the unit at its end, and the nanoseconds in that unit.
fn split_unit(cell: &str) -> (&str, Option<u64>) {
    let digits = cell.trim_end_matches(char::is_alphabetic);
    nanos_per(&cell[digits.len()..]).map_or((cell, None), |unit| (digits.trim_end(), Some(unit)))
}

/// The nanoseconds in the unit that a word in lower case names.
fn nanos_per(word: &str) -> Option<u64> {
    match word {
        "m" | "min" | "mins" | "minute" | "minutes" => Some(60 * SECOND),
        "h" | "hour" | "hours" => Some(3_600 * SECOND),
        "d" | "day" | "days" => Some(86_400 * SECOND),
        _ => Unit::named(word).map(Unit::nanos),
    }
}

fn is_time(cell: &str) -> bool {
    is_number(split_unit(cell).0)
}

/// Whether a name says no more than that it has times, and their unit. A title says more.
fn is_plain_name(name: &str) -> bool {
    let words = words(name);
    let is_plain =
        |word: &String| NAMES.contains(&word.as_str()) || word == "in" || nanos_per(word).is_some();
    has_word(&words, &NAMES) && words.iter().all(is_plain) && !name.contains([';', '"'])
}
