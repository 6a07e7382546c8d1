//! `synod run`, `synod compare`, `synod report` and `synod diff`: run experiments, write and
//! compare their results.

mod execution;
mod progress;
mod real_runner;
mod recordings;
mod table;
mod text;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;

use clap::{Args, ValueEnum};
use synod_experiment::config::Precision;
use synod_experiment::folder::{
    ComputerInfo, EXPERIMENT_FILE, ExperimentFolder, MODELS, Manifest, Origin, Results, now,
};
use synod_experiment::grid::{self, GridCell, cells};
use synod_experiment::pool::{RunShare, planned_runs};
use synod_experiment::presets::{self, Preset};
use synod_experiment::record::RunOutcome;
use synod_experiment::summary::Platform;
use synod_experiment::{Experiment, ExperimentError, diff, idle_fields, inputs, memory};
use synod_localnet::LocalnetError;
use synod_localnet::process::machines::Placement;
use synod_machine::text::decode;
use synod_report::{page, run_label, write_results_about};
use synod_scenario::input;
use synod_subprocess::protocols;
use synod_text::escape;

use self::execution::{Execution, program_digest, run_all, run_part};
pub(super) use self::text::answer_text;
use self::text::{ExperimentResults, changes_text, results_text, warn_of_letters};
use super::COMMIT;
use super::context::Context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::quote::{quote, quote_path};
use crate::shell::{Shell, warn_once, write_remark};

/// The options that `synod run` and `synod compare` share.
#[derive(Clone, Debug, Args)]
struct GridArgs {
    /// The values of an axis, such as engine=pow,pbft or peers=10; a field, such as
    /// chain.block-time=1s,5s, becomes an axis
    #[arg(long, value_name = "AXIS=VALUES", value_parser = parse_axis_values)]
    only: Vec<AxisValues>,
    /// The number of runs per cell, each with another seed [default: the experiment's]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    repetitions: Option<u32>,
    /// Add runs until the intervals of the headline metrics are this narrow, such as 5%
    #[arg(long, value_name = "SHARE")]
    precision: Option<Precision>,
    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    #[arg(help_heading = "Where to run")]
    jobs: Option<u16>,
    /// Use real nodes instead of the simulator, one run at a time
    #[arg(long)]
    #[arg(help_heading = "Where to run")]
    real: bool,
    /// With --real: spread each network over the machines in this file, as `synod up` does
    #[arg(long, value_name = "FILE", conflicts_with = "on")]
    #[arg(help_heading = "Where to run")]
    hosts: Option<PathBuf>,
    /// Where to run: on this machine, or on a Slurm cluster that has this folder and this program
    /// at the same paths
    #[arg(long, value_enum, value_name = "WHERE", default_value = "here")]
    #[arg(help_heading = "Where to run")]
    on: RunLocation,
    /// An option for Slurm's sbatch, such as --sbatch=--partition=long; can be repeated
    #[arg(long, value_name = "OPTION", allow_hyphen_values = true)]
    #[arg(help_heading = "Where to run")]
    sbatch: Vec<String>,
    /// With --on slurm: the maximum number of tasks of the job, which each do an equal share of the
    /// runs [default: 1000]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=4_000_000))]
    #[arg(help_heading = "Where to run")]
    tasks: Option<u32>,
    /// The folder for the results of all experiments
    #[arg(long, value_name = "DIR", default_value = "runs")]
    #[arg(help_heading = "Output")]
    results: PathBuf,
    /// The metrics of the first table and figure, such as client_latency_p99,stale_rate [default:
    /// the experiment's]
    #[arg(long, value_name = "METRICS", value_delimiter = ',')]
    #[arg(help_heading = "Output")]
    headline: Vec<String>,
    /// Record the first run of each cell with up to 200 nodes as a page, to which the report links
    #[arg(long, conflicts_with = "real")]
    #[arg(help_heading = "Output")]
    record_pages: bool,
    /// Also print the further tables, the method and the assumptions
    #[arg(long, conflicts_with = "print")]
    #[arg(help_heading = "Output")]
    details: bool,
    /// Print the experiment file instead of running it
    #[arg(long)]
    #[arg(help_heading = "Output")]
    print: bool,
}

