//! What was saturated in the cells, and whether a bound of ours was their limit.

use synod_scenario::log::Saturation;

use super::place_of;
use crate::format;
use crate::record::RunRecord;
use crate::summarise::Runs;
use crate::summary::Summary;

/// A sentence for each group of cells in which the same was saturated. A cell counts by what most
/// of its runs have found.
pub(super) fn notes(summary: &Summary, runs: &Runs<'_>) -> Vec<String> {
    let mut kinds: Vec<Vec<&Saturation>> = Vec::new();
    let mut cells = Vec::new();
    for (labels, records) in summary.cells.iter().filter_map(|it| runs.get_key_value(&*it.values)) {
        let mut counts = vec![0; kinds.len()];
        for run in records.iter().filter_map(|record| limit(record)) {
            let kind = kinds.iter().position(|kind| kind[0].is_like(run)).unwrap_or(kinds.len());
            if kind == kinds.len() {
                kinds.push(Vec::new());
                counts.push(0);
            }
            kinds[kind].push(run);
            counts[kind] += 1;
        }
        let most = (0..counts.len()).rev().max_by_key(|kind| counts[*kind]);
        cells.extend(most.filter(|kind| counts[*kind] > 0).map(|kind| (*labels, kind)));
    }
    if cells.is_empty() {
        return Vec::new();
    }
    let has_knee = runs.values().flatten().any(|record| record.knee_saturation.is_some());
    let when = if has_knee { " just above the capacity" } else { "" };
    let note = |group: format::Group<usize>| {
        let runs = &kinds[group.value];
        let place = match group.place.as_str() {
            "" => String::new(),
            "otherwise" => " in the other cells".to_owned(),
            place => format!(" {place}"),
        };
        format!("Saturated{when}{place}: {}.", runs[0].describe_with(runs.iter().copied()))
    };
    format::group(&summary.axes, &cells).into_iter().map(note).collect()
}

/// A sentence for each bound of ours that was the limit of a run.
pub(super) fn cautions(summary: &Summary, runs: &Runs<'_>) -> Vec<String> {
    let reasons_of = |at: usize| {
        let records = runs.get(&summary.cells[at].values[..]).into_iter().flatten();
        let all =
            records.flat_map(|record| record.knee_saturation.iter().chain(&record.saturation));
        all.filter_map(Saturation::caution)
    };
    let mut reasons = Vec::from_iter((0..summary.cells.len()).flat_map(reasons_of));
    reasons.sort();
    reasons.dedup();
    let caution = |reason: &String| {
        let place = place_of(summary, &|at| reasons_of(at).any(|it| it == *reason))?;
        Some(format!("The figures are not the protocol's{place}: {reason}."))
    };
    reasons.iter().filter_map(caution).collect()
}

/// What limited the capacity, or else the run itself.
fn limit(record: &RunRecord) -> Option<&Saturation> {
    record.knee_saturation.as_ref().or(record.saturation.as_ref())
}
