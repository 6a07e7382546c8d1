//! Results as tables: CSV and JSON for programs, Markdown for people.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use serde_json::{Value, json};
use synod_experiment::config::AxisConfig;
use synod_experiment::folder::Results;
use synod_experiment::format::label_title;
use synod_experiment::summary::{
    CellSummary, ColumnKind, Estimate, Metric, Platform, Summary, Table,
};
use synod_experiment::wording::published_tables;
use synod_text::{csv, decimals_for_three_digits, escape, list};

use crate::figures::figures;
use crate::outputs::figure_file;

/// The metrics of all runs as CSV, one line per run: its labels on the axes, its seed, and its
/// metrics. A metric that the run does not have is empty.
pub fn records(results: &Results) -> String {
    let metrics: Vec<&Metric> = results.manifest.metrics.iter().collect();
    let header = axes(results)
        .chain(["seed".to_owned()])
        .chain(metrics.iter().map(|metric| metric.name.clone()));
    let rows = results.records.iter().map(|record| {
        let figures = metrics.iter().map(|metric| {
            record.figures.get(&metric.name).map_or_else(String::new, f64::to_string)
        });
        record.cell.iter().cloned().chain([record.seed.to_string()]).chain(figures).collect()
    });
    csv(header.collect(), rows)
}

/// The records of all runs as JSON, one line per run, without the transactions. `cell` has the
/// labels on the axes as text, and `values` has numbers where the axis has numbers.
pub(crate) fn json_lines(results: &Results) -> String {
    let axes = &results.experiment.axes;
    let mut text = String::new();
    for record in &results.records {
        let cell: BTreeMap<&str, &String> =
            axes.iter().map(|axis| axis.name.as_str()).zip(&record.cell).collect();
        let values: BTreeMap<&str, Value> = axes
            .iter()
            .zip(&record.cell)
            .map(|(axis, label)| (axis.name.as_str(), axis_value(axis, label)))
            .collect();
        let mut line = json!({
            "cell": cell,
            "values": values,
            "seed": record.seed,
            "digest": record.digest,
            "figures": record.figures,
            "unmeasured": record.unmeasured,
            "sent": record.sent,
            "saturation": record.saturation,
            "knee_saturation": record.knee_saturation,
            "knee_high": record.knee_high(),
            "knee_wait_max": record.knee_wait_max,
        });
        if !record.simulated.is_empty() {
            line["simulated"] = json!(record.simulated);
        }
        writeln!(text, "{line}").expect(WRITE_TO_STRING);
    }
    text
}

/// The value of an axis that has this label.
fn axis_value(axis: &AxisConfig, label: &str) -> Value {
    match axis.values.iter().find(|value| synod_experiment::config::label(value) == label) {
        Some(toml::Value::Integer(number)) => json!(number),
        Some(toml::Value::Float(number)) => json!(number),
        Some(_) => json!(label),
        // The names of cases are text. If all are numbers, readers want to calculate with them.
        None => {
            let number = |text: &str| serde_json::from_str::<serde_json::Number>(text).ok();
            let are_numbers = axis.cases.iter().all(|case| number(&case.name).is_some());
            number(label).filter(|_| are_numbers).map_or_else(|| json!(label), Value::Number)
        }
    }
}

/// The messages sent in the measurement window as CSV, one line per run and kind of message. The
/// column of an axis `bytes` is `axis_bytes`.
pub fn traffic(results: &Results) -> String {
    let axes = axes(results).map(|name| if name == "bytes" { "axis_bytes".into() } else { name });
    let header = axes.chain(["seed", "kind", "messages", "bytes"].map(str::to_owned));
    let rows = results.records.iter().flat_map(|record| {
        record.sent.iter().map(|(kind, sent)| {
            let sent = [
                record.seed.to_string(),
                kind.clone(),
                sent.messages.to_string(),
                sent.bytes.to_string(),
            ];
            record.cell.iter().cloned().chain(sent).collect()
        })
    });
    csv(header.collect(), rows)
}

