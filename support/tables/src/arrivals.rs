//! Reads when transactions arrive: the time of each, or rates with the times from which they hold.
//! Times are seconds since a start, or Unix timestamps.

use crate::marks::Numbers;
use crate::names::{Role, has_word, is_among, is_in, without_unit, words};
use crate::number::{Number, SECOND, Unit, is_number, nanos_per, split_word};
use crate::rows::Comments;
use crate::table::{Format, Table};
use crate::{Choices, TableError, expected, keep, shown};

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
    let mut table = Table::open(text, &FORMAT, choices)?;
    if table.sample().is_empty() {
        return Err(TableError::new(1, "no time; expected one in each line, such as `1.5`"));
    }
    table.take_chosen(&[RATE.name])?;
    check_no_gaps(&table)?;
    let column = table.required_numbers(&TIME)?;
    let rate_column = rate_column(&mut table)?;
    let at_end = || nanos_per(words(table.name(column)).last()?);
    let unit = table.unit(column).map(Unit::nanos).or_else(at_end);
    let time_numbers = Numbers::new(&table, vec![column]);
    let rate_numbers = Numbers::new(&table, Vec::from_iter(rate_column));
    let mut nanos = Vec::new();
    let mut steps = Vec::new();
    table.read_rows(|row| {
        if nanos.len() == count_max {
            return Err(format!("a file has at most {count_max} times"));
        }
        let time = time(row.cell(column), unit, &time_numbers)?;
        if let Some(cell) = rate_column.map(|column| row.cell(column)) {
            let rate = rate_numbers.read_scaled(cell)?.map(Number::to_f64);
            let error = || expected(&format!("a rate from 0 to {rate_max} tx/s"), cell);
            let rate = rate.filter(|rate| *rate <= rate_max).ok_or_else(error)?;
            keep(&mut steps, Step { nanos: time, line: row.line, rate })?;
        }
        keep(&mut nanos, time)
    })?;
    let rates = rate_column.map(|_| sorted_rates(steps, choices)).transpose()?;
    nanos.sort_unstable();
    let earliest = nanos[0];
    if earliest / SECOND >= TIMESTAMP_SECS_MIN {
        nanos.iter_mut().for_each(|time| *time -= earliest);
    }
    Ok(Times { nanos, rates, warnings: table.warnings(table.free()) })
}

/// From here on, a time is a Unix timestamp. It is in 1973, or three years after a start.
const TIMESTAMP_SECS_MIN: u64 = 100_000_000;

const TIME: Role = Role {
    name: "time",
    is_name: |name| {
        let events = "arrival|arrivals|arrived|created|elapsed|epoch|sent|submitted|unix";
        let times = "at|offset|t|time|times|timestamp|ts";
        let bare = without_unit(name, |word| nanos_per(word).is_some());
        let is_unit = bare.is_empty() && !words(name).is_empty();
        is_unit || is_among(&bare, &[&[events], &[times], &[events, times], &[times, events]])
    },
};

const RATE: Role = Role {
    name: "rate",
    is_name: |name| {
        let before = "|arrival|avg|mean|offered|target";
        let counted = "arrivals|ops|req|request|requests|transaction|transactions|tx|txn|txns|txs";
        let per_second = "pers|persec|persecond";
        let names: [&[&str]; 4] = [
            &[before, "qps|rate|rps|throughput|tps"],
            &[before, counted, "rate"],
            &[before, counted, per_second],
            &["load|rate|throughput", "tps|txpers|1pers"],
        ];
        is_among(&words(&name.replace('/', " per ")), &names)
    },
};

pub(crate) const FORMAT: Format = Format {
    roles: &[TIME],
    options: &[RATE.name],
    comments: Comments::Hash,
    is_data: |row| row.contents().any(|cell| is_number(split_word(cell, nanos_per).0)),
};

/// Refuses a column that has the time since the previous arrival, in place of the times.
fn check_no_gaps(table: &Table<'_>) -> Result<(), TableError> {
    let only = if table.free().count() == 1 { table.free().next() } else { None };
    let name = table.column(TIME.name).or(only).map_or("", |column| table.name(column));
    if has_word(name, "delta|gap|gaps|iat|inter|interarrival|interval|intervals") {
        return Err(table.error(format!(
            "{} names the gaps between arrivals; add them up, and call the column `time`",
            shown(name)
        )));
    }
    Ok(())
}

/// The column of rates, if any. A name that leaves open what a row stands for is refused.
fn rate_column(table: &mut Table<'_>) -> Result<Option<usize>, TableError> {
    let is_wide = table.free().count() > 1;
    let column = table.optional(&RATE)?;
    let counts = "count|load|n|orders|requests|trades|transactions|txns|txs";
    let may_be_rate = |name: &&str| {
        let ends_in_unit = words(name).last().is_some_and(|word| nanos_per(word).is_some());
        let is_per_time = ends_in_unit && (name.contains('/') || has_word(name, "per"));
        is_in(name, counts) || has_word(name, "ktps|qps|rps|throughput|tpm|tps") || is_per_time
    };
    let unclear = match column {
        // In a list of trades, it is a price.
        Some(column) => Some(table.name(column)).filter(|name| is_wide && is_in(name, "rate")),
        None => table.free().map(|column| table.name(column)).find(may_be_rate),
    };
    match unclear {
        Some(name) if table.choices.get(RATE.name).is_none() => Err(table.error(format!(
            "if {} has transactions per second, write {}; if each row is one transaction, write \
             `rate=none` there",
            shown(name),
            table.choices.hint(RATE.name, &format!("{name:.40}"))
        ))),
        Some(_) | None => Ok(column),
    }
}

/// The rates in the order of their times, which must all differ.
fn sorted_rates(mut steps: Vec<Step>, choices: Choices<'_>) -> Result<Vec<f64>, TableError> {
    steps.sort_unstable_by_key(|step| (step.nanos, step.line));
    if let Some([first, second]) = steps.windows(2).find(|pair| pair[0].nanos == pair[1].nanos) {
        let reason = format!(
            "line {} has a rate for this time, too; keep one, or write {} if each row is one \
             transaction",
            first.line,
            choices.hint(RATE.name, "none")
        );
        return Err(TableError::new(second.line, reason));
    }
    Ok(steps.into_iter().map(|step| step.rate).collect())
}

/// A row of a table of rates.
struct Step {
    nanos: u64,
    line: u64,
    rate: f64,
}

/// Reads a cell as nanoseconds. `unit` is that of its column.
fn time(cell: &str, unit: Option<u64>, numbers: &Numbers<'_>) -> Result<u64, String> {
    let (digits, own_unit) = split_word(cell, nanos_per);
    let what = "a time of at least 0, such as `1.5`, `20 ms` or a Unix timestamp";
    let number = numbers.read(digits)?.ok_or_else(|| expected(what, cell))?;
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
