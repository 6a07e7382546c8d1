//! Tests of the encoding: expected bytes, lengths and bounds.

use synod_machine::{Wire, wire};

use super::*;
use crate::overlay::{ENTRIES_MAX, ENTRY_BYTES_MAX};
use crate::testing::assert_encodings;

/// Returns an encoded identifier: its length, followed by its bytes.
fn id_bytes(position: u8) -> Vec<u8> {
    let mut bytes = vec![0; 33];
    bytes[0] = 32;
    bytes[1] = position;
    bytes
}

fn node_bytes(position: u8) -> Vec<u8> {
    [id_bytes(position), vec![position]].concat()
}

fn entry() -> Entry {
    Entry { publisher: id(9), version: 2, value: vec![5, 6] }
}

/// Returns every message, with its kind and its expected encoding.
fn every_message() -> Vec<(Message, &'static str, Vec<u8>)> {
    let entry_bytes = [id_bytes(9), vec![2, 2, 5, 6]].concat();
    let join = |parts: &[&[u8]]| parts.concat();
    // The encoded node and key of the messages.
    let n = node_bytes(7);
    let k = id_bytes(3);
    // 300 is encoded as 251 and two bytes, `long` as 253 and eight bytes, the least significant
    // byte first.
    let long = 0x0102_0304_0506_0708_u64;
    let long_bytes = [253, 8, 7, 6, 5, 4, 3, 2, 1];
    vec![
        (Message::Between { node: node(7) }, "chord_between", join(&[&[0], &n])),
        (Message::Fetch { number: 300, key: id(3) }, "chord_fetch", join(&[&[1, 251, 44, 1], &k])),
        (
            Message::Fetched { number: 1, entries: vec![entry()] },
            "chord_fetched",
            join(&[&[2, 1, 1], &entry_bytes]),
        ),
        (Message::Hello { node: node(7) }, "chord_hello", join(&[&[3], &n])),
        (Message::Helpless { number: 1 }, "chord_helpless", vec![4, 1]),
        (Message::Leave, "chord_leave", vec![5]),
        (Message::Next { number: 1, node: node(7) }, "chord_next", join(&[&[6, 1], &n])),
        (
            Message::Offer { number: 1, keys: vec![(id(3), long)] },
            "chord_offer",
            join(&[&[7, 1, 1], &k, &long_bytes]),
        ),
        (
            Message::Owner { number: 1, node: node(7), more: nodes(&[7]) },
            "chord_owner",
            join(&[&[8, 1], &n, &[1], &n]),
        ),
        (Message::Ping { number: 1 }, "chord_ping", vec![9, 1]),
        (Message::Pong { number: 1, predecessor: None }, "chord_pong", vec![10, 1, 0]),
        (
            Message::Pong { number: 1, predecessor: Some(node(7)) },
            "chord_pong",
            join(&[&[10, 1, 1], &n]),
        ),
        (Message::Same { number: 1 }, "chord_same", vec![11, 1]),
        (
            Message::Stable {
                number: 1,
                version: 300,
                predecessor: None,
                successors: nodes(&[7, 7]),
            },
            "chord_stable",
            join(&[&[12, 1, 251, 44, 1, 0, 2], &n, &n]),
        ),
        (
            Message::Stabilise { number: 1, node: node(7), seen: 2 },
            "chord_stabilise",
            join(&[&[13, 1], &n, &[2]]),
        ),
        (
            Message::Step { number: 1, key: id(3), count: 2, avoid: vec![id(3)] },
            "chord_step",
            join(&[&[14, 1], &k, &[2, 1], &k]),
        ),
        (
            Message::Store { number: 1, key: id(3), entries: vec![entry()] },
            "chord_store",
            join(&[&[15, 1], &k, &[1], &entry_bytes]),
        ),
        (Message::Stored { number: 1, kept: true }, "chord_stored", vec![16, 1, 1]),
        (Message::Table { number: 1 }, "chord_table", vec![17, 1]),
        (
            Message::Tabled { number: 1, fingers: nodes(&[7]) },
            "chord_tabled",
            join(&[&[18, 1, 1], &n]),
        ),
        (Message::Wanted { number: 1, keys: 5 }, "chord_wanted", vec![19, 1, 5]),
        (
            Message::FetchAfter { number: 1, key: id(3), after: id(3) },
            "chord_fetch",
            join(&[&[20, 1], &k, &k]),
        ),
    ]
}

#[test]
fn messages_have_fixed_encodings_and_kinds() {
    assert_encodings(every_message());
}

#[test]
fn every_node_can_prefetch_for_every_message() {
    // The distance from the node to this key is zero.
    let own_key = Message::Step { number: 1, key: id(100), count: 1, avoid: vec![] };
    for host in [TestHost::outside(params(100)), TestHost::member()] {
        for message in
            every_message().into_iter().map(|(message, ..)| message).chain([own_key.clone()])
        {
            for hint in [PrefetchHint::First, PrefetchHint::Second] {
                host.chord().prefetch(&message, hint, |line| assert!(!line.is_null()));
            }
        }
    }
}

#[test]
fn nodes_are_replaced_by_contacts_and_back() {
    for (message, _, bytes) in every_message() {
        let mut replaced = 0;
        let sent: Message<Bytes<4>> = message.clone().map(&mut |node: Node| {
            replaced += 1;
            Bytes(node.peer.0.to_le_bytes())
        });
        let expected = bytes.windows(34).filter(|window| *window == node_bytes(7)).count();
        assert_eq!(replaced, expected, "every node in {message:?} must be replaced");
        let received = sent.map(&mut |bytes: Bytes<4>| node(bytes.0[0]));
        assert_eq!(received, message);
    }
}

#[test]
fn no_message_is_longer_than_the_bound_and_the_longest_reaches_it() {
    let far = Node { id: Id::MAX, peer: PeerId(u32::MAX) };
    let entry = Entry { publisher: Id::MAX, version: u64::MAX, value: vec![7; ENTRY_BYTES_MAX] };
    let number = u32::MAX;
    let store: Message = Message::Store { number, key: Id::MAX, entries: vec![entry; ENTRIES_MAX] };
    assert_eq!(wire::encode(&store).len(), <Message as Wire>::BYTES_MAX);
    let others: [Message; 4] = [
        Message::Tabled { number, fingers: vec![far; FINGERS_SENT_MAX] },
        Message::Stable {
            number,
            version: u32::MAX,
            predecessor: Some(far),
            successors: vec![far; SUCCESSORS_MAX],
        },
        Message::Offer { number, keys: vec![(Id::MAX, u64::MAX); OFFERED_MAX] },
        Message::Step { number, key: Id::MAX, count: u8::MAX, avoid: vec![Id::MAX; AVOIDED_MAX] },
    ];
    for message in others {
        assert!(wire::encode(&message).len() <= <Message as Wire>::BYTES_MAX, "{}", message.kind());
        assert_eq!(wire::decode(&wire::encode(&message)), Ok(message));
    }
}
