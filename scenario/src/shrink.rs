//! Reduces a failing scenario to a smaller one that fails in the same way. Actions are reduced by
//! delta debugging (Zeller and Hildebrandt 2002, "Simplifying and isolating failure-inducing
//! input"); other settings are replaced by simpler values.
//!
//! The result is deterministic.

use synod_machine::PeerId;
use synod_sim::model::{Distribution, Links, Span, Topology};

use crate::Scenario;
use crate::config::{
    Action, ClientsConfig, DiskConfig, FloodConfig, GossipConfig, LimitsConfig, LoadConfig,
    PeerRange, PeerSelection, Power, Retarget,
};
use crate::terms::roles::is_role;

/// The result of [`shrink`].
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The smallest failing scenario found.
    pub scenario: Scenario,
    /// The number of scenarios that were run.
    pub tries: usize,
}

/// Shrinks a failing scenario with at most `tries_max` runs. `fails` runs a candidate and returns
/// whether it fails in the same way as the original; for a scenario that cannot be run it returns
/// `false`.
pub fn shrink(
    scenario: &Scenario,
    tries_max: usize,
    fails: impl FnMut(&Scenario) -> bool,
) -> Shrunk {
    let mut search = Search { best: scenario.clone(), tries: 0, tries_max, fails };
    loop {
        let before = search.best.clone();
        search.drop_actions();
        search.drop_moves();
        search.shorten();
        search.drop_peers();
        search.thin_actions();
        search.simplify();
        if search.best == before || search.is_over() {
            return Shrunk { scenario: search.best, tries: search.tries };
        }
    }
}

struct Search<F> {
    /// The smallest failing scenario so far.
    best: Scenario,
    tries: usize,
    tries_max: usize,
    fails: F,
}

impl<F: FnMut(&Scenario) -> bool> Search<F> {
    const fn is_over(&self) -> bool {
        self.tries >= self.tries_max
    }

    /// Runs a candidate if it is valid. If it fails in the same way, it becomes the best scenario.
    /// Returns whether it did.
    fn offer(&mut self, candidate: Scenario) -> bool {
        if candidate == self.best || self.is_over() || candidate.check().is_err() {
            return false;
        }
        self.tries += 1;
        let is_accepted = (self.fails)(&candidate);
        if is_accepted {
            self.best = candidate;
        }
        is_accepted
    }

    /// Removes actions: halves of the list, then quarters, down to single actions. Healing actions
    /// stay.
    fn drop_actions(&mut self) {
        let mut length = self.best.actions.len().div_ceil(2);
        while length > 0 && !self.is_over() {
            let mut first = 0;
            while first < self.best.actions.len() {
                let mut candidate = self.best.clone();
                let mut index = 0;
                candidate.actions.retain(|action| {
                    index += 1;
                    let is_removed = (first..first + length).contains(&(index - 1));
                    !is_removed || matches!(action, Action::Heal { .. })
                });
                if !self.offer(candidate) {
                    first += length;
                }
            }
            length /= 2;
        }
    }

    /// Removes single moves of the schedule.
    fn drop_moves(&mut self) {
        for index in (0..self.best.schedule.len()).rev() {
            let mut candidate = self.best.clone();
            candidate.schedule.remove(index);
            self.offer(candidate);
        }
    }

    /// Moves the healing of the network and the end of the run to earlier times.
    fn shorten(&mut self) {
        for (part, whole) in [(1, 2), (3, 4), (9, 10)] {
            while let Some(candidate) = shortened(&self.best, part, whole) {
                if !self.offer(candidate) {
                    break;
                }
            }
        }
    }

    /// Removes nodes with the highest numbers: half of all nodes if the scenario still fails
    /// without them, otherwise a single node.
    fn drop_peers(&mut self) {
        while self.best.peers > 1 {
            let half = fewer_peers(&self.best, self.best.peers.div_ceil(2));
            let one_fewer = fewer_peers(&self.best, self.best.peers - 1);
            // Some topologies do not exist for every number of nodes.
            let complete = Scenario { topology: Topology::Complete {}, ..one_fewer.clone() };
            if !(self.offer(half) || self.offer(one_fewer) || self.offer(complete)) {
                return;
            }
        }
    }

