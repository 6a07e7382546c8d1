//! A switch changes the pace of blocks, and funds, snapshots and copies work at any pace.

use std::fs;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::outside::{NetDir, get, list, text};
use crate::support::{Running, wait};

const DAY_MS: u64 = 86_400_000;

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("expected a number: {value}"))
}

/// The API of the first node.
fn api(net: &NetDir) -> String {
    text(&net.run("status")["peers"][0]["api"]).to_owned()
}

fn block_time_ms(net: &NetDir, height: u64) -> u64 {
    number(&get(&api(net), &format!("/v1/blocks/{height}"))["time_unix_ms"])
}

fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or(Duration::ZERO).as_millis() as u64
}

fn confirm_a_transaction(net: &NetDir) -> u64 {
    let sent = net.run("tx send --from alice --to bob --amount 1");
    number(&net.run(&format!("wait tx {} --timeout 2m", text(&sent["id"])))["height"])
}

/// Switches a running network with timed blocks to blocks on demand, moves its time a day forward,
/// and switches back. Returns the height of the last era's first block.
pub(crate) fn assert_changes_pace(net: &NetDir) -> u64 {
    assert!(net.refuse("mine").contains("timed blocks"));
    assert_eq!(net.run("switch --mine on-demand")["mine"], "on-demand");
    let funded = number(&net.run("fund carol 1")["height"]);
    let moved = number(&net.run("time forward 1d")["time_unix_ms"]);
    assert!(moved >= block_time_ms(net, funded) + DAY_MS);

    let switched = net.run("switch --mine continuous");
    assert_eq!(number(&switched["terminal_height"]), funded, "no block came unasked");
    assert!(block_time_ms(net, funded + 1) >= moved);
    let height = confirm_a_transaction(net);
    assert!(block_time_ms(net, height) >= moved, "the time never goes back");
    assert!(net.refuse("time show").contains("timed blocks"));
    funded + 1
}

#[test]
fn a_chain_goes_on_demand_and_a_day_forward_and_back_to_timed_blocks() {
    for (options, block_ms) in [
        ("--nodes 2 --block-time 500ms", Some(500)),
        ("--nodes 2 --consensus pos", Some(2_000)),
        ("--nodes 4 --consensus pbft", None),
    ] {
        let net = NetDir::new();
        net.up(options);
        confirm_a_transaction(&net);
        let first = assert_changes_pace(&net);
        if let Some(block_ms) = block_ms {
            // Ten blocks at random times take a tenth or five times their mean only by a miracle.
            net.run(&format!("wait height {} --timeout 3m", first + 11));
            let span_ms = block_time_ms(&net, first + 11) - block_time_ms(&net, first + 1);
            assert!((block_ms..50 * block_ms).contains(&span_ms), "{options}: {span_ms} ms");
        }
        // The lead outlasts a later switch, and reaches a new node.
        let lead_ms = number(&net.run("switch")["clock_ahead_ms"]);
        assert!((DAY_MS / 2..2 * DAY_MS).contains(&lead_ms), "{options}: {lead_ms} ms");
        net.run("node add");
        let height = confirm_a_transaction(&net);
        assert!(block_time_ms(&net, height) > now_ms() + DAY_MS / 2, "{options}");
    }
}

#[test]
fn a_seed_and_the_pace_survive_a_repeated_start_a_revert_and_a_reset() {
    let [net, other] = [NetDir::new(), NetDir::new()];
    net.up("--nodes 1 --seed 7 --mine continuous --block-time 500ms");
    other.up("--nodes 1 --seed 7 --block-time 500ms");
    let address = |net: &NetDir| net.run("wallet balance alice")["address"].clone();
    assert_eq!(text(&address(&net)), text(&address(&other)));
    assert!(net.refuse("invite").contains("accepts no other nodes"));

    other.run("switch --mine on-demand");
    other.run("snapshot save asked");
    other.run("switch --mine continuous");
    other.run("down");
    assert!(other.refuse("up --detach --mine payments").contains("mine = continuous"));
    other.up("--nodes 1 --seed 7");
    other.run("wait height 5");
    other.run("snapshot revert asked");
    let sent = other.run("tx send --from alice --to bob --amount 1");
    let missing = other.refuse(&format!("wait tx {} --timeout 0s", text(&sent["id"])));
    assert!(missing.contains("run `synod mine`"), "{missing}");

    other.run("switch --mine continuous");
    other.run("reset --yes");
    other.run("wait height 2");
    net.run("switch --mine on-demand");
    net.run("reset --yes");
    assert_eq!(net.run("mine")["blocks"][0]["height"], 1);
}

