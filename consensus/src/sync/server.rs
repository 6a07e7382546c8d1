//! Serving blocks to other peers.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use synod_ledger::{Block, BlockId, BlockStatus};
use synod_machine::{PeerId, Reject};

use crate::interface::{Effects, Event};
use crate::message::{BLOCKS_MAX, Message};
use crate::record::Record;
use crate::store::ChainStore;

/// The maximum number of blocks that are read from disk for one peer at the same time.
const DISK_READS_MAX: usize = 4 * BLOCKS_MAX;

/// Blocks that are being read from disk for other peers, and those peers.
#[derive(Debug, Default)]
pub(crate) struct BlockServer(BTreeMap<BlockId, BTreeSet<PeerId>>);

impl BlockServer {
    pub(crate) fn on_get_blocks(
        &mut self,
        store: &ChainStore,
        from: PeerId,
        ids: Vec<BlockId>,
        out: &mut Effects,
    ) {
        let mut missing = Vec::new();
        for id in ids {
            let status = store.tree().get(&id).map(|node| node.status());
            let has_body = matches!(status, Some(BlockStatus::Body | BlockStatus::Valid));
            if !has_body || id == store.headers.chain.id() {
                missing.push(id);
            } else if let Some(block) = store.block(&id) {
                out.send(from, Message::Block(block));
            } else if self.0.values().filter(|peers| peers.contains(&from)).count()
                >= DISK_READS_MAX
            {
                out.reject(from, Reject::TooMany);
                missing.push(id);
            } else {
                let peers = self.0.entry(id).or_default();
                if peers.is_empty() {
                    out.emit(Event::Load(Record::body_key(id)));
                }
                peers.insert(from);
            }
        }
        if !missing.is_empty() {
            out.send(from, Message::Missing(missing));
        }
    }

    /// Sends a block that was read from disk to the peers that requested it.
    pub(crate) fn on_loaded(&mut self, block: &Block, out: &mut Effects) {
        for peer in self.0.remove(&block.id()).unwrap_or_default() {
            out.send(peer, Message::Block(block.clone()));
        }
    }

    /// Answers the requests for a block that is no longer on disk.
    pub(crate) fn on_pruned(&mut self, id: BlockId, out: &mut Effects) {
        for peer in self.0.remove(&id).unwrap_or_default() {
            out.send(peer, Message::Missing(alloc::vec![id]));
        }
    }

    pub(crate) fn remove_peer(&mut self, peer: PeerId) {
        self.0.retain(|_, peers| {
            peers.remove(&peer);
            !peers.is_empty()
        });
    }
}
