//! The scenario of a comparison. Only the pace of maintenance, and the time to form, depend on the
//! overlay.

use std::time::Duration;

use synod_dht::OverlayKind;
use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Churn, Span};

use super::{ComparisonConfig, ComparisonSettings, SPAN};
use crate::config::{FOREVER, OverlaysConfig, PeerSelection, SearchesConfig};
use crate::{ChurnSchedule, Scenario, ScenarioPlan};

/// Links have a mean delay of 50 ms, as between peers on neighbouring continents.
const BASE: &str = "
    name = 'comparison'
    peers = 8
    chain.enabled = false
    overlays.kinds = ['chord']
    topology = { kind = 'random-regular', degree = 4 }
    links.delay = { kind = 'uniform', least = '10 ms', most = '90 ms' }
    stop.time = '1 s'
";
/// The number of peers to which one forwards a flood: the degree of the topology.
const FLOOD_DEGREE: usize = 4;
/// The time in which the number of peers doubles while they start.
const DOUBLING: Duration = Duration::from_secs(10);
/// The time in which peers share their items, and the last records arrive.
const SHARING_TIME: Duration = Duration::from_secs(180);
/// With churn, the peers that are offline at the first search leave within this time before it, one
/// after the other, so that tables can repair themselves as usual.
const DEPARTURE_TIME: Duration = Duration::from_secs(900);
/// The time that remains for results after the last search.
const RESPONSE_TIME: Duration = Duration::from_secs(60);

/// The round that gives an overlay the intervals of its paper, and the rounds in which it forms.
const fn pace(mode: OverlayKind) -> (Duration, u32) {
    match mode {
        // One finger every half minute (Stoica et al. 2003), of at most 32.
        OverlayKind::Chord => (Duration::from_secs(30), 32),
        OverlayKind::KademliaLab | OverlayKind::KademliaLibp2p => (Duration::from_secs(30), 2),
        // A heartbeat every half minute.
        OverlayKind::Index => (Duration::from_secs(6), 10),
        // A shuffle every ten seconds (Voulgaris et al. 2005).
        OverlayKind::Flood => (Duration::from_secs(1), 100),
        // A heartbeat every ten seconds. Added overlays set their own pace.
        OverlayKind::Other(_) | OverlayKind::Superpeer => (Duration::from_secs(5), 60),
    }
}

/// A measured time, lengthened to whole cycles of the overlay's maintenance.
pub(super) fn in_whole_cycles(mode: OverlayKind, round: Duration, time: Duration) -> Duration {
    if mode != OverlayKind::KademliaLab {
        return time;
    }
    let cycle = round * super::KADEMLIA_CYCLE_ROUNDS;
    cycle * time.div_duration_f64(cycle).ceil() as u32
}

/// The scenario of a comparison, without its churn.
pub(crate) fn scenario(config: &ComparisonConfig, settings: ComparisonSettings) -> Scenario {
    let (round, rounds) = pace(config.mode);
    let shared = DOUBLING.mul_f64(libm::log2(f64::from(config.peers)).ceil()) + round * rounds;
    let departure = config.churn.as_ref().map_or(Duration::ZERO, |_| DEPARTURE_TIME);
    let from = shared + SHARING_TIME + departure;
    let mut scenario = Scenario::parse(BASE).expect("the base is valid");
    scenario.seed = config.seed;
    scenario.peers = config.peers;
    scenario.stop.time = span(from + in_whole_cycles(config.mode, round, SPAN));
    scenario.overlays = Some(OverlaysConfig {
        round: span(round),
        timeout: span(settings.timeout),
        hop: span(settings.timeout / 2),
        doubling: span(DOUBLING),
        replicas: settings.replicas,
        fingers_per_round: 1,
        servers: PeerSelection::of(settings.servers()),
        leaves: settings.leaves,
        redundancy: settings.redundancy.unwrap_or(settings.replicas).into(),
        superpeer_degree: settings.superpeer_degree.into(),
        flood_degree: if settings.replace_neighbours { FLOOD_DEGREE } else { 0 },
        ttl: settings.ttl,
        ..OverlaysConfig::of([config.mode])
    });
    scenario.searches = Some(SearchesConfig {
        count: config.queries,
        from: span(from),
        until: Some(span(from + SPAN - RESPONSE_TIME)),
        items: Some(config.things),
        copies: Some(config.copies),
        popularity: config.popularity,
        free_riders: config.free_riders,
        shared: span(shared),
        ..SearchesConfig::default()
    });
    scenario
}

/// The plan of such a scenario, with churn for all peers but the first, and the servers if they are
/// stable.
pub(crate) fn plan(
    scenario: &Scenario,
    churn: Option<&Churn>,
    stable_servers: bool,
) -> ScenarioPlan {
    plan_with_departure(scenario, churn, stable_servers, DEPARTURE_TIME)
}

/// The same, with another [`DEPARTURE_TIME`].
pub(super) fn plan_with_departure(
    scenario: &Scenario,
    churn: Option<&Churn>,
    stable_servers: bool,
    departure: Duration,
) -> ScenarioPlan {
    let seed = scenario.seed;
    let no_files = |_: &str| Err(std::io::Error::other("a comparison has no files"));
    let mut plan = scenario.draw(seed, no_files).expect("the parameters were checked");
    let Some(model) = churn.map(|churn| churn.compile().expect("the churn was checked")) else {
        return plan;
    };
    let overlays = plan.overlays.clone().expect("the scenario has overlays");
    let searches = overlays.searches.as_ref().expect("the scenario has searches");
    let schedule = |peer: PeerId| {
        let rng = |role| Rng::new(seed, u64::from(peer.0), role);
        let from = Time(searches.from.0 - rng("parting").below(departure.as_nanos() as u64));
        (peer, ChurnSchedule::new(model.process(from, rng("churn")), from, FOREVER))
    };
    let is_stable = |peer: &PeerId| stable_servers && overlays.servers.contains(peer);
    plan.churn =
        (1..scenario.peers).map(PeerId).filter(|it| !is_stable(it)).map(schedule).collect();
    plan
}

pub(super) const fn span(time: Duration) -> Span {
    Span::from_nanos(time.as_nanos() as u64)
}
