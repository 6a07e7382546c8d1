//! The processes of a network's nodes: finds, starts and signals them, here or on other machines.
//!
//! Separate `synod` commands share only the network's directory. They find a node's process by the
//! run file, which the node writes when it is ready, or by the file with its process id. For a node
//! on [another machine](machines), that machine's supervisor looks up the process in the same way.

pub mod core_wait;
pub mod logs;
pub mod machines;
pub mod standalone;
pub mod system;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use synod_node::config::RunFile;

use self::machines::{Machines, Request, in_parallel};
use self::system::Activity;
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::manifest;
use crate::folder::{Folder, create, discard, files, lock, snapshots};

/// The processes of a network's nodes, on this machine or on others.
#[derive(Debug)]
pub(crate) struct Processes {
    /// The `synod` program that runs the nodes.
    pub(crate) program: PathBuf,
    /// The child processes by node. They must be waited for when they end.
    children: BTreeMap<NodeId, Child>,
    /// The size of each node's log when this process started the node.
    log_starts: BTreeMap<NodeId, u64>,
    /// Whether this process has started nodes that end with it. If so, nodes that an action starts
    /// later also end with this process.
    pub(crate) is_attached: bool,
    /// The supervisors of the nodes, if the network spans machines.
    pub(crate) machines: Machines,
}

impl Processes {
    pub(crate) fn new(folder: &Folder, program: &Path) -> Self {
        Self {
            program: program.to_owned(),
            children: BTreeMap::new(),
            log_starts: BTreeMap::new(),
            is_attached: false,
            machines: Machines::of(folder.dir()),
        }
    }

    /// The offset in a node's log at which this process started the node, or 0.
    pub(crate) fn log_start(&self, index: NodeId) -> u64 {
        self.log_starts.get(&index).copied().unwrap_or(0)
    }

    /// The state of a node's process.
    pub(crate) fn state(&self, folder: &Folder, index: NodeId) -> PeerState {
        if let Some(machine) = folder.machine_of(index) {
            return self.machines.state_of(machine, index);
        }
        let config = folder.config_path(index);
        let run = create::run_file(&folder.data_path(index));
        if let Some(run) = run {
            match system::activity(run.pid, &config) {
                Some(Activity::Paused) => return PeerState::Paused { pid: run.pid },
                Some(Activity::Running) => return PeerState::Ready(run),
                None => {}
            }
        }
        let stored_pid = fs::read_to_string(folder.pid_path(index))
            .ok()
            .and_then(|text| text.trim().parse().ok());
        // If the directory is gone, this process still knows its children.
        for pid in stored_pid.into_iter().chain(self.children.get(&index).map(Child::id)) {
            match system::activity(pid, &config) {
                Some(Activity::Paused) => return PeerState::Paused { pid },
                Some(Activity::Running) => return PeerState::Starting { pid },
                None => {}
            }
        }
        PeerState::Stopped
    }

    /// Starts a node's process. If `attached`, the node ends with this process. Otherwise it ends
    /// with the foreground `synod up` that supervises the network, if there is one.
    pub(crate) fn start(
        &mut self,
        folder: &Folder,
        index: NodeId,
        attached: bool,
    ) -> Result<(), LocalnetError> {
        if let Some(machine) = folder.machine_of(index) {
            return self.machines.ask(machine, &Request::Start(vec![index]));
        }
        manifest::check_protocol(folder.description())?;
        // Two commands that start the same node at once would not see each other's process.
        let _lock = folder.lock_node(index)?;
        snapshots::complete_revert(folder)?;
        if self.state(folder, index) != PeerState::Stopped {
            return Err(LocalnetError::Running { peer: folder.nodes()[index].name.clone() });
        }
        discard::discard_old_store(folder, index)?;
        let data = folder.data_path(index);
        // Remove the run file of a killed process, because a run file means that the node is ready.
        RunFile::remove(&data).map_err(|error| LocalnetError::io(&data, error))?;
        let config = folder.config_path(index);
        let log = folder.log_path(index);
        self.log_starts.insert(index, fs::metadata(&log).map_or(0, |metadata| metadata.len()));
        self.is_attached |= attached;
        let supervisor =
            if attached { Some(std::process::id()) } else { lock::supervisor(folder.dir()) };
        let child = system::spawn(&self.program, &["node"], &config, &log, supervisor);
        let child = child.map_err(|error| LocalnetError::io(&self.program, error))?;
        let pid = child.id();
        self.children.insert(index, child);
        synod_crash::point("start/spawned");
        files::write(&folder.pid_path(index), format!("{pid}\n").as_bytes())
    }

