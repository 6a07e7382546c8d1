//! The messages between Kademlia nodes, and their encoding.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::Wire;

use crate::overlay::{ENTRIES_MAX, Entry, Id, Node, Quorum};

/// A message between Kademlia nodes: one of the paper's four requests (section 2.3) or an answer to
/// one. `N` is the type that represents a node. A request names its sender, which the receiver adds
/// to its routing table. An answer repeats the request's number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message<N = Node> {
    /// Requests the nodes closest to a target that the receiver knows.
    /// - `node`: the sender.
    FindNode { request: u32, node: N, target: Id },
    /// Requests the first page of the entries under a key, and the nodes closest to the key.
    /// - `node`: the sender.
    FindValue { request: u32, node: N, key: Id },
    /// Answers `FindNode`.
    /// - `nodes`: the closest nodes, the closest first, without the requester and without the
    ///   sender of this answer.
    Nodes { request: u32, nodes: Vec<N> },
    /// Checks whether the receiver is alive.
    /// - `node`: the sender.
    Ping { request: u32, node: N },
    /// Answers `Ping`.
    Pong { request: u32 },
    /// Requests that the receiver stores an entry.
    /// - `node`: the sender.
    /// - `held`: the entry. It is boxed to keep the other messages, which are far more frequent,
    ///   small.
    Store { request: u32, node: N, key: Id, held: Box<StoredEntry> },
    /// Answers `Store`.
    /// - `is_kept`: whether the sender stores the entry. It does not if it has a later one of the
    ///   same publisher.
    Stored { request: u32, is_kept: bool },
    /// Answers `FindValue`. Unlike the paper's answer, and like that of libp2p's `GET_VALUE`, it
    /// has both entries and closer nodes, so that a read of several replicas can continue.
    /// - `values`: the entries under the key, in the order of publishers.
    /// - `nodes`: the closest nodes, as in `Nodes`.
    Values { request: u32, values: Vec<StoredEntry>, nodes: Vec<N> },
    /// Like `FindValue`, for a further page of the entries.
    /// - `node`: the sender.
    /// - `after`: the last publisher of the previous page. It is boxed to keep the other messages
    ///   small.
    FindValueAfter { request: u32, node: N, key: Id, after: Box<Id> },
}

/// An entry that a node stores for its publisher.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredEntry {
    /// The entry.
    pub entry: Entry,
    /// The number of closest nodes that must store the entry.
    pub replicas: u8,
    /// The time in seconds for which the sender keeps the entry, or 0 from its publisher. It is
    /// not signed, so the receiver goes by the time of publication.
    pub secs: u32,
}

/// The maximum number of nodes in an answer: the greatest k, because the sender's own k is not
/// known.
pub const NODES_MAX: usize = Quorum::REPLICAS_MAX as usize;

impl<N> Message<N> {
    /// Replaces each node of the message by the result of `f`.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::FindNode { request, node, target } => {
                Message::FindNode { request, node: f(node), target }
            }
            Self::FindValue { request, node, key } => {
                Message::FindValue { request, node: f(node), key }
            }
            Self::FindValueAfter { request, node, key, after } => {
                Message::FindValueAfter { request, node: f(node), key, after }
            }
            Self::Nodes { request, nodes } => {
                Message::Nodes { request, nodes: nodes.into_iter().map(f).collect() }
            }
            Self::Ping { request, node } => Message::Ping { request, node: f(node) },
            Self::Pong { request } => Message::Pong { request },
            Self::Store { request, node, key, held } => {
                Message::Store { request, node: f(node), key, held }
            }
            Self::Stored { request, is_kept } => Message::Stored { request, is_kept },
            Self::Values { request, values, nodes } => {
                Message::Values { request, values, nodes: nodes.into_iter().map(f).collect() }
            }
        }
    }
}

impl Wire for StoredEntry {
    // `replicas` takes one byte, and `secs` at most five.
    const BYTES_MAX: usize = Entry::BYTES_MAX + 1 + 5;

    fn kind(&self) -> &'static str {
        "kad_held"
    }
}

