//! A cache of the ids of known items, which recognises duplicates.
//!
//! There are two tables. New ids go into the current one. When that is full or [`SEEN_TIME_MIN`]
//! old, the previous table is emptied, and the two swap roles. An id is therefore known for at
//! least [`SEEN_TIME_MIN`] and at most twice as long, without a queue of expiry times. Ids expire
//! earlier only if more than [`SEEN_MAX`] arrive in that time.
//!
//! Most gossip messages are duplicates, and in a simulation each of them arrives at another peer,
//! whose memory is not in the processor's caches. A table therefore stores only 8 bytes of each id,
//! hashed with the peer's secret salt: a lookup reads one cache line, and a hundred ids at each of
//! ten thousand peers fit into the cache. Two ids have the same key with probability 2⁻⁶⁴, which an
//! attacker cannot raise without the salt. The second item is then mistaken for a duplicate, and
//! the host gets it when it next synchronises.
//!
//! Most duplicates are of the latest items. The last few keys are therefore also stored next to the
//! tables' headers, where a duplicate is found without reading a table.

use alloc::boxed::Box;
use alloc::vec;
use core::mem;
use core::num::NonZeroU32;
use core::time::Duration;

use synod_machine::{Rng, Time};

use super::ItemId;

/// The minimum time for which an id is known: go-libp2p-pubsub's `TimeCacheDuration`.
pub const SEEN_TIME_MIN: Duration = Duration::from_secs(120);
/// The maximum number of ids in each of the two tables: 400 new items a second for two minutes.
/// Both tables take 1.5 MB.
pub const SEEN_MAX: usize = 3 << 14;

/// A number that is stored with an id. Gossip stores the sequence number of an accepted item, or
/// `None` if the item was not accepted. Searches store the neighbour that sent a query, or `None`
/// for the peer's own queries.
pub(crate) type SeenTag = Option<NonZeroU32>;

/// The ids of known items. Nothing iterates over the tables except to move them, so their order has
/// no effect.
///
/// The fields that the handling of a duplicate reads come first.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct SeenCache {
    current: Table,
    /// When the current table began to take in ids.
    current_since: Time,
    salt: u64,
    /// Whether the current input is a duplicate. This belongs to the validation queue, but is
    /// stored in this cache line.
    pub(super) is_duplicate: bool,
    /// The latest keys, the newest first; 0 marks an empty place.
    recent: [u64; RECENT_MAX],
    previous: Table,
}

impl SeenCache {
    pub(crate) fn new(rng: &mut Rng) -> Self {
        let current_since = Time::ZERO;
        let salt = rng.next_u64();
        Self {
            current: Table::default(),
            current_since,
            salt,
            is_duplicate: false,
            recent: [0; RECENT_MAX],
            previous: Table::default(),
        }
    }

    /// The number of known ids. An id that is in both tables counts twice.
    pub(crate) const fn len(&self) -> usize {
        self.current.len + self.previous.len
    }

    /// Whether the id is known.
    #[inline]
    pub(crate) fn contains(&mut self, now: Time, id: &ItemId) -> bool {
        self.rotate_if_due(now);
        let key = key(self.salt, id);
        self.recent.contains(&key)
            || self.current.get(key).is_some()
            || self.previous.get(key).is_some()
    }

    /// Whether the id is among the latest few. This reads no table.
    #[inline]
    pub(crate) fn is_recent(&self, id: &ItemId) -> bool {
        self.recent.contains(&key(self.salt, id))
    }

    /// The address that a lookup of the id reads first, for prefetching.
    pub(crate) fn slot_address(&self, id: &ItemId) -> Option<*const u8> {
        let mask = self.current.keys.len().checked_sub(1)?;
        Some((&raw const self.current.keys[key(self.salt, id) as usize & mask]).cast())
    }

    /// The addresses that the lookup and the insertion of a new id touch, for prefetching.
    pub(crate) fn hot_memory(&self, id: &ItemId) -> [*const u8; 3] {
        let key = key(self.salt, id) as usize;
        let slot = |table: &Table| key & table.keys.len().saturating_sub(1);
        [
            self.current.keys.as_ptr().wrapping_add(slot(&self.current)).cast(),
            self.current.tags.as_ptr().wrapping_add(slot(&self.current)).cast(),
            self.previous.keys.as_ptr().wrapping_add(slot(&self.previous)).cast(),
        ]
    }

    /// The tag that is stored with an id, or `None` if the id is unknown.
    #[inline]
    pub(crate) fn get(&mut self, now: Time, id: &ItemId) -> Option<SeenTag> {
        self.rotate_if_due(now);
        let key = key(self.salt, id);
        self.current.get(key).or_else(|| self.previous.get(key))
    }

