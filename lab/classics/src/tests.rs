//! What holds for all classics. The long tests of `tests/system/classics.rs` run their claims over
//! many seeds, with their costs and their broken cases.

use super::*;

mod bounds;
mod examples;
mod verdicts;

#[test]
fn the_run_that_is_shown_is_within_the_model_and_the_broken_one_is_not() {
    for classic in all() {
        let setup = |is_broken| Setup::new(classic, 1, is_broken, &[]).expect(classic.name);
        assert_eq!(setup(false).excluded(), None, "{}", classic.name);
        assert!(setup(true).excluded().is_some(), "{}", classic.name);
    }
}

#[test]
fn every_claim_holds_over_some_seeds() {
    for classic in all() {
        // With a size, no costs are measured. That would take most of the time.
        let nodes = classic.nodes.to_string();
        let setup = Setup::new(classic, 1, false, &[("nodes", &nodes)]).expect(classic.name);
        let effort = Effort { seeds: 8, jobs: 1, keeps_faults: false, must_fail: false };
        let report = examine(&setup, effort, &|| false);
        assert_eq!((report.verdict, report.seeds.runs), (Verdict::Holds, 8), "{}", classic.name);
        assert!(report.seeds.random_faults, "{}", classic.name);
    }
}

#[test]
fn random_faults_are_within_the_model_and_their_options_give_the_same_run() {
    for (classic, seed) in all().flat_map(|classic| (0..100).map(move |seed| (classic, seed))) {
        let random = Setup::calm(classic, 0).with_random_faults(seed);
        let options = random.options();
        assert_eq!(random.excluded(), None, "{} {options}", classic.name);
        let again = Setup::new(classic, seed, false, &setup::split(&options)[1..]).expect(&options);
        let mut expected = random.faults;
        // The order of nodes means nothing.
        expected.traitors.sort_unstable();
        expected.partitions.iter_mut().for_each(|partition| partition.nodes.sort_unstable());
        assert_eq!(
            (again.nodes, again.faults),
            (random.nodes, expected),
            "{} {options}",
            classic.name
        );
    }
}

/// Users may give any classic any fault. The claim may then fail, but no process may panic or run
/// for ever.
#[test]
fn every_classic_bears_every_fault() {
    let faults: [&[(&str, &str)]; 9] = [
        &[("crash", "last@3ms+5ms"), ("amnesia", "")],
        &[("crash", "p1@12ms+5ms")],
        &[("crash", "FIRST@22ms+1ms")],
        &[("crash", "FIRST+forever")],
        &[("loss", "50%")],
        &[("loss", "100%")],
        &[("reorder", ""), ("delay", "1ms..400ms"), ("drift", "50%")],
        &[("partition", "last@7ms+90ms"), ("pause", "FIRST@2ms+100ms")],
        &[("traitors", "2")],
    ];
    for (classic, options, seed) in all().flat_map(|it| {
        faults.iter().flat_map(move |options| (0..10).map(move |seed| (it, options, seed)))
    }) {
        let is_small = seed % 2 == 0 || classic.nodes > 10;
        let nodes = if is_small { *classic.sizes.start() } else { classic.nodes };
        let calm = Setup { nodes, ..Setup::calm(classic, seed) };
        let nodes = nodes.to_string();
        let values = options
            .iter()
            .map(|(_, value)| value.replace("FIRST", &calm.name(0)).replace("p1", &calm.name(1)));
        let values: Vec<String> = values.collect();
        let mut options: Vec<(&str, &str)> =
            options.iter().zip(&values).map(|((name, _), value)| (*name, value.as_str())).collect();
        options.extend(is_small.then_some(("nodes", nodes.as_str())));
        match Setup::new(classic, seed, false, &options) {
            Ok(setup) if seed == 0 => {
                assert!(setup.show().diagram.shortened(20).svg("").ends_with("</svg>\n"))
            }
            Ok(setup) => drop((classic.run)(&setup)),
            Err(error) => assert!(
                !classic.has_traitors && options[0].0 == "traitors",
                "{}: {error}",
                classic.name
            ),
        }
    }
}

#[test]
fn stopped_runs_decide_nothing() {
    let classic = find("oral-messages").expect("a classic");
    let setup = Setup::new(classic, 1, false, &[]).expect("no options");
    for must_fail in [false, true] {
        let effort = Effort { seeds: 200, jobs: 2, keeps_faults: false, must_fail };
        let report = examine(&setup, effort, &|| true);
        assert_eq!((report.verdict, report.interrupted), (Verdict::Interrupted, true));
        assert_eq!((report.seeds.runs, report.costs.len()), (0, 0));
    }
}

#[test]
fn each_kind_of_fault_but_a_crash_breaks_floodset() {
    let classic = find("fault-models").expect("a classic");
    let effort = Effort { seeds: 200, jobs: 1, keeps_faults: true, must_fail: false };
    let verdict = |option| {
        examine(&Setup::new(classic, 1, false, &[option]).expect("an option"), effort, &|| false)
            .verdict
    };
    assert_eq!(verdict(("crash", "p0@mid-broadcast")), Verdict::Holds);
    for option in [("omit", "p0"), ("pause", "p0@0ms+40ms"), ("traitors", "p0")] {
        assert_eq!(verdict(option), Verdict::FailsAsItMay, "{option:?}");
    }
}

#[test]
fn a_diagram_has_a_row_for_each_arrival_and_each_line_of_the_story() {
    let options = [("nodes", "2"), ("delay", "10ms"), ("crash", "coordinator@after-votes+500ms")];
    let outcome = Setup::new(find("two-phase-commit").expect("a classic"), 1, false, &options)
        .expect("options")
        .show();
    let expected = "
           coordinator
           │   p1
  10.0 ms  ├──▶│   prepare
           │   ●   p1 is prepared, and holds its locks
  20.0 ms  │◀──┤   yes
           ●   │   coordinator has all votes
           ✕   │   coordinator crashes
 520.0 ms  ●   │   coordinator returns
           ●   │   coordinator finds no decision on its disk
           ●   │   coordinator aborts
 530.0 ms  ├──▶│   decision(abort)
           │   ●   p1 aborts";
    assert_eq!(outcome.diagram.text(80), expected[1..]);
}

#[test]
fn wrong_options_say_what_is_expected() {
    for (option, expected) in [
        (
            ("crash", "boss"),
            "`--crash boss`: expected nodes among coordinator, p1 … p3, separated by commas",
        ),
        (
            ("crash", "p1@noon"),
            "or one of the moments after-votes, after-first-decision, after-preparing",
        ),
        (("nodes", "1"), "expected 2 to 100 nodes for two-phase-commit"),
        (("loss", "3"), "expected a share such as 0.1 or 10%"),
        (("delay", "9ms..2ms"), "a range such as 5ms..80ms"),
        (("set", "m=1"), "a parameter of two-phase-commit, which has votes"),
        (("traitors", "1"), "a classic with Byzantine nodes: oral-messages, "),
    ] {
        let error = Setup::new(find("two-phase-commit").expect("a classic"), 1, false, &[option])
            .expect_err(expected);
        assert!(error.to_string().contains(expected), "{error}");
    }
}

/// The report of a classic with these options, over so many seeds.
fn report(name: &str, options: &str, seeds: u64) -> Report {
    let classic = find(name).expect("a classic");
    let setup = Setup::new(classic, 1, false, &setup::split(options)).expect(options);
    examine(&setup, Effort { seeds, jobs: 1, keeps_faults: false, must_fail: false }, &|| false)
}
