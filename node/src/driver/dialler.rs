//! The connections of all overlays: when to dial, what a failed dial means, which connections to
//! close, and how long to wait for answers.
//!
//! Overlays send to any node in their tables, and these name more nodes than a node may have
//! connections. So a message to a disconnected peer dials it, and connections that have not been
//! used for the longest time make room.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::config::OverlaysConfig;
use crate::net::PeerId;

/// The maximum number of frames that wait for one dial.
const WAITING_FRAMES_MAX: usize = 64;
/// The maximum number of dials that frames wait for.
const DIALS_MAX: usize = 256;
/// A dial without a result is forgotten after this time. The network ignores one for a peer whose
/// connection is closing.
const DIAL_TIME_MAX: Duration = Duration::from_secs(15);
/// The interval at which refused dials are repeated and connections are looked at.
const TICK: Duration = Duration::from_millis(250);
/// A connection that this node opened for the overlays is closed after this time without use. It is
/// longer than the intervals of their regular messages.
const IDLE_MAX: Duration = Duration::from_secs(120);

/// The overlays' dials and connections.
pub(super) struct Dialler {
    dials: BTreeMap<PeerId, Dial>,
    connections: BTreeMap<PeerId, Connection>,
    /// Peers whose connections are never closed: the validators, and the neighbours in a topology.
    kept: BTreeSet<PeerId>,
    /// The number of connections above which some are closed.
    connections_high: usize,
    /// The configured timeouts, which hold where round trips take no time.
    timeouts_min: Timeouts,
    timeouts: Timeouts,
    /// When a connection was last opened for the overlays.
    pub(super) opened_at: Option<Instant>,
    /// When [`tick`](Self::tick) must be called next, or `None` if the node has no overlays.
    pub(super) tick_at: Option<Instant>,
}

struct Dial {
    frames: Vec<Arc<[u8]>>,
    since: Instant,
    /// Whether a limit has refused the last attempt.
    is_refused: bool,
}

struct Connection {
    opened_for: Purpose,
    used_at: Instant,
    round_trip: Option<Duration>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// This node chose the peer as a neighbour for the chain.
    Neighbour,
    Overlays,
    /// The peer opened the connection.
    Unknown,
}

/// How long the overlays wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timeouts {
    /// The longest time that a message between two peers takes.
    pub(super) hop: Duration,
    /// The time after which an unanswered request has failed.
    pub(super) request: Duration,
}

impl Timeouts {
    /// With a longer round trip, a flood would outlast the API's request.
    const ROUND_TRIP_MAX: Duration = Duration::from_millis(1_250);

    fn with_round_trip(self, round_trip: Duration) -> Self {
        // Steps of 25 ms, so that the timeouts do not change with each measurement.
        let round_trip = Duration::from_millis(
            round_trip.min(Self::ROUND_TRIP_MAX).as_millis() as u64 / 25 * 25,
        );
        // A request to a peer that must be dialled first takes up to ten round trips, most of them
        // for handshakes.
        Self { hop: self.hop + round_trip, request: self.request + 10 * round_trip }
    }
}

/// What the driver must do after a tick.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Due {
    pub(super) to_close: Vec<PeerId>,
    pub(super) to_dial: Vec<PeerId>,
    /// The overlays' timeouts, if they have changed.
    pub(super) timeouts: Option<Timeouts>,
}

impl Dialler {
    /// `connections_max` is the network's limit, of which inbound connections may use three
    /// quarters.
    pub(super) fn new(
        now: Instant,
        overlays: &OverlaysConfig,
        connections_max: usize,
        kept: BTreeSet<PeerId>,
    ) -> Self {
        let wiring = overlays.wiring();
        let timeouts = Timeouts { hop: wiring.hop, request: wiring.timeout };
        Self {
            dials: BTreeMap::new(),
            connections: BTreeMap::new(),
            connections_high: Self::high_mark(connections_max, &kept),
            kept,
            timeouts_min: timeouts,
            timeouts,
            opened_at: None,
            tick_at: overlays.is_on().then_some(now),
        }
    }

    /// Keeps the connections to these peers, too.
    pub(super) fn keep(&mut self, peers: &BTreeSet<PeerId>) {
        self.kept.extend(peers);
    }

    /// The network has a new limit.
    pub(super) fn set_connections_max(&mut self, connections_max: usize) {
        self.connections_high = Self::high_mark(connections_max, &self.kept);
    }

