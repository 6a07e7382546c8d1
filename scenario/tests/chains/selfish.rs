//! Selfish mining by a whole node: the revenue of a pool in a network with delays, compared with
//! equation 8 of Eyal and Sirer 2014.
//!
//! `synod_attacks::selfish` sets γ directly and simulates replicas only. Here γ results
//! from the network: one node mines selfishly, and its blocks win ties at the nodes that receive
//! them first. Seeds are 0, 1, 2, … and were not selected by result.

use synod_machine::{PeerId, Time};
use synod_scenario::stats::ratio;
use synod_scenario::theory::selfish_revenue;
use synod_scenario::{Ended, Found, Scenario, Watch};

/// The probability that a confidence interval does not contain the true revenue.
const SIGNIFICANCE: f64 = 0.001;
/// The number of runs of each network. They are enough to distinguish γ = 0 from [`GAMMA_OTHER`].
const RUNS: u64 = 96;
/// A value of γ that the test must distinguish from 0. γ is the fraction of the other miners that
/// mine on the pool's block in a tie.
const GAMMA_OTHER: f64 = 0.3;
/// The pool is selfish for this long. 600 blocks are found in that time on average.
const SELFISH_HOURS: u64 = 100;

/// A scenario with a pool, which has `share` per cent of the hash power, and eight other miners.
fn network(gossip: &str, share: u64) -> String {
    // In eightieths of a per cent, so that the rest can be divided by eight.
    let shares: Vec<u64> = std::iter::once(share * 80).chain([(100 - share) * 10; 8]).collect();
    format!(
        "name = \"selfish\"\npeers = 9\nchecks = [\"oracles\"]\n[chain]\nblock-time = \"10 \
         min\"\n[mining]\npower = {{ kind = \"listed\", shares = {shares:?} }}\n[topology]\nkind \
         = \"complete\"\n[links]\ndelay = \"50 ms\"\n[gossip]\nkind = \
         \"{gossip}\"\n[[actions]]\ndo = \"turn\"\nat = \"0 s\"\npeers = [0]\nbehaviour = \
         \"selfish\"\n[[actions]]\ndo = \"heal\"\nat = \"{SELFISH_HOURS} h\"\n[stop]\ntime = \"{} \
         h\"\n",
        SELFISH_HOURS + 48
    )
}

fn run(text: &str, seed: u64) -> Ended {
    let scenario = Scenario::parse(text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let plan = scenario
        .draw(seed, |_| panic!("the scenario refers to no files"))
        .expect("the scenario is valid");
    synod_scenario::run(plan, None, |_| Watch::GoOn)
        .unwrap_or_else(|broken| panic!("seed {seed}: {broken}"))
}

/// Of the main-chain blocks that were found while the pool was selfish, the number of the pool's
/// blocks, and the number of all.
fn main_chain_blocks(ended: &Ended) -> (f64, f64) {
    let observed = ended.world.experiment().observed();
    let is_in_window = |block: &&&Found| {
        block.parent.is_some() && block.at < Time::from_secs(SELFISH_HOURS * 3_600)
    };
    let chain = observed.main_chain();
    let own = chain.iter().filter(is_in_window).filter(|block| block.by == PeerId(0)).count();
    (own as f64, chain.iter().filter(is_in_window).count() as f64)
}

#[test]
fn a_selfish_peer_earns_what_equation_8_says_for_gamma_0() {
    // Each miner sends its blocks directly to all others, even over a mesh. They arrive before the
    // pool's competing blocks, so γ is 0.
    for (gossip, share) in [("flood", 40), ("flood", 30), ("mesh", 40)] {
        let runs: Vec<(f64, f64)> =
            (0..RUNS).map(|seed| main_chain_blocks(&run(&network(gossip, share), seed))).collect();
        let (own, all) = runs.iter().fold((0.0, 0.0), |sum, run| (sum.0 + run.0, sum.1 + run.1));
        let interval = ratio(&runs, SIGNIFICANCE);
        let alpha = share as f64 / 100.0;
        println!("{gossip}, α = {alpha}: {own} of {all}, {:.4} in {interval:?}", own / all);
        let expected = selfish_revenue(alpha, 0.0);
        let other = selfish_revenue(alpha, GAMMA_OTHER);
        assert!(
            interval.contains(expected),
            "{gossip}, α = {alpha}: {expected} is not in {interval:?}"
        );
        assert!(
            interval.high < other,
            "{gossip}, α = {alpha}: {interval:?} does not exclude γ = {GAMMA_OTHER}"
        );
    }
}
