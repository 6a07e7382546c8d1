//! Swarm tests of Kademlia. Each seed generates a small network with faults. A checker that sees
//! all peers compares the results of their requests with the truth.
//!
//! A run has three phases. Before the faults, every lookup must return exactly the k closest of all
//! online nodes. During the faults (crashes, restarts, churn, message loss, a partition) requests
//! may fail, but a peer that stays online must complete them in time. After the faults and a few
//! refresh periods, lookups must be exact again, and reads must return the latest version of every
//! entry that any online peer still stores.
//!
//! The Kademlia paper only promises that a lookup ends at the closest nodes that it has heard of.
//! Exact results can be demanded here because a network has at most three times k peers: by
//! refreshing buckets, all neighbours of a key learn of each other.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use synod_dht::kademlia::Kademlia;
use synod_dht::overlay::{ENTRY_BYTES_MAX, Entry, Id, QueryId, Quorum};
use synod_machine::{PeerId, Rng, Time};
use synod_sim::Direction;
use synod_sim::model::{ChurnEvent, Distribution, Links, Span};

use super::super::churn::{PeerChurn, churn_events};
use super::{Network, NetworkConfig, RequestResult, compile_links};
use crate::oracle::{Oracle, Verdict};

/// The network and the faults that a seed generates.
#[derive(Clone, Debug)]
pub struct RandomNetwork {
    /// The seed.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// k, α, and the number of consecutive failures after which a contact is replaced.
    pub bounds: (u8, u8, u8),
    /// The links between all peers.
    pub links: Links,
    /// The fraction of sent messages that each peer loses during the faults.
    pub omitted: f64,
    /// Whether messages are encoded and decoded in transit.
    pub codec: bool,
    /// The actions and their times, in seconds since the beginning of the faults.
    pub deeds: Vec<(u64, NetworkAction)>,
    /// The duration of the faults in seconds.
    pub secs: u64,
}

/// An action on a network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NetworkAction {
    /// These peers crash.
    Crash(Vec<PeerId>),
    /// These peers are disconnected from the others.
    Cut(Vec<PeerId>),
    /// All partitions end.
    Heal,
    /// A random peer looks up a random key.
    Lookup,
    /// A random peer publishes an entry.
    Put,
    /// These peers start, unless they are online.
    Start(Vec<PeerId>),
}

/// The result of a seed's run.
#[derive(Clone, Debug)]
pub struct KademliaReport {
    /// The seed.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// The verdict.
    pub verdict: Verdict,
    /// The number of steps of all peers.
    pub step: u64,
    /// The virtual time at the end.
    pub at: Time,
    /// A hash of all events. Two runs with equal digests had the same events.
    pub digest: u64,
    /// The number of events by name.
    pub counts: BTreeMap<&'static str, u64>,
}

const REFRESH: Duration = Duration::from_secs(60);
const REPUBLISH: Duration = Duration::from_secs(120);
/// Lookups must be exact again at this time after the faults. Each bucket has been refreshed at
/// least five times by then.
const RECOVERY_TIME: Duration = Duration::from_secs(330);
/// Every request must complete within this time: no lookup here waits for more than a dozen
/// timeouts in a row.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(60);
/// The number of lookups in each check.
const LOOKUPS: u32 = 12;
/// At least this many joined peers always stay online, so that others can join again.
const ONLINE_MIN: usize = 2;

fn within(rng: &mut Rng, first: u64, last: u64) -> u64 {
    first + rng.below(last - first + 1)
}

fn one_in(rng: &mut Rng, times: u64) -> bool {
    rng.below(times) == 0
}

fn group(rng: &mut Rng, peers: u32, size_max: u64) -> Vec<PeerId> {
    let mut all: Vec<PeerId> = (0..peers).map(PeerId).collect();
    rng.shuffle(&mut all);
    all.truncate(within(rng, 1, size_max.max(1)) as usize);
    all
}

