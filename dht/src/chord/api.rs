//! The host's interface to a Chord node: parameters, commands, events and timers.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::Rng;

use super::message::SUCCESSORS_MAX;
use crate::overlay::{Cost, Entry, Failure, Id, Node, QueryId, Quorum};

/// The configuration of a node.
#[derive(Clone, Debug)]
pub struct Params {
    /// The number of fingers that are checked in each round.
    pub fingers_per_round: u16,
    /// This node.
    pub own: Node,
    /// The mean time between two checks of the stored entries' replicas.
    pub repair: Duration,
    /// The number of replicas of each entry: at most [`Quorum::REPLICAS_MAX`], and at most one more
    /// than `successors`.
    pub replicas: u8,
    /// The source of random choices.
    pub rng: Rng,
    /// The mean time between two rounds of stabilisation. Each interval is random, from 0.5 to 1.5
    /// times the mean.
    pub round: Duration,
    /// Whether lookups use the whole successor list, and not only its first node.
    pub shortcut: bool,
    /// The length of the successor list, at most [`SUCCESSORS_MAX`].
    pub successors: usize,
    /// The time after which an unanswered request has failed.
    pub time_out: Duration,
}

impl Params {
    /// Creates a configuration with the papers' values.
    pub const fn new(own: Node, rng: Rng) -> Self {
        Self {
            // SIGCOMM, figure 7: fix_fingers checks one finger.
            fingers_per_round: 1,
            own,
            // Two rounds of stabilisation, so that the ring is mostly stable again when replicas
            // are checked.
            repair: Duration::from_secs(60),
            replicas: 3, // The usual N in DeCandia et al. 2007, "Dynamo", section 6.
            rng,
            // SIGCOMM, section 6.5: "at randomized intervals averaging 30 seconds".
            round: Duration::from_secs(30),
            shortcut: true, // ToN, section IV-E.3.
            // ToN, section V-D, uses 2·log2 N successors for a thousand nodes or more. Eight are
            // enough for some tens of nodes.
            successors: 8,
            // SIGCOMM, section 6.5.
            time_out: Duration::from_millis(500),
        }
    }

    pub(super) fn check(&self) {
        assert!(self.successors > 0, "`successors` must be at least 1");
        assert!(self.successors <= SUCCESSORS_MAX, "`successors` must be at most {SUCCESSORS_MAX}");
        assert!(self.replicas > 0, "`replicas` must be at least 1");
        assert!(
            self.replicas <= Quorum::REPLICAS_MAX,
            "`replicas` must be at most {}",
            Quorum::REPLICAS_MAX
        );
        assert!(
            usize::from(self.replicas) <= self.successors + 1,
            "`replicas` must be at most `successors` + 1"
        );
        assert!(self.round.as_nanos() > 1, "`round` must be longer than 1 ns");
        assert!(self.repair.as_nanos() > 1, "`repair` must be longer than 1 ns");
        assert!(!self.time_out.is_zero(), "`time_out` must be longer than 0");
    }
}

/// A command from the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Command {
    /// Read the entries under a key. Answered by [`Event::Got`].
    /// - `quorum`: the number of replicas to read, and how many of them must answer.
    Get { query: QueryId, key: Id, quorum: Quorum },
    /// Join the ring of one of these nodes, or start a new ring if there are none. A node that is
    /// already on a ring checks whether these nodes are on another ring, and if so merges the two.
    /// Answered by [`Event::Joined`].
    /// - `via`: the nodes to contact, in this order. Only the first
    ///   [`LOST_NODES_MAX`](super::LOST_NODES_MAX) are used.
    Join { via: Vec<Node> },
    /// Hand over all stored entries and leave the ring. Answered by [`Event::Left`].
    Leave,
    /// Find the owner of a key. Answered by [`Event::LookedUp`].
    Lookup { query: QueryId, key: Id },
    /// Store an entry under a key. This fails if the entry's value is too long. Answered by
    /// [`Event::Put`].
    /// - `quorum`: the number of replicas to write, and how many of them must confirm.
    Put { query: QueryId, key: Id, entry: Entry, quorum: Quorum },
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Event {
    /// A [`Command::Get`] has ended.
    /// - `result`: the latest entry of each publisher, in the order of publishers.
    Got { query: QueryId, result: Result<Vec<Entry>, Failure>, cost: Cost },
    /// A [`Command::Join`] has ended.
    Joined { result: Result<(), Failure>, cost: Cost },
    /// A [`Command::Leave`] has ended: the node is on no ring.
    Left,
    /// A [`Command::Lookup`] has ended.
    /// - `result`: the key's owner, which has confirmed that it is alive.
    /// - `cost`: the cost of the request. Its hops are the nodes on the path up to the key's
    ///   predecessor, as in SIGCOMM's figure 10.
    LookedUp { query: QueryId, result: Result<Node, Failure>, cost: Cost },
    /// A [`Command::Put`] has ended.
    /// - `result`: the number of replicas that have confirmed the entry so far.
    Put { query: QueryId, result: Result<u8, Failure>, cost: Cost },
}

/// The timers of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A request may have timed out.
    Expire,
    /// The replicas of the stored entries must be checked.
    Repair,
    /// A round of stabilisation must start.
    Round,
}
