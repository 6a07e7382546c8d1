//! Tests of one peer. Those of whole networks run in the simulator:
//! `scenario/tests/overlays/content_routing.rs`.

use alloc::{format, vec};

use synod_machine::{Bytes, Rng};

use super::*;
use crate::Identity;
use crate::content::hash_of;
use crate::overlay::{Id, QueryId};
use crate::search::Question;
use crate::testing::{assert_encodings, item, step};

const START: Time = Time::from_secs(100);

/// A peer with both DHTs.
fn params() -> Params {
    let contact = Contact { identity: Identity(Bytes([1; 32])), addresses: vec![] };
    let own = Node { id: contact.identity.id(), peer: PeerId(0) };
    let chord = Some(chord::Params::new(own, Rng::new(1, 0, "chord")));
    let kademlia = Some(kademlia::Params::new(own, Rng::new(1, 0, "kademlia")));
    let begin_after = Duration::from_secs(5);
    Params {
        begin_after,
        chord,
        contact,
        flood: None,
        index: None,
        kademlia,
        own,
        records: QUORUM,
        superpeer: None,
    }
}

#[test]
fn thousands_of_records_wait_until_the_peer_has_joined() {
    let mut routing = ContentRouting::restore(params(), core::iter::empty());
    routing.start(START, &mut Out::new());
    for number in 0..2_000_u64 {
        let item = Item::new(hash_of(&number.to_le_bytes()), &format!("item {number}"), "", 1)
            .expect("the name fits");
        routing.handle(START, Input::Command(Command::Offer(item)), &mut Out::new());
    }
    routing.check();
    // Each item has three keys of its own (hash, name and number), and all share the keyword
    // "item".
    assert_eq!(routing.unpublished(), 2 * (2_000 * 3 + 1));
    let later = START + Duration::from_secs(60);
    routing.handle(later, Input::Timer(Timer::Publish), &mut Out::new());
    routing.check();
}

#[test]
fn a_peer_without_connections_starts_the_overlays_after_a_delay() {
    let mut routing = ContentRouting::restore(params(), core::iter::empty());
    routing.start(START, &mut Out::new());
    let is_member_after = |secs| {
        step(&mut routing, START + Duration::from_secs(secs), Input::Timer(Timer::Join));
        routing.chord().is_some_and(Chord::is_member)
            && routing.kademlia().is_some_and(Kademlia::is_joined)
    };
    assert_eq!([4, 5].map(is_member_after), [false, true]);
}

#[test]
fn disabled_components_refuse_searches_and_ignore_messages() {
    let params = Params { chord: None, kademlia: None, ..params() };
    let mut routing = ContentRouting::restore(params, core::iter::empty());
    let tables = [Dht::Chord, Dht::Kademlia].map(|table| SearchMode::Table(table, QUORUM));
    let others =
        [SearchMode::Flood { ttl: 0 }, SearchMode::Superpeer { ttl: 0 }, SearchMode::Index];
    for (number, mode) in (1..).zip(tables.into_iter().chain(others)) {
        let find = Command::Find {
            query: QueryId(number),
            mode,
            question: Question::Hash(Bytes::ZERO),
            wanted: 1,
        };
        let out = step(&mut routing, START, Input::Command(find));
        assert!(out[0].contains("result: Err(Apart)"), "{out:?}");
    }
    for table in [Dht::Chord, Dht::Kademlia] {
        let out = step(
            &mut routing,
            START,
            Input::Command(Command::Lookup { query: QueryId(9), table, key: Id::ZERO }),
        );
        assert!(out[0].contains("result: Err(Apart)"), "{out:?}");
    }
    let messages = [
        Message::Chord(chord::Message::Leave),
        Message::Flood(flood::Message::Check { id: 1 }),
        Message::Index(index::Message::Ping),
        Message::Kademlia(kademlia::Message::Pong { request: 1 }),
        Message::Superpeer(superpeer::Message::Leave),
    ];
    for message in messages {
        assert!(step(&mut routing, START, Input::Message { from: PeerId(4), message }).is_empty());
    }
}

#[test]
fn messages_and_records_have_the_expected_encoding() {
    assert_encodings::<Message>([
        (Message::Chord(chord::Message::Leave), "chord_leave", vec![0, 5]),
        (
            Message::Content(content::Message::Piece { request: 3, bytes: vec![] }),
            "content_piece",
            vec![1, 3, 3, 0],
        ),
        (Message::Flood(flood::Message::Check { id: 1 }), "flood_check", vec![2, 0, 1]),
        (Message::Index(index::Message::Ping), "index_ping", vec![3, 2]),
        (Message::Kademlia(kademlia::Message::Pong { request: 1 }), "kad_pong", vec![4, 4, 1]),
        (Message::Superpeer(superpeer::Message::Leave), "super_leave", vec![5, 4]),
    ]);
    assert_encodings([
        (Record::Chord(vec![]), "chord_entries", vec![0, 0]),
        (Record::Content(content::Record::Piece(vec![5])), "content_piece", vec![1, 1, 1, 5]),
    ]);
}

#[test]
fn an_item_that_is_offered_twice_and_removed_once_is_no_longer_published() {
    let mut routing = ContentRouting::restore(params(), core::iter::empty());
    for command in [Command::Offer(item(7, "fox")), Command::Offer(item(7, "fox"))] {
        step(&mut routing, START, Input::Command(command));
    }
    assert_eq!(
        routing.unpublished(),
        2 * 3,
        "both tables must get the hash, the name and the word"
    );
    step(&mut routing, START, Input::Command(Command::Remove(Bytes([7; 32]))));
    assert_eq!(routing.unpublished(), 0);
}

#[test]
fn a_peer_that_has_left_chord_does_not_join_it_again() {
    let mut routing = ContentRouting::restore(params(), core::iter::empty());
    let is_member_after = |input| {
        step(&mut routing, START, input);
        routing.chord().is_some_and(Chord::is_member)
    };
    let inputs =
        [Input::Timer(Timer::Join), Input::Command(Command::Leave), Input::Timer(Timer::Join)];
    assert_eq!(inputs.map(is_member_after), [true, false, false]);
}
