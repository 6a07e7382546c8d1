//! Scenarios on real nodes: each node is a process, with the links, the load and the actions that
//! the simulator would give it.
//!
//! A [`RealScenario`](crate::folder::scenario::RealScenario) is written to a network's directory,
//! from which each node reads its routes ([`emulation()`]). A `RunningScenario` then submits the
//! transactions, sends the searches and executes the actions, on the scenario's clock.

pub mod actions;
mod bursts;
mod emulation;
mod late_nodes;
pub mod meter;
pub mod metrics_page;
mod running_scenario;
mod schedule;
mod schedule_runner;
pub mod search_meter;
mod searcher;
mod switch;

use std::path::Path;

use synod_scenario::{Scenario, ScenarioPlan};

pub use self::emulation::emulation;
pub(crate) use self::running_scenario::RunningScenario;
pub use self::running_scenario::{first_peers, play, start_scenario_player};
pub(crate) use self::searcher::Searcher;
use crate::error::LocalnetError;
use crate::folder::names::SCENARIO;
use crate::folder::scenario::stored;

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
