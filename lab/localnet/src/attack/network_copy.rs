//! A running copy of a network, which an attack may ruin.

use std::time::Duration;

use nix::sys::signal::Signal;

use crate::attack::attacked_network::{AttackedNetwork, POLL};
use crate::attack::attacker_node::NodeFolder;
use crate::control::restart;
use crate::error::LocalnetError;
use crate::network::Network;
use crate::poll::Poll;
use crate::snapshot;

/// The time limit for the copy's nodes to start, and again to connect.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// The longest wait for killed nodes.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

/// A running copy of a network. Dropping it ends its nodes and removes its files.
pub(super) struct NetworkCopy {
    pub(super) attacked: AttackedNetwork,
    _folder: NodeFolder,
}

impl NetworkCopy {
    /// Copies a network in its present state, and starts the copy on other ports of this machine.
    pub(super) async fn start(original: &AttackedNetwork) -> Result<Self, LocalnetError> {
        let folder = NodeFolder::of(&original.network, "copy");
        let dir = folder.path().join("net");
        snapshot::copy_running(&original.network, &folder.path().join("state"), &dir).await?;
        let network = Network::open(&dir, original.network.program())?;
        let mut copy = Self { attacked: original.with_network(network), _folder: folder };
        let network = &mut copy.attacked.network;
        let peers = &original.indices(&original.full_peers);
        peers.iter().try_for_each(|index| network.start(*index, true))?;
        restart::wait_ready(network, peers, START_TIMEOUT, |_| {}).await?;
        restart::connect(network, peers, START_TIMEOUT, |_| {}).await?;
        Ok(copy)
    }
}

impl Drop for NetworkCopy {
    fn drop(&mut self) {
        let full_peers = &self.attacked.indices(&self.attacked.full_peers);
        let network = &mut self.attacked.network;
        // A node that cannot be killed ends with this process.
        let _ = network.signal(full_peers, Signal::SIGKILL);
        Poll::within(KILL_TIMEOUT)
            .every(POLL / 10)
            .until_blocking(|| full_peers.iter().all(|it| network.has_ended(*it)));
    }
}
