use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use synod_machine::{Effect, Wire};

use super::*;
use crate::testing::{assert_encodings, effects, hash_bytes, message_from, node, step, words};

const NOW: Time = Time::from_secs(100);

fn new_exchange() -> ContentExchange {
    ContentExchange::restore(node(0), core::iter::empty())
}

fn content(len: usize) -> Vec<u8> {
    (0..len).map(|index| (index / 7) as u8).collect()
}

fn item(content: &[u8]) -> Item {
    Item::new(hash_of(content), "grey fox", "", content.len() as u64).expect("the name is valid")
}

fn fetch(item: &Item, holders: &[u32]) -> Input<ContentExchange> {
    let holders = holders.iter().map(|&holder| node(holder)).collect();
    Input::Command(Command::Fetch { query: QueryId(7), item: item.clone(), holders })
}

fn failed(failure: &str, cost: &str) -> String {
    format!("emit Fetched {{ query: QueryId(7), result: Err({failure}), cost: Cost {{ {cost} }} }}")
}

#[test]
fn added_content_is_written_to_disk_in_pieces_before_its_item() {
    let bytes = content(PIECE_BYTES + 5);
    let add = Command::Add { ticket: 3, item: item(&bytes), bytes: bytes.clone() };
    let mut exchange = new_exchange();
    let out = effects(&mut exchange, NOW, Input::Command(add));
    // For each written record: whether it is cold, and the length of its piece (0 for an item).
    let written: Vec<(bool, usize)> = out
        .iter()
        .filter_map(|effect| match effect {
            Effect::Persist { key, record: Record::Piece(bytes) } => {
                Some((key.is_cold(), bytes.len()))
            }
            Effect::Persist { key, record: Record::Item(_) } => Some((key.is_cold(), 0)),
            _ => None,
        })
        .collect();
    assert_eq!(written, [(true, PIECE_BYTES), (true, 5), (false, 0)]);
    assert!(matches!(
        out.last(),
        Some(Effect::Emit(Event::Added { ticket: 3, result: Ok(()), .. }))
    ));
    assert_eq!(exchange.sources(&hash_of(&bytes)).map(|sources| sources.len()), Some(2));
    // Stored items are shared again after a restart.
    let records = out.into_iter().filter_map(|effect| match effect {
        Effect::Persist { key, record } if !key.is_cold() => Some((key, record)),
        _ => None,
    });
    let restarted = ContentExchange::restore(node(0), records.collect::<Vec<_>>().into_iter());
    assert_eq!(restarted.stored().cloned().collect::<Vec<_>>(), [item(&bytes)]);
}

#[test]
fn all_names_of_one_content_are_kept_beside_a_record_of_an_earlier_release() {
    let bytes = content(5);
    let hash = hash_of(&bytes);
    let named = |name, keywords| Item::new(hash, name, keywords, 5).expect("the name is valid");
    let mut disk = BTreeMap::new();
    disk.insert(Key::new(KEYSPACE_ITEM, hash), Record::Item(named("draft", "")));
    // Restarts, runs a command, and returns the items that the next restart finds.
    let mut run = |command| {
        let mut exchange = ContentExchange::restore(node(0), disk.clone().into_iter());
        for effect in effects(&mut exchange, NOW, Input::Command(command)) {
            match effect {
                Effect::Persist { key, record } => _ = disk.insert(key, record),
                Effect::Forget(key) => _ = disk.remove(&key),
                _ => {}
            }
        }
        let restarted = ContentExchange::restore(node(0), disk.clone().into_iter());
        assert!(restarted.items().eq(exchange.items()));
        restarted.items().cloned().collect::<Vec<Item>>()
    };
    let add = |item| Command::Add { ticket: 1, item, bytes: bytes.clone() };
    assert_eq!(run(add(named("final", ""))), [named("draft", ""), named("final", "")]);
    assert_eq!(run(add(named("draft", "old"))), [named("draft", "old"), named("final", "")]);
    assert_eq!(run(Command::Remove(hash)), []);
    assert!(disk.is_empty());
}

