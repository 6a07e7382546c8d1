//! The queries that a peer has seen, with the neighbour that sent each one. Hits go back along
//! these routes.

use core::num::NonZeroU32;

use sha2::{Digest, Sha256};
use synod_machine::{Bytes, PeerId, Rng, Time};

use super::Hit;
use crate::gossip::{ItemId, SeenCache};

/// Where queries came from. Entries expire like those of the [`SeenCache`].
#[derive(Debug)]
pub(super) struct QueryRoutes(SeenCache);

impl QueryRoutes {
    pub(super) fn new(rng: &mut Rng) -> Self {
        Self(SeenCache::new(rng))
    }

    /// Whether the query has been seen.
    pub(super) fn contains(&mut self, now: Time, query: u64) -> bool {
        self.0.contains(now, &cache_key(query))
    }

    /// Records a query and the neighbour that sent it, or `None` for this peer's own query.
    pub(super) fn insert(&mut self, now: Time, query: u64, sender: Option<PeerId>) {
        // Tags start at 1 and handles at 0. The greatest handle has no tag of its own, but no host
        // has so many peers that it is in use.
        let tag = sender.map(|peer| NonZeroU32::MIN.saturating_add(peer.0));
        self.0.insert(now, &cache_key(query), tag);
    }

    /// The neighbour that sent a query: `None` if the query is unknown, `Some(None)` if it is this
    /// peer's own.
    pub(super) fn sender(&mut self, now: Time, query: u64) -> Option<Option<PeerId>> {
        let tag = self.0.get(now, &cache_key(query))?;
        Some(tag.map(|tag| PeerId(tag.get() - 1)))
    }

    /// Records that hits for a query go back. Returns `false` if the same have gone back before.
    ///
    /// A peer that restarts can get a query again from a neighbour that has it from this peer. The
    /// routes then form a circle, in which each copy of a message would be copied again.
    pub(super) fn insert_hits(&mut self, now: Time, query: u64, hits: &[Hit]) -> bool {
        let mut hasher = Sha256::new_with_prefix(query.to_le_bytes());
        for hit in hits {
            hasher.update(hit.item.hash.0);
            hasher.update(hit.holder.peer.0.to_le_bytes());
        }
        let key = Bytes(hasher.finalize().into());
        let is_new = !self.0.contains(now, &key);
        self.0.insert(now, &key, None);
        is_new
    }

    /// The address that a lookup of the query reads first, for prefetching.
    pub(super) fn slot_address(&self, query: u64) -> Option<*const u8> {
        self.0.slot_address(&cache_key(query))
    }
}

fn cache_key(query: u64) -> ItemId {
    let mut bytes = Bytes::ZERO;
    bytes.0[..8].copy_from_slice(&query.to_le_bytes());
    bytes
}
