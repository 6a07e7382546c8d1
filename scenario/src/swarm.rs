//! Swarm tests: each seed generates a small network with faults, and the oracles check its run.
//!
//! A seed determines a [`Scenario`], the scenario determines a plan, and the plan runs under the
//! [oracles](crate::oracle). A [`SwarmTest`] runs the seeds of a consensus engine or of an overlay.

mod faults;
mod fixed;
mod other;
pub(crate) mod overlay;
mod pbft;
mod pos;
mod pow;
mod replacements;
mod runner;
mod switches;
mod trees;
pub(crate) mod validators;

use std::fmt;
use std::ops::RangeInclusive;

use synod_consensus::engine::{EngineType, Makers};

use self::fixed::Fixed;
pub use self::runner::{SeedRun, SwarmTest};
use crate::config::{GossipConfig, Scenario};
use crate::oracle::{RunReport, run_with_budget};
use crate::{ScenarioError, ScenarioPlan};

/// The events after which a quick swarm cuts a run short. Half of all runs have fewer than 20,000.
/// A few have fifty times as many, because on fast links each transaction gets rounds of its own,
/// and would take most of a swarm's time to repeat the same steps.
pub const EVENT_BUDGET: u64 = 170_000;

/// One of this many seeds signs with ed25519, unless that would take fifty times as long: with more
/// than [`REAL_SIGNATURES_PEERS_MAX`] nodes, or with nodes that share no decoded transactions.
const SEEDS_PER_REAL_SIGNATURES: u64 = 16;
const REAL_SIGNATURES_PEERS_MAX: u32 = 7;

/// The consensus engine that a swarm test runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Swarm(&'static str);

impl Swarm {
    /// The swarm of the engine with this name. Its seeds panic unless the program has that engine.
    pub const fn of(name: &'static str) -> Self {
        Self(name)
    }

    /// The built-in engines, in alphabetical order.
    pub fn built_in() -> Vec<Self> {
        let engines = EngineType::built_in().iter();
        let mut swarms = Vec::from_iter(engines.map(|engine| Self(engine.about().name)));
        swarms.sort();
        swarms
    }

    /// The swarm of the program's engine with this name.
    pub fn named(name: &str) -> Option<Self> {
        EngineType::find(name).map(|engine| Self(engine.about().name))
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        self.0
    }

    /// Generates the scenario that the swarm runs for a seed: that of [`scenario`](Self::scenario),
    /// for some seeds with a light client, real signatures or switches of the consensus, and with
    /// this kind of gossip or else a random one.
    pub fn varied_scenario(self, seed: u64, gossip: Option<&GossipConfig>) -> Scenario {
        switches::add(vary(self.scenario(seed), gossip), None, Fixed::NOTHING)
    }

    /// Generates a scenario of full nodes with plain gossip.
    pub fn scenario(self, seed: u64) -> Scenario {
        self.draw_with(seed, Fixed::NOTHING).expect("only given parameters can be wrong")
    }

    /// The sizes that [`SwarmTest::with_nodes`] takes, up to the largest that a seed draws.
    pub fn sizes(self) -> RangeInclusive<u32> {
        let about = synod_consensus::engine::find(self.name());
        if about.is_some_and(|about| about.is_final()) { 4..=40 } else { 4..=24 }
    }

    fn draw_with(self, seed: u64, fixed: Fixed) -> Result<Scenario, ScenarioError> {
        let engine = EngineType::find(self.0).expect("the program has added the engine");
        match engine.makers() {
            Makers::Miners => fixed.set_params(pow::draw(seed, fixed.nodes)),
            Makers::Stakers => fixed.set_params(pos::draw(seed, fixed.nodes)),
            _ if engine.is_plugin() => other::draw(engine, seed, fixed),
            _ => pbft::draw(seed, fixed),
        }
    }
}

impl Default for Swarm {
    fn default() -> Self {
        Self(EngineType::by_default().about().name)
    }
}

impl fmt::Display for Swarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Runs a scenario and checks it with the oracles. The scenario must not refer to files.
pub fn run_scenario(scenario: &Scenario, seed: u64) -> RunReport {
    run_with_budget(plan_of(scenario, seed), u64::MAX)
}

/// Gives some scenarios real signatures, replacements, a light client or another gossip.
fn vary(mut scenario: Scenario, gossip: Option<&GossipConfig>) -> Scenario {
    let is_small = scenario.peers <= REAL_SIGNATURES_PEERS_MAX && !scenario.codec;
    scenario.real_signatures = is_small && scenario.seed.is_multiple_of(SEEDS_PER_REAL_SIGNATURES);
    trees::vary(replacements::add(scenario), gossip)
}

pub(crate) fn plan_of(scenario: &Scenario, seed: u64) -> ScenarioPlan {
    let no_files = |_: &str| Err(std::io::Error::other("a generated scenario refers to no files"));
    scenario.draw(seed, no_files).expect("a generated scenario is valid")
}

#[cfg(test)]
mod tests;
