//! `synod attack double-spend --sim`: the `majority` strategy, as races between two replicas.

use synod_experiment::attack::confirmations_needed;
use synod_experiment::plot::{Plot, Point, Series};
use synod_scenario::attack::double_spend::{DoubleSpendGrid, DoubleSpendGridReport};
use synod_scenario::attack::theory;
use synod_scenario::private_mining::Wait;

use super::partition::{depth_plot, depth_series};
use super::{
    SimulatedAttack, or_default, reject_options, show_interval, simulate, verdict, write_plot,
};
use crate::cli::attack::double_spend::{DoubleSpendArgs, GIVE_UP};
use crate::cli::context::Context;
use crate::cli::layout::wrap;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

pub(in crate::cli::attack) async fn majority(
    context: &Context,
    args: DoubleSpendArgs,
) -> Result<Exit, CommandError> {
    let without_effect =
        [("--span", !args.span.is_empty()), ("--merchant-share", !args.merchant_share.is_empty())];
    reject_options(&args, &without_effect)?;
    let default = DoubleSpendGrid::default();
    let runs_min = args.runs.unwrap_or(default.runs_min);
    let grid = DoubleSpendGrid {
        shares: or_default(args.share, default.shares),
        confirmations: or_default(args.confirmations, default.confirmations),
        delays: or_default(args.delay, default.delays),
        in_hand: args.in_hand.unwrap_or(default.in_hand),
        wait: if args.held { Wait::Held } else { Wait::Raced },
        behind_max: args.give_up.unwrap_or(GIVE_UP),
        runs_min,
        runs_max: args.runs_max.unwrap_or(default.runs_max).max(runs_min),
        seed: args.simulation.seed,
    };
    let depth_svg = args.depth_svg;
    simulate(context, args.simulation, move |jobs, watch| {
        let report = grid.run(jobs, watch).map_err(CommandError::usage)?;
        write_plot(depth_svg.as_deref(), || depths_plot(&report))?;
        Ok::<_, CommandError>(report)
    })
    .await
}

impl SimulatedAttack for DoubleSpendGridReport {
    const NAME: &'static str = "double-spend";

    fn is_unrefuted(&self) -> bool {
        self.is_as_expected || self.cells_tested == 0
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn plot(&self) -> Plot {
        success_plot(self)
    }

    fn text(&self, shell: Shell) -> String {
        text(shell, self)
    }
}

fn text(shell: Shell, report: &DoubleSpendGridReport) -> String {
    let has_delays = report.grid.delays != [0.0];
    let mut header =
        vec!["#SHARE", "#Z", "#SUCCESS", "99 %", "#THEORY", "#ROSENFELD", "#NAKAMOTO", ""];
    header.splice(2..2, has_delays.then_some("#DELAY"));
    let mut table = shell.table(&header);
    // After an interruption, cells without runs are left out.
    for cell in report.cells.iter().filter(|cell| cell.runs > 0) {
        let [rosenfeld, nakamoto] =
            [theory::rosenfeld, theory::nakamoto].map(|of| of(cell.share, cell.confirmations));
        let mut row = vec![cell.share.to_string(), cell.confirmations.to_string()];
        row.extend(has_delays.then(|| cell.delay.to_string()));
        row.extend([format_number(cell.success), show_interval(&cell.interval)]);
        row.extend([cell.expected, rosenfeld, nakamoto].map(format_number));
        let is_remarkable = cell.is_untested || !cell.is_as_expected();
        let remark =
            if is_remarkable { verdict(cell.is_untested, cell.is_as_expected()) } else { "" };
        row.push(remark.to_owned());
        table.add_row(row);
    }
    let author = match report.grid.wait {
        Wait::Held => "Nakamoto's",
        Wait::Raced => "Rosenfeld's",
    };
    let conclusion = match (report.is_complete, report.is_as_expected) {
        (false, _) => "Interrupted before all runs ended.",
        (true, _) if report.cells_tested == 0 => {
            "No cell could be tested: a test needs 100 expected successes. Increase --runs-max."
        }
        (true, true) => "All tested cells agree with it (joint confidence level 99 %).",
        (true, false) => "Some tested cells disagree with it.",
    };
    let explanation = format!(
        "{} races between two replicas. THEORY is {author} model for this attacker, who gives up \
         {} blocks behind. {conclusion} Nakamoto lets honest blocks come at fixed times, which \
         understates the risk.",
        report.runs, report.grid.behind_max
    );
    let advice = report.grid.shares.iter().map(|share| confirmations_needed(*share));
    let paragraphs: Vec<String> =
        [explanation].into_iter().chain(advice).map(|text| wrap(shell, &text)).collect();
    format!("{}\n\n{}", render(&table), paragraphs.join("\n\n"))
}

fn success_plot(report: &DoubleSpendGridReport) -> Plot {
    let delay_count = report.grid.delays.len();
    let confirmations_count = report.grid.confirmations.len();
    // The cells are ordered by share, then by confirmations, then by delay.
    let lines = (0..report.grid.shares.len())
        .flat_map(|share| (0..delay_count).map(move |delay| (share, delay)));
    let series = lines.map(|(share_index, delay_index)| {
        let cell_index = move |confirmations_index: usize| {
            (share_index * confirmations_count + confirmations_index) * delay_count + delay_index
        };
        let cells = || {
            (0..confirmations_count).filter_map(move |index| report.cells.get(cell_index(index)))
        };
        let share = report.grid.shares[share_index];
        let delay = report.grid.delays[delay_index];
        let points = cells().filter(|cell| !cell.is_untested && cell.runs > 0).map(|cell| Point {
            x: cell.confirmations as f64,
            y: cell.success,
            low: cell.interval.low,
            high: cell.interval.high,
        });
        let line = cells().map(|cell| (cell.confirmations as f64, cell.expected));
        let name = if delay > 0.0 {
            format!("share {share}, delay {delay}")
        } else {
            format!("share {share}")
        };
        Series { name, points: points.collect(), line: line.collect() }
    });
    Plot {
        title: "Double spends: success by confirmations, theory as lines".into(),
        x: "confirmations z".into(),
        y: "probability of success".into(),
        is_log_x: false,
        is_log: true,
        series: series.collect(),
        ..Plot::default()
    }
}

fn depths_plot(report: &DoubleSpendGridReport) -> Plot {
    let cells = report.cells.iter().filter(|cell| cell.runs > 0 && cell.delay == 0.0);
    let series = cells.map(|cell| {
        let name = format!("share {}, z = {}", cell.share, cell.confirmations);
        depth_series(name, &report.depths(cell))
    });
    depth_plot("Secret branch", series.collect())
}
