//! The purposes of messages, their growth with the validators, and aggregate certificates.

use synod_scenario::Watch;
use synod_scenario::measure::{Measured, measure};

use crate::{plan, window};

const BUSY: &str = "links.delay = '50 ms'\nload.rate = 40.0\nload.arrivals = 'constant'";
const AGGREGATE: &str = "chain.certificates = 'aggregate'";

/// Measures from the third second until two seconds before the end.
fn measured(name: &str, peers: u32, seconds: u64, fields: &str) -> Measured {
    let plan = plan(name, peers, seconds, &format!("{BUSY}\n{fields}"));
    let run = measure(plan, &window(3, seconds - 2), |_| Watch::GoOn);
    run.expect("no broken peer").expect("nothing stops the run").0
}

#[test]
fn all_that_a_protocol_sends_is_consensus_and_endorsements_are_apart() {
    let crash = "actions = [{ at = '4 s', do = 'crash', peers = [2] }]";
    for (name, kinds) in [
        ("simplex", &["certificate", "finalize", "notarize", "nullify", "proposal"][..]),
        ("jolteon", &["proposal", "timeout", "vote"]),
        ("hotstuff", &["new_view", "proposal", "vote"]),
    ] {
        let Measured { figures, sent, .. } = measured(name, 7, 16, crash);
        let all: u64 = sent.values().map(|count| count.messages).sum();
        let of = |purpose: &str| {
            let per_payment = figures[format!("{purpose}_messages").as_str()];
            (per_payment / figures["messages_per_payment"] * all as f64).round() as u64
        };
        let own: u64 = kinds.iter().map(|kind| sent[kind].messages).sum();
        assert_eq!(of("consensus"), own, "{name}: {sent:?}");
        assert!(of("endorsement") >= sent["endorsement"].messages, "{name}: {sent:?}");
        let purposes = ["consensus", "endorsement", "payment", "block", "upkeep"];
        assert_eq!(purposes.map(of).iter().sum::<u64>(), all, "{name}");
    }
}

#[test]
fn a_round_of_a_linear_protocol_grows_linearly_and_so_do_its_bytes_with_aggregates() {
    for name in ["jolteon", "hotstuff"] {
        let exponents = |fields| {
            let [small, large] = [8, 32].map(|peers| measured(name, peers, 7, fields).figures);
            ["consensus_messages_per_round", "consensus_bytes_per_round"]
                .map(|metric| libm::log(large[metric] / small[metric]) / libm::log(31.0 / 7.0))
        };
        let [messages, list_bytes] = exponents("");
        let [_, aggregate_bytes] = exponents(AGGREGATE);
        assert!((messages - 1.0).abs() < 0.05, "{name}: {messages}");
        assert!(list_bytes > 1.4, "{name}: {list_bytes}");
        assert!(aggregate_bytes < 1.1, "{name}: {aggregate_bytes}");
    }
}

#[test]
fn an_aggregate_certificate_takes_its_own_time_in_place_of_that_of_its_votes() {
    let latency = |certificates: &str, times: &str| {
        let fields = format!("{certificates}\nprocessor = {{ {times} }}");
        measured("jolteon", 4, 7, &fields).figures["latency_mean"]
    };
    let slow = "verify-aggregate = '20 ms'";
    assert_eq!(latency("", slow), latency("", ""));
    assert!(latency(AGGREGATE, slow) > latency(AGGREGATE, "") + 0.04);
}

/// A follower gets each block with the votes of 7 of the 10 validators.
#[test]
fn the_certificates_of_blocks_are_aggregated_too() {
    let bytes = |fields: &str| {
        let fields = format!("chain.engine.validators = 10\n{fields}");
        let sent = measured("tendermint", 11, 7, &fields).sent;
        let blocks = sent["block"];
        blocks.bytes as f64 / blocks.messages as f64
    };
    let saved = bytes("") - bytes(AGGREGATE);
    assert!((saved - f64::from(1 + 7 * 66 - (96 + 2))).abs() < 0.01, "{saved}");
}
