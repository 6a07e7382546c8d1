//! Compares all overlays and search protocols under the same workload: the same links, items,
//! copies, queries and churn.
//!
//! A query is for an item by its exact name, from an online peer that does not have the item. Which
//! peers hold the items and which queries they send does not depend on the protocol (`script.rs`),
//! nor do timeouts and the number of replicas (`settings.rs`). Peer 0 stays online, so that others
//! can join through it, and the next peers are the servers of an index. In all runs, these send no
//! queries. Each network is prepared before the queries begin (`networks.rs`): peers join,
//! superpeers are elected, and holders store provider entries in hash tables.

mod networks;
mod rewiring;
mod script;
mod settings;

use std::time::Duration;

use serde::Serialize;
use synod_dht::search::{flood, index, superpeer};
use synod_machine::{MessageCount, PeerId};
use synod_sim::model::{Churn, ModelError};

use self::networks::{ChordNetwork, ComparedNetwork, KademliaNetwork, SearchNetwork, StoredCopy};
use self::script::Script;
use super::purpose::STORE_KIND;
use super::search::{self, SearchKind, SimulatedOverlay};
use crate::config::PEERS_MAX;

pub use self::settings::ComparisonSettings;
pub use super::Overlay as Mode;
pub use crate::compat::overlay_compare::*;

/// The parameters of a comparison run.
#[derive(Clone, Debug)]
pub struct ComparisonConfig {
    /// Churn. Without it, all peers stay online. Peer 0 stays online in any case.
    pub churn: Option<Churn>,
    /// The number of copies of all items. Two copies of one item at the same peer count as one.
    pub copies: usize,
    /// The fraction of peers that share nothing.
    pub free_riders: f64,
    /// The overlay or search protocol.
    pub mode: Mode,
    /// The number of peers.
    pub peers: u32,
    /// The exponent of Zipf's law for the popularity of items, for queries and for copies; 0 is
    /// uniform.
    pub popularity: f64,
    /// The number of queries, spread evenly over [`SPAN`].
    pub queries: u32,
    /// The seed of all random choices.
    pub seed: u64,
    /// The number of different items.
    pub things: usize,
}

/// The duration of the queries and of the measurement. It is an hour, because within that time a
/// Kademlia node refreshes each bucket and republishes each entry (Maymounkov and Mazières 2002,
/// sections 2.3 and 2.5). Only the interval at which a node publishes its own entries again is
/// longer: 22 hours, where the paper has 24.
pub const SPAN: Duration = Duration::from_secs(3_600);
/// The minimum number of peers for a random graph of degree 4.
pub const PEERS_MIN: u32 = 8;
/// The maximum number of queries: thousands in each second of [`SPAN`].
const QUERIES_MAX: u32 = 10_000_000;
/// The maximum number of copies: a hundred at each of the maximum number of peers.
const COPIES_MAX: usize = 100_000_000;

/// The results of a comparison run. They depend only on its parameters.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ComparisonFigures {
    /// The number of queries. None is sent for an item that no other online peer has.
    pub asked: u64,
    /// The number of successful queries. A query is successful if the querying peer learns of a
    /// holder that is online at that moment, from a hit of a search or from the holder's entry in a
    /// hash table, before [`SPAN`] ends.
    pub found: u64,
    /// `found` divided by `asked`, from 0 to 1.
    pub success: f64,
    /// The mean number of hops to the first valid result. For floods and superpeers, this counts
    /// the peers on the result's path, including the one that answered; for an index, it is 1; for
    /// Chord, it counts the nodes up to the key's predecessor; for Kademlia, the nodes contacted
    /// one after the other up to the one that had the entry.
    pub hops: Option<f64>,
    /// The time from a query to its first valid result.
    pub latency: Option<Latency>,
    /// The number of messages per query, including responses. In a hash table, these are the
    /// messages of lookups and reads, and the copies that a reader stores on the path.
    pub messages_per_question: f64,
    /// The encoded bytes of these messages per query, without framing.
    pub bytes_per_question: f64,
    /// The distribution of received messages over the peers.
    pub load: MessageLoad,
    /// All other messages sent in [`SPAN`], per online peer and second: maintenance of tables,
    /// catalogues and connections, including repairs and republication. Floods need none.
    pub upkeep_messages_per_peer_s: f64,
    /// The encoded bytes of this maintenance traffic, per online peer and second.
    pub upkeep_bytes_per_peer_s: f64,
    /// The mean number of messages that it took to store a holder's entry in a hash table before
    /// the queries, with a write quorum of a majority of the replicas. This includes attempts to
    /// store more than [`ENTRIES_MAX`](synod_dht::overlay::ENTRIES_MAX) entries under a key. `None`
    /// for searches, which store no entries.
    pub publish_messages_per_copy: Option<f64>,
    /// A hash of all events. Two runs with equal digests had the same events.
    pub digest: u64,
}

