//! Gossip on trees takes one message for each node but the first, under every kind of engine.

use synod_machine::Time;
use synod_scenario::measure::{MeasureParams, Measured, measure};
use synod_scenario::{ScenarioPlan, Watch};

use crate::plan;

const PEERS: u32 = 60;
const TREES: [&str; 3] = ["kind = 'chord'", "kind = 'kadcast', beta = 1", "kind = 'plumtree'"];
const WORK: &str = "chain.block-time = '20 s'\nmining.miners = ['0-3']";
const VOTES: &str = "chain.engine = { kind = 'pbft', validators = 4 }
    load = { rate = 0.1, arrivals = 'constant', from = '5 s' }
    places = [{ name = 'validators', peers = ['0-3'], complete = true }]";

fn network(gossip: &str, fields: &str) -> ScenarioPlan {
    plan(&format!(
        "peers = {PEERS}\ntopology = {{ kind = 'random-regular', degree = 6 }}\n\
         gossip = {{ {gossip} }}\nstop.time = '400 s'\n{fields}"
    ))
}

/// Measures from when the tables and the tree stand.
fn measured(plan: ScenarioPlan) -> Measured {
    let [from, until] = [102, 398].map(Time::from_secs);
    let params = MeasureParams::between(from, until);
    let run = measure(plan, &params, |_| Watch::GoOn).unwrap_or_else(|broken| panic!("{broken}"));
    run.expect("nothing stops the run").0
}

fn sent(measured: &Measured, kind: &str) -> u64 {
    measured.sent.get(kind).map_or(0, |count| count.messages)
}

#[test]
fn a_block_takes_one_message_for_each_other_peer_and_nobody_downloads_it() {
    for gossip in TREES {
        for engine in [WORK, VOTES] {
            let measured = measured(network(gossip, engine));
            let blocks = measured.figures["blocks_found"] as u64;
            assert!(blocks >= 10, "{blocks}");
            assert_eq!(
                (sent(&measured, "push_block"), sent(&measured, "block")),
                (blocks * u64::from(PEERS - 1), 0),
                "{gossip}, {engine}"
            );
        }
    }
}

#[test]
fn a_payment_takes_one_message_for_each_other_peer() {
    for gossip in TREES {
        let load = "load = { rate = 0.1, arrivals = 'constant', from = '5 s' }";
        let measured = measured(network(gossip, &format!("{WORK}\n{load}")));
        assert_eq!(sent(&measured, "push_payment"), 30 * u64::from(PEERS - 1), "{gossip}");
    }
}

/// No path along fingers has more than log2 N hops, except with small probability, and a hop takes
/// 90 ms at most.
#[test]
fn chord_reaches_all_peers_in_logarithmic_time() {
    let delay = measured(network(TREES[0], WORK)).figures["block_delay_p99"];
    assert!(delay < libm::log2(f64::from(PEERS)) * 0.09, "{delay} s");
}

#[test]
fn a_block_reaches_the_followers_of_its_rival_as_fast_as_the_others() {
    let figures = measured(plan(
        "peers = 8\ntopology.kind = 'complete'\ngossip.kind = 'flood'\nstop.time = '400 s'
        chain.block-time = '500 ms'",
    ))
    .figures;
    assert!(figures["stale_rate"] > 0.03, "{figures:?}");
    assert!(figures["block_delay_p50"] < figures["block_delay_p99"], "{figures:?}");
    assert!(figures["block_delay_max"] < 0.09, "{figures:?}");
}

#[test]
fn light_peers_pass_a_broadcast_on() {
    for gossip in &TREES[..2] {
        let measured = measured(network(gossip, &format!("light = ['40-49']\n{WORK}")));
        assert_eq!(measured.figures["gossip_reach"], 1.0, "{gossip}");
    }
}

#[test]
fn silent_peers_cut_off_subtrees_unless_the_gossip_has_other_paths() {
    let silent = "actions = [{ at = '90 s', do = 'turn', peers = ['42-59'], behaviour = 'hoard' }]";
    let reach =
        |gossip| measured(network(gossip, &format!("{WORK}\n{silent}"))).figures["gossip_reach"];
    let [chord, kadcast, plumtree] = [TREES[0], "kind = 'kadcast', beta = 3", TREES[2]].map(reach);
    assert!(chord < 0.8 && kadcast > 0.9 && plumtree > chord, "{chord}, {kadcast}, {plumtree}");
}
