//! Runs the seeds of a swarm test, and describes their failures.

use std::fmt;
use std::ops::{ControlFlow, Range};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use synod_consensus::engine::{self, Makers};
use synod_dht::OverlayKind;
use synod_ledger::EngineFields;
use synod_parallel::ParallelMap;
use synod_text::escape;

use super::fixed::Fixed;
use super::validators::with_twins;
use super::{Swarm, plan_of, switches, vary};
use crate::ScenarioError;
use crate::config::{GossipConfig, Scenario};
use crate::drive::reason_of;
use crate::oracle::{CUT_SHORT, RunReport, Verdict, VerdictKind, run_with_budget};

/// The swarm test of a consensus engine or of an overlay.
#[derive(Clone, Copy, Debug)]
pub struct SwarmTest {
    subject: Subject,
    /// The name of the gossip of all runs of an engine.
    gossip: Option<&'static str>,
    /// The number of twins, if all runs of an engine are those of Twins.
    twins: Option<u32>,
    /// The number of switches in all runs of an engine.
    switches: Option<u8>,
    fixed: Fixed,
    budget: u64,
}

/// What a swarm tests.
#[derive(Clone, Copy, Debug)]
enum Subject {
    Engine(Swarm),
    Overlay(OverlayKind),
}

impl SwarmTest {
    /// Tests a consensus engine, with a random kind of gossip for each seed.
    pub const fn of_engine(engine: Swarm) -> Self {
        Self {
            subject: Subject::Engine(engine),
            gossip: None,
            twins: None,
            switches: None,
            fixed: Fixed::NOTHING,
            budget: u64::MAX,
        }
    }

    /// Tests an overlay or a search protocol, in networks without a chain.
    pub const fn of_overlay(overlay: OverlayKind) -> Self {
        Self {
            subject: Subject::Overlay(overlay),
            gossip: None,
            twins: None,
            switches: None,
            fixed: Fixed::NOTHING,
            budget: u64::MAX,
        }
    }

    /// Gives all runs of an engine this kind of gossip, if it is one of [`GossipConfig::KINDS`].
    #[must_use]
    pub fn with_gossip(self, kind: Option<&str>) -> Self {
        Self { gossip: GossipConfig::KINDS.into_iter().find(|known| kind == Some(known)), ..self }
    }

    /// Gives all runs of an engine this many full nodes, which are its validators if it has any.
    /// `None` unless that is one of its [sizes](Swarm::sizes), and two are no twins.
    pub fn with_nodes(self, count: u32) -> Option<Self> {
        let Subject::Engine(engine) = self.subject else { return None };
        let fits = engine.sizes().contains(&count) && self.twins.is_none_or(|it| it + 2 <= count);
        fits.then_some(Self { fixed: Fixed { nodes: Some(count), ..self.fixed }, ..self })
    }

    /// Gives all runs of an engine these parameters, which [`try_scenario`](Self::try_scenario)
    /// checks. Each seed still draws the others.
    #[must_use]
    pub const fn with_params(self, params: &'static EngineFields) -> Self {
        Self { fixed: Fixed { params: Some(params), ..self.fixed }, ..self }
    }

    /// Makes each run one of a [small committee](engine::About::small_committee), of which the
    /// first `twins` run twice with one key. `None` unless there is a twin, two validators stay
    /// honest, and the engine has validators.
    pub fn with_twins(self, twins: u32) -> Option<Self> {
        let Subject::Engine(engine) = self.subject else { return None };
        let has_validators = engine::find(engine.name())?.makers() == Makers::Validators;
        let is_in_range = (1..=self.committee(engine) - 2).contains(&twins);
        (has_validators && is_in_range).then_some(Self { twins: Some(twins), ..self })
    }

    /// Gives all runs of an engine this many switches of the consensus. Otherwise one run in five
    /// has some. Runs [with twins](Self::with_twins) have none.
    #[must_use]
    pub const fn with_switches(self, count: u8) -> Self {
        Self { switches: Some(count), ..self }
    }

    /// The options with which `synod sim replay --swarm` draws its scenarios, each after a space.
    pub fn options(self) -> String {
        let gossip = self.gossip.map(|kind| format!(" --gossip {kind}"));
        let twins = self.twins.map(|count| format!(" --twins {count}"));
        let switches = self.switches.map(|count| format!(" --switches {count}"));
        let nodes = self.fixed.nodes.map(|count| format!(" --swarm-nodes {count}"));
        let params = self.fixed.params.into_iter().flatten();
        let params = params.map(|(name, value)| {
            format!(" --param {}={}", escape::shell(name), escape::shell(value.to_string()))
        });
        gossip.into_iter().chain(twins.or(switches)).chain(nodes).chain(params).collect()
    }

