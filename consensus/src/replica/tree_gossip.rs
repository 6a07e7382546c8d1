//! What a replica does differently if gossip brings each item to it only once, on a tree.

use synod_ledger::{Block, BlockStatus};
use synod_machine::{Out, PeerId, Time};

use super::Replica;
use crate::interface::{Event, GossipItem};
use crate::store::check_size_and_root;

impl Replica {
    /// Tells the replica, before its start, that other peers depend on it for each gossiped item.
    ///
    /// It then accepts items that it has already, so that they are passed on. A block that voters
    /// decide is published by its maker, and no neighbour feeds it to followers.
    pub fn gossip_by_tree(&mut self) {
        self.is_tree_gossip = true;
        let feed = self.committee.as_mut().and_then(|committee| committee.feed.as_mut());
        feed.into_iter().for_each(|feed| feed.leave_blocks_to_gossip());
    }

    /// Whether an item is a true copy of one that this replica has accepted. The id of a block
    /// covers neither its certificate nor, by itself, its body.
    pub(super) fn holds(&mut self, now: Time, from: PeerId, item: &GossipItem) -> bool {
        let block = match item {
            GossipItem::Block(block) => block,
            GossipItem::Payment(tx) => return self.mempool().get(&tx.id()) == Some(tx),
        };
        let Some(index) = self.tree().index_of(&block.id()) else { return false };
        let known = self.tree().at(index);
        if !matches!(known.status(), BlockStatus::Body | BlockStatus::Valid)
            || self.chain().is_inherited(block.shared_header())
            || crate::sync::is_stale(block.height(), self.state().height())
            || check_size_and_root(block, self.store.rules()).is_err()
        {
            return false;
        }
        if known.header() != block.header() {
            let chain = &self.store.headers.chain;
            let header = block.shared_header();
            self.costs.add_certificate(chain.rule().signatures_in(header));
            let has_parent = self.tree().contains(&header.parent);
            let clock = chain.block_clock(now);
            if !has_parent || chain.rule().check(self.tree(), header, clock).is_err() {
                return false;
            }
        }
        self.note_sent_by(Some(from), index);
        true
    }

    /// Publishes a block that this replica has made and the voters have just decided. If its maker
    /// has failed, followers download it.
    pub(super) fn publish_if_decided_here(&self, block: &Block, out: &mut Out<Self>) {
        if self.is_tree_gossip
            && self.chain().rule().voters_decide()
            && block.coinbase().extra == self.extra
            && self.tree().best_header().id() == block.id()
            && !self.store.is_starting()
            && !self.chain().is_inherited(block.shared_header())
        {
            out.emit(Event::Publish(GossipItem::Block(block.clone())));
        }
    }

    /// Publishes the open transactions of this node's user again. A failed peer may have kept them
    /// from a whole subtree, where no neighbour can offer them. Gossip drops those that it
    /// remembers.
    pub(super) fn publish_open_payments(&self, out: &mut Out<Self>) {
        if self.is_tree_gossip && !self.chain().payment_route().is_by_neighbours() {
            let open = self.pool.local().open().filter(|tx| self.mempool().contains(&tx.id()));
            open.for_each(|tx| out.emit(Event::Publish(GossipItem::Payment(tx.clone()))));
        }
    }
}
