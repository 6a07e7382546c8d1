//! Simulates selfish mining (Eyal and Sirer 2014). A pool with the share α of the hash power
//! follows Algorithm 1 ([`SelfishMining`](synod_consensus::adversary::SelfishMining)), honest
//! miners have the rest, and the simulation measures which share of the main chain's rewards each
//! side earns.
//!
//! Real replicas build, seal, verify, connect and disconnect the blocks, and rewards are read from
//! the coinbases of the main chain. The order in which replicas receive blocks determines γ, so the
//! simulation delivers the blocks directly, without a simulated network.
//!
//! **Ties and γ.** Of two branches with equal work, a replica stays on the one that it received
//! first. In the paper, honest miners are many and small, and the share γ of their power receives
//! the pool's block before the competing honest block. Two replicas, `near` and `far`, represent
//! the honest power. When the pool answers an honest block with its own, `near` receives the pool's
//! block first and `far` receives the honest block first. In the tie that follows, `near` therefore
//! mines on the pool's block and `far` on the honest block. The next honest block comes from `near`
//! with the probability γ, otherwise from `far`. While both have the same tip, `far` mines all
//! honest blocks. If the pool leads by two or more blocks, it does not matter which replica mines,
//! because all honest blocks are lost.
//!
//! A run ends when the given number of blocks has been found and all replicas are on one chain.
//! From then on, the process does not depend on its past (a renewal point). By Wald's equation, the
//! expected number of the pool's blocks divided by the expected length of the main chain is
//! therefore exactly the pool's long-term share. The confidence interval is that of a ratio of
//! means over independent runs.

mod pool;

use synod_consensus::engine::Makers;
use synod_machine::{PeerId, Rng};
use synod_scenario::keys::unspendable_reward_address;
use synod_scenario::stats::Counts;
use synod_scenario::theory::{selfish_revenue, selfish_threshold};

use super::case::{Case, PARTS, Parameter, parts};
use super::grid::Axis;
use super::model::{Figure, Measure, Model, Prepared, Run, Runs};
use super::tally::Tally;
use crate::direct_replica::{DirectReplica, chain};

pub(crate) static MODEL: Model = Model {
    name: "eyal-sirer",
    about: "The pool follows Algorithm 1 of Eyal and Sirer 2014, and THEORY is their equation 8. \
            In a tie, the share GAMMA of the honest miners joins it. It earns more than its SHARE \
            of the hash rate from the THRESHOLD on.",
    makers: Makers::Miners,
    measure: Measure::Revenue,
    parameters: &[
        Parameter::ALPHA.within(0.0, ALPHA_MAX),
        Parameter::GAMMA,
        Parameter::BLOCKS.within(1.0, BLOCKS_MAX as f64),
    ],
    figures: &[MAIN_BLOCKS, ("threshold", |case, _| Some(selfish_threshold(case.gamma)))],
    axes,
    runs: RUNS,
    depths: None,
    tests_depths: false,
    has_safe_confirmations: false,
    prepare: |&case| {
        let chain = chain("selfish");
        let expected = selfish_revenue(case.rounded_share(), rounded_gamma(&case));
        Prepared::new(Some(expected), move |run| {
            pool::mine(&chain, &case, seed_of(&case, run), run.is_over)
        })
    },
};

/// Eyal and Sirer 2014, figure 2, covers 0 to one half, with γ = 0, 0.5 and 1.
pub(crate) fn axes() -> Vec<Axis> {
    vec![
        Axis::Gamma(vec![0.0, 0.5, 1.0]),
        Axis::Share(vec![0.1, 0.2, 0.25, 0.3, 1.0 / 3.0, 0.4, 0.45]),
        Axis::Blocks(vec![Case::default().blocks]),
    ]
}

pub(crate) const RUNS: Runs = Runs::Exactly(20);

/// The number of blocks in the main chains of all runs.
pub(crate) const MAIN_BLOCKS: Figure = ("main_blocks", |_, tally| Some(main_blocks(tally) as f64));

pub(crate) const POOL: PeerId = PeerId(0);

pub(crate) fn main_blocks(tally: &Tally) -> u64 {
    tally.chains.iter().map(|chain| chain.trials()).sum()
}

/// Completes the tally of a run by whom the blocks of an honest replica's chain pay.
pub(crate) fn with_rewards(tally: Tally, honest: &DirectReplica) -> Tally {
    let pool = unspendable_reward_address(POOL.0);
    let paid = honest.miners().filter(|miner| *miner == pool).count() as u64;
    Tally { attacker_blocks_paid: paid, chains: vec![Counts::new(paid, honest.height())], ..tally }
}

/// Derives the seed of a run from the study's seed, 20 bits of α, 20 bits of γ and 24 bits of the
/// run's number.
pub(crate) fn seed_of(case: &Case, run: Run<'_>) -> u64 {
    assert!(run.number < 1 << 24, "a run's number must fit in 24 bits");
    let name = case.attacker() << 44 | parts(case.gamma) << 24 | run.number;
    Rng::new(run.seed, name, "selfish").next_u64()
}

pub(crate) fn rounded_gamma(case: &Case) -> f64 {
    parts(case.gamma) as f64 / PARTS as f64
}

/// The maximum of α. With one half or more, the pool's lead would grow without bound.
pub(crate) const ALPHA_MAX: f64 = 0.49;
/// The maximum number of blocks per run.
pub const BLOCKS_MAX: u64 = 20_000;
/// The maximum number of runs per cell.
pub const RUNS_MAX: u64 = 1_000_000;

/// The number of ties, which are two competing branches of one block each, by the block that ended
/// them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ties {
    /// Ended by an honest block on the honest branch.
    pub(crate) others_on_others: u64,
    /// Ended by an honest block on the pool's branch. Theory expects the fraction γ of all ties
    /// that an honest block ended.
    pub(crate) others_on_pool: u64,
    /// Ended by a block of the pool.
    pub(crate) pool: u64,
}
