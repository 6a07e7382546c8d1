use synod_consensus::engine::register;
use synod_scenario::check::{measured, run, swarm};

use super::*;

const CHAIN: &str =
    "peers = 7\nchain = { block-time = '1 s', engine = { kind = 'slots', epoch-slots = 4 } }";

#[test]
fn the_swarm_finds_no_failure() {
    let met = swarm(register::<Slots>(), 60);
    for event in ["final checkpoints", "reorganisations", "twins"] {
        assert!(met.contains_key(event), "no run had {event}: {met:?}");
    }
}

#[test]
fn each_validator_votes_once_in_an_epoch() {
    register::<Slots>();
    assert_eq!(measured(CHAIN)["votes_per_block"], 7.0 * 6.0 / 4.0);
}

/// The run has 20 epochs, and each of the seven validators counts.
#[test]
fn checkpoints_become_final_only_while_two_thirds_are_together() {
    register::<Slots>();
    let finalized = |actions: &str| {
        let outcome = run(&format!("{CHAIN}\nactions = [{actions}]"));
        assert!(outcome.chain.height > 30, "the chain must grow in any case");
        outcome.engine_events.get("final checkpoints").map_or(0, |count| count / 7)
    };
    let cut = "{ do = 'cut', at = '2 s', peers = ['0-2'] }";
    assert!(finalized("") >= 17);
    assert_eq!(finalized(cut), 0);
    assert!((4..=9).contains(&finalized(&format!("{cut}, {{ do = 'reconnect', at = '40 s' }}"))));
}

#[test]
fn leaders_are_drawn_by_stake() {
    register::<Slots>();
    let text = "peers = 2\nchain = { block-time = '100 ms', engine = { kind = 'slots', stakes = \
                [9, 1] } }\nadversaries = [{ peers = [0], behaviour = 'silent' }]";
    // A tenth of 800 slots. Four standard deviations are 34.
    let height = run(text).chain.height;
    assert!((46..=114).contains(&height), "{height}");
}

#[test]
fn a_validator_with_a_fast_clock_takes_no_slots_from_others() {
    register::<Slots>();
    let outcome = run(&format!(
        "{CHAIN}\nactions = [{{ do = 'clock', at = '1 s', peers = [3], ahead = '9 s' }}]"
    ));
    assert!(outcome.chain.height > 55, "{}", outcome.chain.height);
}

/// The others have little stake each, so that two thirds are more votes than a header holds.
#[test]
fn votes_that_fit_into_no_single_header_still_make_blocks_final() {
    register::<Slots>();
    let stakes: Vec<u64> = [42].into_iter().chain([1; 94]).collect();
    let outcome = run(&format!(
        "peers = 95\nchain = {{ block-time = '4 s', engine = {{ kind = 'slots', epoch-slots = 4, \
         stakes = {stakes:?} }} }}\nabsent = [0]"
    ));
    assert!(outcome.engine_events.contains_key("final checkpoints"), "{outcome:?}");
}
