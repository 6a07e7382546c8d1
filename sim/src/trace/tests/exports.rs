//! Exports to ShiViz and Perfetto.

use std::collections::BTreeMap;

use serde_json::Value;

use super::*;

#[test]
fn a_shiviz_log_has_hosts_clocks_and_events() {
    let mut world =
        traced_world(setup(1, complete_graph(2), "delay = '50 ms'"), TraceFilter::default());
    command(&mut world, 0, &[Request::Send(1, Message { number: 1, hops: 1, size: 10 })]);
    advance(&mut world, SECOND);
    let log =
        shiviz_log(trace(&world), |peer| ["the \"miner\"", "seller"][peer.0 as usize].to_owned());
    let expected = r#"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)

the_"miner" {"the_\"miner\"":1}
0.000000000s start
seller {"seller":1}
0.000000000s start
seller {"seller":2}
0.050000000s the "miner" is up
the_"miner" {"the_\"miner\"":2}
0.050000000s seller is up
the_"miner" {"the_\"miner\"":3}
1.000000000s command command: [Send(1, Message { number: 1, hops: 1, size: 10 })]
the_"miner" {"the_\"miner\"":4}
1.000000000s send ping to 1 peer: Message { number: 1, hops: 1, size: 10 }
seller {"the_\"miner\"":4, "seller":3}
1.050000000s receive ping from the "miner": Message { number: 1, hops: 1, size: 10 }
seller {"the_\"miner\"":4, "seller":4}
1.050000000s send data to 1 peer: Message { number: 1, hops: 0, size: 10 }
the_"miner" {"the_\"miner\"":5, "seller":4}
1.100000000s receive data from seller: Message { number: 1, hops: 0, size: 10 }
"#;
    assert_eq!(log, expected);
}

#[test]
fn causes_are_followed_through_peers_that_are_not_traced() {
    let peers = vec![PeerId(0), PeerId(2)];
    let mut world = traced_world(
        setup(1, complete_graph(3), "delay = '50 ms'"),
        TraceFilter { peers, ..TraceFilter::default() },
    );
    command(&mut world, 0, &[Request::Send(1, message(1))]);
    advance(&mut world, 100 * MILLI);
    command(&mut world, 1, &[Request::Send(2, message(2))]);
    advance(&mut world, SECOND);
    let log = shiviz_log(trace(&world), |peer| format!("{peer:?}"));
    let last_lines_reversed: Vec<&str> = log.lines().rev().take(4).collect();
    let expected = [
        "1.150000000s receive data from p1: Message { number: 2, hops: 0, size: 100 }",
        r#"p2 {"p0":5, "p2":4}"#,
        "1.000000000s send data to 1 peer: Message { number: 1, hops: 0, size: 100 }",
        r#"p0 {"p0":5}"#,
    ];
    assert_eq!(last_lines_reversed, expected);
    assert!(!log.contains("\np1 "), "p1 must not have events of its own:\n{log}");
}

/// The events of the Chrome trace. The names of the nodes contain characters that JSON must escape.
fn events(world: &World<TestExperiment>) -> Vec<Value> {
    let mut bytes = Vec::new();
    chrome_trace(trace(world), |peer| format!("{peer:?} \"\\"), &mut bytes)
        .expect("writing to memory succeeds");
    let trace: Value = serde_json::from_slice(&bytes).expect("the trace is valid JSON");
    trace["traceEvents"].as_array().expect("`traceEvents` is a list").clone()
}

/// Converts microseconds of the export to whole nanoseconds.
fn nanos(micros: &Value) -> u64 {
    (micros.as_f64().expect("times are numbers") * 1_000.0).round() as u64
}

