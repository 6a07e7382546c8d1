//! `synod swarm`: simulates many small networks with random faults, one for each seed, and checks
//! their safety and liveness.

pub(super) mod options;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use clap::Args;
use serde::{Serialize, Serializer};
use synod_dht::OverlayKind;
use synod_scenario::swarm::{EVENT_BUDGET, SeedRun, Swarm, SwarmTest};
use synod_subprocess::protocols;

use self::options::{EngineOptions, scenario_of};
use super::COMMIT;
use super::signals::workers;
use super::sim::simulation_threads;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{Shell, render, write_remark};
use crate::units::{assignment, format_count, format_duration};

/// `synod swarm`.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Example:
  synod swarm --consensus pow --seeds 1000
  synod swarm --consensus pbft --seeds 500
  synod swarm --seeds 200 --first-seed 5000 --jobs 1 --json
  synod swarm --consensus pbft --gossip plumtree
  synod swarm --consensus mysticeti --seeds 50 --quick
  synod swarm --consensus jolteon --twins 1 --seeds 200
  synod swarm --consensus pos --switches 2 --seeds 200
  synod swarm --consensus jolteon --nodes 4,5,6 --param leader_rounds=2
  synod swarm --overlay chord --seeds 500

This is deterministic simulation testing. Each seed determines a random network of a few nodes, with
its links, load and faults. With validators, some runs have as many faulty ones as the engine
tolerates.

An independent ledger checks every block (safety). After the faults end, the chain must grow and all
nodes must agree on its tip (liveness). With --overlay there is no chain: lookups must then find the
right nodes, and searches all holders of an item.

Each failure is printed with the command that replays it. The exit code is 5 if a run failed.")]
pub(super) struct SwarmArgs {
    /// The consensus engine [default: pow]
    #[arg(long, value_name = "ENGINE")]
    #[arg(value_parser = super::choices::swarm())]
    consensus: Option<Swarm>,
    /// The number of full nodes, which are all validators if the engine has any. The seeds take
    /// those of a list such as 4,5,6 in turn [default: a random number for each]
    #[arg(long, value_name = "N", value_delimiter = ',', conflicts_with = "overlay")]
    nodes: Vec<u32>,
    /// Give a parameter of the engine this value in all runs; can be repeated
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = assignment)]
    #[arg(conflicts_with = "overlay")]
    params: Vec<(String, String)>,
    /// Test an overlay or a search protocol instead of a blockchain
    #[arg(long, conflicts_with = "consensus", value_parser = super::choices::overlay())]
    overlay: Option<OverlayKind>,
    /// The gossip protocol of all runs [default: a random one for each]
    #[arg(long, conflicts_with = "overlay", value_parser = super::choices::simulated_gossip())]
    gossip: Option<String>,
    /// Run only Twins: N of four validators run twice with one key, under changing partitions. A
    /// BFT engine survives 1, and should fork with 2. An engine that states a larger quorum gets
    /// more validators
    #[arg(long, value_name = "N", conflicts_with_all = ["overlay", "gossip"])]
    twins: Option<u32>,
    /// Switch the consensus N times in every run: to other validators, or to another engine and
    /// back [default: up to three times, in one run of five]
    #[arg(long, value_name = "N", conflicts_with_all = ["overlay", "twins"])]
    switches: Option<u8>,
    /// Cut the few longest runs short. They count as `cut short`, and neither pass nor fail
    #[arg(long, conflicts_with = "overlay", overrides_with = "whole")]
    quick: bool,
    /// Run every seed to its end. This is the default, and overrides an earlier --quick
    #[arg(long, conflicts_with = "overlay")]
    whole: bool,
    /// The number of seeds to run
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=SEEDS_MAX))]
    seeds: u64,
    /// The first seed
    #[arg(long, value_name = "SEED", default_value_t = 0)]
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
    /// The name of the tested overlay, if there is no chain.
    #[serde(skip_serializing_if = "Option::is_none")]
    overlay: Option<&'static str>,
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
    /// What has happened on the chains, if an engine is tested.
    #[serde(flatten)]
    chains: Option<ChainTotals>,
    /// The failed runs.
    failures: Vec<Failure>,
}

