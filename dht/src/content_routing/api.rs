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
pub enum Command {
    /// Store some content on disk, and share it. Answered by [`Event::Added`].
    Add {
        /// The request's id.
        ticket: u64,
        /// The item, with the content's hash and length.
        item: Item,
        /// The content.
        bytes: Vec<u8>,
    },
    /// Search the items of the peers in `whom`, which the host already knows as providers. Answered by
    /// [`Event::Found`].
    Ask {
        /// The request's id.
        query: QueryId,
        /// What to search for.
        question: Question,
        /// The peers to ask.
        whom: Vec<Node>,
    },
    /// Like [`Command::Ask`], but ends as soon as these peers have sent enough hits.
    AskUntil {
        /// The request's id.
        query: QueryId,
        /// What to search for.
        question: Question,
        /// The peers to ask.
        whom: Vec<Node>,
        /// The number of hits that is enough.
        wanted: u16,
    },
    /// Download an item's content. Answered by [`Event::Fetched`].
    Fetch {
        /// The request's id.
        query: QueryId,
        /// The item.
        item: Item,
        /// The peers that have the item, which are tried in this order.
        holders: Vec<Node>,
    },
    /// Search for items. Answered by [`Event::Found`].
    Find {
        /// The request's id.
        query: QueryId,
        /// How to search.
        mode: SearchMode,
        /// What to search for.
        question: Question,
        /// The number of hits at other peers after which the search may end early.
        wanted: u16,
    },
    /// Answer an [`Event::Load`].
    Loaded {
        /// The event's id.
        ticket: u32,
        /// The requested content, or `None` if it no longer exists.
        bytes: Option<Vec<u8>>,
    },
    /// Find the nodes closest to a key. Answered by [`Event::LookedUp`].
    Lookup {
        /// The request's id.
        query: QueryId,
        /// The distributed hash table to search.
        table: Dht,
        /// The key.
        key: Id,
    },
    /// A connection to the given peer has opened.
    Met(Node),
    /// Share an item whose content the host keeps. An [`Event::Load`] asks the host for the content when it is needed.
    Offer(Item),
    /// Answer an [`Event::Providers`].
    Providers {
        /// The search's id, from the event.
        query: QueryId,
        /// The providers as nodes, with the host's handles.
        nodes: Vec<Node>,
    },
    /// Stop sharing the item with this hash.
    Remove(Bytes<32>),
    /// Wait this long for answers from now on, instead of the times in the parameters.
    SetTimeouts {
        /// The longest delay from one peer to the next.
        hop: Duration,
        /// The time after which an unanswered request has failed.
        request: Duration,
    },
    /// Sign this peer's provider records with its key, and take only signed records from others. A host whose peers are
    /// not all trusted gives this command before any other input.
    SignWith(Box<ProviderKey>),
    /// The given peer cannot be reached. A closed connection alone does not mean that, because a host may close idle
    /// ones and dial again.
    Unreachable(PeerId),
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A [`Command::Add`] has ended.
    Added {
        /// The request's id.
        ticket: u64,
        /// Whether the item is on disk and shared.
        result: Result<(), AddError>,
    },
    /// A [`Command::Fetch`] has ended.
    Fetched {
        /// The request's id.
        query: QueryId,
        /// The content, and the peer that it came from.
        result: Result<(Vec<u8>, Node), Failure>,
        /// The cost of the request.
        cost: Cost,
    },
    /// A [`Command::Find`] or [`Command::Ask`] has ended.
    Found {
        /// The request's id.
        query: QueryId,
        /// At least one matching item, with the peer that has it. This peer's own items are included.
        result: Result<Vec<Hit>, Failure>,
        /// The cost of the request. The hops are counted to the first item found or, in a distributed hash table, to
        /// the provider records.
        cost: Cost,
    },
    /// The host must read some content, and answer with [`Command::Loaded`].
    Load {
        /// The id that the answer repeats.
        ticket: u32,
        /// Where the content is.
        source: Source,
    },
    /// A [`Command::Lookup`] has ended.
    LookedUp {
        /// The request's id.
        query: QueryId,
        /// The closest nodes, the closest first. In Chord it is only the key's owner.
        result: Result<Vec<Node>, Failure>,
        /// The cost of the request.
        cost: Cost,
    },
    /// A search has found these providers. The host must map them to nodes, and answer with [`Command::Providers`].
    Providers {
        /// The search's id.
        query: QueryId,
        /// The providers.
        contacts: Vec<Contact>,
    },
}
