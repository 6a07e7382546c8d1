//! [`SelfishPool`]: the secret blocks of a selfish miner, and when it publishes them (Eyal and
//! Sirer 2014, "Majority is not enough: Bitcoin mining is vulnerable", Algorithm 1).
//!
//! The miner's replica is honest: it mines on the best tip that it knows, and in a tie on the one
//! that it knew first. While the secret branch is the longest, that is the secret tip. The pool
//! withholds each block that the replica finds. When the public chain has grown, by one block or by
//! several at once, the pool publishes as many secret blocks as Algorithm 1 says. In all messages,
//! the replica's chain seems to end below the secret blocks.
//!
//! The paper assumes that there is one public branch, or two in a tie. Here honest miners may also
//! fork. The pool therefore compares its branch with the best public block. A tie exists if that
//! block is the pool's own and another block has the same weight. Like the paper, the pool measures
//! branches in blocks. After a retarget, blocks can have different weights. If a shorter public
//! branch outweighs the secret one, the pool publishes its secret blocks and starts again.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_consensus::adversary::{SelfishAction, SelfishMining};
use synod_consensus::engine::Makers;
use synod_consensus::{
    ChainTip, Event as ReplicaEvent, GossipItem, Message as ReplicaMessage, Replica,
};
use synod_ledger::{Block, BlockId, BlockNode, BlockTree, Height};
use synod_machine::{Bytes, Out, Time};

use crate::behaviour::distort_effects;
use crate::router::Router;
use crate::{Behaviour, ChainNode, Message, Peer};

/// The maximum number of secret blocks. A full pool publishes its first block whenever it finds
/// another.
///
/// With half of the hash power or more, the lead would grow without limit. With 45 % it reaches
/// this maximum with a probability of three in a million ((0.45 / 0.55)^64). A replica ignores
/// gossiped blocks that are more than 100 blocks below its tip (`STALE_DEPTH` in
/// `synod-consensus`), so with a longer lead the pool would not learn of public blocks.
const SECRET_MAX: usize = 64;

/// The secret blocks of a selfish miner.
#[derive(Debug)]
pub(crate) struct SelfishPool {
    /// The secret branch, in ascending order of height. Its last block is the tip of the replica.
    secret: VecDeque<Block>,
    /// The last secret block that was published.
    last_published: Option<BlockId>,
    /// The height of the best public block.
    public_height: Height,
}

impl SelfishPool {
    /// An empty pool. All blocks that the replica knows count as public.
    fn new(tree: &BlockTree) -> Self {
        Self { secret: VecDeque::new(), last_published: None, public_height: tree.best().height() }
    }

    /// Adds a block that the pool has found, and returns the blocks to publish (Algorithm 1, "on My
    /// pool found a block").
    fn on_own_block(&mut self, tree: &BlockTree, block: Block) -> Vec<Block> {
        let parent = block.header().parent;
        assert!(
            self.secret.back().is_none_or(|last| last.id() == parent),
            "the pool must mine on its own tip"
        );
        let action = match self.last_published == Some(parent)
            && self.secret.is_empty()
            && is_tied(tree, &parent)
        {
            true => SelfishMining::with_branches(1, 1).on_own_block(),
            false => SelfishMining::with_branches(self.secret.len() as u64, 0).on_own_block(),
        };
        self.secret.push_back(block);
        let publish_count = match action {
            SelfishAction::PublishAll => self.secret.len(),
            SelfishAction::Adopt | SelfishAction::Hold | SelfishAction::PublishFirst => {
                self.secret.len().saturating_sub(SECRET_MAX)
            }
        };
        self.publish(tree, publish_count)
    }

