use synod_consensus::engine;
use synod_machine::Time;
use synod_scenario::{Scenario, Trial, advance};

use super::simulated::{self, News, SimulatedTry};
use super::*;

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
        assert!(ended.sights.iter().any(|state| state.payment.is_final), "{ended:#?}");
        assert!(ended.sights.iter().any(|state| state.rival.is_final), "{ended:#?}");

        let ended = against_pbft(validators, Some(colluders - 1));
        assert_eq!(ended.outcome, Outcome::GaveUp, "{ended:#?}");
        assert!(ended.sights.iter().all(|state| state.payment.is_final), "{ended:#?}");
    }
}

const MINERS: &str = "name = 'miners'\npeers = 10\nchain.block-time = '1 min'\n\
                      topology.kind = 'complete'\nlinks.delay = '50 ms'\nstop.time = '1000 h'";

/// Plays a strategy against ten miners, of which the last are the attacker.
fn against_miners(strategy: &str, attackers: usize, confirmations: u64, seed: u64) -> Ended {
    let scenario = Scenario::parse(MINERS).expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let limit = Duration::from_secs(100_000);
    let params = Params { confirmations, limit, ..Params::of(&target.chain) };
    let attack = Attack::new(Strategy::named(strategy).expect("it exists"), target, params);
    let attackers = (10 - attackers..10).collect();
    match play(&scenario, &attack.expect("it applies"), attackers, seed) {
        News::Ended(ended) => ended.expect("it ends in time"),
        news => panic!("{news:?}"),
    }
}

#[test]
fn a_branch_that_wins_after_the_time_limit_has_its_depth() {
    let scenario = Scenario::parse(MINERS).expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let limit = Duration::from_secs(3_000);
    let params = Params { confirmations: 100, limit, ..Params::of(&target.chain) };
    let attack = Attack::new(Strategy::named("majority").expect("it exists"), target, params);
    let news = play(&scenario, &attack.expect("it applies"), (2..10).collect(), 1);
    let News::Ended(Ok(ended)) = news else { panic!("{news:?}") };
    assert_eq!(ended.outcome, Outcome::Undelivered);
    assert!(ended.reorganisation > 0, "{ended:#?}");
}

