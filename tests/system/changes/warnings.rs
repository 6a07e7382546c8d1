//! A command says what it gives up, and whether it leaves a chain that cannot go on.

use std::fs;

use crate::outside::{NetDir, list};
use crate::states::printed;

const STALL: &str = "the chain cannot go on";

#[test]
fn each_change_warns_while_no_node_mines() {
    let net = NetDir::new();
    net.up("--nodes 2");
    assert!(!printed(&net, "node set peer1 --hash-rate 0").contains(STALL));
    for command in [
        "node set peer2 --hash-rate 0",
        "node add --hash-rate 0",
        "node remove peer3",
        "fault restart peer1",
        "reset --yes",
    ] {
        let output = printed(&net, command);
        assert!(output.contains(STALL) && output.contains("--hash-rate 2k"), "{command}: {output}");
    }
    net.run("down");
    assert!(printed(&net, "up --detach").contains(STALL));
    assert!(!printed(&net, "node set peer2 --hash-rate 2k").contains(STALL));
    assert!(!printed(&net, "fault crash peer2").contains(STALL), "a fault is meant to do that");
    assert!(printed(&net, "node set peer1 --hash-rate 0").contains("synod fault restart peer2"));
}

#[test]
fn a_restart_warns_until_a_quorum_with_its_stores_is_on_one_side() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus tendermint");
    net.run("fault crash peer2,peer3,peer4");
    assert!(printed(&net, "fault restart peer2").contains("no quorum without peer3,peer4"));
    assert!(!printed(&net, "fault restart peer3,peer4").contains(STALL));
    net.run("fault partition peer1,peer2|rest");
    assert!(printed(&net, "fault restart peer1").contains("no side of the partition has a quorum"));
    net.run("fault heal");
    net.run("fault wipe peer3,peer4");
    assert!(printed(&net, "fault restart peer3,peer4").contains("synod switch --validators"));
}

#[test]
fn a_quorum_without_enough_leaders_in_a_row_gets_a_warning() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus hotstuff --param leader_rounds=1");
    net.run("fault crash peer4");
    assert!(printed(&net, "fault restart peer1").contains("too few leaders in a row"));
}

#[test]
fn a_final_block_from_the_future_gets_a_warning_when_work_has_to_wait_for_it() {
    let net = NetDir::new();
    net.up("--nodes 4 --consensus pbft");
    net.run("fault clock all --ahead 3h");
    net.run("tx send --from alice --to bob --amount 1 --wait 1");
    net.run("fault heal");
    assert!(printed(&net, "switch pow").contains("may make and accept no block for"));
    assert!(printed(&net, "fault restart peer1").contains("ahead of the clocks of all nodes"));
}

#[test]
fn a_switch_in_a_partition_lists_the_transactions_that_lose_their_confirmation() {
    let net = NetDir::new();
    net.up("--nodes 2 --mine on-demand");
    net.run("tx send --from alice --to bob --amount 1");
    net.run("mine");
    let file = net.path.with_file_name("both.tx").display().to_string();
    net.run("fault partition peer1|peer2");
    net.run(&format!("tx sign --from carol --to bob --amount 1 --out {file}"));
    net.run(&format!("tx submit {file} --peer peer1"));
    net.run(&format!("tx submit {file} --peer peer2"));
    let only_here = net.run("tx send --from dave --to bob --amount 1 --peer peer1");
    net.run("mine");
    // The command mines on the first node's side, or on the only one that runs.
    net.run("fault crash peer1");
    net.run("mine 2");
    let switched = net.run("switch pow");
    assert_eq!(list(&switched["unconfirmed"]), [only_here["id"].clone()], "{switched}");
}

#[test]
fn a_file_is_deleted_only_by_a_command_that_names_it() {
    let net = NetDir::new();
    let file = net.path.with_file_name("notes.txt");
    fs::write(&file, "hello").expect("the folder is writable");
    net.up("--nodes 3 --dht chord --mine on-demand");
    net.run("snapshot save empty");
    net.run(&format!("put {} --peer peer3", file.display()));
    assert_eq!(net.run("snapshot revert empty")["dropped_files"][0], "notes.txt");

    net.run(&format!("put {} --peer peer3", file.display()));
    net.run("down");
    net.up("--dht none");
    assert!(net.refuse("node remove peer3").contains("only peer3 has the file \"notes.txt\""));
    net.run("node remove peer2");
    assert!(printed(&net, "node remove peer3 --force").contains("notes.txt"));
}
