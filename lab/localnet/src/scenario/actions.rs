//! Executes an action of a scenario, which is a fault or a switch.

use synod_scenario::config::Action;

use crate::control::faults::{execute_locked, lock_for_action};
use crate::error::LocalnetError;
use crate::network::Network;
use crate::switch;

/// Executes an action now, whatever its time, and adds it to the episode. Its nodes must be
/// listed, as by [`Action::draw`]. As in the simulator, it is no error to kill a node that is
/// down, or to start one that runs. A machine that has failed misses the action.
pub async fn execute(network: &mut Network, action: &Action) -> Result<(), LocalnetError> {
    if let Action::Switch(switch) = action {
        return switch::run(network, &switch.as_ref().into(), &|_| {}).await.map(drop);
    }
    let lock = lock_for_action(network).await?;
    execute_locked(network, lock, action).await
}
