//! Turns a plan's `switch` action into a switch request for the network's current nodes.

use synod_consensus::adversary::Behaviour;
use synod_machine::PeerId;
use synod_scenario::config::{PeerSelection, PlannedEra, Switch, takes_stakes};

use crate::description::{NodeId, Nodes, STAKES};
use crate::switch::SwitchRequest;

/// The request for a planned era. Nodes that were removed by hand are left out.
pub(super) fn request(switch: &Switch, era: &PlannedEra, nodes: &Nodes) -> SwitchRequest {
    let is_present = |peer: &PeerId| nodes.contains(NodeId::from(*peer));
    let mut switch = switch.clone();
    if takes_stakes(era.chain.about())
        && let Some(stakes) = switch.params.get_mut(STAKES).and_then(|it| it.as_array_mut())
    {
        let mut owners =
            switch.validators.iter().chain(&switch.minters).flat_map(PeerSelection::listed);
        stakes.retain(|_| owners.next().is_none_or(|owner| is_present(&owner)));
    }
    for selection in switch.validators.iter_mut().chain(&mut switch.minters) {
        *selection = PeerSelection::of(selection.listed().filter(is_present));
    }
    let mut request = SwitchRequest::from(&switch);
    for (index, node) in nodes.iter() {
        let behaviour = era.adversaries.get(&index.peer()).unwrap_or(&Behaviour::Honest);
        request.adversaries.push((node.name.clone(), behaviour.name().to_owned()));
    }
    request
}
