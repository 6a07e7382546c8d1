//! `synod validator` changes who votes, and with which weight.

use serde_json::json;

use crate::membership::every_command::walk;
use crate::membership::{node, pay_through, wait_confirmed};
use crate::outside::{NetDir, text};
use crate::support::wait;

#[tokio::test]
async fn adding_and_removing_validators_changes_how_many_crashes_stop_the_chain() {
    let net = NetDir::new();
    net.up("--consensus pbft --nodes 6 --validators 5");
    net.run("fault crash peer2");
    let id = stall(&net, "peer3").await;

    walk(&net, &[("validator add peer6", "4 of 6 validators, so any 2 may crash")]);
    wait_confirmed(&net, "peer1", &id).await;
    assert!(["peer2", "peer3"].iter().all(|name| node(&net, name)["state"] == "stopped"));

    net.run("fault restart peer3");
    walk(&net, &[("validator remove peer4", "4 of 5 validators, so any 1 may crash")]);
    stall(&net, "peer3").await;
}

#[tokio::test]
async fn a_validator_with_enough_stake_goes_on_alone() {
    let net = NetDir::new();
    net.up("--consensus tendermint --nodes 2");
    let id = stall(&net, "peer2").await;
    net.run("validator add peer1 --stake 9");
    let listed = net.run("validator list");
    assert_eq!(listed["quorum"], json!({ "stake": 7, "total_stake": 10, "crashes_max": 0 }));
    let down = json!({ "name": "peer2", "stake": 1, "state": "stopped", "role": null });
    assert_eq!(listed["validators"][1], down);
    wait_confirmed(&net, "peer1", &id).await;
}

/// Checks that a node's crash stops a chain that was growing. Returns a transaction that waits.
async fn stall(net: &NetDir, name: &str) -> String {
    pay_through(net, "peer1");
    net.run(&format!("fault crash {name}"));
    let sent = net.run("tx send --from carol --to bob --amount 1 --peer peer1");
    let id = text(&sent["id"]);
    let reason = || node(net, "peer1")["status"]["waiting"]["for"].clone();
    wait("the quorum to be missed", async || reason() == "quorum").await;
    walk(net, &[("status", "`synod switch`")]);
    assert_eq!(net.run(&format!("tx show {id}"))["status"], "pending");
    id.to_owned()
}