    /// Adds an id, or replaces its tag.
    #[inline]
    pub(crate) fn insert(&mut self, now: Time, id: &ItemId, tag: SeenTag) {
        self.rotate_if_due(now);
        if self.len() == 0 {
            self.current_since = now;
        }
        let key = key(self.salt, id);
        if self.current.len >= SEEN_MAX && self.current.get(key).is_none() {
            self.rotate(now);
        }
        self.current.insert(key, tag);
        if !self.recent.contains(&key) {
            self.recent.rotate_right(1);
            self.recent[0] = key;
        }
    }

    #[inline]
    fn rotate_if_due(&mut self, now: Time) {
        let age = now.since(self.current_since);
        if age < SEEN_TIME_MIN || self.len() == 0 {
            return;
        }
        self.rotate(self.current_since + SEEN_TIME_MIN);
        if age >= 2 * SEEN_TIME_MIN {
            self.rotate(now);
        }
    }

    fn rotate(&mut self, since: Time) {
        mem::swap(&mut self.previous, &mut self.current);
        self.current.clear();
        self.recent = [0; RECENT_MAX];
        self.current_since = since;
    }
}

/// A hash table with linear probing: a key is in the slot that its low bits name, or in the first
/// free slot after it.
#[derive(Debug, Default)]
struct Table {
    /// The key in each slot, or 0 if the slot is free. The number of slots is a power of two, and
    /// at most three quarters of them are used.
    keys: Box<[u64]>,
    /// The tag in each slot.
    tags: Box<[SeenTag]>,
    /// The number of used slots.
    len: usize,
}

impl Table {
    #[inline]
    fn get(&self, key: u64) -> Option<SeenTag> {
        if self.len == 0 {
            return None;
        }
        let slot = self.slot(key);
        (self.keys[slot] == key).then(|| self.tags[slot])
    }

    /// Empties the table. Frees its memory unless the table is small.
    fn clear(&mut self) {
        if self.keys.len() > SLOTS_REUSED_MAX {
            *self = Self::default();
        } else {
            self.keys.fill(0);
            self.len = 0;
        }
    }

    fn insert(&mut self, key: u64, tag: SeenTag) {
        if 4 * (self.len + 1) > 3 * self.keys.len() {
            self.grow();
        }
        let slot = self.slot(key);
        if self.keys[slot] == 0 {
            self.keys[slot] = key;
            self.len += 1;
        }
        self.tags[slot] = tag;
    }

