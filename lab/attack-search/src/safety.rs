//! The search for a fork or a deadlock, and the shrinking of runs that fail.

use std::ops::ControlFlow;

use synod_scenario::Scenario;
use synod_scenario::config::Check;
use synod_scenario::history::Fork;
use synod_sim::model::Span;

use crate::attempt::Attempt;
use crate::draw::Draw;
use crate::run::{Failure, Length, Run};
use crate::runner::{Runner, Stage, Stopped};
use crate::target::{Habits, Target};
use crate::{Attack, Estimate, Findings, Goal, Violation, explain, liveness};

/// An attempt with the run in which it has succeeded.
#[derive(Clone)]
pub(crate) struct Found {
    pub(crate) attempt: Attempt,
    pub(crate) run: Run,
    /// See [`Attack::found_at`].
    pub(crate) number: u64,
}

impl Found {
    /// Of runs that are not sound, keeps the first that forks, or else the first.
    pub(crate) fn keep_if_worse(self, kept: &mut Option<Self>) {
        if kept.as_ref().is_none_or(|it| it.run.fork.is_none() && self.run.fork.is_some()) {
            *kept = Some(self);
        }
    }
}

/// A smaller attempt gets this many seeds, because the removal of a move shifts all times.
const SHRINK_SEEDS: u64 = 6;
/// Shrinking ends after this many runs.
pub(crate) const SHRINK_RUNS_MAX: u64 = 1_500;
const FRESH_SEEDS: u64 = 100;

pub(crate) fn search(
    runner: &mut Runner<'_>,
    habits: &Habits,
    findings: &mut Findings,
) -> Result<(), Stopped> {
    let target = runner.target;
    let goal = target.goal;
    let length = if goal == Goal::Liveness {
        Length::UntilCommit
    } else {
        Length::UntilFork { rounds_after: habits.lag + 3 }
    };
    let mut success: Option<Found> = None;
    let mut failed: Option<Found> = None;
    let mut judge = |found: Found| {
        let is_first_failure = failed.is_none() && found.run.failure.is_some();
        if is_first_failure || unsought_fork(target, &found.run).is_some() {
            found.clone().keep_if_worse(&mut failed);
        }
        success = Some(found).filter(|it| it.run.breaks(goal));
        if success.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    };
    let without_faults = Found { attempt: Attempt::default(), run: habits.run.clone(), number: 0 };
    let mut searched = Ok(());
    if judge(without_faults).is_continue() {
        runner.begin(Stage::Searching, Some(target.tries));
        let mut attempts = (0..target.tries).map(|it| Draw::against_property(target, habits, it));
        searched = runner.each(&mut attempts, length, &mut |attempt, run, _| {
            findings.count_try(&run);
            judge(Found { attempt, run, number: findings.tries })
        });
    }
    findings.violation = failed.as_ref().map(|found| violation(target, found));
    let Some(mut found) = success else {
        searched?;
        return failed.map_or(Ok(()), |found| shrink_violation(runner, found, length, findings));
    };

    let moves_drawn = found.attempt.moves.len();
    let length = if found.number == 0 { Length::Whole } else { length };
    let shrunk = searched.and_then(|()| shrink(runner, &mut found, length, &|it| it.breaks(goal)));
    findings.attack = Some(attack(target, habits, &found, moves_drawn, shrunk.is_ok()));
    shrunk?;

    runner.begin(Stage::Confirming, Some(FRESH_SEEDS));
    let mut runs = runner.repeat(&found.attempt, &target.seeds("fresh", FRESH_SEEDS), length)?;
    runs.retain(|run| run.breaks(goal));
    let confirmed = Some(Estimate::of_share(runs.len() as u64, FRESH_SEEDS));
    if !found.run.has_plain_fork()
        && let Some(plain) = runs.into_iter().find(Run::has_plain_fork)
    {
        found.run = plain;
    }
    findings.attack =
        Some(Attack { confirmed, ..attack(target, habits, &found, moves_drawn, true) });
    Ok(())
}

fn attack(
    target: &Target,
    habits: &Habits,
    found: &Found,
    moves_drawn: usize,
    is_shrunk: bool,
) -> Attack {
    let Found { attempt, run, number } = found;
    let (scenario, effects) = match run.stall {
        Some(stall) => {
            let mut scenario = replay(target, found, false);
            let patience = liveness::patience(target, attempt, &run.changes);
            scenario.stall_max = Some(Span::from_millis(patience.as_millis() as u64));
            (scenario, liveness::effects(run, stall))
        }
        None => (
            replay(target, found, !attempt.has_schedule()),
            explain::fork(target, habits, attempt, run),
        ),
    };
    let faulty = attempt.culprits(target.validators);
    Attack {
        scenario,
        found_at: *number,
        is_tolerated: target.tolerates(&faulty),
        faulty,
        cast: explain::cast(target, attempt),
        moves: explain::moves(attempt, run),
        moves_drawn,
        effects,
        value: 1.0,
        confirmed: None,
        is_shrunk,
        diagnosis: None,
    }
}

