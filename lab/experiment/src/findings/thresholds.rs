//! Finds where a metric crosses a threshold along the last numeric axis.

use std::collections::BTreeSet;

use super::{Evidence, Lookup};
use crate::summary::{Estimate, Metric, with_label};

/// Where a metric exceeds a value.
pub(crate) struct Threshold<'a> {
    pub(crate) metric: &'a Metric,
    pub(crate) value: f64,
    /// The numeric axis.
    pub(crate) along: usize,
    pub(crate) lines: Vec<Line<'a>>,
}

/// The cells that differ only on the numeric axis.
pub(crate) struct Line<'a> {
    /// The labels of one of them.
    pub(crate) labels: &'a [String],
    pub(crate) extent: Extent,
    /// The labels around the crossing, or else the first and the last.
    pub(crate) ends: [&'a String; 2],
    /// The labels whose intervals contain the threshold.
    pub(crate) undecided: Vec<&'a String>,
    /// The runs that would narrow these intervals enough.
    pub(crate) runs_needed: u64,
}

/// Where along its axis a metric exceeds its threshold.
pub(crate) enum Extent {
    Above(f64),
    Always,
    Below(f64),
    Never,
    /// No mean does, but all intervals reach above the threshold.
    NotObserved,
}

/// A label of the numeric axis, its number, and the metric there.
type Point<'a> = (&'a String, f64, &'a Estimate);

pub(super) fn of(Evidence { summary, experiment, .. }: Evidence<'_>) -> Vec<Threshold<'_>> {
    let mut axes = summary.varied_axes().into_iter().rev();
    let Some((along, numbers)) = axes.find_map(|it| Some((it, summary.axes[it].ascending()?)))
    else {
        return Vec::new();
    };
    let lookup = Lookup::new(summary);
    let mut thresholds = Vec::new();
    for (name, &value) in &experiment.thresholds {
        let Some(metric) = summary.metric(name) else { continue };
        let mut seen = BTreeSet::new();
        let mut lines = Vec::new();
        for labels in summary.cells.iter().map(|cell| &cell.values) {
            if seen.insert(with_label(labels, along, "")) {
                let points = numbers.iter().filter_map(|&(label, x)| {
                    Some((label, x, lookup.get(&with_label(labels, along, label), name)?))
                });
                lines.extend(line(labels, &Vec::from_iter(points), value));
            }
        }
        thresholds.push(Threshold { metric, value, along, lines });
    }
    thresholds
}

fn line<'a>(labels: &'a [String], points: &[Point<'a>], threshold: f64) -> Option<Line<'a>> {
    let is_above = |(.., figure): &Point<'_>| figure.mean > threshold;
    let mut ends = [points.first()?.0, points.last()?.0];
    let extent = match points.windows(2).rfind(|pair| is_above(&pair[0]) != is_above(&pair[1])) {
        Some([from, to]) => {
            ends = [from.0, to.0];
            let at = crossing((from.1, from.2.mean), (to.1, to.2.mean), threshold)?;
            if is_above(from) { Extent::Below(at) } else { Extent::Above(at) }
        }
        _ if is_above(&points[0]) => Extent::Always,
        _ if points.iter().all(|(.., figure)| figure.high > threshold) => Extent::NotObserved,
        _ => Extent::Never,
    };
    let open = points.iter().filter(|(.., it)| it.low < threshold && threshold < it.high);
    // An interval narrows with the root of the runs. Twice as many as would let it just touch the
    // threshold decide in four of five experiments.
    let needed = open.clone().map(|(.., figure)| {
        let end = if figure.mean < threshold { figure.high } else { figure.low };
        let ratio = (end - figure.mean) / (threshold - figure.mean);
        (2.0 * ratio * ratio * f64::from(figure.runs)).ceil() as u64
    });
    let undecided = open.map(|(label, ..)| *label).collect();
    Some(Line { labels, extent, ends, undecided, runs_needed: needed.max().unwrap_or(0) })
}

/// Where the straight line between two points reaches `y`: on logarithmic axes, unless a coordinate
/// has no logarithm.
fn crossing(from: (f64, f64), to: (f64, f64), y: f64) -> Option<f64> {
    let is_log = [from.0, from.1, to.0, to.1, y].iter().all(|value| *value > 0.0);
    let scaled = |value: f64| if is_log { value.ln() } else { value };
    let share = (scaled(y) - scaled(from.1)) / (scaled(to.1) - scaled(from.1));
    let x = scaled(from.0) + share * (scaled(to.0) - scaled(from.0));
    (0.0..=1.0).contains(&share).then(|| if is_log { x.exp() } else { x })
}
