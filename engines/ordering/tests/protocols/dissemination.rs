//! How transactions reach the validators, and what that costs.

use synod_consensus::engine::Time;
use synod_scenario::Trial;

use crate::{ALL, engine, figures, outcome, plan};

const WAYS: [&str; 3] = ["in-proposal", "batches", "acknowledged"];

/// The messages of a kind that four validators send in ten seconds of 200 transactions each.
fn sent(name: &str, kind: &'static str, fields: &str) -> u64 {
    let fields =
        format!("links.delay = '50 ms'\nload.rate = 200.0\nload.arrivals = 'constant'\n{fields}");
    let mut world = Trial::world(plan(name, 4, 12, &fields));
    world.run(Time::from_secs(12), u64::MAX);
    world.net().counters().traffic.of(kind).sent.messages
}

fn latency(name: &str, rate: f64, fields: &str) -> f64 {
    let fields = format!(
        "links.delay = '50 ms'\nload.rate = {rate:?}\nload.arrivals = 'constant'\n{fields}"
    );
    figures(plan(name, 4, 24, &fields), 3, 15)["client_latency_mean"]
}

/// The share of a load that is decided, with uplinks of 10 Mbit/s and transactions of 512 bytes.
/// A load of 1 is what one uplink can send to all others.
fn carried(name: &str, peers: u32, way: &str, load: f64) -> f64 {
    let rate = load * 10e6 / 8.0 / f64::from(peers - 1) / 512.0;
    let fields = format!(
        "links.delay = '5 ms'
        links.upload = '10 Mbit/s'
        links.transport.kind = 'tcp'
        load.rate = {rate:?}
        load.transaction-bytes = 512
        load.bundle = {}
        chain.engine.timeout-ms = 5000
        chain.engine.dissemination = '{way}'",
        (rate / 100.0).ceil()
    );
    figures(plan(name, peers, 25, &fields), 5, 25)["payments_per_second"] / rate
}

#[test]
fn a_leader_that_carries_the_transactions_is_limited_by_its_uplink() {
    for peers in [4, 10] {
        let [below, above] =
            [0.85, 1.5].map(|load| carried("hotstuff", peers, "in-proposal", load));
        assert!(below > 0.93, "{peers}: {below}");
        assert!(above * 1.5 < 1.15, "{peers}: {above}");
    }
}

#[test]
fn batches_use_nine_tenths_of_every_uplink() {
    for name in ["hotstuff", "jolteon"] {
        let share = carried(name, 10, "batches", 9.0);
        assert!(share > 0.95, "{name}: {share}");
    }
}

#[test]
fn a_batch_leaves_when_its_delay_is_over_or_it_is_full() {
    for name in ["jolteon", "mysticeti"] {
        let each_second = |fields| sent(name, "batch", fields) as f64 / (10.0 * 4.0 * 3.0);
        let by_delay = each_second("chain.engine.batch-delay-ms = 125");
        assert!((by_delay - 8.0).abs() < 0.5, "{name}: {by_delay}");
        let by_size = each_second(
            "load.transaction-bytes = 500
            chain.engine.batch-delay-ms = 5000
            chain.engine.batch-bytes = 2500",
        );
        assert!((by_size - 10.0).abs() < 0.5, "{name}: {by_size}");
    }
}

#[test]
fn an_idle_network_waits_for_no_batch_delay() {
    for name in ALL {
        let [without, with] = [0, 900]
            .map(|delay| latency(name, 0.5, &format!("chain.engine.batch-delay-ms = {delay}")));
        assert!((with - without).abs() < 1e-6, "{name}: {with} and {without}");
    }
}

#[test]
fn acknowledgements_cost_a_round_trip() {
    let [plain, acknowledged] = ["batches", "acknowledged"]
        .map(|way| latency("jolteon", 0.5, &format!("chain.engine.dissemination = '{way}'")));
    assert!((acknowledged - plain - 0.1).abs() < 0.02, "{acknowledged} and {plain}");
}

#[test]
fn a_header_waits_for_its_batches_or_its_delay() {
    for name in ["bullshark", "mysticeti"] {
        let rounds = |fields| sent(name, "vertex", fields) as f64 / (4.0 * 3.0);
        let by_delay = rounds("chain.engine.header-delay-ms = 400");
        assert!((by_delay - 25.0).abs() < 3.0, "{name}: {by_delay}");
        let by_size = rounds("chain.engine.header-batches = 3\nchain.engine.batch-delay-ms = 100");
        assert!((by_size - 33.0).abs() < 3.0, "{name}: {by_size}");
    }
}

#[test]
fn every_protocol_confirms_all_transactions_in_every_way_while_a_validator_is_down() {
    for name in ALL {
        for way in WAYS {
            let fields = format!(
                "links.delay = '20 ms'
                load.rate = 10.0
                load.until = '6 s'
                absent = [1]
                chain.engine.dissemination = '{way}'"
            );
            let payments = outcome(plan(name, 4, 20, &fields)).payments;
            assert!(payments.acknowledged > 20, "{name}, {way}");
            assert_eq!(payments.confirmed, payments.acknowledged, "{name}, {way}");
        }
    }
}

#[test]
fn a_validator_of_a_dag_serves_its_clients_whatever_its_clock_says() {
    for name in ["bullshark", "mysticeti"] {
        for (way, wrong) in WAYS.into_iter().flat_map(|way| [(way, "ahead"), (way, "behind")]) {
            let fields = format!(
                "links.delay = '50 ms'
                load.rate = 10.0
                load.until = '8 s'
                actions = [{{ at = '1 s', do = 'clock', peers = [1], {wrong} = '60 s' }}]
                chain.engine.dissemination = '{way}'"
            );
            let payments = outcome(plan(name, 4, 40, &fields)).payments;
            assert_eq!(payments.confirmed, payments.acknowledged, "{name}, {way}, {wrong}");
        }
    }
}

#[test]
fn the_share_of_a_silent_validator_is_proposed_by_others_in_an_idle_chain() {
    let fields = "links.delay = '20 ms'
        load.rate = 10.0
        load.until = '4 s'
        chain.payments = 'gossip'
        chain.engine.dissemination = 'in-proposal'
        adversaries = [{ peers = [1], behaviour = 'silent' }]";
    let payments = outcome(plan("simplex", 4, 60, fields)).payments;
    assert_eq!(payments.confirmed, payments.acknowledged);
}

#[test]
fn a_stall_makes_no_validator_hand_its_transactions_to_the_others() {
    assert_eq!(sent("jolteon", "request", "absent = [1]\nchain.engine.timeout-ms = 2000"), 0);
}

#[test]
fn a_parameter_without_effect_is_refused() {
    for (name, params, expected) in [
        ("jolteon", "header_delay_ms = 5", "only a DAG has headers"),
        ("bullshark", "dissemination = 'in-proposal'\nbatch_delay_ms = 5", "`in-proposal`"),
        ("bullshark", "header_batches = 2\nheader_delay_ms = 0", "`header_delay_ms` is 0"),
        ("simplex", "batch_bytes = 1000001", "must be 1 to 1000000"),
        ("hotstuff", "leader_rounds = 0", "must be 1 to 1000"),
        ("snowman", "dissemination = 'gossip'", "`acknowledged`"),
    ] {
        let params = toml::from_str(params).expect("a table");
        let error = engine(name).check(&params, 4).expect_err("it is refused").to_string();
        assert!(error.contains(expected), "{name}: {error}");
    }
}
