//! However a switch ends, and however many run at once, the network is in exactly one era.

use super::{confirm, era};
use crate::crash::{crash_at, interrupt, stop_at};
use crate::membership::{assert_whole, spawn, wait_confirmed};
use crate::outside::{NetDir, get};
use crate::support::wait;

#[tokio::test]
async fn a_switch_is_killed_at_each_step() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine payments");
    let first = confirm(&net);
    for (point, is_committed) in [
        ("switch/nodes-stopped", false),
        ("switch/stores-created", false),
        ("switch/blocks-copied", false),
        ("change/staged", false),
        ("change/committed", true),
        ("change/file-moved", true),
        ("change/manifest-replaced", true),
        ("start/spawned", true),
        ("switch/nodes-started", true),
    ] {
        let before = era(&net);
        net.run("fault wipe peer2");
        let engine = if before % 2 == 1 { "raft --validators 1" } else { "pow" };
        crash_at(&net, &format!("switch {engine}"), point);
        assert_whole(&net);
        assert_eq!(era(&net), before + u64::from(is_committed), "killed at {point}");
        for id in [&first, &confirm(&net)] {
            wait_confirmed(&net, "peer2", id).await;
        }
    }
}

/// The genesis moves first, and then the node's configuration, whose dissemination must fit it.
#[test]
fn up_completes_a_committed_switch_whichever_files_have_moved() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft --payments leader --mine payments");
    for (options, point, next_era) in [
        ("pow --payments batches", "change/committed", 2),
        ("raft --payments leader", "change/file-moved", 3),
        ("pow --payments batches", "change/file-moved#2", 4),
    ] {
        net.run("down");
        crash_at(&net, &format!("switch {options}"), point);
        net.up(&format!("--consensus {options}"));
        assert_eq!(era(&net), next_era, "killed at {point}");
        confirm(&net);
    }
}

#[test]
fn after_a_switch_was_killed_behind_its_commit_point_commands_tell_the_new_era() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft");
    crash_at(&net, "switch tendermint", "change/committed");
    let status = net.run("status");
    assert_eq!((&status["era"], &status["consensus"]), (&2.into(), &"tendermint".into()));
    assert_eq!(net.run("validator list")["engine"], "tendermint");
    net.up("");
    assert_eq!(era(&net), 2);
    confirm(&net);
}

#[tokio::test]
async fn two_switches_take_turns_and_ctrl_c_leaves_the_nodes_running() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine payments");
    for mut command in ["switch pos", "switch raft"].map(|line| spawn(&net, line)) {
        assert!(command.0.wait().expect("a child").success());
    }
    assert_eq!(era(&net), 3);

    let code = interrupt(stop_at(net.command("switch pow"), "switch/nodes-stopped"));
    wait("both nodes", async || apis.iter().all(|api| get(api, "/v1/status")["peers"] == 1)).await;
    // Another thread hears the signal, perhaps only after the commit.
    let outcome = (code, era(&net));
    assert!(matches!(outcome, (Some(8), 3) | (Some(0 | 8), 4)), "{outcome:?}");
    confirm(&net);
}
