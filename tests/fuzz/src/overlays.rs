//! Samples of the messages and records of gossip and overlays. They refer to nodes by [`Node`].
//! Messages on a socket have contacts instead; [`peers`](crate::peers) replaces the nodes.

use synod_dht::gossip::{self, Descriptor};
use synod_dht::kademlia::StoredEntry;
use synod_dht::overlay::Entry;
use synod_dht::search::flood::{self, Walk};
use synod_dht::search::{Hit, Item, Question, index, superpeer};
use synod_dht::{Id, Node, chord, content, content_routing, kademlia};
use synod_machine::{Bytes, PeerId, Time};
use synod_peer::Item as Carried;

use crate::samples::{block, recast, tx};

const HASH: Bytes<32> = Bytes([6; 32]);

fn key() -> Id {
    Id::from(Bytes([3; 32]))
}

fn node() -> Node {
    Node { id: Id::from(Bytes([7; 32])), peer: PeerId(7) }
}

fn entry() -> Entry {
    Entry { publisher: key(), version: 300, value: vec![5; 20] }
}

fn stored_entry() -> StoredEntry {
    StoredEntry { entry: entry(), replicas: 3, secs: 86_400 }
}

fn item() -> Item {
    Item::new(HASH, "notes.txt", "rust notes", 70_000).expect("the item is valid")
}

fn hit() -> Hit {
    Hit { item: item(), holder: node() }
}

fn question() -> Question {
    Question::words("rust notes").expect("the question has words")
}

fn node_descriptors() -> Vec<Descriptor<Node>> {
    vec![Descriptor { peer: node(), age: 4 }]
}

/// Returns a sample of each gossip message.
pub fn gossip() -> Vec<gossip::Message<Carried>> {
    // Gossip refers to peers by integer handles.
    let descriptors = || vec![Descriptor { peer: 70_000, age: 4 }];
    vec![
        gossip::Message::Graft,
        gossip::Message::IHave(vec![HASH]),
        gossip::Message::IWant(vec![HASH]),
        gossip::Message::Known(vec![HASH]),
        gossip::Message::Prune,
        gossip::Message::Pull,
        gossip::Message::Push(Carried::Block(block())),
        gossip::Message::Push(Carried::Payment(tx())),
        gossip::Message::Shuffle(descriptors()),
        gossip::Message::Shuffled(descriptors()),
        gossip::Message::Cast {
            item: Carried::Payment(tx()),
            span: synod_dht::broadcast::Span::Before(HASH.into()),
            is_unchecked: false,
        },
        gossip::Message::Withdraw,
    ]
}

/// Returns a sample of each message between Chord nodes.
pub fn chord() -> Vec<chord::Message> {
    use chord::Message;
    let number = 1;
    let key = key();
    let node = node();
    let token = 1 << 40;
    vec![
        Message::Between { node },
        Message::Fetch { number, key },
        Message::FetchAfter { number, key, after: key },
        Message::Fetched { number, entries: vec![entry()] },
        Message::Hello { node },
        Message::Helpless { number },
        Message::Leave,
        Message::Next { number, node },
        Message::Offer { number, keys: vec![(key, token)] },
        Message::Owner { number, node, more: vec![node] },
        Message::Ping { number },
        Message::Pong { number, predecessor: Some(node) },
        Message::Same { number },
        Message::Stable {
            number,
            version: 300,
            predecessor: Some(node),
            successors: vec![node, node],
        },
        Message::Stabilise { number, node, seen: 2 },
        Message::Step { number, key, count: 2, avoid: vec![key] },
        Message::Store { number, key, entries: vec![entry()] },
        Message::Stored { number, kept: true },
        Message::Table { number },
        Message::Tabled { number, fingers: vec![node] },
        Message::Wanted { number, keys: 5 },
    ]
}

/// Returns a sample of each message for exchanging content.
pub fn content() -> Vec<content::Message> {
    use content::Message;
    let request = 1;
    vec![
        Message::Ask { request, question: question() },
        Message::Get { request, hash: HASH, piece: 2 },
        Message::Have { request, items: vec![item()] },
        Message::Piece { request, bytes: vec![5; 20] },
    ]
}

