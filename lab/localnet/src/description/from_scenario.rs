//! Describes the network that runs a scenario file.

use synod_consensus::engine::params_of;
use synod_dht::OverlayKind;
use synod_ledger::EngineFields;
use synod_machine::PeerId;
use synod_node::config::{Defence, SABOTEUR};
use synod_scenario::config::{OverlaysConfig, Retarget};
use synod_scenario::keys::PEOPLE;
use synod_scenario::{Scenario, ScenarioPlan};

use crate::description::chain::ChainDescription;
use crate::description::links::neighbours_in;
use crate::description::nodes::{Node, Nodes};
use crate::description::settings::{
    Consensus, Gossip, LedgerSettings, Replacing, Transport, WalletSettings,
};
use crate::description::validators::Validators;
use crate::description::{Deployment, Description, NodeId, Overlays};

/// The mean hashes per second of a node. A hundred such nodes use a sixth of a core.
const HASH_RATE: u64 = 20_000;

impl Description {
    /// Describes the network for a scenario and its plan, adding a wallet for each of the
    /// scenario's users, and real hash rates. The genesis is built from the scenario's own chain
    /// configuration, which can express more than the description.
    pub(crate) fn from_scenario(scenario: &Scenario, plan: &ScenarioPlan, gossip: Gossip) -> Self {
        let chain = chain(scenario, plan);
        let nodes = nodes(scenario, plan);
        Self {
            validators: Validators::first(chain.validators_wanted, &nodes),
            chain,
            overlays: overlays(scenario, plan, gossip),
            deployment: Deployment {
                transport: Transport::Tcp,
                topology: None,
                gossip,
                regions: Vec::new(),
                replace_by_fee: replacing(&nodes, plan),
                prune: false,
                hash_rate: HASH_RATE,
                seed: None,
                first_api_port: None,
            },
            nodes,
            has_scenario: true,
        }
    }
}

impl Overlays {
    /// Makes all nodes join an overlay.
    pub(crate) fn join(&mut self, overlay: OverlayKind) {
        if OverlayKind::DHTS.contains(&overlay) {
            self.dht.push(overlay);
        } else {
            self.search.push(overlay);
        }
    }
}

fn chain(scenario: &Scenario, plan: &ScenarioPlan) -> ChainDescription {
    let chain = &scenario.chain;
    let wallet = |user| WalletSettings {
        name: wallet_name(user),
        amount: chain.balance.0,
        coins: chain.coins,
        key: None,
    };
    ChainDescription {
        name: scenario.name.clone(),
        validators_wanted: chain.engine.validator_count(scenario.peers) as usize,
        consensus: Consensus::named(plan.chain.about().name).expect("the chain has this engine"),
        params: match chain.engine.added_params() {
            Some(_) => params_of(plan.chain.genesis()),
            // A built-in engine's parameters are only in the genesis, as in earlier releases.
            None => EngineFields::new(),
        },
        block_time: chain.block_time.duration(),
        lottery: chain.lottery.into(),
        retarget_window: match chain.retarget {
            Retarget::Lwma { window } => window,
            Retarget::Off => 0,
        },
        payments: chain.payments.map(Into::into),
        ledger: LedgerSettings {
            subsidy: chain.subsidy.0,
            halving_interval: chain.halving_interval,
            maturity: chain.maturity,
            block_bytes_max: chain.block_bytes_max,
            fee_min: chain.fee_min.0,
        },
        wallets: (0..PEOPLE).map(wallet).collect(),
        ..ChainDescription::default()
    }
}

fn nodes(scenario: &Scenario, plan: &ScenarioPlan) -> Nodes {
    // The total hash rate counts every node, including light clients. The miners share it.
    let hash_rate = (HASH_RATE * u64::from(scenario.peers)) as f64 * plan.hash_rate;
    let per_power = hash_rate / plan.power.iter().sum::<u64>().max(1) as f64;
    let adversary = |peer: PeerId| {
        let is_sybil = plan.overlays().is_some_and(|it| it.sybils().any(|sybil| sybil == peer));
        let of_chain = plan.adversaries.get(&peer).map(|it| it.name());
        of_chain.or(is_sybil.then_some(SABOTEUR)).map(str::to_owned)
    };
    let node = |peer: u32| Node {
        // Without a chain, all nodes are full nodes that stay at the genesis.
        light: plan.has_chain() && !plan.is_full(PeerId(peer)),
        own_hash_rate: Some((per_power * plan.power[peer as usize] as f64).ceil() as u64),
        adversary: adversary(PeerId(peer)),
        neighbours: Some(neighbours_in(&plan.graph, PeerId(peer).into())),
        ..Node::new(NodeId(peer as usize))
    };
    (0..scenario.peers).map(node).collect()
}

fn replacing(nodes: &Nodes, plan: &ScenarioPlan) -> Replacing {
    let replacing = nodes.ever().filter(|(index, _)| plan.replaces_by_fee(index.peer()));
    let names = Vec::from_iter(replacing.map(|(_, node)| node.name.clone()));
    if names.is_empty() { Replacing::NONE } else { Replacing::Nodes(names) }
}

fn overlays(scenario: &Scenario, plan: &ScenarioPlan, gossip: Gossip) -> Overlays {
    let mut overlays = Overlays::default();
    let Some(config) = &scenario.overlays else { return overlays };
    for overlay in plan.overlays().iter().flat_map(|it| it.modes()) {
        overlays.join(*overlay);
    }
    let is_set = config.replicas != OverlaysConfig::default().replicas;
    let has_dht = overlays.missing_reader("replicas", gossip).is_none();
    overlays.replicas = (is_set && has_dht).then_some(config.replicas);
    overlays.defences.extend(config.detection.then_some(Defence::Detection));
    overlays.defences.extend(config.regions.then_some(Defence::Regions));
    overlays.params = overlays.params_in(config, gossip);
    let with_index = plan.overlays().filter(|it| it.modes().contains(&OverlayKind::Index));
    let servers = with_index.map_or(&[][..], |it| it.servers());
    if !matches!(servers, [] | [PeerId(0)]) {
        overlays.params.insert("servers".to_owned(), servers.iter().map(|it| it.0).collect());
    }
    overlays.round_ms = Some(config.round.duration().as_millis() as u64);
    overlays
}

/// The name of a user's wallet.
pub(crate) fn wallet_name(user: u8) -> String {
    format!("person{user}")
}
