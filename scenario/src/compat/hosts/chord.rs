//! Simulated Chord rings. Nodes join through the protocol, and the ring is compared with the sorted
//! list of all online nodes.

use std::borrow::Borrow;
use std::marker::PhantomData;
use std::time::Duration;

use synod_collections::SharedSort;
use synod_dht::chord::{Chord, Command, Event, LookupStyle, Params};
use synod_dht::overlay::{Cost, Entry, Failure, Id, Node, QueryId, Quorum};
use synod_machine::{PeerId, Protocol, Reject, Rng, Time};
use synod_sim::model::{Distribution, Graph, Links, Span};
use synod_sim::{Experiment, NetOf, Setup, UnsyncedWrites, World};

use super::kademlia::compile_links;
pub use crate::compat::overlay_chord::*;
use crate::overlay::Overlay;
pub use crate::overlay::OverlayVerdict;
use crate::swarm::run_scenario;

/// The parameters of a ring.
#[derive(Clone, Debug)]
pub struct RingConfig {
    /// The seed of all random choices.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The time in which the number of nodes doubles while the ring is being built. A node admits
    /// concurrent joiners one after the other, so the number of nodes that can join at a time is
    /// limited by the size of the ring.
    pub doubling: Duration,
    /// The parameters of all nodes. The id and the random generator are replaced for each node.
    pub params: Params,
    /// The links between all peers.
    pub links: Links,
    /// Whether messages are encoded and decoded in transit.
    pub codec: bool,
}

impl RingConfig {
    /// A ring with the papers' parameters and link delays of 50 ms (the mean of SIGCOMM 2001,
    /// section 6.5). Its size doubles every ten seconds while it is being built.
    pub fn new(seed: u64, peers: u32) -> Self {
        let own = Node { id: Id::ZERO, peer: PeerId(0) };
        let delay = Some(Distribution::constant(Span::from_millis(50)));
        Self {
            seed,
            peers,
            doubling: Duration::from_secs(10),
            params: Params::new(own, Rng::new(seed, 0, "none")),
            links: Links { delay, ..Links::default() },
            codec: false,
        }
    }

    /// The node of a peer.
    pub fn node(&self, peer: PeerId) -> Node {
        Node { id: Id::random(&mut Rng::new(self.seed, u64::from(peer.0), "chord id")), peer }
    }
}

/// A completed request.
#[derive(Clone, Debug, PartialEq)]
pub struct CompletedRequest {
    /// The peer that executed the request.
    pub peer: PeerId,
    /// The key.
    pub key: Id,
    /// The result.
    pub what: RequestResult,
    /// The cost.
    pub cost: Cost,
    /// The duration.
    pub took: Duration,
}

/// The result of a request.
#[derive(Clone, Debug, PartialEq)]
pub enum RequestResult {
    /// The entries under the key.
    Entries(Result<Vec<Entry>, Failure>),
    /// The owner of the key.
    Owner(Result<Node, Failure>),
    /// The number of replicas that stored an entry.
    Taken(Result<u8, Failure>),
}

/// An alarm that the experiment sets for itself.
#[derive(Debug)]
pub enum Alarm {
    /// It is time for a peer to try again to join.
    Join(PeerId),
}

/// The protocol of a ring's nodes: Chord, or a wrapper around it with the same commands and events.
pub trait ChordProtocol:
    Protocol<Params = Params, Command = Command, Event = Event> + Borrow<Chord>
{
}

impl<P: Protocol<Params = Params, Command = Command, Event = Event> + Borrow<Chord>> ChordProtocol
    for P
{
}

/// The hosts of all peers: they tell the peers to join, and record the results of requests.
#[derive(Debug)]
pub struct ChordExperiment<P = Chord> {
    config: RingConfig,
    nodes: Vec<Node>,
    /// Peers that have joined a ring and have not crashed since.
    members: Vec<PeerId>,
    /// By peer: whether it is in `members`.
    is_member: Vec<bool>,
    rng: Rng,
    /// By request number.
    requests: Vec<StartedRequest>,
    /// By request number.
    completed: Vec<Option<CompletedRequest>>,
    /// See [`Ring::rejects`].
    rejects: Vec<(PeerId, PeerId, Reject)>,
    protocol: PhantomData<P>,
}

#[derive(Clone, Copy, Debug)]
struct StartedRequest {
    /// The peer that executes the request.
    peer: PeerId,
    key: Id,
    started_at: Time,
}

/// A peer repeats a failed join after this time.
const JOIN_RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// The maximum number of members that a joining peer contacts.
const JOIN_CONTACTS: usize = 3;

