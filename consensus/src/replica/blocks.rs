//! Accepting blocks and following the best chain.

use alloc::collections::BTreeMap;

use synod_ledger::{Block, BlockId, BlockNode, BlockStatus, Height, NodeIndex};
use synod_machine::{Key, Out, PeerId, Reject, Time};

use super::Replica;
use crate::contract::ChainEvent;
use crate::interface::{Event, GossipVerdict};
use crate::record::Record;
use crate::store::{Change, check_size_and_root};
use crate::sync::{Syncing, is_stale};

impl Replica {
    pub(super) fn on_gossiped_block(
        &mut self,
        now: Time,
        from: PeerId,
        block: Block,
        out: &mut Out<Self>,
    ) -> GossipVerdict {
        if is_stale(block.height(), self.state().height()) {
            return GossipVerdict::Ignore;
        }
        self.announcements.is_tip_downloaded = false;
        match self.accept_block(now, block, Some(from), out) {
            Ok(true) => GossipVerdict::Accept,
            Ok(false) => GossipVerdict::Ignore,
            Err(reason) => GossipVerdict::refuse(from, reason, out),
        }
    }

    /// Handles a block that this replica has requested, or that its feeder has sent.
    pub(super) fn on_block(&mut self, now: Time, from: PeerId, block: Block, out: &mut Out<Self>) {
        let id = block.id();
        let is_requested = self.downloader.has_requested(&id, from);
        let is_newest = self.tree().best_header().id() == id;
        match self.committee.as_mut().and_then(|committee| committee.feed.as_mut()) {
            Some(feed) if !is_requested => feed.on_pushed(from, out),
            Some(feed) if is_newest => feed.on_downloaded(from, out),
            None if !self.store.tree().contains(&id) && !self.downloader.is_fetching(&id) => {
                return out.reject(from, Reject::Unsolicited);
            }
            Some(_) | None => {}
        }
        self.announcements.is_tip_downloaded = true;
        if let Err(reason) = self.accept_block(now, block, Some(from), out) {
            self.catch_up(now, out).fail_request(from, &id);
            out.reject(from, reason);
            self.catch_up(now, out).request_blocks();
        }
    }

    /// Checks and stores a block, and connects it if its chain is the best. `from` is the peer that
    /// sent the block, if any did. Returns whether the block is new. If not, it was known, it waits
    /// for its parent, it is invalid through no fault of the sender, or the replica has stopped
    /// because of a safety violation.
    pub(super) fn accept_block(
        &mut self,
        now: Time,
        block: Block,
        from: Option<PeerId>,
        out: &mut Out<Self>,
    ) -> Result<bool, Reject> {
        let id = block.id();
        if self.chain().is_foreign(block.header()) {
            return Err(Reject::BlockForeignChain);
        }
        if self.store.headers.is_halted() {
            return Ok(false);
        }
        if id == self.tip() {
            // The usual case: gossip brings each block from several neighbours.
            self.note_sent_by(from, self.store.tip_index());
            return Ok(false);
        }
        match self.tree().index_of(&id).map(|index| (index, self.tree().at(index).status())) {
            Some((index, BlockStatus::Body | BlockStatus::Valid)) => {
                self.note_sent_by(from, index);
                return Ok(false);
            }
            Some((_, BlockStatus::Invalid)) => return Err(Reject::BlockParent),
            Some((_, BlockStatus::Header)) => {}
            // Only a chain of headers up to the era block can vouch for it.
            None if self.chain().is_inherited(block.shared_header()) => return Ok(false),
            None if !self.tree().contains(&block.header().parent) => {
                check_size_and_root(&block, self.store.rules())?;
                // The sender answers with the headers of its head, which may be on another branch.
                if let Some(peer) = from.filter(|_| self.chain().chooses_head()) {
                    self.catch_up(now, out).fetch_parent(block.shared_header(), peer);
                }
                self.store.add_orphan(block);
                from.into_iter().for_each(|peer| self.catch_up(now, out).request_headers(peer));
                return Ok(false);
            }
            None => {}
        }
        let is_allowed = self.store.headers.is_allowed_alone(block.shared_header());
        if from.is_some() && !(is_allowed && self.is_worth_taking(now, &block, out)) {
            from.into_iter().for_each(|peer| self.catch_up(now, out).request_headers(peer));
            return Ok(false);
        }
        check_size_and_root(&block, self.store.rules())?;
        let index = self.accept_header(now, block.shared_header(), out)?;
        if self.store.headers.is_halted() {
            return Ok(false);
        }
        if from.is_some() {
            self.costs.add_payments(&block, self.pool.mempool());
        }
        self.note_sent_by(from, index);
        self.store_block(index, block, out);
        self.accept_orphans_of(now, id, out);
        // The engine chooses at once, so that a new head is checked before gossip passes it on.
        if from.is_some() && self.chain().chooses_head() && !self.store.is_reading_coins() {
            self.tell_step_done(now, out);
        }
        let invalid = self.activate_best_chain(now, out);
        self.catch_up(now, out).request_blocks();
        match invalid.get(&id) {
            // An honest peer passes on a block that is not its head without connecting it.
            Some(_) if from.is_some() && self.chain().chooses_head() => Ok(false),
            Some(reason) => Err(*reason),
            None if self.tree().at(index).status() == BlockStatus::Invalid => {
                Err(Reject::BlockParent)
            }
            None => Ok(true),
        }
    }

