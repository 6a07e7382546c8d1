//! `synod sim run`: runs a scenario with one or more seeds.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use synod_experiment::timeline::Timeline;
use synod_localnet::LocalnetError;
use synod_localnet::description::settings::Gossip;
use synod_scenario::checked_run::{
    CheckedRun, RunOptions, TraceOptions, blocks_csv, examine_observed,
};
use synod_scenario::log::NodeCosts;
use synod_scenario::measure::Measurement;
use synod_scenario::measure::waits::{explain_so_far, why_unexplained};
use synod_scenario::{Progress, Scenario, ScenarioPlan, Watch};
use synod_text::csv;
use synod_view::{LiveRun, Recorder, Source};

use super::batch::batch;
use super::file::ScenarioFile;
use super::report::{self, RunReport};
use super::trace::{self, TraceArgs};
use super::{Overrides, parse_seeds, real};
use crate::cli::choices;
use crate::cli::context::Context;
use crate::cli::outputs::Outputs;
use crate::cli::signals::workers;
use crate::cli::timeline::TimelineFiles;
use crate::cli::view::{self, PageArgs};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, write_remark};
use crate::units::{format_count, format_duration};

/// `synod sim run`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  synod sim run pow-small
  synod sim run forks --seed-range 1..=20 --json > forks.json
  synod sim run partition --view
  synod sim run pbft-faults --real
  synod sim run pbft-faults --timeline faults --explain
  synod sim run my-scenario.toml --trace trace.json --out results

Runs are deterministic: the same scenario, seed and program version give the same trace hash on
every machine. If a check fails, the command that replays the run is printed and the exit code
is 5.")]
pub(in crate::cli) struct RunArgs {
    /// A scenario file, or a name from `synod sim list`
    #[arg(value_name = "FILE|NAME")]
    file: PathBuf,
    /// The seed [default: the scenario's]
    #[arg(long, value_name = "N", conflicts_with = "seed_range")]
    seed: Option<u64>,
    /// Run the scenario once for each of these seeds, such as 1..=20
    #[arg(long, value_name = "A..B", value_parser = parse_seeds)]
    seed_range: Option<RangeInclusive<u64>>,
    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
    /// Write the files that the scenario's `outputs` section selects to this folder
    #[arg(long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Also run the scenario with real nodes on this machine, in real time, and show both results
    #[arg(long, conflicts_with_all = ["seed_range", "jobs", "out", "trace"])]
    #[arg(help_heading = "Real nodes")]
    real: bool,
    /// Show the run as a live page in the browser while it is computed, with buttons for faults,
    /// transactions and attacks
    #[arg(long, conflicts_with_all = ["seed_range", "jobs", "out", "trace", "real"])]
    #[arg(help_heading = "Output")]
    view: bool,
    /// Write a recording of the run, which `synod view FILE` plays
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed_range", "real"])]
    #[arg(help_heading = "Output")]
    record: Option<PathBuf>,
    /// Write a picture of how a typical block spread, as SVG or PDF
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed_range", "real", "view"])]
    #[arg(help_heading = "Output")]
    spread: Option<PathBuf>,
    /// Plot throughput and latency over time, with the faults marked, as SVG, PDF and CSV files
    /// whose names begin with NAME
    #[arg(long, value_name = "NAME", conflicts_with_all = ["seed_range", "real", "view"])]
    #[arg(help_heading = "Output")]
    timeline: Option<PathBuf>,
    /// Explain the latency: list the messages that a median and a slow commit waited for
    #[arg(long, conflicts_with_all = ["seed_range", "real", "view"])]
    #[arg(help_heading = "Output")]
    explain: bool,
    #[command(flatten, next_help_heading = "Output")]
    page: PageArgs,
    /// With --real: `gossipsub` replaces the scenario's gossip protocol by libp2p's
    #[arg(long, value_name = "KIND", requires = "real", value_parser = choices::gossip())]
    #[arg(help_heading = "Real nodes")]
    gossip: Option<Gossip>,
    #[command(flatten)]
    overrides: Overrides,
    #[command(flatten)]
    trace: TraceArgs,
}

impl RunArgs {
    pub(super) const fn is_real(&self) -> bool {
        self.real
    }

    pub(super) const fn is_viewed(&self) -> bool {
        self.view
    }

