//! Throughput and latency of four pBFT validators on loopback, relative to the limit set by
//! signature checks.

use std::path::Path;
use std::time::Duration;

use synod_ledger::Amount;

use crate::bench::signature_limit::{NODES, SignatureLimit};
use crate::bench::{BenchReport, Figure, load, with_network};
use crate::description::NodeId;
use crate::description::settings::{Consensus, LedgerSettings, Settings, WalletSettings};
use crate::error::LocalnetError;
use crate::load::{Latencies, LoadPlan, LoadReport, Targets};
use crate::network::Network;

/// The number of the payer's UTXOs: enough that the load need not split any, which would mean
/// waiting for a block.
const COINS: u32 = 10_000;
const FEE: Amount = Amount(1_000);
/// The maximum number of transactions that are sent but not yet confirmed: 16 full batches. The
/// validators decide up to 16 batches in parallel (`PIPELINE_DEPTH_MAX`), so the primary always has
/// transactions to propose.
const OUTSTANDING_MAX: usize = 16_000;
/// The time before throughput is measured.
const WARM_UP: Duration = Duration::from_secs(2);
/// The share of the maximum throughput at which latency is measured.
const LOAD: f64 = 0.70;
/// The maximum time until the last transactions are confirmed.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The floor of the throughput, as a share of the signature limit.
const LIMIT_SHARE_MIN: f64 = 0.08;
/// The minimum throughput with a silent backup, as a share of the throughput without faults.
const SILENT_SHARE_MIN: f64 = 0.5;
/// The minimum throughput with a slow primary, as a share of the throughput without faults. pBFT
/// does not replace a slow primary, so the view timeout sets the throughput, and the share is
/// smaller on a faster machine.
const SLOW_SHARE_MIN: f64 = 0.03;
/// The ceiling of the median latency, in milliseconds.
const LATENCY_MS_MAX: f64 = 1_000.0;

/// Measures the throughput relative to the limit set by signature checks, the median latency at
/// 70 % of this throughput, and the throughput with a silent backup and with a slow primary. Each
/// measurement takes `duration`.
pub async fn agree(duration: Duration, program: &Path) -> Result<[BenchReport; 4], LocalnetError> {
    let limit_before = SignatureLimit::measure();
    let measuring = async |network: &mut Network| {
        let honest = throughput(network, duration).await?;
        let steady = LoadPlan::new(Some((honest * LOAD).max(1.0)), duration, FEE);
        Ok((honest, send_to_primary(network, steady).await?.confirmation))
    };
    let (honest, latency) = with_network(&settings(), program, measuring).await?;
    let limit = limit_before.or_higher();
    let with_adversary = async |peer: &str, behaviour: &str| {
        let mut settings = settings();
        settings.adversaries.insert(peer.to_owned(), behaviour.to_owned());
        with_network(&settings, program, async |network| throughput(network, duration).await).await
    };
    let silent = with_adversary("peer4", "silent").await?;
    let slow = with_adversary("peer1", "slow").await?;
    let silent_note = "one backup sends no messages";
    let silent =
        compared_with_honest("agree-silent", silent, honest, SILENT_SHARE_MIN, silent_note);
    let slow_note = "the primary delays each proposal by nine tenths of the view timeout";
    let slow = compared_with_honest("agree-slow", slow, honest, SLOW_SHARE_MIN, slow_note);
    let note = "transactions are posted to the primary";
    let throughput = limit.report("agree", honest, LIMIT_SHARE_MIN, note);
    Ok([throughput, latency_report(latency, honest * LOAD), silent, slow])
}

fn latency_report(latency: Latencies, rate: f64) -> BenchReport {
    let median = Figure {
        value: latency.p50_ms,
        unit: "ms",
        note: format!("p50 at {rate:.0} tx/s; p99 {:.0} ms", latency.p99_ms),
    };
    BenchReport::with_ceiling("agree-latency", median, LATENCY_MS_MAX)
}

fn compared_with_honest(
    name: &'static str,
    value: f64,
    honest: f64,
    promised: f64,
    note: &str,
) -> BenchReport {
    BenchReport {
        name,
        value,
        unit: "tx/s",
        reference: honest,
        reference_name: "four honest validators",
        ratio: value / honest,
        promised,
        at_most: false,
        note: note.into(),
    }
}

/// Settings for pBFT with its default parameters. One key signs all transactions, as the signature
/// limit assumes.
fn settings() -> Settings {
    let amount = Amount::from_coins(1_000_000);
    Settings {
        consensus: Consensus::of("pbft"),
        nodes: NODES,
        ledger: LedgerSettings { subsidy: Amount::ZERO, fee_min: FEE, ..LedgerSettings::default() },
        wallets: vec![WalletSettings { name: "owner".into(), amount, coins: COINS, key: None }],
        ..Settings::default()
    }
}

/// The number of confirmed transactions per second at saturation.
async fn throughput(network: &Network, duration: Duration) -> Result<f64, LocalnetError> {
    let plan = LoadPlan {
        backlog_max: Some(OUTSTANDING_MAX),
        warm_up: WARM_UP,
        // Only ratios are reported, and a faulty primary would hold up a loan.
        payers: None,
        ..LoadPlan::new(None, WARM_UP + duration, FEE)
    };
    Ok(send_to_primary(network, plan).await?.confirmed_rate)
}

/// Sends a load to the primary of view 0. Fails unless every transaction sent is confirmed.
async fn send_to_primary(network: &Network, plan: LoadPlan) -> Result<LoadReport, LocalnetError> {
    let plan = LoadPlan { settle: TIMEOUT, ..plan };
    let report = load::send(network, plan, Targets::one(network, NodeId(0))).await?;
    if let Some(code) = report.refused.keys().next() {
        return Err(LocalnetError::Check { what: format!("a transaction was refused: {code}") });
    }
    let sent = report.accepted + report.unknown;
    let confirmed = report.confirmed + report.unknown_confirmed;
    if confirmed < sent {
        let what = format!("only {confirmed} of {sent} transactions were confirmed in time");
        return Err(LocalnetError::Check { what });
    }
    Ok(report)
}