impl<P: ChordProtocol> ChordExperiment<P> {
    fn new(config: RingConfig) -> Self {
        let rng = Rng::new(config.seed, 0, "chord crowd");
        let nodes = (0..config.peers).map(|peer| config.node(PeerId(peer))).collect();
        let is_member = vec![false; config.peers as usize];
        Self {
            config,
            nodes,
            members: Vec::new(),
            is_member,
            rng,
            requests: vec![],
            completed: vec![],
            rejects: vec![],
            protocol: PhantomData,
        }
    }

    /// Tells a peer to join through random members. If there are none, the online peer with the
    /// lowest number creates a ring, and the others try again later.
    fn join(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        let contacts: Vec<PeerId> =
            (0..JOIN_CONTACTS).filter_map(|_| self.rng.pick(&self.members).copied()).collect();
        let mut via: Vec<Node> = contacts
            .into_iter()
            .filter(|contact| *contact != peer)
            .map(|contact| self.node(contact))
            .collect();
        via.dedup();
        let no_other_members = self.members.iter().all(|member| *member == peer);
        let creates_ring = no_other_members && (0..peer.0).all(|other| !net.is_up(PeerId(other)));
        if via.is_empty() && !creates_ring {
            return net.alarm(net.now() + JOIN_RETRY_INTERVAL, Alarm::Join(peer));
        }
        net.command(net.now(), peer, Command::Join { via });
    }

    /// The node of a peer.
    pub fn node(&self, peer: PeerId) -> Node {
        self.nodes[peer.0 as usize]
    }

    /// Removes a peer from the members.
    fn remove_member(&mut self, peer: PeerId) {
        if std::mem::take(&mut self.is_member[peer.0 as usize]) {
            self.members.retain(|member| *member != peer);
        }
    }

    fn complete_request(
        &mut self,
        net: &NetOf<Self>,
        peer: PeerId,
        query: QueryId,
        what: RequestResult,
        cost: Cost,
    ) {
        let index = query.0 as usize;
        let StartedRequest { key, started_at, .. } = self.requests[index];
        assert!(self.completed[index].is_none(), "a request must complete only once");
        self.completed[index] =
            Some(CompletedRequest { peer, key, what, cost, took: net.now().since(started_at) });
    }
}

impl<P: ChordProtocol> Experiment for ChordExperiment<P> {
    type Protocol = P;
    type Alarm = Alarm;

    fn params(&mut self, net: &NetOf<Self>, peer: PeerId) -> Params {
        // A restarted node must not repeat its random numbers.
        let peer_and_start = u64::from(peer.0) | net.stats().starts << 32;
        let rng = Rng::new(self.config.seed, peer_and_start, "chord");
        Params { own: self.node(peer), rng, ..self.config.params.clone() }
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, alarm: Alarm) {
        let Alarm::Join(peer) = alarm;
        if net.is_up(peer) && !self.is_member[peer.0 as usize] {
            self.join(net, peer);
        }
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        match event {
            Event::Got { query, result, cost } => {
                self.complete_request(net, peer, query, RequestResult::Entries(result), cost)
            }
            Event::Joined { result: Ok(()), .. } => {
                self.remove_member(peer);
                self.members.push(peer);
                self.is_member[peer.0 as usize] = true;
            }
            Event::Joined { result: Err(_), .. } => {
                net.alarm(net.now() + JOIN_RETRY_INTERVAL, Alarm::Join(peer))
            }
            Event::Left => self.remove_member(peer),
            Event::LookedUp { query, result, cost } => {
                self.complete_request(net, peer, query, RequestResult::Owner(result), cost)
            }
            Event::Put { query, result, cost } => {
                self.complete_request(net, peer, query, RequestResult::Taken(result), cost)
            }
        }
    }

    fn on_reject(&mut self, _: &mut NetOf<Self>, peer: PeerId, sender: PeerId, reason: Reject) {
        self.rejects.push((peer, sender, reason));
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        self.remove_member(peer);
        self.join(net, peer);
    }
}

/// A simulated Chord ring.
pub struct Ring<P: ChordProtocol = Chord> {
    world: World<ChordExperiment<P>>,
}

impl Ring {
    /// A ring whose peers are all offline.
    pub fn new(config: RingConfig) -> Self {
        Self::with_protocol(config)
    }

    /// A ring that all peers have joined through the protocol. It has then run for `settle_time`,
    /// so that fingers are up to date.
    pub fn build(config: RingConfig, settle_time: Duration) -> Self {
        Self::build_with_protocol(config, settle_time)
    }
}