#[test]
fn empty_content_too_long_content_and_too_many_items_are_refused() {
    let mut exchange = new_exchange();
    let add =
        |bytes: Vec<u8>| Input::Command(Command::Add { ticket: 1, item: item(&bytes), bytes });
    let out = step(&mut exchange, NOW, add(vec![]));
    assert!(out[0].ends_with("result: Err(Empty) }"), "{out:?}");
    let out = step(&mut exchange, NOW, add(vec![1; CONTENT_BYTES_MAX as usize + 1]));
    assert!(out[0].ends_with("result: Err(TooLong) }"), "{out:?}");
    for number in 0..ITEMS_MAX as u64 {
        let hash = hash_of(&number.to_le_bytes());
        let item = Item::new(hash, "x", "", 1).expect("the name is valid");
        exchange.handle(NOW, Input::Command(Command::Offer(item)), &mut Out::new());
    }
    exchange.check();
    let out = step(&mut exchange, NOW, add(vec![1]));
    assert!(out[0].ends_with("result: Err(Full) }"), "{out:?}");
}

#[test]
fn a_requested_piece_is_read_from_disk_and_a_missing_one_is_answered_with_an_empty_piece() {
    let bytes = content(PIECE_BYTES + 5);
    let hash = hash_of(&bytes);
    let mut exchange = new_exchange();
    step(
        &mut exchange,
        NOW,
        Input::Command(Command::Add { ticket: 3, item: item(&bytes), bytes: bytes.clone() }),
    );
    let out =
        effects(&mut exchange, NOW, message_from(4, Message::Get { request: 9, hash, piece: 1 }));
    let [Effect::Emit(Event::Load { ticket, source: Source::Disk(_) })] = &out[..] else {
        panic!("{out:?}")
    };
    let loaded = Command::Loaded { ticket: *ticket, bytes: Some(vec![1, 2, 3]) };
    assert_eq!(
        step(&mut exchange, NOW, Input::Command(loaded.clone())),
        ["send to p4: Piece { request: 9, bytes: [1, 2, 3] }"]
    );
    assert!(
        step(&mut exchange, NOW, Input::Command(loaded)).is_empty(),
        "a request must be answered only once"
    );
    let out =
        step(&mut exchange, NOW, message_from(4, Message::Get { request: 9, hash, piece: 2 }));
    assert_eq!(out, ["reject p4: query_list"]);
    let out = step(
        &mut exchange,
        NOW,
        message_from(4, Message::Get { request: 9, hash: Bytes([1; 32]), piece: 0 }),
    );
    assert_eq!(out, ["send to p4: Piece { request: 9, bytes: [] }"]);
    step(&mut exchange, NOW, Input::Command(Command::Remove(hash)));
    let out =
        step(&mut exchange, NOW, message_from(4, Message::Get { request: 9, hash, piece: 0 }));
    assert_eq!(out, ["send to p4: Piece { request: 9, bytes: [] }"]);
}

#[test]
fn content_from_the_host_is_split_into_pieces() {
    let bytes = content(PIECE_BYTES + 5);
    let mut exchange = new_exchange();
    step(&mut exchange, NOW, Input::Command(Command::Offer(item(&bytes))));
    let get = Message::Get { request: 9, hash: hash_of(&bytes), piece: 1 };
    let out = effects(&mut exchange, NOW, message_from(4, get));
    let [Effect::Emit(Event::Load { ticket, source: Source::Owner(_) })] = &out[..] else {
        panic!("{out:?}")
    };
    let loaded = Command::Loaded { ticket: *ticket, bytes: Some(bytes.clone()) };
    let out = effects(&mut exchange, NOW, Input::Command(loaded));
    let [Effect::Send { message: Message::Piece { bytes: sent, .. }, .. }] = &out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(sent[..], bytes[PIECE_BYTES..]);
}

#[test]
fn loads_are_bounded_and_forgotten_when_their_peer_disconnects() {
    let bytes = content(5);
    let mut exchange = new_exchange();
    step(&mut exchange, NOW, Input::Command(Command::Offer(item(&bytes))));
    let get = || message_from(4, Message::Get { request: 9, hash: hash_of(&bytes), piece: 0 });
    (0..LOADS_MAX).for_each(|_| drop(step(&mut exchange, NOW, get())));
    assert_eq!(step(&mut exchange, NOW, get()), ["send to p4: Piece { request: 9, bytes: [] }"]);
    step(&mut exchange, NOW, Input::PeerDown(PeerId(4)));
    assert!(step(&mut exchange, NOW, get())[0].starts_with("emit Load"));
}

