//! A switch that is refused changes no file, and leaves the nodes running.

use std::fs;

use serde_json::{Value, json};

use super::{assert_refused, confirm, era, switch};
use crate::membership::node;
use crate::outside::{NetDir, list};
use crate::support::{synod_in, wait};

fn pids(net: &NetDir) -> Vec<Value> {
    list(&net.run("status")["peers"]).iter().map(|peer| peer["pid"].clone()).collect()
}

#[test]
fn the_advice_for_too_few_validators_leads_to_the_switch() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus raft");
    let advice = "run `synod node add --count 2`, and then switch with `--validators 4`";
    assert_refused(&net, "switch pbft", advice);
    net.run("node add --count 2");
    assert_refused(&net, "switch pbft", "as with `--validators peer1,peer2,peer3,peer4`");
    net.run("switch pbft --validators 4");
    assert_eq!(list(&net.run("validator list")["validators"]).len(), 4);
}

#[test]
fn a_wrong_request_stops_no_node() {
    let net = NetDir::new();
    net.up("--nodes 3 --light-clients 1 --consensus raft --validators 1 --payments leader");
    net.run("fault crash peer2");
    let before = pids(&net);
    for (command, reason) in [
        ("switch pbft", "pbft needs at least 4 validators"),
        ("switch pbft --block-time 1s", "no effect on pbft"),
        ("switch pos", "synod node remove peer3"),
        ("switch pow", "--payments batches"),
        ("switch pow --payments batches --hash-rate 0", "no node has a hash rate"),
        ("switch pow --validators 1", "proof of work has no validators"),
        ("switch --adversary peer2=silent", "peer2"),
        ("switch --block-time 1ms", "from 100ms to 24h"),
        ("switch --hash-rate 1k", "only proof of work has hash rates"),
        ("switch --param pace=1", "unknown parameter `pace`"),
        ("switch --validators 3", "has 2 full nodes"),
        ("switch --validators 1000", "at most 128 validators"),
        ("switch --validators 5", "first run `synod node add --count 3`"),
        ("validator add peer1", "a validator already"),
        ("validator add peer2", "synod fault restart peer2"),
        ("validator add peer2 --stake 3", "one vote"),
        ("validator add peer3", "a light client"),
        ("validator remove peer1", "at least 1 validator"),
        ("validator remove peer2", "not a validator"),
    ] {
        assert_refused(&net, command, reason);
    }
    assert_eq!(pids(&net), before);
}

#[tokio::test]
async fn the_advice_for_pbft_is_not_refused() {
    const STEPS: [&str; 2] = ["node add --count 2", "switch --validators peer1,peer2,peer5,peer6"];
    let advice = format!("`synod {}` and then `synod {}`", STEPS[0], STEPS[1]);
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    net.run("fault crash peer3,peer4");
    let status = || String::from_utf8_lossy(&synod_in(&net.path, &["status"]).stdout).into_owned();
    wait("the advice", async || status().contains(&advice)).await;
    assert_refused(&net, "validator remove peer3 peer4", &advice);
    for step in STEPS {
        net.run(step);
    }
    confirm(&net);
    net.run("down");
    for option in ["--block-time 3s", "--lottery parent"] {
        assert_refused(&net, &format!("up --detach {option}"), "leave it out");
    }
}

#[test]
fn a_doubt_about_final_blocks_starts_the_nodes_again() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus raft --validators 1 --mine payments");
    confirm(&net);
    net.run("fault wipe peer2");
    fs::write(net.path.join("peer2/data/store.redb"), [7; 8_192]).expect("a folder");
    for (command, reason) in [
        ("switch", "the store of peer2 may have a final block"),
        ("switch --at 0 --yes", "would drop a final block"),
        ("switch --at 99 --yes", "no honest node has block 99"),
    ] {
        assert_refused(&net, command, reason);
        assert_eq!(era(&net), 1);
    }
    let height = &node(&net, "peer1")["status"]["height"];
    assert_eq!(switch(&net, &format!("pos --at {height} --yes"))["stopped"], json!(["peer2"]));
    confirm(&net);
    for (command, reason) in [
        ("switch --no-slasher", "stake"),
        ("switch --param unbonding=999", "stake"),
        ("switch slots", "cannot make them on demand"),
        ("switch --at 0 --yes", "belongs to a past era"),
        ("validator remove peer1", "synod stake unlock"),
    ] {
        assert_refused(&net, command, reason);
    }
}

#[test]
fn a_wiped_quorum_needs_a_chosen_block_also_after_its_restart() {
    for engine in ["pbft", "tendermint"] {
        let net = NetDir::new();
        net.up(&format!("--nodes 4 --consensus {engine} --mine payments"));
        net.run("fault crash peer4");
        confirm(&net);
        net.run("fault wipe peer1,peer2,peer3");
        assert_refused(&net, "switch", "terminal_unsure");
        net.run("fault restart all");
        let error = assert_refused(&net, "switch", "the wiped nodes");
        let choice = error.split('`').find(|it| it.starts_with("--at")).expect("the hint has one");
        switch(&net, choice);
        confirm(&net);
        assert_eq!(switch(&net, "")["warnings"], json!([]));
    }
}

#[test]
fn a_final_block_that_only_a_byzantine_validator_still_has_can_be_chosen() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft --adversary peer2=lying-donor");
    net.run("fault crash peer4");
    confirm(&net);
    net.run("fault wipe peer1,peer3");
    let error = assert_refused(&net, "switch", "the wiped nodes");
    let choice = error.split('`').find(|it| it.starts_with("--at")).expect("the hint has one");
    assert_eq!(switch(&net, choice)["terminal_height"], 1);
}

#[test]
fn a_switch_drops_neither_a_trusted_block_nor_the_only_store_unasked() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    net.run("mine 2");
    let setting = format!("[network]\ntrusted_block = {}\n", node(&net, "peer1")["status"]["tip"]);
    net.run("down");
    let path = net.path.join("peer1/node.toml");
    let config = fs::read_to_string(&path).expect("the node has one");
    fs::write(&path, config.replace("[network]\n", &setting)).expect("a writable folder");
    assert_refused(&net, "switch --at 1 --yes", "remove `trusted_block` from");

    let data = net.path.join("peer1/data");
    fs::rename(data.join("store.redb"), data.join("aside")).expect("the node has run");
    assert_refused(&net, "switch", "the wiped nodes (peer1)");
    fs::rename(data.join("aside"), data.join("store.redb")).expect("it was moved");
    assert_eq!(switch(&net, "")["terminal_height"], 2);
}

#[test]
fn changes_of_members_count_for_the_quorum_and_end_with_their_era() {
    let net = NetDir::new();
    net.up("--nodes 3 --consensus raft");
    let command = "switch --param changes=[{height=1,members=[0,1]}]";
    net.run(command);
    confirm(&net);
    net.run("fault crash peer2");
    assert_refused(&net, command, "no quorum without peer2");
    let report = switch(&net, "");
    assert_eq!(report["warnings"], json!(["the parameter `changes` ends with the old era"]));
    confirm(&net);
}

#[test]
fn a_parameter_without_effect_is_refused_only_if_the_user_has_named_it() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus jolteon --param batch_delay_ms=50");
    switch(&net, "--param dissemination=in-proposal");
    assert_refused(&net, "switch --param batch_delay_ms=50", "has no effect");
}
