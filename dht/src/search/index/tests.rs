use alloc::format;
use alloc::string::String;
use alloc::vec;

use super::*;
use crate::testing::{assert_encodings, hash_bytes, item, message_from, node, sent, step, words};

const NOW: Time = Time::from_secs(100);

fn index(own: u32, servers: &[u32]) -> Index {
    let servers = servers.iter().map(|&server| node(server)).collect();
    Index::restore(
        Params::new(node(own), servers, Rng::new(1, u64::from(own), "index")),
        core::iter::empty(),
    )
}

fn find(query: u64) -> Input<Index> {
    Input::Command(Command::Find {
        query: QueryId(query),
        question: words("fox"),
        wanted: 1,
        options: (),
    })
}

fn register(peer: u32, is_first: bool, items: Vec<Item>) -> Message {
    Message::Register { node: node(peer), is_first, items }
}

/// The effects that end a search.
fn ended(query: u64, cost: &str, result: &str) -> [String; 2] {
    let ended = format!(
        "emit Ended {{ query: QueryId({query}), cost: Cost {{ {cost} }}, result: {result} }}"
    );
    [format!("cancel Search(QueryId({query}))"), ended]
}

#[test]
fn a_client_registers_with_every_server_when_it_starts_even_if_it_shares_nothing() {
    let mut index = index(0, &[8, 9]);
    let mut out = Out::new();
    index.start(NOW, &mut out);
    let out: Vec<String> = out.drain().map(|effect| format!("{effect:?}")).collect();
    let empty_page = "Register { node: 00000000…@p0, is_first: true, items: [] }";
    assert_eq!(
        out[1..],
        [format!("send to p8: {empty_page}"), format!("send to p9: {empty_page}")]
    );
}

#[test]
fn a_client_moves_to_a_new_server_with_its_search_or_becomes_the_server() {
    let mut index = index(0, &[8]);
    step(&mut index, NOW, Input::Command(Command::Share(item(7, "fox"))));
    step(&mut index, NOW, find(1));
    let mut out = Out::new();
    index.set_servers(NOW, vec![node(9)], &mut out);
    let out: Vec<String> = out.drain().map(|effect| format!("{effect:?}")).collect();
    assert!(out[0].starts_with("send to p9: Register"), "{out:?}");
    assert!(out[1].starts_with("send to p9: Ask"), "{out:?}");
    index.set_servers(NOW, vec![node(0)], &mut Out::new());
    index.check();
    assert_eq!((index.is_server(), index.items()), (true, 1));
}

#[test]
fn sharing_registers_an_item_with_every_server_and_unsharing_withdraws_it() {
    let mut index = index(0, &[8, 9]);
    let out = step(&mut index, NOW, Input::Command(Command::Share(item(7, "fox"))));
    assert_eq!(out.len(), 1);
    assert!(
        out[0].starts_with("broadcast to [p8, p9]: Register { node: 00000000…@p0, is_first: false"),
        "{out:?}"
    );
    let unshare = || Input::Command(Command::Unshare(Bytes([7; 32])));
    assert_eq!(step(&mut index, NOW, unshare()), ["broadcast to [p8, p9]: Withdraw([07070707…])"]);
    assert!(step(&mut index, NOW, unshare()).is_empty());
}

#[test]
fn a_server_answers_with_registered_items_until_they_are_withdrawn() {
    let mut server = index(8, &[8]);
    assert!(server.is_server());
    step(&mut server, NOW, Input::Command(Command::Share(item(1, "grey fox"))));
    // The digest of a single item is the beginning of its hash.
    let digest = u64::from_le_bytes([7; 8]);
    let out = step(&mut server, NOW, message_from(2, register(2, true, vec![item(7, "red fox")])));
    assert_eq!(out, [format!("send to p2: Registered {{ digest: Some({digest}) }}")]);
    let holders = |server: &mut Index| {
        let out =
            sent(server, NOW, message_from(3, Message::Ask { request: 4, question: words("fox") }));
        let [(_, Message::Answer { request: 4, hits })] = &out[..] else { panic!("{out:?}") };
        hits.iter().map(|hit| hit.holder.peer.0).collect::<Vec<_>>()
    };
    assert_eq!(holders(&mut server), [8, 2]);
    assert!(
        step(&mut server, NOW, message_from(2, Message::Withdraw(vec![Bytes([7; 32]); PAGE_MAX])))
            .is_empty()
    );
    assert_eq!(holders(&mut server), [8]);
}

