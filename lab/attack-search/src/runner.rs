//! Spreads the runs of a search over threads, counts them, and reports the progress.

use std::iter;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_parallel::ParallelMap;
use synod_scenario::{Scenario, Watch};

use crate::Diagnosis;
use crate::attempt::Attempt;
use crate::run::{Length, Run};
use crate::safety::Found;
use crate::target::Target;

/// How far a search is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Progress {
    /// What it is doing.
    pub stage: Stage,
    /// The number of runs of this stage so far.
    pub done: u64,
    /// Their number in the end, if that is known.
    pub total: Option<u64>,
    /// The goal's figure under the best attack so far. `None` for safety.
    pub best: Option<f64>,
}

/// The stages of a search, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// It runs the network without faults, with crashes, and with the written adversaries.
    Measuring,
    /// It tries random schedules.
    Searching,
    /// It chooses among the best of them, and makes that one smaller.
    Shrinking,
    /// It repeats the result on fresh seeds.
    Confirming,
}

impl Stage {
    /// Its name, in lower case.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Measuring => "measuring",
            Self::Searching => "searching",
            Self::Shrinking => "shrinking",
            Self::Confirming => "confirming",
        }
    }
}

/// The user has stopped the search.
#[derive(Debug)]
pub(crate) struct Stopped;

/// Takes a run, and may set [`Progress::best`].
type OnRun<'a> = dyn FnMut(Attempt, Run, &mut Option<f64>) -> ControlFlow<()> + 'a;

pub(crate) struct Runner<'a> {
    pub(crate) target: &'a Target,
    pub(crate) runs: u64,
    pub(crate) is_stopped: bool,
    /// The worst run of [`repeat`](Self::repeat) that is not sound.
    pub(crate) failed: Option<Found>,
    threads: ParallelMap,
    watch: &'a mut dyn FnMut(&Progress) -> Watch,
    progress: Progress,
    events_max: u64,
}

/// A run that has this many times the events of a run without faults would never end.
const EVENTS_FACTOR_MAX: u64 = 500;

impl<'a> Runner<'a> {
    pub(crate) fn new(
        target: &'a Target,
        threads: ParallelMap,
        watch: &'a mut dyn FnMut(&Progress) -> Watch,
    ) -> Self {
        let progress = Progress { stage: Stage::Measuring, done: 0, total: None, best: None };
        Self {
            target,
            runs: 0,
            is_stopped: false,
            failed: None,
            threads,
            watch,
            progress,
            events_max: u64::MAX,
        }
    }

    pub(crate) const fn begin(&mut self, stage: Stage, total: Option<u64>) {
        self.progress = Progress { stage, done: 0, total, best: self.progress.best };
    }

    /// The number of runs of this stage so far.
    pub(crate) const fn done(&self) -> u64 {
        self.progress.done
    }

    /// Bounds all further runs by one without faults.
    pub(crate) const fn limit_events(&mut self, usual: &Run) {
        self.events_max = usual.events.saturating_mul(EVENTS_FACTOR_MAX);
    }

    /// Whether an attempt is a valid scenario.
    pub(crate) fn is_valid(&self, attempt: &Attempt) -> bool {
        attempt.scenario(&self.target.network, 0).check().is_ok()
    }

    /// Runs valid attempts, each with its seed, and passes them to `on_run` in their order until it
    /// breaks.
    pub(crate) fn each(
        &mut self,
        attempts: &mut (dyn Iterator<Item = (Attempt, u64)> + Send),
        length: Length,
        on_run: &mut OnRun<'_>,
    ) -> Result<(), Stopped> {
        let (target, events_max) = (self.target, self.events_max);
        let work = |(attempt, seed): (Attempt, u64), is_stopped: &_| {
            let draw = |seed| attempt.scenario(&target.network, seed).draw_in(seed, &target.folder);
            // Some seeds may draw no topology. The search's own was checked.
            let plan = draw(seed).or_else(|_| draw(target.seed)).expect("the attempt is valid");
            let run = Run::of(target, plan, length, &attempt, events_max, is_stopped)?;
            Some((attempt, run))
        };
        _ = self.threads.run(attempts, work, |result| {
            let mut flow = ControlFlow::Continue(());
            if let Some((attempt, run)) = result {
                self.runs += 1;
                self.progress.done += 1;
                flow = on_run(attempt, run, &mut self.progress.best);
            }
            self.is_stopped = (self.watch)(&self.progress) == Watch::Stop;
            if self.is_stopped { ControlFlow::Break(()) } else { flow }
        });
        if self.is_stopped { Err(Stopped) } else { Ok(()) }
    }

    /// Runs a scenario that forks or stalls, to see why. `None` if the search is stopped.
    pub(crate) fn diagnose(&mut self, scenario: &Scenario) -> Option<Diagnosis> {
        if self.is_stopped {
            return None;
        }
        let plan = scenario.draw_in(scenario.seed, &self.target.folder).ok()?;
        let work = |plan, is_stopped: &AtomicBool| {
            let watch =
                || if is_stopped.load(Ordering::Relaxed) { Watch::Stop } else { Watch::GoOn };
            Some(Diagnosis::of_scenario(scenario, plan, &watch))
        };
        let mut diagnosis = None;
        _ = self.threads.run(iter::once(plan), work, |result| {
            if let Some(found) = result {
                diagnosis = found;
            }
            self.is_stopped = (self.watch)(&self.progress) == Watch::Stop;
            if self.is_stopped { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        diagnosis
    }

    /// Runs an attempt with each of the seeds.
    pub(crate) fn repeat(
        &mut self,
        attempt: &Attempt,
        seeds: &[u64],
        length: Length,
    ) -> Result<Vec<Run>, Stopped> {
        let mut runs = Vec::new();
        let mut attempts = seeds.iter().map(|seed| (attempt.clone(), *seed));
        let ended = self.each(&mut attempts, length, &mut |_, run, _| {
            runs.push(run);
            ControlFlow::Continue(())
        });
        for run in runs.iter().filter(|run| !run.is_sound()) {
            let found = Found { attempt: attempt.clone(), run: run.clone(), number: 0 };
            found.keep_if_worse(&mut self.failed);
        }
        ended.map(|()| runs)
    }
}
