//! Runs tasks on the data folders of nodes, on this machine or a remote one. Most tasks only read,
//! but some create a stopped node's store or add blocks to it.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use synod_node::api::types::Faults;
use synod_node::config::SABOTEUR;
use synod_parallel::ParallelMap;

use crate::description::NodeId;
use crate::error::LocalnetError;
use crate::folder::fault_files;
use crate::folder::store_task::{DataFolder, StoreAnswer, StoreTask, do_store_task};
use crate::network::Network;
use crate::process::PeerState;
use crate::process::machines::{self, Request};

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

/// Runs a task on the machine that holds the node's folder.
pub(crate) fn on_store(
    network: &Network,
    index: NodeId,
    task: &StoreTask,
) -> Result<StoreAnswer, LocalnetError> {
    machines::unpack_returned(network, index)?;
    match machines::holder_of(network, index) {
        Some(machine) => network.machines().ask(machine, &Request::Store(index, task.clone())),
        None => do_store_task(network, index, task),
    }
}

/// Runs a task for several nodes in parallel. The answers are in the order of `indices`.
pub(crate) fn on_stores(
    network: &Network,
    indices: &[NodeId],
    task: &StoreTask,
) -> Vec<Result<StoreAnswer, LocalnetError>> {
    let mut answers = Vec::new();
    _ = ParallelMap::new(indices.len().min(OPEN_STORES_MAX)).run(
        indices.iter(),
        |index, _| Some(on_store(network, *index, task)),
        |answer| {
            answers.extend(answer);
            ControlFlow::Continue(())
        },
    );
    answers
}

/// The state of each node. An unreachable folder gets default values here; the error is reported
/// later, when the node's store is read.
pub(crate) fn node_states(network: &Network) -> BTreeMap<NodeId, NodeState> {
    let indices = network.indices();
    let mut states = BTreeMap::new();
    for (&index, answer) in indices.iter().zip(on_stores(network, &indices, &StoreTask::Inspect)) {
        let folder =
            if let Ok(StoreAnswer::Folder(it)) = answer { *it } else { DataFolder::default() };
        let behaviours = network.nodes()[index].adversary.iter().chain(&folder.faults.behaviour);
        let is_honest = behaviours.into_iter().all(|it| HARMLESS.contains(&it.as_str()));
        states.insert(index, NodeState { process: network.state(index), folder, is_honest });
    }
    states
}

/// The maximum number of stores that are open at once, which bounds the memory use of a switch.
/// Work on a store mostly waits for the disk.
const OPEN_STORES_MAX: usize = 16;
/// The behaviours that do not affect consensus, by their names in configurations and faults.
const HARMLESS: [&str; 3] = ["honest", SABOTEUR, "sabotage"];
