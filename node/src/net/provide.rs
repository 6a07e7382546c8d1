//! Provider records and lookups in libp2p's Kademlia, on the driver's behalf.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use libp2p::core::Endpoint;
use libp2p::kad::store::RecordStore as _;
use libp2p::swarm::{ConnectionId, NetworkBehaviour as _};
use libp2p::{PeerId, kad};
use synod_collections::Collect as _;
use synod_dht::overlay::PROVIDER_INTERVAL;
use synod_machine::Bytes;
use tokio::time::Instant;

use super::NetEvent;
use super::task::Task;

/// The maximum number of provider records that are published at once. A node that starts has
/// hundreds, and each opens a stream to many peers. All at once would hold up everything else on
/// these connections for a minute.
const PUBLICATIONS_MAX: usize = 4;
/// The shortest time after which a provider record is published again.
const PROVIDER_INTERVAL_MIN: Duration = Duration::from_secs(10);
/// How long new keys may delay one that is due. It is shorter than the rest of the record's
/// lifetime.
const OVERDUE_MAX: Duration = Duration::from_secs(5 * 60);
/// How long a node counts as searching after it has begun a search.
const SEARCHING_TIME: Duration = Duration::from_secs(1);
/// The time between two early renewals while a node is searching. A publication asks many more
/// peers than a search, and nodes that have started together also renew together.
const EARLY_PAUSE: Duration = Duration::from_secs(5);
/// The time from the return of a peer until all records are published again. After a partition,
/// the others return meanwhile.
const RETURN_DELAY: Duration = Duration::from_secs(3);
/// For this time after the start, a failed dial does not make a peer lost: it is probably still
/// starting. The records of this time are renewed early anyway.
const STARTUP_TIME: Duration = Duration::from_secs(5);
/// The maximum number of peers that are remembered as unreachable.
const LOST_MAX: usize = 1_024;
/// The interval at which expired provider records are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// The driver's lookups in progress, by libp2p's id of the lookup, and this node's provider
/// records.
pub(super) struct Queries {
    /// The driver's ids of lookups for the closest peers.
    pub(super) closest: HashMap<kad::QueryId, u64>,
    providers: HashMap<kad::QueryId, Search>,
    publications: HashMap<kad::QueryId, Bytes<32>>,
    /// How often each key is provided.
    provided: BTreeMap<Bytes<32>, u32>,
    /// The keys that are new, or whose publication was requested. The last one is next, because
    /// users wait for what they have just shared.
    unpublished: Vec<Bytes<32>>,
    /// When keys are published again. Those that are no longer provided by then are skipped.
    due: BTreeSet<(Instant, Bytes<32>)>,
    /// When entries of `due` are renewed ahead of their time, if they are still there. libp2p does
    /// not pass records to nodes that join later, and a young network is still growing.
    early: BTreeSet<(Instant, (Instant, Bytes<32>))>,
    /// When the next early renewal may begin in spite of searches.
    next_early_at: Instant,
    searching_until: Instant,
    /// The keys in `unpublished`, `publications` and `due`. Each is in one of them, once.
    scheduled: BTreeSet<Bytes<32>>,
    /// The peers that could not be reached, and may lack records that they should have.
    lost: BTreeSet<PeerId>,
    /// When all records are due, because such a peer has returned.
    all_due_at: Option<Instant>,
    started_at: Instant,
    swept_at: Instant,
}

