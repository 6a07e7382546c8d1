//! Gives each rival its colour and marker, and its panel.

use synod_consensus::engine;

use crate::summary::{CellSummary, Summary};

/// The style of each of these labels. An engine's style is its place in the list of engines, so
/// it is the same in all experiments. Other labels take the styles that are left.
pub(crate) fn of_labels(labels: &[impl AsRef<str>]) -> Vec<usize> {
    let engines = Vec::from_iter(labels.iter().map(|label| engine_index(label.as_ref())));
    let mut free = (0..).filter(|style| !engines.contains(&Some(*style)));
    engines.iter().filter_map(|engine| engine.or_else(|| free.next())).collect()
}

/// [`Plot::styles`] and [`Plot::groups`] for the lines of these cells, which differ on `axes`.
///
/// [`Plot::styles`]: crate::plot::Plot::styles
/// [`Plot::groups`]: crate::plot::Plot::groups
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
    let styles = of_labels(&summary.axes[rivals].values);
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

/// The engines of a family share a panel. Other labels come last.
pub(crate) fn group_of(label: &str) -> usize {
    let engine = engine::all().find(|about| about.name == label);
    engine.map_or(usize::MAX, |about| about.profile().family as usize)
}

/// The style of the engine with this name.
pub(crate) fn engine_index(label: &str) -> Option<usize> {
    engine::all().position(|about| about.name == label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_has_its_style_whatever_it_is_compared_with() {
        assert_eq!(of_labels(&["pow", "pos", "pbft"]), [0, 1, 2]);
        assert_eq!(of_labels(&["pbft", "tuned", "pow"]), [2, 1, 0]);
    }
}
