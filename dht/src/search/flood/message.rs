//! The messages of searches by flooding.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::Wire;

use super::super::{Hit, Question, hits_len_max, larger};
use crate::gossip::{DESCRIPTORS_MAX, Descriptor};
use crate::overlay::Node;

/// A message. `N` represents a node: a [`Node`] within the protocol, and a contact on sockets. The
/// id of a query is 8 random bytes; Gnutella's descriptor ids have 16.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message<N = Node> {
    /// A walker asks the searching peer whether to continue ("checking" in Lv et al. 2002, section
    /// 4.2).
    Check { id: u64 },
    /// The answer to `Check`.
    Checked { id: u64, goes_on: bool },
    /// Gnutella's QUERYHIT. It travels back along the path of the query. Hits of a walker go
    /// directly to the searching peer.
    /// - `hops`: the number of peers that forwarded the hits or, for a walker, the query.
    Hit { id: u64, hops: u16, hits: Vec<Hit<N>> },
    /// Gnutella's QUERY.
    /// - `ttl`: the number of hops left, including this one.
    /// - `hops`: the number of peers that forwarded the query.
    Query { id: u64, ttl: u8, hops: u8, question: Question },
    /// Part of the sender's view, in exchange for as many entries of the receiver's. The last entry
    /// is the sender.
    Shuffle(Vec<Descriptor<N>>),
    /// The answer to `Shuffle`.
    Shuffled(Vec<Descriptor<N>>),
    /// A random walker: a query that each peer forwards to one neighbour.
    Walk(Walk<N>),
}

/// A random walker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Walk<N = Node> {
    /// The id of the query.
    pub id: u64,
    /// The searching peer, which receives the hits and the checks.
    pub asker: N,
    /// The number of hops left, including this one.
    pub left: u16,
    /// The number of peers that forwarded the walker.
    pub hops: u16,
    /// The number of hops after which the walker asks whether to continue.
    pub check_every: u8,
    /// What to search for.
    pub question: Question,
}

impl<N> Message<N> {
    /// Replaces each node by another representation.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::Check { id } => Message::Check { id },
            Self::Checked { id, goes_on } => Message::Checked { id, goes_on },
            Self::Hit { id, hops, hits } => {
                Message::Hit { id, hops, hits: hits.into_iter().map(|hit| hit.map(f)).collect() }
            }
            Self::Query { id, ttl, hops, question } => Message::Query { id, ttl, hops, question },
            Self::Shuffle(descriptors) => {
                Message::Shuffle(descriptors.into_iter().map(|entry| entry.map(f)).collect())
            }
            Self::Shuffled(descriptors) => {
                Message::Shuffled(descriptors.into_iter().map(|entry| entry.map(f)).collect())
            }
            Self::Walk(Walk { id, asker: requester, left, hops, check_every, question }) => {
                Message::Walk(Walk { id, asker: f(requester), left, hops, check_every, question })
            }
        }
    }
}

impl<N: Wire> Wire for Message<N> {
    // An id takes up to 9 bytes, and a `u16` up to 3.
    const BYTES_MAX: usize = {
        let hits = 9 + 3 + hits_len_max(N::BYTES_MAX);
        let walk = 9 + N::BYTES_MAX + 3 + 3 + 1 + Question::LEN_MAX;
        1 + larger(larger(hits, walk), 1 + DESCRIPTORS_MAX * (N::BYTES_MAX + 3))
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Check { .. } => "flood_check",
            Self::Checked { .. } => "flood_checked",
            Self::Hit { .. } => "flood_hit",
            Self::Query { .. } => "flood_query",
            Self::Shuffle(_) => "flood_shuffle",
            Self::Shuffled(_) => "flood_shuffled",
            Self::Walk(_) => "flood_walk",
        }
    }
}
