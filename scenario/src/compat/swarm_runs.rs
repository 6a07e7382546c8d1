//! The separate runs of the swarms of chains and of overlays. [`SwarmTest`] runs both.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::Scenario;
use crate::oracle::{CUT_SHORT, RunReport, Verdict};
use crate::overlay::Overlay;
use crate::swarm::{SeedRun, Swarm, SwarmTest};

/// The run of one seed.
#[derive(Clone, Debug)]
#[deprecated(note = "use `SeedRun`")]
pub struct SwarmRun {
    /// The consensus engine.
    pub swarm: Swarm,
    /// The seed.
    pub seed: u64,
    /// The number of nodes.
    pub peers: u32,
    /// The result.
    pub report: RunReport,
    /// The wall time of the run.
    pub wall: Duration,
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

    fn of(swarm: Swarm, run: SeedRun) -> Self {
        Self { swarm, seed: run.seed, peers: run.peers, report: run.report, wall: run.wall }
    }
}

impl Swarm {
    /// Runs the scenario of a seed and checks it with the oracles.
    #[deprecated(note = "use `SwarmTest::run_seed`")]
    #[doc(hidden)]
    pub fn run_seed(self, seed: u64) -> SwarmRun {
        self.run(&self.varied_scenario(seed, None))
    }

    /// Runs a generated scenario and checks it with the oracles.
    #[deprecated(note = "use `SwarmTest::run`")]
    #[doc(hidden)]
    pub fn run(self, scenario: &Scenario) -> SwarmRun {
        self.run_within(scenario, u64::MAX)
    }

    /// Like [`run`](Self::run), with a budget of events.
    #[deprecated(note = "use `SwarmTest::with_budget`")]
    #[doc(hidden)]
    pub fn run_within(self, scenario: &Scenario, budget: u64) -> SwarmRun {
        SwarmRun::of(self, SwarmTest::of_engine(self).with_budget(budget).run(scenario))
    }
}

/// Runs seeds on `jobs` threads, and passes the runs to `on_run` in the order of seeds, until it
/// returns `false`.
#[deprecated(note = "use `SwarmTest::run_seeds`")]
#[doc(hidden)]
pub fn run_seeds(
    engine: Swarm,
    seeds: Range<u64>,
    jobs: usize,
    mut on_run: impl FnMut(SwarmRun) -> bool,
) {
    SwarmTest::of_engine(engine).run_seeds(seeds, jobs, |run| on_run(SwarmRun::of(engine, run)));
}

/// Two lines that describe a failure: the run, and the command that repeats it.
#[deprecated(note = "use `SeedRun::failure`")]
#[doc(hidden)]
pub fn failure(run: &SwarmRun, commit: &str) -> String {
    let SwarmRun { swarm, seed, peers, report, wall } = run.clone();
    SeedRun { test: SwarmTest::of_engine(swarm), seed, peers, report, wall }.failure(commit)
}

/// The result of a seed's run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[deprecated(note = "use `oracle::Verdict`")]
pub enum OverlayVerdict {
    /// A node's assertion failed, or other code panicked.
    Broken(String),
    /// The nodes did not form one consistent network after all faults had ended.
    Diverged(String),
    /// A request did not complete, or found too little after all faults had ended.
    NoProgress(String),
    /// No violation was found.
    Pass,
    /// A safety property was violated: a result was wrong, or a stored entry was lost.
    Unsafe(String),
}

impl From<Verdict> for OverlayVerdict {
    fn from(verdict: Verdict) -> Self {
        match verdict {
            Verdict::Broken(reason) => Self::Broken(reason),
            Verdict::Diverged(reason) | Verdict::OverBounds(reason) => Self::Diverged(reason),
            Verdict::NoProgress(reason) => Self::NoProgress(reason),
            Verdict::Pass => Self::Pass,
            Verdict::Unsafe(_, reason) => Self::Unsafe(reason),
        }
    }
}

impl fmt::Display for OverlayVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Broken(reason) => write!(f, "broken: {reason}"),
            Self::Diverged(reason) => write!(f, "diverged: {reason}"),
            Self::NoProgress(reason) => write!(f, "no progress: {reason}"),
            Self::Pass => f.write_str("pass"),
            Self::Unsafe(reason) => write!(f, "unsafe: {reason}"),
        }
    }
}

/// The run of one seed.
#[derive(Clone, Debug)]
#[deprecated(note = "use `swarm::SeedRun`")]
pub struct OverlayRun {
    /// The overlay or search protocol.
    pub overlay: Overlay,
    /// The seed.
    pub seed: u64,
    /// The verdict with its reason, or `None` if the run passed.
    pub failed: Option<String>,
    /// The wall time of the run.
    pub wall: Duration,
}

impl OverlayRun {
    /// The verdict without its reason.
    pub fn verdict(&self) -> &str {
        // Programs construct this struct from its public fields, so it cannot gain one for the
        // kind. `failed` is a displayed verdict, which has its kind before the first colon.
        self.failed
            .as_deref()
            .map_or("pass", |reason| reason.split_once(": ").map_or(reason, |(kind, _)| kind))
    }

    /// The command that repeats this run.
    pub fn replay_command(&self) -> String {
        replay_command(self.overlay, self.seed)
    }
}

impl Overlay {
    /// Runs the scenario of a seed and checks it. The verdict depends only on the seed.
    #[deprecated(note = "use `SwarmTest::run_seed`")]
    #[doc(hidden)]
    pub fn run_seed(self, seed: u64) -> OverlayRun {
        let run = SwarmTest::of_overlay(self).run(&self.scenario(seed));
        let failed = (!run.report.verdict.is_pass()).then(|| run.verdict_with_reason());
        OverlayRun { overlay: self, seed, failed, wall: run.wall }
    }
}

/// The command that runs one seed of an overlay.
#[deprecated(note = "use `SwarmTest::replay_command`")]
#[doc(hidden)]
pub fn replay_command(overlay: Overlay, seed: u64) -> String {
    SwarmTest::of_overlay(overlay).replay_command(seed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_runs_are_those_of_the_one_runner() {
        let old = Swarm::Pow.run_seed(1);
        let new = SwarmTest::of_engine(Swarm::Pow).run_seed(1);
        assert_eq!((old.seed, old.peers, old.report.digest), (1, new.peers, new.report.digest));
        assert_eq!(failure(&old, "abc"), new.failure("abc"));
        let run = Overlay::Chord.run_seed(7);
        assert_eq!((run.verdict(), &run.failed), ("pass", &None));
        assert_eq!(run.replay_command(), "synod swarm --overlay chord --first-seed 7 --seeds 1");
        let failed = Some("no progress: a lookup did not complete: timeout".to_owned());
        assert_eq!(OverlayRun { failed, ..run }.verdict(), "no progress");
    }
}
