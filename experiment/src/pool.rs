//! Runs an experiment on several threads. The outcome of each run is saved when the run ends, and
//! runs that were completed before are skipped.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;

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
    let mut waiting = VecDeque::new();
    let mut progress = Progress { done: 0, total: runs.len(), failed: 0, last: None };
    for &(cell, seed) in runs {
        match folder.load(cell, seed)? {
            Some(RunOutcome::Done { .. }) => progress.done += 1,
            Some(RunOutcome::Failed(_)) | None => waiting.push_back((cell, seed)),
        }
    }
    report(&progress);
    let jobs = jobs.clamp(1, runner.jobs_max()).min(waiting.len().max(1));
    let waiting = Mutex::new(waiting);
    // The channel has no buffer, so a thread starts its next run only when its last outcome is
    // about to be saved.
    let (sender, receiver) = mpsc::sync_channel(0);
    thread::scope(|scope| {
        for thread_index in 0..jobs {
            let sender = sender.clone();
            let waiting = &waiting;
            let work = move || {
                loop {
                    let next = waiting.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
                    let Some((cell, seed)) = next.filter(|_| !stop.load(Ordering::Relaxed)) else {
                        return;
                    };
                    // A panic means that the run broke an invariant. It fails, and the other runs
                    // continue.
                    let result =
                        catch_unwind(AssertUnwindSafe(|| runner.run(experiment, cell, seed, stop)));
                    let outcome = match result.unwrap_or_else(|panic| Err(panic_message(&*panic))) {
                        Ok(Some((record, cost))) => RunOutcome::Done { record, cost },
                        Ok(None) => return,
                        Err(reason) => RunOutcome::Failed(RunFailure {
                            cell: cell.values.clone(),
                            seed,
                            reason,
                        }),
                    };
                    if sender.send((cell, seed, outcome)).is_err() {
                        return;
                    }
                }
            };
            let thread = thread::Builder::new().name(format!("{THREAD_PREFIX}{thread_index}"));
            thread.spawn_scoped(scope, work).expect("the system can start the threads");
        }
        drop(sender);
        for (cell, seed, outcome) in receiver {
            progress.done += 1;
            progress.failed += usize::from(matches!(outcome, RunOutcome::Failed(_)));
            progress.last = Some((cell.values.clone(), seed));
            if let Err(error) = folder.save(cell, seed, &outcome) {
                // Further runs could not be saved either, for example because the disk is full.
                stop.store(true, Ordering::Relaxed);
                return Err(error);
            }
            report(&progress);
        }
        Ok(progress.done == progress.total)
    })
}

/// The prefix of these threads' names. The program does not print their panics, because reports
/// list them as failed runs.
pub const THREAD_PREFIX: &str = "sim-";
