//! The TOML file that describes an experiment. Unknown fields are errors.
//!
//! An experiment runs a scenario (`[scenario]`), searches (`[search]`) or an attack (`[attack]`). A
//! scenario has the fields of a file for `synod sim run`, except those that the experiment sets,
//! such as its name and seed. The axes make a grid of cells, which differ in the fields that the
//! axes set. An axis has either `values`, which are written to its `fields`, or named `cases`, each
//! of which sets several fields.

mod axis;
mod chains;
pub(crate) mod claims;
mod precision;
mod published;
mod size;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub use synod_scenario::assumptions::Attacker;
use synod_scenario::energy::EnergyModel;
use synod_scenario::security::Security;
use synod_scenario::{TextPosition, input};
use synod_sim::model::Span;
use toml::{Table, Value};

pub use self::axis::{AxisConfig, Case, label};
pub(crate) use self::axis::{matches_rule, parse_label};
pub use self::chains::{PublishedEnergy, RealChain};
pub use self::claims::Claim;
use self::precision::FIRST_STAGE_MIN;
pub use self::precision::Precision;
pub use self::published::{Published, PublishedPoint};
pub(crate) use self::size::RUNS_MAX;
use crate::ExperimentError;
use crate::overrides::get;
use crate::summary::{Better, Metric};

/// An experiment: a grid of cells, each of which is run several times.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Experiment {
    /// A short name, which is part of directory names: at most 48 letters, digits, `-` and `_`.
    pub name: String,
    /// The question that the report answers, as its heading. By default, the name.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub question: String,
    /// A description in a sentence or two.
    #[serde(default)]
    pub about: String,
    /// What a reader must know to compare the cases, such as what is not counted. It is always
    /// shown, so it should state no result.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reading: String,
    /// The number of runs of each cell, each with another seed.
    #[serde(default = "default_repetitions")]
    pub repetitions: u32,
    /// Adds runs until the intervals of the `headline` metrics are this narrow, such as `"5 %"` of
    /// the mean to either side. `repetitions`, but at least ten, are the first stage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub precision: Option<Precision>,
    /// The seed of each cell's first run. The next runs use the following numbers, so all cells
    /// have the same seeds.
    #[serde(default = "default_first_seed")]
    pub first_seed: u64,
    /// The time before the measurement window. `warm-up`, `duration` and `settle` are for scenarios
    /// only, and axes can set them like a scenario's fields.
    #[serde(default)]
    pub warm_up: Span,
    /// Whether the load rises to `load.rate` in eight steps during the warm-up. A heavy load that
    /// begins at once on cold connections can leave a backlog. The search of `[knee]` has no ramp.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ramp: bool,
    /// The length of the measurement window. A scenario needs it, unless `blocks` is set.
    #[serde(default)]
    pub duration: Span,
    /// The time after the measurement window, in which transactions from the window can still be
    /// committed.
    #[serde(default)]
    pub settle: Span,
    /// Instead of `duration`: the window lasts this many block times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocks: Option<u32>,
    /// Shortens the window of a cell with a high load to the time in which this many transactions
    /// are due, but not below the warm-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub payments_max: Option<u32>,
    /// Lengthens the warm-up, the window and the time after it where blocks become final in epochs,
    /// so that the window holds whole ones. A window that an axis sets by its values stays.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub whole_epochs: bool,
    /// Lengthens the warm-up, the window and the time after it where blocks are never final, so
    /// that the window holds at least this many block times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocks_min: Option<u32>,
    /// The probability that a confidence interval misses the true value: 0.05 for intervals of
    /// 95 %.
    #[serde(default = "default_doubt")]
    pub doubt: f64,
    /// The attacker that transactions must be safe from.
    #[serde(default)]
    pub attacker: Attacker,
    /// The energy of mining, processors and traffic.
    #[serde(default)]
    pub energy: EnergyModel,
    /// The prices from which the cost of a year follows. Axes can set its fields, such as
    /// `security.capital`. If left out, there are no figures in dollars.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<Security>,
    /// Finds the highest rate that each cell sustains, and measures the cell at a share of it. If
    /// left out, a cell is measured at the rate of its scenario.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub knee: Option<Knee>,
    /// The axis whose values compete. By default, the first axis with several values that are not
    /// numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compare: Option<String>,
    /// The metrics that the experiment is about. By default, the first three for which more or less
    /// is better.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub headline: Vec<String>,
    /// The metrics of the main figure, which has a panel for each and a row for each compared
    /// value. By default, those of the headline; but with up to six compared values, the first of
    /// `plots` is the main figure.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub panels: Vec<String>,
    /// Labels on the compared axis. They come first in the table, and `fit-costs` finds where they
    /// change their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub featured: Vec<String>,
    /// Whether the report has the fixed and the marginal traffic of a node. It needs an axis
    /// of `load.rate`, and a line needs three loads.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fit_costs: bool,
    /// The further figures of the report, such as `"stale_rate by peers"`, or
    /// `"latency_p50 against payments_per_second"`. By default, those of the headline metrics.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plots: Vec<String>,
    /// Whether the report shows which messages a median and a slow commit have waited for, in the
    /// first simulated run of each cell. It needs at most 64 nodes, and an engine whose blocks are
    /// final at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub explain: bool,
    /// Whether the report shows throughput and latency second by second, with the faults marked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub timeline: bool,
    /// Values of metrics. The report says where along the last numeric axis each is crossed.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub thresholds: BTreeMap<String, f64>,
    /// The metrics to show in tables and plots, in this order. If left out, all are shown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub show: Vec<String>,
    /// The fields of the scenario that all cells have in common.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub scenario: Table,
    /// The fields of the searches that all cells have in common.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    #[schemars(with = "crate::search::SearchConfig")]
    pub search: Table,
    /// The fields of the attack that all cells have in common.
    #[serde(default, skip_serializing_if = "Table::is_empty")]
    #[schemars(with = "crate::attack::AttackConfig")]
    pub attack: Table,
    /// The axes of the grid. The last one changes fastest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub axes: Vec<AxisConfig>,
    /// Rules for cells to leave out. A rule maps names of axes to values. It applies to the cells
    /// that have one of the listed values on every axis that the rule names. A value such as
    /// `"> 128"` stands for all greater numbers, and `"< 128"` for all smaller ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<BTreeMap<String, serde_json::Value>>")]
    pub skip: Vec<BTreeMap<String, Vec<Value>>>,
    /// The sentences that answer the question. Without them, a report has no prose.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub claims: Vec<Claim>,
    /// Figures that others have measured. The report compares the results with them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<Published>,
    /// The real chains that cases stand for. The report then opens with these side by side, and
    /// ranks none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub chains: Vec<RealChain>,
}

