//! The exchange of content: downloads items from the peers that have them, and serves the items
//! that this peer shares.
//!
//! An *item* describes some content by name, keywords, hash and length. The peers that have the
//! content are the item's *holders*, which overlays and searches find. A download tries one holder
//! after the other, requests the content piece by piece, and checks it against the item's hash.
//!
//! The content of a shared item is either on this peer's disk, in pieces that are read on request,
//! or provided by the host, such as the blocks of a ledger. Items with different names may have the
//! same content, which is stored once.

mod fetch;
mod message;
mod serve;

use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use sha2::{Digest, Sha256};
use synod_machine::{Bytes, Input, Key, Out, PeerId, Protocol, Time};

use self::fetch::Request;
pub use self::message::{Message, Record};
pub use self::serve::KEYSPACE_ITEM;
use self::serve::Load;
use crate::overlay::{Cost, Failure, Node, QueryId};
use crate::search::{Hit, ITEMS_MAX, Item, Question, range_of};

/// The maximum length of an item's content, in bytes. A peer holds the content in memory while it
/// adds or downloads the item.
pub const CONTENT_BYTES_MAX: u64 = 16 << 20;
/// The length of each piece but the last, in bytes.
pub(crate) const PIECE_BYTES: usize = 256 << 10;
/// The maximum number of open requests of the host. Further ones fail with [`Failure::Busy`].
pub const REQUESTS_MAX: usize = 64;
/// The maximum number of holders that one request of the host contacts.
pub const HOLDERS_MAX: usize = 32;
/// The maximum number of pieces that are read for other peers at the same time. Further requests
/// are answered as if the piece did not exist.
pub(crate) const LOADS_MAX: usize = 256;

/// The time after which a download gives up a holder that has not sent the requested piece.
const PIECE_TIMEOUT: Duration = Duration::from_secs(5);
/// The default time after which a [`Command::Ask`] ends, even if some peers have not answered.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the SHA-256 hash of some content.
pub fn hash_of(content: &[u8]) -> Bytes<32> {
    Bytes(Sha256::digest(content).into())
}

/// A command from the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command {
    /// Store some content on disk, and share it. Answered by [`Event::Added`].
    /// - `item`: the item, with the content's hash and length.
    Add { ticket: u64, item: Item, bytes: Vec<u8> },
    /// Ask peers which of their items answer a question. Answered by [`Event::Answered`].
    /// - `whom`: the peers to ask. Only the first [`HOLDERS_MAX`] are used.
    Ask { query: QueryId, question: Question, whom: Vec<Node> },
    /// Download an item's content. Answered by [`Event::Fetched`].
    /// - `holders`: the item's holders, which are tried in this order. Only the first
    ///   [`HOLDERS_MAX`] are used.
    Fetch { query: QueryId, item: Item, holders: Vec<Node> },
    /// Answers [`Event::Load`].
    /// - `bytes`: the requested bytes, or `None` if they do not exist any more.
    Loaded { ticket: u32, bytes: Option<Vec<u8>> },
    /// Share an item whose content the host provides, with [`Event::Load`].
    Offer(Item),
    /// Stop sharing the content with this hash under all its names, and delete it from disk.
    Remove(Bytes<32>),
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// A [`Command::Add`] has ended.
    Added { ticket: u64, item: Item, result: Result<(), AddError> },
    /// A [`Command::Ask`] has ended.
    /// - `result`: the items that answer the question, or a failure if no peer has sent a valid
    ///   answer.
    Answered { query: QueryId, result: Result<Vec<Hit>, Failure>, cost: Cost },
    /// A [`Command::Fetch`] has ended.
    /// - `result`: the content, and the holder that it came from.
    Fetched { query: QueryId, result: Result<(Vec<u8>, Node), Failure>, cost: Cost },
    /// The host must read some content, and answer with [`Command::Loaded`].
    /// - `ticket`: the id that the answer repeats.
    Load { ticket: u32, source: Source },
}

/// Where the content of a shared item is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// On disk: the bytes of the [`Record::Piece`] under this key.
    Disk(Key),
    /// With the host, the content's owner, which returns the whole content.
    Owner(Item),
}

/// Why an item was not added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddError {
    /// The content is empty.
    #[error("the content is empty; an item has at least one byte")]
    Empty,
    /// This peer already shares the maximum number of items.
    #[error("this node shares {ITEMS_MAX} items, which is the maximum; remove one first")]
    Full,
    /// The content is too long.
    #[error("the content is too long; an item has at most {CONTENT_BYTES_MAX} bytes")]
    TooLong,
}

/// The timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A request may have timed out.
    Expire,
}

/// The state machine that exchanges content with other peers.
#[derive(Debug)]
pub struct ContentExchange {
    own: Node,
    /// The shared items, sorted by hash and name.
    shared: Vec<SharedItem>,
    requests: Vec<Request>,
    loads: Vec<Load>,
    /// The number of the last request or load.
    last_number: u32,
    /// When [`Timer::Expire`] fires, if it is set.
    timer_at: Option<Time>,
    pub(crate) ask_timeout: Duration,
}

