//! Detects a switch of the consensus engine, and pauses the load's schedule during the switch.
//!
//! The clients are held while no node answers. If the nodes return in the same era, that was an
//! outage, and the transactions that were due meanwhile are late. If they return in another era,
//! the schedule resumes where it stopped, so that the new engine gets no backlog from the pause.
//! This needs only the nodes' statuses, because a load may run without the network's directory.
//! With the directory, the load also knows when a command is changing the network, and waits for
//! that command beyond its own time limits.

use std::sync::Arc;
use std::time::Duration;

use synod_consensus::engine;
use synod_ledger::ChainId;
use synod_machine::Time;
use synod_node::api::client::{ClientError, ErrorCode};
use synod_node::api::types::Status;
use synod_scenario::log::{LoggedEra, Stall};
use tokio::time::{sleep, timeout};

use crate::context::LoadContext;

/// Returns whether a command, such as a switch, is changing the network.
pub type ChangeProbe = Arc<dyn Fn() -> bool + Send + Sync>;

/// The eras that a load has seen. Times count from the start of the load.
pub(crate) struct Eras {
    past: Vec<LoggedEra>,
    current: LoggedEra,
    /// The current era's id; `None` in the chain's first era.
    id: Option<ChainId>,
    is_final: bool,
    block_time: Duration,
    phase: Phase,
    /// Whether a command was changing the network at the last check.
    is_changing: bool,
    /// When a node last answered in the current era.
    seen_at: Time,
    /// The highest number of peers that a node has recently reported, and the time of that report.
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
    /// The nodes of a new era are loading their stores and dialling each other.
    Starting {
        ready_since: Option<Time>,
    },
}

/// What a status says about the era.
#[derive(Clone, Copy)]
pub(crate) struct Sighting<'a> {
    era: u32,
    id: Option<ChainId>,
    uptime: Duration,
    engine: &'a str,
    block_time: Duration,
    is_settled: bool,
    peers: u64,
}

