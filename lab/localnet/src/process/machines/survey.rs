//! Which machines answer, and the states of their nodes.
//!
//! Callers query one node after another, so this module asks all machines in parallel and caches
//! their answers briefly. A failed machine is retried in the background, and so delays a command
//! only once.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::channel::{Channel, Key};
use super::request::{Request, Session};
use super::roster::{Machine, Roster};
use super::{Machines, in_parallel, lock};
use crate::description::NodeId;
use crate::poll::POLL;
use crate::process::PeerState;

/// The last answer of each machine, by the machine's name.
#[derive(Debug, Default)]
pub(super) struct Survey {
    taken_at: Option<Instant>,
    answers: BTreeMap<String, Result<BTreeMap<NodeId, PeerState>, Failure>>,
}

#[derive(Debug)]
struct Failure {
    supervisor: SocketAddr,
    reason: String,
    /// Finds out whether the machine answers again.
    retry: JoinHandle<bool>,
}

impl Machines {
    /// The state of a node on another machine. If the machine does not answer, the node counts as
    /// stopped.
    pub(crate) fn state_of(&self, machine: &str, index: NodeId) -> PeerState {
        let mut survey = lock(&self.survey);
        let states = survey.fresh(&self.dir).answers.get(machine).and_then(|it| it.as_ref().ok());
        states.and_then(|states| states.get(&index).cloned()).unwrap_or(PeerState::Stopped)
    }

    /// Whether the supervisor of a machine answers.
    pub(crate) fn answers(&self, machine: &str) -> bool {
        lock(&self.survey).fresh(&self.dir).answers.get(machine).is_some_and(Result::is_ok)
    }
}

impl Survey {
    /// Expires the cached answers, so that the next query asks the machines.
    pub(super) const fn expire(&mut self) {
        self.taken_at = None;
    }

    /// Why a machine's supervisor did not answer when it was last asked.
    pub(super) fn failure_of(&self, machine: &Machine) -> Option<&str> {
        let failure = self.answers.get(&machine.name)?.as_ref().err()?;
        (failure.supervisor == machine.supervisor).then_some(&failure.reason)
    }

    fn fresh(&mut self, dir: &Path) -> &Self {
        if self.taken_at.is_some_and(|at| at.elapsed() < POLL) {
            return self;
        }
        let mut before = std::mem::take(&mut self.answers);
        // Reload the roster, because another command may have started or stopped machines. A
        // damaged roster is ignored here; `Machines::session` reports it.
        if let Ok(Some(Roster { machines, key, .. })) = Roster::load(dir) {
            let failures = machines.iter().map(|it| before.remove(&it.name).and_then(Result::err));
            let ask = |(it, failure): (&Machine, _)| (it.name.clone(), ask(it, key, failure));
            self.answers.extend(in_parallel(machines.iter().zip(failures), ask));
        }
        self.taken_at = Some(Instant::now());
        self
    }
}

fn ask(
    machine: &Machine,
    key: Key,
    before: Option<Failure>,
) -> Result<BTreeMap<NodeId, PeerState>, Failure> {
    let supervisor = machine.supervisor;
    let failed = |reason| {
        let retry = thread::spawn(move || {
            thread::sleep(RETRY_INTERVAL);
            Channel::connect(supervisor, &key).is_ok()
        });
        Failure { supervisor, reason, retry }
    };
    if let Some(failure) = before.filter(|failure| failure.supervisor == supervisor) {
        if !failure.retry.is_finished() {
            return Err(failure);
        }
        if !failure.retry.join().unwrap_or(false) {
            return Err(failed(failure.reason));
        }
    }
    let session = Session::open(&machine.name, supervisor, &key);
    session.and_then(|mut it| it.poll(&Request::States)).map_err(|error| failed(error.reason()))
}

/// The pause between attempts to reach a machine that has failed.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