impl GridArgs {
    /// The options with a number of parallel runs that fits into this machine's memory. Other
    /// machines check their own.
    fn within_memory(
        &self,
        experiment: &Experiment,
        cells: &[GridCell],
        platform: Platform,
    ) -> Result<Self, ExperimentError> {
        if self.on == RunLocation::Slurm || self.hosts.is_some() {
            return Ok(self.clone());
        }
        let jobs = memory::jobs(experiment, cells, platform, self.jobs.map(usize::from))?;
        Ok(Self { jobs: Some(u16::try_from(jobs).unwrap_or(u16::MAX)), ..self.clone() })
    }
}

/// Where the runs are executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum RunLocation {
    /// This machine
    Here,
    /// A Slurm cluster, as an array job whose tasks share the runs
    Slurm,
}

/// The values to which `--only` restricts an axis.
#[derive(Clone, Debug)]
struct AxisValues {
    axis: String,
    values: Vec<String>,
}

fn parse_axis_values(text: &str) -> Result<AxisValues, String> {
    let (axis, values) = text
        .split_once('=')
        .filter(|(_, values)| !values.is_empty())
        .ok_or("expected AXIS=VALUES, such as peers=8,16")?;
    Ok(AxisValues { axis: axis.to_owned(), values: values.split(',').map(str::to_owned).collect() })
}

/// `synod run`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  synod compare consensus --print > mine.toml
  synod run mine.toml --only nodes=8,16 --repetitions 10
  synod run --resume runs/mine/latest
  synod run mine.toml --on slurm --sbatch=--partition=short

Each finished run is saved, so an interrupted experiment can be continued with --resume, by the
same build of synod. If a run fails, the reason is saved, the other runs continue, and the exit
code is 5.")]
pub(super) struct RunArgs {
    /// The experiment file
    #[arg(value_name = "FILE", required_unless_present = "resume")]
    file: Option<PathBuf>,
    /// Continue an interrupted experiment, and repeat its failed runs
    #[arg(long, value_name = "DIR")]
    #[arg(conflicts_with_all = [
        "file", "headline", "only", "repetitions", "precision", "print", "real", "results",
    ])]
    resume: Option<PathBuf>,
    /// Run only one part of the runs, such as 3/8, while other processes run the rest;
    /// `synod report` shows the results
    #[arg(long, value_name = "I/N", requires = "resume", conflicts_with_all = ["file", "on"])]
    part: Option<RunShare>,
    #[command(flatten)]
    grid: GridArgs,
}

/// The built-in experiments.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Comparison {
    /// What one faulty validator of four does to the latency and throughput of each engine, by
    /// written attacks and by those that `synod attack search` has found
    Adversaries,
    /// Stale blocks in Bitcoin's network of 2015, as Gervais et al. simulated it
    Bitcoin,
    /// Bullshark's latency against load, beside what its authors measured on AWS
    BullsharkAws,
    /// The success, detection and cost of searches for an item against the number of Sybils next to
    /// its key
    Censorship,
    /// Bitcoin, Ethereum, a Cosmos chain and Sui: finality, traffic, what an attacker needs and
    /// energy, beside published figures
    Chains,
    /// The cost of each consensus engine
    #[value(help = consensus_help())]
    Consensus,
    /// HotStuff with transactions in proposals, in batches and in acknowledged batches, beside
    /// Bullshark
    Dissemination,
    /// What a double spend takes under each engine, and how many confirmations are safe
    DoubleSpend,
    /// The consensus engines under a crash of the busiest node, a partition, and the loss of three
    /// of ten nodes
    Faults,
    /// Stale blocks by block time, block size and the way in which blocks travel
    Forks,
    /// The cost and reach of gossip by flooding, a mesh, rumours, broadcast along Chord, Kadcast
    /// and Plumtree
    Gossip,
    /// The time until the last of 1,500 nodes has a large message, beside Vac's figures
    GossipsubLarge,
    /// The success of searches in Chord, Kademlia and superpeers against the share of Byzantine
    /// nodes
    HostilePeers,
    /// Jolteon's latency against load, beside what its authors measured on AWS
    JolteonAws,
    /// The capacity of the consensus engines, and their latency at 70 % of it
    Load,
    /// Mysticeti's latency, beside what its authors measured on AWS
    MysticetiAws,
    /// How the traffic and the latency of each consensus engine grow with the load and the nodes
    Scaling,
    /// The cost of searches by Chord, Kademlia, flooding, superpeers, a central index and plugins
    Search,
    /// What a pool earns by withholding blocks
    SelfishMining,
    /// What each signature scheme, post-quantum ones too, costs each family of engines in traffic,
    /// processor time and latency
    Signatures,
    /// Latency against load for each engine, with validators in five regions of the world
    Throughput,
    /// The honest blocks that withheld blocks and votes orphan in Ethereum's proof of stake, with
    /// and without the proposer boost
    Withholding,
}

