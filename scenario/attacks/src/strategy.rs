//! Simulates double spends that exploit the merchant's position in the network: an eclipse, a race
//! of two conflicting transactions, and blocks that are shown to the merchant alone (Vector76).
//! Real replicas take part, and success rates are compared with the [theory] of the same attack.
//! Attacks that use only hash power are in [`double_spend`](super::double_spend).
//!
//! The seed of a run is derived from the grid's seed and strategy, the cell's shares and
//! confirmations, and the number of the run. The results of a cell therefore depend neither on the
//! rest of the grid nor on the number of threads, and a larger sample begins with the runs of a
//! smaller one. Cells that differ only in the duration or the delay use the same block times.

mod eclipse;
mod outbid;
mod race;
mod vector76;

use synod_machine::Rng;
use synod_scenario::theory;

pub(crate) use self::eclipse::MODEL as ECLIPSE;
pub(crate) use self::outbid::MODEL as OUTBID;
pub(crate) use self::race::MODEL as RACE;
pub(crate) use self::vector76::MODEL as VECTOR76;
use super::case::{Case, PARTS, Parameter, parts};
use super::model::{ATTACKER_BLOCKS, Figure, Prepared, Runs};
use super::tally::Tally;
use crate::private_mining::DuelSetup;

/// The maximum number of confirmations.
pub const BLOCKS_MAX: u64 = 1_000;
/// The maximum duration of an eclipse, in block times. With ten-minute blocks, this is about three
/// and a half days.
pub const SPAN_MAX: f64 = 500.0;
/// The maximum delay: one block time.
pub const DELAY_MAX: f64 = 1.0;

const RUNS: Runs = Runs::Between(2_000, 50_000);
const SHARES: [f64; 3] = [0.1, 0.2, 0.3];
/// The merchant's node is one of five equal nodes: `synod up` starts a network of this size.
const MERCHANT_SHARE: f64 = 0.2;

const CONFIRMATIONS: Parameter = Parameter::CONFIRMATIONS.within(0.0, BLOCKS_MAX as f64);

const FIGURES: &[Figure] = &[
    ("delivered", |_, tally| Some(tally.mean(tally.delivered))),
    ("majority_theory", |case, _| Some(theory::rosenfeld(case.share, case.confirmations))),
    ATTACKER_BLOCKS,
];

/// The parameters of one attack. Hash powers are in units of 1 / [`PARTS`].
pub(crate) struct AttackParams {
    attacker: u64,
    /// The honest hash power on the merchant's side.
    pub(crate) merchant: u64,
    /// The other honest hash power.
    pub(crate) others: u64,
    confirmations: u64,
    span: f64,
    delay: f64,
}

impl AttackParams {
    pub(crate) fn of(case: &Case) -> Self {
        Self::new(case.share, case.merchant_share, case.confirmations, case.span, case.delay)
    }

    fn new(share: f64, merchant_share: f64, confirmations: u64, span: f64, delay: f64) -> Self {
        let attacker = parts(share);
        let merchant = ((PARTS - attacker) as f64 * merchant_share).round() as u64;
        Self { attacker, merchant, others: PARTS - attacker - merchant, confirmations, span, delay }
    }

    /// The shares of the total hash power that the attacker and the merchant's side have.
    fn shares(&self) -> (f64, f64) {
        (self.attacker as f64 / PARTS as f64, self.merchant as f64 / PARTS as f64)
    }

    /// Prepares the runs of a strategy. A seed takes 20 bits of each share, 10 of the confirmations
    /// and 34 of the run's number.
    fn prepare(
        self,
        strategy: &'static str,
        expected: Option<f64>,
        play: fn(&DuelSetup, u64, &Self) -> AttackOutcome,
    ) -> Prepared {
        let setup = DuelSetup::new();
        Prepared::new(expected, move |run| {
            let shares = self.attacker << 20 | self.merchant;
            let seed = Rng::new(run.seed, shares, strategy).next_u64();
            let seed = Rng::new(seed, self.confirmations << 34 | run.number, "run").next_u64();
            let outcome = play(&setup, seed, &self);
            let depth = (outcome.is_delivered && outcome.is_undone).then_some(outcome.depth);
            let delivered = u64::from(outcome.is_delivered);
            let attacker_blocks_lost = outcome.attacker_blocks - outcome.attacker_blocks_paid;
            Some(Tally {
                delivered,
                attacker_blocks_lost,
                ..Tally::of_race(depth, outcome.attacker_blocks)
            })
        })
    }
}

/// The result of one attack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct AttackOutcome {
    is_delivered: bool,
    /// Whether the conflicting transaction is confirmed at the merchant's replica in the end.
    is_undone: bool,
    /// The depth of the deepest reorganisation of the merchant's replica, in blocks.
    depth: u64,
    attacker_blocks: u64,
    /// Those on the merchant's chain in the end.
    attacker_blocks_paid: u64,
}
