//! Search for shared items by name, words or hash. Three protocols answer the same questions, none
//! of them with a distributed hash table.
//!
//! - [`FloodSearch`] asks all neighbours, which ask theirs (Gnutella 0.4).
//! - [`Superpeer`] floods only among the most capable peers, which know what the others share
//!   (Gnutella 0.6; Yang and Garcia-Molina 2003).
//! - [`Index`] asks a central server that knows what all peers share (Napster).
//!
//! A search returns which peers have an item. The host fetches the item itself and checks its hash.

mod active_searches;
mod catalogue;
pub mod flood;
pub mod index;
mod neighbours;
mod query_routes;
pub mod superpeer;
mod text;

use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Wire, cache_lines};

pub use self::active_searches::SEARCHES_MAX;
pub(crate) use self::catalogue::hash_prefix;
pub use self::flood::FloodSearch;
pub use self::index::Index;
pub use self::neighbours::Sampling;
pub use self::superpeer::Superpeer;
pub use self::text::{NAME_BYTES_MAX, Name, TextError, WORDS_BYTES_MAX, Words};
use crate::overlay::{Cost, Failure, Node, QueryId};

/// An item that a peer shares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// The SHA-256 hash of the content. The peer that fetches the item checks it.
    pub hash: Bytes<32>,
    /// The name.
    pub name: Name,
    /// The words that find the item, including those of its name.
    pub keywords: Words,
    /// The length of the content, in bytes.
    pub bytes: u64,
}

impl Item {
    /// An item with this name and additional keywords, which may be in any case and separated by
    /// any punctuation.
    pub fn new(hash: Bytes<32>, name: &str, keywords: &str, bytes: u64) -> Result<Self, TextError> {
        Ok(Self { hash, name: Name::new(name)?, keywords: Words::of(&[name, keywords])?, bytes })
    }

    /// What tells a peer's items apart. The same content can be shared under several names.
    pub const fn id(&self) -> (&Bytes<32>, &Name) {
        (&self.hash, &self.name)
    }

    /// The item as [`new`](Self::new) makes it. Items that earlier releases stored can have
    /// decomposed letters, with which searches do not find them.
    pub(crate) fn composed(self) -> Self {
        Self::new(self.hash, self.name.as_str(), self.keywords.as_str(), self.bytes).unwrap_or(self)
    }
}

impl Wire for Item {
    // 33 bytes are for the hash with its length, and 9 for `bytes`.
    const BYTES_MAX: usize = 33 + Name::LEN_MAX + Words::LEN_MAX + 9;

    fn kind(&self) -> &'static str {
        "item"
    }
}

/// What a search looks for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// Items whose content has this hash.
    Hash(Bytes<32>),
    /// Items with exactly this name.
    Name(Name),
    /// Items whose keywords contain all of these words.
    Words(Words),
}

impl Question {
    /// The longest encoding, in bytes.
    pub(crate) const LEN_MAX: usize =
        1 + if Words::LEN_MAX > Name::LEN_MAX { Words::LEN_MAX } else { Name::LEN_MAX };

    /// A search for the words of a text. A text without words is an error, because it would match
    /// every item.
    pub fn words(text: &str) -> Result<Self, TextError> {
        let words = Words::of(&[text])?;
        if words.is_empty() { Err(TextError::Empty) } else { Ok(Self::Words(words)) }
    }

    /// Whether a search with this question finds the item.
    pub fn is_answered_by(&self, item: &Item) -> bool {
        match self {
            Self::Hash(hash) => item.hash == *hash,
            Self::Name(name) => item.name == *name,
            Self::Words(words) => !words.is_empty() && item.keywords.contain_all(words),
        }
    }
}

/// A query hit: a shared item and the peer that has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hit<N = Node> {
    /// The item.
    pub item: Item,
    /// The peer that has the item.
    pub holder: N,
}

impl<N> Hit<N> {
    fn map<M>(self, f: &mut impl FnMut(N) -> M) -> Hit<M> {
        Hit { item: self.item, holder: f(self.holder) }
    }
}

/// The maximum number of hits that one peer sends for a query. They contain up to 14 KB of items,
/// and are more than a user looks at.
pub const HITS_MAX: usize = 32;
/// The maximum number of items in one message that registers items at a superpeer or an index
/// server.
pub const PAGE_MAX: usize = 32;
/// The maximum number of items that a peer can share or register.
pub const ITEMS_MAX: usize = 4_096;

