//! Tests of the models on small grids. `tests/published` holds larger ones against theory.

use std::ops::RangeInclusive;

use serde_json::json;
use synod_scenario::Watch;
use synod_scenario::stats::{Interval, probability};

use super::depth::ReorgDepth;
use super::selfish::{Ties, main_blocks};
use super::stake::Branches;
use super::tally::Tally;
use super::{Axis, Finding, Findings, Grid, GridProgress, Model};

fn with(mut grid: Grid, axes: impl IntoIterator<Item = Axis>) -> Grid {
    for axis in axes {
        assert!(grid.set(axis), "{} lacks an axis", grid.model.name);
    }
    grid
}

fn grid(
    model: &'static Model,
    runs: RangeInclusive<u64>,
    axes: impl IntoIterator<Item = Axis>,
) -> Grid {
    with(Grid { runs, ..Grid::of(model) }, axes)
}

fn majority() -> Grid {
    let axes =
        [Axis::Share(vec![0.0, 0.2, 0.6]), Axis::Confirmations(vec![1, 3]), Axis::GiveUp(vec![3])];
    grid(Model::MAJORITY, 100..=1_000, axes)
}

fn eclipse() -> Grid {
    let axes = [
        Axis::Share(vec![0.2]),
        Axis::MerchantShare(vec![0.0, 0.1]),
        Axis::Confirmations(vec![0, 2]),
        Axis::Span(vec![0.5, 10.0]),
    ];
    grid(Model::ECLIPSE, 100..=1_000, axes)
}

fn race() -> Grid {
    let axes =
        [Axis::Share(vec![0.1]), Axis::Confirmations(vec![0, 1]), Axis::Delay(vec![0.0, 0.5])];
    grid(Model::RACE, 100..=1_000, axes)
}

fn vector76() -> Grid {
    let axes = [Axis::Share(vec![0.1, 0.3]), Axis::Confirmations(vec![1, 2])];
    grid(Model::VECTOR76, 100..=1_000, axes)
}

fn partition() -> Grid {
    let axes = [Axis::Share(vec![0.0, 0.3, 0.5]), Axis::Span(vec![0.0, 4.0, 12.0])];
    grid(Model::PARTITION, 400..=400, axes)
}

fn selfish() -> Grid {
    let axes = [
        Axis::Share(vec![0.0, 0.3, 0.45]),
        Axis::Gamma(vec![0.0, 0.7, 1.0]),
        Axis::Blocks(vec![300]),
    ];
    grid(Model::SELFISH_MINING, 3..=3, axes)
}

fn stake() -> Grid {
    grid(Model::STAKE, 100..=1_000, [Axis::Share(vec![0.4, 0.6]), Axis::Confirmations(vec![2])])
}

fn run(grid: &Grid) -> Findings {
    grid.study().run(2, &mut |_| Watch::GoOn).expect("the grid is valid")
}

/// Neither the number of threads nor the other cases may matter.
fn assert_only_the_seed_matters(grid: &Grid) {
    let tallies = |study: &super::Study, threads| -> Vec<Tally> {
        let found = study.run(threads, &mut |_| Watch::GoOn).expect("the grid is valid");
        found.cells.into_iter().map(|cell| cell.tally).collect()
    };
    let (name, mut study) = (grid.model.name, grid.study());
    let all = tallies(&study, 1);
    assert_eq!(tallies(&study, 3), all, "{name}");
    assert_ne!(tallies(&Grid { seed: 2, ..grid.clone() }.study(), 3), all, "{name}");
    let last = study.cases.len() - 1;
    study.cases.drain(..last);
    assert_eq!(tallies(&study, 2), all[last..], "{name}");
}

#[test]
fn the_findings_about_work_depend_only_on_the_seed() {
    for grid in [majority(), eclipse(), race(), vector76(), partition(), selfish()] {
        assert_only_the_seed_matters(&grid);
    }
}

#[test]
fn the_findings_about_stake_depend_only_on_the_seed() {
    assert_only_the_seed_matters(&with(stake(), [Axis::Share(vec![0.6])]));
}

