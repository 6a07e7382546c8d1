//! `synod attack double-spend --sim`: the strategies `eclipse`, `race` and `vector76`, whose
//! success depends on the merchant's connections.

use synod_experiment::plot::{Plot, Point, Series};
use synod_scenario::attack::strategy::{Strategy, StrategyCell, StrategyGrid, StrategyGridReport};
use synod_scenario::attack::theory;

use super::{SimulatedAttack, or_default, reject_options, show_interval, simulate, verdict};
use crate::cli::attack::double_spend::DoubleSpendArgs;
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

pub(in crate::cli::attack) async fn merchant(
    context: &Context,
    strategy: Strategy,
    args: DoubleSpendArgs,
) -> Result<Exit, CommandError> {
    let without_effect = [
        ("--in-hand", args.in_hand.is_some()),
        ("--held", args.held),
        ("--give-up", args.give_up.is_some()),
        ("--depth-svg", args.depth_svg.is_some()),
        ("--span", strategy != Strategy::Eclipse && !args.span.is_empty()),
        ("--delay", strategy != Strategy::Race && !args.delay.is_empty()),
    ];
    reject_options(&args, &without_effect)?;
    let default = StrategyGrid::of(strategy);
    let runs_min = args.runs.unwrap_or(default.runs_min);
    let grid = StrategyGrid {
        strategy,
        shares: or_default(args.share, default.shares),
        merchant_shares: or_default(args.merchant_share, default.merchant_shares),
        confirmations: or_default(args.confirmations, default.confirmations),
        spans: or_default(args.span, default.spans),
        delays: or_default(args.delay, default.delays),
        runs_min,
        runs_max: args.runs_max.unwrap_or(default.runs_max).max(runs_min),
        seed: args.simulation.seed,
    };
    simulate(context, args.simulation, move |jobs, watch| grid.run(jobs, watch)).await
}

impl SimulatedAttack for StrategyGridReport {
    const NAME: &'static str = "double-spend";

