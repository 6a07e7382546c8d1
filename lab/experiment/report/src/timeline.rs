//! The timelines of an experiment's cells.

use std::collections::BTreeMap;

use synod_experiment::format;
use synod_experiment::summary::{CellSummary, Summary};
use synod_plots::Plot;
use synod_records::timeline::{Timeline, columns, plots};

/// The timelines of an experiment: two plots for each setting, with a line for each rival.
pub(crate) fn figures(summary: &Summary) -> Vec<Plot> {
    let compared = summary.answer.compared.as_ref();
    let rivals = summary.axes.iter().position(|axis| Some(&axis.name) == compared);
    let mut others = summary.varied_axes();
    others.retain(|axis| Some(*axis) != rivals);
    let mut order = Vec::new();
    let mut settings: BTreeMap<String, Vec<(&str, &Timeline)>> = BTreeMap::new();
    for (cell, timeline) in timelines(summary) {
        let setting = format::place(&summary.axes, &cell.values, &others);
        if !settings.contains_key(&setting) {
            order.push(setting.clone());
        }
        let name = rivals.map_or("", |axis| &cell.values[axis]);
        settings.entry(setting).or_default().push((name, timeline));
    }
    order.iter().flat_map(|setting| plots(setting, &settings[setting])).collect()
}

/// The timelines of all cells as CSV, if the experiment has any.
pub(crate) fn csv_of_cells(summary: &Summary) -> Option<String> {
    timelines(summary).next()?;
    let axes = summary.axes.iter().map(|axis| axis.name.clone());
    let has_eras = timelines(summary).any(|(_, timeline)| timeline.has_eras());
    let rows = timelines(summary).flat_map(|(cell, timeline)| {
        timeline.rows(has_eras).map(|row| [cell.values.clone(), row].concat())
    });
    Some(synod_text::csv(axes.chain(columns(has_eras)).collect(), rows))
}

fn timelines(summary: &Summary) -> impl Iterator<Item = (&CellSummary, &Timeline)> {
    let all = summary.cells.iter().filter_map(|cell| Some((cell, cell.timeline.as_ref()?)));
    all.filter(|(_, timeline)| !timeline.is_empty())
}
