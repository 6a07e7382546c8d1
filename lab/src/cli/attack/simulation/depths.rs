//! The depths of reorganisations, after a partition or a secret branch.

use synod_experiment::plot::{Plot, Point, Series};
use synod_scenario::attack::Findings;
use synod_scenario::attack::depth::{EXPECTED_MIN, PartitionGridReport, ReorgDepth};
use synod_scenario::attack::double_spend::DoubleSpendGridReport;

use super::{SimulationArgs, exit, print, show_interval, verdict, write_plot};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

/// Plots and prints the report of partitions, which has a result for each depth.
pub(in crate::cli::attack) fn finish(
    shell: Shell,
    args: &SimulationArgs,
    found: &Findings,
    report: &PartitionGridReport,
) -> Result<Exit, CommandError> {
    write_plot(args.svg.as_deref(), || plot(report))?;
    print(shell, "double-spend", report, || text(shell, report));
    Ok(exit(found, !report.is_as_expected && report.depths_tested > 0))
}

pub(in crate::cli::attack) fn of_secret_branches(report: &DoubleSpendGridReport) -> Plot {
    let cells = report.cells.iter().filter(|cell| cell.runs > 0 && cell.delay == 0.0);
    let series = cells.map(|cell| {
        let name = format!("share {}, z = {}", cell.share, cell.confirmations);
        depth_series(name, &report.depths(cell))
    });
    depth_plot("Secret branch", series.collect())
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
fn depth_series(name: String, depths: &[ReorgDepth]) -> Series {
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

fn depth_plot(scenario: &str, series: Vec<Series>) -> Plot {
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