/// Percentiles of the time from a query to its result, in milliseconds (nearest rank).
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Latency {
    /// The median.
    pub p50_ms: f64,
    /// The 95th percentile.
    pub p95_ms: f64,
    /// The 99th percentile.
    pub p99_ms: f64,
}

/// The distribution over all peers, including offline ones, of the messages received in [`SPAN`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct MessageLoad {
    /// The mean number of messages per peer.
    pub mean: f64,
    /// The number of messages at the busiest peer, divided by the mean.
    pub max_over_mean: f64,
    /// The fraction of all messages that the busiest 1 % of the peers received (at least one peer),
    /// from 0 to 1.
    pub top_share: f64,
}

impl ComparisonConfig {
    /// The content of [`search::SearchConfig::new`]: two copies per peer, one item per ten peers,
    /// two thirds free riders, and Zipf's law with exponent 1. There is no churn.
    pub fn new(mode: Mode, peers: u32, queries: u32, seed: u64) -> Self {
        let search::SearchConfig { copies, exponent, free_riders, things, .. } =
            search::SearchConfig::new(SearchKind::Flood, peers, queries, seed);
        Self {
            churn: None,
            copies,
            free_riders,
            mode,
            peers,
            popularity: exponent,
            queries,
            seed,
            things,
        }
    }

    /// Checks the parameters. The error names the first invalid one and the expected values.
    pub fn check(&self) -> Result<(), ModelError> {
        let invalid = |field: &str, expected: &str, got: String| {
            Err(ModelError::Value { field: field.to_owned(), expected: expected.to_owned(), got })
        };
        if self.peers < PEERS_MIN {
            return invalid("peers", "8 or more", self.peers.to_string());
        }
        if self.queries == 0 {
            return invalid("queries", "1 or more", self.queries.to_string());
        }
        for (field, got, max) in [
            ("peers", self.peers as usize, PEERS_MAX as usize),
            ("queries", self.queries as usize, QUERIES_MAX as usize),
            ("copies", self.copies, COPIES_MAX),
        ] {
            if got > max {
                return invalid(field, &format!("at most {max}"), got.to_string());
            }
        }
        if self.things == 0 {
            return invalid("things", "1 or more", self.things.to_string());
        }
        if self.copies < self.things {
            return invalid("copies", "at least as many as things", self.copies.to_string());
        }
        if !(0.0..1.0).contains(&self.free_riders) {
            return invalid(
                "free_riders",
                "a fraction from 0 to below 1",
                self.free_riders.to_string(),
            );
        }
        if !(self.popularity.is_finite() && self.popularity >= 0.0) {
            return invalid("popularity", "an exponent of 0 or more", self.popularity.to_string());
        }
        self.churn.as_ref().map_or(Ok(()), Churn::check)
    }

    /// The same parameters for a search protocol.
    fn search_config(&self, kind: SearchKind) -> search::SearchConfig {
        search::SearchConfig {
            copies: self.copies,
            exponent: self.popularity,
            free_riders: self.free_riders,
            things: self.things,
            ..search::SearchConfig::new(kind, self.peers, self.queries, self.seed)
        }
    }
}

/// Runs a comparison. Panics if the parameters do not pass [`ComparisonConfig::check`].
pub fn measure(config: &ComparisonConfig) -> ComparisonFigures {
    measure_unless(config, || false).expect("nothing stops the comparison")
}

/// Runs a comparison as [`measure`] does. Returns `None` if `is_stopped` returned true before the
/// end.
pub fn measure_unless(
    config: &ComparisonConfig,
    is_stopped: impl Fn() -> bool,
) -> Option<ComparisonFigures> {
    measure_with(config, ComparisonSettings::default(), is_stopped)
}

