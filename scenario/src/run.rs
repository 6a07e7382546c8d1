//! Runs a plan to its end and computes its outcome.

use std::time::Instant;

use synod_sim::{TraceFilter, World};

use crate::{Broken, Outcome, Progress, ScenarioPlan, Trial, Watch, drive};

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
