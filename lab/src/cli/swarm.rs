//! `synod swarm`: simulates many small networks with random faults, one for each seed, and checks
//! their safety and liveness.

mod overlay;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use clap::Args;
use serde::{Serialize, Serializer};
use synod_scenario::Scenario;
use synod_scenario::config::GossipConfig;
use synod_scenario::overlay::Overlay;
use synod_scenario::swarm::{EVENT_BUDGET, Swarm, SwarmRun, failure};

use super::COMMIT;
use super::sim::batch;
use crate::exit::Exit;
use crate::shell::{Shell, render};
use crate::units::{format_count, format_duration};

/// `synod swarm`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  synod swarm --engine pow --seeds 1000
  synod swarm --engine pbft --seeds 500
  synod swarm --seeds 200 --first-seed 5000 --jobs 1 --json
  synod swarm --engine pbft --gossip plumtree
  synod swarm --engine mysticeti --seeds 50 --whole
  synod swarm --overlay chord --seeds 500

Each seed determines a random network of a few peers, with its links, load and faults. After the
faults end, the chain must grow and all peers must agree on its tip. An independent ledger
checks every block. With validators, some runs have as many faulty ones as the engine tolerates.
With --overlay there is no chain: after the faults end, lookups must find the right peers, and
searches all holders of an item. Each failure is printed with the command that replays it. The
exit code is 5 if a run failed.")]
pub(super) struct SwarmArgs {
    /// The consensus engine
    #[arg(long, default_value = "pow", value_parser = super::choices::swarm())]
    engine: Swarm,
    /// Test an overlay or a search protocol instead of a blockchain
    #[arg(long, conflicts_with = "engine", value_parser = super::choices::overlay())]
    overlay: Option<Overlay>,
    /// The gossip of all runs [default: a random one for each]
    #[arg(long, conflicts_with = "overlay", value_parser = super::choices::simulated_gossip())]
    gossip: Option<String>,
    /// Run every seed to its end. Otherwise the few longest runs are cut short
    #[arg(long, conflicts_with = "overlay")]
    whole: bool,
    /// The number of seeds to run
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=SEEDS_MAX))]
    seeds: u64,
    /// The first seed
    #[arg(long, alias = "from", value_name = "SEED", default_value_t = 0)]
    #[arg(value_parser = clap::value_parser!(u64).range(0..=SEEDS_MAX))]
    first_seed: u64,
    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_024))]
    jobs: Option<u16>,
}

/// The combined result of all runs.
#[derive(Debug, Default, Serialize)]
struct SwarmReport {
    /// The commit that the program was built from.
    commit: &'static str,
    /// Whether a signal interrupted the command.
    interrupted: bool,
    /// The first seed.
    from: u64,
    /// The number of finished runs.
    runs: u64,
    /// The number of runs by verdict.
    verdicts: BTreeMap<String, u64>,
    /// Wall time, in seconds.
    wall_seconds: f64,
    /// Seeds per second of wall time.
    seeds_per_second: f64,
    /// The run that took the most wall time.
    slowest: SlowestRun,
    /// The number of simulated events in all runs.
    events: u64,
    /// The number of blocks made.
    blocks: u64,
    /// The number of acknowledged payments.
    payments: u64,
    /// The number of forged items that peers refused.
    forged_refused: u64,
    /// The number of runs in which each kind of event occurred, such as a view change, a crash or a
    /// reorganisation.
    runs_with: BTreeMap<&'static str, u64>,
    /// The seeds whose runs have used up their budget of events, without a failure so far.
    cut_short: Vec<u64>,
    /// The failed runs.
    failures: Vec<Failure>,
}

/// The slowest run so far. In JSON it is a pair of the seed and the seconds.
#[derive(Debug, Default)]
struct SlowestRun {
    seed: u64,
    wall: Duration,
}

impl SlowestRun {
    fn update(&mut self, seed: u64, wall: Duration) {
        if wall > self.wall {
            *self = Self { seed, wall };
        }
    }
}

impl Serialize for SlowestRun {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.seed, self.wall.as_secs_f64()).serialize(serializer)
    }
}

/// A failed run.
#[derive(Debug, Serialize)]
struct Failure {
    seed: u64,
    /// The number of simulation steps before the failure.
    step: u64,
    /// The virtual time of the failure, in seconds with nine decimals.
    time: String,
    /// The verdict and its reason.
    reason: String,
    /// The printed report of the failure.
    #[serde(skip)]
    text: String,
    /// The command that replays the run.
    replay: String,
}

impl SwarmArgs {
    fn range(&self) -> RangeInclusive<u64> {
        self.first_seed..=self.first_seed + self.seeds - 1
    }

    fn jobs(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        self.jobs.map_or_else(cores, usize::from)
    }
}

