//! `synod classic`: runs the classic protocols of distributed computing, and checks their claims.

mod elsewhere;
mod print;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{ArgGroup, Args};
use serde_json::json;
use synod_classics::history::History;
use synod_classics::{
    Classic, CostRow, CostTable, Effort, Example, ExampleError, Report, SEEDS, Setup, Subject,
    Verdict, diagram, examine,
};
use synod_localnet::LocalnetError;
use synod_localnet::folder::files;
use synod_plots::{Plot, Point, Series};
use synod_scenario::Watch;
use synod_scenario::input;
use synod_view::{Source, recording};

use super::context::Context;
use super::signals::workers;
use super::view::{PageArgs, check_writable, show};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::quote::quote_path;
use crate::shell::{Shell, warn_once};

/// `synod classic`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("protocols").args(["name", "all"]), after_help = "\
Example:
  synod classic                                  # lists them
  synod classic raft-election                    # one run's diagram, then 1,000 seeds with faults
  synod classic two-phase-commit --crash coordinator@after-votes+10s
  synod classic chang-roberts --set order=3,7,1,9  # your own example; or --example FILE
  synod classic oral-messages --break            # the case in which it must fail
  synod classic lease-election --break --set fencing=on  # that case with its cure
  synod classic chord --set ids=0,1,3 --set bits=3 --set lookups=3:1  # the ring from your slide
  synod classic vector-clocks --of pow-small     # clocks on another run
  synod classic --all --break
  synod classic --history history.csv

