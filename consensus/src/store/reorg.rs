//! Moving the tip: connecting and disconnecting blocks until the best chain is active.
//!
//! The active chain is the one with most work; among equal ones, the first seen (Nakamoto 2008,
//! section 5). Blocks that are not in memory are read from disk ([`Event::Load`]), so a
//! reorganisation may have any depth. After a restart, the same code connects the blocks again that
//! came after the snapshot or, without one, after the genesis.
//!
//! An engine may [choose the chain itself](super::head).

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_ledger::{
    Block, BlockError, BlockId, BlockNode, BlockStatus, Height, Mempool, NodeIndex, Signatures,
    State,
};
use synod_machine::{Bytes, Key};

use super::ChainStore;
use crate::headers::Headers;
use crate::interface::{Effects, Event};
use crate::record::Record;

/// The steps from the current tip to the best one.
#[derive(Debug)]
pub(super) struct Reorg {
    /// The tip after the last finished reorganisation. `None` before the first one.
    settled_tip: Option<BlockId>,
    /// The block to which the steps below lead.
    target: BlockId,
    /// The tips before a restart, the last one first. The replica connects them again before it
    /// follows a better chain, so that the transactions of disconnected blocks return to the
    /// mempool; accepted transactions may depend on them.
    previous_tips: Vec<BlockId>,
    /// Blocks to disconnect, the tip first.
    disconnect: VecDeque<BlockId>,
    /// Blocks to connect afterwards, the lowest first.
    connect: VecDeque<BlockId>,
    /// Whether a block was disconnected since the last finished reorganisation.
    has_disconnected: bool,
}

impl Reorg {
    pub(super) fn new(state: &State, headers: &Headers) -> Self {
        Self {
            settled_tip: None,
            target: state.tip(),
            previous_tips: find_previous_tips(headers, &state.tip()).collect(),
            disconnect: VecDeque::new(),
            connect: VecDeque::new(),
            has_disconnected: false,
        }
    }

    /// Whether a block was disconnected since the last finished reorganisation.
    pub(super) const fn has_disconnected(&self) -> bool {
        self.has_disconnected
    }

    pub(super) const fn settled_tip(&self) -> Option<BlockId> {
        self.settled_tip
    }

    fn is_done(&self) -> bool {
        self.disconnect.is_empty() && self.connect.is_empty()
    }
}

/// The [latest](Headers::recency) blocks that were once connected: one on the best chain, and one
/// on another branch. If a crash interrupted a reorganisation, or a new era drops blocks, the
/// latter was the tip. Both are later than the block of the snapshot, `first`.
fn find_previous_tips(headers: &Headers, first: &BlockId) -> impl Iterator<Item = BlockId> {
    let tree = &headers.tree;
    let recency = move |node: &&BlockNode| headers.recency(node);
    let recency_min = tree.get(first).as_ref().map(recency);
    let is_later = |node: &&BlockNode| Some(recency(node)) > recency_min;
    let valid = tree.iter().filter(|node| node.status() == BlockStatus::Valid);
    let mut connected: Vec<&BlockNode> = valid.filter(is_later).collect();
    let head = headers.stored_head.map(|index| tree.at(index).id());
    if head.is_some_and(|head| tree.is_candidate(&head) && tree.is_on_chain(first, &head)) {
        // A longer branch that the engine left before the snapshot may have been pruned.
        connected.retain(|node| tree.is_on_chain(first, &node.id()));
    }
    let best = if headers.chain.is_past(tree.best().header()) {
        connected.iter().copied().max_by_key(recency).map_or(*first, BlockNode::id)
    } else {
        tree.best().id()
    };
    [true, false].into_iter().filter_map(move |is_on_best_chain| {
        let is_candidate =
            |node: &&BlockNode| tree.is_on_chain(&node.id(), &best) == is_on_best_chain;
        connected.iter().copied().filter(is_candidate).max_by_key(recency).map(BlockNode::id)
    })
}

/// The result of one step of a reorganisation.
pub(crate) enum Change {
    Connected(Block),
    Disconnected(Block),
    /// This block is invalid, and so are its descendants.
    Invalid(BlockId, BlockError),
    /// The best chain is active.
    Settled,
    /// A record has to be read from disk first.
    Waiting,
}

/// What has changed between two finished reorganisations.
pub(crate) struct NewTip {
    /// Whether the tip is another block.
    pub(crate) is_new: bool,
    /// How many blocks were disconnected.
    pub(crate) depth: u64,
    /// Whether a block was disconnected, even if it was connected again.
    pub(crate) has_disconnected: bool,
}

