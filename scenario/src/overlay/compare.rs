//! Compares all overlays and search protocols under the same workload: the same links, items,
//! copies, queries and churn.
//!
//! A query is for an item by its exact name, from an online peer that does not have the item. Which
//! peers hold the items and which queries they send does not depend on the protocol, nor do
//! timeouts and the number of replicas (`settings.rs`). Peer 0 stays online, and the next peers are
//! the servers of an index, which send no queries in any run. Before the queries begin, peers join,
//! superpeers are elected, and holders publish their records (`scenario.rs`).

mod scenario;
mod settings;
mod short;

use std::time::Duration;

use synod_dht::OverlayKind;
use synod_machine::Time;
use synod_sim::model::{Churn, ModelError};
use synod_sim::{RunStatus, World};

pub(crate) use self::scenario::{plan, scenario};
pub use self::settings::ComparisonSettings;
pub use self::short::ShortComparison;
use crate::config::{COPIES_MAX, PEERS_MAX, SEARCHES_MAX, SearchesConfig};
use crate::drive::EVENTS_PER_REPORT;
use crate::log::searches::{Comparison, ComparisonFigures};
use crate::measure::SearchMeter;
use crate::{ScenarioPlan, Trial};

/// The parameters of a comparison run.
#[derive(Clone, Debug)]
pub struct ComparisonConfig {
    /// Churn. Without it, all peers stay online. Peer 0 stays online in any case.
    pub churn: Option<Churn>,
    /// The number of copies of all items. Two copies of one item at the same peer count as one.
    pub copies: usize,
    /// The fraction of peers that share nothing.
    pub free_riders: f64,
    /// The overlay or search protocol.
    pub mode: OverlayKind,
    /// The number of peers.
    pub peers: u32,
    /// The exponent of Zipf's law for the popularity of items, for queries and for copies; 0 is
    /// uniform.
    pub popularity: f64,
    /// The number of queries, spread evenly over [`SPAN`].
    pub queries: u32,
    /// The seed of all random choices.
    pub seed: u64,
    /// The number of different items.
    pub things: usize,
}

/// The duration of the queries and of the measurement. It is an hour, because within that time a
/// Kademlia node refreshes each bucket and republishes each entry (Maymounkov and Mazières 2002,
/// sections 2.3 and 2.5). Only the interval at which a node publishes its own entries again is
/// longer: 22 hours, where the paper has 24.
pub const SPAN: Duration = Duration::from_secs(3_600);
/// Most of Kademlia's maintenance is a lookup that each node repeats after this many rounds. Its
/// traffic is therefore measured over whole cycles.
pub const KADEMLIA_CYCLE_ROUNDS: u32 = 32;
/// The minimum number of peers for a random graph of degree 4.
pub const PEERS_MIN: u32 = 8;

impl ComparisonConfig {
    /// The content of a scenario's searches: two copies per peer, one item per ten peers, two
    /// thirds free riders, and Zipf's law with exponent 1. There is no churn.
    pub fn new(mode: OverlayKind, peers: u32, queries: u32, seed: u64) -> Self {
        let usual = SearchesConfig::default();
        let (things, copies) = usual.amounts(peers);
        let SearchesConfig { free_riders, popularity, .. } = usual;
        Self { churn: None, copies, free_riders, mode, peers, popularity, queries, seed, things }
    }

    /// Checks the parameters. The error names the first invalid one and the expected values.
    pub fn check(&self) -> Result<(), ModelError> {
        let invalid = |field: &str, expected: &str, got: String| {
            Err(ModelError::Value { field: field.to_owned(), expected: expected.to_owned(), got })
        };
        if self.peers < PEERS_MIN {
            return invalid("peers", "8 or more", self.peers.to_string());
        }
        if self.queries == 0 {
            return invalid("queries", "1 or more", self.queries.to_string());
        }
        for (field, got, max) in [
            ("peers", self.peers as usize, PEERS_MAX as usize),
            ("queries", self.queries as usize, SEARCHES_MAX as usize),
            ("copies", self.copies, COPIES_MAX),
        ] {
            if got > max {
                return invalid(field, &format!("at most {max}"), got.to_string());
            }
        }
        if self.things == 0 {
            return invalid("things", "1 or more", self.things.to_string());
        }
        if self.copies < self.things {
            return invalid("copies", "at least as many as things", self.copies.to_string());
        }
        if !(0.0..1.0).contains(&self.free_riders) {
            return invalid(
                "free_riders",
                "a fraction from 0 to below 1",
                self.free_riders.to_string(),
            );
        }
        if !(self.popularity.is_finite() && self.popularity >= 0.0) {
            return invalid("popularity", "an exponent of 0 or more", self.popularity.to_string());
        }
        self.churn.as_ref().map_or(Ok(()), Churn::check)
    }
}

/// Runs a comparison. Panics if the parameters do not pass [`ComparisonConfig::check`].
pub fn measure(config: &ComparisonConfig) -> ComparisonFigures {
    measure_unless(config, || false).expect("nothing stops the comparison")
}

/// Runs a comparison as [`measure`] does. Returns `None` if `is_stopped` returned true before the
/// end.
pub fn measure_unless(
    config: &ComparisonConfig,
    is_stopped: impl Fn() -> bool,
) -> Option<ComparisonFigures> {
    measure_with(config, ComparisonSettings::default(), is_stopped)
}

/// Runs a comparison as [`measure_unless`] does, with these settings, which must pass
/// [`ComparisonSettings::check`].
pub fn measure_with(
    config: &ComparisonConfig,
    settings: ComparisonSettings,
    is_stopped: impl Fn() -> bool,
) -> Option<ComparisonFigures> {
    run(config, settings, &is_stopped).map(|comparison| comparison.figures)
}

/// Runs a comparison as [`measure_with`] does, and returns all results.
pub fn run(
    config: &ComparisonConfig,
    settings: ComparisonSettings,
    is_stopped: &dyn Fn() -> bool,
) -> Option<Comparison> {
    let checked = config.check().and(settings.check(config.peers));
    assert_eq!(checked, Ok(()), "the parameters must be valid");
    let plan = plan(&scenario(config, settings), config.churn.as_ref(), settings.stable_servers);
    finish(&mut prepare(plan, is_stopped)?, is_stopped)
}

/// Runs a plan until its first search is next. Returns `None` if it was stopped.
pub(crate) fn prepare(plan: ScenarioPlan, is_stopped: &dyn Fn() -> bool) -> Option<World<Trial>> {
    let searches = plan.overlays.as_ref().and_then(|overlays| overlays.searches.as_ref());
    let from = searches.expect("the plan has searches").from;
    let mut world = Trial::world(plan);
    run_until(&mut world, from - Duration::from_nanos(1), is_stopped)?;
    Some(world)
}

/// Runs the rest of the plan, and measures it. Returns `None` if it was stopped.
pub(crate) fn finish(
    world: &mut World<Trial>,
    is_stopped: &dyn Fn() -> bool,
) -> Option<Comparison> {
    let mut meter =
        SearchMeter::new(world.net().now(), world.experiment().scenario_plan().stop.time);
    meter.sample(world.net());
    while let Some(at) = meter.next_sample() {
        run_until(world, at, is_stopped)?;
        meter.sample(world.net());
    }
    meter.finish(world)
}

fn run_until(world: &mut World<Trial>, until: Time, is_stopped: &dyn Fn() -> bool) -> Option<()> {
    while !is_stopped() {
        if world.run(until, EVENTS_PER_REPORT) != RunStatus::Paused {
            return Some(());
        }
    }
    None
}

#[cfg(test)]
mod tests;