#[test]
fn cells_get_enough_runs_for_a_hundred_expected_successes() {
    let found = run(&majority());
    for cell in &found.cells {
        let expected = cell.expected.expect("theory has a value");
        let needed = if expected == 0.0 { 100.0 } else { (100.0 / expected).ceil() };
        assert_eq!(cell.runs, needed as u64, "{cell:?}");
    }
    assert!(found.is_complete && found.is_as_expected(), "{found:#?}");
}

#[test]
fn the_block_counts_of_a_double_spend_are_consistent() {
    let found = run(&majority());
    for Finding { case, tally, interval, interval_together, .. } in &found.cells {
        assert!(tally.depths.keys().all(|depth| *depth >= case.confirmations), "{tally:?}");
        assert!(tally.attacker_blocks_lost <= tally.attacker_blocks, "{tally:?}");
        assert!(tally.honest_blocks >= case.confirmations * tally.runs, "{tally:?}");
        assert!(interval_together.contains(interval.low), "{case:?}");
    }
    // Without hash power, the attacker loses the block that it mined in advance. It is three behind
    // after four honest blocks.
    let tally = &found.cells[1].tally;
    let blocks = [tally.attacker_blocks, tally.attacker_blocks_lost, tally.honest_blocks];
    assert_eq!((tally.successes(), blocks.map(|sum| tally.mean(sum))), (0, [1.0, 1.0, 4.0]));
}

#[test]
fn a_longer_delay_makes_more_double_spends_succeed() {
    let axes =
        [Axis::Share(vec![0.3]), Axis::Confirmations(vec![3]), Axis::Delay(vec![0.0, 0.1, 0.5])];
    let found = run(&with(majority(), axes));
    let [none, short, long] = &found.cells[..] else { panic!("expected three cells") };
    assert!(none.expected < short.expected && short.expected < long.expected);
    assert!(none.value < long.value, "{} {}", none.value, long.value);
    let stale = [none, short, long].map(|it| it.tally.mean(it.tally.honest_blocks_stale));
    assert!(stale[0] == 0.0 && 0.0 < stale[1] && stale[1] < stale[2], "{stale:?}");
    assert!(found.depths()[1..].iter().all(Vec::is_empty), "theory has no depths with a delay");
}

#[test]
fn the_depths_of_double_spends_agree_with_theory() {
    let axes = [Axis::Share(vec![0.4]), Axis::Confirmations(vec![2])];
    let found = run(&with(Grid { runs: 2_100..=2_100, ..majority() }, axes));
    let depths = found.depths().remove(0);
    let tested = Vec::from_iter(depths.iter().copied().filter(|depth| !depth.is_untested));
    assert!(tested.len() >= 3 && tested.iter().all(ReorgDepth::is_as_expected), "{depths:#?}");
    assert_eq!((depths[0].depth, depths[0].runs), (2, found.cells[0].successes()));
    assert!(
        !depths[0].interval_together.contains(depths[1].expected),
        "the sample must separate the depths"
    );
}

#[test]
fn progress_only_grows() {
    let mut seen = Vec::new();
    let found = majority().study().run(2, &mut |progress| {
        seen.push(progress);
        Watch::GoOn
    });
    let runs = found.expect("the grid is valid").runs();
    assert_eq!(seen.last(), Some(&GridProgress { cells_done: 6, cells: 6, runs_done: runs, runs }));
    assert!(seen.is_sorted_by_key(|progress| (progress.runs_done, progress.cells_done)));
}

#[test]
fn an_early_stop_returns_the_first_runs() {
    let mut stop = |it: GridProgress| if it.runs_done == 4 { Watch::Stop } else { Watch::GoOn };
    let stopped = selfish().study().run(2, &mut stop).expect("the grid is valid");
    let runs = Vec::from_iter(stopped.cells.iter().map(|cell| cell.runs));
    assert_eq!(runs, [3, 1, 0, 0, 0, 0, 0, 0, 0]);
    assert!(!stopped.is_complete);
    assert_eq!(stopped.cells[1].interval, Interval { low: 0.0, high: 1.0 });
    assert_eq!(stopped.cells[0].tally, run(&selfish()).cells[0].tally);
}

