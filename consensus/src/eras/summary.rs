//! [`StoreSummary`]: the blocks of a stopped node, and what it needs to reach a terminal block.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};
use synod_ledger::{Block, BlockId, BlockNode, BlockStatus, Height};
use synod_machine::{Bytes, Key, Time, wire};

use super::{Terminal, UnknownEra, stored_era};
use crate::chain::Chain;
use crate::headers::Headers;
use crate::record::era::{DiskEra, KEPT_KEY};
use crate::record::{Record, StoredHeader};

/// What a stopped node knows of the chain, without seals and bodies.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoreSummary {
    is_light: bool,
    has_lost_disk: bool,
    blocks: BTreeMap<BlockId, KnownBlock>,
    tip: BlockId,
    /// The total weight up to the tip, big endian.
    pub(super) weight: Bytes<32>,
    last_final: BlockId,
    /// The height of the safety violation at which the node has halted.
    pub(super) violation: Option<Height>,
    /// The block whose UTXOs are on disk.
    snapshot: Option<BlockId>,
    pub(super) on_demand_time: Time,
    next_arrival: u64,
}

/// A block whose header the node has.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct KnownBlock {
    parent: BlockId,
    pub(super) height: Height,
    pub(super) time: Time,
    arrival: u64,
    pub(super) is_past: bool,
    has_body: bool,
    /// Whether it is known to be valid, and the node has had the bodies of its whole chain.
    is_connected: bool,
}

impl StoreSummary {
    /// Summarises the hot records of a disk. `chain` is the one before the switch, and the disk may
    /// be from any of its eras.
    pub fn read(
        chain: &Arc<Chain>,
        is_light: bool,
        mut records: impl Iterator<Item = (Key, Record)>,
    ) -> Result<Self, UnknownEra> {
        Self::from_records(chain, is_light, &mut records)
    }

    /// Whether the node is a light client.
    pub const fn is_light(&self) -> bool {
        self.is_light
    }

    /// Whether the disk replaces one that was lost in the current era, and its engine has not
    /// recovered from that.
    pub const fn has_lost_disk(&self) -> bool {
        self.has_lost_disk
    }

    /// The best block that the node has connected, or the best header of a light client.
    pub fn tip(&self) -> (BlockId, Height) {
        (self.tip, self.blocks[&self.tip].height)
    }

    /// The last block that the node holds final, at least the genesis.
    pub fn last_final(&self) -> (BlockId, Height) {
        (self.last_final, self.blocks[&self.last_final].height)
    }

    /// The blocks that the node has connected, on all branches.
    pub fn blocks(&self) -> impl Iterator<Item = (BlockId, Height)> {
        let connected = self.blocks.iter().filter(|(_, block)| block.is_connected);
        connected.map(|(id, block)| (*id, block.height))
    }

    /// The block at a height of the node's own chain.
    pub fn block_at(&self, height: Height) -> Option<BlockId> {
        self.ancestor(self.tip, height)
    }

    /// Whether the node has stored a block. It may have pruned it since.
    pub fn has_block(&self, id: &BlockId) -> bool {
        self.blocks.get(id).is_some_and(|block| block.has_body)
    }

    /// The blocks that the node lacks up to the terminal block, the lowest first.
    pub fn missing(&self, terminal: &Terminal) -> Vec<BlockId> {
        if self.is_light {
            return Vec::new();
        }
        terminal.stored_blocks().iter().copied().filter(|id| !self.has_block(id)).collect()
    }

    /// The lowest block that the node must disconnect to reach the terminal block. It cannot if it
    /// has pruned that block.
    pub fn lowest_undone(&self, terminal: &Terminal) -> Option<BlockId> {
        if self.is_light {
            return None;
        }
        let tips = [self.tip].into_iter().chain(self.snapshot);
        let undone = tips.flat_map(|tip| self.beside(tip, &terminal.chain));
        undone.min_by_key(|(_, block)| block.height).map(|(id, _)| id)
    }

    /// The records that give the node the next of its [`missing`](Self::missing) blocks. The node
    /// checks the block's transactions when it connects it.
    pub fn copy(&mut self, block: Block) -> [(Key, Record); 2] {
        let id = block.id();
        let header = block.shared_header().clone();
        let known = self.blocks.entry(id).or_insert(KnownBlock {
            parent: header.parent,
            height: header.height,
            time: header.time,
            arrival: self.next_arrival,
            is_past: false,
            has_body: false,
            is_connected: false,
        });
        known.has_body = true;
        let arrival = known.arrival;
        self.next_arrival = self.next_arrival.max(arrival + 1);
        let stored = StoredHeader { header, arrival, completed: None, status: BlockStatus::Body };
        [
            (Record::body_key(id), Record::Body(block)),
            (Record::header_key(id), Record::Header(stored)),
        ]
    }

    /// The node's last final block, if the eras of `new` are known to drop it. A node that lacks
    /// the terminal block may not know yet: see [`keep_final_record`](Self::keep_final_record).
    pub fn final_block_dropped_by(&self, new: &Chain) -> Option<(BlockId, Height)> {
        let (id, height) = self.last_final();
        let conflicts = |era_block: &Block| {
            let terminal = era_block.header().parent;
            if era_block.height() <= height {
                self.ancestor(id, era_block.height()) != Some(era_block.id())
            } else if era_block.height() == height.next() {
                terminal != id
            } else {
                self.ancestor(terminal, height).is_some_and(|ancestor| ancestor != id)
            }
        };
        new.era_blocks().iter().any(conflicts).then_some((id, height))
    }

