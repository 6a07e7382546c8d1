//! Describes a network as a scenario, without what has happened to it.

use synod_scenario::Scenario;

use crate::error::LocalnetError;
use crate::network::Network;
use crate::scenario;

pub(super) fn of(network: &Network) -> Result<Scenario, LocalnetError> {
    let manifest = network.manifest();
    if manifest.layout.is_some() {
        // The episode has the actions and the churn that have taken place.
        let stored = scenario::stored(network.dir())?;
        return Ok(Scenario { actions: Vec::new(), churn: None, ..stored });
    }
    let scenario = manifest.settings.scenario()?;
    Ok(Scenario { links: manifest.links().unwrap_or(scenario.links), ..scenario })
}

#[cfg(test)]
mod tests {
    use synod_consensus::engine;
    use synod_node::config::{DhtKind, SearchKind};

    use super::*;
    use crate::scenario::Blueprint;
    use crate::settings::{Consensus, Gossip, Settings};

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
