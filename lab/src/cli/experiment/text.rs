//! Formats the results of experiments as text.

use std::path::PathBuf;

use comfy_table::Cell;
use serde::Serialize;
use synod_experiment::diff::Comparison;
use synod_experiment::plot::figures_warning;
use synod_experiment::summary::{CellSummary, Metric};
use synod_experiment::table::format_number;
use synod_experiment::words;
use synod_experiment::{REPORT_FILE, Summary, escape};

use super::super::layout;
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
            lines.push(escape::line(&line).into_owned());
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

/// Warns if the PDF files of the figures cannot show all letters.
pub(super) fn warn_of_letters(summary: &Summary) {
    figures_warning(summary).iter().for_each(|warning| write_remark("warning", warning));
}

/// Formats the headline metrics of each cell, and the result in words.
fn answer(shell: Shell, summary: &Summary) -> String {
    let metrics: Vec<_> =
        summary.answer.headline.iter().filter_map(|name| summary.metric(name)).collect();
    let axes = summary.varied_axes();
    let mut header: Vec<String> =
        axes.iter().map(|&axis| summary.axes[axis].name.to_uppercase()).collect();
    header.extend(
        metrics
            .iter()
            .map(|metric| format!("#{}", two_lines(&words::title(metric).to_uppercase()))),
    );
    let row = |cell: &CellSummary| {
        let figure = |metric: &&Metric| {
            cell.figures.get(&metric.name).map_or("-".to_owned(), |it| words::estimate(metric, it))
        };
        axes.iter()
            .map(|&axis| cell.values[axis].clone())
            .chain(metrics.iter().map(figure))
            .map(Cell::new)
            .collect()
    };
    let rows: Vec<Vec<Cell>> = summary.cells.iter().map(row).collect();
    let header: Vec<&str> = header.iter().map(String::as_str).collect();
    // The first metrics are the most important ones.
    let optional =
        header[axes.len()..].iter().skip(1).rev().map(|name| name.trim_start_matches('#'));
    let table = layout::narrow_table(shell, &header, &rows, &optional.collect::<Vec<_>>());
    let left_out = &summary.answer.left_out;
    let left_out =
        (!left_out.is_empty()).then(|| format!("Left out (add --full): {}.", left_out.join("; ")));
    let paragraphs = summary.answer.verdict.iter().chain(&summary.answer.notes).chain(&left_out);
    [table]
        .into_iter()
        .chain(paragraphs.map(|paragraph| layout::wrap(shell, paragraph)))
        .collect::<Vec<_>>()
        .join("\n\n")
        + "\n"
}

/// Breaks a long heading at the space nearest to its middle.
fn two_lines(heading: &str) -> String {
    let spaces = heading.match_indices(' ').map(|(at, _)| at).filter(|_| heading.len() > 12);
    match spaces.min_by_key(|at| at.abs_diff(heading.len() / 2)) {
        Some(at) => format!("{}\n{}", &heading[..at], &heading[at + 1..]),
        None => heading.to_owned(),
    }
}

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
