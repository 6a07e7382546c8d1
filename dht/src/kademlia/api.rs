//! The host's interface to a Kademlia node: parameters, commands, events and timers.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::Rng;

use crate::overlay::{Cost, Entry, Failure, Id, Node, QueryId, Quorum};

/// The configuration of a node.
#[derive(Clone, Debug)]
pub struct Params {
    /// α: the number of parallel requests of a lookup, at least 1.
    pub alpha: u8,
    /// The time after which a stored entry expires, unless it is published again.
    pub expire: Duration,
    /// The number of consecutive failed requests to a contact after which another node replaces the
    /// contact.
    pub failures_max: u8,
    /// k: the size of a bucket and the number of nodes in an answer, from 1 to
    /// [`NODES_MAX`](super::NODES_MAX).
    pub k: u8,
    /// This node.
    pub node: Node,
    /// When a new node belongs in a full bucket, the least recently seen contact there is pinged,
    /// but at most once in this time.
    pub probe: Duration,
    /// The time without a lookup in a bucket's range after which the bucket is refreshed.
    pub refresh: Duration,
    /// The interval at which a node republishes the entries that it stores for others, unless
    /// another node does so.
    pub republish: Duration,
    /// The time after which an unanswered request has failed.
    pub request_time: Duration,
    /// The source of random choices.
    pub rng: Rng,
    /// The size of a bucket's replacement cache. The nodes in it are called spares.
    pub spares_max: u8,
}

impl Params {
    /// Creates a configuration with the paper's values, or with libp2p's where the paper gives
    /// none.
    pub const fn new(node: Node, rng: Rng) -> Self {
        const HOUR: Duration = Duration::from_secs(3_600);
        Self {
            alpha: 3,                                         // Section 2.3.
            expire: Duration::from_secs(24 * HOUR.as_secs()), // Section 2.5.
            // The paper has 5 (section 4.1), because datagrams are lost. These messages travel on
            // connections, so 2 are enough.
            failures_max: 2,
            k: 20, // Section 2.2.
            node,
            // The paper pings for each new node (section 2.2) or for none (section 4.1). In libp2p,
            // a new node waits for a minute before it replaces a contact.
            probe: Duration::from_secs(60),
            refresh: HOUR,   // Section 2.3.
            republish: HOUR, // Section 2.5.
            // Enough for a peer that must be dialled first. libp2p allows 10 s.
            request_time: Duration::from_secs(5),
            rng,
            // The paper gives no number, and libp2p has 1. A spare takes 40 bytes in each bucket.
            spares_max: 4,
        }
    }

    pub(super) fn check(&self) {
        assert!(self.alpha >= 1, "`alpha` must be at least 1");
        assert!(
            (1..=Quorum::REPLICAS_MAX).contains(&self.k),
            "`k` must be from 1 to {}",
            Quorum::REPLICAS_MAX
        );
        assert!(self.failures_max >= 1, "`failures_max` must be at least 1");
        assert!(!self.refresh.is_zero(), "`refresh` must be longer than 0");
        assert!(!self.republish.is_zero(), "`republish` must be longer than 0");
    }
}

/// A command from the host. Each is answered by one event.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command {
    /// Read the entries under a key. Answered by [`Event::Got`].
    /// - `quorum`: the number of closest nodes to read, and how many of them must answer. If one
    ///   answer is enough, the lookup ends with the first entries that it finds.
    Get { query: QueryId, key: Id, quorum: Quorum },
    /// Join the overlay. Answered by [`Event::Joined`].
    /// - `via`: the nodes to contact. The list is empty for the first node of an overlay.
    Join { via: Vec<Node> },
    /// Find the nodes closest to a key. Answered by [`Event::Found`].
    Lookup { query: QueryId, key: Id },
    /// Store an entry under a key, once. Answered by [`Event::Stored`].
    /// - `quorum`: the number of closest nodes to store the value on, and how many of them must
    ///   confirm.
    Put { query: QueryId, key: Id, entry: Entry, quorum: Quorum },
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// A [`Command::Lookup`] has ended.
    /// - `result`: the k closest nodes, the closest first, or all nodes if there are fewer. This
    ///   node is included if it is one of them.
    /// - `cost`: the cost of the request. The hops are those to the closest node that answered.
    Found { query: QueryId, result: Result<Vec<Node>, Failure>, cost: Cost },
    /// A [`Command::Get`] has ended.
    /// - `result`: the latest entry of each publisher, in the order of publishers.
    /// - `cost`: the cost of the request. If one answer was enough, the hops are those to the node
    ///   that had the entries, and otherwise those to the closest node that answered.
    Got { query: QueryId, result: Result<Vec<Entry>, Failure>, cost: Cost },
    /// A [`Command::Join`] has ended.
    Joined { result: Result<(), Failure>, cost: Cost },
    /// A [`Command::Put`] has ended.
    /// - `result`: the number of replicas that have confirmed the value so far.
    Stored { query: QueryId, result: Result<u8, Failure>, cost: Cost },
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// An entry must be published again, or expires.
    Keep,
    /// A bucket must be refreshed.
    Refresh,
    /// A request may have timed out.
    Request,
}
