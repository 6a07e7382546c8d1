//! Tests of stored entries: quorums, read repair, and handover.

use super::*;
use crate::chord::handover::digest;
use crate::overlay::{ENTRIES_MAX, ENTRY_BYTES_MAX};
use crate::testing::quorum;

fn entry(publisher: u8, version: u64) -> Entry {
    Entry { publisher: id(publisher), version, value: vec![7] }
}

fn put(key: u8, entry: Entry, quorum: Quorum) -> Command {
    Command::Put { query: QueryId(1), key: id(key), entry, quorum }
}

fn get(key: u8, quorum: Quorum) -> Command {
    Command::Get { query: QueryId(1), key: id(key), quorum }
}

fn cost(messages: u32, asked: u32, timeouts: u32) -> Cost {
    Cost { hops: 0, messages, asked, timeouts }
}

fn put_ended(result: Result<u8, Failure>, cost: Cost) -> String {
    emitted(&Event::Put { query: QueryId(1), result, cost })
}

fn get_ended(result: Result<Vec<Entry>, Failure>, cost: Cost) -> String {
    emitted(&Event::Got { query: QueryId(1), result, cost })
}

fn store(number: u32, key: u8, entries: Vec<Entry>) -> Message {
    Message::Store { number, key: id(key), entries }
}

/// A member that stores an entry under each of these keys. Its first repair comes long before its
/// first round.
fn member_with_keys(keys: &[u8]) -> TestHost {
    let mut host = TestHost::member_with(Params { repair: SECOND * 2, ..params(100) });
    for key in keys {
        host.receive(9, store(1, *key, vec![entry(9, 1)]));
    }
    host
}

#[test]
fn a_write_goes_to_the_owner_and_its_successors_and_succeeds_when_a_quorum_has_stored_it() {
    let mut host = TestHost::member();
    let first = host.last_number() + 1;
    // This node is the owner. It stores the entry, and sends it to the others.
    assert_eq!(
        host.command(put(60, entry(9, 1), quorum(2, 3))),
        [
            sent(120, &store(first, 60, vec![entry(9, 1)])),
            sent(160, &store(first + 1, 60, vec![entry(9, 1)])),
        ]
    );
    let stored = |number, kept| Message::Stored { number, kept };
    assert_eq!(host.receive(120, stored(first, true)), [put_ended(Ok(2), cost(2, 2, 0))]);
    assert_eq!(host.receive(160, stored(first + 1, true)), Vec::<String>::new());
    assert!(host.chord().lookups.is_empty());
    assert_eq!(host.chord().entries(id(60)), [entry(9, 1)]);
}

#[test]
fn an_idle_node_is_small_and_frees_the_memory_of_ended_lookups() {
    let lookup = Command::Lookup { query: QueryId(1), key: id(15) };
    for command in [lookup, get(15, quorum(1, 1)), put(15, entry(1, 1), quorum(1, 1))] {
        let mut host = TestHost::member();
        host.command(command);
        assert!(!host.chord().lookups.is_empty());
        host.advance(SECOND * 20);
        assert_eq!(host.chord().lookups.capacity(), 0);
    }
    let bytes = size_of::<Chord>() + size_of::<Config>();
    assert!(bytes <= 600, "an idle node must take at most 600 bytes, not {bytes}");
}

#[test]
fn a_failed_write_reports_how_many_replicas_have_stored_the_entry() {
    let mut host = TestHost::member();
    let first = host.last_number() + 1;
    host.command(put(60, entry(9, 1), quorum(2, 2)));
    let refused = Message::Stored { number: first, kept: false };
    let failure = Failure::TooFew { got: 1, expected: 2 };
    assert_eq!(host.receive(120, refused), [put_ended(Err(failure), cost(1, 1, 0))]);
    let long = Entry { value: vec![7; ENTRY_BYTES_MAX + 1], ..entry(9, 1) };
    let failure = Failure::TooFew { got: 0, expected: 1 };
    assert_eq!(
        host.command(put(60, long, quorum(1, 1))),
        [put_ended(Err(failure), Cost::default())]
    );
}

#[test]
fn a_replica_that_does_not_answer_is_replaced_by_the_next_node() {
    let mut host = TestHost::member();
    let first = host.last_number() + 1;
    host.command(put(60, entry(9, 1), quorum(3, 3)));
    host.receive(120, Message::Stored { number: first, kept: true });
    let effects = host.advance(SECOND / 2);
    assert_eq!(
        effects,
        [sent(220, &store(first + 2, 60, vec![entry(9, 1)]))],
        "220 must replace 160"
    );
    let answer = host.receive(220, Message::Stored { number: first + 2, kept: true });
    assert_eq!(answer, [put_ended(Ok(3), cost(3, 3, 1))]);
}

