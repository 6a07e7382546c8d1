//! A switch while the clock of a miner is ahead.

use super::switch;
use crate::membership::{node, pay_through};
use crate::outside::{NetDir, get, text};
use crate::support::wait;

/// Only peer2 mines, and its blocks are three hours ahead of the clock of peer1.
async fn with_a_branch_in_the_future() -> NetDir {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --block-time 200ms");
    net.run("node set peer1 --hash-rate 0");
    net.run("fault clock peer2 --ahead 3h");
    let height = |index: usize| get(&apis[index], "/v1/status")["height"].as_u64().unwrap_or(0);
    let first = height(1);
    wait("peer2 to mine", async || height(1) > height(0).max(first) + 5).await;
    net
}

#[tokio::test]
async fn an_era_ends_with_a_block_that_the_nodes_which_go_on_accept() {
    let net = with_a_branch_in_the_future().await;
    let accepted = node(&net, "peer1")["status"]["tip"].clone();
    let report = switch(&net, "raft --validators peer1");
    assert_eq!(report["terminal"], accepted);
    assert!(text(&report["warnings"][0]).contains("ahead of the clocks of peer1"), "{report}");
    pay_through(&net, "peer1");
}

#[tokio::test]
async fn a_chosen_block_from_the_future_gets_a_warning() {
    let net = with_a_branch_in_the_future().await;
    let tip = node(&net, "peer2")["status"]["tip"].clone();
    net.run("down");
    let report = switch(&net, &format!("gasper --at {} --yes", text(&tip)));
    assert_eq!(report["terminal"], tip);
    assert!(text(&report["warnings"][0]).contains("may make and accept no block for"), "{report}");
}

#[tokio::test]
async fn the_blocks_before_a_clock_went_wrong_stay_although_only_its_node_has_them() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --block-time 200ms");
    net.run("node set peer1 --hash-rate 0");
    net.run("fault wipe peer1");
    let height = || get(&apis[1], "/v1/status")["height"].as_u64().unwrap_or(0);
    wait("peer2 to mine", async || height() > 5).await;
    let right = height();
    net.run("fault clock peer2 --ahead 3h");
    let first = height();
    wait("peer2 to mine", async || height() > first + 5).await;
    let report = switch(&net, "raft --validators peer1");
    assert!(report["dropped_blocks"].as_u64() > Some(0), "{report}");
    assert!(report["terminal_height"].as_u64() >= Some(right), "{report}");
}
