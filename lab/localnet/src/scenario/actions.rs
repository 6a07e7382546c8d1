//! Executes an action of a scenario, which is a fault or a switch.

use synod_scenario::config::Action;

use crate::control::faults::{execute_locked, lock_for_action};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::switch;

/// Executes an action now, whatever its scheduled time, and adds it to the fault history. The
/// action must list its nodes explicitly, as after [`Action::draw`]. As in the simulator, it is not
/// an error to kill a node that is down, or to start a running node. The action skips a machine
/// that has failed.
pub async fn execute(network: &mut Network, action: &Action) -> Result<(), LocalnetError> {
    if let Action::Switch(switch) = action {
        return switch::run(network, &switch.as_ref().into(), &|_| {}).await.map(drop);
    }
    let lock = lock_for_action(network).await?;
    execute_locked(network, lock, action).await
}
