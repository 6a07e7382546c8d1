//! Decides when provider records are published and renewed in libp2p's Kademlia.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use libp2p::{PeerId, kad};
use synod_dht::overlay::PROVIDER_INTERVAL;
use synod_machine::Bytes;
use tokio::time::Instant;

/// The maximum number of records that one publisher publishes at once. A node that starts has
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
/// The number of publications that may begin at once before the rate limit applies.
const BURST: u32 = 64;

/// When each of a set of provider records is published.
pub(super) struct Publisher {
    publications: HashMap<kad::QueryId, Bytes<32>>,
    /// How often each key is provided.
    provided: BTreeMap<Bytes<32>, u32>,
    /// The keys that are new. The last one is next, because users wait for what they have just
    /// shared.
    unpublished: Vec<Bytes<32>>,
    /// The keys whose publication was requested. They go first, regardless of the rate limit.
    requested: Vec<Bytes<32>>,
    /// When keys are published again. Those that are no longer provided by then are skipped.
    due: BTreeSet<(Instant, Bytes<32>)>,
    /// When entries of `due` are renewed ahead of their time, if they are still there. libp2p does
    /// not pass records to nodes that join later, and a young network is still growing. Only a
    /// node's first minutes add entries, one for each publication.
    early: BTreeSet<(Instant, (Instant, Bytes<32>))>,
    /// When the next early renewal may begin in spite of searches.
    next_early_at: Instant,
    searching_until: Instant,
    /// The keys in `unpublished`, `requested`, `publications` and `due`. Each is in one of them,
    /// once.
    scheduled: BTreeSet<Bytes<32>>,
    /// The peers that could not be reached, and since when. They may lack records that they should
    /// have.
    lost: BTreeMap<PeerId, Instant>,
    /// The earliest of these times among the peers that have just returned.
    missed_since: Option<Instant>,
    /// When all records are due, because such a peer has returned.
    all_due_at: Option<Instant>,
    started_at: Instant,
    /// The rate limit, as the minimum average time between two publications.
    pace: Duration,
    /// When the publications so far would have begun at that rate.
    paced_until: Instant,
}

impl Publisher {
    pub(super) fn new(now: Instant, pace: Duration) -> Self {
        Self {
            publications: HashMap::new(),
            provided: BTreeMap::new(),
            unpublished: Vec::new(),
            requested: Vec::new(),
            due: BTreeSet::new(),
            early: BTreeSet::new(),
            next_early_at: now,
            searching_until: now,
            scheduled: BTreeSet::new(),
            lost: BTreeMap::new(),
            missed_since: None,
            all_due_at: None,
            started_at: now,
            pace,
            paced_until: now,
        }
    }

    pub(super) fn on_dial_failed(&mut self, now: Instant, peer: PeerId) {
        if now >= self.started_at + STARTUP_TIME {
            self.on_lost(now, peer);
        }
    }

    pub(super) fn on_lost(&mut self, now: Instant, peer: PeerId) {
        if self.lost.len() >= LOST_MAX {
            self.lost.pop_first();
        }
        self.lost.entry(peer).or_insert(now);
    }

    /// libp2p does not pass records to a peer that has missed them.
    pub(super) fn on_up(&mut self, now: Instant, peer: &PeerId) {
        if let Some(since) = self.lost.remove(peer) {
            self.missed_since = Some(self.missed_since.map_or(since, |other| other.min(since)));
            self.all_due_at.get_or_insert(now + RETURN_DELAY);
        }
    }

