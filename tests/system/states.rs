//! Commands report the state of the nodes, not what a file or an earlier command has asked for.

use std::fs;

use crate::outside::{NetDir, list};
use crate::support::synod_in;

#[test]
fn an_edited_manifest_is_not_believed() {
    let net = NetDir::new();
    net.up("--nodes 1 --hash-rate 0");
    let path = net.path.join("net.toml");
    let manifest = fs::read_to_string(&path).expect("a manifest");
    let edited = manifest.replace("\"pow\"", "\"raft\"").replace("\"gossipsub\"", "\"mesh\"");
    fs::write(&path, edited).expect("a writable file");
    assert_eq!(net.run("status")["consensus"], "pow");
    assert!(printed(&net, "status").contains("consensus = raft in net.toml is ignored"));
    net.run("down");
    assert!(net.refuse("up --detach --consensus raft").contains("consensus = pow, not raft"));
    net.up("--gossip mesh");
    let config = fs::read_to_string(net.path.join("peer1/node.toml")).expect("a configuration");
    assert!(config.contains("gossip = \"mesh\""), "{config}");
    assert!(!printed(&net, "status").contains("warning"));
}

#[test]
fn a_stored_network_keeps_its_hash_rate_unless_it_is_given_another() {
    let net = NetDir::new();
    let file = net.path.with_file_name("settings.toml");
    for (line, option, rate) in [
        ("", "", 2_000),
        ("", "--hash-rate 3k", 3_000),
        ("", "", 3_000),
        ("hash_rate = '2k'", "", 2_000),
    ] {
        fs::write(&file, format!("nodes = 1\n{line}")).expect("a writable folder");
        net.up(&format!("--config {} {option}", file.display()));
        net.run("down");
        let config = fs::read_to_string(net.path.join("peer1/node.toml")).expect("a configuration");
        assert!(config.contains(&format!("hash_rate = {rate}\n")), "{line}{option}: {config}");
    }
}

#[test]
fn the_ids_of_a_seed_do_not_depend_on_the_hash_rate() {
    let tip = |option: &str| {
        let net = NetDir::new();
        net.up(&format!("--nodes 1 --seed 1 {option}"));
        net.run("tx send --from alice --to bob --amount 1 --wait 1");
        net.run("status")["peers"][0]["status"]["tip"].as_str().expect("an id").to_owned()
    };
    assert_eq!(tip(""), tip("--hash-rate 50k"));
}

#[test]
fn a_node_that_stays_ahead_of_its_healed_clock_is_named_until_it_restarts() {
    let net = NetDir::new();
    net.up("--nodes 1 --hash-rate 0");
    let is_named = |command| printed(&net, command).contains("ahead of its clock");
    assert!(!is_named("fault clock peer1 --ahead 1h"));
    let commands = ["fault heal", "fault show", "status"];
    assert_eq!(commands.map(is_named), [true; 3]);
    assert!(net.run("fault show")["peers"][0]["clock_lead_ms"].as_u64() > Some(3_000_000));
    net.run("fault restart peer1");
    assert_eq!(commands.map(is_named), [false; 3]);
    assert!(is_named("fault clock peer1 --behind 1h"));
}

#[test]
fn a_transaction_that_is_submitted_again_has_its_confirmations() {
    let net = NetDir::new();
    net.up("--nodes 1 --mine on-demand");
    let file = net.path.join("pay.tx").display().to_string();
    net.run(&format!("tx sign --from alice --to bob --amount 5 --out {file}"));
    let submit = || {
        let receipt = net.run(&format!("tx submit {file}"));
        ["status", "known", "confirmations", "fee"].map(|name| receipt[name].to_string()).join(" ")
    };
    assert_eq!(submit(), "\"accepted\" false 0 1000");
    assert_eq!(submit(), "\"accepted\" true 0 1000");
    net.run("mine 3");
    assert_eq!(submit(), "\"confirmed\" true 3 1000");
}

#[test]
fn a_start_waits_for_a_leader_unless_there_is_no_quorum() {
    let net = NetDir::new();
    for start in [
        "up --detach --nodes 3 --consensus raft --param election_timeout_ms=2000",
        "fault restart all",
    ] {
        net.run(start);
        let status = net.run("status");
        let mut engines = list(&status["peers"]).iter().map(|peer| &peer["status"]["engine"]);
        // A busy machine may cost the leader its office, but the term stays.
        assert!(
            engines.any(|it| it["role"] == "leader" || it["round"]["number"].as_u64() > Some(1)),
            "{status:#}"
        );
    }
    net.run("fault partition peer1|peer2|peer3");
    assert!(!printed(&net, "fault restart all").contains("electing"));
    net.run("down");
    let silenced = printed(&net, "up --detach --adversary peer1=silent --adversary peer2=silent");
    assert!(!silenced.contains("electing"), "{silenced}");
}

