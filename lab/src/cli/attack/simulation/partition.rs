//! `synod attack double-spend --sim --strategy partition`: the depth of the reorganisation when a
//! partition heals.

use synod_experiment::plot::{Plot, Point, Series};
use synod_scenario::attack::depth::{EXPECTED_MIN, PartitionGrid, PartitionGridReport, ReorgDepth};

use super::{SimulatedAttack, or_default, reject_options, show_interval, simulate, verdict};
use crate::cli::attack::double_spend::DoubleSpendArgs;
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

pub(in crate::cli::attack) async fn partition(
    context: &Context,
    args: DoubleSpendArgs,
) -> Result<Exit, CommandError> {
    let without_effect = [
        ("--in-hand", args.in_hand.is_some()),
        ("--held", args.held),
        ("--give-up", args.give_up.is_some()),
        ("--depth-svg", args.depth_svg.is_some()),
        ("--delay", !args.delay.is_empty()),
        ("--merchant-share", !args.merchant_share.is_empty()),
        ("--confirmations", !args.confirmations.is_empty()),
        ("--runs-max", args.runs_max.is_some()),
    ];
    reject_options(&args, &without_effect)?;
    let default = PartitionGrid::default();
    let grid = PartitionGrid {
        shares: or_default(args.share, default.shares),
        spans: or_default(args.span, default.spans),
        runs: args.runs.unwrap_or(default.runs),
        seed: args.simulation.seed,
    };
    simulate(context, args.simulation, move |jobs, watch| grid.run(jobs, watch)).await
}

impl SimulatedAttack for PartitionGridReport {
    const NAME: &'static str = "double-spend";

    fn is_unrefuted(&self) -> bool {
        self.is_as_expected || self.depths_tested == 0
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

fn plot(report: &PartitionGridReport) -> Plot {
    let series = report.cells.iter().filter(|cell| cell.runs > 0).map(|cell| {
        let name = format!("share {}, {} block times", cell.share, cell.span);
        depth_series(name, &cell.depths)
    });
    depth_plot("Partition", series.collect())
}

fn text(shell: Shell, report: &PartitionGridReport) -> String {
    let header = [
        "#SHARE",
        "#SPAN",
        "#RUNS",
        "#DEPTH",
        "#RUNS THIS DEEP",
        "#PROBABILITY",
        "99 %",
        "#THEORY",
        "",
    ];
    let mut table = shell.table(&header);
    for cell in report.cells.iter().filter(|cell| cell.runs > 0) {
        for depth in cell.depths.iter().filter(|depth| !depth.is_untested) {
            table.add_row([
                cell.share.to_string(),
                cell.span.to_string(),
                cell.runs.to_string(),
                depth.depth.to_string(),
                depth.runs.to_string(),
                format_number(depth.probability),
                show_interval(&depth.interval),
                format_number(depth.expected),
                verdict(false, depth.is_as_expected()).to_owned(),
            ]);
        }
    }
    let conclusion = match (report.is_complete, report.is_as_expected) {
        (false, _) => "Interrupted before all runs ended.",
        (true, _) if report.depths_tested == 0 => {
            "No depth could be tested: a test needs 100 expected occurrences. Increase --runs."
        }
        (true, true) => "All depths agree with theory (joint confidence level 99 %).",
        (true, false) => "Some depths disagree with theory.",
    };
    format!("{}\n\n{} partitions between two replicas. {conclusion}", render(&table), report.runs)
}

/// Plots, for each depth, the probability of a reorganisation of at least this depth. Leaves out
/// depths whose theoretical probability is below [`EXPECTED_MIN`].
pub(super) fn depth_series(name: String, depths: &[ReorgDepth]) -> Series {
    let depths = || depths.iter().filter(|depth| depth.expected >= EXPECTED_MIN);
    let points = depths().filter(|depth| !depth.is_untested).map(|depth| Point {
        x: depth.depth as f64,
        y: depth.probability,
        low: depth.interval.low,
        high: depth.interval.high,
    });
    let line = depths().map(|depth| (depth.depth as f64, depth.expected));
    Series { name, points: points.collect(), line: line.collect() }
}

pub(super) fn depth_plot(scenario: &str, series: Vec<Series>) -> Plot {
    Plot {
        title: format!("{scenario}: depth of the reorganisation, theory as lines"),
        x: "depth d in blocks".into(),
        y: "probability of depth d or more".into(),
        is_log_x: false,
        is_log: true,
        series,
        ..Plot::default()
    }
}

#[cfg(test)]
mod tests {
    use synod_scenario::stats::Interval;

    use super::*;

    #[test]
    fn rare_depths_are_not_plotted() {
        let depth = |depth: u64, expected: f64, is_untested: bool| {
            let interval = Interval { low: 0.0, high: 1.0 };
            ReorgDepth {
                depth,
                runs: 1,
                probability: expected,
                interval,
                interval_together: interval,
                expected,
                is_untested,
            }
        };
        let depths = [depth(1, 0.5, false), depth(2, 0.01, true), depth(3, 1e-4, true)];
        let Series { points, line, .. } = depth_series("some".into(), &depths);
        assert_eq!(points.iter().map(|point| point.x).collect::<Vec<f64>>(), [1.0]);
        assert_eq!(line, [(1.0, 0.5), (2.0, 0.01)]);
    }
}
