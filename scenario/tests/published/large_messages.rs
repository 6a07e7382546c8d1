//! Reproduces the latencies of large messages in gossipsub from Vac 2025, "Scaling libp2p GossipSub
//! for Large Messages", scenario 2: nim-libp2p on 1,500 nodes, simulated with Shadow.
//!
//! The set-up is the shipped scenario `large-messages`. The study's messages are 10 s apart, so
//! that each has spread before the next. Ours are blocks, which come at random and far more seldom.
//! Our mesh has no `IDONTWANT`, and our connections lose no packets.

use synod_scenario::{Scenario, Watch, bundled, run};

/// The size of a message in bytes, and the mean time until the last node has it in seconds, as read
/// from the study's figure.
const PUBLISHED: [(u32, f64); 2] = [(200_000, 0.9), (1_000_000, 5.75)];
/// The largest accepted relative difference.
const TOLERANCE: f64 = 0.3;
/// The number of blocks that open the connections' windows, and are not measured.
const WARM_UP_BLOCKS: usize = 2;

#[test]
fn large_messages_reach_the_last_of_1500_peers_about_as_fast_as_in_shadow() {
    println!("\n| bytes | published | ours |\n|---|---|---|");
    let rows = PUBLISHED.map(|(bytes, published)| {
        let ours = mean_seconds_to_last_peer(bytes);
        println!("| {bytes} | {published} s | {ours:.2} s |");
        (published, ours)
    });
    for (published, ours) in rows {
        assert!((ours / published - 1.0).abs() < TOLERANCE, "{ours} s is far from {published} s");
    }
}

fn mean_seconds_to_last_peer(bytes: u32) -> f64 {
    let text = bundled::text("large-messages").expect("the scenario is shipped");
    let mut scenario = Scenario::parse(text).expect("the scenario is valid");
    scenario.chain.block_bytes_min = bytes;
    let plan = scenario.draw(scenario.seed, |_| unreachable!("it refers to no file"));
    let ended = run(plan.expect("the plan is valid"), None, |_| Watch::GoOn)
        .expect("no invariant is violated");
    let chain = ended.world.experiment().observed().main_chain();
    // The chain begins with the genesis.
    let measured = &chain[1 + WARM_UP_BLOCKS..];
    assert_eq!(measured.len(), 10);
    let seconds = measured.iter().map(|block| {
        let [.., at_all_peers] = block.reached_at;
        at_all_peers.expect("every block reaches all peers").since(block.at).as_secs_f64()
    });
    seconds.sum::<f64>() / measured.len() as f64
}
