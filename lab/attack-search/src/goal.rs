//! What an attacker wants, and the network in which it tries by default.

use std::str::FromStr;
use std::time::Duration;

use serde::Serialize;
use synod_consensus::engine::{self, About, BlockRoute, Makers};
use synod_scenario::Scenario;

use crate::SearchError;

/// What an attacker wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Goal {
    /// Two conflicting blocks that are final at honest nodes.
    Safety,
    /// No more final blocks, although the network has healed.
    Liveness,
    /// A high median latency for the clients of honest nodes.
    Latency,
    /// Few committed transactions per second.
    Throughput,
    /// A small share of the blocks for the honest validators.
    Fairness,
}

impl Goal {
    /// All goals.
    pub const ALL: [Self; 5] =
        [Self::Safety, Self::Liveness, Self::Latency, Self::Throughput, Self::Fairness];

    /// Its name in commands.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Safety => "safety",
            Self::Liveness => "liveness",
            Self::Latency => "latency",
            Self::Throughput => "throughput",
            Self::Fairness => "fairness",
        }
    }

    /// Whether it is a property that a run has or breaks. The others are matters of degree.
    pub const fn is_property(self) -> bool {
        matches!(self, Self::Safety | Self::Liveness)
    }

    /// What its values measure.
    pub const fn figure(self) -> &'static str {
        match self {
            Self::Safety => "share of runs that fork",
            Self::Liveness => "share of runs that stall",
            Self::Latency => "median latency",
            Self::Throughput => "throughput",
            Self::Fairness => "honest validators' share of the blocks",
        }
    }

    /// A value with its unit.
    pub fn show(self, value: f64) -> String {
        match self {
            Self::Safety | Self::Liveness | Self::Fairness => format!("{:.0} %", 100.0 * value),
            Self::Latency => crate::explain::seconds(value),
            Self::Throughput if value < 100.0 => format!("{value:.1} tx/s"),
            Self::Throughput => format!("{value:.0} tx/s"),
        }
    }
}

impl FromStr for Goal {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let names = || Self::ALL.map(Self::name).join(", ");
        let found = Self::ALL.into_iter().find(|goal| goal.name() == name);
        found.ok_or_else(|| format!("unknown goal `{name}`; expected one of: {}", names()))
    }
}

/// The default network of a goal, in which all nodes are validators. Its links, and for latency its
/// load, are those of `synod compare adversaries`.
pub fn network(goal: Goal, engine: &str, nodes: u32) -> Result<Scenario, SearchError> {
    let with_validators = || engine::all().filter(|about| about.makers() == Makers::Validators);
    let Some(about) = with_validators().find(|about| about.name == engine) else {
        let names = Vec::from_iter(with_validators().map(|about| about.name)).join(", ");
        return Err(SearchError::Unsuitable(format!(
            "the search needs an engine with validators, and `{engine}` is none; use one of: \
             {names}"
        )));
    };
    let parse = |slowdown: u64| {
        let text = text_of(goal, about, nodes, slowdown);
        Scenario::parse(&text).map_err(|error| SearchError::from(error.unplaced()))
    };
    // Where blocks come at a pace, a run is longer, with as many transactions.
    let scenario = parse(1)?;
    let chain = scenario.chain()?;
    let confirmed = match chain.rule().time_to_finality() {
        _ if chain.about().is_final() => Duration::ZERO,
        Some(time) => time,
        None => chain.block_time() * scenario.confirmations as u32,
    };
    parse((confirmed.as_secs() / SECONDS_TO_CONFIRM).max(1))
}

/// The default runs are long enough for an engine that confirms a transaction in this time.
const SECONDS_TO_CONFIRM: u64 = 3;

fn text_of(goal: Goal, about: &About, nodes: u32, slowdown: u64) -> String {
    let engine = about.name;
    let (seconds, rate, further) = match goal {
        // A run ends soon after its last move.
        Goal::Safety | Goal::Liveness => (60, 5.0, "chain.coins = 8".to_owned()),
        Goal::Latency => (40, 10.0, "chain.coins = 50\nchain.payments = 'gossip'".to_owned()),
        // Without a limit, the network would catch up after any pause. The load fills half of the
        // leader's uplink, or of three uplinks if each validator spreads its own transactions.
        Goal::Throughput => {
            let is_spread = about.block_route() == BlockRoute::Derived;
            let megabits = 16 * u64::from(nodes.max(2) - 1);
            let sizes = "load.bundle = 200\nload.transaction-bytes = 512";
            let rate = if is_spread { 6_000.0 } else { 2_000.0 };
            (25, rate, format!("{sizes}\nlinks.upload = '{megabits} Mbit/s'"))
        }
        // A proposal without transactions makes no block, so nearly each must have some.
        Goal::Fairness => (20, 30.0, "chain.coins = 75".to_owned()),
    };
    format!(
        "name = 'attack'
        peers = {nodes}
        topology.kind = 'complete'
        links.delay = {{ kind = 'log-normal', median = '50 ms', sigma = 0.4 }}
        chain.engine = {{ kind = '{engine}', validators = {nodes} }}
        chain.block-time = '2 s'
        load.rate = {:?}
        stop.time = '{} s'
        {further}",
        rate / slowdown as f64,
        seconds * slowdown,
    )
}
