//! The searches of scenarios and experiments on real nodes, beside those of the simulator.

use std::fs;

use serde_json::Value;
use synod_experiment::{Experiment, presets};
use synod_localnet::folder::scenario::RealScenario;
use synod_localnet::measure;
use synod_localnet::scenario::search_meter::MeasuredSearches;
use synod_scenario::{Scenario, Watch, bundled};

use crate::support::{json, synod_in};

/// Runs a command on a file with this text, on real nodes.
fn run_real(command: &[&str], text: &str) -> Value {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("file.toml");
    fs::write(&file, text).expect("a writable folder");
    let args = [command, &[file.to_str().expect("a path in UTF-8"), "--real", "--json"]].concat();
    json(&args, &synod_in(&folder.path().join("net"), &args))
}

fn run_experiment(text: &str) -> Value {
    let results = tempfile::tempdir().expect("a temporary folder");
    let path = results.path().to_str().expect("a path in UTF-8");
    run_real(&["run", "--results", path], text)["summary"].take()
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is no number"))
}

fn mean(summary: &Value, metric: &str) -> f64 {
    let mean = summary["cells"][0]["figures"][metric]["mean"].as_f64();
    mean.unwrap_or_else(|| panic!("no {metric} in {}", summary["cells"]))
}

#[test]
fn real_nodes_without_a_chain_share_and_search_and_leave_out_what_a_missing_node_has() {
    let run = run_real(
        &["sim", "run"],
        "name = 'small'
        peers = 4
        absent = [3]
        topology.kind = 'complete'
        links.delay = '1 ms'
        chain.enabled = false
        overlays = { kinds = ['flood', 'index'], round = '200 ms' }
        searches = { count = 60, from = '2 s', popularity = 0.0, free-riders = 0.0 }
        stop.time = '5 s'",
    );
    assert_eq!(run["real"]["blocks"], 0);
    for (index, overlay) in ["flood", "index"].into_iter().enumerate() {
        let [simulated, real] = ["simulated", "real"].map(|it| &run[it]["searches"][index]);
        assert_eq!(real["overlay"], overlay);
        assert!(number(&real["asked"]) <= number(&simulated["asked"]), "{real} {simulated}");
        assert!(number(&real["found"]) > 0.0 && number(&real["messages"]) > 0.0, "{real}");
    }
}

#[test]
fn the_comparisons_of_both_backends_have_the_same_searches() {
    let [simulated, real] = [presets::SEARCH, presets::SEARCH_REAL]
        .map(|preset| Experiment::parse(preset.text).expect("a valid preset").search);
    assert_eq!(simulated, real);
}

#[test]
fn a_real_comparison_has_its_settings_and_its_simulation_beside_it() {
    let summary = run_experiment(
        "name = 'one'
        repetitions = 1
        search = { mode = 'flood', peers = 10, queries = 100, ttl = 1 }",
    );
    for suffix in ["", "_simulated"] {
        assert_eq!(mean(&summary, &format!("hops{suffix}")), 1.0);
        assert!(mean(&summary, &format!("messages_per_question{suffix}")) < 10.0);
    }
    assert!(mean(&summary, "load_mean") > 0.0);
    assert_eq!(summary["answer"]["tables"][0]["name"], "backends");
}

#[test]
fn a_hostile_index_fails_real_searches_until_its_repair_while_nodes_come_and_go() {
    let summary = run_experiment(
        "name = 'hostile'
        repetitions = 1
        warm-up = '5 s'
        duration = '20 s'
        settle = '2 s'
        [scenario]
        peers = 6
        topology.kind = 'complete'
        links.delay = '1 ms'
        chain.enabled = false
        overlays = { kinds = ['index'], round = '200 ms', timeout = '500 ms' }
        searches = { count = 100, from = '5 s', until = '25 s', free-riders = 0.0 }
        churn = { peers = [5], sessions = '4 s', gaps = '2 s', from = '2 s' }
        actions = [
            { at = '4 s', do = 'turn', peers = [0], behaviour = 'mute' },
            { at = '6 s', do = 'wipe', peers = ['1-3'] },
            { at = '7 s', do = 'start', peers = ['1-3'] },
            { at = '13 s', do = 'repair', peers = [0] },
        ]",
    );
    let success = mean(&summary, "success");
    assert!((0.4..0.8).contains(&success), "{success}");
    assert!(mean(&summary, "memory_peak") > 0.0);
}

