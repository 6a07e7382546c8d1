//! Swarm tests of searches. Each seed generates a small network with faults: crashes, churn,
//! partitions, message loss, and items that are no longer shared. After all faults have ended,
//! every search must find exactly what is available.

use std::collections::BTreeSet;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use synod_dht::Node;
use synod_dht::added::OverlayType;
use synod_dht::search::flood::{self, Strategy, TTL_MAX};
use synod_dht::search::superpeer::{self, Election, ElectionRule};
use synod_dht::search::{FloodSearch, HITS_MAX, Index, Item, Question, Sampling, Superpeer, index};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{ChurnEvent, Distribution, Graph, LinkModel, Links, Span, Topology};

use super::super::churn::{PeerChurn, churn_events};
use super::super::kademlia::compile_links;
use super::content::item;
use super::expected::{check_ended, found_items, matching_items, reachable};
use super::measure::{DEFAULT_TTL, capacity};
use super::{
    Content, OverlayVerdict, SearchAction, SearchProtocol, SearchWorld, SimulatedOverlay, Zipf,
    node, world,
};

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
        match self {
            Self::Flood => "flood",
            Self::Index => "index",
            Self::Superpeer => "superpeer",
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

/// The network that a seed generates.
struct RandomNetwork {
    kind: SearchKind,
    seed: u64,
    peers: u32,
    graph: Graph,
    shared: Vec<Vec<Item>>,
    /// Whether neighbours come from peer sampling instead of `graph`.
    is_sampled: bool,
    /// Whether all links have the same delay.
    has_equal_delays: bool,
    /// Whether a search must find all that is within its reach.
    is_exhaustive: bool,
    ttl: u8,
    servers: u32,
    redundancy: usize,
    leaves_max: u16,
    rng: Rng,
}

/// The time at which the faults begin.
const FAULTS_BEGIN_SECS: u64 = 60;
/// The duration of the faults.
const FAULTS_SECS: u64 = 120;
/// The number of snapshots of all neighbours during a query, 50 ms apart. Together they take longer
/// than any query.
const SNAPSHOTS: u32 = 60;
/// The number of items.
const ITEMS: usize = 12;

/// Runs the network of a seed and checks it.
pub fn run_seed(kind: SearchKind, seed: u64) -> SearchRun {
    let network = RandomNetwork::draw(kind, seed);
    let search_rng = move |own: Node| Rng::new(seed, u64::from(own.peer.0), "search");
    let peers = network.peers;
    let bootstrap: Vec<Node> = (0..2).map(|peer| node(seed, PeerId(peer))).collect();
    let sampling = network.is_sampled.then(|| Sampling::new(bootstrap));
    let ttl = network.ttl;
    match kind {
        SearchKind::Flood => {
            let make_params = move |own: Node| {
                let params = flood::Params::new(own, search_rng(own));
                flood::Params {
                    sampling: sampling.clone(),
                    hop_wait: HOP_WAIT,
                    ttl_max: TTL_MAX,
                    ..params
                }
            };
            network.run::<FloodSearch>(
                make_params,
                move |rng| match rng.below(4) {
                    0 => Strategy::ring(1, 2, ttl.min(DEFAULT_TTL)),
                    1 => Strategy::Walks { walkers: 8, hops_max: 64, check_every: 4 },
                    _ => Strategy::flood(ttl),
                },
                &Strategy::flood(ttl),
            )
        }
        SearchKind::Index => {
            let servers: Vec<Node> =
                (0..network.servers).map(|peer| node(seed, PeerId(peer))).collect();
            let make_params =
                move |own: Node| index::Params::new(own, servers.clone(), search_rng(own));
            network.run::<Index>(make_params, |_| (), &())
        }
        SearchKind::Superpeer => {
            let redundancy = network.redundancy;
            let leaves_max = network.leaves_max;
            let make_params = move |own: Node| {
                let rule = ElectionRule {
                    uptime_min: Duration::from_secs(60),
                    role_min: Duration::from_secs(60),
                    ..ElectionRule::DEFAULT
                };
                let election = Election::ByCapacity(rule);
                let params = superpeer::Params::new(own, capacity(seed, own.peer), search_rng(own));
                let sampling = sampling.clone();
                superpeer::Params {
                    election,
                    redundancy,
                    leaves_max,
                    degree: peers as usize,
                    hop_wait: HOP_WAIT,
                    sampling,
                    ..params
                }
            };
            network.run::<Superpeer>(
                make_params,
                |rng| 1 + rng.below(DEFAULT_TTL.into()) as u8,
                &DEFAULT_TTL,
            )
        }
    }
}

/// Runs the network of a seed with an added overlay. Like an index, it has 100 s to recover, and
/// then reaches all peers.
pub(in crate::overlay) fn run_added_seed(
    overlay: &'static OverlayType,
    seed: u64,
) -> OverlayVerdict {
    let network = RandomNetwork {
        is_exhaustive: overlay.about().is_exhaustive,
        ..RandomNetwork::draw(SearchKind::Index, seed)
    };
    network.run::<SimulatedOverlay>(SimulatedOverlay::params(overlay, seed), |_| (), &()).verdict
}

/// More than the largest delay of a link, which is 80 ms.
const HOP_WAIT: Duration = Duration::from_millis(100);

impl RandomNetwork {
    fn draw(kind: SearchKind, seed: u64) -> Self {
        let mut rng = Rng::new(seed, 0, "swarm");
        let peers = 4 + rng.below(27) as u32;
        let topology = match rng.below(3) {
            0 => Topology::Ring { neighbours: 1 },
            1 => Topology::ScaleFree { links: 2 },
            _ => Topology::RandomRegular { degree: 3 + peers % 2 },
        };
        let no_files = |_: &str| unreachable!("no model refers to a file");
        let graph = topology
            .build(peers, &mut Rng::new(seed, 0, "topology"), no_files)
            .expect("the topology is valid");
        let popularity = Zipf::new(ITEMS, 1.0);
        let has_equal_delays = rng.below(2) == 0;
        let content = Content::draw(&mut rng, peers, ITEMS, 2 * peers as usize, 0.5, &popularity);
        Self {
            kind,
            seed,
            peers,
            graph,
            shared: (0..peers).map(|peer| content.items_of(peer).cloned().collect()).collect(),
            is_sampled: rng.below(2) == 0,
            has_equal_delays,
            is_exhaustive: true,
            // If delays differ, a query can arrive by a longer path first and then reaches fewer
            // peers, because later copies are dropped. Only with the maximum TTL does it always
            // reach all peers that it should.
            ttl: if has_equal_delays { 1 + rng.below(DEFAULT_TTL.into()) as u8 } else { TTL_MAX },
            servers: 1 + rng.below(2) as u32,
            redundancy: 1 + rng.below(3) as usize,
            leaves_max: 4 + rng.below(12) as u16,
            rng,
        }
    }

    fn links(&self) -> LinkModel {
        let uniform =
            Distribution::Uniform { least: Span::from_millis(5), most: Span::from_millis(80) };
        let delay = if self.has_equal_delays {
            Distribution::constant(Span::from_millis(40))
        } else {
            uniform
        };
        compile_links(&Links { delay: Some(delay), ..Links::default() }, self.seed)
    }

    fn run<M: SearchProtocol>(
        mut self,
        make_params: impl FnMut(Node) -> M::Params + 'static,
        mut options: impl FnMut(&mut Rng) -> M::Options,
        final_options: &M::Options,
    ) -> SearchRun {
        let shared = std::mem::take(&mut self.shared);
        let mut world: SearchWorld<M> =
            world(self.seed, self.graph.clone(), self.links(), true, shared, Box::new(make_params));
        for _ in 0..10 + self.rng.below(30) {
            let at = Time::from_secs(FAULTS_BEGIN_SECS)
                + Duration::from_millis(self.rng.below(FAULTS_SECS * 1_000));
            let action = self.random_action(|rng| options(rng));
            world.net_mut().alarm(at, action);
        }
        for PeerChurn { at, peer, event } in
            churn_events(self.seed, self.peers, Duration::from_secs(FAULTS_SECS))
        {
            let action = if event == ChurnEvent::Up {
                SearchAction::Start(peer)
            } else {
                SearchAction::Crash(peer)
            };
            world.net_mut().alarm(Time::from_secs(FAULTS_BEGIN_SECS) + at, action);
        }
        let healed = Time::from_secs(FAULTS_BEGIN_SECS + FAULTS_SECS);
        world.net_mut().alarm(healed, SearchAction::Heal);
        let result = catch_unwind(AssertUnwindSafe(|| {
            self.check_searches(&mut world, healed, final_options)
        }));
        let net = world.net();
        let experiment = world.experiment();
        let is_after_healing = |record: &&super::SearchRecord| record.at > healed;
        let has_failed =
            |record: &&super::SearchRecord| matches!(record.ended, Some((_, _, Err(_))));
        SearchRun {
            kind: self.kind,
            seed: self.seed,
            peers: self.peers,
            verdict: result
                .unwrap_or_else(|panic| OverlayVerdict::Broken(crate::run::reason_of(&*panic))),
            steps: net.stats().steps,
            at: net.now(),
            digest: net.digest(),
            troubled: experiment
                .searches()
                .iter()
                .filter(|record| !is_after_healing(record))
                .count() as u64,
            failed: experiment
                .searches()
                .iter()
                .filter(|record| !is_after_healing(record))
                .filter(has_failed)
                .count() as u64,
            exams: experiment.searches().iter().filter(is_after_healing).count() as u64,
            hits: experiment
                .searches()
                .iter()
                .filter(is_after_healing)
                .map(|record| record.hits.len() as u64)
                .sum(),
            crashes: net.stats().crashes,
            lost: net.stats().lost,
        }
    }

    fn peer(&mut self) -> PeerId {
        PeerId(self.rng.below(u64::from(self.peers)) as u32)
    }

    fn question(&mut self) -> Question {
        let item = item(self.rng.below(ITEMS as u64) as u32);
        match self.rng.below(4) {
            0 => Question::Hash(item.hash),
            1 => Question::Name(item.name),
            2 => Question::words("any").expect("the text contains a word"),
            _ => Question::Words(item.keywords),
        }
    }

    fn random_action<O>(&mut self, mut options: impl FnMut(&mut Rng) -> O) -> SearchAction<O> {
        let peer = self.peer();
        match self.rng.below(12) {
            0 | 1 => SearchAction::Crash(peer),
            2 => SearchAction::Start(peer),
            3 => {
                let count = 1 + self.rng.below(u64::from(self.peers) / 2);
                let group: BTreeSet<PeerId> = (0..count).map(|_| self.peer()).collect();
                let notice = (self.rng.below(2) == 0).then_some(Duration::from_secs(1));
                SearchAction::Cut(group.into_iter().collect(), notice)
            }
            4 => SearchAction::Omit(peer, self.rng.below(100) as f64 / 200.0),
            5 => SearchAction::Share(peer, item(self.rng.below(ITEMS as u64) as u32)),
            6 => SearchAction::Unshare(peer, item(self.rng.below(ITEMS as u64) as u32).hash),
            _ => {
                let hits_max = 1 + self.rng.below(8) as u16;
                let question = self.question();
                SearchAction::Ask(peer, question, hits_max, options(&mut self.rng))
            }
        }
    }

    /// Sends queries one after the other and compares the results with the available items.
    fn check_searches<M: SearchProtocol>(
        &mut self,
        world: &mut SearchWorld<M>,
        healed: Time,
        options: &M::Options,
    ) -> OverlayVerdict {
        let mut now = healed + self.settling_time();
        world.run(now, u64::MAX);
        for _ in 0..6 {
            let peer = self.peer();
            let question = self.question();
            let number = world.experiment().searches().len();
            world
                .net_mut()
                .alarm(now, SearchAction::Ask(peer, question.clone(), u16::MAX, options.clone()));
            let next_hops = self.stable_next_hops(world, now);
            now = now + Duration::from_secs(15);
            world.run(now, u64::MAX);
            let record = &world.experiment().searches()[number];
            if !matches!(record.ended, Some((_, _, Ok(_)))) && !found_items(record).is_empty() {
                return OverlayVerdict::Unsafe(format!("search {number} reported hits but failed"));
            }
            if let Some(verdict) = self.compare(world, number, &next_hops) {
                return verdict;
            }
        }
        let experiment = world.experiment();
        let net = world.net();
        if let Some(fault) = experiment.faults().first() {
            return OverlayVerdict::Unsafe(fault.clone());
        }
        let ends = (0..experiment.searches().len())
            .try_for_each(|number| check_ended(experiment, net, number));
        ends.map_or_else(OverlayVerdict::Unsafe, |()| OverlayVerdict::Pass)
    }

    /// The time that a network needs to recover. By then, partial views are mixed, superpeers are
    /// elected and know the items of their leaves, and an index server knows those of its clients.
    const fn settling_time(&self) -> Duration {
        Duration::from_secs(match (self.kind, self.is_sampled) {
            (SearchKind::Flood, false) => 5,
            (SearchKind::Flood, true) => 300,
            (SearchKind::Index, _) => 100,
            (SearchKind::Superpeer, _) => 600,
        })
    }

    /// By peer: the neighbours that it keeps during the whole query. Peer sampling may replace the
    /// other neighbours.
    fn stable_next_hops<M: SearchProtocol>(
        &self,
        world: &mut SearchWorld<M>,
        from: Time,
    ) -> Vec<Vec<PeerId>> {
        let mut stable = self.next_hops(world);
        for step in 1..=SNAPSHOTS {
            world.run(from + Duration::from_millis(50) * step, u64::MAX);
            for (next_hops, current) in stable.iter_mut().zip(self.next_hops(world)) {
                next_hops.retain(|peer| current.contains(peer));
            }
        }
        stable
    }

    fn next_hops<M: SearchProtocol>(&self, world: &SearchWorld<M>) -> Vec<Vec<PeerId>> {
        let net = world.net();
        let of = |peer| match (self.kind, self.is_sampled) {
            (SearchKind::Flood, true) => {
                net.protocol(peer).map_or(Vec::new(), SearchProtocol::next_hops)
            }
            (SearchKind::Flood, false) => {
                self.graph.neighbours(peer.0).iter().map(|&other| PeerId(other)).collect()
            }
            (SearchKind::Index | SearchKind::Superpeer, _) => Vec::new(),
        };
        net.peers().map(of).collect()
    }

    /// Checks that a search found all items within its reach, and only items that are shared. With
    /// peer sampling, the search reaches at least all peers that are connected by `stable`
    /// neighbours.
    fn compare<M: SearchProtocol>(
        &self,
        world: &SearchWorld<M>,
        number: usize,
        stable: &[Vec<PeerId>],
    ) -> Option<OverlayVerdict> {
        let experiment = world.experiment();
        let record = &experiment.searches()[number];
        let others: BTreeSet<PeerId> =
            world.net().peers().filter(|peer| *peer != record.peer).collect();
        let reached: BTreeSet<PeerId> = match self.kind {
            SearchKind::Flood => {
                reachable(record.peer, self.ttl.into(), |peer| stable[peer.0 as usize].clone())
            }
            SearchKind::Index | SearchKind::Superpeer => others.clone(),
        };
        let required = matching_items(experiment, reached, &record.question);
        let accepted = matching_items(experiment, others, &record.question);
        let found = found_items(record);
        // An index server or superpeer sends at most `HITS_MAX` hits.
        let may_be_truncated = self.kind != SearchKind::Flood
            && matching_items(experiment, world.net().peers(), &record.question).len() > HITS_MAX;
        let missing =
            required.difference(&found).next().filter(|_| self.is_exhaustive && !may_be_truncated);
        if let Some(missing) = missing {
            let ended = &record.ended;
            let count = (found.len(), required.len());
            let reason = format!(
                "search {number} of {:?} for {:?} missed {missing:?}",
                record.peer, record.question
            );
            let net = world.net();
            let of = |peer| world.net().protocol(peer).map(SearchProtocol::next_hops);
            let servers: Vec<_> = net
                .peers()
                .filter(|peer| net.protocol(*peer).is_some_and(SearchProtocol::serves))
                .collect();
            let next_hops: Vec<_> = servers
                .into_iter()
                .chain([record.peer, missing.0])
                .map(|peer| (peer, of(peer)))
                .collect();
            return Some(OverlayVerdict::NoProgress(format!(
                "{reason}: (found, expected) is {count:?}, the end is {ended:?}, neighbours are \
                 {next_hops:?}"
            )));
        }
        let is_exact = self.kind != SearchKind::Flood || !self.is_sampled;
        let allowed = if is_exact { &required } else { &accepted };
        let unexpected = found.difference(allowed).next()?;
        Some(OverlayVerdict::Unsafe(format!(
            "search {number} of {:?} found {unexpected:?}, which no peer within reach shares",
            record.peer
        )))
    }
}
