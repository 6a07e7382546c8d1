//! A table of a report, which the terminal, the page, Markdown and LaTeX all show.

use serde::{Deserialize, Serialize};
use synod_scenario::metrics::SearchMetric;

use super::published_tables;
use crate::format;
use crate::summary::{Estimate, Metric, Summary};

/// A table whose entries are already in words.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Table {
    /// The name of its file, without the extension.
    pub name: String,
    /// What it shows.
    pub caption: String,
    /// Its columns.
    pub columns: Vec<Column>,
    /// Its rows. Those of a family follow each other.
    pub rows: Vec<Row>,
    /// Sentences that say how to read it.
    pub notes: Vec<String>,
}

/// A column of a [`Table`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Its heading.
    pub title: String,
    /// What it holds.
    pub kind: ColumnKind,
    /// Whether a column of words stays in the short form of its table, as labels and figures do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_essential: bool,
}

/// What a [`Column`] holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ColumnKind {
    /// Numbers.
    Figure,
    /// Labels that name the rows. Such columns come first.
    Label,
    /// Other words.
    Text,
}

/// A row of a [`Table`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The family of its engine, if the table is grouped by these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub family: Option<String>,
    /// An entry for each column.
    pub entries: Vec<Entry>,
}

/// An entry of a [`Row`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// Its words, or a mean with its interval.
    pub text: String,
    /// The mean, in the unit of its metric.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mean: Option<f64>,
    /// The mean without its interval, for narrow places.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short: Option<String>,
    /// The letters of its groups; see [`Answer::letters`](super::Answer::letters).
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub letters: String,
}

impl Table {
    /// The headline metrics of each cell in which a run has ended.
    pub fn of_cells(summary: &Summary) -> Self {
        let metrics: Vec<&Metric> =
            summary.answer.headline.iter().filter_map(|name| summary.metric(name)).collect();
        Self::of_metrics(summary, "cells", "Headline figures", &metrics)
    }

    /// What the letters of a table mean.
    pub const LETTERS: &str = "Values that share a letter do not differ significantly.";

    /// The one table that a report shows in the open. If no values compete, it has the cells; of
    /// many, those that differ from the reference only on the last axis.
    pub fn main(summary: &Summary) -> Self {
        if let Some(table) = &summary.answer.opening.table {
            return table.clone();
        }
        let mut held = summary.varied_axes();
        held.pop();
        let mut shown = summary.clone();
        if shown.cells.len() > MAIN_ROWS_MAX {
            let reference = &summary.answer.reference;
            shown
                .cells
                .retain(|cell| held.iter().all(|it| cell.values.get(*it) == reference.get(*it)));
            shown.answer.letters.clear();
        }
        Self::of_cells(&shown)
    }

    /// The table with only its labels, figures and essential words, and without notes.
    #[must_use]
    pub fn in_short(mut self) -> Self {
        let stays = |column: &Column| column.kind != ColumnKind::Text || column.is_essential;
        for row in &mut self.rows {
            let mut columns = self.columns.iter();
            row.entries.retain(|_| columns.next().is_some_and(stays));
            row.family = None;
        }
        self.columns.retain(stays);
        self.notes.clear();
        self
    }

    /// The means of the metrics in `show`, or of all if it is empty, in tables that fit on a page.
    pub fn of_means(summary: &Summary, show: &[String]) -> Vec<Self> {
        let is_shown = |metric: &&Metric| show.is_empty() || show.contains(&metric.name);
        let metrics = Vec::from_iter(summary.metrics.iter().filter(is_shown));
        let table = |metrics| Self::of_metrics(summary, "means", "Means of all cells", metrics);
        let has_pairs = summary.cells.iter().any(|cell| !cell.simulated.is_empty());
        let across = if has_pairs { METRICS_ACROSS_MAX / 2 } else { METRICS_ACROSS_MAX };
        metrics.chunks(across).map(table).collect()
    }

    /// The figures of real searches, each beside that of their simulation.
    pub(super) fn of_backends(summary: &Summary) -> Option<Self> {
        let pair = |simulated: &SearchMetric| {
            let real = summary.metric(simulated.simulation_of()?.spec().name)?;
            Some([real, summary.metric(simulated.spec().name)?])
        };
        let metrics = Vec::from_iter(SearchMetric::ALL.iter().filter_map(pair).flatten());
        let caption = "Real nodes beside the simulation of the same runs";
        let mut table = Self::of_metrics(summary, "backends", caption, &metrics);
        for entry in table.rows.iter_mut().flat_map(|row| &mut row.entries) {
            entry.letters.clear();
        }
        table.notes.clear();
        (!metrics.is_empty()).then_some(table)
    }

