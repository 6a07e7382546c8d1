//! The faults that would not act on a network, and are refused.

use synod_consensus::engine::Makers;
use synod_peer::Behaviour;
use synod_scenario::config::{Action, Direction};

use super::settings::Gossip;
use super::{Description, behaviours};
use crate::error::LocalnetError;

/// Why gossipsub would bypass an action, if it would.
pub(crate) fn why_gossipsub_bypasses(action: &Action) -> Option<&'static str> {
    match *action {
        Action::Cut { direction: Direction::In | Direction::Out, notice: None, .. } => {
            Some("gossipsub cannot be cut in one direction only")
        }
        Action::Turn { behaviour, .. } if behaviour.rewrites_gossip() => Some(
            "gossipsub forwards each message once and unchanged, so it cannot `corrupt` or \
             `repeat`",
        ),
        _ => None,
    }
}

/// Refuses an action that the network's gossip would bypass.
pub(crate) fn check_gossip(
    description: &Description,
    action: &Action,
) -> Result<(), LocalnetError> {
    match why_gossipsub_bypasses(action) {
        Some(reason) if description.deployment.gossip == Gossip::Gossipsub => {
            let message = format!("{reason}; run `synod down`, then `synod up --gossip mesh`");
            Err(LocalnetError::InvalidRequest { message })
        }
        Some(_) | None => Ok(()),
    }
}

/// Refuses a behaviour that would change nothing, because the network lacks what it attacks.
pub fn check_behaviour(
    description: &Description,
    behaviour: Behaviour,
) -> Result<(), LocalnetError> {
    let makers = description.chain.consensus.about().makers();
    let overlays = &description.overlays;
    let need = match behaviour {
        Behaviour::Selfish if makers != Makers::Miners => {
            "proof of work; run `synod switch pow` first"
        }
        Behaviour::Grind | Behaviour::MultiMint if makers != Makers::Stakers => {
            "proof of stake; run `synod switch pos` first"
        }
        Behaviour::Sabotage if overlays.dht.is_empty() && overlays.search.is_empty() => {
            "an overlay to attack; start the network with `--dht` or `--search`"
        }
        _ => return Ok(()),
    };
    let message = format!("a {} needs {need}", behaviours::name(behaviour));
    Err(LocalnetError::InvalidRequest { message })
}
