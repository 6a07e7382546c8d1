//! Merges the grids of several summaries: their axes, metrics and cells.

use std::collections::BTreeMap;

use synod_experiment::summary::{CellSummary, Growth, Metric, Summary};

/// Identifies a cell in the merged grid: for each axis, the index of the cell's label, or `None` if
/// its experiment does not have the axis.
pub(super) type CellKey = Vec<Option<usize>>;

/// Identifies a row of the growth table: the metric, the axis, and the labels on the other axes.
pub(super) type GrowthKey<'a> = (&'a str, &'a str, Vec<(&'a str, &'a str)>);

/// An axis of the merged grid.
pub(super) struct ReportAxis<'a> {
    pub(super) name: &'a str,
    pub(super) labels: Vec<&'a str>,
}

/// The merged grid. `assets/report.js` builds the same grid, so that both use the same indices for
/// labels. For each summary, the labels of its axes come first, then those that only occur in its
/// cells and failures.
pub(super) struct ReportGrid<'a> {
    pub(super) axes: Vec<ReportAxis<'a>>,
    pub(super) metrics: Vec<&'a Metric>,
    /// The summary of each cell in each execution, or `None` if the execution does not have the
    /// cell. The last axis changes fastest.
    pub(super) cells: BTreeMap<CellKey, Vec<Option<&'a CellSummary>>>,
    /// The growths in each execution, in the order in which their keys first occur.
    pub(super) growths: Vec<(GrowthKey<'a>, Vec<Option<&'a Growth>>)>,
}

impl<'a> ReportGrid<'a> {
    pub(super) fn of(executions: &'a [(String, Summary)]) -> Self {
        let mut grid = Self {
            axes: Vec::new(),
            metrics: Vec::new(),
            cells: BTreeMap::new(),
            growths: Vec::new(),
        };
        // A key has an index for every axis, so all axes must be known first.
        for (_, summary) in executions {
            grid.add_axes(summary);
        }
        for (index, (_, summary)) in executions.iter().enumerate() {
            for metric in &summary.metrics {
                if grid.metrics.iter().all(|known| known.name != metric.name) {
                    grid.metrics.push(metric);
                }
            }
            for cell in &summary.cells {
                let key = grid.key_of(summary, &cell.values);
                grid.cells.entry(key).or_insert_with(|| vec![None; executions.len()])[index] =
                    Some(cell);
            }
            for growth in &summary.growths {
                grid.add_growth(summary, growth, index, executions.len());
            }
        }
        grid
    }

    /// The key of the cell that has these labels on the axes of `summary`.
    pub(super) fn key_of(&self, summary: &Summary, labels: &[String]) -> CellKey {
        let mut key = vec![None; self.axes.len()];
        for (axis, label) in summary.axes.iter().zip(labels) {
            let index = self.axes.iter().position(|report_axis| report_axis.name == axis.name);
            let index = index.expect("all axes were added before");
            key[index] = self.axes[index].labels.iter().position(|known| known == label);
        }
        key
    }

    fn add_axes(&mut self, summary: &'a Summary) {
        for axis in &summary.axes {
            if self.axes.iter().all(|report_axis| report_axis.name != axis.name) {
                self.axes.push(ReportAxis { name: &axis.name, labels: Vec::new() });
            }
            for label in &axis.values {
                self.add_label(&axis.name, label);
            }
        }
        let cells = summary.cells.iter().map(|cell| &cell.values);
        for labels in cells.chain(summary.failures.iter().map(|failure| &failure.cell)) {
            for (axis, label) in summary.axes.iter().zip(labels) {
                self.add_label(&axis.name, label);
            }
        }
    }

    fn add_label(&mut self, axis: &str, label: &'a str) {
        let report_axis = self
            .axes
            .iter_mut()
            .find(|report_axis| report_axis.name == axis)
            .expect("the axis was added before its labels");
        if !report_axis.labels.contains(&label) {
            report_axis.labels.push(label);
        }
    }

    fn add_growth(
        &mut self,
        summary: &'a Summary,
        growth: &'a Growth,
        execution: usize,
        execution_count: usize,
    ) {
        let others =
            summary.axes.iter().map(|axis| axis.name.as_str()).filter(|name| *name != growth.axis);
        let at = others.zip(growth.at.iter().map(String::as_str)).collect();
        let growth_key: GrowthKey<'a> = (&growth.metric, &growth.axis, at);
        let index =
            self.growths.iter().position(|(known, _)| *known == growth_key).unwrap_or_else(|| {
                self.growths.push((growth_key, vec![None; execution_count]));
                self.growths.len() - 1
            });
        self.growths[index].1[execution] = Some(growth);
    }
}

impl ReportAxis<'_> {
    /// The sort key of the label with this index: its number if all labels are numbers, or else its
    /// index.
    pub(super) fn sort_key(&self, index: usize) -> f64 {
        let parse_number =
            |label: &&str| label.parse().ok().filter(|number: &f64| number.is_finite());
        let numbers: Option<Vec<f64>> = self.labels.iter().map(parse_number).collect();
        numbers.map_or(index as f64, |numbers| numbers[index])
    }
}
