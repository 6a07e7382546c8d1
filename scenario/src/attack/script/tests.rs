use synod_consensus::engine;
use synod_machine::Time;

use super::simulated::{self, News, SimulatedTry};
use super::*;
use crate::{Scenario, Trial, advance};

fn against_pbft(validators: usize, colluders: Option<usize>) -> Ended {
    let pbft = engine::find("pbft").expect("it is built in");
    let scenario = simulated::validators(pbft, validators, Duration::from_secs(2));
    let scenario = scenario.expect("the network is valid");
    let target = simulated::target(&scenario, validators - 1).expect("the chain is valid");
    let params = Params { colluders, ..Params::of(&target.chain) };
    let attack = Attack::new(Strategy::default_for(&target.chain), target, params);
    let ended = simulated::play(&scenario, &attack.expect("it applies"), 1, &|| false);
    ended.expect("the run holds").expect("nothing stops it")
}

#[test]
fn the_colluders_that_two_quorums_share_fork_pbft_and_are_convicted() {
    for (validators, colluders) in [(4, 2), (5, 3), (7, 3)] {
        let ended = against_pbft(validators, None);
        assert_eq!(ended.outcome, Outcome::Undone, "{ended:#?}");
        assert_eq!(ended.culprits, Vec::from_iter(0..colluders));
        assert!(ended.sights.iter().any(|sight| sight.payment.is_final), "{ended:#?}");
        assert!(ended.sights.iter().any(|sight| sight.rival.is_final), "{ended:#?}");

        let ended = against_pbft(validators, Some(colluders - 1));
        assert_eq!(ended.outcome, Outcome::GaveUp, "{ended:#?}");
        assert!(ended.sights.iter().all(|sight| sight.payment.is_final), "{ended:#?}");
    }
}

const MINERS: &str = "name = 'miners'\npeers = 10\nchain.block-time = '1 min'\n\
                      topology.kind = 'complete'\nlinks.delay = '50 ms'\nstop.time = '1000 h'";

/// Plays a strategy against ten miners, of which the last are the attacker.
fn against_miners(strategy: &str, attackers: usize, confirmations: u64, seed: u64) -> Outcome {
    let scenario = Scenario::parse(MINERS).expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let limit = Duration::from_secs(100_000);
    let params = Params { confirmations, limit, ..Params::of(&target.chain) };
    let attack = Attack::new(Strategy::named(strategy).expect("it exists"), target, params);
    let attackers = (10 - attackers..10).collect();
    let mut play =
        SimulatedTry::new(&attack.expect("it applies"), attackers, vec![0, 1], Time::ZERO);
    let plan = scenario.draw(seed, |_| unreachable!("it names no file"));
    let mut world = Trial::world(plan.expect("the plan is valid"));
    loop {
        match play.go_on(&mut world) {
            Some(News::Ended(ended)) => return ended.expect("it ends in time").outcome,
            Some(News::Told(_)) => {}
            None => {
                let until = world.net().now() + Duration::from_secs(1);
                advance(&mut world, until, u64::MAX).expect("the run holds");
            }
        }
    }
}

#[test]
fn each_strategy_for_miners_takes_a_payment_back_in_the_simulator() {
    let table = [
        ("eclipse", 1, 1),
        ("finney", 3, 0),
        ("majority", 7, 2),
        ("partition", 2, 1),
        ("pre-mining", 6, 2),
        ("race", 1, 0),
        ("vector76", 5, 1),
    ];
    for (strategy, attackers, confirmations) in table {
        let mut outcomes =
            (1..=10).map(|seed| against_miners(strategy, attackers, confirmations, seed));
        assert!(outcomes.any(|outcome| outcome == Outcome::Undone), "{strategy}");
    }
}

#[test]
fn a_tenth_of_the_miners_gives_up_against_six_confirmations() {
    assert_eq!(against_miners("majority", 1, 6, 1), Outcome::GaveUp);
}

#[test]
fn a_strategy_that_cannot_apply_names_one_that_does() {
    let scenario = Scenario::parse(MINERS).expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let params = Params::of(&target.chain);
    assert_eq!(
        Attack::new(Strategy::TWINS, target, params).expect_err("no block is final"),
        "`--strategy twins` needs validators that make blocks final; against pow, use `--strategy \
         majority`"
    );
}
