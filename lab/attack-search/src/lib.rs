//! The search for attacks: what is the worst that faulty validators can do to an engine?
//!
//! A [`Search`] draws schedules of [moves](synod_scenario::config::Move) at random, and simulates
//! each. It shrinks the best one, confirms it on fresh seeds, and tells it in sentences. Of an
//! engine it knows only what that declares, and what a run without faults shows.
//! `docs/decisions/0039-search.md` has the reasons.
//!
//! `synod compare adversaries` replays the findings in `lab/experiment/presets/found`. After a
//! change to an engine or to the search, make them again with the command in their first line.

mod attempt;
mod damage;
mod diagnosis;
mod draw;
mod explain;
mod findings;
mod goal;
mod liveness;
mod run;
mod runner;
mod safety;
mod target;

use std::path::PathBuf;

use synod_parallel::ParallelMap;
use synod_scenario::{Scenario, ScenarioError, Watch};

pub use self::diagnosis::{Diagnosis, Transcript};
pub use self::findings::{Attack, Estimate, Findings, Rival, Stalls, Violation};
pub use self::goal::{Goal, network};
use self::runner::Runner;
pub use self::runner::{Progress, Stage};
use self::target::{Habits, Target};

/// A search for attacks. Its findings do not depend on the number of threads.
#[derive(Clone, Debug)]
pub struct Search {
    /// The network that is attacked, such as the default [`network`] of the goal. It has validators
    /// and an open load, and no faults of its own.
    pub network: Scenario,
    /// What the attacker wants.
    pub goal: Goal,
    /// The folder of the files that the network names.
    pub folder: PathBuf,
    /// The number of Byzantine validators. By default, the faults are those that the engine claims
    /// to tolerate.
    pub faulty: Option<u32>,
    /// The number of schedules to try.
    pub tries: u64,
    /// The seed of all schedules and runs.
    pub seed: u64,
    /// The threads of the runs. Failed assertions of an engine are panics there, which the search
    /// catches and reports.
    pub threads: ParallelMap,
}

/// Why a search cannot begin.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum SearchError {
    /// The run without any attack fails.
    #[error("the network fails without any attack: {0}")]
    Broken(String),
    /// The network is no valid scenario.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// The network or the number of faulty validators does not suit the goal.
    #[error("{0}")]
    Unsuitable(String),
}

impl Search {
    /// A search with 2,000 tries on all cores.
    pub fn new(network: Scenario, goal: Goal) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self {
            network,
            goal,
            folder: ".".into(),
            faulty: None,
            tries: 2_000,
            seed: 1,
            threads: ParallelMap::new(cores),
        }
    }

    /// Finds the errors that need no run.
    pub fn check(&self) -> Result<(), SearchError> {
        Target::new(self).map(drop)
    }

    /// Runs the search. `watch` is called on the caller's thread, at least every 50 ms. If it stops
    /// the search, the findings have the best attack so far.
    pub fn run(&self, watch: &mut dyn FnMut(&Progress) -> Watch) -> Result<Findings, SearchError> {
        let target = Target::new(self)?;
        let mut findings = Findings::none(&target);
        let mut runner = Runner::new(&target, self.threads, watch);
        if let Some(habits) = Habits::learn(&mut runner)? {
            let search = if self.goal.is_property() { safety::search } else { damage::search };
            // After a stop, the findings are what they were then.
            _ = search(&mut runner, &habits, &mut findings);
        }
        if let Some(attack) = findings.attack.as_mut().filter(|_| self.goal.is_property()) {
            attack.diagnosis = runner.diagnose(&attack.scenario);
        }
        if let Some(violation) = findings.violation.as_mut().filter(|it| !it.is_assertion) {
            violation.diagnosis = runner.diagnose(&violation.scenario);
        }
        findings.runs = runner.runs;
        findings.is_interrupted = runner.is_stopped;
        Ok(findings)
    }
}
