//! Publishing and replication (section 2.5): a node stores the host's entries on the closest
//! nodes, and republishes the entries that it stores for others.

use alloc::vec::Vec;
use core::time::Duration;

use synod_machine::{Out, PeerId, Time};

use super::message::StoredEntry;
use super::operation::LookupPurpose;
use super::{Event, Kademlia, PENDING_REQUESTS_MAX, Timer};
use crate::overlay::provider::provider_expiry;
use crate::overlay::{Cost, Entry, Id, Lease, PutResult, QueryId, Quorum};

/// The maximum number of keys that a node republishes at the same time.
pub const REPUBLISHING_MAX: u8 = 4;

/// Entries that would expire sooner are not stored.
const LIFETIME_MIN: Duration = Duration::from_secs(1);

/// The shortest time after which an expired entry causes a sweep, which is a pass over all entries.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

impl Kademlia {
    /// Stores a provider record on the closest nodes, once. The caller publishes it again.
    pub(super) fn on_put(
        &mut self,
        now: Time,
        query: QueryId,
        key: Id,
        entry: Entry,
        quorum: Quorum,
        out: &mut Out<Self>,
    ) {
        if let Some(failure) = self.refusal() {
            return out.emit(Event::Stored { query, result: Err(failure), cost: Cost::default() });
        }
        let entry = StoredEntry { entry, replicas: quorum.replicas(), secs: 0 };
        self.start_lookup(
            now,
            key,
            LookupPurpose::Put { query, quorum, entry },
            &self.starting_nodes(key),
            out,
        );
    }

    /// Returns the entries under a key whose publishers come after `after`, in the form in which
    /// they are sent.
    pub(super) fn stored_entries(
        &self,
        now: Time,
        key: Id,
        after: Option<Id>,
    ) -> impl Iterator<Item = StoredEntry> {
        self.store.live(now, key, after).map(move |(entry, Lease { expires_at, replicas, .. })| {
            let secs = u32::try_from(expires_at.since(now).as_secs()).unwrap_or(u32::MAX);
            StoredEntry { entry: entry.clone(), replicas, secs }
        })
    }

    /// Stores an entry for its publisher. Returns whether it is stored.
    ///
    /// The lifetime of the entry is halved for each contact that is closer to the key, beyond the
    /// first k. It is "exponentially inversely proportional" to the number of closer nodes (section
    /// 2.3); the exact rule is libp2p's. It does not hold within the key's region, where the closer
    /// nodes may be Sybils.
    pub(super) fn store_entry(
        &mut self,
        now: Time,
        sender: PeerId,
        key: Id,
        stored: &StoredEntry,
        out: &mut Out<Self>,
    ) -> bool {
        let closer = if self.is_in_region(key) { 0 } else { self.table.count_closer(key) };
        let beyond_k = closer.saturating_sub(usize::from(self.bucket_params.k));
        let lifetime =
            self.config.expire / 2_u32.saturating_pow(u32::try_from(beyond_k).unwrap_or(u32::MAX));
        // `secs` is not signed, so it must not decide.
        let left = provider_expiry(now, &stored.entry).map_or(Duration::ZERO, |at| at.since(now));
        let lifetime = lifetime.min(left);
        let republish = self.config.republish;
        // The replicas republish at different times, because the others need not do so after the
        // first (section 2.5).
        let delay = self.config.rng.draw(|rng| rng.below(republish.as_nanos() as u64 / 4 + 1));
        let republish_at = now + republish + Duration::from_nanos(delay);
        let lease = Lease { expires_at: now + lifetime, replicas: stored.replicas, sender };
        let result = (lifetime >= LIFETIME_MIN).then(|| self.store.put(key, &stored.entry, lease));
        if !matches!(result, Some(PutResult::Added | PutResult::Known)) {
            return false;
        }
        // A node that receives an entry assumes that the other closest nodes have received it as
        // well (section 2.5).
        self.store.postpone(key, republish_at);
        self.set_keep_timer(republish_at.min(now + lifetime.max(SWEEP_INTERVAL)), out);
        true
    }

    pub(super) fn on_keep_timer(&mut self, now: Time, out: &mut Out<Self>) {
        self.keep_timer_at = Time::MAX;
        self.store.sweep(now);
        self.continue_handover(now, out);
        self.republish(now, out);
    }

    /// Publishes the due entries again, a few keys at a time.
    pub(super) fn republish(&mut self, now: Time, out: &mut Out<Self>) {
        // A lookup that ends at once, on a node without contacts, calls this method again.
        if core::mem::replace(&mut self.is_republishing, true) {
            return;
        }
        while self.is_joined
            && self.republish_lookups < REPUBLISHING_MAX
            && self.requests.all().len() < PENDING_REQUESTS_MAX
        {
            let Some((key, entries)) = self.take_due(now) else { break };
            self.republish_lookups += 1;
            let nodes = self.starting_nodes(key);
            self.start_lookup(now, key, LookupPurpose::Republish { entries }, &nodes, out);
        }
        let next_stored = self
            .store
            .next_due()
            .map(|due| due.republish_at.min(due.expires_at.max(now + SWEEP_INTERVAL)));
        if let Some(at) = next_stored {
            // What is still due is tried again when a running lookup ends, or after a while.
            let is_still_due = at <= now;
            self.set_keep_timer(if is_still_due { now + self.request_timeout } else { at }, out);
        }
        self.is_republishing = false;
    }

    /// Returns a key that must be published again now, with its entries.
    fn take_due(&mut self, now: Time) -> Option<(Id, Vec<StoredEntry>)> {
        let key = self.store.due_key(now)?;
        self.store.postpone(key, now + self.config.republish);
        Some((key, self.stored_entries(now, key, None).collect()))
    }

    /// Sets [`Timer::Keep`] to `at`, unless it is already set to an earlier time.
    pub(super) fn set_keep_timer(&mut self, at: Time, out: &mut Out<Self>) {
        if at < self.keep_timer_at {
            self.keep_timer_at = at;
            out.set(Timer::Keep, at);
        }
    }
}