    fn high_mark(connections_max: usize, kept: &BTreeSet<PeerId>) -> usize {
        kept.len() + connections_max.saturating_sub(kept.len()) * 5 / 8
    }

    /// Keeps a frame for a peer that is not connected. Returns whether the peer must be dialled.
    pub(super) fn queue(&mut self, now: Instant, peer: PeerId, frame: &Arc<[u8]>) -> bool {
        let is_new = !self.dials.contains_key(&peer);
        if is_new && self.dials.len() >= DIALS_MAX {
            return false;
        }
        let dial = self.dials.entry(peer).or_insert(Dial {
            frames: Vec::new(),
            since: now,
            is_refused: false,
        });
        if dial.frames.len() < WAITING_FRAMES_MAX {
            dial.frames.push(Arc::clone(frame));
        }
        is_new
    }

    /// A dial has failed. Returns whether the overlays must take the peer for dead. A peer that a
    /// limit has refused is not: it is dialled again, when one of the two sides has made room.
    pub(super) fn on_dial_failed(&mut self, peer: &PeerId, is_refused: bool) -> bool {
        if is_refused {
            self.dials.entry(*peer).and_modify(|dial| dial.is_refused = true);
            return false;
        }
        self.dials.remove(peer).is_some()
    }

    /// A peer has connected. Returns the frames that have waited for it.
    pub(super) fn on_up(
        &mut self,
        now: Instant,
        peer: PeerId,
        is_outbound: bool,
    ) -> Vec<Arc<[u8]>> {
        let dial = self.dials.remove(&peer);
        let opened_for = match (is_outbound, &dial) {
            (false, _) => Purpose::Unknown,
            (true, None) => Purpose::Neighbour,
            (true, Some(_)) => Purpose::Overlays,
        };
        if opened_for == Purpose::Overlays {
            self.opened_at = Some(now);
        }
        self.connections.insert(peer, Connection { opened_for, used_at: now, round_trip: None });
        dial.map(|dial| dial.frames).unwrap_or_default()
    }

    pub(super) fn on_down(&mut self, peer: &PeerId) {
        self.connections.remove(peer);
    }

    /// A connection has carried a message of an overlay, a request for the chain, or a new message
    /// of gossipsub.
    pub(super) fn on_used(&mut self, now: Instant, peer: &PeerId) {
        self.connections.entry(*peer).and_modify(|connection| connection.used_at = now);
    }

    pub(super) fn on_round_trip(&mut self, peer: &PeerId, round_trip: Duration) {
        self.connections
            .entry(*peer)
            .and_modify(|connection| connection.round_trip = Some(round_trip));
    }

    pub(super) fn tick(&mut self, now: Instant) -> Due {
        self.tick_at = Some(now + TICK);
        // The overlays have given up the requests in older frames.
        self.dials.retain(|_, dial| {
            now < dial.since + if dial.is_refused { self.timeouts.request } else { DIAL_TIME_MAX }
        });
        let refused = self
            .dials
            .iter_mut()
            .filter_map(|(peer, dial)| std::mem::take(&mut dial.is_refused).then_some(*peer));
        let to_dial = refused.collect();
        let mut round_trips: Vec<Duration> =
            self.connections.values().filter_map(|connection| connection.round_trip).collect();
        round_trips.sort();
        // The slowest tenth is left out, so that a few slow or hostile peers do not hold up all
        // searches.
        let timeouts = round_trips
            .iter()
            .rev()
            .nth(round_trips.len() / 10)
            .map(|high| self.timeouts_min.with_round_trip(*high));
        let timeouts = timeouts.filter(|new| std::mem::replace(&mut self.timeouts, *new) != *new);
        Due { to_close: self.take_idle(now), to_dial, timeouts }
    }

    /// Removes the connections that must be closed.
    fn take_idle(&mut self, now: Instant) -> Vec<PeerId> {
        let closable = self.connections.iter().filter(|(peer, connection)| {
            // An answer may still be on its way.
            let is_in_use = now < connection.used_at + 2 * self.timeouts.hop;
            connection.opened_for != Purpose::Neighbour && !self.kept.contains(peer) && !is_in_use
        });
        let mut closable: Vec<_> = closable.collect();
        closable.sort_by_key(|(_, connection)| connection.used_at);
        let excess = self.connections.len().saturating_sub(self.connections_high);
        let is_idle = |connection: &Connection| {
            connection.opened_for == Purpose::Overlays && now >= connection.used_at + IDLE_MAX
        };
        let closed = closable
            .into_iter()
            .enumerate()
            .filter(|(rank, (_, connection))| *rank < excess || is_idle(connection));
        let closed: Vec<PeerId> = closed.map(|(_, (peer, _))| *peer).collect();
        closed.iter().for_each(|peer| self.on_down(peer));
        closed
    }
}

