//! A chain changes its engine, parameters or validators. This file has what these tests share.

#[path = "eras/attacks.rs"]
mod attacks;
#[path = "eras/clocks.rs"]
mod clocks;
#[path = "eras/commands.rs"]
mod commands;
#[path = "eras/guests.rs"]
mod guests;
#[path = "eras/history.rs"]
mod history;
#[path = "eras/interrupted.rs"]
mod interrupted;
#[path = "eras/load.rs"]
mod load;
#[path = "eras/machines.rs"]
mod machines;
#[path = "eras/pending.rs"]
mod pending;
#[path = "eras/recovery.rs"]
mod recovery;
#[path = "eras/refusals.rs"]
mod refusals;
#[path = "eras/scenarios.rs"]
mod scenarios;
#[path = "eras/simulated.rs"]
mod simulated;
#[path = "eras/snapshots.rs"]
mod snapshots;
#[path = "eras/stakes.rs"]
mod stakes;
#[path = "eras/validators.rs"]
mod validators;
#[path = "eras/watchers.rs"]
mod watchers;

use std::fs;

use serde_json::Value;

use crate::outside::{NetDir, list, text};
use crate::support::synod_in;

/// Runs `synod switch` with these arguments, and returns its report.
pub(crate) fn switch(net: &NetDir, arguments: &str) -> Value {
    net.run(&format!("switch {arguments}"))
}

/// Sends a transaction and waits until it is confirmed. Returns its id.
pub(crate) fn confirm(net: &NetDir) -> String {
    text(&net.run("tx send --from alice --to bob --amount 1 --wait 1")["id"]).to_owned()
}

/// The number of the era in which all running nodes are. At least one must run.
pub(crate) fn era(net: &NetDir) -> u64 {
    let status = net.run("status");
    let running = list(&status["peers"]).iter().filter(|peer| !peer["status"].is_null());
    let mut eras = Vec::from_iter(running.map(|peer| &peer["status"]["era"]));
    eras.dedup();
    assert_eq!(eras.len(), 1, "{status}");
    eras[0]["number"].as_u64().unwrap_or(1)
}

/// Checks that a command fails for a reason, and changes neither the genesis nor the manifest.
/// Returns its error with the hint.
#[track_caller]
pub(crate) fn assert_refused(net: &NetDir, command: &str, reason: &str) -> String {
    let files = || ["genesis.toml", "net.toml"].map(|name| fs::read(net.path.join(name)).ok());
    let before = files();
    let arguments = Vec::from_iter(command.split_whitespace().chain(["--json"]));
    let output = synod_in(&net.path, &arguments);
    let error = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(!output.status.success() && error.contains(reason), "`{command}`: {output:?}");
    assert!(files() == before, "`{command}` has changed the network");
    error
}