#[test]
fn real_lookups_end_at_the_responsible_node_beside_a_chain() {
    let run = run_real(
        &["sim", "run"],
        "name = 'keys'
        peers = 6
        topology.kind = 'complete'
        links.delay = '1 ms'
        chain.block-time = '1 s'
        overlays = { kinds = ['chord', 'kademlia'], round = '200 ms' }
        searches = { target = 'keys', count = 40, from = '10 s', until = '12 s' }
        stop.time = '16 s'",
    );
    let searches = &run["real"]["searches"];
    assert!(searches[0]["found"] == 20 && searches[1]["found"] == 20, "{searches}");
    // Each of the five others is asked, and answers. Blocks are published meanwhile.
    assert_eq!(searches[1]["messages"], 10.0);
}

#[test]
fn real_sybils_hide_an_item_in_chord_but_not_from_a_flood() {
    let run = run_real(
        &["sim", "run"],
        "name = 'sybils'
        peers = 9
        topology.kind = 'complete'
        links.delay = '1 ms'
        chain.enabled = false
        overlays = { kinds = ['chord', 'flood'], round = '200 ms', replicas = 2 }
        stop.time = '16 s'
        [searches]
        count = 20
        shared = '8 s'
        from = '11 s'
        until = '12 s'
        censorship.sybils = 3",
    );
    for backend in ["simulated", "real"] {
        let searches = &run[backend]["searches"];
        assert!(searches[0]["found"] == 0 && searches[1]["found"] == 10, "{backend}: {searches}");
    }
}

#[test]
fn both_backends_agree_on_the_messages_and_hops_of_thirty_nodes_with_and_without_crashes() {
    // Real nodes have other ids and elect other superpeers, as another seed would.
    const SEEDS: u64 = 10;
    let shipped = bundled::text("searches").expect("a shipped scenario");
    for actions in ["", "[[actions]]\nat = '60 s'\ndo = 'crash'\npeers = ['27-29']"] {
        let text = format!("{shipped}{actions}");
        let scenario = Scenario::parse(&text).expect("a valid scenario");
        let simulate = |seed| {
            let real = RealScenario::new(&scenario, seed, |_| unreachable!("it has no files"));
            measure::simulate(&real.expect("real nodes can run it"), || Watch::GoOn).searches
        };
        let simulated = Vec::from_iter((1..=SEEDS).flat_map(simulate));
        let run = run_real(&["sim", "run"], &text);
        let searches = run["real"]["searches"].as_array().expect("a list");
        assert_eq!(searches.len(), 5);
        let mut misses = Vec::new();
        for real in searches {
            let mean = |figure: fn(&MeasuredSearches) -> f64| {
                let runs = simulated.iter().filter(|it| real["overlay"] == it.overlay);
                runs.map(figure).sum::<f64>() / SEEDS as f64
            };
            for (name, simulated) in [
                ("found", mean(|it| it.found as f64)),
                ("hops", mean(|it| it.hops.expect("searches succeed"))),
                ("messages", mean(|it| it.messages)),
            ] {
                let value = number(&real[name]);
                let line =
                    format!("{} {name}: {value:.2}, simulated {simulated:.2}", real["overlay"]);
                eprintln!("{line}");
                if (value / simulated - 1.0).abs() >= 0.15 {
                    misses.push(line);
                }
            }
        }
        assert!(misses.is_empty(), "{misses:#?}\n{actions}");
    }
}
