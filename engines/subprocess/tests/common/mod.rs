//! Loads and runs protocols for the tests.

use std::fs;
use std::path::Path;

use synod_scenario::swarm::{SeedRun, Swarm, SwarmTest};
use synod_scenario::{Scenario, ScenarioPlan};
use synod_subprocess::{Example, LoadError, Protocol, load};

/// Loads the template under another name, with some replacements.
pub(crate) fn edited(name: &str, edits: &[(&str, &str)]) -> Result<&'static Protocol, LoadError> {
    let mut source = Example::BATON.renamed(name, "Baton");
    for (old, new) in edits {
        assert!(source.contains(old), "the template lacks `{old}`");
        source = source.replace(old, new);
    }
    load_source(name, &source)
}

pub(crate) fn load_source(name: &str, source: &str) -> Result<&'static Protocol, LoadError> {
    let path = format!("{}/{name}.py", env!("CARGO_TARGET_TMPDIR"));
    fs::write(&path, source).expect("the folder is writable");
    load(&path)
}

pub(crate) fn first_failure(
    name: &'static str,
    seeds: std::ops::Range<u64>,
    budget: u64,
) -> Option<String> {
    let test = SwarmTest::of_engine(Swarm::of(name)).with_switches(0).with_budget(budget);
    let has_failed = |run: &SeedRun| !run.report.verdict.is_pass();
    seeds.map(|seed| test.run_seed(seed)).find(has_failed).map(|run| run.failure(""))
}

/// Four validators under a steady load.
pub(crate) fn plan(name: &str, fields: &str) -> ScenarioPlan {
    let text = format!(
        "name = 'test'
        peers = 4
        topology.kind = 'complete'
        links.delay = '50 ms'
        chain.engine.kind = '{name}'
        chain.coins = 200
        load = {{ from = '2 s', rate = 40.0 }}
        stop.time = '10 s'
        {fields}"
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    plan.unwrap_or_else(|error| panic!("{error}"))
}
