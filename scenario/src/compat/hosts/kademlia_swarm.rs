//! Kademlia's swarm in its old types, which are converted from and to its scenarios.

use std::collections::BTreeMap;

use synod_collections::SharedSort;
use synod_machine::{PeerId, Time};
use synod_sim::model::{Links, Span, Topology};

use crate::config::{Action, Direction, PeerSelection, Tail};
use crate::oracle::Verdict;
use crate::overlay::Overlay;
use crate::swarm::run_scenario;
use crate::{FaultAction, Scenario};

/// The network and the faults that a seed generates.
#[derive(Clone, Debug)]
pub struct RandomNetwork {
    /// The seed.
    pub seed: u64,
    /// The number of peers.
    pub peers: u32,
    /// k, α, and a number without effect.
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

/// The network of a seed, with those of its faults that a [`NetworkAction`] can name.
pub fn generate(seed: u64) -> RandomNetwork {
    let scenario = Overlay::Kademlia.scenario(seed);
    let plan = scenario.run_plan(seed, |_| unreachable!("no file is named"));
    let plan = plan.expect("a generated scenario is valid");
    let overlays = plan.overlays().expect("the scenario has overlays");
    let searches = overlays.searches.as_ref().expect("the scenario has searches");
    let mut omitted = 0.0;
    let mut deeds = Vec::new();
    for (at, action) in &plan.deeds {
        let action = match action.clone() {
            FaultAction::Crash { peers, .. } => NetworkAction::Crash(peers),
            FaultAction::Cut { peers, .. } => NetworkAction::Cut(peers),
            FaultAction::Omit { sent, .. } => {
                omitted = sent;
                continue;
            }
            FaultAction::Reconnect => NetworkAction::Heal,
            FaultAction::Start { peers } => NetworkAction::Start(peers),
            _ => continue,
        };
        deeds.push((at.as_secs(), action));
    }
    let secs = plan.stop.time.as_secs();
    let request = |at| (at, if at % 2 == 0 { NetworkAction::Lookup } else { NetworkAction::Put });
    deeds.extend((0..secs).step_by((secs / u64::from(searches.count)) as usize).map(request));
    deeds.shared_sort_by_key(|(at, _)| *at);
    let Scenario { peers, links, codec, .. } = scenario;
    let bounds = (overlays.wiring.k, overlays.wiring.alpha, 1);
    RandomNetwork { seed, peers, bounds, links, omitted, codec, deeds, secs }
}

/// Runs Kademlia's swarm for a seed.
pub fn run_seed(seed: u64) -> KademliaReport {
    report(&Overlay::Kademlia.scenario(seed))
}

/// Runs a generated network and checks it. Its requests become searches at even intervals.
pub fn run_checked(generated: RandomNetwork) -> KademliaReport {
    let time = |secs: u64| Span::from_millis(1_000 * secs);
    let mut scenario = Overlay::Kademlia.scenario(generated.seed);
    let all = PeerSelection::All;
    let mut actions =
        vec![Action::Omit { at: time(0), peers: all, sent: generated.omitted, received: 0.0 }];
    let mut requests = 0;
    for (secs, action) in generated.deeds {
        let at = time(secs);
        let group = PeerSelection::of;
        match action {
            NetworkAction::Crash(peers) => {
                actions.push(Action::Crash { at, peers: group(peers), tail: Tail::Kept });
            }
            NetworkAction::Cut(peers) => {
                let direction = Direction::Both;
                actions.push(Action::Cut { at, peers: group(peers), direction, notice: None });
            }
            NetworkAction::Heal => actions.push(Action::Reconnect { at }),
            NetworkAction::Lookup | NetworkAction::Put => requests += 1,
            NetworkAction::Start(peers) => actions.push(Action::Start { at, peers: group(peers) }),
        }
    }
    let end = time(generated.secs.max(1));
    actions.push(Action::Heal { at: end });
    if let Some((overlays, searches)) = scenario.overlays.as_mut().zip(scenario.searches.as_mut()) {
        (overlays.k, overlays.alpha, _) = generated.bounds;
        overlays.replicas = overlays.replicas.min(overlays.k);
        overlays.servers = PeerSelection::of([PeerId(0)]);
        searches.count = requests;
        searches.from = Span::ZERO;
        searches.until = Some(end);
    }
    scenario.stop.time = end;
    report(&Scenario {
        peers: generated.peers,
        codec: generated.codec,
        absent: PeerSelection::of([]),
        topology: Topology::Complete {},
        links: generated.links,
        churn: None,
        actions,
        ..scenario
    })
}

fn report(scenario: &Scenario) -> KademliaReport {
    let Scenario { seed, peers, .. } = *scenario;
    let run = run_scenario(scenario, seed);
    let (verdict, step, at, digest) = (run.verdict, run.step, run.at, run.digest);
    KademliaReport { seed, peers, verdict, step, at, digest, counts: run.met }
}
