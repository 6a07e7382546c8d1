use synod_sim::World;

use super::*;
use crate::Scenario;
use crate::checked_run::{CheckedRun, RunOptions, examine};

/// Twelve seconds of four validators of pBFT, with the scenario's default checks.
fn run(fields: &str) -> CheckedRun {
    let scenario = Scenario::parse(&format!(
        "name = 'moves'
        peers = 4
        topology.kind = 'complete'
        links.delay = '20 ms'
        load = {{ rate = 2.0, arrivals = 'constant' }}
        stop.time = '12 s'
        chain.engine = {{ kind = 'pbft', validators = 4, view-timeout = '1 s' }}
        {fields}"
    ));
    let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
    let plan = scenario.draw_in(1, ".".as_ref()).expect("the scenario is valid");
    let options = RunOptions { checks: scenario.checks, ..RunOptions::default() };
    examine(plan, &options, |_| crate::Watch::GoOn)
}

/// The rounds in which moves began (+) and ended (-).
fn changes(world: &World<Trial>) -> String {
    let change = |it: &MoveChange| format!("{}{}", if it.begins { '+' } else { '-' }, it.round);
    Vec::from_iter(world.experiment().history().moves.iter().take(6).map(change)).join(" ")
}

fn view(run: &CheckedRun) -> u64 {
    run.world.experiment().observed().view.0
}

#[test]
fn a_move_lasts_for_its_rounds_and_repeats_without_a_gap() {
    for (timing, expected) in [
        ("round = 3, rounds = 2", "+3 -5"),
        ("round = 2, every = 3", "+2 -3 +5 -6 +8 -9"),
        ("every = 1", "+1"),
        ("leader = 0, round = 4", "+4"),
        ("leader = 1", ""),
    ] {
        let step = "do = 'mute', peers = [3], messages = ['commit']";
        let ran = run(&format!("schedule = [{{ {step}, {timing} }}]"));
        assert_eq!(changes(&ran.world), expected, "{timing}");
        assert_eq!(ran.world.net().stats().lost > 0, !expected.is_empty(), "{timing}");
    }
}

#[test]
fn only_the_named_messages_to_the_named_nodes_are_lost() {
    let view_after = |filter: &str| {
        view(&run(&format!("schedule = [{{ do = 'mute', peers = [0], every = 1, {filter} }}]")))
    };
    assert_eq!(view_after("messages = ['pre_prepare']"), 1);
    assert_eq!(view_after("messages = ['commit']"), 0);
    assert_eq!(view_after("messages = ['commit'], others = [3]"), 0);
}

#[test]
fn a_move_that_stalls_all_validators_ends_unless_it_repeats() {
    let split =
        |timing: &str| run(&format!("schedule = [{{ do = 'split', peers = [0, 1], {timing} }}]"));
    assert!(split("rounds = 1000").outcome.chain.height > 0);
    assert_eq!(split("every = 1").outcome.chain.height, 0);
}

#[test]
fn a_move_by_the_senders_round_loses_the_messages_of_exactly_its_rounds() {
    let lost = |fields: &str| {
        let step = "messages = ['commit'], peers = [3], round = 3, by-sender = true";
        run(&format!("schedule = [{{ {step}, {fields} }}]")).world.net().stats().lost
    };
    assert_eq!(lost("do = 'mute'"), 3);
    assert_eq!(lost("do = 'mute', others = [1], rounds = 2"), 2);
    assert_eq!(lost("do = 'deafen', others = [1]"), 1);
}

#[test]
fn a_run_fails_if_it_ends_in_a_longer_stall_than_its_scenario_allows() {
    let failure = |down: &str, limit: &str| {
        let step = format!("do = 'crash', peers = {down}, round = 3, every = 1");
        run(&format!("stall-max = '{limit}'\nschedule = [{{ {step} }}]")).broken.map(|it| it.reason)
    };
    assert_eq!(failure("[3]", "5 s"), None);
    assert_eq!(failure("[2, 3]", "12 s"), None);
    let reason = failure("[2, 3]", "5 s").expect("two of four are no quorum");
    assert!(reason.starts_with("no progress: no block has become final above height"), "{reason}");
}

#[test]
fn delays_crashes_and_adversaries_end_with_their_moves() {
    let with = |step: &str| {
        run(&format!(
            "adversaries = [{{ peers = [0], behaviour = 'scheduled' }}]
            schedule = [{{ {step}, peers = [0], round = 3, rounds = 2 }}]"
        ))
    };
    let slowest = |ran: &CheckedRun, rounds: std::ops::Range<usize>| {
        let all = &ran.world.experiment().history().rounds[rounds];
        all.windows(2).map(|pair| pair[1].at.since(pair[0].at)).max().unwrap_or_default()
    };
    for step in ["do = 'delay', delay = '700 ms'", "do = 'misbehave', behaviour = 'slow'"] {
        let ran = with(step);
        assert!(slowest(&ran, 2..5) > Duration::from_millis(700), "{step}");
        assert!(slowest(&ran, 7..12) < Duration::from_millis(600), "{step}");
    }
    let crashed = with("do = 'crash'");
    assert_eq!(view(&crashed), 1);
    assert!(crashed.world.net().is_up(PeerId(0)));
    let clients = crashed.world.experiment().acknowledged().values();
    assert!(clients.map(|it| it.by.0).min() == Some(1), "clients avoid the scheduled validator");
}

#[test]
fn healing_ends_the_schedule_and_the_oracles_accept_it() {
    let ran = run("checks = ['oracles']
        actions = [{ do = 'heal', at = '8 s' }]
        schedule = [{ do = 'crash', peers = [1], every = 1 }, { do = 'restart', peers = [2], every = 2 }]");
    assert_eq!(ran.broken.map(|broken| broken.reason), None);
    assert!(ran.world.net().is_up(PeerId(1)));
}

#[test]
fn the_timer_of_a_healed_schedule_mines_no_block() {
    let ran = run("checks = []
        mining.miners = []
        actions = [{ do = 'heal', at = '1 s' }]
        schedule = [{ do = 'mute', peers = [0] }]");
    assert_eq!(ran.broken.map(|broken| broken.reason), None);
}

#[test]
fn a_fork_under_a_schedule_fails_the_check_of_agreement() {
    let split = |twins: &str, side: &str| {
        run(&format!(
            "adversaries = [{{ peers = {twins}, behaviour = 'twins' }}]
            schedule = [{{ do = 'split', peers = {side}, every = 1 }}]"
        ))
    };
    assert!(split("[0]", "[0, 1, 2]").broken.is_none());
    let reason = split("[0, 1]", "[0, 1, 2]").broken.expect("each side has a quorum").reason;
    assert!(reason.starts_with("two blocks are final at height 1: "), "{reason}");
}
