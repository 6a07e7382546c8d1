//! Measures searches among real peers that share items. The items and the queries are those that
//! the simulator draws for the same seed.
//!
//! Queries are sent at a constant rate, whether or not earlier ones are answered, and latencies are
//! measured from their due times.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_experiment::search::SearchConfig;
use synod_machine::{MessageCount, PeerId};
use synod_node::api::client::Client;
use synod_node::api::types::{FindAnswer, FindMode, FindQuestion, FindRequest, NewItem};
use synod_node::config::{DhtKind, SearchKind};
use synod_scenario::overlay::compare::{
    ComparisonConfig, ComparisonSettings, Mode, Workload, workload,
};

use super::Options;
use super::experiment::{Measured, cpu_seconds, difference, memory_peak_mean};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::overlays::{search_message_kinds, wait_published};
use crate::settings::{NODES_MAX, Settings};

/// Runs the queries of a cell. Its processes end when this function returns or the calling thread
/// ends.
pub(super) async fn measure(
    search: &SearchConfig,
    seed: u64,
    options: &Options,
) -> Result<Measured, LocalnetError> {
    let refuse = |field: &str, expected: String| {
        Err(LocalnetError::Unreal { field: field.to_owned(), expected })
    };
    if search.churn.is_some() {
        return refuse("search.churn", "none: real peers do not leave".to_owned());
    }
    if search.peers as usize > NODES_MAX {
        return refuse("search.peers", format!("{NODES_MAX} at most"));
    }
    let (comparison, settings) = search
        .comparison(seed)
        .map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() })?;
    if settings != ComparisonSettings::default() {
        return refuse(
            "search",
            "no settings of overlays, such as timeout, replicas, redundancy or ttl".to_owned(),
        );
    }
    let mut settings =
        Settings { nodes: search.peers as usize, hash_rate: 0, ..Settings::default() };
    let mode = choose_overlay(comparison.mode, &mut settings);
    let network = Network::create(&options.dir, &settings, &options.program)?;
    network
        .stop_after(async |network| run_queries(network, mode, &real_workload(&comparison)).await)
        .await
}

/// Lets the peers run this overlay alone, and returns the mode that searches in it. Kademlia is
/// synod's own implementation, as in the simulator.
fn choose_overlay(overlay: Mode, settings: &mut Settings) -> FindMode {
    settings.dht.clear();
    settings.search.clear();
    match overlay {
        Mode::Chord => {
            settings.dht.push(DhtKind::Chord);
            FindMode::Chord
        }
        Mode::Flood => {
            settings.search.push(SearchKind::Flood);
            FindMode::Flood
        }
        Mode::Index => {
            settings.search.push(SearchKind::Index);
            FindMode::Index
        }
        Mode::Kademlia => {
            settings.dht.push(DhtKind::KademliaLab);
            FindMode::KademliaLab
        }
        Mode::Other(name) => {
            settings.search.push(SearchKind::Other(name));
            FindMode::Other(name)
        }
        Mode::Superpeer => {
            settings.search.push(SearchKind::Superpeer);
            FindMode::Superpeer
        }
    }
}

async fn run_queries(
    network: &mut Network,
    mode: FindMode,
    workload: &Workload,
) -> Result<Measured, LocalnetError> {
    network.start_all(true, START_LIMIT, |_| {}).await?;
    let clients: Vec<Client> =
        network.indices().into_iter().map(|index| network.client(index)).collect();
    wait_published(&clients).await?;
    for (client, ranks) in clients.iter().zip(&workload.holdings) {
        for rank in ranks {
            let item = NewItem { name: item_name(*rank), keywords: String::new() };
            let shared = client.add_item(&item, item_name(*rank).into_bytes()).await;
            shared.map_err(|error| LocalnetError::api("a peer", error))?;
        }
    }
    wait_published(&clients).await?;
    wait_superpeers(&clients).await?;
    wait_found(mode, &clients, workload).await;
    // Measure the background traffic, which is not caused by queries, in messages and bytes per
    // second.
    let idle_from = traffic_when_idle(mode, &clients).await?;
    let idle_started_at = Instant::now();
    tokio::time::sleep(IDLE_TIME).await;
    let before = sent(&clients).await?;
    let cpu_before = cpu_seconds(network);
    let idle = total(&difference(&idle_from, &before), idle_started_at.elapsed().as_secs_f64());
    let started_at = Instant::now();
    let answers = send_queries(mode, &clients, workload).await;
    let after = traffic_when_idle(mode, &clients).await?;
    let seconds = started_at.elapsed().as_secs_f64();
    let cpu_seconds = cpu_seconds(network) - cpu_before;
    let ids: Vec<String> = network.peers().iter().map(|entry| entry.peer_id.to_string()).collect();
    let successful: Vec<SuccessfulQuery> = workload
        .asks
        .iter()
        .zip(&answers)
        .filter_map(|((_, rank), answer)| successful_query(*rank, answer, workload, &ids))
        .collect();
    let mut figures = query_figures(&successful, workload.asks.len());
    let traffic = difference(&before, &after);
    // Hash tables use the same messages for maintenance; subtract the background traffic.
    let Traffic { messages, bytes } = match mode {
        FindMode::Flood | FindMode::Index | FindMode::Other(_) | FindMode::Superpeer => {
            let of_queries = traffic
                .iter()
                .filter(|(kind, _)| search_message_kinds(mode).contains(&kind.as_str()));
            total(&of_queries.map(|(kind, count)| (kind.clone(), *count)).collect(), 1.0)
        }
        FindMode::Chord | FindMode::Kademlia | FindMode::KademliaLab => {
            let all = total(&traffic, 1.0);
            Traffic {
                messages: (all.messages - idle.messages * seconds).max(0.0),
                bytes: (all.bytes - idle.bytes * seconds).max(0.0),
            }
        }
    };
    let peers = clients.len() as f64;
    let queries = workload.asks.len().max(1) as f64;
    let peer_seconds = seconds * peers;
    figures.extend([
        ("messages_per_question", messages / queries),
        ("bytes_per_question", bytes / queries),
        ("upkeep_messages_per_peer_second", idle.messages / peers),
        ("upkeep_bytes_per_peer_second", idle.bytes / peers),
        ("cpu_cores_per_peer", cpu_seconds / peer_seconds),
    ]);
    let leaves = leaves_of_superpeers(&clients).await?;
    if let Some(most) = leaves.iter().max() {
        let mean = leaves.iter().sum::<usize>() as f64 / leaves.len() as f64;
        figures.extend([
            ("superpeers", leaves.len() as f64),
            ("leaves_mean", mean),
            ("leaves_max", *most as f64),
        ]);
    }
    figures.extend(memory_peak_mean(network).map(|peak| ("memory_peak", peak)));
    Ok(Measured { figures, sent: traffic, cpu_seconds })
}

