//! Unequal stakes, under every engine that weighs them.

use std::io;

use synod_attacks::script::{Attack, Outcome, Params, Strategy, simulated};
use synod_consensus::engine::{self, EngineType, params_of};
use synod_scenario::check::{run, twins_with_stakes};
use synod_scenario::swarm::{Swarm, SwarmTest};
use synod_scenario::{Scenario, ScenarioPlan};

use crate::engine;

/// A quorum is 7 of 10.
const STAKES: [u64; 7] = [4, 1, 1, 1, 1, 1, 1];

fn weighing() -> Vec<&'static EngineType> {
    assert!(engine("tendermint").weighs_stakes());
    engine::added().filter(|engine| engine.weighs_stakes()).collect()
}

fn chain(name: &str, stakes: &str) -> String {
    format!(
        "peers = 7\nchain = {{ block-time = '1 s', engine = {{ kind = '{name}', stakes = {stakes} \
         }} }}"
    )
}

fn scenario(chain: &str) -> Result<Scenario, String> {
    synod_engines::register_all();
    let rest =
        "name = 'test'\ntopology.kind = 'complete'\nlinks.delay = '50 ms'\nstop.time = '1 h'";
    Scenario::parse(&format!("{rest}\n{chain}")).map_err(|error| error.to_string())
}

#[test]
fn three_light_crashes_leave_the_chain_alive_and_the_heavy_one_stops_it() {
    for name in weighing().iter().map(|engine| engine.about().name) {
        let confirmed = |absent: &str| {
            let chain = chain(name, &format!("{STAKES:?}"));
            run(&format!("{chain}\nabsent = {absent}")).payments.confirmed
        };
        for light in ["[4, 5, 6]", "[1, 3, 5]"] {
            assert!(confirmed(light) > 10, "{name} without {light}");
        }
        assert_eq!(confirmed("[0]"), 0, "{name}");
    }
}

#[test]
fn the_twins_of_the_heavy_validator_fork_the_chain_and_those_of_three_light_ones_do_not() {
    for about in weighing().iter().map(|engine| engine.about()).filter(|about| about.is_final()) {
        let name = about.name;
        assert!(twins_with_stakes(name, &STAKES, 1, 0..200).is_some(), "{name}");
        assert_eq!(twins_with_stakes(name, &[1, 1, 1, 4, 1, 1, 1], 3, 0..3), None, "{name}");
    }
}

#[test]
fn a_double_spend_takes_the_heavy_validator_alone() {
    let scenario = scenario(&chain("tendermint", "[1, 1, 4, 1, 1, 1, 1]")).expect("it is valid");
    let against = |merchant| {
        let target = simulated::target(&scenario, merchant).expect("the chain is valid");
        let params = Params::of(&target.chain);
        Attack::new(Strategy::TWINS, target, params)
    };
    let attack = against(6).expect("it applies");
    assert_eq!((&attack.needs.colluders[..], attack.share()), (&[2][..], 0.4));
    let ended = simulated::play(&scenario, &attack, 1, &|| false).expect("the run holds");
    assert_eq!(ended.expect("nothing stops it").outcome, Outcome::Undone);
    assert!(against(2).is_err_and(|error| error.contains("the merchant's node")));
}

#[test]
fn a_genesis_gets_the_list_of_a_file() {
    let draw = |chain: &str, text: &'static str| -> Result<ScenarioPlan, String> {
        let read = |_: &str| io::Result::Ok(text.to_owned());
        scenario(chain)?.draw(1, read).map_err(|error| error.to_string())
    };
    let table = "name,stake\na,0.4\nb,0.1\nc,0.1\nd,0.1\ne,0.1\nf,0.1\ng,0.1";
    for name in weighing().iter().map(|engine| engine.about().name) {
        let by_name = format!("peers = 7\nchain.engine.kind = '{name}'\nchain.params.stakes = 's'");
        for chain in [chain(name, "'s'"), by_name] {
            let plan = draw(&chain, table).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(params_of(plan.chain.genesis())["stakes"].to_string(), "[4,1,1,1,1,1,1]");
            assert_eq!(plan.warnings(), ["s: column `name` is not used"]);
            assert!(draw(&chain, "4\n1").is_err_and(|error| error.contains("7 validators")));
            assert_eq!(scenario(&chain).map(|mut it| it.files_mut().count()), Ok(1));
        }
    }
}

