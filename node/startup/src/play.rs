//! What is special about a node of a private chain, and about one with blocks on demand.

use std::time::Instant;

use synod_consensus::Chain;
use synod_node::config::Config;
use synod_node::driver::{Play, Turn};

use super::StartError;

/// Returns what the driver needs. `is_restored` says whether the node returns from a snapshot.
pub(super) fn start(config: &Config, chain: &Chain, is_restored: bool) -> Play {
    let reward_to = config.mining.as_ref().map(|mining| mining.address);
    let turn = Turn::new(config.mine_after.clone(), config.bootstrap.is_empty(), Instant::now());
    Play::new(reward_to, chain.genesis().is_on_demand().then_some(config.mine), turn, is_restored)
}

/// Checks that other machines cannot reach a node of a private chain.
pub(super) fn check(config: &Config, chain: &Chain) -> Result<(), StartError> {
    match config.public_address() {
        Some(address) if chain.genesis().is_private() => Err(StartError::PlayPublic { address }),
        Some(_) | None => Ok(()),
    }
}