/// An amount of traffic, or its rate.
struct Traffic {
    messages: f64,
    bytes: f64,
}

/// The messages and bytes of all kinds together, divided by `seconds`.
fn total(sent: &BTreeMap<String, MessageCount>, seconds: f64) -> Traffic {
    let messages: u64 = sent.values().map(|count| count.messages).sum();
    let bytes: u64 = sent.values().map(|count| count.bytes).sum();
    Traffic { messages: messages as f64 / seconds, bytes: bytes as f64 / seconds }
}

/// The name of the item with this popularity rank.
fn item_name(rank: u32) -> String {
    format!("thing {rank}")
}

fn request(mode: FindMode, rank: u32) -> FindRequest {
    let question = FindQuestion::Name(item_name(rank));
    // The answer of one replica suffices, as in the simulator.
    FindRequest { mode, question, ttl: 0, wanted: None, replicas: None, read: Some(1) }
}

/// The workload of the simulator. Its first index server is peer 1, and that of real nodes peer 0,
/// so these two change places.
fn real_workload(comparison: &ComparisonConfig) -> Workload {
    let mut workload = workload(comparison);
    workload.holdings.swap(0, 1);
    workload.asks.iter_mut().filter(|(peer, _)| peer.0 == 0).for_each(|(peer, _)| peer.0 = 1);
    workload
}

/// The number of leaves of each superpeer.
async fn leaves_of_superpeers(clients: &[Client]) -> Result<Vec<usize>, LocalnetError> {
    let mut leaves = Vec::new();
    for overlays in join_all(clients.iter().map(Client::overlays)).await {
        let overlays = overlays.map_err(|error| LocalnetError::api("a peer", error))?;
        leaves.extend(overlays.superpeer.filter(|it| it.superpeer).map(|it| it.leaves.len()));
    }
    Ok(leaves)
}

/// Waits until the number of superpeers has stopped falling, if there are any. Too many are elected
/// at first.
async fn wait_superpeers(clients: &[Client]) -> Result<(), LocalnetError> {
    let mut fewest = (usize::MAX, Instant::now());
    loop {
        let count = leaves_of_superpeers(clients).await?.len();
        if count < fewest.0 {
            fewest = (count, Instant::now());
        }
        if count == 0 || fewest.1.elapsed() > SETTLED_TIME {
            return Ok(());
        }
        tokio::time::sleep(10 * POLL).await;
    }
}

/// Waits until every query finds its item, at most for [`FOUND_TIMEOUT`]. By then, index servers
/// and superpeers have received the lists of all items.
async fn wait_found(mode: FindMode, clients: &[Client], workload: &Workload) {
    let mut missing: BTreeSet<_> =
        workload.asks.iter().map(|(requester, rank)| (*rank, requester.0 as usize)).collect();
    let started_at = Instant::now();
    while !missing.is_empty() && started_at.elapsed() < FOUND_TIMEOUT {
        let mut still_missing = BTreeSet::new();
        for (rank, requester) in missing {
            if started_at.elapsed() >= FOUND_TIMEOUT {
                return;
            }
            let is_found = clients[requester]
                .find(&request(mode, rank))
                .await
                .is_ok_and(|answer| !answer.hits.is_empty());
            if !is_found {
                still_missing.insert((rank, requester));
            }
        }
        missing = still_missing;
        tokio::time::sleep(POLL).await;
    }
}

