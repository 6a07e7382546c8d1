//! Invalid messages to the overlays: the node keeps running, refuses each with a specific reason
//! and counts the refusals.

use synod_dht::OverlayKind;
use synod_dht::content::{self, hash_of};
use synod_dht::content_routing::Message;
use synod_dht::overlay::Entry;
use synod_dht::search::{Hit, Item, Question, flood, index, superpeer};
use synod_dht::{Contact, Id, Identity, chord, kademlia};
use synod_machine::{Bytes, wire};

use crate::bad_input::Victim;
use crate::support::Net;

/// The contact of a peer that is not the sender.
fn other_peer() -> Contact {
    let peer = synod_node::net::Identity::from_secret([250; 32]).peer();
    let key = synod_node::net::public_key_of(&peer).expect("an ed25519 key");
    Contact { identity: Identity(Bytes(key)), addresses: Vec::new() }
}

fn item(number: usize) -> Item {
    let bytes = number.to_le_bytes();
    Item::new(hash_of(&bytes), &format!("item {number}"), "", bytes.len() as u64).expect("a name")
}

fn hits(count: usize) -> Vec<Hit<Contact>> {
    let holder = other_peer();
    (0..count).map(|number| Hit { item: item(number), holder: holder.clone() }).collect()
}

fn entry(bytes: usize) -> Entry {
    Entry { publisher: Id::of(b"publisher"), version: 1, value: vec![7; bytes] }
}

/// A message that a node must refuse.
struct Invalid {
    description: &'static str,
    /// The reason that the node must give.
    reason: &'static str,
    message: Message<Contact>,
}

fn invalid_messages_of_tables() -> Vec<Invalid> {
    let stored = kademlia::StoredEntry { entry: entry(2_000), replicas: 3, secs: 60 };
    vec![
        Invalid {
            description: "a request with another peer's contact",
            reason: "node_foreign",
            message: Message::Kademlia(kademlia::Message::Ping { request: 1, node: other_peer() }),
        },
        Invalid {
            description: "an unsolicited answer",
            reason: "unsolicited",
            message: Message::Kademlia(kademlia::Message::Nodes {
                request: 99,
                nodes: vec![other_peer()],
            }),
        },
        Invalid {
            description: "a value over the limit in Chord",
            reason: "value_form",
            message: Message::Chord(chord::Message::Store {
                number: 1,
                key: Id::of(b"key"),
                entries: vec![entry(2_000)],
            }),
        },
        Invalid {
            description: "a value over the limit in Kademlia",
            reason: "value_form",
            message: Message::Kademlia(kademlia::Message::Store {
                request: 1,
                node: other_peer(),
                key: Id::of(b"key"),
                held: stored.into(),
            }),
        },
        Invalid {
            description: "an unsolicited owner of a key",
            reason: "unsolicited",
            message: Message::Chord(chord::Message::Owner {
                number: 77,
                node: other_peer(),
                more: Vec::new(),
            }),
        },
        Invalid {
            description: "an unsolicited next hop",
            reason: "unsolicited",
            message: Message::Chord(chord::Message::Next { number: 77, node: other_peer() }),
        },
    ]
}

fn invalid_messages_of_searches() -> Vec<Invalid> {
    let query = |ttl, hops| flood::Message::Query {
        id: 1,
        ttl,
        hops,
        question: Question::Hash(Bytes([1; 32])),
    };
    vec![
        Invalid {
            description: "a query with a TTL of 255",
            reason: "query_hops",
            message: Message::Flood(query(255, 0)),
        },
        Invalid {
            description: "a query with 255 hops",
            reason: "query_hops",
            message: Message::Flood(query(1, 255)),
        },
        Invalid {
            description: "unsolicited hits",
            reason: "unsolicited",
            message: Message::Flood(flood::Message::Hit { id: 9, hops: 1, hits: hits(1) }),
        },
        Invalid {
            description: "an empty list of hits",
            reason: "query_list",
            message: Message::Flood(flood::Message::Hit { id: 9, hops: 1, hits: Vec::new() }),
        },
        Invalid {
            description: "a thousand hits",
            reason: "query_list",
            message: Message::Flood(flood::Message::Hit { id: 9, hops: 1, hits: hits(1_000) }),
        },
        Invalid {
            description: "a registration at an index with another peer's contact",
            reason: "node_foreign",
            message: Message::Index(index::Message::Register {
                node: other_peer(),
                is_first: true,
                items: vec![item(1)],
            }),
        },
        Invalid {
            description: "an unsolicited answer of an index",
            reason: "unsolicited",
            message: Message::Index(index::Message::Answer { request: 3, hits: hits(1) }),
        },
        Invalid {
            description: "a thousand items withdrawn at once",
            reason: "query_list",
            message: Message::Index(index::Message::Withdraw(vec![Bytes([1; 32]); 1_000])),
        },
        Invalid {
            description: "a registration at a superpeer with another peer's contact",
            reason: "node_foreign",
            message: Message::Superpeer(superpeer::Message::Attach {
                node: other_peer(),
                is_first: true,
                items: vec![item(1)],
            }),
        },
        Invalid {
            description: "a query to a superpeer with a TTL of 255",
            reason: "query_hops",
            message: Message::Superpeer(superpeer::Message::Query {
                id: 1,
                ttl: 255,
                hops: 255,
                question: Question::Hash(Bytes([1; 32])),
            }),
        },
        Invalid {
            description: "an unsolicited piece of content",
            reason: "unsolicited",
            message: Message::Content(content::Message::Piece { request: 5, bytes: vec![1; 64] }),
        },
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_overlay_messages_are_refused_with_specific_reasons() {
    let net = Net::create(1, |settings| {
        settings.dht = OverlayKind::DHTS.to_vec();
        settings.search = OverlayKind::SEARCHES.to_vec();
    });
    let victim = Victim::start(net, &[0]).await;
    let invalid = invalid_messages_of_tables().into_iter().chain(invalid_messages_of_searches());
    for (number, Invalid { description, reason, message }) in (1..).zip(invalid) {
        println!("{description}");
        // Each message has a new sender, because the node disconnects a peer that sends much
        // invalid input.
        let attacker = victim.attacker(number).await;
        let message = synod_peer::Message::Discovery(Box::new(message));
        let bytes = wire::encode(&message);
        victim.repeat_until_rejected(reason, async || attacker.send_frame(&bytes).await).await;
    }
    let attacker = victim.attacker(200).await;
    let hello = chord::Message::Hello {
        node: Contact { identity: invalid_identity(), addresses: Vec::new() },
    };
    let hello = wire::encode(&synod_peer::Message::Discovery(Box::new(Message::Chord(hello))));
    victim.repeat_until_rejected("malformed", async || attacker.send_frame(&hello).await).await;
    // 2 is the tag of `synod_peer::Message::Discovery`, and 99 is not the tag of any overlay.
    victim.repeat_until_rejected("malformed", async || attacker.send_frame(&[2, 99]).await).await;
    let too_long = flood::Message::Hit { id: 9, hops: 1, hits: hits(200_000) };
    let too_long =
        wire::encode(&synod_peer::Message::Discovery(Box::new(Message::Flood(too_long))));
    victim.repeat_until_rejected("oversized", async || attacker.send_frame(&too_long).await).await;
    victim.wait_next_block().await;
}

/// An identity whose bytes are not an ed25519 public key.
fn invalid_identity() -> Identity {
    let bytes =
        (0..=255).map(|byte| [byte; 32]).find(|bytes| synod_node::net::peer_of(bytes).is_none());
    Identity(Bytes(bytes.expect("half of all byte strings are not points of the curve")))
}
