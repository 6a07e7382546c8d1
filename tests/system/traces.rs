//! `synod find --trace` and `synod overlay --ring` agree with the nodes' own routing tables and
//! counters.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use synod_dht::Id;
use synod_dht::OverlayKind;
use synod_localnet::description::settings::PlaySettings;
use synod_node::api::types::{NodeRef, OverlaysInfo};

use crate::support::{Net, wait};

#[tokio::test(flavor = "multi_thread")]
async fn the_traces_of_six_nodes_follow_their_tables_and_counters() {
    let net = network_with_a_song(6).await;
    for mode in MODES {
        check_trace(&net, mode, "peer3").await;
    }
    let ring = net.synod_json(&["overlay", "--ring"]);
    assert_eq!(ring["ring"], json!(["peer5", "peer3", "peer6", "peer1", "peer2", "peer4"]));
    let text = |args: &[&str]| String::from_utf8_lossy(&net.synod(args).stdout).into_owned();
    let overlays = text(&["overlay"]);
    assert!(overlays.starts_with("chord: a closed ring of 6 nodes."), "{overlays}");
    let trace = text(&["find", "song", "--trace", "--mode", "chord", "--peer", "peer3"]);
    assert!(trace.contains("peer3's finger +1/4, 15.5 % left"), "{trace}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_traces_of_sixteen_nodes_follow_their_tables_and_chord_takes_three_hops() {
    let net = network_with_a_song(16).await;
    let mut chord_hops = Vec::new();
    for searcher in ["peer1", "peer7", "peer14", "peer16"] {
        for mode in MODES {
            let result = check_trace(&net, mode, searcher).await;
            if mode == "chord" {
                chord_hops.push(result["hops"].clone());
            }
        }
    }
    assert_eq!(chord_hops, [3, 2, 4, 1]);
}

const MODES: [&str; 5] = ["chord", "kademlia-lab", "flood", "superpeer", "index"];

/// The nodes' overlays by their names.
type Tables = BTreeMap<String, OverlaysInfo>;

/// The seed fixes the ids, and so the ring.
async fn network_with_a_song(nodes: usize) -> Net {
    let net = Net::up(nodes, |settings| {
        settings.play = Some(PlaySettings { seed: Some(7), ..PlaySettings::default() });
        settings.dht = OverlayKind::DHTS.to_vec();
        settings.search = OverlayKind::SEARCHES.to_vec();
        settings.overlay =
            [("successors".into(), 2.into()), ("flood-degree".into(), 3.into())].into();
        settings.replicas = Some(2);
    })
    .await;
    wait("all successors and fingers to be right", async || is_ideal(&tables(&net).await)).await;
    let file = net.network.dir().with_file_name("song.txt");
    std::fs::write(&file, "la la la").expect("a writable folder");
    net.synod_json(&["put", file.to_str().expect("a path in UTF-8"), "--peer", "peer6"]);
    wait("the records", async || tables(&net).await["peer6"].unpublished == 0).await;
    net
}

async fn tables(net: &Net) -> Tables {
    let mut tables = Tables::new();
    for (index, node) in net.network.nodes().iter() {
        tables.insert(node.name.clone(), net.client(index.0).overlays().await.expect("overlays"));
    }
    tables
}

fn id(node: &NodeRef) -> Id {
    node.id.into()
}

/// The first node at or after a place on the ring.
fn successor(tables: &Tables, place: Id) -> &NodeRef {
    let nodes = tables.values().map(|node| &node.own);
    nodes.min_by_key(|node| place.clockwise(id(node))).expect("a node")
}

fn is_ideal(tables: &Tables) -> bool {
    tables.values().all(|node| {
        let chord = node.chord.as_ref().expect("Chord runs");
        let finger = |of, exponent| successor(tables, id(of).finger_start(exponent));
        let mut fingers = BTreeSet::from_iter((0..Id::BITS).map(|it| finger(&node.own, it)));
        fingers.remove(&node.own);
        let next = finger(&node.own, 0);
        chord.successors.iter().eq([next, finger(next, 0)])
            && BTreeSet::from_iter(&chord.fingers) == fingers
    })
}

/// Traces a search, checks the trace, and returns the search's result.
async fn check_trace(net: &Net, mode: &str, searcher: &str) -> Value {
    let before = tables(net).await;
    // A flood over three random links of each node can miss the holder, and then `find` fails.
    let args = ["--json", "find", "song", "--trace", "--mode", mode, "--peer", searcher];
    let output: Value = serde_json::from_slice(&net.synod(&args).stdout).expect("JSON");
    let after = tables(net).await;
    let result = &output["modes"][0];
    let trace = &result["trace"];
    check_counters(mode, result, &before, &after);

    let key: Id = serde_json::from_value(trace["key"].clone()).expect("a key");
    let hops = trace["hops"].as_array().expect("hops");
    for hop in hops {
        // Floods and superpeers keep changing their links.
        let is_right = [&before, &after].iter().any(|tables| follows(tables, mode, key, hop));
        assert!(is_right || has_new_links(&before, &after, hop), "{hop} in {trace:#}");
    }
    let is_new = |hop: &&Value| hop["hop"].is_u64() && hop["outcome"] == "arrived";
    let reached = Vec::from_iter(hops.iter().filter(is_new).map(|hop| hop["to"].as_str()));
    if mode == "flood" {
        assert_eq!(BTreeSet::from_iter(&reached).len(), reached.len(), "{trace:#}");
    }
    if mode == "chord" {
        let read = hops.iter().find(|hop| hop["reason"] == "replica").expect("a replica is read");
        assert_eq!(read["hop"], result["hops"], "{trace:#}");
    }
    result.clone()
}

fn check_counters(mode: &str, result: &Value, before: &Tables, after: &Tables) {
    let messages = result["trace"]["messages"].as_array().expect("messages");
    let total = |tables: &Tables| -> u64 {
        tables.values().filter_map(|it| it.search_traffic.get(mode)).map(|it| it.messages).sum()
    };
    let is_cache_write = |it: &&Value| it["kind"] == "kad_store" || it["kind"] == "kad_stored";
    let cache_writes = messages.iter().filter(is_cache_write).count();
    let of_search = messages.len() - cache_writes;
    assert_eq!(of_search as u64, total(after) - total(before), "{result:#}");
    assert_eq!(result["messages"], of_search, "{result:#}");
    let cached = |tables: &Tables| -> u64 {
        let counts = tables.values().filter_map(|it| it.cache_traffic.get("kademlia-lab"));
        counts.map(|it| it.messages).sum()
    };
    assert_eq!(cache_writes as u64, cached(after) - cached(before), "{result:#}");
    // Only searches send these kinds, so each node's counter of each must agree.
    let kinds = "chord_fetch chord_fetched kad_find_value kad_values flood_query flood_hit \
                 super_query super_hit index_ask index_answer content_ask content_have";
    for name in before.keys() {
        for kind in kinds.split(' ') {
            let sent = |tables: &Tables| tables[name].traffic.get(kind).map_or(0, |it| it.messages);
            let traced = messages.iter().filter(|it| it["from"] == *name && it["kind"] == kind);
            let counted = sent(after) - sent(before);
            assert_eq!(traced.count() as u64, counted, "{kind} of {name} in {result:#}");
        }
    }
}

/// Whether the links of a query's sender have changed during the search, perhaps more than once.
fn has_new_links(before: &Tables, after: &Tables, hop: &Value) -> bool {
    let [before, after] = [before, after].map(|it| &it[hop["from"].as_str().expect("a name")]);
    (hop["reason"] == "neighbour" || hop["reason"] == "superpeer")
        && (before.flood != after.flood || before.superpeer != after.superpeer)
}

/// Whether the tables give the reason that a hop names.
fn follows(tables: &Tables, mode: &str, key: Id, hop: &Value) -> bool {
    let node = |field: &str| &tables[hop[field].as_str().expect("a name")];
    let to = &node("to").own;
    match hop["reason"].as_str().expect("a reason") {
        "ring" => {
            let chord = node("via").chord.as_ref().expect("Chord runs");
            let known = chord.fingers.iter().chain(&chord.successors);
            let entry = match (hop["entry"]["finger"].as_u64(), hop["entry"]["successor"].as_u64())
            {
                (Some(i), _) => successor(tables, id(&node("via").own).finger_start(i as u32 - 1)),
                (_, Some(place)) => &chord.successors[place as usize - 1],
                (None, None) => return false,
            };
            entry == to && known.min_by_key(|it| id(it).clockwise(key)) == Some(to)
        }
        "replica" => node("via").chord.as_ref().is_some_and(|it| it.successors.contains(to)),
        "bucket" => {
            let buckets = &node("via").kademlia_lab.as_ref().expect("Kademlia runs").buckets;
            buckets.iter().any(|it| hop["bucket"] == it.prefix && it.nodes.contains(to))
                && hop["common_prefix"] == id(to).shared_prefix(key)
        }
        "neighbour" if mode == "flood" => node("from").flood.iter().any(|it| it.contains(to)),
        reason @ ("neighbour" | "superpeer") => {
            let role = node("from").superpeer.as_ref().expect("superpeers run");
            role.superpeers.contains(to) && role.superpeer == (reason == "neighbour")
        }
        "index" => node("to").index.is_some_and(|index| index.server),
        "holder" => hop["to"] == "peer6",
        "hit" => hop["holders"] == json!(["peer6"]) || hop["holders"] == json!([]),
        "cache" => mode == "kademlia-lab",
        _ => false,
    }
}
