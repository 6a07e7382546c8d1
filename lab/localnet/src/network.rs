//! A network's folder together with its processes.
//!
//! [`Network`] only opens a network, starts, stops and signals its nodes, and reaches their stores.
//! Every other operation is a function in a module of its own.

pub mod watch;

use std::ops::{ControlFlow, Deref, DerefMut};
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde::de::DeserializeOwned;
use synod_parallel::ParallelMap;

pub use self::watch::{ChangeWatch, is_down};
use crate::description::NodeId;
use crate::description::settings::Settings;
use crate::error::LocalnetError;
use crate::folder::lock::NetworkLock;
use crate::folder::store_task::{StoreAnswer, StoreTask, do_store_task};
use crate::folder::{Folder, create};
use crate::poll::Poll;
use crate::process::machines::{self, Machines, Placement, Request};
use crate::process::{PeerState, Processes};

/// A network's folder, and the processes of its nodes. It dereferences to the [`Folder`].
#[derive(Debug)]
pub struct Network {
    folder: Folder,
    pub(crate) processes: Processes,
}

impl Network {
    /// Creates a network in `dir`. `program` is the `synod` program that runs its nodes.
    pub fn create(dir: &Path, settings: &Settings, program: &Path) -> Result<Self, LocalnetError> {
        let description = settings.describe()?;
        Placement::Here.check(&description)?;
        create::create_locked(dir, &description)?;
        Self::open(dir, program)
    }

    /// Opens the network in `dir`.
    pub fn open(dir: &Path, program: &Path) -> Result<Self, LocalnetError> {
        Self::open_for(dir, program, None)
    }

    /// Opens the part of a network that one machine runs, for that machine's supervisor.
    pub(crate) fn open_share(
        dir: &Path,
        program: &Path,
        machine: &str,
    ) -> Result<Self, LocalnetError> {
        let mut network = Self::open_for(dir, program, Some(machine.to_owned()))?;
        network.processes.is_attached = true;
        Ok(network)
    }

    fn open_for(
        dir: &Path,
        program: &Path,
        share_of: Option<String>,
    ) -> Result<Self, LocalnetError> {
        let folder = Folder::open(dir, share_of)?;
        Ok(Self { processes: Processes::new(&folder, program), folder })
    }

    /// The `synod` program that runs its nodes.
    pub(crate) fn program(&self) -> &Path {
        &self.processes.program
    }

    /// The supervisors of its nodes, if it spans machines.
    pub(crate) const fn machines(&self) -> &Machines {
        &self.processes.machines
    }

    /// Whether the nodes that this process starts end with it.
    pub(crate) const fn is_attached(&self) -> bool {
        self.processes.is_attached
    }

    /// The state of a node's process.
    pub fn state(&self, index: NodeId) -> PeerState {
        self.processes.state(&self.folder, index)
    }

    /// The number of nodes with a process.
    pub fn running_count(&self) -> usize {
        self.nodes().iter().filter(|(index, _)| self.state(*index) != PeerState::Stopped).count()
    }

    /// The nodes in `indices` whose API is ready.
    pub fn ready(&self, indices: &[NodeId]) -> Vec<NodeId> {
        let is_ready = |index: &NodeId| matches!(self.state(*index), PeerState::Ready(_));
        indices.iter().copied().filter(is_ready).collect()
    }

    /// Returns an error if the node is paused. The operating system still accepts connections for a
    /// paused node, so a request would wait until it times out.
    pub fn check_not_paused(&self, index: NodeId) -> Result<(), LocalnetError> {
        match self.state(index) {
            PeerState::Paused { .. } => {
                Err(LocalnetError::Paused { peer: self.nodes()[index].name.clone() })
            }
            PeerState::Ready(_) | PeerState::Starting { .. } | PeerState::Stopped => Ok(()),
        }
    }

