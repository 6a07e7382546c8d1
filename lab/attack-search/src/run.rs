//! Simulates one attempt, and keeps what the search needs of it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_machine::Time;
use synod_scenario::history::{Fork, MoveChange, RoundStart, Stall};
use synod_scenario::log::{LoggedTx, Throughput};
use synod_scenario::measure::Measurement;
use synod_scenario::{ScenarioPlan, Trial, advance};
use synod_sim::{RunStatus, World};

use crate::attempt::Attempt;
use crate::target::Target;
use crate::{Goal, liveness};

/// When a run ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Length {
    /// At a fork or a deadlock, or when a block is final that was made after each validator could
    /// have had its turn in the healed network. Nothing is measured.
    UntilCommit,
    /// At a fork or a deadlock, when a block that was made after the last move is final at all
    /// honest nodes, or this many rounds after that move. A stall gets the time to become notable.
    /// Nothing is measured.
    UntilFork { rounds_after: u64 },
    /// At the scenario's end.
    Whole,
}

impl Length {
    /// Whether the outcome of a run is settled.
    fn is_reached(self, target: &Target, world: &World<Trial>, attempt: &Attempt) -> bool {
        let last_round = attempt.last_round();
        let trial = world.experiment();
        let history = trial.history();
        let end_of =
            |round: u64| history.rounds.iter().find(|it| it.number > round).map(|it| it.at);
        let is_after = |made_at: Option<Time>, round: u64| {
            let healed = end_of(round).zip(trial.calm_since());
            healed.is_some_and(|(end, calm)| made_at > Some(end.max(calm)))
        };
        let has_passed = match self {
            Self::UntilCommit => {
                is_after(trial.final_anywhere_until(), last_round + u64::from(target.validators))
            }
            Self::UntilFork { rounds_after } => {
                (end_of(last_round + rounds_after).is_some() && !may_become_notable(target, world))
                    || is_after(trial.final_everywhere_until(), last_round)
            }
            Self::Whole => return false,
        };
        has_passed || history.fork.is_some() || is_deadlocked(target, world, attempt)
    }
}

/// Whether no block has become final since the last move, but it is too early to report a stall.
fn may_become_notable(target: &Target, world: &World<Trial>) -> bool {
    let trial = world.experiment();
    trial.standstill(world.net()).is_some_and(|stall| {
        Some(stall.since) == trial.calm_since() && stall.length() < liveness::notable(target)
    })
}

fn is_deadlocked(target: &Target, world: &World<Trial>, attempt: &Attempt) -> bool {
    let trial = world.experiment();
    let stall = trial.standstill(world.net());
    stall.is_some_and(|it| it.length() > liveness::patience(target, attempt, trial.history().moves))
}

/// What has happened in a run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) fork: Option<Fork>,
    pub(crate) failure: Option<Failure>,
    /// The stall at its end, if that is [notable](liveness::notable) and it has not forked.
    pub(crate) stall: Option<Stall>,
    /// Whether the stall has outlasted the search's [patience](liveness::patience).
    pub(crate) is_deadlock: bool,
    pub(crate) rounds: Vec<RoundStart>,
    pub(crate) changes: Vec<MoveChange>,
    pub(crate) counts: BTreeMap<&'static str, u64>,
    /// The kinds of messages that were sent.
    pub(crate) kinds: Vec<&'static str>,
    /// How many of each.
    pub(crate) sent: BTreeMap<&'static str, u64>,
    pub(crate) events: u64,
    pub(crate) end: Time,
    /// When the first committed transaction was submitted, and when it was committed.
    pub(crate) first_commit: Option<(Time, Time)>,
    /// The median, in seconds. A transaction that is never committed counts with its age at the
    /// end. This and the next two are those of the [`window`].
    pub(crate) latency: f64,
    /// In tx/s.
    pub(crate) throughput: f64,
    /// The number of blocks that each validator has made.
    pub(crate) blocks: BTreeMap<u32, u64>,
}

/// A failed check of the engine.
#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) reason: String,
    /// Otherwise it is a lemma, and the run has gone on.
    pub(crate) is_assertion: bool,
}

/// The number of events after which a run looks whether it is over.
const EVENTS_PER_LOOK: u64 = 20;

impl Run {
    /// Runs the plan of an attempt. `None` if it is stopped.
    pub(crate) fn of(
        target: &Target,
        plan: ScenarioPlan,
        length: Length,
        attempt: &Attempt,
        events_max: u64,
        is_stopped: &AtomicBool,
    ) -> Option<Self> {
        let end = if matches!(length, Length::Whole) { target.usual_end } else { plan.stop.time };
        let mut world = Trial::world(plan);
        world.parts_mut().0.keep_arrivals();
        let assertion = loop {
            let status = advance(&mut world, end, EVENTS_PER_LOOK);
            match status {
                Err(broken) => break Some(broken.reason),
                _ if is_stopped.load(Ordering::Relaxed) => return None,
                Ok(status) if status != RunStatus::Paused => break None,
                Ok(_) if length.is_reached(target, &world, attempt) => break None,
                Ok(_) if world.net().stats().events > events_max => {
                    break Some(format!("the run has not ended after {events_max} events"));
                }
                Ok(_) => {}
            }
        };
        let mut run = Self::read(&world, assertion);
        let has_ended = !run.failure.as_ref().is_some_and(|it| it.is_assertion);
        if has_ended && matches!(length, Length::Whole) {
            run.measure(&world, end);
        }
        if has_ended && run.fork.is_none() {
            let stall = world.experiment().standstill(world.net());
            run.stall = stall.filter(|it| it.length() >= liveness::notable(target));
            run.is_deadlock = is_deadlocked(target, &world, attempt);
        }
        Some(run)
    }

