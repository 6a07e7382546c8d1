//! A snapshot stays of use when nodes are added and removed, and a return keeps the present nodes.

use std::fs;

use serde_json::{Value, json};

use super::{api, assert_whole, names, spawn};
use crate::outside::{NetDir, get, list, text};

fn of_nodes(net: &NetDir, field: &str) -> Vec<Value> {
    list(&net.run("status")["peers"]).iter().map(|it| it["status"][field].clone()).collect()
}

#[test]
fn a_snapshot_outlives_all_its_nodes_with_their_time_transactions_and_files() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand --search flood");
    let file = net.path.join("notes.txt");
    fs::write(&file, "kept").expect("a writable folder");
    net.run(&format!("put {}", file.display()));
    net.run("mine 2");
    let time = net.run("time forward 1h");
    let sent = net.run("tx send --from alice --to bob --amount 1");
    let path = format!("/v1/transactions/{}", text(&sent["id"]));
    let saved = net.run("snapshot save early");
    for command in ["node add --count 2", "node remove peer1", "mine 3", "snapshot save late"] {
        net.run(command);
    }
    assert!(net.run("snapshot list")["damaged"].is_null());

    let returned = net.run("snapshot revert early");
    assert_eq!(returned["added_since"], json!(["peer2", "peer3"]));
    assert_eq!(returned["removed_since"], json!(["peer1"]));
    assert_eq!(returned["dropped"], json!([]));
    let copy = NetDir::new();
    copy.up(&format!("--copy-of {}", net.path.join("snapshots/early").display()));
    for net in [&net, &copy] {
        assert_eq!(names(net), ["peer2", "peer3"]);
        assert_eq!(of_nodes(net, "tip"), [text(&saved["tip"]); 2]);
        assert_eq!(net.run("time show"), time);
        net.run("mine");
        assert_eq!(get(&api(net, "peer3"), &path)["status"], "confirmed");
    }
    let fetched = net.path.join("fetched.txt");
    net.run(&format!("find --name notes.txt --peer peer3 --out {}", fetched.display()));
    assert_eq!(fs::read_to_string(fetched).expect("the file was fetched"), "kept");
    assert_eq!(net.run("snapshot revert late")["height"], 5);
    assert_eq!(net.run("node add")["added"][0]["name"], "peer4");
}

#[test]
fn a_later_node_does_not_bridge_the_partition_of_a_snapshot() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    for command in ["fault partition peer1", "mine", "snapshot save cut", "fault heal", "node add"]
    {
        net.run(command);
    }
    net.run("snapshot revert cut");
    assert_eq!(net.run("mine")["left_out"][0]["peer"], "peer2");
    assert_eq!(of_nodes(&net, "height"), [2, 0, 2]);
    for command in ["fault heal", "node remove peer1,peer3"] {
        net.run(command);
    }
    assert!(net.refuse("snapshot revert cut").contains("peer1, which was removed"));
    net.run("node add");
    net.run("snapshot revert cut");
    assert_eq!(of_nodes(&net, "height"), [0, 1]);
}

#[test]
fn a_later_node_follows_after_a_return_under_stake_and_votes() {
    for engine in ["pos --nodes 1", "pbft --nodes 4", "raft --nodes 3", "jolteon --nodes 4"] {
        let net = NetDir::new();
        net.up(&format!("--mine on-demand --consensus {engine}"));
        net.run("fund bob 1");
        let saved = net.run("snapshot save start");
        for command in ["node add", "fund bob 2", "snapshot revert start"] {
            net.run(command);
        }
        assert_eq!(of_nodes(&net, "tip").last(), Some(&saved["tip"]), "{engine}");
        let paid = net.run("fund bob 3");
        assert_eq!(of_nodes(&net, "height").last(), Some(&paid["height"]), "{engine}");
    }
}

#[test]
fn snapshots_and_changes_at_the_same_time_take_turns() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("mine");
    net.run("snapshot save first");
    let lines = ["node remove peer1", "snapshot revert first", "snapshot save second", "node add"];
    for (line, mut command) in lines.map(|line| (line, spawn(&net, line))) {
        assert!(command.0.wait().expect("a child").success(), "{line}");
    }
    assert_eq!(net.run("snapshot revert second")["height"], 1);
    assert_eq!(assert_whole(&net), ["peer2", "peer3"]);
}