#[test]
fn attacks_on_the_merchants_position_agree_with_theory() {
    for grid in [eclipse(), race(), vector76()] {
        let found = run(&grid);
        assert!(found.is_complete && found.is_as_expected(), "{found:#?}");
        for Finding { case, tally, .. } in &found.cells {
            assert!((tally.successes()..=tally.runs).contains(&tally.delivered), "{tally:?}");
            assert!(tally.depths.keys().all(|depth| *depth >= case.confirmations), "{tally:?}");
        }
    }
}

#[test]
fn cells_without_a_closed_form_are_untested_and_impossible_attacks_are_tested() {
    let found = run(&race());
    let cells = Vec::from_iter(found.cells.iter().map(|cell| (cell.expected, cell.is_untested)));
    // The merchant's side has a fifth of the honest hash power, 0.18 of the total. The rest, 0.82,
    // confirms the conflicting transaction.
    assert_eq!(cells, [(Some(0.82), false), (None, true), (Some(0.0), false), (None, true)]);
    assert_eq!(found.cells_tested(), 2);
}

#[test]
fn the_depths_after_a_partition_agree_with_theory_and_grow_with_its_duration() {
    let found = run(&partition());
    assert!(found.is_complete && found.is_as_expected(), "{found:#?}");
    let report = json!(found);
    assert_eq!(report["cells_tested"], 4, "only cells with blocks have depths to test");
    assert!(report["cells"][8]["success"].is_null(), "a partition has no success");
    let depths = found.depths();
    assert!(depths.iter().flatten().filter(|depth| !depth.is_untested).count() > 10, "{depths:?}");
    let figure = |cell: &Finding, name| cell.figure(name).expect("the model has the figure");
    let means = Vec::from_iter(found.cells.iter().map(|cell| figure(cell, "depth_mean")));
    assert_eq!(means[..3], [0.0; 3], "a part without hash power must find no blocks");
    assert_eq!([means[3], means[6]], [0.0; 2], "a partition of no duration must have no blocks");
    assert!(means[4] < means[5] && means[5] < means[8] && means[7] < means[8], "{means:?}");
    for ((cell, depths), mean) in found.cells.iter().zip(&depths).zip(means) {
        assert!((mean - figure(cell, "depth_theory")).abs() < 0.5, "{cell:?}");
        assert!(depths.is_sorted_by(|one, deeper| one.runs >= deeper.runs), "{depths:?}");
        let reached = depths.iter().filter(|depth| depth.runs > 0).count();
        assert_eq!(reached as u64, cell.tally.depth_max());
    }
}

#[test]
fn honest_blocks_end_ties_on_the_pools_branch_with_probability_gamma() {
    let found = run(&with(Grid { runs: 8..=8, ..selfish() }, [Axis::Blocks(vec![500])]));
    for Finding { case, tally, .. } in &found.cells {
        let Ties { others_on_others, others_on_pool, pool } = tally.ties;
        if case.share == 0.0 {
            assert_eq!(tally.ties, Ties::default());
            continue;
        }
        let honest = others_on_others + others_on_pool;
        assert!(honest > 100, "{:?}", tally.ties);
        assert!(probability(others_on_pool, honest, 0.001).contains(case.gamma), "{case:?}");
        assert!(probability(pool, honest + pool, 0.001).contains(case.share), "{case:?}");
    }
}

#[test]
fn only_found_blocks_are_paid_and_none_are_stale_without_a_pool() {
    for Finding { case, tally, value, interval, .. } in run(&selfish()).cells {
        let (pool_found, pool_paid) = (tally.attacker_blocks, tally.attacker_blocks_paid);
        let (others_found, others_paid) = (tally.honest_blocks, main_blocks(&tally) - pool_paid);
        assert!(pool_paid <= pool_found && pool_found + others_found >= 3 * 300, "{tally:?}");
        if case.share == 0.0 {
            assert_eq!((pool_found, others_paid), (0, others_found));
            assert_eq!((value, interval), (0.0, Interval { low: 0.0, high: 0.0 }));
        } else {
            assert!(others_paid < others_found, "honest blocks must become stale: {tally:?}");
            // If all honest miners follow the pool in ties, no block of the pool becomes stale.
            assert_eq!(pool_paid == pool_found, case.gamma == 1.0, "{case:?}");
        }
    }
}

