//! Fixed seeds of all engines, and properties of generated scenarios.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_consensus::adversary::Behaviour;
use synod_sim::model::Topology;

use super::*;
use crate::config::Action;

/// Regression seeds. In 4959, a block is checked while its parent is being written to disk. In
/// 7397, a transaction is missing from a mempool because a conflicting one is in another mempool.
/// In 22315 and 27871, clocks that were 40 minutes ahead are corrected, and the nodes' time stands
/// still for that long. In 37200010316, a node stores many transactions and crashes before it
/// acknowledges them.
const POW_REGRESSIONS: [u64; 5] = [4_959, 7_397, 22_315, 27_871, 37_200_010_316];
const SEEDS: Range<u64> = 0..40;
/// pBFT gets more seeds, because adversaries, view changes and partitions have many combinations.
const PBFT_SEEDS: Range<u64> = 0..200;
/// Regression seeds. In 76, a wallet that mints on every branch claims a reward of 0. Seeds 75 and
/// 248 used to generate large rings, which lost several messages at once, and a node that had lost
/// the blocks of a branch refused them from others. In 5027, all stakes are rightly slashed, and no
/// event is scheduled any more. In 27392, blocks need longer than a block time to reach all nodes.
/// In 40002229, a better branch arrives while a node reads its blocks after a restart. In
/// 111983052645, all stakers lose their disks. In 37100014197, the only link between two halves of
/// the network is so slow that every answer is late.
const POS_REGRESSIONS: [u64; 8] =
    [75, 76, 248, 5_027, 27_392, 40_002_229, 37_100_014_197, 111_983_052_645];
/// Regression seeds. In 12, a proposal also arrives from a node other than its primary. In 235,
/// only one replica knows a transaction. In 415, a primary has proposed a block in a view that was
/// then abandoned. In 456, clients resend transactions until the links are full. In 2059, only an
/// adversary has the certificates on which a new view is based. In 2074, the network is slightly
/// slower than the initial timeout of a view. In 2938, the only replica that knows a transaction
/// forwards it once, and the message is lost.
const PBFT_REGRESSIONS: [u64; 7] = [12, 235, 415, 456, 2_059, 2_074, 2_938];

/// Runs seeds without switches, so that those above stay the runs that once failed.
fn run_all(engine: Swarm, seeds: Range<u64>) -> BTreeMap<&'static str, u64> {
    run_test(SwarmTest::of_engine(engine).with_switches(0), seeds)
}

