//! Whole balances with `--all`, and stake in the tables of balances and stakes.

use std::fs;

use serde_json::json;
use synod_ledger::Amount;

use crate::outside::{NetDir, list};
use crate::support::synod_in;

const COIN: u64 = Amount::COIN;
const FEE: u64 = 1_000;

/// The standard output of a command with single spaces between columns, and its standard error.
fn said(net: &NetDir, line: &str) -> [String; 2] {
    let output = synod_in(&net.path, &Vec::from_iter(line.split(' ')));
    assert!(output.status.success(), "{line}: {output:?}");
    [output.stdout, output.stderr].map(|bytes| {
        let text = String::from_utf8(bytes).expect("text");
        text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ") + "\n").collect()
    })
}

fn balance(net: &NetDir, wallet: &str) -> u64 {
    net.run(&format!("wallet balance {wallet}"))["peers"][0]["balance"].as_u64().expect("a number")
}

/// One node that makes blocks on demand. Alice has 1,000 coins in so many UTXOs, and Bob one coin.
fn with_utxos(count: u32, block_bytes_max: u32) -> NetDir {
    let net = NetDir::new();
    let file = net.path.with_file_name("settings.toml");
    let settings = format!(
        "ledger.block_bytes_max = {block_bytes_max}
        wallets = [
            {{ name = 'alice', amount = '1000', coins = {count} }},
            {{ name = 'bob', amount = '1' }},
        ]"
    );
    fs::write(&file, settings).expect("written");
    net.up(&format!("--nodes 1 --mine on-demand --config {}", file.display()));
    net
}

#[test]
fn all_takes_pending_change_and_more_utxos_than_a_transaction_holds() {
    let net = with_utxos(600, 1_000_000);
    net.run("mine --to alice");
    net.run("tx send --from alice --to bob --amount 0.5");
    let sign = format!("tx sign --all --out {}", net.path.with_file_name("all.tx").display());
    assert!(net.refuse(&format!("{sign} --from alice --to bob")).contains("at most 512"));
    let receipt = net.run("tx send --from alice --to bob --all");
    assert_eq!(receipt["amount"], 1_000 * COIN - COIN / 2 - 3 * FEE);
    assert_eq!(receipt["combining_fees"], FEE);
    let remainder = json!({ "immature": 50 * COIN, "reserved": 0, "staked": 0, "unlocking": 0 });
    assert_eq!(receipt["remainder"], remainder);
    net.run("mine");
    assert_eq!([balance(&net, "alice"), balance(&net, "bob")], [50 * COIN, 1_001 * COIN - 3 * FEE]);
    assert!(net.refuse("tx send --from alice --to bob --all").contains("can spend 0 coins"));
    assert!(
        net.refuse("tx send --from bob --to alice --all --amount 1").contains("cannot be used")
    );
    assert!(net.refuse("tx send --from bob --to alice").contains("--amount"));
    let signed = net.run(&format!("{sign} --from bob --to alice --fee 1"));
    assert_eq!([&signed["amount"], &signed["change"]], [1_000 * COIN - 3 * FEE, 0]);
}

#[test]
fn all_takes_more_utxos_than_the_api_lists_at_once() {
    let net = with_utxos(10_100, 4_000_000);
    net.run("tx send --from alice --to bob --all");
    net.run("mine");
    assert_eq!([balance(&net, "alice"), balance(&net, "bob")], [0, 1_001 * COIN - 20 * FEE]);
}

#[test]
fn all_fits_small_blocks_and_never_sends_a_part_while_change_must_wait() {
    let net = with_utxos(40, 1_024);
    let send = "tx send --from alice --to bob --all";
    assert!(net.refuse(send).contains("cannot be spent yet"));
    net.run("mine 30");
    assert_eq!(balance(&net, "bob"), COIN);
    net.run(send);
    net.run("mine 30");
    assert_eq!(balance(&net, "alice"), 0);
}

#[test]
fn all_leaves_the_utxos_that_a_transaction_at_another_node_spends() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("fault partition peer1");
    net.run("tx send --from alice --to carol --amount 1 --peer peer1");
    let [receipt, _] = said(&net, "tx send --from alice --to bob --all --peer peer2");
    assert!(receipt.starts_with("989.99999 coins from alice to bob"), "{receipt}");
    assert!(
        receipt.contains("\nalice keeps 10 coins reserved for other transactions\n"),
        "{receipt}"
    );
    assert_eq!(receipt.lines().last().map(str::len), Some(64), "the id comes last");
}

#[test]
fn stake_is_shown_as_stake_and_stays_until_it_is_unlocked() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --mine on-demand");
    for line in [
        "lock --wallet alice --amount 100",
        "unlock --wallet alice --amount 40",
        "lock --wallet bob --all",
    ] {
        net.run(&format!("stake {line}"));
        net.run("mine");
    }
    let expected = "WALLET NODE HEIGHT BALANCE SPENDABLE STAKED UNLOCKING IMMATURE PENDING IN \
                    PENDING OUT\nalice peer1 3 999.99998 899.99998 60 40 0 0 0\n";
    assert_eq!(said(&net, "wallet balance alice")[0], expected);
    let seen = &net.run("wallet balance alice")["peers"][0];
    assert_eq!([&seen["immature"], &seen["staked"]], [100 * COIN, 60 * COIN]);
    let [receipt, _] = said(&net, "tx send --from alice --to carol --all");
    assert!(
        receipt.contains("keeps 60 coins locked as stake, 40 coins being unlocked"),
        "{receipt}"
    );
    assert!(net.refuse("stake lock --wallet bob --all").contains("can spend 0.00001 coins"));
    assert_eq!(net.run("stake unlock --wallet bob --all")["amount"], 1_000 * COIN - 2 * FEE);
    assert_eq!(
        net.refuse("stake unlock --wallet carol --all"),
        "carol has no staked coins to unlock"
    );
}

#[test]
fn a_stake_is_shown_with_the_running_node_that_mints_for_it() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --mine on-demand");
    let lock = "stake lock --wallet alice --amount 100";
    assert!(said(&net, lock)[1].contains("`synod node add --miner alice`"));
    net.run("mine");
    let minters = |wallet| list(&net.run(&format!("stake show {wallet}"))["minted_by"]).to_vec();
    assert_eq!(minters("miner-peer1"), ["peer1"]);
    assert_eq!(minters("alice"), [""; 0]);
    net.run("node add --miner alice");
    assert!(said(&net, "stake show alice")[0].ends_with(" peer2\n"));
    assert_eq!(said(&net, lock)[1], "");
    net.run("fault crash peer2");
    assert_eq!(minters("alice"), [""; 0]);
    assert!(said(&net, "stake show")[1].contains("`synod fault restart peer2`"));
}
