//! `scenario export` after nodes have come and gone.

use std::fs;

use serde_json::{Value, json};
use synod_node::api::client::Client;
use synod_node::api::types::{Faults, Shape};

use super::api;
use crate::outside::{NetDir, list, text};
use crate::support::synod_in;

/// Exports to a file, stops the network, and runs the file. Returns the run and the warnings.
pub(crate) fn replay(net: &NetDir, options: &str) -> (Value, String) {
    let output = synod_in(&net.path, &["scenario", "export"]);
    let file = net.path.with_file_name("episode.toml");
    fs::write(&file, output.stdout).expect("written");
    net.run("down");
    let run = net.run(&format!("sim run {} {options}", file.display()));
    (run, String::from_utf8(output.stderr).expect("text"))
}

#[tokio::test]
async fn an_added_node_joins_its_side_late_and_a_removed_one_leaves_with_its_faults() {
    let net = NetDir::new();
    net.up("--nodes 2 --hash-rate 1k");
    net.run("fault partition peer1|peer2");
    net.run("node add --beside peer2 --hash-rate 4k");
    net.run("fault heal");
    let faults = Faults { default: Shape { delay_ms: 3, ..Shape::default() }, ..Faults::default() };
    Client::new(&api(&net, "peer1")).set_faults(&faults).await.expect("the node takes faults");
    net.run("node remove peer1");
    net.run("node set peer2 --hash-rate 3k");
    let scenario = net.run("scenario export");
    let actions = list(&scenario["actions"]);
    let kinds = Vec::from_iter(actions.iter().map(|action| text(&action["do"])));
    assert_eq!(kinds, ["partition", "start", "repair", "delay", "crash"]);
    assert_eq!(actions[0]["sides"], json!([[0], ["1-2"]]));
    assert_eq!(scenario["absent"], json!([2]));
    assert_eq!(scenario["mining"]["power"]["shares"], json!([1_000, 3_000, 4_000]));
    let (_, warnings) = replay(&net, "");
    assert!(warnings.contains("the hash rate of peer2 has changed from 1k to 3k"), "{warnings}");
    net.run("node add");
    assert_eq!(net.run("scenario export")["actions"].as_array().map(Vec::len), Some(5));
    assert!(replay(&net, "").1.contains("changed while the network was stopped"));
}

#[test]
fn a_stake_that_was_locked_for_an_added_node_is_exported_while_a_node_can_tell_it() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --mine on-demand");
    net.run("stake lock --wallet alice --amount 750");
    net.run("mine");
    net.run("node add");
    net.run("node add --miner alice");
    let engine = &net.run("scenario export")["chain"]["engine"];
    assert_eq!([&engine["stake"], &engine["shares"]], [&json!("250"), &json!([4, 0, 3])]);
    assert!(replay(&net, "--set checks=['oracles']").1.contains("from 0 to 750 coins"));
    assert!(replay(&net, "").1.contains("the stake for which peer3 mints is unknown"));
}

#[test]
fn real_nodes_repeat_an_episode_with_a_gap_and_a_light_client_in_the_middle() {
    for (options, removed) in [
        ("--nodes 2 --block-time 1s --dht chord --search index", "peer1"),
        ("--nodes 5 --consensus pbft --validators 4", "peer5"),
    ] {
        let net = NetDir::new();
        net.up(options);
        net.run("node add --light");
        net.run(&format!("node remove {removed}"));
        net.run("down");
        net.up("");
        net.run("node add");
        let (run, _) = replay(&net, "--real");
        for backend in ["simulated", "real"] {
            assert!(run[backend]["blocks"].as_u64() > Some(0), "{backend}: {run}");
        }
    }
}
