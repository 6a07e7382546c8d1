//! The soft state of a distributed hash table: the entries that a node stores for their publishers,
//! each until it expires. Publishers write their entries again in time, and the node sweeps out the
//! others.
//!
//! A full key or a full store gives up entries of the peers that have sent the most, so that no
//! peer can keep others out. Quotas of publishers would not do, because a peer can make any number
//! of keys.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Bound;

use synod_machine::{PeerId, Reject, Time};

use super::provider::ProviderRules;
use super::{ENTRIES_MAX, ENTRY_BYTES_MAX, Entry, Id};

/// The maximum number of entries that a node stores. A provider record takes about 400 bytes of
/// memory.
// Enough for a million keys with three replicas on fifty nodes.
pub const STORED_MAX: usize = 1 << 16;
/// The maximum number of publishers under one key. They are read in pages of [`ENTRIES_MAX`].
pub const PUBLISHERS_MAX: usize = 10 * ENTRIES_MAX;
/// The number of entries that a full store gives up at once. Choosing them takes a pass over all
/// entries.
const EVICTED: usize = STORED_MAX / 64;

/// The stored entries.
#[derive(Debug, Default)]
pub struct Store {
    keys: BTreeMap<Id, KeyEntries>,
    len: usize,
    /// Set if all entries must be provider records.
    pub(crate) providers: Option<ProviderRules>,
}

/// The entries under one key, sorted by publisher, and the lease of each.
#[derive(Debug, Default)]
struct KeyEntries {
    entries: Vec<Entry>,
    leases: Vec<Lease>,
    /// When this node sends the entries to the other replicas, if its DHT does that on a
    /// schedule.
    republish_at: Time,
}

/// For how long, on how many nodes and at whose request an entry is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// When the entry expires.
    pub expires_at: Time,
    /// The number of nodes that must store the entry.
    pub replicas: u8,
    /// The peer that sent the entry first. It counts towards the quota of that peer.
    pub sender: PeerId,
}

/// The result of [`Store::put`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutResult {
    /// The entry is new, and was stored.
    Added,
    /// There is no room for the entry.
    Full,
    /// The entry was stored before.
    Known,
    /// A later entry of the same publisher is stored.
    Superseded,
}

impl Store {
    /// Returns the keys, in order.
    pub fn keys(&self) -> impl Iterator<Item = Id> {
        self.keys.keys().copied()
    }

