//! Runs a plan with the checks that its scenario requests, an optional trace, and an optional limit
//! of steps.
//!
//! Unlike [`run`](crate::run()), [`examine`] returns the world even when an invariant is violated,
//! so that the events that led to the violation can be shown.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::Instant;

use synod_machine::Time;
use synod_sim::{RunStatus, TraceEvent, TraceEventKind, TraceFilter, World};

use crate::config::Check;
use crate::drive::{EVENTS_PER_REPORT, progress, wait_if_idle};
use crate::history::FORK;
use crate::oracle::{self, Verdict, VerdictKind};
use crate::{Broken, Observed, Outcome, Progress, REACHES, ScenarioPlan, Trial, Watch, advance};

/// Options of a run.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    /// The checks to make.
    pub checks: BTreeSet<Check>,
    /// The trace to record, if any.
    pub record: Option<TraceOptions>,
    /// The run ends after this many steps, counted over all nodes. The last event can cause a few
    /// more.
    pub steps_max: Option<u64>,
}

/// Which events a trace records.
#[derive(Clone, Debug)]
pub struct TraceOptions {
    /// Selects the events.
    pub filter: TraceFilter,
    /// Recording starts at this step.
    pub from_step: u64,
}

/// A finished run, successful or not.
pub struct CheckedRun {
    /// The world at the end of the run.
    pub world: World<Trial>,
    /// The run's results.
    pub outcome: Outcome,
    /// The check or invariant that failed, if any.
    pub broken: Option<Broken>,
    /// Whether `watch` stopped the run.
    pub is_interrupted: bool,
}

impl CheckedRun {
    /// The conflicting commits for which the run has failed. The oracles report them later, and may
    /// name a lemma that they violate.
    pub fn conflict(&self) -> Option<&Broken> {
        let trial = self.world.experiment();
        let conflict = trial.conflict()?;
        let reason = &self.broken.as_ref()?.reason;
        let mut wordings =
            [conflict.reason.as_str(), FORK].into_iter().chain(trial.history().lemma);
        wordings.any(|it| reason.contains(it)).then_some(conflict)
    }
}

/// Runs a plan to its end, to the first violated invariant, or to the maximum number of steps.
/// `watch` is called periodically with the progress and can stop the run.
pub fn examine(
    plan: ScenarioPlan,
    options: &RunOptions,
    mut watch: impl FnMut(Progress) -> Watch,
) -> CheckedRun {
    examine_observed(plan, options, &mut |_| {}, &mut watch)
}

/// Like [`examine`]. `prepare` gets the world before the run, so that it can
/// [observe](synod_sim::Net::observe) it.
pub fn examine_observed(
    plan: ScenarioPlan,
    options: &RunOptions,
    prepare: &mut dyn FnMut(&mut World<Trial>),
    watch: &mut dyn FnMut(Progress) -> Watch,
) -> CheckedRun {
    examine_plan(plan, options, prepare, watch).0
}

/// Like [`examine`], and also returns the kind of the check that has failed. A panic,
/// conflicting commits and tips that differ at the end have no kind.
pub fn examine_with_kind(
    plan: ScenarioPlan,
    options: &RunOptions,
    watch: &mut dyn FnMut(Progress) -> Watch,
) -> (CheckedRun, Option<VerdictKind>) {
    examine_plan(plan, options, &mut |_| {}, watch)
}

/// Makes the checks that [`examine`] makes at the end of a run, and returns the first that fails.
pub fn check_end(world: &World<Trial>, checks: &BTreeSet<Check>) -> Option<Broken> {
    failed_check(world, checks).map(|failure| failure.broken)
}

/// Why a run has failed.
struct Failure {
    broken: Broken,
    kind: Option<VerdictKind>,
}

impl From<Broken> for Failure {
    fn from(broken: Broken) -> Self {
        Self { broken, kind: None }
    }
}

