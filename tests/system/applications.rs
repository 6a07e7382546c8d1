//! What an application relies on: answers that are true at any height, during a restart, and in a
//! copied network.

use std::fs;
use std::process::Command;

use serde_json::Value;
use synod_localnet::folder::ports;

use crate::outside::{NetDir, events, get, list, text};
use crate::support::{synod_in, wait};

/// One peer with quick blocks, once it has reached `height`, and the address of its API.
async fn peer_at(height: u64) -> (NetDir, String) {
    let net = NetDir::new();
    let api = net.up("--nodes 1 --block-time 100ms").remove(0);
    wait("the chain to grow", async || get(&api, "/v1/status")["height"].as_u64() >= Some(height))
        .await;
    (net, api)
}

fn address(net: &NetDir, wallet: &str) -> String {
    text(&net.run(&format!("wallet balance {wallet}"))["address"]).to_owned()
}

#[tokio::test]
async fn the_genesis_transaction_is_found_after_its_block_has_left_the_cache() {
    let (_net, api) = peer_at(70).await;
    let genesis = get(&api, "/v1/blocks/0");
    let found = get(&api, &format!("/v1/transactions/{}", text(&genesis["coinbase"]["id"])));
    assert_eq!(found["status"], "confirmed", "{found}");
}

#[tokio::test]
async fn a_peer_that_starts_tells_no_balance_from_the_middle_of_its_chain() {
    let (net, api) = peer_at(70).await;
    let path = format!("/v1/addresses/{}?coins=1", address(&net, "miner-peer1"));
    // A block is told once it is on disk, so the peer cannot lose this height.
    let before = get(&api, &path);
    events(&api, "/v1/events", "").find(|event| event["event"] == "tip").expect("a block");
    std::thread::scope(|scope| {
        let restarts = scope.spawn(|| (0..3).for_each(|_| drop(net.run("fault restart peer1"))));
        while !restarts.is_finished() {
            if let Some(balance) = get(&api, &path)["balance"].as_u64() {
                assert!(
                    Some(balance) >= before["balance"].as_u64(),
                    "a miner has {balance} after {before}"
                );
            }
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
    });
    assert_eq!(get(&api, &format!("/v1/blocks/{}", before["height"]))["id"], text(&before["tip"]));
}

#[tokio::test]
async fn events_go_on_after_a_restart_with_each_block_once() {
    let (net, api) = peer_at(8).await;
    net.run("fault restart peer1");
    let last = format!("last-event-id: {}\r\n", text(&get(&api, "/v1/blocks/2")["id"]));
    let told = events(&api, "/v1/events", &last)
        .map(|event| format!("{} {}", text(&event["event"]), event["height"]));
    let expected: Vec<String> = (3..23).map(|height| format!("connected {height}")).collect();
    assert_eq!(told.take(20).collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn a_copied_network_runs_beside_its_original_on_the_port_that_its_file_names() {
    let (net, api) = peer_at(1).await;
    net.run("down");
    let copy = NetDir::new();
    assert!(
        Command::new("cp")
            .arg("-R")
            .args([&net.path, &copy.path])
            .status()
            .expect("cp runs")
            .success()
    );
    let original = net.up("").remove(0);
    let file = copy.path.join("net.toml");
    let mut manifest: toml::Table =
        fs::read_to_string(&file).expect("readable").parse().expect("TOML");
    let ports = ports::free(2, &Default::default()).expect("free ports");
    manifest["peers"][0]["api_port"] = i64::from(ports[0]).into();
    manifest["peers"][0]["port"] = i64::from(ports[1]).into();
    fs::write(&file, manifest.to_string()).expect("writable");
    let copied = copy.up("").remove(0);
    assert_eq!(copied, format!("127.0.0.1:{}", ports[0]), "the file had {api}");
    assert_eq!(get(&copied, "/v1/blocks/1")["id"], text(&get(&original, "/v1/blocks/1")["id"]));
}

#[tokio::test]
async fn inputs_name_their_payer_coins_come_in_pages_and_mistakes_are_named() {
    let (net, api) = peer_at(0).await;
    let alice = address(&net, "alice");
    let sent = net.run("tx send --from alice --to bob --amount 1 --wait 2");
    let input =
        &get(&api, &format!("/v1/transactions/{}", text(&sent["id"])))["payment"]["inputs"][0];
    assert_eq!(
        (&input["address"], &input["amount"]),
        (&Value::from(&*alice), &Value::from(1_000_000_000))
    );
    let coins =
        |query| list(&get(&api, &format!("/v1/addresses/{alice}?{query}"))["coins"]).to_vec();
    assert_eq!(coins("coins=10&skip=95"), coins("coins=100")[95..]);
    assert!(text(&get(&api, "/v1/chain?after=5")["error"]["message"]).contains("after"));
    let nowhere = synod_in(
        &NetDir::new().path,
        &["tx", "send", "--from", "alice", "--to", "bob", "--amount", "1"],
    );
    assert!(String::from_utf8_lossy(&nowhere.stderr).contains("no network"), "{nowhere:?}");
}
