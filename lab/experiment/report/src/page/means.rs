//! The table of means: a row for each cell, and a column for each metric and execution.

use maud::{Markup, html};
use synod_experiment::format::title;
use synod_experiment::summary::{CellSummary, Metric};
use synod_text::counted;

use super::table::{cell_row, sortable, with_interval};
use super::text::{format_estimate, format_value};
use super::{Page, section};

impl Page<'_> {
    pub(super) fn means(&self) -> Markup {
        if self.grid.cells.is_empty() {
            return section("means", "Means", html! { p { "There are no cells." } });
        }
        let rows = html! {
            @for (key, cells) in &self.grid.cells {
                (cell_row(&self.grid, key, self.mean_columns(cells)))
            }
        };
        section("means", "Means", sortable("means", self.mean_headings(), rows))
    }

    /// If there are several executions, a second row of headings has their labels.
    fn mean_headings(&self) -> Markup {
        let has_labels = self.has_several_executions();
        let rows: usize = if has_labels { 2 } else { 1 };
        let scope = if has_labels { "colgroup" } else { "col" };
        let columns = self.executions.len();
        let labels = |metric_index: Option<usize>| {
            html! {
                @for (execution, (label, _)) in self.executions.iter().enumerate() {
                    th scope="col" data-metric=[metric_index] data-run=(execution) { (label) }
                }
            }
        };
        html! {
            tr {
                @for axis in &self.grid.axes {
                    th scope="col" class="axis" rowspan=(rows) { (axis.name) }
                }
                th scope=(scope) colspan=(columns) title="" { "Runs" }
                @for (index, metric) in self.grid.metrics.iter().enumerate() {
                    th scope=(scope) colspan=(columns) data-metric=(index) title=(metric.about) {
                        (heading(metric))
                    }
                }
            }
            @if has_labels {
                tr {
                    (labels(None))
                    @for index in 0..self.grid.metrics.len() { (labels(Some(index))) }
                }
            }
        }
    }

    /// The runs and the means of one cell, given its summary in each execution.
    fn mean_columns(&self, cells: &[Option<&CellSummary>]) -> Markup {
        html! {
            @for (execution, cell) in cells.iter().enumerate() { (runs(execution, *cell)) }
            @for (index, metric) in self.grid.metrics.iter().enumerate() {
                @for (execution, cell) in cells.iter().enumerate() {
                    (mean(metric, index, execution, *cell))
                }
            }
        }
    }
}

/// The column heading of a metric: its name, unit, and which values are better.
fn heading(metric: &Metric) -> Markup {
    let better = match metric.better.is_more() {
        Some(false) => "less is better",
        Some(true) => "more is better",
        None => "",
    };
    let notes: Vec<&str> =
        [metric.unit.as_str(), better].into_iter().filter(|note| !note.is_empty()).collect();
    html! { (title(metric)) " " small { (notes.join(", ")) } }
}

fn runs(execution: usize, cell: Option<&CellSummary>) -> Markup {
    let Some(cell) = cell else {
        return html! { td class="none" data-run=(execution) { "–" } };
    };
    html! {
        td data-run=(execution) data-value=(cell.runs) {
            (cell.runs)
            @if cell.failed > 0 { " of " (u64::from(cell.runs) + u64::from(cell.failed)) }
        }
    }
}

fn mean(
    metric: &Metric,
    metric_index: usize,
    execution: usize,
    cell: Option<&CellSummary>,
) -> Markup {
    let Some(estimate) = cell.and_then(|cell| cell.figures.get(&metric.name)) else {
        let reason = cell.and_then(|cell| cell.unmeasured.get(&metric.name));
        let hint = reason.map(|reason| format!("not measured: {reason}"));
        return html! {
            td class="none" data-metric=(metric_index) data-run=(execution) title=[hint] { "–" }
        };
    };
    let hint = format!("{}, {}", estimate.mean, counted(estimate.runs, "run"));
    html! {
        td data-metric=(metric_index) data-run=(execution) data-value=(estimate.mean) title=(hint) {
            (with_interval(format_estimate(estimate)))
            @if let Some(simulated) = cell.and_then(|cell| cell.simulated.get(&metric.name)) {
                " " small { "simulated " (format_value(simulated.mean)) }
            }
        }
    }
}
