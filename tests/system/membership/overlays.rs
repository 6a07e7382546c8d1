//! Shared items are found as soon as nodes have been added or removed.

use std::fs;

use serde_json::Value;

use super::{api, names, pay_through};
use crate::outside::{NetDir, get, list, text};
use crate::support::{json, synod_in, wait};

#[test]
fn a_file_and_the_index_outlive_the_only_node_that_had_them() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand --dht all --search all --replicas 1");
    let files = [put(&net, "map", "peer1")];
    change(&net, "node add");
    assert_found(&net, &files, 6);
    let removal = change(&net, "node remove peer1");
    assert_eq!(removal["removed"][0]["files"][0]["item"], files[0]);
    assert_eq!(removal["index_server"], "peer2");
    assert_found(&net, &files, 6);
}

#[test]
fn adding_and_removing_a_node_says_how_many_records_have_moved() {
    let net = NetDir::new();
    net.up("--nodes 2 --hash-rate 0 --dht chord --replicas 1 --overlay round=200ms");
    put(&net, "map", "peer1");
    let records =
        |node: &str| list(&get(&api(&net, node), "/v1/overlays/records")[0]["records"]).to_vec();
    let added = &change(&net, "node add")["moved_records"][0];
    assert_eq!(added["overlay"], "chord");
    assert_eq!(added["moved"], records("peer3").len(), "{added}");
    let kept = records("peer1").len();
    let removed = &change(&net, "node remove peer2 peer3")["moved_records"][0];
    assert_eq!(removed["records"], added["records"]);
    let gained = (records("peer1").len() - kept) as u64;
    assert!(removed["moved"].as_u64().is_some_and(|moved| moved <= gained), "{removed}");
}

#[test]
fn a_removed_node_hands_on_the_name_and_the_keywords_of_its_file() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand --search flood");
    put(&net, "map", "peer1");
    let put_again = format!("put {} --peer peer2", net.path.with_file_name("map").display());
    net.run(&format!("{put_again} --name chart"));
    net.run(&format!("{put_again} --keywords coast"));
    change(&net, "node remove peer1");
    let files = get(&api(&net, "peer2"), "/v1/items?files=true");
    assert_eq!(files[0]["name"], "chart", "{files}");
    assert_eq!(files[1]["keywords"], "aboutmap coast map", "{files}");
}

#[test]
fn every_mode_finds_every_item_while_five_nodes_become_fifteen_and_five_again() {
    grow_and_shrink("");
}

#[test]
fn overlays_grow_and_shrink_with_one_replica_and_gossip_over_chord() {
    grow_and_shrink("--replicas 1 --gossip chord");
}

/// CAN, Pastry and Tapestry are plugins, as a user's overlay is.
fn grow_and_shrink(options: &str) {
    let net = NetDir::new();
    let overlays = "--dht all --search all,can,pastry,tapestry";
    net.up(&format!("--nodes 5 --mine payments {overlays} {options}"));
    let mut files = vec![put(&net, "map", "peer1"), put(&net, "song", "peer3")];
    for command in ["node add", "node add --count 9"] {
        change(&net, command);
        assert_found(&net, &files, 9);
    }
    files.push(put(&net, "film", "peer12"));
    net.run("down");
    for command in [
        "up --detach",
        "node remove peer1",
        "node remove peer12",
        "node remove peer2,peer3,peer4,peer6,peer7",
        "node remove peer5,peer9,peer15",
    ] {
        change(&net, command);
        assert_found(&net, &files, 9);
    }
    assert_eq!(names(&net), ["peer8", "peer10", "peer11", "peer13", "peer14"]);
    pay_through(&net, "peer14");
    net.run("down");
    change(&net, "up --detach");
    assert_found(&net, &files, 9);
}

#[tokio::test]
async fn a_light_client_reads_a_transaction_whose_holders_were_all_removed() {
    let net = NetDir::new();
    net.up("--nodes 5 --block-time 1s --dht kademlia-lab --replicas 1 --gossip kadcast");
    let id = pay_through(&net, "peer1");
    change(&net, "node add --light");
    let light = api(&net, "peer6");
    let is_read = || get(&light, &format!("/v1/transactions/{id}"))["status"] == "confirmed";
    wait("the transaction to be shared", async || is_read()).await;
    let is_holder = |name: &String| {
        list(&get(&api(&net, name), "/v1/items")).iter().any(|item| item["name"] == id.as_str())
    };
    // A node that knows few others shares more than its part, and one full node must stay.
    let holders = Vec::from_iter(names(&net).into_iter().filter(is_holder).take(4));
    change(&net, &format!("node remove {}", holders.join(",")));
    assert!(is_read(), "after removing {holders:?}");
}

#[test]
fn in_a_partition_a_file_stays_on_its_side() {
    let net = NetDir::new();
    net.up("--nodes 5 --mine on-demand --dht all --search all");
    put(&net, "map", "peer1");
    net.run("fault partition peer1,peer5");
    change(&net, "node add --beside peer5");
    let removal = change(&net, "node remove peer1");
    assert_eq!(removal["removed"][0]["files"][0]["to"], "peer5");
    net.run("find aboutmap --peer peer6");
}

/// Shares a file that has a keyword of its own, and returns its item.
fn put(net: &NetDir, name: &str, holder: &str) -> Value {
    let path = net.path.with_file_name(name);
    // Most are longer than one piece.
    fs::write(&path, name.repeat(70_000)).expect("the folder is writable");
    let command = format!("put {} --keywords about{name} --peer {holder}", path.display());
    net.run(&command)["item"].clone()
}

/// Runs a command, which must not give up on an overlay.
fn change(net: &NetDir, command: &str) -> Value {
    eprintln!("synod {command}");
    let args = Vec::from_iter(command.split_whitespace().chain(["--timeout", "4m", "--json"]));
    let output = synod_in(&net.path, &args);
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(!warnings.contains("have not formed"), "{command}: {warnings}");
    json(&args, &output)
}

/// Each of the `modes` finds and fetches each file by its hash, name and keyword, at the first try.
/// The nodes that lack the file take turns in searching.
fn assert_found(net: &NetDir, files: &[Value], modes: usize) {
    let status = net.run("status");
    let mut nodes = list(&status["peers"]).iter().rev().cycle();
    for file in files {
        let name = text(&file["name"]);
        let lacks = |node: &&Value| !list(&get(text(&node["api"]), "/v1/items")).contains(file);
        for query in [text(&file["hash"]), &format!("--name {name}"), &format!("about{name}")] {
            let asker = nodes.by_ref().take(list(&status["peers"]).len()).find(lacks);
            let asker = text(&asker.expect("a file has one holder")["name"]);
            let found = net.run(&format!("find {query} --peer {asker}"));
            let fetched = list(&found["modes"]).iter().map(|mode| &mode["fetched"]["item"]);
            assert_eq!(Vec::from_iter(fetched), vec![file; modes], "{found}");
        }
    }
}
