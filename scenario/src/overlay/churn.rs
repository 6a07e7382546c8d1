//! Churn in the networks of the overlay swarms. Sessions and the gaps between them have random
//! lengths. Some of the distributions have heavy tails, like measured sessions: a few peers stay
//! for long, while the others leave and return quickly.

use std::time::Duration;

use synod_machine::{PeerId, Rng, Time};
use synod_sim::model::{Churn, ChurnEvent, Distribution, Span};

/// One in this many networks has churn.
const CHURN_ONE_IN: u64 = 3;
/// The mean session length is the network's time span divided by at most this.
const SESSIONS_PER_SPAN_MAX: u64 = 8;
/// The mean gap length is the mean session length divided by at most this.
const GAP_DIVISOR_MAX: u64 = 4;

/// A peer goes offline or online. Earlier events are smaller.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PeerChurn {
    pub(super) at: Duration,
    pub(super) peer: PeerId,
    pub(super) event: ChurnEvent,
}

/// The churn events of a seed's network within `span`, ordered by time; empty in most networks. A
/// peer that begins offline has a [`ChurnEvent::Down`] at time zero.
pub(super) fn churn_events(seed: u64, peers: u32, span: Duration) -> Vec<PeerChurn> {
    let mut rng = Rng::new(seed, 0, "swarm sessions");
    if rng.below(CHURN_ONE_IN) > 0 {
        return Vec::new();
    }
    let session_ms = span.as_millis() as u64 / (1 + rng.below(SESSIONS_PER_SPAN_MAX));
    let sessions = distribution(&mut rng, session_ms);
    let gap_ms = session_ms / (1 + rng.below(GAP_DIVISOR_MAX));
    let gaps = distribution(&mut rng, gap_ms);
    let model = Churn { sessions, gaps }.compile().expect("all distributions have finite means");
    let events_of = |peer: u32| {
        let schedule = model.process(Time::ZERO, Rng::new(seed, u64::from(peer), "swarm session"));
        let first = (!schedule.starts_online()).then_some((Time::ZERO, ChurnEvent::Down));
        let events = first.into_iter().chain(schedule).map(|(at, event)| PeerChurn {
            at: at.since(Time::ZERO),
            peer: PeerId(peer),
            event,
        });
        events.take_while(|churn| churn.at < span).collect::<Vec<_>>()
    };
    let mut all: Vec<_> = (0..peers).flat_map(events_of).collect();
    all.sort();
    all
}

/// A random distribution with this mean.
fn distribution(rng: &mut Rng, mean_ms: u64) -> Distribution {
    let mean_over = |divisor: u64| Span::from_millis((mean_ms / divisor).max(1));
    match rng.below(3) {
        0 => Distribution::Exponential { mean: mean_over(1) },
        // The mean of a Pareto distribution is shape / (shape - 1) = 3 times its scale.
        1 => Distribution::Pareto { scale: mean_over(3), shape: 1.5, most: None },
        // The mean of a Weibull distribution is gamma(1 + 1 / shape) = 2 times its scale.
        _ => Distribution::Weibull { scale: mean_over(2), shape: 0.5 },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distributions_have_the_requested_mean() {
        let mut rng = Rng::new(1, 0, "laws");
        for _ in 0..20 {
            let distribution = distribution(&mut rng, 60_000);
            assert!((distribution.mean_secs() - 60.0).abs() < 1e-9, "{distribution:?}");
        }
    }

    #[test]
    fn about_a_third_of_the_networks_have_churn() {
        let span = Duration::from_secs(600);
        let networks: Vec<_> = (0..300).map(|seed| churn_events(seed, 10, span)).collect();
        let with_churn = networks.iter().filter(|events| !events.is_empty()).count();
        assert!((70..=130).contains(&with_churn), "{with_churn} of 300 networks have churn");
        for events in &networks {
            assert!(events.is_sorted(), "events must be ordered by time");
            assert!(events.iter().all(|churn| churn.at < span), "events must lie within the span");
            for peer in (0..10).map(PeerId) {
                let events_of_peer: Vec<ChurnEvent> = events
                    .iter()
                    .filter(|churn| churn.peer == peer)
                    .map(|churn| churn.event)
                    .collect();
                let first = events_of_peer.first();
                assert!(
                    first.is_none_or(|event| *event == ChurnEvent::Down),
                    "a peer's first event must be `Down`"
                );
                assert!(
                    events_of_peer.windows(2).all(|pair| pair[0] != pair[1]),
                    "`Down` and `Up` must alternate"
                );
            }
        }
    }
}
