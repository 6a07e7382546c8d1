//! The top of a report: the result in words, the plots that carry it, the assumptions, and the
//! headline figures.

use std::fmt::Write;

use super::WRITE_TO_STRING;
use super::text::escape;
use crate::outputs::figure_file;
use crate::summary::Summary;
use crate::summary_plots;
use crate::words::{self, capitalised, title};

/// Writes the answer of an execution, under its label if it has one. `has_files` says whether the
/// plots' files lie beside the page.
pub(super) fn write(html: &mut String, summary: &Summary, label: Option<&String>, has_files: bool) {
    let answer = &summary.answer;
    let heading = label.map_or("Result".to_owned(), |label| format!("Result of {}", escape(label)));
    writeln!(html, "<section>\n<h2>{heading}</h2>\n<div class=\"verdict\">")
        .expect(WRITE_TO_STRING);
    for paragraph in &answer.verdict {
        let (lead, rest) = paragraph
            .split_once(". ")
            .map_or((&**paragraph, ""), |(lead, rest)| (&paragraph[..=lead.len()], rest));
        writeln!(html, "<p><strong>{}</strong> {}</p>", escape(lead), escape(rest))
            .expect(WRITE_TO_STRING);
    }
    html.push_str("</div>\n");
    write_figures(html, summary, has_files);
    let left_out = (!answer.left_out.is_empty())
        .then(|| format!("Left out of the full grid (--full): {}.", answer.left_out.join("; ")));
    for note in answer.notes.iter().chain(&left_out) {
        writeln!(html, "<p>{}</p>", escape(note)).expect(WRITE_TO_STRING);
    }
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

fn write_figures(html: &mut String, summary: &Summary, has_files: bool) {
    html.push_str("<div class=\"figures\">\n");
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
        writeln!(
            html,
            "<figure><div role=\"img\" aria-label=\"{label}\">{svg}</div>{caption}</figure>"
        )
        .expect(WRITE_TO_STRING);
    }
    html.push_str("</div>\n");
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
