//! Stakes from tables and formulas, in scenarios and on real nodes.

use std::fs;

use serde_json::{Value, json};
use synod_consensus::Chain;
use synod_consensus::engine::params_of;
use synod_ledger::Amount;
use synod_machine::PeerId;
use synod_scenario::keys::signer;
use synod_scenario::{Scenario, ScenarioPlan};

use crate::eras::assert_refused;
use crate::outside::{NetDir, list};
use crate::states::printed;
use crate::support::synod_in;

const TABLE: &str = "stake,region,city\n100M,eu-west-1,Cork\n50M,us-east-1,Rome\n\
                     400M,eu-west-2,Bath\n250M,eu-west-3,Nice\n";
const JOLTEON: &str = "chain.engine.kind = 'jolteon'";
const POS: &str = "chain.engine = { kind = 'pos', minters = 3 }";

fn draw(fields: &str) -> Result<ScenarioPlan, String> {
    synod_engines::register_all();
    let links = if fields.contains("links.delay") { "" } else { "links.regions = 'aws'" };
    let rest = "name = 'test'\npeers = 3\ntopology.kind = 'complete'\nstop.time = '1 h'";
    let scenario = Scenario::parse(&format!("{rest}\n{links}\n{fields}"));
    scenario.and_then(|it| it.draw(1, |_| Ok(TABLE.to_owned()))).map_err(|it| it.to_string())
}

/// The whole coins that the genesis and its eras have staked for each node.
fn coins(chain: &Chain) -> [u64; 3] {
    let stakes = chain.genesis().created_stakes();
    [0, 1, 2].map(|peer| stakes[&signer(PeerId(peer)).address()].0 / Amount::from_coins(1).0)
}

#[test]
fn tables_and_formulas_give_the_stakes_of_any_era() {
    for (stakes, weights, staked) in [
        ("[1, 4, 2]", [1, 4, 2], [250, 1_000, 500]),
        ("'s#largest=3'", [400_000_000, 250_000_000, 100_000_000], [1_000, 625, 250]),
        ("'zipf'", [100_000_000, 50_000_000, 33_333_333], [1_000, 500, 333]),
        ("'zipf#exponent=2'", [100_000_000, 25_000_000, 11_111_111], [1_000, 250, 111]),
        ("'geometric#ratio=0.1'", [100_000_000, 10_000_000, 1_000_000], [1_000, 100, 10]),
    ] {
        let eras = |first: &str, second: &str| {
            let plan = draw(&format!(
                "{first}\nchain.params.stakes = {stakes}\n[[actions]]\ndo = 'switch'\n\
                 at = '1 s'\nengine = '{second}'\nparams.stakes = {stakes}"
            ));
            let plan = plan.expect(stakes);
            [plan.chain.clone(), plan.later_eras()[0].chain.clone()]
        };
        let [voting, later_minting] = eras(JOLTEON, "pos");
        let [minting, later_voting] = eras(POS, "jolteon");
        for chain in [voting, later_voting] {
            assert_eq!(params_of(chain.genesis())["stakes"], json!(weights));
        }
        assert_eq!([coins(&minting), coins(&later_minting)], [staked; 2]);
    }
}

#[test]
fn a_table_places_the_nodes_only_if_its_regions_are_chosen() {
    let with =
        |stakes: &str| draw(&format!("{POS}\nchain.params.stakes = {stakes}")).expect(stakes);
    let regions = |stakes: &str| with(stakes).links.regions_of(3, 1);
    assert_eq!(
        regions("'s#largest=3,region=region'"),
        regions("[]\nlinks.locations = ['eu-west-2', 'eu-west-3', 'eu-west-1']")
    );
    assert_eq!(regions("'s#largest=3'"), regions("[]"));
    let share = "s: took the 3 largest of 4 rows, with 93.8 % of the stake";
    assert_eq!(with("'s#largest=3'").warnings()[1], share);
}

