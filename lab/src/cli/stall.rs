//! Warns when a command leaves a network that cannot go on.

use std::time::Duration;

use synod_localnet::network::Network;
use synod_localnet::query::{liveness, status};

use super::violation;
use crate::shell::warn_once;

/// The change is made, so a network that cannot be asked gets no warning and causes no error.
pub(super) async fn warn(network: &Network) {
    _ = tokio::time::timeout(TIME_MAX, check(network)).await;
}

async fn check(network: &Network) {
    let has_validators = !network.validators().is_empty();
    if let Ok(Some(stall)) = liveness::stall(network).await {
        // Some engines make blocks without a quorum.
        let makes_blocks =
            has_validators && !network.description().chain.consensus.about().is_final();
        let effect = if makes_blocks { "no block becomes final" } else { "the chain cannot go on" };
        warn_once([format!("{effect}: {stall}; {}", stall.remedy())]);
    }
    if has_validators {
        violation::warn(status::status(network).await.fork().as_ref());
    }
}

/// A node that hangs must not hold up the command.
const TIME_MAX: Duration = Duration::from_secs(10);
