//! The action `switch` on real nodes, and switches in `scenario export`.

use std::fs;

use serde_json::{Value, json};

use super::{era, switch};
use crate::membership::export::replay;
use crate::outside::{NetDir, list};
use crate::support::wait;

/// One field of each item of a list.
fn column(items: &Value, field: &str) -> Value {
    list(items).iter().map(|item| item[field].clone()).collect()
}

/// Writes a scenario with four nodes, and returns its path.
fn write_scenario(net: &NetDir, rest: &str) -> String {
    let file = net.path.with_file_name("eras.toml");
    let start = "name = 'eras'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n";
    fs::write(&file, [start, rest].concat()).expect("a writable folder");
    file.display().to_string()
}

#[test]
fn an_export_has_the_switches_and_the_validators_and_runs_in_the_simulator() {
    let net = NetDir::new();
    net.up("--nodes 2 --hash-rate 0");
    switch(&net, "tendermint");
    for command in ["node add", "validator add peer3 --stake 5", "node remove peer1"] {
        net.run(command);
    }
    let actions = &net.run("scenario export")["actions"];
    assert_eq!(column(actions, "do"), json!(["switch", "start", "switch", "crash", "switch"]));
    assert_eq!(column(actions, "validators"), json!([["0-1"], null, ["0-2"], null, ["1-2"]]));
    assert_eq!(actions[4]["params"]["stakes"], json!([1, 5]));
    let (run, warnings) = replay(&net, "--set checks=['oracles']");
    assert_eq!(column(&run["eras"], "era"), json!([1, 2, 3, 4]), "{run}");
    assert_eq!(warnings, "");

    // This run begins with validators that are not the first nodes.
    net.up("");
    switch(&net, "pos");
    switch(&net, "pow --hash-rate 1k");
    let scenario = net.run("scenario export");
    assert_eq!(scenario["chain"]["engine"]["kind"], "tendermint");
    assert_eq!(column(&scenario["actions"], "engine"), json!(["tendermint", "pos", "pow"]));
    assert_eq!(scenario["actions"][1]["minters"], json!(["1-2"]));
    assert_eq!(scenario["mining"]["power"]["shares"], json!([0, 1_000, 1_000]));
    assert_eq!(scenario["mining"]["hash-rate"], 1.0);
    net.run("down");
    switch(&net, "raft");
    let (_, warnings) = replay(&net, "--set checks=['oracles']");
    assert!(warnings.contains("switched while it was stopped"), "{warnings}");
}

#[test]
fn an_export_names_what_a_scenario_cannot_say_of_its_eras() {
    let net = NetDir::new();
    net.up("--nodes 5 --light-clients 1 --consensus pbft");
    switch(&net, "--adversary peer2=silent --at 0 --yes");
    net.run("node remove peer5");
    switch(&net, "pos --adversary peer2=honest");
    let (_, warnings) = replay(&net, "--set checks=['oracles']");
    for expected in ["light clients (peer5)", "the behaviour of peer2", "`--at` has chosen"] {
        assert!(warnings.contains(expected), "{expected}: {warnings}");
    }
}

#[tokio::test]
async fn a_network_plays_the_switch_of_its_scenario_with_the_roles_of_the_new_era() {
    let net = NetDir::new();
    let file = write_scenario(
        &net,
        "adversaries = [{ peers = [3], behaviour = 'slow' }]
        actions = [
            { at = '2 s', do = 'switch', engine = 'tendermint', validators = [3] },
            { at = '2 s', do = 'crash', peers = 'leader' },
        ]
        stop.time = '1 min'",
    );
    net.run(&format!("up --detach --scenario {file}"));
    let journal = || fs::read_to_string(net.path.join("episode.jsonl")).unwrap_or_default();
    wait("the last action", async || journal().contains("crash")).await;
    assert_eq!(era(&net), 2);
    let scenario = net.run("scenario export");
    assert_eq!(column(&scenario["actions"], "do"), json!(["switch", "crash"]));
    assert_eq!(scenario["actions"][1]["peers"], json!([3]));
    assert_eq!(scenario["adversaries"], json!([{ "peers": [3], "behaviour": "slow" }]));
    replay(&net, "--set checks=['oracles']");
    net.run("reset --yes");
    assert_eq!(net.run("scenario export")["chain"]["engine"]["kind"], "tendermint");
}

#[test]
fn both_backends_commit_transactions_across_two_switches() {
    let net = NetDir::new();
    let file = write_scenario(
        &net,
        "chain.block-time = '1 s'
        load.rate = 5
        checks = ['agreement', 'oracles']
        actions = [
            { at = '3 s', do = 'switch', engine = 'pos', block-time = '2 s' },
            { at = '5 s', do = 'crash', peers = [2] },
            { at = '8 s', do = 'switch', engine = 'pbft' },
            { at = '8 s', do = 'start', peers = [2] },
        ]
        stop = { blocks = 40, time = '3 min' }",
    );
    let run = net.run(&format!("sim run {file} --real"));
    for backend in ["simulated", "real"] {
        let run = &run[backend];
        assert_eq!(column(&run["eras"], "engine"), json!(["pow", "pos", "pbft"]), "{run}");
        // On a busy machine, an era may end before it has got a transaction.
        let shares = column(&column(&run["eras"], "figures"), "unconfirmed_share");
        assert!(list(&shares).iter().all(|share| share.is_null() || share == 0.0), "{run}");
        assert!(run["eras"][2]["figures"]["latency_p50"].is_number(), "{run}");
    }
}
