//! A switch finds the best block wherever it is, and revives a network that cannot go on.

use std::fs;

use serde_json::json;
use sysinfo::{Pid, ProcessRefreshKind, UpdateKind};

use super::{assert_refused, confirm, era, switch};
use crate::membership::{api, assert_whole, node, pay_through, wait_confirmed};
use crate::outside::{NetDir, get, list, text};
use crate::support::{processes, synod_in, wait};

#[tokio::test]
async fn wiped_validators_vote_in_the_next_era_but_not_after_another_wipe() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    let before = pay_through(&net, "peer1");
    net.run("fault wipe peer3,peer4");
    let pending = net.run("tx send --from bob --to carol --amount 1 --peer peer1");

    let report = switch(&net, "tendermint");
    assert_eq!(report["started"], json!(["peer1", "peer2", "peer3", "peer4"]));
    assert_eq!(report["dropped_blocks"], 0);
    assert!(report["warnings"].to_string().contains("only wiped nodes had"), "{report}");
    for id in [&before, text(&pending["id"])] {
        wait_confirmed(&net, "peer4", id).await;
    }

    net.run("fault wipe peer4");
    // The second start finds the store that the first has made.
    for _ in 0..2 {
        net.run("fault restart peer4");
        wait_confirmed(&net, "peer4", &pay_through(&net, "peer1")).await;
        assert_eq!(node(&net, "peer4")["status"]["engine"]["role"], "retired");
    }
    net.run("fault crash peer1");
    switch(&net, "");
    confirm(&net);
}

#[tokio::test]
async fn the_best_block_is_copied_from_a_crashed_node_and_faults_stay() {
    let net = NetDir::new();
    net.up("--nodes 4 --mine payments");
    net.run("fault partition peer1|peer2,peer3|peer4");
    pay_through(&net, "peer1");
    let kept = pay_through(&net, "peer1");
    let tip = node(&net, "peer1")["status"]["tip"].clone();
    let dropped = net.run("tx send --from carol --to dave --amount 1 --peer peer2 --wait 1");
    net.run("fault crash peer1");
    net.run("fault pause peer3");

    let report = switch(&net, "raft --validators peer2");
    assert_eq!([&report["terminal"], &report["dropped_blocks"]], [&tip, &json!(1)]);
    assert_eq!([&report["stopped"], &report["paused"]], [&json!(["peer1"]), &json!(["peer3"])]);
    wait_confirmed(&net, "peer4", &kept).await;
    wait_confirmed(&net, "peer2", text(&dropped["id"])).await;
    assert_eq!(node(&net, "peer3")["state"], "paused");
    assert_eq!(node(&net, "peer4")["status"]["tip"], report["first_block"]);
    for command in ["fault restart peer1", "fault resume peer3", "fault heal"] {
        net.run(command);
    }
    for name in ["peer1", "peer3", "peer4"] {
        wait_confirmed(&net, name, text(&dropped["id"])).await;
    }
}

#[tokio::test]
async fn a_network_goes_on_once_its_crashed_validator_is_removed() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus raft");
    net.run("fault crash peer2");
    assert_eq!(net.run("node remove peer2")["switch"]["started"], json!(["peer1"]));
    // Unlike the node that ran for the handover, this one must not end with that command.
    let pid = node(&net, "peer1")["pid"].as_u64().expect("it runs");
    let all = processes(ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always));
    let process = all.process(Pid::from_u32(pid as u32)).expect("it runs");
    assert!(process.cmd().iter().all(|word| word != "--attached"));
    wait_confirmed(&net, "peer1", &confirm(&net)).await;
}

#[tokio::test]
async fn after_a_safety_violation_the_user_chooses_a_side() {
    let net = NetDir::new();
    let apis =
        net.up("--nodes 4 --consensus pbft --adversary peer1=colluder --adversary peer2=colluder");
    wait("both honest validators to halt", async || {
        // Not every equivocation forks the chain, so each poll makes another transaction.
        let send = "tx send --from carol --to bob --amount 1 --peer peer3";
        synod_in(&net.path, &Vec::from_iter(send.split(' ')));
        apis[2..].iter().all(|api| !get(api, "/v1/status")["violation"].is_null())
    })
    .await;
    let honest = "--adversary peer1=honest --adversary peer2=honest";
    assert_refused(&net, "switch raft", "--adversary peer1=honest");
    let error = assert_refused(&net, &format!("switch {honest}"), "a side has to be chosen");
    let choice = error.split('`').find(|it| it.starts_with("--at")).expect("the hint names one");

    switch(&net, &format!("{honest} {choice}"));
    let id = confirm(&net);
    for name in assert_whole(&net) {
        wait_confirmed(&net, &name, &id).await;
    }
}

#[tokio::test]
async fn a_pruned_network_switches_without_the_node_that_cannot_catch_up() {
    let net = NetDir::new();
    let config = net.path.with_file_name("config.toml");
    fs::write(&config, "retarget_window = 0").expect("a writable folder");
    net.up(&format!("--nodes 1 --prune --hash-rate 10 --config {}", config.display()));
    net.run("node add --count 2 --hash-rate 0");
    net.run("fault partition peer3");
    // The difficulty stays, so blocks come as fast as the node can store them.
    net.run("node set peer1 --hash-rate 20k");
    for api in ["peer1", "peer2"].map(|name| api(&net, name)) {
        for height in (500..=4_000).step_by(500) {
            wait("more blocks", async || get(&api, "/v1/status")["height"].as_u64() > Some(height))
                .await;
        }
        wait("pruning", async || get(&api, "/v1/blocks/100")["error"]["code"] == "pruned").await;
    }
    net.run("node set peer1 --hash-rate 0");
    assert_refused(&net, "switch pos", "peer3 could not reach the new era");

    net.run("fault crash peer3");
    for engine in ["pos", "raft"] {
        assert_eq!(list(&switch(&net, engine)["warnings"]).len(), 1);
        confirm(&net);
    }
}

#[tokio::test]
async fn a_stopped_network_switches_twice_and_keeps_its_pending_transaction() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    net.run("mine");
    let pending = net.run("tx send --from bob --to carol --amount 1");
    net.run("down");
    net.run("node add --miner alice");

    let report = switch(&net, "pos");
    assert_eq!(report["running"], false);
    assert!(text(&report["warnings"][0]).starts_with("peer2 now mints with its own"), "{report}");
    assert_eq!(switch(&net, "raft")["terminal"], report["first_block"]);
    assert_refused(&net, "up --detach --consensus pow", "this network has consensus = raft");
    net.up("--nodes 1 --consensus raft --validators 2");
    net.run("mine");
    wait_confirmed(&net, "peer2", text(&pending["id"])).await;

    net.run("down");
    assert_eq!(net.run("node remove peer1")["switch"]["running"], false);
    assert_eq!(assert_whole(&net), ["peer2"]);
    assert_eq!(era(&net), 4);
}