#[test]
fn a_chrome_trace_has_a_slice_for_each_event_and_an_arrow_for_each_message() {
    let mut world = pair();
    command(&mut world, 0, &[Request::Send(1, Message { number: 1, hops: 1, size: 10 })]);
    advance(&mut world, SECOND);
    let lines: Vec<String> = events(&world).iter().map(Value::to_string).collect();
    let expected = [
        r#"{"args":{"name":"world"},"name":"process_name","ph":"M","pid":1,"tid":0}"#,
        r#"{"args":{"name":"p0 \"\\"},"name":"thread_name","ph":"M","pid":1,"tid":2}"#,
        r#"{"args":{"sort_index":0},"name":"thread_sort_index","ph":"M","pid":1,"tid":2}"#,
        r#"{"args":{"name":"p1 \"\\"},"name":"thread_name","ph":"M","pid":1,"tid":3}"#,
        r#"{"args":{"sort_index":1},"name":"thread_sort_index","ph":"M","pid":1,"tid":3}"#,
        r#"{"args":{"lamport":1,"step":1},"cat":"life","dur":1.0,"name":"start","ph":"X","pid":1,"tid":2,"ts":0.0}"#,
    ];
    assert_eq!(lines[..6], expected);
    let text = r#""text":"Message { number: 1, hops: 1, size: 10 }""#;
    let received = [
        format!(
            r#"{{"args":{{"cause":6,"lamport":5,"step":7,{text}}},"cat":"message","dur":0.001,"name":"receive ping from p0 \"\\","ph":"X","pid":1,"tid":3,"ts":1050000.0}}"#
        ),
        r#"{"cat":"message","id":7,"name":"ping","ph":"s","pid":1,"tid":2,"ts":1000000.001}"#.to_owned(),
        r#"{"bp":"e","cat":"message","id":7,"name":"ping","ph":"f","pid":1,"tid":3,"ts":1050000.0}"#.to_owned(),
    ];
    assert_eq!(lines[11..14], received);
    // There are 5 lines of metadata, 9 events, and 2 arrows with two ends each.
    assert_eq!(lines.len(), 5 + 9 + 2 * 2);
}

#[test]
fn slices_of_a_peer_do_not_overlap_and_arrows_end_inside_slices() {
    let links = "delay = '0 s'\njitter = { kind = 'uniform', least = '0 s', most = '1 ms' }\nloss \
                 = 0.1\nduplicate = 0.1";
    for peers in [vec![], vec![PeerId(1), PeerId(2)]] {
        let mut world = traced_world(
            setup(3, complete_graph(5), links),
            TraceFilter { peers, ..TraceFilter::default() },
        );
        for peer in 0..5 {
            let requests: Vec<Request> = (0..30)
                .map(|number| {
                    Request::Send((peer + number) % 5, Message { number, hops: 5, size: 9 })
                })
                .collect();
            command(&mut world, peer, &requests);
        }
        advance(&mut world, SECOND);
        let events = events(&world);
        // The format calls the type of an event its phase: "X" is a slice, "s" the start of an
        // arrow, "f" its finish.
        let with_phase = |phase: &str| -> Vec<&Value> {
            events.iter().filter(|event| event["ph"] == phase).collect()
        };
        let mut slices: BTreeMap<u64, Vec<(u64, u64, bool)>> = BTreeMap::new();
        for slice in with_phase("X") {
            let begin = nanos(&slice["ts"]);
            let peer_slices =
                slices.entry(slice["tid"].as_u64().expect("thread ids are numbers")).or_default();
            peer_slices.push((begin, begin + nanos(&slice["dur"]), slice["cat"] == "message"));
        }
        for peer_slices in slices.values() {
            assert!(
                peer_slices.windows(2).all(|pair| pair[0].1 <= pair[1].0),
                "slices of a peer must not overlap"
            );
        }
        let ends = |phase| -> BTreeMap<u64, &Value> {
            with_phase(phase)
                .into_iter()
                .map(|end| (end["id"].as_u64().expect("arrow ids are numbers"), end))
                .collect()
        };
        let starts = ends("s");
        let finishes = ends("f");
        assert_eq!(starts.len(), with_phase("s").len(), "arrow ids must be unique");
        assert_eq!(finishes.len(), with_phase("f").len(), "arrow ids must be unique");
        assert!(starts.keys().eq(finishes.keys()), "each arrow must have two ends");
        assert!(starts.len() > 40, "expected more than 40 arrows, found {}", starts.len());
        for end in starts.values().chain(finishes.values()) {
            let thread = end["tid"].as_u64().expect("thread ids are numbers");
            let at = nanos(&end["ts"]);
            let slices_around = slices[&thread]
                .iter()
                .filter(|(begin, end, is_message)| *begin <= at && at < *end && *is_message);
            assert_eq!(
                slices_around.count(),
                1,
                "an arrow must end inside exactly one message slice: {end}"
            );
        }
    }
}
