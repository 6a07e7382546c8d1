//! Tests of single steps: each gives a node an input, and checks the effects.

mod contacts;
mod lookup;
mod storage;
mod sybils;

use alloc::format;
use alloc::string::String;
use alloc::vec;

use synod_machine::{Bytes, Effect, Rng};

use super::routing_table::BUCKET_STATE_BYTES;
use super::*;
use crate::overlay::{ENTRY_BYTES_MAX, Entry, QueryId};
use crate::testing::{effects, quorum, step};

fn at(secs: u64) -> Time {
    Time::from_secs(secs)
}

/// Returns the identifier whose bytes all have this value.
fn id(byte: u8) -> Id {
    Id::from(Bytes([byte; 32]))
}

/// Returns the node whose identifier is `id(byte)` and whose peer number is `byte`. The tested node
/// is `node(0)`.
fn node(byte: u8) -> Node {
    Node { id: id(byte), peer: PeerId(u32::from(byte)) }
}

fn nodes(bytes: &[u8]) -> Vec<Node> {
    bytes.iter().copied().map(node).collect()
}

fn params() -> Params {
    Params::new(node(0), Rng::new(1, 0, "kademlia"))
}

fn new_node() -> Kademlia {
    Kademlia::restore(params(), core::iter::empty())
}

/// Returns the sent messages as text.
fn sent(effects: Vec<Effect<Kademlia>>) -> Vec<String> {
    let is_send = |effect: &Effect<Kademlia>| matches!(effect, Effect::Send { .. });
    effects.iter().filter(|effect| is_send(effect)).map(|effect| format!("{effect:?}")).collect()
}

/// Returns the receivers of the sent messages.
fn receivers(effects: &[Effect<Kademlia>]) -> Vec<u32> {
    let to = |effect: &Effect<Kademlia>| match effect {
        Effect::Send { to, .. } => Some(to.0),
        _ => None,
    };
    effects.iter().filter_map(to).collect()
}

fn events(effects: Vec<Effect<Kademlia>>) -> Vec<Event> {
    let event = |effect| match effect {
        Effect::Emit(event) => Some(event),
        _ => None,
    };
    effects.into_iter().filter_map(event).collect()
}

fn receive(kademlia: &mut Kademlia, now: u64, from: u8, message: Message) -> Vec<Effect<Kademlia>> {
    effects(kademlia, at(now), Input::Message { from: node(from).peer, message })
}

fn command(kademlia: &mut Kademlia, now: u64, command: Command) -> Vec<Effect<Kademlia>> {
    effects(kademlia, at(now), Input::Command(command))
}

fn fire(kademlia: &mut Kademlia, now: u64, timer: Timer) -> Vec<Effect<Kademlia>> {
    effects(kademlia, at(now), Input::Timer(timer))
}

/// Returns a node that has joined and has these contacts, because they have pinged it.
fn member(known: &[u8]) -> Kademlia {
    let mut kademlia = new_node();
    command(&mut kademlia, 1, Command::Join { via: vec![] });
    for &contact in known {
        receive(&mut kademlia, 1, contact, Message::Ping { request: 1, node: node(contact) });
    }
    kademlia
}

fn lookup(key: u8) -> Command {
    Command::Lookup { query: QueryId(1), key: id(key) }
}

fn put(value: &[u8], needed: u8, replicas: u8) -> Command {
    Command::Put {
        query: QueryId(1),
        key: id(9),
        entry: entry(0, 1, value),
        quorum: quorum(needed, replicas),
    }
}

fn get(needed: u8, replicas: u8) -> Command {
    Command::Get { query: QueryId(1), key: id(9), quorum: quorum(needed, replicas) }
}

fn entry(publisher: u8, version: u64, value: &[u8]) -> Entry {
    Entry { publisher: id(publisher), version, value: value.to_vec() }
}

fn stored(publisher: u8, version: u64, value: &[u8]) -> StoredEntry {
    StoredEntry { entry: entry(publisher, version, value), replicas: 3, secs: 1_000 }
}

/// Returns an answer to a lookup's request, with the nodes `known`. A node numbers its requests
/// from 1 on.
fn answer(request: u32, known: &[u8]) -> Message {
    Message::Nodes { request, nodes: nodes(known) }
}

fn contacts(kademlia: &Kademlia) -> Vec<u32> {
    kademlia.buckets().flat_map(Bucket::contacts).map(|contact| contact.peer.0).collect()
}

fn spares(kademlia: &Kademlia) -> Vec<u32> {
    kademlia.buckets().flat_map(Bucket::spares).map(|spare| spare.peer.0).collect()
}

/// Returns a node whose first bucket is full, with the contacts 128 to 147.
fn member_with_full_bucket() -> Kademlia {
    member(&(128..148).collect::<Vec<u8>>())
}
