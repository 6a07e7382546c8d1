//! Downloaded blocks wait here while the replica connects those that arrived before, and the
//! [verifier](super::verifier) checks their signatures meanwhile. The replica requests more blocks
//! only when it gets some, so a download in order stays within its cache and is not read from disk
//! again.
//!
//! The driver never waits for these checks. It verifies what the other threads have not reached.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use synod_consensus::Message as ReplicaMessage;
use synod_ledger::{Block, BlockStatus};
use synod_machine::Input;
use synod_peer::{ChainNode, Message};

use super::Driver;
use crate::net::PeerId;

/// The maximum number of waiting blocks: all that the replica requests at a time.
const BLOCKS_MAX: usize = 256;
/// The maximum length of the waiting blocks together.
const BYTES_MAX: usize = 16 << 20;
/// After this time a block no longer waits for a busy replica, which would count its request as
/// failed after ten seconds.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// The waiting blocks.
#[derive(Default)]
pub(super) struct Downloads {
    /// The oldest first.
    blocks: VecDeque<Download>,
    bytes: usize,
}

struct Download {
    from: PeerId,
    block: Block,
    arrived_at: Instant,
    is_with_verifier: bool,
}

impl Driver {
    /// Lets a block wait, if the replica has its header only. Returns false if the replica must get
    /// it at once.
    pub(super) fn queue_download(&mut self, peer: PeerId, block: &Block) -> bool {
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return false };
        let Downloads { blocks, bytes } = &mut self.downloads;
        let is_missing = replica
            .tree()
            .get(&block.id())
            .is_some_and(|node| node.status() == BlockStatus::Header);
        let is_trivial = blocks.is_empty() && block.payments().is_empty();
        if !is_missing
            || is_trivial
            || blocks.len() >= BLOCKS_MAX
            || *bytes + block.len() > BYTES_MAX
        {
            return false;
        }
        *bytes += block.len();
        blocks.push_back(Download {
            from: peer,
            block: block.clone(),
            arrived_at: Instant::now(),
            is_with_verifier: false,
        });
        true
    }

    /// Gives the verifier the next blocks, as far as it takes them.
    pub(super) fn verify_downloads(&mut self) {
        // The driver reaches the first block before another thread is done with it.
        for download in self.downloads.blocks.iter_mut().skip(1) {
            if !download.is_with_verifier {
                if !self.verifier.try_download(&download.block) {
                    return;
                }
                download.is_with_verifier = true;
            }
        }
    }

    /// Whether a block waits and the replica has connected all others.
    pub(super) fn is_download_due(&self) -> bool {
        !self.downloads.blocks.is_empty() && self.host.protocol().chain_node().is_settled()
    }

    /// Gives the replica the blocks that have waited too long.
    pub(super) fn deliver_overdue_downloads(&mut self) {
        let is_overdue = |download: &Download| download.arrived_at.elapsed() > WAIT_MAX;
        while self.downloads.blocks.front().is_some_and(is_overdue) {
            self.deliver_download();
        }
    }

    /// Gives the replica the blocks up to the last one from a peer. It takes none after that peer
    /// has disconnected.
    pub(super) fn deliver_downloads_from(&mut self, peer: PeerId) {
        let last = self.downloads.blocks.iter().rposition(|download| download.from == peer);
        (0..last.map_or(0, |last| last + 1)).for_each(|_| self.deliver_download());
    }

    /// Gives the replica the next waiting block.
    pub(super) fn deliver_download(&mut self) {
        let Some(Download { from, block, .. }) = self.downloads.blocks.pop_front() else { return };
        self.downloads.bytes -= block.len();
        if let Some(from) = self.peer_table.connected_handle(&from) {
            self.step(Input::Message {
                from,
                message: Message::Replica(ReplicaMessage::Block(block)),
            });
        }
    }
}
