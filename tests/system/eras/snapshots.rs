//! Snapshots and resets of a network that was switched.

use std::fs;

use serde_json::{Value, json};

use super::{assert_refused, confirm, era, switch};
use crate::crash::crash_at;
use crate::membership::{assert_whole, node};
use crate::outside::{NetDir, list};

/// Checks that all nodes are at a snapshot, and that the engine makes a block from there.
#[track_caller]
fn assert_goes_on_from(net: &NetDir, saved: &Value, engine: &str) {
    assert_eq!(era(net), saved["era"].as_u64().unwrap_or(1));
    for peer in list(&net.run("status")["peers"]) {
        assert_eq!(peer["status"]["tip"], saved["tip"], "{peer}");
        assert_eq!(peer["status"]["chain"]["engine"], engine);
    }
    net.run("fund carol 1");
}

fn validators(net: &NetDir) -> Value {
    let listed = net.run("validator list");
    list(&listed["validators"]).iter().map(|it| json!([it["name"], it["stake"]])).collect()
}

#[test]
fn a_snapshot_brings_back_an_earlier_era_a_later_one_and_one_of_another_branch() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("mine 2");
    let work = net.run("snapshot save work");
    switch(&net, "raft --payments leader");
    let paid = net.run("fund bob 1");
    let votes = net.run("snapshot save votes");
    assert_eq!([&work["era"], &votes["era"]], [&Value::Null, &json!(2)]);

    let returned = net.run("snapshot revert work");
    assert_eq!(returned["entered_era"]["engine"], "pow");
    assert_eq!(returned["dropped"], json!([paid["id"]]));
    assert_goes_on_from(&net, &work, "pow");
    net.run("snapshot revert votes");
    assert_goes_on_from(&net, &votes, "raft");

    net.run("snapshot revert work");
    switch(&net, "pos");
    let stake = net.run("snapshot save stake");
    net.run("snapshot revert votes");
    assert_goes_on_from(&net, &votes, "raft");
    let actions = &net.run("scenario export")["actions"];
    assert_eq!(Vec::from_iter(list(actions).iter().map(|it| &it["engine"])), ["raft"]);

    let copy = NetDir::new();
    copy.up(&format!("--copy-of {}", net.path.join("snapshots/stake").display()));
    assert_goes_on_from(&copy, &stake, "pos");
    let genesis = net.path.join("snapshots/stake/genesis.toml");
    fs::copy(net.path.join("genesis.toml"), &genesis).expect("our file");
    assert_refused(&net, "snapshot revert stake", "genesis.toml has changed");
    fs::remove_file(genesis).expect("our file");
    assert_eq!(net.run("snapshot list")["damaged"][0]["name"], "stake");
}

#[test]
fn an_era_comes_back_although_its_nodes_have_changed() {
    let net = NetDir::new();
    net.up("--nodes 4 --mine on-demand");
    net.run("mine");
    let old = net.run("snapshot save old");
    // The first releases wrote no more than this.
    fs::write(net.path.join("snapshots/old/snapshot.json"), old.to_string()).expect("our file");
    switch(&net, "pbft");
    net.run("fund bob 1");
    let four = net.run("snapshot save four");
    for command in ["node add", "validator add peer5", "node remove peer3"] {
        net.run(command);
    }
    let returned = net.run("snapshot revert four");
    assert_eq!(returned["entered_era"]["missing_validators"], json!(["peer3"]));
    assert_goes_on_from(&net, &four, "pbft");
    assert_refused(&net, "reset --yes", "peer3 is a validator, but its node was removed");
    let removed = json!({ "name": "peer3", "stake": 1, "state": "removed", "role": null });
    assert_eq!(net.run("validator list")["validators"][3], removed);
    net.run("fault crash peer4");
    assert_refused(&net, "fund bob 1", "peer4 is not running, the node of peer3 was removed");
    net.run("fault restart peer4");
    net.run("validator add peer5");
    assert_eq!(validators(&net), json!([["peer1", 1], ["peer2", 1], ["peer4", 1], ["peer5", 1]]));

    net.run("down");
    net.run("snapshot revert old");
    net.up("");
    assert_goes_on_from(&net, &old, "pow");
}

#[test]
fn a_return_that_is_killed_at_any_step_leaves_one_era_with_its_stores() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("mine");
    let work = net.run("snapshot save work");
    switch(&net, "raft");
    net.run("fund bob 1");
    let votes = net.run("snapshot save votes");
    for (point, saved, engine) in [
        ("revert/file-copied", &votes, "raft"),
        ("revert/copied", &votes, "raft"),
        ("revert/nodes-killed", &votes, "raft"),
        ("change/staged", &votes, "raft"),
        ("change/committed", &work, "pow"),
        ("change/file-moved", &work, "pow"),
        ("revert/committed", &work, "pow"),
        ("revert/store-installed", &work, "pow"),
    ] {
        println!("killed at {point}");
        crash_at(&net, "snapshot revert work", point);
        assert_whole(&net);
        assert_goes_on_from(&net, saved, engine);
        net.run("snapshot revert votes");
    }
}

#[test]
fn a_reset_keeps_the_last_engine_with_its_validators_or_stakes() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let supply = || node(&net, "peer2")["status"]["supply"].clone();
    switch(&net, "pos");
    assert_eq!(net.run("node add")["added"][0]["height"], 1);
    net.run("snapshot save stake");
    net.run("reset --yes");
    assert!(!net.path.join("snapshots/stake").exists());
    assert_eq!(era(&net), 1);
    assert_eq!(node(&net, "peer2")["status"]["chain"]["engine"], "pos");
    let with_stakes = supply();
    net.run("mine");

    switch(&net, "tendermint --validators peer2 --param stakes=[3]");
    net.run("reset --yes");
    assert_eq!(validators(&net), json!([["peer2", 3]]));
    assert_ne!(supply(), with_stakes);
    assert_whole(&net);
    net.run("fund bob 1");
}

#[test]
fn a_reset_replaces_a_lost_genesis_whose_validators_were_added_nodes() {
    let net = NetDir::new();
    net.up("--nodes 1 --hash-rate 0");
    net.run("node add");
    switch(&net, "raft");
    for _ in 0..2 {
        fs::remove_file(net.path.join("genesis.toml")).expect("our file");
        assert_eq!(net.run("reset --yes")["repaired"], json!(["genesis.toml"]));
        assert_eq!(validators(&net), json!([["peer1", 1], ["peer2", 1]]));
        confirm(&net);
    }
}
