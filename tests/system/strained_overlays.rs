//! Overlays on real peers that have few connections or slow links, or were cut off.

use std::fs;

use serde_json::Value;

use crate::outside::{NetDir, get, list, text};
use crate::support::{synod_in, wait};

/// Shares a file called `song.txt` from the second peer.
fn share(net: &NetDir) {
    let file = net.path.join("song.txt");
    fs::write(&file, "la la la").expect("a writable folder");
    net.run(&format!("put {} --peer peer2", file.display()));
}

/// Searches for the file, and returns the result of each mode.
fn find(net: &NetDir, options: &str) -> Vec<Value> {
    let args: Vec<&str> =
        "find --name song.txt --json".split(' ').chain(options.split(' ')).collect();
    let answer: Value = serde_json::from_slice(&synod_in(&net.path, &args).stdout).expect("JSON");
    answer["modes"].as_array().cloned().unwrap_or_default()
}

fn is_found(modes: &[Value]) -> bool {
    !modes.is_empty() && modes.iter().all(|mode| mode["found"] == true)
}

#[tokio::test]
async fn peers_with_fewer_connections_than_the_network_has_peers_keep_their_ring_and_find_items() {
    const PEERS: usize = 20;
    let net = NetDir::new();
    net.up(&format!("--nodes {PEERS} --hash-rate 0 --dht chord,kademlia-lab"));
    net.run("down");
    for peer in 1..=PEERS {
        let file = net.path.join(format!("peer{peer}/node.toml"));
        let mut config: toml::Table =
            fs::read_to_string(&file).expect("readable").parse().expect("TOML");
        config["network"]["connections_max"] = 16.into();
        fs::write(&file, config.to_string()).expect("writable");
    }
    let apis = net.up("");
    wait("every peer to know its successor", async || {
        let mut tables: Vec<Value> = apis.iter().map(|api| get(api, "/v1/overlays")).collect();
        tables.sort_by_key(|table| text(&table["own"]["id"]).to_owned());
        (0..PEERS).all(|place| {
            tables[place]["chord"]["successors"][0] == tables[(place + 1) % PEERS]["own"]
        })
    })
    .await;
    share(&net);
    for peer in 1..=PEERS {
        wait(&format!("peer{peer} to find the item"), async || {
            is_found(&find(&net, &format!("--peer peer{peer}")))
        })
        .await;
    }
    for api in &apis {
        assert!(list(&get(api, "/v1/peers")).len() <= 16, "the limit must have been in force");
    }
}

#[tokio::test]
async fn a_flood_waits_for_answers_on_slow_links() {
    let net = NetDir::new();
    net.up("--nodes 3 --hash-rate 0 --search flood");
    share(&net);
    net.run("fault delay all 300ms");
    wait("a slow answer to be waited for", async || {
        let modes = find(&net, "--peer peer3 --mode flood --ttl 1");
        is_found(&modes) && modes[0]["latency_us"].as_u64() > Some(500_000)
    })
    .await;
}

#[tokio::test]
async fn the_cost_of_a_slow_search_in_chord_leaves_out_the_upkeep_of_the_ring() {
    let net = NetDir::new();
    net.up("--nodes 6 --hash-rate 0 --dht chord");
    share(&net);
    wait("the item to be found", async || is_found(&find(&net, "--peer peer3"))).await;
    net.run("fault delay all 400ms");
    for peer in 1..=6 {
        let cost = find(&net, &format!("--peer peer{peer}")).remove(0);
        // Two messages for each of at most three steps, three replicas and one provider, and room
        // for a second read.
        assert!(cost["messages"].as_u64().is_some_and(|messages| messages <= 26), "{cost}");
    }
}

/// The file is shared on one side of a partition, and `find` chooses a peer that lacks it.
#[tokio::test]
async fn every_overlay_finds_what_was_shared_during_a_partition() {
    let net = NetDir::new();
    let apis = net.up("--nodes 6 --hash-rate 0 --dht all --search all,can,pastry,tapestry");
    net.run("fault partition peer2,peer3|rest");
    share(&net);
    net.run("fault heal");
    for peer in 1..=apis.len() {
        wait(&format!("peer{peer} to find the item"), async || {
            let modes = find(&net, &format!("--peer peer{peer}"));
            modes.len() == 9 && is_found(&modes)
        })
        .await;
    }
    let song = net.path.join("song.txt");
    net.run(&format!("put {} --peer peer1", song.display()));
    assert_eq!(net.run("find --name song.txt --no-fetch")["peer"], "peer3");
}

#[test]
fn both_names_of_one_content_are_found_at_once_also_after_a_revert() {
    let net = NetDir::new();
    net.up("--nodes 3 --seed 7 --mine on-demand --overlay round=200ms \
         --dht chord,kademlia-lab,kademlia-libp2p --search flood,index,superpeer,pastry");
    let file = net.path.join("report");
    fs::write(&file, "the same words").expect("a writable folder");
    for name in ["report-draft", "report-final"] {
        net.run(&format!("put {} --name {name} --peer peer2", file.display()));
    }
    let assert_found = || {
        assert_eq!(list(&net.run("files")["files"]).len(), 2);
        for word in ["draft", "final"] {
            // A DHT reads the records of the longest word, which both names have.
            let modes = net.run(&format!("find report-{word} --peer peer3"))["modes"].clone();
            assert!(is_found(list(&modes)), "{modes:#}");
        }
    };
    assert_found();
    net.run("snapshot save shared");
    let hash = net.run("files")["files"][0]["hash"].clone();
    net.run(&format!("put --remove {}", text(&hash)));
    assert!(list(&net.run("files")["files"]).is_empty());
    net.run("snapshot revert shared");
    assert_found();
}