    /// Halves the group of nodes that each action affects, as long as the scenario still fails.
    fn thin_actions(&mut self) {
        for index in 0..self.best.actions.len() {
            while let [PeerSelection::Listed(ranges)] = self.best.actions[index].selections() {
                let peers: Vec<PeerId> = peers_in(ranges).map(PeerId).collect();
                let (first, second) = peers.split_at(peers.len() / 2);
                let with = |peers: &[PeerId]| {
                    let mut candidate = self.best.clone();
                    candidate.actions[index].selections_mut()[0] =
                        PeerSelection::of(peers.iter().copied());
                    Some(candidate)
                };
                let first = with(first);
                let second = with(second);
                let offer = |this: &mut Self, half: Option<Scenario>| {
                    half.is_some_and(|half| this.offer(half))
                };
                if peers.len() < 2 || !(offer(self, first) || offer(self, second)) {
                    break;
                }
            }
        }
    }

    /// Tries simpler values of the other settings.
    fn simplify(&mut self) {
        for simplify in SIMPLIFICATIONS {
            let mut candidate = self.best.clone();
            simplify(&mut candidate);
            self.offer(candidate);
        }
        while let Some(load) = self.best.load.as_ref().and_then(half_load) {
            let mut candidate = self.best.clone();
            candidate.load = Some(load);
            if !self.offer(candidate) {
                break;
            }
        }
    }
}

/// The load with half the rates or half the clients. Returns `None` if the rate is at most
/// [`RATE_MIN`], if no client would remain, or if a file has the times.
fn half_load(load: &LoadConfig) -> Option<LoadConfig> {
    let rate = load.rate.map(|rate| rate / 2.0);
    let clients = load.clients.map(|clients| ClientsConfig { count: clients.count / 2, ..clients });
    let has_payments = rate.is_none_or(|rate| rate > RATE_MIN / 2.0)
        && clients.is_none_or(|clients| clients.count > 0);
    let mut half = LoadConfig { rate, clients, ..load.clone() };
    for change in &mut half.changes {
        change.rate /= 2.0;
    }
    (has_payments && load.times.is_none()).then_some(half)
}

/// Only rates above this one are halved, in transactions per second.
const RATE_MIN: f64 = 1e-3;

/// Simplifications of one setting each, the most helpful for a reader first.
const SIMPLIFICATIONS: [fn(&mut Scenario); 20] = [
    |scenario| scenario.churn = None,
    |scenario| scenario.load = None,
    |scenario| scenario.absent = PeerSelection::Listed(Vec::new()),
    |scenario| scenario.links.loss = 0.0,
    |scenario| scenario.links.duplicate = 0.0,
    |scenario| scenario.links.reorder = 0.0,
    |scenario| scenario.links.jitter = None,
    |scenario| scenario.links.upload = None,
    |scenario| scenario.links = Links { delay: Some(constant_delay()), ..Links::default() },
    |scenario| scenario.topology = Topology::Complete {},
    |scenario| scenario.gossip = GossipConfig::Flood(FloodConfig {}),
    |scenario| scenario.disk = DiskConfig::default(),
    |scenario| scenario.codec = false,
    |scenario| scenario.real_signatures = false,
    |scenario| scenario.limits = LimitsConfig::default(),
    |scenario| scenario.chain.retarget = Retarget::Off,
    |scenario| scenario.mining.power = Power::Equal {},
    |scenario| scenario.mining.hash_rate = 1.0,
    |scenario| {
        if let Some(load) = &mut scenario.load {
            load.conflicts = 0.0;
            load.inputs = 1;
            load.outputs = 2;
        }
    },
    |scenario| {
        if let Some(load) = &mut scenario.load {
            load.changes.clear();
            load.transaction_bytes = None;
        }
    },
];

const fn constant_delay() -> Distribution {
    Distribution::constant(Span::from_millis(50))
}

