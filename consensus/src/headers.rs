//! The headers of a chain, as replicas and light peers store them.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_ledger::{BlockId, BlockStatus, BlockTree, Height, NodeIndex, SharedHeader, U256};
use synod_machine::{Out, Reject, Time};

use crate::engine::HeaderProof;
use crate::sync::Syncing;
use crate::{Chain, Record, StoredHeader};

/// Two certified blocks of the same height.
///
/// They prove that more than f validators are faulty, and then PBFT guarantees nothing (Castro and
/// Liskov 1999, section 3). A peer that sees a violation keeps both headers, which are a proof for
/// everybody who knows the genesis, and reports them to its host. From then on it accepts neither
/// blocks nor payments, and does not vote. It still answers requests, so that its neighbours see
/// the violation too. It stops again after each restart. The only remedy is a new chain with
/// another genesis.
#[derive(Clone, Debug, PartialEq)]
pub struct SafetyViolation {
    /// The height of both blocks.
    pub height: Height,
    /// The headers of both blocks with their certificates, in the order of their arrival.
    pub headers: [SharedHeader; 2],
}

/// All headers that a peer knows.
#[derive(Debug)]
pub(crate) struct Headers {
    pub(crate) chain: Arc<Chain>,
    pub(crate) tree: BlockTree,
    /// Once this is set, the peer accepts nothing more.
    pub(crate) violation: Option<Box<SafetyViolation>>,
}

impl Headers {
    /// Restores the headers from disk.
    pub(crate) fn restore(chain: Arc<Chain>, stored: Vec<StoredHeader>) -> Self {
        let tree = restore_tree(&chain, stored);
        let mut headers = Self { chain, tree, violation: None };
        headers.violation =
            headers.tree.iter().find_map(|node| headers.violation_above(&node.id())).map(Box::new);
        headers
    }

    pub(crate) const fn is_halted(&self) -> bool {
        self.violation.is_some()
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

    /// Stops this peer if a new header is the second valid one of its height. Returns whether it
    /// is.
    pub(crate) fn halt_if_violated(&mut self, index: NodeIndex) -> bool {
        let violation = self.violation_above(&self.tree.at(index).header().parent);
        let is_violated = violation.is_some();
        if is_violated {
            self.violation = violation.map(Box::new);
        }
        is_violated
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

    /// The safety violation that a block with two children shows, if valid headers are final.
    fn violation_above(&self, parent: &BlockId) -> Option<SafetyViolation> {
        if self.chain.rule().proof() != HeaderProof::Finality {
            return None;
        }
        let mut children = self.tree.children(parent).map(|child| child.shared_header().clone());
        let headers = [children.next()?, children.next()?];
        Some(SafetyViolation { height: headers[0].height, headers })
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
