//! The summary of an experiment's runs, from which all tables, plots and reports are made: the mean
//! and confidence interval of each metric in each cell, the growth of metrics along axes, and the
//! failed runs.

mod answer;
mod costs;
mod published;
mod table;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
pub use synod_records::RunFailure;
use synod_scenario::measure::waits::Explanation;
pub use synod_scenario::metrics::Better;
use synod_scenario::metrics::{ChainMetric, MetricId};
use synod_sim::model::{Rate, Span};

pub use self::answer::{Answer, Difference, Opening, Ranking};
pub use self::costs::{CostLine, Costs, Crossover};
pub use self::published::{ComparedPoint, PointVerdict, Reproduction};
pub use self::table::{Column, ColumnKind, Entry, Row, Table};

/// The summary of an experiment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Summary {
    /// The name of the experiment.
    pub name: String,
    /// The description of the experiment.
    pub about: String,
    /// Where the nodes ran.
    pub place: Platform,
    /// The number of runs of each cell, each with another seed.
    pub repetitions: u32,
    /// The probability that a confidence interval misses the true value.
    pub doubt: f64,
    /// The axes of the grid.
    pub axes: Vec<Axis>,
    /// The metrics that at least one run has. Those in the experiment's `show` come first.
    pub metrics: Vec<Metric>,
    /// The cells, the last axis changing fastest.
    pub cells: Vec<CellSummary>,
    /// The growth of metrics along numeric axes.
    pub growths: Vec<Growth>,
    /// The growth of searches in DHTs with the nodes, which follows no power law.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub doublings: Vec<Doubling>,
    /// The runs that failed.
    pub failures: Vec<RunFailure>,
    /// The result in words, and what was assumed.
    #[serde(default)]
    pub answer: Answer,
}

impl Summary {
    /// How often the cells were run, such as `5 times`. After an interruption or with a
    /// `precision` they differ: `2 to 5 times`.
    pub fn times_run(&self) -> String {
        let runs = self.cells.iter().map(|cell| cell.runs + cell.failed);
        match (runs.clone().min().unwrap_or(0), runs.max().unwrap_or(0)) {
            (1, 1) => "once".to_owned(),
            (fewest, most) if fewest == most => format!("{most} times"),
            (fewest, most) => format!("{fewest} to {most} times"),
        }
    }

    /// The metric with this name, if a run has it.
    pub fn metric(&self, name: &str) -> Option<&Metric> {
        self.metrics.iter().find(|metric| metric.name == name)
    }

    /// Whether a run has this metric of the table.
    pub fn has(&self, id: impl Into<MetricId>) -> bool {
        self.metric(id.into().spec().name).is_some()
    }

    /// The index of the cell with these labels.
    pub fn cell_index(&self, labels: &[String]) -> Option<usize> {
        self.cells.iter().position(|cell| cell.values == labels)
    }

    /// The index of the axis with this name.
    pub fn axis_index(&self, name: &str) -> Option<usize> {
        self.axes.iter().position(|axis| axis.name == name)
    }

    /// The indices of the axes that have several values.
    pub fn varied_axes(&self) -> Vec<usize> {
        (0..self.axes.len()).filter(|&index| self.axes[index].values.len() > 1).collect()
    }
}

/// Where the nodes of an experiment run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Platform {
    /// As real processes on one computer.
    Real,
    /// In the simulator.
    Simulated,
}

/// An axis of the grid.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Axis {
    /// The name of the axis.
    pub name: String,
    /// The labels of its values.
    pub values: Vec<String>,
    /// The unit of labels that are plain numbers, if it is known.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
}

impl Axis {
    /// An axis without a unit.
    pub fn new(name: &str, labels: &[&str]) -> Self {
        Self {
            name: name.to_owned(),
            values: labels.iter().map(|label| (*label).to_owned()).collect(),
            unit: String::new(),
        }
    }

    /// The values as numbers, or `None` if one of them is neither a number, a duration nor a
    /// bandwidth.
    pub fn numbers(&self) -> Option<Vec<f64>> {
        self.values.iter().map(|label| number_with_unit(label).map(|(number, _)| number)).collect()
    }

