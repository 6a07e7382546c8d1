//! `synod attack double-spend` against the engines with validators, on real nodes and simulated.

use std::time::Duration;

use serde_json::{Value, json};
use synod_localnet::description::settings::{Consensus, Settings};
use synod_localnet::query::status;

use crate::outside::{NetDir, text};
use crate::states::printed;
use crate::support::{Net, Running, synod_in, wait};

async fn network(engine: &str, nodes: usize) -> Net {
    synod_engines::register_all();
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::named(engine).expect("the program has the engine");
        settings.block_time = Duration::from_millis(500);
    };
    Net::up(nodes, configure).await
}

fn double_spend(net: &Net, args: &[&str]) -> Value {
    net.synod_json(&[&["attack", "double-spend", "--timeout", "1m"], args].concat())
}

/// The default attack takes the merchant's coin in a copy. With one colluder fewer, it does not.
async fn check_final_blocks(engine: &str, nodes: usize, colluders: &[&str]) -> Value {
    let net = network(engine, nodes).await;
    let report = double_spend(&net, &[]);
    assert_eq!(report["turned"], json!(colluders), "{report:#}");
    assert_eq!(report["lost"], 100_000_000, "{report:#}");
    let run = &report["runs"][0];
    assert!(run["halted"].as_array().is_some_and(|halted| halted.len() >= 2), "{run:#}");

    let held = double_spend(&net, &["--colluders", &(colluders.len() - 1).to_string()]);
    assert_eq!(
        (&held["lost"], &held["runs"][0]["outcome"]),
        (&json!(0), &json!("gave_up")),
        "{held:#}"
    );

    let status = status::status(&net.network).await;
    assert_eq!((status.ready_count(), status.violation()), (nodes, None));
    assert_eq!(status.height_max.map(|height| height.0), Some(0), "only the copies were attacked");
    assert_no_files_are_left(&net);
    report
}