    fn is_worth_taking(&mut self, now: Time, block: &Block, out: &mut Out<Self>) -> bool {
        let is_fetched = self.downloader.is_wanted_by_engine(&block.id());
        if is_fetched || self.chain().is_inherited(block.shared_header()) {
            return true;
        }
        let (engine, mut cx) = self.engine(now, out);
        engine.is_worth_taking(block.shared_header(), &mut cx)
    }

    /// Records that the peer `from` has a block, because that peer sent it.
    pub(super) fn note_sent_by(&mut self, from: Option<PeerId>, index: NodeIndex) {
        let is_tip = index == self.store.tip_index() && self.downloader.is_idle();
        let Some(neighbour) = from.and_then(|peer| self.downloader.neighbours.get_mut(peer)) else {
            return;
        };
        if is_tip {
            // No block is missing, so the peer cannot have sent a better one than the tip.
            neighbour.set_received_tip(index);
        } else {
            neighbour.raise_received_tip(self.store.tree(), index);
        }
    }

    fn store_block(&mut self, index: NodeIndex, block: Block, out: &mut Out<Self>) {
        self.downloader.on_block(&block.id(), block.len());
        self.store.insert(index, block, out);
    }

    /// Accepts the orphans that waited for `parent`, and their descendants. No peer is penalised
    /// for an invalid orphan, because the replica does not remember who sent it.
    fn accept_orphans_of(&mut self, now: Time, parent: BlockId, out: &mut Out<Self>) {
        let mut parents = alloc::vec![parent];
        while let Some(parent) = parents.pop() {
            let era_block = self.chain().era_block_after(&parent).map(Block::id);
            parents.extend(era_block.filter(|id| self.tree().contains(id)));
            for child in self.store.take_orphans(&parent) {
                let id = child.id();
                if self.tree().get(&id).is_some_and(|node| node.status() != BlockStatus::Header)
                    || !self.store.headers.is_allowed_alone(child.shared_header())
                    || !self.is_worth_taking(now, &child, out)
                {
                    continue;
                }
                if let Ok(index) = self.accept_header(now, child.shared_header(), out)
                    && !self.store.headers.is_halted()
                {
                    self.store_block(index, child, out);
                    parents.push(id);
                }
            }
        }
    }

    /// Connects and disconnects blocks until the best chain is active or a block has to be read
    /// from disk. Returns the blocks that turned out to be invalid.
    pub(super) fn activate_best_chain(
        &mut self,
        now: Time,
        out: &mut Out<Self>,
    ) -> BTreeMap<BlockId, Reject> {
        let mut invalid = BTreeMap::new();
        loop {
            match self.store.next_change(self.pool.mempool(), out) {
                Change::Connected(block) => {
                    self.tell(now, ChainEvent::Connected(&block), out);
                    self.pool.on_connected(&block, out);
                    self.tell_committee_of_block(now, &block, out);
                    self.publish_if_decided_here(&block, out);
                    let decided = || self.pool.local().decided();
                    if self.store.limit_coins(self.pool.mempool(), decided, out) {
                        self.tell(now, ChainEvent::Snapshot, out);
                    }
                }
                Change::Disconnected(block) => self.on_disconnected(now, &block, out),
                Change::Invalid(id, error) => drop(invalid.insert(id, error.reason())),
                Change::Settled => {
                    if self.load_coins_of_pool(out) {
                        self.on_settled(now, out);
                    }
                    return invalid;
                }
                Change::Waiting => return invalid,
            }
        }
    }

