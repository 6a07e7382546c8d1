//! Runs an experiment on several threads. The outcome of each run is saved when the run ends, and
//! runs that were completed before are skipped.

use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_parallel::ParallelMap;

use crate::folder::ExperimentFolder;
use crate::grid::GridCell;
use crate::record::{RunOutcome, Runner, panic_message};
use crate::summary::RunFailure;
use crate::{Experiment, ExperimentError};

/// The progress of an experiment.
#[derive(Clone, Debug)]
pub struct Progress {
    /// The number of runs that have ended, including those that were completed in earlier sessions.
    pub done: usize,
    /// The number of all runs.
    pub total: usize,
    /// The number of failed runs.
    pub failed: usize,
    /// The labels and the seed of the run that ended last.
    pub last: Option<(Vec<String>, u64)>,
}

/// A run to do: a cell and a seed.
pub type PlannedRun<'a> = (&'a GridCell, u64);

/// All runs of an experiment that are known so far, ordered by seed, so that every cell has results
/// early. With a `precision`, the list grows at its end once the first stage of all cells has
/// ended.
pub fn planned_runs<'a>(
    experiment: &Experiment,
    cells: &'a [GridCell],
    folder: &ExperimentFolder,
) -> Result<Vec<PlannedRun<'a>>, ExperimentError> {
    let seeds = experiment.seeds(experiment.first_stage());
    let mut runs: Vec<PlannedRun<'a>> =
        seeds.flat_map(|seed| cells.iter().map(move |cell| (cell, seed))).collect();
    if experiment.precision.is_none()
        || !runs.iter().all(|(cell, seed)| folder.has_ended(cell, *seed))
    {
        return Ok(runs);
    }
    for cell in cells {
        let seeds = experiment
            .seeds(folder.runs_of(experiment, cell)?)
            .skip(experiment.first_stage() as usize);
        runs.extend(seeds.map(|seed| (cell, seed)));
    }
    runs.sort_by_key(|(_, seed)| *seed);
    Ok(runs)
}

/// The share of one of several processes that run an experiment together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunShare {
    /// The number of the share, from 1 to `of`.
    pub number: usize,
    /// The number of shares.
    pub of: usize,
}

impl RunShare {
    /// The runs of this share: every `of`-th run, so that all shares take about equally long, even
    /// if the duration of runs increases along an axis.
    pub fn select<T>(self, runs: Vec<T>) -> Vec<T> {
        runs.into_iter().skip(self.number - 1).step_by(self.of).collect()
    }
}

impl FromStr for RunShare {
    type Err = String;

    /// Reads `3/8`.
    fn from_str(text: &str) -> Result<Self, String> {
        let numbers = text
            .split_once('/')
            .and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
        numbers
            .filter(|(number, of)| (1..=*of).contains(number))
            .map(|(number, of)| Self { number, of })
            .ok_or_else(|| "expected a part and the number of parts, such as 3/8".to_owned())
    }
}

/// Does all runs that have not been completed yet, including those that failed before, with at most
/// `jobs` at one time. Calls `report` at the start and after each run. Returns `false` if `stop`
/// became true before all runs had ended.
pub fn run(
    experiment: &Experiment,
    runs: &[PlannedRun<'_>],
    folder: &ExperimentFolder,
    (runner, jobs): (&dyn Runner, usize),
    stop: &AtomicBool,
    mut report: impl FnMut(&Progress),
) -> Result<bool, ExperimentError> {
    let mut waiting = Vec::new();
    let mut progress = Progress { done: 0, total: runs.len(), failed: 0, last: None };
    for &(cell, seed) in runs {
        match folder.load(cell, seed)? {
            Some(RunOutcome::Done { .. }) => progress.done += 1,
            Some(RunOutcome::Failed(_)) | None => waiting.push((cell, seed)),
        }
    }
    report(&progress);
    let waiting = waiting.into_iter().take_while(|_| !stop.load(Ordering::Relaxed));
    let mut saved = Ok(());
    // Unordered, so that a slow run does not keep the outcomes of later ones from the disk.
    let map = ParallelMap::new(jobs.min(runner.jobs_max())).named(THREAD_NAME).unordered();
    _ = map.run(
        waiting,
        |(cell, seed), _| Some((cell, seed, try_run(experiment, runner, (cell, seed), stop)?)),
        |ended| {
            let Some((cell, seed, outcome)) = ended else { return ControlFlow::Continue(()) };
            progress.done += 1;
            progress.failed += usize::from(matches!(outcome, RunOutcome::Failed(_)));
            progress.last = Some((cell.values.clone(), seed));
            saved = folder.save(cell, seed, &outcome);
            if saved.is_err() {
                // Further runs could not be saved either, for example because the disk is full.
                stop.store(true, Ordering::Relaxed);
                return ControlFlow::Break(());
            }
            report(&progress);
            ControlFlow::Continue(())
        },
    );
    saved.map(|()| progress.done == progress.total)
}

/// The name of the threads that simulate. The program does not print their panics, because reports
/// list them as failed runs.
pub const THREAD_NAME: &str = "simulation";

/// Does one run. Returns `None` if it was stopped.
fn try_run(
    experiment: &Experiment,
    runner: &dyn Runner,
    (cell, seed): PlannedRun<'_>,
    stop: &AtomicBool,
) -> Option<RunOutcome> {
    // A panic means that the run broke an invariant. It fails, and the other runs continue.
    let result = catch_unwind(AssertUnwindSafe(|| runner.run(experiment, cell, seed, stop)));
    match result.unwrap_or_else(|panic| Err(panic_message(&*panic))) {
        Ok(ended) => ended.map(|(record, cost)| RunOutcome::Done { record, cost }),
        Err(reason) => {
            Some(RunOutcome::Failed(RunFailure { cell: cell.values.clone(), seed, reason }))
        }
    }
}
