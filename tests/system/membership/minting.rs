//! Under proof of stake, a node mints with a wallet's stake, and no second node does.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};
use synod_localnet::network::Network;

use super::{api, spawn};
use crate::outside::{NetDir, get, list, text};
use crate::support::{Net, program, wait};

/// In each second, alice wins with a chance of 3/8 and peer1 with 1/8. If both win, the next sole
/// winner decides the fork, so alice can expect 21/26 of the blocks, or 81 %. By the exact
/// distribution, which includes those forks, the bounds fail one run in more than 100,000. Equal
/// stakes would pass fewer than one in 100.
#[tokio::test]
async fn three_quarters_of_the_stake_make_about_that_share_of_the_blocks() {
    const BLOCKS: u64 = 150;
    /// Forks above this depth are left out.
    const DEPTH: u64 = 6;
    let net = one_staker("8s");
    net.run("node add --miner alice");
    net.run("stake lock --wallet alice --amount 300");
    let [founder, added] = ["peer1", "peer2"].map(|name| api(&net, name));
    while get(&added, "/v1/status")["engine"]["role"] != "staker" {
        assert!(next_block(&founder).await < 30, "alice's stake does not count");
    }
    let last = next_block(&founder).await + BLOCKS;
    while next_block(&founder).await < last + DEPTH {}
    let alice = address(&net, "alice");
    let blocks = get(&founder, &format!("/v1/chain?before={}&limit={BLOCKS}", last + 1));
    assert_eq!(list(&blocks).len() as u64, BLOCKS);
    let made = list(&blocks).iter().filter(|block| block["miner"] == alice).count();
    eprintln!("alice made {made} of {BLOCKS} blocks");
    assert!((93..=143).contains(&made));
}

#[tokio::test]
async fn a_guest_mints_for_a_wallet_whose_key_no_other_node_gets() {
    let net = one_staker("2s");
    let [first, second] = ["first", "second"].map(|name| net.path.with_file_name(name));
    let init =
        |out: &Path, miner: &str| format!("node init --out {} --miner {miner}", out.display());
    let alice = address(&net, "alice");
    net.run("stake lock --wallet alice --amount 900");
    let guest = net.run(&init(&first, text(&alice)));
    let process = spawn(&net, &format!("node --config {}", text(&guest["config"])));
    let founder = api(&net, "peer1");
    wait("a block of alice", async || get(&founder, "/v1/chain")[0]["miner"] == alice).await;
    assert_eq!(get(text(&guest["api"]), "/v1/status")["mints_for"], alice);
    assert_eq!(get(&founder, "/v1/status")["mints_for"], address(&net, "miner-peer1"));

    let stranger = synod_ledger::SecretKey::from_bytes([7; 32]).address().to_string();
    for (command, expected) in [
        (init(&second, "alice"), "a guest already mints for alice"),
        ("node add --miner alice".into(), "a guest already mints for alice"),
        (init(&second, "miner-peer1"), "peer1 already mints"),
        ("node add --miner miner-peer1".into(), "peer1 already mints"),
        (init(&second, &stranger), "no wallet has this address"),
        (init(&second, "bob --hash-rate 2k"), "`--hash-rate` has no effect"),
    ] {
        let message = net.refuse(&command);
        assert!(message.contains(expected), "{command}: {message}");
    }
    assert!(!second.exists());

    drop(process);
    let key = first.join(format!("data/stake-{}.key", text(&alice)));
    assert_eq!(fs::metadata(&key).expect("a key").permissions().mode() & 0o777, 0o600);
    fs::write(&key, "07".repeat(32)).expect("a writable file");
    let message = net.refuse(&format!("node --config {}", text(&guest["config"])));
    assert!(message.contains("not the key of its address"), "{message}");
    fs::remove_file(key).expect("the key exists");
    net.run(&init(&second, "alice"));
}

#[test]
fn a_wallet_with_its_own_passphrase_is_unlocked_with_a_warning() {
    let net = Net::create(1, with_stake);
    let file = net.folder.path().join("passphrase");
    fs::write(&file, "open sesame").expect("a writable folder");
    let passphrase = ["--passphrase-file", file.to_str().expect("a plain path")];
    net.synod_json(&[&["wallet", "new", "zoe"][..], &passphrase].concat());
    let add = ["node", "add", "--miner", "zoe"];
    assert!(!net.synod(&add).status.success());
    assert!(!net.network.dir().join("peer2").exists());
    let output = net.synod(&[&add[..], &passphrase].concat());
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && errors.contains("warning: a node that mints"), "{errors}");
}

/// The stake lies in the genesis, so the new node could sign a second block of height 1 at once.
#[tokio::test]
async fn a_node_that_takes_over_a_stake_catches_up_before_it_mints() {
    let mut net = Net::up(1, with_stake).await;
    let staker = net.wait_same_tip(2).await.mints_for;
    net.network.stop(&[NodeId(0)], Duration::from_secs(10)).await.expect("it can be stopped");
    net.synod_json(&["node", "set", "peer1", "--miner", "bob"]);
    net.synod_json(&["node", "add", "--miner", "miner-peer1"]);
    net.synod_json(&["node", "add"]);
    net.network = Network::open(net.network.dir(), program()).expect("the network exists");
    net.start(&[1, 2]).await;
    wait("seconds that the stake wins", async || net.status(1).await.uptime_ms > 5_000).await;
    let alone = net.status(1).await;
    assert_eq!((alone.mints_for, alone.height.0), (staker, 0));
    net.start(&[0]).await;
    net.wait_same_tip(net.status(0).await.height.0 + 2).await;
}

#[tokio::test]
async fn a_node_whose_own_key_returns_catches_up_unless_the_chain_is_reset() {
    let net = one_staker("2s");
    net.run("node add");
    net.run("node set peer1 --miner bob");
    let [founder, added] = ["peer1", "peer2"].map(|name| api(&net, name));
    let status = || get(&founder, "/v1/status");
    wait("one tip", async || get(&added, "/v1/status")["tip"] == status()["tip"]).await;
    let before = status();
    net.run("fault crash peer1");
    net.run("node set peer2 --miner miner-peer1");
    next_block(&added).await;
    net.run("node set peer2 --miner alice");
    net.run("fault crash peer2");
    net.run("node set peer1 --miner miner-peer1");
    net.run("fault restart peer1");
    wait("seconds that the stake wins", async || status()["uptime_ms"].as_u64() > Some(5_000))
        .await;
    assert_eq!(status()["height"], before["height"]);
    net.run("reset --yes");
    next_block(&api(&net, "peer1")).await;
}

fn with_stake(settings: &mut Settings) {
    settings.consensus = Consensus::of("pos");
    settings.block_time = Duration::from_secs(2);
}

/// A running network whose only node has a stake of 100. Its difficulty is fixed.
fn one_staker(block_time: &str) -> NetDir {
    let net = NetDir::new();
    let file = net.path.with_file_name("settings.toml");
    let settings = "nodes = 1\nconsensus = 'pos'\nlottery = 'parent'\nstake = '100'\n\
                    retarget_window = 0\nparams = { stake_depth = 2 }";
    fs::write(&file, settings).expect("a writable folder");
    net.up(&format!("--config {} --block-time {block_time}", file.display()));
    net
}

fn address(net: &NetDir, wallet: &str) -> Value {
    net.run(&format!("wallet show {wallet}"))["address"].clone()
}

/// Waits until a node's chain has grown, and returns its height.
async fn next_block(api: &str) -> u64 {
    let height = || get(api, "/v1/status")["height"].as_u64().expect("the node answers");
    let before = height();
    wait("the next block", async || height() > before).await;
    height()
}