fn finish(
    world: World<Trial>,
    outcome: Outcome,
    failure: Option<Failure>,
    is_interrupted: bool,
) -> (CheckedRun, Option<VerdictKind>) {
    let kind = failure.as_ref().and_then(|failure| failure.kind);
    let broken = failure.map(|failure| failure.broken);
    (CheckedRun { world, outcome, broken, is_interrupted }, kind)
}

/// Like [`examine_observed`], but compiled once, in this crate.
fn examine_plan(
    plan: ScenarioPlan,
    options: &RunOptions,
    prepare: &mut dyn FnMut(&mut World<Trial>),
    watch: &mut dyn FnMut(Progress) -> Watch,
) -> (CheckedRun, Option<VerdictKind>) {
    let started_at = Instant::now();
    let mut world = Trial::world(plan);
    if options.steps_max.is_some() || options.record.is_some() {
        world.net_mut().deliver_duplicates();
    }
    prepare(&mut world);
    if options.checks.contains(&Check::Oracles) {
        return run_with_oracles(world, options, started_at, watch);
    }
    let until = world.experiment().scenario_plan().stop.time;
    let mut pending_trace = options.record.clone();
    let driven = drive(&mut world, until, options.steps_max, &mut pending_trace, started_at, watch);
    let (status, is_interrupted, failure) = match driven {
        Ok(End::Interrupted) => (RunStatus::Stopped, true, None),
        Ok(End::Steps) => (RunStatus::Paused, false, None),
        Ok(End::World(status)) => {
            let status = wait_if_idle(&mut world, status, until);
            (status, false, failed_check(&world, &options.checks))
        }
        Err(broken) => (RunStatus::Paused, false, Some(broken.into())),
    };
    let outcome = Outcome::of(&world, status, started_at.elapsed());
    finish(world, outcome, failure, is_interrupted)
}

/// Runs a plan with the oracles' checks.
fn run_with_oracles(
    mut world: World<Trial>,
    options: &RunOptions,
    started_at: Instant,
    watch: &mut dyn FnMut(Progress) -> Watch,
) -> (CheckedRun, Option<VerdictKind>) {
    let mut pending_trace = options.record.clone();
    let mut end = End::World(RunStatus::Until);
    let verdict = oracle::run_world_with_oracles(&mut world, |world, until| {
        end = drive(world, until, options.steps_max, &mut pending_trace, started_at, watch)?;
        if let Some(conflict) = world.experiment().recorder().stopping_conflict() {
            return Err(conflict.clone());
        }
        Ok(if let End::World(status) = end { Some(status) } else { None })
    });
    let (status, failed) = match end {
        End::Interrupted => (RunStatus::Stopped, None),
        End::Steps => (RunStatus::Paused, None),
        End::World(RunStatus::Stopped) => {
            (RunStatus::Stopped, failed_check(&world, &options.checks))
        }
        End::World(_) => {
            let stop = world.experiment().scenario_plan().stop;
            let ends_by_time = world.experiment().observed().height() < stop.blocks;
            if verdict.is_pass() && ends_by_time && world.net().scheduled() == 0 {
                world.idle_until(stop.time);
            }
            (RunStatus::Until, failed_check(&world, &options.checks))
        }
    };
    let net = world.net();
    let broken = Broken { step: net.stats().steps, at: net.now(), reason: verdict.to_string() };
    let violation = match (world.experiment().recorder().stopping_conflict(), verdict) {
        (Some(conflict), _) => Some(conflict.clone().into()),
        (None, Verdict::Pass) => None,
        (None, Verdict::Broken(_)) => Some(broken.into()),
        (None, verdict) => Some(Failure { broken, kind: Some(verdict.kind()) }),
    };
    let outcome = Outcome::of(&world, status, started_at.elapsed());
    let is_interrupted = matches!(end, End::Interrupted);
    finish(world, outcome, violation.or(failed), is_interrupted)
}

/// Why a run ended.
enum End {
    /// `watch` stopped the run.
    Interrupted,
    /// The maximum number of steps was reached.
    Steps,
    /// The simulation ended with this status.
    World(RunStatus),
}

