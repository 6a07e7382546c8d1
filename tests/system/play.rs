//! Networks to play with: blocks on demand, the same ids every time, snapshots, time,
//! reorganisations and money.

use serde_json::{Value, json};
use synod_ledger::{
    Amount, ChainId, Coin, Height, OutPoint, Output, PaymentBuilder, SecretKey, TxId,
};
use synod_localnet::description::pace::Pace;
use synod_localnet::description::settings::{Consensus, PlaySettings, Settings};
use synod_localnet::folder::wallets::Wallets;
use synod_machine::Bytes;
use synod_node::api::types::{BlockRef, HistoryQuery};

use crate::membership::every_command::walk;
use crate::outside::{NetDir, events, get};
use crate::support::Net;

fn on_demand(settings: &mut Settings) {
    settings.play = Some(PlaySettings { mine: Pace::OnDemand, seed: Some(7), api_port: None });
}

async fn network(nodes: usize, consensus: Consensus) -> Net {
    Net::up(nodes, |settings| {
        on_demand(settings);
        settings.consensus = consensus;
        settings.block_time = Settings::default().block_time;
    })
    .await
}

fn text<'a>(value: &'a Value, path: &str) -> &'a str {
    value
        .pointer(path)
        .and_then(Value::as_str)
        .unwrap_or_else(|| panic!("no text at {path}: {value:#}"))
}

