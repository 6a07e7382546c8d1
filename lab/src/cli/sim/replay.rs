//! `synod sim replay`: repeats a run and shows the events before its failure.

use std::sync::Arc;

use clap::Args;
use serde::Serialize;
use synod_attack_search::{Diagnosis, Transcript};
use synod_machine::Time;
use synod_scenario::checked_run::{CheckedRun, RunOptions, TraceOptions, examine_observed, show};
use synod_scenario::{Broken, ScenarioPlan, Trial};
use synod_sim::{TraceFilter, World};
use synod_view::{Recorder, Source};

use super::batch::single;
use super::file::{ScenarioFile, SeededScenario};
use super::report::{RunReport, run_text};
use super::run::finish_recording;
use super::trace::{self, TraceArgs};
use crate::cli::context::Context;
use crate::cli::signals::workers;
use crate::cli::view::{self, PageArgs};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

/// `synod sim replay`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod sim replay partition --seed 7
  synod sim replay --swarm pow --seed 7
  synod sim replay pbft-colluders --seed 1 --view
  synod sim replay partition --seed 7 --until-step 12000 --trace-nodes 3,4 --trace before.shiviz

The scenario runs twice: first to find the step where it fails, then to record the events before
that step. A fork is told as its two branches, and a deadlock by the state of each validator.
The exit code is 5 if the run failed.")]
pub(in crate::cli) struct ReplayArgs {
    /// Stop after N simulation steps, counted over all nodes
    #[arg(long, value_name = "N")]
    until_step: Option<u64>,
    /// The number of latest events to show
    #[arg(long, value_name = "N", default_value_t = 40)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=10_000))]
    last: u16,
    /// Run once, and let a protocol of --protocol stop in its debugger at an exception or a
    /// breakpoint
    #[arg(long, conflicts_with_all = ["last", "trace", "trace_from", "trace_until"])]
    #[arg(conflicts_with_all = ["trace_kinds", "trace_peers"])]
    debug: bool,
    /// Then show the run in the browser, at the moment of its failure
    #[arg(long, conflicts_with = "debug")]
    view: bool,
    #[command(flatten)]
    page: PageArgs,
    #[command(flatten)]
    scenario: SeededScenario,
    #[command(flatten)]
    trace: TraceArgs,
}

/// The result of a replay.
#[derive(Debug, Serialize)]
struct ReplayReport {
    #[serde(flatten)]
    report: RunReport,
    /// Whether the second run failed at the same step and for the same reason as the first. `None`
    /// if the first run did not fail, or if a signal interrupted the second one.
    reproduced: Option<bool>,
    /// The latest events, oldest first.
    last: Vec<String>,
    /// What has led to a fork or a deadlock.
    diagnosis: Option<Diagnosis>,
}

pub(super) async fn run(context: &Context, args: ReplayArgs) -> Result<Exit, CommandError> {
    if args.page.is_given() && !args.view {
        return Err(CommandError::usage("`--port` and `--no-open` need `--view`"));
    }
    let args = Arc::new(args);
    let seed = args.scenario.seed;
    let shell = context.shell;
    let file = args.scenario.read()?;
    file.protect(&context.outputs)?;
    let plan = file.plan(seed)?;
    // A large network is only recorded if --trace-nodes selects some of its nodes.
    let filter = match args.trace.filter(file.scenario.peers) {
        Ok(filter) => Some(filter),
        Err(error) if args.trace.file().is_some() => return Err(error),
        Err(_) => None,
    };
    let page = args.view.then(|| Recorder::new(&file.scenario, &plan)).transpose()?;
    let mut replay = Replay { args: Arc::clone(&args), file, plan, stop_at: None };
    if args.debug {
        return debug(shell, || Ok(replay.once(None, Observer::None)?.report));
    }
    let spinner = shell.spinner(&format!("running seed {seed}"));
    let report = replay.twice(filter);
    spinner.finish_and_clear();
    let report = report?;
    match page {
        Some(recorder) if !report.report.interrupted => {
            shell.print_text(&text(shell, &report));
            replay.show_page(shell, recorder).await?;
            // The first line of JSON has the page's address, as with any other `--view`.
            if shell.json {
                shell.json_line(&report);
            }
        }
        Some(_) | None => shell.result(&report, || text(shell, &report)),
    }
    Ok(exit(&report.report))
}

