//! Publishing: makes shared items known. The distributed hash tables store provider records of
//! them, and the other searches are told the items themselves.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Bytes, Input, Out, Time};

use super::{ContentRouting, Dht, Timer};
use crate::kademlia::{Bucket, Kademlia};
use crate::overlay::provider::ProviderRules;
use crate::overlay::{Id, PROVIDER_INTERVAL, QueryId, Quorum};
use crate::search::{Item, Question};
use crate::{Contact, chord, content, search};

/// The maximum number of writes of provider records that await their quorum.
pub const OPEN_PUTS_MAX: usize = 8;
/// No record is written to Chord while it has this many lookups open. That leaves room for
/// searches.
const CHORD_LOOKUPS_MAX: usize = chord::HOST_REQUESTS_MAX / 2;
/// A write that has failed n times in a row is repeated after 2^n times this delay.
const RETRY_DELAY_BASE: Duration = Duration::from_millis(500);
/// The maximum of n.
const DOUBLINGS_MAX: u32 = 6;
/// The ids of this module's own requests to the DHTs are greater than this. The host's ids are
/// smaller.
const OWN_QUERIES: u64 = 1 << 63;

/// Returns the keys of an item's provider records: its hash, and the hashes of its name and
/// keywords.
pub fn provider_keys(item: &Item) -> impl Iterator<Item = Id> + '_ {
    let hash_and_name = [Id::from(item.hash), name_key(item.name.as_str())];
    hash_and_name.into_iter().chain(item.keywords.iter().map(keyword_key))
}

/// Returns the key of the provider records that a search for a question reads. For several
/// keywords, it is the key of the longest one, which is probably the rarest.
pub fn search_key(question: &Question) -> Id {
    match question {
        Question::Hash(hash) => Id::from(*hash),
        Question::Name(name) => name_key(name.as_str()),
        Question::Words(words) => {
            keyword_key(words.iter().max_by_key(|word| word.len()).unwrap_or_default())
        }
    }
}

fn name_key(name: &str) -> Id {
    Id::of(&[b"name:", name.as_bytes()].concat())
}

fn keyword_key(keyword: &str) -> Id {
    Id::of(&[b"word:", keyword.as_bytes()].concat())
}

/// A provider record that this peer publishes.
#[derive(Debug, Default)]
struct ProviderRecord {
    /// The time of the next write, if one is scheduled.
    due: Option<Time>,
    /// Whether the record has been published successfully.
    is_written: bool,
    /// The number of consecutive failures, up to [`DOUBLINGS_MAX`].
    failures: u32,
}

/// The provider records of this peer, and the requests that write them.
#[derive(Debug)]
pub(super) struct Publisher {
    /// This peer's public key and addresses, which are the content of each record.
    contact: Contact,
    pub(super) rules: ProviderRules,
    pub(super) quorum: Quorum,
    /// The shared items by their hash: one for each name of the content.
    items: BTreeMap<Bytes<32>, Vec<Item>>,
    /// The number of shared items for each key.
    keys: BTreeMap<Id, u32>,
    records: BTreeMap<(Dht, Id), ProviderRecord>,
    /// The records with a due time, the earliest first.
    due: BTreeSet<DueWrite>,
    /// The pending writes.
    open: BTreeMap<QueryId, (Dht, Id)>,
    last_query: u64,
    /// The fewest live contacts that Kademlia had when a record was written.
    fewest_contacts: u16,
    /// Whether [`ContentRouting::publish`] is running. A write that fails at once must not call it
    /// again.
    is_running: bool,
}

/// A scheduled write of a record. Earlier writes are smaller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct DueWrite {
    at: Time,
    table: Dht,
    key: Id,
}

impl Publisher {
    pub(super) const fn new(contact: Contact, quorum: Quorum) -> Self {
        Self {
            contact,
            rules: ProviderRules(None),
            quorum,
            items: BTreeMap::new(),
            keys: BTreeMap::new(),
            records: BTreeMap::new(),
            due: BTreeSet::new(),
            open: BTreeMap::new(),
            last_query: OWN_QUERIES,
            fewest_contacts: u16::MAX,
            is_running: false,
        }
    }

    pub(super) fn unpublished(&self) -> usize {
        self.records.values().filter(|record| !record.is_written).count()
    }

    fn check(&self) {
        assert!(self.open.len() <= OPEN_PUTS_MAX, "at most {OPEN_PUTS_MAX} writes may be pending");
        assert!(self.due.len() <= self.records.len(), "a record must not have two due times");
    }

