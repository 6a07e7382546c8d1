//! The headers of a chain, as replicas and light clients store them.

mod siblings;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use synod_ledger::{
    BlockId, BlockNode, BlockStatus, BlockTree, Certificate, Era, Header, NodeIndex, Seal,
    SharedHeader, U256,
};
use synod_machine::{Out, Protocol, Reject, Time};

use self::siblings::Slots;
use crate::chain::Chain;
use crate::interface::SafetyViolation;
use crate::record::era::DiskEra;
use crate::record::{Record, StoredHeader};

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
    /// The tip before the restart, if an engine has chosen it.
    pub(crate) stored_head: Option<NodeIndex>,
    slots: Slots,
}

impl Headers {
    /// Restores the headers from disk. Those whose status `is_followed` make blocks final.
    pub(crate) fn restore(
        chain: Arc<Chain>,
        stored: Vec<StoredHeader>,
        era: &DiskEra,
        is_followed: fn(BlockStatus) -> bool,
    ) -> Self {
        let tree = restore_tree(&chain, stored);
        let with_finality = tree
            .iter()
            .filter(|node| chain.has_finality() || chain.begins_era(node.shared_header()));
        let indices: Vec<NodeIndex> =
            with_finality.filter_map(|node| tree.index_of(&node.id())).collect();
        let proved_final = era.kept.and_then(|id| tree.index_of(&id)).unwrap_or(NodeIndex::ROOT);
        let stored_head = era.head.and_then(|id| tree.index_of(&id));
        let slots = Slots::of(&chain, &tree);
        let mut headers = Self { chain, tree, violation: None, proved_final, stored_head, slots };
        for index in indices {
            headers.halt_if_violated(index);
            let node = headers.tree.at(index);
            let is_refused = headers.is_halted() && headers.chain.begins_era(node.shared_header());
            if is_followed(node.status()) && !is_refused {
                headers.follow(index);
            }
        }
        headers
    }

    pub(crate) const fn is_halted(&self) -> bool {
        self.violation.is_some()
    }

    pub(crate) fn knows_era_block(&self) -> bool {
        self.tree.contains(&self.chain.era_block().id())
    }

    /// The trusted blocks that are unknown. No branch is stored that lacks one of them.
    pub(crate) fn awaited_blocks(&self) -> impl Iterator<Item = BlockId> {
        self.chain.trusted_blocks().filter(|id| !self.tree.contains(id))
    }

    pub(crate) fn awaits_block(&self) -> bool {
        self.awaited_blocks().next().is_some()
    }

    /// Whether a new header begins a branch that lacks a trusted block, which is known.
    pub(crate) fn forsakes_trusted_block(&self, header: &SharedHeader) -> bool {
        self.chain.trusted_blocks().any(|trusted| {
            self.tree.contains(&trusted)
                && !self.tree.contains(&header.id())
                && !self.tree.is_on_chain(&trusted, &header.parent)
        })
    }

    /// Whether the trusted blocks and the limit of its slot allow a header that a peer has sent on
    /// its own.
    pub(crate) fn is_allowed_alone(&self, header: &SharedHeader) -> bool {
        if self.awaits_block() {
            self.tree.contains(&header.id())
        } else {
            !self.forsakes_trusted_block(header) && !self.is_surplus(header)
        }
    }

    /// Checks a header by the engine's rule. Its parent must be known. Returns the header's index
    /// if it is known, too. An inherited header meets no rule, so the caller must have seen that it
    /// leads to the era block.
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
        if self.chain.is_inherited(header) {
            if self.knows_era_block() {
                return Err(Reject::BlockForeignChain);
            }
            let is_next = header.height == parent.height().next();
            return if is_next { Ok(None) } else { Err(Reject::BlockHeight) };
        }
        let now = self.chain.block_clock(now);
        self.chain.rule().check(&self.tree, header, now).map_err(|error| error.reason())?;
        Ok(None)
    }

    /// Stores a new header that was checked.
    pub(crate) fn insert<P: Protocol<Record = Record>>(
        &mut self,
        header: &SharedHeader,
        out: &mut Out<P>,
    ) -> NodeIndex {
        let stored =
            if self.chain.is_past(header) { without_votes(header) } else { header.clone() };
        let inserted = self.tree.insert(stored, self.chain.weight(header));
        let index =
            inserted.expect("the header is new, and its parent is known and not invalid").place;
        self.slots.count(&self.chain, header);
        self.persist(index, out);
        index
    }

    /// Adds the headers of the era blocks whose terminal blocks are known. Returns the new ones.
    pub(crate) fn derive_era_headers(&mut self) -> Vec<NodeIndex> {
        let mut derived = Vec::new();
        for block in self.chain.clone().era_blocks() {
            let header = block.shared_header();
            if let Ok(inserted) = self.tree.insert(header.clone(), Era::WEIGHT) {
                self.halt_if_violated(inserted.place);
                derived.push(inserted.place);
            }
        }
        derived
    }

    /// Orders connected blocks by when they were the tip. Each tip is heavier than the one before,
    /// but the weights of past eras are unknown. There, it has become complete later. A head that
    /// an engine has chosen is the last of its era.
    pub(crate) fn recency(&self, node: &BlockNode) -> U256 {
        if self.stored_head.is_some_and(|head| self.tree.at(head).id() == node.id()) {
            return node.weight() | (Era::WEIGHT - U256::from(1));
        }
        if !self.chain.is_past(node.header()) {
            return node.weight();
        }
        let eras = node.weight() & !(Era::WEIGHT - U256::from(1));
        eras + U256::from(node.completed().unwrap_or(0))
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
            let mut conflicting = [known, id].map(|last| {
                self.tree.ancestor(&last, height).expect("both are above their common ancestor")
            });
            conflicting.sort_by_key(|node| node.arrival());
            let headers = conflicting.map(|node| node.shared_header().clone());
            self.violation = Some(Box::new(SafetyViolation { height, headers }));
        }
        self.is_halted()
    }

    /// Writes a header and the status of its block to disk.
    pub(crate) fn persist<P: Protocol<Record = Record>>(&self, index: NodeIndex, out: &mut Out<P>) {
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
        self.chain.finalized(&self.tree, self.tree.at(index).shared_header())
    }
}

/// A block's id does not cover its certificate, and only the engine of its era could check that.
fn without_votes(header: &SharedHeader) -> SharedHeader {
    if header.seal.certificate().is_none_or(|votes| *votes == Certificate::none()) {
        return header.clone();
    }
    let mut header = Header::clone(header);
    if let Seal::Agreed { certificate } | Seal::Other { certificate, .. } = &mut header.seal {
        *certificate = Certificate::none();
    }
    header.into()
}

/// Restores the block tree from stored headers. The headers arrive, and the chains become complete,
/// in the same order as before the restart, so that ties between branches have the same winner.
fn restore_tree(chain: &Chain, mut headers: Vec<StoredHeader>) -> BlockTree {
    let mut tree = BlockTree::new(chain.block().shared_header().clone(), U256::ZERO);
    headers.sort_by_key(|stored| stored.arrival);
    let mut restored: Vec<(BlockId, StoredHeader)> = Vec::new();
    for stored in headers {
        let id = stored.header.id();
        let weight = chain.weight(&stored.header);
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
    for (id, stored) in &restored {
        // The era block may follow a branch that this peer has given up under an earlier engine.
        if stored.status == BlockStatus::Invalid && !chain.is_past(&stored.header) {
            tree.invalidate(id);
        }
    }
    tree
}
