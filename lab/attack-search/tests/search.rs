//! The search against the engines that come with synod. `tests/planted.rs` lets it find their
//! planted bugs.

use synod_attack_search::{Findings, Goal, Search, Stage, network};
use synod_consensus::engine::{self, Makers};
use synod_parallel::ParallelMap;
use synod_scenario::checked_run::{RunOptions, examine};
use synod_scenario::config::MoveKind;
use synod_scenario::{Scenario, Watch};

fn search(goal: Goal, engine: &str, tries: u64) -> Search {
    synod_engines::register_all();
    let mut search = Search::new(network(goal, engine, 4).expect("it has validators"), goal);
    search.tries = tries;
    search
}

/// A search for latency whose runs are short.
fn short(engine: &str, tries: u64) -> Search {
    let mut search = search(Goal::Latency, engine, tries);
    search.network.stop.time = "12 s".parse().expect("a time");
    search.network.load.as_mut().expect("it has a load").rate = Some(3.0);
    search
}

fn run(search: &Search) -> Findings {
    search.run(&mut |_| Watch::GoOn).unwrap_or_else(|error| panic!("{error}"))
}

fn engines() -> impl Iterator<Item = &'static engine::About> {
    synod_engines::register_all();
    engine::all().filter(|about| about.makers() == Makers::Validators)
}

#[test]
fn two_byzantine_validators_of_four_fork_a_chain_and_the_saved_scenario_does_so_again() {
    for engine in ["pbft", "jolteon"] {
        let mut search = search(Goal::Safety, engine, 2_000);
        search.faulty = Some(2);
        let findings = run(&search);
        assert_eq!((findings.faulty, findings.tolerated), (2, 1));
        let attack = findings.attack.expect("a fork");
        assert_eq!((attack.faulty.len(), attack.found_at), (2, findings.tries));
        assert!(!attack.is_tolerated);
        assert!(attack.is_shrunk && attack.moves.len() <= 3, "{attack:#?}");
        assert!(attack.confirmed.is_some_and(|share| share.low > 0.0), "{attack:#?}");
        let told = attack.diagnosis.as_ref().expect("a fork has branches").to_string();
        assert!(told.contains("The two branches, from their common block"), "{told}");
        assert!(told.contains("`vote` from p") || told.contains("`commit` from p"), "{told}");

        let scenario = Scenario::parse(&attack.scenario.to_toml()).expect("it is valid");
        let plan = scenario.draw_in(scenario.seed, ".".as_ref()).expect("it is valid");
        let options = RunOptions { checks: scenario.checks, ..RunOptions::default() };
        let reason = examine(plan, &options, |_| Watch::GoOn).broken.expect("it forks").reason;
        assert!(reason.starts_with("two blocks are final"), "{reason}");
    }
}

#[test]
fn a_few_tries_fork_no_engine_within_its_faults() {
    check_nothing_found(Goal::Safety, 20);
}

#[test]
fn ten_thousand_tries_fork_no_engine_within_its_faults() {
    check_nothing_found(Goal::Safety, 10_000);
}

#[test]
fn a_few_tries_stall_no_engine_within_its_faults() {
    check_nothing_found(Goal::Liveness, 8);
}

#[test]
fn two_thousand_tries_stall_no_engine_within_its_faults() {
    check_nothing_found(Goal::Liveness, 2_000);
}

#[test]
fn two_validators_of_four_stall_a_chain_and_the_saved_scenario_does_so_again() {
    let mut search = search(Goal::Liveness, "pbft", 20);
    search.faulty = Some(2);
    search.network.load.as_mut().expect("it has a load").rate = Some(1.0);
    let attack = run(&search).attack.expect("two validators are no quorum");
    assert!(attack.faulty.len() == 2 && !attack.is_tolerated, "{attack:#?}");

    let scenario = Scenario::parse(&attack.scenario.to_toml()).expect("it is valid");
    let plan = scenario.draw_in(scenario.seed, ".".as_ref()).expect("it is valid");
    let broken = examine(plan, &RunOptions::default(), |_| Watch::GoOn).broken;
    let reason = broken.expect("it stalls").reason;
    assert!(reason.starts_with("no progress: "), "{reason}");
}

/// In each turn of p2, a round's last timeout reaches it at the very time of its own timer.
#[test]
fn a_timer_that_fires_as_its_round_ends_does_not_stall_the_next_round() {
    synod_engines::register_all();
    let text = "name = 'late-timer'
        seed = 148286354
        peers = 4
        topology.kind = 'complete'
        links.delay = { kind = 'log-normal', median = '50 ms', sigma = 0.4 }
        chain = { block-time = '2 s', coins = 8, engine = { kind = 'jolteon', validators = 4 } }
        load.rate = 5.0
        stall-max = '30 s'
        stop.time = '45 s'
        schedule = [
            { do = 'mute', peers = [2], others = [1, 3], round = 2 },
            { do = 'deafen', peers = [3], round = 5, rounds = 2 },
            { do = 'mute', peers = [3], round = 7 },
            { do = 'crash', peers = [1], round = 7, every = 1 },
        ]";
    let scenario = Scenario::parse(text).expect("it is valid");
    let plan = scenario.draw_in(scenario.seed, ".".as_ref()).expect("it is valid");
    let broken = examine(plan, &RunOptions::default(), |_| Watch::GoOn).broken;
    assert_eq!(broken.map(|it| it.reason), None);
}

