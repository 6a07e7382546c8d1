//! Reads a list of pairs, and finds its column of latencies by the header's names.

use super::{LATENCY_MS_MAX, LATENCY_WORDS, Latencies, is_name, unit_or_default};
use crate::header::{Header, column_name, ends, has_word, words};
use crate::number::{Numbers, Unit, is_number};
use crate::rows::Row;
use crate::table::Table;
use crate::unused::Unused;
use crate::{TableError, shown};

/// The words that name something else than a latency.
const OTHER_WORDS: &str = "bandwidth bps bytes count date dev deviation distance epoch \
    errors gbit gbps hops id index interval jitter kbit kbps km latitude lon longitude loss lost \
    mbit mbps mdev miles n num packets percent port probes received samples sd sent seq size std \
    stddev stdev throughput timeout timestamp ts ttl var variance";

/// How well the name of a column fits a latency, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// `weight`.
    Unknown,
    /// `min_ms`, `rtt_p99`.
    Extreme,
    /// `avg`, `ms`.
    Typical,
    /// `rtt`, `median_latency`.
    Latency,
}

pub(super) fn read(table: &Table<'_>, all: &mut Latencies) -> Result<(), TableError> {
    let header = table.header.as_ref();
    let sample = table.sample()?;
    let Some(first) = sample.first() else { return Ok(()) };
    let [from, to] = header.map_or([0, 1], |header| places(header, first));
    let latency = header.map_or(Ok(2), |header| latency_column(header, [from, to], &sample))?;
    let unit = unit_or_default(table, header.and_then(|header| header.unit(latency)))?;
    all.note_direction(header.map_or("", |header| header.row.cell(latency)));
    let max = LATENCY_MS_MAX / unit.per(Unit::MILLISECONDS);
    let numbers = Numbers::new(Some(table), vec![latency], max);
    let mut unused = Unused::new(header, &[from, to, latency]);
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
    Ok(())
}

/// The columns of sender and receiver: by their names, or else the first two behind the numbers of
/// the rows.
fn places(header: &Header<'_>, first: &Row<'_>) -> [usize; 2] {
    let is_numbered = is_number(first.cell(0))
        && (is_name(first.cell(2))
            || (header.row.cell(0).is_empty() && header.row.filled().len() > 3));
    ends(&header.row.cells).unwrap_or(if is_numbered { [1, 2] } else { [0, 1] })
}

fn latency_column(
    header: &Header<'_>,
    places: [usize; 2],
    sample: &[Row<'_>],
) -> Result<usize, TableError> {
    let has_numbers = |column: usize| sample.iter().any(|row| is_number(row.cell(column)));
    let width = header.row.cells.len().max(3);
    // Data frames number their rows in a first column without a name.
    let columns =
        (usize::from(header.row.cell(0).is_empty())..width).filter(|it| !places.contains(it));
    let fits: Vec<_> =
        columns.filter_map(|it| Some(((has_numbers(it), fit(header, it)?), it))).collect();
    // A named latency with gaps at the top counts before the numbers of an unknown column.
    let rank = |(has_numbers, fit): (bool, Fit)| (fit == Fit::Latency, has_numbers, fit);
    let best = fits.iter().map(|(fit, _)| rank(*fit)).max();
    let mut best = fits.iter().filter(|(fit, _)| Some(rank(*fit)) == best).map(|(_, it)| *it);
    match (best.next(), best.next()) {
        (Some(column), None) => Ok(column),
        (Some(one), Some(other)) => Err(header.row.error(format!(
            "the latency can be in column {} or {}; keep one, or call only one `rtt`",
            column_name(Some(header), one),
            column_name(Some(header), other)
        ))),
        (None, _) => Err(header.row.error(format!(
            "no column of {} has latencies; expected a name such as `rtt_ms`",
            shown(header.row.text)
        ))),
    }
}

/// `None` if the column has something else.
fn fit(header: &Header<'_>, column: usize) -> Option<Fit> {
    let words = words(header.row.cell(column));
    let is_percentile = |word: &String| {
        word.strip_prefix('p').is_some_and(|rank| rank != "50" && rank.parse::<u16>().is_ok())
    };
    let typical = ["average", "avg", "mean", "median", "p50"];
    if OTHER_WORDS.split(' ').any(|other| has_word(&words, &[other])) {
        None
    } else if has_word(&words, &["best", "max", "maximum", "min", "minimum", "worst"])
        || words.iter().any(is_percentile)
    {
        Some(Fit::Extreme)
    } else if has_word(&words, &LATENCY_WORDS) {
        Some(Fit::Latency)
    } else if has_word(&words, &typical) || header.unit(column).is_some() {
        Some(Fit::Typical)
    } else {
        Some(Fit::Unknown)
    }
}
