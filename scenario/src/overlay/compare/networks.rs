//! The networks of a comparison behind one interface: searches, Chord rings and Kademlia networks.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::content_routing::search_key;
use synod_dht::overlay::{Entry, Id, QueryId};
use synod_dht::search::Question;
use synod_dht::{Chord, Kademlia, Node};
use synod_machine::{MessageCount, PeerId, Protocol, Time, wire};
use synod_sim::Net;

use super::super::chord::{RequestResult as ChordResult, Ring, RingConfig};
use super::super::kademlia::{Network, NetworkConfig, RequestResult, compile_links};
use super::super::purpose::{QUERY_KIND, Tagged};
use super::super::search::{
    self, SEARCH_MESSAGE_KINDS, SearchAction, SearchProtocol, SearchWorld, default_links,
    settled_at,
};
use super::rewiring::Rewiring;
use super::script::{Query, Script, ScriptEvent};
use super::{ComparisonConfig, ComparisonSettings};

/// A peer's copy of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StoredCopy {
    /// The peer that has it.
    pub(super) holder: PeerId,
    /// The item's rank.
    pub(super) item: usize,
}

/// A holder that was reported to a querying peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReportedHolder {
    /// When the querying peer received the report.
    pub(super) at: Time,
    pub(super) holder: PeerId,
    /// The hops of the query, as [`ComparisonFigures::hops`](super::ComparisonFigures::hops) counts
    /// them.
    pub(super) hops: u32,
}

/// A network of a comparison.
pub(super) trait ComparedNetwork {
    /// Whether holders store entries before the queries.
    const STORES_ENTRIES: bool = true;

    fn net(&self) -> &Net<impl Protocol, impl Sized>;
    fn run(&mut self, until: Time);
    /// Tells the holder of a copy to store its entry now.
    fn store(&mut self, copy: StoredCopy, script: &Script);
    /// Applies an event of the script at the time `at`. The network must have run until then.
    fn apply(&mut self, at: Time, event: ScriptEvent, script: &Script);
    /// The reported holders by query, in order of arrival.
    fn reported_holders(&mut self) -> Vec<Vec<ReportedHolder>>;

    /// The kinds of the messages of queries and their results.
    fn query_kinds(&self) -> &'static [&'static str] {
        &[QUERY_KIND]
    }

    /// The messages of these kinds that were sent so far.
    fn sent(&self, kinds: &[&str]) -> MessageCount {
        let mut sum = MessageCount::default();
        let traffic = self
            .net()
            .counters()
            .traffic
            .by_kind()
            .into_iter()
            .filter(|traffic| kinds.contains(&traffic.kind));
        traffic.for_each(|traffic| sum.add(traffic.sent.messages, traffic.sent.bytes));
        sum
    }
}

fn question(script: &Script, item: usize) -> Question {
    Question::Name(script.content.things[item].name.clone())
}

/// The key of an item's provider entries: the hash of its name, as on real peers.
fn key(script: &Script, item: usize) -> Id {
    search_key(&question(script, item))
}

/// The value of a provider entry: the item, as in the hit of a search.
fn value(script: &Script, item: usize) -> Vec<u8> {
    wire::encode(&script.content.things[item])
}

/// Peers by node id, which is also the publisher of their entries.
fn peers_by_id(peers: u32, node: impl Fn(PeerId) -> Node) -> BTreeMap<Id, PeerId> {
    (0..peers).map(PeerId).map(|peer| (node(peer).id, peer)).collect()
}

fn entry_holders(
    at: Time,
    entries: &[Entry],
    hops: u32,
    peers: &BTreeMap<Id, PeerId>,
) -> Vec<ReportedHolder> {
    entries
        .iter()
        .filter_map(|entry| peers.get(&entry.publisher))
        .map(|&holder| ReportedHolder { at, holder, hops })
        .collect()
}

/// A network with a search protocol.
pub(super) struct SearchNetwork<M: SearchProtocol> {
    world: SearchWorld<M>,
    options: M::Options,
    rewiring: Option<Rewiring>,
    pub(super) query_kinds: &'static [&'static str],
}

impl<M: SearchProtocol> SearchNetwork<M> {
    /// Runs the network until it is ready for queries.
    pub(super) fn build(
        world: SearchWorld<M>,
        config: &search::SearchConfig,
        settings: ComparisonSettings,
        options: M::Options,
    ) -> Self {
        let rewiring = settings.replace_neighbours.then(|| Rewiring::new(world.net(), config.seed));
        let mut network = Self { world, options, rewiring, query_kinds: &SEARCH_MESSAGE_KINDS };
        network.run(settled_at(config.kind));
        network
    }
}

impl<M: SearchProtocol> ComparedNetwork for SearchNetwork<M> {
    const STORES_ENTRIES: bool = false;

