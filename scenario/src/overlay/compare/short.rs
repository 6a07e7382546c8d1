//! A comparison that real nodes can wait for. It has the links, items, searches and settings of the
//! long one. Only its times differ.

use std::time::Duration;

use synod_dht::OverlayKind;
use synod_sim::model::Span;

use super::scenario::{in_whole_cycles, plan_with_departure, scenario, span};
use super::{Comparison, ComparisonConfig, ComparisonSettings, finish, prepare};
use crate::{Scenario, ScenarioPlan};

/// The short form of a comparison.
#[derive(Clone, Debug)]
pub struct ShortComparison {
    /// Its scenario, without churn.
    pub scenario: Scenario,
    /// Its plan, with churn.
    pub plan: ScenarioPlan,
}

impl ShortComparison {
    /// The parameters and the settings must pass their checks.
    pub fn new(config: &ComparisonConfig, settings: ComparisonSettings) -> Self {
        let peers = config.peers.max(FULL_PACE_PEERS);
        let round = ROUND * peers / FULL_PACE_PEERS;
        let shared = round * forming_rounds(config.mode);
        let departure = config.churn.as_ref().map_or(Duration::ZERO, |_| DEPARTURE_TIME);
        let from = shared + round * SHARING_ROUNDS + departure;
        let until = from + SEARCH_INTERVAL * peers / FULL_PACE_PEERS * config.queries;
        let timeouts = if config.churn.is_some() { TIMEOUTS_WITH_CHURN } else { TIMEOUTS };
        let mut scenario = scenario(config, settings);
        let measured = until - from + settings.timeout.max(ROUND) * timeouts;
        scenario.stop.time = span(from + in_whole_cycles(config.mode, round, measured));
        let overlays = scenario.overlays.as_mut().expect("a comparison has overlays");
        overlays.round = span(round);
        overlays.doubling = Span::ZERO;
        let searches = scenario.searches.as_mut().expect("a comparison has searches");
        searches.shared = span(shared);
        searches.from = span(from);
        searches.until = Some(span(until));
        let churn = config.churn.as_ref();
        let plan = plan_with_departure(&scenario, churn, settings.stable_servers, departure);
        Self { scenario, plan }
    }

    /// Runs it in the simulator. Returns `None` if it was stopped.
    pub fn simulate(&self, is_stopped: &dyn Fn() -> bool) -> Option<Comparison> {
        finish(&mut prepare(self.plan.clone(), is_stopped)?, is_stopped)
    }
}

/// The nodes share one machine, so more than these maintain their overlay and search more slowly.
const FULL_PACE_PEERS: u32 = 20;
/// That of `synod up`.
const ROUND: Duration = Duration::from_secs(1);
/// Long enough that floods do not delay each other.
const SEARCH_INTERVAL: Duration = Duration::from_millis(20);
/// The last third of them is for the last records to arrive.
const SHARING_ROUNDS: u32 = 6;
/// The nodes that are offline at the first search leave within this time before it.
const DEPARTURE_TIME: Duration = Duration::from_secs(15);
/// The time that remains after the last search, in timeouts.
const TIMEOUTS: u32 = 4;
/// The same if it may have to wait for several nodes that have left.
const TIMEOUTS_WITH_CHURN: u32 = 10;

/// The rounds in which nodes that start together form an overlay.
const fn forming_rounds(mode: OverlayKind) -> u32 {
    match mode {
        OverlayKind::Index => 2,
        OverlayKind::Flood | OverlayKind::KademliaLab | OverlayKind::KademliaLibp2p => 10,
        OverlayKind::Chord => 20,
        // Too many superpeers are elected at first.
        OverlayKind::Other(_) | OverlayKind::Superpeer => 30,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::overlay::compare::run;
    use crate::real::refused_fields;

    #[test]
    fn real_nodes_take_the_short_form_whose_searches_cost_as_much_as_in_the_long_one() {
        let settings = ComparisonSettings { redundancy: Some(1), ttl: 32, ..Default::default() };
        for mode in OverlayKind::SIMULATED {
            let config = ComparisonConfig::new(mode, 20, 100, 1);
            let short = ShortComparison::new(&config, settings);
            assert_eq!(refused_fields(&short.scenario, &short.plan), [], "{mode}");
            let short = short.simulate(&|| false).expect("it is not stopped").searches;
            let long = run(&config, settings, &|| false).expect("it is not stopped").searches;
            assert_eq!((short.asked, short.found), (100, 100), "{mode}");
            assert!((short.messages / long.messages - 1.0).abs() < 0.1, "{short:?}\n{long:?}");
        }
    }
}