#[test]
fn what_needs_timed_blocks_keeps_a_network_from_blocks_on_demand() {
    let net = NetDir::new();
    net.up("--nodes 2 --light-clients 1 --dht chord --block-time 500ms");
    assert!(net.refuse("switch --mine on-demand").contains("synod node remove peer2"));
    net.run("node remove peer2");
    assert!(net.refuse("switch gasper --mine on-demand").contains("by the clock"));
    assert!(net.refuse("switch --mine on-demand --hash-rate 9").contains("no effect"));
    let config = net.path.join("peer1/node.toml");
    let usual = fs::read_to_string(&config).expect("the node has a configuration");
    let public = usual.replace("api = \"127.0.0.1", "api = \"0.0.0.0");
    fs::write(&config, public).expect("the folder is writable");
    assert!(net.refuse("switch --mine on-demand").contains("peer1 listens at 0.0.0.0"));
    fs::write(&config, usual).expect("the folder is writable");

    net.run("switch tendermint --param empty_blocks=true --param commit_pause_ms=500");
    let warnings = net.run("switch --mine payments")["warnings"].clone();
    assert_eq!(warnings, json!(["`empty_blocks` is turned off for blocks on demand"]));
    assert!(net.refuse("invite").contains("accepts no other nodes"));
    confirm_a_transaction(&net);
}

/// Funds, saves, goes on into another era, reverts, and confirms a transaction.
fn assert_reverts(engine: &str) {
    let net = NetDir::new();
    net.up(&format!("--nodes 4 --consensus {engine}"));
    net.run("fund bob 2500");
    let saved = net.run("snapshot save funded");
    for switches in [false, true] {
        let later = net.run("fund carol 1");
        if switches {
            net.run("switch");
        }
        let reverted = net.run("snapshot revert funded");
        assert_eq!(reverted["tip"], saved["tip"], "{engine}");
        assert!(list(&reverted["dropped"]).contains(&later["id"]), "{engine}: {reverted}");
        confirm_a_transaction(&net);
        for peer in list(&net.run("status")["peers"]) {
            let api = text(&peer["api"]);
            assert_eq!(peer["status"]["era"], Value::Null, "{engine}");
            let kept = get(api, &format!("/v1/blocks/{}", number(&saved["height"])));
            assert_eq!(kept["id"], saved["tip"], "{engine}");
            for height in 1..=number(&peer["status"]["height"]) {
                let block = get(api, &format!("/v1/blocks/{height}"));
                assert!(block["evidence"].as_array().is_none_or(Vec::is_empty), "{block}");
            }
        }
    }
}

#[test]
fn timed_blocks_are_saved_and_reverted() {
    assert_reverts("pbft");
}

#[test]
fn a_revert_lowers_the_height_below_which_a_new_staker_must_not_mint() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos");
    let saved = number(&net.run("snapshot save early")["height"]);
    let later = number(&net.run("status")["peers"][0]["status"]["height"]) + 3;
    net.run(&format!("wait height {later}"));
    net.run("node set peer1 --miner alice");
    net.run("down");
    net.run("snapshot revert early");
    let hold = std::fs::read_to_string(net.path.join("peer1/data/stake.height"));
    let hold = hold.expect("the node has a key");
    let height = hold.split_whitespace().last().and_then(|it| it.parse().ok());
    assert!(height.is_some_and(|height| (saved..later).contains(&height)), "{hold}");
}

#[test]
fn every_engine_goes_on_after_a_revert() {
    synod_engines::register_all();
    for about in synod_consensus::engine::all() {
        assert_reverts(about.name);
    }
}

