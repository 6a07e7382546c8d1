//! A Jupyter notebook as a starting point for further analysis. It reads `records.csv` and
//! `summary.json` from its own directory, shows means, and plots one metric. It needs pandas and
//! matplotlib.

use serde_json::{Value, json};
use synod_experiment::summary::Summary;
use synod_text::escape::markdown;

/// Renders the notebook as JSON in nbformat 4.5. Texts from the summary cannot add markup or code:
/// they are escaped in Markdown cells, and string literals in code cells.
pub(crate) fn render_notebook(summary: &Summary) -> String {
    let mut cells = vec![
        prose(
            "about",
            &format!("# {}\n\n{}\n\n{READING}", markdown(&summary.name), markdown(&summary.about)),
        ),
        code("load", LOAD),
        code("means", MEANS),
    ];
    if let Some(metric) = summary.metrics.first() {
        let numeric = summary.axes.iter().find(|axis| {
            !axis.values.is_empty() && axis.values.iter().all(|label| label.parse::<f64>().is_ok())
        });
        let along = numeric.or(summary.axes.first());
        let choice = format!(
            "metric = {}  # or another name from `metrics`\nalong = {}  # or another name from \
             `axes`",
            quoted(&metric.name),
            along.map_or("None".into(), |axis| quoted(&axis.name)),
        );
        cells.push(prose("plot-about", PLOT_ABOUT));
        cells.push(code("plot", &format!("{choice}\n{PLOT}")));
    }
    let notebook = json!({
        "cells": cells,
        "metadata": {
            "kernelspec": { "display_name": "Python 3", "language": "python", "name": "python3" },
            "language_info": { "name": "python" },
        },
        "nbformat": 4,
        "nbformat_minor": 5,
    });
    let text = serde_json::to_string_pretty(&notebook).expect("all keys are strings");
    text + "\n"
}

fn prose(id: &str, text: &str) -> Value {
    json!({ "cell_type": "markdown", "id": id, "metadata": {}, "source": text })
}

fn code(id: &str, text: &str) -> Value {
    json!({
        "cell_type": "code",
        "execution_count": null,
        "id": id,
        "metadata": {},
        "outputs": [],
        "source": text,
    })
}

/// A Python string literal. This is a JSON string, in which `serde_json` only writes escapes that
/// Python has too.
fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("a string can be written as JSON")
}

const READING: &str = "Each row of `records.csv` is a run: the labels of its cell, its seed, and \
                       its metrics. `summary.json` has the mean of each metric in each cell, with \
                       its confidence interval.";

// Only an empty field is a missing value. `NA` and the like can be labels of an axis.
const LOAD: &str = "import json
from pathlib import Path

import matplotlib.pyplot as plt
import pandas as pd

