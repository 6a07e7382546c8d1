//! Sybils that hide an item from the searches of real nodes, the defences against them, and the
//! limits of the attack.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use synod_dht::OverlayKind;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::Settings;
use synod_node::config::{Config, Defence};

use crate::support::{Net, Running, program, synod_in, wait};

fn with_overlays(settings: &mut Settings) {
    settings.hash_rate = 0; // These tests need no blocks.
    settings.dht = vec![OverlayKind::Chord, OverlayKind::KademliaLab];
    settings.search = vec![OverlayKind::Flood, OverlayKind::Superpeer];
}

/// A figure of the first row of an overlay.
fn figure(report: &Value, overlay: &str, field: &str) -> u64 {
    let mut rows = report["overlays"].as_array().expect("a list").iter();
    let row = rows.find(|row| row["overlay"] == overlay);
    row.and_then(|row| row[field].as_u64()).unwrap_or_else(|| panic!("no {field}: {report:#}"))
}

/// The folders of the attack's nodes.
fn guests(net: &Net) -> Vec<std::path::PathBuf> {
    let attacks = fs::read_dir(net.network.dir().join("attackers")).into_iter().flatten().flatten();
    let nodes = attacks.flat_map(|attack| fs::read_dir(attack.path()).expect("a folder").flatten());
    nodes.map(|node| node.path()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn five_sybils_hide_an_item_from_the_dhts_of_twelve_nodes() {
    let net = Net::up(12, with_overlays).await;
    let report = net.synod_json(&["attack", "censor", "notes.txt"]);
    assert_eq!((&report["sybils"], &report["is_complete"]), (&5.into(), &true.into()));
    for dht in ["chord", "kademlia-lab"] {
        let figures = ["searches", "found", "control_found"].map(|it| figure(&report, dht, it));
        assert_eq!(figures, [12, 0, 12], "{dht}: {report:#}");
    }
    // A flood fails if all of a node's neighbours are Sybils or know the publisher only by them.
    assert!(figure(&report, "flood", "found") >= 9, "{report:#}");
    assert_eq!(figure(&report, "superpeer", "searches"), 12);
    assert!(report["tries"].as_u64() >= Some(5), "{report:#}");
    assert!(guests(&net).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn regions_find_a_censored_item_among_twelve_nodes_and_detection_raises_alarms() {
    let net = Net::up(12, |settings| {
        with_overlays(settings);
        settings.search.clear();
        settings.defences = Defence::ALL.to_vec();
    })
    .await;
    // Where no honest node happens to be near a key, the Sybils need not be either, and look like
    // chance. So each item has a small probability of no alarm.
    let raises_alarm = |item: &str| {
        let report = net.synod_json(&["attack", "censor", item, "--sybils", "12"]);
        assert_eq!(figure(&report, "chord", "found"), 0, "{report:#}");
        assert_eq!(figure(&report, "kademlia-lab", "found"), 12, "{report:#}");
        assert_eq!(figure(&report, "kademlia-lab", "inspected"), 12, "{report:#}");
        figure(&report, "kademlia-lab", "alarms") > 0
    };
    assert!(["one", "two", "three", "four"].into_iter().any(raises_alarm));
    wait("a node to log the alarm", async || {
        let log = |index| fs::read_to_string(net.network.log_path(index)).expect("a log");
        (0..12).any(|index| log(NodeId(index)).contains("they may be Sybils"))
    })
    .await;
}

/// The network speaks IPFS's protocol and runs libp2p's Kademlia, and its Sybils do neither.
#[tokio::test(flavor = "multi_thread")]
async fn sybils_keep_to_synods_own_dhts_and_leave_on_ctrl_c() {
    let net = Net::up(3, |settings| {
        settings.hash_rate = 0;
        settings.dht = vec![OverlayKind::KademliaLibp2p, OverlayKind::KademliaLab];
        settings.replicas = Some(2);
    })
    .await;
    assert!(Config::load(&net.network.config_path(NodeId(0))).expect("a file").network.kad_public);
    let mut command = Command::new(program());
    command.args(["attack", "censor", "notes.txt", "--for", "1h"]).stdout(Stdio::piped());
    let mut attack = Running(command.env("SYNOD_DIR", net.network.dir()).spawn().expect("it runs"));
    let mut lines =
        BufReader::new(attack.0.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    let steps = Vec::from_iter(lines.by_ref().take_while(|line| !line.contains("the Sybils stay")));
    assert!(steps.concat().contains("kademlia-lab: 0 of 3 searches find the item"), "{steps:#?}");

    let folders = guests(&net);
    assert_eq!(folders.len(), 3, "two Sybils for two replicas, and the publisher");
    for folder in folders {
        let config = Config::load(&folder.join("node.toml")).expect("a configuration");
        assert!(!config.network.kad_public && !config.network.discover, "{config:?}");
        assert_eq!(config.overlays.dht, [OverlayKind::KademliaLab]);
        let mut addresses = config.listen.iter().chain(&config.bootstrap);
        assert!(addresses.all(|it| it.to_string().starts_with("/ip4/127.0.0.1/")), "{config:?}");
    }

    kill(Pid::from_raw(attack.0.id().cast_signed()), Signal::SIGINT).expect("the process runs");
    let rest = Vec::from_iter(lines).join("\n");
    assert!(
        rest.contains("hid the item in kademlia-lab") && rest.contains("interrupted"),
        "{rest}"
    );
    assert_eq!(attack.0.wait().expect("it has ended").code(), Some(8));
    assert!(guests(&net).is_empty());
    wait("the Sybils to be gone", async || net.status(0).await.peers == 2).await;

    let error = refusal(&net, "attack censor notes.txt --timeout 1ms");
    assert!(error.contains("took longer than 1 ms"), "{error}");
    assert!(guests(&net).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn only_synods_own_dhts_in_a_local_network_of_up_are_attacked() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let output = synod_in(folder.path(), &["attack", "censor", "notes.txt"]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("there is no network"), "{output:?}");

    // This network is never started.
    let net = Net::create(2, with_overlays);
    let path = net.network.config_path(NodeId(1));
    let config = fs::read_to_string(&path).expect("a configuration");
    let public = config.replacen("listen = [\"/ip4/127.0.0.1", "listen = [\"/ip4/0.0.0.0", 1);
    fs::write(&path, public).expect("the folder is writable");
    let error = refusal(&net, "attack censor notes.txt");
    assert!(error.contains("attacks are limited to loopback"), "{error}");

    let net = Net::up(2, |settings| settings.dht = vec![OverlayKind::KademliaLibp2p]).await;
    let error = refusal(&net, "attack censor notes.txt");
    assert!(error.contains("this network has neither"), "{error}");
    assert!(guests(&net).is_empty());
}

#[test]
fn a_simulated_censorship_works_in_dhts_without_regions() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let line = "attack censor notes.txt --sim --nodes 60 --searches 10 --json";
    let args = Vec::from_iter(line.split(' '));
    let report = crate::support::json(&args, &synod_in(folder.path(), &args));
    let rows = report["overlays"].as_array().expect("a list");
    let found = Vec::from_iter(rows.iter().map(|row| row["found"].as_u64().expect("a number")));
    assert_eq!(found[..5], [0, 0, 0, 10, 10], "{report:#}");
    assert_eq!(rows[2]["alarms"], 10, "{report:#}");
}

/// The error of a command that must fail.
fn refusal(net: &Net, line: &str) -> String {
    let output = net.synod(&Vec::from_iter(line.split(' ')));
    assert!(!output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}
