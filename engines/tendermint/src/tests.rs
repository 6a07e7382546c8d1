use alloc::string::ToString;

use synod_consensus::Chain;
use synod_consensus::engine::register;
use synod_scenario::Scenario;
use synod_scenario::check::{measured, run, swarm};
use synod_scenario::swarm::{Swarm, SwarmTest};

use super::*;

#[test]
fn the_swarm_finds_no_failure() {
    let met = swarm(register::<Tendermint>(), 60);
    for event in ["amnesiac", "further rounds", "twins"] {
        assert!(met.contains_key(event), "no run had {event}: {met:?}");
    }
}

/// In this run, a validator that has lost its disk is the only one that has some transactions.
#[test]
fn nobody_waits_for_the_payments_of_a_retired_validator() {
    let swarm = SwarmTest::of_engine(Swarm::of(register::<Tendermint>().about().name));
    assert!(swarm.with_switches(0).run_seed(1_226_000_557).report.verdict.is_pass());
}

#[test]
fn a_block_takes_a_proposal_and_two_votes_of_each_to_all_and_a_payment_four_delays() {
    register::<Tendermint>();
    let figures = measured("peers = 7\nchain.engine.kind = 'tendermint'");
    assert_eq!((figures["messages_to_decide"], figures["messages_to_decide_theory"]), (90.0, 90.0));
    assert!((figures["client_latency_p50"] - 0.2).abs() < 0.002, "{figures:?}");
}

#[test]
fn a_height_takes_the_pause_and_three_delays_if_it_has_transactions_or_may_be_empty() {
    register::<Tendermint>();
    // A transaction comes every second.
    for (params, interval) in [
        ("commit-pause-ms = 1850", 2.0),
        ("commit-pause-ms = 100", 1.0),
        ("commit-pause-ms = 100, empty-blocks = true", 0.25),
    ] {
        let engine = format!("chain.engine = {{ kind = 'tendermint', {params} }}");
        let rate = measured(&format!("peers = 4\n{engine}"))["blocks_per_second"];
        assert!((rate * interval - 1.0).abs() < 0.06, "{params}: {rate}");
    }
}

#[test]
fn empty_blocks_are_refused_where_blocks_are_made_on_demand() {
    register::<Tendermint>();
    let text = "name = 'empty'
        peers = 4
        topology.kind = 'complete'
        links.delay = '1 ms'
        stop.time = '1 s'
        chain.engine = { kind = 'tendermint', commit-pause-ms = 100, empty-blocks = true }";
    let chain = Scenario::parse(text).and_then(|it| it.chain()).expect("a valid scenario");
    let error = Chain::real(chain.genesis().clone().on_demand()).expect_err("it has no effect");
    assert!(error.to_string().contains("`empty_blocks` has no effect"), "{error}");
}

#[test]
fn two_silent_validators_of_seven_cost_rounds_and_three_stop_the_chain() {
    register::<Tendermint>();
    let with_silent = |peers: &str| {
        run(&format!(
            "peers = 7\nchain.engine.kind = 'tendermint'\nadversaries = [{{ peers = ['{peers}'], \
             behaviour = 'silent' }}]"
        ))
    };
    let outcome = with_silent("0-1");
    assert!(
        outcome.payments.confirmed > 50 && outcome.engine_events["further rounds"] > 0,
        "{outcome:?}"
    );
    assert_eq!(with_silent("0-2").payments.confirmed, 0);
}

/// In this run, 8 of 28 validators are cut off or down, and the links lose 7 % of all messages.
#[test]
fn a_proposal_that_was_lost_comes_again_before_the_round_fails() {
    let swarm = SwarmTest::of_engine(Swarm::of(register::<Tendermint>().about().name));
    assert!(swarm.with_switches(0).run_seed(812_271_711).report.verdict.is_pass());
}
