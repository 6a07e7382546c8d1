//! `synod sim replay`: repeats a run and shows the events before its failure.

use std::sync::Arc;

use clap::Args;
use serde::Serialize;
use synod_scenario::Broken;
use synod_scenario::checked_run::{CheckedRun, RunOptions, TraceOptions, examine, show};

use super::batch::single;
use super::file::{ScenarioFile, SeededScenario};
use super::report::{RunReport, run_text};
use super::trace::{self, TraceArgs};
use crate::cli::context::Context;
use crate::cli::signals::workers;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

/// `synod sim replay`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod sim replay partition --seed 7
  synod sim replay --swarm pow --seed 7
  synod sim replay partition --seed 7 --until-step 12000 --trace-nodes 3,4 --trace before.shiviz

The scenario runs twice: first to find the step where it fails, then to record the events before
that step. The exit code is 5 if the run failed.")]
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
}

pub(super) fn run(context: &Context, args: ReplayArgs) -> Result<Exit, CommandError> {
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
    let options = |record| RunOptions {
        checks: file.scenario.checks.clone(),
        record,
        steps_max: args.until_step,
    };
    let run_once = |record: Option<TraceOptions>| {
        let args = Arc::clone(&args);
        let file = file.clone();
        let plan = plan.clone();
        let options = options(record);
        single(seed, move |_| {
            RunResult::of(&file, &args, examine(plan.clone(), &options, |_| workers::watch()))
        })
    };
    if args.debug {
        return debug(shell, || Ok(result_or_error(&file, seed, run_once(None))?.report));
    }
    let spinner = shell.spinner(&format!("running seed {seed}"));
    let first = run_once(None);
    let last_step = match &first {
        Some(Ok(result)) => result.steps,
        Some(Err(broken)) => broken.step,
        None => 0,
    };
    let record = filter.map(|filter| {
        let from_step = if args.trace.file().is_some() {
            0
        } else {
            last_step.saturating_sub(STEPS_BEFORE_END)
        };
        TraceOptions { filter, from_step }
    });
    let second = run_once(record);
    spinner.finish_and_clear();
    let first = result_or_error(&file, seed, first)?.report;
    let second = result_or_error(&file, seed, second)?;
    let interrupted = first.interrupted || second.report.interrupted;
    let reproduced =
        (first.failed.is_some() && !interrupted).then(|| second.report.failed == first.failed);
    // The last events of an interrupted run are not those before the failure.
    let last = if interrupted { Vec::new() } else { second.last_events };
    let replay = ReplayReport { report: RunReport { interrupted, ..first }, reproduced, last };
    shell.result(&replay, || text(shell, &replay));
    Ok(exit(&replay.report))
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
        let mut report = RunReport::of(file, run.outcome, run.broken, run.is_interrupted);
        if report.failed.is_none() {
            report.measure(&run.world);
        }
        Self { report, steps, last_events, written }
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
    Ok(RunResult { report, steps: 0, last_events: Vec::new(), written: Ok(()) })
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
