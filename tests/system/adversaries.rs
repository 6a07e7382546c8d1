//! Byzantine validators in networks of real processes: `f`, which PBFT tolerates, and `f + 1`,
//! which can fork the chain.

use std::collections::BTreeMap;

use futures::future::try_join_all;
use serde_json::Value;
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::{Consensus, Settings};
use synod_node::api::client::Client;

use crate::support::{Net, metric, metric_on, synod_in, wait};

/// Configures four validators. Each adversarial behaviour is given to one of them, in order from
/// peer1.
fn configure_validators(settings: &mut Settings, behaviours: &[&str]) {
    settings.consensus = Consensus::of("pbft");
    settings.validators = 4;
    settings.adversaries = behaviours
        .iter()
        .enumerate()
        .map(|(index, name)| (format!("peer{}", index + 1), (*name).to_owned()))
        .collect::<BTreeMap<_, _>>();
}

/// Makes one payment and waits until every peer has seen that many confirmations.
async fn pay_and_wait(net: &Net, from: &str, confirmations: u64) {
    let sent = net.synod_json(&[
        "tx", "send", "--from", from, "--to", "bob", "--amount", "1", "--peer", "peer5",
    ]);
    let id = sent["id"].as_str().expect("an id").parse().expect("a transaction id");
    net.wait_confirmed(id, confirmations).await;
}