/// The help of [`Comparison::Consensus`], which names the engines that this program has.
fn consensus_help() -> String {
    let names: Vec<&str> = synod_consensus::engine::all().map(|about| about.name).collect();
    format!("The cost of each consensus engine: {}", names.join(", "))
}

/// `synod compare`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  synod compare consensus
  synod compare consensus --only security.capital=1e6,1e9
  synod compare scaling --only consensus=pow,pbft
  synod compare consensus --only nodes=10 --only load=5 --precision 5%
  synod compare consensus --only nodes=16 --only gossip=mesh,chord
  synod compare consensus --only nodes=4 --only load=5 --only crashed=0,1
  synod compare chains --only chain=bitcoin,ethereum
  synod compare gossip --only gossip=chord,kadcast,plumtree
  synod compare gossip --full --jobs 1
  synod compare load --only line=1-Mbit,5-Mbit
  synod compare forks --only block-bytes=500000 --only block-time=5s,15s,1min
  synod compare signatures --only consensus=jolteon --only nodes=16,64
  synod compare double-spend --only share=0.25
  synod compare search --only nodes=100,1000,10000
  synod compare consensus --real --only nodes=4,8
  synod compare faults --real
  synod compare throughput --real --hosts hosts.txt
  synod compare throughput --only crashed=0,3 --only silent=0,3 --only consensus=jolteon
  synod compare jolteon-aws --only nodes=20 --only crashed=3 --only rate=10000
  synod compare search --real --only churn=2-min

By default a small grid runs. In that of `load` and `search`, only the built-in
protocols take part; --only or --full adds the others. From its first runs, the command
estimates the time of the rest. Simulations are deterministic: the same command produces the
same records, byte for byte.")]
pub(super) struct CompareArgs {
    /// What to compare
    #[arg(value_enum)]
    what: Comparison,
    /// Run the full grid, which can take hours
    #[arg(long)]
    full: bool,
    #[command(flatten)]
    grid: GridArgs,
}

/// `synod report`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  synod report runs/consensus/latest
  synod report runs/consensus/latest --headline client_latency_p99,stale_rate
  synod report runs/consensus/2026-01-31T12-00-00Z runs/consensus/latest --out both.html

The tables, plots and web page in each folder are generated again from its records.")]
pub(super) struct ReportArgs {
    /// The folders with the results of experiments
    #[arg(value_name = "DIR", required = true)]
    folders: Vec<PathBuf>,
    /// Also write one web page that shows all of them side by side
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// The metrics of the first table and figure, such as client_latency_p99,stale_rate [default:
    /// the experiment's]
    #[arg(long, value_name = "METRICS", value_delimiter = ',')]
    headline: Vec<String>,
    /// Record the first run of each cell with up to 200 nodes as a page, to which the report links
    #[arg(long)]
    record_pages: bool,
    /// Also print the further tables, the method and the assumptions
    #[arg(long)]
    details: bool,
}

/// `synod diff`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  synod diff runs/consensus/2026-01-31T12-00-00Z runs/consensus/latest

A t-test compares each metric of each cell that both folders contain: paired if both were
simulated with the same seeds, otherwise Welch's. Holm's procedure limits the probability of any
false positive among all tests to --doubt. Whatever cannot be compared is named: failed and missing
runs, cells that one folder lacks, metrics that the newer runs lack, and single runs that differ.")]
pub(super) struct DiffArgs {
    /// The folder with the older results
    #[arg(value_name = "BEFORE")]
    before: PathBuf,
    /// The folder with the newer results
    #[arg(value_name = "AFTER")]
    after: PathBuf,
    /// The significance level: the highest probability of a false positive, from 0 to 1
    #[arg(long, value_name = "P", default_value_t = 0.05, value_parser = crate::units::share)]
    doubt: f64,
    /// Exit with code 5 if a metric changed significantly, or if anything could not be compared
    #[arg(long)]
    check: bool,
}

