//! However a switch ends, and however many run at once, the network is in exactly one era.

use std::fs;
use std::path::Path;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::{confirm, era, switch};
use crate::membership::{assert_whole, kill_when, spawn, wait_confirmed};
use crate::outside::{NetDir, get};
use crate::support::wait;

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

#[tokio::test]
async fn a_switch_is_killed_at_each_step() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine payments");
    let first = confirm(&net);
    let exists = |name: &str| net.path.join(name).exists();
    for step in 0..7 {
        let before = era(&net);
        net.run("fault wipe peer2");
        let names = ["genesis.toml", "net.toml", "peer1/node.pid"];
        let texts = names.map(|name| read(&net.path.join(name)));
        let has_changed = |file: usize| read(&net.path.join(names[file])) != texts[file];
        let engine = if before % 2 == 1 { "raft --validators 1" } else { "pow" };
        kill_when(&net, &format!("switch {engine}"), || match step {
            0 => !exists("peer1/data/run.json"),
            1 => exists("peer2/data/store.redb"),
            2 => exists(".change/genesis.toml"),
            3 => exists("net.toml.new"),
            later => has_changed(later - 4),
        });
        let is_committed = exists("net.toml.new") || has_changed(1);
        assert_whole(&net);
        assert_eq!(era(&net), before + u64::from(is_committed), "step {step}");
        for id in [&first, &confirm(&net)] {
            wait_confirmed(&net, "peer2", id).await;
        }
    }
}

/// These steps are too short to be hit by a signal every time, so the test makes their files.
#[test]
fn up_completes_a_committed_switch_whichever_files_have_moved() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft --payments leader --mine payments");
    let names = ["net.toml", "peer1/node.toml", "genesis.toml"];
    let staged = ["net.toml.new", ".change/peer1/node.toml", ".change/genesis.toml"];
    let texts = || names.map(|name| read(&net.path.join(name)));
    for (options, unmoved) in [("pow --payments batches", 3), ("raft --payments leader", 2)] {
        net.run("down");
        let old = texts();
        let report = switch(&net, options);
        let new = texts();
        fs::create_dir_all(net.path.join(".change/peer1")).expect("a writable folder");
        for file in 0..unmoved {
            fs::write(net.path.join(staged[file]), &new[file]).expect("a writable folder");
            fs::write(net.path.join(names[file]), &old[file]).expect("a writable folder");
        }
        net.up(&format!("--consensus {options}"));
        assert_eq!(report["era"], era(&net));
        confirm(&net);
    }
}

#[tokio::test]
async fn two_switches_take_turns_and_ctrl_c_leaves_the_nodes_running() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine payments");
    for mut command in ["switch pos", "switch raft"].map(|line| spawn(&net, line)) {
        assert!(command.0.wait().expect("a child").success());
    }
    assert_eq!(era(&net), 3);

    let mut command = spawn(&net, "switch pow");
    while command.0.try_wait().expect("a child").is_none() {
        if !net.path.join("peer1/data/run.json").exists() {
            kill(Pid::from_raw(command.0.id() as i32), Signal::SIGINT).expect("a child");
            command.0.wait().expect("a child");
        }
        std::thread::yield_now();
    }
    wait("both nodes", async || apis.iter().all(|api| get(api, "/v1/status")["peers"] == 1)).await;
    assert!([3, 4].contains(&era(&net)));
    confirm(&net);
}