    fn on_disconnected(&mut self, now: Time, block: &Block, out: &mut Out<Self>) {
        self.pool.on_disconnected(block, out);
        self.tell(now, ChainEvent::Disconnected(block), out);
    }

    /// Requests the UTXOs that the pool looks up after a reorganisation. Returns whether all of
    /// them are in memory.
    fn load_coins_of_pool(&mut self, out: &mut Out<Self>) -> bool {
        if !self.store.has_new_tip() || !self.store.has_coins_on_disk() {
            return true;
        }
        let unchecked = self.pool.unchecked(self.store.has_disconnected());
        let missing = self.store.unloaded_coins(self.pool.mempool(), unchecked);
        self.store.load_for_chain(missing, out)
    }

    /// Updates the other machines and the host once the best chain is active.
    fn on_settled(&mut self, now: Time, out: &mut Out<Self>) {
        let Some(new_tip) = self.store.settle() else { return };
        self.pool.on_tip(&self.store, new_tip.has_disconnected, out);
        self.tell(now, ChainEvent::Tip, out);
        self.pool.set_offer_timer(now, &self.store, out);
        if new_tip.is_new {
            self.store.persist_head(out);
            let tip = self.store.tip();
            out.emit(Event::Tip { tip: tip.id(), height: tip.height(), depth: new_tip.depth });
            self.announcer(now, out).on_tip();
        }
        self.tell(now, ChainEvent::Build, out);
    }

    pub(super) fn on_loaded(
        &mut self,
        now: Time,
        key: Key,
        record: Option<Record>,
        out: &mut Out<Self>,
    ) {
        if Record::is_coin_key(&key) {
            return self.on_coin_loaded(now, key, record, out);
        }
        let Some(record) = record else { return self.on_pruned(now, key, out) };
        if let Record::Body(block) = &record {
            self.server.on_loaded(block, out);
        }
        let Some(change) = self.store.on_loaded(key, record) else { return };
        if let Change::Disconnected(block) = change {
            self.on_disconnected(now, &block, out);
        }
        self.continue_reorg(now, out);
    }

    /// Handles that the host has pruned a block or its undo data. If a reorganisation needs them,
    /// this node cannot follow that branch, and stays on its own.
    fn on_pruned(&mut self, now: Time, key: Key, out: &mut Out<Self>) {
        self.server.on_pruned(BlockId(key.name), out);
        if let Some(first) = self.store.give_up_branch(&key) {
            let height = self.tree().get(&first).map_or(Height::GENESIS, BlockNode::height);
            self.store.invalidate(&first, out);
            out.emit(Event::Stuck { height, reason: Reject::BlockParent });
            self.continue_reorg(now, out);
        }
    }

    /// Goes on with a reorganisation that has waited for the disk.
    pub(super) fn continue_reorg(&mut self, now: Time, out: &mut Out<Self>) {
        // No peer is penalised for an invalid block, because the replica does not remember its
        // sender. Blocks of the next best chain may be missing, so they are requested.
        let invalid = self.activate_best_chain(now, out);
        self.report_added(now, &invalid, out);
        if !invalid.is_empty() || core::mem::take(&mut self.has_invalidated_header) {
            self.catch_up(now, out).request_blocks();
        }
    }

    /// Tells the engine about its blocks that have waited for UTXOs.
    fn report_added(
        &mut self,
        now: Time,
        invalid: &BTreeMap<BlockId, Reject>,
        out: &mut Out<Self>,
    ) {
        while let Some(block) = self.added.front() {
            let id = block.id();
            let status = self.tree().get(&block.id()).map(BlockNode::status);
            if status == Some(BlockStatus::Body) && self.store.is_chain_waiting_for_coins() {
                return;
            }
            let Some(block) = self.added.pop_front() else { return };
            let is_invalid = status.is_none_or(|status| status == BlockStatus::Invalid);
            let reason = invalid.get(&id).copied().or(is_invalid.then_some(Reject::BlockParent));
            self.tell(now, ChainEvent::Added(block, reason.map_or(Ok(true), Err)), out);
        }
    }
}
