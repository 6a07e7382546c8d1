//! What the replica does for every engine with validators, in the simulator.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;

use serde_json::Value;
use synod_lab::check::{measured, twins};

use crate::support::{PATIENCE, Running, json, program};

const FINAL_AT_ONCE: [&str; 3] = ["pbft", "raft", "tendermint"];
const WITH_VALIDATORS: [&str; 5] = ["pbft", "raft", "tendermint", "slots", "gasper"];
const BYZANTINE: [&str; 3] = ["pbft", "tendermint", "slots"];

/// Runs a scenario on links of 50 ms, and returns the report. `fields` has the rest.
fn run(engine: &str, validators: u32, fields: &str) -> Value {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let path = folder.path().join("scenario.toml");
    let text = format!(
        "name = 'test'\nconfirmations = 1\nlinks.delay = '50 ms'\nchain.engine = {{ kind = \
         '{engine}', validators = {validators} }}\n{fields}"
    );
    std::fs::write(&path, text).expect("the folder is writable");
    let output = Command::new(program()).args(["sim", "run", "--json"]).arg(path).output();
    json(&[engine], &output.expect("the program runs"))
}

fn assert_all_confirmed(engine: &str, report: &Value) {
    let payments = &report["outcome"]["payments"];
    assert!(payments["acknowledged"].as_u64() > Some(5), "{engine}: {payments}");
    assert_eq!(payments["confirmed"], payments["acknowledged"], "{engine}: {}", report["stalled"]);
}

/// The number of messages of these kinds.
fn sent(report: &Value, kinds: &[&str]) -> u64 {
    let all = report["outcome"]["messages"].as_array().expect("a list").iter();
    let chosen = all.filter(|it| kinds.iter().any(|kind| it["kind"] == *kind));
    chosen.filter_map(|it| it["messages"].as_u64()).sum()
}

#[test]
fn votes_are_relayed_where_validators_are_not_linked() {
    for engine in WITH_VALIDATORS {
        let fields = "peers = 9\ntopology = { kind = 'ring', neighbours = 1 }\nchecks = \
                      ['oracles']\nchain.block-time = '1 s'\nload = { rate = 1.0, until = '15 s' \
                      }\nstop.time = '40 s'";
        assert_all_confirmed(engine, &run(engine, 6, fields));
    }
}

#[test]
fn a_follower_gets_each_decided_block_once_and_a_voter_never() {
    for engine in FINAL_AT_ONCE {
        let fields = "peers = 7\ntopology.kind = 'complete'\nload = { rate = 1.0, from = '5 s', \
                      until = '25 s' }\nstop.time = '30 s'";
        let report = run(engine, 4, fields);
        let height = report["outcome"]["chain"]["height"].as_u64().expect("a height");
        let copies = sent(&report, &["block", "push_block"]);
        assert!((3 * height..=3 * height + 6).contains(&copies), "{engine}: {copies}, {height}");
    }
}

/// The block time of ten minutes means nothing to these engines.
#[test]
fn a_follower_that_missed_blocks_gets_them_soon() {
    for engine in FINAL_AT_ONCE {
        let fields = "peers = 5\ntopology.kind = 'complete'\nload = { rate = 2.0, until = '10 s' \
                      }\nactions = [{ do = 'cut', at = '5 s', peers = [4], direction = 'in' }, { \
                      do = 'reconnect', at = '15 s' }]\nstop.time = '300 s'";
        let delay = &run(engine, 4, fields)["outcome"]["spread"]["delay_percentiles"]["100"];
        assert!(delay.as_f64().is_some_and(|seconds| seconds < 30.0), "{engine}: {delay}");
    }
}

#[test]
fn a_leader_that_hears_nothing_is_replaced() {
    for engine in FINAL_AT_ONCE {
        let fields = "peers = 4\ntopology.kind = 'complete'\nload = { rate = 2.0, until = '20 s' \
                      }\nactions = [{ do = 'cut', at = '5 s', peers = ['leader'], direction = \
                      'in' }]\nstop.time = '60 s'";
        assert_all_confirmed(engine, &run(engine, 4, fields));
    }
}

