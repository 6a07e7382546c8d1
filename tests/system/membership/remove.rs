//! `synod node remove` hands on what only the leaving node has, or refuses.

use std::fs;

use serde_json::json;
use synod_node::api::client::Client;
use synod_node::api::types::MineRequest;

use super::{api, assert_whole, names, node, pay_through, wait_confirmed};
use crate::outside::{NetDir, get, list, text};
use crate::support::wait;

/// Submits a transaction to a node, and returns its id.
pub(super) fn send(net: &NetDir, wallet: &str, name: &str) -> String {
    let sent = net.run(&format!("tx send --from {wallet} --to carol --amount 1 --peer {name}"));
    text(&sent["id"]).to_owned()
}

/// Has one node make blocks, whatever its side.
pub(super) async fn mine_at(net: &NetDir, name: &str, blocks: u32) {
    let request = MineRequest { blocks: Some(blocks), ..MineRequest::default() };
    Client::new(&api(net, name)).mine(&request).await.expect("the node makes blocks");
}

#[track_caller]
fn assert_refused(net: &NetDir, command: &str, reason: &str) {
    let message = net.refuse(command);
    assert!(message.contains(reason), "`{command}`: {message}");
}

#[tokio::test]
async fn a_transaction_that_only_the_leaver_has_survives_a_crash_of_its_heir() {
    let net = NetDir::new();
    net.up("--nodes 5 --mine on-demand");
    net.run("fault partition peer1|peer2|peer3|peer4|peer5");
    let ids = [("alice", "peer1"), ("bob", "peer2"), ("carol", "peer3")]
        .map(|(wallet, name)| send(&net, wallet, name));
    net.run("fault pause peer2");
    net.run("fault crash peer3");
    net.run("fault wipe peer4");

    let report = net.run("node remove peer1 peer2,peer3 peer4");
    let taken = Vec::from_iter(list(&report["removed"]).iter().map(|it| &it["transactions"]));
    let one = json!({ "peer5": 1 });
    assert_eq!(taken, [&one, &one, &one, &json!({})]);
    assert_eq!(get(&api(&net, "peer5"), "/v1/faults")["cut"], json!([]));
    net.run("fault crash peer5");
    net.run("fault restart peer5");
    net.run("mine");
    for id in ids {
        wait_confirmed(&net, "peer5", &id).await;
    }
    for command in ["node remove peer1", "fault crash peer1", "logs peer1", "chain --peer peer1"] {
        assert_refused(&net, command, "peer1 was removed");
    }
    assert_refused(&net, "node remove peer5 --force", "no node would store and make blocks");
}

#[tokio::test]
async fn a_stopped_network_hands_on_and_stays_stopped() {
    let net = NetDir::new();
    net.up("--nodes 3 --mine payments");
    net.run("fault crash peer2,peer3");
    let id = pay_through(&net, "peer1");
    assert_refused(&net, "node remove peer1", "no honest full node is running");
    net.run("down");

    assert_eq!(net.run("node remove peer1")["running"], false);
    assert_eq!(net.run("down")["stopped"], json!([]));
    assert_eq!(assert_whole(&net), ["peer2", "peer3"]);
    wait_confirmed(&net, "peer3", &id).await;
    pay_through(&net, "peer3");
    let config = fs::read_to_string(net.path.join("peer2/node.toml")).expect("a configuration");
    assert!(!config.contains("mine_after = [\""), "peer2 waits for nobody: {config}");
    assert!(net.run("wallet list").to_string().contains("miner-peer1"));
}

#[tokio::test]
async fn a_confirmed_transaction_survives_a_reorganisation_after_its_node_has_left() {
    let net = NetDir::new();
    let apis = net.up("--nodes 3 --mine on-demand");
    net.run("fault partition peer3");
    let id = send(&net, "alice", "peer1");
    mine_at(&net, "peer1", 1).await;
    mine_at(&net, "peer3", 2).await;
    net.run("node remove peer1");

    net.run("fault heal");
    let path = format!("/v1/transactions/{id}");
    wait("the reorganisation", async || get(&apis[1], &path)["status"] == "pending").await;
    assert_whole(&net);
    net.run("mine");
    wait_confirmed(&net, "peer3", &id).await;
}