/// The search for a cell's capacity: the highest rate of transactions that it sustains.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct Knee {
    /// The rate at which the cell is measured, as a share of its capacity.
    pub share: f64,
    /// A rate is sustained if its transactions have a steady wait of at most this time. By default
    /// five times the wait at a low load, which is an eighth to a quarter of that rate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wait_max: Option<Span>,
    /// Instead of `wait-max`: a rate is sustained if this share of the transactions is committed
    /// within the measurement window. The capacity then depends on the window's length.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub committed: Option<f64>,
    /// The relative precision: the search ends when the lowest rate that was not sustained is at
    /// most this share higher than the highest rate that was.
    pub precision: f64,
}

impl Default for Knee {
    /// At 0.7 of the knee, the queue of a server with random arrivals is still short: 2.3 requests
    /// on average for M/M/1.
    fn default() -> Self {
        Self { share: 0.7, wait_max: None, committed: None, precision: 0.1 }
    }
}

/// A section of an experiment file that describes a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    Attack,
    Scenario,
    Search,
}

impl Section {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Attack => "attack",
            Self::Scenario => "scenario",
            Self::Search => "search",
        }
    }
}

impl Experiment {
    /// The JSON Schema of the file, from which the manual's reference is written.
    pub fn schema() -> serde_json::Value {
        schemars::schema_for!(Self).to_value()
    }

    /// Parses and checks the text of an experiment. Errors name the line.
    pub fn parse(text: &str) -> Result<Self, ExperimentError> {
        input::check_nesting(text).map_err(|error| ExperimentError::Syntax {
            place: error.place(),
            message: error.unplaced().to_string(),
        })?;
        let experiment: Self = toml::from_str(text).map_err(|error| {
            let place = error.span().map(|span| TextPosition::of(text, span.start));
            ExperimentError::Syntax { message: error.message().to_owned(), place }
        })?;
        experiment.check().map_err(|error| error.located(text))?;
        Ok(experiment)
    }

    /// The text of the experiment, with all defaults. [`Experiment::parse`] reads it back.
    pub fn to_toml(&self) -> String {
        toml::to_string(self).expect("an experiment can be written as TOML")
    }

    /// The number of runs that every cell has. With a `precision`, a cell can have more.
    pub fn first_stage(&self) -> u32 {
        self.precision.map_or(self.repetitions, |_| self.repetitions.max(FIRST_STAGE_MIN))
    }

    /// The seeds of a cell with this many runs.
    pub fn seeds(&self, runs: u32) -> impl Iterator<Item = u64> + use<> {
        self.first_seed..self.first_seed + u64::from(runs)
    }