pub(super) fn run(context: &Context, args: RunArgs) -> Result<Exit, CommandError> {
    let shell = context.shell;
    if let Some(folder) = args.resume {
        return resume(shell, &folder, args.part, &args.grid);
    }
    let file = args.file.expect("clap requires a file without --resume");
    let bytes = input::read(&file, input::SETTINGS_BYTES_MAX)
        .map_err(|error| CommandError::io(&file, error))?;
    let text = decode(&bytes)
        .map_err(|error| CommandError::Experiment { file: file.clone(), source: error.into() })?;
    start(shell, file, text, None, args.grid)
}

pub(super) fn compare(context: &Context, args: CompareArgs) -> Result<Exit, CommandError> {
    let what =
        args.what.to_possible_value().expect("no comparison is hidden").get_name().to_owned();
    let Preset { name, text, small } = match (args.what, args.grid.real) {
        (Comparison::Adversaries, false) => presets::ADVERSARIES,
        (Comparison::Bitcoin, false) => presets::BITCOIN,
        (Comparison::BullsharkAws, false) => presets::BULLSHARK_AWS,
        (Comparison::Censorship, false) => presets::CENSORSHIP,
        (Comparison::Chains, false) => presets::CHAINS,
        (Comparison::Consensus, false) => presets::CONSENSUS,
        (Comparison::Consensus, true) => presets::CONSENSUS_REAL,
        (Comparison::Dissemination, false) => presets::DISSEMINATION,
        (Comparison::DoubleSpend, false) => presets::DOUBLE_SPEND,
        (Comparison::Faults, false) => presets::FAULTS,
        (Comparison::Faults, true) => presets::FAULTS_REAL,
        (Comparison::Forks, false) => presets::FORKS,
        (Comparison::Gossip, false) => presets::GOSSIP,
        (Comparison::Gossip, true) => presets::GOSSIP_REAL,
        (Comparison::GossipsubLarge, false) => presets::GOSSIPSUB_LARGE,
        (Comparison::HostilePeers, false) => presets::HOSTILE_PEERS,
        (Comparison::JolteonAws, false) => presets::JOLTEON_AWS,
        (Comparison::Load, false) => presets::LOAD,
        (Comparison::MysticetiAws, false) => presets::MYSTICETI_AWS,
        (Comparison::Scaling, false) => presets::SCALING,
        (Comparison::Search, false) => presets::SEARCH,
        (Comparison::Search, true) => presets::SEARCH_REAL,
        (Comparison::SelfishMining, false) => presets::SELFISH_MINING,
        (Comparison::Signatures, false) => presets::SIGNATURES,
        (Comparison::Throughput, false) => presets::THROUGHPUT,
        (Comparison::Throughput, true) => presets::THROUGHPUT_REAL,
        (Comparison::Withholding, false) => presets::WITHHOLDING,
        (_, true) => {
            return Err(CommandError::usage(format!(
                "`--real`: {what} can only be compared in the simulator"
            )));
        }
    };
    let mut command = format!("synod compare {what}");
    if args.full {
        command += " --full";
    }
    if args.grid.real {
        command += " --real";
    }
    command.extend(args.grid.hosts.iter().map(|file| format!(" --hosts {}", quote_path(file))));
    for AxisValues { axis, values } in &args.grid.only {
        command += &format!(" --only {}={}", quote(axis), quote(values.join(",")));
    }
    command.extend(args.grid.repetitions.map(|count| format!(" --repetitions {count}")));
    command.extend(args.grid.precision.map(|precision| format!(" --precision {}", precision.0)));
    if !args.grid.headline.is_empty() {
        command += &format!(" --headline {}", quote(args.grid.headline.join(",")));
    }
    command += &protocols::options();
    let preset = PresetRun { command, small: if args.full { &[] } else { small } };
    start(context.shell, PathBuf::from(name), text.to_owned(), Some(preset), args.grid)
}

