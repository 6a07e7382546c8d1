//! Nodes come and go. This file has what the tests of these commands share.

#[path = "membership/add.rs"]
mod add;
#[path = "membership/every_command.rs"]
pub(crate) mod every_command;
#[path = "membership/export.rs"]
pub(crate) mod export;
#[path = "membership/logs.rs"]
pub(crate) mod logs;
#[path = "membership/minting.rs"]
mod minting;
#[path = "membership/overlays.rs"]
mod overlays;
#[path = "membership/reload.rs"]
mod reload;
#[path = "membership/remove.rs"]
mod remove;
#[path = "membership/remove_races.rs"]
mod remove_races;
#[path = "membership/reset.rs"]
pub(crate) mod reset;
#[path = "membership/set.rs"]
mod set;
#[path = "membership/snapshots.rs"]
mod snapshots;
#[path = "membership/under_load.rs"]
pub(crate) mod under_load;
#[path = "membership/watchers.rs"]
pub(crate) mod watchers;

use std::fs;

use serde_json::Value;

use crate::outside::{NetDir, get, list, text};
use crate::support::{Running, wait};

/// The names of the nodes, as `status` lists them.
pub(crate) fn names(net: &NetDir) -> Vec<String> {
    list(&net.run("status")["peers"]).iter().map(|peer| text(&peer["name"]).to_owned()).collect()
}

/// What `status` says about a node.
pub(crate) fn node(net: &NetDir, name: &str) -> Value {
    let status = net.run("status");
    let found = list(&status["peers"]).iter().find(|peer| peer["name"] == name);
    found.unwrap_or_else(|| panic!("{name} is missing: {status}")).clone()
}

/// The address of a node's API.
pub(crate) fn api(net: &NetDir, name: &str) -> String {
    text(&node(net, name)["api"]).to_owned()
}

/// Submits a transaction to a node, and waits until that node has confirmed it. Returns its id.
pub(crate) fn pay_through(net: &NetDir, name: &str) -> String {
    let command = format!("tx send --from alice --to bob --amount 1 --peer {name} --wait 1");
    text(&net.run(&command)["id"]).to_owned()
}

/// Waits until a node has confirmed a transaction.
pub(crate) async fn wait_confirmed(net: &NetDir, name: &str, id: &str) {
    let api = api(net, name);
    let path = format!("/v1/transactions/{id}");
    wait(&format!("{name} to confirm {id}"), async || get(&api, &path)["status"] == "confirmed")
        .await;
}

/// Starts a command without waiting for it.
pub(crate) fn spawn(net: &NetDir, line: &str) -> Running {
    Running(net.command(line).spawn().expect("the program can be started"))
}

/// Stops and starts the network, and checks that it has all its nodes, and nothing of other nodes
/// or of a change. Returns the nodes' names.
pub(crate) fn assert_whole(net: &NetDir) -> Vec<String> {
    net.run("down");
    let status = net.run("up --detach");
    assert!(status["joined"].is_null(), "a process was left: {status}");
    let mut names = Vec::new();
    for peer in list(&status["peers"]) {
        assert_eq!(peer["status"]["peer_id"], peer["peer_id"], "{peer}");
        names.push(text(&peer["name"]).to_owned());
    }
    for entry in fs::read_dir(&net.path).expect("the network exists").flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_stray = name.starts_with("peer") && !names.contains(&name);
        assert!(!is_stray && name != ".change" && name != "net.toml.new", "{name} was left");
    }
    names
}
