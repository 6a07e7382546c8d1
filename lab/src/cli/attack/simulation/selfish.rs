//! `synod attack selfish-mining --sim`: simulates selfish mining and compares the revenue with Eyal
//! and Sirer 2014.

use synod_experiment::plot::{Plot, Point, Series};
use synod_scenario::attack::selfish::{
    ALPHA_MAX, Gain, SelfishMiningCell, SelfishMiningGrid, SelfishMiningGridReport,
};
use synod_scenario::attack::theory;

use super::{SimulatedAttack, SimulationArgs, show_interval, simulate, verdict};
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

pub(in crate::cli::attack) async fn selfish(
    context: &Context,
    grid: SelfishMiningGrid,
    args: SimulationArgs,
) -> Result<Exit, CommandError> {
    simulate(context, args, move |jobs, watch| grid.run(jobs, watch)).await
}

impl SimulatedAttack for SelfishMiningGridReport {
    const NAME: &'static str = "selfish-mining";

    fn is_unrefuted(&self) -> bool {
        self.cells.iter().all(SelfishMiningCell::is_as_expected)
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn plot(&self) -> Plot {
        revenue_plot(self)
    }

    fn text(&self, shell: Shell) -> String {
        text(shell, self)
    }
}

fn text(shell: Shell, report: &SelfishMiningGridReport) -> String {
    let mut table = shell.table(&[
        "#GAMMA",
        "#ALPHA",
        "#BLOCKS",
        "#REVENUE",
        "99 %",
        "#THEORY",
        "",
        "PROFITABLE",
        "#THRESHOLD",
    ]);
    // After an interruption, cells without runs are left out.
    for cell in report.cells.iter().filter(|cell| cell.runs > 0) {
        let profitable = match cell.gain {
            Gain::Less => "no",
            Gain::More => "yes",
            Gain::Undecided => "undecided",
        };
        table.add_row([
            cell.gamma.to_string(),
            format_number(cell.alpha),
            (cell.pool_found + cell.others_found).to_string(),
            format_number(cell.revenue),
            show_interval(&cell.interval),
            format_number(cell.expected),
            verdict(cell.is_untested(), cell.is_as_expected()).to_owned(),
            profitable.to_owned(),
            format_number(cell.threshold),
        ]);
    }
    let conclusion = match (report.is_complete, report.is_unrefuted()) {
        (false, _) => "Interrupted before all runs ended.",
        (true, true) if report.cells.iter().any(SelfishMiningCell::is_untested) => {
            "Undecided: some intervals are too wide for a test. Increase --runs or --blocks."
        }
        (true, true) => {
            "All cells agree with equation 8 of Eyal and Sirer 2014 (joint confidence level 99 %)."
        }
        (true, false) => "Some cells disagree with equation 8 of Eyal and Sirer 2014.",
    };
    format!("{}\n\n{conclusion}", render(&table))
}

fn revenue_plot(report: &SelfishMiningGridReport) -> Plot {
    // The cells are ordered by γ, then by α.
    let series = report.grid.gammas.iter().zip(report.cells.chunks(report.grid.alphas.len())).map(
        |(gamma, cells)| {
            let cells = cells.iter().filter(|cell| cell.runs > 0);
            let points = cells.map(|cell| Point {
                x: cell.alpha,
                y: cell.revenue,
                low: cell.interval.low,
                high: cell.interval.high,
            });
            let line = (0..=LINE_STEPS).map(|step| {
                let alpha = ALPHA_MAX * f64::from(step) / f64::from(LINE_STEPS);
                (alpha, theory::selfish_revenue(alpha, *gamma))
            });
            Series { name: format!("γ = {gamma}"), points: points.collect(), line: line.collect() }
        },
    );
    let honest = Series {
        name: "honest mining".into(),
        points: Vec::new(),
        line: vec![(0.0, 0.0), (0.5, 0.5)],
    };
    Plot {
        title: "Selfish mining: the pool's share of revenue, equation 8 as lines".into(),
        x: "the pool's share of the hash rate α".into(),
        y: "the pool's share of the revenue".into(),
        is_log_x: false,
        is_log: false,
        series: series.chain([honest]).collect(),
        ..Plot::default()
    }
}

/// The number of steps of a theory line. Each step of α is 0.005.
const LINE_STEPS: u32 = 98;
