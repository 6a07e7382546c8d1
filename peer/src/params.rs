//! What a peer is made of.

use alloc::boxed::Box;

use synod_dht::content_routing::{self, Setup};
use synod_dht::{broadcast, neighbours, plumtree};

use crate::{Behaviour, ChainNodeParams, GossipParams};

/// The parts of a peer, for [`Peer::assemble`](crate::Peer::assemble).
#[derive(Clone, Debug, Default)]
pub struct Parts {
    /// Whether the peer is honest, or else how it misbehaves.
    pub behaviour: Behaviour,
    /// `None` for a peer without a chain.
    pub chain: Option<ChainParts>,
    /// `None` for a peer without overlays.
    pub overlays: Option<Setup>,
}

/// The parts of a peer with a chain.
#[derive(Clone, Debug)]
pub struct ChainParts {
    /// How blocks and transactions spread.
    pub gossip: Gossip,
    /// The parameters of the chain node.
    pub keeper: ChainNodeParams,
    /// The parameters of the neighbour selection.
    pub neighbours: neighbours::Params,
}

impl ChainParts {
    /// The parts with these parameters.
    pub const fn new(
        keeper: ChainNodeParams,
        gossip: Gossip,
        neighbours: neighbours::Params,
    ) -> Self {
        Self { gossip, keeper, neighbours }
    }
}

/// How blocks and transactions spread.
#[derive(Clone, Debug)]
pub enum Gossip {
    /// Down the routing table of one of the peer's overlays.
    Broadcast(broadcast::Params),
    /// Without a structure, so that a peer gets each item several times.
    Plain(GossipParams),
    /// On a spanning tree of the connections.
    Plumtree(plumtree::Params),
}

/// The parameters of [`Protocol::restore`](synod_machine::Protocol::restore): those of a peer with
/// a chain and plain gossip. [`Parts`] can say more.
#[derive(Clone, Debug)]
pub struct Params {
    /// Whether the peer is honest, or else how it misbehaves.
    pub behaviour: Behaviour,
    /// The parameters of content routing, or `None` for a peer without overlays.
    pub discovery: Option<Box<content_routing::Params>>,
    /// The parameters of the gossip router.
    pub gossip: GossipParams,
    /// The parameters of the chain node.
    pub keeper: ChainNodeParams,
    /// The parameters of the neighbour selection.
    pub neighbours: neighbours::Params,
}

impl From<Params> for Parts {
    fn from(params: Params) -> Self {
        let Params { behaviour, discovery, gossip, keeper, neighbours } = params;
        Self {
            behaviour,
            chain: Some(ChainParts::new(keeper, Gossip::Plain(gossip), neighbours)),
            overlays: discovery.map(|params| (*params).into()),
        }
    }
}
