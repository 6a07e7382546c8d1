//! The block tree of a network: the union of its nodes' block trees.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Serialize;
use synod_ledger::BlockId;
use synod_node::api::types::{NodeStatus, TreeNode, TreeQuery};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// A block, and the nodes that have it on their active chain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TreeBlock {
    /// The block, as reported by the first node that knows it. Its `status` comes from the node
    /// that has validated it furthest.
    #[serde(flatten)]
    pub node: TreeNode,
    /// The nodes whose active chain contains the block.
    pub active_at: Vec<String>,
    /// The nodes that have the block as their tip.
    pub tip_of: Vec<String>,
}

/// The union of several nodes' block trees.
#[derive(Clone, Debug, Default)]
pub struct BlockTree {
    blocks: BTreeMap<BlockId, TreeBlock>,
    /// Blocks below the requested depth, down to where the branches join.
    lower_blocks: BTreeMap<BlockId, TreeBlock>,
}

impl BlockTree {
    /// Requests the last `depth` heights of each node's tree, and merges the trees. If the branches
    /// join further down, also requests the blocks down to that point.
    pub async fn of(peers: &[ReachablePeer], depth: u32) -> Result<Self, LocalnetError> {
        let mut tree = Self::request(peers, depth).await?;
        let mut depth = depth;
        while tree.roots().len() > 1 && depth < DEPTH_MAX {
            depth = depth.saturating_mul(4).clamp(1, DEPTH_MAX);
            tree.add_lower(Self::request(peers, depth).await?);
        }
        Ok(tree)
    }

    async fn request(peers: &[ReachablePeer], depth: u32) -> Result<Self, LocalnetError> {
        let mut tree = Self::default();
        for peer in peers {
            let nodes = peer.client.tree(TreeQuery { depth: Some(depth) }).await;
            tree.add(&peer.name, peer.status.tip, nodes.map_err(|error| peer.error(error))?);
        }
        Ok(tree)
    }

    /// Adds the older blocks from a deeper request. `all_blocks` returns them, but `blocks` does
    /// not.
    pub fn add_lower(&mut self, deeper: Self) {
        self.lower_blocks
            .extend(deeper.blocks.into_iter().filter(|(id, _)| !self.blocks.contains_key(id)));
    }

    /// Adds the block tree of `peer`, whose tip is `tip`.
    pub fn add(&mut self, peer: &str, tip: BlockId, nodes: Vec<TreeNode>) {
        for node in nodes {
            let id = node.id;
            let is_active = node.active;
            let status = node.status;
            let new = || TreeBlock { node, active_at: Vec::new(), tip_of: Vec::new() };
            let block = self.blocks.entry(id).or_insert_with(new);
            if progress(status) > progress(block.node.status) {
                block.node.status = status;
            }
            if is_active {
                block.active_at.push(peer.to_owned());
            }
            if id == tip {
                block.tip_of.push(peer.to_owned());
            }
        }
    }

    /// The block with this id.
    pub fn get(&self, id: &BlockId) -> Option<&TreeBlock> {
        self.blocks.get(id).or_else(|| self.lower_blocks.get(id))
    }

    /// Whether the block lies below the requested depth.
    pub fn is_lower(&self, id: &BlockId) -> bool {
        self.lower_blocks.contains_key(id)
    }

    /// The blocks within the requested depth, highest first.
    pub fn blocks(&self) -> Vec<&TreeBlock> {
        highest_first(self.blocks.values())
    }

    /// All known blocks, highest first.
    pub fn all_blocks(&self) -> Vec<&TreeBlock> {
        highest_first(self.blocks.values().chain(self.lower_blocks.values()))
    }

    /// The blocks whose parents are unknown, lowest first. If there are several, it is unknown
    /// where their branches join.
    pub fn roots(&self) -> Vec<&TreeBlock> {
        let mut roots = self.all_blocks();
        roots.retain(|block| self.get(&block.node.parent).is_none());
        roots.sort_by_key(|block| (block.node.height, block.node.id));
        roots
    }
}

fn highest_first<'a>(blocks: impl Iterator<Item = &'a TreeBlock>) -> Vec<&'a TreeBlock> {
    let mut blocks: Vec<&TreeBlock> = blocks.collect();
    blocks.sort_by_key(|block| (Reverse(block.node.height), block.node.id));
    blocks
}

/// The greatest depth that the API accepts.
const DEPTH_MAX: u32 = 1_000;

/// Ranks a block's status by how far the node has validated the block.
const fn progress(status: NodeStatus) -> u8 {
    match status {
        NodeStatus::Header => 0,
        NodeStatus::Body => 1,
        NodeStatus::Invalid | NodeStatus::Valid => 2,
    }
}