/// The transactions of the measurement window as CSV.
pub fn payments(results: &Results) -> String {
    synod_records::payments_csv(axes(results).collect(), &results.records)
}

/// The costs of each run's nodes as CSV.
pub fn nodes(results: &Results) -> String {
    synod_records::nodes_csv(axes(results).collect(), &results.records)
}

/// The computing time of each run, and the energy of simulating it, as CSV. Real nodes have no such
/// energy: their miners hash at a toy rate, which would make proof of work look cheap.
pub fn costs(results: &Results) -> String {
    let header = axes(results)
        .chain(["seed", "machine", "wall_seconds", "cpu_seconds", "cpu_joules"].map(str::to_owned));
    let watts = results.experiment.energy.watts_per_core;
    let rows = results.records.iter().zip(&results.costs).map(|(record, cost)| {
        let joules =
            (results.manifest.place == Platform::Simulated).then_some(cost.cpu_seconds * watts);
        let figures = [Some(cost.wall_seconds), Some(cost.cpu_seconds), joules];
        let figures =
            figures.map(|figure| figure.map(|figure| format!("{figure:.4}")).unwrap_or_default());
        record
            .cell
            .iter()
            .cloned()
            .chain([record.seed.to_string(), cost.machine.clone()])
            .chain(figures)
            .collect()
    });
    csv(header.collect(), rows)
}

/// A summary in Markdown: the answer, the metrics of each cell, what they measure, their growth,
/// and the failed runs. `show` names the metrics to include; if it is empty, all are included.
pub fn markdown(summary: &Summary, show: &[String]) -> String {
    let question = Some(&summary.answer.question).filter(|it| !it.is_empty());
    let mut text = format!("# {}\n\n", escape::markdown(question.unwrap_or(&summary.name)));
    let mut add = |line: &str| writeln!(text, "{line}").expect(WRITE_TO_STRING);
    opening(summary).iter().for_each(|block| add(&format!("{block}\n")));
    published(summary).iter().for_each(|block| add(&format!("{block}\n")));
    add("## Details\n");
    for paragraph in [&summary.about, &summary.answer.opening.conditions] {
        if !paragraph.is_empty() {
            add(&format!("{}\n", escape::markdown(paragraph)));
        }
    }
    for table in summary.answer.opening.cost_tables().iter().chain(&summary.answer.tables) {
        add(&format!("{}:\n", escape::markdown(&table.caption)));
        answer_table(table).iter().for_each(|block| add(&format!("{block}\n")));
    }
    for paragraph in summary.answer.details() {
        add(&format!("{}\n", escape::markdown(&paragraph)));
    }
    let place = match summary.place {
        Platform::Real => "with real processes on one computer",
        Platform::Simulated => "in the simulator",
    };
    let level = 100.0 * (1.0 - summary.doubt);
    let times = summary.times_run();
    add(&format!(
        "Each cell was run {times} {place}, each time with another seed. The table has the \
         mean of each metric and half the width of its {level} % confidence interval.\n"
    ));
    let metrics: Vec<&Metric> = summary
        .metrics
        .iter()
        .filter(|metric| show.is_empty() || show.contains(&metric.name))
        .collect();
    let header = summary
        .axes
        .iter()
        .map(|axis| escape::markdown(&axis.name))
        .chain(metrics.iter().map(|metric| title(metric)));
    add(&row(header.collect()));
    add(&row(summary
        .axes
        .iter()
        .map(|_| "---".to_owned())
        .chain(metrics.iter().map(|_| "---:".to_owned()))
        .collect()));
    for cell in &summary.cells {
        let figures = metrics.iter().map(|metric| figure(cell, metric));
        let labels = summary.axes.iter().zip(&cell.values);
        let labels = labels
            .map(|(axis, label)| escape::markdown(&label_title(&axis.name, label)).to_string());
        add(&row(labels.chain(figures).collect()));
    }
    add("");
    metrics.iter().for_each(|metric| add(&definition(summary, metric)));
    let growths: Vec<_> = summary
        .growths
        .iter()
        .filter(|growth| metrics.iter().any(|metric| metric.name == growth.metric))
        .collect();
    if !growths.is_empty() {
        add("\n## Growth\n\nThe exponent of a power law along an axis, fitted on logarithms.\n");
        add(&row(["metric", "axis", "other axes", "exponent", "interval", "theory"]
            .map(str::to_owned)
            .to_vec()));
        add(&row(["---", "---", "---", "---:", "---:", "---:"].map(str::to_owned).to_vec()));
        for growth in growths {
            let theory =
                growth.theory.map_or_else(|| "–".to_owned(), |theory| format!("{theory:.2}"));
            let interval = format!("{:.2} to {:.2}", growth.low, growth.high);
            let line = [
                &growth.metric,
                &growth.axis,
                &growth.at.join(", "),
                &format!("{:.2}", growth.exponent),
                &interval,
                &theory,
            ];
            add(&row(line.map(|cell| escape::markdown(cell)).to_vec()));
        }
    }
    add("\n## Assumptions\n");
    for (topic, text) in &summary.answer.assumptions {
        let lines = Vec::from_iter(text.lines().map(escape::markdown)).join("\n  - ");
        add(&format!("- **{}**: {lines}", escape::markdown(topic)));
    }
    if !summary.failures.is_empty() {
        add("\n## Failed runs\n");
        for failure in &summary.failures {
            let cell = failure.cell.join(", ");
            let item = format!("{cell}, seed {}: {}", failure.seed, failure.reason);
            add(&format!("- {}", escape::markdown(&item)));
        }
    }
    text
}

