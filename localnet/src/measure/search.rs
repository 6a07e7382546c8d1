//! Measures searches among real nodes that share items. The items and the queries are those that
//! the simulator draws for the same seed.
//!
//! Queries are sent at a constant rate, whether or not earlier ones are answered, and latencies are
//! measured from their due times.

mod churn;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures::future::join_all;
use synod_collections::Collect;
use synod_experiment::search::SearchConfig;
use synod_load::scenario::Clock;
use synod_machine::{MessageCount, PeerId, Time};
use synod_node::api::client::Client;
use synod_node::api::types::{FindAnswer, FindMode, FindQuestion, FindRequest, NewItem};
use synod_scenario::metrics::{ChainMetric, Figures, SearchMetric};
use synod_scenario::overlay::compare::{
    ComparisonConfig, ComparisonSettings, Latency, Mode, Workload, workload,
};

use super::costs::Counters;
use super::figures::{self, Measured};
use super::{Meter, Options, START_LIMIT, metrics};
use crate::description::Overlays;
use crate::error::LocalnetError;
use crate::nodes::network::Network;
use crate::scenario::{Schedule, ScheduleRunner};
use crate::search::overlays::{search_message_kinds, wait_published};
use crate::setup::settings::{NODES_MAX, Settings};

/// Runs the queries of a cell. Its processes end when this function returns or the calling thread
/// ends.
pub(super) async fn measure(
    search: &SearchConfig,
    seed: u64,
    options: &Options<'_>,
) -> Result<Measured, LocalnetError> {
    let (comparison, settings) = search
        .comparison(seed)
        .map_err(|error| LocalnetError::InvalidRequest { message: error.to_string() })?;
    let fields = [
        (search.peers as usize > NODES_MAX, "search.peers", "a network has at most 500 nodes"),
        (
            settings != ComparisonSettings::default(),
            "search",
            "nodes take no settings of overlays, such as timeout, replicas, redundancy or ttl",
        ),
    ];
    let fields = fields.into_iter().filter(|(is_set, ..)| *is_set);
    let fields: Vec<_> = fields.map(|(_, field, reason)| (field.to_owned(), reason)).collect();
    if !fields.is_empty() {
        return Err(LocalnetError::Unreal { fields });
    }
    let mut overlays = Overlays::default();
    overlays.join(comparison.mode);
    let settings = Settings {
        nodes: search.peers as usize,
        hash_rate: 0,
        dht: overlays.dht,
        search: overlays.search,
        ..Settings::default()
    };
    let Options { dir, program, placement, .. } = options;
    let network = Network::prepare(dir, program, placement, |_| settings.clone()).await?.network;
    options.run(network, async |network| run_queries(network, &comparison).await).await
}

const fn find_mode(overlay: Mode) -> FindMode {
    match overlay {
        Mode::Chord => FindMode::Chord,
        Mode::Flood => FindMode::Flood,
        Mode::Index => FindMode::Index,
        Mode::Kademlia => FindMode::KademliaLab,
        Mode::Other(name) => FindMode::Other(name),
        Mode::Superpeer => FindMode::Superpeer,
    }
}

/// Starts the nodes, and lets them share their items until all can be found.
async fn prepare(
    network: &mut Network,
    mode: FindMode,
    workload: &Workload,
) -> Result<Vec<Client>, LocalnetError> {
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
    wait_superpeers(&clients, network.description().overlays_config().round()).await;
    wait_found(mode, &clients, workload).await;
    Ok(clients)
}