#[test]
fn a_backlog_on_slow_lines_is_worked_off_on_either_route() {
    for engine in FINAL_AT_ONCE {
        for route in ["gossip", "leader"] {
            let fields = format!(
                "peers = 4\ntopology.kind = 'complete'\nlinks.upload = '500 \
                 kbit/s'\nchain.payments = '{route}'\nload = {{ rate = 15.0, until = '35 s' \
                 }}\nactions = [{{ do = 'cut', at = '5 s', peers = [0, 1] }}, {{ do = \
                 'reconnect', at = '35 s' }}]\nstop.time = '100 s'"
            );
            assert_all_confirmed(&format!("{engine} by {route}"), &run(engine, 4, &fields));
        }
    }
}

#[test]
fn a_validator_whose_clock_was_ahead_is_relayed_again_after_a_restart() {
    let fields = "peers = 4\ntopology = { kind = 'ring', neighbours = 1 }\nload = { rate = 10.0, \
                  until = '50 s' }\nactions = [{ do = 'clock', at = '3 s', peers = [2], ahead = \
                  '1 h' }, { do = 'crash', at = '25 s', peers = [2] }, { do = 'heal', at = '26 s' \
                  }, { do = 'crash', at = '35 s', peers = [1] }]\nstop.time = '80 s'";
    let report = run("pbft", 4, fields);
    assert!(report["outcome"]["payments"]["confirmed"].as_u64() > Some(400), "{report}");
}

#[test]
fn a_validator_with_a_fast_clock_does_not_slow_the_others_down() {
    for engine in FINAL_AT_ONCE {
        let fields = "peers = 4\ntopology.kind = 'complete'\nload = { rate = 300.0, until = '8 s' \
                      }\nactions = [{ do = 'clock', at = '1 s', peers = [3], ahead = '1 min' \
                      }]\nstop.time = '11 s'";
        assert_all_confirmed(engine, &run(engine, 4, fields));
    }
}

#[test]
fn a_run_without_a_quorum_says_so() {
    for engine in FINAL_AT_ONCE {
        let fields = "peers = 4\ntopology.kind = 'complete'\nload.rate = 1.0\nactions = [{ do = \
                      'crash', at = '5 s', peers = ['leader', '1 followers'] }]\nstop.time = '20 \
                      s'";
        let reason = "no quorum: 2 of 4 validators connected, 3 needed";
        assert_eq!(run(engine, 4, fields)["stalled"], reason, "{engine}");
    }
}

#[test]
fn the_wait_for_the_first_final_block_of_long_epochs_is_no_stall() {
    for engine in ["gasper", "slots"] {
        let fields = "peers = 4\ntopology.kind = 'complete'\nload.rate = 0.5\nchain.block-time = \
                      '1 s'\nchain.params.epoch_slots = 32\nstop.time = '60 s'";
        let report = run(engine, 4, fields).to_string();
        assert!(!report.contains("oldest_seconds"), "{report}");
    }
}

#[test]
fn the_traffic_is_split_by_purpose_and_the_votes_follow_the_papers() {
    synod_engines::register_all();
    for engine in FINAL_AT_ONCE {
        let figures = measured(&format!(
            "peers = 7\nchain = {{ payments = 'gossip', engine = {{ kind = '{engine}', validators \
             = 7 }} }}"
        ));
        let part = |purpose: &str| figures[format!("{purpose}_messages").as_str()];
        let sum: f64 =
            ["consensus", "endorsement", "payment", "block", "upkeep"].map(part).iter().sum();
        assert!((sum - figures["messages_per_payment"]).abs() < 1e-9, "{engine}: {figures:?}");
        // Each payment has a block of its own, and is flooded over the 21 links.
        assert_eq!(figures["votes_per_block"], figures["messages_to_decide_theory"], "{engine}");
        assert!(part("consensus") >= figures["votes_per_block"], "{engine}: {figures:?}");
        assert_eq!((part("payment"), part("block")), (36.0, 0.0), "{engine}");
    }
}

