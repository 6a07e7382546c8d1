//! The memory and processor time of idle peers.

use std::path::Path;
use std::time::{Duration, Instant};

use super::{BenchReport, with_network};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::process::ResourceUsage;
use crate::settings::Settings;

/// The maximum resident memory of a peer, in megabytes.
const MEGABYTES_MAX: f64 = 40.0;
/// The maximum processor time of a peer, as a share of one core.
const CORE_SHARE_MAX: f64 = 0.01;
/// The time after which the peers have connected and finished their first lookups.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// Measures an idle network of five peers for `duration`. Reports the highest memory use and the
/// highest processor time of a single peer.
pub async fn idle(duration: Duration, program: &Path) -> Result<[BenchReport; 2], LocalnetError> {
    let settings = Settings { hash_rate: 0, ..Settings::default() };
    with_network(&settings, program, async |network| {
        tokio::time::sleep(SETTLE_TIME).await;
        measure(network, duration).await
    })
    .await
}

async fn measure(network: &Network, duration: Duration) -> Result<[BenchReport; 2], LocalnetError> {
    let before = network.resource_usage();
    let started_at = Instant::now();
    tokio::time::sleep(duration).await;
    let elapsed_secs = started_at.elapsed().as_secs_f64();
    let after = network.resource_usage();
    if after.len() < before.len() {
        return Err(LocalnetError::Check {
            what: "a peer stopped during the measurement".to_owned(),
        });
    }
    let core_share = |(before, after): (&ResourceUsage, &ResourceUsage)| {
        (after.cpu_seconds - before.cpu_seconds) / elapsed_secs
    };
    let core_share_max = before.iter().zip(&after).map(core_share).fold(0.0, f64::max);
    let megabytes_max =
        after.iter().map(|usage| usage.memory_bytes as f64 / 1e6).fold(0.0, f64::max);
    let note =
        format!("the highest of {} peers without mining, over {elapsed_secs:.0} s", after.len());
    let report = |name, value, unit, reference| BenchReport {
        name,
        value,
        unit,
        reference,
        reference_name: "the promised bound",
        ratio: value / reference,
        promised: 1.0,
        at_most: true,
        note: note.clone(),
    };
    Ok([
        report("idle-memory", megabytes_max, "MB resident", MEGABYTES_MAX),
        report("idle-cpu", core_share_max, "cores", CORE_SHARE_MAX),
    ])
}