    /// Returns the blocks to publish after a step in which the public chain may have grown
    /// (Algorithm 1, "on Others found a block", applied once for each new public block).
    pub(crate) fn on_public_blocks(&mut self, tree: &BlockTree) -> Vec<Block> {
        if self.secret.back().is_some_and(|last| last.id() != tree.best().id()) {
            return self.publish(tree, self.secret.len());
        }
        let public_height = self.best_public(tree).height();
        let secret_count = self.secret.len();
        let new_blocks = public_height.0.saturating_sub(self.public_height.0);
        let mut algorithm = SelfishMining::with_branches(secret_count as u64, 0);
        let mut publish_count = 0;
        for _ in 0..new_blocks {
            match algorithm.on_others_block() {
                // `publish_count` already includes all secret blocks.
                SelfishAction::Adopt => break,
                SelfishAction::Hold => {}
                SelfishAction::PublishAll => publish_count = secret_count,
                SelfishAction::PublishFirst => publish_count += 1,
            }
        }
        self.public_height = public_height;
        self.publish(tree, publish_count)
    }

    /// Returns all secret blocks, which the pool publishes when the peer stops being selfish.
    fn close(mut self, tree: &BlockTree) -> Vec<Block> {
        self.publish(tree, self.secret.len())
    }

    /// Removes the first `count` secret blocks, and returns them to be published.
    fn publish(&mut self, tree: &BlockTree, count: usize) -> Vec<Block> {
        let published: Vec<Block> = self.secret.drain(..count).collect();
        if let Some(last) = published.last() {
            self.last_published = Some(last.id());
            self.public_height = self.best_public(tree).height();
        }
        published
    }

    /// The best block that other peers may have.
    fn best_public<'a>(&self, tree: &'a BlockTree) -> &'a BlockNode {
        let Some(first) = self.secret.front() else { return tree.best() };
        let base = tree
            .get(&first.header().parent)
            .expect("the replica knows the parent of each of its blocks");
        let tips = tree.tips().take_while(|tip| tip.weight() > base.weight());
        let public =
            tips.filter(|tip| !self.is_secret_node(tip)).map(|tip| last_complete(tree, tip));
        public.chain([base]).max_by_key(|node| node.weight()).expect("`base` is always a candidate")
    }

    fn is_secret_node(&self, node: &BlockNode) -> bool {
        self.is_secret(node.height(), &node.id())
    }

    fn is_secret(&self, height: Height, id: &BlockId) -> bool {
        let Some(first) = self.secret.front() else { return false };
        let index =
            height.0.checked_sub(first.height().0).and_then(|index| usize::try_from(index).ok());
        index.and_then(|index| self.secret.get(index)).is_some_and(|block| block.id() == *id)
    }

    /// This block if it is public, otherwise the last public block below it.
    fn published_ancestor(&self, height: Height, id: BlockId) -> BlockId {
        let first = self.secret.front().filter(|_| self.is_secret(height, &id));
        first.map_or(id, |first| first.header().parent)
    }

    /// Removes everything about secret blocks from a message.
    fn censor(&self, tree: &BlockTree, message: Message) -> Message {
        let Message::Replica(message) = message else { return message };
        Message::Replica(match message {
            ReplicaMessage::Block(block) if self.is_secret(block.height(), &block.id()) => {
                ReplicaMessage::Missing(alloc::vec![block.id()])
            }
            ReplicaMessage::GetHeaders(mut locator) => {
                locator.retain(|id| !tree.get(id).is_some_and(|node| self.is_secret_node(node)));
                ReplicaMessage::GetHeaders(locator)
            }
            ReplicaMessage::Headers(mut headers) => {
                headers.retain(|header| !self.is_secret(header.height, &header.id()));
                ReplicaMessage::Headers(headers)
            }
            ReplicaMessage::Tip(tip) => ReplicaMessage::Tip(self.published_tip(tree, tip)),
            ReplicaMessage::Agreement(_)
            | ReplicaMessage::Other(_)
            | ReplicaMessage::Batch(_)
            | ReplicaMessage::Block(_)
            | ReplicaMessage::Client(_)
            | ReplicaMessage::Evidence(_)
            | ReplicaMessage::GetBlocks(_)
            | ReplicaMessage::GetPayments(_)
            | ReplicaMessage::Missing(_)
            | ReplicaMessage::Payments(_)
            | ReplicaMessage::Pool(_)
            | ReplicaMessage::Reply(_)
            | ReplicaMessage::Request(_) => message,
        })
    }

    fn published_tip(&self, tree: &BlockTree, tip: ChainTip) -> ChainTip {
        let published = tree.get(&self.published_ancestor(tip.height, tip.tip));
        published.map_or(tip, |node| ChainTip {
            tip: node.id(),
            height: node.height(),
            work: Bytes(node.weight().to_be_bytes()),
        })
    }

    /// 1. There are at most [`SECRET_MAX`] secret blocks.
    pub(crate) fn check(&self) {
        assert!(
            self.secret.len() <= SECRET_MAX,
            "there must be at most {SECRET_MAX} secret blocks"
        );
    }
}