/// The estimate of a metric in a cell, and beside that of real nodes the simulator's mean.
fn figure(cell: &CellSummary, metric: &Metric) -> String {
    let own = cell.figures.get(&metric.name).map_or_else(|| "–".to_owned(), format_estimate);
    match cell.simulated.get(&metric.name) {
        Some(simulated) => format!("{own} (simulated {})", format_number(simulated.mean)),
        None => own,
    }
}

/// The blocks of Markdown that a summary opens with: the answer, its figure and its table.
fn opening(summary: &Summary) -> Vec<String> {
    let opening = &summary.answer.opening;
    let texts = [opening.sentences.join(" "), opening.setting.join(" · ")];
    let texts = texts.iter().filter(|text| !text.is_empty());
    let mut blocks = Vec::from_iter(texts.map(|text| escape::markdown(text)));
    if let Some(main) = figures(summary).first() {
        let title = escape::markdown(main.figure.title());
        blocks.push(format!("![{title}]({})", figure_file(0, "svg")));
    }
    blocks.extend(opening.remark.iter().chain(&opening.cautions).map(|it| escape::markdown(it)));
    blocks.extend(opening.table.iter().flat_map(answer_table));
    if let Some(year) = &opening.year {
        blocks.push(format!("{}:", escape::markdown(&year.caption)));
        blocks.extend(answer_table(year));
    }
    blocks
}

/// The blocks of Markdown of a table and its notes.
fn answer_table(table: &Table) -> Vec<String> {
    let family = table.has_families().then_some("family");
    let titles = family.into_iter().chain(table.columns.iter().map(|column| &*column.title));
    let rule = |kind| if kind == ColumnKind::Figure { "---:" } else { "---" };
    let rules = table.columns.iter().map(|column| rule(column.kind));
    let rules = family.map(|_| "---").into_iter().chain(rules);
    let mut lines =
        vec![row(titles.map(escape::markdown).collect()), row(rules.map(str::to_owned).collect())];
    for (index, of_row) in table.rows.iter().enumerate() {
        let family =
            family.map(|_| table.family_beginning_at(index).unwrap_or_default().to_owned());
        let entries = of_row.entries.iter().map(|it| match it.letters.as_str() {
            "" => it.text.clone(),
            letters => format!("{} ({letters})", it.text),
        });
        lines.push(row(family
            .into_iter()
            .chain(entries)
            .map(|it| escape::markdown(&it))
            .collect()));
    }
    let notes = (!table.notes.is_empty()).then(|| escape::markdown(&table.notes.join(" ")));
    [lines.join("\n")].into_iter().chain(notes).collect()
}