/// How a built-in experiment is run.
struct PresetRun {
    /// The command, with the options that determine its results.
    command: String,
    /// The values of the axes that `--only` does not name.
    small: &'static [(&'static str, &'static [&'static str])],
}

/// Applies a preset's small grid and the options to an experiment.
fn choose_grid(
    experiment: &mut Experiment,
    preset: Option<PresetRun>,
    args: &GridArgs,
) -> Result<Origin, ExperimentError> {
    let is_preset = preset.is_some();
    if is_preset {
        if args.real && experiment.name == presets::CONSENSUS.name {
            presets::shorten_for_real_nodes(experiment);
        }
        presets::add_protocols(experiment);
    } else {
        experiment.check_claims()?;
    }
    let (command, small) = preset.map(|preset| (preset.command, preset.small)).unwrap_or_default();
    let mut left_out = Vec::new();
    let has_default_sizes = args.only.iter().all(|only| !["nodes", "peers"].contains(&&*only.axis));
    for axis in experiment.axes.clone() {
        let is_named = args.only.iter().any(|only| axis.is_named(&only.axis));
        let Some((_, kept)) = small.iter().find(|(name, _)| *name == axis.name && !is_named) else {
            continue;
        };
        let (kept, others): (Vec<_>, Vec<_>) =
            axis.labels().into_iter().partition(|label| kept.contains(&&**label));
        experiment.restrict(&axis.name, &kept)?;
        left_out.push(format!("{} {}", axis.name, others.join(", ")));
    }
    for (place, AxisValues { axis, values }) in args.only.iter().enumerate() {
        check_not_repeated(experiment, &args.only[..place], axis)?;
        if is_preset && experiment.name == presets::SEARCH.name && axis == "churn" {
            presets::add_real_churn(experiment);
        }
        experiment.restrict(axis, values)?;
    }
    if is_preset {
        presets::fit_relay_to_gossip(experiment);
    }
    if small == presets::SCALING.small {
        if has_default_sizes {
            left_out.extend(presets::thin_out_large_sizes(experiment));
        }
        if args.only.iter().all(|only| !["load", "load.rate", "rate"].contains(&&*only.axis)) {
            left_out.extend(presets::thin_out_loads(experiment, has_default_sizes));
        }
    }
    experiment.restrict_claims();
    if !args.headline.is_empty() {
        experiment.choose_headline(&args.headline);
    }
    let named = args.only.iter().filter_map(|only| experiment.axis_index(&only.axis));
    let named = named.map(|index| experiment.axes[index].name.clone()).collect();
    experiment.repetitions = args.repetitions.unwrap_or(experiment.repetitions);
    experiment.precision = args.precision.or(experiment.precision);
    // Validate the changed experiment like one from a file. Errors omit the line, because this text
    // is in no file.
    *experiment = Experiment::parse(&experiment.to_toml()).map_err(ExperimentError::unplaced)?;
    Ok(Origin { command, left_out, named, models: MODELS, ..Origin::default() })
}

/// Refuses an `--only` whose axis an earlier one has set, perhaps by another name.
fn check_not_repeated(
    experiment: &Experiment,
    earlier: &[AxisValues],
    name: &str,
) -> Result<(), ExperimentError> {
    let Some(index) = experiment.axis_index(name) else { return Ok(()) };
    let Some(other) = earlier.iter().find(|it| experiment.axis_index(&it.axis) == Some(index))
    else {
        return Ok(());
    };
    Err(ExperimentError::Field {
        field: experiment.axes[index].name.clone(),
        expected: "one `--only` with all its values, separated by commas".to_owned(),
        got: format!("`--only {}=…` and `--only {name}=…`", other.axis),
        place: None,
    })
}