    /// Returns the keys after `begin`, in order.
    pub(crate) fn keys_after(&self, begin: Option<Id>) -> impl Iterator<Item = Id> {
        self.keys
            .range((begin.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
            .map(|(key, _)| *key)
    }

    /// Whether no entries are stored.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the entries under a key, sorted by publisher, including expired ones that have not
    /// been swept out yet.
    pub fn get(&self, key: Id) -> &[Entry] {
        self.keys.get(&key).map_or(&[], |stored| &stored.entries)
    }

    /// Returns the unexpired entries under a key whose publishers come after `after`, sorted by
    /// publisher.
    pub fn live(
        &self,
        now: Time,
        key: Id,
        after: Option<Id>,
    ) -> impl Iterator<Item = (&Entry, Lease)> {
        let all = self
            .keys
            .get(&key)
            .into_iter()
            .flat_map(|stored| stored.entries.iter().zip(&stored.leases));
        all.filter(move |(entry, lease)| lease.expires_at > now && Some(entry.publisher) > after)
            .map(|(entry, lease)| (entry, *lease))
    }

    /// Returns why a page of entries from a peer is invalid, if it is. Its publishers must come
    /// after `after`.
    pub(crate) fn fault<'a>(
        &self,
        key: Id,
        after: Option<Id>,
        page: impl ExactSizeIterator<Item = &'a Entry>,
    ) -> Option<Reject> {
        if page.len() > ENTRIES_MAX {
            return Some(Reject::QueryList);
        }
        let mut previous = after;
        for entry in page {
            if previous.replace(entry.publisher) >= Some(entry.publisher) {
                return Some(Reject::QueryList);
            }
            // A stored entry has been checked before.
            let is_forged = |rules: &ProviderRules| {
                !self.get(key).contains(entry) && !rules.is_genuine(key, entry)
            };
            if entry.value.len() > ENTRY_BYTES_MAX || self.providers.as_ref().is_some_and(is_forged)
            {
                return Some(Reject::ValueForm);
            }
        }
        None
    }

    /// Stores an entry, unless a later one of its publisher is stored. An entry that is stored
    /// again keeps the longer lease.
    pub fn put(&mut self, key: Id, entry: &Entry, lease: Lease) -> PutResult {
        if self.len >= STORED_MAX && position(self.get(key), entry.publisher).is_err() {
            self.evict();
        }
        let stored = self.keys.entry(key).or_default();
        let old_len = stored.entries.len();
        let result = stored.put(entry, lease);
        self.len += stored.entries.len() - old_len;
        result
    }

    /// Gives up the oldest entries of the peers that have sent the most. The quota of a peer is
    /// therefore an equal share of the store, and whatever the others leave unused.
    fn evict(&mut self) {
        let mut all = Vec::with_capacity(self.len);
        for (key, stored) in &self.keys {
            let entries = stored.entries.iter().zip(&stored.leases);
            all.extend(entries.map(|(entry, lease)| EvictionCandidate {
                rank: 0,
                expiry: Reverse(lease.expires_at),
                sender: lease.sender,
                key: *key,
                publisher: entry.publisher,
            }));
        }
        all.sort_unstable_by_key(
            |&EvictionCandidate { expiry, sender, key, publisher, .. }| {
                (sender, expiry, key, publisher)
            },
        );
        for of_sender in all.chunk_by_mut(|one, other| one.sender == other.sender) {
            of_sender.iter_mut().zip(0_u32..).for_each(|(entry, rank)| entry.rank = rank);
        }
        all.select_nth_unstable(self.len - EVICTED);
        for &EvictionCandidate { key, publisher, .. } in &all[self.len - EVICTED..] {
            self.remove(key, publisher);
        }
    }

    /// Removes a publisher's entry.
    pub fn remove(&mut self, key: Id, publisher: Id) {
        let Some(stored) = self.keys.get_mut(&key) else { return };
        if let Ok(index) = position(&stored.entries, publisher) {
            stored.remove(index);
            self.len -= 1;
        }
        if stored.entries.is_empty() {
            self.keys.remove(&key);
        }
    }

    /// Removes the expired entries, in one pass over all.
    pub fn sweep(&mut self, now: Time) {
        self.keys.retain(|_, stored| {
            while let Some(index) = stored.leases.iter().position(|lease| lease.expires_at <= now) {
                stored.remove(index);
                self.len -= 1;
            }
            !stored.entries.is_empty()
        });
    }

    /// Returns when the next entry expires, and when the next key must be republished.
    pub(crate) fn next_due(&self) -> Option<NextDue> {
        let expires_at = self
            .keys
            .values()
            .flat_map(|stored| &stored.leases)
            .map(|lease| lease.expires_at)
            .min()?;
        let republish_at = self.keys.values().map(|stored| stored.republish_at).min()?;
        Some(NextDue { expires_at, republish_at })
    }

    /// Returns a key that must be republished now.
    pub(crate) fn due_key(&self, now: Time) -> Option<Id> {
        self.keys.iter().find(|(_, stored)| stored.republish_at <= now).map(|(key, _)| *key)
    }

    /// Republishes a key at this time at the earliest.
    pub(crate) fn postpone(&mut self, key: Id, at: Time) {
        self.keys.entry(key).and_modify(|stored| stored.republish_at = stored.republish_at.max(at));
    }

    pub(crate) fn check(&self) {
        assert!(self.len <= STORED_MAX, "a node must store at most {STORED_MAX} entries");
        assert!(self.keys.len() <= self.len, "a key must have an entry");
    }
}

/// The next times at which a store needs attention.
pub(crate) struct NextDue {
    pub(crate) expires_at: Time,
    pub(crate) republish_at: Time,
}

/// An entry of a full store. The greatest are evicted.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EvictionCandidate {
    /// The number of the sender's entries that come before this one.
    rank: u32,
    expiry: Reverse<Time>,
    sender: PeerId,
    key: Id,
    publisher: Id,
}

impl KeyEntries {
    fn put(&mut self, entry: &Entry, lease: Lease) -> PutResult {
        if let Ok(index) = position(&self.entries, entry.publisher) {
            if self.entries[index] == *entry {
                let old = &mut self.leases[index];
                old.expires_at = old.expires_at.max(lease.expires_at);
                old.replicas = old.replicas.max(lease.replicas);
                return PutResult::Known;
            }
            if self.entries[index].supersedes(entry) {
                return PutResult::Superseded;
            }
            self.remove(index);
        } else if self.entries.len() >= PUBLISHERS_MAX {
            let Some(index) = self.displaced_by(lease) else { return PutResult::Full };
            self.remove(index);
        }
        let index = self.entries.partition_point(|other| other.publisher < entry.publisher);
        // Most keys have one publisher.
        self.entries.reserve_exact(1);
        self.leases.reserve_exact(1);
        self.entries.insert(index, entry.clone());
        self.leases.insert(index, lease);
        PutResult::Added
    }

    /// Returns the entry that must make room for a new one: of the peer that has sent the most, the
    /// one that expires first. `None` if that is the new one.
    fn displaced_by(&self, new: Lease) -> Option<usize> {
        let all = || [&new].into_iter().chain(&self.leases);
        let mut sent = BTreeMap::<PeerId, usize>::new();
        all().for_each(|lease| *sent.entry(lease.sender).or_default() += 1);
        let (place, _) = all()
            .enumerate()
            .min_by_key(|(_, lease)| (Reverse(sent[&lease.sender]), lease.expires_at))?;
        place.checked_sub(1)
    }

