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

/// Checks that a claim holds, and returns the number of seeds that did not put it to the test.
fn assert_holds(report: &Value, seeds: u64) -> u64 {
    assert_eq!(report["verdict"], "holds", "{report}");
    assert_eq!(report["seeds"]["runs"], seeds, "{report}");
    report["seeds"]["idle"].as_u64().unwrap_or_default()
}

#[test]
fn a_claim_is_checked_with_its_costs() {
    let report = value("ricart-agrawala --seeds 8 --jobs 1");
    assert_holds(&report, 8);
    assert!(report["costs"][0].is_object(), "{report}");
}

#[test]
fn every_claim_holds_over_a_thousand_seeds_of_which_many_put_it_to_the_test() {
    for report in all("--all") {
        assert!(assert_holds(&report, 1_000) < 700, "too few seeds put it to the test: {report}");
    }
}

#[test]
fn some_broken_cases_fail_and_their_options_repeat_that() {
    for name in ["chang-roberts", "oral-messages", "paxos", "quorums", "two-phase-commit"] {
        assert_fails_again(&value(&format!("{name} --break --seeds 300 --jobs 1")));
    }
}

#[test]
fn every_broken_case_fails_and_its_options_repeat_that() {
    all("--all --break --seeds 300").iter().for_each(assert_fails_again);
}

