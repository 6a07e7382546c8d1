//! Puts a claim to the test: one run that is shown, many seeds with faults, and costs over sizes.

mod costs;
mod report;

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_parallel::ParallelMap;

pub use self::costs::{CostRow, CostTable};
pub use self::report::{Part, PartVerdict, Report, Sweep, Verdict};
use crate::process::{Finding, Seen, liveness_violation, safety_violation};
use crate::setup::{Chosen, Setup};

/// The usual number of seeds.
pub const SEEDS: u64 = 1_000;

/// How much to run.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The number of seeds.
    pub seeds: u64,
    /// The number of threads.
    pub jobs: usize,
    /// Whether the seeds repeat the setup's faults even if the user has not chosen them. Otherwise
    /// each draws faults from the model.
    pub keeps_faults: bool,
    /// Whether the claim must fail, unless the user has cured the case that breaks it. The run that
    /// is shown is then the first in which it does.
    pub must_fail: bool,
}

/// Tells whether to stop. Each thread asks before each of its runs.
pub type MustStop<'a> = &'a (dyn Fn() -> bool + Sync);

/// Runs a setup, further seeds, and the costs of its classic. Once `must_stop` returns true, no
/// further seed is run, and the report has the seeds and the whole tables of costs so far.
///
/// The seeds keep the size and the parameters that the user has chosen, and draw their faults
/// unless the user has chosen those, too. Costs are measured only if nothing is chosen. If the
/// claim fails with the user's choices, the run that is shown is one in which it does.
pub fn examine(setup: &Setup, effort: Effort, must_stop: MustStop<'_>) -> Report {
    let classic = setup.classic;
    let wanted_seeds = if setup.chosen == Chosen::Events { 0 } else { effort.seeds };
    let runs = SeedRuns::run(setup, Effort { seeds: wanted_seeds, ..effort }, must_stop);
    let violation: Violation =
        if classic.promises_progress { any_violation } else { safety_violation };
    let seeds = runs.sweep(violation);

    let shown = runs.to_show(violation, effort.must_fail);
    let outcome = shown.show();

    let measures_costs = runs.has_random_faults && setup.chosen == Chosen::Nothing;
    let claimed_costs = if measures_costs { classic.costs } else { &[] };
    let costs = costs::measure_all(classic, claimed_costs, effort.jobs, must_stop);

    let lacks_seeds = seeds.runs < wanted_seeds && seeds.cut_off == 0;
    let shown_fails = violation(&outcome.finding).is_some();
    let fails = shown_fails || seeds.failed > 0;
    let lacks_failure = effort.must_fail && !fails && !lacks_seeds;
    let is_averted = lacks_failure && runs.is_averted(violation, must_stop);
    let is_undecided = lacks_failure && !is_averted && must_stop();
    let interrupted = lacks_seeds || costs.len() < claimed_costs.len() || is_undecided;
    let fails_within_model = (shown_fails && shown.is_covered())
        || runs.failures(violation).any(|(failing, _)| failing.is_covered());
    let verdict = if fails_within_model || !costs.iter().all(CostTable::holds) {
        Verdict::Fails
    } else if fails {
        if effort.must_fail { Verdict::FailsAsItMust } else { Verdict::FailsAsItMay }
    } else if interrupted {
        Verdict::Interrupted
    } else if effort.must_fail && !is_averted {
        Verdict::DoesNotFail
    } else if runs.is_tried(&outcome.finding) {
        Verdict::Holds
    } else {
        Verdict::NotTried
    };

    let part = |claim: &'static str, promised: bool, violation: Violation| {
        if claim.is_empty() {
            return None;
        }
        let verdict = runs.part_verdict(violation, &outcome.finding);
        let Sweep { failed, first_failure, .. } = runs.sweep(violation);
        Some(Part { claim, promised, verdict, failed, first_failure })
    };
    Report {
        name: classic.name,
        claim: classic.claim,
        options: shown.options(),
        excluded: shown.excluded(),
        safety: part(classic.safety, true, safety_violation),
        progress: part(classic.progress, classic.promises_progress, liveness_violation),
        seen: match outcome.finding {
            Ok(seen) => seen.text,
            Err(violation) => violation,
        },
        seeds,
        costs,
        verdict,
        cured: is_averted && verdict == Verdict::Holds,
        interrupted,
        diagram: outcome.diagram,
    }
}

/// Tells how a run violates a claim or a part of one, if it does.
type Violation = fn(&Finding) -> Option<&str>;

fn any_violation(finding: &Finding) -> Option<&str> {
    safety_violation(finding).or(liveness_violation(finding))
}

/// The runs of consecutive seeds, from that of `setup`.
struct SeedRuns<'a> {
    setup: &'a Setup,
    /// Whether each seed draws its own faults.
    has_random_faults: bool,
    findings: Vec<Finding>,
}

