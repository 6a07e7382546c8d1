//! `synod reset` keeps the settings, the nodes and the wallets, and nothing of the old chain.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use synod_node::config::stake_key;

use super::{api, assert_whole, names, node, pay_through, spawn};
use crate::crash::crash_at;
use crate::outside::{NetDir, get, list, text};
use crate::support::{synod_in, wait};

/// The id of the chain, which all nodes must have.
fn chain_id(net: &NetDir) -> Value {
    let status = net.run("status");
    for peer in list(&status["peers"]) {
        assert_eq!(peer["status"]["chain"]["id"], status["chain_id"], "{peer}");
    }
    text(&status["chain_id"]).into()
}

fn heights(net: &NetDir) -> Vec<Value> {
    list(&net.run("status")["peers"]).iter().map(|it| it["status"]["height"].clone()).collect()
}

/// The content of each file in a folder.
fn read_files(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(folder).expect("a folder").flatten().map(|entry| entry.path());
    paths.filter_map(|path| Some((path.clone(), fs::read(path).ok()?))).collect()
}

/// Makes a folder hold exactly these files.
fn put_back(folder: &Path, files: &BTreeMap<PathBuf, Vec<u8>>) {
    for path in read_files(folder).keys().filter(|path| !files.contains_key(*path)) {
        fs::remove_file(path).expect("a writable folder");
    }
    for (path, bytes) in files {
        fs::write(path, bytes).expect("a writable folder");
    }
}

fn wallets(net: &NetDir) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = read_files(&net.path.join("wallets"));
    files.retain(|path, _| !path.ends_with("reserved-coins"));
    files
}

#[test]
fn a_reset_needs_a_confirmation_and_deletes_only_the_chain() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --seed 7 --mine on-demand");
    let balance = || net.run("wallet balance bob")["peers"][0]["balance"].clone();
    let first_balance = balance();
    let signed = net.path.join("signed.tx").display().to_string();
    net.run(&format!("tx sign --from carol --to bob --amount 1 --out {signed}"));
    for command in
        ["fund bob 5", "snapshot save paid", "fault partition peer1", "fault pause peer2"]
    {
        net.run(command);
    }
    let own = ["", "peer1", "peer1/data", "snapshots", "wallets"];
    let own = own.map(|folder| net.path.join(folder).join("notes.txt"));
    own.iter().for_each(|path| fs::write(path, "mine").expect("a writable folder"));
    let snapshot = net.path.join("snapshots/paid");
    let saved = read_files(&snapshot);
    let keys = wallets(&net);
    let before = node(&net, "peer1");
    let old = &before["status"]["chain"]["id"];

    let refusal = net.refuse("reset");
    for part in [text(old), "1 block", "paid", "--yes"] {
        assert!(refusal.contains(part), "{refusal}");
    }
    assert_eq!(node(&net, "peer1")["pid"], before["pid"]);

    let reset = net.run("reset --yes");
    assert_eq!(reset["deleted"], json!({ "chain_id": old, "height": 1, "snapshots": ["paid"] }));
    assert_eq!(chain_id(&net), reset["chain_id"]);
    assert_ne!(&reset["chain_id"], old);
    assert_eq!(wallets(&net), keys);
    assert!(own.iter().all(|path| path.exists()));
    assert!(!net.path.join("wallets/reserved-coins").exists());
    assert_eq!(balance(), first_balance);
    assert_eq!(get(&apis[0], "/v1/faults")["cut"], json!([]));
    assert!(net.refuse(&format!("tx submit {signed}")).contains("another chain"));
    fs::create_dir(&snapshot).expect("the snapshot is gone");
    put_back(&snapshot, &saved);
    assert!(net.refuse("snapshot revert paid").contains("nothing was changed"));
    net.run("fund bob 5");
    assert_eq!(heights(&net), [1, 1]);

    let twin = NetDir::new();
    twin.up("--nodes 2 --seed 7 --mine on-demand");
    twin.run("down");
    let stopped = twin.run("reset --yes");
    assert_eq!(stopped["chain_id"], reset["chain_id"], "the seed determines each chain");
    assert_eq!(stopped["running"], false);
}

#[test]
fn a_reset_that_is_killed_at_any_step_leaves_the_wallets_and_one_chain() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    let keys = wallets(&net);
    for (point, is_committed) in [
        ("reset/genesis-staged", false),
        ("reset/nodes-killed", false),
        ("change/staged", false),
        ("change/committed", true),
        ("change/file-moved", true),
        ("reset/key-marked", true),
        ("reset/store-deleted", true),
        ("reset/store-deleted#2", true),
        ("change/manifest-replaced", true),
        ("start/spawned", true),
        ("start/node-started", true),
        ("start/node-started#2", true),
    ] {
        let height = net.run("mine")["blocks"][0]["height"].as_u64().expect("a height");
        let old = chain_id(&net);
        crash_at(&net, "reset --yes", point);
        // `up` refuses only a network whose nodes all run.
        let up = synod_in(&net.path, &["up", "--detach"]);
        let error = String::from_utf8_lossy(&up.stderr);
        assert!(up.status.success() || error.contains("2 of 2 nodes"), "{point}: {error}");
        assert_eq!(chain_id(&net) != old, is_committed, "killed at {point}");
        assert_eq!(heights(&net), [if is_committed { 0 } else { height }; 2], "killed at {point}");
        assert_eq!(wallets(&net), keys, "killed at {point}");
    }
    assert_whole(&net);
}