    /// The names of the metrics that it is about.
    pub(crate) fn headline_among(&self, metrics: &[Metric]) -> Vec<String> {
        if !self.headline.is_empty() {
            return self.headline.clone();
        }
        let shown =
            self.show.iter().filter_map(|name| metrics.iter().find(|metric| metric.name == *name));
        let candidates = shown.chain(metrics.iter().filter(|_| self.show.is_empty()));
        candidates
            .filter(|metric| metric.better != Better::Neither)
            .take(3)
            .map(|metric| metric.name.clone())
            .collect()
    }

    /// The section that describes the workload.
    pub(crate) fn section(&self) -> Section {
        if !self.attack.is_empty() {
            Section::Attack
        } else if !self.search.is_empty() {
            Section::Search
        } else {
            Section::Scenario
        }
    }

    /// The fields of that section, which all cells have in common.
    pub(crate) fn common_fields(&self) -> &Table {
        match self.section() {
            Section::Attack => &self.attack,
            Section::Scenario => &self.scenario,
            Section::Search => &self.search,
        }
    }

    /// Whether the scenario of any cell has searches.
    pub(crate) fn has_searches(&self) -> bool {
        let is_set = self.scenario.contains_key("searches") || self.is_varied("searches");
        self.section() == Section::Scenario && is_set
    }

    /// Whether the scenario of any cell may have a chain.
    pub(crate) fn has_chain(&self) -> bool {
        let path = "chain.enabled";
        get(&self.scenario, path) != Some(&Value::Boolean(false)) || self.is_varied(path)
    }

    /// Whether any cell has prices.
    pub(crate) fn has_security(&self) -> bool {
        self.security.is_some() || self.is_varied("security")
    }

    /// Whether an axis sets the field at this path, or one within it.
    fn is_varied(&self, path: &str) -> bool {
        self.axes.iter().any(|axis| {
            axis.fields.iter().any(|field| field.starts_with(path))
                || axis.cases.iter().any(|case| get(&case.set, path).is_some())
        })
    }

    /// Checks that the metrics which the experiment names are among those that are measured.
    pub fn check_metrics(&self, measured: &[Metric]) -> Result<(), ExperimentError> {
        let names: Vec<&str> = measured.iter().map(|metric| metric.name.as_str()).collect();
        let plotted = self.plots.iter().filter_map(|plot| plot.split(" by ").next());
        let plotted =
            plotted.flat_map(|plot| plot.splitn(2, " against ")).map(|name| ("plots", name));
        let claims = self.parsed_claims();
        let claimed = claims.iter().flat_map(claims::ParsedClaim::values);
        let headline = self.headline.iter().map(|name| ("headline", name.as_str()));
        let mut named = headline
            .chain(self.panels.iter().map(|name| ("panels", name.as_str())))
            .chain(self.thresholds.keys().map(|name| ("thresholds", name.as_str())))
            .chain(self.published.iter().map(|it| ("published", it.metric.as_str())))
            .chain(self.claims.iter().map(|claim| ("claims", claim.metric.as_str())))
            .chain(claimed.map(|value| ("claims", value.metric.as_str())))
            .chain(plotted);
        match named.find(|(_, name)| !names.contains(name)) {
            Some((field, name)) => {
                invalid(field, format!("one of the metrics {}", names.join(", ")), name)
            }
            None => Ok(()),
        }
    }