impl<P: ChordProtocol> Ring<P> {
    /// [`Ring::new`] with any protocol.
    pub fn with_protocol(config: RingConfig) -> Self {
        let RingConfig { seed, peers, codec, .. } = config;
        let links = compile_links(&config.links, seed);
        let setup =
            Setup { seed, graph: Graph::empty(peers), links, disk_sync: Duration::ZERO, codec };
        Self { world: World::new(setup, ChordExperiment::new(config)) }
    }

    /// [`Ring::build`] with any protocol.
    pub fn build_with_protocol(config: RingConfig, settle_time: Duration) -> Self {
        let peers = config.peers;
        let doubling = config.doubling;
        let mut ring = Self::with_protocol(config);
        let start_delay = |peer: u32| doubling.mul_f64(libm::log2(f64::from(peer + 1)));
        for peer in 0..peers {
            ring.start(PeerId(peer), start_delay(peer));
        }
        ring.run_for(start_delay(peers) + settle_time);
        ring
    }

    /// Starts a peer after a delay.
    pub fn start(&mut self, peer: PeerId, delay: Duration) {
        let at = self.world.net().now() + delay;
        self.world.net_mut().start(at, peer);
    }

    /// Crashes a peer. Its disk keeps all writes.
    pub fn crash(&mut self, peer: PeerId) {
        let (experiment, net) = self.world.parts_mut();
        experiment.remove_member(peer);
        net.crash(peer, UnsyncedWrites::Kept);
    }

    /// Tells a peer to leave the ring.
    pub fn leave(&mut self, peer: PeerId) {
        let (experiment, net) = self.world.parts_mut();
        experiment.remove_member(peer);
        net.command(net.now(), peer, Command::Leave);
    }

    /// Tells a peer to join again through random members, as a host does when it learns of other
    /// nodes.
    pub fn introduce(&mut self, peer: PeerId) {
        let (experiment, net) = self.world.parts_mut();
        if net.is_up(peer) && !experiment.members.is_empty() {
            experiment.join(net, peer);
        }
    }

    /// Runs the simulation for a duration.
    pub fn run_for(&mut self, span: Duration) {
        let until = self.world.net().now() + span;
        self.world.run(until, u64::MAX);
    }

    /// The peers and links.
    pub const fn net(&self) -> &NetOf<ChordExperiment<P>> {
        self.world.net()
    }

    /// The peers and links, to inject faults.
    pub const fn net_mut(&mut self) -> &mut NetOf<ChordExperiment<P>> {
        self.world.net_mut()
    }

    /// The hosts of all peers.
    pub const fn experiment(&self) -> &ChordExperiment<P> {
        self.world.experiment()
    }

    /// All rejected messages. Each element is the peer that rejected the message, the sender and
    /// the reason.
    pub fn rejects(&self) -> &[(PeerId, PeerId, Reject)] {
        &self.world.experiment().rejects
    }

    /// All online nodes that are on a ring, ordered by id.
    pub fn live(&self) -> Vec<Node> {
        let net = self.world.net();
        let is_member =
            |peer: &PeerId| net.protocol(*peer).is_some_and(|node| node.borrow().is_member());
        let mut live: Vec<Node> =
            net.peers().filter(is_member).map(|peer| self.experiment().node(peer)).collect();
        live.shared_sort();
        live
    }

    /// The number of predecessors, successors and fingers in the tables of all nodes together.
    pub fn known_nodes(&self) -> usize {
        let net = self.world.net();
        let machines =
            net.peers().filter_map(|peer| net.protocol(peer)).map(Borrow::<Chord>::borrow);
        let known = |node: &Chord| {
            node.successors().len()
                + node.fingers().len()
                + usize::from(node.predecessor().is_some())
        };
        machines.map(known).sum()
    }

    /// Describes the first difference from a ring of all online peers, or returns `None` if there
    /// is none.
    pub fn inconsistency(&self) -> Option<String> {
        let net = self.world.net();
        let live = self.live();
        let up = net.peers().filter(|peer| net.is_up(*peer)).count();
        if live.len() < up {
            return Some(format!("only {} of {up} online peers are on a ring", live.len()));
        }
        let count = live.len();
        for (index, node) in live.iter().enumerate() {
            let peer: &Chord = net.protocol(node.peer)?.borrow();
            let expected = (count > 1).then(|| live[(index + count - 1) % count]);
            if peer.predecessor() != expected {
                return Some(format!(
                    "the predecessor of {node:?} is {:?}, expected {expected:?}",
                    peer.predecessor()
                ));
            }
            let length = self.experiment().config.params.successors.min(count - 1);
            let expected: Vec<Node> =
                (1..=length).map(|distance| live[(index + distance) % count]).collect();
            if peer.successors() != expected {
                return Some(format!(
                    "the successors of {node:?} are {:?}, expected {expected:?}",
                    peer.successors()
                ));
            }
        }
        None
    }

