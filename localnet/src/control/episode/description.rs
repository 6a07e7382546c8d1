//! Describes a network as a scenario, without what has happened to it.

use synod_consensus::engine::params_of;
use synod_node::config::load_genesis;
use synod_scenario::config::{EngineConfig, PeerSelection};
use synod_scenario::{Scenario, ScenarioError};
use synod_sim::model::Topology;

use super::Export;
use super::roster::Roster;
use crate::control::faults::selection;
use crate::error::LocalnetError;
use crate::nodes::network::Network;
use crate::scenario;

/// The network that has had these rosters.
pub(super) fn of(network: &Network, rosters: &[&Roster]) -> Result<Export, LocalnetError> {
    let mut description = network.description().clone();
    let fewest = rosters.iter().map(|roster| roster.members.len()).min();
    let topology = description.topology(fewest.unwrap_or(description.nodes.count()));
    if description.has_scenario {
        // The episode has the actions and the churn that have taken place.
        let stored = scenario::stored(network.dir())?;
        let scenario = Scenario { actions: Vec::new(), churn: None, ..stored };
        return with_added_nodes(scenario, network, topology).map_err(undescribed);
    }
    // The defaults of the release that made the genesis may have been others.
    let genesis = load_genesis(&network.genesis_path())?;
    description.chain.lottery = genesis.lottery();
    description.chain.params = params_of(&genesis);
    let scenario = Scenario { name: "episode".to_owned(), topology, ..description.scenario()? };
    Ok(Export { scenario, caveats: Vec::new() })
}

pub(super) fn undescribed(error: ScenarioError) -> LocalnetError {
    LocalnetError::Check { what: format!("no scenario describes this network: {error}") }
}

/// Widens the scenario from which a network was made. What was drawn for its own nodes is listed,
/// because another number of nodes would give another draw.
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
        // Added nodes take the regions of the first in turn.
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
    if !matches!(scenario.topology, Topology::Complete {}) {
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
    use synod_consensus::engine;
    use synod_ledger::Lottery;
    use synod_node::config::{Defence, DhtKind, SearchKind};

    use super::*;
    use crate::description::Description;
    use crate::scenario::RealScenario;
    use crate::setup::manifest::MANIFEST;
    use crate::setup::settings::{Consensus, Gossip, Settings};

    #[test]
    fn the_genesis_counts_where_the_settings_lack_its_lottery() {
        let base = tempfile::tempdir().expect("a directory");
        let dir = base.path().join("net");
        let settings =
            Settings { consensus: Consensus::Pos, lottery: Lottery::Parent, ..Settings::default() };
        drop(Network::create(&dir, &settings, "-".as_ref()).expect("the directory is new"));
        let manifest = std::fs::read_to_string(dir.join(MANIFEST)).expect("a manifest");
        let of_first_release = manifest.replace("lottery = \"parent\"\n", "");
        assert_ne!(of_first_release, manifest);
        std::fs::write(dir.join(MANIFEST), of_first_release).expect("a writable directory");
        let network = Network::open(&dir, "-".as_ref()).expect("a network");
        let text = of(&network, &[]).expect("a scenario").to_toml();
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
                dht: vec![DhtKind::Chord, DhtKind::KademliaLab],
                replicas: Some(20),
                defences: Defence::ALL.to_vec(),
                search: vec![SearchKind::Flood],
                gossip: Gossip::Plumtree,
                ..Settings::default()
            };
            let network = Network::create(&base.path().join("net"), &settings, "-".as_ref());
            let text = network.expect("a network").export().await.expect("a scenario").to_toml();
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
