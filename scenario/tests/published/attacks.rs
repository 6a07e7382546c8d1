//! Double spends and selfish mining in `synod_scenario::attack`, compared with theory.
//!
//! Nakamoto's and Rosenfeld's tables are in `double_spend.rs`. This file covers attackers that give
//! up early or have a majority, for which no paper prints probabilities;
//! `scenario/src/attack/theory.rs` derives them. It also covers selfish mining (Eyal and Sirer
//! 2014, "Majority is not enough: Bitcoin mining is vulnerable"): equation 8, and the threshold of
//! observation 1.

#![expect(deprecated, reason = "they also hold the released reports against theory")]

use std::num::NonZero;
use std::thread::available_parallelism;

use synod_scenario::Watch;
use synod_scenario::attack::double_spend::{DoubleSpendCell, DoubleSpendGrid};
use synod_scenario::attack::selfish::{self, Gain};

use crate::{sample_multiplier, show};

const SEED: u64 = 1;

fn threads() -> usize {
    available_parallelism().map_or(1, NonZero::get)
}

/// The papers' probabilities do not apply to attackers that give up early or have a majority. The
/// expected values are therefore those of a random walk that also ends when the attacker is
/// `behind_max` blocks behind.
#[test]
fn attackers_that_give_up_early_succeed_as_often_as_theory_predicts() {
    let grid = DoubleSpendGrid {
        shares: vec![0.1, 0.3, 0.45, 0.51, 0.6],
        confirmations: vec![1, 2, 4],
        behind_max: 3,
        runs_min: 1_000 * sample_multiplier(),
        runs_max: 8_000 * sample_multiplier(),
        seed: SEED,
        ..DoubleSpendGrid::default()
    };
    let report = grid.run(threads(), |_| Watch::GoOn).expect("the grid is valid");
    println!("\nGiving up 3 blocks behind\n");
    println!(
        "| q | z | without end | expected | runs | successes | interval | depth | blocks spent | \
         lost |"
    );
    println!("|---|---|---|---|---|---|---|---|---|---|");
    for cell in &report.cells {
        let DoubleSpendCell {
            share,
            confirmations,
            runs,
            successes,
            expected,
            expected_without_end,
            ..
        } = cell;
        let interval =
            if cell.is_untested { "untested".into() } else { show(cell.interval_together) };
        let depth = cell.depth_mean.unwrap_or_default();
        let spent = cell.attacker_blocks_mean;
        let lost = cell.attacker_blocks_lost_mean;
        println!(
            "| {share:.2} | {confirmations} | {expected_without_end:.4} | {expected:.4} | {runs} \
             | {successes} | {interval} | {depth:.2} | {spent:.2} | {lost:.2} |"
        );
    }
    assert!(report.is_complete);
    assert!(report.is_as_expected, "{report:#?}");
    let majority = report
        .cells
        .iter()
        .find(|cell| (cell.share, cell.confirmations) == (0.51, 4))
        .expect("the cell is in the grid");
    assert!(
        !majority.interval_together.contains(majority.expected_without_end),
        "the sample must show the effect of giving up"
    );
    if sample_multiplier() == 1 {
        assert_eq!(
            report.cells_tested, 14,
            "all cells but one must be tested; a share of 0.1 reverses four confirmations too \
             rarely"
        );
    }
}

/// In the papers, miners receive each other's blocks at once. With longer delays, more honest
/// blocks become stale, which helps the attacker; `scenario/src/attack/theory.rs` derives by how
/// much. The delay of 0.021 block times is the mean of 12.6 s that Decker and Wattenhofer 2013
/// measured for Bitcoin.
#[test]
fn delays_between_honest_miners_make_double_spends_more_likely() {
    let grid = DoubleSpendGrid {
        shares: vec![0.2, 0.35],
        confirmations: vec![2, 4],
        delays: vec![0.0, 0.021, 0.2, 1.0],
        runs_min: 1_000 * sample_multiplier(),
        runs_max: 5_000 * sample_multiplier(),
        seed: SEED,
        ..DoubleSpendGrid::default()
    };
    let report = grid.run(threads(), |_| Watch::GoOn).expect("the grid is valid");
    println!("\nDelay of honest blocks\n");
    println!("| q | z | delay | expected | runs | successes | interval | honest blocks | stale |");
    println!("|---|---|---|---|---|---|---|---|---|");
    for cell in &report.cells {
        let DoubleSpendCell { share, confirmations, delay, runs, successes, expected, .. } = cell;
        let interval = show(cell.interval_together);
        let found = cell.honest_blocks_mean;
        let stale = cell.honest_blocks_stale_mean;
        println!(
            "| {share:.2} | {confirmations} | {delay:.3} | {expected:.4} | {runs} | {successes} | \
             {interval} | {found:.2} | {stale:.2} |"
        );
    }
    assert_eq!((report.is_complete, report.cells_tested), (true, 16));
    assert!(report.is_as_expected, "{report:#?}");
    for cells_by_delay in report.cells.chunks(4) {
        assert!(
            !cells_by_delay[3].interval_together.contains(cells_by_delay[0].expected),
            "the sample must show the effect of a delay of one block time"
        );
    }
}

/// Four values of α for each of the paper's three values of γ. As in equation 8, blocks are found
/// one after the other. The only difference is that α is rounded to a millionth.
#[test]
fn selfish_pools_earn_the_revenue_of_eyal_and_sirers_equation_8() {
    let grid = selfish::SelfishMiningGrid {
        alphas: vec![0.25, 0.30, 1.0 / 3.0, 0.40],
        gammas: vec![0.0, 0.5, 1.0],
        runs: 48,
        blocks: 1_000 * sample_multiplier(),
        seed: SEED,
    };
    let report = grid.run(threads(), |_| Watch::GoOn).expect("the grid is valid");
    println!("\nSelfish mining\n");
    println!(
        "| γ | α | expected | revenue | interval | main chain | found | gain \
         |\n|---|---|---|---|---|---|---|---|"
    );
    for cell in &report.cells {
        let selfish::SelfishMiningCell { alpha, gamma, expected, revenue, gain, .. } = cell;
        let main = cell.pool_main + cell.others_main;
        let found = cell.pool_found + cell.others_found;
        let interval = show(cell.interval_together);
        println!(
            "| {gamma:.1} | {alpha:.3} | {expected:.4} | {revenue:.4} | {interval} | {main} | \
             {found} | {gain:?} |"
        );
    }
    assert!(report.is_complete);
    assert!(report.is_as_expected, "{report:#?}");
    // A sample cannot decide at the threshold itself, which is 1/3 for γ = 0 and 1/4 for γ = 0.5.
    // With γ = 1 there is no threshold.
    let gains: Vec<Gain> = report.cells.iter().map(|cell| cell.gain).collect();
    let less = Gain::Less;
    let undecided = Gain::Undecided;
    let more = Gain::More;
    assert_eq!(
        gains,
        [less, less, undecided, more, undecided, more, more, more, more, more, more, more]
    );
    for (cell, other) in
        report.cells.iter().flat_map(|cell| report.cells.iter().map(move |other| (cell, other)))
    {
        if cell.alpha == other.alpha && cell.gamma != other.gamma {
            assert!(
                !cell.interval_together.contains(other.expected),
                "the sample must distinguish the values of γ"
            );
        }
    }
}