    /// Sets or clears the time of a record's next write.
    fn schedule(&mut self, table: Dht, key: Id, at: Option<Time>) {
        let record = self.records.entry((table, key)).or_default();
        if let Some(due) = core::mem::replace(&mut record.due, at) {
            self.due.remove(&DueWrite { at: due, table, key });
        }
        self.due.extend(at.map(|at| DueWrite { at, table, key }));
    }
}

impl ContentRouting {
    /// Returns the key and the publisher of each provider record that this peer stores in a DHT, or
    /// `None` if it takes no part in it.
    pub fn stored_records(&self, table: Dht) -> Option<impl Iterator<Item = (Id, Id)>> {
        let store = match table {
            Dht::Chord => &self.chord()?.store,
            Dht::Kademlia => &self.kademlia()?.store,
        };
        Some(
            store
                .keys()
                .flat_map(|key| store.get(key).iter().map(move |entry| (key, entry.publisher))),
        )
    }

    /// Returns the number of nodes at which this peer stores each of its provider records.
    pub const fn replicas(&self) -> u8 {
        self.publisher.quorum.replicas()
    }

    /// Makes an item known, in place of one with the same hash and name.
    pub(super) fn share(&mut self, now: Time, item: Item, out: &mut Out<Self>) {
        for key in provider_keys(&item) {
            let count = self.publisher.keys.entry(key).or_default();
            *count += 1;
            if *count == 1 {
                self.tables().for_each(|table| self.publisher.schedule(table, key, Some(now)));
            }
        }
        let named = self.publisher.items.entry(item.hash).or_insert_with(|| Vec::with_capacity(1));
        match named.iter_mut().find(|other| other.name == item.name) {
            Some(other) => {
                let replaced = core::mem::replace(other, item.clone());
                self.release(&replaced);
            }
            None => named.push(item.clone()),
        }
        self.step_flood(now, Input::Command(search::Command::Share(item.clone())), out);
        self.step_index(now, Input::Command(search::Command::Share(item.clone())), out);
        self.step_all_added(now, || Input::Command(search::Command::Share(item.clone())), out);
        self.step_superpeer(now, Input::Command(search::Command::Share(item)), out);
        self.publish(now, out);
    }

    /// Writes the records of some content again. They count as unpublished until that has
    /// succeeded.
    pub(super) fn republish(&mut self, now: Time, hash: Bytes<32>, out: &mut Out<Self>) {
        for item in self.publisher.items.get(&hash).cloned().unwrap_or_default() {
            for key in provider_keys(&item) {
                for table in self.tables() {
                    self.publisher.records.entry((table, key)).or_default().is_written = false;
                    self.publisher.schedule(table, key, Some(now));
                }
            }
            self.step_all_added(now, || Input::Command(search::Command::Share(item.clone())), out);
            self.publish(now, out);
        }
    }

    /// Stops sharing some content. Its records stay in the DHTs until they expire, and this peer
    /// denies having it.
    pub(super) fn on_remove(&mut self, now: Time, hash: Bytes<32>, out: &mut Out<Self>) {
        let Some(items) = self.publisher.items.remove(&hash) else { return };
        items.iter().for_each(|item| self.release(item));
        self.step_content(now, Input::Command(content::Command::Remove(hash)), out);
        self.step_flood(now, Input::Command(search::Command::Unshare(hash)), out);
        self.step_index(now, Input::Command(search::Command::Unshare(hash)), out);
        self.step_all_added(now, || Input::Command(search::Command::Unshare(hash)), out);
        self.step_superpeer(now, Input::Command(search::Command::Unshare(hash)), out);
    }

    /// Stops publishing the keys of an item, unless other items have them.
    fn release(&mut self, item: &Item) {
        for key in provider_keys(item) {
            let Some(count) = self.publisher.keys.get_mut(&key) else { continue };
            *count -= 1;
            if *count == 0 {
                self.publisher.keys.remove(&key);
                for table in self.tables() {
                    self.publisher.schedule(table, key, None);
                    self.publisher.records.remove(&(table, key));
                }
            }
        }
    }

    /// Returns the enabled distributed hash tables.
    pub(super) fn tables(&self) -> impl Iterator<Item = Dht> + use<> {
        let chord = self.chord.is_some().then_some(Dht::Chord);
        chord.into_iter().chain(self.kademlia.is_some().then_some(Dht::Kademlia))
    }

