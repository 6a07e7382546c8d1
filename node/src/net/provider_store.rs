//! The provider records of libp2p's Kademlia, in the same kind of store as those of this project's
//! tables.
//!
//! libp2p's own store removes an expired record only when its key is asked for, and refuses new
//! keys once it is full.

use std::borrow::Cow;
use std::cell::Cell;
use std::iter::{self, Empty};
use std::time::Instant;

use libp2p::kad::store::{Error, RecordStore, Result};
use libp2p::kad::{ProviderRecord, Record, RecordKey};
use libp2p::{Multiaddr, PeerId};
use serde::{Deserialize, Serialize};
use synod_dht::Id;
use synod_dht::overlay::{ENTRY_BYTES_MAX, Entry, Lease, PROVIDER_LIFETIME, PutResult, Store};
use synod_machine::{Time, Wire, wire};

use super::peers::is_dialable;

/// The number of nodes that store a provider record. libp2p also names at most this many providers
/// in one answer.
pub(super) const REPLICAS: u8 = 8;
/// The maximum number of addresses of a provider: one for TCP, one for QUIC, and one to spare.
const ADDRESSES_MAX: usize = 3;

/// Provider records. Values are never stored, because other protocols transfer content.
pub(super) struct ProviderStore {
    store: Store,
    started_at: Instant,
    /// Where the next answer begins among the providers of a key, so that repeated requests find
    /// all of them.
    cursor: Cell<usize>,
    /// Whether an injected fault hides all records.
    pub(super) is_withheld: bool,
}

/// The value of an entry: the provider's peer id and addresses.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Provider(Vec<u8>, Vec<Vec<u8>>);

impl Wire for Provider {
    const BYTES_MAX: usize = ENTRY_BYTES_MAX;

    fn kind(&self) -> &'static str {
        "provider"
    }
}

impl ProviderStore {
    pub(super) fn new(local: &PeerId) -> Self {
        // The replicas of a key begin their answers at different providers.
        let cursor = local.to_bytes().last().map_or(0, |byte| usize::from(*byte));
        Self {
            store: Store::default(),
            started_at: Instant::now(),
            cursor: Cell::new(cursor),
            is_withheld: false,
        }
    }

    /// Removes the records that have expired by this time.
    pub(super) fn sweep(&mut self, now: Instant) {
        self.store.sweep(self.time(now));
    }

    fn time(&self, instant: Instant) -> Time {
        Time::ZERO + instant.saturating_duration_since(self.started_at)
    }
}

impl RecordStore for ProviderStore {
    type RecordsIter<'a> = Empty<Cow<'a, Record>>;
    type ProvidedIter<'a> = Empty<Cow<'a, ProviderRecord>>;

    fn get(&self, _: &RecordKey) -> Option<Cow<'_, Record>> {
        None
    }

    fn put(&mut self, _: Record) -> Result<()> {
        Err(Error::MaxRecords)
    }

    fn remove(&mut self, _: &RecordKey) {}

    fn records(&self) -> Self::RecordsIter<'_> {
        iter::empty()
    }

    /// libp2p takes a record only from the provider itself, so it needs no signature.
    fn add_provider(&mut self, record: ProviderRecord) -> Result<()> {
        let now = self.time(Instant::now());
        let addresses =
            record.addresses.iter().filter(|address| is_dialable(address)).take(ADDRESSES_MAX);
        let provider =
            Provider(record.provider.to_bytes(), addresses.map(Multiaddr::to_vec).collect());
        let entry = Entry {
            publisher: Id::of(&provider.0),
            version: now.0,
            value: wire::encode(&provider),
        };
        let [a, b, c, d, ..] = synod_machine::Bytes::from(entry.publisher).0;
        let sender = synod_machine::PeerId(u32::from_le_bytes([a, b, c, d]));
        let lease = Lease { expires_at: now + PROVIDER_LIFETIME, replicas: REPLICAS, sender };
        match self.store.put(Id::of(record.key.as_ref()), &entry, lease) {
            PutResult::Added | PutResult::Known | PutResult::Superseded => Ok(()),
            PutResult::Full => Err(Error::MaxProvidedKeys),
        }
    }

    fn providers(&self, key: &RecordKey) -> Vec<ProviderRecord> {
        if self.is_withheld {
            return Vec::new();
        }
        let record = |(entry, _): (&Entry, Lease)| {
            let Provider(peer, addresses) = wire::decode(&entry.value).ok()?;
            let addresses =
                addresses.into_iter().filter_map(|address| address.try_into().ok()).collect();
            Some(ProviderRecord::new(key.clone(), PeerId::from_bytes(&peer).ok()?, addresses))
        };
        let live = self.store.live(self.time(Instant::now()), Id::of(key.as_ref()), None);
        let mut records: Vec<ProviderRecord> = live.filter_map(record).collect();
        if records.len() > usize::from(REPLICAS) {
            let first = self.cursor.replace(self.cursor.get().wrapping_add(usize::from(REPLICAS)))
                % records.len();
            records.rotate_left(first);
        }
        records
    }

    /// The network task publishes this node's records again itself.
    fn provided(&self) -> Self::ProvidedIter<'_> {
        iter::empty()
    }

    fn remove_provider(&mut self, key: &RecordKey, provider: &PeerId) {
        self.store.remove(Id::of(key.as_ref()), Id::of(&provider.to_bytes()));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn add(store: &mut ProviderStore, key: u32, provider: PeerId) {
        let record = ProviderRecord::new(RecordKey::new(&key.to_le_bytes()), provider, Vec::new());
        store.add_provider(record).expect("the store makes room");
    }

    #[test]
    fn a_full_store_takes_new_records_and_expired_ones_are_swept_out() {
        let mut store = ProviderStore::new(&PeerId::random());
        let provider = PeerId::random();
        let last = synod_dht::overlay::STORED_MAX as u32;
        (0..=last).for_each(|key| add(&mut store, key, provider));
        assert_eq!(store.providers(&RecordKey::new(&last.to_le_bytes()))[0].provider, provider);
        store.sweep(Instant::now() + PROVIDER_LIFETIME);
        assert!(store.store.is_empty());
    }

    #[test]
    fn repeated_requests_find_all_providers_of_a_key() {
        let mut store = ProviderStore::new(&PeerId::random());
        (0..40).for_each(|_| add(&mut store, 7, PeerId::random()));
        let answer = |_| {
            store.providers(&RecordKey::new(&7_u32.to_le_bytes())).into_iter().take(REPLICAS.into())
        };
        assert_eq!(
            (0..5).flat_map(answer).map(|record| record.provider).collect::<BTreeSet<_>>().len(),
            40
        );
    }
}
