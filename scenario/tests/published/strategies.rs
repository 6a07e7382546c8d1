//! Double spends that depend on the merchant's position in the network, and the depth of
//! reorganisations, compared with theory.
//!
//! Heilman, Kendler, Zohar and Goldberg 2015, "Eclipse attacks on Bitcoin's peer-to-peer network",
//! section 1.1, describe the effect of an eclipse, but give no probability.
//! `scenario/src/theory.rs` derives it from the Poisson distribution of the blocks found in
//! a given time (Nakamoto 2008, section 11). Karame, Androulaki and Capkun 2012, "Double-spending
//! fast payments in Bitcoin", count races that succeeded on Bitcoin's network, where payments take
//! time to spread; here, payments arrive at once.

use synod_attacks::{Axis, Finding, Model};
use synod_scenario::stats::probability;
use synod_scenario::theory;

use crate::grids::findings;
use crate::{SIGNIFICANCE, sample_multiplier};

/// The number of runs in which the merchant delivered.
fn delivered(cell: &Finding) -> u64 {
    (cell.figure("delivered").expect("the model has the figure") * cell.runs as f64).round() as u64
}

/// An attacker with a tenth of the hash power that mines in secret reverses six confirmations with
/// a probability of 0.0006 (Rosenfeld). During a long eclipse it almost always succeeds.
#[test]
fn a_long_eclipse_reverses_any_number_of_confirmations() {
    let axes = [
        Axis::Share(vec![0.1, 0.3]),
        Axis::MerchantShare(vec![0.0, 0.25]),
        Axis::Confirmations(vec![0, 1, 6]),
        Axis::Span(vec![2.0, 20.0, 100.0]),
    ];
    let runs = 400 * sample_multiplier()..=2_000 * sample_multiplier();
    let found = findings(Model::ECLIPSE, runs, axes);
    assert!(found.cells_tested() >= 30, "only {} cells were tested", found.cells_tested());
    // Three cells in a row differ only in the duration of the eclipse.
    for cells in found.cells.chunks(3) {
        assert!(
            cells.is_sorted_by(|shorter, longer| shorter.value <= longer.value),
            "a longer eclipse must succeed at least as often: {cells:#?}"
        );
        let longest = &cells[2];
        let by_power = longest.figure("majority_theory").expect("the model has the figure");
        assert!(
            longest.interval.low > by_power || longest.case.confirmations == 0,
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
    let axes = [Axis::Share(vec![0.1]), Axis::Confirmations(vec![0, 1, 6])];
    let found = findings(Model::RACE, runs..=runs, axes);
    let cell = |confirmations: u64, delay: f64| {
        let is_wanted =
            |cell: &&Finding| (cell.case.confirmations, cell.case.delay) == (confirmations, delay);
        found.cells.iter().find(is_wanted).expect("the cell is in the grid")
    };
    assert_eq!(cell(0, 0.0).expected, Some(0.82));
    assert!(
        (1..runs).contains(&cell(0, 0.0).successes()),
        "some races must succeed, and some must fail"
    );
    assert_eq!(
        (cell(6, 0.0).successes(), cell(6, 0.021).successes()),
        (0, 0),
        "six confirmations must not be reversed"
    );
    // The upper bound of the 99 per cent interval after no success in this many runs.
    assert!(cell(6, 0.021).interval.high < 0.0014, "{:?}", cell(6, 0.021));
    // The merchant delivers if its node finds the first block, which happens in 18 of 100 runs.
    assert!(
        delivered(cell(6, 0.0)) > runs / 10,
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
    let runs = 1_000 * sample_multiplier()..=4_000 * sample_multiplier();
    let found = findings(Model::VECTOR76, runs, []);
    // Once the merchant has delivered, the attack succeeds unless the merchant's node finds the
    // next block.
    let tested: Vec<_> = found.cells.iter().filter(|cell| !cell.is_untested).collect();
    for cell in &tested {
        let success =
            probability(cell.successes(), delivered(cell), SIGNIFICANCE / tested.len() as f64);
        let merchant_power = cell.case.merchant_share * (1.0 - cell.case.share);
        assert!(
            success.contains(1.0 - merchant_power),
            "{} is not in {success:?}: {cell:#?}",
            1.0 - merchant_power
        );
    }
}

#[test]
fn after_a_partition_all_blocks_of_the_weaker_part_are_reversed() {
    let runs = 1_000 * sample_multiplier();
    let found = findings(Model::PARTITION, runs..=runs, []);
    // A part with a fifth of the power finds 9.6 blocks on average, and its branch is almost never
    // the longer one.
    let is_fifth = |cell: &&Finding| (cell.case.share, cell.case.span) == (0.2, 48.0);
    let fifth = found.cells.iter().find(is_fifth).expect("the cell is in the grid");
    let expected = fifth.figure("depth_theory").expect("the model has the figure");
    assert!((expected - 9.6).abs() < 0.01, "{expected}");
    assert!(
        theory::partition_depth(0.5, 12.0, 6) < 0.5,
        "fewer than half of the partitions must reverse six blocks"
    );
}