fn check_nothing_found(goal: Goal, tries: u64) {
    for about in engines().filter(|about| !about.profile().is_probabilistic) {
        let findings = run(&search(goal, about.name, tries));
        assert!(findings.attack.is_none() && findings.violation.is_none(), "{findings:#?}");
        assert_eq!(findings.tries, tries);
    }
}

#[test]
fn the_findings_depend_on_the_seed_but_not_on_the_threads() {
    let with = |seed, threads| {
        let mut search = short("pbft", 12);
        search.seed = seed;
        search.threads = ParallelMap::new(threads);
        run(&search)
    };
    let findings = with(1, 1);
    assert_eq!(findings, with(1, 3));
    assert_ne!(findings, with(2, 3));

    let attack = findings.attack.expect("a slow primary does damage");
    let confirmed = attack.confirmed.expect("the search was not stopped");
    for rival in [findings.crash, findings.written] {
        assert!(confirmed.mean >= rival.expect("it was measured").estimate.mean);
    }
    assert!(attack.is_tolerated);
    assert!(confirmed.low > findings.baseline.expect("it was measured").high);
    let mut hit = attack.scenario.schedule.iter().flat_map(|step| &step.peers);
    assert!(hit.all(|peer| attack.faulty.contains(peer)), "{attack:#?}");
}

#[test]
fn a_crash_that_stops_all_blocks_has_no_share_of_them() {
    let mut search = short("pbft", 1);
    search.goal = Goal::Fairness;
    search.faulty = Some(2);
    assert_eq!(run(&search).crash, None);
}

#[test]
fn a_stopped_search_keeps_its_best_attack() {
    let stopped = short("jolteon", 1_000_000).run(&mut |progress| {
        let is_enough = progress.stage == Stage::Searching && progress.done == 5;
        if is_enough { Watch::Stop } else { Watch::GoOn }
    });
    let findings = stopped.expect("the network is fine");
    assert!(findings.is_interrupted && findings.tries == 5, "{findings:#?}");
    let attack = findings.attack.expect("even a crash does damage");
    assert_eq!((attack.confirmed, attack.is_shrunk), (None, false));
}

#[test]
fn a_search_without_sense_is_refused_with_what_to_do() {
    let refusal = |change: &dyn Fn(&mut Search)| {
        let mut search = search(Goal::Latency, "jolteon", 1);
        change(&mut search);
        search.run(&mut |_| Watch::GoOn).expect_err("it is refused").to_string()
    };
    synod_engines::register_all();
    let three = network(Goal::Latency, "simplex", 3).expect("three validators are a network");
    for (got, expected) in [
        (refusal(&|it| it.faulty = Some(4)), "expected 1 to 3"),
        (refusal(&|it| it.faulty = Some(0)), "expected 1 to 3"),
        (refusal(&|it| it.tries = 0), "at least one try"),
        (refusal(&|it| it.network = three.clone()), "tolerates no faulty validator among 3"),
        (refusal(&|it| it.network.load = None), "set `load.rate`"),
        (refusal(&|it| it.network.stop.blocks = Some(5)), "remove `stop.blocks`"),
        (refusal(&|it| it.network.chain = Default::default()), "an engine with validators"),
        (refusal(&|it| it.network.stop.time = "2100 ms".parse().expect("a time")), "`stop.time`"),
    ] {
        assert!(got.contains(expected), "{got}");
    }
    assert!(network(Goal::Safety, "pow", 4).is_err());
}

#[test]
fn two_thousand_tries_do_more_damage_than_crashes_and_written_adversaries() {
    let gains = ["pbft", "jolteon", "mysticeti"].map(|engine| {
        let findings = run(&search(Goal::Latency, engine, 2_000));
        let attack = findings.attack.and_then(|it| it.confirmed).expect("an attack");
        let rivals = [findings.crash, findings.written].map(|it| it.expect("a rival").estimate);
        assert!(rivals.iter().all(|rival| attack.mean >= rival.mean), "{engine}");
        attack.low / rivals[0].high.max(rivals[1].high)
    });
    assert!(gains.iter().any(|gain| *gain > 1.25), "{gains:?}");

    // Tail-forking: a leader that ignores the votes for the block before its own takes that out.
    let attack = run(&search(Goal::Fairness, "jolteon", 2_000)).attack.expect("an attack");
    let victim = (attack.faulty[0] + 3) % 4;
    assert!(attack.scenario.schedule.iter().any(|it| it.kind == MoveKind::Deafen), "{attack:#?}");
    let loss = format!("p{victim}, which leads just before p{}, makes 0 %", attack.faulty[0]);
    assert!(attack.effects.iter().any(|it| it.starts_with(&loss)), "{attack:#?}");
}
