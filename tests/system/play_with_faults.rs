//! Commands on a network to play with act on all peers that can be reached, after any fault, or say
//! why they cannot.

use serde_json::{Value, json};

use crate::outside::{NetDir, get, list, text};

/// Pays at a peer, and returns the payment's id.
pub(crate) fn pay(net: &NetDir, options: &str) -> String {
    text(&net.run(&format!("tx send --to bob --amount 1 {options}"))["id"]).to_owned()
}

/// What a peer says about a payment.
pub(crate) fn payment(api: &str, id: &str) -> Value {
    get(api, &format!("/v1/transactions/{id}"))
}

#[test]
fn a_block_has_the_payments_that_are_still_on_their_way() {
    for consensus in ["pow", "pos"] {
        let net = NetDir::new();
        let apis = net.up(&format!("--nodes 2 --mine on-demand --consensus {consensus}"));
        net.run("fault delay peer2 5s");
        let ids = [(); 2].map(|()| pay(&net, "--from alice --peer peer2"));
        net.run("mine");
        assert_eq!(ids.map(|id| payment(&apis[1], &id)["height"].clone()), [1, 1], "{consensus}");
    }
}

#[test]
fn a_payment_that_is_still_on_its_way_can_be_replaced() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine on-demand");
    net.run("mine");
    net.run("fault delay peer2 1s");
    let id = pay(&net, "--from alice --peer peer2");
    net.run(&format!("reorg --depth 1 --replace {}", &id[..12]));
    assert_eq!(payment(&apis[1], &id)["status"], "conflicted");
}

#[test]
fn commands_wait_for_a_first_peer_that_has_missed_blocks() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("fault delay peer2 200ms");
    net.run("fault crash peer1");
    let mined = net.run("mine 3");
    assert_eq!(mined["left_out"], json!([{ "peer": "peer1", "error": "peer1 is not running" }]));
    assert!(net.refuse("time forward 1h").starts_with("peer1"));
    let time = net.run("time show")["time_unix_ms"].clone();
    net.run("fault restart peer1");
    assert_eq!(net.run("time show"), json!({ "time_unix_ms": time }));
    assert_eq!(net.run("mine")["blocks"][0]["height"], 4);
}

#[test]
fn the_block_that_breaks_a_tie_has_the_payments_of_the_other_branch() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --mine payments");
    net.run("fault partition peer1");
    let id = pay(&net, "--from alice --peer peer2 --wait 1");
    assert_eq!(net.run("mine")["left_out"][0]["error"], "peer2 is cut off from peer1");
    net.run("fault heal");
    net.run("mine");
    assert_eq!(payment(&apis[1], &id)["height"], 2);
}

#[test]
fn a_restarted_peer_is_still_cut_off_by_the_other_end() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("fault partition peer1");
    net.run("fault restart peer1");
    assert_eq!(net.run("fund bob 1")["left_out"][0]["peer"], "peer2");
}

#[test]
fn another_peer_makes_the_blocks_for_payments_while_the_first_cannot() {
    let net = NetDir::new();
    let apis = net.up("--nodes 3 --mine payments");
    for (height, fault, repair) in [(1, "crash", "restart"), (3, "pause", "resume")] {
        net.run(&format!("fault {fault} peer1"));
        let id = pay(&net, "--from alice --peer peer3 --wait 1");
        assert_eq!(payment(&apis[2], &id)["height"], height, "{fault}");
        net.run(&format!("fault {repair} peer1"));
        assert_eq!(net.run("fund bob 1")["height"], height + 1, "{repair}");
    }
}

#[test]
fn validators_act_on_the_side_with_a_quorum_and_pay_nothing_without_one() {
    let net = NetDir::new();
    let apis = net.up("--nodes 4 --consensus pbft --mine on-demand");
    net.run("fault partition peer1");
    let paid = net.run("fund bob 1");
    assert_eq!((&paid["peer"], list(&paid["left_out"]).len()), (&json!("peer2"), 1));
    net.run("fault pause peer4");
    let refusal = net.refuse("fund bob 1");
    assert!(refusal.contains("needs 3 of the 4 validators"), "{refusal}");
    assert!(refusal.contains("peer4 is paused"), "{refusal}");
    for api in &apis[..3] {
        assert_eq!(get(api, "/v1/mempool")["payments"], 0);
    }
}
