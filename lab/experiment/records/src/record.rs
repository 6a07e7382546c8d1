//! The measurements and the cost of a run, or its failure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use synod_machine::MessageCount;
use synod_scenario::ScenarioPlan;
use synod_scenario::log::{NodeCosts, RunLog, Saturation};
use synod_scenario::measure::waits::Explanation;
use synod_scenario::metrics::{ChainMetric, Figures, MetricId};

use crate::payments::ClientRecord;
use crate::timeline::Timeline;

/// The measurements of a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The cell's label on each axis.
    pub cell: Vec<String>,
    /// The seed.
    pub seed: u64,
    /// The values of the metrics that were measured, by name.
    pub figures: BTreeMap<String, f64>,
    /// Why the others were not measured, by name. Records of early releases give no reasons.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unmeasured: BTreeMap<String, String>,
    /// With real nodes: the figures of the simulator for the same cell and seed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub simulated: BTreeMap<String, f64>,
    /// The messages sent in the measurement window, by kind.
    pub sent: BTreeMap<String, SentMessages>,
    /// The transactions of the measurement window: the time at which a node acknowledged the
    /// transaction, and the time from then until it was committed, or `None` if it was not
    /// committed. Both are in seconds.
    pub payments: Vec<(f64, Option<f64>)>,
    /// The same transactions as their clients saw them. Records of early releases have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<ClientRecord>,
    /// The costs of each node of a chain. Records of early releases have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeCosts>,
    /// The rates that the search for the knee has tried, each with the clients' median latency in
    /// seconds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub curve: Vec<(f64, f64)>,
    /// The same rates, each with the transactions per second that the network carried.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub carried: Vec<(f64, f64)>,
    /// The highest rate whose wait neither settled nor reached its limit in the longest run that
    /// the search may make. The capacity may be that high.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undecided_rate: Option<f64>,
    /// What was saturated within the window. Attacks, searches and early releases do not have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saturation: Option<Saturation>,
    /// The same at the lowest rate above the knee that its search has tried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub knee_saturation: Option<Saturation>,
    /// The limit on the wait, in seconds, at the lowest rate that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub knee_wait_max: Option<f64>,
    /// What transactions waited for, if the experiment has `explain`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub explanations: Vec<Explanation>,
    /// Throughput and latency over time, if the experiment has `timeline`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeline: Option<Timeline>,
    /// The digest of all that determines the run. A record gets it from the folder in which it is
    /// saved; those of early releases have none.
    #[serde(skip)]
    pub digest: Option<String>,
}

impl RunRecord {
    /// A record with these figures and messages, and nothing else.
    pub fn new(figures: &Figures, sent: &BTreeMap<String, MessageCount>) -> Self {
        let mut record = Self::default();
        for (name, value) in figures.values() {
            record.figures.insert(name.to_owned(), value);
        }
        for (name, reason) in figures.unmeasured() {
            record.unmeasured.insert(name.to_owned(), reason.to_owned());
        }
        for (kind, &MessageCount { messages, bytes }) in sent {
            record.sent.insert(kind.clone(), SentMessages { messages, bytes });
        }
        record
    }

    /// Adds the transactions and the nodes of a scenario's run, and what was saturated.
    pub fn add_details(&mut self, log: &RunLog, plan: &ScenarioPlan) {
        let payments = log.payments().into_iter();
        (self.payments, self.clients) =
            payments.map(|(it, tx)| ((it.at, it.took), ClientRecord::of(tx))).unzip();
        self.nodes = log.node_costs(plan);
        self.saturation.clone_from(&log.saturation);
    }

    /// The value of a metric of the table, if it was measured.
    pub fn figure(&self, id: impl Into<MetricId>) -> Option<f64> {
        self.figures.get(id.into().spec().name).copied()
    }

    /// The lowest rate that failed in the search for the knee, or else the highest that stayed
    /// undecided. The capacity lies between the knee and this rate.
    pub fn knee_high(&self) -> Option<f64> {
        let open = self.undecided_rate.or(self.figure(ChainMetric::Knee))?;
        let tried = self.carried.iter().chain(&self.curve).map(|(rate, _)| *rate);
        tried.filter(|rate| *rate > open).reduce(f64::min).or(self.undecided_rate)
    }
}

/// The messages of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentMessages {
    /// The number of messages.
    pub messages: u64,
    /// Their total size in bytes.
    pub bytes: u64,
}

/// The computing time of a run. It is stored apart from the measurements, because it varies even
/// between runs of the same cell with the same seed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RunCost {
    /// The name of the computer.
    #[serde(default)]
    pub machine: String,
    /// Wall time, in seconds.
    pub wall_seconds: f64,
    /// Processor time, in seconds.
    pub cpu_seconds: f64,
}

/// The outcome of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(clippy::large_enum_variant, reason = "nearly all outcomes are records")]
pub enum RunOutcome {
    /// The run was completed.
    Done {
        /// The measurements.
        record: RunRecord,
        /// The computing time.
        cost: RunCost,
    },
    /// The run failed.
    Failed(RunFailure),
}

/// A failed run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFailure {
    /// The cell's label on each axis.
    pub cell: Vec<String>,
    /// The seed.
    pub seed: u64,
    /// The reason for the failure.
    pub reason: String,
}