    /// Locks the directory against other commands that start or change the network, until the lock
    /// is dropped.
    pub fn lock(&self) -> Result<NetworkLock, LocalnetError> {
        let lock = NetworkLock::acquire(self.dir())
            .map_err(|error| LocalnetError::io(self.dir(), error))?;
        lock.ok_or_else(|| match self.running_count() {
            0 => LocalnetError::Busy { dir: self.dir().to_owned() },
            running => LocalnetError::AlreadyRunning { running, total: self.nodes().count() },
        })
    }

    /// Starts a node's process. If `attached`, the node ends with this process. Otherwise it ends
    /// with the foreground `synod up` that supervises the network, if there is one.
    pub fn start(&mut self, index: NodeId, attached: bool) -> Result<(), LocalnetError> {
        self.processes.start(&self.folder, index, attached)
    }

    /// Like [`start`](Self::start) for several nodes. Other machines start their nodes in parallel.
    pub(crate) async fn start_each(
        &mut self,
        indices: &[NodeId],
        attached: bool,
    ) -> Result<(), LocalnetError> {
        self.ask_each::<()>(indices, Request::Start)?;
        for index in self.own(indices) {
            self.start(index, attached)?;
            synod_crash::point("start/node-started");
            // Starting many processes takes a while, so yield to let the caller handle signals.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Collects the exit status of nodes that have ended, so that no zombie processes remain.
    pub fn reap(&mut self) {
        self.processes.reap();
    }

    /// Reaps ended child processes. Returns whether the node with index `index` has ended.
    pub fn has_ended(&mut self, index: NodeId) -> bool {
        self.processes.has_ended(&self.folder, index)
    }

    /// Sends a signal to each node in `indices` that has a process. A failure for one node does not
    /// keep the signal from the others.
    pub fn signal(&self, indices: &[NodeId], signal: Signal) -> Result<(), LocalnetError> {
        self.processes.signal(&self.folder, indices, signal)
    }

    /// Stops nodes with SIGTERM, and kills any that still run after `grace` with SIGKILL. Returns
    /// the indices of the killed nodes.
    pub async fn stop(
        &mut self,
        indices: &[NodeId],
        grace: Duration,
    ) -> Result<Vec<NodeId>, LocalnetError> {
        self.signal(indices, Signal::SIGTERM)?;
        // A paused process handles SIGTERM only after it is resumed.
        self.signal(indices, Signal::SIGCONT)?;
        let killed = self.wait_ended(indices, grace).await;
        self.kill_all(&killed).await.map(|()| killed)
    }

    /// Kills a node with SIGKILL and waits until it is gone.
    pub async fn kill(&mut self, index: NodeId) -> Result<(), LocalnetError> {
        if self.state(index) == PeerState::Stopped {
            return Err(LocalnetError::NotRunning { peer: self.nodes()[index].name.clone() });
        }
        self.kill_all(&[index]).await
    }

    /// Kills the running nodes in `indices`, all at once, and waits until they are gone.
    pub(crate) async fn kill_all(&mut self, indices: &[NodeId]) -> Result<(), LocalnetError> {
        self.signal(indices, Signal::SIGKILL)?;
        match self.wait_ended(indices, KILL_TIMEOUT).await.first() {
            None => Ok(()),
            Some(&index) => {
                let what = format!("killing {}", self.nodes()[index].name);
                Err(LocalnetError::TimedOut { what, limit: KILL_TIMEOUT, log: Vec::new() })
            }
        }
    }

    /// Sends each machine a request about the nodes in `indices` that it runs. The machines are
    /// asked in parallel.
    pub(crate) fn ask_each<T: DeserializeOwned + Send>(
        &self,
        indices: &[NodeId],
        request: impl Fn(Vec<NodeId>) -> Request + Sync,
    ) -> Result<Vec<T>, LocalnetError> {
        self.processes.ask_each(&self.folder, indices, request)
    }

    /// The nodes in `indices` whose machine has not failed or stopped.
    pub(crate) fn within_reach(&self, indices: &[NodeId]) -> Vec<NodeId> {
        self.processes.within_reach(&self.folder, indices)
    }

    /// Fails with the reason if the machine of a node does not answer.
    pub fn check_machine(&self, index: NodeId) -> Result<(), LocalnetError> {
        match self.machine_of(index) {
            Some(machine) if !self.machines().answers(machine) => {
                self.machines().session(machine).map(drop)
            }
            Some(_) | None => Ok(()),
        }
    }

    /// The names of the machines that do not answer.
    pub fn silent_machines(&self) -> Vec<&str> {
        self.by_machine(&self.indices())
            .into_keys()
            .filter(|it| !self.machines().answers(it))
            .collect()
    }

    /// Makes the supervisors that other commands have restarted end with this process, too. Returns
    /// whether a supervisor that should end with this process is unreachable; its nodes may then
    /// still run.
    pub fn hold_machines(&mut self) -> bool {
        self.processes.machines.hold()
    }

    /// Lets the supervisors that this process has started keep running after this process ends.
    pub fn detach(&mut self) -> Result<(), LocalnetError> {
        self.processes.machines.detach()
    }

    /// Watches for changes made since this `Network` read its description.
    pub fn watch(&self) -> ChangeWatch {
        ChangeWatch::of(self)
    }

    /// Like [`refresh`](Folder::refresh), but through a shared reference: returns a newly opened
    /// network if the description was replaced.
    pub fn refreshed(&self) -> Option<Self> {
        self.is_outdated().then(|| self.watch().open()).flatten()
    }

    /// Waits until the processes of `indices` have ended, at most for `limit`. Returns the indices
    /// of the nodes that still run.
    async fn wait_ended(&mut self, indices: &[NodeId], limit: Duration) -> Vec<NodeId> {
        let mut remaining = indices.to_vec();
        Poll::within(limit)
            .until(|| {
                remaining.retain(|index| !self.has_ended(*index));
                remaining.is_empty()
            })
            .await;
        remaining
    }

    /// Runs a task on the machine that holds the node's folder.
    pub(crate) fn on_store(
        &self,
        index: NodeId,
        task: &StoreTask,
    ) -> Result<StoreAnswer, LocalnetError> {
        machines::unpack_returned(self, index)?;
        match machines::holder_of(self, index) {
            Some(machine) => self.machines().ask(machine, &Request::Store(index, task.clone())),
            None => do_store_task(self, index, task),
        }
    }

    /// Runs a task for several nodes in parallel. The answers are in the order of `indices`.
    pub(crate) fn on_stores(
        &self,
        indices: &[NodeId],
        task: &StoreTask,
    ) -> Vec<Result<StoreAnswer, LocalnetError>> {
        let mut answers = Vec::new();
        _ = ParallelMap::new(indices.len().min(OPEN_STORES_MAX)).run(
            indices.iter(),
            |index, _| Some(self.on_store(*index, task)),
            |answer| {
                answers.extend(answer);
                ControlFlow::Continue(())
            },
        );
        answers
    }
}

impl Deref for Network {
    type Target = Folder;

    fn deref(&self) -> &Folder {
        &self.folder
    }
}

impl DerefMut for Network {
    fn deref_mut(&mut self) -> &mut Folder {
        &mut self.folder
    }
}
/// The maximum time for a killed process to disappear.
pub(crate) const KILL_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum number of stores that are open at once, which bounds the memory use of a switch.
/// Work on a store mostly waits for the disk.
const OPEN_STORES_MAX: usize = 16;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::control::restart::wait_ready;
    use crate::folder::configs::{self, check_files};
    use crate::process::STOP_GRACE;
    use crate::testing::waiting_program;

    fn network(program: &str) -> (tempfile::TempDir, Network) {
        let base = tempfile::tempdir().expect("the directory can be created");
        let settings = Settings { nodes: 2, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, Path::new(program));
        (base, network.expect("the settings are valid"))
    }

    #[test]
    fn damaged_files_are_detected_before_any_peer_starts() {
        let (_base, network) = network("unused");
        check_files(&network, &[NodeId(0), NodeId(1)]).expect("the files are unchanged");
        let config = fs::read_to_string(network.config_path(NodeId(1))).expect("the file exists");
        let moved = config.replace("data = \"data\"", "data = \"other\"");
        fs::write(network.config_path(NodeId(1)), moved).expect("the file can be written");
        let error = configs::check_files(&network, &[NodeId(1)])
            .expect_err("no command would find the peer");
        assert!(error.to_string().contains("`data` must be \"data\""), "{error}");
        fs::write(network.config_path(NodeId(1)), "x = 1").expect("the file can be written");
        configs::check_files(&network, &[NodeId(0)])
            .expect("only the other peer's file is damaged");
        let error = configs::check_files(&network, &[NodeId(0), NodeId(1)])
            .expect_err("a configuration is damaged");
        assert_eq!(error.code(), "config_invalid", "{error}");
        fs::write(network.genesis_path(), "x = 1").expect("the file can be written");
        let error =
            configs::check_files(&network, &[NodeId(0)]).expect_err("the genesis is damaged");
        assert_eq!(error.code(), "config_invalid", "{error}");
    }

    #[tokio::test]
    async fn another_command_can_find_and_pause_a_started_peer() {
        let (base, mut network) = network("unused");
        network.processes.program = waiting_program(base.path());
        network.start(NodeId(0), false).expect("the peer is stopped");
        let other = Network::open(&base.path().join("net"), Path::new("unused"))
            .expect("the network exists");
        let state = other.state(NodeId(0));
        assert!(matches!(state, PeerState::Starting { .. }), "{state:?}");
        assert_eq!(other.state(NodeId(1)), PeerState::Stopped);
        assert!(matches!(network.start(NodeId(0), false), Err(LocalnetError::Running { .. })));
        other.signal(&[NodeId(0)], Signal::SIGSTOP).expect("the peer can be signalled");
        while !matches!(other.state(NodeId(0)), PeerState::Paused { .. }) {
            tokio::task::yield_now().await;
        }
        other.signal(&[NodeId(1)], Signal::SIGSTOP).expect("a missing process is not an error");
        network.kill(NodeId(0)).await.expect("the peer runs");
        assert_eq!(other.state(NodeId(0)), PeerState::Stopped);
        assert!(matches!(network.kill(NodeId(0)).await, Err(LocalnetError::NotRunning { .. })));
    }

    #[tokio::test]
    async fn the_error_for_a_peer_that_ends_at_once_contains_its_log() {
        let (_base, mut network) = network("/usr/bin/false");
        network.start(NodeId(1), false).expect("the peer is stopped");
        fs::write(network.log_path(NodeId(1)), "port in use\n").expect("the file can be written");
        let error = wait_ready(&mut network, &[NodeId(1)], Duration::from_secs(60), |_| {})
            .await
            .expect_err("the peer ended");
        assert_eq!(error.to_string(), "peer2 stopped; its log ends with:\n  port in use");
    }

    #[tokio::test]
    async fn waiting_for_a_peer_that_is_never_ready_times_out() {
        let (base, mut network) = network("unused");
        network.processes.program = waiting_program(base.path());
        network.start(NodeId(0), false).expect("the peer is stopped");
        let error = wait_ready(&mut network, &[NodeId(0)], Duration::ZERO, |_| {})
            .await
            .expect_err("the peer is never ready");
        assert!(matches!(error, LocalnetError::TimedOut { .. }), "{error}");
        assert_eq!(
            network
                .stop(&[NodeId(0), NodeId(1)], STOP_GRACE)
                .await
                .expect("the peers can be stopped"),
            Vec::<NodeId>::new()
        );
    }

    #[test]
    fn only_one_command_holds_the_lock() {
        let (base, network) = network("unused");
        let lock = network.lock().expect("the lock is free");
        let other = Network::open(&base.path().join("net"), Path::new("unused"))
            .expect("the network exists");
        assert!(matches!(other.lock(), Err(LocalnetError::Busy { .. })));
        drop(lock);
        other.lock().expect("the lock is free again");
    }
}
