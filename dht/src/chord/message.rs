//! The messages between Chord nodes, their encoding, and the record that a node stores on disk.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::Wire;

use crate::overlay::{ENTRIES_MAX, Entry, Id, Node, Quorum};

/// A message between Chord nodes. `N` is the type that represents a node. Each request has a
/// number, which its answer repeats.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message<N = Node> {
    /// Tells a neighbour on the ring that another node may lie between the sender and the receiver.
    Between { node: N },
    /// Requests the first page of the entries under a key.
    Fetch { number: u32, key: Id },
    /// Answers `Fetch` or `FetchAfter`.
    /// - `entries`: one entry per publisher, in the order of publishers.
    Fetched { number: u32, entries: Vec<Entry> },
    /// Tells the receiver that the sender may be its successor, or is its successor and has new
    /// successors itself.
    /// - `node`: the sender.
    Hello { node: N },
    /// Answers `Stabilise` or `Step` if the sender cannot help: it is on no ring, or knows no path
    /// that avoids the given nodes.
    Helpless { number: u32 },
    /// Tells a neighbour that the sender leaves the ring.
    Leave,
    /// Answers `Step` with the next node on the path.
    Next { number: u32, node: N },
    /// Offers the entries under some keys. The receiver answers with the keys whose entries it
    /// lacks.
    /// - `keys`: the keys, each with a digest of its entries.
    Offer { number: u32, keys: Vec<(Id, u64)> },
    /// Answers `Step` with the key's owner, which ends the path.
    /// - `node`: the key's owner: the first node at or after the key on the ring.
    /// - `more`: the nodes that follow the owner, at most `count` - 1.
    Owner { number: u32, node: N, more: Vec<N> },
    /// Checks whether the receiver is alive, and requests its predecessor.
    Ping { number: u32 },
    /// Answers `Ping`.
    Pong { number: u32, predecessor: Option<N> },
    /// Answers `Stabilise` if the sender's neighbours have not changed.
    Same { number: u32 },
    /// Answers `Stabilise` with the sender's neighbours.
    /// - `version`: the version of the sender's neighbours. It increases with each change.
    /// - `successors`: the sender's successors, the nearest first.
    Stable { number: u32, version: u32, predecessor: Option<N>, successors: Vec<N> },
    /// Tells the receiver that the sender may be its predecessor (the paper's notify), and requests
    /// the receiver's neighbours.
    /// - `node`: the sender.
    /// - `seen`: the version of the receiver's neighbours that the sender already knows, or 0 if it
    ///   knows none.
    Stabilise { number: u32, node: N, seen: u32 },
    /// Requests the owner of a key, or the next node on the path to it.
    /// - `count`: the number of nodes to find: the owner and its successors.
    /// - `avoid`: nodes that the answer must not name: they have failed, or are looking for their
    ///   own successor.
    Step { number: u32, key: Id, count: u8, avoid: Vec<Id> },
    /// Asks the receiver to store entries.
    /// - `entries`: one entry per publisher, in the order of publishers.
    Store { number: u32, key: Id, entries: Vec<Entry> },
    /// Answers `Store`.
    /// - `kept`: whether the sender has the entries now. It refuses them if it has no room or is on
    ///   no ring.
    Stored { number: u32, kept: bool },
    /// Requests the receiver's finger table.
    Table { number: u32 },
    /// Answers `Table`.
    /// - `fingers`: the sender's fingers, the nearest first. If there are more than
    ///   [`FINGERS_SENT_MAX`], only the farthest are sent.
    Tabled { number: u32, fingers: Vec<N> },
    /// Answers `Offer`.
    /// - `keys`: one bit per offered key, the lowest for the first. It is set if the sender lacks
    ///   the entries.
    Wanted { number: u32, keys: u32 },
    /// Requests a further page of the entries under a key.
    /// - `after`: the last publisher of the previous page.
    FetchAfter { number: u32, key: Id, after: Id },
}

/// The maximum length of a successor list.
pub const SUCCESSORS_MAX: usize = 32;
/// The maximum number of fingers in a message: as many distinct ones as a node has on a ring of
/// 2^64 nodes.
pub const FINGERS_SENT_MAX: usize = 64;
/// The maximum number of failed nodes that a lookup avoids.
pub const AVOIDED_MAX: usize = 24;
/// The maximum number of keys in one offer. The answer has a bit for each.
pub const OFFERED_MAX: usize = 32;