    /// Collects the exit status of nodes that have ended, so that no zombie processes remain.
    pub(crate) fn reap(&mut self) {
        self.children.retain(|_, child| !matches!(child.try_wait(), Ok(Some(_))));
    }

    /// Reaps ended child processes. Returns whether the node with index `index` has ended.
    pub(crate) fn has_ended(&mut self, folder: &Folder, index: NodeId) -> bool {
        self.reap();
        !self.children.contains_key(&index) && self.state(folder, index) == PeerState::Stopped
    }

    /// Sends a signal to each node in `indices` that has a process. A failure for one node does not
    /// keep the signal from the others.
    pub(crate) fn signal(
        &self,
        folder: &Folder,
        indices: &[NodeId],
        signal: Signal,
    ) -> Result<(), LocalnetError> {
        let request = |peers| Request::Signal(peers, signal as i32);
        let mut result =
            self.ask_each::<()>(folder, &self.within_reach(folder, indices), request).map(drop);
        for index in folder.own(indices) {
            let Some(pid) = self.state(folder, index).pid() else { continue };
            let config = folder.config_path(index);
            let sent = system::send(pid, &config, signal).map(drop);
            result = result.and(sent.map_err(|error| LocalnetError::io(&config, error)));
        }
        result
    }

    /// Sends each machine a request about the nodes in `indices` that it runs. The machines are
    /// asked in parallel.
    pub(crate) fn ask_each<T: DeserializeOwned + Send>(
        &self,
        folder: &Folder,
        indices: &[NodeId],
        request: impl Fn(Vec<NodeId>) -> Request + Sync,
    ) -> Result<Vec<T>, LocalnetError> {
        let ask = |(machine, peers)| self.machines.ask(machine, &request(peers));
        in_parallel(folder.by_machine(indices), ask).into_iter().collect()
    }

    /// The nodes in `indices` whose machine has not failed or stopped.
    pub(crate) fn within_reach(&self, folder: &Folder, indices: &[NodeId]) -> Vec<NodeId> {
        let is_reached =
            |index: &NodeId| folder.machine_of(*index).is_none_or(|it| self.machines.answers(it));
        indices.iter().copied().filter(is_reached).collect()
    }
}

/// The state of a node's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerState {
    /// Stopped by SIGSTOP.
    Paused {
        /// The process id.
        pid: u32,
    },
    /// Ready: its API answers.
    Ready(RunFile),
    /// Started, but not ready yet.
    Starting {
        /// The process id.
        pid: u32,
    },
    /// There is no process.
    Stopped,
}

impl PeerState {
    /// The process id, if there is a process.
    pub const fn pid(&self) -> Option<u32> {
        match self {
            Self::Paused { pid } | Self::Starting { pid } => Some(*pid),
            Self::Ready(run) => Some(run.pid),
            Self::Stopped => None,
        }
    }

    /// Whether there is a process that is not paused.
    pub(crate) const fn is_active(&self) -> bool {
        matches!(self, Self::Ready(_) | Self::Starting { .. })
    }

    /// The state's name in tables and JSON.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Paused { .. } => "paused",
            Self::Ready(_) => "ready",
            Self::Starting { .. } => "starting",
            Self::Stopped => "stopped",
        }
    }
}

/// The time that nodes get to close their stores and exit. On an idle machine they need
/// milliseconds.
pub const STOP_GRACE: Duration = Duration::from_secs(10);
/// The number of log lines that an error quotes.
pub(crate) const LOG_TAIL_LINES: usize = 10;
