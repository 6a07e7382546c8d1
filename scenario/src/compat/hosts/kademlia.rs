//! Simulated Kademlia networks, which are built through the protocol.
//!
//! Node ids are uniformly distributed, like hashes of keys. Peers join one after the other through
//! peers that have already joined. While the network is being built, its size doubles at a fixed
//! interval.

use std::borrow::Borrow;
use std::marker::PhantomData;
use std::time::Duration;

use synod_collections::SharedSort;
use synod_dht::kademlia::{Command, Event, Kademlia, Params};
use synod_dht::overlay::{Cost, Entry, Failure, Id, Node, QueryId, Quorum};
use synod_machine::{PeerId, Protocol, Rng, Time};
use synod_sim::model::{Distribution, Graph, LinkModel, Links, Span};
use synod_sim::{Experiment, NetOf, Setup, UnsyncedWrites, World};

pub use super::kademlia_swarm::{
    KademliaReport, NetworkAction, RandomNetwork, generate, run_checked, run_seed,
};
pub use crate::compat::overlay_kademlia::*;

/// The parameters of a network.
#[derive(Clone, Debug)]
pub struct NetworkConfig {
    /// The seed of all random choices.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The links between all peers.
    pub links: LinkModel,
    /// Whether messages are encoded and decoded in transit.
    pub codec: bool,
    /// While the network is being built, its size doubles in ln 2 (about 0.7) times this duration.
    pub growth: Duration,
    /// The parameters of all nodes. The id and the random generator are replaced for each node.
    pub params: Params,
}

impl NetworkConfig {
    /// A network with the paper's parameters and link delays of 50 ms.
    pub fn new(seed: u64, peers: u32) -> Self {
        let links = Links {
            delay: Some(Distribution::constant(Span::from_millis(50))),
            ..Links::default()
        };
        let params =
            Params::new(Node { id: Id::ZERO, peer: PeerId(0) }, Rng::new(seed, 0, "kademlia"));
        Self {
            seed,
            peers,
            links: compile_links(&links, seed),
            codec: false,
            growth: Duration::from_secs(20),
            params,
        }
    }
}

/// Compiles a link model for the run of a seed. Panics if it is invalid or refers to a file.
pub fn compile_links(links: &Links, seed: u64) -> LinkModel {
    links
        .compile(seed, |_| unreachable!("no model refers to a file"))
        .expect("the link model is valid")
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestResult {
    /// The entries under a key.
    Got(Result<Vec<Entry>, Failure>),
    /// The nodes closest to a key.
    Found(Result<Vec<Node>, Failure>),
    /// The number of replicas that stored an entry.
    Stored(Result<u8, Failure>),
}

/// A completed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletedRequest {
    /// The id that [`Network::lookup`], [`Network::get`] or [`Network::put`] returned.
    pub query: QueryId,
    /// The peer that executed the request.
    pub peer: PeerId,
    /// The time at which it began.
    pub since: Time,
    /// The time at which it completed.
    pub at: Time,
    /// The result.
    pub answer: RequestResult,
    /// The cost.
    pub cost: Cost,
}

/// The protocol of a network's nodes: Kademlia, or a wrapper around it with the same commands and
/// events.
pub trait KademliaProtocol:
    Protocol<Params = Params, Command = Command, Event = Event> + Borrow<Kademlia>
{
}

impl<P: Protocol<Params = Params, Command = Command, Event = Event> + Borrow<Kademlia>>
    KademliaProtocol for P
{
}

/// The hosts of all peers: they tell the peers to join, and record the results of requests.
pub struct KademliaExperiment<P = Kademlia> {
    config: NetworkConfig,
    rng: Rng,
    completed: Vec<CompletedRequest>,
    /// By request id, counted from 1: the time at which the request began.
    started: Vec<Time>,
    /// The number of successful joins.
    joins: u64,
    protocol: PhantomData<P>,
}

/// A peer repeats a failed join after this time.
const JOIN_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of peers that a joining peer contacts.
const JOIN_CONTACTS: usize = 3;

impl<P: KademliaProtocol> KademliaExperiment<P> {
    /// The node of a peer.
    pub fn node(&self, peer: PeerId) -> Node {
        Node { id: Id::random(&mut Rng::new(self.config.seed, u64::from(peer.0), "id")), peer }
    }

    /// Tells a peer to join through random peers that have joined. If there are none, the peer
    /// starts a new network, or tries again later if any peer has joined before.
    fn join(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        let mut via = Vec::new();
        // Usually most peers have joined. If only a few have joined, this may find fewer contacts.
        for _ in 0..20 * JOIN_CONTACTS {
            let contact = PeerId(self.rng.below(net.len() as u64) as u32);
            if contact != peer && via.len() < JOIN_CONTACTS && is_joined(net, contact) {
                via.push(self.node(contact));
            }
        }
        if via.is_empty() {
            let is_contact = |other: &PeerId| *other != peer && is_joined(net, *other);
            via.extend(net.peers().find(is_contact).map(|contact| self.node(contact)));
        }
        if via.is_empty() && self.joins > 0 {
            return net.alarm(net.now() + JOIN_RETRY_INTERVAL, peer);
        }
        net.command(net.now(), peer, Command::Join { via });
    }
}

