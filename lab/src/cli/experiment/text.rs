//! Formats the results of experiments as text.

use std::path::PathBuf;

use serde::Serialize;
use synod_experiment::Summary;
use synod_experiment::diff::Comparison;
use synod_experiment::summary::Table;
use synod_experiment::wording::published_tables;
use synod_report::table::format_number;
use synod_report::{REPORT_FILE, figures_warning, tables_warning};
use synod_subprocess::protocols;
use synod_text::{capitalised, counted, escape};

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

/// Formats the results: the answer, failed runs, and where the files are.
pub(super) fn results_text(shell: Shell, results: &ExperimentResults, has_details: bool) -> String {
    let mut lines = Vec::new();
    if let Some(summary) = &results.summary {
        lines.push(answer_text(shell, summary, has_details));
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
        Some(_) => format!("figures and method: {}", results.folder.join(REPORT_FILE).display()),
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

/// Formats the question, its answer and one table, and the rest if that is asked for.
pub(in crate::cli) fn answer_text(shell: Shell, summary: &Summary, has_details: bool) -> String {
    let opening = &summary.answer.opening;
    let wrap = |paragraph: &String| layout::wrap(shell, paragraph);
    let setting = capitalised(&(opening.setting.join("; ") + "."));
    let heading = [&summary.answer.question, &opening.sentences.join(" "), &setting];
    let mut blocks = Vec::from(heading.map(wrap));
    let table = Table::main(summary);
    let others = summary.cells.len().saturating_sub(table.rows.len());
    blocks.push(table_text(shell, &if has_details { table } else { table.in_short() }));
    if let Some(year) = &opening.year {
        blocks.extend([wrap(&format!("{}:", year.caption)), table_text(shell, year)]);
    }
    // Where no values compete, the published points are what the figures are compared with.
    if opening.table.is_none() && !has_details {
        for table in published_tables(summary) {
            blocks.extend([wrap(&table.caption), table_text(shell, &table)]);
        }
    }
    let warnings = opening.remark.iter().chain(&opening.cautions);
    blocks.push(Vec::from_iter(warnings.map(wrap)).join("\n"));
    blocks.retain(|block| block.len() > 1);
    if has_details {
        blocks.extend(details(shell, summary));
    } else if others > 0 {
        blocks.push(format!("`--details` also prints {}.", counted(others, "other cell")));
    }
    blocks.join("\n\n") + "\n"
}

/// The blocks of text that the page folds away.
fn details(shell: Shell, summary: &Summary) -> Vec<String> {
    let answer = &summary.answer;
    let wrap = |paragraph: &String| layout::wrap(shell, paragraph);
    let mut blocks = vec![wrap(&answer.opening.conditions)];
    let published = published_tables(summary);
    blocks.extend((!published.is_empty()).then(|| "PUBLISHED POINTS".to_owned()));
    for table in &published {
        blocks.extend([wrap(&table.caption), table_text(shell, table)]);
    }
    blocks.push("DETAILS".to_owned());
    let cells = Table::of_cells(summary);
    let cells = (cells.rows.len() > Table::main(summary).rows.len()).then_some(&cells);
    for table in answer.opening.cost_tables().iter().chain(cells).chain(&answer.tables) {
        blocks.extend([wrap(&format!("{}:", table.caption)), table_text(shell, table)]);
    }
    blocks.extend(answer.details().iter().map(wrap));
    blocks.push("ASSUMPTIONS".to_owned());
    for (topic, text) in &answer.assumptions {
        let lines =
            Vec::from_iter(format!("{topic}: {text}").lines().map(|it| layout::wrap(shell, it)));
        blocks.push(lines.join("\n"));
    }
    blocks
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