/// Checks that one faulty validator of four neither forks the chain nor stops payments.
async fn check_one_faulty_validator_is_tolerated(behaviour: &str) {
    let net = Net::up(5, |settings| configure_validators(settings, &[behaviour])).await;
    for _ in 0..5 {
        pay_and_wait(&net, "alice", 1).await;
    }
    let tip = net.wait_same_tip(5).await;
    assert_eq!(tip.supply, Some(tip.supply_scheduled));
    let status = net.synod_json(&["status"]);
    assert_eq!(
        status["peers"][0]["status"]["adversary"], behaviour,
        "the status must show the adversary: {status}"
    );
    assert_eq!(status["peers"][1]["status"]["adversary"], Value::Null, "{status}");
    for index in 0..5 {
        assert_eq!(net.status(index).await.violation, None, "peer{}", index + 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_colluder_of_four_validators_cannot_fork_the_chain() {
    check_one_faulty_validator_is_tolerated("colluder").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_equivocator_of_four_validators_cannot_fork_the_chain() {
    check_one_faulty_validator_is_tolerated("equivocator").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_primary_is_replaced() {
    check_one_faulty_validator_is_tolerated("silent").await;
}

/// Two colluders are more than PBFT tolerates: two blocks at the same height get certificates. The
/// honest validators and the observer stop, `synod status` shows both certificates, and its exit
/// code is 5.
#[tokio::test(flavor = "multi_thread")]
async fn two_colluders_of_four_validators_fork_the_chain_and_the_status_shows_both_certificates() {
    let net =
        Net::up(5, |settings| configure_validators(settings, &["colluder", "colluder"])).await;
    let mut violations = Vec::new();
    wait("the honest validators and the observer to see both certificates", async || {
        // Not every equivocation forks the chain: that depends on which validator receives which
        // block. So each poll makes another payment.
        net.synod(&[
            "tx", "send", "--from", "alice", "--to", "bob", "--amount", "1", "--peer", "peer5",
        ]);
        violations.clear();
        for index in [2, 3, 4] {
            violations.extend(net.status(index).await.violation);
        }
        violations.len() == 3
    })
    .await;
    for violation in &violations {
        let [one, other] = violation.blocks.as_slice() else {
            panic!("expected two blocks: {violation:?}")
        };
        assert_ne!(one.id, other.id);
        assert!(one.votes.len() >= 3, "a quorum has at least 3 votes: {violation:?}");
        assert!(other.votes.len() >= 3, "a quorum has at least 3 votes: {violation:?}");
    }
    for args in [&["status"][..], &["chain", "--peer", "peer5"]] {
        let output = net.synod(args);
        let text = String::from_utf8_lossy(&output.stdout);
        assert_eq!(output.status.code(), Some(5), "{args:?}: {text}");
        for block in &violations[2].blocks {
            let beginning = &block.id.to_string()[..12];
            assert!(text.contains(beginning), "{args:?} must show block {beginning}: {text}");
        }
        assert_eq!(text.matches("  block ").count(), 2, "{text}");
    }
}

#[test]
fn invalid_adversary_options_are_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dir = folder.path().join("net");
    for (args, code, expected) in [
        (
            &["--consensus", "pbft", "--adversary", "peer9=silent"][..],
            3,
            "expected the validators peer1 to peer5, got peer9",
        ),
        (
            &["--consensus", "pow", "--adversary", "peer1=silent"],
            3,
            "expected selfish-miner, got silent",
        ),
        (
            &["--consensus", "pow", "--light-clients", "1", "--adversary", "peer5=selfish-miner"],
            3,
            "expected the miners peer1 to peer4, got peer5",
        ),
        (&["--consensus", "pbft", "--adversary", "peer1=selfish-miner"], 3, "got selfish-miner"),
        (
            &["--consensus", "pbft", "--adversary", "peer1=rude"],
            2,
            "unknown behaviour rude; expected one of: amnesiac, colluder, ",
        ),
        (&["--consensus", "pbft", "--adversary", "peer1"], 2, "expected NODE=BEHAVIOUR"),
    ] {
        let output = synod_in(&dir, &[&["up"], args].concat());
        let text = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{args:?}: {text}");
        assert!(text.contains(expected), "{args:?}: {text}");
    }
    let help = synod_in(&dir, &["up", "--help"]);
    let text = String::from_utf8_lossy(&help.stdout);
    for name in synod_consensus::adversary::Behaviour::NAMES {
        assert!(name == "honest" || text.contains(name), "the help must list {name}: {text}");
    }
    assert!(!dir.exists(), "a refused command must not create the network");
}

/// Returns the total number of messages of each kind that the peers sent.
async fn count_sent(net: &Net, kinds: &[&str]) -> Vec<u64> {
    let clients = net.clients();
    let pages = try_join_all(clients.iter().map(Client::metrics)).await.expect("the peers answer");
    let count = |kind: &&str| {
        let label = format!("kind=\"{kind}\"");
        pages.iter().map(|page| metric_on(page, "synod_messages_sent_total", &label) as u64).sum()
    };
    kinds.iter().map(count).collect()
}

/// Checks with the nodes' counters that a payment costs as many messages as the PBFT paper states.
/// `expected` has the numbers of requests, pre-prepares, prepares, commits and replies. With n
/// validators, these are 1, n − 1, (n − 1)², n(n − 1) and n.
async fn check_payment_cost(validators: usize, expected: [u64; 5]) {
    let net = Net::up(validators + 1, |settings| {
        settings.consensus = Consensus::of("pbft");
        settings.validators = validators;
    })
    .await;
    let client = format!("peer{}", validators + 1);
    let kinds = ["request", "pre_prepare", "prepare", "commit", "reply"];
    let pay = |from: &str| {
        net.synod_json(&[
            "tx", "send", "--from", from, "--to", "bob", "--amount", "1", "--wait", "1", "--peer",
            &client,
        ])
    };
    let mut costs: Vec<Vec<u64>> = Vec::new();
    // On a busy machine, a validator may request votes again, or fetch a decided block instead of
    // voting. So payments are repeated until one has the expected cost.
    wait("a payment with the expected number of messages", async || {
        let from = ["alice", "carol", "dave", "erin"][costs.len() % 4];
        // Validators learn a wallet's key from its first payment, so that payment is not counted. A
        // validator that missed it does not reply to the wallet, so the next attempt uses another
        // wallet.
        if costs.len() < 4 {
            pay(from);
        }
        net.wait_same_tip(1).await;
        let before = count_sent(&net, &kinds).await;
        let paid = pay(from);
        assert!(paid["status"] == "confirmed" || paid["status"] == "replied", "{paid}");
        let mut cost = Vec::new();
        let mut equal_polls = 0;
        wait("the message counters to stop changing", async || {
            let after = count_sent(&net, &kinds).await;
            let new_cost: Vec<u64> =
                after.iter().zip(&before).map(|(after, before)| after - before).collect();
            equal_polls = if new_cost == cost { equal_polls + 1 } else { 0 };
            cost = new_cost;
            equal_polls == EQUAL_POLLS
        })
        .await;
        println!("{validators} validators: {cost:?}");
        costs.push(cost);
        costs.last().is_some_and(|cost| *cost == expected)
    })
    .await;
}

/// After this many polls with equal counters, all messages of a payment count as sent.
const EQUAL_POLLS: usize = 10;

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_costs_four_validators_as_many_messages_as_in_the_paper() {
    check_payment_cost(4, [1, 3, 9, 12, 4]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_costs_seven_validators_as_many_messages_as_in_the_paper() {
    check_payment_cost(7, [1, 6, 36, 42, 7]).await;
}

/// A validator that lost its store follows the chain, but does not vote until every height that it
/// may have voted on is decided. Otherwise it could contradict its earlier votes.
#[tokio::test(flavor = "multi_thread")]
async fn a_validator_that_lost_its_store_votes_again_only_after_the_heights_of_its_old_votes() {
    let mut net = Net::up(5, |settings| configure_validators(settings, &["lying-donor"])).await;
    for _ in 0..3 {
        pay_and_wait(&net, "alice", 1).await;
    }
    let lost_at = net.wait_same_tip(3).await.height;
    let data = net.network.dir().join("peer3/data");
    assert!(
        !data.join("identity.unused").exists(),
        "the validator must have marked its key as used"
    );
    net.network
        .stop(&[NodeId(2)], std::time::Duration::from_secs(10))
        .await
        .expect("the peer stops");
    std::fs::remove_file(data.join("store.redb")).expect("the peer has a store");
    net.start(&[2]).await;
    pay_and_wait(&net, "alice", 1).await;
    assert!(
        net.wait_same_tip(lost_at.0 + 1).await.height > lost_at,
        "the validator must follow the chain"
    );
    let url = format!("http://{}", net.api_address(2));
    let votes = async || metric(&url, "synod_messages_sent_total", "kind=\"prepare\"").await;
    assert_eq!(votes().await, 0.0, "the validator must not vote yet");
    wait("the validator to vote again", async || {
        pay_and_wait(&net, "alice", 1).await;
        votes().await > 0.0
    })
    .await;
    let back_at = net.status(2).await.height;
    // 32 is 2 × `PIPELINE_DEPTH_MAX`, the bound that `consensus/src/pbft/recovery.rs` derives.
    assert!(
        back_at.0 >= lost_at.0 + 32,
        "it voted too early: lost its store at {lost_at}, votes at {back_at}"
    );
    assert_eq!(net.status(2).await.violation, None);
}