/// Runs a simulation up to the time `until`. Starts `pending_trace` at its first step, and then
/// sets it to `None`.
fn drive(
    world: &mut World<Trial>,
    until: Time,
    steps_max: Option<u64>,
    pending_trace: &mut Option<TraceOptions>,
    started_at: Instant,
    watch: &mut dyn FnMut(Progress) -> Watch,
) -> Result<End, Broken> {
    loop {
        let steps = world.net().stats().steps;
        if pending_trace.as_ref().is_some_and(|trace| steps >= trace.from_step)
            && let Some(TraceOptions { filter, .. }) = pending_trace.take()
        {
            world.record(filter);
        }
        if steps_max.is_some_and(|max| steps >= max) {
            return Ok(End::Steps);
        }
        let pause_steps = [steps_max, pending_trace.as_ref().map(|trace| trace.from_step)];
        let remaining = pause_steps.into_iter().flatten().map(|step| step - steps).min();
        let status = advance(world, until, remaining.map_or(EVENTS_PER_REPORT, events_for_steps))?;
        if watch(progress(world, started_at)) == Watch::Stop {
            world.net_mut().stop("interrupted");
            return Ok(End::Interrupted);
        }
        if status != RunStatus::Paused {
            return Ok(End::World(status));
        }
    }
}

/// The number of events to process next, so that they cause no more than about `steps` steps. One
/// event can cause several steps, for example when several timers of a node are due or a paused
/// node resumes.
fn events_for_steps(steps: u64) -> u64 {
    (steps / STEPS_PER_EVENT).clamp(1, EVENTS_PER_REPORT)
}

/// More steps than an event usually causes.
const STEPS_PER_EVENT: u64 = 16;

/// The first of the checks that fails at the end of a run.
fn failed_check(world: &World<Trial>, checks: &BTreeSet<Check>) -> Option<Failure> {
    let net = world.net();
    let trial = world.experiment();
    let broken = |reason: String| Broken { step: net.stats().steps, at: net.now(), reason };
    let failure = |kind, reason| Some(Failure { broken: broken(reason), kind: Some(kind) });
    if let Some(reason) = trial.refused_switch() {
        return Some(broken(reason.to_owned()).into());
    }
    for check in checks {
        match check {
            Check::Agreement => {
                if let Some(reason) = trial.conflicting_commits() {
                    let dated = trial.conflict().filter(|it| it.reason == reason);
                    return Some(dated.cloned().unwrap_or_else(|| broken(reason)).into());
                }
                let expected = trial.scenario_plan().stop.blocks;
                let height = trial.observed().height();
                if expected != u64::MAX && height < expected {
                    return failure(
                        VerdictKind::NoProgress,
                        format!("no progress: the chain has height {height}, expected {expected}"),
                    );
                }
                if expected != u64::MAX && !trial.observed().is_agreed() {
                    let reason = format!(
                        "no agreement: nodes have several tips, the highest at height {height}"
                    );
                    return Some(broken(reason).into());
                }
            }
            // The oracles check during the run.
            Check::Oracles => {}
        }
    }
    failure(VerdictKind::NoProgress, trial.deadlock(net)?.to_string())
}

/// A CSV table of all blocks: finder, time, parent, and the times at which given shares of the
/// nodes had received the block.
pub fn blocks_csv(observed: &Observed) -> String {
    let mut text =
        String::from("height,id,parent,finder,found_s,bytes,payments,on_main_chain,peers_reached");
    for share in REACHES {
        // Writing to a string cannot fail.
        let _ = write!(text, ",reached_{share}_percent_s");
    }
    text.push('\n');
    let main_chain: BTreeSet<_> = observed.main_chain().iter().map(|block| block.id).collect();
    for block in &observed.found()[1..] {
        let parent =
            block.parent.map_or_else(String::new, |index| observed.found()[index].id.to_string());
        let is_main = main_chain.contains(&block.id);
        let _ = write!(
            text,
            "{},{},{parent},{},{},{},{},{is_main},{}",
            block.height.0,
            block.id,
            block.by.0,
            seconds(block.at),
            block.bytes,
            block.payments,
            block.reached,
        );
        for at in block.reached_at {
            let _ = write!(text, ",{}", at.map_or_else(String::new, seconds));
        }
        text.push('\n');
    }
    text
}