    /// A record with which the node keeps its last final block in later eras. If an era block turns
    /// out not to descend from it, the node halts as at any safety violation.
    pub fn keep_final_record(&self) -> (Key, Record) {
        (KEPT_KEY, Record::Other(wire::encode(&self.last_final)))
    }

    pub(super) fn connected(&self, id: &BlockId) -> Option<&KnownBlock> {
        self.blocks.get(id).filter(|block| block.is_connected)
    }

    /// The ids of the chain that ends with `tip`, by height.
    pub(super) fn chain_to(&self, tip: BlockId) -> Vec<BlockId> {
        let mut ids: Vec<BlockId> = self.ancestry(tip).map(|(id, _)| id).collect();
        ids.reverse();
        ids
    }

    /// The blocks from `tip` down that are not on `chain`, which has ids by height.
    pub(super) fn beside<'a>(
        &'a self,
        tip: BlockId,
        chain: &'a [BlockId],
    ) -> impl Iterator<Item = (BlockId, &'a KnownBlock)> {
        self.ancestry(tip).take_while(|(id, block)| chain.get(block.height.0 as usize) != Some(id))
    }

    fn ancestor(&self, tip: BlockId, height: Height) -> Option<BlockId> {
        self.ancestry(tip).find(|(_, block)| block.height == height).map(|(id, _)| id)
    }

    fn ancestry(&self, tip: BlockId) -> impl Iterator<Item = (BlockId, &KnownBlock)> {
        let known = move |id: BlockId| Some((id, self.blocks.get(&id)?));
        core::iter::successors(known(tip), move |(_, block)| known(block.parent))
    }

    fn from_records(
        chain: &Arc<Chain>,
        is_light: bool,
        records: &mut dyn Iterator<Item = (Key, Record)>,
    ) -> Result<Self, UnknownEra> {
        let mut stored = Vec::new();
        let mut snapshot = None;
        let mut on_demand_time = Time::ZERO;
        let mut era = DiskEra::default();
        for (key, record) in records {
            era.read(&key, &record);
            if let Record::Header(header) = record {
                stored.push(header);
            } else if let Record::Snapshot(state) = record {
                snapshot = Some(state.tip());
            } else if let Record::OnDemandTime(time) = record {
                on_demand_time = time;
            }
        }
        let is_current = stored_era(chain, era.record.as_ref())? == chain.genesis().era_number();
        let has_lost_disk = is_current && era.engine_keys.contains(&Record::disk_loss_marker().0);
        let is_followed: fn(BlockStatus) -> bool = if is_light {
            |status| status != BlockStatus::Invalid
        } else {
            |status| status == BlockStatus::Valid
        };
        let headers = Headers::restore(chain.clone(), stored, &era, is_followed);
        let tree = &headers.tree;
        // A guest may not have reached the era block since it was told to keep its final block.
        let is_later = |kept: &BlockId| tree.is_on_chain(&tree.last_final().id(), kept);
        let last_final = era.kept.filter(is_later).unwrap_or(tree.last_final().id());
        let summary = Self::from_headers(headers, is_light);
        Ok(Self { has_lost_disk, last_final, snapshot, on_demand_time, ..summary })
    }

    fn from_headers(mut headers: Headers, is_light: bool) -> Self {
        // The node may not have run since the last switch. It would derive the era blocks.
        headers.derive_era_headers();
        let Headers { chain, tree, .. } = &mut headers;
        let mut derived = Vec::new();
        for id in chain.era_blocks().iter().map(Block::id) {
            if tree.get(&id).is_some_and(|node| node.status() == BlockStatus::Header) {
                tree.set_status(&id, BlockStatus::Body);
                derived.push(id);
            }
            if tree.get(&id).is_some_and(|node| node.completed().is_some()) {
                tree.set_status(&id, BlockStatus::Valid);
            }
        }
        let Headers { chain, tree, .. } = &headers;
        let summarise = |node: &BlockNode| KnownBlock {
            parent: node.header().parent,
            height: node.height(),
            time: node.header().time,
            arrival: node.arrival(),
            is_past: chain.is_past(node.header()),
            has_body: matches!(node.status(), BlockStatus::Body | BlockStatus::Valid)
                && !derived.contains(&node.id()),
            is_connected: !is_light && node.status() == BlockStatus::Valid,
        };
        let tip = if is_light { tree.best_header() } else { last_tip(&headers) };
        Self {
            is_light,
            has_lost_disk: false,
            blocks: tree
                .iter()
                .map(|node| (node.id(), summarise(node)))
                .collect::<BTreeMap<_, _>>(),
            tip: tip.id(),
            weight: Bytes(tip.weight().to_be_bytes()),
            last_final: tree.last_final().id(),
            violation: headers.violation.as_ref().map(|violation| violation.height),
            snapshot: None,
            on_demand_time: Time::ZERO,
            next_arrival: tree.iter().map(BlockNode::arrival).max().unwrap_or(0) + 1,
        }
    }
}

/// The best block that a replica has connected.
fn last_tip(headers: &Headers) -> &BlockNode {
    let tree = &headers.tree;
    let last_final = tree.last_final();
    let valid = tree.iter().filter(|node| node.status() == BlockStatus::Valid);
    valid
        .filter(|node| tree.is_on_chain(&last_final.id(), &node.id()))
        .max_by_key(|node| (headers.recency(node), Reverse(node.completed())))
        .unwrap_or(last_final)
}
