//! One network on several machines.
//!
//! SSH or Slurm starts a [supervisor](crate::supervisor) on each machine. The supervisor has a
//! folder like the network's own, with only that machine's nodes. It runs them with the same
//! [`Network`](crate::network::Network) type that a single machine uses. A `Network` whose nodes
//! are elsewhere forwards operations on processes and files to the supervisors, but calls the
//! nodes' APIs directly.
//!
//! `docs/decisions/0033-machines.md` has the reasons.

mod approval;
mod archive;
mod channel;
mod clock;
mod deadline;
mod hosts;
mod launch;
mod placement;
mod request;
mod roster;
mod slurm;
mod ssh;
mod survey;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::de::DeserializeOwned;
use synod_parallel::ParallelMap;

pub use self::archive::set_aside;
pub(crate) use self::archive::{
    Keep, abandon, away, create, has_data, has_returned, holder_of, is_held_by, pack, peers_in,
    send, settle, take_back, unpack, unpack_returned,
};
pub(crate) use self::channel::{Channel, Key};
pub use self::clock::ClockOffset;
pub(crate) use self::clock::now_ms;
pub use self::deadline::Deadline;
pub use self::hosts::Host;
pub(crate) use self::hosts::is_name;
pub(crate) use self::launch::{Assignment, Greeting, MARK};
pub use self::placement::Placement;
pub(crate) use self::placement::{
    check_engine_travels, check_memory, divide, has_changed, present_division,
};
pub(crate) use self::request::{LoadPart, Request, Session};
pub(crate) use self::roster::{Machine, Roster, random};
pub(crate) use self::slurm::{assignment, cancel, greet, has_greeted, launch};
pub(crate) use self::ssh::Launcher;
use self::survey::Survey;
use crate::error::LocalnetError;

/// A command's access to the machines of a network.
#[derive(Debug)]
pub(crate) struct Machines {
    dir: PathBuf,
    survey: Mutex<Survey>,
    /// The sessions that hold supervisors. A held supervisor ends when its session closes.
    holds: Vec<Session>,
}

impl Machines {
    pub(crate) fn of(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), survey: Mutex::default(), holds: Vec::new() }
    }

    /// Connects to a machine's supervisor. Fails at once if the machine is known to have failed.
    pub(crate) fn session(&self, machine: &str) -> Result<Session, LocalnetError> {
        let roster = Roster::load(&self.dir)?;
        let found = roster.as_ref().and_then(|roster| Some((roster.find(machine)?, &roster.key)));
        let Some((entry, key)) = found else {
            return Err(LocalnetError::machine(machine, "it is not running; run `synod up`"));
        };
        if let Some(reason) = lock(&self.survey).failure_of(entry) {
            return Err(LocalnetError::machine(machine, reason));
        }
        Session::open(machine, entry.supervisor, key)
    }

    /// Sends one request to a machine, and returns its answer.
    pub(crate) fn ask<T: DeserializeOwned>(
        &self,
        machine: &str,
        request: &Request,
    ) -> Result<T, LocalnetError> {
        let answer = self.session(machine)?.ask(request);
        self.expire();
        answer
    }

    /// Expires the cached node states, so that the next query asks the machines.
    pub(crate) fn expire(&self) {
        lock(&self.survey).expire();
    }

    /// Keeps the sessions of the supervisors that this process has started.
    pub(crate) fn set_holds(&mut self, holds: Vec<Session>) {
        self.holds = holds;
    }

    /// Also holds the supervisors that other commands have restarted, so that they end with this
    /// process. Returns whether a held supervisor is unreachable; its nodes may then still run.
    pub(crate) fn hold(&mut self) -> bool {
        let Ok(Some(roster)) = Roster::load(&self.dir) else { return false };
        let is_current =
            |hold: &Session| roster.machines.iter().any(|it| it.supervisor == hold.address);
        self.holds.retain(|hold| is_current(hold) && hold.channel.is_open());
        for machine in &roster.machines {
            let is_held = self.holds.iter().any(|hold| hold.machine == machine.name);
            if !is_held && self.answers(&machine.name) {
                let hold = Session::hold(&machine.name, machine.supervisor, &roster.key);
                self.holds.extend(hold);
            }
        }
        self.holds.iter().any(|hold| !self.answers(&hold.machine))
    }

    /// Releases the held supervisors, so that they keep running after this process ends.
    pub(crate) fn detach(&mut self) -> Result<(), LocalnetError> {
        self.holds.drain(..).try_for_each(|mut hold| hold.ask(&Request::Release))
    }
}

/// The address from which this machine reaches another one. Nothing is sent.
pub(crate) fn own_address_towards(other: IpAddr) -> io::Result<IpAddr> {
    let any: IpAddr =
        if other.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect((other, DISCARD_PORT))?;
    Ok(socket.local_addr()?.ip())
}

/// The port that `own_address_towards` connects to. Nothing is sent, so any port would do.
const DISCARD_PORT: u16 = 9;

/// Runs `work` for each machine on its own thread, so that the call takes only as long as the
/// slowest machine.
pub(crate) fn in_parallel<M: Send, T: Send>(
    machines: impl IntoIterator<Item = M>,
    work: impl Fn(M) -> T + Sync,
) -> Vec<T> {
    let machines: Vec<M> = machines.into_iter().collect();
    let mut results = Vec::new();
    _ = ParallelMap::new(machines.len()).run(
        machines.into_iter(),
        |machine, _| Some(work(machine)),
        |result| {
            results.extend(result);
            ControlFlow::Continue(())
        },
    );
    results
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
