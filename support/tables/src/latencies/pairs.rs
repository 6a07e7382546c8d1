//! Reads a list of pairs, and finds its column of latencies by the header's names.

use super::{LATENCY_WORDS, Latencies, is_name, numbers, unit_or_default};
use crate::columns::{Columns, Fit, Role};
use crate::header::{Header, ends, has_word, has_word_of, words};
use crate::number::is_number;
use crate::rows::Row;
use crate::table::Table;
use crate::unused::Unused;
use crate::{Choices, TableError, shown};

pub(super) const ROLES: [&str; 3] = ["source", "target", LATENCY.name];

const LATENCY: Role = Role { name: "latency", fit, is_value: is_number, has_position: true };

/// The words that name something else than a latency.
const OTHER_WORDS: &str = "age bandwidth bps count date dev deviation distance epoch errors gbit \
    gbps hops id index interval jitter kbit kbps km latitude lon longitude loss lost mbit mbps \
    mdev miles num percent port price rank received sd sent seq std stddev stdev temperature \
    throughput timeout timestamp ts ttl uptime var variance";
/// The words that do so unless the column has a unit of time, as `ping (64 bytes, ms)` has.
const METHOD_WORDS: &str = "bytes n packets probes samples size";

pub(super) fn read(
    table: &Table<'_>,
    choices: Choices<'_>,
    all: &mut Latencies,
) -> Result<(), TableError> {
    let header = table.header.as_ref();
    let sample = table.sample()?;
    let Some(first) = sample.first() else { return Ok(()) };
    let [from, to] = header.map_or([0, 1], |header| places(header, first));
    let mut columns = Columns::new(table, choices, &ROLES)?;
    let from = columns.take("source", from)?;
    let to = columns.take("target", to)?;
    let latency = match header {
        Some(_) => columns.find(&LATENCY)?,
        None => columns.take(LATENCY.name, 2)?,
    };
    let unit = unit_or_default(table, header.and_then(|header| header.unit(latency)))?;
    all.note_direction(header.map_or("", |header| header.row.cell(latency)));
    let numbers = numbers(Some(table), vec![latency], unit);
    let mut unused = Unused::new(&columns).lenient();
    for row in table.rows() {
        let row = row?;
        let error = |reason| row.error(reason);
        if row.cell(from).is_empty() || row.cell(to).is_empty() {
            return Err(error(format!(
                "expected two names and a latency, got {}",
                shown(row.text)
            )));
        }
        let sender = all.place(row.cell(from)).map_err(error)?;
        let receiver = all.place(row.cell(to)).map_err(error)?;
        if let Some(pair) = sender.zip(receiver) {
            all.add(pair, row.cell(latency), &numbers, unit).map_err(error)?;
        }
        unused.note(&row)?;
    }
    all.warnings.extend(unused.warning());
    all.warnings.extend(numbers.warning());
    Ok(())
}

/// The columns of sender and receiver: by their names, or else the first two behind a column that
/// numbers, dates or groups the rows.
fn places(header: &Header<'_>, first: &Row<'_>) -> [usize; 2] {
    let is_numbered = is_number(first.cell(0))
        && (is_name(first.cell(2))
            || (header.row.cell(0).is_empty() && header.row.filled().len() > 3));
    let is_dated = has_word_of(&words(header.row.cell(0)), "date datetime day time timestamp ts");
    let is_labelled = (is_dated && is_name(first.cell(2))) || are_twins(header, 1);
    ends(&header.row.cells).unwrap_or(if is_numbered || is_labelled { [1, 2] } else { [0, 1] })
}

/// Whether this column and the next have names such as `city1` and `city2`.
fn are_twins(header: &Header<'_>, column: usize) -> bool {
    let [one, other] = [column, column + 1].map(|it| header.row.cell(it).to_lowercase());
    [('1', '2'), ('a', 'b')].into_iter().any(|(first, second)| {
        one.strip_suffix(first).is_some_and(|stem| other.strip_suffix(second) == Some(stem))
    })
}

fn fit(header: &Header<'_>, column: usize) -> Fit {
    let words = words(header.row.cell(column));
    let is_percentile = |word: &String| {
        word.strip_prefix('p').is_some_and(|rank| rank != "50" && rank.parse::<u16>().is_ok())
    };
    let typical = ["average", "avg", "mean", "median", "p50"];
    let has_unit = header.unit(column).is_some() && !header.row.cell(column).contains("/s");
    let is_method = has_word_of(&words, METHOD_WORDS) && (!has_unit || has_word(&words, &["per"]));
    if has_word_of(&words, OTHER_WORDS) || is_method {
        Fit::Other
    } else if has_word(&words, &["best", "max", "maximum", "min", "minimum", "worst"])
        || words.iter().any(is_percentile)
    {
        Fit::Weak
    } else if has_word(&words, &LATENCY_WORDS) {
        Fit::Known
    } else if has_word(&words, &typical) || header.unit(column).is_some() {
        Fit::Likely
    } else {
        Fit::Unknown
    }
}
