//! The memory and processor time of idle nodes.

use std::path::Path;
use std::time::{Duration, Instant};

use crate::bench::{BenchReport, Figure, with_network};
use crate::description::settings::Settings;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::process::system::ResourceUsage;
use crate::query::processes;

/// The ceiling of the resident memory of a node, in megabytes.
const MEGABYTES_MAX: f64 = 60.0;
/// The ceiling of the processor time of a node, as a share of one core.
const CORE_SHARE_MAX: f64 = 0.03;
/// The time after which the nodes have connected and finished their first lookups.
const SETTLE_TIME: Duration = Duration::from_secs(10);

/// Measures an idle network of five nodes for `duration`. Reports the highest memory use and the
/// highest processor time of a single node.
pub async fn idle(duration: Duration, program: &Path) -> Result<[BenchReport; 2], LocalnetError> {
    let settings = Settings { hash_rate: 0, ..Settings::default() };
    with_network(&settings, program, async |network| {
        tokio::time::sleep(SETTLE_TIME).await;
        measure(network, duration).await
    })
    .await
}

async fn measure(network: &Network, duration: Duration) -> Result<[BenchReport; 2], LocalnetError> {
    let before = processes::resource_usage(network);
    let started_at = Instant::now();
    tokio::time::sleep(duration).await;
    let elapsed_secs = started_at.elapsed().as_secs_f64();
    let after = processes::resource_usage(network);
    if after.len() < before.len() {
        return Err(LocalnetError::Check {
            what: "a node stopped during the measurement".to_owned(),
        });
    }
    let core_share = |(before, after): (&ResourceUsage, &ResourceUsage)| {
        (after.cpu_seconds - before.cpu_seconds) / elapsed_secs
    };
    let core_share_max = before.iter().zip(&after).map(core_share).fold(0.0, f64::max);
    let megabytes_max =
        after.iter().map(|usage| usage.memory_bytes as f64 / 1e6).fold(0.0, f64::max);
    let note =
        format!("the highest of {} nodes without mining, over {elapsed_secs:.0} s", after.len());
    let memory = Figure { value: megabytes_max, unit: "MB resident", note: note.clone() };
    let processor = Figure { value: core_share_max, unit: "cores", note };
    Ok([
        BenchReport::with_ceiling("idle-memory", memory, MEGABYTES_MAX),
        BenchReport::with_ceiling("idle-cpu", processor, CORE_SHARE_MAX),
    ])
}