/// The blocks of Markdown that compare the results with published points.
fn published(summary: &Summary) -> Vec<String> {
    let tables = published_tables(summary);
    let mut blocks = Vec::from_iter((!tables.is_empty()).then(|| "## Published points".to_owned()));
    for table in &tables {
        blocks.push(escape::markdown(&table.caption));
        blocks.extend(answer_table(table));
    }
    blocks
}

/// An item of a list that says what a metric measures, and why cells lack it.
fn definition(summary: &Summary, metric: &Metric) -> String {
    let mut text = format!("- **{}**: {}.", title(metric), escape::markdown(&metric.about));
    let reasons = summary.cells.iter().filter_map(|cell| cell.unmeasured.get(&metric.name));
    let reasons = Vec::from_iter(reasons.collect::<BTreeSet<_>>());
    if !reasons.is_empty() {
        text += &format!(" Not measured where {}.", escape::markdown(&list(&reasons, "or")));
    }
    text
}

/// The name and unit of a metric in Markdown.
fn title(metric: &Metric) -> String {
    let name = escape::markdown(&metric.name);
    if metric.unit.is_empty() {
        name
    } else {
        format!("{name} [{}]", escape::markdown(&metric.unit))
    }
}

/// A mean and half the width of its confidence interval, as in "12.3 ± 0.450". An interval that is
/// not symmetric, such as that of a share, has both ends: "1.00 (0.964 to 1.00)". All numbers are
/// formatted by [`format_number`].
pub fn format_estimate(figure: &Estimate) -> String {
    let Estimate { mean, low, high, .. } = *figure;
    let half_width = (high - low) / 2.0;
    if half_width.is_nan() || half_width <= 0.0 {
        format_number(mean)
    } else if (high - mean - half_width).abs() <= 1e-9 * half_width.max(mean.abs()) {
        format!("{} ± {}", format_number(mean), format_number(half_width))
    } else {
        format!("{} ({} to {})", format_number(mean), format_number(low), format_number(high))
    }
}

/// A number with three significant digits. From 100 to ten million, it is rounded to an integer
/// instead, and keeps all digits.
pub fn format_number(number: f64) -> String {
    let magnitude = number.abs();
    if magnitude != 0.0 && !(1e-3..1e7).contains(&magnitude) {
        return format!("{number:.2e}");
    }
    let decimals = decimals_for_three_digits(number);
    format!("{number:.decimals$}")
}

fn axes(results: &Results) -> impl Iterator<Item = String> + '_ {
    results.experiment.axes.iter().map(|axis| axis.name.clone())
}

/// A row of a table, from cells in Markdown.
fn row(cells: Vec<String>) -> String {
    format!("| {} |", cells.join(" | "))
}

const WRITE_TO_STRING: &str = "writing to a string does not fail";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cases_have_numbers_as_values_if_all_their_names_are_numbers() {
        let value = |names: [&str; 2], label: &str| {
            let cases = names.map(|name| format!("[[cases]]\nname = \"{name}\"\n")).concat();
            let axis: AxisConfig =
                toml::from_str(&format!("name = \"peers\"\n{cases}")).expect("a valid axis");
            axis_value(&axis, label)
        };
        assert_eq!(value(["4", "0.5"], "4"), json!(4));
        assert_eq!(value(["4", "0.5"], "0.5"), json!(0.5));
        assert_eq!(value(["4", "many"], "4"), json!("4"));
    }
}
