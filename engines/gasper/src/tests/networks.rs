use std::path::Path;

use synod_consensus::engine::register;
use synod_scenario::check::{measured, run, swarm, twins};
use synod_scenario::oracle::Verdict;
use synod_scenario::swarm::{Swarm, run_scenario};
use synod_scenario::{Outcome, Scenario, Watch};

use super::*;

const CHAIN: &str =
    "peers = 7\nchain = { block-time = '1 s', engine = { kind = 'gasper', epoch-slots = 4 } }";

fn count(outcome: &Outcome, event: &str) -> u64 {
    outcome.engine_events.get(event).copied().unwrap_or(0)
}

/// Runs five validators with Ethereum's slots and epochs and a fast leak, to the middle of a slot.
fn ethereum(absent: &str, last_slot: u64) -> Outcome {
    register::<Gasper>();
    let text = format!(
        "name = 'ethereum'\npeers = 5\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
         gossip.kind = 'flood'\nabsent = [{absent}]\nstop.time = '{} s'\n\
         chain.block-time = '12 s'\n\
         chain.engine = {{ kind = 'gasper', epoch-slots = 32, inactivity-quotient = 256 }}",
        12 * last_slot + 6
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    let plan = plan.unwrap_or_else(|error| panic!("{error}"));
    let run = synod_scenario::run(plan, None, |_| Watch::GoOn);
    run.unwrap_or_else(|broken| panic!("{broken}")).outcome
}

#[test]
fn the_swarm_finds_no_failure() {
    let met = swarm(register::<Gasper>(), 40);
    for event in ["final checkpoints", "leaking epochs", "reorganisations"] {
        assert!(met.contains_key(event), "no run had {event}: {met:?}");
    }
}

/// Two twins help to justify a checkpoint, and a later block of that epoch slashes them.
#[test]
fn the_chain_goes_on_when_a_slashing_takes_back_a_justification() {
    const SEED: u64 = 910_100_453;
    let scenario = Swarm::of(register::<Gasper>().about().name).varied_scenario(SEED, None);
    assert_eq!(run_scenario(&scenario, SEED).verdict, Verdict::Pass);
}

/// A paused node follows two branches in turn as it reads its backlog, and then makes one final,
/// all before its disk has the first of these tips.
#[test]
fn a_tip_that_is_reported_late_has_left_no_final_block() {
    const SEED: u64 = 640_272_429;
    let scenario = Swarm::of(register::<Gasper>().about().name).varied_scenario(SEED, None);
    assert_eq!(run_scenario(&scenario, SEED).verdict, Verdict::Pass);
}

#[test]
fn a_twin_is_caught_equivocating_and_forks_nothing() {
    register::<Gasper>();
    let outcome = run(&format!("{CHAIN}\nadversaries = [{{ peers = [0], behaviour = 'twins' }}]"));
    assert!(count(&outcome, "equivocators") > 0, "{outcome:?}");
    assert_eq!(twins("gasper", 4, 1, 0..4), None);
}

#[test]
fn each_validator_attests_once_in_an_epoch() {
    register::<Gasper>();
    assert_eq!(measured(CHAIN)["votes_per_block"], 7.0 * 6.0 / 4.0);
}

/// The checkpoint of slot 64 is the first, and that of slot 96 the second.
#[test]
fn a_checkpoint_is_final_64_slots_later() {
    let counts = [127, 128, 159, 160].map(|slot| count(&ethereum("", slot), "final checkpoints"));
    assert_eq!(counts, [0, 5, 5, 10]);
}

/// The leak begins with epoch 6, and leaves exp(−k² / 2q) after k epochs. The absent must fall to
/// three quarters, which takes √(2 · 256 · ln(4/3)) = 12 epochs. Finality takes two more.
#[test]
fn with_two_fifths_down_blocks_go_on_and_the_leak_restores_finality_in_epoch_20() {
    let before = ethereum("3, 4", 19 * 32 - 1);
    assert_eq!(count(&before, "final checkpoints"), 0);
    // Three fifths of 607 slots. Four standard deviations are 48.
    assert!((316..=412).contains(&before.chain.height), "{}", before.chain.height);
    assert!(count(&ethereum("3, 4", 21 * 32), "final checkpoints") >= 3);
}

#[test]
fn proposers_are_drawn_by_stake() {
    register::<Gasper>();
    let text = "peers = 2\nchain = { block-time = '200 ms', engine = { kind = 'gasper', stakes = \
                [9, 1] } }\nadversaries = [{ peers = [0], behaviour = 'silent' }]";
    // A tenth of 400 slots. Four standard deviations are 24.
    let height = run(text).chain.height;
    assert!((16..=64).contains(&height), "{height}");
}

#[test]
fn a_validator_with_a_fast_clock_stops_neither_blocks_nor_finality() {
    register::<Gasper>();
    let outcome = run(&format!(
        "{CHAIN}\nactions = [{{ do = 'clock', at = '1 s', peers = [3], ahead = '9 s' }}]"
    ));
    assert!(outcome.chain.height > 55, "{}", outcome.chain.height);
    assert!(count(&outcome, "final checkpoints") > 6 * 8, "{outcome:?}");
}
