//! Notices a switch of the consensus, and stops the load's schedule for its pause.
//!
//! The clients hold while no node answers. If the nodes return in the same era, that was an outage,
//! and the transactions that were due meanwhile are late. If they return in another, the schedule
//! goes on where it stopped, so that the new engine gets no backlog from the pause. The load only
//! reads statuses for this, because it need not have the network's directory.

use std::sync::Arc;
use std::time::Duration;

use synod_consensus::engine;
use synod_machine::Time;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::Status;
use synod_scenario::measure::{LoggedEra, Stall};
use tokio::time::{sleep, timeout};

use crate::context::LoadContext;

/// The eras that a load has seen. Times count from its start.
pub(crate) struct Eras {
    past: Vec<LoggedEra>,
    current: LoggedEra,
    is_final: bool,
    block_time: Duration,
    phase: Phase,
    /// When a node last answered in the current era.
    seen_at: Time,
    /// The most peers that a node had lately, and when.
    peers: u64,
    peers_at: Time,
    /// The sum of all pauses.
    paused: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Running,
    /// No node answers.
    Silent,
    /// The nodes of a new era read their stores and dial each other.
    Starting {
        ready_since: Option<Time>,
    },
}

/// What a status says about the era.
#[derive(Clone, Copy)]
pub(crate) struct Sighting<'a> {
    era: u32,
    engine: &'a str,
    block_time: Duration,
    is_settled: bool,
    peers: u64,
}

impl<'a> From<&'a Status> for Sighting<'a> {
    fn from(status: &'a Status) -> Self {
        Self {
            era: status.era_number(),
            engine: &status.chain.engine,
            block_time: Duration::from_millis(status.block_time_ms),
            is_settled: status.settled,
            peers: status.peers,
        }
    }
}

impl Eras {
    pub(crate) fn new(first: Sighting<'_>) -> Self {
        Self {
            past: Vec::new(),
            current: LoggedEra::new(first.era, first.engine, Time::ZERO),
            is_final: is_final(first.engine),
            block_time: first.block_time,
            phase: Phase::Running,
            seen_at: Time::ZERO,
            peers: first.peers,
            peers_at: Time::ZERO,
            paused: Duration::ZERO,
        }
    }

    /// Whether the clients must send nothing.
    pub(crate) fn is_held(&self) -> bool {
        self.phase != Phase::Running
    }

    pub(crate) const fn paused(&self) -> Duration {
        self.paused
    }

    /// The number of transactions that a load without a rate leaves unconfirmed. Nodes accept
    /// transactions faster than they confirm them, and a longer backlog only slows them down.
    pub(crate) const fn backlog_max(&self) -> usize {
        // These engines make a block as soon as transactions wait. The others take seconds.
        if self.is_final { 4_000 } else { 30_000 }
    }

    /// All eras, or none if there was no switch.
    pub(crate) fn logged(&self) -> Vec<LoggedEra> {
        if self.past.is_empty() {
            return Vec::new();
        }
        self.past.iter().chain([&self.current]).cloned().collect()
    }

    /// After a switch, for how long the new engine may confirm nothing.
    pub(crate) fn patience(&self) -> Option<Duration> {
        (!self.past.is_empty())
            .then(|| Stall::patience_for(Some(0), self.is_final, self.block_time))
    }

    pub(crate) fn on_status(&mut self, now: Time, seen: Sighting<'_>) {
        if seen.era > self.current.number {
            self.current.span.end = self.seen_at;
            let next = LoggedEra::new(seen.era, seen.engine, self.seen_at);
            self.past.push(std::mem::replace(&mut self.current, next));
            self.is_final = is_final(seen.engine);
            self.block_time = seen.block_time;
            self.phase = Phase::Starting { ready_since: None };
        }
        self.seen_at = now;
        if let Phase::Starting { ready_since } = &mut self.phase {
            self.paused += now.since(self.current.span.start);
            self.current.span.start = now;
            if !seen.is_settled {
                return;
            }
            let waited = now.since(*ready_since.get_or_insert(now));
            if seen.peers < self.peers && waited < DIAL_TIME_MAX {
                return;
            }
        }
        self.phase = Phase::Running;
        if seen.peers >= self.peers || now.since(self.peers_at) > PEERS_MEMORY {
            self.peers = seen.peers;
            self.peers_at = now;
        }
    }

