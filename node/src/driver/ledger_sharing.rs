//! Chooses the blocks and transactions that this node shares through the overlays.
//!
//! Every full node has the whole ledger, but three holders of each item are enough. All peers
//! choose the same holders by highest random weight (Thaler and Ravishankar 1998, "Using name-based
//! mappings to increase hit rates"). Here the peers with the smallest hashes of their identifier
//! and the item's id are the holders. A peer that knows few others shares more than its part. Under
//! load, items wait for their turn, and old ones are left out.

use std::collections::{BTreeMap, VecDeque};
use std::time::{Duration, Instant};

use synod_dht::Id;
use synod_dht::content_routing::Command as DiscoveryCommand;
use synod_dht::search::Item;
use synod_ledger::{Block, BlockId, Height};
use synod_machine::Bytes;
use synod_peer::{ChainNode, Command};

use super::{Driver, DriverError};
use crate::ledger_items::{SharedPayment, block_item, payment_item};

/// The number of peers that share an item: as many as store a record by default, see
/// [`QUORUM`](synod_dht::content_routing::QUORUM).
const HOLDERS: usize = 3;
/// The number of holders times the number of peers is at most this, as long as one holder is left.
/// In a large network most requests of a publication open a connection: three holders of each block
/// would keep two cores busy.
const HOLDERS_TIMES_PEERS_MAX: usize = 150;
/// The maximum number of items of the ledger that a peer shares. The oldest are dropped first.
const SHARED_ITEMS_MAX: usize = 1_024;
/// The number of recent blocks that a peer considers when it starts.
const PAST_BLOCKS: u64 = 256;
/// The maximum number of transactions of one block that a peer shares. To publish hundreds of
/// transactions a second would cost more than to make them. Transactions that are not shared can be
/// found in their block.
const PAYMENTS_MAX: usize = 8;
/// Under load, a peer shares one block in this time on average, and one transaction in twice that.
/// Each item has three or four provider records in every table, and all peers publish as many.
const SHARING_INTERVAL: Duration = Duration::from_secs(1);
/// The number of blocks, and of transactions, that a peer shares beyond that rate.
const BURST: u32 = PAST_BLOCKS as u32;
/// From this number of peers on, a peer is not connected to all others all the time …
const LARGE_NETWORK: usize = 30;
/// … and counts those as holders that were connected within this time.
const PEER_MEMORY: Duration = Duration::from_secs(300);

/// The items of the ledger that this node shares.
#[derive(Default)]
pub(super) struct LedgerSharing {
    /// The last block of the main chain that was considered.
    seen: Option<BlockId>,
    /// The hashes of shared items, oldest first.
    hashes: VecDeque<Bytes<32>>,
    /// The other full nodes, and when they were last connected.
    peers: BTreeMap<Id, Instant>,
    blocks: Backlog,
    payments: Backlog,
}

/// Items that wait to be shared at a limited rate.
#[derive(Default)]
struct Backlog {
    /// Each item with the id of its block or transaction.
    items: VecDeque<(Bytes<32>, Item)>,
    /// When the items so far would have been shared at the permitted rate.
    until: Option<Instant>,
}

impl Backlog {
    fn push(&mut self, id: Bytes<32>, item: Option<Item>) {
        self.items.extend(item.map(|item| (id, item)));
        if self.items.len() > BURST as usize {
            self.items.pop_front();
        }
    }

    /// Takes the newest item, if one may be shared now. Each takes `cost` times the `interval`.
    fn pop(&mut self, now: Instant, interval: Duration, cost: u32) -> Option<(Bytes<32>, Item)> {
        let until = self.until.map_or(now, |until| until.max(now)) + cost * interval;
        let item = (until <= now + BURST * interval).then(|| self.items.pop_back())??;
        self.until = Some(until);
        Some(item)
    }
}

