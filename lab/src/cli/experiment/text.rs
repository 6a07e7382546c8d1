//! Formats the results of experiments as text.

use std::path::PathBuf;

use comfy_table::Cell;
use serde::Serialize;
use synod_experiment::answer::{Opening, PublishedTable, published_tables};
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

/// Formats the answer: three sentences and their figures, and then the details.
fn answer(shell: Shell, summary: &Summary) -> String {
    let opening = &summary.answer.opening;
    let wrap = |paragraph: &String| layout::wrap(shell, paragraph);
    let mut blocks: Vec<String> = opening.sentences.iter().map(wrap).collect();
    let mut details: Vec<String> = summary.answer.details().iter().map(wrap).collect();
    let mut caption = opening.conditions.clone();
    if opening.rankings.is_empty() {
        blocks.push(cells_table(shell, summary));
    } else {
        blocks.push(rivals_table(shell, summary));
        if opening.rankings.iter().any(|ranking| ranking.ahead > 0) {
            caption += &format!(" *: {}.", Opening::AHEAD);
        }
        let has_more = summary.cells.len() > opening.rankings[0].rivals.len()
            || summary.answer.headline.len() > opening.rankings.len();
        if has_more && summary.cells.len() <= ROWS_MAX {
            details.insert(0, cells_table(shell, summary));
        }
    }
    blocks.push(wrap(&caption));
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

/// Formats the headline metrics of the rivals in the reference setting.
fn rivals_table(shell: Shell, summary: &Summary) -> String {
    let opening = &summary.answer.opening;
    let row = |(rival, figures): (&str, Vec<(String, bool)>)| {
        let figures = figures.into_iter();
        let figures =
            figures.map(|(text, is_ahead)| if is_ahead { format!("* {text}") } else { text });
        [rival.to_owned()].into_iter().chain(figures).map(Cell::new).collect()
    };
    let rows: Vec<Vec<Cell>> = opening.rows(summary).into_iter().map(row).collect();
    let metrics: Vec<_> =
        opening.rankings.iter().filter_map(|ranking| summary.metric(&ranking.metric)).collect();
    metrics_table(shell, &Vec::from_iter(&summary.answer.compared), &metrics, &rows)
}

/// Formats the headline metrics of each cell in which a run has ended.
fn cells_table(shell: Shell, summary: &Summary) -> String {
    let metrics: Vec<_> =
        summary.answer.headline.iter().filter_map(|name| summary.metric(name)).collect();
    let axes = summary.varied_axes();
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
    let begun = summary.cells.iter().filter(|cell| cell.runs + cell.failed > 0);
    let rows: Vec<Vec<Cell>> = begun.map(row).collect();
    let names: Vec<&String> = axes.iter().map(|&axis| &summary.axes[axis].name).collect();
    metrics_table(shell, &names, &metrics, &rows)
}

/// Formats rows that have labels on these axes, and then figures of these metrics.
fn metrics_table(
    shell: Shell,
    axes: &[&String],
    metrics: &[&Metric],
    rows: &[Vec<Cell>],
) -> String {
    let heading =
        |metric: &&Metric| format!("#{}", two_lines(&words::title(metric).to_uppercase()));
    let header: Vec<String> =
        axes.iter().map(|name| name.to_uppercase()).chain(metrics.iter().map(heading)).collect();
    let header: Vec<&str> = header.iter().map(String::as_str).collect();
    // The first metrics are the most important ones.
    let optional =
        header[axes.len()..].iter().skip(1).rev().map(|name| name.trim_start_matches('#'));
    layout::narrow_table(shell, &header, rows, &optional.collect::<Vec<_>>())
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
