//! Generates the scenario of a seed for an overlay: a small network without a chain, which searches
//! during crashes, churn, partitions and losses, and then heals.

use synod_dht::OverlayKind;
use synod_dht::search::flood::TTL_MAX;
use synod_machine::PeerId;
use synod_peer::Behaviour;
use synod_sim::model::{Distribution, Links, Span};

use super::faults::{FaultConfig, FaultKind, FaultPlan, faults};
use super::pow::{Sampler, bare, topology};
use crate::config::{
    Action, Check, Direction, FloodStrategy, OverlaysConfig, PeerSelection, Scenario,
    SearchesConfig,
};

/// The unit in which the times of faults are chosen.
const TIME_UNIT: Span = Span::from_millis(5_000);
const FAULTS: [FaultKind; 4] =
    [FaultKind::Crashes, FaultKind::Cuts, FaultKind::Omissions, FaultKind::Pauses];
/// The longest delay of a link, without jitter. No request times out without a fault.
const DELAY_MS_MAX: u64 = 80;

pub(crate) fn draw(overlay: OverlayKind, seed: u64) -> Scenario {
    let sampler = &mut Sampler::new(seed, "overlay swarm");
    // Added overlays were promised fewer kinds of faults.
    let is_added = matches!(overlay, OverlayKind::Other(_));
    let peers = sampler.within(4..=30) as u32;
    let heal_after = sampler.within(24..=36);
    let config = FaultConfig {
        kinds: if is_added { &FAULTS[..3] } else { &FAULTS },
        behaviours: &[Behaviour::Mute, Behaviour::Repeat],
        ..FaultConfig::for_pow(peers, TIME_UNIT, heal_after)
    };
    let byzantine = &mut Sampler::new(seed, "overlay liars");
    let FaultPlan { mut actions, churn, absent } = faults(sampler, byzantine, &config);
    if is_added {
        actions.retain(|action| !matches!(action, Action::Turn { .. }));
        for action in &mut actions {
            if let Action::Cut { direction, .. } = action {
                *direction = Direction::Both;
            }
        }
    }
    let healed_at = Span::from_nanos(TIME_UNIT.nanos() * heal_after);
    actions.push(Action::Heal { at: healed_at });
    let mut scenario = Scenario {
        name: format!("swarm-{}-{seed}", overlay.scenario_name()),
        about: "Generated from a seed of the swarm.".to_owned(),
        seed,
        peers,
        codec: true,
        real_signatures: false,
        absent: PeerSelection::of(absent),
        topology: topology(sampler, peers),
        links: links(sampler, is_added),
        overlays: Some(overlays(sampler, overlay)),
        searches: Some(SearchesConfig {
            count: sampler.within(10..=40) as u32,
            from: TIME_UNIT,
            until: Some(healed_at),
            items: Some(12),
            free_riders: 0.5,
            ..SearchesConfig::default()
        }),
        churn,
        actions,
        checks: [Check::Oracles].into(),
        ..bare()
    };
    // Each copy of a walker walks on, so a search would use up the checks of all its hops.
    if scenario.overlays.as_ref().is_some_and(|it| it.flood_strategy == FloodStrategy::Walks) {
        scenario.links.duplicate = Links::default().duplicate;
    }
    scenario.chain.enabled = false;
    scenario.stop.time = healed_at;
    scenario
}

fn overlays(sampler: &mut Sampler, overlay: OverlayKind) -> OverlaysConfig {
    let replicas = sampler.one_of(&[1, 3, 5]);
    let (flood_strategy, ttl) = sampler.one_of(&[
        (FloodStrategy::Flood, TTL_MAX),
        (FloodStrategy::Flood, TTL_MAX),
        (FloodStrategy::Flood, 3),
        (FloodStrategy::Ring, 7),
        (FloodStrategy::Walks, TTL_MAX),
    ]);
    OverlaysConfig {
        round: Span::from_millis(sampler.one_of(&[1_000, 5_000])),
        doubling: Span::from_millis(sampler.one_of(&[0, 0, 1_000])),
        replicas,
        successors: sampler.within(4..=8) as usize,
        shortcut: !sampler.one_in(4),
        fingers_per_round: sampler.within(1..=4) as u16,
        k: sampler.one_of(&[10, 20]),
        alpha: sampler.within(1..=5) as u8,
        servers: PeerSelection::of((0..sampler.within(1..=2) as u32).map(PeerId)),
        leaves: sampler.within(4..=15) as u16,
        redundancy: sampler.within(1..=3) as usize,
        superpeer_degree: sampler.one_of(&[4, 8]),
        flood_degree: sampler.one_of(&[0, 4, 8]),
        flood_strategy,
        ttl,
        ..OverlaysConfig::of([overlay])
    }
}

fn links(sampler: &mut Sampler, is_added: bool) -> Links {
    let most = Span::from_millis(sampler.within(5..=DELAY_MS_MAX));
    let delay = sampler.one_of(&[
        Distribution::constant(most),
        Distribution::Uniform { least: Span::from_millis(1), most },
    ]);
    let links = Links { delay: Some(delay), ..Links::default() };
    if is_added || sampler.one_in(2) {
        return links;
    }
    Links {
        jitter: Some(Distribution::Uniform { least: Span::ZERO, most: Span::from_millis(15) }),
        duplicate: sampler.percent(0..=10),
        reorder: sampler.percent(0..=20),
        ..links
    }
}
