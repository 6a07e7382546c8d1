//! Chooses the blocks and payments that this peer shares through the overlays.
//!
//! Every full peer has the whole ledger, but three holders of each item are enough. All peers choose the same
//! holders by highest random weight (Thaler and Ravishankar 1998, "Using name-based mappings to increase hit
//! rates"). Here the peers with the smallest hashes of their identifier and the item's id are the holders. A peer
//! that knows few others shares more than its part. Under load, items wait for their turn, and old ones are left out.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use synod_dht::Id;
use synod_dht::content_routing::Command as DiscoveryCommand;
use synod_dht::search::Item;
use synod_ledger::{Block, BlockId, Height};
use synod_machine::Bytes;
use synod_peer::{ChainNode, Command};

use super::{Engine, EngineError};
use crate::ledger_items::{SharedPayment, block_item, payment_item};

/// The number of peers that share an item: as many as store a record by default, see
/// [`QUORUM`](synod_dht::content_routing::QUORUM).
const HOLDERS: usize = 3;
/// The maximum number of items of the ledger that a peer shares. The oldest are dropped first.
const SHARED_ITEMS_MAX: usize = 1_024;
/// The number of recent blocks that a peer considers when it starts.
const PAST_BLOCKS: u64 = 256;
/// The maximum number of payments of one block that a peer shares. To publish hundreds of payments a second would cost
/// more than to make them. Payments that are not shared can be found in their block.
const PAYMENTS_MAX: usize = 8;
/// Under load, a peer shares one block in this time on average, and one payment in twice that. Each item has three or
/// four provider records in every table, and all peers publish as many.
const SHARING_INTERVAL: Duration = Duration::from_secs(1);
/// The number of blocks, and of payments, that a peer shares beyond that rate.
const BURST: u32 = PAST_BLOCKS as u32;

/// The items of the ledger that this peer shares.
#[derive(Default)]
pub(super) struct LedgerSharing {
    /// The last block of the main chain that was considered.
    seen: Option<BlockId>,
    /// The hashes of shared items, oldest first.
    hashes: VecDeque<Bytes<32>>,
    blocks: Backlog,
    payments: Backlog,
}

/// Items that wait to be shared at a limited rate.
#[derive(Default)]
struct Backlog {
    items: VecDeque<Item>,
    /// When the items so far would have been shared at the permitted rate.
    until: Option<Instant>,
}

impl Backlog {
    fn push(&mut self, item: Option<Item>) {
        self.items.extend(item);
        if self.items.len() > BURST as usize {
            self.items.pop_front();
        }
    }

    /// Takes the newest item, if one may be shared now. One is allowed in each `interval`.
    fn pop(&mut self, now: Instant, interval: Duration) -> Option<Item> {
        let until = self.until.map_or(now, |until| until.max(now)) + interval;
        let item = (until <= now + BURST * interval).then(|| self.items.pop_back())??;
        self.until = Some(until);
        Some(item)
    }
}

impl LedgerSharing {
    /// Adds an item. Returns false if it is shared already: a block can return to the main chain.
    fn add(&mut self, hash: Bytes<32>) -> bool {
        let is_new = !self.hashes.contains(&hash);
        if is_new {
            self.hashes.push_back(hash);
        }
        is_new
    }

    /// Removes the oldest item if there are more than [`SHARED_ITEMS_MAX`].
    fn pop_excess(&mut self) -> Option<Bytes<32>> {
        if self.hashes.len() > SHARED_ITEMS_MAX { self.hashes.pop_front() } else { None }
    }
}