#[test]
fn a_broken_case_names_its_cure_and_holds_with_it() {
    let run = |line: &str| {
        let output = classic(Path::new("."), &format!("{line} --seeds 5"));
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (code, text) = run("lease-election --break");
    assert!(code == Some(0) && text.contains("--break --set fencing=on (the cure)"), "{text}");
    let (code, text) = run("lease-election --break --set fencing=on");
    assert!(code == Some(0) && text.contains("Verdict  holds; your options cure"), "{text}");
    assert!(text.contains("Assumes  any delays") && !text.contains("does not cover"), "{text}");
    // None of these seeds fails, and the user has changed nothing.
    let (code, text) = run("raft-election --break --seed 2");
    assert!(code == Some(5) && text.contains("Verdict  DOES NOT FAIL"), "{text}");
}

#[test]
fn parameters_that_fail_are_drawn_with_a_seed_that_fails_unless_one_is_asked_for() {
    let line = "aurora --set w=3 --set r=3 --seeds 20";
    let report = value(line);
    assert_eq!(report["options"], report["safety"]["first_failure"][0]);
    assert_eq!(report["seen"], report["safety"]["first_failure"][1]);
    let asked = value(&format!("{line} --seed 1"));
    assert_eq!(asked["verdict"], "fails, as it may");
    assert!(asked["options"].as_str().is_some_and(|it| it.starts_with("--seed 1 ")), "{asked}");
}

fn assert_fails_again(report: &Value) {
    assert_eq!(report["verdict"], "fails as it must", "{report}");
    let [name, options] = ["name", "options"].map(|field| report[field].as_str().expect("a text"));
    let again = value(&format!("{name} {options} --seeds 0"));
    let expected = (&report["seen"], &"fails, as it may".into());
    assert_eq!((&again["seen"], &again["verdict"]), expected, "{name}");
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
        classic(folder.path(), "--history history.csv --json")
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
fn the_help_has_the_ring_of_the_manual() {
    let help = classic(Path::new("."), "--help").stdout;
    let example = "chord --set ids=0,1,3 --set bits=3 --set lookups=3:1";
    assert!(String::from_utf8_lossy(&help).contains(example));
}

#[test]
fn the_examples_of_the_manual_run_and_their_options_repeat_them() {
    for (line, expected) in [
        ("chang-roberts --set order=3,7,1,9", "all follow the number 9, after 8 messages"),
        ("paxos --set values=x,y", "x is chosen in ballot 1"),
        ("two-phase-commit --set votes=yes,no,yes", "everybody aborts"),
        (
            "oral-messages --nodes 3 --set order=attack --set lies=p2:p1:retreat",
            "loyal p1 obeys retreat",
        ),
        (
            "vector-clocks --set events=p1:a,b,p2:c,d --set messages=b:c --set cut=a,c",
            "the cut is inconsistent",
        ),
        ("ricart-agrawala --set wants=p2:0,p0:5", "2 nodes got in"),
        (
            "snapshot --set balances=500,200 --set steps=p0:snapshot,p1:p0:20",
            "680 in banks and 20 under way",
        ),
        ("quorums --set operations=alice:write:x:1,bob:read:x", "none of 1 read is stale"),
        ("fault-models --set values=3,1,4", "all correct nodes decide 1"),
        ("consistent-hashing --set servers=60,10,80 --set keys=5,42,77", "1 of 3 keys move"),
        ("chord --set ids=0,1,3 --set bits=3 --set lookups=3:1", "n3 finds key 1 at n1, in 1 hop"),
        ("collectives --set values=3,1,4,1", "the all-reduce ends with 9, after 2 rounds"),
        (
            "concurrency-control --set method=none \
             --set operations=alice:r:x,bob:w:x,bob:c,alice:w:x",
            "no serial order fits",
        ),
        (
            "spanner --set clocks=150,-80 --set operations=write:p2:p3,read:p3,read-at:450:p2",
            "t2 sees the write of t1 at p3; t3 sees nothing at p2",
        ),
        ("prisoners --nodes 4 --set visits=p2,counter,p3,counter", "speaks on day 4"),
        (
            "paxos --arrivals bob:p2:accept,bob:p3:accept,\
             alice:p2:accept,alice:p3:accept,alice:p4:accept",
            "banana is chosen",
        ),
    ] {
        assert!(include_str!("../../docs/classics.md").contains(line), "the manual lacks {line}");
        let report = value(&format!("{line} --seeds 5"));
        let [name, options, seen] =
            ["name", "options", "seen"].map(|field| report[field].as_str().expect("a text"));
        assert!(seen.contains(expected), "{line}: {seen}");
        assert_eq!(
            value(&format!("{name} {options} --seeds 0"))["steps"],
            report["steps"],
            "{line}"
        );
    }
}

#[test]
fn an_example_is_read_from_a_file_and_a_mistake_gets_its_line() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let run = |text: &str| {
        std::fs::write(folder.path().join("slide.txt"), text).expect("a writable folder");
        classic(folder.path(), "lamport-clocks --example slide.txt --json")
    };
    let events = "\u{feff}events = P1: a b\r\nevents = P2: c d\r\n";
    let report = json(&[], &run(&format!("{events}messages = b -> c\r\n")));
    assert_eq!(report["steps"][3]["text"], "has d at 4");
    let refused = run(&format!("{events}messages = b -> z\r\n"));
    assert_eq!(refused.status.code(), Some(3));
    let text = String::from_utf8_lossy(&refused.stdout);
    assert!(
        text.contains("slide.txt: line 3: ") && text.contains("`z` among the `events`"),
        "{text}"
    );
}

#[test]
fn a_history_from_a_slide_is_checked_and_drawn() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let history = "P1: W(x)a\nP2: R(x)a W(x)<b>\nP3: R(x)<b> R(x)a\n";
    std::fs::write(folder.path().join("slide.txt"), history).expect("a writable folder");
    let answers = json(&[], &classic(folder.path(), "--history slide.txt --svg slide.svg --json"));
    assert_eq!(answers["causally_consistent"]["answer"], "no");
    let picture = std::fs::read_to_string(folder.path().join("slide.svg")).expect("a picture");
    assert!(picture.contains(">P3 reads x = &lt;b&gt;</text>"), "{picture}");
}

#[test]
fn paxos_stays_safe_with_crashes_for_good_and_only_stops() {
    let line = "paxos --crash p2,p3+forever --seeds 5";
    let report = value(line);
    assert_eq!(report["excluded"], Value::Null);
    assert_eq!(report["safety"]["verdict"], "holds");
    assert_eq!(report["progress"]["verdict"], "fails");
    assert_eq!(report["progress"]["promised"], false);
    let text = String::from_utf8_lossy(&classic(Path::new("."), line).stdout).into_owned();
    assert!(text.contains("Verdict  holds; it stays safe, and only stops"), "{text}");
}

#[test]
fn wrong_command_lines_are_refused() {
    for (line, expected) in [
        ("raft", "similar are raft-election"),
        ("paxos --crash p9", "expected nodes among alice, bob, p2 … p5"),
        ("raft", "`synod up --consensus raft` runs it"),
        ("kademlia", "`synod compare search --only mode=kademlia-lab` in the simulator"),
        ("pbft", "`synod up --consensus pbft` runs it"),
        ("gossip", "`synod compare gossip`"),
        ("Gnutella", "`synod up --search flood`"),
        ("quorums --set r=9", "expected at most the N = 3 replicas"),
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
            "run scripts/support/classics-doc for {}",
            classic.name
        );
    }
}