    fn is_unrefuted(&self) -> bool {
        self.is_as_expected || self.cells_tested == 0
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn plot(&self) -> Plot {
        plot(self)
    }

    fn text(&self, shell: Shell) -> String {
        text(shell, self)
    }
}

fn text(shell: Shell, report: &StrategyGridReport) -> String {
    let header = [
        "#SHARE",
        "#MERCHANT SHARE",
        "#Z",
        "#SPAN",
        "#DELAY",
        "#RUNS",
        "#DELIVERED",
        "#WON",
        "#SUCCESS",
        "99 %",
        "#THEORY",
        "",
        "#MAJORITY THEORY",
    ];
    let mut table = shell.table(&header);
    // After an interruption, cells without runs are left out.
    for cell in report.cells.iter().filter(|cell| cell.runs > 0) {
        table.add_row([
            cell.share.to_string(),
            cell.merchant_share.to_string(),
            cell.confirmations.to_string(),
            cell.span.to_string(),
            cell.delay.to_string(),
            cell.runs.to_string(),
            cell.delivered.to_string(),
            cell.successes.to_string(),
            format_number(cell.success),
            show_interval(&cell.interval),
            cell.expected.map_or_else(|| "-".to_owned(), format_number),
            verdict(cell.is_untested, cell.is_as_expected()).to_owned(),
            format_number(cell.expected_of_majority),
        ]);
    }
    let conclusion = match (report.is_complete, report.is_as_expected) {
        (false, _) => "Interrupted before all runs ended.",
        (true, _) if report.cells_tested == 0 => {
            "No cell could be tested: a test needs a closed form and 100 expected successes."
        }
        (true, true) => "All tested cells agree with theory (joint confidence level 99 %).",
        (true, false) => "Some tested cells disagree with theory.",
    };
    let name = report.grid.strategy.name();
    format!("{}\n\n{} simulated {name} attacks. {conclusion}", render(&table), report.runs)
}

/// Removes duplicates and keeps the order.
pub(super) fn distinct<T: PartialEq>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut distinct = Vec::new();
    for item in all {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}

/// What the cells on one line of the plot have in common.
#[derive(Clone, Copy, PartialEq)]
struct Line {
    share: f64,
    merchant_share: f64,
    confirmations: u64,
    delay: f64,
}

fn plot(report: &StrategyGridReport) -> Plot {
    let is_eclipse = report.grid.strategy == Strategy::Eclipse;
    let line_of = |cell: &StrategyCell| -> Line {
        // For an eclipse, the x-axis shows the duration. For other strategies, it shows the number
        // of confirmations, so that a line has cells with different numbers.
        let confirmations = if is_eclipse { cell.confirmations } else { 0 };
        Line {
            share: cell.share,
            merchant_share: cell.merchant_share,
            confirmations,
            delay: cell.delay,
        }
    };
    let series = distinct(report.cells.iter().map(line_of)).into_iter().map(|line| {
        let cells: Vec<&StrategyCell> =
            report.cells.iter().filter(|cell| line_of(cell) == line).collect();
        let x_of =
            |cell: &StrategyCell| if is_eclipse { cell.span } else { cell.confirmations as f64 };
        let points = cells.iter().filter(|cell| cell.runs > 0).map(|cell| Point {
            x: x_of(cell),
            y: cell.success,
            low: cell.interval.low,
            high: cell.interval.high,
        });
        let theory = match is_eclipse {
            true => eclipse_theory(&report.grid, line),
            false => cells.iter().filter_map(|cell| Some((x_of(cell), cell.expected?))).collect(),
        };
        Series { name: line_name(report, line), points: points.collect(), line: theory }
    });
    let (x_name, x_label) =
        if is_eclipse { ("duration", "block times") } else { ("confirmations", "confirmations z") };
    Plot {
        title: format!(
            "Double spends by {}: success by {x_name}, theory as lines",
            report.grid.strategy.name()
        ),
        x: x_label.into(),
        y: "probability of success".into(),
        is_log_x: is_eclipse,
        is_log: !is_eclipse,
        series: series.collect(),
        ..Plot::default()
    }
}

fn line_name(report: &StrategyGridReport, line: Line) -> String {
    let Line { share, merchant_share, confirmations, delay } = line;
    let mut name = format!("share {share}");
    if report.grid.merchant_shares.len() > 1 {
        name += &format!(", merchant share {merchant_share}");
    }
    if report.grid.strategy == Strategy::Eclipse {
        name += &format!(", z = {confirmations}");
    }
    if report.grid.delays.len() > 1 {
        name += &format!(", delay {delay}");
    }
    name
}

/// The theoretical success rate of an eclipse, also for durations between those of the grid.
fn eclipse_theory(grid: &StrategyGrid, line: Line) -> Vec<(f64, f64)> {
    let Line { share, merchant_share, confirmations, .. } = line;
    let minimum = grid.spans.iter().copied().fold(f64::INFINITY, f64::min);
    let maximum = grid.spans.iter().copied().fold(0.0, f64::max);
    let steps = (0..=LINE_STEPS)
        .map(|step| minimum * (maximum / minimum).powf(f64::from(step) / f64::from(LINE_STEPS)));
    let merchant = merchant_share * (1.0 - share);
    steps.map(|span| (span, theory::eclipse(share, merchant, confirmations, span))).collect()
}

/// The number of steps of a theory line.
const LINE_STEPS: u32 = 60;

#[cfg(test)]
mod tests {
    use synod_scenario::Watch;

    use super::*;

    fn names(plot: &Plot) -> Vec<&str> {
        plot.series.iter().map(|series| series.name.as_str()).collect()
    }

    #[test]
    fn an_eclipse_is_plotted_by_duration_and_a_race_by_confirmations() {
        let small_grid = |strategy: Strategy| StrategyGrid {
            shares: vec![0.2],
            runs_min: 20,
            runs_max: 20,
            ..StrategyGrid::of(strategy)
        };
        let grid = StrategyGrid {
            confirmations: vec![0, 2],
            spans: vec![4.0, 16.0],
            ..small_grid(Strategy::Eclipse)
        };
        let drawn = plot(&grid.run(1, |_| Watch::GoOn).expect("the grid is valid"));
        assert_eq!(names(&drawn), ["share 0.2, z = 0", "share 0.2, z = 2"]);
        let Series { points, line, .. } = &drawn.series[1];
        assert_eq!(points.iter().map(|point| point.x).collect::<Vec<f64>>(), [4.0, 16.0]);
        assert_eq!(line.len(), LINE_STEPS as usize + 1);
        assert_eq!((line[0].0, line[0].1), (4.0, theory::eclipse(0.2, 0.0, 2, 4.0)));

        let grid = StrategyGrid {
            delays: vec![0.0, 0.5],
            confirmations: vec![0, 1],
            ..small_grid(Strategy::Race)
        };
        let drawn = plot(&grid.run(1, |_| Watch::GoOn).expect("the grid is valid"));
        assert_eq!(names(&drawn), ["share 0.2, delay 0", "share 0.2, delay 0.5"]);
        assert_eq!(
            (drawn.series[0].line.len(), drawn.series[1].line.len()),
            (2, 0),
            "a race must have a theory line only without a delay"
        );
    }
}
