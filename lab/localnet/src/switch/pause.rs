//! Stops the nodes for a switch, and starts them again whether or not the switch succeeds.

use std::collections::BTreeMap;
use std::fs::File;
use std::mem;
use std::time::Duration;

use nix::sys::signal::Signal;
use synod_ledger::{Genesis, Height};

use crate::control::reload::StaleNode;
use crate::control::{change, faults, restart, up};
use crate::description::NodeId;
use crate::error::{LocalnetError, SwitchError};
use crate::folder::change_lock::ChangeLock;
use crate::folder::configs;
use crate::folder::create::save_genesis;
use crate::folder::lock::NetworkLock;
use crate::network::Network;
use crate::poll::Poll;
use crate::process::{PeerState, STOP_GRACE};
use crate::query::node_state::NodeState;
use crate::query::processes;
use crate::switch::Switched;
use crate::switch::plan::Plan;

/// A network whose nodes are temporarily stopped. Dropping this guard starts them again.
pub(super) struct Pause<'a> {
    network: &'a mut Network,
    /// The nodes that were told to stop, and may not have ended yet.
    stopping: Vec<NodeId>,
    to_start: Vec<NodeId>,
    /// The nodes to start and to pause again.
    to_pause: Vec<NodeId>,
    /// The locks that keep other commands from starting nodes.
    folders: Vec<File>,
    /// The network's lock. If this process is killed, the lock file makes the next `synod up` stop
    /// the remaining nodes.
    _start: Option<NetworkLock>,
}

impl<'a> Pause<'a> {
    pub(super) fn new(
        network: &'a mut Network,
        nodes: &BTreeMap<NodeId, NodeState>,
    ) -> Result<Self, LocalnetError> {
        // A damaged folder has no lock, and its node cannot start.
        let folders = nodes.keys().flat_map(|index| network.lock_node(*index)).collect();
        let running = Vec::from_iter(nodes.keys().copied().filter(|it| nodes[it].has_process()));
        // A `synod up` in the foreground holds this lock, and watches the nodes itself.
        let mut start = if running.is_empty() { None } else { network.lock().ok() };
        if let Some(lock) = &mut start {
            lock.note_start(false).map_err(|error| LocalnetError::io(network.dir(), error))?;
        }
        let (to_pause, to_start) = running.iter().partition(|index| nodes[index].is_paused());
        Ok(Self { network, stopping: running, to_start, to_pause, folders, _start: start })
    }

    pub(super) const fn network(&self) -> &Network {
        self.network
    }

    pub(super) async fn stop(&mut self) -> Result<(), LocalnetError> {
        self.network.stop(&self.stopping, STOP_GRACE).await?;
        self.stopping.clear();
        self.check_stopped()
    }

    /// Commits the new era. Returns the nodes whose machines missed the commit; they stay down.
    pub(super) async fn commit(
        &mut self,
        lock: &ChangeLock,
        plan: &Plan,
        genesis: &Genesis,
    ) -> Result<Vec<StaleNode>, LocalnetError> {
        self.check_stopped()?;
        save_genesis(&lock.staging()?, genesis)?;
        let committed = change::commit(self.network, lock, plan.new.clone()).await;
        let is_new = self.network.description().chain.era == plan.new.chain.era;
        if is_new || self.network.has_pending_change() {
            // A node that has not got all new files would go on in the old era.
            let has_files = |index: &NodeId| {
                committed.as_ref().is_ok_and(|stale| stale.iter().all(|it| it.index != *index))
            };
            let starting = plan.starting.iter().copied().filter(|_| plan.is_running);
            (self.to_pause, self.to_start) =
                starting.filter(has_files).partition(|index| plan.nodes[index].is_paused());
            let era = plan.new.chain.era;
            let outcome = String::new();
            let error = |cause| SwitchError::Start { era, cause: Box::new(cause), outcome };
            return Ok(committed.map_err(error)?);
        }
        committed
    }

