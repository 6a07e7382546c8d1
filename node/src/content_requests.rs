//! Requests to find, fetch and share content, and their results.

use std::time::Duration;

use synod_dht::Id;
use synod_dht::content::AddError;
use synod_dht::content_routing::{Dht, SearchMode};
use synod_dht::overlay::{Cost, Failure};
use synod_dht::search::{Item, Question};
use synod_machine::Bytes;
use tokio::sync::oneshot;

use crate::handle::NodeHandle;
use crate::net::PeerId;

/// What executes a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchBackend {
    /// libp2p's Kademlia.
    Libp2p,
    /// One of this project's overlays or searches.
    Ours(SearchMode),
}

/// A request to the protocol thread.
#[derive(Debug)]
pub enum ContentRequest {
    /// Store an item and share it.
    Add {
        /// Its description, with the hash and length of the content.
        item: Item,
        /// The content.
        bytes: Vec<u8>,
        /// Receives the result once the item is on disk.
        reply: oneshot::Sender<Result<(), AddError>>,
    },
    /// Fetch an item from other peers.
    Fetch {
        /// The item.
        item: Item,
        /// Peers that have the item. They are asked in this order until one sends the content.
        holders: Vec<PeerId>,
        /// Receives the result.
        reply: oneshot::Sender<FetchResult>,
    },
    /// Search for items.
    Find {
        /// What executes the search.
        backend: SearchBackend,
        /// The query.
        question: Question,
        /// The search may end early once it has this many different hits.
        wanted: u16,
        /// Receives the result.
        reply: oneshot::Sender<FindResult>,
    },
    /// Leave the overlays in order if the node is drained, because it then ends for good.
    Leave {
        /// Notified when the node may end.
        reply: oneshot::Sender<()>,
    },
    /// Find the nodes that are closest to a key.
    Lookup {
        /// The overlay, or `None` for libp2p's Kademlia.
        table: Option<Dht>,
        /// The key.
        key: Id,
        /// Receives the result.
        reply: oneshot::Sender<LookupResult>,
    },
    /// Share blocks and transactions of this node's ledger, in place of a node that leaves.
    Offer {
        /// Their items.
        items: Vec<Item>,
        /// Receives the items, or none if the node does not share its ledger.
        reply: oneshot::Sender<Vec<Item>>,
    },
    /// Stop sharing an item.
    Remove {
        /// The hash of its content.
        hash: Bytes<32>,
        /// Receives whether the item was shared.
        reply: oneshot::Sender<bool>,
    },
    /// Publish the provider records of shared items now.
    Republish {
        /// The hashes of their content.
        hashes: Vec<Bytes<32>>,
        /// Receives those of the items that are shared.
        reply: oneshot::Sender<Vec<Item>>,
    },
}

impl NodeHandle {
    /// Waits for a [`ContentRequest::Leave`], but not for long: records that are not handed over
    /// are published again by their providers.
    pub async fn leave_overlays(&self) {
        let left = self.request_content(|reply| ContentRequest::Leave { reply });
        let _ = tokio::time::timeout(LEAVE_TIME_MAX, left).await;
    }
}

/// Enough for one unanswered request of Chord, and well within the time that a node has to stop.
const LEAVE_TIME_MAX: Duration = Duration::from_secs(3);

/// The result of a fetch.
#[derive(Clone, Debug, PartialEq)]
pub struct FetchResult {
    /// The content and the peer that sent it.
    pub result: Result<(Vec<u8>, PeerId), Failure>,
    /// The cost of the request.
    pub cost: Cost,
}

/// The result of a search.
#[derive(Clone, Debug, PartialEq)]
pub struct FindResult {
    /// At least one hit, or why there is none.
    pub result: Result<Vec<FindHit>, Failure>,
    /// The cost of the request.
    pub cost: Cost,
    /// Whether the search suspects Sybils next to its key; `None` if it has not tested that.
    pub alarm: Option<bool>,
}

/// An item and a peer that has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FindHit {
    /// The item.
    pub item: Item,
    /// The peer.
    pub peer: PeerId,
}

/// The result of a lookup.
#[derive(Clone, Debug, PartialEq)]
pub struct LookupResult {
    /// The peers closest to the key, the closest first.
    pub result: Result<Vec<PeerId>, Failure>,
    /// The cost of the request.
    pub cost: Cost,
}