    /// The slot of a key, or the free slot where it would go. There is always a free slot, so the
    /// loop ends.
    #[inline]
    fn slot(&self, key: u64) -> usize {
        let mask = self.keys.len() - 1;
        let mut slot = key as usize & mask;
        while self.keys[slot] != key && self.keys[slot] != 0 {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn grow(&mut self) {
        let slots = (2 * self.keys.len()).max(SLOTS_MIN);
        let keys = mem::replace(&mut self.keys, vec![0; slots].into());
        let tags = mem::replace(&mut self.tags, vec![None; slots].into());
        self.len = 0;
        for (key, tag) in keys.into_iter().zip(tags) {
            if key != 0 {
                self.insert(key, tag);
            }
        }
    }
}

/// The number of keys that are found without reading a table. They take half a cache line.
const RECENT_MAX: usize = 4;
/// The size of the smallest table: its keys fill one cache line.
const SLOTS_MIN: usize = 8;
/// The size of the largest table that keeps its memory when it is emptied. This saves two
/// allocations per item if items are minutes apart.
const SLOTS_REUSED_MAX: usize = 64;

/// The key of an id, never 0. As in wyhash (Wang Yi 2019), the two words of each half of the id are
/// masked with secrets and multiplied. The id is already a hash, so the key only has to be
/// unpredictable for others.
const fn key(salt: u64, id: &ItemId) -> u64 {
    const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15; // 2^64 divided by the golden ratio.
    let salt_2 = salt.rotate_left(32).wrapping_mul(GOLDEN);
    let head = fold(word(id, 0) ^ salt, word(id, 8) ^ salt_2);
    let tail =
        fold(word(id, 16) ^ salt.wrapping_add(GOLDEN), word(id, 24) ^ salt_2.wrapping_add(GOLDEN));
    match head ^ tail {
        0 => 1,
        key => key,
    }
}

/// Multiplies two words, and combines the halves of the product.
const fn fold(one: u64, other: u64) -> u64 {
    let product = one as u128 * other as u128;
    product as u64 ^ (product >> 64) as u64
}

const fn word(id: &ItemId, at: usize) -> u64 {
    let b = &id.0;
    u64::from_le_bytes([
        b[at],
        b[at + 1],
        b[at + 2],
        b[at + 3],
        b[at + 4],
        b[at + 5],
        b[at + 6],
        b[at + 7],
    ])
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use synod_machine::Bytes;

    use super::*;

    fn id(number: u64) -> ItemId {
        let mut bytes = [0; 32];
        bytes[16..24].copy_from_slice(&number.to_le_bytes());
        Bytes(bytes)
    }

    fn seen() -> SeenCache {
        SeenCache::new(&mut Rng::new(1, 0, "seen"))
    }

    fn accepted(number: u32) -> SeenTag {
        NonZeroU32::new(number)
    }

    #[test]
    fn an_id_is_known_with_its_tag_until_it_is_two_to_four_minutes_old() {
        let mut seen = seen();
        let at = Time::from_secs;
        seen.insert(at(1_000), &id(1), None);
        seen.insert(at(1_119), &id(2), accepted(7));
        assert_eq!(seen.get(at(1_119), &id(1)), Some(None));
        assert_eq!(seen.get(at(1_119), &id(3)), None);
        assert_eq!(
            seen.get(at(1_120), &id(1)),
            Some(None),
            "a table must be kept for two more minutes"
        );
        assert_eq!(
            seen.get(at(1_239), &id(2)),
            Some(accepted(7)),
            "an id must be known for two minutes"
        );
        seen.insert(at(1_239), &id(3), None);
        assert_eq!(seen.get(at(1_239), &id(1)), Some(None));
        assert_eq!(seen.get(at(1_240), &id(1)), None, "no id may be known after four minutes");
        assert_eq!(seen.get(at(1_240), &id(2)), None, "an id must expire with its table");
        assert_eq!(seen.get(at(1_359), &id(3)), Some(None), "an id must be known for two minutes");
        assert_eq!(seen.get(at(9_999), &id(3)), None, "all ids must have expired");
    }

    #[test]
    fn a_tag_can_be_replaced_in_either_table() {
        let mut seen = seen();
        seen.insert(Time::from_secs(1_000), &id(1), None);
        seen.insert(Time::from_secs(1_000), &id(1), accepted(1));
        assert_eq!(seen.get(Time::from_secs(1_000), &id(1)), Some(accepted(1)));
        seen.insert(Time::from_secs(1_130), &id(1), accepted(2));
        assert_eq!(seen.get(Time::from_secs(1_130), &id(1)), Some(accepted(2)));
        assert_eq!(seen.len(), 2, "the previous table must keep its entry");
    }

    #[test]
    fn a_full_table_becomes_the_previous_one_and_the_previous_one_is_emptied() {
        let mut seen = seen();
        for number in 0..2 * SEEN_MAX as u64 {
            seen.insert(Time::ZERO, &id(number), None);
        }
        assert_eq!(seen.len(), 2 * SEEN_MAX);
        assert_eq!(seen.get(Time::ZERO, &id(0)), Some(None));
        seen.insert(Time::ZERO, &id(u64::MAX), None);
        assert_eq!(seen.len(), SEEN_MAX + 1);
        assert_eq!(seen.get(Time::ZERO, &id(0)), None, "the older half must be dropped");
        assert_eq!(
            seen.get(Time::ZERO, &id(SEEN_MAX as u64)),
            Some(None),
            "the newer half must be kept"
        );
    }

    #[test]
    fn keys_depend_on_every_byte_of_the_id_and_on_the_salt() {
        let mut keys: Vec<u64> = Vec::new();
        let mut rng = Rng::new(1, 0, "salts");
        for _ in 0..3 {
            let salt = rng.next_u64();
            for at in 0..32 {
                for byte in 1..=255 {
                    let mut bytes = [0; 32];
                    bytes[at] = byte;
                    keys.push(key(salt, &Bytes(bytes)));
                }
            }
        }
        let count = keys.len();
        keys.sort_unstable();
        keys.dedup();
        assert_eq!(keys.len(), count);
    }

    #[test]
    fn a_table_grows_when_three_quarters_are_used_and_keeps_its_entries() {
        let mut table = Table::default();
        // All these keys belong in the last slot of a small table.
        for key in 1..=6 {
            table.insert(8 * key - 1, accepted(key as u32));
        }
        assert_eq!(table.keys.len(), 8);
        table.insert(1, None);
        assert_eq!(table.keys.len(), 16);
        assert_eq!(table.len, 7);
        for key in 1..=6 {
            assert_eq!(table.get(8 * key - 1), Some(accepted(key as u32)));
        }
        assert_eq!(table.get(1), Some(None));
        assert_eq!(table.get(9), None);
        let mut bytes = 0;
        for id_count in [100, SEEN_MAX] {
            let mut seen = seen();
            (0..id_count as u64).for_each(|number| seen.insert(Time::ZERO, &id(number), None));
            bytes = seen.current.keys.len() * 12; // A key has 8 bytes, and a tag 4.
            assert!(bytes <= 32 * id_count, "{bytes} bytes for {id_count} ids");
        }
        assert_eq!(bytes, 12 << 16, "a full table must use three quarters of its slots");
    }
}
