//! The items of the last few heartbeats, which neighbours can request by id: gossipsub's message
//! cache.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::num::NonZeroU32;
use core::ops::RangeInclusive;

use synod_machine::PeerId;

use crate::gossip::{GossipItem, IDS_MAX, ItemId, NEIGHBOURS_MAX, SeenTag};

/// The items, oldest first.
#[derive(Debug)]
pub(crate) struct MessageCache<T> {
    items: VecDeque<CachedItem<T>>,
    bytes: usize,
    /// The sequence number of the oldest item, or of the next one if the cache is empty.
    first_seq: u32,
}

#[derive(Debug)]
struct CachedItem<T> {
    id: ItemId,
    item: T,
    bytes: usize,
    /// The number of the last heartbeat before the item was added.
    heartbeat: u64,
    /// The peers that requested the item, and how often each of them did.
    requests: Vec<Requester>,
}

#[derive(Debug)]
struct Requester {
    peer: PeerId,
    times: u8,
}

/// The answer to a request for an item.
pub(crate) enum CacheAnswer<T> {
    /// The item is not in the cache.
    NotFound,
    /// The item.
    Found(T),
    /// The peer has already been sent the item as often as allowed.
    LimitReached,
}

impl<T: GossipItem> MessageCache<T> {
    pub(crate) const fn new() -> Self {
        Self { items: VecDeque::new(), bytes: 0, first_seq: 1 }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    /// The sequence number that the next item will get. The caller stores it with the item's id.
    pub(crate) fn next_seq(&self) -> SeenTag {
        NonZeroU32::new(self.first_seq.wrapping_add(self.items.len() as u32))
    }

    /// The heartbeats from that of the oldest item to that of the newest.
    pub(crate) fn heartbeats(&self) -> Option<RangeInclusive<u64>> {
        Some(self.items.front()?.heartbeat..=self.items.back()?.heartbeat)
    }

    /// Adds an item and removes the oldest ones until the cache is within `bytes_max`. An item
    /// larger than `bytes_max` leaves the cache empty.
    pub(crate) fn insert(&mut self, heartbeat: u64, id: ItemId, item: T, bytes_max: usize) {
        let bytes = item.encoded_len();
        self.bytes += bytes;
        self.items.push_back(CachedItem { id, item, bytes, heartbeat, requests: Vec::new() });
        while self.bytes > bytes_max {
            self.remove_oldest();
        }
    }

    /// The ids of the items since that heartbeat, newest first, [`IDS_MAX`] at most.
    pub(crate) fn ids_since(&self, heartbeat: u64) -> Vec<ItemId> {
        let recent = self.items.iter().rev().take_while(|cached| cached.heartbeat >= heartbeat);
        recent.take(IDS_MAX).map(|cached| cached.id).collect()
    }

    /// Answers a peer's request for the item with this id and sequence number.
    pub(crate) fn request(
        &mut self,
        seq: SeenTag,
        id: &ItemId,
        peer: PeerId,
        times_max: u8,
    ) -> CacheAnswer<T> {
        let Some(seq) = seq else { return CacheAnswer::NotFound };
        let index = seq.get().wrapping_sub(self.first_seq) as usize;
        // Sequence numbers wrap after 2^32 items, so the number may belong to another item.
        let Some(cached) = self.items.get_mut(index).filter(|cached| cached.id == *id) else {
            return CacheAnswer::NotFound;
        };
        // More than `NEIGHBOURS_MAX` peers request an item only if peers reconnect under new
        // handles.
        let is_full = cached.requests.len() >= NEIGHBOURS_MAX;
        match cached.requests.iter_mut().find(|requester| requester.peer == peer) {
            Some(Requester { times, .. }) if *times >= times_max => {
                return CacheAnswer::LimitReached;
            }
            Some(Requester { times, .. }) => *times += 1,
            None if is_full => return CacheAnswer::LimitReached,
            None => cached.requests.push(Requester { peer, times: 1 }),
        }
        CacheAnswer::Found(cached.item.clone())
    }

    /// Removes the items from before that heartbeat. An empty cache allocates no memory.
    pub(crate) fn expire_before(&mut self, heartbeat: u64) {
        while self.items.front().is_some_and(|cached| cached.heartbeat < heartbeat) {
            self.remove_oldest();
        }
        if self.items.is_empty() {
            self.items = VecDeque::new();
        }
    }

    fn remove_oldest(&mut self) {
        if let Some(cached) = self.items.pop_front() {
            self.bytes -= cached.bytes;
            self.first_seq = self.first_seq.wrapping_add(1);
        }
    }
}
