//! The chain's store: all known headers, recent blocks, orphans, and the UTXOs after the tip.
//!
//! Blocks are first stored, and then connected one at a time until the best one is the tip
//! ([`reorg`]).

mod block_cache;
mod disk_coins;
mod eras;
mod head;
mod reorg;
#[cfg(test)]
mod tests;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use synod_ledger::{
    Block, BlockId, BlockNode, BlockStatus, BlockTree, Header, NodeIndex, Orphans, Rules, Snapshot,
    State, StoredStakes,
};
use synod_machine::{Key, Reject, Time};

use self::block_cache::BlockCache;
use self::disk_coins::CoinReads;
pub(crate) use self::disk_coins::{fits, unloaded_coins_of};
pub(crate) use self::head::CandidateChange;
pub(crate) use self::reorg::Change;
use self::reorg::Reorg;
use crate::chain::Limits;
use crate::headers::Headers;
use crate::interface::Effects;
use crate::record::Record;

/// The chain as a replica stores it.
///
/// The fields that every step reads come first, because the replicas of a large simulation do not
/// fit into a CPU cache.
#[derive(Debug)]
pub(crate) struct ChainStore {
    /// The UTXOs after the tip of the active chain.
    state: State,
    /// The tip of the active chain in the tree.
    tip_index: NodeIndex,
    pub(crate) headers: Headers,
    cache: BlockCache,
    reorg: Reorg,
    /// Blocks that wait for their parent.
    orphans: Orphans,
    /// Records that are being read from disk for a reorganisation
    /// ([`Event::Load`](crate::Event::Load)).
    pending_reads: BTreeSet<Key>,
    coin_reads: CoinReads,
    /// How many changes of UTXOs, and how many UTXOs that were read, may be in memory if the UTXOs
    /// are on disk.
    coins_max: usize,
    /// The number of UTXOs that were read at which some are forgotten.
    loaded_max: usize,
    /// Whether a reorganisation has disconnected the snapshot's block.
    has_left_snapshot: bool,
    /// The earliest time of the next block, on a devnet.
    pub(crate) on_demand_time: Time,
    /// Those of the current step, if the engine chooses the head.
    candidate_changes: Vec<CandidateChange>,
}

impl ChainStore {
    /// Restores the UTXOs of the snapshot or else of the genesis.
    /// [`next_change`](Self::next_change) connects the later blocks on disk again, one by one.
    pub(crate) fn restore(
        mut headers: Headers,
        limits: &Limits,
        snapshot: Option<(Snapshot, Option<StoredStakes>)>,
    ) -> Self {
        head::restore_head(&mut headers);
        let chain = &headers.chain;
        let tip = snapshot.as_ref().map_or(chain.id(), |(snapshot, _)| snapshot.tip());
        let tip_index = headers.tree.index_of(&tip).expect("headers are never removed from disk");
        let era = headers.tree.at(tip_index).header().chain;
        let state = match snapshot {
            Some((snapshot, stakes)) => State::on_disk_in(chain.genesis(), era, snapshot, stakes),
            None => chain.state().clone(),
        };
        Self {
            reorg: Reorg::new(&state, &headers),
            tip_index,
            state,
            headers,
            cache: BlockCache::new(limits.bodies_max, limits.bodies_bytes_max),
            orphans: Orphans::new(limits.orphans_max, limits.bodies_bytes_max),
            pending_reads: BTreeSet::new(),
            coin_reads: CoinReads::default(),
            coins_max: disk_coins::coins_max(limits.bodies_bytes_max),
            loaded_max: 2 * disk_coins::coins_max(limits.bodies_bytes_max),
            has_left_snapshot: false,
            on_demand_time: Time::ZERO,
            candidate_changes: Vec::new(),
        }
    }

    pub(crate) const fn tree(&self) -> &BlockTree {
        &self.headers.tree
    }

    /// The UTXOs after the [`tip`](Self::tip).
    pub(crate) const fn state(&self) -> &State {
        &self.state
    }

    /// The last connected block.
    pub(crate) fn tip(&self) -> &BlockNode {
        self.tree().at(self.tip_index)
    }

    pub(crate) const fn tip_index(&self) -> NodeIndex {
        self.tip_index
    }

    pub(crate) fn rules(&self) -> &Rules {
        self.headers.chain.rules()
    }

    /// The cache lines of the tree and the cache that a step with a new block reads.
    pub(crate) fn hot_memory(&self) -> impl Iterator<Item = *const u8> {
        self.tree().hot_memory().chain(self.cache.hot_memory())
    }

