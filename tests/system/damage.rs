//! A node whose store is damaged has all that it has acknowledged, or says which file is damaged.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use synod_machine::Rng;

use crate::outside::{NetDir, get, text};
use crate::states::printed;
use crate::support::{synod_in, wait};

/// One engine of each kind: work, stake, pBFT, an added engine, a chained one and a DAG.
const ENGINES: [&str; 6] = ["pow", "pos", "pbft", "raft", "jolteon", "mysticeti"];

#[test]
fn a_node_with_a_cut_or_flipped_file_has_everything_or_names_the_file() {
    damage_stores("pbft", 0..2);
}

#[test]
fn the_stores_of_each_kind_of_engine_are_cut_and_flipped_many_times() {
    for (engine, first_seed) in ENGINES.into_iter().zip((100..).step_by(100)) {
        damage_stores(engine, first_seed..first_seed + 12);
    }
}

#[tokio::test]
async fn up_starts_the_other_peers_and_names_the_damaged_one() {
    let net = NetDir::new();
    let api = net.up("--nodes 3 --consensus raft").remove(0);
    net.run("tx send --from alice --to bob --amount 1 --wait 1");
    net.run("down");
    let store = net.path.join("peer1/data/store.redb");
    let whole = fs::read(&store).expect("a store");
    fs::write(&store, &whole[..whole.len() / 2]).expect("written");

    let error = try_start(&net, "up --detach").expect_err("a store is damaged");
    let message = text(&error["message"]);
    assert!(message.starts_with("peer1 has stopped: "), "{message}");
    assert!(message.contains("peer1/data/store.redb: the store is damaged"), "{message}");
    assert!(message.ends_with("2 nodes are running"), "{message}");
    assert!(text(&error["hint"]).contains("`synod fault restart peer1`"), "{error}");
    let id = net.run("tx send --from alice --to bob --amount 2 --wait 1")["id"].clone();
    assert!(net.refuse("fault restart peer1").contains("store.redb: the store is damaged"));
    assert!(fs::read(&store).expect("a store") == whole[..whole.len() / 2]);
    assert!(printed(&net, "status").contains("store.redb: the store is damaged"));

    fs::rename(&store, net.path.join("damaged.redb")).expect("moved");
    assert!(printed(&net, "fault restart peer1").contains("peer1: a validator that has lost"));
    let list = printed(&net, "validator list");
    assert!(list.contains("Without the votes of peer1, one more crash can end"), "{list}");
    assert!(!net.path.join("peer1/data/damage.txt").exists());
    let path = format!("/v1/transactions/{}", text(&id));
    wait("peer1 to catch up", async || get(&api, &path)["status"] == "confirmed").await;
}

#[test]
fn a_node_with_a_store_makes_no_new_key() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    net.run("down");
    let key = net.path.join("peer1/data/identity.key");
    fs::remove_file(&key).expect("a key");
    assert!(net.refuse("up --detach").contains("identity.key is missing"));
    assert!(!key.exists());
}

/// For each seed, damages each file of a killed node, and the file of one that was stopped.
fn damage_stores(engine: &str, seeds: std::ops::Range<u64>) {
    let net = NetDir::new();
    // A single miner or staker makes no fork that could move the transactions to other blocks.
    let nodes = if matches!(engine, "pow" | "pos") { 1 } else { 4 };
    let api = net.up(&format!("--nodes {nodes} --consensus {engine}")).remove(0);
    let send = |amount| {
        net.run(&format!("tx send --from alice --to bob --amount {amount} --wait 1 --peer peer1"))
    };
    let ids = [1, 2].map(|amount| text(&send(amount)["id"]).to_owned());
    let bob = format!("/v1/addresses/{}", text(&net.run("wallet show bob")["address"]));
    let answers = |api: &str| -> Vec<Value> {
        let blocks = ids.iter().map(|id| get(api, &format!("/v1/transactions/{id}")));
        let blocks = blocks.map(|transaction| transaction["block"].clone());
        blocks.chain([get(api, &bob)["balance"].clone()]).collect()
    };
    let expected = answers(&api);
    assert!(!expected.contains(&Value::Null), "{engine}: {expected:?}");

    let data = net.path.join("peer1/data");
    net.run("fault crash peer1");
    net.run("down");
    let killed = read_files(&data, &["store.redb", "store.log0", "store.log1"]);
    // From here on it runs alone, so it has nothing but its store.
    net.run("fault restart peer1");
    net.run("down");
    let stopped = read_files(&data, &["store.redb"]);

    let mut refusals = 0;
    for seed in seeds {
        let mut rng = Rng::new(seed, 0, "damage");
        for files in [&killed, &stopped] {
            for (path, whole) in files {
                files.iter().for_each(|(path, bytes)| fs::write(path, bytes).expect("written"));
                let damage = damage(path, whole, seed % 2 == 0, &mut rng);
                let context = format!("{engine}, seed {seed}: {} {damage}", path.display());
                match try_start(&net, "fault restart peer1") {
                    Ok(()) => assert_eq!(answers(&api), expected, "{context}"),
                    Err(error) => {
                        let name = path.file_name().expect("a file").to_string_lossy();
                        assert!(text(&error["message"]).contains(&*name), "{context}: {error}");
                        refusals += 1;
                    }
                }
                net.run("down");
            }
        }
    }
    assert!(refusals > 0, "{engine}: no damage has hit anything");
}

fn read_files(folder: &Path, names: &[&str]) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = names.iter().map(|name| folder.join(name));
    paths.map(|path| (path.clone(), fs::read(path).expect("a file of the store"))).collect()
}

/// Writes a damaged copy of `whole`, and says what is wrong with it.
fn damage(path: &Path, whole: &[u8], is_cut: bool, rng: &mut Rng) -> String {
    // Most of a file is unused, and zero.
    let used: Vec<usize> = (0..whole.len()).filter(|offset| whole[*offset] != 0).collect();
    let place = used.get(rng.below(used.len().max(1) as u64) as usize).copied().unwrap_or(0);
    let mut bytes = whole.to_vec();
    let damage = if is_cut {
        bytes.truncate(place);
        format!("is cut to {place} bytes")
    } else {
        bytes[place] ^= 1 << rng.below(8);
        format!("has a flipped bit in byte {place}")
    };
    fs::write(path, bytes).expect("written");
    damage
}

/// Runs a command that starts peers. It may only fail with the error about a damaged store.
fn try_start(net: &NetDir, command: &str) -> Result<(), Value> {
    let args: Vec<&str> = command.split(' ').chain(["--json"]).collect();
    let output = synod_in(&net.path, &args);
    if output.status.success() {
        return Ok(());
    }
    let answer: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!(output.status.code(), Some(4), "{answer}");
    assert_eq!(answer["error"]["code"], "store_damaged", "{answer}");
    Err(answer["error"].clone())
}
