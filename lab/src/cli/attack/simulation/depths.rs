//! The depths of reorganisations, after a partition or a secret branch.

use synod_attacks::depth::{EXPECTED_MIN, ReorgDepth};
use synod_attacks::{Findings, Parameter, Prices};
use synod_plots::{Plot, Point, Series};

use super::balances::{NO_BREAK_EVEN, format_coins};
use super::findings::{column, settings, varies};
use super::{show_interval, verdict};
use crate::cli::layout::wrap;
use crate::shell::{Shell, format_number, render};

/// A row for each tested depth of each case. With prices, it has what a merchant on the losing side
/// loses on average, if it waits for as many confirmations.
pub(super) fn text(shell: Shell, found: &Findings, prices: Option<Prices>) -> String {
    // The first parameter changes fastest.
    let parameters = || found.study.model.parameters.iter().rev();
    let mut header: Vec<String> = parameters().map(|parameter| column(parameter.name)).collect();
    header.extend(["runs", "depth", "runs this deep", "probability"].map(column));
    header.extend(["99 %".to_owned(), column("theory"), String::new()]);
    header.extend(prices.map(|_| column("stolen")));
    let mut table = shell.table(&header.iter().map(String::as_str).collect::<Vec<_>>());
    let depths = found.depths();
    for (cell, depths) in found.cells.iter().zip(&depths).filter(|(cell, _)| cell.runs > 0) {
        for depth in depths.iter().filter(|depth| !depth.is_untested) {
            let case = parameters().map(|parameter| (parameter.value)(&cell.case).to_string());
            table.add_row(
                case.chain([
                    cell.runs.to_string(),
                    depth.depth.to_string(),
                    depth.runs.to_string(),
                    format_number(depth.probability),
                    show_interval(&depth.interval),
                    format_number(depth.expected),
                    verdict(false, depth.is_as_expected()).to_owned(),
                ])
                .chain(prices.map(|prices| format_coins(prices.amount * depth.probability)))
                .collect::<Vec<_>>(),
            );
        }
    }
    let conclusion = if !found.is_complete {
        "Interrupted before all runs ended."
    } else if found.is_refuted() {
        "Some depths disagree with theory."
    } else if depths.iter().flatten().all(|depth| depth.is_untested) {
        "No depth could be tested: a test needs 100 expected occurrences. Increase --runs."
    } else {
        "All depths agree with theory (joint confidence level 99 %)."
    };
    let mut text = format!(
        "{}\n\n{} partitions between two replicas. {conclusion}",
        render(&table),
        found.runs()
    );
    if prices.is_some() {
        let balance = format!(
            "STOLEN is what a merchant on the losing side loses on average, if it delivers at DEPTH \
             confirmations. The attacker mines nothing, and forfeits nothing; {NO_BREAK_EVEN}."
        );
        text += &format!("\n\n{}", wrap(shell, &balance));
    }
    text
}

/// A series for each case whose depths theory predicts.
pub(super) fn plot(found: &Findings) -> Plot {
    let model = found.study.model;
    let varied: Vec<&Parameter> = model.parameters.iter().filter(|it| varies(found, it)).collect();
    let mut series = Vec::new();
    for (cell, depths) in found.cells.iter().zip(found.depths()) {
        if cell.runs > 0 && !depths.is_empty() {
            let name =
                if varied.is_empty() { model.name.to_owned() } else { settings(cell, &varied) };
            series.push(depth_series(name, &depths));
        }
    }
    Plot {
        title: format!("{}: depth of the reorganisation, theory as lines", model.name),
        x: "depth d in blocks".into(),
        y: "probability of depth d or more".into(),
        is_log: true,
        series,
        ..Plot::default()
    }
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
