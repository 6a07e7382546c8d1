//! Says where a metric crosses a threshold along the last numeric axis.

use std::collections::{BTreeMap, BTreeSet};

use super::contest::{crossing, with_unit};
use super::{Lookup, ascending, with_label};
use crate::summary::{Metric, Summary};
use crate::words::{self, capitalised, title};

/// A sentence for each threshold.
pub(super) fn crossings(summary: &Summary, thresholds: &BTreeMap<String, f64>) -> Vec<String> {
    thresholds
        .iter()
        .filter_map(|(name, threshold)| sentence(summary, summary.metric(name)?, *threshold))
        .collect()
}

fn sentence(summary: &Summary, metric: &Metric, threshold: f64) -> Option<String> {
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
    let describe = |line: &Vec<String>| {
        let mean =
            |label: &String| Some(lookup.get(&with_label(line, along, label), &metric.name)?.mean);
        let line_points: Vec<_> =
            points.iter().filter_map(|(label, x)| Some((*label, (*x, mean(label)?)))).collect();
        let is_above = |(_, (_, y)): &(&String, (f64, f64))| *y > threshold;
        let last_change =
            line_points.windows(2).rfind(|pair| is_above(&pair[0]) != is_above(&pair[1]));
        let range = format!("from {} to {}", line_points.first()?.0, line_points.last()?.0);
        let text = match last_change {
            None if is_above(line_points.first()?) => format!("always {range}"),
            None => format!("never {range}"),
            Some(pair) => {
                let near =
                    with_unit(crossing(pair[0].1, pair[1].1, threshold)?, axis.numbers_unit());
                let side = if is_above(&pair[0]) { "below" } else { "above" };
                let [from, to] = [0, 1].map(|end| pair[end].0);
                format!("{side} about {} (between {from} and {to})", words::setting(axis, &[near]))
            }
        };
        let place = words::place(&summary.axes, line, &others);
        Some(if place.is_empty() { text } else { format!("with {place}, {text}") })
    };
    let lines: Vec<String> = lines.filter_map(describe).take(LINES_MAX).collect();
    let title = capitalised(&title(metric));
    let threshold = words::quantity(metric, threshold);
    Some(format!("{title} exceeds {threshold}: {}.", lines.join("; ")))
}

/// Further lines are left to the tables.
const LINES_MAX: usize = 12;