/// The sums over the runs of an engine.
#[derive(Debug, Default, Serialize)]
struct ChainTotals {
    /// The number of simulated events in all runs.
    events: u64,
    /// The number of blocks made.
    blocks: u64,
    /// The number of acknowledged transactions.
    payments: u64,
    /// The number of forged items that nodes refused.
    forged_refused: u64,
    /// The number of runs in which each kind of event occurred, such as a view change, a crash or a
    /// reorganisation.
    runs_with: BTreeMap<&'static str, u64>,
    /// The seeds whose runs have used up their budget of events, without a failure so far.
    cut_short: Vec<u64>,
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
    /// When the run of an engine has failed.
    #[serde(flatten)]
    moment: Option<Moment>,
    /// The verdict and its reason.
    reason: String,
    /// The command that replays the run.
    replay: String,
}

/// A point in a run.
#[derive(Debug, Serialize)]
struct Moment {
    /// The number of simulation steps before it.
    step: u64,
    /// The virtual time, in seconds with nine decimals.
    time: String,
}

impl SwarmArgs {
    /// One test for each size of `--nodes`, and at least one.
    fn tests(&self) -> Result<Vec<SwarmTest>, CommandError> {
        if let Some(overlay) = self.overlay {
            return Ok(vec![SwarmTest::of_overlay(overlay)]);
        }
        if self.consensus.is_none() {
            super::protocols::check_default_engine()?;
        }
        if self.nodes.is_empty() {
            return Ok(vec![self.engine_test(None)?]);
        }
        self.nodes.iter().map(|count| self.engine_test(Some(*count))).collect()
    }

    fn engine_test(&self, nodes: Option<u32>) -> Result<SwarmTest, CommandError> {
        let options = EngineOptions {
            engine: self.consensus.unwrap_or_default(),
            gossip: self.gossip.as_deref(),
            nodes,
            params: &self.params,
            switches: self.switches,
            twins: self.twins,
        };
        let test = options.test()?;
        Ok(if self.quick { test.with_budget(EVENT_BUDGET) } else { test })
    }

    fn jobs(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        self.jobs.map_or_else(cores, usize::from)
    }
}

pub(super) fn run(shell: Shell, args: &SwarmArgs) -> Result<Exit, CommandError> {
    let tests = args.tests()?;
    let test_of = move |seed: u64| tests[(seed % tests.len() as u64) as usize];
    let seeds = args.first_seed..args.first_seed + args.seeds;
    if !args.params.is_empty() {
        for seed in seeds.clone().take(CHECKED_SEEDS_MAX) {
            scenario_of(test_of(seed), seed)?;
        }
    }
    let start = Instant::now();
    let mut next_line_after = FIRST_LINE_AFTER;
    let bar = shell.bar(args.seeds);
    let mut report = SwarmReport::new(args.overlay, args.first_seed);
    let on_run = |run: SeedRun| {
        report.add(&run);
        if !run.report.verdict.is_pass() && !shell.json {
            bar.suspend(|| shell.print(&(run.failure(COMMIT) + &protocols::options())));
        }
        bar.inc(1);
        let elapsed = start.elapsed();
        if bar.is_hidden() && !shell.json && elapsed >= next_line_after {
            write_remark("progress", &report.progress(args.seeds, elapsed));
            next_line_after = elapsed + elapsed.min(LINE_INTERVAL_MAX);
        }
    };
    let run_seed = move |seed: u64| test_of(seed).run_seed(seed);
    workers::map(simulation_threads(args.jobs()), seeds, run_seed, on_run);
    bar.finish_and_clear();
    report.interrupted = report.runs < args.seeds;
    report.wall_seconds = start.elapsed().as_secs_f64();
    report.seeds_per_second = report.runs as f64 / report.wall_seconds.max(1e-9);
    shell.result(&report, || report.text(shell));
    Ok(match (report.failures.is_empty(), report.interrupted) {
        (false, _) => Exit::Check,
        (true, true) => Exit::Interrupted,
        (true, false) => Exit::Ok,
    })
}

/// `--param` is checked against this many seeds before any runs.
const CHECKED_SEEDS_MAX: usize = 200;
/// Without a terminal, lines take the place of the progress bar, at intervals that double.
const FIRST_LINE_AFTER: Duration = Duration::from_secs(5);
const LINE_INTERVAL_MAX: Duration = Duration::from_secs(60);

impl SwarmReport {
    fn new(overlay: Option<OverlayKind>, from: u64) -> Self {
        Self {
            commit: COMMIT,
            overlay: overlay.map(OverlayKind::scenario_name),
            from,
            chains: overlay.is_none().then(ChainTotals::default),
            ..Self::default()
        }
    }