#[test]
fn a_snapshot_of_a_partition_has_both_branches_and_its_copy_stays_apart() {
    let [net, copy] = [NetDir::new(), NetDir::new()];
    let apis = net.up("--nodes 5 --light-clients 1 --dht chord --block-time 500ms");
    net.run("fault partition peer1,peer2|rest");
    // A block that each side makes now is on its own branch.
    let start = apis.iter().map(|api| number(&get(api, "/v1/status")["height"])).max();
    let height = start.expect("there are nodes") + 2;
    net.run(&format!("wait height {height} --peer peer1,peer2,peer3,peer4"));
    net.run("snapshot save split");
    net.run("fault heal");
    net.run("wait agreement");
    net.run("node add");

    net.run("snapshot revert split");
    let id_at = |api: &str| get(api, &format!("/v1/blocks/{height}"))["id"].clone();
    let branches = [id_at(&apis[0]), id_at(&apis[2])];
    assert!(branches[0] != branches[1] && branches.iter().all(Value::is_string), "{branches:?}");
    net.run("fault heal");
    net.run("wait agreement");
    assert_eq!(id_at(&apis[0]), id_at(&apis[2]));
    assert!(branches.contains(&id_at(&apis[0])));

    copy.up(&format!("--copy-of {}", net.path.display()));
    let sent = copy.run("tx send --from alice --to bob --amount 1 --wait 1");
    assert!(get(&apis[0], &format!("/v1/transactions/{}", text(&sent["id"])))["error"].is_object());
}

#[tokio::test]
async fn an_external_node_cannot_bring_back_the_blocks_that_a_revert_has_dropped() {
    let net = NetDir::new();
    let apis = net.up("--nodes 1 --block-time 500ms");
    net.run("snapshot save start");
    let file = net.path.with_file_name("invitation.json");
    let invite = || fs::write(&file, net.run("invite").to_string()).expect("a writable folder");
    let join = format!("join {} --out {}", file.display(), file.with_extension("").display());
    invite();
    let external = Running(net.command(&join).stderr(Stdio::null()).spawn().expect("it starts"));
    wait("the external node", async || get(&apis[0], "/v1/status")["peers"] == 1).await;

    net.run("snapshot revert start");
    let has_refused = async || get(&apis[0], "/v1/status")["refused"][0].is_object();
    wait("the network to refuse the external node", has_refused).await;
    drop(external);
    invite();
    let refusal = net.refuse(&join);
    assert!(refusal.contains("before the network was reverted"), "{refusal}");
}

#[test]
fn blocks_on_demand_travel_by_synods_own_gossip() {
    let net = NetDir::new();
    net.up("--nodes 3 --gossip mesh --mine on-demand --block-time 1s");
    assert_eq!(net.run("mine 2")["blocks"][1]["height"], 2);
    net.run("switch --mine continuous");
    let exported = net.run("scenario export").to_string();
    assert!(!exported.contains("times the hash rate"), "{exported}");
}

#[tokio::test]
async fn a_fund_outlasts_a_crash_and_names_its_transaction_after_a_signal() {
    let net = NetDir::new();
    let apis = net.up("--nodes 3 --hash-rate 1k --block-time 500ms");
    let start_fund = async |pending: u64| {
        let mut fund = net.command("fund bob 1 --json");
        let fund = fund.stdout(Stdio::piped()).spawn().expect("it starts");
        let is_sent = async || get(&apis[0], "/v1/status")["mempool"]["payments"] == pending;
        wait("the transaction in the mempool", is_sent).await;
        fund
    };
    net.run("fault rest all");
    let fund = start_fund(1).await;
    kill(Pid::from_raw(fund.id().cast_signed()), Signal::SIGINT).expect("it runs");
    let output = fund.wait_with_output().expect("it ends");
    let pending = get(&apis[0], "/v1/mempool");
    let id = text(&pending["entries"][0]["id"]);
    assert!(String::from_utf8_lossy(&output.stdout).contains(id), "{output:?}");

    let fund = start_fund(2).await;
    net.run("fault crash peer3");
    net.run("fault heal");
    assert!(fund.wait_with_output().expect("it ends").status.success());
}