#[test]
fn a_server_drops_a_client_that_has_sent_nothing_for_more_than_three_heartbeats() {
    // Heartbeats are 30 seconds apart.
    let mut server = index(8, &[8]);
    step(&mut server, NOW, message_from(2, register(2, true, vec![item(7, "fox")])));
    step(&mut server, NOW + Duration::from_secs(90), Input::Timer(Timer::Beat));
    assert_eq!(server.items(), 1);
    step(&mut server, NOW + Duration::from_secs(91), Input::Timer(Timer::Beat));
    assert_eq!(server.items(), 0);
    let out = step(&mut server, NOW, message_from(2, Message::Ping));
    assert_eq!(out, ["send to p2: Registered { digest: None }"]);
}

#[test]
fn a_search_asks_one_server_after_the_other_and_fails_if_none_answers() {
    let mut client = index(0, &[8, 9]);
    let query_message = |server: u32, request: u32| {
        format!(r#"send to p{server}: Ask {{ request: {request}, question: Words(Words("fox")) }}"#)
    };
    let set = "set Search(QueryId(1)) at 102.000000000s";
    assert_eq!(step(&mut client, NOW, find(1)), [query_message(8, 1), set.into()]);
    assert_eq!(
        step(&mut client, NOW, Input::Timer(Timer::Search(QueryId(1)))),
        [query_message(9, 1), set.into()]
    );
    let late = || Message::Answer { request: 1, hits: vec![] };
    assert_eq!(step(&mut client, NOW, message_from(8, late())), ["reject p8: unsolicited"]);
    let hits = vec![Hit { item: item(7, "fox"), holder: node(2) }];
    let out = step(&mut client, NOW, message_from(9, Message::Answer { request: 1, hits }));
    assert!(out[0].starts_with("emit Hit { query: QueryId(1)"), "{out:?}");
    assert_eq!(out[1..], ended(1, "hops: 1, messages: 2, asked: 2, timeouts: 1", "Ok(1)"));
    step(&mut client, NOW, find(2));
    assert_eq!(
        step(&mut client, NOW, Input::PeerDown(PeerId(8)))[0],
        query_message(9, 2),
        "a search must not wait for a server that is offline"
    );
    let out = step(&mut client, NOW, Input::PeerDown(PeerId(9)));
    assert_eq!(out, ended(2, "hops: 0, messages: 2, asked: 2, timeouts: 2", "Err(Silence)"));
    step(&mut client, NOW, find(3));
    let out = step(&mut client, NOW, message_from(8, Message::Answer { request: 3, hits: vec![] }));
    assert_eq!(out, ended(3, "hops: 0, messages: 1, asked: 1, timeouts: 0", "Err(NotFound)"));
    let out = step(&mut index(0, &[]), NOW, find(1));
    assert_eq!(out, ended(1, "hops: 0, messages: 0, asked: 0, timeouts: 0", "Err(Apart)"));
}

#[test]
fn a_client_registers_all_items_again_with_a_server_that_lacks_some() {
    let mut client = index(0, &[8]);
    step(&mut client, NOW, Input::Command(Command::Share(item(7, "fox"))));
    let digest = Some(u64::from_le_bytes([7; 8]));
    assert!(step(&mut client, NOW, message_from(8, Message::Registered { digest })).is_empty());
    assert_eq!(client.registrations(), 1);
    assert_eq!(step(&mut client, NOW, Input::Timer(Timer::Beat))[1..], ["send to p8: Ping"]);
    let out = step(&mut client, NOW, message_from(8, Message::Registered { digest: None }));
    assert!(
        out[0]
            .starts_with("send to p8: Register { node: 00000000…@p0, is_first: true, items: [Item"),
        "{out:?}"
    );
    assert!(
        step(&mut client, NOW, message_from(8, Message::Registered { digest: Some(1) })).is_empty()
    );
    assert_eq!(client.registrations(), 0);
    let out = step(&mut client, NOW, Input::Timer(Timer::Beat));
    assert!(
        out[1]
            .starts_with("send to p8: Register { node: 00000000…@p0, is_first: true, items: [Item"),
        "{out:?}"
    );
}

#[test]
fn items_are_registered_in_pages_and_the_first_page_replaces_all_earlier_items() {
    let mut client = index(0, &[8]);
    for number in 0..=PAGE_MAX as u8 {
        step(&mut client, NOW, Input::Command(Command::Share(item(number, "fox"))));
    }
    let mut server = index(8, &[8]);
    step(&mut server, NOW, message_from(0, register(0, true, vec![item(99, "old")])));
    let mut pages = vec![];
    for (_, message) in
        sent(&mut client, NOW, message_from(8, Message::Registered { digest: None }))
    {
        let Message::Register { is_first, ref items, .. } = message else { panic!("{message:?}") };
        pages.push((is_first, items.len()));
        step(&mut server, NOW, message_from(0, message));
    }
    assert_eq!(pages, [(true, PAGE_MAX), (false, 1)]);
    assert_eq!(server.items(), PAGE_MAX + 1);
}

#[test]
fn invalid_messages_are_rejected_with_a_reason() {
    let hit = Hit { item: item(7, "fox"), holder: node(1) };
    let to_server = [
        (register(2, true, vec![]), "node_foreign"),
        (register(1, true, vec![item(7, "fox"); PAGE_MAX + 1]), "query_list"),
        (Message::Withdraw(vec![Bytes::ZERO; PAGE_MAX + 1]), "query_list"),
        (Message::Answer { request: 0, hits: vec![] }, "unsolicited"),
        (Message::Registered { digest: None }, "unsolicited"),
    ];
    let to_client = [
        (register(1, true, vec![]), "unsolicited"),
        (Message::Ask { request: 1, question: words("fox") }, "unsolicited"),
        (Message::Ping, "unsolicited"),
        (Message::Withdraw(vec![]), "unsolicited"),
        (Message::Registered { digest: None }, "unsolicited"),
        (Message::Answer { request: 1, hits: vec![] }, "unsolicited"),
        (Message::Answer { request: 1, hits: vec![hit; HITS_MAX + 1] }, "query_list"),
    ];
    for (message, reason) in to_server {
        let out = step(&mut index(8, &[8]), NOW, message_from(1, message.clone()));
        assert_eq!(out, [format!("reject p1: {reason}")], "{message:?}");
    }
    for (message, reason) in to_client {
        let mut client = index(0, &[8]);
        step(&mut client, NOW, find(1));
        let out = step(&mut client, NOW, message_from(1, message.clone()));
        assert_eq!(out, [format!("reject p1: {reason}")], "{message:?}");
    }
}

#[test]
fn an_answer_that_does_not_match_the_question_is_rejected_and_ends_the_search() {
    let mut client = index(0, &[8]);
    step(&mut client, NOW, find(1));
    let hits = vec![Hit { item: item(7, "hen"), holder: node(2) }];
    let out = step(&mut client, NOW, message_from(8, Message::Answer { request: 1, hits }));
    assert_eq!(out[0], "reject p8: unsolicited");
    assert!(out[2].ends_with("result: Err(NotFound) }"), "{out:?}");
}

#[test]
fn a_server_registers_its_items_with_the_other_servers() {
    let mut server = index(8, &[8, 9]);
    let out = step(&mut server, NOW, Input::Command(Command::Share(item(7, "fox"))));
    assert!(
        out[0].starts_with("broadcast to [p9]: Register { node: 08080808…@p8, is_first: false"),
        "{out:?}"
    );
    assert_eq!(server.items(), 1);
    let digest = Some(u64::from_le_bytes([7; 8]));
    assert!(step(&mut server, NOW, message_from(9, Message::Registered { digest })).is_empty());
    assert_eq!(step(&mut server, NOW, Input::Timer(Timer::Beat))[1..], ["send to p9: Ping"]);
}

#[test]
fn clients_beyond_the_limit_are_rejected() {
    let params =
        Params { clients_max: 2, ..Params::new(node(8), vec![node(8)], Rng::new(1, 8, "index")) };
    let mut server = Index::restore(params, core::iter::empty());
    for client in 1..=2 {
        assert_eq!(
            step(&mut server, NOW, message_from(client, register(client, true, vec![]))).len(),
            1
        );
    }
    assert_eq!(
        step(&mut server, NOW, message_from(3, register(3, true, vec![]))),
        ["reject p3: too_many"]
    );
    assert_eq!(
        step(&mut server, NOW, message_from(2, register(2, true, vec![item(7, "fox")]))).len(),
        1
    );
}

#[test]
fn messages_have_fixed_encodings_and_kinds() {
    let fox = [hash_bytes(7), b"\x03fox\x03fox\x64".to_vec()].concat();
    let eight = [hash_bytes(8), vec![8]].concat();
    let join = |parts: &[&[u8]]| parts.concat();
    let hits = vec![Hit { item: item(7, "fox"), holder: node(8) }];
    let table = [
        (Message::Answer { request: 5, hits }, "index_answer", join(&[&[0, 5, 1], &fox, &eight])),
        (
            Message::Ask { request: 5, question: words("fox") },
            "index_ask",
            join(&[&[1, 5, 2, 3], b"fox"]),
        ),
        (Message::Ping, "index_ping", vec![2]),
        (
            register(8, true, vec![item(7, "fox")]),
            "index_register",
            join(&[&[3], &eight, &[1, 1], &fox]),
        ),
        (Message::Registered { digest: Some(300) }, "index_registered", vec![4, 1, 251, 44, 1]),
        (
            Message::Withdraw(vec![Bytes([7; 32])]),
            "index_withdraw",
            join(&[&[5, 1], &hash_bytes(7)]),
        ),
    ];
    table
        .iter()
        .for_each(|(message, ..)| assert_eq!(message.clone().map(&mut |node| node), *message));
    assert_encodings(table);
}
