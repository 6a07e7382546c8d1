//! Double spends that depend on the merchant's position in the network, and the depth of
//! reorganisations, compared with theory.
//!
//! Heilman, Kendler, Zohar and Goldberg 2015, "Eclipse attacks on Bitcoin's peer-to-peer network",
//! section 1.1, describe the effect of an eclipse, but give no probability.
//! `scenario/src/attack/theory.rs` derives it from the Poisson distribution of the blocks found in
//! a given time (Nakamoto 2008, section 11). Karame, Androulaki and Capkun 2012, "Double-spending
//! fast payments in Bitcoin", count races that succeeded on Bitcoin's network, where payments take
//! time to spread; here, payments arrive at once.

#![expect(deprecated, reason = "they also hold the released reports against theory")]

use std::num::NonZero;
use std::thread::available_parallelism;

use synod_scenario::Watch;
use synod_scenario::attack::strategy::{Strategy, StrategyCell, StrategyGrid, StrategyGridReport};
use synod_scenario::attack::{depth, theory};
use synod_scenario::stats::probability;

use crate::{SIGNIFICANCE, sample_multiplier, show};

fn run_grid(grid: &StrategyGrid) -> StrategyGridReport {
    let threads = available_parallelism().map_or(1, NonZero::get);
    let report = grid.run(threads, |_| Watch::GoOn).expect("the grid is valid");
    println!("\n{}\n", grid.strategy.name());
    println!(
        "| q | merchant's share | z | duration | delay | expected | runs | delivered | successes \
         | success rate | by power alone |"
    );
    println!("|---|---|---|---|---|---|---|---|---|---|---|");
    for cell in &report.cells {
        let StrategyCell {
            share,
            merchant_share,
            confirmations,
            span,
            delay,
            runs,
            delivered,
            successes,
            ..
        } = cell;
        let interval = show(if cell.is_untested { cell.interval } else { cell.interval_together });
        let note = if cell.is_untested { " untested" } else { "" };
        let expected =
            cell.expected.map_or_else(|| "-".to_owned(), |expected| format!("{expected:.4}"));
        let by_power = cell.expected_of_majority;
        println!(
            "| {share:.2} | {merchant_share:.2} | {confirmations} | {span} | {delay} | {expected} \
             | {runs} | {delivered} | {successes} | {interval}{note} | {by_power:.4} |"
        );
    }
    assert!(report.is_complete);
    assert!(report.is_as_expected, "{report:#?}");
    report
}

/// An attacker with a tenth of the hash power that mines in secret reverses six confirmations with
/// a probability of 0.0006 (Rosenfeld). During a long eclipse it almost always succeeds.
#[test]
fn a_long_eclipse_reverses_any_number_of_confirmations() {
    let grid = StrategyGrid {
        shares: vec![0.1, 0.3],
        merchant_shares: vec![0.0, 0.25],
        confirmations: vec![0, 1, 6],
        spans: vec![2.0, 20.0, 100.0],
        runs_min: 400 * sample_multiplier(),
        runs_max: 2_000 * sample_multiplier(),
        ..StrategyGrid::of(Strategy::Eclipse)
    };
    let report = run_grid(&grid);
    assert!(report.cells_tested >= 30, "only {} cells were tested", report.cells_tested);
    // Three cells in a row differ only in the duration of the eclipse.
    for cells in report.cells.chunks(3) {
        assert!(
            cells.is_sorted_by(|shorter, longer| shorter.success <= longer.success),
            "a longer eclipse must succeed at least as often: {cells:#?}"
        );
        let longest = &cells[2];
        assert!(
            longest.interval.low > longest.expected_of_majority || longest.confirmations == 0,
            "a long eclipse must succeed more often than hash power alone: {longest:#?}"
        );
    }
}

