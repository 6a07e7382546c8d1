//! The top of a report: the opening, and then the plots, the result in full, the assumptions, and
//! the headline figures.

use maud::{Markup, PreEscaped, html};
use synod_experiment::answer::Table;
use synod_experiment::summary::{Metric, Summary};
use synod_experiment::words::title;
use synod_plots::Plot;
use synod_text::capitalised;

use super::opening::opening;
use super::published::published;
use super::table::answer_table;
use crate::outputs::figure_file;
use crate::summary_plots;

/// The answer of an execution, under its label if it has one. `has_files` says whether the plots'
/// files lie beside the page.
pub(super) fn section(summary: &Summary, label: Option<&str>, has_files: bool) -> Markup {
    let answer = &summary.answer;
    let headline: Vec<&Metric> =
        answer.headline.iter().filter_map(|name| summary.metric(name)).collect();
    let plots = summary_plots::figures(summary);
    let mut figures = plots.iter().enumerate().map(|(index, plot)| figure(index, plot, has_files));
    let opening_figure = if answer.opening.table.is_none() { figures.next() } else { None };
    html! {
        section {
            @if let Some(label) = label { h2 { "Result of " (label) } }
            (opening(summary, opening_figure, has_files))
            (published(summary))
            h2 { "Details" }
            div class="figures" { @for figure in figures { (figure) } }
            @for table in &answer.tables {
                h3 { (table.caption) }
                (answer_table(table, has_files))
            }
            div class="verdict" { @for paragraph in answer.details() { p { (paragraph) } } }
            (explanations(summary))
            h2 { "What was assumed" }
            dl {
                @for (topic, text) in &answer.assumptions { dt { (topic) } dd { (text) } }
                @for metric in &headline {
                    dt { (capitalised(&title(metric))) }
                    dd { (capitalised(&metric.about)) "." }
                }
                dt { "To make it again" }
                dd { code { (answer.command) } }
            }
            @if !headline.is_empty() {
                @let table = Table::of_cells(summary);
                h2 { (table.caption) }
                (answer_table(&table, has_files))
            }
        }
    }
}

fn figure(index: usize, plot: &Plot, has_files: bool) -> Markup {
    // Within a page, an SVG needs no namespace.
    let svg = plot.svg().replacen(" xmlns=\"http://www.w3.org/2000/svg\"", "", 1);
    let has_intervals = plot.series.iter().flat_map(|it| &it.points).any(|it| it.low < it.high);
    html! {
        figure {
            div role="img" aria-label=(plot.title) { (PreEscaped(svg)) }
            figcaption {
                "Figure " (index + 1) "."
                @if has_intervals { " Bars are confidence intervals." }
                @if !plot.published.is_empty() { " Hollow markers are published points." }
                @if has_files {
                    " " a href=(figure_file(index, "svg")) { "SVG" }
                    " " a href=(figure_file(index, "pdf")) { "PDF" }
                    " " a href=(figure_file(index, "csv")) { "CSV" }
                }
            }
        }
    }
}

/// The chains of messages that commits have waited for.
fn explanations(summary: &Summary) -> Markup {
    if summary.cells.iter().all(|cell| cell.explanations.is_empty()) {
        return Markup::default();
    }
    html! {
        h2 { "Why did it take so long?" }
        p {
            "Each message is the last that its receiver needed to go on, such as the vote that "
            "completes a quorum. Its time includes queues."
        }
        @for cell in &summary.cells {
            @let name = summary_plots::line_name(summary, cell, &summary.varied_axes());
            @for explanation in &cell.explanations {
                @let total: f64 = explanation.waits.iter().map(|wait| wait.seconds).sum();
                details {
                    summary {
                        (format!("A {} commit of {:.0} ms", explanation.rank, 1e3 * total))
                        @if !name.is_empty() { ": " (name) }
                    }
                    ol {
                        @for wait in &explanation.waits {
                            li { (format!("{:.1} ms for {}", 1e3 * wait.seconds, wait.what)) }
                        }
                    }
                }
            }
        }
    }
}
