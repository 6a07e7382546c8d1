//! Messages in transit. Each has an index, which is reused after the last delivery.

use prefetch_index::prefetch_index;

use super::EntryKind;
use super::duplicates::Flooded;

/// All messages in transit.
pub(crate) struct Envelopes<M> {
    slots: Vec<Envelope<M>>,
    free: Vec<u32>,
}

/// A message to one or several receivers.
struct Envelope<M> {
    slot: Slot<M>,
    header: Header,
}

/// An `Option` would store `None` as an unused value (a niche) of the message itself. The compiler
/// would then copy the message's tag and the rest separately, which is slower than one copy.
#[repr(u8)]
enum Slot<M> {
    Free,
    Full(M),
}

#[derive(Clone, Copy)]
pub(super) struct Header {
    pub(super) from: u32,
    /// The encoded length, in bytes.
    pub(super) len: u32,
    /// The number of outstanding deliveries, plus one while the message is being sent.
    pending: u32,
    /// The item that the message floods, if the arrivals of all its copies are noted.
    pub(super) item: Option<Flooded>,
}

impl<M> Envelopes<M> {
    pub(super) const fn new() -> Self {
        Self { slots: Vec::new(), free: Vec::new() }
    }

    /// Stores a message and returns its index. The caller must call [`Self::finish_delivery`] when
    /// the message has been sent to all receivers.
    #[inline]
    pub(super) fn insert(&mut self, message: M, from: u32, len: u32) -> u32 {
        let header = Header { from, len, pending: 1, item: None };
        let Some(index) = self.free.pop() else {
            self.slots.push(Envelope { slot: Slot::Full(message), header });
            let index = u32::try_from(self.slots.len() - 1)
                .ok()
                .filter(|index| *index <= EntryKind::INDEX_MAX);
            return index.expect("at most 2^30 messages can be in transit");
        };
        // Two assignments, because the processor would have to wait if the envelope were built
        // first and then copied (see `World` in world.rs).
        let envelope = &mut self.slots[index as usize];
        envelope.header = header;
        envelope.slot = Slot::Full(message);
        index
    }

    /// Prefetches an envelope that will be opened soon.
    pub(super) fn prefetch(&self, index: u32) {
        // The cache lines in which this envelope and the next one begin. Most envelopes fit into
        // two cache lines, and the rest of a longer one is rarely read.
        prefetch_index(&self.slots, index as usize);
        prefetch_index(&self.slots, index as usize + 1);
    }

    /// The message with this index, if there is one.
    pub(super) fn get(&self, index: u32) -> Option<&M> {
        match &self.slots.get(index as usize)?.slot {
            Slot::Free => None,
            Slot::Full(message) => Some(message),
        }
    }

    /// The message with this index, which must be in transit.
    pub(super) fn message(&self, index: u32) -> &M {
        self.get(index).expect("the message is in transit")
    }

    pub(super) fn header(&self, index: u32) -> &Header {
        &self.slots[index as usize].header
    }

    pub(super) fn set_item(&mut self, index: u32, item: Option<Flooded>) {
        self.slots[index as usize].header.item = item;
    }

    /// Adds a pending delivery.
    pub(super) fn add_delivery(&mut self, index: u32) {
        self.slots[index as usize].header.pending += 1;
    }

    /// Removes a pending delivery. Returns whether it was the last one, after which the caller must
    /// remove the message.
    pub(super) fn finish_delivery(&mut self, index: u32) -> bool {
        let pending = &mut self.slots[index as usize].header.pending;
        *pending -= 1;
        *pending == 0
    }

    /// Removes and returns the message. Its index will be reused.
    #[inline]
    pub(super) fn remove(&mut self, index: u32) -> M {
        self.free.push(index);
        match std::mem::replace(&mut self.slots[index as usize].slot, Slot::Free) {
            Slot::Free => panic!("a message must not be removed twice"),
            Slot::Full(message) => message,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_stays_until_its_last_delivery_and_then_its_index_is_reused() {
        let mut envelopes = Envelopes::new();
        let first = envelopes.insert("first", 7, 50);
        let other = envelopes.insert("other", 8, 60);
        envelopes.add_delivery(first);
        assert!(!envelopes.finish_delivery(first), "one delivery must still be pending");
        assert_eq!((envelopes.header(first).from, envelopes.header(first).len), (7, 50));
        assert_eq!(envelopes.get(first), Some(&"first"));
        assert!(envelopes.finish_delivery(first));
        assert_eq!(envelopes.remove(first), "first");
        assert_eq!(envelopes.get(first), None);
        assert_eq!(envelopes.insert("second", 9, 70), first);
        assert_eq!((envelopes.header(first).from, envelopes.header(first).len), (9, 70));
        assert_eq!(envelopes.get(first), Some(&"second"));
        assert!(
            envelopes.finish_delivery(first),
            "a new message must have exactly one pending delivery"
        );
        assert_eq!(envelopes.message(other), &"other");
        assert_eq!(envelopes.get(99), None);
    }
}