    fn query_kinds(&self) -> &'static [&'static str] {
        self.query_kinds
    }

    fn net(&self) -> &Net<impl Protocol, impl Sized> {
        self.world.net()
    }

    fn run(&mut self, until: Time) {
        self.world.run(until, u64::MAX);
    }

    fn store(&mut self, _: StoredCopy, _: &Script) {
        unreachable!("searches store no entries");
    }

    fn apply(&mut self, at: Time, event: ScriptEvent, script: &Script) {
        let action = match event {
            // Ask for all hits, because a read from a hash table returns all entries, too.
            ScriptEvent::Query(Query { peer, item, .. }) => {
                SearchAction::Ask(peer, question(script, item), u16::MAX, self.options.clone())
            }
            ScriptEvent::Online(peer) => SearchAction::Start(peer),
            ScriptEvent::Offline(peer) => SearchAction::Crash(peer),
        };
        self.world.net_mut().alarm(at, action);
        self.world.run(at, u64::MAX);
        match (&mut self.rewiring, event) {
            (Some(rewiring), ScriptEvent::Online(peer)) => {
                rewiring.fill(self.world.net_mut(), peer)
            }
            (Some(rewiring), ScriptEvent::Offline(peer)) => {
                rewiring.on_offline(self.world.net_mut(), peer)
            }
            (None, _) | (_, ScriptEvent::Query(_)) => {}
        }
    }

    fn reported_holders(&mut self) -> Vec<Vec<ReportedHolder>> {
        let reported = |hit: &search::ReceivedHit| ReportedHolder {
            at: hit.at,
            holder: hit.holder,
            hops: hit.hops.into(),
        };
        self.world
            .experiment()
            .searches()
            .iter()
            .map(|search| search.hits.iter().map(reported).collect())
            .collect()
    }
}

/// A Chord ring.
pub(super) struct ChordNetwork {
    ring: Ring<Tagged<Chord>>,
    /// By query: when it was sent, and the number of its request.
    requests: Vec<(Time, usize)>,
    peers_by_id: BTreeMap<Id, PeerId>,
}

/// The time in which a node repairs all its fingers. It checks one finger every half minute, and
/// has at most 32: one for each doubling of the ring.
const FINGER_REPAIR_TIME: Duration = Duration::from_secs(32 * 30);

impl ChordNetwork {
    pub(super) fn build(config: &ComparisonConfig, settings: ComparisonSettings) -> Self {
        let mut config =
            RingConfig { links: default_links(), ..RingConfig::new(config.seed, config.peers) };
        config.params.time_out = settings.timeout;
        config.params.replicas = settings.replicas;
        let peers_by_id = peers_by_id(config.peers, |peer| config.node(peer));
        let ring = Ring::build_with_protocol(config, FINGER_REPAIR_TIME);
        Self { ring, requests: Vec::new(), peers_by_id }
    }
}

impl ComparedNetwork for ChordNetwork {
    fn net(&self) -> &Net<impl Protocol, impl Sized> {
        self.ring.net()
    }

    fn run(&mut self, until: Time) {
        self.ring.run_for(until.since(self.net().now()));
    }

    fn store(&mut self, StoredCopy { holder, item }: StoredCopy, script: &Script) {
        let publisher = self.ring.experiment().node(holder).id;
        let entry = Entry { publisher, version: 1, value: value(script, item) };
        self.ring.put_from(holder, key(script, item), entry, script.settings.write_quorum());
    }

    fn apply(&mut self, at: Time, event: ScriptEvent, script: &Script) {
        match event {
            ScriptEvent::Query(Query { peer, item, .. }) => {
                let number =
                    self.ring.get_from(peer, key(script, item), script.settings.read_quorum());
                self.requests.push((at, number));
            }
            ScriptEvent::Online(peer) => self.ring.start(peer, Duration::ZERO),
            ScriptEvent::Offline(peer) => self.ring.crash(peer),
        }
    }

    fn reported_holders(&mut self) -> Vec<Vec<ReportedHolder>> {
        let holders = |&(at, number): &(Time, usize)| {
            let Some(answer) = self.ring.answer(number) else { return Vec::new() };
            let ChordResult::Entries(Ok(entries)) = &answer.what else { return Vec::new() };
            entry_holders(at + answer.took, entries, answer.cost.hops, &self.peers_by_id)
        };
        self.requests.iter().map(holders).collect()
    }
}

/// A Kademlia network.
pub(super) struct KademliaNetwork {
    network: Network<Tagged<Kademlia>>,
    /// By query: the id of its request.
    requests: Vec<QueryId>,
    peers_by_id: BTreeMap<Id, PeerId>,
}

impl KademliaNetwork {
    pub(super) fn build(config: &ComparisonConfig, settings: ComparisonSettings) -> Self {
        let mut network_config = NetworkConfig {
            links: compile_links(&default_links(), config.seed),
            ..NetworkConfig::new(config.seed, config.peers)
        };
        network_config.params.request_time = settings.timeout;
        let mut network = Network::with_protocol(network_config);
        network.run_until_idle();
        let peers_by_id = peers_by_id(config.peers, |peer| network.experiment().node(peer));
        Self { network, requests: Vec::new(), peers_by_id }
    }
}