#[test]
fn stakes_that_do_not_fit_their_scenario_are_refused() {
    let shares = "chain.engine = { kind = 'pos', minters = 3, shares = [1, 2, 3] }";
    let misplaced = "chain.engine = { kind = 'pos', minters = 3, stakes = 'zipf' }";
    let switch = "[]\n[[actions]]\ndo = 'switch'\nat = '1 s'\nparams.stakes = 's#region=2'";
    for (engine, stakes, expected) in [
        (JOLTEON, "'s'", "cut a table with `#largest=N`"),
        (JOLTEON, "'zipf#exponent=nan'", "`zipf#exponent=X` with X from 0 to 10"),
        (JOLTEON, "'geometric'", "`geometric#ratio=X`"),
        (JOLTEON, "'s#largest=3,region=city'", "`stakes` whose regions have names among"),
        (JOLTEON, "'s#region=2'\nlinks.delay = '1 ms'", "links.regions: expected"),
        (JOLTEON, "'s#region=2'\nlinks.locations = ['eu-west-1']", "locations: expected none"),
        (JOLTEON, switch, "the nodes stay where they are"),
        (POS, "'s'", "each of the 3 minters"),
        (POS, "[1, 0, 1]", "whole numbers above 0"),
        (POS, "7", "a list such as"),
        (shares, "'zipf'", "either this or `engine.shares`"),
        (misplaced, "[]", "as `chain.params.stakes`"),
        ("chain.engine.kind = 'raft'", "'zipf'", "gives each validator one vote"),
    ] {
        let drawn = draw(&format!("{engine}\nchain.params.stakes = {stakes}"));
        let error = drawn.map(drop).expect_err(expected);
        assert!(error.contains(expected), "{error}");
    }
}

fn stakes(net: &NetDir) -> Value {
    list(&net.run("status")["peers"]).iter().map(|peer| peer["stake"]["amount"].clone()).collect()
}

#[test]
fn real_nodes_take_tables_and_formulas_and_status_shows_their_stakes() {
    let folder = tempfile::tempdir().expect("a directory");
    let file = folder.path().join("stakes.csv");
    fs::write(&file, TABLE).expect("a writable directory");
    let table = format!("--param stakes={}#region=region,largest", file.display());
    let options = format!("--nodes 3 --consensus pos --mine on-demand {table}=3");
    let net = NetDir::new();
    assert_refused(&net, &format!("up --detach {options} --regions eu-west-1"), "leave out");
    net.up(&options);
    net.run("down");
    net.up(&options);
    net.run("down");
    net.run("switch pos");
    assert_refused(&net, "up --detach --param stakes=[1,2,3]", "params");
    net.up(&options);
    net.run("fault crash peer3");
    assert_eq!(stakes(&net), json!([1_000, 625, 250].map(|it| Amount::from_coins(it).0)));
    let shown = synod_in(&net.path, &["status"]);
    assert!(String::from_utf8_lossy(&shown.stdout).contains("250  13.3 %"), "{shown:?}");
    assert!(shown.stderr.is_empty(), "{shown:?}");

    net.run("down");
    assert_refused(&net, &format!("switch jolteon {table}=2"), "in their regions");
    net.run("switch jolteon --validators 2 --param stakes=zipf");
    assert_eq!(stakes(&net), json!([100_000_000, 50_000_000, null]));
}

#[test]
fn commands_that_set_stakes_tell_the_scale_and_the_shares_and_refuse_another_order() {
    let net = NetDir::new();
    let file = net.path.with_file_name("stakes.csv");
    fs::write(&file, "stake\n32.5\n32.5\n").expect("a writable directory");
    let up = "up --detach --consensus tendermint --nodes 3 --validators 2 --param stakes=";
    for (command, expected) in [
        (format!("{up}{}", file.display()), ["multiplied by 10\n", "peer1 50 %, peer2 50 %."]),
        ("validator add peer3 --stake 350".to_owned(), ["peer2 32.5 %", "peer3 35 %."]),
        (
            "switch --validators peer1,peer3 --param stakes=[3,1]".to_owned(),
            ["peer1 75 %", "peer3 25 %."],
        ),
    ] {
        let shown = printed(&net, &command);
        assert!(expected.iter().all(|text| shown.contains(text)), "{command}: {shown}");
    }
    assert_refused(&net, "switch --validators peer3,peer1 --param stakes=[3,1]", "in the order");
}