#[derive(Debug)]
struct SharedItem {
    item: Item,
    /// Whether the content is on this peer's disk. Otherwise the host provides it.
    is_on_disk: bool,
}

impl ContentExchange {
    /// Returns the shared items, sorted by hash and name.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.shared.iter().map(|shared| &shared.item)
    }

    /// Returns the shared items whose content is on this peer's disk, sorted by hash and name.
    pub fn stored(&self) -> impl Iterator<Item = &Item> {
        self.shared.iter().filter(|shared| shared.is_on_disk).map(|shared| &shared.item)
    }

    /// Returns the shared items with this content, one for each of its names.
    pub fn items_of(&self, hash: &Bytes<32>) -> impl Iterator<Item = &Item> + use<'_> {
        self.shared[self.range(hash)].iter().map(|shared| &shared.item)
    }

    /// Returns where the content of a shared item is: its pieces on disk, in order, or the host.
    pub fn sources(&self, hash: &Bytes<32>) -> Option<Vec<Source>> {
        let shared = self.with_content(hash)?;
        if !shared.is_on_disk {
            return Some([Source::Owner(shared.item.clone())].into());
        }
        let pieces = 0..serve::piece_count(shared.item.bytes);
        Some(pieces.map(|piece| Source::Disk(serve::piece_key(hash, piece))).collect())
    }

    fn position(&self, item: &Item) -> Result<usize, usize> {
        self.shared.binary_search_by_key(&item.id(), |shared| shared.item.id())
    }

    fn range(&self, hash: &Bytes<32>) -> Range<usize> {
        range_of(&self.shared, hash, |shared| &shared.item.hash)
    }

    /// An item with this content, preferably one on disk.
    fn with_content(&self, hash: &Bytes<32>) -> Option<&SharedItem> {
        self.shared[self.range(hash)].iter().max_by_key(|shared| shared.is_on_disk)
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Add { ticket, item, bytes } => {
                let result = self.add(item.clone(), &bytes, out);
                out.emit(Event::Added { ticket, item, result });
            }
            Command::Ask { query, question, whom } => {
                self.ask(now, query, question, whom, usize::MAX, out)
            }
            Command::Fetch { query, item, holders } => {
                self.on_fetch(now, query, item, holders, out)
            }
            Command::Loaded { ticket, bytes } => self.on_loaded(ticket, bytes, out),
            Command::Offer(item) => self.offer(item),
            Command::Remove(hash) => self.remove(&hash, out),
        }
    }

    fn on_message(&mut self, now: Time, from: PeerId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Ask { request, question } => self.on_ask(from, request, &question, out),
            Message::Get { request, hash, piece } => self.on_get(from, request, hash, piece, out),
            Message::Have { request, items } => self.on_have(from, request, items, out),
            Message::Piece { request, bytes } => self.on_piece(now, from, request, &bytes, out),
        }
    }

    fn next_number(&mut self) -> u32 {
        self.last_number = self.last_number.wrapping_add(1);
        self.last_number
    }
}

impl Protocol for ContentExchange {
    type Params = Node;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Record;

    fn restore(own: Node, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let items = disk.filter_map(|(key, record)| match record {
            Record::Item(item) => Some((key, item.composed())),
            // Pieces are in a cold keyspace, which `restore` does not receive.
            Record::Piece(_) => None,
        });
        let mut items: Vec<(Key, Item)> = items.collect();
        // Of two records of one item, the one under its bare hash is older.
        items.sort_by_key(|(key, it)| (it.hash, it.name.clone(), key.name == it.hash));
        items.dedup_by(|(_, older), (_, newer)| older.id() == newer.id());
        let shared = items.into_iter().map(|(_, item)| SharedItem { item, is_on_disk: true });
        let shared = shared.collect();
        Self {
            own,
            shared,
            requests: Vec::new(),
            loads: Vec::new(),
            last_number: 0,
            timer_at: None,
            ask_timeout: ASK_TIMEOUT,
        }
    }

    fn start(&mut self, _: Time, _: &mut Out<Self>) {}

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { from, message } => self.on_message(now, from, message, out),
            Input::PeerDown(peer) => self.on_peer_down(now, peer, out),
            // Only a request to the peer shows whether it has an item.
            Input::PeerUp(_) => {}
            Input::Timer(Timer::Expire) => self.on_expire(now, out),
        }
    }

    /// Asserts these invariants:
    /// 1. Shared items, requests and loads are bounded.
    /// 2. A timer is set for each request.
    fn check(&self) {
        assert!(self.shared.len() <= ITEMS_MAX, "shared items must be bounded");
        assert!(self.requests.len() <= REQUESTS_MAX, "requests must be bounded");
        assert!(self.loads.len() <= LOADS_MAX, "loads must be bounded");
        let is_timed = |deadline| self.timer_at.is_some_and(|at| at <= deadline);
        assert!(self.next_deadline().is_none_or(is_timed), "a timer must be set for each request");
    }
}

#[cfg(test)]
mod tests;
