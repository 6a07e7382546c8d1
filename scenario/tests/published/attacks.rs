//! Double spends and selfish mining in `synod_attacks`, compared with theory.
//!
//! Nakamoto's and Rosenfeld's tables are in `double_spend.rs`. This file covers attackers that give
//! up early or have a majority, for which no paper prints probabilities;
//! `scenario/src/theory.rs` derives them. It also covers selfish mining (Eyal and Sirer
//! 2014, "Majority is not enough: Bitcoin mining is vulnerable"): equation 8, and the threshold of
//! observation 1.

use std::cmp::Ordering::{Equal, Greater, Less};

use synod_attacks::{Axis, Finding, Model};

use crate::grids::findings;
use crate::sample_multiplier;

/// The papers' probabilities do not apply to attackers that give up early or have a majority. The
/// expected values are therefore those of a random walk that also ends when the attacker is
/// three blocks behind.
#[test]
fn attackers_that_give_up_early_succeed_as_often_as_theory_predicts() {
    let axes = [
        Axis::Share(vec![0.1, 0.3, 0.45, 0.51, 0.6]),
        Axis::Confirmations(vec![1, 2, 4]),
        Axis::GiveUp(vec![3]),
    ];
    let runs = 1_000 * sample_multiplier()..=8_000 * sample_multiplier();
    let found = findings(Model::MAJORITY, runs, axes);
    let is_majority = |cell: &&Finding| (cell.case.share, cell.case.confirmations) == (0.51, 4);
    let majority = found.cells.iter().find(is_majority).expect("the cell is in the grid");
    let without_end = majority.figure("rosenfeld").expect("the model has the figure");
    assert!(
        !majority.interval_together.contains(without_end),
        "the sample must show the effect of giving up"
    );
    if sample_multiplier() == 1 {
        assert_eq!(
            found.cells_tested(),
            14,
            "all cells but one must be tested; a share of 0.1 reverses four confirmations too \
             rarely"
        );
    }
}

/// In the papers, miners receive each other's blocks at once. With longer delays, more honest
/// blocks become stale, which helps the attacker; `scenario/src/theory.rs` derives by how
/// much. The delay of 0.021 block times is the mean of 12.6 s that Decker and Wattenhofer 2013
/// measured for Bitcoin.
#[test]
fn delays_between_honest_miners_make_double_spends_more_likely() {
    let axes = [
        Axis::Share(vec![0.2, 0.35]),
        Axis::Confirmations(vec![2, 4]),
        Axis::Delay(vec![0.0, 0.021, 0.2, 1.0]),
    ];
    let runs = 1_000 * sample_multiplier()..=5_000 * sample_multiplier();
    let found = findings(Model::MAJORITY, runs, axes);
    assert_eq!(found.cells_tested(), 16);
    for cells_by_delay in found.cells.chunks(4) {
        assert!(
            is_apart(&cells_by_delay[3], &cells_by_delay[0]),
            "the sample must show the effect of a delay of one block time"
        );
    }
}

/// Four values of α for each of the paper's three values of γ. As in equation 8, blocks are found
/// one after the other. The only difference is that α is rounded to a millionth.
#[test]
fn selfish_pools_earn_the_revenue_of_eyal_and_sirers_equation_8() {
    let axes = [
        Axis::Share(vec![0.25, 0.30, 1.0 / 3.0, 0.40]),
        Axis::Gamma(vec![0.0, 0.5, 1.0]),
        Axis::Blocks(vec![1_000 * sample_multiplier()]),
    ];
    let found = findings(Model::SELFISH_MINING, 48..=48, axes);
    // A sample cannot decide at the threshold itself, which is 1/3 for γ = 0 and 1/4 for γ = 0.5.
    // With γ = 1 there is no threshold.
    let against_honesty = |cell: &Finding| match cell.case.share {
        alpha if cell.interval_together.high < alpha => Less,
        alpha if cell.interval_together.low > alpha => Greater,
        _ => Equal,
    };
    let gains = Vec::from_iter(found.cells.iter().map(against_honesty));
    assert_eq!(gains[..5], [Less, Less, Equal, Greater, Equal]);
    assert_eq!(gains[5..], [Greater; 7]);
    for cell in &found.cells {
        let differs_in_gamma =
            |it: &&Finding| it.case.share == cell.case.share && it.case.gamma != cell.case.gamma;
        for other in found.cells.iter().filter(differs_in_gamma) {
            assert!(is_apart(cell, other), "the sample must distinguish the values of γ");
        }
    }
}

/// Whether the sample of `cell` excludes what theory expects of `other`.
fn is_apart(cell: &Finding, other: &Finding) -> bool {
    !cell.interval_together.contains(other.expected.expect("theory has a value"))
}
