//! Checks of single validators: whom they take for a validator, and how they enter a view.

use synod_machine::PeerId;
use synod_peer::Peer;
use synod_sim::World;

use super::{CheckResult, Oracle, Verdict};
use crate::Trial;

/// Checks that a validator recognises the other validators. A node that passes for one of them gets
/// votes, and is asked about lost ones.
pub(super) fn check_identities(world: &World<Trial>, peer: PeerId, host: &Peer) -> CheckResult {
    let Some(agreement) = host.replica().agreement() else { return Ok(()) };
    let validators = world.experiment().scenario_plan().validators();
    for neighbour in world.net().neighbours(peer) {
        let original = world.experiment().faults().twins().original(neighbour);
        if let Some(validator) =
            agreement.validator_at(neighbour).filter(|id| validators.node_of(*id) != original)
        {
            let reason =
                format!("node {} takes node {} for validator {}", peer.0, neighbour.0, validator.0);
            return Err(Verdict::Unsafe(Oracle::Agreement, reason));
        }
    }
    Ok(())
}