    /// A block, if it is in memory.
    pub(crate) fn block(&self, id: &BlockId) -> Option<Block> {
        if *id == self.headers.chain.id() {
            return Some(self.headers.chain.block().clone());
        }
        let height = self.tree().get(id)?.height();
        self.cache.get(height, id).map(|cached| cached.block.clone())
    }

    /// Keeps a block until its parent arrives.
    pub(crate) fn add_orphan(&mut self, block: Block) {
        self.orphans.insert(block);
    }

    /// Removes and returns the orphans that waited for `parent`.
    pub(crate) fn take_orphans(&mut self, parent: &BlockId) -> Vec<Block> {
        if self.orphans.is_empty() { Vec::new() } else { self.orphans.take_children(parent) }
    }

    /// Stores a block whose header is in the tree.
    pub(crate) fn insert(&mut self, index: NodeIndex, block: Block, out: &mut Effects) {
        let block = self.with_checked_certificate(index, block);
        let id = block.id();
        self.headers.tree.set_status(&id, BlockStatus::Body);
        out.persist(Record::body_key(id), Record::Body(block.clone()));
        self.cache.insert(block);
        // This block may complete the chains of stored descendants. The headers of these
        // descendants are written again with their positions in the order of completion, because
        // that order breaks ties.
        let mut next = Some(index);
        let mut pending = Vec::new();
        while let Some(index) = next.take().or_else(|| pending.pop()) {
            self.headers.persist(index, out);
            self.note_stored(index);
            let first_child = pending.len();
            let tree = self.tree();
            pending.extend(
                tree.children_of(index).filter(|&child| tree.at(child).completed().is_some()),
            );
            pending[first_child..].reverse();
        }
    }

    /// Replaces a block's certificate by that of the header in the tree, which was checked. A
    /// block's id does not cover the certificate, so a peer can send a known block with invalid
    /// votes.
    fn with_checked_certificate(&self, index: NodeIndex, block: Block) -> Block {
        match self.tree().at(index).header().seal.certificate() {
            Some(checked) if Some(checked) != block.header().seal.certificate() => {
                block.with_certificate(checked.clone())
            }
            Some(_) | None => block,
        }
    }

    /// Marks a block and all its descendants as invalid, also on disk.
    pub(crate) fn invalidate(&mut self, id: &BlockId, out: &mut Effects) {
        for id in self.headers.tree.invalidate(id) {
            let index = self.tree().index_of(&id).expect("an invalidated block stays in the tree");
            self.headers.persist(index, out);
        }
        self.note_invalid(*id);
    }

    /// Asserts that the money supply never exceeds that of the genesis, plus the subsidies since
    /// and the stakes of era blocks.
    ///
    /// All other invariants are asserted where the data changes: most steps change nothing, and in
    /// a simulation of ten thousand replicas each additional read misses the CPU cache.
    pub(crate) fn check(&self) {
        let issued = self.rules().issued(self.state.height());
        let supply_max = self.headers.chain.state().supply().checked_add(issued);
        let supply_max = supply_max.and_then(|sum| sum.checked_add(self.state.stake_from_eras()));
        let supply_max = supply_max.expect("a valid genesis limits all subsidies");
        assert!(
            self.state.supply() <= supply_max,
            "blocks must not create more money than the subsidies allow"
        );
    }
}

/// Checks a block's size and Merkle root, before it is stored under its header's id. A failure
/// proves nothing against the header, because anybody can send a valid header with another body.
///
/// The certificate does not count towards the size. Otherwise a faulty primary could fill its
/// proposal to the last byte, and the validators would decide on a block that is too large once it
/// has its certificate.
pub(crate) fn check_size_and_root(block: &Block, rules: &Rules) -> Result<(), Reject> {
    if block.len_without_votes() > rules.params.block_bytes_max as usize {
        return Err(Reject::BlockSize);
    }
    if block.header().root == block.merkle_root() { Ok(()) } else { Err(Reject::BlockRoot) }
}

pub(crate) fn next_time(parent: &Header, earliest: Time) -> Time {
    // Proof of stake has whole seconds only.
    let earliest =
        Time::from_secs(earliest.since(Time::ZERO).as_nanos().div_ceil(1_000_000_000) as u64);
    earliest.max(Time::from_secs(parent.time.as_secs()) + BLOCK_INTERVAL)
}

/// How much later than its parent a block is.
const BLOCK_INTERVAL: Duration = Duration::from_secs(1);
