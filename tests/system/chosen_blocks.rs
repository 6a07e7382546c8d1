//! Blocks whose contents the user chooses, and the options that go with them.

use std::fs;

use serde_json::{Value, json};

use crate::outside::{NetDir, list, text};

/// The ids in the block at this height, without the coinbase.
fn ids_in(net: &NetDir, height: u64) -> Vec<Value> {
    let block = net.run(&format!("block show {height}"));
    list(&block["transactions"])
        .iter()
        .map(|tx| tx["id"].clone())
        .filter(|id| *id != block["coinbase"]["id"])
        .collect()
}

fn first_utxo(net: &NetDir, wallet: &str) -> String {
    let utxo = &net.run(&format!("wallet utxos {wallet}"))["utxos"][0];
    format!("{}:{}", text(&utxo["tx"]), utxo["index"])
}

#[test]
fn a_block_has_only_the_chosen_transactions_under_work_and_stake() {
    for engine in ["pow", "pos"] {
        let net = NetDir::new();
        net.up(&format!("--nodes 2 --consensus {engine} --mine on-demand"));
        let file = net.path.with_file_name("secret.tx").display().to_string();
        let secret =
            net.run(&format!("tx sign --from alice --to bob --amount 1 --fee 2 --out {file}"));
        assert_eq!(net.run(&format!("tx submit {file} --dry-run"))["fee"], 200_000_000);
        let [first, second] = ["carol", "dave"].map(|from| {
            net.run(&format!("tx send --from {from} --to bob --amount 1"))["id"].clone()
        });
        assert_eq!(net.run("mempool")["payments"], 2, "a dry run must submit nothing");

        net.run("mine 2 --empty");
        net.run(&format!("mine 2 --tx {file} --tx {}", text(&second)));
        net.run("mine");
        let expected = [vec![], vec![], vec![secret["id"].clone(), second], vec![], vec![first]];
        assert_eq!([1, 2, 3, 4, 5].map(|height| ids_in(&net, height)), expected, "{engine}");
        let status = &net.run("status")["peers"][0]["status"];
        assert_eq!(status["supply"], status["supply_scheduled"], "the miner must get all fees");
        assert!(net.refuse(&format!("mine --tx {file}")).contains("in block 3 already"));
    }
}

#[test]
fn a_dry_run_and_a_block_name_what_is_wrong_with_a_transaction() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let utxo = first_utxo(&net, "alice");
    let file = net.path.with_file_name("back.tx").display().to_string();
    net.run(&format!("tx sign --from alice --spend {utxo} --to alice --amount 1 --out {file}"));
    let paid = net.run(&format!("tx send --from alice --spend {utxo} --to bob --amount 1"));
    let id = text(&paid["id"]);
    assert_eq!(
        net.refuse(&format!("tx submit {file} --dry-run")),
        net.refuse(&format!("tx submit {file}"))
    );
    assert!(net.refuse(&format!("mine --tx {id} --tx {file}")).contains("the same UTXO"));
    let child = net.run(&format!("tx send --from bob --spend {id}:0 --to carol --all"));
    assert!(net.refuse(&format!("mine --tx {}", text(&child["id"]))).contains("still pending"));
    assert_eq!(net.run("status")["height_max"], 0);
    net.run(&format!("mine --tx {file}"));
    assert_eq!(net.run(&format!("tx show {id}"))["outcome"], "conflicted");
}

#[test]
fn a_child_with_a_high_fee_brings_its_parent_into_a_full_block() {
    let net = NetDir::new();
    let config = net.path.with_file_name("small.toml");
    fs::write(&config, "ledger.block_bytes_max = 2048").expect("the folder is writable");
    net.up(&format!("--nodes 1 --mine on-demand --config {}", config.display()));
    let parent = net.run("tx send --from alice --to bob --amount 1")["id"].clone();
    for _ in 0..12 {
        net.run("tx send --from carol --to dave --amount 1 --fee 0.001");
    }
    net.run("snapshot save waiting");
    net.run("mine");
    assert!(!ids_in(&net, 1).contains(&parent));

    net.run("snapshot revert waiting");
    let child = net
        .run(&format!("tx send --from bob --spend {}:0 --to bob --all --fee 0.01", text(&parent)));
    let best = &net.run("mempool")["entries"][0];
    assert_eq!(best["fee_per_kb"], json!(1_000_000_000 / best["bytes"].as_u64().expect("a size")));
    net.run("mine");
    assert_eq!(ids_in(&net, 1)[..2], [parent, child["id"].clone()]);
}

#[test]
fn validators_refuse_chosen_contents_and_a_test_wallet_needs_no_passphrase() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft --mine on-demand");
    assert!(net.refuse("mine --empty").contains("validators"));
    let refusal = net.command("wallet new frank").env_remove("SYNOD_PASSPHRASE").output();
    assert!(String::from_utf8_lossy(&refusal.expect("it runs").stderr).contains("--test"));
    net.run("wallet new frank --test");
    net.run("fund frank 5");
    assert_eq!(net.run("tx send --from frank --to bob --amount 1")["status"], "accepted");
}