    /// The files that `--out` gets for a seed, if the scenario selects them: outcome, blocks and
    /// nodes.
    fn out_files(&self, scenario: &Scenario, seed: u64) -> [Option<PathBuf>; 3] {
        let path = |ending: &str, is_selected: bool| {
            let folder = self.out.as_ref().filter(|_| is_selected)?;
            Some(folder.join(format!("{}-{seed}.{ending}", scenario.name)))
        };
        let outputs = &scenario.outputs;
        [
            path("json", outputs.outcome),
            path("blocks.csv", outputs.blocks),
            path("nodes.csv", outputs.nodes),
        ]
    }

    fn check_outputs(
        &self,
        others: &Outputs,
        scenario: &Scenario,
        seed: u64,
    ) -> Result<(), CommandError> {
        let files = self.out_files(scenario, seed).into_iter().flatten();
        others.clone().writing("--out", files).check().map(drop)
    }
}

/// The result of a run, and whether its files were written.
struct FinishedRun {
    report: RunReport,
    timeline: Option<Timeline>,
    written: Result<(), CommandError>,
}

/// Runs the scenario with real nodes and in the simulator.
pub(super) async fn run_real(shell: Shell, args: &RunArgs) -> Result<Exit, CommandError> {
    let file = ScenarioFile::read(&args.file, &args.overrides)?;
    real::run(shell, &file, args.seed.unwrap_or(file.scenario.seed), args.gossip).await
}

/// Computes the run while a page shows it.
pub(super) async fn run_viewed(context: &Context, args: &RunArgs) -> Result<Exit, CommandError> {
    let file = ScenarioFile::read(&args.file, &args.overrides)?;
    file.protect(&context.outputs)?;
    let plan = file.plan(args.seed.unwrap_or(file.scenario.seed))?;
    let recorder = Recorder::new(&file.scenario, &plan)?;
    let record = args.record.as_deref().map(|path| (path, recorder.feed()));
    let run = LiveRun::start(&file.scenario, plan, recorder.clone());
    view::show(context.shell, Source::Simulation(run), &args.page, record).await?;
    let Some(reason) = recorder.failure() else { return Ok(Exit::Ok) };
    Err(LocalnetError::Check { what: format!("a check has failed: {reason}") }.into())
}

