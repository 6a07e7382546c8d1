use synod_dht::OverlayKind;

use synod_node::config::Config;

use super::*;
use crate::description::NodeId;
use crate::description::settings::Settings;
use crate::folder::scenario::RealScenario;
use crate::network::Network;

fn settings(params: &Value) -> Settings {
    let dht = vec![OverlayKind::Chord, OverlayKind::KademliaLab];
    let mut settings =
        Settings { dht, search: OverlayKind::SEARCHES.to_vec(), ..Settings::default() };
    for (name, value) in params.as_object().expect("a table") {
        settings.set_overlay_param(name, Some(value));
    }
    settings
}

#[test]
fn every_parameter_of_a_scenario_reaches_the_nodes_and_an_export() {
    let params = json!({
        "alpha": 1, "detection": true, "fingers-per-round": 3, "flood-degree": 0,
        "flood-strategy": "ring", "hop": "30ms", "k": 4, "leaves": 5, "redundancy": 1,
        "regions": true, "replicas": 2, "round": "500ms", "servers": [1, 3], "shortcut": false,
        "successors": 2, "superpeer-degree": 6, "timeout": "3s", "ttl": 9,
    });
    for (name, usual) in fields(&OverlaysConfig::default()) {
        let is_changed = params.get(&name).is_some_and(|value| *value != usual);
        assert_eq!(is_changed, check_overlay_param(&name, None).is_ok(), "{name}");
    }
    let base = tempfile::tempdir().expect("a directory");
    let network = Network::create(&base.path().join("net"), &settings(&params), "-".as_ref());
    let network = network.expect("valid settings");
    let node = Config::load(&network.dir().join("peer5/node.toml")).expect("a valid file").overlays;
    let mut expected: OverlaysConfig = serde_json::from_value(params).expect("valid");
    expected.servers = OverlaysConfig::default().servers;
    assert_eq!(OverlaysConfig::with_params_of(&node.wiring()), expected);
    assert_eq!(
        node.index,
        [1, 3].map(NodeId).map(|index| network.description().addresses(index).remove(0))
    );

    let scenario = network.description().scenario().expect("a scenario");
    let again = RealScenario::new(&scenario, 1, |_| unreachable!("there are no files"));
    let again = again.expect("real nodes can run it").description();
    assert_eq!(again.overlay_section(), network.description().overlay_section());
    assert_eq!(again.index_servers(), [NodeId(1), NodeId(3)]);
}

#[test]
fn a_wrong_parameter_is_refused_with_its_name() {
    for (params, expected) in [
        (json!({ "successors": 2 }), "successors: expected 4 to 32, or fewer `replicas` than 5"),
        (json!({ "fingers": 2 }), "fingers: unknown parameter; expected one of: alpha, "),
        (json!({ "k": 300 }), "k: expected a small whole number, such as 20"),
        (json!({ "round": "1ms" }), "round: expected 100ms to 1m"),
        (json!({ "timeout": "0s" }), "timeout: expected 1ms to"),
        (json!({ "servers": [5] }), "servers: expected"),
        (json!({ "servers": "all" }), "servers: expected a list"),
        (json!({ "doubling": "1s" }), "doubling: real nodes start at once"),
    ] {
        let error = settings(&params).describe().expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_parameter_needs_an_overlay_that_reads_it() {
    let mut settings = settings(&json!({ "k": 10, "successors": 4 }));
    settings.dht.clear();
    settings.gossip = Gossip::Chord;
    let error = settings.describe().expect_err("Kademlia does not run").to_string();
    assert!(error.contains("k: it needs kademlia-lab"), "{error}");
    settings.drop_idle_overlay_params();
    let description = settings.describe().expect("the gossip runs Chord");
    assert_eq!(description.overlay_params().successors, Some(4));
}
