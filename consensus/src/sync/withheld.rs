//! Withheld blocks: blocks whose headers are known but which no peer sends.
//!
//! With proof of stake, only the first headers of a branch can be checked with the UTXOs below it.
//! The signer of later headers can give them any weight. With proof of work, a miner can keep a
//! block to itself, or a crash can lose an invalid block after its header was stored. So the
//! heaviest chain of headers may have no blocks, and a replica must not wait for them for ever.
//! Only where blocks are final ([`HeaderProof::Finality`]) is there no other chain. If a block is
//! missing for [`WITHHELD_AFTER`], the replica ignores its branch: it compares claims with the best
//! other branch and downloads that one. It returns to the ignored branch when nothing else is
//! missing, or when the block arrives.
//!
//! A peer that claimed to have such a block is not asked for headers until it sends a block that
//! was requested, or until another peer sends the withheld one. The peer may be honest: all its
//! answers may have been lost, and its branch may since have become lighter than ours, so that none
//! of its blocks is requested any more. Therefore, as long as it claims more work than ours, it is
//! asked for the withheld block again and again. An honest peer sends the block and is trusted
//! again.

use alloc::collections::BTreeSet;
use core::time::Duration;

use synod_ledger::{BlockId, BlockNode, BlockStatus, BlockTree};
use synod_machine::Time;

use super::{CatchUp, Downloader, Neighbour, Syncing};
use crate::about::HeaderProof;
use crate::headers::Headers;

/// A missing block counts as withheld after this time. It is three times the
/// [`ANSWER_TIME_MAX`](super::ANSWER_TIME_MAX), so that three peers can be asked for the block.
const WITHHELD_AFTER: Duration = Duration::from_secs(30);
/// The maximum number of withheld blocks that are remembered. For each of them, an attacker needs a
/// second that its stake wins, and a peer that claims to have one is not asked for more headers.
const WITHHELD_MAX: usize = 64;

/// The withheld blocks of all branches.
#[derive(Debug, Default)]
pub(super) struct WithheldBlocks {
    /// The lowest missing block of the branch that is being downloaded, and since when it is the
    /// lowest.
    first_missing: Option<(BlockId, Time)>,
    ids: BTreeSet<BlockId>,
}

impl WithheldBlocks {
    /// Called when a block arrives.
    pub(super) fn remove(&mut self, id: &BlockId) {
        self.ids.remove(id);
    }

    /// The best header whose branch has no withheld block, so that other peers can be expected to
    /// have its block.
    pub(super) fn best_available<'a>(&self, tree: &'a BlockTree) -> &'a BlockNode {
        if self.ids.is_empty() {
            return tree.best_header();
        }
        // The best complete chain is compared separately. Its last block is not a tip of the tree
        // if a withheld block builds on it.
        let best_complete = tree.best();
        tree.tips()
            .find(|tip| !self.is_below(tree, tip) && tip.weight() > best_complete.weight())
            .unwrap_or(best_complete)
    }

    /// Whether the chain that ends with `tip` has a withheld block.
    fn is_below(&self, tree: &BlockTree, tip: &BlockNode) -> bool {
        self.ids.iter().any(|id| tree.is_on_chain(id, &tip.id()))
    }

    /// Updates the lowest missing block. Returns whether it has been missing for too long.
    fn is_overdue(&mut self, now: Time, first_missing: BlockId) -> bool {
        match self.first_missing {
            Some((id, since)) if id == first_missing => now.since(since) >= WITHHELD_AFTER,
            Some(_) | None => {
                self.first_missing = Some((first_missing, now));
                false
            }
        }
    }
}

impl Downloader {
    /// The last header of the chain to download. This is the best chain without withheld blocks or,
    /// if that chain is complete, the best chain of all. An engine that chooses the head first gets
    /// the chains of all neighbours.
    pub(super) fn download_target<'a>(&self, headers: &'a Headers) -> &'a BlockNode {
        let tree = &headers.tree;
        if headers.chain.chooses_head()
            && let Some(tip) = self.incomplete_tip(tree)
        {
            return tip;
        }
        let available = self.withheld.best_available(tree);
        if available.completed().is_some() { tree.best_header() } else { available }
    }

    /// The heaviest of the neighbours' tips that lack only blocks to be candidates for the head.
    /// Those with withheld blocks come last.
    fn incomplete_tip<'a>(&self, tree: &'a BlockTree) -> Option<&'a BlockNode> {
        let tips = self.neighbours.iter().flat_map(|neighbour| neighbour.tips(tree));
        tips.filter(|tip| tip.completed().is_none() && tip.status() != BlockStatus::Invalid)
            .filter(|tip| tree.is_on_chain(&tree.last_final().id(), &tip.id()))
            .max_by_key(|tip| (!self.withheld.is_below(tree, tip), tip.weight()))
    }
}

/// The block that a peer claimed to have and did not send, unless the block has arrived from
/// another peer.
pub(super) fn withheld_by(tree: &BlockTree, neighbour: &Neighbour) -> Option<BlockId> {
    neighbour.rare().withheld_block.filter(|id| match tree.get(id).map(BlockNode::status) {
        Some(BlockStatus::Header | BlockStatus::Invalid) => true,
        Some(BlockStatus::Body | BlockStatus::Valid) | None => false,
    })
}

impl<P: Syncing> CatchUp<'_, P> {
    /// Marks the lowest missing block as withheld if it has been missing for too long.
    pub(super) fn detect_withheld_blocks(&mut self) {
        let tree = &self.headers.tree;
        let Downloader { withheld, requests, neighbours, .. } = &mut *self.state;
        if self.headers.chain.rule().proof() == HeaderProof::Finality {
            return;
        }
        let Some(first_missing) = requests.first_missing(tree) else {
            withheld.first_missing = None;
            return;
        };
        if !withheld.is_overdue(self.now, first_missing) || !withheld.ids.insert(first_missing) {
            return;
        }
        if withheld.ids.len() > WITHHELD_MAX {
            // Any of them may be forgotten: it will be detected again.
            withheld.ids.pop_first();
        }
        let claimants =
            neighbours.iter_mut().filter(|neighbour| neighbour.should_have(tree, &first_missing));
        claimants.for_each(|neighbour| neighbour.rare_mut().withheld_block = Some(first_missing));
    }
}
