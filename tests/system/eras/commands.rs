//! `synod switch` as a user types it, and the other commands before, during and after it.

use std::fs;

use serde_json::{Value, json};

use crate::membership::every_command::{Case, walk};
use crate::membership::{pay_through, spawn, wait_confirmed};
use crate::outside::{NetDir, list, text};
use crate::support::wait;

#[test]
fn one_ledger_goes_from_work_to_stake_to_votes_and_changes_its_validators() {
    const SWITCHES: &[Case] = &[
        ("switch pos", "It creates 5000 coins of stake"),
        ("switch pbft", "with pbft in place of pos"),
        ("wallet balance bob", "1012.5"),
        ("node add", "peer6"),
        ("validator add peer6", "4 of 6 validators"),
        ("validator remove peer2", "4 of 5 validators"),
        ("switch --param batch_delay_ms=50", "still with pbft"),
        ("chain", "(era 6 begins: pbft)"),
        ("chain --tree", "(era 6 begins: pbft)"),
        ("status", "era 6: pbft since block"),
        ("block show 1", "1 (pow)"),
    ];
    let net = NetDir::new();
    let before = net.run("up --detach");
    let paid = net.run("tx send --from alice --to bob --amount 12.5 --wait 2");
    assert!(before.get("era").is_none() && net.run("chain").get("eras").is_none());
    walk(&net, SWITCHES);

    assert_eq!(net.run("status")["chain_id"], before["chain_id"]);
    let engines = ["pow", "pos", "pbft", "pbft", "pbft", "pbft"];
    assert_eq!(column(&net.run("chain")["eras"], "engine"), engines);
    let validators = ["peer1", "peer3", "peer4", "peer5", "peer6"];
    assert_eq!(column(&net.run("validator list")["validators"], "name"), validators);
    let shown = net.run(&format!("tx show {} --peer peer6", text(&paid["id"])));
    assert_eq!(shown["era"], 1);
    assert_eq!(shown["outcome"], "final");
    assert_eq!(shown["proof_verified"], true);
    pay_through(&net, "peer2");
}

#[test]
fn a_switch_names_the_pace_and_receipts_follow_its_finality() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus tendermint");
    let is_final =
        || net.run("tx send --from alice --to bob --amount 1 --wait 1")["is_final"].clone();
    assert_eq!(is_final(), true);
    walk(&net, &[("switch pow --block-time 500ms", "set to make a block every 500 ms.")]);
    assert_eq!(is_final(), false);
}

#[test]
fn blocks_on_demand_and_stake_follow_the_current_engine() {
    const CASES: &[Case] = &[
        ("fund bob 1", "in block 1"),
        ("switch pow", "Era 2 begins at block 2"),
        ("validator list", "pow has no validators"),
        ("stake lock --wallet alice --amount 1", "error: the chain of peer1 uses pow"),
        ("mine 2", "4"),
        ("reorg --depth 3", "error: `--depth 3`: block 2 begins era 2 and is final"),
        ("reorg --depth 2", "5"),
        ("switch pos", "Era 3 begins at block 6"),
        ("block show 6", "3 (pos), which this block begins"),
        ("stake lock --wallet alice --amount 7", "accepted"),
        ("mine", "7"),
        ("switch raft", "Era 4 begins at block 8"),
        ("reorg --depth 1", "error: the blocks of validators are final"),
        ("stake show alice", "stake makes no blocks under raft"),
        ("stake unlock --wallet alice --all", "7 coins of alice being unlocked"),
        ("mine", "9"),
        ("switch --at 8", "error: `--at 8` drops all blocks above"),
        ("down", "1"),
        ("switch pow", "`synod up` starts it in the new era"),
        ("status", "era 5: pow"),
        ("up --detach", "It is in era 5, with pow"),
    ];
    let net = NetDir::new();
    net.up("--nodes 1 --consensus tendermint --mine on-demand");
    walk(&net, CASES);
    assert_eq!(net.run("stake show alice")["unlocking"], json!(700_000_000));
}

#[tokio::test]
async fn a_wait_for_a_confirmation_goes_on_through_a_switch() {
    let net = NetDir::new();
    net.up("--nodes 1 --hash-rate 0");
    let mut sender = spawn(&net, "tx send --from alice --to bob --amount 1 --wait 6 --timeout 5m");
    wait("the transaction", async || net.run("mempool")["payments"] == 1).await;
    net.run("switch tendermint");
    assert!(sender.0.wait().expect("a child").success());
}

#[tokio::test]
async fn a_protocol_in_python_takes_over_and_hands_back() {
    const PAY: Case =
        ("--protocol mine.py tx send --from alice --to bob --amount 1 --wait 1", "confirmed");
    const TAKE_OVER: &[Case] = &[
        ("new engine --python mine", "mine.py"),
        ("switch mine", "error: invalid value 'mine'"),
        ("--protocol mine.py switch mine", "with mine in place of pbft"),
        PAY,
    ];
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    pay_through(&net, "peer1");
    walk(&net, TAKE_OVER);

    let file = net.path.with_file_name("mine.py");
    let code = fs::read_to_string(&file).expect("the file exists");
    fs::write(&file, code + "# Another version.\n").expect("a writable folder");
    net.run("down");
    walk(&net, &[("--protocol mine.py switch", "still with mine")]);
    walk(&net, &[("--protocol mine.py up --detach", "era 3"), PAY]);
    walk(&net, &[("--protocol mine.py switch raft", "with raft in place of mine")]);

    fs::remove_file(file).expect("a writable folder");
    net.run("node add");
    wait_confirmed(&net, "peer5", &pay_through(&net, "peer5")).await;
    walk(&net, &[("wallet balance bob --peer peer5", "1004"), ("chain", "(era 2 begins: mine)")]);
}

fn column<'a>(rows: &'a Value, name: &str) -> Vec<&'a str> {
    list(rows).iter().map(|row| text(&row[name])).collect()
}
