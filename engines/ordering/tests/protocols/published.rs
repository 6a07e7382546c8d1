//! Results of the protocols' authors, with nothing fitted. docs/concepts/accuracy.md has the
//! sources.

use crate::{figures, outcome, plan};

const FIVE_REGIONS: &str = "links.regions = 'aws'
    links.locations = ['us-east-1', 'eu-north-1', 'ap-southeast-2', 'us-west-1', 'ap-northeast-1']";
const SIX_REGIONS: &str = "links.regions = 'aws'
    links.locations = [
        'us-east-1', 'us-east-2', 'eu-central-1', 'eu-west-2', 'eu-west-3', 'ap-northeast-1'
    ]";

fn assert_mysticeti_takes(published: f64, peers: u32, absent: &str) {
    let fields = format!("{SIX_REGIONS}\nload.rate = 100.0\nabsent = [{absent}]");
    let mean = figures(plan("mysticeti", peers, 12, &fields), 4, 10)["client_latency_mean"];
    println!("mysticeti, {peers}: {mean:.3} s");
    assert!((mean / published - 1.0).abs() < 0.15, "{mean}");
}

#[test]
fn mysticeti_is_as_fast_as_on_aws_with_two_of_ten_crashed() {
    assert_mysticeti_takes(0.299, 10, "0, 1");
}

#[test]
fn mysticeti_is_as_fast_as_on_aws_with_49_validators() {
    assert_mysticeti_takes(0.339, 49, "");
}

#[test]
fn jolteon_is_faster_than_bullshark_unless_leaders_have_crashed() {
    let latencies = |absent: &str, seconds: u64| {
        let fields = format!(
            "{FIVE_REGIONS}\nload.rate = 5.0\nchain.engine.timeout-ms = 5000\nabsent = [{absent}]"
        );
        ["jolteon", "bullshark"].map(|name| {
            let figures = figures(plan(name, 10, seconds, &fields), 4, seconds / 2);
            println!("{name} without [{absent}]: {:.2} s", figures["client_latency_mean"]);
            assert!(figures["unconfirmed_share"] < 0.01, "{name}");
            figures["client_latency_mean"]
        })
    };
    let [jolteon, bullshark] = latencies("", 24);
    assert!(jolteon < bullshark);
    let [jolteon, bullshark] = latencies("1, 4, 7", 160);
    assert!(jolteon > 2.0 * bullshark);
}

#[test]
fn the_forking_attack_slows_the_growth_of_hotstuffs_chain_as_published() {
    for (faulty, published) in [(2, 0.873), (6, 0.658), (10, 0.476)] {
        let growth =
            growth_under_forks("hotstuff", 32, faulty, 42, "chain.engine.leaders = 'random'");
        assert!((growth - published).abs() < 0.03, "{faulty}: {growth}");
    }
}

#[test]
fn a_forker_costs_hotstuff_honest_blocks() {
    assert!(growth_under_forks("hotstuff", 4, 1, 6, "") < 0.8);
}

#[test]
fn a_forker_costs_jolteon_and_simplex_its_own_round_and_no_other_block() {
    for name in ["jolteon", "simplex"] {
        let growth = growth_under_forks(name, 4, 1, 60, "");
        // After an idle moment, Simplex's last block is final, and the forker builds on it.
        assert!((0.7..0.85).contains(&growth), "{name}: {growth}");
    }
}

/// The committed blocks for each round.
fn growth_under_forks(name: &str, peers: u32, faulty: u32, seconds: u64, fields: &str) -> f64 {
    let forkers = Vec::from_iter(0..faulty);
    let fields = format!(
        "links.delay = '10 ms'
        load.rate = 20.0
        adversaries = [{{ peers = {forkers:?}, behaviour = 'forker' }}]
        {fields}"
    );
    let counts = outcome(plan(name, peers, seconds, &fields)).engine_events;
    let growth = counts["commits"] as f64 / counts["rounds"] as f64;
    println!("{name}, {faulty} of {peers} fork: {growth:.3}");
    growth
}
