use std::string::ToString;
use std::vec;

use synod_consensus::engine::{BlockId, Bytes, register};
use synod_scenario::check::{measured, run, swarm};

use super::oracle::{Fact, Figure3};
use super::*;

#[test]
fn the_swarm_finds_no_failure() {
    let met = swarm(register::<Raft>(), 60);
    for event in ["changes of members", "elections", "snapshots"] {
        assert!(met.contains_key(event), "no run had {event}: {met:?}");
    }
}

#[test]
fn a_block_takes_one_round_of_calls_and_a_payment_four_delays() {
    register::<Raft>();
    let figures = measured("peers = 7\nchain.engine.kind = 'raft'");
    assert_eq!((figures["messages_to_decide"], figures["messages_to_decide_theory"]), (12.0, 12.0));
    assert!((figures["client_latency_p50"] - 0.2).abs() < 0.002, "{figures:?}");
}

/// The three new members are no majority of the seven validators.
#[test]
fn the_chain_goes_on_after_all_former_members_have_crashed() {
    register::<Raft>();
    let confirmed = |changes: &str| {
        let outcome = run(&format!(
            "peers = 7\nchain.engine = {{ kind = 'raft', changes = [{changes}] }}\n\
             actions = [{{ do = 'crash', at = '20 s', peers = ['0-3'] }}]"
        ));
        outcome.payments.confirmed
    };
    assert!(confirmed("{ height = 3, members = [4, 5, 6] }") > 50);
    assert!(confirmed("") <= 21);
}

#[test]
fn wrong_members_are_refused() {
    let changes = vec![Change { height: 1, members: vec![0, 3] }];
    let error = RaftParams { changes, ..RaftParams::default() }
        .check(3)
        .expect_err("there is no validator 3");
    assert_eq!(error, "`changes` has the members [0, 3], but needs one or more of 0 to 2");
}

#[test]
fn the_oracle_names_each_property_of_figure_3() {
    let id = |byte| BlockId(Bytes([byte; 32]));
    let elected = |term| Fact::Elected { term, base: Height(0), entries: vec![] };
    let committed = || Fact::Committed { term: 1, index: Height(1), id: id(1) };
    let position = Position { term: 1, index: Height(1) };
    for (first, second, property) in [
        (elected(1), elected(1), "Election Safety"),
        (elected(1), Fact::Overwritten { term: 1 }, "Leader Append-Only"),
        (Fact::Stored(position, id(1)), Fact::Stored(position, id(2)), "Log Matching"),
        (committed(), elected(2), "Leader Completeness"),
        (elected(2), committed(), "Leader Completeness"),
        (Fact::Applied(Height(1), id(1)), Fact::Applied(Height(1), id(2)), "State Machine Safety"),
    ] {
        let mut oracle = Figure3::default();
        assert_eq!(oracle.on_fact(ValidatorId(0), &first), Ok(()));
        let error = oracle.on_fact(ValidatorId(0), &second).expect_err(property);
        assert_eq!(error.split(':').next().map(ToString::to_string), Some(property.into()));
    }
}
