//! The record of a run, which the simulator, real networks and the load generator fill.

mod client;
mod eras;
mod latency;
mod meter;
mod nodes;
mod saturation;
pub mod searches;
mod stall;
mod throughput;
pub(crate) mod traffic;
mod under_load;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use synod_ledger::{Bundling, Height, SignatureCount};
use synod_machine::{MessageCount, PeerId, Time};

pub use self::client::{ClientTimes, LatencyPhases};
pub use self::eras::LoggedEra;
pub use self::latency::LatencyHistogram;
pub use self::meter::{EraMeter, MeteredEra};
pub use self::nodes::{NodeCosts, NodeUsage};
pub use self::saturation::{Bottleneck, Bound, Busiest, CoreUse, Saturation};
pub use self::stall::Stall;
pub use self::throughput::{Throughput, carried_per_second};
use crate::metrics::Figure;

/// The transactions, blocks and counters of a simulated or real run.
#[derive(Clone, Debug, Default)]
pub struct RunLog {
    /// The time that is measured.
    pub window: Range<Time>,
    /// The transactions of the whole run, unless the backend has not followed any.
    pub transactions: Option<Vec<LoggedTx>>,
    /// What each of these stands for. All numbers of the log count single transactions.
    pub bundling: Bundling,
    /// The number of transactions that a peer refused, in the whole run.
    pub refused: u64,
    /// The blocks of the whole run, without the genesis and the first blocks of eras.
    pub blocks: Vec<LoggedBlock>,
    /// The depth of the deepest reorganisation, in the whole run.
    pub reorganisation_depth: u64,
    /// What all peers sent within the window, by kind of message.
    pub sent: BTreeMap<String, MessageCount>,
    /// The number of rounds that began within the window, if the engine counts [`ROUNDS`]. It is
    /// the count of the validator that has begun the most.
    ///
    /// [`ROUNDS`]: Self::ROUNDS
    pub rounds: Option<u64>,
    /// The processor time of all peers within the window, if it was counted.
    pub cpu_seconds: Option<f64>,
    /// What each node has used within the window, in the order of their numbers.
    pub nodes: Vec<NodeUsage>,
    /// The most bytes that a node has sent within one second of the window, if that was counted.
    pub busiest_second_bytes: Option<f64>,
    /// The estimator of the metric `payments_per_second`.
    pub throughput: Throughput,
    /// What was saturated within the window, if the backend has measured that.
    pub saturation: Option<Saturation>,
    /// When a simulated run turned off its load and its miners, if it did. The rest of the window
    /// serves its checks.
    pub wound_down: Option<Time>,
    /// The eras in their order, if the run has a switch. The gaps between them are the pauses.
    pub eras: Vec<LoggedEra>,
    /// An entry for each full node that was absent at first and has started, in the whole run. It
    /// is `None` if the node has not caught up.
    pub catch_ups: Vec<Option<CatchUp>>,
}

/// What a late node has needed to reach the height that the chain had at its start.
#[derive(Clone, Copy, Debug)]
pub struct CatchUp {
    /// The time from its start.
    pub took: Duration,
    /// The bytes that it has received in that time.
    pub bytes: u64,
}

/// The times of a transaction.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoggedTx {
    /// When its client sent it, or was due to.
    pub submitted: Option<Time>,
    /// When a peer acknowledged it. A peer that crashes may pass one on without that.
    pub accepted: Option<Time>,
    /// When half of the peers had it final, or with all its confirmations. If a simulated run has
    /// lost more than half, the first peer stands in for them. The load generator follows one
    /// chain instead, and logs when it has seen the transaction there.
    pub committed: Option<Time>,
    /// The node that has acknowledged it.
    pub node: Option<PeerId>,
    /// The time from its submission until that node had committed it.
    pub client_latency: Option<Duration>,
    /// The parts of that time, if the backend has followed them.
    pub phases: Option<LatencyPhases>,
    /// Whether neither the chain nor a running node has it at the end, as with the loser of a
    /// double spend. Nobody waits for it then.
    pub is_dropped: bool,
    /// In the log of an era, whether it was pending at the era's end.
    pub(crate) is_carried_over: bool,
}

/// A transaction made within the window.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct MeasuredPayment {
    /// The time at which a peer acknowledged the transaction, in seconds since the start of the
    /// run.
    pub at: f64,
    /// The time from the acknowledgement until the transaction was committed, in seconds; `None` if
    /// it was not committed by the end of the run. A transaction is committed when it is final at
    /// half of the peers. If the engine makes no block final, they need the block that gives it the
    /// plan's number of confirmations.
    pub took: Option<f64>,
}

/// A block that has been on a peer's chain.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoggedBlock {
    /// When the first peer had it.
    pub found: Time,
    /// Its height.
    pub height: Height,
    /// Whether it is on the main chain at the end.
    pub is_on_chain: bool,
    /// The number of its transactions.
    pub transactions: usize,
    /// Its length with its header and certificate, weighed by the run's `bundling`.
    pub bytes: usize,
    /// The node that has made it, if that is known.
    pub maker: Option<PeerId>,
}

/// What the processes of real nodes have used within a window.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProcessUsage {
    /// The length of the window times the number of peers.
    pub peer_seconds: f64,
    /// The processor time of all processes.
    pub cpu_seconds: f64,
    /// How long their threads have waited for a core, where the system reports it.
    pub core_wait_seconds: Option<f64>,
    /// The mean of the peers' memory peaks, where the system reports them.
    pub memory_peak_bytes: Option<f64>,
    /// The bytes that all sockets sent.
    pub wire_bytes: u64,
    /// The signatures that all processes made and verified.
    pub signatures: SignatureCount,
}

