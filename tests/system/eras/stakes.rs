//! A later era of proof of stake begins with the stakes that exist.

use synod_ledger::{Amount, Engine};
use synod_node::config::load_genesis;

use super::{assert_refused, confirm, switch};
use crate::outside::NetDir;

#[test]
fn the_difficulty_follows_the_stake_that_is_left() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --block-time 2s");
    switch(&net, "raft --block-time 100ms");
    net.run("tx send --from alice --to miner-peer1 --amount 1 --wait 1");
    net.run("stake unlock --wallet miner-peer1 --amount 990 --wait 1");
    net.run("stake lock --wallet alice --amount 2 --wait 1");
    let staked = ["miner-peer1", "alice"].map(|wallet| {
        net.run(&format!("stake show {wallet}"))["locked"].as_u64().expect("an amount")
    });
    assert!(staked[0] <= Amount::from_coins(10).0);
    switch(&net, "pos --block-time 2s");
    let genesis = load_genesis(&net.path.join("genesis.toml")).expect("it is valid");
    let Engine::Pos(params) = &genesis.engine else { panic!("the era has another engine") };
    assert_eq!(params.difficulty, 2 * (staked[0] + staked[1]));
    confirm(&net);
}

#[test]
fn a_stopped_network_finds_its_stakes_above_and_below_a_snapshot() {
    let net = NetDir::new();
    net.up("--nodes 1 --consensus pos --mine on-demand");
    net.run("fund miner-peer1 1");
    switch(&net, "pos");
    let before = switch(&net, "pow")["terminal_height"].as_u64().expect("a height") + 1;
    net.run("stake unlock --wallet miner-peer1 --all");
    net.run("mine 260");
    net.run("down");
    assert_refused(&net, "switch pos", "no node has a stake");
    switch(&net, &format!("pos --at {before} --yes"));
    // No store has the first block of that era.
    switch(&net, "pos");
}

#[test]
fn a_network_with_a_stake_above_2_to_the_63_can_still_be_changed() {
    let one = 10_u64.pow(18);
    let net = NetDir::new();
    net.up(&format!("--nodes 2 --consensus tendermint --param stakes=[{one},{one}]"));
    net.run(&format!("validator add peer2 --stake {}", 10 * one));
    for command in ["status", "switch", "reset --yes", "down", "up --detach"] {
        net.run(command);
    }
    assert_eq!(net.run("validator list")["validators"][1]["stake"], 10 * one);
}
