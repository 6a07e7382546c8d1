//! What the swarm varies for every engine with validators: the dissemination of transactions, the
//! links between them, their number, twins, slow uplinks with a backlog, and faults under which
//! they must go on.
//!
//! Each choice has a random stream of its own, so that the rest of a seed's scenario stays as it
//! is.

use synod_consensus::Chain;
use synod_consensus::engine::Faults;
use synod_machine::{PeerId, Time};
use synod_sim::model::{Distribution, Span};

use super::pow::{Sampler, topology};
use crate::config::{
    Action, AdversaryConfig, Direction, GossipConfig, PaymentRoute, PeerSelection, Scenario, Tail,
    ValidatorBehaviour,
};
use crate::oracle::stretch_min;
use crate::terms::TWINS;

/// The number of validators of a seed, if it is one of the few with many.
pub(super) fn large_committee(seed: u64) -> Option<u32> {
    let mut sampler = Sampler::new(seed, "large committee");
    sampler.one_in(100).then(|| sampler.within(16..=40) as u32)
}

/// The nodes of adversaries that name them in lists.
pub(super) fn peers_of(adversaries: &[AdversaryConfig]) -> impl Iterator<Item = PeerId> + '_ {
    let ranges = adversaries.iter().flat_map(|adversary| match &adversary.peers {
        PeerSelection::Listed(ranges) => &ranges[..],
        PeerSelection::All | PeerSelection::Count { .. } | PeerSelection::Share { .. } => &[],
    });
    ranges.flat_map(|range| range.first..=range.last).map(PeerId)
}

/// Varies a scenario in which these validators may be faulty.
pub(super) fn vary(mut scenario: Scenario, faulty: &[PeerId]) -> Scenario {
    let sampler = &mut Sampler::new(scenario.seed, "validators");
    let chain = scenario.chain().expect("a generated scenario is valid");
    let timeout = chain.rule().leader_timeout();
    if timeout.is_some() && sampler.one_in(3) {
        scenario.chain.payments =
            Some(sampler.one_of(&[PaymentRoute::Gossip, PaymentRoute::Leader]));
    }
    // A run that does not heal has more faulty validators than the engine tolerates.
    if !matches!(scenario.actions.last(), Some(Action::Heal { .. })) {
        return scenario;
    }
    match sampler.within(0..=11) {
        0 | 1 if scenario.adversaries.is_empty() && scenario.peers <= RELAYED_PEERS_MAX => {
            scenario.topology = topology(sampler, scenario.peers);
        }
        2 if chain.about().faults == Faults::Byzantine => {
            let behaviour = ValidatorBehaviour::Other(TWINS);
            scenario.adversaries.iter_mut().for_each(|adversary| adversary.behaviour = behaviour);
        }
        3 | 4 if !faulty.is_empty() => {
            lasting_faults(sampler, &mut scenario, &chain, faulty);
        }
        5 if scenario.peers <= BACKLOG_PEERS_MAX => backlog(sampler, &mut scenario),
        _ => {}
    }
    scenario
}

/// Relayed votes, and backlogs, would only cost time in larger networks.
const RELAYED_PEERS_MAX: u32 = 10;
const BACKLOG_PEERS_MAX: u32 = 7;

