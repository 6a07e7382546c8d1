//! What is special about a node of a devnet: it listens on this machine only, and may return from a
//! snapshot.

use std::time::Instant;

use synod_consensus::Chain;
use synod_node::config::Config;
use synod_node::driver::{Play, Turn};
use synod_node::net::Multiaddr;

use super::StartError;

/// Returns what the driver needs. `is_restored` says whether the node returns from a snapshot.
pub(super) fn start(config: &Config, chain: &Chain, is_restored: bool) -> Play {
    let reward_to = config.mining.as_ref().map(|mining| mining.address);
    let turn = Turn::new(config.mine_after.clone(), config.bootstrap.is_empty(), Instant::now());
    Play::new(reward_to, chain.genesis().is_play().then_some(config.mine), turn, is_restored)
}

/// Checks that other machines cannot reach a node of a devnet: its keys may be known to
/// everybody.
pub(super) fn check(config: &Config, chain: &Chain) -> Result<(), StartError> {
    let is_loopback = |address: &Multiaddr| {
        ["/ip4/127.", "/ip6/::1/"].iter().any(|start| address.to_string().starts_with(start))
    };
    let public =
        config.listen.iter().find(|address| !is_loopback(address)).map(ToString::to_string);
    let public =
        public.or_else(|| (!config.api.ip().is_loopback()).then(|| config.api.to_string()));
    match public.filter(|_| chain.genesis().is_play()) {
        Some(address) => Err(StartError::PlayPublic { address }),
        None => Ok(()),
    }
}
