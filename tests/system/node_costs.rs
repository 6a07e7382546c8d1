//! The costs of each node and the latency of its clients, on real nodes and in the simulator.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::outside::NetDir;

type Row = BTreeMap<String, String>;

/// Runs an experiment with one cell, and returns its run, its nodes and its transactions.
fn run(engine: &str, fields: &str, backend: &str) -> (Row, Vec<Row>, Vec<Row>) {
    let net = NetDir::new();
    let folder = net.path.parent().expect("it is in a folder");
    let file = folder.join("nodes.toml");
    let count = if engine == "pbft" { ", validators = '= peers'" } else { "" };
    let head = "name = 'nodes'\nrepetitions = 1\nwarm-up = '3 s'\nsettle = '20 s'";
    let chain = format!("chain.engine = {{ kind = '{engine}'{count} }}\nchain.coins = 2000");
    let text = format!("{head}\n{fields}\ntopology.kind = 'complete'\n{chain}");
    fs::write(&file, text).expect("the folder is writable");
    net.run(&format!("run {} --results {} {backend}", file.display(), folder.display()));
    let table = |name| rows(&folder.join("nodes/latest").join(name));
    (table("records.csv").remove(0), table("nodes.csv"), table("payments.csv"))
}

fn rows(path: &Path) -> Vec<Row> {
    let text = fs::read_to_string(path).expect("it was written");
    let mut lines = text.lines().map(|line| line.split(',').map(str::to_owned));
    let header = Vec::from_iter(lines.next().expect("it has a header"));
    lines.map(|line| header.iter().cloned().zip(line).collect()).collect()
}

fn number(row: &Row, column: &str) -> f64 {
    row[column].parse().unwrap_or_else(|_| panic!("no number in `{column}`: {row:?}"))
}

fn median(rows: &[&Row], column: &str) -> f64 {
    let mut values = Vec::from_iter(rows.iter().map(|row| number(row, column)));
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

#[test]
fn real_nodes_add_up_to_the_totals_and_their_clients_wait_for_no_endorsement() {
    let fields = "duration = '4 s'\n[scenario]\npeers = 4\nlinks.delay = '20 ms'\nload.rate = 20.0";
    let (record, nodes, payments) = run("jolteon", fields, "--real");
    assert_eq!(nodes.len(), 4);
    let sum = |column| nodes.iter().map(|node| number(node, column)).sum::<f64>();
    assert_eq!(sum("bytes_sent"), (number(&record, "bytes_per_peer_second") * 4.0 * 4.0).round());
    assert_eq!(sum("blocks"), number(&record, "blocks_found"));
    for column in ["bytes_received", "messages_received", "cpu_seconds", "syncs", "bytes_written"] {
        assert!(nodes.iter().all(|node| number(node, column) > 0.0), "{column}: {nodes:?}");
    }
    assert!(number(&record, "busiest_second_bytes") > 0.0);

    for payment in &payments {
        let phases: f64 =
            ["accept", "wait", "agree", "confirm"].map(|it| number(payment, it)).iter().sum();
        assert!((phases - number(payment, "client_latency")).abs() < 1e-9, "{payment:?}");
    }
    // A node that falls behind takes a block with its certificate, and does not decide it itself.
    assert!(payments.iter().any(|it| !it["endorsement"].is_empty()), "{payments:?}");
    assert!(number(&record, "certificate_delay") > 0.0);
}

#[test]
fn both_backends_agree_on_the_busiest_of_four_nodes() {
    let fields = "duration = '15 s'\n[scenario]\npeers = 4\nlinks.delay = '10 ms'
        load.rate = 400.0\nload.transaction-bytes = 2000\nchain.payments = 'leader'";
    for engine in ["pbft", "jolteon"] {
        let [simulated, real] = ["", "--real"].map(|backend| {
            number(&run(engine, fields, backend).0, "busiest_node_bytes_per_second")
        });
        println!("{engine}: {real:.0} B/s on real nodes, {simulated:.0} simulated");
        assert!((real / simulated - 1.0).abs() < 0.25, "{engine}");
    }
}

#[test]
fn both_backends_agree_on_the_latency_of_clients_in_five_regions() {
    let regions = ["us-east-1", "eu-north-1", "ap-southeast-2", "us-west-1", "ap-northeast-1"];
    let fields = format!(
        "duration = '20 s'\n[scenario]\npeers = 5\nload.rate = 30.0
        links = {{ regions = 'aws', locations = {regions:?} }}"
    );
    for engine in ["jolteon", "mysticeti"] {
        let [simulated, real] = ["", "--real"].map(|backend| {
            let (record, _, payments) = run(engine, &fields, backend);
            for region in regions {
                let own = Vec::from_iter(payments.iter().filter(|row| row["region"] == region));
                println!("{engine} {backend} {region}: {:.3} s", median(&own, "client_latency"));
            }
            number(&record, "client_latency_p50")
        });
        println!("{engine}: {real:.3} s on real nodes, {simulated:.3} simulated");
        assert!((real / simulated - 1.0).abs() < 0.15, "{engine}");
    }
}
