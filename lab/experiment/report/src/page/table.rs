//! The parts that the report's tables share. The script sorts a column by its `data-value`.

use maud::{Markup, Render, html};
use synod_experiment::format::{label_title, paper_names};
use synod_experiment::summary::{ColumnKind, Table};

use super::grid::{CellKey, ReportGrid};
use crate::frame::prose;
use crate::outputs::table_file;

/// A table of the answer with its caption and its notes.
pub(super) fn with_notes(table: &Table, has_files: bool) -> Markup {
    html! { h3 { (prose(&table.caption)) } (answer_table(table)) (table_notes(table, has_files)) }
}

/// `has_files` says whether the table's LaTeX lies beside the page.
pub(super) fn table_notes(table: &Table, has_files: bool) -> Markup {
    html! {
        @for note in &table.notes { p class="hint" { (prose(note)) } }
        @if has_files { p class="hint" { a href=(table_file(table)) { "This table for LaTeX" } } }
    }
}

pub(super) fn answer_table(table: &Table) -> Markup {
    html! {
        div class="wide answer" tabindex="0" {
            table class=[table.has_families().then_some("families")] {
                thead {
                    tr {
                        (headings(table.has_families().then_some("family")))
                        (headings(table.columns.iter().map(|column| &column.title)))
                    }
                }
                tbody {
                    @for (index, row) in table.rows.iter().enumerate() {
                        tr class=[table.family_beginning_at(index).map(|_| "first")] {
                            @if let Some(family) = &row.family {
                                td class="family" { (family) }
                            } @else if table.has_families() {
                                (dashes(1))
                            }
                            @for (column, entry) in table.columns.iter().zip(&row.entries) {
                                @if column.kind == ColumnKind::Label {
                                    th scope="row" { (paper_names(&entry.text)) }
                                } @else {
                                    td class="left" data-value=[entry.mean] {
                                        (entry.text)
                                        @if !entry.letters.is_empty() {
                                            " " sup { (entry.letters) }
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// A sortable table in a scrollable element. The heading of its section labels it.
pub(super) fn sortable(id: &str, head: Markup, rows: Markup) -> Markup {
    html! {
        div class="wide" tabindex="0" role="region" aria-labelledby={ (id) "-title" } {
            table id=(id) {
                thead { (head) }
                tbody { (rows) }
            }
        }
    }
}

/// A column heading for each name.
pub(super) fn headings(names: impl IntoIterator<Item = impl Render>) -> Markup {
    html! { @for name in names { th scope="col" { (name) } } }
}

/// The row of a cell: its labels, and then `columns`. The attribute `data-place` has the labels'
/// indices, which the filters use.
pub(super) fn cell_row(grid: &ReportGrid<'_>, cell: &CellKey, columns: Markup) -> Markup {
    let indices: Vec<String> =
        cell.iter().map(|index| index.map_or("-1".into(), |index| index.to_string())).collect();
    html! {
        tr data-place=(indices.join(" ")) {
            @for (axis, index) in grid.axes.iter().zip(cell) {
                @if let Some(index) = *index {
                    th scope="row" data-value=(axis.sort_key(index)) {
                        (label_title(axis.name, axis.labels[index]))
                    }
                } @else {
                    (dashes(1))
                }
            }
            (columns)
        }
    }
}

/// A table cell with a whole number.
pub(super) fn number(value: u64) -> Markup {
    html! { td data-value=(value) { (value) } }
}

/// A value, and its confidence interval in small print.
pub(super) fn with_interval((value, interval): (String, Option<String>)) -> Markup {
    html! {
        (value)
        @if let Some(interval) = interval { " " small { (interval) } }
    }
}

/// Table cells for missing values.
pub(super) fn dashes(count: usize) -> Markup {
    html! { @for _ in 0..count { td class="none" { "–" } } }
}
