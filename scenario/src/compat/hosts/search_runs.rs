//! The measurements and swarms of searches in their old types. They run scenarios.

use std::fmt;
use std::time::{Duration, Instant};

use synod_dht::search::flood::Strategy;
use synod_machine::Time;
use synod_sim::model::{Churn, Span, Topology};

use crate::overlay::compare::{self, ComparisonConfig, ComparisonSettings};
use crate::overlay::{Overlay, OverlayVerdict};
use crate::swarm::run_scenario;

/// The parameters of a measurement.
#[derive(Clone, Debug)]
pub struct SearchConfig {
    /// The number of copies, of all items together.
    pub copies: usize,
    /// Churn. Without it, all peers stay online.
    pub churn: Option<Churn>,
    /// The exponent of Zipf's law, by which items are drawn for copies and for queries.
    pub exponent: f64,
    /// The fraction of peers that share nothing.
    pub free_riders: f64,
    /// The search protocol.
    pub kind: SearchKind,
    /// The number of peers.
    pub peers: u32,
    /// The number of queries.
    pub queries: u32,
    /// The seed of all random choices.
    pub seed: u64,
    /// The strategy of flooding searches.
    pub strategy: Strategy,
    /// The number of items.
    pub things: usize,
    /// The topology of the links.
    pub topology: Topology,
}

/// The results of a measurement.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct SearchFigures {
    /// The number of queries that were sent. If a peer is offline at the time of its query, the
    /// query is not sent.
    pub asked: u64,
    /// Queries with at least one hit.
    pub found: u64,
    /// Queries that failed.
    pub failed: u64,
    /// Messages delivered during the queries.
    pub delivered: u64,
    /// Of these, the messages of searches: queries, hits, and checks of random walks.
    pub search_messages: u64,
    /// Messages, timers and commands during the queries.
    pub events: u64,
    /// The mean number of hops to the first hit.
    pub hops: f64,
    /// The mean time to the first hit, in milliseconds.
    pub first_ms: f64,
    /// The fraction of all messages that the busiest 1 % of the peers received.
    pub top_share: f64,
    /// The number of superpeers or servers at the end.
    pub superpeers: u64,
    /// A hash of all events. Two runs with equal digests had the same events.
    pub digest: u64,
    /// The wall time of the queries, without the setup.
    pub wall: Duration,
}

impl SearchConfig {
    /// A network like Gnutella: two thirds of the peers are free riders (Adar and Huberman 2000),
    /// and the popularity of items follows Zipf's law with an exponent near 1 (Sripanidkulchai
    /// 2001, "The popularity of Gnutella queries").
    pub fn new(kind: SearchKind, peers: u32, queries: u32, seed: u64) -> Self {
        Self {
            copies: 2 * peers as usize,
            churn: None,
            exponent: 1.0,
            free_riders: 0.66,
            kind,
            peers,
            queries,
            seed,
            strategy: Strategy::flood(ComparisonSettings::default().ttl),
            things: (peers as usize / 10).max(10),
            topology: Topology::RandomRegular { degree: 4 },
        }
    }
}

/// A search protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SearchKind {
    /// Flooding.
    Flood,
    /// An index server.
    Index,
    /// Superpeers.
    Superpeer,
}

impl SearchKind {
    /// All search protocols.
    pub const ALL: [Self; 3] = [Self::Flood, Self::Index, Self::Superpeer];

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        self.overlay().name()
    }

    const fn overlay(self) -> Overlay {
        match self {
            Self::Flood => Overlay::Flood,
            Self::Index => Overlay::Index,
            Self::Superpeer => Overlay::Superpeer,
        }
    }
}

impl fmt::Display for SearchKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The run of one seed.
#[derive(Clone, Debug)]
pub struct SearchRun {
    /// The search protocol.
    pub kind: SearchKind,
    /// The seed.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The result.
    pub verdict: OverlayVerdict,
    /// The number of steps of all peers.
    pub steps: u64,
    /// The virtual time at the end.
    pub at: Time,
    /// A hash of all events. Two runs with equal digests had the same events.
    pub digest: u64,
    /// The number of searches during the faults.
    pub troubled: u64,
    /// The number of searches during the faults that failed.
    pub failed: u64,
    /// The number of searches after all faults had ended.
    pub exams: u64,
    /// The number of hits of the searches after all faults had ended.
    pub hits: u64,
    /// The number of crashes.
    pub crashes: u64,
    /// The number of lost messages.
    pub lost: u64,
}