/// Runs a comparison as [`measure_unless`] does, with these settings, which must pass
/// [`ComparisonSettings::check`].
pub fn measure_with(
    config: &ComparisonConfig,
    settings: ComparisonSettings,
    is_stopped: impl Fn() -> bool,
) -> Option<ComparisonFigures> {
    assert_eq!(
        config.check().and(settings.check(config.peers)),
        Ok(()),
        "the parameters must be valid"
    );
    let script = Script::draw(config, settings);
    let hop_wait = settings.timeout / 2;
    let ttl_max = settings.ttl;
    match config.mode {
        Mode::Chord => run_script(&script, ChordNetwork::build(config, settings), is_stopped),
        Mode::Flood => {
            let search = config.search_config(SearchKind::Flood);
            let world = search.flood_world(&script.content, move |params| flood::Params {
                hop_wait,
                ttl_max,
                ..params
            });
            let network =
                SearchNetwork::build(world, &search, settings, flood::Strategy::flood(ttl_max));
            run_script(&script, network, is_stopped)
        }
        Mode::Index => {
            let search = config.search_config(SearchKind::Index);
            let servers: Vec<_> =
                settings.servers().map(|peer| search::node(config.seed, peer)).collect();
            let adjust = move |params| index::Params {
                answer_wait: settings.timeout,
                servers: servers.clone(),
                ..params
            };
            let network = SearchNetwork::build(
                search.index_world(&script.content, adjust),
                &search,
                settings,
                (),
            );
            run_script(&script, network, is_stopped)
        }
        Mode::Kademlia => run_script(&script, KademliaNetwork::build(config, settings), is_stopped),
        Mode::Other(name) => {
            // It gets as much time to settle as the slowest of the built-in searches.
            let search = config.search_config(SearchKind::Superpeer);
            let overlay = synod_dht::added::find(name).expect("the overlay has been added");
            let world = search.world::<SimulatedOverlay>(
                &script.content,
                SimulatedOverlay::params(overlay, config.seed),
            );
            let mut network = SearchNetwork::build(world, &search, settings, ());
            network.query_kinds = overlay.about().search_messages;
            run_script(&script, network, is_stopped)
        }
        Mode::Superpeer => {
            let search = config.search_config(SearchKind::Superpeer);
            let redundancy = settings.replicas.into();
            let adjust =
                move |params| superpeer::Params { hop_wait, redundancy, ttl_max, ..params };
            let world = search.superpeer_world(&script.content, adjust);
            run_script(&script, SearchNetwork::build(world, &search, settings, ttl_max), is_stopped)
        }
    }
}

/// The items of all peers and the queries, to repeat a comparison on real nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Workload {
    /// By peer: the ranks of its items.
    pub holdings: Vec<Vec<u32>>,
    /// The queries in order: the querying peer and the rank of the item. The querying peer does not
    /// have the item, but another peer has it.
    pub asks: Vec<(PeerId, u32)>,
}

/// The workload of a comparison. The parameters must pass [`ComparisonConfig::check`].
pub fn workload(config: &ComparisonConfig) -> Workload {
    let script = Script::draw(config, ComparisonSettings::default());
    let asks = script.queries.iter().map(|query| (query.peer, query.item as u32)).collect();
    Workload { holdings: script.content.holdings, asks }
}

/// Holders store their entries one after the other within this time …
const PUBLISHING_TIME: Duration = Duration::from_secs(120);
/// … and the last entries have this long to arrive.
const SETTLING_TIME: Duration = Duration::from_secs(60);

