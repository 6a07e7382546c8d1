//! Claims fail just beyond their bounds, and broken cases hold with their cures.

use super::report;
use crate::setup::split;
use crate::{Effort, PartVerdict, Report, SEEDS, Setup, Verdict, all, examine, find};

/// For each bound: the options just within it, and those just beyond it.
const BOUNDS: &[(&str, &str, &str)] = &[
    ("active-replication", "--nodes 9 --byzantine 2", "--nodes 8 --byzantine 2"),
    ("aurora", "--set w=4 --set r=3", "--set w=3 --set r=3"),
    ("aurora", "--set w=4 --set r=3", "--set w=4 --set r=2"),
    ("aurora", "--set w=4 --set r=3", "--set w=2 --set r=4"),
    (
        "causal-logging",
        "--set route=random --set f=2 --crash p0,p1@40ms+9ms",
        "--set route=random --set f=1 --crash p0,p1@40ms+9ms",
    ),
    (
        "causal-logging",
        "--nodes 5 --set route=p4,p0,p1,p2,p3 --set f=3 --crash p0,p1,p2@70ms+9ms",
        "--nodes 5 --set route=p4,p0,p1,p2,p3 --set f=2 --crash p0,p1,p2@70ms+9ms",
    ),
    (
        "chord",
        "--set successors=4 --set lookups=8:30 --crash n14,n21,n32@8s",
        "--set successors=3 --set lookups=8:30 --crash n14,n21,n32@8s",
    ),
    ("erasure-coding", "--crash p1,p2@50ms", "--crash p1,p2,p3@50ms"),
    (
        "fault-models",
        "--set values=5,6,1,7 --crash p2@mid-broadcast",
        "--set values=5,6,1,7 --crash p2@mid-broadcast --crash p0@25.5ms",
    ),
    // Heartbeats arrive up to 118 ms apart.
    ("heartbeat", "--set timeout=119", "--set timeout=117"),
    // A pause takes up to 1 s. With a margin between these, only extreme delays fail.
    ("lease-election", "--set margin=1250", "--set margin=900"),
    // Bob's command overwrites Alice's only if he begins less than 63 ms after her.
    ("naive-tickets", "--set lag=110", "--set lag=58"),
    ("naive-vote", "--set deadline=21", "--set deadline=19"),
    ("oral-messages", "--nodes 4", "--nodes 3"),
    ("oral-messages", "--nodes 7 --byzantine 2", "--nodes 6 --byzantine 2"),
    ("quorums", "--set r=2 --set w=2", "--set r=1 --set w=2"),
    ("quorums", "--set r=2 --set w=2", "--set r=2 --set w=1"),
    ("quorums", "--nodes 9 --set r=3 --set w=4", "--nodes 9 --set r=3 --set w=3"),
    ("read-repair", "--nodes 9 --set r=3 --set w=4", "--nodes 9 --set r=3 --set w=3"),
    ("signed-messages", "--set m=2", "--set m=1"),
    ("spanner", "--set error=200", "--set error=201"),
    ("spanner", "--set clocks=200,-200", "--set clocks=201,-201"),
    ("spanner", "--set clocks=-200,200", "--set clocks=-201,201"),
    ("spanner", "--set clocks=0,-200,0,0,200,0", "--set clocks=0,-201,0,0,201,0"),
];

#[test]
fn the_seeds_find_the_failure_just_beyond_each_bound() {
    for (name, within, beyond) in BOUNDS {
        let holding = report(name, within, 20);
        assert_eq!((holding.verdict, holding.excluded), (Verdict::Holds, None), "{name} {within}");
        // Most need far fewer than the usual seeds.
        let fails = |seeds| report(name, beyond, seeds).verdict == Verdict::FailsAsItMay;
        assert!(fails(20) || fails(SEEDS), "no seed fails: {name} {beyond}");
    }
}

#[test]
fn protocols_of_majorities_stop_when_half_of_their_nodes_have_crashed() {
    for (name, within, beyond) in [
        ("paxos", "p2", "p2,p3"),
        ("multi-paxos", "p2", "p1,p2"),
        ("raft-election", "p3,p4", "p2,p3,p4"),
    ] {
        let progress = |crashed| {
            let report = report(name, &format!("--crash {crashed}+forever"), 5);
            report.progress.expect("the claim has both parts").verdict
        };
        assert_eq!(
            [within, beyond].map(progress),
            [PartVerdict::Holds, PartVerdict::Fails],
            "{name}"
        );
    }
}

#[test]
fn every_classic_with_a_cure_holds_with_it() {
    for classic in all().filter(|classic| !classic.cure.is_empty()) {
        let report = broken(classic.name, classic.cure, 20);
        assert_eq!((report.verdict, report.cured), (Verdict::Holds, true), "{}", classic.name);
        // A later deadline outlasts this pause, but no deadline outlasts all.
        assert_eq!(report.excluded.is_some(), classic.name == "naive-vote", "{}", classic.name);
    }
}

#[test]
fn fencing_is_safe_with_any_pauses_delays_and_clocks() {
    for faults in ["", "--pause p1@after-check+20s", "--delay 1ms..2s --drift 50%"] {
        let options = format!("--set fencing=on --set term=1500 {faults}");
        let report = report("lease-election", &options, 200);
        assert_eq!((report.verdict, report.excluded), (Verdict::Holds, None), "{faults}");
    }
}

#[test]
fn a_change_is_a_cure_only_if_it_is_why_nothing_fails() {
    for (name, options, seeds, expected) in [
        // The lease outlasts the pause, so the leader never changes.
        (
            "lease-election",
            "--set term=4000 --pause p1@after-check+2s",
            5,
            (Verdict::NotTried, false),
        ),
        ("spanner", "--set clocks=-200,200", 5, (Verdict::FailsAsItMust, false)),
        ("causal-logging", "--crash p0,p1@70ms+forever", 5, (Verdict::FailsAsItMust, false)),
        ("causal-logging", "--set f=2 --crash p0,p1@70ms+forever", 5, (Verdict::Holds, true)),
        ("causal-logging", "--crash p0@1ms+forever", 5, (Verdict::NotTried, false)),
        ("lease-election", "--nodes 4", 5, (Verdict::FailsAsItMust, false)),
        // Its first seed does not fail, with or without the change.
        ("raft-election", "", 1, (Verdict::DoesNotFail, false)),
        ("raft-election", "--drift 1%", 1, (Verdict::DoesNotFail, false)),
    ] {
        let report = broken(name, options, seeds);
        assert_eq!((report.verdict, report.cured), expected, "{name} {options}");
    }
}

#[test]
fn polling_announces_each_stable_property_too_early() {
    for (property, expected) in [
        ("deadlock", "announces the deadlock"),
        ("lost-token", "announces the loss of the token"),
        ("termination", "announces termination"),
    ] {
        let report = broken("stable-properties", &format!("--set property={property}"), 200);
        assert_eq!(report.verdict, Verdict::FailsAsItMust, "{property}");
        assert!(report.seen.contains(expected), "{}", report.seen);
    }
}

/// The report of `--break` with these options.
fn broken(name: &str, options: &str, seeds: u64) -> Report {
    let classic = find(name).expect("a classic");
    let setup = Setup::new(classic, 1, true, &split(options)).expect(options);
    examine(&setup, Effort { seeds, jobs: 1, keeps_faults: true, must_fail: true }, &|| false)
}
