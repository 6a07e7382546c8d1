//! Runs a plan to its end and reports progress.

pub(crate) mod chain_experiment;
pub(crate) mod direct_replica;
pub(crate) mod memory_peak;
pub(crate) mod mining_process;
pub(crate) mod observe;
pub(crate) mod outcome;
pub(crate) mod reach;

use std::any::Any;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use synod_machine::Time;
use synod_sim::{RunStatus, TraceFilter, World};

use crate::{Outcome, ScenarioPlan, Trial};

/// The progress of a run.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The virtual time.
    pub now: Time,
    /// The height of the highest block.
    pub height: u64,
    /// The number of events so far: messages, timers and commands.
    pub events: u64,
    /// The wall time so far.
    pub wall: Duration,
    /// The completed share of the run, from 0 to 1: by blocks or by time, whichever is larger.
    pub done: f64,
}

/// A violated invariant or a failed check.
#[derive(Clone, Debug, thiserror::Error)]
#[error("step={step} time={at}: {reason}")]
pub struct Broken {
    /// The number of steps of all nodes until the violation.
    pub step: u64,
    /// The virtual time of the violation.
    pub at: Time,
    /// The message of the failed assertion.
    pub reason: String,
}

/// Whether a run continues after a progress report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Watch {
    /// Continue.
    GoOn,
    /// Stop; the outcome has the results so far.
    Stop,
}

impl Watch {
    /// The same answer for a parallel map.
    pub(crate) const fn flow(self) -> ControlFlow<()> {
        match self {
            Self::GoOn => ControlFlow::Continue(()),
            Self::Stop => ControlFlow::Break(()),
        }
    }
}

/// The number of events between two progress reports: few enough that a run stops within a moment
/// even if its events are costly.
pub(crate) const EVENTS_PER_REPORT: u64 = 2_000;

/// A finished run.
pub struct Ended {
    /// The world at the end.
    pub world: World<Trial>,
    /// The results.
    pub outcome: Outcome,
}

/// Runs a plan to its end. `watch` is called periodically with the progress and can stop the run.
/// If `record` is given, a trace is recorded with this filter.
///
/// # Errors
/// [`Broken`] if an invariant is violated.
pub fn run(
    plan: ScenarioPlan,
    record: Option<TraceFilter>,
    mut watch: impl FnMut(Progress) -> Watch,
) -> Result<Ended, Broken> {
    run_watched(plan, record, &mut watch)
}

/// Like [`run`], but compiled once, in this crate.
fn run_watched(
    plan: ScenarioPlan,
    record: Option<TraceFilter>,
    watch: &mut dyn FnMut(Progress) -> Watch,
) -> Result<Ended, Broken> {
    let started_at = Instant::now();
    let mut world = Trial::world(plan);
    if let Some(filter) = record {
        world.record(filter);
    }
    let status = drive(&mut world, started_at, watch)?;
    let outcome = Outcome::of(&world, status, started_at.elapsed());
    Ok(Ended { world, outcome })
}

/// Runs a world to the end of its plan.
///
/// # Errors
/// [`Broken`] if an invariant is violated.
pub fn drive(
    world: &mut World<Trial>,
    started_at: Instant,
    mut watch: impl FnMut(Progress) -> Watch,
) -> Result<RunStatus, Broken> {
    let until = world.experiment().scenario_plan().stop.time;
    loop {
        let status = advance(world, until, EVENTS_PER_REPORT)?;
        let progress = progress(world, started_at);
        if watch(progress) == Watch::Stop {
            world.net_mut().stop("interrupted");
            return Ok(RunStatus::Stopped);
        }
        if status != RunStatus::Paused {
            return Ok(wait_if_idle(world, status, until));
        }
    }
}

/// Lets an idle network wait until the end of its run or window, as real nodes do. Rates would
/// otherwise be those of the time until its last event.
pub(crate) fn wait_if_idle(world: &mut World<Trial>, status: RunStatus, end: Time) -> RunStatus {
    if status != RunStatus::Idle {
        return status;
    }
    world.idle_until(end);
    RunStatus::Until
}

/// Like [`World::run`], but returns a violated invariant as an error instead of panicking.
pub fn advance(
    world: &mut World<Trial>,
    until: Time,
    events_max: u64,
) -> Result<RunStatus, Broken> {
    // After a panic the world is only read: its time, its statistics and its trace.
    let result = catch_unwind(AssertUnwindSafe(|| world.run(until, events_max)));
    result.map_err(|panic| {
        // A replay finds the violation by the exact number of its step.
        world.net_mut().deliver_duplicates();
        let net = world.net();
        Broken { step: net.stats().steps, at: net.now(), reason: reason_of(&*panic) }
    })
}

/// The message of a panic.
pub(crate) fn reason_of(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    let reason = text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string));
    reason.unwrap_or_else(|| "a panic without a message".to_string())
}

pub(crate) fn progress(world: &World<Trial>, started_at: Instant) -> Progress {
    let net = world.net();
    let trial = world.experiment();
    let stop = trial.scenario_plan().stop;
    let height = trial.observed().height();
    let by_blocks = height as f64 / stop.blocks.max(1) as f64;
    let by_time = net.now().0 as f64 / stop.time.0.max(1) as f64;
    let done = by_blocks.max(by_time).min(1.0);
    Progress {
        now: net.now(),
        height,
        events: net.stats().events,
        wall: started_at.elapsed(),
        done,
    }
}
