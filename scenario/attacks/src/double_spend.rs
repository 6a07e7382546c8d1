//! Simulates double spends for combinations of the attacker's share of the hash power, the
//! merchant's number of confirmations and the delay of honest blocks. Each run is a race between
//! real replicas ([`crate::private_mining`]), and the success rate is compared with [theory].
//!
//! The seed of a run is derived from the grid's seed, the cell's share and confirmations, and the
//! run's index. The results of a cell therefore depend neither on the rest of the grid nor on the
//! number of threads, and a larger sample begins with the runs of a smaller one. Cells that differ
//! only in the delay use the same block times, so their results differ only because of the delay.

use std::collections::BTreeMap;

use synod_consensus::engine::Makers;
use synod_machine::Rng;
use synod_scenario::theory::{self, BEHIND_MAX, Wait};

use super::SIGNIFICANCE;
use super::case::{Case, Parameter};
use super::delay::{self, DelayedOutcome};
use super::depth::{EXPECTED_MIN, ReorgDepth};
use super::grid::Axis;
use super::model::{ATTACKER_BLOCKS, FORFEITED_BLOCKS, Measure, Model, Prepared, Run, Runs};
use super::tally::{SUCCESSES_MIN, Tally};
use crate::private_mining::DuelSetup;

pub(crate) static MODEL: Model = Model {
    name: "majority",
    about: "The attacker mines a secret branch, and publishes it when it is longer. THEORY is \
            Rosenfeld's model for this attacker, who may give up. NAKAMOTO has honest blocks at \
            fixed times, which understates the risk after many confirmations. It and ROSENFELD \
            assume one block in hand, and an attacker that never gives up.",
    makers: Makers::Miners,
    measure: Measure::Success,
    parameters: &[
        Parameter::CONFIRMATIONS.within(1.0, BLOCKS_MAX as f64),
        Parameter::SHARE,
        Parameter::DELAY.within(0.0, DELAY_MAX),
        Parameter::IN_HAND.within(0.0, BLOCKS_MAX as f64),
        Parameter::GIVE_UP.within(1.0, BEHIND_MAX as f64),
        Parameter::WAIT,
    ],
    figures: &[
        ("rosenfeld", |case, _| Some(theory::rosenfeld(case.share, case.confirmations))),
        ("nakamoto", |case, _| Some(theory::nakamoto(case.share, case.confirmations))),
        ATTACKER_BLOCKS,
        FORFEITED_BLOCKS,
    ],
    axes: || {
        vec![
            // Nakamoto 2008, section 11, has 0.1 and 0.3; Rosenfeld 2014, table 1, continues to one
            // half.
            Axis::Share(vec![0.1, 0.2, 0.3, 0.4]),
            Axis::Confirmations((1..=6).collect()),
            // As in both papers.
            Axis::Delay(vec![0.0]),
            Axis::InHand(vec![Case::default().in_hand]),
            Axis::Wait(vec![Wait::Raced]),
            Axis::GiveUp(vec![Case::default().give_up]),
        ]
    },
    runs: Runs::Between(2_000, 50_000),
    depths: Some(|found| {
        found.cells.iter().map(|cell| depths(&cell.case, cell.runs, &cell.tally.depths)).collect()
    }),
    has_safe_confirmations: true,
    tests_depths: false,
    prepare,
};

fn prepare(&case: &Case) -> Prepared {
    let setup = DuelSetup::new();
    let params = case.duel();
    let expected = if case.delay > 0.0 {
        theory::success_with_delay(&params, case.delay)
    } else {
        theory::success(&params)
    };
    Prepared::new(Some(expected), move |run| {
        let seed = seed_of(&case, run, "double-spend");
        let DelayedOutcome { outcome, stale } = if case.delay > 0.0 {
            delay::run_double_spend(&setup, seed, &params, case.delay)
        } else {
            DelayedOutcome { outcome: setup.run(seed, &params), stale: 0 }
        };
        Some(Tally {
            honest_blocks: outcome.honest,
            honest_blocks_stale: stale,
            ..Tally::of_race(outcome.is_reversed.then_some(outcome.depth), outcome.attacker)
        })
    })
}

/// How often the merchant's replica disconnected at least d blocks, for each d from the number of
/// confirmations. The joint intervals hold for the depths of this case. Theory predicts none with a
/// delay.
fn depths(case: &Case, runs: u64, counts: &BTreeMap<u64, u64>) -> Vec<ReorgDepth> {
    if case.delay > 0.0 {
        return Vec::new();
    }
    let expected = theory::depths(&case.duel(), EXPECTED_MIN);
    let is_tested = |expected: f64| expected * runs as f64 >= SUCCESSES_MIN;
    let tests = expected.iter().filter(|expected| is_tested(**expected)).count();
    let joint_significance = SIGNIFICANCE / tests.max(1) as f64;
    let depths = (case.confirmations..).zip(expected).map(|(depth, expected)| ReorgDepth {
        is_untested: !is_tested(expected),
        ..ReorgDepth::new(depth, counts, runs, expected, joint_significance)
    });
    depths.collect()
}

/// Derives the seed of a run from the study's seed, 20 bits of share, 10 bits of confirmations and
/// 34 bits of the run's number.
pub(crate) fn seed_of(case: &Case, run: Run<'_>, strategy: &'static str) -> u64 {
    assert!(run.number < 1 << 34, "a run's number must fit in 34 bits");
    let name = case.attacker() << 44 | case.confirmations << 34 | run.number;
    Rng::new(run.seed, name, strategy).next_u64()
}

/// The maximum number of confirmations and of blocks mined in advance.
pub const BLOCKS_MAX: u64 = 1_000;
/// The maximum delay: one block time.
pub const DELAY_MAX: f64 = 1.0;
