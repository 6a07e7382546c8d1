//! Fits a table of an experiment's answer to the terminal, without losing a column.

use comfy_table::Cell;
use console::measure_text_width;
use synod_experiment::format;
use synod_experiment::summary::{ColumnKind, Entry, Table};

use super::super::layout;
use crate::shell::{Shell, render};

/// Formats a table and its notes. A table that is too wide continues below with the columns that do
/// not fit. If it then becomes too long, it loses its intervals.
pub(super) fn table_text(shell: Shell, table: &Table) -> String {
    let full = parts(shell, table, |entry| &entry.text);
    let short = parts(shell, table, |entry| entry.short.as_ref().unwrap_or(&entry.text));
    let mut notes = table.notes.clone();
    let lines: usize = full.iter().map(|part| part.lines().count()).sum();
    let mut blocks = if full.len() > 1 && lines > LINES_MAX && short != full {
        notes.push("The intervals do not fit here; the report has them.".to_owned());
        short
    } else {
        full
    };
    if !notes.is_empty() {
        blocks.push(Vec::from_iter(notes.iter().map(|it| layout::wrap(shell, it))).join("\n"));
    }
    blocks.join("\n\n")
}

/// More lines of a table would push the answer off a terminal.
const LINES_MAX: usize = 22;

/// How an entry is written.
type Wording = fn(&Entry) -> &String;

/// The table in parts that fit. Each repeats the labels, and has at least one more column.
fn parts(shell: Shell, table: &Table, wording: Wording) -> Vec<String> {
    let width = layout::table_columns(shell);
    let (labels, others): (Vec<usize>, Vec<usize>) =
        (0..table.columns.len()).partition(|at| table.columns[*at].kind == ColumnKind::Label);
    let mut parts = Vec::new();
    let mut rest = &others[..];
    loop {
        let has_families = parts.is_empty() && table.has_families();
        let part = |count: usize| {
            part(shell, table, &[&labels[..], &rest[..count]].concat(), has_families, wording)
        };
        let fits = |count: &usize| part(*count).lines().all(|it| measure_text_width(it) <= width);
        let count = (2..=rest.len()).rev().find(fits).unwrap_or_else(|| rest.len().min(1));
        parts.push(part(count));
        rest = &rest[count..];
        if rest.is_empty() {
            return parts;
        }
    }
}

fn part(
    shell: Shell,
    table: &Table,
    columns: &[usize],
    has_families: bool,
    wording: Wording,
) -> String {
    let heading = |at: &usize| {
        let column = &table.columns[*at];
        let alignment = if column.kind == ColumnKind::Figure { "#" } else { "" };
        format!("{alignment}{}", format::heading_lines(&column.title.to_uppercase()).join("\n"))
    };
    let header = Vec::from_iter(columns.iter().map(heading));
    let mut rendered = shell.table(&Vec::from_iter(header.iter().map(String::as_str)));
    for (index, row) in table.rows.iter().enumerate() {
        if let Some(family) = table.family_beginning_at(index).filter(|_| has_families) {
            rendered.add_row([format!("[{family}]")]);
        }
        rendered.add_row(columns.iter().map(|at| Cell::new(wording(&row.entries[*at]))));
    }
    render(&rendered)
}
