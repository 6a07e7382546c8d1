//! Swarm tests: each seed generates a small network with faults, and the oracles check its run.
//!
//! A seed determines a [`Scenario`], the scenario determines a plan, and the plan runs under the
//! [oracles](crate::oracle). Runs are independent, so they can use all processor cores. Results are
//! reported in the order of seeds, whichever run finishes first.

mod faults;
mod other;
pub(crate) mod overlay;
mod pbft;
mod pos;
mod pow;
mod trees;
pub(crate) mod validators;

use std::fmt;
use std::ops::{ControlFlow, Range};
use std::panic::catch_unwind;
use std::time::{Duration, Instant};

use synod_parallel::ParallelMap;

use crate::ScenarioPlan;
pub use crate::compat::swarm::*;
use crate::config::{GossipConfig, Scenario};
use crate::oracle::{CUT_SHORT, RunReport, Verdict, run_with_budget};

/// The events after which a quick swarm cuts a run short. Half of all runs have fewer than 20,000.
/// A few have fifty times as many, because on fast links each transaction gets rounds of its own,
/// and would take most of a swarm's time to repeat the same steps.
pub const EVENT_BUDGET: u64 = 170_000;

/// One of this many seeds signs with ed25519, unless that would take fifty times as long: with more
/// than [`REAL_SIGNATURES_PEERS_MAX`] peers, or with peers that share no decoded payments.
const SEEDS_PER_REAL_SIGNATURES: u64 = 16;
const REAL_SIGNATURES_PEERS_MAX: u32 = 7;

/// The consensus engine that a swarm test runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Swarm {
    /// The added engine with this name.
    Other(&'static str),
    /// pBFT.
    Pbft,
    /// Proof of stake.
    Pos,
    /// Proof of work.
    Pow,
}

impl Swarm {
    /// The built-in engines.
    pub const ALL: [Self; 3] = [Self::Pbft, Self::Pos, Self::Pow];

    /// The swarm of the program's engine with this name.
    pub fn named(name: &str) -> Option<Self> {
        let name = synod_consensus::engine::find(name)?.name;
        Some(Self::ALL.into_iter().find(|swarm| swarm.name() == name).unwrap_or(Self::Other(name)))
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Other(name) => name,
            Self::Pbft => "pbft",
            Self::Pos => "pos",
            Self::Pow => "pow",
        }
    }

    /// Generates the scenario that the swarm runs for a seed: that of [`scenario`](Self::scenario),
    /// for some seeds with a light peer or with real signatures, and with this kind of gossip or
    /// else a random one.
    pub fn varied_scenario(self, seed: u64, gossip: Option<&GossipConfig>) -> Scenario {
        let mut scenario = self.scenario(seed);
        let is_small = scenario.peers <= REAL_SIGNATURES_PEERS_MAX && !scenario.codec;
        scenario.real_signatures = is_small && seed.is_multiple_of(SEEDS_PER_REAL_SIGNATURES);
        trees::vary(scenario, gossip)
    }

    /// Generates a scenario of full peers with plain gossip.
    pub fn scenario(self, seed: u64) -> Scenario {
        match self {
            Self::Other(name) => other::draw(name, seed),
            Self::Pbft => pbft::draw(seed),
            Self::Pos => pos::draw(seed),
            Self::Pow => pow::draw(seed),
        }
    }

    /// Runs the scenario of a seed and checks it with the oracles.
    pub fn run_seed(self, seed: u64) -> SwarmRun {
        self.run(&self.varied_scenario(seed, None))
    }

    /// Runs a generated scenario and checks it with the oracles.
    pub fn run(self, scenario: &Scenario) -> SwarmRun {
        self.run_within(scenario, u64::MAX)
    }

    /// Like [`run`](Self::run), but the run is [cut short](SwarmRun::is_cut_short) once it has had
    /// `budget` events, such as [`EVENT_BUDGET`], unless its chain has stopped growing.
    pub fn run_within(self, scenario: &Scenario, budget: u64) -> SwarmRun {
        let started_at = Instant::now();
        let seed = scenario.seed;
        let report = run_with_budget(plan_of(scenario, seed), budget);
        SwarmRun { swarm: self, seed, peers: scenario.peers, report, wall: started_at.elapsed() }
    }
}

impl fmt::Display for Swarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The run of one seed.
#[derive(Clone, Debug)]
pub struct SwarmRun {
    /// The consensus engine.
    pub swarm: Swarm,
    /// The seed.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The result.
    pub report: RunReport,
    /// The wall time of the run.
    pub wall: Duration,
}

/// Runs a scenario and checks it with the oracles. The scenario must not refer to files.
pub fn run_scenario(scenario: &Scenario, seed: u64) -> RunReport {
    run_with_budget(plan_of(scenario, seed), u64::MAX)
}

fn plan_of(scenario: &Scenario, seed: u64) -> ScenarioPlan {
    let no_files = |_: &str| Err(std::io::Error::other("a generated scenario refers to no files"));
    scenario.draw(seed, no_files).expect("a generated scenario is valid")
}

/// Runs seeds on `jobs` threads, and passes the runs to `on_run` in the order of seeds. If `on_run`
/// returns `false`, no further runs are started or reported.
pub fn run_seeds(
    engine: Swarm,
    seeds: Range<u64>,
    jobs: usize,
    mut on_run: impl FnMut(SwarmRun) -> bool,
) {
    run_seeds_within(engine, seeds, u64::MAX, jobs, &mut on_run);
}

/// Like [`run_seeds`], with a budget of events for each run.
pub(crate) fn run_seeds_within(
    engine: Swarm,
    seeds: Range<u64>,
    budget: u64,
    jobs: usize,
    on_run: &mut dyn FnMut(SwarmRun) -> bool,
) {
    let work = |seed, _: &_| Some(try_seed(engine, seed, budget));
    _ = ParallelMap::new(jobs).run(seeds, work, |run| match run.map(&mut *on_run) {
        Some(false) => ControlFlow::Break(()),
        Some(true) | None => ControlFlow::Continue(()),
    });
}

/// Runs a seed. A panic becomes a failed run.
fn try_seed(engine: Swarm, seed: u64, budget: u64) -> SwarmRun {
    catch_unwind(|| engine.run_within(&engine.varied_scenario(seed, None), budget))
        .unwrap_or_else(|panic| SwarmRun::not_started(engine, seed, crate::run::reason_of(&*panic)))
}

impl SwarmRun {
    /// Whether the run has used up its budget of events. It has then passed all checks so far, but
    /// perhaps not those of liveness, which come last.
    pub fn is_cut_short(&self) -> bool {
        self.report.met.contains_key(CUT_SHORT)
    }

    /// The failed run of a seed whose scenario could not start.
    pub const fn not_started(swarm: Swarm, seed: u64, reason: String) -> Self {
        Self {
            swarm,
            seed,
            peers: 0,
            report: RunReport::not_started(Verdict::Broken(reason)),
            wall: Duration::ZERO,
        }
    }
}

/// Two lines that describe a failure: the run, and the command that repeats it.
pub fn failure(run: &SwarmRun, commit: &str) -> String {
    let RunReport { verdict, step, at, .. } = &run.report;
    let SwarmRun { swarm, seed, .. } = run;
    format!(
        "FAILED scenario=swarm/{swarm} seed={seed} commit={commit} step={step} time={at}: \
         {verdict}\nreplay: synod sim replay --swarm {swarm} --seed {seed}"
    )
}

#[cfg(test)]
mod tests;
