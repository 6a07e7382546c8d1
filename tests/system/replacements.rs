//! Replace-by-fee on real nodes.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use serde_json::Value;
use synod_localnet::pay::merchant::{Merchant, MerchantEvent, Notice};
use synod_localnet::query::reach::ReachablePeer;

use crate::outside::{NetDir, get, list, text};
use crate::support::Running;

fn send(net: &NetDir, options: &str) -> String {
    text(&net.run(&format!("tx send --from alice --to bob --amount 5 {options}"))["id"]).to_owned()
}

/// The options that spend each of two UTXOs of alice.
fn two_utxos(net: &NetDir) -> [String; 2] {
    let listed = net.run("wallet utxos alice --limit 2");
    let option = |utxo: &Value| format!("--spend {}:{}", text(&utxo["tx"]), utxo["index"]);
    [0, 1].map(|index| option(&listed["utxos"][index]))
}

/// Signs a payment of one coin by alice, and returns its file and its id.
fn sign(net: &NetDir, name: &str, options: &str) -> (String, String) {
    let file = net.path.join(name).display().to_string();
    let signed = net.run(&format!("tx sign --from alice --amount 1 --out {file} {options}"));
    (file, text(&signed["id"]).to_owned())
}

fn mempool(api: &str) -> Vec<String> {
    let listed = get(api, "/v1/mempool");
    list(&listed["entries"]).iter().map(|entry| text(&entry["id"]).to_owned()).collect()
}

fn balance(net: &NetDir, wallet: &str) -> u64 {
    let balance = &net.run(&format!("wallet balance {wallet}"))["peers"][0]["balance"];
    balance.as_u64().expect("a number")
}

#[test]
fn a_bump_pays_once_and_a_cancellation_not_at_all() {
    for engine in ["pow", "pos", "raft"] {
        let net = NetDir::new();
        net.up(&format!("--nodes 1 --consensus {engine} --mine on-demand --replace-by-fee"));
        let before = balance(&net, "bob");
        let first = send(&net, "");
        let refusal = net.refuse(&format!("tx bump {first} --fee 0.000019"));
        assert!(refusal.contains("a fee of at least 0.00002"), "{engine}: {refusal}");
        let bump = net.run(&format!("tx bump {first} --fee 0.001"));
        assert_eq!((text(&bump["replaces"]), &bump["fee"]), (&*first, &Value::from(100_000)));
        let cancelled = send(&net, "");
        net.run(&format!("tx cancel {cancelled}"));

        net.run("mine");
        net.run(&format!("wait tx {first}"));
        assert_eq!(net.run(&format!("tx show {cancelled}"))["outcome"], "conflicted", "{engine}");
        assert_eq!(balance(&net, "bob"), before + 500_000_000, "{engine}");
        assert!(net.refuse(&format!("tx bump {}", text(&bump["id"]))).contains("is confirmed"));
    }
}

#[test]
fn a_bump_is_followed_at_nodes_that_never_had_the_original_and_after_a_restart() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft --mine on-demand --replace-by-fee");
    let first = send(&net, "--peer peer2");
    net.run(&format!("tx bump {first} --peer peer2"));
    net.run("mine");
    net.run(&format!("wait tx {first}"));
    net.run("down");
    net.up("");
    net.run(&format!("wait tx {first}"));
}

#[test]
fn a_bump_may_need_another_utxo_and_drops_the_descendants() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand --replace-by-fee");
    let exact = net.run("tx send --from carol --to bob=9.999 --fee 0.001");
    net.run(&format!("tx bump {}", text(&exact["id"])));

    let parent = net.run("tx send --from erin --to bob=995");
    let child = net.run("tx send --from erin --to carol=1");
    let cancellation = net.run(&format!("tx cancel {}", text(&parent["id"])));
    assert_eq!(list(&cancellation["dropped"]), [child["id"].clone()]);
    assert_eq!(net.run(&format!("tx show {}", text(&child["id"])))["outcome"], "conflicted");
}

#[test]
fn one_replacement_stands_for_only_one_of_two_equal_payments() {
    let net = NetDir::new();
    let apis = net.up("--nodes 1 --mine on-demand --replace-by-fee");
    let utxos = two_utxos(&net);
    let submit = |name: &str, options: &str| {
        let (file, id) = sign(&net, name, &format!("--to bob {options}"));
        net.run(&format!("tx submit {file}"));
        id
    };
    let originals = [submit("one", &utxos[0]), submit("other", &utxos[1])];
    submit("both", &format!("{} --fee 0.01", utxos.join(" ")));
    let is_bumped = |id: &&String| {
        get(&apis[0], &format!("/v1/transactions/{id}"))["conflicts_with"]["pays_the_same"] == true
    };
    assert_eq!(originals.iter().filter(is_bumped).count(), 1);
}

#[test]
fn every_conflict_names_the_last_of_several_bumps_as_kept() {
    let net = NetDir::new();
    let apis = net.up("--nodes 1 --mine on-demand --replace-by-fee");
    let bump = |id: &str| text(&net.run(&format!("tx bump {id}"))["id"]).to_owned();
    let last = bump(&bump(&send(&net, "")));
    let listed = get(&apis[0], "/v1/mempool");
    let kept = Vec::from_iter(list(&listed["conflicts"]).iter().map(|it| text(&it["kept"])));
    assert_eq!(kept, [&last, &last]);
}

