//! Validation of incoming items, shared by all gossip protocols: duplicates are dropped, and new
//! items wait here for the host's verdict.

use alloc::vec::Vec;
use core::num::NonZeroU32;

use synod_machine::{PeerId, Rng, Time};

use super::seen_cache::SeenCache;
use super::{Event, GossipItem, GossipVerdict, ItemId, Message, SeenTag};

/// The maximum number of items that wait for a verdict. A further item replaces the oldest. A host
/// that answers at once needs one place. The other places are for hosts that first have to read
/// from disk.
pub(crate) const PENDING_MAX: usize = 64;

/// The tag of accepted items in protocols without a message cache, which need no sequence numbers.
pub(crate) const ACCEPTED: SeenTag = Some(NonZeroU32::MIN);

/// The ids of known items, and the items that wait for a verdict.
///
/// In this struct, and in each gossip protocol, the fields that the handling of a duplicate reads
/// come first, so that they share cache lines. Duplicates are the most frequent messages.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct ValidationQueue<T> {
    seen: SeenCache,
    pending: Vec<PendingItem<T>>,
}

/// An item that waits for the host's verdict.
#[derive(Debug)]
struct PendingItem<T> {
    id: ItemId,
    from: PeerId,
    item: T,
}

impl<T: GossipItem> ValidationQueue<T> {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        Self { seen: SeenCache::new(rng), pending: Vec::new() }
    }

    /// Must be called at the beginning of each step.
    pub(crate) const fn begin_step(&mut self) {
        self.seen.is_duplicate = false;
    }

    /// Whether the step's input was a duplicate. If so, nothing has changed, and the invariants
    /// need no check.
    pub(crate) const fn is_unchanged(&self) -> bool {
        self.seen.is_duplicate
    }

    /// Takes in an item from a neighbour. Returns the event for the host, or `None` if the item is
    /// a duplicate.
    pub(crate) fn receive(&mut self, now: Time, from: PeerId, item: T) -> Option<Event<T>> {
        let id = item.fingerprint();
        if self.seen.contains(now, &id) {
            self.seen.is_duplicate = true;
            return None;
        }
        self.seen.insert(now, &id, None);
        if self.pending.len() >= PENDING_MAX {
            self.pending.remove(0);
        }
        self.pending.push(PendingItem { id, from, item: item.clone() });
        Some(Event::Arrived { id, from, item })
    }

    /// Records that the host published an item, and stores `tag` with its id. Returns whether to
    /// spread the item: `false` if it was published or accepted before. An item that the host
    /// ignored or rejected can still be published, for example a block whose parent was missing
    /// when the block arrived.
    pub(crate) fn publish(&mut self, now: Time, id: ItemId, tag: SeenTag) -> bool {
        if let Some(Some(_)) = self.seen.get(now, &id) {
            return false;
        }
        self.pending.retain(|pending| pending.id != id);
        self.seen.insert(now, &id, tag);
        true
    }

    /// Applies the host's verdict. If the item is accepted, stores `tag` with its id, and returns
    /// the item and the neighbour that sent it, so that the item can be forwarded.
    pub(crate) fn resolve(
        &mut self,
        now: Time,
        id: ItemId,
        verdict: GossipVerdict,
        tag: SeenTag,
    ) -> Option<(PeerId, T)> {
        let index = self.pending.iter().position(|pending| pending.id == id)?;
        let PendingItem { from, item, .. } = self.pending.remove(index);
        match verdict {
            GossipVerdict::Accept => {
                self.seen.insert(now, &id, tag);
                Some((from, item))
            }
            GossipVerdict::Ignore | GossipVerdict::Reject => None,
        }
    }

    /// Whether an item is a duplicate of one of the latest few.
    pub(crate) fn is_recent(&self, item: &T) -> bool {
        self.seen.is_recent(&item.fingerprint())
    }

    /// Names the memory that a message needs if it has a new item.
    pub(crate) fn prefetch(&self, message: &Message<T>, fetch: impl FnMut(*const u8)) {
        let Message::Push(item) = message else { return };
        let seen = self.seen.hot_memory(&item.fingerprint());
        seen.into_iter().chain([self.pending.as_ptr().cast()]).for_each(fetch);
    }

    /// The tag that is stored with an id, or `None` if the id is unknown.
    pub(crate) fn seen_tag(&mut self, now: Time, id: &ItemId) -> Option<SeenTag> {
        self.seen.get(now, id)
    }

    /// 1. The number of known ids is bounded. 2. The number of items that wait for a verdict is
    ///    bounded.
    pub(crate) fn check(&self) {
        assert!(
            self.seen.len() <= 2 * super::SEEN_MAX,
            "each table must have at most SEEN_MAX ids"
        );
        assert!(self.pending.len() <= PENDING_MAX, "at most {PENDING_MAX} items may be pending");
    }
}