/// What the runs of a replay share.
#[derive(Clone)]
struct Replay {
    args: Arc<ReplayArgs>,
    file: ScenarioFile,
    plan: ScenarioPlan,
    /// The conflicting commits of the first run. Other failures end a run by themselves.
    stop_at: Option<Broken>,
}

/// A simulation has at most one observer.
enum Observer {
    None,
    Page(Recorder),
    Transcript(Transcript),
}

impl Replay {
    /// Finds the failure, and then records what leads to it.
    fn twice(&mut self, filter: Option<TraceFilter>) -> Result<ReplayReport, CommandError> {
        let first = self.once(None, Observer::None)?;
        self.stop_at.clone_from(&first.conflict);
        let last_step = first.conflict.as_ref().map_or(first.steps, |it| it.step);
        let from_step = match self.args.trace.file() {
            Some(_) => 0,
            None => last_step.saturating_sub(STEPS_BEFORE_END),
        };
        let observer = if first.can_be_diagnosed && filter.is_some() {
            Observer::Transcript(Transcript::default())
        } else {
            Observer::None
        };
        let second =
            self.once(filter.map(|filter| TraceOptions { filter, from_step }), observer)?;
        let interrupted = first.report.interrupted || second.report.interrupted;
        let has_failed = first.report.failed.is_some();
        let reproduced = (has_failed && !interrupted).then(|| second.fails_like(&first));
        // The last events of an interrupted run are not those before the failure.
        let last = if interrupted { Vec::new() } else { second.last_events };
        let report = RunReport { interrupted, ..first.report };
        Ok(ReplayReport { report, reproduced, last, diagnosis: second.diagnosis })
    }

    /// Records the run, and serves a page that stands at its end.
    async fn show_page(&self, shell: Shell, recorder: Recorder) -> Result<(), CommandError> {
        let spinner = shell.spinner("recording the run");
        let recorded = self.once(None, Observer::Page(recorder.clone()));
        spinner.finish_and_clear();
        let fragment = format!("#time={}", recorded?.end.0.div_ceil(1_000_000));
        let source = Source::Recording(recorder.feed().clone());
        view::serve(shell, source, &self.args.page, &fragment).await
    }

    fn once(
        &self,
        record: Option<TraceOptions>,
        observer: Observer,
    ) -> Result<RunResult, CommandError> {
        let seed = self.args.scenario.seed;
        let checks = self.file.scenario.checks.clone();
        let options = RunOptions { checks, record, steps_max: self.args.until_step };
        let replay = self.clone();
        let result = single(seed, move |_| replay.simulate(&options, &observer));
        result_or_error(&self.file, seed, result)
    }

    fn simulate(&self, options: &RunOptions, observer: &Observer) -> RunResult {
        let mut prepare = |world: &mut World<Trial>| {
            if let Some(conflict) = &self.stop_at {
                world.parts_mut().0.stop_at_conflict(conflict);
            }
            match observer {
                Observer::None => {}
                Observer::Page(recorder) => recorder.attach(world.net_mut()),
                Observer::Transcript(transcript) => transcript.attach(world),
            }
        };
        let plan = self.plan.clone();
        let run = examine_observed(plan, options, &mut prepare, &mut |_| workers::watch());
        let mut diagnosis = None;
        match observer {
            Observer::None => {}
            Observer::Page(recorder) => finish_recording(recorder, &run),
            Observer::Transcript(transcript) => diagnosis = Diagnosis::of(transcript, &run.world),
        }
        RunResult { diagnosis, ..RunResult::of(&self.file, &self.args, run) }
    }
}

/// Runs once and without a spinner, which would draw over the debugger's prompt.
fn debug(
    shell: Shell,
    run: impl FnOnce() -> Result<RunReport, CommandError>,
) -> Result<Exit, CommandError> {
    if synod_subprocess::loaded().is_empty() {
        return Err(CommandError::usage("`--debug` needs `--protocol`"));
    }
    synod_subprocess::set_mode(synod_subprocess::Mode::Debug);
    let report = run()?;
    shell.result(&report, || report.failure().unwrap_or("the run did not fail".to_owned()));
    Ok(exit(&report))
}

