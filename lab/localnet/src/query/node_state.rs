//! [`NodeState`]: whether a node runs, and what the files beside its store say.

use std::collections::BTreeMap;

use synod_node::api::types::Faults;
use synod_node::config::SABOTEUR;

use crate::description::NodeId;
use crate::folder::fault_files;
use crate::folder::store_task::{DataFolder, StoreAnswer, StoreTask};
use crate::network::Network;
use crate::process::PeerState;

/// A node's process state and data folder, as a switch or a liveness check needs them.
pub(crate) struct NodeState {
    process: PeerState,
    pub(crate) folder: DataFolder,
    /// Whether the node follows the consensus rules. It may still sabotage overlays.
    pub(crate) is_honest: bool,
}

impl NodeState {
    pub(crate) const fn faults(&self) -> &Faults {
        &self.folder.faults
    }

    pub(crate) const fn has_process(&self) -> bool {
        self.process.pid().is_some()
    }

    pub(crate) const fn is_paused(&self) -> bool {
        matches!(self.process, PeerState::Paused { .. })
    }

    pub(crate) const fn is_wiped(&self) -> bool {
        self.folder.has_lost_store
    }

    /// Whether the node has faults other than cut links and suspended block production. Such faults
    /// may keep it from connecting indefinitely.
    pub(crate) fn is_impaired(&self) -> bool {
        fault_files::are_more_than_cuts(&self.folder.faults)
    }
}

/// The state of each node. An unreachable folder gets default values here; the error is reported
/// later, when the node's store is read.
pub(crate) fn node_states(network: &Network) -> BTreeMap<NodeId, NodeState> {
    let indices = network.indices();
    let mut states = BTreeMap::new();
    for (&index, answer) in indices.iter().zip(network.on_stores(&indices, &StoreTask::Inspect)) {
        let folder =
            if let Ok(StoreAnswer::Folder(it)) = answer { *it } else { DataFolder::default() };
        let behaviours = network.nodes()[index].adversary.iter().chain(&folder.faults.behaviour);
        let is_honest = behaviours.into_iter().all(|it| HARMLESS.contains(&it.as_str()));
        states.insert(index, NodeState { process: network.state(index), folder, is_honest });
    }
    states
}

/// The behaviours that do not affect consensus, by their names in configurations and faults.
const HARMLESS: [&str; 3] = ["honest", SABOTEUR, "sabotage"];
