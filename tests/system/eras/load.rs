//! A load goes on through switches, and a run has figures for each era.

use std::fs::{self, File};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use synod_node::api::client::Client;

use crate::chaos::acknowledged_ids;
use crate::membership::under_load::confirmed_up_to;
use crate::outside::{NetDir, list, text};
use crate::support::{Running, program, wait};

#[tokio::test]
async fn a_load_crosses_work_stake_and_pbft_and_loses_nothing() {
    let net = NetDir::new();
    let client = Client::new(&net.up("--nodes 4 --block-time 1s")[0]);
    let file = |name| net.path.with_file_name(name);
    let out = file("acknowledged.jsonl");
    let mut command = Command::new(program());
    command.args("--json load --rate 20 --duration 1h --clients 2".split(' '));
    command.arg("--out").arg(&out).arg("--timeline").arg(file("load"));
    command.env("SYNOD_DIR", &net.path).stdin(Stdio::null());
    command.stdout(File::create(file("report.json")).expect("the folder exists"));
    let mut load = Running(command.spawn().expect("the program can be started"));

    let confirms_each_once = async || {
        let ids = acknowledged_ids(&out);
        let mut last_tip = None;
        wait("each acknowledged transaction to be confirmed once", async || {
            let tip = client.status().await.expect("the node answers").tip;
            if last_tip.replace(tip) == Some(tip) {
                return false;
            }
            let mut confirmed = confirmed_up_to(&client, tip).await;
            confirmed.retain(|id| ids.contains(id));
            confirmed.sort_unstable();
            confirmed.iter().eq(&ids)
        })
        .await;
    };
    let goes_on = async || {
        let before = acknowledged_ids(&out).len();
        wait("the load to go on", async || acknowledged_ids(&out).len() > before + 30).await;
    };
    for next in [Some("switch pos --block-time 2s"), Some("switch pbft"), None] {
        goes_on().await;
        confirms_each_once().await;
        // Some of these are pending at the switch.
        goes_on().await;
        if let Some(command) = next {
            net.run(command);
        }
    }
    kill(Pid::from_raw(load.0.id() as i32), Signal::SIGINT).expect("the load runs");
    assert_eq!(load.0.wait().expect("a child").code(), Some(8));
    confirms_each_once().await;

    let read = |name| fs::read_to_string(file(name)).expect("the load has written it");
    let report: Value = serde_json::from_str(&read("report.json")).expect("it is JSON");
    let eras = list(&report["eras"]);
    let facts = eras.iter().map(|era| json!([era["era"], era["engine"], era["is_final"]]));
    let expected = json!([[1, "pow", false], [2, "pos", false], [3, "pbft", true]]);
    assert_eq!(Value::from_iter(facts), expected);
    let mut seconds = 0.0;
    for era in eras {
        let length = number(&era["until_seconds"]) - number(&era["from_seconds"]);
        assert_eq!(number(&era["pause_seconds"]) > 0.0, era["era"] != 1, "{era}");
        assert!(number(&era["confirmation"]["max_ms"]) < 1e3 * length, "{era}");
        seconds += length;
    }
    assert!((number(&report["elapsed_ms"]) - 1e3 * seconds).abs() < 2.0, "{report}");
    let plot = read("load-throughput.svg");
    for label in ["pow", "pos", "pbft", "pause"] {
        assert!(plot.contains(label), "{label}");
    }
}

#[test]
fn the_figures_of_one_engine_are_given_for_each_era_of_a_simulation() {
    let run = NetDir::new().run("sim run switch");
    let eras = list(&run["eras"]);
    assert!(text(&run["unmeasured"]["votes_per_block"]).contains("several eras"));
    let [work, pbft] = [0, 2].map(|index| &eras[index]["figures"]);
    assert!(work["votes_per_block"].is_null() && number(&pbft["votes_per_block"]) > 0.0);
    let why_no_hashes = |era: usize| text(&eras[era]["unmeasured"]["hashes_per_payment"]);
    assert!(why_no_hashes(0).contains("hash-rate") && why_no_hashes(2).contains("without hashing"));
    assert!(number(&work["latency_p50"]) > number(&pbft["latency_p99"]));
    let blocks = |of: &Value| number(&of["figures"]["blocks_found"]);
    assert_eq!(eras.iter().map(blocks).sum::<f64>(), blocks(&run));
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}
