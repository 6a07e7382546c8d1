//! Generates the proof-of-stake scenario of a seed, with most faults of the proof-of-work
//! scenarios. Block times are whole seconds.
//!
//! Stakers produce blocks during the whole run, so all nodes have the same tip only between two
//! blocks. Scenarios are therefore chosen such that, without faults, a block reaches all nodes well
//! before the next one. This rules out rings of more than four nodes: a block would pass through
//! half of the nodes one after another, two lost messages could cut a node off, and branches would
//! grow faster than the best branch spreads.

use synod_sim::model::{Links, Span, Topology};

use super::faults::{
    COMMON_FAULTS, FaultConfig, FaultPlan, STAKE_BEHAVIOURS, faults, lengthen_payments,
    severe_faults,
};
use super::pow::{Sampler, bare, chain, gossip, limits, links, load, peers, topology, upload};
use crate::config::{
    Action, ChainConfig, Check, Coins, DiskConfig, EngineConfig, FloodConfig, Forgery,
    GossipConfig, Lottery, PeerSelection, Scenario, StopConfig,
};

/// Generates the scenario of a seed.
pub(super) fn draw(seed: u64, nodes: Option<u32>) -> Scenario {
    let mut sampler = Sampler::new(seed, "swarm pos");
    let sampler = &mut sampler;
    let peers = nodes.unwrap_or_else(|| peers(sampler));
    let block_time = Span::from_millis(sampler.one_of(&[4_000, 5_000, 10_000, 30_000]));
    let blocks = |count: u64| Span::from_nanos(block_time.nanos() * count);
    let heal_after = sampler.within(15..=35);
    let config = FaultConfig {
        kinds: &COMMON_FAULTS,
        behaviours: &STAKE_BEHAVIOURS,
        forgeries: &[Forgery::Seal, Forgery::Seal, Forgery::Twice],
        ..FaultConfig::for_pow(peers, block_time, heal_after)
    };
    let mut byzantine_sampler = Sampler::new(seed, "swarm pos, lies");
    let FaultPlan { mut actions, churn, absent } = faults(sampler, &mut byzantine_sampler, &config);
    let mut severe_sampler = Sampler::new(seed, "severe pos");
    actions.extend(severe_faults(&mut severe_sampler, &config));
    actions.push(Action::Heal { at: blocks(heal_after) });
    let engine = engine(sampler, peers);
    let is_epoch = Sampler::new(seed, "lottery").one_in(2);
    let lottery = if is_epoch { Lottery::Epoch } else { Lottery::Parent };
    let gossip = replace_slow_rumours(gossip(sampler), block_time);
    let topology = match topology(sampler, peers) {
        Topology::Ring { .. } => Topology::Complete {},
        // A regular graph of degree 2 is a ring, too.
        Topology::RandomRegular { degree: 2 } if peers > RING_MAX => {
            Topology::RandomRegular { degree: 4 }
        }
        other => other,
    };
    let mut scenario = Scenario {
        name: format!("swarm-pos-{seed}"),
        about: "Generated from a seed of the swarm.".to_string(),
        seed,
        peers,
        codec: sampler.one_in(5),
        real_signatures: false,
        confirmations: sampler.within(2..=6),
        absent: PeerSelection::of(absent),
        topology,
        links: Links {
            upload: upload(sampler, &gossip),
            ..links(sampler, Span::from_nanos(block_time.nanos() / 4))
        },
        gossip,
        limits: limits(sampler),
        disk: DiskConfig {
            sync: Span::from_millis(if sampler.one_in(2) {
                0
            } else {
                sampler.one_of(&[1, 5, 20, 200])
            }),
        },
        churn,
        load: load(sampler, block_time),
        actions,
        stop: StopConfig { blocks: None, time: blocks(heal_after + 10) },
        checks: [Check::Oracles].into(),
        chain: ChainConfig { engine, lottery, ..chain(sampler, block_time) },
        ..bare()
    };
    lengthen_payments(&mut severe_sampler, &mut scenario);
    scenario
}

/// In a ring of at most this size, any two nodes are neighbours or have a neighbour in common.
pub(super) const RING_MAX: u32 = 4;

/// Replaces rumour gossip by flooding if there are fewer than [`ROUNDS_MIN`] gossip rounds per
/// block time.
fn replace_slow_rumours(gossip: GossipConfig, block_time: Span) -> GossipConfig {
    match gossip {
        GossipConfig::Rumour(rumour) if rumour.period.nanos() * ROUNDS_MIN > block_time.nanos() => {
            GossipConfig::Flood(FloodConfig {})
        }
        _ => gossip,
    }
}

/// The minimum number of gossip rounds per block time.
const ROUNDS_MIN: u64 = 10;

fn engine(sampler: &mut Sampler, peers: u32) -> EngineConfig {
    let stake_depth = sampler.one_of(&[1, 3, 10]);
    EngineConfig::Pos {
        minters: sampler.within(u64::from(peers.div_ceil(2))..=u64::from(peers)) as u32,
        stake: Coins(synod_ledger::Amount(sampler.one_of(&[1_000_003, 100_000_000_000]))),
        shares: Vec::new(),
        slasher: sampler.one_in(2),
        finder_share: sampler.one_of(&[0, 10, 255]),
        stake_depth,
        unbonding: u64::from(stake_depth) + sampler.one_of(&[1, 20, 100]),
    }
}
