//! A running node reloads its files.

use std::fs;

use nix::sys::signal::Signal;
use synod_localnet::control::reload;
use synod_localnet::description::NodeId;
use synod_localnet::process::PeerState;
use synod_node::api::client::ClientError;
use synod_node::api::types::Reloaded;

use super::{api, node, pay_through};
use crate::outside::{NetDir, get, list};
use crate::support::{Net, metric, wait};

#[tokio::test]
async fn a_node_applies_what_it_can_and_nothing_of_damaged_files() {
    let net = Net::up(1, |settings| settings.hash_rate = 0).await;
    let client = net.client(0);
    let role = async || net.status(0).await.engine.expect("a full node").role;
    assert_eq!(client.reload().await, Ok(Reloaded::default()));

    edit(&net, 0, "hash_rate = 0", "hash_rate = 500");
    edit(&net, 0, "name = \"peer1\"", "name = \"other\"");
    for path in [net.network.config_path(NodeId(0)), net.network.dir().join("net.toml")] {
        let whole = fs::read_to_string(&path).expect("the file exists");
        fs::write(&path, format!("{whole}[")).expect("a writable file");
        assert_eq!(refusal(client.reload().await), (422, "config_invalid".into()));
        assert_eq!(role().await, "follower");
        fs::write(&path, whole).expect("a writable file");
    }
    let expected = Reloaded { changed: vec!["mining".into()], needs_restart: vec!["name".into()] };
    assert_eq!(client.reload().await, Ok(expected));
    assert_eq!(role().await, "miner");
    wait("hashes", async || net.status(0).await.hashes_total > 0).await;

    edit(&net, 0, "hash_rate = 500", "hash_rate = 0");
    assert_eq!(reload::reload_nodes(&net.network).await, []);
    assert_eq!(role().await, "follower");
}

#[tokio::test]
async fn a_paused_node_reloads_when_it_is_resumed_and_one_that_refuses_is_named() {
    let mut net = Net::create(3, |settings| settings.hash_rate = 0);
    edit(&net, 1, "faults = true", "faults = false");
    net.start(&[0, 1]).await;
    net.network.signal(&[NodeId(0)], Signal::SIGSTOP).expect("the node runs");
    wait("the pause", async || matches!(net.network.state(NodeId(0)), PeerState::Paused { .. }))
        .await;
    edit(&net, 0, "hash_rate = 0", "hash_rate = 500");
    edit(&net, 1, "faults = false", "faults = true");
    let stale = reload::reload_nodes(&net.network).await;
    assert_eq!(stale.iter().map(|node| node.index).collect::<Vec<_>>(), [NodeId(1)]);
    assert_eq!(refusal(net.client(1).reload().await), (403, "reload_forbidden".into()));
    net.network.signal(&[NodeId(0)], Signal::SIGCONT).expect("the node is paused");
    wait("hashes", async || net.status(0).await.hashes_total > 0).await;
}

#[tokio::test]
async fn a_node_gets_room_for_more_connections() {
    let mut net = Net::create(3, |settings| settings.hash_rate = 0);
    edit(&net, 0, "neighbours_min = 4", "neighbours_min = 1");
    edit(&net, 0, "connections_max = 64", "connections_max = 1");
    net.start(&[0, 1, 2]).await;
    let api = net.api_address(0);
    wait("a refusal", async || metric(&api, "synod", "connections_max").await > 0.0).await;
    edit(&net, 0, "connections_max = 1", "connections_max = 64");
    assert_eq!(reload::reload_nodes(&net.network).await, []);
    wait("both connections", async || net.status(0).await.peers == 2).await;
}

/// A round trip between these regions takes more than 200 ms, of which each node adds its half.
#[tokio::test]
async fn both_directions_of_the_link_to_an_added_node_have_their_delay() {
    let net = NetDir::new();
    let founder = net.up("--nodes 1 --regions eu-west-1,ap-southeast-2").remove(0);
    net.run("node add");
    let round_trip_ms = || get(&founder, "/v1/peers")[0]["rtt_ms"].as_f64();
    wait("a ping", async || round_trip_ms().is_some()).await;
    assert!(round_trip_ms() > Some(200.0), "{:?}", round_trip_ms());
}

#[tokio::test]
async fn a_removed_node_is_not_dialled_even_by_one_that_was_down() {
    let net = NetDir::new();
    net.up("--nodes 3 --mine payments");
    let address = list(&node(&net, "peer1")["status"]["listen"])[0].to_string();
    let port: u16 = address.split('/').nth(4).and_then(|it| it.parse().ok()).expect("a port");
    net.run("fault crash peer3");
    net.run("node remove peer1");
    let listener = std::net::TcpListener::bind(("127.0.0.1", port)).expect("the port is free");
    listener.set_nonblocking(true).expect("an open socket");
    net.run("fault restart peer3");
    pay_through(&net, "peer3");
    let restarted = api(&net, "peer3");
    let uptime_ms = || get(&restarted, "/v1/status")["uptime_ms"].as_u64();
    wait("the time of two dials", async || uptime_ms() > Some(3_000)).await;
    assert!(listener.accept().is_err(), "a node has dialled the removed one");
}

fn edit(net: &Net, index: usize, old: &str, new: &str) {
    let path = net.network.config_path(NodeId(index));
    let text = fs::read_to_string(&path).expect("the file exists");
    assert!(text.contains(old), "{text}");
    fs::write(path, text.replace(old, new)).expect("a writable file");
}

fn refusal(result: Result<Reloaded, ClientError>) -> (u16, String) {
    match result {
        Err(ClientError::Api(error)) => (error.status, error.code),
        other => panic!("not refused: {other:?}"),
    }
}