impl Queries {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            closest: HashMap::new(),
            providers: HashMap::new(),
            publications: HashMap::new(),
            provided: BTreeMap::new(),
            unpublished: Vec::new(),
            due: BTreeSet::new(),
            early: BTreeSet::new(),
            next_early_at: now,
            searching_until: now,
            scheduled: BTreeSet::new(),
            lost: BTreeSet::new(),
            all_due_at: None,
            started_at: now,
            swept_at: now,
        }
    }

    pub(super) fn on_dial_failed(&mut self, now: Instant, peer: PeerId) {
        if now >= self.started_at + STARTUP_TIME {
            self.on_lost(peer);
        }
    }

    pub(super) fn on_lost(&mut self, peer: PeerId) {
        if self.lost.len() >= LOST_MAX {
            self.lost.pop_first();
        }
        self.lost.insert(peer);
    }

    /// libp2p does not pass records to a peer that has missed them.
    pub(super) fn on_up(&mut self, now: Instant, peer: &PeerId) {
        if self.lost.remove(peer) {
            self.all_due_at.get_or_insert(now + RETURN_DELAY);
        }
    }

    /// Makes all records due, if that is what the return of a peer has asked for. They keep their
    /// order, so that none starves if peers return often.
    fn hasten(&mut self, now: Instant) {
        if self.all_due_at.take_if(|at| *at <= now).is_some() {
            let waiting = std::mem::take(&mut self.due).into_iter().map(|(_, key)| key);
            // The publications that are under way may have passed the peer by.
            let open = self.publications.drain().map(|(_, key)| key);
            let times = (0..).map(|place| now + Duration::from_nanos(place));
            self.due = times.zip(waiting.chain(open)).collect_set();
        }
    }

    fn on_search(&mut self, now: Instant) {
        self.searching_until = now + SEARCHING_TIME;
    }

    /// Sets the time of a key's next publication.
    fn schedule(&mut self, now: Instant, key: Bytes<32>, is_stored: bool) {
        let due_at = now + if is_stored { PROVIDER_INTERVAL } else { PROVIDER_INTERVAL_MIN };
        self.due.insert((due_at, key));
        let early_at = now + (3 * (now - self.started_at)).max(PROVIDER_INTERVAL_MIN);
        if early_at < due_at {
            self.early.insert((early_at, (due_at, key)));
        }
    }

    /// Takes the next key to renew ahead of its time.
    fn pop_early(&mut self, now: Instant) -> Option<Bytes<32>> {
        if now < self.searching_until && now < self.next_early_at {
            return None;
        }
        while self.early.first()?.0 <= now {
            let (_, (due_at, key)) = self.early.pop_first()?;
            if self.due.remove(&(due_at, key)) {
                if self.provided.contains_key(&key) {
                    self.next_early_at = now + EARLY_PAUSE;
                }
                return Some(key);
            }
        }
        None
    }

    /// Takes the next key to publish.
    fn pop_due(&mut self, now: Instant) -> Option<Bytes<32>> {
        loop {
            let due_at = self.due.first().map(|(at, _)| *at);
            let patience = if self.unpublished.is_empty() { Duration::ZERO } else { OVERDUE_MAX };
            let is_due = due_at.is_some_and(|at| at + patience <= now);
            let key = if is_due {
                self.due.pop_first()?.1
            } else {
                self.unpublished.pop().or_else(|| self.pop_early(now))?
            };
            if self.provided.contains_key(&key) {
                return Some(key);
            }
            self.scheduled.remove(&key);
        }
    }
}

/// A search for providers.
struct Search {
    /// The driver's id of the search.
    query: u64,
    key: kad::RecordKey,
    found: BTreeSet<PeerId>,
    is_complete: bool,
}

impl Task {
    pub(super) fn on_find_closest(&mut self, query: u64, key: &Bytes<32>) {
        let id = self.swarm.behaviour_mut().kad.get_closest_peers(key.0.to_vec());
        self.queries.closest.insert(id, query);
    }

    pub(super) fn on_find_providers(&mut self, query: u64, key: &Bytes<32>, is_complete: bool) {
        self.queries.on_search(Instant::now());
        let id = self.swarm.behaviour_mut().kad.get_providers(record_key(key));
        self.queries.providers.insert(
            id,
            Search { query, key: record_key(key), found: BTreeSet::new(), is_complete },
        );
    }

    /// Counts one item more or less that needs a provider record. Other nodes keep a withdrawn
    /// record until it expires.
    pub(super) fn on_provide(&mut self, key: &Bytes<32>, is_provided: bool) {
        let queries = &mut self.queries;
        let count = queries.provided.entry(*key).or_default();
        *count = if is_provided { *count + 1 } else { count.saturating_sub(1) };
        if *count == 0 {
            queries.provided.remove(key);
            // Publishing may be slower than sharing for a long time, and would never come to this
            // key.
            if let Some(index) = queries.unpublished.iter().position(|other| other == key) {
                queries.unpublished.remove(index);
                queries.scheduled.remove(key);
            }
        } else if queries.scheduled.insert(*key) {
            queries.unpublished.push(*key);
            self.publish_providers(Instant::now());
        }
    }

