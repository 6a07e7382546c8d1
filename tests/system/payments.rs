//! Payments that are made at the same time: every one that is reported as made is made once.

use std::collections::BTreeSet;
use std::process::Output;
use std::time::Duration;

use serde_json::Value;
use synod_consensus::PaymentRoute;
use synod_ledger::{Amount, Payment, PaymentBuilder, State, Tx};
use synod_localnet::description::settings::{Consensus, Settings};
use synod_node::api::client::ApiError;
use synod_node::config::load_genesis;

use crate::bad_input::alice;
use crate::support::{Net, json, metric, wait};

/// Gives each wallet this number of coins.
fn set_coins(settings: &mut Settings, coins: u32) {
    for wallet in &mut settings.wallets {
        wallet.coins = coins;
    }
}

/// Runs a command of `synod` several times at once. The last arguments of each run name one of the
/// peers in turn.
fn run_at_once(net: &Net, args: &[&str], count: usize) -> Vec<Output> {
    let peers: Vec<&str> = net.network.nodes().values().map(|peer| peer.name.as_str()).collect();
    std::thread::scope(|scope| {
        let runs: Vec<_> = (0..count)
            .map(|index| {
                let args = [args, &["--json", "--peer", peers[index % peers.len()]]].concat();
                scope.spawn(move || net.synod(&args))
            })
            .collect();
        runs.into_iter().map(|run| run.join().expect("no thread panics")).collect()
    })
}

