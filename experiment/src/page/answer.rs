//! The top of a report: the opening, and then the plots, the result in full, the assumptions, and
//! the headline figures.

use std::fmt::Write;

use super::text::escape;
use super::{WRITE_TO_STRING, opening};
use crate::outputs::figure_file;
use crate::summary::Summary;
use crate::summary_plots;
use crate::words::{self, capitalised, title};

/// Writes the answer of an execution, under its label if it has one. `has_files` says whether the
/// plots' files lie beside the page.
pub(super) fn write(html: &mut String, summary: &Summary, label: Option<&String>, has_files: bool) {
    let answer = &summary.answer;
    html.push_str("<section>\n");
    if let Some(label) = label {
        writeln!(html, "<h2>Result of {}</h2>", escape(label)).expect(WRITE_TO_STRING);
    }
    let mut figures = figures(summary, has_files).into_iter();
    let first = answer.opening.rankings.is_empty().then(|| figures.next()).flatten();
    opening::write(html, summary, first.as_deref());
    let figures: String = figures.collect();
    writeln!(html, "<h2>Details</h2>\n<div class=\"figures\">\n{figures}</div>")
        .expect(WRITE_TO_STRING);
    html.push_str("<div class=\"verdict\">\n");
    for paragraph in answer.details() {
        writeln!(html, "<p>{}</p>", escape(&paragraph)).expect(WRITE_TO_STRING);
    }
    html.push_str("</div>\n");
    write_explanations(html, summary);
    html.push_str("<h2>What was assumed</h2>\n<dl>\n");
    let headline = || answer.headline.iter().filter_map(|name| summary.metric(name));
    let definitions = headline()
        .map(|metric| (capitalised(&title(metric)), capitalised(&format!("{}.", metric.about))));
    for (topic, text) in answer.assumptions.iter().cloned().chain(definitions) {
        writeln!(html, "<dt>{}</dt><dd>{}</dd>", escape(&topic), escape(&text))
            .expect(WRITE_TO_STRING);
    }
    writeln!(
        html,
        "<dt>To make it again</dt><dd><code>{}</code></dd>\n</dl>",
        escape(&answer.command)
    )
    .expect(WRITE_TO_STRING);
    write_table(html, summary);
    html.push_str("</section>\n");
}

/// The plots that carry the result, each as an element.
fn figures(summary: &Summary, has_files: bool) -> Vec<String> {
    let mut figures = Vec::new();
    for (index, plot) in summary_plots::figures(summary).iter().enumerate() {
        // Within a page, an SVG needs no namespace.
        let svg = plot.svg().replacen(" xmlns=\"http://www.w3.org/2000/svg\"", "", 1);
        let [svg_file, pdf_file] = ["svg", "pdf"].map(|extension| figure_file(index, extension));
        let links = format!(" <a href=\"{svg_file}\">SVG</a> <a href=\"{pdf_file}\">PDF</a>");
        let label = escape(&plot.title);
        let links = if has_files { &*links } else { "" };
        let caption = format!(
            "<figcaption>Figure {}. Bars are confidence intervals.{links}</figcaption>",
            index + 1
        );
        figures.push(format!(
            "<figure><div role=\"img\" aria-label=\"{label}\">{svg}</div>{caption}</figure>\n"
        ));
    }
    figures
}

/// The chains of messages that commits have waited for.
fn write_explanations(html: &mut String, summary: &Summary) {
    if summary.cells.iter().any(|cell| !cell.explanations.is_empty()) {
        html.push_str(
            "<h2>Why did it take so long?</h2>\n<p>Each message is the last that its receiver \
             needed to go on, such as the vote that completes a quorum. Its time includes \
             queues.</p>\n",
        );
    }
    for cell in &summary.cells {
        for explanation in &cell.explanations {
            let total: f64 = explanation.waits.iter().map(|wait| wait.seconds).sum();
            let name = summary_plots::line_name(summary, cell, &summary.varied_axes());
            let title = format!("A {} commit of {:.0} ms", explanation.rank, 1e3 * total);
            let title = if name.is_empty() { title } else { format!("{title}: {name}") };
            writeln!(html, "<details><summary>{}</summary><ol>", escape(&title))
                .expect(WRITE_TO_STRING);
            for wait in &explanation.waits {
                writeln!(html, "<li>{:.1} ms for {}</li>", 1e3 * wait.seconds, escape(&wait.what))
                    .expect(WRITE_TO_STRING);
            }
            html.push_str("</ol></details>\n");
        }
    }
}

/// The headline metrics of all cells.
fn write_table(html: &mut String, summary: &Summary) {
    let metrics: Vec<_> =
        summary.answer.headline.iter().filter_map(|name| summary.metric(name)).collect();
    if metrics.is_empty() {
        return;
    }
    let axes = summary.varied_axes();
    let names = axes
        .iter()
        .map(|&axis| summary.axes[axis].name.clone())
        .chain(metrics.iter().map(|metric| title(metric)));
    let headings: String = names.map(|name| super::th(&escape(&name), "")).collect();
    writeln!(
        html,
        "<h2>Headline figures</h2>\n<div class=\"wide\" \
         tabindex=\"0\"><table>\n<thead><tr>{headings}</tr></thead>\n<tbody>"
    )
    .expect(WRITE_TO_STRING);
    for cell in &summary.cells {
        html.push_str("<tr>");
        for &axis in &axes {
            write!(html, "<th scope=\"row\">{}</th>", escape(&cell.values[axis]))
                .expect(WRITE_TO_STRING);
        }
        for metric in &metrics {
            let Some(figure) = cell.figures.get(&metric.name) else {
                html.push_str(super::NO_VALUE);
                continue;
            };
            let text = escape(&words::estimate(metric, figure));
            write!(html, "<td class=\"left\" data-value=\"{}\">{text}</td>", figure.mean)
                .expect(WRITE_TO_STRING);
        }
        html.push_str("</tr>\n");
    }
    html.push_str("</tbody></table></div>\n");
}
