//! One network on several machines.
//!
//! SSH or Slurm starts a [supervisor] on each machine. It has a folder like the network's own, with
//! its share of the nodes, and runs them with the same [`Network`] as on one machine. A `Network`
//! whose nodes are elsewhere forwards operations on processes and files to the supervisors. It
//! reaches the nodes' APIs directly.
//!
//! `docs/decisions/0033-machines.md` has the reasons.

mod approval;
mod archive;
mod channel;
mod clock;
mod collect;
mod deadline;
mod deploy;
mod hosts;
mod membership;
mod placement;
mod request;
mod roster;
mod share;
mod slurm;
mod ssh;
pub mod supervisor;
mod survey;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::de::DeserializeOwned;
use synod_parallel::ParallelMap;

pub use self::archive::set_aside;
pub(crate) use self::channel::Channel;
pub use self::clock::ClockOffset;
pub use self::collect::Uncollected;
pub(crate) use self::collect::{Keep, collect};
pub use self::deadline::Deadline;
pub use self::hosts::Host;
pub use self::placement::Placement;
pub(crate) use self::placement::check_engine_travels;
pub(crate) use self::request::{Request, Session};
use self::roster::Roster;
pub(crate) use self::share::local_folder;
pub use self::survey::MachineStatus;
use self::survey::Survey;
use crate::error::LocalnetError;
use crate::nodes::network::Network;

/// The machines of a network, as a command reaches them.
#[derive(Debug)]
pub(crate) struct Machines {
    dir: PathBuf,
    survey: Mutex<Survey>,
    /// The supervisors that this process has started. They end when these sessions do.
    holds: Vec<Session>,
}

impl Machines {
    pub(crate) fn of(dir: &Path) -> Self {
        Self { dir: dir.to_owned(), survey: Mutex::default(), holds: Vec::new() }
    }

    /// Connects to a machine's supervisor. A machine that is known to have failed costs no wait.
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
        lock(&self.survey).expire();
        answer
    }
}

impl Network {
    /// Whether supervisors on other machines run the nodes.
    pub fn spans_machines(&self) -> bool {
        self.machine_of(self.nodes().first()).is_some()
    }

    /// The machine of a node, unless this process runs it itself.
    pub fn machine_of(&self, index: usize) -> Option<&str> {
        let place = self.nodes().get(index)?.place.as_ref();
        place.filter(|_| self.share_of.is_none()).map(|place| place.machine.as_str())
    }

    /// These nodes by their machines. It is empty unless the network spans machines.
    pub(crate) fn by_machine(&self, indices: &[usize]) -> BTreeMap<&str, Vec<usize>> {
        let mut shares: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for &index in indices {
            if let Some(machine) = self.machine_of(index) {
                shares.entry(machine).or_default().push(index);
            }
        }
        shares
    }

    /// Sends a request about its share of these nodes to each machine, to all at once.
    pub(crate) fn ask_each<T: DeserializeOwned + Send>(
        &self,
        indices: &[usize],
        request: impl Fn(Vec<usize>) -> Request + Sync,
    ) -> Result<Vec<T>, LocalnetError> {
        let ask = |(machine, peers)| self.machines.ask(machine, &request(peers));
        in_parallel(self.by_machine(indices), ask).into_iter().collect()
    }

    /// Lets machines that other commands have restarted end with this process, too. Returns whether
    /// one that it holds is cut off, so that its peers may still run.
    pub fn hold_machines(&mut self) -> bool {
        let Ok(Some(roster)) = Roster::load(self.dir()) else { return false };
        let is_current =
            |hold: &Session| roster.machines.iter().any(|it| it.supervisor == hold.address);
        self.machines.holds.retain(|hold| is_current(hold) && hold.channel.is_open());
        for machine in &roster.machines {
            let is_held = self.machines.holds.iter().any(|hold| hold.machine == machine.name);
            if !is_held && self.answers(&machine.name) {
                let hold = Session::hold(&machine.name, machine.supervisor, &roster.key);
                self.machines.holds.extend(hold);
            }
        }
        self.machines.holds.iter().any(|hold| !self.answers(&hold.machine))
    }

    /// Lets the supervisors that this process has started go on without it.
    pub fn detach(&mut self) -> Result<(), LocalnetError> {
        self.machines.holds.drain(..).try_for_each(|mut hold| hold.ask(&Request::Release))
    }
}

/// The address from which this machine reaches another one. Nothing is sent.
pub fn own_address_towards(other: IpAddr) -> io::Result<IpAddr> {
    let any: IpAddr =
        if other.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect((other, DISCARD_PORT))?;
    Ok(socket.local_addr()?.ip())
}

/// Any port would do.
const DISCARD_PORT: u16 = 9;

/// Does `work` for each machine on a thread of its own, so that the slowest alone decides the time.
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

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
