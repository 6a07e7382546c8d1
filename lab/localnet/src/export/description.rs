//! Describes a network's settings as a scenario, without its fault history.

use synod_consensus::Chain;
use synod_consensus::engine::params_of;
use synod_ledger::Genesis;
use synod_scenario::config::{ChainConfig, EngineConfig, PeerSelection};
use synod_scenario::{Scenario, ScenarioError};
use synod_sim::model::Topology;

use crate::control::journal::{EraState, Roster};
use crate::description::Description;
use crate::description::selection::selection;
use crate::error::LocalnetError;
use crate::export::Export;
use crate::folder::scenario;
use crate::network::Network;

/// Describes the network as it was in the first of `eras`, with all nodes of `rosters`.
pub(super) fn of(
    network: &Network,
    rosters: &[&Roster],
    eras: &[EraState],
) -> Result<Export, LocalnetError> {
    let mut description = eras[0].description.clone();
    // Take these values from the genesis, because the release that made it may have had other
    // defaults.
    description.chain.lottery = eras[0].genesis.lottery();
    description.chain.params = params_of(&eras[0].genesis);
    for (index, node) in description.nodes.iter_mut() {
        node.adversary =
            eras.iter().rev().find_map(|it| it.description.nodes[index].adversary.clone());
    }
    for (index, _) in network.nodes().removed() {
        description.nodes.remove(index);
    }
    let fewest = rosters.iter().map(|roster| roster.members.len()).min();
    let densest = eras.iter().map(|era| &era.description).find(|it| !it.validators.is_empty());
    let topology =
        densest.unwrap_or(&description).topology(fewest.unwrap_or(network.nodes().count()));
    if description.has_scenario {
        let stored = stored_in_era(network, &description, eras)?;
        return with_added_nodes(stored, network, topology).map_err(undescribed);
    }
    let mut scenario = Scenario { name: "episode".to_owned(), topology, ..description.scenario()? };
    for era in &eras[1..] {
        scenario.load = scenario.load.or(era.description.scenario()?.load);
    }
    Ok(Export { scenario, caveats: Vec::new() })
}

/// Returns a caveat if the chain has an earlier release's leader schedule, which no scenario can
/// express.
pub(super) fn schedule_caveat(genesis: &Genesis) -> Option<String> {
    let caveat = "the leaders have taken the consecutive turns of an earlier release; the scenario \
                  interleaves them";
    Chain::real(genesis.clone()).ok()?.stakes().has_consecutive_turns().then(|| caveat.to_owned())
}

/// Returns the scenario from which the network was created, updated with the changes made by
/// switches.
fn stored_in_era(
    network: &Network,
    description: &Description,
    eras: &[EraState],
) -> Result<Scenario, LocalnetError> {
    let stored = scenario::stored(network.dir())?;
    let essence = |genesis: &Genesis| {
        let engine = &genesis.engine;
        let name = engine.as_str().to_owned();
        (name, engine.block_time_ms(), engine.validators().len(), params_of(genesis))
    };
    let mut is_switched = description.chain.era > 1;
    // A reset keeps the engine of the last era.
    if description.chain.resets > 0 {
        let plan = stored.draw_in(stored.seed, network.dir()).map_err(undescribed)?;
        is_switched |= essence(plan.chain.genesis()) != essence(&eras[0].genesis);
    }
    let plans_switch = stored.actions.iter().any(|action| action.as_switch().is_some());
    // Drop the planned actions and churn: the fault history has those that took place.
    let mut scenario = Scenario { actions: Vec::new(), churn: None, ..stored };
    if is_switched || plans_switch || eras.len() > 1 {
        let own = description.scenario()?;
        scenario.adversaries = own.adversaries;
        scenario.actions = own.actions;
    }
    if is_switched {
        let ChainConfig { engine, params, block_time, retarget, lottery, payments, .. } =
            description.chain_config()?;
        scenario.chain = ChainConfig {
            engine,
            params,
            block_time,
            retarget,
            lottery,
            payments,
            ..scenario.chain
        };
    }
    Ok(scenario)
}

pub(super) fn undescribed(error: ScenarioError) -> LocalnetError {
    LocalnetError::Check { what: format!("no scenario describes this network: {error}") }
}

