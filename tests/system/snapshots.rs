//! Snapshots keep the faults of their network, and a damaged one changes nothing.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::crash::crash_at;
use crate::outside::{NetDir, get, list};
use crate::play_with_faults::{pay, payment};
use crate::states::printed;
use crate::support::wait;

/// A field of each peer's line in `synod status`.
fn of_peers(net: &NetDir, pointer: &str) -> Vec<Value> {
    let status = net.run("status");
    let field = |peer: &Value| peer.pointer(pointer).cloned().unwrap_or_default();
    list(&status["peers"]).iter().map(field).collect()
}

#[test]
fn a_return_and_a_copy_have_the_partition_and_the_delays_of_their_snapshot() {
    let net = NetDir::new();
    net.up("--nodes 3 --mine on-demand");
    net.run("fault partition peer1");
    // The side that commands leave out has the longer chain.
    net.run("fault pause peer1");
    net.run("mine 3");
    net.run("fault resume peer1");
    net.run("fund bob 5");
    // No connection could be made over such a link.
    net.run("fault delay peer2 1h");
    let faults = net.run("fault show");
    let saved = net.run("snapshot save cut");
    let assert_as_saved = |net: &NetDir, when: &str| {
        assert_eq!(net.run("fault show"), faults, "{when}");
        assert_eq!(of_peers(net, "/status/height"), [1, 3, 3], "{when}");
    };
    for from in [net.path.join("snapshots/cut"), net.path.clone()] {
        let copy = NetDir::new();
        copy.up(&format!("--copy-of {}", from.display()));
        assert_as_saved(&copy, "in a copy");
    }
    net.run("fault heal");
    assert_eq!(net.run("snapshot revert cut")["tip"], saved["tip"]);
    assert_as_saved(&net, "after a return");
    net.run("down");
    net.run("snapshot revert cut");
    net.up("");
    assert_as_saved(&net, "after a return while the network was stopped");
    net.run("fault heal");
    assert_eq!(net.run("mine")["blocks"][0]["height"], 4);
}

#[tokio::test]
async fn a_return_has_the_killed_and_paused_peers_of_its_snapshot_and_their_payments() {
    let net = NetDir::new();
    let apis = net.up("--nodes 3 --mine on-demand");
    let id = pay(&net, "--from alice --peer peer2");
    net.run("snapshot save healthy");
    wait("the payment to spread", async || payment(&apis[0], &id)["status"] == "pending").await;
    for command in ["fault delay peer3 7ms", "fault crash peer2", "fault pause peer3"] {
        net.run(command);
    }
    net.run("snapshot save ill");
    net.run("snapshot revert healthy");
    assert_eq!(of_peers(&net, "/state"), ["ready", "ready", "ready"]);
    assert_eq!(get(&apis[2], "/v1/faults")["default"]["delay_ms"], 0);
    net.run("snapshot revert ill");
    assert_eq!(of_peers(&net, "/state"), ["ready", "stopped", "paused"]);
    assert_eq!(payment(&apis[0], &id)["status"], "pending");
    net.run("fault resume peer3");
    assert_eq!(get(&apis[2], "/v1/faults")["default"]["delay_ms"], 7);
}

#[test]
fn a_payment_that_was_pending_in_a_snapshot_gets_no_block_by_the_return() {
    let net = NetDir::new();
    let api = net.up("--nodes 1 --mine payments").remove(0);
    let id = pay(&net, "--from alice --wait 1");
    net.run("reorg --depth 1");
    net.run("snapshot save start");
    assert_eq!(net.run("snapshot revert start")["height"], 2);
    assert_eq!(payment(&api, &id)["status"], "pending");
    assert_eq!(net.run("fund bob 1")["height"], 3);
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).expect("a readable file");
    change(&mut bytes);
    fs::write(path, bytes).expect("a writable file");
}

fn edit_about(folder: &Path, change: impl FnOnce(&mut Value)) {
    edit(&folder.join("snapshot.json"), |bytes| {
        let mut about = serde_json::from_slice(bytes).expect("JSON");
        change(&mut about);
        *bytes = about.to_string().into_bytes();
    });
}

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a writable folder");
    for entry in fs::read_dir(from).expect("a folder").map(|entry| entry.expect("a file")) {
        fs::copy(entry.path(), to.join(entry.file_name())).expect("a writable folder");
    }
}

/// Leaves in `snapshot.json` what earlier releases wrote.
fn make_old(folder: &Path) {
    edit_about(folder, |about| {
        *about = json!({ "name": about["name"], "height": about["height"], "tip": about["tip"] });
    });
}

