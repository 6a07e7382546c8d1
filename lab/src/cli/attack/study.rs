//! Presents the results of a simulated study as a [`Summary`], so that the code of experiments
//! makes its table, its figures and its page.

use std::path::Path;

use synod_experiment::format;
use synod_experiment::summary::{
    Answer, Axis, Better, CellSummary, Estimate, Metric, Platform, Summary, Table,
};
use synod_localnet::folder::files;
use synod_scenario::stats::Interval;

use crate::cli::experiment::answer_text;
use crate::cli::layout::wrap;
use crate::error::CommandError;
use crate::quote::quote;
use crate::shell::Shell;

/// The results of one case. All cells of a study list the same metrics in the same order.
pub(super) struct Cell {
    pub(super) labels: Vec<String>,
    pub(super) runs: u64,
    pub(super) values: Vec<Value>,
}

/// A metric, and its value in a cell if it has one.
pub(super) struct Value {
    metric: Metric,
    mean: Option<f64>,
    interval: Option<Interval>,
}

/// The unit of a [`Value`] that is given as a share, and shown in per cent.
pub(super) const PERCENT: &str = "%";

impl Value {
    pub(super) fn of(metric: Metric, mean: Option<f64>) -> Self {
        Self { metric, mean: mean.filter(|mean| mean.is_finite()), interval: None }
    }

    /// A value of a metric that experiments do not have.
    pub(super) fn new(name: &str, unit: &str, about: &str, mean: Option<f64>) -> Self {
        Self::of(Metric { id: None, ..Metric::new(name, unit, about, Better::Neither) }, mean)
    }

    /// The value with its confidence interval, followed by the value that theory predicts.
    pub(super) fn beside(mut self, interval: Option<Interval>, theory: Self) -> [Self; 2] {
        self.interval = interval;
        self.metric.theory = Some(theory.metric.name.clone());
        [self, theory]
    }

    fn estimate(&self, runs: u32) -> Option<(String, Estimate)> {
        let mean = self.mean?;
        let Interval { low, high } = self.interval.unwrap_or(Interval { low: mean, high: mean });
        let factor = if self.metric.unit == PERCENT { 100.0 } else { 1.0 };
        let [mean, low, high] = [mean, low, high].map(|number| number * factor);
        Some((self.metric.name.clone(), Estimate { mean, low, high, runs }))
    }
}

/// Summarises cells that have a label on each of the `axes`. Adds a table of all metrics to the
/// `answer`, and the labels that all cells share to its setting.
pub(super) fn summary(name: &str, axes: &[&str], cells: &[Cell], mut answer: Answer) -> Summary {
    let mut axes = Vec::from_iter(axes.iter().map(|name| Axis::new(&name.replace('_', "-"), &[])));
    for (index, axis) in axes.iter_mut().enumerate() {
        for cell in cells {
            if !axis.values.contains(&cell.labels[index]) {
                axis.values.push(cell.labels[index].clone());
            }
        }
        if axis.values.len() == 1 {
            answer.opening.setting.push(format::setting(axis, &axis.values));
        }
    }
    let mut metrics = Vec::new();
    for (index, Value { metric, .. }) in cells.iter().take(1).flat_map(|it| &it.values).enumerate()
    {
        if metric.theory.is_some() || cells.iter().any(|cell| cell.values[index].mean.is_some()) {
            answer.headline.push(metric.name.clone());
            metrics.push(metric.clone());
        }
    }
    answer.command = "synod".to_owned();
    for argument in std::env::args_os().skip(1) {
        answer.command += &format!(" {}", quote(&argument));
    }
    let cell_summary = |cell: &Cell| CellSummary {
        values: cell.labels.clone(),
        runs: cell.runs as u32,
        figures: cell.values.iter().filter_map(|it| it.estimate(cell.runs as u32)).collect(),
        ..CellSummary::default()
    };
    let mut summary = Summary {
        name: name.to_owned(),
        about: String::new(),
        place: Platform::Simulated,
        repetitions: cells.iter().map(|cell| cell.runs as u32).min().unwrap_or(0),
        doubt: synod_attacks::SIGNIFICANCE,
        axes,
        metrics,
        cells: cells.iter().map(cell_summary).collect(),
        growths: Vec::new(),
        doublings: Vec::new(),
        failures: Vec::new(),
        answer,
    };
    let mut table = Table::of_cells(&summary);
    // Theory is judged by the intervals, so even a long table keeps them.
    for entry in table.rows.iter_mut().flat_map(|row| &mut row.entries) {
        entry.short = None;
    }
    summary.answer.opening.table = Some(table);
    summary
}

/// Formats the answer, its table and its further paragraphs for the terminal.
pub(super) fn text(shell: Shell, summary: &Summary) -> String {
    let mut blocks = vec![answer_text(shell, summary, false).trim_end().to_owned()];
    blocks.extend(summary.answer.details().iter().map(|paragraph| wrap(shell, paragraph)));
    blocks.join("\n\n")
}

/// Writes the report to the file of `--html`, if that was given.
pub(super) fn write_page(path: Option<&Path>, summary: &Summary) -> Result<(), CommandError> {
    let Some(path) = path else { return Ok(()) };
    let page = synod_report::page(&[(summary.name.clone(), summary.clone())]);
    Ok(files::write(path, page.as_bytes())?)
}
