//! Scenarios on real nodes: each peer is a process, with the links, the load and the actions that
//! the simulator would give it.
//!
//! A [`RealScenario`] becomes a network's files. Each node finds its routes there
//! ([`emulation()`]). A `RunningScenario` then submits the transactions and executes the actions,
//! on the scenario's clock.

mod emulation;
mod real_scenario;
mod running_scenario;
mod schedule;
mod schedule_runner;

use std::path::Path;

use serde::{Deserialize, Serialize};
use synod_node::config::{Config, MiningConfig, NetworkConfig};
use synod_scenario::{Scenario, ScenarioPlan};

pub use self::emulation::emulation;
pub use self::real_scenario::RealScenario;
pub(crate) use self::running_scenario::RunningScenario;
pub use self::running_scenario::{first_peers, play};
pub(crate) use self::schedule::Schedule;
pub(crate) use self::schedule_runner::ScheduleRunner;
use crate::error::LocalnetError;
use crate::setup::files;
use crate::setup::manifest::Manifest;

/// The scenario in the directory of a network that was made from one.
pub(crate) const SCENARIO: &str = "scenario.toml";
/// The folder with the files that it names.
pub(crate) const INPUTS: &str = "inputs";

/// What a scenario says about the configurations of its peers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Layout {
    /// The indices of each node's neighbours.
    pub neighbours: Vec<Vec<usize>>,
    /// The hashes per second of each node.
    pub hash_rates: Vec<u64>,
    /// The interval of the overlays' maintenance, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_ms: Option<u64>,
}

impl Layout {
    /// Whether it is for this many nodes.
    pub(crate) fn fits(&self, peers: usize) -> bool {
        [self.neighbours.len(), self.hash_rates.len()] == [peers; 2]
            && self.neighbours.iter().flatten().all(|other| *other < peers)
    }

    /// Gives the usual configuration of a node its neighbours and its hash rate. It looks for no
    /// other nodes.
    pub(crate) fn adjust(&self, usual: Config, manifest: &Manifest, index: usize) -> Config {
        let neighbours = &self.neighbours[index];
        let addresses =
            |other: &usize| manifest.peers[*other].addresses(manifest.settings.transport);
        Config {
            bootstrap: neighbours.iter().flat_map(addresses).collect(),
            mining: usual.mining.map(|it| MiningConfig { hash_rate: self.hash_rates[index], ..it }),
            network: NetworkConfig {
                neighbours_min: neighbours.len(),
                // Two nodes that dial each other have two connections for a moment.
                connections_max: usual.network.connections_max.max(2 * neighbours.len()),
                discover: false,
                kad_public: false,
                ..usual.network
            },
            ..usual
        }
    }
}

/// The scenario of the network in `dir`. The paths of its files begin with `dir`.
pub(crate) fn stored(dir: &Path) -> Result<Scenario, LocalnetError> {
    let path = dir.join(SCENARIO);
    let scenario = Scenario::parse(&files::read(&path)?);
    let mut scenario =
        scenario.map_err(|it| LocalnetError::Toml { path, reason: it.to_string() })?;
    scenario.files_mut().for_each(|name| *name = dir.join(&name).display().to_string());
    Ok(scenario)
}

/// The scenario of the network in the absolute directory `dir`, and its plan.
fn stored_plan(dir: &Path) -> Result<(Scenario, ScenarioPlan), LocalnetError> {
    let scenario = stored(dir)?;
    match scenario.draw_in(scenario.seed, dir) {
        Ok(plan) => Ok((scenario, plan)),
        Err(error) => {
            Err(LocalnetError::Toml { path: dir.join(SCENARIO), reason: error.to_string() })
        }
    }
}
