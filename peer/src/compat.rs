//! Deprecated names of this crate's items, for programs written against an earlier release.

use synod_consensus::ChainTip;
use synod_dht::ContentRouting;
use synod_ledger::{BlockId, Height};
use synod_machine::PeerId;

use crate::{ChainNode, ChainNodeParams, GossipRouter, Peer};

/// Names at the root of the crate.
pub(crate) mod root {
    #[expect(deprecated, reason = "old names stay exported")]
    pub use super::{Carrier, Keeper, KeeperParams};
}

/// The old name of [`GossipRouter`].
#[deprecated(note = "renamed to `GossipRouter`")]
#[doc(hidden)]
pub type Carrier = GossipRouter;

/// The old name of [`ChainNode`].
#[deprecated(note = "renamed to `ChainNode`")]
#[doc(hidden)]
pub type Keeper = ChainNode;

/// The old name of [`ChainNodeParams`].
#[deprecated(note = "renamed to `ChainNodeParams`")]
#[doc(hidden)]
pub type KeeperParams = ChainNodeParams;

impl ChainNode {
    /// The old name of [`tip_of`](Self::tip_of).
    #[deprecated(note = "renamed to `tip_of`")]
    #[doc(hidden)]
    pub fn claim(&self, peer: PeerId) -> Option<ChainTip> {
        self.tip_of(peer)
    }
}

impl Peer {
    /// The old name of [`gossip_router`](Self::gossip_router).
    #[deprecated(note = "renamed to `gossip_router`")]
    #[doc(hidden)]
    pub const fn carrier(&self) -> &GossipRouter {
        self.gossip_router()
    }

    /// The old name of [`content_routing`](Self::content_routing).
    #[deprecated(note = "renamed to `content_routing`")]
    #[doc(hidden)]
    pub fn discovery(&self) -> Option<&ContentRouting> {
        self.content_routing()
    }

    /// The old name of [`chain_node`](Self::chain_node).
    #[deprecated(note = "renamed to `chain_node`")]
    #[doc(hidden)]
    pub const fn keeper(&self) -> &ChainNode {
        self.chain_node()
    }

    /// The old name of [`published_ancestor`](Self::published_ancestor).
    #[deprecated(note = "renamed to `published_ancestor`")]
    #[doc(hidden)]
    pub fn shown(&self, height: Height, id: BlockId) -> BlockId {
        self.published_ancestor(height, id)
    }
}
