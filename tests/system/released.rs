//! What earlier releases have stored opens whole. `tests/released` has a folder for each release or
//! schema of the store, with archives of networks and results, and with what the release said about
//! the networks' blocks and balances.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;
use synod_consensus::Chain;
use synod_consensus::engine::ValidatorId;
use synod_localnet::folder::ports;
use synod_node::config::load_genesis;

use crate::crash::stop_at;
use crate::membership::logs::assert_logs_name_nodes;
use crate::membership::reset::assert_resets;
use crate::outside::{NetDir, get, list, text};
use crate::paces::assert_changes_pace;
use crate::support::program;

#[test]
fn networks_of_the_first_release_open_whole_even_if_their_migration_is_killed() {
    for (name, next) in [("overlays", "raft"), ("pbft", "pow"), ("pos", "pbft"), ("pow", "pos")] {
        assert_switches(name, next);
        for is_killed in [false, true] {
            let net = unpack(&sample(&format!("{name}.tar.gz")));
            if is_killed {
                kill_migration(&net.path.join("peer1"));
            }
            assert_whole(&net, name);
            net.run("tx send --from alice --to bob --amount 1 --wait 1");
            if !is_killed {
                assert_takes_a_node(&net, name);
                if name != "overlays" {
                    assert_changes_pace(&net);
                }
                assert_resets(&net);
            }
        }
    }
}

/// The network's only peer has acknowledged the payment, and was stopped before its first block.
#[tokio::test]
async fn a_payment_in_the_log_of_schema_6_is_still_known_and_logs_have_names() {
    let net = unpack(&sample("../schema-6/pending.tar.gz"));
    let id = "a977e65f26d18b5fee36b890d30d1760762abba05ecfd2ff4db84815ad7f1314";
    let payment = get(&net.up("")[0], &format!("/v1/transactions/{id}"));
    assert!(payment["status"] == "pending" || payment["status"] == "confirmed", "{payment}");
    assert_logs_name_nodes(&net).await;
}

/// Its four validators were killed, so their last commits are in their logs.
#[test]
fn the_logs_of_schema_7_are_read_even_if_the_migration_is_killed() {
    assert_switches("../schema-7/killed", "tendermint");
    let net = unpack(&sample("../schema-7/killed.tar.gz"));
    for peer in net.path.read_dir().expect("a folder").flatten().map(|entry| entry.path()) {
        if peer.join("node.toml").exists() {
            kill_migration(&peer);
        }
    }
    assert_whole(&net, "../schema-7/killed");
    net.run("tx send --from alice --to bob --amount 1 --wait 1");
    assert_takes_a_node(&net, "../schema-7/killed");
    assert_changes_pace(&net);
}

/// Validators with the stakes 3, 2, 2, 1 were killed under load, so their DAGs have open slots.
#[test]
fn killed_dags_with_unequal_stakes_keep_their_leaders_until_a_switch() {
    synod_engines::register_all();
    for name in ["../5606efa/mysticeti", "../5606efa/bullshark"] {
        let net = unpack(&sample(&format!("{name}.tar.gz")));
        let assert_goes_on = |leaders: [u8; 8]| {
            let genesis = load_genesis(&net.path.join("genesis.toml")).expect("a genesis");
            let stakes = Chain::real(genesis).expect("it is valid").stakes();
            assert_eq!(stakes.turns(&[0, 1, 2, 3].map(ValidatorId)), leaders.map(ValidatorId));
            // The load has left these wallets alone. A node with conflicting commits halts.
            for node in 1..=4 {
                net.run(&format!(
                    "tx send --from dave --to erin --amount 1 --wait 1 --peer peer{node}"
                ));
            }
        };
        let api = net.up("").remove(0);
        assert_goes_on([0, 0, 0, 1, 1, 2, 2, 3]);
        assert_has_blocks(&api, name);
        net.run("switch");
        assert_goes_on([0, 1, 2, 0, 3, 1, 2, 0]);
    }
}

#[test]
fn switched_networks_open_whole_and_return_to_their_snapshots() {
    for (name, snapshots) in [
        ("../da3bc40/play-eras", &["staked", "voted"][..]),
        ("../4efed55/eras", &[]),
        ("../4efed55/paces", &["timed"]),
    ] {
        let net = unpack(&sample(&format!("{name}.tar.gz")));
        assert_whole(&net, name);
        for snapshot in snapshots {
            let saved = read_json(&net.path.join("snapshots").join(snapshot).join("snapshot.json"));
            net.run(&format!("snapshot revert {snapshot}"));
            let block = net.run(&format!("block show {}", saved["height"]));
            assert_eq!(block["id"], saved["tip"], "{name}: {snapshot}");
        }
        net.run("tx send --from alice --to bob --amount 1 --wait 1");
    }
}

