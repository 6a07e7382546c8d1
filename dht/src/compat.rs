//! Deprecated names of exported items, for programs that were written against them.
//!
//! Each submodule belongs to the module of the same name, which re-exports it; [`root`] belongs to
//! the crate's root. Traits and tuple structs are re-exported without a warning, because Rust has
//! no deprecated alias for them.

use crate::Chord;
use crate::overlay::{Distance, Id, Node};
use crate::search::Words;

/// Names at the root of the crate.
pub(crate) mod root {
    #[deprecated(note = "renamed to `GossipItem`")]
    #[doc(hidden)]
    pub use super::gossip::Parcel;

    /// The exchange of content.
    #[deprecated(note = "renamed to `ContentExchange`")]
    #[doc(hidden)]
    pub type Content = crate::ContentExchange;
    /// Content routing.
    #[deprecated(note = "renamed to `ContentRouting`")]
    #[doc(hidden)]
    pub type Discovery = crate::ContentRouting;

    /// The module of content routing.
    #[deprecated(note = "renamed to `content_routing`")]
    #[doc(hidden)]
    pub mod discovery {
        pub use crate::content_routing::*;
    }
}

/// Names in [`chord`](crate::chord).
pub(crate) mod chord {
    use crate::chord::{HOST_REQUESTS_MAX, LOOKUP_MESSAGES_MAX, LOST_NODES_MAX, LookupStyle};

    /// The maximum number of open requests of the host.
    #[deprecated(note = "renamed to `HOST_REQUESTS_MAX`")]
    #[doc(hidden)]
    pub const JOBS_MAX: usize = HOST_REQUESTS_MAX;
    /// The maximum number of lost nodes that a node remembers.
    #[deprecated(note = "renamed to `LOST_NODES_MAX`")]
    #[doc(hidden)]
    pub const LOST_MAX: usize = LOST_NODES_MAX;
    /// The maximum number of messages of one lookup.
    #[deprecated(note = "renamed to `LOOKUP_MESSAGES_MAX`")]
    #[doc(hidden)]
    pub const STEPS_MAX: u32 = LOOKUP_MESSAGES_MAX;
    /// The maximum number of keys that a node stores entries under.
    #[deprecated(note = "use `overlay::STORED_MAX`")]
    #[doc(hidden)]
    pub const KEYS_MAX: usize = crate::overlay::STORED_MAX;
    /// How a lookup travels.
    #[deprecated(note = "renamed to `LookupStyle`")]
    #[doc(hidden)]
    pub type Style = LookupStyle;
}

/// Names in [`content`](crate::content).
pub(crate) mod content {
    /// The exchange of content.
    #[deprecated(note = "renamed to `ContentExchange`")]
    #[doc(hidden)]
    pub type Content = crate::ContentExchange;
}

/// Names in [`content_routing`](crate::content_routing).
pub(crate) mod content_routing {
    use crate::Id;
    use crate::content_routing::{Dht, SearchMode, provider_keys, search_key};
    use crate::search::{Item, Question};

    /// Content routing.
    #[deprecated(note = "renamed to `ContentRouting`")]
    #[doc(hidden)]
    pub type Discovery = crate::ContentRouting;
    /// How to search.
    #[deprecated(note = "renamed to `SearchMode`")]
    #[doc(hidden)]
    pub type Mode = SearchMode;
    /// A distributed hash table (DHT).
    #[deprecated(note = "renamed to `Dht`")]
    #[doc(hidden)]
    pub type Table = Dht;

    /// The keys of an item's provider records.
    #[deprecated(note = "renamed to `provider_keys`")]
    #[doc(hidden)]
    pub fn keys_of(item: &Item) -> impl Iterator<Item = Id> + '_ {
        provider_keys(item)
    }

    /// The key of the provider records that answer a question.
    #[deprecated(note = "renamed to `search_key`")]
    #[doc(hidden)]
    pub fn key_for(question: &Question) -> Id {
        search_key(question)
    }
}

/// Names in [`gossip`](crate::gossip).
pub(crate) mod gossip {
    #[deprecated(note = "renamed to `GossipItem`")]
    #[doc(hidden)]
    pub use crate::gossip::GossipItem as Parcel;
    use crate::gossip::{GossipVerdict, ItemId, NEIGHBOURS_MAX};

    /// The id of an item.
    #[deprecated(note = "renamed to `ItemId`")]
    #[doc(hidden)]
    pub type Id = ItemId;
    /// The maximum number of neighbours that a protocol gossips with.
    #[deprecated(note = "renamed to `NEIGHBOURS_MAX`")]
    #[doc(hidden)]
    pub const LINKS_MAX: usize = NEIGHBOURS_MAX;
    /// The host's decision on an item that arrived.
    #[deprecated(note = "renamed to `GossipVerdict`")]
    #[doc(hidden)]
    pub type Verdict = GossipVerdict;
}

/// Names in [`kademlia`](crate::kademlia).
pub(crate) mod kademlia {
    use crate::kademlia::{
        BucketContact, HANDOVER_ENTRIES_MAX, HOST_REQUESTS_MAX, LOOKUP_REQUESTS_MAX,
        PENDING_REQUESTS_MAX, StoredEntry,
    };

