//! `synod classic`: runs the classic protocols of distributed computing, and checks their claims.

mod print;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{ArgGroup, Args};
use serde_json::json;
use synod_classics::history::History;
use synod_classics::{Classic, Effort, Report, SEEDS, Setup, Subject, Verdict, diagram, examine};
use synod_localnet::{LocalnetError, files};
use synod_scenario::Watch;
use synod_view::{Source, recording};

use super::context::Context;
use super::signals::workers;
use super::view::{PageArgs, check_writable, show};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::Shell;

/// `synod classic`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("protocols").args(["name", "all"]), after_help = "\
Example:
  synod classic                                  # lists them
  synod classic raft-election                    # one run's diagram, then 1,000 seeds with faults
  synod classic two-phase-commit --crash coordinator@after-votes+10s
  synod classic oral-messages --break            # the case in which it must fail
  synod classic vector-clocks --of pow-small     # clocks on another run
  synod classic --all --break
  synod classic --history history.csv

NODES are names as in the diagram, or `last`, separated by commas. WHEN is a time, or a moment
that the protocol's output names. FOR is a time, or `forever`. With a size, a parameter or a
fault of your own, all seeds have these; otherwise each seed draws faults that the claim allows,
and costs are measured, too. The exit code is 5 if a result is not what theory says.")]
pub(super) struct ClassicArgs {
    /// The protocol [default: list them]
    name: Option<String>,
    /// Run all protocols, and print the claim and the result of each
    #[arg(long)]
    all: bool,
    /// Run the case in which the claim must fail, with the first seed at which it does
    #[arg(long = "break", requires = "protocols")]
    is_broken: bool,
    /// The seed of the run that is shown, and the first of the others
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// The number of seeds over which the claim is checked [default: 1000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=1_000_000))]
    seeds: Option<u64>,
    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
    /// Check the consistency of a history: a table of process, operation, key, value, begin and end
    #[arg(long, alias = "check", value_name = "FILE", conflicts_with = "protocols")]
    history: Option<PathBuf>,
    #[command(flatten)]
    run: RunArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    page: PageArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "The run")]
