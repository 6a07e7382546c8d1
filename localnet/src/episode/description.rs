//! Describes a network as a scenario, without what has happened to it.

use synod_consensus::PaymentRoute as Route;
use synod_ledger::{Engine, Lottery as Draw, VersionedGenesis};
use synod_node::config::{
    DhtKind, GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER, SearchKind, load_genesis,
};
use synod_scenario::Scenario;
use synod_scenario::config::{
    Action, ChainConfig, Coins, EngineConfig, GossipConfig, Lottery, MeshConfig, OtherEngine,
    OverlaysConfig, PaymentRoute, PeerBehaviour, Retarget,
};
use synod_sim::model::{Span, Topology};

use crate::create::overlays_config;
use crate::error::LocalnetError;
use crate::faults::selection;
use crate::network::Network;
use crate::scenario;
use crate::settings::{Consensus, Gossip, Settings};

/// What all networks of `synod up` have in common. Without a load, validators would make no blocks.
const BASE: &str = "
    name = 'episode'
    peers = 1
    topology.kind = 'complete'
    links.delay = '1 ms'
    load.rate = 5.0
    stop.time = '1 min'";
/// Up to this many nodes all find each other.
const COMPLETE_MAX: usize = 12;
/// The usual number of neighbours in larger networks.
const DEGREE: u32 = 6;

pub(super) fn of(network: &Network) -> Result<Scenario, LocalnetError> {
    if network.manifest().layout.is_some() {
        // The episode has the actions and the churn that have taken place.
        let stored = scenario::stored(network.dir())?;
        return Ok(Scenario { actions: Vec::new(), churn: None, ..stored });
    }
    let settings = &network.manifest().settings;
    let mut scenario = Scenario::parse(BASE).expect("the base is valid");
    scenario.peers = settings.nodes as u32;
    scenario.light = selection(&network.indices()[settings.full_count()..]);
    scenario.chain = chain(settings, &load_genesis(&network.genesis_path())?);
    if settings.hash_rate == 0 {
        scenario.mining.hash_rate = 0.0;
    }
    scenario.gossip = match settings.gossip {
        Gossip::Gossipsub | Gossip::Mesh => {
            GossipConfig::Mesh(MeshConfig { flood_publish: false, ..MeshConfig::default() })
        }
        other => GossipConfig::named(other.name()).unwrap_or_default(),
    };
    scenario.overlays = overlays(settings, overlays_config(network.manifest()).round_ms);
    if settings.nodes > COMPLETE_MAX && settings.validator_count() == 0 {
        scenario.topology = Topology::RandomRegular { degree: DEGREE };
    }
    scenario.links = network.manifest().links().unwrap_or(scenario.links);
    scenario.load = scenario.load.filter(|_| settings.consensus.about().is_final());
    for (name, adversary) in &settings.adversaries {
        let peers = selection(&[network.find(name)?]);
        let behaviour = match adversary.as_str() {
            GRINDER => PeerBehaviour::Grind,
            MULTI_MINTER => PeerBehaviour::MultiMint,
            SABOTEUR => PeerBehaviour::Sabotage,
            SELFISH_MINER => PeerBehaviour::Selfish,
            _ => {
                let validator = serde_json::json!({ "peers": peers, "behaviour": adversary });
                scenario.adversaries.extend(serde_json::from_value(validator).ok());
                continue;
            }
        };
        scenario.actions.push(Action::Turn { at: Span::ZERO, peers, behaviour });
    }
    Ok(scenario)
}

fn chain(settings: &Settings, genesis: &VersionedGenesis) -> ChainConfig {
    let validators = settings.validator_count() as u32;
    let engine = match (&genesis.engine, settings.consensus) {
        (_, Consensus::Other(engine)) => EngineConfig::Other(OtherEngine {
            engine,
            validators: Some(validators),
            params: engine.complete(&settings.params).unwrap_or_default(),
        }),
        (Engine::Pbft(params), _) => EngineConfig::Pbft {
            validators,
            view_timeout: Span::from_millis(params.view_timeout_ms),
            batch_delay: Span::from_millis(params.batch_delay_ms),
            batch_max: params.batch_max,
            checkpoint_interval: params.checkpoint_interval,
            watermark_window: params.watermark_window,
        },
        (Engine::Pos(params), _) => EngineConfig::Pos {
            minters: settings.nodes as u32,
            stake: Coins(settings.stake),
            shares: Vec::new(),
            slasher: params.slasher,
            finder_share: params.finder_share,
            stake_depth: params.stake_depth,
            unbonding: params.unbonding,
        },
        _ => EngineConfig::Pow,
    };
    let ledger = &genesis.ledger;
    ChainConfig {
        engine,
        block_time: Span::from_millis(settings.block_time.as_millis() as u64),
        block_bytes_max: ledger.block_bytes_max,
        payments: settings.payments.map(|route| match route {
            Route::Batches => PaymentRoute::Batches,
            Route::Leader => PaymentRoute::Leader,
            _ => PaymentRoute::Gossip,
        }),
        retarget: match settings.retarget_window {
            window if window > 0 && validators == 0 => Retarget::Lwma { window },
            _ => Retarget::Off,
        },
        lottery: if genesis.lottery() == Draw::Parent { Lottery::Parent } else { Lottery::Epoch },
        subsidy: Coins(ledger.subsidy),
        halving_interval: ledger.halving_interval,
        maturity: ledger.maturity,
        fee_min: Coins(ledger.fee_min),
        ..ChainConfig::default()
    }
}

/// The simulator has synod's own Kademlia in place of libp2p's.
fn overlays(settings: &Settings, round_ms: u64) -> Option<OverlaysConfig> {
    let table = |kind: &DhtKind| if *kind == DhtKind::Chord { "chord" } else { "kademlia" };
    let searches = settings.search.iter().copied().map(SearchKind::name);
    let mut kinds: Vec<String> =
        settings.dht.iter().map(table).chain(searches).map(str::to_owned).collect();
    kinds.dedup();
    let mut overlays = OverlaysConfig::default();
    overlays.kinds = kinds;
    overlays.round = Span::from_millis(round_ms);
    Some(overlays).filter(|overlays| !overlays.kinds.is_empty())
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine;

    use super::*;
    use crate::scenario::Blueprint;

    #[test]
    fn the_description_of_a_network_with_any_engine_makes_such_a_network_again() {
        for about in engine::all() {
            let base = tempfile::tempdir().expect("a directory");
            let settings = Settings {
                consensus: Consensus::named(about.name).expect("the engine exists"),
                regions: vec!["us-east-1".to_owned(), "eu-west-1".to_owned()],
                dht: vec![DhtKind::Chord, DhtKind::KademliaLab],
                search: vec![SearchKind::Flood],
                gossip: Gossip::Plumtree,
                ..Settings::default()
            };
            let network = Network::create(&base.path().join("net"), &settings, "-".as_ref());
            let text = network.and_then(|it| it.export()).expect("a scenario").to_toml();
            let scenario = Scenario::parse(&text).expect("a valid scenario");
            assert_eq!(scenario.links.locations, settings.regions);
            let blueprint = Blueprint::new(&scenario, 1, |_| unreachable!("there are no files"));
            let again = blueprint.expect("real nodes can run it").settings();
            let essence = |it: Settings| {
                (
                    it.consensus,
                    it.validator_count(),
                    it.block_time,
                    it.ledger,
                    it.dht,
                    it.search,
                    it.gossip,
                )
            };
            assert_eq!(essence(again), essence(settings));
        }
    }
}