fn assert_no_files_are_left(net: &Net) {
    let left = std::fs::read_dir(net.network.dir().join("attackers")).map_or(0, Iterator::count);
    assert_eq!(left, 0, "the attack must remove its nodes' files");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_of_four_fork_pbft_and_one_does_not() {
    check_final_blocks("pbft", 4, &["peer1", "peer2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_series_in_place_is_complete_once_the_network_has_halted() {
    let report = double_spend(&network("pbft", 4).await, &["--in-place", "--runs", "2"]);
    assert_eq!((&report["tried"], &report["is_complete"]), (&json!(1), &json!(true)));
}

#[test]
fn a_forked_network_starts_again_and_says_that_it_has_forked() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    let report = net.run("attack double-spend --in-place");
    net.run("down");
    let started = printed(&net, "up --detach");
    assert!(started.contains("The chain has forked") && !started.contains("Try next"), "{started}");
    let payment = text(&report["runs"][0]["payment"]);
    let shown = printed(&net, &format!("tx show {payment} --peer peer4"));
    assert!(shown.contains("final on its side of a fork"), "{shown}");
    assert!(shown.contains("peer4 has halted because of it."), "{shown}");
    assert!(!shown.contains(FORK_WARNING), "it is told once: {shown}");

    for line in ["wallet balance bob", "wallet balance --all", "tx list", "validator list"] {
        let shown = printed(&net, line);
        assert_eq!(shown.matches(FORK_WARNING).count(), 1, "{line}: {shown}");
    }
    for line in [
        "tx send --from alice --to bob --amount 1 --peer peer4",
        "load --rate 1 --duration 1s --fee 0.001 --settle 0s --peer peer4",
    ] {
        let output = synod_in(&net.path, &Vec::from_iter(line.split(' ')));
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(error.contains(FORK_WARNING), "{line}: {output:?}");
    }
    for line in ["status", "validator list"] {
        let output = synod_in(&net.path, &Vec::from_iter(line.split(' ')));
        let table = String::from_utf8_lossy(&output.stdout);
        let row = table.lines().find(|row| row.starts_with("peer4"));
        assert!(row.is_some_and(|row| row.contains("halted")), "{line}: {table}");
    }
    assert_eq!(net.run("validator list")["validators"][3]["state"], "ready");
    assert!(printed(&net, "validator list").contains("there is no quorum"));
}

const FORK_WARNING: &str = "warning: the chain has forked at height 1";

#[tokio::test(flavor = "multi_thread")]
async fn two_of_four_fork_tendermint_and_one_does_not() {
    check_final_blocks("tendermint", 4, &["peer1", "peer2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_three_forks_raft_and_a_partition_alone_does_not() {
    let report = check_final_blocks("raft", 3, &["peer1"]).await;
    assert!(report.to_string().contains("do not carry all their votes"), "{report:#}");
}

/// An attack can fail, most often on a busy machine. Leaders are drawn, so the merchant's side may
/// get ten blocks ahead, or catch up before the sides have met again. And if the partition begins
/// while votes are under way, that side alone may justify a checkpoint.
#[tokio::test(flavor = "multi_thread")]
async fn a_partition_of_slots_costs_the_merchant_its_coin_only_by_a_reorganisation() {
    let report = double_spend(&network("slots", 5).await, &[]);
    assert_eq!((&report["strategy"], &report["turned"]), (&json!("partition"), &json!([])));
    let run = &report["runs"][0];
    if run["outcome"] == "undone" {
        assert_eq!(report["lost"], 100_000_000, "{report:#}");
        assert!(run["reorganisation"].as_u64() >= Some(2), "{report:#}");
    } else {
        assert!(run["outcome"] == "gave_up" || run["outcome"] == "kept", "{report:#}");
        assert_eq!(report["lost"], 0, "{report:#}");
    }
}

/// The same script as on real nodes, with a seed that makes its outcome certain.
#[test]
fn simulated_slots_loses_confirmations_to_a_partition() {
    let report =
        NetDir::new().run("attack double-spend --sim --consensus slots --nodes 5 --seed 1");
    assert_eq!(report["strategy"], "partition", "{report:#}");
    assert_eq!(report["undone"], 1, "{report:#}");
}

#[test]
fn simulated_gasper_loses_confirmations_to_the_side_with_more_votes() {
    let report = NetDir::new()
        .run("attack double-spend --sim --consensus gasper --nodes 5 --seed 1 --runs 5");
    assert_eq!(report["strategy"], "partition", "{report:#}");
    assert_eq!(report["undone"], 5, "{report:#}");
}

#[test]
fn a_fork_of_gasper_says_why_it_names_no_culprits() {
    let command = "attack double-spend --sim --consensus gasper --nodes 4 --colluders 2 --runs 1";
    let story = printed(&NetDir::new(), command);
    assert!(story.contains("synod names no culprits: the votes"), "{story}");
}

#[tokio::test(flavor = "multi_thread")]
async fn ctrl_c_brings_the_far_side_back() {
    let net = network("pbft", 4).await;
    let mut command = std::process::Command::new(crate::support::program());
    command.args(["attack", "equivocation", "--colluders", "1", "--for", "1h"]);
    let command = command.env("SYNOD_DIR", net.network.dir()).stdout(std::process::Stdio::null());
    let mut attack = Running(command.spawn().expect("the program runs"));
    wait("a peer to leave its place", async || net.network.running_count() == 3).await;
    let id = nix::unistd::Pid::from_raw(attack.0.id().cast_signed());
    nix::sys::signal::kill(id, nix::sys::signal::Signal::SIGINT).expect("a running process");
    assert_eq!(attack.0.wait().expect("an exit status").code(), Some(8));
    assert_no_files_are_left(&net);
    net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "bob", "--amount", "1", "--wait", "1",
    ]);
    net.wait_same_tip(1).await;
    assert_eq!(net.network.running_count(), 4);
}

#[test]
fn a_simulated_merchant_has_the_chosen_peer_and_may_wait_long() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let story = |options: &str| {
        let line = format!("attack double-spend --sim {options}");
        let output = synod_in(folder.path(), &line.split(' ').collect::<Vec<_>>());
        String::from_utf8([output.stdout, output.stderr].concat()).expect("text")
    };
    for (options, expected) in [
        ("--consensus pbft --peer peer3", "the merchant, at peer3,"),
        ("--consensus pbft --peer peer9", "expected peer1 to peer4"),
        ("--consensus pbft --colluders 1", "2 of the 3 votes"),
        ("--consensus slots -z 100", "the payment is reversed"),
        ("--consensus pbft --nodes 5", "claims to tolerate 1 Byzantine validator among 5"),
        ("--consensus pbft --nodes 5", "not a majority: among 100 validators, 34 would do"),
        ("--consensus raft", "crashes, but no Byzantine validator"),
        ("--consensus raft", "among 99 validators, 1 would do"),
        ("--consensus pbft --runs 2", "the partition heals"),
        ("--consensus pbft --runs 2", "ATTACK OUTCOME GAIN SECONDS 1 reversed 1"),
        ("--consensus pbft --runs 2", "2 of 2 attacks reversed a payment"),
    ] {
        let story = Vec::from_iter(story(options).split_whitespace().map(str::to_owned)).join(" ");
        assert!(story.contains(expected), "{options}: {story}");
    }
}

#[test]
fn in_the_simulator_final_blocks_fall_to_enough_colluders_only() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let undone = |engine: &str, nodes: usize, colluders: usize| {
        let line = format!(
            "attack double-spend --sim --json --runs 3 --consensus {engine} --nodes {nodes} \
             --colluders {colluders}"
        );
        let output = synod_in(folder.path(), &line.split_whitespace().collect::<Vec<_>>());
        let report: Value = serde_json::from_slice(&output.stdout).expect("a report");
        report["undone"].as_u64().unwrap_or_else(|| panic!("{line}: {report:#}"))
    };
    for (engine, nodes, needed) in
        [("gasper", 4, 2), ("raft", 5, 1), ("slots", 4, 2), ("tendermint", 7, 3)]
    {
        assert_eq!(undone(engine, nodes, needed), 3, "{engine}");
        assert_eq!(undone(engine, nodes, needed - 1), 0, "{engine}");
    }
}
