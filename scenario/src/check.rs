//! Helpers for the tests of an added engine or overlay. They panic if something is wrong, as
//! assertions do.

use std::collections::BTreeMap;

use synod_consensus::engine::EngineType;
use synod_dht::added::OverlayType;
use synod_machine::Time;

use crate::measure::{MeasureParams, measure};
use crate::overlay::Overlay;
use crate::swarm::{Swarm, failure, run_seeds};
use crate::{Outcome, Plan, Scenario, Watch};

/// Runs the swarm's first seeds, or as many as `SYNOD_SEEDS` says. Returns what happened in at
/// least one run, and in how many.
///
/// # Panics
///
/// If a run fails, with the command that replays it.
pub fn swarm(engine: &'static EngineType, seeds: u64) -> BTreeMap<&'static str, u64> {
    let mut met = BTreeMap::new();
    let mut failed = None;
    let jobs = std::thread::available_parallelism().map_or(1, usize::from);
    run_seeds(Swarm::Other(engine.about().name), seed_range(seeds), jobs, |run| {
        run.report
            .met
            .iter()
            .filter(|(_, count)| **count > 0)
            .for_each(|(name, _)| *met.entry(*name).or_default() += 1);
        failed = (!run.report.verdict.is_pass()).then(|| failure(&run, "this"));
        failed.is_none()
    });
    assert!(failed.is_none(), "{}", failed.unwrap_or_default());
    met
}

/// Like [`swarm`], for an overlay.
///
/// # Panics
///
/// If a run fails, with the command that repeats it.
pub fn overlay_swarm(overlay: &'static OverlayType, seeds: u64) {
    for run in seed_range(seeds).map(|seed| Overlay::Other(overlay.about().name).run_seed(seed)) {
        assert!(
            run.failed.is_none(),
            "{}\nreplay: {}",
            run.failed.as_deref().unwrap_or_default(),
            run.replay_command()
        );
    }
}

/// Runs a scenario for 80 s: linked peers, delays of 50 ms, and a payment in each second of the
/// first 70. `fields` has the rest, at least `peers` and the chain.
///
/// # Panics
///
/// If the scenario is invalid, or a peer's assertion fails.
pub fn run(fields: &str) -> Outcome {
    crate::run(plan(fields), None, |_| Watch::GoOn)
        .unwrap_or_else(|broken| panic!("{broken}"))
        .outcome
}

/// Like [`run`], but returns the figures of an experiment, from 20 s to 60 s.
pub fn measured(fields: &str) -> BTreeMap<&'static str, f64> {
    let from = Time::from_millis(20_400);
    let until = Time::from_millis(60_400);
    let params =
        MeasureParams { from, until, attacker_share: 0.1, risk: 0.001, joules_per_hash: 0.0 };
    let measured =
        measure(plan(fields), &params, |_| Watch::GoOn).unwrap_or_else(|broken| panic!("{broken}"));
    measured.expect("nothing stops the run").0.figures
}

fn seed_range(count: u64) -> std::ops::Range<u64> {
    let count = std::env::var("SYNOD_SEEDS")
        .map_or(count, |count| count.parse().expect("SYNOD_SEEDS is a number"));
    assert!(count > 0, "a swarm of 0 seeds checks nothing; ask for at least one");
    0..count
}

fn plan(fields: &str) -> Plan {
    let text = format!(
        "name = 'check'\nconfirmations = 1\ntopology.kind = 'complete'\nlinks.delay = '50 \
         ms'\ngossip.kind = 'flood'\nload = {{ rate = 1.0, arrivals = 'constant', from = '2 s', \
         until = '70 s' }}\nstop.time = '80 s'\n{fields}"
    );
    let plan =
        Scenario::parse(&text).and_then(|scenario| scenario.plan_in(1, std::path::Path::new(".")));
    plan.unwrap_or_else(|error| panic!("{error}"))
}