async fn run_queries(
    network: &mut Network,
    comparison: &ComparisonConfig,
) -> Result<Measured, LocalnetError> {
    let mode = find_mode(comparison.mode);
    let churn = churn::schedules(comparison);
    let idle_from = Time::ZERO + if churn.is_empty() { Duration::ZERO } else { churn::LEAD };
    let queries_from = idle_from + IDLE_TIME;
    let due = |number: usize| queries_from + Duration::from_secs(1) * number as u32 / RATE;
    let workload =
        &real_workload(comparison, |peer, number| churn::is_up(&churn, peer, due(number)));
    let clients = prepare(network, mode, workload).await?;
    let mut meter = Meter::new(super::Traffic::Overlays);
    total_when_idle(mode, &mut meter, network).await;
    let clock = Clock::new(Time::ZERO);
    let mut runner = ScheduleRunner::new(Schedule::new(Vec::new(), &churn), clock, meter, &[]);
    // The background traffic, which is not caused by queries, in messages and bytes per second.
    runner.advance(network, None, idle_from).await?;
    let first = runner.meter.total(network).await;
    runner.advance(network, None, queries_from).await?;
    let before = runner.meter.total(network).await;
    let idle = total(&before.clone().since(&first).sent, IDLE_TIME.as_secs_f64());
    let started_at = clock.now();
    let (advanced, answers) = tokio::join!(
        runner.advance(network, None, due(workload.asks.len())),
        send_queries(mode, &clients, workload)
    );
    advanced?;
    let counters = total_when_idle(mode, &mut runner.meter, network).await.since(&before);
    let seconds = clock.now().since(started_at).as_secs_f64();
    let ids: Vec<String> =
        network.nodes().values().map(|entry| entry.peer_id.to_string()).collect();
    let successful: Vec<SuccessfulQuery> = workload
        .asks
        .iter()
        .zip(&answers)
        .filter_map(|((_, rank), answer)| successful_query(*rank, answer, workload, &ids))
        .collect();
    // Hash tables use the same messages for maintenance; subtract the background traffic.
    let of_queries = match mode {
        FindMode::Flood | FindMode::Index | FindMode::Other(_) | FindMode::Superpeer => {
            let of_queries = (counters.sent.iter())
                .filter(|(kind, _)| search_message_kinds(mode).contains(&kind.as_str()));
            total(&of_queries.map(|(kind, count)| (kind.clone(), *count)).collect(), 1.0)
        }
        FindMode::Chord | FindMode::Kademlia | FindMode::KademliaLab => {
            let all = total(&counters.sent, 1.0);
            Traffic {
                messages: (all.messages - idle.messages * seconds).max(0.0),
                bytes: (all.bytes - idle.bytes * seconds).max(0.0),
            }
        }
    };
    let is_up = |index: &usize| churn::is_up(&churn, PeerId(*index as u32), queries_from);
    let peers = network.indices().into_iter().filter(is_up).count() as f64;
    let mut figures: Figures = metrics::of_searches().map(|it| (it, Err(ONLY_SIMULATED))).collect();
    set_query_figures(&mut figures, workload.asks.len(), &successful, &of_queries);
    set_superpeer_figures(&mut figures, &leaves_of_superpeers(&clients).await);
    figures.set(SearchMetric::UpkeepMessagesPerPeerSecond, Ok(idle.messages / peers));
    figures.set(SearchMetric::UpkeepBytesPerPeerSecond, Ok(idle.bytes / peers));
    let usage = counters.usage(seconds * peers);
    figures.set(ChainMetric::CpuCoresPerPeer, usage.cores_per_peer());
    figures.set(ChainMetric::CoreWaitShare, usage.core_wait_share());
    figures.set(ChainMetric::MemoryPeak, usage.memory_peak());
    Ok(Measured { figures, log: figures::log_of(&counters) })
}

const ONLY_SIMULATED: &str = "only the simulator has such figures";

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
/// so these two change places. `can_ask` says whether a peer is up for the query with a number.
fn real_workload(
    comparison: &ComparisonConfig,
    can_ask: impl Fn(PeerId, usize) -> bool,
) -> Workload {
    let queries = comparison.queries.saturating_mul(DRAWS_PER_QUERY);
    let Workload { mut holdings, asks: drawn } =
        workload(&ComparisonConfig { queries, ..comparison.clone() });
    holdings.swap(0, 1);
    let mut asks = Vec::new();
    for (peer, rank) in drawn {
        let peer = PeerId(peer.0.max(1));
        if asks.len() < comparison.queries as usize && can_ask(peer, asks.len()) {
            asks.push((peer, rank));
        }
    }
    Workload { holdings, asks }
}

/// The number of leaves of each superpeer that answers.
async fn leaves_of_superpeers(clients: &[Client]) -> Vec<usize> {
    let answers = join_all(clients.iter().map(Client::overlays)).await.into_iter().flatten();
    answers
        .filter_map(|it| it.superpeer)
        .filter(|it| it.superpeer)
        .map(|it| it.leaves.len())
        .collect()
}