/// Generates the network of a seed.
pub fn generate(seed: u64) -> RandomNetwork {
    let mut rng = Rng::new(seed, 0, "kademlia swarm");
    let rng = &mut rng;
    let peers = if one_in(rng, 6) { within(rng, 20, 60) } else { within(rng, 2, 16) } as u32;
    // With a small k, buckets become full even in small networks.
    let k = if peers <= 20 && one_in(rng, 2) { within(rng, 8, 20) } else { 20 } as u8;
    let bounds = (k, within(rng, 1, 5) as u8, within(rng, 1, 5) as u8);
    let typical = Span::from_millis(within(rng, 1, 200));
    let delay = match rng.below(3) {
        0 => Distribution::constant(typical),
        1 => Distribution::LogNormal { median: typical, sigma: 0.4 },
        _ => Distribution::Uniform { least: Span::ZERO, most: typical },
    };
    let duplicate = if one_in(rng, 3) { within(rng, 1, 30) as f64 / 100.0 } else { 0.0 };
    let jitter = one_in(rng, 2).then(|| Distribution::Exponential { mean: Span::from_millis(20) });
    let links =
        Links { delay: Some(delay), jitter, duplicate, reorder: duplicate, ..Links::default() };
    let omitted = if one_in(rng, 3) { within(rng, 1, 15) as f64 / 100.0 } else { 0.0 };
    let secs = within(rng, 60, 600);
    let mut actions = Vec::new();
    for _ in 0..within(rng, 2, 12) {
        let at = rng.below(secs);
        actions.push((at, if one_in(rng, 2) { NetworkAction::Lookup } else { NetworkAction::Put }));
    }
    if one_in(rng, 2) {
        for _ in 0..within(rng, 1, 4) {
            let at = rng.below(secs);
            let crashing = group(rng, peers, u64::from(peers) / 2);
            if !one_in(rng, 3) {
                actions.push((at + within(rng, 1, 120), NetworkAction::Start(crashing.clone())));
            }
            actions.push((at, NetworkAction::Crash(crashing)));
        }
    }
    if one_in(rng, 3) {
        let at = rng.below(secs);
        actions.push((at, NetworkAction::Cut(group(rng, peers, u64::from(peers) / 2))));
        actions.push((at + within(rng, 10, 200), NetworkAction::Heal));
    }
    // Churn is not combined with a partition: if all peers of one side restarted during the
    // partition, none of them would know the other side any more.
    if !actions.iter().any(|(_, action)| matches!(action, NetworkAction::Cut(_))) {
        for PeerChurn { at, peer, event } in churn_events(seed, peers, Duration::from_secs(secs)) {
            let action = if event == ChurnEvent::Up {
                NetworkAction::Start(vec![peer])
            } else {
                NetworkAction::Crash(vec![peer])
            };
            actions.push((at.as_secs(), action));
        }
    }
    actions.sort_by_key(|(at, _)| *at);
    actions.retain(|(at, _)| *at < secs);
    RandomNetwork {
        seed,
        peers,
        bounds,
        links,
        omitted,
        codec: one_in(rng, 4),
        deeds: actions,
        secs,
    }
}

/// Runs the network of a seed and checks it.
pub fn run_seed(seed: u64) -> KademliaReport {
    run_checked(generate(seed))
}

/// Runs a generated network and checks it.
pub fn run_checked(generated: RandomNetwork) -> KademliaReport {
    let mut config = NetworkConfig::new(generated.seed, generated.peers);
    config.links = compile_links(&generated.links, generated.seed);
    config.codec = generated.codec;
    config.growth = Duration::from_secs(10);
    (config.params.k, config.params.alpha, config.params.failures_max) = generated.bounds;
    config.params.refresh = REFRESH;
    config.params.republish = REPUBLISH;
    config.params.publish = 2 * REPUBLISH;
    config.params.request_time = Duration::from_secs(2);
    let network = Network::new(config);
    let seed = generated.seed;
    let peers = generated.peers;
    let mut checker = Checker {
        generated,
        network,
        outstanding: BTreeMap::new(),
        published: Vec::new(),
        counts: BTreeMap::new(),
    };
    let result = catch_unwind(AssertUnwindSafe(|| checker.run()));
    let verdict = match result {
        Ok(Ok(())) => Verdict::Pass,
        Ok(Err(verdict)) => verdict,
        Err(panic) => Verdict::Broken(crate::run::reason_of(&*panic)),
    };
    let net = checker.network.net();
    let step = net.stats().steps;
    let at = net.now();
    let digest = net.digest();
    checker.counts.insert("crashes", net.stats().crashes);
    KademliaReport { seed, peers, verdict, step, at, digest, counts: checker.counts }
}