impl<'a> SeedRuns<'a> {
    fn run(setup: &'a Setup, effort: Effort, must_stop: MustStop<'_>) -> Self {
        let has_random_faults = !effort.keeps_faults && !setup.keeps_faults();
        let mut runs = Self { setup, has_random_faults, findings: Vec::new() };
        let count = effort.seeds as usize;
        runs.findings = run_all(count, effort.jobs, must_stop, |index| runs.setup_of(index));
        runs
    }

    fn setup_of(&self, index: usize) -> Setup {
        let seed = self.setup.seed.wrapping_add(index as u64);
        if self.has_random_faults {
            self.setup.with_random_faults(seed)
        } else {
            Setup { seed, ..self.setup.clone() }
        }
    }

    /// The setup of each run with this violation, and what was seen in it.
    fn failures(&self, violation: Violation) -> impl Iterator<Item = (Setup, &str)> {
        self.findings.iter().enumerate().filter_map(move |(index, finding)| {
            let seen = violation(finding)?;
            Some((self.setup_of(index), seen))
        })
    }

    /// The run to show: the setup's own, unless it hides a failure that is asked for, or that the
    /// user's choices cause. A violation of safety says more than a run that is stuck.
    fn to_show(&self, violation: Violation, must_fail: bool) -> Setup {
        let own = self.setup;
        let first = |violation| self.failures(violation).next().map(|(failing, _)| failing);
        let failing = first(violation);
        let other = if must_fail {
            failing
        } else if failing.is_none() || own.chosen == Chosen::Nothing || own.is_seed_chosen {
            None
        } else {
            let finding = (own.classic.run)(own).finding;
            match (safety_violation(&finding), violation(&finding)) {
                (Some(_), _) => None,
                (None, Some(_)) => first(safety_violation),
                (None, None) => first(safety_violation).or(failing),
            }
        };
        other.unwrap_or_else(|| own.clone())
    }

    /// Whether it is due to the user that none of these runs of the broken case has failed. It is
    /// if the claim covers the case only with the user's changes, or if the same seeds fail without
    /// them.
    fn is_averted(&self, violation: Violation, must_stop: MustStop<'_>) -> bool {
        let Setup { classic, seed, .. } = *self.setup;
        let Ok(broken) = Setup::new(classic, seed, true, &[]) else { return false };
        if !self.setup.differs_from(&broken) {
            return false;
        }
        let fails = |index: usize| {
            let setup = Setup { seed: seed.wrapping_add(index as u64), ..broken.clone() };
            violation(&(classic.run)(&setup).finding).is_some()
        };
        (self.setup.is_covered() && !broken.is_covered())
            || (0..self.findings.len().max(1)).take_while(|_| !must_stop()).any(fails)
    }

    /// Counts the runs, of which those with this violation have failed.
    fn sweep(&self, violation: Violation) -> Sweep {
        let safe_runs = || self.findings.iter().flatten();
        let first_failure = self.failures(violation).next();
        Sweep {
            runs: self.findings.len() as u64,
            idle: safe_runs().filter(|seen| seen.is_idle).count() as u64,
            cut_off: safe_runs().filter(|seen| seen.is_cut_off).count() as u64,
            random_faults: self.has_random_faults,
            failed: self.findings.iter().filter_map(violation).count() as u64,
            first_failure: first_failure.map(|(setup, seen)| (setup.options(), seen.to_owned())),
        }
    }

    /// Whether one of these runs or the shown one has put the claim to the test, and none was cut
    /// off.
    fn is_tried(&self, shown: &Finding) -> bool {
        let safe_runs: Vec<&Seen> = self.findings.iter().chain([shown]).flatten().collect();
        safe_runs.iter().any(|seen| !seen.is_idle) && !safe_runs.iter().any(|seen| seen.is_cut_off)
    }

    /// The verdict on a part of the claim, over these runs and the shown one.
    fn part_verdict(&self, violation: Violation, shown: &Finding) -> PartVerdict {
        if self.findings.iter().chain([shown]).any(|finding| violation(finding).is_some()) {
            PartVerdict::Fails
        } else if self.is_tried(shown) {
            PartVerdict::Holds
        } else {
            PartVerdict::NotTried
        }
    }
}

/// The findings of so many runs, in their order; of the first ones only if they were stopped, or if
/// one was cut off.
fn run_all(
    runs: usize,
    jobs: usize,
    must_stop: MustStop<'_>,
    setup: impl Fn(usize) -> Setup + Sync,
) -> Vec<Finding> {
    let is_cut_off = |finding: &Finding| finding.as_ref().is_ok_and(|seen| seen.is_cut_off);
    let run = |index, is_stopped: &AtomicBool| {
        let setup = setup(index);
        let finding = (setup.classic.run)(&setup).finding;
        is_stopped.fetch_or(is_cut_off(&finding), Ordering::Relaxed);
        Some(finding)
    };
    let mut findings = Vec::new();
    _ = ParallelMap::new(jobs).run((0..runs).take_while(|_| !must_stop()), run, |finding| {
        findings.extend(finding);
        if findings.last().is_some_and(is_cut_off) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    });
    findings
}
