use serde_json::{Value, json};
use synod_machine::Bytes;

use super::*;

const ITEM: &str = "0101010101010101";

fn sightings(records: &[(f64, &str, Value)]) -> Sightings {
    let mut sightings = Sightings::of(Bytes([1; 8]));
    for (time_ms, node, record) in records {
        let mut record = record.clone();
        record["time_ms"] = json!(time_ms);
        record["node"] = json!(node);
        sightings.add(serde_json::from_str(&record.to_string()).expect("an observation"));
    }
    sightings
}

fn send(to: &[&str]) -> Value {
    json!({ "event": "send", "to": to, "kind": "batch", "carries": { "items": [ITEM] } })
}

fn receive(from: &str, list: &str) -> Value {
    json!({ "event": "receive", "from": from, "kind": "batch", "bytes": 1, "carries": { list: [ITEM] } })
}

#[test]
fn the_first_message_names_the_parent_and_only_later_whole_copies_are_duplicates() {
    // The streams of different nodes are read in any order.
    let sightings = sightings(&[
        (120.0, "c", receive("b", "items")),
        (125.0, "c", receive("a", "items")),
        (900.0, "c", receive("b", "included")),
        (100.0, "a", send(&["b", "c"])),
        (100.1, "a", json!({ "event": "payment", "id": ITEM, "submitted": true })),
        (110.0, "b", receive("a", "items")),
        (111.0, "b", send(&["c", "d"])),
        (130.0, "e", receive("stranger", "included")),
        (140.0, "f", json!({ "event": "payment", "id": ITEM, "submitted": false })),
    ]);
    let spread = sightings.spread(&str::to_uppercase);
    let rows = spread.arrivals.iter().map(|it| (&*it.node, it.at_ms, it.hops, it.duplicates));
    let expected = [
        ("A", 0.0, Some(0), 0),
        ("B", 10.0, Some(1), 0),
        ("C", 20.0, Some(2), 1),
        ("E", 30.0, None, 0),
        ("F", 40.0, None, 0),
    ];
    assert_eq!(Vec::from_iter(rows), expected);
    assert_eq!(spread.arrivals[0].source, Source::Origin);
    assert_eq!(spread.arrivals[4].source, Source::Unknown);
    assert!(!spread.hides_duplicates);
    assert!(!sightings.is_under_way(&["b".to_owned(), "c".to_owned()].into()));
    assert!(sightings.is_under_way(&["d".to_owned()].into()));
}

#[test]
fn gossipsub_hides_duplicates_and_a_conflict_marks_its_node() {
    let conflict = json!({ "event": "conflict", "kept": "0202020202020202", "seen": ITEM });
    let records = [(0.0, "a", send(&[])), (5.0, "b", receive("a", "items")), (6.0, "b", conflict)];
    let spread = sightings(&records).spread(&str::to_owned);
    assert!(spread.hides_duplicates);
    assert_eq!(Vec::from_iter(spread.arrivals.iter().map(|it| it.is_refused)), [false, true]);
}
