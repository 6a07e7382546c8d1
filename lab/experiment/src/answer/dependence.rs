//! Finds the axis on which a result depends most, beside the compared one.

use super::lineup::Lineup;
use super::{Lookup, with_label};
use crate::format;
use crate::summary::Metric;

/// How much a rival's figure changes along an axis.
struct Change<'a> {
    axis: usize,
    rival: &'a str,
    /// The labels with the lowest and the highest figure, and these figures.
    ends: [(&'a String, f64); 2],
    size: f64,
}

/// A smaller factor is not worth a sentence.
const FACTOR_MIN: f64 = 1.5;
/// Nor is a smaller difference of shares.
const SHARE_MIN: f64 = 0.05;

/// A sentence on the axis along which the metric changes most for any rival, if that is much.
pub(super) fn sentence(lineup: &Lineup<'_>, metric: &Metric) -> Option<String> {
    let summary = lineup.summary;
    let compared = lineup.compared?;
    let lookup = Lookup::new(summary);
    let mut changes = Vec::new();
    for axis in summary.varied_axes().into_iter().filter(|axis| *axis != compared) {
        for member in &lineup.members {
            let figure = |label: &String| {
                lookup.get(&with_label(&member.cell.values, axis, label), &metric.name)
            };
            let figures =
                || summary.axes[axis].values.iter().filter_map(|it| Some((it, figure(it)?)));
            let low = figures().min_by(|one, other| one.1.mean.total_cmp(&other.1.mean));
            let high = figures().max_by(|one, other| one.1.mean.total_cmp(&other.1.mean));
            let Some((low, high)) = low.zip(high).filter(|(low, high)| low.1.high < high.1.low)
            else {
                continue;
            };
            let size = match format::is_share(metric) {
                true => (high.1.mean - low.1.mean) / SHARE_MIN,
                false => high.1.mean / low.1.mean / FACTOR_MIN,
            };
            let ends = [low, high].map(|(label, figure)| (label, figure.mean));
            changes.push(Change { axis, rival: member.label, ends, size });
        }
    }
    changes.retain(|change| change.size >= 1.0 && change.size.is_finite());
    // Among equals, the first rival.
    let most = changes.into_iter().rev().max_by(|one, other| one.size.total_cmp(&other.size))?;
    let axis = &summary.axes[most.axis];
    let [low, high] = most.ends.map(|(label, value)| {
        format!("{} with {}", format::quantity(metric, value), format::setting(axis, &[label]))
    });
    Some(format!(
        "Beside that, it depends most on the {}: for {}, it goes from {low} to {high}.",
        if matches!(&*axis.name, "confirmations" | "peers" | "replicas") {
            format!("number of {}", format::axis_title(&axis.name))
        } else {
            format::axis_title(&axis.name)
        },
        format::rivals(&summary.axes[compared], &[most.rival])
    ))
}
