//! Estimates how long runs take, from the messages that they will send. The estimate is good to a
//! factor of two or three.

use std::time::Duration;

use synod_scenario::Scenario;
use synod_scenario::overlay::compare::Mode;
use synod_sim::model::Topology;

use crate::Experiment;
use crate::grid::{GridCell, Workload};
use crate::summary::Platform;

/// The time that one run of a cell takes on one core.
pub fn of_run(experiment: &Experiment, cell: &GridCell, platform: Platform) -> Duration {
    let loaded = cell.window.warm_up.secs() + cell.window.duration.secs();
    let seconds = match (&cell.workload, platform) {
        (Workload::Chain(scenario), Platform::Real) => {
            loaded + START_SECONDS * f64::from(scenario.peers)
        }
        (Workload::Chain(scenario), Platform::Simulated) => {
            messages_per_second(scenario) * loaded / MESSAGES_PER_SECOND
        }
        (Workload::Search(search), Platform::Real) => 20.0 + f64::from(search.queries) / 20.0,
        (Workload::Search(search), Platform::Simulated) => {
            // An hour of maintenance, or a message on several links of each peer for each search.
            let per_peer = match search.overlay() {
                Some(Mode::Flood) => 4.0 * f64::from(search.queries),
                Some(Mode::Index) => 800.0,
                Some(Mode::Superpeer) => 28.0 * f64::from(search.queries),
                Some(Mode::Chord | Mode::Kademlia | Mode::Other(_)) | None => 4_500.0,
            };
            f64::from(search.peers) * per_peer / MESSAGES_PER_SECOND
        }
        (Workload::Attack(attack), _) => attack.tries as f64 * ATTEMPT_SECONDS,
    };
    let attempts = if experiment.knee.is_some() { KNEE_ATTEMPTS } else { 1.0 };
    Duration::try_from_secs_f64(seconds * attempts).unwrap_or(Duration::MAX).min(RUN_TIME_MAX)
}

/// The messages in a second of virtual time.
fn messages_per_second(scenario: &Scenario) -> f64 {
    let peers = f64::from(scenario.peers);
    let rate = scenario.load.as_ref().map_or(0.0, |load| load.rate.unwrap_or(10.0));
    let rule = scenario.chain().ok().map(|chain| chain.rule().clone());
    if let Some(votes) = rule
        .filter(|rule| rule.about().is_final())
        .map(|rule| rule.votes_per_block().unwrap_or(peers))
    {
        return rate.min(PBFT_BLOCKS_PER_SECOND) * (votes + BLOCK_MESSAGES * peers)
            + rate * 2.0 * peers;
    }
    let degree = match scenario.topology {
        Topology::RandomRegular { degree } => f64::from(degree),
        _ => peers.min(8.0),
    };
    peers * (rate * (degree + 8.0) + (degree + BLOCK_MESSAGES) / scenario.chain.block_time.secs())
}

/// What a core simulates.
const MESSAGES_PER_SECOND: f64 = 1.5e6;
/// Storing and connecting a block costs a peer as much as this many messages.
const BLOCK_MESSAGES: f64 = 20.0;
/// Four proposals are in flight, and each takes three delays of 50 ms.
const PBFT_BLOCKS_PER_SECOND: f64 = 25.0;
/// The time of one simulated attack.
const ATTEMPT_SECONDS: f64 = 2e-4;
/// The time in which a real peer starts and connects.
const START_SECONDS: f64 = 0.5;
/// The search for a knee takes about as long as this many runs at its first rate.
const KNEE_ATTEMPTS: f64 = 12.0;
/// A year, so that sums of estimates cannot overflow.
const RUN_TIME_MAX: Duration = Duration::from_secs(365 * 86_400);
