//! `synod bench`: measures parts of the program on this machine, and checks each against a bound
//! that guards against regressions.

use std::path::Path;
use std::time::Duration;

use clap::Subcommand;
use serde_json::json;
use synod_consensus::engine;
use synod_localnet::LocalnetError;
use synod_localnet::bench::{self, BenchReport, SIMULATOR, SyncSize};
use synod_localnet::description::settings::Consensus;
use synod_resources::memory::MemoryBound;

use super::context::{Context, program};
use super::signals::{is_interrupted, unless_interrupted, workers};
use super::{choices, limits};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::shell::{format_number, render};
use crate::units;

/// `synod bench`.
#[derive(Debug, Subcommand)]
pub(super) enum BenchCommand {
    /// Measure the throughput and latency of four pBFT validators, also with a faulty one
    #[command(after_help = "Example:\n  synod bench agree --duration 20s")]
    Agree {
        /// The duration of each measurement: throughput, latency, and throughput with a faulty
        /// validator
        #[arg(long, value_name = "TIME", default_value = "15s")]
        #[arg(value_parser = units::positive_duration)]
        duration: Duration,
    },
    /// Run all benchmarks; takes about an hour
    #[command(after_help = "Example:\n  synod bench all --json > bench.json")]
    All,
    /// Measure how fast full blocks are validated and connected, relative to batch signature checks
    #[command(after_help = "Example:\n  synod bench connect")]
    Connect,
    /// Measure how fast full blocks are decoded
    #[command(after_help = "Example:\n  synod bench decode")]
    Decode,
    /// Measure DHT lookups by Chord and Kademlia among twenty nodes: throughput and latency
    #[command(after_help = "Example:\n  synod bench find --duration 20s")]
    Find {
        /// The duration of each measurement
        #[arg(long, value_name = "TIME", default_value = "10s")]
        #[arg(value_parser = units::positive_duration)]
        duration: Duration,
    },
    /// Measure the miner's hash rate on one core, relative to plain SHA-256 compressions
    #[command(after_help = "Example:\n  synod bench grind --duration 5s")]
    Grind {
        /// The duration of the measurement
        #[arg(long, value_name = "TIME", default_value = "3s")]
        #[arg(value_parser = units::positive_duration)]
        duration: Duration,
    },
    /// Measure the memory and CPU time of idle nodes
    #[command(after_help = "Example:\n  synod bench idle --duration 30s")]
    Idle {
        /// The duration of the measurement
        #[arg(long, value_name = "TIME", default_value = "20s")]
        #[arg(value_parser = units::positive_duration)]
        duration: Duration,
    },
    /// Measure the throughput of four nodes under `synod load`; takes minutes for each engine
    #[command(after_help = "Example:\n  synod bench load --consensus pbft,pow --duration 20s")]
    Load {
        /// The engines to measure [default: all]
        #[arg(long, value_name = "NAMES", value_delimiter = ',')]
        #[arg(value_parser = choices::consensus())]
        consensus: Vec<Consensus>,
        /// The duration of each load: in batches, one transaction at a time, and for the latency
        #[arg(long, value_name = "TIME", default_value = "60s")]
        #[arg(value_parser = units::positive_duration)]
        duration: Duration,
    },
    /// Measure the speed, memory use and scaling of the simulator; takes minutes
    #[command(after_help = "Example:\n  synod bench simulate")]
    Simulate,
    /// Measure how fast a new node synchronises a chain from a peer over loopback
    #[command(after_help = "Example:\n  synod bench sync --empty 900 --full-blocks 100")]
    Sync {
        /// The number of blocks without transactions
        #[arg(long, default_value_t = SyncSize::default().empty, value_name = "N")]
        empty: usize,
        /// The number of full blocks after the empty ones
        #[arg(long, default_value_t = SyncSize::default().full, value_name = "N")]
        full_blocks: usize,
        /// The number of transactions in each full block
        #[arg(long, default_value_t = SyncSize::default().payments, value_name = "N")]
        payments: usize,
    },
}

pub(super) async fn run(context: &Context, command: BenchCommand) -> Result<Exit, CommandError> {
    if let BenchCommand::Sync { empty, full_blocks, payments } = command {
        let size = SyncSize { empty, full: full_blocks, payments };
        limits::check_sync_size(size, MemoryBound::of_process())?;
    }
    let program = program()?;
    let mut reports = Vec::new();
    let interrupted = match measure(command, &program, &mut reports).await {
        Ok(()) => false,
        Err(_) if is_interrupted() => true,
        Err(error) => return Err(error),
    };
    context.shell.result(&json!({ "reports": reports, "interrupted": interrupted }), || {
        match (interrupted, reports.is_empty()) {
            (false, _) => table(context, &reports),
            (true, false) => {
                format!("{}\n\ninterrupted before the others", table(context, &reports))
            }
            (true, true) => "interrupted before the first benchmark ended".to_owned(),
        }
    });
    Ok(match (interrupted, reports.iter().all(BenchReport::is_kept)) {
        (true, _) => Exit::Interrupted,
        (false, false) => Exit::Check,
        (false, true) => Exit::Ok,
    })
}

