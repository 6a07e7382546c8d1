//! `synod node add`. The networks of earlier releases get a node in `released.rs`.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::json;
use synod_localnet::folder::ports;

use super::{api, assert_whole, names, node, pay_through, spawn, wait_confirmed};
use crate::crash::crash_at;
use crate::outside::{NetDir, get, list, text};
use crate::support::wait;

#[test]
fn an_added_node_follows_validators() {
    assert_joins("pbft");
}

#[test]
fn under_every_engine_an_added_node_catches_up_and_takes_a_transaction() {
    let engines = "pow pos pbft raft slots gasper snowman tendermint hotstuff jolteon simplex \
                   bullshark mysticeti";
    engines.split(' ').for_each(assert_joins);
}

fn assert_joins(engine: &str) {
    let net = NetDir::new();
    net.up(&format!("--nodes 4 --consensus {engine}"));
    let earlier = pay_through(&net, "peer1");
    let pid = node(&net, "peer1")["pid"].clone();
    let added = &net.run("node add")["added"][0];
    assert_eq!(added["name"], "peer5", "{engine}");
    assert!(added["height"].as_u64() > Some(0), "{engine}: {added}");
    pay_through(&net, "peer5");
    let known = get(text(&added["api"]), &format!("/v1/transactions/{earlier}"));
    assert_eq!(known["status"], "confirmed", "{engine}");
    assert_eq!(node(&net, "peer1")["pid"], pid, "{engine}: the others go on");
}