const fn exit(report: &RunReport) -> Exit {
    match (&report.failed, report.interrupted) {
        (Some(_), _) => Exit::Check,
        (None, true) => Exit::Interrupted,
        (None, false) => Exit::Ok,
    }
}

/// The result of one run.
struct RunResult {
    report: RunReport,
    steps: u64,
    end: Time,
    /// The conflicting commits for which it has failed.
    conflict: Option<Broken>,
    can_be_diagnosed: bool,
    diagnosis: Option<Diagnosis>,
    last_events: Vec<String>,
    /// Whether the trace was written, if one is requested.
    written: Result<(), CommandError>,
}

impl RunResult {
    fn of(file: &ScenarioFile, args: &ReplayArgs, run: CheckedRun) -> Self {
        let recorder = run.world.recorder();
        let events = recorder.map(synod_sim::TraceRecorder::events).unwrap_or_default();
        let first_shown = events.len().saturating_sub(usize::from(args.last));
        let last_events = events[first_shown..].iter().map(show).collect();
        let written = match (args.trace.file(), recorder) {
            (Some(path), Some(recorder)) => trace::write(path, recorder),
            (None, _) | (_, None) => Ok(()),
        };
        let steps = run.world.net().stats().steps;
        let end = run.world.net().now();
        let conflict = run.conflict().cloned();
        let can_be_diagnosed = Diagnosis::is_possible(&run);
        let mut report = RunReport::of(file, run.outcome, run.broken, run.is_interrupted);
        if report.failed.is_none() {
            report.measure(&run.world);
        }
        Self {
            report,
            steps,
            end,
            conflict,
            can_be_diagnosed,
            diagnosis: None,
            last_events,
            written,
        }
    }

    /// Whether two runs have failed at the same step, for the same reason.
    fn fails_like(&self, other: &Self) -> bool {
        match (&self.conflict, &other.conflict) {
            (Some(one), Some(other)) => one.step == other.step && one.reason == other.reason,
            (None, _) | (_, None) => self.report.failed == other.report.failed,
        }
    }
}

/// Returns the result of a run, or an error if the trace could not be written. A panic becomes a
/// failure report.
fn result_or_error(
    file: &ScenarioFile,
    seed: u64,
    run: Option<Result<RunResult, Broken>>,
) -> Result<RunResult, CommandError> {
    let report = match run {
        Some(Ok(RunResult { written: Err(error), .. })) => return Err(error),
        Some(Ok(result)) => return Ok(result),
        Some(Err(broken)) => RunReport::before_start(file, seed, broken),
        None => RunReport::unfinished(file, seed),
    };
    Ok(RunResult {
        report,
        steps: 0,
        end: Time::ZERO,
        conflict: None,
        can_be_diagnosed: false,
        diagnosis: None,
        last_events: Vec::new(),
        written: Ok(()),
    })
}

fn text(shell: Shell, replay: &ReplayReport) -> String {
    let mut lines = Vec::new();
    let has_failed = replay.report.failed.is_some();
    if let (Some(outcome), false) = (&replay.report.outcome, has_failed) {
        lines.push(run_text(shell, &replay.report, outcome));
    } else {
        lines.extend(replay.report.move_lines());
    }
    if !replay.last.is_empty() {
        lines.push(format!("the last {} events:", replay.last.len()));
        lines.extend(replay.last.iter().map(|line| format!("  {line}")));
    }
    lines.extend(replay.diagnosis.iter().map(ToString::to_string));
    match replay.reproduced {
        None if has_failed => {
            lines.push("interrupted before the failure was reproduced".to_owned())
        }
        None if replay.report.interrupted => {
            lines.push("interrupted; the run has not failed so far".to_owned())
        }
        None => lines.push("the run did not fail".to_owned()),
        Some(true) => lines
            .push("reproduced: both runs failed at the same step for the same reason".to_owned()),
        Some(false) => {
            lines.push("not reproduced: the second run did not fail in the same way".to_owned())
        }
    }
    lines.extend(replay.report.failure());
    lines.join("\n")
}

/// The number of steps that are recorded before the end of the run, unless the whole trace is
/// written to a file.
const STEPS_BEFORE_END: u64 = 2_000;
