//! What a search has found.

use serde::Serialize;
use synod_scenario::{Scenario, stats};

use crate::run::Run;
use crate::target::Target;
use crate::{Diagnosis, Goal};

/// What a search has found. That it has found nothing proves nothing.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Findings {
    /// The goal.
    pub goal: Goal,
    /// The engine's name.
    pub engine: String,
    /// The number of validators.
    pub validators: u32,
    /// How many of them the attacker may have. With unequal stakes, the lightest.
    pub faulty: u32,
    /// How many such validators the engine claims to tolerate.
    pub tolerated: u32,
    /// Whether they may lie. Otherwise they only crash, and lose or delay messages.
    pub is_byzantine: bool,
    /// Whether the engine declares that it has too few live leaders in a row without them. Against
    /// liveness, the search then has fewer faulty validators.
    pub lacks_leaders: bool,
    /// The number of schedules that were tried. A search for safety or liveness ends at its first
    /// success.
    pub tries: u64,
    /// The tries that have ended in a stall, apart from the attack on liveness.
    pub stalls: Option<Stalls>,
    /// The number of all runs, with those that shrink and confirm.
    pub runs: u64,
    /// Whether the search was stopped.
    pub is_interrupted: bool,
    /// The attack. `None` if no run has broken the property, or if fresh seeds show no damage.
    pub attack: Option<Attack>,
    /// The first run in which a lemma or an assertion has failed. It need not have forked. With
    /// another goal than safety, the first run that has forked takes its place.
    pub violation: Option<Violation>,
    /// The goal's figure without an attack. This and the next two are measured on the attack's
    /// fresh seeds, and not for safety and liveness.
    pub baseline: Option<Estimate>,
    /// The worst crash of as many validators.
    pub crash: Option<Rival>,
    /// The worst of the engine's adversaries.
    pub written: Option<Rival>,
}

/// An attack that reaches the goal.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Attack {
    /// The scenario that replays it.
    #[serde(skip)]
    pub scenario: Scenario,
    /// The number of the try that has found it, from 1. It is 0 if no try has done better than a
    /// crash or a written adversary, or if the network forks without any move.
    pub found_at: u64,
    /// The faulty validators. Shrinking may leave fewer than the search had.
    pub faulty: Vec<u32>,
    /// Whether the engine claims to tolerate them, by their stake and the kind of their faults.
    pub is_tolerated: bool,
    /// Sentences on who is faulty, and how.
    pub cast: Vec<String>,
    /// One sentence for each move.
    pub moves: Vec<String>,
    /// The number of moves before shrinking.
    pub moves_drawn: usize,
    /// Sentences on what the moves bring about.
    pub effects: Vec<String>,
    /// The goal's figure in the scenario's own run.
    pub value: f64,
    /// The same on fresh seeds, unless the search was stopped before.
    pub confirmed: Option<Estimate>,
    /// Whether shrinking has come to its end.
    pub is_shrunk: bool,
    /// What has led to its fork or deadlock, unless the search was stopped.
    pub diagnosis: Option<Diagnosis>,
}

/// A run in which an engine's own check has failed, or a fork that was not the goal.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Violation {
    /// The scenario that replays it. It is shrunk unless the search has found a fork, too.
    #[serde(skip)]
    pub scenario: Scenario,
    /// The number of the try that has found it, from 1. It is 0 for a run that measures.
    pub found_at: u64,
    /// The message of the check.
    pub reason: String,
    /// Whether it is an assertion, or a failure of a child process.
    pub is_assertion: bool,
    /// Whether it is a fork. If it is neither, it is a lemma.
    pub is_fork: bool,
    /// The faulty validators.
    pub faulty: Vec<u32>,
    /// As in [`Attack::is_tolerated`].
    pub is_tolerated: bool,
    /// Sentences on who is faulty, and how.
    pub cast: Vec<String>,
    /// One sentence for each move.
    pub moves: Vec<String>,
    /// As in [`Attack::diagnosis`], if the run has conflicting commits.
    pub diagnosis: Option<Diagnosis>,
}

/// Tries at whose end a final block had been due for several timeouts. They may have recovered
/// later.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Stalls {
    /// Their number.
    pub tries: u64,
    /// The length of the longest stall.
    pub seconds_max: f64,
}

/// A known fault with which an attack is compared.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Rival {
    /// `crash`, or the name of the adversary.
    pub name: String,
    /// The validators that have it.
    pub faulty: Vec<u32>,
    /// The goal's figure under it.
    pub estimate: Estimate,
}

/// A figure with its 95 % confidence interval: in seconds, in tx/s, or a share from 0 to 1.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Estimate {
    /// The mean over the seeds.
    pub mean: f64,
    /// The lower end of the interval.
    pub low: f64,
    /// Its upper end.
    pub high: f64,
    /// The number of seeds.
    pub seeds: u64,
}

pub(crate) const SIGNIFICANCE: f64 = 0.05;

impl Findings {
    pub(crate) fn none(target: &Target) -> Self {
        Self {
            goal: target.goal,
            engine: target.chain.about().name.to_owned(),
            validators: target.validators,
            faulty: target.faulty_count(),
            tolerated: target.tolerated,
            is_byzantine: target.is_byzantine,
            lacks_leaders: target.lacks_leaders(&target.faulty_among(0..target.validators)),
            tries: 0,
            stalls: None,
            runs: 0,
            is_interrupted: false,
            attack: None,
            violation: None,
            baseline: None,
            crash: None,
            written: None,
        }
    }

    pub(crate) fn count_try(&mut self, run: &Run) {
        self.tries += 1;
        if let Some(stall) = run.stall.filter(|_| !run.breaks(self.goal)) {
            let stalls = self.stalls.get_or_insert(Stalls { tries: 0, seconds_max: 0.0 });
            stalls.tries += 1;
            stalls.seconds_max = stalls.seconds_max.max(stall.length().as_secs_f64());
        }
    }
}

impl Estimate {
    /// Of at least two values, none of which is negative.
    pub(crate) fn of_mean(values: &[f64]) -> Self {
        let interval = stats::mean(values, SIGNIFICANCE);
        let (mean, _) = stats::moments(values);
        Self { mean, low: interval.low.max(0.0), high: interval.high, seeds: values.len() as u64 }
    }

    pub(crate) fn of_share(times: u64, seeds: u64) -> Self {
        let interval = stats::probability(times, seeds, SIGNIFICANCE);
        Self { mean: times as f64 / seeds as f64, low: interval.low, high: interval.high, seeds }
    }
}
