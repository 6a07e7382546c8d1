//! Small plans for tests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use synod_consensus::{Chain, Limits, pow};
use synod_dht::mesh;
use synod_ledger::{Amount, Engine, Genesis, LedgerParams, PowParams, Retarget, RulesVersion};
use synod_machine::{Rng, Time};
use synod_peer::{Gossip, GossipParams};
use synod_sim::model::{Distribution, Links, Span, Topology};

use crate::config::Action;
use crate::keys::balances;
use crate::plan::Roster;
use crate::{Load, ScenarioPlan, Stop};

/// A simulated chain with a block time of ten seconds and a constant target.
pub(crate) fn chain() -> Arc<Chain> {
    let target = pow::target_for(1_000, Duration::from_secs(10));
    let pow = PowParams { target, block_time_ms: 10_000, retarget: Retarget::Off, declared: true };
    let ledger = LedgerParams {
        subsidy: Amount(50 * Amount::COIN),
        halving_interval: 100_000,
        maturity: 10,
        block_bytes_max: 1_000_000,
        fee_min: Amount(1),
    };
    let balances = balances(100, Amount(100 * Amount::COIN));
    let engine = Engine::Pow(pow);
    let genesis = Genesis::new(RulesVersion::FIRST, "test".into(), 0, engine, ledger, balances);
    Chain::simulated(genesis).expect("the genesis is valid")
}

/// Nodes with equal hash power and a gossip mesh, in a random regular graph with link delays of 50
/// ms. The run ends when the chain has the height `blocks`, or after an hour.
pub(crate) fn plan(seed: u64, peers: u32, blocks: u64) -> ScenarioPlan {
    let topology = Topology::RandomRegular { degree: 8.min(peers - 1) };
    let graph = topology.build(peers, &mut Rng::new(seed, 0, "topology"));
    let links =
        Links { delay: Some(Distribution::constant(Span::from_millis(50))), ..Links::default() };
    ScenarioPlan {
        name: "test".into(),
        seed,
        chain: chain(),
        gossip: Gossip::Plain(GossipParams::Mesh(mesh::Params::new(Rng::new(seed, 0, "gossip")))),
        limits: Limits::default(),
        power: vec![1; peers as usize],
        hash_rate: 1.0,
        graph: graph.expect("a regular graph of this degree exists"),
        links: links.compile(seed).expect("the links are valid"),
        disk_sync: Duration::ZERO,
        codec: false,
        load: Load {
            rate: 1.0,
            from: Time::from_secs(2),
            until: Time::from_secs(3_600),
            ..Load::NONE
        },
        actions: Vec::new(),
        churn: Vec::new(),
        stop: Stop { blocks, time: Time::from_secs(3_600) },
        absent: Vec::new(),
        confirmations: 6,
        adversaries: BTreeMap::new(),
        schedule: Vec::new(),
        stall_max: None,
        roster: Roster { has_chain: true, light: BTreeSet::new(), replacing: BTreeSet::new() },
        overlays: None,
        eras: Default::default(),
        signatures: crate::config::SignatureScheme::default(),
        has_real_signatures: false,
        warnings: Vec::new(),
    }
}

/// The action with these fields of a scenario file.
pub(crate) fn action(fields: &str) -> Action {
    let table: toml::Table = format!("action = {{ {fields} }}").parse().expect("valid TOML");
    table["action"].clone().try_into().expect("a valid action")
}
