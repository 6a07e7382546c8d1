//! [`Router`]: the part of a peer that spreads blocks and transactions, whatever its gossip.

use alloc::boxed::Box;

use synod_dht::gossip;
use synod_machine::{Out, Time};

use crate::gossip_router::GossipInput;
use crate::tree_router::TreeRouter;
use crate::{ChainNode, Gossip, GossipRouter, Item, Peer};

#[expect(clippy::large_enum_variant, reason = "an indirection would slow down each duplicate")]
pub(crate) enum Router {
    Plain(GossipRouter),
    Tree(Box<TreeRouter>),
}

impl Router {
    /// The router for a chain node that has not started yet.
    pub(crate) fn new(gossip: Gossip, node: &mut ChainNode) -> Self {
        let is_light = matches!(node, ChainNode::Light(_));
        let tree = match gossip {
            Gossip::Broadcast(params) => TreeRouter::broadcast(params, is_light),
            Gossip::Plain(params) => return Self::Plain(GossipRouter::new(params)),
            Gossip::Plumtree(params) => TreeRouter::plumtree(params, is_light),
        };
        if let ChainNode::Full(replica) = node {
            replica.gossip_by_tree();
        }
        Self::Tree(Box::new(tree))
    }

    pub(crate) fn start(&mut self, now: Time, out: &mut Out<Peer>) {
        if let Self::Plain(router) = self {
            router.start(now, out);
        }
    }

    /// Handles an input. If a new item arrived, returns it, and the chain node must validate it.
    #[inline]
    pub(crate) fn step(
        &mut self,
        now: Time,
        input: GossipInput,
        out: &mut Out<Peer>,
    ) -> Option<gossip::Event<Item>> {
        match self {
            Self::Plain(router) => router.step(now, input, out),
            Self::Tree(router) => router.step(now, input, out),
        }
    }

    /// Takes the items to publish and the verdicts of the chain node, and gives its other events to
    /// the host.
    #[inline]
    pub(crate) fn route(&mut self, now: Time, event: synod_consensus::Event, out: &mut Out<Peer>) {
        match self {
            Self::Plain(router) => router.route(now, event, out),
            Self::Tree(router) => router.route(now, event, out),
        }
    }

    pub(crate) fn check(&self) {
        match self {
            Self::Plain(router) => router.check(),
            Self::Tree(router) => router.check(),
        }
    }
}
