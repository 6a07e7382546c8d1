//! `synod classic`: every claim holds over a thousand seeds, and fails in the case that is meant to
//! break it.

use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use crate::support::{json, program};

fn classic(folder: &Path, line: &str) -> Output {
    let mut command = Command::new(program());
    command
        .arg("classic")
        .args(line.split_whitespace())
        .current_dir(folder)
        .output()
        .expect("the program runs")
}

fn value(line: &str) -> Value {
    json(&[line], &classic(Path::new("."), &format!("{line} --json")))
}

fn all(line: &str) -> Vec<Value> {
    // The other tests need a core, too.
    let reports =
        value(&format!("{line} --jobs 1"))["classics"].as_array().cloned().expect("a list");
    assert_eq!(reports.len(), synod_classics::all().count());
    reports
}

/// Checks that every claim holds over the seeds, and returns the largest number of seeds that did
/// not put a claim to the test.
fn assert_claims_hold(options: &str, seeds: u64) -> u64 {
    let idle_seeds = all(options).into_iter().map(|report| {
        assert_eq!(report["verdict"], "holds", "{report}");
        assert_eq!(report["seeds"]["runs"], seeds, "{report}");
        report["seeds"]["idle"].as_u64().unwrap_or_default()
    });
    idle_seeds.max().expect("there are classics")
}

#[test]
fn every_claim_holds_over_some_seeds() {
    assert_claims_hold("--all --seeds 8", 8);
}

#[test]
fn every_claim_holds_over_a_thousand_seeds_of_which_many_put_it_to_the_test() {
    let idle_max = assert_claims_hold("--all", 1_000);
    assert!(idle_max < 700, "{idle_max} seeds did not put a claim to the test");
}

#[test]
fn every_broken_case_fails_and_its_options_repeat_that() {
    for report in all("--all --break --seeds 300") {
        assert_eq!(report["verdict"], "fails as it must", "{report}");
        let [name, options] =
            ["name", "options"].map(|field| report[field].as_str().expect("a text"));
        let again = value(&format!("{name} {options} --seeds 0"));
        assert_eq!(
            (&again["seen"], &again["verdict"]),
            (&report["seen"], &"fails, as it may".into()),
            "{name}"
        );
    }
}

#[test]
fn a_run_tells_its_story_within_80_columns_and_draws_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let output = classic(
        folder.path(),
        "two-phase-commit --crash coordinator@after-votes --svg run.svg --record run.jsonl",
    );
    let text = String::from_utf8_lossy(&output.stdout);
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        words.contains("prepared, locks held, blocked for 30 s until the coordinator returned"),
        "{text}"
    );
    assert!(
        text.lines().all(|line| line.chars().count() <= 80 || line.contains("synod classic")),
        "{text}"
    );
    let read = |name| std::fs::read_to_string(folder.path().join(name)).expect(name);
    assert!(read("run.svg").contains(">coordinator crashes</text>"));
    synod_view::recording::read(&read("run.jsonl")).expect("a recording");
}

#[test]
fn clocks_stamp_the_runs_of_scenarios_and_of_other_classics() {
    for line in [
        "lamport-clocks --of paxos",
        "vector-clocks --of pow-small",
        "matrix-clocks --of raft-election",
    ] {
        let report = value(line);
        assert!(
            report["verdict"] == "holds"
                && report["steps"].as_array().is_some_and(|steps| steps.len() > 20),
            "{report}"
        );
    }
}

#[test]
fn a_history_from_a_file_is_checked_and_a_wrong_one_is_refused() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let check = |text: &str| {
        std::fs::write(folder.path().join("history.csv"), text).expect("a writable folder");
        classic(folder.path(), "--check history.csv --json")
    };
    let answers = json(&[], &check("a,write,x,1,0,1\nb,read,x,,2,3\n"));
    assert_eq!(
        (&answers["linearizable"]["answer"], &answers["sequentially_consistent"]["answer"]),
        (&"no".into(), &"yes".into())
    );
    let refused = check("a,write,x,1,0,1\nb,swap,x,,2,3\n");
    assert_eq!(refused.status.code(), Some(3));
    assert!(
        String::from_utf8_lossy(&refused.stdout)
            .contains("history.csv: line 2: the operation is `swap`")
    );
}

#[test]
fn wrong_command_lines_are_refused() {
    for (line, expected) in [
        ("raft", "similar are raft-election"),
        ("paxos --crash p9", "expected nodes among alice, bob, p2 … p4"),
        ("paxos --of flp", "--of goes with lamport-clocks"),
        ("paxos --plot x.svg", "--plot needs a protocol with a claim about cost"),
        ("--all --nodes 5", "go with the name of one protocol"),
    ] {
        let output = classic(Path::new("."), line);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && errors.contains(expected), "{line}: {errors}");
    }
}

#[test]
fn the_manual_has_the_claim_and_a_picture_of_each() {
    let words: Vec<&str> = include_str!("../../docs/classics.md").split_whitespace().collect();
    let manual = words.join(" ");
    for classic in synod_classics::all() {
        let picture = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join(format!("../docs/classics/{}.svg", classic.name));
        assert!(
            manual.contains(classic.claim) && picture.is_file(),
            "run scripts/classics-doc for {}",
            classic.name
        );
    }
}