    fn remove(&mut self, index: usize) {
        self.entries.remove(index);
        self.leases.remove(index);
    }
}

fn position(entries: &[Entry], publisher: Id) -> Result<usize, usize> {
    entries.binary_search_by_key(&publisher, |entry| entry.publisher)
}

/// Combines the pages that several replicas returned: the latest entry of each publisher, for the
/// first [`ENTRIES_MAX`] publishers.
pub(crate) fn combine_pages<T>(mut all: Vec<T>, entry: impl Fn(&T) -> &Entry) -> Vec<T> {
    all.sort_by(|one, other| {
        entry(one).publisher.cmp(&entry(other).publisher).then(entry(other).cmp(entry(one)))
    });
    all.dedup_by(|one, other| entry(one).publisher == entry(other).publisher);
    all.truncate(ENTRIES_MAX);
    all
}

#[cfg(test)]
mod tests {
    use super::PutResult::{Added, Full, Known, Superseded};
    use super::*;
    use crate::testing::numbered_id as id;

    fn put(
        store: &mut Store,
        key: usize,
        publisher: usize,
        version: u64,
        expires_at: Time,
    ) -> PutResult {
        let entry = Entry { publisher: id(publisher), version, value: [7].into() };
        // One peer sends the entries of all publishers from 1,000 on.
        let sender = PeerId(publisher.min(1_000) as u32);
        let result = store.put(id(key), &entry, Lease { expires_at, replicas: 3, sender });
        store.check();
        result
    }

    #[test]
    fn the_latest_version_of_each_publisher_is_stored_until_it_expires() {
        let mut store = Store::default();
        let puts = [
            (2, 1, 50, Added),
            (1, 5, 50, Added),
            (1, 4, 300, Superseded),
            (2, 2, 90, Added),
            (2, 2, 99, Known),
        ];
        for (publisher, version, expires_at, expected) in puts {
            assert_eq!(put(&mut store, 9, publisher, version, Time(expires_at)), expected);
        }
        let versions = |now, after| {
            store.live(Time(now), id(9), after).map(|(entry, _)| entry.version).collect()
        };
        let versions: [Vec<u64>; 3] =
            [versions(49, None), versions(49, Some(id(1))), versions(98, None)];
        assert_eq!(versions, [&[5, 2][..], &[2], &[2]]);
        store.sweep(Time(99));
        assert_eq!((store.len, store.keys().count()), (0, 0));
    }

    #[test]
    fn a_full_key_gives_up_the_entry_that_expires_first() {
        let mut store = Store::default();
        for publisher in 0..PUBLISHERS_MAX {
            assert_eq!(put(&mut store, 9, publisher, 1, Time(1_000 - publisher as u64)), Added);
        }
        assert_eq!(put(&mut store, 9, 999, 1, Time(801)), Full);
        assert_eq!(put(&mut store, 9, 999, 1, Time(802)), Added);
        let publishers: Vec<Id> = store.get(id(9)).iter().map(|entry| entry.publisher).collect();
        assert_eq!(publishers[PUBLISHERS_MAX - 2..], [id(PUBLISHERS_MAX - 2), id(999)]);
    }

    #[test]
    fn a_peer_that_fills_a_key_with_late_entries_neither_displaces_nor_keeps_out_others() {
        let mut store = Store::default();
        put(&mut store, 9, 1, 1, Time(5));
        (1_000..1_500)
            .for_each(|publisher| _ = put(&mut store, 9, publisher, 1, Time(publisher as u64)));
        assert_eq!(put(&mut store, 9, 2, 1, Time(5)), Added);
        assert_eq!([0, 1].map(|index| store.get(id(9))[index].publisher), [id(1), id(2)]);
    }

    #[test]
    fn a_page_must_begin_after_the_one_before() {
        let page = [Entry { publisher: id(5), version: 1, value: Vec::new() }];
        let faults =
            [4, 5].map(|after| Store::default().fault(id(9), Some(id(after)), page.iter()));
        assert_eq!(faults, [None, Some(Reject::QueryList)]);
    }

    #[test]
    fn a_peer_that_floods_the_store_displaces_only_its_own_oldest_entries() {
        let mut store = Store::default();
        (0..100).for_each(|key| assert_eq!(put(&mut store, key, 1, 1, Time(5)), Added));
        (100..STORED_MAX + 1).for_each(|key| {
            assert_eq!(put(&mut store, key, 1_000 + key, 1, Time(key as u64)), Added)
        });
        assert_eq!(store.keys().nth(99), Some(id(99)));
        assert_eq!(store.keys().nth(100), Some(id(100 + EVICTED)));
    }
}