impl ChainStore {
    /// Whether the tip is the best block that could be connected. This is false while blocks are
    /// connected or read from disk.
    pub(crate) fn is_settled(&self) -> bool {
        let is_waiting = self.coin_reads.is_chain_waiting();
        !is_waiting && self.reorg.is_done() && self.best().id() == self.state.tip()
    }

    /// Whether the blocks on disk are still being connected after a restart.
    pub(crate) const fn is_starting(&self) -> bool {
        self.reorg.settled_tip.is_none()
    }

    /// Takes the next step towards the best chain. The mempool knows which signatures were checked.
    pub(crate) fn next_change(&mut self, mempool: &Mempool, out: &mut Effects) -> Change {
        loop {
            self.reorg.previous_tips.retain(|id| *id != self.state.tip());
            let target = self.target();
            let id = target.id();
            let is_next = target.header().parent == self.state.tip();
            let is_done = self.reorg.is_done();
            if is_done && self.reorg.target == id {
                return Change::Settled;
            }
            if is_done && is_next {
                // The usual case: the next block of the active chain.
                self.reorg.target = id;
                return self.connect(id, mempool, out);
            }
            if self.reorg.target != id {
                let (disconnect, connect) = self.tree().path(&self.state.tip(), &id);
                self.reorg.target = id;
                self.reorg.disconnect = disconnect.into();
                self.reorg.connect = connect.into();
            }
            if let Some(&id) = self.reorg.disconnect.front() {
                return self.disconnect(id, out);
            }
            if let Some(&id) = self.reorg.connect.front() {
                return self.connect(id, mempool, out);
            }
        }
    }

    /// The block that should become the tip: first those that were the tip before a restart, then
    /// the best one.
    fn target(&self) -> &BlockNode {
        let mut previous =
            self.reorg.previous_tips.iter().rev().filter_map(|id| self.tree().get(id));
        previous.find(|node| node.status() != BlockStatus::Invalid).unwrap_or_else(|| self.best())
    }

    fn connect(&mut self, id: BlockId, mempool: &Mempool, out: &mut Effects) -> Change {
        let index = self.tree().index_of(&id).expect("a path consists of known blocks");
        let node = self.tree().at(index);
        let height = node.height();
        let was_valid = node.status() == BlockStatus::Valid;
        let Some(cached) = self.cache.get(height, &id) else {
            if self.reorg.connect.is_empty() {
                self.reorg.connect.push_back(id);
            }
            return self.read(Record::body_key(id), out);
        };
        let block = cached.block.clone();
        mempool.mark_verified(block.payments());
        if !self.load_coins_of(&block, out) {
            if self.reorg.connect.is_empty() {
                self.reorg.connect.push_back(id);
            }
            return Change::Waiting;
        }
        let signatures = if was_valid { Signatures::Trust } else { Signatures::Check };
        let chain = &self.headers.chain;
        let seed = if chain.is_inherited(block.shared_header()) {
            Bytes::ZERO // Its draw is not checked.
        } else {
            chain.rule().seed_after(self.tree(), &block.header().parent)
        };
        let result =
            block.connect_in(chain.genesis(), &self.state, chain.rules(), signatures, &seed);
        let connected = match result {
            Err(error) => {
                self.invalidate(&id, out);
                return Change::Invalid(id, error);
            }
            Ok(connected) => connected,
        };
        self.set_tip(index, connected.state.clone());
        if !was_valid {
            out.persist(Record::undo_key(id), Record::Undo(connected.undo.clone()));
            self.headers.tree.set_status(&id, BlockStatus::Valid);
            self.headers.persist(index, out);
            self.headers.follow(index);
        }
        self.cache.set_connected(&block, connected);
        self.reorg.connect.pop_front();
        Change::Connected(block)
    }

    /// Disconnects the tip. The UTXOs before that block come from its parent if the parent is in
    /// memory, and otherwise from undo data.
    fn disconnect(&mut self, id: BlockId, out: &mut Effects) -> Change {
        let height = self.state.height();
        let Some(cached) = self.cache.get(height, &id) else {
            return self.read(Record::body_key(id), out);
        };
        let block = cached.block.clone();
        let parent = block.header().parent;
        let parent_height = Height(height.0 - 1);
        let connected_parent =
            self.cache.get(parent_height, &parent).and_then(|cached| cached.block.connected());
        let parent_state = match (connected_parent, block.connected()) {
            (Some(parent), _) => parent.state.clone(),
            (None, Some(connected)) => self.state.disconnect(&block, &connected.undo),
            (None, None) if parent == self.headers.chain.id() && !self.has_coins_on_disk() => {
                self.headers.chain.state().clone()
            }
            (None, None) => return self.read(Record::undo_key(id), out),
        };
        self.finish_disconnect(block, parent_state)
    }