#[test]
fn a_payment_without_change_does_not_stand_for_its_cancellation() {
    let net = NetDir::new();
    let apis = net.up("--nodes 1 --mine on-demand --replace-by-fee");
    let send_all = |fee: &str| {
        let file = net.path.join(fee).display().to_string();
        net.run(&format!("tx sign --from alice --to bob --all --fee {fee} --out {file}"));
        format!("tx submit {file}")
    };
    let [first, again] = ["0.001", "0.1"].map(send_all);
    let cancellation = net.run(&format!("tx cancel {}", text(&net.run(&first)["id"])));
    net.run(&again);
    let lost = get(&apis[0], &format!("/v1/transactions/{}", text(&cancellation["id"])));
    assert_eq!(lost["conflicts_with"]["pays_the_same"], false);
}

#[test]
fn a_node_keeps_the_first_transaction_by_default() {
    let net = NetDir::new();
    let apis = net.up("--nodes 1 --mine on-demand");
    let first = send(&net, "");
    net.refuse(&format!("tx bump {first} --fee 1"));
    assert_eq!(mempool(&apis[0]), [first]);
}

#[test]
fn a_node_that_is_killed_during_a_replacement_offers_exactly_one_of_the_two() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand --replace-by-fee");
    for is_acknowledged in [false, true, false, true] {
        let first = send(&net, "");
        let mut bump = Running(net.command(&format!("tx bump {first}")).spawn().expect("it runs"));
        if is_acknowledged {
            assert!(bump.0.wait().expect("it ends").success());
        }
        net.run("fault crash peer1");
        drop(bump);
        net.run("fault restart peer1");
        let pending = mempool(text(&net.run("status")["peers"][0]["api"]));
        assert_eq!(pending.len(), 1, "{pending:?}");
        assert!(!is_acknowledged || pending[0] != first, "the replacement was acknowledged");
        net.run("mine");
    }
}

#[test]
fn a_replaced_transaction_returns_when_its_replacement_cannot_be_confirmed() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine on-demand --replace-by-fee");
    let [one, other] = two_utxos(&net);
    let (original, original_id) = sign(&net, "original", &format!("--to bob {one}"));
    let (replacement, _) =
        sign(&net, "replacement", &format!("--to carol {one} {other} --fee 0.01"));
    let (rival, _) = sign(&net, "rival", &format!("--to dave {other}"));

    net.run("fault partition peer1|peer2");
    net.run(&format!("tx submit {original} --peer peer1"));
    net.run(&format!("tx submit {replacement} --peer peer1"));
    assert!(!mempool(&apis[0]).contains(&original_id));
    net.run("fault crash peer1");
    net.run(&format!("tx submit {rival} --peer peer2"));
    net.run("mine --peer peer2");
    net.run("fault restart peer1");
    net.run("fault heal");
    net.run("wait agreement");
    net.run("mine --peer peer1");
    assert_eq!(net.run(&format!("tx show {original_id} --peer peer1"))["outcome"], "confirmed");
}

#[test]
fn a_merchant_takes_a_bump_for_the_same_payment_and_a_cancellation_for_a_loss() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand --replace-by-fee");
    let mut command = net.command("merchant --address bob --confirmations 0 --for 2m");
    let mut merchant = Running(command.stdout(Stdio::piped()).spawn().expect("it runs"));
    let mut lines = BufReader::new(merchant.0.stdout.take().expect("it is piped")).lines();
    let mut next_line = || lines.next().expect("it goes on").expect("it is text");
    // Its first line says that it watches.
    next_line();
    let mut next_event = || loop {
        let word = next_line().split_whitespace().next().unwrap_or_default().to_owned();
        if ["confirmed", "delivered", "reversed"].contains(&&*word) {
            return word;
        }
    };
    let first = send(&net, "");
    assert_eq!(next_event(), "delivered");
    net.run(&format!("tx bump {first}"));
    net.run("mine");
    assert_eq!(next_event(), "confirmed");
    let second = send(&net, "");
    assert_eq!(next_event(), "delivered");
    net.run(&format!("tx cancel {second}"));
    assert_eq!(next_event(), "reversed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merchant_that_finds_a_rival_and_its_victory_at_once_warns_first() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine on-demand");
    let bob = text(&net.run("wallet balance bob")["address"]).parse().expect("an address");
    let peer = ReachablePeer::at(&apis[0]).await.expect("the node answers");
    let mut merchant = Merchant::open(peer, bob, 0).await.expect("the node answers");
    let [utxo, _] = two_utxos(&net);
    let (payment, _) = sign(&net, "payment", &format!("--to bob {utxo}"));
    let (rival, _) = sign(&net, "rival", &format!("--to alice {utxo}"));
    net.run("fault partition peer1|peer2");
    net.run(&format!("tx submit {payment} --peer peer1"));
    merchant.poll().await.expect("the node answers");

    net.refuse(&format!("tx submit {rival} --peer peer1"));
    net.run(&format!("tx submit {rival} --peer peer2"));
    net.run("mine --peer peer2");
    net.run("fault heal");
    net.run("wait agreement");
    let notices = merchant.poll().await.expect("the node answers");
    let [Notice::Event(first), Notice::Event(second)] = &notices[..] else { panic!("{notices:?}") };
    assert!(matches!(first, MerchantEvent::Warned { .. }), "{notices:?}");
    assert!(matches!(second, MerchantEvent::Undone { .. }), "{notices:?}");
}