summary = json.loads(Path(\"summary.json\").read_text(encoding=\"utf-8\"))
axes = [axis[\"name\"] for axis in summary[\"axes\"]]
metrics = [metric[\"name\"] for metric in summary[\"metrics\"]]
records = pd.read_csv(\"records.csv\", keep_default_na=False, na_values=[\"\"])
# An apostrophe keeps spreadsheets from taking a label for a formula.
records = records.rename(columns=lambda name: name.removeprefix(\"'\"))
for axis in axes:
    records[axis] = records[axis].map(lambda label: label.removeprefix(\"'\") if \
                    isinstance(label, str) else label)
records";

const MEANS: &str = "means = records.groupby(axes, sort=False, dropna=False)[metrics].mean() if \
                     axes else records[metrics].mean().to_frame().T
means";

const PLOT_ABOUT: &str = "The mean of one metric along one axis, with confidence intervals. There \
                          is a line for each combination of labels on the other axes.";

const PLOT: &str = "
def literal(text):
    return str(text).replace(\"$\", r\"\\$\")  # matplotlib typesets text between dollar signs as \
                    mathematics


rows = [
    {**dict(zip(axes, cell[\"values\"])), \"_mean\": figure[\"mean\"], \"_low\": figure[\"low\"], \
                    \"_high\": figure[\"high\"]}
    for cell in summary[\"cells\"]
    if (figure := cell[\"figures\"].get(metric))
]
figures = pd.DataFrame(rows, columns=[*axes, \"_mean\", \"_low\", \"_high\"])
x = figures[along] if along else pd.Series(\"all runs\", index=figures.index)
try:
    x, style = pd.to_numeric(x), \"-\"
except (TypeError, ValueError):
    x, style = x.map(literal), \"none\"  # the labels are not numbers, so no line connects the \
                    points
others = [axis for axis in axes if axis != along]
unit = next(entry[\"unit\"] for entry in summary[\"metrics\"] if entry[\"name\"] == metric)

_, plot = plt.subplots(figsize=(9, 5))
for values, line in figures.groupby(others, sort=False) if others else [((), figures)]:
    name = \", \".join(f\"{axis} = {value}\" for axis, value in zip(others, values))
    bars = [line[\"_mean\"] - line[\"_low\"], line[\"_high\"] - line[\"_mean\"]]
    plot.errorbar(x[line.index], line[\"_mean\"], yerr=bars, marker=\"o\", linestyle=style, \
                    capsize=3, label=literal(name))
plot.set_xlabel(literal(along or \"\"))
plot.set_ylabel(literal(f\"{metric} ({unit})\" if unit else metric))
if others and rows:
    plot.legend(fontsize=\"small\")
plt.show()";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::page::tests::{hostile, sample};

    fn parsed(summary: &Summary) -> Value {
        serde_json::from_str(&render_notebook(summary)).expect("a notebook is valid JSON")
    }

    #[test]
    fn a_notebook_has_the_fields_that_its_format_requires() {
        let notebook = parsed(&sample());
        assert_eq!(notebook["nbformat"], 4);
        assert_eq!(notebook["nbformat_minor"], 5);
        assert_eq!(notebook["metadata"]["kernelspec"]["name"], "python3");
        assert_eq!(notebook["metadata"]["kernelspec"]["display_name"], "Python 3");
        let cells = notebook["cells"].as_array().expect("the cells are a list");
        let ids: Vec<&str> = cells.iter().filter_map(|cell| cell["id"].as_str()).collect();
        assert_eq!(ids, ["about", "load", "means", "plot-about", "plot"]);
        for cell in cells {
            assert!(cell["metadata"].is_object());
            assert!(cell["source"].is_string());
            let keys: Vec<&String> =
                cell.as_object().expect("a cell is an object").keys().collect();
            match cell["cell_type"].as_str() {
                Some("markdown") => assert_eq!(keys, ["cell_type", "id", "metadata", "source"]),
                Some("code") => {
                    assert_eq!(
                        keys,
                        ["cell_type", "execution_count", "id", "metadata", "outputs", "source"]
                    );
                    assert_eq!(cell["outputs"], json!([]));
                    assert!(cell["execution_count"].is_null());
                }
                kind => panic!("unknown kind of cell: {kind:?}"),
            }
        }
    }

    #[test]
    fn the_notebook_plots_the_first_metric_along_the_first_numeric_axis() {
        let notebook = parsed(&sample());
        let plot = notebook["cells"][4]["source"].as_str().expect("the source is a string");
        assert!(plot.starts_with(
            "metric = \"latency_ms\"  # or another name from `metrics`\nalong = \"peers\"  #"
        ));
    }

    #[test]
    fn names_with_special_characters_are_escaped() {
        let notebook = parsed(&hostile());
        let about = notebook["cells"][0]["source"].as_str().expect("the source is a string");
        let escaped = r#"# sample&lt;/script&gt;&lt;img src=x onerror=alert(1)&gt;&amp;"'\\ {{"#;
        assert!(about.starts_with(escaped));
        assert!(!about.contains("<img"));
        let plot = notebook["cells"][4]["source"].as_str().expect("the source is a string");
        assert!(plot.starts_with(
            r#"metric = "latency_ms</script><img src=x onerror=alert(1)>&\"'\\\n{{""#
        ));
    }

    #[test]
    fn a_notebook_without_metrics_or_axes_is_valid() {
        let bare = Summary { axes: Vec::new(), metrics: Vec::new(), cells: Vec::new(), ..sample() };
        assert_eq!(parsed(&bare)["cells"].as_array().map(Vec::len), Some(3));
        let no_axes = Summary { axes: Vec::new(), ..sample() };
        let notebook = parsed(&no_axes);
        assert!(
            notebook["cells"][4]["source"]
                .as_str()
                .is_some_and(|plot| plot.contains("along = None  #"))
        );
    }
}
