//! Measures the success and the cost of searches in one network.

use std::time::{Duration, Instant};

use synod_dht::Node;
use synod_dht::search::flood::{self, Strategy};
use synod_dht::search::superpeer::{self, Election, ElectionRule};
use synod_dht::search::{FloodSearch, Index, Item, Question, Superpeer, index};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Churn, ChurnEvent, Distribution, Graph, Links, Span, Topology};

use super::super::kademlia::compile_links;
use super::{Content, SearchAction, SearchKind, SearchProtocol, SearchWorld, Zipf, node, world};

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
            strategy: Strategy::flood(DEFAULT_TTL),
            things: (peers as usize / 10).max(10),
            topology: Topology::RandomRegular { degree: 4 },
        }
    }

    fn graph(&self) -> Graph {
        let mut rng = Rng::new(self.seed, 0, "topology");
        let no_files = |_: &str| unreachable!("no model has a file");
        self.topology.build(self.peers, &mut rng, no_files).expect("the topology is valid")
    }

    fn popularity(&self) -> Zipf {
        Zipf::new(self.things, self.exponent)
    }

    /// The distribution of items.
    pub(in crate::overlay) fn content(&self) -> Content {
        let mut rng = Rng::new(self.seed, 0, "content");
        Content::draw(
            &mut rng,
            self.peers,
            self.things,
            self.copies,
            self.free_riders,
            &self.popularity(),
        )
    }

    pub(in crate::overlay) fn world<M: SearchProtocol>(
        &self,
        content: &Content,
        make_params: impl FnMut(Node) -> M::Params + 'static,
    ) -> SearchWorld<M> {
        let shared: Vec<Vec<Item>> =
            (0..self.peers).map(|peer| content.items_of(peer).cloned().collect()).collect();
        world(
            self.seed,
            self.graph(),
            compile_links(&default_links(), self.seed),
            false,
            shared,
            Box::new(make_params),
        )
    }

    /// A simulation of searches by flooding. `adjust` changes the default parameters, here and in
    /// the next two.
    pub(in crate::overlay) fn flood_world(
        &self,
        content: &Content,
        adjust: impl Fn(flood::Params) -> flood::Params + 'static,
    ) -> SearchWorld<FloodSearch> {
        let seed = self.seed;
        self.world(content, move |own| adjust(flood::Params::new(own, search_rng(seed, own))))
    }

    /// A simulation of searches at an index server, which is peer 0.
    pub(in crate::overlay) fn index_world(
        &self,
        content: &Content,
        adjust: impl Fn(index::Params) -> index::Params + 'static,
    ) -> SearchWorld<Index> {
        let seed = self.seed;
        let servers = vec![node(seed, PeerId(0))];
        self.world(content, move |own| {
            adjust(index::Params::new(own, servers.clone(), search_rng(seed, own)))
        })
    }

    /// A simulation of searches at superpeers, which are elected by capacity.
    pub(in crate::overlay) fn superpeer_world(
        &self,
        content: &Content,
        adjust: impl Fn(superpeer::Params) -> superpeer::Params + 'static,
    ) -> SearchWorld<Superpeer> {
        let seed = self.seed;
        let make_params = move |own: Node| {
            let election = Election::ByCapacity(ElectionRule {
                uptime_min: Duration::ZERO,
                ..ElectionRule::DEFAULT
            });
            let params =
                superpeer::Params::new(own, capacity(seed, own.peer), search_rng(seed, own));
            adjust(superpeer::Params { election, redundancy: 1, ..params })
        };
        self.world(content, make_params)
    }
}

/// The default time to live of queries, in hops: that of Gnutella (Ripeanu, Foster and Iamnitchi
/// 2002).
pub(super) const DEFAULT_TTL: u8 = 7;

/// Links with a mean delay of 50 ms, as between peers on neighbouring continents.
pub(in crate::overlay) fn default_links() -> Links {
    let delay = Distribution::Uniform { least: Span::from_millis(10), most: Span::from_millis(90) };
    Links { delay: Some(delay), ..Links::default() }
}

fn search_rng(seed: u64, own: Node) -> Rng {
    Rng::new(seed, u64::from(own.peer.0), "search")
}

/// Runs a measurement.
pub fn run(config: &SearchConfig) -> SearchFigures {
    let content = config.content();
    match config.kind {
        SearchKind::Flood => run_queries(
            config,
            &content,
            config.flood_world(&content, |params| params),
            &config.strategy,
        ),
        SearchKind::Superpeer => run_queries(
            config,
            &content,
            config.superpeer_world(&content, |params| params),
            &DEFAULT_TTL,
        ),
        SearchKind::Index => {
            run_queries(config, &content, config.index_world(&content, |params| params), &())
        }
    }
}

/// A peer's capacity in kilobytes per second, from a modem to a campus network. The shares are
/// roughly those that Saroiu et al. 2002 measured: 8, 17, 45 and 30 per cent.
pub(super) fn capacity(seed: u64, peer: PeerId) -> u32 {
    match Rng::new(seed, u64::from(peer.0), "capacity").below(100) {
        0..8 => 7,
        8..25 => 16,
        25..70 => 128,
        _ => 1_250,
    }
}