NODES are names as in the diagram, or `last`, separated by commas. WHEN is a time, or a moment
that the protocol's output names. FOR is a time, or `forever`. Each seed draws faults that the
claim allows, unless you give faults of your own. Costs are measured if you give no size,
parameter or fault. The exit code is 5 if a result is not what theory says.")]
pub(super) struct ClassicArgs {
    /// The protocol [default: list them]
    name: Option<String>,
    /// Run all protocols, and print the claim and the result of each
    #[arg(long)]
    all: bool,
    /// Run the case in which the claim must fail, with the first seed at which it does; further
    /// options change that case, and may cure it
    #[arg(long = "break", requires = "protocols")]
    is_broken: bool,
    /// The seed of the run that is shown, and the first of the others [default: 1; if your
    /// options make the claim fail, a seed at which it does is shown]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// The number of seeds over which the claim is checked [default: 1000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(..=1_000_000))]
    seeds: Option<u64>,
    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
    /// Check and draw a history: lines such as `P1: W(x)a R(x)b`, or a table of process, operation,
    /// key, value, begin and end. `FILE#begin=COLUMN` chooses a column
    #[arg(long, value_name = "FILE", conflicts_with = "protocols")]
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
    /// Read parameters and faults from a file, with a line NAME = VALUE for each
    #[arg(long, value_name = "FILE", conflicts_with = "of")]
    example: Option<PathBuf>,
    /// Fail-stop: crash nodes. Where the protocol has a disk, they return after 30 s by default
    #[arg(long, value_name = "NODES[@WHEN][+FOR]", help_heading = "Faults")]
    crash: Vec<String>,
    /// Let each crash erase the node's disk
    #[arg(long = "wipe", help_heading = "Faults")]
    amnesia: bool,
    /// Omission: these nodes fail to send half of their messages
    #[arg(long, value_name = "NODES", help_heading = "Faults")]
    omit: Option<String>,
    /// Timing: pause nodes, for 1 s by default
    #[arg(long, value_name = "NODES[@WHEN][+FOR]", help_heading = "Faults")]
    pause: Vec<String>,
    /// Make these nodes Byzantine; a number N means the last N
    #[arg(long = "byzantine", value_name = "NODES|N")]
    #[arg(help_heading = "Faults")]
    traitors: Option<String>,
    /// Cut nodes off from the others, for 30 s by default
    #[arg(long, value_name = "NODES[@WHEN][+FOR]", help_heading = "Faults")]
    partition: Vec<String>,
    /// The share of messages that are lost
    #[arg(long, value_name = "SHARE", help_heading = "Faults")]
    loss: Option<String>,
    /// The time that a message takes [default: 5ms..15ms]
    #[arg(long, value_name = "TIME[..TIME]")]
    delay: Option<String>,
    /// Let messages overtake each other, also where the protocol needs their order
    #[arg(long, help_heading = "Faults")]
    reorder: bool,
    /// Let these messages arrive in this order, such as bob:p2:prepare,alice:p2:accept
    #[arg(long, value_name = "FROM:TO[:KIND],…")]
    arrivals: Option<String>,
    /// Let each clock run fast or slow by up to this share
    #[arg(long, value_name = "SHARE", help_heading = "Faults")]
    drift: Option<String>,
    /// For the logical clocks: add timestamps to the run of another classic, or of a scenario
    #[arg(long, value_name = "NAME|FILE", conflicts_with_all = ["is_broken", "seeds"])]
    of: Option<String>,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Output")]
struct OutputArgs {
    /// Draw every step, not only the main events and the first messages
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
/// The seed, unless one is given.
const SEED: u64 = 1;

pub(super) async fn run(context: &Context, args: ClassicArgs) -> Result<Exit, CommandError> {
    if args.page.is_given() && !args.output.view {
        return Err(CommandError::usage("--port and --no-open need --view"));
    }
    let OutputArgs { full, svg, plot, record, view } = &args.output;
    let has_drawing = (*full || svg.is_some()) && args.history.is_none();
    let has_output = has_drawing || *view || plot.is_some() || record.is_some();
    if args.name.is_none() && (has_output || args.run.of.is_some() || args.run.is_own()) {
        return Err(CommandError::usage(
            "faults, sizes and outputs go with the name of one protocol",
        ));
    }
    match (&args.name, &args.history) {
        (Some(name), _) => one(context, find(name)?, &args).await,
        (None, Some(path)) => check(context.shell, path, &args.output),
        (None, None) if args.all => all(context.shell, &args),
        (None, None) => {
            context.shell.result(&print::list_json(), print::list);
            Ok(Exit::Ok)
        }
    }
}

async fn one(
    context: &Context,
    classic: &'static Classic,
    args: &ClassicArgs,
) -> Result<Exit, CommandError> {
    let OutputArgs { full, svg, plot, record, view } = &args.output;
    if args.is_broken && !classic.can_break() {
        return Err(CommandError::usage(format!(
            "{} has no case that must fail; `Classic::broken` gives it one",
            classic.name
        )));
    }
    let shell = context.shell;
    let mut setup = args.setup(classic)?;
    let mut effort = args.effort();
    if let Some(subject) = &args.run.of {
        if !classic.can_stamp() || args.run.is_own() {
            return Err(CommandError::usage(
                "--of goes with lamport-clocks, vector-clocks or matrix-clocks, and with no faults",
            ));
        }
        setup.subject = Some(Arc::new(subject_named(context, subject, setup.seed)?));
        effort.seeds = 0;
    }
    if plot.is_some() && (args.is_broken || args.run.is_own() || !classic.has_costs()) {
        return Err(CommandError::usage(
            "--plot needs a protocol with a claim about cost, without a size or faults of your own",
        ));
    }
    [svg, plot, record].into_iter().flatten().try_for_each(|path| check_writable(path))?;
    let spinner = shell.spinner(&format!("running {} seeds", effort.seeds));
    let own_options = setup.options();
    let report = examined(setup.clone(), effort);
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
        files::write(path, &cost_plot(costs).for_file(path))?;
    }
    record.iter().try_for_each(|path| files::write(path, recorded().as_bytes()))?;
    let mut value = json!(report);
    value["nodes"] = json!(diagram.names);
    value["steps"] = json!(diagram.steps);
    let is_other_run = !args.is_broken && report.options != own_options;
    shell.result(&value, || print::run(&setup, &report, &diagram, &command, effort, is_other_run));
    if *view && !report.interrupted {
        show(shell, Source::Recording(recording::read(&recorded())?), &args.page, None).await?;
    }
    Ok(exit(report.verdict.is_expected(), report.interrupted))
}

/// The measured points, and the formula as a line.
fn cost_plot(table: &CostTable) -> Plot {
    let x = |row: &CostRow| row.against.unwrap_or(row.at as f64);
    let point = |row: &CostRow| Point {
        x: x(row),
        y: row.mean,
        low: row.mean - row.error,
        high: row.mean + row.error,
    };
    let points = table.rows.iter().map(point).collect();
    let line = table.rows.iter().map(|row| (x(row), row.theory)).collect();
    let series = vec![Series { name: table.formula.to_owned(), points, line }];
    Plot {
        x: table.against.unwrap_or(table.axis).to_owned(),
        y: table.figure.to_owned(),
        series,
        ..Plot::default()
    }
}

fn all(shell: Shell, args: &ClassicArgs) -> Result<Exit, CommandError> {
    let classics = || synod_classics::all().filter(|it| it.can_break() || !args.is_broken);
    let count = classics().count();
    let bar = shell.bar(count as u64);
    let mut reports = Vec::new();
    for classic in classics() {
        bar.set_message(classic.name);
        let Ok(report) = examined(args.setup(classic)?, args.effort()) else { break };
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

fn check(shell: Shell, path: &Path, output: &OutputArgs) -> Result<Exit, CommandError> {
    let (file, choices) = input::split_table_name(path);
    let history = History::parse_with(&files::read(file)?, choices);
    let history = history.map_err(|error| LocalnetError::Toml {
        path: path.to_owned(),
        reason: error.to_string(),
    })?;
    warn_once(history.warnings().iter().map(|warning| format!("{}: {warning}", file.display())));
    let operations = history.operations().len();
    output.svg.iter().try_for_each(|path| check_writable(path))?;
    let answers = history.check();
    let diagram = if output.full { history.diagram() } else { history.diagram().shortened(ROWS) };
    let title = format!("synod classic --history {}", quote_path(path));
    output.svg.iter().try_for_each(|path| files::write(path, diagram.svg(&title).as_bytes()))?;
    let mut value = json!({
        "operations": operations,
        "times": history.times(),
        "nodes": diagram.names,
        "steps": diagram.steps,
    });
    if history.origin() > 0 {
        // As text, because readers of JSON round long numbers.
        value["time_origin"] = json!(history.origin().to_string());
    }
    answers.iter().for_each(|(property, answer)| value[property.replace(' ', "_")] = json!(answer));
    shell.result(&value, || print::history(&history, &diagram, &answers));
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
        let problem = match elsewhere::hint(&name) {
            Some(elsewhere) => format!("`{name}` is not among the classics; {elsewhere}"),
            None => format!("unknown classic `{name}`"),
        };
        CommandError::usage(format!("{problem}; {hint}`synod classic` lists all"))
    })
}

fn subject_named(context: &Context, name: &str, seed: u64) -> Result<Subject, CommandError> {
    let Some(classic) = synod_classics::find(name) else {
        let trace = super::sim::first_events(context, Path::new(name), seed, diagram::LANES_MAX)?;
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
    fn setup(&self, classic: &'static Classic) -> Result<Setup, CommandError> {
        let options = self.run.options();
        let Some(path) = &self.run.example else {
            let setup = Setup::new(classic, self.seed.unwrap_or(SEED), self.is_broken, &options);
            let mut setup = setup.map_err(CommandError::usage)?;
            setup.is_seed_chosen = self.seed.is_some();
            return Ok(setup);
        };
        let setup = Example::parse(classic, &files::read(path)?).and_then(|example| {
            let seed = self.seed.or(example.seed);
            let mut setup = example.setup(seed.unwrap_or(SEED), self.is_broken, &options)?;
            setup.is_seed_chosen = seed.is_some();
            Ok(setup)
        });
        setup.map_err(|error| match error {
            ExampleError::Option(error) => CommandError::usage(error),
            error => LocalnetError::Toml { path: path.clone(), reason: error.to_string() }.into(),
        })
    }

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
    /// Whether the user has chosen a size, a parameter or a fault.
    fn is_own(&self) -> bool {
        self.example.is_some() || !self.options().is_empty()
    }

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
            arrivals,
            example: _,
            of: _,
        } = self;
        let single = [
            ("nodes", nodes),
            ("omit", omit),
            ("byzantine", traitors),
            ("loss", loss),
            ("delay", delay),
            ("drift", drift),
            ("arrivals", arrivals),
        ];
        let lists = [("set", set), ("crash", crash), ("pause", pause), ("partition", partition)];
        let all = single
            .map(|(name, value)| (name, value.as_slice()))
            .into_iter()
            .chain(lists.map(|(name, values)| (name, &values[..])));
        let flags = [("wipe", amnesia), ("reorder", reorder)]
            .into_iter()
            .filter(|(_, is_set)| **is_set)
            .map(|(name, _)| (name, ""));
        all.flat_map(|(name, values)| values.iter().map(move |value| (name, value.as_str())))
            .chain(flags)
            .collect()
    }
}
