//! The host's interface to content routing: commands and events.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Bytes, PeerId};

use super::{Dht, SearchMode, Source};
use crate::Contact;
use crate::content::AddError;
use crate::overlay::{Cost, Failure, Id, Node, ProviderKey, QueryId};
use crate::search::{Hit, Item, Question};

/// A command from the host. The id of each request must be new.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command {
    /// Store some content on disk, and share it. Answered by [`Event::Added`].
    /// - `item`: the item, with the content's hash and length.
    Add { ticket: u64, item: Item, bytes: Vec<u8> },
    /// Search the items of the peers in `whom`, which the host already knows as providers. Answered
    /// by [`Event::Found`].
    Ask { query: QueryId, question: Question, whom: Vec<Node> },
    /// Like [`Command::Ask`], but ends as soon as these peers have sent enough hits.
    /// - `wanted`: the number of hits that is enough.
    AskUntil { query: QueryId, question: Question, whom: Vec<Node>, wanted: u16 },
    /// Take part in an [added](crate::plugin) overlay. A host gives this command before any peer
    /// connects.
    /// - `seed`: the seed of its random numbers.
    Enable { name: &'static str, seed: u64 },
    /// Download an item's content. Answered by [`Event::Fetched`].
    /// - `holders`: the peers that have the item, which are tried in this order.
    Fetch { query: QueryId, item: Item, holders: Vec<Node> },
    /// Search for items. Answered by [`Event::Found`].
    /// - `wanted`: the number of hits at other peers after which the search may end early.
    Find { query: QueryId, mode: SearchMode, question: Question, wanted: u16 },
    /// Answer an [`Event::Load`].
    /// - `bytes`: the requested content, or `None` if it no longer exists.
    Loaded { ticket: u32, bytes: Option<Vec<u8>> },
    /// Find the nodes closest to a key. Answered by [`Event::LookedUp`].
    Lookup { query: QueryId, table: Dht, key: Id },
    /// A connection to the given peer has opened.
    Met(Node),
    /// Share an item whose content the host keeps. An [`Event::Load`] asks the host for the content
    /// when it is needed.
    Offer(Item),
    /// Answer an [`Event::Providers`].
    Providers { query: QueryId, nodes: Vec<Node> },
    /// Stop sharing the content with this hash, under all its names.
    Remove(Bytes<32>),
    /// Wait this long for answers from now on, instead of the times in the parameters.
    /// - `hop`: the longest delay from one peer to the next.
    /// - `request`: the time after which an unanswered request has failed.
    SetTimeouts { hop: Duration, request: Duration },
    /// Sign this peer's provider records with its key, and take only signed records from others. A
    /// host whose peers are not all trusted gives this command before any other input.
    SignWith(Box<ProviderKey>),
    /// The given peer cannot be reached. A closed connection alone does not mean that, because a
    /// host may close idle ones and dial again.
    Unreachable(PeerId),
    /// Leave the overlays that have a way to do so, before this peer ends for good. It has left
    /// when its Chord node is no member any more.
    Leave,
    /// The given peer has ended for good.
    Left(Node),
    /// Publish the records of the shared items with this hash now, because other nodes have become
    /// responsible for its keys.
    Republish(Bytes<32>),
    /// Use these servers of the index from now on. Only the first
    /// [`SERVERS_MAX`](crate::search::index::SERVERS_MAX) are used.
    SetIndexServers(Vec<Node>),
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// A [`Command::Add`] has ended.
    Added { ticket: u64, result: Result<(), AddError> },
    /// A [`Command::Fetch`] has ended.
    /// - `result`: the content, and the peer that it came from.
    Fetched { query: QueryId, result: Result<(Vec<u8>, Node), Failure>, cost: Cost },
    /// A [`Command::Find`] or [`Command::Ask`] has ended.
    /// - `result`: at least one matching item, with a peer that has just said that it has it. This
    ///   peer's own items are included.
    /// - `cost`: the cost of the request. The hops are the messages in a row that took the question
    ///   to the first peer that knew a holder.
    Found { query: QueryId, result: Result<Vec<Hit>, Failure>, cost: Cost },
    /// The host must read some content, and answer with [`Command::Loaded`].
    /// - `ticket`: the id that the answer repeats.
    Load { ticket: u32, source: Source },
    /// A [`Command::Lookup`] has ended.
    /// - `result`: the closest nodes, the closest first. In Chord it is only the key's owner.
    LookedUp { query: QueryId, result: Result<Vec<Node>, Failure>, cost: Cost },
    /// A search has found these providers. The host must map them to nodes, and answer with
    /// [`Command::Providers`].
    Providers { query: QueryId, contacts: Vec<Contact> },
}