    /// The labels of a numeric axis with their numbers, in ascending order.
    pub(crate) fn ascending(&self) -> Option<Vec<(&String, f64)>> {
        let mut labels = Vec::from_iter(self.values.iter().zip(self.numbers()?));
        labels.sort_by(|one, other| one.1.total_cmp(&other.1));
        Some(labels)
    }

    /// The unit of [`numbers`](Self::numbers).
    pub fn numbers_unit(&self) -> &str {
        let mut units =
            self.values.iter().filter_map(|label| number_with_unit(label)).map(|(_, unit)| unit);
        units.find(|unit| !unit.is_empty()).unwrap_or(&self.unit)
    }
}

/// The labels of a cell with another label on one axis.
pub fn with_label(labels: &[String], axis: usize, label: &str) -> Vec<String> {
    let mut labels = labels.to_vec();
    label.clone_into(&mut labels[axis]);
    labels
}

/// A label as a number: a plain one, a duration in seconds, or a bandwidth in megabits per second.
pub(crate) fn number_with_unit(label: &str) -> Option<(f64, &'static str)> {
    let plain =
        label.parse().ok().filter(|number: &f64| number.is_finite()).map(|number| (number, ""));
    let duration = || label.parse::<Span>().ok().map(|span| (span.secs(), "s"));
    // The name of a case has a hyphen in place of the space: `5-Mbit`.
    let bandwidth = || {
        label
            .replace('-', " ")
            .parse::<Rate>()
            .ok()
            .map(|it| (it.bytes_per_sec() as f64 / 125e3, "Mbit/s"))
    };
    plain.or_else(duration).or_else(bandwidth)
}

/// A metric as results store it. They may be from another release, with metrics that this program
/// does not know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredMetric")]
pub struct Metric {
    /// The name in files, in lower case with underscores.
    pub name: String,
    /// The unit, or an empty string for a plain number.
    pub unit: String,
    /// What the metric measures, in a sentence.
    pub about: String,
    /// Which values are better.
    pub better: Better,
    /// The metric of this name in the table, if there is one.
    #[serde(skip)]
    pub id: Option<MetricId>,
    /// The name of the metric that plots draw as this one's line, in place of the usual one.
    #[serde(skip)]
    pub theory: Option<String>,
}

impl Metric {
    /// A metric that need not be in the table.
    pub fn new(name: &str, unit: &str, about: &str, better: Better) -> Self {
        Self {
            name: name.to_owned(),
            unit: unit.to_owned(),
            about: about.to_owned(),
            better,
            id: MetricId::parse(name),
            theory: None,
        }
    }

    /// A metric of the table.
    pub fn of(id: impl Into<MetricId>) -> Self {
        let spec = id.into().spec();
        Self::new(spec.name, spec.unit.symbol(), spec.about, spec.better)
    }

    /// Whether it is a time that transactions have waited.
    pub const fn is_latency(&self) -> bool {
        use ChainMetric as M;
        let Some(MetricId::Chain(id)) = self.id else { return false };
        self.is_client_latency()
            || matches!(
                id,
                M::LatencyMean | M::LatencyP50 | M::LatencyP95 | M::LatencyP99 | M::LatencyMax
            )
    }

    /// Whether it is a time that clients have waited for their transactions.
    pub const fn is_client_latency(&self) -> bool {
        use ChainMetric as M;
        let Some(MetricId::Chain(id)) = self.id else { return false };
        matches!(id, M::ClientLatencyMean | M::ClientLatencyP50 | M::ClientLatencyP99)
    }
}

#[derive(Deserialize)]
struct StoredMetric {
    name: String,
    unit: String,
    about: String,
    better: Better,
}

impl From<StoredMetric> for Metric {
    fn from(stored: StoredMetric) -> Self {
        Self::new(&stored.name, &stored.unit, &stored.about, stored.better)
    }
}