    /// Makes all records due, if that is what the return of a peer has asked for. Those that it
    /// has missed go before the others. Those that are due already keep their times, so that none
    /// starves if peers return often.
    fn hasten(&mut self, now: Instant) {
        if self.all_due_at.take_if(|at| *at <= now).is_some() {
            let since = self.missed_since.take().unwrap_or(now);
            let mut others = self.due.split_off(&(now, Bytes::ZERO));
            let missed = others.split_off(&(since + PROVIDER_INTERVAL, Bytes::ZERO));
            let [missed, others] = [missed, others].map(|set| set.into_iter().map(|(_, key)| key));
            // The publications that are under way may have passed the peer by.
            let open = self.publications.drain().map(|(_, key)| key);
            let times = (0..).map(|place| now + Duration::from_nanos(place));
            self.due.extend(times.zip(open.chain(missed).chain(others)));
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

    /// Counts one more item that needs a record. Returns whether that adds a publication.
    pub(super) fn add(&mut self, key: Bytes<32>) -> bool {
        *self.provided.entry(key).or_default() += 1;
        let is_new = self.scheduled.insert(key);
        if is_new {
            self.unpublished.push(key);
        } else if let Some(index) = self.unpublished.iter().rposition(|other| *other == key) {
            // A keyword that many items have is as urgent as the newest of them.
            self.unpublished[index..].rotate_left(1);
        }
        is_new
    }

    /// Counts one item less that needs a record.
    pub(super) fn withdraw(&mut self, key: &Bytes<32>) {
        let Some(count) = self.provided.get_mut(key) else { return };
        *count -= 1;
        if *count > 0 {
            return;
        }
        self.provided.remove(key);
        // Publishing may be slower than sharing for a long time, and would never come to this key.
        if let Some(index) = self.unpublished.iter().position(|other| other == key) {
            self.unpublished.remove(index);
            self.scheduled.remove(key);
        }
    }

    /// Makes a key the next one to be published, regardless of the rate limit.
    pub(super) fn request(&mut self, key: Bytes<32>) {
        if !self.provided.contains_key(&key) || self.publications.values().any(|it| *it == key) {
            return;
        }
        self.due.retain(|(_, other)| *other != key);
        self.unpublished.retain(|other| *other != key);
        self.requested.retain(|other| *other != key);
        self.requested.push(key);
    }

    /// Takes the next key to publish, if the rate limit allows one now.
    fn pop_paced(&mut self, now: Instant) -> Option<Bytes<32>> {
        while let Some(key) = self.requested.pop() {
            if self.provided.contains_key(&key) {
                return Some(key);
            }
            self.scheduled.remove(&key);
        }
        let until = self.paced_until.max(now) + self.pace;
        let key = (until <= now + BURST * self.pace).then(|| self.pop_due(now))??;
        self.paced_until = until;
        Some(key)
    }

    /// Begins the publications that are due. `start` returns `None` if one cannot begin.
    pub(super) fn publish(
        &mut self,
        now: Instant,
        mut start: impl FnMut(&Bytes<32>) -> Option<kad::QueryId>,
    ) {
        self.hasten(now);
        while self.publications.len() < PUBLICATIONS_MAX
            && let Some(key) = self.pop_paced(now)
        {
            match start(&key) {
                Some(id) => _ = self.publications.insert(id, key),
                None => self.schedule(now, key, false),
            }
        }
    }

    /// A publication has ended, which may be another publisher's.
    pub(super) fn on_published(&mut self, now: Instant, id: kad::QueryId, is_stored: bool) {
        if let Some(key) = self.publications.remove(&id) {
            self.schedule(now, key, is_stored);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_keys_go_first_until_an_old_one_is_about_to_expire() {
        let now = Instant::now();
        let [old, new, newer] = [1, 2, 3].map(|byte| Bytes([byte; 32]));
        let mut publisher = Publisher::new(now, Duration::ZERO);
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
        let mut publisher = Publisher::new(now, Duration::ZERO);
        publisher.provided.insert(key, 1);
        publisher.due.insert((now + PROVIDER_INTERVAL, key));
        publisher.on_up(now, &peer);
        let next = |publisher: &mut Publisher, at| {
            publisher.hasten(at);
            publisher.pop_due(at)
        };
        assert_eq!(next(&mut publisher, now + RETURN_DELAY), None, "the peer was not lost");
        publisher.on_lost(now, peer);
        publisher.on_up(now, &peer);
        assert_eq!([now, now + RETURN_DELAY].map(|at| next(&mut publisher, at)), [None, Some(key)]);
    }

    #[test]
    fn the_records_that_a_returned_peer_has_missed_go_first() {
        let (start, peer) = (Instant::now(), PeerId::random());
        let at = |seconds| start + Duration::from_secs(seconds);
        let [oldest, old, missed] = [3, 1, 2].map(|byte| Bytes([byte; 32]));
        let mut publisher = Publisher::new(start, Duration::ZERO);
        for (seconds, key) in [(1, oldest), (2, old), (4, missed)] {
            publisher.provided.insert(key, 1);
            publisher.schedule(at(seconds), key, true);
        }
        publisher.on_lost(at(3), peer);
        publisher.on_lost(at(5), peer);
        publisher.on_up(at(5), &peer);
        publisher.hasten(at(5) + RETURN_DELAY);
        assert_eq!(paced(&mut publisher, at(6) + RETURN_DELAY), [missed, oldest, old]);
    }

    #[test]
    fn a_peer_that_starts_a_little_later_does_not_make_all_records_due() {
        let (start, peer) = (Instant::now(), PeerId::random());
        for (age, is_lost) in [(STARTUP_TIME / 2, false), (STARTUP_TIME, true)] {
            let mut publisher = Publisher::new(start, Duration::ZERO);
            publisher.on_dial_failed(start + age, peer);
            publisher.on_up(start + 2 * STARTUP_TIME, &peer);
            assert_eq!(publisher.all_due_at.is_some(), is_lost, "after {age:?}");
        }
    }

    /// A node that has published ten keys at its start, of which `failures` were not stored, and
    /// the time of their first renewal.
    fn published(failures: u8) -> (Publisher, Instant) {
        let now = Instant::now();
        let mut publisher = Publisher::new(now, Duration::ZERO);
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
        publisher.on_lost(now, peer);
        publisher.on_up(now, &peer);
        let now = now + RETURN_DELAY;
        publisher.hasten(now);
        publisher.on_search(now);
        assert_eq!(renewals(&mut publisher, now + SEARCHING_TIME / 2), 6, "a peer has returned");
    }

    const PACE: Duration = Duration::from_millis(100);

    /// A publisher with 200 new keys.
    fn with_backlog(now: Instant, pace: Duration) -> Publisher {
        let mut publisher = Publisher::new(now, pace);
        (0..200).for_each(|byte| _ = publisher.add(Bytes([byte; 32])));
        publisher
    }

    fn paced(publisher: &mut Publisher, now: Instant) -> Vec<Bytes<32>> {
        std::iter::from_fn(|| publisher.pop_paced(now)).collect()
    }

    #[test]
    fn after_a_burst_publications_keep_the_pace() {
        let now = Instant::now();
        for (pace, expected) in [(Duration::ZERO, [200, 0, 0]), (PACE, [BURST as usize, 0, 3])] {
            let mut publisher = with_backlog(now, pace);
            let counts = [now, now, now + 3 * PACE].map(|at| paced(&mut publisher, at).len());
            assert_eq!(counts, expected, "at a pace of {pace:?}");
        }
    }

    #[test]
    fn a_waiting_key_that_a_new_item_has_too_is_next() {
        let now = Instant::now();
        let mut publisher = with_backlog(now, PACE);
        publisher.add(Bytes([0; 32]));
        assert_eq!(paced(&mut publisher, now)[..2], [0, 199].map(|byte| Bytes([byte; 32])));
    }

    #[test]
    fn no_record_starves_if_peers_return_faster_than_the_pace_can_follow() {
        let start = Instant::now();
        let mut publisher = with_backlog(start, PACE);
        for key in std::mem::take(&mut publisher.unpublished) {
            publisher.due.insert((start + PROVIDER_INTERVAL, key));
        }
        let mut renewed = BTreeSet::new();
        for round in 1..=4 {
            let (now, peer) = (start + round * BURST * PACE, PeerId::random());
            publisher.on_lost(start + PACE, peer);
            publisher.on_up(now - RETURN_DELAY, &peer);
            publisher.hasten(now);
            for key in paced(&mut publisher, now + PACE) {
                publisher.schedule(now + PACE, key, true);
                renewed.insert(key);
            }
        }
        assert_eq!(renewed.len(), 200);
    }

    #[test]
    fn a_returning_peer_does_not_restart_the_wait_of_an_overdue_key() {
        let (start, overdue) = (Instant::now(), Bytes([199; 32]));
        let mut publisher = with_backlog(start, PACE);
        assert_eq!(publisher.pop_due(start), Some(overdue));
        publisher.due.insert((start, overdue));
        for (waited, expected) in [(OVERDUE_MAX / 2, Bytes([198; 32])), (OVERDUE_MAX, overdue)] {
            let (now, peer) = (start + waited, PeerId::random());
            publisher.on_lost(start, peer);
            publisher.on_up(now - RETURN_DELAY, &peer);
            publisher.hasten(now);
            assert_eq!(publisher.pop_due(now), Some(expected), "after {waited:?}");
        }
    }

    #[test]
    fn requested_publications_do_not_wait_for_the_pace() {
        let now = Instant::now();
        let mut publisher = with_backlog(now, PACE);
        paced(&mut publisher, now);
        let [first, second, unknown] = [1, 2, 255].map(|byte| Bytes([byte; 32]));
        [first, first, second, unknown].into_iter().for_each(|key| publisher.request(key));
        publisher.add(Bytes([254; 32]));
        assert_eq!(paced(&mut publisher, now), [second, first]);
    }

    #[test]
    fn a_key_is_published_until_all_its_items_are_withdrawn() {
        let (now, key) = (Instant::now(), Bytes([1; 32]));
        for (withdrawals, expected) in [(1, vec![key]), (2, vec![]), (3, vec![])] {
            let mut publisher = Publisher::new(now, PACE);
            assert_eq!([publisher.add(key), publisher.add(key)], [true, false]);
            (0..withdrawals).for_each(|_| publisher.withdraw(&key));
            assert_eq!(paced(&mut publisher, now), expected, "after {withdrawals} withdrawals");
        }
    }
}