    /// Makes a key the next one to be published.
    pub(super) fn on_republish(&mut self, key: Bytes<32>) {
        let queries = &mut self.queries;
        if !queries.provided.contains_key(&key)
            || queries.publications.values().any(|it| *it == key)
        {
            return;
        }
        queries.due.retain(|(_, other)| *other != key);
        queries.unpublished.retain(|other| *other != key);
        queries.unpublished.push(key);
        self.publish_providers(Instant::now());
    }

    /// `is_stored` says whether the publication has ended in time, and has reached any peer.
    pub(super) fn on_published(&mut self, id: kad::QueryId, is_stored: bool) {
        let Some(key) = self.queries.publications.remove(&id) else { return };
        let now = Instant::now();
        self.queries.schedule(now, key, is_stored);
        self.publish_providers(now);
    }

    /// Publishes the provider records that are due, and sweeps out those of others that have
    /// expired.
    pub(super) fn publish_providers(&mut self, now: Instant) {
        let kad = &mut self.swarm.behaviour_mut().kad;
        if now >= self.queries.swept_at + SWEEP_INTERVAL {
            self.queries.swept_at = now;
            kad.store_mut().sweep(now.into_std());
        }
        self.queries.hasten(now);
        while self.queries.publications.len() < PUBLICATIONS_MAX
            && let Some(key) = self.queries.pop_due(now)
        {
            match kad.start_providing(record_key(&key)) {
                Ok(id) => _ = self.queries.publications.insert(id, key),
                Err(_) => self.queries.schedule(now, key, false),
            }
        }
    }

    pub(super) fn on_closest(
        &mut self,
        query: u64,
        result: &kad::GetClosestPeersResult,
        stats: &kad::QueryStats,
    ) {
        let found = match result {
            Ok(found) => &found.peers,
            Err(kad::GetClosestPeersError::Timeout { peers, .. }) => peers,
        };
        let peers = found.iter().map(|info| info.peer_id).collect();
        self.event_queue.push(NetEvent::Closest { query, peers, requests: stats.num_requests() });
    }

    pub(super) fn on_provider_result(
        &mut self,
        id: kad::QueryId,
        result: kad::GetProvidersResult,
        stats: &kad::QueryStats,
        is_last: bool,
    ) {
        let Some(search) = self.queries.providers.get_mut(&id) else { return };
        let key = search.key.clone();
        let new: Vec<PeerId> = match result {
            Ok(kad::GetProvidersOk::FoundProviders { providers, .. }) => providers
                .into_iter()
                .filter(|peer| *peer != self.local && search.found.insert(*peer))
                .collect(),
            Ok(kad::GetProvidersOk::FinishedWithNoAdditionalRecord { .. }) | Err(_) => Vec::new(),
        };
        let is_over = is_last || !search.is_complete && !new.is_empty();
        for peer in new {
            // libp2p tells the addresses in a record only to a dial, and only while the lookup
            // runs.
            let kad = &mut self.swarm.behaviour_mut().kad;
            let dial = ConnectionId::new_unchecked(0);
            let addresses =
                kad.handle_pending_outbound_connection(dial, Some(peer), &[], Endpoint::Dialer);
            let stored = kad
                .store_mut()
                .providers(&key)
                .into_iter()
                .filter(|record| record.provider == peer);
            let addresses = addresses
                .unwrap_or_default()
                .into_iter()
                .chain(stored.flat_map(|record| record.addresses))
                .collect();
            self.report_hearsay(peer, addresses);
        }
        if !is_over {
            return;
        }
        let Some(Search { query, found, .. }) = self.queries.providers.remove(&id) else { return };
        if !is_last && let Some(mut running_query) = self.swarm.behaviour_mut().kad.query_mut(&id) {
            running_query.finish();
        }
        let peers = found.into_iter().collect();
        self.event_queue.push(NetEvent::Providers {
            query,
            peers,
            requests: stats.num_requests(),
            failures: stats.num_failures(),
        });
    }
}

