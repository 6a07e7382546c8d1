//! Traces of made-up observations, with lost and unrelated messages, which are rare in a real run.

use synod_dht::OverlayKind;

use synod_dht::chord;
use synod_dht::content_routing::Message;
use synod_dht::search::flood;
use synod_peer::detail::Detail;
use synod_peer::observation::Observed;

use super::hops::Outcome;
use super::*;

/// A sender, a receiver, the times of sending and of the arrival, and a message.
type Line = (&'static str, &'static str, f64, Option<f64>, Message);

fn song() -> Question {
    Question::words("song").expect("a word")
}

/// The hops of a search by the node `a`. Each arrival is reported before its sending.
fn hops_of(mode: OverlayKind, script: Vec<Line>) -> Vec<Hop> {
    let directory = Directory::default();
    let mut log = Log::new(mode, "a".to_owned(), search_key(&song()));
    for (from, to, sent_ms, arrived_ms, message) in script {
        let message = synod_peer::Message::Discovery(message.into());
        if let Some(time_ms) = arrived_ms {
            let what = Detail::received(from.to_owned(), &message, 1).with_search(&message);
            log.add(&directory, Observed { time_ms, node: to.to_owned(), what });
        }
        let what = Detail::sent(vec![to.to_owned()], &message).with_search(&message);
        log.add(&directory, Observed { time_ms: sent_ms, node: from.to_owned(), what });
    }
    hops::explain(mode, &directory, &log.messages())
}

#[test]
fn the_copy_that_arrives_first_sets_the_wave_and_later_ones_are_duplicates() {
    let query =
        |id| Message::Flood(flood::Message::Query { id, ttl: 7, hops: 0, question: song() });
    let script = vec![
        ("a", "b", 0.0, Some(1.0), query(1)),
        ("a", "c", 0.0, Some(9.0), query(1)),
        // Another node searches for the same word.
        ("d", "c", 1.0, Some(2.0), query(2)),
        ("b", "c", 2.0, Some(3.0), query(1)),
        ("c", "a", 4.0, Some(5.0), query(1)),
        ("c", "d", 4.0, None, query(1)),
    ];
    let hops = hops_of(OverlayKind::Flood, script);
    let got = Vec::from_iter(hops.iter().map(|it| (it.hop, it.to.as_str(), it.outcome.clone())));
    let expected = [
        (Some(1), "b", Outcome::Arrived),
        (Some(1), "c", Outcome::Duplicate),
        (Some(2), "c", Outcome::Arrived),
        (Some(3), "a", Outcome::Duplicate),
        (Some(3), "d", Outcome::Unseen),
    ];
    assert_eq!(got, expected);
}

#[test]
fn an_answer_to_maintenance_is_not_taken_for_that_of_the_search() {
    let key = search_key(&song());
    let step = |number, key| {
        Message::Chord(chord::Message::Step { number, key, count: 1, avoid: Vec::new() })
    };
    let helpless = |number| Message::Chord(chord::Message::Helpless { number });
    let script = vec![
        ("a", "b", 0.0, Some(1.0), step(1, Id::MAX)),
        ("a", "b", 1.0, Some(2.0), step(2, key)),
        ("b", "a", 2.0, Some(3.0), helpless(1)),
        ("a", "c", 5.0, Some(6.0), step(3, key)),
        ("c", "a", 7.0, Some(8.0), helpless(3)),
    ];
    let hops = hops_of(OverlayKind::Chord, script);
    let got = Vec::from_iter(hops.into_iter().map(|it| (it.at_ms, it.took_ms, it.outcome)));
    let no_way = Outcome::Answered { nodes: Vec::new(), results: 0 };
    assert_eq!(got, [(0.0, None, Outcome::Unanswered), (4.0, Some(3.0), no_way)]);
}
