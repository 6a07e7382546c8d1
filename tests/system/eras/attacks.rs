//! Attacks meet the engine and the validators of the current era, and leave earlier eras alone.

use serde_json::{Value, json};

use crate::membership::every_command::{Case, command, walk};
use crate::membership::{names, pay_through};
use crate::outside::{NetDir, text};

#[test]
fn attacks_on_work_and_stake_follow_an_era_of_votes() {
    const ON_WORK: &[Case] = &[
        ("attack equivocation", "error: equivocation needs validators"),
        ("attack double-spend --share 0.9 -z 1 --runs 1 --json", "\"undone\": 1"),
        ("attack selfish-mining --share 0.3 --blocks 10", "The pool"),
        ("attack flood --kind messages --rate 20 --for 1s", "peer3"),
    ];
    const ON_STAKE: &[Case] = &[
        ("switch pos --block-time 2s", "Era 3"),
        ("attack selfish-mining", "error: selfish mining needs a proof-of-work chain"),
        ("attack grinding --for 2s", "peer1 is paid"),
        ("attack nothing-at-stake --minter peer2 --for 2s", "peer2 is paid"),
    ];
    let net = NetDir::new();
    net.up("--consensus tendermint --nodes 3");
    pay_through(&net, "peer1");
    let era = net.run("switch pow --block-time 1s");
    walk(&net, ON_WORK);
    assert_kept(&net, &era);
    walk(&net, ON_STAKE);
}

#[test]
fn twins_fork_the_validators_of_a_later_era_and_a_switch_chooses_a_side() {
    let net = NetDir::new();
    net.up("--block-time 500ms");
    pay_through(&net, "peer1");
    let era = net.run("switch pbft --validators peer1,peer3,peer4,peer5");
    walk(&net, &[("attack double-spend --runs 1 --json", "\"undone\": 1")]);

    // A fork is a failed check, so the exit codes are not 0.
    let printed = |line| command(&net, line).output().expect("the program runs").stdout;
    let report = serde_json::from_slice(&printed("attack equivocation --json"));
    let report: Value = report.expect("a report");
    assert_eq!(report["forked"], true, "{report:#}");
    assert_eq!(report["colluders"], json!(["peer1", "peer3"]));
    assert!(String::from_utf8_lossy(&printed("status")).contains("`synod switch --at BLOCK"));

    net.run(&format!("switch --at {} --yes", text(&report["violation"]["blocks"][0]["id"])));
    assert_kept(&net, &era);
    pay_through(&net, "peer2");
}

/// Checks that all nodes have the first block of an era on their chains.
fn assert_kept(net: &NetDir, era: &Value) {
    for name in names(net) {
        let block = net.run(&format!("block show {} --peer {name}", text(&era["first_block"])));
        assert_eq!(block["active"], true, "{name}");
    }
}