impl<P: KademliaProtocol> Experiment for KademliaExperiment<P> {
    type Protocol = P;
    /// The peer that must try again to join.
    type Alarm = PeerId;

    fn params(&mut self, net: &NetOf<Self>, peer: PeerId) -> Params {
        // A restarted node must not repeat its random numbers.
        let rng =
            Rng::new(self.config.seed, u64::from(peer.0) | net.stats().crashes << 32, "kademlia");
        Params { node: self.node(peer), rng, ..self.config.params.clone() }
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        if net.is_up(peer) && !is_joined(net, peer) {
            self.join(net, peer);
        }
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        let (query, answer, cost) = match event {
            Event::Found { query, result, cost } => (query, RequestResult::Found(result), cost),
            Event::Got { query, result, cost } => (query, RequestResult::Got(result), cost),
            Event::Joined { result: Ok(()), .. } => {
                self.joins += 1;
                return;
            }
            Event::Joined { result: Err(_), .. } => {
                return net.alarm(net.now() + JOIN_RETRY_INTERVAL, peer);
            }
            Event::Stored { query, result, cost } => (query, RequestResult::Stored(result), cost),
        };
        let since = self.started[query.0 as usize - 1];
        self.completed.push(CompletedRequest { query, peer, since, at: net.now(), answer, cost });
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        self.join(net, peer);
    }
}

fn is_joined<P: KademliaProtocol>(net: &NetOf<KademliaExperiment<P>>, peer: PeerId) -> bool {
    net.protocol(peer).is_some_and(|node| node.borrow().is_joined())
}

/// A simulated Kademlia network.
pub struct Network<P: KademliaProtocol = Kademlia> {
    world: World<KademliaExperiment<P>>,
    rng: Rng,
}

impl Network {
    /// A network whose peers have not started yet. Their starts are scheduled.
    pub fn new(config: NetworkConfig) -> Self {
        Self::with_protocol(config)
    }

    /// A network in which all peers have joined and no request is outstanding.
    pub fn build(config: NetworkConfig) -> Self {
        let mut network = Self::new(config);
        network.run_until_idle();
        network
    }
}

impl<P: KademliaProtocol> Network<P> {
    /// [`Network::new`] with any protocol.
    pub fn with_protocol(config: NetworkConfig) -> Self {
        let NetworkConfig { seed, peers, growth, codec, .. } = config;
        let setup = Setup {
            seed,
            graph: Graph::empty(peers),
            links: config.links.clone(),
            disk_sync: Duration::ZERO,
            codec,
        };
        let rng = Rng::new(seed, 0, "joins");
        let experiment = KademliaExperiment {
            config,
            rng,
            completed: vec![],
            started: vec![],
            joins: 0,
            protocol: PhantomData,
        };
        let mut world = World::new(setup, experiment);
        let mut at = Time::ZERO;
        for peer in 0..peers {
            world.net_mut().start(at, PeerId(peer));
            at = at + growth / (peer + 1);
        }
        Self { world, rng: Rng::new(seed, 0, "queries") }
    }

    /// The peers and links.
    pub const fn net(&self) -> &NetOf<KademliaExperiment<P>> {
        self.world.net()
    }

    /// The hosts of all peers.
    pub const fn experiment(&self) -> &KademliaExperiment<P> {
        self.world.experiment()
    }

    /// The peers and links, to inject faults.
    pub const fn net_mut(&mut self) -> &mut NetOf<KademliaExperiment<P>> {
        self.world.net_mut()
    }

    /// The simulation, to record it.
    pub const fn world_mut(&mut self) -> &mut World<KademliaExperiment<P>> {
        &mut self.world
    }

    /// Runs the simulation for a duration.
    pub fn run_for(&mut self, span: Duration) {
        let until = self.net().now() + span;
        self.world.run(until, u64::MAX);
    }

    /// Runs until all peers have started, all online peers have joined, and no request is
    /// outstanding. Returns whether that took at most an hour.
    pub fn run_until_idle(&mut self) -> bool {
        self.run_until(|network| network.is_joined() && network.protocols().all(Kademlia::is_idle))
    }

    /// Runs until all peers have started and all online peers have joined. Returns whether that
    /// took at most an hour.
    pub fn run_until_joined(&mut self) -> bool {
        self.run_until(Self::is_joined)
    }

