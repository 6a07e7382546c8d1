//! Schedules the search for peers: at the bootstrap addresses while no peer is connected, and by
//! random walks in the DHT.

use std::collections::BTreeMap;
use std::time::Duration;

use libp2p::swarm::dial_opts::{DialOpts, PeerCondition, WithPeerIdWithAddresses};
use libp2p::{Multiaddr, PeerId};
use tokio::time::Instant;

use super::shape::split_peer_id;

/// The bootstrap addresses and the time of their next dial.
pub(super) struct Bootstrap {
    /// The addresses with a peer id.
    named: BTreeMap<PeerId, Vec<Multiaddr>>,
    /// The addresses without a peer id.
    unnamed: Vec<Multiaddr>,
    due: Instant,
    interval: Duration,
}

impl Bootstrap {
    pub(super) fn new(addresses: &[Multiaddr], local: PeerId, now: Instant) -> Self {
        let mut named = BTreeMap::<_, Vec<_>>::new();
        let mut unnamed = Vec::new();
        for address in addresses {
            match split_peer_id(address) {
                (_, Some(peer)) if peer == local => {}
                (address, Some(peer)) => named.entry(peer).or_default().push(address),
                (address, None) => unnamed.push(address),
            }
        }
        Self { named, unnamed, due: now, interval: BOOTSTRAP_INTERVAL }
    }

    /// The bootstrap peers with known ids, and their addresses.
    pub(super) const fn with_peer_id(&self) -> &BTreeMap<PeerId, Vec<Multiaddr>> {
        &self.named
    }

    /// The dials that are due. Each time, the interval until the next dials doubles.
    pub(super) fn dials(&mut self, now: Instant) -> Vec<DialOpts> {
        if now < self.due {
            return Vec::new();
        }
        self.due = now + self.interval;
        self.interval = (2 * self.interval).min(BOOTSTRAP_INTERVAL_MAX);
        let named = self.named.iter().map(|(peer, addresses)| dial(*peer, addresses.clone()));
        let unnamed = self.unnamed.iter().map(|address| {
            DialOpts::unknown_peer_id().address(address.clone()).allocate_new_port().build()
        });
        named.chain(unnamed).collect()
    }

    /// Resets the interval, because a peer is connected.
    pub(super) fn reset_interval(&mut self, now: Instant) {
        self.interval = BOOTSTRAP_INTERVAL;
        self.due = now + self.interval;
    }
}

/// A dial of a disconnected peer, at these and other known addresses. It uses a new local port,
/// because dialling from the listening port fails when two nodes dial each other at once.
pub(super) fn dial(peer: PeerId, addresses: Vec<Multiaddr>) -> DialOpts {
    dial_options(peer, addresses).extend_addresses_through_behaviour().build()
}

/// Like [`dial`], but at these addresses only.
pub(super) fn dial_only(peer: PeerId, addresses: Vec<Multiaddr>) -> DialOpts {
    dial_options(peer, addresses).build()
}

fn dial_options(peer: PeerId, addresses: Vec<Multiaddr>) -> WithPeerIdWithAddresses {
    DialOpts::peer_id(peer)
        .condition(PeerCondition::DisconnectedAndNotDialing)
        .addresses(addresses)
        .allocate_new_port()
}

/// The schedule of lookups for random keys in the DHT, which find more peers.
pub(super) struct RandomWalks {
    due: Option<Instant>,
    quick_walks_left: u32,
}

impl RandomWalks {
    pub(super) const fn new() -> Self {
        Self { due: None, quick_walks_left: QUICK_WALKS }
    }

    /// Starts the schedule, because a peer is known. Does nothing if it has started before.
    pub(super) fn begin(&mut self, now: Instant) {
        self.due.get_or_insert(now + WALK_DELAY);
    }

    /// Whether no walk has begun yet.
    pub(super) const fn is_first(&self) -> bool {
        self.quick_walks_left == QUICK_WALKS
    }

    /// Whether a walk is due. If so, schedules the next one, depending on the number of known
    /// peers.
    pub(super) fn begin_if_due(&mut self, now: Instant, known_peer_count: usize) -> bool {
        if known_peer_count == 0 || self.due.is_none_or(|due| now < due) {
            return false;
        }
        let is_quick = known_peer_count < BUCKET_SIZE && self.quick_walks_left > 0;
        self.quick_walks_left = self.quick_walks_left.saturating_sub(1);
        self.due = Some(now + if is_quick { QUICK_WALK_INTERVAL } else { WALK_INTERVAL });
        true
    }
}

/// The first interval between dials of the bootstrap addresses.
const BOOTSTRAP_INTERVAL: Duration = Duration::from_secs(1);
/// The longest interval between dials of the bootstrap addresses. After an outage, the network is
/// found again within half a minute.
const BOOTSTRAP_INTERVAL_MAX: Duration = Duration::from_secs(30);
/// The delay between the identification of the first peer and the first walk. Meanwhile, more peers
/// can be identified.
const WALK_DELAY: Duration = Duration::from_millis(250);
/// The interval of walks while few peers are known. A new network can double its size in this time.
const QUICK_WALK_INTERVAL: Duration = Duration::from_secs(5);
/// Kademlia's k, the size of a bucket. Walks are quick only while fewer peers are known.
const BUCKET_SIZE: usize = 20;
/// The maximum number of quick walks, which bounds the effort in networks with fewer than
/// [`BUCKET_SIZE`] peers.
const QUICK_WALKS: u32 = 6;
/// The interval of all other walks, which is the default of libp2p's periodic bootstrap.
const WALK_INTERVAL: Duration = Duration::from_secs(300);

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn bootstrap_addresses_are_dialled_less_and_less_often_until_a_peer_is_up() {
        let local = PeerId::random();
        let other = PeerId::random();
        let address_of =
            |peer| format!("/ip4/127.0.0.1/tcp/1/p2p/{peer}").parse().expect("an address");
        let unnamed = "/ip4/127.0.0.1/tcp/2".parse().expect("an address");
        let start = Instant::now();
        let mut bootstrap =
            Bootstrap::new(&[address_of(local), address_of(other), unnamed], local, start);
        assert_eq!(bootstrap.with_peer_id().keys().collect::<Vec<_>>(), [&other]);
        let dial_seconds = |bootstrap: &mut Bootstrap| {
            let seconds =
                (0..100).filter(|s| !bootstrap.dials(start + Duration::from_secs(*s)).is_empty());
            seconds.collect::<Vec<_>>()
        };
        assert_eq!(dial_seconds(&mut bootstrap), [0, 1, 3, 7, 15, 31, 61, 91]);
        bootstrap.reset_interval(start);
        assert_eq!(bootstrap.dials(start).len(), 0);
        assert_eq!(
            bootstrap.dials(start + Duration::from_secs(1)).len(),
            2,
            "a node must not dial itself"
        );
    }

    #[tokio::test]
    async fn random_walks_are_frequent_at_first_and_then_rare() {
        let start = Instant::now();
        let mut random_walks = RandomWalks::new();
        assert!(
            !random_walks.begin_if_due(start, 1),
            "no walk may be due before the first peer is known"
        );
        random_walks.begin(start);
        let mut times = Vec::new();
        for second in 0..400 {
            if random_walks.begin_if_due(start + Duration::from_secs(second), 3) {
                times.push(second);
            }
        }
        assert_eq!(times, [1, 6, 11, 16, 21, 26, 31, 331]);
        assert!(
            !random_walks.begin_if_due(start + Duration::from_secs(9_999), 0),
            "no walk may be due without peers"
        );
    }
}
