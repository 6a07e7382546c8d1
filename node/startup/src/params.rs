//! The parameters of a node's protocols, from its configuration.

use std::collections::BTreeSet;
use std::sync::Arc;

use synod_consensus::adversary::Behaviour;
use synod_consensus::engine::Makers;
use synod_consensus::{Chain, Limits, light};
use synod_dht::content_routing::Dht;
use synod_dht::{Identity as PublicIdentity, broadcast, flood, mesh, neighbours, plumtree};
use synod_ledger::{BLOCK_BYTES_MAX, SecretKey};
use synod_machine::{Bytes, Rng};
use synod_node::Emulation;
use synod_node::config::{Config, GRINDER, GossipKind, MULTI_MINTER, SABOTEUR, SELFISH_MINER};
use synod_node::net::Identity;
use synod_node::reload::mining_address;
use synod_peer::{ChainNodeParams, ChainParts, Gossip, GossipParams, Parts};

use super::{StartError, public_key, seed_of, unix_ms};

/// The parts of the node but its overlays, which depend on the driver's table of nodes.
pub(super) fn params(
    config: &Config,
    chain: &Arc<Chain>,
    identity: &Identity,
    signer: &SecretKey,
    emulation: &Emulation,
) -> Result<Parts, StartError> {
    let key = public_key(identity);
    let seed = seed_of(identity);
    let mut parts = Parts {
        behaviour: match config.adversary.as_deref() {
            Some(GRINDER) => synod_peer::Behaviour::Grind,
            Some(MULTI_MINTER) => synod_peer::Behaviour::MultiMint,
            Some(SABOTEUR) => synod_peer::Behaviour::Sabotage,
            Some(SELFISH_MINER) => synod_peer::Behaviour::Selfish,
            // All other adversaries are validators, whose behaviour is set in `chain_node_params`.
            _ => synod_peer::Behaviour::Honest,
        },
        ..Parts::default()
    };
    let neighbours = neighbours::Params {
        own: PublicIdentity(Bytes(key)),
        kept: validators(chain),
        neighbours_min: config.network.neighbours_min,
        rng: Rng::new(seed, unix_ms(), "neighbours"),
    };
    let gossip = gossip(config.network.gossip, Rng::new(seed, unix_ms(), "gossip"));
    let gossip = emulation.gossip.clone().unwrap_or(gossip);
    let mut keeper = chain_node_params(config, chain, identity, signer)?;
    if let (ChainNodeParams::Full(params), Some(limits)) = (&mut keeper, &emulation.limits) {
        params.limits =
            Limits { bodies_bytes_max: params.limits.bodies_bytes_max, ..limits.clone() };
    }
    parts.chain = Some(ChainParts::new(keeper, gossip, neighbours));
    Ok(parts)
}

/// The parameters of the full or light chain node.
fn chain_node_params(
    config: &Config,
    chain: &Arc<Chain>,
    identity: &Identity,
    signer: &SecretKey,
) -> Result<ChainNodeParams, StartError> {
    let key = PublicIdentity(Bytes(public_key(identity)));
    if config.light {
        if validators(chain).contains(&key) {
            let why = "it is a validator of its chain, and a light client cannot vote".to_owned();
            return Err(StartError::Light { why });
        }
        let params = light::Params::new(Arc::clone(chain), light::Limits::default());
        return params
            .map(ChainNodeParams::Light)
            .map_err(|error| StartError::Light { why: error.to_string() });
    }
    Ok(ChainNodeParams::Full(synod_consensus::Params {
        chain: Arc::clone(chain),
        limits: limits(chain, seed_of(identity)),
        miner: mining_address(config, chain),
        signer: Some(signer.clone()),
        behaviour: check_adversary(config, chain).expect("`serve` has checked the adversary"),
        // Nodes that mine for the same address must not build identical blocks.
        extra: seed_of(identity),
    }))
}

/// How much a replica keeps in memory. The limit on recent blocks also sets that on UTXOs, which
/// take several times as much: each recent block keeps its own version of them, and a snapshot
/// copies them on its way to the disk.
fn limits(chain: &Chain, seed: u64) -> Limits {
    // Votes wait for a snapshot. With equal limits, all validators would write theirs at one
    // height, and no quorum could go on meanwhile.
    let spread = if chain.about().is_final() { seed as usize % BLOCK_BYTES_MAX } else { 0 };
    Limits { bodies_bytes_max: BLOCK_BYTES_MAX + spread, ..Limits::default() }
}

/// The chain's validators. Every node stays connected to all of them, so that it can send a
/// transaction to all if the primary is faulty (Castro and Liskov 1999, section 4.1).
fn validators(chain: &Chain) -> BTreeSet<PublicIdentity> {
    chain
        .genesis()
        .engine
        .validators()
        .iter()
        .map(|validator| PublicIdentity(validator.key.0))
        .collect()
}

/// The node's behaviour as a validator, or an error if the chain lacks the role that the configured
/// adversary needs.
pub(super) fn check_adversary(config: &Config, chain: &Chain) -> Result<Behaviour, StartError> {
    let Some(name) = config.adversary.as_deref() else { return Ok(Behaviour::Honest) };
    let makers = chain.about().makers();
    // The role that an adversary needs if it is not a validator, and whether the chain has that
    // role.
    let miner_role = match name {
        GRINDER | MULTI_MINTER => Some(("stakers", makers == Makers::Stakers)),
        SABOTEUR => Some(("overlays", config.overlays.is_on())),
        SELFISH_MINER => Some(("miners", makers == Makers::Miners)),
        _ => None,
    };
    if let Some((role, has_role)) = miner_role {
        let missing = || StartError::Adversary { name: name.to_owned(), role };
        return has_role.then_some(Behaviour::Honest).ok_or_else(missing);
    }
    let behaviour = chain.adversary(name);
    behaviour.ok_or_else(|| StartError::Adversary { name: name.to_owned(), role: "validators" })
}

fn gossip(kind: GossipKind, rng: Rng) -> Gossip {
    match kind {
        GossipKind::Chord => Gossip::Broadcast(broadcast::Params::new(Dht::Chord, rng)),
        GossipKind::Flood => Gossip::Plain(GossipParams::Flood(flood::Params { rng })),
        GossipKind::Gossipsub => Gossip::Plain(GossipParams::Host),
        GossipKind::Kadcast => Gossip::Broadcast(broadcast::Params::new(Dht::Kademlia, rng)),
        GossipKind::Mesh => Gossip::Plain(GossipParams::Mesh(mesh_params(rng))),
        GossipKind::Plumtree => Gossip::Plumtree(plumtree::Params::new(rng)),
    }
}

/// The parameters of the gossip protocol `mesh`. They equal those of the node's gossipsub, so that
/// the two can be compared.
fn mesh_params(rng: Rng) -> mesh::Params {
    mesh::Params { flood_publish: false, ..mesh::Params::new(rng) }
}
