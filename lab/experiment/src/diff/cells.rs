//! Finds the cells of two executions that belong together, and the runs that a cell lacks.

use std::collections::BTreeMap;

use crate::folder::Results;
use crate::record::RunRecord;
use crate::summary::{RunFailure, number_with_unit};
use crate::{grid, precision};

/// A cell of one execution, which may have no runs at all.
#[derive(Default)]
pub(super) struct Cell<'a> {
    pub(super) labels: Vec<String>,
    pub(super) records: Vec<&'a RunRecord>,
    pub(super) failures: Vec<&'a RunFailure>,
    /// The number of runs that have neither ended nor failed.
    pub(super) runs_missing: usize,
}

/// The cells of two executions.
#[derive(Default)]
pub(super) struct Matching<'a> {
    /// The older and the newer cell.
    pub(super) pairs: Vec<[Cell<'a>; 2]>,
    /// The cells that only the older execution has, and those that only the newer has.
    pub(super) alone: [Vec<Cell<'a>>; 2],
}

/// Matches cells by their values, however these are written: `2` meets `2.0`, and `1 s` meets
/// `1000 ms`. The axes may be in another order.
pub(super) fn matching<'a>(before: &'a Results, after: &'a Results) -> Matching<'a> {
    let [names_before, names_after] = [before, after]
        .map(|results| results.experiment.axes.iter().map(|axis| &axis.name).collect::<Vec<_>>());
    let position = |name: &&String| names_after.iter().position(|other| other == name);
    let order: Option<Vec<usize>> = names_before.iter().map(position).collect();
    let reordered = |labels: &[String]| match &order {
        Some(order) if order.len() == labels.len() => {
            order.iter().filter_map(|axis| labels.get(*axis).cloned()).collect()
        }
        Some(_) | None => labels.to_vec(),
    };
    let mut matching = Matching { pairs: Vec::new(), alone: [cells(before), cells(after)] };
    // Equal labels come first, because one axis may have both `2` and `2.0`.
    for spell in [str::to_owned, normalised] {
        let key = |labels: &[String]| labels.iter().map(|label| spell(label)).collect::<Vec<_>>();
        let [older, newer] = std::mem::take(&mut matching.alone);
        let mut candidates: BTreeMap<_, Vec<Cell<'a>>> = BTreeMap::new();
        for cell in newer {
            candidates.entry(key(&reordered(&cell.labels))).or_default().push(cell);
        }
        for cell in older {
            match candidates.get_mut(&key(&cell.labels)).and_then(Vec::pop) {
                Some(partner) => matching.pairs.push([cell, partner]),
                None => matching.alone[0].push(cell),
            }
        }
        matching.alone[1] = candidates.into_values().flatten().collect();
    }
    matching
}

/// One spelling for all labels of the same value.
fn normalised(label: &str) -> String {
    number_with_unit(label).map_or_else(|| label.to_owned(), |(it, unit)| format!("{it} {unit}"))
}

/// The cells of the grid, and any others that have runs.
fn cells(results: &Results) -> Vec<Cell<'_>> {
    let Results { experiment, manifest, records, failures, .. } = results;
    let grid = grid::cells(experiment, &experiment.to_toml()).unwrap_or_default();
    let mut cells: BTreeMap<Vec<String>, Cell<'_>> =
        grid.into_iter().map(|cell| (cell.values, Cell::default())).collect();
    for record in records {
        cells.entry(record.cell.clone()).or_default().records.push(record);
    }
    for failure in failures {
        cells.entry(failure.cell.clone()).or_default().failures.push(failure);
    }
    for (labels, cell) in &mut cells {
        let first_stage = cell.records.iter().copied().take(experiment.first_stage() as usize);
        let runs = precision::runs_needed(experiment, &manifest.metrics, first_stage) as usize;
        cell.labels.clone_from(labels);
        cell.runs_missing = runs.saturating_sub(cell.records.len() + cell.failures.len());
    }
    cells.into_values().collect()
}
