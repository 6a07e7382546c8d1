//! Bundles give the figures of single transactions, under every engine with validators.

use std::collections::BTreeMap;
use std::path::Path;

use synod_consensus::engine::{self, About, Time};
use synod_scenario::log::{Bound, Saturation};
use synod_scenario::{Scenario, Trial};

use crate::{figures, plan};

/// Four peers in four regions, with the load from the third second on.
fn run(about: &About, seconds: u64, load: &str, fields: &str) -> BTreeMap<&'static str, f64> {
    let text = format!(
        "name = 'bundles'
        peers = 4
        confirmations = 1
        topology.kind = 'complete'
        links.regions = 'aws'
        links.locations = ['us-east-1', 'eu-north-1', 'ap-southeast-2', 'us-west-1']
        chain.block-bytes-max = 4000000
        stop.time = '{} s'
        load = {{ transaction-bytes = 512, until = '{seconds} s', {load} }}
        {fields}
        [chain.engine]
        kind = '{}'
        validators = 4",
        seconds + 10,
        about.name
    );
    let plan = Scenario::parse(&text).and_then(|scenario| scenario.draw_in(1, Path::new(".")));
    figures(plan.unwrap_or_else(|error| panic!("{error}")), 4, seconds)
}

fn find(name: &str) -> &'static About {
    synod_engines::register_all();
    engine::find(name).expect("one of ours")
}

/// Asserts that bundles of `size` change these figures by at most 5 %.
fn assert_alike(about: &About, seconds: u64, rate: u32, size: u32, fields: &str, names: &[&str]) {
    let with = |size| {
        let load = format!("rate = {rate}.0, arrivals = 'constant', bundle = {size}");
        run(about, seconds, &load, fields)
    };
    let (single, bundled) = (with(1), with(size));
    for name in names {
        assert!(
            (bundled[name] / single[name] - 1.0).abs() < 0.05,
            "{}: {name} is {} with bundles, and {} without",
            about.name,
            bundled[name],
            single[name]
        );
    }
}

const FIGURES: [&str; 3] = ["latency_mean", "payments_per_second", "bytes_per_payment"];

#[test]
fn bundles_of_20_give_the_latency_throughput_and_bytes_of_single_transactions() {
    synod_engines::register_all();
    // `lab/experiment/bundles.toml` also has the engines whose blocks come at random.
    for about in engine::all().filter(|about| about.is_final()) {
        assert_alike(about, 24, 2_000, 20, "", &FIGURES);
    }
}

#[test]
fn bundles_cost_links_and_processors_as_much_as_their_transactions() {
    let names = [FIGURES.as_slice(), &["messages_per_payment", "cpu_seconds_per_payment"]].concat();
    assert_alike(find("raft"), 8, 400, 4, "links.upload = '20 Mbit/s'", &names);
}

#[test]
fn the_payments_in_a_message_are_weighed_after_it_was_encoded_and_decoded() {
    let bytes = |fields| run(find("jolteon"), 6, "rate = 5000.0, bundle = 100", fields);
    let shared = bytes("")["bytes_per_payment"];
    // A batch can be sent before the window, and committed within it.
    assert!((2.9 * 512.0..3.2 * 512.0).contains(&shared), "each goes to three peers: {shared}");
    assert_eq!(bytes("codec = true")["bytes_per_payment"], shared);
}

#[test]
fn a_proposal_holds_as_many_transactions_in_bundles_as_without() {
    let full = run(find("pbft"), 6, "rate = 40000.0, bundle = 250", "");
    assert_eq!(full["payments_per_block"], 1_000.0, "that is `batch-max`");
}

#[test]
fn open_batches_limit_long_payments_and_the_report_says_so_but_not_bundles_of_the_same_size() {
    let bounds = |load: &str| {
        let fields = format!("links.delay = '200 ms'\n{load}");
        let mut world = Trial::world(plan("bullshark", 4, 5, &fields));
        world.run(Time::from_secs(5), u64::MAX);
        Saturation::so_far(&world).bounds
    };
    assert_eq!(bounds("load.rate = 40.0\nload.outputs = 2000"), [Bound::Batches]);
    assert_eq!(bounds("load.rate = 15000.0\nload.bundle = 250"), []);
}