pub(super) fn run(context: &Context, args: RunArgs) -> Result<Exit, CommandError> {
    let shell = context.shell;
    let args = Arc::new(args);
    let file = Arc::new(ScenarioFile::read(&args.file, &args.overrides)?);
    let seeds = args.seed_range.clone().unwrap_or_else(|| {
        let seed = args.seed.unwrap_or(file.scenario.seed);
        seed..=seed
    });
    let is_single = seeds.start() == seeds.end();
    let filter = args.trace.file().map(|_| args.trace.filter(file.scenario.peers)).transpose()?;
    if filter.is_some() && !is_single {
        return Err(CommandError::Usage {
            message: "`--trace` records a single run; select it with `--seed`".to_owned(),
        });
    }
    if args.page.is_given() {
        return Err(CommandError::Usage {
            message: "`--port` and `--no-open` need `--view`".to_owned(),
        });
    }
    let outputs = file.protect(&context.outputs)?;
    args.check_outputs(&outputs, &file.scenario, *seeds.start())?;
    args.record.iter().chain(&args.spread).try_for_each(|path| view::check_writable(path))?;
    if let Some(folder) = &args.out {
        fs::create_dir_all(folder).map_err(|error| CommandError::io(folder, error))?;
    }
    // Plan the first run early, to report errors in the scenario before any run starts.
    let draft = file.draft(*seeds.start())?;
    check_load(&args, &file.scenario, draft.plan())?;
    let run_count = (seeds.end() - seeds.start()).saturating_add(1);
    let jobs = file.jobs(&draft, run_count, args.jobs)?;
    let first_plan = file.finish(draft)?;
    let timeline_files = args.timeline.as_deref().map(TimelineFiles::new).transpose()?;
    let recorder =
        args.record.is_some().then(|| Recorder::new(&file.scenario, &first_plan)).transpose()?;
    let bar = progress_bar(shell, run_count);
    let record = filter.map(|filter| TraceOptions { filter, from_step: 0 });
    let options = RunOptions { checks: file.scenario.checks.clone(), record, steps_max: None };
    let work = {
        let args = Arc::clone(&args);
        let file = Arc::clone(&file);
        let recorder = recorder.clone();
        let bar = bar.clone();
        move |seed: u64| {
            args.check_outputs(&outputs, &file.scenario, seed)?;
            let plan = if seed == first_plan.seed { first_plan.clone() } else { file.plan(seed)? };
            let watch = |progress| {
                if is_single {
                    show_progress(&bar, &progress);
                }
                workers::watch()
            };
            Ok(run_one(&file, &args, plan, &options, recorder.as_ref(), watch))
        }
    };
    let mut runs: Vec<RunReport> = Vec::new();
    let mut timeline = None;
    let mut first_error: Option<CommandError> = None;
    let unfinished = batch(seeds, jobs, work, |seed, result| {
        if !is_single {
            bar.inc(1);
        }
        match result {
            Ok(Ok(run)) => {
                runs.push(run.report);
                timeline = run.timeline;
                first_error = first_error.take().or(run.written.err());
            }
            Ok(Err(error)) => first_error = first_error.take().or(Some(error)),
            Err(broken) => runs.push(RunReport::before_start(&file, seed, broken)),
        }
    });
    bar.finish_and_clear();
    // A list of finished runs alone would not show that it is partial.
    if !runs.iter().any(|run| run.interrupted) {
        runs.extend(unfinished.map(|seed| RunReport::unfinished(&file, seed)));
    }
    report::print(shell, &runs, is_single);
    warn_of_idle_lanes(&file.scenario, &runs);
    warn_of_untold_lies(&file.scenario, &runs);
    if let Some((path, recorder)) = args.record.as_ref().zip(recorder) {
        view::save(shell, path, recorder.feed())?;
    }
    if let Some((files, timeline)) = timeline_files.zip(timeline) {
        files.write(&timeline)?;
        files.announce(shell);
    }
    match first_error {
        Some(error) => Err(error),
        None if runs.iter().any(|run| run.failed.is_some()) => Ok(Exit::Check),
        None if runs.iter().any(|run| run.interrupted) => Ok(Exit::Interrupted),
        None => Ok(Exit::Ok),
    }
}

/// Refuses the options about transactions for a scenario in which they would have no effect.
fn check_load(
    args: &RunArgs,
    scenario: &Scenario,
    plan: &ScenarioPlan,
) -> Result<(), CommandError> {
    let no_load = scenario.load.is_none().then_some("the scenario has no load; set `load.rate`");
    let obstacles = [
        ("--explain", why_unexplained(plan).or(no_load).filter(|_| args.explain)),
        ("--timeline", no_load.filter(|_| args.timeline.is_some())),
    ];
    match obstacles.into_iter().find_map(|(option, reason)| Some((option, reason?))) {
        Some((option, reason)) => Err(CommandError::usage(format!("`{option}`: {reason}"))),
        None => Ok(()),
    }
}

/// Only a run shows which kinds of messages its protocols have.
fn warn_of_idle_lanes(scenario: &Scenario, runs: &[RunReport]) {
    let Some(tcp) = scenario.links.tcp() else { return };
    let sent = || runs.iter().flat_map(|run| &run.outcome).flat_map(|outcome| &outcome.messages);
    for kind in tcp.lanes.iter().flatten() {
        if !sent().any(|figures| figures.kind == kind) {
            let warning = format!("links.transport.lanes: no message of kind {kind:?} was sent");
            write_remark("warning", &warning);
        }
    }
}

/// Only a run shows which values its messages have.
fn warn_of_untold_lies(scenario: &Scenario, runs: &[RunReport]) {
    let is_truthful = |run: &RunReport| {
        !run.interrupted
            && run.outcome.as_ref().is_some_and(|it| !it.engine_events.contains_key("lies"))
    };
    if scenario.schedule.iter().any(|it| it.change.is_some()) && runs.iter().all(is_truthful) {
        let warning = "schedule: no lie has changed a message; compare its `round`, `messages`, \
                       `change` and `nth` with the messages that `synod sim replay` shows";
        write_remark("warning", warning);
    }
}