/// Shrinks a run that is not sound, and puts it into the findings.
pub(crate) fn shrink_violation(
    runner: &mut Runner<'_>,
    mut found: Found,
    length: Length,
    findings: &mut Findings,
) -> Result<(), Stopped> {
    let kind_of = |run: &Run| run.failure.as_ref().map(|failure| failure.is_assertion);
    let kind = kind_of(&found.run);
    let is_fork = unsought_fork(runner.target, &found.run).is_some();
    let fails = |run: &Run| if is_fork { run.fork.is_some() } else { kind_of(run) == kind };
    let shrunk = shrink(runner, &mut found, length, &fails);
    findings.violation = Some(violation(runner.target, &found));
    shrunk
}

pub(crate) fn violation(target: &Target, found: &Found) -> Violation {
    let fork = unsought_fork(target, &found.run);
    let failure = match fork {
        Some(fork) => Failure { reason: fork.to_string(), is_assertion: false },
        None => found.run.failure.clone().expect("the run has failed"),
    };
    let is_fork = fork.is_some();
    let needs_oracles = if is_fork { !found.attempt.has_schedule() } else { !failure.is_assertion };
    Violation {
        scenario: replay(target, found, needs_oracles),
        found_at: found.number,
        reason: failure.reason,
        is_assertion: failure.is_assertion,
        is_fork,
        faulty: found.attempt.faulty.clone(),
        is_tolerated: target.tolerates(&found.attempt.faulty),
        cast: explain::cast(target, &found.attempt),
        moves: explain::moves(&found.attempt, &found.run),
        diagnosis: None,
    }
}

/// The fork of a run, unless forks are the goal and so are reported as attacks.
fn unsought_fork(target: &Target, run: &Run) -> Option<Fork> {
    run.fork.filter(|_| target.goal != Goal::Safety)
}

/// Removes moves and faults as long as half as many seeds still fail. Then it makes moves plainer,
/// as long as no fewer seeds fail.
fn shrink(
    runner: &mut Runner<'_>,
    found: &mut Found,
    length: Length,
    fails: &dyn Fn(&Run) -> bool,
) -> Result<(), Stopped> {
    runner.begin(Stage::Shrinking, None);
    let mut seeds = runner.target.seeds("shrink", SHRINK_SEEDS);
    seeds[0] = found.run.seed;
    let mut count = failing_runs(runner, &found.attempt, &seeds, length, 1, fails)?.len();
    'smaller: while runner.done() < SHRINK_RUNS_MAX {
        let smaller = found.attempt.smaller(runner.target.network.peers).into_iter();
        let plainer = found.attempt.plainer().into_iter();
        let count_min = count.max(1);
        for (attempt, count_min) in
            smaller.map(|it| (it, count_min.div_ceil(2))).chain(plainer.map(|it| (it, count_min)))
        {
            if runner.done() >= SHRINK_RUNS_MAX || !runner.is_valid(&attempt) {
                continue;
            }
            let mut failed = failing_runs(runner, &attempt, &seeds, length, count_min, fails)?;
            if failed.len() >= count_min {
                count = failed.len();
                found.attempt = attempt;
                found.run = failed.swap_remove(0);
                continue 'smaller;
            }
        }
        break;
    }
    Ok(())
}

/// The runs of an attempt that fail. It leaves out the last seeds if they cannot bring these runs
/// up to `count_min`.
fn failing_runs(
    runner: &mut Runner<'_>,
    attempt: &Attempt,
    seeds: &[u64],
    length: Length,
    count_min: usize,
    fails: &dyn Fn(&Run) -> bool,
) -> Result<Vec<Run>, Stopped> {
    let mut failed = Vec::new();
    let mut left = seeds.len();
    let mut attempts = seeds.iter().map(|seed| (attempt.clone(), *seed));
    runner.each(&mut attempts, length, &mut |_, run, _| {
        left -= 1;
        failed.extend(Some(run).filter(fails));
        let is_hopeless = failed.len() + left < count_min;
        if is_hopeless { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    Ok(failed)
}

/// The scenario of a run, which ends soon after that has.
fn replay(target: &Target, found: &Found, needs_oracles: bool) -> Scenario {
    let mut scenario = found.attempt.scenario(&target.network, found.run.seed);
    scenario.about = explain::summary(target);
    scenario.checks = [if needs_oracles { Check::Oracles } else { Check::Agreement }].into();
    let mut shorter = scenario.clone();
    let millis = found.run.end.0.div_ceil(1_000_000);
    // A stall is judged at the end, and nothing is known of later times.
    let millis = if found.run.is_deadlock { millis } else { (millis / 1_000 + 2) * 1_000 };
    shorter.stop.time = Span::from_millis(millis).min(scenario.stop.time);
    // The genesis may have as many UTXOs as the length of the run needs.
    let genesis = |it: &Scenario| it.draw_in(it.seed, &target.folder).ok().map(|it| it.chain.id());
    if genesis(&shorter) == genesis(&scenario) { shorter } else { scenario }
}
