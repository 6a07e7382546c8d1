//! The headers of a chain, as replicas and light clients store them.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_collections::SharedSort;
use synod_ledger::{
    BlockId, BlockNode, BlockStatus, BlockTree, Height, NodeIndex, SharedHeader, U256,
};
use synod_machine::{Out, Reject, Time};

use crate::sync::Syncing;
use crate::{Chain, Record, StoredHeader};

/// Two final blocks of the same height.
///
/// They prove that more validators are faulty than the engine tolerates, and then it guarantees
/// nothing (Castro and Liskov 1999, section 3). A peer that sees a violation keeps both headers and
/// those that make them final, which are a proof for everybody who knows the genesis, and reports
/// them to its host. From then on it accepts neither
/// blocks nor transactions, and does not vote. It still answers requests, so that its neighbours
/// see the violation too. It stops again after each restart. The only remedy is a new chain with
/// another genesis.
#[derive(Clone, Debug, PartialEq)]
pub struct SafetyViolation {
    /// The height of both blocks.
    pub height: Height,
    /// The headers of both blocks with their certificates, in the order of their arrival.
    pub headers: [SharedHeader; 2],
}

impl SafetyViolation {
    /// For each of the two blocks, the first header in the peer's `tree` that makes it final. Where
    /// blocks are final at once, that is its own.
    pub fn proofs<'a>(&self, chain: &Chain, tree: &'a BlockTree) -> [Option<&'a SharedHeader>; 2] {
        self.headers.each_ref().map(|block| {
            tree.iter().map(BlockNode::shared_header).find(|header| {
                let last = chain.rule().finalized(tree, header);
                last.is_some_and(|last| tree.is_on_chain(&block.id(), &last))
            })
        })
    }
}

/// All headers that a peer knows.
#[derive(Debug)]
pub(crate) struct Headers {
    pub(crate) chain: Arc<Chain>,
    pub(crate) tree: BlockTree,
    /// Once this is set, the peer accepts nothing more.
    pub(crate) violation: Option<Box<SafetyViolation>>,
    /// The highest block that any header proves to be final. The tree's own final block follows it
    /// as blocks are connected.
    proved_final: NodeIndex,
}

impl Headers {
    /// Restores the headers from disk. Those whose status `is_followed` make blocks final.
    pub(crate) fn restore(
        chain: Arc<Chain>,
        stored: Vec<StoredHeader>,
        is_followed: fn(BlockStatus) -> bool,
    ) -> Self {
        let tree = restore_tree(&chain, stored);
        let with_finality = tree.iter().filter(|_| chain.has_finality());
        let indices: Vec<NodeIndex> =
            with_finality.filter_map(|node| tree.index_of(&node.id())).collect();
        let mut headers = Self { chain, tree, violation: None, proved_final: NodeIndex::ROOT };
        for index in indices {
            headers.halt_if_violated(index);
            if is_followed(headers.tree.at(index).status()) {
                headers.follow(index);
            }
        }
        headers
    }

    pub(crate) const fn is_halted(&self) -> bool {
        self.violation.is_some()
    }

    /// The trusted block, while it is unknown. Until then, no branch is stored that lacks it.
    pub(crate) fn awaited_block(&self) -> Option<BlockId> {
        self.chain.trusted_block().filter(|id| !self.tree.contains(id))
    }

    /// Whether a new header begins a branch that lacks the trusted block, which is known.
    pub(crate) fn forsakes_trusted_block(&self, header: &SharedHeader) -> bool {
        self.chain.trusted_block().is_some_and(|trusted| {
            self.tree.contains(&trusted)
                && !self.tree.contains(&header.id())
                && !self.tree.is_on_chain(&trusted, &header.parent)
        })
    }

    /// Whether the trusted block allows a header that a peer has sent on its own.
    pub(crate) fn is_vouched_for(&self, header: &SharedHeader) -> bool {
        match self.awaited_block() {
            Some(_) => self.tree.contains(&header.id()),
            None => !self.forsakes_trusted_block(header),
        }
    }

