//! Simulates attacks and compares the results with theory. This module has the options and the
//! output that all attacks share.

mod grinding;
mod majority;
mod merchant;
mod partition;
mod selfish;
mod stakes;

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_experiment::plot::Plot;
use synod_localnet::files;
use synod_scenario::Watch;
use synod_scenario::attack::GridProgress;
use synod_scenario::stats::Interval;

use super::double_spend::DoubleSpendArgs;
use crate::cli::COMMIT;
use crate::cli::context::Context;
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number};

pub(super) use grinding::grinding;
pub(super) use majority::majority;
pub(super) use merchant::merchant;
pub(super) use partition::partition;
pub(super) use selfish::selfish;
pub(super) use stakes::stakes;

/// The options that all simulated attacks share.
#[derive(Clone, Debug, Args)]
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
    svg: Option<PathBuf>,
}

impl SimulationArgs {
    fn jobs(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        self.jobs.map_or_else(cores, usize::from)
    }
}

/// A report of simulated attacks, compared with theory.
trait SimulatedAttack: Serialize + Send + 'static {
    /// The attack's name.
    const NAME: &'static str;

    /// Whether no result contradicts theory. That includes a report that tested nothing.
    fn is_unrefuted(&self) -> bool;

    /// Whether all runs have finished.
    fn is_complete(&self) -> bool;

    /// The results as a plot, with theory as lines.
    fn plot(&self) -> Plot;

    /// The results as a table.
    fn text(&self, shell: Shell) -> String;
}

/// A report with the attack's name and the program's commit.
#[derive(Serialize)]
struct Output<R> {
    attack: &'static str,
    commit: &'static str,
    #[serde(flatten)]
    report: R,
}

/// Simulates attacks with `run_grid`, which gets the number of parallel runs and a progress
/// callback. Then writes the plot and prints the report.
async fn simulate<R: SimulatedAttack, E: ToString>(
    context: &Context,
    args: SimulationArgs,
    run_grid: impl FnOnce(usize, &mut dyn FnMut(GridProgress) -> Watch) -> Result<R, E> + Send + 'static,
) -> Result<Exit, CommandError> {
    let shell = context.shell;
    let jobs = args.jobs();
    let report = workers::compute(move || {
        run_grid(jobs, &mut progress_callback(shell)).map_err(CommandError::usage)
    })??;
    write_plot(args.svg.as_deref(), || report.plot())?;
    // The tests against theory are made for the planned number of runs.
    let exit = match (report.is_complete(), report.is_unrefuted()) {
        (false, _) => Exit::Interrupted,
        (true, false) => Exit::Check,
        (true, true) => Exit::Ok,
    };
    let output = Output { attack: R::NAME, commit: COMMIT, report };
    shell.result(&output, || output.report.text(shell));
    Ok(exit)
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

/// Returns an error if the user gave one of `options`, which have no effect on this simulated
/// strategy. Each option has a flag that tells whether it was given.
pub(super) fn reject_options(
    args: &DoubleSpendArgs,
    options: &[(&str, bool)],
) -> Result<(), CommandError> {
    match options.iter().find(|(_, is_given)| *is_given) {
        None => Ok(()),
        Some((option, _)) => {
            let strategy = args.strategy.name();
            Err(CommandError::usage(format!(
                "`{option}` has no effect on a simulated `--strategy {strategy}`"
            )))
        }
    }
}

/// The given values, or the defaults if none are given.
pub(super) fn or_default<T>(given: Vec<T>, default: Vec<T>) -> Vec<T> {
    if given.is_empty() { default } else { given }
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
