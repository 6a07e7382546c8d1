//! Reproduces the double-spending probabilities of Nakamoto 2008, "Bitcoin: a peer-to-peer
//! electronic cash system", section 11, and Rosenfeld 2014, "Analysis of hashrate-based double
//! spending", section 5: the probability that an attacker with the share q of the hash power
//! reverses a payment with z confirmations.
//!
//! Rosenfeld lets the attacker mine one block in advance, and Nakamoto counts a tie as a success,
//! which is equivalent. The simulated replicas reorganise only to more work, so the attacker mines
//! one block in advance. In both papers, the attacker never gives up. Here, it gives up when its
//! remaining chance is below a millionth of the published probability, or when it is 40 blocks
//! behind. Everything else is done by real replicas: they build, seal and exchange blocks,
//! reorganise, and confirm or drop both payments.
//!
//! Confidence intervals are Clopper and Pearson's. Cells with fewer than 100 expected successes are
//! not tested.

use synod_attacks::private_mining::DuelSetup;
use synod_scenario::stats::{Interval, probability};
use synod_scenario::theory::{DuelParams, Wait};

use crate::{SIGNIFICANCE, sample_multiplier, show};

/// The attacker's share in per cent, the number of confirmations, the published probability and the
/// number of runs.
type Cell = (u64, u64, f64, u64);

const ROSENFELD: [Cell; 9] = [
    (10, 1, 0.2000, 3_000),
    (10, 3, 0.0171, 8_000),
    (10, 6, 0.000_591, 8_000),
    (20, 1, 0.4000, 3_000),
    (20, 3, 0.1158, 3_000),
    (20, 6, 0.023_31, 6_000),
    (30, 1, 0.6000, 3_000),
    (30, 3, 0.3262, 3_000),
    (30, 6, 0.1564, 6_000),
];
/// The share and the number of confirmations of each cell with fewer than [`SUCCESSES_MIN`]
/// expected successes.
const ROSENFELD_UNTESTED: [(u64, u64); 1] = [(10, 6)];

/// The values at z = 5, 10 and 25 are printed in Nakamoto's paper. The others are calculated with
/// his formula.
const NAKAMOTO: [Cell; 10] = [
    (10, 1, 0.2046, 3_000),
    (10, 3, 0.0132, 9_000),
    (10, 5, 0.000_913_7, 9_000),
    (10, 10, 0.000_001_2, 3_000),
    (30, 1, 0.6277, 3_000),
    (30, 3, 0.3246, 3_000),
    (30, 5, 0.177_352_3, 3_000),
    (30, 6, 0.1321, 6_000),
    (30, 10, 0.041_660_5, 3_000),
    (30, 25, 0.000_613_2, 3_000),
];
/// Like [`ROSENFELD_UNTESTED`].
const NAKAMOTO_UNTESTED: [(u64, u64); 3] = [(10, 5), (10, 10), (30, 25)];

/// The minimum number of expected successes with which a cell is tested.
const SUCCESSES_MIN: f64 = 100.0;
const SEED: u64 = 1;

/// The number of blocks behind at which the attacker's remaining chance is below a millionth of the
/// cell's probability, but at most 40.
fn behind_max(share: u64, published: f64) -> u64 {
    let ratio = share as f64 / (100 - share) as f64;
    (1..40).find(|behind| ratio.powi(*behind as i32) < 1e-6 * published).unwrap_or(40)
}

fn params(share: u64, confirmations: u64, in_hand: u64, wait: Wait, published: f64) -> DuelParams {
    let behind_max = behind_max(share, published);
    DuelParams { honest: 100 - share, attacker: share, confirmations, in_hand, wait, behind_max }
}

/// Returns the number of successful attacks and the confidence interval of their probability. Calls
/// with different `stream` use different seeds.
fn measure(
    setup: &DuelSetup,
    stream: u64,
    params: &DuelParams,
    runs: u64,
    significance: f64,
) -> (u64, Interval) {
    let seed = |run_index: u64| SEED << 56 | stream << 40 | run_index;
    let outcomes = (0..runs).map(|run_index| setup.run(seed(run_index), params));
    let successes = outcomes.filter(|outcome| outcome.is_reversed).count() as u64;
    (successes, probability(successes, runs, significance))
}