impl<'a> From<&'a Status> for Sighting<'a> {
    fn from(status: &'a Status) -> Self {
        Self {
            era: status.era_number(),
            id: status.era.as_ref().map(|era| era.id),
            uptime: Duration::from_millis(status.uptime_ms),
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
            id: first.id,
            is_final: is_final(first.engine),
            block_time: first.block_time,
            phase: Phase::Running,
            is_changing: false,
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

    /// Whether the clients are held while a command changes the network.
    pub(crate) fn awaits_change(&self) -> bool {
        self.is_held() && self.is_changing
    }

    /// The time since which all nodes have been down, if a command is changing the network.
    pub(crate) fn stopped_since(&self) -> Option<Time> {
        (self.phase == Phase::Silent && self.is_changing).then_some(self.seen_at)
    }

    pub(crate) const fn paused(&self) -> Duration {
        self.paused
    }

    /// The number of transactions that a load without a rate leaves unconfirmed. Nodes accept
    /// transactions faster than they confirm them, and a longer backlog only slows them down.
    pub(crate) const fn backlog_max(&self) -> usize {
        // Engines with instant finality make a block as soon as transactions wait. Other engines
        // take seconds, so they need a longer backlog.
        if self.is_final { 4_000 } else { 30_000 }
    }

    /// All eras, or none if there was no switch.
    pub(crate) fn logged(&self) -> Vec<LoggedEra> {
        if self.past.is_empty() {
            return Vec::new();
        }
        self.past.iter().chain([&self.current]).cloned().collect()
    }

    /// How long the new engine may confirm nothing before it counts as stalled; `None` if there was
    /// no switch.
    pub(crate) fn patience(&self) -> Option<Duration> {
        (!self.past.is_empty())
            .then(|| Stall::patience_for(Some(0), self.is_final, self.block_time))
    }

    pub(crate) fn on_status(&mut self, now: Time, seen: Sighting<'_>) {
        // Reverting to a snapshot can bring back any era, and restarts the nodes. A node that has
        // only missed a switch has been running since before the current era began.
        let has_restarted = seen.uptime < now.since(self.current.span.start);
        if seen.era > self.current.number || seen.id != self.id && has_restarted {
            self.id = seen.id;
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

/// A pause ends when a node has as many peers as before the pause, or has dialled for this long.
const DIAL_TIME_MAX: Duration = Duration::from_secs(3);
/// How long the highest number of peers is remembered. In a switch, the last node to stop loses its
/// peers within this time.
const PEERS_MEMORY: Duration = Duration::from_secs(2);

/// Whether an engine is known to make blocks that are final at once.
pub(crate) fn is_final(engine: &str) -> bool {
    engine::all().any(|it| it.name == engine && it.is_final())
}

/// Polls the targets whenever the witness is silent, to detect that all nodes are down. Runs until
/// the task is aborted.
pub(crate) async fn watch(common: Arc<LoadContext>, is_changing: ChangeProbe) {
    loop {
        sleep(INTERVAL).await;
        let seen_at = common.eras().seen_at;
        // Check for a change before polling, so that the nodes are asked once more after it ends.
        let was_held = common.eras().is_held();
        let was_changing = was_held && is_changing();
        let are_down = common.now().since(seen_at) > INTERVAL && are_all_down(&common).await;
        let is_changing = was_changing || are_down && is_changing();
        let mut eras = common.eras();
        eras.is_changing = is_changing;
        if are_down {
            eras.on_silence();
        }
    }
}

/// The interval between checks. It is a little longer than the witness's polling interval.
const INTERVAL: Duration = Duration::from_millis(120);
/// The timeout of a status request. A slower node is busy or paused, so the next node is asked.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether all targets are down. Asks them in turn, and stops at the first that answers.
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
    use synod_machine::Bytes;

    use super::*;

    const WORK: Sighting<'_> = Sighting {
        era: 1,
        id: None,
        uptime: Duration::ZERO,
        engine: "pow",
        block_time: Duration::from_secs(5),
        is_settled: true,
        peers: 3,
    };
    const PBFT: Sighting<'_> = Sighting { era: 2, id: id(2), engine: "pbft", ..WORK };

    const fn id(byte: u8) -> Option<ChainId> {
        Some(ChainId(Bytes([byte; 8])))
    }

    /// The state after all nodes have stopped. The last node answered at 10 s, with no peers left.
    fn silent() -> Eras {
        let mut eras = Eras::new(WORK);
        eras.on_status(Time::from_secs(9), WORK);
        eras.on_status(Time::from_secs(10), Sighting { peers: 0, ..WORK });
        eras.on_silence();
        assert!(eras.is_held());
        eras
    }

    #[test]
    fn a_snapshot_brings_back_any_era_but_a_node_that_missed_a_switch_does_not() {
        let mut eras = Eras::new(PBFT);
        eras.on_status(Time::from_secs(1), Sighting { uptime: Duration::from_secs(9), ..WORK });
        eras.on_status(Time::from_secs(2), Sighting { id: id(3), engine: "pos", ..PBFT });
        eras.on_status(Time::from_secs(3), WORK);
        let engines = Vec::from_iter(eras.logged().into_iter().map(|era| era.engine));
        assert_eq!(engines, ["pbft", "pos", "pow"]);
    }

    #[test]
    fn a_change_is_awaited_only_while_it_holds_the_clients() {
        let state = |eras: &Eras| (eras.awaits_change(), eras.stopped_since());
        let mut eras = silent();
        assert_eq!(state(&eras), (false, None));
        eras.is_changing = true;
        assert_eq!(state(&eras), (true, Some(Time::from_secs(10))));
        eras.on_status(Time::from_secs(20), Sighting { is_settled: false, ..PBFT });
        assert_eq!(state(&eras), (true, None));
        eras.on_status(Time::from_secs(21), PBFT);
        assert_eq!(state(&eras), (false, None));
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