#[test]
fn one_twin_too_many_makes_conflicting_blocks_final() {
    one_twin_too_many_forks(&BYZANTINE);
}

/// The twins must keep the sides apart for several epochs, which takes many seeds.
#[test]
fn one_twin_too_many_forks_gasper() {
    one_twin_too_many_forks(&["gasper"]);
}

fn one_twin_too_many_forks(engines: &[&str]) {
    synod_engines::register_all();
    for engine in engines {
        for (validators, tolerated) in [(4, 1), (7, 2)] {
            let fork = twins(engine, validators, tolerated + 1, 0..200);
            assert!(fork.is_some(), "{engine} with {validators} validators");
        }
    }
}

#[test]
fn tolerated_twins_make_no_conflicting_blocks_final() {
    tolerated_twins_never_fork(4);
}

#[test]
fn tolerated_twins_fork_nothing_in_two_thousand_seeds() {
    tolerated_twins_never_fork(2_000);
}

fn tolerated_twins_never_fork(seeds: u64) {
    synod_engines::register_all();
    thread::scope(|scope| {
        for engine in BYZANTINE.into_iter().chain(["gasper"]) {
            scope.spawn(move || {
                assert_eq!(twins(engine, 4, 1, 0..seeds), None, "{engine}");
                assert_eq!(twins(engine, 7, 2, 0..seeds), None, "{engine}");
            });
        }
    });
}

#[test]
fn a_redirected_swarm_writes_its_progress_as_lines() {
    let mut command = Command::new(program());
    command.args("swarm --consensus raft --nodes 4 --jobs 1 --seeds 1000000".split(' '));
    command.stdout(Stdio::null()).stderr(Stdio::piped());
    let mut swarm = Running(command.spawn().expect("the program starts"));
    let errors = BufReader::new(swarm.0.stderr.take().expect("it is piped"));
    let (sender, receiver) = mpsc::channel();
    let mut lines = errors.lines().map_while(Result::ok);
    thread::spawn(move || sender.send(lines.find(|line| line.starts_with("progress: "))));
    let line = receiver.recv_timeout(PATIENCE).expect("it writes").expect("it still runs");
    assert!(line.contains(" of 1000000 seeds in "), "{line}");
}

#[test]
fn the_swarm_passes_only_the_seeds_that_it_runs_whole() {
    let swarm = |options: &str| {
        let line = format!("swarm --consensus pbft --first-seed 46 --seeds 2 --json {options}");
        let args = Vec::from_iter(line.split(' '));
        json(&args, &Command::new(program()).args(&args).output().expect("it runs"))
    };
    let whole = swarm("--switches 0");
    assert_eq!(whole["verdicts"], serde_json::json!({"pass": 2}), "{whole}");
    let quick = swarm("--switches 0 --quick");
    assert_eq!(quick["verdicts"], serde_json::json!({"cut short": 1, "pass": 1}), "{quick}");
    assert_eq!(quick["cut_short"], serde_json::json!([47]), "{quick}");
}

#[test]
fn the_longest_seeds_of_the_swarm_pass_when_they_run_whole() {
    synod_engines::register_all();
    for engine in synod_consensus::engine::all().map(|about| about.name) {
        let args = ["swarm", "--consensus", engine, "--seeds", "60", "--json"];
        let output = Command::new(program()).args(args).output().expect("the program runs");
        assert_eq!(json(&args, &output)["verdicts"]["pass"], 60, "{engine}");
    }
}

