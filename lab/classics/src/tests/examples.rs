//! Examples of a user's own. `tests/system/classics.rs` runs those of the manual.

use super::report;
use crate::setup::split;
use crate::{Example, Setup, find};

#[test]
fn a_figure_gets_the_vectors_of_the_book() {
    // Coulouris, Dollimore and Kindberg, "Distributed Systems", the figure on vector timestamps.
    let options = "--set events=p3:e,f,p2:c,d,p1:a,b --set messages=b->c,d->f --set cut=b,e";
    let report = report("vector-clocks", options, 10);
    let expected = "
           p3  p2  p1
        1  ●   │   │   p3 has e at (1,0,0)
        2  │   │   ●   p1 has a at (0,0,1)
        3  │   │   ●   p1 has b at (0,0,2)
        4  │   │◀──┤   p2 has c at (0,1,2), receiving from b
        5  │   ●   │   p2 has d at (0,2,2)
        6  │◀──┤   │   p3 has f at (2,2,2), receiving from d";
    assert_eq!(report.diagram.text(80).replace("; the cut follows", ""), expected[1..]);
    assert!(
        report.seen.ends_with("the cut is consistent, with b → c under way"),
        "{}",
        report.seen
    );
    assert_eq!(report.seeds.runs, 0);
}

#[test]
fn messages_arrive_in_the_order_that_is_asked_for() {
    let arrivals = |order: &str| {
        let options = format!("--set order=3,2,1 --delay 10ms --arrivals {order}");
        let diagram = report("chang-roberts", &options, 0).diagram;
        let messages = diagram.steps.iter().filter(|step| step.sender().is_some()).take(4);
        messages
            .map(|it| format!("{} {} at {:?}", it.time_ms, it.text, it.node))
            .collect::<Vec<_>>()
    };
    // The 1 waits at p0 until the 3 has made its second hop.
    assert_eq!(
        arrivals("p0:p1,p1:p2,p1:p2,p2:p0"),
        [
            "10 candidate(3) at Some(1)",
            "10 candidate(2) at Some(2)",
            "20 candidate(3) at Some(2)",
            "20 candidate(1) at Some(0)"
        ]
    );
    let overtaking =
        report("lamport-mutex", "--set wants=p0 --arrivals p0:p1:release,p0:p1:request", 0);
    assert!(overtaking.seen.contains("p0:p1:release does not come"), "{}", overtaking.seen);
}

#[test]
fn a_traitor_cannot_tell_a_lie_that_needs_a_loyal_signature() {
    let seen = |lies: &str| {
        report("signed-messages", &format!("--nodes 3 --set order=attack --set lies={lies}"), 0)
            .seen
    };
    assert!(seen("p2:p1:retreat").starts_with("all loyal lieutenants attack"));
    assert!(seen("commander:p1:retreat").starts_with("all loyal lieutenants retreat"));
}

#[test]
fn a_tie_among_three_generals_is_no_majority() {
    let story = story("oral-messages", "--nodes 3 --set order=attack --set lies=p2:p1:retreat");
    assert!(story.contains(&"p1 has a tie, 1 to 1, and obeys the default, retreat".to_owned()));
}

#[test]
fn chord_has_the_fingers_and_the_lookup_of_its_paper() {
    let story = story("chord", "");
    assert_eq!(story[1], "n8 has the fingers 9→n14 10→n14 12→n14 16→n21 24→n32 40→n42");
    let lookup = [
        "n8 looks up key 54",
        "find(key 54)",
        "closest-preceding(n51)",
        "find(key 54)",
        "successor(n56)",
        "ping",
        "pong",
        "n8 finds key 54 at n56",
    ];
    assert_eq!(story[10..], lookup);
}

#[test]
fn chord_shows_why_a_lookup_asks_again() {
    let story = story("chord", "--crash n56@7500ms");
    let again = story.iter().position(|line| line == "find(key 54, without n56)");
    assert!(story[again.expect("a second question") - 1].starts_with("ping"), "{story:?}");
}

#[test]
fn the_story_of_a_snapshot_tells_what_each_node_records() {
    let story = story("stable-properties", "");
    for line in [
        "monitor begins a snapshot, and sends markers",
        "p1 gets a marker, and records that it waits for p3",
    ] {
        assert!(story.contains(&line.to_owned()), "{story:?}");
    }
}

#[test]
fn spanner_counts_the_pairs_that_are_out_of_order_without_the_commit_wait() {
    let stamp = |line: &String| line.split_once(" with ")?.1.parse::<f64>().ok();
    let stamps: Vec<f64> =
        story("spanner", "--set commit-wait=off").iter().filter_map(stamp).collect();
    let earlier_after =
        |first: usize| stamps[first..].iter().filter(|it| **it < stamps[first]).count();
    assert_eq!((0..stamps.len()).map(earlier_after).sum::<usize>(), 3);
    assert!(report("spanner", "", 0).seen.contains("; 3 pairs would not"));
}

#[test]
fn snapshot_isolation_prevents_a_lost_update_but_not_write_skew() {
    let seen = |options: &str| report("concurrency-control", options, 0).seen;
    let update = "--set operations=alice:read:x,bob:read:x,alice:write:x,bob:write:x";
    assert_eq!(
        seen(&format!("{update} --set method=none")),
        "a cycle: bob reads x without alice's write, and alice reads x without bob's write, so no \
         serial order fits"
    );
    assert!(seen(&format!("{update} --set method=snapshot")).ends_with("0 waits and 1 abort"));
    assert!(seen("--set method=snapshot").starts_with("write skew: "));
}