/// The results of a cell.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CellSummary {
    /// The label of the cell on each axis.
    pub values: Vec<String>,
    /// The number of completed runs.
    pub runs: u32,
    /// The number of failed runs.
    pub failed: u32,
    /// The estimates by the name of the metric. Metrics that none of the cell's runs has are
    /// missing, and so is a time until safe that one of them lacks.
    pub figures: BTreeMap<String, Estimate>,
    /// With real nodes: the same estimates from simulations of the same runs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub simulated: BTreeMap<String, Estimate>,
    /// Why a metric has no estimate, by its name. Runs of early releases give no reasons.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unmeasured: BTreeMap<String, String>,
    /// The rates that the searches for the knee have tried, in ascending order, and the clients'
    /// median latency at each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub curve: Vec<(f64, Estimate)>,
    /// The same rates, and the transactions per second that the network carried at each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub carried: Vec<(f64, Estimate)>,
    /// What a median and a slow commit of the first run have waited for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explanations: Vec<Explanation>,
    /// Latencies of clients in seconds, each with the share of all the runs' transactions that did
    /// not take longer. `payments.csv` has them all.
    #[serde(skip)]
    pub latencies: Vec<(f64, f64)>,
    /// The mean of the runs' timelines. Its numbers are in `timeline.csv`.
    #[serde(skip)]
    pub timeline: Option<crate::timeline::Timeline>,
}

impl CellSummary {
    /// The estimate of a metric of the table, if a run has it.
    pub fn figure(&self, id: impl Into<MetricId>) -> Option<&Estimate> {
        self.figures.get(id.into().spec().name)
    }
}

/// The estimate of a metric in a cell.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Estimate {
    /// The mean over the runs that have the metric.
    pub mean: f64,
    /// The lower end of the mean's confidence interval by Student's t-distribution, which is the
    /// mean if there is one run. The interval of a share lies between 0 and 1, and is at least as
    /// wide as its counts demand.
    pub low: f64,
    /// The upper end of the confidence interval.
    pub high: f64,
    /// The number of runs that have the metric, or 1 if all seeds have given the same run.
    pub runs: u32,
}

/// The growth of a metric along an axis: a power law, fitted by least squares on logarithms to the
/// runs of each seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Growth {
    /// The metric.
    pub metric: String,
    /// The axis.
    pub axis: String,
    /// The labels on the other axes, in order. They are the same for all cells that the power law
    /// is fitted to.
    pub at: Vec<String>,
    /// The labels on this axis that the power law is fitted to. Cells with another topology, whose
    /// floods end early, or whose gossip mesh is not full follow another law and are left out.
    #[serde(default)]
    pub over: Vec<String>,
    /// The exponent of the power law.
    pub exponent: f64,
    /// The lower end of the exponent's confidence interval.
    pub low: f64,
    /// The upper end of the confidence interval.
    pub high: f64,
    /// The exponent of the same fit to the values that theory predicts. `None` for metrics without
    /// a theory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub theory: Option<f64>,
}

/// What a metric gains each time that the nodes double: a line fitted against log₂ n to the runs of
/// each seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Doubling {
    /// The metric.
    pub metric: String,
    /// The labels on the axes other than the nodes, in order.
    pub at: Vec<String>,
    /// The numbers of nodes that the line is fitted to.
    pub over: Vec<String>,
    /// The slope of the line, in the unit of the metric.
    pub step: Estimate,
}

impl Growth {
    /// How the exponent compares with that of theory, in words. `None` without a theory.
    pub fn comparison(&self) -> Option<&'static str> {
        let theory = self.theory?;
        Some(if self.low > theory + ROUNDING_ERROR {
            "above theory"
        } else if self.high < theory - ROUNDING_ERROR {
            "below theory"
        } else if self.high - self.low >= 1.0 {
            // Such an interval does not even tell linear from quadratic growth.
            "undecided"
        } else {
            "as in theory"
        })
    }
}

/// Exponents that differ by less are considered equal. Rounding errors cause such differences, for
/// example for a count that is the same in all runs.
const ROUNDING_ERROR: f64 = 1e-9;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::format::{is_share, title};

    #[test]
    fn a_stored_metric_is_looked_up_in_the_table_and_opens_even_if_it_is_not_there() {
        let open = |name: &str| {
            let stored =
                json!({ "name": name, "unit": "", "about": "old words", "better": "less" });
            let metric: Metric = serde_json::from_value(stored.clone()).expect("it can be read");
            assert_eq!(json!(metric), stored);
            (title(&metric), is_share(&metric))
        };
        assert_eq!(open("unconfirmed_share"), ("transactions never confirmed".to_owned(), true));
        assert_eq!(open("hash_rate"), ("hash rate".to_owned(), false));
    }
}
