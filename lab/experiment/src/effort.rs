//! Forecasts how long the remaining runs of an experiment take, from the runs that have ended.
//!
//! A cell's runs take as long as its earlier ones. Until it has one, a model that counts messages
//! says how it compares with the cells that do. The model alone is only good to a factor of three,
//! so there is no forecast before a run has ended.

use std::collections::BTreeMap;
use std::time::Duration;

use synod_dht::OverlayKind;
use synod_scenario::Scenario;
use synod_sim::model::Topology;

use crate::Experiment;
use crate::attack::AttackKind;
use crate::grid::{GridCell, Workload};
use crate::summary::Platform;

/// The pending and the ended runs of each cell.
#[derive(Debug)]
pub struct Forecast {
    /// By the number of the cell.
    cells: BTreeMap<usize, CellEffort>,
}

#[derive(Debug)]
struct CellEffort {
    /// The time of a run according to the model, in seconds.
    modelled: f64,
    pending: u32,
    ended: u32,
    /// The time that the ended runs took together, in seconds.
    measured: f64,
}

impl Forecast {
    /// A forecast for the pending runs, each given by its cell.
    pub fn new<'a>(
        experiment: &Experiment,
        platform: Platform,
        pending: impl IntoIterator<Item = &'a GridCell>,
    ) -> Self {
        let mut cells = BTreeMap::new();
        for cell in pending {
            let effort = cells.entry(cell.number).or_insert_with(|| CellEffort {
                modelled: modelled(experiment, cell, platform).as_secs_f64().max(RUN_SECONDS_MIN),
                pending: 0,
                ended: 0,
                measured: 0.0,
            });
            effort.pending += 1;
        }
        Self { cells }
    }

    /// Counts a pending run as ended. `took` is `None` if it failed, since a failure says nothing
    /// about the time of other runs.
    pub fn end(&mut self, cell: &GridCell, took: Option<Duration>) {
        let Some(effort) = self.cells.get_mut(&cell.number) else { return };
        effort.pending = effort.pending.saturating_sub(1);
        if let Some(took) = took {
            effort.ended += 1;
            effort.measured += took.as_secs_f64().max(RUN_SECONDS_MIN);
        }
    }

    /// Whether a run has been timed in every cell that has pending runs.
    pub fn is_measured(&self) -> bool {
        self.cells.values().all(|cell| cell.ended > 0 || cell.pending == 0)
    }

    /// The time that the pending runs take, if the ended ones took `elapsed`. That time includes
    /// the gain from parallel runs, and all that happens between runs. `None` before a run has
    /// been timed.
    pub fn time_left(&self, elapsed: Duration) -> Option<Duration> {
        let timed = || self.cells.values().filter(|cell| cell.ended > 0);
        timed().next()?;
        let measured: f64 = timed().map(|cell| cell.measured).sum();
        let modelled: f64 = timed().map(|cell| cell.modelled * f64::from(cell.ended)).sum();
        let of_run = |cell: &CellEffort| match cell.ended {
            0 => cell.modelled * measured / modelled,
            ended => cell.measured / f64::from(ended),
        };
        let pending = || self.cells.values().filter(|cell| cell.pending > 0);
        let work: f64 = pending().map(|cell| of_run(cell) * f64::from(cell.pending)).sum();
        // Parallel runs do not shorten the longest one.
        let longest = pending().map(of_run).fold(0.0, f64::max);
        let seconds = (work * elapsed.as_secs_f64() / measured).max(longest);
        Some(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
    }
}

/// The time that one run of a cell takes on one core, according to the model.
fn modelled(experiment: &Experiment, cell: &GridCell, platform: Platform) -> Duration {
    let loaded = cell.window.warm_up.secs() + cell.window.duration.secs();
    let seconds = match (&cell.workload, platform) {
        (Workload::Chain(scenario), Platform::Real) => {
            loaded + START_SECONDS * f64::from(scenario.peers)
        }
        (Workload::Chain(scenario), Platform::Simulated) => {
            let of_chain = if scenario.chain.enabled { messages_per_second(scenario) } else { 0.0 };
            (of_chain + overlay_messages_per_second(scenario)) * loaded / MESSAGES_PER_SECOND
        }
        (Workload::Search(search), Platform::Real) => {
            let pace = (f64::from(search.peers) / 20.0).max(1.0);
            // Nodes leave before the first search, and the last one may meet several timeouts.
            let (departure, timeouts) =
                if search.churn.is_some() { (15.0, 10.0) } else { (0.0, 4.0) };
            let waiting = departure + timeouts * search.settings().timeout.as_secs_f64();
            (20.0 + f64::from(search.queries) / 50.0) * pace + waiting
        }
        (Workload::Search(search), Platform::Simulated) => {
            // An hour of maintenance, or a message on several links of each node for each search.
            let per_peer = match search.overlay() {
                Some(OverlayKind::Flood) => 800.0 + 4.0 * f64::from(search.queries),
                Some(OverlayKind::Index) => 800.0,
                Some(OverlayKind::Superpeer) => 1_500.0 + f64::from(search.queries),
                Some(
                    OverlayKind::Chord
                    | OverlayKind::KademliaLab
                    | OverlayKind::KademliaLibp2p
                    | OverlayKind::Other(_),
                )
                | None => 4_500.0,
            };
            f64::from(search.peers) * per_peer / MESSAGES_PER_SECOND
        }
        (Workload::Attack(attack), _) if attack.kind == AttackKind::Validators => {
            attack.tries as f64 * NETWORK_ATTEMPT_SECONDS
        }
        (Workload::Attack(attack), _) => attack.tries as f64 * ATTEMPT_SECONDS,
    };
    let attempts = if experiment.knee.is_some() { KNEE_ATTEMPTS } else { 1.0 };
    Duration::try_from_secs_f64(seconds * attempts).unwrap_or(Duration::MAX).min(RUN_TIME_MAX)
}