    /// Whether it breaks the property that a goal names.
    pub(crate) const fn breaks(&self, goal: Goal) -> bool {
        match goal {
            Goal::Fairness | Goal::Latency | Goal::Throughput => false,
            Goal::Liveness => self.is_deadlock,
            Goal::Safety => self.fork.is_some(),
        }
    }

    /// Whether it has neither forked nor failed a check.
    pub(crate) const fn is_sound(&self) -> bool {
        self.fork.is_none() && self.failure.is_none()
    }

    /// Whether any block was made in the [`window`].
    pub(crate) fn has_blocks(&self) -> bool {
        self.blocks.values().any(|count| *count > 0)
    }

    /// The round that the schedule was in at a time.
    pub(crate) fn round_at(&self, at: Time) -> u64 {
        self.rounds.iter().rfind(|round| round.at <= at).map_or(1, |round| round.number)
    }

    /// Whether it has a fork between two proposals. Where proposals without transactions make no
    /// block, the same proposal can also become two blocks, which is harder to explain.
    pub(crate) fn has_plain_fork(&self) -> bool {
        self.fork.is_some_and(|Fork { first, second, .. }| {
            first.maker != second.maker || first.made_at != second.made_at
        })
    }

    /// The share of the blocks that others than these validators have made, as if `prior` further
    /// blocks had the share `expected`.
    pub(crate) fn share_without(&self, faulty: &[u32], prior: f64, expected: f64) -> f64 {
        let of_others = self.blocks.iter().filter(|(maker, _)| !faulty.contains(maker));
        let part = of_others.map(|(_, count)| *count).sum::<u64>() as f64 + prior * expected;
        let whole = self.blocks.values().sum::<u64>() as f64 + prior;
        if whole > 0.0 { part / whole } else { expected }
    }

    fn read(world: &World<Trial>, assertion: Option<String>) -> Self {
        let trial = world.experiment();
        let history = trial.history();
        let faulty = &trial.scenario_plan().adversaries;
        let wrong_view = trial.observed().wrong_views.iter().find(|it| !faulty.contains_key(&it.0));
        let lemma = (history.lemma.map(str::to_owned))
            .or(wrong_view.map(|(node, reason)| format!("node {}: {reason}", node.0)));
        let failure = |is_assertion| move |reason| Failure { reason, is_assertion };
        let traffic = world.net().counters().traffic.by_kind();
        Self {
            seed: trial.scenario_plan().seed,
            fork: history.fork.copied(),
            failure: assertion.map(failure(true)).or(lemma.map(failure(false))),
            rounds: history.rounds.to_vec(),
            changes: history.moves.to_vec(),
            counts: history.counts.clone(),
            kinds: traffic.iter().map(|it| it.kind).collect(),
            sent: traffic.iter().map(|it| (it.kind, it.sent.messages)).collect(),
            events: world.net().stats().events,
            end: world.net().now(),
            ..Self::default()
        }
    }

    /// Only honest nodes have clients, so all transactions count.
    fn measure(&mut self, world: &World<Trial>, end: Time) {
        let trial = world.experiment();
        let window = window(end);
        let mut log = Measurement::so_far(world).log;
        let span = |tx: &LoggedTx| Some((tx.submitted?, tx.client_latency));
        let spans = Vec::from_iter(log.transactions.iter().flatten().filter_map(span));
        self.first_commit = spans.iter().filter_map(|(at, took)| Some((*at, *at + (*took)?))).min();

        let own = spans.iter().filter(|(at, _)| window.contains(at));
        let mut latencies = Vec::from_iter(own.map(|(at, took)| took.unwrap_or(end.since(*at))));
        latencies.sort_unstable();
        self.latency = latencies.get(latencies.len() / 2).map_or(0.0, |it| it.as_secs_f64());

        // Commits come in bursts, which an attack could place beside the ends of the window.
        log.window = window.clone();
        self.throughput = log.throughput_by(Throughput::BetweenCommits);

        for block in trial.observed().main_chain().iter().skip(1) {
            *self.blocks.entry(block.by.0).or_default() += u64::from(window.contains(&block.at));
        }
    }
}

/// The part of a run that is measured. An attack sets in before it, and its transactions have time
/// to be committed after it.
pub(crate) fn window(end: Time) -> Range<Time> {
    Time(end.0 / 5)..Time(end.0 / 5 * 4)
}