/// Plays an attack to its end, and returns the last news.
fn play(scenario: &Scenario, attack: &Attack, attackers: Vec<usize>, seed: u64) -> News {
    let mut play = SimulatedTry::new(attack, attackers, vec![0, 1], Time::ZERO);
    let plan = scenario.draw(seed, |_| unreachable!("it names no file"));
    let mut world = Trial::world(plan.expect("the plan is valid"));
    loop {
        match play.go_on(&mut world) {
            Some(News::Told(_)) => {}
            Some(end) => return end,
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
            (1..=10).map(|seed| against_miners(strategy, attackers, confirmations, seed).outcome);
        assert!(outcomes.any(|outcome| outcome == Outcome::Undone), "{strategy}");
    }
}

#[test]
fn a_failed_attacker_forfeits_its_secret_blocks_and_a_successful_one_none() {
    let failed = against_miners("majority", 3, 6, 1);
    assert_eq!((failed.outcome, failed.loss()), (Outcome::GaveUp, Amount::ZERO));
    assert!(failed.blocks > 0 && failed.forfeit.blocks >= failed.blocks, "{failed:#?}");
    // The first block has the fee of the conflicting transaction.
    assert_eq!(failed.forfeit.rewards.0, failed.forfeit.blocks * 50 * Amount::COIN + 1_000);

    let succeeded = against_miners("majority", 8, 2, 1);
    assert_eq!(succeeded.loss(), Amount::from_coins(1));
    assert_eq!(succeeded.forfeit, Forfeit::default());
}

#[test]
fn outbidding_succeeds_as_often_as_replacing_miners_find_the_next_block() {
    const TRIES: u64 = 200;
    for (replacing, share) in [("[1]", 0.25), ("[1, 2, 3]", 0.75)] {
        let text =
            MINERS.replace("peers = 10", &format!("peers = 4\nreplace-by-fee = {replacing}"));
        let scenario = Scenario::parse(&text).expect("the scenario is valid");
        let target = simulated::target(&scenario, 0).expect("the chain is valid");
        let mut params = Params::of_strategy(Strategy::OUTBID, &target.chain);
        params.amount = Amount::from_coins(500);
        params.limit = Duration::from_secs(100_000);
        let attack = Attack::new(Strategy::OUTBID, target, params).expect("it applies");
        let mut successes = 0;
        for seed in 1..=TRIES {
            let news = play(&scenario, &attack, Vec::new(), seed);
            let News::Ended(Ok(ended)) = news else { panic!("{news:?}") };
            assert_eq!((ended.payments.price, ended.expected), (params.amount, Some(share)));
            successes += u64::from(ended.outcome == Outcome::Undone);
        }
        assert!(
            synod_scenario::stats::probability(successes, TRIES, 0.01).contains(share),
            "{successes}"
        );
    }
}

#[test]
fn a_tenth_of_the_miners_gives_up_against_six_confirmations() {
    assert_eq!(against_miners("majority", 1, 6, 1).outcome, Outcome::GaveUp);
}

#[test]
fn a_branch_that_is_published_too_late_reorganises_nothing() {
    let ended = against_miners("finney", 1, 6, 1);
    assert_eq!((ended.outcome, ended.reorganisation), (Outcome::Kept, 0), "{ended:#?}");
}

#[test]
fn a_branch_that_wins_after_the_attacker_gave_up_has_its_reorganisation() {
    let scenario = Scenario::parse(MINERS).expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let limit = Duration::from_secs(100_000);
    let params = Params { confirmations: 1, limit, ..Params::of(&target.chain) };
    let majority = Strategy::named("majority").expect("it exists");
    let mut attack = Attack::new(majority, target, params).expect("it applies");
    // It gives up even a tie, which the next block decides.
    attack.params.give_up = 0;
    let late_win = (1..=100).find_map(|seed| {
        let News::Ended(Ok(ended)) = play(&scenario, &attack, (3..10).collect(), seed) else {
            panic!("seed {seed} does not end in time")
        };
        let has_given_up = ended.timeline.iter().any(|entry| entry.what.contains("gives up"));
        (has_given_up && ended.outcome == Outcome::Undone).then_some(ended)
    });
    let ended = late_win.expect("the attacker wins some ties");
    assert!(ended.reorganisation >= 1, "{ended:#?}");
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

#[test]
fn all_lists_exactly_the_double_spends_that_have_a_script() {
    let names = |strategies: &[&Strategy]| Vec::from_iter(strategies.iter().map(|it| it.name));
    let scripted = Strategy::of(Family::DoubleSpend).filter(|it| it.lacks_script().is_none());
    assert_eq!(names(Strategy::ALL), names(&Vec::from_iter(scripted)));
}

/// Plays an attack on the rewards by the last of four nodes. `fields` has the rest of the scenario.
fn rewards(strategy: &'static Strategy, fields: &str, share: f64, minutes: u64) -> Rewards {
    let scenario = Scenario::parse(&format!(
        "name = 'rewards'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
         stop.time = '1000 h'\n{fields}"
    ));
    let scenario = scenario.expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let duration = Duration::from_secs(60 * minutes);
    let params = Params { share, duration, blocks: 200, ..Params::of(&target.chain) };
    match play(&scenario, &Attack::new(strategy, target, params).expect("it applies"), vec![3], 1) {
        News::Rewarded(rewards) => rewards.expect("it ends in time"),
        news => panic!("{news:?}"),
    }
}

const POOL: &str =
    "chain.block-time = '10 s'\nmining.power = { kind = 'listed', shares = [1, 1, 1, 12] }";

#[test]
fn a_selfish_majority_is_paid_for_nearly_all_blocks() {
    let rewards = rewards(Strategy::SELFISH_MINING, POOL, 0.8, 1_000);
    assert!(rewards.is_complete && rewards.blocks >= 200, "{rewards:#?}");
    assert!(rewards.revenue() > 0.9, "{rewards:#?}");
    let found = rewards.found.expect("it counts stale blocks");
    assert!(found.others > rewards.blocks - rewards.own_blocks, "{rewards:#?}");
}

#[test]
fn selfish_mining_that_runs_out_of_time_counts_the_blocks_until_then() {
    let rewards = rewards(Strategy::SELFISH_MINING, POOL, 0.8, 5);
    assert!(!rewards.is_complete && (1..200).contains(&rewards.blocks), "{rewards:#?}");
}

#[test]
fn a_staker_on_every_branch_is_slashed() {
    let stakers =
        "chain.block-time = '2 s'\nchain.engine = { kind = 'pos', minters = 4, slasher = true }";
    let rewards = rewards(Strategy::NOTHING_AT_STAKE, stakers, 0.25, 30);
    assert!(rewards.is_complete && rewards.slashed_at.is_some(), "{rewards:#?}");
    assert_eq!(rewards.stake.map(|stake| stake.share()), Some(0.25));
}

#[test]
fn a_grinder_wins_most_blocks_only_if_stakes_draw_from_the_parent() {
    let revenue = |lottery: &str| {
        let stakers = format!(
            "chain.block-time = '10 s'\n\
             chain.engine = {{ kind = 'pos', minters = 4 }}\nchain.lottery = '{lottery}'"
        );
        rewards(Strategy::GRINDING, &stakers, 0.25, 10).revenue()
    };
    let [parent, epoch] = ["parent", "epoch"].map(revenue);
    assert!(parent > 0.7 && epoch < 0.5, "{parent}, {epoch}");
}

#[test]
fn a_double_spend_takes_its_theory_from_the_miners_that_run() {
    let scenario = Scenario::parse(&format!("{MINERS}\nabsent = [2, 3, 4, 5, 6]"));
    let scenario = scenario.expect("the scenario is valid");
    let target = simulated::target(&scenario, 0).expect("the chain is valid");
    let attack = |share| {
        let params = Params { share, confirmations: 1, ..Params::of(&target.chain) };
        Attack::new(Strategy::MAJORITY, target.clone(), params).expect("it applies")
    };
    let News::Ended(Ok(ended)) = play(&scenario, &attack(0.3), vec![7, 8, 9], 1) else {
        panic!("it must end in time")
    };
    assert_eq!(ended.share.expect("nodes mine").text(), "60 % of the hashes instead of 30 %");
    assert_eq!(ended.expected, attack(0.6).expected());
}

#[test]
fn a_pool_takes_its_theory_from_the_share_that_it_has() {
    let rewards = rewards(Strategy::SELFISH_MINING, POOL, 0.2, 5);
    assert_eq!(rewards.share.expect("nodes mine").text(), "80 % of the hashes instead of 20 %");
    assert_eq!(rewards.expected.map(|revenue| revenue.low), Some(1.0));
}

#[test]
fn the_stake_of_a_node_that_is_down_or_rests_does_not_count() {
    for fault in ["absent = [2]", "actions = [{ at = '0 s', do = 'rest', peers = [2] }]"] {
        let stakers = format!(
            "chain.block-time = '10 s'\nchain.engine = {{ kind = 'pos', minters = 4 }}\n{fault}"
        );
        let share = rewards(Strategy::GRINDING, &stakers, 0.25, 1).share.expect("nodes mint");
        assert_eq!(share.text(), "33.3 % of the minting stake instead of 25 %");
    }
}

#[test]
fn theory_expects_no_fork_if_one_side_needs_a_silent_validator() {
    let ended = against_pbft(4, None);
    assert_eq!(ended.share.expect("nodes vote").text(), "50 % of the active validators' votes");
    assert_eq!(ended.expected, Some(1.0));

    let scenario = Scenario::parse(
        "name = 'silent'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
         stop.time = '1 h'\nchain.engine = { kind = 'pbft', validators = 4 }\n\
         actions = [{ at = '0 s', do = 'turn', peers = [2], behaviour = 'mute' }]",
    );
    let scenario = scenario.expect("the scenario is valid");
    let target = simulated::target(&scenario, 3).expect("the chain is valid");
    let params = Params { limit: Duration::from_secs(20), ..Params::of(&target.chain) };
    let attack = Attack::new(Strategy::TWINS, target, params).expect("it applies");
    let ended = simulated::play(&scenario, &attack, 1, &|| false);
    let ended = ended.expect("the run holds").expect("nothing stops it");
    assert_eq!(ended.share.map(|share| share.measured), Some(0.666_667));
    assert_eq!(ended.expected, Some(0.0));
}

#[test]
fn a_validator_with_the_adversary_silent_is_not_active() {
    let scenario = Scenario::parse(
        "name = 'silent'\npeers = 4\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\n\
         stop.time = '1 h'\nchain.engine = { kind = 'pbft', validators = 4 }\n\
         adversaries = [{ peers = [2], behaviour = 'silent' }]",
    );
    let plan = scenario.and_then(|it| it.draw(1, |_| Ok(String::new()))).expect("it is valid");
    let world = synod_scenario::Trial::world(plan);
    let silent = world.net().peers().filter(|peer| world.experiment().is_silent(*peer));
    assert_eq!(Vec::from_iter(silent.map(|peer| peer.0)), [2]);
}