#[test]
fn a_read_returns_the_latest_entries_and_repairs_replicas_that_lack_them() {
    let mut host = member_with_keys(&[60]);
    let first = host.last_number() + 1;
    let fetch = |number| Message::Fetch { number, key: id(60) };
    assert_eq!(
        host.command(get(60, quorum(2, 3))),
        [sent(120, &fetch(first)), sent(160, &fetch(first + 1))]
    );
    let latest = vec![entry(8, 1), entry(9, 2)];
    let fetched = Message::Fetched { number: first, entries: latest.clone() };
    assert_eq!(host.receive(120, fetched), [get_ended(Ok(latest.clone()), cost(2, 2, 0))]);
    // The last replica has no entries, and is sent the latest ones. This node stores them, too.
    let fetched = Message::Fetched { number: first + 1, entries: vec![] };
    let repair = store(first + 2, 60, latest.clone());
    assert_eq!(host.receive(160, fetched), [sent(160, &repair)]);
    assert_eq!(host.chord().entries(id(60)), latest);
    assert_eq!(
        host.receive(160, Message::Stored { number: first + 2, kept: true }),
        Vec::<String>::new()
    );
}

#[test]
fn a_read_fails_as_not_found_only_after_all_replicas_have_answered() {
    let mut host = TestHost::member();
    let first = host.last_number() + 1;
    host.command(get(60, quorum(1, 3)));
    let nothing = |number| Message::Fetched { number, entries: vec![] };
    assert_eq!(host.receive(120, nothing(first)), Vec::<String>::new());
    assert_eq!(
        host.receive(160, nothing(first + 1)),
        [get_ended(Err(Failure::NotFound), cost(2, 2, 0))]
    );
}

#[test]
fn invalid_entries_are_rejected() {
    let too_long = Entry { value: vec![7; ENTRY_BYTES_MAX + 1], ..entry(9, 1) };
    let longest = Entry { value: vec![7; ENTRY_BYTES_MAX], ..entry(9, 1) };
    let too_many: Vec<Entry> =
        (0..=ENTRIES_MAX as u8).map(|publisher| entry(publisher, 1)).collect();
    let table = [
        (vec![too_long], Reject::ValueForm),
        (vec![entry(9, 1), entry(9, 2)], Reject::QueryList),
        (vec![entry(9, 1), entry(8, 1)], Reject::QueryList),
        (too_many.clone(), Reject::QueryList),
    ];
    let mut host = TestHost::member();
    for (entries, reason) in table {
        assert_eq!(host.receive(9, store(1, 60, entries.clone())), rejected(9, reason));
        host.command(get(60, quorum(1, 2)));
        let number = host.last_number();
        let effects = host.receive(120, Message::Fetched { number, entries });
        assert_eq!(effects[..1], rejected(120, reason));
        host.advance(SECOND);
    }
    let mut host = TestHost::member();
    let stored = |kept| sent(9, &Message::Stored { number: 1, kept });
    assert_eq!(host.receive(9, store(1, 60, vec![longest])), [stored(true)]);
    let full = too_many[..ENTRIES_MAX].to_vec();
    assert_eq!(host.receive(9, store(1, 61, full)), [stored(true)]);
    // A version that is not newer is confirmed.
    assert_eq!(host.receive(9, store(1, 61, vec![entry(0, 1)])), [stored(true)]);
}

#[test]
fn the_entries_of_many_publishers_are_read_and_handed_over_in_pages() {
    let mut host = member_with_keys(&[]);
    let all: Vec<Entry> = (0..=ENTRIES_MAX as u8).map(|publisher| entry(publisher, 1)).collect();
    let first = all[..ENTRIES_MAX].to_vec();
    let second = all[ENTRIES_MAX..].to_vec();
    all.chunks(ENTRIES_MAX).for_each(|page| drop(host.receive(9, store(1, 60, page.to_vec()))));
    let fetched = |entries| [sent(9, &Message::Fetched { number: 1, entries })];
    assert_eq!(host.receive(9, Message::Fetch { number: 1, key: id(60) }), fetched(first.clone()));
    assert_eq!(
        host.receive(9, Message::FetchAfter { number: 1, key: id(60), after: id(19) }),
        fetched(second.clone())
    );
    host.receive(70, Message::Stabilise { number: 1, node: node(70), seen: 0 });
    let number = host.last_number();
    let pages = [sent(70, &store(number + 1, 60, first)), sent(70, &store(number + 2, 60, second))];
    assert_eq!(host.receive(70, Message::Wanted { number, keys: 1 }), pages);
}

