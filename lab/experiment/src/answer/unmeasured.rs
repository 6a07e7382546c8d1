//! Says where metrics were not measured, and why.

use std::collections::BTreeSet;

use synod_text::list;

use super::place_of;
use crate::format::title;
use crate::summary::{Metric, Summary};

/// Metrics that the same cells lack for the same reason.
struct Gap<'a> {
    titles: Vec<String>,
    place: String,
    reason: &'a String,
}

/// A sentence for each reason for which cells lack some of these metrics.
pub(super) fn notes<'a>(
    summary: &Summary,
    metrics: impl Iterator<Item = &'a Metric>,
) -> Vec<String> {
    let mut gaps: Vec<Gap<'_>> = Vec::new();
    for metric in metrics {
        let reason_in = |cell: usize| summary.cells[cell].unmeasured.get(&metric.name);
        let reasons: BTreeSet<&String> = (0..summary.cells.len()).filter_map(reason_in).collect();
        for reason in reasons {
            let place = place_of(summary, &|cell| reason_in(cell) == Some(reason));
            let place = place.unwrap_or_default();
            match gaps.iter_mut().find(|gap| gap.reason == reason && gap.place == place) {
                Some(gap) => gap.titles.push(title(metric)),
                None => gaps.push(Gap { titles: vec![title(metric)], place, reason }),
            }
        }
    }
    let sentence = |Gap { titles, place, reason }| {
        format!("Not measured{place}, because {reason}: {}.", list(&titles, "and"))
    };
    gaps.into_iter().map(sentence).collect()
}
