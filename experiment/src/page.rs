//! The report of an experiment: a single HTML file that loads nothing else. It begins with the
//! answer, and goes on to all figures. Only the plot of any metric needs a script:
//! `assets/report.js` draws it with uPlot from JSON in the page, and makes the tables sortable.

mod answer;
mod grid;
mod opening;
mod text;

#[cfg(test)]
pub(crate) mod tests;

use std::fmt::Write;

use crate::summary::{Better, Growth, Metric, Platform, Summary};
use crate::uplot::{LICENCE as PLOT_LICENCE, SCRIPT as PLOT_SCRIPT, STYLE as PLOT_STYLE};
use crate::words::title;

use grid::ReportGrid;
use text::{escape, format_estimate, format_interval, format_value, script_json};

const WRITE_TO_STRING: &str = "writing to a string does not fail";
const SCRIPT: &str = include_str!("../assets/report.js");
const STYLE: &str = include_str!("../assets/report.css");

/// The content security policy. It would block all requests even if a name could add markup to the
/// page.
const POLICY: &str = "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'";

/// The table cell for a missing value.
const NO_VALUE: &str = "<td class=\"none\">–</td>";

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
    let mut html = String::new();
    page.write_head(&mut html);
    for (label, summary) in summaries {
        answer::write(
            &mut html,
            summary,
            (summaries.len() > 1).then_some(label),
            recordings.is_some(),
        );
    }
    page.write_overview(&mut html);
    page.write_plot(&mut html);
    page.write_means(&mut html);
    write_recordings(&mut html, recordings.unwrap_or_default());
    page.write_metrics(&mut html);
    page.write_growths(&mut html);
    page.write_failures(&mut html);
    page.write_tail(&mut html);
    html
}

struct Page<'a> {
    /// The summary of each execution, with its label.
    executions: &'a [(String, Summary)],
    grid: ReportGrid<'a>,
}

