//! Throughput and latency of searches in distributed hash tables of twenty nodes on loopback.

use std::path::Path;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use synod_node::api::client::Client;
use synod_node::api::types::{FindMode, FindQuestion, FindRequest, NewItem};
use synod_node::config::DhtKind;

use super::{BenchReport, Figure, with_network};
use crate::error::LocalnetError;
use crate::search::overlays::wait_published;
use crate::setup::settings::Settings;

/// The number of nodes.
const PEERS: usize = 20;
/// The number of shared items. The searches look for each of them in turn.
const ITEMS: usize = 60;
/// The number of searches that all nodes together start per second. A search starts when it is due,
/// whether or not earlier searches were answered.
const RATE: u32 = 240;
/// The floor of the successful searches per second.
const RATE_MIN: f64 = 200.0;
/// The ceiling of the 99th percentile of the latency, in milliseconds. With twenty nodes on two
/// cores, the slowest searches mostly wait for a core.
const P99_MS_MAX: f64 = 1_000.0;
/// The maximum time until every shared item is found.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The interval between two attempts to find an item that was just shared.
const POLL: Duration = Duration::from_millis(100);

/// The rate and the 99th percentile latency of searches in each kind of hash table. Each kind is
/// measured for `duration`.
pub async fn find(duration: Duration, program: &Path) -> Result<Vec<BenchReport>, LocalnetError> {
    let mut reports = Vec::new();
    for table in DhtKind::ALL {
        let settings =
            Settings { nodes: PEERS, hash_rate: 0, dht: vec![table], ..Settings::default() };
        let measured = with_network(&settings, program, async |network| {
            let clients: Vec<Client> =
                network.indices().into_iter().map(|index| network.client(index)).collect();
            measure(table, duration, &clients).await
        });
        reports.extend(measured.await?);
    }
    Ok(reports)
}

async fn measure(
    table: DhtKind,
    duration: Duration,
    clients: &[Client],
) -> Result<[BenchReport; 2], LocalnetError> {
    // Wait for the overlays before sharing items, so that no node has to hand over records to a
    // node that joins later.
    wait_published(clients).await?;
    for item in 0..ITEMS {
        let new = NewItem { name: format!("item {item}"), keywords: String::new() };
        let client = &clients[item % clients.len()];
        client
            .add_item(&new, vec![item as u8; 100])
            .await
            .map_err(|error| LocalnetError::api("a node", error))?;
    }
    wait_published(clients).await?;
    let (mode, names) = match table {
        DhtKind::Chord => (FindMode::Chord, ["find-chord", "find-chord-p99"]),
        DhtKind::Kademlia => (FindMode::Kademlia, ["find-kademlia", "find-kademlia-p99"]),
        DhtKind::KademliaLab => {
            (FindMode::KademliaLab, ["find-kademlia-lab", "find-kademlia-lab-p99"])
        }
    };
    // libp2p's Kademlia does not report when records are published, so check that the items are
    // found.
    wait_found(mode, clients).await?;
    Ok(search(mode, duration, clients).await.reports(names, clients.len()))
}

/// Waits until every item is found.
async fn wait_found(mode: FindMode, clients: &[Client]) -> Result<(), LocalnetError> {
    let started_at = Instant::now();
    for item in 0..ITEMS {
        while !is_found(mode, item, &clients[(item + 1) % clients.len()]).await {
            if started_at.elapsed() > TIMEOUT {
                return Err(LocalnetError::Check {
                    what: format!("item {item} was not found within a minute"),
                });
            }
            tokio::time::sleep(POLL).await;
        }
    }
    Ok(())
}

async fn is_found(mode: FindMode, item: usize, client: &Client) -> bool {
    let question = FindQuestion::Name(format!("item {item}"));
    let request = FindRequest { mode, question, ttl: 0, wanted: None, replicas: None, read: None };
    client.find(&request).await.is_ok_and(|answer| answer.failure.is_none())
}

/// The results of a series of searches.
struct SearchResults {
    found_count: usize,
    not_found_count: usize,
    /// The duration of the whole series.
    elapsed: Duration,
    /// The latency of each search, from when it was due until its answer, in ascending order.
    latencies: Vec<Duration>,
}

async fn search(mode: FindMode, duration: Duration, clients: &[Client]) -> SearchResults {
    let count = (duration.as_secs_f64() * f64::from(RATE)) as usize;
    let started_at = Instant::now();
    let search_once = |search_index: usize| {
        let due = started_at + Duration::from_secs(1) * search_index as u32 / RATE;
        // Vary the distance between the searching node and the node that shares the item. Sometimes
        // they are the same.
        let client = &clients[(search_index * 7 + search_index / ITEMS + 1) % clients.len()];
        async move {
            tokio::time::sleep_until(due.into()).await;
            let is_found = is_found(mode, search_index % ITEMS, client).await;
            (is_found, due.elapsed())
        }
    };
    let mut searches: FuturesUnordered<_> = (0..count).map(search_once).collect();
    let mut latencies = Vec::with_capacity(count);
    let mut found_count = 0;
    while let Some((is_found, latency)) = searches.next().await {
        found_count += usize::from(is_found);
        latencies.push(latency);
    }
    latencies.sort_unstable();
    SearchResults {
        found_count,
        not_found_count: count - found_count,
        elapsed: started_at.elapsed(),
        latencies,
    }
}

impl SearchResults {
    /// Reports the rate and the 99th percentile latency, under these names.
    fn reports(&self, names: [&'static str; 2], peer_count: usize) -> [BenchReport; 2] {
        let quantile_ms = |share: f64| {
            let index = ((self.latencies.len() - 1) as f64 * share) as usize;
            self.latencies[index].as_secs_f64() * 1e3
        };
        let rate = Figure {
            value: self.found_count as f64 / self.elapsed.as_secs_f64(),
            unit: "searches/s",
            note: format!(
                "{peer_count} nodes, {RATE} searches due each second, {} not found",
                self.not_found_count
            ),
        };
        let p99 = Figure {
            value: quantile_ms(0.99),
            unit: "ms",
            note: format!(
                "measured from when each search was due; p50 {:.1} ms, maximum {:.1} ms",
                quantile_ms(0.50),
                quantile_ms(1.0)
            ),
        };
        [
            BenchReport::with_floor(names[0], rate, RATE_MIN),
            BenchReport::with_ceiling(names[1], p99, P99_MS_MAX),
        ]
    }
}