    /// Immediately writes the records that have waited for this peer to join the DHT.
    pub(super) fn publish_waiting(&mut self, now: Time, table: Dht, out: &mut Out<Self>) {
        let is_waiting = |record: &ProviderRecord| !record.is_written && record.due.is_some();
        let waiting = self
            .publisher
            .records
            .iter()
            .filter(|((of, _), record)| *of == table && is_waiting(record));
        for key in waiting.map(|((_, key), _)| *key).collect::<Vec<Id>>() {
            self.publisher.schedule(table, key, Some(now));
        }
        self.publish(now, out);
    }

    /// Writes Kademlia's records again if its routing table has grown by half since. A node that
    /// knew only a part of the network, at its start or in a partition, may have chosen far-away
    /// replicas.
    pub(super) fn publish_if_grown(&mut self, now: Time, out: &mut Out<Self>) {
        let fewest = u32::from(self.publisher.fewest_contacts);
        if 2 * u32::from(self.kademlia_contacts()) <= 3 * fewest {
            return;
        }
        self.publisher.fewest_contacts = u16::MAX;
        let keys = self.publisher.records.keys().filter(|(table, _)| *table == Dht::Kademlia);
        for (table, key) in keys.copied().collect::<Vec<_>>() {
            self.publisher.schedule(table, key, Some(now));
        }
        self.publish(now, out);
    }

    fn kademlia_contacts(&self) -> u16 {
        let buckets = self.kademlia().into_iter().flat_map(Kademlia::buckets);
        buckets.flat_map(Bucket::contacts).filter(|contact| contact.failures == 0).count() as u16
    }

    /// Writes the due records, up to [`OPEN_PUTS_MAX`] at a time, and sets the timer for the next
    /// one. If that one's table [is crowded](Self::is_crowded), its next step calls this again.
    pub(super) fn publish(&mut self, now: Time, out: &mut Out<Self>) {
        if core::mem::replace(&mut self.publisher.is_running, true) {
            return;
        }
        while self.publisher.open.len() < OPEN_PUTS_MAX
            && let Some(&DueWrite { at, table, key }) = self.publisher.due.first()
        {
            if at > now {
                out.set(Timer::Publish, at);
                break;
            }
            if self.is_crowded(table) {
                break;
            }
            self.write_record(now, table, key, out);
        }
        self.publisher.is_running = false;
        self.publisher.check();
    }

    /// Whether writes to a table must wait until some of its lookups have ended.
    ///
    /// Chord reports a write at its quorum, and keeps it open until all replicas have answered. In
    /// a small ring this peer is a replica, so with a quorum of one, [`OPEN_PUTS_MAX`] holds no
    /// write back.
    pub(super) fn is_crowded(&self, table: Dht) -> bool {
        table == Dht::Chord && self.chord().is_some_and(|it| it.open_lookups() >= CHORD_LOOKUPS_MAX)
    }

    fn write_record(&mut self, now: Time, table: Dht, key: Id, out: &mut Out<Self>) {
        let contacts = if table == Dht::Kademlia { self.kademlia_contacts() } else { u16::MAX };
        let publisher = &mut self.publisher;
        publisher.fewest_contacts = publisher.fewest_contacts.min(contacts);
        publisher.schedule(table, key, None);
        let entry = publisher.rules.publish(now, key, &publisher.contact);
        publisher.last_query += 1;
        let query = QueryId(publisher.last_query);
        publisher.open.insert(query, (table, key));
        let quorum = publisher.quorum;
        match table {
            Dht::Chord => self.step_chord(
                now,
                Input::Command(chord::Command::Put { query, key, entry, quorum }),
                out,
            ),
            Dht::Kademlia => self.step_kademlia(
                now,
                Input::Command(crate::kademlia::Command::Put { query, key, entry, quorum }),
                out,
            ),
        }
    }

    /// A write has ended. It is repeated soon if it has failed, and otherwise before the record
    /// expires.
    pub(super) fn on_put(
        &mut self,
        now: Time,
        query: QueryId,
        is_written: bool,
        out: &mut Out<Self>,
    ) {
        let publisher = &mut self.publisher;
        let Some((table, key)) = publisher.open.remove(&query) else { return };
        // The item may have been removed meanwhile.
        if let Some(record) = publisher.records.get_mut(&(table, key)) {
            record.is_written |= is_written;
            record.failures = if is_written { 0 } else { (record.failures + 1).min(DOUBLINGS_MAX) };
            let delay = if is_written {
                PROVIDER_INTERVAL
            } else {
                RETRY_DELAY_BASE * 2_u32.pow(record.failures)
            };
            publisher.schedule(table, key, Some(now + delay));
        }
        self.publish(now, out);
    }
}
