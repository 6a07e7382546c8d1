//! Runs the model of an attack on a grid, and holds its findings against theory.

use std::num::NonZero;
use std::ops::RangeInclusive;
use std::thread::available_parallelism;

use synod_attacks::{Axis, Findings, Grid, Model};
use synod_scenario::Watch;

use crate::show;

/// Prints the findings of the default grid with these axes. They must agree with theory.
pub(crate) fn findings(
    model: &'static Model,
    runs: RangeInclusive<u64>,
    axes: impl IntoIterator<Item = Axis>,
) -> Findings {
    let mut grid = Grid::of(model);
    grid.runs = runs;
    for axis in axes {
        assert!(grid.set(axis), "{} lacks an axis", model.name);
    }
    let threads = available_parallelism().map_or(1, NonZero::get);
    let found = grid.study().run(threads, &mut |_| Watch::GoOn).expect("the grid is valid");
    print(&found);
    assert!(found.is_complete && found.is_as_expected(), "{found:#?}");
    found
}

fn print(found: &Findings) {
    let model = found.study.model;
    let parameters = Vec::from_iter(model.parameters.iter().map(|it| it.name)).join(", ");
    println!("\n{}\n", model.name);
    println!("| {parameters} | runs | expected | interval | figures |\n|---|---|---|---|---|");
    let number = |value: Option<f64>| value.map_or_else(|| "-".to_owned(), |it| format!("{it:.4}"));
    for cell in &found.cells {
        let case = model.parameters.iter().map(|it| (it.value)(&cell.case).to_string());
        let figures = cell.figures.iter().map(|(name, it)| format!("{name} {}", number(*it)));
        let interval =
            if cell.is_untested { "untested".into() } else { show(cell.interval_together) };
        println!(
            "| {} | {} | {} | {interval} | {} |",
            Vec::from_iter(case).join(", "),
            cell.runs,
            number(cell.expected),
            Vec::from_iter(figures).join(", "),
        );
    }
}