impl Engine {
    /// Shares this peer's part of the blocks that the new tip adds to the main chain.
    pub(super) fn share_ledger(&mut self, tip: BlockId, height: Height) -> Result<(), EngineError> {
        if !self.parts.overlays.ledger || self.host.protocol().content_routing().is_none() {
            return Ok(());
        }
        // Light peers have no blocks.
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return Ok(()) };
        let tree = replica.tree();
        // A selfish miner must not share blocks that it withholds.
        let tip = self.host.protocol().published_ancestor(height, tip);
        let seen = self.ledger_sharing.seen.filter(|seen| tree.contains(seen));
        let start =
            seen.or_else(|| tree.ancestor(&tip, Height(height.0.saturating_sub(PAST_BLOCKS))).map(|node| node.id()));
        let Some(start) = start else { return Ok(()) };
        let (_, new_blocks) = tree.path(&start, &tip);
        self.ledger_sharing.seen = Some(tip);
        for id in new_blocks {
            let chain_node = self.host.protocol().chain_node();
            let recent = if let ChainNode::Full(replica) = chain_node { replica.block(&id) } else { None };
            let block = match recent {
                Some(block) => Some(block),
                None => self.parts.handle.archive().block(&id)?,
            };
            if let Some(block) = block {
                self.share_block(&block);
            }
        }
        Ok(())
    }

    fn share_block(&mut self, block: &Block) {
        // Peers that announce no tip are light and have no blocks.
        let chain_node = self.host.protocol().chain_node();
        let mut peers: Vec<Id> = self.peer_table.connected(|handle| chain_node.tip_of(handle).is_some()).collect();
        let own = self.peer_table.own().id;
        peers.push(own);
        if is_holder(own, &peers, &block.id().0) {
            self.ledger_sharing.blocks.push(block_item(block));
        }
        let held = (0..block.payments().len()).filter(|index| is_holder(own, &peers, &block.payments()[*index].id().0));
        for index in held.take(PAYMENTS_MAX) {
            let shared = SharedPayment::of(block, index).expect("the index is within the block");
            self.ledger_sharing.payments.push(payment_item(block, &shared));
        }
        self.share_waiting(Instant::now());
    }

    /// Shares as many of the waiting blocks and payments as the rate allows.
    pub(super) fn share_waiting(&mut self, now: Instant) {
        while let Some(item) = self.ledger_sharing.blocks.pop(now, SHARING_INTERVAL) {
            self.offer(item);
        }
        while let Some(item) = self.ledger_sharing.payments.pop(now, 2 * SHARING_INTERVAL) {
            self.offer(item);
        }
    }

    fn offer(&mut self, item: Item) {
        if !self.ledger_sharing.add(item.hash) {
            return;
        }
        self.provide(&item, true);
        self.follow_up.push_back(Command::Discovery(DiscoveryCommand::Offer(item)));
        if let Some(oldest) = self.ledger_sharing.pop_excess() {
            self.remove(oldest);
        }
    }
}

/// Whether `own` is one of the holders of an item, given all known peers including `own`.
fn is_holder(own: Id, peers: &[Id], item: &Bytes<32>) -> bool {
    let hash = |peer: Id| Id::of(&[Bytes::from(peer).0, item.0].concat());
    let own_hash = hash(own);
    peers.iter().filter(|peer| hash(**peer) < own_hash).count() < HOLDERS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_of_a_block_that_returns_is_shared_once() {
        let mut sharing = LedgerSharing::default();
        let hash = |number: usize| Bytes::from(Id::of(&number.to_le_bytes()));
        assert!(sharing.add(hash(0)) && !sharing.add(hash(0)));
        for number in 1..SHARED_ITEMS_MAX {
            assert!(sharing.add(hash(number)));
            assert_eq!(sharing.pop_excess(), None);
        }
        assert!(sharing.add(hash(SHARED_ITEMS_MAX)));
        assert_eq!((sharing.pop_excess(), sharing.pop_excess()), (Some(hash(0)), None));
    }

    #[test]
    fn after_a_burst_one_item_is_shared_in_each_interval_and_the_newest_first() {
        let (mut backlog, start) = (Backlog::default(), Instant::now());
        let mut shared_at = |secs: u32| {
            (0..1_000).for_each(|bytes| backlog.push(Item::new(Bytes::ZERO, "block", "", bytes).ok()));
            let shared = std::iter::from_fn(|| backlog.pop(start + secs * SHARING_INTERVAL, SHARING_INTERVAL));
            shared.map(|item| item.bytes).collect::<Vec<_>>()
        };
        assert_eq!([0, 0].map(|secs| shared_at(secs).len()), [BURST as usize, 0]);
        assert_eq!(shared_at(3), [999, 998, 997]);
    }

    #[test]
    fn each_item_has_three_holders_and_all_peers_hold_about_equally_many() {
        let peers: Vec<Id> = (0..20_u8).map(|number| Id::of(&[number])).collect();
        let mut item_counts = [0; 20];
        for number in 0..1_000_u32 {
            let item = Bytes::from(Id::of(&number.to_le_bytes()));
            let holders: Vec<usize> = (0..20).filter(|index| is_holder(peers[*index], &peers, &item)).collect();
            assert_eq!(holders.len(), HOLDERS);
            holders.into_iter().for_each(|index| item_counts[index] += 1);
        }
        // 150 each on average. Four standard deviations of a binomial with n = 1,000 and p = 0.15 are 45.
        assert!(item_counts.iter().all(|count| (105..195).contains(count)), "{item_counts:?}");
        let few = &peers[..5];
        for number in 0..100_u32 {
            let item = Bytes::from(Id::of(&number.to_le_bytes()));
            let holds = |index: usize| is_holder(peers[index], &peers, &item);
            let holds_among_few = |index: usize| is_holder(peers[index], few, &item);
            assert!(
                (0..5).all(|index| !holds(index) || holds_among_few(index)),
                "a peer that knows fewer peers must not share less"
            );
        }
    }
}
