//! Duelling proposers (Lamport, "Paxos Made Simple", 2001, section 2.4). The protocol is that of
//! `paxos.rs`.
//!
//! Each proposer gets its promises, but before its proposal arrives, the other one has got promises
//! for a higher ballot. No message is lost and nobody crashes, and yet nothing is ever chosen. Here
//! all messages take 10 ms, and the proposers try again every 30 ms, in turn. Paxos guarantees
//! safety only; a random pause, or one leader, ends the duel.

use super::paxos::{Fact, Node, chosen};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "paxos-duel",
    source: "Lamport 2001, section 2.4",
    file: file!(),
    claim: "two proposers that keep overtaking each other choose nothing, although nothing fails",
    always: "--delay 10ms --set patience=30",
    has_one_schedule: true,
    excluded: |setup| {
        let is_the_duel =
            setup.faults == Setup::calm(setup.classic, 0).faults && setup.is("patience", "30");
        (!is_the_duel).then_some("any other schedule")
    },
    params: &[Param {
        name: "patience",
        about: "the milliseconds between a proposer's ballots; 0 is a random time",
        values: Values::Numbers(0..=10_000),
    }],
    roles: &["alice", "bob"],
    nodes: 5,
    sizes: 5..=100,
    until: ms(1_000),
    moments: &["after-promise", "after-accept"],
    broken: "--set patience=0",
    broken_by: "proposers wait for a random time, so one gets through",
    run: |setup| simulate_with(setup, judge),
    ..Classic::USUAL
};

fn judge(run: &Run<Node>) -> Finding {
    if let Some((ballot, value)) = chosen(run).first() {
        return Err(format!("the duel ends: {value} is chosen in ballot {ballot}"));
    }
    let ballots = run.facts.iter().filter(|report| matches!(report.fact, Fact::Began)).count();
    Ok(Seen::new(format!(
        "{} in {}, and nothing is chosen",
        count(ballots, "ballot"),
        span(CLASSIC.until)
    )))
}