    /// Starts the nodes, and waits for their APIs. Returns the nodes that were started and not
    /// paused.
    pub(super) async fn end(&mut self, limit: Duration) -> Result<Vec<NodeId>, LocalnetError> {
        let started = self.to_start.clone();
        configs::wait_for_ports(self.network, &started).await;
        self.start()?;
        restart::wait_ready(self.network, &started, limit, |_| {}).await?;
        while let Some(&index) = self.to_pause.last() {
            restart::start_to_pause(self.network, index)?;
            restart::wait_ready(self.network, &[index], limit, |_| {}).await?;
            faults::pause(self.network, &[index]).await?;
            self.to_pause.pop();
        }
        Ok(started)
    }

    /// Starts the nodes, and waits until they are connected and past the terminal block. Returns a
    /// warning if the nodes run but the wait times out.
    pub(super) async fn enter_era(
        &mut self,
        plan: &Plan,
        terminal: Height,
        limit: Duration,
    ) -> Result<Option<String>, LocalnetError> {
        let started = self.end(limit).await?;
        let network = &*self.network;
        let mut full = started.clone();
        full.retain(|index| !plan.configs[index].light);
        let entering = async {
            wait_above(network, &full, terminal, limit).await?;
            let states = || started.iter().map(|index| &plan.nodes[index]);
            if states().any(NodeState::is_impaired) {
                return Ok(());
            }
            // A light client gets no headers from the stores, so it stays behind if it is cut off.
            let has_cuts = states().any(|node| !node.folder.faults.cut.is_empty());
            restart::connect(network, if has_cuts { &full } else { &started }, limit, |_| {}).await
        };
        tokio::select! {
            entered = entering => Ok(entered.err().map(|error| error.to_string())),
            stopped = up::wait_any_stopped(network, &started) => Err(processes::stopped_error(network, stopped)),
        }
    }

    /// Adds each node to the report's started, paused or stopped nodes, by the state of its
    /// process.
    pub(super) fn report_states(&self, report: &mut Switched) {
        for (index, node) in self.network.nodes().iter() {
            let list = match self.network.state(index) {
                PeerState::Paused { .. } => &mut report.paused,
                PeerState::Ready(_) | PeerState::Starting { .. } => &mut report.started,
                PeerState::Stopped => &mut report.stopped,
            };
            list.push(node.name.clone());
        }
    }

    fn check_stopped(&self) -> Result<(), LocalnetError> {
        match self.network.nodes().iter().find(|(it, _)| self.network.state(*it).pid().is_some()) {
            Some((_, node)) => Err(SwitchError::Disturbed { node: node.name.clone() }.into()),
            None => Ok(()),
        }
    }

    /// Starts the nodes that are not to be paused, and continues if one fails to start.
    fn start(&mut self) -> Result<(), LocalnetError> {
        self.folders.clear();
        let mut result = Ok(());
        for index in mem::take(&mut self.to_start) {
            match self.network.start(index, self.network.is_attached()) {
                // Another command was waiting for the folder's lock, and has started the node.
                Err(LocalnetError::Running { .. }) => {}
                started => result = result.and(started),
            }
        }
        result
    }
}

impl Drop for Pause<'_> {
    /// Errors are ignored, because `synod status` shows a node that is down.
    fn drop(&mut self) {
        let poll = Poll::within(STOP_GRACE);
        let stopping = mem::take(&mut self.stopping);
        for &index in &stopping {
            poll.until_blocking(|| self.network.has_ended(index));
            let _ = change::kill_own(self.network, index);
        }
        configs::wait_for_ports_blocking(self.network, &stopping);
        let _ = self.start();
        for index in mem::take(&mut self.to_pause) {
            if self.network.state(index).pid().is_none() {
                let _ = restart::start_to_pause(self.network, index);
            }
            let _ = self.network.signal(&[index], Signal::SIGSTOP);
        }
    }
}

/// Waits until each node has a final block above height `terminal`, and so is in the new era.
async fn wait_above(
    network: &Network,
    indices: &[NodeId],
    terminal: Height,
    limit: Duration,
) -> Result<(), LocalnetError> {
    let poll = Poll::within(limit);
    for &index in indices {
        let client = network.client(index);
        while !client
            .status()
            .await
            .is_ok_and(|it| it.last_final.is_some_and(|it| it.height > terminal))
        {
            if !poll.again().await {
                let name = &network.nodes()[index].name;
                let what = format!("waiting until {name} has reached the new era");
                return Err(poll.timed_out(what, Vec::new()));
            }
        }
    }
    Ok(())
}