#[test]
fn a_new_predecessor_is_offered_the_keys_that_it_owns() {
    let mut host = member_with_keys(&[10, 40, 60, 90]);
    let first = host.last_number() + 1;
    let digest = digest(&[entry(9, 1)]);
    let effects = host.receive(70, Message::Stabilise { number: 1, node: node(70), seen: 0 });
    let offer = Message::Offer { number: first, keys: vec![(id(40), digest), (id(60), digest)] };
    assert!(effects.contains(&sent(70, &offer)), "{effects:?}");
    // The new predecessor has the entries under the first key already.
    let wanted = Message::Wanted { number: first, keys: 0b10 };
    assert_eq!(host.receive(70, wanted), [sent(70, &store(first + 1, 60, vec![entry(9, 1)]))]);
    host.receive(70, Message::Stored { number: first + 1, kept: true });
    // This node is a replica of these keys, and keeps them.
    assert_eq!(host.chord().keys().count(), 4);
    assert_eq!(host.chord().handover.transfer_count(), 0);
}

#[test]
fn an_offer_is_answered_with_a_bit_for_each_key_whose_entries_are_missing_or_differ() {
    let mut host = member_with_keys(&[40]);
    let same = digest(&[entry(9, 1)]);
    let offer =
        Message::Offer { number: 3, keys: vec![(id(40), same), (id(60), same), (id(61), 0)] };
    assert_eq!(host.receive(20, offer), [sent(20, &Message::Wanted { number: 3, keys: 0b110 })]);
    let offer = |count: u8| Message::Offer {
        number: 3,
        keys: (0..count).map(|key| (id(key), 0)).collect(),
    };
    assert_eq!(host.receive(20, offer(OFFERED_MAX as u8 + 1)), rejected(20, Reject::QueryList));
    assert_eq!(
        host.receive(20, offer(OFFERED_MAX as u8)),
        [sent(20, &Message::Wanted { number: 3, keys: u32::MAX })]
    );
}

#[test]
fn an_answer_that_requests_a_key_beyond_the_offer_is_rejected() {
    let mut host = member_with_keys(&[40]);
    host.receive(70, Message::Stabilise { number: 1, node: node(70), seen: 0 });
    let wanted = Message::Wanted { number: host.last_number(), keys: 0b10 };
    assert_eq!(host.receive(70, wanted), rejected(70, Reject::QueryList));
    assert_eq!(host.chord().handover.transfer_count(), 0);
}

#[test]
fn an_owner_regularly_offers_its_keys_to_their_replicas() {
    let mut host = member_with_keys(&[60]);
    let effects: Vec<String> = host.advance(SECOND * 3);
    let offers: Vec<&String> = effects.iter().filter(|text| text.contains("Offer")).collect();
    assert!(offers.iter().any(|text| text.starts_with("send to p120")), "{effects:?}");
}

/// The replicas of key 110 are 120, 160 and 220, and not this node.
#[test]
fn misplaced_entries_are_sent_to_their_owner_and_kept_until_they_expire() {
    let mut host = member_with_keys(&[110]);
    let digest = digest(&[entry(9, 1)]);
    let mut effects = vec![];
    while effects.is_empty() {
        assert!(host.now < Time::ZERO + SECOND * 3, "a repair must start within three seconds");
        effects = host.advance(SECOND / 10);
    }
    let number = host.last_number();
    assert_eq!(effects, [sent(120, &Message::Offer { number, keys: vec![(id(110), digest)] })]);
    let answer = host.receive(120, Message::Wanted { number, keys: 1 });
    assert_eq!(answer, [sent(120, &store(number + 1, 110, vec![entry(9, 1)]))]);
    assert!(host.receive(120, Message::Stored { number: number + 1, kept: true }).is_empty());
    assert_eq!(host.chord().keys().count(), 1);
}

#[test]
fn a_leaving_node_first_hands_its_keys_to_its_successor() {
    let mut host = member_with_keys(&[40, 60]);
    let number = host.last_number() + 1;
    let digest = digest(&[entry(9, 1)]);
    let offer = Message::Offer { number, keys: vec![(id(40), digest), (id(60), digest)] };
    assert_eq!(host.command(Command::Leave), [sent(120, &offer)]);
    assert!(
        host.chord().is_member(),
        "a node must stay on the ring until its keys are handed over"
    );
    host.receive(120, Message::Wanted { number, keys: 0b01 });
    let stored = host.receive(120, Message::Stored { number: number + 1, kept: true });
    assert_eq!(
        stored,
        [sent(20, &Message::Leave), sent(120, &Message::Leave), emitted(&Event::Left)]
    );
}