#[test]
fn a_report_of_stored_results_has_every_figure_that_they_had() {
    let folder = NetDir::new();
    extract(&sample("../4efed55/results.tgz"), &folder.path);
    let table = folder.path.join("records.csv");
    let read_rows = || -> Vec<BTreeMap<String, String>> {
        let mut reader = csv::Reader::from_path(&table).expect("a table");
        reader.deserialize().map(|row| row.expect("a row")).collect()
    };
    let stored = read_rows();
    fs::remove_file(&table).expect("a writable folder");
    folder.run(&format!("report {}", folder.path.display()));
    let reported = read_rows();
    assert_eq!((stored.len(), reported.len()), (6, 6));
    for (stored, reported) in stored.iter().zip(&reported) {
        for (column, value) in stored {
            assert_eq!(reported.get(column), Some(value), "{column}");
        }
    }
}

/// Switches a network before any node has migrated its store.
fn assert_switches(name: &str, engine: &str) {
    let net = unpack(&sample(&format!("{name}.tar.gz")));
    assert_eq!(net.run(&format!("switch {engine}"))["era"], 2, "{name}");
    assert_whole(&net, name);
    net.run("tx send --from alice --to bob --amount 1 --wait 1");
}

/// Adds a node, which must fetch the blocks of the release.
fn assert_takes_a_node(net: &NetDir, name: &str) {
    let added = &net.run("node add")["added"][0];
    assert_has_blocks(text(&added["api"]), name);
}

fn assert_has_blocks(api: &str, name: &str) {
    for expected in list(&said(name, "chain")["blocks"]) {
        let block = get(api, &format!("/v1/blocks/{}", text(&expected["id"])));
        assert_eq!(block["height"], expected["height"], "{name}: {block}");
    }
}

/// Starts a node again and again, and kills it one step later in the migration of its store.
fn kill_migration(peer: &Path) {
    let store = || fs::read(peer.join("data/store.redb")).expect("a store");
    let released = store();
    for (point, is_replaced) in [
        ("store/drafted", false),
        ("store/upgraded", true),
        ("store/migrated", true),
        ("store/log-replayed", true),
        ("store/log-begun", true),
        ("store/schema-raised", true),
    ] {
        let mut node = Command::new(program());
        node.args(["node", "--config"]).arg(peer.join("node.toml")).stdout(Stdio::null());
        drop(stop_at(node, point));
        assert_eq!(store() != released, is_replaced, "killed at {point}");
    }
}

/// Starts the network, and compares it with what the release said.
fn assert_whole(net: &NetDir, name: &str) {
    let api = net.up("").remove(0);
    for expected in list(&said(name, "chain")["blocks"]) {
        let block = get(&api, &format!("/v1/blocks/{}", text(&expected["id"])));
        assert_eq!(block["height"], expected["height"], "{name}: {block}");
        for tx in list(&block["transactions"]) {
            assert_eq!(
                get(&api, &format!("/v1/transactions/{}", text(&tx["id"])))["status"],
                "confirmed",
                "{name}"
            );
        }
    }
    for wallet in list(&said(name, "balances")["wallets"])
        .iter()
        .filter(|wallet| !text(&wallet["wallet"]).starts_with("miner"))
    {
        let now = get(&api, &format!("/v1/addresses/{}", text(&wallet["address"])));
        assert_eq!(now["balance"], wallet["peers"][0]["balance"], "{name}: {}", wallet["wallet"]);
    }
}

/// What the release said about the chain or the balances of a network.
fn said(name: &str, what: &str) -> Value {
    read_json(&sample(&format!("{name}.{what}.json")))
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).expect("a sample")).expect("JSON")
}

fn unpack(archive: &Path) -> NetDir {
    let net = NetDir::new();
    extract(archive, &net.path);
    take_free_ports(&net.path);
    net
}

fn extract(archive: &Path, folder: &Path) {
    fs::create_dir(folder).expect("the folder can be created");
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(archive).arg("--strip-components=1").current_dir(folder);
    assert!(tar.status().expect("tar runs").success());
}

/// Another test may have chosen a sample's port, and not have bound it yet. The files are edited as
/// text, so that they keep the format of their release.
fn take_free_ports(dir: &Path) {
    let manifest = fs::read_to_string(dir.join("net.toml")).expect("a manifest");
    let manifest: toml::Table = manifest.parse().expect("valid TOML");
    let peers = manifest["peers"].as_array().expect("a list");
    let stored = peers.iter().flat_map(|peer| ["port", "api_port"].map(|it| peer[it].to_string()));
    let free = ports::free(2 * peers.len(), &BTreeSet::new()).expect("free ports");
    let new_ports: BTreeMap<String, u16> = stored.zip(free).collect();
    let ends_word = |c: char| !c.is_ascii_alphanumeric();
    let replace = |piece: &str| {
        let (word, end) = piece.split_at(piece.trim_end_matches(ends_word).len());
        new_ports.get(word).map_or_else(|| piece.to_owned(), |port| format!("{port}{end}"))
    };
    let names = peers.iter().map(|peer| peer["name"].as_str().expect("a name"));
    for path in names.map(|name| dir.join(name).join("node.toml")).chain([dir.join("net.toml")]) {
        let text = fs::read_to_string(&path).expect("the sample has the file");
        let text: String = text.split_inclusive(ends_word).map(replace).collect();
        fs::write(path, text).expect("a writable folder");
    }
}

fn sample(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/157a69d").join(file)
}