#[test]
fn a_download_tries_holders_in_order_until_one_sends_the_content() {
    let bytes = content(PIECE_BYTES + 5);
    let item = item(&bytes);
    let mut exchange = new_exchange();
    let out = step(&mut exchange, NOW, fetch(&item, &[4, 5, 6]));
    assert!(
        out[0].starts_with("send to p4: Get { request: 1, ") && out[0].ends_with("piece: 0 }"),
        "{out:?}"
    );
    assert_eq!(out[1], "set Expire at 105.000000000s");
    let piece = |request: u32, bytes: &[u8]| Message::Piece { request, bytes: bytes.to_vec() };
    // The first holder does not have the item.
    let out = step(&mut exchange, NOW, message_from(4, piece(1, &[])));
    assert!(out[0].starts_with("send to p5: Get { request: 2, "), "{out:?}");
    let out = step(&mut exchange, NOW, message_from(5, piece(2, &bytes[..PIECE_BYTES])));
    assert!(
        out[0].starts_with("send to p5: Get { request: 3, ") && out[0].ends_with("piece: 1 }"),
        "{out:?}"
    );
    // The second holder sends content with another hash.
    let out = step(&mut exchange, NOW, message_from(5, piece(3, &[9; 5])));
    assert_eq!(out[0], "reject p5: content_hash");
    assert!(
        out[1].starts_with("send to p6: Get { request: 4, ") && out[1].ends_with("piece: 0 }"),
        "{out:?}"
    );
    step(&mut exchange, NOW, message_from(6, piece(4, &bytes[..PIECE_BYTES])));
    let out = effects(&mut exchange, NOW, message_from(6, piece(5, &bytes[PIECE_BYTES..])));
    let [Effect::Emit(Event::Fetched { query: QueryId(7), result: Ok((got, holder)), cost })] =
        &out[..]
    else {
        panic!("{out:?}")
    };
    assert_eq!((got, *holder), (&bytes, node(6)));
    assert_eq!(*cost, Cost { hops: 1, messages: 5, asked: 3, timeouts: 0 });
}

#[test]
fn a_download_fails_if_no_holder_sends_the_content() {
    let bytes = content(5);
    let item = item(&bytes);
    let timeout = || Input::Timer(Timer::Expire);
    let disconnected = || Input::PeerDown(PeerId(4));
    let no_piece = || message_from(4, Message::Piece { request: 1, bytes: vec![] });
    let short_piece = || message_from(4, Message::Piece { request: 1, bytes: vec![1; 4] });
    let later = NOW + PIECE_TIMEOUT;
    let cases: [(Input<ContentExchange>, Time, &str, &str); 4] = [
        // (input, time, failure, cost)
        (timeout(), later, "Silence", "hops: 1, messages: 1, asked: 1, timeouts: 1"),
        (disconnected(), NOW, "Silence", "hops: 1, messages: 1, asked: 1, timeouts: 1"),
        (no_piece(), NOW, "NotFound", "hops: 1, messages: 1, asked: 1, timeouts: 0"),
        (short_piece(), NOW, "NotFound", "hops: 1, messages: 1, asked: 1, timeouts: 0"),
    ];
    for (input, at, failure, cost) in cases {
        let mut exchange = new_exchange();
        step(&mut exchange, NOW, fetch(&item, &[4]));
        let out = step(&mut exchange, at, input);
        assert_eq!(out.last(), Some(&failed(failure, cost)));
    }
    let mut exchange = new_exchange();
    let no_cost = "hops: 0, messages: 0, asked: 0, timeouts: 0";
    assert_eq!(
        step(&mut exchange, NOW, fetch(&item, &[0])),
        [failed("NotFound", no_cost)],
        "a peer must not download from itself"
    );
    let too_long = Item { bytes: CONTENT_BYTES_MAX + 1, ..item.clone() };
    assert_eq!(step(&mut exchange, NOW, fetch(&too_long, &[4])), [failed("TooLong", no_cost)]);
    (0..REQUESTS_MAX).for_each(|_| drop(step(&mut exchange, NOW, fetch(&item, &[4]))));
    assert_eq!(step(&mut exchange, NOW, fetch(&item, &[4])), [failed("Busy", no_cost)]);
    let out = step(&mut exchange, later, timeout());
    assert_eq!(out.len(), REQUESTS_MAX, "every request must end");
}

