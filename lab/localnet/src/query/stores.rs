//! Does a task in the data folders of nodes, wherever these are.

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

/// A node before a switch.
pub(crate) struct NodeState {
    process: PeerState,
    pub(crate) folder: DataFolder,
    /// Whether it keeps the rules of the chain. It may still sabotage overlays.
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

    /// Whether it has faults beside cuts, which may keep it from connecting for any time.
    pub(crate) fn is_impaired(&self) -> bool {
        fault_files::are_more_than_cuts(&self.folder.faults)
    }
}

/// Does a task wherever the node's folder is.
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

/// Does a task for several nodes at the same time. The answers are in their order.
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

/// The state of each node. A folder that is out of reach is reported when its store is read.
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

/// Bounds the memory of a switch. Work on a store mostly waits for the disk.
const OPEN_STORES_MAX: usize = 16;
/// The behaviours that leave the chain alone, as configurations and faults name them.
const HARMLESS: [&str; 3] = ["honest", SABOTEUR, "sabotage"];
