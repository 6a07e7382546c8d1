//! Pending transactions outlive the nodes that have acknowledged them.

use std::fs;

use serde_json::json;

use super::switch;
use crate::membership::{api, wait_confirmed};
use crate::outside::{NetDir, get, text};
use crate::support::wait;

#[tokio::test]
async fn a_switch_hands_on_the_transactions_of_wiped_and_crashed_nodes_but_not_across_a_cut() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    let send = |from: &str| {
        let sent = net.run(&format!("tx send --from {from} --to carol --amount 1 --peer peer2"));
        text(&sent["id"]).to_owned()
    };
    let is_pending = |id: &str| {
        get(&api(&net, "peer1"), &format!("/v1/transactions/{id}"))["status"] == "pending"
    };
    let in_memory = send("alice");
    wait("peer1 to get the transaction", async || is_pending(&in_memory)).await;
    net.run("fault wipe peer2");
    net.run("fault restart peer2");
    switch(&net, "");
    assert!(is_pending(&in_memory));

    let of_paused = send("dave");
    wait("peer1 to get the transaction", async || is_pending(&of_paused)).await;
    net.run("fault pause peer2");
    switch(&net, "");
    assert!(is_pending(&of_paused));
    net.run("fault resume peer2");

    net.run("fault partition peer2");
    let on_disk = send("bob");
    net.run("fault crash peer2");
    switch(&net, "");
    assert!(!is_pending(&on_disk));

    net.run("fault heal");
    assert_eq!(switch(&net, "raft --validators 1")["stopped"], json!(["peer2"]));
    net.run("mine");
    for id in [&in_memory, &of_paused, &on_disk] {
        wait_confirmed(&net, "peer1", id).await;
    }
}

/// The hint for a damaged store says to do this, and no journal knows of it.
#[tokio::test]
async fn a_switch_saves_the_transaction_of_a_node_whose_store_was_deleted_by_hand() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine on-demand");
    let sent = net.run("tx send --from alice --to bob --amount 1 --peer peer2");
    let path = format!("/v1/transactions/{}", text(&sent["id"]));
    let is_pending = || get(&apis[0], &path)["status"] == "pending";
    wait("peer1 to get the transaction", async || is_pending()).await;
    net.run("fault crash peer2");
    for file in ["store.redb", "store.log0", "store.log1"] {
        fs::remove_file(net.path.join("peer2/data").join(file)).expect("a killed node has it");
    }
    net.run("fault restart peer2");
    switch(&net, "");
    assert!(is_pending());
}

#[tokio::test]
async fn a_light_clients_transaction_survives_its_crash_in_a_partition_and_a_switch() {
    let net = NetDir::new();
    net.up("--nodes 2 --light-clients 1 --dht chord --hash-rate 0");
    let file = net.path.with_file_name("signed.tx").display().to_string();
    net.run(&format!("tx sign --from alice --to bob --amount 1 --out {file}"));
    net.run("fault partition peer2");
    let sent = net.run(&format!("tx submit {file} --peer peer2"));
    for command in ["fault crash peer2", "fault heal", "fault restart peer2", "switch raft"] {
        net.run(command);
    }
    wait_confirmed(&net, "peer1", text(&sent["id"])).await;
}

#[tokio::test]
async fn a_transaction_survives_when_its_node_becomes_a_full_node_and_a_light_client_again() {
    let net = NetDir::new();
    net.up("--nodes 2 --light-clients 1 --dht chord --hash-rate 0");
    let file = net.path.with_file_name("signed.tx").display().to_string();
    net.run(&format!("tx sign --from alice --to bob --amount 1 --out {file}"));
    let sent = net.run(&format!("tx submit {file} --peer peer2"));
    for light_clients in [0, 1, 0] {
        net.run("down");
        net.up(&format!("--light-clients {light_clients}"));
    }
    let path = format!("/v1/transactions/{}", text(&sent["id"]));
    let api = api(&net, "peer2");
    wait("peer2 to have it again", async || get(&api, &path)["status"] == "pending").await;
}
