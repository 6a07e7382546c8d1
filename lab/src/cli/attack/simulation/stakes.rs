//! `synod attack double-spend --sim --stake`: an attacker with stake instead of hash rate.

use synod_experiment::plot::{Plot, Point, Series};
use synod_scenario::attack::stake::{StakeAttackCell, StakeAttackGrid, StakeAttackGridReport};

use super::merchant::distinct;
use super::{SimulatedAttack, or_default, reject_options, show_interval, simulate, verdict};
use crate::cli::attack::double_spend::{DoubleSpendArgs, GIVE_UP};
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

pub(in crate::cli::attack) async fn stakes(
    context: &Context,
    args: DoubleSpendArgs,
) -> Result<Exit, CommandError> {
    let without_effect = [
        ("--in-hand", args.in_hand.is_some()),
        ("--held", args.held),
        ("--depth-svg", args.depth_svg.is_some()),
        ("--delay", !args.delay.is_empty()),
        ("--span", !args.span.is_empty()),
        ("--merchant-share", !args.merchant_share.is_empty()),
    ];
    reject_options(&args, &without_effect)?;
    let default = StakeAttackGrid::default();
    let runs_min = args.runs.unwrap_or(default.runs_min);
    let grid = StakeAttackGrid {
        shares: or_default(args.share, default.shares),
        confirmations: or_default(args.confirmations, default.confirmations),
        branches: default.branches,
        slashers: default.slashers,
        behind_max: args.give_up.unwrap_or(GIVE_UP),
        runs_min,
        runs_max: args.runs_max.unwrap_or(default.runs_max).max(runs_min),
        seed: args.simulation.seed,
    };
    simulate(context, args.simulation, move |jobs, watch| grid.run(jobs, watch)).await
}

impl SimulatedAttack for StakeAttackGridReport {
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

fn text(shell: Shell, report: &StakeAttackGridReport) -> String {
    let header = [
        "#SHARE",
        "#Z",
        "MINTS ON",
        "SLASHER",
        "#RUNS",
        "#WON",
        "#SUCCESS",
        "99 %",
        "#THEORY",
        "",
        "#STAKES SLASHED",
        "#BLOCKS PAID",
    ];
    let mut table = shell.table(&header);
    // After an interruption, cells without runs are left out.
    for cell in report.cells.iter().filter(|cell| cell.runs > 0) {
        table.add_row([
            cell.share.to_string(),
            cell.confirmations.to_string(),
            cell.branches.name().to_owned(),
            if cell.slasher { "on" } else { "off" }.to_owned(),
            cell.runs.to_string(),
            cell.successes.to_string(),
            format_number(cell.success),
            show_interval(&cell.interval),
            format_number(cell.expected),
            verdict(cell.is_untested, cell.is_as_expected()).to_owned(),
            cell.stakes_lost.to_string(),
            format_number(cell.blocks_paid_mean),
        ]);
    }
    let conclusion = match (report.is_complete, report.is_as_expected) {
        (false, _) => "Interrupted before all runs ended.",
        (true, _) if report.cells_tested == 0 => {
            "No cell could be tested: a test needs 100 expected successes. Increase --runs-max."
        }
        (true, true) => "All tested cells agree with theory (joint confidence level 99 %).",
        (true, false) => "Some tested cells disagree with theory.",
    };
    format!(
        "{}\n\n{} races between proof-of-stake replicas. {conclusion}",
        render(&table),
        report.runs
    )
}

fn plot(report: &StakeAttackGridReport) -> Plot {
    let line_of = |cell: &StakeAttackCell| (cell.share, cell.branches, cell.slasher);
    let series = distinct(report.cells.iter().map(line_of)).into_iter().map(|line| {
        let cells = || report.cells.iter().filter(|cell| line_of(cell) == line);
        let points = cells().filter(|cell| cell.runs > 0 && !cell.is_untested).map(|cell| Point {
            x: cell.confirmations as f64,
            y: cell.success,
            low: cell.interval.low,
            high: cell.interval.high,
        });
        let theory = cells().map(|cell| (cell.confirmations as f64, cell.expected));
        let (share, branches, slasher) = line;
        let slasher = if slasher { "with Slasher" } else { "without Slasher" };
        let name = format!("share {share}, {}, {slasher}", branches.name());
        Series { name, points: points.collect(), line: theory.collect() }
    });
    Plot {
        title: "Double spends with stake: success by confirmations, theory as lines".into(),
        x: "confirmations z".into(),
        y: "probability of success".into(),
        is_log_x: false,
        is_log: true,
        series: series.collect(),
        ..Plot::default()
    }
}

#[cfg(test)]
mod tests {
    use synod_scenario::Watch;

    use super::*;

    fn names(plot: &Plot) -> Vec<&str> {
        plot.series.iter().map(|series| series.name.as_str()).collect()
    }

    #[test]
    fn the_plot_has_a_line_for_each_share_branch_choice_and_slasher_setting() {
        let grid = StakeAttackGrid {
            shares: vec![0.4, 0.6],
            confirmations: vec![1, 2],
            runs_min: 2,
            runs_max: 2,
            ..StakeAttackGrid::default()
        };
        let drawn = plot(&grid.run(1, |_| Watch::GoOn).expect("the grid is valid"));
        assert_eq!(drawn.series.len(), 8);
        assert_eq!(
            names(&drawn)[3..5],
            ["share 0.4, both, without Slasher", "share 0.6, secret, with Slasher"]
        );
        assert!(
            drawn.series.iter().all(|series| series.line.len() == 2 && series.points.is_empty())
        );
    }
}
