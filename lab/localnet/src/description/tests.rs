//! Tests of networks that have grown or shrunk.

use std::fs;

use synod_consensus::engine::ValidatorId;
use tempfile::TempDir;

use super::*;
use crate::description::NodeId;
use crate::description::settings::{Consensus, Settings};
use crate::folder::create::{create, make_key};
use crate::folder::manifest;
use crate::folder::manifest::MANIFEST;

fn created(settings: &Settings) -> (TempDir, Description) {
    let dir = tempfile::tempdir().expect("a directory");
    create(dir.path(), &settings.describe().expect("valid settings")).expect("an empty directory");
    let description = load(&dir);
    (dir, description)
}

fn load(dir: &TempDir) -> Description {
    manifest::load(dir.path()).expect("a valid manifest").expect("a network")
}

fn original() -> Settings {
    let adversaries = [("peer1".to_owned(), "selfish-miner".to_owned())].into();
    Settings { nodes: 4, light: 1, adversaries, ..Settings::default() }
}

/// A network of peer2 (with its own hash rate), peer3, the light clients peer4 and peer5, and
/// peer7.
fn changed() -> (TempDir, Description) {
    let (dir, mut description) = created(&original());
    let nodes = &mut description.nodes;
    for _ in 0..3 {
        let index = nodes.add();
        make_key(dir.path(), &mut nodes[index], None).expect("a writable directory");
    }
    nodes.remove(NodeId(0));
    nodes.remove(NodeId(5));
    nodes[NodeId(1)].own_hash_rate = Some(9);
    nodes[NodeId(4)].light = true;
    nodes[NodeId(6)].miner_wallet = Some("alice".to_owned());
    description.overlays.index_server = Some("peer3".to_owned());
    manifest::save(&description, &dir.path().join(MANIFEST)).expect("a writable directory");
    (dir, description)
}

#[test]
fn the_manifest_of_a_new_network_has_only_the_fields_of_earlier_releases() {
    let (dir, _) = created(&original());
    let text = fs::read_to_string(dir.path().join(MANIFEST)).expect("a manifest");
    let manifest: toml::Table = text.parse().expect("valid TOML");
    assert_eq!(manifest.len(), ["schema", "chain_id", "settings", "peers"].len(), "{text}");
    for peer in manifest["peers"].as_array().expect("a list") {
        let fields = ["name", "peer_id", "miner", "port", "api_port"];
        assert_eq!(peer.as_table().map(toml::Table::len), Some(fields.len()), "{text}");
    }
}

#[test]
fn a_changed_network_is_read_back_with_its_gaps() {
    let (dir, description) = changed();
    let loaded = manifest::load_with_warnings(&dir.path().join(MANIFEST));
    assert_eq!(loaded.expect("a valid manifest"), Some((description.clone(), Vec::new())));
    assert_eq!(
        description.nodes.indices(),
        [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(6)]
    );
    assert_eq!(description.index_server(), NodeId(2));
}

#[test]
fn a_removed_node_with_an_impossible_index_is_refused() {
    let (dir, _) = changed();
    let path = dir.path().join(MANIFEST);
    let text = fs::read_to_string(&path).expect("a manifest");
    for wrong in ["index = 0", "index = 7"] {
        fs::write(&path, text.replace("index = 5", wrong)).expect("a writable file");
        let error = manifest::load(dir.path()).expect_err(wrong).to_string();
        assert!(error.contains("`removed`"), "{error}");
    }
}

#[test]
fn the_first_settings_fit_a_changed_network_and_undo_nothing() {
    let (_dir, description) = changed();
    let with =
        |settings| description.with_chosen(settings).map_err(|error| error.code().to_owned());
    assert_eq!(with(original()).as_ref(), Ok(&description));
    assert_eq!(with(Settings { nodes: 5, ..original() }).as_ref(), Ok(&description));
    assert_eq!(with(Settings { nodes: 5, light: 2, ..original() }).as_ref(), Ok(&description));
    assert_eq!(with(Settings { nodes: 6, ..original() }), Err("contradiction".to_owned()));
    let new = with(Settings { hash_rate: 70, light: 0, ..original() }).expect("both can change");
    assert_eq!([1, 2, 3, 4, 6].map(NodeId).map(|index| new.hash_rate(index)), [9, 70, 70, 0, 70]);
}

#[test]
fn validators_are_found_by_their_keys() {
    let settings =
        Settings { consensus: Consensus::of("pbft"), validators: 4, ..Settings::default() };
    let (dir, mut description) = created(&settings);
    description.nodes =
        (0..5).rev().map(NodeId).map(|index| description.nodes[index].clone()).collect();
    manifest::save(&description, &dir.path().join(MANIFEST)).expect("a writable directory");
    let validators = load(&dir).validators;
    assert_eq!(validators.nodes(), [NodeId(4), NodeId(3), NodeId(2), NodeId(1)]);
    assert_eq!(validators.node_of(ValidatorId(1)), Some(NodeId(3)));
    assert_eq!(
        [0, 4].map(NodeId).map(|index| validators.id_of(index)),
        [None, Some(ValidatorId(0))]
    );
}