/// Five honest nodes have equal hash power, and the attacker has a tenth of the total. If the
/// merchant delivers without a confirmation, a race succeeds whenever any node except the
/// merchant's finds the next block. If blocks spread at once, a race never reverses a confirmation.
/// If they take time to spread, it can reverse six confirmations by chance, but no run does so at
/// Bitcoin's delay of a fiftieth of a block time.
#[test]
fn a_race_succeeds_sometimes_without_confirmations_and_never_with_six() {
    let runs = 4_000 * sample_multiplier();
    let grid = StrategyGrid {
        shares: vec![0.1],
        confirmations: vec![0, 1, 6],
        delays: vec![0.0, 0.021, 0.5],
        runs_min: runs,
        runs_max: runs,
        ..StrategyGrid::of(Strategy::Race)
    };
    let report = run_grid(&grid);
    let cell = |confirmations: u64, delay: f64| {
        let is_wanted =
            |cell: &&StrategyCell| (cell.confirmations, cell.delay) == (confirmations, delay);
        report.cells.iter().find(is_wanted).expect("the cell is in the grid")
    };
    assert_eq!(cell(0, 0.0).expected, Some(0.82));
    assert!(
        (1..runs).contains(&cell(0, 0.0).successes),
        "some races must succeed, and some must fail"
    );
    assert_eq!(
        (cell(6, 0.0).successes, cell(6, 0.021).successes),
        (0, 0),
        "six confirmations must not be reversed"
    );
    // The upper bound of the 99 per cent interval after no success in this many runs.
    assert!(cell(6, 0.021).interval.high < 0.0014, "{:?}", cell(6, 0.021));
    // The merchant delivers if its node finds the first block, which happens in 18 of 100 runs.
    assert!(
        cell(6, 0.0).delivered > runs / 10,
        "the merchant must deliver in some runs: {:?}",
        cell(6, 0.0)
    );
    // If blocks take half a block time to spread, one confirmation is not safe. The sample is large
    // enough to show it.
    assert!(
        cell(1, 0.5).interval.low > 0.0,
        "some races must reverse one confirmation: {:?}",
        cell(1, 0.5)
    );
}

#[test]
fn a_vector76_attack_succeeds_as_often_as_theory_says() {
    let grid = StrategyGrid {
        runs_min: 1_000 * sample_multiplier(),
        runs_max: 4_000 * sample_multiplier(),
        ..StrategyGrid::of(Strategy::Vector76)
    };
    let report = run_grid(&grid);
    // Once the merchant has delivered, the attack succeeds unless the merchant's node finds the
    // next block.
    let tested: Vec<_> = report.cells.iter().filter(|cell| !cell.is_untested).collect();
    for cell in &tested {
        let success =
            probability(cell.successes, cell.delivered, SIGNIFICANCE / tested.len() as f64);
        let merchant_power = cell.merchant_share * (1.0 - cell.share);
        assert!(
            success.contains(1.0 - merchant_power),
            "{} is not in {success:?}: {cell:#?}",
            1.0 - merchant_power
        );
    }
}

#[test]
fn after_a_partition_all_blocks_of_the_weaker_part_are_reversed() {
    let grid = depth::PartitionGrid {
        runs: 1_000 * sample_multiplier(),
        ..depth::PartitionGrid::default()
    };
    let threads = available_parallelism().map_or(1, NonZero::get);
    let report = grid.run(threads, |_| Watch::GoOn).expect("the grid is valid");
    println!(
        "\nPartitions\n\n| share | duration | runs | mean depth | expected | deepest \
         |\n|---|---|---|---|---|---|"
    );
    for cell in &report.cells {
        let depth::PartitionCell {
            share, span, runs, depth_mean, expected_mean, depth_max, ..
        } = cell;
        println!(
            "| {share:.1} | {span} | {runs} | {depth_mean:.3} | {expected_mean:.3} | {depth_max} |"
        );
    }
    println!("\n{} depths tested", report.depths_tested);
    assert!(report.is_complete && report.is_as_expected, "{report:#?}");
    // A part with a fifth of the power finds 9.6 blocks on average, and its branch is almost never
    // the longer one.
    let fifth = report
        .cells
        .iter()
        .find(|cell| (cell.share, cell.span) == (0.2, 48.0))
        .expect("the cell is in the grid");
    assert!((fifth.expected_mean - 9.6).abs() < 0.01, "{}", fifth.expected_mean);
    assert!(
        theory::partition_depth(0.5, 12.0, 6) < 0.5,
        "fewer than half of the partitions must reverse six blocks"
    );
}