fn record_key(key: &Bytes<32>) -> kad::RecordKey {
    kad::RecordKey::new(&key.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_go_first_until_an_old_one_is_about_to_expire() {
        let now = Instant::now();
        let [old, new, newer] = [1, 2, 3].map(|byte| Bytes([byte; 32]));
        let mut queries = Queries::new(now);
        queries.provided.extend([old, new, newer].map(|key| (key, 1)));
        queries.due.insert((now, old));
        queries.unpublished.extend([new, newer]);
        let order = [now, now + OVERDUE_MAX, now + OVERDUE_MAX].map(|at| queries.pop_due(at));
        assert_eq!(order, [newer, old, new].map(Some));
    }

    #[test]
    fn all_records_are_due_soon_after_a_lost_peer_has_returned() {
        let now = Instant::now();
        let key = Bytes([1; 32]);
        let peer = PeerId::random();
        let mut queries = Queries::new(now);
        queries.provided.insert(key, 1);
        queries.due.insert((now + PROVIDER_INTERVAL, key));
        queries.on_up(now, &peer);
        let next = |queries: &mut Queries, at| {
            queries.hasten(at);
            queries.pop_due(at)
        };
        assert_eq!(next(&mut queries, now + RETURN_DELAY), None, "the peer was not lost");
        queries.on_lost(peer);
        queries.on_up(now, &peer);
        assert_eq!([now, now + RETURN_DELAY].map(|at| next(&mut queries, at)), [None, Some(key)]);
    }

    #[test]
    fn a_peer_that_starts_a_little_later_does_not_make_all_records_due() {
        let (start, peer) = (Instant::now(), PeerId::random());
        for (age, is_lost) in [(STARTUP_TIME / 2, false), (STARTUP_TIME, true)] {
            let mut queries = Queries::new(start);
            queries.on_dial_failed(start + age, peer);
            queries.on_up(start + 2 * STARTUP_TIME, &peer);
            assert_eq!(queries.all_due_at.is_some(), is_lost, "after {age:?}");
        }
    }

    /// A node that has published ten keys at its start, of which `failures` were not stored, and
    /// the time of their first renewal.
    fn published(failures: u8) -> (Queries, Instant) {
        let now = Instant::now();
        let mut queries = Queries::new(now);
        for byte in 0..10 {
            let key = Bytes([byte; 32]);
            queries.provided.insert(key, 1);
            queries.schedule(now, key, byte >= failures);
        }
        (queries, now + PROVIDER_INTERVAL_MIN)
    }

    fn renewals(queries: &mut Queries, now: Instant) -> usize {
        std::iter::from_fn(|| queries.pop_due(now)).count()
    }

    #[test]
    fn searches_slow_early_renewals_but_not_regular_ones() {
        let (mut queries, now) = published(0);
        let regular = queries.started_at + PROVIDER_INTERVAL;
        for (at, expected) in
            [(now, 1), (now + EARLY_PAUSE / 2, 0), (now + EARLY_PAUSE, 1), (regular, 8)]
        {
            queries.on_search(at);
            assert_eq!(renewals(&mut queries, at), expected, "after {:?}", at - now);
        }
        assert!(queries.early.is_empty());
    }

    #[test]
    fn a_withdrawn_key_does_not_take_the_turn_of_another() {
        let (mut queries, now) = published(0);
        queries.provided.pop_first();
        queries.on_search(now);
        assert_eq!(queries.pop_due(now), Some(Bytes([1; 32])));
    }

    #[test]
    fn early_renewals_catch_up_when_the_searches_end() {
        let (mut queries, now) = published(0);
        queries.on_search(now);
        assert_eq!([now, now + SEARCHING_TIME].map(|at| renewals(&mut queries, at)), [1, 9]);
    }

    #[test]
    fn failed_publications_and_returned_peers_do_not_wait_for_searches() {
        let (mut queries, now) = published(3);
        queries.on_search(now);
        assert_eq!(renewals(&mut queries, now), 4, "three have failed, and one is early");

        let peer = PeerId::random();
        queries.on_lost(peer);
        queries.on_up(now, &peer);
        let now = now + RETURN_DELAY;
        queries.hasten(now);
        queries.on_search(now);
        assert_eq!(renewals(&mut queries, now + SEARCHING_TIME / 2), 6, "a peer has returned");
    }
}
