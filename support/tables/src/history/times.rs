//! Reads the times of calls exactly, and turns them into floats that compare in the same way.

use super::Call;
use crate::marks::Numbers;
use crate::names::is_in;
use crate::number::{Number, Unit, is_gap};
use crate::rows::Row;
use crate::shown;
use crate::table::Table;

/// Reads the two columns of times, in the unit of the first.
pub(super) struct Clock<'a> {
    numbers: Numbers<'a>,
    columns: [usize; 2],
    units: Option<[Unit; 2]>,
}

impl<'a> Clock<'a> {
    pub(super) fn new(table: &'a Table<'a>, columns: [usize; 2]) -> Self {
        let [begin, end] = columns.map(|column| table.unit(column));
        let units = begin.or(end).map(|begin| [begin, end.unwrap_or(begin)]);
        let numbers = Numbers::new(table, columns.into());
        Self { numbers, columns, units }
    }

    /// The beginning of a row's call, and its end if it has one.
    pub(super) fn span(&self, row: &Row<'_>) -> Result<(Number, Option<Number>), String> {
        let time = |index: usize| {
            let cell = row.cell(self.columns[index]);
            let time = match self.units {
                Some(units) => self.numbers.read_time(cell, units[index], units[0]),
                None => self.numbers.read(cell),
            };
            time?.ok_or_else(|| {
                format!(
                    "the time is {}; expected a number of at least 0, in one unit or in that of \
                     the header",
                    shown(cell)
                )
            })
        };
        let begin = time(0)?;
        let end = row.cell(self.columns[1]);
        if is_gap(end) || is_in(end, "inf|infinity|∞") {
            return Ok((begin, None));
        }
        match time(1)? {
            end if end < begin => Err(format!("it ends at {end}, before it begins at {begin}")),
            end => Ok((begin, Some(end))),
        }
    }
}

/// From here on, a time is taken for the reading of a clock, whose first digits say nothing.
const CLOCK_MIN: u128 = 1_000_000;

/// Gives each call the times of its span. Returns the time from which they count, which is 0 unless
/// they are readings of a clock with more digits than a float has.
pub(super) fn assign(calls: &mut [Call], spans: &[(Number, Option<Number>)]) -> u128 {
    let mut times: Vec<Number> =
        spans.iter().flat_map(|(begin, end)| [Some(*begin), *end]).flatten().collect();
    times.sort_unstable();
    times.dedup();
    let loses_digits = |time: &Number| time.to_f64().to_string() != time.to_string();
    let first = times.first().map_or(0, |time| time.whole);
    let origin = if first >= CLOCK_MIN && times.iter().any(loses_digits) { first } else { 0 };
    let mut floats: Vec<f64> = Vec::with_capacity(times.len());
    for time in &times {
        let float = Number { whole: time.whole - origin, ..*time }.to_f64();
        // Times that differ stay different, in whichever digit they do.
        floats.push(floats.last().map_or(float, |last| float.max(last.next_up())));
    }
    let float = |time: &Number| floats[times.partition_point(|other| other < time)];
    for (call, (begin, end)) in calls.iter_mut().zip(spans) {
        call.begin = float(begin);
        call.end = end.as_ref().map_or(f64::INFINITY, float);
    }
    origin
}