#[test]
fn without_the_commit_wait_a_read_misses_an_earlier_commit() {
    let operations = "--set operations=write:p2:p3,read:p3:p2";
    let sees = |wait: &str, version: &str| {
        let story = story("spanner", &format!("{operations} --set commit-wait={wait}"));
        story.iter().filter(|line| line.ends_with(&format!("t2 sees {version}"))).count()
    };
    assert_eq!([sees("on", "the write of t1"), sees("off", "nothing")], [2, 2]);
}

/// The captions of the run with these options, as the command draws it.
fn story(name: &str, options: &str) -> Vec<String> {
    let diagram = report(name, options, 0).diagram.shortened(100);
    diagram.steps.iter().map(|step| diagram.caption(step)).collect()
}

#[test]
fn parameters_that_contradict_the_size_or_each_other_are_refused() {
    for (name, options, expected) in [
        ("quorums", "--set r=9", "`--set r=9`: expected at most the N = 3 replicas"),
        ("read-repair", "--nodes 5 --set w=3", "at most the N = 2 replicas"),
        ("signed-messages", "--set m=3", "at most 2, because there must be m + 2 generals"),
        ("paxos", "--set learners=4", "at most 3"),
        ("paxos", "--set values=a,b,c", "two values"),
        ("paxos", "--arrivals alice:p9", "`alice:p9` is wrong; expected nodes among"),
        ("chang-roberts", "--nodes 5 --set order=3,7", "a list for the 5 nodes"),
        ("chang-roberts", "--set order=3,7,3", "`3` is wrong; expected another number"),
        ("chang-roberts", "--set order=raising", "expected random, rising, falling, or"),
        ("chang-roberts", "--set order=", "a list of 1 to 256 items"),
        ("chang-roberts", &format!("--set order={}", "1,".repeat(257)), "a list of 1 to 256 items"),
        ("chang-roberts", "--set order=1,$x", "`$x` is wrong; expected items of up to 48"),
        ("chord", "--set ids=1,5,1", "`1` is wrong; expected another id"),
        ("chord", "--set ids=1,8 --set bits=3", "expected a whole number from 0 to 7"),
        ("chord", "--nodes 9 --set bits=3", "more bits for these 9 nodes"),
        ("chord", "--set lookups=8:64", "from 0 to 63 as the key, or more `bits`"),
        ("chord", "--set lookups=9:5", "expected nodes among n1 … n56"),
        ("causal-logging", "--set route=p1,p1", "none twice in a row"),
        ("concurrency-control", "--set operations=bob:c,bob:r:x", "nothing of bob after"),
        ("spanner", "--set clocks=1,2 --set error=3", "either `clocks` or `error`"),
        ("spanner", "--set operations=write:alice", "one or two of the leaders p2 to p3"),
        ("fault-models", "--set values=1,2", "a list for 3 to 100 nodes, not 2"),
        ("two-phase-commit", "--set votes=yes,maybe", "`maybe` is wrong; expected yes or no"),
        ("oral-messages", "--set lies=p3:commander:attack", "another lieutenant"),
        ("central-mutex", "--set wants=coordinator:0", "another node than the coordinator"),
        ("token-ring", "--set idle=5 --set wants=p1", "either `idle` or `wants`"),
        ("snapshot", "--set steps=p0:p1:5", "a step such as p0:snapshot"),
        ("craq", "--set operations=alice:w:x:1,bob:w:x:1", "another value for each write"),
        ("consistent-hashing", "--set servers=1,2,3", "also a list of `keys`"),
        ("vector-clocks", "--set cut=a", "`a` among the `events`"),
        ("vector-clocks", "--set events=p:a,q:b --loss 5%", "no faults"),
        ("vector-clocks", "--set events=p:a,b,q:c,d --set messages=b:c,d:a", "`d:a` is wrong"),
    ] {
        let setup = Setup::new(find(name).expect("a classic"), 1, false, &split(options));
        let error = setup.expect_err(options).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_file_gives_the_run_of_its_options_and_a_mistake_gets_its_line() {
    let classic = find("chang-roberts").expect("a classic");
    let options = |text: &str, further| {
        let example = Example::parse(classic, text);
        let setup = example.and_then(|it| it.setup(it.seed.unwrap_or(1), false, further));
        setup.map_or_else(|error| error.to_string(), |setup| setup.options())
    };
    let text = "# Slide 12\r\nOrder = 3, 7  \r\n\r\norder: 1 9\r\n\
                --seed 4\ncrash = p1@5ms # early\ncrash p2@9ms\n";
    let crashes = "--crash p1@5ms+forever --crash p2@9ms+forever";
    assert_eq!(options(text, &[]), format!("--seed 4 --nodes 4 --set order=3,7,1,9 {crashes}"));
    assert_eq!(
        options(text, &[("set", "order=1,2,3")]),
        format!("--seed 4 --nodes 3 --set order=1,2,3 {crashes}")
    );
    for (text, expected) in [
        ("# nothing", "line 1: the file is empty"),
        (
            "order = 1 2\nring = 3",
            "line 2: unknown name `ring`; expected NAME = VALUE with one of order",
        ),
        ("order = 1 2\n\norder = x 4\norder = 5", "line 3: `order = x 4`: `x` is wrong; expected"),
        ("order = 1 2\norder = 2", "line 2: `order = 2`: `2` is wrong; expected another number"),
        ("crash = p1\ncrash = p9\ncrash = p2", "line 2: `crash = p9`: expected nodes among"),
        ("loss = 1%\nloss = 2%", "line 2: line 1 has `loss`, too"),
        ("reorder = no", "line 1: expected reorder alone"),
        ("order", "line 1: expected order = VALUE"),
    ] {
        assert!(options(text, &[]).starts_with(expected), "{}", options(text, &[]));
    }
}
