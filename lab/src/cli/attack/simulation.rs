//! Runs a study of a simulated attack, and prints its findings. All attacks share these options.

mod spreadsheet;
mod summary;

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::{Value, json};
use synod_attacks::script::Strategy;
use synod_attacks::{Axis, Case, Finding, Findings, Grid, GridProgress, Model, Prices};
use synod_experiment::Summary;
use synod_localnet::folder::files;
use synod_scenario::Watch;

use super::study::{text, write_page};
use crate::cli::signals::workers;
use crate::cli::view::check_writable;
use crate::cli::{COMMIT, limits};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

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
    pub(super) html: Option<&'a Path>,
    pub(super) pricing: Option<Pricing<'a>>,
}

/// What a command asks about coins.
pub(super) struct Pricing<'a> {
    pub(super) prices: Prices,
    /// Whether each case gets the give-up with the lowest break-even amount.
    pub(super) chooses_give_up: bool,
    /// The file for the plot of the safe amounts.
    pub(super) svg: Option<&'a Path>,
}

pub(super) const NO_BREAK_EVEN: &str =
    "synod has a break-even amount only for `--strategy majority` under proof of work";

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
        let outputs =
            [self.csv.as_deref(), self.svg.as_deref(), choices.depth_svg, amount_svg, choices.html];
        outputs.into_iter().flatten().try_for_each(check_writable)?;
        if pricing.is_some_and(|pricing| pricing.chooses_give_up) {
            study.cases = study.cases.into_iter().map(Case::with_best_give_up).collect();
        }
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        let jobs = self.jobs.map_or_else(cores, usize::from);
        let found = workers::compute(move || study.run(jobs, &mut progress_callback(shell)))?;
        let found = found.map_err(CommandError::usage)?;

        let prices = pricing.map(|pricing| pricing.prices);
        if let Some(path) = &self.csv {
            files::write(path, spreadsheet::csv(&found, prices).as_bytes())?;
        }
        if choices.depth_svg.is_some() {
            write_plot(choices.depth_svg, &summary::of_depths(&found, pricing), None)?;
        }
        let summary = if model.tests_depths {
            summary::of_depths(&found, pricing)
        } else {
            summary::of_cases(&found, pricing)
        };
        write_plot(self.svg.as_deref(), &summary, None)?;
        write_plot(amount_svg, &summary, Some(summary::BREAK_EVEN))?;
        write_page(choices.html, &summary)?;
        shell.result(&report(strategy, &found, prices), || text(shell, &summary));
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

/// The findings as JSON. With prices, each cell has a balance, and each share has its safe
/// confirmations.
fn report(strategy: &Strategy, found: &Findings, prices: Option<Prices>) -> Value {
    let mut report = json!(found);
    report["attack"] = json!(strategy.family.name());
    report["commit"] = json!(COMMIT);
    let Some(prices) = prices else { return report };
    for (index, balance) in found.balances(prices).iter().enumerate() {
        report["cells"][index]["balance"] = json!(balance);
    }
    let safe = |case: &Case| {
        let confirmations = prices.safe_confirmations(case);
        json!({ "share": case.share, "confirmations": confirmations })
    };
    report["prices"] = json!(prices);
    report["safe_confirmations"] = attackers(found).iter().map(safe).collect();
    report
}

/// One case for each share for which theory gives safe confirmations.
fn attackers(found: &Findings) -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();
    if !found.study.model.has_break_even() {
        return cases;
    }
    for Finding { case, .. } in &found.cells {
        if case.delay == 0.0 && cases.iter().all(|known| known.share != case.share) {
            cases.push(*case);
        }
    }
    cases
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

/// Writes the report's plot of a metric, by default of the first. Without runs, the plot is empty.
fn write_plot(
    path: Option<&Path>,
    summary: &Summary,
    metric: Option<&str>,
) -> Result<(), CommandError> {
    let Some(path) = path else { return Ok(()) };
    let mut plots = summary.answer.plots.iter();
    let chosen = plots.find(|(name, _)| metric.is_none_or(|metric| metric == name.as_str()));
    let plot = chosen.and_then(|(name, along)| synod_report::plot(summary, name, along));
    Ok(files::write(path, &plot.unwrap_or_default().for_file(path))?)
}