/// Publishes entries, runs the script, and computes the results. Returns `None` if `is_stopped`
/// returned true before the end.
fn run_script<N: ComparedNetwork>(
    script: &Script,
    mut network: N,
    is_stopped: impl Fn() -> bool,
) -> Option<ComparisonFigures> {
    let copies: Vec<StoredCopy> = script.copies().collect();
    let publishing_start = network.net().now();
    for (index, copy) in copies.iter().enumerate().filter(|_| N::STORES_ENTRIES) {
        if is_stopped() {
            return None;
        }
        network.run(publishing_start + PUBLISHING_TIME.mul_f64(index as f64 / copies.len() as f64));
        network.store(*copy, script);
    }
    let script_start = publishing_start + PUBLISHING_TIME + SETTLING_TIME;
    let mut events = script.events();
    let queries_start = script_start + script.queries_start;
    let mut run_until = |network: &mut N, until| {
        while let Some((at, event)) = events.next_if(|(at, _)| script_start + *at <= until) {
            if is_stopped() {
                return None;
            }
            network.run(script_start + at);
            network.apply(script_start + at, event, script);
        }
        network.run(until);
        Some(())
    };
    run_until(&mut network, queries_start)?;
    let before = Totals::of(&network);
    let store_traffic = network.sent(&[STORE_KIND]);
    run_until(&mut network, queries_start + SPAN)?;
    let after = Totals::of(&network);

    let first_hits = script.first_hits(script_start, &network.reported_holders());
    let hops: Vec<f64> = first_hits.iter().map(|hit| f64::from(hit.hops)).collect();
    let mut millis: Vec<f64> =
        first_hits.iter().map(|hit| hit.took.as_secs_f64() * 1_000.0).collect();
    millis.sort_unstable_by(f64::total_cmp);
    let asked = script.queries.len() as u64;
    let found = first_hits.len() as u64;
    let per_query = |count: u64| count as f64 / (asked as f64).max(1.0);
    let upkeep =
        difference(difference(after.all, before.all), difference(after.queries, before.queries));
    let online_secs = script.online_time().as_secs_f64();
    Some(ComparisonFigures {
        asked,
        found,
        success: per_query(found),
        hops: (found > 0).then(|| hops.iter().sum::<f64>() / found as f64),
        latency: Latency::of(&millis),
        messages_per_question: per_query(after.queries.messages - before.queries.messages),
        bytes_per_question: per_query(after.queries.bytes - before.queries.bytes),
        load: MessageLoad::of(
            after
                .received
                .iter()
                .zip(&before.received)
                .map(|(after, before)| after - before)
                .collect(),
        ),
        upkeep_messages_per_peer_s: upkeep.messages as f64 / online_secs,
        upkeep_bytes_per_peer_s: upkeep.bytes as f64 / online_secs,
        publish_messages_per_copy: N::STORES_ENTRIES
            .then(|| store_traffic.messages as f64 / copies.len() as f64),
        digest: network.net().digest(),
    })
}

/// Message totals from the start of the network until one moment.
struct Totals {
    /// All sent messages.
    all: MessageCount,
    /// The sent messages that belong to queries.
    queries: MessageCount,
    /// The number of received messages, by peer.
    received: Vec<u64>,
}

impl Totals {
    fn of<N: ComparedNetwork>(network: &N) -> Self {
        let mut all = MessageCount::default();
        for traffic in network.net().counters().traffic.by_kind() {
            all.add(traffic.sent.messages, traffic.sent.bytes);
        }
        let received = network
            .net()
            .peers()
            .map(|peer| network.net().traffic(peer).received.messages)
            .collect();
        Self { all, queries: network.sent(network.query_kinds()), received }
    }
}

const fn difference(total: MessageCount, part: MessageCount) -> MessageCount {
    MessageCount { messages: total.messages - part.messages, bytes: total.bytes - part.bytes }
}

impl Latency {
    /// The percentiles of `millis`, which must be in ascending order. `None` if there are no times.
    fn of(millis: &[f64]) -> Option<Self> {
        let rank = |fraction: f64| (fraction * millis.len() as f64).ceil() as usize;
        let percentile = |fraction| millis.get(rank(fraction).saturating_sub(1)).copied();
        Some(Self {
            p50_ms: percentile(0.5)?,
            p95_ms: percentile(0.95)?,
            p99_ms: percentile(0.99)?,
        })
    }
}

impl MessageLoad {
    /// The distribution of the number of received messages by peer.
    fn of(mut received: Vec<u64>) -> Self {
        received.sort_unstable_by(|a, b| b.cmp(a));
        let all = received.iter().sum::<u64>() as f64;
        if all == 0.0 {
            return Self::default();
        }
        let mean = all / received.len() as f64;
        let top: u64 = received[..received.len().div_ceil(100)].iter().sum();
        Self { mean, max_over_mean: received[0] as f64 / mean, top_share: top as f64 / all }
    }
}

#[cfg(test)]
mod tests;