/// Whether another complete block has the same weight as this one, so that honest miners may mine
/// on either.
fn is_tied(tree: &BlockTree, id: &BlockId) -> bool {
    let Some(own) = tree.get(id) else { return false };
    let equals = tree
        .tips()
        .take_while(|tip| tip.weight() >= own.weight())
        .filter(|tip| tip.weight() == own.weight());
    equals.into_iter().any(|tip| tip.id() != *id && tip.completed().is_some())
}

/// The last block at or below `node` that is complete: its body and those of all its ancestors are
/// known.
fn last_complete<'a>(tree: &'a BlockTree, mut node: &'a BlockNode) -> &'a BlockNode {
    while node.completed().is_none() {
        node = tree.at(node.parent());
    }
    node
}

/// Handles an event of the replica. A block that a selfish peer has found goes to its pool, and
/// everything else to the gossip router.
pub(crate) fn route(
    router: &mut Router,
    pool: Option<&mut SelfishPool>,
    replica: &Replica,
    now: Time,
    event: ReplicaEvent,
    out: &mut Out<Peer>,
) {
    match (event, pool) {
        (ReplicaEvent::Publish(GossipItem::Block(block)), Some(pool)) => {
            publish(router, now, pool.on_own_block(replica.tree(), block), out);
        }
        (event, _) => router.route(now, event, out),
    }
}

/// Publishes blocks, as an honest peer does with those that it finds.
pub(crate) fn publish(router: &mut Router, now: Time, blocks: Vec<Block>, out: &mut Out<Peer>) {
    for block in blocks {
        router.route(now, ReplicaEvent::Publish(GossipItem::Block(block)), out);
    }
}

impl Peer {
    /// This block if it is public, otherwise the last public block below it. A host must not reveal
    /// more of the chain of a selfish peer.
    pub fn published_ancestor(&self, height: Height, id: BlockId) -> BlockId {
        self.selfish_pool.as_ref().map_or(id, |pool| pool.published_ancestor(height, id))
    }

    /// Creates a pool if the peer has become selfish. If it is no longer selfish, removes the pool
    /// and publishes all secret blocks.
    pub(crate) fn update_selfish_pool(&mut self, now: Time, out: &mut Out<Self>) {
        let node = self.chain.as_ref().map(|chain| &chain.node);
        let Some(ChainNode::Full(replica)) = node else { return };
        let is_selfish = self.behaviour == Behaviour::Selfish
            && replica.chain().about().makers() == Makers::Miners;
        if is_selfish && self.selfish_pool.is_none() {
            self.selfish_pool = Some(Box::new(SelfishPool::new(replica.tree())));
        } else if !is_selfish && let Some(pool) = self.selfish_pool.take() {
            publish(&mut self.router, now, pool.close(replica.tree()), out);
        }
    }

    /// Moves the `effects` of an honest step to `out`, with the messages changed according to the
    /// peer's behaviour.
    pub(crate) fn apply_behaviour(&self, effects: &mut Out<Self>, out: &mut Out<Self>) {
        match (&self.selfish_pool, self.full_replica()) {
            (Some(pool), Some(replica)) => {
                distort_effects(effects, out, |message| {
                    alloc::vec![pool.censor(replica.tree(), message)]
                });
            }
            _ => distort_effects(effects, out, |message| self.behaviour.distort(message)),
        }
    }
}

#[cfg(test)]
mod tests;