/// A command from the host. `O` has the options of a search.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command<O> {
    /// Search for items.
    /// - `query`: the host's id for the search. It must not be in use.
    /// - `wanted`: the number of hits, at least 1, after which the search ends.
    Find { query: QueryId, question: Question, wanted: u16, options: O },
    /// Add a node to the partial view. Ignored without peer sampling.
    Meet(Node),
    /// Share an item, or replace the shared item with the same hash and name. Ignored if
    /// [`ITEMS_MAX`] items are shared already.
    Share(Item),
    /// Stop sharing the content with this hash, under all its names.
    Unshare(Bytes<32>),
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// A search has ended. No further events follow for it.
    /// - `cost`: the cost of the search. Its hops are those of the first hit.
    /// - `result`: the number of hits, at least 1, or the reason for having none.
    Ended { query: QueryId, cost: Cost, result: Result<u16, Failure> },
    /// A search has found an item. Each hit is reported once.
    /// - `hops`: the number of messages in a row that took the query to the peer that knew of the
    ///   item. It is 1 for a neighbour, a server or a leaf's superpeer.
    Hit { query: QueryId, hit: Hit, hops: u16 },
}

/// The items that this peer shares, sorted by hash and name.
#[derive(Debug, Default)]
pub(crate) struct SharedItems(Vec<Item>);

/// The maximum number of items to prefetch. Most peers share no more.
const PREFETCHED_ITEMS_MAX: usize = 8;

impl SharedItems {
    pub(crate) fn as_slice(&self) -> &[Item] {
        &self.0
    }

    /// Adds or replaces an item. Returns `false` if there is no room for it.
    pub(crate) fn insert(&mut self, item: Item) -> bool {
        match self.0.binary_search_by_key(&item.id(), Item::id) {
            Ok(index) => self.0[index] = item,
            Err(_) if self.0.len() >= ITEMS_MAX => return false,
            Err(index) => self.0.insert(index, item),
        }
        true
    }

    /// Removes the items with this hash. Returns `false` if there are none.
    pub(crate) fn remove(&mut self, hash: &Bytes<32>) -> bool {
        let range = range_of(&self.0, hash, |item| &item.hash);
        self.0.drain(range).count() > 0
    }

    /// The hits for a question, [`HITS_MAX`] at most.
    fn hits(&self, question: &Question, holder: Node) -> Vec<Hit> {
        let answers = self.0.iter().filter(|item| question.is_answered_by(item)).take(HITS_MAX);
        answers.map(|item| Hit { item: item.clone(), holder }).collect()
    }

    /// The messages that register all shared items: each page, and whether it is the first. There
    /// is one even without items, so that the receiver knows this peer.
    fn pages(&self) -> impl Iterator<Item = (bool, Vec<Item>)> {
        let pages =
            self.0.chunks(PAGE_MAX).map(<[Item]>::to_vec).chain(self.0.is_empty().then(Vec::new));
        pages.enumerate().map(|(index, items)| (index == 0, items))
    }

    /// The cache lines of the items, for prefetching.
    fn cache_lines(&self) -> impl Iterator<Item = *const u8> {
        cache_lines(&self.0[..self.0.len().min(PREFETCHED_ITEMS_MAX)])
    }

    /// The addresses of the items' names, for prefetching.
    fn name_addresses(&self) -> impl Iterator<Item = *const u8> {
        self.0.iter().take(PREFETCHED_ITEMS_MAX).map(|item| item.name.as_str().as_ptr())
    }

    /// A digest of the hashes of all shared items. If a server has the same digest, all items are
    /// registered there. It is a sum, so that two names of one content do not cancel out.
    fn digest(&self) -> u64 {
        self.0.iter().fold(0, |digest, item| digest.wrapping_add(hash_prefix(&item.hash)))
    }
}

/// The positions of the entries with this hash, in a list that is sorted by hash.
pub(crate) fn range_of<T>(
    sorted: &[T],
    hash: &Bytes<32>,
    hash_of: fn(&T) -> &Bytes<32>,
) -> Range<usize> {
    let start = sorted.partition_point(|entry| hash_of(entry) < hash);
    start..sorted.partition_point(|entry| hash_of(entry) <= hash)
}

/// The maximum encoded length of a list of hits, if a node takes at most `node_bytes` bytes.
const fn hits_len_max(node_bytes: usize) -> usize {
    1 + HITS_MAX * (<Item as Wire>::BYTES_MAX + node_bytes)
}

pub(crate) const fn larger(one: usize, other: usize) -> usize {
    if one > other { one } else { other }
}