#[test]
fn options_that_the_engine_ignores_get_a_warning() {
    let net = NetDir::new();
    let options = "--consensus raft --mine payments --block-time 1s --hash-rate 3k";
    let output = printed(&net, &format!("up --detach --nodes 1 {options}"));
    assert!(output.contains("`--block-time` does not set the pace of raft"), "{output}");
    assert!(output.contains("`--hash-rate` has no effect"), "{output}");
    assert!(!output.contains("synod mine"), "validators make no empty blocks: {output}");
}

#[test]
fn a_block_time_beside_blocks_on_demand_gets_a_warning() {
    let output = printed(&NetDir::new(), "up --detach --nodes 1 --seed 7 --block-time 10s");
    assert!(output.contains("does not set the pace of blocks on demand"), "{output}");
}

#[test]
fn the_refusal_of_empty_blocks_names_the_option_that_rules_them_out() {
    let line = "up --detach --seed 7 --consensus tendermint --param empty_blocks=true \
                --param commit_pause_ms=1000";
    let output = synod_in(&NetDir::new().path, &Vec::from_iter(line.split(' ')));
    assert!(!output.status.success());
    assert!(String::from_utf8_lossy(&output.stderr).contains("`--seed`"), "{output:?}");
}

#[test]
fn the_pace_follows_a_parameter_that_a_file_spells_with_a_hyphen() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("settings.toml");
    let settings = "[params]\nempty-blocks = true\ncommit-pause-ms = 1000\n";
    std::fs::write(&file, settings).expect("the folder is writable");
    let line = format!("up --detach --nodes 1 --consensus tendermint --config {}", file.display());
    let output = printed(&NetDir::new(), &line);
    assert!(output.contains("a block after each pause"), "{output}");
}

/// Both outputs of a command, which must succeed.
pub(crate) fn printed(net: &NetDir, command: &str) -> String {
    let output = synod_in(&net.path, &Vec::from_iter(command.split(' ')));
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// Two copies of one network stand for the sides of a partition that have both decided.
#[test]
fn final_blocks_that_conflict_at_different_heights_are_a_violation() {
    let [net, copy] = [NetDir::new(), NetDir::new()];
    net.up("--nodes 2 --consensus raft --validators 1 --mine on-demand");
    net.run("down");
    copy.up(&format!("--copy-of {}", net.path.display()));
    let pay = |net: &NetDir, to: &str| {
        net.run(&format!("tx send --from alice --to {to} --amount 1"));
        net.run("mine");
    };
    pay(&copy, "bob");
    copy.run("down");
    net.up("");
    net.run("fault partition peer2");
    net.run("fault crash peer2");
    for _ in 0..2 {
        pay(&net, "carol");
    }
    for log in ["peer2/data/store.log0", "peer2/data/store.log1"] {
        fs::remove_file(net.path.join(log)).expect("a killed node has it");
    }
    let store = "peer2/data/store.redb";
    fs::copy(copy.path.join(store), net.path.join(store)).expect("a closed store");
    net.run("fault restart peer2");

    let status = synod_in(&net.path, &["status"]);
    let shown = String::from_utf8_lossy(&status.stdout);
    assert!(shown.contains("conflicting blocks at height 1"), "{shown}");
    assert_eq!(status.status.code(), Some(5));
    for command in ["wallet balance bob", "node add"] {
        let shown = printed(&net, command);
        assert!(shown.contains("safety is violated"), "{command}: {shown}");
    }
}

#[test]
fn a_search_whose_holder_has_crashed_does_not_say_that_nobody_answered() {
    let net = NetDir::new();
    net.up("--nodes 5 --seed 7 --dht chord");
    let file = net.path.with_file_name("song.txt");
    fs::write(&file, "la la la").expect("a writable folder");
    net.run(&format!("put {} --peer peer2", file.display()));
    net.run("fault crash peer2");
    let output = synod_in(&net.path, &["find", "--name", "song.txt", "--peer", "peer1"]);
    let shown = String::from_utf8_lossy(&output.stdout);
    assert!(shown.contains("chord: a node that was needed did not answer"), "{shown}");
}
