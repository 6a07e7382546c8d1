//! `--trace`: how transactions and blocks spread among real nodes.

use serde_json::{Value, json};

use crate::outside::{NetDir, list, text};
use crate::support::wait;

const SEND: &str = "tx send --from alice --to bob --amount 1 --trace";

/// A field of each node's arrival, in the order of the nodes' names.
fn column(result: &Value, field: &str) -> Vec<Value> {
    let mut arrivals = list(&result["trace"]["arrivals"]).to_vec();
    arrivals.sort_by(|one, other| text(&one["node"]).cmp(text(&other["node"])));
    arrivals.iter().map(|arrival| arrival[field].clone()).collect()
}

fn duplicates(result: &Value) -> u64 {
    column(result, "duplicates").iter().filter_map(Value::as_u64).sum()
}

#[test]
fn the_hops_of_a_flood_are_the_distances_of_the_graph() {
    // The delay of the ring keeps the longer way from winning on a busy machine.
    let table = [
        ("line", 50, [1, 0, 1, 2, 3]),
        ("star", 50, [1, 0, 2, 2, 2]),
        ("ring", 1_000, [1, 0, 1, 2, 2]),
    ];
    for (shape, delay_ms, distances) in table {
        let net = NetDir::new();
        net.up(&format!("--topology {shape} --payments gossip --mine on-demand"));
        net.run(&format!("fault delay all {delay_ms}ms"));
        let sent = net.run(&format!("{SEND} --peer peer2"));
        assert_eq!(column(&sent, "hops"), distances, "{shape}: {sent:#}");
        assert_eq!(duplicates(&sent), if shape == "ring" { 2 } else { 0 }, "{shape}: {sent:#}");
        for (at_ms, hops) in column(&sent, "at_ms").iter().zip(distances) {
            assert!(at_ms.as_f64() >= Some(0.75 * f64::from(hops * delay_ms)), "{shape}: {sent:#}");
        }
    }
}

/// Each of the other four nodes sends the item to all but its sender.
#[test]
fn a_flood_on_a_complete_graph_has_the_duplicates_of_theory() {
    let net = NetDir::new();
    net.up("--topology complete --payments gossip --mine on-demand");
    net.run("fault delay all 500ms");
    for command in [SEND, "mine --trace"] {
        let result = net.run(command);
        assert_eq!(duplicates(&result), 4 * 3, "{result:#}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_gossip_brings_a_block_and_a_transaction_to_all_nodes_by_known_ways() {
    for gossip in ["chord", "gossipsub", "kadcast", "mesh", "plumtree"] {
        let net = NetDir::new();
        net.up(&format!("--nodes 3 --gossip {gossip} --payments gossip --mine on-demand"));
        // A mesh forms at its first heartbeats, and until then items may reach nobody.
        let is_whole = |result: &Value| {
            let hops = column(result, "hops");
            hops.len() == 3 && hops.iter().all(Value::is_u64)
        };
        wait("the gossip to form", async || is_whole(&net.run(SEND))).await;
        let mined = net.run("mine --trace");
        assert!(is_whole(&mined), "{gossip}: {mined:#}");
        assert_eq!(mined["trace"]["hides_duplicates"], gossip == "gossipsub");
    }
}

#[test]
fn a_transaction_goes_to_the_leader_and_from_there_in_its_proposal() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft --payments leader --param view_timeout_ms=60000");
    let sent = net.run(&format!("{SEND} --peer peer2 --wait 1"));
    assert_eq!(column(&sent, "hops"), [1, 0, 2, 2], "{sent:#}");
    assert_eq!(column(&sent, "is_included"), [json!(false), Value::Null, json!(true), json!(true)]);
}

#[test]
fn nodes_that_are_down_or_had_the_transaction_are_unobserved_and_not_unreached() {
    let net = NetDir::new();
    net.up("--nodes 3 --topology star --mine on-demand");
    let file = net.path.with_file_name("pay.tx");
    net.run(&format!("tx sign --from alice --to bob --amount 1 --out {}", file.display()));
    net.run("fault crash peer3");
    let submit = format!("tx submit {} --peer peer1 --trace", file.display());
    let first = net.run(&submit);
    assert_eq!(column(&first, "hops"), [0, 1]);
    assert_eq!(first["trace"]["unobserved"], json!(["peer3"]));
    net.run("mine");
    let again = net.run(&submit);
    assert_eq!(again["trace"]["unobserved"], json!(["peer2", "peer3"]), "{again:#}");
}