/// Pays, confirms, reorganises where that is possible, and returns the ids.
async fn play(net: &Net, consensus: Consensus) -> Vec<String> {
    let send = ["tx", "send", "--from", "alice", "--to", "bob", "--amount", "3"];
    let payment = text(&net.synod_json(&send), "/id").to_owned();
    let id = payment.parse().expect("an id");
    assert_eq!(net.client(0).transaction(id).await.expect("the payment waits").confirmations, 0);
    let mined = net.synod_json(&["mine"]);
    net.wait_confirmed(id, 1).await;
    let mut ids = vec![payment, text(&mined, "/blocks/0/id").to_owned()];
    if consensus == Consensus::of("pbft") {
        let refused = net.synod(&["mine", "--json"]);
        assert!(String::from_utf8_lossy(&refused.stdout).contains("no_payments"), "{refused:?}");
        return ids;
    }
    let result = net.synod_json(&["reorg", "--depth", "1"]);
    assert_eq!(text(&result, "/replaced/0/id"), ids[1]);
    assert_eq!(
        net.client(0).transaction(id).await.expect("the payment has returned").confirmations,
        0
    );
    ids.extend([0, 1].map(|index| text(&result, &format!("/blocks/{index}/id")).to_owned()));
    net.synod_json(&["mine"]);
    net.wait_confirmed(id, 1).await;
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_and_blocks_have_the_same_ids_every_time() {
    for consensus in [Consensus::of("pow"), Consensus::of("pos"), Consensus::of("pbft")] {
        let nodes = if consensus == Consensus::of("pbft") { 4 } else { 2 };
        let mut runs = Vec::new();
        for _ in 0..2 {
            runs.push(play(&network(nodes, consensus).await, consensus).await);
        }
        assert_eq!(runs[0], runs[1], "{consensus:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_brings_back_coins_time_and_events() {
    let net = network(2, Consensus::of("pow")).await;
    let client = net.client(0);
    net.synod_json(&["fund", "bob", "1"]);
    net.synod_json(&["time", "forward", "1h"]);
    let time = client.chain_time().await.expect("the peer answers");
    let bob = bob(&net);
    let saved = net.synod_json(&["snapshot", "save", "paid"]);
    assert_eq!(saved["height"], 1);
    let dropped = net.synod_json(&["fund", "bob", "2"]);
    let last = client.status().await.expect("the peer answers").tip;
    let reverted = net.synod_json(&["snapshot", "revert", "paid"]);
    assert_eq!(reverted["dropped"], json!([dropped["id"]]));
    let client = net.client(1);
    assert_eq!(client.chain_time().await.expect("the peer answers"), time);
    let history = client.history(bob, &HistoryQuery::default()).await.expect("the peer answers");
    let amounts: Vec<i64> = history.transactions.iter().map(|entry| entry.amount).collect();
    assert_eq!(amounts, [100_000_000, 1_000 * 100_000_000], "newest first, the genesis last");
    // A reader that knows the dropped block learns that it has left the chain.
    let mut events = events(&net.api_address(0), &format!("/v1/events?after={last}"), "");
    let event = events.next().expect("an event");
    assert_eq!((text(&event, "/event"), text(&event, "/id")), ("disconnected", &*last.to_string()));
}

#[test]
fn a_return_lists_dropped_payments_below_many_blocks_and_while_the_network_is_stopped() {
    let net = NetDir::new();
    net.up("--nodes 1 --seed 7");
    net.run("snapshot save start");
    for commands in [&[][..], &["mine 1000", "mine 10"], &["down"]] {
        let paid = net.run("fund bob 5");
        commands.iter().for_each(|command| drop(net.run(command)));
        assert_eq!(
            net.run("snapshot revert start")["dropped"],
            json!([paid["id"]]),
            "{commands:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn both_sides_of_a_partition_make_blocks_and_their_tie_can_be_saved() {
    let net = network(2, Consensus::of("pow")).await;
    net.synod_json(&["fault", "partition", "peer1"]);
    net.synod_json(&["mine"]);
    let mine = async || {
        net.client(1).mine(&Default::default()).await.expect("a block").blocks[0].id.to_string()
    };
    mine().await;
    net.synod_json(&["snapshot", "save", "tie"]);
    let dropped = mine().await;
    net.synod_json(&["snapshot", "revert", "tie"]);
    let event = events(&net.api_address(1), &format!("/v1/events?after={dropped}"), "")
        .next()
        .expect("an event");
    assert_eq!((text(&event, "/event"), text(&event, "/id")), ("disconnected", &*dropped));
}

#[test]
fn a_payment_that_was_taken_back_gets_no_block_until_the_next_payment() {
    let net = NetDir::new();
    let api = net.up("--nodes 1 --mine payments").remove(0);
    let path = format!("/v1/transactions/{}", text(&net.run("fund bob 5"), "/id"));
    net.run("reorg --depth 1");
    assert_eq!(get(&api, &path)["status"], "pending");
    net.run("fund bob 1");
    assert_eq!(get(&api, &path)["height"], 3);
}

#[test]
fn commands_that_move_the_time_at_once_add_up() {
    let net = NetDir::new();
    let api = net.up("--nodes 2 --seed 7").remove(0);
    let time = || get(&api, "/v1/time")["time_unix_ms"].as_u64().expect("a time");
    let before = time();
    std::thread::scope(|scope| {
        (0..8).for_each(|_| drop(scope.spawn(|| net.run("time forward 1h"))))
    });
    assert_eq!(time() - before, 8 * 3_600_000);
}

#[test]
fn a_file_with_keys_needs_no_section_for_play_if_an_option_asks_for_it() {
    let net = NetDir::new();
    let file = net.path.with_file_name("keys.toml");
    let wallet = format!("[[wallets]]\nname = 'own'\namount = '10'\nkey = '{}'", "07".repeat(32));
    std::fs::write(&file, wallet).expect("writable");
    net.up(&format!("--nodes 1 --seed 7 --config {}", file.display()));
    let address = SecretKey::from_bytes([7; 32]).address().to_string();
    assert_eq!(text(&net.run("wallet balance own"), "/address"), address);
}

fn bob(net: &Net) -> synod_ledger::Address {
    let wallets = Wallets::of(net.network.dir());
    wallets.resolve("bob").expect("a test wallet").address
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_can_be_replaced_by_a_double_spend() {
    let net = network(1, Consensus::of("pow")).await;
    let paid = net.synod_json(&["fund", "bob", "5"]);
    let result = net.synod_json(&["reorg", "--depth", "1", "--replace", text(&paid, "/id")]);
    let old = text(&paid, "/id");
    let new = text(&result, "/double_spend");
    assert_eq!(net.synod_json(&["tx", "show", old])["status"], "conflicted");
    assert_eq!(net.synod_json(&["tx", "show", new])["status"], "confirmed");
}

#[test]
fn commands_tell_of_a_reversed_payment_and_of_its_child() {
    let net = NetDir::new();
    net.up("--nodes 1 --seed 7");
    let pay = |name: &str, order: &str| {
        let file = net.path.with_file_name(name).display().to_string();
        net.run(&format!("tx sign {order} --out {file}"));
        let id = text(&net.run(&format!("tx submit {file} --wait 1")), "/id").to_owned();
        (file, id)
    };
    let (file, parent) = pay("pay.tx", "--from alice --to bob --amount 5");
    let (_, child) =
        pay("child.tx", &format!("--from bob --to carol --amount 4 --spend {parent}:0"));
    net.run(&format!("reorg --depth 2 --replace {file}"));
    assert_eq!(net.run("mempool")["reversed"], json!([child, parent]));
    assert_eq!(net.run("tx list --wallet carol")["reversed"], json!([child]));
    assert_eq!(net.run(&format!("tx show {child}"))["conflicted_parent"], json!(parent));
    let cases = [
        ("tx send --from dave --to bob --amount 1 --fee 2 --wait 1", "more than the amount"),
        ("reorg --depth 1", "pending until the next block: 1 transaction"),
        ("mempool", "1 transaction is pending"),
    ];
    walk(&net, &cases);
}

#[test]
fn an_attack_joins_a_network_with_blocks_on_demand_or_is_refused_at_once() {
    const REFUSAL: &str = "error: this network makes blocks only for transactions";
    let net = NetDir::new();
    net.up("--nodes 2 --seed 7");
    let cases = [
        ("attack double-spend", REFUSAL),
        ("attack selfish-mining", REFUSAL),
        ("attack flood --kind messages --rate 20 --for 500ms", "peer2"),
        ("attack flood --kind transactions --rate 5 --for 500ms", "peer2"),
    ];
    walk(&net, &cases);
}

#[test]
fn a_staker_attacks_a_network_with_blocks_on_demand_unless_a_node_is_paused() {
    let net = NetDir::new();
    net.up("--nodes 2 --consensus pos --seed 7");
    net.run("attack nothing-at-stake --for 500ms");
    net.run("fault pause peer2");
    walk(&net, &[("attack nothing-at-stake", "error: peer2 is not running")]);
    net.run("fault resume peer2");
}

#[test]
fn a_payment_of_a_whole_coin_to_its_owner_is_replaced_by_another_payment() {
    let net = NetDir::new();
    net.up("--nodes 1 --seed 7");
    let paid = net.run("tx send --from dave --to dave --amount 9.99999 --wait 1");
    let old = text(&paid, "/id");
    let result = net.run(&format!("reorg --depth 1 --replace {old}"));
    let status = |id| net.run(&format!("tx show {id}"))["status"].clone();
    assert_eq!([old, text(&result, "/double_spend")].map(status), ["conflicted", "confirmed"]);
}

#[test]
fn a_list_of_payments_or_blocks_says_why_it_ends_early() {
    let net = NetDir::new();
    net.up("--nodes 1 --seed 7");
    for command in ["fund bob 1", "fund bob 2", "mine 200"] {
        net.run(command);
    }
    for (command, partial) in [
        ("tx list", json!({ "reason": "blocks", "height": 102 })),
        ("tx list --wallet bob", Value::Null),
        ("tx list --wallet bob --limit 1", json!({ "reason": "limit" })),
        ("tx list --wallet bob --blocks 100", json!({ "reason": "blocks", "height": 102 })),
        ("tx list --blocks 202 --limit 1", json!({ "reason": "limit" })),
        ("tx list --blocks 202 --limit 2", Value::Null),
        ("chain --limit 201", json!({ "reason": "limit" })),
        ("chain --before 5", Value::Null),
    ] {
        assert_eq!(net.run(command)["partial"], partial, "{command}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wallet_lists_transactions_of_any_age_with_names() {
    let net = network(1, Consensus::of("pow")).await;
    let run = |line: &str| {
        let output = net.synod(&Vec::from_iter(line.split(' ')));
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    run("tx send --from alice --to miner-peer1 --amount 5");
    run("tx send --from alice --to bob --amount 6");
    // The rewards fill the first page of the miner's history.
    run("mine 110");
    run("tx send --from bob --to miner-peer1 --amount 7");
    let table = run("tx list --wallet miner-peer1");
    let ends = table.lines().map(|line| Vec::from_iter(line.split_whitespace().skip(4)).join(" "));
    assert_eq!(
        Vec::from_iter(ends),
        ["AMOUNT FROM TO", "7 bob miner-peer1", "5 alice miner-peer1"]
    );
    assert!(run("chain --limit 1").ends_with(" miner-peer1\n"));
}

/// The copy has the same keys, and the same peers under other ports.
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_runs_beside_its_original_and_never_meets_it() {
    let net = network(4, Consensus::of("pow")).await;
    net.synod_json(&["mine", "2"]);
    let dir = net.folder.path().join("copy");
    let from = net.network.dir().to_str().expect("a path in UTF-8").to_owned();
    let up = ["up", "--copy-of", &from, "--detach", "--json"];
    let copy = crate::support::json(&up, &crate::support::synod_in(&dir, &up));
    assert_eq!(copy["height_max"], 2);
    crate::support::json(&["mine"], &crate::support::synod_in(&dir, &["mine", "--json"]));
    net.synod_json(&["mine", "2"]);
    let status = |dir| {
        crate::support::json(&["status"], &crate::support::synod_in(dir, &["status", "--json"]))
    };
    let heights =
        [status(net.network.dir()), status(&dir)].map(|status| status["height_max"].clone());
    crate::support::synod_in(&dir, &["down"]);
    assert_eq!(heights, [Value::from(4), Value::from(3)]);
    assert!(
        net.statuses().await.into_iter().flatten().all(|status| status.refused.is_empty()),
        "the copy has dialled"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_tells_what_is_wrong_with_a_payment_and_stores_nothing() {
    let net = network(1, Consensus::of("pow")).await;
    let wallets = Wallets::of(net.network.dir());
    let alice = wallets.unlock_test("alice").expect("a key file").expect("a test wallet").secret;
    let client = net.client(0);
    let status = client.status().await.expect("the peer answers");
    let genesis =
        client.block(BlockRef::Id(status.chain.genesis_block)).await.expect("the genesis");
    let output = genesis
        .coinbase
        .outputs
        .iter()
        .position(|output| output.to == alice.address())
        .expect("her coins");
    let outpoint = OutPoint { tx: genesis.coinbase.id, index: output as u32 };
    let coin = Coin {
        output: Output::plain(genesis.coinbase.outputs[output].amount, alice.address()),
        height: Default::default(),
        coinbase: false,
    };
    let payment = |fee| {
        let builder = PaymentBuilder::new(status.chain.id).spend(outpoint, coin, &alice);
        builder.fee(Amount(fee)).build(alice.address()).expect("the coin suffices")
    };
    let low = client.check(&payment(1)).await.expect("an answer");
    assert_eq!((low.accepted, low.fee, low.fee_min.0), (false, Some(Amount(1)), 1_000));
    assert_eq!(low.reason.expect("a reason").code, "tx_fee_too_low");
    let good = client.check(&payment(1_000)).await.expect("an answer");
    assert_eq!((good.accepted, good.reason), (true, None));
    assert_eq!(client.status().await.expect("the peer answers").mempool.payments, 0);
}

#[test]
fn the_example_of_the_wallet_page_is_right() {
    let page = include_str!("../../docs/how-to/write-a-wallet.md");
    let example =
        page.split("```json").nth(1).and_then(|rest| rest.split("```").next()).expect("an example");
    let example: Value = serde_json::from_str(example).expect("valid JSON");
    let bytes = |path| -> Bytes<32> { text(&example, path).parse().expect("32 bytes") };
    let number = |path| example.pointer(path).and_then(Value::as_u64).expect("a number");
    let owner = SecretKey::from_bytes(bytes("/secret").0);
    assert_eq!((owner.public().0.to_string(), owner.address().to_string()), {
        (text(&example, "/public").to_owned(), text(&example, "/address").to_owned())
    });
    let coin = OutPoint { tx: TxId(bytes("/coin/tx")), index: number("/coin/index") as u32 };
    let output = Output::plain(Amount(number("/coin/amount")), owner.address());
    let chain = ChainId(text(&example, "/chain").parse().expect("8 bytes"));
    let to = text(&example, "/to").parse().expect("an address");
    let payment = PaymentBuilder::new(chain)
        .spend(coin, Coin { output, height: Height(0), coinbase: false }, &owner)
        .pay(to, Amount(number("/amount")))
        .fee(Amount(number("/fee")))
        .build(owner.address())
        .expect("the coin suffices");
    assert_eq!(payment.id().to_string(), text(&example, "/id"));
    assert_eq!(hex(&synod_machine::wire::encode(&payment)), text(&example, "/transaction"));
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
