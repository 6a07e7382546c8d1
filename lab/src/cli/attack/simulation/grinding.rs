//! `synod attack grinding --sim`: simulates a staker that grinds the lottery, with both kinds of
//! seeds.

use synod_experiment::plot::{Plot, Point, Series};
use synod_ledger::Lottery;
use synod_scenario::attack::grinding::{GrindingCell, GrindingGrid, GrindingGridReport, SHARE_MAX};

use super::{SimulatedAttack, SimulationArgs, show_interval, simulate, verdict};
use crate::cli::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number, render};

pub(in crate::cli::attack) async fn grinding(
    context: &Context,
    grid: GrindingGrid,
    args: SimulationArgs,
) -> Result<Exit, CommandError> {
    simulate(context, args, move |jobs, watch| grid.run(jobs, watch)).await
}

const fn name(lottery: Lottery) -> &'static str {
    match lottery {
        Lottery::Epoch => "epoch",
        Lottery::Parent => "parent",
    }
}

impl SimulatedAttack for GrindingGridReport {
    const NAME: &'static str = "grinding";

    fn is_unrefuted(&self) -> bool {
        self.cells.iter().all(GrindingCell::is_as_expected)
    }

    fn is_complete(&self) -> bool {
        self.is_complete
    }

    fn plot(&self) -> Plot {
        // The cells are ordered by lottery, then by number of variants, then by share.
        let series = self.cells.chunks(self.grid.shares.len()).map(|cells| {
            let points = cells.iter().filter(|cell| cell.runs > 0).map(|cell| Point {
                x: cell.share,
                y: cell.revenue,
                low: cell.interval.low,
                high: cell.interval.high,
            });
            let name = format!("{}, {} variants", name(cells[0].lottery), cells[0].variants);
            Series { name, points: points.collect(), line: Vec::new() }
        });
        let shares =
            || (0..=LINE_STEPS).map(|step| SHARE_MAX * f64::from(step) / f64::from(LINE_STEPS));
        let line = |name: &str, line: Vec<(f64, f64)>| Series {
            name: name.into(),
            points: Vec::new(),
            line,
        };
        let fair = line("honest minting", shares().map(|share| (share, share)).collect());
        let bound = line(
            "bound with epochs",
            shares().map(|share| (share, share / (1.0 - share))).collect(),
        );
        Plot {
            title: "Grinding: the attacker's share of the blocks".into(),
            x: "the attacker's share of the stake".into(),
            y: "the attacker's share of the blocks".into(),
            is_log_x: false,
            is_log: false,
            series: series.chain([fair, bound]).collect(),
            ..Plot::default()
        }
    }

    fn text(&self, shell: Shell) -> String {
        let header = [
            "LOTTERY",
            "#VARIANTS",
            "#SHARE OF STAKE",
            "#BLOCKS",
            "#SHARE OF BLOCKS",
            "99 %",
            "#BOUND",
            "",
        ];
        let mut table = shell.table(&header);
        // After an interruption, cells without runs are left out.
        for cell in self.cells.iter().filter(|cell| cell.runs > 0) {
            let verdict =
                cell.bound.map_or("", |_| verdict(cell.is_untested(), cell.is_as_expected()));
            table.add_row([
                name(cell.lottery).to_owned(),
                cell.variants.to_string(),
                format_number(cell.share),
                cell.blocks.to_string(),
                format_number(cell.revenue),
                show_interval(&cell.interval),
                cell.bound.map_or_else(|| "none".to_owned(), format_number),
                verdict.to_owned(),
            ]);
        }
        let conclusion = match (self.is_complete, self.is_unrefuted()) {
            (false, _) => "Interrupted before all runs ended.",
            (true, true) if self.cells.iter().all(|cell| cell.bound.is_none()) => {
                "Nothing was tested: only a seed for each epoch has a bound."
            }
            (true, true) if !self.is_as_expected => {
                "Undecided: some intervals are too wide for a test. Increase --runs or --blocks."
            }
            (true, true) => "With a seed for each epoch, the attacker stays within the bound.",
            (true, false) => "With a seed for each epoch, the attacker exceeds the bound.",
        };
        format!("{}\n\n{conclusion}", render(&table))
    }
}

/// The number of steps of a theory line.
const LINE_STEPS: u32 = 98;
