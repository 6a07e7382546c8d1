//! Fetching single blocks by their ids: those that votes name, and their missing ancestors.
//!
//! A peer sends only the headers of its own chain, so no other download finds a branch that no
//! neighbour follows. The first request waits for the timer: a vote often overtakes its block, and
//! gossip does not pass on a block that the replica has already.

use alloc::collections::BTreeMap;
use core::time::Duration;

use synod_ledger::{BlockId, BlockStatus, BlockTree, SharedHeader};
use synod_machine::{PeerId, Time};

use super::{CatchUp, Downloader, Syncing};
use crate::message::Message;

/// How many blocks are fetched on the word of one peer at the same time.
const FETCHES_PER_PEER_MAX: usize = 8;
/// The same, including those that have arrived and wait for their parents.
const WITH_ORPHANS_PER_PEER_MAX: usize = 2 * FETCHES_PER_PEER_MAX;
/// The same for all peers together, which may come and go.
const FETCHES_MAX: usize = 256;
/// How many requests are sent for a block, and the time for each answer.
const REQUESTS_MAX: usize = 4;
const RETRY_DELAY: Duration = Duration::from_secs(3);
/// How far below a stored block a missing ancestor is looked for.
const DEPTH_MAX: usize = 64;

pub(super) type Fetches = BTreeMap<BlockId, Fetch>;

#[derive(Debug)]
pub(super) struct Fetch {
    /// The peer that has named the block. It need not be a neighbour.
    source: PeerId,
    /// Whether the engine has asked for it, or for a descendant. Anybody can make an orphan.
    is_for_engine: bool,
    /// The block's parent, if the block has arrived as an orphan.
    parent: Option<BlockId>,
    requests: usize,
    due: Time,
}

impl Downloader {
    pub(crate) fn is_fetching(&self, id: &BlockId) -> bool {
        self.fetches.contains_key(id)
    }

    pub(crate) fn is_wanted_by_engine(&self, id: &BlockId) -> bool {
        self.fetches.get(id).is_some_and(|fetch| fetch.is_for_engine)
    }
}

impl<P: Syncing> CatchUp<'_, P> {
    /// Fetches a block for the engine.
    pub(crate) fn fetch(&mut self, id: BlockId, source: PeerId) {
        if let Some(fetch) = self.begin_fetch(id, source) {
            fetch.is_for_engine = true;
        }
    }

    /// Fetches the parent of an orphan.
    pub(crate) fn fetch_parent(&mut self, orphan: &SharedHeader, source: PeerId) {
        let is_for_engine = self.state.is_wanted_by_engine(&orphan.id());
        if let Some(fetch) = self.state.fetches.get_mut(&orphan.id()) {
            fetch.parent = Some(orphan.parent);
        }
        if let Some(fetch) = self.begin_fetch(orphan.parent, source) {
            fetch.is_for_engine |= is_for_engine;
        }
    }

    /// Sends the requests that are due, first to the source and then to the neighbours after it.
    pub(super) fn continue_fetches(&mut self) {
        if self.state.fetches.is_empty() {
            return;
        }
        let peers = self.state.neighbours.peers();
        self.state.fetches.retain(|id, fetch| {
            let Some(missing) = highest_missing(&self.headers.tree, *id) else { return false };
            if self.now < fetch.due {
                return true;
            }
            if fetch.requests == REQUESTS_MAX || peers.is_empty() {
                return false;
            }
            let first = peers.binary_search(&fetch.source).unwrap_or(fetch.source.0 as usize);
            let peer = peers[(first % peers.len() + fetch.requests) % peers.len()];
            // An orphan is not requested again, but its time runs out all the same.
            if fetch.parent.is_none_or(|parent| self.headers.tree.contains(&parent)) {
                self.out.send(peer, Message::GetBlocks(alloc::vec![missing]));
            }
            fetch.requests += 1;
            fetch.due = self.now + RETRY_DELAY;
            true
        });
    }

    /// Returns the new or running fetch of a block, or `None` if there are too many.
    fn begin_fetch(&mut self, id: BlockId, source: PeerId) -> Option<&mut Fetch> {
        let fetches = &mut self.state.fetches;
        let of_source = || fetches.values().filter(|it| it.source == source);
        if !fetches.contains_key(&id)
            && fetches.len() < FETCHES_MAX
            && of_source().count() < WITH_ORPHANS_PER_PEER_MAX
            && of_source().filter(|it| it.parent.is_none()).count() < FETCHES_PER_PEER_MAX
        {
            fetches.insert(
                id,
                Fetch { source, is_for_engine: false, parent: None, requests: 0, due: self.now },
            );
            self.set_timer();
        }
        self.state.fetches.get_mut(&id)
    }
}

/// The highest block without a body on the chain that ends with `id`.
fn highest_missing(tree: &BlockTree, mut id: BlockId) -> Option<BlockId> {
    for _ in 0..DEPTH_MAX {
        let Some(node) = tree.get(&id) else { return Some(id) };
        match node.status() {
            BlockStatus::Header => return Some(id),
            BlockStatus::Body if node.completed().is_none() => id = node.header().parent,
            BlockStatus::Body | BlockStatus::Invalid | BlockStatus::Valid => return None,
        }
    }
    None
}
