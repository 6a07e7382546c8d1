//! Converts a network to a scenario. The network's genesis and exports are built from that
//! scenario.

use synod_consensus::PaymentRoute as Route;
use synod_consensus::engine::EngineError;
use synod_dht::OverlayKind;
use synod_ledger::Lottery as Draw;
use synod_node::config::{GRINDER, MULTI_MINTER, SABOTEUR, SELFISH_MINER};
use synod_peer::Behaviour;
use synod_scenario::Scenario;
use synod_scenario::config::{
    Action, AdversaryConfig, ChainConfig, Coins, EngineConfig, GossipConfig, LoadConfig, Lottery,
    MeshConfig, OverlaysConfig, PaymentRoute, Retarget, ValidatorBehaviour,
};
use synod_sim::model::{Distribution, Links, Span, Topology};

use crate::description::selection::selection;
use crate::description::settings::Gossip;
use crate::description::{Description, NodeId};
use crate::error::LocalnetError;

/// The delay of links without regions.
const DELAY: Span = Span::from_millis(1);
/// How long the scenario runs.
const DURATION: Span = Span::from_millis(60_000);
/// The load in transactions per second, for engines whose validators make no blocks when idle.
const LOAD_RATE: f64 = 5.0;
/// The largest network in which all nodes connect to each other.
const COMPLETE_MAX: usize = 12;
/// The usual number of neighbours in larger networks.
const DEGREE: u32 = 6;

impl Description {
    /// The network as a scenario, in which each node keeps its index.
    pub(crate) fn scenario(&self) -> Result<Scenario, LocalnetError> {
        let peers = self.nodes.index_end();
        let topology = self.topology(self.nodes.count());
        let nearby =
            Links { delay: Some(Distribution::Constant { value: DELAY }), ..Links::default() };
        let links = self.links().unwrap_or(nearby);
        let mut scenario =
            Scenario::minimal(self.chain.name.clone(), peers as u32, topology, links, DURATION);
        let light = self.nodes.ever().filter(|(_, node)| node.light);
        scenario.light = selection(&Vec::from_iter(light.map(|(index, _)| index)));
        let replacing = self.nodes.ever().filter(|(index, _)| self.replaces_by_fee(*index));
        scenario.replace_by_fee = selection(&Vec::from_iter(replacing.map(|(index, _)| index)));
        scenario.chain = self.chain_config()?;
        if self.total_hash_rate() == 0 {
            scenario.mining.hash_rate = 0.0;
        }
        scenario.gossip = match self.deployment.gossip {
            Gossip::Gossipsub | Gossip::Mesh => {
                GossipConfig::Mesh(MeshConfig { flood_publish: false, ..MeshConfig::default() })
            }
            other => GossipConfig::named(other.name()).unwrap_or_default(),
        };
        scenario.overlays = overlays(self);
        if self.chain.consensus.about().is_final() {
            scenario.load = Some(LoadConfig { rate: Some(LOAD_RATE), ..LoadConfig::default() });
        }
        for (index, node) in self.nodes.ever() {
            if let Some(adversary) = &node.adversary {
                add_adversary(&mut scenario, index, adversary);
            }
        }
        Ok(scenario)
    }

    /// The topology of all nodes that the network ever had. Unless it is fixed, the degree is
    /// scaled so that each node has the usual number of neighbours while only `present` nodes run.
    pub(crate) fn topology(&self, present: usize) -> Topology {
        if let Some(fixed) = self.nodes.fixed_topology() {
            return fixed;
        }
        if present <= COMPLETE_MAX || !self.validators.is_empty() {
            return Topology::Complete {};
        }
        let degree = (DEGREE * self.nodes.index_end() as u32).div_ceil(present as u32);
        Topology::RandomRegular { degree: degree.next_multiple_of(2) }
    }