#[test]
fn a_question_ends_when_all_peers_have_answered_or_after_a_timeout() {
    let mut exchange = new_exchange();
    let ask = |whom: &[u32]| {
        let whom = whom.iter().map(|&peer| node(peer)).collect();
        Input::Command(Command::Ask { query: QueryId(7), question: words("fox"), whom })
    };
    let out = step(&mut exchange, NOW, ask(&[0, 4, 5]));
    assert!(out[0].starts_with("broadcast to [p4, p5]: Ask { request: 1, "), "{out:?}");
    let have = |items: Vec<Item>| Message::Have { request: 1, items };
    assert!(step(&mut exchange, NOW, message_from(4, have(vec![item(&[1])]))).is_empty());
    assert_eq!(step(&mut exchange, NOW, message_from(4, have(vec![]))), ["reject p4: unsolicited"]);
    let out = effects(&mut exchange, NOW + ASK_TIMEOUT, Input::Timer(Timer::Expire));
    let hits = vec![Hit { item: item(&[1]), holder: node(4) }];
    let cost = Cost { hops: 1, messages: 2, asked: 2, timeouts: 1 };
    let [Effect::Emit(event)] = &out[..] else { panic!("{out:?}") };
    assert_eq!(*event, Event::Answered { query: QueryId(7), result: Ok(hits), cost });
    // Items that do not answer the question, and unsolicited answers, are rejected.
    step(&mut exchange, NOW, ask(&[4]));
    let other = Item::new(Bytes([1; 32]), "red hen", "", 1).expect("the name is valid");
    let out =
        step(&mut exchange, NOW, message_from(4, Message::Have { request: 2, items: vec![other] }));
    assert_eq!(out[0], "reject p4: query_list");
    assert!(out[1].contains("result: Err(Silence)"), "{out:?}");
    assert_eq!(step(&mut exchange, NOW, message_from(4, have(vec![]))), ["reject p4: unsolicited"]);
    let piece = Message::Piece { request: 2, bytes: vec![1] };
    assert_eq!(step(&mut exchange, NOW, message_from(4, piece)), ["reject p4: unsolicited"]);
    let out = step(&mut exchange, NOW, ask(&[0]));
    assert!(out[0].contains("result: Err(NotFound)"), "{out:?}");
}

#[test]
fn a_question_is_answered_with_matching_items() {
    let mut exchange = new_exchange();
    step(&mut exchange, NOW, Input::Command(Command::Offer(item(&[1]))));
    let out = effects(
        &mut exchange,
        NOW,
        message_from(4, Message::Ask { request: 2, question: words("fox") }),
    );
    let [Effect::Send { message: Message::Have { request: 2, items }, .. }] = &out[..] else {
        panic!("{out:?}")
    };
    assert_eq!(items[..], [item(&[1])]);
}

#[test]
fn messages_and_records_have_the_expected_encoding() {
    let hash = Bytes([7; 32]);
    let item = crate::testing::item(7, "a");
    let with_item = |head: &[u8]| [head, &hash_bytes(7), &[1, b'a', 1, b'a', 100]].concat();
    assert_encodings([
        (Message::Ask { request: 3, question: words("a") }, "content_ask", vec![0, 3, 2, 1, b'a']),
        (
            Message::Get { request: 3, hash, piece: 2 },
            "content_get",
            [vec![1, 3], hash_bytes(7), vec![2]].concat(),
        ),
        (
            Message::Have { request: 3, items: vec![item.clone()] },
            "content_have",
            with_item(&[2, 3, 1]),
        ),
        (Message::Piece { request: 3, bytes: vec![5, 6] }, "content_piece", vec![3, 3, 2, 5, 6]),
    ]);
    assert_encodings([(Record::Item(item), "content_item", with_item(&[0]))]);
    assert_encodings([(Record::Piece(vec![5, 6]), "content_piece", vec![1, 2, 5, 6])]);
    let longest = Message::Piece { request: u32::MAX, bytes: vec![0; PIECE_BYTES] };
    assert_eq!(longest.encoded_len(), Message::BYTES_MAX);
}