impl<N> Message<N> {
    /// Replaces each node of the message by the result of `f`. A host on real sockets replaces
    /// nodes by contacts before it sends a message, and contacts by nodes when it receives one.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::Between { node } => Message::Between { node: f(node) },
            Self::Fetch { number, key } => Message::Fetch { number, key },
            Self::FetchAfter { number, key, after } => Message::FetchAfter { number, key, after },
            Self::Fetched { number, entries } => Message::Fetched { number, entries },
            Self::Hello { node } => Message::Hello { node: f(node) },
            Self::Helpless { number } => Message::Helpless { number },
            Self::Leave => Message::Leave,
            Self::Next { number, node } => Message::Next { number, node: f(node) },
            Self::Offer { number, keys } => Message::Offer { number, keys },
            Self::Owner { number, node, more } => {
                Message::Owner { number, node: f(node), more: map_all(more, f) }
            }
            Self::Ping { number } => Message::Ping { number },
            Self::Pong { number, predecessor } => {
                Message::Pong { number, predecessor: predecessor.map(f) }
            }
            Self::Same { number } => Message::Same { number },
            Self::Stable { number, version, predecessor, successors } => {
                let predecessor = predecessor.map(&mut *f);
                Message::Stable { number, version, predecessor, successors: map_all(successors, f) }
            }
            Self::Stabilise { number, node, seen } => {
                Message::Stabilise { number, node: f(node), seen }
            }
            Self::Step { number, key, count, avoid } => Message::Step { number, key, count, avoid },
            Self::Store { number, key, entries } => Message::Store { number, key, entries },
            Self::Stored { number, kept } => Message::Stored { number, kept },
            Self::Table { number } => Message::Table { number },
            Self::Tabled { number, fingers } => {
                Message::Tabled { number, fingers: map_all(fingers, f) }
            }
            Self::Wanted { number, keys } => Message::Wanted { number, keys },
        }
    }
}

fn map_all<N, M>(nodes: Vec<N>, f: &mut impl FnMut(N) -> M) -> Vec<M> {
    nodes.into_iter().map(f).collect()
}

const ID_BYTES: usize = 33; // One byte for the length, and the 32 bytes of the identifier.
const NUMBER_BYTES_MAX: usize = 5; // A `u32` as a varint.
/// The length of a tag, a number, a key, and the longest list of entries.
const ENTRIES_BYTES_MAX: usize =
    1 + NUMBER_BYTES_MAX + ID_BYTES + 1 + ENTRIES_MAX * Entry::BYTES_MAX;

const _: () = assert!(
    AVOIDED_MAX * ID_BYTES < ENTRIES_BYTES_MAX,
    "a list of entries must be the longest list"
);
const _: () = assert!(
    OFFERED_MAX * (ID_BYTES + 9) < ENTRIES_BYTES_MAX,
    "a list of entries must be the longest list"
);
const _: () = assert!(
    (Quorum::REPLICAS_MAX as usize) < SUCCESSORS_MAX,
    "replicas must fit into a successor list"
);
const _: () = assert!(
    SUCCESSORS_MAX < FINGERS_SENT_MAX,
    "a list of fingers must be the longest list of nodes"
);

impl<N: Wire> Wire for Message<N> {
    const BYTES_MAX: usize = {
        // The tag, the request's number, and the length of the list.
        let nodes = 1 + NUMBER_BYTES_MAX + 1 + FINGERS_SENT_MAX * N::BYTES_MAX;
        if nodes > ENTRIES_BYTES_MAX { nodes } else { ENTRIES_BYTES_MAX }
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Between { .. } => "chord_between",
            Self::Fetch { .. } | Self::FetchAfter { .. } => "chord_fetch",
            Self::Fetched { .. } => "chord_fetched",
            Self::Hello { .. } => "chord_hello",
            Self::Helpless { .. } => "chord_helpless",
            Self::Leave => "chord_leave",
            Self::Next { .. } => "chord_next",
            Self::Offer { .. } => "chord_offer",
            Self::Owner { .. } => "chord_owner",
            Self::Ping { .. } => "chord_ping",
            Self::Pong { .. } => "chord_pong",
            Self::Same { .. } => "chord_same",
            Self::Stable { .. } => "chord_stable",
            Self::Stabilise { .. } => "chord_stabilise",
            Self::Step { .. } => "chord_step",
            Self::Store { .. } => "chord_store",
            Self::Stored { .. } => "chord_stored",
            Self::Table { .. } => "chord_table",
            Self::Tabled { .. } => "chord_tabled",
            Self::Wanted { .. } => "chord_wanted",
        }
    }
}
