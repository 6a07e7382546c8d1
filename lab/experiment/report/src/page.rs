//! The report of an experiment: a single HTML file that loads nothing else. It begins with the
//! answer, and goes on to all figures. Only the plot of any metric needs a script:
//! `assets/report.js` draws it with uPlot from JSON in the page, and makes the tables sortable.

mod answer;
mod grid;
mod growths;
mod means;
mod table;
mod text;

#[cfg(test)]
pub(crate) mod tests;

use grid::ReportGrid;
use maud::{Markup, PreEscaped, html};
use synod_experiment::format::title;
use synod_experiment::summary::{Platform, Summary};
use synod_plots::uplot::{LICENCE as PLOT_LICENCE, SCRIPT as PLOT_SCRIPT, STYLE as PLOT_STYLE};
use table::{cell_row, headings, number, sortable};
use text::{format_value, script_json};

use crate::frame::{self, folded, prose};

const SCRIPT: &str = include_str!("../assets/report.js");

/// Renders the report of one or several executions of an experiment, each with a label.
pub fn page(summaries: &[(String, Summary)]) -> String {
    page_in_folder(summaries, None)
}

/// Like [`page`]. With `recordings`, the page lies in the experiment's folder and links to its
/// files. Each recording has a label and the relative address of its page, if it has been made.
pub(crate) fn page_in_folder(
    summaries: &[(String, Summary)],
    recordings: Option<&[(&str, Option<&str>)]>,
) -> String {
    let page = Page { executions: summaries, grid: ReportGrid::of(summaries) };
    let questions = unique(page.summaries().map(|summary| {
        let question = &summary.answer.question;
        if question.is_empty() { &*summary.name } else { question }
    }));
    let title = if questions.is_empty() { "No runs".into() } else { questions.join(" · ") };
    let all_figures = html! {
        (page.overview())
        (plot_placeholder())
        (page.means())
        (page.metrics())
        (page.growths())
    };
    let content = html! {
        @for (label, summary) in summaries {
            @let label = page.has_several_executions().then_some(label.as_str());
            (answer::section(summary, label, recordings.is_some()))
        }
        (folded("Every metric of every cell", all_figures))
        (links_to_recordings(recordings.unwrap_or_default()))
        (page.failures())
    };
    let end = html! {
        style { (PreEscaped(PLOT_STYLE)) }
        script type="application/json" id="data" { (script_json(&summaries)) }
        script { "/*\n" (PreEscaped(PLOT_LICENCE)) "\n*/\n" (PreEscaped(PLOT_SCRIPT)) }
        script { (PreEscaped(SCRIPT)) }
    };
    frame::page(&title, content, end)
}

struct Page<'a> {
    /// The summary of each execution, with its label.
    executions: &'a [(String, Summary)],
    grid: ReportGrid<'a>,
}