/// Replaces all faults by some that the engine tolerates, and that last so long that the oracles
/// demand progress. Links that fail in one direction are the hardest.
fn lasting_faults(
    sampler: &mut Sampler,
    scenario: &mut Scenario,
    chain: &Chain,
    faulty: &[PeerId],
) {
    let unit = scenario.chain.block_time.nanos();
    let last = sampler.within(2 * unit..=4 * unit);
    let length_with = |count| stretch_min(chain, count, Time(last)).as_nanos() as u64;
    let is_affordable = |count: &usize| length_with(*count) <= STRETCH_BLOCK_TIMES_MAX * unit;
    let faulty = &faulty[..(1..=faulty.len()).rfind(is_affordable).unwrap_or(1)];
    let fault = |peer: &PeerId| {
        let at = Span::from_nanos(sampler.within(2 * unit..=last));
        let peers = PeerSelection::of([*peer]);
        let cut = |direction| Action::Cut { at, peers: peers.clone(), direction, notice: None };
        sampler.one_of(&[
            cut(Direction::In),
            cut(Direction::In),
            cut(Direction::Out),
            cut(Direction::Both),
            Action::Crash { at, peers: peers.clone(), tail: Tail::Lost },
            Action::Pause { at, peers: peers.clone() },
        ])
    };
    let actions = faulty.iter().map(fault).collect();
    scenario.adversaries.clear();
    // No engine claims progress while messages can take longer than its timeouts.
    let mean = scenario.links.delay.as_ref().map_or(0.0, Distribution::mean_secs);
    scenario.links.delay = Some(Distribution::constant(Span::from_nanos((mean * 1e9) as u64)));
    replace_faults(scenario, actions, last + length_with(faulty.len()));
    // The run is long, so few transactions are enough.
    if let Some(load) = &mut scenario.load {
        load.rate = load.rate.map(|rate| rate.min(1.0 / scenario.chain.block_time.secs()));
    }
}

/// Where each faulty leader doubles the timeout, lasting faults hit only as many validators as the
/// engine gets past within this many block times.
const STRETCH_BLOCK_TIMES_MAX: u64 = 1_000;

/// Replaces all faults by an outage on slow uplinks, during which transactions pile up.
fn backlog(sampler: &mut Sampler, scenario: &mut Scenario) {
    let unit = scenario.chain.block_time;
    // The rounds of rumours alone can fill such a line.
    let has_rumours = matches!(scenario.gossip, GossipConfig::Rumour(_));
    let Some(load) = scenario.load.as_mut().filter(|load| load.outputs <= 4 && !has_rumours) else {
        return;
    };
    let outage_units = sampler.within(10..=20);
    // The backlog takes several block times to send, and the load alone a part of the line.
    load.rate = Some(20.0 / unit.secs());
    load.until = Some(Span::from_nanos(unit.nanos() * (2 + outage_units)));
    let kilobits = (1_000.0 / unit.secs()).round();
    scenario.links.upload = Some(format!("{kilobits} kbit/s").parse().expect("the rate is valid"));
    scenario.chain.block_bytes_max = 1_000_000;
    scenario.chain.coins = 100;
    scenario.limits.payments = 50_000;
    let at = Span::from_nanos(2 * unit.nanos());
    let half = PeerSelection::of((0..scenario.peers).step_by(2).map(PeerId));
    let first_two = PeerSelection::of([PeerId(0), PeerId(1)]);
    let cut = |peers| Action::Cut { at, peers, direction: Direction::Both, notice: None };
    replace_faults(scenario, vec![cut(half), cut(first_two)], unit.nanos() * (2 + outage_units));
}

fn replace_faults(scenario: &mut Scenario, mut actions: Vec<Action>, heal_at_nanos: u64) {
    actions.push(Action::Heal { at: Span::from_nanos(heal_at_nanos) });
    scenario.actions = actions;
    scenario.churn = None;
    scenario.absent = PeerSelection::of([]);
    scenario.stop.time = Span::from_nanos(heal_at_nanos + 10 * scenario.chain.block_time.nanos());
}

/// A network without other faults, in which the first `twins` validators run twice.
pub(crate) fn with_twins(engine: &str, validators: u32, twins: u32, seed: u64) -> Scenario {
    let is_final = synod_consensus::engine::find(engine).is_some_and(|about| about.is_final());
    let (seconds, rate) = if is_final { (20, 2.0) } else { (100, 0.2) };
    let text = format!(
        "name = 'twins'
        seed = {seed}
        peers = {validators}
        checks = ['oracles']
        topology.kind = 'complete'
        links.delay = {{ kind = 'log-normal', median = '50 ms', sigma = 0.4 }}
        chain = {{ block-time = '1 s', engine = {{ kind = '{engine}', validators = {validators} }} }}
        load.rate = {rate}
        adversaries = [{{ peers = {:?}, behaviour = '{TWINS}' }}]
        stop.time = '{seconds} s'",
        Vec::from_iter(0..twins)
    );
    Scenario::parse(&text).unwrap_or_else(|error| panic!("{error}"))
}