/// Sends all queries. Returns each answer with the latency since its due time, or `None` if the
/// peer did not answer.
async fn send_queries(
    mode: FindMode,
    clients: &[Client],
    workload: &Workload,
) -> Vec<Option<(FindAnswer, Duration)>> {
    let started_at = Instant::now();
    let query = |(number, (requester, rank)): (usize, &(PeerId, u32))| {
        let due = started_at + Duration::from_secs(1) * number as u32 / RATE;
        let client = &clients[requester.0 as usize];
        let request = request(mode, *rank);
        async move {
            tokio::time::sleep_until(due.into()).await;
            let answer = client.find(&request).await;
            answer.ok().map(|answer| (answer, due.elapsed()))
        }
    };
    join_all(workload.asks.iter().enumerate().map(query)).await
}

/// A successful query.
struct SuccessfulQuery {
    hops: u32,
    latency: Duration,
}

/// Returns the query if it was successful: its answer must name a peer that shares the item with
/// this rank.
fn successful_query(
    rank: u32,
    answer: &Option<(FindAnswer, Duration)>,
    workload: &Workload,
    ids: &[String],
) -> Option<SuccessfulQuery> {
    let (answer, latency) = answer.as_ref()?;
    let holds = |peer: &String| {
        let index = ids.iter().position(|id| id == peer);
        index.is_some_and(|index| workload.holdings[index].contains(&rank))
    };
    let hit = answer.hits.iter().find(|hit| hit.item.name == item_name(rank) && holds(&hit.holder));
    hit.map(|_| SuccessfulQuery { hops: answer.cost.hops, latency: *latency })
}

fn query_figures(
    successful: &[SuccessfulQuery],
    query_count: usize,
) -> BTreeMap<&'static str, f64> {
    let mut figures = BTreeMap::from([("asked", query_count as f64)]);
    if query_count > 0 {
        figures.insert("success", successful.len() as f64 / query_count as f64);
    }
    if successful.is_empty() {
        return figures;
    }
    let hops: f64 = successful.iter().map(|query| f64::from(query.hops)).sum();
    figures.insert("hops", hops / successful.len() as f64);
    let mut latencies: Vec<f64> =
        successful.iter().map(|query| query.latency.as_secs_f64()).collect();
    latencies.sort_unstable_by(f64::total_cmp);
    for (name, share) in [("latency_p50", 0.50), ("latency_p95", 0.95), ("latency_p99", 0.99)] {
        // The nearest-rank percentile, as in the simulator.
        let rank = (share * latencies.len() as f64).ceil() as usize;
        figures.insert(name, latencies[rank.clamp(1, latencies.len()) - 1]);
    }
    figures
}

/// The overlay messages that all peers have sent, by kind.
async fn sent(clients: &[Client]) -> Result<BTreeMap<String, MessageCount>, LocalnetError> {
    let mut sum: BTreeMap<String, MessageCount> = BTreeMap::new();
    for overlays in join_all(clients.iter().map(Client::overlays)).await {
        let overlays = overlays.map_err(|error| LocalnetError::api("a peer", error))?;
        for (kind, sent) in overlays.traffic {
            let count = sum.entry(kind).or_default();
            count.messages += sent.messages;
            count.bytes += sent.bytes;
        }
    }
    Ok(sum)
}

/// Like [`sent`], after the traffic of earlier queries has ended: a flood continues after its first
/// hit.
async fn traffic_when_idle(
    mode: FindMode,
    clients: &[Client],
) -> Result<BTreeMap<String, MessageCount>, LocalnetError> {
    let search_messages = |sent: &BTreeMap<String, MessageCount>| -> u64 {
        search_message_kinds(mode)
            .iter()
            .filter_map(|kind| sent.get(*kind))
            .map(|count| count.messages)
            .sum()
    };
    let started_at = Instant::now();
    let mut last = sent(clients).await?;
    loop {
        tokio::time::sleep(POLL).await;
        let now = sent(clients).await?;
        if search_messages(&now) == search_messages(&last) || started_at.elapsed() > FOUND_TIMEOUT {
            return Ok(now);
        }
        last = now;
    }
}

/// Queries per second of all peers together, low enough that they do not delay each other.
const RATE: u32 = 20;
/// The duration of the measurement of background traffic.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// The maximum time for all peers to start and connect.
const START_LIMIT: Duration = Duration::from_secs(60);
/// The maximum time to wait for items to be found, and for the traffic of queries to end.
const FOUND_TIMEOUT: Duration = Duration::from_secs(20);
/// The time without a demotion after which superpeers have settled: five of their heartbeats.
const SETTLED_TIME: Duration = Duration::from_secs(10);
/// The interval between requests while waiting.
const POLL: Duration = Duration::from_millis(100);