fn run_one(
    file: &ScenarioFile,
    args: &RunArgs,
    plan: ScenarioPlan,
    options: &RunOptions,
    recorder: Option<&Recorder>,
    mut watch: impl FnMut(Progress) -> Watch,
) -> FinishedRun {
    let mut prepare = |world: &mut synod_sim::World<synod_scenario::Trial>| {
        let (trial, net) = world.parts_mut();
        recorder.iter().for_each(|recorder| recorder.attach(net));
        if args.spread.is_some() || file.scenario.load.is_some() {
            trial.keep_arrivals();
        }
    };
    let run = examine_observed(plan, options, &mut prepare, &mut watch);
    if let Some(recorder) = recorder {
        finish_recording(recorder, &run);
    }
    let mut report = RunReport::of(file, run.outcome, run.broken, run.is_interrupted);
    // A broken invariant may have left a node in the middle of a step.
    if report.failed.is_none() {
        report.stalled = run.world.experiment().stall(run.world.net());
        report.measure(&run.world);
    } else {
        report.find_stall(&run.world);
    }
    let is_measured = report.failed.is_none();
    if args.explain && is_measured {
        report.explanations = Some(explain_so_far(&run.world, &mut |_| workers::watch()));
    }
    let timeline = args.timeline.as_ref().filter(|_| is_measured).map(|_| {
        let actions = &run.world.experiment().scenario_plan().actions;
        Timeline::of(&Measurement::so_far(&run.world).log).with_faults(actions)
    });
    let written = write_files(file, args, &report, &run.world);
    synod_scenario::Trial::discard(run.world);
    FinishedRun { report, timeline, written }
}

/// Records the moves of a run, and how it has ended.
pub(super) fn finish_recording(recorder: &Recorder, run: &CheckedRun) {
    recorder.note_moves(run.world.experiment());
    let now = run.world.net().now();
    match &run.broken {
        Some(broken) => recorder.fail(now, &broken.to_string()),
        None => recorder.finish(now, "The run has ended"),
    }
}

/// Writes the selected outputs and the trace.
fn write_files(
    file: &ScenarioFile,
    args: &RunArgs,
    report: &RunReport,
    world: &synod_sim::World<synod_scenario::Trial>,
) -> Result<(), CommandError> {
    let write_text = |path: &Path, text: &str| {
        fs::write(path, text).map_err(|error| CommandError::io(path, error))
    };
    let [outcome, blocks, nodes] = args.out_files(&file.scenario, report.seed);
    if let Some(path) = outcome {
        write_text(&path, &report.json())?;
    }
    if let Some(path) = blocks {
        write_text(&path, &blocks_csv(world.experiment().observed()))?;
    }
    if let Some(path) = nodes {
        let header = NodeCosts::COLUMNS.map(str::to_owned).into();
        write_text(&path, &csv(header, report.node_costs.iter().map(|it| it.fields().into())))?;
    }
    if let Some(path) = &args.spread {
        let no_block = || {
            CommandError::usage(
                "`--spread`: no block has reached half of the nodes; let the run last longer",
            )
        };
        let plot = super::spread::plot(world).ok_or_else(no_block)?;
        plot.warning_for_file(path).iter().for_each(|warning| write_remark("warning", warning));
        fs::write(path, plot.for_file(path)).map_err(|error| CommandError::io(path, error))?;
    }
    match (args.trace.file(), world.recorder()) {
        (Some(path), Some(recorder)) => trace::write(path, recorder),
        (None, _) | (_, None) => Ok(()),
    }
}

/// Creates the progress bar. It shows the progress of a single run, or else the number of finished
/// runs.
fn progress_bar(shell: Shell, runs: u64) -> ProgressBar {
    if runs > 1 {
        return shell.bar(runs);
    }
    let bar = shell.bar(BAR_STEPS);
    let style = ProgressStyle::with_template("{bar:30} {percent}% {msg}, {eta} left");
    bar.set_style(style.expect("the template is valid"));
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

/// The length of the progress bar of a single run.
const BAR_STEPS: u64 = 1_000;

fn show_progress(bar: &ProgressBar, progress: &Progress) {
    bar.set_position((progress.done * BAR_STEPS as f64) as u64);
    let rate = progress.events as f64 / progress.wall.as_secs_f64().max(1e-9);
    let now = format_duration(Duration::from_nanos(progress.now.0));
    bar.set_message(format!("{now}, height {}, {} events/s", progress.height, format_count(rate)));
}
