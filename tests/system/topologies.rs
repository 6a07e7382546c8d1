//! Networks with a topology, which must hold whatever happens to them.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::outside::{NetDir, get, list, text};
use crate::support::wait;

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_splits_a_line_of_miners_with_all_overlays_after_every_event() {
    a_cut_splits_a_line_after_every_event("pow", "pbft").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_splits_a_line_of_validators_with_all_overlays_after_every_event() {
    a_cut_splits_a_line_after_every_event("pbft", "pow").await;
}

async fn a_cut_splits_a_line_after_every_event(engine: &str, next_engine: &str) {
    let net = NetDir::new();
    let apis = net.up(&format!(
        "--nodes 4 --topology line --consensus {engine} --mine payments --dht all --search all"
    ));
    let file = net.path.with_file_name("far.txt");
    fs::write(&file, "from the other end").expect("the folder is writable");
    net.run(&format!("put {} --peer peer4", file.display()));
    let fetch =
        format!("find far --peer peer1 --out {}", net.path.with_file_name("fetched").display());
    wait("a fetch from the other end", async || {
        net.command(&fetch).status().is_ok_and(|it| it.success())
    })
    .await;
    let roles = roles_at(&net, "peer1");
    assert!(roles.contains(&"overlay".to_owned()), "the overlays need further connections");
    assert_cut_splits(&net, &apis, "a fetch").await;

    let switch = format!("switch {next_engine}");
    let events = ["snapshot save whole", "fault restart all", &switch, "snapshot revert whole"];
    for event in events {
        net.run(event);
        assert_cut_splits(&net, &apis, event).await;
    }
}

/// Cuts the middle of a line of four, sees that nothing crosses it, and heals it.
async fn assert_cut_splits(net: &NetDir, apis: &[String], event: &str) {
    let link_counts =
        || Vec::from_iter(apis.iter().map(|it| get(it, "/v1/status")["peers"].clone()));
    wait("the links of a line", async || link_counts() == [1, 2, 2, 1]).await;
    net.run("fault link peer2 peer3 --cut");
    assert!(roles_at(net, "peer2").contains(&"cut".to_owned()), "after {event}");
    let sent = net.run("tx send --from alice --to bob --amount 1 --peer peer1 --trace");
    assert_eq!(sent["trace"]["not_reached"], json!(["peer3", "peer4"]), "after {event}: {sent:#}");
    net.run("fault heal");
    net.run(&format!("wait tx {} --confirmations 1 --timeout 3m", text(&sent["id"])));
}

fn roles_at(net: &NetDir, node: &str) -> Vec<String> {
    let peers = net.run(&format!("peers --peer {node}"));
    list(&peers).iter().map(|peer| text(&peer["role"]).to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edge_list_and_added_links_hold_through_a_restart_and_are_exported() {
    let net = NetDir::new();
    let edges = net.path.with_file_name("edges.csv");
    fs::write(&edges, "Source;Target\r\n0;2\r\n\r\n2;1\r\n").expect("the folder is writable");
    let options = format!("--nodes 3 --mine on-demand --topology {}", edges.display());
    net.up(&options);
    assert_eq!(net.run("node add --link peer1,peer2")["links"], json!(["peer1", "peer2"]));
    assert_eq!(net.run("node add")["links"], json!(["peer4"]));
    assert!(net.refuse("node remove peer4").contains("peer5"));
    let links = json!([[0, 2], [0, 3], [1, 2], [1, 3], [3, 4]]);
    assert_eq!(net.run("scenario export")["topology"], json!({ "kind": "list", "links": links }));

    net.run("down");
    assert!(net.refuse("up --detach --topology ring").contains("topology"));
    let apis = net.up(&options);
    let ids = Vec::from_iter(apis.iter().map(|api| get(api, "/v1/status")["peer_id"].clone()));
    let mut found = BTreeSet::new();
    for (one, api) in apis.iter().enumerate() {
        for peer in list(&get(api, "/v1/peers")) {
            let other = ids.iter().position(|id| *id == peer["peer_id"]).expect("a node");
            found.insert([one.min(other), one.max(other)]);
        }
    }
    assert_eq!(json!(found), links);
}

#[test]
fn the_sides_of_a_cut_line_keep_their_own_blocks_until_a_node_links_them() {
    let net = NetDir::new();
    net.up("--nodes 3 --topology line --mine on-demand");
    net.run("fault link peer1 peer2 --cut");
    let mined = net.run("mine --peer peer3");
    let left_out = Vec::from_iter(list(&mined["left_out"]).iter().map(|it| &it["peer"]));
    assert_eq!(left_out, [&Value::from("peer1")]);

    // The snapshot's tip is that of peer1, which a node at the other end must not get.
    net.run("mine 3 --peer peer1");
    net.run("snapshot save cut");
    assert_eq!(net.run("node add")["side"], json!(["peer2", "peer3"]));
    net.run("snapshot revert cut");
    let status = net.run("status");
    let heights = list(&status["peers"]).iter().map(|peer| peer["status"]["height"].clone());
    assert_eq!(Vec::from_iter(heights), [3, 1, 1, 1]);

    net.run("node add --link peer1,peer2");
    net.run("wait agreement --timeout 3m");
}

#[test]
fn links_that_cannot_hold_are_refused() {
    let net = NetDir::new();
    for (options, cause) in [
        ("--topology line --gossip gossipsub --dht chord", "--gossip flood"),
        ("--topology line --light-clients 2 --dht chord", "light client"),
        ("--topology random:3", "even"),
        ("--topology rign", "ring"),
    ] {
        let message = net.refuse(&format!("up --detach {options}"));
        assert!(message.contains(cause), "{options}: {message}");
        assert!(!net.path.join("net.toml").exists(), "{options}");
    }
    net.up("--nodes 1");
    assert!(net.refuse("node add --link peer1").contains("--topology"));
}