/// The messages in a second of virtual time.
fn messages_per_second(scenario: &Scenario) -> f64 {
    scenario.by_era().iter().map(|(share, era)| share * messages_per_second_in_era(era)).sum()
}

fn messages_per_second_in_era(scenario: &Scenario) -> f64 {
    let peers = f64::from(scenario.peers);
    let rate = scenario.load.as_ref().map_or(0.0, |load| {
        load.rate_max().map_or(10.0, |rate| rate / f64::from(load.bundle_size()))
    });
    if scenario.chain.engine.about().is_final() {
        let votes = scenario.chain().ok().and_then(|chain| chain.rule().votes_per_block());
        let votes = votes.unwrap_or(peers);
        return rate.min(PBFT_BLOCKS_PER_SECOND) * (votes + BLOCK_MESSAGES * peers)
            + rate * 2.0 * peers;
    }
    let degree = match scenario.topology {
        Topology::RandomRegular { degree } => f64::from(degree),
        _ => peers.min(8.0),
    };
    peers * (rate * (degree + 8.0) + (degree + BLOCK_MESSAGES) / scenario.chain.block_time.secs())
}

/// The messages with which overlays are maintained in a second of virtual time.
fn overlay_messages_per_second(scenario: &Scenario) -> f64 {
    let Some(overlays) = &scenario.overlays else { return 0.0 };
    let members = f64::from(scenario.peers) * overlays.kinds.len() as f64;
    members * ROUND_MESSAGES / overlays.round.secs()
}

/// A round of an overlay's maintenance costs a node about as much as this many messages.
const ROUND_MESSAGES: f64 = 30.0;
/// What a core simulates.
const MESSAGES_PER_SECOND: f64 = 1.5e6;
/// Storing and connecting a block costs a node as much as this many messages.
const BLOCK_MESSAGES: f64 = 20.0;
/// Four proposals are in flight, and each takes three delays of 50 ms.
const PBFT_BLOCKS_PER_SECOND: f64 = 25.0;
/// The time of one attack on a whole simulated network.
const NETWORK_ATTEMPT_SECONDS: f64 = 0.05;
/// The time of one simulated attack.
const ATTEMPT_SECONDS: f64 = 2e-4;
/// The time in which a real node starts and connects.
const START_SECONDS: f64 = 0.5;
/// The search for a knee takes about as long as this many runs at its first rate.
const KNEE_ATTEMPTS: f64 = 12.0;
/// No run counts as shorter, so that times can be divided.
const RUN_SECONDS_MIN: f64 = 1e-4;
/// A year, so that sums of estimates cannot overflow.
const RUN_TIME_MAX: Duration = Duration::from_secs(365 * 86_400);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_forecast_follows_the_runs_that_have_ended() {
        let text = "name = 'a'\nsearch = { mode = 'chord', queries = 9 }\naxes = [{ name = \
                    'peers', fields = ['peers'], values = [100, 400] }]";
        let experiment = Experiment::parse(text).expect("the experiment is valid");
        let cells = crate::grid::cells(&experiment, text).expect("the cells are valid");
        let pending = cells.iter().cycle().take(6);
        let mut forecast = Forecast::new(&experiment, Platform::Simulated, pending);
        let left = |forecast: &Forecast, elapsed: u64| {
            forecast.time_left(Duration::from_secs(elapsed)).map(|left| left.as_secs_f64().round())
        };
        assert_eq!(left(&forecast, 5), None);
        // By the model, four times the nodes take four times as long.
        forecast.end(&cells[0], Some(Duration::from_secs(10)));
        assert_eq!((left(&forecast, 10), forecast.is_measured()), (Some(140.0), false));
        forecast.end(&cells[1], Some(Duration::from_secs(90)));
        assert_eq!((left(&forecast, 100), forecast.is_measured()), (Some(200.0), true));
        // Runs in parallel have taken less time than their sum.
        assert_eq!(left(&forecast, 50), Some(100.0));
        assert_eq!(left(&forecast, 1), Some(90.0));
        forecast.end(&cells[1], None);
        assert_eq!(left(&forecast, 100), Some(110.0));
    }
}
