//! The messages between clients and index servers.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Wire};

use super::super::{Hit, Item, PAGE_MAX, Question, hits_len_max, larger};
use crate::overlay::Node;

/// A message. `N` represents a node: a [`Node`] within the protocol, and a contact on sockets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message<N = Node> {
    /// From a server: the answer to `Ask`.
    /// - `hits`: the hits, possibly none.
    Answer { request: u32, hits: Vec<Hit<N>> },
    /// To a server: a search.
    Ask { request: u32, question: Question },
    /// To a server: asks for the digest of the items that the sender has registered.
    Ping,
    /// To a server: registers items.
    /// - `node`: the sender.
    /// - `is_first`: whether these items replace all registered ones.
    /// - `items`: the items, [`PAGE_MAX`] at most.
    Register { node: N, is_first: bool, items: Vec<Item> },
    /// From a server: the digest of the items that the receiver has registered. The answer to
    /// `Ping` and `Register`.
    /// - `digest`: the wrapping sum of the first 8 bytes of all registered hashes, or `None` if the
    ///   client is unknown.
    Registered { digest: Option<u64> },
    /// To a server: removes the items with these hashes.
    Withdraw(Vec<Bytes<32>>),
}

impl<N> Message<N> {
    /// Replaces each node by another representation.
    pub fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Message<M> {
        match self {
            Self::Answer { request, hits } => {
                Message::Answer { request, hits: hits.into_iter().map(|hit| hit.map(f)).collect() }
            }
            Self::Ask { request, question } => Message::Ask { request, question },
            Self::Ping => Message::Ping,
            Self::Register { node, is_first, items } => {
                Message::Register { node: f(node), is_first, items }
            }
            Self::Registered { digest } => Message::Registered { digest },
            Self::Withdraw(hashes) => Message::Withdraw(hashes),
        }
    }
}

impl<N: Wire> Wire for Message<N> {
    // `is_first` and the number of items take one byte each, and the number of a request up to 5.
    const BYTES_MAX: usize = {
        let register = N::BYTES_MAX + 1 + 1 + PAGE_MAX * Item::BYTES_MAX;
        1 + larger(register, 5 + hits_len_max(N::BYTES_MAX))
    };

    fn kind(&self) -> &'static str {
        match self {
            Self::Answer { .. } => "index_answer",
            Self::Ask { .. } => "index_ask",
            Self::Ping => "index_ping",
            Self::Register { .. } => "index_register",
            Self::Registered { .. } => "index_registered",
            Self::Withdraw(_) => "index_withdraw",
        }
    }
}