    fn of_metrics(summary: &Summary, name: &str, caption: &str, metrics: &[&Metric]) -> Self {
        let axes = summary.varied_axes();
        let labels = axes.iter().map(|axis| Column::label(&summary.axes[*axis].name));
        let mut table = Self {
            name: name.to_owned(),
            caption: caption.to_owned(),
            columns: labels.chain(metrics.iter().map(|it| Column::of_metric(it))).collect(),
            ..Self::default()
        };
        for (at, cell) in summary.cells.iter().enumerate() {
            if cell.runs + cell.failed > 0 {
                let labels = axes.iter().map(|&axis| {
                    Entry::text(format::label_title(&summary.axes[axis].name, &cell.values[axis]))
                });
                let figures = metrics.iter().map(|metric| Entry::figure(summary, at, metric));
                table.rows.push(Row { family: None, entries: labels.chain(figures).collect() });
            }
        }
        if table.has_letters() && axes.len() > 1 {
            let axis = summary.answer.compared.as_deref().unwrap_or_default();
            table.notes.push(format!("Letters compare the rows that differ only in {axis}."));
            if table.rows.iter().any(|row| row.entries.iter().all(|it| it.letters.is_empty())) {
                table.notes.push("Rows without letters have too few runs, or no rival.".to_owned());
            }
        }
        table
    }

    /// All tables of a report, except that of all means.
    pub fn all(summary: &Summary) -> Vec<Self> {
        let answer = &summary.answer;
        let mut tables = Vec::from_iter(answer.opening.table.clone());
        // On paper, the table stands without the text around it.
        if let Some(table) = tables.first_mut() {
            table.caption.clone_from(&answer.opening.conditions);
            table.notes.retain(|note| !answer.opening.advice.contains(note));
        }
        tables.extend_from_slice(answer.opening.cost_tables());
        tables.extend_from_slice(&answer.tables);
        tables.push(Self::of_cells(summary));
        for (published, number) in published_tables(summary).into_iter().zip(1..) {
            let labels = published.axes.iter().map(|name| Column::label(name));
            let row = |texts: &Vec<String>| Row {
                family: None,
                entries: texts.iter().map(|text| Entry::text(text)).collect(),
            };
            tables.push(Self {
                name: format!("published-{number}"),
                columns: labels.chain(published.columns.map(Column::text)).collect(),
                rows: published.rows.iter().map(row).collect(),
                caption: published.caption,
                notes: Vec::new(),
            });
        }
        tables.retain(|table| !table.columns.is_empty());
        tables
    }

    /// Whether its rows are grouped by family.
    pub fn has_families(&self) -> bool {
        self.rows.iter().any(|row| row.family.is_some())
    }

    /// The family that begins with this row.
    pub fn family_beginning_at(&self, row: usize) -> Option<&str> {
        let before = row.checked_sub(1).and_then(|before| self.rows[before].family.as_deref());
        self.rows[row].family.as_deref().filter(|family| Some(*family) != before)
    }

    /// Whether letters mark the significant differences.
    pub fn has_letters(&self) -> bool {
        self.rows.iter().flat_map(|row| &row.entries).any(|entry| !entry.letters.is_empty())
    }
}

/// More rows would push the answer off a terminal.
const MAIN_ROWS_MAX: usize = 20;
/// So many means with their intervals fit across a printed page, beside their labels.
const METRICS_ACROSS_MAX: usize = 4;

impl Column {
    /// The column of an axis.
    pub(super) fn label(axis: &str) -> Self {
        Self::new(format::axis_title(axis), ColumnKind::Label)
    }

    pub(super) fn text(title: &str) -> Self {
        Self::new(title.to_owned(), ColumnKind::Text)
    }

    pub(super) fn essential_text(title: &str) -> Self {
        Self { is_essential: true, ..Self::text(title) }
    }

    pub(super) fn figure(title: &str) -> Self {
        Self::new(title.to_owned(), ColumnKind::Figure)
    }

    pub(super) fn of_metric(metric: &Metric) -> Self {
        Self::new(format::title(metric), ColumnKind::Figure)
    }

    const fn new(title: String, kind: ColumnKind) -> Self {
        Self { title, kind, is_essential: false }
    }
}

impl Entry {
    /// Words, or a dash if there are none.
    pub(super) fn text(text: &str) -> Self {
        Self { text: if text.is_empty() { "–" } else { text }.to_owned(), ..Self::default() }
    }

    /// The estimate of a metric in the cell with this index.
    pub(super) fn figure(summary: &Summary, cell: usize, metric: &Metric) -> Self {
        let Some(figure) = summary.cells[cell].figures.get(&metric.name) else {
            return Self::text("");
        };
        let letters = summary.answer.letters.get(cell).and_then(|it| it.get(&metric.name));
        let simulated = summary.cells[cell].simulated.get(&metric.name);
        Self {
            letters: letters.cloned().unwrap_or_default(),
            ..Self::estimate(metric, figure, simulated)
        }
    }

    /// An estimate, and beside that of real nodes the simulator's.
    pub(super) fn estimate(metric: &Metric, own: &Estimate, simulated: Option<&Estimate>) -> Self {
        let beside = simulated.map(|it| format!(" (simulated {})", format::in_short(metric, it)));
        let beside = beside.unwrap_or_default();
        Self {
            text: format::estimate(metric, own) + &beside,
            mean: Some(own.mean),
            short: Some(format::in_short(metric, own) + &beside),
            letters: String::new(),
        }
    }
}
