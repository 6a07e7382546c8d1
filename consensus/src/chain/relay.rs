//! How the peers of a network pass transactions and blocks on.

use serde::{Deserialize, Serialize};

/// How transactions reach those who make blocks. All peers of a network must use the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum PaymentRoute {
    /// They are gossiped to all peers.
    Gossip,
    /// They are sent to the leader.
    Leader,
    /// They go from neighbour to neighbour, many in one message.
    Batches,
    /// Neighbours announce their ids, and each peer fetches a transaction once, as in Bitcoin.
    Announce,
}

impl PaymentRoute {
    /// Its name in commands and files.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Announce => "announce",
            Self::Batches => "batches",
            Self::Gossip => "gossip",
            Self::Leader => "leader",
        }
    }

    /// Whether replicas pass transactions on to their neighbours, without the gossip protocol.
    #[doc(hidden)]
    pub const fn is_by_neighbours(self) -> bool {
        match self {
            Self::Announce | Self::Batches => true,
            Self::Gossip | Self::Leader => false,
        }
    }

    /// Whether all peers learn of a transaction before it is in a block.
    pub(crate) const fn reaches_all(self) -> bool {
        match self {
            Self::Announce | Self::Batches | Self::Gossip => true,
            Self::Leader => false,
        }
    }
}

/// Transactions cannot go to the leader, because the engine has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{engine} has no leader that transactions could be sent to; use `gossip`")]
pub struct NoLeader {
    /// The engine's name.
    pub engine: &'static str,
}

/// How the peers of a network pass blocks on. All must use the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BlockRelay {
    /// What a peer sends to its neighbours when it has a new block.
    pub mode: RelayMode,
    /// Smaller blocks are padded to this many bytes on their way, as if they had transactions that
    /// are not simulated.
    pub bytes_min: u32,
}

/// What a peer sends to its neighbours when it has a new block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RelayMode {
    /// Its id. A neighbour that lacks the block requests it.
    Announce,
    /// Its header and short ids of its transactions (BIP 152). A neighbour requests the
    /// transactions that it lacks.
    Compact,
    /// Its header (BIP 130). A neighbour requests the block unless its own chain is longer.
    Headers,
    /// The block.
    #[default]
    Push,
}