/// Waits until the number of superpeers has stopped falling, if there are any. Too many are elected
/// at first.
async fn wait_superpeers(clients: &[Client], round: Duration) {
    let mut fewest = (usize::MAX, Instant::now());
    loop {
        let count = leaves_of_superpeers(clients).await.len();
        if count < fewest.0 {
            fewest = (count, Instant::now());
        }
        if count == 0 || fewest.1.elapsed() > SETTLED_ROUNDS * round {
            return;
        }
        tokio::time::sleep(10 * POLL).await;
    }
}

/// Waits until every query finds its item, at most for [`FOUND_TIMEOUT`]. By then, index servers
/// and superpeers have received the lists of all items.
async fn wait_found(mode: FindMode, clients: &[Client], workload: &Workload) {
    let mut missing =
        workload.asks.iter().map(|(requester, rank)| (*rank, requester.0 as usize)).collect_set();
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
/// node did not answer.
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

/// Returns the query if it was successful: its answer must name a node that shares the item with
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

fn set_query_figures(
    figures: &mut Figures,
    asked: usize,
    successful: &[SuccessfulQuery],
    traffic: &Traffic,
) {
    let per_query = |sum: f64| (asked > 0).then(|| sum / asked as f64).ok_or("no search was made");
    figures.set(SearchMetric::Asked, Ok(asked as f64));
    figures.set(SearchMetric::Success, per_query(successful.len() as f64));
    figures.set(SearchMetric::MessagesPerQuestion, per_query(traffic.messages));
    figures.set(SearchMetric::BytesPerQuestion, per_query(traffic.bytes));
    let mut millis: Vec<f64> = successful.iter().map(|it| it.latency.as_secs_f64() * 1e3).collect();
    millis.sort_unstable_by(f64::total_cmp);
    let latency = Latency::of(&millis).ok_or("no search succeeded");
    let hops: f64 = successful.iter().map(|query| f64::from(query.hops)).sum();
    figures.set(SearchMetric::Hops, latency.map(|_| hops / successful.len() as f64));
    figures.set(SearchMetric::LatencyP50, latency.map(|it| it.p50_ms / 1e3));
    figures.set(SearchMetric::LatencyP95, latency.map(|it| it.p95_ms / 1e3));
    figures.set(SearchMetric::LatencyP99, latency.map(|it| it.p99_ms / 1e3));
}

/// `leaves` has the number of leaves of each superpeer.
fn set_superpeer_figures(figures: &mut Figures, leaves: &[usize]) {
    let most = leaves.iter().max().ok_or("the overlay has no superpeers");
    let count = most.map(|_| leaves.len() as f64);
    let sum = leaves.iter().sum::<usize>() as f64;
    figures.set(SearchMetric::Superpeers, count);
    figures.set(SearchMetric::LeavesMean, count.map(|count| sum / count));
    figures.set(SearchMetric::LeavesMax, most.map(|most| *most as f64));
}

/// What all nodes have done, after the traffic of earlier queries has ended: a flood continues
/// after its first hit.
async fn total_when_idle(mode: FindMode, meter: &mut Meter, network: &Network) -> Counters {
    let search_messages = |counters: &Counters| -> u64 {
        let kinds = search_message_kinds(mode);
        let counts = kinds.iter().filter_map(|kind| counters.sent.get(*kind));
        counts.map(|count| count.messages).sum()
    };
    let started_at = Instant::now();
    let mut last = meter.total(network).await;
    loop {
        tokio::time::sleep(POLL).await;
        let now = meter.total(network).await;
        if search_messages(&now) == search_messages(&last) || started_at.elapsed() > FOUND_TIMEOUT {
            return now;
        }
        last = now;
    }
}

/// The queries that are drawn for each that is sent. Those of nodes that are down are left out.
const DRAWS_PER_QUERY: u32 = 8;
/// Queries per second of all nodes together, low enough that they do not delay each other.
const RATE: u32 = 20;
/// The duration of the measurement of background traffic.
const IDLE_TIME: Duration = Duration::from_secs(10);
/// The maximum time to wait for items to be found, and for the traffic of queries to end.
const FOUND_TIMEOUT: Duration = Duration::from_secs(20);
/// The rounds without a demotion after which superpeers have settled: five of their heartbeats.
const SETTLED_ROUNDS: u32 = 10;
/// The interval between requests while waiting.
const POLL: Duration = Duration::from_millis(100);