impl Page<'_> {
    fn write_head(&self, html: &mut String) {
        let names = unique(self.executions.iter().map(|(_, summary)| summary.name.as_str()));
        let title = if names.is_empty() { "No runs".into() } else { escape(&names.join(" · ")) };
        let head = format!(
            "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<meta \
             http-equiv=\"Content-Security-Policy\" content=\"{POLICY}\">\n<meta \
             name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n<meta \
             name=\"color-scheme\" content=\"light \
             dark\">\n<title>{title}</title>\n<style>\n{PLOT_STYLE}\n</style>\n<style>\n{STYLE}</\
             style>\n</head>\n<body>\n<main>\n<h1>{title}</h1>\n"
        );
        html.push_str(&head);
        for about in unique(self.executions.iter().map(|(_, summary)| summary.about.as_str())) {
            writeln!(html, "<p class=\"hint\">{}</p>", escape(about)).expect(WRITE_TO_STRING);
        }
    }

    /// The table of executions, and how to read the report.
    fn write_overview(&self, html: &mut String) {
        html.push_str(
            "<section aria-labelledby=\"runs-title\">\n<h2 id=\"runs-title\">All figures</h2>\n",
        );
        let headings =
            ["Run", "Experiment", "Where", "Cells", "Repetitions", "Completed runs", "Failed runs"];
        open_table(html, "runs", &headings.map(|heading| th(heading, "")).concat());
        for (label, summary) in self.executions {
            let place = match summary.place {
                Platform::Real => "processes on one computer",
                Platform::Simulated => "simulated",
            };
            let runs: u64 = summary.cells.iter().map(|cell| u64::from(cell.runs)).sum();
            let failed: u64 = summary.cells.iter().map(|cell| u64::from(cell.failed)).sum();
            let label = escape(label);
            let name = escape(&summary.name);
            write!(html, "<tr><th scope=\"row\">{label}</th><td>{name}</td><td>{place}</td>")
                .expect(WRITE_TO_STRING);
            for count in [summary.cells.len() as u64, u64::from(summary.repetitions), runs, failed]
            {
                write!(html, "<td data-value=\"{count}\">{count}</td>").expect(WRITE_TO_STRING);
            }
            html.push_str("</tr>\n");
        }
        html.push_str(
            "</tbody></table></div>\n<p>A cell is a combination of values, one from each axis. ",
        );
        html.push_str(
            "A value is the mean of a cell's runs. The brackets contain the confidence interval \
             of the mean ",
        );
        let doubts = unique(self.executions.iter().map(|(_, summary)| summary.doubt));
        match doubts.as_slice() {
            [doubt] => {
                let level = format_value((1.0 - doubt) * 100.0);
                write!(html, "at a level of {level} %, by Student's t-distribution. ")
                    .expect(WRITE_TO_STRING);
            }
            _ => html.push_str("at the level of each experiment, by Student's t-distribution. "),
        }
        html.push_str(
            "It covers the random variation between runs, but no error that all runs share. A \
             value without an interval is from a single run, or the same in all runs. A dash \
             means that no run has the value.</p>\n<noscript><p class=\"note\">Script is switched \
             off. The plot of any metric is missing, and the tables cannot be sorted or filtered, \
             but they contain all values.</p></noscript>\n</section>\n",
        );
    }

    /// Empty elements that the script fills with filters and the plot.
    fn write_plot(&self, html: &mut String) {
        html.push_str(
            "<form id=\"filters\" class=\"choosers\" aria-label=\"Filters of plots and tables\" \
             hidden></form>\n<section id=\"plot\" aria-labelledby=\"plot-title\" hidden>\n<h2 \
             id=\"plot-title\">Plot any metric</h2>\n<form class=\"choosers\" \
             aria-label=\"Options of the plot\"></form>\n<p class=\"note\" \
             role=\"status\"></p>\n<div class=\"canvas\" role=\"img\"></div>\n<p \
             class=\"hint\">Point at the plot to read its values below. Click the name of a line \
             to hide or show it.</p>\n<div class=\"wide readout\"></div>\n</section>\n",
        );
    }

    /// The table of means: a row for each cell, and a column for each metric and execution.
    fn write_means(&self, html: &mut String) {
        html.push_str(
            "<section aria-labelledby=\"means-title\">\n<h2 id=\"means-title\">Means</h2>\n",
        );
        if self.grid.cells.is_empty() {
            html.push_str("<p>There are no cells.</p>\n</section>\n");
            return;
        }
        self.open_means(html);
        for (key, cells) in &self.grid.cells {
            self.open_cell_row(html, key);
            for (execution, cell) in cells.iter().enumerate() {
                let Some(cell) = cell else {
                    write!(html, "<td class=\"none\" data-run=\"{execution}\">–</td>")
                        .expect(WRITE_TO_STRING);
                    continue;
                };
                let completed = cell.runs;
                let runs = match cell.failed {
                    0 => completed.to_string(),
                    failed => {
                        format!("{completed} of {}", u64::from(completed) + u64::from(failed))
                    }
                };
                write!(html, "<td data-run=\"{execution}\" data-value=\"{completed}\">{runs}</td>")
                    .expect(WRITE_TO_STRING);
            }
            for (metric_index, metric) in self.grid.metrics.iter().enumerate() {
                for (execution, cell) in cells.iter().enumerate() {
                    let attributes =
                        format!("data-metric=\"{metric_index}\" data-run=\"{execution}\"");
                    let Some(estimate) = cell.and_then(|cell| cell.figures.get(&metric.name))
                    else {
                        write!(html, "<td class=\"none\" {attributes}>–</td>")
                            .expect(WRITE_TO_STRING);
                        continue;
                    };
                    let (mean, bounds) = format_estimate(estimate);
                    let bounds =
                        bounds.map_or(String::new(), |bounds| format!(" <small>{bounds}</small>"));
                    let runs = if estimate.runs == 1 {
                        "1 run".into()
                    } else {
                        format!("{} runs", estimate.runs)
                    };
                    let value = estimate.mean;
                    write!(
                        html,
                        "<td {attributes} data-value=\"{value}\" title=\"{value}, \
                         {runs}\">{mean}{bounds}</td>"
                    )
                    .expect(WRITE_TO_STRING);
                }
            }
            html.push_str("</tr>\n");
        }
        html.push_str("</tbody></table></div>\n</section>\n");
    }

    /// Begins the table of means. If there are several executions, a second row of headings has
    /// their labels.
    fn open_means(&self, html: &mut String) {
        let is_single = self.executions.len() == 1;
        let (rows, columns) = if is_single { (1, 1) } else { (2, self.executions.len()) };
        let mut first_row = String::new();
        let mut second_row = String::new();
        for report_axis in &self.grid.axes {
            write!(
                first_row,
                "<th scope=\"col\" class=\"axis\" rowspan=\"{rows}\">{}</th>",
                escape(report_axis.name)
            )
            .expect(WRITE_TO_STRING);
        }
        let groups = self.grid.metrics.iter().enumerate();
        let groups =
            groups.map(|(index, metric)| (format!(" data-metric=\"{index}\""), Some(*metric)));
        for (attribute, metric) in std::iter::once((String::new(), None)).chain(groups) {
            let (name, about) = metric.map_or(("Runs".into(), String::new()), |metric| {
                (heading(metric), escape(&metric.about))
            });
            let scope = if is_single { "col" } else { "colgroup" };
            write!(
                first_row,
                "<th scope=\"{scope}\" colspan=\"{columns}\"{attribute} \
                 title=\"{about}\">{name}</th>"
            )
            .expect(WRITE_TO_STRING);
            for (execution, (label, _)) in self.executions.iter().enumerate() {
                second_row.push_str(&th(
                    &escape(label),
                    &format!("{attribute} data-run=\"{execution}\""),
                ));
            }
        }
        let second_row = if is_single { String::new() } else { format!("</tr>\n<tr>{second_row}") };
        open_table(html, "means", &format!("{first_row}{second_row}"));
    }

    /// Begins the row of a cell with its labels. The attribute `data-place` has their indices,
    /// which the filters use.
    fn open_cell_row(&self, html: &mut String, cell: &grid::CellKey) {
        let indices: Vec<String> =
            cell.iter().map(|index| index.map_or("-1".into(), |index| index.to_string())).collect();
        write!(html, "<tr data-place=\"{}\">", indices.join(" ")).expect(WRITE_TO_STRING);
        for (report_axis, index) in self.grid.axes.iter().zip(cell) {
            let Some(index) = *index else {
                html.push_str(NO_VALUE);
                continue;
            };
            let sort_key = report_axis.sort_key(index);
            let label = escape(report_axis.labels[index]);
            write!(html, "<th scope=\"row\" data-value=\"{sort_key}\">{label}</th>")
                .expect(WRITE_TO_STRING);
        }
    }

    fn write_metrics(&self, html: &mut String) {
        if self.grid.metrics.is_empty() {
            return;
        }
        html.push_str(
            "<section aria-labelledby=\"metrics-title\">\n<h2 id=\"metrics-title\">What the \
             metrics mean</h2>\n",
        );
        open_table(
            html,
            "metrics",
            &["Metric", "In files", "Unit", "Better", "Definition"]
                .map(|name| th(name, ""))
                .concat(),
        );
        for metric in &self.grid.metrics {
            let name = escape(&metric.name);
            let unit = escape(&metric.unit);
            let about = escape(&metric.about);
            let better = match metric.better {
                Better::Less => "less",
                Better::More => "more",
                Better::Neither => "neither",
            };
            let title = escape(&title(metric));
            let row = format!(
                "<tr><th scope=\"row\">{title}</th><td>{name}</td><td>{unit}</td><td>{better}</\
                 td><td>{about}</td></tr>\n"
            );
            html.push_str(&row);
        }
        html.push_str("</tbody></table></div>\n</section>\n");
    }

    fn write_growths(&self, html: &mut String) {
        html.push_str(
            "<section aria-labelledby=\"growths-title\">\n<h2 id=\"growths-title\">Growth</h2>\n",
        );
        if self.grid.growths.is_empty() {
            html.push_str("<p>No growth was fitted.</p>\n</section>\n");
            return;
        }
        html.push_str(
            "<p>The growth of a metric along an axis is described by a power law. Its exponent is \
             fitted by least squares on logarithms, over cells with the same topology and \
             complete floods. The exponent in theory is fitted to the values that theory \
             predicts.</p>\n",
        );
        let mut headings = ["Metric", "Axis", "Other axes"].map(|name| th(name, "")).concat();
        for (label, _) in self.executions {
            let label = if self.executions.len() == 1 {
                String::new()
            } else {
                format!("<small>{}</small>", escape(label))
            };
            for name in ["Exponent", "Fitted over", "Theory", "Comparison"] {
                headings.push_str(&th(&format!("{name} {label}"), ""));
            }
        }
        open_table(html, "growths", &headings);
        for ((metric, axis, other_axes), growths) in &self.grid.growths {
            let other_axes: Vec<String> =
                other_axes.iter().map(|(name, label)| format!("{name} = {label}")).collect();
            let metric = escape(metric);
            let axis = escape(axis);
            let other_axes = escape(&other_axes.join(", "));
            write!(html, "<tr><th scope=\"row\">{metric}</th><td>{axis}</td><td>{other_axes}</td>")
                .expect(WRITE_TO_STRING);
            for growth in growths {
                html.push_str(&growth.map_or(NO_VALUE.repeat(4), growth_columns));
            }
            html.push_str("</tr>\n");
        }
        html.push_str("</tbody></table></div>\n</section>\n");
    }

    fn write_failures(&self, html: &mut String) {
        html.push_str(
            "<section aria-labelledby=\"failures-title\">\n<h2 \
             id=\"failures-title\">Failures</h2>\n",
        );
        if self.executions.iter().all(|(_, summary)| summary.failures.is_empty()) {
            html.push_str("<p>No run failed.</p>\n</section>\n");
            return;
        }
        let axes: String =
            self.grid.axes.iter().map(|report_axis| th(&escape(report_axis.name), "")).collect();
        open_table(
            html,
            "failures",
            &format!("{axes}{}", ["Run", "Seed", "Reason"].map(|name| th(name, "")).concat()),
        );
        for (index, (label, summary)) in self.executions.iter().enumerate() {
            for failure in &summary.failures {
                self.open_cell_row(html, &self.grid.key_of(summary, &failure.cell));
                let label = escape(label);
                let seed = failure.seed;
                let reason = escape(&failure.reason);
                let row = format!(
                    "<td data-run=\"{index}\">{label}</td><td \
                     data-value=\"{seed}\">{seed}</td><td>{reason}</td></tr>\n"
                );
                html.push_str(&row);
            }
        }
        html.push_str("</tbody></table></div>\n</section>\n");
    }

    fn write_tail(&self, html: &mut String) {
        let data = script_json(&self.executions);
        let tail = format!(
            "</main>\n<script type=\"application/json\" \
             id=\"data\">{data}</script>\n<script>\n/*\n{PLOT_LICENCE}\n*/\n{PLOT_SCRIPT}</\
             script>\n<script>\n{SCRIPT}</script>\n</body>\n</html>\n"
        );
        html.push_str(&tail);
    }
}