/// Two lines that describe a failure: the run, and the command that repeats it.
pub fn failure(run: &SearchRun, commit: &str) -> String {
    let SearchRun { kind, seed, verdict, steps, at, .. } = run;
    format!(
        "FAILED scenario=swarm/{kind} seed={seed} commit={commit} step={steps} time={at}: \
         {verdict}\nreplay: synod swarm --overlay {kind} --first-seed {seed} --seeds 1"
    )
}

/// Runs the swarm of a search protocol for a seed.
pub fn run_seed(kind: SearchKind, seed: u64) -> SearchRun {
    let scenario = kind.overlay().scenario(seed);
    let report = run_scenario(&scenario, seed);
    let count = |name| report.met.get(name).copied().unwrap_or(0);
    SearchRun {
        kind,
        seed,
        peers: scenario.peers,
        steps: report.step,
        at: report.at,
        digest: report.digest,
        troubled: count("searches"),
        failed: count("failed searches"),
        exams: count("searches after healing"),
        hits: count("hits after healing"),
        crashes: count("crashes"),
        lost: count("lost messages"),
        verdict: report.verdict.into(),
    }
}

/// The time between two queries in the whole network.
const QUERY_INTERVAL_MS: u64 = 20;
/// The time that remains for results after the last query.
const RESPONSE_TIME_MS: u64 = 60_000;

/// Runs a measurement.
pub fn run(config: &SearchConfig) -> SearchFigures {
    let SearchConfig { copies, free_riders, peers, queries, seed, things, .. } = *config;
    let comparison = ComparisonConfig {
        churn: config.churn.clone(),
        copies: copies.max(things),
        free_riders,
        popularity: config.exponent,
        things,
        ..ComparisonConfig::new(config.kind.overlay(), peers, queries, seed)
    };
    let settings =
        ComparisonSettings { replicas: 1, replace_neighbours: false, ..Default::default() };
    let mut scenario = compare::scenario(&comparison, settings);
    scenario.topology = config.topology.clone();
    let searches = scenario.searches.as_mut().expect("a comparison has searches");
    let until_ms =
        searches.from.nanos() / 1_000_000 + QUERY_INTERVAL_MS * u64::from(queries.max(1));
    searches.until = Some(Span::from_millis(until_ms));
    scenario.stop.time = Span::from_millis(until_ms + RESPONSE_TIME_MS);
    let mut plan = compare::plan(&scenario, config.churn.as_ref(), true);
    for overlays in plan.overlays.iter_mut().filter(|_| config.kind == SearchKind::Flood) {
        overlays.strategy = config.strategy.clone();
        overlays.wiring.ttl = synod_dht::search::flood::TTL_MAX;
    }
    let mut world = compare::prepare(plan, &|| false).expect("nothing stops it");
    let before = world.net().stats().clone();
    let started_at = Instant::now();
    let run = compare::finish(&mut world, &|| false).expect("nothing stops it");
    let host = world.experiment().overlays.as_ref().expect("the plan has overlays");
    let ends = || host.searches.all.iter().filter_map(|search| search.end.as_ref());
    let waited: Duration = ends().filter(|end| end.is_found).map(|end| end.took).sum();
    let results = run.searches;
    let servers = u64::from(config.kind == SearchKind::Index);
    SearchFigures {
        asked: results.asked,
        found: results.found,
        failed: ends().count() as u64 - results.found,
        delivered: world.net().stats().delivered - before.delivered,
        search_messages: (results.messages * results.asked as f64).round() as u64,
        events: world.net().stats().events - before.events,
        hops: results.hops.unwrap_or(0.0),
        first_ms: waited.as_secs_f64() * 1_000.0 / results.found.max(1) as f64,
        top_share: run.figures.load.top_share,
        superpeers: results.superpeers.map_or(servers, |it| it.count.into()),
        digest: run.figures.digest,
        wall: started_at.elapsed(),
    }
}