/// Formats a time in seconds with nine decimals.
fn seconds(at: Time) -> String {
    format!("{}.{:09}", at.0 / 1_000_000_000, at.0 % 1_000_000_000)
}

/// Formats a trace event on one line, with the contents of a message.
pub fn show(event: &TraceEvent) -> String {
    // A trace has no kind for a printed line, because that enum is closed.
    let title = match event.what == TraceEventKind::Command && event.name == "print" {
        true => format!("print: {}", event.text),
        false => event.title(|peer| format!("peer {}", peer.0)),
    };
    let line = format!("{}  peer {}  {title}", event.at, event.peer.0);
    if matches!(event.what, TraceEventKind::Message { .. } | TraceEventKind::Sent { .. }) {
        return format!("{line}: {}", message_contents(&event.text));
    }
    line
}

/// The text of a message in traces, without the variants that only route it. It may be cut short.
pub fn message_contents(mut text: &str) -> &str {
    for route in
        ["Discovery(", "Gossip(", "Relay(", "Replica(", "Agreement(", "Other(", "Protocol("]
    {
        if let Some(inner) = text.strip_prefix(route) {
            text = inner.strip_suffix(')').unwrap_or(inner);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Scenario;
    use crate::measure::Measurement;
    use crate::metrics::ChainMetric;
    use crate::testing::plan;

    fn with_agreement_check() -> RunOptions {
        RunOptions { checks: [Check::Agreement].into(), ..RunOptions::default() }
    }

    #[test]
    fn a_run_stops_at_the_maximum_number_of_steps_and_records_from_the_requested_step() {
        let filter = TraceFilter::default();
        let record = Some(TraceOptions { filter, from_step: 900 });
        let options = RunOptions { record, steps_max: Some(1_000), ..with_agreement_check() };
        let ran = examine(plan(1, 8, 10), &options, |_| Watch::GoOn);
        let steps = ran.world.net().stats().steps;
        assert!((1_000..1_000 + STEPS_PER_EVENT).contains(&steps), "{steps}");
        assert_eq!(
            ran.broken.map(|broken| broken.reason),
            None,
            "a run that is cut short must not check agreement"
        );
        let first = ran.world.recorder().and_then(|recorder| recorder.events().first().cloned());
        let first = first.expect("a hundred steps are recorded");
        assert!(
            first.at > Time::from_secs(1),
            "the recording must begin after the peers have started, but began with: {}",
            show(&first)
        );
    }

    #[test]
    fn the_rates_of_an_idle_network_are_those_of_the_time_that_was_asked_for() {
        let text = "name = 'idle'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
                    chain.engine = { kind = 'pbft', validators = 4 }\nstop.time = '1 h'";
        let plan = Scenario::parse(text).and_then(|it| it.draw_in(1, ".".as_ref()));
        let plan = plan.expect("a valid scenario");
        for check in [Check::Agreement, Check::Oracles] {
            let options = RunOptions { checks: [check].into(), ..RunOptions::default() };
            let ran = examine(plan.clone(), &options, |_| Watch::GoOn);
            assert_eq!(ran.broken.map(|broken| broken.reason), None);
            assert_eq!(ran.outcome.virtual_seconds, 3_600.0, "{check:?}");
            let bytes: u64 = ran.outcome.messages.iter().map(|kind| kind.bytes).sum();
            let rate = Measurement::so_far(&ran.world).figures.get(ChainMetric::BytesPerPeerSecond);
            let expected = bytes as f64 / 4.0 / 3_600.0;
            assert!((rate.expect("it is measured") - expected).abs() < 1e-6, "{rate:?}");
        }
    }

    #[test]
    fn the_contents_of_a_message_lack_its_route_even_if_they_are_cut_short() {
        assert_eq!(message_contents("Replica(Other(Protocol(Vote(3))))"), "Vote(3)");
        assert_eq!(message_contents("Replica(Agreement(Commit(Vi…"), "Commit(Vi…");
    }

    #[test]
    fn recording_does_not_change_the_run() {
        let plain =
            examine(plan(2, 8, 10), &with_agreement_check(), |_| Watch::GoOn).outcome.trace_hash;
        let record = Some(TraceOptions { filter: TraceFilter::default(), from_step: 0 });
        let options = RunOptions { record, ..with_agreement_check() };
        let recorded = examine(plan(2, 8, 10), &options, |_| Watch::GoOn).outcome.trace_hash;
        assert_eq!(plain, recorded);
    }

    #[test]
    fn too_few_blocks_in_time_fail_the_agreement_check() {
        let mut plan = plan(1, 8, 1_000);
        plan.stop.time = Time::from_secs(120);
        let ran = examine(plan.clone(), &with_agreement_check(), |_| Watch::GoOn);
        let broken = ran.broken.expect("about twelve blocks are found, not a thousand");
        assert_eq!(broken.at, Time::from_secs(120));
        assert!(broken.reason.starts_with("no progress: "), "{broken}");
        assert!(broken.reason.ends_with(", expected 1000"), "{broken}");
        let unchecked = examine(plan, &RunOptions::default(), |_| Watch::GoOn);
        assert!(unchecked.broken.is_none(), "only the requested checks must be made");
    }

    #[test]
    fn the_oracles_leave_the_end_and_the_other_checks_of_a_run_as_they_are() {
        let checks = [Check::Agreement, Check::Oracles].into();
        let both = RunOptions { checks, ..RunOptions::default() };
        let plain = examine(plan(2, 8, 10), &with_agreement_check(), |_| Watch::GoOn);
        let checked = examine(plan(2, 8, 10), &both, |_| Watch::GoOn);
        assert!(checked.broken.is_none() && !checked.is_interrupted);
        assert_eq!(checked.outcome.ended, "all peers are on one tip at height 10");
        assert_eq!(checked.outcome.trace_hash, plain.outcome.trace_hash);
        let mut short = plan(1, 8, 1_000);
        short.stop.time = Time::from_secs(120);
        let broken = examine(short, &both, |_| Watch::GoOn).broken.expect("too few blocks");
        assert!(broken.reason.ends_with(", expected 1000"), "{broken}");
    }

    #[test]
    fn an_interrupted_run_has_an_outcome_and_no_failed_check() {
        let ran = examine(plan(1, 8, 1_000), &with_agreement_check(), |_| Watch::Stop);
        assert!(
            ran.is_interrupted && ran.broken.is_none(),
            "the run must be interrupted without a failed check"
        );
        assert_eq!(ran.outcome.ended, "interrupted");
    }

    #[test]
    fn the_block_table_has_a_row_for_every_block() {
        let ran = examine(plan(1, 8, 5), &with_agreement_check(), |_| Watch::GoOn);
        let table = blocks_csv(ran.world.experiment().observed());
        let mut lines = table.lines();
        let header = lines.next().expect("a header row");
        assert!(
            header.starts_with("height,id,parent,finder,found_s,bytes,payments,on_main_chain,"),
            "{header}"
        );
        assert!(header.ends_with(
            "reached_50_percent_s,reached_90_percent_s,reached_99_percent_s,reached_100_percent_s"
        ));
        let rows: Vec<Vec<&str>> = lines.map(|line| line.split(',').collect()).collect();
        assert_eq!(rows.len() as u64, ran.outcome.chain.found);
        assert!(rows.iter().all(|row| row.len() == header.split(',').count()), "{table}");
        assert_eq!(rows[0][0], "1");
        assert_eq!(
            rows.iter().filter(|row| row[7] == "true").count() as u64,
            ran.outcome.chain.height
        );
    }
}
