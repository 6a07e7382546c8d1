//! Scenarios on real nodes: each peer is a process, with the links, the load and the actions that
//! the simulator would give it.
//!
//! A [`RealScenario`](crate::scenario::real_scenario::RealScenario) becomes a network's files. Each node finds its routes there
//! ([`emulation()`]). A `RunningScenario` then submits the transactions, sends the searches and
//! executes the actions, on the scenario's clock.

mod emulation;
mod real_scenario;
mod running_scenario;
mod schedule;
mod schedule_runner;
mod searcher;
mod switch;

use std::path::Path;

use synod_scenario::config::Relay;
use synod_scenario::{Scenario, ScenarioPlan};

pub use self::emulation::emulation;
pub use self::real_scenario::RealScenario;
pub(crate) use self::real_scenario::wallet_name;
pub(crate) use self::running_scenario::{RunningScenario, scenario_player};
pub use self::running_scenario::{first_peers, play, start_scenario_player};
pub(crate) use self::searcher::{Searcher, find_mode};
use crate::error::LocalnetError;
use crate::nodes::folder::Folder;
use crate::setup::files;

/// The scenario in the directory of a network that was made from one.
pub(crate) const SCENARIO: &str = "scenario.toml";
/// The folder with the files that it names.
pub(crate) const INPUTS: &str = "inputs";

/// The scenario of the network in `dir`. The paths of its files begin with `dir`.
pub(crate) fn stored(dir: &Path) -> Result<Scenario, LocalnetError> {
    let path = dir.join(SCENARIO);
    let scenario = Scenario::parse(&files::read(&path)?);
    let mut scenario =
        scenario.map_err(|it| LocalnetError::Toml { path, reason: it.to_string() })?;
    scenario.files_mut().for_each(|name| *name = dir.join(&name).display().to_string());
    Ok(scenario)
}

/// Refuses `newcomers`, which know no other relay, unless the network pushes whole blocks.
pub(crate) fn check_blocks_are_pushed(
    folder: &Folder,
    newcomers: &str,
) -> Result<(), LocalnetError> {
    if !folder.description().has_scenario || stored(folder.dir())?.chain.relay == Relay::Push {
        return Ok(());
    }
    let message = format!(
        "{newcomers} take only blocks that are pushed whole; make the network from a scenario \
         without `chain.relay`"
    );
    Err(LocalnetError::InvalidRequest { message })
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
