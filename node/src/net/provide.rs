//! Publishes and renews this node's provider records in libp2p's Kademlia.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use libp2p::{PeerId, kad};
use synod_collections::Collect as _;
use synod_dht::overlay::PROVIDER_INTERVAL;
use synod_machine::Bytes;
use tokio::time::Instant;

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
/// starting. It gets the records of this time by their early renewal, which searches slow down.
const STARTUP_TIME: Duration = Duration::from_secs(5);
/// The maximum number of peers that are remembered as unreachable.
const LOST_MAX: usize = 1_024;
/// The interval at which expired provider records are removed.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// When this node publishes each of its provider records.
pub(super) struct Publisher {
    publications: HashMap<kad::QueryId, Bytes<32>>,
    /// How often each key is provided.
    provided: BTreeMap<Bytes<32>, u32>,
    /// The keys that are new, or whose publication was requested. The last one is next, because
    /// users wait for what they have just shared.
    unpublished: Vec<Bytes<32>>,
    /// When keys are published again. Those that are no longer provided by then are skipped.
    due: BTreeSet<(Instant, Bytes<32>)>,
    /// When entries of `due` are renewed ahead of their time, if they are still there. libp2p does
    /// not pass records to nodes that join later, and a young network is still growing. Only a
    /// node's first minutes add entries, one for each publication.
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

impl Publisher {
    pub(super) fn new(now: Instant) -> Self {
        Self {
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

    pub(super) fn on_search(&mut self, now: Instant) {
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

impl Task {
    /// Counts one item more or less that needs a provider record. Other nodes keep a withdrawn
    /// record until it expires.
    pub(super) fn on_provide(&mut self, key: &Bytes<32>, is_provided: bool) {
        let publisher = &mut self.publisher;
        let count = publisher.provided.entry(*key).or_default();
        *count = if is_provided { *count + 1 } else { count.saturating_sub(1) };
        if *count == 0 {
            publisher.provided.remove(key);
            // Publishing may be slower than sharing for a long time, and would never come to this
            // key.
            if let Some(index) = publisher.unpublished.iter().position(|other| other == key) {
                publisher.unpublished.remove(index);
                publisher.scheduled.remove(key);
            }
        } else if publisher.scheduled.insert(*key) {
            publisher.unpublished.push(*key);
            self.publish_providers(Instant::now());
        }
    }

    /// Makes a key the next one to be published.
    pub(super) fn on_republish(&mut self, key: Bytes<32>) {
        let publisher = &mut self.publisher;
        if !publisher.provided.contains_key(&key)
            || publisher.publications.values().any(|it| *it == key)
        {
            return;
        }
        publisher.due.retain(|(_, other)| *other != key);
        publisher.unpublished.retain(|other| *other != key);
        publisher.unpublished.push(key);
        self.publish_providers(Instant::now());
    }

    /// `is_stored` says whether the publication has ended in time, and has reached any peer.
    pub(super) fn on_published(&mut self, id: kad::QueryId, is_stored: bool) {
        let Some(key) = self.publisher.publications.remove(&id) else { return };
        let now = Instant::now();
        self.publisher.schedule(now, key, is_stored);
        self.publish_providers(now);
    }

    /// Publishes the provider records that are due, and sweeps out those of others that have
    /// expired.
    pub(super) fn publish_providers(&mut self, now: Instant) {
        let kad = &mut self.swarm.behaviour_mut().kad;
        if now >= self.publisher.swept_at + SWEEP_INTERVAL {
            self.publisher.swept_at = now;
            kad.store_mut().sweep(now.into_std());
        }
        self.publisher.hasten(now);
        while self.publisher.publications.len() < PUBLICATIONS_MAX
            && let Some(key) = self.publisher.pop_due(now)
        {
            match kad.start_providing(record_key(&key)) {
                Ok(id) => _ = self.publisher.publications.insert(id, key),
                Err(_) => self.publisher.schedule(now, key, false),
            }
        }
    }
}

pub(super) fn record_key(key: &Bytes<32>) -> kad::RecordKey {
    kad::RecordKey::new(&key.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_go_first_until_an_old_one_is_about_to_expire() {
        let now = Instant::now();
        let [old, new, newer] = [1, 2, 3].map(|byte| Bytes([byte; 32]));
        let mut publisher = Publisher::new(now);
        publisher.provided.extend([old, new, newer].map(|key| (key, 1)));
        publisher.due.insert((now, old));
        publisher.unpublished.extend([new, newer]);
        let order = [now, now + OVERDUE_MAX, now + OVERDUE_MAX].map(|at| publisher.pop_due(at));
        assert_eq!(order, [newer, old, new].map(Some));
    }

    #[test]
    fn all_records_are_due_soon_after_a_lost_peer_has_returned() {
        let now = Instant::now();
        let key = Bytes([1; 32]);
        let peer = PeerId::random();
        let mut publisher = Publisher::new(now);
        publisher.provided.insert(key, 1);
        publisher.due.insert((now + PROVIDER_INTERVAL, key));
        publisher.on_up(now, &peer);
        let next = |publisher: &mut Publisher, at| {
            publisher.hasten(at);
            publisher.pop_due(at)
        };
        assert_eq!(next(&mut publisher, now + RETURN_DELAY), None, "the peer was not lost");
        publisher.on_lost(peer);
        publisher.on_up(now, &peer);
        assert_eq!([now, now + RETURN_DELAY].map(|at| next(&mut publisher, at)), [None, Some(key)]);
    }

    #[test]
    fn a_peer_that_starts_a_little_later_does_not_make_all_records_due() {
        let (start, peer) = (Instant::now(), PeerId::random());
        for (age, is_lost) in [(STARTUP_TIME / 2, false), (STARTUP_TIME, true)] {
            let mut publisher = Publisher::new(start);
            publisher.on_dial_failed(start + age, peer);
            publisher.on_up(start + 2 * STARTUP_TIME, &peer);
            assert_eq!(publisher.all_due_at.is_some(), is_lost, "after {age:?}");
        }
    }

    /// A node that has published ten keys at its start, of which `failures` were not stored, and
    /// the time of their first renewal.
    fn published(failures: u8) -> (Publisher, Instant) {
        let now = Instant::now();
        let mut publisher = Publisher::new(now);
        for byte in 0..10 {
            let key = Bytes([byte; 32]);
            publisher.provided.insert(key, 1);
            publisher.schedule(now, key, byte >= failures);
        }
        (publisher, now + PROVIDER_INTERVAL_MIN)
    }

    fn renewals(publisher: &mut Publisher, now: Instant) -> usize {
        std::iter::from_fn(|| publisher.pop_due(now)).count()
    }

    #[test]
    fn searches_slow_early_renewals_but_not_regular_ones() {
        let (mut publisher, now) = published(0);
        let regular = publisher.started_at + PROVIDER_INTERVAL;
        for (at, expected) in
            [(now, 1), (now + EARLY_PAUSE / 2, 0), (now + EARLY_PAUSE, 1), (regular, 8)]
        {
            publisher.on_search(at);
            assert_eq!(renewals(&mut publisher, at), expected, "after {:?}", at - now);
        }
        assert!(publisher.early.is_empty());
    }

    #[test]
    fn a_withdrawn_key_does_not_take_the_turn_of_another() {
        let (mut publisher, now) = published(0);
        publisher.provided.pop_first();
        publisher.on_search(now);
        assert_eq!(publisher.pop_due(now), Some(Bytes([1; 32])));
    }

    #[test]
    fn early_renewals_catch_up_when_the_searches_end() {
        let (mut publisher, now) = published(0);
        publisher.on_search(now);
        assert_eq!([now, now + SEARCHING_TIME].map(|at| renewals(&mut publisher, at)), [1, 9]);
    }

    #[test]
    fn failed_publications_and_returned_peers_do_not_wait_for_searches() {
        let (mut publisher, now) = published(3);
        publisher.on_search(now);
        assert_eq!(renewals(&mut publisher, now), 4, "three have failed, and one is early");

        let peer = PeerId::random();
        publisher.on_lost(peer);
        publisher.on_up(now, &peer);
        let now = now + RETURN_DELAY;
        publisher.hasten(now);
        publisher.on_search(now);
        assert_eq!(renewals(&mut publisher, now + SEARCHING_TIME / 2), 6, "a peer has returned");
    }
}
