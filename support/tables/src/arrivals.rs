//! Reads when transactions arrive: the time of each, or rates with the times from which they hold.
//! Times are seconds since a start, or Unix timestamps.

mod rates;

use self::rates::RATE;
use crate::columns::{Columns, Fit, Role};
use crate::header::{Header, has_word, has_word_of, words};
use crate::number::{Number, Numbers, Unit, is_number};
use crate::rows::{Row, Separator};
use crate::table::{Format, Table};
use crate::unused::Unused;
use crate::{Choices, TableError, keep, shown};

/// The times of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Times {
    /// Nanoseconds after the start, in ascending order. There is at least one.
    pub nanos: Vec<u64>,
    /// The transactions per second from each time on. Without them, each time is one transaction.
    pub rates: Option<Vec<f64>>,
    /// What the file has and is not used.
    pub warnings: Vec<String>,
}

/// Reads at most `count_max` times, in any order, and perhaps rates of at most `rate_max`. Unix
/// timestamps count from the earliest.
pub fn read(
    text: &str,
    choices: Choices<'_>,
    count_max: usize,
    rate_max: f64,
) -> Result<Times, TableError> {
    let roles = [TIME.name, RATE.name];
    choices.check(&roles)?;
    let table = open(text, roles.iter().any(|role| choices.get(role) == Some("2")))?;
    if table.rows().next().is_none() {
        let reason = "no time; expected one in each line, such as `1.5`".to_owned();
        return Err(TableError { line: 1, reason });
    }
    let mut columns = Columns::new(&table, choices, &roles)?;
    let rate_column = columns.find_optional(&RATE)?;
    let column = columns.find_or(&TIME, has_timestamps)?;
    let unit = table.header.as_ref().map_or(Ok(None), |header| unit_of(header, column))?;
    let numbers = Numbers::new(Some(&table), vec![column], f64::INFINITY);
    let mut unused = Unused::new(&columns);
    let mut nanos = Vec::new();
    for row in table.rows() {
        let row = row?;
        if nanos.len() == count_max {
            return Err(row.error(format!("a file has at most {count_max} times")));
        }
        let time = time(row.cell(column), unit, &numbers).map_err(|reason| row.error(reason))?;
        keep(&mut nanos, time, row.line)?;
        unused.note(&row)?;
    }
    let rates = rate_column.map(|column| rates::read(&table, column, &nanos, rate_max));
    nanos.sort_unstable();
    let mut unused = unused.warning();
    if rates::is_disproved(&columns, choices, &nanos) {
        columns.release(RATE.name);
        unused = Unused::new(&columns).warning();
    }
    let rates = columns.get(RATE.name).and(rates).transpose()?;
    let earliest = nanos[0];
    if earliest / SECOND >= TIMESTAMP_SECS_MIN {
        nanos.iter_mut().for_each(|time| *time -= earliest);
    }
    let warnings = [table.title_warning(), unused, rates::warning(&columns, choices)];
    Ok(Times { nanos, rates, warnings: warnings.into_iter().flatten().collect() })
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
/// The words that name something else, even beside a word for times.
const OTHER_WORDS: &str = "count cpu duration execution latency per processing rate response rtt \
    service tps wait waiting zone";
/// The words that name something else if they stand without one.
const OTHER_WORDS_ALONE: &str = "amount block bytes fee gas height id index no nonce nr number \
    port price quantity rank seq size stake user volume weight";

const TIME: Role = Role { name: "time", fit, is_value: is_time, has_position: false };

const FORMAT: Format = Format {
    columns_min: 1,
    is_comment: |line| line.trim_start_matches([' ', '\t', ',', ';', '"']).starts_with('#'),
    is_data: |cells| cells.iter().any(|cell| is_time(cell)),
    is_header: |cells| cells.iter().any(|cell| is_plain_name(cell)),
    is_loose: false,
};

/// Finds the separator and the header, which a single column does not show by its shape.
fn open(text: &str, has_second_column: bool) -> Result<Table<'_>, TableError> {
    let table = Table::open(text, &FORMAT)?.with_any_header(&FORMAT)?;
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
    let by_commas = Table::with_separator(text, &FORMAT, Separator::Comma)?;
    let by_commas = by_commas.with_any_header(&FORMAT)?;
    // A header that is a comment shows only beside rows of its own width.
    let has_commented_names = table.header.is_none()
        && by_commas.header.as_ref().is_some_and(|it| {
            it.row.cells.len() > 1 && (it.row.cell(0).is_empty() || rates::is_name(it.row.cell(1)))
        });
    Ok(if is_one_column && !has_second_column && !has_commented_names { table } else { by_commas })
}

fn fit(header: &Header<'_>, column: usize) -> Fit {
    let name = header.row.cell(column);
    let words = words(name);
    let is_unit = matches!(&words[..], [word] if nanos_per(word).is_some());
    if name.eq_ignore_ascii_case("time") {
        Fit::Exact
    } else if is_plain_name(name) {
        Fit::Known
    } else if has_word_of(&words, OTHER_WORDS) || name == "#" {
        Fit::Other
    } else if has_word(&words, &NAMES) {
        Fit::Likely
    } else if is_unit || has_word_of(&words, "date datetime elapsed") {
        Fit::Weak
    } else if has_word_of(&words, OTHER_WORDS_ALONE) && header.unit(column).is_none() {
        Fit::Other
    } else {
        Fit::Unknown
    }
}

/// Whether a column such as `execution_time` has Unix timestamps, which are no durations.
fn has_timestamps(columns: &Columns<'_>, column: usize) -> bool {
    let unit = columns.header.and_then(|header| header.unit(column)).map(Unit::nanos);
    let is_timestamp = |cell: &str| {
        let nanos = Number::plain(cell).and_then(|it| it.times(unit.unwrap_or(unit_by_size(it))));
        nanos.is_some_and(|nanos| nanos >= u128::from(TIMESTAMP_SECS_MIN * SECOND))
    };
    has_word(&words(columns.name(column)), &NAMES) && columns.cells(column).all(is_timestamp)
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