/// Runs a new experiment.
fn start(
    shell: Shell,
    file: PathBuf,
    text: String,
    preset: Option<PresetRun>,
    args: GridArgs,
) -> Result<Exit, CommandError> {
    let is_preset = preset.is_some();
    let to_error = |source: ExperimentError| {
        // The user has no file with the lines of a preset.
        let source = if is_preset { source.unplaced() } else { source };
        CommandError::Experiment { file: file.clone(), source }
    };
    let mut experiment = Experiment::parse(&text).map_err(to_error)?;
    let origin = choose_grid(&mut experiment, preset, &args).map_err(to_error)?;
    let mut cells = cells(&experiment, &text).map_err(to_error)?;
    experiment.name_transport(&cells);
    if args.print {
        shell.result(&experiment, || experiment.to_toml().trim_end().to_owned());
        return Ok(Exit::Ok);
    }
    inputs::load(&mut cells, file.parent().unwrap_or(&file)).map_err(to_error)?;
    warn_once(inputs::check(&cells, experiment.first_seed).map_err(to_error)?);
    let platform = if args.real { Platform::Real } else { Platform::Simulated };
    // A preset has the fields of all its cells, whichever of them the user has chosen.
    if is_preset {
        warn_once(idle_fields::miner_prices(&cells));
    } else {
        warn_once(idle_fields::warnings(&experiment, &cells, platform));
    }
    if let Some(warning) = idle_fields::starting_rate(&experiment) {
        write_remark("warning", &warning);
    }
    let args = args.within_memory(&experiment, &cells, platform).map_err(to_error)?;
    let mut execution = Execution::new(args.real, &args)?;
    let manifest = Manifest {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: COMMIT.to_owned(),
        command: std::env::args_os()
            .map(|argument| argument.to_string_lossy().into_owned())
            .collect(),
        place: execution.runner().place(),
        metrics: execution.runner().metrics(&experiment),
        machine: ComputerInfo::this(),
        begun: now(),
        ended: None,
        origin: Origin {
            program: Some(program_digest()?),
            protocols: grid::fingerprints(&cells),
            ..origin
        },
    };
    experiment.check_metrics(&manifest.metrics).map_err(to_error)?;
    let folder =
        ExperimentFolder::create(&args.results, &experiment, &manifest).map_err(to_error)?;
    folder.save_inputs(&cells).map_err(to_error)?;
    execution.log_to(&folder);
    execution.save_hosts(&folder)?;
    let stored = StoredExperiment { folder, experiment, cells };
    run_all(shell, &stored, &execution)
}

fn resume(
    shell: Shell,
    path: &Path,
    part: Option<RunShare>,
    args: &GridArgs,
) -> Result<Exit, CommandError> {
    let stored = open(path)?;
    let to_error = |source| CommandError::Experiment { file: path.to_path_buf(), source };
    let manifest = stored.folder.manifest().map_err(to_error)?;
    check_protocols(&manifest)?;
    if args.record_pages || stored.has_runs_left().map_err(to_error)? {
        check_build(path, &manifest)?;
    }
    if part.is_none() {
        warn_once(inputs::check(&stored.cells, stored.experiment.first_seed).map_err(to_error)?);
    }
    let names_hosts = args.hosts.is_some();
    let mut args = args.clone();
    if !names_hosts {
        args.hosts = Placement::saved_hosts(stored.folder.path())?;
    }
    let args =
        args.within_memory(&stored.experiment, &stored.cells, manifest.place).map_err(to_error)?;
    let mut execution = Execution::new(manifest.place == Platform::Real, &args)?;
    execution.log_to(&stored.folder);
    if names_hosts && part.is_none() {
        execution.save_hosts(&stored.folder)?;
    }
    match part {
        Some(part) => run_part(shell, &stored, part, &execution),
        None => run_all(shell, &stored, &execution),
    }
}

/// Checks that runs which are added now have the protocols of the earlier ones.
fn check_protocols(manifest: &Manifest) -> Result<(), LocalnetError> {
    Ok(manifest.origin.protocols.iter().try_for_each(|it| it.check_unchanged(RESULT))?)
}

/// What errors about its protocols call a folder of results.
const RESULT: &str = "the result";

/// Checks that this build began the experiment in the folder `path`, so that the runs that it adds
/// or repeats are like the saved ones.
fn check_build(path: &Path, manifest: &Manifest) -> Result<(), CommandError> {
    let Manifest { version, commit, origin, place, .. } = manifest;
    let is_same_source = version == env!("CARGO_PKG_VERSION") && commit == COMMIT;
    if is_same_source && origin.models == MODELS && origin.program == Some(program_digest()?) {
        return Ok(());
    }
    let source = ExperimentError::OtherBuild {
        file: path.join(EXPERIMENT_FILE),
        version: version.clone(),
        commit: commit.clone(),
        is_real: *place == Platform::Real,
    };
    Err(CommandError::Experiment { file: path.to_path_buf(), source })
}

