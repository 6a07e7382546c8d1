//! Says where a metric crosses a threshold along the last numeric axis.

use std::collections::{BTreeMap, BTreeSet};

use synod_text::{capitalised, list, number};

use super::opening::subject;
use super::table::{Column, Entry, Row, Table};
use super::{Lookup, ascending, with_label};
use crate::format::{self, title};
use crate::summary::{Estimate, Metric, Summary};

/// For each threshold, a sentence about the line through the reference cell, and a table if there
/// are several lines.
pub(super) fn crossings(
    summary: &Summary,
    thresholds: &BTreeMap<String, f64>,
    reference: &[String],
) -> (Vec<String>, Vec<Table>) {
    let of = |(name, threshold): (&String, &f64)| {
        crossings_of(summary, summary.metric(name)?, *threshold, reference)
    };
    let (sentences, mut tables): (_, Vec<Table>) = thresholds.iter().filter_map(of).unzip();
    tables.retain(|table| table.rows.len() > 1);
    (sentences, tables)
}

fn crossings_of(
    summary: &Summary,
    metric: &Metric,
    threshold: f64,
    reference: &[String],
) -> Option<(String, Table)> {
    let mut others = summary.varied_axes();
    let (along, points) =
        others.iter().rev().find_map(|&axis| Some((axis, ascending(summary, axis)?)))?;
    others.retain(|axis| *axis != along);
    let axis = &summary.axes[along];
    let lookup = Lookup::new(summary);
    let mut seen = BTreeSet::new();
    let lines = summary
        .cells
        .iter()
        .map(|cell| &cell.values)
        .filter(|it| seen.insert(with_label(it, along, "")));
    let describe = |line: &[String]| {
        let figure = |label: &String| lookup.get(&with_label(line, along, label), &metric.name);
        let line_points: Vec<_> = points
            .iter()
            .filter_map(|(label, x)| Some((*label, (*x, figure(label)?.mean))))
            .collect();
        let is_above = |(_, (_, y)): &(&String, (f64, f64))| *y > threshold;
        let last_change =
            line_points.windows(2).rfind(|pair| is_above(&pair[0]) != is_above(&pair[1]));
        let range = format!("{} to {}", line_points.first()?.0, line_points.last()?.0);
        let range = format!("for {}", format::setting(axis, &[range]));
        let is_undecided = line_points
            .iter()
            .all(|&(label, _)| figure(label).is_some_and(|estimate| estimate.high > threshold));
        let extent = match last_change {
            None if is_above(line_points.first()?) => Extent::Always(range),
            None if is_undecided => Extent::NotObserved(range),
            None => Extent::Never(range),
            Some(pair) => {
                let near =
                    with_unit(crossing(pair[0].1, pair[1].1, threshold)?, axis.numbers_unit());
                let side = if is_above(&pair[0]) { "below" } else { "above" };
                let [from, to] = [0, 1].map(|end| pair[end].0);
                let limit = format::setting(axis, &[format!("about {near}")]);
                Extent::Beyond(format!("{side} {limit} (between {from} and {to})"))
            }
        };
        let figures = points.iter().filter_map(|(label, _)| Some((*label, figure(label)?)));
        Some((extent, undecided(figures, threshold)))
    };
    let caption =
        format!("{} exceeds {}", capitalised(&title(metric)), format::quantity(metric, threshold));
    let (extent, open) = describe(reference)?;
    let place = format::place(&summary.axes, reference, &others);
    let place = if place.is_empty() { place } else { format!(", with {place}") };
    let open = open.map(|open| format!(" That is undecided at {open}.")).unwrap_or_default();
    let (subject, threshold) = (subject(metric), format::quantity(metric, threshold));
    let sentence = match &extent {
        Extent::Always(values) | Extent::Beyond(values) => {
            format!("{subject} exceeds {threshold} {values}")
        }
        Extent::Never(values) => format!("{subject} never exceeds {threshold} {values}"),
        Extent::NotObserved(values) => {
            format!("{subject} was not observed above {threshold} {values}")
        }
    };
    let sentence = format!("{sentence}{place}.{open}");

    let row = |line: &Vec<String>| {
        let (extent, open) = describe(line)?;
        let labels = others.iter().map(|axis| Entry::text(&line[*axis]));
        let entries = [extent.in_short(), open.unwrap_or_default()].map(|text| Entry::text(&text));
        Some(Row { family: None, entries: labels.chain(entries).collect() })
    };
    let labels = others.iter().map(|axis| Column::label(&summary.axes[*axis].name));
    let table = Table {
        name: format!("threshold-{}", metric.name),
        caption,
        columns: labels.chain(["where", "undecided at"].map(Column::text)).collect(),
        rows: lines.filter_map(row).collect(),
        notes: Vec::new(),
    };
    Some((sentence, table))
}

