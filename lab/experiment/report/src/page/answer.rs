//! The report of one execution: its answer, the main figure, one table, further figures, and then
//! the method, folded.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use maud::{Markup, html};
use synod_experiment::format::{paper_names, title};
use synod_experiment::summary::{Summary, Table};
use synod_experiment::wording::published_tables;
use synod_plots::Figure;
use synod_text::capitalised;

use super::table::{answer_table, table_notes, with_notes};
use crate::figures::{ReportFigure, figures};
use crate::frame::{self, folded, prose};
use crate::summary_plots;

/// The report of an execution, under its label if it has one. `has_files` says whether the files of
/// its tables lie beside the page.
pub(super) fn section(summary: &Summary, label: Option<&str>, has_files: bool) -> Markup {
    let opening = &summary.answer.opening;
    let figures = figures(summary);
    let numbered = Vec::from_iter(figures.iter().enumerate());
    let (main, further) = numbered.split_at(numbered.len().min(1));
    let table = Table::main(summary);
    let show = |(index, it): &(usize, &ReportFigure)| figure(*index, &it.figure);
    html! {
        section {
            @if let Some(label) = label { h2 { "Result of " (label) } }
            div class="opening" {
                (frame::answer(&opening.sentences, &opening.setting))
                @for figure in main { (show(figure)) }
                @for note in opening.year.iter().flat_map(|year| &year.notes) {
                    p class="hint" { (prose(note)) }
                }
                @if let Some(remark) = &opening.remark { p class="remark" { (prose(remark)) } }
                @for caution in &opening.cautions { p class="note" { (prose(caution)) } }
            }
            @if !table.columns.is_empty() {
                @if table.has_letters() {
                    p class="hint" { (Table::LETTERS) " " (PAIRED) }
                }
                (answer_table(&table))
                (folded("How to read this table", table_notes(&table, has_files)))
            }
            @if let Some(year) = &opening.year {
                h3 { (year.caption) }
                (answer_table(year))
            }
            div class="questions" {
                @for group in further.chunk_by(|one, other| one.1.question == other.1.question) {
                    div class=[(group.len() > 1).then_some("several")] {
                        h2 { (group[0].1.question) }
                        div class="figures" { @for figure in group { (show(figure)) } }
                    }
                }
            }
            div class="parts" {
                (folded("Method and cautions", method(summary)))
                (folded("What was assumed", assumptions(summary)))
                (published(summary))
                (folded("Further tables", further_tables(summary, has_files)))
                (explanations(summary))
            }
        }
    }
}

const PAIRED: &str = "Runs are compared seed by seed, so close values can differ.";

/// A figure with links that download it. The links contain the files, so that they work wherever
/// the page is. As in the folder, the drawings have the names that papers use, and the CSV the ids.
fn figure(index: usize, figure: &Figure) -> Markup {
    let number = index + 1;
    let named = figure.reworded(paper_names);
    let files = [
        ("svg", "image/svg+xml", named.svg().into_bytes()),
        ("pdf", "application/pdf", named.pdf()),
        ("csv", "text/csv", figure.csv().into_bytes()),
    ];
    let caption = html! {
        "Figure " (number) "."
        @for (extension, media_type, bytes) in &files {
            @let name = format!("figure-{number}.{extension}");
            @let address = format!("data:{media_type};base64,{}", STANDARD.encode(bytes));
            " " a download=(name) href=(address) { (extension.to_uppercase()) }
        }
    };
    frame::figure(&named, caption)
}

fn method(summary: &Summary) -> Markup {
    html! {
        p { (prose(&summary.about)) }
        p { (prose(&summary.answer.opening.conditions)) }
        p { "In the figures, bars with caps are confidence intervals." }
        @for paragraph in summary.answer.details() { p { (prose(&paragraph)) } }
    }
}

fn assumptions(summary: &Summary) -> Markup {
    let answer = &summary.answer;
    let further = answer.panels.iter().filter(|name| !answer.headline.contains(name));
    html! {
        dl {
            @for (topic, text) in &answer.assumptions { dt { (topic) } dd { (prose(text)) } }
            @for metric in answer.headline.iter().chain(further).filter_map(|it| summary.metric(it)) {
                dt { (capitalised(&title(metric))) }
                dd { (prose(&capitalised(&metric.about))) "." }
            }
            dt { "To make it again" }
            dd { code { (answer.command) } }
        }
    }
}

fn published(summary: &Summary) -> Markup {
    let tables = published_tables(summary);
    let content =
        html! { @for table in &tables { p { (prose(&table.caption)) } (answer_table(table)) } };
    if tables.is_empty() { Markup::default() } else { folded("Published points", content) }
}

fn further_tables(summary: &Summary, has_files: bool) -> Markup {
    let answer = &summary.answer;
    let cells = (!answer.headline.is_empty()).then(|| Table::of_cells(summary));
    html! {
        @for table in answer.opening.cost_tables().iter().chain(&answer.tables).chain(&cells) {
            (with_notes(table, has_files))
        }
    }
}

/// The chains of messages that commits have waited for.
fn explanations(summary: &Summary) -> Markup {
    if summary.cells.iter().all(|cell| cell.explanations.is_empty()) {
        return Markup::default();
    }
    let content = html! {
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
    };
    folded("Why did it take so long?", content)
}