    /// [Cuts a run short](SeedRun::is_cut_short) once it has had this many events, such as
    /// [`EVENT_BUDGET`](super::EVENT_BUDGET), unless its chain has stopped growing.
    #[must_use]
    pub const fn with_budget(self, events: u64) -> Self {
        Self { budget: events, ..self }
    }

    /// Generates the scenario of a seed. Panics if [`try_scenario`](Self::try_scenario) fails.
    pub fn scenario(self, seed: u64) -> Scenario {
        self.try_scenario(seed).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Generates the scenario of a seed, unless the [given parameters](Self::with_params) are wrong
    /// or do not fit the drawn ones.
    pub fn try_scenario(self, seed: u64) -> Result<Scenario, ScenarioError> {
        match (self.subject, self.twins) {
            (Subject::Engine(engine), Some(twins)) => {
                let scenario = with_twins(engine.name(), self.committee(engine), twins, seed);
                self.fixed.set_params(scenario)
            }
            (Subject::Engine(engine), None) => {
                let gossip = self.gossip.and_then(GossipConfig::named);
                let scenario = vary(engine.draw_with(seed, self.fixed)?, gossip.as_ref());
                Ok(switches::add(scenario, self.switches, self.fixed))
            }
            (Subject::Overlay(overlay), _) => Ok(super::overlay::draw(overlay, seed)),
        }
    }

    /// Runs a generated scenario and checks it with the oracles.
    pub fn run(self, scenario: &Scenario) -> SeedRun {
        let started_at = Instant::now();
        let seed = scenario.seed;
        let report = run_with_budget(plan_of(scenario, seed), self.budget);
        SeedRun { test: self, seed, peers: scenario.peers, report, wall: started_at.elapsed() }
    }

    /// Runs the scenario of a seed. A panic becomes a failed run.
    pub fn run_seed(self, seed: u64) -> SeedRun {
        catch_unwind(AssertUnwindSafe(|| self.run(&self.scenario(seed)))).unwrap_or_else(|panic| {
            let report = RunReport::not_started(Verdict::Broken(reason_of(&*panic)));
            SeedRun { test: self, seed, peers: 0, report, wall: Duration::ZERO }
        })
    }

    /// Runs seeds on `jobs` threads, and passes the runs to `on_run` in the order of seeds. If
    /// `on_run` returns `false`, no further runs are started or reported.
    pub fn run_seeds(
        self,
        seeds: Range<u64>,
        jobs: usize,
        mut on_run: impl FnMut(SeedRun) -> bool,
    ) {
        let work = |seed, _: &_| Some(self.run_seed(seed));
        _ = ParallelMap::new(jobs).run(seeds, work, |run| match run.map(&mut on_run) {
            Some(false) => ControlFlow::Break(()),
            Some(true) | None => ControlFlow::Continue(()),
        });
    }

    /// The command that repeats the run of a seed.
    pub fn replay_command(self, seed: u64) -> String {
        match self.subject {
            Subject::Engine(engine) => {
                format!("synod sim replay --swarm {engine} --seed {seed}{}", self.options())
            }
            Subject::Overlay(overlay) => {
                format!("synod swarm --overlay {overlay} --first-seed {seed} --seeds 1")
            }
        }
    }

    /// The number of validators in a run with twins.
    fn committee(self, engine: Swarm) -> u32 {
        self.fixed.nodes.unwrap_or_else(|| small_committee(engine.name()))
    }
}

/// The name of the engine or overlay.
impl fmt::Display for SwarmTest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.subject {
            Subject::Engine(engine) => engine.fmt(f),
            Subject::Overlay(overlay) => f.write_str(overlay.scenario_name()),
        }
    }
}

/// The run of one seed.
#[derive(Clone, Debug)]
pub struct SeedRun {
    /// The test that it belongs to.
    pub test: SwarmTest,
    /// The seed.
    pub seed: u64,
    /// The number of nodes.
    pub peers: u32,
    /// The result.
    pub report: RunReport,
    /// The wall time of the run.
    pub wall: Duration,
}