/// Extends the network's original scenario with the added nodes. Random choices for the original
/// nodes become explicit lists, because another number of nodes would change the draw.
fn with_added_nodes(
    mut scenario: Scenario,
    network: &Network,
    topology: Topology,
) -> Result<Export, ScenarioError> {
    let mut caveats = Vec::new();
    let Scenario { peers: founders, seed, .. } = scenario;
    let peers = network.nodes().index_end() as u32;
    if peers == founders {
        return Ok(Export { scenario, caveats });
    }
    let plan = scenario.draw_in(seed, network.dir())?;
    if let Some(known) = plan.links.regions() {
        // Added nodes cycle through the regions of the original nodes.
        let regions = plan.links.regions_of(founders, seed).into_iter();
        scenario.links.locations =
            regions.map(|it| known.regions[usize::from(it)].name.clone()).collect();
    }
    for place in &mut scenario.places {
        place.peers = PeerSelection::of(place.peers.draw(founders, seed, "peers")?);
    }
    let miners = scenario.mining.miners.draw(founders, seed, "miners")?;
    scenario.mining.miners = PeerSelection::of(miners);
    if let EngineConfig::Other(other) = &mut scenario.chain.engine {
        other.validators = Some(other.validator_count(founders));
    }
    let light = network.nodes().ever().filter(|(_, node)| node.light);
    scenario.light = selection(&Vec::from_iter(light.map(|(index, _)| index)));
    scenario.peers = peers;
    if let Some(fixed) = network.nodes().fixed_topology() {
        scenario.topology = fixed;
    } else if !matches!(scenario.topology, Topology::Complete {}) {
        scenario.topology = topology;
        caveats.push(format!(
            "the network's topology is for {founders} nodes and has no place for added ones; the \
             scenario links its {peers} nodes as those of a devnet"
        ));
    }
    Ok(Export { scenario, caveats })
}

#[cfg(test)]
mod tests {
    use synod_dht::OverlayKind;

    use synod_consensus::engine;
    use synod_ledger::Lottery;
    use synod_node::config::Defence;

    use super::*;
    use crate::description::settings::{Consensus, Gossip, Settings};
    use crate::export::{from_files, run};
    use crate::folder::manifest::MANIFEST;
    use crate::folder::scenario::RealScenario;

    #[test]
    fn the_genesis_counts_where_the_settings_lack_its_lottery() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let settings = Settings {
            consensus: Consensus::of("pos"),
            lottery: Lottery::Parent,
            ..Settings::default()
        };
        drop(Network::create(&dir, &settings, "-".as_ref()).expect("the directory is new"));
        let manifest = std::fs::read_to_string(dir.join(MANIFEST)).expect("a manifest");
        let of_first_release = manifest.replace("lottery = \"parent\"\n", "");
        assert_ne!(of_first_release, manifest);
        std::fs::write(dir.join(MANIFEST), of_first_release).expect("a writable directory");
        let network = Network::open(&dir, "-".as_ref()).expect("a network");
        let text = from_files(&network).expect("a scenario").to_toml();
        assert!(text.contains("lottery = \"parent\""), "{text}");
        assert!(text.contains("stake-depth = 32"), "{text}");
    }

    #[tokio::test]
    async fn the_description_of_a_network_with_any_engine_makes_such_a_network_again() {
        for about in engine::all() {
            let base = tempfile::tempdir().expect("a directory");
            let settings = Settings {
                consensus: Consensus::named(about.name).expect("the engine exists"),
                regions: vec!["us-east-1".to_owned(), "eu-west-1".to_owned()],
                dht: vec![OverlayKind::Chord, OverlayKind::KademliaLab],
                replicas: Some(20),
                defences: Defence::ALL.to_vec(),
                search: vec![OverlayKind::Flood],
                gossip: Gossip::Plumtree,
                ..Settings::default()
            };
            let network = Network::create(&base.path().join("net"), &settings, "-".as_ref());
            let text = run(&network.expect("a network")).await.expect("a scenario").to_toml();
            let scenario = Scenario::parse(&text).expect("a valid scenario");
            assert_eq!(scenario.links.locations, settings.regions);
            let real_scenario =
                RealScenario::new(&scenario, 1, |_| unreachable!("there are no files"));
            let again = real_scenario.expect("real nodes can run it").description();
            let essence = |it: Description| {
                (
                    it.chain.consensus,
                    it.validators.count(),
                    it.chain.block_time,
                    it.chain.ledger,
                    it.overlays.dht,
                    it.overlays.replicas,
                    it.overlays.defences,
                    it.overlays.search,
                    it.deployment.gossip,
                )
            };
            assert_eq!(essence(again), essence(settings.describe().expect("valid settings")));
        }
    }
}
