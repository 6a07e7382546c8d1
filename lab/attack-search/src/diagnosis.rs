//! Says why a run has failed: the two branches of a fork, or the validators of a deadlock.
//!
//! A [`Transcript`] observes the run. It knows no protocol: it reads what engines tell the live
//! page, and the text that their messages have in traces.

mod deadlock;
mod differences;
mod fork;
mod text;
mod transcript;
mod votes;

use serde::Serialize;
use synod_machine::{PeerId, Time};
use synod_scenario::checked_run::{CheckedRun, RunOptions, examine_observed};
use synod_scenario::{Scenario, ScenarioPlan, Trial, Watch};
use synod_sim::World;

use self::deadlock::Deadlock;
use self::differences::Difference;
use self::fork::Fork;
pub use self::transcript::Transcript;

/// What the validators have done before a fork or a deadlock. It is displayed in several lines.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Diagnosis {
    #[serde(flatten)]
    failure: Failure,
    /// Among the honest validators; in a deadlock, among those that are running.
    differences: Vec<Difference>,
    /// The last lines that protocols have printed, and the lies that they have told.
    notes: Vec<Note>,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
enum Failure {
    Deadlock(Deadlock),
    Fork(Fork),
}

#[derive(Clone, Debug, PartialEq, Serialize)]
struct Note {
    seconds: f64,
    node: u32,
    text: String,
}

/// The maximum number of notes that are shown.
const NOTES_MAX: usize = 8;

impl Diagnosis {
    /// Whether a run has failed with a fork or a deadlock, and so is worth a [`Transcript`].
    pub fn is_possible(run: &CheckedRun) -> bool {
        let trial = run.world.experiment();
        run.broken.is_some()
            && (trial.conflict().is_some() || trial.deadlock(run.world.net()).is_some())
    }

    /// `None` unless the world, which the transcript has observed, has a fork or a deadlock.
    pub fn of(transcript: &Transcript, world: &World<Trial>) -> Option<Self> {
        let log = transcript.lock();
        let trial = world.experiment();
        let (failure, end) = match trial.conflict() {
            Some(conflict) => (Failure::Fork(Fork::of(&log, trial, conflict.at)?), conflict.at),
            None => (Failure::Deadlock(Deadlock::of(&log, world)?), world.net().now()),
        };
        let earlier = log.notes.iter().filter(|note| note.seconds <= seconds(end));
        let mut notes = Vec::from_iter(earlier.rev().take(NOTES_MAX).cloned());
        notes.reverse();
        let plan = trial.scenario_plan();
        let is_fork = trial.conflict().is_some();
        let is_compared =
            |it: &PeerId| (is_fork || world.net().is_up(*it)) && !plan.adversaries.contains_key(it);
        let compared = plan.validators().nodes().filter(is_compared);
        let states =
            compared.filter_map(|it| Some((it.0, log.nodes.get(&it.0)?.variables_at(end)?)));
        Some(Self { failure, differences: differences::among(states), notes })
    }

    /// Runs the plan of a scenario with a transcript.
    pub(crate) fn of_scenario(
        scenario: &Scenario,
        plan: ScenarioPlan,
        watch: &dyn Fn() -> Watch,
    ) -> Option<Self> {
        let options = RunOptions { checks: scenario.checks.clone(), ..RunOptions::default() };
        let transcript = Transcript::default();
        let run =
            examine_observed(plan, &options, &mut |it| transcript.attach(it), &mut |_| watch());
        Self::of(&transcript, &run.world)
    }
}

fn seconds(time: Time) -> f64 {
    time.since(Time::ZERO).as_secs_f64()
}