/// Changes one bit wherever a store has the id of its snapshot's last block.
fn flip_bits(folder: &Path, store: &Path) {
    let about = fs::read(folder.join("snapshot.json")).expect("a readable file");
    let about: Value = serde_json::from_slice(&about).expect("JSON");
    let tip: synod_ledger::BlockId = serde_json::from_value(about["tip"].clone()).expect("an id");
    edit(store, |bytes| {
        for start in 0..bytes.len() - 32 {
            if bytes[start] == tip.0.0[0] && bytes[start..start + 32] == tip.0.0 {
                bytes[start + 31] ^= 1;
            }
        }
    });
}

#[test]
fn a_damaged_snapshot_is_refused_before_anything_is_changed() {
    let other = NetDir::new();
    other.up("--nodes 2 --mine on-demand");
    other.run("snapshot save other");
    other.run("down");
    let other = other.path.join("snapshots/other");
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    for command in ["fund bob 1", "snapshot save whole", "mine"] {
        net.run(command);
    }
    let pids = of_peers(&net, "/pid");
    let folder = net.path.join("snapshots/damaged");
    let store = folder.join("peer2.redb");
    let damages: [(&str, &dyn Fn()); 9] = [
        ("peer2.redb", &|| fs::remove_file(&store).expect("a file")),
        ("peer2.redb", &|| edit(&store, Vec::clear)),
        ("peer2.redb", &|| edit(&store, |bytes| bytes.truncate(8_192))),
        ("peer2.redb", &|| flip_bits(&folder, &store)),
        ("peer2.redb", &|| _ = fs::copy(folder.join("peer1.redb"), &store).expect("a file")),
        ("peer2.redb", &|| _ = fs::copy(other.join("peer2.redb"), &store).expect("a file")),
        ("belongs to the network", &|| copy_files(&other, &folder)),
        ("snapshot.json", &|| edit_about(&folder, |about| about["height"] = json!(2))),
        ("snapshot.json", &|| fs::remove_file(folder.join("snapshot.json")).expect("a file")),
    ];
    for (index, (reason, damage)) in damages.iter().enumerate() {
        for is_old in [false, true] {
            copy_files(&net.path.join("snapshots/whole"), &folder);
            is_old.then(|| make_old(&folder));
            damage();
            let copy = NetDir::new();
            for refusal in [
                net.refuse("snapshot revert damaged"),
                copy.refuse(&format!("up --detach --copy-of {}", folder.display())),
            ] {
                assert!(refusal.contains(reason), "damage {index}, old: {is_old}: {refusal}");
            }
            assert!(!copy.path.exists());
        }
    }
    assert_eq!(of_peers(&net, "/pid"), pids);
    let listed = net.run("snapshot list");
    assert_eq!(
        [&listed["snapshots"][0]["name"], &listed["damaged"][0]["name"]],
        ["whole", "damaged"]
    );
    net.run("snapshot remove damaged");
    make_old(&net.path.join("snapshots/whole"));
    assert_eq!(net.run("snapshot revert whole")["height"], 1);
}

#[test]
fn a_network_without_a_store_or_a_key_is_not_copied() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    net.run("down");
    for file in ["identity.key", "store.redb"] {
        fs::remove_file(net.path.join("peer1/data").join(file)).expect("a file");
        let refusal =
            NetDir::new().refuse(&format!("up --detach --copy-of {}", net.path.display()));
        assert!(refusal.contains(file), "{refusal}");
    }
}

#[test]
fn an_interrupted_return_is_completed_without_its_snapshot() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    for command in ["mine", "snapshot save start", "mine", "down"] {
        net.run(command);
    }
    crash_at(&net, "snapshot revert start", "revert/store-installed");
    fs::remove_dir_all(net.path.join("snapshots/start")).expect("our folder");
    net.up("");
    assert_eq!(of_peers(&net, "/status/height"), [1, 1]);
}

#[test]
fn a_killed_save_leaves_no_snapshot_and_can_be_repeated() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    crash_at(&net, "snapshot save start", "snapshot/drafted");
    assert_eq!(net.run("snapshot list"), json!({ "snapshots": [] }));
    net.run("mine");
    net.run("snapshot save start");
    net.run("mine");
    assert_eq!(net.run("snapshot revert start")["height"], 1);
}

#[test]
fn a_return_to_a_state_without_a_quorum_says_so() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft --mine on-demand");
    net.run("snapshot save whole");
    net.run("fault crash peer3,peer4");
    net.run("snapshot save halved");
    let shown = printed(&net, "snapshot revert whole");
    assert!(!shown.contains("warning"), "{shown}");
    let shown = printed(&net, "snapshot revert halved");
    assert!(shown.contains("are no quorum without peer3,peer4"), "{shown}");
}