#[test]
fn wrong_stakes_and_engines_that_count_votes_are_refused() {
    let pbft = "peers = 4\nchain.engine = { kind = 'pbft', validators = 4 }\n\
                chain.params.stakes = [2, 1, 1, 1]";
    let many: Vec<u64> = [60].into_iter().chain([1; 128]).collect();
    let many = format!("peers = 129\nchain.engine = {{ kind = 'tendermint', stakes = {many:?} }}");
    let table = [
        (chain("tendermint", "[4, 1]"), "has 2 entries, but needs one for each of 7 validators"),
        (chain("tendermint", "[4, 1, 0, 1, 1, 1, 1]"), "gives validator 2 nothing"),
        (chain("tendermint", "[0.5, -1]"), "must be a list of whole numbers"),
        (many, "has 129 entries, but needs one for each of 128 validators"),
        (chain("raft", &format!("{STAKES:?}")), "gives each validator one vote"),
        (chain("snowman", "'stakes.csv'"), "gives each validator one vote"),
        (pbft.to_owned(), "gives each validator one vote"),
    ];
    for (chain, expected) in table {
        let error = scenario(&chain).expect_err(expected);
        assert!(error.contains(expected), "{error}");
    }
    assert!(scenario(&chain("raft", "[5, 5, 5, 5, 5, 5, 5]")).is_ok());
}

#[test]
fn the_swarm_draws_stakes_in_some_seeds_but_not_in_those_of_known_failures() {
    let has_stakes = |name, seed| {
        let scenario = SwarmTest::of_engine(Swarm::of(engine(name).about().name)).scenario(seed);
        !scenario.chain().expect("it is valid").stakes().are_equal()
    };
    let count = (0..60).filter(|seed| has_stakes("tendermint", *seed)).count();
    assert!((10..=30).contains(&count), "{count}");
    assert!(!(0..10).any(|seed| has_stakes("raft", seed)));
    for seed in [1_226_000_557, 812_271_711, 61_001_000, 63_001_529] {
        assert!(!has_stakes("tendermint", seed), "{seed}");
    }
}

#[test]
fn the_swarm_draws_small_stakes_and_zipfs_and_those_of_nine_digits() {
    let swarm = Swarm::of(engine("jolteon").about().name);
    let range_of = |seed| {
        let scenario = swarm.scenario(seed);
        let stakes = scenario.chain.engine.added_params()?.get("stakes")?.as_array()?;
        let stakes = stakes.iter().filter_map(|stake| stake.as_u64());
        stakes.clone().min().zip(stakes.max())
    };
    let ranges = Vec::from_iter((0..100).filter_map(range_of));
    assert!(ranges.iter().any(|(_, max)| *max <= 4));
    assert!(ranges.iter().any(|(min, max)| *max == 100_000_000 && min < max));
    assert!(ranges.iter().any(|(min, _)| *min >= 100_000_000));
}

/// So many validators, of which the first has the stake `heavy`, and each other one 1.
fn committee(name: &str, validators: usize, heavy: u64) -> String {
    let mut stakes = vec![1; validators];
    stakes[0] = heavy;
    format!(
        "peers = 256\nchain.engine = {{ kind = '{name}', validators = {validators}, stakes = \
         {stakes:?} }}"
    )
}

#[test]
fn a_seal_is_longer_only_where_a_quorum_needs_it() {
    let table = [
        ("tendermint", 128, 1, 6_400),
        ("slots", 128, 60, 6_400),
        // A quorum takes up to 94, 95, 170 and 255 signatures.
        ("mysticeti", 128, 14, 6_400),
        ("mysticeti", 128, 15, 6_994),
        ("tendermint", 255, 1, 11_944),
        ("tendermint", 255, 1_000, 17_554),
    ];
    for (name, validators, heavy, bytes) in table {
        let scenario = scenario(&committee(name, validators, heavy)).expect("it is valid");
        let chain = scenario.chain().expect("it is valid");
        assert_eq!(chain.rule().seal_bytes_max().expect("a plugin"), bytes, "{name}, {heavy}");
    }
}

#[test]
fn a_chain_has_at_most_255_validators_and_its_blocks_leave_room_for_their_votes() {
    let error = scenario(&committee("jolteon", 256, 1)).expect_err("one too many");
    assert!(error.contains("at most 255"), "{error}");
    let largest = committee("jolteon", 255, 1_000);
    let with_blocks = |bytes: u32| scenario(&format!("{largest}\nchain.block-bytes-max = {bytes}"));
    assert!(with_blocks((4 << 20) - 17_554).is_ok());
    let error = with_blocks((4 << 20) - 17_553).expect_err("one byte too many");
    assert!(error.contains("votes take 4194305 bytes"), "{error}");
}