#[test]
fn a_half_done_reset_is_completed_and_a_store_that_comes_back_is_deleted() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    let assert_new_chain_after = |case: &str, reset: &dyn Fn()| {
        net.run("mine");
        let old = chain_id(&net);
        net.run("down");
        reset();
        net.up("");
        assert_ne!(chain_id(&net), old, "{case}");
        assert_eq!(heights(&net), [0, 0], "{case}");
    };
    for point in ["change/committed", "reset/store-deleted"] {
        assert_new_chain_after(point, &|| crash_at(&net, "reset --yes", point));
    }
    assert_new_chain_after("a backup", &|| {
        let data = net.path.join("peer2/data");
        let backup = read_files(&data);
        net.run("reset --yes");
        put_back(&data, &backup);
    });
}

#[tokio::test]
async fn an_old_guest_cannot_bring_the_old_chain_back() {
    let net = NetDir::new();
    let api = net.up("--nodes 1 --block-time 500ms").remove(0);
    let paid = format!("/v1/transactions/{}", pay_through(&net, "peer1"));
    let invitation = net.path.join("invitation.toml");
    fs::write(&invitation, synod_in(&net.path, &["invite"]).stdout).expect("a writable folder");
    let folder = net.path.join("guest");
    let _guest = spawn(&net, &format!("join {} --out {}", invitation.display(), folder.display()));
    let ask_guest = |path: &str| {
        let run = fs::read(folder.join("data/run.json")).unwrap_or_default();
        let run: Value = serde_json::from_slice(&run).unwrap_or_default();
        run["api"].as_str().map(|api| get(api, path)).unwrap_or_default()
    };
    wait("the guest to catch up", async || ask_guest(&paid)["status"] == "confirmed").await;

    let reset = net.run("reset --yes");
    let is_refusing = |status: Value| status["refused"][0].is_object();
    wait("one to refuse the other", async || {
        is_refusing(get(&api, "/v1/status")) || is_refusing(ask_guest("/v1/status"))
    })
    .await;
    pay_through(&net, "peer1");
    assert_eq!(chain_id(&net), reset["chain_id"]);
    assert!(get(&api, &paid)["error"].is_object());
    assert_eq!(ask_guest(&paid)["status"], "confirmed", "the guest's files are its user's");
}

#[test]
fn validators_vote_again_after_they_have_lost_their_disks_and_other_files() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    pay_through(&net, "peer1");
    net.run("fault wipe peer1,peer2");
    net.run("fault crash peer3,peer4");
    net.run("fault restart peer1");
    fs::write(net.path.join("peer3/data/store.redb"), "damage").expect("a writable file");
    fs::remove_dir_all(net.path.join("peer4")).expect("a folder");
    fs::write(net.path.join("genesis.toml"), "damage").expect("a writable file");
    let repaired = json!(["peer4/node.toml", "peer4/data/identity.key", "genesis.toml"]);
    assert_eq!(net.run("reset --yes")["repaired"], repaired);
    pay_through(&net, "peer4");
}

#[test]
fn added_nodes_mint_when_all_first_nodes_are_gone() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --mine on-demand");
    for command in ["node add --miner alice", "node add", "reset --yes", "node remove peer1"] {
        net.run(command);
    }
    net.run("reset --yes");
    assert_eq!(names(&net), ["peer2", "peer3"]);
    net.run("mine");
    net.run("fault crash peer2");
    assert_eq!(net.run("mine")["blocks"][0]["height"], 2);
    let status = synod_in(&net.path, &["status"]);
    assert_eq!(String::from_utf8_lossy(&status.stderr), "", "the settings must be the same");
    assert_eq!(net.run("node add")["added"][0]["name"], "peer4");
}

#[tokio::test]
async fn a_foreground_up_outlives_a_reset_and_the_new_nodes_end_with_it() {
    let net = NetDir::new();
    let mut up = spawn(&net, "up --nodes 2 --block-time 500ms");
    wait("a node to start", async || net.path.join("peer2/data/run.json").exists()).await;
    assert_eq!(net.run("reset --yes")["running"], true);
    pay_through(&net, "peer2");
    assert_eq!(up.0.try_wait().expect("a child"), None);
    let api = api(&net, "peer1");
    drop(up);
    wait("the nodes to end", async || get(&api, "/v1/status").is_null()).await;
}

/// Resets a running network, which must keep its wallets and confirm a transaction. The networks of
/// earlier releases have fixed ports, so their one test calls this.
pub(crate) fn assert_resets(net: &NetDir) {
    let keys = wallets(net);
    let old = chain_id(net);
    assert_eq!(net.run("reset --yes")["repaired"], json!([]));
    assert_ne!(chain_id(net), old);
    assert_eq!(wallets(net), keys);
    pay_through(net, "peer1");
}

#[test]
fn a_reset_gives_stakes_only_to_keys_that_nodes_have() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus pos --mine on-demand");
    let assert_own_stakes = || {
        for peer in list(&net.run("status")["peers"]) {
            let own = net.run(&format!("wallet show miner-{}", text(&peer["name"])));
            assert_eq!(peer["status"]["mints_for"], own["address"], "{peer}");
            assert_eq!(peer["stake"]["share"], 0.5, "{peer}");
        }
        net.run("mine 1");
    };
    for command in [
        "snapshot save staked",
        "switch pow",
        "node set all --miner alice",
        "snapshot revert staked",
        "reset --yes",
    ] {
        net.run(command);
    }
    assert_own_stakes();

    net.run("node set peer1 --miner bob");
    let data = net.path.join("peer1/data");
    let bob = text(&net.run("wallet show bob")["address"]).parse().expect("an address");
    fs::remove_file(data.join(stake_key::file_name(&bob))).expect("peer1 has the key");
    net.run("reset --yes");
    assert_own_stakes();
}
