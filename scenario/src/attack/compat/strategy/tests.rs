use super::*;
use crate::attack::SIGNIFICANCE;
use crate::stats::probability;

fn small_grid(strategy: Strategy) -> StrategyGrid {
    let defaults = StrategyGrid { runs_min: 100, runs_max: 1_000, ..StrategyGrid::of(strategy) };
    match strategy {
        Strategy::Eclipse => StrategyGrid {
            shares: vec![0.2],
            confirmations: vec![0, 2],
            spans: vec![0.5, 10.0],
            merchant_shares: vec![0.0, 0.1],
            ..defaults
        },
        Strategy::Race => StrategyGrid {
            shares: vec![0.1],
            confirmations: vec![0, 1],
            delays: vec![0.0, 0.5],
            ..defaults
        },
        Strategy::Vector76 => {
            StrategyGrid { shares: vec![0.1, 0.3], confirmations: vec![1, 2], ..defaults }
        }
    }
}

const ALL: [Strategy; 3] = [Strategy::Eclipse, Strategy::Race, Strategy::Vector76];

fn run(grid: &StrategyGrid, threads: usize) -> StrategyGridReport {
    grid.run(threads, |_| Watch::GoOn).expect("the grid is valid")
}

#[test]
fn small_grids_agree_with_theory() {
    for strategy in ALL {
        let report = run(&small_grid(strategy), 2);
        assert!(report.is_complete && report.is_as_expected, "{report:#?}");
        assert_eq!(report.runs, report.cells.iter().map(|cell| cell.runs).sum::<u64>());
        for cell in &report.cells {
            assert!(cell.successes <= cell.delivered && cell.delivered <= cell.runs, "{cell:?}");
            assert_eq!(cell.depths.values().sum::<u64>(), cell.successes, "{cell:?}");
            assert!(cell.depths.keys().all(|depth| *depth >= cell.confirmations), "{cell:?}");
        }
    }
}

#[test]
fn the_report_depends_on_the_seed_but_not_on_the_number_of_threads() {
    for strategy in ALL {
        let report = run(&small_grid(strategy), 1);
        assert_eq!(run(&small_grid(strategy), 3), report);
        let other_seed = run(&StrategyGrid { seed: 2, ..small_grid(strategy) }, 3);
        let successes = |report: &StrategyGridReport| {
            report.cells.iter().map(|cell| cell.successes).collect::<Vec<_>>()
        };
        assert_ne!(successes(&other_seed), successes(&report));
    }
}

#[test]
fn a_cell_does_not_depend_on_the_rest_of_the_grid() {
    let report = run(&small_grid(Strategy::Eclipse), 2);
    let is_chosen = |cell: &&StrategyCell| {
        (cell.merchant_share, cell.confirmations, cell.span) == (0.1, 2, 10.0)
    };
    let cell =
        report.cells.iter().find(is_chosen).expect("the grid has a cell with these parameters");
    let single_cell = StrategyGrid {
        confirmations: vec![2],
        spans: vec![10.0],
        merchant_shares: vec![0.1],
        ..small_grid(Strategy::Eclipse)
    };
    let alone = &run(&single_cell, 2).cells[0];
    assert_eq!(
        (alone.runs, &alone.depths, alone.delivered),
        (cell.runs, &cell.depths, cell.delivered)
    );
}

#[test]
fn cells_without_a_closed_form_are_untested_and_impossible_attacks_are_tested() {
    let report = run(&small_grid(Strategy::Race), 2);
    let cells: Vec<(u64, f64, Option<f64>, bool)> = report
        .cells
        .iter()
        .map(|cell| (cell.confirmations, cell.delay, cell.expected, cell.is_untested))
        .collect();
    // The merchant's side has a fifth of the honest hash power, 0.18 of the total. The rest, 0.82,
    // confirms the conflicting transaction.
    assert_eq!(
        cells,
        [
            (0, 0.0, Some(0.82), false),
            (0, 0.5, None, true),
            (1, 0.0, Some(0.0), false),
            (1, 0.5, None, true)
        ]
    );
    assert_eq!(report.cells_tested, 2);
    let mut cell = report.cells[2].clone();
    assert!(cell.is_as_expected());
    cell.interval_together = probability(1, 100, SIGNIFICANCE);
    assert!(
        !cell.is_as_expected(),
        "a single success of an impossible attack must contradict theory"
    );
}