/// An experiment that has a results folder, with the cells of its grid.
struct StoredExperiment {
    folder: ExperimentFolder,
    experiment: Experiment,
    cells: Vec<GridCell>,
}

impl StoredExperiment {
    /// Whether a run is missing or has failed.
    fn has_runs_left(&self) -> Result<bool, ExperimentError> {
        let runs = planned_runs(&self.experiment, &self.cells, &self.folder)?;
        if !runs.iter().all(|(cell, seed)| self.folder.has_ended(cell, *seed)) {
            return Ok(true);
        }
        for (cell, seed) in runs {
            if let Some(RunOutcome::Failed(_)) = self.folder.load(cell, seed)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn open(path: &Path) -> Result<StoredExperiment, CommandError> {
    let to_error = |source| CommandError::Experiment { file: path.to_path_buf(), source };
    let folder = ExperimentFolder::open(path).map_err(to_error)?;
    for protocol in folder.manifest().map_err(to_error)?.origin.protocols {
        protocol.check_loaded(RESULT).map_err(LocalnetError::from)?;
    }
    let experiment = folder.experiment().clone();
    let cells = folder.cells().map_err(to_error)?;
    Ok(StoredExperiment { folder, experiment, cells })
}

pub(super) fn report(context: &Context, args: &ReportArgs) -> Result<Exit, CommandError> {
    let mut summaries = Vec::new();
    let mut all_results = Vec::new();
    for path in &args.folders {
        let StoredExperiment { folder, experiment, cells } = open(path)?;
        let to_error = |source| CommandError::Experiment { file: path.clone(), source };
        let manifest = folder.manifest().map_err(to_error)?;
        match check_protocols(&manifest) {
            Err(changed) if args.record_pages => return Err(changed.into()),
            Err(changed) => write_remark("warning", &changed.to_string()),
            Ok(()) => {}
        }
        if args.record_pages {
            check_build(path, &manifest)?;
            // Ctrl-C ends the process, which loses nothing: each page is written whole or not at
            // all.
            recordings::record_runs(context.shell, &folder, &cells, &AtomicBool::new(false))
                .map_err(to_error)?;
        }
        let asked = Experiment { headline: args.headline.clone(), ..experiment.clone() };
        if !args.headline.is_empty() {
            asked.check_metrics(&manifest.metrics).map_err(to_error)?;
        }
        let summary = write_results_about(&folder, &cells, &args.headline).map_err(to_error)?;
        warn_of_letters(&summary);
        summaries.push((run_label(&folder), summary.clone()));
        let planned = planned_runs(&experiment, &cells, &folder).map_err(to_error)?;
        let interrupted = !planned.iter().all(|(cell, seed)| folder.has_ended(cell, *seed));
        let resume_command =
            format!("synod run --resume {}", quote_path(path)) + &protocols::options();
        let results = ExperimentResults {
            folder: path.clone(),
            interrupted,
            resume_command,
            summary: Some(summary),
        };
        context.shell.print_text(&results_text(context.shell, &results, args.details));
        all_results.push(results);
    }
    if context.shell.json {
        context.shell.result(&all_results, String::new);
    }
    if let Some(out) = &args.out {
        fs::write(out, page(&summaries)).map_err(|error| CommandError::io(out, error))?;
        let out = out.to_string_lossy();
        context.shell.print_text(&format!("combined page: {}", escape::line(&out)));
    }
    Ok(Exit::Ok)
}

pub(super) fn diff(context: &Context, args: &DiffArgs) -> Result<Exit, CommandError> {
    let read = |path: &Path| -> Result<Results, CommandError> {
        let StoredExperiment { folder, cells, .. } = open(path)?;
        folder
            .results(&cells)
            .map_err(|source| CommandError::Experiment { file: path.to_path_buf(), source })
    };
    let before = read(&args.before)?;
    let after = read(&args.after)?;
    let difference = diff::compare(&before, &after, args.doubt);
    context.shell.result(&difference, || changes_text(context.shell, &difference));
    Ok(if args.check && !difference.passes() { Exit::Check } else { Exit::Ok })
}
