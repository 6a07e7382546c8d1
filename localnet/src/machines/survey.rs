//! Which machines answer, and the states of their peers.
//!
//! Callers ask for one node after the other, so all machines are asked at once, and their answers
//! are kept for a moment. A machine that has failed is tried again in the background, and delays a
//! command only once.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde::Serialize;

use crate::error::LocalnetError;
use crate::machines::channel::{Channel, Key};
use crate::machines::clock::ClockOffset;
use crate::machines::request::{Request, Session};
use crate::machines::roster::{Machine, Roster};
use crate::machines::{Machines, archive, in_parallel, lock};
use crate::nodes::network::{self, Network, POLL, PeerState};

/// The state of a machine.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct MachineStatus {
    /// Its name.
    pub name: String,
    /// `running`, `failed`, or `stopped` once its peers are collected.
    pub state: &'static str,
    /// The address at which its peers listen.
    pub address: IpAddr,
    /// The names of its peers.
    pub peers: Vec<String>,
    /// Its clock, if it runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock: Option<ClockOffset>,
    /// Why it counts as failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The last answers of the machines, by their names.
#[derive(Debug, Default)]
pub(super) struct Survey {
    taken_at: Option<Instant>,
    answers: BTreeMap<String, Result<BTreeMap<usize, PeerState>, Failure>>,
}

#[derive(Debug)]
struct Failure {
    supervisor: SocketAddr,
    reason: String,
    /// Finds out whether the machine answers again.
    retry: JoinHandle<bool>,
}

impl Machines {
    /// The state of a node on another machine. If that does not answer, the node counts as stopped.
    pub(crate) fn state_of(&self, machine: &str, index: usize) -> PeerState {
        let mut survey = lock(&self.survey);
        let states = survey.fresh(&self.dir).answers.get(machine).and_then(|it| it.as_ref().ok());
        states.and_then(|states| states.get(&index).cloned()).unwrap_or(PeerState::Stopped)
    }

    /// Whether the supervisor of a machine answers.
    pub(crate) fn answers(&self, machine: &str) -> bool {
        lock(&self.survey).fresh(&self.dir).answers.get(machine).is_some_and(Result::is_ok)
    }
}

/// Fails if the network runs, and a machine's nodes could not be stopped with the others.
pub(crate) fn check_machines_answer(network: &Network) -> Result<(), LocalnetError> {
    match network.silent_machines().first() {
        Some(machine) if network::is_up(network) => Err(LocalnetError::machine(
            machine,
            "it does not answer, so its nodes cannot be stopped; run `synod down` first",
        )),
        Some(_) | None => Ok(()),
    }
}

/// The states of all machines. There are none unless the network spans machines.
pub fn machine_statuses(network: &Network) -> Vec<MachineStatus> {
    in_parallel(network.by_machine(&network.indices()), |(name, indices)| {
        let peers: Vec<_> = indices.iter().map(|it| network.nodes()[*it].name.clone()).collect();
        let is_held = |peer: &String| archive::is_held_by(&network.dir().join(peer), name);
        let session =
            network.check_machine(indices[0]).and_then(|()| network.machines().session(name));
        let (state, clock, error) = match session.and_then(|mut session| session.clock()) {
            Ok(clock) => ("running", Some(clock), None),
            Err(error) if peers.iter().any(is_held) => ("failed", None, Some(error.reason())),
            Err(_) => ("stopped", None, None),
        };
        let address = network.nodes()[indices[0]].ip();
        MachineStatus { name: name.to_owned(), state, address, peers, clock, error }
    })
}

impl Survey {
    /// Lets the next question go to the machines.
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
        // Another command may have started or stopped machines. A session reports a damaged file.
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
) -> Result<BTreeMap<usize, PeerState>, Failure> {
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