impl LoggedTx {
    /// Whether it was accepted, and still waits for its commit.
    pub(crate) const fn is_pending(&self) -> bool {
        self.accepted.is_some() && self.committed.is_none() && !self.is_dropped
    }

    pub(crate) fn is_accepted_in(&self, window: &Range<Time>) -> bool {
        self.accepted.is_some_and(|at| window.contains(&at))
    }

    pub(crate) fn latency(&self) -> Option<Duration> {
        Some(self.committed.filter(|_| !self.is_carried_over)?.since(self.accepted?))
    }
}

impl RunLog {
    /// The event that an engine counts at each validator when a round begins.
    pub const ROUNDS: &str = "rounds";

    /// The transactions that were accepted within the window.
    pub fn accepted(&self) -> impl Iterator<Item = &LoggedTx> {
        self.transactions.iter().flatten().filter(|tx| tx.is_accepted_in(&self.window))
    }

    /// The same in order of time, each with its times in seconds. A bundle is one of them.
    pub fn payments(&self) -> Vec<(MeasuredPayment, &LoggedTx)> {
        let mut accepted: Vec<&LoggedTx> = self.accepted().collect();
        accepted.sort_by_key(|tx| (tx.accepted, tx.committed));
        let payment = |tx: &LoggedTx| {
            let at = secs(tx.accepted?.since(Time::ZERO));
            Some(MeasuredPayment { at, took: tx.latency().map(secs) })
        };
        accepted.into_iter().filter_map(|tx| Some((payment(tx)?, tx))).collect()
    }

    /// Their number.
    pub fn accepted_count(&self) -> usize {
        self.bundling.transactions(self.accepted().count())
    }

    /// How many of these were committed by the end.
    pub fn committed_count(&self) -> usize {
        self.bundling.transactions(self.accepted().filter(|tx| tx.committed.is_some()).count())
    }

    /// Their times from submission to acknowledgement.
    pub fn acceptance_latencies(&self) -> LatencyHistogram {
        self.accepted().filter_map(|tx| Some(tx.accepted?.since(tx.submitted?))).collect()
    }

    /// Their times from submission until their clients had them committed.
    pub fn client_latencies(&self) -> LatencyHistogram {
        self.accepted().filter_map(|tx| tx.client_latency).collect()
    }

    /// The committed transactions per second, by an estimator.
    pub fn throughput_by(&self, estimator: Throughput) -> f64 {
        let window = self.time_of_rates(estimator);
        let logged = estimator.of(self.transactions.as_deref().unwrap_or_default(), &window);
        logged * f64::from(self.bundling.size())
    }

    /// The share of the window's blocks that are not on the main chain.
    pub(crate) fn stale_rate(&self) -> Figure {
        let found = self.found().count() as f64;
        ratio(found - self.on_chain().count() as f64, found).ok_or(NONE_FOUND)
    }

    /// The share of the heights at which the window has several blocks.
    pub(crate) fn fork_rate(&self) -> Figure {
        let mut heights: BTreeMap<Height, u64> = BTreeMap::new();
        for block in self.found() {
            *heights.entry(block.height).or_default() += 1;
        }
        let forked = heights.values().filter(|count| **count > 1).count();
        ratio(forked as f64, heights.len() as f64).ok_or(NONE_FOUND)
    }

    /// The blocks that were found within the window.
    pub(crate) fn found(&self) -> impl Iterator<Item = &LoggedBlock> {
        self.blocks.iter().filter(|block| self.window.contains(&block.found))
    }

    /// Those of them that are on the main chain.
    pub(crate) fn on_chain(&self) -> impl Iterator<Item = &LoggedBlock> {
        self.found().filter(|block| block.is_on_chain)
    }

    pub(crate) fn total_sent(&self) -> MessageCount {
        let mut total = MessageCount::default();
        for count in self.sent.values() {
            total.add(count.messages, count.bytes);
        }
        total
    }

    /// The length of the window.
    pub(crate) fn seconds(&self) -> f64 {
        secs(self.window.end.since(self.window.start))
    }
}

const NONE_FOUND: &str = "no block was found within the window";

impl ProcessUsage {
    /// The figure of the metric `cpu_cores_per_peer`.
    pub fn cores_per_peer(&self) -> Figure {
        ratio(self.cpu_seconds, self.peer_seconds).ok_or(NO_PEER)
    }

    /// The figure of the metric `core_wait_share`.
    pub fn core_wait_share(&self) -> Figure {
        ratio(self.core_wait_seconds.ok_or(NOT_REPORTED)?, self.peer_seconds).ok_or(NO_PEER)
    }

    /// The figure of the metric `memory_peak`.
    pub fn memory_peak(&self) -> Figure {
        self.memory_peak_bytes.ok_or(NOT_REPORTED)
    }
}

const NO_PEER: &str = "no node ran within the window";
const NOT_REPORTED: &str = "the operating system does not report it";

pub(super) fn secs(span: Duration) -> f64 {
    span.as_secs_f64()
}

pub(super) fn ratio(part: f64, whole: f64) -> Option<f64> {
    (whole > 0.0).then(|| part / whole)
}