struct RunArgs {
    /// The number of nodes, with clients and coordinators
    #[arg(long, value_name = "N")]
    nodes: Option<String>,
    /// Set a parameter of the protocol; its output lists them
    #[arg(long, value_name = "NAME=VALUE")]
    set: Vec<String>,
    /// Fail-stop: crash nodes. Where the protocol has a disk, they return after 30 s by default
    #[arg(long, value_name = "NODES[@WHEN][+FOR]")]
    crash: Vec<String>,
    /// Let each crash erase the node's disk
    #[arg(long)]
    amnesia: bool,
    /// Omission: these nodes fail to send half of their messages
    #[arg(long, value_name = "NODES")]
    omit: Option<String>,
    /// Timing: let nodes stand still, for 1 s by default
    #[arg(long, value_name = "NODES[@WHEN][+FOR]")]
    pause: Vec<String>,
    /// Byzantine: these nodes lie; a number means the last so many
    #[arg(long, value_name = "NODES|N")]
    traitors: Option<String>,
    /// Cut nodes off from the others, for 30 s by default
    #[arg(long, value_name = "NODES[@WHEN][+FOR]")]
    partition: Vec<String>,
    /// The share of messages that are lost
    #[arg(long, value_name = "SHARE")]
    loss: Option<String>,
    /// The time that a message takes [default: 5ms..15ms]
    #[arg(long, value_name = "TIME[..TIME]")]
    delay: Option<String>,
    /// Let messages overtake each other, also where the protocol needs their order
    #[arg(long)]
    reorder: bool,
    /// Let each clock run fast or slow by up to this share
    #[arg(long, value_name = "SHARE")]
    drift: Option<String>,
    /// For the logical clocks: stamp the run of another classic, or of a scenario
    #[arg(long, value_name = "NAME|FILE", conflicts_with_all = ["is_broken", "seeds"])]
    of: Option<String>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Output")]
struct OutputArgs {
    /// Draw every step, and not only the story and the first messages
    #[arg(long)]
    full: bool,
    /// Write the diagram to this file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Write a plot of the protocol's first cost beside its formula to this file, as SVG or PDF
    #[arg(long, value_name = "FILE")]
    plot: Option<PathBuf>,
    /// Write the run to this file, for `synod view`
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// Show the run on the live page
    #[arg(long)]
    view: bool,
}

/// The steps of a diagram that fit on about one screen.
const ROWS: usize = 48;

pub(super) async fn run(context: &Context, args: ClassicArgs) -> Result<Exit, CommandError> {
    if args.page.is_given() && !args.output.view {
        return Err(CommandError::usage("--port and --no-open need --view"));
    }
    let OutputArgs { full, svg, plot, record, view } = &args.output;
    let has_output = *full || *view || [svg, plot, record].into_iter().any(Option::is_some);
    if args.name.is_none()
        && (has_output || args.run.of.is_some() || !args.run.options().is_empty())
    {
        return Err(CommandError::usage(
            "faults, sizes and outputs go with the name of one protocol",
        ));
    }
    match (&args.name, &args.history) {
        (Some(name), _) => one(context.shell, find(name)?, &args).await,
        (None, Some(path)) => check(context.shell, path),
        (None, None) if args.all => all(context.shell, &args),
        (None, None) => {
            context.shell.result(&print::list_json(), print::list);
            Ok(Exit::Ok)
        }
    }
}

async fn one(
    shell: Shell,
    classic: &'static Classic,
    args: &ClassicArgs,
) -> Result<Exit, CommandError> {
    let OutputArgs { full, svg, plot, record, view } = &args.output;
    let options = args.run.options();
    let mut setup =
        Setup::new(classic, args.seed, args.is_broken, &options).map_err(CommandError::usage)?;
    let mut effort =
        Effort { keeps_faults: args.is_broken || !options.is_empty(), ..args.effort() };
    if let Some(subject) = &args.run.of {
        if !classic.can_stamp() || !options.is_empty() {
            return Err(CommandError::usage(
                "--of goes with lamport-clocks, vector-clocks or matrix-clocks, and with no faults",
            ));
        }
        setup.subject = Some(Arc::new(subject_named(subject, args.seed)?));
        effort.seeds = 0;
    }
    if plot.is_some() && (effort.keeps_faults || !classic.has_costs()) {
        return Err(CommandError::usage(
            "--plot needs a protocol with a claim about cost, without a size or faults of your own",
        ));
    }
    [svg, plot, record].into_iter().flatten().try_for_each(|path| check_writable(path))?;
    let spinner = shell.spinner(&format!("running {} seeds", effort.seeds));
    let report = examined(setup, effort);
    spinner.finish_and_clear();
    let report = report?;
    let diagram = if *full { report.diagram.clone() } else { report.diagram.shortened(ROWS) };
    let command = format!(
        "synod classic {} {}",
        classic.name,
        args.run.of.as_ref().map_or(report.options.clone(), |of| format!("--of {of}"))
    );
    let recorded = || {
        report
            .diagram
            .recording(classic.name, &format!("Claim: {}. Seen: {}.", classic.claim, report.seen))
    };
    svg.iter().try_for_each(|path| files::write(path, diagram.svg(&command).as_bytes()))?;
    // After a signal there may be no costs.
    if let Some((path, costs)) = plot.as_ref().zip(report.costs.first()) {
        files::write(path, &costs.plot().for_file(path))?;
    }
    record.iter().try_for_each(|path| files::write(path, recorded().as_bytes()))?;
    let mut value = json!(report);
    value["nodes"] = json!(diagram.names);
    value["steps"] = json!(diagram.steps);
    shell.result(&value, || print::run(classic, &report, &diagram, &command, effort));
    if *view && !report.interrupted {
        show(shell, Source::Recording(recording::read(&recorded())?), &args.page, None).await?;
    }
    Ok(exit(report.verdict.is_expected(), report.interrupted))
}

fn all(shell: Shell, args: &ClassicArgs) -> Result<Exit, CommandError> {
    let count = synod_classics::all().count();
    let bar = shell.bar(count as u64);
    let mut reports = Vec::new();
    for classic in synod_classics::all() {
        bar.set_message(classic.name);
        let setup =
            Setup::new(classic, args.seed, args.is_broken, &[]).map_err(CommandError::usage)?;
        let Ok(report) = examined(setup, args.effort()) else { break };
        bar.suspend(|| shell.print_text(&print::line(classic, &report, args.is_broken)));
        bar.inc(1);
        reports.push(report);
    }
    bar.finish_and_clear();
    let interrupted = reports.len() < count || reports.iter().any(|report| report.interrupted);
    let verdicts = reports.iter().map(|report| report.verdict);
    let verdicts: Vec<Verdict> = verdicts.filter(|it| *it != Verdict::Interrupted).collect();
    let expected = verdicts.iter().filter(|verdict| verdict.is_expected()).count();
    shell.result(&json!({ "classics": reports, "interrupted": interrupted }), || {
        let partial = if interrupted { "interrupted; so far " } else { "" };
        format!("{partial}{expected} of {} are as theory says", verdicts.len())
    });
    Ok(exit(expected == verdicts.len(), interrupted))
}

fn check(shell: Shell, path: &Path) -> Result<Exit, CommandError> {
    let history = History::parse(&files::read(path)?);
    let history = history.map_err(|error| LocalnetError::Toml {
        path: path.to_owned(),
        reason: error.to_string(),
    })?;
    let operations = history.operations().len();
    let answers = history.check();
    let mut value = json!({ "operations": operations });
    answers.iter().for_each(|(property, answer)| value[property.replace(' ', "_")] = json!(answer));
    shell.result(&value, || print::answers(operations, &answers));
    Ok(Exit::Ok)
}

fn examined(setup: Setup, effort: Effort) -> Result<Report, CommandError> {
    workers::compute(move || examine(&setup, effort, &|| workers::watch() == Watch::Stop))
}

fn find(name: &str) -> Result<&'static Classic, CommandError> {
    let name = name.to_lowercase().replace(['_', ' '], "-");
    synod_classics::find(&name).ok_or_else(|| {
        let is_similar =
            |known: &&str| name.split('-').any(|word| word.len() > 2 && known.contains(word));
        let similar: Vec<&str> =
            synod_classics::all().map(|classic| classic.name).filter(is_similar).collect();
        let hint = if similar.is_empty() {
            String::new()
        } else {
            format!("similar are {}; ", similar.join(", "))
        };
        CommandError::usage(format!("unknown classic `{name}`; {hint}`synod classic` lists all"))
    })
}