    /// Checks a header by the engine's rule. Its parent must be known. Returns the header's index
    /// if it is known, too.
    pub(crate) fn check(
        &self,
        now: Time,
        header: &SharedHeader,
    ) -> Result<Option<NodeIndex>, Reject> {
        if let Some(index) = self.tree.index_of(&header.id()) {
            return Ok(Some(index));
        }
        let parent =
            self.tree.get(&header.parent).expect("the caller checked that the parent is known");
        if parent.status() == BlockStatus::Invalid {
            return Err(Reject::BlockParent);
        }
        let now = self.chain.block_clock(now);
        self.chain.rule().check(&self.tree, header, now).map_err(|error| error.reason())?;
        Ok(None)
    }

    /// Stores a new header that was checked.
    pub(crate) fn insert<P: Syncing>(
        &mut self,
        header: &SharedHeader,
        out: &mut Out<P>,
    ) -> NodeIndex {
        let inserted = self.tree.insert(header.clone(), self.chain.rule().weight(header));
        let index =
            inserted.expect("the header is new, and its parent is known and not invalid").place;
        self.persist(index, out);
        index
    }

    /// Makes the block final that a header proves to be, because the peer follows that header.
    pub(crate) fn follow(&mut self, index: NodeIndex) {
        if let Some(id) = self.finalized_by(index) {
            self.tree.finalize(&id);
        }
    }

    /// Stops this node if a new header makes a block final that conflicts with another final one.
    /// Returns whether it does.
    pub(crate) fn halt_if_violated(&mut self, index: NodeIndex) -> bool {
        let Some(id) = self.finalized_by(index).filter(|_| !self.is_halted()) else { return false };
        let known = self.tree.at(self.proved_final).id();
        let common = self.tree.common_ancestor(&known, &id);
        if common.id() == known {
            self.proved_final = self.tree.index_of(&id).expect("it has an ancestor in the tree");
        } else if common.id() != id {
            let height = common.height().next();
            let mut rivals = [known, id].map(|last| {
                self.tree.ancestor(&last, height).expect("both are above their common ancestor")
            });
            rivals.shared_sort_by_key(|node| node.arrival());
            let headers = rivals.map(|node| node.shared_header().clone());
            self.violation = Some(Box::new(SafetyViolation { height, headers }));
        }
        self.is_halted()
    }

    /// Writes a header and the status of its block to disk.
    pub(crate) fn persist<P: Syncing>(&self, index: NodeIndex, out: &mut Out<P>) {
        let node = self.tree.at(index);
        let header = node.shared_header().clone();
        let arrival = node.arrival();
        let completed = node.completed();
        let key = Record::header_key(node.id());
        out.persist(
            key,
            Record::Header(StoredHeader { header, arrival, completed, status: node.status() }),
        );
    }

    fn finalized_by(&self, index: NodeIndex) -> Option<BlockId> {
        self.chain.rule().finalized(&self.tree, self.tree.at(index).shared_header())
    }
}

/// Restores the block tree from stored headers. The headers arrive, and the chains become complete,
/// in the same order as before the restart, so that ties between branches have the same winner.
fn restore_tree(chain: &Chain, mut headers: Vec<StoredHeader>) -> BlockTree {
    let mut tree = BlockTree::new(chain.block().shared_header().clone(), U256::ZERO);
    headers.sort_by_key(|stored| stored.arrival);
    let mut restored: Vec<(BlockId, StoredHeader)> = Vec::new();
    for stored in headers {
        let id = stored.header.id();
        let weight = chain.rule().weight(&stored.header);
        // A parent is written before its children, so a header without a parent belongs to a write
        // that a crash interrupted.
        if tree.insert_with_arrival(stored.header.clone(), weight, stored.arrival).is_ok() {
            restored.push((id, stored));
        }
    }
    restored
        .sort_by_key(|(_, stored)| (stored.completed.is_none(), stored.completed, stored.arrival));
    for (id, stored) in &restored {
        match stored.status {
            BlockStatus::Header => {}
            BlockStatus::Body | BlockStatus::Valid => tree.set_status(id, stored.status),
            // The block was complete before it turned out to be invalid. It is completed here
            // first, so that it takes its number in the order of completion.
            BlockStatus::Invalid if stored.completed.is_some() => {
                tree.set_status(id, BlockStatus::Body)
            }
            BlockStatus::Invalid => {}
        }
    }
    for (id, _) in restored.iter().filter(|(_, stored)| stored.status == BlockStatus::Invalid) {
        tree.invalidate(id);
    }
    tree
}
