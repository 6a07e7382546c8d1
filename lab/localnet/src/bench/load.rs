//! The throughput of four nodes when `synod load` spreads its transactions over all of them.

use std::path::Path;
use std::time::Duration;

use synod_consensus::PaymentRoute;
use synod_consensus::engine::Makers;
use synod_ledger::{BLOCK_BYTES_MAX, STAKE_BLOCK_TIME_MIN_MS};
use tokio::sync::watch;

use crate::bench::signature_limit::{NODES, SignatureLimit};
use crate::bench::{BenchReport, Figure, with_network};
use crate::description::settings::{Consensus, LedgerSettings, Settings};
use crate::error::LocalnetError;
use crate::folder::wallets::Wallets;
use crate::load::{self, BATCH_MAX, LoadPlan, LoadReport, Targets};
use crate::network::Network;
use crate::query::processes;

/// The share of the capacity at which latency is measured.
const LOAD: f64 = 0.70;
/// The minimum throughput, as a share of the signature limit, for engines with immediate finality.
const FINAL_SHARE_MIN: f64 = 0.06;
/// The minimum share of the signature limit for engines without immediate finality, whose
/// throughput is also limited by their block time.
const PACED_SHARE_MIN: f64 = 0.04;
/// The minimum share of the signature limit if each transaction is sent in its own request.
const SINGLES_SHARE_MIN: f64 = 0.02;
/// The minimum share of its signature limit for a single node.
const LONE_SHARE_MIN: f64 = 0.1;
/// The ceiling of the median latency, in milliseconds. The capacity was measured minutes earlier,
/// so on a machine that has slowed down since, the nodes are close to saturation.
const LATENCY_MS_MAX: f64 = 2_000.0;
/// The ceiling of the resident memory of a node, in megabytes.
const MEGABYTES_MAX: f64 = 600.0;
/// The bytes reserved in a block for its votes.
const CERTIFICATE_BYTES: usize = 16 << 10;

/// Measures an engine's capacity with transactions in batches and one by one, and the memory of its
/// nodes. For an engine with immediate finality, also measures the latency at 70 % of the capacity,
/// and the capacity of a single node. Each load runs on a new network for `duration`.
pub async fn load(
    consensus: Consensus,
    duration: Duration,
    program: &Path,
) -> Result<Vec<BenchReport>, LocalnetError> {
    let settings = settings(consensus);
    let name = consensus.about().name;
    let fee = settings.ledger.fee_min;
    let plan = |rate, batch_max| LoadPlan { batch_max, ..LoadPlan::new(rate, duration, fee) };
    let limit = SignatureLimit::measure();
    let (batches, megabytes) = run(&settings, plan(None, BATCH_MAX), program).await?;
    let (singles, _) = run(&settings, plan(None, 1), program).await?;
    let limit = limit.or_higher();
    let is_final = consensus.about().is_final();
    let share_min = if is_final { FINAL_SHARE_MIN } else { PACED_SHARE_MIN };
    let one_by_one = format!("{name}, one request for each transaction");
    let memory = Figure { value: megabytes, unit: "MB resident", note: name.to_owned() };
    let mut reports = vec![
        limit.report("load", batches.confirmed_rate, share_min, name),
        limit.report("load-singles", singles.confirmed_rate, SINGLES_SHARE_MIN, &one_by_one),
        BenchReport::with_ceiling("load-memory", memory, MEGABYTES_MAX),
    ];
    if is_final {
        let rate = (LOAD * batches.confirmed_rate).max(1.0);
        let (steady, _) = run(&settings, plan(Some(rate), BATCH_MAX), program).await?;
        let latency = steady.confirmation;
        let note = format!("{name}, p50 at {rate:.0} tx/s; p99 {:.0} ms", latency.p99_ms);
        let median = Figure { value: latency.p50_ms, unit: "ms", note };
        reports.push(BenchReport::with_ceiling("load-latency", median, LATENCY_MS_MAX));
    }
    let lone = Settings { nodes: 1, ..settings };
    // Some engines need several validators.
    if is_final && lone.describe().is_ok() {
        let (report, _) = run(&lone, plan(None, BATCH_MAX), program).await?;
        reports.push(limit.report_of_one_node(
            "load-one-node",
            report.confirmed_rate,
            LONE_SHARE_MIN,
            name,
        ));
    }
    Ok(reports)
}

/// Settings with the largest block size, and a block time of one second if the engine allows it.
fn settings(consensus: Consensus) -> Settings {
    let block_time_ms =
        if consensus.makers() == Makers::Stakers { STAKE_BLOCK_TIME_MIN_MS } else { 1_000 };
    Settings {
        nodes: NODES,
        consensus,
        block_time: Duration::from_millis(block_time_ms),
        payments: Some(PaymentRoute::Batches),
        ledger: LedgerSettings {
            block_bytes_max: (BLOCK_BYTES_MAX - CERTIFICATE_BYTES) as u32,
            ..LedgerSettings::default()
        },
        ..Settings::default()
    }
}

/// Runs a load on a new network. Also returns the highest sampled memory use of any node, in
/// megabytes.
async fn run(
    settings: &Settings,
    plan: LoadPlan,
    program: &Path,
) -> Result<(LoadReport, f64), LocalnetError> {
    with_network(settings, program, async |network| {
        let load = send(network, plan, Targets::all(network));
        tokio::pin!(load);
        let mut samples = tokio::time::interval(Duration::from_secs(1));
        let mut bytes_max = 0;
        loop {
            tokio::select! {
                report = &mut load => return Ok((report?, bytes_max as f64 / 1e6)),
                _ = samples.tick() => {
                    let usage = processes::resource_usage(network);
                    bytes_max = usage.iter().map(|it| it.memory_bytes).fold(bytes_max, u64::max);
                }
            }
        }
    })
    .await
}

/// Runs a load that the wallets of the genesis pay for.
pub(super) async fn send(
    network: &Network,
    plan: LoadPlan,
    targets: Targets,
) -> Result<LoadReport, LocalnetError> {
    let wallets = Wallets::of(network.dir());
    let mut payers = Vec::new();
    for wallet in &network.description().chain.wallets {
        payers.extend(wallets.unlock_test(&wallet.name)?);
    }
    // If the benchmark is interrupted, `_running` is dropped, which ends the load's threads.
    let (_running, stop) = watch::channel(false);
    load::run(plan, targets, payers, network.dir(), None, stop, |_| {}).await
}