fn write_recordings(html: &mut String, recordings: &[(&str, Option<&str>)]) {
    if recordings.is_empty() {
        return;
    }
    html.push_str(
        "<section aria-labelledby=\"recordings-title\">\n<h2 \
         id=\"recordings-title\">Recordings</h2>\n<ul>\n",
    );
    for (label, file) in
        recordings.iter().filter_map(|(label, file)| Some((escape(label), escape((*file)?))))
    {
        writeln!(html, "<li><a href=\"{file}\">{label}</a></li>").expect(WRITE_TO_STRING);
    }
    html.push_str("</ul>\n");
    if recordings.iter().any(|(_, file)| file.is_none()) {
        html.push_str(
            "<p>To watch the first run of each cell, give this folder to <code>synod report \
             --record-pages</code>.</p>\n",
        );
    }
    html.push_str("</section>\n");
}

/// The table cells of a growth: the measured exponent, the exponent in theory, and how the two
/// compare.
fn growth_columns(growth: &Growth) -> String {
    let (exponent, bounds) = format_interval(growth.exponent, growth.low, growth.high);
    let bounds = bounds.map_or(String::new(), |bounds| format!(" <small>{bounds}</small>"));
    let over = escape(&growth.over.join(", "));
    let measured =
        format!("<td data-value=\"{}\">{exponent}{bounds}</td><td>{over}</td>", growth.exponent);
    let Some((theory, comparison)) = growth.theory.zip(growth.comparison()) else {
        return format!("{measured}{}", NO_VALUE.repeat(2));
    };
    format!(
        "{measured}<td data-value=\"{theory}\">{}</td><td>{comparison}</td>",
        format_value(theory)
    )
}

/// The column heading of a metric: its name, unit, and which values are better.
fn heading(metric: &Metric) -> String {
    let better = match metric.better {
        Better::Less => "less is better",
        Better::More => "more is better",
        Better::Neither => "",
    };
    let notes: Vec<&str> =
        [metric.unit.as_str(), better].into_iter().filter(|note| !note.is_empty()).collect();
    format!("{} <small>{}</small>", escape(&title(metric)), escape(&notes.join(", ")))
}

/// A column heading, which the script makes sortable. `name` is HTML.
fn th(name: &str, attributes: &str) -> String {
    format!("<th scope=\"col\"{attributes}>{name}</th>")
}

/// Begins a sortable table in a scrollable element.
fn open_table(html: &mut String, id: &str, headings: &str) {
    let table = format!(
        "<div class=\"wide\" tabindex=\"0\" role=\"region\" aria-labelledby=\"{id}-title\"><table \
         id=\"{id}\">\n<thead><tr>{headings}</tr></thead>\n<tbody>\n"
    );
    html.push_str(&table);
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