#[tokio::test]
async fn what_cannot_be_handed_on_is_given_up_only_by_force() {
    let net = NetDir::new();
    net.up("--nodes 4 --mine on-demand");
    let files = ["one.tx", "other.tx"].map(|name| net.path.join(name).display().to_string());
    for (file, to) in files.iter().zip(["alice", "carol"]) {
        net.run(&format!("tx sign --from bob --to {to} --amount 1 --out {file}"));
    }
    net.run("fault partition peer1|peer2|peer3|peer4");

    net.run("fault wipe peer4");
    fs::write(net.path.join("peer4/data/store.redb"), [7; 8_192]).expect("a folder");
    assert_refused(&net, "node remove peer4", "peer4 cannot hand on");
    assert_eq!(list(&net.run("node remove peer4 --force")["removed"][0]["lost"]).len(), 1);

    let id = send(&net, "alice", "peer3");
    mine_at(&net, "peer3", 1).await;
    for fault in ["pause", "crash"] {
        net.run(&format!("fault {fault} peer3"));
        let state = node(&net, "peer3")["state"].clone();
        assert_refused(&net, "node remove peer3", "block 1 of peer3");
        wait("its earlier state", async || node(&net, "peer3")["state"] == text(&state)).await;
    }
    net.run("node remove peer3 --force");

    net.run(&format!("tx submit {} --peer peer1", files[0]));
    net.run(&format!("tx submit {} --peer peer2", files[1]));
    assert_refused(&net, "node remove peer2", "no node takes 1 transaction of peer2");
    net.run("fault heal");
    net.run("mine");
    assert_eq!(net.run("node remove peer2")["removed"][0]["lost"], json!([]));
    wait_confirmed(&net, "peer1", &id).await;
}

#[tokio::test]
async fn a_light_client_hands_its_transactions_to_a_validator_which_cannot_leave() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus raft --validators 1 --light-clients 1");
    let file = net.path.join("signed.tx").display().to_string();
    let signed = net.run(&format!("tx sign --from bob --to alice --amount 1 --out {file}"));
    net.run("fault partition peer2");
    net.run(&format!("tx submit {file} --peer peer2"));
    assert_refused(&net, "node remove peer1 --force", "peer1 is a validator");
    net.run("node remove peer2");
    wait_confirmed(&net, "peer1", text(&signed["id"])).await;
}

#[test]
fn the_last_minter_stays_and_so_does_the_stake_of_a_removed_one() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus pos --mine on-demand");
    net.run("node add");
    assert_refused(&net, "node remove peer1 peer2", "no node would mint");
    assert_eq!(net.run("node remove peer1")["idle_stakes"][0]["wallet"], "miner-peer1");
    assert_refused(&net, "node remove peer2 --force", "no node would mint");
    net.run("node add --miner miner-peer1");
    net.run("node remove peer2");
    assert_eq!(names(&net), ["peer3", "peer4"]);
    net.run("mine");
}

#[test]
fn the_last_running_miner_stays() {
    let net = NetDir::new();
    net.up("--nodes 2");
    net.run("fault crash peer2");
    assert_refused(&net, "node remove peer1", "no running node would make blocks");
    let path = net.path.join("peer2/node.toml");
    let config = fs::read_to_string(&path).expect("a configuration");
    let rate = config.lines().find(|line| line.starts_with("hash_rate")).expect("a hash rate");
    fs::write(&path, config.replace(rate, "hash_rate = 0")).expect("a folder");
    assert_refused(&net, "node remove peer1", "no node would mine");
}

#[test]
fn the_only_node_that_does_not_prune_stays() {
    let net = NetDir::new();
    net.up("--nodes 2 --block-time 1s --prune");
    let path = net.path.join("peer2/node.toml");
    let config = fs::read_to_string(&path).expect("a configuration");
    fs::write(&path, config.replace("prune = true", "prune = false")).expect("a folder");
    net.run("fault restart peer2");
    assert_refused(&net, "node remove peer2", "peer2 keeps all blocks");
    net.run("node remove peer1");
}

#[test]
fn the_only_link_between_nodes_of_a_scenario_stays() {
    let net = NetDir::new();
    let file = net.path.with_file_name("ring.toml");
    let scenario = "name = 'ring'\npeers = 4\nchain.block-time = '1 s'\nstop.time = '1 h'\n\
                    links.delay = '1 ms'\ntopology = { kind = 'ring', neighbours = 1 }";
    fs::write(&file, scenario).expect("a folder");
    net.up(&format!("--scenario {}", file.display()));
    assert_refused(&net, "node remove peer1 peer3", "would not connect peer2 with peer4");
    net.run("node remove peer1");
    assert_refused(&net, "node remove peer3", "would not connect peer2 with peer4");
    assert_eq!(assert_whole(&net), ["peer2", "peer3", "peer4"]);
}
