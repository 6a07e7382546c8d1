//! Hosts the peers of a simulated search network: shares their items, sends queries, injects faults
//! and records results.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::Duration;

use synod_dht::overlay::{Cost, Failure, QueryId};
use synod_dht::search::flood::Strategy;
use synod_dht::search::{Command, Event, FloodSearch, Hit, Index, Item, Question, Superpeer};
use synod_dht::{Id, Node};
use synod_machine::{Bytes, PeerId, Protocol, Reject, Rng, Time};
use synod_sim::model::{Graph, LinkModel};
use synod_sim::{CutId, Direction, Experiment, NetOf, Setup, UnsyncedWrites, World};

pub use super::search_runs::{
    SearchConfig, SearchFigures, SearchKind, SearchRun, failure, run, run_seed,
};
pub use crate::compat::overlay_search::*;
pub use crate::overlay::OverlayVerdict;
pub use crate::overlay::content::{Content, Zipf};

/// A search protocol.
pub trait SearchProtocol: Protocol<Command = Command<Self::Options>, Event = Event> {
    /// The options of a search.
    type Options: Clone + Debug;

    /// The peers to which this peer forwards queries.
    ///
    /// Every new protocol must implement this method: its default calls the old method `ways`,
    /// whose default calls this one.
    fn next_hops(&self) -> Vec<PeerId> {
        #[expect(deprecated, reason = "implementations of the old method still take effect")]
        self.ways()
    }

    /// The old name of [`next_hops`](Self::next_hops).
    #[deprecated(note = "renamed to `next_hops`")]
    #[doc(hidden)]
    fn ways(&self) -> Vec<PeerId> {
        self.next_hops()
    }

    /// Whether the peer answers queries for others, as a server or superpeer.
    fn serves(&self) -> bool;
}

impl SearchProtocol for FloodSearch {
    type Options = Strategy;

    fn next_hops(&self) -> Vec<PeerId> {
        self.neighbours()
    }

    fn serves(&self) -> bool {
        false
    }
}

impl SearchProtocol for Index {
    type Options = ();

    fn next_hops(&self) -> Vec<PeerId> {
        Vec::new()
    }

    fn serves(&self) -> bool {
        self.is_server()
    }
}

impl SearchProtocol for Superpeer {
    type Options = u8;

    fn next_hops(&self) -> Vec<PeerId> {
        self.superpeers().into_iter().map(|node| node.peer).collect()
    }

    fn serves(&self) -> bool {
        self.is_superpeer()
    }
}

/// A hit that a search reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceivedHit {
    /// The time at which it arrived.
    pub at: Time,
    /// The item's hash.
    pub hash: Bytes<32>,
    /// The peer that has the item.
    pub holder: PeerId,
    /// The number of hops that the query took.
    pub hops: u16,
}

/// A query and its results.
#[derive(Clone, Debug)]
pub struct SearchRecord {
    /// The peer that sent the query.
    pub peer: PeerId,
    /// The question.
    pub question: Question,
    /// The time of the query.
    pub at: Time,
    /// The number of times that the peer had started by then. If the peer crashes, the search never
    /// ends.
    pub life: u32,
    /// The hits, in order of arrival.
    pub hits: Vec<ReceivedHit>,
    /// The time at which the search ended, its cost and its result, once it has ended.
    pub ended: Option<(Time, Cost, Result<u16, Failure>)>,
    /// The number of events that were reported after the end, which must be 0.
    pub surplus: u32,
}

/// An action on the network.
#[derive(Clone, Debug)]
pub enum SearchAction<O> {
    /// A peer sends a query with this question, for this number of hits, with these options.
    Ask(PeerId, Question, u16, O),
    /// A peer crashes and loses unsynced writes.
    Crash(PeerId),
    /// A group of peers is disconnected from the others. If a duration is given, the connections
    /// between the two sides close, and both ends learn of it after that time. Otherwise messages
    /// are lost silently.
    Cut(Vec<PeerId>, Option<Duration>),
    /// All faults end, and peers that are down start.
    Heal,
    /// A peer loses this fraction of the messages that it sends and receives.
    Omit(PeerId, f64),
    /// A peer shares another item.
    Share(PeerId, Item),
    /// A peer starts.
    Start(PeerId),
    /// A peer stops sharing an item.
    Unshare(PeerId, Bytes<32>),
}

/// The hosts of all peers. `F` creates a peer's parameters.
pub struct SearchExperiment<M: SearchProtocol, F> {
    seed: u64,
    make_params: F,
    /// By peer: the items that it shares, by hash.
    shared: Vec<BTreeMap<Bytes<32>, Item>>,
    /// By peer: the hashes of all items that it has ever shared.
    ever_shared: Vec<Vec<Bytes<32>>>,
    start_counts: Vec<u32>,
    records: Vec<SearchRecord>,
    rejects: BTreeMap<Reject, u64>,
    violations: Vec<String>,
    cuts: Vec<CutId>,
    protocol: std::marker::PhantomData<M>,
}

/// The node of a peer in the run of a seed. Its id is random, as the hash of a key is.
pub fn node(seed: u64, peer: PeerId) -> Node {
    Node { id: Id::random(&mut Rng::new(seed, u64::from(peer.0), "node")), peer }
}

