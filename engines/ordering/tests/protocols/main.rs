//! The six ordering protocols in simulated networks. They share one program, which saves five
//! builds of the simulator.

mod adversaries;
mod bundles;
mod costs;
mod dissemination;
mod eras;
mod faults;
mod leaders;
mod nodes;
mod published;
mod sets;
mod stakes;
mod traffic;

use std::collections::BTreeMap;
use std::path::Path;

use synod_consensus::engine::{EngineType, PeerId, Time};
use synod_scenario::measure::{MeasureParams, measure};
use synod_scenario::{Outcome, Scenario, ScenarioPlan, Trial, Watch};

const ALL: [&str; 6] = ["simplex", "jolteon", "hotstuff", "bullshark", "mysticeti", "snowman"];

fn engine(name: &str) -> &'static EngineType {
    synod_engines::register_all();
    EngineType::named(name).expect("one of these")
}

/// Linked validators, with transactions from the third second on. `fields` has the links and the
/// rate.
fn plan(name: &str, peers: u32, seconds: u64, fields: &str) -> ScenarioPlan {
    let text = format!(
        "name = 'test'
        peers = {peers}
        topology.kind = 'complete'
        chain.engine.kind = '{}'
        chain.coins = 200
        load.from = '2 s'
        stop.time = '{seconds} s'
        {fields}",
        engine(name).about().name
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    plan.unwrap_or_else(|error| panic!("{error}"))
}

fn window(from: u64, until: u64) -> MeasureParams {
    let [from, until] = [from, until].map(Time::from_secs);
    MeasureParams::between(from, until)
}

/// The figures of the transactions between two seconds.
fn figures(plan: ScenarioPlan, from: u64, until: u64) -> BTreeMap<&'static str, f64> {
    let measured = measure(plan, &window(from, until), |_| Watch::GoOn).expect("no broken peer");
    measured.expect("nothing stops the run").0.figures
}

fn outcome(plan: ScenarioPlan) -> Outcome {
    synod_scenario::run(plan, None, |_| Watch::GoOn).expect("no broken peer").outcome
}

#[test]
fn simulated_validators_share_the_coins_of_the_blocks_that_each_derives() {
    let fields = "links.delay = '50 ms'\nload.rate = 40.0\nload.until = '3 s'";
    let mut world = Trial::world(plan("mysticeti", 4, 10, fields));
    world.run(Time::from_secs(10), u64::MAX);
    let state = |peer| world.net().protocol(PeerId(peer)).expect("it is up").replica().state();
    assert!(state(0).height().0 > 1);
    assert!((1..4).all(|peer| state(peer).shares_coins(state(0))));
}