impl Page<'_> {
    fn summaries(&self) -> impl Iterator<Item = &Summary> {
        self.executions.iter().map(|(_, summary)| summary)
    }

    fn has_several_executions(&self) -> bool {
        self.executions.len() > 1
    }

    /// The table of executions, and how to read the report.
    fn overview(&self) -> Markup {
        let columns =
            ["Run", "Experiment", "Where", "Cells", "Repetitions", "Completed runs", "Failed runs"];
        let head = html! { tr { (headings(columns)) } };
        let rows = html! {
            @for (label, summary) in self.executions { (execution_row(label, summary)) }
        };
        let level = match unique(self.summaries().map(|summary| summary.doubt))[..] {
            [doubt] => format!("a level of {} %", format_value((1.0 - doubt) * 100.0)),
            _ => "the level of each experiment".to_owned(),
        };
        let content = html! {
            (sortable("runs", head, rows))
            p {
                "A cell is a combination of values, one from each axis. A value is the mean of a "
                "cell's runs. The brackets contain the confidence interval of the mean at " (level)
                ". It covers the random variation between runs, but no error that all runs share. "
                "A value without an interval is from a single run, the same in all runs, or a "
                "further figure of a simulated attack. A dash means that no run has the value."
            }
            noscript {
                p class="note" {
                    "Script is switched off. The plot of any metric is missing, and the tables "
                    "cannot be sorted or filtered, but they contain all values."
                }
            }
        };
        section("runs", "Runs", content)
    }

    fn metrics(&self) -> Markup {
        if self.grid.metrics.is_empty() {
            return Markup::default();
        }
        let columns = ["Metric", "In files", "Unit", "Better", "Definition"];
        let head = html! { tr { (headings(columns)) } };
        let rows = html! {
            @for metric in &self.grid.metrics {
                tr {
                    th scope="row" { (title(metric)) }
                    td { (metric.name) }
                    td { (metric.unit) }
                    td { (metric.better.name()) }
                    td { (prose(&metric.about)) }
                }
            }
        };
        section("metrics", "What the metrics mean", sortable("metrics", head, rows))
    }

    fn failures(&self) -> Markup {
        if self.summaries().all(|summary| summary.failures.is_empty()) {
            return Markup::default();
        }
        let axes = self.grid.axes.iter().map(|axis| axis.name);
        let head = html! { tr { (headings(axes)) (headings(["Run", "Seed", "Reason"])) } };
        let rows = html! {
            @for (execution, (label, summary)) in self.executions.iter().enumerate() {
                @for failure in &summary.failures {
                    @let columns = html! {
                        td data-run=(execution) { (label) }
                        (number(failure.seed))
                        td { (failure.reason) }
                    };
                    (cell_row(&self.grid, &self.grid.key_of(summary, &failure.cell), columns))
                }
            }
        };
        section("failures", "Failures", sortable("failures", head, rows))
    }
}

fn execution_row(label: &str, summary: &Summary) -> Markup {
    let place = match summary.place {
        Platform::Real => "processes on one computer",
        Platform::Simulated => "simulated",
    };
    let completed = summary.cells.iter().map(|cell| u64::from(cell.runs)).sum();
    let failed = summary.cells.iter().map(|cell| u64::from(cell.failed)).sum();
    html! {
        tr {
            th scope="row" { (label) }
            td { (summary.name) }
            td { (place) }
            (number(summary.cells.len() as u64))
            (number(summary.repetitions.into()))
            (number(completed))
            (number(failed))
        }
    }
}

/// Empty elements that the script fills with filters and the plot.
fn plot_placeholder() -> Markup {
    html! {
        form id="filters" class="choosers" aria-label="Filters of plots and tables" hidden {}
        section id="plot" aria-labelledby="plot-title" hidden {
            h2 id="plot-title" { "Plot any metric" }
            form class="choosers" aria-label="Options of the plot" {}
            p class="note" role="status" {}
            div class="canvas" role="img" {}
            p class="hint" {
                "Point at the plot to read its values below. "
                "Click the name of a line to hide or show it."
            }
            div class="wide readout" {}
        }
    }
}

fn links_to_recordings(recordings: &[(&str, Option<&str>)]) -> Markup {
    if recordings.is_empty() {
        return Markup::default();
    }
    let content = html! {
        ul {
            @for (label, file) in recordings {
                @if let Some(file) = file { li { a href=(file) { (label) } } }
            }
        }
        @if recordings.iter().any(|(_, file)| file.is_none()) {
            p {
                "To watch the first run of each cell, give this folder to "
                code { "synod report --record-pages" } "."
            }
        }
    };
    folded("Recordings", content)
}

/// A section whose heading also labels the table with this `id`.
fn section(id: &str, heading: &str, content: Markup) -> Markup {
    html! {
        section aria-labelledby={ (id) "-title" } {
            h2 id={ (id) "-title" } { (heading) }
            (content)
        }
    }
}

/// The different values, in the order of their first occurrence.
fn unique<T: PartialEq>(values: impl Iterator<Item = T>) -> Vec<T> {
    let mut unique = Vec::new();
    for value in values {
        if !unique.contains(&value) {
            unique.push(value);
        }
    }
    unique
}