fn balance(net: &Net, wallet: &str) -> Vec<u64> {
    let balances = net.synod_json(&["wallet", "balance", wallet, "--all"]);
    let peers = balances["peers"].as_array().expect("a list of peers").clone();
    peers.iter().map(|peer| peer["balance"].as_u64().expect("every peer answers")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_that_are_made_at_once_through_any_peers_all_arrive() {
    let net = Net::up(3, |_| {}).await;
    let before = balance(&net, "bob")[0];
    let args = ["tx", "send", "--from", "alice", "--to", "bob", "--amount", "1"];
    let receipts: Vec<Value> =
        run_at_once(&net, &args, 24).iter().map(|output| json(&args, output)).collect();
    let ids: BTreeSet<&str> =
        receipts.iter().filter_map(|receipt| receipt["id"].as_str()).collect();
    assert_eq!(ids.len(), 24, "each call must make a payment of its own");
    let expected = before + 24 * 100_000_000;
    wait("all payments to be confirmed", async || {
        balance(&net, "bob").iter().all(|got| *got == expected)
    })
    .await;
}

/// So many signatures are verified on other threads.
#[tokio::test(flavor = "multi_thread")]
async fn one_bad_signature_among_hundreds_is_refused_alone() {
    const BAD: usize = 170;
    let net = Net::up(4, |settings| {
        settings.consensus = Consensus::of("pbft");
        set_coins(settings, 300);
    })
    .await;
    let genesis = load_genesis(&net.network.genesis_path()).expect("the network's genesis");
    let alice = alice(&net);
    let spend = |(outpoint, coin)| {
        let payment = PaymentBuilder::new(genesis.chain_id()).spend(outpoint, coin, &alice);
        let payment = payment.pay(alice.address(), Amount(1_000)).fee(Amount(2_000));
        payment.build(alice.address()).expect("enough money")
    };
    let coins = State::genesis(&genesis).coins_of(&alice.address());
    let mut txs: Vec<Tx> = coins.into_iter().map(spend).collect();
    let mut forged = Payment::clone(&txs[BAD]);
    forged.inputs[0].signature = txs[0].inputs[0].signature;
    txs[BAD] = forged.into();

    let results = net.client(0).submit_batch(&txs).await.expect("an answer");
    let refusal = |(index, result): (usize, Result<_, ApiError>)| Some((index, result.err()?.code));
    let refused: Vec<_> = results.into_iter().enumerate().filter_map(refusal).collect();
    assert_eq!(refused, [(BAD, "tx_signature".to_owned())]);
    for index in [0, BAD - 1, BAD + 1, 299] {
        net.wait_confirmed(txs[index].id(), 1).await;
    }
}

/// Peers that are cut from each other know none of the earlier payments, as over slow links.
#[tokio::test(flavor = "multi_thread")]
async fn payments_through_peers_that_do_not_know_the_earlier_ones_all_arrive() {
    let net = Net::up(3, |_| {}).await;
    let before = balance(&net, "bob")[0];
    net.synod_json(&["fault", "partition", "peer1|peer2|peer3"]);
    for peer in ["peer1", "peer2", "peer3", "peer1", "peer2", "peer3"] {
        net.synod_json(&[
            "tx", "send", "--from", "alice", "--to", "bob", "--amount", "1", "--peer", peer,
        ]);
    }
    net.synod_json(&["fault", "heal"]);
    let expected = before + 6 * 100_000_000;
    wait("all payments to be confirmed", async || {
        balance(&net, "bob").iter().all(|got| *got == expected)
    })
    .await;
}

/// Without blocks, a chain of unconfirmed payments has at most 26 links: a payment may depend on 25
/// others.
#[tokio::test(flavor = "multi_thread")]
async fn payments_from_a_single_coin_are_made_or_refused_with_a_clear_error() {
    let configure = |settings: &mut Settings| {
        settings.hash_rate = 0;
        set_coins(settings, 1);
    };
    let net = Net::up(2, configure).await;
    let outputs =
        run_at_once(&net, &["tx", "send", "--from", "alice", "--to", "bob", "--amount", "1"], 29);
    let (made, refused): (Vec<Output>, Vec<Output>) =
        outputs.into_iter().partition(|output| output.status.success());
    assert_eq!((made.len(), refused.len()), (26, 3));
    for output in refused {
        let answer: Value = serde_json::from_slice(&output.stdout).expect("valid JSON");
        assert_eq!(
            (output.status.code(), &answer["error"]["code"]),
            (Some(7), &"coins_in_use".into()),
            "{answer:#}"
        );
    }
    let mempool = net.synod_json(&["mempool"]);
    assert_eq!(mempool["payments"], 26, "every payment that was reported must exist: {mempool:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stake_that_is_locked_at_once_is_locked_in_full() {
    let configure = |settings: &mut Settings| {
        settings.consensus = Consensus::of("pos");
        settings.block_time = Duration::from_secs(2);
    };
    let net = Net::up(3, configure).await;
    let args = ["stake", "lock", "--wallet", "alice", "--amount", "2", "--wait", "1"];
    for output in run_at_once(&net, &args, 8) {
        json(&args, &output);
    }
    // Each command has waited for its own peer only.
    wait("the first peer to show all eight locks", async || {
        net.synod_json(&["stake", "show", "alice"])["locked"] == 16 * 100_000_000_u64
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_from_many_small_coins_combines_them_first() {
    // A payment spends at most 512 coins.
    let net = Net::up(2, |settings| set_coins(settings, 1_000)).await;
    let receipt = net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "bob", "--amount", "900", "--wait", "1",
    ]);
    assert_eq!(receipt["status"], "confirmed", "{receipt:#}");
}

/// The wallets have coins of 10 each, so that a payment of 10 and its fee need two.
#[tokio::test(flavor = "multi_thread")]
async fn a_load_combines_small_coins_and_divides_large_ones() {
    let net = Net::up(2, |_| {}).await;
    let load = |options: &[&str]| {
        let report =
            net.synod_json(&[&["load", "--rate", "10", "--duration", "3s"], options].concat());
        assert_eq!(
            (&report["accepted"], &report["confirmed"]),
            (&30.into(), &30.into()),
            "{report:#}"
        );
        assert_eq!(report["clients"], 8, "{report:#}");
    };
    let out = net.folder.path().join("acknowledged.jsonl").display().to_string();
    load(&["--amount", "10", "--transaction-bytes", "1000", "--out", &out]);
    let lines = std::fs::read_to_string(&out).expect("the load has written its file");
    let first: Value = serde_json::from_str(lines.lines().next().expect("a line")).expect("JSON");
    let id = first["id"].as_str().expect("an id");
    let peer = first["peer"].as_str().expect("a name");
    let shown = net.synod_json(&["tx", "show", id, "--peer", peer]);
    assert_eq!(shown["bytes"], 1_000, "{shown:#}");
    net.synod_json(&[
        "wallet",
        "new",
        "frank",
        "--passphrase-file",
        passphrase_file(&net).as_str(),
    ]);
    net.synod_json(&[
        "tx", "send", "--from", "alice", "--to", "frank", "--amount", "50", "--wait", "1",
    ]);
    load(&["--wallets", "frank", "--passphrase-file", passphrase_file(&net).as_str()]);
}

/// Four peers confirm all that a saturating load sends, in far fewer messages than payments.
async fn check_batches(consensus: Consensus) {
    let net = Net::up(4, |settings| {
        settings.consensus = consensus;
        settings.payments = Some(PaymentRoute::Batches);
        settings.wallets.truncate(2);
    })
    .await;
    let load = ["load", "--rate", "max", "--duration", "500ms", "--settle", "5m"];
    let report = net.synod_json(&load);
    let accepted = report["accepted"].as_f64().expect("a count");
    assert!(accepted > 0.0 && report["rate"].is_null(), "{report:#}");
    assert!(report["payers"].as_u64() > Some(2), "temporary keys must pay: {report:#}");
    assert_eq!(report["unreturned"], 0, "{report:#}");
    assert_eq!(report["confirmed"], report["accepted"], "{report:#}");
    let url = format!("http://{}", net.api_address(0));
    let batches = metric(&url, "synod_messages_received_total", "kind=\"batch\"").await;
    assert!(0.0 < batches && batches < accepted, "{batches} batches for {accepted} payments");
}

#[tokio::test(flavor = "multi_thread")]
async fn miners_confirm_payments_that_travel_in_batches() {
    check_batches(Consensus::of("pow")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn validators_confirm_payments_that_travel_in_batches() {
    check_batches(Consensus::of("pbft")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn validators_confirm_payments_that_are_announced_and_fetched() {
    let net = Net::up(4, |settings| {
        settings.consensus = Consensus::of("pbft");
        settings.payments = Some(PaymentRoute::Announce);
    })
    .await;
    let report =
        net.synod_json(&["load", "--rate", "100", "--duration", "500ms", "--settle", "5m"]);
    assert_eq!(report["confirmed"], report["accepted"], "{report:#}");
    let url = format!("http://{}", net.api_address(0));
    let answers = metric(&url, "synod_messages_received_total", "kind=\"payments\"").await;
    assert!(answers > 0.0, "{report:#}");
}

fn passphrase_file(net: &Net) -> String {
    let path = net.folder.path().join("passphrase");
    std::fs::write(&path, "open sesame").expect("the folder is writable");
    path.to_str().expect("a UTF-8 path").to_owned()
}
