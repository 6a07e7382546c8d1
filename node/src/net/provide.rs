//! Publishes this node's provider records in libp2p's Kademlia.

use std::time::Duration;

use libp2p::kad;
use libp2p::kad::store::RecordStore as _;
use synod_machine::Bytes;
use tokio::time::Instant;

use super::publisher::Publisher;
use super::task::Task;

/// The average time between two publications for the ledger. A publication opens two streams to
/// each replica, and every node has up to three thousand such records. At full speed, they would
/// occupy the machine whenever a node starts or returns. New blocks and transactions need a quarter
/// of this rate.
const LEDGER_PACE: Duration = Duration::from_millis(60);
/// For this time after the start, the ledger's records wait for a first peer. Without one they
/// would fail, and be repeated only after all others.
const FIRST_PEER_TIME: Duration = Duration::from_secs(60);
/// The interval at which expired provider records are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// The records of files, for which users wait, and those of the ledger.
pub(super) struct Publishers {
    files: Publisher,
    ledger: Publisher,
    started_at: Instant,
    swept_at: Instant,
}

impl Publishers {
    pub(super) fn new(now: Instant) -> Self {
        let [files, ledger] = [Duration::ZERO, LEDGER_PACE].map(|pace| Publisher::new(now, pace));
        Self { files, ledger, started_at: now, swept_at: now }
    }

    pub(super) fn each(&mut self, action: impl FnMut(&mut Publisher)) {
        [&mut self.files, &mut self.ledger].into_iter().for_each(action);
    }
}

impl Task {
    /// Counts one item more or less that needs a provider record. Other nodes keep a withdrawn
    /// record until it expires.
    pub(super) fn on_provide(&mut self, key: &Bytes<32>, is_provided: bool, is_ledger: bool) {
        let Publishers { files, ledger, .. } = &mut self.publishers;
        let publisher = if is_ledger { ledger } else { files };
        if !is_provided {
            publisher.withdraw(key);
        } else if publisher.add(*key) {
            if is_ledger {
                // If there are no more nodes than replicas, a search asks this one too, and need
                // not wait for the rate limit. If the store is full, the publication tries again.
                let record = kad::ProviderRecord::new(record_key(key), self.local, Vec::new());
                let _ = self.swarm.behaviour_mut().kad.store_mut().add_provider(record);
            }
            self.publish_providers(Instant::now());
        }
    }

    /// Makes a key the next one to be published.
    pub(super) fn on_republish(&mut self, key: Bytes<32>) {
        self.publishers.each(|publisher| publisher.request(key));
        self.publish_providers(Instant::now());
    }

    /// `is_stored` says whether the publication has ended in time, and has reached any peer.
    pub(super) fn on_published(&mut self, id: kad::QueryId, is_stored: bool) {
        let now = Instant::now();
        self.publishers.each(|publisher| publisher.on_published(now, id, is_stored));
        self.publish_providers(now);
    }

    /// Publishes the provider records that are due, and sweeps out those of others that have
    /// expired.
    pub(super) fn publish_providers(&mut self, now: Instant) {
        let kad = &mut self.swarm.behaviour_mut().kad;
        if now >= self.publishers.swept_at + SWEEP_INTERVAL {
            self.publishers.swept_at = now;
            kad.store_mut().sweep(now.into_std());
        }
        let is_early =
            now < self.publishers.started_at + FIRST_PEER_TIME && kad.kbuckets().next().is_none();
        let mut start = |key: &Bytes<32>| kad.start_providing(record_key(key)).ok();
        self.publishers.files.publish(now, &mut start);
        if !is_early {
            self.publishers.ledger.publish(now, &mut start);
        }
    }
}

pub(super) fn record_key(key: &Bytes<32>) -> kad::RecordKey {
    kad::RecordKey::new(&key.0)
}
