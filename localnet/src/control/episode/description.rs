//! Describes a network as a scenario, without what has happened to it.

use synod_consensus::engine::params_of;
use synod_node::config::load_genesis;
use synod_scenario::Scenario;

use crate::error::LocalnetError;
use crate::nodes::network::Network;
use crate::scenario;

pub(super) fn of(network: &Network) -> Result<Scenario, LocalnetError> {
    let manifest = network.manifest();
    if manifest.layout.is_some() {
        // The episode has the actions and the churn that have taken place.
        let stored = scenario::stored(network.dir())?;
        return Ok(Scenario { actions: Vec::new(), churn: None, ..stored });
    }
    // The defaults of the release that made the genesis may have been others.
    let genesis = load_genesis(&network.genesis_path())?;
    let mut settings = manifest.settings.clone();
    settings.lottery = genesis.lottery();
    settings.params = params_of(&genesis);
    let scenario = settings.scenario()?;
    let links = manifest.links().unwrap_or(scenario.links);
    Ok(Scenario { name: "episode".to_owned(), links, ..scenario })
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine;
    use synod_ledger::Lottery;
    use synod_node::config::{Defence, DhtKind, SearchKind};

    use super::*;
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
        let text = of(&network).expect("a scenario").to_toml();
        assert!(text.contains("lottery = \"parent\""), "{text}");
        assert!(text.contains("stake-depth = 32"), "{text}");
    }

    #[test]
    fn the_description_of_a_network_with_any_engine_makes_such_a_network_again() {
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
            let text = network.and_then(|it| it.export()).expect("a scenario").to_toml();
            let scenario = Scenario::parse(&text).expect("a valid scenario");
            assert_eq!(scenario.links.locations, settings.regions);
            let real_scenario =
                RealScenario::new(&scenario, 1, |_| unreachable!("there are no files"));
            let again = Settings::recording(&real_scenario.expect("real nodes can run it"));
            let essence = |it: Settings| {
                (
                    it.consensus,
                    it.validator_count(),
                    it.block_time,
                    it.ledger,
                    it.dht,
                    it.replicas,
                    it.defences,
                    it.search,
                    it.gossip,
                )
            };
            assert_eq!(essence(again), essence(settings));
        }
    }
}
