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
        ("switch --hash-rate 1k", "no effect on raft"),
        ("switch --param pace=1", "unknown parameter `pace`"),
        ("switch --validators 3", "has 2 full nodes"),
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