/// Returns a sample of each message of flooding search.
pub fn flood() -> Vec<flood::Message> {
    use flood::Message;
    let id = 1 << 40;
    vec![
        Message::Check { id },
        Message::Checked { id, goes_on: true },
        Message::Hit { id, hops: 3, hits: vec![hit()] },
        Message::Query { id, ttl: 7, hops: 1, question: Question::Name(item().name) },
        Message::Shuffle(node_descriptors()),
        Message::Shuffled(node_descriptors()),
        Message::Walk(Walk {
            id,
            asker: node(),
            left: 9,
            hops: 1,
            check_every: 4,
            question: question(),
        }),
    ]
}

/// Returns a sample of each message between an index server and its clients.
pub fn index() -> Vec<index::Message> {
    use index::Message;
    vec![
        Message::Answer { request: 1, hits: vec![hit()] },
        Message::Ask { request: 1, question: Question::Hash(HASH) },
        Message::Ping,
        Message::Register { node: node(), is_first: true, items: vec![item()] },
        Message::Registered { digest: Some(1 << 40) },
        Message::Withdraw(vec![HASH]),
    ]
}

/// Returns a sample of each message between Kademlia nodes.
pub fn kademlia() -> Vec<kademlia::Message> {
    use kademlia::Message;
    let request = 1;
    let node = node();
    let key = key();
    vec![
        Message::FindNode { request, node, target: key },
        Message::FindValue { request, node, key },
        Message::FindValueAfter { request, node, key, after: key.into() },
        Message::Nodes { request, nodes: vec![node] },
        Message::Ping { request, node },
        Message::Pong { request },
        Message::Store { request, node, key, held: stored_entry().into() },
        Message::Stored { request, is_kept: true },
        Message::Values { request, values: vec![stored_entry()], nodes: vec![node] },
    ]
}

/// Returns a sample of each message between superpeers and leaves.
pub fn superpeer() -> Vec<superpeer::Message> {
    use superpeer::Message;
    let id = 1 << 40;
    let node = node();
    vec![
        Message::Advice(vec![node]),
        Message::Attach { node, is_first: true, items: vec![item()] },
        Message::Attached { digest: id },
        Message::Hit { id, hops: 2, hits: vec![hit()] },
        Message::Leave,
        Message::Link { node, capacity: 1_250, free: 30 },
        Message::Linked { capacity: 1_250, free: 30 },
        Message::Ping,
        Message::Query { id, ttl: 7, hops: 1, question: question() },
        Message::Refused(vec![node]),
        Message::Seek,
        Message::Shuffle(node_descriptors()),
        Message::Shuffled(node_descriptors()),
        Message::Withdraw(vec![HASH]),
        Message::Full(vec![node]),
        Message::Invite(3),
        Message::Move(node),
    ]
}

/// Returns a sample of each message of content routing.
pub fn messages() -> Vec<content_routing::Message> {
    use content_routing::Message;
    let mut all: Vec<Message> = chord().into_iter().map(Message::Chord).collect();
    all.extend(content().into_iter().map(Message::Content));
    all.extend(flood().into_iter().map(Message::Flood));
    all.extend(index().into_iter().map(Message::Index));
    all.extend(kademlia().into_iter().map(Message::Kademlia));
    all.extend(superpeer().into_iter().map(Message::Superpeer));
    all.push(Message::Other(recast(&([1_u8, 2], node(), vec![3_u8, 4, 5], vec![(1_u16, node())]))));
    all
}

/// Returns a sample of each record of shared content.
pub fn contents() -> Vec<content::Record> {
    vec![content::Record::Item(item()), content::Record::Piece(vec![5; 20])]
}

/// Returns a sample of each record of content routing.
pub fn records() -> Vec<content_routing::Record> {
    use content_routing::Record;
    let mut all: Vec<Record> = contents().into_iter().map(Record::Content).collect();
    all.push(Record::Chord(vec![entry()]));
    all.push(Record::Kademlia(300, 3, Time(1_000_000_000), vec![5; 20]));
    all
}