    fn on_silence(&mut self) {
        if self.phase == Phase::Running {
            self.phase = Phase::Silent;
        }
    }
}

/// A pause ends when a node has as many peers as before it, or has dialled for this long.
const DIAL_TIME_MAX: Duration = Duration::from_secs(3);
/// The last node to stop has lost its peers within this time.
const PEERS_MEMORY: Duration = Duration::from_secs(2);

/// Whether an engine is known to make blocks that are final at once.
pub(crate) fn is_final(engine: &str) -> bool {
    engine::all().any(|it| it.name == engine && it.is_final())
}

/// Asks the targets while the witness tells nothing, until the task is aborted.
pub(crate) async fn watch(common: Arc<LoadContext>) {
    loop {
        sleep(INTERVAL).await;
        let seen_at = common.eras().seen_at;
        if common.now().since(seen_at) > INTERVAL && are_all_down(&common).await {
            common.eras().on_silence();
        }
    }
}

/// A little more than the interval at which the witness is asked.
const INTERVAL: Duration = Duration::from_millis(120);
/// A slower node is busy or paused, and the next one is asked.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Asks one target after the other, until one answers.
async fn are_all_down(common: &LoadContext) -> bool {
    let mut are_down = true;
    let count = common.targets().all.len();
    for index in 0..count {
        match timeout(ANSWER_TIMEOUT, common.client(index).status()).await {
            Ok(Ok(status)) => {
                common.on_status(&status);
                return false;
            }
            Ok(Err(ClientError::Api(error))) => are_down &= error.is(ErrorCode::Stopping),
            Ok(Err(_)) => {}
            Err(_) => are_down = false,
        }
    }
    are_down
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORK: Sighting<'_> = Sighting {
        era: 1,
        engine: "pow",
        block_time: Duration::from_secs(5),
        is_settled: true,
        peers: 3,
    };
    const PBFT: Sighting<'_> = Sighting { era: 2, engine: "pbft", ..WORK };

    /// The last node has answered at 10 s, when its peers had stopped.
    fn silent() -> Eras {
        let mut eras = Eras::new(WORK);
        eras.on_status(Time::from_secs(9), WORK);
        eras.on_status(Time::from_secs(10), Sighting { peers: 0, ..WORK });
        eras.on_silence();
        assert!(eras.is_held());
        eras
    }

    #[test]
    fn an_outage_is_no_pause() {
        let mut eras = silent();
        eras.on_status(Time::from_secs(20), WORK);
        assert_eq!((eras.is_held(), eras.paused(), eras.logged()), (false, Duration::ZERO, vec![]));
    }

    #[test]
    fn a_pause_lasts_until_a_node_of_the_new_era_has_its_peers_again_or_has_dialled_long_enough() {
        for (end, peers) in [(22, 3), (23, 2)] {
            let mut eras = silent();
            eras.on_status(Time::from_secs(12), Sighting { is_settled: false, ..PBFT });
            eras.on_status(Time::from_secs(20), Sighting { peers: 2, ..PBFT });
            eras.on_status(Time::from_secs(22), Sighting { peers: 2, ..PBFT });
            assert!(eras.is_held());
            eras.on_status(Time::from_secs(end), Sighting { peers, ..PBFT });
            assert_eq!((eras.is_held(), eras.paused().as_secs()), (false, end - 10));
            let spans = Vec::from_iter(eras.logged().into_iter().map(|era| era.span));
            assert_eq!(spans, [Time::ZERO..Time::from_secs(10), Time::from_secs(end)..Time::MAX]);
            assert_eq!(
                (eras.backlog_max(), eras.patience()),
                (4_000, Some(Duration::from_secs(3)))
            );
        }
    }
}
