//! Runs a study of a simulated attack, and prints its findings. All attacks share these options.

pub(super) mod depths;
pub(super) mod findings;

use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;
use synod_experiment::plot::Plot;
use synod_localnet::files;
use synod_scenario::Watch;
use synod_scenario::attack::{Findings, GridProgress, Study};
use synod_scenario::stats::Interval;

use crate::cli::COMMIT;
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, format_number};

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
    pub(super) svg: Option<PathBuf>,
}

impl SimulationArgs {
    /// Plays a study, with a progress bar, until it ends or a signal stops it.
    pub(super) fn run(
        &self,
        shell: Shell,
        study: Result<Study, impl ToString>,
    ) -> Result<Findings, CommandError> {
        let study = study.map_err(CommandError::usage)?;
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        let jobs = self.jobs.map_or_else(cores, usize::from);
        workers::compute(move || study.run(jobs, &mut progress_callback(shell)))?
            .map_err(CommandError::usage)
    }

    /// Plots and prints findings. `report` is their form in JSON, and `advice` follows the table.
    pub(super) fn finish(
        &self,
        shell: Shell,
        attack: &'static str,
        found: &Findings,
        report: impl Serialize,
        advice: &[String],
    ) -> Result<Exit, CommandError> {
        write_plot(self.svg.as_deref(), || findings::plot(attack, found))?;
        print(shell, attack, report, || findings::text(shell, found, advice));
        Ok(exit(found, found.is_refuted()))
    }
}

/// A report with the attack's name and the program's commit.
#[derive(Serialize)]
struct Output<R> {
    attack: &'static str,
    commit: &'static str,
    #[serde(flatten)]
    report: R,
}

fn print(
    shell: Shell,
    attack: &'static str,
    report: impl Serialize,
    text: impl FnOnce() -> String,
) {
    shell.result(&Output { attack, commit: COMMIT, report }, text);
}

/// The tests against theory are made for the planned number of runs.
const fn exit(found: &Findings, is_refuted: bool) -> Exit {
    match (found.is_complete, is_refuted) {
        (false, _) => Exit::Interrupted,
        (true, true) => Exit::Check,
        (true, false) => Exit::Ok,
    }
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

pub(super) fn write_plot(
    path: Option<&Path>,
    plot: impl FnOnce() -> Plot,
) -> Result<(), CommandError> {
    if let Some(path) = path {
        files::write(path, &plot().for_file(path))?;
    }
    Ok(())
}

/// The given values, or the defaults if none are given.
pub(super) fn or_default<T: Clone>(given: &[T], default: &[T]) -> Vec<T> {
    if given.is_empty() { default.to_vec() } else { given.to_vec() }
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