/// Creates a simulation in which all peers start at time zero. `shared` lists the items of each
/// peer.
pub fn world<M: SearchProtocol, F: FnMut(Node) -> M::Params>(
    seed: u64,
    graph: Graph,
    links: LinkModel,
    codec: bool,
    shared: Vec<Vec<Item>>,
    make_params: F,
) -> World<SearchExperiment<M, F>> {
    let by_hash = |items: Vec<Item>| items.into_iter().map(|item| (item.hash, item)).collect();
    let shared: Vec<BTreeMap<Bytes<32>, Item>> = shared.into_iter().map(by_hash).collect();
    let experiment = SearchExperiment {
        seed,
        make_params,
        ever_shared: shared.iter().map(|items| items.keys().copied().collect()).collect(),
        start_counts: vec![0; shared.len()],
        shared,
        records: Vec::new(),
        rejects: BTreeMap::new(),
        violations: Vec::new(),
        cuts: Vec::new(),
        protocol: std::marker::PhantomData,
    };
    let setup = Setup { seed, graph, links, disk_sync: Duration::ZERO, codec };
    let mut world = World::new(setup, experiment);
    for peer in world.net().peers() {
        world.net_mut().start(Time::ZERO, peer);
    }
    world
}

impl<M: SearchProtocol, F: FnMut(Node) -> M::Params> SearchExperiment<M, F> {
    /// All searches, in the order of their queries.
    pub fn searches(&self) -> &[SearchRecord] {
        &self.records
    }

    /// The number of rejected messages by reason.
    pub const fn rejects(&self) -> &BTreeMap<Reject, u64> {
        &self.rejects
    }

    /// Violations that were noticed during the run.
    pub fn faults(&self) -> &[String] {
        &self.violations
    }

    /// The items that a peer shares.
    pub fn shared(&self, peer: PeerId) -> impl Iterator<Item = &Item> {
        self.shared[peer.0 as usize].values()
    }

    /// The number of times that a peer has started.
    pub fn start_count(&self, peer: PeerId) -> u32 {
        self.start_counts[peer.0 as usize]
    }

    fn search(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        question: Question,
        hits_max: u16,
        options: M::Options,
    ) {
        if !net.is_up(peer) {
            return;
        }
        let query = QueryId(self.records.len() as u64);
        let at = net.now();
        let life = self.start_count(peer);
        let record = SearchRecord {
            peer,
            question: question.clone(),
            at,
            life,
            hits: vec![],
            ended: None,
            surplus: 0,
        };
        self.records.push(record);
        net.command(at, peer, Command::Find { query, question, wanted: hits_max, options });
    }

    fn heal(&mut self, net: &mut NetOf<Self>) {
        self.cuts.clear();
        net.heal_all();
        for peer in net.peers() {
            net.omit(peer, 0.0, 0.0);
            net.start(net.now(), peer);
        }
    }

    /// Records a hit. It must name a peer that shares the item, or has shared it earlier.
    fn on_hit(&mut self, now: Time, peer: PeerId, query: QueryId, hit: &Hit, hops: u16) {
        let holder = hit.holder.peer;
        let hash = hit.item.hash;
        if self.ever_shared.get(holder.0 as usize).is_none_or(|hashes| !hashes.contains(&hash)) {
            self.violations.push(format!(
                "{peer:?} received a hit for {hash:?} at {holder:?}, which never shared it"
            ));
        }
        if hit.holder != node(self.seed, holder) {
            self.violations.push(format!(
                "{peer:?} received a hit whose holder has a wrong node id: {:?}",
                hit.holder
            ));
        }
        let record = &mut self.records[query.0 as usize];
        record.surplus += u32::from(record.ended.is_some());
        record.hits.push(ReceivedHit { at: now, hash, holder, hops });
    }
}

impl<M: SearchProtocol, F: FnMut(Node) -> M::Params> Experiment for SearchExperiment<M, F> {
    type Protocol = M;
    type Alarm = SearchAction<M::Options>;

    fn params(&mut self, _: &NetOf<Self>, peer: PeerId) -> M::Params {
        (self.make_params)(node(self.seed, peer))
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, action: SearchAction<M::Options>) {
        let now = net.now();
        match action {
            SearchAction::Ask(peer, question, hits_max, options) => {
                self.search(net, peer, question, hits_max, options)
            }
            SearchAction::Crash(peer) => net.crash(peer, UnsyncedWrites::Lost),
            SearchAction::Cut(group, notice) => {
                self.cuts.push(net.cut(&group, Direction::Both, notice))
            }
            SearchAction::Heal => self.heal(net),
            SearchAction::Omit(peer, share) => net.omit(peer, share, share),
            SearchAction::Share(peer, item) => {
                self.shared[peer.0 as usize].insert(item.hash, item.clone());
                self.ever_shared[peer.0 as usize].push(item.hash);
                net.command(now, peer, Command::Share(item));
            }
            SearchAction::Start(peer) => net.start(now, peer),
            SearchAction::Unshare(peer, hash) => {
                self.shared[peer.0 as usize].remove(&hash);
                net.command(now, peer, Command::Unshare(hash));
            }
        }
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        match event {
            Event::Ended { query, cost, result } => {
                let record = &mut self.records[query.0 as usize];
                record.surplus += u32::from(record.ended.is_some());
                record.ended.get_or_insert((net.now(), cost, result));
            }
            Event::Hit { query, hit, hops } => self.on_hit(net.now(), peer, query, &hit, hops),
        }
    }

    fn on_reject(&mut self, _: &mut NetOf<Self>, peer: PeerId, by: PeerId, reason: Reject) {
        *self.rejects.entry(reason).or_default() += 1;
        if reason.is_fault() {
            self.violations
                .push(format!("{peer:?} rejected a message of the honest {by:?}: {reason}"));
        }
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        self.start_counts[peer.0 as usize] += 1;
        let items: Vec<Item> = self.shared(peer).cloned().collect();
        for item in items {
            net.command(net.now(), peer, Command::Share(item));
        }
    }
}