#[test]
fn the_largest_committees_confirm_their_whole_load() {
    for engine in ["pbft", "tendermint"] {
        let kind = format!("chain.engine.kind={engine}");
        let size = ["--nodes", "128", "--set", "chain.engine.validators=128"];
        let args = [&["sim", "run", "pbft-64", "--json", "--set", &kind], &size[..]].concat();
        let output = Command::new(program()).args(&args).output().expect("the program runs");
        assert_all_confirmed(engine, &json(&args, &output));
    }
}

/// Linked validators with stakes of 1/rank, whose blocks are full with two transactions.
const SKEWED: &str = "topology.kind = 'complete'\nchain.params.stakes = 'zipf'\n\
                      chain.block-bytes-max = 1024";

/// Ten transactions come at once, while the two largest validators are down.
fn assert_full_blocks_with_long_seals(engine: &str, validators: u32, codec: bool) {
    let fields = format!(
        "{SKEWED}\npeers = {validators}\nabsent = [0, 1]\ncodec = {codec}\nstop.time = '60 s'\n\
         load = {{ rate = 100.0, arrivals = 'constant', until = '2095 ms' }}"
    );
    let report = run(engine, validators, &fields);
    assert_all_confirmed(engine, &report);
    let chain = &report["outcome"]["chain"];
    assert!(chain["height"].as_u64() <= Some(7), "{engine}: three must be full: {chain}");
    assert!(chain["block_bytes_mean"].as_f64() > Some(1_024.0 + 6_400.0), "{engine}: {chain}");
}

#[test]
fn a_full_block_stays_valid_with_more_votes_than_a_usual_seal_holds() {
    assert_full_blocks_with_long_seals("jolteon", 129, false);
}

#[test]
fn real_sized_committees_encode_and_decode_full_blocks() {
    assert_full_blocks_with_long_seals("tendermint", 180, true);
    assert_full_blocks_with_long_seals("jolteon", 255, true);
}

#[test]
fn real_sized_committees_serve_a_late_node_more_headers_than_one_answer_holds() {
    let fields = format!(
        "{SKEWED}\npeers = 256\nabsent = [0, 1, 255]\nchain.coins = 200\nstop.time = '70 s'\n\
         load = {{ rate = 600.0, arrivals = 'constant', until = '3 s' }}\n\
         actions = [{{ do = 'start', at = '60 s', peers = [255] }}]"
    );
    let report = run("jolteon", 255, &fields);
    assert_all_confirmed("jolteon", &report);
    let chain = &report["outcome"]["chain"];
    assert!(chain["height"].as_u64() > Some(250) && chain["is_agreed"] == true, "{chain}");
}

#[test]
fn real_sized_committees_pass_the_oracles_after_cuts_and_crashes() {
    synod_engines::register_all();
    let all = synod_consensus::engine::added().map(|engine| (engine, 129));
    let is_cheap = |name| ["raft", "tendermint", "slots", "jolteon", "gasper"].contains(&name);
    let cheap = synod_consensus::engine::added().filter(|engine| is_cheap(engine.about().name));
    for (engine, validators) in all.chain(cheap.map(|engine| (engine, 255))) {
        let stakes = if engine.weighs_stakes() { "chain.params.stakes = 'zipf'" } else { "" };
        let [cut, crashed] = [validators - 2, validators - 1];
        let fields = format!(
            "peers = {validators}
            topology.kind = 'complete'
            checks = ['oracles']
            chain.block-time = '1 s'
            {stakes}
            load = {{ rate = 10.0, arrivals = 'constant', until = '3 s' }}
            actions = [
                {{ do = 'cut', at = '2200 ms', peers = [2, {cut}], direction = 'in' }},
                {{ do = 'crash', at = '2400 ms', peers = [1, {crashed}] }},
                {{ do = 'heal', at = '4 s' }},
            ]
            stop.time = '6 s'"
        );
        let name = engine.about().name;
        let chain = &run(name, validators, &fields)["outcome"]["chain"];
        assert!(chain["height"].as_u64() > Some(0), "{name} with {validators}: {chain}");
    }
}
