//! `synod node set`.

use serde_json::json;

use super::{api, assert_whole, node};
use crate::crash::crash_at;
use crate::outside::{NetDir, get};
use crate::support::{synod_in, wait};

#[tokio::test(flavor = "multi_thread")]
async fn a_new_hash_rate_is_measured_at_once_and_after_a_restart() {
    let net = NetDir::new();
    net.up("--nodes 2 --hash-rate 1k --block-time 1m");
    let wait_for_rate = async |name: &str, rate: f64| {
        let api = api(&net, name);
        wait(&format!("{name} to measure {rate} hashes/s"), async || {
            let measured = get(&api, "/v1/status")["hash_rate"].as_f64();
            measured.is_some_and(|measured| (measured - rate).abs() <= rate / 2.0)
        })
        .await;
    };
    let pid = node(&net, "peer2")["pid"].clone();
    assert_eq!(net.run("node set peer2 --hash-rate 8k")["changed"][0]["hash_rate"], 8_000);
    wait_for_rate("peer2", 8_000.0).await;
    assert_eq!(node(&net, "peer2")["pid"], pid, "the node goes on");
    assert_whole(&net);
    wait_for_rate("peer2", 8_000.0).await;
    wait_for_rate("peer1", 1_000.0).await;
    net.run("node set all --hash-rate 0");
    wait_for_rate("peer2", 0.0).await;
}

#[test]
fn a_node_restarts_to_mint_with_another_stake() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus pos");
    assert!(net.refuse("node set all --miner alice").contains("only one node can mint"));
    let minter = node(&net, "peer2")["status"]["mints_for"].clone();
    crash_at(&net, "node set peer2 --miner alice", "set/stopped");
    net.run("fault restart peer2");
    assert_eq!(node(&net, "peer2")["status"]["mints_for"], minter, "nothing was committed");
    assert_eq!(net.run("node set peer2 --miner alice")["restarted"], json!(["peer2"]));
    assert_eq!(node(&net, "peer2")["status"]["mints_for"], net.run("wallet show alice")["address"]);
    assert!(net.refuse("node set peer1 --miner alice").contains("peer2"));
    let last = synod_in(&net.path, &["node", "set", "peer1", "--miner", "bob"]);
    assert!(
        String::from_utf8_lossy(&last.stderr).contains("no node has a stake to mint with"),
        "{last:?}"
    );
}
