//! Helpers for the tests of an added engine or overlay. They panic if something is wrong, as
//! assertions do.

use std::collections::BTreeMap;
use std::ops::Range;

use synod_consensus::engine::{self, EngineType, Faults, Stakes, ValidatorId};
use synod_dht::OverlayKind;
use synod_dht::plugin::OverlayType;
use synod_machine::Time;

use crate::config::STAKES;
use crate::measure::{MeasureParams, measure};
use crate::oracle::run_to_fork;
use crate::swarm::validators::with_twins;
use crate::swarm::{Swarm, SwarmTest, plan_of};
use crate::{Outcome, Scenario, ScenarioPlan, Watch};

/// Runs the swarm's first seeds to their end, or as many as `SYNOD_SEEDS` says. Returns what
/// happened in at least one run, and in how many.
///
/// These runs never switch the consensus; `synod swarm --switches 2` tests that.
///
/// # Panics
///
/// If a run fails, with the command that replays it.
pub fn swarm(engine: &'static EngineType, seeds: u64) -> BTreeMap<&'static str, u64> {
    let test = SwarmTest::of_engine(Swarm::of(engine.about().name));
    assert_passes(test.with_switches(0), seeds)
}

/// Runs `validators` of equal stake, of which the first `twins` run twice with one key, under
/// partitions that change with the rounds. Returns the first of the `seeds` in which two
/// conflicting blocks are final at honest nodes. An engine that tolerates f Byzantine nodes has
/// none with f twins, and should have one with f + 1.
///
/// # Panics
///
/// If the program has no engine of this name with validators, or a run fails otherwise although the
/// engine tolerates that many twins.
pub fn twins(engine: &str, validators: u32, twins: u32, seeds: Range<u64>) -> Option<u64> {
    twins_with_stakes(engine, &vec![1; validators as usize], twins, seeds)
}

/// Like [`twins`], with a validator for each of the `stakes`.
///
/// # Panics
///
/// Also if the engine refuses the stakes.
pub fn twins_with_stakes(
    engine: &str,
    stakes: &[u64],
    twins: u32,
    seeds: Range<u64>,
) -> Option<u64> {
    let about = engine::find(engine).expect("the program has the engine");
    let weights = Stakes::new(stakes).unwrap_or_else(|error| panic!("{error}"));
    let faulty = weights.sum((0..twins as u8).map(ValidatorId));
    let is_tolerated = about.faults != Faults::Crashes
        && faulty as usize <= about.faulty_max(weights.total() as usize);
    seeds.into_iter().find(|seed| {
        let mut scenario = with_twins(engine, stakes.len() as u32, twins, *seed);
        if !weights.are_equal() {
            scenario.chain.params.insert(STAKES.into(), stakes.into());
        }
        let (verdict, is_fork) = run_to_fork(plan_of(&scenario, *seed));
        assert!(verdict.is_pass() || is_fork || !is_tolerated, "{verdict}\n{}", scenario.to_toml());
        is_fork
    })
}

/// Like [`swarm`], for an overlay.
///
/// # Panics
///
/// If a run fails, with the command that repeats it.
pub fn overlay_swarm(overlay: &'static OverlayType, seeds: u64) {
    assert_passes(SwarmTest::of_overlay(OverlayKind::Other(overlay.about().name)), seeds);
}

/// Runs a scenario for 80 s: linked nodes, delays of 50 ms, and a transaction in each second of the
/// first 70. `fields` has the rest, at least `peers` and the chain.
///
/// # Panics
///
/// If the scenario is invalid, or a node's assertion fails.
pub fn run(fields: &str) -> Outcome {
    crate::run(plan(fields), None, |_| Watch::GoOn)
        .unwrap_or_else(|broken| panic!("{broken}"))
        .outcome
}

/// Like [`run`], but returns the figures of an experiment, from 20 s to 60 s.
pub fn measured(fields: &str) -> BTreeMap<&'static str, f64> {
    let from = Time::from_millis(20_400);
    let until = Time::from_millis(60_400);
    let params = MeasureParams::between(from, until);
    let measured =
        measure(plan(fields), &params, |_| Watch::GoOn).unwrap_or_else(|broken| panic!("{broken}"));
    measured.expect("nothing stops the run").0.figures
}

/// Runs seeds on all cores, and panics at the first failure. Returns in how many runs each event
/// occurred.
fn assert_passes(test: SwarmTest, seeds: u64) -> BTreeMap<&'static str, u64> {
    let mut met = BTreeMap::new();
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    test.run_seeds(seed_range(seeds), jobs, |run| {
        assert!(run.report.verdict.is_pass(), "{}", run.failure("this"));
        for (name, _) in run.report.met.iter().filter(|(_, count)| **count > 0) {
            *met.entry(*name).or_default() += 1;
        }
        true
    });
    met
}

fn seed_range(count: u64) -> Range<u64> {
    let count = std::env::var("SYNOD_SEEDS")
        .map_or(count, |count| count.parse().expect("SYNOD_SEEDS is a number"));
    assert!(count > 0, "a swarm of 0 seeds checks nothing; ask for at least one");
    0..count
}

fn plan(fields: &str) -> ScenarioPlan {
    let text = format!(
        "name = 'check'\nconfirmations = 1\ntopology.kind = 'complete'\nlinks.delay = '50 \
         ms'\ngossip.kind = 'flood'\nload = {{ rate = 1.0, arrivals = 'constant', from = '2 s', \
         until = '70 s' }}\nstop.time = '80 s'\n{fields}"
    );
    let plan =
        Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, std::path::Path::new(".")));
    plan.unwrap_or_else(|error| panic!("{error}"))
}
