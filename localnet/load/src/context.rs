//! What the clients of a running load share: its plan, its nodes, and which of these answer.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use synod_node::api::client::Client;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::signing::Payers;
use crate::{LoadPlan, Schedule, batches};

/// The API of a node that transactions are sent to.
#[derive(Debug)]
pub struct Endpoint {
    /// The node's name.
    pub name: String,
    /// A client of the API.
    pub client: Client,
}

/// The state that all clients share.
pub(crate) struct LoadContext {
    pub(crate) plan: LoadPlan,
    pub(crate) schedule: Option<Schedule>,
    /// The number of transactions that a load without a rate leaves unconfirmed.
    pub(crate) backlog_max: usize,
    pub(crate) start: Instant,
    /// The clients that run in this process.
    pub(crate) clients: Range<usize>,
    pub(crate) targets: Vec<Endpoint>,
    /// The first this many targets get the transactions, as long as one of them answers.
    pub(crate) preferred: usize,
    /// For each target, the transactions that wait for its next request.
    pub(crate) queues: Vec<mpsc::UnboundedSender<batches::Queued>>,
    pub(crate) payers: Payers,
    /// For each target, the time until which it gets no transactions, in milliseconds after the
    /// start.
    pub(crate) down_until_ms: Vec<AtomicU64>,
}

impl LoadContext {
    /// The target of the transaction with this number. The transactions of this process take turns.
    pub(crate) fn target_of(&self, number: u64) -> usize {
        let clients = self.plan.clients as u64;
        let turn = number / clients * self.clients.len() as u64 + number % clients;
        (turn % self.preferred as u64) as usize
    }

    pub(crate) fn is_up(&self, index: usize) -> bool {
        let now = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.down_until_ms[index].load(Ordering::Relaxed) <= now
    }

    pub(crate) fn set_down(&self, index: usize) {
        let until =
            u64::try_from((self.start.elapsed() + RETRY_DELAY).as_millis()).unwrap_or(u64::MAX);
        self.down_until_ms[index].store(until, Ordering::Relaxed);
    }
}

/// The time before an unreachable node is tried again.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(500);
