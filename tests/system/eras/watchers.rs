//! Commands that keep running while the era changes.

use super::switch;
use crate::membership::watchers::Watcher;
use crate::outside::{NetDir, events, list};
use crate::support::wait;

#[tokio::test]
async fn a_merchant_delivers_a_final_payment_at_once_before_and_after_a_switch() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus raft --mine on-demand");
    let merchant = Watcher::start_text(&net, "merchant --address bob --confirmations 6");
    merchant.prints("when a payment is final").await;
    net.run("fund bob 1");
    merchant.prints("1 coin at 1 confirmation").await;
    switch(&net, "tendermint");
    net.run("fund bob 2");
    merchant.prints("2 coins at 1 confirmation").await;
}

#[tokio::test]
async fn the_page_tells_two_eras_with_one_number_apart() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    for line in ["snapshot save a", "switch raft", "snapshot save b", "snapshot revert a"] {
        net.run(line);
    }
    switch(&net, "tendermint");
    let view = Watcher::start(&net, "view --no-open");
    let address = view.page().await.address;
    let mut records = events(&address, "/v1/events", "");
    assert!(records.any(|record| record["engine"] == "tendermint"));
    net.run("snapshot revert b");
    assert!(records.any(|record| record["engine"] == "raft"));
}

#[tokio::test]
async fn a_load_reports_the_era_that_confirms_its_transactions_after_the_schedule() {
    let net = NetDir::new();
    net.up("--nodes 1 --hash-rate 0");
    let mut load = Watcher::start(&net, "load --rate 10 --duration 300ms --clients 1 --settle 9m");
    wait("the transactions", async || net.run("mempool")["payments"] == 3).await;
    switch(&net, "tendermint");
    assert_eq!(load.exit_code().await, Some(0));
    let report = load.last();
    let last = list(&report["eras"]).last().expect("there was a switch");
    assert!(last["engine"] == "tendermint" && last["pause_seconds"] != 0.0, "{report}");
}
