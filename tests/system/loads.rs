//! `synod load` sends the transactions that it says it sends.

use std::fs::{self, File};
use std::process::Command;

use serde_json::Value;
use synod_ledger::Amount;
use synod_localnet::description::settings::Consensus;
use synod_localnet::folder::loans::Loans;

use crate::crash::{crash_at, stop_at};
use crate::outside::{NetDir, text};
use crate::support::{Net, program, synod_in, wait};

/// Four validators, and two wallets with this amount each.
async fn network(amount: Amount) -> Net {
    Net::up(4, |settings| {
        settings.consensus = Consensus::of("pbft");
        settings.wallets.truncate(2);
        for wallet in &mut settings.wallets {
            wallet.amount = amount;
            wallet.coins = 4;
        }
    })
    .await
}

/// Sends 40 transactions, which must all be confirmed.
fn load(net: &Net, options: &str) -> Value {
    let line =
        format!("load --rate 40 --duration 1s --clients 1 --settle 90s --peer peer1 {options}");
    let report = net.synod_json(&Vec::from_iter(line.split_whitespace()));
    assert_eq!(report["confirmed"], 40, "{report:#}");
    report
}

#[tokio::test(flavor = "multi_thread")]
async fn transactions_keep_their_shape_or_the_report_counts_the_others() {
    let net = network(Amount(Amount::COIN / 10)).await;
    for _ in 0..2 {
        let report = load(&net, "");
        assert_eq!(report["combined"], 0, "{report:#}");
        assert_eq!(report["payers"], 2, "{report:#}");
        assert_eq!(report["core_wait_share"].is_number(), cfg!(target_os = "linux"));
    }
    // The wallets can pay this amount fewer than twenty times before they spend what they got.
    let report = load(&net, "--amount 0.01");
    assert!(report["combined"].as_u64() > Some(0), "{report:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn temporary_payers_sign_the_load_and_cost_the_wallets_only_fees() {
    let net = network(Amount(Amount::COIN)).await;
    let report = load(&net, "--payers 30");
    assert_eq!(report["payers"], 30, "{report:#}");
    assert_eq!(report["unreturned"], 0, "{report:#}");
    // Two loans, the load, and a repayment by each payer.
    let fees = (2 + 40 + 30) * 1_000;
    let balance = |name| {
        let shown = net.synod_json(&["wallet", "balance", name]);
        shown["peers"][0]["balance"].as_u64().expect("a balance")
    };
    wait("the repayments", async || balance("alice") + balance("bob") == 2 * Amount::COIN - fees)
        .await;
    if cfg!(target_os = "linux") {
        // It borrows half of the money, and fails at its first acknowledgement.
        let line = "load --rate 0.01 --duration 100d --payers 2 --peer peer1 --out /dev/full";
        let failed = net.synod(&Vec::from_iter(line.split(' ')));
        assert_eq!(failed.status.code(), Some(1), "{failed:?}");
        wait("the recovery", async || balance("alice") + balance("bob") > 199 * Amount::COIN / 100)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_without_a_quorum_says_since_when_it_has_stalled() {
    let mut net = Net::create(4, |settings| settings.consensus = Consensus::of("pbft"));
    net.start(&[0]).await;
    let line = "load --rate 5 --duration 1s --settle 4s --wallets alice --peer peer1";
    let output = net.synod(&Vec::from_iter(line.split(' ')));
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains("stalled since"), "{output:?}");
    assert!(text.contains("5 transactions are pending"), "{text}");
}

#[test]
fn a_node_that_cannot_write_its_store_or_its_log_fails_the_load_and_says_why() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft");
    net.run("down");
    // The limit on the size of files stands in for a full disk. `ulimit` counts 512 or 1,024 bytes.
    let blocks =
        1 + fs::metadata(net.path.join("peer1/data/store.redb")).expect("a store").len() / 512;
    let log = File::options().write(true).open(net.path.join("peer1/node.log")).expect("a log");
    log.set_len(1_024 * blocks).expect("a writable log");
    let script = format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" up --detach --dir \"$1\"");
    let up = Command::new("sh").arg("-c").arg(script).arg(program()).arg(&net.path).output();
    assert!(up.as_ref().is_ok_and(|up| up.status.success()), "{up:?}");

    let line = "load --rate 200 --transaction-bytes 2000 --duration 3s --settle 1s --json";
    let load = synod_in(&net.path, &Vec::from_iter(line.split(' ')));
    assert_eq!(load.status.code(), Some(6), "{load:?}");
    let report: Value = serde_json::from_slice(&load.stdout).expect("a report");
    let reason = &report["stopped"][0]["error"];
    assert!(text(reason).contains("File too large"), "{report:#}");
    assert_eq!(&net.run("status")["peers"][0]["error"], reason);
    net.up("");
    net.run("down");
    assert!(net.run("status")["peers"][0]["error"].is_null());
}

#[tokio::test]
async fn the_coins_of_a_killed_load_come_back_by_themselves() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine payments");
    let line = "load --rate 20 --duration 200ms --amount 0.01 --payers 4 --wallets alice,bob";
    let balance = |name| {
        let shown = net.run(&format!("wallet balance {name}"));
        shown["peers"][0]["balance"].as_u64().expect("a balance")
    };
    let is_repaid = async || balance("alice") + balance("bob") > 2_000 * Amount::COIN - FEES_MAX;
    crash_at(&net, line, "load/loan-recorded");
    crash_at(&net, line, "load/lent");
    wait("the return of a part of the loan", is_repaid).await;

    let load = stop_at(net.command(line), "load/sent");
    net.run("snapshot save lent");
    assert!(!is_repaid().await, "a load that still runs must keep its coins");
    drop(load);
    net.run("down");
    net.up("");
    wait("the return of the loan", is_repaid).await;
    let has_open_loan = || !Loans::of(&net.path).abandoned().is_empty();
    wait("the end of the loan", async || is_repaid().await && !has_open_loan()).await;
    net.run("snapshot revert lent");
    wait("the return of the loan in the snapshot", is_repaid).await;
}

/// More than the fees of three small loads, and less than one borrowed UTXO.
const FEES_MAX: u64 = Amount::COIN / 100;