#[test]
fn an_invalid_grid_is_rejected_with_the_reason() {
    let error_of =
        |grid: StrategyGrid| grid.run(1, |_| Watch::Stop).expect_err("the grid is invalid");
    for strategy in ALL {
        let valid = || small_grid(strategy);
        for share in [-0.1, 1.0, 0.999_999_9, f64::NAN] {
            assert!(
                matches!(
                    error_of(StrategyGrid { shares: vec![share], ..valid() }),
                    StrategyGridError::Share { .. }
                ),
                "{share}"
            );
        }
        for got in [-0.1, 1.1] {
            assert_eq!(
                error_of(StrategyGrid { merchant_shares: vec![got], ..valid() }),
                StrategyGridError::MerchantShare { got }
            );
        }
        for empty in [
            StrategyGrid { shares: vec![], ..valid() },
            StrategyGrid { merchant_shares: vec![], ..valid() },
            StrategyGrid { confirmations: vec![], ..valid() },
            StrategyGrid { spans: vec![], ..valid() },
            StrategyGrid { delays: vec![], ..valid() },
        ] {
            assert_eq!(error_of(empty), StrategyGridError::Empty);
        }
        let got = BLOCKS_MAX + 1;
        let expected = u64::from(strategy == Strategy::Vector76);
        assert_eq!(
            error_of(StrategyGrid { confirmations: vec![got], ..valid() }),
            StrategyGridError::Confirmations { expected, got }
        );
        for (min, max) in [(0, 1), (2, 1), (1, RUNS_MAX + 1)] {
            assert_eq!(
                error_of(StrategyGrid { runs_min: min, runs_max: max, ..valid() }),
                StrategyGridError::Runs { min, max }
            );
        }
        let (span, delay) = match strategy {
            Strategy::Eclipse => (0.0, 0.1),
            Strategy::Race => (1.0, DELAY_MAX + 0.1),
            Strategy::Vector76 => (1.0, 0.1),
        };
        assert_eq!(
            error_of(StrategyGrid { spans: vec![span], ..valid() }),
            StrategyGridError::Span { got: span }
        );
        let expected = if strategy == Strategy::Race { DELAY_MAX } else { 0.0 };
        assert_eq!(
            error_of(StrategyGrid { delays: vec![delay], ..valid() }),
            StrategyGridError::Delay { expected, got: delay }
        );
    }
    let unconfirmed = StrategyGrid { confirmations: vec![0], ..small_grid(Strategy::Vector76) };
    assert_eq!(error_of(unconfirmed), StrategyGridError::Confirmations { expected: 1, got: 0 });
    let too_long = StrategyGrid { spans: vec![SPAN_MAX + 1.0], ..small_grid(Strategy::Eclipse) };
    assert_eq!(error_of(too_long), StrategyGridError::Span { got: SPAN_MAX + 1.0 });
}

#[test]
fn the_json_field_names_of_a_report_are_stable() {
    let report = serde_json::to_value(run(&small_grid(Strategy::Eclipse), 2))
        .expect("a report can be serialised");
    let names = |value: &serde_json::Value| {
        value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>()
    };
    assert_eq!(
        names(&report),
        ["cells", "cells_tested", "grid", "is_as_expected", "is_complete", "runs"]
    );
    assert_eq!(
        names(&report["grid"]),
        [
            "confirmations",
            "delays",
            "merchant_shares",
            "runs_max",
            "runs_min",
            "seed",
            "shares",
            "spans",
            "strategy"
        ]
    );
    assert_eq!(report["grid"]["strategy"], "eclipse");
    assert_eq!(
        names(&report["cells"][0]),
        [
            "attacker_blocks_mean",
            "confirmations",
            "delay",
            "delivered",
            "depths",
            "expected",
            "expected_of_majority",
            "interval",
            "interval_together",
            "is_untested",
            "merchant_share",
            "runs",
            "share",
            "span",
            "success",
            "successes"
        ]
    );
}