struct Checker {
    generated: RandomNetwork,
    network: Network,
    /// The outstanding requests: the peer that executes each, and the time at which the request
    /// began.
    outstanding: BTreeMap<QueryId, (PeerId, Time)>,
    /// The keys of all published entries.
    published: Vec<Id>,
    counts: BTreeMap<&'static str, u64>,
}

impl Checker {
    fn run(&mut self) -> Result<(), Verdict> {
        if !self.network.run_until_joined() {
            return Err(Verdict::NoProgress("not all peers have joined".to_string()));
        }
        self.network.run_for(REFRESH);
        self.check_lookups("before the faults")?;
        self.set_message_loss(self.generated.omitted);
        *self.counts.entry("lossy").or_default() += u64::from(self.generated.omitted > 0.0);
        let actions = std::mem::take(&mut self.generated.deeds);
        let mut elapsed = 0;
        for (at, action) in actions {
            self.network.run_for(Duration::from_secs(at - elapsed));
            elapsed = at;
            self.act(action);
        }
        self.network.run_for(Duration::from_secs(self.generated.secs - elapsed));
        self.heal()?;
        self.check_lookups("after the faults")?;
        self.check_published()
    }

    /// Sets the fraction of sent messages that each peer loses, if this seed has message loss.
    fn set_message_loss(&mut self, share: f64) {
        for peer in (0..self.generated.peers).map(PeerId).filter(|_| self.generated.omitted > 0.0) {
            self.network.net_mut().omit(peer, share, 0.0);
        }
    }

    fn act(&mut self, action: NetworkAction) {
        match action {
            NetworkAction::Crash(peers) => {
                for peer in peers {
                    if self.network.protocols().filter(|node| node.is_joined()).count() > ONLINE_MIN
                    {
                        self.network.crash(peer);
                        self.outstanding.retain(|_, (requester, _)| *requester != peer);
                    }
                }
            }
            NetworkAction::Cut(peers) => {
                *self.counts.entry("partitions").or_default() += 1;
                self.network.net_mut().cut(&peers, Direction::Both, None);
            }
            NetworkAction::Heal => self.network.net_mut().heal_all(),
            NetworkAction::Lookup => {
                let Some(peer) = self.network.random_peer() else { return };
                let key = self.network.random_key();
                let query = self.network.lookup(peer, key);
                self.outstanding.insert(query, (peer, self.network.net().now()));
            }
            NetworkAction::Put => self.put(),
            NetworkAction::Start(peers) => {
                let now = self.network.net().now();
                peers.into_iter().for_each(|peer| self.network.net_mut().start(now, peer));
            }
        }
    }

    /// Has a random peer publish an entry, usually under a new key and sometimes under the key of
    /// an earlier entry.
    fn put(&mut self) {
        let Some(peer) = self.network.random_peer() else { return };
        let new_key = self.network.random_key();
        let index = self.published.len();
        let reuses_key = index > 2 && index.is_multiple_of(3);
        let key = if reuses_key { self.published[index - 2] } else { new_key };
        let value =
            vec![index as u8 + 1; if index.is_multiple_of(5) { ENTRY_BYTES_MAX } else { 8 }];
        let quorum = Quorum::new(1 + (index % 3) as u8, 3)
            .expect("one to three of three replicas are a quorum");
        let query = self.network.put(peer, key, value, quorum);
        self.outstanding.insert(query, (peer, self.network.net().now()));
        self.published.push(key);
    }

    /// Ends all faults, and waits until the network has recovered. If the seed is even, the peers
    /// that are down start again.
    fn heal(&mut self) -> Result<(), Verdict> {
        self.network.net_mut().heal_all();
        let now = self.network.net().now();
        let restart = self.generated.seed.is_multiple_of(2);
        for peer in (0..self.generated.peers).map(PeerId) {
            if restart {
                self.network.net_mut().start(now, peer);
            }
        }
        self.set_message_loss(0.0);
        self.network.run_for(RECOVERY_TIME);
        if !self.network.run_until_joined() {
            return Err(Verdict::NoProgress("not all peers have joined again".to_string()));
        }
        self.collect()
    }

