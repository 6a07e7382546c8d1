//! What the overlays and searches have in common: identifiers, nodes, stored entries, and the cost
//! and failure of a request.
//!
//! A protocol knows another node as a [`Node`]: its identifier, and the host's handle for the peer.
//! A handle is meaningful on one host only, so messages are generic over the type that represents a
//! node. Protocols use [`Node`]. A host on real sockets replaces each node with a contact before it
//! sends a message, and each contact with a node when it receives one. In the simulator all peers
//! share the handles, and messages are delivered unchanged.

mod entry;
mod id;
pub(crate) mod provider;
pub(crate) mod requests;
pub(crate) mod store;

use core::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use synod_machine::{Bytes, PeerId, Wire};

pub use self::entry::{ENTRIES_MAX, ENTRY_BYTES_MAX, Entry, Quorum, QuorumError};
pub use self::id::{Distance, Id};
pub use self::provider::{PROVIDER_INTERVAL, PROVIDER_LIFETIME, ProviderKey};
pub use self::store::{Lease, PUBLISHERS_MAX, PutResult, STORED_MAX, Store};
use crate::content::CONTENT_BYTES_MAX;

/// A node of an overlay, as one host knows it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Node {
    /// The node's position in the identifier space: the hash of its public key.
    pub id: Id,
    /// The host's handle for the peer.
    pub peer: PeerId,
}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}@{:?}", self.id, self.peer)
    }
}

impl Serialize for Node {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (Bytes::from(self.id), self.peer.0).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (id, peer) = <(Bytes<32>, u32)>::deserialize(deserializer)?;
        Ok(Self { id: id.into(), peer: PeerId(peer) })
    }
}

impl Wire for Node {
    const BYTES_MAX: usize = 33 + 5;

    fn kind(&self) -> &'static str {
        "node"
    }
}

/// Identifies a request of the host. The event that answers the request has the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueryId(pub u64);

/// What a request cost up to its answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The length of the lookup's path, as the overlay's paper counts it.
    pub hops: u32,
    /// Messages that this node sent for the request, including lost ones, and those that other
    /// nodes are known to have sent.
    pub messages: u32,
    /// Distinct nodes that were queried.
    pub asked: u32,
    /// Requests to other nodes that timed out.
    pub timeouts: u32,
}

impl Cost {
    /// Adds the cost of a further step of the same request. The hops remain those of this step.
    pub const fn add(&mut self, other: Self) {
        self.messages += other.messages;
        self.asked += other.asked;
        self.timeouts += other.timeouts;
    }
}

/// A read of one page of the entries under a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Read {
    pub(crate) key: Id,
    /// The last publisher of the previous page.
    pub(crate) after: Option<Id>,
    pub(crate) quorum: Quorum,
    /// Whether the read waits for all replicas that answer, even if the quorum needs fewer.
    pub(crate) is_complete: bool,
}

impl Read {
    /// A read of the first page, which ends as early as its quorum allows.
    pub(crate) const fn first(key: Id, quorum: Quorum) -> Self {
        Self { key, after: None, quorum, is_complete: false }
    }
}

/// Why a request of the host failed. Every request ends, with a result or with one of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Failure {
    /// This node is not a member of the overlay.
    #[error("this node has not joined the overlay; try again when it has")]
    Apart,
    /// This node has too many open requests.
    #[error("this node has too many open requests; try again later")]
    Busy,
    /// The lookup reached its limit of requests, which no lookup in a correct overlay does.
    #[error("the lookup did not end within the allowed number of requests")]
    Lost,
    /// None of the queried nodes has the value.
    #[error("not found on any queried node")]
    NotFound,
    /// A step got no answer in time. Earlier ones may have, as when a DHT returns the record of a
    /// holder that has crashed.
    #[error("a node that was needed did not answer in time")]
    Silence,
    /// Only `got` replicas answered, and the request requires `expected`.
    #[error("{got} replicas answered, but {expected} are required")]
    TooFew { got: u8, expected: u8 },
    /// The value, or the item's content, is longer than allowed.
    #[error(
        "longer than allowed: a value has at most {ENTRY_BYTES_MAX} bytes, an item at most \
         {CONTENT_BYTES_MAX}"
    )]
    TooLong,
}

/// The 64-bit FNV-1a hash of no bytes.
pub(crate) const FNV_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
pub(crate) const FNV_PRIME: u64 = 0x0100_0000_01b3;

/// Continues an FNV-1a hash with more bytes.
pub(crate) fn fnv(hash: u64, bytes: &[u8]) -> u64 {
    bytes.iter().fold(hash, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(FNV_PRIME))
}

#[cfg(test)]
mod tests {
    use synod_machine::wire;

    use super::*;

    #[test]
    fn a_node_is_encoded_as_its_identifier_and_handle() {
        let node = Node { id: Id::from(Bytes([7; 32])), peer: PeerId(3) };
        let mut bytes = [7; 34];
        bytes[0] = 32;
        bytes[33] = 3;
        assert_eq!(wire::encode(&node), bytes);
        assert_eq!(wire::decode(&bytes), Ok(node));
        let longest = Node { peer: PeerId(u32::MAX), ..node };
        assert_eq!(wire::encode(&longest).len(), Node::BYTES_MAX);
    }
}