/// Where along an axis a metric exceeds its threshold, with the values of the axis in words.
enum Extent {
    Always(String),
    /// On one side of a crossing.
    Beyond(String),
    Never(String),
    /// No mean does, but all intervals reach above the threshold.
    NotObserved(String),
}

impl Extent {
    fn in_short(self) -> String {
        match self {
            Self::Always(values) => format!("always {values}"),
            Self::Beyond(values) => values,
            Self::Never(values) => format!("never {values}"),
            Self::NotObserved(values) => format!("not observed {values}"),
        }
    }
}

/// Names the points whose intervals contain the threshold, and the runs that would narrow them
/// enough.
fn undecided<'a>(
    figures: impl Iterator<Item = (&'a String, &'a Estimate)>,
    threshold: f64,
) -> Option<String> {
    let (labels, figures): (Vec<&String>, Vec<&Estimate>) =
        figures.filter(|(_, figure)| figure.low < threshold && threshold < figure.high).unzip();
    // An interval narrows with the root of the runs. Twice as many as would let it just touch the
    // threshold decide in four of five experiments.
    let needed = |figure: &&Estimate| {
        let end = if figure.mean < threshold { figure.high } else { figure.low };
        let ratio = (end - figure.mean) / (threshold - figure.mean);
        (2.0 * ratio * ratio * f64::from(figure.runs)).ceil() as u64
    };
    let runs = about_runs(figures.iter().map(needed).max()?);
    let place = match labels[..] {
        [first, _, .., last] => format!("{} values from {first} to {last}", labels.len()),
        _ => list(&labels, "and"),
    };
    Some(format!("{place} ({runs} would decide)"))
}

/// An estimate of runs in words, rounded up to two digits: `about 40 runs`.
pub(super) fn about_runs(runs: u64) -> String {
    if runs > RUNS_NAMED_MAX {
        return format!("more than {RUNS_NAMED_MAX} runs");
    }
    let step = 10_u64.pow(runs.max(10).ilog10() - 1);
    format!("about {} runs", runs.next_multiple_of(step))
}

/// A greater estimate says only that the difference is tiny.
const RUNS_NAMED_MAX: u64 = 100_000;

/// Where the straight line between two points reaches `y`: on logarithmic axes, unless a coordinate
/// has no logarithm.
fn crossing(from: (f64, f64), to: (f64, f64), y: f64) -> Option<f64> {
    let is_log = [from.0, from.1, to.0, to.1, y].iter().all(|value| *value > 0.0);
    let scaled = |value: f64| if is_log { value.ln() } else { value };
    let share = (scaled(y) - scaled(from.1)) / (scaled(to.1) - scaled(from.1));
    let x = scaled(from.0) + share * (scaled(to.0) - scaled(from.0));
    (0.0..=1.0).contains(&share).then(|| if is_log { x.exp() } else { x })
}

/// An interpolated value of an axis. Units that the sentence has named are left out.
fn with_unit(value: f64, unit: &str) -> String {
    match unit {
        "" | format::PAYMENTS_PER_SECOND => two_digits(value),
        unit => format::amount(two_digits(value).parse().unwrap_or(value), unit),
    }
}

fn two_digits(value: f64) -> String {
    let digits = if (0.8..1.25).contains(&value) { 2 } else { 1 };
    number(format!("{value:.digits$e}").parse().unwrap_or(value))
}
