//! Block download: once the headers are known, the missing blocks are requested from several peers
//! at once.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use synod_ledger::{BlockId, BlockStatus, BlockTree};
use synod_machine::{PeerId, Time};

use super::{ANSWER_TIME_MAX, CatchUp, Downloader, Neighbour, Neighbours, Syncing};
use crate::message::{BLOCKS_MAX, Message};

/// How many of the next missing blocks are requested at the same time, from all peers together.
const WINDOW: usize = 256;
/// The limits on the number of blocks that are requested from one peer at the same time. Between
/// these limits, it is the number that fits into [`IN_FLIGHT_BYTES`].
const IN_FLIGHT_MIN: usize = 4;
const IN_FLIGHT_MAX: usize = 4 * BLOCKS_MAX;
/// Estimated size of the blocks requested from one peer at the same time, in bytes. If a peer has
/// more than a few megabytes to send on one connection, it drops the rest.
const IN_FLIGHT_BYTES: usize = 4 << 20;

/// The missing blocks of the best chain of headers, and the pending requests for them.
#[derive(Debug, Default)]
pub(super) struct BlockRequests {
    /// Missing blocks in the order of the chain. Some may have arrived since.
    queue: VecDeque<BlockId>,
    /// The last block of the chain that `queue` belongs to.
    queue_end: Option<BlockId>,
    /// Pending requests: which peer was asked for the block, and when.
    in_flight: BTreeMap<BlockId, (PeerId, Time)>,
    /// Estimated size of a block, in bytes.
    block_bytes: usize,
}

impl BlockRequests {
    /// Whether a request is pending.
    pub(super) fn is_waiting(&self) -> bool {
        !self.in_flight.is_empty()
    }

    /// The lowest missing block of the chain that is being downloaded.
    pub(super) fn first_missing(&self, tree: &BlockTree) -> Option<BlockId> {
        self.queue.iter().copied().find(|id| is_missing(tree, id))
    }

    /// How many blocks may be requested from one peer at the same time.
    fn in_flight_max(&self) -> u32 {
        (IN_FLIGHT_BYTES / self.block_bytes.max(1)).clamp(IN_FLIGHT_MIN, IN_FLIGHT_MAX) as u32
    }

    fn remove<'a>(
        &mut self,
        id: &BlockId,
        neighbours: &'a mut Neighbours,
    ) -> Option<&'a mut Neighbour> {
        let (peer, _) = self.in_flight.remove(id)?;
        let neighbour = neighbours.get_mut(peer)?;
        neighbour.requested_blocks -= 1;
        Some(neighbour)
    }
}

fn is_missing(tree: &BlockTree, id: &BlockId) -> bool {
    tree.get(id).is_some_and(|node| node.status() == BlockStatus::Header)
}

impl Downloader {
    /// Whether no block is missing and no request for one is pending.
    pub(crate) fn is_idle(&self) -> bool {
        self.requests.queue.is_empty() && self.requests.in_flight.is_empty()
    }

    /// Whether a request for this block to this peer is pending.
    pub(crate) fn has_requested(&self, id: &BlockId, peer: PeerId) -> bool {
        self.requests.in_flight.get(id).is_some_and(|(asked, _)| *asked == peer)
    }

    /// Called when a block of `len` bytes arrives, from any peer.
    pub(crate) fn on_block(&mut self, id: &BlockId, len: usize) {
        // The estimate rises at once and falls slowly.
        self.requests.block_bytes =
            len.max(self.requests.block_bytes - self.requests.block_bytes / 8);
        if let Some(neighbour) = self.requests.remove(id, &mut self.neighbours) {
            neighbour.clear_failures();
            neighbour.rare_mut().withheld_block = None;
        }
        self.withheld.remove(id);
    }

    /// Removes a neighbour whose connection closed. Returns whether it existed.
    pub(crate) fn remove_peer(&mut self, peer: PeerId) -> bool {
        self.requests.in_flight.retain(|_, (asked, _)| *asked != peer);
        self.neighbours.remove(peer)
    }

    /// Extends the queue to the current download target, or fills it anew if the target is on
    /// another branch.
    fn update_queue(&mut self, tree: &BlockTree, target: BlockId) {
        let requests = &mut self.requests;
        if requests.queue_end == Some(target) {
            return;
        }
        let mut missing = Vec::new();
        let mut id = target;
        let mut is_extension = false;
        // A block can arrive before its ancestors. So the walk does not end at the first block that
        // has arrived, but at the first one whose ancestors have all arrived, too.
        while let Some(node) = tree.get(&id).filter(|node| node.completed().is_none()) {
            if node.status() == BlockStatus::Header {
                missing.push(id);
            }
            id = node.header().parent;
            if requests.queue_end == Some(id) {
                is_extension = true;
                break;
            }
        }
        if !is_extension {
            requests.queue.clear();
            let neighbours = &mut self.neighbours;
            requests.in_flight.retain(|id, (peer, _)| {
                let is_wanted = tree.is_on_chain(id, &target);
                if let Some(neighbour) = neighbours.get_mut(*peer).filter(|_| !is_wanted) {
                    neighbour.requested_blocks -= 1;
                }
                is_wanted
            });
        }
        requests.queue.extend(missing.into_iter().rev());
        requests.queue_end = Some(target);
    }
}

