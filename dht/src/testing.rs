//! Helpers for the tests of the state machines: a tiny gossip item, and functions that return the
//! effects of one step.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Effect, Input, Out, PeerId, Protocol, Time, Wire, wire};

use crate::gossip::{Command, GossipItem, ItemId, Timer};
use crate::overlay::{Id, Node, Quorum};
use crate::search::{Item, Question};

/// A gossip item that consists of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Note(pub(crate) u8);

impl Wire for Note {
    const BYTES_MAX: usize = 1;

    fn kind(&self) -> &'static str {
        "note"
    }
}

impl GossipItem for Note {
    fn fingerprint(&self) -> ItemId {
        id(self.0)
    }
}

/// Returns the id of the note with this number.
pub(crate) const fn id(number: u8) -> ItemId {
    Bytes([number; 32])
}

/// Returns the identifier that begins with this number.
pub(crate) fn numbered_id(number: usize) -> Id {
    let mut bytes = Bytes::ZERO;
    bytes.0[..4].copy_from_slice(&(number as u32).to_be_bytes());
    bytes.into()
}

/// A node with this number as its handle and in every byte of its id.
pub(crate) fn node(number: u32) -> Node {
    Node { id: Id::from(Bytes([number as u8; 32])), peer: PeerId(number) }
}

/// An item with this number in every byte of its hash.
pub(crate) fn item(number: u8, name: &str) -> Item {
    Item::new(Bytes([number; 32]), name, "", 100).expect("the name is valid")
}

/// A search for the words of a text.
pub(crate) fn words(text: &str) -> Question {
    Question::words(text).expect("the text has words")
}

pub(crate) fn quorum(needed: u8, replicas: u8) -> Quorum {
    Quorum::new(needed, replicas).expect("the tests use possible quorums")
}

pub(crate) fn message_from<P: Protocol>(from: u32, message: P::Message) -> Input<P> {
    Input::Message { from: PeerId(from), message }
}

/// The encoding of a hash or identifier with this number in every byte: its length, and its bytes.
pub(crate) fn hash_bytes(number: u8) -> Vec<u8> {
    [&[32][..], &[number; 32]].concat()
}

/// Asserts the kind and the encoding of each message or record.
pub(crate) fn assert_encodings<T: Wire + PartialEq>(
    table: impl IntoIterator<Item = (T, &'static str, Vec<u8>)>,
) {
    for (value, kind, bytes) in table {
        assert_eq!(
            (value.kind(), wire::encode(&value), value.encoded_len()),
            (kind, bytes.clone(), bytes.len())
        );
        assert_eq!(wire::decode(&bytes), Ok(value));
    }
}

/// Takes one step and returns the messages that are sent, with their receivers.
pub(crate) fn sent<P: Protocol>(
    protocol: &mut P,
    now: Time,
    input: Input<P>,
) -> Vec<(Vec<u32>, P::Message)> {
    let sent = effects(protocol, now, input).into_iter().filter_map(|effect| match effect {
        Effect::Broadcast { to, message } => {
            Some((to.iter().map(|peer| peer.0).collect(), message))
        }
        Effect::Send { to, message } => Some(([to.0].into(), message)),
        _ => None,
    });
    sent.collect()
}

pub(crate) fn at(millis: u64) -> Time {
    Time::from_millis(millis)
}

pub(crate) fn receive<P: Protocol>(
    protocol: &mut P,
    millis: u64,
    from: u32,
    message: P::Message,
) -> Vec<String> {
    step(protocol, at(millis), message_from(from, message))
}

pub(crate) fn publish(
    gossip: &mut impl Protocol<Command = Command<Note>>,
    millis: u64,
    note: u8,
) -> Vec<String> {
    step(gossip, at(millis), Input::Command(Command::Publish(Note(note))))
}

/// Fires the timer of a mesh's heartbeat, or of a round of rumours.
pub(crate) fn round(gossip: &mut impl Protocol<Timer = Timer>, millis: u64) -> Vec<String> {
    step(gossip, at(millis), Input::Timer(Timer::Round))
}

/// The last effect.
pub(crate) fn last(effects: &[String]) -> &str {
    effects.last().expect("there is an effect")
}

/// Takes one step and returns its effects as text.
pub(crate) fn step<P: Protocol>(protocol: &mut P, now: Time, input: Input<P>) -> Vec<String> {
    effects(protocol, now, input).into_iter().map(|effect| format!("{effect:?}")).collect()
}

/// Takes one step and returns its effects.
pub(crate) fn effects<P: Protocol>(protocol: &mut P, now: Time, input: Input<P>) -> Vec<Effect<P>> {
    let mut out = Out::new();
    protocol.handle(now, input, &mut out);
    protocol.check();
    out.drain().collect()
}