impl ComparedNetwork for KademliaNetwork {
    fn net(&self) -> &Net<impl Protocol, impl Sized> {
        self.network.net()
    }

    fn run(&mut self, until: Time) {
        self.network.run_for(until.since(self.net().now()));
    }

    fn store(&mut self, StoredCopy { holder, item }: StoredCopy, script: &Script) {
        self.network.put(
            holder,
            key(script, item),
            value(script, item),
            script.settings.write_quorum(),
        );
    }

    fn apply(&mut self, _: Time, event: ScriptEvent, script: &Script) {
        match event {
            ScriptEvent::Query(Query { peer, item, .. }) => {
                let request =
                    self.network.get(peer, key(script, item), script.settings.read_quorum());
                self.requests.push(request);
            }
            ScriptEvent::Online(peer) => {
                let now = self.net().now();
                self.network.net_mut().start(now, peer);
            }
            ScriptEvent::Offline(peer) => self.network.crash(peer),
        }
    }

    fn reported_holders(&mut self) -> Vec<Vec<ReportedHolder>> {
        let completed: BTreeMap<QueryId, _> = self
            .network
            .take_completed()
            .into_iter()
            .map(|request| (request.query, request))
            .collect();
        let holders = |id: &QueryId| {
            let Some(request) = completed.get(id) else { return Vec::new() };
            let RequestResult::Got(Ok(entries)) = &request.answer else { return Vec::new() };
            entry_holders(request.at, entries, request.cost.hops, &self.peers_by_id)
        };
        self.requests.iter().map(holders).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::Mode;
    use super::*;
    use crate::overlay::purpose::STORE_KIND;

    /// Stores all entries and sends all queries. Returns the network and the number of queries.
    fn run_workload<N: ComparedNetwork>(mut network: N, config: &ComparisonConfig) -> (N, u64) {
        let script = Script::draw(config, ComparisonSettings::default());
        for copy in script.copies() {
            network.store(copy, &script);
            network.run(network.net().now() + Duration::from_millis(100));
        }
        network.run(network.net().now() + Duration::from_secs(60));
        assert_eq!(
            network.sent(&[QUERY_KIND]),
            MessageCount::default(),
            "no message may count as a query yet"
        );
        assert!(network.sent(&[STORE_KIND]).messages > 0, "storing entries must send messages");
        for query in &script.queries {
            let now = network.net().now();
            network.apply(now, ScriptEvent::Query(*query), &script);
            network.run(now + Duration::from_secs(2));
        }
        (network, script.queries.len() as u64)
    }

    /// Without timeouts, each request has one response, and Chord itself reports the number of its
    /// requests.
    #[test]
    fn messages_tagged_as_queries_match_the_cost_that_chord_reports() {
        let config = ComparisonConfig::new(Mode::Chord, 64, 100, 1);
        let (network, query_count) =
            run_workload(ChordNetwork::build(&config, ComparisonSettings::default()), &config);
        let mut reported = 0;
        let mut timeouts = 0;
        for (_, number) in &network.requests {
            let cost = network.ring.answer(*number).expect("every query completes").cost;
            reported += u64::from(cost.messages);
            timeouts += cost.timeouts;
        }
        assert_eq!((network.requests.len() as u64, timeouts), (query_count, 0));
        assert_eq!(network.sent(&[QUERY_KIND]).messages, 2 * reported);
    }

    /// The same for Kademlia, where a reader may also store a copy of each entry at one node on the
    /// path. These copies count as messages of the query, but not in the cost.
    #[test]
    fn messages_tagged_as_queries_match_the_cost_that_kademlia_reports_plus_cached_copies() {
        let config = ComparisonConfig {
            popularity: 0.0,
            ..ComparisonConfig::new(Mode::Kademlia, 64, 100, 1)
        };
        let (mut network, query_count) =
            run_workload(KademliaNetwork::build(&config, ComparisonSettings::default()), &config);
        let mut reported = 0;
        let mut entry_count = 0;
        let mut timeouts = 0;
        let tagged = network.sent(&[QUERY_KIND]).messages;
        for request in network.network.take_completed() {
            let RequestResult::Got(Ok(entries)) = &request.answer else { continue };
            reported += u64::from(request.cost.messages);
            timeouts += request.cost.timeouts;
            entry_count += entries.len() as u64;
        }
        assert_eq!((network.requests.len() as u64, timeouts), (query_count, 0));
        assert!(tagged >= 2 * reported, "{tagged} tagged messages, {reported} reported requests");
        assert!(
            tagged <= 2 * (reported + entry_count),
            "{tagged} tagged messages, {reported} reported requests, {entry_count} entries"
        );
    }
}
