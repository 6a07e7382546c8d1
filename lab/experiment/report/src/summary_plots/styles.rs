//! Gives each rival its colour and marker, and its panel.

use synod_experiment::summary::{CellSummary, Summary};
use synod_records::engine_styles::{engine_index, group_of, styles_of};

/// [`Plot::styles`] and [`Plot::groups`] for the lines of these cells, which differ on `axes`.
///
/// [`Plot::styles`]: synod_plots::Plot::styles
/// [`Plot::groups`]: synod_plots::Plot::groups
pub(super) fn of_lines(
    summary: &Summary,
    cells: &[&CellSummary],
    axes: &[usize],
) -> (Vec<usize>, Vec<usize>) {
    let has_engines =
        |axis: &usize| summary.axes[*axis].values.iter().any(|it| engine_index(it).is_some());
    let only = axes.first().copied().filter(|_| axes.len() == 1);
    // An axis on which the lines do not differ may name the engine of a single line.
    let single = (0..summary.axes.len()).find(has_engines).filter(|_| axes.is_empty());
    let Some(rivals) = axes.iter().copied().find(has_engines).or(only).or(single) else {
        return Default::default();
    };
    let position = |cell: &CellSummary, axis: usize| {
        summary.axes[axis].values.iter().position(|it| *it == cell.values[axis]).unwrap_or(0)
    };
    let styles = styles_of(&summary.axes[rivals].values);
    let style = |cell: &&CellSummary| styles.get(position(cell, rivals)).copied().unwrap_or(0);
    // The lines of one engine look the same, so they need different panels.
    let group = |cell: &&CellSummary| {
        if only.is_some() {
            return group_of(&cell.values[rivals]);
        }
        let others = axes.iter().filter(|axis| **axis != rivals);
        others.fold(0, |group, &it| group * summary.axes[it].values.len() + position(cell, it))
    };
    (cells.iter().map(style).collect(), cells.iter().map(group).collect())
}