/// Runs seeds, none of which may fail. Returns the number of runs in which each notable event
/// occurred.
fn run_test(test: SwarmTest, seeds: Range<u64>) -> BTreeMap<&'static str, u64> {
    let mut failures = Vec::new();
    let mut occurrences = BTreeMap::new();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    test.run_seeds(seeds, cores, |run| {
        if !run.report.verdict.is_pass() {
            failures.push(run.failure("unknown"));
        }
        for (name, count) in run.report.met {
            *occurrences.entry(name).or_default() += u64::from(count > 0);
        }
        true
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    println!("runs of {test} with {occurrences:?}");
    occurrences
}

#[test]
fn proof_of_work_passes_all_oracles_despite_random_faults() {
    let occurrences = run_all(Swarm::of("pow"), SEEDS);
    POW_REGRESSIONS.into_iter().for_each(|seed| drop(run_all(Swarm::of("pow"), seed..seed + 1)));
    for name in ["crashes", "forks", "recoveries", "reorganisations"] {
        assert!(occurrences[name] > 0, "{name} must occur in some runs: {occurrences:?}");
    }
}

#[test]
fn proof_of_stake_passes_all_oracles_despite_random_faults() {
    let mut occurrences = run_all(Swarm::of("pos"), SEEDS);
    for (name, count) in
        POS_REGRESSIONS.into_iter().flat_map(|seed| run_all(Swarm::of("pos"), seed..seed + 1))
    {
        *occurrences.entry(name).or_default() += count;
    }
    for name in ["crashes", "forks", "recoveries", "reorganisations", "stakes lost"] {
        assert!(occurrences[name] > 0, "{name} must occur in some runs: {occurrences:?}");
    }
}

#[test]
fn pbft_passes_all_oracles_despite_random_faults_and_adversaries() {
    let occurrences = run_all(Swarm::of("pbft"), PBFT_SEEDS);
    let adversaries = Behaviour::NAMES.into_iter().filter(|name| *name != "honest");
    for name in adversaries.chain(["crashes", "recoveries", "state transfers", "view changes"]) {
        assert!(
            occurrences.get(name).is_some_and(|runs| *runs > 0),
            "{name} must occur in some runs: {occurrences:?}"
        );
    }
    assert_eq!(
        (occurrences["forks"], occurrences["reorganisations"]),
        (0, 0),
        "decisions must be final"
    );
    PBFT_REGRESSIONS
        .into_iter()
        .filter(|seed| !PBFT_SEEDS.contains(seed))
        .for_each(|seed| drop(run_all(Swarm::of("pbft"), seed..seed + 1)));
}

#[test]
fn switches_pass_all_oracles_despite_random_faults() {
    for engine in Swarm::built_in() {
        let test = SwarmTest::of_engine(engine).with_switches(2).with_budget(EVENT_BUDGET);
        assert!(run_test(test, 0..8)["switches"] > 4, "{engine}");
    }
}

/// In this run, a validator that was down during the switch learns decisions before the era block.
#[test]
fn a_validator_that_enters_an_era_late_does_not_blame_the_primary() {
    run_test(SwarmTest::of_engine(Swarm::of("pbft")).with_switches(2), 44..45);
}

#[test]
fn work_may_be_slow_for_long_after_all_clocks_have_stood_still() {
    run_all(Swarm::of("pow"), 640_272_479..640_272_480);
}

#[test]
fn a_replaced_transaction_returns_when_a_full_mempool_evicts_its_replacement() {
    run_all(Swarm::of("pow"), 530_118_871..530_118_872);
    run_all(Swarm::of("pos"), 530_118_802..530_118_803);
}

#[test]
fn a_replaced_transaction_returns_with_its_parent() {
    run_all(Swarm::of("pos"), 905_173_348..905_173_349);
}

#[test]
fn some_seeds_have_switches_and_the_rest_of_their_scenarios_stays() {
    let test = SwarmTest::of_engine(Swarm::of("pbft"));
    let mut engines = BTreeSet::new();
    let mut switched = 0;
    for seed in 0..100 {
        let plain = test.with_switches(0).scenario(seed);
        let mut scenario = test.scenario(seed);
        assert_eq!(scenario.check(), Ok(()), "{seed}");
        engines.extend(scenario.engines().iter().map(|about| about.name));
        switched += u32::from(scenario != plain);
        scenario.actions.drain(..scenario.actions.len() - plain.actions.len());
        assert_eq!(scenario, plain, "{seed}");
    }
    assert!((10..=30).contains(&switched), "{switched}");
    assert_eq!(engines, ["pbft", "pos", "pow"].into());
}

#[test]
fn results_do_not_depend_on_the_number_of_threads() {
    let digests = |jobs| {
        let mut digests = Vec::new();
        SwarmTest::of_engine(Swarm::of("pow")).run_seeds(0..6, jobs, |run| {
            digests.push((run.seed, run.report.digest));
            true
        });
        digests
    };
    let with_one_thread = digests(1);
    assert_eq!(
        with_one_thread.iter().map(|(seed, _)| *seed).collect::<Vec<_>>(),
        [0, 1, 2, 3, 4, 5]
    );
    assert_eq!(with_one_thread, digests(3));
}

#[test]
fn a_run_beyond_its_budget_is_cut_short_and_says_so() {
    let scenario = Swarm::of("pow").varied_scenario(1, None);
    let whole = SwarmTest::of_engine(Swarm::of("pow")).run(&scenario);
    let within = |budget| SwarmTest::of_engine(Swarm::of("pow")).with_budget(budget).run(&scenario);
    let short = within(whole.report.events / 4);
    assert_eq!([short.verdict(), whole.verdict()], ["cut short", "pass"]);
    assert!(short.report.events < whole.report.events, "{short:?}");
    let enough = within(whole.report.events + 1);
    assert!(!whole.is_cut_short() && !enough.is_cut_short());
    assert_eq!(enough.report.digest, whole.report.digest);
}

#[test]
fn a_swarm_that_is_stopped_reports_no_more_runs() {
    let mut reported = Vec::new();
    SwarmTest::of_engine(Swarm::of("pow")).run_seeds(3..1_000_000, 2, |run| {
        reported.push(run.seed);
        run.seed < 5
    });
    assert_eq!(reported, [3, 4, 5]);
}

#[test]
fn generated_scenarios_round_trip_through_toml_and_heal_last() {
    for (swarm, seed) in
        Swarm::built_in().into_iter().flat_map(|swarm| (0..200).map(move |seed| (swarm, seed)))
    {
        let scenario = swarm.varied_scenario(seed, None);
        assert_eq!(Scenario::parse(&scenario.to_toml()), Ok(scenario.clone()), "{swarm} {seed}");
        let last = scenario.actions.iter().max_by_key(|action| action.at());
        // Validators with more than f faulty ones may stop for ever, so their network never heals.
        let heals = scenario.actions.iter().any(|action| matches!(action, Action::Heal { .. }));
        let is_last = matches!(last, Some(Action::Heal { .. }));
        assert!(
            if heals { is_last } else { swarm == Swarm::of("pbft") },
            "{swarm} {seed}: {last:?}"
        );
    }
}

#[test]
fn proof_of_stake_uses_only_small_rings() {
    for seed in 0..300 {
        let scenario = Swarm::of("pos").scenario(seed);
        let is_ring = matches!(
            scenario.topology,
            Topology::Ring { .. } | Topology::RandomRegular { degree: 2 }
        );
        assert!(
            !is_ring || scenario.peers <= pos::RING_MAX,
            "{seed}: {:?} of {}",
            scenario.topology,
            scenario.peers
        );
    }
}

#[test]
fn each_kind_of_fault_occurs_in_some_runs_and_is_missing_in_others() {
    let scenarios: Vec<Scenario> = (0..300).map(|seed| Swarm::of("pow").scenario(seed)).collect();
    let count = |has_fault: fn(&Scenario) -> bool| {
        scenarios.iter().filter(|scenario| has_fault(scenario)).count()
    };
    let count_with = |is_kind: fn(&Action) -> bool| {
        scenarios.iter().filter(|scenario| scenario.actions.iter().any(is_kind)).count()
    };
    let counts = [
        count_with(|action| matches!(action, Action::Clock { .. })),
        count_with(|action| matches!(action, Action::Crash { .. })),
        count_with(|action| matches!(action, Action::Cut { .. })),
        count_with(|action| matches!(action, Action::Forge { .. })),
        count_with(|action| matches!(action, Action::Omit { .. })),
        count_with(|action| matches!(action, Action::Pause { .. })),
        count_with(|action| matches!(action, Action::Reap { .. })),
        count_with(|action| matches!(action, Action::Wipe { .. })),
        count(|scenario| scenario.churn.is_some()),
        count(|scenario| scenario.links.loss > 0.0),
        count(|scenario| scenario.load.as_ref().is_some_and(|load| load.conflicts > 0.0)),
        count(|scenario| scenario.disk.sync > synod_sim::model::Span::ZERO),
    ];
    for count in counts {
        assert!(
            (40..260).contains(&count),
            "each fault must occur in 40 to 259 of 300 runs: {counts:?}"
        );
    }
}