const REQUEST_BYTES_MAX: usize = 5;
// Lengths below 251 are encoded in one byte.
const _: () = assert!(NODES_MAX < 251, "the length of a list must take one byte");
const _: () = assert!(ENTRIES_MAX < 251, "the length of a list must take one byte");

impl<N: Wire> Wire for Message<N> {
    // `Values` is the longest message. The tag and the length of each list take one byte each.
    const BYTES_MAX: usize = 1
        + REQUEST_BYTES_MAX
        + 1
        + ENTRIES_MAX * StoredEntry::BYTES_MAX
        + 1
        + NODES_MAX * N::BYTES_MAX;

    fn kind(&self) -> &'static str {
        match self {
            Self::FindNode { .. } => "kad_find_node",
            Self::FindValue { .. } | Self::FindValueAfter { .. } => "kad_find_value",
            Self::Nodes { .. } => "kad_nodes",
            Self::Ping { .. } => "kad_ping",
            Self::Pong { .. } => "kad_pong",
            Self::Store { .. } => "kad_store",
            Self::Stored { .. } => "kad_stored",
            Self::Values { .. } => "kad_values",
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_machine::{PeerId, wire};

    use super::*;
    use crate::overlay::ENTRY_BYTES_MAX;
    use crate::testing::{assert_encodings, hash_bytes, node};

    #[test]
    fn messages_have_fixed_encodings_and_kinds() {
        let request = 1;
        let key = node(3).id;
        let nodes = vec![node(7)];
        let node = node(7);
        let held = StoredEntry {
            entry: Entry { publisher: key, version: 2, value: vec![9] },
            replicas: 20,
            secs: 300,
        };
        // The encoded node, key and entry.
        let n = [hash_bytes(7), vec![7]].concat();
        let k = hash_bytes(3);
        let e = [&k[..], &[2, 1, 9, 20, 251, 44, 1]].concat();
        let join = |parts: &[&[u8]]| parts.concat();
        let after = Message::FindValueAfter { request, node, key, after: key.into() };
        let table = [
            (
                Message::FindNode { request, node, target: key },
                "kad_find_node",
                join(&[&[0, 1], &n, &k]),
            ),
            (Message::FindValue { request, node, key }, "kad_find_value", join(&[&[1, 1], &n, &k])),
            (
                Message::Nodes { request, nodes: nodes.clone() },
                "kad_nodes",
                join(&[&[2, 1, 1], &n]),
            ),
            (Message::Ping { request, node }, "kad_ping", join(&[&[3, 1], &n])),
            (Message::Pong { request: 1_000 }, "kad_pong", vec![4, 251, 232, 3]),
            (
                Message::Store { request, node, key, held: held.clone().into() },
                "kad_store",
                join(&[&[5, 1], &n, &k, &e]),
            ),
            (Message::Stored { request, is_kept: true }, "kad_stored", vec![6, 1, 1]),
            (
                Message::Values { request, values: vec![held], nodes },
                "kad_values",
                join(&[&[7, 1, 1], &e, &[1], &n]),
            ),
            (after, "kad_find_value", join(&[&[8, 1], &n, &k, &k])),
        ];
        table
            .iter()
            .for_each(|(message, ..)| assert_eq!(message.clone().map(&mut |node| node), *message));
        assert_encodings(table);
        assert!(wire::decode::<Message>(&[9]).is_err(), "no message may have the tag 9");
    }

    #[test]
    fn bytes_max_is_the_length_of_the_longest_message() {
        let entry =
            Entry { publisher: Id::MAX, version: u64::MAX, value: vec![1; ENTRY_BYTES_MAX] };
        let stored = StoredEntry { entry, replicas: 20, secs: u32::MAX };
        let far = Node { id: Id::MAX, peer: PeerId(u32::MAX) };
        let values = vec![stored; ENTRIES_MAX];
        let message: Message =
            Message::Values { request: u32::MAX, values, nodes: vec![far; NODES_MAX] };
        assert_eq!(message.encoded_len(), Message::<Node>::BYTES_MAX);
        assert_eq!(wire::decode(&wire::encode(&message)), Ok(message));
    }
}
