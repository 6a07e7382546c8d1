use synod_consensus::engine::params_of;

use super::*;
use crate::{Scenario, ScenarioPlan};

/// Six nodes with these fields, and a switch in each second.
fn plan(fields: &str, switches: &[&str]) -> Result<ScenarioPlan, String> {
    let mut text = format!(
        "name = 's'\npeers = 6\ntopology.kind = 'complete'\nlinks.delay = '1 ms'\n\
         stop.time = '9 s'\n{fields}\n"
    );
    for (second, switch) in switches.iter().enumerate() {
        let switch = switch.replace("; ", "\n");
        text += &format!("[[actions]]\ndo = 'switch'\nat = '{second} s'\n{switch}\n");
    }
    let scenario = Scenario::parse(&text).map_err(|error| error.to_string())?;
    assert_eq!(Scenario::parse(&scenario.to_toml()).as_ref(), Ok(&scenario));
    Ok(scenario.draw_in(1, ".".as_ref()).expect("the scenario was checked"))
}

#[test]
fn what_a_switch_leaves_out_stays() {
    let switches = [
        "engine = 'pos'; block-time = '3 s'; slasher = true; params.unbonding = 77; minters = [2]",
        "engine = 'pbft'; validators = [0, '3-5']; params.batch-max = 7",
        "params.batch_delay_ms = 50",
        "engine = 'pos'",
    ];
    let plan = plan("", &switches).expect("the switches are valid");
    let [stake, _, votes, again] = plan.later_eras() else { panic!("there are four switches") };
    let params = params_of(votes.chain.genesis());
    assert_eq!([&params["batch_max"], &params["batch_delay_ms"]], [7, 50]);
    assert_eq!(Vec::from_iter(votes.validators.nodes()), [0, 3, 4, 5].map(PeerId));
    assert_eq!(again.chain.genesis().engine, stake.chain.genesis().engine);
    let created = again.chain.genesis().created_stakes().into_values();
    assert_eq!(Vec::from_iter(created), [Amount::from_coins(1_000)]);
}

#[test]
fn a_wrong_switch_is_refused_when_the_file_is_read() {
    let pbft = "chain.engine = { kind = 'pbft', validators = 4 }";
    let pos = "chain.engine = { kind = 'pos', minters = 4 }";
    let to_leader = format!("{pbft}\nchain.payments = 'leader'");
    let scheduled = format!("{pbft}\nschedule = [{{ do = 'mute', peers = [0] }}]");
    for (fields, switch, expected) in [
        ("", "engine = 'paxos'", "actions[0].engine: expected one of pow"),
        ("", "validators = 'all'", "validators: expected no value"),
        ("", "block-time = '0 s'", "block-time: expected whole milliseconds"),
        ("", "engine = 'pos'; block-time = '1 s'", "block-time: expected at least 2s"),
        ("", "engine = 'pos'; minters = []", "minters: expected 1 to"),
        ("", "engine = 'pos'; stake = 0", "stake: expected more than 0"),
        ("", "engine = 'pos'; stake = 20000000", "supply"),
        ("light = [2]", "engine = 'pos'", "the light clients can check"),
        ("light = [2]", "engine = 'pbft'; validators = ['0-3']", "full nodes, got node 2"),
        (pos, "slasher = true", "settings that the chain can change to"),
        (pbft, "block-time = '1 s'", "it has no effect on pbft"),
        (pbft, "validators = ['1-3']", "4 to 128 full nodes for pbft, got 3"),
        (pbft, "validators = ['3-6']", "node numbers from 0 to 5"),
        (pbft, "params.batch = 1", "unknown parameter `batch`"),
        (&to_leader, "engine = 'pow'", "pow has no leader"),
        (&scheduled, "", "no moves beside a `switch`"),
    ] {
        let error = plan(fields, &[switch]).expect_err(switch);
        assert!(error.starts_with("line ") && error.contains(expected), "{switch}: {error}");
    }
}

#[test]
fn an_adversary_acts_in_the_eras_in_which_it_is_a_validator() {
    let silent = "adversaries = [{ peers = [5], behaviour = 'silent' }]";
    let switches =
        ["engine = 'pbft'; validators = ['0-3']", "validators = ['2-5']", "engine = 'pow'"];
    let drawn = plan(silent, &switches).expect("the third era has that validator");
    assert!(drawn.adversaries.is_empty());
    assert_eq!(Vec::from_iter(drawn.later_eras().iter().map(|it| it.adversaries.len())), [0, 1, 0]);
    let error = plan(silent, &switches[..1]).expect_err("no era has it");
    assert!(error.contains("adversaries[0].peers: expected validators, got node 5"), "{error}");
}
