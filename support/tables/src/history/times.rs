//! Turns exact times into floats that compare in the same way.

use super::Call;
use crate::number::Number;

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
