//! `synod node remove` is killed, or runs beside other changes.

use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use synod_node::api::client::{Client, ClientError, ErrorCode};
use synod_node::api::types::MineRequest;

use super::remove::{mine_at, send};
use super::{assert_whole, names, spawn, wait_confirmed};
use crate::crash::crash_at;
use crate::outside::{NetDir, get, text};
use crate::support::wait;

#[tokio::test]
async fn a_node_is_drained_only_while_the_command_runs() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine on-demand");
    // The command waits for the end of this tie.
    net.run("fault partition peer1");
    mine_at(&net, "peer1", 1).await;
    mine_at(&net, "peer2", 1).await;
    net.run("fault heal");
    let client = Client::new(&apis[0]);
    let is_drained = async || client.status().await.expect("peer1 runs").drained;

    for (signal, code) in [(Signal::SIGKILL, None), (Signal::SIGINT, Some(8))] {
        let mut command = spawn(&net, "node remove peer1 --timeout 1h");
        wait("the drain", is_drained).await;
        let submitted = client.submit_batch(&[]).await.err();
        for error in [submitted, client.mine(&MineRequest::default()).await.err()] {
            assert!(matches!(error, Some(ClientError::Api(it)) if it.is(ErrorCode::Stopping)));
        }
        kill(Pid::from_raw(command.0.id() as i32), signal).expect("the command runs");
        assert_eq!(command.0.wait().expect("a child").code(), code);
        wait("the end of the drain", async || !is_drained().await).await;
        send(&net, "alice", "peer1");
    }

    let mut command = spawn(&net, "node remove peer1 --timeout 1h");
    wait("the drain", is_drained).await;
    net.run("fault restart peer1");
    mine_at(&net, "peer2", 1).await;
    assert_eq!(command.0.wait().expect("a child").code(), Some(4), "the restart ended the drain");
    assert_eq!(names(&net), ["peer1", "peer2"]);
}

#[tokio::test]
async fn a_drained_miner_makes_no_blocks_and_commands_ask_another_node() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --block-time 500ms");
    let drain = Client::new(&apis[0]).drain().await.expect("peer1 runs");
    net.run("tx send --from alice --to bob --amount 1 --wait 1");
    let rests = || get(&apis[0], "/v1/status")["hash_rate"] == 0.0;
    wait("peer1 to stop mining", async || rests()).await;
    drop(drain);
    wait("peer1 to mine again", async || !rests()).await;
}

#[tokio::test]
async fn a_network_is_whole_after_a_removal_was_killed_at_each_step() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    let points = [
        ("remove/network-started", false),
        ("remove/drained", false),
        ("remove/handed-over", false),
        ("remove/stopped", false),
        ("change/staged", false),
        ("change/committed", true),
        ("change/node-deleted", true),
        ("change/manifest-replaced", true),
    ];
    // Only a stopped network is started for the handover.
    for (is_stopped, points) in [(false, &points[1..]), (true, &points[..])] {
        for &(point, is_committed) in points {
            let name = text(&net.run("node add")["added"][0]["name"]).to_owned();
            net.run(&format!("fault partition {name}"));
            let id = send(&net, "alice", &name);
            if is_stopped {
                net.run("down");
            }
            let command = format!("node remove {name}");
            crash_at(&net, &command, point);
            if point == "change/committed" {
                // One call deletes the node's folder, so no point can stand in the middle of it.
                fs::remove_file(net.path.join(&name).join("node.toml")).expect("it is left");
            }
            if is_stopped {
                net.run("up --detach");
            }
            assert_eq!(assert_whole(&net).contains(&name), !is_committed, "killed at {point}");
            if !is_committed {
                net.run(&command);
            }
            assert_eq!(names(&net), ["peer1", "peer2"]);
            net.run("mine");
            wait_confirmed(&net, "peer2", &id).await;
        }
    }
}

#[test]
fn changes_at_the_same_time_take_turns_and_leave_a_miner() {
    let net = NetDir::new();
    net.up("--nodes 4 --block-time 1s");
    let exit_codes = |lines: &[&str]| {
        let mut commands = Vec::from_iter(lines.iter().map(|line| spawn(&net, line)));
        let ends = commands.iter_mut().map(|command| command.0.wait().expect("a child"));
        let mut codes = Vec::from_iter(ends.filter_map(|status| status.code()));
        codes.sort_unstable();
        codes
    };
    let lines =
        ["node add --hash-rate 0", "node remove peer1", "node remove peer2", "node remove peer2"];
    assert_eq!(exit_codes(&lines), [0, 0, 0, 2]);
    assert_eq!(names(&net), ["peer3", "peer4", "peer5"]);
    assert_eq!(exit_codes(&["node remove peer3", "node remove peer4"]), [0, 4]);
    let left = assert_whole(&net);
    assert_eq!(left.len(), 2, "{left:?}");
    assert!(net.refuse(&format!("node remove {}", left[0])).ends_with("no node would mine"));
}