pub(super) fn run(shell: Shell, args: &SwarmArgs) -> Exit {
    if let Some(overlay) = args.overlay {
        return overlay::run(shell, args, overlay);
    }
    let swarm = args.engine;
    let start = Instant::now();
    let bar = shell.bar(args.seeds);
    let mut report =
        SwarmReport { commit: COMMIT, from: args.first_seed, ..SwarmReport::default() };
    let gossip = args.gossip.clone();
    let budget = if args.whole { u64::MAX } else { EVENT_BUDGET };
    let work = move |seed| swarm.run_within(&scenario(swarm, seed, gossip.as_deref()), budget);
    let option = args.gossip.as_ref().map(|kind| format!(" --gossip {kind}")).unwrap_or_default();
    let unfinished = batch(args.range(), args.jobs(), work, |seed, run| {
        let run = run.unwrap_or_else(|broken| SwarmRun::not_started(swarm, seed, broken.reason));
        report.add(&run, &option);
        if let Some(failure) =
            report.failures.last().filter(|failure| failure.seed == seed && !shell.json)
        {
            bar.suspend(|| shell.print(&failure.text));
        }
        bar.inc(1);
    });
    bar.finish_and_clear();
    report.interrupted = unfinished.is_some();
    report.wall_seconds = start.elapsed().as_secs_f64();
    report.seeds_per_second = report.runs as f64 / report.wall_seconds.max(1e-9);
    shell.result(&report, || text(shell, &report));
    exit(report.failures.is_empty(), report.interrupted)
}

/// The scenario of a seed, with the gossip that has this name, if there is one.
pub(super) fn scenario(swarm: Swarm, seed: u64, gossip: Option<&str>) -> Scenario {
    swarm.varied_scenario(seed, gossip.and_then(GossipConfig::named).as_ref())
}

const fn exit(has_passed: bool, is_interrupted: bool) -> Exit {
    match (has_passed, is_interrupted) {
        (false, _) => Exit::Check,
        (true, true) => Exit::Interrupted,
        (true, false) => Exit::Ok,
    }
}

/// The words before the number of seeds in a report.
const fn partial(is_interrupted: bool) -> &'static str {
    if is_interrupted { "interrupted after " } else { "" }
}

impl SwarmReport {
    /// `option` ends the command that replays the run.
    fn add(&mut self, run: &SwarmRun, option: &str) {
        let SwarmRun { seed, report: run_report, wall, .. } = run;
        let kind = run_report.verdict.kind().to_string();
        *self.verdicts.entry(kind).or_default() += 1;
        self.runs += 1;
        self.events += run_report.events;
        self.blocks += run_report.blocks;
        self.payments += run_report.payments;
        self.forged_refused += run_report.refused;
        for (name, count) in &run_report.met {
            *self.runs_with.entry(name).or_default() += u64::from(*count > 0);
        }
        self.cut_short.extend(run.is_cut_short().then_some(*seed));
        self.slowest.update(*seed, *wall);
        if !run_report.verdict.is_pass() {
            let text = failure(run, COMMIT) + option;
            let replay = text
                .lines()
                .last()
                .and_then(|line| line.strip_prefix("replay: "))
                .unwrap_or_default();
            self.failures.push(Failure {
                seed: *seed,
                step: run_report.step,
                time: run_report.at.to_string(),
                reason: run_report.verdict.to_string(),
                replay: replay.to_owned(),
                text,
            });
        }
    }
}

fn text(shell: Shell, report: &SwarmReport) -> String {
    let mut table = shell.table(&["VERDICT", "#SEEDS"]);
    for (verdict, count) in &report.verdicts {
        table.add_row([verdict.clone(), count.to_string()]);
    }
    let took = format_duration(Duration::from_secs_f64(report.wall_seconds));
    let slowest = format_duration(report.slowest.wall);
    let formatted = |count: u64| format_count(count as f64);
    let runs_with = report.runs_with.iter().filter(|(_, runs)| **runs > 0);
    let runs_with: Vec<String> =
        runs_with.map(|(name, runs)| format!("{name}: {}", formatted(*runs))).collect();
    let cut_short = match report.cut_short.len() {
        0 => String::new(),
        count => format!(
            "\n{count} of {} runs passed until they were cut short after {} events; `--whole` runs \
             them to the end",
            report.runs,
            formatted(EVENT_BUDGET)
        ),
    };
    format!(
        "{}\n\n{}{} seeds in {took}, {:.1} per second, the slowest ({}) in {slowest}\n{} events, \
         {} blocks, {} payments, {} forged items refused\nruns by event: {}{cut_short}",
        render(&table),
        partial(report.interrupted),
        report.runs,
        report.seeds_per_second,
        report.slowest.seed,
        formatted(report.events),
        formatted(report.blocks),
        formatted(report.payments),
        formatted(report.forged_refused),
        runs_with.join(", "),
    )
}

/// The largest value of `--first-seed` and of `--seeds`. Even with both, every seed fits into a
/// signed 64-bit integer, as scenario files have them.
const SEEDS_MAX: u64 = 1 << 62;
