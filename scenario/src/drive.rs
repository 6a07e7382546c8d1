//! Advances a simulated world, reports its progress, and catches violated invariants.

use std::any::Any;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use synod_machine::Time;
use synod_sim::{RunStatus, World};

use crate::{Broken, Trial};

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
    pub const fn flow(self) -> ControlFlow<()> {
        match self {
            Self::GoOn => ControlFlow::Continue(()),
            Self::Stop => ControlFlow::Break(()),
        }
    }
}

/// The number of events between two progress reports: few enough that a run stops within a moment
/// even if its events are costly.
pub(crate) const EVENTS_PER_REPORT: u64 = 2_000;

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
