//! Peers that join late, peers that other peers refuse, and nodes that refuse to start.

use std::time::Duration;

use synod_ledger::TxId;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};

use crate::support::{Net, wait};

/// A peer that joins late synchronises the chain and finds the other peers from one bootstrap
/// address.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_peer_catches_up_and_finds_all_others() {
    check_late_peer(|_| {}, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_minter_catches_up_and_finds_all_others() {
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pos");
        settings.block_time = Duration::from_secs(2);
    };
    check_late_peer(configure, 4).await;
}

/// Starts a fourth peer when the first three have reached `height`, and checks that it catches up.
async fn check_late_peer(configure: impl FnOnce(&mut Settings), height: u64) {
    let mut net = Net::create(4, configure);
    net.start(&[0, 1, 2]).await;
    wait("the first peers to have some blocks", async || net.status(0).await.height.0 >= height)
        .await;
    net.start(&[3]).await;
    let status = net.wait_same_tip(height + 1).await;
    assert_eq!(status.supply, Some(status.supply_scheduled));
    wait("the late peer to be connected to all others", async || net.status(3).await.peers == 3)
        .await;
}

/// The fourth validator joins late and catches up with the others' certificates. Then one of the
/// first three is killed, so that a quorum needs the late validator's votes. An observer joins
/// last.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_validator_catches_up_and_votes_and_a_late_observer_follows() {
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pbft");
        settings.validators = 4;
    };
    let mut net = Net::create(5, configure);
    net.start(&[0, 1, 2]).await;
    for _ in 0..3 {
        let id = pay(&net, "peer1");
        wait("three of four validators to confirm a payment", async || {
            is_confirmed(&net, 0, id).await
        })
        .await;
    }
    let height = net.status(0).await.height;
    assert!(height.0 >= 1, "expected a block before the late peers start");
    net.start(&[3]).await;
    wait("the late validator to catch up", async || net.status(3).await.height >= height).await;

    net.network.kill(NodeId(0)).await.expect("a running peer");
    let id = pay(&net, "peer2");
    wait("a quorum with the late validator's votes", async || is_confirmed(&net, 3, id).await)
        .await;
    net.start(&[0, 4]).await;
    let status = net.wait_same_tip(height.0 + 1).await;
    assert!(is_confirmed(&net, 4, id).await, "the observer must have the whole chain");
    assert_eq!(status.supply, Some(status.supply_scheduled));
}

fn pay(net: &Net, peer: &str) -> TxId {
    let sent = net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "carol", "--amount", "1", "--peer", peer,
    ]);
    sent["id"].as_str().expect("an id").parse().expect("a transaction id")
}

async fn is_confirmed(net: &Net, index: usize, id: TxId) -> bool {
    net.client(index).transaction(id).await.is_ok_and(|info| info.confirmations > 0)
}

/// Two nodes with different genesis blocks refuse each other, and both report the reason.
#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_different_genesis_blocks_refuse_each_other() {
    let mut ours = Net::create(1, |settings| settings.name = "ours".into());
    ours.start(&[0]).await;
    let address = ours.status(0).await.listen[0].clone();
    let mut theirs = Net::create(1, |settings| settings.name = "theirs".into());
    let path = theirs.network.config_path(NodeId(0));
    let text = std::fs::read_to_string(&path).expect("a readable file");
    let mut table: toml::Table = text.parse().expect("valid TOML");
    table.insert("bootstrap".into(), toml::Value::Array(vec![address.into()]));
    std::fs::write(&path, table.to_string()).expect("a writable folder");
    theirs.start(&[0]).await;

    for (net, other) in [(&ours, &theirs), (&theirs, &ours)] {
        let other_id = other.status(0).await.peer_id;
        wait("the status to show the refused peer", async || {
            !net.status(0).await.refused.is_empty()
        })
        .await;
        let refused = net.status(0).await.refused;
        assert_eq!(refused[0].peer_id, other_id);
        assert!(refused[0].reason.contains("genesis"), "{}", refused[0].reason);
        assert_eq!(net.status(0).await.peers, 0);
    }
}

/// A node does not start with a data folder that another process uses or that belongs to another
/// network, nor with an API port that is in use.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_refuses_a_locked_or_foreign_data_folder_and_a_port_in_use() {
    let mut net = Net::create(2, |_| {});
    net.start(&[0]).await;
    let config = net.network.config_path(NodeId(0));
    let config = config.to_str().expect("a UTF-8 path");
    // A second process with the first peer's configuration, and therefore its data folder.
    let second = net.synod(&["node", "--config", config, "--json"]);
    assert_eq!(second.status.code(), Some(4), "{second:?}");

    // The second peer with the API port of the first.
    let other = net.network.config_path(NodeId(1));
    let mut table: toml::Table =
        std::fs::read_to_string(&other).expect("a readable file").parse().expect("valid TOML");
    let api = net.api_address(0);
    table.insert("api".into(), toml::Value::String(api));
    std::fs::write(&other, table.to_string()).expect("a writable folder");
    let taken = net.synod(&["node", "--config", other.to_str().expect("a UTF-8 path"), "--json"]);
    assert_eq!(taken.status.code(), Some(4), "{taken:?}");
    let text = String::from_utf8_lossy(&[taken.stdout, taken.stderr].concat()).into_owned();
    assert!(text.contains("in use"), "{text}");

    // A peer of another network with the first peer's data folder.
    let foreign = Net::create(1, |settings| settings.name = "foreign".into());
    net.network.kill(NodeId(0)).await.expect("a running peer");
    let ours = std::path::absolute(net.network.config_path(NodeId(0))).expect("an absolute path");
    let data = ours.parent().expect("a parent folder").join("data");
    let path = foreign.network.config_path(NodeId(0));
    let mut table: toml::Table =
        std::fs::read_to_string(&path).expect("a readable file").parse().expect("valid TOML");
    table.insert("data".into(), toml::Value::String(data.to_string_lossy().into_owned()));
    std::fs::write(&path, table.to_string()).expect("a writable folder");
    let refused =
        foreign.synod(&["node", "--config", path.to_str().expect("a UTF-8 path"), "--json"]);
    assert_eq!(refused.status.code(), Some(3), "{refused:?}");
}