/// Simulates and prints a table, compares the tested cells with the published values, and returns
/// their confidence intervals.
fn compare(
    name: &str,
    wait: Wait,
    cells: &[Cell],
    untested: &[(u64, u64)],
) -> Vec<((u64, u64), Interval)> {
    let setup = DuelSetup::new();
    let is_tested = |&(_, _, published, runs): &Cell| {
        published * (runs * sample_multiplier()) as f64 >= SUCCESSES_MIN
    };
    let untested_cells: Vec<_> =
        cells.iter().filter(|cell| !is_tested(cell)).map(|cell| (cell.0, cell.1)).collect();
    if sample_multiplier() == 1 {
        assert_eq!(untested_cells, untested, "the listed cells must be the untested ones");
    }
    let significance = SIGNIFICANCE / (cells.len() - untested_cells.len()) as f64;
    println!(
        "\n{name}\n\n| q | z | published | runs | successes | interval \
         |\n|---|---|---|---|---|---|"
    );
    let mut intervals = Vec::new();
    for (stream, cell) in (wait as u64 * 100..).zip(cells) {
        let &(share, confirmations, published, runs) = cell;
        if !is_tested(cell) {
            println!("| 0.{share} | {confirmations} | {published} | | | untested |");
            continue;
        }
        let params = params(share, confirmations, 1, wait, published);
        let runs = runs * sample_multiplier();
        let (successes, interval) = measure(&setup, stream, &params, runs, significance);
        println!(
            "| 0.{share} | {confirmations} | {published} | {runs} | {successes} | {} |",
            show(interval)
        );
        intervals.push(((share, confirmations), interval));
    }
    for ((share, confirmations), interval) in &intervals {
        let (_, _, published, _) = cells
            .iter()
            .find(|cell| (cell.0, cell.1) == (*share, *confirmations))
            .expect("the cell is in the table");
        assert!(
            interval.contains(*published),
            "q = 0.{share}, z = {confirmations}: {interval:?}, not {published}"
        );
    }
    intervals
}

fn interval_of(cell: (u64, u64), intervals: &[((u64, u64), Interval)]) -> Interval {
    intervals.iter().find(|(tested, _)| *tested == cell).expect("the cell is tested").1
}

#[test]
fn blocks_at_random_times_give_rosenfelds_probabilities() {
    let intervals = compare("Rosenfeld 2014", Wait::Raced, &ROSENFELD, &ROSENFELD_UNTESTED);
    assert!(
        !interval_of((30, 6), &intervals).contains(0.1321),
        "the sample must exclude Nakamoto's value"
    );
}

#[test]
fn confirmations_at_their_expected_times_give_nakamotos_probabilities() {
    let intervals = compare("Nakamoto 2008", Wait::Held, &NAKAMOTO, &NAKAMOTO_UNTESTED);
    assert!(
        !interval_of((30, 6), &intervals).contains(0.1564),
        "the sample must exclude Rosenfeld's value"
    );
}

/// Without a block in advance, the attacker must catch up by one block more. By Rosenfeld's formula
/// with this larger deficit, it succeeds with a probability of 0.089.
#[test]
fn an_attacker_without_a_block_in_advance_succeeds_less_often() {
    let params = params(30, 6, 0, Wait::Raced, 0.089);
    let (successes, interval) =
        measure(&DuelSetup::new(), 200, &params, 4_000 * sample_multiplier(), SIGNIFICANCE);
    println!(
        "\nwithout a block in advance, q = 0.30, z = 6: {successes} of {}, {}",
        4_000 * sample_multiplier(),
        show(interval)
    );
    assert!(interval.meets(&Interval { low: 0.0885, high: 0.0895 }), "{interval:?}");
    assert!(!interval.contains(0.1564), "a block in advance must make a difference");
}