    /// Checks everything except the scenarios of the cells.
    fn check(&self) -> Result<(), ExperimentError> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        if self.name.is_empty()
            || self.name.len() > NAME_BYTES_MAX
            || !self.name.chars().all(is_plain)
        {
            return invalid(
                "name",
                format!("1 to {NAME_BYTES_MAX} letters, digits, - and _"),
                &self.name,
            );
        }
        if !(1..=REPETITIONS_MAX).contains(&self.repetitions) {
            return invalid(
                "repetitions",
                format!("from 1 to {REPETITIONS_MAX}"),
                self.repetitions,
            );
        }
        if self.first_seed.checked_add(u64::from(REPETITIONS_MAX)).is_none() {
            return invalid(
                "first-seed",
                "a number that leaves room for the next seeds",
                self.first_seed,
            );
        }
        let sections = [&self.scenario, &self.search, &self.attack]
            .iter()
            .filter(|table| !table.is_empty())
            .count();
        if sections != 1 {
            let got = if sections == 0 { "none" } else { "several" };
            return invalid("scenario", "one of [scenario], [search] and [attack]", got);
        }
        let spans =
            [("warm-up", self.warm_up), ("duration", self.duration), ("settle", self.settle)];
        if self.scenario.is_empty() {
            if let Some((field, span)) = spans.into_iter().find(|(_, span)| *span != Span::ZERO) {
                return invalid(field, "no such field without a [scenario]", span);
            }
        } else if self.duration == Span::ZERO && self.blocks.is_none() {
            return invalid("duration", "more than 0", self.duration);
        }
        if self.timeline && !self.scenario.contains_key("load") && !self.is_varied("load") {
            return invalid("timeline", "no such field without a [scenario.load]", "one");
        }
        if self.ramp && (self.scenario.is_empty() || self.knee.is_some()) {
            return invalid("ramp", "no such field with [knee], [search] or [attack]", "one");
        }
        if self.payments_max == Some(0) {
            return invalid("payments-max", "at least 1", 0);
        }
        if !(self.doubt > 0.0 && self.doubt < 1.0) {
            return invalid("doubt", "a probability between 0 and 1, such as 0.05", self.doubt);
        }
        if !(self.attacker.share > 0.0 && self.attacker.share < 1.0) {
            return invalid("attacker.share", "a share between 0 and 1", self.attacker.share);
        }
        if !(self.attacker.risk > 0.0 && self.attacker.risk < 1.0) {
            return invalid("attacker.risk", "a probability between 0 and 1", self.attacker.risk);
        }
        for (field, got, ..) in self.energy.assumptions() {
            if !(got.is_finite() && got >= 0.0) {
                return invalid(format!("energy.{field}"), "a number of at least 0", got);
            }
        }
        self.check_security()?;
        self.check_knee()?;
        let set_by_experiment = ["name", "seed", "stop", "checks", "outputs"];
        if let Some(reserved) =
            set_by_experiment.into_iter().find(|name| self.scenario.contains_key(*name))
        {
            return invalid(
                format!("scenario.{reserved}"),
                "no such field, because the experiment sets it",
                "one",
            );
        }
        self.check_size()?;
        self.check_axes()?;
        self.check_skips()?;
        self.check_chains()?;
        self.check_published()
    }

    fn check_security(&self) -> Result<(), ExperimentError> {
        if self.scenario.contains_key("security") {
            return invalid("scenario.security", "the table [security] at the top level", "one");
        }
        if !self.has_security() {
            return Ok(());
        }
        if self.scenario.is_empty() || !self.has_chain() {
            return invalid("security", "no such table without a [scenario] with a chain", "one");
        }
        if let Some(rate) = self.energy.hash_rate {
            let expected = "no such field beside [security], from which the hash rate follows";
            return invalid("energy.hash-rate", expected, format!("{rate:e}"));
        }
        let checked = self.security.unwrap_or_default().check();
        checked
            .or_else(|(field, expected, got)| invalid(format!("security.{field}"), expected, got))
    }

    fn check_knee(&self) -> Result<(), ExperimentError> {
        let Some(knee) = self.knee else { return Ok(()) };
        if self.scenario.is_empty() {
            return invalid("knee", "no such field without a [scenario]", "one");
        }
        if !(knee.share > 0.0 && knee.share <= 1.0) {
            return invalid("knee.share", "a share above 0 and at most 1, such as 0.7", knee.share);
        }
        if let Some(share) = knee.committed.filter(|share| !(*share > 0.0 && *share < 1.0)) {
            return invalid("knee.committed", "a share between 0 and 1, such as 0.95", share);
        }
        if let Some(wait) = knee.wait_max {
            if knee.committed.is_some() {
                return invalid("knee.wait-max", "no such field beside `committed`", wait);
            }
            if wait.nanos() == 0 {
                return invalid("knee.wait-max", "a time above 0, such as 2 s", wait);
            }
        }
        if !(PRECISION_MIN..=1.0).contains(&knee.precision) {
            return invalid("knee.precision", format!("from {PRECISION_MIN} to 1"), knee.precision);
        }
        Ok(())
    }
}

fn invalid(
    field: impl Into<String>,
    expected: impl Into<String>,
    got: impl ToString,
) -> Result<(), ExperimentError> {
    Err(ExperimentError::invalid_field(field, expected, got))
}

/// The maximum length of an experiment's name, in bytes. A directory gets this name.
const NAME_BYTES_MAX: usize = 48;
/// The maximum number of runs of a cell. More would hardly narrow its confidence intervals.
const REPETITIONS_MAX: u32 = 10_000;
/// The finest precision of a knee, which is far below its random variation.
const PRECISION_MIN: f64 = 0.001;

const fn default_repetitions() -> u32 {
    5
}

const fn default_first_seed() -> u64 {
    1
}

const fn default_doubt() -> f64 {
    0.05
}
