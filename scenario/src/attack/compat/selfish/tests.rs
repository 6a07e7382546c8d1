//! Tests of selfish mining on small grids.

use super::*;
use crate::stats::probability;

fn small() -> SelfishMiningGrid {
    SelfishMiningGrid {
        alphas: vec![0.0, 0.3, 0.45],
        gammas: vec![0.0, 0.7, 1.0],
        runs: 3,
        blocks: 300,
        seed: 1,
    }
}

fn run(grid: &SelfishMiningGrid, threads: usize) -> SelfishMiningGridReport {
    grid.run(threads, |_| Watch::GoOn).expect("the grid is valid")
}

#[test]
fn the_report_depends_on_the_seed_but_not_on_the_number_of_threads() {
    let report = run(&small(), 1);
    assert_eq!(run(&small(), 3), report);
    assert_ne!(run(&SelfishMiningGrid { seed: 2, ..small() }, 3).cells, report.cells);
    // A cell does not depend on the rest of the grid.
    let alone = run(&SelfishMiningGrid { alphas: vec![0.3], gammas: vec![0.7], ..small() }, 2);
    let alone = &alone.cells[0];
    let in_grid = &report.cells[4];
    assert_eq!(
        (alone.interval, alone.ties, alone.pool_main),
        (in_grid.interval, in_grid.ties, in_grid.pool_main)
    );
}

#[test]
fn honest_blocks_end_ties_on_the_pools_branch_with_probability_gamma() {
    let report = run(&SelfishMiningGrid { runs: 8, blocks: 500, ..small() }, 2);
    for cell in &report.cells {
        let Ties { others_on_others, others_on_pool, pool } = cell.ties;
        if cell.alpha == 0.0 {
            assert_eq!(cell.ties, Ties::default());
            continue;
        }
        let honest = others_on_others + others_on_pool;
        assert!(honest > 100, "{:?}", cell.ties);
        assert!(probability(others_on_pool, honest, 0.001).contains(cell.gamma), "{cell:?}");
        assert!(probability(pool, honest + pool, 0.001).contains(cell.alpha), "{cell:?}");
    }
}

#[test]
fn only_found_blocks_are_paid_and_none_are_stale_without_a_pool() {
    for cell in run(&small(), 2).cells {
        assert!(cell.pool_main <= cell.pool_found);
        assert!(cell.others_main <= cell.others_found);
        assert!(cell.pool_found + cell.others_found >= 3 * 300);
        if cell.alpha == 0.0 {
            assert_eq!((cell.pool_found, cell.others_main), (0, cell.others_found));
            assert_eq!((cell.revenue, cell.interval), (0.0, Interval { low: 0.0, high: 0.0 }));
        } else {
            assert!(
                cell.others_main < cell.others_found,
                "selfish mining must make honest blocks stale: {cell:?}"
            );
            // If all honest miners follow the pool in ties, no block of the pool becomes stale.
            assert_eq!(cell.pool_main == cell.pool_found, cell.gamma == 1.0, "{cell:?}");
        }
    }
}

#[test]
fn a_few_blocks_neither_confirm_nor_refute_theory() {
    for (seed, blocks) in (1..=10).flat_map(|seed| [(seed, 1), (seed, 3)]) {
        let grid = SelfishMiningGrid { alphas: vec![0.3], runs: 2, blocks, seed, ..small() };
        let report = run(&grid, 1);
        assert!(!report.is_as_expected, "{report:#?}");
        for cell in report.cells {
            assert!(cell.is_untested() && cell.gain == Gain::Undecided, "{cell:?}");
            assert!(cell.interval.low >= 0.0 && cell.interval.high <= 1.0, "{cell:?}");
        }
    }
}

#[test]
fn a_gain_is_reported_only_if_the_whole_interval_lies_on_one_side_of_alpha() {
    let between = Interval { low: 0.2, high: 0.3 };
    assert_eq!(gain(between, 0.31), Gain::Less);
    assert_eq!(gain(between, 0.19), Gain::More);
    assert_eq!(gain(between, 0.25), Gain::Undecided);
}

#[test]
fn the_json_field_names_of_a_report_are_stable() {
    let report = serde_json::to_value(run(&small(), 2)).expect("a report can be serialised");
    let names = |value: &serde_json::Value| {
        value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>()
    };
    assert_eq!(names(&report), ["cells", "grid", "is_as_expected", "is_complete"]);
    assert_eq!(names(&report["grid"]), ["alphas", "blocks", "gammas", "runs", "seed"]);
    let cell = &report["cells"][7];
    assert_eq!(
        names(cell),
        [
            "alpha",
            "expected",
            "gain",
            "gamma",
            "interval",
            "interval_together",
            "others_found",
            "others_main",
            "pool_found",
            "pool_main",
            "revenue",
            "runs",
            "threshold",
            "ties"
        ]
    );
    assert_eq!(names(&cell["ties"]), ["others_on_others", "others_on_pool", "pool"]);
    assert!(["less", "more", "undecided"].map(Into::into).contains(&cell["gain"]), "{cell}");
}

#[test]
fn an_early_stop_returns_the_first_runs() {
    let stop =
        |progress: GridProgress| if progress.runs_done == 4 { Watch::Stop } else { Watch::GoOn };
    let stopped = small().run(2, stop).expect("the grid is valid");
    let runs: Vec<u64> = stopped.cells.iter().map(|cell| cell.runs).collect();
    assert_eq!(runs, [3, 1, 0, 0, 0, 0, 0, 0, 0]);
    assert!(!stopped.is_complete);
    assert_eq!(stopped.cells[1].interval, Interval { low: 0.0, high: 1.0 });
    assert_eq!(stopped.cells[0].pool_main, run(&small(), 1).cells[0].pool_main);
}

#[test]
fn an_invalid_grid_is_rejected_with_the_reason() {
    let refused = |grid: SelfishMiningGrid| {
        grid.run(1, |_| Watch::Stop).expect_err("the grid is invalid").to_string()
    };
    for got in [-0.1, 0.5] {
        assert_eq!(
            refused(SelfishMiningGrid { alphas: vec![got], ..small() }),
            SelfishMiningGridError::Alpha { got }.to_string()
        );
    }
    assert!(refused(SelfishMiningGrid { alphas: vec![f64::NAN], ..small() }).contains("NaN"));
    for got in [-0.1, 1.1] {
        assert_eq!(
            refused(SelfishMiningGrid { gammas: vec![got], ..small() }),
            SelfishMiningGridError::Gamma { got }.to_string()
        );
    }
    for grid in [
        SelfishMiningGrid { alphas: vec![], ..small() },
        SelfishMiningGrid { gammas: vec![], ..small() },
    ] {
        assert_eq!(refused(grid), SelfishMiningGridError::Empty.to_string());
    }
    for got in [1, RUNS_MAX + 1] {
        assert_eq!(
            refused(SelfishMiningGrid { runs: got, ..small() }),
            SelfishMiningGridError::Runs { got }.to_string()
        );
    }
    for got in [0, BLOCKS_MAX + 1] {
        assert_eq!(
            refused(SelfishMiningGrid { blocks: got, ..small() }),
            SelfishMiningGridError::Blocks { got }.to_string()
        );
    }
}
