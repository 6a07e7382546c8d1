//! Runs a study of a simulated attack, and prints its findings. All attacks share these options.

mod balances;
mod depths;
mod findings;
mod spreadsheet;

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_attacks::script::Strategy;
use synod_attacks::{Axis, Case, Grid, GridProgress, Model};
use synod_localnet::folder::files;
use synod_plots::Plot;
use synod_scenario::Watch;
use synod_scenario::stats::Interval;

pub(super) use self::balances::{NO_BREAK_EVEN, Pricing};
use crate::cli::signals::workers;
use crate::cli::view::check_writable;
use crate::cli::{COMMIT, limits};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number};

/// The options that all simulated attacks share.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Simulation")]
pub(in crate::cli) struct SimulationArgs {
    /// With --sim: the seed of the random numbers
    #[arg(long, value_name = "N", default_value_t = 1, requires = "sim")]
    pub(super) seed: u64,
    /// With --sim: the number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", requires = "sim")]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
    /// With --sim: write a plot of the results, with theory as lines, to this SVG or PDF file
    #[arg(long, value_name = "FILE", requires = "sim")]
    pub(super) svg: Option<PathBuf>,
    /// With --sim: write the results to this CSV file
    #[arg(long, value_name = "FILE", requires = "sim")]
    pub(super) csv: Option<PathBuf>,
}

/// What a command's own options change in a model's default grid.
#[derive(Default)]
pub(super) struct Choices<'a> {
    pub(super) axes: Vec<Choice>,
    pub(super) runs: Option<u64>,
    pub(super) runs_max: Option<u64>,
    pub(super) depth_svg: Option<&'a Path>,
    pub(super) pricing: Option<Pricing<'a>>,
}

/// An option with the values of an axis.
pub(super) struct Choice {
    pub(super) option: &'static str,
    /// The number of values; 0 if the option was not given.
    pub(super) count: usize,
    axis: Axis,
}

impl Choice {
    pub(super) fn list<T: Clone>(
        option: &'static str,
        axis: fn(Vec<T>) -> Axis,
        values: &[T],
    ) -> Self {
        Self { option, count: values.len(), axis: axis(values.to_vec()) }
    }
}

impl SimulationArgs {
    /// Plays a strategy's model, with a progress bar, until it ends or a signal stops it. Then
    /// plots and prints the findings.
    pub(super) fn run(
        &self,
        shell: Shell,
        strategy: &Strategy,
        model: &'static Model,
        choices: Choices<'_>,
    ) -> Result<Exit, CommandError> {
        let grid = self.grid(strategy, model, &choices)?;
        let mut study = grid.study();
        let pricing = choices.pricing.as_ref();
        study.check().map_err(CommandError::usage)?;
        let amount_svg = pricing.and_then(|pricing| pricing.svg);
        let outputs = [self.csv.as_deref(), self.svg.as_deref(), choices.depth_svg, amount_svg];
        outputs.into_iter().flatten().try_for_each(check_writable)?;
        if pricing.is_some_and(|pricing| pricing.chooses_give_up) {
            study.cases = study.cases.into_iter().map(Case::with_best_give_up).collect();
        }
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        let jobs = self.jobs.map_or_else(cores, usize::from);
        let found = workers::compute(move || study.run(jobs, &mut progress_callback(shell)))?;
        let found = found.map_err(CommandError::usage)?;

        let attack = strategy.family.name();
        write_plot(choices.depth_svg, || depths::plot(&found))?;
        let prices = pricing.map(|pricing| pricing.prices);
        if let Some(path) = &self.csv {
            files::write(path, spreadsheet::csv(&found, prices).as_bytes())?;
        }
        let report = match pricing {
            Some(pricing) => {
                write_plot(pricing.svg, || balances::plot(&found, pricing))?;
                balances::report(&found, pricing.prices)
            }
            None => serde_json::json!(found),
        };
        let output = Output { attack, commit: COMMIT, report };
        if model.tests_depths {
            write_plot(self.svg.as_deref(), || depths::plot(&found))?;
            shell.result(&output, || depths::text(shell, &found, prices));
        } else {
            write_plot(self.svg.as_deref(), || findings::plot(attack, &found))?;
            shell.result(&output, || match pricing {
                Some(pricing) => balances::text(shell, &found, pricing),
                None => findings::text(shell, &found),
            });
        }
        // The tests against theory are made for the planned number of runs.
        Ok(match (found.is_complete, found.is_refuted()) {
            (false, _) => Exit::Interrupted,
            (true, true) => Exit::Check,
            (true, false) => Exit::Ok,
        })
    }

    fn grid(
        &self,
        strategy: &Strategy,
        model: &'static Model,
        choices: &Choices<'_>,
    ) -> Result<Grid, CommandError> {
        limits::check_attack_grid(&Vec::from_iter(choices.axes.iter().map(|it| it.count)))?;
        let mut grid = Grid::of(model);
        grid.seed = self.seed;
        for choice in choices.axes.iter().filter(|choice| choice.count > 0) {
            if !grid.set(choice.axis.clone()) {
                return Err(without_effect(choice.option, strategy));
            }
        }
        if !grid.set_runs(choices.runs, choices.runs_max) {
            return Err(without_effect("--runs-max", strategy));
        }
        if choices.depth_svg.is_some() && !model.has_depths() {
            return Err(without_effect("--depth-svg", strategy));
        }
        Ok(grid)
    }
}

pub(super) fn without_effect(option: &str, strategy: &Strategy) -> CommandError {
    let name = strategy.name;
    CommandError::usage(format!("`{option}` has no effect on a simulated `--strategy {name}`"))
}

/// A report with the attack's name and the program's commit.
#[derive(Serialize)]
struct Output {
    attack: &'static str,
    commit: &'static str,
    #[serde(flatten)]
    report: serde_json::Value,
}

/// Returns a callback that shows a progress bar and stops the runs after a signal.
fn progress_callback(shell: Shell) -> impl FnMut(GridProgress) -> Watch {
    let mut bar = None;
    move |progress: GridProgress| {
        let bar = bar.get_or_insert_with(|| shell.bar(progress.runs));
        bar.set_position(progress.runs_done);
        bar.set_message(format!("{} of {} cells", progress.cells_done, progress.cells));
        if progress.runs_done == progress.runs {
            bar.finish_and_clear();
        }
        workers::watch()
    }
}

fn write_plot(path: Option<&Path>, plot: impl FnOnce() -> Plot) -> Result<(), CommandError> {
    if let Some(path) = path {
        files::write(path, &plot().for_file(path))?;
    }
    Ok(())
}

pub(super) fn show_interval(interval: &Interval) -> String {
    format!("{} to {}", format_number(interval.low), format_number(interval.high))
}

const fn verdict(is_untested: bool, is_as_expected: bool) -> &'static str {
    match (is_untested, is_as_expected) {
        (true, _) => "untested",
        (false, true) => "as expected",
        (false, false) => "NOT AS EXPECTED",
    }
}
