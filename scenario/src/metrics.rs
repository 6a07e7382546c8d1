//! The table of all metrics, with a part for each workload, and the figures of a run.
//!
//! Code refers to a metric by its variant. Its name is for files and users.
//!
//! The simulator, real networks and `synod load` each fill a [`RunLog`](crate::log::RunLog),
//! and all figures of chains are computed from it. A figure is a value, or the reason why the run
//! has none.
//!
//! # Adding a metric of chains
//!
//! 1. `metrics/chain.rs` gets a variant, with its name, title, unit, direction and definition.
//! 2. `measure/formulas.rs` gets its formula, which then holds for both backends.
//! 3. If the log lacks the data, fill it in `measure/simulated.rs` and in
//!    `lab/localnet/src/measure/figures.rs`. The transactions of a real run come from
//!    `lab/localnet/load/src/scenario/commits.rs`.
//! 4. A run with a switch has figures for each era. If the formula depends on the engine, add a
//!    line to `metrics/eras.rs`.
//!
//! Experiments, their reports and `sim run --json` then have the metric. A test writes its line in
//! the manual's reference; see `CONTRIBUTING.md`.

mod attack;
mod chain;
mod eras;
mod search;

use std::collections::BTreeMap;

use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};

pub use self::attack::AttackMetric;
pub use self::chain::ChainMetric;
pub use self::eras::{EraFigures, EraSpan};
pub use self::search::SearchMetric;

/// An entry of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetricSpec {
    /// The name in files, in lower case with underscores.
    pub name: &'static str,
    /// What reports call the metric.
    pub title: &'static str,
    /// The unit of its values.
    pub unit: Unit,
    /// Which values are better.
    pub better: Better,
    /// Its definition.
    pub about: &'static str,
}

/// The unit of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// A number of blocks.
    Blocks,
    /// Bytes.
    Bytes,
    /// Bytes per second.
    BytesPerSecond,
    /// US dollars.
    Dollars,
    /// A number from 0 to 1 that reports show as it is.
    Fraction,
    /// Joules.
    Joules,
    /// A count, or a ratio of counts.
    Number,
    /// Events per second.
    PerSecond,
    /// Seconds.
    Seconds,
    /// A part of a whole, which reports show in per cent.
    Share,
    /// Watt-hours.
    WattHours,
}

impl Unit {
    /// The unit in files. Plain numbers have an empty one.
    pub const fn symbol(self) -> &'static str {
        match self {
            Self::Blocks => "blocks",
            Self::Bytes => "B",
            Self::BytesPerSecond => "B/s",
            Self::Fraction | Self::Number | Self::Share => "",
            Self::Dollars => "$",
            Self::Joules => "J",
            Self::PerSecond => "1/s",
            Self::Seconds => "s",
            Self::WattHours => "Wh",
        }
    }
}

/// Which values of a metric are better.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Better {
    /// Smaller values.
    Less,
    /// Greater values.
    More,
    /// Neither: the metric is neutral.
    Neither,
}

impl Better {
    /// Whether greater values are better; `None` for a neutral metric.
    pub const fn is_more(self) -> Option<bool> {
        match self {
            Self::Less => Some(false),
            Self::More => Some(true),
            Self::Neither => None,
        }
    }

    /// Its name in files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Less => "less",
            Self::More => "more",
            Self::Neither => "neither",
        }
    }
}

/// A metric of any workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MetricId {
    /// A metric of attacks.
    Attack(AttackMetric),
    /// A metric of chains.
    Chain(ChainMetric),
    /// A metric of searches.
    Search(SearchMetric),
}

impl MetricId {
    /// The metric with a name from a file, if this program knows it. Chains and searches share the
    /// names of some latencies, whose entries differ only in their definitions. Such a name gives
    /// the metric of chains.
    pub fn parse(name: &str) -> Option<Self> {
        Self::all().find(|metric| metric.spec().name == name)
    }

    /// The metric's entry in the table.
    pub const fn spec(self) -> MetricSpec {
        match self {
            Self::Attack(metric) => metric.spec(),
            Self::Chain(metric) => metric.spec(),
            Self::Search(metric) => metric.spec(),
        }
    }

