//! Converts between a network's nodes and the lists in a scenario's actions.

use synod_machine::PeerId;
use synod_scenario::config::{Action, PeerSelection};

/// The nodes with these indices, as an action names them.
pub fn selection(indices: &[usize]) -> PeerSelection {
    PeerSelection::of(indices.iter().map(|index| PeerId(*index as u32)))
}

/// The indices of the nodes that an action lists.
pub fn indices_in(action: &Action) -> Vec<usize> {
    action.peers().iter().map(|peer| peer.0 as usize).collect()
}
