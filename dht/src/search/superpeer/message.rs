//! The messages between leaves and superpeers.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Wire};

use super::super::{Hit, Item, PAGE_MAX, Question, hits_len_max, larger};
use crate::gossip::{DESCRIPTORS_MAX, Descriptor};
use crate::overlay::Node;

/// A message. `N` represents a node: a [`Node`] within the protocol, and a contact on sockets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message<N = Node> {
    /// Superpeers that the sender knows: the answer to `Seek`. A leaf also tells its own superpeers
    /// of new ones, without being asked.
    Advice(Vec<N>),
    /// Leaf to superpeer: asks to be a leaf, and registers items.
    /// - `node`: the sender.
    /// - `is_first`: whether these items replace all registered ones.
    /// - `items`: the items, [`PAGE_MAX`] at most.
    Attach { node: N, is_first: bool, items: Vec<Item> },
    /// Superpeer to leaf: accepts the leaf, or answers its `Ping`.
    /// - `digest`: the exclusive or of the first 8 bytes of each registered item's hash.
    Attached { digest: u64 },
    /// Query hits, which travel back along the path of the query. A superpeer always answers its
    /// own leaf, even if there are no hits.
    /// - `hops`: the number of superpeers that forwarded the hits.
    Hit { id: u64, hops: u8, hits: Vec<Hit<N>> },
    /// The sender is no longer a leaf, superpeer or neighbour of the receiver.
    Leave,
    /// Superpeer to superpeer: asks to be neighbours, or tells a neighbour that the sender is
    /// alive.
    /// - `node`: the sender.
    /// - `free`: the number of further leaves that the sender accepts.
    Link { node: N, capacity: u32, free: u16 },
    /// The answer to `Link`: the two are neighbours.
    /// - `free`: the number of further leaves that the sender accepts.
    Linked { capacity: u32, free: u16 },
    /// Leaf to superpeer: the leaf is alive.
    Ping,
    /// A query from a leaf or a superpeer.
    /// - `ttl`: the number of hops left among superpeers. It includes this hop if the sender is a
    ///   superpeer.
    /// - `hops`: the number of superpeers that forwarded the query. A leaf's own superpeer does not
    ///   count.
    Query { id: u64, ttl: u8, hops: u8, question: Question },
    /// The sender refuses the receiver as a leaf or neighbour, and suggests these superpeers
    /// instead.
    Refused(Vec<N>),
    /// Asks for known superpeers.
    Seek,
    /// Some entries of the sender's view, in exchange for as many of the receiver's. The last one
    /// is the sender itself.
    Shuffle(Vec<Descriptor<N>>),
    /// The answer to `Shuffle`.
    Shuffled(Vec<Descriptor<N>>),
    /// Leaf to superpeer: removes the items with these hashes.
    Withdraw(Vec<Bytes<32>>),
    /// Superpeer to leaf: the sender has no room, and suggests these superpeers instead, those with
    /// the most room first.
    Full(Vec<N>),
    /// Superpeer to a less capable neighbour: the sender wants this many of its leaves.
    Invite(u16),
    /// Superpeer to leaf: attach to this superpeer instead.
    Move(N),
}

/// The maximum number of superpeers in one message.
pub const NODES_MAX: usize = 16;

impl<N> Message<N> {
    /// Replaces each node by another representation.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::Advice(nodes) => Message::Advice(nodes.into_iter().map(f).collect()),
            Self::Attach { node, is_first, items } => {
                Message::Attach { node: f(node), is_first, items }
            }
            Self::Attached { digest } => Message::Attached { digest },
            Self::Hit { id, hops, hits } => {
                Message::Hit { id, hops, hits: hits.into_iter().map(|hit| hit.map(f)).collect() }
            }
            Self::Full(nodes) => Message::Full(nodes.into_iter().map(f).collect()),
            Self::Invite(count) => Message::Invite(count),
            Self::Leave => Message::Leave,
            Self::Move(node) => Message::Move(f(node)),
            Self::Link { node, capacity, free } => Message::Link { node: f(node), capacity, free },
            Self::Linked { capacity, free } => Message::Linked { capacity, free },
            Self::Ping => Message::Ping,
            Self::Query { id, ttl, hops, question } => Message::Query { id, ttl, hops, question },
            Self::Refused(nodes) => Message::Refused(nodes.into_iter().map(f).collect()),
            Self::Seek => Message::Seek,
            Self::Shuffle(descriptors) => {
                Message::Shuffle(descriptors.into_iter().map(|entry| entry.map(f)).collect())
            }
            Self::Shuffled(descriptors) => {
                Message::Shuffled(descriptors.into_iter().map(|entry| entry.map(f)).collect())
            }
            Self::Withdraw(hashes) => Message::Withdraw(hashes),
        }
    }
}

impl<N: Wire> Wire for Message<N> {
    const BYTES_MAX: usize = {
        let attach = N::BYTES_MAX + 1 + 1 + PAGE_MAX * Item::BYTES_MAX;
        let lists = larger(1 + NODES_MAX * N::BYTES_MAX, 1 + DESCRIPTORS_MAX * (N::BYTES_MAX + 3));
        1 + larger(larger(attach, 9 + 1 + hits_len_max(N::BYTES_MAX)), lists)
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Advice(_) => "super_advice",
            Self::Attach { .. } => "super_attach",
            Self::Attached { .. } => "super_attached",
            Self::Full(_) => "super_full",
            Self::Hit { .. } => "super_hit",
            Self::Invite(_) => "super_invite",
            Self::Leave => "super_leave",
            Self::Link { .. } => "super_link",
            Self::Linked { .. } => "super_linked",
            Self::Move(_) => "super_move",
            Self::Ping => "super_ping",
            Self::Query { .. } => "super_query",
            Self::Refused(_) => "super_refused",
            Self::Seek => "super_seek",
            Self::Shuffle(_) => "super_shuffle",
            Self::Shuffled(_) => "super_shuffled",
            Self::Withdraw(_) => "super_withdraw",
        }
    }
}
