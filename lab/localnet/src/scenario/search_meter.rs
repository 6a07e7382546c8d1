//! Counts the messages of real searches, and computes figures from them with the simulator's
//! formulas.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;
use synod_machine::{MessageCount, Time};
use synod_node::api::types::{OverlaysInfo, TrafficInfo};
use synod_scenario::log::searches::{
    Comparison, Latency, OverlayCounts, SearchResults, Superpeers,
};
use synod_scenario::metrics::{Figures, SearchMetric};

use crate::description::NodeId;
use crate::scenario::metrics_page;
use crate::scenario::running_scenario::RunningScenario;
use crate::scenario::searcher::Searcher;

/// The search figures of one overlay that both backends measure. [`SearchResults`] defines them.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MeasuredSearches {
    /// The name of the overlay.
    pub overlay: &'static str,
    /// The number of searches.
    pub asked: u64,
    /// The number of successful searches.
    pub found: u64,
    /// The mean number of hops of the successful searches.
    pub hops: Option<f64>,
    /// The latency of the successful searches.
    pub latency: Option<Latency>,
    /// The mean number of messages per search.
    pub messages: f64,
    /// The mean number of bytes per search.
    pub bytes: f64,
    /// The mean number of messages per search for cache writes, which `messages` leaves out.
    pub cache_messages: f64,
    /// The superpeers at the end, if this overlay has them.
    pub superpeers: Option<Superpeers>,
}

impl From<SearchResults> for MeasuredSearches {
    fn from(results: SearchResults) -> Self {
        let SearchResults { overlay, asked, found, hops, latency, messages, bytes, .. } = results;
        Self {
            overlay,
            asked,
            found,
            hops,
            latency,
            messages,
            bytes,
            cache_messages: results.cache_messages,
            superpeers: results.superpeers,
        }
    }
}

/// The results of a run's searches.
pub(crate) struct RealSearches {
    pub(crate) by_overlay: Vec<MeasuredSearches>,
    pub(crate) together: Comparison,
}

impl RealSearches {
    /// The results at the meter's last reading, if the run has searches.
    pub(crate) fn of(run: &RunningScenario<'_>) -> Option<Self> {
        let searcher = run.runner.searcher.as_ref()?;
        let meter = run.runner.meter.searches.as_ref()?;
        let modes = run.plan.overlays()?.modes();
        let online = &run.runner.started;
        let peers = run.plan.graph.peer_count();
        let ends: usize = (0..peers).map(|peer| run.plan.graph.neighbours(peer).len()).sum();
        let mut counts = OverlayCounts::default();
        counts.online = online.len() as u32;
        counts.leaves = online.iter().filter_map(|index| *meter.leaves.get(index)?).collect();
        counts.degree = ends as f64 / f64::from(peers);
        for &mode in modes {
            let readings = || meter.by_process.values();
            let searches = readings().filter_map(|it| it.searches.get(mode.node_name()));
            counts.add_searches(mode, sum(searches));
            let writes = readings().filter_map(|it| it.cache_writes.get(mode.node_name()));
            counts.add_cache_writes(mode, sum(writes));
        }
        let after = meter.totals(searcher);
        let before = meter.before.as_ref().unwrap_or(&after);
        // The first searches were already running at the baseline reading, so add their messages
        // back.
        let since = |of: fn(&MessageCount) -> u64| {
            (of(&after.sent) + of(&before.searches)).saturating_sub(of(&before.sent))
        };
        let sent = MessageCount { messages: since(|it| it.messages), bytes: since(|it| it.bytes) };
        let received = NodeId::all().take(peers as usize).map(|index| {
            let of = |totals: &Totals| totals.received.get(&index).copied().unwrap_or(0);
            of(&after).saturating_sub(of(before))
        });
        let online_secs = after.online_time.saturating_sub(before.online_time).as_secs_f64();
        let log = searcher.log();
        let pooled = log.results(modes, &counts);
        Some(Self {
            by_overlay: modes.iter().map(|mode| log.results(&[*mode], &counts).into()).collect(),
            together: Comparison::new(pooled, sent, received.collect(), online_secs),
        })
    }
}