fn subject_named(name: &str, seed: u64) -> Result<Subject, CommandError> {
    let Some(classic) = synod_classics::find(name) else {
        let trace = super::sim::first_events(Path::new(name), seed, diagram::LANES_MAX)?;
        let peers = trace.iter().map(|event| event.peer.0 + 1).max().unwrap_or(1);
        return Ok(Subject { names: (0..peers).map(|peer| format!("p{peer}")).collect(), trace });
    };
    let outcome = Setup::new(classic, seed, false, &[]).map_err(CommandError::usage)?.show();
    Ok(Subject { names: outcome.diagram.names, trace: outcome.trace })
}

const fn exit(is_expected: bool, is_interrupted: bool) -> Exit {
    match (is_expected, is_interrupted) {
        (false, _) => Exit::Check,
        (true, true) => Exit::Interrupted,
        (true, false) => Exit::Ok,
    }
}

impl ClassicArgs {
    fn effort(&self) -> Effort {
        let jobs = self.jobs.map_or_else(
            || std::thread::available_parallelism().map_or(1, usize::from),
            usize::from,
        );
        Effort {
            seeds: self.seeds.unwrap_or(SEEDS),
            jobs,
            keeps_faults: self.is_broken,
            must_fail: self.is_broken,
        }
    }
}

impl RunArgs {
    fn options(&self) -> Vec<(&str, &str)> {
        let Self {
            nodes,
            set,
            crash,
            amnesia,
            omit,
            pause,
            traitors,
            partition,
            loss,
            delay,
            reorder,
            drift,
            of: _,
        } = self;
        let single = [
            ("nodes", nodes),
            ("omit", omit),
            ("traitors", traitors),
            ("loss", loss),
            ("delay", delay),
            ("drift", drift),
        ];
        let lists = [("set", set), ("crash", crash), ("pause", pause), ("partition", partition)];
        let all = single
            .map(|(name, value)| (name, value.as_slice()))
            .into_iter()
            .chain(lists.map(|(name, values)| (name, &values[..])));
        let flags = [("amnesia", amnesia), ("reorder", reorder)]
            .into_iter()
            .filter(|(_, is_set)| **is_set)
            .map(|(name, _)| (name, ""));
        all.flat_map(|(name, values)| values.iter().map(move |value| (name, value.as_str())))
            .chain(flags)
            .collect()
    }
}