#[test]
fn a_few_blocks_neither_confirm_nor_refute_theory() {
    for (seed, blocks) in (1..=10).flat_map(|seed| [(seed, 1), (seed, 3)]) {
        let axes = [Axis::Share(vec![0.3]), Axis::Blocks(vec![blocks])];
        let found = run(&with(Grid { runs: 2..=2, seed, ..selfish() }, axes));
        assert!(!found.is_as_expected() && !found.is_refuted(), "{found:#?}");
        for cell in found.cells {
            assert!(cell.is_untested && cell.interval_together.contains(0.3), "{cell:?}");
            assert!(cell.interval.low >= 0.0 && cell.interval.high <= 1.0, "{cell:?}");
        }
    }
}

#[test]
fn one_undecided_revenue_keeps_the_findings_from_being_as_expected() {
    let mut found = run(&with(Grid { runs: 8..=8, ..selfish() }, [Axis::Share(vec![0.3])]));
    assert!(found.is_as_expected(), "{found:#?}");
    found.cells[0].is_untested = true;
    assert!(!found.is_as_expected() && !found.is_refuted());
}

#[test]
fn a_staker_on_both_branches_succeeds_less_often_and_is_slashed() {
    let found = run(&stake());
    assert!(found.is_as_expected() && found.cells_tested() == 8, "{found:#?}");
    for cells in found.cells.chunks(4) {
        let [secret, secret_no_slasher, both, both_no_slasher] = cells else {
            panic!("expected four cells for each share")
        };
        assert_eq!((both.case.branches, both.case.slasher), (Branches::Both, true));
        let spared = [secret, secret_no_slasher, both_no_slasher].map(|it| it.tally.culprits);
        assert_eq!(spared, [0; 3]);
        let (slashed, successes) = (both.tally.culprits, both.successes());
        assert!(slashed > successes / 2 && slashed <= successes, "{both:?}");
        assert!(both.expected < secret.expected && both.value < secret.value, "{both:?}");
    }
}

#[test]
fn an_invalid_grid_is_refused_with_the_name_of_its_field() {
    for (grid, field) in [
        (with(majority(), [Axis::Share(vec![-0.1])]), "share"),
        (with(majority(), [Axis::Share(vec![0.999_999_9])]), "share"),
        (with(majority(), [Axis::Share(vec![f64::NAN])]), "share"),
        (with(majority(), [Axis::Delay(vec![0.0, 1.1])]), "delay"),
        (with(majority(), [Axis::Confirmations(vec![0])]), "confirmations"),
        (with(majority(), [Axis::GiveUp(vec![0])]), "give_up"),
        (with(majority(), [Axis::InHand(vec![1_001])]), "in_hand"),
        (Grid { runs: 0..=1, ..majority() }, "runs"),
        (Grid { runs: 1..=10_000_001, ..majority() }, "runs"),
        (with(eclipse(), [Axis::MerchantShare(vec![1.1])]), "merchant_share"),
        (with(eclipse(), [Axis::Span(vec![501.0])]), "span"),
        (with(vector76(), [Axis::Confirmations(vec![0])]), "confirmations"),
        (with(partition(), [Axis::Span(vec![-1.0])]), "span"),
        (with(selfish(), [Axis::Share(vec![0.5])]), "alpha"),
        (with(selfish(), [Axis::Gamma(vec![1.1])]), "gamma"),
        (with(selfish(), [Axis::Blocks(vec![0])]), "blocks"),
        (with(stake(), [Axis::Share(vec![0.0])]), "share"),
    ] {
        assert_eq!(grid.study().check().map_err(|error| error.field), Err(field), "{grid:?}");
    }
}

#[test]
fn a_report_has_the_fields_that_the_manual_names() {
    let report = json!(run(&majority()));
    for field in ["grid", "cells", "is_complete", "is_as_expected"] {
        assert!(!report[field].is_null(), "{field}");
    }
    let cell = &report["cells"][5];
    for field in ["runs", "successes", "expected", "is_untested", "interval", "interval_together"] {
        assert!(!cell[field].is_null(), "{field}");
    }
    let case =
        ["share", "confirmations", "delay", "in_hand", "give_up", "wait"].map(|it| &cell[it]);
    assert_eq!(json!(case), json!([0.6, 3, 0.0, 1, 3, "raced"]));
    assert_eq!(cell["depths"][0]["depth"], 3);
}
