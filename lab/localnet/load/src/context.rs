//! The state that the clients of a running load share: the plan, the nodes, and which nodes answer.

use std::ops::Range;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use futures::FutureExt as _;
use synod_machine::Time;
use synod_node::api::client::Client;
use synod_node::api::types::Status;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::endpoints::Endpoints;
use crate::eras::Eras;
use crate::signing::Payers;
use crate::{Endpoint, LoadPlan, Schedule, batches};

/// The state that all clients share.
pub(crate) struct LoadContext {
    pub(crate) plan: LoadPlan,
    pub(crate) schedule: Option<Schedule>,
    pub(crate) eras: Mutex<Eras>,
    pub(crate) start: Instant,
    /// The clients that run in this process.
    pub(crate) clients: Range<usize>,
    pub(crate) targets: RwLock<Endpoints>,
    pub(crate) payers: Payers,
}

/// The current timing and limits by which the clients send.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// The time from which the schedule counts. The pause of each switch postpones it.
    pub(crate) origin: Instant,
    /// Whether the clients must send nothing, because no node answers or a new era is starting.
    pub(crate) is_held: bool,
    /// Whether the clients are held while a command changes the network. No time limit ends the
    /// load meanwhile.
    pub(crate) awaits_change: bool,
    /// The number of transactions that a load without a rate leaves unconfirmed.
    pub(crate) backlog_max: usize,
}

impl LoadContext {
    /// Makes `present` the targets. Each new node gets a task in `senders`.
    pub(crate) fn set_targets(self: &Arc<Self>, present: &[Endpoint], senders: &mut JoinSet<()>) {
        let queues = self.targets.write().unwrap_or_else(PoisonError::into_inner).set(present);
        for (peer, queue) in queues {
            senders.spawn(batches::run(Arc::clone(self), peer, queue).boxed());
        }
    }

    pub(crate) fn targets(&self) -> RwLockReadGuard<'_, Endpoints> {
        self.targets.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn eras(&self) -> MutexGuard<'_, Eras> {
        self.eras.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The time since the start, including pauses.
    pub(crate) fn now(&self) -> Time {
        Time::ZERO + self.start.elapsed()
    }

    pub(crate) fn pace(&self) -> Pace {
        let eras = self.eras();
        Pace {
            origin: self.start + eras.paused(),
            is_held: eras.is_held(),
            awaits_change: eras.awaits_change(),
            backlog_max: self.plan.backlog_max.unwrap_or(eras.backlog_max()),
        }
    }

    /// Updates the eras from a node's status. If the clients were held, all targets count as up
    /// again at once.
    pub(crate) fn on_status(&self, status: &Status) {
        let mut eras = self.eras();
        let was_held = eras.is_held();
        eras.on_status(self.now(), status.into());
        if was_held {
            for state in &self.targets().states {
                state.down_until_ms.store(0, Ordering::Relaxed);
            }
        }
    }

    pub(crate) fn client(&self, index: usize) -> Client {
        self.targets().all[index].client.clone()
    }

    /// The target of the transaction with this number. This process sends to the targets in turn.
    pub(crate) fn target_of(&self, number: u64) -> usize {
        let clients = self.plan.clients as u64;
        let turn = number / clients * self.clients.len() as u64 + number % clients;
        let turns = &self.targets().turns;
        turns[(turn % turns.len() as u64) as usize]
    }

    pub(crate) fn is_up(&self, index: usize) -> bool {
        let now = u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX);
        let state = &self.targets().states[index];
        state.is_present && state.down_until_ms.load(Ordering::Relaxed) <= now
    }

    pub(crate) fn set_down(&self, index: usize) {
        let until =
            u64::try_from((self.start.elapsed() + RETRY_DELAY).as_millis()).unwrap_or(u64::MAX);
        self.targets().states[index].down_until_ms.store(until, Ordering::Relaxed);
    }
}

/// The time before an unreachable node is tried again.
pub(crate) const RETRY_DELAY: Duration = Duration::from_millis(500);