#[test]
fn light_clients_and_miners_keep_their_roles_in_any_order() {
    let net = NetDir::new();
    net.up("--nodes 1 --block-time 500ms");
    net.run("node add --count 2 --light");
    net.run("down");
    assert_eq!(net.run("node add --miner carol --hash-rate 5k")["running"], false);
    net.run("node set peer1 --hash-rate 0");
    let are_light =
        assert_whole(&net).into_iter().map(|it| node(&net, &it)["status"]["light"] == true);
    assert_eq!(Vec::from_iter(are_light), [false, true, true, false]);
    let balance = || net.run("wallet balance carol --peer peer4")["peers"][0]["balance"].as_u64();
    let before = balance();
    pay_through(&net, "peer4");
    assert!(balance() > before, "carol gets the rewards");
    assert!(net.refuse("node set peer2 --hash-rate 1k").contains("peer2 is a light client"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_added_node_joins_one_side_even_if_the_other_is_down() {
    let net = NetDir::new();
    net.up("--nodes 3 --mine on-demand");
    net.run("fault partition peer1|rest");
    let sent = net.run("tx send --from alice --to bob --amount 1 --peer peer1");
    net.run("mine 2");
    net.run("fault crash peer2");
    net.run("fault pause peer3");
    assert!(net.refuse("node add --beside peer2").contains("peer2 does not answer"));
    let near = net.run("node add");
    assert_eq!(near["side"], json!(["peer1"]));
    assert_eq!(near["added"][0]["height"], 2);

    net.run("fault resume peer3");
    net.run("fault restart peer2");
    assert_eq!(net.run("node add --beside peer3")["side"], json!(["peer2", "peer3"]));
    for name in ["peer2", "peer3", "peer5"] {
        let api = api(&net, name);
        wait("the far side to connect", async || get(&api, "/v1/status")["peers"] == 2).await;
        assert!(list(&get(&api, "/v1/faults")["cut"]).contains(&near["added"][0]["peer_id"]));
        assert_eq!(get(&api, "/v1/status")["syncing"], 0, "a header has reached {name}");
    }
    net.run("fault heal");
    wait_confirmed(&net, "peer5", text(&sent["id"])).await;
}

#[test]
fn a_network_is_whole_after_an_addition_was_killed_at_its_commit() {
    assert_survives_kills(&[("change/committed", 1)]);
}

#[test]
fn a_network_is_whole_after_an_addition_was_killed_at_each_step() {
    assert_survives_kills(&[
        ("add/key-made", 0),
        ("change/staged", 0),
        ("change/committed", 1),
        ("change/file-moved", 1),
        ("change/configs-updated", 1),
        ("change/manifest-replaced", 1),
        ("change/nodes-told", 1),
        ("start/spawned", 1),
        ("start/node-started", 1),
    ]);
}

/// Each step has a crash point, and the number of nodes that are added after a crash there.
fn assert_survives_kills(steps: &[(&str, usize)]) {
    let net = NetDir::new();
    net.up("--nodes 1 --mine payments");
    for (point, added) in steps {
        let before = names(&net).len();
        crash_at(&net, "node add", point);
        let after = assert_whole(&net);
        assert_eq!(after.len(), before + added, "{point}: {after:?}");
        let last = after.last().expect("a node");
        net.run(&format!("wallet show miner-{last}"));
        pay_through(&net, last);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_goes_on_catching_up_after_a_signal_has_ended_the_command() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine payments");
    let id = pay_through(&net, "peer1");
    net.run("fault delay peer1 1h");
    let mut command = spawn(&net, "node add");
    wait("peer2 to start", async || net.path.join("peer2/data/run.json").exists()).await;
    kill(Pid::from_raw(command.0.id().cast_signed()), Signal::SIGINT).expect("the command runs");
    assert_eq!(command.0.wait().expect("a child").code(), Some(8));
    assert_eq!(node(&net, "peer2")["state"], "ready");
    net.run("fault heal");
    wait_confirmed(&net, "peer2", &id).await;
}

#[test]
fn additions_take_turns_with_each_other_and_with_down() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine payments");
    for mut command in [spawn(&net, "node add"), spawn(&net, "node add")] {
        assert!(command.0.wait().expect("a child").success());
    }
    let mut third = spawn(&net, "node add");
    net.run("down");
    // It fails if its node is stopped while it catches up.
    third.0.wait().expect("a child");
    assert_eq!(net.run("down")["stopped"], json!([]));
    assert_eq!(assert_whole(&net), ["peer1", "peer2", "peer3", "peer4"]);
}

#[test]
fn an_added_node_has_the_key_of_the_seed_and_the_next_port() {
    let founded = NetDir::new();
    founded.up("--nodes 2 --seed 86");
    let expected = node(&founded, "peer2")["peer_id"].clone();
    drop(founded);

    let free = ports::free(8, &BTreeSet::new()).expect("free ports");
    let pair = free.windows(2).find(|pair| pair[0] + 1 == pair[1]).expect("two ports in a row");
    let net = NetDir::new();
    net.up(&format!("--nodes 1 --seed 86 --api-port {}", pair[0]));
    let other = TcpListener::bind(("127.0.0.1", pair[1])).expect("the port is free");
    assert!(net.refuse("node add").contains("`--api-port` gives it to peer2"));
    drop(other);
    let added = &net.run("node add")["added"][0];
    assert_eq!(added["peer_id"], expected);
    assert_eq!(added["api"], format!("127.0.0.1:{}", pair[1]));
}

#[test]
fn a_refused_addition_changes_nothing() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus pos --prune");
    net.run("down");
    let manifest = || fs::read_to_string(net.path.join("net.toml")).expect("the network exists");
    let before = manifest();
    for (options, expected) in [
        ("", "all nodes prune their blocks"),
        ("--beside peer9", "peer9"),
        ("--count 499", "at most 500 nodes"),
        ("--count 2 --miner alice", "only one node can mint"),
        ("--hash-rate 5k", "only proof of work"),
        ("--light", "proof of stake"),
        ("--machine rack1", "machine"),
        ("--miner nobody", "nobody"),
    ] {
        let error = net.refuse(&format!("node add {options}"));
        assert!(error.contains(expected), "{options}: {error}");
    }
    fs::create_dir(net.path.join("peer3")).expect("no addition has left this folder");
    assert!(net.refuse("node add").contains("exists already"));
    assert_eq!(manifest(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_added_only_where_another_has_all_blocks() {
    let net = NetDir::new();
    let config = net.path.with_file_name("config.toml");
    fs::write(&config, "retarget_window = 0").expect("a writable folder");
    net.up(&format!("--nodes 1 --prune --hash-rate 10 --config {}", config.display()));
    net.run("node add --hash-rate 0");
    net.run("fault partition peer1|rest");
    // The difficulty stays, so blocks come as fast as the node can store them.
    net.run("node set peer1 --hash-rate 20k");
    let api = api(&net, "peer1");
    for height in (500..=4_000).step_by(500) {
        wait("more blocks", async || get(&api, "/v1/status")["height"].as_u64() > Some(height))
            .await;
    }
    let of_peer2 = node(&net, "peer2")["status"]["height"].as_u64().expect("a height");
    let lacking = format!("/v1/blocks/{}", of_peer2 + 1);
    wait("peer1 to prune", async || get(&api, &lacking)["error"]["code"] == "pruned").await;
    net.run("node set peer1 --hash-rate 0");
    let error = net.refuse("node add");
    assert!(error.contains("no running node on the side of peer1 has all blocks"), "{error}");
    // An open connection would deliver the gossip that the partition has held back.
    wait("the connection to close", async || get(&api, "/v1/status")["peers"] == 0).await;
    // peer2 has pruned nothing, but lacks what peer1 has pruned.
    net.run("fault heal");
    assert!(net.refuse("node add").contains("no running node has all blocks"));
    assert_eq!(names(&net), ["peer1", "peer2"]);
}
