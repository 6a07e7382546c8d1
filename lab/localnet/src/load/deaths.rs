//! The nodes that stop during a load.

use serde::Serialize;

use crate::description::NodeId;
use crate::network::Network;
use crate::process::PeerState;
use crate::query::processes::{self, Failure};

/// A node that ran when a load began, and no longer runs at its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StoppedNode {
    /// The node's name.
    pub name: String,
    /// Why the node has stopped by itself. `None` if a command or a signal has stopped it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The nodes of a network that have a process.
pub fn running_nodes(network: &Network) -> Vec<NodeId> {
    let mut running = network.indices();
    running.retain(|index| network.state(*index) != PeerState::Stopped);
    running
}

/// The nodes among those that `were_running` which have stopped since. Removed nodes and those of
/// failed machines do not count.
pub fn stopped_nodes(network: &Network, were_running: &[NodeId]) -> Vec<StoppedNode> {
    let mut stopped = network.within_reach(&network.indices());
    stopped.retain(|it| were_running.contains(it) && network.state(*it) == PeerState::Stopped);
    let mut failures = processes::failures(network, &stopped);
    let describe = |index: NodeId| StoppedNode {
        name: network.nodes()[index].name.clone(),
        error: failures.remove(&index).map(Failure::into_text),
    };
    stopped.into_iter().map(describe).collect()
}
