//! Logs name a devnet's nodes, and say when a quorum is lost and when it is back.

use std::fs;

use crate::outside::NetDir;
use crate::support::wait;

/// Adds a node to a running network that has only peer1, and removes it again.
pub(crate) async fn assert_logs_name_nodes(net: &NetDir) {
    net.run("node add");
    wait_logged(net, "peer1", " connected peer=peer2 ").await;
    wait_logged(net, "peer2", " connected peer=peer1 ").await;
    net.run("node remove peer2");
    wait_logged(net, "peer1", "disconnected peer=peer2").await;
}

#[tokio::test]
async fn the_loss_of_one_heavy_validator_is_logged_with_the_stakes() {
    let expected =
        "3 of 4 validators connected, with a stake of 3 of 7, 5 needed; not connected: peer4";
    lose_and_regain("tendermint --param stakes=[1,1,1,4]", "peer4", expected).await;
}

#[tokio::test]
async fn every_engine_with_validators_logs_its_quorum() {
    for engine in [
        "bullshark",
        "gasper --block-time 1s --param epoch_slots=3",
        "hotstuff",
        "jolteon",
        "mysticeti",
        "pbft",
        "raft",
        "simplex",
        "slots --block-time 1s --param epoch_slots=3",
        "snowman",
        "tendermint",
    ] {
        eprintln!("{engine}");
        let expected = "2 of 4 validators connected, 3 needed; not connected: peer3, peer4";
        lose_and_regain(engine, "peer3,peer4", expected).await;
    }
}

async fn lose_and_regain(engine: &str, killed: &str, expected: &str) {
    let net = NetDir::new();
    net.up(&format!("--nodes 4 --consensus {engine}"));
    wait_logged(&net, "peer1", "there is a quorum").await;
    net.run(&format!("fault crash {killed}"));
    net.run("tx send --from alice --to bob --amount 1 --peer peer1");
    wait_logged(&net, "peer1", &format!("no quorum: {expected}")).await;
    net.run(&format!("fault restart {killed}"));
    wait_logged(&net, "peer1", "the quorum is back").await;
    let first = log(&net, "peer1");
    assert_eq!(first.matches("no quorum").count(), 1, "{first}");
    assert!(!log(&net, "peer4").contains("no quorum"), "a start has raised an alarm");
}

async fn wait_logged(net: &NetDir, name: &str, text: &str) {
    wait(&format!("{name} to log `{text}`"), async || log(net, name).contains(text)).await;
}

fn log(net: &NetDir, name: &str) -> String {
    fs::read_to_string(net.path.join(name).join("node.log")).expect("the node has a log")
}