fn run_queries<M: SearchProtocol>(
    config: &SearchConfig,
    content: &Content,
    mut world: SearchWorld<M>,
    options: &M::Options,
) -> SearchFigures {
    let popularity = config.popularity();
    let settled = settled_at(config.kind);
    if let Some(churn) = &config.churn {
        schedule_churn(&mut world, churn, config, settled);
    }
    world.run(settled, u64::MAX);
    let mut rng = Rng::new(config.seed, 0, "questions");
    for index in 0..config.queries {
        let at = settled + QUERY_INTERVAL * index;
        let item = &content.things[popularity.draw(&mut rng)];
        let peer = PeerId(rng.below(u64::from(config.peers)) as u32);
        world.net_mut().alarm(
            at,
            SearchAction::Ask(peer, Question::Name(item.name.clone()), 1, options.clone()),
        );
    }
    let before = Totals::of(&world);
    let started_at = Instant::now();
    world.run(settled + QUERY_INTERVAL * config.queries + Duration::from_secs(60), u64::MAX);
    let wall = started_at.elapsed();
    figures(&world, &before, wall)
}

/// The time between two queries in the whole network.
const QUERY_INTERVAL: Duration = Duration::from_millis(20);

/// The time at which a network is ready for queries: clients are registered and superpeers elected.
pub(in crate::overlay) const fn settled_at(kind: SearchKind) -> Time {
    match kind {
        SearchKind::Flood => Time::from_secs(5),
        SearchKind::Index => Time::from_secs(60),
        SearchKind::Superpeer => Time::from_secs(300),
    }
}

fn schedule_churn<M: SearchProtocol>(
    world: &mut SearchWorld<M>,
    churn: &Churn,
    config: &SearchConfig,
    settled: Time,
) {
    let model = churn.compile().expect("the churn model is valid");
    let end = settled + QUERY_INTERVAL * config.queries;
    // Peer 0 may be the server of an index, so it stays online.
    for peer in world.net().peers().skip(1) {
        let rng = Rng::new(config.seed, u64::from(peer.0), "churn");
        let schedule = model.process(settled - Duration::from_secs(1), rng);
        if !schedule.starts_online() {
            world.net_mut().alarm(settled - Duration::from_secs(1), SearchAction::Crash(peer));
        }
        for (at, event) in schedule.take_while(|(at, _)| *at < end) {
            let action = if event == ChurnEvent::Up {
                SearchAction::Start(peer)
            } else {
                SearchAction::Crash(peer)
            };
            world.net_mut().alarm(at, action);
        }
    }
}

/// Message totals at one time.
struct Totals {
    delivered: u64,
    events: u64,
    search_messages: u64,
    /// By peer: the number of messages that it has received.
    received: Vec<u64>,
}

/// The message kinds of searches. All other kinds are maintenance.
pub(in crate::overlay) const SEARCH_MESSAGE_KINDS: [&str; 9] = [
    "flood_check",
    "flood_checked",
    "flood_hit",
    "flood_query",
    "flood_walk",
    "index_answer",
    "index_ask",
    "super_hit",
    "super_query",
];

impl Totals {
    fn of<M: SearchProtocol>(world: &SearchWorld<M>) -> Self {
        let net = world.net();
        let search_messages = SEARCH_MESSAGE_KINDS
            .iter()
            .map(|kind| net.counters().traffic.of(kind).received.messages)
            .sum();
        let received = net.peers().map(|peer| net.traffic(peer).received.messages).collect();
        Self {
            delivered: net.stats().delivered,
            events: net.stats().events,
            search_messages,
            received,
        }
    }
}

fn figures<M: SearchProtocol>(
    world: &SearchWorld<M>,
    before: &Totals,
    wall: Duration,
) -> SearchFigures {
    let net = world.net();
    let searches = world.experiment().searches();
    let after = Totals::of(world);
    let found: Vec<_> = searches.iter().filter(|record| !record.hits.is_empty()).collect();
    let failed =
        searches.iter().filter(|record| matches!(record.ended, Some((_, _, Err(_))))).count();
    let mean = |of: &dyn Fn(&super::SearchRecord) -> f64| {
        found.iter().map(|record| of(record)).sum::<f64>() / (found.len() as f64).max(1.0)
    };
    let mut received: Vec<u64> =
        after.received.iter().zip(&before.received).map(|(after, before)| after - before).collect();
    received.sort_unstable_by(|a, b| b.cmp(a));
    let top: u64 = received[..received.len().div_ceil(100)].iter().sum();
    let serves = |peer: &PeerId| net.protocol(*peer).is_some_and(SearchProtocol::serves);
    let superpeers = net.peers().filter(serves).count() as u64;
    SearchFigures {
        asked: searches.len() as u64,
        found: found.len() as u64,
        failed: failed as u64,
        delivered: after.delivered - before.delivered,
        search_messages: after.search_messages - before.search_messages,
        events: after.events - before.events,
        hops: mean(&|record| f64::from(record.hits[0].hops)),
        first_ms: mean(&|record| record.hits[0].at.since(record.at).as_secs_f64() * 1_000.0),
        top_share: top as f64 / (received.iter().sum::<u64>() as f64).max(1.0),
        superpeers,
        digest: net.digest(),
        wall,
    }
}
