//! Formats the results of experiments as text.

use std::path::PathBuf;

use comfy_table::Cell;
use serde::Serialize;
use synod_collections::Collect;
use synod_experiment::Summary;
use synod_experiment::answer::{PublishedTable, Table, published_tables};
use synod_experiment::diff::Comparison;
use synod_experiment::protocols;
use synod_experiment::words;
use synod_report::REPORT_FILE;
use synod_report::summary_plots::figures_warning;
use synod_report::table::format_number;
use synod_report::tables_warning;
use synod_text::escape;

use super::super::layout;
use super::table::table_text;
use crate::shell::{Shell, path_text, render, write_remark};

/// The results of an experiment, which may be incomplete.
#[derive(Debug, Serialize)]
pub(super) struct ExperimentResults {
    #[serde(serialize_with = "path_text")]
    pub(super) folder: PathBuf,
    pub(super) interrupted: bool,
    /// The command that continues the experiment.
    #[serde(skip)]
    pub(super) resume_command: String,
    pub(super) summary: Option<Summary>,
}

/// Formats the results: tables, failed runs, and where the files are.
pub(super) fn results_text(shell: Shell, results: &ExperimentResults) -> String {
    let mut lines = Vec::new();
    if let Some(summary) = &results.summary {
        lines.push(answer(shell, summary));
        for failure in &summary.failures {
            let cell = failure.cell.join(" ");
            let line = format!("FAILED {cell}, seed {}: {}", failure.seed, failure.reason);
            // A traceback keeps its lines. They are indented, so that none poses as another run's.
            lines.push(match protocols::is_failure(&line) {
                true => line.replace('\n', "\n    "),
                false => escape::line(&line).into_owned(),
            });
        }
    }
    if results.interrupted {
        lines.push(format!("interrupted; continue with: {}", results.resume_command));
    }
    let files = match results.summary {
        Some(_) => format!("plots and assumptions: {}", results.folder.join(REPORT_FILE).display()),
        None => format!("results are in {}", results.folder.display()),
    };
    lines.push(escape::line(&files).into_owned());
    lines.join("\n")
}

/// Warns if the PDF files of the figures, or the tables in LaTeX, cannot show all letters.
pub(super) fn warn_of_letters(summary: &Summary) {
    for warning in [figures_warning(summary), tables_warning(summary)].into_iter().flatten() {
        write_remark("warning", &warning);
    }
}

/// Formats the answer: one sentence and its table, and then the details.
fn answer(shell: Shell, summary: &Summary) -> String {
    let opening = &summary.answer.opening;
    let wrap = |paragraph: &String| layout::wrap(shell, paragraph);
    let cells = Table::of_cells(summary);
    let first = opening.table.as_ref().unwrap_or(&cells);
    let has_more = (first.rows.len() + 1..=ROWS_MAX).contains(&cells.rows.len());
    let mut details = Vec::new();
    for table in has_more.then_some(&cells).into_iter().chain(&summary.answer.tables) {
        details.extend([wrap(&format!("{}:", table.caption)), table_text(shell, table)]);
    }
    details.extend(summary.answer.details().iter().map(wrap));
    let mut blocks: Vec<String> = opening.sentences.iter().map(wrap).collect();
    for table in opening.cost_tables().iter().chain([first]) {
        blocks.extend(opening.costs.is_some().then(|| wrap(&format!("{}:", table.caption))));
        blocks.push(table_text(shell, table));
    }
    if opening.table.is_some() {
        let place = if has_more { "DETAILS below" } else { "the report" };
        blocks.extend(other_settings(summary).map(|it| wrap(&format!("For {it}, see {place}."))));
    }
    blocks.push(wrap(&opening.conditions));
    blocks.extend(opening.cautions.iter().map(wrap));
    let published = published_tables(summary);
    blocks.extend((!published.is_empty()).then(|| "PUBLISHED POINTS".to_owned()));
    for table in &published {
        blocks.extend([wrap(&table.caption), published_table(shell, table)]);
    }
    blocks.extend((!details.is_empty()).then(|| "DETAILS".to_owned()));
    blocks.extend(details);
    blocks.join("\n\n") + "\n"
}

/// The values that were run on the axes which the answer's table holds at one value.
fn other_settings(summary: &Summary) -> Option<String> {
    let answer = &summary.answer;
    let mut settings = Vec::new();
    for (index, (axis, held)) in summary.axes.iter().zip(&answer.reference).enumerate() {
        let measured = summary.cells.iter().filter(|cell| cell.runs > 0);
        let run = measured.map(|cell| &cell.values[index]).collect_set();
        let others =
            Vec::from_iter(axis.values.iter().filter(|it| *it != held && run.contains(it)));
        if !others.is_empty() && answer.compared.as_ref() != Some(&axis.name) {
            settings.push(if others.len() <= OTHERS_NAMED_MAX {
                words::setting(axis, &others)
            } else {
                format!("{} other values of {}", others.len(), words::axis_title(&axis.name))
            });
        }
    }
    (!settings.is_empty()).then(|| settings.join(", and for "))
}

/// A longer list of values is counted instead.
const OTHERS_NAMED_MAX: usize = 8;

/// Formats published points beside our results.
fn published_table(shell: Shell, table: &PublishedTable) -> String {
    let [published, ours, difference, verdict] = table.columns;
    let figures = [published, ours, difference].map(|name| format!("#{name}"));
    let names = table.axes.iter().chain(&figures).map(String::as_str).chain([verdict]);
    let header = Vec::from_iter(names.map(str::to_uppercase));
    let rows = Vec::from_iter(table.rows.iter().map(|row| row.iter().map(Cell::new).collect()));
    layout::narrow_table(shell, &Vec::from_iter(header.iter().map(String::as_str)), &rows, &[])
}

/// A longer table of all cells would push the answer off the screen. The report has it.
const ROWS_MAX: usize = 24;

/// Formats the significant differences between the results in two folders.
pub(super) fn changes_text(shell: Shell, difference: &Comparison) -> String {
    let Comparison { run_differently, compared, unjudged, not_compared, changes, .. } = difference;
    let mut lines = Vec::new();
    let judged = compared - unjudged;
    if judged == 0 {
        lines.push("nothing could be compared".to_owned());
    } else if changes.is_empty() {
        lines.push(format!("no significant change in {judged} comparisons"));
    } else {
        let mut table =
            shell.table(&["CELL", "METRIC", "#BEFORE", "#AFTER", "#RATIO", "#P-VALUE", ""]);
        for change in changes {
            let ratio = if change.before == 0.0 {
                "-".to_owned()
            } else {
                format!("{:.3}", change.after / change.before)
            };
            let verdict =
                change.is_better.map_or("", |is_better| if is_better { "better" } else { "worse" });
            table.add_row([
                change.cell.join(" "),
                change.metric.clone(),
                format_number(change.before),
                format_number(change.after),
                ratio,
                format!("{:.1e}", change.chance),
                verdict.to_owned(),
            ]);
        }
        lines.push(render(&table).to_string());
        lines.push(format!("{} of {judged} comparisons show a significant change", changes.len()));
    }
    if !run_differently.is_empty() {
        lines.push(format!(
            "the experiments were not run in the same way; these differ: {}",
            run_differently.join(", ")
        ));
    }
    for omission in not_compared {
        lines.push(format!("not compared: {}", escape::line(&omission.to_string())));
    }
    lines.join("\n")
}