#[cfg(test)]
mod tests {
    use synod_dht::OverlayKind;

    use super::*;

    fn chord() -> OverlaysConfig {
        OverlaysConfig { dht: vec![OverlayKind::Chord], ..OverlaysConfig::default() }
    }

    fn peers<const N: usize>() -> [PeerId; N] {
        std::array::from_fn(|_| PeerId::random())
    }

    fn frame() -> Arc<[u8]> {
        Arc::from([7].as_slice())
    }

    #[test]
    fn frames_wait_for_one_dial_and_a_peer_that_cannot_be_dialled_is_dead() {
        let now = Instant::now();
        let [peer] = peers();
        let mut dialler = Dialler::new(now, &chord(), 64, BTreeSet::new());
        assert!(dialler.queue(now, peer, &frame()));
        assert!(dialler.on_dial_failed(&peer, false));
        assert!(!dialler.on_dial_failed(&peer, false), "the overlays have not asked for this dial");
        let dials = (0..=WAITING_FRAMES_MAX).filter(|_| dialler.queue(now, peer, &frame())).count();
        assert_eq!((dials, dialler.on_up(now, peer, true).len()), (1, WAITING_FRAMES_MAX));
    }

    #[test]
    fn a_dial_without_a_result_is_forgotten() {
        let now = Instant::now();
        let [peer] = peers();
        let mut dialler = Dialler::new(now, &chord(), 64, BTreeSet::new());
        dialler.queue(now, peer, &frame());
        dialler.tick(now + DIAL_TIME_MAX);
        assert!(dialler.queue(now, peer, &frame()));
    }

    #[test]
    fn a_peer_that_a_limit_refuses_is_not_dead_and_is_dialled_again_while_its_request_is_open() {
        let now = Instant::now();
        let [peer] = peers();
        let mut dialler = Dialler::new(now, &chord(), 64, BTreeSet::new());
        dialler.queue(now, peer, &frame());
        assert!(!dialler.on_dial_failed(&peer, true));
        assert_eq!(dialler.tick(now + TICK).to_dial, [peer]);
        assert_eq!(dialler.tick(now + 2 * TICK).to_dial, []);
        assert!(!dialler.on_dial_failed(&peer, true));
        assert_eq!(dialler.tick(now + Duration::from_secs(2)).to_dial, []);
        assert!(dialler.queue(now, peer, &frame()), "a new request must dial again");
    }

    #[test]
    fn the_least_recently_used_connections_make_room_but_neighbours_and_validators_stay() {
        let now = Instant::now();
        let [neighbour, validator, used, inbound, dialled] = peers();
        let second = Duration::from_secs(1);
        // Up to four connections stay open.
        let mut dialler = Dialler::new(now, &chord(), 6, [validator].into());
        dialler.on_up(now, neighbour, true);
        dialler.on_up(now, validator, false);
        dialler.on_up(now, used, false);
        dialler.on_up(now + second, inbound, false);
        dialler.queue(now, dialled, &frame());
        dialler.on_up(now + 2 * second, dialled, true);
        dialler.on_used(now + 2 * second, &used);
        assert_eq!(dialler.tick(now + 3 * second).to_close, [inbound]);
        assert_eq!(dialler.tick(now + second + IDLE_MAX).to_close, []);
        assert_eq!(dialler.tick(now + 2 * second + IDLE_MAX).to_close, [dialled]);
    }

    #[test]
    fn timeouts_follow_the_round_trips_of_nine_tenths_of_the_peers() {
        let now = Instant::now();
        let peers = peers::<10>();
        let mut dialler = Dialler::new(now, &chord(), 64, BTreeSet::new());
        for peer in peers {
            dialler.on_up(now, peer, true);
            dialler.on_round_trip(&peer, Duration::from_millis(1));
        }
        dialler.on_round_trip(&peers[0], Duration::from_secs(9));
        assert_eq!(dialler.tick(now).timeouts, None);
        dialler.on_round_trip(&peers[1], Duration::from_millis(410));
        let slow = Timeouts { hop: Duration::from_millis(500), request: Duration::from_secs(6) };
        assert_eq!(dialler.tick(now).timeouts, Some(slow));
    }
}