/// Scales the time of healing by `part / whole`, and removes all later actions. The run still ends
/// equally long after the healing. Without a healing action, scales the end of the run.
fn shortened(scenario: &Scenario, part: u64, whole: u64) -> Option<Scenario> {
    let scaled = |span: Span| Span::from_nanos(span.nanos() / whole * part);
    let mut candidate = scenario.clone();
    let old_heal_time = scenario
        .actions
        .iter()
        .find(|action| matches!(action, Action::Heal { .. }))
        .map(Action::at);
    let Some(old_heal_time) = old_heal_time else {
        candidate.stop.time = scaled(scenario.stop.time);
        candidate.actions.retain(|action| action.at() < candidate.stop.time);
        return (candidate.stop.time > Span::ZERO).then_some(candidate);
    };
    let heal_time = scaled(old_heal_time);
    let nanos_after_healing = scenario.stop.time.nanos().checked_sub(old_heal_time.nanos())?;
    candidate.actions.retain(|action| action.at() < heal_time);
    candidate.actions.push(Action::Heal { at: heal_time });
    candidate.stop.time = Span::from_nanos(heal_time.nanos() + nanos_after_healing);
    if let Some(churn) = &mut candidate.churn {
        churn.until = churn.until.map(|until| until.min(heal_time));
    }
    (heal_time > Span::ZERO).then_some(candidate)
}

/// The scenario with only the first `peers` nodes.
fn fewer_peers(scenario: &Scenario, peers: u32) -> Scenario {
    let mut candidate = Scenario { peers, ..scenario.clone() };
    let remove_others = |selection: &mut PeerSelection| {
        if let PeerSelection::Listed(ranges) = selection {
            let stays = |peer: &PeerId| peer.0 < peers || is_role(*peer);
            *selection = PeerSelection::of(peers_in(ranges).map(PeerId).filter(stays));
        }
    };
    remove_others(&mut candidate.absent);
    remove_others(&mut candidate.mining.miners);
    if let Some(churn) = &mut candidate.churn {
        remove_others(&mut churn.peers);
    }
    candidate.adversaries.iter_mut().map(|adversary| &mut adversary.peers).for_each(remove_others);
    candidate.places.iter_mut().map(|place| &mut place.peers).for_each(remove_others);
    candidate.actions.iter_mut().flat_map(Action::selections_mut).for_each(remove_others);
    for switch in candidate.actions.iter_mut().filter_map(Action::as_switch_mut) {
        switch.selections_mut().for_each(|(_, nodes)| remove_others(nodes));
    }
    let has_no_peers = |action: &Action| action.selections() == [PeerSelection::Listed(Vec::new())];
    candidate.actions.retain(|action| !has_no_peers(action));
    candidate
}

fn peers_in(ranges: &[PeerRange]) -> impl Iterator<Item = u32> + '_ {
    ranges.iter().flat_map(|range| range.first..=range.last)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::swarm::Swarm;

    #[test]
    fn a_shrunk_scenario_has_only_what_the_failure_needs() {
        // Fails if any node crashes and there are at least three nodes.
        let fails = |scenario: &Scenario| {
            let crashes =
                scenario.actions.iter().any(|action| matches!(action, Action::Crash { .. }));
            crashes && scenario.peers > 2
        };
        let generated = (0..)
            .map(|seed| Swarm::of("pow").scenario(seed))
            .find(|generated| fails(generated))
            .expect("some seed's scenario has a crash and at least three peers");
        let shrunk = shrink(&generated, 10_000, fails);
        assert_eq!(shrunk.scenario.peers, 3);
        let actions = &shrunk.scenario.actions;
        assert_eq!(actions.len(), 2, "{actions:?}");
        assert!(matches!(actions[0], Action::Crash { .. }), "{actions:?}");
        assert!(matches!(actions[1], Action::Heal { .. }), "{actions:?}");
        assert_eq!((shrunk.scenario.load, shrunk.scenario.churn), (None, None));
        assert_eq!(shrunk.scenario.topology, Topology::Complete {});
        assert_eq!(
            shrink(&generated, 10_000, fails).tries,
            shrunk.tries,
            "shrinking must be deterministic"
        );
    }

    #[test]
    fn the_maximum_number_of_runs_is_respected() {
        let mut runs = 0;
        let generated = Swarm::of("pow").scenario(1);
        let shrunk = shrink(&generated, 7, |_| {
            runs += 1;
            true
        });
        assert_eq!((runs, shrunk.tries), (7, 7));
    }
}
