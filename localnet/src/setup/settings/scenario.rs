//! Converts the settings of `synod up` to the scenario and the deployment that make a network.

use serde_json::json;
use synod_collections::Collect;
use synod_consensus::PaymentRoute as Route;
use synod_consensus::engine::EngineError;
use synod_ledger::{EngineFields, Lottery as Draw};
use synod_node::config::{
    Defence, DhtKind, GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER, SearchKind,
};
use synod_scenario::config::{
    Action, ChainConfig, Coins, EngineConfig, GossipConfig, Lottery, MeshConfig, OtherEngine,
    OverlaysConfig, PaymentRoute, PeerBehaviour, Retarget,
};
use synod_scenario::{Scenario, real};
use synod_sim::model::{Span, Topology};

use super::{Consensus, Gossip, Settings, links_between, peer_name};
use crate::control::faults::selection;
use crate::error::LocalnetError;
use crate::setup::create::overlay_round_ms;
use crate::setup::deployment::Deployment;

/// What all networks of `synod up` have in common. Without a load, validators would make no blocks.
const BASE: &str = "
    name = 'local'
    peers = 1
    topology.kind = 'complete'
    links.delay = '1 ms'
    load.rate = 5.0
    stop.time = '1 min'";
/// Up to this many nodes all find each other.
const COMPLETE_MAX: usize = 12;
/// The usual number of neighbours in larger networks.
const DEGREE: u32 = 6;

impl Settings {
    /// The network as a scenario. That leaves out its [`deployment`](Self::deployment).
    pub(crate) fn scenario(&self) -> Result<Scenario, LocalnetError> {
        let mut scenario = Scenario::parse(BASE).expect("the base is valid");
        scenario.name.clone_from(&self.name);
        scenario.peers = self.nodes as u32;
        scenario.light = selection(&Vec::from_iter(self.full_count()..self.nodes));
        scenario.chain = self.chain()?;
        if self.hash_rate == 0 {
            scenario.mining.hash_rate = 0.0;
        }
        scenario.gossip = match self.gossip {
            Gossip::Gossipsub | Gossip::Mesh => {
                GossipConfig::Mesh(MeshConfig { flood_publish: false, ..MeshConfig::default() })
            }
            other => GossipConfig::named(other.name()).unwrap_or_default(),
        };
        scenario.overlays = overlays(self, overlay_round_ms(self));
        if self.nodes > COMPLETE_MAX && self.validator_count() == 0 {
            scenario.topology = Topology::RandomRegular { degree: DEGREE };
        }
        scenario.links = links_between(self.regions.clone()).unwrap_or(scenario.links);
        scenario.load = scenario.load.filter(|_| self.consensus.about().is_final());
        for index in 0..self.nodes {
            if let Some(adversary) = self.adversaries.get(&peer_name(index)) {
                add_adversary(&mut scenario, index, adversary);
            }
        }
        Ok(scenario)
    }

    /// What only real nodes have.
    pub(crate) fn deployment(&self) -> Deployment {
        Deployment {
            transport: self.transport,
            gossip: self.gossip,
            hash_rate: self.hash_rate.saturating_mul(self.full_count() as u64),
            wallets: self.wallets.clone(),
            devnet: self.play.clone(),
        }
    }

    /// The parameters of the engine: those that are set, and the defaults of the others.
    pub fn all_params(&self) -> Result<EngineFields, EngineError> {
        self.consensus.about().complete_params(&self.chosen_params())
    }

    /// The parameters that are set, or for which real nodes have another default than the engine.
    fn chosen_params(&self) -> EngineFields {
        let defaults: &[(&str, u64)] = match (self.consensus, self.lottery) {
            // Processes that share a few cores need longer to fill a batch. The other two are the
            // example in Castro and Liskov 1999, section 4.3.
            (Consensus::Pbft, _) => {
                &[("batch_delay_ms", 10), ("checkpoint_interval", 100), ("watermark_window", 200)]
            }
            // Three epochs of 64 blocks. Of the 64 bits of a seed, honest stakers with a majority
            // give more than 32. The other values are those of a genesis file.
            (Consensus::Pos, Draw::Epoch) => &[("stake_depth", 192), ("unbonding", 256)],
            (Consensus::Pos, Draw::Parent) => &[("stake_depth", 32), ("unbonding", 256)],
            (Consensus::Other(_) | Consensus::Pow, _) => &[],
        };
        let defaults = defaults.iter().map(|&(name, value)| (name.to_owned(), value.into()));
        let set = self.params.iter().map(|(name, value)| (name.replace('-', "_"), value.clone()));
        defaults.chain(set).collect_map()
    }

