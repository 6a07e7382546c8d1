//! What a [`Study`](super::Study) needs to know about a strategy. Each strategy's file has one
//! [`Model`].

use std::sync::atomic::AtomicBool;

use synod_consensus::engine::Makers;

use super::case::{Case, Parameter};
use super::depth::ReorgDepth;
use super::findings::Findings;
use super::grid::Axis;
use super::tally::Tally;
use super::{
    depth, double_spend, grinding, long_range, optimal_selfish, pre_mining, selfish, stake,
    strategy, validators,
};

/// A strategy that real replicas play many times.
#[derive(Debug)]
pub struct Model {
    /// The strategy's name.
    pub name: &'static str,
    /// What the attacker does, and where the expected values come from.
    pub about: &'static str,
    /// Who makes the blocks of the attacked chain.
    pub makers: Makers,
    /// What is compared with theory.
    pub measure: Measure,
    /// The parameters that it reads. Plots have the first on their x-axis.
    pub parameters: &'static [Parameter],
    /// Whether the [depths](Findings::depths) are compared with theory, instead of the measure.
    pub tests_depths: bool,
    /// Whether theory says how many confirmations are safe against this attacker.
    pub has_safe_confirmations: bool,
    /// The axes of its default [`Grid`](super::Grid). The last changes fastest.
    pub(crate) axes: fn() -> Vec<Axis>,
    /// The default number of runs of a case.
    pub(crate) runs: Runs,
    /// The depths of the reorganisations in each case, if theory predicts them.
    pub(crate) depths: Option<Depths>,
    /// What else it measures or calculates.
    pub(crate) figures: &'static [Figure],
    /// Calculates what theory expects of a valid case, and returns how to play it.
    pub(crate) prepare: fn(&Case) -> Prepared,
}

impl Model {
    /// A double spend against a merchant that is cut off from the honest miners.
    pub const ECLIPSE: &Self = &strategy::ECLIPSE;
    /// A staker chooses among blocks to win later draws.
    pub const GRINDING: &Self = &grinding::MODEL;
    /// Keys that have sold their stake sign another history.
    pub const LONG_RANGE: &Self = &long_range::MODEL;
    /// A double spend with a secret branch of work.
    pub const MAJORITY: &Self = &double_spend::MODEL;
    /// A miner withholds blocks by the best policy.
    pub const OPTIMAL_SELFISH_MINING: &Self = &optimal_selfish::MODEL;
    /// A higher fee replaces the payment at some miners.
    pub const OUTBID: &Self = &strategy::OUTBID;
    /// Two sides mine apart, and one loses its blocks.
    pub const PARTITION: &Self = &depth::MODEL;
    /// A double spend with a secret branch that was begun long before.
    pub const PRE_MINING: &Self = &pre_mining::MODEL;
    /// Two conflicting transactions race.
    pub const RACE: &Self = &strategy::RACE;
    /// A miner withholds blocks by Eyal and Sirer's algorithm.
    pub const SELFISH_MINING: &Self = &selfish::MODEL;
    /// A double spend with a secret branch of stake.
    pub const STAKE: &Self = &stake::MODEL;
    /// The default double spend against an engine with validators.
    pub const VALIDATORS: &Self = &validators::MODEL;
    /// A double spend with blocks that only the merchant sees.
    pub const VECTOR76: &Self = &strategy::VECTOR76;

    /// Whether its findings have [depths](Findings::depths).
    pub const fn has_depths(&self) -> bool {
        self.depths.is_some()
    }
}

type Depths = fn(&Findings) -> Vec<Vec<ReorgDepth>>;

/// The number of runs of a case.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Runs {
    /// As many as a test needs, within these bounds.
    Between(u64, u64),
    Exactly(u64),
}

/// What a model compares with theory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    /// The share of the runs in which the attacker succeeds.
    Success,
    /// The attacker's share of the main chain's blocks.
    Revenue,
    /// The same, if theory only gives an upper bound.
    BoundedRevenue,
}

impl Measure {
    /// Its name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::BoundedRevenue | Self::Revenue => "revenue",
            Self::Success => "success",
        }
    }
}

/// A figure's name in reports, and its value if a case has one.
pub(crate) type Figure = (&'static str, fn(&Case, &Tally) -> Option<f64>);

/// The mean number of blocks that the attacker finds in a run.
pub(crate) const ATTACKER_BLOCKS: Figure =
    ("attacker_blocks", |_, tally| Some(tally.mean(tally.attacker_blocks)));

/// The mean number of those that earn no reward.
pub(crate) const FORFEITED_BLOCKS: Figure =
    ("forfeited_blocks", |_, tally| Some(tally.mean(tally.attacker_blocks_lost)));

/// A case that is ready to be played.
pub(crate) struct Prepared {
    /// The measure by theory, if it has a value for this case.
    pub(crate) expected: Option<f64>,
    pub(crate) play: Box<Play>,
}

/// Plays one run. Returns `None` if it was cut short.
type Play = dyn Fn(Run<'_>) -> Option<Tally> + Sync;

impl Prepared {
    pub(crate) fn new(
        expected: Option<f64>,
        play: impl Fn(Run<'_>) -> Option<Tally> + Sync + 'static,
    ) -> Self {
        Self { expected, play: Box::new(play) }
    }
}

/// Names one run of a case.
#[derive(Clone, Copy)]
pub(crate) struct Run<'a> {
    /// The study's seed. A model derives the run's own from it, from `number` and from the case, so
    /// that a case does not depend on the others.
    pub(crate) seed: u64,
    pub(crate) number: u64,
    /// Set when the study is stopped. Long runs look at it.
    pub(crate) is_over: &'a AtomicBool,
}