    /// The maximum number of entries that a new contact is sent at once.
    #[deprecated(note = "renamed to `HANDOVER_ENTRIES_MAX`")]
    #[doc(hidden)]
    pub const HANDED_MAX: usize = HANDOVER_ENTRIES_MAX;
    /// The bound on pending requests.
    #[deprecated(note = "renamed to `PENDING_REQUESTS_MAX`")]
    #[doc(hidden)]
    pub const OPEN_MAX: usize = PENDING_REQUESTS_MAX;
    /// The maximum number of requests of one lookup.
    #[deprecated(note = "renamed to `LOOKUP_REQUESTS_MAX`")]
    #[doc(hidden)]
    pub const REQUESTS_MAX: u32 = LOOKUP_REQUESTS_MAX;
    /// The maximum number of open requests of the host.
    #[deprecated(note = "renamed to `HOST_REQUESTS_MAX`")]
    #[doc(hidden)]
    pub const TASKS_MAX: usize = HOST_REQUESTS_MAX;
    #[expect(deprecated, reason = "both DHTs have the same store")]
    pub use super::chord::KEYS_MAX;
    /// The maximum number of bytes of all stored values together.
    #[deprecated(note = "follows from `overlay::STORED_MAX`")]
    #[doc(hidden)]
    pub const VALUES_BYTES_MAX: usize =
        crate::overlay::STORED_MAX * crate::overlay::ENTRY_BYTES_MAX;
    /// A contact in a k-bucket.
    #[deprecated(note = "renamed to `BucketContact`")]
    #[doc(hidden)]
    pub type Contact = BucketContact;
    /// An entry that a node stores for its publisher.
    #[deprecated(note = "renamed to `StoredEntry`")]
    #[doc(hidden)]
    pub type Held = StoredEntry;
}

/// Names in [`overlay`](crate::overlay).
pub(crate) mod overlay {
    #[deprecated(note = "renamed to `QueryId`")]
    #[doc(hidden)]
    pub use crate::overlay::QueryId as Query;
}

/// Names in [`search`](crate::search).
pub(crate) mod search {
    use crate::search::SEARCHES_MAX;

    /// The maximum number of searches of the host at one time.
    #[deprecated(note = "renamed to `SEARCHES_MAX`")]
    #[doc(hidden)]
    pub const OPEN_MAX: usize = SEARCHES_MAX;
}

/// Names in [`search::flood`](crate::search::flood).
pub(crate) mod search_flood {
    use crate::search::flood::WAITING_WALKERS_MAX;

    /// The maximum number of walkers that wait at one peer.
    #[deprecated(note = "renamed to `WAITING_WALKERS_MAX`")]
    #[doc(hidden)]
    pub const HELD_MAX: usize = WAITING_WALKERS_MAX;
}

/// Names in [`search::superpeer`](crate::search::superpeer).
pub(crate) mod search_superpeer {
    use crate::search::superpeer::{ElectionRule, KNOWN_SUPERPEERS_MAX, REDUNDANCY_MAX};

    /// The maximum number of superpeers that a peer remembers.
    #[deprecated(note = "renamed to `KNOWN_SUPERPEERS_MAX`")]
    #[doc(hidden)]
    pub const KNOWN_MAX: usize = KNOWN_SUPERPEERS_MAX;
    /// When a peer is promoted to superpeer or demoted to leaf.
    #[deprecated(note = "renamed to `ElectionRule`")]
    #[doc(hidden)]
    pub type Rule = ElectionRule;
    /// The maximum number of superpeers of one leaf.
    #[deprecated(note = "renamed to `REDUNDANCY_MAX`")]
    #[doc(hidden)]
    pub const TIES_MAX: usize = REDUNDANCY_MAX;
}

impl Chord {
    /// This node.
    #[deprecated(note = "renamed to `node`")]
    #[doc(hidden)]
    pub const fn own(&self) -> Node {
        self.node()
    }
}

impl Distance {
    /// The position of the highest set bit.
    #[deprecated(note = "renamed to `log2`")]
    #[doc(hidden)]
    pub fn power(self) -> Option<u32> {
        self.log2()
    }
}

impl Id {
    /// The identifier `2^power` further on the circle.
    #[deprecated(note = "renamed to `finger_start`")]
    #[doc(hidden)]
    pub fn after(self, power: u32) -> Self {
        self.finger_start(power)
    }

    /// A uniformly random identifier.
    #[deprecated(note = "renamed to `random`")]
    #[doc(hidden)]
    pub fn draw(rng: &mut synod_machine::Rng) -> Self {
        Self::random(rng)
    }

    /// The identifier with one bit flipped.
    #[deprecated(note = "renamed to `with_flipped_bit`")]
    #[doc(hidden)]
    pub fn with_turned(self, index: u32) -> Self {
        self.with_flipped_bit(index)
    }
}

impl Words {
    /// Whether these words contain all of `others`.
    #[deprecated(note = "renamed to `contain_all`")]
    #[doc(hidden)]
    pub fn have(&self, others: &Self) -> bool {
        self.contain_all(others)
    }
}

/// Lets a protocol without records be a child of content routing.
#[doc(hidden)]
impl From<crate::gossip::Record> for crate::content_routing::Record {
    fn from(record: crate::gossip::Record) -> Self {
        match record {}
    }
}

#[cfg(test)]
mod tests {
    use crate::{content_routing, gossip};

    #[test]
    fn the_record_of_gossip_converts_to_that_of_content_routing() {
        let _: fn(gossip::Record) -> content_routing::Record = From::from;
    }
}