impl LedgerSharing {
    /// Whether `own` is one of the holders of the block or transaction with this id.
    fn is_holder(&self, own: Id, id: &Bytes<32>) -> bool {
        let hash = |peer: Id| Id::of(&[Bytes::from(peer).0, id.0].concat());
        let own_hash = hash(own);
        let holders = (HOLDERS_TIMES_PEERS_MAX / (self.peers.len() + 1)).clamp(1, HOLDERS);
        self.peers.keys().filter(|peer| hash(**peer) < own_hash).count() < holders
    }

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

impl Driver {
    /// Shares this node's part of the blocks that the new tip adds to the main chain.
    pub(super) fn share_ledger(&mut self, tip: BlockId, height: Height) -> Result<(), DriverError> {
        if !self.parts.overlays.ledger || self.host.protocol().content_routing().is_none() {
            return Ok(());
        }
        // Light clients have no blocks.
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return Ok(()) };
        let tree = replica.tree();
        // A selfish miner must not share blocks that it withholds.
        let tip = self.host.protocol().published_ancestor(height, tip);
        let seen = self.ledger_sharing.seen.filter(|seen| tree.contains(seen));
        let start = seen.or_else(|| {
            tree.ancestor(&tip, Height(height.0.saturating_sub(PAST_BLOCKS))).map(|node| node.id())
        });
        let Some(start) = start else { return Ok(()) };
        let (_, new_blocks) = tree.path(&start, &tip);
        self.ledger_sharing.seen = Some(tip);
        for id in new_blocks {
            let chain_node = self.host.protocol().chain_node();
            let recent =
                if let ChainNode::Full(replica) = chain_node { replica.block(&id) } else { None };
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
        let now = Instant::now();
        let own = self.peer_table.own().id;
        let sharing = &mut self.ledger_sharing;
        let memory =
            if sharing.peers.len() >= LARGE_NETWORK { PEER_MEMORY } else { Duration::ZERO };
        sharing.peers.retain(|_, connected_at| now < *connected_at + memory);
        // Peers that announce no tip are light and have no blocks.
        let chain_node = self.host.protocol().chain_node();
        let connected = self.peer_table.connected(|handle| chain_node.tip_of(handle).is_some());
        sharing.peers.extend(connected.map(|peer| (peer, now)));
        if sharing.is_holder(own, &block.id().0) {
            sharing.blocks.push(block.id().0, block_item(block));
        }
        let held = block
            .payments()
            .iter()
            .enumerate()
            .filter(|(_, tx)| sharing.is_holder(own, &tx.id().0));
        for (index, tx) in held.take(PAYMENTS_MAX).collect::<Vec<_>>() {
            let shared = SharedPayment::of(block, index).expect("the index is within the block");
            sharing.payments.push(tx.id().0, payment_item(block, &shared));
        }
        self.share_waiting(now);
    }

    /// Shares as many of the waiting blocks and transactions as the rate allows. Publishing opens
    /// connections, which cost far more than messages, so it waits until the overlays have needed
    /// none for a round: in a large network, until they have formed.
    pub(super) fn share_waiting(&mut self, now: Instant) {
        if self.dialler.opened_at.is_some_and(|at| now < at + self.parts.overlays.round()) {
            return;
        }
        // More than five peers together share no more transactions than five.
        let cost = 1 + self.ledger_sharing.peers.len() as u32 / 5;
        let LedgerSharing { blocks, payments, .. } = &mut self.ledger_sharing;
        let allowed = Vec::from_iter(std::iter::from_fn(|| {
            blocks
                .pop(now, SHARING_INTERVAL, 1)
                .or_else(|| payments.pop(now, 2 * SHARING_INTERVAL, cost))
        }));
        // The newest block is offered last, so that it is dropped last. libp2p's Kademlia, which
        // takes longest, begins with it.
        for (id, item) in allowed.into_iter().rev() {
            // This node may have met better holders in the meantime.
            if self.ledger_sharing.is_holder(self.peer_table.own().id, &id) {
                self.offer(item);
            }
        }
    }

    pub(super) fn offer(&mut self, item: Item) {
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
        let mut backlog = Backlog::default();
        let start = Instant::now();
        let mut shared_at = |secs: u32| {
            (0..1_000).for_each(|bytes| {
                backlog.push(Bytes::ZERO, Item::new(Bytes::ZERO, "block", "", bytes).ok())
            });
            let shared = std::iter::from_fn(|| {
                backlog.pop(start + secs * SHARING_INTERVAL, SHARING_INTERVAL, 1)
            });
            shared.map(|(_, item)| item.bytes).collect::<Vec<_>>()
        };
        assert_eq!([0, 0].map(|secs| shared_at(secs).len()), [BURST as usize, 0]);
        assert_eq!(shared_at(3), [999, 998, 997]);
    }

    /// By item: which of `count` peers that know each other hold it.
    fn holders(count: u8) -> Vec<Vec<u8>> {
        let id = |number: u8| Id::of(&[number]);
        let now = Instant::now();
        let others =
            |own| (0..count).filter(|other| *other != own).map(|other| (id(other), now)).collect();
        let peers: Vec<_> = (0..count)
            .map(|own| LedgerSharing { peers: others(own), ..Default::default() })
            .collect();
        let items = (0..1_000_u32).map(|number| Bytes::from(Id::of(&number.to_le_bytes())));
        items
            .map(|item| {
                (0..count)
                    .filter(|own| peers[usize::from(*own)].is_holder(id(*own), &item))
                    .collect()
            })
            .collect()
    }

    #[test]
    fn each_item_has_three_holders_and_all_peers_hold_about_equally_many() {
        let all = holders(20);
        let few = holders(5);
        assert!(all.iter().all(|holders| holders.len() == HOLDERS));
        // 150 each on average. Four standard deviations of a binomial with n = 1,000 and p = 0.15
        // are 45.
        let item_counts: Vec<_> =
            (0..20).map(|peer| all.iter().filter(|item| item.contains(&peer)).count()).collect();
        assert!(item_counts.iter().all(|count| (105..195).contains(count)), "{item_counts:?}");
        for (all, few) in all.iter().zip(few) {
            let still_holds = |peer: &u8| *peer >= 5 || few.contains(peer);
            assert!(
                all.iter().all(still_holds),
                "a peer that knows fewer peers must not share less"
            );
        }
    }

    #[test]
    fn in_a_large_network_an_item_has_fewer_holders() {
        assert_eq!([50, 51, 76].map(|count| holders(count)[0].len()), [3, 2, 1]);
    }
}