/// Runs benchmarks, and adds the reports of each to `reports` when it ends.
async fn measure(
    command: BenchCommand,
    program: &Path,
    reports: &mut Vec<BenchReport>,
) -> Result<(), CommandError> {
    match command {
        BenchCommand::All => {
            let SyncSize { empty, full, payments } = SyncSize::default();
            for command in [
                BenchCommand::Grind { duration: GRIND_DURATION },
                BenchCommand::Connect,
                BenchCommand::Decode,
                BenchCommand::Sync { empty, full_blocks: full, payments },
                BenchCommand::Agree { duration: AGREE_DURATION },
                BenchCommand::Load { consensus: Vec::new(), duration: LOAD_DURATION },
                BenchCommand::Find { duration: FIND_DURATION },
                BenchCommand::Idle { duration: IDLE_DURATION },
                BenchCommand::Simulate,
            ] {
                Box::pin(measure(command, program, reports)).await?;
            }
        }
        BenchCommand::Agree { duration } => {
            reports.extend(with_peers(bench::agree(duration, program)).await?);
        }
        BenchCommand::Connect => reports.push(workers::compute(bench::connect)?),
        BenchCommand::Decode => reports.push(workers::compute(bench::decode)?),
        BenchCommand::Find { duration } => {
            reports.extend(with_peers(bench::find(duration, program)).await?);
        }
        BenchCommand::Grind { duration } => {
            reports.push(workers::compute(move || bench::grind(duration))?);
        }
        BenchCommand::Idle { duration } => {
            reports.extend(with_peers(bench::idle(duration, program)).await?);
        }
        BenchCommand::Load { mut consensus, duration } => {
            if consensus.is_empty() {
                consensus.extend(engine::all().filter_map(|it| Consensus::named(it.name).ok()));
            }
            for engine in consensus {
                reports.extend(with_peers(bench::load(engine, duration, program)).await?);
            }
        }
        BenchCommand::Simulate => {
            for benchmark in SIMULATOR {
                reports.extend(workers::compute(benchmark)?);
            }
        }
        BenchCommand::Sync { empty, full_blocks, payments } => {
            let size = SyncSize { empty, full: full_blocks, payments };
            reports.push(with_peers(bench::sync(size, program)).await?);
        }
    }
    Ok(())
}

/// Runs a benchmark with real nodes, which end when it is dropped.
async fn with_peers<T>(
    benchmark: impl Future<Output = Result<T, LocalnetError>>,
) -> Result<T, CommandError> {
    unless_interrupted(async { Ok(benchmark.await?) }).await
}

fn table(context: &Context, reports: &[BenchReport]) -> String {
    let mut table = context.shell.table(&[
        "BENCHMARK",
        "#VALUE",
        "UNIT",
        "#REFERENCE",
        "#RATIO",
        "BOUND",
        "",
        "NOTE",
    ]);
    for report in reports {
        let bound = format!("{} {}", if report.at_most { "<=" } else { ">=" }, report.promised);
        let verdict = if report.is_kept() { "ok" } else { "FAILED" };
        let color =
            if report.is_kept() { comfy_table::Color::Green } else { comfy_table::Color::Red };
        table.add_row(vec![
            report.name.into(),
            format_number(report.value).into(),
            report.unit.into(),
            format_number(report.reference).into(),
            format!("{:.3}", report.ratio).into(),
            bound.into(),
            context.shell.cell(verdict, color),
            report.note.as_str().into(),
        ]);
    }
    render(&table)
}

// The durations in `synod bench all`. They are also the defaults of `--duration`.

/// Long enough for a few hundred batches of transactions.
const AGREE_DURATION: Duration = Duration::from_secs(15);
/// Long enough for some thousand lookups with each DHT.
const FIND_DURATION: Duration = Duration::from_secs(10);
/// Long enough for the CPU to reach a steady clock frequency.
const GRIND_DURATION: Duration = Duration::from_secs(3);
/// Long enough for some dozen blocks of every engine.
const LOAD_DURATION: Duration = Duration::from_secs(60);
/// Long enough to measure the CPU time precisely, which the system counts in ticks of 10 ms.
const IDLE_DURATION: Duration = Duration::from_secs(20);