    fn all() -> impl Iterator<Item = Self> {
        let chains = ChainMetric::ALL.iter().copied().map(Self::Chain);
        let searches = SearchMetric::ALL.iter().copied().map(Self::Search);
        let attacks = AttackMetric::ALL.iter().copied().map(Self::Attack);
        chains.chain(searches).chain(attacks)
    }
}

impl From<AttackMetric> for MetricId {
    fn from(metric: AttackMetric) -> Self {
        Self::Attack(metric)
    }
}

impl From<ChainMetric> for MetricId {
    fn from(metric: ChainMetric) -> Self {
        Self::Chain(metric)
    }
}

impl From<SearchMetric> for MetricId {
    fn from(metric: SearchMetric) -> Self {
        Self::Search(metric)
    }
}

/// The value of a metric in a run, or the reason why it was not measured.
pub type Figure = Result<f64, &'static str>;

/// The reason of a run that has no time until safe, because the attacker keeps up with its chain.
pub const NEVER_SAFE: &str = "no number of confirmations stops the attacker";

/// The figures of a run. In JSON, they are two objects by the names of the metrics: `figures` has
/// the values, and `unmeasured` the reasons. A run with a switch also has the list `eras`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Figures {
    by_metric: BTreeMap<MetricId, Figure>,
    eras: Vec<EraFigures>,
}

impl Figures {
    /// The figure of a metric.
    pub fn get(&self, metric: impl Into<MetricId>) -> Figure {
        self.by_metric
            .get(&metric.into())
            .copied()
            .unwrap_or(Err("such runs do not have this metric"))
    }

    /// Sets the figure of a metric.
    pub fn set(&mut self, metric: impl Into<MetricId>, figure: Figure) {
        self.by_metric.insert(metric.into(), figure);
    }

    /// The values by the names of their metrics.
    pub fn values(&self) -> BTreeMap<&'static str, f64> {
        self.by_metric
            .iter()
            .filter_map(|(id, figure)| Some((id.spec().name, figure.ok()?)))
            .collect()
    }

    /// The reasons by the names of the metrics that were not measured.
    pub fn unmeasured(&self) -> BTreeMap<&'static str, &'static str> {
        self.by_metric
            .iter()
            .filter_map(|(id, figure)| Some((id.spec().name, figure.err()?)))
            .collect()
    }
}

impl<M: Into<MetricId>> FromIterator<(M, Figure)> for Figures {
    fn from_iter<I: IntoIterator<Item = (M, Figure)>>(figures: I) -> Self {
        let figures = figures.into_iter().map(|(metric, figure)| (metric.into(), figure));
        Self { by_metric: figures.collect(), eras: Vec::new() }
    }
}

impl Serialize for Figures {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(2 + usize::from(!self.eras.is_empty())))?;
        map.serialize_entry("figures", &self.values())?;
        map.serialize_entry("unmeasured", &self.unmeasured())?;
        if !self.eras.is_empty() {
            map.serialize_entry("eras", &self.eras)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use std::mem::discriminant;

    use serde_json::json;

    use super::*;

    #[test]
    fn a_name_gives_its_metric_or_one_that_differs_only_in_workload_and_definition() {
        for metric in MetricId::all() {
            let spec = metric.spec();
            let parsed = MetricId::parse(spec.name).expect("the name is known");
            assert_eq!(MetricSpec { about: spec.about, ..parsed.spec() }, spec);
            let is_same_workload = discriminant(&parsed) == discriminant(&metric);
            assert!(parsed == metric || !is_same_workload, "{} stands twice", spec.name);
        }
        assert_eq!(MetricId::parse("latency_of_a_later_release"), None);
    }

    #[test]
    fn json_has_a_reason_in_place_of_a_figure_that_was_not_measured() {
        let figures = Figures::from_iter([
            (ChainMetric::StaleRate, Ok(0.0)),
            (ChainMetric::RecoveryTime, Err("the run has no faults")),
        ]);
        let expected = json!({
            "figures": { "stale_rate": 0.0 },
            "unmeasured": { "recovery_time": "the run has no faults" },
        });
        assert_eq!(json!(figures), expected);
    }
}
