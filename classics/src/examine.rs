//! Puts a claim to the test: one run that is shown, many seeds with faults, and costs over sizes.

mod costs;
mod report;

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};

use synod_parallel::ParallelMap;

use self::costs::measure;
pub use self::costs::{CostRow, CostTable};
pub use self::report::{Part, PartVerdict, Report, Sweep, Verdict};
use crate::classic::Classic;
use crate::process::{Finding, standstill, violation};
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
    /// Whether the claim must fail. The run that is shown is then the first in which it does.
    pub must_fail: bool,
}

/// Tells whether to stop. Each thread asks before each of its runs.
pub type MustStop<'a> = &'a (dyn Fn() -> bool + Sync);

/// Runs a setup, further seeds, and the costs of its classic. Once `must_stop` returns true, no
/// further seed is run, and the report has the seeds and the whole tables of costs so far.
///
/// The seeds keep the size and the parameters that the user has chosen, and draw their faults
/// unless the user has chosen those, too. Costs are measured only if nothing is chosen.
pub fn examine(setup: &Setup, effort: Effort, must_stop: MustStop<'_>) -> Report {
    let classic = setup.classic;
    let random_faults = !effort.keeps_faults && !setup.keeps_faults();
    let of_seed = |index: usize| {
        let seed = setup.seed.wrapping_add(index as u64);
        if random_faults { setup.with_random_faults(seed) } else { Setup { seed, ..setup.clone() } }
    };
    let wanted = if setup.chosen == Chosen::Events { 0 } else { effort.seeds };
    let findings = run_all(wanted as usize, effort.jobs, must_stop, of_seed);
    let failures = |failure: &dyn Fn(&Finding) -> Option<&String>| -> Vec<(usize, String)> {
        let failures = findings.iter().map(failure).enumerate();
        failures.filter_map(|(index, text)| Some((index, text?.clone()))).collect()
    };
    let example = |(index, text): &(usize, String)| (of_seed(*index).options(), text.clone());
    let failed = failures(&|finding| failure(classic, finding));
    let first_failing = failed.first().filter(|_| effort.must_fail);
    let shown = first_failing.map_or_else(|| setup.clone(), |(index, _)| of_seed(*index));
    let outcome = shown.show();

    let has_costs = random_faults && setup.chosen == Chosen::Nothing;
    let claimed_costs = if has_costs { classic.costs } else { &[] };
    let costs =
        claimed_costs.iter().map_while(|cost| measure(classic, cost, effort.jobs, must_stop));
    let costs: Vec<CostTable> = costs.collect();
    let seeds = Sweep {
        runs: findings.len() as u64,
        idle: findings.iter().flatten().filter(|seen| seen.is_idle).count() as u64,
        cut_off: findings.iter().flatten().filter(|seen| seen.is_cut_off).count() as u64,
        random_faults,
        failed: failed.len() as u64,
        first_failure: failed.first().map(example),
    };
    let interrupted =
        (seeds.runs < wanted && seeds.cut_off == 0) || costs.len() < claimed_costs.len();

    let all = || findings.iter().chain([&outcome.finding]);
    let is_tried =
        all().flatten().any(|seen| !seen.is_idle) && !all().flatten().any(|seen| seen.is_cut_off);
    let part = |claim: &'static str, promised, failure: fn(&Finding) -> Option<&String>| {
        let failed = failures(&failure);
        let verdict = match all().find_map(failure) {
            Some(_) => PartVerdict::Fails,
            None if is_tried => PartVerdict::Holds,
            None => PartVerdict::NotTried,
        };
        let first_failure = failed.first().map(example);
        let part = Part { claim, promised, verdict, failed: failed.len() as u64, first_failure };
        (!claim.is_empty()).then_some(part)
    };
    let shown_fails = failure(classic, &outcome.finding).is_some();
    let is_wrong = costs.iter().flat_map(|table| &table.rows).any(|row| !row.holds)
        || failed.iter().any(|(index, _)| of_seed(*index).excluded().is_none())
        || (shown_fails && shown.excluded().is_none());
    let verdict = match (shown_fails || !failed.is_empty(), effort.must_fail) {
        _ if is_wrong => Verdict::Fails,
        (true, true) => Verdict::FailsAsItMust,
        (true, false) => Verdict::FailsAsItMay,
        (false, _) if interrupted => Verdict::Interrupted,
        (false, true) => Verdict::DoesNotFail,
        (false, false) if is_tried => Verdict::Holds,
        (false, false) => Verdict::NotTried,
    };
    Report {
        name: classic.name,
        claim: classic.claim,
        options: shown.options(),
        excluded: shown.excluded(),
        safety: part(classic.safety, true, violation),
        progress: part(classic.progress, classic.promises_progress, standstill),
        seen: outcome.finding.map_or_else(|violation| violation, |seen| seen.text),
        seeds,
        costs,
        verdict,
        interrupted,
        diagram: outcome.diagram,
    }
}

/// How a run violates the claim, if it does.
fn failure<'a>(classic: &Classic, finding: &'a Finding) -> Option<&'a String> {
    violation(finding).or(standstill(finding).filter(|_| classic.promises_progress))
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
