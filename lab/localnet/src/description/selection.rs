//! Converts between a network's nodes and the lists in a scenario's actions.

use crate::description::NodeId;
use synod_scenario::config::{Action, PeerSelection};

/// The nodes with these indices, as an action names them.
pub fn selection(indices: &[NodeId]) -> PeerSelection {
    PeerSelection::of(indices.iter().map(|index| index.peer()))
}

/// The indices of the nodes that an action lists.
pub fn indices_in(action: &Action) -> Vec<NodeId> {
    action.peers().iter().map(|peer| NodeId::from(*peer)).collect()
}