/// Marks the figures that real nodes cannot observe as unavailable, each with the reason.
pub(crate) fn mark_unobserved(figures: &mut Figures) {
    let reason = "a real node does not know what the requests of others are for";
    figures.set(SearchMetric::BusiestPerQuestion, Err(reason));
    figures.set(SearchMetric::PublishMessagesPerCopy, Err(reason));
    for metric in [SearchMetric::FalseAlarms, SearchMetric::SybilTries, SearchMetric::SizeEstimate]
    {
        figures.set(metric, Err("only the simulator has such figures"));
    }
}

/// The overlays' last counters in each process that was read.
#[derive(Debug)]
pub(crate) struct SearchMeter {
    /// The readings, keyed by node index and process id.
    by_process: BTreeMap<(NodeId, u32), Reading>,
    /// The number of leaves of each node; `None` if the node is not a superpeer.
    leaves: BTreeMap<NodeId, Option<u32>>,
    first_search: Option<Time>,
    /// The baseline: the totals at `first_search`, once that time is reached.
    before: Option<Totals>,
}

#[derive(Debug)]
struct Reading {
    /// The messages of the overlays, by kind.
    sent: BTreeMap<String, TrafficInfo>,
    /// The messages of searches, by mode.
    searches: BTreeMap<String, TrafficInfo>,
    /// The cache writes of searches, by mode.
    cache_writes: BTreeMap<String, TrafficInfo>,
    /// The number of all received messages, by kind.
    received: BTreeMap<String, u64>,
}

/// The overlays' messages from the start of the network until one moment.
#[derive(Debug)]
struct Totals {
    sent: MessageCount,
    /// The messages of searches, with their cache writes.
    searches: MessageCount,
    /// The number of messages that each node has received.
    received: BTreeMap<NodeId, u64>,
    online_time: Duration,
}

impl SearchMeter {
    /// Creates a meter. The searches must not have begun.
    pub(crate) fn new(searcher: &Searcher) -> Self {
        let first_search = searcher.log().next_time();
        Self { by_process: BTreeMap::new(), leaves: BTreeMap::new(), first_search, before: None }
    }

    /// When the nodes must be read for [`start`](Self::start); `None` once the meter has started.
    pub(crate) fn start_time(&self) -> Option<Time> {
        self.first_search.filter(|_| self.before.is_none())
    }

    /// Makes the last reading the baseline from which load and maintenance traffic are counted.
    pub(crate) fn start(&mut self, searcher: &Searcher) {
        self.before = Some(self.totals(searcher));
    }

    /// Records the overlay state and the `/metrics` page of a node's process.
    pub(super) fn on_read(&mut self, index: NodeId, pid: u32, overlays: OverlaysInfo, page: &str) {
        let role = overlays.superpeer.filter(|role| role.superpeer);
        self.leaves.insert(index, role.map(|role| role.leaves.len() as u32));
        let reading = Reading {
            sent: overlays.traffic,
            searches: overlays.search_traffic,
            cache_writes: overlays.cache_traffic,
            received: metrics_page::received(page),
        };
        self.by_process.insert((index, pid), reading);
    }

    fn totals(&self, searcher: &Searcher) -> Totals {
        let readings = || self.by_process.values();
        let kinds = BTreeSet::from_iter(readings().flat_map(|reading| reading.sent.keys()));
        let mut received: BTreeMap<NodeId, u64> = BTreeMap::new();
        for ((index, _), reading) in &self.by_process {
            let counts = kinds.iter().filter_map(|kind| reading.received.get(*kind));
            *received.entry(*index).or_default() += counts.sum::<u64>();
        }
        Totals {
            sent: sum(readings().flat_map(|reading| reading.sent.values())),
            searches: sum(
                readings().flat_map(|it| it.searches.values().chain(it.cache_writes.values()))
            ),
            received,
            online_time: searcher.online_time(),
        }
    }
}

fn sum<'a>(parts: impl Iterator<Item = &'a TrafficInfo>) -> MessageCount {
    let mut sum = MessageCount::default();
    parts.for_each(|part| sum.add(part.messages, part.bytes));
    sum
}