    pub(super) fn chain(&self) -> Result<ChainConfig, LocalnetError> {
        self.all_params().map_err(LocalnetError::Parameter)?;
        let has_retarget = self.play.is_none() && !self.consensus.has_validators();
        let chain = ChainConfig {
            engine: self.engine(),
            params: self.chosen_params(),
            block_time: Span::from_millis(self.block_time.as_millis() as u64),
            block_bytes_max: self.ledger.block_bytes_max,
            payments: self.payments.map(|route| match route {
                Route::Batches => PaymentRoute::Batches,
                Route::Leader => PaymentRoute::Leader,
                _ => PaymentRoute::Gossip,
            }),
            retarget: match self.retarget_window {
                window if window > 0 && has_retarget => Retarget::Lwma { window },
                _ => Retarget::Off,
            },
            lottery: match self.lottery {
                Draw::Epoch => Lottery::Epoch,
                Draw::Parent => Lottery::Parent,
            },
            subsidy: Coins(self.ledger.subsidy),
            halving_interval: self.ledger.halving_interval,
            maturity: self.ledger.maturity,
            fee_min: Coins(self.ledger.fee_min),
            ..ChainConfig::default()
        };
        chain.with_params_in_place().map_err(|error| {
            let engine = self.consensus.about().name;
            LocalnetError::Parameter(EngineError::Params { engine, reason: error.to_string() })
        })
    }

    /// The engine, with its own defaults.
    fn engine(&self) -> EngineConfig {
        let validators = self.validator_count() as u32;
        let section = match self.consensus {
            Consensus::Other(engine) => {
                let params = engine.complete(&EngineFields::new()).unwrap_or_default();
                let validators = Some(validators);
                return EngineConfig::Other(OtherEngine { engine, validators, params });
            }
            Consensus::Pbft => json!({ "kind": "pbft", "validators": validators }),
            Consensus::Pos => {
                json!({ "kind": "pos", "minters": self.nodes, "slasher": self.slasher })
            }
            Consensus::Pow => return EngineConfig::Pow,
        };
        let mut engine =
            synod_formats::from_json_value(&section).expect("the other fields have defaults");
        if let EngineConfig::Pos { stake, .. } = &mut engine {
            *stake = Coins(self.stake);
        }
        engine
    }
}

fn add_adversary(scenario: &mut Scenario, index: usize, adversary: &str) {
    let peers = selection(&[index]);
    let behaviour = match adversary {
        GRINDER => PeerBehaviour::Grind,
        MULTI_MINTER => PeerBehaviour::MultiMint,
        SABOTEUR => PeerBehaviour::Sabotage,
        SELFISH_MINER => PeerBehaviour::Selfish,
        _ => {
            let validator = json!({ "peers": peers, "behaviour": adversary });
            return scenario.adversaries.extend(synod_formats::from_json_value(&validator).ok());
        }
    };
    scenario.actions.push(Action::Turn { at: Span::ZERO, peers, behaviour });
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
    overlays.replicas = settings.replicas.unwrap_or(overlays.replicas);
    overlays.successors = real::successors(overlays.replicas);
    overlays.detection = settings.defences.contains(&Defence::Detection);
    overlays.regions = settings.defences.contains(&Defence::Regions);
    Some(overlays).filter(|overlays| !overlays.kinds.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use synod_consensus::engine::params_of;
    use synod_scenario::config::Founders;

    use super::*;

    fn settings(consensus: Consensus, name: &str, value: impl Into<Value>) -> Settings {
        let params = [(name.to_owned(), value.into())].into();
        Settings { consensus, params, ..Settings::default() }
    }

    fn all(settings: &Settings) -> EngineFields {
        let chain = settings.scenario().expect("valid parameters").chain;
        let genesis = chain.genesis(5, &Founders::simulated(&chain, 0)).expect("valid parameters");
        params_of(&genesis)
    }

    #[test]
    fn each_parameter_of_a_built_in_engine_changes_itself_and_no_other() {
        let mut tried = 0;
        for consensus in [Consensus::Pbft, Consensus::Pos, Consensus::Pow] {
            let usual = Settings { consensus, ..Settings::default() };
            for (name, default) in usual.all_params().expect("the defaults are valid") {
                let changed = settings(consensus, &name.replace('_', "-"), 77);
                let mut expected = all(&usual);
                expected.insert(name.clone(), 77.into());
                assert_eq!(all(&changed), expected);
                assert!(usual.check_change(&changed).is_err(), "{name} is fixed by the genesis");
                let same = usual.check_change(&settings(consensus, &name, default));
                assert!(same.is_ok(), "the default of {name} is no other value");
                tried += 1;
            }
        }
        assert!(tried >= 8, "only {tried} parameters");
    }

    #[test]
    fn a_wrong_parameter_is_named() {
        let table = [
            (settings(Consensus::Pow, "target", 1), "unknown parameter `target`; it has none"),
            (settings(Consensus::Pbft, "validators", 4), "it has batch_delay_ms, batch_max, "),
            (settings(Consensus::Pbft, "batch_max", "many"), "`batch_max`: invalid type"),
            (settings(Consensus::Pos, "finder_share", 256), "`finder_share`: invalid value"),
        ];
        for (settings, expected) in table {
            let error = settings.check().expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
