//! Each built-in comparison prints all its claims. The options leave out the cells that no claim
//! needs. `--nocapture` shows the answers.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::support::program;

#[test]
fn of_adversaries() {
    assert_claims("adversaries", "--only engine=pbft");
}

#[test]
fn of_bitcoin() {
    assert_claims("bitcoin", "--only relay=announce,compact --repetitions 1");
}

#[test]
fn of_bullshark_aws() {
    assert_claims("bullshark-aws", "--only nodes=10 --only rate=10000");
}

#[test]
fn of_censorship() {
    assert_claims("censorship", "--only sybils=20 --repetitions 4");
}

#[test]
fn of_chains() {
    assert_claims("chains", "--only chain=bitcoin,ethereum,cosmos,sui --repetitions 1");
}

#[test]
fn of_consensus() {
    assert_claims("consensus", "");
}

#[test]
fn of_dissemination() {
    assert_claims("dissemination", "--only engine=hotstuff-in-proposal,hotstuff-batches");
}

#[test]
fn of_double_spend() {
    assert_claims("double-spend", "--only engine=pow,pbft --only share=0.3");
}

#[test]
fn of_faults() {
    assert_claims("faults", "--only engine=pow,pbft");
}

#[test]
fn of_forks() {
    assert_claims("forks", "--only block-bytes=1000000 --only block-time=10s");
}

#[test]
fn of_gossip() {
    assert_claims("gossip", "--only nodes=64 --only faults=none");
}

#[test]
fn of_gossipsub_large() {
    assert_claims("gossipsub-large", "--repetitions 1");
}

#[test]
fn of_hostile_peers() {
    assert_claims("hostile-peers", "--only hostile-share=0.0,0.3");
}

#[test]
fn of_jolteon_aws() {
    assert_claims("jolteon-aws", "--only crashed=0 --only rate=10000");
}

#[test]
fn of_load() {
    assert_claims("load", "--only engine=pow,pbft");
}

#[test]
fn of_mysticeti_aws() {
    assert_claims("mysticeti-aws", "--only nodes=10 --only crashed=2 --only rate=10000");
}

#[test]
fn of_scaling() {
    assert_claims("scaling", "--only engine=pow,pbft --only nodes=16");
}

#[test]
fn of_search() {
    assert_claims("search", "--only nodes=100 --only churn=none,2-min");
}

#[test]
fn of_selfish_mining() {
    assert_claims("selfish-mining", "");
}

#[test]
fn of_signatures() {
    assert_claims("signatures", "--only nodes=16 --only engine=pbft");
}

#[test]
fn of_throughput() {
    assert_claims("throughput", "--only engine=pbft,jolteon");
}

#[test]
fn of_withholding() {
    assert_claims("withholding", "--only stake=0.3");
}

/// Asserts that a comparison with these options bears out every claim of its file.
fn assert_claims(name: &str, options: &str) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut command = Command::new(program());
    command.current_dir(folder.path()).args(["compare", name]).args(options.split_whitespace());
    let output = command.output().expect("the program starts");
    println!("$ synod compare {name} {options}\n{}", String::from_utf8_lossy(&output.stdout));
    assert!(output.status.success(), "{output:?}");

    let summary = fs::read(folder.path().join(format!("runs/{name}/latest/summary.json")));
    let summary: Value = serde_json::from_slice(&summary.expect("it is written")).expect("JSON");
    let printed = summary["answer"]["opening"]["sentences"].as_array().map_or(0, Vec::len);
    let preset = synod_experiment::presets::find(name).expect("the comparison is built in");
    let claims = preset.text.matches("[[claims]]").count();
    assert!(claims > 0, "{name} has no claim");
    assert_eq!(printed, claims, "{name} does not print all its claims");
}