    fn add(&mut self, run: &SeedRun) {
        *self.verdicts.entry(run.verdict()).or_default() += 1;
        self.runs += 1;
        self.slowest.update(run.seed, run.wall);
        if let Some(chains) = &mut self.chains {
            chains.add(run);
        }
        if !run.report.verdict.is_pass() {
            let moment = || Moment { step: run.report.step, time: run.report.at.to_string() };
            self.failures.push(Failure {
                seed: run.seed,
                moment: self.chains.is_some().then(moment),
                reason: run.verdict_with_reason(),
                replay: run.test.replay_command(run.seed) + &protocols::options(),
            });
        }
    }

    fn progress(&self, seeds: u64, elapsed: Duration) -> String {
        let took = format_duration(elapsed);
        format!("{} of {seeds} seeds in {took}, {} failed", self.runs, self.failures.len())
    }

    fn text(&self, shell: Shell) -> String {
        let mut table = shell.table(&["VERDICT", "#SEEDS"]);
        for (verdict, count) in &self.verdicts {
            table.add_row([verdict.clone(), count.to_string()]);
        }
        let took = format_duration(Duration::from_secs_f64(self.wall_seconds));
        let slowest = format_duration(self.slowest.wall);
        let mut lines = vec![format!(
            "{}\n\n{}{} in {took}, {:.2} per second, the slowest (seed {}) in {slowest}",
            render(&table),
            if self.interrupted { "interrupted after " } else { "" },
            synod_text::counted(self.runs, "seed"),
            self.seeds_per_second,
            self.slowest.seed,
        )];
        lines.extend(self.chains.iter().flat_map(ChainTotals::lines));
        lines.join("\n")
    }
}

impl ChainTotals {
    fn add(&mut self, run: &SeedRun) {
        self.events += run.report.events;
        self.blocks += run.report.blocks;
        self.payments += run.report.payments;
        self.forged_refused += run.report.refused;
        for (name, count) in &run.report.met {
            *self.runs_with.entry(name).or_default() += u64::from(*count > 0);
        }
        self.cut_short.extend(run.is_cut_short().then_some(run.seed));
    }

    fn lines(&self) -> [String; 2] {
        let formatted = |count: u64| format_count(count as f64);
        let runs_with = self.runs_with.iter().filter(|(_, runs)| **runs > 0);
        let runs_with: Vec<String> =
            runs_with.map(|(name, runs)| format!("{name}: {}", formatted(*runs))).collect();
        [
            format!(
                "{} events, {} blocks, {} transactions, {} forged items refused",
                formatted(self.events),
                formatted(self.blocks),
                formatted(self.payments),
                formatted(self.forged_refused),
            ),
            format!("runs by event: {}", runs_with.join(", ")),
        ]
    }
}

/// The largest value of `--first-seed` and of `--seeds`. Even with both, every seed fits into a
/// signed 64-bit integer, as scenario files have them.
const SEEDS_MAX: u64 = 1 << 62;

#[cfg(test)]
mod tests {
    use synod_scenario::oracle::Verdict;

    use super::*;

    /// The sorted names of the fields of a report with one failure, and of that failure.
    fn fields(overlay: Option<OverlayKind>) -> [String; 2] {
        let test = overlay.map_or(SwarmTest::of_engine(Swarm::default()), SwarmTest::of_overlay);
        let mut run = test.with_budget(1_000).run_seed(1);
        run.report.verdict = Verdict::NoProgress("stuck".to_owned());
        let mut report = SwarmReport::new(overlay, 1);
        report.add(&run);
        let json = serde_json::to_value(&report).expect("a report is valid JSON");
        [&json, &json["failures"][0]].map(|value| {
            let mut names = Vec::from_iter(value.as_object().expect("an object").keys().cloned());
            names.sort();
            names.join(" ")
        })
    }

    #[test]
    fn only_the_report_of_an_engine_has_the_fields_of_chains() {
        let of_engine = "blocks commit cut_short events failures forged_refused from interrupted \
                         payments runs runs_with seeds_per_second slowest verdicts wall_seconds";
        assert_eq!(fields(None), [of_engine, "reason replay seed step time"]);
        let of_overlay = "commit failures from interrupted overlay runs seeds_per_second slowest \
                          verdicts wall_seconds";
        assert_eq!(fields(Some(OverlayKind::Index)), [of_overlay, "reason replay seed"]);
    }
}