    /// Over all nodes, the number of missing fingers and the number of expected fingers. A finger
    /// is the first node at or after the node's id plus a power of two.
    pub fn wrong_fingers(&self) -> (usize, usize) {
        let live = self.live();
        let mut missing_count = 0;
        let mut expected_count = 0;
        for node in &live {
            let Some(peer) = self.net().protocol(node.peer).map(Borrow::<Chord>::borrow) else {
                continue;
            };
            let mut expected: Vec<Node> = Vec::new();
            for power in 0..Id::BITS {
                let finger = owner(&live, node.id.finger_start(power));
                if finger != *node
                    && expected.last() != Some(&finger)
                    && Some(&finger) != peer.successors().first()
                {
                    expected.push(finger);
                }
            }
            expected_count += expected.len();
            let is_missing = |finger: &&Node| !peer.fingers().contains(finger);
            missing_count += expected.iter().filter(is_missing).count();
        }
        (missing_count, expected_count)
    }

    /// Tells a random member to look up a key. Returns the number of the request, or `None` if the
    /// ring has no members.
    pub fn lookup(&mut self, key: Id, style: LookupStyle) -> Option<usize> {
        self.request_from_random(key, |query| Command::Lookup { query, key, style })
    }

    /// Tells a peer to store an entry. Returns the number of the request.
    pub fn put_from(&mut self, peer: PeerId, key: Id, entry: Entry, quorum: Quorum) -> usize {
        self.request_from(peer, key, |query| Command::Put { query, key, entry, quorum })
    }

    /// Tells a peer to read the entries under a key. Returns the number of the request.
    pub fn get_from(&mut self, peer: PeerId, key: Id, quorum: Quorum) -> usize {
        self.request_from(peer, key, |query| Command::Get { query, key, quorum })
    }

    /// Tells a random member to store an entry. Returns the same as [`Self::lookup`].
    pub fn put(&mut self, key: Id, entry: Entry, quorum: Quorum) -> Option<usize> {
        self.request_from_random(key, |query| Command::Put { query, key, entry, quorum })
    }

    /// Tells a random member to read the entries under a key. Returns the same as [`Self::lookup`].
    pub fn get(&mut self, key: Id, quorum: Quorum) -> Option<usize> {
        self.request_from_random(key, |query| Command::Get { query, key, quorum })
    }

    fn request_from_random(
        &mut self,
        key: Id,
        command: impl FnOnce(QueryId) -> Command,
    ) -> Option<usize> {
        let experiment = self.world.parts_mut().0;
        let peer = *experiment.rng.pick(&experiment.members)?;
        Some(self.request_from(peer, key, command))
    }

    fn request_from(
        &mut self,
        peer: PeerId,
        key: Id,
        command: impl FnOnce(QueryId) -> Command,
    ) -> usize {
        let (experiment, net) = self.world.parts_mut();
        let number = experiment.requests.len();
        experiment.requests.push(StartedRequest { peer, key, started_at: net.now() });
        experiment.completed.push(None);
        net.command(net.now(), peer, command(QueryId(number as u64)));
        number
    }

    /// The peer that executes a request.
    pub fn requester(&self, number: usize) -> PeerId {
        self.experiment().requests[number].peer
    }

    /// A request with its result, if it has completed.
    pub fn answer(&self, number: usize) -> Option<&CompletedRequest> {
        self.experiment().completed.get(number)?.as_ref()
    }

    /// Starts `count` lookups of random keys at intervals of `apart`, waits for another 30 s, and
    /// returns the lookups that have completed.
    pub fn run_lookups(
        &mut self,
        count: usize,
        apart: Duration,
        style: LookupStyle,
    ) -> Vec<CompletedRequest> {
        let first = self.experiment().requests.len();
        for _ in 0..count {
            let key = Id::random(&mut self.world.parts_mut().0.rng);
            self.lookup(key, style);
            self.run_for(apart);
        }
        self.run_for(Duration::from_secs(30));
        self.experiment().completed[first..].iter().flatten().cloned().collect()
    }
}

/// The owner of a key: the first node at or after the key on the ring. `live` must be ordered by id
/// and not be empty.
pub fn owner(live: &[Node], key: Id) -> Node {
    let index = live.partition_point(|node| node.id < key);
    live[index % live.len()]
}

/// Runs Chord's swarm for a seed.
pub fn run_seed(seed: u64) -> OverlayVerdict {
    run_scenario(&Overlay::Chord.scenario(seed), seed).verdict.into()
}
