//! Runs nodes that are stopped or paused, for as long as a handover needs their APIs.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use synod_node::fault_files::{FAULTS_FILE, RESTORED_FILE};

use crate::control::{faults, reconfigure, restart};
use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::lock::NetworkLock;
use crate::folder::{configs, create};
use crate::network::Network;
use crate::poll::Poll;
use crate::process::{PeerState, STOP_GRACE};

/// A guard that returns a network's nodes to their earlier states when it is dropped.
pub(super) struct Awake<'a> {
    pub(super) network: &'a mut Network,
    resumed: Vec<NodeId>,
    started: Vec<Started>,
    /// The value of `is_attached` before the handover: whether started nodes end with this process.
    was_attached: bool,
    /// The network's lock, if the network was stopped. If this process is killed, the lock file
    /// makes the next `synod up` stop the remaining nodes.
    lock: Option<NetworkLock>,
}

struct Started {
    index: NodeId,
    had_crashed: bool,
    /// Whether the node had faults from a snapshot to restore at its next start.
    was_reverted: bool,
}

impl<'a> Awake<'a> {
    pub(super) const fn new(network: &'a mut Network) -> Self {
        let was_attached = network.is_attached();
        Self { network, resumed: Vec::new(), started: Vec::new(), was_attached, lock: None }
    }

    /// Starts the given nodes of a stopped network. Does nothing if the network spans machines,
    /// because only `synod up` starts other machines.
    pub(super) async fn start_network(
        &mut self,
        indices: &[NodeId],
        limit: Duration,
    ) -> Result<(), LocalnetError> {
        if self.network.spans_machines() {
            return Ok(());
        }
        // A `synod up` whose nodes have all crashed may still hold the lock.
        self.lock = self.network.lock().ok();
        if let Some(lock) = &mut self.lock {
            lock.note_start(false).map_err(|error| LocalnetError::io(self.network.dir(), error))?;
        }
        configs::follow_ports(self.network)?;
        configs::wait_for_ports(self.network, &self.network.indices()).await;
        reconfigure::replace_used_ports(self.network)?;
        for &index in indices {
            self.start(index).await?;
        }
        for &index in indices {
            // Ignore the error: the handover is refused later if it needs the failed node.
            let _ = restart::wait_ready(self.network, &[index], limit, |_| {}).await;
        }
        Ok(())
    }

    /// Starts or resumes a node, and waits until it is ready.
    pub(super) async fn wake(
        &mut self,
        index: NodeId,
        limit: Duration,
    ) -> Result<(), LocalnetError> {
        self.network.check_machine(index)?;
        match self.network.state(index) {
            PeerState::Paused { .. } => {
                self.resumed.push(index);
                faults::resume(self.network, &[index]).await?;
            }
            PeerState::Ready(_) | PeerState::Starting { .. } => {}
            PeerState::Stopped => {
                configs::check_files(self.network, &[index])?;
                configs::wait_for_ports(self.network, &[index]).await;
                self.start(index).await?;
            }
        }
        restart::wait_ready(self.network, &[index], limit, |_| {}).await
    }

    /// Pauses the resumed nodes and stops the started ones. Errors are ignored, because a started
    /// node also ends with this process.
    pub(super) fn undo(&mut self) {
        let _ = self.network.signal(&std::mem::take(&mut self.resumed), Signal::SIGSTOP);
        for node in &self.started {
            let signal = if node.had_crashed { Signal::SIGKILL } else { Signal::SIGTERM };
            let _ = self.network.signal(&[node.index], signal);
        }
        let poll = Poll::within(STOP_GRACE);
        for node in self.started.drain(..) {
            poll.until_blocking(|| self.network.has_ended(node.index));
            let _ = self.network.signal(&[node.index], Signal::SIGKILL);
            let data = self.network.data_path(node.index);
            if node.was_reverted && !data.join(RESTORED_FILE).exists() {
                let _ = fs::rename(data.join(FAULTS_FILE), data.join(RESTORED_FILE));
            }
        }
        self.network.processes.is_attached = self.was_attached;
        self.lock = None;
    }

    async fn start(&mut self, index: NodeId) -> Result<(), LocalnetError> {
        let data = self.network.data_path(index);
        self.started.push(Started {
            index,
            had_crashed: create::run_file(&data).is_some(),
            was_reverted: data.join(RESTORED_FILE).exists(),
        });
        self.network.start_each(&[index], true).await
    }
}

impl Drop for Awake<'_> {
    fn drop(&mut self) {
        self.undo();
    }
}