impl SeedRun {
    /// Whether the run has used up its budget of events. No check has failed then, but its later
    /// faults and the checks of liveness are missing.
    pub fn is_cut_short(&self) -> bool {
        self.report.met.contains_key(CUT_SHORT)
    }

    /// The verdict as reports count it, such as `pass`, `cut short` or `no progress`. Those of
    /// overlays name no oracle, and count exceeded bounds as divergence.
    pub fn verdict(&self) -> String {
        match (self.test.subject, self.report.verdict.kind()) {
            (Subject::Overlay(_), VerdictKind::OverBounds) => VerdictKind::Diverged.to_string(),
            (Subject::Overlay(_), VerdictKind::Unsafe(_)) => "unsafe".to_owned(),
            (_, VerdictKind::Pass) if self.is_cut_short() => CUT_SHORT.to_owned(),
            (_, kind) => kind.to_string(),
        }
    }

    /// The [`verdict`](Self::verdict), followed by the reason of a failure.
    pub fn verdict_with_reason(&self) -> String {
        match &self.report.verdict {
            Verdict::Broken(reason)
            | Verdict::Diverged(reason)
            | Verdict::NoProgress(reason)
            | Verdict::OverBounds(reason)
            | Verdict::Unsafe(_, reason) => format!("{}: {reason}", self.verdict()),
            Verdict::Pass => self.verdict(),
        }
    }

    /// Two lines that describe a failure: the run, and the command that repeats it.
    pub fn failure(&self, commit: &str) -> String {
        let Self { test, seed, report, .. } = self;
        let moment = match test.subject {
            Subject::Engine(_) => format!(" step={} time={}", report.step, report.at),
            Subject::Overlay(_) => String::new(),
        };
        format!(
            "FAILED scenario=swarm/{test} seed={seed} commit={commit}{moment}: {}\nreplay: {}",
            self.verdict_with_reason(),
            test.replay_command(*seed)
        )
    }
}

fn small_committee(name: &str) -> u32 {
    engine::find(name).expect("the program has the engine").small_committee() as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Action, EngineConfig};
    use crate::oracle::Oracle;

    fn unsafe_run(test: SwarmTest) -> SeedRun {
        let report = RunReport::not_started(Verdict::Unsafe(Oracle::Promise, "lost".to_owned()));
        SeedRun { test, seed: 7, peers: 4, report, wall: Duration::ZERO }
    }

    #[test]
    fn a_failure_names_its_run_and_the_command_that_repeats_it() {
        let chain = unsafe_run(SwarmTest::of_engine(Swarm::of("pbft")).with_gossip(Some("mesh")));
        assert_eq!(
            chain.failure("abc"),
            "FAILED scenario=swarm/pbft seed=7 commit=abc step=0 time=0.000000000s: unsafe \
             (promise): lost\nreplay: synod sim replay --swarm pbft --seed 7 --gossip mesh"
        );
        let overlay = unsafe_run(SwarmTest::of_overlay(OverlayKind::Chord));
        assert_eq!(
            overlay.failure("abc"),
            "FAILED scenario=swarm/chord seed=7 commit=abc: unsafe: lost\nreplay: synod swarm \
             --overlay chord --first-seed 7 --seeds 1"
        );
    }

    #[test]
    fn given_nodes_and_parameters_hold_in_every_seed_and_era() {
        let params = EngineFields::from([("batch_max".to_owned(), 7.into())]);
        let test = SwarmTest::of_engine(Swarm::of("pbft")).with_params(Box::leak(Box::new(params)));
        assert!(test.with_nodes(3).is_none() && test.with_nodes(41).is_none());
        let test = test.with_nodes(6).expect("it is in range").with_switches(1);
        for scenario in (0..20).map(|seed| test.scenario(seed)) {
            let engine = &scenario.chain.engine;
            assert!(matches!(engine, EngineConfig::Pbft { validators: 6, batch_max: 7, .. }));
            for action in &scenario.actions {
                let Action::Switch(switch) = action else { continue };
                assert_eq!(switch.params["batch_max"], 7);
                assert_eq!(switch.validators.as_ref().map(|it| it.listed().count()), Some(6));
            }
        }
        assert_eq!(test.options(), " --switches 1 --swarm-nodes 6 --param batch_max=7");
    }

    #[test]
    fn a_panic_before_the_run_is_a_failure_of_its_seed() {
        let run = SwarmTest::of_engine(Swarm::of("unknown")).run_seed(3);
        assert_eq!((run.seed, run.verdict().as_str()), (3, "broken"));
    }
}