impl<P: Syncing> CatchUp<'_, P> {
    /// Ends the request for a block that `peer` could not fulfil, and pauses requests to that peer.
    /// If another peer was asked for the block, that request stays pending.
    pub(crate) fn fail_request(&mut self, peer: PeerId, id: &BlockId) {
        let Downloader { requests, neighbours, .. } = &mut *self.state;
        if requests.in_flight.get(id).is_some_and(|&(asked, _)| asked == peer)
            && let Some(neighbour) = requests.remove(id, neighbours)
        {
            neighbour.note_failure(self.now);
        }
    }

    /// Handles a neighbour's answer that it does not have these blocks, and asks others for them.
    pub(crate) fn on_missing(&mut self, from: PeerId, ids: &[BlockId]) {
        ids.iter().for_each(|id| self.fail_request(from, id));
        self.request_blocks();
    }

    /// Gives up the requests that were not answered in time.
    pub(super) fn expire_block_requests(&mut self) {
        let requests = self.state.requests.in_flight.iter();
        let expired = requests.filter(|(_, (_, since))| self.now.since(*since) >= ANSWER_TIME_MAX);
        let expired: Vec<(BlockId, PeerId)> = expired.map(|(&id, &(peer, _))| (id, peer)).collect();
        expired.into_iter().for_each(|(id, peer)| self.fail_request(peer, &id));
    }

    /// Requests a block from the peer that withheld it, even if no other block of that branch is
    /// wanted.
    pub(super) fn request_withheld_block(&mut self, peer: PeerId, id: BlockId) {
        let Some(neighbour) = self.state.neighbours.get_mut(peer) else { return };
        if is_missing(&self.headers.tree, &id) && !self.state.requests.in_flight.contains_key(&id) {
            neighbour.requested_blocks += 1;
            self.state.requests.in_flight.insert(id, (peer, self.now));
            self.out.send(peer, Message::GetBlocks(alloc::vec![id]));
            self.set_timer();
        }
    }

    /// Requests the next missing blocks, each from the peer with the fewest pending requests.
    pub(crate) fn request_blocks(&mut self) {
        if self.headers.is_halted() || !P::HAS_BLOCKS {
            return;
        }
        let tree = &self.headers.tree;
        let target = self.state.download_target(self.headers);
        if target.completed().is_some() && self.state.is_idle() {
            self.state.requests.queue_end = Some(target.id());
            return;
        }
        self.state.update_queue(tree, target.id());
        let Downloader { requests, neighbours, no_blocks_until, .. } = &mut *self.state;
        while requests.queue.front().is_some_and(|id| !is_missing(tree, id)) {
            requests.queue.pop_front();
        }
        if requests.queue.is_empty() {
            return;
        }
        if self.now < *no_blocks_until {
            return self.set_timer();
        }
        let in_flight_max = requests.in_flight_max();
        let mut chosen: BTreeMap<PeerId, Vec<BlockId>> = BTreeMap::new();
        for id in requests.queue.iter().take(WINDOW) {
            if !is_missing(tree, id) || requests.in_flight.contains_key(id) {
                continue;
            }
            let available = neighbours.iter_mut().filter(|neighbour| {
                neighbour.requested_blocks < in_flight_max
                    && !neighbour.is_paused(self.now)
                    && neighbour.should_have(tree, id)
            });
            let Some(neighbour) = available.min_by_key(|neighbour| neighbour.requested_blocks)
            else {
                break;
            };
            neighbour.requested_blocks += 1;
            requests.in_flight.insert(*id, (neighbour.peer, self.now));
            chosen.entry(neighbour.peer).or_default().push(*id);
        }
        // Withheld blocks are requested in addition to those of the window.
        assert!(
            requests.in_flight.len() <= WINDOW * 2,
            "there must be at most `2 * WINDOW` pending requests"
        );
        for (peer, ids) in chosen {
            ids.chunks(BLOCKS_MAX)
                .for_each(|ids| self.out.send(peer, Message::GetBlocks(ids.to_vec())));
        }
        self.set_timer();
    }

    /// Requests blocks if some are missing. After a restart, a neighbour's claim starts the
    /// download again.
    pub(crate) fn continue_download(&mut self) {
        let target = self.state.download_target(self.headers);
        if !self.state.is_idle() || target.completed().is_none() {
            self.request_blocks();
        }
    }
}
