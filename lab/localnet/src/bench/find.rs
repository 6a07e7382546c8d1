//! Throughput and latency of searches in distributed hash tables of twenty nodes on loopback.

use std::path::Path;
use std::time::Duration;

use synod_dht::OverlayKind;
use synod_load::scenario::Clock;
use synod_machine::Time;
use synod_scenario::log::searches::OverlayCounts;
use synod_scenario::{Scenario, ScenarioPlan};

use crate::bench::{BenchReport, Figure, with_network};
use crate::description::settings::Settings;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::scenario::Searcher;
use crate::search::overlays;

/// The number of nodes.
const PEERS: usize = 20;
/// The number of shared items. Each has one holder, and all are equally popular.
const ITEMS: usize = 60;
/// The number of searches that all nodes together start per second. A search starts when it is due,
/// whether or not earlier searches were answered.
const RATE: u32 = 240;
/// The minimum number of successful searches per second.
const RATE_MIN: f64 = 200.0;
/// The ceiling of the 99th percentile of the latency, in milliseconds. With twenty nodes on two
/// cores, the slowest searches mostly wait for a core.
const P99_MS_MAX: f64 = 1_000.0;
/// The maximum time until every shared item is found.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Each DHT, with the names of its two reports.
const DHTS: [(OverlayKind, [&str; 2]); 3] = [
    (OverlayKind::Chord, ["find-chord", "find-chord-p99"]),
    (OverlayKind::KademliaLibp2p, ["find-kademlia", "find-kademlia-p99"]),
    (OverlayKind::KademliaLab, ["find-kademlia-lab", "find-kademlia-lab-p99"]),
];

/// The rate and the 99th percentile latency of searches in each kind of hash table. Each kind is
/// measured for `duration`.
pub async fn find(duration: Duration, program: &Path) -> Result<Vec<BenchReport>, LocalnetError> {
    let plan = plan(duration)?;
    let mut reports = Vec::new();
    for (table, names) in DHTS {
        let settings =
            Settings { nodes: PEERS, hash_rate: 0, dht: vec![table], ..Settings::default() };
        let measured = with_network(&settings, program, async |network| {
            measure(network, &plan, table, names).await
        });
        reports.extend(measured.await?);
    }
    Ok(reports)
}

/// Plans the items and searches, which are the same for every DHT. The plan runs on a devnet,
/// because scenarios do not support libp2p's Kademlia.
fn plan(duration: Duration) -> Result<ScenarioPlan, LocalnetError> {
    let millis = duration.as_millis().max(1);
    let count = (millis * u128::from(RATE)).div_ceil(1_000);
    let scenario = Scenario::parse(&format!(
        "name = 'find'
        peers = {PEERS}
        topology.kind = 'complete'
        links.delay = '1 ms'
        chain.enabled = false
        overlays = {{ kinds = ['chord'], replicas = 3 }}
        stop.time = '{millis} ms'
        [searches]
        count = {count}
        from = '0 s'
        until = '{millis} ms'
        items = {ITEMS}
        copies = {ITEMS}
        popularity = 0.0
        free-riders = 0.0"
    ));
    scenario.and_then(|it| it.draw_in(1, ".".as_ref())).map_err(|error| {
        let message = format!("`--duration` is too long: {}", error.unplaced());
        LocalnetError::InvalidRequest { message }
    })
}

async fn measure(
    network: &Network,
    plan: &ScenarioPlan,
    table: OverlayKind,
    [rate_name, p99_name]: [&'static str; 2],
) -> Result<[BenchReport; 2], LocalnetError> {
    let not_found = || LocalnetError::Check {
        what: format!("{} does not find the shared items", table.label()),
    };
    overlays::wait_formed(network, TIMEOUT).await;
    let running = network.indices().into_iter().collect();
    let mut searcher = Searcher::new(network, plan, Clock::new(Time::ZERO), &running)
        .expect("the plan has searches");
    tokio::time::timeout(TIMEOUT, searcher.finish()).await.map_err(|_| not_found())??;
    if !overlays::settle_overlays(network, TIMEOUT).await.is_empty() {
        return Err(not_found());
    }
    let clock = Clock::new(Time::ZERO);
    searcher.search(clock, Some(table));
    searcher.finish().await?;
    let elapsed = clock.now().max(plan.stop.time).since(Time::ZERO);
    let results = searcher.log().results(&OverlayKind::SIMULATED, &OverlayCounts::default());
    let latency = searcher.log().latency_of_all().ok_or_else(not_found)?;
    let missed = results.asked - results.found;
    let rate = Figure {
        value: results.found as f64 / elapsed.as_secs_f64(),
        unit: "searches/s",
        note: format!("{PEERS} nodes, {RATE} searches due each second, {missed} not found"),
    };
    let p99 = Figure {
        value: latency.p99_ms,
        unit: "ms",
        note: format!("measured from when each search was due; p50 {:.1} ms", latency.p50_ms),
    };
    Ok([
        BenchReport::with_floor(rate_name, rate, RATE_MIN),
        BenchReport::with_ceiling(p99_name, p99, P99_MS_MAX),
    ])
}