    /// Collects the completed requests. Fails if a request has been outstanding for too long.
    fn collect(&mut self) -> Result<(), Verdict> {
        for completed in self.network.take_completed() {
            self.outstanding.remove(&completed.query);
            let name = match &completed.answer {
                RequestResult::Found(Ok(_)) => "found",
                RequestResult::Got(Ok(_)) => "got",
                RequestResult::Stored(Ok(_)) => "stored",
                RequestResult::Found(Err(_))
                | RequestResult::Got(Err(_))
                | RequestResult::Stored(Err(_)) => "failures",
            };
            *self.counts.entry(name).or_default() += 1;
        }
        let now = self.network.net().now();
        match self.outstanding.iter().find(|(_, (_, at))| now.since(*at) > REQUEST_TIME_MAX) {
            Some((query, (peer, at))) => Err(Verdict::NoProgress(format!(
                "{peer:?} has not completed {query:?}, which began at {at}"
            ))),
            None => Ok(()),
        }
    }

    /// Checks that lookups return the true closest nodes.
    fn check_lookups(&mut self, phase: &'static str) -> Result<(), Verdict> {
        self.network.protocols().for_each(Kademlia::check_all);
        self.collect()?;
        let lookups = self.network.run_lookups(LOOKUPS, Duration::from_millis(100));
        if (lookups.len() as u32) < LOOKUPS {
            return Err(Verdict::NoProgress(format!("{phase}: a lookup did not complete")));
        }
        for (key, completed) in lookups {
            let expected = self.network.closest_nodes(key, usize::from(self.generated.bounds.0));
            let peer = completed.peer;
            match completed.answer {
                RequestResult::Found(Ok(found)) if found == expected => {}
                RequestResult::Found(result) => {
                    let reason = format!(
                        "{phase}: {peer:?} found {result:?} for {key:?}, expected {expected:?}"
                    );
                    return Err(Verdict::Diverged(reason));
                }
                RequestResult::Got(_) | RequestResult::Stored(_) => {
                    unreachable!("only lookups are outstanding")
                }
            }
        }
        Ok(())
    }

    /// Checks that reads return the latest version of every entry that is still stored.
    fn check_published(&mut self) -> Result<(), Verdict> {
        let keys = std::mem::take(&mut self.published);
        for key in keys {
            let latest = self.stored_entries(key);
            if latest.is_empty() {
                *self.counts.entry("lost with all holders").or_default() += 1;
                continue;
            }
            let replicas = self.network.live().count().min(3) as u8;
            for needed in [1, replicas.div_ceil(2).max(1) + u8::from(replicas == 2), replicas] {
                let Some(peer) = self.network.random_peer() else { continue };
                let quorum = Quorum::new(needed.min(replicas), replicas)
                    .expect("at least one peer is online");
                self.network.get(peer, key, quorum);
                self.network.run_for(Duration::from_secs(20));
                let reads = self.network.take_completed();
                let [completed] = &reads[..] else {
                    return Err(Verdict::NoProgress(format!(
                        "{peer:?} did not complete a read of {key:?}"
                    )));
                };
                let RequestResult::Got(Ok(entries)) = &completed.answer else {
                    let reason = format!(
                        "{peer:?} read {:?} under {key:?}, but {latest:?} is stored",
                        completed.answer
                    );
                    return Err(Verdict::Unsafe(Oracle::Durability, reason));
                };
                // A single replica may have an older version. Only all replicas together must have
                // the latest one.
                if needed == replicas && *entries != latest {
                    let reason = format!(
                        "{peer:?} read {entries:?} under {key:?}, but {latest:?} is stored"
                    );
                    return Err(Verdict::Unsafe(Oracle::Durability, reason));
                }
                *self.counts.entry("reads").or_default() += 1;
            }
        }
        Ok(())
    }

    /// The latest entries under a key that any online peer stores, by publisher.
    fn stored_entries(&self, key: Id) -> Vec<Entry> {
        let now = self.network.net().now();
        let mut latest: BTreeMap<Id, Entry> = BTreeMap::new();
        for node in self.network.protocols() {
            for entry in node.entries(now, key) {
                let known = latest.entry(entry.publisher).or_insert_with(|| entry.clone());
                if entry.supersedes(known) {
                    *known = entry.clone();
                }
            }
        }
        latest.into_values().collect()
    }
}