    /// The chain's configuration in a scenario.
    pub(crate) fn chain_config(&self) -> Result<ChainConfig, LocalnetError> {
        self.chain.all_params().map_err(LocalnetError::Parameter)?;
        let has_retarget = !self.is_on_demand() && !self.chain.consensus.has_validators();
        let chain = ChainConfig {
            engine: self.engine(),
            params: self.chain.chosen_params(),
            block_time: Span::from_millis(self.chain.block_time.as_millis() as u64),
            block_bytes_max: self.chain.ledger.block_bytes_max,
            payments: self.chain.payments.map(|route| match route {
                Route::Announce => PaymentRoute::Announce,
                Route::Batches => PaymentRoute::Batches,
                Route::Leader => PaymentRoute::Leader,
                _ => PaymentRoute::Gossip,
            }),
            retarget: match self.chain.retarget_window {
                window if window > 0 && has_retarget => Retarget::Lwma { window },
                _ => Retarget::Off,
            },
            lottery: scenario_lottery(self.chain.lottery),
            subsidy: Coins(self.chain.ledger.subsidy),
            halving_interval: self.chain.ledger.halving_interval,
            maturity: self.chain.ledger.maturity,
            fee_min: Coins(self.chain.ledger.fee_min),
            ..ChainConfig::default()
        };
        chain.minter_stakes().and_then(|_| chain.with_params_in_place()).map_err(|error| {
            let engine = self.chain.consensus.about().name;
            LocalnetError::Parameter(EngineError::Params { engine, reason: error.to_string() })
        })
    }

    /// The engine, with its own defaults.
    fn engine(&self) -> EngineConfig {
        let consensus = self.chain.consensus;
        let makers = match consensus.has_validators() {
            true => self.validators.count(),
            false => self.nodes.founder_count(),
        };
        EngineConfig::of(
            consensus.engine(),
            makers as u32,
            Coins(self.chain.stake),
            self.chain.slasher,
        )
    }
}

/// Converts the ledger's lottery type to the scenario's.
pub(crate) const fn scenario_lottery(lottery: Draw) -> Lottery {
    match lottery {
        Draw::Epoch => Lottery::Epoch,
        Draw::Parent => Lottery::Parent,
    }
}

fn add_adversary(scenario: &mut Scenario, index: NodeId, adversary: &str) {
    let peers = selection(&[index]);
    let behaviour = match adversary {
        GRINDER => Behaviour::Grind,
        MULTI_MINTER => Behaviour::MultiMint,
        SABOTEUR => Behaviour::Sabotage,
        SELFISH_MINER => Behaviour::Selfish,
        _ => {
            if let Ok(behaviour) = ValidatorBehaviour::named(adversary) {
                scenario.adversaries.push(AdversaryConfig { peers, behaviour });
            }
            return;
        }
    };
    scenario.actions.push(Action::Turn { at: Span::ZERO, peers, behaviour });
}

/// The scenario's `[overlays]`. The simulator uses synod's own Kademlia in place of libp2p's.
fn overlays(description: &Description) -> Option<OverlaysConfig> {
    let real = &description.overlays;
    let table = |kind: &OverlayKind| {
        kind.table().map_or(OverlayKind::KademliaLab, OverlayKind::from).scenario_name()
    };
    let searches = real.search.iter().copied().map(OverlayKind::node_name);
    let mut overlays = description.overlay_section();
    overlays.kinds = real.dht.iter().map(table).chain(searches).map(str::to_owned).collect();
    overlays.kinds.dedup();
    // Without `kinds`, the parameters apply to the DHT that the gossip protocol uses.
    let has_params = real.replicas.is_some() || !real.params.is_empty();
    (has_params || !overlays.kinds.is_empty()).then_some(overlays)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use synod_consensus::engine::params_of;
    use synod_scenario::config::Founders;

    use synod_ledger::EngineFields;

    use crate::description::settings::{Consensus, Settings};

    fn settings(consensus: Consensus, name: &str, value: impl Into<Value>) -> Settings {
        let params = [(name.to_owned(), value.into())].into();
        Settings { consensus, params, ..Settings::default() }
    }

    fn all(settings: &Settings) -> EngineFields {
        let chain = settings.describe().and_then(|it| it.chain_config()).expect("valid parameters");
        let genesis = chain.genesis(5, &Founders::simulated(&chain, 0)).expect("valid parameters");
        params_of(&genesis)
    }

    #[test]
    fn each_parameter_of_a_built_in_engine_changes_itself_and_no_other() {
        let mut tried = 0;
        for consensus in [Consensus::of("pbft"), Consensus::of("pos"), Consensus::of("pow")] {
            let usual = Settings { consensus, ..Settings::default() };
            for (name, default) in usual.chain().all_params().expect("the defaults are valid") {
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
            (
                settings(Consensus::of("pow"), "target", 1),
                "unknown parameter `target`; it has none",
            ),
            (
                settings(Consensus::of("pbft"), "validators", 4),
                "it has batch_delay_ms, batch_max, ",
            ),
            (settings(Consensus::of("pbft"), "batch_max", "many"), "`batch_max`: invalid type"),
            (settings(Consensus::of("pos"), "finder_share", 256), "`finder_share`: invalid value"),
        ];
        for (settings, expected) in table {
            let error = settings.describe().expect_err(expected).to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