    fn finish_disconnect(&mut self, block: Block, parent_state: State) -> Change {
        self.set_tip(self.tip().parent(), parent_state);
        self.has_left_snapshot |=
            self.state.snapshot().is_some_and(|last| last.tip() == block.id());
        self.reorg.disconnect.pop_front();
        self.reorg.has_disconnected = true;
        Change::Disconnected(block)
    }

    fn set_tip(&mut self, index: NodeIndex, mut state: State) {
        let node = self.tree().at(index);
        assert!(node.id() == state.tip(), "the UTXOs must belong to the new tip");
        assert!(node.height() == state.height(), "UTXOs and block tree must agree on the height");
        state.build_on(&self.state);
        self.tip_index = index;
        self.state = state;
    }

    /// Asks the host for a record, unless the record is already being read.
    fn read(&mut self, key: Key, out: &mut Effects) -> Change {
        if self.pending_reads.insert(key) {
            out.emit(Event::Load(key));
        }
        Change::Waiting
    }

    /// Ends the reorganisation if it waits for a record that was pruned. Returns the first block of
    /// the branch to which it leads. It may have got another target since it asked for the record.
    pub(crate) fn give_up_branch(&mut self, missing: &Key) -> Option<BlockId> {
        let next = self.reorg.disconnect.front().or(self.reorg.connect.front());
        if !self.pending_reads.remove(missing) || next != Some(&BlockId(missing.name)) {
            return None;
        }
        let (_, branch) = self.tree().path(&self.state.tip(), &self.reorg.target);
        branch.first().copied()
    }

    /// Uses a record that was read from disk. Returns `None` if no reorganisation waited for it.
    pub(crate) fn on_loaded(&mut self, key: Key, record: Record) -> Option<Change> {
        if !self.pending_reads.remove(&key) {
            return None;
        }
        match record {
            Record::Body(block) => self.cache.insert(block),
            Record::Undo(undo) if self.reorg.disconnect.front() == Some(&BlockId(key.name)) => {
                if let Some(cached) = self.cache.get(self.state.height(), &BlockId(key.name)) {
                    let block = cached.block.clone();
                    let parent_state = self.state.disconnect(&block, &undo);
                    return Some(self.finish_disconnect(block, parent_state));
                }
            }
            Record::Agreement(_)
            | Record::Coin(_)
            | Record::Decided(_)
            | Record::Header(_)
            | Record::Other(_)
            | Record::Payment(_)
            | Record::OnDemandTime(_)
            | Record::Signed(_)
            | Record::Snapshot(_)
            | Record::StakeHistory(_)
            | Record::Stakes(_)
            | Record::Undo(_) => {}
        }
        Some(Change::Waiting)
    }

    /// Whether [`settle`](Self::settle) will return a change.
    pub(crate) fn has_new_tip(&self) -> bool {
        self.has_disconnected() || self.reorg.settled_tip != Some(self.state.tip())
    }

    /// Whether a block was disconnected since the last [`settle`](Self::settle).
    pub(crate) const fn has_disconnected(&self) -> bool {
        self.reorg.has_disconnected
    }

    /// Called once the best chain is active. Returns what has changed since the last time, if
    /// anything.
    pub(crate) fn settle(&mut self) -> Option<NewTip> {
        let tip = self.state.tip();
        let has_disconnected = core::mem::take(&mut self.reorg.has_disconnected);
        let old_tip = self.reorg.settled_tip.replace(tip);
        if old_tip == Some(tip) && !has_disconnected {
            return None;
        }
        let old_tip = old_tip.unwrap_or(self.headers.chain.id());
        Some(NewTip { is_new: tip != old_tip, depth: self.depth_since(&old_tip), has_disconnected })
    }

    /// How many blocks were disconnected since `old_tip` was the tip.
    fn depth_since(&self, old_tip: &BlockId) -> u64 {
        let tip = self.tip();
        if tip.header().parent == *old_tip {
            return 0;
        }
        let height = self.tree().get(old_tip).map_or(Height::GENESIS, BlockNode::height);
        height.0 - self.tree().common_ancestor(old_tip, &tip.id()).height().0
    }
}