    fn run_until(&mut self, is_done: impl Fn(&Self) -> bool) -> bool {
        (0..3_600).any(|_| {
            self.run_for(Duration::from_secs(1));
            is_done(self)
        })
    }

    fn is_joined(&self) -> bool {
        let all_started = self.net().stats().starts >= self.net().len() as u64;
        all_started && self.protocols().all(Kademlia::is_joined)
    }

    /// The protocols of all online peers.
    pub fn protocols(&self) -> impl Iterator<Item = &Kademlia> {
        self.net().peers().filter_map(|peer| self.net().protocol(peer)).map(Borrow::borrow)
    }

    /// The nodes of all online peers.
    pub fn live(&self) -> impl Iterator<Item = Node> {
        self.protocols().map(Kademlia::node)
    }

    /// A random online peer that has joined.
    pub fn random_peer(&mut self) -> Option<PeerId> {
        let joined = |peer: &PeerId| is_joined(self.world.net(), *peer);
        let peers = self.world.net().len() as u64;
        let drawn = (0..1_000).map(|_| PeerId(self.rng.below(peers) as u32)).find(joined);
        drawn.or_else(|| self.world.net().peers().find(joined))
    }

    /// A random key.
    pub fn random_key(&mut self) -> Id {
        Id::random(&mut self.rng)
    }

    fn command(&mut self, peer: PeerId, command: impl FnOnce(QueryId) -> Command) -> QueryId {
        let (experiment, net) = self.world.parts_mut();
        experiment.started.push(net.now());
        let query = QueryId(experiment.started.len() as u64);
        net.command(net.now(), peer, command(query));
        query
    }

    /// Tells a peer to look up the nodes closest to a key.
    pub fn lookup(&mut self, peer: PeerId, key: Id) -> QueryId {
        self.command(peer, |query| Command::Lookup { query, key })
    }

    /// Tells a peer to read the entries under a key.
    pub fn get(&mut self, peer: PeerId, key: Id, quorum: Quorum) -> QueryId {
        self.command(peer, |query| Command::Get { query, key, quorum })
    }

    /// Tells a peer to publish an entry.
    pub fn put(&mut self, peer: PeerId, key: Id, value: Vec<u8>, quorum: Quorum) -> QueryId {
        self.command(peer, |query| Command::Put { query, key, value, quorum })
    }

    /// Crashes a peer. Its disk keeps all writes.
    pub fn crash(&mut self, peer: PeerId) {
        self.net_mut().crash(peer, UnsyncedWrites::Kept);
    }

    /// The requests that have completed since the last call.
    pub fn take_completed(&mut self) -> Vec<CompletedRequest> {
        std::mem::take(&mut self.world.parts_mut().0.completed)
    }

    /// Runs `count` lookups of random keys by random peers, and starts one in each `interval`.
    /// Returns the keys and the completed lookups, in order of completion. No other request may be
    /// outstanding.
    pub fn run_lookups(&mut self, count: u32, interval: Duration) -> Vec<(Id, CompletedRequest)> {
        self.take_completed();
        let mut keys = Vec::new();
        let first_query = self.world.experiment().started.len() as u64 + 1;
        for _ in 0..count {
            let (Some(peer), key) = (self.random_peer(), self.random_key()) else { break };
            keys.push(key);
            self.lookup(peer, key);
            self.run_for(interval);
        }
        let mut lookups = self.take_completed();
        for _ in 0..600 {
            if lookups.len() >= keys.len() {
                break;
            }
            self.run_for(Duration::from_secs(1));
            lookups.extend(self.take_completed());
        }
        lookups
            .into_iter()
            .map(|lookup| (keys[(lookup.query.0 - first_query) as usize], lookup))
            .collect()
    }

    /// The `count` online nodes that are closest to a key, computed from the ids of all online
    /// peers.
    pub fn closest_nodes(&self, key: Id, count: usize) -> Vec<Node> {
        let mut nodes: Vec<Node> = self.live().collect();
        let count = count.min(nodes.len());
        if count > 0 && count < nodes.len() {
            nodes.select_nth_unstable_by_key(count - 1, |node| node.id.xor(key));
        }
        nodes.truncate(count);
        nodes.shared_sort_by_key(|node| node.id.xor(key));
        nodes
    }

    /// The number of contacts, including spares, in the routing tables of all online peers
    /// together, and the mean per peer.
    pub fn known_nodes(&self) -> (u64, f64) {
        let contact_count = |peer: &Kademlia| {
            peer.buckets()
                .map(|bucket| bucket.contacts().len() + bucket.spares().len())
                .sum::<usize>()
        };
        let sum: usize = self.protocols().map(contact_count).sum();
        (sum as u64, sum as f64 / self.protocols().count().max(1) as f64)
    }
}
