//! What a double spend earns, on real nodes and in the simulator.

use std::fs;

use serde_json::{Value, json};

use crate::outside::{NetDir, get, list, text};
use crate::support::synod_in;

const COIN: u64 = 100_000_000;

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap_or_else(|| panic!("expected a number: {value}"))
}

fn merchants_balance(net: &NetDir) -> u64 {
    number(&net.run("wallet balance bob")["peers"][0]["balance"])
}

#[test]
fn a_real_attacker_steals_what_the_merchant_lacks_and_forfeits_its_stale_coinbases() {
    let net = NetDir::new();
    let apis = net.up("--nodes 2 --block-time 500ms");
    let honest = ["peer1", "peer2"].map(|it| net.run(&format!("wallet show miner-{it}")));
    let height = || number(&get(&apis[0], "/v1/status")["height"]);
    let is_attackers = |height: &u64| {
        let block = get(&apis[0], &format!("/v1/blocks/{height}"));
        honest.iter().all(|wallet| wallet["address"] != block["miner"])
    };
    // The weak attacker mines a block in two attacks of three, and the strong one mostly wins.
    for options in ["--share 0.25 -z 4 --give-up 1 --runs 3", "--share 0.8 -z 1"] {
        let (before, first_height) = (merchants_balance(&net), height() + 1);
        let report = net.run(&format!("attack double-spend --amount 120 {options}"));
        net.run("wait agreement");
        let mut kept = 0;
        for run in list(&report["runs"]) {
            let balance = &run["balance"];
            let [stolen, forfeited, blocks] =
                ["stolen", "forfeited", "forfeited_blocks"].map(|name| number(&balance[name]));
            if run["outcome"] == "undone" {
                assert_eq!(stolen, 120 * COIN, "{run:#}");
            } else {
                assert_eq!(stolen, 0, "{run:#}");
                kept += 120 * COIN;
            }
            // A block has the subsidy, and perhaps the fee of one of the two transactions.
            assert!((0..=blocks * 1_000).contains(&(forfeited - blocks * 50 * COIN)), "{run:#}");
            assert_eq!(balance["gain"], stolen.cast_signed() - forfeited.cast_signed());
        }
        assert_eq!(merchants_balance(&net) - before, kept, "{report:#}");
        // A block from just before the attacker hid is on the chain, even if the attack has failed.
        let on_chain = (first_height..=height()).filter(is_attackers).count() as u64;
        let mined: u64 =
            list(&report["runs"]).iter().map(|it| number(&it["costs"]["blocks"])).sum();
        assert!(mined <= on_chain + number(&report["balance"]["forfeited_blocks"]), "{report:#}");
    }
}

#[test]
fn outbidding_needs_replacing_miners_and_wins_with_their_block() {
    let net = NetDir::new();
    net.up("--nodes 2 --block-time 2s");
    assert!(net.refuse("attack double-spend --strategy outbid").contains("--replace-by-fee"));
    net.run("down");
    let apis = net.up("--replace-by-fee=peer1");
    let report = net.run("attack double-spend --strategy outbid --amount 30 --runs 4");
    let replacing = net.run("wallet show miner-peer1")["address"].clone();
    for run in list(&report["runs"]).iter().filter(|run| run["outcome"] == "undone") {
        let rival = get(&apis[1], &format!("/v1/transactions/{}", text(&run["rival"])));
        let block = get(&apis[1], &format!("/v1/blocks/{}", text(&rival["block"])));
        assert_eq!((&block["miner"], &rival["fee"]), (&replacing, &json!(2_000)));
    }
    assert_eq!(report["balance"]["stolen"], number(&report["undone"]) * 30 * COIN);
    assert_eq!((&report["confirmations"], &report["balance"]["forfeited"]), (&json!(0), &json!(0)));
}

#[test]
fn the_simulator_says_from_how_many_confirmations_an_amount_is_safe() {
    let net = NetDir::new();
    let folder = net.path.parent().expect("it is in a folder");
    let [csv, svg] = ["cells.csv", "safe.svg"].map(|name| folder.join(name));
    let attack = "attack double-spend --sim --amount 5000 --runs 300 --runs-max 300";
    let files = format!("--csv {} --amount-svg {}", csv.display(), svg.display());
    let report = net.run(&format!("{attack} --share 0.2,0.6 -z 1,3 {files}"));
    assert_eq!(
        report["safe_confirmations"],
        json!([{ "share": 0.2, "confirmations": 6 }, { "share": 0.6, "confirmations": null }])
    );
    assert_eq!([0, 1].map(|cell| number(&report["cells"][cell]["give_up"])), [1, 2]);
    let table = fs::read_to_string(csv).expect("it was written");
    assert!(table.lines().count() == 5 && table.contains(",break_even_coins,"), "{table}");
    assert!(fs::read_to_string(svg).expect("it was written").contains("Break even"));

    let refusal = net.refuse(&format!("{attack} --strategy race {files}"));
    assert!(refusal.contains("only for `--strategy majority`"), "{refusal}");
}

#[test]
fn an_attack_on_validators_steals_the_amount_and_forfeits_nothing() {
    let report = NetDir::new().run("attack double-spend --sim --consensus pbft --amount 50000");
    let stolen = 50_000 * COIN;
    assert_eq!(
        report["balance"],
        json!({ "stolen": stolen, "forfeited_blocks": 0, "forfeited": 0, "slashed": 0, "gain": stolen })
    );
}

#[test]
fn a_strategy_in_place_of_an_attack_names_its_option() {
    let output = synod_in(&NetDir::new().path, &["attack", "eclipse"]);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(error.contains("synod attack double-spend --strategy eclipse"), "{error}");
}
